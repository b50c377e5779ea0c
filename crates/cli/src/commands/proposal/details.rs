//! One proposal in full: its effect, its votes, the rules' arithmetic and its files.

use althing::authorization::VoteBrief;
use althing::internal::artifacts::ProposedFiles;
use althing::internal::stale::is_for_one_grant;
use althing::plan::Consequences;
use althing::rules::state::ProposalState;
use althing_views::SettledState;
use althing_views::layout::{self, Text, bold, escaped, fields};
use althing_views::model::outcome::Outcome;
use althing_views::model::stopped_work::{LedgerOnly, WorkInUse};
use althing_views::model::vote_state::VoteState;
use althing_views::proposals::ProposalView;
use althing_views::terminal::{self, Detail, ballots, quotes, requirements};
use althing_views::wording::afterwards::Afterwards;
use althing_views::wording::names::Names;
use althing_views::wording::warnings::Warnings;
use althing_views::wording::words::capitalized;
use althing_views::wording::{consequences, model_files, progress};

/// `found` is what follows if the vote passes, while it is open.
pub(super) fn text(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    view: &ProposalView,
    files: &ProposedFiles,
    found: Option<&Consequences>,
    work: &dyn WorkInUse,
) -> Text {
    let action = &vote.content.action;
    let brief = VoteBrief::of(vote);

    let mut text = Text::of(bold(&terminal::named_effect_of(names, vote, Detail::Full)));
    text.append(quotes::proposer(
        names,
        action.subject(),
        &brief,
        Detail::Full,
    ));
    text.append(quotes::facts(&vote.content.parameters));
    if !action.is_stop() {
        text.gap()
            .table(terminal::changes(&view.summary.preview.changes));
    }

    text.gap();
    if vote.ended.is_some() {
        text.append(ending(view)).gap().append(ballots(view));
    } else {
        let deadline = layout::time(vote.deadline);
        let needs = escaped(&progress::needs(state, names, vote));
        text.line(format!("Open until {deadline}. {needs}"));
        if let Some(sooner) = progress::passes_now(state, names, vote) {
            text.line(escaped(&sooner));
        }
        text.gap().append(ballots(view));
        text.gap().append(requirements(state, vote));
    }

    text.gap();
    for model in &files.files {
        if let Some(changes) = model_files::changes(names, action, Some(vote), model) {
            text.line(escaped(&changes));
        }
    }
    text.gap().append(terminal::all_files(action, &files.files));
    text.gap().append(warnings(state, names, vote, found, work));
    if VoteState::of(state, vote).is_waiting() {
        let id = layout::id(state, vote.id);
        text.gap()
            .line(format!("To approve it: althing vote {id} approve"));
    }

    let mut record = vec![
        ("proposal", vote.id.to_string()),
        ("kind", action.kind().to_string()),
    ];
    record.extend(action.subject().map(|it| ("subject", escaped(&it))));
    record.push(("opened", layout::time(vote.opened_at)));
    text.gap().append(fields(&record));
    text
}

/// How a vote ended, and why.
pub(super) fn ending(view: &ProposalView) -> Text {
    let mut text = Text::new();
    let Some(end) = &view.ended else {
        return text;
    };
    let outcome = capitalized(Outcome::of_summary(&view.summary).name());
    let by = match end.superseded_by {
        Some(later) => format!(" by {}", later.short()),
        None => String::new(),
    };
    text.line(format!("{outcome}{by} on {}.", layout::time(end.at)));
    for reason in &end.reasons {
        text.line(escaped(reason));
    }
    text
}

/// What follows from a vote, or from its failure.
pub(super) fn consequences(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    found: Option<&Consequences>,
) -> Vec<String> {
    let Some(found) = found else {
        return Vec::from_iter(consequences::of_failure(state, names, vote, state.at));
    };
    let mut sentences = Warnings::of_forecast(state, names, vote, found, &LedgerOnly).texts();
    sentences.extend(consequences::of_rejecting(state, names, vote, state.at));
    sentences
}

/// Lays out the [`consequences`].
fn warnings(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    found: Option<&Consequences>,
    work: &dyn WorkInUse,
) -> Text {
    let action = &vote.content.action;
    let mut text = Text::new();
    let Some(found) = found else {
        if let Some(sentence) = consequences::of_failure(state, names, vote, state.at) {
            text.warning(escaped(&sentence));
        }
        return text;
    };

    let mut changes = Afterwards::default();
    changes.add(names, action, found, false, state.at);
    if changes.has_other_grants() && (action.grants().is_some() || is_for_one_grant(action)) {
        text.line("If it passes:")
            .indented(terminal::afterwards(names, &changes));
    }

    let list = Warnings::of_forecast(state, names, vote, found, work);
    text.append(terminal::warnings(state, names, action, list.iter()));
    if let Some(surprise) = consequences::of_rejecting(state, names, vote, state.at) {
        text.line(escaped(&surprise));
    }
    text
}
