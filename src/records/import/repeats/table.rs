//! A hash table of records that takes the same memory however many it holds.
//!
//! Entries are only appended, and each points to the previous one in its bucket. So the older ones can move to an
//! unnamed file in large writes, and nothing is left to clean up after a crash.

use std::borrow::Cow;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use super::comparison::Owner;
use super::identity::Identity;
use crate::storage::files;
use crate::values::time::Timestamp;

/// With ten million records, a lookup reads five entries.
const BUCKETS: usize = 1 << 21;
const BUFFER_BYTES: usize = 8 << 20;

/// An entry is its context, followed by this many numbers. Its place is the offset of its end, so none is at 0.
const WORDS: usize = 8;
const WORDS_BYTES: u64 = WORDS as u64 * 8;

/// What is remembered of a record, besides its context.
pub(super) struct Known {
    pub(super) number: u64,
    pub(super) identity: Identity,
    pub(super) person: Owner,
    pub(super) recorded_at: Timestamp,
}

pub(super) struct TableEntry {
    pub(super) known: Known,
    pub(super) place: u64,
    /// The place of the previous entry in the bucket, or 0.
    pub(super) previous: u64,
    context_bytes: u64,
}

pub(super) struct RecordTable {
    dir: PathBuf,
    /// The place of the last entry in each bucket. It is empty until the first entry.
    buckets: Vec<u64>,
    file: Option<File>,
    file_bytes: u64,
    buffer: Vec<u8>,
}

impl RecordTable {
    pub(super) const fn new(dir: PathBuf) -> Self {
        Self {
            dir,
            buckets: Vec::new(),
            file: None,
            file_bytes: 0,
            buffer: Vec::new(),
        }
    }

    pub(super) fn insert(&mut self, known: &Known, context: &str) {
        if self.buckets.is_empty() {
            self.buckets = vec![0; BUCKETS];
        }
        let Identity {
            key,
            actor,
            content,
        } = known.identity;
        let words: [u64; WORDS] = [
            self.last_place(key),
            context.len() as u64,
            known.number,
            key,
            actor,
            content,
            encode(known.person),
            known.recorded_at.as_micros(),
        ];

        self.buffer.extend_from_slice(context.as_bytes());
        self.buffer
            .extend_from_slice(words.map(u64::to_ne_bytes).as_flattened());
        self.buckets[key as usize % BUCKETS] = self.file_bytes + self.buffer.len() as u64;
    }

    /// Moves the entries to the file if they fill the buffer.
    pub(super) fn make_room(&mut self) -> io::Result<()> {
        if self.buffer.len() < BUFFER_BYTES {
            return Ok(());
        }
        let file = match &mut self.file {
            Some(file) => file,
            unopened => unopened.insert(unnamed_file(&self.dir)?),
        };
        file.write_all_at(&self.buffer, self.file_bytes)?;
        self.file_bytes += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }

    /// Returns the place of the last entry in a key's bucket, or 0.
    pub(super) fn last_place(&self, key: u64) -> u64 {
        self.buckets
            .get(key as usize % BUCKETS)
            .copied()
            .unwrap_or(0)
    }

    pub(super) fn entry(&self, place: u64) -> io::Result<TableEntry> {
        let bytes = self.bytes_before(place, WORDS_BYTES)?;
        let (words, _) = bytes.as_chunks();
        let [
            previous,
            context_bytes,
            number,
            key,
            actor,
            content,
            person,
            recorded_at,
        ] = std::array::from_fn(|index| u64::from_ne_bytes(words[index]));

        let known = Known {
            number,
            identity: Identity {
                key,
                actor,
                content,
            },
            person: decode(person),
            recorded_at: Timestamp::from_micros(recorded_at).unwrap_or(Timestamp::MAX),
        };
        Ok(TableEntry {
            known,
            place,
            previous,
            context_bytes,
        })
    }

    pub(super) fn context(&self, entry: &TableEntry) -> io::Result<String> {
        let bytes = self.bytes_before(entry.place - WORDS_BYTES, entry.context_bytes)?;
        String::from_utf8(bytes.into_owned()).map_err(io::Error::other)
    }

    fn bytes_before(&self, end: u64, length: u64) -> io::Result<Cow<'_, [u8]>> {
        let start = end - length;
        if start < self.file_bytes
            && let Some(file) = &self.file
        {
            let mut bytes = vec![0; length as usize];
            file.read_exact_at(&mut bytes, start)?;
            return Ok(bytes.into());
        }
        let start = (start - self.file_bytes) as usize;
        Ok(self.buffer[start..start + length as usize].into())
    }
}

fn encode(person: Owner) -> u64 {
    let (tag, pseudonym): (u64, u32) = match person {
        Owner::Nobody => (0, 0),
        Owner::Pseudonym(start) => (1, start),
        Owner::Remembered(start) => (2, start),
        Owner::Forgotten => (3, 0),
        Owner::Unknown => (4, 0),
    };
    (tag << 32) | u64::from(pseudonym)
}

const fn decode(word: u64) -> Owner {
    match word >> 32 {
        0 => Owner::Nobody,
        1 => Owner::Pseudonym(word as u32),
        2 => Owner::Remembered(word as u32),
        3 => Owner::Forgotten,
        _ => Owner::Unknown,
    }
}

/// Creates a temporary file and unlinks it while it is still empty, so that a crash leaves no data behind.
#[allow(
    clippy::disallowed_methods,
    reason = "concurrent imports need distinct names"
)]
fn unnamed_file(dir: &Path) -> io::Result<File> {
    let path = dir.join(format!("{}.tmp", uuid::Uuid::new_v4()));
    // Unlike `create_new`, this does not open for appending, so a failed write can be repeated in its place.
    let file = files::open_lock(&path, 0o600)?;
    files::remove(&path)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_that_were_moved_to_disk_are_read_back_intact() {
        let dir = tempfile::tempdir().unwrap();
        let mut table = RecordTable::new(dir.path().to_owned());
        let context = |number: u64| number.to_string().repeat(number as usize % 3 * 10_000);
        for number in 0..1_000 {
            let known = Known {
                number,
                identity: Identity {
                    key: number % 2,
                    actor: 0,
                    content: 0,
                },
                person: Owner::Remembered(u32::MAX),
                recorded_at: Timestamp::EARLIEST,
            };
            table.insert(&known, &context(number));
            table.make_room().unwrap();
            assert!(table.buffer.len() < BUFFER_BYTES);
        }
        assert!(table.file_bytes > 2 * BUFFER_BYTES as u64);

        let mut place = table.last_place(1);
        for number in (0..1_000).rev().step_by(2) {
            let entry = table.entry(place).unwrap();
            assert_eq!(entry.known.number, number);
            assert!(entry.known.person == Owner::Remembered(u32::MAX));
            assert_eq!(table.context(&entry).unwrap(), context(number));
            place = entry.previous;
        }
        assert_eq!(place, 0);
    }
}
