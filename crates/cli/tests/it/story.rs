//! A group's life, as its people live it.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use crate::harness::{Place, TRIAGE, copy_dir};

#[test]
fn a_group_founds_itself_decides_and_proves_it() {
    let place = founded_on_two_machines();
    decides_about_a_model(&place);
    every_way_in_which_a_vote_ends(&place);
    changes_its_members(&place);
    judges_a_contradiction(&place);
    the_history_says_so(&place);
    strangers_can_check_it(&place);
    copies_and_damage(&place);
}

/// `cid` keeps the key elsewhere.
fn founded_on_two_machines() -> Place {
    let place = Place::empty();
    for name in ["ada", "bea", "dan", "cid --keys elsewhere"] {
        let key = place.json(&format!("key new {name}"));
        assert_eq!(key["algorithm"], "ML-DSA-65");
    }
    place.ok("key show cid --keys elsewhere --out cid.pub.json");
    let founders = "--founder ada --founder bea --founder cid.pub.json --founder dan:2";
    let drawn_up = place.json(&format!(
        "init --name Clinics {founders} --out founding.json"
    ));
    assert_eq!(drawn_up["missing"], json!(["cid"]));
    place.run("init --from founding.json").exits(4);
    let signed = place.ok("founding sign founding.json --as cid --keys elsewhere");
    assert!(signed.stderr.contains("Clinics"), "{signed:#?}");
    assert!(signed.stdout.contains("All founders have signed"));
    let founded = place.json("init --from founding.json");
    assert_eq!(founded["ledger"], drawn_up["ledger"]);
    let listed = place.json("node list");
    let weights = each(&listed["nodes"], |it| json!([it["name"], it["weight"]]));
    assert_eq!(
        weights,
        json!([["ada", 1], ["bea", 1], ["cid", 1], ["dan", 2]])
    );
    copy_dir(&place.path("elsewhere"), &place.path("visitor"));
    for file in ["cid.pem", "cid.pub.json"] {
        let keys = place.path(".local/share/althing/keys");
        fs::copy(place.path("elsewhere").join(file), keys.join(file)).unwrap();
    }
    place
}

fn decides_about_a_model(place: &Place) {
    let terms = "--scope environment=prod --duration 90d";
    let id = place.propose(&format!("authorize-model {TRIAGE} {terms}"));
    let check = format!("check {TRIAGE} --kind model --context environment=prod");
    assert_eq!(place.status(&id), "open");
    place.run(&check).exits(3);
    place.ok(&format!("vote {id} approve --as ada"));
    place.ok(&format!(
        "vote {id} reject --rationale 'no children' --as bea"
    ));
    place.ok(&format!("vote {id} approve --as dan"));
    assert_eq!(place.status(&id), "open");
    // A prefix is enough, and the last vote counts.
    let changed = place.ok(&format!("vote {} approve --as bea", &id[..8]));
    assert!(changed.stderr.contains(TRIAGE), "{changed:#?}");
    assert!(changed.stdout.starts_with("Passed."), "{changed:#?}");
    assert_eq!(place.status(&id), "passed");
    let allowed = place.json(&check);
    assert_eq!(allowed["allowed"], true);
    for elsewhere in [
        check.replace("=prod", "=test"),
        check.replace("triage", "other"),
        check.replace("kind model", "kind agent"),
    ] {
        place.run(&elsewhere).exits(3);
    }
    let recall = place.propose(&format!("revoke-model {TRIAGE}"));
    place.ok(&format!("vote {recall} approve --as bea"));
    place.ok(&format!("vote {recall} approve --as dan"));
    let denied = place.run(&format!("{check} --json")).exits(3).json();
    assert_eq!(denied["allowed"], false);
    let before = allowed["as_of_seq"].as_u64().unwrap();
    place.ok(&format!("{check} --at {before}"));
}

fn every_way_in_which_a_vote_ends(place: &Place) {
    let withdrawn = place.propose("authorize-agent did:example:porter");
    place.ok(&format!("withdraw {withdrawn} --as ada"));

    let rejected = place.propose("authorize-agent did:example:porter");
    place.ok(&format!("vote {rejected} reject --as dan"));
    place.wait_days(8);

    let policy = json!([{"kinds": ["authorize-agent"], "name": "doctors", "roles": {"doctor": 1}}]);
    place.file("policy.json", policy.to_string());
    let older = place.propose("update-policy policy.json --description Older");
    place.pass("update-policy policy.json");

    let unlucky = place.propose("change-node cid --name zoe");
    place.pass("change-node bea --name zoe --role doctor");
    for name in ["ada", "bea", "dan"] {
        place.ok(&format!("vote {unlucky} approve --as {name}"));
    }
    for (proposal, status) in [
        (&withdrawn, "withdrawn"),
        (&rejected, "rejected"),
        (&older, "superseded"),
        (&unlucky, "failed"),
    ] {
        assert_eq!(place.status(proposal), status);
        let listed = place.json(&format!("proposal list --status {status}"));
        let listed = each(&listed["proposals"], |it| it["proposal_id"].clone());
        assert_eq!(listed, json!([proposal]));
    }
}

fn changes_its_members(place: &Place) {
    place.ok("key new eve");
    place.pass("add-node eve");
    place.pass("remove-node cid");
    let left = place
        .run("propose lift-freeze * --title No --as cid")
        .exits(4);
    assert!(left.stderr.contains("[key.no-member]"), "{left:#?}");

    place.ok("key new eve-2");
    let rotated = place.ok("rotate-key eve-2 --as eve");
    assert!(rotated.stderr.contains("Your key changes"), "{rotated:#?}");
    // The member's name selects its new key, although the old one has that name.
    place.ok("propose remove-node ada --title No --dry-run --as eve");

    place.ok("key new eve-3");
    place.pass("replace-key eve --key eve-3");
    place
        .run("propose remove-node ada --title No --as eve-2")
        .exits(4);

    let listed = place.json("node list");
    let members = each(&listed["nodes"], |it| {
        json!([it["name"], it["weight"], it["roles"]])
    });
    let expected = json!([
        ["ada", 1, []],
        ["zoe", 1, ["doctor"]],
        ["dan", 2, []],
        ["eve", 1, []]
    ]);
    assert_eq!(members, expected);
}

/// Somebody has copied `ada`'s key, and votes in the same instant.
fn judges_a_contradiction(place: &Place) {
    let id = place.propose("emergency-freeze * --duration 12h");
    copy_dir(
        &place.path(".local/share/althing/keys"),
        &place.path("stolen"),
    );
    let now = place.now();
    let vote = |how: &str| format!("vote {id} {how} --as ada --now {now}");
    place.ok(&vote("reject --keys stolen --out ballot.json"));
    place.ok(&vote("approve"));
    let refused = place.run("submit ballot.json --json").exits(3).json();
    assert_eq!(refused["error"]["code"], "vote.contradiction");
    let found = place.json("evidence list");
    assert_eq!(found["evidence"].as_array().unwrap().len(), 1, "{found}");
    place.ok("evidence show ada");
    place.ok(&format!("vote {id} approve --as ada"));
}

fn the_history_says_so(place: &Place) {
    let entries = |filters: &str| place.json_lines(&format!("log {filters}"));
    let all = entries("");
    let numbers = |entries: &[Value]| -> Vec<u64> {
        entries
            .iter()
            .map(|it| it["seq"].as_u64().unwrap())
            .collect()
    };
    let last = all.len() as u64;
    assert_eq!(numbers(&all), (1..=last).collect::<Vec<_>>());
    assert_eq!(numbers(&entries("--reverse --limit 2")), [last, last - 1]);
    assert_eq!(numbers(&entries("--limit 2")), [1, 2]);

    let is = |operation: &'static str| move |it: &&Value| it["operation"] == operation;
    let votes = all.iter().filter(is("vote_cast")).count();
    assert_eq!(entries("--operation vote_cast").len(), votes);
    let first = place.json("proposal list")["proposals"][0].clone();
    let about = entries(&format!(
        "--proposal {}",
        first["proposal_id"].as_str().unwrap()
    ));
    let about: Vec<&str> = about
        .iter()
        .map(|it| it["operation"].as_str().unwrap())
        .collect();
    let votes = ["vote_cast"; 4];
    let decided = ["consensus_reached", "authorization_granted"];
    assert_eq!(
        about,
        [&["proposal_created"], &votes[..], &decided].concat()
    );

    let by_eve = entries("--actor eve");
    let by_eve: Vec<&str> = by_eve
        .iter()
        .map(|it| it["operation"].as_str().unwrap())
        .collect();
    assert_eq!(by_eve, ["node_added", "key_rotated", "key_replaced"]);
    let time = all[9]["timestamp"].as_str().unwrap();
    let (before, after) = (
        entries(&format!("--until {time}")),
        entries(&format!("--since {time}")),
    );
    assert_eq!(before.len() + after.len(), all.len());
    assert_eq!(after[0]["timestamp"], time);
    assert!(before.last().unwrap()["timestamp"].as_str().unwrap() < time);
}

/// The export has the eight operations of the Python library `pqc-ai-governance`.
fn strangers_can_check_it(place: &Place) {
    let audit = place.ok("export --format audit-json").json();
    let operations: BTreeSet<&str> = audit
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["operation"].as_str().unwrap())
        .collect();
    let expected = [
        "authorization_granted",
        "authorization_revoked",
        "byzantine_detected",
        "consensus_reached",
        "node_added",
        "node_removed",
        "proposal_created",
        "vote_cast",
    ];
    assert_eq!(operations, BTreeSet::from(expected));

    let grant = place.pass(&format!("authorize-model {TRIAGE} --duration 30d"));
    place.ok("checkpoint create --as bea --out checkpoint.txt");
    place.run("checkpoint verify checkpoint.txt").exits(12);
    place.ok("checkpoint sign checkpoint.txt --as dan");
    place.ok("checkpoint sign checkpoint.txt --as eve-3");
    place.ok("checkpoint verify checkpoint.txt");
    place.ok("verify --checkpoint checkpoint.txt");
    place.ok(&format!(
        "receipt create {grant} --checkpoint checkpoint.txt --out receipt.json"
    ));
    place.file("members.json", place.ok("receipt members").stdout);
    // Somebody who never saw the ledger, and knows its members.
    let asks = |subject: &str, how: &str| {
        place.run(&format!(
            "check {subject} --kind model --receipt receipt.json {how} --state new"
        ))
    };
    asks(TRIAGE, "--members members.json").exits(0);
    asks("did:example:other", "--members members.json").exits(3);
    asks(TRIAGE, "").exits(12);
}

fn copies_and_damage(place: &Place) {
    let verified = place.json("verify");
    assert_eq!(
        (&verified["ok"], &verified["problems"]),
        (&json!(true), &json!([]))
    );
    let (once, again) = (place.json("replay"), place.json("replay"));
    assert_eq!(once["state_hash"], again["state_hash"]);

    place.ok("export --format segments backup");
    place.ok("import backup --ledger second");
    place.ok("diff althing-ledger second");
    place.ok("export --format html page.html");
    let lines = place.ok("export --format jsonl").stdout;
    assert_eq!(lines, fs::read_to_string(place.segment()).unwrap());
    place.ok("propose authorize-agent did:example:porter --title More --as ada");
    place.run("diff althing-ledger second").exits(13);

    // One byte is changed in the middle of the copy.
    let segment = place.path("second/ledger/00000000000000000001.jsonl");
    let mut bytes = fs::read(&segment).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&segment, bytes).unwrap();
    let damaged = place.run("verify --ledger second --json").exits(10).json();
    assert_eq!(damaged["ok"], false);
    let repaired = place.json("repair --ledger second --out repaired");
    assert_eq!(repaired["kept"]["entries"], damaged["entries"]);
    place.run("verify --ledger repaired").exits(12);
    place.ok("verify --ledger repaired --forget");
}

#[test]
fn an_agent_passes_on_a_part_and_a_freeze_stops_both() {
    let place = Place::founded();
    let grant = place.pass("authorize-agent did:example:porter --scope ward=7 --scope ward=8");
    place
        .run(&format!(
            "propose delegation did:example:helper --parent {grant} --title All --as ada"
        ))
        .exits(3);
    place.pass(&format!(
        "delegation did:example:helper --parent {grant} --scope ward=7"
    ));
    let checks = |porter: i32, helper: i32| {
        let check = |who: &str| place.run(&format!("check did:example:{who} --context ward=7"));
        check("porter --kind agent").exits(porter);
        check("helper --kind delegation").exits(helper);
    };
    checks(0, 0);
    place.pass("emergency-freeze did:example:porter --duration 12h");
    checks(3, 3);
    place.pass("lift-freeze did:example:porter");
    checks(0, 0);
    place.pass("revoke-delegation did:example:helper");
    checks(0, 3);
    place.pass("revoke-agent did:example:porter");
    checks(3, 3);
}

/// A rehearsal may have one time for everything.
#[test]
fn a_vote_is_changed_within_one_instant() {
    let place = Place::founded();
    let now = place.now();
    let run = |line: &str| place.json(&format!("{line} --as ada --now {now}"));
    let proposed = run("propose authorize-model did:example:x --title T");
    let id = proposed["proposal_id"].as_str().unwrap();
    for decision in ["reject", "abstain", "approve"] {
        let voted = run(&format!("vote {id} {decision}"));
        assert_eq!(voted["votes"][0]["decision"], decision);
    }
    run("propose authorize-model did:example:y --title T");
    assert_eq!(place.json("evidence list")["evidence"], json!([]));
}

fn each(list: &Value, part: impl Fn(&Value) -> Value) -> Value {
    list.as_array().unwrap().iter().map(part).collect()
}
