//! Warns when a command has written into its model's folder, before the next start is denied for that.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::enforcement::warnings;
use althing::artifacts::{Artifact, file_names};
use althing_views::layout::quoted;
use althing_views::wording::words::listed;

/// The folder that `--artifact` led to when it was hashed. A deployment may put the next release at that path while the
/// command runs, by switching a link or by renaming, and the command has not written those files.
pub(super) struct ModelFolder {
    /// The path as the user gave it.
    named: String,
    /// The path without links.
    real: PathBuf,
    identity: FolderIdentity,
}

#[derive(PartialEq)]
struct FolderIdentity {
    device: u64,
    inode: u64,
    /// Tells a new folder from a deleted one whose inode it has taken, where the file system has this time.
    created: Option<SystemTime>,
}

impl FolderIdentity {
    fn of(path: &Path) -> Option<Self> {
        let found = path.metadata().ok()?;
        Some(Self {
            device: found.dev(),
            inode: found.ino(),
            created: found.created().ok(),
        })
    }
}

impl ModelFolder {
    /// Returns `None` if there is nothing at the path, as when `--artifact` is a digest.
    pub(super) fn find(named: &str) -> Option<Self> {
        let real = Path::new(named).canonicalize().ok()?;
        Some(Self {
            named: named.to_owned(),
            identity: FolderIdentity::of(&real)?,
            real,
        })
    }

    /// Lists the folder again, without hashing it. `started_with` is what was hashed before the start.
    pub(super) fn warn_of_added_files(&self, started_with: &Artifact) {
        let known = BTreeSet::from_iter(started_with.files().map(|(name, _)| name));
        // A single file has no list.
        if known.is_empty() || !self.is_at(&self.real) {
            return;
        }

        let change = match file_names(&self.real) {
            Ok(mut names) => {
                names.retain(|name| !known.contains(name.as_str()));
                let Some(added) = listed(names.iter().map(|name| quoted(name))) else {
                    return;
                };
                format!("added: {added}")
            }
            Err(error) if error.kind() == ErrorKind::NotFound => return,
            Err(error) => error.to_string(),
        };
        let folder = if self.is_at(Path::new(&self.named)) {
            quoted(&self.named)
        } else {
            quoted(&self.real.to_string_lossy())
        };
        warnings::warn(
            &format!("{folder} is no longer the version that was started"),
            &format!(
                "{change}. If the command wrote there, remove what it wrote before the next start, and have it write elsewhere."
            ),
        );
    }

    fn is_at(&self, path: &Path) -> bool {
        FolderIdentity::of(path).is_some_and(|found| found == self.identity)
    }
}
