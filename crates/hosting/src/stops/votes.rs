//! Finding the votes that are about one stop, so that approvals are not split between them.

use crate::{fate, history};
use althing::rules::state::ProposalState;
use althing::storage::LedgerFiles;
use althing::{
    Action, Command, Decision, Digest, NodeId, ProposalStatus, Seconds, State, Timestamp,
};

/// The open vote to join instead of proposing `action`: the one with the most approvals. A freeze of the same target
/// will do whatever its length.
#[must_use]
pub fn open_stop<'a>(
    state: &'a State,
    action: &Action,
    voter: Option<NodeId>,
) -> Option<&'a ProposalState> {
    open_stop_except(state, action, voter, &[])
}

/// As [`open_stop`], without the proposals that have these hashes.
pub(crate) fn open_stop_except<'a>(
    state: &'a State,
    action: &Action,
    voter: Option<NodeId>,
    except: &[Digest],
) -> Option<&'a ProposalState> {
    let is_same = |other: &Action| match (action, other) {
        (Action::EmergencyFreeze { target, .. }, Action::EmergencyFreeze { target: other, .. }) => {
            target == other
        }
        _ => action == other,
    };
    let open = state
        .proposals
        .open()
        .filter(|vote| is_same(&vote.content.action) && !except.contains(&vote.hash));
    open.filter(|vote| voter.is_none_or(|voter| vote.electorate.contains_key(&voter)))
        .max_by_key(|vote| {
            (
                state.tally(vote).approve,
                std::cmp::Reverse((vote.content.created_at, vote.hash)),
            )
        })
}

/// The open stops that `member` has not voted on, although it approved an identical one that was proposed within a day.
/// There are none once one of them has enough approvals.
pub(crate) fn unsigned_twins(state: &State, member: NodeId, now: Timestamp) -> Vec<&ProposalState> {
    let is_awaited = |vote: &&ProposalState| {
        fate::stops(&vote.content.action)
            && now < vote.deadline
            && vote
                .electorate
                .get(&member)
                .is_some_and(|elector| elector.vote.is_none())
    };
    let is_covered = |vote: &&ProposalState| {
        let (action, date) = (&vote.content.action, vote.content.created_at);
        let twins = || {
            state.proposals.iter().filter(move |other| {
                let (earlier, later) = (
                    date.min(other.content.created_at),
                    date.max(other.content.created_at),
                );
                other.content.action == *action && later <= earlier.saturating_add(Seconds::DAY)
            })
        };
        let approvals = twins()
            .filter(|twin| twin.status != ProposalStatus::Withdrawn)
            .filter_map(|twin| {
                let ballot = twin.electorate.get(&member)?.last_vote()?.ballot.content();
                Some((ballot.cast_at, ballot.decision))
            });
        let Some((approved_at, Decision::Approve)) = approvals.max_by_key(|(at, _)| *at) else {
            return false;
        };
        // The member has not agreed to revoke what was proposed after it signed.
        let reaches_further = state.proposals.iter().any(|other| {
            other.content.created_at > approved_at
                && althing::authorization::overtakes(action, &other.content.action)
        });
        let has_passed = |twin: &ProposalState| {
            twin.status == ProposalStatus::Passed || state.is_decided_early(twin)
        };
        !reaches_further && !twins().any(has_passed)
    };
    state
        .proposals
        .open()
        .filter(is_awaited)
        .filter(is_covered)
        .collect()
}

/// The signed proposal and ballots of a recorded vote.
pub(crate) fn recorded_statements(vote: &ProposalState, files: &LedgerFiles) -> Vec<Command> {
    let proposal =
        history::entry(files, vote.entry).and_then(|entry| Command::that_causes(&entry.event));
    let ballots = vote
        .electorate
        .values()
        .filter_map(|elector| elector.vote.as_ref());
    let ballots = ballots
        .filter(|cast| !cast.is_contradicted)
        .map(|cast| Command::Vote(cast.ballot.clone()));
    proposal.into_iter().chain(ballots).collect()
}
