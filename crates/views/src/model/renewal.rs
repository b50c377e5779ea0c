//! A renewal adds a term to the end of an approval, so that renewing early loses no time.

use serde_json::json;

use super::early_end::vote_deadline;
pub(crate) use althing::internal::renewal::{added_term, is_half_over, own_term, term};
use althing::ledger::signing::ProposalDraft;
use althing::plan::ADDED_TERM;
use althing::{Action, Grant, Seconds, State, Timestamp};

/// Counts a draft's duration from the end of the grant that it replaces.
///
/// The duration stays as it is if that grant is over, or if the new end would not follow the vote's deadline (CON-24).
/// `not_before` can't be used instead: the old grant ends at the deciding vote, which would leave a gap.
pub(crate) fn extend(state: &State, draft: &mut ProposalDraft, now: Timestamp) {
    let deadline = vote_deadline(state, &draft.action, now);

    let (Action::AuthorizeModel(terms)
    | Action::AuthorizeAgent(terms)
    | Action::Delegation { terms, .. }) = &mut draft.action
    else {
        return;
    };
    let (Some(term), None, None) = (terms.duration_seconds, terms.expires_at, terms.not_before)
    else {
        return;
    };
    let replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    let Some(old_end) = replaced.filter_map(|grant| live_until(grant, now)).max() else {
        return;
    };

    let new_end = after(old_end, term);
    if new_end > deadline {
        terms.duration_seconds = None;
        terms.expires_at = Some(new_end);
        draft.parameters.insert(ADDED_TERM.to_owned(), json!(term));
    }
}

fn live_until(grant: &Grant, now: Timestamp) -> Option<Timestamp> {
    grant
        .expires_at
        .filter(|end| grant.ended.is_none() && *end > now)
}

/// Adds `term` to `end`. Whole years are added as calendar years, whether or not the renewed term included a leap day.
fn after(end: Timestamp, term: Seconds) -> Timestamp {
    let by_calendar = whole_years(term).and_then(|years| end.months_later(years.checked_mul(12)?));
    by_calendar.unwrap_or_else(|| end.saturating_add(term))
}

fn whole_years(term: Seconds) -> Option<u32> {
    let day = Seconds::DAY.get();
    let days = term.get() / day;
    let years = days / 365;
    if years == 0 || !term.get().is_multiple_of(day) || days % 365 > years.div_ceil(4) {
        return None;
    }
    u32::try_from(years).ok()
}
