//! What ends with a logout or a removal, and what a reload can't repeat.

use std::io::{BufRead as _, BufReader, Read as _};

use althing::ledger::clock::system_time;
use althing::ledger::signing::claim;
use althing::rules::action::NewMember;
use althing::testing::actions;
use althing::{Action, Decision, NodeId, SigningKey, Timestamp, Weight};
use althing_server::invitations::Invitations;
use serde_json::json;

use super::board::{OWN_PAGE, log_in, new_key, post};
use super::harness::{Group, Server};
use super::secretary::{after, member};
use crate::support::http::Request;

#[test]
fn a_logout_ends_that_login_with_its_streams() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens");
    let [ended, other] = [(); 2].map(|()| log_in(&server, &group.keys[1].key));
    let ask = |method, path, cookie| server.ask(method, path, &[("cookie", cookie), OWN_PAGE], "");
    let mut stream = Request::unchunked("GET /v1/events")
        .header("cookie", &ended)
        .open(&server.address);
    let mut status = [0; 12];
    stream.read_exact(&mut status).unwrap();
    assert!(status.ends_with(b"200"));

    ask("POST", "/logout", &ended).is(303);
    ask("GET", "/review", &ended).is(401);
    ask("GET", "/review", &other).is(200);
    group.open(actions::authorize("later"));
    let mut events = BufReader::new(stream).lines();
    assert!(!events.any(|line| line.unwrap().contains("urn:model:later")));
}

#[test]
fn a_browser_is_redirected_to_a_result_that_nobody_else_sees() {
    let group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let cookie = log_in(&server, &group.keys[0].key);
    let browser = [("cookie", &*cookie), ("accept", "text/html"), OWN_PAGE];
    for (path, form, result) in [
        ("/requests", "team=Wards", "Send this link to the team"),
        ("/invitations", "name=Nina", "Send this link to Nina"),
        ("/invitations/cancel", "name=nina", "is cancelled"),
        ("/secretaries/dismiss", "name=sam", "is removed"),
    ] {
        let answer = server.ask("POST", path, &browser, form).is(303);
        let page = answer.header("location").unwrap();
        for _ in 0..2 {
            let shown = server.ask("GET", page, &browser, "").is(200).text();
            assert!(shown.contains(result), "{path}");
        }
        let colleague = member(&server, &group, 1).get(page).is(200).text();
        assert!(!colleague.contains(result), "{path}");
    }
}

fn with_invitations<T>(
    group: &Group,
    sponsor: Option<NodeId>,
    work: impl FnOnce(&Invitations<'_>) -> T,
) -> T {
    let view = group.ledger.view().unwrap();
    let invitations = Invitations::new(&group.dir.join("ledger"), &view.state, system_time());
    work(&invitations.sponsored_by(sponsor))
}

fn invite(group: &Group, sponsor: Option<NodeId>, name: &str) -> String {
    with_invitations(group, sponsor, |all| {
        all.create(&name.parse().unwrap(), false, Timestamp::MAX)
            .unwrap()
    })
}

/// Returns the invitee's key, and the action that would admit them.
fn accept(group: &Group, server: &Server, link: &str, name: &str) -> (SigningKey, Action) {
    let key = new_key();
    let keys = claim(
        &key,
        None,
        key.node_id(),
        group.ledger.view().unwrap().state.ledger,
    )
    .unwrap();
    post(server, link, &json!(keys)).is(200);
    let newcomer = NewMember {
        domain: None,
        keys,
        name: name.parse().unwrap(),
        roles: [].into(),
        weight: Weight::ONE,
    };
    (key, Action::AddNode(Box::new(newcomer)))
}

fn appoint(group: &Group, server: &Server, sponsor: Option<NodeId>, name: &str) -> NodeId {
    with_invitations(group, sponsor, |all| {
        let link = all
            .invite_secretary(&name.parse().unwrap(), Timestamp::MAX)
            .unwrap();
        let (key, _) = accept(group, server, &link, name);
        let name = name.parse().unwrap();
        let fingerprint = all
            .pending(&name)
            .unwrap()
            .fingerprint(&group.ledger.view().unwrap().state);
        all.appoint(&name, &fingerprint.unwrap()).unwrap();
        key.node_id()
    })
}

#[test]
fn a_removal_ends_the_members_invitations_and_asks_about_their_secretaries() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let staying = Some(group.keys[1].key.node_id());
    let node = group.keys[2].key.node_id();
    let sam = appoint(&group, &server, Some(node), "sam");
    appoint(&group, &server, staying, "tove");
    appoint(&group, &server, None, "uma");
    let links = [
        invite(&group, Some(node), "unused"),
        invite(&group, Some(node), "proposed"),
        invite(&group, staying, "colleagues"),
        invite(&group, Some(sam), "sams"),
    ];
    let statuses = || {
        links
            .each_ref()
            .map(|link| server.ask("GET", link, &[], "").status)
    };
    let (_, admission) = accept(&group, &server, &links[1], "proposed");
    group.open(admission);

    let chair = member(&server, &group, 0);
    let asked = || {
        let today = chair.get("/").is(200).text();
        ["sam", "tove", "uma"].map(|name| today.contains(&format!("value=\"{name}\"")))
    };
    let removal = group.open(Action::RemoveNode { node });
    let ballot = chair.get(&format!("/proposals/{removal}")).text();
    for text in [
        "member-2 appointed sam",
        "may have appointed uma",
        "those for unused.",
    ] {
        assert!(ballot.contains(text), "{text}");
    }
    assert!(!ballot.contains("tove"));
    assert_eq!((statuses(), asked()), ([200; 4], [false; 3]));

    for voter in [0, 1] {
        let approval = group.ballot(voter, removal, Decision::Approve);
        group.ledger.submit(approval).unwrap();
    }
    assert_eq!(
        (statuses(), asked()),
        ([404, 200, 200, 200], [true, false, true])
    );

    member(&server, &group, 1)
        .post("/secretaries/keep", "name=uma")
        .is(401);
    chair.post("/secretaries/keep", "name=uma").is(200);
    chair.post("/secretaries/dismiss", "name=sam").is(200);
    assert_eq!((statuses(), asked()), ([404, 200, 200, 404], [false; 3]));
}

#[test]
fn a_new_key_ends_the_invitations_of_the_old_one_only() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let node = group.keys[2].key.node_id();
    appoint(&group, &server, Some(node), "sam");
    let stolen = invite(&group, Some(node), "thief");
    let other = invite(&group, Some(group.keys[1].key.node_id()), "colleague");

    let ledger = group.ledger.view().unwrap().state.ledger;
    let keys = Box::new(claim(&new_key(), None, node, ledger).unwrap());
    group.pass(Action::ReplaceKey { keys });
    let later = invite(&group, Some(node), "friend");
    let statuses = [stolen, other, later].map(|link| server.ask("GET", &link, &[], "").status);
    assert_eq!(statuses, [404, 200, 200]);

    let chair = member(&server, &group, 0);
    assert!(chair.get("/").text().contains("has got a new key since"));
    chair.post("/secretaries/keep", "name=sam").is(200);
    assert!(!chair.get("/").text().contains("has got a new key since"));
}

#[test]
fn an_invitee_is_told_that_the_vote_has_failed() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let page = member(&server, &group, 0)
        .post("/invitations", "name=nina")
        .text();
    let link = format!("/join/{}", after(&page, "/join/", 32));
    let (key, admission) = accept(&group, &server, &link, "nina");
    let cookie = log_in(&server, &key);
    let page = || {
        server
            .ask("GET", &link, &[("cookie", &cookie)], "")
            .is(200)
            .text()
    };

    let vote = group.open(admission);
    assert!(page().contains("data-waiting=\"admission\""));
    for voter in [0, 2] {
        let rejection = group.ballot(voter, vote, Decision::Reject);
        group.ledger.submit(rejection).unwrap();
    }
    assert!(page().contains("Too many members have voted against"));
}
