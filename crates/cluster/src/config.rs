//! The configuration of a node: `cluster.toml` in its directory.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::error::ClusterError;
use super::store::put;
use althing::internal::encoding;
use althing::internal::side_files::CLUSTER;
use althing::values::id::NodeId;

const CONFIG_FILE: &str = CLUSTER.name();

/// The key that marks a cluster that began with the second protocol. Earlier releases refuse a file with it.
const FIRST_HEIGHT: &str = "first_height";

/// The highest first height. It leaves room below the limit on heights.
const MAX_FIRST_HEIGHT: u64 = 1 << 52;

/// A node's own settings. Parameters that nodes must agree on are not configurable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterConfig {
    /// The member's id. Its key is in `keys/`.
    pub node: NodeId,
    /// The address and port that it listens on for other nodes.
    pub listen: String,
    /// The addresses and ports of the other nodes.
    pub peers: Vec<String>,
    /// The file with the key's passphrase, relative to the node's directory; `None` if the key is not encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passphrase_file: Option<PathBuf>,
}

impl ClusterConfig {
    /// Reads the configuration of the node in `dir`.
    pub fn read(dir: &Path) -> Result<Self, ClusterError> {
        let mut table = read_table(dir)?;
        table.remove(FIRST_HEIGHT);
        table
            .try_into()
            .map_err(|error| ClusterError::malformed(&CLUSTER.path(dir), error))
    }

    /// Writes the configuration of the node in `dir`.
    pub fn write(&self, dir: &Path) -> Result<(), ClusterError> {
        self.write_with(dir, first_height(dir).ok().flatten())
    }

    pub(crate) fn write_with(
        &self,
        dir: &Path,
        first_height: Option<u64>,
    ) -> Result<(), ClusterError> {
        let text = toml::to_string(self);
        let mut text = text.map_err(|error| ClusterError::malformed(&CLUSTER.path(dir), error))?;
        text.extend(first_height.map(|height| format!("{FIRST_HEIGHT} = {height}\n")));
        put(dir, CONFIG_FILE, text.as_bytes())
    }
}

fn read_table(dir: &Path) -> Result<toml::Table, ClusterError> {
    const MAX_BYTES: usize = 1 << 20;

    let path = CLUSTER.path(dir);
    let text = fs::File::open(&path).and_then(|file| encoding::read(file, MAX_BYTES));
    let text = text.map_err(ClusterError::file(&path))?;
    text.parse()
        .map_err(|error| ClusterError::malformed(&path, error))
}

/// The first height of a cluster that began with the second protocol. `None` for other clusters, which begin at 1.
pub(crate) fn first_height(dir: &Path) -> Result<Option<u64>, ClusterError> {
    let table = CLUSTER.exists(dir).then(|| read_table(dir)).transpose()?;
    let Some(value) = table.and_then(|mut table| table.remove(FIRST_HEIGHT)) else {
        return Ok(None);
    };
    let height = value
        .as_integer()
        .and_then(|height| u64::try_from(height).ok());
    let height = height.filter(|height| (1..=MAX_FIRST_HEIGHT).contains(height));
    let problem = || format!("expected {FIRST_HEIGHT} as at the other nodes, found {value}");
    height
        .map(Some)
        .ok_or_else(|| ClusterError::malformed(&CLUSTER.path(dir), problem()))
}
