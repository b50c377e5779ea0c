//! What needs attention because a vote waits, lapses or is never followed up.

use serde_json::{Value, json};

use crate::harness::{Place, Says as _};

/// The part of `ada`'s status under "Needs attention".
fn attention(place: &Place) -> String {
    let status = place.ok("status --as ada").stdout;
    let list = status.split_once("Needs attention\n").unwrap_or_default().1;
    list.split("\n\n").next().unwrap_or_default().to_owned()
}

fn topics(place: &Place) -> Vec<Value> {
    let status = place.json("status --as ada");
    let notices = status["notices"].as_array().unwrap();
    notices.iter().map(|it| it["topic"].clone()).collect()
}

fn revoke(place: &Place, member: &str) -> Value {
    let line = format!("stop triage --revoke --reason Wrong --as {member} --json");
    place.run(&line).exits(3).json()["plan"]["cautions"].take()
}

#[test]
fn those_who_are_too_few_to_revoke_are_told_when_they_can_freeze() {
    let place = Place::founded();
    place.pass("authorize-model triage");
    assert_eq!(revoke(&place, "ada"), json!([]));
    assert_eq!(revoke(&place, "bea")[0]["kind"], "could-freeze");

    // The status has one command for the stop, and that adds the freeze.
    assert!(attention(&place).says("althing stop triage --reason TEXT"));
    place.run("stop triage --reason Wrong --as ada").exits(3);
    place.ok("stop triage --reason Wrong --as bea");
    place.run("check triage").exits(3);
}

#[test]
fn a_revocation_that_lapsed_needs_attention_unless_a_member_objected() {
    for is_opposed in [false, true] {
        let place = Place::founded();
        place.pass("authorize-model triage");
        revoke(&place, "ada");
        revoke(&place, "bea");
        if is_opposed {
            place.ok("vote triage reject --as cid");
        }
        place.wait_days(3);

        let status = place.json("status --as ada");
        assert_eq!(status["needs_attention"], !is_opposed, "{status}");
        if !is_opposed {
            assert!(
                attention(&place).says("with 2 approvals and no objection. triage may still run.")
            );
            place.pass("revoke-model triage");
            assert!(!topics(&place).contains(&json!("revocation_unopposed")));
        }
    }
}

#[test]
fn a_renewal_of_a_replaced_version_needs_attention_even_without_enough_approvals() {
    let place = Place::founded();
    place.pass("authorize-model triage --version 1");
    let renewal = place.propose("renew triage --duration 90d");
    place.pass("renew triage --version 2");

    let advice = format!("althing vote {} reject", &renewal[..8]);
    assert!(attention(&place).says(&advice), "{}", attention(&place));
    place.ok(&format!("vote {renewal} reject --as ada"));
    assert_eq!(attention(&place), "");
}

#[test]
fn a_vote_that_lapses_names_the_vote_that_comes_first() {
    let place = Place::founded();
    place.ok("key new eve");
    let mut ids = Vec::new();
    for (line, days) in [("add-member eve", 25), ("authorize-model triage", 0)] {
        let id = place.propose(line);
        for member in ["ada", "dan"] {
            place.ok(&format!("vote {id} approve --as {member}"));
        }
        place.wait_days(days);
        ids.push(id);
    }

    let plan = place.json(&format!("vote {} abstain --dry-run --as cid", ids[1]));
    let plan = plan.get("plan").unwrap_or(&plan);
    let prospect = &plan["steps"][0]["prospect"];
    assert_eq!(
        [&prospect["outcome"], &prospect["after"]],
        ["lapses", &ids[0]]
    );

    // These two fields stay today's count.
    let shown = place.json(&format!("proposal show {}", ids[1]));
    assert_eq!(
        [&shown["shortfalls"], &shown["can_pass"]],
        [&json!([]), &json!(true)]
    );
    assert!(shown["next_step"].as_str().unwrap().contains(&ids[0][..8]));
}

#[test]
fn an_anchor_needs_attention_only_once_it_is_overdue() {
    let place = Place::founded();
    place.pass("authorize-model triage");
    let record = || {
        place
            .run_with("record prediction --subject triage", b"{\"score\": 1}\n")
            .exits(0)
    };
    let needs_attention = || place.json("status")["needs_attention"] == true;
    record();
    place.wait_days(6);
    assert!(!needs_attention());

    place.wait_days(2);
    assert!(needs_attention());
    assert!(place.ok("status").stdout.says("althing records anchor"));
    // It must not stand above an incident.
    assert_eq!(attention(&place), "");
    place.ok("records anchor --as ada");

    // It is the age of the records that counts, and not that of the last anchor.
    place.wait_days(30);
    record();
    assert!(!needs_attention());
}
