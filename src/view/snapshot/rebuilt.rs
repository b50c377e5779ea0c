//! The pages that a replay has computed again, because the snapshot is damaged.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;

use super::log::temporary_file;
use crate::rules::State;
use crate::rules::paging::paged::{Location, Page, PageFileId, PageSink, write_page};
use crate::values::digest::Digest;

/// A state's pages by their hashes. Replay is deterministic, so those are the same as in the snapshot.
pub(super) struct RebuiltPages {
    file: Option<File>,
    length: u64,
    in_file: BTreeMap<Digest, Location>,
    /// The first page that could not be written to the file, and all later ones.
    in_memory: BTreeMap<Digest, Vec<u8>>,
}

impl RebuiltPages {
    pub(super) fn of(state: &State) -> Self {
        let mut pages = Self {
            file: temporary_file().ok(),
            length: 0,
            in_file: BTreeMap::new(),
            in_memory: BTreeMap::new(),
        };
        write_page(state, &mut pages);
        pages
    }

    /// The children of the page have no locations, so they are looked up by their hashes too.
    pub(super) fn page(&self, hash: &Digest) -> Option<Page> {
        let content = match self.in_memory.get(hash) {
            Some(content) => content.clone(),
            None => self.read(hash)?,
        };
        Some(Page {
            content,
            children: Vec::new(),
        })
    }

    fn read(&self, hash: &Digest) -> Option<Vec<u8>> {
        let Location { offset, length } = *self.in_file.get(hash)?;
        let mut content = vec![0; usize::try_from(length).ok()?];
        let file = self.file.as_ref()?;
        file.read_exact_at(&mut content, offset).ok()?;
        (Digest::of(&content) == *hash).then_some(content)
    }
}

impl PageSink for RebuiltPages {
    fn put(&mut self, hash: Digest, page: Page) -> Location {
        if self.in_memory.is_empty()
            && let Some(file) = &mut self.file
            && file.write_all(&page.content).is_ok()
        {
            let location = Location {
                offset: self.length,
                length: page.content.len() as u64,
            };
            self.length += location.length;
            self.in_file.insert(hash, location);
        } else {
            self.in_memory.insert(hash, page.content);
        }
        Location::default()
    }

    fn has_pages_of(&self, _: PageFileId) -> bool {
        false
    }
}
