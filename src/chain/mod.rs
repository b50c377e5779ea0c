//! The hash chain: the line format, chain verification, and signed checkpoints of its Merkle tree.
//!
//! A ledger is a sequence of lines, each with the hash of the previous one, written in atomic batches. [`lines`] splits
//! a stream into lines, [`line`](mod@line) encodes and decodes one, [`verify`] checks that they link up, and [`entry`]
//! parses the event in a line. Whether the events obey the rules is for [`replay`](mod@crate::replay) to check.
//!
//! This module uses no clock, files or randomness. Hashes always cover the raw bytes; nothing is serialized again for
//! verification (LINE-3).

pub(crate) mod batches;
pub mod checkpoint;
pub mod entry;
pub mod line;
pub mod lines;
pub mod note;
pub mod place;
pub mod verify;
