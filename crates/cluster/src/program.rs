//! The commands of `althing-cluster`.

use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::audit::audit;
use crate::client::ClusterClient;
use crate::control::{ControlRequest, ReplicaStatus};
use crate::convert::{SetupArgs, convert};
use crate::error::ClusterError;
use crate::logging::LoggingArgs;
use crate::outcome::CommandOutcome;
use crate::run::{KEY_DIR, NodeExit, run_with_state};
use crate::setup;
use althing::Command;
use althing::internal::cluster::RunningNodes;
use althing::internal::encoding;
use althing::plan::QuorumCount;
use zeroize::Zeroizing;

/// Runs a ledger on nodes that do not trust each other.
#[derive(Debug, Parser)]
#[command(
    name = "althing cluster",
    bin_name = "althing cluster",
    version,
    max_term_width = 100
)]
struct Arguments {
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
    /// The node's directory, for commands that are given none.
    #[arg(
        long,
        global = true,
        value_name = "DIR",
        env = "ALTHING_LEDGER",
        default_value = "./althing-ledger"
    )]
    ledger: PathBuf,
    /// The key directory, for `setup`. [default: that of `althing`, or DIR/keys]
    #[arg(long, global = true, value_name = "DIR", env = "ALTHING_KEYS")]
    keys: Option<PathBuf>,
    /// The state directory, with which `run` verifies only new signatures. [default: that of `althing`, or none]
    #[arg(long, global = true, value_name = "DIR", env = "ALTHING_STATE")]
    state: Option<PathBuf>,
    #[command(subcommand)]
    command: ClusterCommand,
}

#[derive(Debug, Subcommand)]
enum ClusterCommand {
    /// Turn this host or replica into a node, or change a node's addresses. The host goes first.
    Setup(SetupArgs),
    /// Create a cluster on this machine, with its keys, to try it out.
    Init {
        /// The directory to make; each node gets a directory in it.
        dir: PathBuf,
        /// The number of nodes, each of weight 1.
        #[arg(long, default_value_t = 4)]
        nodes: u16,
        /// The port of the first node on 127.0.0.1; the others follow.
        #[arg(long, default_value_t = 26000)]
        port: u16,
    },
    /// Prepare a directory for a node that is to join a cluster: it follows, and decides once a vote has admitted its
    /// key.
    Join {
        /// The directory to make.
        dir: PathBuf,
        /// The directory of a node of the cluster.
        #[arg(long, value_name = "DIR")]
        like: PathBuf,
        /// The address and port to listen on.
        #[arg(long, value_name = "HOST:PORT")]
        listen: String,
    },
    /// Run one node until SIGTERM or SIGINT. `althing serve` does this by itself.
    Run {
        /// The node's directory.
        dir: Option<PathBuf>,
        /// Exit when standard input closes.
        #[arg(long, hide = true)]
        attached: bool,
        #[command(flatten)]
        log: LoggingArgs,
    },
    /// Show the status of a running node.
    Status {
        /// The node's directory.
        dir: Option<PathBuf>,
    },
    /// Submit signed statements through a running node, and wait for each outcome.
    Submit {
        /// The node's directory.
        dir: PathBuf,
        /// The statements, one JSON object after the other; standard input for '-'.
        #[arg(default_value = "-")]
        file: PathBuf,
    },
    /// Check every decision of a node's directory offline: certificates, rules, ledger.
    Verify {
        /// The node's directory.
        dir: Option<PathBuf>,
    },
}

/// How long to wait for a node's status, so that a node that hangs does not also hang its monitoring.
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a node's last error may take to be written.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The same exit codes as `althing` uses.
const FAILED: u8 = 1;
const REFUSED: u8 = 3;

/// Runs the command that the process was started with.
pub fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let is_json = arguments.json;
    let (exit, text) = match carry_out(arguments) {
        Ok((exit, report)) if is_json => (exit, format!("{report}\n")),
        Ok((exit, report)) => (exit, plain(&report)),
        Err(error) if is_json => (FAILED, format!("{}\n", json!({"error": error}))),
        Err(ClusterError { code, message }) => {
            let _ = writeln!(io::stderr(), "error: {message} [{code}]");
            (FAILED, String::new())
        }
    };
    match io::stdout().write_all(text.as_bytes()) {
        Ok(()) => exit.into(),
        Err(_) => FAILED.into(),
    }
}

/// Formats a report for people: one line per field, and a blank line between the elements of a list.
fn plain(report: &Value) -> String {
    match report {
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| match value {
                Value::Array(names) if names.iter().all(Value::is_string) => {
                    let names: Vec<_> = names.iter().filter_map(Value::as_str).collect();
                    format!("{name:<14} {}", names.join(", "))
                        .trim_end()
                        .to_owned()
                        + "\n"
                }
                Value::Array(_) | Value::Object(_) => plain(value),
                Value::String(text) => format!("{name:<14} {text}\n"),
                value => format!("{name:<14} {value}\n"),
            })
            .collect(),
        Value::Array(elements) => {
            let elements: Vec<String> = elements.iter().map(plain).collect();
            elements.join("\n")
        }
        Value::String(text) => text.clone(),
        value => format!("{value}\n"),
    }
}

/// A report, and the exit code.
type CommandResult = Result<(u8, Value), ClusterError>;

fn report(content: impl Serialize) -> CommandResult {
    let report = serde_json::to_value(content);
    Ok((
        0,
        report.map_err(|error| ClusterError::new("cluster.report", error))?,
    ))
}

fn carry_out(
    Arguments {
        ledger,
        keys,
        state,
        command,
        ..
    }: Arguments,
) -> CommandResult {
    match command {
        ClusterCommand::Setup(args) => {
            let keys = keys.unwrap_or_else(|| ledger.join(KEY_DIR));
            report(convert(&ledger, &keys, args)?)
        }
        ClusterCommand::Init { dir, nodes, port } => report(setup::init(&dir, nodes, port)?),
        ClusterCommand::Join { dir, like, listen } => report(setup::join(&dir, &like, &listen)?),
        ClusterCommand::Run { dir, attached, log } => {
            run_node(&dir.unwrap_or(ledger), state.as_deref(), attached, &log)
        }
        ClusterCommand::Status { dir } => status(&dir.unwrap_or(ledger)),
        ClusterCommand::Submit { dir, file } => {
            submit(&mut ClusterClient::connect(&dir, None)?, &read(&file)?)
        }
        ClusterCommand::Verify { dir } => report(audit(&dir.unwrap_or(ledger))?),
    }
}

#[derive(Serialize, Deserialize)]
struct StatusReport {
    #[serde(flatten)]
    status: ReplicaStatus,
    /// A node of an earlier release reports neither.
    #[serde(skip_serializing)]
    quorum: Option<QuorumCount>,
    #[serde(skip_serializing)]
    nodes: Option<RunningNodes>,
}

fn status(dir: &Path) -> CommandResult {
    let mut client = ClusterClient::connect(dir, Some(STATUS_TIMEOUT))?;
    let found: StatusReport = client.ask(&ControlRequest::Status)?;
    let (exit, mut status) = report(&found)?;
    if let (Some(quorum), Some(nodes)) = (found.quorum, found.nodes) {
        status["has_quorum"] = quorum.has_quorum().into();
        status["weight_running"] = quorum.running.into();
        status["missing"] = quorum.missing.into();
        status["protocol"] = (1 + u8::from(nodes.uses_role)).into();
    }
    Ok((exit, status))
}

fn run_node(
    dir: &Path,
    state: Option<&Path>,
    is_attached: bool,
    log: &LoggingArgs,
) -> CommandResult {
    if is_attached {
        std::thread::spawn(|| {
            let _ = io::copy(&mut io::stdin(), &mut io::sink());
            // Exiting at once is safe, because all durable state is already on disk.
            std::process::exit(0)
        });
    }

    let drain = log.start();
    let error = match run_with_state(dir, state) {
        Ok(NodeExit::Asked) => return report(json!({})),
        Ok(NodeExit::CaughtUp) => {
            drop(drain);
            run_again()
        }
        Err(error) => error,
    };

    // Writing the error to standard error blocks if nobody reads it, but the server has to see the process exit.
    std::thread::spawn(|| {
        std::thread::sleep(EXIT_TIMEOUT);
        std::process::exit(FAILED.into())
    });
    Err(error)
}

/// Replaces this process with a new one that has the same arguments. Returns only if that fails.
fn run_again() -> ClusterError {
    let arguments = std::env::args_os().skip(1);
    let error = match std::env::current_exe() {
        Ok(program) => std::process::Command::new(program).args(arguments).exec(),
        Err(error) => error,
    };
    let problem = format!("caught up, but this process can't be replaced: {error}");
    ClusterError::new("cluster.run-again", problem)
}

/// The maximum size of the statements that `submit` reads.
const MAX_INPUT_BYTES: usize = 64 << 20;

fn read(path: &Path) -> Result<Zeroizing<String>, ClusterError> {
    let text = if path == Path::new("-") {
        encoding::read(io::stdin(), MAX_INPUT_BYTES)
    } else {
        std::fs::File::open(path).and_then(|file| encoding::read(file, MAX_INPUT_BYTES))
    };
    text.map_err(ClusterError::file(path))
}

/// Submits statements one after the other, and stops at the first refusal.
fn submit(client: &mut ClusterClient, text: &str) -> CommandResult {
    let mut outcomes = Vec::new();
    for command in serde_json::Deserializer::from_str(text).into_iter::<Command>() {
        let command = command.map_err(|error| {
            let number = outcomes.len() + 1;
            let problem = format!("expected a signed statement as number {number}: {error}");
            ClusterError::new("statement.malformed", problem)
        })?;
        outcomes.push(client.submit(command)?);
        if let Some(CommandOutcome::Refused { .. }) = outcomes.last() {
            return Ok((REFUSED, report(outcomes)?.1));
        }
    }
    report(outcomes)
}
