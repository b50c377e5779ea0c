//! Who may change a ledger directory.
//!
//! If another user created a private file there, the service that owns the ledger could not read it. So root gives the
//! files that it creates to the directory's owner. Other users can't do that, and are refused.
//!
//! Users are compared by the owner that their files get. That is not always their own id: an NFS export that squashes
//! users, an EFS access point or an SMB mount gives every file one fixed owner.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::{Path, PathBuf};

use parking_lot::{Mutex, RwLock};
use rustix::process::geteuid;
use uuid::Uuid;

use super::layout::{LOCK, SEGMENTS, TEMPORARY};

/// How many ancestors of a file are searched for its ledger directory.
const DEPTH: usize = 4;

static PROTECTED: RwLock<Vec<PathBuf>> = RwLock::new(Vec::new());

/// Keeps this process from changing anything below `dir`, caches and locks included.
pub fn forbid_writes(dir: &Path) {
    let mut protected = PROTECTED.write();
    protected.push(super::files::without_links(dir));
}

pub(super) fn check_not_protected(path: &Path) -> io::Result<()> {
    let parent = || super::files::without_links(super::files::parent_of(path));
    let covers =
        |dir: &PathBuf| parent().starts_with(dir) || super::files::without_links(path) == *dir;
    let protected = PROTECTED.read();
    if protected.iter().any(covers) {
        return Err(io::Error::new(
            io::ErrorKind::PermissionDenied,
            "--offline changes no file in the ledger directory",
        ));
    }
    Ok(())
}

/// Returns whether `owner` is this process's user, or the user to which the volume of `dir` maps it.
pub(crate) fn is_own(owner: u32, dir: &Path) -> bool {
    owner == geteuid().as_raw() || owner_of_new_files(dir).is_ok_and(|mapped| mapped == owner)
}

/// Only the file server knows how it maps users, so this creates an empty file, once for each volume.
fn owner_of_new_files(dir: &Path) -> io::Result<u32> {
    static BY_DEVICE: Mutex<BTreeMap<u64, u32>> = Mutex::new(BTreeMap::new());

    let device = fs::metadata(dir)?.dev();
    let mut known = BY_DEVICE.lock();
    if let Some(owner) = known.get(&device) {
        return Ok(*owner);
    }

    let path = dir.join(format!("{}{TEMPORARY}", Uuid::new_v4()));
    let owner = super::files::owner_of_new_file(&path)?;
    known.insert(device, owner);
    Ok(owner)
}

pub(crate) fn is_root() -> bool {
    geteuid().is_root()
}

/// Returns the owner of the ledger that contains `path`, which is the owner of its lock file.
pub(super) fn of_ledger_around(path: &Path) -> Option<u32> {
    let mut dirs = path.ancestors().skip(1).take(DEPTH);
    dirs.find_map(|dir| Some(fs::symlink_metadata(dir.join(LOCK)).ok()?.uid()))
}

/// Returns whether `path` lies in a ledger, or in a private directory such as the state directory.
pub(super) fn belongs_to_a_service(path: &Path) -> bool {
    let parent = fs::metadata(super::files::parent_of(path));
    // A new ledger gets its directory of segments before it has a lock.
    path.ends_with(SEGMENTS)
        || of_ledger_around(path).is_some()
        || parent.is_ok_and(|parent| parent.mode() & 0o077 == 0)
}

/// Refuses to create a private file that the owner of the surrounding ledger could not read.
pub(super) fn check_readable_by_owner(path: &Path, mode: u32) -> io::Result<()> {
    check_not_protected(path)?;
    let is_private = mode & 0o004 == 0;
    let owner = (is_private && !is_root()).then(|| of_ledger_around(path));
    let dir = super::files::parent_of(path);
    match owner.flatten() {
        Some(owner) if owner != 0 && !is_own(owner, dir) => Err(io::Error::new(
            io::ErrorKind::PermissionDenied,
            format!(
                "this ledger belongs to the user with id {owner}; run the command as that user"
            ),
        )),
        _ => Ok(()),
    }
}

/// Gives what root has just created in `dir` to the owner of `dir`.
pub(super) fn hand_over(created: &OwnedFd, dir: &OwnedFd) {
    if is_root()
        && let Ok(found) = rustix::fs::fstat(dir)
        && found.st_uid != 0
    {
        // A file system that refuses this maps every user to one owner.
        let _ = fchown(created, Some(found.st_uid), Some(found.st_gid));
    }
}
