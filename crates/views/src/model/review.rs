//! A review, and the three proposals that it can end in.

use std::str::FromStr;

use super::standing::covers;
use crate::model::conditions::adds_condition;
use crate::model::facts::SystemFacts;
use crate::model::outcome::Outcome;
use crate::model::register::earlier_facts;
use crate::model::system_uses::Use;
use crate::model::versions::Version;
use crate::text::date;
use althing::internal::renewal::last_renewal;
use althing::ledger::signing::ProposalDraft;
use althing::rules::state::ProposalState;
use althing::values::time::Seconds;
use althing::{Grant, GrantId, Scope, State, Timestamp};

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
                "Add a condition, narrow where it may run, or end it sooner. That applies from the deciding vote.",
            ),
            Self::Withdraw => (
                "withdraw",
                "Revoke",
                "The use is revoked as soon as a majority agrees. That vote is open for one day.",
            ),
        }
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

/// Gives a draft a review date.
pub fn schedule(draft: &mut ProposalDraft, day: Timestamp) {
    let mut facts = SystemFacts::of(&draft.parameters);
    facts.review_date = date(day);
    facts.sign(&mut draft.parameters);
}

/// The page on which the review of a grant begins.
pub fn link(grant: GrantId) -> String {
    format!("/propose?review={grant}")
}

/// Whether a proposal replaces a grant and sets another review date, whichever interface made it.
pub(crate) fn is_review(state: &State, proposal: &ProposalState) -> bool {
    let Some((kind, terms)) = proposal.content.action.grants() else {
        return false;
    };
    if terms.replaces.is_empty() {
        return false;
    }
    let proposed = SystemFacts::of(&proposal.content.parameters);
    !proposed.review_date.is_empty()
        && proposed.review_date
            != earlier_facts(
                state,
                kind,
                terms,
                &proposal.content.parameters,
                Some(proposal),
            )
            .review_date
}

/// Whether a proposal replaces a grant by one with narrower limits or a further condition.
fn is_limit(state: &State, proposal: &ProposalState) -> bool {
    let Some((kind, terms)) = proposal.content.action.grants() else {
        return false;
    };
    let mut replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    let proposed = SystemFacts::of(&proposal.content.parameters);
    let earlier = earlier_facts(
        state,
        kind,
        terms,
        &proposal.content.parameters,
        Some(proposal),
    );
    replaced.any(|old| !covers(&terms.scope, &old.terms.scope))
        || adds_condition(&earlier.conditions, &proposed.conditions)
}

/// Whether a proposal is a review that would let a system continue without new limits. Only the rejection of such a
/// proposal is a failed review, because members may reject new limits simply because the system is fine as it is.
pub(crate) fn would_continue(state: &State, proposal: &ProposalState) -> bool {
    is_review(state, proposal) && !is_limit(state, proposal)
}

/// Whether the group has turned down a review. A few rejections don't count as that if most members did not vote.
pub(crate) fn has_failed(state: &State, proposal: &ProposalState) -> bool {
    let is_turned_down = match &proposal.ended {
        None => althing::internal::guards::is_defeated(state, proposal),
        Some(end) => {
            Outcome::of(proposal) == Outcome::Rejected
                && end.decision.as_ref().is_some_and(|count| {
                    count.reject > count.total / 3 || count.approve + count.reject > count.total / 2
                })
        }
    };
    is_turned_down && would_continue(state, proposal)
}

/// The review that a use had failed by `at`, unless it had passed another or been approved afresh since.
pub(crate) fn last_failure<'a>(
    state: &'a State,
    reviewed: &Use,
    at: Timestamp,
) -> Option<&'a ProposalState> {
    let oldest_first = Vec::from_iter(state.proposals.about(reviewed.subject.as_str()));
    for proposal in oldest_first.into_iter().rev() {
        let Some((_, terms)) = proposal.content.action.grants() else {
            continue;
        };
        // An open vote may already be defeated, but it counts only as of the present, not at an earlier `at`.
        if proposal.ended.as_ref().map_or(state.now, |end| end.at) > at {
            continue;
        }

        if reviewed.grants.contains(&proposal.id) {
            if terms.replaces.is_empty() || is_review(state, proposal) {
                return None;
            }
        } else if terms.replaces.iter().any(|id| reviewed.grants.contains(id))
            && has_failed(state, proposal)
        {
            return Some(proposal);
        }
    }
    None
}

/// The use's other approvals whose scopes overlap that of `grant`. A review that narrows `grant` must replace these
/// too, because they would otherwise still allow what the review removes.
pub(crate) fn overlapping(state: &State, of: &Use, grant: GrantId, now: Timestamp) -> Vec<GrantId> {
    let mut found = of.approvals(state, now);
    found.retain(|id| *id != grant);
    found.retain(|id| {
        let both = state.grants.get(grant).zip(state.grants.get(*id));
        both.is_some_and(|(own, other)| {
            own.kind == other.kind && own.terms.scope.overlaps(&other.terms.scope)
        })
    });
    found
}

/// The other approvals that end if a review revokes `grant`.
///
/// Approvals with neither a name nor an owner may have nothing in common but their subject. Those end only if both are
/// for a version, or if their other limits overlap.
pub(crate) fn also_revoked(
    state: &State,
    of: &Use,
    grant: GrantId,
    now: Timestamp,
) -> Vec<GrantId> {
    let mut others = of.approvals(state, now);
    others.retain(|other| *other != grant);
    if of.is_described() {
        return others;
    }

    let Some(own) = state.grants.get(grant) else {
        return Vec::new();
    };
    let is_version = |grant: &Grant| Version::of(&grant.terms.scope).is_stated();
    let limits = own.terms.scope.without_version();
    others.retain(|id| {
        state.grants.get(*id).is_some_and(|other| {
            let are_versions = is_version(own) && is_version(other);
            own.kind == other.kind && (are_versions || limits.overlaps(&other.terms.scope))
        })
    });
    others
}

/// The open vote that would replace a grant and can still pass. A review can't replace that grant meanwhile.
pub(crate) fn rival(state: &State, grant: GrantId) -> Option<&ProposalState> {
    state.proposals.open().find(|vote| {
        let granted = vote.content.action.grants();
        granted.is_some_and(|(_, terms)| terms.replaces.contains(&grant))
            && !althing::internal::guards::gives_way(state, vote)
    })
}

/// The newest of a use's grants that has not ended.
pub(crate) fn newest_live(state: &State, of: &Use, now: Timestamp) -> Option<GrantId> {
    of.approvals(state, now).pop()
}

/// Whether a grant lasts until a vote on it would close. If not, the rules refuse a proposal that keeps its end date.
pub(crate) fn outlasts_a_vote(state: &State, id: GrantId, now: Timestamp) -> bool {
    let end = state.grants.get(id).and_then(|grant| grant.expires_at);
    let deadline = state
        .proposals
        .get(id)
        .map(|vote| state.terms_of_vote(&vote.content, now).1);
    end.is_none() || end > deadline
}

/// The approval that a link to a grant means now, since renewals and releases may have followed it.
///
/// That is the same version if no vote has ended it, or else the newest version with the same limits. It is never the
/// approval of another environment.
pub fn current_approval(
    state: &State,
    of: &Use,
    linked: GrantId,
    now: Timestamp,
) -> Option<GrantId> {
    let scope = &state.grants.get(linked)?.terms.scope;
    let live = of.approvals(state, now);
    if live.contains(&linked) {
        return Some(linked);
    }

    let newest = |is_wanted: &dyn Fn(&Scope) -> bool| {
        live.iter().copied().rfind(|id| {
            state
                .grants
                .get(*id)
                .is_some_and(|it| is_wanted(&it.terms.scope))
        })
    };
    let renewal = last_renewal(state, linked);
    newest(&|other| other == scope)
        .or_else(|| state.grants.stands(renewal).then_some(renewal))
        .or_else(|| newest(&|other| other.without_version() == scope.without_version()))
}
