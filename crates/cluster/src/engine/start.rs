//! Starting the engine.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs;
use std::path::Path;

use arc_malachitebft_app_channel::app::config::NodeConfig as _;
use arc_malachitebft_app_channel::app::metrics::SharedRegistry;
use arc_malachitebft_app_channel::app::types::{Keypair, PeerId};
use arc_malachitebft_app_channel::spawn::spawn_network_actor;
use arc_malachitebft_app_channel::{
    Channels, ConsensusContext, EngineBuilder, EngineHandle, NetworkIdentity, RequestContext,
    SyncContext, WalContext,
};
use tokio::sync::watch;

use super::codec::WireCodec;
use super::hearing::keep_heard;
use super::node_config::EngineConfig;
use super::signing::{ConsensusVerifier, SharedSigner};
use super::types::{AlthingContext, Height, ValidatorAddress};
use super::voice::Voice;
use crate::config::ClusterConfig;
use crate::error::ClusterError;
use crate::run::KEY_DIR;
use althing::keys::secret;
use althing::values::id::LedgerId;

/// The engine's write-ahead log in a node's directory.
pub const WAL: &str = "wal/consensus.wal";

/// The maximum number of the application's requests that can wait for the engine.
const REQUESTS: usize = 100;

/// The heights that peers report, and the switch that lets this node's votes reach them.
#[derive(Debug)]
pub(crate) struct Peers {
    /// The highest height that any peer claims to have decided.
    pub(crate) highest: watch::Receiver<u64>,
    /// The peers that have made such a claim.
    pub(crate) reporting: watch::Receiver<BTreeSet<PeerId>>,
    pub(crate) voice: Voice,
}

/// Starts the engine of the node in `dir`; without a signer, it only observes. Also returns the highest height that any
/// peer claims to have decided.
pub async fn start(
    dir: &Path,
    config: &ClusterConfig,
    ledger: LedgerId,
    signer: Option<SharedSigner>,
) -> Result<(Channels<AlthingContext>, EngineHandle, watch::Receiver<u64>), ClusterError> {
    let (channels, handle, peers) = start_silently(dir, config, ledger, signer).await?;
    peers.voice.join_at(Height(0));
    Ok((channels, handle, peers.highest))
}

/// As [`start`], but the peers get none of its votes until it [joins](Voice::join_at).
pub(crate) async fn start_silently(
    dir: &Path,
    config: &ClusterConfig,
    ledger: LedgerId,
    signer: Option<SharedSigner>,
) -> Result<(Channels<AlthingContext>, EngineHandle, Peers), ClusterError> {
    let error = |error: &dyn Display| {
        let problem = format!("the consensus engine failed to start: {error}");
        ClusterError::new("cluster.engine", problem)
    };

    let log = dir.join(WAL);
    let log_dir = log.parent().unwrap_or(dir);
    fs::create_dir_all(log_dir).map_err(ClusterError::file(log_dir))?;
    let mut seed = secret::existing_or_new(&dir.join(KEY_DIR), "transport.key")?.to_vec();
    let keypair = Keypair::ed25519_from_bytes(&mut seed).map_err(|it| error(&it))?;

    let verifier = Box::new(ConsensusVerifier(ledger));
    let address = ValidatorAddress(config.node);
    // A validator proof does not fit its frame on the wire, and peers would disconnect on receiving one. Without
    // proofs, they merely don't know which of their peers are validators.
    let takes_part = signer.is_some();
    let name = takes_part.then(|| address.to_string());
    let mut config = EngineConfig::new(config)?;
    let identity = NetworkIdentity::new(config.moniker().to_owned(), keypair, name);
    let consensus = match signer {
        Some(signer) => ConsensusContext::new_validator(address, verifier, Box::new(signer)),
        None => ConsensusContext::new_full_node(address, verifier),
    };

    let wire = WireCodec::default();
    let (network, to_network) = spawn_network_actor(
        identity,
        config.consensus(),
        config.value_sync(),
        &SharedRegistry::global().with_moniker(config.moniker()),
        wire.clone(),
    )
    .await
    .map_err(|it| error(&it))?;
    let peers = Peers {
        highest: wire.highest(),
        reporting: wire.reporting(),
        voice: Voice::new(network.clone()),
    };
    let relay = peers.voice.relay().await.map_err(|it| error(&it))?;

    // An observer still receives everything with consensus disabled. Otherwise the engine would ask it to sign.
    config.consensus_mut().enabled = takes_part;
    let (channels, handle) = EngineBuilder::new(AlthingContext, config)
        .with_default_wal(WalContext::new(log, wire.clone()))
        .with_custom_network(relay, to_network)
        .with_default_sync(SyncContext::new(wire))
        .with_default_consensus(consensus)
        .with_default_request(RequestContext::new(REQUESTS))
        .build()
        .await
        .map_err(|it| error(&it))?;

    tokio::spawn(keep_heard(network));
    Ok((channels, handle, peers))
}
