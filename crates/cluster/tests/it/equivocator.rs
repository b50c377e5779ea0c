//! A node that equivocates: two processes with one key, each connected to different peers.

use std::path::Path;
use std::thread;

use althing::Action;
use althing::testing::actions;

use super::harness::TestCluster;
use crate::support::waiting::wait_for;

/// The number under which the second process of node 4 runs.
const TWIN: usize = 5;

/// Starts the cluster with a twin of node 4, which signs with the same key and remembers nothing of what the other
/// signs. Node 4 talks to nodes 1 and 2, its twin to node 3.
fn start_split(cluster: &mut TestCluster) {
    copy(&cluster.node(4), &cluster.node(TWIN));
    let (four, twin) = (cluster.address(4), cluster.address(TWIN));
    cluster.configure(TWIN, |text| text.replace(&four, &twin));
    set_peers(cluster, 1, &[2, 3, 4]);
    set_peers(cluster, 3, &[1, 2, TWIN]);
    set_peers(cluster, 4, &[1, 2]);
    set_peers(cluster, TWIN, &[3]);

    // A node is silent until it has heard from a quorum, so node 2 first talks to the twin.
    set_peers(cluster, 2, &[1, 3, TWIN]);
    for node in [1, 2, 3, TWIN] {
        cluster.start(node);
    }
    wait_for("the twin to catch up", || {
        cluster.log(TWIN).contains("caught up").then_some(())
    });

    cluster.kill(2);
    set_peers(cluster, 2, &[1, 3, 4]);
    for node in [2, 4] {
        cluster.start(node);
        cluster.status(node);
    }
}

fn set_peers(cluster: &TestCluster, node: usize, peers: &[usize]) {
    let peers: Vec<String> = peers.iter().map(|peer| cluster.address(*peer)).collect();
    cluster.configure(node, |text| {
        let (before, rest) = text.split_once("peers = [").unwrap();
        let (_, after) = rest.split_once(']').unwrap();
        format!("{before}peers = {peers:?}{after}")
    });
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), &target).unwrap();
        }
    }
    let permissions = std::fs::metadata(from).unwrap().permissions();
    std::fs::set_permissions(to, permissions).unwrap();
}

#[test]
fn an_equivocating_node_is_detected_and_removed_by_vote() {
    let mut cluster = TestCluster::of(4);
    start_split(&mut cluster);
    let is_found = |cluster: &TestCluster| !cluster.state(1).evidence.is_empty();

    // The two processes receive different commands from their peers, so they sign conflicting messages.
    for round in 0..15 {
        if is_found(&cluster) {
            break;
        }
        thread::scope(|scope| {
            for node in [1, 3] {
                let (cluster, subject) = (&cluster, format!("m{round}-{node}"));
                scope.spawn(move || cluster.propose(node, actions::authorize(&subject)));
            }
        });
    }
    wait_for("the evidence", || is_found(&cluster).then_some(()));

    // Evidence alone removes no weight. That takes a vote.
    assert_eq!(cluster.status(1).weight_of_all, 4);
    let (node, _) = cluster.state(1).members.named("node4").unwrap();
    let proposal = cluster.propose(1, Action::RemoveNode { node });
    let last = cluster.approve(&[1, 2, 3], &proposal);
    assert_eq!(last.last().unwrap(), "node_removed");
    let height = cluster.status(1).height;
    assert_eq!(
        cluster.wait_until_equal(&[1, 2, 3], height).weight_of_all,
        3
    );

    for node in [4, TWIN] {
        cluster.kill(node);
    }
    cluster.grant("after", &[1, 2]);
    cluster.wait_until_equal(&[1, 2, 3], height + 1);

    cluster.stop_all();
    let accused = cluster.check(&[1, 2, 3]);
    assert!(
        !accused.is_empty() && accused.iter().all(|name| name == "node4"),
        "{accused:?}"
    );
}
