//! Which other open votes to offer to a member whose own stop is incomplete.
//!
//! Approvals count for one proposal, so members who say stop in different words can be a majority and still stop
//! nothing. Approving the other votes unasked could sign more than a member means, so each is offered instead.

use std::collections::BTreeMap;

use super::Prospect;
use super::open_stop::OpenStop;
use super::stale::{
    has_grant_since, is_dated_ahead, is_for_one_grant, is_stale, is_stale_for, stop_target,
};
use crate::authorization::kinds_of;
use crate::rules::State;
use crate::rules::action::{Action, FreezeTarget};
use crate::rules::grants::Freeze;
use crate::rules::kind::GrantKind;
use crate::rules::state::ProposalState;
use crate::values::id::{GrantId, NodeId};
use crate::values::time::{Seconds, Timestamp};

/// The most votes that a member is asked about.
pub const MAX_OFFERS: usize = 5;

/// A shorter freeze would spend a member's one minority freeze, and leave the group no time to decide.
pub(super) const SHORTEST_FREEZE: Seconds = Seconds::DAY;

/// An open stop that a member could approve too.
#[derive(Debug, Clone, Copy)]
#[allow(missing_docs, reason = "internal")]
pub struct Offer<'a> {
    pub vote: &'a ProposalState,
    /// True if the member's approval would pass it.
    pub decides: bool,
}

/// How much a stop does, the mildest first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    Freeze(Seconds),
    RevokeOneGrant,
    RevokeAllGrants,
    FreezeEverything(Seconds),
}

impl Severity {
    fn of(stop: &Action) -> Self {
        match stop {
            Action::EmergencyFreeze {
                target: FreezeTarget::Everything,
                duration_seconds,
            } => Self::FreezeEverything(*duration_seconds),
            Action::EmergencyFreeze {
                duration_seconds, ..
            } => Self::Freeze(*duration_seconds),
            _ if is_for_one_grant(stop) => Self::RevokeOneGrant,
            _ => Self::RevokeAllGrants,
        }
    }
}

/// The open stops at one instant, each with what it still needs.
#[derive(Debug)]
pub struct OpenStops<'a> {
    state: &'a State,
    now: Timestamp,
    votes: Vec<(&'a ProposalState, Prospect)>,
}

impl<'a> OpenStops<'a> {
    /// `state` may include stops that the ledger lacks, so the caller supplies their count.
    pub fn new(
        state: &'a State,
        now: Timestamp,
        count: impl Fn(&ProposalState) -> Prospect,
    ) -> Self {
        let open = state.proposals.open();
        let stops =
            open.filter(|vote| vote.content.action.is_stop() && !is_stale(state, &vote.content));
        Self {
            state,
            now: now.max(state.now),
            votes: stops.map(|vote| (vote, count(vote))).collect(),
        }
    }

    /// The votes to offer to a member who has approved `wanted`, in the order in which to ask.
    #[must_use]
    pub fn offers(&self, member: NodeId, wanted: &[Action]) -> Vec<Offer<'a>> {
        let mut found = Vec::new();
        for (vote, prospect) in &self.votes {
            let Prospect::NeedsMore { approvals, from } = prospect else {
                continue;
            };
            let elector = vote.electorate.get(&member);
            if elector.is_some_and(|elector| elector.vote.is_none())
                && wanted.iter().any(|own| self.helps(vote, own))
            {
                let decides = *approvals == Some(1) && from.contains(&member);
                found.push(Offer { vote, decides });
            }
        }

        // Of the votes that can't pass yet, everyone is offered the oldest first, so that approvals gather there.
        found.sort_by_key(|offer| {
            let content = &offer.vote.content;
            let severity = offer.decides.then(|| Severity::of(&content.action));
            (
                !offer.decides,
                severity,
                content.created_at,
                offer.vote.hash,
            )
        });

        // Approving a stop also approves its twins, so one question covers them.
        let mut offers: Vec<Offer<'a>> = Vec::new();
        for offer in found {
            let action = &offer.vote.content.action;
            if offers
                .iter()
                .all(|earlier| earlier.vote.content.action != *action)
            {
                offers.push(offer);
            }
        }
        offers.truncate(MAX_OFFERS);
        offers
    }

    /// Each subject's open stop, the oldest first.
    #[must_use]
    pub fn by_subject(&self) -> Vec<OpenStop> {
        let mut by_target = BTreeMap::<_, Vec<_>>::new();
        for (vote, prospect) in &self.votes {
            if let Some(target) = stop_target(&vote.content.action) {
                by_target.entry(target).or_default().push((*vote, prospect));
            }
        }
        let mut stops = Vec::new();
        for (target, votes) in by_target {
            stops.extend(OpenStop::of(self.state, self.now, target, &votes));
        }
        stops.sort_by_key(|stop| stop.since);
        stops
    }

    /// Returns whether the group still allows something that `stop` would stop. A local block doesn't count.
    #[must_use]
    pub fn is_needed(&self, stop: &Action) -> bool {
        stop_target(stop)
            .is_some_and(|target| self.both_stop_something(&target, stop, stop, |_| true))
    }

    fn helps(&self, vote: &ProposalState, wanted: &Action) -> bool {
        let other = &vote.content.action;
        let narrower = match stop_target(wanted) {
            Some(FreezeTarget::Everything) => stop_target(other),
            own => own,
        };
        let Some(target) = narrower else {
            return false;
        };

        // In a freeze's last day, members have to decide what follows it. The votes that they opened before it passed
        // were answered by it, even if it is short.
        let tomorrow = self.now.saturating_add(Seconds::DAY);
        let answers = |freeze: &Freeze| freeze.until > tomorrow || freeze.from >= vote.opened_at;

        self.both_stop_something(&target, wanted, other, answers)
            && self.state.tally(vote).approve > 0
            && is_worth_approving(self.state, vote, self.now)
            // An earlier vote to freeze everything would undo the lift of one model, too.
            && !is_stale_for(self.state, &vote.content, &target)
    }

    /// Returns whether `target` may still run under a grant that both actions stop, given the freezes that count.
    fn both_stop_something(
        &self,
        target: &FreezeTarget,
        one: &Action,
        other: &Action,
        counts: impl Fn(&Freeze) -> bool,
    ) -> bool {
        let state = self.state;
        let mut freezes = state.grants.freezes(self.now);
        if freezes.any(|(frozen, freeze)| {
            [target, &FreezeTarget::Everything].contains(&frozen) && counts(freeze)
        }) {
            return false;
        }

        let complete = self
            .votes
            .iter()
            .filter(|(_, prospect)| *prospect == Prospect::DecidesNow);
        let complete = Vec::from_iter(complete.map(|(vote, _)| &vote.content.action));

        let FreezeTarget::Subject(subject) = target else {
            let mut pending = complete.into_iter().filter_map(stop_target);
            return pending.all(|frozen| frozen != FreezeTarget::Everything);
        };

        let mut live = GrantKind::ALL
            .iter()
            .flat_map(|kind| state.grants.live(*kind, subject, self.now));
        live.any(|grant| {
            let is_stopped = complete.iter().any(|stop| stops_grant(state, stop, grant));
            !is_stopped && stops_grant(state, one, grant) && stops_grant(state, other, grant)
        })
    }
}

fn stops_grant(state: &State, stop: &Action, id: GrantId) -> bool {
    let (Some(grant), Some(target)) = (state.grants.get(id), stop_target(stop)) else {
        return false;
    };
    target.covers(&grant.terms.subject)
        && stop.revokes().is_none_or(|(kind, terms)| {
            kinds_of(kind).contains(&grant.kind) && terms.grant_id.is_none_or(|only| only == id)
        })
}

/// Returns whether members may be invited to approve an open stop.
pub(super) fn is_worth_approving(state: &State, vote: &ProposalState, now: Timestamp) -> bool {
    let is_brief = matches!(
        vote.content.action,
        Action::EmergencyFreeze { duration_seconds, .. } if duration_seconds < SHORTEST_FREEZE
    );
    now < vote.deadline
        && !is_brief
        && !is_dated_ahead(vote, state, now)
        && !has_grant_since(vote, state)
        && !is_stale(state, &vote.content)
}

/// Returns whether the stop `passed` lasts as long as `wanted` would.
#[must_use]
pub fn lasts_as_long(passed: &Action, wanted: &Action) -> bool {
    match (passed, wanted) {
        (
            Action::EmergencyFreeze {
                duration_seconds, ..
            },
            Action::EmergencyFreeze {
                duration_seconds: wanted_seconds,
                ..
            },
        ) => duration_seconds >= wanted_seconds,
        _ => passed.revokes().is_some(),
    }
}

/// Returns whether these members could pass a freeze that is proposed at `at`, as a minority or as a majority.
pub(super) fn could_freeze(state: &State, members: &[NodeId], at: Timestamp) -> bool {
    let present = members
        .iter()
        .filter_map(|member| state.members.present(*member));
    let weight: u64 = present.map(|member| member.weight.get()).sum();
    state.can_freeze(members, at) || weight > state.members.total_weight() / 2
}
