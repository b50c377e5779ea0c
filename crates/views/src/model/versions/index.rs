//! Which proposal has introduced each version, and so gives it its name and its place in a list.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use althing::rules::state::ProposalState;
use althing::{GrantId, GrantKind, GrantTerms, Scope, State, Subject};
use parking_lot::Mutex;

/// How many of the latest grants count as recent, whether or not they have ended.
const RECENT_GRANTS: usize = 10;

/// What tells a version from the others of its system.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Version<'a> {
    /// The grant names neither files nor a `version=`.
    Unstated,
    /// The content digests.
    Files(BTreeSet<&'a str>),
    /// The values of `version=`.
    Labels(BTreeSet<&'a str>),
}

impl<'a> Version<'a> {
    pub fn of(scope: &'a Scope) -> Self {
        let digests = scope.artifact_digests();
        if !digests.is_empty() {
            return Self::Files(digests);
        }
        let labels = scope.values_of("version");
        if labels.is_empty() {
            Self::Unstated
        } else {
            Self::Labels(labels)
        }
    }

    pub const fn is_stated(&self) -> bool {
        !matches!(self, Self::Unstated)
    }

    pub const fn has_files(&self) -> bool {
        matches!(self, Self::Files(_))
    }

    fn values(&self) -> Vec<&'a str> {
        match self {
            Self::Unstated => Vec::new(),
            Self::Files(values) | Self::Labels(values) => values.iter().copied().collect(),
        }
    }
}

/// A grant's place among those of its system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The entry that opened the vote on its version. Waiting releases pass together, in any order.
    introduced: u64,
    proposed: u64,
}

/// One subject's grants by version, each list with the oldest first.
#[derive(Default)]
struct Grouping {
    /// By each of their digests, or else their labels.
    stated: BTreeMap<String, Vec<GrantId>>,
    unstated: Vec<GrantId>,
}

impl Grouping {
    fn of(state: &State, subject: &Subject) -> Self {
        let mut grouping = Self::default();
        for id in GrantKind::ALL
            .iter()
            .flat_map(|kind| state.grants.of(*kind, subject))
        {
            let Some(grant) = state.grants.get(*id) else {
                continue;
            };
            let version = Version::of(&grant.terms.scope);
            if !version.is_stated() {
                grouping.unstated.push(*id);
            }
            for value in version.values() {
                grouping
                    .stated
                    .entry(value.to_owned())
                    .or_default()
                    .push(*id);
            }
        }
        grouping
    }

    /// The grants that list a version's first value, as every grant that allows all of it must.
    fn listing(&self, version: &Version<'_>) -> &[GrantId] {
        let found = version
            .values()
            .first()
            .and_then(|value| self.stated.get(*value));
        found.map_or(&[], Vec::as_slice)
    }
}

/// A group's versions. Each subject's grants are read once, on first use.
pub struct VersionIndex<'a> {
    state: &'a State,
    groupings: Mutex<BTreeMap<Subject, Arc<Grouping>>>,
}

impl<'a> VersionIndex<'a> {
    pub fn of(state: &'a State) -> Self {
        Self {
            state,
            groupings: Mutex::default(),
        }
    }

    fn grouping(&self, subject: &Subject) -> Arc<Grouping> {
        let mut known = self.groupings.lock();
        let entry = known.entry(subject.clone());
        Arc::clone(entry.or_insert_with(|| Arc::new(Grouping::of(self.state, subject))))
    }

    /// The first passed proposal for the version that these terms allow.
    pub fn introduction(&self, terms: &GrantTerms) -> Option<&'a ProposalState> {
        let version = Version::of(&terms.scope);
        if !version.is_stated() {
            return None;
        }
        let grouping = self.grouping(&terms.subject);
        let first = grouping.listing(&version).iter().find(|id| {
            let grant = self.state.grants.get(**id);
            grant.is_some_and(|grant| Version::of(&grant.terms.scope) == version)
        })?;
        self.state.proposals.get(*first)
    }

    /// Grants without a version come first, and new versions last. `id` is `None` for a draft.
    pub fn position(&self, terms: &GrantTerms, id: Option<GrantId>) -> Position {
        let vote = id.and_then(|id| self.state.proposals.get(id));
        let introduced = match self.introduction(terms) {
            Some(introduction) => introduction.entry,
            None if Version::of(&terms.scope).is_stated() => u64::MAX,
            None => 0,
        };
        Position {
            introduced,
            proposed: vote.map_or(u64::MAX, |vote| vote.entry),
        }
    }

    /// The subject's grants, without those whose version alone keeps them from covering these terms.
    pub(crate) fn candidates_to_cover(&self, terms: &GrantTerms) -> Vec<GrantId> {
        let grouping = self.grouping(&terms.subject);
        [
            grouping.listing(&Version::of(&terms.scope)),
            &grouping.unstated,
        ]
        .concat()
    }

    /// The introductions of the versions that lists show side by side: those that no vote has ended, and recent ones.
    pub(crate) fn current_introductions(&self, subject: &Subject) -> Vec<&'a ProposalState> {
        let grants = &self.state.grants;
        let mut ids = BTreeSet::new();
        for kind in GrantKind::ALL {
            ids.extend(grants.standing(*kind, subject));
            ids.extend(grants.of(*kind, subject).iter().rev().take(RECENT_GRANTS));
        }
        ids.into_iter()
            .filter_map(|id| self.introduction(&grants.get(id)?.terms))
            .collect()
    }
}
