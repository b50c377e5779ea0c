//! A copy that is still being written. Its revocations and its records arrive last, so it must never pass for whole.

use std::fs::{self, File, Permissions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use althing::authorization::Installation;
use althing::internal::files;
use althing::internal::side_files::CONFIRMATIONS;
use althing_app::copy::{DIR_MODE, FILE_MODE};

const SUFFIX: &str = ".unfinished";

/// Tells what an interrupted export has left from an interrupted join or import, which must not be deleted.
const OWN_MARK: &str = "export-in-progress";

/// A directory that is marked as unfinished, and is removed unless it is [finished](Self::finish).
pub struct UnfinishedCopy {
    dir: PathBuf,
    target: PathBuf,
    is_finished: bool,
    /// Keeps a second export from taking this one for a leftover.
    _lock: File,
}

impl UnfinishedCopy {
    /// Begins a copy beside `target`. An empty `target` is filled in place instead, because it may be a mount point or
    /// the current directory, which no rename can replace.
    ///
    /// Fails with [`ErrorKind::DirectoryNotEmpty`] if there are other files. They would be handed to the auditor too,
    /// and might belong to an installation.
    pub fn begin(target: &Path) -> io::Result<Self> {
        let target = files::resolve(target);
        let mut dir = target.clone();
        if !target.try_exists()? {
            let mut name = target.file_name().unwrap_or_default().to_owned();
            name.push(SUFFIX);
            dir.set_file_name(name);
            fs::create_dir_all(files::parent_of(&dir))?;
            match fs::DirBuilder::new().mode(DIR_MODE).create(&dir) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                created => created?,
            }
        }

        // This refuses a link, through which the files of another directory would be deleted.
        files::examine_dir(&dir)?;
        let lock = File::open(&dir)?;
        // A file system without locks loses only the protection from a second export.
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            let message = "another export is writing there";
            return Err(io::Error::new(ErrorKind::WouldBlock, message));
        }
        if dir.join(OWN_MARK).is_file() {
            clear(&dir)?;
        }
        if dir.read_dir()?.next().is_some() {
            let message = format!("{} is not empty", dir.display());
            return Err(io::Error::new(ErrorKind::DirectoryNotEmpty, message));
        }

        let copy = Self {
            dir,
            target,
            is_finished: false,
            _lock: lock,
        };
        set_mode(&copy.dir, DIR_MODE)?;
        files::create_new(&copy.dir.join(OWN_MARK), FILE_MODE)?;
        Installation::at(&copy.dir).mark_unfinished(None)?;
        files::create_dir(&CONFIRMATIONS.path(&copy.dir), DIR_MODE)?;
        Ok(copy)
    }

    /// Where the files go.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Adds files, each by its path in the copy.
    pub fn add(&self, added: &[(String, String)]) -> io::Result<()> {
        for (name, text) in added {
            files::replace_in_batch(&self.dir.join(name), FILE_MODE, text.as_bytes())?;
        }
        Ok(())
    }

    /// Makes the copy durable, and only then lets it count as whole.
    pub fn finish(mut self) -> io::Result<()> {
        settle(&self.dir)?;

        let local = Installation::at(&self.dir);
        local.mark_finished();
        files::remove(&self.dir.join(OWN_MARK))?;
        files::sync_dir(&self.dir)?;
        if self.dir != self.target {
            files::rename(&self.dir, &self.target)?;
        }
        self.is_finished = true;
        // The copy is whole either way, and its parent may not be readable.
        let _ = files::sync_dir(files::parent_of(&self.target));
        Ok(())
    }
}

impl Drop for UnfinishedCopy {
    fn drop(&mut self) {
        // What can't be removed stays marked as unfinished.
        if !self.is_finished && clear(&self.dir).is_ok() && self.dir != self.target {
            let _ = fs::remove_dir(&self.dir);
        }
    }
}

/// Empties a directory. The marks are files, so they outlast the ledger and the records.
fn clear(dir: &Path) -> io::Result<()> {
    for entry in dir.read_dir()? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        }
    }
    for name in files::list(dir)?.iter().filter(|name| *name != OWN_MARK) {
        files::remove(&dir.join(name))?;
    }
    files::remove_if_there(&dir.join(OWN_MARK))
}

/// Gives everything below `dir` its mode, whatever the umask is, and syncs the directories.
fn settle(dir: &Path) -> io::Result<()> {
    for entry in dir.read_dir()? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            set_mode(&entry.path(), DIR_MODE)?;
            settle(&entry.path())?;
        } else {
            set_mode(&entry.path(), FILE_MODE)?;
        }
    }
    files::sync_dir(dir)
}

fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    match fs::set_permissions(path, Permissions::from_mode(mode)) {
        // A USB stick or a shared folder may have no modes, and a mount point may belong to another user.
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::PermissionDenied | ErrorKind::Unsupported
            ) =>
        {
            Ok(())
        }
        set => set,
    }
}
