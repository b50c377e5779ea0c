//! Which of the ends that the ledger announces would stop a given piece of work.

use std::collections::BTreeSet;
use std::iter::once;

use super::interruption::Cause;
use althing::authorization::{Question, kinds_of};
use althing::plan::renewal::ends_at;
use althing::rules::ended_grant::EndedGrant;
use althing::rules::state::ProposalState;
use althing::{Grant, GrantId, Scope, State, Subject, Timestamp};
use althing_views::model::notices::{Notice, Topic};
use althing_views::model::standing::covers;
use althing_views::model::subjects::system_kind;
use althing_views::model::timeline::Timeline;
use althing_views::model::vote_state::VoteState;

/// What a grant has to allow for some work to run.
#[derive(Clone, Copy)]
pub(super) enum Need<'a> {
    Context(Question<'a>),
    /// Calls leave no context, so they may need all that their grant allowed.
    Scope(&'a Grant),
}

impl<'a> Need<'a> {
    const fn subject(self) -> &'a Subject {
        match self {
            Self::Context(question) => question.subject,
            Self::Scope(grant) => &grant.terms.subject,
        }
    }

    fn is_met_by(self, scope: &Scope) -> bool {
        match self {
            Self::Context(question) => scope.admits(question.context),
            Self::Scope(grant) => covers(scope, &grant.terms.scope),
        }
    }

    /// The grants that meet it, and have not ended by `now`.
    pub(super) fn grants(self, state: &State, now: Timestamp) -> Vec<GrantId> {
        let kind = match self {
            Self::Context(question) => question.kind,
            Self::Scope(grant) => system_kind(grant.kind),
        };
        let kinds = kinds_of(kind).iter();
        let mut grants = Vec::from_iter(
            kinds
                .flat_map(|kind| state.grants.of(*kind, self.subject()))
                .copied(),
        );
        grants.retain(|id| {
            let mut lineage = state.grants.lineage(*id);
            ends_at(state, *id) > now && lineage.all(|it| self.is_met_by(&it.terms.scope))
        });
        grants
    }
}

/// The ends that the ledger announces: the expiries that have a notice, and the open votes that replace a grant.
pub(super) struct Forecast<'a> {
    timeline: &'a Timeline<'a>,
    expiring: BTreeSet<GrantId>,
    pub(super) last_calls: BTreeSet<GrantId>,
    replacements: Vec<&'a ProposalState>,
    /// The holders of those grants. Other work needs no forecast.
    subjects: BTreeSet<&'a Subject>,
}

impl<'a> Forecast<'a> {
    pub(super) fn new(timeline: &'a Timeline<'a>, notices: &[Notice]) -> Self {
        let state = timeline.state;
        let mut expiring = BTreeSet::new();
        let mut last_calls = BTreeSet::new();
        for notice in notices
            .iter()
            .filter(|it| it.topic == Topic::Expiring && it.is_listed())
        {
            expiring.insert(notice.proposal_id);
            last_calls.extend(notice.is_last_call.then_some(notice.proposal_id));
        }

        let mut ending = expiring.clone();
        let mut replacements = Vec::new();
        for vote in state.proposals.open() {
            if let Some((_, terms)) = vote.content.action.grants()
                && !terms.replaces.is_empty()
                && VoteState::of(state, vote).is_waiting()
            {
                ending.extend(&terms.replaces);
                replacements.push(vote);
            }
        }

        let grants = ending.into_iter().filter_map(|id| state.grants.get(id));
        Self {
            timeline,
            expiring,
            last_calls,
            replacements,
            subjects: grants.map(|grant| &grant.terms.subject).collect(),
        }
    }

    /// The grant that some work would lose, with when and why.
    pub(super) fn ends_of(&self, need: Need<'_>) -> Vec<(GrantId, Timestamp, Cause)> {
        let holders = self.timeline.state.grants.holders(need.subject());
        if !holders.iter().any(|it| self.subjects.contains(*it)) {
            return Vec::new();
        }
        let ends = [self.replacement(need), self.expiry(need)];
        ends.into_iter().flatten().collect()
    }

    fn expiry(&self, need: Need<'_>) -> Option<(GrantId, Timestamp, Cause)> {
        let future = self.timeline.future();
        let now = self.timeline.now;
        let grants = need.grants(future, now);

        let change = self.timeline.standings().next_change(&grants, now)?;
        let ended = EndedGrant::of(&future.grants, change.grant)?;
        let is_expiry =
            ended.at == change.at && ended.replaced_by.is_none() && ended.revoked_by.is_none();
        let is_announced = is_expiry && self.expiring.contains(&ended.grant);
        is_announced.then_some((change.grant, change.at, Cause::Grant(ended)))
    }

    /// An open vote that would end every grant that allows the work, and not allow it at once itself.
    fn replacement(&self, need: Need<'_>) -> Option<(GrantId, Timestamp, Cause)> {
        let state = self.timeline.state;
        let now = self.timeline.now;
        let grants = need.grants(state, now);
        let grant = *grants.last()?;

        let vote = self.replacements.iter().find(|vote| {
            let Some((_, terms)) = vote.content.action.grants() else {
                return false;
            };
            let is_replaced = |id: &GrantId| {
                let parents = state.grants.lineage(*id).filter_map(|it| it.parent);
                once(*id)
                    .chain(parents)
                    .any(|id| terms.replaces.contains(&id))
            };
            let takes_over = terms.subject == *need.subject()
                && need.is_met_by(&terms.scope)
                && terms.not_before.is_none_or(|start| start <= now);
            grants.iter().all(is_replaced) && !takes_over
        })?;
        Some((grant, vote.deadline, Cause::Vote(vote.id)))
    }
}
