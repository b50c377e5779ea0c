//! A group with its keys and a clock, driven step by step.

use std::path::Path;
use std::sync::Arc;

use serde_json::Map;

use crate::chain::entry::Entry;
use crate::chain::line::{EncodedBatch, Head, encode_batch};
use crate::group::statements;
use crate::keys::seeded::{SeededKey, SignatureMode};
use crate::ledger::signing::ProposalDraft;
use crate::ledger::{LedgerWriter, WriteTime};
use crate::rules::action::{Action, MemberChange};
use crate::rules::evidence::{ContradictingBallots, Evidence};
use crate::rules::kind::Decision;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::rules::statement::{Signed, Statement};
use crate::rules::statements::{
    Ballot, Genesis, Host, HostChange, HostElection, KeyClaim, KeyRotation, MemberKeys, Proposal,
    Withdrawal,
};
use crate::rules::{Command, Constitution, DatedEvent, Event, Policy, Refusal, State, decide, due};
use crate::storage::{EntryStore, FileStore, MemoryStore};
use crate::values::id::{NodeId, ProposalId};
use crate::values::key::KeyAlgorithm;
use crate::values::label::Prose;
use crate::values::merkle::{LeafHash, TreeRoot, WholeTree};
use crate::values::time::{Seconds, Timestamp};
use crate::values::weight::Weight;

/// A founding by members of these weights, named `member-0`, `member-1`, …. The first has the role `safety`.
///
/// # Panics
/// If a weight is invalid.
#[must_use]
pub fn genesis(weights: &[u64], policy: Policy, signatures: SignatureMode) -> Genesis {
    named_genesis(
        weights,
        |index| format!("member-{index}"),
        policy,
        signatures,
    )
}

fn named_genesis(
    weights: &[u64],
    name: impl Fn(usize) -> String,
    policy: Policy,
    signatures: SignatureMode,
) -> Genesis {
    let signers: Vec<SeededKey> = (0..weights.len())
        .map(|index| SeededKey::nth(signatures, index))
        .collect();

    let mut founders = Vec::new();
    for (index, (signer, weight)) in signers.iter().zip(weights).enumerate() {
        let name = name(index).parse().expect("a name");
        let weight = Weight::new(*weight).expect("a weight");
        let mut founder = statements::founder(name, signer.key().clone(), weight);
        if index == 0 {
            founder.roles.insert("safety".parse().expect("a role"));
        }
        founders.push(founder);
    }

    let founding = statements::founding("A group".parse().expect("a name"), founders, policy);
    let statement =
        Statement::new(founding.expect("a founder")).expect("the founding can be stated");
    let message = statement.message();
    Genesis {
        signatures: signers.iter().map(|it| it.sign_message(&message)).collect(),
        statement,
    }
}

/// A fixture for tests that need fast signatures, repeatable keys or forged histories. Otherwise use
/// [`Group`](crate::Group).
///
/// Members are addressed by index: founders first, then those that joined. Each statement advances the clock by a
/// microsecond, so no two share a timestamp.
#[derive(Debug, Clone)]
pub struct TestGroup {
    /// The state.
    pub state: Arc<State>,
    /// Everything that happened, in order.
    pub history: Vec<DatedEvent>,
    /// Everything that was submitted, refused commands included, with its time.
    pub submitted: Vec<(Timestamp, Command)>,
    /// The logical time.
    pub now: Timestamp,
    /// The members' current keys, in order of admission.
    pub signers: Vec<SeededKey>,
    pub(super) signatures: SignatureMode,
    /// Keys that a decision may register.
    pub(super) spare: Vec<SeededKey>,
    pub(super) next_key: usize,
}

impl TestGroup {
    /// Founds a group with these weights, an empty policy and stand-in signatures.
    #[must_use]
    pub fn of(weights: &[u64]) -> Self {
        Self::under(Policy::default(), weights)
    }

    /// Founds a group with these weights, `policy` and stand-in signatures.
    #[must_use]
    pub fn under(policy: Policy, weights: &[u64]) -> Self {
        Self::signing(SignatureMode::StandIn, policy, weights)
    }

    /// Founds a group with these weights, `policy` and the given kind of signature.
    #[must_use]
    pub fn signing(signatures: SignatureMode, policy: Policy, weights: &[u64]) -> Self {
        let genesis = genesis(weights, policy, signatures);
        Self::founded(genesis, signatures, Constitution::default())
    }

    /// Founds a group with these weights and non-standard voting rules. Its history is not a valid ledger.
    #[must_use]
    pub fn with_rules(rules: Constitution, policy: Policy, weights: &[u64]) -> Self {
        let signatures = SignatureMode::StandIn;
        Self::founded(genesis(weights, policy, signatures), signatures, rules)
    }

    /// Founders with these names and weights, and stand-in signatures.
    pub(super) fn named(founders: &[(&str, u64)]) -> Self {
        let weights: Vec<u64> = founders.iter().map(|(_, weight)| *weight).collect();
        let name = |index: usize| founders[index].0.to_owned();
        let genesis = named_genesis(&weights, name, Policy::default(), SignatureMode::StandIn);
        Self::founded(genesis, SignatureMode::StandIn, Constitution::default())
    }

    pub(super) fn founded(
        genesis: Genesis,
        signatures: SignatureMode,
        rules: Constitution,
    ) -> Self {
        genesis
            .validate(signatures.verifier())
            .expect("the founding is accepted");
        let founding = genesis.statement.content();
        let (now, count) = (founding.created_at, founding.founders.len());
        let state = State::founded(&genesis.statement, now, rules);
        let event = Event::LedgerCreated(Box::new(genesis));
        Self {
            state: Arc::new(state),
            history: vec![DatedEvent { at: now, event }],
            submitted: Vec::new(),
            now,
            signers: (0..count)
                .map(|index| SeededKey::nth(signatures, index))
                .collect(),
            signatures,
            spare: Vec::new(),
            next_key: count,
        }
    }

    /// Records an event without checking it against the rules.
    ///
    /// # Panics
    /// If it registers a key that this group did not generate.
    pub fn record(&mut self, at: Timestamp, event: Event) {
        Arc::make_mut(&mut self.state).apply(at, &event);
        let registered = match &event {
            Event::NodeAdded { member, .. } => Some(&member.keys),
            Event::KeyReplaced { keys, .. } => Some(keys.as_ref()),
            _ => None,
        };
        if let Some(keys) = registered {
            let mut spare = self.spare.iter();
            let signer = spare
                .find(|it| *it.key() == keys.voting_key)
                .expect("a key of ours");
            match self.signers.iter_mut().find(|it| it.node() == keys.node) {
                Some(present) => *present = signer.clone(),
                None => self.signers.push(signer.clone()),
            }
        }
        self.history.push(DatedEvent { at, event });
    }

    /// Records everything that is due.
    pub fn settle(&mut self) {
        while let Some(next) = due(&self.state, self.now) {
            self.record(next.at, next.event);
        }
    }

    /// Advances the clock.
    ///
    /// # Panics
    /// Above 2^53 − 1 seconds.
    pub fn wait(&mut self, seconds: u64) {
        let seconds = Seconds::new(seconds).expect("a length of time");
        self.now = self.now.saturating_add(seconds);
        self.settle();
    }

    /// Advances the clock by whole days.
    pub fn wait_days(&mut self, days: u32) {
        self.wait(Seconds::days(days).get());
    }

    /// Advances the clock by a microsecond, and returns the new time.
    pub const fn tick(&mut self) -> Timestamp {
        self.now = self.now.next();
        self.now
    }

    /// Submits a command now, and returns its event; `None` if it was already recorded.
    ///
    /// # Errors
    /// [`Refusal`] if the rules refuse it.
    pub fn submit(&mut self, command: &Command) -> Result<Option<Event>, Refusal> {
        self.submitted.push((self.now, command.clone()));
        if command.follows_time() {
            self.settle();
        }
        let event = decide(&self.state, command, self.now, self.signatures.verifier())?;
        if let Some(Event::HostChanged(election)) = &event
            && !election.continues(self.tree())
        {
            return Err(Refusal::OtherHistory);
        }
        if let Some(event) = event.clone() {
            self.record(self.now, event);
            self.settle();
        }
        Ok(event)
    }

    /// The id of the member with this index. It does not change with the member's key.
    ///
    /// # Panics
    /// If there is no such member.
    #[must_use]
    pub fn id(&self, member: usize) -> NodeId {
        self.signers[member].node()
    }

    /// An unsigned proposal.
    ///
    /// # Panics
    /// Never: the title is valid.
    pub fn draft(&mut self, by: usize, action: Action) -> Proposal {
        let draft = ProposalDraft {
            title: action.kind().name().parse().expect("a title"),
            action,
            description: Prose::default(),
            parameters: Map::new(),
        };
        let now = self.tick();
        draft.into_proposal(self.id(by), self.state.ledger, now)
    }

    /// Opens a vote, unless the rules refuse it.
    ///
    /// # Errors
    /// [`Refusal`] if the rules refuse it.
    ///
    /// # Panics
    /// If there is no such member.
    pub fn try_propose(&mut self, by: usize, action: Action) -> Result<ProposalId, Refusal> {
        let proposal = self.draft(by, action);
        let signed = self.signers[by].sign(proposal);
        self.submit(&Command::Propose(signed))?;
        let last = self.state.proposals.iter().next_back();
        Ok(last.expect("it was opened").id)
    }

    /// Opens a vote.
    ///
    /// # Panics
    /// If it is refused.
    pub fn propose(&mut self, by: usize, action: Action) -> ProposalId {
        self.try_propose(by, action)
            .expect("the proposal is accepted")
    }

    /// A signed ballot.
    ///
    /// # Panics
    /// If there is no such member or proposal.
    pub fn ballot(&mut self, by: usize, on: ProposalId, decision: Decision) -> Signed<Ballot> {
        let now = self.tick();
        let ballot = statements::ballot(&self.state, self.proposal(on), self.id(by), decision, now);
        self.signers[by].sign(ballot)
    }

    /// Casts a ballot.
    ///
    /// # Errors
    /// [`Refusal`] if the rules refuse it.
    pub fn vote(
        &mut self,
        by: usize,
        on: ProposalId,
        decision: Decision,
    ) -> Result<Option<Event>, Refusal> {
        let ballot = self.ballot(by, on, decision);
        self.submit(&Command::Vote(ballot))
    }

    /// Has the first of these members propose the action, and the members approve it.
    ///
    /// # Panics
    /// If something is refused.
    pub fn pass(&mut self, by: &[usize], action: Action) -> ProposalId {
        let proposal = self.propose(by[0], action);
        for member in by {
            let done = self.vote(*member, proposal, Decision::Approve);
            done.expect("the ballot is accepted");
        }
        proposal
    }

    /// Withdraws a proposal.
    ///
    /// # Errors
    /// [`Refusal`] if the rules refuse it.
    ///
    /// # Panics
    /// If there is no such member or proposal.
    pub fn withdraw(&mut self, by: usize, proposal: ProposalId) -> Result<Option<Event>, Refusal> {
        let withdrawal = Withdrawal {
            ledger: self.state.ledger,
            proposal: self.proposal(proposal).hash,
            proposer: self.id(by),
            withdrawn_at: self.tick(),
        };
        let signed = self.signers[by].sign(withdrawal);
        self.submit(&Command::Withdraw(signed))
    }

    /// Evidence of equivocation: a member's approval and rejection with the same timestamp.
    ///
    /// # Panics
    /// If there is no such member or proposal.
    pub fn contradiction(&mut self, by: usize, on: ProposalId) -> Evidence {
        let one = self.ballot(by, on, Decision::Approve);
        let other = self.signers[by].sign(statements::contradicting(one.content()));
        Evidence::Ballots(ContradictingBallots::of(one, other).expect("a contradiction"))
    }

    /// A proposal.
    ///
    /// # Panics
    /// If there is no such proposal.
    #[must_use]
    pub fn proposal(&self, proposal: ProposalId) -> &ProposalState {
        self.state
            .proposals
            .get(proposal)
            .expect("the proposal exists")
    }

    /// Returns a proposal's status.
    #[must_use]
    pub fn status(&self, proposal: ProposalId) -> ProposalStatus {
        self.proposal(proposal).status
    }

    /// Generates new keys for a member or a newcomer.
    pub fn keys(&mut self, member: Option<usize>) -> (SeededKey, MemberKeys) {
        let signer = SeededKey::nth(self.signatures, self.next_key);
        self.next_key += 1;
        let node = member.map_or(signer.node(), |member| self.id(member));
        let signer = signer.of(node);
        let claim = signer.sign(KeyClaim {
            ledger: self.state.ledger,
            machine_key: None,
            node,
            voting_key: signer.key().clone(),
        });
        let keys = MemberKeys {
            machine_key: None,
            node,
            proof: claim.signature,
            voting_key: signer.key().clone(),
        };
        (signer, keys)
    }

    /// Rotates a member's key.
    ///
    /// # Errors
    /// [`Refusal`] if the rules refuse it.
    ///
    /// # Panics
    /// If there is no such member.
    pub fn rotate(&mut self, member: usize) -> Result<Option<Event>, Refusal> {
        let (signer, keys) = self.keys(Some(member));
        let rotation = KeyRotation {
            keys,
            ledger: self.state.ledger,
            rotated_at: self.tick(),
        };
        let signed = self.signers[member].sign(rotation);
        let done = self.submit(&Command::RotateKey(Box::new(signed)));
        if done.is_ok() {
            self.signers[member] = signer;
        }
        done
    }

    /// The action that replaces a member's key.
    pub fn replace_key(&mut self, member: usize) -> Action {
        let (signer, keys) = self.keys(Some(member));
        self.spare.push(signer);
        let keys = Box::new(keys);
        Action::ReplaceKey { keys }
    }

    /// The action that admits a new member.
    ///
    /// # Panics
    /// If `weight` is invalid.
    pub fn add(&mut self, weight: u64) -> Action {
        let (signer, keys) = self.keys(None);
        self.spare.push(signer);
        let admission = Proposal::add_node(&format!("member-{}", self.next_key), keys, weight);
        admission.build().expect("a weight").action
    }

    /// The action that removes a member.
    #[must_use]
    pub fn remove(&self, member: usize) -> Action {
        let node = self.id(member);
        Action::RemoveNode { node }
    }

    /// A failover to a new host for the next term, starting after the last entry.
    #[must_use]
    pub fn host_change(&self, to: usize) -> HostChange {
        let TreeRoot { size, root } = self.tree();
        HostChange {
            host: Host {
                node: self.id(to),
                url: None,
            },
            ledger: self.state.ledger,
            root,
            size,
            term: self.state.term + 1,
        }
    }

    /// The command that changes the host, signed by some members.
    ///
    /// # Panics
    /// If there is no such member.
    #[must_use]
    pub fn election(&self, change: HostChange, by: &[usize]) -> Command {
        let statement = Statement::new(change).expect("it can be stated");
        let message = statement.message();
        let signed = by
            .iter()
            .map(|it| (self.id(*it), self.signers[*it].sign_message(&message)));
        Command::ChangeHost(Box::new(HostElection {
            signatures: signed.collect(),
            statement,
        }))
    }

    pub(super) fn tree(&self) -> TreeRoot {
        let entries = self.entries();
        WholeTree::over(entries.iter().map(|it| LeafHash::of_entry(&it.hash))).tree_root()
    }

    /// The action that changes a member's weight.
    #[must_use]
    pub fn change(&self, member: usize, weight: u64) -> MemberChange {
        MemberChange {
            domain: None,
            name: None,
            node: self.id(member),
            roles: None,
            weight: Weight::new(weight),
        }
    }

    /// The indices of the current members.
    #[must_use]
    pub fn present(&self) -> Vec<usize> {
        let numbers = 0..self.signers.len();
        numbers
            .filter(|it| self.state.members.present(self.id(*it)).is_some())
            .collect()
    }

    /// The history as lines, one batch for each event.
    ///
    /// # Panics
    /// Never: events from the rules always serialize.
    #[must_use]
    pub fn batches(&self) -> Vec<EncodedBatch> {
        let mut head = Head::GENESIS;
        let batches = self.history.iter().map(|event| {
            let entry = event.to_entry().expect("an event can be written");
            let batch = encode_batch(&head, &[entry]).expect("an event fits in a line");
            head = *batch.head();
            batch
        });
        batches.collect()
    }

    /// The bytes of the ledger.
    #[must_use]
    pub fn bytes(&self) -> Vec<u8> {
        let batches = self.batches();
        batches
            .iter()
            .flat_map(EncodedBatch::bytes)
            .copied()
            .collect()
    }

    /// The entries of the ledger.
    #[must_use]
    pub fn entries(&self) -> Vec<Entry> {
        let places = self.batches();
        let places = places.iter().flat_map(EncodedBatch::entries);
        let entries = places.zip(&self.history).map(|(place, it)| Entry {
            seq: place.seq,
            timestamp: it.at,
            hash: place.hash,
            event: it.event.clone(),
        });
        entries.collect()
    }

    /// A writer of this ledger, in memory.
    #[must_use]
    pub fn writer(&self) -> LedgerWriter<MemoryStore> {
        self.writer_on(MemoryStore::new())
    }

    /// A writer of this ledger in a new directory.
    ///
    /// # Panics
    /// If it can't be created.
    #[must_use]
    pub fn writer_in(&self, dir: &Path) -> LedgerWriter<FileStore> {
        self.writer_on(FileStore::create(dir).expect("a new directory"))
    }

    /// A writer of this ledger on an empty store.
    ///
    /// # Panics
    /// If the store refuses the history.
    #[must_use]
    pub fn writer_on<L: EntryStore>(&self, mut store: L) -> LedgerWriter<L> {
        for batch in self.batches() {
            store
                .append(batch.previous(), &batch)
                .expect("the store takes a batch");
        }
        let verifier = self.signatures.shared_verifier();
        LedgerWriter::open(store, verifier).expect("what the rules gave replays")
    }

    /// Appends to a writer of this ledger everything that has happened since its last entry.
    ///
    /// # Panics
    /// If it belongs to another ledger.
    pub fn continue_on<L: EntryStore>(&self, writer: &mut LedgerWriter<L>) {
        let recorded = writer.state().entries;
        let news = self.history.iter().skip(recorded as usize);
        for DatedEvent { at, event } in news {
            if let Some(command) = Command::that_causes(event) {
                writer
                    .submit(&command, *at)
                    .expect("the rules took it before");
            }
        }
        let rest = writer.submit_each(&[], WriteTime::At(self.now));
        rest.expect("what is due can enter the ledger");
        assert_eq!(
            writer.state(),
            &self.state,
            "the writer comes to the same state"
        );
    }
}

impl Default for TestGroup {
    /// Three members of one weight, with real signatures.
    fn default() -> Self {
        let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
        Self::signing(signatures, Policy::default(), &[1, 1, 1])
    }
}
