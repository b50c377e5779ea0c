//! An installation's last successful exchanges with the group.
//!
//! The times are by this machine's clock, and not the dates on signatures. Otherwise a clock that is slow or fast would
//! stop models although the host answers.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::contacts::unless_future;
use crate::rules::State;
use crate::values::id::NodeId;
use crate::values::time::{Seconds, Timestamp};

/// A stored time advances only in steps of at least this length, so that few exchanges cost a write.
const RESOLUTION: Seconds = Seconds::MINUTE;

/// When an installation last reached the group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Exchanges {
    /// When the followed server, the cluster's quorum or the database last had nothing newer. If that server was out of
    /// touch itself, this is the time at which it last was in touch.
    pub synced_at: Option<Timestamp>,
    /// On a member's replica: that member.
    pub member: Option<NodeId>,
    /// On a member's replica: when each other member's server last answered.
    pub peers: BTreeMap<NodeId, Timestamp>,
    /// The days out of touch count from no earlier than this.
    pub counts_from: Option<Timestamp>,
    /// When a stored time was first found to be in the future. While one is, the days count from no earlier than this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub set_back_at: Option<Timestamp>,
    /// On a copy: the number of entries that it was exported with. Until it has more, only `counts_from` dates it,
    /// because a host that is out of touch still signs entries and checkpoints.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exported_entries: Option<u64>,
}

impl Exchanges {
    /// Notes that the installation had every entry at `at`.
    pub fn note_sync(&mut self, at: Timestamp, now: Timestamp) {
        if is_worth_storing(at, self.synced_at, now) {
            self.synced_at = Some(at);
        }
    }

    /// Notes when servers have answered the replica of `member`.
    pub fn note_peers(&mut self, member: NodeId, mut heard: BTreeMap<NodeId, Timestamp>) {
        heard.remove(&member);
        let has_news = heard
            .iter()
            .any(|(peer, at)| is_worth_storing(*at, self.peers.get(peer).copied(), *at));
        if has_news {
            self.member = Some(member);
            self.peers.extend(heard);
        }
    }

    /// The latest time since which peers have answered that hold at least half of the weight together with this
    /// replica's member. No revocation passes without one of them.
    ///
    /// The member's own weight is never enough without a peer, because that member may vote on another machine.
    pub(super) fn half_answered_at(&self, state: &State, now: Timestamp) -> Option<Timestamp> {
        let weight_of = |member| Some(state.members.present(member)?.weight.get());
        let mut answers = Vec::new();
        for (peer, at) in &self.peers {
            if let Some(weight) = weight_of(*peer) {
                answers.push((unless_future(*at, now), weight));
            }
        }
        answers.sort_unstable_by_key(|(at, _)| Reverse(*at));

        let half = state.members.total_weight().div_ceil(2);
        let mut reached = weight_of(self.member?)?;
        for (at, weight) in answers {
            reached += weight;
            if reached >= half {
                return Some(at);
            }
        }
        None
    }
}

fn is_worth_storing(at: Timestamp, stored: Option<Timestamp>, now: Timestamp) -> bool {
    stored.is_none_or(|stored| unless_future(stored, now).saturating_add(RESOLUTION) <= at)
}
