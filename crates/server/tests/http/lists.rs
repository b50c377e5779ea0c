//! What the lists of decisions and of uses select, on the page and in the download.

use althing::testing::{TestGroup, actions};
use althing::{Command, Decision, Proposal, ProposalId};
use serde_json::json;

use super::harness::{Group, Server};

fn propose(history: &mut TestGroup, model: &str, title: &str, owner: &str) -> ProposalId {
    let mut proposal = Proposal {
        title: title.parse().unwrap(),
        ..history.draft(0, actions::authorize(model))
    };
    let facts = json!({"owner": owner});
    proposal.parameters.insert("system".to_owned(), facts);
    let signed = history.signers[0].sign(proposal);
    history.submit(&Command::Propose(signed)).unwrap();
    history.state.proposals.iter().next_back().unwrap().id
}

fn column(table: &str, index: usize) -> Vec<&str> {
    let rows = table.lines().skip(1);
    rows.map(|row| row.split(',').nth(index).unwrap()).collect()
}

#[test]
fn the_decisions_download_has_the_listed_rows_and_no_formula() {
    let mut history = TestGroup::of(&[1, 1, 1]);
    let passed = propose(&mut history, "scribe", "=1+1", "Ward");
    for voter in [0, 1] {
        history.vote(voter, passed, Decision::Approve).unwrap();
    }
    propose(&mut history, "menus", "Menus", "Kitchen");
    let group = Group::with_history(&history);
    let server = Server::start(&group, "read-only");
    let get = |path: &str| server.ask("GET", path, &[], "");

    let all = get("/decisions.csv").is(200).text();
    assert_eq!(column(&all, 1), ["menus", "scribe"]);

    let page = get("/proposals?status=passed").text();
    let link = "/decisions.csv?status=passed";
    assert!(page.contains(&format!("href=\"{link}\"")), "{page}");
    let table = get(link).is(200).text();
    assert_eq!(column(&table, 1), ["scribe"]);
    assert!(page.contains(&format!("/proposals/{}", column(&table, 10)[0])));
    assert!(table.contains(",'=1+1,2,0,passed,"), "{table}");

    get("/decisions.csv?status=done").is(400);
}

#[test]
fn the_inventory_is_filtered_by_words_as_people_type_them() {
    let mut history = TestGroup::of(&[1, 1, 1]);
    propose(&mut history, "scribe", "Scribe", "Dr O'Brien");
    propose(&mut history, "churn", "Churn", "Intensive care");
    let group = Group::with_history(&history);
    let server = Server::start(&group, "read-only");
    let get = |path: &str| server.ask("GET", path, &[], "");

    for (words, expected) in [
        ("O%E2%80%99Brien", "scribe"),
        ("%22intensive+care%22", "churn"),
        ("%E2%80%9Cintensive+care%E2%80%9D", "churn"),
        ("urn", "churn"),
        ("urn:model:scribe", "scribe"),
    ] {
        let path = format!("/inventory.csv?by=use&words={words}");
        assert_eq!(column(&get(&path).text(), 0), [expected], "{words}");
    }
}
