//! The lists of used grants: how they travel, which are refused, and what they must never cost.

use std::collections::BTreeSet;

use althing::internal::files;
use althing::internal::side_files::USE_LISTS;
use althing::testing::actions::revoke;
use althing::{GrantId, LedgerId, Seconds, Statement};
use althing_hosting::internal::{
    EnforcementPoints, GroupUse, LocalUse, Replication, SyncOptions, UseList, UseLists,
};
use serde_json::{Value, json};
use uuid::Uuid;

use crate::world::{World, seeded_key};

const HOUR: i64 = 3_600;

fn grants(count: u128) -> BTreeSet<GrantId> {
    let ids = (0..count).map(Uuid::from_u128);
    ids.map(GrantId::from_uuid).collect()
}

/// Enrols every server.
fn enrolled(world: World) -> World {
    for member in world.members() {
        let node = world.node(member).unwrap();
        EnforcementPoints::of(&node).confirm().unwrap();
    }
    world.settle();
    world
}

fn share(world: &World, member: usize, count: u128) {
    let found = LocalUse {
        in_use: grants(count),
        ..LocalUse::default()
    };
    let node = world.node(member).unwrap();
    UseLists::of(&node).share(found).unwrap();
}

fn sync(world: &World, member: usize) {
    world.node(member).unwrap().sync().unwrap();
}

fn stored(world: &World, member: usize) -> Option<GroupUse> {
    UseLists::of(&world.node(member).unwrap()).load(&world.view(member).state)
}

/// The size of each member's list, as the machine `at` has them.
fn sizes(world: &World, at: usize) -> Vec<Option<usize>> {
    let lists = stored(world, at).map(|it| it.lists).unwrap_or_default();
    let list_of = |member| lists.iter().find(|list| list.member == world.ids[member]);
    let sizes = world.members().map(|it| Some(list_of(it)?.in_use.len()));
    sizes.collect()
}

fn is_known(world: &World, member: usize, at: usize) -> bool {
    let members = stored(world, at).unwrap().members(false, world.clock(at));
    members[&world.ids[member]]
}

/// The requests to peers that `work` makes.
fn requests(world: &World, work: impl FnOnce()) -> Vec<String> {
    *world.wiretap.lock().unwrap() = Some(Vec::new());
    work();
    world.wiretap.lock().unwrap().take().unwrap()
}

#[test]
fn a_host_that_shares_nothing_passes_the_lists_on_between_servers_without_an_address() {
    let world = enrolled(World::with_addresses(3, 1));
    share(&world, 1, 1);
    assert_eq!(sizes(&world, 0), [None; 3]);

    sync(&world, 1);
    sync(&world, 2);
    assert_eq!(sizes(&world, 2), [None, Some(1), None]);
    assert!(is_known(&world, 1, 2) && !is_known(&world, 0, 2));

    share(&world, 1, 2);
    sync(&world, 1);
    sync(&world, 2);
    assert_eq!(sizes(&world, 2), [None, Some(2), None]);
    assert_eq!(requests(&world, || sync(&world, 2)).len(), 1);
}

#[test]
fn full_lists_take_several_rounds_of_one_exchange() {
    let world = enrolled(World::with_addresses(9, 1));
    for member in 0..8 {
        share(&world, member, 500);
        sync(&world, member);
    }
    assert_eq!(requests(&world, || sync(&world, 8)).len(), 3);
    assert_eq!(sizes(&world, 8)[..8], [Some(500); 8]);
}

#[test]
fn an_unchanged_use_is_signed_once_an_hour_and_leaves_no_files_behind() {
    let world = enrolled(World::new(3));
    let mut dates = BTreeSet::new();
    for _ in 0..1_000 {
        share(&world, 1, 1);
        dates.insert(stored(&world, 1).unwrap().lists[0].at);
        world.wait(15);
    }
    assert_eq!(dates.len(), 5);
    let names = files::list(&USE_LISTS.path(world.dir(1))).unwrap();
    assert!(names.len() <= 2, "{names:?}");
}

#[test]
fn a_member_is_unknown_once_its_list_is_old_or_withdrawn() {
    let world = enrolled(World::new(3));
    share(&world, 1, 1);
    sync(&world, 0);
    assert!(is_known(&world, 1, 0));

    world.wait(4 * HOUR);
    assert!(!is_known(&world, 1, 0));
    assert_eq!(sizes(&world, 0), [None, Some(1), None]);

    share(&world, 1, 1);
    sync(&world, 0);
    assert!(is_known(&world, 1, 0));
    for member in world.members() {
        let node = world.node(member).unwrap();
        UseLists::of(&node).withdraw().unwrap();
    }
    sync(&world, 0);
    assert!(!is_known(&world, 1, 0));
    assert_eq!(sizes(&world, 0), [None, Some(0), None]);
}

#[test]
fn a_server_that_a_replica_with_a_token_follows_has_a_partial_list() {
    let world = enrolled(World::with_fleet(3, &[1]));
    for member in world.members() {
        share(&world, member, 1);
    }
    sync(&world, 0);
    assert_eq!([1, 2].map(|it| is_known(&world, it, 0)), [false, true]);

    sync(&world, 3);
    assert!(stored(&world, 3).is_none());
}

#[test]
fn a_stop_and_a_check_ask_for_no_list() {
    for options in [SyncOptions::CHECK, SyncOptions::STOP, SyncOptions::BRIEF] {
        let world = enrolled(World::new(3));
        world.stop(2);
        let sent = || {
            requests(&world, || {
                let synced = world.cli(2, |node| {
                    Replication::of(node).sync_with(options)?;
                    EnforcementPoints::of(node).confirm()
                });
                synced.unwrap();
            })
        };
        let without_lists = sent().len();
        share(&world, 0, 1);
        let sent = sent();
        assert_eq!(sent.len(), without_lists);
        assert!(sent.iter().all(|request| !request.contains("use_")));
        assert!(!USE_LISTS.exists(world.dir(2)));
    }
}

#[test]
fn a_bad_list_is_ignored_and_costs_neither_a_stop_nor_another_list() {
    let world = enrolled(World::new(3));
    let honest = UseList {
        at: world.clock(1),
        down: BTreeSet::new(),
        in_use: grants(1),
        installation: Uuid::from_u128(1),
        is_partial: false,
        ledger: world.view(1).state.ledger,
        member: world.ids[0],
    };
    let signed = |signer, change: &dyn Fn(&mut UseList)| {
        let mut list = honest.clone();
        change(&mut list);
        let signed = seeded_key(signer).sign(Statement::new(list).unwrap());
        serde_json::to_value(signed.unwrap()).unwrap()
    };
    let ahead = Seconds::new(3 * 3_600).unwrap();
    let mut edited = signed(0, &|_| {});
    edited["statement"]["in_use"] = json!([]);
    let bad = [
        signed(2, &|_| {}),
        signed(0, &|list| list.in_use = grants(501)),
        signed(0, &|list| list.at = list.at.saturating_add(ahead)),
        signed(0, &|list| list.ledger = LedgerId::of_founding("")),
        edited,
        json!({"signature": 7, "statement": []}),
        json!("x".repeat(200_000)),
        Value::Null,
    ];

    // Only member 2 has the stop, and the host is down.
    world.stop(0);
    world.stop(1);
    let stop = world.approved(2, &[2, 0], revoke("x")).unwrap();
    let kept = world.node(2).unwrap().submit(&stop).unwrap_err();
    assert!(kept.is_kept());
    share(&world, 2, 3);
    world.start(1);

    let planted = bad.into_iter().map(|list| ("use_lists", list));
    *world.planted.lock().unwrap() = planted.collect();
    world.node(1).unwrap().sync().unwrap_err();
    assert_eq!(world.answer(1, "x"), "revoked");
    assert_eq!(sizes(&world, 1), [None, None, Some(3)]);

    // The same route does deliver a list that is in order.
    share(&world, 2, 4);
    *world.planted.lock().unwrap() = vec![("use_lists", signed(0, &|_| {}))];
    world.node(1).unwrap().sync().unwrap_err();
    assert_eq!(sizes(&world, 1), [Some(1), None, Some(4)]);
}

#[test]
fn a_list_under_a_rotated_key_counts_no_more_until_it_is_signed_again() {
    let world = enrolled(World::new(3));
    share(&world, 1, 1);
    sync(&world, 0);
    let rotation = world.rotation(1).unwrap();
    world.node(1).unwrap().submit(&[rotation]).unwrap();
    world.settle();
    assert_eq!(sizes(&world, 0), [None; 3]);

    share(&world, 1, 1);
    sync(&world, 0);
    assert_eq!(sizes(&world, 0), [None, Some(1), None]);
}
