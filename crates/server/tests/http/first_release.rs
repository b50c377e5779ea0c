//! The first release's addresses and fields.

use althing::testing::actions;

use super::harness::{Group, Server};

#[test]
fn the_predictions_page_names_its_replacement() {
    let group = Group::new();
    let server = Server::start(&group, "");
    let answer = server.ask("GET", "/predictions", &[], "").is(410);
    assert!(answer.text().contains("records find"));
}

#[test]
fn proposals_are_filtered_by_the_old_status_names() {
    let mut group = Group::new();
    let passed = group.pass(actions::authorize("triage"));
    let open = group.open(actions::authorize("other"));
    let server = Server::start(&group, "");
    for (status, id) in [("executed", passed), ("voting", open)] {
        let list = server.get(&format!("/v1/proposals?status={status}"));
        assert_eq!(list["proposals"].as_array().unwrap().len(), 1);
        assert_eq!(list["proposals"][0]["proposal_id"], id.to_string());
        server
            .ask("GET", &format!("/proposals?status={status}"), &[], "")
            .is(200);
    }
}

#[test]
fn routes_of_both_releases_have_the_old_fields() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "");
    let (members, grants) = (server.get("/v1/nodes"), server.get("/v1/authorizations"));
    assert_eq!(members["nodes"][0]["did"], members["nodes"][0]["id"]);
    assert_eq!(members["nodes"][0]["status"], "active");
    assert_eq!(grants["authorizations"][0]["subject"], "urn:model:triage");
}
