//! Changes of the validator set: admitting and removing members.

use althing::Action;
use althing::ledger::signing::claim;
use althing::rules::action::NewMember;
use althing_cluster::outcome::CommandOutcome;

use super::harness::TestCluster;

#[test]
fn a_node_admitted_by_vote_decides_and_a_removed_one_does_not() {
    let mut cluster = TestCluster::running(4);
    let listen = cluster.address(5);
    let line = ["join", "node5", "--like", "node1", "--listen", &listen];
    assert_eq!(cluster.run(&line, "").0, 0);
    cluster.start(5);
    assert!(!cluster.status(5).is_validator);

    let (key, ledger) = (cluster.key(5).key, cluster.status(5).ledger);
    let admit = |weight: u64| {
        Action::AddNode(Box::new(NewMember {
            domain: None,
            keys: claim(&key, None, key.node_id(), ledger).unwrap(),
            name: "node5".parse().unwrap(),
            roles: Default::default(),
            weight: althing::Weight::new(weight).unwrap(),
        }))
    };
    // With a third of the weight, the newcomer could halt the cluster.
    let (heavy, _) = cluster.sign_proposal(1, admit(2));
    let refused = cluster.submit(1, heavy).unwrap();
    let code = "cluster.newcomer";
    assert!(matches!(&refused, CommandOutcome::Refused { code: found, .. } if found == code));

    let proposal = cluster.propose(1, admit(1));
    assert_eq!(
        cluster.approve(&[1, 2, 3], &proposal).last().unwrap(),
        "node_added"
    );
    assert_eq!(
        cluster.wait_until_equal(&[1, 2, 3, 4, 5], 1).weight_of_all,
        5
    );
    assert!(cluster.status(5).is_validator);

    // The quorum is now four of five, so with node 1 down the newcomer's votes are needed.
    cluster.kill(1);
    cluster.grant("one", &[5, 2, 3, 4]);

    let (node, _) = cluster.state(2).members.named("node1").unwrap();
    let proposal = cluster.propose(2, Action::RemoveNode { node });
    assert_eq!(
        cluster.approve(&[2, 3, 4, 5], &proposal).last().unwrap(),
        "node_removed"
    );
    assert_eq!(cluster.wait_until_equal(&[2, 3, 4, 5], 1).weight_of_all, 4);

    // Three of four are enough again.
    cluster.kill(2);
    cluster.grant("two", &[3, 4, 5]);
    cluster.start(1);
    cluster.start(2);
    cluster.wait_until_equal(&[1, 2, 3, 4, 5], 1);
    assert!(!cluster.status(1).is_validator);
    cluster.stop_all();
    assert!(cluster.check(&[1, 2, 3, 4, 5]).is_empty());
}
