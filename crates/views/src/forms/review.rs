//! The forms that conclude a review, or revoke a use.

use super::{FormProblem, NARROWS, ProposalForm};
use crate::model::review::{Conclusion, INTERVAL, also_revoked, overlapping};
use crate::model::standing::live_grants;
use crate::model::timeline::system_of;
use crate::text::date;
use crate::text::shortened;
use crate::wording::names::Names;
use crate::wording::suggested_titles;
use althing::authorization::Standings;
use althing::ledger::signing::ProposalDraft;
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
            Self::Withdraw => revocation_of_approval(state, names, id, now)?,
        };
        Some(form.and("title", title))
    }
}

/// The form that revokes an approval, and those that are [`also_revoked`].
fn revocation_of_approval(
    state: &State,
    names: &Names<'_>,
    id: GrantId,
    now: Timestamp,
) -> Option<ProposalForm> {
    let form = revocation_of_use(names, id, now)?;
    let own = names.use_of_grant(id)?;
    let others = also_revoked(state, &own, id, now);
    let (ended, kept): (Vec<_>, Vec<_>) = own
        .approvals(state, now)
        .into_iter()
        .partition(|it| *it == id || others.contains(it));
    if kept.is_empty() {
        return Some(form);
    }
    let kind = ProposalForm::recall(state.grants.get(*ended.first()?)?.kind, &own.subject).kind;
    let ids = Vec::from_iter(ended.iter().map(GrantId::to_string)).join(" ");
    Some(ProposalForm { kind, ..form }.and("grant", ids))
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
    let form = ProposalForm::recall(kind, &terms.subject);
    if terms.grant_id.is_none() {
        return Some(form);
    }

    let grants = revocations.iter().filter_map(|it| it.revokes()?.1.grant_id);
    let grants = Vec::from_iter(grants.map(|id| id.to_string())).join(" ");
    let title = suggested_titles::revocation(revoked.name());
    Some(form.and("grant", grants).and("title", title))
}

impl ProposalForm {
    /// The proposals to sign together: one, or a revocation for each approval that the form lists.
    ///
    /// # Errors
    /// [`FormProblem`] with the first field that can't be used.
    #[doc(hidden)]
    pub fn drafts_at(
        &self,
        state: &State,
        now: Timestamp,
    ) -> Result<Vec<ProposalDraft>, FormProblem> {
        let grants = self.list::<GrantId>("grant")?.unwrap_or_default();
        if grants.len() < 2 {
            let draft = self.draft_at(state, now)?;
            self.check_end(state, &draft, now)?;
            return Ok(vec![draft]);
        }

        let title = shortened(self.value("title"), 60);
        let mut drafts = Vec::new();
        for (number, id) in (1..).zip(&grants) {
            let Some(grant) = state.grants.get(*id) else {
                return Err(self.problem("grant", format!("there is no approval {id}")));
            };
            let title = format!("{title} ({number} of {})", grants.len());
            let mut form = self.clone().and("grant", id).and("title", title);
            form.kind = Self::recall(grant.kind, &grant.terms.subject).kind;
            drafts.push(form.draft_at(state, now)?);
        }
        Ok(drafts)
    }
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
    Some(ProposalForm::recall(kind, subject))
}
