//! A ledger directory's role in the group: the host that it follows, whether it is in a cluster, and its stored
//! checkpoints. The locks between the processes that share the directory are here too.

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::io;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::threads;
use althing::authorization::Installation;
use althing::internal::authorization::host_signature;
use althing::internal::files;
use althing::internal::quorum::is_attested;
use althing::internal::side_files::{
    self, CHECKPOINT, CLUSTER, HOST, NODE_KEYS, NODE_SOCKET, SideFile,
};
use althing::internal::stalls::TimedWrite;
use althing::{Checkpoint, State, Timestamp};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FollowedHost {
    url: String,
}

/// The address that the replica in `dir` follows; `None` if it is not a replica.
///
/// # Errors
/// If the file that says so can't be read.
pub fn followed_host(dir: &Path) -> io::Result<Option<String>> {
    let host = HOST.load::<FollowedHost>(dir)?;
    Ok(host.filter(|_| !CLUSTER.exists(dir)).map(|host| host.url))
}

/// Makes `dir` a replica of the server at `followed`, or with `None` the host's directory. Only a join, a failover and
/// a resume call this.
pub(crate) fn change_role(dir: &Path, followed: Option<&str>) -> io::Result<()> {
    leave_cluster(dir)?;
    match followed {
        Some(url) => HOST.store(
            dir,
            &FollowedHost {
                url: url.to_owned(),
            },
        ),
        None => {
            Installation::at(dir).mark_host();
            HOST.remove(dir)
        }
    }
}

/// Returns whether a cluster node runs in `dir`.
#[must_use]
pub fn is_node_running(dir: &Path) -> bool {
    UnixStream::connect(NODE_SOCKET.path(dir)).is_ok()
}

/// Gives the cluster node in `dir` its keys. It is a link and not a copy, because two journals would let a key
/// contradict itself.
pub fn link_node_keys(dir: &Path, keys: &Path) -> io::Result<()> {
    let link = NODE_KEYS.path(dir);
    let keys = keys.canonicalize()?;
    if link.canonicalize().is_ok_and(|found| found == keys) {
        return Ok(());
    }
    if link.is_symlink() {
        std::fs::remove_file(&link)?;
    }
    std::os::unix::fs::symlink(keys, &link)
}

/// Fails if `dir` has no room for a decision of its cluster. A node exits on any failed write, without saying why.
pub fn check_room(dir: &Path) -> io::Result<()> {
    let probe = dir.join("room.tmp");
    files::replace(&probe, 0o600, &vec![0; 256 << 10])?;
    files::remove_if_there(&probe)
}

/// Takes `dir` out of its cluster, if it is in one. Its node notices, exits and releases the ledger's write lock.
pub(crate) fn leave_cluster(dir: &Path) -> io::Result<()> {
    if !CLUSTER.exists(dir) {
        return Ok(());
    }
    // Mark it as a copy first, or without the cluster's file it would be mistaken for the host's directory.
    Installation::at(dir).mark_copy()?;
    CLUSTER.remove(dir)?;
    let has_exited = || (!is_node_running(dir)).then_some(());
    threads::retry(
        Duration::from_secs(10),
        Duration::from_millis(20),
        has_exited,
    );
    Ok(())
}

pub(crate) fn is_same_url(one: &str, other: &str) -> bool {
    one.trim_end_matches('/') == other.trim_end_matches('/')
}

/// The last checkpoint of the host that is stored in `dir`.
#[must_use]
pub fn known_checkpoint(dir: &Path) -> Option<Checkpoint> {
    checkpoint(dir, CHECKPOINT)
}

/// Returns whether `shown` lacks a cluster's attestations, although the stored checkpoint of the same term has them.
/// Once a cluster has taken over, the signature of the member whom the ledger still names as host is not enough.
pub(crate) fn lacks_attestations(dir: &Path, shown: &Checkpoint, state: &State) -> bool {
    known_checkpoint(dir).is_some_and(|known| {
        known.head().origin == shown.head().origin
            && is_attested(&known, state)
            && !is_attested(shown, state)
    })
}

/// When the host signed the stored checkpoint.
pub(crate) fn last_signed(dir: &Path, state: &State) -> Option<Timestamp> {
    let signed = host_signature(&known_checkpoint(dir)?, state)?;
    Timestamp::from_micros(signed.posix_seconds.checked_mul(1_000_000)?)
}

pub(crate) fn checkpoint(dir: &Path, file: SideFile) -> Option<Checkpoint> {
    Checkpoint::parse(file.read(dir).ok()??.as_bytes()).ok()
}

/// How long to wait for a lock. Its holder needs it for milliseconds, unless the disk is slow.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// How long to wait for a lock whose last wait has timed out. Its holder is probably paused, and one command takes the
/// lock many times.
const STUCK_LOCK_TIMEOUT: Duration = Duration::from_millis(100);

/// The locks whose last wait in this process has timed out.
static STUCK_LOCKS: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// An exclusive lock between the processes that share a ledger directory.
pub(crate) struct Lock(File);

impl Lock {
    /// Guards a read-modify-write of the side files. It is never held during a request.
    pub(crate) fn side_files(dir: &Path) -> io::Result<Self> {
        Self::acquire(dir, side_files::REPLICA_LOCK)
    }

    /// Guards the directory in which another history is assembled.
    pub(crate) fn staging(dir: &Path) -> io::Result<Self> {
        Self::acquire(dir, side_files::STAGING_LOCK)
    }

    /// Takes the lock without waiting. Returns `None` if it is already held.
    pub(crate) fn attempt(dir: &Path, file: SideFile) -> io::Result<Option<Self>> {
        let _timed = TimedWrite::begin();
        let file = files::open_lock(&file.path(dir), 0o600)?;
        match file.try_lock().map_err(io::Error::from) {
            Ok(()) => Ok(Some(Self(file))),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Publishes one bit to other processes, as the length of the lock file.
    pub(crate) fn mark(&self, is_marked: bool) {
        let _timed = TimedWrite::begin();
        let length = u64::from(is_marked);
        if self.0.metadata().is_ok_and(|found| found.len() != length) {
            // The holder tries again with its next step.
            let _ = self.0.set_len(length);
        }
    }

    /// Returns what the last holder has [marked](Self::mark).
    pub(crate) fn is_marked(dir: &Path, file: SideFile) -> bool {
        file.path(dir).metadata().is_ok_and(|found| found.len() > 0)
    }

    /// Shows other processes that the holder is still running.
    pub(crate) fn touch(&self) {
        let _timed = TimedWrite::begin();
        // If this fails, other processes assume that the holder is paused, and do its work too.
        let _ = crate::time::touch(&self.0);
    }

    /// Withdraws the last [touch](Self::touch), which may be that of an earlier holder.
    pub(crate) fn untouch(&self) {
        let _timed = TimedWrite::begin();
        // If this fails, the touch expires by itself.
        let _ = self.0.set_modified(UNIX_EPOCH);
    }

    /// Returns whether the lock is held, and has been touched within `limit`. A holder that has exited leaves its last
    /// touch behind, so the time alone proves nothing.
    pub(crate) fn is_active(dir: &Path, file: SideFile, limit: Duration) -> bool {
        let Ok(file) = files::open(&file.path(dir)) else {
            return false;
        };
        let touched = file.metadata().and_then(|found| found.modified());
        if !touched.is_ok_and(|touched| touched.elapsed().is_ok_and(|age| age < limit)) {
            return false;
        }

        // As a `Lock`, the file is released again if this attempt takes it.
        let probe = Self(file);
        matches!(probe.0.try_lock_shared(), Err(TryLockError::WouldBlock))
    }

    fn acquire(dir: &Path, file: SideFile) -> io::Result<Self> {
        let path = file.path(dir);
        let timeout = match STUCK_LOCKS.lock().contains(&path) {
            true => STUCK_LOCK_TIMEOUT,
            false => LOCK_TIMEOUT,
        };

        let attempt = || Self::attempt(dir, file).transpose();
        if let Some(outcome) = threads::retry(timeout, Duration::from_millis(2), attempt) {
            STUCK_LOCKS.lock().remove(&path);
            return outcome;
        }

        let message = format!("another process holds {}", path.display());
        STUCK_LOCKS.lock().insert(path);
        Err(io::Error::new(io::ErrorKind::WouldBlock, message))
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough: a child process that is just being started shares the descriptor.
        let _ = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    use althing::internal::side_files::PEERS_LOCK;

    use super::*;

    #[test]
    fn a_lock_is_active_only_while_the_holder_that_touched_it_has_it() {
        let dir = tempfile::tempdir().unwrap();
        let is_active = || Lock::is_active(dir.path(), PEERS_LOCK, Duration::from_secs(3_600));
        let take = || Lock::attempt(dir.path(), PEERS_LOCK).unwrap().unwrap();
        assert!(!is_active());

        let first = take();
        first.touch();
        assert!(is_active());
        drop(first);
        assert!(!is_active());

        let second = take();
        second.untouch();
        assert!(!is_active());
        second.touch();
        assert!(is_active());
    }
}
