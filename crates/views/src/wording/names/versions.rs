//! The names of versions. A title is a member's text, so it is always quoted, and never replaces a digest.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::PoisonError;

use super::{Names, appearance};
use crate::layout;
use crate::model::standing::stood;
use crate::model::versions::{Version, VersionIndex, Versions};
use crate::wording::reasons::in_quotes;
use althing::authorization::Standings;
use althing::rules::state::ProposalState;
use althing::{GrantId, GrantKind, GrantTerms, ProposalId, Subject, Timestamp};

/// The proposals that have introduced a system's current versions, by the [`appearance`] of their titles.
pub(super) type Titles = BTreeMap<String, BTreeSet<ProposalId>>;

/// What tells a version's files from the others.
enum Name {
    Title(String),
    Time(String),
    Both { title: String, time: String },
}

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

    /// What follows a scope in a sentence: `, introduced as "Chat 2"`. A bare title could misstate the limits.
    pub fn introduced(&self, terms: &GrantTerms) -> String {
        match self.version_name(terms) {
            Some(Name::Title(title)) => format!(", introduced as {title}"),
            Some(Name::Time(time)) => format!(", introduced on {time}"),
            Some(Name::Both { title, time }) => format!(", introduced as {title} on {time}"),
            None => String::new(),
        }
    }

    /// As [`introduced`](Self::introduced), unless `vote` itself introduces the version, since its title is shown anyway.
    pub(crate) fn introduced_earlier(
        &self,
        terms: &GrantTerms,
        vote: Option<&ProposalState>,
    ) -> String {
        if !self.is_for_people
            || self.versions.introduction(terms).map(|it| it.id) == vote.map(|it| it.id)
        {
            return String::new();
        }
        self.introduced(terms)
    }

    /// What follows a digest in a row: ` "Chat 2"`.
    pub fn version_tag(&self, terms: &GrantTerms) -> String {
        match self.version_name(terms) {
            Some(Name::Title(title)) => format!(" {title}"),
            Some(Name::Time(time)) => format!(" (added {time})"),
            Some(Name::Both { title, time }) => format!(" {title} (added {time})"),
            None => String::new(),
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

    /// The words before a grant's [extent](Self::extent): "the grant that holds".
    pub(crate) fn grant_that_holds(&self, id: GrantId) -> String {
        let noun = self.grant_noun();
        if self.needs_id(id) {
            format!("the {noun} {}, which holds", id.short())
        } else {
            format!("the {noun} that holds")
        }
    }

    /// A grant by its version, or else by its id.
    pub(crate) fn grant_in_sentence(&self, id: GrantId) -> String {
        let noun = self.grant_noun();
        match self.state.grants.get(id) {
            Some(grant) if Version::of(&grant.terms.scope).is_stated() && !self.needs_id(id) => {
                format!("one {noun} ({})", self.scope(&grant.terms))
            }
            _ => format!("{noun} {}", id.short()),
        }
    }

    /// `environment=prod, files 2fca07bd, introduced as "Chat 2"`.
    pub fn scope(&self, terms: &GrantTerms) -> String {
        layout::scope(&terms.scope) + &self.introduced(terms)
    }

    /// `None` without files, because a `version=` names itself.
    fn version_name(&self, terms: &GrantTerms) -> Option<Name> {
        if !self.is_for_people || !Version::of(&terms.scope).has_files() {
            return None;
        }
        let introduction = self.versions.introduction(terms)?;
        let title = introduction.content.title.as_str();
        let time = self.moment(introduction.opened_at);
        let is_shared = self.has_namesake(&terms.subject, introduction);

        if !self.is_for_terminal {
            let title = in_quotes(title);
            return Some(if is_shared {
                Name::Both { title, time }
            } else {
                Name::Title(title)
            });
        }
        // A title is never cut, because "Fix for the Chat 2…" would then name version 3.
        let title = layout::quoted(title);
        Some(if is_shared || !layout::stays_whole(&title) {
            Name::Time(time)
        } else {
            Name::Title(title)
        })
    }

    fn has_namesake(&self, subject: &Subject, introduction: &ProposalState) -> bool {
        let mut known = self
            .version_titles
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let titles = known.entry(subject.clone()).or_insert_with(|| {
            let mut titles = Titles::new();
            for other in self.versions.current_introductions(subject) {
                titles
                    .entry(look_of_title(other))
                    .or_default()
                    .insert(other.id);
            }
            titles
        });

        let alike = titles.get(&look_of_title(introduction));
        alike.is_some_and(|alike| alike.iter().any(|id| *id != introduction.id))
    }
}
