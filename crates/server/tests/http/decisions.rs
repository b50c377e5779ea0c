//! Decisions from the first word to the grant, through the service and beside it.

use althing::testing::actions;
use althing::{Action, Command, Decision, ProposalId};
use althing_server::TokenScope;
use serde_json::{Value, json};

use super::harness::{Group, Server};

const CHECK: &str = "/v1/check?kind=model&subject=urn:model:triage";

fn id(answer: &Value) -> ProposalId {
    answer["proposals"][0]["proposal_id"]
        .as_str()
        .unwrap()
        .parse()
        .unwrap()
}

fn operations(answer: &Value) -> Vec<&str> {
    let recorded = answer["recorded"].as_array().unwrap().iter();
    recorded
        .map(|entry| entry["operation"].as_str().unwrap())
        .collect()
}

#[test]
fn what_is_signed_is_what_was_shown_and_who_asks_twice_gets_it_once() {
    let mut group = Group::new();
    let server = Server::start(&group, "signs");
    let token = group.token(&[TokenScope::Sign]);
    let ask =
        |path: &str, body: &Value| server.post(path, &token, &body.to_string()).is(200).json();
    let draft = json!({
        "title": "Nothing to see",
        "action": actions::authorize("triage"),
    });
    let shown = ask("/v1/preview", &draft);
    assert!(
        shown["sentence"]
            .as_str()
            .unwrap()
            .contains("urn:model:triage"),
        "{shown}"
    );
    let opened = ask("/v1/proposals", &draft);
    assert_eq!(operations(&opened), ["proposal_created"]);
    assert_eq!(
        opened["proposals"][0]["preview"]["sentence"],
        shown["sentence"]
    );
    let again = ask("/v1/proposals", &draft);
    assert_eq!((operations(&again).len(), id(&again)), (0, id(&opened)));

    let votes = format!("/v1/proposals/{}/votes", id(&opened));
    for (decision, recorded) in [("reject", 1), ("approve", 1), ("approve", 0)] {
        let answer = ask(&votes, &json!({"decision": decision}));
        assert_eq!(operations(&answer).len(), recorded, "{decision}: {answer}");
    }
    let waiting = server.get("/v1/status?node=member-1");
    assert_eq!(waiting["votes"][0]["own"]["is_awaited"], true, "{waiting}");
    assert_eq!(server.get(CHECK)["allowed"], false);

    let ballot = group.ballot(1, id(&opened), Decision::Approve);
    let decided = server.submit(&ballot).is(200).json();
    let expected = ["vote_cast", "consensus_reached", "authorization_granted"];
    assert_eq!(operations(&decided), expected);
    assert!(operations(&server.submit(&ballot).is(200).json()).is_empty());
    assert_eq!(server.get(CHECK)["allowed"], true);
    assert_eq!(
        server.get("/v1/status?after=4")["ended"][0]["status"],
        "passed"
    );
    let before = decided["recorded"][0]["seq"].as_u64().unwrap() - 1;
    assert_eq!(
        server.get(&format!("{CHECK}&at={before}"))["allowed"],
        false
    );
}

#[test]
fn a_recall_beside_the_service_counts_from_its_next_answer_on() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "");
    for _ in 0..5 {
        assert_eq!(server.get(CHECK)["reason"], "granted");
        group.pass(actions::revoke("triage"));
        assert_eq!(server.get(CHECK)["reason"], "revoked");
        group.pass(actions::authorize("triage"));
    }
}

#[test]
fn of_several_statements_each_is_taken_as_if_it_had_come_alone() {
    let mut group = Group::new();
    let over = group.pass(actions::authorize("done"));
    let open = group.open(actions::authorize("triage"));
    let server = Server::start(&group, "");
    let withdrawn = {
        let state = &group.ledger.view().unwrap().state;
        let proposal = state.proposals.get(over).unwrap();
        let now = althing::ledger::clock::system_time();
        Command::Withdraw(group.keys[1].withdraw(proposal, state, now).unwrap())
    };
    let ballots = [0, 2].map(|member| group.ballot(member, open, Decision::Approve));
    let [first, last] = ballots;
    let several = serde_json::to_string(&[first, withdrawn, last]).unwrap();
    let json = [("content-type", "application/json")];
    let answer = server.ask("POST", "/v1/statements", &json, &several);
    assert_eq!(answer.outcome(), (409, "vote.over".to_owned()));
    let problem = answer.json();
    assert_eq!(problem["detail"], "statement 2 of 3: the vote is over");
    assert!(
        problem["hint"]
            .as_str()
            .unwrap()
            .starts_with("2 were accepted"),
        "{problem}"
    );
    assert_eq!(server.get(CHECK)["allowed"], true);
}

#[test]
fn the_policy_route_lists_the_requirements_in_force() {
    let mut group = Group::new();
    let server = Server::start(&group, "");
    assert_eq!(server.get("/v1/policy")["requirements"], json!([]));

    let requirements = json!([{"name": "all", "kinds": ["authorize-model"], "approvers": 3}]);
    let policy = serde_json::from_value(requirements.clone()).unwrap();
    let vote = group.open(Action::UpdatePolicy { policy });
    for member in 0..3 {
        let ballot = group.ballot(member, vote, Decision::Approve);
        group.ledger.submit(ballot).unwrap();
    }
    assert_eq!(server.get("/v1/policy")["requirements"], requirements);
}
