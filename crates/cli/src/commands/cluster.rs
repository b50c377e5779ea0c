//! `althing cluster`: another program's commands, and the node that `althing serve` runs.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use clap::Args;

use crate::args::GlobalArgs;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::session::CliSession;
use althing::authorization::{Installation, Role};
use althing_hosting::internal::is_node_running;

const POLL: Duration = Duration::from_millis(20);

/// The program that has the consensus engine, which takes longer to build than everything else.
const PROGRAM: &str = "althing-cluster";

/// Arguments of `cluster`, which are the other program's to read.
#[derive(Debug, Args)]
pub struct ClusterArgs {
    #[arg(
        trailing_var_arg = true,
        allow_hyphen_values = true,
        value_name = "ARGUMENTS"
    )]
    arguments: Vec<OsString>,
}

/// Replaces this process by `althing-cluster`. It returns only where that fails.
pub fn start(cluster: &ClusterArgs, global: &GlobalArgs, session: &CliSession) -> CliError {
    let mut command = Command::new(program());
    command.envs(global.ledger.iter().map(|dir| ("ALTHING_LEDGER", dir)));
    command.env("ALTHING_KEYS", session.keys().dir());
    let json = (global.json && !cluster.arguments.contains(&"--json".into())).then_some("--json");
    not_started(&command.args(json).args(&cluster.arguments).exec())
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

/// The cluster node that a server has started. It exits when its standard input closes, so it never outlives the server.
pub struct AttachedNode {
    dir: PathBuf,
    input: Option<ChildStdin>,
    child: Mutex<Child>,
}

impl AttachedNode {
    /// Starts the node, if `dir` is a cluster node's and none runs there, and waits until it has opened the ledger.
    pub fn start(dir: &Path) -> Result<Option<Self>, CliError> {
        if Installation::at(dir).role() != Role::ClusterNode || is_node_running(dir) {
            return Ok(None);
        }
        let mut command = Command::new(program());
        command.args(["run", "--attached", "--"]).arg(dir);
        // A terminal's signals are for the server, which ignores SIGHUP and needs the node while it drains.
        command.process_group(0);
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn();
        let mut child = spawned.map_err(|error| not_started(&error))?;
        let node = Self {
            dir: dir.to_owned(),
            input: child.stdin.take(),
            child: Mutex::new(child),
        };
        while !is_node_running(dir) {
            if let Some(status) = node.exit_status() {
                return Err(exited(status));
            }
            thread::sleep(POLL);
        }
        Ok(Some(node))
    }

    fn exit_status(&self) -> Option<ExitStatus> {
        self.child.lock().ok()?.try_wait().ok()?
    }

    /// Runs `serve`, which has to end on SIGTERM once `is_listening`. It is ended if the node exits, so that the service
    /// manager restarts both, unless that is because the directory has left the cluster.
    pub fn supervise(
        mut self,
        is_listening: &AtomicBool,
        serve: impl FnOnce() -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        let (serving, ended) = mpsc::channel::<()>();
        let served = thread::scope(|scope| {
            let node = &self;
            scope.spawn(move || {
                while ended.recv_timeout(POLL * 10) == Err(RecvTimeoutError::Timeout) {
                    if is_listening.load(SeqCst) && node.exit_status().is_some() {
                        if Installation::at(&node.dir).role() == Role::ClusterNode {
                            let _ = signal_hook::low_level::raise(signal_hook::consts::SIGTERM);
                        }
                        return;
                    }
                }
            });
            let _serving = serving;
            serve()
        });
        let failure = self.exit_status().filter(|status| !status.success());
        self.input = None;
        // The next server's node needs the ledger's lock.
        let _ = self.child.get_mut().map(Child::wait);
        served.and(failure.map_or(Ok(()), |status| Err(exited(status))))
    }
}

fn exited(status: ExitStatus) -> CliError {
    let message = format!("the cluster node has ended ({status})");
    CliError::new(ExitReason::Failure, "cluster.not-running", message).hint("its log is above")
}

/// The one beside this program, else the first on the path.
fn program() -> PathBuf {
    let beside = std::env::current_exe().map(|this| this.with_file_name(PROGRAM));
    (beside.ok())
        .filter(|program| program.is_file())
        .unwrap_or_else(|| PROGRAM.into())
}
