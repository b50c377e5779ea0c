//! One proposal in full: its effect, its votes, the rules' arithmetic and its files.

use althing::authorization::{Authorizer, VoteBrief};
use althing::model_files::ProposedFiles;
use althing::plan::{Consequences, past_of};
use althing::rules::state::ProposalState;
use althing::values::slug::Slug;
use althing::{Decision, NodeId, State};
use althing_views::SettledState;
use althing_views::layout::{self, Column, Table, Text, bold, escaped, fields, plural};
use althing_views::model::outcome::Outcome;
use althing_views::proposals::ProposalView;
use althing_views::terminal::{self, Detail, quotes};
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

/// Each member's vote, followed by their reasons.
pub(super) fn ballots(view: &ProposalView) -> Text {
    let mut table = Table::new([
        Column::fixed("member"),
        Column::number("weight"),
        Column::fixed("vote"),
        Column::wrapped("note"),
    ]);
    let mut reasons = Text::new();
    for vote in &view.votes {
        let silent = if vote.is_awaited { "not yet" } else { "none" };
        table.row([
            escaped(&vote.voter.name),
            vote.weight.to_string(),
            vote.decision.map_or(silent, Decision::name).to_owned(),
            vote.remark.unwrap_or_default().to_owned(),
        ]);
        if let Some(reason) = vote.rationale.as_ref().filter(|it| !it.trim().is_empty()) {
            reasons.quote(&vote.voter.name, reason);
        }
    }

    let mut text = Text::new();
    text.table(table).append(reasons);
    text
}

/// Each condition of an open vote, with its count so far.
fn requirements(state: &State, vote: &ProposalState) -> Text {
    let tally = state.tally(vote);
    let rules = progress::rules_of(state, vote);
    // A role counts only if the member had it at the opening and still has it.
    let holds = |node: NodeId, role: &Slug| {
        let then = vote.electorate.get(&node);
        let now = state.members.get(node);
        then.is_some_and(|it| it.roles.contains(role))
            && now.is_some_and(|it| it.roles.contains(role))
    };

    let mut table = Table::new([
        Column::wrapped("to pass, it needs approval by"),
        Column::fixed("so far"),
        Column::fixed("requirement"),
    ]);
    for rule in &rules {
        let name = rule.requirement.as_ref().map_or("", Slug::as_str);
        let mut row = |condition: String, count: String| {
            table.row([condition, count, name.to_owned()]);
        };
        if let Some(share) = rule.weight {
            let count = format!("{} of {}", tally.approve, tally.total);
            row(format!("{} of the weight", share.in_words()), count);
        }
        if let Some(share) = rule.assent {
            let count = format!("{} of {}", tally.approve, tally.approve + tally.reject);
            row(
                format!("{} of those who approve or reject", share.in_words()),
                count,
            );
        }
        if let needed @ 1.. = rule.approvers.min(vote.electorate.len()) {
            row(plural(needed, "member"), tally.approving.len().to_string());
        }
        for (role, needed) in &rule.roles {
            let count = tally
                .approving
                .iter()
                .filter(|it| holds(**it, role))
                .count();
            row(
                format!("{} with the role {role}", plural(*needed, "member")),
                count.to_string(),
            );
        }
    }

    let mut text = Text::new();
    text.table(table);
    if let Some(note) = progress::total_note(state, vote, tally.total) {
        text.line(note);
    }
    if rules.iter().any(|rule| rule.runs_in_full) {
        text.line("The policy allows no decision before the deadline.");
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
