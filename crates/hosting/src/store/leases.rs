//! The files of the leases: which enforcement points work under this installation, and how each ended.
//!
//! `leases/ID.open` is written at the start and touched at each renewal. `leases/ID.ended` is written at the end and
//! overrides it, so a late renewal needs no lock. Both stay until the stop is recorded and counted, which makes the
//! directory the spool as well. The last lease of each piece of work stays longer, as evidence of what runs here.
//!
//! An expiry is worked out when the leases are read, and never written, so that the next renewal undoes it. After
//! sleep or a step of the clock every lease looks silent, so its file also says how the clock was set.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::protocol::leases::{
    CLEARED, KILLED, LOST_AFTER, Lease, LeaseNotes, LeaseToken, Point, Stored,
};
use crate::time::{ClockSetting, difference};
use althing::internal::files;
use althing::internal::side_files::{self, LEASES, PYTHON_YES, SERVER_LOCK};
use althing::{Seconds, Timestamp};

/// How often a point renews its lease.
pub const RENEWAL: Duration = Duration::from_secs(5);

/// The maximum number of leases of one installation. Their files must fit in a directory listing.
pub(crate) const MAX_LEASES: usize = 40_000;

/// How long the renewal file of a set of leases is kept. It is longer than any stop counts a lease.
const SET_RETENTION: Seconds = Seconds::days(31);
const MAX_BYTES: u64 = 64 << 10;

/// The content of a lease's file. Earlier releases ignore `clock` and `notes`, and don't write them.
#[derive(Serialize, Deserialize)]
pub(crate) struct LeaseFile {
    #[serde(flatten)]
    pub(crate) lease: Lease,
    clock: Option<ClockSetting>,
    #[serde(default)]
    notes: LeaseNotes,
}

fn path(dir: &Path, id: Uuid, state: &str) -> PathBuf {
    LEASES.path(dir).join(format!("{id}.{state}"))
}

/// Reads a lease. An empty file counts as none: a power cut can leave one of a gate's lease, which is written without
/// fsync.
fn read(path: &Path) -> io::Result<Option<LeaseFile>> {
    let advice = "make sure that its process has ended, and then move the file aside";
    let text = side_files::read(path, MAX_BYTES, advice)?.filter(|text| !text.is_empty());
    let parsed = text.map(|text| serde_json::from_str(&text)).transpose();
    parsed.map_err(|_| side_files::damaged(path, advice))
}

/// The lease as it was last stored while it was open.
pub(crate) fn known(dir: &Path, id: Uuid) -> Option<LeaseFile> {
    read(&path(dir, id, "open")).ok()?
}

/// When an open lease was last renewed.
pub(crate) fn renewed_at(dir: &Path, id: Uuid) -> Option<Timestamp> {
    touched_at(&path(dir, id, "open"))
}

fn touched_at(path: &Path) -> Option<Timestamp> {
    let modified = path.symlink_metadata().ok()?.modified().ok()?;
    let micros = modified.duration_since(UNIX_EPOCH).ok()?.as_micros();
    Timestamp::from_micros(micros.try_into().ok()?)
}

/// Stores a start, a renewal or an end, as of `at`. The first end counts, but a renewal overwrites one that was only
/// inferred, since the point was alive after all. `token` is the one that the lease depends on.
pub(crate) fn store(
    dir: &Path,
    lease: &Lease,
    known: Option<&LeaseFile>,
    token: Option<&LeaseToken>,
    at: Timestamp,
) -> io::Result<()> {
    if lease.is_recorded_call() {
        return store_calls(dir, lease).map(drop);
    }
    let ended = path(dir, lease.id, "ended");
    if files::exists(&ended)? {
        return Ok(());
    }

    let target = match &lease.end {
        Some(end) if !end.is_inferred() => ended,
        Some(_) if known.is_some_and(|known| known.lease.end.is_some()) => return Ok(()),
        _ => path(dir, lease.id, "open"),
    };
    let mut notes = known.map(|known| known.notes.clone()).unwrap_or_default();
    notes.is_past = false;
    notes.is_resolved &= lease.end.is_some();
    let new_token = token.filter(|token| !notes.has_token(&token.id));
    notes.token = new_token.cloned().or(notes.token);
    let file = LeaseFile {
        lease: lease.clone(),
        clock: Some(ClockSetting::current()),
        notes,
    };
    if known.is_none_or(|known| known.lease != *lease) {
        return write(&target, &file, at);
    }
    if new_token.is_some() || known.and_then(|known| known.clock?.step_since()) != Some(0) {
        // A renewal has to succeed on a full disk. The next one tries again.
        let _ = write(&target, &file, at);
    }
    touch(&target, at)
}

/// Adds to the lease that stands for some recorded calls. Returns false if the stored one spans these already, or is
/// retracted.
pub(crate) fn store_calls(dir: &Path, calls: &Lease) -> io::Result<bool> {
    let mut lease = calls.clone();
    if let Some(LeaseFile { lease: stored, .. }) = read(&path(dir, lease.id, "ended"))? {
        lease.add_calls(&stored);
        let is_wider = lease.started_at < stored.started_at
            || lease.known_until() > stored.known_until()
            || lease.last_seen > stored.last_seen;
        let is_news = is_wider || lease.is_retracted();
        if !is_news || !stored.is_recorded_call() || stored.is_retracted() {
            return Ok(false);
        }
    }
    store_merged(dir, &lease).map(|()| true)
}

/// Retracts a lease for imported calls, if it is still stored. It is not removed, so that a server hears of this too.
pub(crate) fn retract_calls(dir: &Path, id: Uuid) -> io::Result<()> {
    amend(dir, id, |file| file.lease.retract())
}

fn touch(path: &Path, at: Timestamp) -> io::Result<()> {
    files::open(path)?.set_modified(file_time(at))
}

fn file_time(at: Timestamp) -> SystemTime {
    UNIX_EPOCH + Duration::from_micros(at.as_micros())
}

/// Renews every lease that names `set`, by touching one empty file.
pub(crate) fn renew_together(dir: &Path, set: Uuid, now: Timestamp) -> io::Result<()> {
    let file = path(dir, set, "open");
    if !files::exists(&file)? {
        // Each server process leaves one behind, which dates the end of its leases.
        for id in ids(dir)? {
            let is_old =
                renewed_at(dir, id).is_some_and(|at| at.saturating_add(SET_RETENTION) < now);
            if is_old && files::len(&path(dir, id, "open")).is_ok_and(|length| length == 0) {
                files::remove_if_there(&path(dir, id, "open"))?;
            }
        }
        create_dir(&LEASES.path(dir))?;
        files::create_new(&file, 0o600)?;
    }
    touch(&file, now)
}

/// Notes a yes to the Python package. The file is outside the leases' directory, which would mark an idle installation
/// as one that runs models.
pub(crate) fn note_python_yes(dir: &Path, now: Timestamp) -> io::Result<()> {
    files::open_lock(&PYTHON_YES.path(dir), 0o600)?.set_modified(file_time(now))
}

pub(crate) fn python_yes_at(dir: &Path) -> Option<Timestamp> {
    touched_at(&PYTHON_YES.path(dir))
}

/// Dates a server's lock with the server's start.
pub(crate) fn note_server_start(lock: &File, now: Timestamp) -> io::Result<()> {
    lock.set_modified(file_time(now))
}

pub(crate) fn server_started_at(dir: &Path) -> Option<Timestamp> {
    touched_at(&SERVER_LOCK.path(dir))
}

pub(crate) fn is_stored(dir: &Path, id: Uuid) -> bool {
    ["open", "ended"]
        .iter()
        .any(|state| path(dir, id, state).exists())
}

pub(crate) fn ids(dir: &Path) -> io::Result<BTreeSet<Uuid>> {
    let names = list(&LEASES.path(dir))?;
    Ok(names
        .iter()
        .filter_map(|name| name.split_once('.')?.0.parse().ok())
        .collect())
}

/// Ends a lost lease because the operator has declared it gone.
pub(crate) fn clear(dir: &Path, stored: &Stored, now: Timestamp) -> io::Result<()> {
    let mut notes = stored.notes.clone();
    notes.is_resolved = true;
    let file = LeaseFile {
        lease: stored.lease.clone().ended(now, CLEARED, false),
        clock: Some(ClockSetting::current()),
        notes,
    };
    write(&path(dir, stored.lease.id, "open"), &file, now)
}

/// Stores a lease that stands for several ended ones or calls. It is durable when this returns.
pub(crate) fn store_merged(dir: &Path, lease: &Lease) -> io::Result<()> {
    let file = LeaseFile {
        lease: lease.clone(),
        clock: None,
        notes: LeaseNotes::default(),
    };
    write(&path(dir, lease.id, "ended"), &file, lease.known_until())
}

/// Changes a lease's file without renewing the lease.
fn amend(dir: &Path, id: Uuid, change: impl FnOnce(&mut LeaseFile)) -> io::Result<()> {
    let mut target = path(dir, id, "ended");
    if !files::exists(&target)? {
        target = path(dir, id, "open");
    }
    amend_file(dir, id, &target, change)
}

fn amend_file(
    dir: &Path,
    id: Uuid,
    target: &Path,
    change: impl FnOnce(&mut LeaseFile),
) -> io::Result<()> {
    let renewed_at = renewed_at(dir, id);
    let Some(mut file) = read(target)? else {
        return Ok(());
    };
    change(&mut file);
    let renewed_at = renewed_at.unwrap_or_else(|| file.lease.known_until());
    write(target, &file, renewed_at)
}

/// Keeps an ended lease only as evidence. An expiry is now written too, so that a step of the clock can't undo it.
pub(crate) fn keep_as_past(dir: &Path, lease: &Lease, is_followed: bool) -> io::Result<()> {
    amend(dir, lease.id, |file| {
        file.lease.clone_from(lease);
        // An earlier release would record its start and end again.
        file.lease.is_recorded = false;
        file.notes.is_past = true;
        file.notes.is_resolved |= is_followed;
    })
}

/// Gives both files of a lease its context. The one that is loaded comes last, so that a failure leads to a repeat.
pub(crate) fn replace_context(dir: &Path, lease: &Lease) -> io::Result<()> {
    for state in ["open", "ended"] {
        let target = path(dir, lease.id, state);
        amend_file(dir, lease.id, &target, |file| {
            file.lease.context.clone_from(&lease.context);
        })?;
    }
    Ok(())
}

pub(crate) fn note_first_use(dir: &Path, id: Uuid, at: Timestamp) -> io::Result<()> {
    amend(dir, id, |file| file.notes.first_use = Some(at))
}

/// Ends the outage of a lease, because its work has started again or the operator no longer needs it.
pub(crate) fn resolve(dir: &Path, id: Uuid) -> io::Result<()> {
    amend(dir, id, |file| file.notes.is_resolved = true)
}

/// The running leases that need a token. It takes a directory, because a token must be revocable without a ledger.
pub fn leases_of_token(dir: &Path, token: &str, now: Timestamp) -> io::Result<Vec<Lease>> {
    let mut leases = load(dir, now)?;
    leases.retain(|Stored { lease, notes, .. }| {
        // A gate's lease has its client's id in place of a machine.
        let is_gate = lease.point == Point::Gate && lease.machine == token;
        lease.end.is_none() && (is_gate || notes.has_token(token))
    });
    Ok(leases.into_iter().map(|stored| stored.lease).collect())
}

/// Notes that a lease's token has been revoked. Its holder can no longer say so.
pub fn note_revoked_token(dir: &Path, lease: &Lease, now: Timestamp) -> io::Result<()> {
    amend(dir, lease.id, |file| {
        if let Some(token) = &mut file.notes.token {
            token.revoked_at = Some(now);
        }
    })
}

/// The file is dated before it gets its name. Otherwise a reader could see the file system's time, and take a running
/// lease for an expired one, or a lost one for renewed.
fn write(path: &Path, file: &LeaseFile, renewed_at: Timestamp) -> io::Result<()> {
    let lease = &file.lease;
    let bytes = serde_json::to_vec(file)?;
    if bytes.len() as u64 > MAX_BYTES {
        let message = "expected a lease of at most 64 KiB";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    create_dir(files::parent_of(path))?;
    if lease.point == Point::Gate && lease.end.is_none() {
        // A server may open thousands at once, and a crash ends them all anyway.
        let new = path.with_extension("tmp");
        files::remove_if_there(&new)?;
        let mut created = files::create_new(&new, 0o600)?;
        created.write_all(&bytes)?;
        created.set_modified(file_time(renewed_at))?;
        return files::rename(&new, path);
    }
    files::replace_dated(path, 0o600, &bytes, file_time(renewed_at))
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
    let mut all = Vec::new();
    for id in ids(dir)? {
        let open = path(dir, id, "open");
        let Some(LeaseFile {
            mut lease,
            clock,
            notes,
        }) = read(&path(dir, id, "ended"))
            .transpose()
            .or_else(|| read(&open).transpose())
            .transpose()?
        else {
            continue;
        };

        let mut is_lost = false;
        if lease.end.is_none() {
            let together = lease.renewed_with.and_then(|set| renewed_at(dir, set));
            let renewed_at = renewed_at(dir, id).max(together).unwrap_or(now);
            // After the clock was set back, the size of the step counts as silence.
            is_lost =
                Duration::from_micros(difference(now, renewed_at).unsigned_abs()) > LOST_AFTER;
            if renewed_at <= now || !is_lost {
                lease.last_seen = Some(renewed_at.min(now));
            } else {
                // The time of the last renewal is unknown, so no term can be counted from it.
                lease.term_ms = None;
            }
        }
        // A gate whose server is gone lets no request through, so its lost lease counts as ended.
        if is_lost && lease.point == Point::Gate {
            let at = lease.known_until().shifted(RENEWAL.as_micros() as i64);
            lease = lease.ended(at.min(now), "idle", false);
            is_lost = false;
        }

        let term_end = lease.expires_at().filter(|_| is_lost);
        if is_lost && let Some(step) = clock.and_then(ClockSetting::step_since) {
            lease.add_clock_step(step, now);
        }
        let expiry = lease.expires_at().filter(|at| is_lost && *at < now);
        if let Some(at) = expiry {
            lease = lease.ended(at, KILLED, false);
            is_lost = false;
        }
        all.push(Stored {
            lease,
            is_lost,
            is_expired: expiry.is_some(),
            term_end,
            notes,
        });
    }
    Ok(all)
}

pub(crate) fn remove(dir: &Path, id: Uuid) -> io::Result<()> {
    // Wrappers of 0.1.3 leave this file behind when they are killed.
    files::remove_if_there(&path(dir, id, "lock"))?;
    // Remove `open` before `ended`, so that a crash in between can't reopen the lease.
    files::remove_if_there(&path(dir, id, "open"))?;
    files::remove_if_there(&path(dir, id, "ended"))
}

#[cfg(test)]
mod tests {
    use std::thread;

    use serde_json::json;

    use super::*;

    /// The file system's own clock may be far from Althing's, as that of a file server can be.
    #[test]
    fn a_reader_never_sees_a_lease_with_the_time_of_the_file_system() {
        let at = Timestamp::EARLIEST.saturating_add(Seconds::DAY);
        for point in [Point::Run, Point::Gate] {
            let dir = tempfile::tempdir().unwrap();
            let dir = dir.path();
            let lease = json!({
                "id": Uuid::new_v4(), "point": point, "kind": "model", "subject": "urn:model:triage",
                "context": {}, "entry": 1, "machine": "ward", "started_at": at, "term_ms": 1_000,
            });
            let lease: Lease = serde_json::from_value(lease).unwrap();
            store(dir, &lease, None, None, at).unwrap();

            thread::scope(|scope| {
                let writer = scope.spawn(|| {
                    for _ in 0..100 {
                        store(dir, &lease, None, None, at).unwrap();
                        resolve(dir, lease.id).unwrap();
                    }
                });
                loop {
                    let found = load(dir, at).unwrap().remove(0).lease;
                    assert_eq!((found.last_seen, found.end), (Some(at), None), "{point:?}");
                    if writer.is_finished() {
                        break;
                    }
                }
            });
        }
    }
}
