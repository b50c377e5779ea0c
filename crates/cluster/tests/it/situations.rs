//! The situations that the simulator's tests also run.

mod table;

use althing::internal::quorum::VALIDATOR_ROLE;
use althing::rules::action::MemberChange;
use althing::testing::actions;
use althing::{Action, NodeId, ProposalStatus};
use althing_cluster::client::ClusterClient;
use althing_cluster::outcome::CommandOutcome;

use super::harness::TestCluster;
use crate::support::waiting::{TIMEOUT, wait_for};
use table::{Outcome, SITUATIONS, Situation, Vote};

#[test]
fn real_nodes_end_each_situation_as_the_table_says() {
    for situation in &SITUATIONS {
        assert_eq!(play(situation), situation.outcome, "{situation:?}");
    }
}

fn id(cluster: &TestCluster, node: usize) -> NodeId {
    cluster.key(node).key.node_id()
}

fn play(situation: &Situation) -> Outcome {
    let mut cluster = TestCluster::running(situation.members);
    let mut running = Vec::from_iter(1..=situation.members);
    wait_until_missing(&cluster, 0);
    for node in 1..=situation.with_role {
        let change = Action::ChangeNode(MemberChange {
            domain: None,
            name: None,
            node: id(&cluster, node),
            roles: Some([VALIDATOR_ROLE.parse().unwrap()].into()),
            weight: None,
        });
        assert_eq!(vote(&cluster, &running, change), Outcome::Passes);
    }
    cluster.wait_until_equal(&running, 0);

    let mut missing = 0;
    for node in situation.down {
        missing += usize::from(cluster.status(*node).is_validator);
        cluster.kill(*node);
    }
    running.retain(|node| !situation.down.contains(node));
    let has_quorum = wait_until_missing(&cluster, missing);

    let action = match situation.vote {
        None if has_quorum => return Outcome::Passes,
        None => return Outcome::NoQuorum,
        Some(Vote::Grant) => actions::authorize("triage"),
        Some(Vote::Remove(node)) => Action::RemoveNode {
            node: id(&cluster, node),
        },
    };
    if has_quorum {
        return vote(&cluster, &running, action);
    }
    let (proposal, _) = cluster.sign_proposal(1, action);
    let mut client = ClusterClient::connect(&cluster.node(1), Some(TIMEOUT)).unwrap();
    assert_eq!(
        client.submit(proposal).unwrap_err().code,
        "cluster.no-quorum"
    );
    Outcome::NoQuorum
}

/// Waits until the first node misses so many validators, and returns whether it reports a quorum.
fn wait_until_missing(cluster: &TestCluster, count: usize) -> bool {
    wait_for("the running validators to be known", || {
        let (_, status) = cluster.run(&["status", "node1"], "");
        (status["missing"].as_array()?.len() == count).then(|| status["has_quorum"] == true)
    })
}

fn vote(cluster: &TestCluster, voters: &[usize], action: Action) -> Outcome {
    let hash = cluster.propose(1, action);
    let state = cluster.state(1);
    for voter in voters {
        let ballot = cluster.sign_approval(*voter, state.proposals.named(&hash).unwrap(), &state);
        if let CommandOutcome::Refused { code, .. } = cluster.submit(1, ballot).unwrap() {
            assert_eq!(code, "cluster.would-halt");
            return Outcome::WouldHalt;
        }
        if cluster.state(1).proposals.named(&hash).unwrap().status == ProposalStatus::Passed {
            return Outcome::Passes;
        }
    }
    panic!("too few voters to pass before the deadline");
}
