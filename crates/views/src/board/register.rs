//! The facts on record about approved systems: changing them, and reviewing them in time.

use std::collections::BTreeSet;

use super::facts::SystemFacts;
use super::words;
use crate::input;
use crate::status::{StatusItem, StatusSubject};
use althing::rules::grants::CheckReason;
use althing::values::time::Seconds;
use althing::{
    Action, Grant, GrantId, GrantKind, GrantTerms, ProposalId, State, Subject, Timestamp,
};

/// How long before its date a review is due.
pub const NOTICE: Seconds = Seconds::days(30);

/// The facts that the group has approved, in the decisions before `before` if that is one of them.
pub fn approved_facts(
    state: &State,
    kind: GrantKind,
    subject: &Subject,
    before: Option<GrantId>,
) -> SystemFacts {
    let mut facts = SystemFacts::default();
    let earlier = state
        .grants
        .of(kind, subject)
        .iter()
        .take_while(|id| Some(**id) != before);
    for proposal in earlier.filter_map(|id| state.proposals.get(*id)) {
        facts.update(SystemFacts::of(&proposal.content.parameters));
    }
    facts
}

/// A system's newest grant that has not ended.
pub fn current_grant<'a>(
    state: &'a State,
    kind: GrantKind,
    subject: &Subject,
    at: Timestamp,
) -> Option<(GrantId, &'a Grant)> {
    let newest_first = state.grants.of(kind, subject).iter().rev();
    let mut grants = newest_first.filter_map(|id| Some((*id, state.grants.get(*id)?)));
    grants
        .find(|(_, grant)| !matches!(grant.state(at), CheckReason::Revoked | CheckReason::Expired))
}

/// Replaces a grant by one with the same limits and the same end. Facts can change only along with a grant.
pub fn same_again(id: GrantId, grant: &Grant) -> Action {
    let terms = GrantTerms {
        duration_seconds: None,
        expires_at: grant.expires_at,
        replaces: BTreeSet::from([id]),
        ..grant.terms.clone()
    };
    match (grant.kind, grant.parent) {
        (GrantKind::Model, _) => Action::AuthorizeModel(terms),
        (_, Some(parent)) => Action::Delegation { parent, terms },
        (_, None) => Action::AuthorizeAgent(terms),
    }
}

/// Whether a proposal allows exactly what was allowed before. Not if another decision has ended that grant.
pub fn keeps_terms(state: &State, action: &Action, proposal: Option<ProposalId>) -> bool {
    let replaced = action
        .grants()
        .and_then(|(_, terms)| terms.replaces.first());
    replaced.is_some_and(|id| {
        state.grants.get(*id).is_some_and(|grant| {
            grant.ended.is_none_or(|(by, _)| Some(by) == proposal)
                && same_again(*id, grant) == *action
        })
    })
}

/// The review date of a system that is approved.
pub struct Review<'a> {
    pub grant: GrantId,
    pub subject: &'a Subject,
    pub date: Timestamp,
    pub owner: String,
}

impl<'a> Review<'a> {
    /// The reviews with a date up to `until`, the earliest first.
    pub fn all(state: &'a State, at: Timestamp, until: Timestamp) -> Vec<Self> {
        let reviews = state.grants.iter().filter_map(|(id, grant)| {
            let subject = &grant.terms.subject;
            grant.ended.is_none().then_some(())?;
            current_grant(state, grant.kind, subject, at).filter(|(current, _)| *current == id)?;
            let facts = approved_facts(state, grant.kind, subject, None);
            let date = input::time(&facts.review_date)
                .ok()
                .filter(|date| *date <= until)?;
            Some(Self {
                grant: id,
                subject,
                date,
                owner: facts.owner,
            })
        });
        let mut reviews = Vec::from_iter(reviews);
        reviews.sort_by_key(|review| review.date);
        reviews
    }

    pub fn is_overdue(&self, at: Timestamp) -> bool {
        self.date.saturating_add(Seconds::DAY) <= at
    }

    /// The review among the things that wait. Its label changes when it is overdue, so that mail tells of it again.
    pub fn item(&self, at: Timestamp) -> StatusItem {
        StatusItem {
            sentence: format!("Review {} by {}.", self.subject, words::day(self.date)),
            subject: StatusSubject::Grant(self.grant),
            since: self.date.min(at),
            time: Some((
                if self.is_overdue(at) {
                    "overdue"
                } else {
                    "due"
                },
                self.date,
            )),
            remark: match self.owner.as_str() {
                "" => String::new(),
                owner => format!("Owner: {owner}."),
            },
            remedy: None,
        }
    }
}
