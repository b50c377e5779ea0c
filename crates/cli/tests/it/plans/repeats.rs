//! What a repeated `propose` does, and what a renewal proposes.

use serde_json::{Value, json};

use crate::harness::{Place, Says as _};
use althing::{Seconds, Timestamp};

fn approve(place: &Place, report: &Value) {
    let id = report["proposal_id"].as_str().unwrap();
    for name in ["bea", "dan"] {
        place.ok(&format!("vote {id} approve --as {name}"));
    }
}

#[test]
fn a_pipeline_opens_one_vote_until_the_grant_has_ended() {
    let place = Place::founded();
    let run = |title: &str, member: &str| {
        place.json(&format!(
            "propose authorize-model triage --duration 30d --title {title} --approve --as {member}"
        ))
    };
    let first = run("Triage", "ada");
    let id = &first["proposal_id"];
    for (title, member, recorded, status) in [
        ("Triage", "ada", false, "open"),
        ("Mine", "bea", true, "open"),
        ("Triage", "dan", true, "passed"),
        ("Triage", "ada", false, "passed"),
    ] {
        let report = run(title, member);
        let found = ["proposal_id", "recorded", "status", "decision"].map(|field| &report[field]);
        assert_eq!(json!(found), json!([id, recorded, status, "approve"]));
    }

    place.pass("renew triage");
    assert_eq!(&run("Triage", "ada")["proposal_id"], id);
    place.pass("revoke-model triage");
    assert_ne!(&run("Triage", "ada")["proposal_id"], id);
}

#[test]
fn an_abandoned_vote_is_not_joined_and_a_lost_one_only_word_for_word() {
    let place = Place::founded();
    let run = |title: &str| {
        let line = format!("propose authorize-model triage --title {title} --approve --as ada");
        place.json(&line)["proposal_id"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let abandoned = run("Triage");
    place.ok(&format!("vote {abandoned} reject --as ada"));
    let lost = run("Triage");
    assert_ne!(lost, abandoned);

    place.ok(&format!("vote {lost} reject --as dan"));
    assert_eq!(run("Triage"), lost);
    assert_ne!(run("Retested"), lost);
}

#[test]
fn an_upgrade_does_not_replace_its_own_grant() {
    let place = Place::founded();
    place.pass("authorize-model triage --version 1");
    let line = "propose authorize-model triage --version 2 --replaces triage --title Two --approve --as ada";
    let upgrade = place.json(line);
    approve(&place, &upgrade);
    assert_eq!(place.json(line)["proposal_id"], upgrade["proposal_id"]);
}

#[test]
fn a_renewal_lasts_whole_days_and_is_proposed_once() {
    let place = Place::founded();
    let end: Timestamp = "2020-07-03T00:00:00.000000Z".parse().unwrap();
    place.pass(&format!("authorize-model triage --expires {end}"));

    place.wait_days(20);

    let line = "propose renew triage --approve --as ada";
    let shown = place.ok(&format!("{line} --dry-run")).stdout;
    for expected in [
        "for 60 days.",
        "allowed from 2020-05-31 08:00 UTC, until 2020-07-30",
        "instead of 2020-07-03",
    ] {
        assert!(shown.says(expected), "{shown}");
    }
    assert!(!shown.says("shortens"), "{shown}");

    let renewal = place.json(line);
    assert_eq!(renewal["title"], "Renewal: Test");
    assert_eq!(
        renewal["action"]["duration_seconds"],
        json!(Seconds::days(60))
    );
    approve(&place, &renewal);
    assert_eq!(place.json(line)["proposal_id"], renewal["proposal_id"]);

    place.wait_days(31);
    let next = place.json(line);
    assert_eq!(next["title"], "Renewal: Test");
    assert_eq!(next["action"]["replaces"], json!([renewal["proposal_id"]]));
}

#[test]
fn a_rerun_approves_again_only_after_an_expiry() {
    let release = "authorize-model triage --version 1 --duration 30d";
    for (decisions, approves) in [
        (&["revoke-model triage"][..], false),
        (&["renew triage", "renew triage --version 2"], false),
        (&["renew triage"], true),
        (&["revoke-model triage", release], true),
    ] {
        let place = Place::founded();
        place.pass(release);
        for decision in decisions {
            place.pass(decision);
        }
        place.wait_days(31);
        for member in ["ada", "bea"] {
            let report = place.json(&format!(
                "propose {release} --title Again --approve --as {member}"
            ));
            assert_eq!(report["status"], "open");
            assert_eq!(report["decision"] == "approve", approves, "{decisions:?}");
        }
    }
}

/// Six months from the group's founding in May have 184 days, and from June they have 183.
const SIX_MONTHS: &str = "authorize-model triage --duration '6 months'";

#[test]
fn a_rerun_in_another_month_repeats_a_term_in_months_and_does_not_undo_its_revocation() {
    let place = Place::founded();
    let rerun = || {
        place.json(&format!(
            "propose {SIX_MONTHS} --title Test --approve --as ada"
        ))
    };
    let first = rerun();
    approve(&place, &first);
    place.wait_days(31);
    assert_eq!(rerun()["proposal_id"], first["proposal_id"]);

    place.pass("revoke-model triage");
    let again = rerun();
    let duration = |report: &Value| report["action"]["duration_seconds"].as_u64().unwrap();
    assert_ne!(duration(&again), duration(&first));
    assert_eq!(again["status"], "open");
    assert_ne!(again["decision"], "approve");
}

#[test]
fn a_rerun_joins_an_open_vote_on_any_length_of_its_months_but_another_term_is_a_new_request() {
    let place = Place::founded();
    let run = |terms: &str| place.json(&format!("propose {terms} --title Test --approve --as ada"));
    let open = run("authorize-model triage --duration 183d");
    assert_eq!(run(SIX_MONTHS)["proposal_id"], open["proposal_id"]);

    approve(&place, &open);
    place.pass("revoke-model triage");
    for duration in ["184d", "'7 months'"] {
        let other = run(&format!("authorize-model triage --duration {duration}"));
        assert_eq!(other["decision"], "approve", "{duration}");
    }
}

#[test]
fn a_rerun_changes_no_ballot_and_a_repeated_vote_signs_nothing() {
    for (member, decision) in [("bea", "reject"), ("bea", "abstain"), ("ada", "reject")] {
        let place = Place::founded();
        let id = place.propose("authorize-model triage --approve");
        let vote = format!("vote {id} {decision} --as {member}");
        assert_eq!(place.json(&vote)["recorded"], true);
        for title in ["Test", "Other"] {
            let report = place.json(&format!(
                "propose authorize-model triage --title {title} --approve --as {member}"
            ));
            assert_ne!(report["decision"], "approve");
        }
        assert_eq!(place.json(&vote)["recorded"], false);
        assert_eq!(
            place.json(&format!("{vote} --reason New"))["recorded"],
            true
        );
        place.ok(&format!("{vote} --reason New --out ballot.json"));
        assert!(place.path("ballot.json").exists());
    }
}

#[test]
fn an_upgrade_without_a_title_is_proposed_once_and_a_rollback_is_approved() {
    let place = Place::founded();
    place.file("v1", "1");
    place.file("v2", "2");
    place.pass("authorize-model triage --artifact v1 --duration 30d");
    for files in ["v2", "v1"] {
        let line = format!("propose renew triage --artifact {files} --approve --as ada");
        let first = place.json(&line);
        assert_eq!(first["decision"], "approve");
        approve(&place, &first);
        assert_eq!(place.json(&line)["proposal_id"], first["proposal_id"]);
    }
}

#[test]
fn a_rerun_does_not_outrun_an_open_revocation() {
    let place = Place::founded();
    let grant = place.pass("authorize-model triage");
    place.propose(&format!("revoke-model triage --grant {grant} --approve"));
    let rerun = place.json("propose authorize-model triage --title Test --approve --as bea");
    assert_ne!(rerun["decision"], "approve");
}

#[test]
fn a_rerun_of_an_upgrade_does_not_approve_a_version_that_was_revoked() {
    for is_decided in [true, false] {
        let place = Place::founded();
        place.pass("authorize-model triage --version 1 --duration 30d");
        let faulty = place.pass("renew triage --version 2");
        let fix = place.pass("authorize-model triage --version 3 --duration 60d");
        let revocation = format!("revoke-model triage --grant {faulty}");
        if is_decided {
            place.pass(&revocation);
        } else {
            place.propose(&revocation);
        }

        for (version, approves) in [(2, false), (1, true)] {
            let report = place.json(&format!(
                "propose renew {fix} --version {version} --approve --as ada"
            ));
            assert_eq!(report["decision"] == "approve", approves, "{report}");
        }
    }
}

#[test]
fn approve_reject_approve_makes_three_ballots() {
    let place = Place::founded();
    let id = place.propose("authorize-model triage");
    for (decision, recorded) in [
        ("approve", true),
        ("reject", true),
        ("approve", true),
        ("approve", false),
    ] {
        let report = place.json(&format!("vote {id} {decision} --as bea"));
        assert_eq!(report["recorded"], recorded, "{decision}");
    }
}

#[test]
fn a_decision_is_proposed_again_only_once_it_has_been_undone() {
    let freeze = "emergency-freeze triage";
    let lift = "lift-freeze triage";
    let revocation = "revoke-model triage";
    let change = "change-member cid --role doctor";
    for (decisions, repeated, opens_vote) in [
        (&[freeze][..], freeze, false),
        (&[freeze, lift], freeze, true),
        (&[freeze, lift], lift, false),
        (&[freeze, lift, freeze], lift, true),
        (&[revocation], revocation, false),
        (
            &[revocation, "authorize-model triage --version 2"],
            revocation,
            true,
        ),
        (&[change], change, false),
        (&[change, "change-member cid --no-roles"], change, true),
    ] {
        let place = Place::founded();
        place.pass("authorize-model triage");
        for decision in decisions {
            place.pass(decision);
        }
        let report = place.json(&format!("propose {repeated} --title Test --as ada"));
        assert_eq!(report["recorded"], opens_vote, "{decisions:?}, {repeated}");
    }
}

#[test]
fn a_repeat_names_the_latest_identical_decision() {
    let place = Place::founded();
    place.pass("authorize-model triage");
    place.pass("emergency-freeze triage");
    place.pass("lift-freeze triage");
    place.pass("emergency-freeze triage");
    let latest = place.pass("lift-freeze triage");
    assert_eq!(place.propose("lift-freeze triage"), latest);
}

#[test]
fn a_stop_is_proposed_again_if_that_would_stop_more() {
    let place = Place::founded();
    let opens_vote = |what: &str| {
        place.json(&format!("propose {what} triage --title Test --as ada"))["recorded"] == true
    };
    place.pass("authorize-model triage");
    place.pass("emergency-freeze triage");
    place.wait_days(2);
    assert!(opens_vote("emergency-freeze"), "the freeze is about to end");

    let revocation = place.propose("revoke-model triage");
    assert!(!opens_vote("revoke-model"));
    place.ok(&format!("vote {revocation} reject --as ada"));
    assert!(opens_vote("revoke-model"), "ada has rejected the first");
    place.pass("authorize-model triage --version 2");
    assert!(
        opens_vote("revoke-model"),
        "the second is older than a grant"
    );

    place.pass("revoke-model triage");
    assert!(!opens_vote("revoke-model"));
    place.propose("authorize-model triage --version 3");
    assert!(opens_vote("revoke-model"), "a vote on a grant is open");
}

#[test]
fn a_proposal_that_has_decided_another_members_vote_can_be_repeated() {
    let place = Place::founded();
    for (what, members) in [
        ("authorize-model triage", &["bea", "dan"][..]),
        ("emergency-freeze triage", &["bea"]),
        ("lift-freeze triage", &["dan"]),
        ("revoke-model triage", &["dan"]),
    ] {
        let id = place.propose(&format!("{what} --approve"));
        for recorded in [true, false] {
            for member in members {
                let line = format!("propose {what} --title Mine --approve --as {member}");
                assert_eq!(place.json(&line)["recorded"], recorded, "{line}");
            }
            assert_eq!(place.status(&id), "passed", "{what}");
        }
    }
}

#[test]
fn a_key_that_is_claimed_anew_is_proposed_once() {
    let place = Place::founded();
    place.ok("key new eve");
    let id = place.propose("add-member eve");
    assert_eq!(place.propose("add-member eve"), id);
    assert_ne!(place.propose("add-member eve --weight 2"), id);
}

#[test]
fn only_a_rotation_that_gave_the_member_its_key_counts_as_done() {
    let place = Place::founded();
    place.ok("key new ada2");
    place.ok("key new ada3");
    place.run("rotate-key ada --as ada").exits(3);
    place.ok("rotate-key ada2 --as ada --out rotation.json");
    for recorded in [true, false] {
        assert_eq!(
            place.json("submit rotation.json")["results"][0]["recorded"],
            recorded
        );
    }
    assert_eq!(place.json("rotate-key ada2 --as ada")["recorded"], false);
    place.run("rotate-key ada2 --as bea").exits(3);

    place.ok("rotate-key ada3 --as ada");
    place.run("rotate-key ada2 --as ada").exits(3);
}
