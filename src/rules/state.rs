//! The state of a group, as derived from its history.
//!
//! A [`State`] begins with [`State::founded`], and [`State::apply`] advances it by one event. It describes the moment
//! of the last entry, so use [`State::settled`] to ask about a later time, when more deadlines may have passed.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use indexmap::IndexMap;
use serde::{Serialize, Serializer};

use super::event::Consensus;
use super::evidence::EvidencePlace;
use super::grants::Grants;
use super::machine::due::due;
use super::members::Members;
use super::paging::paged::Paged;
use super::policy::{Constitution, Policy, Rule};
use super::preview::Preview;
pub use super::proposals::Proposals;
use super::statement::{Signed, Statement};
use super::statements::{Ballot, Founding, Host, Proposal, RecordsAnchor};
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId, ProposalId};
use crate::values::key::Signature;
use crate::values::label::Name;
use crate::values::slug::Slug;
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};
use crate::values::weight::Weight;

/// A group's members, policy, proposals and grants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct State {
    /// The built-in rules.
    #[serde(skip)]
    pub constitution: Constitution,
    /// The number of entries that have been applied.
    pub entries: u64,
    /// The recorded equivocations.
    pub evidence: Vec<FoundEvidence>,
    /// The grants and freezes.
    pub grants: Arc<Grants>,
    /// The member that writes the ledger.
    pub host: Host,
    /// The ledger's id.
    pub ledger: LedgerId,
    /// The members.
    pub members: Members,
    /// The group's name.
    pub name: Name,
    /// The time of the last entry.
    pub now: Timestamp,
    /// The policy in force.
    pub policy: Policy,
    /// The proposals.
    pub proposals: Proposals,
    /// The latest anchor of each record log, by member and log name.
    pub records: BTreeMap<NodeId, BTreeMap<Slug, RecordsAnchor>>,
    /// The current host's term. It starts at 0 and increases with each failover.
    pub term: u64,
    /// The hosts before this one, by their terms.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) former_hosts: BTreeMap<u64, NodeId>,
}

/// A recorded equivocation. The members decide what to do about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FoundEvidence {
    /// When it was recorded.
    pub at: Timestamp,
    /// The entry that contains both statements.
    pub entry: u64,
    /// The member.
    pub node: NodeId,
    /// The slot in which the statements conflict.
    pub place: EvidencePlace,
}

/// A proposal and its votes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ProposalState {
    /// The proposal's id.
    pub id: ProposalId,
    /// The hash of its statement, which ballots refer to.
    pub hash: Digest,
    /// The signed content.
    #[serde(skip)]
    pub content: Proposal,
    /// The entry that opened it.
    pub entry: u64,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// When voting ends (exclusive).
    pub deadline: Timestamp,
    /// The rules that applied when it was opened.
    pub rules: Vec<Rule>,
    /// The members when it was opened, with their votes.
    pub electorate: IndexMap<NodeId, Elector>,
    /// Its status.
    pub status: ProposalStatus,
    /// How the vote ended, if it has.
    pub ended: Option<VoteEnd>,
}

/// The end of a vote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VoteEnd {
    /// When it ended.
    pub at: Timestamp,
    /// The entry that ended it.
    pub entry: u64,
    /// The tally, if the vote was decided.
    pub decision: Option<Consensus>,
    /// The stable code of the precondition that failed, if the decision could not be executed.
    pub failure: Option<String>,
    /// The preview against the state at that time, which can't be recomputed from a later state.
    #[serde(skip)]
    pub preview: Preview,
}

/// A member who may vote on a proposal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Elector {
    /// Its weight when the proposal was opened.
    pub weight: Weight,
    /// Its roles when the proposal was opened.
    pub roles: BTreeSet<Slug>,
    /// Its last vote before the decision.
    pub vote: Option<CastVote>,
    /// Its last vote after the decision, which is recorded but has no effect (CON-10).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub late_vote: Option<CastVote>,
}

impl Elector {
    /// The member's last vote, whether it came before or after the decision.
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
    pub ballot: Statement<Ballot>,
    /// It is most of a proposal's size and is seldom needed, so it has a page of its own.
    #[serde(skip)]
    pub(super) signature: Paged<Signature>,
    /// The entry that recorded it.
    pub entry: u64,
    /// How often the group had replaced the voter's keys when this vote was recorded. An approval stops counting after
    /// another replacement (CON-19).
    pub replacements: u32,
    /// Whether the voter signed another ballot with the same timestamp. That counts as a rejection until it votes
    /// again.
    pub is_contradicted: bool,
}

impl CastVote {
    /// The ballot with its signature.
    #[must_use]
    pub fn signed(&self) -> Signed<Ballot> {
        let signature = Signature::clone(&self.signature.peek());
        self.ballot.clone().with_signature(signature)
    }
}

/// Serializes a ballot as the hash of its statement, so that the state hash leaves out its text.
fn statement_hash<S: Serializer>(ballot: &Statement<Ballot>, out: S) -> Result<S::Ok, S::Error> {
    Digest::of(ballot.as_str().as_bytes()).serialize(out)
}

named_enum! {
    /// The status of a proposal.
    ProposalStatus, "open, passed, rejected, failed, withdrawn or superseded",
    {
        /// Open for votes.
        Open = "open",
        /// Approved and executed.
        Passed = "passed",
        /// The requirements were not met by the deadline.
        Rejected = "rejected",
        /// Approved, but could not be executed.
        Failed = "failed",
        /// Withdrawn by its proposer.
        Withdrawn = "withdrawn",
        /// Superseded by a later decision.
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

    /// Returns the host of a term.
    #[must_use]
    pub fn host_of(&self, term: u64) -> Option<NodeId> {
        let former = self.former_hosts.get(&term).copied();
        former.or((term == self.term).then_some(self.host.node))
    }

    /// Returns the state with all events applied that are due at or before `at` (CON-13). Use it for any query about
    /// that time.
    #[must_use]
    pub fn settled(&self, at: Timestamp) -> Cow<'_, Self> {
        let mut state = Cow::Borrowed(self);
        while let Some(next) = due(&state, at) {
            state.to_mut().apply(next.at, &next.event);
        }
        state
    }

    /// Returns an equal state for a pass over the history. The proposals that it reads from a snapshot are freed with it,
    /// whereas those that this state reads stay in memory.
    #[doc(hidden)]
    #[must_use]
    pub fn unread(&self) -> Self {
        Self {
            proposals: self.proposals.unread(),
            ..self.clone()
        }
    }

    /// The rules and the deadline of a proposal that is opened at `at`.
    #[doc(hidden)]
    #[must_use]
    pub fn terms_of_vote(&self, proposal: &Proposal, at: Timestamp) -> (Vec<Rule>, Timestamp) {
        let rules = self.constitution.rules(&self.policy, &proposal.action);
        let voting = rules.iter().map(|rule| rule.voting).max();
        let deadline = at.saturating_add(voting.unwrap_or(Seconds::ZERO));
        (rules, deadline)
    }
}
