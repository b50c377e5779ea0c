//! Locates the key that signs heads for a member.

use crate::error::CopyError;
use althing::keys::{KeyStore, KeyStoreError, StoredKey, StoredSecret};
use althing::ledger::signing::JournaledKey;
use althing::{PublicKey, State};

/// The location of a key that signs heads for a member. Each part of a program opens it separately.
#[derive(Debug, Clone)]
pub struct MachineKey {
    keys: KeyStore,
    store: KeyStore,
    name: String,
}

impl MachineKey {
    /// The machine key that belongs to the voting key called `name`.
    #[must_use]
    pub fn named(keys: &KeyStore, name: &str) -> Self {
        Self {
            keys: keys.clone(),
            store: keys.machine_keys(),
            name: name.to_owned(),
        }
    }

    /// All machine keys in a key store.
    ///
    /// # Errors
    /// [`KeyStoreError`] if the store can't be read.
    pub fn all(keys: &KeyStore) -> Result<Vec<Self>, KeyStoreError> {
        let stored = keys.machine_keys().list()?.into_iter();
        Ok(stored.map(|it| Self::named(keys, &it.name)).collect())
    }

    /// Finds a key that has no passphrase in the store. For a member without a machine key, this is its voting key.
    ///
    /// # Errors
    /// [`KeyStoreError`] if the store can't be read.
    pub fn of(keys: &KeyStore, key: &PublicKey) -> Result<Option<Self>, KeyStoreError> {
        for store in [keys.machine_keys(), keys.clone()] {
            let mut stored = store.list()?.into_iter();
            // Background work can't prompt for a passphrase.
            let found = stored.find(|it| it.export.key == *key && it.secret == StoredSecret::Plain);
            if let Some(StoredKey { name, .. }) = found {
                let keys = keys.clone();
                return Ok(Some(Self { keys, store, name }));
            }
        }
        Ok(None)
    }

    /// Finds the host's key in the store, or else that of the first member whose key is there.
    ///
    /// # Errors
    /// As [`of`](Self::of).
    pub fn of_member(keys: &KeyStore, state: &State) -> Result<Option<Self>, KeyStoreError> {
        let host = state
            .members
            .get(state.host.node)
            .and_then(|it| it.head_key());
        let members = state.members.iter().filter_map(|(_, it)| it.head_key());
        for key in host.into_iter().chain(members) {
            if let Some(found) = Self::of(keys, key)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// The store that the key belongs to.
    #[must_use]
    pub const fn key_store(&self) -> &KeyStore {
        &self.keys
    }

    /// Opens the key, and its journal.
    ///
    /// # Errors
    /// [`CopyError`] if the key can't be used, or has a passphrase.
    pub fn open(&self) -> Result<JournaledKey, CopyError> {
        let key = self.store.load(&self.name, || Ok(None))?;
        let journal = self.keys.open_journal(key.public_key());
        let journal = journal.map_err(|error| CopyError::Sign(error.into()))?;
        Ok(JournaledKey { key, journal })
    }
}
