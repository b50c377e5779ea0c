//! Keys whose signatures come from a program that the operator names (KEY-6).
//!
//! One such program can reach any HSM or key service, so Althing needs a client for none of them. The program is
//! trusted with the key, but its output is not: each signature is verified before it is journaled or returned.

use std::io;
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use shake::Shake256;
use shake::digest::{ExtendableOutput as _, Update as _};

use super::MlDsaVerifier;
use crate::storage::program;
use crate::values::key::{KeyAlgorithm, PublicKey, Signature, SignatureVerifier as _};

/// The longest excerpt of a program's standard error that an error repeats, in characters.
const MAX_COMPLAINT_CHARS: usize = 500;

/// How to get signatures from a key that is not on this machine.
#[derive(Debug)]
pub(super) struct SignerProgram {
    pub(super) path: PathBuf,
    pub(super) key_name: String,
    pub(super) timeout: Duration,
}

/// Why a program gave no signature.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say what each variant means")]
pub enum SignerError {
    #[error("could not run the signer program: {0}")]
    Run(io::Error),
    #[error("the signer program did not finish within {} s", .0.as_secs())]
    Timeout(Duration),
    #[error("the signer program failed ({status}){}", after_colon(.complaint))]
    Failed {
        status: ExitStatus,
        complaint: String,
    },
    #[error(
        "expected the signer program to print an {algorithm} signature of {} bytes, raw or in Base64, and nothing \
         else; it printed {printed} bytes{}",
        .algorithm.signature_bytes(),
        after_colon(.complaint)
    )]
    NoSignature {
        algorithm: KeyAlgorithm,
        printed: usize,
        complaint: String,
    },
    #[error(
        "the signer program's signature is not valid for the key {key_name}; it must use that key, and sign either \
         the message with an empty context or μ as an external μ"
    )]
    WrongSignature { key_name: String },
}

impl SignerProgram {
    /// Has the program sign, and verifies the result.
    pub(super) fn sign(&self, key: &PublicKey, message: &[u8]) -> Result<Signature, SignerError> {
        // The program stays in our process group, so that it can ask for a PIN on the terminal and Ctrl-C reaches it.
        let mut command = Command::new(&self.path);
        command
            .arg(&self.key_name)
            .arg(STANDARD.encode(mu(key, message)))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let output = program::run(&mut command, message, self.timeout)
            .map_err(SignerError::Run)?
            .ok_or(SignerError::Timeout(self.timeout))?;

        let complaint = last_words(&output.stderr);
        if !output.status.success() {
            return Err(SignerError::Failed {
                status: output.status,
                complaint,
            });
        }

        let algorithm = key.algorithm();
        let signature = decode(algorithm, &output.stdout).ok_or(SignerError::NoSignature {
            algorithm,
            printed: output.stdout.len(),
            complaint,
        })?;
        if !MlDsaVerifier.verify(key, message, &signature) {
            return Err(SignerError::WrongSignature {
                key_name: self.key_name.clone(),
            });
        }
        Ok(signature)
    }
}

/// The message representative of FIPS 204, algorithm 7, for pure ML-DSA with an empty context.
fn mu(key: &PublicKey, message: &[u8]) -> [u8; 64] {
    let mut key_hash = [0; 64];
    Shake256::digest_xof(key.as_bytes(), &mut key_hash);

    // The first byte selects pure ML-DSA, and the second is the length of the context.
    let mut mu = [0; 64];
    Shake256::default()
        .chain(key_hash)
        .chain([0, 0])
        .chain(message)
        .finalize_xof_into(&mut mu);
    mu
}

/// Tools print a signature raw or in Base64. Its fixed length tells which.
fn decode(algorithm: KeyAlgorithm, printed: &[u8]) -> Option<Signature> {
    let expected = algorithm.signature_bytes();
    let bytes = if printed.len() == expected {
        printed.to_vec()
    } else {
        from_base64(printed)?
    };
    if bytes.len() != expected {
        return None;
    }
    Signature::new(&bytes).ok()
}

/// Decodes Base64 that may be wrapped into lines.
pub(super) fn from_base64(text: &[u8]) -> Option<Vec<u8>> {
    let mut text = text.to_vec();
    text.retain(|byte| !byte.is_ascii_whitespace());
    STANDARD.decode(text).ok()
}

/// The end of what a program wrote to standard error, on one line.
fn last_words(stderr: &[u8]) -> String {
    let text = String::from_utf8_lossy(stderr).replace(char::is_control, " ");
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let excess = line.chars().count().saturating_sub(MAX_COMPLAINT_CHARS);
    line.chars().skip(excess).collect()
}

fn after_colon(complaint: &str) -> String {
    if complaint.is_empty() {
        return String::new();
    }
    format!(": {complaint}")
}
