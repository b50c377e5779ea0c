//! Proving that the processes of a killed wrapper are gone, so that its lease can end without a person.
//!
//! A wrapper locks a file for as long as it has a lease. A free lock shows only that the wrapper has died: a descendant
//! that left the process group may run on. So the file also says what [confined](Confinement) those processes.

mod confinement;

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::leases::list;
use crate::protocol::leases::{KILLED, Lease};
use althing::Timestamp;
use althing::storage::files;
use confinement::Confinement;

const VERSION: u32 = 1;
const MAX_BYTES: u64 = 128 << 10;

#[derive(Serialize, Deserialize)]
struct LockContent {
    version: u32,
    lease: Lease,
    /// The lock of a copy is free although the wrapper lives.
    inode: u64,
    confinement: Confinement,
}

/// The locked file of one lease. Dropping it leaves the file behind, as a kill does.
#[derive(Debug)]
pub struct LeaseLock {
    path: PathBuf,
    _file: File,
}

impl LeaseLock {
    /// Locks a new file in `dir` for a lease of this process. `None` where nothing could prove its end.
    pub fn take(dir: &Path, lease: &Lease) -> io::Result<Option<Self>> {
        Confinement::of(std::process::id(), Path::new("/"))
            .map(|confinement| Self::create(dir, lease, confinement))
            .transpose()
    }

    fn create(dir: &Path, lease: &Lease, confinement: Confinement) -> io::Result<Self> {
        files::create_private_dirs(dir)?;
        let path = dir.join(format!("{}.lock", lease.id));
        let mut file = files::create_new(&path, 0o600)?;
        file.lock()?;

        let content = LockContent {
            version: VERSION,
            lease: lease.clone(),
            inode: file.metadata()?.ino(),
            confinement,
        };
        file.write_all(&serde_json::to_vec(&content)?)?;
        Ok(Self { path, _file: file })
    }

    /// The leases in `dir` whose processes are provably gone, ended at `now`.
    pub fn killed(dir: &Path, now: Timestamp) -> impl Iterator<Item = (Lease, Self)> {
        let names = list(dir).unwrap_or_default().into_iter();
        let names = names.filter(|name| name.ends_with(".lock"));
        names.filter_map(move |name| Self::if_killed(dir.join(name), Path::new("/"), now))
    }

    fn if_killed(path: PathBuf, root: &Path, now: Timestamp) -> Option<(Lease, Self)> {
        let file = files::open(&path).ok()?;
        file.try_lock_shared().ok()?;
        let text = io::read_to_string((&file).take(MAX_BYTES)).ok()?;
        let content: LockContent = serde_json::from_str(&text).ok()?;

        let is_proved = content.version == VERSION
            && content.inode == file.metadata().ok()?.ino()
            && content.confinement.is_empty(root);
        is_proved.then(|| {
            (
                content.lease.ended(now, KILLED, false),
                Self { path, _file: file },
            )
        })
    }

    /// Removes the file, once the end of its lease has been stored.
    pub fn release(self) {
        // A file that stays can only end the lease a second time, which changes nothing.
        let _ = files::remove_if_there(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::confinement::tests::machine;
    use super::*;

    #[test]
    fn only_the_free_lock_of_the_original_file_ends_a_lease() {
        let root = machine();
        let lease = serde_json::json!({
            "id": uuid::Uuid::nil(), "point": "run", "kind": "model", "subject": "urn:model:x", "context": {},
            "entry": 1, "machine": "gpu", "started_at": Timestamp::EARLIEST,
        });
        let lease: Lease = serde_json::from_str(&lease.to_string()).unwrap();
        let container = Confinement::of(1, root.path()).unwrap();
        let lock = LeaseLock::create(&root.path().join("leases"), &lease, container).unwrap();
        let original = lock.path.clone();
        let copy = root.path().join("copy.lock");
        std::fs::copy(&original, &copy).unwrap();
        let is_ended = |path: &Path| {
            LeaseLock::if_killed(path.to_owned(), root.path(), Timestamp::MAX).is_some()
        };

        assert!(!is_ended(&original));
        assert!(!is_ended(&copy));
        drop(lock);
        assert!(is_ended(&original));
    }
}
