//! Marker files: one file in the ledger directory for each local fact.
//!
//! The name, `local.v1.KIND.ARGUMENTS`, holds everything that affects an answer, because an empty file can still be
//! created on a full disk. The content only dates and explains it. One file per fact also means that writers need no lock.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::Fault;
use super::pending::PendingMarker;
use crate::rules::action::FreezeTarget;
use crate::storage::files;
use crate::storage::stalls::TimedWrite;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, ProposalId};
use crate::values::time::Timestamp;

const PREFIX: &str = "local.v1.";
const MODE: u32 = 0o644;
const MAX_NOTE_BYTES: u64 = 32 << 10;
/// How many empty files are kept for markers that deny. Renaming one works even when no inode is free.
const SPARES: usize = 4;

/// Markers that could not be created (`Some`) or removed (`None`), by directory. They count in this process.
type Unsaved = BTreeMap<PathBuf, BTreeMap<String, Option<Note>>>;
static UNSAVED: Mutex<Unsaved> = Mutex::new(BTreeMap::new());
static UNSAVED_CHANGES: AtomicU64 = AtomicU64::new(0);

/// A local fact. Subjects appear as digests, since they may not fit in a file name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Marker {
    Block(Digest),
    /// A block that has ended. It is kept because logs may be imported later, with calls from while it was in force.
    LiftedBlock {
        subject: Digest,
        from: Timestamp,
        until: Timestamp,
    },
    Fault {
        fault: Fault,
        term: u64,
        size: u64,
    },
    Override {
        from: Timestamp,
        until: Timestamp,
    },
    DroppedRevocation {
        by: ProposalId,
        grant: GrantId,
    },
    DroppedFreeze {
        by: ProposalId,
        target: Digest,
        from: Timestamp,
        until: Timestamp,
    },
    /// A stop that enough members have signed, and that is not recorded.
    Pending(PendingMarker),
    /// A stop that was pending here, with the period in which it denied. It is kept like a lifted block.
    WasPending(PendingMarker),
    /// The statements of a complete stop could not be stored.
    UnstoredStop,
    /// The ledger was copied on a machine without the host's key.
    Copy,
    /// Exported with this many entries: a copy until someone appends to it.
    Export(u64),
    /// This many entries are being copied here.
    Unfinished(u64),
    /// The last time at which a cluster node had its quorum.
    Quorum(Timestamp),
}

/// The content of a marker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Note {
    pub(super) target: Option<FreezeTarget>,
    pub(super) at: Option<Timestamp>,
    pub(super) by: String,
    pub(super) text: String,
}

impl Marker {
    pub(super) fn name(self) -> String {
        let micros = Timestamp::as_micros;
        let rest = match self {
            Self::Block(subject) => format!("block.{subject}"),
            Self::LiftedBlock {
                subject,
                from,
                until,
            } => format!("lifted.{subject}.{}.{}", micros(from), micros(until)),
            Self::Fault { fault, term, size } => format!("fault.{fault}.{term}.{size}"),
            Self::Override { from, until } => {
                format!("override.{}.{}", micros(from), micros(until))
            }
            Self::DroppedRevocation { by, grant } => format!("revocation.{by}.{grant}"),
            Self::DroppedFreeze {
                by,
                target,
                from,
                until,
            } => {
                format!("freeze.{by}.{target}.{}.{}", micros(from), micros(until))
            }
            Self::Pending(stop) => format!("pending.{stop}"),
            Self::WasPending(stop) => format!("was-pending.{stop}"),
            Self::UnstoredStop => "unstored-stop".to_owned(),
            Self::Copy => "copy".to_owned(),
            Self::Export(entries) => format!("export.{entries}"),
            Self::Unfinished(entries) => format!("unfinished.{entries}"),
            Self::Quorum(at) => format!("quorum.{}", micros(at)),
        };

        format!("{PREFIX}{rest}")
    }

    pub(super) fn parse(name: &str) -> Option<Self> {
        let time = |text: &str| Timestamp::from_micros(text.parse().ok()?);
        let parts: Vec<&str> = name.strip_prefix(PREFIX)?.split('.').collect();
        let marker = match parts[..] {
            ["block", subject] => Self::Block(subject.parse().ok()?),
            ["lifted", subject, from, until] => Self::LiftedBlock {
                subject: subject.parse().ok()?,
                from: time(from)?,
                until: time(until)?,
            },
            ["fault", fault, term, size] => Self::Fault {
                fault: fault.parse().ok()?,
                term: term.parse().ok()?,
                size: size.parse().ok()?,
            },
            ["override", from, until] => Self::Override {
                from: time(from)?,
                until: time(until)?,
            },
            ["revocation", by, grant] => Self::DroppedRevocation {
                by: by.parse().ok()?,
                grant: grant.parse().ok()?,
            },
            ["freeze", by, target, from, until] => Self::DroppedFreeze {
                by: by.parse().ok()?,
                target: target.parse().ok()?,
                from: time(from)?,
                until: time(until)?,
            },
            [
                kind @ ("pending" | "was-pending"),
                by,
                target,
                scope,
                from,
                until,
            ] => {
                let stop = PendingMarker {
                    by: by.parse().ok()?,
                    target: target.parse().ok()?,
                    scope: scope.parse().ok()?,
                    from: time(from)?,
                    until: time(until)?,
                };
                match kind {
                    "pending" => Self::Pending(stop),
                    _ => Self::WasPending(stop),
                }
            }
            ["unstored-stop"] => Self::UnstoredStop,
            ["copy"] => Self::Copy,
            ["export", entries] => Self::Export(entries.parse().ok()?),
            ["unfinished", entries] => Self::Unfinished(entries.parse().ok()?),
            ["quorum", at] => Self::Quorum(time(at)?),
            _ => return None,
        };

        // Accept only the canonical spelling: removal goes by `name()`, so a file with another could never be removed.
        (marker.name() == name).then_some(marker)
    }

    /// The marker's content; empty if it is missing or damaged.
    pub(super) fn note(self, dir: &Path) -> Note {
        // These accumulate and their notes are never shown, so skip reading them.
        if matches!(self, Self::LiftedBlock { .. } | Self::WasPending(_)) {
            return Note::default();
        }
        let name = self.name();
        let kept = UNSAVED
            .lock()
            .get(dir)
            .and_then(|names| names.get(&name)?.clone());
        let stored = || {
            let text = files::read_if_there(&dir.join(&name), MAX_NOTE_BYTES).ok()??;
            serde_json::from_str(&text).ok()
        };
        let mut note: Note = kept.or_else(stored).unwrap_or_default();
        // The note is written a moment after the file, or never on a full disk. A denial without a time would cover the
        // past too, and make violations of the calls that had a yes just before it.
        if note.at.is_none() && matches!(self, Self::Block(_) | Self::Pending(_)) {
            note.at = self.file_time(dir);
        }
        note
    }

    /// Creates the marker durably, with its note if there is room.
    pub(super) fn create(self, dir: &Path, note: &Note) -> io::Result<()> {
        let _timed = TimedWrite::begin();
        let name = self.name();
        let path = dir.join(&name);
        match files::create_new(&path, MODE) {
            Ok(_) => {
                date(&path, note);
                files::sync_dir(dir)?;
            }
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => {
                let take = |spare: PathBuf| {
                    date(&spare, note);
                    files::rename(&spare, &path).is_ok()
                };
                if !self.spares().map(|number| spare(dir, number)).any(take) {
                    return Err(error);
                }
                files::sync_dir(dir)?;
            }
        }
        forget_unsaved(dir, &name);

        if self.note(dir) != *note {
            // The name and the file's time decide all answers, so it is fine to lose the note on a full disk.
            let _ = files::replace(&path, MODE, &serde_json::to_vec(note)?);
        }
        Ok(())
    }

    /// The numbers of the spare files that this marker may use. The last spare is reserved for markers that make every
    /// grant unavailable.
    const fn spares(self) -> std::ops::Range<usize> {
        match self {
            Self::UnstoredStop => 0..SPARES,
            Self::Fault { fault, .. } if fault.makes_unavailable() => 0..SPARES,
            Self::Block(_) | Self::Pending(_) => 0..SPARES - 1,
            _ => 0..0,
        }
    }

    /// When the marker was set, by its note or else by its file.
    pub(super) fn time(self, dir: &Path) -> Option<Timestamp> {
        self.note(dir).at.or_else(|| self.file_time(dir))
    }

    fn file_time(self, dir: &Path) -> Option<Timestamp> {
        let file = files::open(&dir.join(self.name())).ok()?;
        let metadata = file.metadata().ok()?;
        let seconds = u64::try_from(metadata.mtime()).ok()?;
        let micros = u64::try_from(metadata.mtime_nsec()).ok()? / 1_000;
        Timestamp::from_micros(seconds.checked_mul(1_000_000)?.checked_add(micros)?)
    }

    /// Turns the marker into another one in a single step, which needs no new inode.
    pub(super) fn rename(self, dir: &Path, to: Self) -> io::Result<()> {
        files::rename(&dir.join(self.name()), &dir.join(to.name()))?;
        files::sync_dir(dir)
    }

    pub(super) fn remove(self, dir: &Path) -> io::Result<()> {
        let _timed = TimedWrite::begin();
        let name = self.name();
        let path = dir.join(&name);
        // A read-only file system refuses to remove even a file that doesn't exist.
        if files::exists(&path)? {
            files::remove_if_there(&path)?;
            files::sync_dir(dir)?;
        }
        forget_unsaved(dir, &name);
        Ok(())
    }

    /// Makes the marker present (`Some`) or absent for this process, whatever the directory holds.
    pub(super) fn set_in_memory(self, dir: &Path, note: Option<Note>) {
        UNSAVED
            .lock()
            .entry(dir.to_owned())
            .or_default()
            .insert(self.name(), note);
        UNSAVED_CHANGES.fetch_add(1, SeqCst);
    }
}

/// Gives an empty file the time of its note, which it stands in for until the note is written.
fn date(path: &Path, note: &Note) {
    if let Some(at) = note.at {
        let time = UNIX_EPOCH + Duration::from_micros(at.as_micros());
        // Only the file's owner may do this, and a denial must not fail for want of its exact time.
        let _ = files::open(path).and_then(|file| file.set_modified(time));
    }
}

fn spare(dir: &Path, number: usize) -> PathBuf {
    dir.join(format!("spare-{number}.tmp"))
}

pub(super) fn create_spares(dir: &Path) -> io::Result<()> {
    for number in 0..SPARES {
        match files::create_new(&spare(dir, number), MODE) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Returns whether `name` is a marker in a later format, which might deny something.
pub(super) fn is_newer_format(name: &str) -> bool {
    let version = name
        .strip_prefix("local.v")
        .and_then(|rest| rest.split_once('.'));
    version.is_some_and(|(version, _)| version.parse::<u32>().is_ok_and(|version| version > 1))
}

/// The names in a ledger directory, including unsaved changes.
pub(super) fn names(dir: &Path) -> io::Result<Vec<String>> {
    let mut names = match files::list(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        names => names?,
    };
    if let Some(changes) = UNSAVED.lock().get(dir) {
        names.retain(|name| !changes.contains_key(name));
        let added = changes.iter().filter(|(_, note)| note.is_some());
        names.extend(added.map(|(name, _)| name.clone()));
    }
    Ok(names)
}

/// A counter of the marker changes that exist only in memory, and so don't change the directory's timestamp.
pub(super) fn unsaved_changes() -> u64 {
    UNSAVED_CHANGES.load(SeqCst)
}

fn forget_unsaved(dir: &Path, name: &str) {
    if UNSAVED
        .lock()
        .get_mut(dir)
        .and_then(|names| names.remove(name))
        .is_some()
    {
        UNSAVED_CHANGES.fetch_add(1, SeqCst);
    }
}
