//! Members, and the routine of an honest one.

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

use crate::founding::SimulatedVerifier;
use crate::plan::Opinion;
use crate::random::Random;
use crate::replica::Replica;
use crate::scenario::{Behaviour, MemberPlan};
use crate::setup::Setup;
use crate::witness::{Finding, Heard, Witness, is_hosts, two_histories};

/// Somebody with keys and a copy of the ledger.
pub(crate) struct Participant {
    pub(crate) name: Slug,
    pub(crate) behaviour: Behaviour,
    /// Its place in the scenario.
    pub(crate) number: usize,
    pub(crate) node: NodeId,
    first_key: SeededKey,
    /// Keys that the group was to register since, with their numbers.
    pub(crate) later_keys: Vec<(usize, SeededKey)>,
    pub(crate) replica: Replica,
    /// Every state that its replica had, and since when.
    pub(crate) states: Vec<(Timestamp, State)>,
    /// What its real node denied although its ledger allowed it, and since when.
    pub(crate) denials: Vec<(Timestamp, BTreeSet<Subject>)>,
    /// In rules mode, whether it has crashed and not restarted yet.
    pub(crate) is_down: bool,
    /// Commands that it wants to be recorded.
    pub(crate) outbox: Vec<Command>,
    /// Its last word on each vote. It outlives a crash, as a signing journal does.
    pub(crate) said: BTreeMap<ProposalId, (Timestamp, Decision)>,
    /// How long it takes to vote. Without a delay, it votes at some time when it wakes.
    pub(crate) delay: Option<u64>,
    /// With a delay, when it votes on each proposal that it has heard of.
    pub(crate) votes_at: BTreeMap<ProposalId, Timestamp>,
    mistake_percent: u64,
    witness: Witness,
    /// The number of entries that its witness knows.
    read: usize,
    /// Things that others have told it, which it passes on.
    heard: Vec<Heard>,
    /// The last head that the host has signed for it.
    pub(crate) shown: Option<SignedHead>,
    /// Evidence that the host showed two histories.
    pub(crate) proof: Option<Box<Evidence>>,
}

/// The opinions of honest members. They reject what nobody planned.
pub(crate) type Opinions = BTreeMap<ProposalId, Opinion>;

/// The opinion of the honest member with a number.
pub(crate) fn opinion(opinions: &Opinions, proposal: ProposalId, member: usize) -> Decision {
    opinions
        .get(&proposal)
        .map_or(Decision::Reject, |it| it.of(member))
}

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

    /// The key that votes for it, as far as it knows.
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

    /// Votes on what is open, after some thought, and corrects its mistakes.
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
            let wanted = opinion(opinions, proposal.id, self.number);
            let last = self.said.get(&proposal.id);
            // What it signed before the group gave it another key has to be said again.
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

    /// Is told something by somebody else, and passes it on if it is new.
    pub(crate) fn listen(&mut self, heard: &Heard) {
        if let Heard::Head(head) = heard {
            if self.proof.is_none() && is_hosts(head, &self.replica.state) {
                let shown = self.shown.as_ref();
                self.proof = shown.and_then(|shown| two_histories(&self.replica, shown, head));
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

    /// Everything that it passes on.
    pub(crate) fn knowledge(&self) -> Vec<Heard> {
        let shown = self.shown.iter().cloned().map(Heard::Head);
        self.heard.iter().cloned().chain(shown).collect()
    }

    /// Looks through the entries that came since it last did.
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

    /// Everything that is still to be recorded, as far as it knows.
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
        // Tomorrow, or once it knows more, it may be otherwise.
        Err(refusal) => matches!(
            refusal,
            Refusal::BudgetSpent { .. } | Refusal::UnknownProposal | Refusal::FromTheFuture { .. }
        ),
    }
}
