//! The uses of one model or agent. A board approves uses: one model may be a clinical scribe and a menu translator.
//!
//! The ledger has no event for a use, so uses are derived from the grants in the order of their decisions. A later
//! decision never moves a grant to another use, and a proposal that says which use it is for is taken at its word.
//! Older proposals do not say, and are grouped by name: a subject that has only had one name has one use.

mod history;
mod identity;
mod index;
mod lifetimes;
mod proposing;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use serde::Serialize;
use serde_json::{Map, Value};

pub(crate) use self::history::History;
use self::identity::Choice;
pub use self::identity::Identity;
pub(crate) use self::identity::may_be_same_owner;
pub use self::index::UseIndex;
use self::lifetimes::Lifetimes;
use super::defeat::Settlement;
use super::facts::{SYSTEM, SystemFacts, system_name};
use super::standing::ARTIFACT;
use super::subjects::slug;
use super::subjects::{short_name, system_kind};
use althing::rules::state::ProposalState;
use althing::values::scope::ScopeDimension;
use althing::{GrantId, GrantKind, GrantTerms, Scope, State, Subject, Timestamp};

/// What a model or agent is approved for, with its own facts, owner and review.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
#[schemars(rename = "SystemUse")]
pub struct Use {
    /// Its first grant.
    pub id: GrantId,
    /// The model or agent.
    pub subject: Subject,
    /// Every grant that it has had, the oldest first.
    pub grants: Vec<GrantId>,
    #[serde(flatten)]
    pub facts: SystemFacts,
}

impl Use {
    /// Its name, or its subject's if it has none.
    pub fn name(&self) -> &str {
        if self.facts.name.is_empty() {
            short_name(self.subject.as_str())
        } else {
            &self.facts.name
        }
    }

    /// The use with the facts that it had when a vote was settled.
    pub(crate) fn at_vote(mut self, state: &State, vote: &ProposalState) -> Self {
        let Some(settled) = Settlement::of(state, vote) else {
            return self;
        };
        let is_later = |id: &GrantId| deciding_entry(state, *id) > Some(settled.entry);
        if self.grants.last().is_some_and(is_later) {
            self.facts = SystemFacts::default();
            // A use can have thousands of renewals, of which only those with parameters can state facts.
            let mut earlier =
                Vec::from_iter(state.proposals.described_about(self.subject.as_str()));
            earlier.retain(|approval| {
                approval.content.parameters.contains_key(SYSTEM)
                    && !is_later(&approval.id)
                    && self.grants.contains(&approval.id)
            });
            earlier.sort_by_key(|approval| deciding_entry(state, approval.id));
            for approval in earlier {
                self.facts
                    .update(SystemFacts::of(&approval.content.parameters));
            }
        }
        self
    }

    /// The facts that `proposed` would set back to an earlier value, each with the date on which that was replaced.
    pub fn changes_undone_by(
        &self,
        state: &State,
        proposed: &SystemFacts,
    ) -> Vec<(&'static str, Timestamp)> {
        let wanted = self.facts.changes_to(proposed);
        let mut facts = SystemFacts::default();
        let mut undone = BTreeMap::new();
        for approval in self.grants.iter().filter_map(|id| state.proposals.get(*id)) {
            let stated = SystemFacts::of(&approval.content.parameters);
            for change in facts.changes_to(&stated) {
                if wanted
                    .iter()
                    .any(|it| it.label == change.label && it.new == change.old)
                    && let Some(end) = &approval.ended
                {
                    undone.insert(change.label, end.at);
                }
            }
            facts.update(stated);
        }
        Vec::from_iter(undone)
    }

    /// Whether it has had one owner ever since this grant of it was issued.
    pub fn keeps_owner_since(&self, state: &State, grant: GrantId) -> bool {
        let Some(position) = self.grants.iter().position(|id| *id == grant) else {
            return false;
        };
        let stated_owner = |id: &GrantId| {
            let owner = SystemFacts::of(&state.proposals.get(*id)?.content.parameters).owner;
            (!owner.is_empty()).then_some(owner)
        };

        let (until_then, later) = self.grants.split_at(position + 1);
        let owner = until_then.iter().rev().find_map(stated_owner);
        let owner = owner.unwrap_or_default();
        let mut later_owners = later.iter().filter_map(stated_owner);
        later_owners.all(|other| is_same_name(&other, &owner))
    }
}

/// All uses of one subject, the oldest first.
#[derive(Debug, Default)]
pub struct Uses {
    all: Vec<Use>,
    by_grant: BTreeMap<GrantId, usize>,
    by_name: BTreeMap<String, usize>,
    by_name_and_owner: BTreeMap<(String, String), usize>,
    lifetimes: OnceLock<Lifetimes>,
}

/// Whether two names of a use differ at most in capitals and spacing.
pub fn is_same_name(one: &str, other: &str) -> bool {
    slug(one) == slug(other)
}

impl Uses {
    pub fn of(state: &State, kind: GrantKind, subject: &Subject) -> Self {
        Self::before(state, kind, subject, None)
    }

    /// The uses as they were before a vote was settled, or as they are if it is not.
    pub(crate) fn before(
        state: &State,
        kind: GrantKind,
        subject: &Subject,
        before: Option<GrantId>,
    ) -> Self {
        let described = state.proposals.described_about(subject.as_str());
        let described = BTreeMap::from_iter(described.map(|vote| (vote.id, vote)));
        let mut stated = described.values().map(|vote| &vote.content.parameters);
        let names = BTreeSet::from_iter(stated.clone().filter_map(system_name));
        let may_be_several =
            names.len() > 1 || stated.any(|parameters| Choice::of(parameters).is_some());

        let unissued = before.filter(|id| state.grants.get(*id).is_none());
        let settled = unissued.and_then(|id| Settlement::of(state, state.proposals.get(id)?));
        let is_later = |id| settled.is_some_and(|it| deciding_entry(state, id) > Some(it.entry));

        let no_parameters = Map::new();
        let mut uses = Self::default();
        for id in in_order(state, kind, subject) {
            if Some(id) == before || is_later(id) {
                break;
            }
            let vote = described.get(&id).copied();
            let parameters = vote.map_or(&no_parameters, |vote| &vote.content.parameters);

            // Reading the proposal of an ended grant is slow. Skip that if the subject can have only one use, because
            // every grant then belongs to the first use.
            let mut index = 0;
            if may_be_several
                && !uses.all.is_empty()
                && let Some(vote) = vote.or_else(|| state.proposals.get(id))
                && let Some((_, terms)) = vote.content.action.grants()
            {
                let joined = uses.position(state, terms, parameters, Some(vote));
                index = joined.unwrap_or(uses.all.len());
            }
            uses.add(index, id, subject, SystemFacts::of(parameters));
        }
        uses
    }

    fn add(&mut self, index: usize, id: GrantId, subject: &Subject, facts: SystemFacts) {
        self.by_grant.insert(id, index);
        if !facts.name.is_empty() {
            self.by_name.insert(slug(&facts.name), index);
        }
        match self.all.get_mut(index) {
            Some(joined) => {
                joined.grants.push(id);
                joined.facts.update(facts);
            }
            None => self.all.push(Use {
                id,
                subject: subject.clone(),
                grants: vec![id],
                facts,
            }),
        }

        if let Some(added) = self.all.get(index) {
            let key = (slug(added.name()), slug(&added.facts.owner));
            self.by_name_and_owner.insert(key, index);
        }
    }

    pub fn all(&self) -> &[Use] {
        &self.all
    }

    pub fn are_several(&self) -> bool {
        self.all.len() > 1
    }

    pub(crate) fn containing(&self, grant: GrantId) -> Option<&Use> {
        self.all.get(*self.by_grant.get(&grant)?)
    }

    /// The grants of the same use as `grant` that were live just before `vote` ended.
    pub(crate) fn live_beside(
        &self,
        state: &State,
        grant: GrantId,
        vote: &ProposalState,
    ) -> Vec<GrantId> {
        let lifetimes = self
            .lifetimes
            .get_or_init(|| Lifetimes::of(state, self.by_grant.keys().copied()));
        let at = vote.ended.as_ref().map_or(state.now, |end| end.at);
        let own = self.by_grant.get(&grant);
        lifetimes
            .around(at)
            .filter(|id| self.by_grant.get(id) == own && was_live(state, *id, Some(vote)))
            .collect()
    }

    /// The use that has, or once had, this name.
    pub fn named(&self, name: &str) -> Option<&Use> {
        self.all.get(*self.by_name.get(&slug(name))?)
    }

    /// The use that a grant with these terms and parameters belongs to; `None` if it would start another.
    pub(crate) fn joined_by(
        &self,
        state: &State,
        terms: &GrantTerms,
        parameters: &Map<String, Value>,
        vote: Option<&ProposalState>,
    ) -> Option<&Use> {
        let issued = vote.and_then(|vote| self.containing(vote.id));
        issued.or_else(|| self.all.get(self.position(state, terms, parameters, vote)?))
    }

    fn position(
        &self,
        state: &State,
        terms: &GrantTerms,
        parameters: &Map<String, Value>,
        vote: Option<&ProposalState>,
    ) -> Option<usize> {
        let replaced = Vec::from_iter(terms.replaces.iter().filter_map(|id| self.by_grant.get(id)));
        if replaced.is_empty()
            && let Some(choice) = Choice::of(parameters)
        {
            return self.chosen(choice, &terms.subject, &SystemFacts::of(parameters));
        }

        let name = system_name(parameters).unwrap_or_default();
        let named = self.by_name.get(&slug(name));
        if named.is_some_and(|named| replaced.is_empty() || replaced.contains(&named)) {
            return named.copied();
        }
        if let Some(index) = replaced.into_iter().max() {
            return Some(*index);
        }

        let is_live = |id: &GrantId| was_live(state, *id, vote);
        let is_named_and_live =
            |other: &Use| !other.facts.name.is_empty() && other.grants.iter().rev().any(is_live);
        if !name.is_empty() && self.all.iter().any(is_named_and_live) {
            return None;
        }

        let overlaps = |id: &GrantId| {
            let grant = state.grants.get(*id);
            grant.is_some_and(|grant| overlap_in_any_version(&grant.terms.scope, &terms.scope))
        };
        let newest_with = |is_wanted: &dyn Fn(&GrantId) -> bool| {
            self.all
                .iter()
                .rposition(|other| other.grants.iter().rev().any(is_wanted))
        };
        newest_with(&|id| overlaps(id) && is_live(id))
            .or_else(|| newest_with(&overlaps))
            .or(self.all.len().checked_sub(1))
    }
}

/// A subject's grants in the order of their decisions. An agent's delegations are among them.
fn in_order(state: &State, kind: GrantKind, subject: &Subject) -> Vec<GrantId> {
    let mut ids = state.grants.of(system_kind(kind), subject).to_vec();
    let delegated = state.grants.of(GrantKind::Delegation, subject);
    if kind != GrantKind::Model && !delegated.is_empty() {
        ids.extend(delegated);
        ids.sort_by_cached_key(|id| deciding_entry(state, *id));
    }
    ids
}

fn deciding_entry(state: &State, vote: GrantId) -> Option<u64> {
    Some(state.proposals.get(vote)?.ended.as_ref()?.entry)
}

/// Whether a grant was live just before `vote` ended, or is live now if the vote has not ended. Decisions can share a
/// timestamp, so they are ordered by entry number.
pub(crate) fn was_live(state: &State, id: GrantId, vote: Option<&ProposalState>) -> bool {
    let Some(grant) = state.grants.get(id) else {
        return false;
    };
    let end = vote.and_then(|vote| vote.ended.as_ref());
    let at = end.map_or(state.now, |end| end.at);
    let entry = Some(end.map_or(u64::MAX, |end| end.entry));

    deciding_entry(state, id) < entry
        && grant.expires_at.is_none_or(|expiry| at < expiry)
        && grant
            .ended
            .is_none_or(|(by, _)| deciding_entry(state, by) >= entry)
}

fn overlap_in_any_version(one: &Scope, other: &Scope) -> bool {
    let mut limits = one
        .dimensions()
        .filter(|(key, _)| ![ARTIFACT, "version"].contains(&key.as_str()));
    limits.all(
        |(key, limit)| match (limit, other.dimensions().find(|(same, _)| *same == key)) {
            (ScopeDimension::Values(ours), Some((_, ScopeDimension::Values(theirs)))) => {
                !ours.is_disjoint(theirs)
            }
            _ => true,
        },
    )
}
