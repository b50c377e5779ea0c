//! Tokens that are bound to a member or have the operator permission.

use std::fs;

use serde_json::{Value, json};

use super::{propose, recent_group, run_now, token};
use crate::server::Server;
use crate::support::http::Request;
use crate::support::waiting::{wait_for, wait_until};
use althing::Seconds;
use althing::ledger::clock::system_time;

#[test]
fn a_sign_token_works_for_one_member_only() {
    let place = recent_group();
    let of_ada = token(&place, "--scope sign --member ada");
    // Both keys are here, so this one starts unbound, like a token from an earlier release.
    let unbound = token(&place, "--scope sign");
    let ada = Server::start(&place, "--sign-as ada");
    let bea = Server::start(&place, "--sign-as bea");
    let (status, problem) = propose(&bea, &of_ada, "a");
    assert_eq!(
        (status, &problem["code"]),
        (403, &json!("access.other-member"))
    );
    assert_eq!(propose(&ada, &of_ada, "b").0, 200);

    // Reading binds nothing.
    assert_eq!(ada.request("GET /v1/nodes", &unbound, "").0, 200);
    assert_eq!(propose(&bea, &unbound, "c").0, 200);
    assert_eq!(propose(&ada, &unbound, "d").0, 403);
    drop((ada, bea));
    let ada = Server::start(&place, "--sign-as ada");
    assert_eq!(propose(&ada, &unbound, "e").0, 403);

    place.file(
        "althing-ledger/token-bindings.json",
        r#"{"version":2,"tokens":{}}"#,
    );
    assert_eq!(propose(&ada, &unbound, "f").0, 500);
}

#[test]
fn new_tokens_get_the_only_local_member_and_no_implied_operator_permission() {
    let place = recent_group();
    let keys = place.json("key list");
    let dir = keys["keys"][0]["directory"].as_str().unwrap();
    fs::remove_file(format!("{dir}/bea.pub.json")).unwrap();
    token(&place, "--scope sign --scope submit --scope record");
    token(&place, "--operator");
    run_now(&place, "token create test --scope read --member ada").exits(2);
    let tokens = &run_now(&place, "token list --json").json()["tokens"];
    assert_eq!(tokens[0]["member"], keys["keys"][0]["node"]);
    assert_eq!(tokens[0]["operator"], false);
    assert_eq!(tokens[1]["operator"], true);
    assert_eq!(tokens[1]["scopes"], json!(["check"]));
}

#[test]
fn an_expired_token_is_an_outage_for_a_client_but_not_for_a_login() {
    let place = recent_group();
    let end = system_time().saturating_add(Seconds::new(5).unwrap());
    let [person, client] = ["person", "client"].map(|name| {
        let line = format!("token create {name} --scope read --expires {end} --json");
        let created = run_now(&place, &line).exits(0).json();
        created["secret"].as_str().unwrap().to_owned()
    });
    let server = Server::start(&place, "--access tokens");
    wait_until("the tokens have expired", || system_time() > end);

    let login = Request::unchunked("POST /login")
        .header("content-type", "application/x-www-form-urlencoded");
    login
        .body(format!("token={person}&to=/"))
        .send(&server.address)
        .is(401);
    assert_eq!(server.request("GET /v1/status", &client, "").0, 401);

    let attention = wait_for("an outage", || {
        let attention = run_now(&place, "status --json").json()["attention"].take();
        (attention[0]["kind"] == "outage").then_some(attention)
    });
    assert_eq!(attention.as_array().unwrap().len(), 1, "{attention}");
    assert!(
        attention.to_string().contains("token of client"),
        "{attention}"
    );
}

#[test]
fn only_a_new_token_drops_long_expired_ones_so_their_clients_are_still_reported() {
    let place = recent_group();
    let secret = token(&place, "--scope read");
    let path = place.path("althing-ledger/tokens.json");
    let stored = || serde_json::from_slice::<Value>(&fs::read(&path).unwrap()).unwrap();
    let count = || stored()["tokens"].as_array().unwrap().len();

    let mut file = stored();
    let tokens = file["tokens"].as_array_mut().unwrap();
    tokens[0]["created_at"] = json!("2020-01-01T00:00:00.000000Z");
    tokens[0]["expires_at"] = tokens[0]["created_at"].clone();
    for number in 0..1_001_u32 {
        let mut unused = tokens[0].clone();
        unused["id"] = json!(format!("{number:08}"));
        unused["name"] = json!("unused");
        unused["sha256"] = json!(althing::Digest::of(&number.to_be_bytes()));
        tokens.push(unused);
    }
    fs::write(&path, file.to_string()).unwrap();

    run_now(&place, "token list").exits(0);
    run_now(&place, "token revoke 00000000").exits(0);
    let server = Server::start(&place, "--access tokens");
    assert_eq!(server.request("GET /v1/status", &secret, "").0, 401);
    wait_until("the refusal is an outage", || {
        run_now(&place, "status --json").json()["attention"][0]["kind"] == "outage"
    });
    assert_eq!(count(), 1_001);

    token(&place, "--scope read");
    assert_eq!(count(), 2);
}

#[test]
fn unreadable_tokens_show_in_the_readiness_and_the_status() {
    let place = recent_group();
    token(&place, "--scope read");
    let server = Server::start(&place, "--access tokens");
    assert_eq!(server.get("/readyz").0, 200);

    fs::write(place.path("althing-ledger/tokens.json"), "{").unwrap();
    let (status, problem) = server.get("/readyz");
    let problem: Value = serde_json::from_str(&problem).unwrap();
    assert_eq!((status, &problem["code"]), (503, &json!("token.malformed")));
    let status = run_now(&place, "status --json").json();
    assert_eq!(status["attention"][0]["kind"], "unreadable_tokens");
}

#[test]
fn checks_without_a_token_need_attention_unless_they_are_a_strangers() {
    let [(exposed, exposed_server), (own, own_server)] = [(); 2].map(|()| {
        let place = recent_group();
        super::decide(&place, "authorize-model triage");
        let server = Server::start(&place, "--access tokens");
        (place, server)
    });
    let is_reported = |place| {
        let status = run_now(place, "status --json").json();
        status["attention"].to_string().contains("missing_token")
    };
    let forwarded = |route| Request::new(route).header("X-Forwarded-For", "192.0.2.1");
    wait_until("the refusal is reported", || {
        forwarded("GET /v1/gate?subject=triage")
            .send(&own_server.address)
            .is(503);
        is_reported(&own)
    });
    token(&own, "--scope record");
    assert!(!is_reported(&own));

    for request in [
        forwarded("GET /v1/check?subject=triage"),
        Request::new("GET /v1/check?subject=guess"),
        Request::new("GET /v1/status?subject=triage"),
    ] {
        request.send(&exposed_server.address).is(401);
    }
    // The use of this token is stored together with any refusal.
    let secret = token(&exposed, "--scope read --expires 2099-01-01");
    exposed_server.request("GET /v1/status", &secret, "");
    wait_until("the use is stored", || {
        let stored = fs::read_to_string(exposed.path("althing-ledger/token-bindings.json"));
        stored.is_ok_and(|text| text.contains("used_at"))
    });
    assert!(!is_reported(&exposed));
}
