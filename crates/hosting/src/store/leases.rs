//! The files of the leases: which enforcement points work under this installation, and how each ended.
//!
//! `leases/ID.open` is written at the start and touched at each renewal. `leases/ID.ended` is written at the end and
//! overrides it, so a late renewal needs no lock. Both stay until the stop is recorded and counted, which makes the
//! directory the spool as well.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use uuid::Uuid;

use crate::protocol::leases::{Lease, Point, Stored};
use crate::time::{age, touch};
use althing::Timestamp;
use althing::side_files::LEASES;
use althing::storage::files;

/// How often a point renews its lease.
pub const RENEWAL: Duration = Duration::from_secs(5);

/// The silence after which a point is lost.
const LOST_AFTER: Duration = Duration::from_secs(20);

/// The most leases of one installation. Their files must fit in a directory listing.
pub(crate) const MAX_LEASES: usize = 40_000;

const MAX_BYTES: u64 = 64 << 10;

fn path(dir: &Path, id: Uuid, state: &str) -> PathBuf {
    LEASES.path(dir).join(format!("{id}.{state}"))
}

/// An empty file is what a power cut leaves of a gate's lease, which is written without fsync.
fn read(path: &Path) -> io::Result<Option<Lease>> {
    let text = files::read_if_there(path, MAX_BYTES)?.filter(|text| !text.is_empty());
    let parsed = text.map(|text| serde_json::from_str(&text)).transpose();
    parsed.map_err(|_| {
        let message = format!("{} is damaged; remove it", path.display());
        io::Error::new(io::ErrorKind::InvalidData, message)
    })
}

/// The lease as it was last stored while it was open.
pub(crate) fn known(dir: &Path, id: Uuid) -> Option<Lease> {
    read(&path(dir, id, "open")).ok()?
}

/// Stores a start, a renewal or an end. The first end counts.
pub(crate) fn store(dir: &Path, lease: &Lease, known: Option<&Lease>) -> io::Result<()> {
    let (open, ended) = (path(dir, lease.id, "open"), path(dir, lease.id, "ended"));
    if files::exists(&ended)? {
        return Ok(());
    }
    let target = if lease.end.is_some() { ended } else { open };
    if known != Some(lease) {
        write(&target, lease)?;
    }
    touch(&files::open(&target)?)
}

/// Ends a lost lease on the operator's word. A renewal overwrites this, since the point was alive after all.
pub(crate) fn clear(dir: &Path, lease: Lease, now: Timestamp) -> io::Result<()> {
    let lease = lease.ended(now, "cleared", false);
    write(&path(dir, lease.id, "open"), &lease)
}

fn write(path: &Path, lease: &Lease) -> io::Result<()> {
    let bytes = serde_json::to_vec(lease)?;
    if bytes.len() as u64 > MAX_BYTES {
        let message = "expected a lease of at most 64 KiB";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    create_dir(files::parent_of(path))?;
    if lease.point == Point::Gate && lease.end.is_none() {
        // A server may open thousands at once, and a crash ends them all anyway.
        let new = path.with_extension("tmp");
        files::remove_if_there(&new)?;
        files::create_new(&new, 0o600)?.write_all(&bytes)?;
        return files::rename(&new, path);
    }
    files::replace(path, 0o600, &bytes)
}

pub(crate) fn create_dir(path: &Path) -> io::Result<()> {
    match files::create_dir(path, 0o700) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created.and_then(|()| files::sync_dir(files::parent_of(path))),
    }
}

/// The names in a directory that may not exist yet.
pub(crate) fn list(path: &Path) -> io::Result<Vec<String>> {
    match files::list(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        names => names,
    }
}

/// All leases. One that can't be read is an error, because its point may be running.
pub(crate) fn load(dir: &Path, now: Timestamp) -> io::Result<Vec<Stored>> {
    let names = list(&LEASES.path(dir))?;
    let ids = names
        .iter()
        .filter_map(|name| name.split_once('.')?.0.parse().ok());
    let mut all = Vec::new();
    for id in ids.collect::<BTreeSet<Uuid>>() {
        let open = path(dir, id, "open");
        let Some(mut lease) = read(&path(dir, id, "ended"))
            .transpose()
            .or_else(|| read(&open).transpose())
            .transpose()?
        else {
            continue;
        };
        let silence = age(&open).filter(|age| lease.end.is_none() && *age > LOST_AFTER);
        // Nothing passes a gate whose server is gone.
        if let Some(silence) = silence.filter(|_| lease.point == Point::Gate) {
            let micros = i64::try_from((silence - RENEWAL).as_micros()).unwrap_or(0);
            lease = lease.ended(crate::time::shifted(now, -micros), "idle", false);
        }
        let is_lost = silence.is_some() && lease.end.is_none();
        all.push(Stored { lease, is_lost });
    }
    Ok(all)
}

pub(crate) fn remove(dir: &Path, id: Uuid) -> io::Result<()> {
    // In this order, so that a crash can't reopen it.
    files::remove_if_there(&path(dir, id, "open"))?;
    files::remove_if_there(&path(dir, id, "ended"))
}
