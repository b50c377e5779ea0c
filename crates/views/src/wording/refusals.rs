//! Sentences and commands about recently refused requests. The names and contexts come from callers, so they are
//! untrusted.

use super::names::Names;
use crate::layout::{self, shell_word};
use crate::model::refusals::{RefusedRequests, Remedy};
use althing::State;
use althing::internal::records::DeniedAttempts;

pub fn heading() -> String {
    format!("Refused in the last {} days", DeniedAttempts::DAYS)
}

/// The subject and context of a refused request: `fraud, environment=prod`.
pub fn request(state: &State, refusal: &RefusedRequests) -> String {
    let name = layout::name(state, &refusal.subject);
    match refusal.context.as_ref().filter(|it| !it.is_empty()) {
        Some(context) => format!("{name}, {}", layout::context(context)),
        None => name,
    }
}

pub fn how_often(refusal: &RefusedRequests) -> String {
    match refusal.count {
        1 => "1 time".to_owned(),
        count => format!("{count} times"),
    }
}

/// Explains a refusal that is due to more than a missing grant.
pub fn remarks(names: &Names<'_>, refusal: &RefusedRequests) -> Vec<String> {
    let state = names.state();
    let mut remarks = Vec::new();
    let revocation = refusal.revoked_by.and_then(|id| state.proposals.get(id));
    if let Some(vote) = revocation
        && let (Some(end), Some((_, terms))) = (&vote.ended, vote.content.action.revokes())
    {
        // The grant may have been for another version than the refused one.
        let what = terms
            .grant_id
            .map_or_else(|| "it".to_owned(), |id| names.the_grant(id));
        remarks.push(format!(
            "The group revoked {what} on {}.",
            names.moment(end.at)
        ));
    }
    if !refusal.unstated.is_empty() {
        let keys = refusal.unstated.join(", ");
        remarks.push(format!(
            "A grant may cover it already, but the caller did not state: {keys}."
        ));
    }

    let obstacle = match refusal.remedy {
        Remedy::Blocked => "It is blocked here, and would stay so with a new grant.",
        Remedy::Frozen => "It is frozen, and would stay so with a new grant.",
        Remedy::Stopped => "A stop that is not in the ledger denies it here.",
        Remedy::NotYetValid => "Its grant has not started yet.",
        Remedy::Rejected => "The vote that would allow it is not going to pass.",
        Remedy::Vote(_) => "An open vote would allow it.",
        Remedy::Propose(_) | Remedy::Unknown => return remarks,
    };
    remarks.push(obstacle.to_owned());
    remarks
}

/// The command that proposes a model's first grant, or shows the vote that would. It is safe to paste into a POSIX shell.
pub fn command(state: &State, refusal: &RefusedRequests) -> Option<String> {
    let limits = match &refusal.remedy {
        Remedy::Propose(limits) => limits,
        Remedy::Vote(id) => {
            return Some(format!("althing proposal show {}", layout::id(state, *id)));
        }
        _ => return None,
    };

    let name = layout::argument(state, &refusal.subject);
    let mut command = format!("althing propose authorize-model {name}");
    command.extend(limits.iter().map(|limit| scope_option(limit)));
    // People paste the command unchanged, so it needs a real title and a duration.
    Some(command + " --duration 90d --title 'Allow a refused request'")
}

/// A `KEY=VALUE` limit as an option to append to a command.
pub(super) fn scope_option(limit: &str) -> String {
    // A separate word that starts with a dash would be read as an option.
    let separator = if limit.starts_with('-') { '=' } else { ' ' };
    format!(" --scope{separator}{}", shell_word(limit))
}
