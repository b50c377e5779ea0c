//! What someone who is on call may have signed for a member: a stop, and nothing that could let a model run.

use super::{Plan, PlanStep, StatementDraft, Wish};
use crate::rules::State;
use crate::rules::kind::Decision;
use crate::values::id::NodeId;

/// Returns whether a plan only proposes, approves or rejects freezes and revocations, and replaces no approval of its
/// member. Its extras follow from those steps, so they need no check. `state` includes the pending stops.
#[must_use]
pub fn is_allowed_on_call(plan: &Plan, state: &State) -> bool {
    let is_withdrawal = matches!(plan.intent.wish, Wish::Withdraw(_));
    !is_withdrawal
        && plan
            .steps
            .iter()
            .all(|step| is_allowed(step, plan.member, state))
}

fn is_allowed(step: &PlanStep, member: NodeId, state: &State) -> bool {
    if !step.action.is_stop() {
        return false;
    }
    let Some(StatementDraft::Ballot {
        proposal, decision, ..
    }) = &step.draft
    else {
        return true;
    };

    let mut approved = state
        .proposals
        .identical(&step.action)
        .filter(|vote| state.has_approved(vote, member));
    match decision {
        Decision::Approve => approved.all(|vote| vote.id != *proposal),
        // A rejection also takes the member's approval of an identical vote out of their sum.
        Decision::Reject => approved.all(|vote| vote.id != *proposal && vote.ended.is_some()),
        Decision::Abstain => false,
    }
}
