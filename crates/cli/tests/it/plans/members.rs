//! What is said about members: their votes, their names, their keys and their machines.

use std::fs;

use serde_json::{Value, json};

use crate::harness::{KEYS, Place, Says as _};
use althing::keys::SigningKey;
use althing::{KeyAlgorithm, KeyStore, NodeId};

fn three_equals() -> Place {
    let place = Place::empty();
    for name in ["ada", "bea", "cid"] {
        place.ok(&format!("key new {name}"));
    }
    place.ok("init --name Clinics --founder ada --founder bea --founder cid");
    place
}

#[test]
fn lint_finds_the_vetoes_that_a_requirement_creates_and_the_conditions_without_effect() {
    let place = three_equals();
    for (conditions, expected) in [
        (json!({"voting_seconds": 1_209_600}), None),
        (json!({"weight": "2/3"}), None),
        (
            json!({"weight": "3/4"}),
            Some("can't be met without ada or bea or cid"),
        ),
        (
            json!({"approvers": 5}),
            Some("can't be met without ada or bea or cid"),
        ),
        (
            json!({"weight": "1/5", "approvers": 1, "voting_seconds": 86_400}),
            Some("has no effect"),
        ),
        (json!({"weight": ">1/2"}), Some("has no effect")),
        (
            json!({"weight": "1/2", "early": false}),
            Some("have no effect: the share of the votes."),
        ),
    ] {
        let mut requirement = conditions;
        requirement["name"] = json!("rule");
        requirement["kinds"] = json!(["authorize-model", "authorize-agent", "delegation"]);
        place.file("policy.json", json!([requirement]).to_string());

        let report = place.json("policy lint policy.json");
        let remarks = report["remarks"].as_array().unwrap();
        assert_eq!(
            remarks.len(),
            usize::from(expected.is_some()),
            "{requirement}: {report}"
        );
        assert!(
            expected.is_none_or(|it| report.to_string().contains(it)),
            "{report}"
        );
    }
}

#[test]
fn a_role_that_no_requirement_needs_does_not_hide_the_number_of_approvals() {
    let place = Place::empty();
    for name in ["ada", "bea", "cid", "dan"] {
        place.ok(&format!("key new {name}"));
    }
    place.ok(
        "init --name N --founder ada --founder bea --founder cid --founder dan --role dan=security",
    );
    let report = place.json("propose authorize-model triage --title Test --approve --as ada");
    assert_eq!(report["plan"]["steps"][0]["prospect"]["approvals"], 2);
}

#[test]
fn old_votes_keep_the_name_of_the_time() {
    let place = Place::founded();
    let old = place.json("propose authorize-model triage --title Test --approve --as bea");
    let old = old["proposal_id"].as_str().unwrap();
    for name in ["ada", "dan"] {
        place.ok(&format!("vote {old} approve --as {name}"));
    }
    place.pass("change-member bea --name eve");
    let new = place.pass("authorize-model scribe");

    let second_voter =
        |id: &str| place.json(&format!("proposal show {id}"))["votes"][1]["voter"]["name"].take();
    assert_eq!([second_voter(old), second_voter(&new)], ["bea", "eve"]);
    let text = place.ok(&format!("proposal show {old}")).stdout;
    assert!(
        text.says("bea proposed") && !text.contains("eve "),
        "{text}"
    );

    for order in ["", "--reverse"] {
        let log = place
            .ok(&format!("log --operation vote_cast {order}"))
            .stdout;
        let approved = |id: &str, name| log.says(&format!("{}: {name} approves", &id[..8]));
        assert!(approved(old, "bea") && approved(&new, "eve"), "{log}");
    }

    let report = place.ok("report --since 2020-01-01 --out -").stdout;
    for expected in [
        "ada, bea, dan",
        "ada, eve, dan",
        "2 of 2 decisions as bea, 1 of 1 decision as eve",
    ] {
        assert!(report.contains(expected), "{expected}");
    }
}

#[test]
fn the_report_counts_a_vote_that_came_after_the_decision() {
    let place = Place::founded();
    let id = place.pass("authorize-model triage");
    let members_who_voted = || {
        let report = place.ok("report --since 2020-01-01 --out -").stdout;
        report.matches("1 of 1 decision").count()
    };
    assert_eq!(members_who_voted(), 3);

    place.ok(&format!("vote {id} reject --reason Untested --as cid"));
    assert_eq!(members_who_voted(), 4);
}

#[test]
fn a_name_that_was_reused_selects_nobody() {
    let place = Place::founded();
    let first = place.json("members")["nodes"][2]["id"].take();
    place.pass("remove-member cid");
    place.ok("replay --without cid");
    place.ok("key new newcomer");
    place.pass("add-member newcomer --name cid");

    for command in ["log --actor", "replay --without"] {
        let error = place.run(&format!("{command} cid --json")).exits(3).json()["error"].take();
        assert_eq!(error["code"], "member.ambiguous");

        let (_, ids) = error["message"]
            .as_str()
            .unwrap()
            .split_once("first ")
            .unwrap();
        let (id, _) = ids.split_once(',').unwrap();
        assert!(first.as_str().unwrap().contains(id), "{error}");
        place.ok(&format!("{command} {id}"));
    }
}

#[test]
fn a_members_short_id_is_not_taken_for_an_entry() {
    let place = Place::founded();
    let keys = (0..=u8::MAX).map(|seed| SigningKey::from_seed(KeyAlgorithm::MlDsa44, &[seed; 32]));
    let short_id = |key: &SigningKey| NodeId::of_first_key(key.public_key()).short();
    let key = keys
        .flatten()
        .find(|key| short_id(key).parse::<u64>().is_ok())
        .unwrap();
    KeyStore::new(place.path(KEYS))
        .import("eve", &key, None)
        .unwrap();
    place.pass("add-member eve");
    place.ok(&format!("replay --without {}", short_id(&key)));
}

#[test]
fn every_step_after_losing_a_key_leads_to_a_claim() {
    let place = Place::empty();
    place.ok("key new ada");
    place.ok("init --name Clinics --founder ada");
    assert!(!place.ok("status").stdout.says("can't vote"));

    let keys = place.path(".local/share/althing/keys");
    fs::remove_file(keys.join("ada.pem")).unwrap();
    let propose = "propose authorize-model triage --title Test";
    let leads_to_claim = |line: &str| {
        let error = place.run(&format!("{line} --json")).json()["error"].take();
        let hint = error["hint"].as_str().unwrap_or_default();
        assert!(
            hint.contains("key claim NAME --for MEMBER"),
            "{line}: {error}"
        );
        assert!(place.ok("status").stdout.says("You can't vote here"));
    };
    leads_to_claim(propose);
    leads_to_claim("key new ada");
    fs::remove_file(keys.join("ada.pub.json")).unwrap();
    leads_to_claim(propose);
    place.ok("key new ada-2");
    leads_to_claim(propose);
    place.ok("key claim ada-2 --for ada --out claim.json");
}

#[test]
fn each_plan_for_a_removal_says_that_the_members_models_stop() {
    let place = three_equals();
    let of_host = place.ok("propose remove-member ada --title Test --dry-run --as bea");
    assert!(
        of_host
            .stdout
            .says("machines, once another member is the host.")
    );

    for line in [
        "propose remove-member cid --title Test --approve --as cid",
        "vote cid approve --as ada",
    ] {
        let warnings: Value = place.json(line)["plan"]["warnings"].take();
        assert!(
            warnings
                .to_string()
                .contains("Removing cid stops every model"),
            "{warnings}"
        );
    }
}

#[test]
fn a_claim_without_a_ledger_asks_for_the_whole_id() {
    let group = three_equals();
    let ledger = group.json("verify")["ledger"].take();
    let ledger = ledger.as_str().unwrap();
    let member = group.json("members show bea")["id"].take();
    let member = member.as_str().unwrap();
    let (_, hash) = member.rsplit_once(':').unwrap();

    let place = Place::empty();
    place.ok("key new bea-2");
    let claim = |id: &str| place.run(&format!("key claim bea-2 --for {id} --group {ledger}"));
    let refused = claim(&hash[..8]).stderr;
    assert!(
        refused.says("whole id, which `althing members show NAME` prints"),
        "{refused}"
    );
    assert!(!refused.says("--group"), "{refused}");
    claim(member).exits(0);
}
