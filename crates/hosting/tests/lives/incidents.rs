//! Routine operations that must not leave a revoked model running.

use std::fs;
use std::sync::atomic::Ordering::SeqCst;
use std::thread;

use althing::authorization::{Fault, Installation};
use althing::testing::actions::{authorize, freeze, model, revoke};
use althing::values::time::Seconds;
use althing::{Action, Command, Decision, GrantTerms};
use althing_hosting::internal::Elections;
use althing_hosting::{Node, dropped_statements, followed_host, known_checkpoint, sent};

use crate::network::{MachineUse, url};
use crate::world::{DAY, Layout, World, copy_dir, draft};

#[track_caller]
fn assert_everyone(world: &World, model: &str, expected: &str) {
    for member in world
        .members()
        .filter(|member| world.node(*member).is_some())
    {
        assert_eq!(world.answer(member, model), expected, "member {member}");
        assert!(!world.dir(member).join("evidence.json").exists());
    }
}

fn notices(world: &World, member: usize) -> String {
    let dropped = dropped_statements(world.dir(member)).unwrap();
    dropped
        .iter()
        .map(|dropped| dropped.describe(&world.view(member).state) + "\n")
        .collect()
}

#[test]
fn an_abandoned_election_stops_cosigning_but_not_following() {
    let world = World::new(5);
    world.stand(1).unwrap();
    world.support(2, 1).unwrap();
    world.pass_at(0, &[0, 3, 4], revoke("x"));
    for member in [1, 2] {
        assert_eq!(world.step(member).unwrap().unwrap().code(), "host.promised");
        assert_eq!(world.answer(member, "x"), "revoked");
    }
    // The host's extra entries don't defeat the election, and the winner records the revocation again.
    world.support(3, 1).unwrap();
    world.settle();
    assert_eq!(world.view(0).state.term, 1);
    assert_eq!(followed_host(world.dir(4)).unwrap(), Some(url(1)));
    assert_everyone(&world, "x", "revoked");
}

#[test]
fn a_failover_resends_a_dropped_freeze_and_names_a_dropped_grant() {
    let world = World::new(5);
    world.pass_at(0, &[0, 4], freeze("x", 3));
    world.pass_at(0, &[4, 0, 1, 2], authorize("y"));
    world.step(4).unwrap();
    world.stop(0);
    let undelivered = world.proposal(4, 4, authorize("z")).unwrap();
    assert_eq!(
        world.submit(4, &undelivered).unwrap_err().code(),
        "host.kept"
    );
    world.elect(1, &[2, 3]);
    world.fill_disk(1, true);
    world.join(4, 1, false).unwrap();
    assert_eq!(
        (world.answer(1, "x"), world.answer(4, "x")),
        ("frozen", "frozen")
    );
    // The new host can't write, so the freeze is pending there.
    assert_eq!(world.view(1).state.proposals.iter().count(), 1);
    assert!(world.dir(4).join("ledger-of-term-0").is_dir());
    world.fill_disk(1, false);
    world.settle();
    assert_everyone(&world, "x", "frozen");
    assert_eq!(world.view(1).state.proposals.iter().count(), 2);
    for name in ["y", "z"] {
        assert!(
            notices(&world, 4).contains(&format!("urn:model:{name}) was lost")),
            "{}",
            notices(&world, 4)
        );
    }
    assert_eq!(world.cli(4, Node::dismiss_lost).unwrap(), 6);
    assert_eq!(notices(&world, 4), "");
}

#[test]
fn a_kept_grant_proposal_is_not_opened_after_a_revocation() {
    let world = World::new(3);
    world.cut_off(2, true);
    world
        .submit(2, &world.proposal(2, 2, authorize("x")).unwrap())
        .unwrap_err();
    world.pass_at(0, &[0, 1], revoke("x"));
    world.cut_off(2, false);
    world.settle();
    assert_eq!(world.view(0).state.proposals.open().count(), 0);
    assert!(notices(&world, 2).contains("could undo a later decision"));
}

#[test]
fn a_crash_at_any_stage_of_the_switch_leaves_a_whole_history() {
    for stage in ["staged", "verified", "between two renames"] {
        let world = World::new(5);
        world.pass_at(0, &[0, 4], freeze("x", 3));
        world.step(4).unwrap();
        world.stop(0);
        world.elect(1, &[2, 3]);
        world.stop(4);
        let dir = world.dir(4);
        if stage == "staged" {
            copy_dir(world.dir(1), &dir.join("next"));
        } else {
            Installation::at(dir)
                .keep_dropped(&world.view(4).state, &world.view(1).state)
                .unwrap();
            copy_dir(&world.dir(1).join("ledger"), &dir.join("ledger-next"));
        }
        if stage == "between two renames" {
            fs::rename(dir.join("ledger"), dir.join("ledger-of-term-0")).unwrap();
        }
        // Without a connection, this can only recover from what is on disk.
        world.cut_off(4, true);
        world.cli(4, Node::sync).unwrap_err();
        world.cut_off(4, false);
        world.start(4);
        assert_eq!(world.answer(4, "x"), "frozen", "{stage}");
        world.join(4, 1, false).unwrap();
        assert_eq!(
            (world.view(4).head, world.answer(4, "x")),
            (world.view(1).head, "frozen"),
            "{stage}"
        );
        assert!(!dir.join("next").exists() && !dir.join("ledger-next").exists());
    }
}

#[test]
fn a_restored_host_gets_its_entries_back_before_it_writes() {
    for loses_journal in [false, true] {
        let world = World::new(3);
        world.back_up(0);
        world.pass_at(0, &[1, 2], revoke("x"));
        world.step(1).unwrap();
        world.submit(0, &world.rotation(0).unwrap()).unwrap();
        world.step(1).unwrap();
        world.restore(0, loses_journal);
        let proposal = world.proposal(2, 0, authorize("y")).unwrap();
        let expected = if loses_journal {
            ("host.starting", "granted")
        } else {
            ("host.behind", "host.behind")
        };
        assert_eq!(
            (
                world.submit(0, &proposal).unwrap_err().code(),
                world.answer(0, "x")
            ),
            expected
        );
        world.settle();
        world.submit(0, &proposal).unwrap();
        world.settle();
        assert_everyone(&world, "x", "revoked");
        assert_eq!(world.view(1).head, world.view(0).head);
    }
}

#[test]
fn a_restored_host_that_writes_causes_a_fork_from_which_the_group_can_recover() {
    let world = World::new(3);
    world.pass_at(0, &[0, 1], authorize("y"));
    world.back_up(0);
    world.pass_at(0, &[1, 2], revoke("x"));
    world.step(1).unwrap();
    world.restore(0, true);
    world.wait(10);
    world
        .submit(0, &world.proposal(0, 0, authorize("z")).unwrap())
        .unwrap();
    assert!(
        world
            .step(1)
            .unwrap_err()
            .to_string()
            .contains("--discard-history")
    );
    world.start(1);
    assert_eq!(
        (world.answer(0, "y"), world.answer(1, "y")),
        ("host.behind", "host.two-histories")
    );
    fs::remove_file(world.dir(1).join("evidence.json")).unwrap();
    world.join(1, 0, true).unwrap();
    world
        .cli(0, |node| Elections::of(node).resume_hosting())
        .unwrap();
    world.settle();
    assert_everyone(&world, "x", "revoked");
    assert_everyone(&world, "y", "granted");
}

#[test]
fn members_that_discarded_their_history_can_still_elect_a_host() {
    let world = World::new(3);
    world.back_up(0);
    world.pass_at(0, &[1, 2], revoke("x"));
    world.settle();
    world.restore(0, true);
    world.wait(10);
    let proposal = world.proposal(0, 0, authorize("z")).unwrap();
    world.submit(0, &proposal).unwrap();
    for member in [1, 2] {
        world.step(member).unwrap_err();
    }
    // After this, the host can't resume.
    world.stand(0).unwrap();
    assert_eq!(world.support(1, 0).unwrap_err().code(), "already-signed");
    for member in [1, 2] {
        world.join(member, 0, true).unwrap();
    }
    world.settle();
    world.elect(1, &[2]);
    world.settle();
    world.settle();
    assert_eq!(world.view(2).state.host.node, world.ids[1]);
    assert_eq!(
        [0, 1, 2].map(|member| world.answer(member, "x")),
        ["revoked"; 3]
    );
}

#[test]
fn a_host_restored_to_before_its_key_rotation_knows_that_it_is_behind() {
    let world = World::new(3);
    world.back_up(0);
    world.submit(0, &world.rotation(0).unwrap()).unwrap();
    world.pass_at(0, &[1, 2], revoke("x"));
    world.settle();
    world.restore(0, false);
    assert_eq!(world.answer(0, "x"), "host.behind");
    let refused = world
        .cli(0, |node| Elections::of(node).resume_hosting())
        .unwrap_err();
    assert_eq!(refused.code(), "host.behind");
    world.settle();
    assert_everyone(&world, "x", "revoked");
}

#[test]
fn a_host_whose_journal_outlived_its_entries_is_told_to_fail_over() {
    let world = World::new(3);
    world.back_up(0);
    world.pass_at(0, &[0, 1], authorize("y"));
    world.node(0).unwrap().checkpoint(None).unwrap();
    world.restore(0, false);
    assert_eq!(world.answer(0, "x"), "host.behind");
    let refused = world
        .cli(0, |node| Elections::of(node).resume_hosting())
        .unwrap_err();
    assert_eq!(refused.code(), "already-signed");
    let health = world
        .node(0)
        .unwrap()
        .ledger()
        .authorizer()
        .unwrap()
        .health();
    let hint = health.problem().unwrap().hint();
    assert!(hint.contains("`althing host stand`"), "{hint}");
    world.elect(1, &[2]);
    world.settle();
    world.settle();
    assert_everyone(&world, "x", "granted");
}

#[test]
fn a_host_that_fetched_its_ledger_from_a_member_resumes_hosting() {
    let world = World::new(3);
    // Another machine with the host's key stays a replica, and doesn't vouch for itself.
    world.machines[2]
        .keys
        .import("host", &crate::world::seeded_key(0), None)
        .unwrap();
    world.start(2);
    world.wait(300);
    world.join(2, 1, false).unwrap();
    world.step(2).unwrap();
    let second = world.node(2).unwrap();
    assert!(!second.is_host());
    assert!(
        second
            .ledger()
            .authorizer()
            .unwrap()
            .health()
            .host_age()
            .unwrap()
            .get()
            >= 300
    );

    world.stop(0);
    fs::remove_dir_all(world.dir(0)).unwrap();
    world.join(0, 1, false).unwrap();
    world.start(0);
    world.settle();
    world.pass_at(1, &[1, 2], revoke("x"));
    world.settle();
    assert_everyone(&world, "x", "revoked");
}

#[test]
fn a_rotation_that_another_process_delivered_first_is_reported_as_recorded() {
    let world = World::new(3);
    world.settle();
    let rotation = world.rotation(1).unwrap();
    let recorded = world.submit(0, &rotation).unwrap();
    assert_eq!(recorded.len(), 1);
    assert_eq!(world.submit(1, &rotation).unwrap(), recorded);
}

#[test]
fn running_servers_pick_up_rotated_keys() {
    let world = World::new(3);
    world.settle();
    for member in [1, 0] {
        world
            .submit(member, &world.rotation(member).unwrap())
            .unwrap();
    }
    world.pass_at(0, &[0, 2], revoke("x"));
    world.settle();
    assert_everyone(&world, "x", "revoked");
    assert_eq!(
        known_checkpoint(world.dir(1))
            .unwrap()
            .note()
            .signatures()
            .len(),
        3
    );
}

#[test]
fn a_member_that_cannot_open_its_journal_keeps_following() {
    let world = World::new(3);
    let journal = world.machines[1].keys.dir().join("journal");
    fs::remove_dir_all(&journal).unwrap();
    fs::write(journal, "").unwrap();
    world.pass_at(0, &[0, 2], revoke("x"));
    assert!(world.step(1).unwrap().is_some());
    assert_eq!(world.answer(1, "x"), "revoked");
}

#[test]
fn a_full_disk_loses_no_vote_and_hides_no_revocation() {
    let world = World::new(3);
    let proposal = world.proposal(1, 1, revoke("x")).unwrap();
    world.submit(1, &proposal).unwrap();
    world
        .submit(
            0,
            &world.ballot(0, 0, &proposal, Decision::Approve).unwrap(),
        )
        .unwrap();
    world.fill_disk(0, true);
    world.cut_off(2, true);
    let ballot = world.ballot(1, 1, &proposal, Decision::Approve).unwrap();
    assert_eq!(world.submit(1, &ballot).unwrap_err().code(), "host.kept");
    world.fill_disk(0, false);
    world.fill_disk(2, true);
    for member in [1, 0] {
        world.step(member).unwrap();
    }
    world.cut_off(2, false);
    world.step(2).unwrap_err();
    assert_eq!(
        (world.answer(0, "x"), world.answer(2, "x")),
        ("revoked", "replica.cannot-store")
    );
    // A peer's statements need no room in the ledger.
    world.gossip(2);
    assert_eq!(world.answer(2, "x"), "revoked");
    assert_eq!(sent(world.dir(1)).unwrap(), []);
    world.fill_disk(2, false);
    world.settle();
    assert_everyone(&world, "x", "revoked");
}

#[test]
fn a_skewed_member_follows_but_signs_nothing() {
    for skew in [90, -90, 30 * DAY, -DAY] {
        let world = World::new(3);
        world.skew(1, skew);
        world.pass_at(0, &[0, 2], freeze("x", 3));
        assert!(world.step(1).unwrap().is_some());
        assert_ne!(world.answer(1, "x"), "granted", "{skew}");
        assert_eq!(
            known_checkpoint(world.dir(0))
                .unwrap()
                .note()
                .signatures()
                .len(),
            1
        );
        assert_eq!(
            world.proposal(1, 1, revoke("x")).unwrap_err().code(),
            "clock.skewed"
        );
        world.skew(1, 0);
        assert!(world.step(1).unwrap().is_none());
        assert!(!Installation::at(world.dir(1)).has(Fault::ClockSkew));
    }
}

#[test]
fn a_host_whose_clock_jumped_records_nothing() {
    let world = World::new(3);
    world.pass_at(0, &[0, 1], freeze("x", 3));
    world.pass_at(0, &[0], authorize("open"));
    let (head, proposal) = (
        world.view(0).head,
        world.proposal(1, 0, authorize("y")).unwrap(),
    );
    world.skew(0, 30 * DAY);
    for _restart in 0..2 {
        world.start(0);
        world.settle();
        assert_eq!(
            world.submit(0, &proposal).unwrap_err().code(),
            "clock.unconfirmed"
        );
        assert_everyone(&world, "x", "frozen");
    }
    assert_eq!(world.view(0).head, head);
    world.skew(0, 0);
    world.settle();
    assert!(world.step(1).unwrap().is_none());
    world.submit(0, &proposal).unwrap();
}

#[test]
fn a_token_replica_confirms_the_clock_of_a_host_on_whose_machine_all_members_sign() {
    let world = World::of(&Layout {
        founders: vec![
            MachineUse::Announced,
            MachineUse::Absent,
            MachineUse::Absent,
        ],
        has_newcomer: false,
        fleet: vec![0],
        models: &["x"],
    });
    let (fleet, head) = (3, world.view(0).head);
    let submit = || world.submit(0, &world.proposal(1, 0, authorize("y"))?);
    world.skew(0, 30 * DAY);
    world.start(0);
    world.gossip(fleet);
    assert_eq!(submit().unwrap_err().code(), "clock.unconfirmed");
    assert_eq!(world.view(0).head, head);
    // The month has really passed.
    world.skew(0, 0);
    world.wait(30 * DAY + 10);
    assert_eq!(submit().unwrap_err().code(), "clock.unconfirmed");
    world.gossip(fleet);
    submit().unwrap();
}

#[test]
fn after_a_hundred_quiet_days_any_confirmation_of_the_clock_lets_the_host_write() {
    for by in ["cosignature", "statement", "operator"] {
        let world = World::new(3);
        world.wait(100 * DAY);
        world.start(0);
        assert_eq!(world.step(0).unwrap_err().code(), "clock.unconfirmed");
        world.wait(10);
        match by {
            "cosignature" => drop(world.step(1).unwrap()),
            "statement" => drop(
                world
                    .submit(0, &world.proposal(2, 2, authorize("y")).unwrap())
                    .unwrap(),
            ),
            _ => world.cli(0, Node::confirm_time).unwrap(),
        }
        world.pass_at(0, &[0, 1], freeze("x", 1));
        assert_eq!(world.answer(0, "x"), "frozen", "{by}");
    }
}

#[test]
fn a_healthy_host_meets_every_freshness_limit() {
    let world = World::new(3);
    let terms = GrantTerms {
        fresh_within: Seconds::new(5),
        ..GrantTerms::unlimited(model("y"))
    };
    world.pass_at(0, &[0, 1], Action::AuthorizeModel(terms));
    for _ in 0..20 {
        world.step(1).unwrap();
        world.wait(3);
        assert_eq!(world.answer(1, "y"), "granted");
    }
    world.wait(3);
    assert_eq!(world.answer(1, "y"), "host.silent");
}

#[test]
fn concurrent_checkpoint_requests_succeed_while_the_ledger_grows() {
    let world = World::new(3);
    let (host, is_done) = (
        world.node(0).unwrap(),
        std::sync::atomic::AtomicBool::new(false),
    );
    thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                while !is_done.load(SeqCst) {
                    let known = world.view(0).head.seq;
                    assert!(host.checkpoint(None).unwrap().head().tree.size >= known);
                    thread::yield_now();
                }
            });
        }
        let passed = (0..3)
            .try_for_each(|number| world.try_pass_at(0, &[0, 1], revoke(&number.to_string())));
        is_done.store(true, SeqCst);
        passed.unwrap();
    });
}

#[test]
fn a_long_tail_is_restored_in_several_verified_requests() {
    let world = World::new(3);
    world.back_up(0);
    for member in [1, 2] {
        for _ in 0..55 {
            world.wait(1);
            let (mut long, view) = (draft(revoke("y")), world.view(0));
            long.description = "long".repeat(1_000).parse().unwrap();
            let key = world.key(member, &view.state);
            let signed = key.propose(long, &view.state, world.clock(0)).unwrap();
            world.submit(0, &althing::Command::Propose(signed)).unwrap();
        }
    }
    world.pass_at(0, &[0, 1], revoke("x"));
    world.step(1).unwrap();
    world.restore(0, true);
    let before = world.view(0).head.seq;
    // After the entries, the checkpoint and the host's size, the reply to the first part is lost.
    world.lost_reply.store(4, SeqCst);
    world.step(1).unwrap_err();
    assert!(world.view(0).head.seq > before);
    assert_eq!(world.answer(0, "x"), "host.behind");
    world.step(1).unwrap();
    assert_eq!(world.answer(0, "x"), "revoked");
}

#[test]
fn a_removed_member_allows_nothing_even_if_it_is_the_host() {
    for removed in [0, 2] {
        let world = World::new(3);
        let node = world.ids[removed];
        // The guards refuse the host's own removal, but the library of an earlier release records it.
        let host = world.node(0).unwrap();
        for command in world
            .approved(0, &[0, 1], Action::RemoveNode { node })
            .unwrap()
        {
            host.ledger().submit(command).unwrap();
        }
        drop(host);
        world.settle();
        world.start(removed);
        assert_eq!(
            (world.answer(removed, "x"), world.answer(1, "x")),
            ("replica.removed", "granted")
        );
    }
}

#[test]
fn a_damaged_side_file_is_reported_and_hides_no_revocation() {
    for name in [
        "outbox.json",
        "dropped-statements.json",
        "election.json",
        "candidacy.json",
    ] {
        let world = World::new(3);
        fs::write(world.dir(1).join(name), "{").unwrap();
        world.pass_at(0, &[0, 2], revoke("x"));
        assert!(!matches!(world.step(1), Ok(None)), "{name}");
        assert_eq!(world.answer(1, "x"), "revoked", "{name}");
        assert_eq!(fs::read(world.dir(1).join(name)).unwrap(), b"{");
    }
}

#[test]
fn a_takeover_that_a_crash_interrupted_is_completed() {
    let world = World::new(3);
    world.stop(0);
    world.stand(1).unwrap();
    world.back_up(1);
    world.support(2, 1).unwrap();
    // Only the entry was written.
    copy_dir(
        &world.dir(1).join("ledger"),
        &world.dir(1).with_extension("backup").join("ledger"),
    );
    world.restore(1, false);
    assert!(!world.node(1).unwrap().is_host());
    world.settle();
    assert_eq!(world.submit(1, &Command::RecordState).unwrap().len(), 1);
}

#[test]
fn standing_again_ends_a_split_vote() {
    let world = World::new(3);
    world.stop(0);
    world.stand(1).unwrap();
    world.stand(2).unwrap();
    assert_eq!(world.support(2, 1).unwrap_err().code(), "host.promised");
    world.elect(1, &[2]);
}

#[test]
fn a_host_restored_to_before_its_re_election_catches_up() {
    let world = World::new(3);
    world.back_up(0);
    world.elect(0, &[1]);
    world.pass_at(0, &[0, 1], revoke("x"));
    world.step(1).unwrap();
    world.restore(0, false);
    assert_eq!(world.answer(0, "x"), "host.behind");
    world.settle();
    assert_everyone(&world, "x", "revoked");
}

#[test]
fn a_member_whose_removal_a_fork_dropped_is_told_of_the_fork() {
    let world = World::new(3);
    world.back_up(0);
    let proposal = world.proposal(0, 0, revoke("y")).unwrap();
    world.pass_at(0, &[0, 1], Action::RemoveNode { node: world.ids[2] });
    assert_eq!(world.step(2).unwrap_err().code(), "replica.removed");
    world.restore(0, true);
    world.wait(10);
    world.submit(0, &proposal).unwrap();
    assert_eq!(world.step(2).unwrap_err().code(), "host.two-histories");
}
