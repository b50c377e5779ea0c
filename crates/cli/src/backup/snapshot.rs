//! A consistent list of an installation's files, taken while other processes write.
//!
//! Files are captured before the files that they refer to, so that the backup has no dangling references:
//!
//! 1. the signing journals and the side files, which name entries of the ledger;
//! 2. the ledger, whose entries come from a cluster's decisions and anchor records;
//! 3. those decisions;
//! 4. the records with their person keys and read positions, under their write lock.
//!
//! Of long logs and of the persons' keys, only the length is noted. Their content is read later, without blocking writers.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use zeroize::Zeroizing;

use super::archive::{EntryContent, Item, changed, is_open_lease};
use super::{JOURNALS, KEYS, LEDGER, MACHINES};
use crate::error::CliError;
use althing::KeyStore;
use althing::internal::files;
use althing::internal::side_files::{NODE_KEYS, PYTHON_YES, RESTORED_FROM};
use althing::storage::lock::{HeldLock as _, LockError, WriterLock};
use althing::storage::{LockTimeout, OpenError};

/// A log up to this size is read into memory when the snapshot is taken.
const LONG_BYTES: u64 = 1 << 20;

/// This much of a long file is read at once. The header of the persons' keys has to match the erasures beside it, whereas
/// a key that is added or destroyed later does no harm.
const HEAD_BYTES: usize = 1 << 10;

/// How long to wait for the records' write lock. A busy writer releases it four times a second, but erasures and
/// imports hold it longer.
const LOCK_TIMEOUT: Duration = Duration::from_secs(60);

const DECISIONS: &str = "decisions.jsonl";
const RECORDS: &str = "records";

/// The file with the hashes of the sealed segments. It is read before the segments are listed.
const SEALS: &str = "SHA256SUMS";

/// Top-level entries of a ledger directory that are not backed up. They hold work in progress: a history that is being
/// fetched, and a cluster node's current height, which a restored node must not resume.
const IN_PROGRESS: [&str; 4] = ["next", "undecided", "wal", "lost+found"];

/// Top-level entries that would be wrong anywhere else.
const OF_THIS_PLACE: [&str; 3] = [NODE_KEYS.name(), PYTHON_YES.name(), RESTORED_FROM.name()];

/// The name suffixes of locks and of files that are still being written.
const TRANSIENT: [&str; 6] = ["LOCK", ".lock", ".queue", ".sock", ".tmp", ".new"];

pub struct Snapshot {
    pub items: Vec<Item>,
    /// Links and special files, which are left out.
    pub skipped: Vec<PathBuf>,
    /// Other directories of the installation, which may lie inside the ledger directory.
    excluded: Vec<PathBuf>,
    history: PathBuf,
    history_inode: u64,
}

impl Snapshot {
    /// Takes a snapshot of the ledger directory `dir`, and of the journals of `keys`.
    pub fn take(dir: &Path, keys: &KeyStore, state: Option<&Path>) -> Result<Self, CliError> {
        let dir = files::resolve(dir);
        let history = dir.join(LEDGER);
        let excluded = [keys.dir(), keys.journal_dir()].into_iter().chain(state);
        let mut snapshot = Self {
            items: Vec::new(),
            skipped: Vec::new(),
            excluded: excluded.flat_map(fs::canonicalize).collect(),
            history_inode: files::examine_dir(&history).map_err(at(&history))?.ino(),
            history,
        };

        snapshot.add_journals(keys)?;
        snapshot.items.push(Item {
            name: LEDGER.to_owned(),
            mode: own_mode(files::examine_dir(&dir).map_err(at(&dir))?.mode()),
            modified: None,
            content: EntryContent::Directory,
        });

        let later = [LEDGER, DECISIONS, RECORDS];
        for name in list(&dir)? {
            let name = name.as_str();
            if !later.contains(&name)
                && !IN_PROGRESS.contains(&name)
                && !OF_THIS_PLACE.contains(&name)
            {
                snapshot.add(&dir.join(name), &format!("{LEDGER}/{name}"))?;
            }
        }

        for name in [LEDGER, DECISIONS] {
            snapshot.add(&dir.join(name), &format!("{LEDGER}/{name}"))?;
        }
        snapshot.add_records(&files::resolve(&dir.join(RECORDS)))?;
        Ok(snapshot)
    }

    /// Adds the voting and machine keys, as they are stored. Returns their number.
    pub fn add_keys(&mut self, keys: &KeyStore) -> Result<usize, CliError> {
        let mut count = 0;
        for (store, prefix) in [
            (keys.clone(), KEYS.to_owned()),
            (keys.machine_keys(), format!("{KEYS}/{MACHINES}")),
        ] {
            for name in list(&files::resolve(store.dir()))? {
                // In a mounted Kubernetes secret, each file is a symbolic link.
                let path = files::resolve(&store.dir().join(&name));
                let is_key = [".pem", ".pub.json", ".signer.json", ".key"]
                    .iter()
                    .any(|ending| name.ends_with(ending));
                if is_key && path.is_file() {
                    self.add(&path, &format!("{prefix}/{name}"))?;
                    count += usize::from(name.ends_with(".pem"));
                }
            }
        }
        Ok(count)
    }

    /// Fails if a failover has replaced the ledger's files, because the backup might then mix two histories.
    pub fn check_same_history(&self) -> io::Result<()> {
        if files::examine_dir(&self.history)?.ino() != self.history_inode {
            return Err(changed("the ledger"));
        }
        Ok(())
    }

    /// Adds the signing journals. A journal in the `--journal` directory overrides one of the same name in the key
    /// directory.
    fn add_journals(&mut self, keys: &KeyStore) -> Result<(), CliError> {
        let mut journals = BTreeMap::new();
        for dir in [keys.dir(), keys.journal_dir()] {
            let dir = files::resolve(&dir.join(JOURNALS));
            for name in list(&dir)? {
                let path = files::resolve(&dir.join(&name));
                journals.insert(name, path);
            }
        }
        for (name, path) in journals {
            if !name.ends_with(".index.json") {
                self.add(&path, &format!("{JOURNALS}/{name}"))?;
            }
        }
        Ok(())
    }

    fn add_records(&mut self, dir: &Path) -> Result<(), CliError> {
        if !dir.exists() {
            return Ok(());
        }
        let path = dir.join("LOCK");
        let lock = match WriterLock::acquire(&path, LockTimeout::For(LOCK_TIMEOUT)) {
            Ok(lock) => lock,
            Err(LockError::InUse { pid }) => return Err(OpenError::InUse { path, pid }.into()),
            Err(LockError::Io(error)) => return Err(CliError::file(&path, &error)),
        };
        let added = self.add(dir, &format!("{LEDGER}/{RECORDS}"));
        if lock.was_left_in_order() {
            lock.leave_in_order();
        }
        added
    }

    /// Adds a file, or a directory with everything in it. A path that is missing, or disappears meanwhile, is skipped.
    fn add(&mut self, path: &Path, name: &str) -> Result<(), CliError> {
        if TRANSIENT.iter().any(|ending| name.ends_with(ending)) {
            return Ok(());
        }

        // The person keys may be on another disk.
        let path = &match name.ends_with("records/persons") {
            true => files::resolve(path),
            false => path.to_owned(),
        };
        let found = match fs::symlink_metadata(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            found => found.map_err(at(path))?,
        };

        let content = if found.is_file() {
            match content_of(path, name) {
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
                content => content.map_err(at(path))?,
            }
        } else if !found.is_dir() {
            self.skipped.push(path.to_owned());
            return Ok(());
        } else if fs::canonicalize(path).is_ok_and(|dir| self.excluded.contains(&dir)) {
            return Ok(());
        } else {
            EntryContent::Directory
        };

        self.items.push(Item {
            name: name.to_owned(),
            mode: own_mode(found.mode()),
            modified: is_open_lease(name).then(|| found.mtime().unsigned_abs()),
            content,
        });

        if found.is_dir() {
            self.add(&path.join(SEALS), &format!("{name}/{SEALS}"))?;
            for child in list(path)?.iter().filter(|child| *child != SEALS) {
                self.add(&path.join(child), &format!("{name}/{child}"))?;
            }
        }
        Ok(())
    }
}

fn content_of(path: &Path, name: &str) -> io::Result<EntryContent> {
    let mut file = files::open(path)?;
    let length = file.metadata()?.len();
    if (name.ends_with(".jsonl") || name.ends_with("records/persons/keys")) && length > LONG_BYTES {
        let mut head = Zeroizing::new(vec![0; HEAD_BYTES]);
        file.read_exact(&mut head)?;
        let path = path.to_owned();
        return Ok(EntryContent::Start { path, head, length });
    }

    // Growing the buffer would leave copies of secrets behind.
    let mut bytes = Zeroizing::new(Vec::new());
    bytes.try_reserve_exact(usize::try_from(length).unwrap_or(usize::MAX))?;
    file.read_to_end(&mut bytes)?;
    Ok(EntryContent::Bytes(bytes))
}

/// The mode without what a Kubernetes `fsGroup` has added.
const fn own_mode(mode: u32) -> u32 {
    if mode & 0o027 == 0o020 {
        return mode & 0o700;
    }
    mode & 0o755
}

/// The names in a directory, which need not exist.
pub(super) fn list(dir: &Path) -> Result<Vec<String>, CliError> {
    match files::list(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        names => names.map_err(at(dir)),
    }
}

pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> CliError + '_ {
    move |error| CliError::file(path, &error)
}
