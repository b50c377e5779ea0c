//! The forms that conclude a review, or revoke a use.

use super::ProposalForm;
use super::grant::{GrantForm, Occasion};
use crate::model::review::{Conclusion, INTERVAL, also_revoked, overlapping};
use crate::model::standing::live_grants;
use crate::model::timeline::system_of;
use crate::text::date;
use crate::wording::names::Names;
use crate::wording::suggested_titles;
use althing::internal::authorization::Standings;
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
        let title = suggested_titles::review(reviewed.name(), self);
        let mut form = GrantForm::unchanged(state, id)?;
        form.review_date.set(date(now.saturating_add(INTERVAL)));

        let form = match self {
            Self::Continue => form.into(),
            Self::Limit => {
                let replaced = [id]
                    .into_iter()
                    .chain(overlapping(state, &reviewed, id, now));
                let ids = Vec::from_iter(replaced.map(|id| id.to_string()));
                form.replaces.set(ids.join("\n"));
                form.occasion = Occasion::Limit;
                form.into()
            }
            Self::Withdraw => revocation_of_approval(state, names, id, now)?,
        };
        Some(form.with_title(title))
    }
}

/// The form that revokes an approval, and those that are [`also_revoked`].
fn revocation_of_approval(
    state: &State,
    names: &Names<'_>,
    id: GrantId,
    now: Timestamp,
) -> Option<ProposalForm> {
    let whole_use = revocation_of_use(names, id, now)?;
    let own = names.use_of_grant(id)?;
    let others = also_revoked(state, &own, id, now);
    let (ended, kept): (Vec<_>, Vec<_>) = own
        .approvals(state, now)
        .into_iter()
        .partition(|it| *it == id || others.contains(it));
    if kept.is_empty() {
        return Some(whole_use);
    }
    let kind = state.grants.get(*ended.first()?)?.kind;
    Some(ProposalForm::revoke(kind, &own.subject, &ended).with_title(whole_use.title()))
}

/// The form that revokes one of a use's approvals, and keeps the others.
pub(crate) fn revocation_of_one(
    state: &State,
    names: &Names<'_>,
    id: GrantId,
    now: Timestamp,
) -> Option<ProposalForm> {
    let whole_use = revocation_of_use(names, id, now)?;
    let grant = state.grants.get(id)?;
    let form = ProposalForm::revoke(grant.kind, &grant.terms.subject, &[id]);
    Some(form.with_title(whole_use.title()))
}

/// The form that revokes a grant's whole use, and no other.
pub(crate) fn revocation_of_use(
    names: &Names<'_>,
    id: GrantId,
    now: Timestamp,
) -> Option<ProposalForm> {
    let revoked = names.use_of_grant(id)?;
    let revocations = names.revocations(&revoked, now);
    let (kind, terms) = revocations.first()?.revokes()?;
    let grants = Vec::from_iter(revocations.iter().filter_map(|it| it.revokes()?.1.grant_id));
    let form = ProposalForm::revoke(kind, &terms.subject, &grants);
    if grants.is_empty() {
        return Some(form);
    }
    Some(form.with_title(suggested_titles::revocation(revoked.name())))
}

/// The form that revokes the use or system that a vote is about, if that has a grant.
pub(crate) fn revocation_after(
    state: &State,
    names: &Names<'_>,
    vote: &ProposalState,
    now: Timestamp,
) -> Option<ProposalForm> {
    if let Some((_, terms)) = vote.content.action.grants()
        && let Some(id) = terms.replaces.first()
    {
        return revocation_of_approval(state, names, *id, now);
    }
    match names.use_of_vote(vote) {
        Some(found) => revocation_of_use(names, found.id, now),
        None if vote.content.action.grants().is_some() => None,
        None => revocation(state, system_of(&vote.content.action)?, now),
    }
}

/// The form that revokes a system, if it has a grant.
fn revocation(state: &State, subject: &Subject, now: Timestamp) -> Option<ProposalForm> {
    let live = live_grants(&Standings::of(state), subject, now.max(state.now));
    let kind = state.grants.get(live.first()?.id)?.kind;
    Some(ProposalForm::revoke(kind, subject, &[]))
}
