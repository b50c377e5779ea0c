//! The invariants, judged from what the members signed and not from the installations' own count.
//!
//! 1. Nobody allows what the group never granted. An outage passes no grant over timely objections.
//! 2. If members with enough weight sign a stop within its voting day, every installation that can reach one of their
//!    servers denies within three rounds, with or without the host. One that an honest host serves takes one step, and
//!    never allows a revoked model again.
//! 3. A pending stop never allows anything, and denies only if current members with enough weight each approved it, or
//!    an identical stop of the same day.
//! 4. No acknowledged statement disappears without its signer being told.
//! 5. Nobody is accused without two conflicting signatures or a signed illegal entry.
//! 6. Once faults end, all installations give the same answers, using only the commands that the messages name. That
//!    is checked in [`recovery`](crate::recovery).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use althing::chain::line::Line;
use althing::rules::grants::CheckReason;
use althing::rules::statements::{hash_of, id_of};
use althing::storage::LedgerFiles;
use althing::testing::actions::model;
use althing::{
    Action, Command, Context, Decision, Entry, GrantKind, MlDsaVerifier, ProposalId, PublicKey,
    State, Timestamp,
};
use althing_hosting::{
    CopyError, HostConnection, NodeError, dropped_statements, followed_host, sent,
};

use crate::life::Life;
use crate::network::{MachineUse, machine_at};
use crate::world::DAY;

/// The most that a clock may be off for its machine to be held to a stop, in seconds.
pub const SKEW: i64 = 3_600;

/// A freeze or revocation that a member has proposed.
pub struct Stop {
    id: ProposalId,
    pub action: Action,
    pub target: String,
    /// Its date, in POSIX seconds.
    date: i64,
    /// False if a wrong clock dated it in the future, or before the grant.
    is_well_dated: bool,
    approvals: Vec<Approval>,
    /// The machines that have denied for it while it was pending.
    honoured_by: BTreeSet<usize>,
}

struct Approval {
    member: usize,
    key: PublicKey,
    /// The machine that acknowledged it, if it was signed within the voting day.
    holder: Option<usize>,
}

impl Stop {
    const fn is_freeze(&self) -> bool {
        self.action.revokes().is_none()
    }

    /// The members who have approved this stop or one of its twins.
    fn approvers(&self, stops: &[Self]) -> BTreeSet<usize> {
        let is_twin = |it: &&Self| it.action == self.action && (it.date - self.date).abs() <= DAY;
        let approvals = stops.iter().filter(is_twin).flat_map(|it| &it.approvals);
        approvals.map(|approval| approval.member).collect()
    }
}

fn seconds(time: Timestamp) -> i64 {
    (time.as_micros() / 1_000_000) as i64
}

/// Keeping track of what was signed.
impl Life {
    pub fn note_signed(&mut self, command: &Command) {
        match command {
            Command::Propose(signed) => {
                let (action, date) = (&signed.content().action, signed.content().created_at);
                let subject = action.subject().unwrap_or_default();
                let Some(target) = subject.strip_prefix("urn:model:") else {
                    return;
                };
                if action.grants().is_some() {
                    self.models.insert(target.to_owned(), date);
                    return;
                }
                self.stops.push(Stop {
                    id: id_of(&hash_of(&signed.statement)),
                    action: action.clone(),
                    target: target.to_owned(),
                    date: seconds(date),
                    is_well_dated: (self.models[target]..self.world.time_plus(SKEW))
                        .contains(&date),
                    approvals: Vec::new(),
                    honoured_by: BTreeSet::new(),
                });
            }
            Command::Vote(signed) if signed.content().decision == Decision::Approve => {
                let ballot = signed.content();
                let member = self
                    .world
                    .ids
                    .iter()
                    .position(|id| *id == ballot.voter)
                    .unwrap();
                let keys = self.world.machines[member].keys.list().unwrap();
                let mut keys = keys.iter().map(|stored| &stored.export.key);
                let key = keys
                    .find(|key| signed.is_signed_by(key, &MlDsaVerifier))
                    .unwrap();
                self.note_approval(id_of(&ballot.proposal), member, key);
            }
            _ => {}
        }
    }

    pub fn note_approval(&mut self, proposal: ProposalId, member: usize, key: &PublicKey) {
        for stop in self.stops.iter_mut().filter(|stop| stop.id == proposal) {
            stop.approvals.push(Approval {
                member,
                key: key.clone(),
                holder: None,
            });
        }
    }

    /// Notes that a machine has recorded or kept the statement that was signed last.
    pub fn note_taken(&mut self, at: usize, command: &Command) {
        self.acknowledged.push((at, command.clone()));
        let Command::Vote(signed) = command else {
            return;
        };
        let (id, now) = (
            id_of(&signed.content().proposal),
            self.world.time.load(SeqCst),
        );
        let latest = now.max(seconds(signed.content().cast_at));
        for stop in self.stops.iter_mut().filter(|stop| stop.id == id) {
            stop.approvals.last_mut().unwrap().holder = (latest < stop.date + DAY).then_some(at);
        }
    }

    /// A restored machine knows nothing of what it has been given or has seen.
    pub fn forget(&mut self, machine: usize) {
        self.acknowledged.retain(|(at, _)| *at != machine);
        self.seen_revoked.retain(|(at, _)| *at != machine);
        self.opposed
            .retain(|_, objectors| !objectors.contains(&machine));
        for stop in &mut self.stops {
            stop.honoured_by.remove(&machine);
            for approval in &mut stop.approvals {
                approval.holder.take_if(|holder| *holder == machine);
            }
        }
    }

    /// A host waits a minute for kept ballots. Those that can't arrive in that time don't count. An election ends the
    /// check, because a new host reopens the vote instead.
    pub fn excuse_lost_objections(&mut self) {
        if self.opposed.is_empty() {
            return;
        }
        let (host, members) = self.group();
        let mut opposed = std::mem::take(&mut self.opposed);
        let is_delivering = |member: &usize| {
            self.world.usage(*member) != MachineUse::CommandLine
                && self.world.node(*member).is_some()
                && self.trades_with(*member, host)
        };
        let is_disturbed = self.world.lost_reply.load(SeqCst) > 0
            || self.happened.contains("candidacy")
            || members.len() != 5;
        opposed.retain(|_, objectors| {
            !is_disturbed
                && (self.world.node(host).is_none() || objectors.iter().all(is_delivering))
        });
        self.opposed = opposed;
    }

    /// A model counts as granted once a host's ledger says so by the true time.
    pub fn note_grants(&mut self) {
        for host in self.running() {
            if self.granted.len() < self.models.len() && self.is_host(host) {
                let view = self.world.view(host);
                let state = view.state.settled(self.world.time_plus(120));
                let has_grant =
                    |name: &&String| !state.grants.of(GrantKind::Model, &model(name)).is_empty();
                self.granted
                    .extend(self.models.keys().filter(has_grant).cloned());
            }
        }
    }
}

/// Invariants 1 and 3, and the ledger's part of 2.
impl Life {
    fn reason(&self, state: &State, name: &str) -> CheckReason {
        let now = self.world.time_plus(0).max(state.now);
        state
            .grants
            .check(GrantKind::Model, &model(name), &Context::default(), now)
            .reason
    }

    pub fn check_answers(&mut self) {
        self.note_grants();
        for machine in self.running() {
            let authorizer = self.world.node(machine).unwrap().authorizer().unwrap();
            let state = authorizer.state();
            for name in self.models.keys() {
                let (seen, answer) = ((machine, name.clone()), self.world.answer(machine, name));
                if answer == "granted" {
                    assert!(
                        self.granted.contains(name) && !self.opposed.contains_key(name),
                        "invariant 1: {name} at {machine}"
                    );
                    assert!(
                        !self.seen_revoked.contains(&seen),
                        "invariant 2: {name} is back at {machine}"
                    );
                    assert!(
                        !state.grants.of(GrantKind::Model, &model(name)).is_empty(),
                        "invariant 3: {machine} allows {name} without a grant in its ledger"
                    );
                } else if self.reason(&authorizer.view().state, name) == CheckReason::Revoked {
                    self.seen_revoked.insert(seen);
                }
                let explains = |stop: &Stop| {
                    stop.target == *name
                        && stop.is_freeze() == (answer == "frozen")
                        && (stop.approvers(&self.stops).len() > 1
                            || state.members.iter().count() < 3)
                };
                assert!(
                    !matches!(answer, "frozen" | "revoked") || self.stops.iter().any(explains),
                    "invariant 3: {name} is {answer} at {machine}"
                );
            }
            let members = state.members.iter().count();
            let known_before = self.known_members.insert(machine, members);
            for pending in authorizer.pending() {
                let index = self.stops.iter().position(|it| it.id == pending.proposal);
                let approvers = self.stops[index.unwrap()].approvers(&self.stops);
                let stop = &mut self.stops[index.unwrap()];
                // A verdict is final, and counts against the members at the stop's date that the machine knew of.
                if stop.honoured_by.insert(machine) {
                    let at_its_date = state.members.ever().filter(|(_, member)| {
                        seconds(member.joined_at) <= stop.date
                            && member.left_at.is_none_or(|at| seconds(at) > stop.date)
                    });
                    let at_its_date = at_its_date.count();
                    let fewest = at_its_date
                        .min(members)
                        .min(known_before.unwrap_or(members));
                    let share = if stop.is_freeze() { 3 } else { 2 };
                    assert!(
                        approvers.len() * share > fewest,
                        "invariant 3: {machine} denies {} for {} approvals",
                        stop.target,
                        approvers.len()
                    );
                }
                self.happened.insert(format!("pending {}", pending.reason));
            }
        }
    }

    /// The state of the machine's host, if that is reachable, current and signs its whole history.
    pub fn served_state(&self, machine: usize) -> Option<Arc<State>> {
        let world = &self.world;
        world.node(machine).filter(|_| !self.stops.is_empty())?;
        let host = machine_at(&followed_host(world.dir(machine)).unwrap()?);
        if !self.is_host(host) || world.lost_reply.load(SeqCst) > 0 {
            return None;
        }
        let signed = world.connect(machine, host).checkpoint(None).ok()?;
        let view = world.view(host);
        let is_honest = *signed.head() == view.tree_head() && !world.has_forked.load(SeqCst);
        (is_honest && view.state.term >= world.view(machine).state.term).then(|| view.state.clone())
    }

    pub fn check_served(&self, machine: usize, served: &State) {
        for name in self.models.keys() {
            if matches!(
                self.reason(served, name),
                CheckReason::Revoked | CheckReason::Frozen
            ) {
                assert_ne!(
                    self.world.answer(machine, name),
                    "granted",
                    "invariant 2: {name} at {machine}"
                );
            }
        }
    }
}

/// Invariant 2.
impl Life {
    pub fn check_reach(&mut self) {
        self.world.lost_reply.store(0, SeqCst);
        for round in 0.. {
            self.check_answers();
            let mut obliged = self.obliged();
            if !obliged.is_empty() {
                self.mark("obliging stop");
            }
            obliged.retain(|(machine, name)| self.world.answer(*machine, name) == "granted");
            if obliged.is_empty() {
                return;
            }
            assert!(round < 3, "invariant 2: still allowed: {obliged:?}");
            self.round();
        }
    }

    fn is_sound(&self, machine: usize) -> bool {
        self.world.node(machine).is_some()
            && self.world.omission(machine).is_none()
            && self.world.machines[machine].skew.load(SeqCst).abs() <= SKEW
    }

    fn has_current_key(&self, state: &State, member: usize, key: Option<&PublicKey>) -> bool {
        let known = state.members.present(self.world.ids[member]);
        known.is_some_and(|known| known.voting_key() == key)
    }

    fn reaches(&self, client: usize, server: usize) -> bool {
        let world = &self.world;
        self.is_sound(client)
            && self.is_sound(server)
            && world.listens(server)
            && world.connects(client, server)
    }

    fn follows(&self, machine: usize) -> Option<usize> {
        followed_host(self.world.dir(machine))
            .unwrap()
            .map(|url| machine_at(&url))
    }

    /// Returns whether one member's machine can reach the other's server, and is known there.
    fn trades_with(&self, client: usize, server: usize) -> bool {
        let world = &self.world;
        if world.is_fleet(client) || world.is_fleet(server) || !self.reaches(client, server) {
            return false;
        }
        let (own, theirs) = (&world.view(client).state, &world.view(server).state);
        let is_member =
            |state: &State, member: usize| state.members.present(world.ids[member]).is_some();
        let has_address = self.known_servers.contains(&server) && self.knew_from_start(client)
            || self.follows(client) == Some(server) && own.host.node == world.ids[server];
        let key = own
            .members
            .present(world.ids[client])
            .and_then(|member| member.voting_key());
        has_address
            && is_member(own, server)
            && is_member(theirs, server)
            && self.has_current_key(theirs, client, key)
    }

    fn knew_from_start(&self, member: usize) -> bool {
        self.shape != crate::life::Shape::TokensOnly && member + 1 < self.world.ids.len()
    }

    /// For each machine that a stop can reach, the machines whose statements get there.
    fn circles(&self) -> BTreeMap<usize, BTreeSet<usize>> {
        let sound = Vec::from_iter(self.world.all().filter(|machine| self.is_sound(*machine)));
        let mut circles: BTreeMap<_, _> = sound
            .iter()
            .map(|machine| (*machine, BTreeSet::from([*machine])))
            .collect();
        for (client, server) in sound
            .iter()
            .flat_map(|client| sound.iter().map(move |server| (*client, *server)))
        {
            if !circles[&client].contains(&server) && self.trades_with(client, server) {
                let joined = &circles[&client] | &circles[&server];
                circles.extend(joined.iter().map(|machine| (*machine, joined.clone())));
            }
        }
        for machine in sound
            .into_iter()
            .filter(|machine| self.world.is_fleet(*machine))
        {
            if let Some(server) = self
                .follows(machine)
                .filter(|server| self.reaches(machine, *server))
            {
                circles.insert(machine, circles[&server].clone());
            }
        }
        circles
    }

    /// The machines that have to deny, each with the model.
    fn obliged(&self) -> Vec<(usize, String)> {
        let (mut obliged, now) = (Vec::new(), self.world.time.load(SeqCst));
        // A freeze lasts three days, and so does a revocation whose vote the ledger has closed.
        let is_current = |stop: &&Stop| stop.is_well_dated && now + 2 * SKEW < stop.date + 3 * DAY;
        for (machine, circle) in self.circles() {
            let own = self.world.view(machine);
            let views = Vec::from_iter(circle.iter().map(|other| self.world.view(*other)));
            for stop in self.stops.iter().filter(is_current) {
                let counts = |approval: &&Approval| {
                    let mut all = views.iter().chain([&own]);
                    all.all(|view| {
                        self.has_current_key(&view.state, approval.member, Some(&approval.key))
                    })
                };
                let is_held = |approval: &&Approval| {
                    approval
                        .holder
                        .is_some_and(|holder| circle.contains(&holder))
                };
                let held = stop.approvals.iter().filter(counts).filter(is_held);
                let is_closed = views.iter().chain([&own]).any(|view| {
                    let vote = view.state.proposals.get(stop.id);
                    vote.is_some_and(|vote| {
                        vote.ended.is_some() && vote.status != althing::ProposalStatus::Passed
                    })
                });
                let total = views
                    .iter()
                    .chain([&own])
                    .map(|view| view.state.members.ever().count())
                    .max()
                    .unwrap();
                let is_reached = !is_closed && self.is_enough(stop, held, total);
                let goes_on = stop.honoured_by.contains(&machine)
                    && stop.approvals.iter().all(|approval| counts(&approval))
                    && self.is_enough(
                        stop,
                        stop.approvals
                            .iter()
                            .filter(|approval| approval.holder.is_some()),
                        total,
                    )
                    && total < self.world.ids.len();
                if is_reached || goes_on {
                    obliged.push((machine, stop.target.clone()));
                }
            }
        }
        obliged
    }

    /// More than half; for a freeze, more than a third if they have approved no other.
    fn is_enough<'a>(
        &self,
        stop: &Stop,
        approvals: impl Iterator<Item = &'a Approval>,
        total: usize,
    ) -> bool {
        let mut members = BTreeSet::from_iter(approvals.map(|approval| approval.member));
        if members.len() * 2 > total {
            return true;
        }
        for other in self
            .stops
            .iter()
            .filter(|other| other.is_freeze() && other.id != stop.id)
        {
            members.retain(|member| {
                other
                    .approvals
                    .iter()
                    .all(|approval| approval.member != *member)
            });
        }
        stop.is_freeze() && members.len() * 3 > total
    }
}

/// Invariants 4 and 5.
impl Life {
    pub fn check_statements(&self) {
        let (host, members) = self.group();
        let files = LedgerFiles::of_dir(self.world.dir(host));
        let lines = files.range(2, self.world.view(host).head.seq).unwrap();
        let entries = lines.map(|raw| Entry::read(&Line::decode(&raw.unwrap()).unwrap()).unwrap());
        let recorded: Vec<_> = entries
            .filter_map(|entry| Command::that_causes(&entry.event))
            .collect();
        for (at, command) in self
            .acknowledged
            .iter()
            .filter(|(at, _)| members.contains(at))
        {
            let stands_for_it = |other: &Command| match (command, other) {
                (Command::Vote(earlier), Command::Vote(later)) => {
                    let (earlier, later) = (earlier.content(), later.content());
                    (earlier.proposal, earlier.voter) == (later.proposal, later.voter)
                        && earlier.cast_at <= later.cast_at
                }
                _ => command == other,
            };
            let dir = self.world.dir(*at);
            let is_accounted_for = recorded.iter().any(stands_for_it)
                || sent(dir)
                    .unwrap()
                    .iter()
                    .any(|sent| stands_for_it(&sent.command))
                || dropped_statements(dir)
                    .unwrap()
                    .iter()
                    .any(|dropped| stands_for_it(dropped.command()));
            assert!(is_accounted_for, "invariant 4: at {at}, {command:?}");
        }
    }

    pub fn check_accusation(&self, error: Option<&NodeError>, state: &State) {
        let has_happened = |what: &str| self.happened.iter().any(|event| event.starts_with(what));
        let is_justified = match error {
            // A restored host really does sign a head without entries that it gets back later.
            Some(NodeError::Copy(CopyError::Backdated(_))) => {
                has_happened("ClockJump") || has_happened("restore")
            }
            // The election conflicts with a cosignature of one of its signers, who forgot it in the restore.
            Some(NodeError::Copy(CopyError::LostSettled(_))) => has_happened("restore"),
            Some(NodeError::Copy(CopyError::Dropped)) => has_happened("Omission"),
            Some(NodeError::Copy(error)) if error.is_misconduct() => {
                self.world.has_forked.load(SeqCst)
            }
            _ => true,
        };
        assert!(
            is_justified && state.evidence.is_empty(),
            "invariant 5: {error:?}"
        );
    }
}
