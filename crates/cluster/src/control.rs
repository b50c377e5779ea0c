//! The protocol for local clients: a Unix socket in the node's directory, with one JSON request per line and one
//! response to each. Anyone who can open the socket may submit, because commands are signed.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{mpsc, oneshot, watch};

use super::error::ClusterError;
use super::outcome::CommandOutcome;
use althing::Command;
use althing::internal::cluster::RunningNodes;
use althing::internal::files::remove_if_there;
use althing::internal::side_files::NODE_SOCKET;
use althing::plan::QuorumCount;
use althing::values::digest::Digest;
use althing::values::id::{LedgerId, NodeId};
use althing_hosting::internal::{ClusterStart, RECORD_STATE};

/// The name of the socket.
pub const SOCKET: &str = NODE_SOCKET.name();

/// How long a client waits before it is told that there is no quorum.
const NO_QUORUM: Duration = Duration::from_secs(3);

/// How long a node that has just started may take to connect.
const CONNECTING: Duration = Duration::from_secs(10);

/// The maximum length of a request line. It fits any command whose entry fits into a ledger line.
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

/// The validators that a node hears from.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Quorum {
    #[serde(rename = "quorum")]
    pub(crate) count: QuorumCount,
    pub(crate) nodes: RunningNodes,
}

/// What a node knows beyond its [`ReplicaStatus`].
#[derive(Debug, Clone)]
pub(crate) struct NodeHealth {
    pub(crate) quorum: watch::Receiver<Quorum>,
    pub(crate) start: ClusterStart,
    pub(crate) started_at: Instant,
}

#[derive(Serialize)]
struct FullStatus {
    #[serde(flatten)]
    status: ReplicaStatus,
    #[serde(flatten)]
    quorum: Option<Quorum>,
    start: Option<ClusterStart>,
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
        // If this fails, the next start replaces the socket.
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
        self.serve_with(requests, None).await;
    }

    pub(crate) async fn serve_with(
        &self,
        requests: mpsc::Sender<ApplicationRequest>,
        health: Option<NodeHealth>,
    ) {
        while !requests.is_closed() {
            if let Ok((stream, _)) = self.listener.accept().await {
                tokio::spawn(serve_client(stream, requests.clone(), health.clone()));
            }
        }
    }
}

async fn serve_client(
    stream: UnixStream,
    requests: mpsc::Sender<ApplicationRequest>,
    health: Option<NodeHealth>,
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

        let Some(answer) = answer(&line, &requests, health.as_ref()).await else {
            return Ok(());
        };
        writer
            .write_all(format!("{}\n", answer?).as_bytes())
            .await?;
    }
}

/// Returns the JSON response to a request line, or `None` if the application has stopped.
async fn answer(
    line: &[u8],
    requests: &mpsc::Sender<ApplicationRequest>,
    health: Option<&NodeHealth>,
) -> Option<serde_json::Result<String>> {
    let request = match line.trim_ascii() == RECORD_STATE.as_bytes() {
        true => Ok(ControlRequest::Submit(Box::new(Command::RecordState))),
        false => serde_json::from_slice(line),
    };

    match request {
        Err(problem) => {
            let error = ClusterError::new("cluster.request", problem);
            Some(serde_json::to_string(&Err::<(), _>(error)))
        }
        Ok(ControlRequest::Submit(command)) => {
            let (client, outcome) = oneshot::channel();
            let request = ApplicationRequest::Submit(command, client);
            requests.send(request).await.ok()?;
            Some(serde_json::to_string(&wait(outcome, health).await))
        }
        Ok(ControlRequest::Status) => {
            let (client, status) = oneshot::channel();
            requests
                .send(ApplicationRequest::Status(client))
                .await
                .ok()?;
            let status = Ok::<_, ClusterError>(FullStatus {
                status: status.await.ok()?,
                quorum: health.map(|health| health.quorum.borrow().clone()),
                start: health.map(|health| health.start),
            });
            Some(serde_json::to_string(&status))
        }
    }
}

/// Waits for an outcome while there is a quorum. The command stays in the mempool either way.
async fn wait(
    mut outcome: oneshot::Receiver<CommandOutcome>,
    health: Option<&NodeHealth>,
) -> Result<CommandOutcome, ClusterError> {
    loop {
        if let Ok(outcome) = tokio::time::timeout(NO_QUORUM, &mut outcome).await {
            let unknown =
                "the node stopped, or too many commands are waiting; it is safe to submit again";
            return outcome.map_err(|_| ClusterError::new("cluster.no-outcome", unknown));
        }
        let settled = health.filter(|health| health.started_at.elapsed() > CONNECTING);
        let count = settled.map(|health| health.quorum.borrow().count.clone());
        if let Some(count) = count.filter(|count| !count.has_quorum()) {
            let problem = format!("the cluster has no quorum, so this waits at the node: {count}");
            return Err(ClusterError::new("cluster.no-quorum", problem));
        }
    }
}
