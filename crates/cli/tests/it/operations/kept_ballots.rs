//! A ballot that waits for the host is private to its installation.

use serde_json::json;

use super::{KEYS, recent_group, replica_of, run_now, token};
use crate::harness::Place;
use crate::server::Server;
use althing::ledger::clock::system_time;
use althing::{KeyStore, Ledger, Statement};
use althing_hosting::HostLogin;

/// Logs in with the machine key of `ada`, as another member's installation does.
pub(super) fn member_token(host: &Place, server: &Server) -> String {
    let machine = KeyStore::new(host.path(KEYS).join("machines"))
        .signer("ada")
        .unwrap();
    let login = HostLogin {
        at: system_time(),
        audience: "localhost".to_owned(),
        key: machine.key.public_key().clone(),
    };
    let login = machine.key.sign(Statement::new(login).unwrap()).unwrap();
    let (status, session) = server.request(
        "POST /v1/session",
        "",
        &serde_json::to_string(&login).unwrap(),
    );
    assert_eq!(status, 200, "{session}");
    session["token"].as_str().unwrap().to_owned()
}

#[test]
fn another_member_sees_a_kept_ballot_neither_in_the_status_nor_in_a_plan() {
    let host = recent_group();
    run_now(&host, "propose authorize-model fraud --title Test --as ada").exits(0);
    let replica = replica_of(&host, &Server::start(&host, ""));
    run_now(&replica, "vote fraud reject --reason Confidential --as bea");
    let own = token(&replica, "--scope read");
    let server = Server::start(&replica, "");

    let foreign = member_token(&host, &server);

    let state = Ledger::open(host.path("althing-ledger"))
        .unwrap()
        .state()
        .unwrap();
    let (bea, _) = state.members.iter().nth(1).unwrap();
    let vote = state.proposals.open().next().unwrap().hash;
    let intents = json!({"member": bea, "intents": [{"vote": {"proposal": vote, "decision": "approve", "rationale": ""}}]});

    for (secret, sees) in [(own.as_str(), true), (foreign.as_str(), false)] {
        let (_, status) = server.request("GET /v1/status", secret, "");
        assert_eq!(
            status["kept"].as_array().unwrap().len(),
            usize::from(sees),
            "{status}"
        );
        let (_, plans) = server.request("POST /plan", secret, &intents.to_string());
        assert_eq!(
            plans["plans"][0]["drafts"][0]["after"].as_u64().unwrap() > 0,
            sees
        );
    }
}
