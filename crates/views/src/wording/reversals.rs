//! Sentences about a vote that undoes another.

use super::names::Names;
use super::words::capitalized;

use crate::layout;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, State};

/// Warns that passing a vote would undo `decision`, which has passed or is expected to.
pub(super) fn would_undo(decision: &ProposalState) -> String {
    let noun = match decision.content.action.revokes() {
        Some(_) => "revocation",
        None => "decision",
    };
    format!("It would undo the {noun} {}.", decision.id.short())
}

/// Warns the signer of a plan that the vote `other` undoes, or may undo, the plan's decision. An open vote on a grant
/// needs no sentence, here or in [`undoes`], because the plan lists it. `vote` is what the sentence calls it.
pub(super) fn undone_by(names: &Names<'_>, vote: &str, other: &ProposalState) -> Option<String> {
    let opening = capitalized(vote);
    Some(match (other.content.action.grants(), &other.ended) {
        (Some(_), Some(_)) => format!(
            "{opening} has passed meanwhile, and goes on allowing what this replaces. To end that too, revoke the {} {}.",
            names.grant_noun(),
            other.id.short()
        ),
        (Some(_), None) => return None,
        (None, _) => format!(
            "{opening} also changes {}, and stays open. If it passes, it overwrites this.",
            changed(names, other)
        ),
    })
}

/// Warns the signer of a plan that the plan's decision undoes, or may undo, the vote `other`.
pub(super) fn undoes(names: &Names<'_>, vote: &str, other: &ProposalState) -> Option<String> {
    let opening = capitalized(vote);
    Some(match (other.content.action.grants(), &other.ended) {
        (Some(_), Some(_)) => format!("This allows again what {vote} has replaced."),
        (Some(_), None) => return None,
        (None, Some(_)) => format!(
            "{opening} has changed {} since this was proposed. This overwrites that change.",
            changed(names, other)
        ),
        (None, None) => format!(
            "{opening} also changes {}. If it passes first, this overwrites it.",
            changed(names, other)
        ),
    })
}

/// Names what a vote on the members or the policy changes, such as "the keys of bea" or "the policy".
pub(crate) fn changed(names: &Names<'_>, vote: &ProposalState) -> String {
    match &vote.content.action {
        Action::ChangeNode(change) => format!("the details of {}", names.person(change.node)),
        Action::ReplaceKey { keys } => format!("the keys of {}", names.person(keys.node)),
        _ => "the policy".to_owned(),
    }
}

/// What a vote on a grant allows.
pub(crate) fn allowed(names: &Names<'_>, vote: &ProposalState) -> String {
    match vote.content.action.grants() {
        Some((_, terms)) if names.is_for_terminal() => names.terminal_grant(terms),
        _ => names.vote(vote),
    }
}

/// The command that proposes to revoke one grant.
pub(crate) fn revoke_command(state: &State, id: GrantId) -> Option<String> {
    let grant = state.grants.get(id)?;
    Some(format!(
        "althing propose revoke-{} {} --grant {} --title TEXT --approve",
        grant.kind,
        layout::argument(state, &grant.terms.subject),
        layout::id(state, id)
    ))
}
