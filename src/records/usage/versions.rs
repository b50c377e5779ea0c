//! Counts calls by version, for the report.

use std::collections::BTreeMap;

use super::assessment::Outcome;
use super::covering::CoveringGrant;
use super::judgement::question;
use super::tally::{CallCounts, Series};
use super::uses::{MOST_NAMES, OTHER_NAMES, UsedName};
use crate::records::{EventKind, RecordEvent, RecordKind, StoredRecord};
use crate::rules::grants::CheckReason;
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::artifact_scope::ARTIFACT;
use crate::values::id::GrantId;
use crate::values::scope::Context;
use crate::values::time::Timestamp;

const VERSION: &str = "version";

/// One version of a model or agent, as records name it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct UsedVersion {
    pub name: UsedName,
    /// `None` for calls that were not recorded as granted.
    pub grant: Option<GrantId>,
    /// For calls that were not allowed: the grant of their version.
    pub covering: Option<CoveringGrant>,
    /// The version that the caller or its log stated.
    pub version: Option<String>,
}

/// The calls of one version.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "internal")]
pub struct VersionUse {
    pub version: UsedVersion,
    pub calls: CallCounts,
    pub first_at: Timestamp,
    pub last_at: Timestamp,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct VersionTally(BTreeMap<(UsedVersion, Outcome), Series>);

impl VersionTally {
    pub(crate) fn count(
        &mut self,
        record: &StoredRecord<'_>,
        outcome: Outcome,
        covering: Option<CoveringGrant>,
    ) {
        let is_granted = record.reason == Some(CheckReason::Granted);
        let version = UsedVersion {
            name: UsedName::of(record),
            grant: record.grant().filter(|_| is_granted),
            covering,
            version: stated_version(record, is_granted || covering.is_some()),
        };
        self.add_series((version, outcome), Series::of(record));
    }

    pub(crate) fn add(&mut self, other: Self) {
        for (key, series) in other.0 {
            self.add_series(key, series);
        }
    }

    fn add_series(&mut self, mut key: (UsedVersion, Outcome), series: Series) {
        // Callers choose the versions, and the names of denied calls.
        if self.0.len() >= MOST_NAMES && !self.0.contains_key(&key) {
            let (used, _) = &mut key;
            used.version = None;
            if used.grant.is_none() && used.covering.is_none() {
                used.name.name = OTHER_NAMES.to_owned();
            }
        }
        series.add_to(&mut self.0, key);
    }

    /// By name, and then by the first call.
    pub(crate) fn into_uses(self) -> Vec<VersionUse> {
        let mut versions = BTreeMap::new();
        for ((version, outcome), series) in self.0 {
            let used = versions.entry(version.clone()).or_insert(VersionUse {
                version,
                calls: CallCounts::default(),
                first_at: series.first_at,
                last_at: series.last_at,
            });
            used.calls.add(outcome, series.count);
            used.first_at = used.first_at.min(series.first_at);
            used.last_at = used.last_at.max(series.last_at);
        }
        let mut uses = Vec::from_iter(versions.into_values());
        uses.sort_by_key(|found| (found.version.name.clone(), found.first_at));
        uses
    }
}

/// A caller may name its version in the context. Without a grant, its files are all that tell one version from another.
fn stated_version(record: &StoredRecord<'_>, has_grant: bool) -> Option<String> {
    if let Some(version) = record.version() {
        return Some(version.into_owned());
    }
    // Most records have no such key, and reading a context is slow.
    if has_grant && !record.context?.contains(VERSION) {
        return None;
    }
    let context = record.context();
    let files = || context.named(ARTIFACT).filter(|_| !has_grant);
    context.named(VERSION).or_else(files).map(str::to_owned)
}

/// The attempts that an enforcement point denied, by the ended grant that would have allowed them.
#[derive(Debug, Clone, Default)]
pub(crate) struct DenialTally(pub(crate) BTreeMap<GrantId, u64>);

impl DenialTally {
    pub(crate) fn count(&mut self, event: &RecordEvent, state: &State) {
        if event.kind() == EventKind::Denied
            && let Some(grant) = event.ended_grant().or_else(|| ended_grant(event, state))
        {
            self.add_attempts(grant, event.count());
        }
    }

    pub(crate) fn add(&mut self, other: Self) {
        for (grant, count) in other.0 {
            self.add_attempts(grant, count);
        }
    }

    fn add_attempts(&mut self, grant: GrantId, count: u64) {
        let total = self.0.entry(grant).or_default();
        *total = total.saturating_add(count);
    }
}

/// The grant for an event that names none, as when its log was imported or the revocation had not arrived.
fn ended_grant(event: &RecordEvent, state: &State) -> Option<GrantId> {
    let kind = match event.subject_kind() {
        GrantKind::Model => RecordKind::Prediction,
        GrantKind::Agent | GrantKind::Delegation => RecordKind::Action,
    };
    let subject = event.subject()?;
    let Some(request) = event.request() else {
        // Without a context, the attempt can be attributed only if no other grant is left.
        let context = Context::default();
        let (_, verdict) = question(kind, subject, &context).in_history(state, event.at());
        return verdict
            .grant
            .filter(|_| verdict.reason == CheckReason::Revoked);
    };
    match CoveringGrant::of(question(kind, subject, &request.context), state, event.at())? {
        CoveringGrant::Ended(ended) => Some(ended.grant),
        CoveringGrant::Suspended(_) => None,
    }
}
