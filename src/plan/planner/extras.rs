//! What a member also signs or is told, so that its votes don't work against each other.

use std::collections::BTreeSet;

use super::Planner;
use crate::plan::dormant::{is_dormant, is_lost, is_moot_stop};
use crate::plan::guards::revokes_replaced_grant;
use crate::plan::offers::{SHORTEST_FREEZE, could_freeze, is_worth_approving};
use crate::plan::reversal::{contemporaries, undoes};
use crate::plan::{
    Caution, ExtraStep, Plan, Prospect, Purpose, StopMode, Wish, outgrown, wider_votes,
};
use crate::rules::action::{Action, FreezeTarget, GrantTerms, RevocationTerms};
use crate::rules::kind::Decision;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::id::{ProposalId, Subject};
use crate::values::label::Prose;

impl Planner<'_> {
    /// `votes` are those that the plan's steps are about.
    pub(super) fn add_extras(&mut self, plan: &mut Plan, votes: &[ProposalId]) {
        // These come first, because one of them may complete the stop.
        while let Some(twin) = self.stops.unsigned_twin(&self.signed, self.member) {
            if !self.add_ballot(
                plan,
                Purpose::IdenticalStop,
                twin,
                Decision::Approve,
                &Prose::default(),
            ) {
                break;
            }
        }
        self.freeze_meanwhile(plan);

        for id in votes {
            let Some(vote) = self.signed.proposals.get(*id).cloned() else {
                continue;
            };
            self.name_successor(plan, &vote);
            self.name_open_stops(plan, &vote);
            self.name_lifts(plan, &vote);
            let mut decisions = plan.steps.iter().filter_map(|step| step.decision());
            if decisions.all(|decision| decision == Decision::Approve) {
                self.name_wider_votes(plan, &vote);
                self.name_reversals(plan, &vote);
                self.name_replacements_of_parent(plan, &vote);
            }
            if !self.signed.has_approved(&vote, self.member) {
                continue;
            }
            match &vote.content.action {
                Action::AddNode(_) => self.repeat_admission(plan, &vote),
                Action::EmergencyFreeze {
                    target: FreezeTarget::Subject(subject),
                    ..
                } => {
                    self.name_open_revocations(plan, subject);
                }
                _ => {
                    self.keep_revoked(plan, &vote);
                    self.offer_freeze(plan, &vote);
                }
            }
        }
    }

    /// Adds an extra ballot if it can be signed, and returns whether it can.
    fn add_ballot(
        &mut self,
        plan: &mut Plan,
        purpose: Purpose,
        id: ProposalId,
        decision: Decision,
        reason: &Prose,
    ) -> bool {
        if plan.intent.is_for_file {
            return false;
        }
        let Ok(step) = self.ballot_step(id, decision, reason, false) else {
            return false;
        };
        plan.extras.push(ExtraStep { purpose, step });
        true
    }

    /// A member who wants a subject revoked also wants it frozen until then.
    fn freeze_meanwhile(&mut self, plan: &mut Plan) {
        let Wish::Stop {
            reason,
            mode: StopMode::Revoke,
            ..
        } = plan.intent.wish.clone()
        else {
            return;
        };
        let incomplete = plan
            .steps
            .iter()
            .find(|step| plan.effective(step).prospect != Prospect::DecidesNow);
        let Some((kind, terms)) = incomplete.and_then(|step| step.action.revokes()) else {
            return;
        };
        if self
            .stops
            .left_to_decide(kind, &terms.subject, false)
            .is_empty()
        {
            return;
        }

        let any_freeze = Action::EmergencyFreeze {
            target: FreezeTarget::Subject(terms.subject.clone()),
            duration_seconds: SHORTEST_FREEZE,
        };
        let open = self
            .stops
            .vote_to_join(&self.signed, &any_freeze, self.member);
        let Some(freeze) = open.and_then(|id| self.signed.proposals.get(id)) else {
            return;
        };
        let has_rejected = freeze
            .electorate
            .get(&self.member)
            .is_some_and(|elector| elector.rejects());
        if !has_rejected && !self.signed.has_approved(freeze, self.member) {
            self.add_ballot(
                plan,
                Purpose::FreezeMeanwhile,
                freeze.id,
                Decision::Approve,
                &reason,
            );
        }
    }

    /// A freeze never signs a revocation, which is permanent.
    pub(super) fn name_open_revocations(&self, plan: &mut Plan, subject: &Subject) {
        let awaited = self
            .signed
            .proposals
            .open_about(subject.as_str())
            .filter(|vote| {
                vote.content.action.revokes().is_some()
                    && vote
                        .electorate
                        .get(&self.member)
                        .is_some_and(|elector| !elector.rejects())
                    && !self.signed.has_approved(vote, self.member)
                    && is_worth_approving(&self.signed, vote, self.now)
            });
        plan.cautions
            .extend(awaited.map(|vote| Caution::OpenRevocation(vote.id)));
    }

    /// Takes back the member's approvals of votes that would undo a revocation, and names the votes that outlast it.
    fn keep_revoked(&mut self, plan: &mut Plan, revocation: &ProposalState) {
        let Some((_, terms)) = revocation.content.action.revokes() else {
            return;
        };
        let votes = self.signed.proposals.open_about(terms.subject.as_str());
        let open =
            votes.filter(|vote| vote.content.action.grants().is_some() && self.is_open(vote.id));

        for vote in Vec::from_iter(open.cloned()) {
            let restores = self.approved_revocation(&vote).is_some();
            if restores && self.signed.has_approved(&vote, self.member) {
                // A rejection would be too strong: it would count against the grant even if the revocation lapsed.
                self.add_ballot(
                    plan,
                    Purpose::KeepRevoked,
                    vote.id,
                    Decision::Abstain,
                    &Prose::default(),
                );
            }

            let mut consequences = plan
                .steps
                .iter()
                .filter_map(|step| step.consequences.as_ref());
            let is_superseded = consequences.any(|found| found.superseded.contains(&vote.id));
            let caution = if restores {
                Caution::Restoring(vote.id)
            } else {
                Caution::OtherGrant(vote.id)
            };
            if !is_superseded && !plan.cautions.contains(&caution) {
                plan.cautions.push(caution);
            }
        }
    }

    /// Someone who votes on a grant should know that a colleague wants its subject stopped.
    fn name_open_stops(&self, plan: &mut Plan, vote: &ProposalState) {
        let Some((_, terms)) = vote.content.action.grants() else {
            return;
        };
        let stops = self
            .signed
            .proposals
            .open()
            .filter(|stop| !is_moot_stop(&self.signed, stop))
            .filter(|stop| !revokes_replaced_grant(&self.signed, &stop.content.action))
            .filter(|stop| match &stop.content.action {
                Action::EmergencyFreeze { target, .. } => target.covers(&terms.subject),
                other => other.revokes().is_some_and(|(_, revoked)| {
                    revoked.subject == terms.subject && !self.is_of_other_version(revoked, terms)
                }),
            });
        plan.cautions
            .extend(stops.map(|stop| Caution::OpenStop(stop.id)));
    }

    /// Whether a revocation ends only a grant for other files, which `terms` don't replace.
    fn is_of_other_version(&self, revoked: &RevocationTerms, terms: &GrantTerms) -> bool {
        let Some(id) = revoked.grant_id.filter(|id| !terms.replaces.contains(id)) else {
            return false;
        };
        let new = terms.scope.artifact_digests();
        self.signed.grants.get(id).is_some_and(|grant| {
            let old = grant.terms.scope.artifact_digests();
            !old.is_empty() && !new.is_empty() && old.is_disjoint(&new)
        })
    }

    /// Someone who supports a grant should know that another vote would allow more.
    fn name_wider_votes(&self, plan: &mut Plan, vote: &ProposalState) {
        let action = &vote.content.action;
        for wider in wider_votes(&self.signed, action, Some(self.member), self.now) {
            if self.is_open(wider.proposal) && !self.imagined.contains(&wider.proposal) {
                plan.cautions.push(Caution::Wider(wider));
            }
        }
    }

    /// Nobody signs while a vote waits, so this plan may be the last chance to say that one vote undoes another.
    fn name_reversals(&self, plan: &mut Plan, vote: &ProposalState) {
        // `keep_revoked` and `name_open_stops` name the votes that cross a stop.
        if vote.content.action.is_stop() {
            return;
        }
        for other in contemporaries(&self.signed, vote) {
            let caution = if other.content.action.is_stop() {
                continue;
            } else if undoes(&self.signed, other, vote) {
                Caution::UndoneBy(other.id)
            } else if undoes(&self.signed, vote, other) {
                Caution::Undoes(other.id)
            } else {
                continue;
            };

            // The member's ballot may have superseded the other vote.
            let matters = self.find(other.id).is_ok_and(|(state, other)| {
                matches!(other.status, ProposalStatus::Open | ProposalStatus::Passed)
                    && !is_dormant(state, other, self.now)
            });
            if matters && !self.imagined.contains(&other.id) {
                plan.cautions.push(caution);
            }
        }
    }

    /// A delegation ends with the grant that it names, even if a renewal takes that grant's place.
    fn name_replacements_of_parent(&self, plan: &mut Plan, vote: &ProposalState) {
        let Action::Delegation { parent, .. } = &vote.content.action else {
            return;
        };
        let state = &self.signed;
        let mut ancestors = BTreeSet::from([*parent]);
        ancestors.extend(state.grants.lineage(*parent).filter_map(|it| it.parent));

        let replacements = state.proposals.open().filter(|other| {
            let granted = other.content.action.grants();
            granted.is_some_and(|(_, terms)| !terms.replaces.is_disjoint(&ancestors))
                && !self.imagined.contains(&other.id)
                && !is_lost(state, other, self.now)
        });
        plan.cautions
            .extend(replacements.map(|other| Caution::ReplacesParent(other.id)));
    }

    /// A freeze needs fewer approvals, so members who are too few to revoke may still be able to pause the subject.
    fn offer_freeze(&self, plan: &mut Plan, revocation: &ProposalState) {
        let Some((kind, terms)) = revocation.content.action.revokes() else {
            return;
        };
        let subject = &terms.subject;
        let is_stopped = plan
            .all_steps()
            .any(|step| step.action.is_stop() && step.prospect == Prospect::DecidesNow);
        if is_stopped
            || plan.intent.stop_mode() == Some(StopMode::Lasting)
            || !self.is_open(revocation.id)
            || terms.grant_id.is_some()
            || !could_freeze(
                &self.signed,
                &self.signed.tally(revocation).approving,
                self.now,
            )
            || self.ledger.grants.live(kind, subject, self.now).is_empty()
            || self.stops.left_to_decide(kind, subject, false).is_empty()
        {
            return;
        }

        let caution = Caution::CouldFreeze(subject.clone());
        if !plan.cautions.contains(&caution) {
            plan.cautions.push(caution);
        }
    }

    fn name_successor(&self, plan: &mut Plan, vote: &ProposalState) {
        if !outgrown::is_outgrown(&self.signed, vote) {
            return;
        }
        let mut open = self.ledger.proposals.open();
        let later = open
            .find(|other| other.entry > vote.entry && other.content.action == vote.content.action);
        plan.cautions
            .extend(later.map(|later| Caution::ProposedAgain(later.id)));
    }

    fn repeat_admission(&mut self, plan: &mut Plan, vote: &ProposalState) {
        if plan.intent.is_for_file || !outgrown::is_stranded_admission(&self.signed, vote) {
            return;
        }
        // One at a time, or the new votes would strand each other as the first ones did.
        if let Some(other) = outgrown::admission_under_way(&self.signed, self.now) {
            plan.cautions.push(Caution::AdmissionUnderWay(other));
        } else if let Ok((_, step)) =
            self.proposal_step(&outgrown::again(vote), Some(&Prose::default()), false)
        {
            plan.extras.push(ExtraStep {
                purpose: Purpose::RepeatAdmission,
                step,
            });
        }
    }
}
