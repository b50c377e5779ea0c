//! Anchoring a record log after it was restored from a backup (REC-13).
//!
//! The ledger may hold an anchor of records that the backup lacks, and it refuses a shorter anchor under the same name.
//! So after each restore the log is anchored under a new name, which ends with the time of the restore. The old anchor
//! stays in the ledger, and shows what was lost.

use std::fmt;
use std::io::{self, ErrorKind};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::book::{RecordBook, records_dir};
use super::disk::{self, PrivateDisk, failed};
use crate::authorization::Authorizer;
use crate::records::{EventKind, RecordEvent, RecordsError};
use crate::rules::statements::RecordsAnchor;
use crate::storage::backend::Storage as _;
use crate::storage::side_files::RESTORE;
use crate::storage::{AppendError, LockTimeout};
use crate::values::slug::Slug;
use crate::values::time::Timestamp;

pub(crate) const FILE: &str = "restores.json";

/// A name after a restore ends with this, and the time in seconds.
const MARK: &str = "-r";
const DIGITS: usize = 10;

/// A restore of a record log, and what is known to have been lost in it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordRestore {
    restored_at: Timestamp,
    /// `None` if the directory was put back by other means, and may have been written to since.
    backup_at: Option<Timestamp>,
    kept: u64,
    #[serde(skip)]
    lost_anchors: Vec<RecordsAnchor>,
}

impl RecordRestore {
    /// When the log was restored.
    #[must_use]
    pub const fn restored_at(&self) -> Timestamp {
        self.restored_at
    }

    /// When the backup was made; `None` for a snapshot of the disk.
    #[must_use]
    pub const fn backup_at(&self) -> Option<Timestamp> {
        self.backup_at
    }

    /// The number of records at the restore.
    #[must_use]
    pub const fn kept(&self) -> u64 {
        self.kept
    }

    /// The anchors from before the restore that cover lost records. They can't prove the surviving records either.
    #[must_use]
    pub fn lost_anchors(&self) -> &[RecordsAnchor] {
        &self.lost_anchors
    }

    /// The number of anchored records that it is known to have lost.
    pub(crate) fn lost(&self) -> u64 {
        let sizes = self.lost_anchors.iter().map(|anchor| anchor.size);
        let anchored = sizes.max().unwrap_or(0);
        // A snapshot may have been written to since, and then none of the anchor's records can be proven.
        match anchored.saturating_sub(self.kept) {
            0 => anchored,
            cut_off => cut_off,
        }
    }

    fn seconds(&self) -> u64 {
        self.restored_at.as_micros() / 1_000_000
    }
}

impl fmt::Display for RecordRestore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the records were restored at {}", self.restored_at)?;
        match self.backup_at {
            Some(at) => write!(f, " from a backup of {at}")?,
            None => write!(f, " from a snapshot")?,
        }
        write!(f, ", and whatever was recorded after it is lost")?;

        let Some(anchor) = self.lost_anchors.iter().max_by_key(|anchor| anchor.size) else {
            return Ok(());
        };
        if anchor.size > self.kept {
            write!(
                f,
                ", including records {} to {}",
                self.kept + 1,
                anchor.size
            )?;
        }
        write!(
            f,
            "; the anchor of {} can no longer be checked",
            anchor.anchored_at
        )
    }
}

/// The restores of a log, oldest first.
pub(crate) struct Restores(pub(crate) Vec<RecordRestore>);

impl Restores {
    pub(crate) fn load(ledger: &Path) -> Result<Self, RecordsError> {
        let stored = disk::load(&records_dir(ledger).join(FILE), RESTORE)?;
        Ok(Self(stored.unwrap_or_default()))
    }

    /// Saves a restore, and also records it as an event if the record log exists.
    pub(crate) fn add(
        ledger: &Path,
        backup_at: Option<Timestamp>,
        wait: LockTimeout,
        now: Timestamp,
    ) -> Result<RecordRestore, RecordsError> {
        let dir = records_dir(ledger);
        let mut book = None;
        if dir.join("ledger").exists() {
            book = Some(RecordBook::open(ledger, wait)?);
        } else if let Err(error) = PrivateDisk.create_dir(&dir)
            && error.kind() != ErrorKind::AlreadyExists
        {
            return Err(failed(&dir)(error));
        }

        let restore = RecordRestore {
            restored_at: now,
            backup_at,
            kept: book.as_ref().map_or(0, |book| book.tip().head.seq),
            lost_anchors: Vec::new(),
        };
        let Self(mut all) = Self::load(ledger)?;
        all.push(restore.clone());
        disk::save(&dir.join(FILE), &all)?;

        if let Some(book) = &mut book {
            let event = RecordEvent::new(EventKind::Restored, now).with_detail(restore.to_string());
            event.write(book, now)?;
        }
        Ok(restore)
    }

    /// The name under which the log called `name` is anchored now.
    pub(crate) fn current_name(&self, name: &Slug) -> Result<Slug, RecordsError> {
        let Some(last) = self.0.last() else {
            return Ok(name.clone());
        };
        let (stem, _) = split(name);
        let name = format!("{stem}{MARK}{:0DIGITS$}", last.seconds());
        name.parse()
            .map_err(|error| AppendError::Io(io::Error::other(error)).into())
    }

    /// Returns whether `other` is the [current name](Self::current_name) `own`, or one from before a restore.
    pub(crate) fn is_same_log(&self, own: &Slug, other: &Slug) -> bool {
        let (own_stem, own_time) = split(own);
        let (stem, time) = split(other);
        own == other || !self.0.is_empty() && stem == own_stem && time < own_time
    }

    /// The number of anchored records that are known to be lost, by the anchors that were [explained](Self::explain).
    pub(crate) fn lost(&self) -> u64 {
        let lost = self.0.iter().map(RecordRestore::lost);
        lost.fold(0, u64::saturating_add)
    }

    /// Attributes an anchor that the records don't match to the first restore after it. Returns false if no restore
    /// explains it, which means that the records were altered.
    pub(crate) fn explain(&mut self, anchor: &RecordsAnchor) -> bool {
        let (_, named_at) = split(&anchor.log);
        let mut restores = self.0.iter_mut();
        let Some(restore) = restores.find(|restore| restore.seconds() > named_at) else {
            return false;
        };
        let is_lost = restore.backup_at.is_none() || anchor.size > restore.kept;
        if is_lost && !restore.lost_anchors.contains(anchor) {
            restore.lost_anchors.push(anchor.clone());
        }
        is_lost
    }

    /// As [`explain`](Self::explain), without comparing any records: it returns true only if the anchor is longer than
    /// the log was after the next restore. The log may have grown past that length again since.
    pub(crate) fn explain_if_cut_off(&mut self, anchor: &RecordsAnchor) -> bool {
        let (_, named_at) = split(&anchor.log);
        let next = self.0.iter().find(|restore| restore.seconds() > named_at);
        next.is_some_and(|restore| anchor.size > restore.kept) && self.explain(anchor)
    }
}

/// The time of which a restored installation knows nothing while it waits for its peers.
#[derive(Clone, Copy)]
pub(crate) struct RestoreGap {
    known_until: Timestamp,
    restored_at: Timestamp,
}

impl RestoreGap {
    /// `None` unless the installation is waiting. An unreadable list of restores must not cost a record.
    pub(crate) fn of(ledger: &Path, authorizer: &Authorizer) -> Option<Self> {
        if !authorizer.is_waiting_after_restore() {
            return None;
        }
        let restore = Restores::load(ledger).ok()?.0.pop()?;
        Some(Self {
            known_until: restore.backup_at.unwrap_or(authorizer.view().state.now),
            restored_at: restore.restored_at,
        })
    }

    /// Returns whether a call came before the restore, so that the wait says nothing about it.
    pub(crate) fn follows(self, call: Timestamp) -> bool {
        call < self.restored_at
    }

    /// Returns whether a call came between the backup and the restore.
    pub(crate) fn contains(self, call: Timestamp) -> bool {
        (self.known_until..self.restored_at).contains(&call)
    }
}

/// Splits a log's name into its stem and the time of the restore in its suffix, which is 0 without a suffix.
pub(super) fn split(name: &Slug) -> (&str, u64) {
    let name = name.as_str();
    if let Some((stem, digits)) = name.rsplit_once(MARK)
        && digits.len() == DIGITS
        && let Ok(seconds) = digits.parse()
    {
        return (stem, seconds);
    }
    let longest = Slug::MAX_BYTES - MARK.len() - DIGITS;
    (name.get(..longest).unwrap_or(name), 0)
}
