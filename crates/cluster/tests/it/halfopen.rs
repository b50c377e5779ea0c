//! A connection that one side has lost and the other has not noticed.
//!
//! After a power loss or a short network fault, a node reconnects while its peers still hold the old connection. They
//! sent their subscriptions on that connection and don't repeat them, so the node would be connected to every peer but
//! never send them anything.

use althing::testing::actions;

use super::harness::TestCluster;
use crate::support::waiting::wait_for;

#[test]
fn peers_receive_a_nodes_messages_after_a_half_open_connection() {
    let mut cluster = match TestCluster::networked(4) {
        Ok(cluster) => cluster,
        Err(why) => return eprintln!("skipped: a half-open connection: {why}"),
    };
    cluster.grant("before", &[1, 2, 3]);

    // On a slow machine, the peers may notice the lost connection before the node is back, so try several times.
    let was_there = (1..=5).any(|attempt| {
        cluster.network("ends lost");
        cluster.kill(4);
        cluster.start(4);
        wait_for("the node to be connected", || {
            (cluster.try_status(4)?.peers == 3).then_some(())
        });
        cluster.network("ends pass");
        // Only node 4 has this command, so it is decided only if the peers receive that node's messages.
        cluster.propose(4, actions::authorize(&format!("after-{attempt}")));
        cluster.wait_until_equal(&[1, 2, 3, 4], 5);
        cluster.log(4).contains("is not receiving this node")
    });

    assert!(was_there);
    cluster.stop_all();
    assert!(cluster.check(&[1, 2, 3, 4]).is_empty());
}
