//! Histories: the founding, the effect of each event, and validation of a history written elsewhere.

use std::collections::BTreeSet;

use althing::rules::statements::{MemberKeys, hash_of, id_of};
use althing::rules::{Command, Constitution, DatedEvent, Event};
use althing::values::time::Seconds;
use althing::values::weight::TotalWeight;
use althing::{
    Entry, Founder, Genesis, LedgerId, NodeId, Proposal, ProposalId, ProposalStatus, PublicKey,
    Signed, Timestamp,
};

use crate::{KeyPair, Member, Model, RefusalCode, SharedVerifier, Vote, require};

/// The first entry of a history that the rules would not have produced.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("entry {seq} is illegal: {reason}")]
pub struct IllegalEntry {
    /// Its number.
    pub seq: u64,
    /// The refusal's code, or `entry.unexpected` if the rules produce a different event.
    pub reason: RefusalCode,
}

impl Model {
    const MAX_FOUNDERS: usize = 64;

    /// Founds a group at `at`, governed by `constitution`.
    ///
    /// # Errors
    /// The code of the refusal.
    pub fn founded(
        genesis: &Genesis,
        at: Timestamp,
        constitution: Constitution,
        verifier: SharedVerifier,
    ) -> Result<Self, RefusalCode> {
        let founding = genesis.statement.content();
        let founders = &founding.founders;
        founding.policy.validate().map_err(|_| "policy.invalid")?;

        let names: BTreeSet<_> = founders.iter().map(|it| &it.name).collect();
        let keys = founders.iter().map(|it| &it.voting_key);
        let keys = keys.chain(founders.iter().filter_map(|it| it.machine_key.as_ref()));
        let different: BTreeSet<_> = keys.clone().map(PublicKey::fingerprint).collect();
        let can_begin = (1..=Self::MAX_FOUNDERS).contains(&founders.len())
            && (names.len(), different.len()) == (founders.len(), keys.count())
            && TotalWeight::sum(founders.iter().map(|it| it.weight)).is_some()
            && founders.iter().any(|it| it.node() == founding.host.node)
            && genesis.signatures.len() == founders.len();
        require(can_begin, "founding.founders")?;

        let message = genesis.statement.message();
        let mut signed = founders.iter().zip(&genesis.signatures);
        let are_signed = signed.all(|(it, by)| verifier.verify(&it.voting_key, &message, by));
        require(are_signed, "statement.signature")?;

        let mut model = Self {
            constitution,
            verifier,
            ledger: LedgerId::of_founding(genesis.statement.as_str()),
            hosts: vec![(0, founding.host.node)],
            policy: founding.policy.clone(),
            members: founders.iter().map(Member::new).collect(),
            votes: Vec::new(),
            small_freezes: Vec::new(),
            history: Vec::new(),
        };
        model.record(at, Event::LedgerCreated(Box::new(genesis.clone())));
        Ok(model)
    }

    /// Replays a history, and returns the resulting group.
    ///
    /// # Errors
    /// [`IllegalEntry`] for the first entry that the rules would not have produced.
    pub fn replay(
        entries: &[Entry],
        constitution: Constitution,
        verifier: SharedVerifier,
    ) -> Result<Self, IllegalEntry> {
        let mut model: Option<Self> = None;

        for (place, entry) in entries.iter().enumerate() {
            let (seq, at, event) = (entry.seq, entry.timestamp, &entry.event);
            let illegal = |reason| IllegalEntry { seq, reason };
            match (&mut model, event, Command::that_causes(event)) {
                (None, Event::LedgerCreated(genesis), _) => {
                    let (rules, verifier) = (constitution.clone(), verifier.clone());
                    let founded = Self::founded(genesis, at, rules, verifier);
                    model = Some(founded.map_err(illegal)?);
                }
                // The model already recorded this entry as a consequence of an earlier one.
                (Some(model), ..) if place < model.history.len() => {}
                (Some(model), _, Some(command)) => {
                    model.submit(&command, at).map_err(illegal)?;
                }
                (Some(model), _, None) => model.settle(at),
                (None, ..) => {}
            }

            let expected = model.as_ref().and_then(|it| it.history.get(place));
            let is_legal = expected.is_some_and(|it| (it.at, &it.event) == (at, event));
            require(is_legal, "entry.unexpected").map_err(illegal)?;
        }

        model.ok_or(IllegalEntry {
            seq: 1,
            reason: "entry.unexpected",
        })
    }

    /// Applies an event and appends it to the history. Grants and freezes have no state: they are read from the
    /// history.
    pub(crate) fn record(&mut self, at: Timestamp, event: Event) {
        match &event {
            Event::ProposalCreated(signed) => self.open(signed, at),
            Event::ProposalWithdrawn(signed) => {
                let id = id_of(&signed.content().proposal);
                self.end(id, ProposalStatus::Withdrawn);
            }
            Event::ConsensusReached(it) if it.has_passed() => {
                self.end(it.proposal_id, ProposalStatus::Passed);
            }
            Event::ConsensusReached(it) => self.end(it.proposal_id, ProposalStatus::Rejected),
            Event::ProposalSuperseded { proposal_id } => {
                self.end(*proposal_id, ProposalStatus::Superseded);
            }
            Event::ProposalFailed { proposal_id, .. } => {
                self.end(*proposal_id, ProposalStatus::Failed);
            }
            Event::NodeAdded { member: new, .. } => self.members.push(Member::new(&Founder {
                domain: new.domain.clone(),
                machine_key: new.keys.machine_key.clone(),
                name: new.name.clone(),
                roles: new.roles.clone(),
                voting_key: new.keys.voting_key.clone(),
                weight: new.weight,
            })),
            Event::NodeChanged { change, .. } => self.change(change.node, |member| {
                member.name = change.name.as_ref().unwrap_or(&member.name).clone();
                member.roles = change.roles.as_ref().unwrap_or(&member.roles).clone();
                member.weight = change.weight.unwrap_or(member.weight);
            }),
            Event::NodeRemoved { node, .. } => self.change(*node, |it| it.is_present = false),
            Event::HostChanged(election) => {
                let change = election.statement.content();
                self.hosts.push((change.term, change.host.node));
                let is_late =
                    |vote: &&mut Vote| vote.status == ProposalStatus::Open && vote.deadline <= at;
                let late = self.votes.iter_mut().filter(is_late);
                late.for_each(|vote| vote.deadline = at.saturating_add(Seconds::DAY));
            }
            Event::KeyRotated(signed) => self.give_keys(&signed.content().keys),
            Event::KeyReplaced { keys, .. } => {
                self.change(keys.node, |member| member.lost_keys = member.keys.len());
                self.give_keys(keys);
            }
            Event::PolicyUpdated { policy, .. } => self.policy = policy.clone(),
            _ => {}
        }

        self.history.push(DatedEvent { at, event });
    }

    fn open(&mut self, signed: &Signed<Proposal>, at: Timestamp) {
        let hash = hash_of(&signed.statement);
        let rules = self.rules(&signed.content().action);
        self.votes.push(Vote {
            id: id_of(&hash),
            hash,
            proposal: signed.content().clone(),
            opened_at: at,
            deadline: Self::deadline(&rules, at),
            rules,
            electorate: self.present().cloned().collect(),
            status: ProposalStatus::Open,
        });
    }

    fn end(&mut self, proposal: ProposalId, status: ProposalStatus) {
        let vote = self.votes.iter_mut().find(|vote| vote.id == proposal);
        vote.into_iter().for_each(|vote| vote.status = status);
    }

    fn change(&mut self, node: NodeId, change: impl FnOnce(&mut Member)) {
        let member = self.members.iter_mut().find(|it| it.node == node);
        let _ = member.map(change);
    }

    fn give_keys(&mut self, keys: &MemberKeys) {
        let pair = key_pair(&keys.voting_key, keys.machine_key.as_ref());
        self.change(keys.node, |member| member.keys.push(pair));
    }
}

impl Member {
    fn new(it: &Founder) -> Self {
        Self {
            node: it.node(),
            is_present: true,
            name: it.name.clone(),
            weight: it.weight,
            roles: it.roles.clone(),
            keys: vec![key_pair(&it.voting_key, it.machine_key.as_ref())],
            lost_keys: 0,
        }
    }
}

/// A member without a machine key signs heads with its voting key.
fn key_pair(voting: &PublicKey, machine: Option<&PublicKey>) -> KeyPair {
    (voting.clone(), machine.unwrap_or(voting).clone())
}
