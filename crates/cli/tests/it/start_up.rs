//! Commands say the same from a snapshot as from a full replay, and refuse the same ledgers.

use std::fs;

use althing::testing::{TestGroup, actions};

use crate::harness::Place;

/// A place with a ledger that is long enough for a snapshot, and the options that select it.
fn installed() -> (Place, String) {
    let place = Place::empty();
    let mut group = TestGroup::of(&[1, 1, 1]);
    for number in 0..12 {
        group.wait_days(5);
        let model = format!("model-{number}");
        group.pass(&[0, 1], actions::authorize(&model));
        if number % 2 == 0 {
            group.pass(&[0, 1], actions::revoke(&model));
        }
    }
    group.propose(0, actions::authorize("triage"));
    drop(group.install(place.dir.path()));
    (
        place,
        format!("--ledger ledger --keys keys --now {}", group.now),
    )
}

fn has_snapshot(place: &Place) -> bool {
    let mut snapshots = fs::read_dir(place.path("state/snapshots"))
        .into_iter()
        .flatten();
    snapshots.any(|dir| dir.unwrap().path().join("manifest").exists())
}

#[test]
fn commands_say_the_same_with_and_without_a_snapshot() {
    let (place, options) = installed();
    place.ok(&format!("check model-1 {options} --state state --offline"));
    assert!(!has_snapshot(&place));
    place.ok(&format!("check model-1 {options} --state state"));
    place.ok(&format!(
        "vote triage approve --as member-0 {options} --state state"
    ));
    let stop = format!("stop model-3 --freeze --reason Drill {options} --state state");
    place.run(&format!("{stop} --as member-0")).exits(3);
    place.ok(&format!("{stop} --as member-1"));
    assert!(has_snapshot(&place));

    for line in [
        "check model-0",
        "check model-1",
        "check model-3",
        "status",
        "proposal list",
        "grants",
        "members",
    ] {
        let [warm, cold] = ["state", "none"].map(|state| {
            place.run(&format!(
                "{line} {options} --state {state} --offline --json"
            ))
        });
        assert!(warm.stdout.starts_with('{'), "{warm:?}");
        assert_eq!((warm.code, warm.stdout), (cold.code, cold.stdout), "{line}");
    }
}

#[test]
fn an_edited_or_rolled_back_ledger_is_refused_although_there_is_a_snapshot() {
    let (place, options) = installed();
    let check = format!("check model-1 {options} --state state --json");
    let segment = place.path("ledger/ledger/00000000000000000001.jsonl");
    let original = fs::read_to_string(&segment).unwrap();
    let (shorter, _) = original.trim_end().rsplit_once('\n').unwrap();
    for (changed, code) in [
        (original.replacen("model-0", "model-X", 1), "chain.hash"),
        (format!("{shorter}\n"), "checkpoint.truncated"),
    ] {
        fs::write(&segment, &original).unwrap();
        place.ok(&check);
        assert!(has_snapshot(&place));
        fs::write(&segment, changed).unwrap();
        let refused = place.run(&check);
        assert!(
            refused.code != 0 && format!("{refused:?}").contains(code),
            "{refused:?}"
        );
    }
}

#[test]
fn a_command_that_only_looks_up_a_name_leaves_a_snapshot_for_the_next() {
    let (place, options) = installed();
    place.ok(&format!("block model-1 {options} --state state"));
    assert!(has_snapshot(&place));
}

#[test]
fn a_limited_log_shows_the_first_matches_and_still_finds_damage_at_the_end() {
    let (place, options) = installed();
    let log = format!("log --operation vote_cast {options} --state none");
    let all = place.json_lines(&log);
    for limit in [0, 1, 3, all.len(), all.len() + 1] {
        let shown = place.json_lines(&format!("{log} --limit {limit}"));
        assert_eq!(shown, all[..limit.min(all.len())]);
    }
    let last = place.json_lines(&format!("{log} --reverse --limit 1"));
    assert_eq!(last, all[all.len() - 1..]);
    let mut backwards = place.json_lines(&format!("{log} --reverse"));
    backwards.reverse();
    assert_eq!(backwards, all);

    let segment = place.path("ledger/ledger/00000000000000000001.jsonl");
    let original = fs::read_to_string(&segment).unwrap();
    fs::write(&segment, original.replacen("model-11", "model-XX", 1)).unwrap();
    place.run(&format!("{log} --limit 1")).exits(10);
}
