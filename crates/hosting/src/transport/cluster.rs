//! The socket of the cluster node that runs in a ledger directory: one JSON request per line, and one response to each.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::local_error::LocalError;
use crate::transport::connection::ClusterStart;
use althing::Command;
use althing::internal::cluster::RunningNodes;
use althing::internal::side_files::NODE_SOCKET;
use althing::plan::QuorumCount;

/// The request to record the state. It is not a signed statement, so `Command` has no JSON for it.
pub const RECORD_STATE: &str = "\"record-state\"";

/// How long a node may take to decide. Without a quorum it says so much sooner.
const DECISION: Duration = Duration::from_secs(30);

/// How long a node may take to report its status.
const STATUS: Duration = Duration::from_secs(3);

/// The status of a running node.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ClusterStatus {
    /// The last decided height.
    pub height: u64,
    /// The round of the next height.
    pub round: u32,
    /// The number of connected peers, whether they are members or not.
    pub peers: usize,
    /// The validators that it hears from.
    pub quorum: QuorumCount,
    /// Their keys.
    pub nodes: RunningNodes,
    /// Where the cluster began.
    pub start: ClusterStart,
}

/// What became of a command.
#[derive(Deserialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub(crate) enum Ordered {
    Recorded { entries: Vec<Numbered> },
    Unchanged {},
    Refused { code: String, message: String },
}

#[derive(Deserialize)]
pub(crate) struct Numbered {
    pub(crate) seq: u64,
}

#[derive(Deserialize)]
struct Problem {
    code: String,
    message: String,
}

pub(crate) fn status(dir: &Path) -> Result<ClusterStatus, LocalError> {
    ask(dir, "\"status\"", STATUS)
}

pub(crate) fn submit(dir: &Path, command: &Command) -> Result<Ordered, LocalError> {
    // Only `RecordState` can't be serialized.
    let request = serde_json::to_string(command).map_or_else(
        |_| RECORD_STATE.to_owned(),
        |json| format!("{{\"submit\":{json}}}"),
    );
    ask(dir, &request, DECISION)
}

fn ask<T: DeserializeOwned>(dir: &Path, request: &str, timeout: Duration) -> Result<T, LocalError> {
    let mut stream =
        UnixStream::connect(NODE_SOCKET.path(dir)).map_err(LocalError::ClusterNodeDown)?;

    let mut exchange = || -> io::Result<Result<T, Problem>> {
        stream.set_read_timeout(Some(timeout))?;
        stream.set_write_timeout(Some(timeout))?;
        stream.write_all(format!("{request}\n").as_bytes())?;
        let mut answer = String::new();
        BufReader::new(&stream).read_line(&mut answer)?;
        Ok(serde_json::from_str(&answer)?)
    };

    match exchange() {
        Ok(answer) => answer
            .map_err(|Problem { code, message }| LocalError::ClusterNodeFailed { code, message }),
        Err(error) => {
            let cause = match error.kind() {
                io::ErrorKind::WouldBlock => format!("timed out after {} s", timeout.as_secs()),
                _ => error.to_string(),
            };
            Err(LocalError::ClusterNodeSilent { cause })
        }
    }
}
