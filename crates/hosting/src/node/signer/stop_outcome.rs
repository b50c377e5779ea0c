//! What a member is told after signing a stop.

use std::fmt;

use serde::Serialize;

use crate::node::AlsoSigned;
use crate::node::signer::OtherStop;
use crate::protocol::delivery::StopDelivery;
use crate::protocol::stops::StopProgress;
use althing::authorization::NextChange;
use althing::rules::action::FreezeTarget;
use althing::{ProposalId, ProposalKind, Subject, Timestamp};

/// How far a stop has come. It displays as one sentence, and serializes as `althing stop --json` prints it.
#[derive(Debug, Serialize)]
pub struct StopOutcome {
    #[serde(skip)]
    pub(super) subject: Subject,
    #[serde(flatten)]
    pub(super) summary: StopSummary,
}

/// How far the stop of one subject, or the freeze of everything, has come.
#[derive(Debug, Clone, Serialize)]
#[allow(missing_docs, reason = "internal")]
pub struct StopSummary {
    pub subject: FreezeTarget,
    pub stopped: bool,
    /// True if it is stopped by a revocation, which does not lapse.
    pub revoked: bool,
    pub delivered: bool,
    #[serde(skip)]
    pub delivery: StopDelivery,
    /// True if the ledger lacks one of the member's ballots, and would still take it.
    #[serde(skip)]
    pub awaits_ledger: bool,
    pub sentence: String,
    pub frozen_until: Option<Timestamp>,
    pub stops: Vec<StopProgress>,
    /// When a revoked subject is allowed again unless members act.
    pub(super) returns: Option<NextChange>,
    pub(super) also_signed: Vec<AlsoSigned>,
    pub other_stops: Vec<OtherStop>,
    pub not_reached: Vec<String>,
    pub warnings: Vec<String>,
}

impl StopOutcome {
    /// The model or agent.
    #[must_use]
    pub const fn subject(&self) -> &Subject {
        &self.subject
    }

    /// Returns whether enough members have signed. This installation then denies the subject, recorded or not.
    ///
    /// It is false if the stop was complete before this call, and the node can't learn whether it still holds. That
    /// doubt does not arise while the member's own ballot is not delivered.
    #[must_use]
    pub const fn is_stopped(&self) -> bool {
        self.summary.stopped
    }

    /// Returns whether the ballots reach the other members even if this program exits: the ledger or a server has them,
    /// or a server or a cluster node goes on sending them. This program's [`Follower`](crate::Follower) does not count.
    ///
    /// While it is false, the stop may hold on this installation only. Repeat the call.
    #[must_use]
    pub fn outlasts_program(&self) -> bool {
        self.summary.delivery > StopDelivery::Following
    }

    /// For a freeze, when the last one that covers the subject ends.
    #[must_use]
    pub const fn frozen_until(&self) -> Option<Timestamp> {
        self.summary.frozen_until
    }

    /// The votes that the member has approved.
    pub fn votes(&self) -> impl Iterator<Item = (ProposalId, ProposalKind)> {
        self.summary
            .stops
            .iter()
            .map(|stop| (stop.proposal, stop.kind))
    }

    /// While the subject may still run, or its freeze ends within a day, the other open votes that would stop it. Those
    /// that the member's approval would pass come first. [`Node::vote`](crate::Node::vote) approves one.
    #[must_use]
    pub fn other_stops(&self) -> &[OtherStop] {
        &self.summary.other_stops
    }

    /// The names of the members whom the stop may not have reached yet.
    #[must_use]
    pub fn not_reached(&self) -> &[String] {
        &self.summary.not_reached
    }

    /// What else the member should be told.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.summary.warnings
    }
}

impl fmt::Display for StopOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.summary.sentence)
    }
}
