//! A group whose members each run a server, and what their operators can do. Member 0 is the first host.

use std::fs;
use std::ops::{Deref, Range};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use althing::keys::seeded::accept_forgeable_signatures;
pub use althing::keys::seeded::nth_signing_key as seeded_key;
use althing::ledger::LedgerView;
use althing::ledger::signing::{JournaledKey, ProposalDraft, SignError, claim};
use althing::rules::statements::hash_of;
use althing::testing::{SignatureMode, actions, genesis};
use althing::{
    Action, Command, Decision, Event, Genesis, GrantKind, GrantTerms, KeyAlgorithm, MlDsaVerifier,
    Policy, Refusal, State, Statement, Timestamp,
};
use althing_hosting::internal::{
    Original, Replication, SyncOptions, mark_moved, mark_restored, set_original,
};
use althing_hosting::{MachineKey, NodeError};
use althing_simulator::internal::{self as machines, Machines};

use crate::network::{self, MachineUse, Tampering, url};

pub const DAY: i64 = 86_400;

/// How `althing status` syncs.
pub const STATUS: SyncOptions = SyncOptions::BRIEF_WITH_EVERYONE;

fn founding(size: usize, names_host: bool) -> Genesis {
    let plain = genesis(
        &vec![1; size],
        Policy::default(),
        SignatureMode::MlDsa(KeyAlgorithm::MlDsa44),
    );
    let mut founding = plain.statement.content().clone();
    founding.host.url = names_host.then(|| url(0).parse().unwrap());
    let statement = Statement::new(founding).unwrap();
    let signatures = (0..size).map(|member| {
        seeded_key(member)
            .sign_message(&statement.message())
            .unwrap()
    });
    Genesis {
        signatures: signatures.collect(),
        statement,
    }
}

pub fn draft(action: Action) -> ProposalDraft {
    ProposalDraft {
        action,
        title: "Title".parse().unwrap(),
        description: Default::default(),
        parameters: Default::default(),
    }
}

/// Who runs what.
pub struct Layout {
    pub founders: Vec<MachineUse>,
    /// Whether there is a machine for one more member.
    pub has_newcomer: bool,
    /// The machine that each replica with a token follows.
    pub fleet: Vec<usize>,
    /// The models that may run.
    pub models: &'static [&'static str],
}

pub struct World(Machines<Tampering>);

impl Deref for World {
    type Target = Machines<Tampering>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl World {
    /// Three to five members, who all know that the model `x` may run.
    pub fn new(size: usize) -> Self {
        Self::with_addresses(size, size)
    }

    /// As [`new`](Self::new), but only the first `addresses` members can be connected to.
    pub fn with_addresses(size: usize, addresses: usize) -> Self {
        let usage = |member| match member < addresses {
            true => MachineUse::Announced,
            false => MachineUse::Closed,
        };
        Self::with_usage(&Vec::from_iter((0..size).map(usage)), &[])
    }

    /// Members who all serve with `--url`, and replicas with a token that follow these machines.
    pub fn with_fleet(size: usize, fleet: &[usize]) -> Self {
        Self::with_usage(&vec![MachineUse::Announced; size], fleet)
    }

    pub fn with_usage(founders: &[MachineUse], fleet: &[usize]) -> Self {
        Self::of(&Layout {
            founders: founders.to_vec(),
            has_newcomer: false,
            fleet: fleet.to_vec(),
            models: &["x"],
        })
    }

    pub fn of(layout: &Layout) -> Self {
        // Real signatures, and above all their size, would take most of the time.
        accept_forgeable_signatures();
        let size = layout.founders.len();
        let members = size + usize::from(layout.has_newcomer);
        let genesis = &founding(size, layout.founders[0] == MachineUse::Announced);
        let mut usages = layout.founders.clone();
        usages.resize(members, MachineUse::Absent);
        usages.resize(members + layout.fleet.len(), MachineUse::Listening);
        let world = Self(Machines::found(genesis, &usages, members, Tampering::default()).unwrap());
        world.start(0);
        for model in layout.models {
            world.pass_at(0, &Vec::from_iter(0..size - 1), actions::authorize(model));
        }
        let replicas = Vec::from_iter(world.installed().skip(1));
        for replica in &replicas {
            let server = replica
                .checked_sub(members)
                .map_or(0, |nth| layout.fleet[nth]);
            world.join(*replica, server, false).unwrap();
            world.start(*replica);
        }
        // The servers announce their addresses, and then everybody learns them.
        for replica in replicas.iter().chain(&replicas) {
            world.gossip(*replica);
        }
        world
    }

    pub fn members(&self) -> Range<usize> {
        0..self.ids.len()
    }

    pub fn installed(&self) -> impl Iterator<Item = usize> {
        self.all()
            .filter(|machine| self.usage(*machine) != MachineUse::Absent)
    }

    pub fn wait(&self, seconds: i64) {
        self.time.fetch_add(seconds, SeqCst);
    }

    pub fn skew(&self, member: usize, seconds: i64) {
        self.machines[member].skew.store(seconds, SeqCst);
    }

    pub fn omits(&self, machine: usize, command: &Command) -> bool {
        network::omits(self, machine, command)
    }

    /// Makes every write to the ledger fail, at the point where a full disk does: noting who holds the write lock.
    pub fn fill_disk(&self, member: usize, is_full: bool) {
        let lock = self.dir(member).join("LOCK");
        let _ = (fs::remove_file(&lock), fs::remove_dir(&lock));
        // An idle writer may recreate the file in between.
        while is_full && fs::create_dir(&lock).is_err() {
            fs::remove_file(&lock).unwrap();
        }
    }

    pub fn start(&self, member: usize) {
        self.try_start(member).unwrap();
    }

    /// A round of a server's background work, or `althing status` where there is no server.
    pub fn step(&self, member: usize) -> Result<Option<NodeError>, NodeError> {
        self.wait(1);
        let Some(node) = self.node(member) else {
            return Ok(None);
        };
        if self.usage(member) == MachineUse::CommandLine {
            self.try_start(member)?;
            return Ok(Replication::of(&self.node(member).unwrap())
                .sync_with(STATUS)?
                .warning);
        }
        let outcome = node.step();
        self.await_deadlines(member);
        outcome
    }

    /// Lets a running server exchange with each of its peers once.
    pub fn gossip(&self, member: usize) {
        if let Some(node) = self
            .node(member)
            .filter(|_| self.omission(member).is_none())
        {
            Replication::of(&node).gossip(true);
        }
    }

    /// As [`gossip`](Self::gossip), with peers that add `items` to a list in their replies.
    pub fn plant(&self, member: usize, list: &'static str, items: serde_json::Value) {
        let items = items.as_array().unwrap().iter();
        *self.planted.lock().unwrap() = items.map(|item| (list, item.clone())).collect();
        self.gossip(member);
        self.planted.lock().unwrap().clear();
    }

    /// Lets every running server take two steps, and exchange with its peers after each.
    pub fn settle(&self) {
        for member in self.all().chain(self.all()) {
            let _ = self.step(member);
            self.gossip(member);
        }
    }

    pub fn view(&self, member: usize) -> Arc<LedgerView> {
        let open = || Arc::new(LedgerView::open(self.dir(member), &MlDsaVerifier).unwrap());
        self.node(member)
            .and_then(|node| node.ledger().view().ok())
            .unwrap_or_else(open)
    }

    /// The reason of the member's answer, or the code that says why there is none.
    pub fn answer(&self, member: usize, model: &str) -> &'static str {
        let answer = machines::ask(&self.node(member).unwrap(), &actions::model(model));
        answer.map_or_else(|unavailable| unavailable.code(), |answer| answer.reason())
    }

    /// The member's key according to `state`, or its first one if it is no member there.
    pub fn key(&self, member: usize, state: &State) -> JournaledKey {
        let named = state.members.get(self.ids[member]);
        let key = named.map_or_else(
            || seeded_key(member).public_key().clone(),
            |named| named.head_key().unwrap().clone(),
        );
        MachineKey::of(&self.machines[member].keys, &key)
            .unwrap()
            .unwrap()
            .open()
            .unwrap()
    }

    /// Has `member` sign on the machine `at`.
    fn sign(
        &self,
        member: usize,
        at: usize,
        make: impl FnOnce(&mut JournaledKey, &State, Timestamp) -> Result<Command, SignError>,
    ) -> Result<Command, NodeError> {
        self.wait(1);
        let node = self.node(at).unwrap();
        let now = node.signing_time()?;
        let state = node.signing_state(now)?;
        Ok(make(&mut self.key(member, &state), &state, now)?)
    }

    pub fn proposal(&self, member: usize, at: usize, action: Action) -> Result<Command, NodeError> {
        let draft = draft(action);
        self.sign(member, at, |key, state, now| {
            key.propose(draft, state, now).map(Command::Propose)
        })
    }

    pub fn ballot(
        &self,
        member: usize,
        at: usize,
        proposal: &Command,
        decision: Decision,
    ) -> Result<Command, NodeError> {
        let Command::Propose(signed) = proposal else {
            panic!("expected a proposal")
        };
        self.sign(member, at, |key, state, now| {
            let proposal = state
                .proposals
                .named(&hash_of(&signed.statement))
                .ok_or(Refusal::UnknownProposal)?;
            key.vote((decision, Default::default()), proposal, state, now)
                .map(Command::Vote)
        })
    }

    /// A proposal by the first voter and everyone's approval, signed on the machine `at` and sent to nobody.
    pub fn approved(
        &self,
        at: usize,
        voters: &[usize],
        action: Action,
    ) -> Result<Vec<Command>, NodeError> {
        self.wait(1);
        let now = self.node(at).unwrap().signing_time()?;
        let mut state = State::clone(&self.view(at).state);
        let proposal = self
            .key(voters[0], &state)
            .propose(draft(action), &state, now)?;
        state.apply(
            now.max(state.now),
            &Event::ProposalCreated(proposal.clone()),
        );
        let vote = state
            .proposals
            .named(&hash_of(&proposal.statement))
            .unwrap();
        let mut commands = vec![Command::Propose(proposal)];
        for voter in voters {
            let approval = (Decision::Approve, Default::default());
            commands.push(Command::Vote(
                self.key(*voter, &state).vote(approval, vote, &state, now)?,
            ));
        }
        Ok(commands)
    }

    pub fn rotation(&self, member: usize) -> Result<Command, NodeError> {
        self.rotation_at(member, member)
    }

    pub fn rotation_at(&self, member: usize, at: usize) -> Result<Command, NodeError> {
        self.sign(member, at, |key, state, now| {
            let number = self.time.load(SeqCst) as usize;
            let new = seeded_key(number);
            self.machines[member]
                .keys
                .import(&format!("key-{number}"), &new, None)
                .unwrap();
            let keys = claim(&new, None, self.ids[member], state.ledger)?;
            Ok(Command::RotateKey(Box::new(key.rotate(keys, state, now)?)))
        })
    }

    pub fn submit(&self, member: usize, command: &Command) -> Result<Vec<u64>, NodeError> {
        machines::submit(&self.node(member).unwrap(), command)
    }

    /// Passes a proposal with statements that are all handed in at one machine, so that no other learns of it.
    pub fn pass_at(&self, at: usize, voters: &[usize], action: Action) {
        self.try_pass_at(at, voters, action).unwrap();
    }

    pub fn try_pass_at(
        &self,
        at: usize,
        voters: &[usize],
        action: Action,
    ) -> Result<(), NodeError> {
        let proposal = self.proposal(voters[0], at, action)?;
        self.submit(at, &proposal)?;
        for voter in voters {
            self.submit(at, &self.ballot(*voter, at, &proposal, Decision::Approve)?)?;
        }
        Ok(())
    }

    pub fn stand(&self, member: usize) -> Result<(), NodeError> {
        self.stand_with(member, self.key(member, &self.view(member).state))
    }

    pub fn support(&self, member: usize, candidate: usize) -> Result<(), NodeError> {
        self.support_with(
            member,
            candidate,
            self.key(member, &self.view(member).state),
        )
    }

    pub fn elect(&self, candidate: usize, supporters: &[usize]) {
        self.stand(candidate).unwrap();
        for member in supporters {
            self.support(*member, candidate).unwrap();
        }
        assert!(self.node(candidate).unwrap().is_host());
    }

    pub fn back_up(&self, member: usize) {
        self.try_back_up(member).unwrap();
    }

    /// Restores the ledger directory and restarts. Without its journal, the key forgets what it has signed.
    pub fn restore(&self, member: usize, loses_journal: bool) {
        self.restore_files(member, loses_journal);
        self.start(member);
    }

    /// `althing restore --in-place`, and a start.
    pub fn start_restored(&self, machine: usize, original: Original) {
        self.stop(machine);
        let dir = self.dir(machine);
        let keys = &self.machines[machine].keys;
        let is_move = original == Original::Moved;
        mark_restored(
            dir,
            &self.view(machine),
            keys,
            None,
            is_move,
            self.clock(machine),
        )
        .unwrap();
        set_original(dir, original).unwrap();
        self.start(machine);
    }

    /// `althing backup --final`
    pub fn disable(&self, machine: usize) {
        mark_moved(self.dir(machine), &self.view(machine), Default::default()).unwrap();
    }

    /// A grant that replaces the model's live ones.
    pub fn renewal(&self, model: &str) -> Action {
        let mut terms = GrantTerms::unlimited(actions::model(model));
        terms.replaces = self
            .view(0)
            .state
            .grants
            .standing(GrantKind::Model, &terms.subject)
            .collect();
        Action::AuthorizeModel(terms)
    }

    pub fn restore_files(&self, member: usize, loses_journal: bool) {
        self.try_restore(member, loses_journal).unwrap();
    }
}

pub fn copy_dir(from: &Path, to: &Path) {
    machines::copy_dir(from, to).unwrap();
}
