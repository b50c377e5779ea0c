//! A group's installations in memory. The protocol makes every decision; this file only passes the results around, in
//! the same order as a [`Node`](crate::Node).

use std::sync::Arc;

use super::oracle::{Observation, Oracle, Violation};
use super::steps::{Recipient, Step, Topic};
use crate::protocol::exchange::{SharedStops, id_of as item_id};
use crate::protocol::facts::Facts;
use crate::protocol::queue::{Queue, QueueStatus, Queued};
use crate::protocol::statements::{StatementProspect, prospect};
use crate::protocol::stops::{KnownStops, Pool, StopState, progress_of_all};
use althing::internal::authorization::PendingDenial;
use althing::internal::joining::stops_to_sign;
use althing::internal::plan::{StopCounter as _, check_approval};
use althing::rules::action::{FreezeTarget, GrantTerms, RevocationTerms};
use althing::rules::state::ProposalState;
use althing::rules::statements::{Withdrawal, hash_of, id_of};
use althing::testing::actions::{authorize, freeze, model, revoke};
use althing::testing::{StandInVerifier, TestGroup};
use althing::values::label::Prose;
use althing::{
    Action, Ballot, Command, Decision, Digest, Event, GrantKind, Proposal, Seconds, State,
    Timestamp,
};

const MODEL: &str = "triage";
const HOST: usize = 0;

/// The statements that fit into one message. Stand-in signatures are too short to fill a real one.
const MESSAGE_SIZE: usize = 16;

#[derive(Clone)]
struct SimulatedInstallation {
    /// The member's index in the group.
    member: usize,
    state: Arc<State>,
    entries: usize,
    queue: Queue,
    denials: Vec<PendingDenial>,
    /// The stops that were stored when the disk filled up. Each change merges them with those in memory.
    on_full_disk: Option<Pool>,
}

#[derive(Clone)]
pub(super) struct World {
    /// The host's ledger, and everybody's keys.
    group: TestGroup,
    now: Timestamp,
    rogue: usize,
    /// The honest members' installations.
    installations: Vec<SimulatedInstallation>,
    /// Every proposal that a schedule can refer to, oldest first.
    proposals: Vec<Digest>,
    oracle: Oracle,
}

fn facts(state: &State, now: Timestamp) -> Facts<'_> {
    Facts {
        state,
        now,
        verifier: &StandInVerifier,
    }
}

impl World {
    pub(super) fn new(weights: &[u64]) -> Self {
        let mut group = TestGroup::of(weights);
        let everyone = Vec::from_iter(0..weights.len());
        group.pass(&everyone, authorize(MODEL));
        // Leaves room for backdating.
        group.wait_days(20);
        let rogue = weights.len() - 1;

        let mut world = Self {
            now: group.now,
            oracle: Oracle::new(model(MODEL), group.id(rogue)),
            group,
            rogue,
            installations: Vec::new(),
            proposals: Vec::new(),
        };
        world.install_newcomers();
        world
    }

    pub(super) fn take(&mut self, step: &Step) -> Result<(), Violation> {
        self.now = self.now.saturating_add(Seconds::new(1).unwrap());
        let count = self.installations.len();

        match *step {
            Step::Stop { member, revokes } => self.stop(member % count, revokes),
            Step::StopTogether { revokes } => return self.stop_together(revokes),
            Step::Propose { member, topic } => {
                let action = self.action(topic, &self.installations[member % count].state.clone());
                self.propose(member % count, action);
            }
            Step::Vote {
                member,
                proposal,
                decision,
            } => {
                if let Some(hash) = self.proposal(proposal) {
                    self.vote(member % count, hash, decision);
                }
            }
            Step::Pass(topic) => self.pass(topic),
            Step::RoguePropose { to, topic, offset } => {
                let action = self.action(topic, &self.group.state.clone());
                let at = self.date(offset);
                let (hash, command) = self.sign_proposal(self.rogue, action, at);
                self.proposals.push(hash);
                self.show(to, &[command]);
            }
            Step::RogueVote {
                to,
                proposal,
                decision,
                offset,
            } => {
                if let Some(hash) = self.proposal(proposal) {
                    let at = self.date(offset);
                    let command = self.sign_ballot(self.rogue, hash, decision, at);
                    self.show(to, &[command]);
                }
            }
            Step::RogueWithdraw { proposal } => self.withdraw(proposal),
            Step::RogueRotate => {
                self.record(&[]);
                let _ = self.group.rotate(self.rogue);
                self.now = self.now.max(self.group.now);
                self.fetch(HOST);
            }
            Step::Flood { to } => self.flood(to),
            Step::Exchange { one, other } => return self.hand_over(one % count, other % count),
            Step::Sync { member } => self.sync(member % count),
            Step::FillDisk { member } => {
                let installation = &mut self.installations[member % count];
                let stops = &installation.queue.stops;
                installation
                    .on_full_disk
                    .get_or_insert_with(|| stops.clone());
            }
            Step::Restart { member } => {
                let installation = &mut self.installations[member % count];
                installation.on_full_disk = None;
                let stops = &mut installation.queue.stops;
                *stops = serde_json::from_str(&serde_json::to_string(stops).unwrap()).unwrap();
            }
            Step::Wait { seconds } => {
                self.now = self.now.saturating_add(Seconds::new(seconds).unwrap());
            }
        }
        self.check()
    }

    /// Ends the faults: the members reach each other, then the host, and then the three-day denials run out. If an
    /// installation still asks for new signatures on a stop, the members give them.
    pub(super) fn recover(mut self) -> Result<(), Violation> {
        for installation in &mut self.installations {
            installation.on_full_disk = None;
        }
        self.exchange_all();
        self.check()?;
        self.oracle.check_spread(&self.observe(), self.now)?;
        self.catch_up()?;
        if self.asks_for_signatures() {
            self.stop_together(true)?;
            self.catch_up()?;
        }
        self.oracle.check_agreement(&self.observe())
    }

    /// Returns whether any installation asks for new signatures, because a stop can't be recorded or the host refuses
    /// its member's statement.
    fn asks_for_signatures(&self) -> bool {
        let host = &self.installations[HOST];
        let is_refused = |command: &Command| {
            let objection = host.queue.objection(command, facts(&host.state, self.now));
            objection.is_some_and(|objection| objection.hint.contains("--revoke"))
        };
        let observations = self.observe();
        let mut all = observations.iter();
        all.any(|it| !it.unrecordable.is_empty() || it.waiting.iter().any(is_refused))
    }

    fn catch_up(&mut self) -> Result<(), Violation> {
        for days in [0, 2, 4, 4] {
            self.now = self.now.saturating_add(Seconds::days(days));
            for index in (0..self.installations.len()).rev() {
                self.sync(index);
            }
            self.exchange_all();
            self.check()?;
        }
        Ok(())
    }

    fn check(&mut self) -> Result<(), Violation> {
        for index in 0..self.installations.len() {
            self.settle(index);
        }
        let observations = self.observe();
        self.oracle.check(&observations, self.now)
    }

    pub(super) fn observe(&self) -> Vec<Observation> {
        let observe = |installation: &SimulatedInstallation| {
            let state = &installation.state;
            let mut denied = Vec::new();
            for grant in state.grants.standing(GrantKind::Model, &model(MODEL)) {
                let denials = installation.denials.iter();
                let denials = denials.filter(|denial| denial.denies(grant, state, self.now));
                denied.extend(denials.map(|denial| (grant, denial.proposal())));
            }

            let progress = progress_of_all(&installation.queue.stops, facts(state, self.now));
            let in_state = |wanted| {
                let stops = progress.iter().filter(|stop| stop.state == wanted);
                stops.map(|stop| stop.proposal).collect()
            };
            let statements = installation.queue.statements.iter();
            // A ballot that the vote closed without goes on waiting, and is reported as omitted.
            let (lost, waiting): (Vec<&Queued>, _) = statements.partition(|queued| {
                matches!(queued.status, QueueStatus::Lost(_))
                    || prospect(&queued.command, queued.since, &[], facts(state, self.now))
                        == StatementProspect::Missing
            });
            let commands = |all: Vec<&Queued>| all.iter().map(|it| it.command.clone()).collect();

            let pool = &installation.queue.stops;
            let sums = pool
                .decided()
                .filter(|hash| pool.complete().all(|it| it != *hash));
            Observation {
                sums: sums.map(id_of).collect(),
                member: self.group.id(installation.member),
                state: Arc::clone(state),
                denied,
                pending: in_state(StopState::Pending),
                unrecordable: in_state(StopState::Unrecordable),
                waiting: commands(waiting),
                lost: commands(lost),
            }
        };
        self.installations.iter().map(observe).collect()
    }

    fn settle(&mut self, index: usize) {
        let installation = &mut self.installations[index];
        if let Some(mut stored) = installation.on_full_disk.clone() {
            stored.merge(&installation.queue.stops);
            installation.queue.stops = stored;
        }

        let settled = installation
            .queue
            .stops
            .settle(facts(&installation.state, self.now));
        let denials = &mut installation.denials;
        denials.retain(|denial| !settled.judged.contains(&denial.proposal()));
        denials.extend(settled.in_force);

        let complete = Vec::from_iter(installation.queue.stops.complete().copied());
        let member = self.group.id(installation.member);
        self.oracle
            .note_counted(member, &installation.state, &complete);
    }

    fn install_newcomers(&mut self) {
        for member in 0..self.group.signers.len() {
            let is_installed = self.installations.iter().any(|it| it.member == member);
            if member != self.rogue && !is_installed {
                self.installations.push(SimulatedInstallation {
                    member,
                    state: Arc::clone(&self.group.state),
                    entries: self.group.history.len(),
                    queue: Queue::default(),
                    denials: Vec::new(),
                    on_full_disk: None,
                });
            }
        }
    }
}

/// Signing.
impl World {
    fn date(&mut self, offset: i64) -> Timestamp {
        self.now = self.now.next();
        let micros = self
            .now
            .as_micros()
            .saturating_add_signed(offset * 1_000_000);
        Timestamp::from_micros(micros).unwrap()
    }

    fn proposal(&self, age: usize) -> Option<Digest> {
        self.proposals.iter().rev().nth(age).copied()
    }

    fn action(&mut self, topic: Topic, state: &State) -> Action {
        let subject = model(MODEL);
        let newest = state.grants.standing(GrantKind::Model, &subject).last();
        let target = FreezeTarget::Subject(subject.clone());
        match topic {
            Topic::Freeze { seconds } => Action::EmergencyFreeze {
                target,
                duration_seconds: Seconds::new(seconds).unwrap(),
            },
            Topic::FreezeAnotherModel => freeze("another", 3),
            Topic::Revoke => revoke(MODEL),
            Topic::RevokeNewestGrant => Action::RevokeModel(RevocationTerms {
                grant_id: newest,
                subject,
            }),
            Topic::Grant => authorize(MODEL),
            Topic::Renew => Action::AuthorizeModel(GrantTerms {
                replaces: newest.into_iter().collect(),
                ..GrantTerms::unlimited(subject)
            }),
            Topic::Lift => Action::LiftFreeze { target },
            Topic::Admit => self.group.add(1),
            Topic::ReplaceRogueKey => self.group.replace_key(self.rogue),
            Topic::RemoveRogue => Action::RemoveNode {
                node: self.group.id(self.rogue),
            },
        }
    }

    fn sign_proposal(&mut self, member: usize, action: Action, at: Timestamp) -> (Digest, Command) {
        let signed = self.group.signers[member].sign(Proposal {
            created_at: at,
            description: Prose::default(),
            ledger: self.group.state.ledger,
            parameters: serde_json::Map::new(),
            proposer: self.group.id(member),
            title: "A proposal".parse().unwrap(),
            action,
        });
        let hash = hash_of(&signed.statement);
        self.oracle.note_proposal(hash, signed.content());
        (hash, Command::Propose(signed))
    }

    fn sign_ballot(
        &mut self,
        member: usize,
        proposal: Digest,
        decision: Decision,
        at: Timestamp,
    ) -> Command {
        let signed = self.group.signers[member].sign(Ballot {
            cast_at: at,
            decision,
            ledger: self.group.state.ledger,
            proposal,
            rationale: Prose::default(),
            voter: self.group.id(member),
        });
        self.oracle.note_ballot(signed.content());
        Command::Vote(signed)
    }
}

/// What honest members do.
impl World {
    fn signing_state(&self, index: usize) -> State {
        let installation = &self.installations[index];
        let settled = installation.state.settled(self.now);
        installation.queue.stops.overlay(facts(&settled, self.now))
    }

    fn hand_in(&mut self, index: usize, command: Command) {
        let installation = &mut self.installations[index];
        let facts = facts(&installation.state, self.now);
        if installation.queue.objection(&command, facts).is_some() {
            return;
        }
        self.oracle
            .note_acknowledged(self.group.id(installation.member), &command);
        let commands = [command];
        self.oracle
            .note_given(self.group.id(installation.member), &commands);
        installation.queue.accept(&commands, 0, self.now);
        installation.queue.receive(&commands, &[], facts);
        self.settle(index);
    }

    fn propose(&mut self, index: usize, action: Action) -> Digest {
        let at = self.date(0);
        let (hash, command) = self.sign_proposal(self.installations[index].member, action, at);
        self.proposals.push(hash);
        self.hand_in(index, command);
        hash
    }

    fn vote(&mut self, index: usize, hash: Digest, decision: Decision) {
        let state = self.signing_state(index);
        let member = self.installations[index].member;
        let Some(vote) = state.proposals.named(&hash) else {
            return;
        };
        let may_vote = self.now < vote.deadline
            && vote.electorate.contains_key(&self.group.id(member))
            && (decision != Decision::Approve || check_approval(&state, vote).is_ok());
        if may_vote {
            let at = self.date(0);
            let command = self.sign_ballot(member, hash, decision, at);
            self.hand_in(index, command);
        }
    }

    fn stop(&mut self, index: usize, revokes: bool) {
        let recorded = Arc::clone(&self.installations[index].state);
        let member = self.group.id(self.installations[index].member);
        for action in stops_to_sign(
            GrantKind::Model,
            &model(MODEL),
            revokes,
            &recorded,
            self.now,
        ) {
            let state = self.signing_state(index);
            let pool = self.installations[index].queue.stops.clone();
            let known = KnownStops::new(&pool, facts(&recorded, self.now));
            let joined = known.vote_to_join(&state, &action, member);
            match joined.and_then(|id| state.proposals.get(id)) {
                Some(open) if has_approved(open, member) => {}
                Some(open) => self.vote(index, open.hash, Decision::Approve),
                None => {
                    let hash = self.propose(index, action);
                    self.vote(index, hash, Decision::Approve);
                }
            }

            let state = self.signing_state(index);
            let pool = self.installations[index].queue.stops.clone();
            let known = KnownStops::new(&pool, facts(&recorded, self.now));
            if let Some(twin) = known.unsigned_twins(&state, member).first() {
                self.vote(index, twin.hash, Decision::Approve);
            }
        }
    }

    /// Members who read "Not stopped yet" run the command a second time.
    fn stop_together(&mut self, revokes: bool) -> Result<(), Violation> {
        self.exchange_all();
        for _ in 0..2 {
            for index in 0..self.installations.len() {
                self.stop(index, revokes);
                for other in 0..self.installations.len() {
                    self.exchange(index, other);
                }
            }
        }
        self.check()?;
        self.oracle.check_stopped(&self.observe(), self.now)?;
        // The stop must still deny almost a day later, or the members would have no time to decide.
        let mut later = self.clone();
        later.now = later.now.saturating_add(Seconds::new(23 * 3_600).unwrap());
        later.check()?;
        later.oracle.check_stopped(&later.observe(), later.now)
    }

    fn hand_over(&mut self, one: usize, other: usize) -> Result<(), Violation> {
        let sender = self.observe().swap_remove(one);
        self.exchange(one, other);
        self.check()?;
        let receiver = self.observe().swap_remove(other);
        self.oracle.check_handed_over(&sender, &receiver, self.now)
    }

    fn exchange_all(&mut self) {
        let count = self.installations.len();
        for index in (1..count).chain(1..count - 1) {
            self.exchange(HOST, index);
        }
    }

    fn exchange(&mut self, one: usize, other: usize) {
        if one != other {
            for (from, to) in [(one, other), (other, one), (one, other)] {
                self.send(from, to);
            }
        }
    }

    fn send(&mut self, from: usize, to: usize) {
        let (sender, receiver) = (&self.installations[from], &self.installations[to]);
        let shared = |it: &SimulatedInstallation| {
            SharedStops::of(&it.queue.stops, facts(&it.state, self.now))
        };
        let (own, theirs) = (shared(sender), shared(receiver));
        let recorded = |vote: &ProposalState| self.recorded_statements(vote);

        let offer = own.offer(receiver.entries as u64, &sender.state, recorded);
        let mut statements = [offer.urgent, offer.others].concat();
        statements.retain(|command| !theirs.ids.contains(&item_id(command)));
        statements.truncate(MESSAGE_SIZE);
        let (complete, state, entries) =
            (own.complete(), Arc::clone(&sender.state), sender.entries);

        self.receive(to, &statements, &complete);
        let receiver = &mut self.installations[to];
        if receiver.entries < entries {
            (receiver.state, receiver.entries) = (state, entries);
            self.settle(to);
            self.receive(to, &statements, &complete);
        }
    }

    fn recorded_statements(&self, vote: &ProposalState) -> Vec<Command> {
        let proposal = self
            .group
            .history
            .iter()
            .find_map(|dated| match &dated.event {
                Event::ProposalCreated(signed) if *signed.content() == vote.content => Some(signed),
                _ => None,
            });
        let ballots = vote.electorate.values().filter_map(|it| it.vote.as_ref());
        let ballots = ballots.map(|cast| Command::Vote(cast.signed()));
        let proposal = proposal.cloned().map(Command::Propose);
        proposal.into_iter().chain(ballots).collect()
    }

    fn receive(&mut self, index: usize, statements: &[Command], complete: &[Digest]) {
        if !statements.is_empty() {
            let installation = &mut self.installations[index];
            self.oracle
                .note_given(self.group.id(installation.member), statements);
            installation
                .queue
                .receive(statements, complete, facts(&installation.state, self.now));
            self.settle(index);
        }
    }

    fn fetch(&mut self, index: usize) {
        let installation = &mut self.installations[index];
        if installation.entries < self.group.history.len() {
            installation.state = Arc::clone(&self.group.state);
            installation.entries = self.group.history.len();
        }
        self.settle(index);
    }

    fn reconcile(&mut self, index: usize) -> Vec<Command> {
        self.fetch(index);
        let installation = &mut self.installations[index];
        installation
            .queue
            .reconcile(facts(&installation.state, self.now), self.now)
    }

    fn sync(&mut self, index: usize) {
        self.exchange(index, HOST);
        self.record(&[]);
        let outgoing = self.reconcile(index);
        if !outgoing.is_empty() {
            self.record(&outgoing);
            self.reconcile(index);
        }
    }
}

fn has_approved(vote: &ProposalState, member: althing::NodeId) -> bool {
    let cast = vote.electorate.get(&member).and_then(|it| it.vote.as_ref());
    cast.is_some_and(|cast| cast.ballot.content().decision == Decision::Approve)
}

/// What the host does.
impl World {
    fn record(&mut self, commands: &[Command]) {
        let state = Arc::clone(&self.group.state);
        if state.proposals.open().any(|vote| vote.deadline <= self.now) {
            let queue = &self.installations[HOST].queue;
            for (at, command) in queue.overdue(self.group.now, facts(&state, self.now)) {
                self.write(&[command], at);
            }
        }
        let queue = &self.installations[HOST].queue;
        let before = queue.prerequisites(commands, facts(&self.group.state, self.now));
        self.write(&before, self.now);
        self.write(commands, self.now);
        self.fetch(HOST);
        self.install_newcomers();
    }

    fn write(&mut self, commands: &[Command], at: Timestamp) {
        let queue = &self.installations[HOST].queue;
        let facts = facts(&self.group.state, self.now);
        let mut accepted = commands.to_vec();
        accepted.retain(|command| queue.objection(command, facts).is_none());
        self.group.now = at;
        self.group.settle();
        for command in accepted {
            let _ = self.group.submit(&command);
        }
    }

    fn pass(&mut self, topic: Topic) {
        let action = self.action(topic, &self.group.state.clone());
        let at = self.date(0);
        let (hash, proposal) = self.sign_proposal(HOST, action, at);
        self.proposals.push(hash);
        self.record(&[proposal]);
        for member in 0..self.group.signers.len() {
            let vote = self.group.state.proposals.named(&hash);
            if vote.is_some_and(|vote| vote.ended.is_none()) {
                let at = self.date(0);
                let ballot = self.sign_ballot(member, hash, Decision::Approve, at);
                self.record(&[ballot]);
            }
        }
    }
}

/// What the rogue member does.
impl World {
    fn show(&mut self, to: Recipient, statements: &[Command]) {
        match to {
            Recipient::Peer(member) => {
                // It claims a verdict for everything.
                let complete = self.proposals.clone();
                self.receive(member % self.installations.len(), statements, &complete);
            }
            Recipient::Ledger => self.record(statements),
        }
    }

    fn withdraw(&mut self, age: usize) {
        let Some(proposal) = self.proposal(age) else {
            return;
        };
        let withdrawn_at = self.date(0);
        let signed = self.group.signers[self.rogue].sign(Withdrawal {
            ledger: self.group.state.ledger,
            proposal,
            proposer: self.group.id(self.rogue),
            withdrawn_at,
        });
        self.record(&[Command::Withdraw(signed)]);
    }

    fn flood(&mut self, to: usize) {
        let mut statements = Vec::new();
        for number in 0..3 * MESSAGE_SIZE {
            let at = self.date(30);
            let action = freeze(&format!("flood-{number}"), 3);
            statements.push(self.sign_proposal(self.rogue, action, at).1);
        }
        self.show(Recipient::Peer(to), &statements);
    }
}
