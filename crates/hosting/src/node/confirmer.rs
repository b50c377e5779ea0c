//! Turning this installation's leases into records and signed confirmations.
//!
//! The work is done in rounds, under a lock on the directory. Each round counts the leases that the recent stops apply
//! to, signs a confirmation for each count that has changed, appends to the records, and prunes old leases.

pub(super) mod anchors;
pub(super) mod cosigning;
pub(super) mod counting;
pub(super) mod database;
pub(super) mod events;
pub(super) mod forwarding;
pub(super) mod leasing;
pub(super) mod listing;
pub(super) mod machines;
pub(super) mod pruning;
pub(super) mod python;
pub(super) mod receipts;
pub(super) mod recorded;
pub(super) mod reinstalled;
pub(super) mod returning;
pub(super) mod shared_use;
pub(super) mod signing;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use uuid::Uuid;

use crate::node::NodeError;
use crate::node::confirmations::Confirmations;
use crate::node::confirmations::progress::LOCK_TIMEOUT;
use crate::node::directory::Directory;
use crate::node::facades::EnforcementPoints;
use crate::node::host_writer::HostWriter;
use crate::node::peers::Peers;
use crate::node::sender::Sender;
use crate::node::signer::Signer;
use crate::node::syncer::Syncer;
use crate::protocol::leases::{Reportable, Stop};
use crate::store::{denied_starts, leases};
use crate::threads;
use althing::authorization::{PinnedHeads, Role};
use althing::internal::side_files::LEASES;
use althing::{ProposalId, Timestamp};
pub use database::note_move_to_database;
use events::queue_events;
pub use machines::OtherMachine;
pub use python::PythonHoldup;
use recorded::add_recorded_calls;
use signing::ConfirmationSigner;

/// Signs what this installation vouches for: its confirmations of stops, its anchors and its cosignatures.
pub(crate) struct StopConfirmer {
    directory: Arc<Directory>,
    confirmations: Arc<Confirmations>,
    writer: Arc<HostWriter>,
    peers: Arc<Peers>,
    sender: Arc<Sender>,
    syncer: Arc<Syncer>,
    signer: Arc<Signer>,
    /// The number of leases at the last round, and those that were added since.
    lease_count: AtomicUsize,
    /// True if this process has signed a confirmation that the peers may not have yet.
    has_news: AtomicBool,
}

impl StopConfirmer {
    pub(super) fn new(
        directory: &Arc<Directory>,
        confirmations: &Arc<Confirmations>,
        writer: &Arc<HostWriter>,
        peers: &Arc<Peers>,
        sender: &Arc<Sender>,
        syncer: &Arc<Syncer>,
        signer: &Arc<Signer>,
    ) -> Self {
        Self {
            directory: Arc::clone(directory),
            confirmations: Arc::clone(confirmations),
            writer: Arc::clone(writer),
            peers: Arc::clone(peers),
            sender: Arc::clone(sender),
            syncer: Arc::clone(syncer),
            signer: Arc::clone(signer),
            lease_count: AtomicUsize::new(0),
            has_news: AtomicBool::new(false),
        }
    }
}

/// When a round should be repeated, even if nothing changes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum NextRound {
    /// Nothing is under way.
    Idle,
    /// A new record could be of a call after a recent stop.
    OnRecords,
    /// A stopped point has yet to end, or leases are being forwarded.
    Soon,
    /// The first report on a stop is held back for this long.
    After(Duration),
}

impl EnforcementPoints<'_> {
    /// Records what the enforcement points did, confirms the recent stops, and passes the confirmations on.
    pub fn confirm(&self) -> Result<(), NodeError> {
        let is_bare_copy =
            self.node.role() == Role::Copy && !LEASES.exists(self.node.directory.dir());
        if self.node.directory.options.is_offline || is_bare_copy {
            return Ok(());
        }
        // What this installation signs depends on the reports of its member's retired machines.
        self.fetch_postponed_confirmations();
        let mut round = self.node.confirmer.confirmation_round(LOCK_TIMEOUT);
        // No other process may be left to make the report that is held back.
        if let Ok(Some(NextRound::After(wait))) = round {
            threads::sleep(wait);
            round = self.node.confirmer.confirmation_round(LOCK_TIMEOUT);
        }
        if self.node.confirmer.has_news.swap(false, Relaxed) {
            self.node.peers.gossip(false);
        }
        round?
            .map(drop)
            .ok_or_else(|| self.node.confirmations.busy_error().into())
    }

    /// Fetches the confirmations that this process has left with its peers in order to send a stop first.
    pub fn fetch_postponed_confirmations(&self) {
        if self.node.peers.has_postponed.swap(false, Relaxed) {
            self.node.peers.gossip(false);
        }
    }

    /// Confirms at once if one of `proposals` is a stop that has just been decided. A replica without a background
    /// process would otherwise keep the group waiting until its user runs another command.
    pub fn confirm_if_decided(&self, proposals: &[ProposalId]) -> Result<(), NodeError> {
        if self.node.role() != Role::Replica || self.node.peers.is_polled() {
            return Ok(());
        }
        let stops = Stop::recent(&self.node.authorizer()?);
        if stops.iter().any(|stop| proposals.contains(&stop.proposal)) {
            self.confirm()?;
        }
        Ok(())
    }

    /// Switches confirmations on or off for every process that uses this directory.
    pub fn set_confirming(&self, is_on: bool) -> Result<(), NodeError> {
        let view = self.node.directory.ledger.view()?;
        let entries = view.head.seq;
        self.node.confirmations.change_progress(|progress| {
            // Once confirmations are off, it could not correct its reports, so it voids them now.
            if let Some(mut signer) = self
                .node
                .confirmer
                .signer(&view.state, progress)
                .filter(|_| !is_on)
            {
                for stop in std::mem::take(&mut progress.reported) {
                    signer.void(stop, progress)?;
                }
            }
            // No leases were kept for the stops that were decided while confirmations were off.
            if is_on && progress.is_off {
                progress.since = entries;
            }
            progress.is_off = !is_on;
            Ok(())
        })
    }

    /// Returns whether confirmations are switched on.
    #[must_use]
    pub fn is_confirming(&self) -> bool {
        !self
            .node
            .confirmations
            .progress()
            .is_ok_and(|progress| progress.is_off)
    }

    /// When this installation last signed a confirmation that goes into its records.
    #[must_use]
    pub fn last_confirmed_at(&self) -> Option<Timestamp> {
        self.node.confirmations.progress().ok()?.last_signed_at
    }
}

impl StopConfirmer {
    /// Runs one confirmation round. Returns `None` if another process held the lock.
    pub(crate) fn confirmation_round(
        &self,
        timeout: Duration,
    ) -> Result<Option<NextRound>, NodeError> {
        self.confirmations
            .change_progress_within(timeout, |progress| {
                // Read the ledger before the leases. A lease that is missed here was taken later, and its point checks
                // again before it starts.
                let authorizer = self.directory.ledger.authorizer()?;
                // Read the replicas' reports before the leases too, because a report is stored after the leases that it
                // covers.
                let replicas = self.listed_replicas(&authorizer)?;
                // A time that the caller has given must not expire a lease whose process is running.
                let now = authorizer.now().min(self.directory.now());
                let recent = Stop::recent(&authorizer);
                let clients = || self.python_clients(authorizer.state());
                let Reportable { stops, wait } = progress.first_seen.sift(recent, clients, now);
                let spool = self.directory.pinned_heads.as_ref().map(PinnedHeads::dir);
                let has_calls =
                    add_recorded_calls(self.directory.dir(), spool, &authorizer, &stops, progress)?;

                let all = leases::load(self.directory.dir(), now)?;
                let (past, mut leases): (Vec<_>, Vec<_>) =
                    all.into_iter().partition(|stored| stored.notes.is_past);
                self.lease_count.store(leases.len(), Relaxed);
                let ids: BTreeSet<Uuid> = leases.iter().map(|stored| stored.lease.id).collect();
                progress.recorded.retain(|id, _| ids.contains(id));
                progress.sighted.retain(|id, _| ids.contains(id));
                let queued = queue_events(&leases, authorizer.state(), progress);
                // After a failure they stay where they are, and that must not hold up a confirmation.
                let denied = denied_starts::take_rests(self.directory.dir(), now);
                progress.unrecorded.extend(denied.unwrap_or_default());

                let mut kept = BTreeSet::new();
                let signed = self.confirm_stops(
                    &authorizer,
                    &stops,
                    &leases,
                    &replicas,
                    progress,
                    &mut kept,
                );
                let recorded = self.record_events(progress);
                let mut unsent = BTreeSet::new();
                // A replica that has never had a lease may be an auditor's, and the member should not wait for its reports.
                let forwarded = if LEASES.exists(self.directory.dir()) {
                    self.forward_leases(&stops, &leases, &replicas, progress, &mut unsent)
                } else {
                    Ok(false)
                };

                // After a failure to count, it is unknown which leases a stop needs.
                let is_unfinished = signed?;
                if recorded.is_err() {
                    // The events that this round has queued are not durable yet, so their leases stay until the next.
                    kept.extend(queued);
                }
                leases.extend(past);
                let pruned = self.prune(&authorizer, &leases, &kept, &unsent, progress);

                let is_forwarding = forwarded?;
                recorded.and(pruned)?;
                Ok(match wait {
                    Some(wait) => NextRound::After(wait),
                    None if is_unfinished || is_forwarding => NextRound::Soon,
                    // A caller that goes on for days must not cause a new confirmation every few seconds.
                    None if has_calls || stops.is_empty() => NextRound::Idle,
                    None => NextRound::OnRecords,
                })
            })
    }
}
