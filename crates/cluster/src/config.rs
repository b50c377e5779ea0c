//! The configuration of a node: `cluster.toml` in its directory.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::error::ClusterError;
use super::store::put;
use althing::values::id::NodeId;

const CONFIG_FILE: &str = "cluster.toml";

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
        let path = dir.join(CONFIG_FILE);
        let text = fs::read_to_string(&path).map_err(ClusterError::file(&path))?;
        toml::from_str(&text).map_err(|error| ClusterError::malformed(&path, error))
    }

    /// Writes the configuration of the node in `dir`.
    pub fn write(&self, dir: &Path) -> Result<(), ClusterError> {
        let text = toml::to_string(self);
        let text = text.map_err(|error| ClusterError::malformed(&dir.join(CONFIG_FILE), error))?;
        put(dir, CONFIG_FILE, text.as_bytes())
    }
}
