//! The invariants that are checked in every run.

use std::collections::{BTreeMap, BTreeSet};

use althing::rules::action::Matter;
use althing::rules::decide;
use althing::rules::event::Consensus;
use althing::rules::evidence::Evidence;
use althing::rules::statements::id_of;
use althing::{
    Ballot, Command, Decision, Digest, Entry, Event, NodeId, ProposalId, ProposalStatus, Refusal,
    Signed, State, Timestamp,
};
use serde::Serialize;

use crate::founding::SimulatedVerifier;
use crate::replica::{Engine, Replica};
use crate::witness::{Finding, Heard, Witness};

/// An invariant that is checked in every run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, thiserror::Error)]
#[serde(rename_all = "kebab-case")]
pub enum Promise {
    /// Replicas with the same entries have the same state.
    #[error("The same entries give the same state on every replica and in every replay.")]
    SameState,
    /// Nothing counts for a member unless it signed it.
    #[error("Every statement carries its member's signature.")]
    Signatures,
    /// A minority decides nothing but a freeze.
    #[error(
        "Only a freeze passes without a majority of the weight. Grants, members and keys also need two approvers and \
         twice as much weight for as against."
    )]
    Majority,
    /// A member's latest ballot counts, in whatever order its ballots arrive.
    #[error(
        "Of the ballots that reach the host in time, the one that the member signed last counts."
    )]
    LastWord,
    /// Nothing that a member sends, other than its latest ballot, affects a vote.
    #[error("Each vote ends as if every member had cast only its last ballot.")]
    NothingElse,
    /// Honest members are never accused, and evidence alone takes away no rights.
    #[error("No honest member is accused, and evidence changes no seat or weight.")]
    Innocence,
    /// Equivocation is detected.
    #[error("Equivocation seen by honest members enters the ledger as evidence.")]
    Evidence,
    /// Everything that is due is recorded, and reaches every member.
    #[error("Every vote ends in time, and every honest member learns the result.")]
    Progress,
    /// The group can always repair itself.
    #[error("Two or more honest members with a majority of the weight can still decide.")]
    WayBack,
    /// The invariant that the caller added.
    #[error("The custom invariant.")]
    Custom,
}

/// A violation of an invariant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Breach {
    /// The invariant.
    pub promise: Promise,
    /// The day of the run.
    pub day: u64,
    /// What went wrong.
    pub found: String,
}

/// A custom invariant. It is called with each entry and the state before it, and returns an error for a violation.
pub type CustomPromise = dyn Fn(&State, &Entry) -> Result<(), String> + Sync;

/// Checks the invariants on the entries and messages of a run, and stores the first violation.
pub(crate) struct Checker<'f> {
    pub(crate) custom: Option<&'f CustomPromise>,
    pub(crate) engine: Engine,
    pub(crate) honest: BTreeSet<NodeId>,
    /// The hashes of the entries that have been checked.
    seen: BTreeSet<Digest>,
    /// The state hash that was first seen at each head, by the head's hash.
    states: BTreeMap<Digest, Digest>,
    witness: Witness,
    contradictions: Vec<Evidence>,
    pub(crate) breach: Option<(Promise, String)>,
}

impl<'f> Checker<'f> {
    pub(crate) fn new(
        custom: Option<&'f CustomPromise>,
        engine: Engine,
        honest: BTreeSet<NodeId>,
    ) -> Self {
        Self {
            custom,
            engine,
            honest,
            seen: BTreeSet::new(),
            states: BTreeMap::new(),
            witness: Witness::default(),
            contradictions: Vec::new(),
            breach: None,
        }
    }

    /// Notes a violation. Only the first is kept, because later ones may be its consequences.
    pub(crate) fn fail(&mut self, promise: Promise, found: String) {
        self.breach.get_or_insert((promise, found));
    }

    /// Notes a violation unless the condition `holds`.
    pub(crate) fn require(
        &mut self,
        holds: bool,
        promise: Promise,
        found: impl FnOnce() -> String,
    ) {
        if !holds {
            self.fail(promise, found());
        }
    }

    /// Checks an entry against the state before it. Each entry is checked only once.
    pub(crate) fn see(&mut self, before: &State, entry: &Entry) {
        if !self.seen.insert(entry.hash) {
            return;
        }

        let event = &entry.event;
        self.require(is_signed(before, event), Promise::Signatures, || {
            format!("entry {}, {}", entry.seq, event.operation())
        });
        self.require(entry.timestamp >= before.now, Promise::Progress, || {
            format!("entry {}, {}, comes too late", entry.seq, event.operation())
        });

        if let Event::ConsensusReached(decision) = event
            && decision.has_passed()
            && let Some(found) = minority(before, decision)
        {
            self.fail(Promise::Majority, format!("entry {}: {found}", entry.seq));
        }

        if let Event::VoteCast(ballot) = event {
            self.hear(&Heard::Ballot(ballot.clone()), before);
        }
        if let Event::ByzantineDetected(found) = event {
            let node = found.node();
            let is_guilty = !self.honest.contains(&node);
            let mut after = before.clone();
            (self.engine.apply)(&mut after, entry.timestamp, event);
            let is_fine = is_guilty && seats(before) == seats(&after);
            let name = before.members.name_of(node);
            self.require(is_fine, Promise::Innocence, || {
                format!("entry {} against {name}", entry.seq)
            });
        }

        if let Some(Err(found)) = self.custom.map(|custom| custom(before, entry)) {
            self.fail(Promise::Custom, format!("entry {}: {found}", entry.seq));
        }
    }

    /// Notes a message that an honest member received. Any equivocation that it reveals must reach the ledger.
    pub(crate) fn hear(&mut self, heard: &Heard, state: &State) {
        if let Finding::Contradiction(found) = self.witness.hear(heard, state) {
            self.contradictions.push(*found);
        }
    }

    /// Checks that a replica has the same state as every replica that was at the same head.
    pub(crate) fn compare(&mut self, replica: &Replica) {
        let head = replica.head();
        let hash = replica.state.hash();
        let known = *self.states.entry(head.hash).or_insert(hash);
        self.require(known == hash, Promise::SameState, || {
            format!("two states at entry {}", head.seq)
        });
    }

    /// Checks that a ballot that reached the host in time is counted, unless its voter has signed a later one or spent
    /// the daily budget.
    pub(crate) fn check_last_word(
        &mut self,
        after: &State,
        ballot: &Signed<Ballot>,
        outcome: &Result<(), Refusal>,
    ) {
        let it = ballot.content();
        let vote = after.proposals.named(&it.proposal);
        let counts = vote.and_then(|vote| vote.electorate.get(&it.voter)?.vote.as_ref());
        let is_heard = counts.is_some_and(|vote| vote.ballot.content().cast_at >= it.cast_at);
        let is_spent = matches!(outcome, Err(Refusal::BudgetSpent { .. }));
        self.require(is_heard || is_spent, Promise::LastWord, || {
            let name = after.members.name_of(it.voter);
            format!(
                "the ballot that {name} signed at {} does not count",
                it.cast_at
            )
        });
    }

    /// Checks the final ledger of an honest host, once all members have sent their remaining statements.
    pub(crate) fn finish(&mut self, ledger: &Replica, now: Timestamp) {
        let state = &ledger.state;
        for found in std::mem::take(&mut self.contradictions) {
            let command = Command::Accuse(Box::new(found.clone()));
            let is_missing = matches!(
                decide(state, &command, now, &SimulatedVerifier),
                Ok(Some(_))
            );
            self.require(!is_missing, Promise::Evidence, || {
                format!(
                    "the ledger has no evidence against {}",
                    state.members.name_of(found.node())
                )
            });
        }

        let due = althing::rules::due(state, now);
        self.require(due.is_none(), Promise::Progress, || {
            "a vote did not end in time".to_owned()
        });

        let other = self.with_last_words_only(ledger, now);
        for vote in state.proposals.iter() {
            let status = other.proposals.get(vote.id).map(|other| other.status);
            self.require(status == Some(vote.status), Promise::NothingElse, || {
                let title = &vote.content.title;
                let otherwise = status.map_or("never opened", ProposalStatus::name);
                format!(
                    "\"{title}\" was {}, and would have been {otherwise}",
                    vote.status
                )
            });
        }
    }

    /// Replays a history with only each voter's last ballot from before the vote ended, and returns the state.
    fn with_last_words_only(&self, ledger: &Replica, now: Timestamp) -> State {
        let mut last: BTreeMap<(ProposalId, NodeId), u64> = BTreeMap::new();
        for entry in &ledger.entries {
            if let Event::VoteCast(ballot) = &entry.event {
                let id = id_of(&ballot.content().proposal);
                let end = ledger
                    .state
                    .proposals
                    .get(id)
                    .and_then(|it| it.ended.as_ref());
                if end.is_none_or(|end| entry.seq < end.entry) {
                    last.insert((id, ballot.content().voter), entry.seq);
                }
            }
        }
        let last: BTreeSet<u64> = last.into_values().collect();

        let mut state = ledger.start.as_ref().clone();
        for entry in &ledger.entries {
            let is_vote = matches!(entry.event, Event::VoteCast(_));
            let command = Command::that_causes(&entry.event);
            if matches!(entry.event, Event::HostChanged(_)) {
                // A failover extends missed deadlines. It is applied without verification, because its signatures cover
                // the history with all ballots.
                (self.engine.apply)(&mut state, entry.timestamp, &entry.event);
                self.engine.settle(&mut state, entry.timestamp, |_, _| ());
            } else if let Some(command) = command.filter(|_| !is_vote || last.contains(&entry.seq))
            {
                self.engine.settle(&mut state, entry.timestamp, |_, _| ());
                self.engine.submit(&mut state, &command, entry.timestamp);
            }
        }
        self.engine.settle(&mut state, now, |_, _| ());
        state
    }
}

/// Returns whether a ballot is validly signed by a member of the electorate, on a vote that is still open at `at`.
pub(crate) fn is_in_time(state: &State, ballot: &Signed<Ballot>, at: Timestamp) -> bool {
    let it = ballot.content();
    let key = state
        .members
        .get(it.voter)
        .and_then(|voter| voter.voting_key());
    let vote = state.proposals.named(&it.proposal);
    let is_open = vote.is_some_and(|vote| {
        let is_elector = vote.electorate.contains_key(&it.voter);
        is_elector && vote.status == ProposalStatus::Open && at < vote.deadline
    });
    let is_theirs = key.is_some_and(|key| ballot.is_signed_by(key, &SimulatedVerifier));
    is_open && is_theirs && it.cast_at <= at && it.ledger == state.ledger
}

/// Returns whether a proposal or ballot is signed with its member's current key. Other events always pass.
fn is_signed(before: &State, event: &Event) -> bool {
    let key = event
        .actor()
        .and_then(|node| before.members.get(node)?.voting_key());
    match event {
        Event::ProposalCreated(it) => {
            key.is_some_and(|key| it.is_signed_by(key, &SimulatedVerifier))
        }
        Event::VoteCast(it) => key.is_some_and(|key| it.is_signed_by(key, &SimulatedVerifier)),
        _ => true,
    }
}

/// Describes the violation if a proposal passed with too little support. An approval counts with the lower of the
/// member's weights at the opening and now; a rejection counts with the weight at the opening.
fn minority(before: &State, decision: &Consensus) -> Option<String> {
    let vote = before.proposals.get(decision.proposal_id)?;
    let (mut approvers, mut approving, mut rejecting) = (0, 0, 0);
    for (node, elector) in &vote.electorate {
        let Some(cast) = &elector.vote else { continue };
        let member = before.members.present(*node);
        match cast.ballot.content().decision {
            _ if cast.is_contradicted => rejecting += elector.weight.get(),
            Decision::Reject => rejecting += elector.weight.get(),
            Decision::Approve => {
                if let Some(member) = member.filter(|it| it.replacements == cast.replacements) {
                    approvers += 1;
                    approving += elector.weight.min(member.weight).get();
                }
            }
            Decision::Abstain => {}
        }
    }

    let total = before.members.total_weight();
    let is_enough = match vote.content.action.matter() {
        Matter::Brake => 3 * approving > total,
        Matter::Recall => 2 * approving > total,
        Matter::Grant | Matter::Order => {
            let is_alone = approvers < 2.min(vote.electorate.len());
            2 * approving > total && approving >= 2 * rejecting && !is_alone
        }
    };

    let title = &vote.content.title;
    (!is_enough).then(|| {
        format!("\"{title}\" passed with {approving} of {total} for and {rejecting} against")
    })
}

/// The members and their weights.
fn seats(state: &State) -> Vec<(NodeId, u64)> {
    let members = state.members.iter();
    members
        .map(|(node, member)| (node, member.weight.get()))
        .collect()
}
