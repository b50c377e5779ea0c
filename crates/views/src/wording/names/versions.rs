//! Finds the name for a version's label, and refers to grants by their labels.

use std::collections::BTreeMap;

use super::{Names, appearance};
use crate::model::standing::stood;
use crate::model::versions::{Version, VersionIndex, Versions};
use crate::text::date;
use crate::wording::version_label::{VersionLabel, VersionName};
use althing::internal::authorization::Standings;
use althing::rules::state::ProposalState;
use althing::{GrantId, GrantKind, GrantTerms, ProposalId, Subject, Timestamp};

/// When the proposals that have introduced a system's current versions were made, by the [`appearance`] of their titles.
pub(super) type Titles = BTreeMap<String, BTreeMap<ProposalId, Timestamp>>;

fn look_of_title(vote: &ProposalState) -> String {
    appearance(vote.content.title.as_str())
        .split_whitespace()
        .collect()
}

impl<'a> Names<'a> {
    pub const fn version_index(&self) -> &VersionIndex<'a> {
        &self.versions
    }

    /// A system's rows at a time, without their activity.
    pub fn versions(
        &self,
        standings: &Standings<'_>,
        kind: GrantKind,
        subject: &Subject,
        at: Timestamp,
    ) -> Versions<'a> {
        Versions::of(
            self.state,
            &self.uses(kind, subject),
            standings.grants(kind, subject, at),
        )
    }

    /// The label of the version that some terms allow.
    pub fn label(&self, terms: &GrantTerms) -> VersionLabel {
        VersionLabel::new(self.version_name(terms), &terms.scope)
    }

    /// A grant's system or use, with the label of its version.
    pub fn labelled(&self, id: GrantId) -> String {
        let name = self.grant(id);
        match self.state.grants.get(id) {
            Some(grant) => self.label(&grant.terms).after(&name),
            None => name,
        }
    }

    /// Whether a sentence needs a grant's id: for programs, or because a live grant has the same scope.
    pub(crate) fn needs_id(&self, id: GrantId) -> bool {
        let grants = &self.state.grants;
        let (Some(grant), true) = (grants.get(id), self.is_for_people) else {
            return true;
        };
        let mut others = self.versions.candidates_to_cover(&grant.terms).into_iter();
        others.any(|other| {
            other != id
                && grants
                    .get(other)
                    .is_some_and(|it| it.terms.scope == grant.terms.scope)
                && stood(self.state, other, None)
        })
    }

    /// One grant of a system that the text has named: `the grant of "Chat 2" (…)` or `the grant for environment=prod`.
    pub(crate) fn the_grant(&self, id: GrantId) -> String {
        let mut text = format!("the {}", self.grant_noun());
        let label = self.state.grants.get(id).map(|it| self.label(&it.terms));
        let label = label.filter(|label| !label.is_empty());
        if self.needs_id(id) || label.is_none() {
            text += &format!(" {}", id.short());
        }
        match label {
            Some(label) if label.title().is_some() => format!("{text} of {label}"),
            Some(label) => format!("{text} for {label}"),
            None => text,
        }
    }

    /// One grant of `system`: by its version, or else by its id.
    pub(crate) fn grant_of(&self, id: GrantId, system: &str) -> String {
        match self.state.grants.get(id) {
            Some(grant) if Version::of(&grant.terms.scope).is_stated() && !self.needs_id(id) => {
                self.label(&grant.terms).after(system)
            }
            _ => format!("{} {} of {system}", self.grant_noun(), id.short()),
        }
    }

    /// A grant without files has no name, because a `version=` names itself.
    fn version_name(&self, terms: &GrantTerms) -> VersionName {
        if !self.is_for_people || !Version::of(&terms.scope).has_files() {
            return VersionName::None;
        }
        let Some(introduction) = self.versions.introduction(terms) else {
            return VersionName::New { proposed_as: None };
        };

        let at = introduction.opened_at;
        let namesakes = self.namesakes(&terms.subject, introduction);
        let date = if namesakes.is_empty() {
            None
        } else if namesakes.iter().any(|other| date(*other) == date(at)) {
            Some(self.moment(at))
        } else if self.is_for_terminal {
            Some(date(at))
        } else {
            Some(self.day(at))
        };
        VersionName::Passed {
            title: introduction.content.title.to_string(),
            date,
        }
    }

    /// When the other current versions with the same title were proposed.
    fn namesakes(&self, subject: &Subject, introduction: &ProposalState) -> Vec<Timestamp> {
        let mut known = self.version_titles.lock();
        let titles = known.entry(subject.clone()).or_insert_with(|| {
            let mut titles = Titles::new();
            for other in self.versions.current_introductions(subject) {
                titles
                    .entry(look_of_title(other))
                    .or_default()
                    .insert(other.id, other.opened_at);
            }
            titles
        });

        let alike = titles
            .get(&look_of_title(introduction))
            .into_iter()
            .flatten();
        let others = alike.filter(|(id, _)| **id != introduction.id);
        others.map(|(_, at)| *at).collect()
    }
}
