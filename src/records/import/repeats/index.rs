//! The part of the chain that calls are compared with.
//!
//! A call is recorded after it happened, so the chain is read backwards only as far as the calls' times require.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use super::Route;
use super::comparison::{Owner, whole_context};
use super::identity::Identities;
use super::table::{Known, RecordTable, TableEntry};
use crate::chain::lines::ReadLineError;
use crate::records::log::book::records_dir;
use crate::records::log::retraction::is_retracted;
use crate::records::privacy::persons::PersonKeys;
use crate::records::{EventKind, OpenedRecord, RecordLog, RecordsError, StoredRecord};
use crate::storage::LedgerFiles;
use crate::values::time::Timestamp;

/// How far back requests are compared. Reading more would hold up all other clients.
const RECENT: u64 = 250_000;

/// The most records with one key that are compared with a call.
const MAX_COMPARED: usize = 1_024;

/// More records with one key than this are listed once, instead of for each call.
const SMALL_GROUP: usize = 32;

/// A set of record numbers, stored as a sparse bitmap.
#[derive(Default)]
struct Numbers(BTreeMap<u64, u128>);

impl Numbers {
    fn insert(&mut self, number: u64) {
        *self.0.entry(number / 128).or_default() |= 1 << (number % 128);
    }

    fn contains(&self, number: u64) -> bool {
        self.0
            .get(&(number / 128))
            .is_some_and(|bits| bits & (1 << (number % 128)) != 0)
    }
}

/// The unused records with one key, such as the rows of a batch that share an id and a time.
#[derive(Default)]
struct Group {
    /// Oldest first, which is the order in which they usually arrive again.
    places: VecDeque<u64>,
    listed_up_to: u64,
}

pub(super) struct Index {
    ledger: PathBuf,
    route: Route,
    pub(super) identities: Identities,
    table: RecordTable,
    groups: BTreeMap<u64, Group>,
    /// The records that the current input has written, or that have matched one of its calls.
    used: Numbers,
    /// The records from `first` to `seen` are in `table`, `used` or `unread`.
    first: u64,
    pub(super) seen: u64,
    unread: Vec<Range<u64>>,
    /// The last record when the table was created, and the number of records added since.
    base: u64,
    added: u64,
    /// Everything that was recorded after this time is covered. It is `None` until a call is looked up.
    covered_since: Option<u64>,
    /// No record in the table happened after this.
    pub(super) latest: Option<Timestamp>,
}

impl Index {
    pub(super) fn new(ledger: &Path, route: Route, last: u64) -> Self {
        Self {
            ledger: ledger.to_owned(),
            route,
            identities: Identities::new(route),
            table: RecordTable::new(records_dir(ledger)),
            groups: BTreeMap::new(),
            used: Numbers::default(),
            first: last + 1,
            seen: last,
            unread: Vec::new(),
            base: last,
            added: 0,
            covered_since: None,
            latest: None,
        }
    }

    /// Catches up with the records that others have added, up to `before`. Those up to `written` are on disk.
    pub(super) fn catch_up(
        &mut self,
        before: u64,
        written: u64,
        keys: &PersonKeys,
    ) -> Result<(), RecordsError> {
        if self.route == Route::Requests {
            self.used = Numbers::default();
            self.groups.clear();
        }

        // A table can be rebuilt only from disk, so don't read or rebuild until all of its records are written.
        if self.seen <= written && !self.read_up_to(written, keys)? {
            *self = Self {
                used: std::mem::take(&mut self.used),
                ..Self::new(&self.ledger, self.route, written)
            };
        }
        self.postpone_up_to(before);
        Ok(self.table.make_room().map_err(ReadLineError::Io)?)
    }

    fn postpone_up_to(&mut self, last: u64) {
        if self.seen < last {
            self.unread.push(self.seen + 1..last + 1);
            self.added += last - self.seen;
            self.seen = last;
        }
    }

    /// Loads the unread records. Returns `false` if the index should be rebuilt instead: it is unused, an erasure or
    /// retraction has outdated it, or it has grown too much. The last keeps a long-running process from filling the
    /// disk.
    fn read_up_to(&mut self, written: u64, keys: &PersonKeys) -> Result<bool, RecordsError> {
        self.postpone_up_to(written);
        if self.covered_since.is_none() || self.added > RECENT.max(self.base + 1 - self.first) {
            return Ok(false);
        }
        while let Some(numbers) = self.unread.last().cloned() {
            if self.load(numbers, keys)? {
                return Ok(false);
            }
            self.unread.pop();
        }
        Ok(true)
    }

    /// Reads the records that were written after a time.
    #[inline]
    pub(super) fn cover(&mut self, micros: u64, keys: &PersonKeys) -> Result<(), RecordsError> {
        if self.covered_since.is_some_and(|since| since <= micros) {
            return Ok(());
        }
        let (first, since) = self.start_before(micros).map_err(ReadLineError::Io)?;
        self.load(first..self.first, keys)?;
        self.first = first;
        self.covered_since = Some(since);
        Ok(())
    }

    /// Returns the number and time of the first record in the last file that began before a time.
    fn start_before(&self, micros: u64) -> io::Result<(u64, u64)> {
        let files = LedgerFiles::of_dir(&records_dir(&self.ledger));
        let oldest = match self.route {
            Route::Requests => self.base.saturating_sub(RECENT) + 1,
            _ => 1,
        };
        for segment in files.segments()?.iter().rev() {
            if (oldest..self.first).contains(&segment.first_seq)
                && let Some((_, line)) = files.find(segment.first_seq)?
                && let Some(record) = StoredRecord::unhashed(&line)
                && record.line.timestamp.as_micros() < micros
            {
                return Ok((segment.first_seq, record.line.timestamp.as_micros()));
            }
        }
        Ok((oldest, 0))
    }

    /// Adds records from disk. Returns whether they include an erasure or a retraction, which outdates earlier entries.
    fn load(&mut self, numbers: Range<u64>, keys: &PersonKeys) -> Result<bool, RecordsError> {
        let files = LedgerFiles::of_dir(&records_dir(&self.ledger));
        let segments = files.segments().map_err(ReadLineError::Io)?;
        let first = numbers
            .start
            .max(segments.first().map_or(1, |segment| segment.first_seq));
        if first >= numbers.end {
            return Ok(false);
        }

        let retractions = RecordLog::at(&self.ledger).retractions()?;
        let erased_slots: BTreeSet<u64> =
            keys.tombstones().iter().map(|stone| stone.slot).collect();
        let mut changes_earlier = false;
        for line in files
            .range(first, numbers.end - 1)
            .map_err(ReadLineError::Io)?
        {
            let line = match line {
                Ok(line) => line,
                // Live input may not exist anywhere else, so damage to old records must not keep it out.
                Err(_) if self.route.is_live() => break,
                Err(error) => return Err(ReadLineError::Io(error).into()),
            };
            let Some(record) = StoredRecord::unhashed(&line) else {
                continue;
            };
            let event = record.event().map(|event| event.kind());
            changes_earlier |= matches!(event, Some(EventKind::Erased | EventKind::Retracted));

            if !is_retracted(&record, &retractions) && self.identities.is_comparable(&record) {
                let opened = OpenedRecord::new(&record, Some(keys))?;
                let known = Known {
                    number: record.line.seq,
                    identity: self.identities.of_record(&opened),
                    person: Owner::of_record(&record, keys, &erased_slots)?,
                    recorded_at: record.line.timestamp,
                };
                let hidden = opened.hidden_context().map(ToString::to_string);
                let context = whole_context(record.context, hidden.as_deref());
                self.insert(&known, &context, record.happened_at);
                self.table.make_room().map_err(ReadLineError::Io)?;
            }
        }
        Ok(changes_earlier)
    }

    pub(super) fn insert(&mut self, known: &Known, context: &str, happened_at: Timestamp) {
        self.table.insert(known, context);
        self.latest = self.latest.max(Some(happened_at));
    }

    /// Counts the records that the current input has added after `seen`.
    pub(super) fn add_own(&mut self, count: u64) {
        if self.route == Route::Requests {
            self.added += count;
        } else {
            for number in self.seen + 1..=self.seen + count {
                self.used.insert(number);
            }
        }
        self.seen += count;
    }

    /// A quick test without false negatives: `false` means that the table lacks the key.
    pub(super) fn may_have(&self, key: u64) -> bool {
        self.table.last_place(key) > 0
    }

    /// Uses up the oldest record with a key that passes both tests. Returns whether there was one.
    pub(super) fn take(
        &mut self,
        key: u64,
        may_be_same: impl Fn(&Known) -> bool,
        has_same_context: impl Fn(&Known, &str) -> bool,
    ) -> io::Result<bool> {
        let mut group = self.groups.remove(&key).unwrap_or_default();
        let was_large = group.listed_up_to > 0;
        let is_large = self.list(key, &mut group)? > SMALL_GROUP;

        let mut found = None;
        for (position, place) in group.places.iter().enumerate().take(MAX_COMPARED) {
            let entry = self.table.entry(*place)?;
            if may_be_same(&entry.known)
                && has_same_context(&entry.known, &self.table.context(&entry)?)
            {
                self.used.insert(entry.known.number);
                found = Some(position);
                break;
            }
        }
        if let Some(position) = found {
            group.places.remove(position);
            group
                .places
                .shrink_to(2 * group.places.len().next_power_of_two());
        }

        if was_large || is_large {
            self.groups.insert(key, group);
        }
        Ok(found.is_some())
    }

    /// Adds a key's new records to its group, and returns the number of entries with that key that it read.
    fn list(&self, key: u64, group: &mut Group) -> io::Result<usize> {
        let mut newest_first = Vec::new();
        let mut count = 0;
        let mut place = self.table.last_place(key);
        // Each submission lists the group again, so without a limit a client that always sends one id would keep
        // slowing down.
        while place > group.listed_up_to && (count < MAX_COMPARED || self.route != Route::Requests)
        {
            let TableEntry {
                known, previous, ..
            } = self.table.entry(place)?;
            if known.identity.key == key {
                count += 1;
                if !self.used.contains(known.number) {
                    newest_first.push(place);
                }
            }
            place = previous;
        }

        group.places.extend(newest_first.into_iter().rev());
        group.listed_up_to = self.table.last_place(key);
        Ok(count)
    }
}
