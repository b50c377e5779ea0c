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
    pub count: u64,
    /// Those without a recorded end.
    pub unended: u64,
    /// Those whose end was not observed. They may have ended at any time before the recorded one.
    pub inferred_ends: u64,
    pub first_start: Timestamp,
    /// The last of the recorded ends.
    pub last_end: Option<Timestamp>,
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
    is_inferred: bool,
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
                    is_inferred: event.detail().is_some_and(RecordEvent::is_inferred_end),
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
            let end = self.ends.get(&run).copied();
            if at > *period.end() || end.is_some_and(|end| end.at < *period.start()) {
                continue;
            }
            let version = versions
                .entry((name.clone(), grant))
                .or_insert(VersionProcesses {
                    name,
                    grant,
                    count: 0,
                    unended: 0,
                    inferred_ends: 0,
                    first_start: at,
                    last_end: None,
                });
            version.count += 1;
            version.unended += u64::from(end.is_none());
            version.inferred_ends += u64::from(end.is_some_and(|end| end.is_inferred));
            version.first_start = version.first_start.min(at);
            version.last_end = version.last_end.max(end.map(|end| end.at));
        }

        let mut versions = Vec::from_iter(versions.into_values());
        versions.sort_by_key(|version| (version.name.clone(), version.first_start));
        versions
    }
}
