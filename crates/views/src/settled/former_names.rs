//! What members were called when they voted.
//!
//! When a seat changes hands, it gets a new name and a new key but keeps its id. Showing today's name would credit the
//! successor with the predecessor's votes.

use althing::rules::state::ProposalState;
use althing::{Action, NodeId, ProposalKind, State};

/// The names that members have given up.
#[derive(Debug, Clone, Default)]
pub(crate) struct FormerNames(Vec<FormerName>);

#[derive(Debug, Clone)]
struct FormerName {
    member: NodeId,
    name: String,
    /// The entry number of the decision that changed the name.
    until: u64,
}

impl FormerNames {
    /// The former names in the ledger.
    pub(crate) fn of(state: &State) -> Self {
        let mut changes = state.proposals.of_kinds(&[ProposalKind::ChangeNode]);
        changes.sort_by_key(|vote| vote.ended.as_ref().map(|end| end.entry));

        let mut names = Self::default();
        for vote in changes {
            if let (Action::ChangeNode(change), Some(name), Some(end)) =
                (&vote.content.action, vote.former_name(), &vote.ended)
            {
                names.push(change.node, name.to_owned(), end.entry);
            }
        }
        names
    }

    /// Adds a former name. Names must be added in the order in which they were given up.
    pub(crate) fn push(&mut self, member: NodeId, name: String, until: u64) {
        self.0.push(FormerName {
            member,
            name,
            until,
        });
    }

    /// A member's name at an entry, if that has changed since.
    pub(crate) fn at(&self, member: NodeId, entry: u64) -> Option<&str> {
        let mut names = self.0.iter();
        let former = names.find(|it| it.member == member && it.until > entry)?;
        Some(&former.name)
    }

    /// A member's name when they voted, or when the vote ended if they didn't vote. `None` if it has not changed since.
    pub(crate) fn in_vote(&self, member: NodeId, vote: &ProposalState) -> Option<&str> {
        let elector = vote.electorate.get(&member)?;
        let entry = match elector.vote.as_ref().or(elector.late_vote.as_ref()) {
            Some(cast) => cast.entry,
            // The decision itself may be the one that changed the name.
            None => vote.ended.as_ref()?.entry - 1,
        };
        self.at(member, entry)
    }
}
