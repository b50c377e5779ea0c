//! Persons in records: pseudonyms, encryption, erasures and tombstones.
//!
//! A hash chain can't lose a line, so a person is forgotten by destroying a key that is kept beside the chain. This
//! folder owns those keys. It uses `store` for files, and to recover tombstones from the records.

pub(crate) mod context;
pub(crate) mod erasures;
pub(crate) mod follow_ups;
mod key_file;
pub(crate) mod mentions;
pub(crate) mod persons;
mod recent_keys;
pub(crate) mod restored;
pub(crate) mod sealing;
pub(crate) mod tombstones;
