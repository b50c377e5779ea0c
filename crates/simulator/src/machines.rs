//! Real installations on a simulated network, with simulated clocks. Host mode and the replication tests of
//! `althing-hosting` share this.

#![allow(
    clippy::disallowed_methods,
    clippy::missing_errors_doc,
    reason = "installations live in temporary directories, and return the errors of a `Node`"
)]

mod wire;

use std::ops::{Deref, Range};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::SeqCst};
use std::time::Duration;
use std::{fs, io};

use althing::authorization::{Answer, Question, Unavailable};
use althing::keys::seeded::nth_signing_key;
use althing::ledger::signing::JournaledKey;
use althing::ledger::{LedgerOptions, LedgerWriter};
use althing::storage::FileStore;
use althing::{
    Context, Genesis, GrantKind, KeyStore, LedgerError, MlDsaVerifier, NodeId, Subject, Timestamp,
};
use althing_hosting::internal::{Connection, Elections, JoinOptions, Serving};
use althing_hosting::{CopyError, Node, NodeBuilder, NodeError, SyncReport};
use parking_lot::Mutex;
use tempfile::TempDir;

pub use wire::{Faults, Wire, machine_at, submit, unreachable, url};

/// How a machine is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MachineUse {
    /// `althing serve --url`
    Announced,
    /// `althing serve`, with an open port.
    Listening,
    /// `althing serve`, without an open port.
    Closed,
    /// Commands only.
    CommandLine,
    /// There is no ledger directory yet.
    Absent,
}

/// One installation.
pub struct Machine {
    /// Its ledger directory.
    pub dir: PathBuf,
    /// Its keys and their journals.
    pub keys: KeyStore,
    /// Seconds by which its clock is ahead.
    pub skew: AtomicI64,
    /// The running server, or the last command.
    node: Mutex<Option<Arc<Node>>>,
    is_cut_off: AtomicBool,
    usage: Mutex<MachineUse>,
}

/// The machines, the true time, and the faults of the network between them.
pub struct MachineNetwork<F> {
    /// The members' machines, and then those of a fleet, which have a token and no key.
    pub machines: Vec<Machine>,
    /// The members. Each has the seeded key of its index.
    pub ids: Vec<NodeId>,
    /// The true time, in POSIX seconds.
    pub time: AtomicI64,
    faults: F,
}

impl<F> Deref for MachineNetwork<F> {
    type Target = F;

    fn deref(&self) -> &F {
        &self.faults
    }
}

/// A [`MachineNetwork`], and what its operators can do. Dropping it stops the servers and deletes their files.
pub struct Machines<F: Faults> {
    network: Arc<MachineNetwork<F>>,
    _dir: TempDir,
}

impl<F: Faults> Deref for Machines<F> {
    type Target = MachineNetwork<F>;

    fn deref(&self) -> &MachineNetwork<F> {
        &self.network
    }
}

impl<F: Faults> Drop for Machines<F> {
    fn drop(&mut self) {
        self.all().for_each(|machine| self.stop(machine));
    }
}

impl<F: Faults> MachineNetwork<F> {
    /// Every machine.
    pub fn all(&self) -> Range<usize> {
        0..self.machines.len()
    }

    /// The time on a machine's clock.
    pub fn clock(&self, machine: usize) -> Timestamp {
        self.time_plus(self.machines[machine].skew.load(SeqCst))
    }

    /// The true time, moved by some seconds.
    pub fn time_plus(&self, seconds: i64) -> Timestamp {
        let seconds = u64::try_from(self.time.load(SeqCst) + seconds).unwrap_or(0);
        Timestamp::from_micros(seconds * 1_000_000).unwrap_or(Timestamp::MAX)
    }

    /// A machine's node, if it is running.
    pub fn node(&self, machine: usize) -> Option<Arc<Node>> {
        self.machines.get(machine)?.node.lock().clone()
    }

    /// A machine's ledger directory.
    pub fn dir(&self, machine: usize) -> &Path {
        &self.machines[machine].dir
    }

    /// How a machine is used.
    pub fn usage(&self, machine: usize) -> MachineUse {
        *self.machines[machine].usage.lock()
    }

    /// Changes how a machine is used, from its next start on.
    pub fn set_usage(&self, machine: usize, usage: MachineUse) {
        *self.machines[machine].usage.lock() = usage;
    }

    /// Returns whether a machine has an open port.
    pub fn listens(&self, machine: usize) -> bool {
        matches!(
            self.usage(machine),
            MachineUse::Announced | MachineUse::Listening
        )
    }

    /// Returns whether a machine replicates with a token.
    pub fn is_fleet(&self, machine: usize) -> bool {
        machine >= self.ids.len()
    }

    /// Disconnects a machine from all others, or reconnects it.
    pub fn cut_off(&self, machine: usize, is_cut_off: bool) {
        self.machines[machine].is_cut_off.store(is_cut_off, SeqCst);
    }

    /// Returns whether the network carries a request.
    pub fn connects(&self, from: usize, to: usize) -> bool {
        let is_cut_off = |end: usize| self.machines[end].is_cut_off.load(SeqCst);
        from == to || !(is_cut_off(from) || is_cut_off(to) || self.faults.separates(from, to))
    }

    /// If a deadline has passed, waits until the host's writer thread has recorded it. Otherwise thread timing would
    /// make runs differ.
    pub fn await_deadlines(&self, machine: usize) {
        if let Some(node) = self.node(machine)
            && let Some(view) = node.ledger().last_view()
            && althing::rules::due(&view.state, self.clock(machine)).is_some()
        {
            flush(&node);
        }
    }
}

impl<F: Faults> Machines<F> {
    /// Founds a ledger on machine 0, and starts nothing. The first `members` machines get a key.
    pub fn found(
        genesis: &Genesis,
        usages: &[MachineUse],
        members: usize,
        faults: F,
    ) -> Result<Self, NodeError> {
        // The files are temporary, and syncing them to a disk would take most of the run's time.
        let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir())?;
        let machines = usages.iter().enumerate().map(|(machine, usage)| Machine {
            dir: dir.path().join(machine.to_string()),
            keys: KeyStore::new(dir.path().join(format!("keys-{machine}"))),
            skew: 0.into(),
            node: None.into(),
            is_cut_off: false.into(),
            usage: (*usage).into(),
        });
        let machines: Vec<Machine> = machines.collect();

        let mut ids = Vec::new();
        for (member, machine) in machines.iter().enumerate().take(members) {
            let stored = machine.keys.import("first", &nth_signing_key(member), None);
            ids.push(stored.map_err(CopyError::from)?.node);
        }

        let at = genesis.statement.content().created_at;
        let network = MachineNetwork {
            machines,
            ids,
            time: ((at.as_micros() / 1_000_000) as i64).into(),
            faults,
        };

        let store = FileStore::create(network.dir(0)).map_err(LedgerError::from)?;
        LedgerWriter::found(store, genesis, at, Arc::new(MlDsaVerifier))?;
        Ok(Self {
            network: Arc::new(network),
            _dir: dir,
        })
    }

    /// A connection from one machine to another.
    pub fn connect(&self, from: usize, to: usize) -> Wire<F> {
        let network = Arc::clone(&self.network);
        Wire::new(network, from, to)
    }

    fn builder(&self, from: usize) -> NodeBuilder {
        let network = Arc::clone(&self.network);
        let connect = move |url: &str| -> Connection {
            let (network, to) = (Arc::clone(&network), machine_at(url));
            Arc::new(Wire::new(network, from, to))
        };
        let network = Arc::clone(&self.network);
        Node::builder(self.dir(from))
            .pinned_heads(None)
            .keys(self.machines[from].keys.clone())
            .ledger_options(LedgerOptions {
                clock: Arc::new(move || network.clock(from)),
                ..LedgerOptions::default()
            })
            .connector(Arc::new(connect))
            .write_timeout(Duration::ZERO)
    }

    /// Opens a machine's directory, as a command does.
    pub fn open(&self, machine: usize) -> Result<Arc<Node>, NodeError> {
        self.builder(machine).open()
    }

    /// Runs a command in a machine's directory, while its server may be running.
    pub fn cli<T>(
        &self,
        machine: usize,
        command: impl FnOnce(&Node) -> Result<T, NodeError>,
    ) -> Result<T, NodeError> {
        let node = self.open(machine)?;
        let outcome = command(&node);
        node.ledger().close();
        outcome
    }

    /// `althing serve`
    pub fn try_start(&self, machine: usize) -> Result<(), NodeError> {
        self.stop(machine);
        let node = match self.usage(machine) {
            MachineUse::CommandLine => self.open(machine)?,
            usage => self.builder(machine).serve(Serving {
                url: (usage == MachineUse::Announced).then(|| url(machine)),
                ..Serving::default()
            })?,
        };
        flush(&node);
        *self.machines[machine].node.lock() = Some(node);
        Ok(())
    }

    /// Stops a machine's server.
    pub fn stop(&self, machine: usize) {
        let node = self.machines[machine].node.lock().take();
        if let Some(node) = node {
            node.ledger().pause_deadlines(true);
            flush(&node);
            node.ledger().close();
        }
    }

    /// `althing join`
    pub fn join(
        &self,
        machine: usize,
        server: usize,
        discards_history: bool,
    ) -> Result<SyncReport, NodeError> {
        let options = JoinOptions {
            discards_history,
            token: self.is_fleet(machine).then_some("token"),
            ..JoinOptions::default()
        };
        let (node, report) = self.builder(machine).join_with(&url(server), options)?;
        node.ledger().close();
        Ok(report)
    }

    /// `althing host stand`
    pub fn stand_with(&self, member: usize, mut key: JournaledKey) -> Result<(), NodeError> {
        let url = url(member).parse().map_err(io::Error::other)?;
        self.cli(member, |node| {
            Elections::of(node).stand(url, &mut key).map(drop)
        })
    }

    /// `althing host sign`
    pub fn support_with(
        &self,
        member: usize,
        candidate: usize,
        mut key: JournaledKey,
    ) -> Result<(), NodeError> {
        self.cli(member, |node| {
            let election = Elections::of(node).candidacy_at(&url(candidate))?;
            Elections::of(node)
                .support(&url(candidate), election, &mut key)
                .map(drop)
        })
    }

    /// Copies a machine's ledger directory.
    pub fn try_back_up(&self, machine: usize) -> io::Result<()> {
        let dir = self.dir(machine);
        copy_dir(dir, &dir.with_extension("backup"))
    }

    /// Stops a machine and restores its ledger directory. Without its journal, the key forgets what it has signed.
    pub fn try_restore(&self, machine: usize, loses_journal: bool) -> io::Result<()> {
        self.stop(machine);
        let dir = self.dir(machine);
        copy_dir(&dir.with_extension("backup"), dir)?;
        let journal = self.machines[machine].keys.dir().join("journal");
        if loses_journal && journal.exists() {
            fs::remove_dir_all(journal)?;
        }
        Ok(())
    }
}

/// Asks a node whether a model may run.
pub fn ask(node: &Node, model: &Subject) -> Result<Answer, Unavailable> {
    let context = Context::default();
    node.authorizer()?
        .authorize(Question::new(GrantKind::Model, model, &context))
}

/// Waits until a host's writer thread is idle.
fn flush(node: &Node) {
    let (done, idle) = std::sync::mpsc::channel::<()>();
    if node.is_host()
        && node
            .ledger()
            .submit_then(Vec::new(), move |_| drop(done))
            .is_ok()
    {
        let _ = idle.recv();
    }
}

/// Replaces a directory with a copy of another.
pub fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    let entries = fs::read_dir(from)?;
    let _ = fs::remove_dir_all(to);
    fs::create_dir(to)?;
    for entry in entries {
        let entry = entry?;
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        if source.is_dir() {
            copy_dir(&source, &target)?;
        } else if source
            .extension()
            .is_none_or(|extension| extension != "tmp")
        {
            fs::copy(source, target)?;
        }
    }
    Ok(())
}
