//! Who is asking, and what they may do: scopes, tokens, passkeys and the log of who had the server sign.
//!
//! It reads the ledger's members and its own side files. Access is checked before a handler runs, so handlers receive a
//! caller and never a credential.

pub(crate) mod access;
pub(crate) mod expiring;
pub(crate) mod owner;
pub(crate) mod passkeys;
pub(crate) mod signing_log;
pub(crate) mod tokenless;
pub mod tokens;
