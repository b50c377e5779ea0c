//! What is true of a stop now, for the people who signed it.

use std::fmt;

use serde::Serialize;

use super::count::{self, Resting};
use super::judged::Stop;
use super::pool::Pool;
use althing::rules::state::ProposalState;
use althing::{Digest, ProposalId, ProposalKind, ProposalStatus, State, Timestamp};

/// How far a freeze or revocation has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum StopState {
    /// It needs more approvals.
    Collecting,
    /// It denies here, but can't be recorded and has to be signed again.
    Unrecordable,
    /// It denies, and waits for the host.
    Pending,
    /// The ledger shows that it passed.
    Recorded,
}

/// A freeze or revocation, and what it still needs.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct StopProgress {
    /// The proposal.
    pub proposal: ProposalId,
    /// Its kind.
    pub kind: ProposalKind,
    /// The model or agent, or `*`.
    pub subject: String,
    /// Its title.
    pub title: String,
    /// How far it has come.
    pub state: StopState,
    /// The least number of further approvals; 0 if it is complete, or nobody has approved it.
    pub approvals_needed: usize,
    /// The names of the members who have not approved an incomplete stop.
    pub awaited: Vec<String>,
    /// Why an unrecordable stop can't be recorded.
    pub obstacle: Option<&'static str>,
}

impl StopProgress {
    fn new(vote: &ProposalState, state: StopState) -> Self {
        Self {
            proposal: vote.id,
            kind: vote.content.action.kind(),
            subject: vote.content.action.subject().unwrap_or_default(),
            title: vote.content.title.to_string(),
            state,
            approvals_needed: 0,
            awaited: Vec::new(),
            obstacle: None,
        }
    }

    fn collecting(vote: &ProposalState, state: &State, resting: &Resting) -> Self {
        let (awaited, approvals_needed) = count::missing(vote, state, resting);
        Self {
            approvals_needed,
            awaited: awaited
                .into_iter()
                .map(|member| state.members.name_of(member))
                .collect(),
            ..Self::new(vote, StopState::Collecting)
        }
    }

    fn of(stop: &Stop, state: &State, now: Timestamp) -> Option<Self> {
        if stop.decided.is_none() {
            let is_open = !stop.is_closed() && !stop.is_orphaned && now < stop.vote.deadline;
            return is_open.then(|| Self::collecting(&stop.vote, state, &stop.resting));
        }
        let obstacle = stop.obstacle(state, now);
        let reached = obstacle.map_or(StopState::Pending, |_| StopState::Unrecordable);
        (stop.denies(state, now) && !stop.is_dismissed).then(|| Self {
            obstacle,
            ..Self::new(&stop.vote, reached)
        })
    }
}

impl Pool {
    /// The stops that deny or can still be completed, and of which something is not recorded.
    pub(crate) fn progress(&self, state: &State, now: Timestamp) -> Vec<StopProgress> {
        let stops = self.judge(state);
        let unrecorded = stops
            .iter()
            .filter(|stop| !self.statements(&stop.vote.hash, state).is_empty());
        // Nobody has to be called for a stop whose identical twin has done its work.
        let is_superfluous = |stop: &Stop| {
            let action = &stop.vote.content.action;
            let has_pending_twin = stops.iter().any(|twin| {
                twin.vote.content.action == *action
                    && twin.denies(state, now)
                    && twin.obstacle(state, now).is_none()
                    && !twin.is_dismissed
            });
            let has_recorded_twin = state.proposals.iter().any(|twin| {
                twin.content.action == *action
                    && twin.status == ProposalStatus::Passed
                    && twin
                        .ended
                        .as_ref()
                        .is_some_and(|ended| ended.at >= stop.vote.content.created_at)
            });
            stop.decided.is_none() && (has_pending_twin || has_recorded_twin)
        };
        unrecorded
            .filter(|stop| !is_superfluous(stop))
            .filter(|stop| stop.decided.is_some() || !stop.is_misdated(state, now))
            .filter_map(|stop| StopProgress::of(stop, state, now))
            .collect()
    }

    /// The progress of one stop, pooled or recorded; `None` if it stops nothing and no longer can.
    pub(crate) fn progress_of(
        &self,
        hash: &Digest,
        state: &State,
        now: Timestamp,
    ) -> Option<StopProgress> {
        let stops = self.judge(state);
        if let Some(stop) = stops.iter().find(|stop| stop.vote.hash == *hash) {
            return StopProgress::of(stop, state, now);
        }
        let vote = state
            .proposals
            .named(hash)
            .filter(|vote| crate::fate::stops(&vote.content.action))?;
        let resting = stops
            .last()
            .map(|stop| stop.resting.clone())
            .unwrap_or_default();
        match vote.status {
            ProposalStatus::Passed => Some(StopProgress::new(vote, StopState::Recorded)),
            ProposalStatus::Open => Some(StopProgress::collecting(vote, state, &resting)),
            _ => None,
        }
    }
}

impl fmt::Display for StopProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let from = self.awaited.join(", ");
        match (self.state, self.approvals_needed) {
            (StopState::Recorded, _) => f.write_str("Stopped and recorded."),
            (StopState::Pending, _) => f.write_str("Stopped; not recorded yet."),
            (StopState::Unrecordable, _) => write!(
                f,
                "Stopped here, but it can't be recorded: {}. Members have to sign it again with `althing stop`.",
                self.obstacle.unwrap_or_default()
            ),
            (StopState::Collecting, 0) => {
                write!(f, "Not stopped yet: approvals needed, from {from}.")
            }
            (StopState::Collecting, 1) => {
                write!(f, "Not stopped yet: 1 more approval needed, from {from}.")
            }
            (StopState::Collecting, count) => write!(
                f,
                "Not stopped yet: {count} more approvals needed, from {from}."
            ),
        }
    }
}
