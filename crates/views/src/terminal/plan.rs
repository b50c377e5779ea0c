//! A plan as a member reads it before signing.

use std::collections::BTreeSet;

use textwrap::core::display_width;

use super::files::first_files;
use super::{Detail, changes, named_effect, named_effect_of, quotes};
use crate::layout::{self, Column, Table, Text, bold, dim, escaped, green, red, yellow};
use crate::model::stopped_work::WorkInUse;
use crate::model::voters::would_pass;
use crate::wording::afterwards::Afterwards;
use crate::wording::names::{Names, with_token};
use crate::wording::objections::earlier_objections;
use crate::wording::plan::{WordedPlan, freezes_and_revokes, parameters_of, vote_of};
use crate::wording::precedents::speaking_against;
use crate::wording::warnings::Concern;
use crate::wording::words::capitalized;
use althing::authorization::VoteBrief;
use althing::internal::plan::{StopMode, Wish};
use althing::plan::{Caution, Plan, PlanStep, Prospect, StatementDraft};
use althing::rules::state::ProposalState;
use althing::{Decision, ProposalId, State};

/// Whether a plan says how many approvals its vote would still need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Needs {
    /// No result is printed after the plan, as in a dry run.
    Shown,
    /// The command's result will state the missing approvals, so the plan omits them.
    LeftToResult,
}

/// Shows what will be signed, who proposed it, the files, the changes, the warnings and the other votes that matter.
pub fn plan(
    plan: &Plan,
    state: &State,
    names: &Names<'_>,
    needs: Needs,
    work: &dyn WorkInUse,
) -> Text {
    let mut worded = WordedPlan::of(plan, state, names, work);
    let mut text = signed(plan, state, names);

    // Each vote has one place on the screen, so an entry takes the place of its row.
    let others = other_votes(&worded, state);
    let has_entry = |id: Option<ProposalId>| others.iter().any(|vote| Some(vote.id) == id);
    let mut entries = Text::new();
    for vote in &others {
        entries.hanging(
            format!("  {}  ", dim(&layout::id(state, vote.id))),
            entry(&worded, names, vote),
        );
    }
    worded.afterwards.rows.retain(|row| !has_entry(row.id));

    match plan.steps.first() {
        Some(step) if is_objection(step) => worded.afterwards = Afterwards::default(),
        Some(step) => {
            text.append(first_files(
                names,
                &step.action,
                vote_of(step, state),
                &plan.model_files,
            ));
        }
        None => {
            text.line("It is stopped already.");
        }
    }
    text.append(outcome(&worded, state, names, needs));
    let revokes = plan.steps.iter().any(|it| it.action.revokes().is_some());
    if revokes && plan.intent.stop_mode() == Some(StopMode::Lasting) {
        text.line(
            "Undoing a revocation takes a new vote on each grant. For a pause, use --freeze.",
        );
    }
    for extra in &worded.also_signs {
        text.line(escaped(extra));
    }

    // The hints answer the warnings, but not the rules that apply to every proposal.
    let mut background = Text::new();
    for warning in worded.warnings.iter().filter(|it| !has_entry(it.vote)) {
        match warning.concern {
            Concern::Background => background.warning(escaped(&warning.text)),
            Concern::Routine => text.line(escaped(&warning.text)),
            _ => text.warning(escaped(&warning.text)),
        };
    }
    for hint in worded.hints_about(None) {
        text.indented(Text::of(escaped(hint)));
    }
    text.append(background);

    if !entries.is_empty() {
        text.line("Other open votes:").append(entries);
    }
    text
}

fn is_objection(step: &PlanStep) -> bool {
    matches!(step.decision(), Some(Decision::Reject | Decision::Abstain))
}

/// What the member signs. Steps with the same heading and the same debate, as most stops have, share those.
fn signed(plan: &Plan, state: &State, names: &Names<'_>) -> Text {
    let is_alike = |one: &PlanStep, other: &PlanStep| {
        heading(plan, one) == heading(plan, other)
            && debate(plan, one, state, names).to_string()
                == debate(plan, other, state, names).to_string()
    };

    let mut text = Text::new();
    for steps in plan.steps.chunk_by(is_alike) {
        let [first, ..] = steps else { continue };
        let mut terms = Text::new();
        for step in steps {
            let effect = named_effect(names, &step.action, vote_of(step, state), Detail::Full);
            terms.line(bold(&effect));
        }
        terms.append(debate(plan, first, state, names));
        text.line(heading(plan, first)).indented(terms);

        // Skip the table of changes for a stop, whose affected grants the plan lists anyway, and for a vote that is
        // already decided, which changes nothing more.
        if !first.action.is_stop() && first.consequences.is_some() {
            let table = changes(&state.preview(&first.action).changes);
            if !table.is_empty() {
                let mut rows = Text::new();
                rows.table(table);
                text.gap().indented(rows).gap();
            }
        }
    }
    text
}

fn heading(plan: &Plan, step: &PlanStep) -> &'static str {
    match (&step.draft, step.decision()) {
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
    }
}

/// Who proposed a step's vote and why, what the others said, and what speaks against it.
fn debate(plan: &Plan, step: &PlanStep, state: &State, names: &Names<'_>) -> Text {
    let action = &step.action;
    let vote = vote_of(step, state);

    let mut terms = Text::new();
    if let Some(brief) = &step.vote {
        terms.append(quotes::debate(names, action.subject(), brief, Detail::Full));
    } else if let Some(StatementDraft::Proposal { content, .. }) = &step.draft {
        terms.append(quotes::case(
            &with_token(&names.person(plan.member), &content.parameters),
            true,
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
    let warns_of_lift = plan
        .cautions
        .iter()
        .any(|it| matches!(it, Caution::Lifted(_)));
    if !warns_of_lift {
        let parameters = parameters_of(step, state);
        for earlier in speaking_against(state, action, parameters, &step.past) {
            terms.append(quotes::past(names, action, earlier));
        }
    }
    terms
}

/// What the signature does to the vote, and what holds if it passes.
fn outcome(worded: &WordedPlan, state: &State, names: &Names<'_>, needs: Needs) -> Text {
    let plan = &worded.plan;
    let steps = Vec::from_iter(plan.steps.iter().map(|step| plan.effective(step)));
    let decides = steps.iter().all(|it| it.prospect == Prospect::DecidesNow);
    let is_enough = matches!(steps[..], [step] if tips_the_vote(step, state));
    let is_left_to_result =
        needs == Needs::LeftToResult && steps.iter().all(|step| can_wait_for_result(step));

    let is_lasting = freezes_and_revokes(plan);
    let mut text = Text::new();
    let mut sentences = Vec::new();
    if is_enough {
        sentences.push("Your vote is enough to pass it at the deadline, but not now.");
    } else if is_lasting && !is_left_to_result {
        for verdict in &worded.verdict {
            text.line(escaped(verdict));
        }
    } else if !is_left_to_result {
        sentences.extend(worded.verdict.iter().map(String::as_str));
    }

    // If the only row is the new grant itself, listing it would repeat the terms.
    let rows = &worded.afterwards.rows;
    let repeats_terms = !decides && !is_enough && !worded.afterwards.has_other_grants();
    let mut list = Text::new();
    if !rows.is_empty() && !repeats_terms {
        let mut consequences = steps.iter().flat_map(|step| &step.consequences);
        sentences.push(if decides || is_enough {
            "Afterwards:"
        } else if is_lasting {
            "If the revocation passes:"
        } else if consequences.any(|found| found.waits) {
            "If it passes at the deadline:"
        } else {
            "If it passes:"
        });
        list = afterwards(names, &worded.afterwards);
    }

    if !sentences.is_empty() {
        text.line(escaped(&sentences.join(" "))).indented(list);
    }
    text
}

/// Whether a step's prospect can be left to the command's result, which states it anyway. Only somebody who is about to
/// approve needs to know beforehand that the vote won't pass.
fn can_wait_for_result(step: &PlanStep) -> bool {
    let lacks_approvals = matches!(step.prospect, Prospect::NeedsMore { .. });

    step.consequences.is_some() && (lacks_approvals || is_objection(step))
}

/// What holds after a decision, as a table.
pub fn afterwards(names: &Names<'_>, list: &Afterwards) -> Text {
    // A version's name stays beside its digest, as long as that leaves the outcome this much room.
    const ROOM: usize = 36;
    let fits = list
        .rows
        .iter()
        .all(|row| display_width(&escaped(&row.what)) + ROOM <= layout::width());
    let what = if fits {
        Column::fixed("")
    } else {
        Column::wrapped("")
    };

    let mut table = Table::new([Column::fixed(""), what, Column::wrapped("")]);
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
    if let Some(others) = list.others(names) {
        // It is indented as a row without a mark is.
        text.hanging("   ", Text::of(others));
    }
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

/// The other open votes for which a row is not enough: those with a warning or a hint, and stops, which need a reason.
fn other_votes<'a>(worded: &WordedPlan, state: &'a State) -> Vec<&'a ProposalState> {
    let warned = BTreeSet::from_iter(worded.warnings.iter().filter_map(|it| it.vote));
    let open = state.proposals.open().filter(|vote| {
        warned.contains(&vote.id)
            || worded.hints_about(Some(vote.id)).next().is_some()
            || (vote.content.action.grants().is_none()
                && worded.afterwards.row_of(vote.id).is_some())
    });
    open.collect()
}

/// Another vote's effect, its proposer's words, and its warnings and commands.
fn entry(worded: &WordedPlan, names: &Names<'_>, vote: &ProposalState) -> Text {
    let subject = vote.content.action.subject();
    let mut text = Text::of(named_effect_of(names, vote, Detail::Brief));
    text.append(quotes::proposer(
        names,
        subject,
        &VoteBrief::of(vote),
        Detail::Brief,
    ));

    if let Some(outlook) = worded
        .afterwards
        .row_of(vote.id)
        .and_then(|row| row.outlook.as_ref())
    {
        text.warning(escaped(&capitalized(outlook)) + ".");
    }
    for warning in worded.warnings.iter().filter(|it| it.vote == Some(vote.id)) {
        text.warning(escaped(&warning.text));
    }
    for hint in worded.hints_about(Some(vote.id)) {
        text.indented(Text::of(escaped(hint)));
    }
    text
}
