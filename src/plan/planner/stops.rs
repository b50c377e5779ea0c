//! Which freeze and revocations a member's stop of one subject signs.

use super::{PlanError, Planner};
use crate::ledger::signing::ProposalDraft;
use crate::plan::stale::{AFTER_RELEASE, has_grant_since};
use crate::plan::{Caution, Plan, Prospect, StopMode};
use crate::rules::Refusal;
use crate::rules::action::Action;
use crate::rules::names::SubjectName;
use crate::rules::statements::Proposal;
use crate::values::id::{ProposalId, Subject};
use crate::values::label::Prose;

/// The parts of a stop that are planned so far.
#[derive(Default)]
struct PartialStop {
    votes: Vec<ProposalId>,
    /// Why a part was left out, if one was.
    refusal: Option<PlanError>,
}

impl Planner<'_> {
    /// Returns the votes that the steps are about.
    pub(super) fn stop(
        &mut self,
        plan: &mut Plan,
        name: &SubjectName,
        mode: StopMode,
        reason: &Prose,
    ) -> Result<Vec<ProposalId>, PlanError> {
        let (kind, subject) = name.resolve(&self.ledger)?;
        let mode = mode.for_subject(&self.ledger, &subject);

        let mut stop = PartialStop::default();
        if mode != StopMode::Freeze {
            for action in self.stops.left_to_decide(kind, &subject, true) {
                let mut draft = draft("Revoke", &subject, action, reason)?;
                if mode == StopMode::Lasting && self.has_outdated_twin(&draft.action) {
                    draft.parameters.insert(AFTER_RELEASE.into(), true.into());
                }
                self.add_part(plan, &mut stop, &draft, reason)?;
            }
        }

        let mut revocations = plan.steps.iter();
        let needs_freeze = match mode {
            StopMode::Freeze => true,
            StopMode::Revoke => false,
            StopMode::Lasting => {
                stop.refusal.is_some()
                    || revocations.any(|step| step.prospect != Prospect::DecidesNow)
            }
        };
        if needs_freeze {
            for action in self.stops.left_to_decide(kind, &subject, false) {
                let draft = draft("Freeze", &subject, action, reason)?;
                self.add_part(plan, &mut stop, &draft, reason)?;
            }
        }
        // The freeze needs fewer approvals, so it is signed first, and does not wait for the revocations.
        plan.steps
            .sort_by_key(|step| step.action.revokes().is_some());

        let PartialStop { votes, refusal } = stop;
        if votes.is_empty()
            && let Some(refusal) = refusal
        {
            return Err(refusal);
        }
        if mode == StopMode::Freeze && votes.is_empty() {
            self.name_open_revocations(plan, &subject);
        }
        // Each step sees the others as open votes, which they are not to the member.
        for step in &mut plan.steps {
            if let Some(found) = &mut step.consequences {
                found.open_votes.retain(|it| !votes.contains(&it.proposal));
            }
        }
        Ok(votes)
    }

    /// Joins or proposes one part of a stop. If the member may propose no more today, the other parts still go ahead.
    fn add_part(
        &mut self,
        plan: &mut Plan,
        stop: &mut PartialStop,
        draft: &ProposalDraft,
        reason: &Prose,
    ) -> Result<(), PlanError> {
        let over_budget = Refusal::BudgetSpent { node: self.member }.code();
        let refusal = match self.join_stop(plan, draft, reason) {
            Ok(vote) => {
                stop.votes.push(vote);
                return Ok(());
            }
            Err(PlanError::Refused(refusal)) if refusal.code() == over_budget => refusal.into(),
            Err(PlanError::Guarded(hazard)) if hazard.code == over_budget => hazard.into(),
            Err(error) => return Err(error),
        };
        plan.cautions.push(Caution::LeftOut(draft.action.kind()));
        stop.refusal = Some(refusal);
        Ok(())
    }

    /// Returns whether an identical revocation is open that began before the subject's latest grant.
    fn has_outdated_twin(&self, revocation: &Action) -> bool {
        let mut open = self.signed.proposals.open();
        open.any(|vote| vote.content.action == *revocation && has_grant_since(vote, &self.signed))
    }
}

fn draft(
    verb: &str,
    subject: &Subject,
    action: Action,
    reason: &Prose,
) -> Result<ProposalDraft, PlanError> {
    let title = format!("{verb} {:.240}", subject.as_str());
    let mut draft = Proposal::builder(action).title(&title).build()?;
    draft.description = reason.clone();
    Ok(draft)
}
