//! Gathers the supervised processes of a record log. Their calls leave no records, so without this a model that served
//! all year would look unused, and one that ignored a stop would look obedient.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::assessment::lifetime::{Lifetime, Lifetimes, Overrun};
use super::clock::ClockOffsets;
use super::event::RecordEvent;
use super::process::Process;
use super::uses::UsedName;
use crate::records::{Finding, FoundCalls, StoredRecord};
use crate::rules::ended_grant::EndedGrant;
use crate::rules::state::State;
use crate::values::id::GrantId;
use crate::values::time::Timestamp;

/// The most processes that the status keeps track of.
const MOST_RECENT: usize = 1_000;

/// The processes of one model or agent that started under one grant.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "internal")]
pub struct VersionProcesses {
    pub name: UsedName,
    pub grant: Option<GrantId>,
    /// The grants that covered them in the period, in order. For a process that none covered, its last one before.
    pub approvals: Vec<GrantId>,
    /// When the last grant of one of them ended, if that process may have been running then.
    pub approval_ended_at: Option<Timestamp>,
    /// The longest of their overruns.
    pub overrun: Option<Overrun>,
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

impl VersionProcesses {
    fn empty(process: &Process) -> Self {
        Self {
            name: process.name(),
            grant: process.first_grant,
            approvals: Vec::new(),
            approval_ended_at: None,
            overrun: None,
            ran: 0,
            may_have_run: 0,
            unended: 0,
            first_start: Timestamp::MAX,
            last_seen: Timestamp::EARLIEST,
            ended_by: Timestamp::EARLIEST,
        }
    }

    fn add(&mut self, found: &InPeriod<'_>, state: &State) {
        let InPeriod {
            process, period, ..
        } = found;
        if process.last_seen >= *period.start() {
            self.ran += 1;
        } else {
            self.may_have_run += 1;
        }
        self.unended += u64::from(process.end.is_none());
        self.first_start = self.first_start.min(found.started_at);
        self.last_seen = self.last_seen.max(process.last_seen);
        self.ended_by = self.ended_by.max(process.ended_by());

        let approvals = found.approvals();
        if let Some(end) = approvals
            .last()
            .and_then(|last| EndedGrant::of(&state.grants, *last))
            && end.at <= process.ended_by().min(*period.end())
        {
            self.approval_ended_at = self.approval_ended_at.max(Some(end.at));
        }
        for grant in approvals {
            if !self.approvals.contains(&grant) {
                self.approvals.push(grant);
            }
        }

        let overruns = found.overruns().chain(self.overrun);
        self.overrun = overruns.max_by_key(|overrun| overrun.delay_ms());
    }
}

/// A process that had started by the end of a period, and is not known to have ended before it.
struct InPeriod<'a> {
    process: &'a Process,
    started_at: Timestamp,
    lifetime: Lifetime,
    /// In its whole life, each with its own beginning.
    all_overruns: Vec<(Timestamp, Overrun)>,
    period: &'a RangeInclusive<Timestamp>,
}

impl InPeriod<'_> {
    fn approvals(&self) -> Vec<GrantId> {
        let mut earlier = self.process.first_grant;
        let mut grants = Vec::new();
        for (covered, grant) in self.lifetime.grants() {
            if covered.end <= *self.period.start() {
                earlier = Some(grant);
            } else if covered.start <= *self.period.end() {
                grants.push(grant);
            }
        }
        if grants.is_empty() {
            grants.extend(earlier);
        }
        grants
    }

    /// The overruns that reach into the period, each at its whole length.
    fn overruns(&self) -> impl Iterator<Item = Overrun> {
        let all = self.all_overruns.iter().copied();
        all.filter(|(from, overrun)| {
            from <= self.period.end() && overrun.until >= *self.period.start()
        })
        .map(|(_, overrun)| overrun)
    }
}

/// The processes, by the ids of their runs.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ProcessTally(BTreeMap<Uuid, Process>);

impl ProcessTally {
    /// Takes the events of any time, because a process may begin before a period and end after it.
    pub(crate) fn count(&mut self, record: &StoredRecord<'_>, event: &RecordEvent) {
        // A client may post a start without an id, which then matches no end.
        let own_id = Uuid::from_u128(record.line.seq.into());
        self.count_as(event.run().unwrap_or(own_id), event);
    }

    pub(super) fn count_as(&mut self, run: Uuid, event: &RecordEvent) {
        if let Some(process) = Process::of(event) {
            self.insert(run, process);
        }
    }

    /// Adds the tally of the records that follow.
    pub(crate) fn add(&mut self, later: Self) {
        for (run, process) in later.0 {
            self.insert(run, process);
        }
    }

    fn insert(&mut self, run: Uuid, later: Process) {
        match self.0.entry(run) {
            Entry::Occupied(known) => known.into_mut().add(later),
            Entry::Vacant(new) => _ = new.insert(later),
        }
    }

    fn during<'a>(
        &'a self,
        period: &'a RangeInclusive<Timestamp>,
        state: &'a State,
        offsets: &ClockOffsets,
    ) -> impl Iterator<Item = InPeriod<'a>> {
        let mut lifetimes = Lifetimes::new(state, offsets);
        self.0.values().filter_map(move |process| {
            let started_at = process.started_at?;
            if started_at > *period.end() || process.ended_by() < *period.start() {
                return None;
            }
            let lifetime = lifetimes.of(process);
            Some(InPeriod {
                process,
                started_at,
                all_overruns: lifetimes.overruns(process, &lifetime),
                lifetime,
                period,
            })
        })
    }

    /// The processes of a period, sorted by name, and then by the first start.
    pub(crate) fn versions(
        &self,
        period: &RangeInclusive<Timestamp>,
        state: &State,
        offsets: &ClockOffsets,
    ) -> Vec<VersionProcesses> {
        let mut versions = BTreeMap::new();
        for found in self.during(period, state, offsets) {
            let key = (found.process.name(), found.process.first_grant);
            let version = versions
                .entry(key)
                .or_insert_with(|| VersionProcesses::empty(found.process));
            version.add(&found, state);
        }

        let mut versions = Vec::from_iter(versions.into_values());
        for version in &mut versions {
            let granted_at = |id: &GrantId| state.grants.get(*id).map(|grant| grant.granted_at);
            version.approvals.sort_by_key(granted_at);
        }
        versions.sort_by_key(|version| (version.name.clone(), version.first_start));
        versions
    }

    /// One finding for each subject and stop that processes overran in a period.
    pub(crate) fn findings(
        &self,
        period: &RangeInclusive<Timestamp>,
        state: &State,
        offsets: &ClockOffsets,
    ) -> Vec<Finding> {
        let mut by_stop = BTreeMap::new();
        for found in self.during(period, state, offsets) {
            for overrun in found.overruns() {
                let key = (found.process.name(), overrun.stop_at);
                let (count, longest) = by_stop.entry(key).or_insert((0, overrun));
                *count += 1;
                longest.until = longest.until.max(overrun.until);
            }
        }

        let mut findings = Vec::new();
        for ((name, _), (count, longest)) in by_stop {
            let processes = FoundCalls {
                name: name.name,
                grant_kind: name.kind,
                count,
                first_at: longest.stop_at,
                last_at: longest.until,
                is_within_a_second: false,
            };
            findings.push(Finding::RanAfterStop {
                processes,
                delay_ms: longest.delay_ms(),
            });
        }
        findings
    }

    /// A sighting of each process that has no end, which keeps it known when its records are deleted.
    pub(crate) fn sightings(&self) -> impl Iterator<Item = RecordEvent> {
        self.0
            .iter()
            .filter_map(|(run, process)| process.as_sighting(*run))
    }

    /// Keeps the latest of the processes that were seen since `first_day`, and before all others those that overran a
    /// stop. One that is dropped while it runs comes back with its next event.
    pub(super) fn keep_recent(
        &mut self,
        first_day: Timestamp,
        state: Option<&State>,
        offsets: &ClockOffsets,
    ) {
        self.0
            .retain(|_, process| process.started_at.is_some() && process.last_seen >= first_day);
        if self.0.len() <= MOST_RECENT {
            return;
        }

        let mut lifetimes = state.map(|state| Lifetimes::new(state, offsets));
        let mut all = Vec::from_iter(std::mem::take(&mut self.0));
        all.sort_by_cached_key(|(_, process)| {
            let has_overrun = lifetimes.as_mut().is_some_and(|lifetimes| {
                let lifetime = lifetimes.of(process);
                !lifetimes.overruns(process, &lifetime).is_empty()
            });
            Reverse((has_overrun, process.last_seen))
        });
        all.truncate(MOST_RECENT);
        self.0.extend(all);
    }
}
