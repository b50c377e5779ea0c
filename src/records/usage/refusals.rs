//! The requests that were denied lately, summed by subject and context.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::event::RecordEvent;
use super::uses::day_before;
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::artifact_scope::ARTIFACT;
use crate::values::id::{GrantId, Subject};
use crate::values::scope::{Context, ScopeKey};
use crate::values::time::Timestamp;

/// The most requests that are counted, since callers choose the names and contexts.
const MOST_REQUESTS: usize = 200;

/// What a denied caller asked for, besides the subject.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "internal")]
pub struct DeniedRequest {
    pub kind: GrantKind,
    pub context: Context,
}

impl DeniedRequest {
    const MAX_BYTES: usize = 1_024;

    /// `None` if the context is too long to keep. A part of it would describe another request.
    #[must_use]
    pub fn new(kind: GrantKind, context: &Context) -> Option<Self> {
        let lengths = context
            .keys()
            .map(|key| key.as_str().len() + context.get(key).map_or(0, str::len));
        (lengths.sum::<usize>() <= Self::MAX_BYTES).then(|| Self {
            kind,
            context: context.clone(),
        })
    }

    pub(super) fn named_by(self, state: &State, subject: &Subject) -> Self {
        Self {
            kind: self.kind,
            context: named_context(&self.context, state, subject),
        }
    }
}

/// Keeps only the values that a verdict about `subject` can depend on. The others may name a person.
#[must_use]
pub fn named_context(context: &Context, state: &State, subject: &Subject) -> Context {
    let ids = GrantKind::ALL
        .iter()
        .flat_map(|kind| state.grants.of(*kind, subject));
    let grants = ids.filter_map(|id| state.grants.get(*id));
    let dimensions = grants.flat_map(|grant| grant.terms.scope.dimensions());
    let named: BTreeSet<_> = dimensions.map(|(key, _)| key).collect();

    // Files that no grant names are outside every grant.
    let unnamed = context
        .keys()
        .filter(|key| key.as_str() != ARTIFACT && !named.iter().any(|named| named.covers(key)));
    let unnamed = Vec::from_iter(unnamed.map(ScopeKey::as_str));
    context.clone().without(&unnamed)
}

/// The denials of one request.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[allow(missing_docs, reason = "internal")]
pub struct DeniedAttempts {
    pub subject: Subject,
    /// `None` if the records have only the subject.
    pub request: Option<DeniedRequest>,
    pub last_at: Timestamp,
    /// The grants that would have allowed it, had they not ended, each with its last denial.
    #[serde(default)]
    pub ended_grants: BTreeMap<GrantId, Timestamp>,
    by_day: BTreeMap<Timestamp, u64>,
}

impl DeniedAttempts {
    /// The number of days that count, today included.
    pub const DAYS: u32 = 7;

    /// The number of denials in the [`DAYS`](Self::DAYS) up to `at`.
    #[must_use]
    pub fn count(&self, at: Timestamp) -> u64 {
        let days = self.by_day.range(first_day(at)..=at);
        days.map(|(_, count)| *count).fold(0, u64::saturating_add)
    }

    /// Whether a denial at `at` still counts at `now`.
    #[must_use]
    pub fn is_recent(at: Timestamp, now: Timestamp) -> bool {
        at >= first_day(now)
    }
}

fn first_day(at: Timestamp) -> Timestamp {
    day_before(at, DeniedAttempts::DAYS - 1)
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Refusals(pub(super) Vec<DeniedAttempts>);

impl Refusals {
    pub(super) fn add(&mut self, event: &RecordEvent) {
        let Some(subject) = event.subject() else {
            return;
        };
        let at = event.at();
        let day = day_before(at, 0);
        let request = event.request();

        let mut known = self.0.iter_mut();
        if let Some(known) = known.find(|it| it.subject == *subject && it.request == request) {
            let count = known.by_day.entry(day).or_default();
            *count = count.saturating_add(event.count());
            known.last_at = known.last_at.max(at);
            known.by_day = known.by_day.split_off(&first_day(known.last_at));
            if let Some(grant) = event.ended_grant() {
                let last = known.ended_grants.entry(grant).or_insert(at);
                *last = at.max(*last);
                known
                    .ended_grants
                    .retain(|_, last| DeniedAttempts::is_recent(*last, at));
            }
            return;
        }

        // The rarest request gives way, so that invented names can't push out what a real service keeps asking for.
        if self.0.len() >= MOST_REQUESTS
            && let Some((rarest, _)) =
                (self.0.iter().enumerate()).min_by_key(|(_, it)| (it.count(at), it.last_at))
        {
            self.0.swap_remove(rarest);
        }
        self.0.push(DeniedAttempts {
            subject: subject.clone(),
            request,
            last_at: at,
            ended_grants: event
                .ended_grant()
                .map(|grant| (grant, at))
                .into_iter()
                .collect(),
            by_day: BTreeMap::from([(day, event.count())]),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::EventKind;

    fn day(number: u64) -> Timestamp {
        Timestamp::from_micros((20_000 + number) * 86_400_000_000).unwrap()
    }

    fn denial(name: &str, at: Timestamp, count: u64) -> RecordEvent {
        RecordEvent::new(EventKind::Denied, at)
            .with_subject(format!("urn:model:{name}").parse().unwrap())
            .with_count(count)
    }

    #[test]
    fn invented_names_are_bounded_and_push_out_only_what_is_rare_or_old() {
        let mut refusals = Refusals::default();
        refusals.add(&denial("old", day(0), 1_000));
        refusals.add(&denial("real", day(3), 10));
        refusals.add(&denial("real", day(9), 2));
        refusals.add(&denial("real", day(10), 3));
        for number in 0..3 * MOST_REQUESTS {
            refusals.add(&denial(&format!("invented-{number}"), day(10), 1));
        }

        let count = |name: &str| {
            let mut all = refusals.0.iter();
            let found = all.find(|it| it.subject.as_str().ends_with(name));
            found.map(|it| it.count(day(10)))
        };
        assert_eq!(refusals.0.len(), MOST_REQUESTS);
        assert_eq!([count("real"), count("old")], [Some(5), None]);
    }
}
