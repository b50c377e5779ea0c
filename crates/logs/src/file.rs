//! Reads the rows of a file that may grow or be truncated meanwhile.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use crate::decoder::{Decoder, Sink, Tolerance};
use crate::detect::{Flow, Origin};
use crate::{CHUNK_BYTES, Importer, LogError, Result};

/// After each read, this many previously read bytes are compared with the file, to detect a truncation or rewrite.
const OVERLAP_BYTES: usize = 1_024;

/// An open log file and how to read it.
#[derive(Clone, Copy)]
pub(crate) struct LogFile<'a> {
    pub(crate) file: &'a File,
    pub(crate) path: &'a Path,
    /// Bytes beyond this were added after the check, and are left for the next import.
    pub(crate) length: u64,
    /// No more will be written, so a last line without a line break is complete.
    pub(crate) is_final: bool,
}

impl<'a> LogFile<'a> {
    /// Covers the whole current content of a finished file.
    pub(crate) fn whole(file: &'a File, path: &'a Path) -> Result<Self> {
        Ok(Self {
            file,
            path,
            length: file.metadata()?.len(),
            is_final: true,
        })
    }
}

pub(crate) struct FileReader<'a> {
    pub(crate) log: LogFile<'a>,
    importer: &'a Importer,
    tolerance: Tolerance,
    pub(crate) decoder: Decoder,
    pub(crate) offset: u64,
    chunk: Vec<u8>,
    overlap: Vec<u8>,
}

impl<'a> FileReader<'a> {
    pub(crate) fn new(log: LogFile<'a>, importer: &'a Importer) -> Self {
        let mut decoder = Decoder::new(&importer.options, importer.format, Origin::of(log.path));
        let tolerance = match log.length {
            u64::MAX => Tolerance::Following,
            _ => importer.tolerance(),
        };
        decoder.set_tolerance(tolerance);
        Self {
            log,
            importer,
            tolerance,
            decoder,
            offset: 0,
            chunk: vec![0; CHUNK_BYTES],
            overlap: Vec::new(),
        }
    }

    /// Reads rows only to compare their [hashed parts](crate::row::Row::hashed_part).
    pub(crate) fn comparing(log: LogFile<'a>, importer: &'a Importer) -> Self {
        let mut reader = Self::new(log, importer);
        reader.decoder.hurry();
        reader
    }

    /// Reads one chunk. Returns `false` at the current end of the file.
    pub(crate) fn advance(&mut self, sink: Sink<'_>) -> Result<bool> {
        if self.importer.is_stopped() {
            return Err(LogError::new(
                Importer::INTERRUPTED,
                "interrupted; run the same command again to continue",
            ));
        }

        let wanted = usize::try_from(self.log.length - self.offset)
            .map_or(CHUNK_BYTES, |left| left.min(CHUNK_BYTES));
        let read = self
            .log
            .file
            .read_at(&mut self.chunk[..wanted], self.offset)?;

        let mut present = vec![0; self.overlap.len()];
        let compared = self
            .log
            .file
            .read_exact_at(&mut present, self.offset - self.overlap.len() as u64);
        if compared.is_err() || present != self.overlap {
            return Err(LogError::truncated());
        }

        self.offset += read as u64;
        let mut bytes = &self.chunk[..read];
        // A writer that keeps its offset after a truncation leaves a hole at the start.
        if self.overlap.is_empty() && self.log.length == u64::MAX && bytes.starts_with(&[0; 2]) {
            bytes = &bytes[bytes.iter().take_while(|byte| **byte == 0).count()..];
        }

        self.overlap
            .extend_from_slice(&bytes[bytes.len().saturating_sub(OVERLAP_BYTES)..]);
        self.overlap
            .drain(..self.overlap.len().saturating_sub(OVERLAP_BYTES));

        if read == 0 && self.tolerance == Tolerance::Strict {
            self.decoder.check_named_encoding()?;
        }
        let flow = match read {
            0 if self.log.is_final => Flow::End,
            0 => Flow::Idle,
            _ => Flow::More,
        };
        self.decoder.push(bytes, flow, &mut |row| {
            if self.tolerance == Tolerance::Strict {
                row.require_text()?;
            }
            if row.bytes.is_empty() {
                Ok(())
            } else {
                sink(row)
            }
        })?;
        Ok(read > 0)
    }
}
