//! One node as a process.

use std::fs;
use std::path::Path;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tracing::{info, warn};
use zeroize::Zeroizing;

use super::application::{ClusterApplication, engine_stopped};
use super::config::ClusterConfig;
use super::control::{ApplicationRequest, ControlSocket, SOCKET};
use super::engine::{self, ConsensusSigner, FindKey, SharedSigner, ValidatorAddress};
use super::error::ClusterError;
use super::replica::ClusterReplica;
use althing::keys::{ConsensusJournal, KeyStore};
use althing::{Member, State};

/// The subdirectory with a node's keys.
pub const KEY_DIR: &str = "keys";

/// The most requests of clients that wait for the application.
const REQUESTS: usize = 1000;

/// Why a node exited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeExit {
    /// It received SIGTERM or SIGINT.
    Asked,
    /// It has caught up with what its key signed before. It needs a new process to vote again, because the engine can't
    /// be restarted in the same one.
    CaughtUp,
}

/// Runs the node in `dir` until SIGTERM or SIGINT, or until it has caught up.
pub fn run(dir: &Path) -> Result<NodeExit, ClusterError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build();
    let runtime = runtime.map_err(|error| ClusterError::new("cluster.runtime", error))?;
    let ended = runtime.block_on(run_node(dir));
    // Everything that counts is on disk.
    runtime.shutdown_background();
    ended
}

async fn run_node(dir: &Path) -> Result<NodeExit, ClusterError> {
    let signals = |kind| signal(kind).map_err(|error| ClusterError::new("cluster.signals", error));
    let mut terminate = signals(SignalKind::terminate())?;
    let mut interrupt = signals(SignalKind::interrupt())?;
    let config = ClusterConfig::read(dir)?;
    let replica = ClusterReplica::open(dir)?;
    let control = ControlSocket::listen(dir).map_err(ClusterError::file(&dir.join(SOCKET)))?;
    let (send, requests) = mpsc::channel(REQUESTS);
    tokio::select! {
        ended = run_engine(dir, &config, replica, requests) => ended.map(|()| NodeExit::CaughtUp),
        () = control.serve(send) => Err(engine_stopped()),
        _ = terminate.recv() => Ok(NodeExit::Asked),
        _ = interrupt.recv() => Ok(NodeExit::Asked),
    }
}

/// Runs the engine and its application. Ends well only where the node has caught up.
async fn run_engine(
    dir: &Path,
    config: &ClusterConfig,
    replica: ClusterReplica,
    requests: mpsc::Receiver<ApplicationRequest>,
) -> Result<(), ClusterError> {
    let signer = signer(dir, config, replica.state())?;
    let next = replica.next_height();
    let has_log = fs::metadata(dir.join(engine::WAL)).is_ok_and(|metadata| metadata.len() > 0);
    let watches_until = signer.with(|signer| signer.watches_until(next, has_log));
    if let Some(height) = watches_until {
        warn!(
            height,
            "this node lost its voting history: observing until this height"
        );
    }
    let signer = watches_until.is_none().then_some(signer);
    let ledger = replica.state().ledger;
    let (channels, handle, highest) = engine::start(dir, config, ledger, signer.clone()).await?;
    info!(node = %config.node, height = %next, "running");
    let me = ValidatorAddress(config.node);
    let mut application = ClusterApplication::new(replica, me, signer, watches_until, highest);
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
    let passphrase = config.passphrase_file.as_ref().map(|path| {
        let path = dir.join(path);
        let text = fs::read_to_string(&path).map_err(ClusterError::file(&path))?;
        let text = Zeroizing::new(text);
        let line = text.lines().next().unwrap_or_default();
        Ok::<_, ClusterError>(Zeroizing::new(line.to_owned()))
    });
    let passphrase = passphrase.transpose()?;
    let keys = dir.join(KEY_DIR);
    let journal = ConsensusJournal::open(&keys, state.ledger)?;
    let store = KeyStore::new(&keys);
    let missing = ClusterError::new(
        "key.not-found",
        format!(
            "{} has no key that {} votes with",
            keys.display(),
            config.node
        ),
    );
    let stored = store.list()?;
    let first = stored.iter().find(|key| key.export.node == config.node);
    let member = state.members.get(config.node);
    let key = member.and_then(Member::voting_key);
    let key = key.or(first.map(|first| &first.export.key));
    let key = key.ok_or_else(|| missing.clone())?;
    let find: FindKey = Box::new(move |key| {
        let name = store.find_by_key(key)?.ok_or_else(|| missing.clone())?;
        Ok(store.load(&name, || Ok(passphrase.clone()))?)
    });
    let signer = ConsensusSigner::new(state.ledger, find(key)?, journal, find);
    Ok(SharedSigner::new(signer))
}
