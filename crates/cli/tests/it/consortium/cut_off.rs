//! What a stop reports on a replica that can't reach the host.

use serde_json::Value;

use super::Year;
use super::stopping::four_members;
use crate::harness::Says as _;
use crate::support::waiting::eventually;

const STOP: &str = "stop urn:m:x --freeze --reason Incident";

/// Whether the report says "stopped" and "delivered", which the exit code must agree with.
fn is_stopped(group: &Year, member: &str, stop: &str) -> bool {
    let ran = group.run(member, &format!("{stop} --json"));
    let report: Value = serde_json::from_str(&ran.stdout).unwrap();
    let is_stopped = report["stopped"] == true && report["delivered"] == true;
    ran.exits(if is_stopped { 0 } else { 3 });
    is_stopped
}

#[test]
fn without_the_host_an_earlier_stop_is_a_success_only_if_it_is_pending_where_members_meet() {
    for stop in [STOP, "stop * --reason Incident"] {
        for is_recorded in [true, false] {
            let group = four_members();
            if !is_recorded {
                group.stop("a");
            }
            assert!(!is_stopped(&group, "c", stop));
            assert!(is_stopped(&group, "d", stop));
            if is_recorded {
                assert!(is_stopped(&group, "b", stop));
                group.stop("a");
            }

            assert_eq!(is_stopped(&group, "d", stop), !is_recorded, "{stop}");
            // The others have met at b's own server.
            assert_eq!(is_stopped(&group, "b", stop), !is_recorded, "{stop}");
            group.stop("b");
            for member in ["b", "d"] {
                assert!(!is_stopped(&group, member, stop), "{stop} {is_recorded}");
            }
        }
    }
}

#[test]
fn a_repeated_stop_that_only_peers_confirm_keeps_a_warning_until_the_host_is_back() {
    let group = four_members();
    group.stop("a");
    assert!(!is_stopped(&group, "c", STOP));
    let warnings = || group.json("d", STOP)["warnings"].as_array().unwrap().len();

    assert_eq!([warnings(), warnings(), warnings()], [0, 1, 1]);
    group.serve("a");
    eventually(|| warnings() == 0);
}

#[test]
fn a_deciding_ballot_that_no_server_has_is_a_success_only_beside_a_server_that_goes_on_sending() {
    let group = four_members();
    assert!(!is_stopped(&group, "c", STOP));
    for member in ["b", "d"] {
        group.ok(member, "status");
    }
    group.stop("a");
    group.stop("b");
    let sign = |member| group.run(member, &format!("{STOP} --json"));

    let at_laptop = sign("d").exits(3).json();
    assert_eq!(at_laptop["stopped"], true);
    assert_eq!(at_laptop["delivered"], false);

    group.serve_with("b", "");
    assert_eq!(sign("b").exits(0).json()["delivered"], true);
    group.serve("a");
    eventually(|| group.run("a", "check urn:m:x").code == 3);
}

#[test]
fn a_vote_that_decides_a_stop_says_so_if_no_server_has_it() {
    let group = four_members();
    assert!(!is_stopped(&group, "c", STOP));
    group.ok("d", "status");
    group.stop("a");
    group.stop("b");

    let vote = group.run("d", "vote urn:m:x approve").exits(1);
    assert!(vote.stderr.says("on this machine only"), "{vote:#?}");
}

#[test]
fn a_model_that_the_replica_may_have_missed_can_be_blocked() {
    let group = four_members();
    group.stop("a");
    let unknown = group
        .run("d", "stop new --freeze --reason Incident")
        .exits(2);
    assert!(unknown.stderr.says("althing block"), "{}", unknown.stderr);
}

#[test]
fn revoking_one_version_brings_no_advice_to_revoke_the_others() {
    let group = four_members();
    let bad = group.decide("authorize-model urn:m:x --version 2", &["a", "b", "c"]);
    let revoke = format!("propose revoke-model urn:m:x --grant {bad} --title Bad --approve");
    let vote = format!(
        "vote {} approve",
        group.json("a", &revoke)["proposal_id"].as_str().unwrap()
    );
    group.ok("b", &vote);
    group.ok("d", "status");
    group.stop("a");

    let said = group.run("d", &vote).exits(1).stderr;
    let status = group.ok("d", "status urn:m:x").stdout;
    for text in [said, status] {
        assert!(text.says("One grant is revoked"), "{text}");
        assert!(!text.says("stop --revoke"), "{text}");
    }
}
