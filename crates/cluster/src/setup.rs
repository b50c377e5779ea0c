//! Creates node directories, for a new cluster on this machine or for a joining node.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Serialize;

use super::config::{ClusterConfig, first_height};
use super::error::ClusterError;
use super::replica::{GENESIS_FILE, begin_ledger, genesis};
use super::run::KEY_DIR;
use super::store::put;
use althing::keys::{KeyStore, KeyStoreError, MlDsaVerifier, SigningKey};
use althing::ledger::LedgerWriter;
use althing::ledger::clock::system_time;
use althing::storage::MemoryStore;
use althing::values::id::NodeId;
use althing::values::key::KeyAlgorithm;
use althing::values::slug::Slug;
use althing::{Founder, Founding, Genesis, Host, Policy, Statement, Timestamp, Weight};

/// A node that can be started.
#[derive(Debug, Serialize)]
pub(crate) struct PreparedNode {
    /// Its directory.
    pub directory: PathBuf,
    /// The member's id.
    pub node: NodeId,
}

/// A founder: the directory of its node, its key, and the address that the node listens on.
struct NewNode {
    dir: PathBuf,
    key: SigningKey,
    address: String,
}

/// Creates a cluster in `dir/node1`, `dir/node2` and so on. Each node has weight 1 and its own port, counting from
/// `port`. After an error, the directories that were already created remain.
pub(crate) fn init(dir: &Path, nodes: u16, port: u16) -> Result<Vec<PreparedNode>, ClusterError> {
    let is_possible = (1..=Genesis::MAX_FOUNDERS).contains(&usize::from(nodes));
    if !is_possible || port == 0 || port.checked_add(nodes - 1).is_none() {
        let expected = "expected 1 to 64 nodes, and as many ports from the first on";
        let problem = format!("{expected}, found {nodes} from {port}");
        return Err(ClusterError::new("cluster.nodes", problem));
    }

    let members = (0..nodes).map(|index| {
        let dir = dir.join(format!("node{}", index + 1));
        Ok(NewNode {
            key: make_node(&dir)?,
            address: format!("127.0.0.1:{}", port + index),
            dir,
        })
    });
    let members: Vec<NewNode> = members.collect::<Result<_, ClusterError>>()?;

    let now = system_time();
    let founding = found(&members, now)?;
    let writer = LedgerWriter::found(MemoryStore::new(), &founding, now, Arc::new(MlDsaVerifier))?;

    let prepared = members.iter().map(|NewNode { dir, key, address }| {
        let peers = members.iter().map(|member| &member.address);
        let config = ClusterConfig {
            node: key.node_id(),
            listen: address.clone(),
            peers: peers.filter(|peer| *peer != address).cloned().collect(),
            passphrase_file: None,
        };
        write_node(dir, writer.store().bytes(), &config, Some(1))
    });
    prepared.collect()
}

/// Prepares a directory for a node that is to join the cluster of the node in `like`: it follows the ledger at once,
/// and takes part once a vote has admitted its key.
pub(crate) fn join(dir: &Path, like: &Path, listen: &str) -> Result<PreparedNode, ClusterError> {
    let known = ClusterConfig::read(like)?;
    let lines = genesis(like)?;
    let key = make_node(dir)?;
    let mut peers = vec![known.listen];
    peers.extend(known.peers.into_iter().filter(|peer| peer != listen));
    let config = ClusterConfig {
        node: key.node_id(),
        listen: listen.to_owned(),
        peers,
        passphrase_file: None,
    };
    write_node(dir, lines.bytes(), &config, first_height(like)?)
}

/// Makes a node's directory with its keys.
fn make_node(dir: &Path) -> Result<SigningKey, ClusterError> {
    if dir.exists() {
        let problem = format!("{} exists already", dir.display());
        return Err(ClusterError::new("cluster.exists", problem));
    }
    let name = name_of(dir)?;
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(dir)
        .map_err(ClusterError::file(dir))?;
    let keys = dir.join(KEY_DIR);
    let keys = KeyStore::new(keys);
    keys.create(name.as_str(), KeyAlgorithm::MlDsa65, None)?;
    Ok(keys.load(name.as_str(), || Ok(None))?)
}

/// The name of a member, and of its key: that of the node's directory.
fn name_of(dir: &Path) -> Result<Slug, ClusterError> {
    let name = dir.file_name().and_then(|name| name.to_str());
    let name = name.unwrap_or_default().parse();
    name.map_err(|error| ClusterError::new("cluster.name", format!("{}: {error}", dir.display())))
}

fn found(members: &[NewNode], now: Timestamp) -> Result<Genesis, ClusterError> {
    let founders = members.iter().map(|NewNode { dir, key, .. }| {
        let name = name_of(dir)?;
        Ok(Founder {
            domain: None,
            machine_key: KeyStore::new(dir.join(KEY_DIR))
                .public(name.as_str())?
                .machine_key,
            name,
            roles: BTreeSet::new(),
            voting_key: key.public_key().clone(),
            weight: Weight::ONE,
        })
    });
    let founders: Vec<Founder> = founders.collect::<Result<_, ClusterError>>()?;

    let statement = Statement::new(Founding {
        created_at: now,
        // A founding document must name a host, although a cluster has none.
        host: Host {
            node: founders[0].node(),
            url: None,
        },
        founders,
        name: "cluster".parse()?,
        nonce: now.to_string().parse()?,
        policy: Policy::default(),
    })?;

    let message = statement.message();
    let signatures = members
        .iter()
        .map(|member| member.key.sign_message(&message));
    Ok(Genesis {
        signatures: signatures
            .collect::<Result<_, _>>()
            .map_err(KeyStoreError::from)?,
        statement,
    })
}

fn write_node(
    dir: &Path,
    genesis: &[u8],
    config: &ClusterConfig,
    first_height: Option<u64>,
) -> Result<PreparedNode, ClusterError> {
    put(dir, GENESIS_FILE, genesis)?;
    config.write_with(dir, first_height)?;
    begin_ledger(dir)?;
    Ok(PreparedNode {
        directory: dir.to_owned(),
        node: config.node,
    })
}
