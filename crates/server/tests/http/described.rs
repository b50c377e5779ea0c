//! Every route, held to what the service says of it.

use std::fs;

use althing::keys::MlDsaVerifier;
use althing::ledger::clock::system_time;
use althing::receipts::{ReceiptQuestion, ReceiptTrust};
use althing::rules::evidence::{ContradictingBallots, Evidence};
use althing::rules::tree_head::Cosignature;
use althing::testing::actions;
use althing::values::time::Seconds;
use althing::{Ballot, Checkpoint, Command, Context, Decision, GrantKind, Receipt, Statement};
use althing_hosting::Candidacy;
use althing_server::TokenScope;
use althing_server::tokens::TokenBinding;
use serde_json::json;

use super::harness::{Group, Server, key_of};

/// Has a member contradict itself on an open vote.
pub fn contradict(group: &mut Group, by: usize, on: althing::ProposalId) {
    let Command::Vote(one) = group.ballot(by, on, Decision::Approve) else {
        panic!("a ballot");
    };
    let other = Ballot {
        decision: Decision::Reject,
        ..one.content().clone()
    };
    let other = group.keys[by]
        .key
        .sign(Statement::new(other).unwrap())
        .unwrap();
    let found = ContradictingBallots::of(one, other).unwrap();
    group
        .ledger
        .submit(Command::Accuse(Box::new(Evidence::Ballots(found))))
        .unwrap();
}

/// Has members sign a checkpoint.
fn signed(group: &Group, note: &str) -> String {
    let mut checkpoint = Checkpoint::parse(note.as_bytes()).unwrap();
    for member in &group.keys[..2] {
        let posix_seconds = system_time().as_micros() / 1_000_000;
        let message = checkpoint
            .head()
            .message(member.key.node_id(), posix_seconds);
        let cosignature = Cosignature {
            signer: member.key.node_id(),
            posix_seconds,
            signature: member.key.sign_message(&message).unwrap(),
        };
        checkpoint
            .sign(&cosignature, member.key.public_key())
            .unwrap();
    }
    checkpoint.to_string()
}

#[test]
fn every_route_answers_as_it_is_described() {
    let mut group = Group::new();
    let grant = group.pass(actions::authorize("triage"));
    let open = group.open(actions::authorize("other"));
    contradict(&mut group, 2, open);
    let server = Server::start(&group, "signs tokens");
    let operator = TokenBinding::default()
        .with_operator()
        .with_proposals_for(actions::model("triage"));
    let created = group.tokens().create_bound(
        "all".parse().unwrap(),
        TokenScope::ALL.to_vec(),
        None,
        operator,
    );
    let token = format!("Bearer {}", created.unwrap().secret);
    let description = server.get("/openapi.json");
    let ask = |method: &str, path: &str, body: &str| {
        let mut headers = vec![
            ("authorization", token.as_str()),
            ("x-althing-token", token.trim_start_matches("Bearer ")),
        ];
        if path == "/v1/traces" {
            headers.push(("content-type", "application/json"));
        }
        server.ask(method, path, &headers, body).is(200)
    };
    let note = signed(&group, &ask("POST", "/v1/state-records", "").text());
    let evidence = ask("GET", "/v1/evidence", "").json()["evidence"][0]["seq"].clone();
    let segment = ask("GET", "/v1/segments", "").json()["segments"][0]["name"].clone();
    let login = group.login(0);
    let (view, url) = (group.ledger.view().unwrap(), "https://b.example".parse());
    let dir = group.dir.join("ledger");
    let keys = group.dir.clone();
    let stands = || Candidacy::stand(&dir, &view, url.clone().unwrap(), &mut key_of(1, &keys));
    let election = serde_json::to_string(&stands().unwrap()).unwrap();
    Candidacy::withdraw(&dir).unwrap();
    let draft = json!({"title": "New", "action": actions::authorize("new")}).to_string();
    let ballot = serde_json::to_string(&group.ballot(1, open, Decision::Approve)).unwrap();
    let question = "?kind=model&subject=urn:model:triage&context=environment=prod";
    let paths = description["paths"].as_object().unwrap();
    // A token is no use on the peers' routes. The tests in `schemas` call them with a member's key.
    let as_token = [("authorization", token.as_str())];
    server
        .ask("POST", "/v1/peers/exchange", &as_token, &login)
        .is(400);
    let news = format!(
        "/v1/peers/news?member={}&ticket={}",
        view.state.host.node, view.head.hash
    );
    server.ask("GET", &news, &as_token, "").is(401);
    // The cluster's tests call it on a node.
    server.ask("GET", "/v1/cluster", &as_token, "").is(404);
    let is_plain = |path: &str| {
        !["/v1/events", "/v1/cluster"].contains(&path) && !path.starts_with("/v1/peers/")
    };
    for (path, methods) in paths.iter().filter(|(path, _)| is_plain(path)) {
        for (method, operation) in methods.as_object().unwrap() {
            if path == "/v1/candidacy" {
                stands().unwrap();
            }
            let (filled, body) = match (method.as_str(), path.as_str()) {
                ("get", "/v1/check" | "/v1/gate" | "/v1/why") => {
                    (format!("{path}{question}"), String::new())
                }
                ("get", "/v1/proofs/inclusion") => (format!("{path}?entry=2"), String::new()),
                ("get", "/v1/proofs/consistency") => (format!("{path}?from=2"), String::new()),
                ("get", "/v1/nodes/{id}") => ("/v1/nodes/member-1".to_owned(), String::new()),
                ("post", "/v1/records/{what}") => {
                    let path = "/v1/records/action?subject=did:example:x";
                    (path.to_owned(), json!({"tool": "refill"}).to_string())
                }
                ("post", "/v1/blocks" | "/v1/blocks/remove") => {
                    (path.clone(), json!({"subject": "triage"}).to_string())
                }
                ("post", "/v1/proposal-requests") => (
                    path.clone(),
                    json!({"action": {"renew": {"subject": "triage"}}}).to_string(),
                ),
                ("post", "/v1/leases") => (path.clone(), json!({"leases": []}).to_string()),
                ("post", "/v1/confirmations") => (path.clone(), json!({"has": {}}).to_string()),
                ("post", "/v1/statements") => (path.clone(), ballot.clone()),
                ("post", "/v1/restore") => (
                    path.clone(),
                    json!({"checkpoint": note, "lines": "", "proof": []}).to_string(),
                ),
                ("post", "/v1/session" | "/v1/removal") => (path.clone(), login.clone()),
                ("post", "/v1/candidacy") => (path.clone(), election.clone()),
                ("post", "/v1/checkpoint") => {
                    (path.clone(), json!({"checkpoint": note}).to_string())
                }
                ("post", "/v1/preview" | "/v1/proposals") => (path.clone(), draft.clone()),
                ("post", "/v1/receipts") => (
                    path.clone(),
                    json!({"grant": grant, "checkpoint": note}).to_string(),
                ),
                // What the service has opened for its member just before.
                ("post", "/v1/proposals/{id}/withdraw") => {
                    let opened = ask("POST", "/v1/proposals", &draft).json();
                    let id = opened["proposals"][0]["proposal_id"]
                        .as_str()
                        .unwrap()
                        .to_owned();
                    (path.replace("{id}", &id), String::new())
                }
                (_, path) => {
                    let filled = path
                        .replace("{id}", &open.to_string())
                        .replace("{name}", segment.as_str().unwrap());
                    let seq = if path.contains("evidence") {
                        evidence.to_string()
                    } else {
                        "1".into()
                    };
                    (
                        filled.replace("{seq}", &seq),
                        r#"{"decision":"approve"}"#.to_owned(),
                    )
                }
            };
            let answer = ask(&method.to_uppercase(), &filled, &body);
            // Nothing else is recorded meanwhile.
            Candidacy::withdraw(&dir).unwrap();
            // The harness has held the body to its schema.
            let kind = answer.header("content-type").unwrap();
            let content = &operation["responses"]["200"]["content"];
            assert!(content[kind].is_object(), "{method} {path}: {kind}");
        }
    }
}

#[test]
fn a_mirror_and_a_receipt_need_no_trust_in_the_service() {
    let mut group = Group::new();
    let grant = group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "");
    let json = [("content-type", "application/json")];
    let note = server
        .ask("POST", "/v1/state-records", &json, "")
        .is(200)
        .text();
    assert_eq!(
        server.ask("POST", "/v1/state-records", &json, "").text(),
        note,
        "it is recorded once"
    );
    let body = json!({"grant": grant, "checkpoint": signed(&group, &note)}).to_string();
    let receipt = server.ask("POST", "/v1/receipts", &json, &body).is(200);
    let ledger = group.ledger.view().unwrap().state.ledger;
    let verified = Receipt::parse(&receipt.body).unwrap();
    let verified = verified
        .verify(&ReceiptTrust::Ledger(ledger), &MlDsaVerifier)
        .unwrap();
    let question = ReceiptQuestion {
        kind: GrantKind::Model,
        subject: &actions::model("triage"),
        context: &Context::default(),
        now: system_time(),
        max_age: Seconds::HOUR,
    };
    assert!(verified.check(&question).unwrap().is_allowed());

    let name = server.get("/v1/segments")["segments"][0]["name"].clone();
    let path = format!("/v1/segments/{}", name.as_str().unwrap());
    let whole = server.ask("GET", &path, &[], "").is(200).body;
    let file = group.dir.join("ledger/ledger").join(name.as_str().unwrap());
    assert_eq!(whole, fs::read(file).unwrap());
    let rest = server
        .ask("GET", &path, &[("range", "bytes=100-")], "")
        .is(206);
    assert_eq!(rest.body, whole[100..]);
    let range = format!("bytes 100-{}/{}", whole.len() - 1, whole.len());
    assert_eq!(rest.header("content-range"), Some(range.as_str()));
}

#[test]
fn the_audit_page_offers_the_ledger_with_the_hosts_checkpoint() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let page = server.ask("GET", "/verify", &[], "").is(200).text();
    assert!(page.contains("href=\"/ledger.zip\"") && page.contains("does not prove"));

    let body = server.ask("GET", "/ledger.zip", &[], "").is(200).body;
    let mut archive = zip::ZipArchive::new(std::io::Cursor::new(body)).unwrap();
    let mut read = |name: &str| {
        let file = archive.by_name(&format!("ledger-copy/{name}")).unwrap();
        std::io::read_to_string(file).unwrap()
    };
    let checkpoint = Checkpoint::parse(read("checkpoint.txt").as_bytes()).unwrap();
    let lines = read("ledger/00000000000000000001.jsonl");
    let copy = althing::replay::replay(lines.as_bytes(), &MlDsaVerifier).unwrap();
    assert_eq!(copy.merkle.tree_root(), checkpoint.head().tree);
    let signers = checkpoint
        .endorsement(&copy.state.head_signers(), &MlDsaVerifier)
        .unwrap()
        .signers;
    assert_eq!(signers[0].0, copy.state.host.node);
    assert!(read("README.txt").contains(&copy.state.ledger.to_string()));
    assert_eq!(read("local.v1.copy"), "{}\n");
    assert_eq!(read("confirmations-v1/"), "");
}
