//! Finding where two histories fork, checked against a plain comparison of their lines.

use althing::replay::analysis::divergence::{HistoryRelation, compare};
use althing::replay::analysis::state_differences::{state_at, state_differences};
use althing::rules::kind::Decision;
use althing::testing::{
    ByteTampering, GeneratedHistory, HistoryStep, ProposedMatter, StandInVerifier, strategies,
};
use proptest::prelude::*;

fn lines(ledger: &[u8]) -> Vec<&[u8]> {
    ledger.split_inclusive(|byte| *byte == b'\n').collect()
}

/// How many lines both have, counted one by one.
fn shared(a: &[u8], b: &[u8]) -> u64 {
    let same = lines(a)
        .into_iter()
        .zip(lines(b))
        .take_while(|(a, b)| a == b);
    same.count() as u64
}

/// A history and two different continuations.
fn forks() -> impl Strategy<Value = (GeneratedHistory, Vec<HistoryStep>, Vec<HistoryStep>)> {
    let steps = || proptest::collection::vec(strategies::steps(), 0..4);
    (strategies::histories(6), steps(), steps())
}

fn play(history: &GeneratedHistory, then: &[HistoryStep]) -> Vec<u8> {
    let mut history = history.clone();
    history.steps.extend_from_slice(then);
    history.play().bytes()
}

proptest! {
    #![proptest_config(crate::config(80))]

    #[test]
    fn histories_fork_at_their_first_differing_line((history, one, other) in forks()) {
        let (a, b) = (play(&history, &one), play(&history, &other));
        let found = compare(a.as_slice(), b.as_slice());
        let common = shared(&a, &b);
        prop_assert_eq!(found.common.seq, common);
        let (more_a, more_b) = (lines(&a).len() as u64 > common, lines(&b).len() as u64 > common);
        let expected = match (more_a, more_b) {
            (false, false) => HistoryRelation::Equal,
            (true, false) => HistoryRelation::AIsLonger,
            (false, true) => HistoryRelation::BIsLonger,
            (true, true) => HistoryRelation::Diverged,
        };
        prop_assert_eq!(found.relation, expected);
        prop_assert_eq!(found.a.head.seq, lines(&a).len() as u64);
        prop_assert_eq!((&found.a.damage, &found.b.damage), (&None, &None));
        if let Some(entry) = &found.entry {
            prop_assert_eq!(entry.seq, common + 1);
            prop_assert!(!entry.fields.is_empty());
            prop_assert!(entry.fields.iter().all(|field| field.a != field.b));
        }
        // The other way round it is the same, with the sides exchanged.
        let turned = compare(b.as_slice(), a.as_slice());
        prop_assert_eq!((turned.a, turned.b), (found.b.clone(), found.a.clone()));
        prop_assert_eq!(turned.common, found.common);
        let state = |bytes: &[u8], last| state_at(bytes, &StandInVerifier, last).expect("legal");
        let (one, other) = (state(&a, found.a.head.seq), state(&b, found.b.head.seq));
        let differences = state_differences(Some(&one), Some(&other));
        let nothing = differences == state_differences(None, None);
        prop_assert!(nothing || one.hash() != other.hash());
    }

    #[test]
    fn a_damaged_history_is_compared_up_to_the_damage(
        (ledger, damaged) in strategies::tampered_ledgers(8),
    ) {
        let found = compare(ledger.as_slice(), damaged.as_slice());
        let seq = ByteTampering::first_difference(&ledger, &damaged).expect("they differ");
        prop_assert_eq!(found.common.seq + 1, seq);
        prop_assert_eq!(found.a.damage, None);
        prop_assert!(found.entry.is_none(), "a line that is not whole is no other line");
        if found.relation == HistoryRelation::Damaged {
            prop_assert_eq!(found.b.damage.map(|damage| damage.seq), Some(seq));
        } else {
            prop_assert_eq!(found.relation, HistoryRelation::AIsLonger);
            prop_assert!(ledger.starts_with(&damaged));
        }
    }
}

/// A fixed fork, so that this case does not depend on the generator.
#[test]
fn a_fork_is_found_where_one_ballot_differs() {
    let history = GeneratedHistory {
        weights: vec![1, 1, 1],
        policy: althing::Policy::default(),
        steps: vec![HistoryStep::Propose(0, ProposedMatter::Revoke(0))],
    };
    let vote = |decision| HistoryStep::Vote(1, 0, decision);
    let a = play(&history, &[vote(Decision::Approve)]);
    let b = play(&history, &[vote(Decision::Reject)]);
    let found = compare(a.as_slice(), b.as_slice());
    assert_eq!(found.relation, HistoryRelation::Diverged);
    let entry = found.entry.expect("the ballot");
    let paths: Vec<&str> = entry
        .fields
        .iter()
        .map(|field| field.path.as_str())
        .collect();
    assert_eq!(paths, ["/data/signature", "/data/statement/decision"]);
}
