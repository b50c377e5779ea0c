//! The terms that differ between the review board and a terminal.
//!
//! Both show the same warnings and notices. Board members read "approval" and "31 Mar 2027", while a terminal uses the
//! names and formats that its commands accept.

use super::Names;
use crate::layout;
use crate::model::conditions::is_conditional;
use crate::wording::version_label::VersionName;
use crate::wording::warnings::has_replicas;
use crate::wording::words;
use althing::{GrantId, GrantTerms, Scope, Timestamp};

impl Names<'_> {
    /// Makes every sentence that is worded with these names follow the [`layout`] of a terminal.
    #[must_use]
    pub fn for_terminal(self) -> Self {
        Self {
            is_for_terminal: true,
            ..self.for_people()
        }
    }

    /// Makes sentences name versions by their titles. Use this for pages and emails, but never for JSON or signed text.
    #[must_use]
    pub fn for_people(self) -> Self {
        Self {
            is_for_people: true,
            ..self
        }
    }

    pub(crate) const fn is_for_people(&self) -> bool {
        self.is_for_people
    }

    /// Whether the text is for a page or an email, whose readers may have no terminal.
    pub(crate) const fn is_for_board(&self) -> bool {
        self.is_for_people && !self.is_for_terminal
    }

    pub(crate) const fn is_for_terminal(&self) -> bool {
        self.is_for_terminal
    }

    /// Omits the warnings about software unless this installation `has_seen` some. The warnings stay if there are
    /// replicas, because members don't share their records, so another member may have software connected.
    #[must_use]
    pub fn with_software(self, has_seen: bool) -> Self {
        Self {
            may_have_software: has_seen || has_replicas(self.state),
            ..self
        }
    }

    /// Whether any software may be asking Althing what is allowed.
    pub const fn may_have_software(&self) -> bool {
        self.may_have_software
    }

    /// The word for a grant: "approval" for the board, but "grant" in a terminal, where "approval" always means a vote.
    pub(crate) const fn grant_noun(&self) -> &'static str {
        if self.is_for_terminal {
            "grant"
        } else {
            "approval"
        }
    }

    /// As [`grant_noun`](Self::grant_noun), with "a" or "an".
    pub(crate) const fn a_grant(&self) -> &'static str {
        if self.is_for_terminal {
            "a grant"
        } else {
            "an approval"
        }
    }

    /// A subject's identifier, for places where its display name would be too imprecise.
    pub fn identifier(&self, id: &str) -> String {
        if self.is_for_terminal {
            layout::name(self.state, id)
        } else {
            id.to_owned()
        }
    }

    /// A day and a time.
    pub(crate) fn moment(&self, at: Timestamp) -> String {
        if self.is_for_terminal {
            layout::time(at)
        } else {
            words::moment(at)
        }
    }

    /// A date. A terminal uses one format for all times, so it also shows the time of day.
    pub(crate) fn day(&self, at: Timestamp) -> String {
        if self.is_for_terminal {
            layout::time(at)
        } else {
            words::day(at)
        }
    }

    /// A grant's [label after "may run"](crate::wording::version_label::VersionLabel::extent), but never "everywhere" if its use has conditions.
    pub fn extent(&self, id: GrantId, scope: &Scope) -> String {
        match self.state.grants.get(id) {
            Some(grant) if !scope.is_unrestricted() => self.label(&grant.terms).extent(),
            _ => words::extent(scope, scope.is_unrestricted() && is_conditional(self, id)),
        }
    }

    /// A grant as a terminal writes it in a sentence.
    pub fn terminal_grant(&self, terms: &GrantTerms) -> String {
        let label = self.label(terms);
        if label.name == VersionName::None {
            return layout::grant(self.state, terms);
        }
        label.after(&layout::name(self.state, &terms.subject))
    }
}
