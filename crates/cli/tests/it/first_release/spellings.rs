//! The first release's commands and routes on a ledger of today.

use serde_json::{Value, json};

use super::{columns, installation};
use crate::harness::{Place, TRIAGE};
use crate::operations::{decide, recent_group, run_now, token};
use crate::server::Server;

#[test]
fn that_releases_readme_still_works() {
    let place = Place::empty();
    place.ok("key new clinic");
    place.ok("key new university");
    let founded = place.json("init --name hospitals --founder clinic --founder university:2");
    let proposed = place.json(&format!(
        "propose authorize-model {TRIAGE} --title 'Triage 1.2' --scope environment=prod --duration 90d --as clinic"
    ));
    let id = &proposed["proposal_id"].as_str().unwrap()[..4];
    place.ok("proposal list");
    place.ok(&format!("vote {id} approve --as clinic"));
    place.ok(&format!("vote {id} approve --as university"));
    let check = format!("authorization check {TRIAGE} --kind model --context environment=prod");
    let answer = place.json(&check);
    assert_eq!(answer["schema"], "althing.authorization-check/1");
    assert_eq!(
        answer["grants"][0]["granted_seq"],
        place.json("log --operation authorization_granted")["seq"]
    );
    let why = place
        .run(&format!("authorization why {TRIAGE} --kind model --json"))
        .exits(3)
        .json();
    assert_eq!(
        why["grants"][0]["decision"]["electorate"][1]["ballot"]["decision"],
        "approve"
    );
    place.ok("verify");
    place.ok(&format!(
        "receipt create {id} --as clinic --as university -o receipt.json"
    ));
    let verify = "receipt verify receipt.json";
    let verified = place.json(&format!(
        "{verify} --origin {}",
        founded["origin"].as_str().unwrap()
    ));
    assert!(verified["authorized_as_of"].is_string(), "{verified}");
    place.run(verify).exits(12);
    place
        .run(&format!("{verify} --origin {}", "0".repeat(64)))
        .exits(12);

    // The alias takes the same path as `check`.
    place.ok(&format!("block {TRIAGE}"));
    place.run(&check).exits(3);
}

#[test]
fn old_options_are_translated_or_name_their_replacement() {
    let place = Place::founded();
    let parent = place.pass("authorize-agent urn:agent:a");
    place.ok("key new eve");
    place.file("policy.json", "[]");
    for (old, field, value) in [
        (
            format!("delegation urn:agent:b --param parent={parent}"),
            "parent",
            json!(parent),
        ),
        (
            format!("revoke-agent urn:agent:a --param=grant_id=\"{parent}\""),
            "grant_id",
            json!(parent),
        ),
        (
            "add-node eve --file eve --param weight=3".to_owned(),
            "weight",
            json!(3),
        ),
        (
            "--description delegation --duration=1h authorize-model urn:m:c".to_owned(),
            "subject",
            json!("urn:m:c"),
        ),
    ] {
        assert_eq!(
            place.json(&format!("propose {old} --title T --as ada"))["action"][field],
            value
        );
    }
    assert_eq!(
        place.ok("-v key export ada --public").stdout,
        place.ok("key show ada").stdout
    );
    assert_eq!(
        place.json("proposal list --status executed")["proposals"][0]["proposal_id"],
        parent
    );
    place.ok("--no-snapshot --wait 5 verify --full --invariants");
    place.ok("policy lint --file policy.json");
    place.ok("init --name G --founder ada --policy default --ledger other");
    place.file("old.toml", "[[nodes]]\nname = \"clinic\"\n");
    for (line, replacement) in [
        (
            "init --name G --founder ada --policy uniform --ledger third",
            "built-in rules",
        ),
        ("log --operation prediction_recorded", "records find"),
        (
            "log --operation=checkpoint_recorded",
            "--operation state_recorded",
        ),
        ("log --operation vote", "possible values"),
        ("simulate run old.toml", "examples/scenarios"),
        ("node blast-radius ada", "--without"),
        ("snapshot create", "replay"),
        ("serve --rate 5", "--max-connections"),
        ("predict record --keyed-input", "input_digest"),
        (
            "propose authorize-model urn:m:a --title T --param artifact_digest=1",
            "--artifact",
        ),
    ] {
        assert!(
            place.run(line).exits(2).stderr.contains(replacement),
            "{line}"
        );
    }
}

#[test]
fn old_keys_sign_a_genesis_and_old_checkpoints_are_shown() {
    let place = installation();
    place.ok("init --name G --founder keys/clinic.pub.json --keys none --out genesis.json");
    let refused = place.run("genesis sign genesis.json --as lab-2").exits(4);
    assert!(refused.stderr.contains("genesis.not-a-founder"));
    assert_eq!(
        place.json("genesis sign genesis.json --as clinic")["missing"],
        json!([])
    );
    place.ok("init --from genesis.json");
    assert_eq!(
        place.json("checkpoint show checkpoint.txt")["root"],
        place.json("verify --ledger old")["merkle_root"]
    );
}

#[test]
fn close_and_execute_apply_deadlines() {
    let place = Place::founded();
    let (passed, open) = (
        place.pass("authorize-model urn:m:a"),
        place.propose("authorize-model urn:m:b"),
    );
    assert_eq!(
        place.json(&format!("execute {passed}"))["status"],
        "executed"
    );
    place.run(&format!("close {open}")).exits(3);
    place.ok(&format!("close {passed}"));
    let withdrawn = place.propose("authorize-model urn:m:c");
    place.ok(&format!("withdraw {withdrawn} --as ada"));
    let refused = place.run(&format!("close {withdrawn} --json")).exits(3);
    assert_eq!(refused.json()["error"]["code"], "proposal.closed");
    place.wait_days(8);
    let closed = place.json(&format!("close {open}"));
    assert_eq!(closed["status"], "rejected");
    assert_eq!(closed["entries"], json!([place.json("verify")["entries"]]));
    place.run(&format!("execute {open}")).exits(3);
}

fn prediction(environment: &str) -> Value {
    json!({
        "model": TRIAGE,
        "model_version": "1.2",
        "input": {"age": 61},
        "user_id": "patient-7",
        "context": {"environment": environment},
    })
}

#[test]
fn predict_record_judges_each_line_and_stops_at_a_bad_one() {
    let place = Place::founded();
    place.pass(&format!(
        "authorize-model {TRIAGE} --scope environment=prod"
    ));
    let record = |input: String| place.run_with("predict record --json", input.as_bytes());
    let [prod, test] = ["prod", "test"].map(prediction);
    let report = record(format!("{prod}\r\n\n{test}")).exits(0).json();
    assert_eq!(
        [
            &report["authorized"],
            &report["unauthorized"],
            &report["last_entry"]
        ],
        [1, 1, 2]
    );
    record(format!("{prod:#}")).exits(0);
    assert!(
        record(format!("{prod}\n{{}}\n{prod}\n"))
            .exits(2)
            .stdout
            .contains("line 2")
    );
    let records = place.json_lines("records find --person patient-7");
    assert_eq!(records.len(), 4);
    assert_eq!(
        records[0]["input"],
        json!(althing::Digest::of(br#"{"age":61}"#))
    );
    assert!(!records[0].to_string().contains("patient-7"));
}

#[test]
fn old_routes_answer_and_a_retried_prediction_is_recorded_once() {
    let place = recent_group();
    decide(
        &place,
        &format!("authorize-model {TRIAGE} --scope environment=prod"),
    );
    let secret = token(&place, "--scope predict --scope read --scope submit");
    let server = Server::start(&place, "--access tokens");
    let ask = |verb: &str| {
        let query = format!("kind=model&subject={TRIAGE}&context=environment=prod");
        server
            .request(
                &format!("GET /v1/authorizations/{verb}?{query}"),
                &secret,
                "",
            )
            .1
    };
    let grant = ask("check")["grants"][0]["id"].as_str().unwrap().to_owned();
    assert_eq!(ask("why")["grants"][0]["decision"]["proposal_id"], grant);
    let executed = server.request(&format!("POST /v1/proposals/{grant}/execute"), &secret, "");
    assert_eq!(executed.1["proposal"]["status"], "executed");
    assert_eq!(
        server.request("GET /v1/predictions/models", &secret, "").0,
        410
    );

    let keyed = format!("{secret}\r\nidempotency-key: k");
    let send = |server: &Server, environments: [&str; 2]| {
        let body = json!({"predictions": environments.map(prediction)});
        server.request("POST /v1/predictions", &keyed, &body.to_string())
    };
    let (status, first) = send(&server, ["prod", "test"]);
    assert_eq!(
        (status, &first["results"][1]["verdict"]),
        (201, &json!("unauthorized"))
    );
    assert_eq!(server.request("POST /v1/predictions", &secret, "{}").0, 422);
    assert_eq!(
        server
            .request("POST /v1/predictions", &token(&place, "--scope read"), "{}")
            .0,
        403
    );
    drop(server);
    let (status, again) = send(&Server::start(&place, ""), ["prod", "other"]);
    assert_eq!(
        (status, &again["results"][0]),
        (
            200,
            &json!({"entry": 1, "verdict": grant, "replayed": true})
        )
    );
    assert_eq!(
        again["results"][1]["problem"]["code"],
        "idempotency.other-prediction"
    );
    assert_eq!(
        run_now(&place, "records find --json")
            .stdout
            .lines()
            .count(),
        2
    );
}

#[test]
fn commands_of_both_releases_have_the_old_fields() {
    let place = Place::empty();
    let key = place.json("key new ada");
    assert!(key["did"].is_string() && key["did"] == key["node"], "{key}");
    assert_eq!(place.json("init --name G --founder ada")["nodes"], 1);
    assert_eq!(
        columns(&place.json("node list")["nodes"], &["did", "status"]),
        json!([[key["did"], "active"]])
    );
    let id = place.propose("authorize-model urn:m:a --scope environment=prod");
    let vote = place.json(&format!("vote {id} approve --as ada"));
    assert_eq!(vote["decision"], "approve");
    assert!(vote["vote_id"].is_string(), "{vote}");
    let shown = place.json(&format!("proposal show {id}"));
    assert_eq!(
        columns(&shown["ballots"], &["voter", "decision"]),
        json!([[key["did"], "approve"]])
    );
    assert_eq!(
        columns(
            &place.json("authorization list")["authorizations"],
            &["subject", "scope"]
        ),
        json!([["urn:m:a", {"environment": ["prod"]}]])
    );
}
