//! What today's ledger says about a process, from its start to its end (REC-18).
//!
//! A wrapper keeps its process running for as long as any grant allows it, and no record names a change of grant. So
//! this asks the wrapper's question again wherever the answer may have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::ops::{Bound, Range};

use super::call::{self, Call, Permission};
use super::{record_kind, stops};
use crate::authorization::history::entry_of;
use crate::receipts::confirmation::TIME_TO_STOP;
use crate::records::usage::clock::{ClockOffsets, WrongClock};
use crate::records::usage::process::Process;
use crate::rules::ended_grant::EndedGrant;
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::id::{GrantId, Subject};
use crate::values::time::Timestamp;

/// A process that was seen running more than [`TIME_TO_STOP`] after a stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "internal")]
pub struct Overrun {
    pub stop_at: Timestamp,
    /// The last sighting, or the time from which the process was allowed again.
    pub until: Timestamp,
}

#[allow(missing_docs, reason = "internal")]
impl Overrun {
    #[must_use]
    pub const fn delay_ms(self) -> u64 {
        let micros = self
            .until
            .as_micros()
            .saturating_sub(self.stop_at.as_micros());
        micros.div_ceil(1_000)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cover {
    Grant(GrantId),
    /// A stop of this date denied the process.
    Stop(Timestamp),
    /// Its grant had expired, or the records don't have what it takes to tell.
    Neither,
}

/// The consecutive parts of a process's life.
#[derive(Debug, Default)]
pub(crate) struct Lifetime(Vec<(Range<Timestamp>, Cover)>);

impl Lifetime {
    /// The grants that covered the process, each with its period.
    pub(crate) fn grants(&self) -> impl Iterator<Item = (&Range<Timestamp>, GrantId)> {
        self.0.iter().filter_map(|(period, cover)| match cover {
            Cover::Grant(grant) => Some((period, *grant)),
            _ => None,
        })
    }

    /// The overruns of a process that was last seen at `last_seen`, each with its own beginning.
    fn overruns(&self, last_seen: Timestamp) -> Vec<(Timestamp, Overrun)> {
        let mut overruns = Vec::new();
        for (period, cover) in &self.0 {
            let until = period.end.min(last_seen);
            if let Cover::Stop(stop_at) = *cover
                && period.start <= until
                && stop_at.saturating_add(TIME_TO_STOP) < until
            {
                overruns.push((period.start, Overrun { stop_at, until }));
            }
        }
        overruns
    }

    /// A freeze that a revocation follows is one stop, which keeps the freeze's date.
    fn push(&mut self, period: Range<Timestamp>, cover: Cover) {
        match (self.0.last_mut(), cover) {
            (Some((last, Cover::Stop(_))), Cover::Stop(_)) => last.end = period.end,
            (Some((last, same)), _) if *same == cover => last.end = period.end,
            _ => self.0.push((period, cover)),
        }
    }
}

/// Reads processes by one state of the ledger.
pub(crate) struct Lifetimes<'a> {
    state: &'a State,
    wrong_clocks: Vec<WrongClock>,
    /// Gathering these takes as long as the subject's history, so it is done once for all of its processes.
    changes: BTreeMap<(GrantKind, Subject), BTreeSet<Timestamp>>,
}

impl<'a> Lifetimes<'a> {
    pub(crate) fn new(state: &'a State, offsets: &ClockOffsets) -> Self {
        Self {
            state,
            wrong_clocks: offsets.around_stops(state),
            changes: BTreeMap::new(),
        }
    }

    /// The overruns of a process with this `lifetime`, each with its own beginning. A process may live through many
    /// settings of the clock, so each stop is judged by the offset that was measured for it.
    pub(crate) fn overruns(
        &mut self,
        process: &Process,
        lifetime: &Lifetime,
    ) -> Vec<(Timestamp, Overrun)> {
        let mut overruns = lifetime.overruns(process.last_seen);
        for clock in self.wrong_clocks.clone() {
            // Most processes lived at another time, and need no second reading.
            let started_later = process.started_at > Some(clock.measured_at.max(clock.stop_at));
            if started_later || process.last_seen < clock.since() {
                continue;
            }
            let converted = process.by_host_clock(clock);
            let found = self.of(&converted).overruns(converted.last_seen);
            overruns.retain(|(_, it)| it.stop_at != clock.stop_at);
            overruns.extend(
                found
                    .into_iter()
                    .filter(|(_, it)| it.stop_at == clock.stop_at),
            );
        }
        overruns
    }

    /// The result is empty unless the records name a subject, a start, and a grant that the ledger has.
    pub(crate) fn of(&mut self, process: &Process) -> Lifetime {
        let state = self.state;
        let mut lifetime = Lifetime::default();
        let first = process
            .first_grant
            .filter(|id| state.grants.get(*id).is_some());
        let (Some(subject), Some(start), Some(mut last_grant)) =
            (&process.subject, process.started_at, first)
        else {
            return lifetime;
        };

        let changes = self
            .changes
            .entry((process.kind, subject.clone()))
            .or_insert_with(|| call::changes(state, record_kind(process.kind), subject).collect());
        let later = changes.range((Bound::Excluded(start), Bound::Unbounded));

        let mut from = start;
        for until in later.copied().chain([Timestamp::MAX]) {
            let cover = cover_at(state, process, subject, last_grant, from);
            if let Cover::Grant(grant) = cover {
                last_grant = grant;
            }
            lifetime.push(from..until, cover);
            if until > process.ended_by() {
                break;
            }
            from = until;
        }
        lifetime
    }
}

fn cover_at(
    state: &State,
    process: &Process,
    subject: &Subject,
    last_grant: GrantId,
    at: Timestamp,
) -> Cover {
    let context = process.request.as_ref().map(|request| &request.context);
    let entry = process
        .entry
        .or_else(|| entry_of(state, process.latest_grant?));
    let permission = context.zip(entry).map(|(context, entry)| {
        let call = Call {
            state,
            kind: record_kind(process.kind),
            subject,
            context,
            at,
            entry,
            has_named_keys: true,
        };
        call.permission()
    });

    let grant = match permission {
        Some(Permission::Allowed(grant)) => Some(grant),
        Some(Permission::Denied) => None,
        Some(Permission::Open) | None => named_grant_at(state, process, at),
    };
    match grant {
        Some(grant) => Cover::Grant(grant),
        None if permission == Some(Permission::Open) => Cover::Neither,
        None => stops::in_force(state, last_grant, context, at).map_or(Cover::Neither, Cover::Stop),
    }
}

/// Without the whole context, only the grants that the records name, and their renewals, are known to fit the process.
fn named_grant_at(state: &State, process: &Process, at: Timestamp) -> Option<GrantId> {
    let named = [process.first_grant, process.latest_grant]
        .into_iter()
        .flatten();
    let scope = |id| state.grants.get(id).map(|grant| &grant.terms.scope);
    let renewal =
        |id: &GrantId| stops::successor(state, *id, None).filter(|next| scope(*next) == scope(*id));
    let mut grants = named.flat_map(|id| successors(Some(id), renewal));
    grants.find(|id| {
        state.grants.get(*id).is_some_and(|it| it.granted_at <= at)
            && EndedGrant::of(&state.grants, *id).is_none_or(|end| at < end.at)
            && stops::in_force(state, *id, None, at).is_none()
    })
}
