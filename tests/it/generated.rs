//! Generated histories reach the interesting cases, and print as a few readable lines.

mod stories;

use std::collections::BTreeSet;

use althing::rules::action::MemberChange;
use althing::rules::event::OPERATIONS;
use althing::testing::{GeneratedHistory, HistoryStep, ProposedMatter, strategies};
use althing::{Event, Policy, ProposalKind};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;

const MEMBER_CHANGES: [&str; 4] = ["new name", "new weight", "new roles", "new domain"];

/// Those of [`MEMBER_CHANGES`] that an event makes.
fn member_changes(event: &Event) -> Vec<&'static str> {
    let Event::NodeChanged { change, .. } = event else {
        return Vec::new();
    };
    let MemberChange {
        name,
        weight,
        roles,
        domain,
        node: _,
    } = change;
    let are_set = [
        name.is_some(),
        weight.is_some(),
        roles.is_some(),
        domain.is_some(),
    ];
    let changes = MEMBER_CHANGES.into_iter().zip(are_set);
    changes
        .filter_map(|(change, is_set)| is_set.then_some(change))
        .collect()
}

#[test]
fn histories_leave_out_only_what_their_documentation_lists() {
    let mut missing = BTreeSet::from(OPERATIONS);
    missing.extend(ProposalKind::ALL.iter().map(|kind| kind.name()));
    missing.extend(MEMBER_CHANGES);

    let mut runner = TestRunner::deterministic();
    for _ in 0..128 {
        let history = strategies::histories(60).new_tree(&mut runner);
        let group = history.unwrap().current().play();
        for proposal in group.state.proposals.iter() {
            missing.remove(proposal.content.action.kind().name());
        }
        for dated in &group.history {
            missing.remove(dated.event.operation());
            for change in member_changes(&dated.event) {
                missing.remove(change);
            }
        }
    }

    let documented = [
        "authorize-agent",
        "revoke-agent",
        "delegation",
        "revoke-delegation",
        "lift-freeze",
        "freeze_lifted",
        "host_changed",
        "records_anchored",
        "state_recorded",
        "new name",
        "new roles",
        "new domain",
    ];
    assert_eq!(missing, BTreeSet::from(documented));
}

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
