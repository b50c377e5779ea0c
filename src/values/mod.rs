//! Basic value types: ids, times, weights, scopes, digests, canonical JSON and Merkle trees.
//!
//! Constructors validate their input, so every value is well-formed.

pub(crate) mod artifact_scope;
pub(crate) mod base64;
pub mod canonical;
pub(crate) mod codes;
mod decimal;
pub mod digest;
pub(crate) mod display_text;
pub(crate) mod encoding;
pub(crate) mod host_name;
pub mod id;
pub mod key;
pub mod label;
pub mod merkle;
pub mod scope;
pub mod share;
pub mod slug;
pub mod text;
pub mod time;
pub mod weight;

/// The largest integer anywhere in a ledger: 2^53 − 1, which JavaScript and `jq` read exactly (TEXT-1).
pub const MAX_INTEGER: u64 = (1 << 53) - 1;

/// A number above [`MAX_INTEGER`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected an integer of at most 9007199254740991")]
pub struct IntegerTooLarge;
