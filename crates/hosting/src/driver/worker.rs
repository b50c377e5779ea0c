//! The background work of a directory with enforcement points: following the host, recording stops and confirming them.
//!
//! One of the processes that share the directory does this work for all, so an additional wrapper costs almost nothing.
//! That process holds a claim, which it renews by touching a file every second. If it exits, hangs or is paused,
//! another takes over. Two workers at once do no harm.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::follower::Follower;
use crate::node::cosigning::CheckpointKeeper;
use crate::node::{EnforcementPoints, Node, NodeError, SyncOptions};
use crate::protocol::timers::head_start;
use crate::store::leases::RENEWAL;
use crate::threads::{StopSignal, Threads};
use crate::time::{age, stamp, touch};
use althing::Seconds;
use althing::authorization::Installation;
use althing::side_files::{ATTENDANT, CONFIRMATIONS, LEASES, PENDING_STOPS};
use althing::storage::files;

/// The silence after which another process takes over.
const SILENCE: Duration = Duration::from_secs(3);

/// The age of the host's last signature at which this process also follows the host, in case the worker is failing to.
/// A healthy host signs at least once a minute.
const LAG: Seconds = Seconds::FIVE_MINUTES;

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

/// This process's share of the work. Call [`tick`](Self::tick) every second while it returns true, and every few
/// seconds otherwise.
pub struct BackgroundWorker {
    node: Arc<Node>,
    warn: Warn,
    claim: Option<File>,
    work: Option<Work>,
    /// Work that was handed over and has been told to end. Waiting for it could delay a denial.
    ending: Vec<Work>,
    age_checked_at: Instant,
    /// True if the ledger was too old at that time.
    is_lagging: bool,
}

impl BackgroundWorker {
    /// Starts the work unless another process is doing it. `warn` is called once for each failure to record or confirm,
    /// when it first appears.
    pub fn start(node: &Arc<Node>, warn: impl Fn(&NodeError) + Send + Sync + 'static) -> Self {
        let mut worker = Self {
            node: Arc::clone(node),
            warn: Arc::new(warn),
            claim: None,
            work: None,
            ending: Vec::new(),
            age_checked_at: Instant::now(),
            is_lagging: false,
        };
        worker.tick();
        worker
    }

    /// Starts the work if no other process is doing it, and hands it over if one is. Returns whether this process has
    /// to do the work.
    pub fn tick(&mut self) -> bool {
        if self.age_checked_at.elapsed() > RENEWAL {
            let age = (self.node.authorizer().ok()).and_then(|now| now.health().host_age());
            self.age_checked_at = Instant::now();
            self.is_lagging = age > Some(LAG);
        }

        // A server always follows, and the cache of a database is only as fresh as each process knows it to be.
        let is_server = self.node.instance().is_some();
        let is_needed = self.claim() || is_server || self.node.is_cache() || self.is_lagging;

        self.ending
            .retain(|work| !work.threads().all(Threads::have_ended));
        if !is_needed {
            self.hand_over();
        } else if self.work.is_none() {
            // The next tick tries again.
            self.work = self.begin(is_server).ok();
        }
        is_needed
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
        if let Some(file) = self.claim.as_ref().filter(|_| self.holds_claim()) {
            let _ = touch(file);
            return true;
        }

        self.claim = None;
        if self.is_claimed() {
            return false;
        }

        let path = ATTENDANT.path(self.node.dir());
        let _ = files::remove_if_there(&path);
        match files::create_new(&path, 0o600) {
            Ok(file) => drop(touch(self.claim.insert(file))),
            Err(error) => return error.kind() != io::ErrorKind::AlreadyExists,
        }
        true
    }

    fn holds_claim(&self) -> bool {
        let own = self.claim.as_ref().and_then(|file| file.metadata().ok());
        own.is_some_and(|own| own.nlink() > 0)
    }

    fn is_claimed(&self) -> bool {
        age(&ATTENDANT.path(self.node.dir())).is_some_and(|age| age < SILENCE)
    }

    /// Hands the work over before this process exits, or else finishes what is left of it.
    pub fn finish(mut self) {
        // Release the claim before the last round, so that the round covers any process that exited while it still saw
        // the claim.
        let was_working = self.work.is_some();
        self.hand_over();
        self.release();

        if was_working || !self.is_claimed() {
            // A stop often arrives a moment before its entry, and the time to stop can be measured only for a recorded
            // stop. So sync once more.
            if self
                .node
                .authorizer()
                .is_ok_and(|now| !now.pending().is_empty())
            {
                let options = SyncOptions {
                    is_brief: true,
                    asks_everyone: false,
                };
                let _ = self.node.sync_with(options);
            }
            let confirmed = EnforcementPoints::of(&self.node).confirm();
            confirmed.err().iter().for_each(&*self.warn);
        }
    }

    fn release(&mut self) {
        if self.holds_claim() {
            let _ = ATTENDANT.remove(self.node.dir());
        }
    }
}

impl Drop for BackgroundWorker {
    fn drop(&mut self) {
        self.release();
    }
}

fn run(node: &Node, signal: &StopSignal, warn: &Warn) {
    let (mut seen, mut due, mut reported) = (None, Instant::now(), None);
    let mut keeper = node.instance().map(|_| CheckpointKeeper::default());
    let mut seen_stops = stamp(&PENDING_STOPS.path(node.dir()));
    let (_, mut seen_recorded) = node.members_and_stops();

    loop {
        let (members, recorded) = node.members_and_stops();
        if recorded != seen_recorded && !signal.pause(head_start(members)) {
            return;
        }
        seen_recorded = recorded;

        let stops = stamp(&PENDING_STOPS.path(node.dir()));
        if std::mem::replace(&mut seen_stops, stops) != seen_stops && !signal.pause(HEAD_START) {
            return;
        }

        let started = Instant::now();
        let files =
            [LEASES, CONFIRMATIONS, PENDING_STOPS].map(|file| stamp(&file.path(node.dir())));
        let current = Some((node.ledger().last_view().map(|view| view.head), files));
        if current != seen || started >= due {
            // On a disk that is already full, the next round tries again.
            let _ = Installation::at(node.dir()).reserve_inodes();
            let round = node.confirmation_round(Duration::ZERO);
            let pause = match &round {
                Ok(None) => TICK,
                Ok(Some(false)) => IDLE,
                Ok(Some(true)) | Err(_) => RENEWAL,
            };
            (seen, due) = (current, started + pause);
            let problem = round.as_ref().err().map(ToString::to_string);
            if std::mem::replace(&mut reported, problem.clone()) != problem {
                round.err().iter().for_each(&**warn);
            }
        }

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
