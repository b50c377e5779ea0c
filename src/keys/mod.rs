//! Keys and what is done with them: ML-DSA signing and checking, key files, public key exports
//! and the signing journal.
//!
//! The rules know signatures only through [`SignatureVerifier`](crate::values::key::SignatureVerifier),
//! which [`MlDsaVerifier`] implements. Whoever signs does so through a [`SigningJournal`], so that
//! a retry, a restored backup or a changed mind never turns an honest node into an equivocator.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "keys live in files"
)]

mod export;
mod first_release;
mod journal;
mod keystore;
mod pem;
pub(crate) mod private_files;
pub mod secret;
#[cfg(feature = "seeded-keys")]
pub mod seeded;
mod signing_key;
mod verifier;

#[cfg(test)]
mod tests;

pub use export::{ExportError, PublicKeyExport};
pub use journal::{ConsensusJournal, ConsensusRecord, ConsensusSlot, JournalError, SigningJournal};
pub use keystore::{KeyStore, KeyStoreError, StoredKey, StoredSecret};
pub use secret::SecretError;
pub use signing_key::{SEED_BYTES, SigningKey, SigningKeyError};
pub use verifier::MlDsaVerifier;
