//! The views of groups that are driven step by step.

mod authorizations;
mod ballots;
mod board;
mod cards;
mod corrections;
mod crossing;
mod effects;
mod endings;
mod forms;
mod history;
mod lost_votes;
mod margins;
mod mistakes;
mod pages;
mod proposals;
mod search;
mod shapes;
mod status;
mod system_uses;
mod timeline;
mod use_life;

use althing::rules::statements::Proposal;
use althing::testing::TestGroup;
use althing::{Action, Command, Decision, ProposalId};

use crate::SettledState;
use crate::proposals::ProposalView;

/// A group as it is now.
fn settled(group: &TestGroup) -> SettledState<'_> {
    SettledState::new(&group.state, group.now)
}

fn proposal(group: &TestGroup, id: ProposalId) -> ProposalView {
    ProposalView::of(&settled(group), group.proposal(id))
}

fn approve(group: &mut TestGroup, members: &[usize], on: ProposalId) {
    for member in members {
        group.vote(*member, on, Decision::Approve).unwrap();
    }
}

/// Opens a vote on an action in the proposer's own words.
fn propose_as(group: &mut TestGroup, action: Action, title: &str, description: &str) -> ProposalId {
    let proposal = Proposal {
        title: title.parse().unwrap(),
        description: description.parse().unwrap(),
        ..group.draft(0, action)
    };
    let signed = group.signers[0].sign(proposal);
    group.submit(&Command::Propose(signed)).unwrap();
    group.state.proposals.iter().next_back().unwrap().id
}

/// Shows that a member contradicted itself.
fn contradict(group: &mut TestGroup, member: usize, on: ProposalId) {
    let found = group.contradiction(member, on);
    group.submit(&Command::Accuse(Box::new(found))).unwrap();
}
