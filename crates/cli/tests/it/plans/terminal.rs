//! What the command line shows, and the names and times that it takes.

use std::fs;

use crate::harness::Place;
use crate::harness::Says as _;
use crate::operations::{recent_group, run_now};
use crate::server::Server;
use crate::support::waiting::wait_until;
use althing::Seconds;
use althing::ledger::clock::system_time;

#[test]
fn the_deciding_voter_sees_the_objection_the_past_and_the_freeze_in_text_and_in_json() {
    let place = Place::founded();
    place.pass("authorize-model fraud --version 1");
    place.ok("stop fraud --freeze --reason 'Declines every card' --as dan");
    place.propose("authorize-model fraud --version 2 --replaces fraud --approve");
    place.ok("vote fraud reject --reason 'Not tested on refunds' --as cid");
    let result = place.ok("vote fraud approve --as bea").stdout;
    assert!(
        result.contains("Needs one more approval, from dan."),
        "{result}"
    );

    let ledger = fs::read(place.segment()).unwrap();
    let text = place.ok("vote fraud approve --as dan --dry-run").stdout;
    place.ok("stop fraud --revoke --reason Test --as dan --dry-run");
    place.ok("propose renew fraud --as dan --dry-run");
    assert_eq!(fs::read(place.segment()).unwrap(), ledger);

    let json = place.json("vote fraud approve --as dan")["plan"].to_string();
    for expected in [
        "Not tested on refunds",
        "Declines every card",
        "Your vote decides it.",
    ] {
        assert!(
            text.says(expected) && json.contains(expected),
            "{expected}: {text}{json}"
        );
    }
    for (in_text, in_json) in [
        ("- version=1 ends now", "- fraud with version=1: ends now"),
        (
            "+ version=2 allowed from 2020-05-07",
            "+ fraud with version=2: allowed from 7 May 2020",
        ),
        (
            "fraud is frozen until 2020-05-07",
            "fraud is frozen until 7 May 2020",
        ),
    ] {
        assert!(text.says(in_text), "{in_text}: {text}");
        assert!(json.contains(in_json), "{in_json}: {json}");
    }
}

#[test]
fn a_stop_says_when_ballots_signed_elsewhere_would_bring_the_model_back() {
    let place = Place::founded();
    place.pass("authorize-model fraud");
    let revocation = place.propose("revoke-model fraud");
    let renewal = place.propose("renew fraud --approve");
    place.ok(&format!("vote {renewal} approve --as dan"));
    // A file has no abstention beside it, like the ballot of an older release.
    place.ok(&format!(
        "vote {revocation} approve --as dan --out ballot.json"
    ));
    place.ok("submit ballot.json");

    let stop = place.json("stop fraud --revoke --reason Harm --as bea");
    assert_eq!(stop["returns"]["grant"], renewal.as_str());
    assert!(
        stop["warnings"].to_string().contains("is allowed again"),
        "{stop}"
    );
}

#[test]
fn a_name_means_the_only_open_vote_or_else_the_latest_decision() {
    let place = Place::founded();
    let named = || place.json("proposal show fraud")["proposal_id"].clone();
    let first = place.pass("authorize-model fraud --version 1");
    assert_eq!(named(), first.as_str());
    let second = place.pass("authorize-model fraud --version 2");
    let refused = place
        .run("propose authorize-model fraud --replaces fraud --title Test --as ada")
        .exits(3)
        .stderr;
    assert!(
        refused.contains(&first[..8]) && refused.contains(&second[..8]),
        "{refused}"
    );

    let open = place.propose("authorize-model fraud --version 3");
    assert_eq!(named(), open.as_str());
    place.propose("revoke-model fraud");
    let refused = place.run("vote fraud approve --as bea").exits(3).stderr;
    assert!(
        refused.contains("Allow fraud") && refused.contains("Revoke all grants of fraud"),
        "{refused}"
    );
    assert!(
        place
            .run("revoke fraud")
            .exits(2)
            .stderr
            .contains("althing stop fraud --revoke")
    );
}

#[test]
fn a_time_ahead_of_the_clock_is_refused_on_a_served_ledger_and_warned_of_elsewhere() {
    let place = recent_group();
    let later = system_time().saturating_add(Seconds::days(21));
    let line = format!("propose authorize-model fraud --title Test --as ada --now {later}");

    let _server = Server::start(&place, "");
    wait_until("the server is at work", || {
        place.path("althing-ledger/attendant.lock").exists()
    });
    let refused = run_now(&place, &line).exits(3).stderr;
    assert!(refused.says("ahead of the clock"), "{refused}");
    assert_eq!(run_now(&place, "proposal list").stdout, "No proposals.\n");

    let warned = run_now(&recent_group(), &line).exits(0).stderr;
    assert!(warned.says("ahead of the clock"), "{warned}");
}

#[test]
fn a_plan_knows_that_an_identical_stop_completes_the_revocation() {
    let place = Place::founded();
    place.pass("authorize-model fraud");
    place
        .run("stop fraud --revoke --reason 'Leaks numbers' --as cid")
        .exits(3);
    let shown = place.ok("propose renew fraud --dry-run --as ada").stdout;
    assert!(shown.contains("Leaks numbers"), "{shown}");
    place.pass("renew fraud");

    let stop = "stop fraud --revoke --reason Agreed --as dan";
    let shown = place.ok(&format!("{stop} --dry-run")).stdout;
    assert!(
        shown.contains("Your vote decides it.") && shown.says("- fraud ends now"),
        "{shown}"
    );
    place.ok(stop);
    assert_eq!(
        place.ok("proposal list --status open").stdout,
        "No proposals.\n"
    );
}

#[test]
fn an_early_and_a_deciding_vote_are_both_warned_of_a_veto() {
    let place = Place::founded();
    let id = place.propose("change-node ada --weight 3 --approve");
    let veto = "ada alone can veto every model";
    let early = place
        .ok(&format!("vote {id} approve --as bea --dry-run"))
        .stdout;
    assert!(
        early.contains(&format!("If this passes: {veto}")),
        "{early}"
    );

    place.ok(&format!("vote {id} approve --as bea"));
    let deciding = place
        .ok(&format!("vote {id} approve --as dan --dry-run"))
        .stdout;
    assert!(deciding.contains("Your vote decides it."), "{deciding}");
    assert!(
        deciding.contains(&format!("If this passes: {veto}")),
        "{deciding}"
    );
}

#[test]
fn nobody_is_asked_for_an_approval_that_would_be_refused() {
    let place = Place::founded();
    place.pass("authorize-model fraud");
    place.propose("revoke-model fraud --approve");
    let result = place.ok("propose renew fraud --approve --as dan").stdout;
    assert!(
        result.says("With the approval of bea or cid it passes on"),
        "{result}"
    );
}

#[test]
fn a_freeze_does_not_claim_to_end_a_grant_that_expires_meanwhile() {
    let place = Place::founded();
    place.pass("authorize-model fraud --duration 2d");
    let shown = place
        .ok("stop fraud --freeze --reason Test --dry-run --as dan")
        .stdout;
    assert!(
        shown.says("- fraud frozen until its grant expires"),
        "{shown}"
    );
}

#[test]
fn a_renewal_warns_of_a_gap_unless_it_is_decided_in_time() {
    let place = Place::founded();
    place.pass("authorize-model fraud --duration 5d");
    place.propose("renew fraud --approve");
    let warns = |member| {
        place
            .ok(&format!("vote fraud approve --as {member}"))
            .stderr
            .contains("there is a gap")
    };
    assert_eq!(["dan", "bea"].map(warns), [true, false]);
}

#[test]
fn status_does_not_count_a_deadline_that_the_host_is_holding_back() {
    let place = Place::founded();
    place.pass("authorize-model fraud --duration 5d");
    place.ok("stop fraud --freeze --reason Test --as dan");
    place.propose("renew fraud --approve");
    place.ok("vote fraud approve --as dan");
    // A host that has replicas waits for their ballots.
    place.file("althing-ledger/replicas.json", "{}");
    place.wait_days(8);

    place.run("check fraud").exits(3);
    let status = place.ok("status").stdout;
    assert!(!status.contains("may run again"), "{status}");
    let standing = place.json("status fraud");
    assert_eq!(standing["permission"], "denied");
    assert_eq!(standing["next_change"]["allows"], true);
}

#[test]
fn the_revoked_files_under_a_version_number_are_no_fix() {
    let place = Place::founded();
    place.file("old.bin", "old weights");
    place.file("new.bin", "new weights");
    place.pass("authorize-model fraud --artifact old.bin");
    place.propose("revoke-model fraud --approve");

    for (file, exit) in [("old.bin", 3), ("new.bin", 0)] {
        let vote = place.propose(&format!(
            "authorize-model fraud --version 2 --artifact {file}"
        ));
        place
            .run(&format!("vote {vote} approve --as ada"))
            .exits(exit);
    }
}
