//! The claim on a directory's background work.
//!
//! It is a file without content. Its time shows that the holder is alive, and its length is the holder's [`Fitness`],
//! so the other processes learn both from one `stat`, and a full disk changes neither.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::protocol::reliance::Fitness;
use crate::time::{since_touch, touch};
use althing::internal::files;
use althing::internal::side_files::ATTENDANT;

/// The silence after which the holder counts as gone.
const SILENCE: Duration = Duration::from_secs(3);

/// The bits of the file's length. Releases up to 0.1.4 set neither, so nobody relies on their processes.
const HAS_KEY: u64 = 1;
const HAS_SUCCEEDED: u64 = 2;

/// The claim, as its holder has it. Dropping this releases it.
pub(crate) struct Claim {
    dir: PathBuf,
    file: File,
}

impl Claim {
    /// The fitness of the process that holds the claim; `None` if no living process does.
    pub(crate) fn holder(dir: &Path) -> Option<Fitness> {
        let found = ATTENDANT.path(dir).symlink_metadata().ok()?;
        if since_touch(&found)? >= SILENCE {
            return None;
        }
        Some(Fitness {
            has_succeeded: found.len() & HAS_SUCCEEDED != 0,
            has_key: found.len() & HAS_KEY != 0,
        })
    }

    /// Takes the claim from its holder, if it has one. Fails with `AlreadyExists` if another process was quicker.
    pub(crate) fn take(dir: &Path, fitness: Fitness) -> io::Result<Self> {
        let path = ATTENDANT.path(dir);
        files::remove_if_there(&path)?;
        let claim = Self {
            dir: dir.to_owned(),
            file: files::create_new(&path, 0o600)?,
        };
        claim.renew(fitness);
        Ok(claim)
    }

    /// Returns false once another process has taken the claim.
    pub(crate) fn is_held(&self) -> bool {
        self.file.metadata().is_ok_and(|own| own.nlink() > 0)
    }

    /// Shows that the holder is alive, and how fit it is.
    pub(crate) fn renew(&self, fitness: Fitness) {
        let mut length = 0;
        if fitness.has_key {
            length |= HAS_KEY;
        }
        if fitness.has_succeeded {
            length |= HAS_SUCCEEDED;
        }

        // If either step fails, the claim expires, and another process takes it.
        let _ = self.file.set_len(length).and_then(|()| touch(&self.file));
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        if self.is_held() {
            // A claim that can't be removed expires.
            let _ = ATTENDANT.remove(&self.dir);
        }
    }
}
