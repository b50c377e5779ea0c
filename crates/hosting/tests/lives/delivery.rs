//! Who has a stop's ballots, for members who sign on a machine without a server.

use std::sync::atomic::Ordering::SeqCst;

use althing::plan::Intent;
use althing::testing::actions::{authorize, revoke};
use althing::{Decision, ProposalStatus};
use althing_hosting::internal::{Original, Replication, SyncOptions};
use althing_hosting::{Node, NodeError, StopOutcome, StopRequest};

use crate::network::{MachineUse, Omission};
use crate::stops::statuses;
use crate::world::World;

const HOST: usize = 0;
const FIRST: usize = 1;
const DECIDING: usize = 2;

/// A host, a member with this `usage`, and a laptop.
fn group(usage: MachineUse) -> World {
    World::with_usage(
        &[MachineUse::Announced, usage, MachineUse::CommandLine],
        &[],
    )
}

fn sign(world: &World, member: usize, node: &Node) -> Result<StopOutcome, NodeError> {
    world.wait(1);
    let request = StopRequest::revoke("urn:model:x".parse().unwrap(), Default::default());
    node.stop(&mut world.key(member, &world.view(member).state), &request)
}

/// `althing stop`, with `at_question` between its sync and its signature.
fn stop_with(world: &World, member: usize, at_question: impl FnOnce()) -> StopOutcome {
    let outcome = world.cli(member, |node| {
        let _ = Replication::of(node).sync_with(SyncOptions::STOP);
        at_question();
        sign(world, member, node)
    });
    outcome.unwrap()
}

fn stop(world: &World, member: usize) -> StopOutcome {
    stop_with(world, member, || {})
}

#[track_caller]
fn assert_result(outcome: &StopOutcome, is_stopped: bool, is_delivered: bool) {
    assert_eq!(
        (outcome.is_stopped(), outcome.outlasts_program()),
        (is_stopped, is_delivered),
        "{outcome}"
    );
}

#[test]
fn a_deciding_ballot_that_no_server_has_is_undelivered_until_it_is_repeated() {
    let world = group(MachineUse::CommandLine);
    assert_result(&stop(&world, FIRST), false, true);

    let cut_off = stop_with(&world, DECIDING, || world.cut_off(DECIDING, true));
    assert_result(&cut_off, true, false);
    assert_eq!(cut_off.not_reached().len(), 2);
    assert_eq!(world.answer(DECIDING, "x"), "revoked");
    assert_result(&stop(&world, DECIDING), true, false);
    assert_eq!(world.answer(HOST, "x"), "granted");

    world.cut_off(DECIDING, false);
    assert_result(&stop(&world, DECIDING), true, true);
    assert_eq!(world.answer(HOST, "x"), "revoked");
}

#[test]
fn a_vote_that_is_repeated_takes_its_ballot_to_a_peer() {
    let world = group(MachineUse::Announced);
    world.stop(HOST);
    let (vote, _) = stop(&world, FIRST).votes().next().unwrap();
    world.gossip(DECIDING);
    let approve = || {
        world.wait(1);
        world.cli(DECIDING, |node| {
            let mut key = world.key(DECIDING, &world.view(DECIDING).state);
            let member = key.member(&world.view(DECIDING).state)?;
            let intent = Intent::vote(vote, Decision::Approve, Default::default());
            node.commit(&mut key, &node.prepare(member, &intent.unless_repeated())?)
        })
    };

    for (is_cut_off, at_peer) in [(true, "granted"), (false, "revoked")] {
        world.cut_off(DECIDING, is_cut_off);
        assert!(approve().unwrap().kept.is_some());
        assert_eq!(world.answer(FIRST, "x"), at_peer);
    }
}

#[test]
fn a_first_ballot_is_delivered_once_a_peer_has_it() {
    for (usage, expected) in [
        (MachineUse::CommandLine, false),
        (MachineUse::Announced, true),
    ] {
        let world = group(usage);
        world.stop(HOST);
        assert_result(&stop(&world, DECIDING), false, expected);
    }
}

#[test]
fn a_peer_that_answers_without_listing_the_ballot_has_not_acknowledged_it() {
    let world = group(MachineUse::Announced);
    world.stop(HOST);
    stop(&world, FIRST);

    let outcome = stop_with(&world, DECIDING, || world.repeats_reply.store(true, SeqCst));
    assert_result(&outcome, true, false);
    assert_eq!(world.answer(FIRST, "x"), "granted");
}

#[test]
fn a_host_that_accepts_the_ballot_without_recording_it_has_not_acknowledged_it() {
    let world = group(MachineUse::CommandLine);
    stop(&world, FIRST);
    world.lacks_exchange.store(true, SeqCst);
    world.set_omission(HOST, Some(Omission::BallotsOnStops));

    assert_result(&stop(&world, DECIDING), true, false);
    assert_eq!(world.answer(HOST, "x"), "granted");
}

#[test]
fn a_stop_that_only_a_follower_goes_on_sending_does_not_outlast_the_program() {
    let world = group(MachineUse::CommandLine);
    stop(&world, FIRST);
    let node = world.open(DECIDING).unwrap();
    let follower = node.follow().unwrap();
    world.cut_off(DECIDING, true);

    let followed = sign(&world, DECIDING, &node).unwrap();
    assert_result(&followed, true, false);
    drop(follower);
}

#[test]
fn a_server_in_the_directory_goes_on_sending_only_while_it_runs() {
    let world = group(MachineUse::CommandLine);
    stop(&world, FIRST);
    let server = world.open(DECIDING).unwrap();
    let lock = Replication::of(&server).mark_served().unwrap();

    let outcome = stop_with(&world, DECIDING, || world.cut_off(DECIDING, true));
    assert_result(&outcome, true, true);
    drop(lock);
    assert!(!stop(&world, DECIDING).outlasts_program());
}

#[test]
fn members_who_meet_at_the_only_peer_are_both_told_that_the_stop_has_passed() {
    let world = group(MachineUse::Announced);
    world.stop(HOST);
    assert_result(&stop(&world, FIRST), false, true);
    assert_result(&stop(&world, DECIDING), true, true);

    assert_result(&stop(&world, FIRST), true, true);
}

#[test]
fn a_host_without_the_exchange_gets_the_statements_one_by_one() {
    let world = group(MachineUse::CommandLine);
    stop(&world, FIRST);
    world.lacks_exchange.store(true, SeqCst);

    // The second reply is lost, so only the first can show that the host has the ballot.
    let outcome = stop_with(&world, DECIDING, || world.lost_reply.store(2, SeqCst));
    assert_result(&outcome, true, true);
    assert_eq!(
        statuses(&world, HOST, &revoke("x")),
        [ProposalStatus::Passed]
    );
}

#[test]
fn a_restored_host_does_not_vouch_for_an_earlier_stop_until_it_has_caught_up() {
    let world = group(MachineUse::Announced);
    stop(&world, FIRST);
    stop(&world, HOST);
    world.settle();
    world.back_up(HOST);
    world.pass_at(HOST, &[HOST, FIRST], authorize("x"));
    world.settle();
    world.stop(FIRST);
    world.restore_files(HOST, true);
    world.start_restored(HOST, Original::Gone);

    assert!(!stop(&world, HOST).is_stopped());
}
