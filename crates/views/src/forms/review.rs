//! The forms that conclude a review, or revoke a use.

use super::{NARROWS, ProposalForm};
use crate::model::review::{Conclusion, INTERVAL, newest_live, overlapping, siblings};
use crate::model::standing::live_grants;
use crate::model::timeline::system_of;
use crate::text::date;
use crate::text::shortened;
use crate::wording::names::Names;
use althing::authorization::Standings;
use althing::rules::state::ProposalState;
use althing::{GrantId, State, Subject, Timestamp};

impl Conclusion {
    /// The proposal that concludes the review of a grant in this way; `None` if the grant has ended.
    pub fn form(
        self,
        state: &State,
        names: &Names<'_>,
        id: GrantId,
        now: Timestamp,
    ) -> Option<ProposalForm> {
        state.grants.get(id).filter(|grant| grant.ended.is_none())?;
        let reviewed = names.use_of_grant(id)?;
        let name = shortened(&names.grant(id), 50);
        let title = format!("Review of {name}: {}", self.words().1.to_lowercase());
        let next_review = date(now.saturating_add(INTERVAL));
        let same_terms = ProposalForm::change_facts(state, id)?.and("review_date", next_review);

        let form = match self {
            Self::Continue => same_terms,
            Self::Limit => {
                let replaced = [id]
                    .into_iter()
                    .chain(overlapping(state, &reviewed, id, now));
                let replaces = Vec::from_iter(replaced.map(|id| id.to_string())).join("\n");
                same_terms.and("replaces", replaces).and(NARROWS, "on")
            }
            Self::Withdraw if siblings(state, &reviewed, id, now).is_empty() => {
                revocation_of_use(state, names, id)?
            }
            // The review was about one approval, so the others go on.
            Self::Withdraw => revocation_of_use(state, names, id)?.and("grant", id),
        };
        Some(form.and("title", title))
    }
}

/// The form that revokes a grant's use. If the system has other uses, it names the grant, so that they go on.
pub(crate) fn revocation_of_use(
    state: &State,
    names: &Names<'_>,
    id: GrantId,
) -> Option<ProposalForm> {
    let grant = state.grants.get(id)?;
    let form = ProposalForm::recall(grant.kind, &grant.terms.subject);
    if !names.uses(grant.kind, &grant.terms.subject).are_several() {
        return Some(form);
    }
    let title = format!("Revoke {}", shortened(&names.grant(id), 50));
    Some(form.and("grant", id).and("title", title))
}

/// The form that revokes the use or system that a vote is about, if that has a grant.
pub(crate) fn revocation_after(
    state: &State,
    names: &Names<'_>,
    vote: &ProposalState,
    now: Timestamp,
) -> Option<ProposalForm> {
    match names.use_of_vote(vote) {
        Some(found) => revocation_of_use(state, names, newest_live(state, &found, now)?),
        None if vote.content.action.grants().is_some() => None,
        None => revocation(state, system_of(&vote.content.action)?, now),
    }
}

/// The form that revokes a system, if it has a grant.
fn revocation(state: &State, subject: &Subject, now: Timestamp) -> Option<ProposalForm> {
    let live = live_grants(&Standings::of(state), subject, now.max(state.now));
    let kind = state.grants.get(live.first()?.id)?.kind;
    Some(ProposalForm::recall(kind, subject))
}
