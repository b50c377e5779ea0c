//! Events that follow from the state and the time. Each is dated at the moment when it became due (EVENT-3).

use super::effect::effect;
use crate::rules::event::{Consensus, DatedEvent, Event};
use crate::rules::state::{ProposalState, State};
use crate::rules::tally::{OtherVotes, Shortfall};
use crate::values::time::Timestamp;

/// Returns the next event that is due at or before `until` (CON-13).
///
/// The consequences of the last entry come first: the effect of a decision, the votes that it supersedes, and votes
/// that new approvals or a changed membership decide early. Deadlines follow in time order, with ties going to the
/// older proposal (CON-14).
#[must_use]
pub fn due(state: &State, until: Timestamp) -> Option<DatedEvent> {
    let proposals = &state.proposals;
    let at = state.now;
    if let Some(proposal) = proposals.passed() {
        let event = carry_out(state, proposal, at);
        return Some(DatedEvent { at, event });
    }
    if let Some(proposal) = proposals.superseded() {
        let proposal_id = proposal.id;
        let event = Event::ProposalSuperseded { proposal_id };
        return Some(DatedEvent { at, event });
    }

    let mut scheduled = proposals.scheduled();
    if let Some(proposal) = scheduled.find(|it| state.is_decided_early(it)) {
        return Some(decision(state, proposal, Vec::new(), at));
    }

    let proposal = proposals.first_due().filter(|it| it.deadline <= until)?;
    let shortfalls = state.shortfalls(proposal, OtherVotes::AsCast);
    Some(decision(state, proposal, shortfalls, proposal.deadline))
}

fn decision(
    state: &State,
    proposal: &ProposalState,
    shortfalls: Vec<Shortfall>,
    at: Timestamp,
) -> DatedEvent {
    let tally = state.tally(proposal);
    let event = Event::ConsensusReached(Consensus {
        approve: tally.approve,
        proposal_id: proposal.id,
        reject: tally.reject,
        shortfalls,
        total: tally.total,
    });
    DatedEvent { at, event }
}

/// Returns the effect of a passed proposal, or `ProposalFailed` if its preconditions no longer hold.
fn carry_out(state: &State, proposal: &ProposalState, at: Timestamp) -> Event {
    let proposal_id = proposal.id;
    let done = effect(state, proposal_id, &proposal.content.action, at);
    done.unwrap_or_else(|refusal| Event::ProposalFailed {
        proposal_id,
        reason: refusal.code().to_owned(),
    })
}
