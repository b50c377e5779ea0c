//! Simulated members, and how an honest member votes and detects equivocation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use althing::keys::seeded::SeededKey;
use althing::rules::decide;
use althing::rules::evidence::{Evidence, SignedHead};
use althing::values::label::Prose;
use althing::values::slug::Slug;
use althing::{
    Ballot, Command, Decision, Entry, Event, NodeId, ProposalId, Refusal, State, Subject, Timestamp,
};

use crate::ballots::Intentions;
use crate::founding::SimulatedVerifier;
use crate::random::Random;
use crate::replica::Replica;
use crate::scenario::{Behaviour, MemberPlan};
use crate::setup::Setup;
use crate::witness::{Finding, Heard, Witness, fork_evidence, is_signed_by_host};

/// A simulated member or outsider, with its keys and its replica of the ledger.
pub(crate) struct Participant {
    pub(crate) name: Slug,
    pub(crate) behaviour: Behaviour,
    /// The member's index in the scenario.
    pub(crate) number: usize,
    pub(crate) node: NodeId,
    pub(crate) first_key: SeededKey,
    /// The replacement keys that have been proposed for the member, with their numbers.
    pub(crate) later_keys: Vec<(usize, SeededKey)>,
    pub(crate) replica: Replica,
    /// Every state that the replica has had, with the time at which it began.
    pub(crate) states: Vec<(Timestamp, State)>,
    /// The models that the member's real node denied although its ledger allowed them, and since when.
    pub(crate) denials: Vec<(Timestamp, BTreeSet<Subject>)>,
    /// In rules mode, whether it has crashed and not restarted yet.
    pub(crate) is_down: bool,
    /// The commands that the member resends until they are recorded.
    pub(crate) outbox: Vec<Command>,
    /// The member's latest ballot on each proposal. It survives a crash, as a signing journal does.
    pub(crate) said: BTreeMap<ProposalId, (Timestamp, Decision)>,
    /// How long the member takes to vote, in microseconds. Without a delay, it votes on a random waking.
    pub(crate) delay: Option<u64>,
    /// With a delay, when the member votes on each proposal that it has heard of.
    pub(crate) votes_at: BTreeMap<ProposalId, Timestamp>,
    mistake_percent: u64,
    witness: Witness,
    /// The number of entries that have been passed to the witness.
    read: usize,
    /// The messages from other members, which this member passes on.
    heard: Vec<Heard>,
    /// The latest signed head that the host has sent to this member.
    pub(crate) shown: Option<SignedHead>,
    /// Evidence that the host showed two histories.
    pub(crate) proof: Option<Box<Evidence>>,
}

/// The opinions of honest members, by proposal. They reject every unplanned proposal.
pub(crate) type Opinions = BTreeMap<ProposalId, Intentions>;

pub(crate) const fn opposite(decision: Decision) -> Decision {
    match decision {
        Decision::Approve => Decision::Reject,
        Decision::Reject | Decision::Abstain => Decision::Approve,
    }
}

impl Participant {
    pub(crate) fn new(
        number: usize,
        plan: MemberPlan,
        first_key: SeededKey,
        replica: &Replica,
        setup: &Setup,
    ) -> Self {
        Self {
            delay: setup.delay_of(&plan.name),
            votes_at: BTreeMap::new(),
            mistake_percent: setup.mistake_percent.unwrap_or(0).into(),
            name: plan.name,
            behaviour: plan.behaviour,
            number,
            node: first_key.node(),
            first_key,
            later_keys: Vec::new(),
            replica: replica.clone(),
            states: Vec::new(),
            denials: Vec::new(),
            is_down: false,
            outbox: Vec::new(),
            said: BTreeMap::new(),
            witness: Witness::default(),
            read: 0,
            heard: Vec::new(),
            shown: None,
            proof: None,
        }
    }

    pub(crate) fn is_honest(&self) -> bool {
        self.behaviour == Behaviour::Honest
    }

    /// The member's current voting key, according to its own replica.
    pub(crate) fn key(&self) -> &SeededKey {
        self.later_key().map_or(&self.first_key, |(_, key)| key)
    }

    pub(crate) fn key_number(&self) -> usize {
        self.later_key().map_or(self.number, |(number, _)| *number)
    }

    fn later_key(&self) -> Option<&(usize, SeededKey)> {
        let mut keys = self.later_keys.iter();
        keys.find(|(_, key)| {
            let member = self.replica.state.members.get(self.node);
            member.and_then(|member| member.voting_key()) == Some(key.key())
        })
    }

    /// Signs ballots on open proposals once the member has had time to think, and corrects mistaken ballots.
    pub(crate) fn vote(
        &mut self,
        state: &State,
        now: Timestamp,
        opinions: &Opinions,
        random: &mut Random,
    ) {
        let member = state.members.get(self.node);
        let replacements = member.map_or(0, |member| member.replacements);

        let mut ballots = Vec::new();
        for proposal in state.proposals.open() {
            let Some(elector) = proposal.electorate.get(&self.node) else {
                continue;
            };
            let wanted = match opinions.get(&proposal.id) {
                Some(planned) => planned.of(self.number, &self.name),
                None => Some(Decision::Reject),
            };
            let Some(wanted) = wanted else { continue };
            let last = self.said.get(&proposal.id);
            // Replacing a member's key voids its ballots, so it has to vote again.
            let vote = elector.vote.as_ref();
            let is_void = vote.is_some_and(|vote| vote.replacements < replacements);
            let decision = match last {
                None if self.is_thinking(proposal.id, now, random) => continue,
                None if random.percent(self.mistake_percent) => opposite(wanted),
                Some((_, said)) if *said == wanted && !is_void => continue,
                _ => wanted,
            };

            let cast_at = last.map_or(now, |(last, _)| now.max(last.next()));
            self.said.insert(proposal.id, (cast_at, decision));
            ballots.push(Ballot {
                cast_at,
                decision,
                ledger: state.ledger,
                proposal: proposal.hash,
                rationale: Prose::default(),
                voter: self.node,
            });
        }

        for ballot in ballots {
            let signed = self.key().sign(ballot);
            self.outbox.push(Command::Vote(signed));
        }
    }

    fn is_thinking(&self, proposal: ProposalId, now: Timestamp, random: &mut Random) -> bool {
        match self.delay {
            Some(_) => self.votes_at.get(&proposal).is_none_or(|at| now < *at),
            None => random.percent(30),
        }
    }

    /// Handles gossip from another member: submits any evidence, and stores a new message to pass it on.
    pub(crate) fn listen(&mut self, heard: &Heard) {
        if let Heard::Head(head) = heard {
            if self.proof.is_none() && is_signed_by_host(head, &self.replica.state) {
                let shown = self.shown.as_ref();
                self.proof = shown.and_then(|shown| fork_evidence(&self.replica, shown, head));
                self.outbox.extend(self.proof.clone().map(Command::Accuse));
            }
            return;
        }

        match self.witness.hear(heard, &self.replica.state) {
            Finding::Nothing => return,
            Finding::News => {}
            Finding::Contradiction(found) => self.outbox.push(Command::Accuse(found)),
        }
        self.heard.push(heard.clone());
    }

    /// The messages that the member gossips to others.
    pub(crate) fn knowledge(&self) -> Vec<Heard> {
        let shown = self.shown.iter().cloned().map(Heard::Head);
        self.heard.iter().cloned().chain(shown).collect()
    }

    /// Checks the ballots in new entries for equivocation.
    pub(crate) fn read_news(&mut self) {
        let entries: Vec<Arc<Entry>> = self
            .replica
            .entries
            .iter()
            .skip(self.read)
            .cloned()
            .collect();
        self.read += entries.len();
        for entry in entries {
            let Event::VoteCast(ballot) = &entry.event else {
                continue;
            };
            let ballot = Heard::Ballot(ballot.clone());
            if let Finding::Contradiction(found) = self.witness.hear(&ballot, &self.replica.state) {
                self.outbox.push(Command::Accuse(found));
            }
        }
    }

    /// Returns the commands that may still be recorded, according to the member's replica, and drops the others.
    pub(crate) fn unrecorded(&mut self, now: Timestamp) -> Vec<Command> {
        if self.outbox.is_empty() {
            return Vec::new();
        }
        let state = self.replica.state.settled(now);
        self.outbox
            .retain(|command| may_be_recorded(&state, command, now));
        self.outbox.clone()
    }
}

fn may_be_recorded(state: &State, command: &Command, now: Timestamp) -> bool {
    match decide(state, command, now, &SimulatedVerifier) {
        Ok(event) => event.is_some(),
        // These refusals may end with a new day's budget, more entries or a later time.
        Err(refusal) => matches!(
            refusal,
            Refusal::BudgetSpent { .. } | Refusal::UnknownProposal | Refusal::FromTheFuture { .. }
        ),
    }
}
