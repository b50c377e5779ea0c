//! Saves the counts, so that a new process reads only the records added since.
//!
//! The file is ignored whenever it cannot be read or does not match. A rebuild then lacks only what was pruned.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::corrections::Corrections;
use super::{Backfill, DailyUses, Reasons, RefusedBatches, SetAside, UseCounts, UsedName};
use crate::records::log::completeness::Omissions;
use crate::records::log::disk;
use crate::records::usage::processes::ProcessTally;
use crate::records::usage::refusals::Refusals;
use crate::records::{ClockOffsets, Enforcement, RecordEvent, Retraction, StoredRecord};
use crate::rules::kind::GrantKind;
use crate::storage::LedgerFiles;
use crate::storage::side_files::REBUILT;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, Subject};
use crate::values::time::Timestamp;

const FILE: &str = "uses.json";

type Days = BTreeMap<Timestamp, Reasons>;

/// What the file has about a name beside its days.
#[derive(Default, Serialize, Deserialize)]
struct SavedDenials {
    backfilled: BTreeMap<Timestamp, Backfill>,
    last_local_denial: Option<Timestamp>,
}

#[derive(Serialize, Deserialize)]
struct Saved {
    first_day: Timestamp,
    /// The oldest record on disk. Earlier releases ignore the file once that has changed.
    first: u64,
    last: u64,
    last_hash: Digest,
    names: Vec<(GrantKind, String, Days, Option<Timestamp>)>,
    details: Vec<(GrantKind, String, SavedDenials)>,
    enforcement: BTreeMap<Subject, Enforcement>,
    /// Earlier releases count these calls as violations. Their files lack this field, and so are ignored.
    set_aside: Vec<(GrantKind, String, BTreeMap<Timestamp, SetAside>)>,
    retractions: Vec<Retraction>,
    switch_offs: BTreeMap<GrantId, Vec<RecordEvent>>,
    connected: BTreeSet<Subject>,
    refused_batches: BTreeMap<Timestamp, RefusedBatches>,
    omissions: Omissions,
    refusals: Refusals,
    /// A file without this field is ignored too, because it has dropped the last uses after 90 days.
    first_uses: BTreeMap<GrantId, Timestamp>,
    last_uses: BTreeMap<GrantId, Timestamp>,
    #[serde(default)]
    has_older_events: bool,
    /// Earlier releases drop this field. The records that remain are then assessed again.
    #[serde(default)]
    corrections: Corrections,
    #[serde(default)]
    processes: ProcessTally,
    #[serde(default)]
    clock_offsets: ClockOffsets,
}

pub(super) fn load(log: &LedgerFiles, first_day: Timestamp) -> Option<UseCounts> {
    let saved: Saved = disk::load(&log.dir().join(FILE), REBUILT).ok()??;
    let matches = saved.first_day <= first_day && hash_of(log, saved.last)? == saved.last_hash;

    let mut names = BTreeMap::new();
    for (kind, name, days, last_denied) in saved.names {
        let uses = DailyUses {
            days,
            last_denied,
            last_local_denial: None,
        };
        names.insert(UsedName { kind, name }, uses);
    }
    let mut backfills = BTreeMap::new();
    for (kind, name, denials) in saved.details {
        let name = UsedName { kind, name };
        if let Some(uses) = names.get_mut(&name) {
            uses.last_local_denial = denials.last_local_denial;
        }
        backfills.insert(name, denials.backfilled);
    }

    matches.then(|| UseCounts {
        names,
        backfills,
        enforcement: saved.enforcement,
        set_aside: (saved.set_aside.into_iter())
            .map(|(kind, name, days)| (UsedName { kind, name }, days))
            .collect(),
        retractions: saved.retractions,
        switch_offs: saved.switch_offs,
        connected: saved.connected,
        refused_batches: saved.refused_batches,
        omissions: saved.omissions,
        refusals: saved.refusals,
        first_uses: saved.first_uses,
        last_uses: saved.last_uses,
        has_older_events: saved.has_older_events,
        corrections: saved.corrections,
        processes: saved.processes,
        clock_offsets: saved.clock_offsets,
        overruns: Vec::new(),
        next: saved.last + 1,
        saved: saved.last + 1,
    })
}

pub(super) fn save(
    counts: &UseCounts,
    log: &LedgerFiles,
    first: u64,
    first_day: Timestamp,
) -> Option<()> {
    let UseCounts {
        names,
        backfills,
        enforcement,
        set_aside,
        retractions,
        switch_offs,
        connected,
        refused_batches,
        omissions,
        refusals,
        first_uses,
        last_uses,
        has_older_events,
        corrections,
        processes,
        clock_offsets,
        next,
        ..
    } = counts.clone();

    let mut details = BTreeMap::<UsedName, SavedDenials>::new();
    for (name, backfilled) in backfills {
        details.entry(name).or_default().backfilled = backfilled;
    }
    for (name, uses) in &names {
        if uses.last_local_denial.is_some() {
            details.entry(name.clone()).or_default().last_local_denial = uses.last_local_denial;
        }
    }

    let saved = Saved {
        first_day,
        first,
        last: next - 1,
        last_hash: hash_of(log, next - 1)?,
        names: (names.into_iter())
            .map(|(used, uses)| (used.kind, used.name, uses.days, uses.last_denied))
            .collect(),
        details: (details.into_iter())
            .map(|(used, details)| (used.kind, used.name, details))
            .collect(),
        enforcement,
        set_aside: (set_aside.into_iter())
            .map(|(used, days)| (used.kind, used.name, days))
            .collect(),
        retractions,
        switch_offs,
        connected,
        refused_batches,
        omissions,
        refusals,
        first_uses,
        last_uses,
        has_older_events,
        corrections,
        processes,
        clock_offsets,
    };
    disk::save(&log.dir().join(FILE), &saved).ok()
}

fn hash_of(log: &LedgerFiles, seq: u64) -> Option<Digest> {
    let (_, line) = log.find(seq).ok()??;
    Some(StoredRecord::read(&line).ok()?.line.entry_hash)
}
