//! Sentences that must be true, and text that must not pass for something else.

use super::draft;
use crate::harness::{Place, Says as _};
use althing::ledger::clock::system_time;
use althing::plan::Intent;
use althing::testing::actions;
use althing_hosting::Node;

#[test]
fn an_approval_that_passes_a_vote_only_at_its_deadline_comes_with_the_date() {
    let place = Place::founded();
    let proposed = place.ok("propose authorize-model churn --title Churn --approve --as ada");
    let dated = "With dan's approval it passes on 2020-05-11";
    assert!(proposed.stdout.contains(dated), "{proposed:#?}");
    for command in ["status --as bea", "status churn", "proposal show churn"] {
        for format in ["", "--json"] {
            let shown = place.ok(&format!("{command} {format}")).stdout;
            assert!(shown.says("With dan's approval it passes on"), "{shown}");
            assert!(!shown.says("Needs one more approval"), "{shown}");
        }
    }

    let voted = place.ok("vote churn approve --as dan");
    assert!(
        voted.stderr.contains("at the deadline, but not now"),
        "{voted:#?}"
    );
    assert!(
        voted
            .stdout
            .starts_with("Still open, so churn may not run yet."),
        "{voted:#?}"
    );
    assert!(
        voted.stdout.contains("from bea or cid, passes it now"),
        "{voted:#?}"
    );
    assert_eq!(place.status("churn"), "open");

    let decided = place.ok("vote churn approve --as cid").stdout;
    assert_eq!(decided, "Passed. churn may run.\n");
}

#[test]
fn a_title_appears_only_in_quotes_below_its_effect() {
    let place = Place::founded();
    let title = format!(
        "ok\", proposed by dan. {}Imitation",
        "+ x: allowed ".repeat(9)
    );
    let mut shown = vec![
        place
            .ok(&format!(
                "propose authorize-model fraud --title '{title}' --as ada"
            ))
            .stderr,
    ];
    for command in [
        "vote fraud approve --as bea --dry-run",
        "status --as bea",
        "status fraud",
        "proposal list",
        "proposal show fraud",
        "log fraud",
    ] {
        shown.push(place.ok(command).stdout);
    }

    for text in shown {
        let effect = text.find("Allow").unwrap();
        assert!(
            text[effect..].contains("\"ok\\\", proposed by dan."),
            "{text}"
        );
        assert!(text.contains("Imitation\""), "{text}");
        for line in text
            .lines()
            .filter(|it| it.contains("x:") || it.contains("Imitation"))
        {
            assert!(line.trim_start().starts_with("> "), "{text}");
        }
    }

    let plan = place.json("vote fraud approve --as bea --dry-run");
    let background = plan["plan"]["background"][0].as_str().unwrap();
    assert!(
        background.starts_with("\"ok\\\", proposed by dan."),
        "{background}"
    );
    assert!(background.ends_with("\", proposed by ada"), "{background}");
}

#[test]
fn a_delegation_shows_the_end_of_its_parent() {
    let place = Place::founded();
    let parent = place.pass("authorize-agent planner --expires 2020-06-01T12:00:00Z");
    let delegation = place.pass(&format!("delegation helper --parent {parent}"));
    for command in [
        format!("proposal show {delegation}"),
        "status helper".to_owned(),
        "grants helper --at 2020-05-20".to_owned(),
        "log helper --operation authorization_granted".to_owned(),
    ] {
        let shown = place.ok(&command).stdout;
        assert!(shown.contains("2020-06-01 12:00 UTC"), "{shown}");
        assert!(!shown.contains("no end date"), "{shown}");
    }
}

#[test]
fn a_delegation_that_ended_with_its_parent_is_not_about_to_expire() {
    let place = Place::founded();
    let parent = place.pass("authorize-agent planner");
    place.pass(&format!(
        "delegation helper --parent {parent} --duration 7d"
    ));
    let ending = || place.json("status")["ending"].as_array().unwrap().len();
    assert_eq!(ending(), 1);

    place.pass("revoke-agent planner");
    assert_eq!(ending(), 0);
    assert!(!place.ok("grants").stdout.contains("helper"));
    let shown = place.ok("grants helper").stdout;
    assert!(shown.contains("ended with grant"), "{shown}");
}

#[test]
fn a_name_selects_its_grants_and_entries_and_brings_back_those_that_ended() {
    let place = Place::founded();
    let old = place.pass("authorize-model fraud --version 1");
    let new = place.pass("authorize-model fraud --version 2 --replaces fraud");
    let other = place.pass("authorize-model churn");

    let all = place.ok("grants").stdout;
    assert!(
        !all.contains(&old[..8]) && all.contains(&other[..8]),
        "{all}"
    );
    assert!(
        all.ends_with("1 grant has ended. To see it: althing grants fraud\n"),
        "{all}"
    );
    let named = place.ok("grants fraud").stdout;
    assert!(
        named.contains("replaced on") && named.contains(&new[..8]),
        "{named}"
    );

    let listed = place.json("grants fraud");
    let listed = listed["authorizations"].as_array().unwrap();
    assert_eq!(
        Vec::from_iter(listed.iter().map(|it| it["id"].as_str().unwrap())),
        [&old, &new]
    );
    assert_eq!(
        place.json_lines("log churn"),
        place.json_lines(&format!("log --proposal {other}"))
    );
    place.run("grants fruad").exits(2);
    place.run("log fruad").exits(2);
}

#[test]
fn the_library_words_a_plan_as_the_command_line_does() {
    let place = Place::empty();
    let now = |line: &str| place.ok(&format!("{line} --now {}", system_time()));
    now("key new ada");
    now("key new bea");
    now("init --name Pair --founder ada --founder bea");
    let printed = now("propose authorize-model fraud --title Test --approve --as ada --dry-run");

    let node = Node::builder(place.path("althing-ledger"))
        .pinned_heads(None)
        .open()
        .unwrap();
    let state = node.signing_state(system_time()).unwrap();
    let (ada, _) = state.members.named("ada").unwrap();
    let intent =
        Intent::propose_and_approve(draft(actions::authorize("fraud")), Default::default());
    let text = althing_views::plan_text(&node.prepare(ada, &intent).unwrap(), &state);
    assert!(
        text.contains("Needs one more approval, from bea."),
        "{text}"
    );
    assert_eq!(text + "\nNothing was signed.\n", printed.stdout);
}
