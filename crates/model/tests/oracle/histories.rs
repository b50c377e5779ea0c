//! Random lives of groups.

use althing::testing::{GeneratedHistory, HistoryStep, TestGroup, strategies};
use proptest::prelude::*;

use crate::companion::{Companion, live_many};
use crate::constitutions;

/// Histories in which two votes are on the same matter, so that one ends the other or makes it impossible.
fn histories_with_rivals(most: usize) -> impl Strategy<Value = GeneratedHistory> {
    let parts = (
        strategies::histories(most),
        strategies::matters(),
        any::<prop::sample::Index>(),
        0..2_usize,
    );
    parts.prop_map(|(mut history, matter, place, first)| {
        let propose = |by| HistoryStep::Propose(by, matter.clone());
        let agree = HistoryStep::Agree;
        let rivals = [propose(0), propose(1), agree(first), agree(1 - first)];
        let place = place.index(history.steps.len() + 1);
        history.steps.splice(place..place, rivals);
        history
    })
}

fn live((rules, history): (usize, GeneratedHistory)) -> Companion {
    let rules = constitutions::all()[rules].clone();
    let group = TestGroup::with_rules(rules.clone(), history.policy.clone(), &history.weights);
    let mut companion = Companion::of(&group, rules);
    let group = history.play_on(group, |group, _, (_, outcome)| {
        companion.follow(group, outcome.as_ref().err());
        companion.compare_answers(group, 0);
    });
    companion.compare_answers(&group, 3);
    companion.compare_answers(&group, 40);
    companion
}

#[test]
fn the_library_and_the_model_live_the_same_lives() {
    let histories = prop_oneof![
        strategies::histories(40),
        strategies::histories_with_grants(34),
        histories_with_rivals(36),
    ];
    let rules = prop_oneof![3 => Just(0), 2 => 1..4_usize];
    let often = [("authorization_granted", 300)];
    live_many((rules, histories), live, &often);
}
