//! Host mode. Each member runs a real [`Node`] in a temporary directory.
//!
//! Real servers long-poll, so they act as soon as another has news. Here a machine syncs when another's ledger or pending
//! stops have changed, and otherwise every few days.

mod operator;
mod tap;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use althing::internal::side_files::PENDING_STOPS;
use althing::rules::tree_head::{Cosignature, LedgerOrigin, TreeHead};
use althing::storage::LedgerFiles;
use althing::{Checkpoint, Command, Genesis, Head, State, Timestamp};
use althing_hosting::{Node, NodeError};

use crate::founding::START;
use crate::machines::{MachineUse, Machines, ask, submit};
use crate::network::MemberSet;
use crate::promise::Promise;
use crate::replica::read_entries;
use crate::stops::allows;
use crate::trace::ArrowKind;
use crate::world::{DAY, Happening, SECOND, World};
use althing_hosting::internal::Replication;
use tap::{Tap, whole_batches};

/// A summary of a machine's ledger and pending stops. Comparing two shows whether the machines need to sync.
#[derive(Debug, Clone, PartialEq, Eq)]
struct SyncState {
    term: u64,
    head: Head,
    stops: Option<String>,
}

/// The machines, and when they sync. It is empty in other modes.
#[derive(Default)]
pub(crate) struct Hosted {
    machines: Option<Rc<Machines<Tap>>>,
    sync_states: Vec<Option<SyncState>>,
    synced_at: Vec<Timestamp>,
    /// The machines that are about to sync.
    will_sync: MemberSet,
    /// How many of the scenario's failovers have happened.
    failovers: usize,
    /// What operators had to do that the scenario did not plan.
    pub(crate) notes: Vec<String>,
}

impl World<'_> {
    /// Starts the host, and lets the other founders join it.
    pub(crate) fn install(&mut self, genesis: &Genesis) -> Result<(), NodeError> {
        let count = self.members.len();
        let tap = Tap {
            sides: self.links.sides.clone().into(),
            is_attacking: false.into(),
            accepted: Default::default(),
            hidden: Default::default(),
        };
        let machines = Rc::new(Machines::found(
            genesis,
            &vec![MachineUse::Absent; count],
            count,
            tap,
        )?);

        machines.set_usage(0, MachineUse::Announced);
        machines.try_start(0)?;
        self.hosted = Hosted {
            machines: Some(Rc::clone(&machines)),
            sync_states: vec![None; count],
            synced_at: vec![START; count],
            ..Hosted::default()
        };
        (1..count).try_for_each(|member| self.join_if_admitted(member))?;
        // Members learn each other's addresses through the host, so it is honest until they have.
        machines
            .is_attacking
            .store(!self.host_attacks.is_empty(), SeqCst);
        self.notice();
        Ok(())
    }

    fn machines(&self) -> Option<Rc<Machines<Tap>>> {
        self.hosted.machines.clone()
    }

    pub(crate) fn node(&self, member: usize) -> Option<std::sync::Arc<Node>> {
        self.hosted.machines.as_ref()?.node(member)
    }

    /// Moves every machine's clock to the time of the run.
    pub(crate) fn set_clocks(&mut self) {
        if let Some(machines) = self.machines() {
            // A writer compares its clock with the real time that has passed, and would see a jump.
            let nodes = machines.all().filter_map(|machine| machines.node(machine));
            nodes.for_each(|node| node.ledger().trust_clock());
            machines
                .time
                .store((self.now.as_micros() / SECOND) as i64, SeqCst);
            machines
                .all()
                .for_each(|machine| machines.await_deadlines(machine));
        }
    }

    /// Returns whether no machine has news for another.
    pub(crate) const fn is_synced(&self) -> bool {
        self.hosted.will_sync.is_empty()
    }

    /// Submits a member's signed statements to its own node, which keeps and forwards them.
    pub(crate) fn hand_over(&mut self, member: usize, commands: Vec<Command>) {
        let (Some(machines), Some(node)) = (self.machines(), self.node(member)) else {
            return commands
                .into_iter()
                .for_each(|command| self.submit(member, 0, command));
        };
        for command in commands {
            if member == 0 && machines.attacks() && node.is_host() {
                self.receive(0, command);
                continue;
            }

            // A statement that the network delays or loses stays in the node's outbox until its next sync.
            let is_held_up = !node.is_host() && (self.network_delay() > 0 || self.loses());
            machines.cut_off(member, is_held_up);
            self.hide_from(member);
            let outcome = submit(&node, &command);
            machines.cut_off(member, false);

            let ends = (member, self.host_of(member));
            self.trace.arrow(
                (0, ArrowKind::Statement),
                ends,
                self.now,
                outcome.is_ok().then_some(0),
            );

            // Evidence that a failover drops is not resent, so the member keeps it until the ledger shows it.
            let is_taken = outcome.as_ref().err().is_none_or(NodeError::is_kept);
            if is_taken && !matches!(command, Command::Accuse(_)) {
                self.members[member]
                    .outbox
                    .retain(|other| *other != command);
            }
            if outcome.is_err() {
                self.plan_sync(member);
            }
            self.notice();
        }
    }

    /// Submits a statement to a host's node, and counts a refusal.
    pub(crate) fn record_at(&mut self, host: usize, command: &Command) {
        if let Some(Err(error)) = self.node(host).map(|node| submit(&node, command))
            && let NodeError::Ledger(error) = error
        {
            self.count_refusal(error.code(), &error);
        }
    }

    /// The state that a member signs against: with deadlines applied, and with pending stops as open votes.
    pub(crate) fn signing_state(&self, member: usize) -> State {
        let pending = self
            .node(member)
            .and_then(|node| node.signing_state(self.now).ok());
        pending.unwrap_or_else(|| {
            self.members[member]
                .replica
                .state
                .settled(self.now)
                .into_owned()
        })
    }

    /// The host according to a member's own replica.
    pub(crate) fn host_of(&self, member: usize) -> usize {
        let host = self.members[member].replica.state.host.node;
        self.members
            .iter()
            .position(|other| other.node == host)
            .unwrap_or(0)
    }

    pub(crate) fn plan_sync(&mut self, member: usize) {
        if !self.hosted.will_sync.contains(member) && self.node(member).is_some() {
            self.hosted.will_sync = self.hosted.will_sync.with(member);
            // A real node retries every two seconds.
            let mut after = SECOND + self.network_delay();
            while self.loses() {
                after += 2 * SECOND;
            }
            self.schedule(after, member, Happening::Syncs);
        }
    }

    /// Runs a member's operator tasks, and schedules a sync if its machine is stale or may have something to exchange.
    pub(crate) fn operate_and_schedule_sync(&mut self, member: usize) {
        self.operate(member);
        let Some(machines) = self
            .machines()
            .filter(|machines| machines.node(member).is_some())
        else {
            return;
        };

        let is_stale = self.now.as_micros() - self.hosted.synced_at[member].as_micros() > 3 * DAY;
        let has_outbox =
            althing_hosting::sent(machines.dir(member)).is_ok_and(|sent| !sent.is_empty());
        let (own, host) = (&self.hosted.sync_states[member], self.host_of(member));
        let may_gain = has_outbox || member == host || *own != self.hosted.sync_states[host];
        if is_stale || (may_gain && self.links.reachable(member).contains(host)) {
            self.plan_sync(member);
        }

        self.observe_answers(member);
        self.notice();
    }

    /// One round of a server's background work.
    pub(crate) fn sync(&mut self, member: usize) {
        self.hosted.will_sync = self.hosted.will_sync.without(member);
        let (Some(machines), Some(node)) = (self.machines(), self.node(member)) else {
            return;
        };

        self.hosted.synced_at[member] = self.now;
        self.hide_from(member);
        let before = self.sync_state(member);
        let outcome = node.step();
        machines.await_deadlines(member);
        if self.sync_state(member) != before {
            self.trace.arrow(
                (0, ArrowKind::Entries),
                (self.host_of(member), member),
                self.now,
                Some(0),
            );
        }

        self.gossip_if_useful(member, &node);
        keep_in_touch(&node);
        if let Err(error) | Ok(Some(error)) = outcome {
            self.follow_advice(member, &error);
        }
        self.observe_answers(member);
        self.notice();
    }

    /// Gossips only if a reachable peer's ledger or stops may be newer, because an exchange with every peer is slow.
    fn gossip_if_useful(&mut self, member: usize, node: &Node) {
        let before = self.sync_state(member);
        let source = self.links.reachable(member).iter().find(|peer| {
            let pair = before.as_ref().zip(self.hosted.sync_states[*peer].as_ref());
            *peer != member
                && pair.is_some_and(|(ours, theirs)| {
                    theirs.term != ours.term
                        || theirs.head.seq > ours.head.seq
                        || theirs.stops != ours.stops
                })
        });
        if let Some(source) = source {
            Replication::of(node).gossip(true);
            if self.sync_state(member) != before {
                self.trace
                    .arrow((0, ArrowKind::Entries), (source, member), self.now, Some(0));
                self.plan_sync(member);
            }
        }
    }

    fn sync_state(&self, member: usize) -> Option<SyncState> {
        let view = self.node(member)?.ledger().view().ok()?;
        let dir = self.hosted.machines.as_ref()?.dir(member);
        Some(SyncState {
            term: view.state.term,
            head: view.head,
            stops: PENDING_STOPS.read(dir).ok().flatten(),
        })
    }

    /// Detects changes on the machines, mirrors them in the simulator's replicas, and schedules syncs for the peers.
    pub(crate) fn notice(&mut self) {
        let Some(machines) = self.machines() else {
            return;
        };
        let accepted = std::mem::take(&mut *machines.accepted.lock());
        for (from, command) in accepted {
            self.receive(from, command);
        }

        for member in self.everyone().iter() {
            let sync_state = self.sync_state(member);
            if sync_state.is_none() || sync_state == self.hosted.sync_states[member] {
                continue;
            }
            let head = sync_state.as_ref().map(|sync_state| sync_state.head);
            self.hosted.sync_states[member] = sync_state;
            if let Some(head) = head.filter(|head| *head != self.members[member].replica.head()) {
                self.mirror(member, head, &LedgerFiles::of_dir(machines.dir(member)));
            }

            self.observe_answers(member);
            for other in self.links.reachable(member).without(member).iter() {
                if self.hosted.sync_states[other] != self.hosted.sync_states[member] {
                    self.plan_sync(other);
                }
            }
        }

        // A member without an installation reads the host's pages.
        for member in machines
            .all()
            .filter(|member| machines.usage(*member) == MachineUse::Absent)
        {
            let known = self.members[member].replica.entries.len();
            let is_hidden =
                self.reference() == 0 && self.visible(member, known) < self.ledger().entries.len();
            if !is_hidden
                && self.links.reachable(member).contains(self.reference())
                && self.members[member].replica.head() != self.ledger().head()
            {
                self.members[member].replica = self.ledger().clone();
            }
        }
    }

    /// Updates the simulator's replica of a member's ledger to `head`, and verifies the new entries.
    fn mirror(&mut self, member: usize, head: Head, files: &LedgerFiles) {
        let mut copies = self.members.iter().map(|other| &other.replica);
        if let Some(known) = copies.find(|copy| copy.head() == head) {
            self.members[member].replica = known.clone();
            return self.observe(member);
        }

        let entries = |first| read_entries(&lines(files, first, head.seq));
        let (replica, checker) = (&mut self.members[member].replica, &mut self.checker);
        let mut new = entries(replica.head().seq);
        if new
            .first()
            .is_none_or(|first| first.head() != replica.head())
        {
            // A failover or a restore has replaced entries.
            drop(replica.rewind());
            new = entries(1);
        }

        let mut watch = |before: &_, entry: &_| checker.see(before, entry);
        let is_legal = new
            .iter()
            .skip(1)
            .all(|entry| replica.follow(entry, &mut watch));
        let name = &self.members[member].name;
        self.checker.require(is_legal, Promise::SameState, || {
            format!("{name} has stored an illegal entry")
        });
        self.observe(member);
    }

    /// The stored lines of a member's ledger.
    pub(crate) fn stored_lines(&self, member: usize) -> Option<Vec<u8>> {
        let files = LedgerFiles::of_dir(self.hosted.machines.as_ref()?.dir(member));
        Some(lines(&files, 1, self.members[member].replica.head().seq))
    }

    /// Asks a node about each model with a planned stop, and notes which it denies although its ledger allows them.
    fn observe_answers(&mut self, member: usize) {
        let Some(node) = self.node(member) else {
            return;
        };
        let Some(view) = node.ledger().last_view() else {
            return;
        };

        let (state, mut denied) = (view.state.settled(self.now), BTreeSet::new());
        for model in self
            .scenario
            .votes
            .iter()
            .filter_map(|vote| vote.propose.stopped())
        {
            let is_allowed = ask(&node, &model).is_ok_and(|answer| answer.is_allowed());
            let name = &self.members[member].name;
            let is_granted = allows(&state, &model, self.now);
            self.checker
                .require(is_granted || !is_allowed, Promise::Progress, || {
                    format!("{name} allows {model} although its own ledger does not")
                });
            if is_granted && !is_allowed {
                denied.insert(model);
            }
        }

        let denials = &mut self.members[member].denials;
        if denials.last().is_none_or(|(_, last)| *last != denied) {
            denials.push((self.now, denied));
        }
    }

    /// Prepares the older head that a dishonest host shows to a member, if it hides entries from it.
    fn hide_from(&mut self, member: usize) {
        if let Some(machines) = self.machines().filter(|machines| machines.attacks()) {
            let mut hidden = machines.hidden.lock();
            hidden.remove(&member);
            hidden.extend(self.older_head(member).map(|head| (member, head)));
        }
    }

    fn older_head(&self, member: usize) -> Option<Checkpoint> {
        let (host, known) = (&self.members[0], self.members[member].replica.entries.len());
        let visible = self.visible(member, known);
        let node = self
            .node(0)
            .filter(|node| node.is_host() && visible < host.replica.entries.len())?;
        let (_, last) = whole_batches(
            &Replication::of(&node).entries(known as u64).ok()?,
            visible as u64,
        );

        let state = &host.replica.state;
        let head = TreeHead {
            origin: LedgerOrigin {
                ledger: state.ledger,
                term: state.term,
            },
            tree: host.replica.tree(last.unwrap_or(known as u64))?,
        };
        let posix_seconds = self.now.as_micros() / SECOND;
        let cosignature = Cosignature {
            signer: host.node,
            posix_seconds,
            signature: host
                .key()
                .sign_message(&head.message(host.node, posix_seconds)),
        };

        let mut checkpoint = Checkpoint::unsigned(head).ok()?;
        checkpoint.sign(&cosignature, host.key().key()).ok()?;
        Some(checkpoint)
    }
}

fn lines(files: &LedgerFiles, first: u64, last: u64) -> Vec<u8> {
    let mut lines = Vec::new();
    for line in files
        .range(first, last)
        .into_iter()
        .flatten()
        .map_while(Result::ok)
    {
        lines.extend(line);
        lines.push(b'\n');
    }
    lines
}

/// Stands in for a real server's polls of its peers, without which it would be cut off after a quiet week.
fn keep_in_touch(node: &Node) {
    let server = Replication::of(node);
    let age = server.time_out_of_touch().unwrap_or_default();
    if age > Duration::from_micros(2 * DAY) {
        server.gossip(false);
    }
}
