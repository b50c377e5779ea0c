//! Loading and storing the [`Queue`], and making its complete stops deny.
//!
//! One rule covers a failing disk in every role. A statement that can't be stored is not acknowledged. A verdict that
//! can't be stored denies all the same and stays in memory, and the installation is `cannot-store` until it is saved.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use parking_lot::Mutex;

use super::statements::{StatementFiles, dropped_statements, sent};
use crate::protocol::facts::Facts;
use crate::protocol::queue::Queue;
use crate::protocol::stops::{Pool, ledger_has_stops};
use crate::store::place::Lock;
use althing::authorization::Installation;
use althing::internal::files;
use althing::internal::side_files::{DROPPED, OUTBOX, OUTBOX_TERM, PENDING_STOPS, REPLICA_LOCK};
use althing::{Command, State};

/// The pending stops that this process could not store, by directory.
static UNSAVED: Mutex<BTreeMap<PathBuf, Pool>> = Mutex::new(BTreeMap::new());
static UNSAVED_CHANGES: AtomicU64 = AtomicU64::new(0);

/// A queue as it was read, for one read-modify-write. The caller holds [`Lock::side_files`].
pub(crate) struct StoredQueue<'a> {
    pub(crate) queue: Queue,
    dir: &'a Path,
    stored_statements: StatementFiles,
    stored_term: Option<u64>,
    stored_stops: Pool,
    has_damaged_stops: bool,
    /// Why the outbox could not be read. An unreadable file is never overwritten, and doesn't keep a stop from denying.
    outbox_error: Option<io::Error>,
    dropped_error: Option<io::Error>,
}

impl<'a> StoredQueue<'a> {
    pub(crate) fn open(dir: &'a Path) -> Self {
        let (outbox, outbox_error) = or_default(sent(dir));
        let (dropped, dropped_error) = or_default(dropped_statements(dir));
        let (stored_term, term_error) = or_default(OUTBOX_TERM.load(dir));
        let (stored_stops, stops_error) = or_default(PENDING_STOPS.load::<Pool>(dir));

        let stored_stops = stored_stops.unwrap_or_default();
        let stored_statements = StatementFiles { outbox, dropped };
        Self {
            queue: Queue {
                statements: stored_statements.statements(),
                term: stored_term,
                stops: with_unsaved(stored_stops.clone(), dir),
            },
            dir,
            stored_statements,
            stored_term,
            stored_stops,
            has_damaged_stops: stops_error.is_some(),
            outbox_error: outbox_error.or(term_error),
            dropped_error,
        }
    }

    /// Fails if some of the statements could not be read.
    pub(crate) fn check_readable(&mut self) -> io::Result<()> {
        let error = self.outbox_error.take().or(self.dropped_error.take());
        error.map_or(Ok(()), Err)
    }

    /// Makes the complete stops deny, and only then stores them.
    pub(crate) fn settle_stops(&mut self, facts: Facts<'_>) {
        let local = Installation::at(self.dir);
        let denials = self.queue.stops.settle(facts);
        if !denials.judged.is_empty() {
            local.set_pending(
                &denials.in_force,
                |id| denials.judged.contains(&id),
                facts.now,
            );
        }

        let pool = &self.queue.stops;
        let was_unstored = local.has_unstored_stop();
        if self.has_damaged_stops {
            // Set the damaged file aside. Its denials stay in force, and peers supply the statements again. If the
            // rename fails, the next write replaces the file.
            let path = PENDING_STOPS.path(self.dir);
            let _ = files::rename(&path, &path.with_extension("damaged"));
        }

        // Only a write shows that a full disk has room again.
        let saved = if *pool == self.stored_stops && !was_unstored {
            Ok(())
        } else if pool.is_empty() && !was_unstored {
            PENDING_STOPS.remove(self.dir)
        } else {
            PENDING_STOPS.store(self.dir, pool)
        };

        if saved.is_ok() {
            set_unsaved(self.dir, None);
            if was_unstored {
                local.set_unstored_stop(false);
            }
            return;
        }

        set_unsaved(self.dir, Some(pool));
        // Any member can sign an incomplete stop, so one of those must not make an installation unavailable.
        let is_stored = |hash| self.stored_stops.decided().any(|stored| stored == hash);
        if !was_unstored && !pool.decided().all(is_stored) {
            local.set_unstored_stop(true);
        }
    }

    /// Stores the statements. The dropped ones go first, so that a crash can repeat a statement but never lose one.
    pub(crate) fn save_statements(self) -> io::Result<()> {
        let files = StatementFiles::of(&self.queue.statements);
        if files.dropped != self.stored_statements.dropped {
            self.dropped_error.map_or(Ok(()), Err)?;
            match files.dropped.is_empty() {
                true => DROPPED.remove(self.dir)?,
                false => DROPPED.store(self.dir, &files.dropped)?,
            }
        }
        if files.outbox != self.stored_statements.outbox {
            self.outbox_error.map_or(Ok(()), Err)?;
            OUTBOX.store(self.dir, &files.outbox)?;
        }
        match self.queue.term {
            Some(term) if self.stored_term != Some(term) => OUTBOX_TERM.store(self.dir, &term),
            _ => Ok(()),
        }
    }
}

fn or_default<T: Default>(loaded: io::Result<T>) -> (T, Option<io::Error>) {
    match loaded {
        Ok(content) => (content, None),
        Err(error) => (T::default(), Some(error)),
    }
}

/// The queue as it is now. A file that can't be read counts as empty; changing the queue reports it.
pub(crate) fn load(dir: &Path) -> Queue {
    StoredQueue::open(dir).queue
}

/// Loads only the pending stops, without the outbox.
pub(crate) fn stops(dir: &Path) -> Pool {
    let stored = PENDING_STOPS.load(dir).ok().flatten();
    with_unsaved(stored.unwrap_or_default(), dir)
}

/// Changes the statements durably.
pub(crate) fn change<T>(dir: &Path, change: impl FnOnce(&mut Queue) -> T) -> io::Result<T> {
    let _lock = Lock::side_files(dir)?;
    let mut stored = StoredQueue::open(dir);
    let outcome = change(&mut stored.queue);
    stored.save_statements()?;
    Ok(outcome)
}

/// Changes the pending stops, and makes the complete ones deny. Returns whether they have changed.
pub(crate) fn change_stops(dir: &Path, facts: Facts<'_>, change: impl Fn(&mut Queue)) -> bool {
    let mut lock = Lock::attempt(dir, REPLICA_LOCK).ok().flatten();
    if lock.is_none() {
        // A denial must not wait while another process writes a checkpoint or an address.
        deny_new_stops(dir, facts, &change);
        // If the lock can't be taken, go on without it. A concurrent change may then be lost, but peers offer it again.
        lock = Lock::side_files(dir).ok();
    }

    let mut stored = StoredQueue::open(dir);
    let before = stored.queue.stops.clone();
    change(&mut stored.queue);
    stored.settle_stops(facts);
    drop(lock);
    stored.queue.stops != before
}

/// Makes the stops that `change` would complete deny, without taking a lock or storing their statements. If there are
/// any, it returns the changed pending stops.
pub(crate) fn deny_new_stops(
    dir: &Path,
    facts: Facts<'_>,
    change: &dyn Fn(&mut Queue),
) -> Option<Pool> {
    let mut queue = load(dir);
    let known = Vec::from_iter(queue.stops.decided().copied());
    change(&mut queue);
    if queue.stops.decided().all(|hash| known.contains(hash)) {
        return None;
    }

    let denials = queue.stops.settle(facts);
    Installation::at(dir).set_pending(&denials.in_force, |_| false, facts.now);
    Some(queue.stops)
}

/// Returns whether there are pending stops to judge against `state`.
pub(crate) fn has_stops(dir: &Path, state: &State) -> bool {
    PENDING_STOPS.exists(dir)
        || has_unsaved(dir)
        || ledger_has_stops(state)
        || Installation::at(dir).has_unstored_stop()
}

/// Returns whether this process knows of stops that the directory's other processes can't see.
pub(crate) fn has_unsaved(dir: &Path) -> bool {
    UNSAVED.lock().contains_key(dir)
}

/// The statements of stops that would be lost if this process ended now.
pub(crate) fn unsaved_statements(dir: &Path, facts: Facts<'_>) -> Vec<Command> {
    if !has_unsaved(dir) {
        return Vec::new();
    }
    let stored = StoredQueue::open(dir);
    let mut saved = stored.queue.waiting_commands();
    for stop in stored.stored_stops.judge(facts) {
        saved.extend(stop.statements);
    }
    let mut statements = stored.queue.recordable_stops(facts);
    statements.retain(|command| !saved.contains(command));
    statements
}

/// A counter that grows whenever this process's unsaved stops change, which no file stamp would show.
pub(crate) fn unsaved_changes() -> u64 {
    UNSAVED_CHANGES.load(SeqCst)
}

fn with_unsaved(mut stored: Pool, dir: &Path) -> Pool {
    if let Some(unsaved) = UNSAVED.lock().get(dir) {
        stored.merge(unsaved);
    }
    stored
}

fn set_unsaved(dir: &Path, pool: Option<&Pool>) {
    let mut unsaved = UNSAVED.lock();
    if unsaved.get(dir) == pool {
        return;
    }
    match pool {
        Some(pool) => unsaved.insert(dir.to_owned(), pool.clone()),
        None => unsaved.remove(dir),
    };
    UNSAVED_CHANGES.fetch_add(1, SeqCst);
}

/// Notes the term of an outbox that an earlier version filled.
pub(crate) fn migrate(dir: &Path, term: u64) -> io::Result<()> {
    if OUTBOX_TERM.exists(dir) || !OUTBOX.exists(dir) {
        return Ok(());
    }
    change(dir, |queue| {
        queue.term.get_or_insert(term);
    })
}

#[cfg(test)]
mod tests {
    use althing::Decision;
    use althing::testing::{StandInVerifier, TestGroup, actions};

    use super::*;

    fn facts(group: &TestGroup) -> Facts<'_> {
        Facts {
            verifier: &StandInVerifier,
            ..Facts::new(&group.state, group.now)
        }
    }

    fn denials(dir: &Path) -> usize {
        let names = files::list(dir).unwrap();
        names.iter().filter(|it| it.contains(".pending.")).count()
    }

    #[test]
    fn a_stop_denies_before_it_is_stored_and_leaves_nothing_if_the_ledger_records_it_meanwhile() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let mut group = TestGroup::of(&[1, 1, 1]);
        group.pass(&[0, 1], actions::authorize("triage"));
        let vote = group.propose(0, actions::revoke("triage"));
        let ballots = [0, 1].map(|by| Command::Vote(group.ballot(by, vote, Decision::Approve)));
        let deny = |ballots: &[Command]| {
            let facts = facts(&group);
            deny_new_stops(dir, facts, &|queue| queue.receive(ballots, &[], facts))
        };

        assert_eq!(deny(&ballots[..1]), None);
        assert_eq!(denials(dir), 0);

        let denied = deny(&ballots).unwrap();
        assert_eq!(denials(dir), 1);
        assert!(stops(dir).is_empty());

        for ballot in &ballots {
            group.submit(ballot).unwrap();
        }
        change_stops(dir, facts(&group), |queue| queue.stops.merge(&denied));
        assert_eq!(denials(dir), 0);
    }

    #[test]
    fn a_sum_that_was_never_stored_leaves_no_denial_once_another_twin_has_passed() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let mut group = TestGroup::of(&[1, 1, 1]);
        group.pass(&[0, 1], actions::authorize("triage"));
        let twins = [0, 1].map(|by| group.propose(by, actions::freeze("triage", 3)));
        let ballots =
            [0, 1].map(|by| Command::Vote(group.ballot(by, twins[by], Decision::Approve)));
        let before = facts(&group);
        deny_new_stops(dir, before, &|queue| queue.receive(&ballots, &[], before)).unwrap();
        assert_eq!(denials(dir), 1);

        // The sum's denial is in the name of the older twin.
        group.wait(1);
        for by in [0, 1] {
            group.vote(by, twins[1], Decision::Approve).unwrap();
        }
        change_stops(dir, facts(&group), |_| {});
        assert_eq!(denials(dir), 0);
    }
}
