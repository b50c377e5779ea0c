//! Words the planner's cautions, which are about one member's signature at one moment.

use super::{Hint, WordedPlan, introduction};
use crate::layout;
use crate::model::voters::would_pass;
use crate::wording::names::Names;
use crate::wording::offers::deed;
use crate::wording::progress::OUTGROWN;
use crate::wording::warnings::{self, Concern};
use crate::wording::{model_files, reversals};
use althing::authorization::VoteBrief;
use althing::plan::dormant::is_dormant;
use althing::plan::outgrown::has_other_members;
use althing::plan::{Caution, Plan, Prospect};
use althing::rules::state::ProposalState;
use althing::{ProposalId, ProposalKind, State};

/// The other vote on the same subject that a caution is about.
pub(crate) const fn other_vote(caution: &Caution) -> Option<ProposalId> {
    match caution {
        Caution::Restoring(id)
        | Caution::OtherGrant(id)
        | Caution::OpenRevocation(id)
        | Caution::UndoneBy(id)
        | Caution::Undoes(id)
        | Caution::Leftover(id)
        | Caution::ReplacesParent(id)
        | Caution::OpenStop(id) => Some(*id),
        Caution::Wider(wider) => Some(wider.proposal),
        _ => None,
    }
}

impl WordedPlan {
    pub(super) fn add_caution(&mut self, caution: &Caution, state: &State, names: &Names<'_>) {
        let Some(id) = other_vote(caution) else {
            let text = self.about_signature(caution, state, names);
            self.warnings.add(Concern::Consequence, text);
            return;
        };
        if let Some(other) = state.proposals.get(id)
            && let Some(text) = self.about_other_vote(caution, other, state, names)
        {
            self.warnings.add_about(id, text);
        }
    }

    fn about_signature(
        &mut self,
        caution: &Caution,
        state: &State,
        names: &Names<'_>,
    ) -> Option<String> {
        Some(match caution {
            Caution::Repeat(id) => self.about_repeat(*id, state),
            Caution::AlreadyPassed(id) => format!(
                "An identical proposal, {}, has passed and is in force, so no vote is opened. To vote again, give \
                 this one another title.",
                id.short()
            ),
            Caution::VotedOtherwise(id) => format!(
                "This adds no approval, because you voted otherwise on the identical proposal {}. To approve it \
                 after all, use `althing vote`.",
                id.short()
            ),
            Caution::GrantEnded(id) => format!(
                "This adds no approval, because grant {}, which allowed this, was replaced or revoked, or is up for \
                 revocation. To allow it again, use `althing vote`.",
                id.short()
            ),
            Caution::RepeatedBallot(_) => "You have already cast this vote.".to_owned(),
            Caution::ProposedAgain(id) => format!(
                "It has been proposed again as {}. Vote there: this ballot does not carry over.",
                id.short()
            ),
            Caution::AdmissionUnderWay(id) => format!(
                "{OUTGROWN} Once the admission {} has ended, approve this again to propose it again.",
                id.short()
            ),
            Caution::Lifted(id) | Caution::Opposes(id) => {
                warnings::opposed(names, state.proposals.get(*id)?)
            }
            Caution::CouldFreeze(subject) => {
                let command = reversals::freeze_command(state, subject);
                self.hint(format!("To freeze it, each of you runs: {command}"));
                "Those who approve this are too few to revoke it, but enough to freeze it meanwhile.".to_owned()
            }
            Caution::WrongFileList => model_files::WRONG_LIST.to_owned(),
            Caution::BareDigest(digest) => model_files::bare_digest(*digest),
            Caution::HostUnreachable => {
                "The host is not answering. This takes effect only once the host has it.".to_owned()
            }
            Caution::DatedAhead => {
                "This is dated ahead of the clock. It closes the votes that end before then, and \
                no later entry can have an earlier date."
                    .to_owned()
            }
            Caution::Cluster(risk) => risk.to_string(),
            _ => return None,
        })
    }

    fn about_repeat(&mut self, id: ProposalId, state: &State) -> String {
        let open = format!("An identical proposal, {}, is already open", id.short());
        if self.plan.steps.iter().all(|step| step.vote.is_none()) {
            return format!("{open}.");
        }

        if let Some(vote) = state.proposals.get(id)
            && has_other_members(state, vote)
            && !would_pass(state, vote)
        {
            let advice = "The members have changed since. To put it to today's members, give it another title.";
            self.hint(advice.to_owned());
        }
        format!("{open}, so no second vote is opened.")
    }

    fn about_other_vote(
        &mut self,
        caution: &Caution,
        other: &ProposalState,
        state: &State,
        names: &Names<'_>,
    ) -> Option<String> {
        let id = other.id.short();
        let vote = warnings::other_vote(state, names, other.id);
        let action = &other.content.action;

        Some(match caution {
            Caution::Wider(wider) => warnings::wider_vote(state, names, wider),
            Caution::Restoring(_) => {
                format!("Vote {vote} stays open. If it passes, it allows again what this revokes.")
            }
            Caution::OtherGrant(_) => {
                format!("Vote {vote} stays open. It is about another version or use.")
            }
            Caution::OpenRevocation(_) => {
                self.suggest_revocation(other.id);
                let what = match action.revokes()?.1.grant_id {
                    Some(grant) => format!("{} {}", names.grant_noun(), grant.short()),
                    None => "all its grants".to_owned(),
                };
                format!("Vote {vote} would revoke {what}. This does not approve that.")
            }
            Caution::OpenStop(_) => {
                self.suggest_before_lift(other, state, names);
                let mut text = format!("The open vote {id} would {}.", deed(names, action));
                if !names.is_for_terminal() {
                    text += &format!(" {}", introduction(&VoteBrief::of(other), names));
                }
                text
            }
            Caution::Leftover(_) => {
                self.suggest_before_lift(other, state, names);
                format!(
                    "{} has proposed to {}. That vote, {id}, stays open, but after the lift nobody is asked to \
                     approve it.",
                    names.person(other.content.proposer),
                    deed(names, action)
                )
            }
            Caution::ReplacesParent(_) => format!(
                "Vote {vote} would replace the grant that this delegates from, and so end this delegation. If it \
                 passes, propose the delegation again."
            ),
            Caution::UndoneBy(_) => {
                let text = reversals::undone_by(state, names, other)?;
                if other.ended.is_none() {
                    self.hint(format!(
                        "To object to the other vote: althing vote {id} reject"
                    ));
                }
                text
            }
            Caution::Undoes(_) => reversals::undoes(state, names, other)?,
            _ => return None,
        })
    }

    fn suggest_revocation(&mut self, id: ProposalId) {
        let mut steps = self.plan.steps.iter().map(|step| self.plan.effective(step));
        let is_incomplete = steps.any(|step| matches!(step.prospect, Prospect::NeedsMore { .. }));
        self.hints.push(Hint {
            text: format!(
                "To approve the revocation too: althing vote {} approve",
                id.short()
            ),
            is_offered_later: is_incomplete,
        });
    }

    /// A member who lifts a freeze after a rollback wants the faulty version revoked first.
    fn suggest_before_lift(&mut self, stop: &ProposalState, state: &State, names: &Names<'_>) {
        let revoked = stop.content.action.revokes();
        let Some(grant) = revoked.and_then(|(_, terms)| state.grants.get(terms.grant_id?)) else {
            return;
        };
        let mut steps = self.plan.steps.iter();
        let is_lift = steps.any(|step| step.action.kind() == ProposalKind::LiftFreeze);
        if !is_lift || is_dormant(state, stop, self.plan.at) {
            return;
        }

        let mut what = names.system(grant.terms.subject.as_str());
        if !grant.terms.scope.is_unrestricted() {
            what += &format!(" with {}", layout::scope(&grant.terms.scope));
        }
        let id = layout::id(state, stop.id);
        let elector = stop.electorate.get(&self.plan.member);
        let step = if elector.is_some_and(|elector| elector.vote.is_none()) {
            format!("approve that first: althing vote {id} approve")
        } else {
            format!("lift the freeze only after {id} has passed.")
        };
        self.hint(format!("To keep {what} from running, {step}"));
    }

    /// Points out the other votes on grants that are going to pass, or that would defeat this decision.
    pub(super) fn add_rival_votes(&mut self, plan: &Plan, state: &State, names: &Names<'_>) {
        let consequences = plan.steps.iter().flat_map(|step| &step.consequences);
        for forecast in consequences.flat_map(|found| &found.open_votes) {
            let id = forecast.proposal;
            let Some(vote) = state.proposals.get(id) else {
                continue;
            };
            let has_caution = plan.cautions.iter().any(|it| other_vote(it) == Some(id));
            let matters = has_caution || forecast.passes_at.is_some();
            if vote.content.action.grants().is_none() || !matters {
                continue;
            }

            // A terminal lists the vote with the changes, but a page folds that list away.
            let has_warning = self.warnings.iter().any(|it| it.vote == Some(id));
            if let Some(row) = self.afterwards.row_of(id)
                && !has_warning
                && !names.is_for_terminal()
            {
                let text = format!("{}: {}.", row.what, row.outcome);
                self.warnings.add_about(id, text);
            }

            if state.has_approved(vote, plan.member) {
                let id = layout::id(state, id);
                self.hint(format!(
                    "To take back your approval of {id}: althing vote {id} reject --reason TEXT"
                ));
            }
        }
    }
}
