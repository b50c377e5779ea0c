//! The signing journal, which records what a key signs before the signature is released.
//!
//! A member that signs two ballots with one timestamp, or two histories, has equivocated, even if the cause was a
//! restored ledger, a wrong clock or two programs with the same key. So every signature that must be consistent with
//! earlier ones goes through its key's journal, as one line of JSON:
//!
//! ```text
//! {"kind":"althing/ballot/v1","scope":"ballot/…/…","signature":…,"statement":{…}}
//! ```
//!
//! The protection lasts only as long as the journal does. Restoring an old copy of the key directory loses the later
//! entries.

pub(crate) mod consensus;
mod error;
mod file;
mod index;
mod tree_heads;

use std::io::Read as _;
use std::path::{Path, PathBuf};

use crate::rules::statement::{Signed, Statement, StatementContent};
use crate::storage::files;
use crate::values::key::PublicKey;

use super::SigningKey;
use super::private_files;

use file::JournalFile;

pub use error::JournalError;

/// The subdirectory of the key directory that holds the journals.
const JOURNAL_DIR: &str = "journal";

/// The journal of one key, shared with every other process that signs with it.
#[derive(Debug)]
pub struct SigningJournal {
    file: JournalFile,
    public_key: PublicKey,
}

impl SigningJournal {
    /// Opens the journal of a key in the directory of the keys, and creates it if it is missing.
    ///
    /// # Errors
    /// `journal.permissions`, `journal.malformed`, `journal.io`.
    pub fn open(key_dir: &Path, public_key: &PublicKey) -> Result<Self, JournalError> {
        let path = dir_of(key_dir)?.join(file_name(public_key));
        let mut journal = Self {
            file: JournalFile::open(path)?,
            public_key: public_key.clone(),
        };
        journal.exclusively(|_| Ok(()))?;
        Ok(journal)
    }

    /// Opens the journal under `dir`. A new one inherits the entries under `key_dir`, so that the key forgets nothing.
    pub(super) fn open_elsewhere(
        dir: &Path,
        key_dir: &Path,
        public_key: &PublicKey,
    ) -> Result<Self, JournalError> {
        let path = dir_of(dir)?.join(file_name(public_key));
        let earlier = files::resolve(&key_dir.join(JOURNAL_DIR).join(file_name(public_key)));
        let inherit = || {
            let _lock = files::lock_dir(files::parent_of(&path))?;
            if files::exists(&path)? || !files::exists(&earlier)? {
                return Ok(());
            }
            let mut lines = Vec::new();
            files::open(&earlier)?.read_to_end(&mut lines)?;
            files::replace(&path, private_files::FILE_MODE, &lines)
        };
        inherit().map_err(private_files::io_error(&earlier))?;
        Self::open(dir, public_key)
    }

    /// The file of a key's journal under `dir`.
    pub(super) fn path_in(dir: &Path, public_key: &PublicKey) -> PathBuf {
        files::resolve(&dir.join(JOURNAL_DIR)).join(file_name(public_key))
    }

    /// Signs the statement that `next` derives from the key's last statement in the same scope, such as
    /// `ballot/<ledger>/<proposal>`.
    ///
    /// The signature is on disk before this returns.
    ///
    /// # Errors
    /// `journal.wrong-key`, `journal.malformed`, `journal.replaced`, `journal.io`, `key.crypto`, `key.signer`, and
    /// `statement.malformed` if the statement can't be written.
    pub fn sign_next<T: StatementContent>(
        &mut self,
        key: &SigningKey,
        scope: &str,
        next: impl FnOnce(Option<&T>) -> T,
    ) -> Result<Signed<T>, JournalError> {
        self.check_key(key)?;
        self.exclusively(|journal| {
            let last = journal.file.last(scope)?;
            let last = last.map(|(line, entry)| {
                let statement = Statement::<T>::parse(entry.statement.get());
                statement.map_err(|error| journal.file.malformed(line, error))
            });
            let last = last.transpose()?;

            let signed =
                key.try_sign(Statement::new(next(last.as_ref().map(Statement::content)))?)?;
            journal
                .file
                .append(scope, T::DOMAIN, &signed.signature, &signed.statement)?;
            Ok(signed)
        })
    }

    fn check_key(&self, key: &SigningKey) -> Result<(), JournalError> {
        if *key.public_key() == self.public_key {
            return Ok(());
        }
        Err(JournalError::WrongKey)
    }

    /// Runs `action` under the journal's exclusive lock, after reading what other processes have appended.
    fn exclusively<R>(
        &mut self,
        action: impl FnOnce(&mut Self) -> Result<R, JournalError>,
    ) -> Result<R, JournalError> {
        let caught_up = self.file.lock();
        let result = caught_up.and_then(|()| action(self));
        self.file.unlock()?;
        result
    }
}

const WRONG_SIGNATURE: &str = "the signature is not the key's";

fn file_name(public_key: &PublicKey) -> String {
    format!("{}.jsonl", public_key.fingerprint())
}

/// Returns the directory of the journals, and creates it if it is missing.
fn dir_of(key_dir: &Path) -> Result<PathBuf, JournalError> {
    let key_dir = files::resolve(key_dir);
    if !key_dir.exists() {
        private_files::ensure_dir(&key_dir)?;
    }
    private_files::check_key_dir(&key_dir)?;
    let dir = files::resolve(&key_dir.join(JOURNAL_DIR));
    private_files::ensure_dir(&dir)?;
    Ok(dir)
}
