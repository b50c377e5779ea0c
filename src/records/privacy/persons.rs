//! The keys from which persons' pseudonyms are derived. Destroying a key forgets its person (REC-4).
//!
//! The keys are in one private file, a hash table that is read and written in place. So memory use does not grow with
//! the number of persons, one fsync covers all new keys, and no key is ever copied on disk, which lets overwriting
//! destroy it.
//!
//! ```text
//! header   1 KiB: a secret of 32 bytes, the number of the last tombstone that was applied, then zeros
//! level 0  256 buckets of 16 slots; a slot is HMAC-SHA-256(secret, name) and the person's key
//! level 1  four times as many, for those whose bucket in level 0 was full; and so on
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use aws_lc_rs::hmac;
use indexmap::IndexMap;
use zeroize::Zeroizing;

use super::tombstones::{Tag, Tombstone, Tombstones};
use crate::keys::private_files;
use crate::keys::secret::{self, SecretBytes, SecretError};
use crate::ledger::clock::system_time;
use crate::records::import::spelling;
use crate::records::store::book::{RecordBook, records_dir};
use crate::records::{RecordQuery, RecordsError};
use crate::storage::{LockTimeout, files};
use crate::values::digest::Digest;
use crate::values::time::{Seconds, Timestamp};

/// The size of a slot. A slot lies within one disk sector, so a crash can't tear it.
const SLOT: usize = 64;
const BUCKET: usize = 16 * SLOT;
const FREE: [u8; SLOT] = [0; SLOT];

/// The slot of a forgotten person. It does not count as free, so lookups continue past it.
const FORGOTTEN: [u8; SLOT] = [0xff; SLOT];

/// Where the header holds the number of the last tombstone that was applied.
const APPLIED: usize = 32;

/// The most names whose pseudonyms are kept in memory, and the longest of them in bytes.
const MOST_RECENT: usize = 16_384;
const LONGEST_RECENT: usize = 256;

/// Returns the pseudonym that a person has in the records beside a ledger, if any.
///
/// # Errors
/// [`RecordsError`] if the keys are missing or can't be used.
pub fn pseudonym(ledger: &Path, person: &str) -> Result<Option<Digest>, RecordsError> {
    Ok(PersonKeys::open(ledger, false)?
        .pseudonyms(person)?
        .first()
        .copied())
}

/// Durably destroys a person's key, so that their records can no longer be linked to them. Rows from before now are
/// erased on arrival, and later rows get a new pseudonym, whichever program writes them.
/// [`RecordLog::forget`](crate::records::RecordLog::forget) also records the erasure.
///
/// # Errors
/// [`RecordsError`] if the keys can't be written, or another process holds the write lock for longer than `wait`.
pub fn forget(ledger: &Path, person: &str, wait: LockTimeout) -> Result<(), RecordsError> {
    let until = erased_until(ledger, person, system_time());
    let _lock = RecordBook::open(ledger, wait)?;
    super::erasures::destroy(ledger, person, until)?;
    Ok(())
}

/// Returns the time that an erasure at `now` has to cover. A source whose clock or time zone is ahead can have dated a
/// person's rows later than that, though not by more than a day.
pub(crate) fn erased_until(ledger: &Path, person: &str, now: Timestamp) -> Timestamp {
    let query = RecordQuery {
        since: Some(now),
        until: Some(now.saturating_add(Seconds::DAY)),
        ..RecordQuery::default()
    };
    let mut latest = now;
    let pseudonyms =
        PersonKeys::open(ledger, false).and_then(|mut keys| Ok(keys.pseudonyms(person)?));
    if let Some(pseudonyms) = pseudonyms.ok().filter(|found| !found.is_empty()) {
        // Damaged records must not prevent an erasure.
        let _ = query.search_fields::<RecordsError>(ledger, &pseudonyms, |record| {
            latest = latest.max(record.happened_at);
            Ok(())
        });
    }
    latest
}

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

/// The keys of persons. A writer reopens them each time it takes the write lock, because another process may have
/// erased a person in between.
pub(crate) struct PersonKeys {
    path: PathBuf,
    file: File,
    bytes: u64,
    names: hmac::Key,
    bucket: Zeroizing<[u8; BUCKET]>,
    /// Keys are boxed so that growing the map leaves no copy of them behind.
    recent: IndexMap<String, (Digest, Box<PersonKey>)>,
    /// The offsets of the keys that were made since the last sync.
    new: Vec<u64>,
    /// True if a key was used that may not be durable yet. That includes existing keys, since a killed writer may have
    /// left them unsynced.
    needs_sync: bool,
    was_synced: bool,
    tombstones: Tombstones,
    /// The number of the last tombstone that was applied to the file. A key with a later tombstone was restored from a
    /// backup: readers ignore it, and writers destroy it.
    applied: u64,
}

/// The slot that holds a person's key, or the free slot where the key would go.
struct KeySlot {
    tag: Tag,
    offset: u64,
    level_end: u64,
    key: Option<PersonKey>,
}

impl PersonKeys {
    /// Creates the key file unless it exists. The caller holds the write lock.
    pub(crate) fn create(ledger: &Path) -> Result<(), RecordsError> {
        let path = keys_path(ledger);
        private_files::ensure_dir(files::parent_of(&path)).map_err(SecretError::from)?;
        if files::exists(&path).map_err(failed(&path))? {
            return Ok(());
        }
        // Tombstones match names only under the secret of their own key file, so a new file would void them.
        if !Tombstones::load(ledger)?.is_empty() {
            return Err(RecordsError::NoPersons(path));
        }

        let mut header = Zeroizing::new([0; BUCKET]);
        header[..32].copy_from_slice(secret::random()?.as_slice());
        Ok(
            files::replace(&path, private_files::FILE_MODE, header.as_slice())
                .map_err(failed(&path))?,
        )
    }

    pub(crate) fn open(ledger: &Path, writes: bool) -> Result<Self, RecordsError> {
        let path = keys_path(ledger);
        if !files::exists(&path).map_err(failed(&path))? {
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
        let mut keys = Self {
            tombstones: Tombstones::load(ledger)?,
            applied: applied.map_or(0, u64::from_be_bytes),
            names: hmac::Key::new(hmac::HMAC_SHA256, &bucket[..32]),
            path,
            file,
            bytes,
            bucket,
            recent: IndexMap::new(),
            new: Vec::new(),
            needs_sync: false,
            was_synced: false,
        };

        if writes && keys.has_restored_keys() {
            keys.apply_tombstones()?;
        }
        Ok(keys)
    }

    /// Returns whether the file predates an erasure.
    pub(crate) fn has_restored_keys(&self) -> bool {
        self.applied < self.tombstones.last_number()
    }

    /// Returns whether some tombstones were made with another key file, and so match no name here.
    pub(crate) fn has_foreign_tombstones(&self) -> bool {
        let own = Tombstone::marker(self.tag(""));
        let mut markers = self
            .tombstones
            .iter()
            .filter(|stone| stone.number == own.number);
        markers.any(|marker| *marker != own)
    }

    pub(crate) const fn tombstones(&self) -> &Tombstones {
        &self.tombstones
    }

    /// The number of the last erasure that the file has seen.
    pub(crate) const fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns a MAC of `text` that can't collide with the tag of any name.
    pub(crate) fn authenticate(&self, text: &str) -> Digest {
        // Names are UTF-8, which never has this byte.
        let message = [&[0xff], text.as_bytes()].concat();
        Digest::of(hmac::sign(&self.names, &message).as_ref())
    }

    /// Counts the overwritten slots that no tombstone names, which is all that earlier releases left of an erasure.
    pub(crate) fn destroyed_without_tombstone(&self) -> Result<usize, SecretError> {
        let named = BTreeSet::from_iter(self.tombstones.iter().map(|stone| stone.slot));
        let (mut bucket, mut destroyed) = (Zeroizing::new([0; BUCKET]), 0);
        for start in (BUCKET as u64..self.bytes).step_by(BUCKET) {
            let read = self.file.read_exact_at(bucket.as_mut_slice(), start);
            read.map_err(failed(&self.path))?;
            let slots = bucket
                .as_chunks::<SLOT>()
                .0
                .iter()
                .zip((start..).step_by(SLOT));
            destroyed += slots
                .filter(|(slot, offset)| **slot == FORGOTTEN && !named.contains(offset))
                .count();
        }
        Ok(destroyed)
    }

    /// The new pseudonyms of persons who were forgotten and then recorded again, each with their latest tombstone.
    pub(crate) fn returned(&mut self) -> Result<BTreeMap<Digest, Tombstone>, SecretError> {
        let mut stones = Vec::from_iter(self.tombstones.iter().copied());
        stones.sort_by_key(|stone| stone.at);
        let mut returned = BTreeMap::new();
        for stone in stones {
            let key = self.find(stone.tag)?.key;
            if let Some(key) = key.filter(|_| !self.is_restored(&stone.tag)) {
                returned.insert(key.pseudonym(), stone);
            }
        }
        Ok(returned)
    }

    /// Returns whether the key in a slot was destroyed on purpose.
    pub(crate) fn was_destroyed(&self, slot: u64) -> Result<bool, SecretError> {
        Ok(slot == PersonKey::NO_SLOT
            || self.is_overwritten(slot)?
            || self.tombstones.iter().any(|stone| stone.slot == slot))
    }

    pub(crate) fn is_overwritten(&self, slot: u64) -> Result<bool, SecretError> {
        Ok(*self.content_of(slot)? == FORGOTTEN)
    }

    /// Returns whether a person was forgotten at or after a time.
    pub(crate) fn is_forgotten_since(&self, person: &str, time: Timestamp) -> bool {
        !self.tombstones.is_empty()
            && (self.tombstones.of(&self.tag(&spelling::canonical(person))))
                .any(|stone| time <= stone.at)
    }

    /// Returns a person's pseudonym, creating a key if needed. Call [`sync`](Self::sync) before writing a record with
    /// it.
    pub(crate) fn pseudonym(&mut self, person: &str) -> Result<Digest, SecretError> {
        match self.recent.get(person) {
            Some((pseudonym, _)) => Ok(*pseudonym),
            None => Ok(self.key(person)?.pseudonym()),
        }
    }

    /// Returns a person's key, creating it if needed. It is durable only after [`sync`](Self::sync).
    pub(crate) fn key(&mut self, person: &str) -> Result<PersonKey, SecretError> {
        if let Some((_, key)) = self.recent.get(person) {
            return Ok(PersonKey::clone(key));
        }
        let mut slot = self.find(self.tag(&spelling::canonical(person)))?;
        self.needs_sync |= slot.key.is_none() || !self.was_synced;
        let key = slot.key.take().map_or_else(|| self.add(&slot), Ok)?;
        if self.recent.len() < MOST_RECENT && person.len() <= LONGEST_RECENT {
            self.recent
                .insert(person.to_owned(), (key.pseudonym(), Box::new(key.clone())));
        }
        Ok(key)
    }

    /// Returns the key in a slot, unless it was destroyed.
    pub(crate) fn key_in(&self, slot: u64) -> Result<Option<PersonKey>, SecretError> {
        let content = self.content_of(slot)?;
        Ok(PersonKey::read(&content, slot).filter(|_| !self.is_restored(&content[..32])))
    }

    fn is_restored(&self, tag: &[u8]) -> bool {
        (self.tombstones.of(tag)).any(|stone| stone.number > self.applied)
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

    /// Returns the pseudonyms of all spellings of a name, starting with the given spelling.
    pub(crate) fn pseudonyms(&mut self, person: &str) -> Result<Vec<Digest>, SecretError> {
        let mut found = Vec::new();
        for name in spelling::variants(person) {
            let KeySlot { tag, key, .. } = self.find(self.tag(&name))?;
            let key = key.filter(|_| !self.is_restored(&tag));
            found.extend(key.map(|key| key.pseudonym()));
        }
        Ok(found)
    }

    /// Leaves tombstones for all spellings of a name and durably overwrites their keys. Returns the tombstones, whose
    /// number follows `last`.
    pub(crate) fn destroy(
        &mut self,
        person: &str,
        at: Timestamp,
        last: u64,
    ) -> Result<Vec<Tombstone>, RecordsError> {
        let (number, mut stones) = (self.applied.max(last).saturating_add(1), Vec::new());
        let canonical = spelling::canonical(person);
        for name in spelling::variants(person) {
            let KeySlot { tag, key, .. } = self.find(self.tag(&name))?;
            let slot = key.map_or(PersonKey::NO_SLOT, |key| key.slot);
            // Rows may still be on their way for a person who has no key yet.
            if slot != PersonKey::NO_SLOT || name == canonical {
                stones.push(Tombstone {
                    tag,
                    number,
                    at,
                    slot,
                });
            }
        }

        self.add_tombstones(&stones)?;
        Ok(stones)
    }

    /// Stores tombstones, and overwrites the keys of those that have not been applied.
    pub(crate) fn add_tombstones(&mut self, new: &[Tombstone]) -> Result<(), RecordsError> {
        let (mut stones, marker) = (new.to_vec(), Tombstone::marker(self.tag("")));
        if !self.tombstones.iter().any(|stone| *stone == marker) {
            stones.push(marker);
        }
        // Destroy the keys even if the tombstones can't be stored, as on a full disk.
        if let Err(error) = self.tombstones.add(&stones) {
            let applied = self.applied;
            let mut due = new.iter().filter(|stone| stone.number > applied);
            due.try_for_each(|stone| self.overwrite(stone.tag))?;
            return Err(error);
        }
        Ok(self.apply_tombstones()?)
    }

    fn apply_tombstones(&mut self) -> Result<(), SecretError> {
        let due = self
            .tombstones
            .iter()
            .filter(|stone| stone.number > self.applied);
        for tag in due.map(|stone| stone.tag).collect::<Vec<_>>() {
            self.overwrite(tag)?;
        }
        // This must be durable before a returning person gets a new key, or that key would look restored and be
        // destroyed.
        self.applied = self.applied.max(self.tombstones.last_number());
        let written = self
            .file
            .write_all_at(&self.applied.to_be_bytes(), APPLIED as u64);
        written
            .and_then(|()| self.file.sync_all())
            .map_err(failed(&self.path))
    }

    fn overwrite(&mut self, tag: Tag) -> Result<(), SecretError> {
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

    /// Makes every key durable whose pseudonym has been handed out.
    pub(crate) fn sync(&mut self) -> Result<(), SecretError> {
        if !self.needs_sync {
            return Ok(());
        }
        let new = std::mem::take(&mut self.new);
        if let Err(error) = self.file.sync_all() {
            // After a failed fsync, the page cache would keep showing keys that never reach the disk, so clear them.
            for offset in new {
                let _ = self.file.write_all_at(&FREE, offset);
            }
            self.recent.clear();
            return Err(failed(&self.path)(error));
        }
        (self.needs_sync, self.was_synced) = (false, true);
        Ok(())
    }

    fn tag(&self, name: &str) -> Tag {
        let tag = hmac::sign(&self.names, name.as_bytes());
        tag.as_ref().first_chunk().copied().unwrap_or_default()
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

fn keys_path(ledger: &Path) -> PathBuf {
    files::resolve(&records_dir(ledger).join("persons")).join("keys")
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> SecretError + '_ {
    |error| private_files::io_error(path)(error).into()
}
