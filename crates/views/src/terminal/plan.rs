//! A plan as a member reads it before signing.

use super::files::first_files;
use super::{Detail, changes, effect, effect_of, quotes};
use crate::layout::{self, Column, Table, Text, bold, dim, escaped, green, red, yellow};
use crate::model::voters::would_pass;
use crate::wording::afterwards::Afterwards;
use crate::wording::names::{Names, with_token};
use crate::wording::objections::earlier_objections;
use crate::wording::plan::{WordedPlan, other_vote, vote_of};
use althing::authorization::VoteBrief;
use althing::plan::{Plan, PlanStep, Prospect, Purpose, StatementDraft, Wish};
use althing::{Decision, State};

/// Whether a plan says how many approvals its vote would still need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Needs {
    /// No result is printed after the plan, as in a dry run.
    Shown,
    /// The command's result will state the missing approvals, so the plan omits them.
    LeftToResult,
}

/// Shows what will be signed, who proposed it, the files, the changes and finally the warnings.
pub fn plan(plan: &Plan, state: &State, names: &Names<'_>, needs: Needs) -> Text {
    let worded = WordedPlan::of(plan, state, names);
    let mut text = Text::new();
    for step in &plan.steps {
        text.append(signed(plan, step, state, names));
    }
    match plan.steps.first() {
        Some(step) => text.append(first_files(
            state,
            &step.action,
            vote_of(step, state),
            &plan.model_files,
        )),
        None => text.line("It is stopped already."),
    };

    text.append(outcome(&worded, state, needs));
    for extra in &worded.also_signs {
        text.line(escaped(extra));
    }
    text.append(other_votes(&worded, state, names));

    for warning in worded.warnings.iter() {
        text.warning(escaped(&warning.text));
    }
    for hint in worded.shown_hints() {
        text.indented(Text::of(escaped(hint)));
    }
    text
}

fn signed(plan: &Plan, step: &PlanStep, state: &State, names: &Names<'_>) -> Text {
    let heading = match (&step.draft, step.decision()) {
        _ if matches!(plan.intent.wish, Wish::AcceptOffer { .. }) => "You can approve that too:",
        (None, _) if matches!(plan.intent.wish, Wish::Propose { .. }) => {
            "This has already been proposed:"
        }
        (None, _) if matches!(plan.intent.wish, Wish::Vote { .. }) => "You have voted on this:",
        (None, _) => "You have already approved this:",
        (Some(StatementDraft::Proposal { .. }), None) => "You propose this:",
        (Some(StatementDraft::Proposal { .. }), Some(_)) => "You propose and approve this:",
        (_, Some(Decision::Approve)) => "You approve this:",
        (_, Some(Decision::Reject)) => "You reject this:",
        (_, Some(Decision::Abstain)) => "You abstain on this:",
        (_, None) => "You are withdrawing:",
    };
    let action = &step.action;
    let vote = vote_of(step, state);

    let mut terms = Text::of(bold(&effect(state, action, vote, Detail::Full)));
    if let Some(brief) = &step.vote {
        terms.append(quotes::debate(names, action.subject(), brief, Detail::Full));
    } else if let Some(StatementDraft::Proposal { content, .. }) = &step.draft {
        terms.append(quotes::case(
            &with_token(&names.person(plan.member), &content.parameters),
            quotes::own_title(action.subject(), content.title.as_str()),
            content.description.as_str(),
            Detail::Full,
        ));
        terms.append(quotes::facts(&content.parameters));
    }
    if let Some(vote) = vote {
        terms.append(quotes::facts(&vote.content.parameters));
        for objection in earlier_objections(state, names, vote) {
            terms.quote(&objection, "");
        }
    }
    for earlier in &step.past {
        terms.append(quotes::past(names, action, earlier));
    }

    let mut text = Text::of(heading);
    text.indented(terms);
    // Skip the table of changes for a stop, whose affected grants the plan lists anyway, and for a vote that is already
    // decided, which changes nothing more.
    if !action.is_stop() && step.consequences.is_some() {
        let table = changes(&state.preview(action).changes);
        if !table.is_empty() {
            let mut rows = Text::new();
            rows.table(table);
            text.gap().indented(rows).gap();
        }
    }
    text
}

/// What the signature does to the vote, and what holds if it passes.
fn outcome(worded: &WordedPlan, state: &State, needs: Needs) -> Text {
    let plan = &worded.plan;
    let steps = Vec::from_iter(plan.steps.iter().map(|step| plan.effective(step)));
    let decides = steps.iter().all(|it| it.prospect == Prospect::DecidesNow);
    let is_enough = matches!(steps[..], [step] if tips_the_vote(step, state));
    let is_left_to_result =
        needs == Needs::LeftToResult && steps.iter().all(|step| can_wait_for_result(step));

    let mut sentences = Vec::new();
    if is_enough {
        sentences.push("Your vote is enough to pass it at the deadline, but not now.");
    } else if !is_left_to_result {
        sentences.extend(worded.verdict.iter().map(String::as_str));
    }

    // If the only row is the new grant itself, listing it would repeat the terms.
    let rows = &worded.afterwards.rows;
    let repeats_terms = !decides && !is_enough && rows.iter().all(|row| row.id.is_none());
    let mut list = Text::new();
    if !rows.is_empty() && !repeats_terms {
        let mut consequences = steps.iter().flat_map(|step| &step.consequences);
        sentences.push(if decides || is_enough {
            "Afterwards:"
        } else if consequences.any(|found| found.waits) {
            "If it passes at the deadline:"
        } else {
            "If it passes:"
        });
        list = afterwards(&worded.afterwards);
    }

    let mut text = Text::new();
    if !sentences.is_empty() {
        text.line(escaped(&sentences.join(" "))).indented(list);
    }
    text
}

/// Whether a step's prospect can be left to the command's result, which states it anyway. Only somebody who is about to
/// approve needs to know beforehand that the vote won't pass.
fn can_wait_for_result(step: &PlanStep) -> bool {
    let lacks_approvals = matches!(step.prospect, Prospect::NeedsMore { .. });
    let is_objection = matches!(step.decision(), Some(Decision::Reject | Decision::Abstain));
    step.consequences.is_some() && (lacks_approvals || is_objection)
}

/// What holds after a decision, as a table.
pub fn afterwards(list: &Afterwards) -> Text {
    let mut table = Table::new([Column::fixed(""), Column::wrapped(""), Column::wrapped("")]);
    for row in &list.rows {
        let mark = match row.mark {
            Some('+') => green("+"),
            Some('-') => red("-"),
            Some(_) => yellow("!"),
            None => String::new(),
        };
        table.row([mark, escaped(&row.what), escaped(&row.outcome)]);
    }

    let mut text = Text::new();
    text.table(table);
    if list.omitted > 0 {
        text.line(format!(
            "and {} more; see `althing grants` and `althing proposal list`",
            list.omitted
        ));
    }
    text
}

/// Whether a step's approval is the one that lets its vote pass at the deadline.
fn tips_the_vote(step: &PlanStep, state: &State) -> bool {
    let passes = matches!(step.prospect, Prospect::PassesAtDeadline { .. });
    let passed_before = vote_of(step, state).is_some_and(|vote| would_pass(state, vote));
    step.decision() == Some(Decision::Approve) && passes && !passed_before
}

/// Lists the other open votes that the warnings and the extra signatures mention only by id.
fn other_votes(worded: &WordedPlan, state: &State, names: &Names<'_>) -> Text {
    let plan = &worded.plan;
    let mut ids = Vec::from_iter(plan.cautions.iter().filter_map(other_vote));
    for extra in &plan.extras {
        if let (Purpose::FreezeMeanwhile, Some(vote)) = (extra.purpose, &extra.step.vote) {
            ids.push(vote.proposal);
        }
    }
    for found in plan.steps.iter().flat_map(|step| &step.consequences) {
        ids.extend(&found.superseded);
    }
    ids.sort();
    ids.dedup();

    let mut text = Text::new();
    let votes = ids.into_iter().filter_map(|id| state.proposals.get(id));
    for vote in votes.filter(|vote| vote.ended.is_none()) {
        // A row says all about a grant, but not why someone wants a stop.
        if worded.afterwards.row_of(vote.id).is_some() && !vote.content.action.is_stop() {
            continue;
        }
        if text.is_empty() {
            text.line("Other open votes:");
        }
        let subject = vote.content.action.subject();
        let mut item = Text::of(effect_of(state, vote, Detail::Brief));
        item.append(quotes::proposer(
            names,
            subject,
            &VoteBrief::of(vote),
            Detail::Brief,
        ));
        text.hanging(format!("  {}  ", dim(&layout::id(state, vote.id))), item);
    }
    text
}
