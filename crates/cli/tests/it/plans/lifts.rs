//! The stops that are open across a lift, and which vote a name means.

use serde_json::{Value, json};

use crate::harness::{Place, Says as _};
use crate::history::approve;

const FREEZE: &str = "emergency-freeze triage --duration 1d";

/// Has `ada` propose something and approve it.
fn opened(place: &Place, what: &str) -> String {
    let id = place.propose(what);
    place.ok(&format!("vote {id} approve --as ada"));
    id
}

fn has_caution(report: &Value, kind: &str, about: &str) -> bool {
    let cautions = report["plan"]["cautions"].as_array().unwrap();
    cautions.contains(&json!({"kind": kind, "about": about}))
}

#[test]
fn a_stop_from_before_a_lift_is_signed_only_by_its_id() {
    for is_before_freeze in [true, false] {
        let place = Place::founded();
        let grant = place.pass("authorize-model triage");
        let revoke = || opened(&place, &format!("revoke-model triage --grant {grant}"));
        let early = is_before_freeze.then(revoke);
        place.pass(FREEZE);
        let revocation = early.unwrap_or_else(revoke);
        let lift = place.pass("lift-freeze triage");

        let refused = place.run("vote triage approve --as dan").exits(3);
        assert!(refused.stderr.contains(&revocation[..8]));
        place.ok("check triage");

        let report = place.json(&format!("vote {revocation} approve --as dan"));
        assert!(has_caution(&report, "lifted", &lift));
        place.run("check triage").exits(3);
    }
}

#[test]
fn an_overtaken_vote_is_not_listed_signed_or_offered() {
    let place = Place::founded();
    place.pass("authorize-model triage");
    let leftover = opened(&place, "revoke-model triage");
    place.pass(FREEZE);
    place.pass("lift-freeze triage");

    for member in ["ada", "dan"] {
        let status = place.ok(&format!("status --as {member}")).stdout;
        assert!(!status.contains(&leftover[..8]) && !status.contains("althing stop"));
    }
    let refused = place.run(&format!("vote {leftover} approve --as dan"));
    assert!(refused.exits(3).stderr.says("althing stop"));
    place.ok("check triage");

    let stop = place.run("stop triage --revoke --reason Unsafe --as dan --json");
    let report = stop.exits(3).json();
    assert!(!report["stops"].to_string().contains(&leftover));
    assert_eq!(report["other_stops"], json!([]));
}

#[test]
fn every_member_sees_the_revocation_of_one_grant_that_a_lift_has_left() {
    let place = Place::founded();
    let grant = place.pass("authorize-model triage");
    let leftover = opened(&place, &format!("revoke-model triage --grant {grant}"));
    place.pass(FREEZE);
    place.pass("lift-freeze triage");

    let status = place.ok("status --as dan");
    assert!(status.stdout.says(&leftover[..8]));
    assert!(!status.stdout.contains("althing vote"));
}

#[test]
fn only_a_later_decision_casts_doubt_on_the_revocation_of_a_whole_model() {
    for is_new_grant in [false, true] {
        let place = Place::founded();
        place.pass("authorize-model triage --scope version=1");
        let faulty = place.pass("authorize-model triage --scope version=2");
        let revocation = opened(&place, "revoke-model triage");
        place.pass(FREEZE);
        let plan = || place.json(&format!("vote {revocation} approve --as dan --dry-run"));
        let is_urged = || place.ok("status --as dan").stdout.says("To join the stop");

        opened(&place, "lift-freeze triage");
        let rollback = match is_new_grant {
            true => opened(&place, "authorize-model triage --scope version=0"),
            false => opened(&place, &format!("revoke-model triage --grant {faulty}")),
        };
        assert!(!has_caution(&plan(), "opposes", &rollback) && is_urged());

        approve(&place, &rollback, &["bea", "dan"]);
        assert!(has_caution(&plan(), "opposes", &rollback) && !is_urged());
    }
}

#[test]
fn a_name_does_not_mean_a_revocation_because_the_freeze_has_run_out() {
    let place = Place::founded();
    place.pass("authorize-model triage");
    place.pass("emergency-freeze triage --duration 1m");
    opened(&place, "lift-freeze triage");
    let revocation = opened(&place, "revoke-model triage");

    for _ in 0..60 {
        place.tick();
    }
    assert_ne!(place.run("vote triage approve --as dan").code, 0);
    assert_eq!(place.status(&revocation), "open");
}

#[test]
fn a_name_means_the_delegation_whose_parent_is_in_force() {
    let place = Place::founded();
    let parent = place.pass("authorize-agent planner");
    place.pass(&format!("delegation helper --parent {parent}"));
    let lost = opened(&place, "renew helper");
    place.pass("renew planner");
    assert_eq!(
        place.json(&format!("proposal show {lost}"))["outcome"],
        "refused"
    );

    let again = opened(&place, "renew helper");
    assert_eq!(
        place.json("vote helper approve --as dan")["proposal_id"],
        again
    );
}

#[test]
fn overtaken_votes_neither_crowd_a_plan_nor_make_a_name_ambiguous() {
    let place = Place::founded();
    place.pass("authorize-model triage");
    let leftovers = ["revoke-model triage", "emergency-freeze triage"].map(|it| opened(&place, it));
    place.pass(FREEZE);
    place.pass("lift-freeze triage");

    let refused = place.run("vote triage approve --as dan").exits(3);
    assert!(refused.stderr.says("overtaken"));
    let plan = place.ok("propose renew triage --duration 30d --title T --as ada");
    let screen = plan.stdout + &plan.stderr;
    assert!(
        leftovers.iter().all(|id| !screen.contains(&id[..8])),
        "{screen}"
    );
}
