//! Turns a host's or a replica's directory into a node's, in place. Its server keeps its address and its tokens, so
//! everything that follows it goes on receiving the group's decisions.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;

use super::config::ClusterConfig;
use super::engine::multiaddr;
use super::error::ClusterError;
use super::replica::GENESIS_FILE;
use super::run::{listen_address, read_passphrase};
use super::store::put;
use althing::authorization::Role;
use althing::internal::codes;
use althing::internal::quorum::validators;
use althing::keys::{KeyStore, StoredKey, StoredSecret};
use althing::storage::{EntryStore as _, FileStore, LedgerFiles, LockTimeout};
use althing::{NodeId, State};
use althing_hosting::internal::{ClusterRole, ClusterStart, link_node_keys};
use althing_hosting::{Node, NodeError};

/// Arguments of `setup`.
#[derive(Debug, Args)]
pub(crate) struct SetupArgs {
    /// The IP address and port on which this node listens for the others.
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: String,
    /// Another member's node. Repeat it for each.
    #[arg(long = "peer", value_name = "HOST:PORT")]
    peers: Vec<String>,
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    key: Option<String>,
    /// The file with the voting key's passphrase, which the node reads at every start.
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
}

/// The report of a directory that has been converted to a cluster node.
#[derive(Debug, Serialize)]
pub(crate) struct ConvertedNode {
    directory: PathBuf,
    node: NodeId,
    /// The names of the validators.
    validators: Vec<String>,
    next: &'static str,
}

/// Makes `dir` a node's directory, or changes its addresses if it is one.
pub(crate) fn convert(
    dir: &Path,
    keys: &Path,
    args: SetupArgs,
) -> Result<ConvertedNode, ClusterError> {
    listen_address(&args.listen)?;
    args.peers
        .iter()
        .try_for_each(|peer| multiaddr(peer).map(drop))?;

    let store = KeyStore::new(keys);
    let node = Node::builder(dir)
        .pinned_heads(None)
        .keys(store.clone())
        .open()?;
    let is_node = node.role() == Role::ClusterNode;
    let start = (!is_node)
        .then(|| ClusterRole::of(&node).cluster_start())
        .transpose()?;
    let view = node.ledger().view().map_err(NodeError::from)?;

    let (member, key) = own_key(&store, args.key.as_deref(), &view.state)?;
    let passphrase_file = match args.passphrase_file {
        Some(path) => Some(path.canonicalize().map_err(ClusterError::file(&path))?),
        None if is_node => ClusterConfig::read(dir)?.passphrase_file,
        None => None,
    };
    let passphrase = passphrase_file
        .as_ref()
        .map(|path| read_passphrase(&dir.join(path)));
    let passphrase = passphrase.transpose()?;
    if passphrase.is_none() && key.secret == StoredSecret::Encrypted {
        let problem = "a node signs with the voting key unattended: name the file with its passphrase in --passphrase-file";
        return Err(ClusterError::new(codes::KEY_PASSPHRASE, problem));
    }
    store.load(&key.name, || Ok(passphrase.clone()))?;
    link_node_keys(dir, keys).map_err(ClusterError::file(keys))?;

    let config = ClusterConfig {
        node: member,
        peers: args
            .peers
            .into_iter()
            .filter(|peer| *peer != args.listen)
            .collect(),
        listen: args.listen,
        passphrase_file,
    };
    match start {
        Some(start) => begin(dir, &config, start, node.is_host())?,
        None => config.write(dir)?,
    }

    ClusterRole::of(&node).forget_host()?;
    let validators = validators(&view.state).into_iter();
    Ok(ConvertedNode {
        directory: dir.to_owned(),
        node: member,
        validators: validators
            .map(|(_, member)| member.name.to_string())
            .collect(),
        next: "Start or restart `althing serve`. The cluster decides once nodes with more than two thirds of the validators' weight run.",
    })
}

/// The member's id and voting key; for someone who has yet to be admitted, the only key.
fn own_key(
    store: &KeyStore,
    name: Option<&str>,
    state: &State,
) -> Result<(NodeId, StoredKey), ClusterError> {
    let member = |key: &StoredKey| Some(state.members.with_key(&key.export.key)?.0);
    let mut keys = store.list()?;
    keys.retain(|key| name.is_none_or(|name| key.name == name));
    if keys.iter().any(|key| member(key).is_some()) {
        keys.retain(|key| member(key).is_some());
    }

    let count = keys.len();
    let key = keys.pop().filter(|_| count == 1).ok_or_else(|| {
        let dir = store.dir().display();
        let problem = format!(
            "expected one voting key in {dir}, found {count}; name yours with --keys and --as"
        );
        ClusterError::new(codes::KEY_NOT_FOUND, problem)
    })?;
    Ok((member(&key).unwrap_or(key.export.node), key))
}

/// Writes the genesis and the configuration that make `dir` a cluster node.
fn begin(
    dir: &Path,
    config: &ClusterConfig,
    start: ClusterStart,
    is_host: bool,
) -> Result<(), ClusterError> {
    // While this holds the write lock, a running server can't append. Afterwards it sees that the directory is a node.
    let store = FileStore::open(dir, LockTimeout::default())?;
    let here = store.head().seq;
    let entries = if is_host { here } else { start.entries };
    if !(1..=here).contains(&entries) {
        let problem =
            format!("the cluster began with {entries} entries, and this replica has {here}");
        return Err(ClusterError::new("cluster.out-of-step", problem));
    }

    let read = || -> io::Result<Vec<u8>> {
        let mut lines = Vec::new();
        for raw in LedgerFiles::of_dir(dir).range(1, entries)? {
            lines.extend(raw?.into_iter().chain([b'\n']));
        }
        Ok(lines)
    };
    put(dir, GENESIS_FILE, &read().map_err(ClusterError::file(dir))?)?;

    // Move aside the files of an earlier cluster of this ledger. Its decisions are in the genesis now.
    let earlier = dir.join(format!("cluster-before-entry-{entries}"));
    for name in ["decisions.jsonl", "undecided", "wal"] {
        let path = dir.join(name);
        let set_aside =
            || fs::create_dir_all(&earlier).and_then(|()| fs::rename(&path, earlier.join(name)));
        path.exists()
            .then(set_aside)
            .transpose()
            .map_err(ClusterError::file(&path))?;
    }

    // Later entries stay, so that grants stay usable while the node fetches their decisions.
    config.write_with(dir, start.first_height)?;
    Ok(())
}
