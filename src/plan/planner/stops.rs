//! Which freeze and revocations a member's stop of one subject signs.

use super::{PlanError, Planner};
use crate::ledger::signing::ProposalDraft;
use crate::plan::stale::{AFTER_RELEASE, has_grant_since};
use crate::plan::{Plan, Prospect, StopMode};
use crate::rules::action::Action;
use crate::rules::names::SubjectName;
use crate::rules::statements::Proposal;
use crate::values::id::{ProposalId, Subject};
use crate::values::label::Prose;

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

        let mut votes = Vec::new();
        if mode != StopMode::Freeze {
            for action in self.stops.left_to_decide(kind, &subject, true) {
                let mut draft = draft("Revoke", &subject, action, reason)?;
                if mode == StopMode::Lasting && self.has_outdated_twin(&draft.action) {
                    draft.parameters.insert(AFTER_RELEASE.into(), true.into());
                }
                votes.push(self.join_stop(plan, &draft, reason)?);
            }
        }

        let mut revocations = plan.steps.iter();
        let needs_freeze = match mode {
            StopMode::Freeze => true,
            StopMode::Revoke => false,
            StopMode::Lasting => revocations.any(|step| step.prospect != Prospect::DecidesNow),
        };
        if needs_freeze {
            for action in self.stops.left_to_decide(kind, &subject, false) {
                let draft = draft("Freeze", &subject, action, reason)?;
                votes.push(self.join_stop(plan, &draft, reason)?);
                // The freeze needs fewer approvals, so it is signed first, and does not wait for the revocations.
                votes.rotate_right(1);
                plan.steps.rotate_right(1);
            }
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
