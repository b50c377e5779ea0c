//! One proposal in full: its effect, its votes, the rules' arithmetic and its files.

use althing::authorization::{Authorizer, VoteBrief};
use althing::model_files::ProposedFiles;
use althing::plan::{Consequences, past_of};
use althing::rules::state::ProposalState;
use althing_views::SettledState;
use althing_views::layout::{self, Text, bold, escaped, fields};
use althing_views::model::outcome::Outcome;
use althing_views::proposals::ProposalView;
use althing_views::terminal::{self, Detail, ballots, quotes, requirements};
use althing_views::wording::afterwards::Afterwards;
use althing_views::wording::names::Names;
use althing_views::wording::warnings::revived;
use althing_views::wording::words::capitalized;
use althing_views::wording::{consequences, model_files, progress};

pub(super) fn text(
    state: &SettledState<'_>,
    vote: &ProposalState,
    view: &ProposalView,
    files: &ProposedFiles,
    local: Option<&Authorizer>,
) -> Text {
    let names = Names::of(state).for_terminal();
    let action = &vote.content.action;
    let brief = VoteBrief::of(vote);

    let mut text = Text::of(bold(&terminal::effect_of(state, vote, Detail::Full)));
    text.append(quotes::proposer(
        &names,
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
        let needs = escaped(&progress::needs(state, &names, vote));
        text.line(format!("Open until {deadline}. {needs}"));
        if let Some(sooner) = terminal::passes_now(state, &names, vote) {
            text.line(escaped(&sooner));
        }
        text.gap().append(ballots(view));
        text.gap().append(requirements(state, vote));
    }

    text.gap();
    for model in &files.files {
        if let Some(changes) = model_files::changes(state, action, Some(vote), model) {
            text.line(escaped(&changes));
        }
    }
    text.gap().append(terminal::all_files(action, &files.files));
    text.gap().append(warnings(state, &names, vote, local));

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

fn warnings(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    local: Option<&Authorizer>,
) -> Text {
    let (action, parameters) = (&vote.content.action, &vote.content.parameters);
    let mut text = Text::new();
    let mut sentences = Vec::from_iter(consequences::of_failure(state, names, vote, state.at));
    if vote.ended.is_none() {
        let found = Consequences::of_vote(state, vote, local, state.at);
        let mut list = Afterwards::default();
        list.add(names, action, &found, false, state.at);
        if action.grants().is_some() && list.rows.len() > 1 {
            text.line("If it passes:")
                .indented(terminal::afterwards(&list));
        }
        for earlier in past_of(state, action) {
            text.append(quotes::past(names, action, &earlier));
        }
        if let Some((_, terms)) = action.grants() {
            sentences.extend(revived(state, names, terms));
        }
        sentences.extend(consequences::of_vote(state, names, local, vote, state.at));
    }
    for sentence in sentences {
        text.warning(escaped(&sentence));
    }
    if vote.ended.is_none() {
        let if_rejected = consequences::of_rejecting(state, names, action, parameters, state.at);
        text.line(escaped(&if_rejected));
    }
    text
}
