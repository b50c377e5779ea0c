//! The fields that say how long an approval lasts.

use super::{FormProblem, NARROWS, ProposalForm};
use crate::input::{self, Term};
use crate::model::early_end::EarlyEnd;
use crate::text::date;
use crate::wording::early_end;
use althing::ledger::signing::ProposalDraft;
use althing::values::time::Seconds;
use althing::values::time::format::duration;
use althing::{State, Timestamp};

impl ProposalForm {
    /// The same form with relative times resolved from `now`: months become an exact duration, and a review "in a year"
    /// becomes a date.
    ///
    /// The preview submits the resolved form, so the signed values match the preview even if it is signed a day later.
    #[must_use]
    pub(crate) fn dated(&self, now: Timestamp) -> Self {
        let mut form = self.clone();
        if let Ok(length) = input::length(self.value("duration")) {
            let length = length.counted_from(now);
            if self.value(NARROWS).is_empty() || self.value("expires_at").is_empty() {
                form = form.and("duration", duration(length));
            } else {
                // A length counts from the decision, so a late vote could make a limit outlast the old end.
                form.values.remove("duration");
                form = form.and("expires_at", now.saturating_add(length));
            }
        }
        if let Ok(length) = input::length(self.value("review_date")) {
            form = form.and(
                "review_date",
                date(now.saturating_add(length.counted_from(now))),
            );
        }
        form
    }

    pub(super) fn states_end(&self) -> bool {
        !self.value("duration").is_empty() || !self.value("expires_at").is_empty()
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
        let is_until = self.value("duration").is_empty() && !self.value("expires_at").is_empty();
        let field = if is_until { "expires_at" } else { "duration" };
        Err(self.problem(field, early_end::problem(&early)))
    }

    /// The duration and the expiry to sign.
    pub(super) fn end(&self) -> Result<(Option<Seconds>, Option<Timestamp>), FormProblem> {
        let until = match self.typed("expires_at", input::term)? {
            None | Some(Term::NoEnd) => None,
            Some(Term::Until(end)) => Some(end),
            Some(Term::For(_)) => {
                let problem = "expected a date; a length belongs under “For how long”";
                return Err(self.problem("expires_at", problem));
            }
        };

        match (self.typed("duration", input::term)?, until) {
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
                Err(self.problem("duration", problem))
            }
        }
    }
}
