//! Machine keys that a server makes and holds for a member who has only a browser.

use std::io;

use althing::internal::files;
use althing::{KeyAlgorithm, KeyStore, NodeId, PublicKey, SigningKey, State};

/// Distinguishes these keys from those that people created, which are never deleted.
const PREFIX: &str = "hosted-";

pub(crate) fn create(keys: &KeyStore) -> io::Result<PublicKey> {
    let key = SigningKey::generate(KeyAlgorithm::MlDsa44).map_err(io::Error::other)?;
    let name = format!("{PREFIX}{}", key.public_key().fingerprint().short());
    Ok(keys
        .machine_keys()
        .import(&name, &key, None)
        .map_err(io::Error::other)?
        .key)
}

/// Deletes this group's hosted keys, except those of the members in `kept`. A server that accumulated enough members'
/// keys could elect a host on its own.
pub(crate) fn prune(keys: &KeyStore, state: &State, kept: &[NodeId]) -> io::Result<()> {
    let store = keys.machine_keys();
    for stored in store.list().map_err(io::Error::other)? {
        let key = &stored.export.key;
        let mut members = kept.iter().filter_map(|node| state.members.get(*node));
        if stored.name.starts_with(PREFIX)
            && state.members.knows_key(key)
            && !members.any(|member| member.machine_key.as_ref() == Some(key))
        {
            for suffix in ["pem", "pub.json"] {
                files::remove_if_there(&store.dir().join(format!("{}.{suffix}", stored.name)))?;
            }
        }
    }
    Ok(())
}
