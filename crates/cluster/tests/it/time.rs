//! Deadlines pass on a cluster without any statement.

use althing::ProposalStatus;
use althing::testing::actions;

use super::harness::TestCluster;
use crate::support::waiting::wait_for;

const ALL: [usize; 4] = [1, 2, 3, 4];
const WEEK: i64 = 7 * 86_400;

#[test]
fn a_vote_ends_at_its_deadline_on_an_idle_cluster() {
    let mut cluster = match TestCluster::networked(4) {
        Ok(cluster) if cluster.has_clocks() => cluster,
        Ok(_) => return eprintln!("skipped: wrong clocks: faketime is not installed"),
        Err(why) => return eprintln!("skipped: wrong clocks: {why}"),
    };
    let proposal = cluster.propose(1, actions::authorize("one"));
    cluster.approve(&[1, 2], &proposal);
    let height = cluster.wait_until_equal(&ALL, 1).height;

    // All clocks advance by a week, and one by 15 seconds less.
    for node in ALL {
        cluster.set_clock(node, if node == 4 { WEEK - 15 } else { WEEK });
    }
    wait_for("the end of the vote", || {
        let state = cluster.state(1);
        (state.proposals.named(&proposal)?.status == ProposalStatus::Rejected).then_some(())
    });
    let last = cluster.wait_until_equal(&ALL, height + 1);
    assert!(last.height <= height + 4, "{last:?}");

    // A member whose clock is slow can still propose, and the other nodes don't wait for its clock.
    cluster.propose(4, actions::authorize("two"));
    cluster.wait_until_equal(&ALL, last.height + 1);
    cluster.stop_all();
    assert!(cluster.check(&ALL).is_empty());
}
