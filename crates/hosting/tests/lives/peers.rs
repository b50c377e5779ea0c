//! What peers carry, whom they answer, and what a fleet gets.

use std::sync::atomic::Ordering::SeqCst;

use althing::Action;
use althing::testing::actions::{authorize, freeze, revoke};
use althing_hosting::internal::{Elections, Reason, Replication};
use serde_json::{Value, json};

use crate::network::{MachineUse, url};
use crate::stops::stop;
use crate::world::World;

/// What a member sends to its peers in one round.
fn requests(world: &World, member: usize) -> Vec<String> {
    *world.wiretap.lock().unwrap() = Some(Vec::new());
    world.gossip(member);
    world.wiretap.lock().unwrap().take().unwrap()
}

#[test]
fn an_address_that_its_member_has_not_signed_is_not_used() {
    let world = World::with_addresses(3, 2);
    let before = requests(&world, 1);
    let request: Value = serde_json::from_str(&before[0]).unwrap();
    let own = request["parcel"]["addresses"].to_string();
    let forged = own.replace(&world.ids[1].to_string(), &world.ids[2].to_string());
    assert_ne!(forged, own);
    let forged = serde_json::from_str(&forged.replace(&url(1), &url(2))).unwrap();
    world.plant(1, "addresses", forged);
    assert_eq!(requests(&world, 1).len(), before.len());
}

#[test]
fn an_election_without_a_majority_deposes_nobody() {
    let world = World::new(3);
    world.stand(1).unwrap();
    let candidacy = Elections::of(&world.node(1).unwrap()).candidacy().unwrap();
    world.plant(0, "elections", json!([candidacy]));
    assert!(world.node(0).unwrap().is_host());
}

#[test]
fn signed_entries_reach_a_member_through_a_peer() {
    let world = World::new(3);
    world.pass_at(0, &[0, 1], authorize("y"));
    world.step(1).unwrap();
    world.stop(0);
    world.gossip(2);
    assert_eq!(world.answer(2, "y"), "granted");
}

#[test]
fn a_stop_that_the_host_showed_to_one_member_without_signing_it_reaches_the_others() {
    let world = World::new(3);
    world.pass_at(0, &[0, 1], revoke("x"));
    // The entries arrive, and the checkpoint doesn't.
    world.lost_reply.store(3, SeqCst);
    world.step(1).unwrap_err();
    world.stop(0);
    world.gossip(2);
    assert!(world.view(2).head.seq < world.view(1).head.seq);
    assert_eq!(world.answer(2, "x"), "revoked");
}

#[test]
fn a_peer_request_is_valid_only_for_its_recipient_its_message_and_two_hours() {
    let world = World::with_addresses(3, 1);
    let request = requests(&world, 1).remove(0);
    let code = |to: usize, request: &str| {
        let reply = Replication::of(&world.node(to).unwrap())
            .exchange(&serde_json::from_str(request).unwrap());
        reply.map_or_else(|error| error.code().to_owned(), |_| "ok".to_owned())
    };
    assert_eq!(
        [0, 2].map(|to| code(to, &request)),
        ["ok", "peer.recipient"]
    );
    let altered = request.replace("\"is_diverged\":false", "\"is_diverged\":true");
    let misattributed = request.replace(&world.ids[1].to_string(), &world.ids[2].to_string());
    for forged in [altered, misattributed] {
        assert_eq!(code(0, &forged), Reason::NoMember.code());
    }
    world.wait(2 * 3_600 + 1);
    assert_eq!(code(0, &request), Reason::RequestClock.code());
}

#[test]
fn any_member_tells_a_former_host_of_the_election() {
    let closed = MachineUse::Closed;
    // Without `--url`, only those who have followed the first host know its address.
    for first in [MachineUse::Announced, MachineUse::Listening] {
        let world = World::with_usage(&[first, MachineUse::Listening, closed], &[]);
        world.cut_off(0, true);
        world.elect(1, &[2]);
        world.stop(1);
        world.cut_off(0, false);
        world.gossip(2);
        assert!(!world.node(0).unwrap().is_host(), "{first:?}");
    }
}

#[test]
fn the_winner_tells_the_former_host_with_its_next_step() {
    let world = World::new(3);
    world.cut_off(0, true);
    world.elect(1, &[2]);
    world.cut_off(0, false);
    world.step(1).unwrap();
    assert!(!world.node(0).unwrap().is_host());
}

#[test]
fn a_token_replica_gets_a_stop_once_it_is_complete() {
    let (world, fleet) = (World::with_fleet(3, &[1]), 3);
    world.stop(0);
    stop(&world, 1, freeze("x", 3));
    world.gossip(fleet);
    assert!(
        world
            .node(fleet)
            .unwrap()
            .report()
            .unwrap()
            .pending_stops
            .is_empty()
    );
    stop(&world, 2, freeze("x", 3));
    world.gossip(fleet);
    assert_eq!(world.answer(fleet, "x"), "frozen");
}

#[test]
fn a_token_replica_is_unavailable_once_its_member_is_removed() {
    let (world, fleet) = (World::with_fleet(4, &[1]), 4);
    world.pass_at(0, &[0, 2, 3], Action::RemoveNode { node: world.ids[1] });
    world.settle();
    assert_eq!(world.answer(fleet, "x"), "replica.removed");
}

#[test]
fn a_former_host_that_cannot_verify_the_election_warns_its_operator() {
    let world = World::new(3);
    world.stand(1).unwrap();
    // The winner's history drops this, but the old host no longer takes the candidate's first key.
    world.submit(0, &world.rotation_at(1, 0).unwrap()).unwrap();
    world.support(2, 1).unwrap();
    world.settle();
    let warning = world.step(0).unwrap().unwrap();
    assert!(warning.to_string().contains("althing join"), "{warning}");
    world.join(0, 1, false).unwrap();
    assert!(world.step(0).unwrap().is_none());
    assert_eq!(world.view(0).head, world.view(1).head);
}
