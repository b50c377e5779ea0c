//! What is sent and read when little or nothing is new.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::SeqCst;

use althing::internal::files;
use althing::internal::side_files::{CHECKPOINT, CONFIRMATIONS};
use althing::testing::actions::{authorize, freeze, revoke};
use althing::{Checkpoint, ProposalStatus};
use althing_hosting::internal::{EnforcementPoints, Replication, SyncOptions};
use serde_json::Value;

use crate::stops::{statuses, stop};
use crate::world::World;

/// A group of three whose host is down, and whose replicas have `count` complete stops.
fn outage(count: usize) -> World {
    let world = World::new(3);
    world.stop(0);
    add_stops(&world, 0..count);
    world
}

fn add_stops(world: &World, models: std::ops::Range<usize>) {
    let stops = models.flat_map(|model| {
        world
            .approved(1, &[1, 2], freeze(&model.to_string(), 3))
            .unwrap()
    });
    let stops = Vec::from_iter(stops);
    assert!(
        world
            .cli(1, |node| node.submit(&stops))
            .unwrap_err()
            .is_kept()
    );
}

#[test]
fn an_idle_replica_gets_two_signatures_until_another_member_has_signed() {
    let world = World::new(5);
    world.settle();
    world.pass_at(0, &[0, 1, 2, 3], authorize("y"));
    let sent_to = |member| {
        assert!(world.step(member).unwrap().is_none());
        world.signatures.load(SeqCst)
    };

    assert_eq!([2, 3, 1, 1].map(sent_to), [2, 2, 2, 2]);
    assert_eq!([4, 1, 1].map(sent_to), [2, 5, 2]);

    let stored = CHECKPOINT.read(world.dir(1)).unwrap().unwrap();
    let stored = Checkpoint::parse(stored.as_bytes()).unwrap();
    assert_eq!(stored.note().signatures().len(), 5);
}

#[test]
fn the_host_stores_cosignatures_at_a_majority_after_a_second_and_once_it_has_all() {
    let world = World::new(7);
    world.settle();
    world.pass_at(0, &[0, 1, 2, 3, 4, 5], authorize("y"));
    // Unlike `World::step`, this lets no time pass.
    let stored_after_step = |member| {
        assert!(world.node(member).unwrap().step().unwrap().is_none());
        let stored = althing_hosting::known_checkpoint(world.dir(0)).unwrap();
        stored.note().signatures().len()
    };

    assert_eq!([1, 2, 3, 4, 0].map(stored_after_step), [1, 1, 4, 4, 4]);
    world.wait(1);
    assert_eq!([0, 5, 6].map(stored_after_step), [5, 5, 7]);
}

#[test]
fn a_command_in_a_hurry_gets_the_enrolments_and_nothing_else_in_one_request() {
    for options in [SyncOptions::CHECK, SyncOptions::STOP] {
        let world = World::new(3);
        world.pass_at(0, &[0, 1], freeze("old", 3));
        world.settle();
        world.stop(2);
        for member in [0, 1] {
            EnforcementPoints::of(&world.node(member).unwrap())
                .confirm()
                .unwrap();
        }
        let stored_at = |member| {
            BTreeSet::from_iter(files::list(&CONFIRMATIONS.path(world.dir(member))).unwrap())
        };
        let mut enrolments = stored_at(0);
        enrolments.retain(|name| name.starts_with("00000000-"));
        assert_eq!((enrolments.len(), stored_at(0).len()), (2, 4));

        *world.wiretap.lock().unwrap() = Some(Vec::new());
        world
            .cli(2, |node| Replication::of(node).sync_with(options))
            .unwrap();
        assert_eq!(stored_at(2), enrolments);
        // One for each announced server, of which the member's own is down.
        assert_eq!(world.wiretap.lock().unwrap().take().unwrap().len(), 3);
    }
}

#[test]
fn a_command_brings_the_host_the_stop_that_a_peer_has_just_supplied() {
    let world = World::new(3);
    world.settle();
    world.stop(0);
    world.stop(2);
    add_stops(&world, 0..1);
    world.start(0);
    world.wait(10);
    assert!(statuses(&world, 0, &freeze("0", 3)).is_empty());

    world
        .cli(2, |node| Replication::of(node).sync_with(SyncOptions::STOP))
        .unwrap();
    assert_eq!(
        statuses(&world, 0, &freeze("0", 3)),
        [ProposalStatus::Passed]
    );
}

#[test]
fn a_command_uploads_all_of_its_own_stop_and_no_other() {
    let world = outage(4);
    assert!(!stop(&world, 2, revoke("x")));

    *world.wiretap.lock().unwrap() = Some(Vec::new());
    assert!(!stop(&world, 1, revoke("x")));

    let requests = world.wiretap.lock().unwrap().take().unwrap();
    let statements = requests.iter().map(|request| {
        let request: Value = serde_json::from_str(request).unwrap();
        request["parcel"]["stops"].as_array().unwrap().len()
    });
    assert_eq!(statements.max(), Some(3));
    assert_eq!(world.answer(2, "x"), "revoked");
}

#[test]
fn a_peer_that_missed_a_stop_gets_it_with_the_next() {
    let world = outage(1);
    world.stop(2);
    add_stops(&world, 1..2);
    world.start(2);
    add_stops(&world, 2..3);

    let authorizer = world.node(2).unwrap().authorizer().unwrap();
    assert_eq!(authorizer.pending().len(), 3);
}

#[test]
fn the_first_request_of_a_server_brings_a_returning_host_every_stop() {
    let world = outage(2);
    *world.wiretap.lock().unwrap() = Some(Vec::new());
    world.gossip(1);
    let requests = world.wiretap.lock().unwrap().take().unwrap();

    // The host counts the request as contact, even if no second one follows.
    world.start(0);
    let host = world.node(0).unwrap();
    let answered = requests.iter().find(|request| {
        let request = serde_json::from_str(request).unwrap();
        Replication::of(&host).exchange(&request).is_ok()
    });
    assert!(answered.is_some());
    assert_eq!(host.authorizer().unwrap().pending().len(), 2);
}

#[test]
fn a_relayed_confirmation_replaces_the_earlier_one() {
    let world = outage(1);
    let signer = world.ids[2].digest().to_string();
    let stored_at = |member| {
        let mut names = files::list(&CONFIRMATIONS.path(world.dir(member))).unwrap();
        names.retain(|name| name.contains(&signer));
        names
    };
    let confirm = || {
        let node = world.node(2).unwrap();
        EnforcementPoints::of(&node).confirm().unwrap();
    };
    confirm();
    world.start(0);
    world.wait(5);
    world.settle();
    let while_pending = stored_at(0);
    assert_eq!(while_pending, stored_at(2));

    world.cut_off(0, true);
    confirm();
    world.stop(2);
    world.cut_off(0, false);
    assert_eq!(stored_at(0), while_pending);
    world.gossip(1);

    assert_ne!(stored_at(0), while_pending);
    assert_eq!(stored_at(0).len(), while_pending.len());
    assert_eq!(stored_at(0), stored_at(2));
}

/// The bytes that this thread reads from files during `work`.
#[cfg(target_os = "linux")]
fn bytes_read(work: impl FnOnce()) -> u64 {
    let total = || -> u64 {
        let counters = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        counters.split_whitespace().nth(1).unwrap().parse().unwrap()
    };
    let before = total();
    work();
    total() - before
}

#[test]
#[cfg(target_os = "linux")]
fn idle_rounds_read_neither_the_pending_stops_nor_the_reports_again() {
    let [few, many] = [1, 8].map(|count| {
        let world = outage(count);
        let node = world.node(2).unwrap();
        let step = || drop(node.step().unwrap_err());
        let confirm = || EnforcementPoints::of(&node).confirm().unwrap();
        step();
        confirm();
        confirm();
        (bytes_read(step), bytes_read(confirm))
    });
    // A round reads its own notes about each stop, but one signature alone has over 2,000 bytes.
    let notes = 7 * 400;
    assert!(
        many.0 < 2 * few.0 && many.1 < few.1 + notes,
        "{few:?} {many:?}"
    );
}

#[test]
fn a_returning_host_is_not_given_the_stops_that_it_has_recorded() {
    let world = outage(4);
    let stops = Vec::from_iter(
        althing_hosting::sent(world.dir(1))
            .unwrap()
            .into_iter()
            .map(|sent| sent.command),
    );
    world.start(0);
    world.wait(5);
    world.submissions.store(0, SeqCst);
    *world.racing.lock().unwrap() = stops;

    world.step(2).unwrap();

    assert_eq!(world.submissions.load(SeqCst), 1);
    assert_eq!(world.view(2).state.proposals.passed_stops().count(), 4);
}
