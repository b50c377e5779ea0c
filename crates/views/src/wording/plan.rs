//! A plan in words. The terminal, the pages and JSON all show these lines.

mod cautions;

use std::sync::LazyLock;

use serde::Serialize;
use serde_json::{Map, Value};

use super::advice::Advice;
use super::afterwards::{Afterwards, SHOWN_CHANGES};
use super::margin::Margin;
use super::names::Names;
use super::objections::earlier_objections;
use super::progress::{self, OUTGROWN};
use super::reasons::in_quotes;
use super::warnings::{self, Concern, ProposedTerms, Warning, Warnings};
use super::{changes, consequences};
use crate::layout;
use crate::model::stopped_work::WorkInUse;
use crate::text::plural;
use althing::authorization::VoteBrief;
use althing::internal::authorization::Standings;
use althing::internal::renewal::delegations;
use althing::plan::{Consequences, ExtraStep, Plan, PlanStep, Prospect, Purpose, StatementDraft};
use althing::rules::state::ProposalState;
use althing::{Action, Decision, ProposalId, ProposalStatus, State, Timestamp};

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
    #[schemars(with = "Vec<String>")]
    pub warnings: Warnings,
    /// Commands that deal with the warnings.
    #[schemars(with = "Vec<String>")]
    hints: Vec<Hint>,
}

#[derive(Debug, Clone, Serialize)]
#[serde(transparent)]
struct Hint {
    text: String,
    /// The other vote that it is about.
    #[serde(skip)]
    vote: Option<ProposalId>,
}

impl WordedPlan {
    /// Words a plan. `state` must include the pending stops as open votes.
    pub fn of(plan: &Plan, state: &State, names: &Names<'_>, work: &dyn WorkInUse) -> Self {
        let mut worded = Self {
            plan: plan.clone(),
            background: Vec::new(),
            verdict: Vec::new(),
            changes: Vec::new(),
            afterwards: Afterwards::default(),
            also_signs: Vec::new(),
            warnings: Warnings::default(),
            hints: Vec::new(),
        };

        for step in &plan.steps {
            worded.add_step(plan.effective(step), state, names);
        }
        worded.verdict.dedup();

        for extra in &plan.extras {
            worded.add_extra(extra, state, names);
        }
        for caution in &plan.cautions {
            worded.add_caution(caution, state, names);
        }
        worded.add_missing_citations(plan, state);
        worded.add_rival_votes(plan, state, names);

        for step in &plan.steps {
            let step = plan.effective(step);
            let is_objection =
                matches!(step.decision(), Some(Decision::Reject | Decision::Abstain));
            if !is_objection && let Some(found) = &step.consequences {
                worded.warnings.add_work(names, &step.action, found, work);
            }
        }
        worded
    }

    pub fn hints(&self) -> impl Iterator<Item = &String> {
        self.hints.iter().map(|hint| &hint.text)
    }

    /// The hints about another vote, or with `None`, those about this one.
    pub(crate) fn hints_about(&self, vote: Option<ProposalId>) -> impl Iterator<Item = &String> {
        let own = self.hints.iter().filter(move |hint| hint.vote == vote);
        own.map(|hint| &hint.text)
    }

    fn hint(&mut self, text: String) {
        self.hints.push(Hint { text, vote: None });
    }

    fn hint_about(&mut self, vote: ProposalId, text: String) {
        self.hints.push(Hint {
            text,
            vote: Some(vote),
        });
    }

    /// Adds a warning that a terminal prints under another vote's id.
    fn note_under(&mut self, vote: ProposalId, concern: Concern, text: &str) {
        self.warnings.insert(Warning {
            concern,
            text: text.to_owned(),
            vote: Some(vote),
            grant: None,
        });
    }

    fn add_step(&mut self, step: &PlanStep, state: &State, names: &Names<'_>) {
        self.add_background(step, state, names);
        let margin = Margin::after(state, &self.plan, step);
        // A count of missing approvals would promise what the warning about the failure denies.
        let fails = step
            .consequences
            .as_ref()
            .is_some_and(|it| it.failure.is_some());
        if !(fails && matches!(step.prospect, Prospect::NeedsMore { .. })) {
            let label = match freezes_and_revokes(&self.plan) {
                true if step.action.revokes().is_some() => "Revocation: ",
                true => "Freeze: ",
                false => "",
            };
            let sentence = verdict(step, &margin, names);
            self.verdict
                .extend(sentence.map(|it| format!("{label}{it}")));
        }

        let Some(mut found) = step.consequences.clone() else {
            return;
        };
        // The revocation's rows and warnings are about the same grants as the freeze's.
        if freezes_and_revokes(&self.plan) && step.action.revokes().is_none() {
            self.add_freeze_rule(step, &margin, state, names);
            return;
        }
        // A stop can have one step for each kind of grant. The grants that this step leaves unchanged are ended by the
        // other steps, so don't say that they stay in force.
        if self.plan.steps.len() > 1 {
            found.unchanged.clear();
        }
        self.add_changes(step, &found, state, names);
        self.add_hints(&step.action, &found, state);

        if names.is_for_terminal() {
            for id in std::mem::take(&mut found.superseded) {
                self.note_under(
                    id,
                    Concern::Consequence,
                    "If this passes first, it ends the voting on that.",
                );
            }
        }
        self.add_warnings(step, &found, &margin, state, names);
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
        if let rest @ 1.. = found.changes.len().saturating_sub(SHOWN_CHANGES) {
            let noun = format!("more {}", names.grant_noun());
            self.changes.push(format!("and {}", plural(rest, &noun)));
        }
    }

    /// Adds the proposal's own warnings, and those that depend on what this member is about to sign.
    fn add_warnings(
        &mut self,
        step: &PlanStep,
        found: &Consequences,
        margin: &Margin,
        state: &State,
        names: &Names<'_>,
    ) {
        let action = &step.action;
        let now = self.plan.at;
        let vote = vote_of(step, state);
        let terms = ProposedTerms {
            action,
            parameters: parameters_of(step, state),
            vote,
        };
        let mut list = Warnings::of_terms(state, names, terms, found, now);

        if step.prospect != Prospect::DecidesNow {
            let gap = changes::gap(state, names, action, now, margin.deadline);
            list.add(Concern::Consequence, gap);
        }

        let subject = action.subject().unwrap_or_default();
        let is_known = state.proposals.has_grant_proposal(&subject);
        if !is_known || action.grants().is_some() {
            list.add(
                Concern::Mistake,
                warnings::similar_name(state, names, action),
            );
        } else if self.plan.steps.len() == 1 && stops_nothing(action, found) {
            let text = "This stops nothing that is allowed now.";
            list.add(Concern::Consequence, [text.to_owned()]);
        }

        if let Some(vote) = vote
            && step.decision() == Some(Decision::Reject)
            && !is_first_grant(state, action, now)
        {
            let surprise = consequences::of_rejecting(state, names, vote, now);
            list.add(Concern::Background, surprise);
        }
        self.warnings.append(list);
        self.add_freeze_rule(step, margin, state, names);
    }

    /// A terminal is where an urgent freeze is signed, so it mentions the quota only to a member who may spend it.
    fn add_freeze_rule(
        &mut self,
        step: &PlanStep,
        margin: &Margin,
        state: &State,
        names: &Names<'_>,
    ) {
        let now = self.plan.at;
        let rule = if !names.is_for_terminal() {
            warnings::freeze_rule(state, names, &step.action, now)
        } else if step.decision() == Some(Decision::Approve) && !margin.has_majority() {
            warnings::freeze_quota(state, names, &step.action, now)
        } else {
            None
        };
        self.warnings.add(Concern::Background, rule);
    }

    /// Suggests how to keep the delegates of a replaced grant running, and how to end a freeze that is in the way.
    fn add_hints(&mut self, action: &Action, found: &Consequences, state: &State) {
        let Some((_, terms)) = action.grants() else {
            return;
        };
        let now = self.plan.at;

        for id in &terms.replaces {
            if !delegations(state, *id, now).is_empty()
                && let Some(advice) = Advice::instead_of_replacing(state, *id, now)
            {
                self.hint(advice.to_string());
            }
        }
        for (target, _) in state.grants.freezes(found.decided_at) {
            if target.covers(&terms.subject) {
                self.hint(format!(
                    "To end the freeze: althing propose lift-freeze {} --title TEXT --approve",
                    layout::argument(state, target)
                ));
            }
        }
    }

    fn add_extra(&mut self, extra: &ExtraStep, state: &State, names: &Names<'_>) {
        let step = &extra.step;
        let vote = step.vote.as_ref().map(|vote| vote.proposal);
        let id = vote.map(|id| id.short()).unwrap_or_default();
        let (any_vote, freeze) = if names.is_for_terminal() {
            ("that vote".to_owned(), "that freeze".to_owned())
        } else {
            (id.clone(), format!("the open freeze {id}"))
        };

        let sentence = match extra.purpose {
            Purpose::KeepRevoked => format!(
                "You also abstain on {any_vote}, which you had approved, because it would undo this revocation."
            ),
            Purpose::FreezeMeanwhile => {
                let margin = Margin::after(state, &self.plan, step);
                self.add_freeze_rule(step, &margin, state, names);
                let details = freeze_details(step, self.plan.at, names);
                format!("You also approve {freeze}{details}")
            }
            Purpose::RepeatAdmission => format!(
                "{OUTGROWN} This ledger shows no objection, so you also propose the same admission to today's \
                 members, and approve it."
            ),
            _ => format!(
                "You also approve {any_vote}, which is identical to a stop that you approve."
            ),
        };
        match vote {
            Some(vote) if names.is_for_terminal() => {
                self.note_under(vote, Concern::ExtraSignature, &sentence)
            }
            _ => self.also_signs.push(sentence),
        }
    }
}

pub(crate) fn freezes_and_revokes(plan: &Plan) -> bool {
    let revokes = |step: &PlanStep| step.action.revokes().is_some();
    plan.steps.iter().any(revokes) && !plan.steps.iter().all(revokes)
}

pub(crate) fn vote_of<'a>(step: &PlanStep, state: &'a State) -> Option<&'a ProposalState> {
    state.proposals.get(step.vote.as_ref()?.proposal)
}

/// The parameters of the proposal that a step makes or votes on.
pub(crate) fn parameters_of<'a>(step: &'a PlanStep, state: &'a State) -> &'a Map<String, Value> {
    static NONE: LazyLock<Map<String, Value>> = LazyLock::new(Map::new);
    match (&step.draft, vote_of(step, state)) {
        (Some(StatementDraft::Proposal { content, .. }), _) => &content.parameters,
        (_, Some(vote)) => &vote.content.parameters,
        _ => &NONE,
    }
}

fn stops_nothing(action: &Action, found: &Consequences) -> bool {
    let is_needless = action.revokes().is_some() || found.unchanged.is_empty();
    action.is_stop() && found.changes.is_empty() && is_needless
}

/// Who asked for a freeze that the signer joins, and how long it lasts. A terminal lists the former separately.
fn freeze_details(step: &PlanStep, now: Timestamp, names: &Names<'_>) -> String {
    let mut details = match &step.vote {
        Some(vote) if !names.is_for_terminal() => format!(" ({}).", introduction(vote, names)),
        _ => ".".to_owned(),
    };
    if let Action::EmergencyFreeze {
        duration_seconds, ..
    } = step.action
    {
        details += &if step.prospect == Prospect::DecidesNow {
            let end = now.saturating_add(duration_seconds);
            format!(" That freezes it until {}.", names.moment(end))
        } else {
            format!(" It would last {}.", layout::duration(duration_seconds))
        };
    }
    details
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
