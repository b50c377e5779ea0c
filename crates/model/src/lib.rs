//! The rules of Althing written a second time, as an oracle for tests and simulations.
//!
//! **This crate is internal.** Any release may change its Rust interface.
//!
//! A [`Model`] is written from the specification's chapter on the constitution. It shares value types with the library,
//! but no rules. It keeps the history and recounts everything for each query, which is slow, but easy to compare with
//! the rules that it cites.
//!
//! ```
//! use althing::Policy;
//! use althing::rules::Constitution;
//! use althing::testing::{SignatureMode, genesis};
//! use althing_model::Model;
//!
//! let signatures = SignatureMode::StandIn;
//! let genesis = genesis(&[1, 1, 1], Policy::default(), signatures);
//! let at = genesis.statement.content().created_at;
//! let rules = Constitution::default();
//! let model = Model::founded(&genesis, at, rules, signatures.shared_verifier())?;
//! assert_eq!(model.members().count(), 3);
//! # Ok::<(), &'static str>(())
//! ```

#![warn(unreachable_pub)]

mod effects;
mod history;
mod statements;
mod votes;

use std::collections::BTreeSet;

use althing::ledger::SharedVerifier;
use althing::rules::policy::Rule;
use althing::rules::{Command, Constitution, DatedEvent};
use althing::values::digest::Digest;
use althing::values::slug::Slug;
use althing::{
    Context, GrantId, GrantKind, LedgerId, NodeId, Policy, Proposal, ProposalId, ProposalStatus,
    PublicKey, Subject, Timestamp, Weight,
};

pub use history::IllegalEntry;

/// The stable code of a refusal.
pub type RefusalCode = &'static str;

/// A group, as the specification defines it.
#[derive(Clone)]
pub struct Model {
    constitution: Constitution,
    verifier: SharedVerifier,
    ledger: LedgerId,
    /// Every host with its term, the current host last.
    hosts: Vec<(u64, NodeId)>,
    policy: Policy,
    members: Vec<Member>,
    votes: Vec<Vote>,
    /// Each member whose approval passed a small freeze (one with at most half of the weight), and when it passed.
    small_freezes: Vec<(NodeId, Timestamp)>,
    history: Vec<DatedEvent>,
}

#[derive(Clone)]
struct Member {
    node: NodeId,
    is_present: bool,
    name: Slug,
    weight: Weight,
    roles: BTreeSet<Slug>,
    /// Every key pair that the member has had, the current one last.
    keys: Vec<KeyPair>,
    /// How many of `keys` predate the last key replacement. Their signatures are not evidence against the member.
    lost_keys: usize,
}

/// The voting key, and the key that signs heads of ledgers and records.
type KeyPair = (PublicKey, PublicKey);

#[derive(Clone)]
struct Vote {
    id: ProposalId,
    hash: Digest,
    proposal: Proposal,
    opened_at: Timestamp,
    deadline: Timestamp,
    /// The rules that applied when the vote opened.
    rules: Vec<Rule>,
    /// The members at the opening.
    electorate: Vec<Member>,
    status: ProposalStatus,
}

impl Model {
    /// Submits a command at `at`, and returns all events that it records: those already due, the command's own, and its
    /// consequences.
    ///
    /// # Errors
    /// The code of the refusal. Events that were already due are still recorded.
    pub fn submit(
        &mut self,
        command: &Command,
        at: Timestamp,
    ) -> Result<Vec<DatedEvent>, RefusalCode> {
        require(at >= self.now(), "entry.time")?;
        let before = self.history.len();
        // A failover applies no deadlines first: a vote that ran out while the host was down stays open (CON-28).
        if !matches!(command, Command::ChangeHost(_)) {
            self.settle(at);
        }
        if let Some(event) = self.judge(command, at)? {
            self.record(at, event);
            self.settle(at);
        }
        Ok(self.history.iter().skip(before).cloned().collect())
    }

    /// Advances time: records everything that is due by `until`, each at its own time (CON-13).
    pub fn settle(&mut self, until: Timestamp) {
        // First the consequences of the last entry, then the deadlines in time order (CON-14).
        while let Some((vote, at)) = self.decided_early().or_else(|| self.first_due(until)) {
            self.conclude(&vote, at);
        }
    }

    /// Everything that happened.
    #[must_use]
    pub fn history(&self) -> &[DatedEvent] {
        &self.history
    }

    /// The time of the last entry.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.history.last().map_or(Timestamp::MAX, |last| last.at)
    }

    /// The members, with their weights.
    pub fn members(&self) -> impl Iterator<Item = (NodeId, Weight)> {
        self.present().map(|member| (member.node, member.weight))
    }

    /// A proposal's status; `None` if there is no such proposal.
    #[must_use]
    pub fn status(&self, proposal: ProposalId) -> Option<ProposalStatus> {
        let vote = self.votes.iter().find(|vote| vote.id == proposal);
        vote.map(|vote| vote.status)
    }

    /// The grants that no decision has ended, in order of issue.
    pub fn standing_grants(&self) -> impl Iterator<Item = GrantId> {
        let grants = self.grants().map(|grant| grant.grant_id);
        grants.filter(|grant| self.stands(*grant))
    }

    /// Returns whether a subject may act at `at`, with the deadlines up to then applied.
    #[must_use]
    pub fn may_act(
        &self,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
        at: Timestamp,
    ) -> bool {
        let mut then = self.clone();
        then.settle(at);
        let mut grants = then.grants_of(kind, subject);
        grants.any(|grant| then.allows(grant.grant_id, context, at))
    }

    fn present(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.is_present)
    }

    /// A current or former member.
    fn member(&self, node: NodeId) -> Option<&Member> {
        self.members.iter().find(|member| member.node == node)
    }
}

fn require(holds: bool, otherwise: RefusalCode) -> Result<(), RefusalCode> {
    holds.then_some(()).ok_or(otherwise)
}
