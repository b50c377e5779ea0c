//! Decides whether the group may have lifted an earlier stop, or given a new grant, without this installation knowing.

use crate::node::signer::Signer;
use crate::protocol::stops::{StopProgress, StopState};
use althing::authorization::{Authorizer, Fault};
use althing::{NodeId, Timestamp};

/// Why a stop that denies here may no longer hold for the group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StopUncertainty {
    /// It is pending at a server where members meet, which may be just as cut off. That is still a success, because members who
    /// can meet without the host must be told that their stop has passed.
    OnlyPeers,
    Unknown,
}

impl Signer {
    /// There is no doubt about a stop that has passed since the member asked for it.
    pub(super) fn uncertainty_of(
        &self,
        stops: &[StopProgress],
        asked_at: Timestamp,
        authorizer: &Authorizer,
    ) -> Option<StopUncertainty> {
        let is_new = |stop: &StopProgress| stop.decided_at.is_some_and(|at| at >= asked_at);
        if stops.iter().any(is_new) || self.has_caught_up(authorizer) {
            return None;
        }

        let is_pending = stops.iter().any(|stop| stop.state != StopState::Recorded);
        let own = self.directory.own_member(&authorizer.view().state);
        if is_pending && self.has_met_other_than(own) && !self.peers.lacks_reported_entries() {
            return Some(StopUncertainty::OnlyPeers);
        }
        Some(StopUncertainty::Unknown)
    }

    /// Returns whether a server has answered that another member runs or has reached, even if it is the member's own.
    fn has_met_other_than(&self, own: Option<NodeId>) -> bool {
        self.peers.answers.lock().iter().any(|(peer, answer)| {
            answer.as_ref().is_ok_and(|visitors| {
                let mut members = visitors.iter().chain([&peer.member]);
                members.any(|member| Some(*member) != own)
            })
        })
    }

    /// Returns whether this installation has all entries of its host, database or cluster.
    pub(super) fn has_caught_up(&self, authorizer: &Authorizer) -> bool {
        if self.directory.is_host() {
            let faults = [Fault::Restored, Fault::HostBehind, Fault::Moved];
            let may_lack_entries = faults
                .into_iter()
                .any(|fault| self.directory.local().has(fault));
            return !may_lack_entries && self.directory.ledger.database_outage().is_none();
        }
        if authorizer.health().problem().is_none() {
            return true;
        }

        // The sync may have given up on a slow host that has answered the exchange.
        let host = authorizer.view().state.host.node;
        self.peers
            .has_answer_from(|peer| peer.is_followed && peer.member == host)
            && !self.peers.lacks_reported_entries()
    }
}
