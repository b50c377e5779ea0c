//! The calls that were not allowed: which version made them, and whether the group has allowed such calls since.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::assessed::subtract;
use super::{Reasons, UseCounts, UsedName};
use crate::authorization::kinds_of;
use crate::records::log::marks;
use crate::records::usage::covering::CoveringGrant;
use crate::records::usage::tally::Series;
use crate::records::{RecordMark, StoredRecord};
use crate::rules::grants::{CheckReason, Grant};
use crate::rules::state::State;
use crate::values::id::{GrantId, Subject};
use crate::values::scope::{Context, ScopeKey};
use crate::values::time::Timestamp;

/// The longest context that is kept, because callers choose it.
const MAX_CONTEXT_BYTES: usize = 512;

/// Numbers of calls that were not allowed, by their reason and the grant of their version.
pub type ViolationsByGrant = BTreeMap<(CheckReason, CoveringGrant), u64>;

/// The violations of one model or agent that no later grant would have allowed.
#[derive(Debug, Clone)]
#[allow(missing_docs, reason = "internal")]
pub struct OpenViolations {
    pub name: UsedName,
    pub days: BTreeMap<Timestamp, BTreeMap<CheckReason, u64>>,
    /// Those among them that a grant covers.
    pub by_grant: ViolationsByGrant,
    pub last_at: Timestamp,
}

/// What some calls that were not allowed have in common.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Violation {
    #[serde(with = "super::StoredName")]
    pub(super) name: UsedName,
    pub(super) stored: CheckReason,
    covering: Option<CoveringGrant>,
    pub(super) is_late: bool,
    /// The readable context as JSON; `None` if it was not kept.
    pub(super) context: Option<String>,
    /// True if the context may lack the keys that no grant named yet.
    is_partial: bool,
}

impl Violation {
    /// `None` unless the record is a call.
    pub(super) fn of(record: &StoredRecord<'_>, covering: Option<CoveringGrant>) -> Option<Self> {
        let context = marks::strip(record.context.unwrap_or("{}"));
        Some(Self {
            name: UsedName::of(record),
            stored: record.reason?,
            covering,
            is_late: record.is_late(),
            context: (context.len() <= MAX_CONTEXT_BYTES).then_some(context),
            is_partial: record.mapping().is_some() || record.has(RecordMark::Erasable),
        })
    }

    pub(super) fn reason(&self) -> CheckReason {
        self.covering
            .map_or(self.stored, |grant| grant.reason(self.stored))
    }

    fn count_in(&self, by_grant: &mut ViolationsByGrant, calls: &Series) {
        if let Some(grant) = self.covering {
            *by_grant.entry((self.reason(), grant)).or_default() += calls.count;
        }
    }

    /// Whether the group has since issued a grant that would have allowed the calls.
    fn is_resolved(&self, calls: &Series, state: &State) -> bool {
        // No grant allows a call during a freeze or a block.
        if self.reason() == CheckReason::Frozen {
            return false;
        }
        let context = match self.context.as_deref().map(serde_json::from_str::<Context>) {
            Some(Ok(context)) => Some(context),
            Some(Err(_)) | None => None,
        };

        // The group can't have answered calls that had not been recorded yet.
        let known_at = match self.is_late {
            true => calls.last_recorded,
            false => calls.last_at,
        };
        let (earlier, later): (Vec<_>, Vec<_>) = grants_of(&self.name, state)
            .into_iter()
            .partition(|(_, grant)| grant.granted_at < known_at);
        let was_named = |key: &ScopeKey| earlier.iter().any(|(_, it)| keys(it).any(|it| it == key));

        let admits = |grant: &Grant| {
            let Some(context) = &context else {
                return keys(grant).next().is_none();
            };
            // A missing amount satisfies every limit, so it must not be one that the record has left out.
            let is_left_out = |key: &ScopeKey| {
                self.is_partial && key.is_limit() && context.about(key).is_none() && !was_named(key)
            };
            grant.terms.scope.admits(context) && !keys(grant).any(is_left_out)
        };
        later
            .iter()
            .any(|(id, _)| state.grants.lineage(*id).all(admits))
    }
}

fn keys(grant: &Grant) -> impl Iterator<Item = &ScopeKey> {
    grant.terms.scope.dimensions().map(|(key, _)| key)
}

/// All grants ever issued to a name. For an agent, this includes delegations from other agents.
fn grants_of<'a>(name: &UsedName, state: &'a State) -> Vec<(GrantId, &'a Grant)> {
    let Ok(subject) = name.name.parse::<Subject>() else {
        return Vec::new();
    };
    let kinds = kinds_of(name.kind).iter();
    let ids = kinds.flat_map(|kind| state.grants.of(*kind, &subject));
    ids.filter_map(|id| Some((*id, state.grants.get(*id)?)))
        .collect()
}

#[doc(hidden)]
impl UseCounts {
    /// Returns which grants cover the violations that [assessed](Self::assessed) counts have for a name.
    #[must_use]
    pub fn violations_by_grant(&self, name: &UsedName) -> ViolationsByGrant {
        let mut by_grant = ViolationsByGrant::new();
        let Some(uses) = self.names.get(name) else {
            return by_grant;
        };
        for (violation, day, calls) in self.corrections.denied_calls() {
            if violation.name == *name && uses.days.contains_key(&day) {
                violation.count_in(&mut by_grant, calls);
            }
        }
        by_grant
    }

    /// Returns the violations in [assessed](Self::assessed) counts that happened or were recorded on the day `since` or
    /// later, and that no later grant would have allowed.
    #[must_use]
    pub fn open_violations(&self, state: &State, since: Timestamp) -> Vec<OpenViolations> {
        let mut details = BTreeMap::<_, Vec<_>>::new();
        for (violation, day, calls) in self.corrections.denied_calls() {
            if day >= since || violation.is_late {
                let of_name = details.entry(&violation.name).or_default();
                of_name.push((violation, day, calls));
            }
        }

        let mut all = Vec::new();
        for mut open in self.recent_violations(since) {
            let mut has_resolved = false;
            let mut last_open = None;
            for (violation, day, calls) in details.remove(&open.name).unwrap_or_default() {
                let Some(reasons) = open.days.get_mut(&day) else {
                    continue;
                };
                if violation.is_resolved(calls, state) {
                    subtract(reasons, violation.reason(), calls.count);
                    has_resolved = true;
                } else {
                    violation.count_in(&mut open.by_grant, calls);
                    last_open = last_open.max(Some(calls.last_at));
                }
            }

            open.days.retain(|_, reasons| !reasons.is_empty());
            let Some((&last_day, _)) = open.days.last_key_value() else {
                continue;
            };
            if has_resolved {
                // Of records that were pruned before they were assessed, only the day is known.
                open.last_at = last_open.map_or(last_day, |at| at.max(last_day));
            }
            all.push(open);
        }
        all
    }

    fn recent_violations(&self, since: Timestamp) -> Vec<OpenViolations> {
        let backfilled = self.backfilled(since);
        let mut recent = BTreeMap::from_iter(backfilled.map(|(name, uses, _)| (name, uses)));
        for (name, uses) in &self.names {
            let merged = recent.entry(name).or_default();
            // A day's counts include its backfilled calls already.
            for (day, reasons) in uses.days.range(since..) {
                let mut denied: Reasons = reasons.clone();
                denied.remove(&CheckReason::Granted);
                merged.days.insert(*day, denied);
            }
            merged.last_denied = merged.last_denied.max(uses.last_denied);
        }

        let found = recent.into_iter().filter_map(|(name, uses)| {
            Some(OpenViolations {
                name: name.clone(),
                last_at: uses.last_denied?,
                days: uses.days,
                by_grant: ViolationsByGrant::new(),
            })
        });
        found.collect()
    }
}
