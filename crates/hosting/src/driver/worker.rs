//! The background work of a directory with enforcement points: following the host, recording stops and confirming them.
//!
//! One of the processes that share the directory does this work for all, so an additional wrapper costs almost nothing.
//! That process holds a [`Claim`], which it renews every second. If it exits, hangs or is paused, another takes over.
//! So does a process that reaches the group while the holder can't. Two workers at once do no harm.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use uuid::Uuid;

use super::follower::Follower;
use crate::node::CheckpointKeeper;
use crate::node::{EnforcementPoints, NextRound, Node, NodeError, SyncOptions};
use crate::protocol::reliance::{Fitness, pause_before_attempt};
use crate::protocol::timers::head_start;
use crate::store::claim::Claim;
use crate::store::leases::RENEWAL;
use crate::store::record_tail;
use crate::threads::{StopSignal, Threads};
use crate::time::{Stamp, stamp};
use althing::Head;
use althing::authorization::Installation;
use althing::internal::side_files::{CONFIRMATIONS, LEASES, PENDING_STOPS};

/// How often the directory is examined for new leases and stops.
const TICK: Duration = Duration::from_millis(100);

/// The longest time between two rounds while nothing is under way.
const IDLE: Duration = Duration::from_secs(60);

/// How long the confirmation of a pending stop waits, while that stop is still on its way to other members.
const HEAD_START: Duration = Duration::from_millis(500);

type Warn = Arc<dyn Fn(&NodeError) + Send + Sync>;

struct Work {
    follower: Option<Follower>,
    confirming: Threads,
}

impl Work {
    fn threads(&self) -> impl Iterator<Item = &Threads> {
        let following = self.follower.iter().map(|follower| &follower.threads);
        following.chain([&self.confirming])
    }
}

/// This process's attempts to reach the group, while the holder of the claim can't be relied on.
#[derive(Default)]
struct Attempts {
    failed: u32,
    due: Option<Instant>,
    /// The sync that is under way. It has a thread of its own, because waiting for it could delay a denial.
    syncing: Option<Threads>,
}

impl Attempts {
    /// Starts a sync if one is due. Returns whether one has just ended.
    fn advance(&mut self, node: &Arc<Node>) -> bool {
        if let Some(syncing) = &self.syncing {
            if !syncing.have_ended() {
                return false;
            }
            self.syncing = None;
            self.failed = self.failed.saturating_add(1);
            return true;
        }

        let due = *self.due.get_or_insert_with(|| {
            let [jitter, ..] = Uuid::new_v4().into_bytes();
            Instant::now() + pause_before_attempt(self.failed, jitter)
        });
        if Instant::now() < due {
            return false;
        }

        let node = Arc::clone(node);
        let mut syncing = Threads::default();
        // The outcome shows in the node's fitness and health. If no thread can be started, the next tick tries again.
        let started = syncing.spawn("sync", move |_| {
            drop(node.syncer.sync_with(SyncOptions::BRIEF))
        });
        if started.is_ok() {
            self.due = None;
            self.syncing = Some(syncing);
        }
        false
    }

    /// Starts over with the shortest pause. A sync that is under way is left to end by itself.
    fn reset(&mut self) {
        self.failed = 0;
        self.due = None;
        self.syncing.take_if(|syncing| syncing.have_ended());
    }
}

/// This process's share of the work. Call [`tick`](Self::tick) every second while it returns true, and every few
/// seconds otherwise.
pub struct BackgroundWorker {
    node: Arc<Node>,
    warn: Warn,
    claim: Option<Claim>,
    work: Option<Work>,
    /// Work that was handed over and has been told to end. Waiting for it could delay a denial.
    ending: Vec<Work>,
    attempts: Attempts,
}

impl BackgroundWorker {
    /// Starts the work unless another process is doing it at least as well. `warn` is called once for each failure to
    /// record or confirm, when it first appears.
    pub fn start(node: &Arc<Node>, warn: impl Fn(&NodeError) + Send + Sync + 'static) -> Self {
        let mut worker = Self {
            node: Arc::clone(node),
            warn: Arc::new(warn),
            claim: None,
            work: None,
            ending: Vec::new(),
            attempts: Attempts::default(),
        };
        // A wrapper has just synced, which counts as its first attempt.
        if Claim::holder(node.directory.dir()).is_some_and(|holder| holder < node.peers.fitness()) {
            worker.take_claim();
        }
        worker.tick();
        worker
    }

    /// Starts the work if no other process can be relied on to do it, and hands it over if one can. Returns whether
    /// this process is working or trying to.
    pub fn tick(&mut self) -> bool {
        // A server always follows, and the cache of a database is only as fresh as each process knows it to be.
        let is_server = self.node.directory.instance().is_some();
        let is_needed = self.claim() || is_server || self.node.directory.is_cache();

        self.ending
            .retain(|work| !work.threads().all(Threads::have_ended));
        if !is_needed {
            self.hand_over();
        } else if self.work.is_none() {
            // The next tick tries again.
            self.work = self.begin(is_server).ok();
        }
        is_needed || self.attempts.syncing.is_some()
    }

    fn begin(&self, is_server: bool) -> Result<Work, NodeError> {
        let follower = (!is_server)
            .then(|| self.node.start_following(|_| {}))
            .transpose()?;
        let node = Arc::clone(&self.node);
        let warn = Arc::clone(&self.warn);
        let mut confirming = Threads::default();
        confirming.spawn_lasting("leases", move |signal| run(&node, signal, &warn))?;
        Ok(Work {
            follower,
            confirming,
        })
    }

    fn hand_over(&mut self) {
        if let Some(work) = self.work.take() {
            work.threads().for_each(Threads::stop);
            self.ending.push(work);
        }
    }

    /// Takes or renews the claim on the work. Returns false only if another process has a current claim.
    fn claim(&mut self) -> bool {
        self.claim.take_if(|claim| !claim.is_held());
        if let Some(claim) = &self.claim {
            claim.renew(self.node.peers.fitness());
            self.attempts.reset();
            return true;
        }

        let Some(holder) = Claim::holder(self.node.directory.dir()) else {
            return self.take_claim();
        };
        if self.can_rely_on(holder) {
            self.attempts.reset();
            return false;
        }

        // A process that is working anyway already knows whether it reaches the group.
        let has_tried = self.work.is_some() || self.attempts.advance(&self.node);
        if has_tried && self.node.peers.fitness() > holder {
            return self.take_claim();
        }
        false
    }

    /// Returns whether this process could do no better than the holder of the claim.
    fn can_rely_on(&self, holder: Fitness) -> bool {
        // The first test spares an idle wrapper the search for its keys.
        holder == Fitness::BEST || holder >= self.node.peers.fitness().after_success()
    }

    /// Returns false only if another process was quicker. Where no claim can be stored, every process works.
    fn take_claim(&mut self) -> bool {
        match Claim::take(self.node.directory.dir(), self.node.peers.fitness()) {
            Ok(claim) => {
                self.claim = Some(claim);
                true
            }
            Err(error) => error.kind() != io::ErrorKind::AlreadyExists,
        }
    }

    /// Hands the work over before this process exits, or else finishes what is left of it.
    pub fn finish(mut self) {
        // Release the claim before the last round, so that the round covers any process that exited while it still saw
        // the claim.
        let was_working = self.work.is_some();
        self.hand_over();
        self.claim = None;

        let holder = Claim::holder(self.node.directory.dir());
        if !was_working && holder.is_some_and(|holder| holder >= self.node.peers.fitness()) {
            return;
        }

        // A stop often arrives a moment before its entry, and the time to stop can be measured only for a recorded
        // stop. So sync once more.
        if self
            .node
            .authorizer()
            .is_ok_and(|now| !now.pending().is_empty())
        {
            // The confirmation does not depend on it.
            let _ = self.node.syncer.sync_with(SyncOptions::BRIEF);
        }
        let confirmed = EnforcementPoints::of(&self.node).confirm();
        confirmed.err().iter().for_each(&*self.warn);
    }
}

/// Runs a confirmation round whenever one is due, or something has changed that it depends on.
struct Rounds {
    due: Instant,
    /// The ledger's head, and the stamps of the leases and the pending stops, at the last round.
    seen: Option<(Option<Head>, [Option<Stamp>; 2])>,
    seen_confirmations: Option<Stamp>,
    own_confirmations: Vec<String>,
    seen_records: Option<Stamp>,
    /// When to look for new records, if they matter.
    records_due: Option<Instant>,
    reported_problem: Option<String>,
}

impl Rounds {
    fn new() -> Self {
        Self {
            due: Instant::now(),
            seen: None,
            seen_confirmations: None,
            own_confirmations: Vec::new(),
            seen_records: None,
            records_due: None,
            reported_problem: None,
        }
    }

    fn step(&mut self, node: &Node, now: Instant, warn: &Warn) {
        let has_confirmations = self.have_own_confirmations_changed(node);
        let has_records = self.have_records_grown(node, now);
        let files = [LEASES, PENDING_STOPS].map(|file| stamp(&file.path(node.directory.dir())));
        let current = Some((node.ledger().last_view().map(|view| view.head), files));
        if current == self.seen && now < self.due && !has_confirmations && !has_records {
            return;
        }

        // On a disk that is already full, the next round tries again.
        let _ = Installation::at(node.directory.dir()).reserve_inodes();
        let round = node.confirmer.confirmation_round(Duration::ZERO);
        let pause = match &round {
            Ok(None) => TICK,
            Ok(Some(NextRound::Idle | NextRound::OnRecords)) => IDLE,
            Ok(Some(NextRound::After(wait))) => *wait,
            Ok(Some(NextRound::Soon)) | Err(_) => RENEWAL,
        };
        self.seen = current;
        self.due = now + pause;
        self.records_due = matches!(round, Ok(Some(NextRound::OnRecords))).then(|| now + RENEWAL);

        let problem = round.as_ref().err().map(ToString::to_string);
        if std::mem::replace(&mut self.reported_problem, problem.clone()) != problem {
            round.err().iter().for_each(&**warn);
        }
    }

    fn have_own_confirmations_changed(&mut self, node: &Node) -> bool {
        let current = stamp(&CONFIRMATIONS.path(node.directory.dir()));
        if std::mem::replace(&mut self.seen_confirmations, current) == current {
            return false;
        }
        let listed = node.confirmations.own_confirmations();
        std::mem::replace(&mut self.own_confirmations, listed) != self.own_confirmations
    }

    fn have_records_grown(&mut self, node: &Node, now: Instant) -> bool {
        if self.records_due.is_none_or(|due| now < due) {
            return false;
        }
        self.records_due = Some(now + RENEWAL);
        let current = record_tail::last_change(node.directory.dir());
        std::mem::replace(&mut self.seen_records, current) != current
    }
}

fn run(node: &Node, signal: &StopSignal, warn: &Warn) {
    let mut rounds = Rounds::new();
    let mut keeper = node
        .directory
        .instance()
        .map(|_| CheckpointKeeper::default());
    let mut seen_stops = stamp(&PENDING_STOPS.path(node.directory.dir()));
    let (_, mut seen_recorded) = node.syncer.members_and_stops();

    loop {
        let (members, recorded) = node.syncer.members_and_stops();
        if recorded != seen_recorded && !signal.pause(head_start(members)) {
            return;
        }
        seen_recorded = recorded;

        let stops = stamp(&PENDING_STOPS.path(node.directory.dir()));
        if std::mem::replace(&mut seen_stops, stops) != seen_stops && !signal.pause(HEAD_START) {
            return;
        }

        let started = Instant::now();
        rounds.step(node, started, warn);
        if let Some(keeper) = &mut keeper {
            // The next step tries again. Until it succeeds, receipts rely on ballots, and say so.
            let _ = keeper.step(node);
        }

        // Pause in proportion to the round's duration, so that reading many leases takes only a small share of a core.
        let pause = (started.elapsed() * 4).clamp(TICK, TICK * 10);
        if !signal.pause(pause) {
            return;
        }
    }
}
