//! Words the planner's cautions, which are about one member's signature at one moment.

use super::{WordedPlan, introduction};
use crate::layout;
use crate::model::voters::would_pass;
use crate::wording::names::Names;
use crate::wording::offers::deed;
use crate::wording::progress::OUTGROWN;
use crate::wording::warnings::{self, Concern};
use crate::wording::words::capitalized;
use crate::wording::{model_files, open_stop, reversals};
use althing::authorization::VoteBrief;
use althing::internal::citations::Citation;
use althing::internal::dormant::is_dormant;
use althing::internal::outgrown::has_other_members;
use althing::internal::plan::Wish;
use althing::internal::stale::is_for_one_grant;
use althing::plan::{Caution, Plan, Prospect};
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Command, NodeId, ProposalId, ProposalKind, State};

/// The other vote on the same subject that a caution is about.
const fn other_vote(caution: &Caution) -> Option<ProposalId> {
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

fn already_passed(vote: &ProposalState, member: NodeId, state: &State) -> String {
    let passed = format!(
        "An identical proposal, {}, has passed and is in force, so no vote is opened.",
        vote.id.short()
    );
    // Only these gain anything from a second vote, namely more time.
    let action = &vote.content.action;
    let can_last_longer =
        action.grants().is_some() || action.kind() == ProposalKind::EmergencyFreeze;
    // A member who has joined the vote may have done so under any title.
    let has_joined = vote.content.proposer != member && state.has_approved(vote, member);
    if can_last_longer && !has_joined {
        return format!("{passed} To vote again, give this one another title.");
    }
    passed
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

    /// A repeat signs no proposal, so the proposer must not think that voters see the files that it cites.
    pub(super) fn add_missing_citations(&mut self, plan: &Plan, state: &State) {
        let Wish::Propose { draft, .. } = &plan.intent.wish else {
            return;
        };
        let wanted = Citation::all(&draft.parameters);
        for caution in &plan.cautions {
            if let Caution::Repeat(id) | Caution::AlreadyPassed(id) = caution
                && let Some(earlier) = state.proposals.get(*id)
                && Citation::any_missing(&wanted, &earlier.content.parameters)
            {
                let text = "The earlier proposal stays as it is, so the files that you cite are not added to it.";
                self.warnings.add(Concern::NotInEffect, [text.to_owned()]);
            }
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
            Caution::AlreadyPassed(id) => {
                already_passed(state.proposals.get(*id)?, self.plan.member, state)
            }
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
            Caution::RepeatedBallot(_) if !self.plan.kept.is_empty() => {
                "You have already signed this vote, and it waits for the host.".to_owned()
            }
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
                let target = FreezeTarget::Subject(subject.clone());
                let command = open_stop::command(state, &target, true);
                self.hint(format!("To freeze it, each of you runs: {command}"));
                "Those who approve this are too few to revoke it, but enough to freeze it meanwhile.".to_owned()
            }
            Caution::LeftOut(kind) => {
                let part = match kind {
                    ProposalKind::EmergencyFreeze => "freeze",
                    _ => "revocation",
                };
                format!(
                    "This leaves out the {part}, because you can propose no more today. Ask another member to stop \
                     it too, and then repeat your stop."
                )
            }
            Caution::WrongFileList => model_files::WRONG_LIST.to_owned(),
            Caution::BareDigest(digest) => model_files::bare_digest(names, *digest),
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
        if matches!(self.plan.kept.first(), Some(Command::Propose(_))) {
            return format!(
                "An identical proposal, {}, is already signed and waits for the host, so no second vote is opened.",
                id.short()
            );
        }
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
        // A terminal prints the warning under an open vote's id and effect.
        let has_entry = names.is_for_terminal() && other.ended.is_none();
        let vote = if has_entry {
            "that vote".to_owned()
        } else {
            warnings::other_vote(state, names, other.id)
        };
        let opening = capitalized(&vote);
        let action = &other.content.action;

        Some(match caution {
            Caution::Wider(wider) => warnings::wider_vote(names, &vote, wider),
            Caution::Restoring(_) => {
                format!("{opening} stays open. If it passes, it allows again what this revokes.")
            }
            Caution::OtherGrant(_) => {
                format!("{opening} stays open. It is about another version or use.")
            }
            Caution::OpenRevocation(_) => {
                self.suggest_revocation(other, state);
                if has_entry {
                    return Some("That is permanent, and this does not approve it.".to_owned());
                }
                let what = match action.revokes()?.1.grant_id {
                    Some(grant) => names.the_grant(grant),
                    None => "all its grants".to_owned(),
                };
                format!("{opening} would revoke {what}. This does not approve that.")
            }
            Caution::OpenStop(_) => {
                self.suggest_before_lift(other, state, names);
                // The revocation of one grant does not reach a new one.
                if has_entry && is_for_one_grant(action) {
                    return Some("That vote stays open.".to_owned());
                }
                if has_entry {
                    return Some("That vote stays open, and can still stop it.".to_owned());
                }
                format!(
                    "The open vote {id} would {}. {}",
                    deed(names, action),
                    introduction(&VoteBrief::of(other), names)
                )
            }
            Caution::Leftover(_) => {
                self.suggest_before_lift(other, state, names);
                if has_entry {
                    return Some("After the lift, it may run again, and nobody is asked to approve that vote.".to_owned());
                }
                format!(
                    "{} has proposed to {}. After the lift, nobody is asked to approve that vote, {id}.",
                    names.person(other.content.proposer),
                    deed(names, action)
                )
            }
            Caution::ReplacesParent(_) => format!(
                "{opening} would replace the grant that this delegates from, and so end this delegation. If it \
                 passes, propose the delegation again."
            ),
            Caution::UndoneBy(_) => {
                let text = reversals::undone_by(names, &vote, other)?;
                if other.ended.is_none() {
                    self.hint_about(
                        other.id,
                        format!("To object to the other vote: althing vote {id} reject"),
                    );
                }
                text
            }
            Caution::Undoes(_) => reversals::undoes(names, &vote, other)?,
            _ => return None,
        })
    }

    fn suggest_revocation(&mut self, vote: &ProposalState, state: &State) {
        let decides = matches!(Prospect::of(state, vote), Prospect::NeedsMore { approvals: Some(1), from } if from.contains(&self.plan.member));
        let lead = if decides {
            "To pass the revocation now"
        } else {
            "To approve the revocation too"
        };
        self.hint_about(
            vote.id,
            format!(
                "{lead}: althing vote {} approve",
                layout::id(state, vote.id)
            ),
        );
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
        if names.is_for_terminal() {
            "it".clone_into(&mut what);
        } else if !grant.terms.scope.is_unrestricted() {
            what += &format!(" with {}", layout::scope(&grant.terms.scope));
        }
        let id = layout::id(state, stop.id);
        let elector = stop.electorate.get(&self.plan.member);
        let step = if elector.is_some_and(|elector| elector.vote.is_none()) {
            format!("approve that first: althing vote {id} approve")
        } else {
            "lift the freeze only after that vote has passed.".to_owned()
        };
        self.hint_about(stop.id, format!("To keep {what} from running, {step}"));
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
                self.hint_about(
                    vote.id,
                    format!("To take back your approval: althing vote {id} reject --reason TEXT"),
                );
            }
        }
    }
}
