//! Stops without a host, and a host that comes back.

use althing::internal::side_files::{OUTBOX, PENDING_STOPS};
use althing::testing::actions::{authorize, freeze, revoke};
use althing::{Action, Command, Decision, ProposalStatus};
use althing_hosting::{Node, StopRequest, dropped_statements, sent};

use crate::world::{DAY, World, draft};
use althing::internal::plan::Wish;
use althing::ledger::signing::JournaledKey;
use althing::plan::Plan;
use althing_hosting::NodeError;
use althing_hosting::internal::Plans;

/// `althing stop`. Returns whether the statements were recorded.
pub fn stop(world: &World, member: usize, action: Action) -> bool {
    world.wait(1);
    let submitted = world.cli(member, |node| {
        let _ = node.sync();
        let commands = sign_stop(world, node, member, &action)?;
        node.submit(&commands)
    });
    submitted
        .inspect_err(|error| assert!(error.is_kept(), "{error}"))
        .is_ok()
}

pub fn signed(world: &World, voters: &[usize], action: Action) -> Vec<Command> {
    world.approved(0, voters, action).unwrap()
}

pub fn statuses(world: &World, member: usize, action: &Action) -> Vec<ProposalStatus> {
    let view = world.view(member);
    let votes = view.state.proposals.iter();
    votes
        .filter(|vote| vote.content.action == *action)
        .map(|vote| vote.status)
        .collect()
}

/// Has a peer hand `statements` to member 2, and returns that member's answer about `x`.
pub fn plant(world: &World, statements: &[Command]) -> &'static str {
    world.plant(2, "stops", serde_json::json!(statements));
    world.answer(2, "x")
}

#[test]
fn a_stop_that_is_neither_stored_nor_passed_on_fails_until_a_peer_has_it() {
    for (member, is_deciding) in [(0, true), (0, false), (1, true), (1, false)] {
        let world = World::new(3);
        if is_deciding {
            assert!(stop(&world, 2, revoke("x")));
            world.settle();
        }
        world.members().for_each(|member| world.stop(member));
        world.fill_disk(member, true);
        for file in [PENDING_STOPS, OUTBOX] {
            std::fs::create_dir(world.dir(member).join(format!("{}.tmp", file.name()))).unwrap();
        }
        let request = StopRequest::revoke("urn:model:x".parse().unwrap(), Default::default());
        let attempt = || {
            world.wait(1);
            let mut key = world.key(member, &world.view(member).state);
            world.cli(member, |node| node.stop(&mut key, &request))
        };

        // The second attempt has nothing left to sign.
        for _ in 0..2 {
            assert_eq!(attempt().unwrap_err().code(), "stop.undelivered");
        }

        world.start(2);
        assert_eq!(attempt().unwrap().is_stopped(), is_deciding);
        assert!(PENDING_STOPS.exists(world.dir(2)));
        assert_eq!(world.answer(2, "x") == "revoked", is_deciding);
    }
}

#[test]
fn a_freeze_denies_without_the_host_and_is_recorded_when_it_returns() {
    let world = World::with_addresses(4, 3);
    world.stop(0);
    assert!(!stop(&world, 1, freeze("x", 3)));
    world.gossip(3);
    assert_eq!(
        [1, 2, 3].map(|member| world.answer(member, "x")),
        ["granted"; 3]
    );
    assert!(!stop(&world, 2, freeze("x", 3)));
    assert_eq!(
        [1, 2, 3].map(|member| world.answer(member, "x")),
        ["frozen", "frozen", "granted"]
    );
    world.gossip(3);
    world.start(3);
    assert_eq!(world.answer(3, "x"), "frozen");
    assert_eq!(statuses(&world, 3, &freeze("x", 3)), []);

    world.start(0);
    world.settle();
    world.settle();
    for member in world.members() {
        assert_eq!(
            statuses(&world, member, &freeze("x", 3)),
            [ProposalStatus::Passed]
        );
        assert_eq!(world.answer(member, "x"), "frozen");
        assert_eq!(sent(world.dir(member)).unwrap(), []);
        assert!(dropped_statements(world.dir(member)).unwrap().is_empty());
    }
    world.wait(3 * DAY);
    world.settle();
    assert_eq!(world.answer(3, "x"), "granted");
}

#[test]
fn a_complete_stop_is_recorded_even_if_its_signers_are_gone() {
    let world = World::new(4);
    world.stop(0);
    for member in [1, 2] {
        stop(&world, member, freeze("x", 3));
    }
    for member in [1, 2] {
        world.stop(member);
    }
    world.start(0);
    world.settle();
    world.settle();
    assert_eq!(
        statuses(&world, 3, &freeze("x", 3)),
        [ProposalStatus::Passed]
    );
}

#[test]
fn split_identical_freezes_deny_and_are_joined_by_the_next_command() {
    let world = World::new(4);
    world.stop(0);
    for member in [1, 2] {
        world.cut_off(member, true);
        stop(&world, member, freeze("x", 3));
    }
    for member in [1, 2] {
        world.cut_off(member, false);
    }
    world.settle();
    assert_eq!(world.answer(3, "x"), "frozen");
    let sign = |member| {
        let mut key = world.key(member, &world.view(member).state);
        world
            .cli(member, |node| {
                let signed = Plans::of(node).approve_identical_stops(&mut key);
                assert!(signed.iter().all(|twin| twin.error.is_none()));
                Ok(signed)
            })
            .unwrap()
            .len()
    };
    // Member 3 has approved neither, and member 2 has nothing left to sign once one is complete.
    assert_eq!([3, 1, 2].map(sign), [0, 1, 0]);
    assert_eq!(
        [1, 2, 3].map(|member| world.answer(member, "x")),
        ["frozen"; 3]
    );

    world.start(0);
    world.settle();
    world.settle();
    let recorded = statuses(&world, 0, &freeze("x", 3));
    assert_eq!(
        recorded
            .iter()
            .filter(|it| **it == ProposalStatus::Passed)
            .count(),
        1
    );
    assert_eq!(world.answer(0, "x"), "frozen");
}

#[test]
fn a_ballot_kept_during_an_outage_counts_before_the_deadline() {
    for action in [revoke("x"), authorize("y")] {
        let world = World::new(3);
        let proposal = world.proposal(0, 0, action.clone()).unwrap();
        world.submit(0, &proposal).unwrap();
        let ballot = |member| {
            world
                .ballot(member, member, &proposal, Decision::Approve)
                .unwrap()
        };
        world.submit(0, &ballot(0)).unwrap();
        world.settle();
        world.stop(0);
        assert!(world.submit(1, &ballot(1)).unwrap_err().is_kept());
        world.wait(20 * DAY);
        world.start(0);
        for _ in 0..3 {
            world.settle();
        }
        for member in world.members() {
            assert_eq!(
                statuses(&world, member, &action),
                [ProposalStatus::Passed],
                "{action:?}"
            );
            assert!(world.step(member).unwrap().is_none());
        }
        assert_eq!(sent(world.dir(1)).unwrap(), []);
    }
}

#[test]
fn a_restored_host_writes_nothing_by_itself() {
    let world = World::new(3);
    let proposal = world.proposal(0, 0, revoke("x")).unwrap();
    world.submit(0, &proposal).unwrap();
    world.settle();
    world.wait(DAY - 3_600);
    world.settle();
    world.back_up(0);
    let head = world.view(0).head;
    for member in [1, 2] {
        let ballot = world
            .ballot(member, 0, &proposal, Decision::Approve)
            .unwrap();
        world.submit(0, &ballot).unwrap();
    }
    world.step(1).unwrap();
    world.cut_off(1, true);
    world.restore(0, true);
    // In the backup, the vote is still open and runs out.
    for _restart in 0..2 {
        world.wait(2 * 3_600);
        world.settle();
        let refused = world.cli(0, Node::record_deadlines).unwrap_err();
        assert_eq!(
            (refused.code(), world.view(0).head),
            ("host.starting", head)
        );
        world.start(0);
    }
    world.cut_off(1, false);
    world.settle();
    world.settle();
    for member in world.members() {
        assert_eq!(world.answer(member, "x"), "revoked");
        assert_eq!(world.view(member).head, world.view(1).head);
    }
}

#[test]
fn a_forged_or_foreign_stop_from_a_peer_denies_nothing() {
    let (world, other) = (World::new(3), World::new(4));
    assert_ne!(world.view(0).state.ledger, other.view(0).state.ledger);
    let genuine = signed(&world, &[0, 1], revoke("x"));
    let foreign = signed(&other, &[0, 1, 2], revoke("x"));
    let [proposal, first, Command::Vote(second)] = &genuine[..] else {
        panic!("expected a proposal and two ballots")
    };
    let mut forged = second.clone();
    forged.signature = crate::world::seeded_key(0)
        .sign_message(&second.statement.message())
        .unwrap();
    world.stop(0);
    assert_eq!(plant(&world, &foreign), "granted");
    assert_eq!(
        plant(&world, &[proposal.clone(), first.clone(), first.clone()]),
        "granted"
    );
    assert_eq!(plant(&world, &[Command::Vote(forged)]), "granted");
    assert_eq!(plant(&world, &genuine), "revoked");
}

#[test]
fn a_replayed_stop_does_not_end_a_later_grant() {
    for is_recorded in [true, false] {
        let world = World::new(3);
        let old = signed(&world, &[0, 1], revoke("x"));
        if is_recorded {
            world.node(0).unwrap().submit(&old).unwrap();
        } else {
            world.pass_at(0, &[0, 1], revoke("x"));
        }
        world.pass_at(0, &[0, 1], authorize("x"));
        world.settle();
        assert_eq!(plant(&world, &old), "granted");
        world.settle();
        assert_eq!(
            [0, 1, 2].map(|member| world.answer(member, "x")),
            ["granted"; 3]
        );
    }
}

#[test]
fn a_grant_from_a_peer_allows_nothing() {
    let world = World::new(3);
    let grant = signed(&world, &[0, 1, 2], authorize("y"));
    let before = world.answer(2, "y");
    plant(&world, &grant);
    world.settle();
    assert_eq!(world.answer(2, "y"), before);
    assert_eq!(statuses(&world, 0, &authorize("y")), []);
}

#[test]
fn a_flood_of_stops_crowds_out_no_other_members() {
    let world = World::new(3);
    let genuine = signed(&world, &[0, 2], revoke("x"));
    let flood = (0..110).flat_map(|number| signed(&world, &[1], revoke(&format!("m{number}"))));
    let flood: Vec<_> = flood.collect();
    world.stop(0);
    assert_eq!(plant(&world, &genuine[..2]), "granted");
    plant(&world, &flood);
    let node = world.node(2).unwrap();
    assert_eq!(
        node.signing_state(world.clock(2))
            .unwrap()
            .proposals
            .open()
            .count(),
        103
    );
    assert_eq!(plant(&world, &genuine[2..]), "revoked");
}

/// The plan with which a key's member joins or proposes a stop.
pub fn plan_stop(node: &Node, key: &JournaledKey, action: &Action) -> Result<Plan, NodeError> {
    let wish = Wish::JoinStop {
        draft: draft(action.clone()),
        reason: Default::default(),
    };
    node.prepare(Plans::of(node).member_of(key)?, &wish.into())
}

/// Signs that plan, and submits nothing.
pub fn sign_stop(
    world: &World,
    node: &Node,
    member: usize,
    action: &Action,
) -> Result<Vec<Command>, NodeError> {
    let mut key = world.key(member, &node.signing_state(node.ledger().now())?);
    let plan = plan_stop(node, &key, action)?;
    Plans::of(node).sign(&mut key, &plan)
}
