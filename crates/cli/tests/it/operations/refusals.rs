//! What the gate has refused lately, and the commands that the status suggests.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::attention::kinds;
use super::kept_ballots::member_token;
use super::{decide, recent_group, run_now, token};
use crate::harness::{Place, Says as _};
use crate::server::Server;
use crate::support::waiting::wait_until;

fn encoded(text: &str) -> String {
    String::from_iter(text.bytes().map(|byte| format!("%{byte:02X}")))
}

fn query(subject: &str, context: &[&str]) -> String {
    let pairs = context.iter().map(|it| format!("&context={}", encoded(it)));
    let context = String::from_iter(pairs);
    format!("GET /v1/gate?subject={}{context}", encoded(subject))
}

fn refused(place: &Place) -> Vec<Value> {
    let status = run_now(place, "status --json").exits(0).json();
    status["refused"].as_array().unwrap().clone()
}

fn await_count(place: &Place, expected: usize) {
    wait_until("the denials are recorded", || {
        let counts = refused(place).into_iter().map(|it| it["count"].as_u64());
        counts.flatten().sum::<u64>() == expected as u64
    });
}

/// Runs a command in a real shell, and returns the id of its proposal.
fn paste(place: &Place, command: &str) -> String {
    let output = Command::new("/bin/sh")
        .args([
            "-c",
            &format!("{command} --approve --as ada --wait 60 --json"),
        ])
        .env_clear()
        .env(
            "PATH",
            Path::new(env!("CARGO_BIN_EXE_althing")).parent().unwrap(),
        )
        .env("HOME", place.dir.path())
        .current_dir(place.dir.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    report["proposal_id"].as_str().unwrap().to_owned()
}

#[test]
fn the_suggested_command_is_safe_to_paste_and_allows_what_was_refused() {
    let place = recent_group();
    let token = token(&place, "--scope read --scope check");
    let server = Server::start(&place, "");
    let requests = [
        query("fraud", &["environment=prod"]),
        query("--help", &["-k=it's $(echo >pwned) `echo >pwned` \\ \"<b>"]),
        query("urn:model:a%1B%5B2J%0Ab", &[]),
        query("urn:model:a';$(echo)", &[]),
    ];
    for request in requests.iter().chain([&requests[0]]) {
        assert_eq!(server.request(request, &token, "").0, 403, "{request}");
    }
    await_count(&place, requests.len() + 1);

    let status = run_now(&place, "status --json").json();
    assert!(kinds(&status).is_empty(), "{status}");
    let text = run_now(&place, "status").stdout;
    println!("{text}");
    assert!(!text.contains('\u{1b}') && text.says("fraud: 2 times"));
    let today = server.request_text("GET /", &token, "").1;
    assert!(today.contains("Propose to allow it") && !today.contains("<b>"));
    assert_eq!(
        server
            .request("GET /v1/status", &member_token(&place, &server), "")
            .1["refused"],
        serde_json::json!([])
    );

    for refusal in refused(&place) {
        let command = refusal["command"].as_str().unwrap();
        assert!(!text.contains(command), "{command}");
        let mut status = place.command("status");
        let own = status
            .arg(refusal["subject"].as_str().unwrap())
            .output()
            .unwrap();
        assert!(
            String::from_utf8_lossy(&own.stdout).contains(&format!("{command}\n")),
            "{own:?}"
        );
        let id = paste(&place, command);
        let commands = Value::from(refused(&place)).to_string();
        assert!(commands.contains(&format!("althing proposal show {}", &id[..8])));
        run_now(&place, &format!("vote {id} approve --as bea --wait 60")).exits(0);
    }
    for request in &requests {
        assert_eq!(server.request(request, &token, "").0, 200, "{request}");
    }
    assert!(refused(&place).is_empty() && !place.path("pwned").exists());
}

#[test]
fn only_a_first_grant_for_a_model_is_suggested_and_a_revocation_is_named() {
    let place = recent_group();
    for model in ["frozen", "revoked"] {
        decide(&place, &format!("authorize-model {model}"));
    }
    decide(&place, "authorize-model limited --scope environment=prod");
    decide(&place, "revoke-model revoked");
    decide(
        &place,
        "authorize-model capped --scope tool=pay --scope max_amount=100",
    );
    run_now(
        &place,
        "propose authorize-model unwanted --title Test --as ada",
    )
    .exits(0);
    run_now(&place, "vote unwanted reject --reason No --as ada").exits(0);
    run_now(&place, "stop frozen --freeze --reason Test --as ada").exits(0);
    run_now(&place, "block urn:model:blocked --reason Test").exits(0);
    let token = token(&place, "--scope check");
    let server = Server::start(&place, "");

    let long = ["a", "b", "c", "d", "e"].map(|key| format!("{key}={}", "x".repeat(250)));
    let cases = [
        ("frozen", vec![], "It is frozen", false),
        ("blocked", vec![], "It is blocked here", false),
        ("smuggler", vec!["artifact=1, b=2"], "1 time", false),
        ("revoked", vec![], "The group revoked it on", false),
        ("limited", vec![], "did not state: environment", false),
        ("capped", vec!["tool=delete"], "tool=delete: 1 time", false),
        (
            "capped",
            vec!["tool=pay", "amount=500"],
            "amount=500",
            false,
        ),
        ("urn:agent:intruder", vec!["tool=pay"], "1 time", false),
        ("unwanted", vec![], "is not going to pass", false),
        ("payer", vec!["amount=37"], "payer: 1 time", true),
    ];
    for (name, context, ..) in &cases {
        assert_eq!(server.request(&query(name, context), &token, "").0, 403);
    }
    await_count(&place, cases.len());

    for (name, _, remark, has_command) in &cases {
        let text = run_now(&place, &format!("status {name}")).stdout;
        let (_, list) = text.split_once("Refused in the last 7 days").unwrap();
        assert!(list.says(remark), "{text}");
        assert_eq!(list.contains("althing propose"), *has_command, "{text}");
    }

    // A part of a context would suggest a wider grant than the request needs.
    server.request(
        &query("limited", &long.each_ref().map(String::as_str)),
        &token,
        "",
    );
    await_count(&place, cases.len() + 1);
    let latest = &refused(&place)[0];
    assert!(
        latest["context"].is_null() && latest["command"].is_null(),
        "{latest}"
    );
    run_now(&place, "unblock blocked").exits(0);
}

#[test]
fn a_denial_keeps_only_named_keys_and_is_not_blamed_for_those_of_a_later_grant() {
    let place = recent_group();
    let token = token(&place, "--scope check");
    let server = Server::start(&place, "");
    let ask = |environment| {
        let request = query("fraud", &[environment, "to=eva@example.org"]);
        assert_eq!(server.request(&request, &token, "").0, 403);
        await_count(&place, 1);
        refused(&place).remove(0)
    };
    assert_eq!(ask("environment=prod")["context"], serde_json::json!({}));

    let propose = "propose authorize-model fraud --scope environment=prod --title T --approve";
    let proposal = run_now(&place, &format!("{propose} --as ada --wait 60 --json")).json();
    let id = proposal["proposal_id"].as_str().unwrap();
    assert_eq!(
        refused(&place)[0]["command"],
        format!("althing proposal show {}", &id[..8])
    );
    run_now(&place, &format!("vote {id} approve --as bea --wait 60")).exits(0);
    assert!(refused(&place).is_empty());

    assert_eq!(
        ask("environment=test")["context"],
        serde_json::json!({"environment": "test"})
    );
    assert!(!run_now(&place, "records find").stdout.contains("eva@"));
}

#[test]
fn a_log_with_the_option_erasable_keeps_no_context_of_a_denial() {
    let place = recent_group();
    let token = token(&place, "--scope check");
    let server = Server::start(&place, "--erasable");
    assert_eq!(
        server
            .request(&query("fraud", &["patient=anna"]), &token, "")
            .0,
        403
    );
    await_count(&place, 1);

    assert!(refused(&place)[0]["context"].is_null());
    assert!(
        !run_now(&place, "records find")
            .exits(0)
            .stdout
            .contains("anna")
    );
}
