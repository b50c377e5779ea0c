//! The files of a folder, and the two values by which a grant names them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::values::artifact_scope::layout_prefix;
use crate::values::digest::Digest;

/// The relative path and SHA-256 of each file in a model's folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(from = "Vec<ListedFile>", into = "Vec<ListedFile>")]
pub struct FileList(pub(crate) BTreeMap<String, Digest>);

/// A file in a model's folder.
// Names are values and not keys in JSON, because canonical JSON sorts keys differently than the digest sorts paths.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
struct ListedFile {
    /// Its path, relative to the folder.
    name: String,
    /// The SHA-256 of its content.
    sha256: Digest,
}

impl From<Vec<ListedFile>> for FileList {
    fn from(files: Vec<ListedFile>) -> Self {
        let pairs = files.into_iter().map(|file| (file.name, file.sha256));
        Self(pairs.collect())
    }
}

impl From<FileList> for Vec<ListedFile> {
    fn from(list: FileList) -> Self {
        let pairs = list.0.into_iter();
        pairs
            .map(|(name, sha256)| ListedFile { name, sha256 })
            .collect()
    }
}

impl FileList {
    /// Each path with its SHA-256, in the byte order of the paths.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, Digest)> {
        self.0.iter().map(|(name, hash)| (name.as_str(), *hash))
    }

    /// The OpenSSF Model Signing root digest, which covers only the contents.
    pub(crate) fn digest(&self) -> Digest {
        let hashes = self.0.values().flat_map(|hash| *hash.as_bytes());
        Digest::of(&Vec::from_iter(hashes))
    }

    /// The scope value that also covers the names.
    pub(crate) fn layout(&self) -> String {
        let mut bytes = Vec::new();
        for (name, hash) in &self.0 {
            bytes.extend(name.as_bytes());
            bytes.push(0);
            bytes.extend(hash.as_bytes());
        }
        let prefix = layout_prefix(&self.digest().to_string());
        format!("{prefix}{}", Digest::of(&bytes))
    }
}
