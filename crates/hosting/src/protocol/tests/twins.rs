//! Identical stops that add up, the one twin that a member approves, and the pool's limit.

use althing::internal::plan::StopCounter as _;
use althing::rules::action::FreezeTarget;
use althing::rules::statements::{hash_of, id_of};
use althing::testing::actions::{authorize, freeze, model, revoke};
use althing::testing::{StandInVerifier, TestGroup};
use althing::values::label::Prose;
use althing::{Action, Ballot, Command, Decision, GrantKind, ProposalId, Seconds};

use crate::protocol::facts::Facts;
use crate::protocol::stops::{KnownStops, Pool, StopState, progress_of_all};

const HOUR: u64 = 3_600;

fn group(members: usize) -> TestGroup {
    let mut group = TestGroup::of(&vec![1; members]);
    group.pass(&group.present(), authorize("x"));
    group
}

fn facts(group: &TestGroup) -> Facts<'_> {
    Facts {
        verifier: &StandInVerifier,
        ..Facts::new(&group.state, group.now)
    }
}

/// Records a member's own proposal, and its approval.
fn say(group: &mut TestGroup, by: usize, action: Action) -> ProposalId {
    let id = group.propose(by, action);
    group.vote(by, id, Decision::Approve).unwrap();
    id
}

/// The same, but the host does not get them.
fn sign(group: &mut TestGroup, by: usize, action: Action) -> Vec<Command> {
    let draft = group.draft(by, action);
    let proposal = group.signers[by].sign(draft);
    let ballot = group.signers[by].sign(Ballot {
        cast_at: group.now,
        decision: Decision::Approve,
        ledger: group.state.ledger,
        proposal: hash_of(&proposal.statement),
        rationale: Prose::default(),
        voter: group.id(by),
    });
    vec![Command::Propose(proposal), Command::Vote(ballot)]
}

/// Whether the pool denies every grant of the model. It is stored and loaded first, as between two commands.
fn denies(pool: &mut Pool, group: &TestGroup) -> bool {
    *pool = serde_json::from_str(&serde_json::to_string(pool).unwrap()).unwrap();
    let denials = pool.settle(facts(group)).in_force;
    let subject = model("x");
    let mut grants = group
        .state
        .grants
        .standing(GrantKind::Model, &subject)
        .peekable();
    let is_denied = |grant| {
        denials
            .iter()
            .any(|it| it.denies(grant, &group.state, group.now))
    };
    grants.peek().is_some() && grants.all(is_denied)
}

fn lift() -> Action {
    Action::LiftFreeze {
        target: FreezeTarget::Subject(model("x")),
    }
}

#[test]
fn twins_of_a_majority_deny_for_good_and_ask_for_the_missing_signature() {
    let mut group = group(3);
    let mut pool = Pool::default();
    let first = say(&mut group, 1, revoke("x"));
    assert!(!denies(&mut pool, &group));
    say(&mut group, 2, revoke("x"));
    assert!(denies(&mut pool, &group));

    let [progress] = &progress_of_all(&pool, facts(&group))[..] else {
        panic!("expected one stop");
    };
    assert_eq!(
        (progress.proposal, progress.state),
        (first, StopState::Unrecordable)
    );
    assert_eq!(progress.approvals_needed, 1);
    // No server may tell a signer that it needs no further ballot.
    assert_eq!(pool.complete().count(), 0);

    group.withdraw(1, first).unwrap();
    group.wait_days(90);
    assert!(denies(&mut pool, &group));
}

#[test]
fn a_replica_that_syncs_after_the_votes_have_closed_derives_a_lasting_sum() {
    let mut group = group(3);
    say(&mut group, 1, revoke("x"));
    say(&mut group, 2, revoke("x"));
    group.wait_days(10);

    let mut pool = Pool::default();
    assert!(denies(&mut pool, &group));
    group.wait_days(10);
    assert!(denies(&mut pool, &group));
}

#[test]
fn only_twins_that_are_meant_at_the_same_time_add_up() {
    type Between = fn(&mut TestGroup, ProposalId);
    let cases: [(&str, Action, Between, bool); 9] = [
        ("nothing", revoke("x"), |_, _| {}, true),
        (
            "23 hours",
            revoke("x"),
            |group, _| group.wait(23 * HOUR),
            true,
        ),
        (
            "25 hours",
            revoke("x"),
            |group, _| group.wait(25 * HOUR),
            false,
        ),
        (
            "a withdrawal",
            revoke("x"),
            |group, id| drop(group.withdraw(1, id).unwrap()),
            false,
        ),
        (
            "a change of mind",
            revoke("x"),
            |group, id| drop(group.vote(1, id, Decision::Abstain).unwrap()),
            false,
        ),
        (
            "a release",
            revoke("x"),
            |group, _| _ = group.pass(&[0, 1, 2], authorize("x")),
            false,
        ),
        (
            "a release",
            freeze("x", 3),
            |group, _| _ = group.pass(&[0, 1, 2], authorize("x")),
            true,
        ),
        (
            "another stop",
            revoke("x"),
            |group, _| _ = say(group, 0, freeze("x", 3)),
            true,
        ),
        (
            "a lift",
            revoke("x"),
            |group, _| {
                group.pass(&[0, 1], freeze("x", 2));
                group.pass(&[0, 1], lift());
            },
            false,
        ),
    ];
    for (between, action, happen, expected) in cases {
        let mut group = group(3);
        let first = say(&mut group, 1, action.clone());
        happen(&mut group, first);
        say(&mut group, 2, action.clone());
        assert_eq!(
            denies(&mut Pool::default(), &group),
            expected,
            "{between}, {action:?}"
        );
    }
}

#[test]
fn stops_that_differ_and_one_members_twins_do_not_add_up() {
    for (second, action) in [(2, freeze("x", 2)), (2, revoke("x")), (1, freeze("x", 3))] {
        let mut group = group(3);
        say(&mut group, 1, freeze("x", 3));
        say(&mut group, second, action);
        assert!(!denies(&mut Pool::default(), &group));
    }
}

#[test]
fn a_rejection_of_one_twin_takes_back_the_approval_of_another() {
    let mut group = group(3);
    say(&mut group, 1, revoke("x"));
    let second = group.propose(2, revoke("x"));
    group.vote(1, second, Decision::Reject).unwrap();
    group.vote(2, second, Decision::Approve).unwrap();
    assert!(!denies(&mut Pool::default(), &group));
}

#[test]
fn a_backdated_twin_revives_no_withdrawn_vote_and_a_lapsed_one_only_once_for_three_days() {
    for is_withdrawn in [true, false] {
        let mut group = group(3);
        let honest = say(&mut group, 1, revoke("x"));
        let backdated = [(); 2].map(|()| sign(&mut group, 2, revoke("x")));
        if is_withdrawn {
            group.withdraw(1, honest).unwrap();
        }
        group.wait_days(2);

        let mut pool = Pool::default();
        pool.receive(&backdated[0], &[], facts(&group));
        assert_eq!(denies(&mut pool, &group), !is_withdrawn);
        group.wait_days(4);
        pool.receive(&backdated[1], &[], facts(&group));
        assert!(!denies(&mut pool, &group));
    }
}

#[test]
fn a_summed_freeze_uses_up_its_signers_minority_freeze() {
    let mut group = group(5);
    let mut pool = Pool::default();
    for (signers, expected) in [(&[1, 2][..], true), (&[1, 2], false), (&[1, 2, 3], true)] {
        for signer in signers {
            say(&mut group, *signer, freeze("x", 3));
        }
        assert_eq!(denies(&mut pool, &group), expected, "{signers:?}");
        group.wait_days(4);
        assert!(!denies(&mut pool, &group));
    }
}

#[test]
fn a_sum_gives_way_to_the_ledger_so_that_a_lift_or_a_restoration_works() {
    for is_revoked in [false, true] {
        let mut group = group(5);
        let mut pool = Pool::default();
        let first = say(&mut group, 1, freeze("x", 3));
        say(&mut group, 2, freeze("x", 3));
        assert!(denies(&mut pool, &group));

        if is_revoked {
            group.pass(&[0, 1, 2], revoke("x"));
            group.pass(&group.present(), authorize("x"));
        } else {
            // The sum is no rival of its own twin.
            group.vote(2, first, Decision::Approve).unwrap();
            group.pass(&[0, 1, 2], lift());
        }
        assert!(!denies(&mut pool, &group));
        assert!(progress_of_all(&pool, facts(&group)).is_empty());
    }
}

fn twins_to_sign(pool: &Pool, group: &TestGroup, member: usize) -> Vec<ProposalId> {
    let state = pool.overlay(facts(group));
    let twins = KnownStops::new(pool, facts(group)).unsigned_twins(&state, group.id(member));
    twins.iter().map(|vote| vote.id).collect()
}

#[test]
fn members_who_stop_at_once_all_approve_one_twin() {
    let mut group = group(15);
    let signers = 0..8;
    let mut revocations = Vec::new();
    for member in signers.clone() {
        say(&mut group, member, freeze("x", 3));
        revocations.push(say(&mut group, member, revoke("x")));
    }

    let pool = Pool::default();
    for member in signers {
        let mut ballots = 0;
        while let Some(twin) = twins_to_sign(&pool, &group, member).first() {
            group.vote(member, *twin, Decision::Approve).unwrap();
            ballots += 1;
        }
        assert!(ballots <= 2, "{member} signed {ballots}");
    }
    assert_eq!(
        group.status(revocations[0]),
        althing::ProposalStatus::Passed
    );
}

#[test]
fn a_heavy_member_approves_the_twin_that_it_can_decide_although_its_own_has_more_weight() {
    let mut group = TestGroup::of(&[1, 1, 1, 2]);
    group.pass(&group.present(), authorize("x"));
    let light = say(&mut group, 0, revoke("x"));
    say(&mut group, 3, revoke("x"));
    assert_eq!(twins_to_sign(&Pool::default(), &group, 3), [light]);
}

#[test]
fn a_twin_that_ends_or_cannot_be_recorded_does_not_capture_the_stop() {
    for is_over_budget in [false, true] {
        let mut group = group(5);
        let mut pool = Pool::default();
        let oldest = sign(&mut group, 4, revoke("x"));
        pool.receive(&oldest, &[], facts(&group));
        let next = say(&mut group, 1, revoke("x"));
        say(&mut group, 2, revoke("x"));
        let Command::Propose(proposal) = &oldest[0] else {
            unreachable!();
        };
        assert_eq!(
            twins_to_sign(&pool, &group, 2),
            [id_of(&hash_of(&proposal.statement))]
        );

        if is_over_budget {
            let mut names = (0..).map(|number| format!("other-{number}"));
            while group.try_propose(4, revoke(&names.next().unwrap())).is_ok() {}
        } else {
            group.rotate(4).unwrap();
        }
        assert_eq!(twins_to_sign(&pool, &group, 2), [next]);
    }
}

#[test]
fn the_pool_refuses_a_stop_beyond_a_days_budget_and_drops_none() {
    let mut group = group(3);
    let mut pool = Pool::default();
    let waiting = |pool: &Pool, group: &TestGroup| {
        let stops = progress_of_all(pool, facts(group)).into_iter();
        Vec::from_iter(stops.map(|stop| stop.subject))
    };
    let room =
        |pool: &Pool, group: &TestGroup| KnownStops::new(pool, facts(group)).room_for(group.id(1));

    let all =
        Vec::from_iter((0..103).map(|number| sign(&mut group, 1, revoke(&format!("m{number}")))));
    pool.receive(&all[..102].concat(), &[], facts(&group));
    assert_eq!(room(&pool, &group), 0);
    pool.receive(&all[102], &[], facts(&group));
    pool.settle(facts(&group));
    let subjects = waiting(&pool, &group);
    assert!(subjects.contains(&model("m0").to_string()));
    assert!(!subjects.contains(&model("m102").to_string()));

    // A stop that denies always gets in.
    let twins = [1, 2].map(|by| sign(&mut group, by, revoke("x")));
    pool.receive(&twins.concat(), &[], facts(&group));
    assert!(denies(&mut pool, &group));

    group.wait(Seconds::DAY.get());
    assert_eq!(room(&pool, &group), 102);
}
