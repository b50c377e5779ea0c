//! The hash chain: the line format, chain verification, and signed checkpoints of its Merkle tree.
//!
//! This module uses no clock, files or randomness. Hashes always cover the raw bytes; nothing is serialized again for
//! verification (LINE-3).

pub mod batches;
pub mod checkpoint;
pub mod entry;
pub mod line;
pub mod lines;
pub mod note;
pub mod place;
pub mod verify;
