//! Counts the supervised processes of a period, for the report. Their calls leave no records, so without this a model
//! that served all year would look unused.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use uuid::Uuid;

use super::event::{EventKind, RecordEvent};
use super::uses::UsedName;
use crate::records::StoredRecord;
use crate::values::id::GrantId;
use crate::values::time::Timestamp;

/// The processes of one model or agent that started under one grant.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionProcesses {
    pub name: UsedName,
    pub grant: Option<GrantId>,
    /// Those that are known to have run in the period.
    pub ran: u64,
    /// Those that were last seen before the period, but are not known to have ended before it.
    pub may_have_run: u64,
    /// Those of both kinds that have no recorded end.
    pub unended: u64,
    pub first_start: Timestamp,
    /// The last time at which one of them is known to have been running.
    pub last_seen: Timestamp,
    /// By when all of them had ended; the maximum if that is unknown.
    pub ended_by: Timestamp,
}

#[derive(Debug)]
struct Start {
    name: UsedName,
    grant: Option<GrantId>,
    at: Timestamp,
}

#[derive(Debug, Clone, Copy)]
struct End {
    at: Timestamp,
    known_until: Option<Timestamp>,
}

/// The starts and the ends, each by its run.
#[derive(Debug, Default)]
pub(crate) struct ProcessTally {
    starts: BTreeMap<Uuid, Start>,
    ends: BTreeMap<Uuid, End>,
}

impl ProcessTally {
    /// Takes the events of any time, because a process may begin before the period and end after it.
    pub(crate) fn count(&mut self, record: &StoredRecord<'_>, event: &RecordEvent) {
        // A client may post a start without an id, which then matches no end.
        let own_id = Uuid::from_u128(record.line.seq.into());
        let run = event.run().unwrap_or(own_id);
        match event.kind() {
            EventKind::Started => {
                let start = Start {
                    name: UsedName::of(record),
                    grant: event.grant(),
                    at: event.at(),
                };
                self.starts.insert(run, start);
            }
            // If an operator has declared a silent process stopped, its own report comes later, and replaces that.
            EventKind::Stopped => {
                let end = End {
                    at: event.at(),
                    known_until: event.known_until(),
                };
                self.ends.insert(run, end);
            }
            _ => {}
        }
    }

    /// Adds the tally of the records that follow.
    pub(crate) fn add(&mut self, later: Self) {
        self.starts.extend(later.starts);
        self.ends.extend(later.ends);
    }

    /// The processes that had started by the end of `period`, and are not known to have ended before it. They are
    /// sorted by name, and then by the first start.
    pub(crate) fn during(self, period: &RangeInclusive<Timestamp>) -> Vec<VersionProcesses> {
        let mut versions = BTreeMap::new();
        for (run, Start { name, grant, at }) in self.starts {
            let end = self.ends.get(&run);
            let last_seen = end.and_then(|end| end.known_until).unwrap_or(at).max(at);
            let ended_by = end.map_or(Timestamp::MAX, |end| end.at).max(last_seen);
            if at > *period.end() || ended_by < *period.start() {
                continue;
            }

            let version = versions
                .entry((name.clone(), grant))
                .or_insert(VersionProcesses {
                    name,
                    grant,
                    ran: 0,
                    may_have_run: 0,
                    unended: 0,
                    first_start: at,
                    last_seen,
                    ended_by,
                });
            if last_seen >= *period.start() {
                version.ran += 1;
            } else {
                version.may_have_run += 1;
            }
            version.unended += u64::from(end.is_none());
            version.first_start = version.first_start.min(at);
            version.last_seen = version.last_seen.max(last_seen);
            version.ended_by = version.ended_by.max(ended_by);
        }

        let mut versions = Vec::from_iter(versions.into_values());
        versions.sort_by_key(|version| (version.name.clone(), version.first_start));
        versions
    }
}
