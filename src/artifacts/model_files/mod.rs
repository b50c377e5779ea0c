//! Which files stand behind the digests in a grant.
//!
//! A grant holds only digests, so a proposal also lists the files in its `parameters`. The rules ignore those, and a
//! proposer can write anything there. A list therefore counts only for a scope whose values it reproduces. That makes
//! its origin irrelevant: a renewal carries no list, and uses that of the first proposal.
//!
//! This module is pure, and no authorization depends on it. [`Artifact`](crate::artifacts::Artifact) reads the files.

mod list;
pub(crate) mod mismatch;
pub(crate) mod proposed;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::values::artifact_scope::{ARTIFACT, MODEL_FILES, has_layout};
use crate::values::digest::Digest;
use crate::values::scope::Scope;

pub use list::FileList;
pub(crate) use proposed::ProposedFiles;

/// The name of the proposal parameter that holds the lists.
pub const PARAMETER: &str = MODEL_FILES;

/// The most JSON that a proposal spends on file lists, which is enough for about 500 files.
pub const MAX_LIST_BYTES: usize = 64 << 10;

/// A model's digest, and what is known about the files behind it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ModelFiles {
    /// The value of `artifact` in a scope.
    pub digest: Digest,
    /// What it is the digest of.
    #[serde(flatten)]
    pub contents: ModelContents,
}

/// What a digest was computed from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ModelContents {
    /// A folder.
    Folder {
        /// Its files.
        files: FileList,
    },
    /// A single file, whose name the digest does not cover.
    File {
        /// Its plain SHA-256.
        sha256: Digest,
    },
    /// A folder whose files are not known.
    UnlistedFolder,
    /// Nothing shows how the digest was made.
    #[serde(other)]
    Unknown,
}

impl ModelFiles {
    pub(crate) const fn new(digest: Digest, contents: ModelContents) -> Self {
        Self { digest, contents }
    }

    /// Returns whether the contents reproduce a digest that `scope` allows and, for a folder, also its layout, which
    /// covers the names.
    #[must_use]
    pub fn is_proven_by(&self, scope: &Scope) -> bool {
        let allowed = scope.values_of(ARTIFACT);
        if !allowed.contains(self.digest.to_string().as_str()) || !self.reproduces_digest() {
            return false;
        }
        match &self.contents {
            ModelContents::Folder { files } => allowed.contains(files.layout().as_str()),
            _ => !has_layout(&allowed, &self.digest.to_string()),
        }
    }

    fn reproduces_digest(&self) -> bool {
        match &self.contents {
            ModelContents::Folder { files } => files.digest() == self.digest,
            ModelContents::File { sha256 } => Digest::of(sha256.as_bytes()) == self.digest,
            ModelContents::UnlistedFolder | ModelContents::Unknown => false,
        }
    }

    /// Adds these files to a proposal's parameters. Returns false, and adds nothing, if the lists would then exceed
    /// [`MAX_LIST_BYTES`].
    #[must_use]
    pub fn add_to_parameters(&self, parameters: &mut Map<String, Value>) -> bool {
        let stated = parameters.get(MODEL_FILES).and_then(Value::as_array);
        let mut entries = stated.cloned().unwrap_or_default();
        let entry = serde_json::json!(self);
        if !entries.contains(&entry) {
            entries.push(entry);
        }

        let entries = Value::Array(entries);
        if entries.to_string().len() > MAX_LIST_BYTES {
            return false;
        }
        parameters.insert(MODEL_FILES.to_owned(), entries);
        true
    }
}
