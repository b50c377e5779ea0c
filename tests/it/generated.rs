//! Generated histories reach the interesting cases, and print as a few readable lines.

mod stories;

use althing::testing::{GeneratedHistory, HistoryStep, ProposedMatter, strategies};
use althing::{Event, Policy};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;

#[test]
fn most_histories_with_grants_have_one_and_many_revoke_it() {
    let mut runner = TestRunner::deterministic();
    let (mut granted, mut revoked) = (0, 0);
    for _ in 0..200 {
        let history = strategies::histories_with_grants(10).new_tree(&mut runner);
        let group = history.unwrap().current().play();
        let has = |is_it: fn(&Event) -> bool| group.history.iter().any(|it| is_it(&it.event));
        granted += u32::from(has(|it| matches!(it, Event::AuthorizationGranted { .. })));
        revoked += u32::from(has(
            |it| matches!(it, Event::AuthorizationRevoked { grant_ids, .. } if !grant_ids.is_empty()),
        ));
    }
    assert!(
        granted > 140 && revoked > 80,
        "{granted} and {revoked} of 200"
    );
}

#[test]
fn a_counterexample_prints_one_line_per_step() {
    let history = GeneratedHistory {
        weights: vec![1, 2],
        policy: Policy::default(),
        steps: vec![
            HistoryStep::Propose(0, ProposedMatter::Revoke(1)),
            HistoryStep::WaitHours(25),
        ],
    };
    let told = format!("{history:?}");
    assert_eq!(
        told,
        "founders of weights [1, 2]\n  Propose(0, Revoke(1))\n  WaitHours(25)"
    );
}
