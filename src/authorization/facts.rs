//! The local facts of a ledger directory, reread only when the directory changes.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the cache depends on the time that has passed"
)]

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::markers::{self, Marker, Note};
use super::{Contacts, Role};
use crate::storage::side_files;

/// The cache expires even if the directory looks unchanged, for file systems that don't maintain its times.
const MAX_AGE: Duration = Duration::from_millis(250);

/// What a ledger directory says about its installation. Nothing here is verified yet.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Facts {
    pub(super) role: Role,
    /// True if this ledger has known replicas, which may hold ballots that it lacks.
    pub(super) has_replicas: bool,
    pub(super) markers: Vec<(Marker, Note)>,
    /// The name of a marker that this version can't read.
    pub(super) unknown: Option<String>,
    /// The last checkpoint, except on a host.
    pub(super) checkpoint: Option<String>,
    pub(super) contacts: Contacts,
}

impl Facts {
    fn read(dir: &Path, earlier: Option<&Self>) -> io::Result<Self> {
        let names = markers::names(dir)?;
        let role = Role::of(&names);
        let found = names.iter().filter_map(|name| Marker::parse(name));
        let note = |marker: Marker| {
            let known = earlier.and_then(|facts| facts.lasting_note(marker));
            known.unwrap_or_else(|| marker.note(dir))
        };
        // An unreadable checkpoint proves no freshness, like a missing one.
        let checkpoint = || side_files::CHECKPOINT.read(dir).ok()?;
        Ok(Self {
            role,
            contacts: Contacts::load(dir),
            has_replicas: names.iter().any(|name| name == side_files::REPLICAS.name()),
            markers: found.map(|marker| (marker, note(marker))).collect(),
            checkpoint: (role != Role::Host).then(checkpoint).flatten(),
            unknown: names
                .into_iter()
                .find(|name| markers::is_newer_format(name)),
        })
    }

    /// A note that need not be read again. A pending stop's note never changes.
    fn lasting_note(&self, marker: Marker) -> Option<Note> {
        let Marker::Pending(_) = marker else {
            return None;
        };
        let (_, note) = self.markers.iter().find(|(known, _)| *known == marker)?;
        note.target.is_some().then(|| note.clone())
    }
}

/// Changes whenever a file in the directory is created, renamed or removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp {
    /// The inode, and the seconds and nanoseconds of its last change.
    directory: Option<(u64, i64, i64)>,
    unsaved: u64,
}

impl Stamp {
    pub(super) fn of(dir: &Path) -> Self {
        let found = std::fs::metadata(dir).ok();
        Self {
            directory: found.map(|found| (found.ino(), found.ctime(), found.ctime_nsec())),
            unsaved: markers::unsaved_changes(),
        }
    }

    /// For how long two changes can get the same stamp: a kernel tick, or up to two seconds on a file system that
    /// stores only whole seconds.
    const fn resolution(self) -> Duration {
        match self.directory {
            Some((_, _, 0)) => Duration::from_secs(2),
            _ => Duration::from_millis(12),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct FactsCache(Option<Cached>);

#[derive(Debug)]
struct Cached {
    facts: Arc<Facts>,
    stamp: Stamp,
    stamp_seen: Instant,
    read: Instant,
}

impl FactsCache {
    /// Returns the facts as of `stamp` or later. Unchanged facts come in the same `Arc`, so callers can compare
    /// pointers.
    pub(super) fn get(&mut self, dir: &Path, stamp: Stamp) -> io::Result<Arc<Facts>> {
        let now = Instant::now();
        let same = self.0.as_ref().filter(|cached| cached.stamp == stamp);
        // A second change within the stamp's resolution leaves the stamp the same, so trust only facts that were read
        // after that window.
        if let Some(cached) = same
            && cached.read - cached.stamp_seen > stamp.resolution()
            && now - cached.read < MAX_AGE
        {
            return Ok(Arc::clone(&cached.facts));
        }

        let stamp_seen = same.map_or(now, |cached| cached.stamp_seen);
        let facts = Facts::read(dir, self.0.as_ref().map(|cached| &*cached.facts))?;
        let facts = match self.0.take() {
            Some(cached) if *cached.facts == facts => cached.facts,
            _ => Arc::new(facts),
        };
        self.0 = Some(Cached {
            facts: Arc::clone(&facts),
            stamp,
            stamp_seen,
            read: now,
        });
        Ok(facts)
    }
}
