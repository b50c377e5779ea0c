//! A bounded cache of persons' keys, which saves a MAC and a read for each record.

use indexmap::IndexMap;

use super::key_file::PersonKey;
use crate::values::digest::Digest;

const MAX_NAMES: usize = 16_384;
const MAX_NAME_BYTES: usize = 256;

/// Keys by name, as the name was spelled. Once the cache is full, it takes no more.
#[derive(Default)]
pub(super) struct RecentKeys(IndexMap<String, CachedKey>);

struct CachedKey {
    pseudonym: Digest,
    /// Boxed, so that growing the map leaves no copy of it behind.
    key: Box<PersonKey>,
}

impl RecentKeys {
    pub(super) fn get(&self, person: &str) -> Option<(Digest, PersonKey)> {
        let cached = self.0.get(person)?;
        Some((cached.pseudonym, PersonKey::clone(&cached.key)))
    }

    pub(super) fn insert(&mut self, person: &str, pseudonym: Digest, key: &PersonKey) {
        if self.0.len() < MAX_NAMES && person.len() <= MAX_NAME_BYTES {
            let cached = CachedKey {
                pseudonym,
                key: Box::new(key.clone()),
            };
            self.0.insert(person.to_owned(), cached);
        }
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}
