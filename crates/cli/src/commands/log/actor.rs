//! Resolves the member named by `log --actor` or `replay --without`.

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::resolve;
use crate::session::{CliSession, PastArgs, each_line};
use althing::chain::line::Line;
use althing::values::slug::Slug;
use althing::{Entry, Event, NodeId};
use althing_hosting::internal::codes;
use althing_views::moment::MomentViews as _;

/// The id of the only member that ever had this name, so that a filter also finds its entries under other names. An id
/// or id prefix is returned as it is.
///
/// This reads the entries directly instead of replaying them, because the log also shows ledgers that break the rules.
pub fn id_of(text: &str, session: &CliSession) -> Result<String, CliError> {
    let mut names = Vec::new();
    each_line(&session.reader()?, |raw| {
        let line = Line::decode(raw).ok();
        if let Some(entry) = line.and_then(|line| Entry::read(&line).ok()) {
            names.extend(names_given(&entry.event));
        }
        Ok(true)
    })?;
    // A decision at a deadline is not among the entries until the host has written it.
    if let Ok(present) = session.state(PastArgs::default()) {
        let state = present.settled();
        let members = state.members.ever();
        names.extend(members.map(|(id, member)| (id, member.name.clone())));
    }

    let has_name = |name: &Slug| name.as_str().eq_ignore_ascii_case(text);
    let mut holders = Vec::new();
    for (member, name) in &names {
        if has_name(name) && !holders.contains(member) {
            holders.push(*member);
        }
    }
    match holders[..] {
        [] => {}
        [only] => return Ok(only.to_string()),
        _ => return Err(reused_name(text, &holders)),
    }

    if names
        .iter()
        .any(|(member, _)| resolve::starts_id(text, *member))
    {
        return Ok(text.to_owned());
    }

    let message = format!("no member has ever had the name, id or id prefix \"{text}\"");
    Err(
        CliError::new(ExitReason::Refused, codes::MEMBER_UNKNOWN, message)
            .hint("`althing members` shows the members"),
    )
}

fn reused_name(name: &str, holders: &[NodeId]) -> CliError {
    let ids = Vec::from_iter(holders.iter().map(NodeId::short)).join(", then ");
    let message = format!(
        "{} members have had the name \"{name}\": first {ids}",
        holders.len()
    );
    CliError::new(ExitReason::Refused, "member.ambiguous", message)
        .hint("give the id of the one that you mean")
}

fn names_given(event: &Event) -> Vec<(NodeId, Slug)> {
    match event {
        Event::LedgerCreated(genesis) => {
            let founders = genesis.statement.content().founders.iter();
            Vec::from_iter(founders.map(|founder| (founder.node(), founder.name.clone())))
        }
        Event::NodeAdded { member, .. } => vec![(member.keys.node, member.name.clone())],
        Event::NodeChanged { change, .. } => {
            Vec::from_iter(change.name.clone().map(|name| (change.node, name)))
        }
        _ => Vec::new(),
    }
}
