//! An installation that can't hear of a stop says so, and one that can keeps its models running.

use std::fs;

use althing::testing::actions::{authorize, model, revoke};
use althing::{Action, GrantTerms, Seconds};
use althing_hosting::internal::{Original, Replication, mark_restored};
use serde_json::json;

use crate::stops::stop;
use crate::world::{DAY, World};

fn grant_with_limit(world: &World) {
    let mut terms = GrantTerms::unlimited(model("fresh"));
    terms.fresh_within = Some(Seconds::MINUTE);
    let voters = Vec::from_iter(world.members().skip(1));
    world.pass_at(0, &voters, Action::AuthorizeModel(terms));
    world.settle();
}

fn health(world: &World, machine: usize) -> &'static str {
    world
        .node(machine)
        .unwrap()
        .authorizer()
        .unwrap()
        .health()
        .state()
}

#[test]
fn a_host_is_stale_once_the_servers_that_it_cannot_hear_could_revoke() {
    // The members, how many have an address, and those who are down.
    for (size, addresses, down, expected) in [
        (3, 3, &[1][..], ("granted", "ok")),
        (3, 3, &[1, 2], ("host.silent", "isolated")),
        (4, 4, &[1, 2], ("granted", "ok")),
        (3, 2, &[1, 2], ("granted", "ok")),
        (3, 1, &[1, 2], ("granted", "ok")),
    ] {
        let world = World::with_addresses(size, addresses);
        grant_with_limit(&world);
        down.iter().for_each(|member| world.stop(*member));
        world.wait(61);
        world.start(0);
        world.settle();
        assert_eq!(
            (world.answer(0, "fresh"), health(&world, 0)),
            expected,
            "{size} {addresses} {down:?}"
        );
        assert_eq!(world.answer(0, "x"), "granted");
    }
}

#[test]
fn followers_are_as_stale_as_their_host_until_an_announced_installation_answers_or_withdraws() {
    let remedies: [fn(&World); 3] = [
        |world| world.start(1),
        |world| {
            world.cli(1, |node| node.sync()).unwrap();
        },
        |world| {
            let withdrawn = world.cli(1, |node| Replication::of(node).withdraw_address());
            withdrawn.unwrap();
        },
    ];
    for remedy in remedies {
        let world = World::with_fleet(3, &[0, 3]);
        let answers = || [0, 3, 4].map(|machine| world.answer(machine, "fresh"));
        grant_with_limit(&world);
        world.stop(1);
        world.stop(2);
        world.wait(61);
        world.settle();
        assert_eq!(answers(), ["host.silent"; 3]);

        remedy(&world);
        world.settle();
        assert_eq!(answers(), ["granted"; 3]);
    }
}

#[test]
fn a_cluster_node_that_is_down_still_hears_of_a_stop_from_the_peers() {
    let world = World::new(3);
    world.stop(2);
    fs::write(world.dir(2).join("cluster.toml"), "").unwrap();
    for member in [0, 1] {
        stop(&world, member, revoke("x"));
    }
    let answer = world.cli(2, |node| {
        node.sync()?;
        node.authorize(&"x".parse().unwrap(), &Default::default())
    });
    assert_eq!(answer.unwrap().reason(), "revoked");
}

#[test]
fn a_slow_clock_keeps_a_renewed_model_and_starts_no_new_one() {
    // Three of five approvals pass only at the deadline.
    for (voters, wait) in [(&[0, 1, 2, 3][..], 0), (&[0, 1, 2], 7 * DAY)] {
        let world = World::new(5);
        world.wait(200);
        world.skew(4, -75);
        world.pass_at(0, voters, world.renewal("x"));
        world.wait(wait);
        for member in [1, 0, 1, 0] {
            let _ = world.step(member);
        }
        assert_eq!(world.view(0).state.grants.iter().count(), 2);

        for _ in 0..30 {
            world.step(4).unwrap();
            assert_eq!(world.answer(4, "x"), "granted", "{voters:?}");
            world.wait(4);
        }
        world.pass_at(0, &[0, 1, 2, 3], authorize("y"));
        world.step(4).unwrap();
        assert_ne!(world.answer(4, "y"), "granted");
    }
}

#[test]
fn a_renewal_from_the_future_widens_nothing() {
    let world = World::new(3);
    let mut narrow = GrantTerms::unlimited(model("y"));
    narrow.scope.allow("environment", "test").unwrap();
    world.pass_at(0, &[0, 1], Action::AuthorizeModel(narrow));
    world.wait(200);
    world.skew(2, -75);
    world.pass_at(0, &[0, 1], world.renewal("y"));
    world.step(2).unwrap();
    assert_eq!(
        [0, 2].map(|member| world.answer(member, "y") == "granted"),
        [true, false]
    );
}

#[test]
fn a_move_disables_its_source_and_skips_the_wait_only_once() {
    let world = World::new(3);
    let keys = &world.machines[0].keys;
    let unplanned = mark_restored(
        world.dir(0),
        &world.view(0),
        keys,
        None,
        true,
        world.clock(0),
    );
    assert_eq!(unplanned.unwrap_err().code(), "restore.not-final");

    world.disable(0);
    assert_eq!(world.answer(0, "x"), "ledger.moved");
    assert!(world.try_pass_at(0, &[0, 1], authorize("y")).is_err());
    assert!(world.node(0).unwrap().checkpoint(None).is_err());
    assert_eq!(world.try_start(0).unwrap_err().code(), "ledger.moved");

    world.back_up(0);
    world.start_restored(0, Original::Moved);
    assert_eq!(world.answer(0, "x"), "granted");
    world.settle();
    world.pass_at(0, &[0, 1], revoke("x"));
    world.settle();

    for (loses_journal, original) in [(false, Original::Moved), (true, Original::Unknown)] {
        world.restore_files(0, loses_journal);
        world.start_restored(0, original);
        assert_eq!(world.answer(0, "x"), "restore.waiting");
    }
}

#[test]
fn a_restored_host_waits_for_no_removed_member_and_no_dead_token() {
    let expired = "2020-01-01T00:00:00.000000Z";
    for (tokens, expected) in [
        (json!([{"id": "token-4"}]), "restore.waiting"),
        (json!([{"id": "token-4", "expires_at": expired}]), "granted"),
        (json!([]), "granted"),
    ] {
        let world = World::with_fleet(4, &[0]);
        world.settle();
        world.back_up(0);
        world.stop(3);
        world.stop(4);
        world.pass_at(0, &[0, 1, 2], Action::RemoveNode { node: world.ids[3] });
        world.settle();

        world.restore_files(0, true);
        fs::write(
            world.dir(0).join("tokens.json"),
            json!({"tokens": tokens}).to_string(),
        )
        .unwrap();
        world.start_restored(0, Original::Unknown);
        world.settle();
        assert_eq!(world.answer(0, "x"), expected, "{tokens}");
    }
}

#[test]
fn a_restored_host_catches_up_although_its_old_key_was_destroyed() {
    let world = World::new(3);
    world.back_up(0);
    world.submit(0, &world.rotation(0).unwrap()).unwrap();
    world.settle();
    for name in ["first.pem", "first.pub.json"] {
        fs::remove_file(world.machines[0].keys.dir().join(name)).unwrap();
    }

    world.restore_files(0, false);
    world.start_restored(0, Original::Unknown);
    assert_eq!(world.answer(0, "x"), "restore.waiting");
    world.settle();
    world.settle();
    world.pass_at(0, &[0, 1], authorize("y"));
    world.settle();
    assert_eq!(world.answer(2, "y"), "granted");
}
