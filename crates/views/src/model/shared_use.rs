//! What the members have reported of the grants that they use.

use althing::{NodeId, Timestamp};

/// A member that reports using a grant. Nobody can verify that, so every claim is shown with its member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Claim {
    pub member: NodeId,
    /// The date of the member's list, if that is too old to speak for the present.
    pub as_of: Option<Timestamp>,
}

impl Claim {
    /// Adds the claim to a list that has each member once, with its latest claim.
    pub fn add_to(self, claims: &mut Vec<Self>) {
        match claims.iter_mut().find(|it| it.member == self.member) {
            Some(known) => known.as_of = known.as_of.zip(self.as_of).map(|(a, b)| a.max(b)),
            None => claims.push(self),
        }
    }
}

/// Whose use the lists cover. A member with neither a server nor an enrolment is in neither list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Coverage {
    /// The members all of whose installations have a recent and whole list.
    pub known: Vec<NodeId>,
    pub unknown: Vec<NodeId>,
}
