//! Installs the files of an unpacked archive. Existing files are kept, except that a journal may be extended.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::snapshot::{at, list};
use super::{JOURNALS, KEYS, LEDGER, MACHINES};
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::KeyStore;
use althing::internal::files;
use althing_hosting::internal::codes;

const STAGING: &str = "restore.tmp";

/// In [`STAGING`], the names that are being moved into place, with slashes between them. Only this tells the files of an
/// interrupted restore from somebody else's.
const MOVING: &str = "moving";

/// Where an archive is unpacked and verified. It is inside the ledger directory, which may be a volume of its own.
pub struct Staging {
    dir: PathBuf,
    target: PathBuf,
    /// False if the operator created the target directory. Its permissions are then left unchanged.
    is_new: bool,
    /// Keeps a second restore out.
    _lock: File,
}

impl Staging {
    /// Prepares to fill the ledger directory `target`, which must be empty except for the directories in `others`, and
    /// for what an interrupted restore has left.
    pub fn begin(target: &Path, others: &[&Path]) -> Result<Self, CliError> {
        let is_new = !target.exists();
        files::create_state_dirs(target).map_err(at(target))?;
        let target = fs::canonicalize(target).map_err(at(target))?;
        let lock = File::open(&target).map_err(at(&target))?;
        lock.lock().map_err(at(&target))?;

        let others: Vec<_> = others.iter().flat_map(fs::canonicalize).collect();
        let moved = moved_so_far(&target)?;
        let is_in_the_way = |name: &&String| {
            let path = target.join(name);
            ![STAGING, "lost+found"].contains(&name.as_str())
                && !moved.contains(name)
                && !others.iter().any(|other| other.starts_with(&path))
        };
        if let Some(name) = list(&target)?.iter().find(is_in_the_way) {
            let message = format!("{} is not empty: it has {name}", target.display());
            let hint =
                "stop its server and move the directory aside, or name another with --ledger";
            return Err(
                CliError::new(ExitReason::Failure, "restore.not-empty", message).hint(hint),
            );
        }

        clean_up(&target)?;
        let dir = target.join(STAGING);
        files::create_state_dirs(&dir).map_err(at(&dir))?;

        Ok(Self {
            dir,
            target,
            is_new,
            _lock: lock,
        })
    }

    /// Where to unpack the archive.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The archive's ledger directory.
    pub fn ledger(&self) -> PathBuf {
        self.dir.join(LEDGER)
    }

    /// Adds the keys that are missing, and removes the unpacked copies. An existing key is kept, because it may have a
    /// newer passphrase.
    pub fn install_keys(&self, keys: &KeyStore) -> Result<(), CliError> {
        let archived = self.dir.join(KEYS);
        let mut missing = Vec::new();
        for (from, to) in [
            (archived.clone(), keys.dir().to_owned()),
            (archived.join(MACHINES), keys.dir().join(MACHINES)),
        ] {
            for name in list(&from)?.iter().filter(|name| *name != MACHINES) {
                let (from, to) = (from.join(name), to.join(name));
                if !to.exists() {
                    missing.push((from, to));
                } else if name.ends_with(".pub.json") && !is_same_key(&from, &to) {
                    let message = format!("{} is another key than the backup's", to.display());
                    return Err(
                        CliError::new(ExitReason::Failure, codes::KEY_EXISTS, message)
                            .hint("nothing was changed; name another key directory with --keys"),
                    );
                }
            }
        }

        for (from, to) in missing {
            let content = Zeroizing::new(fs::read(&from).map_err(at(&from))?);
            let to = private_place(&to).map_err(at(&to))?;
            files::replace(&to, 0o600, &content).map_err(at(&to))?;
        }

        // This can't wait for the end. After a kill just past the last step, no later restore would clean up.
        if archived.exists() {
            fs::remove_dir_all(&archived).map_err(at(&archived))?;
        }
        Ok(())
    }

    /// Adds the journals that are missing. An existing journal is replaced only if the archived one extends it, as when
    /// the key directory came from an older copy.
    pub fn install_journals(&self, keys: &KeyStore) -> Result<(), CliError> {
        let archived = self.dir.join(JOURNALS);
        for name in list(&archived)? {
            let beside_keys = keys.dir().join(JOURNALS).join(&name);
            // A cluster node's own files stay beside its keys.
            let own = match name.starts_with("consensus-") || name.starts_with("cluster.") {
                true => beside_keys.clone(),
                false => keys.journal_dir().join(JOURNALS).join(&name),
            };
            let existing = [&own, &beside_keys].into_iter().find(|path| path.exists());
            let from = archived.join(&name);
            let install = || match existing {
                Some(existing) if !is_continued_by(existing, &from)? => Ok(()),
                _ => copy_privately(&from, &own),
            };
            install().map_err(at(&own))?;
        }
        Ok(())
    }

    /// Moves the ledger directory's contents into place. The history is moved last, so that an interrupted restore does
    /// not leave a usable ledger.
    pub fn finish(&self) -> Result<(), CliError> {
        let from = self.ledger();
        if self.is_new {
            // Other users' programs may read the ledger.
            let archived = from.metadata().map_err(at(&from))?.permissions();
            fs::set_permissions(&self.target, archived).map_err(at(&self.target))?;
        }

        let mut names = list(&from)?;
        names.sort_by_key(|name| name == LEDGER);
        let moving = self.dir.join(MOVING);
        files::replace(&moving, 0o600, names.join("/").as_bytes()).map_err(at(&moving))?;

        for name in names {
            let to = self.target.join(&name);
            if name == LEDGER {
                files::sync_dir(&self.target).map_err(at(&self.target))?;
            }
            files::rename(&from.join(&name), &to).map_err(at(&to))?;
        }
        files::sync_dir(&self.target).map_err(at(&self.target))
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        // If this fails, the next restore removes the leftovers.
        let _ = clean_up(&self.target);
        if self.is_new {
            // This removes only an empty directory, so it has no effect after a successful restore.
            let _ = fs::remove_dir(&self.target);
        }
    }
}

/// The names that an unfinished restore has moved into `target`. Once the history is there, they are an installation's,
/// and none is returned.
fn moved_so_far(target: &Path) -> Result<Vec<String>, CliError> {
    let dir = target.join(STAGING);
    let (staged, moving) = (dir.join(LEDGER), dir.join(MOVING));
    if target.join(LEDGER).exists() || !staged.join(LEDGER).exists() {
        return Ok(Vec::new());
    }

    let names = files::read_if_there(&moving, u64::MAX).map_err(at(&moving))?;
    let names = names.unwrap_or_default();
    let waiting = list(&staged)?;
    let mut moved = list(target)?;
    moved.retain(|name| names.split('/').any(|listed| listed == name) && !waiting.contains(name));
    Ok(moved)
}

/// Takes back what an unfinished restore has moved into `target`, and removes the staging directory. If this is
/// interrupted too, it can be repeated.
fn clean_up(target: &Path) -> Result<(), CliError> {
    let dir = target.join(STAGING);
    if !dir.exists() {
        return Ok(());
    }

    for name in moved_so_far(target)? {
        let from = target.join(&name);
        files::rename(&from, &dir.join(LEDGER).join(&name)).map_err(at(&from))?;
    }
    files::sync_dir(target).map_err(at(target))?;

    // The list goes first, or a name that has only been deleted would count as moved.
    files::remove_if_there(&dir.join(MOVING)).map_err(at(&dir))?;
    fs::remove_dir_all(&dir).map_err(at(&dir))
}

fn is_same_key(one: &Path, other: &Path) -> bool {
    let key = |path| {
        let export = althing::keys::PublicKeyExport::read(File::open(path).ok()?);
        Some(export.ok()?.key)
    };
    key(one) == key(other)
}

/// Returns whether `longer` is `file` with something appended.
fn is_continued_by(file: &Path, longer: &Path) -> io::Result<bool> {
    let (mut file, mut longer) = (File::open(file)?, File::open(longer)?);
    if file.metadata()?.len() >= longer.metadata()?.len() {
        return Ok(false);
    }
    let (mut ours, mut theirs) = (vec![0; 64 << 10], vec![0; 64 << 10]);
    loop {
        let length = file.read(&mut ours)?;
        longer.read_exact(&mut theirs[..length])?;
        if length == 0 || ours[..length] != theirs[..length] {
            return Ok(length == 0);
        }
    }
}

/// Creates the parent directory of `path`, and returns `path` with symbolic links to that directory resolved.
fn private_place(path: &Path) -> io::Result<PathBuf> {
    let dir = files::parent_of(path);
    files::create_state_dirs(dir)?;
    let name = path.file_name().ok_or(ErrorKind::InvalidInput)?;
    Ok(files::resolve(dir).join(name))
}

/// Unlike [`files::replace`], this does not hold the content in memory.
fn copy_privately(from: &Path, to: &Path) -> io::Result<()> {
    let to = private_place(to)?;
    let temporary = to.with_extension(STAGING);
    files::remove_if_there(&temporary)?;
    let mut copy = files::create_new(&temporary, 0o600)?;
    io::copy(&mut File::open(from)?, &mut copy)?;
    copy.sync_all()?;
    files::rename(&temporary, &to)?;
    files::sync_dir(files::parent_of(&to))
}
