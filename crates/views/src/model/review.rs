//! A review, and the three proposals that it can end in.

use std::str::FromStr;

use super::standing::live_grants;
use crate::forms::{NARROWS, ProposalForm};
use crate::model::facts::SystemFacts;
use crate::model::outcome::Outcome;
use crate::model::register::approved_facts;
use crate::uses::date;
use crate::wording::consequences::covers;
use crate::wording::names::Names;
use crate::wording::words::shortened;
use althing::authorization::Standings;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::values::time::Seconds;
use althing::{GrantId, State, Subject, Timestamp};

/// The time until the next review, unless someone chooses another date.
pub const INTERVAL: Seconds = Seconds::days(365);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conclusion {
    Continue,
    Limit,
    Withdraw,
}

impl Conclusion {
    pub(crate) const ALL: [Self; 3] = [Self::Continue, Self::Limit, Self::Withdraw];

    /// Its name in links, its label, and what it does.
    pub(crate) const fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Continue => (
                "continue",
                "Continue",
                "It keeps its limits and its end date, and gets a new review date.",
            ),
            Self::Limit => (
                "limit",
                "Limit",
                "A narrower approval replaces this one. At the deciding vote, it stops everywhere else.",
            ),
            Self::Withdraw => (
                "withdraw",
                "Revoke",
                "Its approval is revoked as soon as a majority agrees. That vote is open for one day.",
            ),
        }
    }

    /// The proposal that concludes the review of a grant in this way; `None` if the grant has ended.
    pub fn form(
        self,
        state: &State,
        names: &Names<'_>,
        id: GrantId,
        now: Timestamp,
    ) -> Option<ProposalForm> {
        let grant = state.grants.get(id).filter(|grant| grant.ended.is_none())?;
        let subject = &grant.terms.subject;
        let name = shortened(&names.system(subject.as_str()), 50);
        let title = format!("Review of {name}: {}", self.words().1.to_lowercase());
        let next_review = date(now.saturating_add(INTERVAL));
        let same_terms = ProposalForm::change_facts(state, id)?.and("review_date", next_review);
        let form = match self {
            Self::Continue => same_terms,
            Self::Limit => {
                // Grants add up, so any other that overlaps this one would undo the limit.
                let wider = state.grants.standing(grant.kind, subject).filter(|other| {
                    state.grants.get(*other).is_some_and(|other| {
                        other.state(now) != CheckReason::Expired
                            && other.terms.scope.overlaps(&grant.terms.scope)
                    })
                });
                let replaces = Vec::from_iter(wider.map(|id| id.to_string())).join("\n");
                same_terms.and("replaces", replaces).and(NARROWS, "on")
            }
            Self::Withdraw => ProposalForm::recall(grant.kind, subject),
        };
        Some(form.and("title", title))
    }
}

impl FromStr for Conclusion {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL
            .into_iter()
            .find(|conclusion| conclusion.words().0 == text);
        found.ok_or("expected continue, limit or withdraw")
    }
}

/// The page on which the review of a grant begins.
pub fn link(grant: GrantId) -> String {
    format!("/propose?review={grant}")
}

/// Whether a proposal replaces a grant and sets another review date, whichever interface made it.
pub fn is_review(state: &State, proposal: &ProposalState) -> bool {
    let Some((kind, terms)) = proposal.content.action.grants() else {
        return false;
    };
    if terms.replaces.is_empty() {
        return false;
    }
    let proposed = SystemFacts::of(&proposal.content.parameters).review_date;
    let before = approved_facts(state, kind, &terms.subject, Some(proposal.id)).review_date;
    !proposed.is_empty() && proposed != before
}

/// Whether a proposal replaces a grant by one with narrower limits.
fn is_limit(state: &State, proposal: &ProposalState) -> bool {
    let Some((_, terms)) = proposal.content.action.grants() else {
        return false;
    };
    let mut replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    replaced.any(|old| !covers(&terms.scope, &old.terms.scope))
}

/// Whether a proposal is a review that would let a system go on as it is. Members may reject a limit because the
/// system is fine, so only the rejection of this kind is a failed review.
pub(crate) fn would_continue(state: &State, proposal: &ProposalState) -> bool {
    is_review(state, proposal) && !is_limit(state, proposal)
}

/// The review that a system has failed, unless it has passed another or been approved afresh since.
pub(crate) fn last_failure<'a>(state: &'a State, subject: &Subject) -> Option<&'a ProposalState> {
    state.proposals.rejected_about(subject.as_str()).next()?;
    let oldest_first = Vec::from_iter(state.proposals.about(subject.as_str()));
    for proposal in oldest_first.into_iter().rev() {
        let Some((_, terms)) = proposal.content.action.grants() else {
            continue;
        };
        match Outcome::of(proposal) {
            Outcome::Rejected if would_continue(state, proposal) => return Some(proposal),
            Outcome::Passed if terms.replaces.is_empty() || is_review(state, proposal) => {
                return None;
            }
            _ => {}
        }
    }
    None
}

/// The form that revokes a system, if it has a grant.
pub fn revocation(state: &State, subject: &Subject, now: Timestamp) -> Option<ProposalForm> {
    let live = live_grants(&Standings::of(state), subject, now.max(state.now));
    let kind = state.grants.get(live.first()?.id)?.kind;
    Some(ProposalForm::recall(kind, subject))
}
