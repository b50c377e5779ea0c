//! Copy-on-write for files with more than one name, as `cp -al` leaves them (FILE-4).
//!
//! Writing through such a file would change the backup, or any file that the author of an untrusted directory linked
//! there. So a private copy takes its place first.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::Path;
use std::time::{Duration, Instant};

use super::files;
use super::layout::temporary;
use super::lock::try_lock_until;

/// How long to wait for a process that is writing or copying the same file.
const LOCK_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether the file has another name.
pub(crate) fn is_shared(file: &File) -> io::Result<bool> {
    Ok(file.metadata()?.nlink() > 1)
}

/// Returns whether `path` still names the open `file`.
pub(crate) fn is_same_file(file: &File, path: &Path) -> io::Result<bool> {
    let named = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        named => named?,
    };
    let open = file.metadata()?;
    Ok((open.dev(), open.ino()) == (named.dev(), named.ino()))
}

/// Calls `open` until it returns a file without other hard links, replacing a linked file with a copy in between.
pub(super) fn open_unshared(path: &Path, open: impl Fn() -> io::Result<File>) -> io::Result<File> {
    loop {
        let file = open()?;
        if is_shared(&file)? {
            // Without the lock, a second process's copy could replace what the first has written since.
            if !try_lock_until(&file, Instant::now().checked_add(LOCK_TIMEOUT))? {
                let message = "the file has a hard link and can't be copied while another process has it locked";
                return Err(io::Error::new(io::ErrorKind::TimedOut, message));
            }
            if is_same_file(&file, path)? {
                replace_with_copy(&file, path)?;
            }
            file.unlock()?;
        } else if is_same_file(&file, path)? {
            // Otherwise another process has just replaced it, and the one name left is the backup's.
            return Ok(file);
        }
    }
}

/// Durably replaces `path` with a copy of `file`, which the caller has just opened and locked.
pub(super) fn replace_with_copy(file: &File, path: &Path) -> io::Result<()> {
    let temporary = temporary(path);
    files::remove_if_there(&temporary)?;
    if let Err(error) = copy(file, &temporary) {
        // A partial copy would keep a full disk full.
        let _ = files::remove(&temporary);
        return Err(error);
    }
    files::rename(&temporary, path)?;
    files::sync_dir(files::parent_of(path))
}

fn copy(mut original: &File, path: &Path) -> io::Result<()> {
    let mut copy = files::create_new(path, 0o600)?;
    io::copy(&mut original, &mut copy)?;
    copy_access(original, &copy)?;
    copy.sync_all()
}

/// Gives a copy the owner and permissions of its original, as far as this user may.
pub(super) fn copy_access(original: &File, copy: &File) -> io::Result<()> {
    let metadata = original.metadata()?;
    let mode = match fchown(copy, Some(metadata.uid()), Some(metadata.gid())) {
        Ok(()) => metadata.mode() & 0o666,
        // The copy may have another group, which must not gain access.
        Err(_) if metadata.mode() & 0o004 == 0 => 0o600,
        Err(_) => 0o644,
    };
    copy.set_permissions(Permissions::from_mode(mode))
}
