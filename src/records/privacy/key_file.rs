//! The file of persons' keys: a hash table that is read and written in place.
//!
//! So memory use does not grow with the number of persons, one fsync covers all new keys, and no key is ever copied on
//! disk, which lets overwriting destroy it.
//!
//! ```text
//! header   1 KiB: a secret of 32 bytes, the number of the last tombstone that was applied, then zeros
//! level 0  256 buckets of 16 slots; a slot is HMAC-SHA-256(secret, name) and the person's key
//! level 1  four times as many, for those whose bucket in level 0 was full; and so on
//! ```

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use aws_lc_rs::hmac;
use zeroize::Zeroizing;

use super::tombstones::Tag;
use crate::keys::private_files;
use crate::keys::secret::{self, SecretBytes, SecretError};
use crate::records::RecordsError;
use crate::storage::files;
use crate::values::digest::Digest;

/// The size of a slot. A slot lies within one disk sector, so a crash can't tear it.
const SLOT: usize = 64;
const BUCKET: usize = 16 * SLOT;
const FREE: [u8; SLOT] = [0; SLOT];

/// The slot of a forgotten person. It does not count as free, so lookups continue past it.
const FORGOTTEN: [u8; SLOT] = [0xff; SLOT];

/// Where the header holds the number of the last tombstone that was applied.
const APPLIED: usize = 32;

/// A person's key and its offset in the file. Slots are never reused.
#[derive(Clone)]
pub(crate) struct PersonKey {
    pub(crate) secret: SecretBytes,
    pub(crate) slot: u64,
}

impl PersonKey {
    /// The slot of a key that is never stored, so that anything encrypted with it is erased at once.
    pub(crate) const NO_SLOT: u64 = 0;

    pub(crate) fn random(slot: u64) -> Result<Self, SecretError> {
        Ok(Self {
            secret: secret::random()?,
            slot,
        })
    }

    fn read(content: &[u8; SLOT], slot: u64) -> Option<Self> {
        let secret = Zeroizing::new(*content.last_chunk()?);
        (*content != FREE && *content != FORGOTTEN).then_some(Self { secret, slot })
    }

    pub(crate) fn pseudonym(&self) -> Digest {
        Digest::of(self.secret.as_slice())
    }
}

pub(super) struct KeyFile {
    path: PathBuf,
    file: File,
    bytes: u64,
    names: hmac::Key,
    /// The bucket that was read last.
    bucket: Zeroizing<[u8; BUCKET]>,
    /// The offsets of the keys that were made since the last sync.
    new: Vec<u64>,
    /// True if a key was used that may not be durable yet. That includes existing keys, since a killed writer may have
    /// left them unsynced.
    needs_sync: bool,
    was_synced: bool,
    applied: u64,
}

/// The slot that holds a person's key, or the free slot where the key would go.
struct KeySlot {
    tag: Tag,
    offset: u64,
    level_end: u64,
    key: Option<PersonKey>,
}

impl KeyFile {
    pub(super) fn ensure_dir(path: &Path) -> Result<(), SecretError> {
        private_files::ensure_dir(files::parent_of(path))?;
        Ok(())
    }

    pub(super) fn exists(path: &Path) -> Result<bool, SecretError> {
        files::exists(path).map_err(failed(path))
    }

    /// Writes a file with a new secret and no keys.
    pub(super) fn create(path: &Path) -> Result<(), SecretError> {
        let mut header = Zeroizing::new([0; BUCKET]);
        header[..32].copy_from_slice(secret::random()?.as_slice());
        files::replace(path, private_files::FILE_MODE, header.as_slice()).map_err(failed(path))
    }

    pub(super) fn open(path: PathBuf, writes: bool) -> Result<Self, RecordsError> {
        if !Self::exists(&path)? {
            return Err(RecordsError::NoPersons(path));
        }

        let open = if writes {
            files::open_in_place
        } else {
            files::open
        };
        private_files::check_dir(files::parent_of(&path)).map_err(SecretError::from)?;
        let file = private_files::checked(&path, open(&path)).map_err(SecretError::from)?;

        let bytes = file.metadata().map_err(failed(&path))?.len();
        // The file grows by whole levels, so any other length means that it was truncated.
        if !levels().any(|(start, _)| start == bytes) {
            return Err(RecordsError::NoPersons(path));
        }

        let mut bucket = Zeroizing::new([0; BUCKET]);
        file.read_exact_at(bucket.as_mut_slice(), 0)
            .map_err(failed(&path))?;
        let applied = bucket[APPLIED..].first_chunk().copied();
        Ok(Self {
            applied: applied.map_or(0, u64::from_be_bytes),
            names: hmac::Key::new(hmac::HMAC_SHA256, &bucket[..32]),
            path,
            file,
            bytes,
            bucket,
            new: Vec::new(),
            needs_sync: false,
            was_synced: false,
        })
    }

    /// The number of the last tombstone that was applied to the file.
    pub(super) const fn applied(&self) -> u64 {
        self.applied
    }

    /// Stores that number durably.
    pub(super) fn set_applied(&mut self, number: u64) -> Result<(), SecretError> {
        self.applied = number;
        let written = self
            .file
            .write_all_at(&number.to_be_bytes(), APPLIED as u64);
        written
            .and_then(|()| self.file.sync_all())
            .map_err(failed(&self.path))
    }

    /// What stands for a name in the file.
    pub(super) fn tag(&self, name: &str) -> Tag {
        let tag = hmac::sign(&self.names, name.as_bytes());
        tag.as_ref().first_chunk().copied().unwrap_or_default()
    }

    pub(super) fn authenticate(&self, text: &str) -> Digest {
        // Names are UTF-8, which never has this byte.
        let message = [&[0xff], text.as_bytes()].concat();
        Digest::of(hmac::sign(&self.names, &message).as_ref())
    }

    pub(super) fn get(&mut self, tag: Tag) -> Result<Option<PersonKey>, SecretError> {
        Ok(self.find(tag)?.key)
    }

    /// The key is durable only after [`sync`](Self::sync).
    pub(super) fn get_or_add(&mut self, tag: Tag) -> Result<PersonKey, SecretError> {
        let slot = self.find(tag)?;
        self.needs_sync |= slot.key.is_none() || !self.was_synced;
        match slot.key {
            Some(key) => Ok(key),
            None => self.add(&slot),
        }
    }

    /// The tag and the key in a slot, unless it is free or overwritten.
    pub(super) fn read_slot(&self, slot: u64) -> Result<Option<(Tag, PersonKey)>, SecretError> {
        let content = self.content_of(slot)?;
        let tag = content.first_chunk().copied();
        Ok(tag.zip(PersonKey::read(&content, slot)))
    }

    pub(super) fn is_overwritten(&self, slot: u64) -> Result<bool, SecretError> {
        Ok(*self.content_of(slot)? == FORGOTTEN)
    }

    pub(super) fn overwritten_slots(&self) -> Result<BTreeSet<u64>, SecretError> {
        let mut bucket = Zeroizing::new([0; BUCKET]);
        let mut overwritten = BTreeSet::new();
        for start in (BUCKET as u64..self.bytes).step_by(BUCKET) {
            let read = self.file.read_exact_at(bucket.as_mut_slice(), start);
            read.map_err(failed(&self.path))?;
            let (slots, _) = bucket.as_chunks::<SLOT>();
            for (slot, offset) in slots.iter().zip((start..).step_by(SLOT)) {
                if *slot == FORGOTTEN {
                    overwritten.insert(offset);
                }
            }
        }
        Ok(overwritten)
    }

    /// Durably destroys the key with a tag, if there is one.
    pub(super) fn overwrite(&mut self, tag: Tag) -> Result<(), SecretError> {
        let Some(PersonKey { slot, .. }) = self.find(tag)?.key else {
            return Ok(());
        };
        let written = self.file.write_all_at(&FORGOTTEN, slot);
        written
            .and_then(|()| self.file.sync_all())
            .map_err(|error| {
                // The key may still be on disk, so put it back into the page cache, where the next attempt will find
                // it.
                let _ = self
                    .file
                    .write_all_at(self.bucket.as_slice(), slot - slot % BUCKET as u64);
                failed(&self.path)(error)
            })
    }

    /// Makes every key durable that [`get_or_add`](Self::get_or_add) has returned. If that fails, the new keys are gone.
    pub(super) fn sync(&mut self) -> Result<(), SecretError> {
        if !self.needs_sync {
            return Ok(());
        }
        let new = std::mem::take(&mut self.new);
        if let Err(error) = self.file.sync_all() {
            // After a failed fsync, the page cache would keep showing keys that never reach the disk, so clear them.
            for offset in new {
                let _ = self.file.write_all_at(&FREE, offset);
            }
            return Err(failed(&self.path)(error));
        }
        self.needs_sync = false;
        self.was_synced = true;
        Ok(())
    }

    fn content_of(&self, slot: u64) -> Result<Zeroizing<[u8; SLOT]>, SecretError> {
        let mut content = Zeroizing::new(FREE);
        if (BUCKET as u64..self.bytes).contains(&slot) && slot.is_multiple_of(SLOT as u64) {
            self.file
                .read_exact_at(content.as_mut_slice(), slot)
                .map_err(failed(&self.path))?;
        }
        Ok(content)
    }

    fn find(&mut self, tag: Tag) -> Result<KeySlot, SecretError> {
        let number = tag.first_chunk().map_or(0, |it| u64::from_be_bytes(*it));
        for (start, buckets) in levels() {
            let offset = start + number % buckets * BUCKET as u64;
            if start < self.bytes {
                let read = self.file.read_exact_at(self.bucket.as_mut_slice(), offset);
                read.map_err(failed(&self.path))?;
            } else {
                self.bucket.fill(0);
            }

            let mut slots = self
                .bucket
                .as_chunks::<SLOT>()
                .0
                .iter()
                .zip((offset..).step_by(SLOT));
            let found = slots.find(|(it, _)| it[..32] == tag || **it == FREE);
            if let Some((slot, offset)) = found {
                return Ok(KeySlot {
                    tag,
                    offset,
                    level_end: start + buckets * BUCKET as u64,
                    key: PersonKey::read(slot, offset),
                });
            }
        }
        Err(failed(&self.path)(io::ErrorKind::FileTooLarge.into()))
    }

    fn add(&mut self, slot: &KeySlot) -> Result<PersonKey, SecretError> {
        if self.bytes < slot.level_end {
            self.file
                .set_len(slot.level_end)
                .map_err(failed(&self.path))?;
            self.bytes = slot.level_end;
        }
        let key = PersonKey::random(slot.offset)?;
        let content = Zeroizing::new([slot.tag.as_slice(), key.secret.as_slice()].concat());
        self.new.push(slot.offset);
        self.file
            .write_all_at(&content, slot.offset)
            .map_err(failed(&self.path))?;
        Ok(key)
    }
}

/// The offset of each level, and its number of buckets. The last ones lie beyond the longest file that is opened.
fn levels() -> impl Iterator<Item = (u64, u64)> {
    let next = |(start, buckets): &(u64, u64)| Some((start + buckets * BUCKET as u64, buckets * 4));
    std::iter::successors(Some((BUCKET as u64, 256)), next).take(16)
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> SecretError + '_ {
    |error| private_files::io_error(path)(error).into()
}
