//! An installation allows nothing after seven days out of touch, and goes on allowing as long as it is in touch.

use althing::Context;
use althing::internal::side_files::CONTACTS;

use crate::network::MachineUse;
use crate::world::{DAY, World};

const GRANTED: &str = "granted";
const CUT_OFF: &str = "host.silent";

/// Lets days pass, on each of which the running servers do their background work.
fn pass_days(world: &World, days: i64) {
    for _ in 0..days {
        world.wait(DAY);
        world.settle();
    }
}

fn has_end_date(world: &World, machine: usize) -> bool {
    let authorizer = world.node(machine).unwrap().authorizer().unwrap();
    authorizer.health().allows_until().is_some()
}

#[test]
fn a_dead_host_stops_no_model_while_a_majority_of_servers_reach_each_other() {
    // Machine 3 has a token and follows the host, 4 follows a member, and 5 follows 4.
    let world = World::with_fleet(3, &[0, 1, 4]);
    world.stop(0);
    pass_days(&world, 1);
    let dates = [1, 2, 3, 4, 5].map(|machine| has_end_date(&world, machine));
    assert_eq!(dates, [false, false, true, false, false]);

    pass_days(&world, 29);
    let answers = || [1, 3, 4, 5].map(|machine| world.answer(machine, "x"));
    assert_eq!(answers(), [GRANTED, CUT_OFF, GRANTED, GRANTED]);

    world.stop(2);
    pass_days(&world, 6);
    assert_eq!(answers(), [GRANTED, CUT_OFF, GRANTED, GRANTED]);
    world.start(1);
    pass_days(&world, 2);
    assert_eq!(answers(), [CUT_OFF; 4]);

    world.start(0);
    world.settle();
    assert_eq!(answers(), [GRANTED; 4]);
}

#[test]
fn a_host_and_its_followers_are_cut_off_from_servers_that_could_revoke() {
    for (addresses, expected) in [(1, GRANTED), (3, CUT_OFF)] {
        let mut usages = vec![MachineUse::Announced; addresses];
        usages.resize(3, MachineUse::Closed);
        let world = World::with_usage(&usages, &[0]);
        let answers = || [0, 3].map(|machine| world.answer(machine, "x"));
        world.settle();
        world.stop(1);
        world.stop(2);
        pass_days(&world, 6);
        assert_eq!(answers(), [GRANTED; 2]);
        pass_days(&world, 2);
        assert_eq!(answers(), [expected; 2]);
    }
}

#[test]
fn a_node_that_was_off_for_a_month_gets_in_touch_before_it_answers() {
    for (is_reachable, expected) in [(true, Ok(true)), (false, Err(CUT_OFF))] {
        let world = World::with_addresses(3, 1);
        world.stop(1);
        pass_days(&world, 30);
        world.cut_off(1, !is_reachable);

        let laptop = world.open(1).unwrap();
        assert!(laptop.authorizer().unwrap().is_cut_off());
        let answer = laptop.authorize(&"x".parse().unwrap(), &Context::default());
        match answer {
            Ok(answer) => assert_eq!(Ok(answer.is_allowed()), expected),
            Err(error) => assert_eq!(Err(error.code()), expected),
        }
    }
}

#[test]
fn a_slow_or_fast_clock_stops_no_model_while_the_host_answers() {
    for skew in [-120, 8 * DAY] {
        let world = World::with_addresses(3, 1);
        // On a slow clock, a grant that is seconds old would not be valid yet.
        world.wait(DAY);
        world.skew(1, skew);
        for _ in 0..3 {
            world.settle();
            assert_eq!(world.answer(1, "x"), GRANTED, "{skew}");
            assert!(!has_end_date(&world, 1));
            world.wait(10 * DAY);
        }
    }
}

#[test]
fn the_count_restarts_without_a_stored_time_and_with_one_in_the_future() {
    let lose_times: fn(&World) = |world| {
        world.wait(30 * DAY);
        CONTACTS.remove(world.dir(1)).unwrap();
    };
    let correct_clock: fn(&World) = |world| {
        world.skew(1, 300 * DAY);
        world.settle();
        world.skew(1, 0);
    };
    for event in [lose_times, correct_clock] {
        let world = World::with_addresses(3, 1);
        event(&world);
        world.cut_off(1, true);
        world.start(1);
        assert_eq!(world.answer(1, "x"), GRANTED);
        pass_days(&world, 6);
        world.start(1);
        assert_eq!(world.answer(1, "x"), GRANTED);
        pass_days(&world, 2);
        assert_eq!(world.answer(1, "x"), CUT_OFF);
    }
}

#[test]
fn a_host_whose_clock_is_corrected_counts_from_then() {
    let world = World::new(3);
    world.skew(0, 3_000);
    world.gossip(0);
    world.stop(1);
    world.stop(2);
    world.skew(0, 0);
    world.gossip(0);
    pass_days(&world, 6);
    assert_eq!(world.answer(0, "x"), GRANTED);
    pass_days(&world, 2);
    assert_eq!(world.answer(0, "x"), CUT_OFF);
}
