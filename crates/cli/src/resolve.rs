//! From what a user types to the id that is meant: whole, by a unique prefix, or by name.

use super::error::CliError;
use super::exit::ExitReason;
use super::style::escaped;
use althing::rules::State;
use althing::rules::state::ProposalState;
use althing::values::id::{GrantId, NodeId};
use althing::{GrantKind, SubjectName};

/// The proposal whose id starts with `text`, or the one that is open on this subject.
pub fn proposal<'a>(state: &'a State, text: &str) -> Result<&'a ProposalState, CliError> {
    let name = text.parse::<SubjectName>().ok();
    let subjects = name.map(|name| {
        [GrantKind::Model, GrantKind::Agent].map(|kind| name.subject(kind).to_string())
    });
    let is_meant = |subject: String| {
        subject == text || subjects.iter().flatten().any(|meant| *meant == subject)
    };
    let is_about = |it: &&ProposalState| it.content.action.subject().is_some_and(is_meant);
    let mut matching: Vec<_> = state.proposals.with_id_prefix(text).collect();
    matching.extend(state.proposals.open().filter(is_about));
    matching.sort_by_key(|it| it.entry);
    matching.dedup_by_key(|it| it.entry);
    unique("proposal", text, matching, |it| it.id.to_string())
        .map_err(|failure| failure.hint("`althing proposal list` shows them"))
}

/// The grant whose id starts with `text`.
pub fn grant(state: &State, text: &str) -> Result<GrantId, CliError> {
    let ids = state.proposals.with_id_prefix(text).map(|vote| vote.id);
    let matching = ids.filter(|id| state.grants.get(*id).is_some());
    unique("grant", text, matching.collect(), GrantId::to_string)
        .map_err(|failure| failure.hint("`althing grants` shows them"))
}

/// Finds the member with this name, or the current or former member whose id starts with `text`.
pub fn member(state: &State, text: &str) -> Result<NodeId, CliError> {
    if let Some((node, _)) = state.members.named(text) {
        return Ok(node);
    }
    let matching = state.members.ever().filter(|(node, member)| {
        let did = node.to_string();
        let hash = did.rsplit(':').next().unwrap_or_default();
        did.starts_with(text) || hash.starts_with(text) || member.name.as_str() == text
    });
    let matching = matching.map(|(node, _)| node).collect();
    unique("member", text, matching, NodeId::to_string)
        .map_err(|failure| failure.hint("`althing members` shows the members"))
}

fn unique<T>(
    what: &str,
    text: &str,
    mut matching: Vec<T>,
    describe: impl Fn(&T) -> String,
) -> Result<T, CliError> {
    let found = matching.len();
    let text = escaped(text);
    let (code, message) = match matching.pop() {
        Some(only) if found == 1 && !text.is_empty() => return Ok(only),
        Some(last) => {
            let some = matching.iter().chain([&last]).take(5).map(describe);
            let more = if found > 5 { ", …" } else { "" };
            let ids = Vec::from_iter(some).join(", ");
            (
                "ambiguous",
                format!("{found} {what}s match \"{text}\": {ids}{more}"),
            )
        }
        None => {
            let message = format!("no {what} has the name, id or id prefix \"{text}\"");
            ("unknown", message)
        }
    };
    Err(CliError::new(
        ExitReason::Refused,
        format!("{what}.{code}"),
        message,
    ))
}
