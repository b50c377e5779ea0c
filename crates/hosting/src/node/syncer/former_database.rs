//! Closing a database after the group has elected another member as host.
//!
//! A change of role is no reason to close one. A server without the host's key follows the host while its database is
//! in use, and so does a host that has signed for a candidate who may lose.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use crate::local_error::LocalError;
use crate::node::syncer::Syncer;
use crate::node::{NodeError, Replication};
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS};
use crate::{history, threads};
use althing::State;
use althing::authorization::Role;
use althing::internal::closing::{has_batch, is_closed};
use althing::storage::{LedgerFiles, Upstream, UpstreamError};

/// The pause between attempts to reach the database.
const RETRY: Duration = Duration::from_secs(5);

/// A database that still answers, although the group has left it.
#[derive(Debug, Clone)]
pub struct AbandonedDatabase {
    /// Its name for messages.
    pub name: String,
    /// The statement with which its owner closes it.
    pub statement: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Standing {
    Current,
    Abandoned,
    Closed,
}

/// A server's attempt to close its database in one term.
pub(in crate::node) struct ClosingAttempt {
    term: u64,
    outcome: Receiver<Result<(), UpstreamError>>,
    has_failed: bool,
    /// Dropping this ends the thread.
    _is_wanted: Sender<()>,
}

/// A database is abandoned if it lacks the entry that began the current term. `files` end at `state`.
fn examine(database: &dyn Upstream, files: &LedgerFiles, state: &State) -> io::Result<Standing> {
    match database.check() {
        Err(error) if is_closed(&error) => return Ok(Standing::Closed),
        checked => checked.map_err(io::Error::other)?,
    }
    match history::start_of_term(files, state.entries)? {
        Some(start) if !has_batch(database, &start).map_err(io::Error::other)? => {
            Ok(Standing::Abandoned)
        }
        _ => Ok(Standing::Current),
    }
}

/// Retries until the database has answered. Returns `None` if there was nothing to close.
fn close_if_abandoned(
    database: &dyn Upstream,
    files: &LedgerFiles,
    state: &State,
    is_wanted: &Receiver<()>,
) -> Option<Result<(), UpstreamError>> {
    loop {
        match examine(database, files, state) {
            Ok(Standing::Current | Standing::Closed) => return None,
            Ok(Standing::Abandoned) => match database.close_ledger(None) {
                Err(error) if !error.is_refusal() && !error.is_unsupported() => {}
                outcome => return Some(outcome),
            },
            Err(_) => {}
        }
        if is_wanted.recv_timeout(RETRY) != Err(RecvTimeoutError::Timeout) {
            return None;
        }
    }
}

impl Syncer {
    /// This replica's database, if the ledger names another member as host after an election.
    fn former_database(&self, state: &State) -> Option<Arc<dyn Upstream>> {
        let database = self.directory.ledger.database()?;
        if self.directory.options.is_offline
            || state.term == 0
            || self.directory.role() != Role::Replica
        {
            return None;
        }
        (self.directory.own_member(state)? != state.host.node).then_some(database)
    }

    /// Closes an abandoned database once in each term, and returns what to log about it. Only a server does this,
    /// because only a server has a log. The work has its own thread, so that a silent database delays no revocation.
    pub(crate) fn close_former_database(&self) -> Option<String> {
        let server = self.directory.server.get()?;
        let state = Arc::clone(&self.directory.ledger.last_view()?.state);
        let database = self.former_database(&state)?;

        let mut attempt = server.closing.lock();
        let Some(attempt) = attempt.as_mut().filter(|it| it.term == state.term) else {
            let (report, outcome) = channel();
            let (_is_wanted, is_wanted) = channel();
            let term = state.term;
            let files = self.directory.files();
            let close = move || {
                if let Some(outcome) = close_if_abandoned(&*database, &files, &state, &is_wanted) {
                    // Nobody listens if the server has ended.
                    let _ = report.send(outcome);
                }
            };
            threads::detach("closing", close).ok()?;
            *attempt = Some(ClosingAttempt {
                term,
                outcome,
                has_failed: false,
                _is_wanted,
            });
            return None;
        };

        let outcome = attempt.outcome.try_recv().ok()?;
        attempt.has_failed = outcome.is_err();
        let statements = database.closing_statements();
        Some(match outcome {
            Ok(()) => format!(
                "closed {}, because {} is now the host; this undoes it: {}",
                database.name(),
                state.members.name_of(state.host.node),
                statements?.reopen
            ),
            Err(error) => format!(
                "the former database can't be closed ({error}), so machines that read it allow what the group \
                 revokes; `althing status` says how to close it"
            ),
        })
    }

    /// Refuses a candidate that could not write as the host, because the group has left its database.
    pub(in crate::node) fn check_database_can_host(&self, state: &State) -> Result<(), NodeError> {
        let Some(database) = self
            .directory
            .ledger
            .database()
            .filter(|_| !self.directory.is_host())
        else {
            return Ok(());
        };
        match examine(&*database, &self.directory.files(), state) {
            Ok(Standing::Abandoned | Standing::Closed) => Err(LocalError::FormerDatabase {
                name: database.name().to_owned(),
            }
            .into()),
            // The database may be back by the end of the election.
            Ok(Standing::Current) | Err(_) => Ok(()),
        }
    }
}

impl Replication<'_> {
    /// This machine's database, if it is abandoned and has not been closed.
    #[must_use]
    pub fn abandoned_database(&self, state: &State) -> Option<AbandonedDatabase> {
        let node = self.node;
        let database = node.syncer.former_database(state)?;
        let is_open = match node.directory.server.get() {
            // A server's pages must not wait for the database, which it polls anyway.
            Some(server) => {
                let has_failed = server.closing.lock().as_ref()?.has_failed;
                has_failed && node.directory.ledger.contradicts_database()
            }
            None => {
                examine(&*database, &node.directory.files(), state).ok()? == Standing::Abandoned
            }
        };
        is_open.then(|| AbandonedDatabase {
            name: database.name(),
            statement: database.closing_statements().map(|it| it.close),
        })
    }

    /// Returns whether the host is known to keep the ledger in a database.
    #[must_use]
    pub fn is_host_on_database(&self, state: &State) -> bool {
        let node = self.node;
        let store = ConfirmationStore::open(node.directory.dir());
        let enrolments = node
            .confirmations
            .verified(&store, store.names_of(ENROLMENTS), state);
        node.confirmations
            .members_on_databases(&enrolments, state)
            .contains(&state.host.node)
    }
}
