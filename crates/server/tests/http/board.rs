//! Invitations, logins with a key or through a proxy, and the inventory.

use std::fs;
use std::io::{BufRead as _, Read as _};

use althing::ledger::clock::system_time;
use althing::ledger::signing::claim;
use althing::rules::action::NewMember;
use althing::testing::actions;
use althing::{Action, KeyAlgorithm, SigningKey, Timestamp, Weight};
use althing_server::TokenScope;
use althing_server::invitations::Invitations;
use serde_json::{Value, json};

use super::harness::{Answer, Group, Server};
use crate::support::http::Request;

pub const PROXY_SECRET: &str = "0123456789abcdef0123456789abcdef";
pub const PROXY_RULES: [&str; 2] = ["group:board=sign", "user:ops@clinic.example=operator"];

const JSON: (&str, &str) = ("content-type", "application/json");
pub const OWN_PAGE: (&str, &str) = ("sec-fetch-site", "same-origin");

pub fn new_key() -> SigningKey {
    SigningKey::generate(KeyAlgorithm::MlDsa44).unwrap()
}

pub fn post(server: &Server, path: &str, body: &Value) -> Answer {
    server.ask("POST", path, &[JSON], &body.to_string())
}

fn signed_challenge(server: &Server, key: &SigningKey) -> Value {
    let challenge = post(server, "/login/challenge", &json!({})).json()["challenge"].clone();
    let message = format!("althing/browser-login/v1\n{}", challenge.as_str().unwrap());
    json!({"challenge": challenge, "key": key.public_key(), "signature": key.sign_message(message.as_bytes()).unwrap()})
}

pub fn log_in(server: &Server, key: &SigningKey) -> String {
    let answer = post(server, "/login/key", &signed_challenge(server, key)).is(200);
    answer
        .header("set-cookie")
        .unwrap()
        .split(';')
        .next()
        .unwrap()
        .to_owned()
}

#[test]
fn an_invitation_works_once_and_opens_nothing_before_the_vote() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens");
    let (view, name) = (group.ledger.view().unwrap(), "ethics".parse().unwrap());
    let invitations = Invitations::new(&group.dir.join("ledger"), &view.state, system_time());
    let [cancelled, link] =
        [(); 2].map(|()| invitations.create(&name, false, Timestamp::MAX).unwrap());
    let (key, other) = (new_key(), new_key());
    let claimed =
        |key: &SigningKey, node| json!(claim(key, None, node, view.state.ledger).unwrap());
    let own = claimed(&key, key.node_id());

    post(&server, &cancelled, &own).is(404);
    let for_a_member = claimed(&key, group.keys[0].key.node_id());
    let mut unproven = own.clone();
    unproven["proof"] = for_a_member["proof"].clone();
    for wrong in [for_a_member, unproven] {
        assert_eq!(post(&server, &link, &wrong).outcome().1, "invitation.claim");
    }
    post(&server, &link, &own).is(200);
    assert_eq!(
        post(&server, &link, &claimed(&other, other.node_id()))
            .outcome()
            .1,
        "invitation.used"
    );

    let cookie = log_in(&server, &key);
    let get = |path: &str| server.ask("GET", path, &[("cookie", &cookie)], "");
    get("/v1/nodes").is(401);
    let page = get(&link).text();
    let fingerprint = &page.split_once("class=\"fingerprint\">").unwrap().1[..29];
    assert!(
        !server
            .ask("GET", &link, &[], "")
            .text()
            .contains(fingerprint)
    );
    assert!(invitations.confirm(&name, &fingerprint[..24]).is_err());
    let keys = invitations.confirm(&name, fingerprint).unwrap().keys;
    group.pass(Action::AddNode(Box::new(NewMember {
        domain: None,
        keys,
        name,
        roles: [].into(),
        weight: Weight::ONE,
    })));
    get(&link).is(303);
    get("/uses.csv").is(200);
}

#[test]
fn the_key_of_a_cancelled_invitation_is_not_approved() {
    let mut group = Group::new();
    let server = Server::start(&group, "");
    let (name, dir) = ("ethics".parse().unwrap(), group.dir.join("ledger"));
    let state = |group: &Group| group.ledger.view().unwrap().state.clone();
    let invite = |group: &Group| {
        let state = state(group);
        let invitations = Invitations::new(&dir, &state, system_time());
        let earlier = invitations.open_vote(&name).unwrap();
        (
            earlier,
            invitations.create(&name, false, Timestamp::MAX).unwrap(),
        )
    };
    let key = new_key();
    let keys = claim(&key, None, key.node_id(), state(&group).ledger).unwrap();
    post(&server, &invite(&group).1, &json!(keys)).is(200);
    let admission = Action::AddNode(Box::new(NewMember {
        domain: None,
        keys: keys.clone(),
        name: name.clone(),
        roles: [].into(),
        weight: Weight::ONE,
    }));
    let vote = group.open(admission.clone());
    let pages = || {
        ["/".to_owned(), format!("/proposals/{vote}")].map(|path| {
            let page = server.ask("GET", &path, &[], "").is(200).text();
            page.contains("Its invitation was cancelled")
        })
    };
    assert_eq!(pages(), [false; 2]);

    let (earlier, link) = invite(&group);
    assert_eq!((earlier, pages()), (Some(vote), [true; 2]));
    let approval = group.ballot(1, vote, althing::Decision::Approve);
    for command in [&approval, &group.proposal(admission)] {
        assert_eq!(server.submit(command).outcome().1, "invitation.cancelled");
    }
    server
        .submit(&group.ballot(2, vote, althing::Decision::Reject))
        .is(200);

    // The invitee may offer the same key again.
    post(&server, &link, &json!(keys)).is(200);
    server.submit(&approval).is(200);
}

#[test]
fn a_key_login_is_fresh_limited_and_ends_with_the_membership() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let key = &group.keys[2].key;
    let mut stranger = signed_challenge(&server, &new_key());
    post(&server, "/login/key", &stranger).is(401);
    stranger["key"] = json!(key.public_key());
    post(&server, "/login/key", &stranger).is(401);
    let login = signed_challenge(&server, key);
    assert_eq!(
        [(); 2].map(|()| post(&server, "/login/key", &login).status),
        [200, 401]
    );

    let (cookie, node) = (log_in(&server, key), key.node_id());
    let ask = |method, path| server.ask(method, path, &[("cookie", &cookie), OWN_PAGE], "");
    ask("GET", "/review").is(200);
    ask("GET", "/uses.csv").is(403);
    assert!(
        ask("GET", "/report?since=2020-01-01")
            .text()
            .contains("Use is not included: your login")
    );
    ask("POST", "/review").is(403);
    ask("POST", "/invitations?name=friend").is(401);
    server
        .ask("POST", "/v1/statements", &[("cookie", &cookie)], "[]")
        .is(401);
    let mut stream = Request::unchunked("GET /v1/events")
        .header("cookie", &cookie)
        .open(&server.address);
    let mut status = [0; 12];
    stream.read_exact(&mut status).unwrap();
    assert!(status.ends_with(b"200"));
    group.pass(Action::RemoveNode { node });
    ask("GET", "/review").is(401);
    group.open(actions::authorize("later"));
    let mut events = std::io::BufReader::new(stream).lines();
    assert!(!events.any(|line| line.unwrap().contains("urn:model:later")));
}

#[test]
fn a_proxy_identity_counts_only_when_configured_and_with_the_secret() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let (secret, board) = (
        ("x-althing-proxy-secret", PROXY_SECRET),
        ("x-forwarded-groups", "staff, board"),
    );
    let [chair, ops] =
        ["chair@clinic.example", "OPS@clinic.example"].map(|name| ("x-forwarded-email", name));
    Server::start(&group, "tokens")
        .ask("GET", "/", &[secret, chair, board], "")
        .is(401);

    let server = Server::start(&group, "signs proxy");
    server.ask("GET", "/", &[], "").is(401);
    let stop = |path: &str, headers: &[_]| {
        server.ask(
            "POST",
            &format!("{path}?subject=urn:model:triage"),
            headers,
            "",
        )
    };
    for (headers, status) in [
        (vec![OWN_PAGE, chair, board], 401),
        (vec![OWN_PAGE, (secret.0, "wrong"), chair, board], 403),
        (vec![OWN_PAGE, secret, chair, ops, board], 403),
        (vec![OWN_PAGE, secret, chair], 403),
        (vec![secret, chair, board], 401),
        (vec![OWN_PAGE, secret, chair, board], 303),
    ] {
        assert_eq!(stop("/stop", &headers).status, status, "{headers:?}");
    }
    let log = fs::read_to_string(group.dir.join("ledger/signing-log.jsonl")).unwrap();
    assert_eq!(
        log.matches("\"person\":\"chair@clinic.example\"").count(),
        4
    );

    let inventory = || {
        server
            .ask("GET", "/inventory.csv", &[secret, ops], "")
            .text()
    };
    stop("/stop/block", &[OWN_PAGE, secret, chair, board]).is(401);
    assert!(inventory().contains(",approved,"));
    let today = || server.ask("GET", "/", &[secret, ops], "").text();
    assert!(!today().contains("Blocked on this server"));
    stop("/stop/block", &[OWN_PAGE, secret, ops]).is(200);
    assert!(today().contains("Blocked on this server"));
    assert!(inventory().contains(",blocked here,"));

    for (path, field) in [("/stop/block", "reason"), ("/stop", "rationale")] {
        stop("/stop/unblock", &[OWN_PAGE, secret, ops]).is(303);
        let form = format!("subject=urn:model:triage&{field}=Wrong+side+in+{field}");
        server.ask("POST", path, &[OWN_PAGE, secret, ops, board], &form);
        let blocks = server.ask("GET", "/v1/blocks", &[secret, ops], "").json();
        assert_eq!(
            blocks["blocks"][0]["reason"],
            format!("Wrong side in {field}")
        );
    }
}

#[test]
fn the_inventory_keeps_proposed_facts_apart_from_approved_ones() {
    let mut group = Group::new();
    let server = Server::start(&group, "signs");
    let token = group.token(&[TokenScope::Sign]);
    let propose = |owner: &str| {
        let form = format!("kind=authorize-model&subject=triage&title=T&approve=on&owner={owner}");
        let answer = server.post("/propose", &token, &form).is(303);
        answer
            .header("location")
            .unwrap()
            .rsplit('/')
            .next()
            .unwrap()
            .parse()
            .unwrap()
    };
    let get = |path| server.ask("GET", path, &[], "").is(200).text();
    let ballot = group.ballot(1, propose("Ward"), althing::Decision::Approve);
    server.submit(&ballot).is(200);
    group.pass(actions::authorize("triage"));
    propose("<b>Lab");
    assert_eq!(
        get("/inventory.csv").lines().nth(1).unwrap(),
        "triage,Ward,,,,model,urn:model:triage,approved,\"member-0, member-1\",,<b>Lab,,,"
    );
    assert!(get("/authorizations").contains("<i class=\"soft\"><bdi>&lt;b&gt;Lab"));
    assert_eq!(
        ["/grants.csv", "/grants.csv?at=1"].map(|path| get(path).lines().count()),
        [3, 1]
    );
}

#[test]
fn the_server_does_not_pass_on_the_removal_of_its_only_host() {
    let group = Group::new();
    let server = Server::start(&group, "");
    let removal = |member: usize| {
        group.proposal(Action::RemoveNode {
            node: group.keys[member].key.node_id(),
        })
    };
    assert_eq!(
        server.submit(&removal(0)).outcome(),
        (409, "host.needed".to_owned())
    );
    server.submit(&removal(2)).is(200);
}
