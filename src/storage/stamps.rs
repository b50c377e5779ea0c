//! Noticing that a segment was changed, without reading it.
//!
//! As in git's index, a file counts as unchanged while its inode, size and times are. The segment that is being written
//! changes with every entry, so this process also keeps track of the changes that were its own appends.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::LedgerFiles;
use crate::values::digest::Digest;

/// Linux dates files by a clock that ticks at least this often.
const CLOCK_TICK: Duration = Duration::from_millis(10);

/// Seconds and nanoseconds.
type FileTime = (i64, i64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct FileStamp {
    inode: u64,
    size: u64,
    /// The inode's change time. Unlike the modification time, no program can set it.
    changed: FileTime,
    modified: FileTime,
}

impl FileStamp {
    fn of(file: &Metadata) -> Self {
        Self {
            inode: file.ino(),
            size: file.size(),
            changed: (file.ctime(), file.ctime_nsec()),
            modified: (file.mtime(), file.mtime_nsec()),
        }
    }
}

/// A run of changes to a file, from stamp `first` to stamp `last`, that were all this process's own appends.
#[derive(Debug, Clone, Copy)]
struct OwnAppends {
    first: FileStamp,
    last: FileStamp,
}

impl OwnAppends {
    /// Continues the run if it ends at `stamp`, and starts one there otherwise.
    fn up_to(known: Option<&Self>, stamp: FileStamp) -> Self {
        match known {
            Some(run) if run.last == stamp => *run,
            _ => Self {
                first: stamp,
                last: stamp,
            },
        }
    }
}

/// The current run of each segment that was its ledger's last when it was stamped, by device and inode.
static OWN_APPENDS: Mutex<BTreeMap<(u64, u64), OwnAppends>> = Mutex::new(BTreeMap::new());

/// Appends to a file, and records the change as this process's own.
pub(super) fn append(file: &mut File, bytes: &[u8]) -> io::Result<()> {
    let mut runs = OWN_APPENDS.lock();
    let before = file.metadata()?;
    let Some(run) = runs.get_mut(&(before.dev(), before.ino())) else {
        drop(runs);
        return file.write_all(bytes);
    };
    *run = OwnAppends::up_to(Some(run), FileStamp::of(&before));
    file.write_all(bytes)?;
    if let Ok(after) = file.metadata() {
        run.last = FileStamp::of(&after);
    }
    Ok(())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct SegmentStamp {
    file: FileStamp,
    seal: Option<Digest>,
}

/// The stamps of a ledger's segments at one moment, by first line number.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Stamps {
    segments: BTreeMap<u64, SegmentStamp>,
    /// The last segment's stamp at the start of the current run of this process's own appends.
    #[serde(skip)]
    appended_since: Option<FileStamp>,
}

impl Stamps {
    /// Stamps all segments. Call this before reading the ledger, so that a change during the read is detected later.
    pub(crate) fn of(files: &LedgerFiles) -> io::Result<Self> {
        let mut stamps = Self::default();
        let segments = files.segments()?;
        let mut runs = OWN_APPENDS.lock();
        for segment in &segments {
            let found = fs::symlink_metadata(files.layout.segment(segment.first_seq))?;
            let file = FileStamp::of(&found);
            if Some(segment) == segments.last() {
                let key = (found.dev(), found.ino());
                let run = OwnAppends::up_to(runs.get(&key), file);
                runs.insert(key, run);
                stamps.appended_since = Some(run.first);
            }
            let seal = segment.sha256;
            let stamp = SegmentStamp { file, seal };
            stamps.segments.insert(segment.first_seq, stamp);
        }
        Ok(stamps)
    }

    /// Returns whether nothing at all has changed since `earlier`.
    pub(crate) fn equals(&self, earlier: &Self) -> bool {
        self.segments == earlier.segments
    }

    /// Returns the first line number of the first segment that is new, or may have been modified since `earlier`. This
    /// process's own appends don't count.
    pub(crate) fn first_changed(&self, earlier: &Self) -> Option<u64> {
        let mut segments = self.segments.iter();
        let changed = segments.find(|(first_seq, now)| {
            let then = earlier.segments.get(first_seq);
            then.is_none_or(|then| then != *now && !self.has_only_grown(then, now))
        });
        changed.map(|(first_seq, _)| *first_seq)
    }

    fn has_only_grown(&self, then: &SegmentStamp, now: &SegmentStamp) -> bool {
        self.appended_since.is_some_and(|since| {
            then.seal == now.seal
                && then.file.inode == since.inode
                && now.file.inode == since.inode
                && (since.changed..=now.file.changed).contains(&then.file.changed)
                && (since.size..=now.file.size).contains(&then.file.size)
        })
    }

    /// Waits for the file system's clock to tick, so that any further change gets a later time than these stamps.
    pub(crate) fn wait_for_tick(&self) {
        let times = self.segments.values().map(|segment| segment.file.changed);
        let (seconds, nanoseconds) = times.max().unwrap_or_default();
        let changed = Duration::from_secs(seconds.unsigned_abs())
            + Duration::from_nanos(nanoseconds.unsigned_abs());
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        std::thread::sleep(CLOCK_TICK.saturating_sub(now.saturating_sub(changed)));
    }
}
