//! The command's one node: opened once, synced once, and verified against its pinned head.

use std::sync::Arc;

use super::{Answer, CacheState, CliSession, Pinning, ask_terminal};
use crate::error::CliError;
use althing::authorization::Authorizer;
use althing::internal::side_files::HOST_TOKEN;
use althing::ledger::signing::JournaledKey;
use althing::ledger::{ClockError, LedgerOptions, LedgerView};
use althing::plan::Plan;
use althing::replay::UncheckedSignatures;
use althing::{Command, Entry, LedgerError, Timestamp};
use althing_hosting::internal::{
    EnforcementPoints, Plans, PythonHoldup, Replication, SyncOptions, ledger_dir,
};
use althing_hosting::{Committed, CopyError, Node, NodeBuilder, NodeError, SyncReport};
use althing_views::layout::{self, escaped};

const MISSING_SETTINGS: &str = "this process may lack ALTHING_KEYS, for the member's keys, or ALTHING_CA_FILE, for a \
    private CA; MCP clients and service managers pass on only the variables that their configuration names";

const STRANDED: &str = "repeat this command until it succeeds. Meanwhile, the other members can run `althing block NAME`, \
    which stops every version of a model on their machine";

const SERVER_DOWN: &str = "a stop is not confirmed here until the server is back, because a Python service may be \
    running unchecked";

const UNSENT_LEASE: &str = "a stop is not confirmed here, because the Python package has yet to report a call. Let the \
    service take a request, or run `althing_ledger.deliver()` with the service's ALTHING_URL";

impl CliSession {
    /// A node with the global options.
    pub fn builder(&self) -> NodeBuilder {
        let options = LedgerOptions {
            wait: self.wait(),
            clock: self.clock(),
            ..LedgerOptions::default()
        };
        let heads = match self.pinning.get() {
            Pinning::Both => self.memory.heads(),
            Pinning::DisplayedCopy | Pinning::Done => None,
        };
        let builder = Node::builder(&self.ledger)
            .on_progress(self.on_progress("Replaying the ledger"))
            .keys(self.keys.clone())
            .other_keys(super::default_keys())
            .interactive()
            .ledger_options(options)
            .given_time(self.global.now)
            .pinned_heads(heads)
            .max_staleness(self.global.max_staleness)
            .database(self.upstream.clone())
            .offline(self.global.offline)
            .private_peers(self.global.private_peers);

        if self.cache.get() == CacheState::Stale {
            return builder;
        }
        builder.cache_is_current()
    }

    /// The local ledger, for looking up keys and names. It may not have been verified, so base no decision on it.
    pub fn view_for_lookups(&self) -> Result<LedgerView, LedgerError> {
        match self.builder().view_from_snapshot() {
            Some(view) => Ok(view),
            None => LedgerView::open(&self.ledger, &UncheckedSignatures),
        }
    }

    /// The node as it is on disk.
    pub fn unsynced_node(&self) -> Result<&Arc<Node>, CliError> {
        self.open(self.builder())
    }

    fn open(&self, builder: NodeBuilder) -> Result<&Arc<Node>, CliError> {
        if let Some(node) = self.node.get() {
            return Ok(node);
        }
        self.fetch_database_once()?;
        let node = builder
            .open()
            .map_err(|error| self.unless_gone(error.into()))?;
        Ok(self.node.get_or_init(|| node))
    }

    /// The node after the command's one sync.
    ///
    /// # Errors
    /// Exit 12 if the ledger contradicts its pinned head, or is gone.
    pub fn node(&self) -> Result<&Arc<Node>, CliError> {
        self.sync_once(SyncOptions::default())?;
        let node = self.unsynced_node()?;
        self.pin(node)?;
        Ok(node)
    }

    /// As [`node`](Self::node), once this installation has confirmed the recent stops and has the other members'
    /// confirmations.
    pub fn confirming_node(&self) -> Result<&Arc<Node>, CliError> {
        let lacks_database = self.cache.get() == CacheState::Stale;
        self.sync_once(SyncOptions {
            // While the database is unreachable, sync only briefly: a full sync would try to deliver the queued
            // statements.
            is_brief: lacks_database,
            asks_everyone: true,
            ..SyncOptions::default()
        })?;
        let node = self.node()?;
        if lacks_database && node.is_host() {
            // Try to read the database, only so that the failure is recorded in the node's health.
            let _ = node.ledger().read_database();
        }

        // No process runs against an auditor's export, which is often read-only.
        if self.is_auditors_copy() {
            return Ok(node);
        }
        if let Err(error) = EnforcementPoints::of(node).confirm() {
            self.warn(&escaped(&format!("stops were not confirmed: {error}")));
        }
        match EnforcementPoints::of(node).holdup() {
            Some(PythonHoldup::ServerDown) => self.warn(SERVER_DOWN),
            Some(PythonHoldup::UnsentLease) => self.warn(UNSENT_LEASE),
            None => {}
        }
        Ok(node)
    }

    /// As [`node`](Self::node), but a rollback only causes a warning. Checks are then unavailable, but uses can still
    /// be recorded.
    pub fn node_for_records(&self) -> Result<&Arc<Node>, CliError> {
        self.sync_once(SyncOptions::default())?;
        let node = self.unsynced_node()?;
        match Replication::of(node).pin_unsynced() {
            Err(error) if error.is_rollback() => self.warn(&error.to_string()),
            _ => self.pin(node)?,
        }
        Ok(node)
    }

    /// The ledger, with every entry judged by the rules.
    pub fn view(&self) -> Result<LedgerView, CliError> {
        Ok(LedgerView::clone(
            &*self.node()?.ledger().view().map_err(NodeError::from)?,
        ))
    }

    /// As [`view`](Self::view), with every signature verified again. Call it before anything else opens the node.
    pub fn view_verifying_all(&self) -> Result<LedgerView, CliError> {
        self.open(self.builder().verify_all())?;
        self.view()
    }

    /// The ledger and the installation's health now.
    pub fn authorizer(&self) -> Result<Authorizer, CliError> {
        Ok(self.node()?.authorizer()?)
    }

    fn pin(&self, node: &Node) -> Result<(), CliError> {
        match self.pinning.get() {
            Pinning::Both => {}
            Pinning::DisplayedCopy => {
                let view = node.ledger().view().map_err(NodeError::from)?;
                return self.pin_displayed_copy(&view);
            }
            Pinning::Done => return Ok(()),
        }
        match Replication::of(node).pin_unsynced() {
            Err(error) if error.is_mismatch() => return Err(error.into()),
            pinned => self.warn_unpinned(pinned.err()),
        }
        if let Some(view) = node.ledger().last_view() {
            self.trust_own_group(&view);
        }
        Ok(())
    }

    /// Does the command's one sync with a short timeout, for callers that someone is waiting on.
    pub fn sync_briefly(&self) -> Result<(), CliError> {
        self.sync_once(SyncOptions::BRIEF)
    }

    /// Syncs once more, briefly, after the command has waited for its user.
    pub fn sync_again(&self) -> Result<(), CliError> {
        if self.cache.get() != CacheState::Stale {
            self.fetch_database()?;
        }
        self.has_synced.set(false);
        self.sync_briefly()
    }

    /// Does the command's one sync, unless it has been done.
    pub fn sync_once(&self, options: SyncOptions) -> Result<(), CliError> {
        if !self.has_synced.replace(true) {
            self.sync(self.unsynced_node()?, options);
        }
        Ok(())
    }

    /// Syncs, and only warns if that fails, so that the replica stays readable whatever the host does.
    pub(super) fn sync(&self, node: &Node, options: SyncOptions) {
        match Replication::of(node).sync_with(options) {
            Ok(synced) => self.report_sync(node, &synced),
            Err(error) => {
                if self.warns_of_failed_sync.get() {
                    let cause = escaped(&error.to_string());
                    self.warn(&format!("{cause}; using the local replica"));
                }
                if may_lack_settings(node, &error) && !self.has_named_settings.replace(true) {
                    self.warn(MISSING_SETTINGS);
                }
                self.trouble.replace(Some(error.to_string()));
            }
        }
    }

    /// Warns a wrapper on a replica that can't log in to the peers, unless a server here hears from them. Such a
    /// wrapper may work for months, and then miss a stop while the host is down.
    pub fn warn_without_credentials(&self, node: &Node) {
        if EnforcementPoints::of(node).is_unserved_replica()
            && !has_credentials(node)
            && !self.has_named_settings.replace(true)
        {
            self.warn(&format!(
                "without a member's key or a token, a stop can't reach this wrapper while the host is down: \
                 {MISSING_SETTINGS}"
            ));
        }
    }

    /// Tells the user what a successful sync could not do, and what a new history lacks.
    pub fn report_sync(&self, node: &Node, synced: &SyncReport) {
        let warning = synced.warning.as_ref().map(ToString::to_string);
        if let Some(warning) = &warning {
            self.warn(&escaped(warning));
        }
        self.trouble.replace(warning);
        if synced.has_switched {
            self.warn(
                "the host's history lacks this replica's last entries, which were set aside; the revocations, freezes \
                 and ballots among them are resent",
            );
            for dropped in node
                .report()
                .iter()
                .flat_map(|report| &report.dropped_statements)
            {
                self.warn(&escaped(dropped));
            }
        }
    }

    /// Compares the replica with the heads that other members publish.
    pub fn compare_published(&self) -> Result<(), CliError> {
        if let Err(error) = Replication::of(self.node_for_records()?).compare_published() {
            self.warn(&escaped(&error.to_string()));
            self.trouble.replace(Some(error.to_string()));
        }
        Ok(())
    }

    /// Suppresses the warning about a failed sync, because the command shows the [trouble](Self::trouble) itself.
    pub fn leave_trouble_to_report(&self) {
        self.warns_of_failed_sync.set(false);
    }

    /// What went wrong in the last sync.
    pub fn trouble(&self) -> Option<String> {
        self.trouble.borrow().clone()
    }

    /// The date for a new statement.
    pub fn signing_time(&self) -> Result<Timestamp, CliError> {
        Ok(self.node()?.signing_time()?)
    }

    /// The node, if it would accept a write, so that nobody signs in vain. If the last entry is long ago, the user is
    /// asked to confirm the clock.
    pub fn writable_node(&self) -> Result<&Arc<Node>, CliError> {
        let node = self.node()?;
        let Err(error) = node.check_writable() else {
            return Ok(node);
        };
        if let NodeError::Ledger(shared) = &error
            && let LedgerError::Clock(ClockError::Unconfirmed { head, now }) = **shared
            && self.may_ask()
            && is_time(head, now)
        {
            node.ledger().confirm_time();
            return Ok(node);
        }
        Err(error.into())
    }

    /// Submits statements together, and returns the resulting entries.
    pub fn submit(&self, commands: &[Command]) -> Result<Vec<Entry>, CliError> {
        let node = self.node()?;
        let submitted = node.submit(commands);
        self.warn_unpinned(Replication::of(node).pin_unsynced().err());
        submitted.map_err(|error| self.not_recorded(error, commands))
    }

    /// Signs and submits a plan that the member has agreed to. If that decides a stop, this installation confirms it.
    pub fn commit(&self, key: &mut JournaledKey, plan: &Plan) -> Result<Committed, CliError> {
        let node = self.node()?;
        let committed = node.commit(key, plan);
        self.warn_unpinned(Replication::of(node).pin_unsynced().err());
        let committed = committed?;

        if let Err(error) = EnforcementPoints::of(node).confirm_if_decided(&committed.proposals) {
            self.warn(&escaped(&format!("the stop was not confirmed: {error}")));
        }
        Ok(committed)
    }

    /// The error for statements that were not recorded. If one is a stop, the error includes its progress.
    pub fn not_recorded(&self, error: NodeError, commands: &[Command]) -> CliError {
        let node = self.node.get().filter(|_| error.is_kept());
        let Some(stop) = node.and_then(|node| Plans::of(node).describe_kept_stop(commands)) else {
            return error.into();
        };
        let cause = match &error {
            NodeError::Copy(CopyError::Kept(cause)) => cause.to_string(),
            other => other.to_string(),
        };

        let mut failure = CliError::from(error);
        if stop.is_stranded {
            failure.message = format!("this is signed and kept, but no server has it ({cause})");
            failure.causes.clear();
            failure.hint = Some(STRANDED.to_owned());
        }
        failure.causes.push(stop.progress);
        failure
    }
}

/// Returns whether a failed sync suggests that this process lacks settings: the host's certificate was rejected, or the
/// login was refused and this process has no credentials.
fn may_lack_settings(node: &Node, error: &NodeError) -> bool {
    let NodeError::Copy(CopyError::Host(error)) = error else {
        return false;
    };
    error.is_certificate_refused() || error.is_login_refused() && !has_credentials(node)
}

fn has_credentials(node: &Node) -> bool {
    let view = node.ledger().last_view();
    let has_key = view.is_some_and(|view| node.own_member(&view.state).is_some());
    has_key || HOST_TOKEN.exists(ledger_dir(node))
}

fn is_time(head: Timestamp, now: Timestamp) -> bool {
    let question = format!(
        "The last entry is dated {}.\nThis machine's clock says {}.\nIs this clock correct?",
        layout::time(head),
        layout::time(now)
    );
    ask_terminal(&question, Answer::No)
}
