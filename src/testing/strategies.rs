//! Generators for property tests.
//!
//! | what | shrinks towards |
//! | --- | --- |
//! | [`stories`] | the fewest steps, founders and grant terms |
//! | [`electorates`] | one founder of weight 1 |
//! | [`scopes`] | no restriction |
//! | [`policies`] | no requirements |
//! | [`histories`], [`histories_with_grants`] | fewer founders and steps, no requirements |
//! | [`tamperings`], [`tampered_ledgers`] | a flip of the first bit, of a shorter history |
//!
//! A history shrinks by removing steps. Any list of steps gives a valid ledger, so only those that cause the failure
//! remain.

use proptest::collection::{btree_set, vec};
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;

use super::history::{GeneratedHistory, HistoryStep, ProposedMatter};
use super::story::{Stories, Story};
use super::tampering::ByteTampering;
use crate::rules::kind::{Decision, ProposalKind};
use crate::rules::policy::{Policy, Requirement};
use crate::values::scope::Scope;
use crate::values::time::Seconds;

/// Histories of up to `max_steps` steps that reach every proposal kind, event and check reason, and that change
/// members' names, weights, roles and domains.
///
/// With 60 steps, each of them occurs in at least a tenth of the stories.
pub fn stories(max_steps: usize) -> impl Strategy<Value = Story> {
    Stories { max_steps }
}

/// Founders' weights: one to six founders, mostly of small weight.
pub fn electorates() -> impl Strategy<Value = Vec<u64>> {
    vec(prop_oneof![6 => 1..=4_u64, 1 => 1..=1_000_000_u64], 1..=6)
}

/// Decisions, biased towards approval.
pub fn decisions() -> impl Strategy<Value = Decision> {
    prop_oneof![
        5 => Just(Decision::Approve),
        2 => Just(Decision::Reject),
        1 => Just(Decision::Abstain),
    ]
}

/// Scopes of few keys, so that they overlap.
pub fn scopes() -> impl Strategy<Value = Scope> {
    let allowed = btree_set(select(vec!["prod", "test", "lab"]), 0..=2);
    (allowed.clone(), allowed, option::of(0..=100_u64)).prop_map(|(environments, sites, limit)| {
        let mut scope = Scope::unrestricted();
        let environments = environments
            .into_iter()
            .map(|value| ("environment", value.to_owned()));
        let sites = sites.into_iter().map(|value| ("site", value.to_owned()));
        let limit = limit.map(|limit| ("max_rate_qps", limit.to_string()));
        for (key, value) in environments.chain(sites).chain(limit) {
            scope.allow(key, &value).expect("a key and a value");
        }
        scope
    })
}

/// Policies: empty, three approvers for each grant, or an approver with the role `safety`.
pub fn policies() -> impl Strategy<Value = Policy> {
    let requirement = |approvers, roles: &[&str]| Requirement {
        approvers,
        early: true,
        kinds: [ProposalKind::AuthorizeModel].into(),
        name: "own".parse().expect("a name"),
        roles: roles
            .iter()
            .map(|it| (it.parse().expect("a role"), 1))
            .collect(),
        scope: Scope::unrestricted(),
        voting_seconds: Seconds::ZERO,
        weight: None,
    };

    let policies = [
        vec![],
        vec![requirement(3, &[])],
        vec![requirement(0, &["safety"])],
    ];
    select(
        policies
            .map(|requirements| Policy { requirements })
            .to_vec(),
    )
}

/// Actions to propose.
pub fn matters() -> impl Strategy<Value = ProposedMatter> {
    let member = 0..6_usize;
    let days = option::of(select(vec![5, 7, 8, 30]));
    prop_oneof![
        3 => (0..2_usize, days, any::<bool>())
            .prop_map(|(model, days, renews)| ProposedMatter::Authorize { model, days, renews }),
        2 => (0..2_usize).prop_map(ProposedMatter::Revoke),
        1 => (0..2_usize).prop_map(ProposedMatter::Freeze),
        1 => policies().prop_map(ProposedMatter::Policy),
        1 => (1..=3_u64).prop_map(ProposedMatter::Add),
        1 => member.clone().prop_map(ProposedMatter::Remove),
        1 => (member.clone(), 1..=3_u64)
            .prop_map(|(whom, weight)| ProposedMatter::Change(whom, weight)),
        1 => member.prop_map(ProposedMatter::ReplaceKey),
    ]
}

/// One step of a history.
pub fn steps() -> impl Strategy<Value = HistoryStep> {
    let member = 0..6_usize;
    let hours = select(vec![0, 1, 23, 24, 25, 200, 800]);
    prop_oneof![
        2 => hours.prop_map(HistoryStep::WaitHours),
        4 => (member.clone(), matters()).prop_map(|(by, matter)| HistoryStep::Propose(by, matter)),
        8 => (member.clone(), 0..3_usize, decisions())
            .prop_map(|(by, on, how)| HistoryStep::Vote(by, on, how)),
        3 => (0..2_usize).prop_map(HistoryStep::Agree),
        1 => member.clone().prop_map(HistoryStep::Rotate),
        1 => (member, 0..3_usize).prop_map(|(by, on)| HistoryStep::Contradict(by, on)),
        1 => (0..3_usize).prop_map(HistoryStep::Withdraw),
    ]
}

/// Histories of at most `most` steps, including some that the rules refuse. Each gives a valid ledger.
///
/// They have no agents, delegations, lifted freezes, failovers, anchored records or state entries, and never change a
/// member's name, roles or domain. To test a read model, use [`stories`], which have all of those.
pub fn histories(most: usize) -> impl Strategy<Value = GeneratedHistory> {
    (electorates(), policies(), vec(steps(), 0..=most)).prop_map(|(weights, policy, steps)| {
        GeneratedHistory {
            weights,
            policy,
            steps,
        }
    })
}

/// Histories in which a model is authorized, and then usually revoked or renewed, with at most `most` other steps
/// before, between and after. Plain [`histories`] seldom get that far.
pub fn histories_with_grants(most: usize) -> impl Strategy<Value = GeneratedHistory> {
    let places = (any::<usize>(), any::<usize>());
    let parts = (histories(most), 0..2_usize, places, 0..5);
    parts.prop_map(|(mut history, model, (one, other), ending)| {
        let places = history.steps.len() + 1;
        let first = one % places;
        let second = first + other % (places - first);

        let agreed = |matter| {
            let propose = HistoryStep::Propose(0, matter);
            [propose, HistoryStep::Agree(0), HistoryStep::WaitHours(200)]
        };
        let authorize = |renews| ProposedMatter::Authorize {
            model,
            days: None,
            renews,
        };
        let end = match ending {
            0 => None,
            1 => Some(authorize(true)),
            _ => Some(ProposedMatter::Revoke(model)),
        };

        let end = end.into_iter().flat_map(agreed);
        history.steps.splice(second..second, end);
        history.steps.splice(first..first, agreed(authorize(false)));
        history
    })
}

/// Ways to damage a ledger.
pub fn tamperings() -> impl Strategy<Value = ByteTampering> {
    let place = any::<usize>;
    prop_oneof![
        4 => (place(), 0..8_u8).prop_map(|(byte, bit)| ByteTampering::FlipBit { byte, bit }),
        1 => place().prop_map(ByteTampering::DeleteLine),
        1 => place().prop_map(ByteTampering::DuplicateLine),
        1 => (place(), place()).prop_map(|(one, other)| ByteTampering::SwapLines(one, other)),
        1 => (place(), place())
            .prop_map(|(line, before)| ByteTampering::InsertLine { line, before }),
        1 => place().prop_map(ByteTampering::Truncate),
    ]
}

/// A ledger and a damaged copy of it that differs.
pub fn tampered_ledgers(most: usize) -> impl Strategy<Value = (Vec<u8>, Vec<u8>)> {
    (histories(most), tamperings())
        .prop_map(|(history, tampering)| {
            let ledger = history.play().bytes();
            let damaged = tampering.apply(&ledger);
            (ledger, damaged)
        })
        .prop_filter("a ledger that differs", |(ledger, damaged)| {
            ledger != damaged
        })
}
