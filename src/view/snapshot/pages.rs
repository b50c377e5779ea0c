//! A snapshot's file of pages. Each page is stored as its content, then the locations of its children, then the length
//! of the content.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a failed repair is retried after a pause"
)]

use std::fs::{File, Metadata};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use parking_lot::Mutex;

use super::rebuilt::RebuiltPages;
use crate::rules::State;
use crate::rules::paging::paged::{
    Location, Page, PageFileId, PageRef, PageSink, PageSource, read_page, write_page,
};
use crate::storage::hard_links::is_same_file;
use crate::values::digest::Digest;

/// Limits the allocation that a damaged length can cause. A real page that is longer is rebuilt from the ledger.
const MAX_PAGE_BYTES: u64 = 256 << 20;

/// Replays the ledger up to the snapshot's entry.
pub(crate) type Rebuild = Box<dyn Fn() -> Option<Arc<State>> + Send + Sync>;

/// The pages of an open snapshot. If one is damaged, the ledger is replayed to get it back.
pub(crate) struct PageFile {
    file: File,
    id: PageFileId,
    length: u64,
    /// Asserting unwind safety is sound, because this is only called to fill `rebuilt`, which a panic leaves empty.
    rebuild: AssertUnwindSafe<Rebuild>,
    rebuilt: OnceLock<RebuiltPages>,
    /// When to try again after a failed replay. The lock is held during a replay, so that only one runs at a time.
    retry_at: AssertUnwindSafe<Mutex<Option<Instant>>>,
}

impl PageFile {
    pub(super) fn new(file: File, rebuild: Rebuild) -> io::Result<Self> {
        let found = file.metadata()?;
        Ok(Self {
            id: id_of(&found),
            length: found.len(),
            file,
            rebuild: AssertUnwindSafe(rebuild),
            rebuilt: OnceLock::new(),
            retry_at: AssertUnwindSafe::default(),
        })
    }

    /// Reads a state's root page. The state reads its other pages from this file on demand.
    pub(super) fn read_state(self: &Arc<Self>, root: &PageRef) -> Option<State> {
        let source = Arc::clone(self) as Arc<dyn PageSource>;
        read_page(&self.read(root)?, &source)
    }

    /// Returns `None` unless the file has a page with the wanted hash at that location.
    fn read(&self, wanted: &PageRef) -> Option<Page> {
        let Location { offset, length } = wanted.location;
        if length > self.length.min(MAX_PAGE_BYTES) {
            return None;
        }
        let mut content = vec![0; usize::try_from(length).ok()?];
        self.file.read_exact_at(&mut content, offset).ok()?;

        let (rest, end) = content.split_last_chunk()?;
        let end = usize::try_from(u64::from_le_bytes(*end)).ok()?;
        let (numbers, _) = rest.get(end..)?.as_chunks();
        let (pairs, _) = numbers.as_chunks();
        let children = pairs.iter().map(|[offset, length]| Location {
            offset: u64::from_le_bytes(*offset),
            length: u64::from_le_bytes(*length),
        });
        let children = children.collect();

        content.truncate(end);
        (Digest::of(&content) == wanted.hash).then_some(Page { content, children })
    }

    /// Rebuilds all pages by replay, once.
    fn rebuilt(&self) -> Option<&RebuiltPages> {
        let mut retry_at = self.retry_at.lock();
        let started = Instant::now();
        if self.rebuilt.get().is_some() || retry_at.is_some_and(|at| started < at) {
            return self.rebuilt.get();
        }

        let Some(state) = (self.rebuild.0)() else {
            // A ledger that is damaged near its end must not be replayed for every question.
            *retry_at = Some(started + started.elapsed() * 5);
            return None;
        };
        Some(self.rebuilt.get_or_init(|| RebuiltPages::of(&state)))
    }

    /// Returns whether `path` still names this file, and no damage has been found in it.
    pub(super) fn is_intact_at(&self, path: &Path) -> io::Result<bool> {
        Ok(self.rebuilt.get().is_none() && is_same_file(&self.file, path)?)
    }
}

impl PageSource for PageFile {
    fn id(&self) -> PageFileId {
        self.id
    }

    fn page(&self, wanted: &PageRef) -> Option<Page> {
        if let Some(page) = self.read(wanted) {
            return Some(page);
        }
        self.rebuilt()?.page(&wanted.hash)
    }

    fn abandon(&self) -> ! {
        super::lost::abandon()
    }
}

/// A file's inode is not used again while the file is open, even if it has been removed.
fn id_of(file: &Metadata) -> PageFileId {
    PageFileId {
        device: file.dev(),
        inode: file.ino(),
    }
}

struct Appender<W> {
    out: W,
    offset: u64,
    /// The file that is appended to. `None` counts the pages of every file as written.
    file: Option<PageFileId>,
    /// Nothing is written after the first failure.
    outcome: io::Result<()>,
}

impl<W: Write> Appender<W> {
    const fn new(out: W, offset: u64, file: Option<PageFileId>) -> Self {
        Self {
            out,
            offset,
            file,
            outcome: Ok(()),
        }
    }

    fn write(mut self, state: &State) -> io::Result<PageRef> {
        let first = write_page(state, &mut self);
        self.outcome?;
        self.out.flush()?;
        Ok(first)
    }
}

impl<W: Write> PageSink for Appender<W> {
    fn put(&mut self, _: Digest, page: Page) -> Location {
        let mut bytes = page.content;
        let end = bytes.len() as u64;
        for child in page.children {
            bytes.extend(child.offset.to_le_bytes());
            bytes.extend(child.length.to_le_bytes());
        }
        bytes.extend(end.to_le_bytes());
        if self.outcome.is_ok() {
            self.outcome = self.out.write_all(&bytes);
        }
        let location = Location {
            offset: self.offset,
            length: bytes.len() as u64,
        };
        self.offset += location.length;
        location
    }

    fn has_pages_of(&self, file: PageFileId) -> bool {
        self.file.is_none_or(|own| own == file)
    }
}

/// Appends the pages of a state that the file does not have yet, and returns the root page.
pub(super) fn append(file: &mut File, state: &State) -> io::Result<PageRef> {
    let found = file.metadata()?;
    let out = BufWriter::with_capacity(1 << 18, file);
    Appender::new(out, found.len(), Some(id_of(&found))).write(state)
}

/// Returns the hash of a whole state, and the size of those pages that are not in a snapshot yet. No page is read.
pub(crate) fn measure(state: &State) -> (Digest, u64) {
    let mut nowhere = Appender::new(io::sink(), 0, None);
    let first = write_page(state, &mut nowhere);
    (first.hash, nowhere.offset)
}
