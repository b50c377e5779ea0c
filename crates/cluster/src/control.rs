//! The protocol for local clients: a Unix socket in the node's directory, with one JSON request per line and one
//! response to each. Anyone who can open the socket may submit, because commands are signed.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{mpsc, oneshot};

use super::error::ClusterError;
use super::outcome::CommandOutcome;
use althing::Command;
use althing::storage::files::remove_if_there;
use althing::values::digest::Digest;
use althing::values::id::{LedgerId, NodeId};

/// The name of the socket.
pub const SOCKET: &str = "node.sock";

/// The longest line of a client's: more than any command whose entry fits into a line of the ledger.
const MAX_LINE_BYTES: u64 = 1 << 20;

/// A client's request, as a line.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ControlRequest {
    /// Submit a command, and return its outcome.
    Submit(Box<Command>),
    /// Return the node's status.
    Status,
}

/// A node's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaStatus {
    /// The node.
    pub node: NodeId,
    /// The ledger.
    pub ledger: LedgerId,
    /// Whether it takes part in consensus.
    pub is_validator: bool,
    /// This node's weight; 0 if it is not a validator.
    pub weight: u64,
    /// The total weight of all validators.
    pub weight_of_all: u64,
    /// The last decided height.
    pub height: u64,
    /// The number of heights that any peer claims to be ahead.
    pub lag: u64,
    /// The round of the next height.
    pub round: u32,
    /// True if there is nothing to decide.
    pub is_idle: bool,
    /// The number of entries in its ledger.
    pub entries: u64,
    /// The hash of the last entry.
    pub head: Digest,
    /// The number of connected peers.
    pub peers: usize,
    /// The number of pending commands.
    pub waiting: usize,
}

/// A request to the application.
#[derive(Debug)]
pub enum ApplicationRequest {
    /// Submit a command, and return its outcome.
    Submit(Box<Command>, oneshot::Sender<CommandOutcome>),
    /// Return the node's status.
    Status(oneshot::Sender<ReplicaStatus>),
}

/// The socket of a running node. It is removed when this is dropped.
#[derive(Debug)]
pub struct ControlSocket {
    listener: UnixListener,
    path: PathBuf,
}

impl Drop for ControlSocket {
    fn drop(&mut self) {
        // One that stays is replaced by the next start.
        let _ = std::fs::remove_file(&self.path);
    }
}

impl ControlSocket {
    /// Listens in a node's directory. The caller must hold the ledger's lock, so any existing socket is left over from
    /// a crash.
    pub fn listen(dir: &Path) -> io::Result<Self> {
        let path = dir.join(SOCKET);
        remove_if_there(&path)?;
        let listener = UnixListener::bind(&path)?;
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600))?;
        Ok(Self { listener, path })
    }

    /// Serves clients until the application is gone.
    pub async fn serve(&self, requests: mpsc::Sender<ApplicationRequest>) {
        while !requests.is_closed() {
            if let Ok((stream, _)) = self.listener.accept().await {
                tokio::spawn(serve_client(stream, requests.clone()));
            }
        }
    }
}

async fn serve_client(
    stream: UnixStream,
    requests: mpsc::Sender<ApplicationRequest>,
) -> io::Result<()> {
    let (reader, mut writer) = stream.into_split();
    let mut reader = BufReader::new(reader);
    loop {
        let mut line = Vec::new();
        (&mut reader)
            .take(MAX_LINE_BYTES)
            .read_until(b'\n', &mut line)
            .await?;
        if line.last() != Some(&b'\n') {
            return Ok(());
        }
        let Some(answer) = answer(&line, &requests).await else {
            return Ok(());
        };
        writer
            .write_all(format!("{}\n", answer?).as_bytes())
            .await?;
    }
}

/// The answer to a line: a result, as JSON. None where the application is gone.
async fn answer(
    line: &[u8],
    requests: &mpsc::Sender<ApplicationRequest>,
) -> Option<serde_json::Result<String>> {
    match serde_json::from_slice(line) {
        Err(problem) => {
            let error = ClusterError::new("cluster.request", problem);
            Some(serde_json::to_string(&Err::<(), _>(error)))
        }
        Ok(ControlRequest::Submit(command)) => {
            let (client, outcome) = oneshot::channel();
            let request = ApplicationRequest::Submit(command, client);
            requests.send(request).await.ok()?;
            let unknown =
                "the node stopped, or too many commands are waiting; it is safe to submit again";
            let outcome = outcome.await;
            let outcome = outcome.map_err(|_| ClusterError::new("cluster.no-outcome", unknown));
            Some(serde_json::to_string(&outcome))
        }
        Ok(ControlRequest::Status) => {
            let (client, status) = oneshot::channel();
            requests
                .send(ApplicationRequest::Status(client))
                .await
                .ok()?;
            let status = Ok::<_, ClusterError>(status.await.ok()?);
            Some(serde_json::to_string(&status))
        }
    }
}
