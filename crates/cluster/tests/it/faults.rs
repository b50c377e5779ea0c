//! Nodes that crash, lose files and restart.

use std::fs;

use althing::testing::actions;
use althing_cluster::client::ClusterClient;

use super::harness::{TestCluster, ledger_bytes};
use crate::support::waiting::wait_for;

const ALL: [usize; 4] = [1, 2, 3, 4];

#[test]
fn nodes_recover_from_a_deleted_ledger_and_a_truncated_tail() {
    let mut cluster = TestCluster::running(4);
    cluster.grant("one", &[2, 3, 4]);
    cluster.wait_until_equal(&ALL, 1);

    // Node 3 loses the end of its ledger. Node 4 loses its ledger, its decisions and the engine's log.
    cluster.kill(3);
    cluster.kill(4);
    let segment = cluster.node(3).join("ledger/00000000000000000001.jsonl");
    let bytes = ledger_bytes(&cluster.node(3));
    fs::write(&segment, &bytes[..bytes.len() - 1000]).unwrap();
    fs::remove_dir_all(cluster.node(4).join("ledger")).unwrap();
    fs::remove_file(cluster.node(4).join("decisions.jsonl")).unwrap();
    fs::remove_dir_all(cluster.node(4).join("wal")).unwrap();

    cluster.start(3);
    cluster.start(4);
    cluster.grant("two", &[2, 3, 4]);
    cluster.wait_until_equal(&ALL, 1);
    cluster.stop_all();
    assert!(cluster.check(&ALL).is_empty());
}

#[test]
fn answers_stay_fresh_on_an_idle_cluster_and_age_without_a_quorum() {
    let mut cluster = TestCluster::running(4);
    let ledger = althing::Ledger::open(cluster.node(1)).unwrap();
    let limit = althing::values::time::Seconds::new(8).unwrap();
    ledger.set_max_staleness(Some(limit));
    let wait_until_ready_is = |expected: bool| {
        wait_for("the node's health", || {
            let authorizer = ledger.authorizer().unwrap();
            let is_idle = authorizer.now() > authorizer.view().state.now.saturating_add(limit);
            (is_idle && authorizer.health().is_ready() == expected).then_some(())
        });
    };

    wait_until_ready_is(true);
    cluster.kill(3);
    cluster.kill(4);
    wait_until_ready_is(false);
    cluster.start(3);
    wait_until_ready_is(true);
}

#[test]
fn without_two_thirds_nothing_is_decided_and_then_it_goes_on() {
    let mut cluster = TestCluster::running(4);
    cluster.grant("one", &[2, 3, 4]);
    let before = cluster.wait_until_equal(&ALL, 1);

    cluster.kill(3);
    cluster.kill(4);
    let (command, _) = cluster.sign_proposal(1, actions::authorize("two"));
    let mut client = ClusterClient::connect(&cluster.node(1), None).unwrap();
    let unanswered = client.submit(command.clone()).unwrap_err();
    assert_eq!(unanswered.code, "cluster.no-quorum");
    assert!(unanswered.message.contains("node3, node4"), "{unanswered}");
    for node in [1, 2] {
        assert_eq!(cluster.status(node).head, before.head);
    }

    cluster.start(3);
    // The command was not forgotten, and is not recorded twice.
    cluster.submit(2, command).unwrap();
    cluster.start(4);
    cluster.wait_until_equal(&ALL, before.height + 1);
    cluster.stop_all();
    assert!(cluster.check(&ALL).is_empty());
    assert_eq!(cluster.state(1).proposals.iter().count(), 2);
}
