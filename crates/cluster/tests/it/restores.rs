//! Nodes come back from snapshots, with journals that have forgotten their votes.

use std::fs;
use std::process::Command;
use std::thread;
use std::time::Duration;

use althing_cluster::engine::WAL;

use super::harness::TestCluster;
use crate::support::waiting::wait_for;

const ALL: [usize; 4] = [1, 2, 3, 4];

/// Longer than the engine takes to repeat a vote.
const REPEAT: Duration = Duration::from_secs(8);

#[test]
fn nodes_that_hear_from_no_quorum_send_no_votes() {
    let mut cluster = TestCluster::of(4);
    cluster.start_all(2);
    // The engine logs each vote that it makes or receives, with the voter's id.
    let has_vote = |node: usize, voter: usize| {
        let id = cluster.status(voter).node.digest().as_bytes().to_vec();
        let log = fs::read(cluster.node(node).join(WAL)).unwrap_or_default();
        log.windows(id.len()).any(|bytes| bytes == id)
    };
    wait_for("the two to connect and to make up their minds", || {
        let is_ready = |node| cluster.status(node).peers == 1 && has_vote(node, node);
        (is_ready(1) && is_ready(2)).then_some(())
    });
    thread::sleep(REPEAT);
    assert!(!has_vote(1, 2) && !has_vote(2, 1));

    cluster.start(3);
    cluster.grant("one", &[1, 2, 3]);
}

#[test]
fn restored_machines_catch_up_and_vote_without_accusing_their_members() {
    let mut cluster = TestCluster::running(4);
    cluster.grant("one", &[2, 3, 4]);
    cluster.wait_until_equal(&ALL, 1);

    for node in [3, 4] {
        cluster.kill(node);
        let mut copy = Command::new("cp");
        copy.arg("-a").arg(cluster.node(node));
        copy.arg(cluster.path(&format!("snapshot{node}")));
        assert!(copy.status().unwrap().success());
        cluster.start(node);
    }

    cluster.grant("two", &[2, 3, 4]);
    let before = cluster.wait_until_equal(&ALL, 1);
    for node in [3, 4] {
        cluster.kill(node);
        fs::remove_dir_all(cluster.node(node)).unwrap();
        fs::rename(cluster.path(&format!("snapshot{node}")), cluster.node(node)).unwrap();
    }
    cluster.start(3);
    cluster.start(4);
    cluster.wait_until_equal(&ALL, before.height);

    // From here on, every decision needs both of them.
    cluster.kill(1);
    cluster.grant("three", &[2, 3, 4]);
    cluster.wait_until_equal(&[2, 3, 4], before.height);
    cluster.stop_all();
    assert_eq!(cluster.check(&[2, 3, 4]), [""; 0]);
}
