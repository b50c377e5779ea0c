//! Honest members leave no evidence, whatever machine, clock and host they have.

use std::path::Path;

use althing::Decision::{Approve, Reject};
use althing::ProposalStatus::Passed;
use althing::ledger::signing::{JournaledKey, claim};
use althing::rules::statements::KeyRotation;
use althing::rules::{Command, Event};
use althing::testing::{SignatureMode, TestGroup, actions, strategies};
use althing::{KeyAlgorithm, Policy, SigningKey};
use proptest::prelude::*;

const ALGORITHM: KeyAlgorithm = KeyAlgorithm::MlDsa44;

/// One key on two machines, each with a journal of its own.
fn machines(dir: &Path, key: u8) -> [JournaledKey; 2] {
    ["desk", "phone"].map(|machine| {
        let key = SigningKey::from_seed(ALGORITHM, &[key; 32]).unwrap();
        JournaledKey::open(key, &dir.join(machine)).unwrap()
    })
}

proptest! {
    #![proptest_config(crate::config(12))]

    /// All signing is done at one given time, as under `--now`. The host's clock is somewhat behind the ballots.
    #[test]
    fn a_member_changes_its_mind_its_machine_and_its_key_within_one_instant(
        votes in prop::collection::vec((0..2_usize, strategies::decisions(), prop::bool::weighted(0.2)), 1..=10),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let mut group = TestGroup::signing(SignatureMode::MlDsa(ALGORITHM), Policy::default(), &[1; 3]);
        let on = group.propose(0, actions::authorize("triage"));
        let (given, node, ledger) = (group.now, group.id(1), group.state.ledger);
        let mut own = machines(dir.path(), 0);
        let keys = claim(&own[0].key, None, node, ledger).unwrap();
        let rotation = group.signers[1].sign(KeyRotation { keys, ledger, rotated_at: given });
        group.submit(&Command::RotateKey(Box::new(rotation))).unwrap();
        for (number, (machine, decision, changes_key)) in (1..).zip(votes) {
            let said = (decision, "".parse().unwrap());
            let ballot = own[machine].vote(said, group.proposal(on), &group.state, given).unwrap();
            group.now = group.now.max(ballot.content().cast_at);
            let recorded = group.submit(&Command::Vote(ballot.clone())).unwrap();
            prop_assert_eq!(recorded, Some(Event::VoteCast(ballot)));
            if changes_key {
                let next = machines(dir.path(), number);
                let keys = claim(&next[0].key, None, node, ledger).unwrap();
                let rotation = own[machine].rotate(keys, &group.state, given).unwrap();
                group.submit(&Command::RotateKey(Box::new(rotation))).unwrap();
                own = next;
            }
        }
    }
}

/// A host delays, reorders and drops a member's ballots. Of those that it lets through, the last one signed counts.
#[test]
fn the_latest_ballot_counts_in_any_order_of_arrival() {
    let orders: [&[usize]; 16] = [
        &[],
        &[0],
        &[1],
        &[2],
        &[0, 1],
        &[1, 0],
        &[0, 2],
        &[2, 0],
        &[1, 2],
        &[2, 1],
        &[0, 1, 2],
        &[0, 2, 1],
        &[1, 0, 2],
        &[1, 2, 0],
        &[2, 0, 1],
        &[2, 1, 0],
    ];
    for (said, order) in (0..8_usize).flat_map(|said| orders.map(|order| (said, order))) {
        let how = |number: usize| {
            if said >> number & 1 == 1 {
                Approve
            } else {
                Reject
            }
        };
        let mut group = TestGroup::of(&[1; 5]);
        let grant = group.pass(&[0, 1], actions::authorize("triage"));
        let ballots = [0, 1, 2].map(|number| group.ballot(2, grant, how(number)));
        for number in order {
            // The result is ignored, because an older ballot is refused.
            let _ = group.submit(&Command::Vote(ballots[*number].clone()));
        }
        group.wait_days(7);
        let is_approved = order.iter().max().is_some_and(|last| how(*last) == Approve);
        assert_eq!(
            group.status(grant) == Passed,
            is_approved,
            "{said} {order:?}"
        );
        assert_eq!(group.state.evidence, []);
    }
}
