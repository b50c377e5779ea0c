//! Parts of the state that may still be in a snapshot.
//!
//! A snapshot holds the same structures as memory does, cut into pages: one for each node of a map, each proposal,
//! each grant and each ballot's signature. A page names its children by their SHA-256, so the root page determines all
//! others. A [`Paged`] value is read on first use and equals the value that was written, so callers can't tell whether
//! it came from a file.

use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};

use super::stored::Stored;
use crate::values::digest::Digest;

/// Where a page is in its file. This is only a hint: a page is accepted only if it has the right hash.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Location {
    pub(crate) offset: u64,
    pub(crate) length: u64,
}

/// The hash and location of a page.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct PageRef {
    /// The SHA-256 of its content.
    pub(crate) hash: Digest,
    pub(crate) location: Location,
}

/// An encoded value.
#[derive(Debug, Clone, Default)]
pub(crate) struct Page {
    pub(crate) content: Vec<u8>,
    /// The location of each child whose hash is in `content`. Locations are not hashed, so equal states have equal
    /// hashes in any file.
    pub(crate) children: Vec<Location>,
}

/// Tells the open files of pages apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PageFileId {
    pub(crate) device: u64,
    pub(crate) inode: u64,
}

/// Provides the pages of one snapshot.
pub(crate) trait PageSource: Send + Sync + UnwindSafe + RefUnwindSafe {
    fn id(&self) -> PageFileId;

    /// Returns the page with this hash, or `None` if it can be neither read nor recovered.
    fn page(&self, wanted: &PageRef) -> Option<Page>;

    /// Abandons the computation that needs a lost page, because any value in its place could give a wrong answer.
    fn abandon(&self) -> !;
}

/// Receives the pages of a snapshot that is being written, children before their parents.
pub(crate) trait PageSink {
    fn put(&mut self, hash: Digest, page: Page) -> Location;

    /// Returns whether the sink already has the pages of this file, so that they need not be written again.
    fn has_pages_of(&self, file: PageFileId) -> bool;
}

/// Encodes a value into `sink`, and returns its root page.
pub(crate) fn write_page<T: Stored>(value: &T, sink: &mut dyn PageSink) -> PageRef {
    let mut writer = PageWriter {
        page: Page::default(),
        sink,
    };
    value.write(&mut writer);
    let hash = Digest::of(&writer.page.content);
    let location = writer.sink.put(hash, writer.page);
    PageRef { hash, location }
}

/// Decodes a value, whose children will come from `source`.
pub(crate) fn read_page<T: Stored>(page: &Page, source: &Arc<dyn PageSource>) -> Option<T> {
    let mut reader = PageReader {
        content: &page.content,
        children: page.children.iter(),
        source,
    };
    let value = T::read(&mut reader)?;
    reader.content.is_empty().then_some(value)
}

pub(crate) struct PageWriter<'a> {
    page: Page,
    sink: &'a mut dyn PageSink,
}

impl PageWriter<'_> {
    pub(in crate::rules) fn put(&mut self, bytes: &[u8]) {
        self.page.content.extend_from_slice(bytes);
    }
}

pub(crate) struct PageReader<'a> {
    content: &'a [u8],
    children: std::slice::Iter<'a, Location>,
    source: &'a Arc<dyn PageSource>,
}

impl<'a> PageReader<'a> {
    pub(in crate::rules) fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.content.split_at_checked(count)?;
        self.content = rest;
        Some(taken)
    }
}

/// A copy-on-write value, like an [`Arc`], that has a page of its own in a snapshot.
pub(in crate::rules) enum Paged<T> {
    InMemory(Arc<T>),
    InSnapshot(Arc<OnDemand<T>>),
}

/// A page that is read and decoded on first use.
pub(in crate::rules) struct OnDemand<T> {
    page: PageRef,
    source: Arc<dyn PageSource>,
    decode: fn(&Page, &Arc<dyn PageSource>) -> Option<T>,
    value: OnceLock<Arc<T>>,
}

impl<T> OnDemand<T> {
    fn load(&self) -> Arc<T> {
        let page = self.source.page(&self.page);
        match page.and_then(|page| (self.decode)(&page, &self.source)) {
            Some(value) => Arc::new(value),
            None => self.source.abandon(),
        }
    }
}

impl<T> Paged<T> {
    pub(in crate::rules) fn new(value: T) -> Self {
        Self::InMemory(Arc::new(value))
    }

    pub(in crate::rules) fn get(&self) -> &T {
        self.shared()
    }

    /// Like [`get`](Self::get), but a page that has to be read does not stay in memory.
    pub(in crate::rules) fn peek(&self) -> Arc<T> {
        match self {
            Self::InMemory(value) => Arc::clone(value),
            Self::InSnapshot(stored) => match stored.value.get() {
                Some(value) => Arc::clone(value),
                None => stored.load(),
            },
        }
    }

    /// Returns an equal value that reads its page again, and keeps the result to itself. `copy` is called instead for a
    /// value that has no page.
    pub(in crate::rules) fn unread(&self, copy: impl FnOnce(&Arc<T>) -> Arc<T>) -> Self {
        match self {
            Self::InMemory(value) => Self::InMemory(copy(value)),
            Self::InSnapshot(stored) => Self::InSnapshot(Arc::new(OnDemand {
                page: stored.page,
                source: Arc::clone(&stored.source),
                decode: stored.decode,
                value: OnceLock::new(),
            })),
        }
    }

    fn shared(&self) -> &Arc<T> {
        match self {
            Self::InMemory(value) => value,
            Self::InSnapshot(stored) => stored.value.get_or_init(|| stored.load()),
        }
    }

    /// Returns the value for writing. It is detached from its page first, so that the next snapshot writes it again.
    pub(in crate::rules) fn make_mut(&mut self) -> &mut T
    where
        T: Clone,
    {
        match self {
            Self::InMemory(value) => Arc::make_mut(value),
            Self::InSnapshot(_) => {
                *self = Self::InMemory(Arc::clone(self.shared()));
                self.make_mut()
            }
        }
    }
}

impl<T: Stored> Stored for Paged<T> {
    fn write(&self, out: &mut PageWriter<'_>) {
        let child = match self {
            Self::InSnapshot(stored) if out.sink.has_pages_of(stored.source.id()) => stored.page,
            _ => write_page::<T>(&self.peek(), out.sink),
        };
        child.hash.write(out);
        out.page.children.push(child.location);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        let child = PageRef {
            hash: Digest::read(page)?,
            location: page.children.next().copied().unwrap_or_default(),
        };
        Some(Self::InSnapshot(Arc::new(OnDemand {
            page: child,
            source: Arc::clone(page.source),
            decode: read_page,
            value: OnceLock::new(),
        })))
    }
}

impl<T> Clone for Paged<T> {
    fn clone(&self) -> Self {
        match self {
            Self::InMemory(value) => Self::InMemory(Arc::clone(value)),
            Self::InSnapshot(stored) => Self::InSnapshot(Arc::clone(stored)),
        }
    }
}

impl<T: PartialEq> PartialEq for Paged<T> {
    fn eq(&self, other: &Self) -> bool {
        self.shared() == other.shared()
    }
}

impl<T: Eq> Eq for Paged<T> {}

impl<T: fmt::Debug> fmt::Debug for Paged<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}
