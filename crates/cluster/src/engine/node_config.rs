//! Derives the engine's configuration from `cluster.toml`.

use std::time::Duration;

use arc_malachitebft_app_channel::app::config::{
    ConsensusConfig, DiscoveryConfig, NodeConfig, P2pConfig, PubSubProtocol, ValuePayload,
    ValueSyncConfig,
};
use arc_malachitebft_app_channel::app::net::Multiaddr;

use crate::config::ClusterConfig;
use crate::error::ClusterError;

/// The engine's configuration.
#[derive(Debug, Clone)]
pub(super) struct EngineConfig {
    moniker: String,
    consensus: ConsensusConfig,
    value_sync: ValueSyncConfig,
}

/// How often a node reports its height to its peers.
const STATUS_INTERVAL: Duration = Duration::from_secs(2);

/// The maximum number of inbound, and of outbound, peers. It fits a large cluster and some observers.
const MAX_PEERS: usize = 200;

/// The maximum number of decisions to request at once. Their values must fit into one response.
const SYNC_BATCH: usize = 4;

/// Converts `host:port` to the engine's multiaddress.
pub(crate) fn multiaddr(address: &str) -> Result<Multiaddr, ClusterError> {
    let error = || {
        let expected = "expected an address such as 10.0.0.1:26000 or node.example:26000";
        ClusterError::new("cluster.address", format!("{expected}, found {address:?}"))
    };
    let (host, port) = address.rsplit_once(':').ok_or_else(error)?;
    let port: u16 = port.parse().map_err(|_| error())?;
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let protocol = match host.parse() {
        Ok(std::net::IpAddr::V4(_)) => "ip4",
        Ok(std::net::IpAddr::V6(_)) => "ip6",
        Err(_) => "dns",
    };
    format!("/{protocol}/{host}/tcp/{port}")
        .parse()
        .map_err(|_| error())
}

impl EngineConfig {
    /// The engine's configuration for a node.
    pub(super) fn new(config: &ClusterConfig) -> Result<Self, ClusterError> {
        let peers: Result<Vec<Multiaddr>, ClusterError> =
            config.peers.iter().map(|peer| multiaddr(peer)).collect();
        let p2p = P2pConfig {
            listen_addr: multiaddr(&config.listen)?,
            persistent_peers: peers?,
            // Each node sends directly to every other node, so no gossip is needed.
            protocol: PubSubProtocol::Broadcast,
            discovery: DiscoveryConfig {
                // Many nodes may share one IP address, as they do on loopback.
                max_connections_per_ip: MAX_PEERS,
                num_inbound_peers: MAX_PEERS,
                num_outbound_peers: MAX_PEERS,
                ..DiscoveryConfig::default()
            },
            ..P2pConfig::default()
        };

        Ok(Self {
            moniker: config.node.short(),
            consensus: ConsensusConfig {
                p2p,
                // Without proposal parts, the engine would treat values as valid without asking the application.
                value_payload: ValuePayload::ProposalAndParts,
                ..ConsensusConfig::default()
            },
            value_sync: ValueSyncConfig {
                status_update_interval: STATUS_INTERVAL,
                batch_size: SYNC_BATCH,
                ..ValueSyncConfig::default()
            },
        })
    }
}

impl NodeConfig for EngineConfig {
    fn moniker(&self) -> &str {
        &self.moniker
    }

    fn consensus(&self) -> &ConsensusConfig {
        &self.consensus
    }

    fn consensus_mut(&mut self) -> &mut ConsensusConfig {
        &mut self.consensus
    }

    fn value_sync(&self) -> &ValueSyncConfig {
        &self.value_sync
    }

    fn value_sync_mut(&mut self) -> &mut ValueSyncConfig {
        &mut self.value_sync
    }
}
