//! The steps of making a receipt that need an installation, shared by the command line and the server.

use std::time::{Duration, Instant};

use crate::node::confirmer::cosigning;
use crate::node::{EnforcementPoints, Node, NodeError, SyncOptions};
use crate::protocol::role::Reason;
use crate::store::installation::guards::has_replicas;
use crate::threads;
use althing::internal::confirmation::Confirmation;
use althing::receipts::{ReceiptFile, ReceiptFileError, SelectError, VerifiedReceiptFile};
use althing::replay::ReplaySource;
use althing::{Checkpoint, GrantId, MlDsaVerifier, ProposalId, ProposalStatus, Seconds, Signed};

/// How long a receipt waits in all for a stop's entry and its confirmations.
const TIMEOUT: Duration = Duration::from_secs(10);

const POLL: Duration = Duration::from_millis(250);

/// The age of a stop after which a receipt no longer waits for its missing confirmations.
const RECENT: Seconds = Seconds::FIVE_MINUTES;

const PENDING: Reason = Reason::Guarded {
    code: "receipt.pending-stop",
    hint: "a receipt proves only what is in the ledger; `althing status` says what the stop waits for",
};

const NO_STOP: Reason = Reason::Guarded {
    code: "receipt.no-stop",
    hint: "`althing status` lists the recent stops with their ids",
};

/// An installation's part in making receipts.
#[derive(Debug, Clone, Copy)]
pub struct Receipts<'a> {
    node: &'a Node,
}

/// A receipt that an auditor who knows only the ledger's id will accept.
#[derive(Debug)]
pub struct CompletedReceipt {
    /// The receipt, with the changes of members.
    pub file: ReceiptFile,
    /// What it proves.
    pub verified: VerifiedReceiptFile,
    /// Why the followed server's checkpoints are missing. The receipt may then rely on ballots.
    pub warning: Option<NodeError>,
}

/// Why a receipt could not be completed.
#[derive(Debug, thiserror::Error)]
pub enum CompletionError {
    /// The ledger does not match the receipt.
    #[error(transparent)]
    Select(#[from] SelectError),
    /// An auditor would refuse the receipt.
    #[error(transparent)]
    Unverifiable(#[from] ReceiptFileError),
}

impl<'a> Receipts<'a> {
    /// Wraps `node` to make receipts.
    #[must_use]
    pub const fn of(node: &'a Node) -> Self {
        Self { node }
    }

    /// Refuses a receipt for a grant that is stopped here. A receipt shows only the ledger, so it would still allow.
    pub fn check_provable(&self, grant: GrantId) -> Result<(), NodeError> {
        let authorizer = self.node.authorizer()?;
        let Some(stop) = authorizer.unrecorded_stop(grant) else {
            return Ok(());
        };
        Err(PENDING.because(format!(
            "grant {} is {} by the stop {}, which is not in the ledger",
            grant.short(),
            stop.reason,
            stop.proposal.short()
        )))
    }

    /// Returns whether other members sign as they sync. They don't if they share this directory or its database.
    #[must_use]
    pub fn has_cosigning_replicas(&self) -> bool {
        !self.node.is_host() || has_replicas(self.node.directory.dir())
    }

    /// Adds the signatures that the members' installations give to a checkpoint of the ledger's head. It waits a few
    /// seconds for a majority, and returns what it has by then.
    pub fn with_cosignatures(&self, checkpoint: Checkpoint) -> Result<Checkpoint, NodeError> {
        let view = self.node.directory.ledger.view()?;
        if *checkpoint.head() != view.tree_head() || !cosigning::can_be_cosigned(&view.state) {
            return Ok(checkpoint);
        }
        Ok(self
            .node
            .confirmer
            .await_majority(&view, checkpoint, cosigning::TIMEOUT))
    }

    /// Adds the changes of members from `ledger`, with the checkpoints that this installation and the server it follows
    /// have kept, and verifies the result.
    pub fn complete(
        &self,
        receipt: ReceiptFile,
        ledger: ReplaySource<'_>,
    ) -> Result<CompletedReceipt, CompletionError> {
        let mut kept = self.node.kept_checkpoints();
        let mut warning = None;
        match self.fetch_kept_checkpoints() {
            Ok(fetched) => kept.extend(fetched),
            Err(error) => warning = Some(error),
        }
        let file = receipt.with_history(ledger, &kept, &MlDsaVerifier)?;
        let verified = file.verify_as_maker(&MlDsaVerifier)?;
        Ok(CompletedReceipt {
            file,
            verified,
            warning,
        })
    }

    /// Fetches the checkpoints that the followed server has kept, without verifying them. A member that joined later,
    /// or has no server, lacks some of its own.
    fn fetch_kept_checkpoints(&self) -> Result<Vec<Checkpoint>, NodeError> {
        let node = self.node;
        let Some(url) = node
            .directory
            .followed_url()
            .filter(|_| !node.directory.options.is_offline)
        else {
            return Ok(Vec::new());
        };
        let server = node.directory.settings.within(TIMEOUT).connect(&url)?;
        Ok(server.kept_checkpoints()?)
    }

    /// Waits a few seconds for a stop to be recorded, because its deciding ballot or its entry may be on the way.
    ///
    /// # Errors
    /// `receipt.pending-stop` if it is still pending then, and `receipt.no-stop` for any other proposal.
    pub fn await_stop(&self, proposal: ProposalId) -> Result<RecordedStop<'a>, NodeError> {
        let started = Instant::now();
        let node = self.node;
        if !node.confirmer.expects_nobody() {
            threads::retry(TIMEOUT, POLL, || {
                if !self.may_be_recorded_soon(proposal) {
                    return Some(());
                }
                catch_up(node);
                None
            });
        }

        let authorizer = node.authorizer()?;
        let recorded = EnforcementPoints::of(node).stops_where(&authorizer, |id, _| id == proposal);
        if !recorded.is_empty() {
            return Ok(RecordedStop {
                node,
                proposal,
                started,
            });
        }

        let id = proposal.short();
        if authorizer
            .pending()
            .iter()
            .any(|stop| stop.proposal == proposal)
        {
            return Err(PENDING.because(format!("the stop {id} is not in the ledger yet")));
        }
        Err(NO_STOP.because(format!("{id} is no freeze or revocation that has passed")))
    }

    fn may_be_recorded_soon(&self, proposal: ProposalId) -> bool {
        let Ok(authorizer) = self.node.authorizer() else {
            return false;
        };
        let vote = authorizer.view().state.proposals.get(proposal);
        let is_open = vote.is_some_and(|vote| {
            vote.status == ProposalStatus::Open && vote.content.action.is_stop()
        });
        is_open
            || authorizer
                .pending()
                .iter()
                .any(|stop| stop.proposal == proposal)
    }
}

/// A stop that is in the ledger, and whose confirmations may still be arriving.
#[derive(Debug)]
pub struct RecordedStop<'a> {
    node: &'a Node,
    proposal: ProposalId,
    started: Instant,
}

impl RecordedStop<'_> {
    /// Returns the valid confirmations, once every member has given its final one or the time is up. The time counts
    /// from [`Receipts::await_stop`], so collecting signatures in between adds nothing to it.
    pub fn await_confirmations(self) -> Result<Vec<Signed<Confirmation>>, NodeError> {
        let points = EnforcementPoints::of(self.node);
        let remaining = TIMEOUT.saturating_sub(self.started.elapsed());
        // The receipt's state record lists the keys of this state, whatever is rotated during the wait.
        let view = self.node.directory.ledger.view()?;

        threads::retry(remaining, POLL, || {
            if !self.expects_more() {
                return Some(());
            }
            catch_up(self.node);
            // Without a server, no other process confirms for this member. If this fails, the receipt lists the member
            // as not confirmed.
            let _ = points.confirm();
            None
        });
        Ok(points.confirmations_of(self.proposal, &view.state))
    }

    fn expects_more(&self) -> bool {
        let Ok(authorizer) = self.node.authorizer() else {
            return false;
        };
        if self.node.directory.options.is_offline {
            return false;
        }
        let points = EnforcementPoints::of(self.node);
        let stops = points.stops_where(&authorizer, |id, _| id == self.proposal);
        stops.iter().any(|stop| {
            let is_recent = authorizer.now() < stop.decided_at.saturating_add(RECENT);
            let is_silent = stop.awaited().next().is_some()
                && points.receives_confirmations(authorizer.state());
            is_recent
                && (stop.is_still_running() || is_silent && !self.node.confirmer.expects_nobody())
        })
    }
}

fn catch_up(node: &Node) {
    node.confirmer.forget_host_timeout();
    // Anything that can't be fetched is reported as missing when the time is up.
    let _ = node.syncer.sync_with(SyncOptions::BRIEF);
}
