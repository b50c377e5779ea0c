//! Which coalitions can decide what while all others are silent: a search for takeovers and deadlocks.

use althing::ProposalStatus::{Open, Passed, Rejected};
use althing::rules::action::{Action, Matter};
use althing::rules::{DatedEvent, Event};
use althing::testing::actions::{authorize, freeze, revoke};
use althing::testing::{GeneratedHistory, HistoryStep, TestGroup, strategies};
use althing::values::time::Seconds;
use althing::{Decision, Policy, Requirement, Timestamp};
use proptest::prelude::*;

use super::{approve, groups, policy, requirement};

/// Changes of members, keys and the policy, which concern one member.
fn repairs(group: &mut TestGroup, member: usize) -> Vec<Action> {
    let mut repairs = vec![
        group.replace_key(member),
        group.add(1),
        Action::ChangeNode(group.change(member, 3)),
        Action::UpdatePolicy {
            policy: Policy::default(),
        },
    ];
    if group.present().len() > 1 {
        repairs.push(group.remove(member));
    }
    repairs
}

/// Tries every subset of every group of up to four, with every kind of decision. Too little weight never passes it,
/// enough weight does, and two thirds do so at once.
#[test]
fn a_coalition_decides_by_its_weight_and_size_alone() {
    // The strictest requirements that a group can write for grants change nothing about the rest.
    let strict = Requirement {
        approvers: 99,
        kinds: [althing::ProposalKind::AuthorizeAgent].into(),
        ..requirement()
    };
    for weights in groups(4) {
        let count = weights.len();
        let total: u64 = weights.iter().sum();
        let mut founded = TestGroup::under(policy(strict.clone()), &weights);
        for part in 1..1_usize << count {
            let (live, silent): (Vec<usize>, Vec<usize>) =
                (0..count).partition(|it| part >> it & 1 == 1);
            let weight: u64 = live.iter().map(|it| weights[*it]).sum();
            let concerned = silent.first().unwrap_or(&live[0]);
            let mut actions = repairs(&mut founded, *concerned);
            actions.extend([authorize("triage"), revoke("triage"), freeze("triage", 1)]);
            for action in actions {
                let is_most = 2 * weight > total;
                let (at_once, at_last) = match action.matter() {
                    Matter::Brake => (3 * weight > total, 3 * weight > total),
                    Matter::Recall => (is_most, is_most),
                    Matter::Grant | Matter::Order => {
                        let is_enough = is_most && live.len() >= 2.min(count);
                        (is_enough && 3 * weight >= 2 * total, is_enough)
                    }
                };
                let mut group = founded.clone();
                let proposal = group.propose(live[0], action.clone());
                approve(&mut group, &live, proposal);
                let expected = if at_once { Passed } else { Open };
                assert_eq!(
                    group.status(proposal),
                    expected,
                    "{weights:?} {live:?} {action:?}"
                );
                group.wait_days(30);
                let expected = if at_last { Passed } else { Rejected };
                assert_eq!(
                    group.status(proposal),
                    expected,
                    "{weights:?} {live:?} {action:?}"
                );
            }
        }
    }
}

/// The same step, taken only by the first `count` members.
fn conspire(step: HistoryStep, count: usize) -> Vec<HistoryStep> {
    match step {
        HistoryStep::Propose(by, matter) => vec![HistoryStep::Propose(by % count, matter)],
        HistoryStep::Vote(by, on, how) => vec![HistoryStep::Vote(by % count, on, how)],
        HistoryStep::Rotate(by) => vec![HistoryStep::Rotate(by % count)],
        HistoryStep::Contradict(by, on) => vec![HistoryStep::Contradict(by % count, on)],
        HistoryStep::Agree(on) => {
            let votes = (0..count).map(|by| HistoryStep::Vote(by, on, Decision::Approve));
            votes.collect()
        }
        other => vec![other],
    }
}

/// Up to four members with half of the weight or less, who act together. The rest are one or many, and silent.
fn conspiracies() -> impl Strategy<Value = GeneratedHistory> {
    let members = prop::collection::vec(1..=4_u64, 1..=4);
    let others = (0..=3_u64, any::<bool>());
    let steps = prop::collection::vec(strategies::steps(), 1..=40);
    let parts = (members, others, strategies::policies(), steps);
    parts.prop_map(|(members, (more, are_many), policy, steps)| {
        let rest = members.iter().sum::<u64>() + more;
        let others = if are_many {
            vec![1; rest as usize]
        } else {
            vec![rest]
        };
        let count = members.len();
        GeneratedHistory {
            weights: [members, others].concat(),
            policy,
            steps: steps
                .into_iter()
                .flat_map(|it| conspire(it, count))
                .collect(),
        }
    })
}

proptest! {
    #![proptest_config(crate::config(128))]

    /// Whatever they do, in any order and at any time, they achieve at most one freeze in thirty days.
    #[test]
    fn half_of_the_weight_can_pass_only_a_freeze(history in conspiracies()) {
        let mut group = history.play();
        group.wait_days(91);
        let mut last: Option<Timestamp> = None;
        for DatedEvent { at, event } in &group.history[1..] {
            match event {
                Event::ConsensusReached(_) => {}
                Event::FreezeImposed { .. } => {
                    let rested = last.map(|last| last.saturating_add(Seconds::days(30)));
                    prop_assert!(rested.is_none_or(|rested| *at >= rested), "frozen again at {at}");
                    last = Some(*at);
                }
                event => prop_assert!(event.is_cause(), "{event:?}"),
            }
        }
    }

    /// Whatever went before, any two members with more than half of the weight can repair the group while the others are
    /// silent.
    #[test]
    fn no_history_deadlocks_a_group(history in strategies::histories(24), silent in any::<u8>()) {
        let mut group = history.play();
        // Wait until the votes that the others took part in have ended.
        group.wait_days(91);
        let mut live = group.present();
        let weight = |members: &[usize]| -> u64 {
            let weights = members.iter().map(|it| group.state.members.get(group.id(*it)));
            weights.map(|it| it.unwrap().weight.get()).sum()
        };
        let total = weight(&live);
        for member in group.present() {
            let rest: Vec<usize> = live.iter().copied().filter(|it| *it != member).collect();
            if silent >> (member % 8) & 1 == 1 && rest.len() >= 2 && 2 * weight(&rest) > total {
                live = rest;
            }
        }
        let concerned = group.present().into_iter().find(|it| !live.contains(it));
        for action in repairs(&mut group, concerned.unwrap_or(live[0])) {
            let mut group = group.clone();
            let repair = group.pass(&live, action.clone());
            group.wait_days(30);
            prop_assert_eq!(group.status(repair), Passed, "{:?} by {:?}", action, live);
        }
    }
}
