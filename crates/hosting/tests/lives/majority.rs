//! Members who say stop in different words, and the votes that they leave open.

use althing::internal::plan::Wish;
use althing::plan::Intent;
use althing::rules::action::FreezeTarget;
use althing::testing::actions::{freeze, model, revoke};
use althing::values::label::Prose;
use althing::{Action, Decision, ProposalId, Seconds};
use althing_hosting::internal::Plans;

use crate::signing::{approve, propose, stop};
use crate::world::World;

fn say(world: &World, member: usize, action: Action) -> ProposalId {
    let id = propose(world, member, action).unwrap().proposal();
    approve(world, member, id).unwrap();
    world.settle();
    id
}

fn freeze_and_lift(world: &World, days: u32) {
    let target = FreezeTarget::Subject(model("x"));
    world.pass_at(0, &[0, 1], freeze("x", days));
    world.pass_at(0, &[0, 1], Action::LiftFreeze { target });
    world.settle();
}

#[test]
fn another_members_revocation_is_offered_and_signed_only_if_it_is_accepted() {
    for is_host_down in [false, true] {
        let world = World::new(3);
        if is_host_down {
            world.stop(0);
        }
        stop(&world, 1, true);
        world.settle();

        let outcome = stop(&world, 2, false);
        let [other] = outcome.other_stops() else {
            panic!("{outcome:?}");
        };
        assert_eq!((&other.action, other.decides), (&revoke("x"), true));
        world.settle();
        assert_eq!(world.answer(2, "x"), "granted");

        approve(&world, 2, other.proposal).unwrap();
        assert_eq!(world.answer(2, "x"), "revoked");
        let pending = world.node(2).unwrap().report().unwrap().pending_stops;
        assert_eq!(pending.len(), usize::from(is_host_down), "{pending:?}");
    }
}

#[test]
fn no_leftover_vote_undoes_a_lift() {
    let world = World::new(3);
    let leftovers = [freeze("x", 3), revoke("x")].map(|action| say(&world, 1, action));
    freeze_and_lift(&world, 2);

    for leftover in leftovers {
        let intent = Intent::vote(leftover, Decision::Approve, Prose::default());
        let plan = world.node(2).unwrap().prepare(world.ids[2], &intent);
        assert_eq!(plan.unwrap_err().code(), "grant.contested");
    }
    for revokes in [true, false] {
        assert!(stop(&world, 2, revokes).other_stops().is_empty());
    }
    world.settle();
    assert_eq!(
        Plans::of(&world.node(1).unwrap()).unsigned_stops(world.ids[1]),
        []
    );
    assert_eq!(world.answer(0, "x"), "granted");

    assert!(stop(&world, 1, false).is_stopped());
}

#[test]
fn an_offer_is_not_signed_if_the_group_has_decided_while_it_was_shown() {
    let world = World::new(3);
    let proposal = say(&world, 1, revoke("x"));
    let node = world.node(2).unwrap();
    let wish = Wish::AcceptOffer {
        proposal,
        reason: Prose::default(),
    };
    let plan = node.prepare(world.ids[2], &wish.into()).unwrap();

    freeze_and_lift(&world, 3);
    let mut key = world.key(2, &world.view(2).state);
    assert_eq!(
        node.commit(&mut key, &plan).unwrap_err().code(),
        "grant.contested"
    );
}

#[test]
fn twins_add_up_again_right_after_a_lift() {
    let world = World::new(3);
    freeze_and_lift(&world, 3);
    say(&world, 1, freeze("x", 3));
    say(&world, 2, freeze("x", 3));
    assert_eq!(world.answer(0, "x"), "frozen");
}

#[test]
fn a_brief_freeze_does_not_spend_the_minority_freeze_of_a_member_who_revokes() {
    let world = World::new(5);
    let brief = Action::EmergencyFreeze {
        target: FreezeTarget::Subject(model("x")),
        duration_seconds: Seconds::MINUTE,
    };
    say(&world, 4, brief);
    stop(&world, 1, true);
    stop(&world, 1, false);
    world.settle();
    assert!(stop(&world, 2, false).is_stopped());
}

#[test]
fn a_freeze_is_not_listed_as_incomplete_beside_a_pending_freeze_of_everything() {
    let world = World::new(3);
    world.stop(0);
    let everything = Action::EmergencyFreeze {
        target: FreezeTarget::Everything,
        duration_seconds: Seconds::days(3),
    };
    let vote = say(&world, 1, everything);
    stop(&world, 2, false);
    approve(&world, 2, vote).unwrap();

    let pending = world.node(2).unwrap().report().unwrap().pending_stops;
    assert_eq!(
        Vec::from_iter(pending.iter().map(|stop| stop.proposal)),
        [vote]
    );
}
