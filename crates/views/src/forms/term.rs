//! The fields that say how long an approval lasts.

use super::grant::{GrantForm, Occasion};
use super::{Fields, FormProblem, ProposalForm};
use crate::input::{self, Term};
use crate::model::early_end::EarlyEnd;
use crate::text::date;
use crate::wording::early_end;
use althing::internal::format::duration;
use althing::ledger::signing::ProposalDraft;
use althing::values::time::Seconds;
use althing::{State, Timestamp};

impl ProposalForm {
    /// The same form with relative times resolved from `now`: months become an exact duration, and a review "in a year"
    /// becomes a date.
    ///
    /// The preview submits the resolved form, so the signed values match the preview even if it is signed a day later.
    #[must_use]
    pub(crate) fn dated(&self, now: Timestamp) -> Self {
        let mut form = self.clone();
        if let Fields::Grant(grant) = &mut form.fields {
            grant.resolve_times(now);
        }
        form
    }
}

impl GrantForm {
    pub(super) fn resolve_times(&mut self, now: Timestamp) {
        if let Ok(length) = input::length(self.duration.text()) {
            let length = length.counted_from(now);
            if self.occasion == Occasion::Limit && !self.expires_at.is_empty() {
                // A length counts from the decision, so a late vote could make a limit outlast the old end.
                self.duration.clear();
                self.expires_at.set(now.saturating_add(length));
            } else {
                self.duration.set(duration(length));
            }
        }
        if let Ok(length) = input::length(self.review_date.text()) {
            let day = date(now.saturating_add(length.counted_from(now)));
            self.review_date.set(day);
        }
    }

    pub(super) fn states_end(&self) -> bool {
        !self.duration.is_empty() || !self.expires_at.is_empty()
    }

    /// Refuses a draft of this form that would end before the vote on it.
    pub(super) fn check_end(
        &self,
        state: &State,
        draft: &ProposalDraft,
        now: Timestamp,
    ) -> Result<(), FormProblem> {
        let Some(early) = EarlyEnd::of(state, &draft.action, now) else {
            return Ok(());
        };
        let is_until = self.duration.is_empty() && !self.expires_at.is_empty();
        let field = if is_until {
            &self.expires_at
        } else {
            &self.duration
        };
        Err(field.problem(early_end::problem(&early)))
    }

    /// The duration and the expiry to sign.
    pub(super) fn end(&self) -> Result<(Option<Seconds>, Option<Timestamp>), FormProblem> {
        let until = match self.expires_at.read_optional(input::term)? {
            None | Some(Term::NoEnd) => None,
            Some(Term::Until(end)) => Some(end),
            Some(Term::For(_)) => {
                let problem = "expected a date; a length belongs under “For how long”";
                return Err(self.expires_at.problem(problem));
            }
        };

        match (self.duration.read_optional(input::term)?, until) {
            (None, _) | (Some(Term::NoEnd), None) => Ok((None, until)),
            (Some(Term::For(length)), _) => Ok((Some(length.nominal()), until)),
            (Some(Term::Until(end)), None) => Ok((None, Some(end))),
            (Some(Term::Until(end)), Some(until)) if end <= until => Ok((None, Some(end))),
            // A review form prefills "Until", which is easy to overlook under "More terms". Report the conflict rather
            // than end the approval earlier than the user typed.
            (Some(_), Some(until)) => {
                let problem = format!(
                    "“Until”, under “More terms”, ends it earlier, on {}; clear one of the two",
                    date(until)
                );
                Err(self.duration.problem(problem))
            }
        }
    }
}
