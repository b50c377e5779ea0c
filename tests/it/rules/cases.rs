//! Situations that real groups met. Each name has the situation's number.

use althing::Decision::{Approve, Reject};
use althing::ProposalStatus::{Open, Passed, Rejected};
use althing::rules::action::{Action, FreezeTarget, GrantTerms, RevocationTerms};
use althing::rules::grants::CheckReason;
use althing::rules::{Event, Refusal};
use althing::testing::TestGroup;
use althing::testing::actions::{agent, authorize, freeze, model, revoke};
use althing::values::time::Seconds;
use althing::{Requirement, Timestamp};

use super::{approve, check, policy, requirement, scope};

#[test]
fn g1_rotating_a_key_does_not_escape_a_removal() {
    let mut group = TestGroup::of(&[1; 5]);
    let removal = group.propose(0, group.remove(4));
    approve(&mut group, &[0, 1, 2], removal);
    group.rotate(4).unwrap().unwrap();
    approve(&mut group, &[3], removal);
    assert_eq!(group.status(removal), Passed);
    assert_eq!(group.present(), [0, 1, 2, 3]);
}

#[test]
fn g2_concurrent_votes_all_take_effect() {
    let mut group = TestGroup::of(&[1; 5]);
    let policy = policy(requirement());
    let change = Action::UpdatePolicy {
        policy: policy.clone(),
    };
    let [one, two, three] = [(); 3].map(|()| group.add(1));
    let proposals = [change, one, two, three].map(|it| group.propose(0, it));
    for member in 0..5 {
        for proposal in &proposals {
            group.vote(member, *proposal, Approve).unwrap();
        }
    }
    assert!(proposals.iter().all(|it| group.status(*it) == Passed));
    assert_eq!(group.present().len(), 8);
    assert_eq!(group.state.policy, policy);
}

#[test]
fn g3_a_preview_states_a_weight_as_a_share_of_all_votes() {
    let mut group = TestGroup::of(&[1; 5]);
    let joins = group.add(1_000_000);
    let changes = Action::ChangeNode(group.change(0, 5));
    for (action, sentence) in [
        (joins, "member-6 joins with 99.9 % of all votes."),
        (
            changes,
            "member-0 has 55.5 % of all votes instead of 20.0 %.",
        ),
    ] {
        assert_eq!(group.state.preview(&action).sentence, sentence);
    }
}

#[test]
fn g4_an_objection_never_helps() {
    for objects in [false, true] {
        let mut group = TestGroup::of(&[1; 5]);
        let grant = group.propose(0, authorize("triage"));
        approve(&mut group, &[0, 1, 2], grant);
        if objects {
            group.vote(3, grant, Reject).unwrap();
        }
        group.wait_days(7);
        assert_eq!(group.status(grant), Passed, "{objects}");
    }
}

#[test]
fn g5_a_members_latest_ballot_counts() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = group.propose(0, authorize("triage"));
    approve(&mut group, &[0], grant);
    group.vote(0, grant, Reject).unwrap();
    approve(&mut group, &[1], grant);
    assert_eq!(group.status(grant), Open);
    assert_eq!(group.state.tally(group.proposal(grant)).reject, 1);
    approve(&mut group, &[0], grant);
    assert_eq!(group.status(grant), Passed);
}

#[test]
fn g6_two_of_three_give_the_third_another_key_at_once() {
    let mut group = TestGroup::of(&[1; 3]);
    let keys = group.replace_key(2);
    let replacement = group.pass(&[0, 1], keys);
    assert_eq!(group.status(replacement), Passed);
    let grant = group.pass(&[2, 0], authorize("triage"));
    assert_eq!(group.status(grant), Passed);
}

#[test]
fn g7_three_of_five_revoke_at_once() {
    let mut group = TestGroup::of(&[1; 5]);
    group.pass(&[0, 1, 2, 3], authorize("triage"));
    let answer = |group: &TestGroup| check(group, "triage", &[], group.now);
    assert_eq!(answer(&group), CheckReason::Granted);
    group.pass(&[0, 1, 2], revoke("triage"));
    assert_eq!(answer(&group), CheckReason::Revoked);
}

#[test]
fn g8_a_decision_takes_effect_at_its_deadline_even_if_recorded_later() {
    let mut group = TestGroup::of(&[1; 5]);
    let grant = group.pass(&[0, 1, 2], authorize("triage"));
    let deadline = group.proposal(grant).deadline;
    let before = Timestamp::from_micros(deadline.as_micros() - 1).unwrap();
    for (at, answer) in [
        (before, CheckReason::NoGrant),
        (deadline, CheckReason::Granted),
    ] {
        assert_eq!(check(&group, "triage", &[], at), answer);
    }
    group.wait_days(800);
    let mut ends = group.history.iter();
    let decided = ends.rfind(|it| matches!(it.event, Event::ConsensusReached(_)));
    assert_eq!(decided.unwrap().at, deadline);
}

#[test]
fn g9_a_policy_cannot_delay_a_freeze() {
    let slow = Requirement {
        early: false,
        voting_seconds: Seconds::days(14),
        ..requirement()
    };
    let mut group = TestGroup::under(policy(slow), &[1; 5]);
    group.pass(&[0, 1], freeze("triage", 3));
    for is_frozen in [true, false] {
        let grants = &group.state.grants;
        assert_eq!(grants.is_frozen(&model("triage"), group.now), is_frozen);
        group.wait_days(3);
    }
}

#[test]
fn g10_a_wider_grant_does_not_evade_the_strict_requirement() {
    let production = Requirement {
        approvers: 4,
        scope: scope(&[("environment", "prod")]),
        ..requirement()
    };
    for (limits, status) in [
        (&[][..], Open),
        (&[("environment", "prod"), ("environment", "test")], Open),
        (&[("region", "eu")], Open),
        (&[("environment", "test")], Passed),
    ] {
        let mut group = TestGroup::under(policy(production.clone()), &[1; 4]);
        let terms = GrantTerms {
            scope: scope(limits),
            ..GrantTerms::unlimited(model("triage"))
        };
        let grant = group.pass(&[0, 1, 2], Action::AuthorizeModel(terms));
        assert_eq!(group.status(grant), status, "{limits:?}");
    }
}

#[test]
fn g11_the_largest_member_does_not_decide_alone() {
    let mut group = TestGroup::of(&[4, 1, 1]);
    let grant = group.propose(1, authorize("triage"));
    approve(&mut group, &[0], grant);
    group.wait_days(7);
    assert_eq!(group.status(grant), Rejected);
    let ended = group.proposal(grant).ended.as_ref().unwrap();
    let shortfalls = &ended.decision.as_ref().unwrap().shortfalls;
    let why: Vec<String> = shortfalls.iter().map(ToString::to_string).collect();
    assert_eq!(why, ["1 member approves, 2 needed"]);
}

#[test]
fn g12_one_vote_replaces_a_version_in_one_instant() {
    let mut group = TestGroup::of(&[1; 3]);
    let old = group.pass(&[0, 1], authorize("triage-1"));
    let before = group.now;
    let terms = GrantTerms {
        replaces: [old].into(),
        ..GrantTerms::unlimited(model("triage-2"))
    };
    let new = group.pass(&[0, 1], Action::AuthorizeModel(terms));
    let end = |grant| group.state.grants.get(grant).unwrap();
    assert_eq!(end(old).ended, Some((new, end(new).granted_at)));
    assert!(end(new).granted_at > before);
}

#[test]
fn g13_unapproved_model_files_are_out_of_scope() {
    let mut group = TestGroup::of(&[1; 3]);
    let terms = GrantTerms {
        scope: scope(&[("artifact", "sha256:a")]),
        ..GrantTerms::unlimited(model("triage"))
    };
    group.pass(&[0, 1], Action::AuthorizeModel(terms));
    for (deployed, answer) in [
        (&[("artifact", "sha256:a")][..], CheckReason::Granted),
        (&[("artifact", "sha256:b")], CheckReason::OutOfScope),
        (&[], CheckReason::OutOfScope),
    ] {
        assert_eq!(check(&group, "triage", deployed, group.now), answer);
    }
}

#[test]
fn g14_a_minority_freezes_once_in_thirty_days() {
    // Half of the weight is a minority, too.
    for weights in [vec![1; 4], vec![1; 5]] {
        let mut group = TestGroup::of(&weights);
        let first = group.pass(&[0, 1], freeze("a", 3));
        assert_eq!(group.status(first), Passed);
        group.wait_days(3);
        let second = group.pass(&[0, 1], freeze("b", 3));
        assert_eq!(group.status(second), Open);
        // With a third member it is more than half, which can always freeze.
        approve(&mut group, &[2], second);
        assert_eq!(group.status(second), Passed);
        group.wait_days(27);
        let third = group.pass(&[0, 1], freeze("c", 3));
        assert_eq!(group.status(third), Passed);
    }
}

/// Four of ten are enough. Member 0's approval does not count in the second freeze, so it does not restart that
/// member's thirty days.
#[test]
fn g14_an_uncounted_approval_does_not_restart_the_thirty_days() {
    let mut group = TestGroup::of(&[1; 10]);
    for (wait, by) in [
        (20, &[0, 1, 2, 3][..]),
        (10, &[0, 4, 5, 6, 7]),
        (0, &[0, 1, 2, 3]),
    ] {
        let frozen = group.pass(by, freeze("triage", 1));
        assert_eq!(group.status(frozen), Passed, "{by:?}");
        group.wait_days(wait);
    }
}

#[test]
fn g16_replacing_a_key_voids_its_earlier_approvals() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = group.propose(1, authorize("triage"));
    approve(&mut group, &[2], grant);
    let keys = group.replace_key(2);
    group.pass(&[0, 1], keys);
    approve(&mut group, &[1], grant);
    assert_eq!(group.status(grant), Open);
    approve(&mut group, &[2], grant);
    assert_eq!(group.status(grant), Passed);
}

#[test]
fn g17_one_member_records_a_hundred_statements_a_day() {
    let mut group = TestGroup::of(&[1; 3]);
    for _ in 0..100 {
        group.rotate(2).unwrap();
    }
    let spent = Refusal::BudgetSpent { node: group.id(2) };
    assert_eq!(group.rotate(2), Err(spent.clone()));
    // It can still cast a first ballot, and propose one freeze and one revocation.
    let grant = group.propose(0, authorize("triage"));
    for (answer, stop) in [(None, "a"), (Some(spent), "b")] {
        let vote = group.vote(2, grant, Reject);
        assert_eq!(vote.err(), answer);
        for action in [freeze(stop, 1), revoke(stop)] {
            assert_eq!(group.try_propose(2, action).err(), answer);
        }
    }
    // Other members have their own budgets, and a key replacement resets the budget.
    group.rotate(1).unwrap();
    let keys = group.replace_key(2);
    let mut rekeyed = group.clone();
    rekeyed.pass(&[0, 1], keys);
    rekeyed.rotate(2).unwrap();
    // The history began at midnight.
    group.wait(86_399);
    assert!(group.rotate(2).is_err());
    group.wait(1);
    group.rotate(2).unwrap();
}

#[test]
fn g17_lifting_a_freeze_is_not_exempt_from_the_budget() {
    let mut group = TestGroup::of(&[1; 3]);
    group.pass(&[0, 1], freeze("triage", 3));
    (0..100).for_each(|_| drop(group.rotate(2).unwrap()));
    let ended = RevocationTerms {
        grant_id: None,
        subject: agent("planner"),
    };
    let target = FreezeTarget::Subject(model("triage"));
    for (action, is_taken) in [
        (Action::LiftFreeze { target }, false),
        (Action::RevokeAgent(ended.clone()), true),
        (Action::RevokeDelegation(ended), true),
    ] {
        let refused = group.clone().try_propose(2, action);
        assert_eq!(refused.is_ok(), is_taken);
    }
}
