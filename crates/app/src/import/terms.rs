//! What an import proposes, and on which terms.

use althing::{Scope, Timestamp};
use althing_views::input;
use althing_views::model::review;
use althing_views::uses::date;
use althing_views::wording::words;

/// What an import's new systems are approved for.
#[derive(Debug, Clone)]
pub struct ImportTerms {
    pub scope: Scope,
    /// For the rows that have no review date of their own.
    pub review_date: Timestamp,
}

impl ImportTerms {
    /// The default terms: no limits, and a review in a year.
    pub fn usual(now: Timestamp) -> Self {
        Self {
            scope: Scope::unrestricted(),
            review_date: now.saturating_add(review::INTERVAL),
        }
    }

    /// Reads limits such as `environment=prod`, or the word `everywhere`.
    ///
    /// # Errors
    /// A message for the user.
    pub fn read_scope(text: &str) -> Result<Scope, String> {
        match text.trim() {
            word if input::means_none(word) => Ok(Scope::unrestricted()),
            limits if limits.contains('=') => althing_views::forms::read_scope(limits),
            _ => Err("expected limits such as environment=prod, or the word everywhere".to_owned()),
        }
    }

    /// Reads a review date, or the time until then.
    ///
    /// # Errors
    /// A message for the user, also if the date has passed.
    pub fn read_review_date(text: &str, now: Timestamp) -> Result<Timestamp, String> {
        let day = match input::length(text) {
            Ok(length) => now.saturating_add(length.counted_from(now)),
            Err(_) => input::review_date(text, None)?,
        };
        if date(day) < date(now) {
            return Err(format!("{} has passed already", date(day)));
        }
        Ok(day)
    }

    fn effect(&self, may_have_software: bool) -> String {
        let mut text = format!(
            "A new system, if approved, may run {}, with no end date. Unless its row has a review date, it is reviewed on {}.",
            words::limits(&self.scope),
            words::day(self.review_date)
        );
        if may_have_software && !self.scope.is_unrestricted() {
            text += " Programs must state these limits when they check.";
        }
        text
    }
}

/// Why a row is proposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    New,
    /// The earlier vote lapsed without being rejected.
    Again,
    Facts,
    Retired,
}

impl Change {
    pub const fn name(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Again => "again",
            Self::Facts => "changed",
            Self::Retired => "retired",
        }
    }

    pub(super) fn effect(self, terms: &ImportTerms, may_have_software: bool) -> String {
        let effect = match self {
            Self::New => return terms.effect(may_have_software),
            Self::Again => "A system whose vote ran out is proposed again on the same terms.",
            Self::Facts => "A changed system keeps its limits and its end date.",
            Self::Retired => "A retired system that is still approved is proposed for revocation.",
        };
        effect.to_owned()
    }
}
