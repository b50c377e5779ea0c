//! An installation's local facts: its role, faults, blocks and override. Each is stored as a marker file.

use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::fault::ReportedFault;
use super::markers::{self, Marker, Note};
use super::{DroppedDecision, Fault, PendingDenial, dropped};
use crate::keys::{KeyStore, KeyStoreError, StoredKey, StoredSecret};
use crate::rules::State;
use crate::rules::action::FreezeTarget;
use crate::rules::tree_head::TreeHead;
use crate::storage::side_files;
use crate::storage::{LedgerFiles, files};
use crate::values::digest::Digest;
use crate::values::id::{ProposalId, Subject};
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};
use crate::view::clock::system_time;

/// Notes are cut to this many characters, so that they can always be read back.
const MAX_TEXT: usize = 1_000;

named_enum! {
    /// How an installation gets its entries.
    #[non_exhaustive]
    Role, "host, replica, copy or cluster-node",
    {
        /// The installation writes the ledger.
        Host = "host",
        /// The installation replicates a host's ledger.
        Replica = "replica",
        /// The ledger was copied, and is never updated.
        Copy = "copy",
        /// The installation stores the entries that a cluster decides.
        ClusterNode = "cluster-node",
    }
}

impl Role {
    /// The role of a ledger directory that holds these files.
    pub(super) fn of(names: &[String]) -> Self {
        let has = |wanted: &str| names.iter().any(|name| name == wanted);
        if has(side_files::CLUSTER.name()) {
            Self::ClusterNode
        } else if has(side_files::HOST.name()) {
            Self::Replica
        } else if names
            .iter()
            .any(|name| Marker::parse(name) == Some(Marker::Copy))
        {
            Self::Copy
        } else {
            Self::Host
        }
    }
}

/// A subject that the operator stopped on this installation.
///
/// A block that was set on a full disk has no author or reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Block {
    /// The subject; `None` if it was blocked on a full disk and has never had a grant.
    pub subject: Option<Subject>,
    /// The SHA-256 of the subject.
    pub digest: Digest,
    /// When it was blocked.
    pub since: Option<Timestamp>,
    /// Who blocked it.
    pub by: String,
    /// The operator's reason.
    pub reason: String,
}

impl Block {
    pub(super) fn of(digest: Digest, target: Option<FreezeTarget>, note: &Note) -> Self {
        Self {
            subject: match target {
                Some(FreezeTarget::Subject(subject)) => Some(subject),
                _ => None,
            },
            digest,
            since: note.at,
            by: note.by.clone(),
            reason: note.text.clone(),
        }
    }
}

pub(super) fn digest_of(subject: &Subject) -> Digest {
    Digest::of(subject.as_str().as_bytes())
}

/// The local facts of one ledger directory. They survive restarts and are never replicated. A change applies to the
/// next answer of every process that uses the directory.
#[derive(Debug, Clone)]
pub struct Installation {
    pub(super) dir: PathBuf,
}

impl Installation {
    /// The longest [override](Self::start_override).
    pub const MAX_OVERRIDE: Seconds = Seconds::days(7);

    /// The installation whose ledger is in `dir`.
    #[must_use]
    pub fn at(dir: impl AsRef<Path>) -> Self {
        let dir = files::resolve(dir.as_ref());
        Self {
            dir: std::path::absolute(&dir).unwrap_or(dir),
        }
    }

    /// The installation's role. A directory that can't be listed counts as a copy.
    #[must_use]
    pub fn role(&self) -> Role {
        markers::names(&self.dir).map_or(Role::Copy, |names| Role::of(&names))
    }

    /// Marks the ledger as a copy: its answers become stale over time, and it accepts no submissions until
    /// [`claim_host`](Self::claim_host) succeeds.
    ///
    /// # Errors
    /// If the directory can't be written to; likewise for the other methods that change it.
    pub fn mark_copy(&self) -> io::Result<()> {
        Marker::Copy.create(&self.dir, &Note::default())
    }

    /// Marks the ledger as the host's export of `entries` entries. It counts as a copy until an entry is appended.
    pub fn mark_export(&self, entries: u64) -> io::Result<()> {
        self.replace(Marker::Export(entries), &Note::default())
    }

    /// Notes that this cluster node is up to date and has its quorum.
    pub fn confirm_quorum(&self, now: Timestamp) -> io::Result<()> {
        self.replace(Marker::Quorum(now), &Note::default())
    }

    /// Returns whether `keys` holds the host's key, usable without a passphrase. If so, the ledger stops counting as
    /// a copy or an export. A replica stays a replica.
    ///
    /// # Errors
    /// If the keys can't be listed.
    pub fn claim_host(&self, state: &State, keys: &KeyStore) -> Result<bool, KeyStoreError> {
        let host = state.members.get(state.host.node);
        if let Some(wanted) = host.and_then(|host| host.head_key()) {
            let is_wanted =
                |key: &StoredKey| key.export.key == *wanted && key.secret == StoredSecret::Plain;
            if !keys.machine_keys().list()?.iter().any(is_wanted)
                && !keys.list()?.iter().any(is_wanted)
            {
                return Ok(false);
            }
        }
        self.mark_host();
        Ok(true)
    }

    /// Stops treating the ledger as a copy or an export, because this installation has become its host.
    pub fn mark_host(&self) {
        self.discard(|marker| matches!(marker, Marker::Copy | Marker::Export(_)));
    }

    /// Reports a fault. `head` is the verified head that the host signed, or the local head if the fault doesn't
    /// concern one. If the directory is read-only, the fault still counts in this process.
    pub fn report(&self, fault: Fault, head: &TreeHead, detail: &str) {
        let term = head.origin.term;
        let size = if fault.is_lag() { head.tree.size } else { 0 };
        // Replaying an older signed head must not shorten what is known to be missing.
        let known = self.markers().unwrap_or_default();
        let known = known
            .into_iter()
            .filter_map(|marker| position(marker, fault));
        let (term, size) = known.fold((term, size), Ord::max);
        let marker = Marker::Fault { fault, term, size };
        let note = note("", detail, None);
        if marker.create(&self.dir, &note).is_err() {
            marker.set_in_memory(&self.dir, Some(note));
        }
        self.discard(|other| position(other, fault).is_some_and(|older| older < (term, size)));
    }

    /// Clears a fault whose cause is gone.
    pub fn clear(&self, fault: Fault) {
        self.discard(|marker| position(marker, fault).is_some());
    }

    /// Returns whether a fault has been reported and not cleared.
    #[must_use]
    pub fn has(&self, fault: Fault) -> bool {
        let mut markers = self.markers().unwrap_or_default().into_iter();
        markers.any(|marker| position(marker, fault).is_some())
    }

    /// As [`has`](Self::has), unless `state` shows that the cause is gone.
    #[must_use]
    pub fn is_active(&self, fault: Fault, state: &State) -> bool {
        let markers = self.markers().unwrap_or_default().into_iter();
        let mut reported = markers.filter_map(|marker| position(marker, fault));
        reported.any(|(term, size)| {
            ReportedFault {
                fault,
                term,
                size,
                detail: String::new(),
            }
            .applies_to(state)
        })
    }

    /// Keeps the revocations and freezes of `old` that `new` lacks in force here. Call it before a failover replaces
    /// the history.
    pub fn keep_dropped(&self, old: &State, new: &State) -> io::Result<()> {
        dropped::between(old, new).try_for_each(|(marker, note)| marker.create(&self.dir, &note))
    }

    /// Stops enforcing a dropped revocation or freeze.
    pub fn dismiss(&self, dropped: &DroppedDecision) -> io::Result<()> {
        dropped.marker.remove(&self.dir)
    }

    /// Denies a subject, and everything delegated from it, on this installation. Works on a full disk. Returns
    /// `false` if it was blocked already.
    pub fn block(
        &self,
        subject: &Subject,
        by: &str,
        reason: &str,
        now: Timestamp,
    ) -> io::Result<bool> {
        let marker = Marker::Block(digest_of(subject));
        if self.markers()?.contains(&marker) {
            return Ok(false);
        }
        let note = Note {
            target: Some(FreezeTarget::Subject(subject.clone())),
            ..note(by, reason, Some(now))
        };
        marker.create(&self.dir, &note).map(|()| true)
    }

    /// The blocks, read without the ledger.
    pub fn blocks(&self) -> io::Result<Vec<Block>> {
        let blocks = self
            .markers()?
            .into_iter()
            .filter_map(|marker| match marker {
                Marker::Block(digest) => {
                    let note = marker.note(&self.dir);
                    Some(Block::of(digest, note.target.clone(), &note))
                }
                _ => None,
            });
        Ok(blocks.collect())
    }

    /// As [`unblock_at`](Self::unblock_at), by the machine's clock.
    pub fn unblock(&self, subject: &Subject) -> io::Result<bool> {
        self.unblock_at(subject, system_time())
    }

    /// Lifts a block. Questions about the time when it was in force are still denied, so a call from then is not
    /// recorded as granted. Returns `false` if there was no block.
    pub fn unblock_at(&self, subject: &Subject, now: Timestamp) -> io::Result<bool> {
        let subject = digest_of(subject);
        let block = Marker::Block(subject);
        if !self.markers()?.contains(&block) {
            return Ok(false);
        }
        let lifted = Marker::LiftedBlock {
            subject,
            from: block.time(&self.dir).unwrap_or(now),
            until: now,
        };
        match block.rename(&self.dir, lifted) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            renamed => renamed.map(|()| true),
        }
    }

    /// Keeps existing grants usable despite faults and the staleness limit, and returns when that ends. It never lifts
    /// a denial, a block, a grant's `fresh_within` or a rollback.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidInput`] unless `duration` is from one second to [`MAX_OVERRIDE`](Self::MAX_OVERRIDE).
    pub fn start_override(
        &self,
        duration: Seconds,
        by: &str,
        reason: &str,
        now: Timestamp,
    ) -> io::Result<Timestamp> {
        if duration == Seconds::ZERO || duration > Self::MAX_OVERRIDE {
            let message = "an override lasts from 1 second to 7 days";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
        }
        let until = now.saturating_add(duration);
        self.replace(
            Marker::Override { from: now, until },
            &note(by, reason, Some(now)),
        )?;
        Ok(until)
    }

    /// Ends the override. Returns `false` if there was none.
    pub fn end_override(&self) -> io::Result<bool> {
        self.remove(|marker| matches!(marker, Marker::Override { .. }))
    }

    /// Copies the local facts of the installation that this one replaces.
    pub(crate) fn inherit(&self, original: &Self) -> io::Result<()> {
        if original.role() != Role::Host {
            self.mark_copy()?;
        }
        let mut markers = original.markers()?.into_iter();
        markers.try_for_each(|marker| marker.create(&self.dir, &marker.note(&original.dir)))
    }

    pub(super) fn markers(&self) -> io::Result<Vec<Marker>> {
        let names = markers::names(&self.dir)?;
        Ok(names
            .iter()
            .filter_map(|name| Marker::parse(name))
            .collect())
    }

    /// Makes `marker` the only one of its kind.
    fn replace(&self, marker: Marker, note: &Note) -> io::Result<()> {
        use std::mem::discriminant;
        marker.create(&self.dir, note)?;
        self.remove(|other| other != marker && discriminant(&other) == discriminant(&marker))?;
        Ok(())
    }

    fn remove(&self, is_meant: impl Fn(Marker) -> bool) -> io::Result<bool> {
        let mut markers = self.markers()?;
        markers.retain(|marker| is_meant(*marker));
        markers
            .iter()
            .try_for_each(|marker| marker.remove(&self.dir))?;
        Ok(!markers.is_empty())
    }

    /// Removes markers, for this process only if the directory is read-only.
    pub(super) fn discard(&self, is_meant: impl Fn(Marker) -> bool) {
        for marker in self.markers().unwrap_or_default() {
            if is_meant(marker) && marker.remove(&self.dir).is_err() {
                marker.set_in_memory(&self.dir, None);
            }
        }
    }
}

#[doc(hidden)]
impl Installation {
    /// Returns whether the directory is marked as a copy, or is an export to which nothing has been appended.
    #[must_use]
    pub fn is_marked_copy(&self) -> bool {
        let Ok(names) = markers::names(&self.dir) else {
            return false;
        };
        let is_unchanged_export = |name: &String| match Marker::parse(name) {
            Some(Marker::Export(entries)) => {
                let next = LedgerFiles::of_dir(&self.dir).find(entries.saturating_add(1));
                !matches!(next, Ok(Some(_)))
            }
            _ => false,
        };
        match Role::of(&names) {
            Role::Copy => true,
            Role::Host => names.iter().any(is_unchanged_export),
            Role::Replica | Role::ClusterNode => false,
        }
    }

    /// The name of the file that [marks a copy](Self::mark_copy), for a copy that is written to an archive.
    #[must_use]
    pub fn copy_marker() -> String {
        Marker::Copy.name()
    }

    /// Copies the blocks of `other` that this installation lacks, and returns them.
    pub fn copy_blocks(&self, other: &Self) -> io::Result<Vec<Block>> {
        let own = self.markers()?;
        let mut blocks = other.blocks()?;
        blocks.retain(|block| !own.contains(&Marker::Block(block.digest)));
        for marker in blocks.iter().map(|block| Marker::Block(block.digest)) {
            marker.create(&self.dir, &marker.note(&other.dir))?;
        }
        Ok(blocks)
    }

    /// Enforces `denials`, and removes the other pending stops for which `is_judged` returns true. A stop that the
    /// caller does not know stays in force, because another process may have been unable to store its statements.
    pub fn set_pending(
        &self,
        denials: &[PendingDenial],
        is_judged: impl Fn(ProposalId) -> bool,
        now: Timestamp,
    ) {
        let present = self.markers().unwrap_or_default();
        let mut wanted = Vec::new();
        for (marker, mut note) in denials.iter().map(PendingDenial::marker) {
            note.at = Some(now);
            if !present.contains(&marker) && marker.create(&self.dir, &note).is_err() {
                marker.set_in_memory(&self.dir, Some(note));
            }
            wanted.push(marker);
        }

        let is_over = |marker| {
            matches!(marker, Marker::Pending(stop) if is_judged(stop.by))
                && !wanted.contains(&marker)
        };
        for marker in present {
            if let Marker::Pending(stop) = marker
                && is_over(marker)
                && let Some(past) = stop.ended_at(now, &marker.note(&self.dir))
            {
                // If this fails, the stop must end all the same.
                let _ = marker.rename(&self.dir, Marker::WasPending(past));
            }
        }
        self.discard(is_over);
    }

    /// Sets or clears the marker for a complete stop that could not be stored. It makes grants unavailable in every
    /// process of this directory, because an installation that can't store one stop can't be trusted to store the next.
    pub fn set_unstored_stop(&self, is_unstored: bool) {
        let marker = Marker::UnstoredStop;
        if !is_unstored {
            self.discard(|other| other == marker);
        } else if marker.create(&self.dir, &Note::default()).is_err() {
            marker.set_in_memory(&self.dir, Some(Note::default()));
        }
    }

    /// Reserves a few empty files, so that a denial can still be stored when the disk has no free inodes.
    pub fn reserve_inodes(&self) -> io::Result<()> {
        markers::create_spares(&self.dir)
    }

    /// Returns whether a complete stop could not be stored.
    #[must_use]
    pub fn has_unstored_stop(&self) -> bool {
        let markers = self.markers().unwrap_or_default();
        markers.contains(&Marker::UnstoredStop)
    }
}

/// The term and size of a marker, if it reports this fault.
fn position(marker: Marker, wanted: Fault) -> Option<(u64, u64)> {
    match marker {
        Marker::Fault { fault, term, size } if fault == wanted => Some((term, size)),
        _ => None,
    }
}

fn note(by: &str, text: &str, at: Option<Timestamp>) -> Note {
    let cut = |text: &str| text.chars().take(MAX_TEXT).collect();
    Note {
        target: None,
        at,
        by: cut(by),
        text: cut(text),
    }
}
