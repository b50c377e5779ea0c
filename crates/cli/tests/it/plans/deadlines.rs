//! What five members are told if only three of them vote, so that every vote waits for its deadline.

use serde_json::{Value, json};

use super::waiting::founded;
use crate::harness::{Place, Says as _};

/// Proposes something with three approvals. Returns its id and the plan of the third.
fn waiting(place: &Place, line: &str) -> (String, Value) {
    let report = place.json(&format!("propose {line} --title Test --approve --as ash"));
    let id = report["proposal_id"].as_str().unwrap().to_owned();
    place.ok(&format!("vote {id} approve --as birch"));
    let plan = place.json(&format!("vote {id} approve --as cedar"))["plan"].take();
    (id, plan)
}

fn dry_run(place: &Place, line: &str) -> String {
    let line = format!("propose {line} --title Other --approve --dry-run --as ash");
    place.ok(&line).stdout
}

#[test]
fn a_plan_that_names_the_deadline_counts_from_it() {
    let place = founded();
    let report = place.json("propose renew triage --approve --as ash");
    let planned = &report["plan"]["steps"][0]["consequences"];
    assert_eq!(planned["decided_at"], report["deadline"]);
    assert!(!report["plan"]["changes"].to_string().contains("or later"));
}

#[test]
fn an_admission_affects_only_the_votes_that_end_after_it() {
    let place = founded();
    let (renewal, _) = waiting(&place, "renew triage");
    let (admission, plan) = waiting(&place, "add-member fir");
    assert_eq!(plan["changes"], json!([]));

    let early = place
        .ok(&format!("vote {admission} approve --dry-run --as elm"))
        .stdout;
    let lapses = format!("vote {} would allow it from", &renewal[..8]);
    assert!(early.says(&lapses) && !early.says("old grant"), "{early}");
}

#[test]
fn a_waiting_renewal_bridges_the_gap_before_an_upgrade() {
    let place = founded();
    place.wait_days(82);
    let (renewal, _) = waiting(&place, "renew triage");
    place.wait_days(3);
    let upgrade = "renew triage --version 2";
    assert!(!dry_run(&place, upgrade).says("there is a gap"));

    place.ok(&format!("vote {renewal} abstain --as cedar"));
    assert!(dry_run(&place, upgrade).says("there is a gap"));
}

#[test]
fn an_upgrade_is_not_said_to_stop_a_version_that_an_open_vote_renews() {
    let place = founded();
    let (upgrade, _) = waiting(&place, "renew triage --version 2");
    let shown = || place.ok(&format!("proposal show {upgrade}")).stdout;
    assert!(
        shown().says("version=1 ends at the decision"),
        "{}",
        shown()
    );

    let (renewal, _) = waiting(&place, "renew triage");
    let caveat = format!(
        "version=1 allowed in 7 days, when the open vote {} passes",
        &renewal[..8]
    );
    assert!(shown().says(&caveat), "{}", shown());
}

#[test]
fn a_grant_that_outlasts_its_upgrade_needs_attention_until_it_ends() {
    let place = founded();
    let (renewal, _) = waiting(&place, "renew triage");
    place.wait_days(1);
    let (upgrade, _) = waiting(&place, "renew triage --version 2");
    let topics = |grant: &str| {
        let status = place.json("status --as ash");
        let notices = status["notices"].as_array().unwrap().iter();
        let own = notices.filter(|it| it["proposal_id"] == grant && it["topic"] != "decided");
        Vec::from_iter(own.map(|it| it["topic"].clone()))
    };

    place.wait_days(70);
    assert_eq!(topics(&renewal), ["revoked_returning"]);
    assert_eq!(topics(&upgrade), ["grant_expiring"]);
    let revocation = format!("revoke-model triage --grant {}", &renewal[..8]);
    let command = format!("propose {revocation} --title TEXT --approve");
    let status = place.ok("status --as ash").stdout;
    assert!(status.says(&command), "{status}");
    assert!(
        !status.says(&format!("renew {}", &renewal[..8])),
        "{status}"
    );

    // The revocation lapses. A freeze would stop the new version too.
    place.ok(&format!("{command} --as ash"));
    place.wait_days(2);
    let status = place.ok("status --as ash").stdout;
    assert!(
        status.says(&format!("To propose it again: althing {command}")),
        "{status}"
    );
    assert!(!status.says("althing stop"), "{status}");

    // Renewing the new version settles nothing.
    waiting(&place, &format!("renew {upgrade}"));
    place.wait_days(8);
    assert_eq!(topics(&renewal), ["revoked_returning"]);
    waiting(&place, &revocation);
    place.wait_days(2);
    assert!(topics(&renewal).is_empty());
}

#[test]
fn a_total_that_differs_from_the_voters_is_explained() {
    for (change, note) in [
        (
            "add-member fir",
            "weight that was added after this vote opened",
        ),
        (
            "remove-member cedar",
            "members who left after this vote opened",
        ),
    ] {
        let place = founded();
        let (change, _) = waiting(&place, change);
        place.wait_days(25);
        let (renewal, _) = waiting(&place, "renew triage");
        let show = |id: &str| place.ok(&format!("proposal show {id}")).stdout;
        assert!(!show(&renewal).says(note));

        for days in [6, 2] {
            place.wait_days(days);
            let text = show(&renewal);
            assert!(text.says(note) && !text.says("stopped nothing"), "{text}");
        }
        assert_eq!(place.status(&renewal), "rejected");
        assert!(!show(&change).says(note));
    }
}

#[test]
fn a_successor_is_known_from_the_deadline_on_and_starts_without_votes() {
    let place = founded();
    waiting(&place, "change-member cedar --name gus");
    place.wait_days(40);
    assert_eq!(
        place.json_lines("log --actor gus"),
        place.json_lines("log --actor cedar")
    );
    let votes = |name: &str| place.json(&format!("members show {name}"))["participation"].take();
    assert_eq!(votes("gus"), json!({"votes": 0, "decisions": 0}));
    assert_eq!(votes("ash"), json!({"votes": 4, "decisions": 4}));
}

#[test]
fn after_a_replacement_both_the_member_and_its_new_key_can_be_named() {
    let place = founded();
    place.ok("key new cedar2");
    waiting(&place, "replace-key cedar --key cedar2");
    place.wait_days(40);
    for name in ["cedar", "cedar2"] {
        place.ok(&format!(
            "propose authorize-model {name} --title Test --approve --as {name}"
        ));
        let status = place.ok(&format!("status --as {name}")).stdout;
        assert!(status.says("as cedar."), "{status}");
    }
}
