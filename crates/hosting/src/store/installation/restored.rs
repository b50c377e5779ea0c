//! The stored state of the wait after a restore. [`awaited`] decides when it ends.
//!
//! The fault [`Restored`](Fault::Restored) makes grants unavailable, and the file [`RESTORED`] holds the facts that
//! [`awaited`] needs. The file is checked first, so an installation that was not restored never lists its directory for
//! this.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::guards;
use super::roster::{Roster, Tokens};
use crate::error::CopyError;
use crate::history::{Seen, SeenHash, contains};
use crate::keyring;
use crate::local_error::LocalError;
use crate::protocol::facts::Facts;
use crate::protocol::restore::{Awaited, Heard, WaitFacts, awaited, failover_advice};
use crate::store::place::{Lock, check_room};
use crate::time::seconds;
use althing::authorization::{Fault, Installation, PinnedHead, PinnedHeads, Role};
use althing::internal::side_files::{CONFIRMING_LOCK, RESTORED};
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::storage::{FileStore, LedgerFiles, LockTimeout};
use althing::{KeyStore, LedgerError, NodeId, State, Timestamp};

/// A wait that has not ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Wait {
    /// The backup's term.
    term: u64,
    /// The furthest point beyond the backup that a journal or a pinned head showed.
    seen: Option<Seen>,
    /// The replicas that the backup knows, by their keys in the roster. The roster itself forgets silent ones.
    pub(crate) replicas: Vec<(String, Option<NodeId>)>,
    /// On a replica: the date of the host's signature in the last sync.
    host_signed_at: Option<u64>,
    /// The fault's current description.
    description: String,
}

impl Wait {
    pub(crate) fn load(dir: &Path) -> io::Result<Option<Self>> {
        if is_waiting(dir) {
            return RESTORED.load(dir);
        }
        Ok(None)
    }

    /// Returns whether a host has been elected since the backup.
    pub(crate) fn spans_election(&self, state: &State) -> bool {
        state.term != self.term
    }

    /// The furthest point that the installation has seen, if `view` does not contain it.
    pub(crate) fn missing(&self, view: &LedgerView, dir: &Path) -> Option<Seen> {
        self.seen.filter(|seen| !seen.is_in(view, dir))
    }

    pub(crate) fn awaited(&self, heard: Heard, view: &LedgerView, dir: &Path) -> Vec<Awaited> {
        let missing = self.missing(view, dir).map(|seen| seen.entries);
        awaited(WaitFacts { missing, heard })
    }

    /// Updates the fault's description to list what is awaited.
    pub(crate) fn describe(
        &self,
        awaited: &[Awaited],
        view: &LedgerView,
        dir: &Path,
    ) -> io::Result<()> {
        let mut description = description(awaited);
        if self.spans_election(&view.state)
            && let Some(advice) = failover_advice(awaited)
        {
            description = format!("{description}; {advice}");
        }
        if description == self.description {
            return Ok(());
        }
        Self::update(dir, |wait| {
            Installation::at(dir).report(Fault::Restored, &view.tree_head(), &description);
            wait.description = description;
        })
    }

    /// Changes the stored wait, if there is one. The lock prevents bringing back a wait that another process has just
    /// ended.
    fn update(dir: &Path, change: impl FnOnce(&mut Self)) -> io::Result<()> {
        let _lock = Lock::side_files(dir)?;
        let Some(mut wait) = Self::load(dir)? else {
            return Ok(());
        };
        change(&mut wait);
        RESTORED.store(dir, &wait)
    }
}

/// Returns whether the installation in `dir` was restored and is still waiting.
pub(crate) fn is_waiting(dir: &Path) -> bool {
    // The file alone has no effect: a cluster node that has caught up clears only the fault.
    RESTORED.exists(dir) && Installation::at(dir).has(Fault::Restored)
}

/// The furthest point that a waiting installation has seen, if `view` does not contain it.
pub(crate) fn missing(dir: &Path, view: &LedgerView) -> io::Result<Option<Seen>> {
    Ok(Wait::load(dir)?.and_then(|wait| wait.missing(view, dir)))
}

/// On a restored replica, notes a sync up to a checkpoint dated `signed_at`, and ends the wait if nothing else is
/// awaited. Fails while the wait goes on.
pub(crate) fn hear_from_host(
    dir: &Path,
    view: &LedgerView,
    signed_at: u64,
) -> Result<(), CopyError> {
    let Some(wait) = Wait::load(dir)? else {
        return Ok(());
    };
    let heard = Heard::Host {
        previous: wait.host_signed_at,
        latest: signed_at,
    };
    let awaited = wait.awaited(heard, view, dir);
    if awaited.is_empty() {
        return Ok(end(dir)?);
    }
    if wait.host_signed_at != Some(signed_at) {
        Wait::update(dir, |wait| wait.host_signed_at = Some(signed_at))?;
    }
    wait.describe(&awaited, view, dir)?;
    Err(still_waiting(&awaited))
}

/// Forgets the date of the host's last signature, when a replica turns to another server. That server's signature could
/// be later than the last one and still be old.
pub(crate) fn forget_signature(dir: &Path) -> io::Result<()> {
    if !is_waiting(dir) {
        return Ok(());
    }
    Wait::update(dir, |wait| wait.host_signed_at = None)
}

pub(crate) fn end(dir: &Path) -> io::Result<()> {
    let _lock = Lock::side_files(dir)?;
    Installation::at(dir).clear(Fault::Restored);
    RESTORED.remove(dir)
}

pub(crate) fn still_waiting(awaited: &[Awaited]) -> CopyError {
    let waiting = description(awaited);
    LocalError::Restored { waiting }.into()
}

fn description(awaited: &[Awaited]) -> String {
    let all: Vec<_> = awaited.iter().map(ToString::to_string).collect();
    format!("waiting for {}", all.join("; "))
}

/// What a restored installation has to catch up on.
#[derive(Debug, Default)]
pub struct Restoration {
    /// The names of the peers that have to report. It is empty for a host without replicas.
    pub peers: Vec<String>,
    /// The number of entries that this machine has signed or seen, if the backup lacks some of them.
    pub seen: Option<u64>,
    /// True if the installation continues from a final backup, and so need not wait.
    pub is_move: bool,
}

/// Marks the installation in `dir` as restored. `pinned` is a head that this machine has seen and `view` lacks. With
/// `is_move`, the operator asserts that this is a final backup, from which no installation has been started yet.
pub fn mark_restored(
    dir: &Path,
    view: &LedgerView,
    keys: &KeyStore,
    pinned: Option<&PinnedHead>,
    is_move: bool,
    now: Timestamp,
) -> Result<Restoration, CopyError> {
    let local = Installation::at(dir);
    if is_move && !local.has(Fault::Moved) {
        return Err(LocalError::BackupNotFinal.into());
    }
    let restoration = begin_wait(dir, view, keys, pinned, is_move, now)?;
    // Clear this last, so that a crash never leaves the installation enabled without its wait.
    local.clear(Fault::Moved);
    Ok(restoration)
}

/// Checks that the installation in `dir` is disabled, and could go on without a wait. `pinned` is as for
/// [`mark_restored`].
pub fn check_can_cancel_move(
    dir: &Path,
    view: &LedgerView,
    keys: &KeyStore,
    pinned: Option<&PinnedHead>,
) -> Result<(), CopyError> {
    if !Installation::at(dir).has(Fault::Moved) {
        return Err(LocalError::NoMoveToCancel.into());
    }

    let has_gone_on = pinned.is_some() || guards::signed_beyond(keys, view).is_some();
    if has_gone_on || is_waiting(dir) {
        return Err(LocalError::MayLackEntries.into());
    }
    Ok(())
}

fn begin_wait(
    dir: &Path,
    view: &LedgerView,
    keys: &KeyStore,
    pinned: Option<&PinnedHead>,
    is_move: bool,
    now: Timestamp,
) -> Result<Restoration, CopyError> {
    // Removing the lock file gives the installation a new identity, because it can't account for the leases that the
    // backup lacks.
    CONFIRMING_LOCK.remove(dir)?;

    let local = Installation::at(dir);
    let role = local.role();
    let signed = match role {
        Role::Host | Role::Replica => guards::signed_beyond(keys, view),
        _ => None,
    };
    let signed = signed.map(|(head, _)| Seen {
        term: head.origin.term,
        entries: head.tree.size,
        hash: SeenHash::MerkleRoot(head.tree.root),
    });
    let pinned = pinned.map(|pinned| Seen {
        term: pinned.term,
        entries: pinned.seq,
        hash: SeenHash::LastEntry(pinned.hash),
    });

    // The backup may have been made during an earlier wait.
    let earlier = Wait::load(dir)?;
    let carried = earlier.as_ref().and_then(|wait| wait.missing(view, dir));
    let all = [signed, pinned, carried].into_iter().flatten();
    let seen = all.max_by_key(|seen| (seen.term, seen.entries));
    // Later entries show that the backup has been used before, whatever the operator says.
    if is_move && seen.is_none() && earlier.is_none() {
        return Ok(Restoration {
            is_move,
            ..Restoration::default()
        });
    }

    let restoration = Restoration {
        is_move: false,
        peers: peers(dir, &view.state, now),
        seen: seen.map(|seen| seen.entries),
    };
    let is_alone = restoration.peers.is_empty() && seen.is_none();
    // A copy follows no host, so nothing could end its wait.
    if is_alone || role == Role::Copy {
        return Ok(restoration);
    }

    let mut awaited = Vec::from_iter(restoration.seen.map(Awaited::Entries));
    awaited.extend(restoration.peers.iter().cloned().map(Awaited::SilentPeer));
    let roster = Roster::load(dir);
    let replicas = roster.current(&view.state);
    let wait = Wait {
        term: earlier.map_or(view.state.term, |wait| wait.term),
        seen,
        replicas: replicas.map(|(key, node)| (key.clone(), node)).collect(),
        host_signed_at: None,
        description: description(&awaited),
    };

    let _lock = Lock::side_files(dir)?;
    RESTORED.store(dir, &wait)?;
    local.report(Fault::Restored, &view.tree_head(), &wait.description);
    Ok(restoration)
}

/// Disables the installation in `dir` for its final backup, and waits for a write that is under way.
pub fn mark_moved(dir: &Path, view: &LedgerView, wait: LockTimeout) -> Result<(), CopyError> {
    // A fault that can't be stored would count only in this process.
    check_room(dir)?;
    Installation::at(dir).report(Fault::Moved, &view.tree_head(), "");
    // Taking the write lock waits for a write that is under way.
    FileStore::open(dir, wait).map_err(LedgerError::from)?;
    Ok(())
}

/// Ends the wait at the operator's request, and lets the installation continue from `view` although it has signed or
/// seen other entries. A host without replicas may do this even if it is not marked as restored.
pub fn discard_history(
    dir: &Path,
    view: &LedgerView,
    keys: Option<&KeyStore>,
    heads: Option<&PinnedHeads>,
    now: Timestamp,
) -> Result<(), CopyError> {
    let local = Installation::at(dir);
    let peers = peers(dir, &view.state, now);
    if !peers.is_empty() && !local.has(Fault::Restored) {
        return Err(LocalError::NotWaiting { peers }.into());
    }

    // A cluster decides nothing twice, so its node gets the same entries back.
    if let Some(keys) = keys
        && local.role() != Role::ClusterNode
    {
        discard_signed(dir, view, keys, now)?;
    }
    if let Some(heads) = heads {
        heads.forget(dir, Some(view.state.ledger))?;
    }
    local.clear(Fault::HostBehind);
    Ok(end(dir)?)
}

/// Has the journals forget the checkpoints that `view` does not continue.
fn discard_signed(
    dir: &Path,
    view: &LedgerView,
    keys: &KeyStore,
    now: Timestamp,
) -> Result<(), CopyError> {
    let ledger = view.state.ledger;
    for key in keyring::public_keys(keys) {
        let mut journal = keys.open_journal(&key).map_err(SignError::from)?;
        let signed = journal.last_signed_tree(ledger).map_err(SignError::from)?;
        if let Some((_, tree)) = signed
            && !contains(view, &LedgerFiles::of_dir(dir), tree)?
        {
            let name = format!("discarded-{}.jsonl", seconds(now));
            let aside = keys.journal_path(&key).with_extension(name);
            let discarded = journal.discard_tree_heads(ledger, &aside);
            discarded.map_err(SignError::from)?;
        }
    }
    Ok(())
}

fn peers(dir: &Path, state: &State, now: Timestamp) -> Vec<String> {
    match Installation::at(dir).role() {
        Role::Host => {
            let roster = Roster::load(dir);
            let others = roster.current(state);
            let tokens = Tokens::load(dir);
            let others = others
                .filter(|(key, member)| tokens.is_awaited(key, *member, Facts::new(state, now)));
            others.map(|(key, _)| roster.name_of(key, state)).collect()
        }
        Role::Replica => vec!["the host".to_owned()],
        Role::ClusterNode => vec!["a quorum of the cluster".to_owned()],
        _ => Vec::new(),
    }
}
