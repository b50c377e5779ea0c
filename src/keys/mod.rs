//! ML-DSA signing and verification, key files, and the signing journal.
//!
//! The rules verify signatures through [`SignatureVerifier`](crate::values::key::SignatureVerifier), which
//! [`MlDsaVerifier`] implements. Signing goes through a [`SigningJournal`], so that a retry, a restored backup or a
//! changed vote never makes an honest member equivocate.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "keys live in files"
)]

mod export;
mod first_release;
pub(crate) mod journal;
mod keystore;
mod pem;
pub(crate) mod private_files;
pub mod secret;
#[cfg(feature = "seeded-keys")]
pub mod seeded;
mod signer;
mod signing_key;
mod verifier;

#[cfg(test)]
mod tests;

pub use export::{ExportError, PublicKeyExport};
pub use journal::{JournalError, SigningJournal};
pub use keystore::{KeyStore, KeyStoreError, StoredKey, StoredSecret};
pub use secret::SecretError;
pub use signer::SignerError;
pub(crate) use signing_key::SEED_BYTES;
pub use signing_key::{SigningKey, SigningKeyError};
pub use verifier::MlDsaVerifier;
