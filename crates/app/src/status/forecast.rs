//! Which of the ends that the ledger announces would stop a given piece of work.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use super::interruption::Cause;
use althing::authorization::Question;
use althing::internal::authorization::{Standings, kinds_of};
use althing::internal::ended_grant::EndedGrant;
use althing::internal::renewal::ends_at;
use althing::plan::Consequences;
use althing::rules::state::ProposalState;
use althing::{Grant, GrantId, GrantKind, Scope, State, Subject, Timestamp};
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

    fn kinds(self) -> &'static [GrantKind] {
        kinds_of(match self {
            Self::Context(question) => question.kind,
            Self::Scope(grant) => system_kind(grant.kind),
        })
    }

    fn is_met_by(self, scope: &Scope) -> bool {
        match self {
            Self::Context(question) => scope.admits(question.context),
            Self::Scope(grant) => covers(scope, &grant.terms.scope),
        }
    }

    /// The grants that meet it, and have not ended by `now`.
    pub(super) fn grants(self, state: &State, now: Timestamp) -> Vec<GrantId> {
        let kinds = self.kinds().iter();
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

    /// The grant that the work loses by a decision, if no other one then allows it.
    pub(super) fn lost_by(
        self,
        found: &Consequences,
        state: &State,
        now: Timestamp,
    ) -> Option<GrantId> {
        let standings = Standings::of(state);
        let mut before = Vec::new();
        let mut after = Vec::new();
        for id in self.grants(state, now) {
            let periods = match found.changes.iter().find(|it| it.grant == Some(id)) {
                Some(change) => {
                    after.extend_from_slice(&change.after);
                    change.before.clone()
                }
                None => {
                    let periods = standings.periods(id, found.decided_at);
                    after.extend_from_slice(&periods);
                    periods
                }
            };
            before.extend(periods.first().map(|period| (period.from, id)));
        }
        if let Some(new) = found.changes.iter().find(|it| it.grant.is_none())
            && new.terms.subject == *self.subject()
            && self.kinds().contains(&new.kind)
            && self.is_met_by(&new.terms.scope)
        {
            after.extend_from_slice(&new.after);
        }

        // Frozen work would run again after the freeze, so that is the moment to compare.
        let (next_run, grant) = before.into_iter().rev().min_by_key(|(from, _)| *from)?;
        let is_allowed = after.iter().any(|period| period.contains(next_run));
        (!is_allowed).then_some(grant)
    }
}

/// An open vote that replaces a grant. Its consequences are worked out only if some work may depend on that grant.
struct Replacement<'a> {
    vote: &'a ProposalState,
    replaced: &'a BTreeSet<GrantId>,
    consequences: OnceCell<Consequences>,
}

/// The ends that the ledger announces: the expiries that have a notice, and the open votes that replace a grant.
pub(super) struct Forecast<'a> {
    timeline: &'a Timeline<'a>,
    expiring: BTreeSet<GrantId>,
    pub(super) last_calls: BTreeSet<GrantId>,
    replacements: Vec<Replacement<'a>>,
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
                replacements.push(Replacement {
                    vote,
                    replaced: &terms.replaces,
                    consequences: OnceCell::new(),
                });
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

    /// An open vote that would leave the work without a grant.
    fn replacement(&self, need: Need<'_>) -> Option<(GrantId, Timestamp, Cause)> {
        let state = self.timeline.state;
        let now = self.timeline.now;
        let mut needed = BTreeSet::new();
        for id in need.grants(state, now) {
            needed.insert(id);
            needed.extend(state.grants.lineage(id).filter_map(|it| it.parent));
        }

        for replacement in &self.replacements {
            if !replacement.replaced.iter().any(|id| needed.contains(id)) {
                continue;
            }
            let vote = replacement.vote;
            let found = replacement
                .consequences
                .get_or_init(|| Consequences::direct(state, vote, None, now));
            if let Some(grant) = need.lost_by(found, state, now) {
                return Some((grant, vote.deadline, Cause::Vote(vote.id)));
            }
        }
        None
    }
}
