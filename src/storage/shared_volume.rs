//! Private files on a volume whose group was given access to everything.
//!
//! Whenever a pod with an `fsGroup` starts, Kubernetes lets that group read and write every file on its volumes, and
//! makes every directory setgid. That is nobody's decision to share a secret, so Althing takes the access away again.
//! Any other open mode is left as it is, to be refused.

use std::fs::{File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use super::{files, ownership};

const SETGID: u32 = 0o2000;
const GROUP_BITS: u32 = 0o070;
const GROUP_READ_WRITE: u32 = 0o060;
const OTHER_BITS: u32 = 0o007;

/// Takes an `fsGroup`'s access to an open file or directory away, and returns its metadata afterwards.
///
/// # Errors
/// If it can't be examined.
pub fn reclaim(file: &File, path: &Path) -> io::Result<Metadata> {
    let found = file.metadata()?;
    if !is_opened_to_group(&found, path) || ownership::check_not_protected(path).is_err() {
        return Ok(found);
    }
    // A directory stays setgid, which is how the files in it are recognized.
    let private = Permissions::from_mode(found.mode() & 0o7777 & !GROUP_BITS);
    match file.set_permissions(private) {
        Ok(()) => file.metadata(),
        // It is another user's, or on a read-only mount. The caller judges the mode as it is.
        Err(_) => Ok(found),
    }
}

/// As [`reclaim`], for a directory that is not open yet.
pub(crate) fn reclaim_dir(path: &Path) -> io::Result<Metadata> {
    reclaim(&File::from(files::open_dir(path)?), path)
}

/// As [`reclaim`], for every private file directly in `dir`. Some secrets are read only rarely.
///
/// # Errors
/// If the directory can't be listed.
pub fn reclaim_files_in(dir: &Path) -> io::Result<()> {
    if files::examine_dir(dir)?.mode() & SETGID == 0 {
        return Ok(());
    }
    for name in files::list(dir)? {
        let path = dir.join(name);
        // Directories, sockets and files that have just gone are skipped.
        if let Ok(file) = files::open(&path)
            && file.metadata()?.mode() & OTHER_BITS == 0
        {
            reclaim(&file, &path)?;
        }
    }
    Ok(())
}

fn is_opened_to_group(found: &Metadata, path: &Path) -> bool {
    if found.mode() & GROUP_READ_WRITE != GROUP_READ_WRITE {
        return false;
    }
    if found.is_dir() {
        return found.mode() & SETGID != 0;
    }
    let dir = files::examine_dir(files::parent_of(path));
    dir.is_ok_and(|dir| dir.mode() & SETGID != 0 && dir.gid() == found.gid())
}
