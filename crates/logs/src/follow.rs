//! Follows a file through restarts and rotations.
//!
//! Both are handled alike: list the file and the rotated versions modified since the last scan,
//! and continue each from its position. The listing only saves work; positions prevent repeats.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, SystemTime};

use althing::internal::files::parent_of;
use althing::records::PositionLock;
use serde::{Deserialize, Serialize};

use crate::file::{FileReader, LogFile};
use crate::queue::Queue;
use crate::skipped::no_row_fits;
use crate::source::{Role, Source, Sources};
use crate::spans::traces::MAX_WAIT;
use crate::{ImportReport, Importer, LogError, Result};

const POLL: Duration = Duration::from_millis(100);

/// Allows for coarse file times, and for the time between copying a file and truncating it.
const SLACK: Duration = Duration::from_secs(2);

/// The saved state of a followed path.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Memory {
    /// Rotated files that were last modified before this are done, or predate the first run.
    since: SystemTime,
    /// The name of the saved position of the file that was followed last.
    current: Option<String>,
}

struct Entry {
    path: PathBuf,
    file: File,
    inode: u64,
    length: u64,
    modified: SystemTime,
}

impl Entry {
    fn open(path: PathBuf) -> io::Result<Option<Self>> {
        // Opening a pipe would block.
        if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
            return Err(io::Error::other(format!(
                "{} is not a regular file",
                path.display()
            )));
        }
        let file = match File::open(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let metadata = file.metadata()?;
        Ok(Some(Self {
            path,
            file,
            inode: metadata.ino(),
            length: metadata.len(),
            modified: metadata.modified()?,
        }))
    }

    fn head(&self) -> io::Result<Vec<u8>> {
        let mut head = vec![0; 64 << 10];
        let read = self.file.read_at(&mut head, 0)?;
        head.truncate(read);
        Ok(head)
    }

    const fn log<'a>(&'a self, path: &'a Path, is_final: bool) -> LogFile<'a> {
        LogFile {
            file: &self.file,
            path,
            length: u64::MAX,
            is_final,
        }
    }
}

/// The followed file and its rotated versions, oldest first.
struct Listing {
    current: Option<Entry>,
    rotated: Vec<Entry>,
    /// A copy of the current file exists, but the original has not been truncated yet. The copy is not in `rotated`.
    has_copy: bool,
    /// It is too early to tell such a copy from a rotated file with identical lines.
    is_undecided: bool,
}

impl Listing {
    fn read(path: &Path, since: SystemTime) -> io::Result<Self> {
        let mut listing = Self {
            current: Entry::open(path.to_owned())?,
            rotated: Vec::new(),
            has_copy: false,
            is_undecided: false,
        };

        // Kubernetes links to the log from another directory.
        let path = &path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        for sibling in fs::read_dir(parent_of(path))? {
            let sibling = sibling?;
            if !is_rotation(&name, &sibling.file_name().to_string_lossy()) {
                continue;
            }

            let is_gzip = sibling
                .path()
                .extension()
                .is_some_and(|extension| extension == "gz");
            let earliest = if is_gzip { since - SLACK } else { since };
            let is_old = sibling
                .metadata()
                .and_then(|metadata| metadata.modified())
                .is_ok_and(|modified| modified < earliest);
            // The original is removed only once its compressed version is complete.
            if !(is_old || is_gzip && sibling.path().with_extension("").exists()) {
                Entry::open(sibling.path())?.map_or(Ok(()), |entry| listing.add(entry))?;
            }
        }

        listing
            .rotated
            .sort_by(|one, other| (one.modified, &other.path).cmp(&(other.modified, &one.path)));
        Ok(listing)
    }

    fn add(&mut self, entry: Entry) -> io::Result<()> {
        let head = entry.head()?;
        if head.is_empty() {
            return Ok(());
        }
        if let Some(current) = &self.current
            && head.iter().any(|byte| *byte != 0)
            && current.head()?.starts_with(&head)
        {
            let mut lines = head.split_inclusive(|byte| *byte == b'\n');
            let first = lines.next().unwrap_or_default();
            if lines.any(|line| !first.starts_with(line)) {
                self.has_copy = true;
                return Ok(());
            }
            self.is_undecided |= entry.modified.elapsed().is_ok_and(|age| age < SLACK);
        }
        self.rotated.push(entry);
        Ok(())
    }

    fn inode(&self) -> Option<u64> {
        self.current.as_ref().map(|current| current.inode)
    }

    fn length(&self) -> u64 {
        self.current.as_ref().map_or(0, |current| current.length)
    }

    fn has_same_files(&self, other: &Self) -> bool {
        let key = |entry: &Entry| (entry.path.clone(), entry.inode, entry.length);
        self.inode() == other.inode()
            && self
                .rotated
                .iter()
                .map(key)
                .eq(other.rotated.iter().map(key))
    }
}

/// Matches `app.log.1`, `app.log-20260304.gz`, `app.log.old` and `app-2026-03-04.log`, but not
/// `app-2.log`, which may belong to another process.
fn is_rotation(name: &str, other: &str) -> bool {
    let other = other.strip_suffix(".gz").unwrap_or(other);
    let is_stamp = |text: &str, digits: usize| {
        text.starts_with(['.', '-', '_'])
            && text
                .bytes()
                .all(|byte| byte.is_ascii_digit() || b".-_:TZ".contains(&byte))
            && text.bytes().filter(u8::is_ascii_digit).count() >= digits
    };
    let (stem, extension) = name.split_at(name.rfind('.').unwrap_or(name.len()));
    other
        .strip_prefix(name)
        .is_some_and(|suffix| suffix == ".old" || is_stamp(suffix, 1))
        || other
            .strip_prefix(stem)
            .and_then(|rest| rest.strip_suffix(extension))
            .is_some_and(|middle| is_stamp(middle, 8))
}

struct Follower<'a> {
    importer: &'a Importer,
    path: &'a Path,
    sources: Sources<'a>,
    lock: PositionLock,
    memory: Memory,
    report: ImportReport,
}

impl Importer {
    /// Records a file as it grows, until the [`stop_flag`](Self::stop_flag) is set. Each row is
    /// recorded once, across crashes and rotations. Doubtful rows are marked, not refused.
    ///
    /// # Errors
    /// [`LogError`]. Following the same path again continues where this left off.
    pub fn follow(&self, path: &Path) -> Result<ImportReport> {
        self.follow_path(path).map_err(|error| error.in_file(path))
    }

    fn follow_path(&self, path: &Path) -> Result<ImportReport> {
        let positions = self.records.positions()?;
        let sources = Sources::new(self, &positions, path)?;
        let (lock, memory) = sources.of_path("follow")?;
        let modified = Entry::open(path.to_owned())?.map(|entry| entry.modified);
        if modified.is_none() {
            (self.warn)(&format!("waiting for {} to appear", path.display()));
        }

        let memory = memory.unwrap_or(Memory {
            since: modified.unwrap_or_else(|| SystemTime::now() - SLACK),
            current: None,
        });
        lock.set(serde_json::to_string(&memory).map_err(LogError::unreadable)?)?;

        let mut follower = Follower {
            importer: self,
            path,
            sources,
            lock,
            memory,
            report: ImportReport::default(),
        };

        while !self.is_stopped() {
            match follower.scan() {
                Err(error) if [LogError::TRUNCATED, Self::INTERRUPTED].contains(&error.code()) => {}
                scanned => scanned?,
            }
        }
        Ok(follower.report)
    }
}

/// Records the last calls of a rotated file, whose ancestors may be in the file that took its place.
fn await_ancestors(
    importer: &Importer,
    reader: &mut FileReader<'_>,
    queue: &mut Queue<'_>,
) -> Result {
    let (path, modified) = (reader.log.path, reader.log.file.metadata()?.modified()?);
    if let Some(entry) = Entry::open(path.to_owned())? {
        let mut next = FileReader::comparing(entry.log(path, false), importer);
        while reader.decoder.is_waiting() {
            let has_more = match next.advance(&mut |_| Ok(())) {
                Err(error) if error.code() == Importer::INTERRUPTED => return Err(error),
                // The same error is reported later, when that file is recorded.
                Err(_) => break,
                Ok(has_more) => has_more,
            };
            (reader.decoder)
                .continue_in(Some(&mut next.decoder), &mut |row| queue.push_new(row))?;
            if has_more {
                continue;
            }

            // Measure the wait from the file's last write, so that a restarted follower does not wait all over again.
            if !modified.elapsed().is_ok_and(|age| age < MAX_WAIT) {
                break;
            }
            queue.flush()?;
            sleep(POLL);
        }
    }

    (reader.decoder).continue_in(None, &mut |row| queue.push_new(row))
}

/// Checks that a table without a readable row is empty. Otherwise the follower would wait while every call is skipped.
fn expect_no_rows(importer: &Importer, log: LogFile<'_>) -> Result {
    let mut reader = FileReader::comparing(log, importer);
    let mut has_grown = false;
    while reader.advance(&mut |_| {
        has_grown = true;
        Ok(())
    })? {}

    let notes = reader.decoder.notes();
    if notes.unreadable_row.is_some_and(|row| row.is_too_wide) && !has_grown {
        return Err(no_row_fits(notes));
    }
    Ok(())
}

impl Follower<'_> {
    /// Catches up on rotated files, then follows the current one until the set of files changes.
    fn scan(&mut self) -> Result {
        let (path, since, importer) = (self.path, self.memory.since, self.importer);
        let listing = Listing::read(path, since)?;
        // A listing made during a rotation may miss a file.
        if listing.is_undecided || !listing.has_same_files(&Listing::read(path, since)?) {
            sleep(POLL);
            return Ok(());
        }

        self.sources.claimed.clear();
        for entry in &listing.rotated {
            // Until the writer has moved on to the new file, it may finish a line in the old one.
            let log = entry.log(path, listing.length() > 0);
            if let Some(source) = self.sources.resolve(log, Role::Rotated)? {
                self.record(log, source, |_| Ok(false))?;
            } else {
                expect_no_rows(importer, log).map_err(|error| error.in_file(&entry.path))?;
            }
        }

        let current = listing
            .current
            .as_ref()
            .filter(|current| current.length > 0);
        let source = current.map(|current| {
            self.sources
                .resolve(current.log(path, false), Role::Followed)
        });
        let (Some(current), Some(mut source)) = (current, source.transpose()?.flatten()) else {
            if let Some(current) = current {
                expect_no_rows(importer, current.log(path, false))?;
            }
            let is_same =
                |now: Listing| now.has_same_files(&listing) && now.length() == listing.length();
            while !importer.is_stopped() && is_same(Listing::read(path, since)?) {
                sleep(POLL);
            }
            return Ok(());
        };

        if (self.memory.current.as_ref()).is_some_and(|name| !self.sources.claimed.contains(name)) {
            source.set_rewritten()?;
            (importer.warn)(
                "the file that was followed before is gone or was rewritten; rows with neither a time nor a \
                 request id are recorded again. If it was moved, import it by name to record its last rows",
            );
        }

        self.memory = Memory {
            since: if listing.has_copy {
                since
            } else {
                current.modified
            },
            current: Some(source.name.clone()),
        };
        self.lock
            .set(serde_json::to_string(&self.memory).map_err(LogError::unreadable)?)?;

        let mut is_replaced = false;
        self.record(current.log(path, false), source, |log| {
            if is_replaced {
                return Ok(false);
            }
            sleep(POLL);
            let now = Listing::read(path, since)?;
            // The file may have moved to where the listing can't see it, so read it once more through its handle.
            is_replaced = now.inode() != listing.inode() && now.length() > 0;
            log.is_final = is_replaced && log.file.metadata()?.nlink() > 0;
            let is_out_of_sight = now.inode() != listing.inode()
                && now.rotated.len() <= listing.rotated.len()
                && now.rotated.iter().all(|entry| {
                    listing
                        .rotated
                        .iter()
                        .any(|known| (known.inode, known.length) == (entry.inode, entry.length))
                });
            Ok(is_replaced || is_out_of_sight || now.has_same_files(&listing))
        })
    }

    /// Records a file up to its end, and again for as long as `wait` returns `true`.
    fn record(
        &mut self,
        log: LogFile<'_>,
        source: Source,
        mut wait: impl FnMut(&mut LogFile<'_>) -> Result<bool>,
    ) -> Result {
        let position = source.name.clone();
        let (mut reader, mut queue) = (
            FileReader::new(log, self.importer),
            Queue::new(self.importer, &self.importer.options, Some(source)),
        );
        reader.decoder.expect_continuation();

        let mut unreadable = 0;
        let mut read_all = || loop {
            while reader.advance(&mut |row| queue.push_new(row))? {}
            if reader.log.is_final && reader.decoder.is_waiting() {
                await_ancestors(self.importer, &mut reader, &mut queue)?;
            }
            queue.flush()?;

            if unreadable < reader.decoder.notes().unreadable {
                unreadable = reader.decoder.notes().unreadable;
                self.importer
                    .count_skipped_in(&position, reader.decoder.notes())?;
            }
            (self.importer.progress)(&format!(
                "following: {} rows recorded",
                self.report.counts.recorded + queue.durable
            ));
            if !wait(&mut reader.log)? {
                return Ok(());
            }
        };

        let read = read_all();
        let written = queue.finish();
        self.report.add(&queue.report, reader.decoder.notes(), 0);
        written.and(read)
    }
}
