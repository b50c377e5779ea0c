//! The journal's file. It is only appended to, and refused if it is replaced while in use.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::keys::first_release;
use crate::keys::private_files;
use crate::storage::stalls::TimedWrite;
use crate::storage::{files, hard_links};
use crate::values::key::Signature;

use super::JournalError;
use super::index::JournalIndex;

/// A journal's open file, with an index of the lines that have been read.
#[derive(Debug)]
pub(super) struct JournalFile {
    path: PathBuf,
    file: File,
    index: JournalIndex,
}

/// One line. `statement` is the raw text when reading and the statement itself when writing (KEY-5).
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct JournalEntry<S> {
    kind: String,
    scope: String,
    pub(super) signature: Signature,
    pub(super) statement: S,
}

/// A line as it was read.
type ReadEntry = JournalEntry<Box<RawValue>>;

impl JournalFile {
    pub(super) fn open(path: PathBuf) -> Result<Self, JournalError> {
        let file = private_files::open_append(&path)?;
        let index = JournalIndex::load(&path, &file);
        Ok(Self { path, file, index })
    }

    /// Waits for the exclusive lock, and reads what other processes have appended.
    pub(super) fn lock(&mut self) -> Result<(), JournalError> {
        loop {
            self.file.lock().map_err(|error| self.io_error(error))?;
            if self.is_current().map_err(|error| self.io_error(error))? {
                return self.catch_up();
            }
            self.reopen()?;
        }
    }

    /// Moves to the copy that replaces the file after a hard-link backup, unless it lacks any of the file's entries.
    fn reopen(&mut self) -> Result<(), JournalError> {
        self.read_new_lines()?;
        self.unlock()?;
        let copy = match files::open_append(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(self.replaced()),
            opened => private_files::checked(&self.path, opened)?,
        };
        if !have_same_start(&self.file, &copy, self.index.end) {
            return Err(self.replaced());
        }
        copy.sync_data().map_err(|error| self.io_error(error))?;
        self.file = copy;
        Ok(())
    }

    fn replaced(&self) -> JournalError {
        let path = self.path.clone();
        JournalError::Replaced { path }
    }

    pub(super) fn unlock(&self) -> Result<(), JournalError> {
        self.file.unlock().map_err(|error| self.io_error(error))
    }

    /// Reads what other processes have appended, and truncates an incomplete last line that a crash left. That is safe,
    /// because its signature was never released (KEY-5).
    fn catch_up(&mut self) -> Result<(), JournalError> {
        let metadata = self.file.metadata();
        let length = metadata.map_err(|error| self.io_error(error))?.len();
        if length < self.index.end {
            return Err(self.replaced());
        }
        if length == self.index.end {
            return Ok(());
        }
        self.read_new_lines()?;
        let _timed = TimedWrite::begin();
        // The process that wrote these lines may have died before they were durable.
        self.cut_off()
            .and_then(|()| self.file.sync_data())
            .map_err(|error| self.io_error(error))?;
        self.index.save_if_due(&self.path, &self.file);
        Ok(())
    }

    fn is_current(&self) -> io::Result<bool> {
        Ok(
            hard_links::is_same_file(&self.file, &self.path)?
                && !hard_links::is_shared(&self.file)?,
        )
    }

    fn read_new_lines(&mut self) -> Result<(), JournalError> {
        let io_error = |source| JournalError::Io {
            path: self.path.clone(),
            source,
        };
        let mut reader = BufReader::new(&self.file);
        reader
            .seek(SeekFrom::Start(self.index.end))
            .map_err(io_error)?;
        let mut line = Vec::new();
        while next_line(&mut reader, &mut line).map_err(io_error)? {
            let scope = serde_json::from_slice::<ReadEntry>(&line)
                .map(|entry| entry.scope)
                .or_else(|error| first_release::journal_scope(&line).ok_or(error))
                .map_err(|error| self.malformed(self.index.lines + 1, error))?;
            self.index.note(scope, line.len());
        }
        Ok(())
    }

    /// Removes what follows the last complete line.
    fn cut_off(&self) -> io::Result<()> {
        self.file.set_len(self.index.end)
    }

    /// The last entry of a scope, with the number of its line.
    pub(super) fn last(&self, scope: &str) -> Result<Option<(u64, ReadEntry)>, JournalError> {
        let Some(place) = self.index.last.get(scope) else {
            return Ok(None);
        };
        let mut line = vec![0; place.length];
        let mut file = &self.file;
        let read = file
            .seek(SeekFrom::Start(place.offset))
            .and_then(|_| file.read_exact(&mut line));
        read.map_err(|error| self.io_error(error))?;
        let entry: ReadEntry =
            serde_json::from_slice(&line).map_err(|error| self.malformed(place.line, error))?;
        if entry.scope != scope {
            return Err(self.malformed(place.line, "the line has changed since it was written"));
        }
        Ok(Some((place.line, entry)))
    }

    /// Returns the scopes that begin with `start`.
    pub(super) fn scopes<'a>(&'a self, start: &'a str) -> impl Iterator<Item = &'a str> {
        let scopes = self
            .index
            .last
            .range(start.to_owned()..)
            .map(|(scope, _)| scope.as_str());
        scopes.take_while(move |scope| scope.starts_with(start))
    }

    /// Copies the file to `aside`, and replaces it with the last line of each scope that does not begin with `start`.
    /// Earlier lines are never consulted.
    pub(super) fn replace_without(&self, start: &str, aside: &Path) -> Result<(), JournalError> {
        let replace = || {
            let mut file = &self.file;
            file.rewind()?;
            files::remove_if_there(aside)?;
            let mut copy = files::create_new(aside, private_files::FILE_MODE)?;
            io::copy(&mut file, &mut copy)?;
            copy.sync_all()?;

            let others = self.index.last.iter();
            let others = others.filter(|(scope, _)| !scope.starts_with(start));
            let mut places: Vec<_> = others.map(|(_, place)| place).collect();
            places.sort_by_key(|place| place.offset);
            let mut kept = Vec::new();
            for place in places {
                let mut line = vec![0; place.length];
                file.read_exact_at(&mut line, place.offset)?;
                kept.append(&mut line);
            }
            files::replace(&self.path, private_files::FILE_MODE, &kept)
        };
        replace().map_err(|error| self.io_error(error))
    }

    /// Durably records a signature.
    pub(super) fn append(
        &mut self,
        scope: &str,
        kind: &str,
        signature: &Signature,
        statement: impl Serialize,
    ) -> Result<(), JournalError> {
        let entry = JournalEntry {
            kind: kind.to_owned(),
            scope: scope.to_owned(),
            signature: signature.clone(),
            statement,
        };
        let line = serde_json::to_string(&entry).map_err(|error| self.io_error(error.into()))?;
        let line = line + "\n";

        append_or_roll_back(&self.file, self.index.end, &line)
            .map_err(|error| self.io_error(error))?;
        self.index.note(scope.to_owned(), line.len());
        self.index.save_if_due(&self.path, &self.file);
        Ok(())
    }

    pub(super) fn malformed(&self, line: u64, problem: impl ToString) -> JournalError {
        JournalError::Malformed {
            path: self.path.clone(),
            line,
            problem: problem.to_string(),
        }
    }

    fn io_error(&self, source: io::Error) -> JournalError {
        JournalError::Io {
            path: self.path.clone(),
            source,
        }
    }
}

/// Whether the first `length` bytes of both files can be read and are equal.
fn have_same_start(one: &File, other: &File, length: u64) -> bool {
    const CHUNK: usize = 64 << 10;
    (0..length).step_by(CHUNK).all(|offset| {
        let [one, other] = [one, other].map(|file| {
            let mut bytes = vec![0; (length - offset).min(CHUNK as u64) as usize];
            file.read_exact_at(&mut bytes, offset).ok().map(|()| bytes)
        });
        one.is_some() && one == other
    })
}

/// Longer than any line of a journal.
const MAX_LINE_BYTES: u64 = 4 << 20;

/// Reads the next line, including its line feed. Returns `false` if no complete line is left.
pub(super) fn next_line(reader: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<bool> {
    line.clear();
    let read = reader.take(MAX_LINE_BYTES).read_until(b'\n', line)?;
    let is_whole = line.last() == Some(&b'\n');
    if !is_whole && read as u64 == MAX_LINE_BYTES {
        let message =
            format!("expected lines of less than {MAX_LINE_BYTES} bytes, found a longer one");
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    Ok(is_whole)
}

/// Durably appends a line to a journal that ends at `end`. On failure, the journal is truncated to `end` again, and the
/// caller must not release the signature, because a crash could make the journal forget it.
pub(super) fn append_or_roll_back(mut file: &File, end: u64, line: &str) -> io::Result<()> {
    let _timed = TimedWrite::begin();
    let written = file
        .write_all(line.as_bytes())
        .and_then(|()| file.sync_data());
    if written.is_err() {
        // If this fails too, the next process to open the journal syncs the line or drops it. Either is
        // safe, because the signature was never released.
        let _ = file.set_len(end);
    }
    written
}
