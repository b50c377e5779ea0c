//! The status of one model, and what an installation knows beyond its ledger.

use super::{decide, recent_group, replica_of, run_now, token};
use crate::harness::Place;
use crate::harness::Says as _;
use crate::server::Server;
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Action, GrantTerms, KeyAlgorithm, Policy};

#[test]
fn the_status_of_a_model_has_every_reason_and_who_asked() {
    let place = Place::founded();
    place.pass("authorize-model fraud --version 1");
    let calm = place.ok("status").stdout;
    let lines = Vec::from_iter(calm.lines());
    assert!(lines[0].contains(". Up to date at entry "), "{calm}");
    assert_eq!(lines[1], "Nothing needs attention.");
    place.ok("stop fraud --freeze --reason 'Declines every card' --as dan");
    place.propose("authorize-model fraud --version 2 --approve");
    place.ok("vote fraud reject --reason 'Not tested on refunds' --as cid");
    let frozen = place.ok("status fraud").stdout;
    assert!(frozen.says("it is allowed from 2020-05-07"), "{frozen}");

    place.ok("block fraud --reason 'Incident 4711'");
    let blocked = place.ok("status fraud").stdout;
    assert!(blocked.starts_with("fraud may not run.\n"), "{blocked}");
    for expected in [
        "Incident 4711",
        "fraud, until 2020-05-07",
        "frozen and blocked here",
        "> dan: \"Declines every card\"",
        "> cid rejects: \"Not tested on refunds\"",
        "With dan's approval it passes on 2020-05-11",
    ] {
        assert!(blocked.says(expected), "{expected}: {blocked}");
    }
    assert_eq!(place.json("status fraud")["schema"], "althing.standing/1");
    place.run("status frod").exits(2);
}

#[test]
fn a_grant_whose_kind_contradicts_its_urn_has_a_warning() {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let mut group = TestGroup::signing(signatures, Policy::default(), &[1, 1]);
    group.pass(
        &[0, 1],
        Action::AuthorizeAgent(GrantTerms::unlimited(actions::model("triage"))),
    );
    let place = Place::empty();
    drop(group.writer_in(&place.path("althing-ledger")));

    for name in ["triage", "urn:model:triage"] {
        let text = run_now(&place, &format!("status {name}")).exits(0).stdout;
        assert!(
            text.says("is of the kind agent, which contradicts"),
            "{text}"
        );
    }
}

#[test]
fn kept_ballots_and_the_reason_for_a_pending_stop_reach_every_status() {
    let host = recent_group();
    decide(&host, "authorize-model fraud");
    run_now(&host, "propose authorize-model menu --title Test --as ada").exits(0);
    let server = Server::start(&host, "");
    let replica = replica_of(&host, &server);
    drop(server);
    run_now(&replica, "vote menu reject").exits(1);
    let stop = run_now(
        &replica,
        "stop fraud --freeze --reason 'Declines every card' --json",
    );
    assert_eq!(stop.exits(3).json()["stopped"], true);

    let token = token(&replica, "--scope read");
    let server = Server::start(&replica, "");
    let (_, status) = server.request("GET /v1/status", &token, "");
    assert!(status["kept"].to_string().contains(": reject"), "{status}");
    let (_, today) = server.request_text("GET /", &token, "");
    assert!(
        today.contains("This installation keeps") && today.contains(": reject"),
        "{today}"
    );

    let [group, model] = ["status", "status fraud"].map(|line| run_now(&replica, line).stdout);
    assert!(
        today.contains("Proposed by bea: “Declines every card”"),
        "{today}"
    );
    for text in [group, model] {
        assert!(text.says("> bea: \"Declines every card\""), "{text}");
    }
}
