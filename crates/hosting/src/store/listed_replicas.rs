//! The replicas with a token that have had a lease. Each is a file beside the leases, so that requests need no lock.
//!
//! Unlike the roster, this list never drops a replica for being silent: that is the machine that may have missed a
//! stop.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use uuid::Uuid;

use super::leases::{create_dir, list};
use crate::protocol::leases::ListedReplica;
use althing::internal::files;
use althing::internal::side_files::{self, LEASES, RESTORE};

const PREFIX: &str = "replica-v1.";
const MAX_BYTES: u64 = 2 << 20;
const MAX_REPLICAS: usize = 10_000;

fn path(dir: &Path, id: Uuid) -> PathBuf {
    LEASES.path(dir).join(format!("{PREFIX}{id}"))
}

fn ids(dir: &Path) -> io::Result<Vec<Uuid>> {
    let names = list(&LEASES.path(dir))?;
    let ids = names
        .iter()
        .filter_map(|name| name.strip_prefix(PREFIX)?.parse().ok());
    Ok(ids.collect())
}

/// A damaged file reads as a replica that has reported nothing.
pub(crate) fn get(dir: &Path, id: Uuid) -> io::Result<Option<ListedReplica>> {
    let text = side_files::read(&path(dir, id), MAX_BYTES, RESTORE)?;
    Ok(text.map(|text| serde_json::from_str(&text).unwrap_or_default()))
}

pub(crate) fn load(dir: &Path) -> io::Result<BTreeMap<Uuid, ListedReplica>> {
    let mut all = BTreeMap::new();
    for id in ids(dir)? {
        all.extend(get(dir, id)?.map(|replica| (id, replica)));
    }
    Ok(all)
}

/// Changes a replica's entry, and adds it if it is new.
pub(crate) fn update(
    dir: &Path,
    id: Uuid,
    change: impl FnOnce(&mut ListedReplica),
) -> io::Result<()> {
    let known = get(dir, id)?;
    if known.is_none() && ids(dir)?.len() >= MAX_REPLICAS {
        return Err(io::Error::other(
            "this installation lists too many replicas; run `althing leases`",
        ));
    }

    let mut replica = known.clone().unwrap_or_default();
    change(&mut replica);
    if known.as_ref() == Some(&replica) {
        return Ok(());
    }
    create_dir(&LEASES.path(dir))?;
    side_files::write(
        &path(dir, id),
        0o600,
        &serde_json::to_vec(&replica)?,
        MAX_BYTES,
    )
}

pub(crate) fn remove(dir: &Path, id: Uuid) -> io::Result<()> {
    files::remove_if_there(&path(dir, id))
}
