//! Filters for ledger entries.

use althing::rules::event::OPERATIONS;
use althing::values::time::TypedTimeError;
use althing::{Entry, Event, Founder, NodeId, State, Timestamp};

/// Conditions on entries. The default matches every entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EntryFilter {
    /// One of these operations; any operation if the list is empty.
    pub operations: Vec<String>,
    /// About the proposal with this id prefix.
    pub proposal: Option<String>,
    /// By or about the member with this name or id prefix (with or without `did:pqaid:`).
    pub actor: Option<String>,
    /// At this time or later.
    pub since: Option<Timestamp>,
    /// Before this time.
    pub until: Option<Timestamp>,
}

/// The maximum length of a filter parameter's value.
const MAX_WANTED_BYTES: usize = 512;

/// Why a filter parameter is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FilterError {
    /// There is no such operation.
    #[error("expected an operation, such as vote_cast")]
    Operation,
    /// The text is not a valid time.
    #[error(transparent)]
    Time(#[from] TypedTimeError),
    /// The text is too long for a name or id.
    #[error("expected at most {MAX_WANTED_BYTES} bytes")]
    TooLong,
}

impl EntryFilter {
    /// Sets one parameter by name: `operation`, `proposal`, `actor`, `since` or `until`. Returns `false` for any other
    /// `name`.
    ///
    /// # Errors
    /// [`FilterError`] if `value` is invalid for that parameter.
    pub fn take(&mut self, name: &str, value: &str) -> Result<bool, FilterError> {
        if value.len() > MAX_WANTED_BYTES {
            return Err(FilterError::TooLong);
        }
        match name {
            "operation" if !OPERATIONS.contains(&value) => return Err(FilterError::Operation),
            "operation" if self.operations.iter().any(|it| it == value) => {}
            "operation" => self.operations.push(value.to_owned()),
            "proposal" => self.proposal = Some(value.to_owned()),
            "actor" => self.actor = Some(value.to_owned()),
            "since" => self.since = Some(Timestamp::parse_typed(value)?),
            "until" => self.until = Some(Timestamp::parse_typed(value)?),
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// The filter as named parameters, from which [`take`](Self::take) rebuilds it.
    #[must_use]
    pub fn parts(&self) -> Vec<(&'static str, String)> {
        let operations = (self.operations.iter()).map(|it| ("operation", it.clone()));
        let proposal = self.proposal.iter().map(|it| ("proposal", it.clone()));
        let actor = self.actor.iter().map(|it| ("actor", it.clone()));
        let since = self.since.iter().map(|it| ("since", it.to_string()));
        let until = self.until.iter().map(|it| ("until", it.to_string()));
        let parts = operations.chain(proposal).chain(actor);
        parts.chain(since).chain(until).collect()
    }

    /// Returns whether an entry matches. `state` supplies the members' names.
    #[must_use]
    pub fn wants(&self, entry: &Entry, state: &State) -> bool {
        let Entry {
            event, timestamp, ..
        } = entry;
        let operations = &self.operations;
        let proposal = event.proposal().map(|id| id.to_string());
        (operations.is_empty() || operations.iter().any(|it| it == event.operation()))
            && self.since.is_none_or(|since| *timestamp >= since)
            && self.until.is_none_or(|until| *timestamp < until)
            && self
                .proposal
                .as_ref()
                .is_none_or(|start| proposal.is_some_and(|proposal| proposal.starts_with(start)))
            && self.actor.as_ref().is_none_or(|wanted| {
                let mut nodes = nodes_of(event).into_iter();
                nodes.any(|node| is_meant(wanted, node, state))
            })
    }
}

/// The members that signed what an event records, or that it is about.
pub(super) fn nodes_of(event: &Event) -> Vec<NodeId> {
    match event {
        Event::LedgerCreated(genesis) => {
            let founders = genesis.statement.content().founders.iter();
            founders.map(Founder::node).collect()
        }
        Event::NodeAdded { member, .. } => vec![member.keys.node],
        Event::NodeChanged { change, .. } => vec![change.node],
        Event::NodeRemoved { node, .. } => vec![*node],
        Event::KeyReplaced { keys, .. } => vec![keys.node],
        _ => event.actor().into_iter().collect(),
    }
}

fn is_meant(wanted: &str, node: NodeId, state: &State) -> bool {
    let did = node.to_string();
    let hash = did.rsplit(':').next().unwrap_or_default();
    state.members.name_of(node).eq_ignore_ascii_case(wanted)
        || did.starts_with(wanted)
        || hash.starts_with(wanted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_is_what_its_parts_make_of_it() {
        let time = "2026-05-04T09:30:00.000000Z";
        let given = [
            ("operation", "vote_cast"),
            ("operation", "node_added"),
            ("proposal", "3f2a"),
            ("actor", "clinic"),
            ("since", time),
            ("until", time),
        ];
        let mut filter = EntryFilter::default();
        for (name, value) in given {
            assert_eq!(filter.take(name, value), Ok(true), "{name}");
        }
        let given = given.map(|(name, value)| (name, value.to_owned()));
        assert_eq!(filter.parts(), given);
        assert!(EntryFilter::default().parts().is_empty());
        assert_eq!(filter.take("limit", "7"), Ok(false));
    }

    #[test]
    fn what_can_not_be_looked_for_is_refused() {
        let long = "x".repeat(MAX_WANTED_BYTES + 1);
        for (name, value, error) in [
            ("operation", "vote_casted", FilterError::Operation),
            (
                "since",
                "yesterday",
                FilterError::Time(TypedTimeError::Unreadable),
            ),
            ("until", "", FilterError::Time(TypedTimeError::Unreadable)),
            ("actor", long.as_str(), FilterError::TooLong),
            ("proposal", long.as_str(), FilterError::TooLong),
        ] {
            let mut filter = EntryFilter::default();
            assert_eq!(filter.take(name, value), Err(error), "{name}={value}");
            assert_eq!(filter, EntryFilter::default());
        }
    }
}
