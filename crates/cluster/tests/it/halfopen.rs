//! A connection that one side has lost and the other has not noticed.
//!
//! A node that loses its power and is back at once, or that a fault of the network cuts off for a few seconds,
//! connects again while its peers still hold the old connection. They told it on that one what they want to
//! hear, and do not tell it again: it would be mute from then on, connected to everybody.

use althing::testing::actions;

use super::harness::{TestCluster, wait_for};

#[test]
fn a_node_that_comes_back_unnoticed_is_heard() {
    let mut cluster = match TestCluster::networked(4) {
        Ok(cluster) => cluster,
        Err(why) => return eprintln!("skipped: a half-open connection: {why}"),
    };
    cluster.grant("before", &[1, 2, 3]);
    // Where the machine is slow, the others notice before the node is back, and this has shown nothing.
    let was_there = (1..=5).any(|attempt| {
        cluster.network("ends lost");
        cluster.kill(4);
        cluster.start(4);
        wait_for("the node to be connected", || {
            (cluster.try_status(4)?.peers == 3).then_some(())
        });
        cluster.network("ends pass");
        // Nobody else has anything to decide.
        cluster.propose(4, actions::authorize(&format!("after-{attempt}")));
        cluster.wait_until_equal(&[1, 2, 3, 4], 5);
        cluster.log(4).contains("is not receiving this node")
    });
    assert!(was_there);
    cluster.stop_all();
    assert!(cluster.check(&[1, 2, 3, 4]).is_empty());
}
