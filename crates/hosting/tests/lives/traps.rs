//! The limits of a pending stop: its dates, changed votes and keys, and what ends it.

use althing::rules::action::FreezeTarget;
use althing::rules::statements::hash_of;
use althing::testing::actions::{authorize, freeze, model, revoke};
use althing::{Action, Command, Decision, Event, ProposalStatus, State};
use althing_hosting::dropped_statements;

use crate::network::Omission;
use crate::stops::{plan_stop, sign_stop};
use crate::stops::{plant, signed, statuses, stop};
use crate::world::{DAY, World};
use althing_hosting::internal::Plans;

/// A ballot that the rules are not asked about, dated `offset` seconds from now.
fn ballot(world: &World, member: usize, on: &Command, decision: Decision, offset: i64) -> Command {
    let Command::Propose(proposal) = on else {
        panic!("expected a proposal")
    };
    world.wait(1);
    let (mut state, hash) = (
        State::clone(&world.view(2).state),
        hash_of(&proposal.statement),
    );
    if state.proposals.named(&hash).is_none() {
        state.apply(state.now, &Event::ProposalCreated(proposal.clone()));
    }
    let (vote, at) = (
        state.proposals.named(&hash).unwrap(),
        world.time_plus(offset),
    );
    let mut key = world.key(member, &state);
    Command::Vote(
        key.vote((decision, Default::default()), vote, &state, at)
            .unwrap(),
    )
}

#[test]
fn a_freeze_runs_from_a_deciding_ballot_within_its_voting_day() {
    for (delay, expected) in [(DAY - 60, "frozen"), (DAY, "granted")] {
        let world = World::new(3);
        let begun = signed(&world, &[0], freeze("x", 3));
        world.stop(0);
        plant(&world, &begun);
        world.wait(delay);
        let deciding = ballot(&world, 1, &begun[0], Decision::Approve, 0);
        assert_eq!(plant(&world, &[deciding]), expected);
        world.wait(3 * DAY - 60);
        assert_eq!(world.answer(2, "x"), expected);
        world.wait(60);
        assert_eq!(world.answer(2, "x"), "granted");
    }
}

#[test]
fn an_old_stop_goes_to_the_host_only_while_it_denies() {
    for (signers, days, expected) in [
        (&[1][..], 2, &[][..]),
        (&[1, 2], 2, &[ProposalStatus::Passed]),
        (&[1, 2], 4, &[]),
    ] {
        let world = World::new(3);
        world.stop(0);
        for signer in signers {
            stop(&world, *signer, freeze("x", 3));
        }
        world.wait(days * DAY);
        world.start(0);
        world.settle();
        world.settle();
        assert_eq!(statuses(&world, 0, &freeze("x", 3)), expected);
        let is_told = !dropped_statements(world.dir(1)).unwrap().is_empty();
        assert_eq!(is_told, expected.is_empty());
    }
}

#[test]
fn a_backdated_ballot_does_not_reopen_a_closed_vote() {
    let world = World::new(3);
    let begun = signed(&world, &[0], revoke("x"));
    world.node(0).unwrap().submit(&begun).unwrap();
    world.wait(DAY);
    world.settle();
    world.settle();
    assert_eq!(
        statuses(&world, 2, &revoke("x")),
        [ProposalStatus::Rejected]
    );
    let backdated = ballot(&world, 1, &begun[0], Decision::Approve, -3_600);
    assert_eq!(plant(&world, &[backdated]), "granted");
}

#[test]
fn a_revocation_whose_ballots_the_host_omits_does_not_lapse() {
    let world = World::new(3);
    world.set_omission(0, Some(Omission::BallotsOnStops));
    let commands = signed(&world, &[1, 2], revoke("x"));
    let node = world.node(2).unwrap();
    node.submit(&commands).unwrap_err();
    let health = || node.authorizer().unwrap().health();
    assert_eq!((health().state(), world.answer(2, "x")), ("ok", "revoked"));
    world.wait(10);
    world.step(2).unwrap();
    assert_eq!((health().state(), health().is_ready()), ("omitted", true));

    world.wait(DAY);
    world.settle();
    world.settle();
    assert_eq!(
        statuses(&world, 2, &revoke("x")),
        [ProposalStatus::Rejected]
    );
    let progress = node.stop_progress_of(&commands).unwrap().to_string();
    assert!(progress.contains("sign it again"), "{progress}");
    world.wait(40 * DAY);
    world.settle();
    assert_eq!(world.answer(2, "x"), "revoked");
}

#[test]
fn a_revocation_lasts_only_if_its_deciding_ballot_arrives_within_an_hour_of_the_end() {
    for is_recorded in [false, true] {
        for (delay, expected) in [(3_500, "revoked"), (3_700, "granted")] {
            let world = World::new(3);
            let begun = signed(&world, &[0], revoke("x"));
            let Command::Propose(proposal) = &begun[0] else {
                panic!("expected a proposal");
            };
            let deciding = ballot(&world, 1, &begun[0], Decision::Approve, 0);
            if is_recorded {
                world.node(0).unwrap().submit(&begun).unwrap();
            } else {
                world.stop(0);
                plant(&world, &begun);
            }
            world.wait(DAY);
            world.settle();
            world.settle();

            world.wait(delay);
            *world.planted.lock().unwrap() = vec![
                ("stops", serde_json::json!(deciding)),
                ("complete", serde_json::json!(hash_of(&proposal.statement))),
            ];
            world.gossip(2);
            assert_eq!(world.answer(2, "x"), "revoked");

            world.wait(4 * DAY);
            world.settle();
            assert_eq!(world.answer(2, "x"), expected, "{is_recorded} {delay}");
        }
    }
}

#[test]
fn a_members_later_ballot_counts_only_until_the_stop_is_complete() {
    for (is_in_order, answer) in [(true, "revoked"), (false, "granted")] {
        let world = World::new(3);
        let mut arrivals = [signed(&world, &[0, 1], revoke("x")), Vec::new()];
        let proposal = arrivals[0][0].clone();
        let changed = ballot(&world, 1, &proposal, Decision::Reject, 0);
        arrivals[1] = vec![proposal, changed];
        arrivals.rotate_left(usize::from(!is_in_order));
        world.stop(0);
        plant(&world, &arrivals[0]);
        assert_eq!(plant(&world, &arrivals[1]), answer);
    }
}

#[test]
fn pending_minority_freezes_count_towards_the_thirty_days() {
    let world = World::new(4);
    world.set_omission(0, Some(Omission::Stops));
    let freeze_by = |voters: &[usize]| {
        let answer = plant(&world, &world.approved(2, voters, freeze("x", 3)).unwrap());
        world.wait(10 * DAY);
        // The pool forgets by the ledger's time.
        world.step(2).unwrap();
        world.submit(0, &Command::RecordState).unwrap();
        world.step(2).unwrap();
        answer
    };
    assert_eq!(
        [&[1, 2][..], &[1, 2], &[1, 2, 3], &[1, 2]].map(freeze_by),
        ["frozen", "granted", "frozen", "frozen"]
    );
}

/// With the host down, members 1 and 2 freeze `x`. Returns their approvals of a recorded freeze of `y`, signed later.
fn frozen_before_another(world: &World) -> [Command; 2] {
    let other = world.proposal(1, 1, freeze("y", 3)).unwrap();
    world.submit(1, &other).unwrap();
    world.settle();
    let first = signed(world, &[1, 2], freeze("x", 3));
    world.stop(0);
    assert_eq!(plant(world, &first), "frozen");
    [1, 2].map(|member| ballot(world, member, &other, Decision::Approve, 0))
}

#[test]
fn minority_freezes_from_an_outage_are_recorded_in_the_order_in_which_they_were_completed() {
    for outage in [10, 2 * DAY] {
        let world = World::new(4);
        for approval in frozen_before_another(&world) {
            assert!(world.submit(2, &approval).unwrap_err().is_kept());
        }
        world.wait(outage);
        world.start(0);
        world.gossip(2);
        world.wait(61);
        let _ = world.step(0);
        world.settle();
        assert_eq!(
            statuses(&world, 0, &freeze("x", 3)),
            [ProposalStatus::Passed],
            "{outage}"
        );
    }
}

#[test]
fn a_pending_freeze_goes_on_denying_if_the_host_records_a_later_one_first() {
    let world = World::new(4);
    let approvals = frozen_before_another(&world);
    world.start(0);
    world.wait(3);
    for approval in &approvals {
        world.submit(0, approval).unwrap();
    }
    world.settle();
    assert_eq!(world.answer(2, "x"), "frozen");
}

#[test]
fn ballots_that_are_submitted_before_their_proposal_count() {
    let world = World::new(3);
    let commands = signed(&world, &[0, 1], freeze("x", 3));
    world.stop(0);
    for command in commands.iter().rev() {
        assert!(world.submit(2, command).unwrap_err().is_kept());
    }
    assert_eq!(world.answer(2, "x"), "frozen");
}

/// Members 1 and 2 sign a stop as `althing stop` does. Returns their answers.
fn stop_at_two_replicas(world: &World, action: &Action) -> [&'static str; 2] {
    for member in [1, 2] {
        world.wait(1);
        let node = world.node(member).unwrap();
        let signed = sign_stop(world, &node, member, action);
        let _ = node.submit(&signed.unwrap());
        world.gossip(member);
    }
    [1, 2].map(|member| world.answer(member, "x"))
}

#[test]
fn a_host_that_states_another_time_does_not_prevent_a_stop() {
    let world = World::new(3);
    world.skew(0, -600);
    assert_eq!(
        world.node(1).unwrap().signing_time().unwrap_err().code(),
        "clock.skewed"
    );
    assert_eq!(stop_at_two_replicas(&world, &revoke("x")), ["revoked"; 2]);
}

#[test]
fn a_freeze_after_a_lift_denies_although_its_signers_clocks_are_behind_the_lift() {
    let world = World::new(3);
    world.pass_at(0, &[0, 1], freeze("x", 3));
    let target = FreezeTarget::Subject(model("x"));
    world.pass_at(0, &[0, 1], Action::LiftFreeze { target });
    world.settle();
    world.stop(0);
    world.skew(1, -50);
    world.skew(2, -50);
    assert_eq!(stop_at_two_replicas(&world, &freeze("x", 3)), ["frozen"; 2]);
}

#[test]
fn a_stop_from_a_clock_that_was_years_ahead_is_neither_joined_nor_listed() {
    let world = World::new(3);
    world.stop(0);
    world.skew(1, 3_000 * DAY);
    let misdated = world.proposal(1, 1, freeze("x", 3)).unwrap();
    assert!(world.submit(1, &misdated).unwrap_err().is_kept());
    let listed = world.node(1).unwrap().report().unwrap().pending_stops;
    assert_eq!(listed.len(), 1);
    world.skew(1, 0);
    let node = world.node(1).unwrap();
    let state = node.signing_state(world.clock(1)).unwrap();
    let plan = plan_stop(&node, &world.key(1, &state), &freeze("x", 3)).unwrap();
    assert!(plan.steps[0].vote.is_none());
    assert!(node.report().unwrap().pending_stops.is_empty());
}

#[test]
fn a_later_lift_ends_a_pending_freeze() {
    let world = World::new(3);
    let unrecorded = signed(&world, &[0, 1], freeze("x", 3));
    world.pass_at(0, &[0, 1], freeze("x", 3));
    let target = FreezeTarget::Subject(model("x"));
    world.pass_at(0, &[0, 1], Action::LiftFreeze { target });
    world.settle();
    world.stop(0);
    assert_eq!(plant(&world, &unrecorded), "granted");
}

#[test]
fn a_dismissed_stop_stays_dismissed_here_and_still_reaches_the_peers() {
    let world = World::new(3);
    let commands = signed(&world, &[0, 1], freeze("x", 3));
    world.stop(0);
    assert_eq!(plant(&world, &commands), "frozen");
    let node = world.node(2).unwrap();
    node.dismiss(&node.authorizer().unwrap().pending()[0])
        .unwrap();
    assert_eq!(plant(&world, &commands), "granted");
    assert_eq!(world.answer(1, "x"), "frozen");
}

#[test]
fn a_pooled_approval_lapses_with_its_key() {
    let world = World::new(3);
    let commands = signed(&world, &[0, 1], revoke("x"));
    world.set_omission(0, Some(Omission::Stops));
    plant(&world, &[commands[0].clone(), commands[2].clone()]);
    world.submit(0, &world.rotation(1).unwrap()).unwrap();
    world.step(2).unwrap();
    assert_eq!(plant(&world, &commands), "granted");
}

#[test]
fn an_approval_does_not_cover_a_twin_that_reaches_a_later_grant() {
    let world = World::new(3);
    stop(&world, 1, revoke("x"));
    world
        .submit(0, &world.proposal(0, 0, authorize("x")).unwrap())
        .unwrap();
    world
        .submit(0, &world.proposal(2, 0, revoke("x")).unwrap())
        .unwrap();
    assert_eq!(
        Plans::of(&world.node(0).unwrap()).unsigned_stops(world.ids[1]),
        []
    );
}

#[test]
fn a_clock_that_jumps_ahead_and_back_loses_no_pending_freeze() {
    let world = World::new(3);
    let commands = signed(&world, &[0, 1], freeze("x", 3));
    world.stop(0);
    plant(&world, &commands);
    world.skew(2, 40 * DAY);
    world.step(2).unwrap_err();
    world.skew(2, 0);
    assert_eq!(world.answer(2, "x"), "frozen");
}
