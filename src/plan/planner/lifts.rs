//! What a plan says about the stops that are open across a lift. Only people can tell whether those are still wanted.

use super::Planner;
use crate::plan::guards::revokes_replaced_grant;
use crate::plan::stale::{
    is_answered_by_lift, is_overtaken, lift_since, opposing_vote, overlap, stop_target,
};
use crate::plan::{Caution, Plan};
use crate::rules::action::{Action, FreezeTarget};
use crate::rules::kind::Decision;
use crate::rules::state::ProposalState;

impl Planner<'_> {
    /// `vote` is one that the plan's steps are about.
    pub(super) fn name_lifts(&self, plan: &mut Plan, vote: &ProposalState) {
        let mut decisions = plan.steps.iter().filter_map(|step| step.decision());
        if decisions.any(|decision| decision != Decision::Approve) {
            return;
        }

        let mut found = Vec::new();
        let action = &vote.content.action;
        if let (Action::LiftFreeze { target }, None) = (action, &vote.ended) {
            found = self.stops_that_outlast(target);
        } else if let Some(lift) = lift_since(&self.signed, vote) {
            found.push(Caution::Lifted(lift.id));
        } else if let Some(other) = opposing_vote(&self.signed, vote) {
            found.push(Caution::Opposes(other.id));
        }

        // A stop can have a step for each kind of grant.
        found.retain(|caution| !plan.cautions.contains(caution));
        plan.cautions.extend(found);
    }

    /// Every open stop that would undo some of a lift.
    fn stops_that_outlast(&self, frozen: &FreezeTarget) -> Vec<Caution> {
        let state = &self.signed;
        let stops = self.open_stops_of(frozen).map(|(stop, target)| {
            if is_answered_by_lift(state, &stop.content, &target, frozen) {
                Caution::Leftover(stop.id)
            } else {
                Caution::OpenStop(stop.id)
            }
        });
        stops.collect()
    }

    /// The open stops that overlap with `target`, each with its own target.
    fn open_stops_of(
        &self,
        target: &FreezeTarget,
    ) -> impl Iterator<Item = (&ProposalState, FreezeTarget)> {
        self.signed.proposals.open().filter_map(move |vote| {
            let own = stop_target(&vote.content.action)?;
            let is_void = revokes_replaced_grant(&self.signed, &vote.content.action)
                || is_overtaken(&self.signed, vote);
            (overlap(&own, target) && !is_void).then_some((vote, own))
        })
    }
}
