//! The two tables of a vote: who voted how, and what the rules require.

use crate::layout::{Column, Table, Text, escaped, plural};
use crate::proposals::ProposalView;
use crate::wording::thresholds;
use althing::rules::state::ProposalState;
use althing::values::slug::Slug;
use althing::{Decision, NodeId, State};

/// Each member's vote, followed by their reasons.
pub fn ballots(view: &ProposalView) -> Text {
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
            vote.side().map_or(silent, Decision::name).to_owned(),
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

/// Each condition of a vote, with its count in `state`. For a vote that has ended, pass the state just before its end.
pub fn requirements(state: &State, vote: &ProposalState) -> Text {
    let (needs, has) = match vote.ended {
        Some(_) => ("it needed approval by", "it had"),
        None => ("to pass, it needs approval by", "so far"),
    };
    let vote = state.proposals.get(vote.id).unwrap_or(vote);
    let tally = state.tally(vote);
    let rules = thresholds::rules_of(state, vote);
    // A role counts only if the member had it at the opening and still has it.
    let holds = |node: NodeId, role: &Slug| {
        let then = vote.electorate.get(&node);
        let now = state.members.get(node);
        then.is_some_and(|it| it.roles.contains(role))
            && now.is_some_and(|it| it.roles.contains(role))
    };

    let mut table = Table::new([
        Column::wrapped(needs),
        Column::fixed(has),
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
    if let Some(note) = thresholds::total_note(state, vote, tally.total) {
        text.line(note);
    }
    if rules.iter().any(|rule| rule.runs_in_full) {
        text.line("The policy allows no decision before the deadline.");
    }
    text
}
