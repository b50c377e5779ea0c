//! A minority's plain stop lapses, a majority's lasts, and a false alarm can be undone.

use serde_json::{Value, json};

use crate::harness::Place;
use crate::history;

const MEMBERS: [&str; 5] = ["ada", "bea", "cid", "dan", "eve"];

fn five_members() -> Place {
    let place = Place::empty();
    history::found(&place, &MEMBERS.map(|name| (name, 1)));
    place
}

fn pass(place: &Place, what: &str) -> String {
    let id = place.propose(what);
    history::approve(place, &id, &MEMBERS[..4]);
    id
}

fn stop(place: &Place, what: &str, member: &str, code: i32) -> Value {
    let line = format!("stop {what} --reason Unsafe --as {member} --json");
    place.run(&line).exits(code).json()
}

fn stop_by_majority(place: &Place, name: &str) {
    for (member, code) in [("ada", 3), ("bea", 0), ("cid", 0)] {
        stop(place, name, member, code);
    }
}

fn kinds(report: &Value) -> Vec<&str> {
    let stops = report["stops"].as_array().unwrap().iter();
    stops.map(|stop| stop["kind"].as_str().unwrap()).collect()
}

fn reason(place: &Place, question: &str) -> Value {
    place.run(&format!("check {question} --json")).json()["reason"].take()
}

fn way_back(place: &Place, name: &str) -> Vec<String> {
    let status = place.run(&format!("status {name} --as ada --json")).json();
    let steps = status["way_back"].as_array().into_iter().flatten();
    let commands = steps.map(|step| step["command"].as_str().unwrap());
    Vec::from_iter(commands.map(|it| it.trim_start_matches("althing ").to_owned()))
}

#[test]
fn only_a_majoritys_plain_stop_outlasts_the_freeze() {
    for (signers, options, is_revoked) in [(2, "", false), (3, "", true), (5, "--freeze", false)] {
        let place = five_members();
        pass(&place, "authorize-model triage");
        let mut last = Value::Null;
        for (index, member) in MEMBERS[..signers].iter().enumerate() {
            let code = if index == 0 { 3 } else { 0 };
            last = stop(&place, &format!("triage {options}"), member, code);
        }
        assert_eq!(last["revoked"], is_revoked, "{last}");

        place.wait_days(4);
        let expected = if is_revoked { "revoked" } else { "granted" };
        assert_eq!(reason(&place, "triage"), expected, "{signers} {options}");
    }
}

#[test]
fn a_frozen_models_result_names_those_who_can_revoke_it() {
    let place = five_members();
    pass(&place, "authorize-model triage");
    stop(&place, "triage", "ada", 3);
    let report = stop(&place, "triage", "bea", 0);

    assert_eq!(kinds(&report), ["emergency-freeze", "revoke-model"]);
    assert_eq!(report["stops"][1]["awaited"], json!(["cid", "dan", "eve"]));
    assert!(report["frozen_until"].is_string());
}

#[test]
fn the_ballot_that_revokes_signs_no_freeze_and_a_later_stop_signs_nothing() {
    let place = Place::founded();
    place.pass("authorize-model triage");
    stop(&place, "triage", "ada", 3);
    assert_eq!(kinds(&stop(&place, "triage", "dan", 0)), ["revoke-model"]);
    assert_eq!(place.json("status --as ada")["freezes"], json!([]));

    for member in ["ada", "bea"] {
        let repeat = stop(&place, "triage", member, 0);
        assert_eq!(repeat["plan"]["steps"], json!([]));
        assert_eq!(repeat["revoked"], true);
    }
}

#[test]
fn a_plain_stop_counts_for_those_who_only_freeze_and_those_who_only_revoke() {
    let place = five_members();
    pass(&place, "authorize-model triage");
    stop(&place, "triage", "ada", 3);
    stop(&place, "triage --freeze", "bea", 0);
    assert_eq!(reason(&place, "triage"), "frozen");

    stop(&place, "triage --revoke", "cid", 3);
    assert_eq!(stop(&place, "triage", "dan", 0)["revoked"], true);
}

/// The commands that the plain status gives a member for the open votes.
fn advice(place: &Place, member: &str) -> Vec<String> {
    let status = place.ok(&format!("status --as {member}")).stdout;
    let commands = status
        .lines()
        .filter_map(|line| line.split_once("althing "));
    let stops = commands.filter(|(_, command)| command.starts_with("stop "));
    Vec::from_iter(stops.map(|(_, command)| command.to_owned()))
}

#[test]
fn members_who_follow_the_status_join_both_halves_of_a_plain_stop() {
    let place = five_members();
    pass(&place, "authorize-model triage");
    stop(&place, "triage", "ada", 3);

    let commands = advice(&place, "bea");
    assert_eq!(commands, ["stop triage --reason TEXT"]);
    place.ok(&format!("{} --as bea", commands[0]));
    assert_eq!(reason(&place, "triage"), "frozen");
    assert_eq!(stop(&place, "triage", "cid", 0)["revoked"], true);
}

#[test]
fn the_status_does_not_turn_a_freeze_into_a_plain_stop() {
    let place = five_members();
    pass(&place, "authorize-model triage");
    stop(&place, "triage --freeze", "ada", 3);
    assert_eq!(
        advice(&place, "cid"),
        ["stop triage --freeze --reason TEXT"]
    );

    // Once a member wants it revoked, one command signs both parts.
    stop(&place, "triage --revoke", "bea", 3);
    assert_eq!(advice(&place, "cid"), ["stop triage --reason TEXT"]);
}

#[test]
fn a_revocation_names_the_freeze_that_had_left_it_nothing_to_end() {
    for (days_since_the_freeze, is_named) in [(0, true), (4, false)] {
        let place = five_members();
        pass(&place, "authorize-model triage");
        place.ok("status --as ada");
        let freeze = pass(&place, "emergency-freeze triage --duration 3d");
        place.wait_days(days_since_the_freeze);
        pass(&place, "revoke-model triage");

        let status = place.ok("status triage --as ada").stdout;
        let sentence = format!("It was frozen already, by {freeze:.8}.");
        assert_eq!(status.contains(&sentence), is_named, "{status}");
    }
}

#[test]
fn an_open_votes_details_end_with_the_command_that_approves_it() {
    let place = five_members();
    let id = place.propose("authorize-model triage");
    let command = format!("althing vote {id:.8} approve");
    let details = || place.ok(&format!("proposal show {id}")).stdout;
    assert!(details().contains(&command));

    history::approve(&place, &id, &MEMBERS[..4]);
    assert!(!details().contains(&command));
}

#[test]
fn the_stop_of_everything_or_of_a_model_without_a_grant_is_only_a_freeze() {
    let place = five_members();
    for target in ["urn:model:unknown", "'*'"] {
        assert_eq!(kinds(&stop(&place, target, "ada", 3)), ["emergency-freeze"]);
    }
}

#[test]
fn votes_from_before_a_release_do_not_revoke_it() {
    let place = five_members();
    pass(&place, "authorize-model triage --version 1");
    stop(&place, "triage", "ada", 3);
    stop(&place, "triage", "bea", 0);
    pass(&place, "authorize-model triage --version 2");

    assert_eq!(stop(&place, "triage", "cid", 0)["revoked"], false);
    place.ok("status --as cid");
    assert_eq!(reason(&place, "triage --context version=2"), "frozen");

    stop(&place, "triage", "ada", 0);
    assert_eq!(stop(&place, "triage", "bea", 0)["revoked"], true);
}

#[test]
fn a_false_alarm_is_undone_with_the_commands_that_the_status_gives() {
    let place = five_members();
    let parent = pass(
        &place,
        "authorize-agent planner --scope env=prod --duration 90d",
    );
    pass(&place, "authorize-agent planner --scope env=test");
    pass(
        &place,
        &format!("delegation helper --parent {parent} --scope env=prod --duration 30d"),
    );
    let questions = [
        "planner --context env=prod",
        "planner --context env=test",
        "helper --context env=prod",
    ];
    let allowed = || questions.map(|it| place.run(&format!("check {it}")).code == 0);

    place.wait_days(10);
    stop_by_majority(&place, "planner");
    assert_eq!(allowed(), [false; 3]);
    assert_eq!(way_back(&place, "planner").len(), 4);

    // Each of the four votes takes a proposal and at most four approvals.
    for _ in 0..4 {
        let proposal = way_back(&place, "planner").remove(0);
        place.ok(&format!("{proposal} --as eve"));
        let ballot = way_back(&place, "planner").remove(0);
        assert!(ballot.starts_with("vote "), "{ballot}");
        for member in &MEMBERS[..4] {
            place.ok(&format!("{ballot} --as {member}"));
        }
    }
    assert_eq!(way_back(&place, "planner"), [""; 0]);
    assert_eq!(allowed(), [true; 3]);

    // The old end dates have stayed.
    place.wait_days(21);
    assert_eq!(allowed(), [true, true, false]);
    place.wait_days(60);
    assert_eq!(allowed(), [false, true, false]);
}

#[test]
fn a_revocation_that_was_undone_does_not_offer_the_way_back_from_a_later_freeze() {
    let place = five_members();
    pass(&place, "authorize-model triage");
    place.ok("status --as ada");
    stop_by_majority(&place, "triage");
    let hints = || {
        place
            .ok("status --as ada")
            .stdout
            .matches("After a false alarm")
            .count()
    };
    assert_eq!(hints(), 1);

    pass(&place, "authorize-model triage --duration 30d");
    pass(&place, "emergency-freeze triage --duration 2d");
    assert_eq!(hints(), 1);
}

#[test]
fn the_stop_of_a_delegate_is_not_its_parents_to_undo() {
    let place = five_members();
    let parent = pass(&place, "authorize-agent planner");
    pass(&place, &format!("delegation helper --parent {parent}"));
    stop_by_majority(&place, "helper");
    place.wait_days(4);

    assert_eq!(way_back(&place, "helper").len(), 1);
    assert_eq!(way_back(&place, "planner"), [""; 0]);
}

#[test]
fn a_grant_that_ends_before_the_votes_deadline_is_restored_for_its_old_term() {
    let place = five_members();
    let grant = pass(&place, "authorize-model triage --duration 30d");
    place.wait_days(28);
    stop_by_majority(&place, "triage");

    let plan = place.json(&format!("propose renew {grant} --dry-run --as ada"));
    let action = plan["plan"]["steps"][0]["action"].to_string();
    assert!(action.contains("\"duration_seconds\":2592000"), "{action}");
}

#[test]
fn a_scheduled_renewal_restores_nothing() {
    let place = five_members();
    let parent = pass(&place, "authorize-agent planner --duration 90d");
    let delegation = pass(&place, &format!("delegation helper --parent {parent}"));
    stop_by_majority(&place, "planner");

    let renew = |what: &str, code| {
        for member in MEMBERS {
            let line = format!("propose renew {what} --approve --as {member}");
            place.run(&line).exits(code);
        }
    };
    renew("planner", 3);
    renew(&delegation, 3);
    renew(&parent, 0);
    place.wait_days(40);
    assert_eq!(reason(&place, "planner"), "revoked");

    // Nor does it bring back a delegation once the group has restored the parent.
    pass(&place, &format!("renew {parent}"));
    renew("helper", 3);
    renew(&delegation, 0);
    place.wait_days(40);
    assert_eq!(reason(&place, "planner"), "granted");
    place.run("check helper").exits(3);
}

#[test]
fn a_grant_is_restored_only_once_and_not_after_the_group_has_moved_on() {
    let place = five_members();
    let first = pass(&place, "authorize-model triage --version 1");
    pass(&place, "authorize-model triage --version 2");
    stop_by_majority(&place, "triage");
    place.wait_days(4);

    let restored = pass(&place, &format!("renew {first}"));
    let repeat = place.json(&format!("propose renew {first} --title Test --as bea"));
    assert_eq!(repeat["proposal_id"], restored);
    assert_eq!(way_back(&place, "triage").len(), 1);

    pass(&place, "authorize-model triage --version 3");
    assert_eq!(way_back(&place, "triage"), [""; 0]);
}

#[test]
fn a_member_whose_budget_is_spent_still_casts_the_deciding_ballot() {
    let place = five_members();
    pass(&place, "authorize-model triage");
    let line = |number| format!("stop urn:model:m{number} --revoke --reason R --as ada --json");
    let mut answers = (0..=110).map(|number| place.run(&line(number)).json());
    assert!(answers.any(|answer| answer.to_string().contains("member.budget")));

    stop(&place, "triage --freeze", "bea", 3);
    let ran = place.run("stop triage --reason Unsafe --as ada").exits(0);
    let screen = ran.stdout + &ran.stderr;
    assert!(screen.contains("leaves out the revocation"), "{screen}");
    assert_eq!(reason(&place, "triage"), "frozen");
}

#[test]
fn the_status_gives_a_way_to_object_and_then_asks_only_the_others() {
    let place = five_members();
    pass(&place, "authorize-model triage");
    stop(&place, "triage", "ada", 3);
    let status = |member: &str| place.ok(&format!("status --as {member}")).stdout;
    assert!(status("bea").contains("althing vote triage reject --reason TEXT"));

    place.ok("vote triage reject --reason Harmless --as bea");
    assert!(!status("bea").contains("althing stop"));
    let own = status("ada");
    assert!(
        own.contains("from cid, dan or eve") && !own.contains("To join"),
        "{own}"
    );
}
