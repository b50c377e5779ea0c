//! Counting the ballots on a stop, by the ledger's own rules. This is pure.

use std::collections::BTreeMap;

use althing::rules::state::{CastVote, ProposalState};
use althing::{Action, Ballot, Decision, NodeId, Signed, State, Timestamp};

/// When each member last supported an unrecorded minority freeze (CON-23).
pub(super) type Resting = BTreeMap<NodeId, Timestamp>;

/// How a stop reached enough approvals.
pub(super) struct Decided {
    /// The date of the deciding ballot.
    pub(super) at: Timestamp,
    /// Those who approve, if it is a freeze without a majority.
    pub(super) minority: Vec<NodeId>,
}

/// Enters a ballot, unless the voter has a later one there.
pub(super) fn enter(vote: &mut ProposalState, ballot: &Signed<Ballot>, state: &State) {
    let voter = ballot.content().voter;
    if let (Some(elector), Some(member)) = (
        vote.electorate.get_mut(&voter),
        state.members.present(voter),
    ) && elector
        .vote
        .as_ref()
        .is_none_or(|last| last.ballot.content().cast_at < ballot.content().cast_at)
    {
        elector.vote = Some(CastVote {
            ballot: ballot.clone(),
            entry: 0,
            replacements: member.replacements,
            is_contradicted: false,
        });
    }
}

/// Replays the ballots in the order of their dates, and returns the decision if there is one.
pub(super) fn decide(vote: &ProposalState, state: &State, resting: &Resting) -> Option<Decided> {
    let minority = passes(vote, state, resting)?;
    let mut partial = vote.clone();
    let taken = partial
        .electorate
        .iter_mut()
        .filter_map(|(voter, elector)| Some((*voter, elector.vote.take()?)));
    let mut ballots: Vec<_> = taken.collect();
    ballots.sort_by_key(|(voter, cast)| (cast.ballot.content().cast_at, *voter));
    let at = ballots.into_iter().find_map(|(voter, cast)| {
        let at = cast.ballot.content().cast_at;
        partial.electorate.get_mut(&voter)?.vote = Some(cast);
        passes(&partial, state, resting).map(|_| at)
    })?;
    Some(Decided {
        at: at.max(vote.content.created_at),
        minority,
    })
}

/// The vote as it would count if none of its voters had supported another minority freeze.
pub(super) fn unrested(vote: &ProposalState) -> ProposalState {
    let mut vote = vote.clone();
    vote.opened_at = Timestamp::MAX;
    vote
}

/// `Some` if the approvals suffice, with the members who spend their minority freeze on it.
fn passes(vote: &ProposalState, state: &State, resting: &Resting) -> Option<Vec<NodeId>> {
    let tally = state.is_decided_early(vote).then(|| state.tally(vote))?;
    if !matches!(vote.content.action, Action::EmergencyFreeze { .. })
        || tally.approve > tally.total / 2
    {
        return Some(Vec::new());
    }
    let mut rested = vote.clone();
    for (voter, elector) in &mut rested.electorate {
        if resting
            .get(voter)
            .is_some_and(|last| vote.opened_at < last.saturating_add(State::BRAKE_REST))
        {
            elector.vote = None;
        }
    }
    state
        .is_decided_early(&rested)
        .then(|| state.tally(&rested).approving)
}

/// The members who have not approved, and how many of them have to at least.
pub(super) fn missing(
    vote: &ProposalState,
    state: &State,
    resting: &Resting,
) -> (Vec<NodeId>, usize) {
    let approves = |cast: &CastVote| {
        cast.ballot.content().decision == Decision::Approve && !cast.is_contradicted
    };
    let present = vote
        .electorate
        .iter()
        .filter(|(voter, _)| state.members.present(**voter).is_some());
    let mut others: Vec<_> = present
        .filter(|(_, elector)| !elector.vote.as_ref().is_some_and(approves))
        .collect();
    let members: Vec<_> = others.iter().map(|(voter, _)| **voter).collect();
    others.sort_by_key(|(_, elector)| std::cmp::Reverse(elector.weight));
    // The rules read only a ballot's decision, so any approval can stand in for the missing ones.
    let sample = vote
        .electorate
        .values()
        .filter_map(|elector| elector.vote.clone())
        .find(approves);
    let Some(sample) = sample else {
        return (members, 0);
    };
    let approve = |vote: &mut ProposalState, voter: NodeId| {
        let replacements = state
            .members
            .get(voter)
            .map_or(0, |member| member.replacements);
        if let Some(elector) = vote.electorate.get_mut(&voter) {
            elector.vote = Some(CastVote {
                replacements,
                ..sample.clone()
            });
        }
    };
    let decides = |vote: &ProposalState, voter: NodeId| {
        let mut supposed = vote.clone();
        approve(&mut supposed, voter);
        passes(&supposed, state, resting).is_some()
    };
    // Members who have used their minority freeze count for less, whatever their weight.
    let deciders: Vec<_> = members
        .iter()
        .copied()
        .filter(|voter| decides(vote, *voter))
        .collect();
    if !deciders.is_empty() {
        return (deciders, 1);
    }
    let (mut supposed, mut needed) = (vote.clone(), 1);
    for (index, (voter, _)) in others.iter().enumerate() {
        approve(&mut supposed, **voter);
        needed += 1;
        if others[index + 1..]
            .iter()
            .any(|(last, _)| decides(&supposed, **last))
        {
            break;
        }
    }
    (members, needed.min(others.len()))
}
