//! What changes if a vote passes: the difference between the futures with and without that decision.
//!
//! Comparing two futures, and not today with tomorrow, keeps unrelated expiries out of the result.

use std::collections::BTreeSet;

use serde::Serialize;

use super::dormant::is_lost;
use super::planner::imagined;
use crate::authorization::{Authorizer, DenialCause, Period, Standings};
use crate::ledger::signing::ProposalDraft;
use crate::rules::State;
use crate::rules::action::{Action, FreezeTarget, GrantTerms, Matter};
use crate::rules::event::{Consensus, Event};
use crate::rules::kind::GrantKind;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::rules::statements::hash_of;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::time::Timestamp;

/// What changes if a vote passes and nobody signs anything else.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Consequences {
    /// The time of the decision that this assumes: the deadline if the vote waits for that, and otherwise the earliest
    /// that the rules permit.
    pub decided_at: Timestamp,
    /// Whether the vote waits until `decided_at`.
    #[doc(hidden)]
    #[serde(skip)]
    pub waits: bool,
    /// The grant that it issues, and those that allow at other times because of it.
    pub changes: Vec<GrantChange>,
    /// The grants of its subject that go on allowing as they would have.
    pub unchanged: Vec<GrantChange>,
    /// The other open votes on its subject, oldest first. A stop forecasts nothing, so it has none.
    pub open_votes: Vec<VoteForecast>,
    /// The open votes that it ends.
    pub superseded: Vec<ProposalId>,
    /// The code of the refusal, if the decision could no longer be carried out.
    pub failure: Option<String>,
}

/// How another open vote ends after a decision, if nobody signs anything else.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct VoteForecast {
    /// The vote.
    pub proposal: ProposalId,
    /// When it passes; `None` if it does not.
    pub passes_at: Option<Timestamp>,
    /// Whether it can't take effect after the decision, even if all who have not rejected it approve.
    pub is_lost: bool,
}

/// When one grant allows, with and without a decision.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct GrantChange {
    /// The grant, or the open vote on it; `None` for the one that the decision issues.
    pub grant: Option<GrantId>,
    /// Its kind.
    pub kind: GrantKind,
    /// Its terms.
    pub terms: GrantTerms,
    /// When the group allows it without the decision.
    pub before: Vec<Period>,
    /// When the group allows it with the decision.
    pub after: Vec<Period>,
    /// What denies it right after the decision, including this installation's own denials.
    pub denials: Vec<DenialCause>,
}

#[doc(hidden)]
impl Consequences {
    /// Those of an open vote, with every related vote run to its deadline. A stop must not wait for that, so it gets
    /// the [direct](Self::direct) ones.
    #[must_use]
    pub fn of_vote(
        state: &State,
        vote: &ProposalState,
        local: Option<&Authorizer>,
        now: Timestamp,
    ) -> Self {
        let runs_others = !vote.content.action.is_stop();
        Self::compare(state, vote, local, now, None, runs_others)
    }

    /// Those of an open vote that waits until `end`. The votes that end earlier are decided without regard to it.
    pub(super) fn of_waiting(
        state: &State,
        vote: &ProposalState,
        local: Option<&Authorizer>,
        now: Timestamp,
        end: Timestamp,
    ) -> Self {
        Self::compare(state, vote, local, now, Some(end), true)
    }

    /// Those of an open vote if no other vote passes. This is cheap enough for each row of a list.
    #[must_use]
    pub fn direct(
        state: &State,
        vote: &ProposalState,
        local: Option<&Authorizer>,
        now: Timestamp,
    ) -> Self {
        Self::compare(state, vote, local, now, None, false)
    }

    /// Those of a proposal that the ledger does not have; `None` if it is too large to be signed.
    #[must_use]
    pub fn of_draft(
        state: &State,
        draft: &ProposalDraft,
        local: Option<&Authorizer>,
        now: Timestamp,
    ) -> Option<Self> {
        // The consequences don't depend on who proposes it. No recorded proposal has this date, so its id is new.
        let proposal =
            draft
                .clone()
                .into_proposal(state.host.node, state.ledger, now.max(state.now.next()));
        let signed = imagined(proposal).ok()?;
        let hash = hash_of(&signed.statement);

        let mut opened = state.clone();
        opened.apply(now.max(state.now), &Event::ProposalCreated(signed));
        Some(Self::of_vote(
            &opened,
            opened.proposals.named(&hash)?,
            local,
            now,
        ))
    }

    fn compare(
        state: &State,
        vote: &ProposalState,
        local: Option<&Authorizer>,
        now: Timestamp,
        waits_until: Option<Timestamp>,
        runs_others: bool,
    ) -> Self {
        let now = now.max(state.now);
        let action = &vote.content.action;
        let subjects = affected_subjects(state, action, now, runs_others);
        let mut others = BTreeSet::new();
        if runs_others {
            others = state.related_votes(subjects.clone());
            others.remove(&vote.id);
        }

        let without = state.with_open_votes(others.iter().copied());
        let without = without.settled(Timestamp::MAX);
        let at = waits_until.unwrap_or_else(|| earliest_decision(state, vote, now));
        let decided = pass(state, vote, &others, at.max(now));
        let with = decided.settled(Timestamp::MAX);

        let ended = decided.proposals.last_ended();
        let ended = ended
            .take_while(|(other, _)| other.id != vote.id)
            .map(|(other, _)| other);
        let superseded = ended.filter(|other| other.status == ProposalStatus::Superseded);
        let end = decided
            .proposals
            .get(vote.id)
            .and_then(|vote| vote.ended.as_ref());
        let is_lost_afterwards = |id| {
            // A vote that ends while the decision waits is judged as it is today.
            let later = decided.proposals.get(id).filter(|it| it.ended.is_none());
            match (later, state.proposals.get(id)) {
                (Some(later), _) => is_lost(&decided, later, decided.now),
                (None, today) => today.is_some_and(|today| is_lost(state, today, now)),
            }
        };
        let mut found = Self {
            decided_at: decided.now,
            waits: waits_until.is_some(),
            changes: Vec::new(),
            unchanged: Vec::new(),
            open_votes: forecasts(&with, action, &others, is_lost_afterwards),
            superseded: superseded.map(|other| other.id).collect(),
            failure: end.and_then(|end| end.failure.clone()),
        };

        let mut grants = vec![vote.id];
        for subject in &subjects {
            grants.extend(
                GrantKind::ALL
                    .iter()
                    .flat_map(|kind| state.grants.live(*kind, subject, now)),
            );
        }
        grants.extend(others);

        let own_subject = action.subject().unwrap_or_default();
        let before = Standings::of(&without);
        let after = Standings::of(&with);
        let here = Standings::of(&decided).with_denials(local);
        for id in grants {
            let Some(grant) = with.grants.get(id).or(without.grants.get(id)) else {
                continue;
            };
            let standing = here.grant(id, decided.now);
            let change = GrantChange {
                grant: Some(id).filter(|id| *id != vote.id),
                kind: grant.kind,
                terms: grant.terms.clone(),
                before: before.periods(id, decided.now),
                after: after.periods(id, decided.now),
                denials: standing
                    .iter()
                    .flat_map(|standing| standing.denials())
                    .cloned()
                    .collect(),
            };
            if id == vote.id || change.before != change.after {
                found.changes.push(change);
            } else if !change.after.is_empty() && grant.terms.subject.as_str() == own_subject {
                found.unchanged.push(change);
            }
        }
        found
    }
}

/// How those of `votes` that share a subject with `action` have ended in `future`.
fn forecasts(
    future: &State,
    action: &Action,
    votes: &BTreeSet<ProposalId>,
    is_lost: impl Fn(ProposalId) -> bool,
) -> Vec<VoteForecast> {
    if action.matter() == Matter::Order {
        return Vec::new();
    }
    let subjects = future.subjects_in(action);
    let mut votes = Vec::from_iter(votes.iter().filter_map(|id| future.proposals.get(*id)));
    votes.retain(|vote| {
        let other = &vote.content.action;
        other.subject() == action.subject()
            || future
                .subjects_in(other)
                .iter()
                .any(|it| subjects.contains(it))
    });
    votes.sort_by_key(|vote| vote.entry);

    let forecast = |vote: &ProposalState| VoteForecast {
        proposal: vote.id,
        passes_at: match (vote.status, &vote.ended) {
            (ProposalStatus::Passed, Some(end)) => Some(end.at),
            _ => None,
        },
        is_lost: is_lost(vote.id),
    };
    votes.into_iter().map(forecast).collect()
}

fn earliest_decision(state: &State, vote: &ProposalState, now: Timestamp) -> Timestamp {
    let today = state
        .constitution
        .rules(&state.policy, &vote.content.action);
    let runs_in_full = vote
        .rules
        .iter()
        .chain(&today)
        .any(|rule| rule.runs_in_full);
    if runs_in_full { vote.deadline } else { now }
}

/// The state right after a vote has passed at `at`.
fn pass(
    state: &State,
    vote: &ProposalState,
    others: &BTreeSet<ProposalId>,
    at: Timestamp,
) -> State {
    let mut copy = state
        .with_open_votes(others.iter().copied())
        .settled(at)
        .into_owned();
    // Another decision may have superseded it while it had to wait.
    if copy
        .proposals
        .get(vote.id)
        .is_some_and(|vote| vote.ended.is_none())
    {
        let tally = state.tally(vote);
        let consensus = Consensus {
            approve: tally.approve,
            proposal_id: vote.id,
            reject: tally.reject,
            shortfalls: Vec::new(),
            total: tally.total,
        };
        copy.apply(at, &Event::ConsensusReached(consensus));
    }
    copy.settled(at).into_owned()
}

/// The subjects whose permissions an action can change.
fn affected_subjects<'a>(
    state: &'a State,
    action: &'a Action,
    now: Timestamp,
    runs_others: bool,
) -> BTreeSet<&'a Subject> {
    let mut subjects = BTreeSet::from_iter(state.subjects_in(action));
    // A change of members or of the policy can decide any open vote.
    let mut concerns_all_votes = action.matter() == Matter::Order;
    if let Action::EmergencyFreeze { target, .. } | Action::LiftFreeze { target } = action {
        match target {
            FreezeTarget::Subject(subject) => {
                subjects.insert(subject);
            }
            FreezeTarget::Everything => {
                let live = state.grants.ending_after(now).into_iter();
                subjects.extend(live.map(|(_, grant)| &grant.terms.subject));
                concerns_all_votes = true;
            }
        }
    }
    if concerns_all_votes && runs_others {
        let open = state.proposals.open();
        subjects.extend(open.flat_map(|vote| state.subjects_in(&vote.content.action)));
    }

    let delegates = state.grants.delegates().filter(|delegate| {
        let delegations = state.grants.standing(GrantKind::Delegation, delegate);
        let mut lineages = delegations.flat_map(|id| state.grants.lineage(id));
        lineages.any(|grant| subjects.contains(&grant.terms.subject))
    });
    let delegates = Vec::from_iter(delegates);
    subjects.extend(delegates);
    subjects
}
