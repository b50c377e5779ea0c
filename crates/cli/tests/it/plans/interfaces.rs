//! One table of scenarios through the command line, HTTP, a passkey's requests and `Node`.

use serde_json::{Value, json};

use super::key;
use super::scenarios::{Answer, MEMBER, Request, Site, check};
use crate::operations::{run_now, token};
use crate::server::Server;
use althing::ledger::clock::system_time;
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::plan::Intent;
use althing::{Action, Command, Decision, Proposal};
use althing_hosting::{Node, NodeError};

const PLACES: &str = "--ledger ledger --keys keys";

impl Site {
    fn key(&self) -> JournaledKey {
        key(self.installed.keys(), MEMBER)
    }

    fn serve(&self, options: &str) -> (Server, String) {
        let token = token(
            &self.place,
            &format!("--scope read --scope submit --scope sign --member {MEMBER} {PLACES}"),
        );
        (
            Server::start(&self.place, &format!("{PLACES} {options}")),
            token,
        )
    }
}

/// With the title that the group's other members gave their proposals.
fn draft(action: &Action) -> ProposalDraft {
    let proposal = Proposal::builder(action.clone());
    proposal.title(action.kind().name()).build().unwrap()
}

/// `problem` has a `code` and a `hint` if the request was refused.
fn answer(problem: &Value, plan: &Value) -> Answer {
    Answer {
        refusal: problem["code"].as_str().map(str::to_owned),
        text: format!("{} {}", problem["hint"], plan["warnings"]),
    }
}

#[test]
fn the_command_line_has_the_safeguards() {
    check(|_| {
        |site: &Site, request: &Request| {
            let line = match request {
                Request::Approve(id) => format!("vote {id} approve"),
                Request::Withdraw(id) => format!("withdraw {id}"),
                Request::Propose(action) => {
                    let (kind, subject) = (action.kind(), action.subject().unwrap());
                    format!("propose {kind} {subject} --title {kind} --approve")
                }
            };
            let line = format!("{line} --as {MEMBER} --json {PLACES}");
            let report = run_now(&site.place, &line).json();
            answer(&report["error"], &report["plan"])
        }
    });
}

#[test]
fn a_signing_server_has_the_safeguards() {
    check(|site| {
        let (server, token) = site.serve(&format!("--sign-as {MEMBER}"));

        let form =
            "GET /propose?kind=authorize-model&subject=payer&scope=max_amount%3D5&title=Less";
        let (_, page) = server.request_text(form, &token, "");
        assert!(page.contains("would allow more than this"), "{page}");

        move |_: &Site, request: &Request| {
            let post = |route: &str, body: Value| {
                let route = format!("POST /v1/proposals{route}");
                server.request(&route, &token, &body.to_string()).1
            };
            let approve = |id: &str| post(&format!("/{id}/votes"), json!({"decision": "approve"}));
            let response = match request {
                Request::Approve(id) => approve(&id.to_string()),
                Request::Withdraw(id) => post(&format!("/{id}/withdraw"), json!({})),
                Request::Propose(action) => {
                    let response = post("", json!(draft(action)));
                    let vote = &response["proposals"][0];
                    if vote["status"] == "open" {
                        approve(vote["proposal_id"].as_str().unwrap());
                    }
                    response
                }
            };
            answer(&response, &response["plan"])
        }
    });
}

/// The requests that `signing.js` makes. The board's suite runs that script in a browser.
#[test]
fn a_passkey_has_the_safeguards() {
    check(|site| {
        let (server, token) = site.serve("");
        move |site: &Site, request: &Request| {
            let state = site.state();
            let mut key = site.key();
            let hash = |id| state.proposals.get(id).unwrap().hash;
            let intent = match request {
                Request::Approve(id) => {
                    json!({"vote": {"proposal": hash(*id), "decision": "approve", "rationale": ""}})
                }
                Request::Withdraw(id) => json!({"withdraw": {"proposal": hash(*id)}}),
                Request::Propose(action) => {
                    json!({"propose": {"draft": draft(action), "approval": ""}})
                }
            };
            let body = json!({"member": key.member(&state).unwrap(), "intents": [intent]});
            let plan = server.request("POST /plan", &token, &body.to_string()).1["plans"][0].take();

            for draft in ["drafts", "extras"]
                .iter()
                .filter_map(|list| plan[list].as_array())
                .flatten()
            {
                assert_eq!(draft["statement"], "ballot", "{plan}");
                let vote = state
                    .proposals
                    .named(&draft["hash"].as_str().unwrap().parse().unwrap())
                    .unwrap();
                let choice = (
                    draft["decision"].as_str().unwrap().parse().unwrap(),
                    Default::default(),
                );
                let ballot = Command::Vote(key.vote(choice, vote, &state, system_time()).unwrap());
                let (status, answer) = server.request(
                    "POST /v1/statements",
                    &token,
                    &serde_json::to_string(&ballot).unwrap(),
                );
                assert_eq!(status, 200, "{answer}");
            }
            answer(&plan, &plan)
        }
    });
}

#[test]
fn a_node_has_the_safeguards() {
    check(|site| {
        let node = Node::builder(site.installed.ledger_dir())
            .pinned_heads(None)
            .keys(site.installed.keys().clone())
            .open()
            .unwrap();
        move |site: &Site, request: &Request| {
            let mut key = site.key();
            let state = site.state();
            let intent = match request {
                Request::Approve(id) => Intent::vote(*id, Decision::Approve, Default::default()),
                Request::Withdraw(id) => Intent::withdraw(*id),
                Request::Propose(action) => {
                    Intent::propose_and_approve(draft(action), Default::default()).unless_repeated()
                }
            };
            let mut sign = || -> Result<String, NodeError> {
                let plan = node.prepare(key.member(&state)?, &intent)?;
                node.commit(&mut key, &plan)?;
                Ok(althing_views::plan_text(&plan, &state))
            };
            match sign() {
                Ok(text) => Answer {
                    refusal: None,
                    text,
                },
                Err(error) => Answer {
                    refusal: Some(error.code().to_owned()),
                    text: error.hint().unwrap_or_default().to_owned(),
                },
            }
        }
    });
}
