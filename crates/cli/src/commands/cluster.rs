//! `althing cluster`, which delegates to the `althing-cluster` program, and the cluster node that `althing serve` runs.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use clap::Args;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::options::GlobalArgs;
use crate::session::CliSession;
use althing::authorization::{Installation, Role};
use althing::internal::side_files::NODE_KEYS;
use althing_hosting::internal::{check_room, is_node_running, link_node_keys};

const POLL: Duration = Duration::from_millis(20);

/// The program with the consensus engine. It is separate because the engine takes longer to build than everything else.
const PROGRAM: &str = "althing-cluster";

/// Arguments of `cluster`. They are passed on to `althing-cluster`, which parses them.
#[derive(Debug, Args)]
pub struct ClusterArgs {
    #[arg(
        trailing_var_arg = true,
        allow_hyphen_values = true,
        value_name = "ARGUMENTS"
    )]
    arguments: Vec<OsString>,
}

/// Replaces this process with `althing-cluster`. Returns only if that fails.
pub fn start(cluster: &ClusterArgs, global: &GlobalArgs, session: &CliSession) -> CliError {
    let mut command = Command::new(program());
    command.envs(global.ledger.iter().map(|dir| ("ALTHING_LEDGER", dir)));
    command.env("ALTHING_KEYS", session.keys().dir());
    set_state_dir(&mut command, session.memory().dir());
    let json = (global.json && !cluster.arguments.contains(&"--json".into())).then_some("--json");
    not_started(&command.args(json).args(&cluster.arguments).exec())
}

/// Passes the state directory to a node, so that it can reuse this user's earlier verification.
fn set_state_dir(command: &mut Command, state: Option<&Path>) {
    // The node must not inherit a directory that this command has found unusable.
    command.env_remove("ALTHING_STATE");
    if let Some(dir) = state {
        let mut option = OsString::from("--state=");
        option.push(dir);
        command.arg(option);
    }
}

fn not_started(error: &io::Error) -> CliError {
    let message = format!("{PROGRAM} can't be started: {error}");
    let failure = CliError::new(ExitReason::Failure, "cluster.program", message);
    if error.kind() == ErrorKind::NotFound {
        return failure
            .hint("install it separately: `cargo install --locked --path crates/cluster`");
    }
    failure
}

/// The server's log settings, which its node uses too.
pub struct NodeLog {
    pub level: String,
    pub format: &'static str,
}

/// The cluster node that a server has started. It exits when its standard input closes, so it never outlives the
/// server.
pub struct AttachedNode {
    dir: PathBuf,
    state: Option<PathBuf>,
    log: NodeLog,
    child: Child,
}

impl AttachedNode {
    /// Starts the node and waits until it has opened the ledger. Returns `None` if the ledger directory does not belong
    /// to a cluster node, or if a node already runs there.
    pub fn start(session: &CliSession, log: NodeLog) -> Result<Option<Self>, CliError> {
        let dir = session.ledger_dir();
        if Installation::at(dir).role() != Role::ClusterNode || is_node_running(dir) {
            return Ok(None);
        }

        // The link to the keys dangles after the directories were moved.
        let keys = session.keys().dir();
        if !NODE_KEYS.exists(dir) && keys.exists() {
            link_node_keys(dir, keys).map_err(|error| CliError::file(dir, &error))?;
        }

        let state = session.memory().dir();
        let mut node = Self {
            dir: dir.to_owned(),
            state: state.map(Path::to_owned),
            child: spawn_node(dir, state, &log).map_err(|error| not_started(&error))?,
            log,
        };

        while !is_node_running(dir) {
            match node.exit_status() {
                // On a full disk, the server starts anyway, so that it can report why nothing is allowed.
                Some(_) if check_room(dir).is_err() => break,
                Some(status) => return Err(exited(status)),
                None => thread::sleep(POLL),
            }
        }
        Ok(Some(node))
    }

    fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok()?
    }

    /// Runs `serve`, which must return on SIGTERM once `is_listening` is set. If the node exits, the server is stopped
    /// too, so that the service manager restarts both. The server keeps running if the directory has left the cluster
    /// or its disk is full.
    pub fn supervise(
        mut self,
        is_listening: &AtomicBool,
        serve: impl FnOnce() -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        let (serving, ended) = mpsc::channel::<()>();
        let served = thread::scope(|scope| {
            let node = &mut self;
            scope.spawn(move || node.watch(is_listening, &ended));
            let _serving = serving;
            serve()
        });

        let failure = self.exit_status().filter(|status| !status.success());
        // `wait` closes the node's standard input, which makes it exit and release the ledger's lock for the next node.
        let _ = self.child.wait();
        served.and(failure.map_or(Ok(()), |status| Err(exited(status))))
    }

    fn watch(&mut self, is_listening: &AtomicBool, ended: &mpsc::Receiver<()>) {
        let mut was_full = false;
        while ended.recv_timeout(POLL * 10) == Err(RecvTimeoutError::Timeout) {
            if !is_listening.load(SeqCst) || self.exit_status().is_none() {
                continue;
            }
            if Installation::at(&self.dir).role() != Role::ClusterNode {
                return;
            }
            if check_room(&self.dir).is_err() {
                was_full = true;
            } else if was_full
                && let Ok(child) = spawn_node(&self.dir, self.state.as_deref(), &self.log)
            {
                (self.child, was_full) = (child, false);
            } else {
                let _ = signal_hook::low_level::raise(signal_hook::consts::SIGTERM);
                return;
            }
        }
    }
}

fn spawn_node(dir: &Path, state: Option<&Path>, log: &NodeLog) -> io::Result<Child> {
    let mut command = Command::new(program());
    set_state_dir(&mut command, state);
    command.args(["run", "--attached"]);
    command.args(["--log", &log.level, "--log-format", log.format]);
    command.arg("--").arg(dir);
    // Keep terminal signals away from the node: the server ignores SIGHUP, and needs the node while it drains.
    command.process_group(0);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn()
}

fn exited(status: ExitStatus) -> CliError {
    let message = format!("the cluster node has ended ({status})");
    CliError::new(ExitReason::Failure, "cluster.not-running", message).hint("its log is above")
}

/// The path of `althing-cluster`: next to this executable if it is there, otherwise looked up in `PATH`.
fn program() -> PathBuf {
    let beside = std::env::current_exe().map(|this| this.with_file_name(PROGRAM));
    (beside.ok())
        .filter(|program| program.is_file())
        .unwrap_or_else(|| PROGRAM.into())
}
