//! The Stop button has the default of `althing stop`, and the system's page has the way back.

use althing::testing::actions;
use althing::{Decision, ProposalId, ProposalKind};

use super::board::{OWN_PAGE, PROXY_SECRET};
use super::harness::{Group, Server};
use crate::support::waiting::eventually;

const CHAIR: [(&str, &str); 4] = [
    OWN_PAGE,
    ("x-althing-proxy-secret", PROXY_SECRET),
    ("x-forwarded-email", "chair@clinic.example"),
    ("x-forwarded-groups", "board"),
];

fn open_votes(group: &Group) -> Vec<(ProposalKind, ProposalId)> {
    let state = &group.ledger.view().unwrap().state;
    let open = state.proposals.open();
    Vec::from_iter(open.map(|vote| (vote.content.action.kind(), vote.id)))
}

#[test]
fn the_stop_button_also_revokes_unless_the_member_chooses_only_to_freeze() {
    use ProposalKind::{EmergencyFreeze, RevokeModel};
    for (option, expected) in [
        ("", &[EmergencyFreeze, RevokeModel][..]),
        ("&freeze=on", &[EmergencyFreeze]),
    ] {
        let mut group = Group::new();
        group.pass(actions::authorize("triage"));
        let server = Server::start(&group, "signs proxy");
        let path = format!("/stop?subject=urn:model:triage{option}");

        server.ask("POST", &path, &CHAIR, "").is(303);
        server.ask("GET", &path, &CHAIR, "").is(200);
        let kinds = Vec::from_iter(open_votes(&group).iter().map(|(kind, _)| *kind));
        assert_eq!(kinds, expected);
    }
}

#[test]
fn a_page_from_before_a_stop_leads_to_it_and_proposes_no_second_one() {
    for (option, stop) in [
        ("", actions::revoke("triage")),
        ("&freeze=on", actions::freeze("triage", 3)),
    ] {
        let mut group = Group::new();
        group.pass(actions::authorize("triage"));
        let passed = format!("/proposals/{}", group.pass(stop));
        let server = Server::start(&group, "signs proxy");
        let query = format!("subject=urn:model:triage{option}");

        for (method, path) in [("POST", "/stop"), ("GET", "/stop/outcome")] {
            let answer = server
                .ask(method, &format!("{path}?{query}"), &CHAIR, "")
                .is(303);
            assert_eq!(answer.header("location"), Some(&*passed), "{path}");
        }
        assert_eq!(open_votes(&group), []);
    }
}

#[test]
fn a_member_who_sees_the_freeze_can_propose_to_extend_it() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let freeze = group.pass(actions::freeze("triage", 3));
    let server = Server::start(&group, "signs proxy");
    let path = "/stop?subject=urn:model:triage&freeze=on";
    assert!(
        server
            .ask("GET", path, &CHAIR, "")
            .text()
            .contains("name=\"extend\"")
    );

    let answer = server.ask("POST", path, &CHAIR, "extend=on").is(303);
    let extension = format!("/proposals/{}", open_votes(&group)[0].1);
    assert_eq!(answer.header("location"), Some(&*extension));
    let page = server.ask("GET", &extension, &CHAIR, "").text();
    assert!(page.contains(&format!("id=\"passed-stop\" href=\"/proposals/{freeze}\"")));
}

#[test]
fn a_stopped_systems_page_links_to_a_form_that_restores_its_approval() {
    let mut group = Group::new();
    let grant = group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs proxy");
    let get = |path: &str| server.ask("GET", path, &CHAIR, "").is(200).text();
    let stop = "/stop?subject=urn:model:triage";
    let page = "/authorizations?subject=urn:model:triage";
    server.ask("POST", stop, &CHAIR, "").is(303);
    assert!(!get(page).contains("data-restore"));

    let (_, revocation) = open_votes(&group)[1];
    let ballot = group.ballot(1, revocation, Decision::Approve);
    group.ledger.submit(ballot).unwrap();
    eventually(|| get(page).contains("data-restore"));
    assert!(!get(stop).contains("data-stop="));

    let page = get(page);
    let (_, link) = page.split_once("data-restore href=\"").unwrap();
    let link = link.split('"').next().unwrap().replace("&amp;", "&");
    assert!(link.contains(&format!("replaces={grant}")), "{link}");
    assert!(get(&link).contains("Sign and"));
}
