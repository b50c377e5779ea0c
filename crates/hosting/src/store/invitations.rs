//! What a node needs of `invitations.json`, which the board's pages and `althing invite` write.

use std::collections::BTreeSet;
use std::path::Path;

use serde::Deserialize;

use althing::Digest;
use althing::internal::files;
use althing::internal::side_files::INVITATIONS;

#[derive(Default, Deserialize)]
struct Invitations {
    #[serde(default)]
    cancelled_keys: BTreeSet<Digest>,
}

/// The fingerprints of the keys whose invitations were cancelled. A damaged file has none, so that it can't keep the
/// group from replacing a stolen key.
pub(crate) fn cancelled_keys(dir: &Path) -> BTreeSet<Digest> {
    let stored: Option<Invitations> = INVITATIONS.load(&files::resolve(dir)).unwrap_or_default();
    stored.unwrap_or_default().cancelled_keys
}
