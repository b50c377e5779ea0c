//! Stored keys that sign through a program. `NAME.signer.json` takes the place of the private key's file.

use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::{KeyStore, KeyStoreError, check_name, read_secret};
use crate::keys::private_files::{self, PrivateFileError};
use crate::keys::signer::{SignerProgram, from_base64};
use crate::keys::verifier::key_of_subject_public_key_info;
use crate::keys::{PublicKeyExport, SigningKey};
use crate::storage::files;
use crate::values::encoding::{self, MAX_SECRET_BYTES};
use crate::values::key::{KeyAlgorithm, PublicKey};

const SIGNER_SUFFIX: &str = ".signer.json";
const VERSION: u32 = 1;
/// Long enough to type a PIN or touch a token.
const DEFAULT_TIMEOUT_SECONDS: u64 = 30;
/// What a program signs to show that it works. No statement has this domain.
const TEST_MESSAGE: &[u8] = b"althing/signer-test/v1\n";

/// The content of `NAME.signer.json`, which operators edit.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SignerFile {
    version: u32,
    program: PathBuf,
    timeout_seconds: u64,
}

impl SignerFile {
    fn parse(text: &str) -> Result<Self, String> {
        let file: Self = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if file.version != VERSION {
            return Err(format!(
                "expected version {VERSION}, found {}",
                file.version
            ));
        }
        // Otherwise the current directory or PATH would decide what runs.
        if !file.program.is_absolute() {
            return Err("expected the program's absolute path".to_owned());
        }
        if file.timeout_seconds == 0 {
            return Err("expected a timeout of at least 1 second".to_owned());
        }
        Ok(file)
    }

    fn into_program(self, key_name: &str) -> SignerProgram {
        SignerProgram {
            path: self.program,
            key_name: key_name.to_owned(),
            timeout: Duration::from_secs(self.timeout_seconds),
        }
    }
}

impl KeyStore {
    /// Stores a voting key that stays in an HSM or a key service, and generates a machine key for it.
    ///
    /// `public_key` is a file with the key's SubjectPublicKeyInfo, as PEM, DER or Base64, or with the raw key of
    /// FIPS 204, as bytes or Base64. The key that [`load`](Self::load) returns runs `program` for every signature
    /// (KEY-6). The program has to sign a test message before anything is stored.
    ///
    /// # Errors
    /// As [`import`](Self::import); `key.malformed`; `key.signer` if the program gives no valid signature.
    pub fn import_with_signer(
        &self,
        name: &str,
        public_key: &Path,
        program: &Path,
    ) -> Result<PublicKeyExport, KeyStoreError> {
        check_name(name)?;
        let key = read_public_key(public_key)?;
        let file = SignerFile {
            version: VERSION,
            program: std::path::absolute(program).map_err(private_files::io_error(program))?,
            timeout_seconds: DEFAULT_TIMEOUT_SECONDS,
        };
        let text = serde_json::to_string_pretty(&file)
            .map_err(|error| private_files::io_error(program)(error.into()))?;

        let signer = file.into_program(name);
        signer
            .sign(&key, TEST_MESSAGE)
            .map_err(|source| KeyStoreError::Signer {
                program: signer.path.clone(),
                source,
            })?;

        let machine_key = SigningKey::generate(KeyAlgorithm::MlDsa44)?;
        let text = text + "\n";
        self.store(name, &key, Some(&machine_key), SIGNER_SUFFIX, &text)
    }

    /// The program that signs for a key. [`list`](Self::list) shows such a key's secret as missing, since it is not here.
    ///
    /// # Errors
    /// `key.name`, `key.malformed`, `key.permissions`, `key.io`.
    pub fn signer_program(&self, name: &str) -> Result<Option<PathBuf>, KeyStoreError> {
        Ok(self.read_signer(name)?.map(|signer| signer.path))
    }

    pub(super) fn read_signer(&self, name: &str) -> Result<Option<SignerProgram>, KeyStoreError> {
        let path = self.path(name, SIGNER_SUFFIX)?;
        // The file names a program to run, so it is guarded like a private key.
        let file = match private_files::open_key(&path) {
            Err(PrivateFileError::Io { source, .. })
                if source.kind() == io::ErrorKind::NotFound =>
            {
                return Ok(None);
            }
            opened => opened?,
        };

        match SignerFile::parse(&read_secret(file, &path)?) {
            Ok(file) => Ok(Some(file.into_program(name))),
            Err(problem) => Err(KeyStoreError::Malformed { path, problem }),
        }
    }
}

fn read_public_key(path: &Path) -> Result<PublicKey, KeyStoreError> {
    let file = files::open(&files::resolve(path)).map_err(private_files::io_error(path))?;
    // The user may have named the private key by mistake.
    let mut content = Zeroizing::new(Vec::with_capacity(MAX_SECRET_BYTES));
    let read = file.take(MAX_SECRET_BYTES as u64).read_to_end(&mut content);
    read.map_err(private_files::io_error(path))?;

    // Text comes first, because it could have the length of a raw key by chance.
    key_of_text(&content)
        .or_else(|| key_of_bytes(&content))
        .ok_or_else(|| KeyStoreError::Malformed {
            path: path.to_owned(),
            problem: "expected an ML-DSA public key as PEM, DER or Base64, as `openssl pkey -pubout` writes it, or \
                      the raw key of FIPS 204"
                .to_owned(),
        })
}

/// Reads PEM, or the bare Base64 that key services print.
fn key_of_text(content: &[u8]) -> Option<PublicKey> {
    let text = encoding::decode(content).ok()?;
    let body = match text.split_once("-----BEGIN PUBLIC KEY-----") {
        Some((_, rest)) => rest.split_once("-----END PUBLIC KEY-----")?.0,
        None if text.contains("-----") => return None,
        None => &text,
    };
    key_of_bytes(&from_base64(body.as_bytes())?)
}

/// Reads a SubjectPublicKeyInfo, or a raw key, whose length tells its algorithm.
fn key_of_bytes(bytes: &[u8]) -> Option<PublicKey> {
    let mut algorithms = KeyAlgorithm::ALL.into_iter();
    key_of_subject_public_key_info(bytes)
        .or_else(|| algorithms.find_map(|algorithm| PublicKey::new(algorithm, bytes).ok()))
}
