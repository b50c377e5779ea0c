//! Stops that a member's server should have confirmed by now.

use crate::situation::Situation;
use althing::rules::grants::CheckReason;
use althing::{NodeId, State, Timestamp};
use althing_hosting::internal::{ConfirmedStop, Replication};
use althing_views::model::switch_off::sole_server;

/// A server confirms within seconds. This leaves time for a restart.
const TIME_TO_CONFIRM_MICROS: u64 = 5 * 60 * 1_000_000;

/// Whether something that began at `since` has outlasted an ordinary restart.
pub(super) fn has_lasted(since: Timestamp, now: Timestamp) -> bool {
    now.as_micros().saturating_sub(since.as_micros()) >= TIME_TO_CONFIRM_MICROS
}

/// Whether a stop is a freeze that has run out, or has been lifted or extended by another.
pub fn has_ended(stop: &ConfirmedStop, state: &State, now: Timestamp) -> bool {
    let mut freezes = state.grants.freezes(now);
    stop.recorded
        && stop.cause == CheckReason::Frozen
        && !freezes.any(|(_, freeze)| freeze.by == stop.proposal)
}

pub struct OverdueStop {
    pub stop: ConfirmedStop,
    /// Only members with a server. The others confirm whenever they next run a command, which may be weeks away.
    pub members: Vec<NodeId>,
}

impl OverdueStop {
    pub(super) fn among(stops: &[ConfirmedStop], situation: &Situation<'_>) -> Vec<Self> {
        let state = situation.authorizer.state();
        let now = situation.authorizer.now();
        let servers = Replication::of(situation.node).members_with_servers(state);

        let mut overdue = Vec::new();
        for stop in stops {
            if has_ended(stop, state, now) || !has_lasted(stop.decided_at, now) {
                continue;
            }
            // On a board that uses only passkeys, the member under whose name the server runs can't act on this alert.
            if sole_server(&stop.members).is_some() {
                continue;
            }

            let members = stop
                .awaited()
                .filter_map(|name| Some(state.members.named(name)?.0));
            let members = Vec::from_iter(members.filter(|member| servers.contains(member)));
            if !members.is_empty() {
                let stop = stop.clone();
                overdue.push(Self { stop, members });
            }
        }
        overdue
    }
}
