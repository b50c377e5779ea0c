//! Reports what the real rules did, in the terms and the order of `proofs/Vectors/Recording.lean`.

use althing::rules::state::ProposalState;
use althing::rules::tally::OtherVotes;
use althing::rules::{Event, State};
use althing::testing::TestGroup;
use althing::{ProposalId, Timestamp};

use super::format::Observation;

/// The votes that opened or ended from `first_event` on, followed by the tallies that may have changed.
pub(super) fn changes(
    group: &TestGroup,
    first_event: usize,
    voted_on: Option<ProposalId>,
) -> Vec<Observation> {
    let state = &group.state;
    let mut observations = Vec::new();
    let mut any_ended = false;

    for entry in &group.history[first_event..] {
        match entry.event {
            Event::ProposalCreated(_) => {
                let id = entry.event.proposal().unwrap();
                observations.push(Observation::Opened {
                    vote: number(state, id),
                    deadline: seconds_since_founding(group, group.proposal(id).deadline),
                });
            }
            Event::ConsensusReached(_)
            | Event::ProposalSuperseded { .. }
            | Event::ProposalWithdrawn(_) => {
                let id = entry.event.proposal().unwrap();
                observations.push(Observation::Ended {
                    vote: number(state, id),
                    time: seconds_since_founding(group, entry.at),
                    status: group.status(id),
                });
                any_ended = true;
            }
            _ => {}
        }
    }

    for proposal in state.proposals.open() {
        if any_ended || voted_on == Some(proposal.id) {
            observations.push(tally(state, proposal));
        }
    }
    observations
}

pub(super) fn weights(state: &State) -> Vec<u64> {
    state
        .members
        .ever()
        .map(|(_, member)| {
            if member.is_present() {
                member.weight.get()
            } else {
                0
            }
        })
        .collect()
}

pub(super) fn unrevoked_grants(state: &State) -> Vec<usize> {
    state
        .grants
        .iter()
        .filter(|(_, grant)| grant.ended.is_none())
        .map(|(id, _)| number(state, id))
        .collect()
}

fn tally(state: &State, proposal: &ProposalState) -> Observation {
    let tally = state.tally(proposal);
    Observation::Tally {
        vote: number(state, proposal.id),
        approve: tally.approve,
        reject: tally.reject,
        total: tally.total,
        would_pass: state.shortfalls(proposal, OtherVotes::AsCast).is_empty(),
    }
}

fn number(state: &State, id: ProposalId) -> usize {
    let mut proposals = state.proposals.iter();
    proposals.position(|proposal| proposal.id == id).unwrap()
}

fn seconds_since_founding(group: &TestGroup, time: Timestamp) -> u64 {
    let micros = time.as_micros() - group.history[0].at.as_micros();
    assert_eq!(micros % 1_000_000, 0, "the vectors use whole seconds");
    micros / 1_000_000
}
