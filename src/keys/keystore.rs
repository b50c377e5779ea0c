//! The directory that holds a user's keys.

mod signers;

use std::io;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use crate::storage::files;
use crate::values::codes;
use crate::values::encoding::{self, MAX_SECRET_BYTES};
use crate::values::key::{KeyAlgorithm, PublicKey};

use super::export::{ExportError, PublicKeyExport};
use super::pem::{self, PemError, PrivateKeyPem};
use super::private_files::{self, NewFiles, PrivateFileError};
use super::{JournalError, SigningJournal, SigningKey, SigningKeyError};

/// The ending of private key files.
const SECRET_SUFFIX: &str = ".pem";
/// The ending of public key exports.
const PUBLIC_SUFFIX: &str = ".pub.json";
/// The longest key name, in bytes.
const MAX_NAME_BYTES: usize = 64;

/// A private directory with two files for each key: `NAME.pem`, the private key (PKCS#8, optionally
/// encrypted), and `NAME.pub.json`, the [public key export](PublicKeyExport) (KEY-4). A key that
/// [signs through a program](Self::import_with_signer) has `NAME.signer.json` instead of the private key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyStore {
    dir: PathBuf,
    journal_dir: Option<PathBuf>,
}

/// Public facts about a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredKey {
    /// The name of the key's files.
    pub name: String,
    /// The checked export, with the algorithm, the public key and the node id.
    pub export: PublicKeyExport,
    /// How the private key is stored.
    pub secret: StoredSecret,
}

/// How a private key is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredSecret {
    /// In a file that needs no passphrase.
    Plain,
    /// In a file that needs a passphrase.
    Encrypted,
    /// There is no file, or it holds no private key. A [signer program](KeyStore::signer_program) may have the key.
    Missing,
}

/// A key can't be stored or read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum KeyStoreError {
    /// The name is not a portable file name.
    #[error(
        "expected a key name of 1 to {MAX_NAME_BYTES} letters, digits, '.', '_' or '-' that does \
         not start with '.' or '-', found {0:?}"
    )]
    Name(String),
    /// There is such a key already; keys are never overwritten.
    #[error("the key {0} already exists")]
    Exists(String),
    /// There is no such key.
    #[error("there is no key {0}")]
    NotFound(String),
    /// A private file or directory is accessible to other users.
    #[error("{} is open to other users; run: chmod {mode:o} {}", path.display(), path.display())]
    Permissions {
        /// The file or directory.
        path: PathBuf,
        /// The mode that it should have.
        mode: u32,
    },
    /// The passphrase is empty.
    #[error("the passphrase must not be empty")]
    EmptyPassphrase,
    /// The key is encrypted and no passphrase was given.
    #[error("the key {0} is encrypted: a passphrase is needed")]
    PassphraseNeeded(String),
    /// The passphrase does not open the key.
    #[error("the passphrase for the key {0} is wrong, or its file is damaged")]
    WrongPassphrase(String),
    /// A key file is malformed.
    #[error("{}: {problem}", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// What was expected.
        problem: String,
    },
    /// The private key does not match the public key file.
    #[error("the files {0}.pem and {0}.pub.json do not belong together")]
    Mismatch(String),
    /// The key can't be made, written or used.
    #[error("{0}")]
    Crypto(String),
    /// A signer program gave no signature.
    #[error("{}: {source}", program.display())]
    Signer {
        /// The program.
        program: PathBuf,
        /// How it failed.
        source: super::SignerError,
    },
    /// The system refused to read or write, or a signer program failed.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file, directory or program.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

impl KeyStoreError {
    /// The stable error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Name(_) => codes::KEY_NAME,
            Self::Exists(_) => codes::KEY_EXISTS,
            Self::NotFound(_) => codes::KEY_NOT_FOUND,
            Self::Permissions { .. } => "key.permissions",
            Self::EmptyPassphrase | Self::PassphraseNeeded(_) | Self::WrongPassphrase(_) => {
                codes::KEY_PASSPHRASE
            }
            Self::Malformed { .. } => "key.malformed",
            Self::Mismatch(_) => "key.mismatch",
            Self::Crypto(_) => "key.crypto",
            Self::Signer { .. } => codes::KEY_SIGNER,
            Self::Io { source, .. } => files::code_or("key.io", source),
        }
    }
}

impl From<PrivateFileError> for KeyStoreError {
    fn from(error: PrivateFileError) -> Self {
        match error {
            PrivateFileError::Permissions { path, mode } => Self::Permissions { path, mode },
            PrivateFileError::Io { path, source } => Self::Io { path, source },
        }
    }
}

impl From<SigningKeyError> for KeyStoreError {
    fn from(error: SigningKeyError) -> Self {
        Self::Crypto(error.to_string())
    }
}

impl KeyStore {
    /// The store in `dir`, which need not exist yet.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        let dir = files::resolve(&dir.into());
        Self {
            dir,
            journal_dir: None,
        }
    }

    /// Keeps the signing journals under `dir` instead of the key directory, which may then be read-only.
    ///
    /// Every process that signs with these keys must use the same directory, and it must survive restarts.
    #[must_use]
    pub fn with_journal_dir(mut self, dir: impl Into<PathBuf>) -> Self {
        self.journal_dir = Some(dir.into());
        self
    }

    /// Opens a key's signing journal. One in a separate directory starts as a copy of the one beside the keys.
    ///
    /// # Errors
    /// As [`SigningJournal::open`].
    pub fn open_journal(&self, key: &PublicKey) -> Result<SigningJournal, JournalError> {
        match &self.journal_dir {
            Some(dir) => SigningJournal::open_elsewhere(dir, &self.dir, key),
            None => SigningJournal::open(&self.dir, key),
        }
    }

    /// The directory, where [signing journals](super::SigningJournal) live too.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The store of machine keys, each named after its voting key. They have no passphrase, because servers run
    /// unattended (KEY-3).
    #[must_use]
    pub fn machine_keys(&self) -> Self {
        Self {
            dir: self.dir.join("machines"),
            journal_dir: self.journal_dir.clone(),
        }
    }

    /// Generates and stores a voting key and a machine key. The voting key is encrypted if there is a passphrase.
    ///
    /// # Errors
    /// As [`import`](Self::import), and `key.crypto` if the system gives no randomness.
    pub fn create(
        &self,
        name: &str,
        algorithm: KeyAlgorithm,
        passphrase: Option<&str>,
    ) -> Result<PublicKeyExport, KeyStoreError> {
        // Checked first, to avoid generating keys for an invalid name.
        check_name(name)?;
        let key = SigningKey::generate(algorithm)?;
        let machine_key = SigningKey::generate(KeyAlgorithm::MlDsa44)?;
        let secret = encode(&key, passphrase)?;
        self.store(
            name,
            key.public_key(),
            Some(&machine_key),
            SECRET_SUFFIX,
            &secret,
        )
    }

    /// Stores a key under a new name, encrypted if there is a passphrase.
    ///
    /// Both files are durable when this returns; after an error neither is left. A crash in between
    /// can leave the public file alone, which [`list`](Self::list) shows as a missing secret.
    ///
    /// # Errors
    /// `key.name`, `key.exists`, `key.permissions` for a directory that is open to others,
    /// `key.passphrase` for an empty one, `key.io`.
    pub fn import(
        &self,
        name: &str,
        key: &SigningKey,
        passphrase: Option<&str>,
    ) -> Result<PublicKeyExport, KeyStoreError> {
        check_name(name)?;
        let secret = encode(key, passphrase)?;
        self.store(name, key.public_key(), None, SECRET_SUFFIX, &secret)
    }

    /// Reads a PEM private key for [`import`](Self::import), whatever the file's mode. OpenSSL's default forms are
    /// accepted, plain or encrypted.
    ///
    /// # Errors
    /// `key.io`, `key.malformed` or `key.passphrase`.
    pub fn read_pem(
        path: &Path,
        passphrase: impl FnOnce() -> io::Result<Option<Zeroizing<String>>>,
    ) -> Result<SigningKey, KeyStoreError> {
        let file = files::open(&files::resolve(path)).map_err(private_files::io_error(path))?;
        let text = read_secret(file, path)?;
        let pem = PrivateKeyPem::parse_foreign(text.as_bytes());
        decode(&path.to_string_lossy(), path, pem, passphrase)
    }

    /// Stores a new key. Its private file has the ending `suffix` and the content `private`.
    fn store(
        &self,
        name: &str,
        key: &PublicKey,
        machine_key: Option<&SigningKey>,
        suffix: &str,
        private: &str,
    ) -> Result<PublicKeyExport, KeyStoreError> {
        private_files::ensure_dir(&self.dir)?;
        let export = PublicKeyExport {
            machine_key: machine_key.map(|it| it.public_key().clone()),
            ..PublicKeyExport::new(key, name)
        };
        let mut files = NewFiles::default();
        self.write(&export, suffix, private, &mut files)?;

        if let Some(key) = machine_key {
            let machines = self.machine_keys();
            private_files::ensure_dir(&machines.dir)?;
            let export = PublicKeyExport::new(key.public_key(), name);
            machines.write(&export, SECRET_SUFFIX, &encode(key, None)?, &mut files)?;
        }
        files.keep()?;
        Ok(export)
    }

    /// Writes the two files of a key.
    fn write(
        &self,
        export: &PublicKeyExport,
        suffix: &str,
        private: &str,
        files: &mut NewFiles,
    ) -> Result<(), KeyStoreError> {
        let (public, name) = (export.to_line(), export.name.as_str());
        for (path, content) in [
            (self.public_path(name)?, public.as_bytes()),
            (self.path(name, suffix)?, private.as_bytes()),
        ] {
            let written = files.write(&path, content);
            written.map_err(|error| exists_error(name, error))?;
        }
        Ok(())
    }

    /// The keys by name, except those whose [public key](Self::public) is lost. One such key must not disable the others.
    ///
    /// # Errors
    /// `key.permissions` or `key.io`.
    pub fn list(&self) -> Result<Vec<StoredKey>, KeyStoreError> {
        let mut keys = Vec::new();
        for name in self.names()? {
            let secret = secret_status(&self.secret_path(&name)?)?;
            if let Ok(export) = self.public(&name) {
                keys.push(StoredKey {
                    name,
                    export,
                    secret,
                });
            }
        }
        Ok(keys)
    }

    /// The public key export of a key. If its file is damaged, it is derived from a private key without a passphrase.
    ///
    /// # Errors
    /// `key.name`, `key.not-found`, `key.malformed`, `key.permissions`, `key.io`.
    pub fn public(&self, name: &str) -> Result<PublicKeyExport, KeyStoreError> {
        self.read_public(name).or_else(|error| {
            let key = self.load(name, || Ok(None)).map_err(|_| error)?;
            self.export_of(name, &key)
        })
    }

    fn read_public(&self, name: &str) -> Result<PublicKeyExport, KeyStoreError> {
        let path = self.public_path(name)?;
        private_files::check_key_dir(&files::resolve(&self.dir))?;
        let file = files::open(&files::resolve(&path))
            .map_err(private_files::io_error(&path))
            .map_err(|error| not_found_error(name, error))?;
        PublicKeyExport::read(file).map_err(|error| match error {
            ExportError::Io(source) => KeyStoreError::Io { path, source },
            _ => KeyStoreError::Malformed {
                path,
                problem: format!("the file is damaged; restore it from a backup, or save the output of `althing key show {name} --keys {}` in it", self.dir.display()),
            },
        })
    }

    /// Loads a private key. `passphrase` is called only if the key is encrypted, and returns `None` if there is none.
    /// A signer program does not run until the key signs.
    ///
    /// # Errors
    /// `key.name`, `key.not-found`, `key.permissions`, `key.passphrase`, `key.malformed`,
    /// `key.io`, and `key.mismatch` if the private key is not that of the public file.
    pub fn load(
        &self,
        name: &str,
        passphrase: impl FnOnce() -> io::Result<Option<Zeroizing<String>>>,
    ) -> Result<SigningKey, KeyStoreError> {
        let export = match self.read_public(name) {
            // A private key does not need its public file.
            Err(error @ (KeyStoreError::Malformed { .. } | KeyStoreError::Io { .. })) => Err(error),
            export => Ok(export?),
        };
        if let Some(program) = self.read_signer(name)? {
            return Ok(SigningKey::of_program(program, export?.key));
        }

        let path = self.secret_path(name)?;
        let file = private_files::open_key(&path).map_err(|error| not_found_error(name, error))?;
        let text = read_secret(file, &path)?;
        let key = decode(
            name,
            &path,
            PrivateKeyPem::parse(text.as_bytes()),
            passphrase,
        )?;
        if export.is_ok_and(|export| export.key != *key.public_key()) {
            return Err(KeyStoreError::Mismatch(name.to_owned()));
        }
        Ok(key)
    }

    /// Atomically rewrites a [loaded](Self::load) key's file with a new passphrase, or with none.
    ///
    /// # Errors
    /// As [`public`](Self::public); `key.passphrase` for an empty one; `key.mismatch` if `name` is another key;
    /// `key.crypto` if a signer program has the key.
    pub fn set_passphrase(
        &self,
        name: &str,
        key: &SigningKey,
        passphrase: Option<&str>,
    ) -> Result<(), KeyStoreError> {
        if self.read_signer(name)?.is_some() {
            return Err(KeyStoreError::Crypto(format!(
                "a signer program has the key {name}, so there is no file to protect with a passphrase"
            )));
        }

        let secret = encode(key, passphrase)?;
        if self.public(name)?.key != *key.public_key() {
            return Err(KeyStoreError::Mismatch(name.to_owned()));
        }

        let path = files::resolve(&self.secret_path(name)?);
        let replace = || {
            // Two changes at once would share a temporary file and could destroy the key.
            let _lock = files::lock_dir(files::parent_of(&path))?;
            files::replace(&path, private_files::FILE_MODE, secret.as_bytes())
        };
        Ok(replace().map_err(private_files::io_error(&path))?)
    }

    /// Returns the name under which a public key is stored. If there are several, it returns the first.
    ///
    /// # Errors
    /// As [`list`](Self::list).
    pub fn find_by_key(&self, key: &PublicKey) -> Result<Option<String>, KeyStoreError> {
        for name in self.names()? {
            if self.public(&name).is_ok_and(|export| export.key == *key) {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    /// Returns the sorted names of all keys that have a public key file. Other files are ignored.
    fn names(&self) -> Result<Vec<String>, KeyStoreError> {
        // Resolved on every use: a secret mount is updated by pointing its links at a new directory.
        let dir = files::resolve(&self.dir);
        private_files::check_key_dir(&dir)?;
        let files = match files::list(&dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            files => files.map_err(private_files::io_error(&self.dir))?,
        };
        let mut names: Vec<String> = files.iter().filter_map(|file| key_name(file)).collect();
        names.sort_unstable();
        Ok(names)
    }

    fn public_path(&self, name: &str) -> Result<PathBuf, KeyStoreError> {
        self.path(name, PUBLIC_SUFFIX)
    }

    fn secret_path(&self, name: &str) -> Result<PathBuf, KeyStoreError> {
        self.path(name, SECRET_SUFFIX)
    }

    /// Returns the path of one of a key's files. Every path is built here, so that every name is validated.
    fn path(&self, name: &str, suffix: &str) -> Result<PathBuf, KeyStoreError> {
        check_name(name)?;
        Ok(self.dir.join(format!("{name}{suffix}")))
    }
}

#[doc(hidden)]
impl KeyStore {
    /// The directory whose subdirectory `journal` holds the signing journals.
    #[must_use]
    pub fn journal_dir(&self) -> &Path {
        self.journal_dir.as_deref().unwrap_or(&self.dir)
    }

    /// The file that [`open_journal`](Self::open_journal) would continue, or else create.
    #[must_use]
    pub fn journal_path(&self, key: &PublicKey) -> PathBuf {
        let own = SigningJournal::path_in(self.journal_dir(), key);
        let inherited = SigningJournal::path_in(&self.dir, key);
        if !own.exists() && inherited.exists() {
            return inherited;
        }
        own
    }

    /// The keys with a damaged file that [`list`](Self::list) does not fail for, each with its problem.
    #[must_use]
    pub fn damaged(&self) -> Vec<(String, KeyStoreError)> {
        let problem = |name: &str| {
            let path = self.secret_path(name).ok()?;
            if secret_status(&path).ok()? == StoredSecret::Missing && path.exists() {
                let problem = "the file holds no private key; restore it from a backup".to_owned();
                return Some(KeyStoreError::Malformed { path, problem });
            }
            self.read_public(name).err()
        };
        let names = self.names().unwrap_or_default().into_iter();
        names
            .filter_map(|name| problem(&name).map(|error| (name, error)))
            .collect()
    }

    /// What the public file of a loaded key should hold.
    pub fn export_of(
        &self,
        name: &str,
        key: &SigningKey,
    ) -> Result<PublicKeyExport, KeyStoreError> {
        let mut export = PublicKeyExport::new(key.public_key(), name);
        match self.machine_keys().public(name) {
            Err(KeyStoreError::NotFound(_)) => {}
            machine => export.machine_key = Some(machine?.key),
        }
        Ok(export)
    }
}

fn check_name(name: &str) -> Result<(), KeyStoreError> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    let valid = (1..=MAX_NAME_BYTES).contains(&name.len())
        && name.bytes().all(allowed)
        && !name.starts_with(['.', '-']);
    if !valid {
        return Err(KeyStoreError::Name(name.to_owned()));
    }
    Ok(())
}

fn key_name(file: &str) -> Option<String> {
    let name = file.strip_suffix(PUBLIC_SUFFIX)?;
    check_name(name).ok()?;
    Some(name.to_owned())
}

fn exists_error(name: &str, error: PrivateFileError) -> KeyStoreError {
    match error {
        PrivateFileError::Io { source, .. } if source.kind() == io::ErrorKind::AlreadyExists => {
            KeyStoreError::Exists(name.to_owned())
        }
        error => error.into(),
    }
}

fn not_found_error(name: &str, error: PrivateFileError) -> KeyStoreError {
    match error {
        PrivateFileError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound => {
            KeyStoreError::NotFound(name.to_owned())
        }
        error => error.into(),
    }
}

fn read_secret(file: std::fs::File, path: &Path) -> Result<Zeroizing<String>, KeyStoreError> {
    encoding::read(file, MAX_SECRET_BYTES).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData | io::ErrorKind::FileTooLarge => KeyStoreError::Malformed {
            path: path.to_owned(),
            problem: error.to_string(),
        },
        _ => private_files::io_error(path)(error).into(),
    })
}

fn secret_status(path: &Path) -> Result<StoredSecret, KeyStoreError> {
    let file = match files::open(&files::resolve(path)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(StoredSecret::Missing),
        file => file.map_err(private_files::io_error(path))?,
    };
    let text = match read_secret(file, path) {
        Err(KeyStoreError::Malformed { .. }) => return Ok(StoredSecret::Missing),
        text => text?,
    };
    Ok(match pem::is_encrypted(text.as_bytes()) {
        Some(true) => StoredSecret::Encrypted,
        Some(false) => StoredSecret::Plain,
        None => StoredSecret::Missing,
    })
}

fn encode(key: &SigningKey, passphrase: Option<&str>) -> Result<Zeroizing<String>, KeyStoreError> {
    if passphrase.map(pem::without_mark) == Some("") {
        return Err(KeyStoreError::EmptyPassphrase);
    }
    pem::encode(key, passphrase).map_err(|error| KeyStoreError::Crypto(error.to_string()))
}

fn decode(
    name: &str,
    path: &Path,
    pem: Result<PrivateKeyPem, PemError>,
    passphrase: impl FnOnce() -> io::Result<Option<Zeroizing<String>>>,
) -> Result<SigningKey, KeyStoreError> {
    let failed = |error: PemError| match error {
        #[cfg(feature = "passphrases")]
        PemError::Passphrase => KeyStoreError::WrongPassphrase(name.to_owned()),
        error => KeyStoreError::Malformed {
            path: path.to_owned(),
            problem: error.to_string(),
        },
    };

    let secret = pem.map_err(failed)?;
    if !secret.is_encrypted() {
        return secret.into_key().map_err(failed);
    }
    let passphrase = passphrase()
        .map_err(private_files::io_error(path))?
        .ok_or_else(|| KeyStoreError::PassphraseNeeded(name.to_owned()))?;
    secret.decrypt(&passphrase).map_err(failed)
}
