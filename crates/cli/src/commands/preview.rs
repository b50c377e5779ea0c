//! Plans and actions as text: what is signed is what is shown.

use super::proposal::{facts, file_lines};
use crate::style::{TextGrid, bold, escaped, escaped_lines};
use althing::plan::{PlanStep, Prospect, StatementDraft};
use althing::rules::preview::{Preview, PreviewedChange};
use althing::{Action, Decision, State};
use althing_views::wording::model_files;
use althing_views::wording::names::spelled_out;
use althing_views::wording::plan::WordedPlan;

/// An action in a sentence, with its table of changes and its warnings, below a heading.
pub fn text(heading: &str, action: &Action, state: &State) -> String {
    let preview = state.preview(action);
    format!(
        "{heading}\n{}{}\n",
        terms(&preview),
        lines("! ", &preview.warnings)
    )
}

/// A plan. Without `has_verdict`, it does not say what the vote still needs.
pub fn plan(worded: &WordedPlan, state: &State, has_verdict: bool) -> String {
    let steps = &worded.plan.steps;
    let mut text = String::from_iter(steps.iter().map(|step| signed_terms(step, state)));
    if steps.is_empty() {
        text += "It is stopped already.\n";
    }
    text += &file_lines(&model_files::first_lines(&worded.plan.model_files), "  ");
    text += &lines("  ", &worded.background);

    let is_late = steps.iter().any(|step| step.consequences.is_none());
    let decides = steps
        .iter()
        .all(|step| worded.plan.effective(step).prospect == Prospect::DecidesNow);
    if has_verdict || is_late || decides {
        text += &lines("", &worded.verdict);
    }
    // Until the decision gives it dates, a single change only repeats the terms.
    if decides {
        text += &lines("  ", &worded.changes);
    } else if worded.changes.len() > 1 {
        text += &format!("If it passes:\n{}", lines("  ", &worded.changes));
    }

    text += &lines("", &worded.also_signs);
    text += &lines("! ", &worded.warnings);
    text += &lines("  ", &worded.hints);
    text + "\n"
}

fn signed_terms(step: &PlanStep, state: &State) -> String {
    let heading = match (&step.draft, step.decision()) {
        (None, _) => "You have already approved this:",
        (Some(StatementDraft::Proposal { .. }), None) => "You propose this:",
        (Some(StatementDraft::Proposal { .. }), Some(_)) => "You propose and approve this:",
        (_, Some(Decision::Approve)) => "You approve this:",
        (_, Some(Decision::Reject)) => "You reject this:",
        (_, Some(Decision::Abstain)) => "You abstain on this:",
        (_, None) => "You are withdrawing:",
    };

    let vote = step
        .vote
        .as_ref()
        .and_then(|vote| state.proposals.get(vote.proposal));
    let mut preview = vote.map_or_else(
        || state.preview(&step.action),
        |vote| state.preview_of(vote),
    );
    // The plan lists the grants that a revocation ends, and a decided vote changes nothing more.
    if step.action.is_stop() || step.consequences.is_none() {
        preview.changes.clear();
    }
    let stated = vote
        .map(|vote| facts(&vote.content.parameters))
        .unwrap_or_default();
    format!("{heading}\n{}{stated}", terms(&preview))
}

fn terms(preview: &Preview) -> String {
    let sentence = format!("  {}\n", bold(&escaped(&spelled_out(&preview.sentence))));
    if preview.changes.is_empty() {
        return sentence;
    }
    format!("{sentence}\n{}", changes(&preview.changes))
}

/// Indenting keeps a member's line breaks from passing for lines of the plan.
fn lines(prefix: &str, sentences: &[String]) -> String {
    let line =
        |sentence: &String| format!("{prefix}{}\n", escaped_lines(sentence).join("\n    > "));
    sentences.iter().map(line).collect()
}

/// Changes as a table of today and after.
pub fn changes(changes: &[PreviewedChange]) -> String {
    let mut grid = TextGrid::new(&["", "today", "after"]);
    for change in changes {
        grid.row([&change.what, &change.today, &change.after].map(|text| escaped(text)));
    }
    let lines = grid.text();
    lines.lines().map(|line| format!("  {line}\n")).collect()
}
