//! Who was forgotten, and when (REC-10).
//!
//! The file lies outside the directory of the keys, so restoring a backup of those does not undo an erasure.
//!
//! ```text
//! header     "althing.forgotten/1\n"
//! tombstone  HMAC-SHA-256(secret, name), then its number, time and key slot; sorted, big-endian
//! ```

use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use crate::keys::private_files::FILE_MODE;
use crate::records::RecordsError;
use crate::records::log::book::records_dir;
use crate::records::log::disk::failed;
use crate::storage::files;
use crate::values::time::Timestamp;

const HEADER: &[u8] = b"althing.forgotten/1\n";
const ENTRY_BYTES: usize = 56;

/// The HMAC of a person's name under the key file's secret.
pub(crate) type Tag = [u8; 32];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Tombstone {
    pub(crate) tag: Tag,
    /// Erasures are numbered, and the key file holds the last number that was applied to it.
    pub(crate) number: u64,
    pub(crate) at: Timestamp,
    /// The slot of the destroyed key; 0 if there was none.
    pub(crate) slot: u64,
}

impl Tombstone {
    /// Erases nothing, but identifies a key file by the tag of the empty name.
    pub(crate) const fn marker(tag: Tag) -> Self {
        Self {
            tag,
            number: 0,
            at: Timestamp::EARLIEST,
            slot: 0,
        }
    }

    fn decode(entry: &[u8; ENTRY_BYTES]) -> Option<Self> {
        let (tag, rest) = entry.split_first_chunk()?;
        let [number, at, slot] = *rest.as_chunks().0.first_chunk()?;
        Some(Self {
            tag: *tag,
            number: u64::from_be_bytes(number),
            at: Timestamp::from_micros(u64::from_be_bytes(at))?,
            slot: u64::from_be_bytes(slot),
        })
    }
}

pub(crate) struct Tombstones {
    path: PathBuf,
    sorted: Vec<Tombstone>,
}

impl Tombstones {
    pub(crate) fn load(ledger: &Path) -> Result<Self, RecordsError> {
        let path = files::resolve(&records_dir(ledger)).join("forgotten");
        let sorted = read(&path).map_err(failed(&path))?;
        Ok(Self { path, sorted })
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Tombstone> {
        self.sorted.iter()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.sorted.is_empty()
    }

    pub(crate) fn last_number(&self) -> u64 {
        self.iter().map(|stone| stone.number).max().unwrap_or(0)
    }

    /// Returns whether the file has this tombstone, ignoring the slot.
    pub(crate) fn has(&self, wanted: &Tombstone) -> bool {
        self.of(&wanted.tag)
            .any(|stone| (stone.number, stone.at) == (wanted.number, wanted.at))
    }

    /// Fails if the erasure with this number is missing.
    pub(crate) fn check_has(&self, number: u64) -> Result<(), RecordsError> {
        if self.last_number() >= number {
            return Ok(());
        }
        Err(failed(&self.path)(io::Error::other(
            "it lacks erasures that the records don't have either; restore its latest backup, or repeat every erasure since \
             your backup: the first `althing records forget` lets recording go on, so stop the writers until the last",
        )))
    }

    /// Returns the tombstones of one name.
    pub(crate) fn of<'a>(&'a self, tag: &'a [u8]) -> impl Iterator<Item = &'a Tombstone> {
        let start = self.sorted.partition_point(|stone| stone.tag[..] < *tag);
        self.sorted[start..]
            .iter()
            .take_while(move |stone| stone.tag == tag)
    }

    /// Adds tombstones durably. The caller holds the write lock.
    pub(crate) fn add(&mut self, new: &[Tombstone]) -> Result<(), RecordsError> {
        self.sorted.extend(new);
        self.sorted.sort_unstable();
        let mut bytes = HEADER.to_vec();
        for stone in &self.sorted {
            bytes.extend(stone.tag);
            for number in [stone.number, stone.at.as_micros(), stone.slot] {
                bytes.extend(number.to_be_bytes());
            }
        }
        files::replace(&self.path, FILE_MODE, &bytes).map_err(failed(&self.path))
    }
}

fn read(path: &Path) -> io::Result<Vec<Tombstone>> {
    let mut bytes = Vec::new();
    match files::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        file => file?.read_to_end(&mut bytes)?,
    };
    let decoded: Option<Vec<_>> = match bytes.strip_prefix(HEADER).map(<[u8]>::as_chunks) {
        Some((entries, [])) => entries.iter().map(Tombstone::decode).collect(),
        _ => None,
    };
    decoded.filter(|stones| stones.is_sorted()).ok_or_else(|| {
        io::Error::other(
            "damaged, or written by a newer version of Althing; upgrade, restore its latest backup, or move it away, so that it is rebuilt from the records",
        )
    })
}
