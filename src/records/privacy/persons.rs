//! The keys from which persons' pseudonyms are derived. Destroying a key forgets its person (REC-4).
//!
//! This file decides which keys are alive, given the tombstones. `key_file` stores the keys, and `recent_keys` caches
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

pub(crate) use super::key_file::PersonKey;

use super::key_file::KeyFile;
use super::recent_keys::RecentKeys;
use super::tombstones::{Tag, Tombstone, Tombstones};
use crate::keys::secret::SecretError;
use crate::records::RecordsError;
use crate::records::import::spelling;
use crate::records::log::book::records_dir;
use crate::storage::files;
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// Stands for a forgotten person in a row that has yet to arrive, so that the row and its follow-ups are erased.
pub const FORGOTTEN: &str = "(forgotten)";

/// Returns whether two names are spellings of one person.
#[must_use]
pub fn is_same_person(one: &str, other: &str) -> bool {
    spelling::canonical(one) == spelling::canonical(other)
}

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

/// The keys of persons. A writer reopens them each time it takes the write lock, because another process may have
/// erased a person in between.
pub(crate) struct PersonKeys {
    file: KeyFile,
    recent: RecentKeys,
    /// A key with a tombstone that the file has not applied was restored from a backup: readers ignore it, and writers
    /// destroy it.
    tombstones: Tombstones,
}

impl PersonKeys {
    /// Creates the key file unless it exists. The caller holds the write lock.
    pub(crate) fn create(ledger: &Path) -> Result<(), RecordsError> {
        let path = keys_path(ledger);
        KeyFile::ensure_dir(&path)?;
        if KeyFile::exists(&path)? {
            return Ok(());
        }
        // Tombstones match names only under the secret of their own key file, so a new file would void them.
        if !Tombstones::load(ledger)?.is_empty() {
            return Err(RecordsError::NoPersons(path));
        }
        Ok(KeyFile::create(&path)?)
    }

    pub(crate) fn open(ledger: &Path, writes: bool) -> Result<Self, RecordsError> {
        let mut keys = Self {
            file: KeyFile::open(keys_path(ledger), writes)?,
            recent: RecentKeys::default(),
            tombstones: Tombstones::load(ledger)?,
        };
        if writes && keys.has_restored_keys() {
            keys.apply_tombstones()?;
        }
        Ok(keys)
    }

    /// Returns whether the file predates an erasure.
    pub(crate) fn has_restored_keys(&self) -> bool {
        self.applied() < self.tombstones.last_number()
    }

    /// Returns whether some tombstones were made with another key file, and so match no name here.
    pub(crate) fn has_foreign_tombstones(&self) -> bool {
        let own = Tombstone::marker(self.file.tag(""));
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
        self.file.applied()
    }

    /// Returns a MAC of `text` that can't collide with the tag of any name.
    pub(crate) fn authenticate(&self, text: &str) -> Digest {
        self.file.authenticate(text)
    }

    /// Counts the overwritten slots that no tombstone names, which is all that earlier releases left of an erasure.
    pub(crate) fn destroyed_without_tombstone(&self) -> Result<usize, SecretError> {
        let named = BTreeSet::from_iter(self.tombstones.iter().map(|stone| stone.slot));
        let overwritten = self.file.overwritten_slots()?;
        Ok(overwritten.difference(&named).count())
    }

    /// The new pseudonyms of persons who were forgotten and then recorded again, each with their latest tombstone.
    pub(crate) fn returned(&mut self) -> Result<BTreeMap<Digest, Tombstone>, SecretError> {
        let mut stones = Vec::from_iter(self.tombstones.iter().copied());
        stones.sort_by_key(|stone| stone.at);
        let mut returned = BTreeMap::new();
        for stone in stones {
            if let Some(key) = self.live_key(stone.tag)? {
                returned.insert(key.pseudonym(), stone);
            }
        }
        Ok(returned)
    }

    /// Returns whether the key in a slot was destroyed on purpose.
    pub(crate) fn was_destroyed(&self, slot: u64) -> Result<bool, SecretError> {
        if slot == PersonKey::NO_SLOT || self.is_overwritten(slot)? {
            return Ok(true);
        }
        let stored = self.file.read_slot(slot)?;
        Ok(stored.is_some_and(|(tag, _)| self.is_restored(&tag))
            || self.tombstones.iter().any(|stone| stone.slot == slot))
    }

    pub(crate) fn is_overwritten(&self, slot: u64) -> Result<bool, SecretError> {
        self.file.is_overwritten(slot)
    }

    /// Returns whether a person was forgotten at or after a time.
    pub(crate) fn is_forgotten_since(&self, person: &str, time: Timestamp) -> bool {
        if person == FORGOTTEN {
            return true;
        }
        if self.tombstones.is_empty() {
            return false;
        }
        let tag = self.file.tag(&spelling::canonical(person));
        self.tombstones.of(&tag).any(|stone| time <= stone.at)
    }

    /// Returns a person's pseudonym and key, creating the key if needed. Call [`sync`](Self::sync) before writing a
    /// record with them.
    pub(crate) fn get_or_add(&mut self, person: &str) -> Result<(Digest, PersonKey), SecretError> {
        if let Some(known) = self.recent.get(person) {
            return Ok(known);
        }
        let tag = self.file.tag(&spelling::canonical(person));
        let key = self.file.get_or_add(tag)?;
        let pseudonym = key.pseudonym();
        self.recent.insert(person, pseudonym, &key);
        Ok((pseudonym, key))
    }

    /// Returns the key in a slot, unless it was destroyed.
    pub(crate) fn key_in(&self, slot: u64) -> Result<Option<PersonKey>, SecretError> {
        Ok(match self.file.read_slot(slot)? {
            Some((tag, key)) if !self.is_restored(&tag) => Some(key),
            _ => None,
        })
    }

    /// Returns the key with a tag, unless it was destroyed.
    fn live_key(&mut self, tag: Tag) -> Result<Option<PersonKey>, SecretError> {
        let key = self.file.get(tag)?;
        Ok(if self.is_restored(&tag) { None } else { key })
    }

    fn is_restored(&self, tag: &[u8]) -> bool {
        (self.tombstones.of(tag)).any(|stone| stone.number > self.applied())
    }

    /// Returns the pseudonyms of all spellings of a name, starting with the given spelling.
    pub(crate) fn pseudonyms(&mut self, person: &str) -> Result<Vec<Digest>, SecretError> {
        let mut found = Vec::new();
        for name in spelling::variants(person) {
            let key = self.live_key(self.file.tag(&name))?;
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
        let number = self.applied().max(last).saturating_add(1);
        let mut stones = Vec::new();
        let canonical = spelling::canonical(person);
        for name in spelling::variants(person) {
            let tag = self.file.tag(&name);
            let key = self.file.get(tag)?;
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
        let mut stones = new.to_vec();
        let marker = Tombstone::marker(self.file.tag(""));
        if !self.tombstones.iter().any(|stone| *stone == marker) {
            stones.push(marker);
        }
        // Destroy the keys even if the tombstones can't be stored, as on a full disk.
        if let Err(error) = self.tombstones.add(&stones) {
            let applied = self.applied();
            let mut due = new.iter().filter(|stone| stone.number > applied);
            due.try_for_each(|stone| self.file.overwrite(stone.tag))?;
            return Err(error);
        }
        Ok(self.apply_tombstones()?)
    }

    fn apply_tombstones(&mut self) -> Result<(), SecretError> {
        let due = self
            .tombstones
            .iter()
            .filter(|stone| stone.number > self.applied());
        for tag in due.map(|stone| stone.tag).collect::<Vec<_>>() {
            self.file.overwrite(tag)?;
        }
        // This must be durable before a returning person gets a new key, or that key would look restored and be
        // destroyed.
        let applied = self.applied().max(self.tombstones.last_number());
        self.file.set_applied(applied)
    }

    /// Makes every key durable whose pseudonym has been handed out.
    pub(crate) fn sync(&mut self) -> Result<(), SecretError> {
        let synced = self.file.sync();
        if synced.is_err() {
            // The file has dropped its new keys, and some of them may be cached.
            self.recent.clear();
        }
        synced
    }
}

fn keys_path(ledger: &Path) -> PathBuf {
    files::resolve(&records_dir(ledger).join("persons")).join("keys")
}
