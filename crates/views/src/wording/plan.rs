//! A plan in words. The terminal, the pages and JSON all show these lines.

use serde::Serialize;
use serde_json::{Map, Value};

use super::advice::Advice;
use super::afterwards::{Afterwards, SHOWN_CHANGES};
use super::margin::Margin;
use super::model_files;
use super::names::Names;
use super::offers::deed;
use super::progress::{self, OUTGROWN};
use super::reasons::in_quotes;
use super::{changes, consequences, reversals, warnings};
use crate::layout;
use crate::text::plural;
use crate::wording::objections::earlier_objections;
use althing::authorization::{Standings, VoteBrief};
use althing::plan::dormant::is_dormant;
use althing::plan::outgrown::has_other_members;
use althing::plan::renewal::delegations;
use althing::plan::{
    Caution, Consequences, ExtraStep, Plan, PlanStep, Prospect, Purpose, StatementDraft,
};
use althing::rules::state::ProposalState;
use althing::{Action, Decision, ProposalId, ProposalKind, ProposalStatus, State, Timestamp};

/// A plan's data, with its sentences.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct WordedPlan {
    #[serde(flatten)]
    pub plan: Plan,
    /// Who proposed it, what the others said, and the subject's past.
    pub background: Vec<String>,
    /// What this signature does to the vote.
    pub verdict: Vec<String>,
    /// One line for each grant that gains (`+`) or loses (`-`) if the vote passes.
    pub changes: Vec<String>,
    /// Those changes, the grants that stay, and the other open votes on the subject.
    pub afterwards: Afterwards,
    /// What else is signed.
    pub also_signs: Vec<String>,
    /// What the signer should know first, in sentences.
    pub warnings: Vec<String>,
    /// Commands that deal with the warnings.
    pub hints: Vec<String>,
    /// The hints that a terminal leaves out, because the offers after an incomplete freeze have the same commands.
    #[serde(skip)]
    offered: Vec<String>,
    /// The warnings that name other votes on the same subject. A page has the rest on its card.
    #[serde(skip)]
    pub other_votes: Vec<(ProposalId, String)>,
}

impl WordedPlan {
    /// Words a plan. `state` must include the pending stops as open votes.
    pub fn of(plan: &Plan, state: &State, names: &Names<'_>) -> Self {
        let mut worded = Self {
            plan: plan.clone(),
            background: Vec::new(),
            verdict: Vec::new(),
            changes: Vec::new(),
            afterwards: Afterwards::default(),
            also_signs: Vec::new(),
            warnings: Vec::new(),
            hints: Vec::new(),
            offered: Vec::new(),
            other_votes: Vec::new(),
        };
        for step in plan.steps.iter().map(|step| plan.effective(step)) {
            worded.add_background(step, state, names);
            let margin = Margin::after(state, plan, step);
            worded.verdict.extend(verdict(step, &margin, names));
            let Some(mut found) = step.consequences.clone() else {
                continue;
            };
            // A stop can have one step for each kind of grant. The grants that this step leaves unchanged are ended by
            // the other steps, so don't say that they stay in force.
            if plan.steps.len() > 1 {
                found.unchanged.clear();
            }
            worded.add_changes(step, &found, state, names);
            worded.add_warnings(step, found, &margin, state, names);
        }
        worded.verdict.dedup();

        for extra in &plan.extras {
            worded.add_extra(extra, state, names);
        }
        for caution in &plan.cautions {
            worded.add_caution(caution, state, names);
        }
        worded.add_rival_votes(plan, state, names);
        worded
    }

    /// The hints that a terminal shows.
    pub fn shown_hints(&self) -> impl Iterator<Item = &String> {
        self.hints.iter().filter(|it| !self.offered.contains(it))
    }

    /// Points out the other votes on grants that are going to pass, or that would defeat this decision.
    fn add_rival_votes(&mut self, plan: &Plan, state: &State, names: &Names<'_>) {
        let consequences = plan.steps.iter().flat_map(|step| &step.consequences);
        for forecast in consequences.flat_map(|found| &found.open_votes) {
            let id = forecast.proposal;
            let has_caution = plan.cautions.iter().any(|it| other_vote(it) == Some(id));
            let Some(vote) = state.proposals.get(id) else {
                continue;
            };
            if vote.content.action.grants().is_none()
                || !(has_caution || forecast.passes_at.is_some())
            {
                continue;
            }

            // A page folds the list away, and --quiet leaves it out.
            let has_warning = self.other_votes.iter().any(|(other, _)| *other == id);
            if let Some(row) = self.afterwards.row_of(id)
                && !has_warning
                && !names.is_for_terminal()
            {
                let warning = format!("{}: {}.", row.what, row.outcome);
                self.other_votes.push((id, warning.clone()));
                self.warnings.push(warning);
            }
            if state.has_approved(vote, plan.member) {
                let id = layout::id(state, id);
                self.hints.push(format!(
                    "To take back your approval of {id}: althing vote {id} reject --reason TEXT"
                ));
            }
        }
    }

    fn add_background(&mut self, step: &PlanStep, state: &State, names: &Names<'_>) {
        if let Some(vote) = &step.vote {
            self.background.push(introduction(vote, names));
            for comment in &vote.comments {
                let repeats_proposal =
                    comment.member == vote.proposer && comment.reason == vote.description;
                if repeats_proposal && comment.decision == Decision::Approve {
                    continue;
                }
                let said = format!(
                    "{} {}s",
                    names.voter(vote.proposal, comment.member),
                    comment.decision
                );
                self.background
                    .push(with_reason(said, comment.reason.as_str()));
            }
            if let Some(vote) = state.proposals.get(vote.proposal) {
                self.background
                    .extend(earlier_objections(state, names, vote));
            }
        }

        for earlier in &step.past {
            if consequences::is_corrected(names, earlier) {
                continue;
            }
            let line = consequences::past_decision(names, &step.action, earlier);
            if !self.background.contains(&line) {
                self.background.push(line);
            }
        }
    }

    fn add_changes(
        &mut self,
        step: &PlanStep,
        found: &Consequences,
        state: &State,
        names: &Names<'_>,
    ) {
        let decides_now = step.prospect == Prospect::DecidesNow;
        self.afterwards
            .add(names, &step.action, found, decides_now, self.plan.at);
        for change in found.changes.iter().take(SHOWN_CHANGES) {
            self.changes.push(format!(
                "{} {}: {}",
                changes::sign(change),
                changes::grant_name(names, change.kind, &change.terms, change.grant),
                changes::outcome(state, names, &step.action, change, found, decides_now)
            ));
        }
        if found.changes.len() > SHOWN_CHANGES {
            self.changes.push(format!(
                "and {}",
                plural(
                    found.changes.len() - SHOWN_CHANGES,
                    &format!("more {}", names.grant_noun())
                )
            ));
        }
    }

    fn add_warnings(
        &mut self,
        step: &PlanStep,
        mut found: Consequences,
        margin: &Margin,
        state: &State,
        names: &Names<'_>,
    ) {
        let action = &step.action;
        let now = self.plan.at;
        // The list shows the grants that a revocation leaves. Only one of another kind is a surprise.
        if let Some((kind, _)) = action.revokes()
            && names.is_for_terminal()
        {
            found.unchanged.retain(|grant| grant.kind != kind);
        }

        // The preview's only warning for a stop is that the subject has no grants. It is omitted below if a grant has
        // been proposed for the subject, because the stop may then be deliberate.
        let is_proposed = action
            .subject()
            .is_some_and(|subject| state.proposals.has_grant_proposal(&subject));
        let remarks = match step.prospect {
            Prospect::DecidesNow => state.lint_after(action),
            _ => Vec::new(),
        };
        if !remarks.is_empty() {
            // The preview has the same remarks, but words them as if the vote were still open.
            self.warnings.extend(
                remarks
                    .iter()
                    .map(|remark| format!("From now on: {remark}")),
            );
        } else if !(action.is_stop() && is_proposed) {
            self.warnings.extend(state.preview(action).warnings);
        }

        let vote = step
            .vote
            .as_ref()
            .and_then(|vote| state.proposals.get(vote.proposal));
        let none = Map::new();
        let parameters: &Map<String, Value> = match (&step.draft, vote) {
            (Some(StatementDraft::Proposal { content, .. }), _) => &content.parameters,
            (_, Some(vote)) => &vote.content.parameters,
            _ => &none,
        };
        self.warnings.extend(consequences::worded(
            state, names, action, parameters, &found, now,
        ));
        self.warnings
            .extend(warnings::of_terms(state, names, action, now));
        if step.prospect != Prospect::DecidesNow {
            self.warnings
                .extend(changes::gap(state, names, action, now, margin.deadline));
        }

        if action.is_stop()
            && is_proposed
            && (action.revokes().is_some() || found.unchanged.is_empty())
            && self.plan.steps.len() == 1
            && found.changes.is_empty()
        {
            self.warnings
                .push("This stops nothing that is allowed now.".to_owned());
        }
        if !is_proposed || action.grants().is_some() {
            self.warnings
                .extend(warnings::similar_name(state, names, action));
        }
        if step.decision() == Some(Decision::Reject) && !is_first_grant(state, action, now) {
            self.warnings.extend(vote.map(|vote| {
                consequences::of_rejecting(state, names, action, &vote.content.parameters, now)
            }));
        }

        if let Some((_, terms)) = action.grants() {
            let mut parents = terms.replaces.clone();
            parents.retain(|id| !delegations(state, *id, now).is_empty());
            let advice = parents
                .iter()
                .filter_map(|id| Advice::to_continue(state, *id, now));
            self.hints.extend(advice.map(|advice| advice.to_string()));

            let freezes = state.grants.freezes(found.decided_at);
            for (target, _) in freezes.filter(|(target, _)| target.covers(&terms.subject)) {
                self.hints.push(format!(
                    "To end the freeze: althing propose lift-freeze {} --title TEXT --approve",
                    layout::argument(state, target)
                ));
            }
        }
    }

    fn add_extra(&mut self, extra: &ExtraStep, state: &State, names: &Names<'_>) {
        let step = &extra.step;
        let id = step
            .vote
            .as_ref()
            .map(|vote| vote.proposal.short())
            .unwrap_or_default();

        let sentence = match (extra.purpose, &step.action) {
            (Purpose::KeepRevoked, _) => format!(
                "You also abstain on {id}, which you had approved, because it would undo this revocation."
            ),
            (
                Purpose::FreezeMeanwhile,
                Action::EmergencyFreeze {
                    duration_seconds, ..
                },
            ) => {
                self.warnings
                    .extend(warnings::of_terms(state, names, &step.action, self.plan.at));
                let effect = match step.prospect {
                    Prospect::DecidesNow => {
                        format!(
                            "That freezes it until {}.",
                            names.moment(self.plan.at.saturating_add(*duration_seconds))
                        )
                    }
                    _ => format!("It would last {}.", layout::duration(*duration_seconds)),
                };
                let asked = match &step.vote {
                    Some(vote) if !names.is_for_terminal() => {
                        format!(" ({})", introduction(vote, names))
                    }
                    _ => String::new(),
                };
                format!("You also approve the open freeze {id}{asked}. {effect}")
            }
            (Purpose::RepeatAdmission, _) => format!(
                "{OUTGROWN} This ledger shows no objection, so you also propose the same admission to today's members, and approve it."
            ),
            _ => format!("You also approve {id}, which is identical to a stop that you approve."),
        };

        self.also_signs.push(sentence);
    }

    fn add_caution(&mut self, caution: &Caution, state: &State, names: &Names<'_>) {
        let vote = |id: &ProposalId| warnings::other_vote(state, names, *id);
        let warning = match caution {
            Caution::Repeat(id) if self.plan.steps.iter().any(|step| step.vote.is_some()) => {
                let is_stuck = |open| {
                    has_other_members(state, open) && !matches!(Prospect::of(state, open), Prospect::PassesAtDeadline { .. })
                };
                if state.proposals.get(*id).is_some_and(is_stuck) {
                    self.hints.push("The members have changed since. To put it to today's members, give it another title.".to_owned());
                }
                format!("An identical proposal, {}, is already open, so no second vote is opened.", id.short())
            }
            Caution::AlreadyPassed(id) => format!(
                "An identical proposal, {}, has passed and is in force, so no vote is opened. To vote again, give this one another title.",
                id.short()
            ),
            Caution::VotedOtherwise(id) => format!("This adds no approval, because you voted otherwise on the identical proposal {}. To approve it after all, use `althing vote`.", id.short()),
            Caution::GrantEnded(id) => format!("This adds no approval, because grant {}, which allowed this, was replaced or revoked, or is up for revocation. To allow it again, use `althing vote`.", id.short()),
            Caution::Wider(wider) => warnings::wider_vote(state, names, wider),
            Caution::Repeat(id) => format!("An identical proposal, {}, is already open.", id.short()),
            Caution::RepeatedBallot(_) => "You have already cast this vote.".to_owned(),
            Caution::ProposedAgain(id) => {
                format!("It has been proposed again as {}. Vote there: this ballot does not carry over.", id.short())
            }
            Caution::AdmissionUnderWay(id) => {
                format!("{OUTGROWN} Once the admission {} has ended, approve this again to propose it again.", id.short())
            }
            Caution::Restoring(id) => format!("Vote {} stays open. If it passes, it allows again what this revokes.", vote(id)),
            Caution::OtherGrant(id) => format!("Vote {} stays open. It is about another version or use.", vote(id)),
            Caution::OpenRevocation(id) => {
                let hint = format!("To approve the revocation too: althing vote {} approve", id.short());
                let mut steps = self.plan.steps.iter().map(|step| self.plan.effective(step));
                if steps.any(|step| matches!(step.prospect, Prospect::NeedsMore { .. })) {
                    self.offered.push(hint.clone());
                }
                self.hints.push(hint);
                let revoked = state.proposals.get(*id).and_then(|open| open.content.action.revokes()?.1.grant_id);
                let what = revoked.map_or_else(|| "all its grants".to_owned(), |grant| format!("{} {}", names.grant_noun(), grant.short()));
                format!("Vote {} would revoke {what}. This does not approve that.", vote(id))
            }
            Caution::OpenStop(id) => {
                let Some(stop) = state.proposals.get(*id) else { return };
                self.suggest_before_lift(stop, state, names);
                let open = format!("The open vote {} would {}.", id.short(), deed(names, &stop.content.action));
                if names.is_for_terminal() { open } else { format!("{open} {}", introduction(&VoteBrief::of(stop), names)) }
            }
            Caution::Leftover(id) => {
                let Some(stop) = state.proposals.get(*id) else { return };
                self.suggest_before_lift(stop, state, names);
                format!(
                    "{} has proposed to {}. That vote, {}, stays open, but after the lift nobody is asked to approve it.",
                    names.person(stop.content.proposer),
                    deed(names, &stop.content.action),
                    id.short()
                )
            }
            Caution::Lifted(id) | Caution::Opposes(id) => {
                let Some(other) = state.proposals.get(*id) else { return };
                warnings::opposed(names, other)
            }
            Caution::ReplacesParent(id) => format!(
                "Vote {} would replace the grant that this delegates from, and so end this delegation. If it passes, propose the delegation again.",
                vote(id)
            ),
            Caution::UndoneBy(id) => {
                let Some(other) = state.proposals.get(*id) else { return };
                let Some(warning) = reversals::undone_by(state, names, other) else { return };
                if other.ended.is_none() {
                    self.hints.push(format!("To object to the other vote: althing vote {} reject", id.short()));
                }
                warning
            }
            Caution::Undoes(id) => {
                let Some(other) = state.proposals.get(*id) else { return };
                let Some(warning) = reversals::undoes(state, names, other) else { return };
                warning
            }
            Caution::CouldFreeze(subject) => {
                self.hints.push(format!("To freeze it, each of you runs: {}", reversals::freeze_command(state, subject)));
                "Those who approve this are too few to revoke it, but enough to freeze it meanwhile.".to_owned()
            }
            Caution::WrongFileList => model_files::WRONG_LIST.to_owned(),
            Caution::BareDigest(digest) => model_files::bare_digest(*digest),
            Caution::HostUnreachable => "The host is not answering. This takes effect only once the host has it.".to_owned(),
            Caution::DatedAhead => {
                "This is dated ahead of the clock. It closes the votes that end before then, and no later entry can have an earlier date.".to_owned()
            }
            Caution::Cluster(risk) => risk.to_string(),
            _ => return,
        };

        if let Some(id) = other_vote(caution) {
            self.other_votes.push((id, warning.clone()));
        }
        self.warnings.push(warning);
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
        self.hints
            .push(format!("To keep {what} from running, {step}"));
    }
}

/// Whether an action would allow something where no version of it may run yet. Rejecting that leaves nothing running.
fn is_first_grant(state: &State, action: &Action, now: Timestamp) -> bool {
    let Some((kind, terms)) = action.grants() else {
        return false;
    };
    let limits = terms.scope.without_version();
    let standings = Standings::of(state);
    let mut live = standings.live_grants(kind, &terms.subject, now);
    terms.replaces.is_empty()
        && !live.any(|it| {
            let grant = state.grants.get(it.id);
            grant.is_some_and(|grant| grant.terms.scope.overlaps(&limits))
        })
}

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

fn introduction(vote: &VoteBrief, names: &Names<'_>) -> String {
    let proposed = format!(
        "{}, proposed by {}",
        in_quotes(vote.title.as_str()),
        names.proposer(vote.proposal, vote.proposer)
    );
    with_reason(proposed, vote.description.as_str())
}

fn with_reason(said: String, reason: &str) -> String {
    match reason.trim() {
        "" => said,
        reason => format!("{said}: {}", in_quotes(reason)),
    }
}

fn verdict(step: &PlanStep, margin: &Margin, names: &Names<'_>) -> Option<String> {
    Some(match (&step.draft, &step.prospect) {
        (Some(StatementDraft::Withdrawal { .. }), _) => return None,
        (Some(_), Prospect::Ended { status: ProposalStatus::Passed }) => {
            "This is already decided: it passed. Your vote goes into the ledger but has no effect. To undo it, propose the opposite.".to_owned()
        }
        (_, Prospect::DecidesNow) if step.decision() == Some(Decision::Approve) => "Your vote decides it.".to_owned(),
        (_, prospect) => progress::prospect(prospect, margin, names),
    })
}
