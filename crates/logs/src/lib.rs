//! Imports existing logs in common formats into [`althing::Records`].
//!
//! **This crate is internal.** Any release may change its Rust interface.
//!
//! One pipeline serves files, streams and HTTP bodies. It decompresses, decodes, detects the
//! format and splits the input into JSON rows, which the core library maps and judges.

#![warn(unreachable_pub)]
#![allow(missing_docs, reason = "internal")]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "logs are files and streams"
)]

mod body;
mod check;
pub mod codes;
mod csv;
mod decoder;
mod detect;
mod documents;
mod error;
mod file;
mod follow;
mod history;
mod importer;
mod lines;
mod mixed;
mod preview;
mod queue;
mod row;
mod skipped;
mod source;
mod spans;
mod stream;
mod text;
mod workbook;
mod zone;

pub use body::Rows;
pub use body::record_export;
pub use detect::Format;
pub use error::LogError;
pub use importer::{ImportReport, Importer};
pub use preview::Unmapped;
pub use workbook::Workbook;
pub use zone::{Zone, read_draft, read_mapping};

type Result<T = ()> = std::result::Result<T, LogError>;

/// The size of one read.
const CHUNK_BYTES: usize = 256 << 10;

/// The longest line, table row or JSON value.
const MAX_ROW_BYTES: usize = 64 << 20;
