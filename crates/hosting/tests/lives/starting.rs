//! What a host that has just started waits for.

use althing::records::{Prediction, PredictionLog};
use althing::testing::actions::{authorize, model, revoke};
use althing::values::merkle::TreeRoot;
use althing::{Command, Decision, Digest, ProposalStatus};
use althing_hosting::Node;
use althing_hosting::internal::Replication;

use crate::network::MachineUse;
use crate::stops::sign_stop;
use crate::stops::statuses;
use crate::world::{DAY, World, draft};

fn anchor(world: &World, member: usize) -> Command {
    let view = world.view(0);
    let tree = TreeRoot {
        size: 1,
        root: Digest::of(b"record"),
    };
    let key = world.key(member, &view.state);
    let signed = key.anchor(
        "calls".parse().unwrap(),
        tree,
        &view.state,
        world.clock(member),
    );
    Command::AnchorRecords(signed.unwrap())
}

/// A host that is past its first seconds, and has not heard from its last replica.
fn restarted(world: World) -> World {
    world.settle();
    world.cut_off(world.all().end - 1, true);
    world.start(0);
    world.wait(3);
    world.settle();
    world
}

#[test]
fn every_write_waits_three_seconds_unless_there_are_no_replicas() {
    for (other, waits) in [(MachineUse::Closed, true), (MachineUse::Absent, false)] {
        let world = World::with_usage(&[MachineUse::Announced, other, other], &[]);
        let proposal = world.proposal(0, 0, authorize("y")).unwrap();
        world.start(0);
        let code = world
            .submit(0, &proposal)
            .err()
            .map(|error| error.code().to_owned());
        assert_eq!(code.as_deref(), waits.then_some("host.starting"));
        world.wait(3);
        world.submit(0, &proposal).unwrap();
    }
}

#[test]
fn anchors_from_anyone_wait_for_the_replicas_a_statement_the_operator_or_a_day() {
    let endings: [fn(&World); 4] = [
        |world| world.cut_off(2, false),
        |world| {
            drop(
                world
                    .submit(0, &world.proposal(0, 0, revoke("x")).unwrap())
                    .unwrap(),
            )
        },
        |world| world.cli(0, Node::confirm_time).unwrap(),
        |world| world.wait(DAY),
    ];
    for end_wait in endings {
        let world = restarted(World::new(3));
        let head = world.view(0).head;
        let own = anchor(&world, 0);
        assert_eq!(world.submit(0, &own).unwrap_err().code(), "host.starting");
        let beside_server = world.cli(0, |node| node.submit(std::slice::from_ref(&own)));
        assert_eq!(beside_server.unwrap_err().code(), "host.starting");
        assert!(world.submit(1, &anchor(&world, 1)).unwrap_err().is_kept());
        world.settle();
        assert_eq!(world.view(0).head, head);

        end_wait(&world);
        world.settle();
        world.submit(0, &own).unwrap();
        assert_eq!(world.view(0).state.records.len(), 2);
    }
}

#[test]
fn a_closing_host_records_its_last_anchor_only_after_its_next_start() {
    let world = World::new(3);
    world.settle();
    let last = anchor(&world, 0);
    let is_kept = Replication::of(&world.node(0).unwrap()).keep_for_next_start(&last);
    assert!(is_kept.unwrap());
    world.settle();
    assert_eq!(world.view(0).state.records.len(), 0);

    world.start(0);
    world.wait(3);
    world.settle();
    assert_eq!(world.view(0).state.records.len(), 1);
}

#[test]
fn a_program_keeps_one_anchor_while_the_host_is_away_and_sends_it_before_the_next() {
    let world = World::new(3);
    world.settle();
    let node = world.node(1).unwrap();
    let name = "ward".parse().unwrap();
    let record_and_anchor = || {
        let call = Prediction::new(model("x"), "1".parse().unwrap(), Digest::ZERO, "0.5".into());
        let mut log = PredictionLog::of(node.ledger()).unwrap();
        log.append(&[call], node.ledger()).unwrap();
        node.anchor_records(&name).unwrap();
    };
    let before = world.view(0).head.seq;

    world.cut_off(1, true);
    record_and_anchor();
    record_and_anchor();
    assert_eq!(
        node.verify_records(&name).unwrap_err().code(),
        "records.not-anchored"
    );

    world.cut_off(1, false);
    record_and_anchor();
    assert_eq!(world.view(0).head.seq, before + 2);
    assert_eq!(node.verify_records(&name).unwrap().completeness.anchored, 3);
}

#[test]
fn a_waiting_anchor_is_no_trouble_and_holds_up_no_later_statement() {
    let world = restarted(World::new(3));
    assert!(world.submit(1, &anchor(&world, 1)).unwrap_err().is_kept());
    assert!(world.node(1).unwrap().step().unwrap().is_none());

    world.cut_off(1, true);
    let proposal = world.proposal(1, 1, authorize("y")).unwrap();
    assert!(world.submit(1, &proposal).unwrap_err().is_kept());
    world.cut_off(1, false);
    world.settle();
    assert_eq!(world.view(0).state.proposals.open().count(), 1);
}

#[test]
fn a_replica_with_a_token_is_waited_for_too() {
    let founders = [
        MachineUse::Announced,
        MachineUse::Absent,
        MachineUse::Absent,
    ];
    let world = restarted(World::with_usage(&founders, &[0]));
    let own = anchor(&world, 0);
    assert_eq!(world.submit(0, &own).unwrap_err().code(), "host.starting");
    world.cut_off(3, false);
    world.step(3).unwrap();
    world.submit(0, &own).unwrap();
}

#[test]
fn a_stop_from_a_peer_denies_during_the_wait_and_is_recorded_after_it() {
    let world = restarted(World::new(3));
    let head = world.view(0).head;
    let commands = world.approved(0, &[0, 1], revoke("x")).unwrap();
    world.plant(0, "stops", serde_json::json!(commands));
    world.step(0).unwrap();
    assert_eq!(
        (world.answer(0, "x"), world.view(0).head),
        ("revoked", head)
    );
    world.cli(0, Node::confirm_time).unwrap();
    world.step(0).unwrap();
    assert_eq!(statuses(&world, 0, &revoke("x")), [ProposalStatus::Passed]);
}

/// The host is down an hour before a grant's deadline. It has three approvals, and two members keep an objection.
fn objected_during_outage() -> World {
    let world = World::with_addresses(5, 1);
    world.back_up(0);
    let proposal = world.proposal(0, 0, authorize("y")).unwrap();
    world.submit(0, &proposal).unwrap();
    let vote = |member, at, decision| {
        world.submit(at, &world.ballot(member, at, &proposal, decision).unwrap())
    };
    for member in 0..3 {
        vote(member, 0, Decision::Approve).unwrap();
    }
    world.wait(7 * DAY - 3_600);
    world.settle();
    world.stop(0);
    for member in [3, 4] {
        assert!(
            vote(member, member, Decision::Reject)
                .unwrap_err()
                .is_kept()
        );
    }
    world
}

#[test]
fn rejections_from_an_outage_have_a_minute_to_arrive() {
    for (delay, expected) in [(20, ProposalStatus::Rejected), (60, ProposalStatus::Passed)] {
        let world = objected_during_outage();
        world.wait(2 * 3_600);
        world.start(0);
        world.wait(5);
        for member in [1, 2, 0, 1] {
            let _ = world.step(member);
            world.gossip(member);
            assert_ne!(world.answer(member, "y"), "granted");
        }
        world.wait(delay);
        let _ = (world.step(1), world.step(0));
        world.gossip(3);
        world.gossip(4);
        world.settle();
        assert_eq!(statuses(&world, 1, &authorize("y")), [expected]);
    }
}

#[test]
fn rejections_count_if_the_deadline_passes_while_the_host_takes_no_writes() {
    let world = objected_during_outage();
    world.wait(3_600 - 60);
    world.start(0);
    // They arrive in the host's first seconds, and then it hears nothing more.
    world.gossip(3);
    world.gossip(4);
    world.wait(120);
    world.step(0).unwrap();
    world.settle();
    assert_eq!(
        statuses(&world, 1, &authorize("y")),
        [ProposalStatus::Rejected]
    );
}

#[test]
fn rejections_count_after_a_restore_from_before_the_vote_and_another_restart() {
    let world = objected_during_outage();
    world.wait(8 * DAY);
    world.restore_files(0, true);
    for _ in 0..2 {
        world.start(0);
        let _ = world.step(1);
        world.gossip(1);
        world.wait(5);
    }
    world.settle();
    world.settle();
    assert_eq!(
        statuses(&world, 1, &authorize("y")),
        [ProposalStatus::Rejected]
    );
}

#[test]
fn members_can_join_a_host_that_stands_for_re_election() {
    let world = World::with_usage(
        &[
            MachineUse::Announced,
            MachineUse::Absent,
            MachineUse::Absent,
        ],
        &[],
    );
    world.stand(0).unwrap();
    world.wait(60);
    world.join(1, 0, false).unwrap();
    world.set_usage(1, MachineUse::Closed);
    world.start(1);
    world.support(1, 0).unwrap();
    assert_eq!(world.view(0).state.term, 1);
}

#[test]
fn a_lone_server_keeps_a_stop_after_a_long_silence_and_records_it_once_its_clock_is_confirmed() {
    let world = World::with_usage(
        &[
            MachineUse::Announced,
            MachineUse::Absent,
            MachineUse::Absent,
        ],
        &[],
    );
    world.stop(0);
    world.wait(91 * DAY);
    let node = world.open(0).unwrap();
    let signed = sign_stop(&world, &node, 1, &revoke("x"));
    node.ledger().close();
    world.start(0);
    let server = world.node(0).unwrap();
    assert!(server.submit(&signed.unwrap()).unwrap_err().is_kept());
    world.wait(1);
    let signed = sign_stop(&world, &server, 2, &revoke("x"));
    assert!(server.submit(&signed.unwrap()).unwrap_err().is_kept());
    assert_eq!(
        (world.answer(0, "x"), statuses(&world, 0, &revoke("x"))),
        ("revoked", vec![])
    );
    world.cli(0, Node::confirm_time).unwrap();
    world.step(0).unwrap();
    assert_eq!(statuses(&world, 0, &revoke("x")), [ProposalStatus::Passed]);

    // The confirmation neither starts the guard of a host with replicas, nor covers a later silence.
    for (days, is_recorded) in [(2, true), (3_000, false)] {
        world.stop(0);
        world.wait(days * DAY);
        world.start(0);
        let (state, now) = (world.view(0).state.clone(), world.clock(0));
        let signed = world
            .key(1, &state)
            .propose(draft(authorize("y")), &state, now);
        let outcome = world.submit(0, &Command::Propose(signed.unwrap()));
        assert_eq!(outcome.is_ok(), is_recorded, "{days}");
    }
}
