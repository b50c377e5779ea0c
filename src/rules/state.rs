//! The state of a group: what its history comes to.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use indexmap::IndexMap;
use serde::{Serialize, Serializer};

use super::due::due;
use super::event::Consensus;
use super::evidence::EvidencePlace;
use super::grants::Grants;
use super::members::Members;
use super::policy::{Constitution, Policy, Rule};
use super::preview::Preview;
pub use super::proposals::Proposals;
use super::statement::{Signed, Statement};
use super::statements::{Ballot, Founding, Host, Proposal, RecordsAnchor};
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId, ProposalId};
use crate::values::label::Name;
use crate::values::slug::Slug;
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};
use crate::values::weight::Weight;

/// Everything that the rules know of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct State {
    /// The four rules that it lives under.
    #[serde(skip)]
    pub constitution: Constitution,
    /// The number of entries that it comes from.
    pub entries: u64,
    /// The members' contradictions.
    pub evidence: Vec<FoundEvidence>,
    /// The grants and freezes.
    pub grants: Arc<Grants>,
    /// The member that writes the ledger.
    pub host: Host,
    /// The ledger's id.
    pub ledger: LedgerId,
    /// The members.
    pub members: Members,
    /// The group's name for itself.
    pub name: Name,
    /// The time of the last entry.
    pub now: Timestamp,
    /// The policy in force.
    pub policy: Policy,
    /// The proposals.
    pub proposals: Proposals,
    /// The last head of each member's logs, by member and name.
    pub records: BTreeMap<NodeId, BTreeMap<Slug, RecordsAnchor>>,
    /// The number of the present host: 0 for the first, and more for each one after it.
    pub term: u64,
    /// The hosts before this one, by their terms.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) former_hosts: BTreeMap<u64, NodeId>,
}

/// A member's contradiction, which people judge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FoundEvidence {
    /// When it was recorded.
    pub at: Timestamp,
    /// The entry that keeps both statements.
    pub entry: u64,
    /// The member.
    pub node: NodeId,
    /// The place in which it said two things.
    pub place: EvidencePlace,
}

/// A proposal and its votes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ProposalState {
    /// The proposal's id.
    pub id: ProposalId,
    /// The hash of its statement, which ballots name.
    pub hash: Digest,
    /// The proposal, which the hash stands for.
    #[serde(skip)]
    pub content: Proposal,
    /// The entry that opened it.
    pub entry: u64,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// The first instant at which no ballot is taken.
    pub deadline: Timestamp,
    /// The rules at its opening.
    pub rules: Vec<Rule>,
    /// The members at its opening, with the votes that they cast since.
    pub electorate: IndexMap<NodeId, Elector>,
    /// Its place in the life of a proposal.
    pub status: ProposalStatus,
    /// The end of the vote.
    pub ended: Option<VoteEnd>,
}

/// The end of a vote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VoteEnd {
    /// When.
    pub at: Timestamp,
    /// The entry that ended it.
    pub entry: u64,
    /// The count, where it was decided.
    pub decision: Option<Consensus>,
    /// The stable code of what stood in the way, where the decision could not be carried out.
    pub failure: Option<String>,
    /// The action against the state of that moment: afterwards nobody could tell what it changed.
    #[serde(skip)]
    pub preview: Preview,
}

/// A member's place in an electorate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Elector {
    /// Its weight at the opening.
    pub weight: Weight,
    /// Its roles at the opening.
    pub roles: BTreeSet<Slug>,
    /// Its last vote before the decision.
    pub vote: Option<CastVote>,
    /// Its last vote after the decision, for the record (CON-10).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub late_vote: Option<CastVote>,
}

impl Elector {
    /// Its last vote, whether it had an effect or not.
    #[must_use]
    pub const fn last_vote(&self) -> Option<&CastVote> {
        match &self.late_vote {
            Some(late) => Some(late),
            None => self.vote.as_ref(),
        }
    }
}

/// A member's last vote on a proposal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CastVote {
    /// The ballot.
    #[serde(serialize_with = "statement_hash")]
    pub ballot: Signed<Ballot>,
    /// The entry that recorded it.
    pub entry: u64,
    /// The number of times that the group had replaced the voter's keys.
    pub replacements: u32,
    /// True where the voter signed another one for the same instant: a rejection, until it votes again.
    pub is_contradicted: bool,
}

fn statement_hash<S: Serializer>(ballot: &Signed<Ballot>, out: S) -> Result<S::Ok, S::Error> {
    Digest::of(ballot.statement.as_str().as_bytes()).serialize(out)
}

named_enum! {
    /// The life of a proposal: open, or over.
    ProposalStatus, "open, passed, rejected, failed, withdrawn or superseded",
    {
        /// Open for votes.
        Open = "open",
        /// Decided and carried out.
        Passed = "passed",
        /// The requirements did not hold at the deadline.
        Rejected = "rejected",
        /// The requirements held, but it could not be carried out.
        Failed = "failed",
        /// Taken back by its proposer.
        Withdrawn = "withdrawn",
        /// Ended by a later decision.
        Superseded = "superseded",
    }
}

impl State {
    /// The state of a group that was founded at `at`.
    #[must_use]
    pub fn founded(
        founding: &Statement<Founding>,
        at: Timestamp,
        constitution: Constitution,
    ) -> Self {
        let content = founding.content().clone();
        let mut members = Members::default();
        for founder in content.founders {
            members.admit(founder, at);
        }
        Self {
            constitution,
            entries: 1,
            evidence: Vec::new(),
            grants: Arc::default(),
            host: content.host,
            ledger: LedgerId::of_founding(founding.as_str()),
            members,
            name: content.name,
            now: at,
            policy: content.policy,
            proposals: Proposals::default(),
            records: BTreeMap::new(),
            term: 0,
            former_hosts: BTreeMap::new(),
        }
    }

    /// The member that wrote the ledger in a term.
    #[must_use]
    pub fn host_of(&self, term: u64) -> Option<NodeId> {
        let former = self.former_hosts.get(&term).copied();
        former.or((term == self.term).then_some(self.host.node))
    }

    /// The state once all that is due at or before `at` has happened (CON-13): every question about a time is answered
    /// from this one.
    #[must_use]
    pub fn settled(&self, at: Timestamp) -> Cow<'_, Self> {
        let mut state = Cow::Borrowed(self);
        while let Some(next) = due(&state, at) {
            state.to_mut().apply(next.at, &next.event);
        }
        state
    }

    /// The rules and the deadline of a proposal that is opened at `at`.
    pub(super) fn terms_of_vote(
        &self,
        proposal: &Proposal,
        at: Timestamp,
    ) -> (Vec<Rule>, Timestamp) {
        let rules = self.constitution.rules(&self.policy, &proposal.action);
        let voting = rules.iter().map(|rule| rule.voting).max();
        let deadline = at.saturating_add(voting.unwrap_or(Seconds::ZERO));
        (rules, deadline)
    }
}
