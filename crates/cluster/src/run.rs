//! Runs a node as a process: opens its directory, and starts the engine, the application and the control socket.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{mpsc, watch};
use tracing::{info, warn};
use zeroize::Zeroizing;

use super::application::{ClusterApplication, engine_stopped};
use super::config::{ClusterConfig, first_height};
use super::control::{ApplicationRequest, ControlSocket, NodeHealth, Quorum, SOCKET};
use super::engine::{self, ConsensusSigner, FindKey, SharedSigner, ValidatorAddress};
use super::error::ClusterError;
use super::mesh::MeshLink;
use super::opening::LedgerOpener;
use super::replica::ClusterReplica;
use althing::authorization::{Fault, Installation};
use althing::internal::codes;
use althing::internal::encoding::{self, MAX_SECRET_BYTES};
use althing::internal::keys::ConsensusJournal;
use althing::internal::side_files::{CLUSTER, NODE_KEYS};
use althing::keys::{KeyStore, MlDsaVerifier};
use althing::{Member, PublicKey, State};
use althing_hosting::internal::{ClusterRole, ClusterStart};
use althing_hosting::{Node, known_checkpoint};

/// The subdirectory with a node's keys.
pub const KEY_DIR: &str = NODE_KEYS.name();

/// The maximum number of client requests that can wait for the application.
const REQUESTS: usize = 1000;

/// Why a node exited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeExit {
    /// It received SIGTERM or SIGINT, or its directory has left the cluster.
    Asked,
    /// It has caught up with its ledger, or with what its key signed before. It needs a new process to vote, because the
    /// engine can't be restarted in the same one.
    CaughtUp,
}

/// Runs the node in `dir` until SIGTERM or SIGINT, or until it has caught up. It first verifies every signature.
pub fn run(dir: &Path) -> Result<NodeExit, ClusterError> {
    run_with_state(dir, None)
}

/// As [`run`], but skips the signatures that the state directory records as verified.
pub(crate) fn run_with_state(dir: &Path, state: Option<&Path>) -> Result<NodeExit, ClusterError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build();
    let runtime = runtime.map_err(|error| ClusterError::new("cluster.runtime", error))?;
    let ended = runtime.block_on(run_node(dir, state));
    // There is no need to wait for tasks, because all durable state is already on disk.
    runtime.shutdown_background();
    ended
}

async fn run_node(dir: &Path, state: Option<&Path>) -> Result<NodeExit, ClusterError> {
    let signals = |kind| signal(kind).map_err(|error| ClusterError::new("cluster.signals", error));
    let mut terminate = signals(SignalKind::terminate())?;
    let mut interrupt = signals(SignalKind::interrupt())?;

    let config = ClusterConfig::read(dir)?;
    let opener = LedgerOpener::new(dir, state, Arc::new(MlDsaVerifier));
    let replica = ClusterReplica::open(dir, &opener)?;
    check_port(&config.listen)?;

    let (report, quorum) = watch::channel(Quorum::default());
    let health = NodeHealth {
        quorum,
        start: ClusterStart {
            entries: replica.genesis.seq,
            first_height: first_height(dir)?,
        },
        started_at: Instant::now(),
    };
    let control = ControlSocket::listen(dir).map_err(ClusterError::file(&dir.join(SOCKET)))?;
    let (send, requests) = mpsc::channel(REQUESTS);

    tokio::select! {
        ended = run_engine(dir, &config, &opener, replica, requests, report) => ended.map(|()| NodeExit::CaughtUp),
        () = control.serve_with(send, Some(health)) => Err(engine_stopped()),
        () = has_left(dir) => Ok(NodeExit::Asked),
        _ = terminate.recv() => Ok(NodeExit::Asked),
        _ = interrupt.recv() => Ok(NodeExit::Asked),
    }
}

/// Fails early if the port is taken. The engine would only log that it can't listen, or would share the port with
/// another node.
fn check_port(listen: &str) -> Result<(), ClusterError> {
    TcpListener::bind(listen_address(listen)?)
        .map(drop)
        .map_err(|error| {
            ClusterError::new(
                "cluster.listen",
                format!("can't listen on {listen}: {error}"),
            )
        })
}

pub(crate) fn listen_address(listen: &str) -> Result<SocketAddr, ClusterError> {
    listen.parse().map_err(|_| {
        let expected = "expected an IP address and a port to listen on, such as 0.0.0.0:26000";
        ClusterError::new("cluster.address", format!("{expected}, found {listen:?}"))
    })
}

/// Ends once an election has taken the directory out of the cluster.
async fn has_left(dir: &Path) {
    while CLUSTER.path(dir).try_exists().unwrap_or(true) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    warn!("this directory has left the cluster");
}

/// Runs the engine and its application. Returns `Ok` only if the node was observing and has caught up.
async fn run_engine(
    dir: &Path,
    config: &ClusterConfig,
    opener: &LedgerOpener,
    replica: ClusterReplica,
    requests: mpsc::Receiver<ApplicationRequest>,
    quorum: watch::Sender<Quorum>,
) -> Result<(), ClusterError> {
    let node = Node::builder(dir)
        .pinned_heads(None)
        .keys(KeyStore::new(dir.join(KEY_DIR)))
        .continue_from(replica.view())
        .open()?;
    ClusterRole::of(&node).check_cluster_term()?;
    opener.keep_snapshot(&node)?;

    let signer = signer(dir, config, &replica.view().state)?;
    let next = replica.next_height();
    let has_log = fs::metadata(dir.join(engine::WAL)).is_ok_and(|metadata| metadata.len() > 0);
    let watches_until = signer.with(|signer| signer.watches_until(next, has_log));
    if let Some(height) = watches_until {
        warn!(
            height,
            "this node lost its voting history: observing until this height"
        );
    }
    let entries_to_reach = replica.entries_to_reach();
    if let Some(entry) = entries_to_reach {
        info!(
            entry,
            "observing until this node has the decisions up to this entry"
        );
    }
    let signer = (watches_until.is_none() && entries_to_reach.is_none()).then_some(signer);

    let ledger = replica.state().ledger;
    let (channels, handle, peers) =
        engine::start_silently(dir, config, ledger, signer.clone()).await?;
    info!(node = %config.node, height = %next, "running");

    let me = ValidatorAddress(config.node);
    // A node that only observes helps no quorum, so it attests nothing.
    let find = signer
        .is_some()
        .then(|| key_finder(dir, config))
        .transpose()?;
    let find = Box::new(move |key: &PublicKey| find.as_ref()?(key).ok());
    let mesh = MeshLink::start(node, config.node, find)?;

    let mut application =
        ClusterApplication::new(replica, me, signer, watches_until, peers, mesh, quorum);
    tokio::select! {
        ended = application.run(channels, requests) => ended,
        _ = handle.handle => Err(engine_stopped()),
    }
}

/// The node's signer, with its member's current voting key, or its first key if it is not a member yet.
pub fn signer(
    dir: &Path,
    config: &ClusterConfig,
    state: &State,
) -> Result<SharedSigner, ClusterError> {
    let (keys, find) = (dir.join(KEY_DIR), key_finder(dir, config)?);
    let journal = ConsensusJournal::open(&keys, state.ledger)?;
    let stored = KeyStore::new(&keys).list()?;
    let first = stored.iter().find(|key| key.export.node == config.node);
    let member = state.members.get(config.node);
    let key = member.and_then(Member::voting_key).map(&find);

    // A new node replays the cluster from its start, and a backup may predate a rotation, so the key may be gone by now.
    // Any key serves until the node learns of the current one. Otherwise a missing key is an error, or a wrong key
    // directory would silently cost the cluster a validator.
    let is_behind = Installation::at(dir).has(Fault::Restored)
        || known_checkpoint(dir).is_some_and(|known| known.head().tree.size > state.entries);
    let key = match key {
        Some(Err(_)) if is_behind => stored
            .iter()
            .map(|it| find(&it.export.key))
            .find(Result::is_ok),
        Some(key) => Some(key),
        None => first.map(|first| find(&first.export.key)),
    };
    let key = key.ok_or_else(|| missing_key(dir, config))??;

    Ok(SharedSigner::new(ConsensusSigner::new(
        state.ledger,
        key,
        journal,
        find,
    )))
}

fn missing_key(dir: &Path, config: &ClusterConfig) -> ClusterError {
    let problem = format!(
        "{} has no key that {} votes with",
        dir.join(KEY_DIR).display(),
        config.node
    );
    ClusterError::new(codes::KEY_NOT_FOUND, problem)
}

/// Opens the node's voting keys.
fn key_finder(dir: &Path, config: &ClusterConfig) -> Result<FindKey, ClusterError> {
    let passphrase = config.passphrase_file.as_ref();
    let passphrase = passphrase
        .map(|path| read_passphrase(&dir.join(path)))
        .transpose()?;
    let (store, missing) = (KeyStore::new(dir.join(KEY_DIR)), missing_key(dir, config));
    Ok(Box::new(move |key| {
        let name = store.find_by_key(key)?.ok_or_else(|| missing.clone())?;
        Ok(store.load(&name, || Ok(passphrase.clone()))?)
    }))
}

pub(crate) fn read_passphrase(path: &Path) -> Result<Zeroizing<String>, ClusterError> {
    let text = fs::File::open(path).and_then(|file| encoding::read(file, MAX_SECRET_BYTES));
    let text = text.map_err(ClusterError::file(path))?;
    Ok(Zeroizing::new(
        text.lines().next().unwrap_or_default().to_owned(),
    ))
}
