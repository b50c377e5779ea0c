//! Finding this member's current keys. They are looked up again when the ledger names another one, so that a running
//! process survives a key rotation.

use crate::error::CopyError;
use crate::machine_key::MachineKey;
use althing::keys::{KeyStore, SigningKey, StoredSecret};
use althing::ledger::signing::JournaledKey;
use althing::{PublicKey, State};

/// Loads the keys with which this machine may log in: its machine keys, and voting keys that have no machine key. Keys
/// with a passphrase are skipped. No journal is opened, so this works with read-only keys.
pub(crate) fn login_keys(keys: &KeyStore) -> Vec<SigningKey> {
    let mut found = Vec::new();
    for store in [keys.machine_keys(), keys.clone()] {
        for stored in store.list().unwrap_or_default() {
            if stored.secret == StoredSecret::Plain && stored.export.machine_key.is_none() {
                found.extend(store.load(&stored.name, || Ok(None)));
            }
        }
    }
    found
}

pub(crate) fn public_keys(keys: &KeyStore) -> Vec<PublicKey> {
    let stored = [keys.machine_keys().list(), keys.list()];
    let stored = stored.into_iter().flatten().flatten();
    stored.map(|stored| stored.export.key).collect()
}

/// Loads a member's current key from the store into `key`, if `key` is empty or no longer signs heads for a member.
pub(crate) fn refresh(
    key: &mut Option<JournaledKey>,
    keys: Option<&KeyStore>,
    state: &State,
) -> Result<(), CopyError> {
    if key
        .as_ref()
        .is_none_or(|key| key.head_signer(state).is_err())
        && let Some(keys) = keys
        && let Some(current) = MachineKey::of_member(keys, state)?
    {
        *key = Some(current.open()?);
    }
    Ok(())
}

/// Replaces `key` with the host's key if that is in the store, as after a failover to another member on the same
/// machine.
pub(crate) fn follow_host(
    key: &mut Option<JournaledKey>,
    keys: Option<&KeyStore>,
    state: &State,
) -> Result<(), CopyError> {
    let host = state
        .members
        .present(state.host.node)
        .and_then(|host| host.head_key());
    if let (Some(held), Some(keys), Some(host)) = (&key, keys, host)
        && held.key.public_key() != host
        && let Some(stored) = MachineKey::of(keys, host)?
    {
        *key = Some(stored.open()?);
    }
    Ok(())
}
