//! One table of scenarios through the command line, HTTP, a passkey's requests and `Node`.

use serde_json::{Value, json};

use super::{draft, key};
use crate::harness::Place;
use crate::operations::{Server, run_now, token};
use althing::ledger::LedgerView;
use althing::ledger::clock::system_time;
use althing::ledger::signing::JournaledKey;
use althing::plan::Intent;
use althing::replay::UncheckedSignatures;
use althing::testing::{InstalledGroup, TestGroup, actions};
use althing::{Action, Command, Decision, GrantTerms, ProposalId, Seconds, State, Timestamp};
use althing_hosting::Node;

const PLACES: &str = "--ledger ledger --keys keys";
const MEMBER: &str = "member-0";

#[derive(Clone, Copy)]
enum Request {
    Approve(ProposalId),
    /// An agent's grant for `urn:model:misfiled`.
    ProposeMisfiled,
}

fn misfiled() -> Action {
    Action::AuthorizeAgent(GrantTerms::unlimited(actions::model("misfiled")))
}

struct Site {
    place: Place,
    installed: InstalledGroup,
}

impl Site {
    fn state(&self) -> State {
        State::clone(
            &LedgerView::open(self.installed.ledger_dir(), &UncheckedSignatures)
                .unwrap()
                .state,
        )
    }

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

/// Runs every scenario through an interface, which returns the code of a refusal.
fn check<I: FnMut(&Site, Request) -> Option<String>>(open: impl FnOnce(&Site) -> I) {
    let mut group = TestGroup::of(&[1; 5]);
    group.now = Timestamp::from_micros(system_time().as_micros() - 600_000_000).unwrap();
    // A running model, and a revocation and a later grant of it with these approvals.
    let mut crossed =
        |name: &str, revoking: &[usize], approving: &[usize], version: Option<&str>| {
            group.pass(&[0, 1, 2, 3], actions::authorize(name));
            let revocation = group.pass(revoking, actions::revoke(name));
            let mut terms = GrantTerms::unlimited(actions::model(name));
            terms.duration_seconds = Some(Seconds::days(90));
            if let Some(version) = version {
                terms.scope.allow("version", version).unwrap();
            }
            (
                revocation,
                group.pass(approving, Action::AuthorizeModel(terms)),
            )
        };
    let (revocation, renewal) = crossed("renewed", &[3, 4], &[0, 1, 2], None);
    let (_, refused) = crossed("refused", &[0], &[1], None);
    let (_, fix) = crossed("fixed", &[0], &[1], Some("2"));
    let (beside_fix, kept_fix) = crossed("kept", &[3, 4], &[0], Some("2"));
    let older_misfiled = group.propose(
        1,
        Action::AuthorizeAgent(GrantTerms::unlimited(actions::model("older"))),
    );

    let place = Place::empty();
    let site = Site {
        installed: group.install(place.dir.path()),
        place,
    };
    let mut interface = open(&site);
    assert_eq!(
        interface(&site, Request::ProposeMisfiled).as_deref(),
        Some("grant.wrong-kind")
    );

    // The vote to approve, the refusal, and then the member's ballot on a second vote.
    for (approved, refusal, watched, ballot) in [
        (revocation, None, renewal, Some(Decision::Abstain)),
        (
            renewal,
            Some("grant.contested"),
            renewal,
            Some(Decision::Abstain),
        ),
        (refused, Some("grant.contested"), refused, None),
        (fix, None, fix, Some(Decision::Approve)),
        (beside_fix, None, kept_fix, Some(Decision::Approve)),
        (
            older_misfiled,
            Some("grant.wrong-kind"),
            older_misfiled,
            None,
        ),
    ] {
        let code = interface(&site, Request::Approve(site.installed.proposal(approved)));
        let state = site.state();
        let vote = state
            .proposals
            .get(site.installed.proposal(watched))
            .unwrap();
        let cast = vote.electorate[0]
            .vote
            .as_ref()
            .map(|cast| cast.ballot.content().decision);
        assert_eq!(
            (code.as_deref(), cast),
            (refusal, ballot),
            "{:?}",
            vote.content.action
        );
    }
}

fn code(answer: &Value) -> Option<String> {
    answer["code"].as_str().map(str::to_owned)
}

#[test]
fn the_command_line_has_the_safeguards() {
    check(|_| {
        |site: &Site, request| {
            let line = match request {
                Request::Approve(id) => format!("vote {id} approve"),
                Request::ProposeMisfiled => {
                    "propose authorize-agent urn:model:misfiled --title Test".to_owned()
                }
            };
            code(
                &run_now(
                    &site.place,
                    &format!("{line} --as {MEMBER} --json {PLACES}"),
                )
                .json()["error"],
            )
        }
    });
}

#[test]
fn a_signing_server_has_the_safeguards() {
    check(|site| {
        let (server, token) = site.serve(&format!("--sign-as {MEMBER}"));
        move |_: &Site, request| {
            let (route, body) = match request {
                Request::Approve(id) => (
                    format!("POST /v1/proposals/{id}/votes"),
                    json!({"decision": "approve"}),
                ),
                Request::ProposeMisfiled => {
                    ("POST /v1/proposals".to_owned(), json!(draft(misfiled())))
                }
            };
            code(&server.request(&route, &token, &body.to_string()).1)
        }
    });
}

/// The requests that `signing.js` makes. The board's suite runs that script in a browser.
#[test]
fn a_passkey_has_the_safeguards() {
    check(|site| {
        let (server, token) = site.serve("");
        move |site: &Site, request| {
            let state = site.state();
            let mut key = site.key();
            let intent = match request {
                Request::Approve(id) => {
                    json!({"vote": {"proposal": state.proposals.get(id).unwrap().hash, "decision": "approve", "rationale": ""}})
                }
                Request::ProposeMisfiled => json!({"propose": {"draft": draft(misfiled())}}),
            };
            let body = json!({"member": key.member(&state).unwrap(), "intents": [intent]});
            let plan = server.request("POST /plan", &token, &body.to_string()).1["plans"][0].take();

            for draft in ["drafts", "extras"]
                .iter()
                .filter_map(|list| plan[list].as_array())
                .flatten()
            {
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
            code(&plan)
        }
    });
}

#[test]
fn a_node_has_the_safeguards() {
    check(|site| {
        let node = Node::builder(site.installed.ledger_dir())
            .keys(site.installed.keys().clone())
            .open()
            .unwrap();
        move |site: &Site, request| {
            let mut key = site.key();
            let intent = match request {
                Request::Approve(id) => Intent::vote(id, Decision::Approve, Default::default()),
                Request::ProposeMisfiled => Intent::propose(draft(misfiled())),
            };
            let plan = node.prepare(key.member(&site.state()).unwrap(), &intent);
            let committed = plan.and_then(|plan| node.commit(&mut key, &plan));
            committed.err().map(|error| error.code().to_owned())
        }
    });
}
