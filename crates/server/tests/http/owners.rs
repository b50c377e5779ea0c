//! A use and its owner: who may change it, where its mail goes, and what its pages say when it ends.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use althing::ledger::signing::ProposalDraft;
use althing::rules::action::RevocationTerms;
use althing::testing::{TestGroup, actions};
use althing::{
    Action, Command, Decision, Digest, GrantKind, GrantTerms, Proposal, ProposalId, ProposalKind,
    Seconds,
};
use althing_app::import::columns::{ColumnChoices, Register};
use althing_app::import::{ImportPlan, ImportTerms};
use althing_server::{Addressee, TokenScope, keep_imported_addresses, keep_owner_addresses};
use althing_views::SettledState;
use althing_views::forms::request::RequestForm;
use althing_views::forms::{ProposalForm, read_scope};
use althing_views::model::system_uses::{Use, UseIndex, Uses};
use althing_views::uses::date;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::json;

use super::harness::{Group, Server, edited};
use super::outside::wait_for;
use super::requests::{invite, sign_first_draft, submit};
use super::secretary::{Person, member};
use crate::support::waiting;
use crate::support::waiting::eventually;

fn pairs(fields: &[(&str, &str)]) -> Vec<(String, String)> {
    let fields = fields.iter();
    fields
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
}

/// What a team's request, or a spreadsheet with one row, proposes.
fn asked_for(
    group: &TestGroup,
    is_import: bool,
    name: &str,
    owner: &str,
    purpose: &str,
) -> Vec<ProposalDraft> {
    if is_import {
        let rows = [
            ["Name", "Subject", "Owner", "Purpose"],
            [name, "gpt", owner, purpose],
        ];
        let rows = rows.map(|row| row.map(str::to_owned).to_vec());
        let sheet = (String::new(), (1..).zip(rows).collect());
        let register = Register::find(vec![sheet], &ColumnChoices::default()).unwrap();
        let plan = ImportPlan::new(
            &group.state,
            None,
            group.now,
            &register,
            &ImportTerms::usual(group.now),
        );
        return plan.today.into_iter().map(|row| row.draft).collect();
    }

    let fields = [
        ("display_name", name),
        ("subject", "gpt"),
        ("owner", owner),
        ("purpose", purpose),
        ("address", "a@b"),
    ];
    let mut draft = RequestForm::from_pairs(pairs(&fields))
        .draft(group.now)
        .unwrap();
    UseIndex::of(&group.state).assign(&mut draft);
    vec![draft]
}

fn uses(group: &TestGroup) -> Vec<Use> {
    Uses::of(&group.state, GrantKind::Model, &actions::model("gpt"))
        .all()
        .to_vec()
}

#[test]
fn no_request_or_import_changes_another_owner_s_use() {
    const NAMES: [&str; 5] = ["Scribe", "scribe", "Scribe (Labs)", "Menu", "gpt"];
    const OWNERS: [&str; 3] = ["Wards", "Labs", "Kitchen"];
    let mut clashes = [0; 2];
    for seed in 0..60 {
        let mut group = TestGroup::of(&[1; 2]);
        let mut open = Vec::new();
        for step in 0..10 {
            let random = Digest::of(format!("{seed} {step}").as_bytes());
            let pick = |byte: usize, choices: usize| usize::from(random.as_bytes()[byte]) % choices;
            let (name, owner, source) = (NAMES[pick(0, 5)], OWNERS[pick(1, 3)], pick(2, 2));

            let is_taken = uses(&group)
                .iter()
                .any(|it| it.facts.name == name && it.facts.owner != owner);
            for draft in asked_for(&group, source == 1, name, owner, &format!("Step {step}")) {
                let proposal = Proposal {
                    parameters: draft.parameters,
                    ..group.draft(0, draft.action)
                };
                let signed = group.signers[0].sign(proposal);
                group.submit(&Command::Propose(signed)).unwrap();
                open.push((group.state.proposals.iter().next_back().unwrap().id, owner));
                clashes[source] += usize::from(is_taken);
            }

            // Votes stay open for a while, and pass in any order.
            if open.is_empty() || pick(3, 3) == 0 {
                continue;
            }
            let (id, owner) = open.swap_remove(pick(4, open.len()));
            let before = uses(&group);
            for member in 0..2 {
                group.vote(member, id, Decision::Approve).unwrap();
            }
            let after = uses(&group);
            for (old, new) in before
                .iter()
                .zip(&after)
                .filter(|(old, _)| old.facts.owner != owner)
            {
                assert_eq!(
                    (&old.facts, &old.grants),
                    (&new.facts, &new.grants),
                    "seed {seed}, step {step}"
                );
            }
        }
    }
    assert!(clashes.iter().all(|count| *count > 10), "{clashes:?}");
}

/// The line after each mail.
const END: &str = "(end)";

/// The mails that an address has got, each as its headers and its text.
fn mails_to(sent: &Path, address: &str) -> Vec<String> {
    let all = fs::read_to_string(sent)
        .unwrap_or_default()
        .replace('\r', "");
    let decoded = all.split_inclusive(END).filter_map(|mail| {
        let (head, body) = mail.strip_suffix(END)?.split_once("\n\n")?;
        let text = BASE64.decode(body.replace('\n', "")).unwrap();
        let head = head.replace("\n ", " ");
        Some(format!("{head}\n\n{}", String::from_utf8(text).unwrap()))
    });
    let header = format!("To: {address}\n");
    decoded
        .filter(|mail| mail.trim_start().starts_with(&header))
        .collect()
}

/// The same, once one of them has this text.
fn await_mail(sent: &Path, address: &str, text: &str) -> Vec<String> {
    waiting::wait_for(&format!("{address} hears of {text}"), || {
        let mails = mails_to(sent, address);
        mails
            .iter()
            .any(|mail| mail.contains(text))
            .then_some(mails)
    })
}

/// A server that appends its mail to the returned file.
fn mailing(group: &Group) -> (Server, PathBuf) {
    let (program, sent) = (group.dir.join("sendmail"), group.dir.join("sent"));
    let script = format!(
        "#!/bin/sh\nprintf '%s\\n{END}\\n' \"$(cat)\" >> {}\n",
        sent.display()
    );
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, Permissions::from_mode(0o700)).unwrap();
    (
        Server::start(group, &format!("tokens signs mail={}", program.display())),
        sent,
    )
}

/// Has the server sign a form, and a second member approve it.
fn pass(group: &mut Group, server: &Server, form: &ProposalForm) -> ProposalId {
    let body = form.link().replace("/propose?", "approve=on&");
    server
        .post("/propose", &group.token(&[TokenScope::Sign]), &body)
        .is(303);
    let id = group
        .ledger
        .view()
        .unwrap()
        .state
        .proposals
        .iter()
        .next_back()
        .unwrap()
        .id;
    let ballot = group.ballot(1, id, Decision::Approve);
    group.ledger.submit(ballot).unwrap();
    id
}

fn use_form(name: &str, owner: &str) -> ProposalForm {
    let fields = [
        ("subject", "gpt"),
        ("title", name),
        ("display_name", name),
        ("owner", owner),
    ];
    ProposalForm::from_pairs(ProposalKind::AuthorizeModel, pairs(&fields))
}

fn page_of(reader: &Person<'_>, grant: ProposalId) -> String {
    reader
        .get(&format!("/authorizations?grant={grant}"))
        .is(200)
        .text()
}

#[test]
fn an_address_follows_its_proposal_to_the_use_and_goes_with_its_owner() {
    let mut group = Group::new();
    let dir = group.dir.join("ledger");
    let form = use_form("Scribe", "Wards");
    let view = group.ledger.view().unwrap();
    let draft = form.draft_in(&view.state).unwrap();
    let address = (
        Addressee::Proposal(&draft),
        "wards@clinic.example".parse().unwrap(),
    );
    keep_owner_addresses(
        &dir,
        &SettledState::new(&view.state, group.ledger.now()),
        &[address],
    )
    .unwrap();

    let (server, sent) = mailing(&group);
    let chair = member(&server, &group, 0);
    let scribe = pass(&mut group, &server, &form);
    group.pass(actions::freeze("gpt", 3));
    wait_for(&sent, "Subject: URGENT: Scribe must stop");
    let page = page_of(&chair, scribe);
    assert!(page.contains("wards@clinic.example") && !page.contains("was not told"));
    for path in [
        "/inventory.csv?by=use",
        "/v1/authorizations",
        "/report?since=2020-01-01",
    ] {
        assert!(!chair.get(path).is(200).text().contains("wards@"), "{path}");
    }

    let change = ProposalForm::change_facts(&group.ledger.view().unwrap().state, scribe).unwrap();
    pass(
        &mut group,
        &server,
        &edited(&change, &[("owner", "Labs"), ("title", "Hand over")]),
    );
    let page = page_of(&chair, scribe);
    assert!(!page.contains("wards@") && page.contains("was not told"));

    let path = "/authorizations/address";
    let body = format!("grant={scribe}&address=labs@clinic.example");
    server
        .post(path, &group.token(&[TokenScope::Read]), &body)
        .is(401);
    chair
        .post(path, &format!("grant={scribe}&address=labs"))
        .is(400);
    chair.post(path, &body).is(303);
    let stored = || fs::read_to_string(dir.join("drafts.json")).unwrap();
    assert!(stored().contains("labs@") && !stored().contains("wards@"));
    chair
        .post(path, &format!("grant={scribe}&address="))
        .is(303);
    assert!(!stored().contains("labs@"));
}

#[test]
fn a_team_s_link_and_address_follow_its_request_into_the_board_s_own_proposal() {
    let mut group = Group::new();
    let (server, sent) = mailing(&group);
    let chair = member(&server, &group, 0);
    let link = invite(&chair);
    submit(&server, &link, "Scribe", "&duration=90+days").is(303);
    let request = sign_first_draft(&group, &server, &chair);
    decide(&mut group, request, Decision::Reject);

    let again = edited(&use_form("Scribe", "Scribe team"), &[("scope", "ward=icu")]);
    let grant = pass(
        &mut group,
        &server,
        &edited(&again, &[("duration", "90 days")]),
    );
    let approval = "Scribe is approved with ward=icu, until";
    assert!(server.ask("GET", &link, &[], "").text().contains(approval));
    await_mail(&sent, "team@clinic.example", approval);
    submit(&server, &link, "Scribe", "").is(409);
    assert!(page_of(&chair, grant).contains("Mail goes to team@clinic.example"));

    chair
        .post(
            "/authorizations/address",
            &format!("grant={grant}&address="),
        )
        .is(303);
    let stored = fs::read_to_string(group.dir.join("ledger/drafts.json")).unwrap();
    assert!(!stored.contains("team@"), "{stored}");
}

#[test]
fn a_use_that_was_once_rejected_is_listed_once_after_a_change_of_owner() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    submit(&server, &invite(&chair), "Scribe", "").is(303);
    let request = sign_first_draft(&group, &server, &chair);
    decide(&mut group, request, Decision::Reject);
    let again = edited(&use_form("Scribe", "Scribe team"), &[("scope", "ward=icu")]);
    let grant = pass(&mut group, &server, &again);

    let change = ProposalForm::change_facts(&group.ledger.view().unwrap().state, grant).unwrap();
    pass(
        &mut group,
        &server,
        &edited(&change, &[("owner", "Labs"), ("title", "Hand over")]),
    );
    let table = chair.get("/inventory.csv?by=use").text();
    assert_eq!(table.lines().count(), 2, "{table}");
    assert!(
        table.contains("Scribe,Labs,") && !table.contains("Scribe team"),
        "{table}"
    );
}

#[test]
fn the_report_s_inventory_names_the_decision_of_an_approval_that_is_still_valid() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let [staging, prod] = ["env=staging", "env=prod"].map(|limits| {
        group.pass(Action::AuthorizeModel(GrantTerms {
            scope: read_scope(limits).unwrap(),
            ..GrantTerms::unlimited(actions::model("gpt"))
        }))
    });

    for (revoked, named) in [(prod, staging), (staging, prod)] {
        group.pass(Action::RevokeModel(RevocationTerms {
            grant_id: Some(revoked),
            subject: actions::model("gpt"),
        }));
        let report = chair.get("/report?since=2020-01-01").text();
        assert!(
            report.contains(&format!("model, decision {}", named.short())),
            "{report}"
        );
    }
}

#[test]
fn an_expired_use_may_be_running_until_someone_records_that_it_is_off() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let pilot = pass(
        &mut group,
        &server,
        &edited(&use_form("Pilot", "Wards"), &[("duration", "1s")]),
    );

    let endings = || chair.get("/v1/status").json()["not_switched_off"].clone();
    eventually(|| endings()[0]["cause"] == "expiry");
    let is_flagged = || {
        chair
            .get("/inventory.csv?by=use")
            .text()
            .contains("may still be running")
    };
    assert!(is_flagged() && page_of(&chair, pilot).contains("May still be running"));

    chair
        .post(
            &format!("/proposals/{pilot}/switched-off"),
            &format!("use={pilot}&note=The+vendor+did"),
        )
        .is(303);
    assert!(endings()[0].is_null() && !is_flagged());
    assert!(page_of(&chair, pilot).contains("The vendor did"));
}

#[test]
fn a_revoked_use_s_page_has_no_green_yes_and_no_other_use_s_history() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let [adverts, invoices] = [("Adverts", "People"), ("Invoices", "Finance")]
        .map(|(name, owner)| pass(&mut group, &server, &use_form(name, owner)));
    let revocation = group.pass(Action::RevokeModel(RevocationTerms {
        grant_id: Some(adverts),
        subject: actions::model("gpt"),
    }));

    // Overlapping limits matter only once software is connected.
    let warns = || page_of(&chair, adverts).contains("their limits overlap");
    assert!(!warns());
    group.token(&[TokenScope::Check]);
    assert!(warns());
    let checker = group.tokens().list().unwrap().pop().unwrap();
    group.tokens().revoke(&checker.id).unwrap();
    assert!(!warns());
    let token = group.token(&[TokenScope::Record]);
    let headers = [
        ("content-type", "application/json"),
        ("authorization", &token),
    ];
    let path = "/v1/records/prediction?subject=urn:model:gpt";
    server.ask("POST", path, &headers, "{}").is(200);

    let green_yes = "class=\"badge good\">yes";
    let revoked = page_of(&chair, adverts);
    assert!(!revoked.contains(green_yes) && revoked.contains("their limits overlap"));
    assert!(!revoked.contains(&format!("/proposals/{invoices}")));
    let approved = page_of(&chair, invoices);
    assert!(
        approved.contains(green_yes) && !approved.contains(&format!("/proposals/{revocation}"))
    );
}

#[test]
fn an_applicant_sees_what_they_sent_and_the_questions() {
    let group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let link = invite(&chair);
    submit(&server, &link, "Scribe", "&conditions=A+doctor+signs").is(303);
    let id = sign_first_draft(&group, &server, &chair);
    server
        .post(
            "/review",
            &group.token(&[TokenScope::Sign]),
            &format!("decision.{id}=reject&rationale.{id}=Are+patients+told%3F"),
        )
        .is(303);

    let page = server.ask("GET", &link, &[], "").is(200).text();
    for text in [
        "A doctor signs",
        "team@clinic.example",
        "Are patients told?",
    ] {
        assert!(page.contains(text), "{text}");
    }
}

#[test]
fn an_abstention_s_reason_reaches_the_owner_only_if_the_member_sends_it() {
    let mut group = Group::new();
    let (server, sent) = mailing(&group);
    let chair = member(&server, &group, 0);
    let link = invite(&chair);
    submit(&server, &link, "Scribe", "").is(303);
    let id = sign_first_draft(&group, &server, &chair);
    let token = group.token(&[TokenScope::Sign]);
    let headers = [
        ("authorization", token.as_str()),
        ("content-type", "application/x-www-form-urlencoded"),
    ];
    let cast = |path: &str, body: &str| server.ask("POST", path, &headers, body).is(303);
    let team_page = || server.ask("GET", &link, &[], "").is(200).text();

    // A question mark is no choice.
    let view = group.ledger.view().unwrap();
    let recusal = "My partner works there, so may I sit this out?";
    let recusal = (Decision::Abstain, recusal.parse().unwrap());
    let vote = view.state.proposals.get(id).unwrap();
    let ballot = group.keys[1].vote(recusal, vote, &view.state, group.ledger.now());
    group.ledger.submit(Command::Vote(ballot.unwrap())).unwrap();

    let one = format!("/proposals/{id}");
    let unsent = "decision=abstain&rationale=My+partner+too";
    cast(&one, unsent);
    assert!(!team_page().contains("My partner"));

    let several = format!("decision.{id}=abstain&rationale.{id}=Name+the+data&to_owner.{id}=on");
    for (path, body, question) in [
        (
            one.as_str(),
            "decision=abstain&rationale=Is+it+biased&to_owner=on",
            "Is it biased",
        ),
        ("/review", several.as_str(), "Name the data"),
    ] {
        cast(path, body);
        assert!(team_page().contains(question));
        let mails = await_mail(&sent, "team@clinic.example", question);
        assert!(!mails.concat().contains("partner"), "{mails:?}");
    }
    assert!(!team_page().contains("My partner"));

    // A passkey signs what the plan says.
    let view = group.ledger.view().unwrap();
    let vote = view.state.proposals.get(id).unwrap();
    for (decision, to_owner, expected) in [
        ("abstain", true, "Question for the owner: Why"),
        ("abstain", false, "Why"),
        ("reject", true, "Why"),
    ] {
        let ballot = json!({"proposal": vote.hash, "decision": decision, "rationale": "Why", "to_owner": to_owner});
        let body = json!({"member": vote.content.proposer, "intents": [{"vote": ballot}]});
        let plans = chair.post("/plan", &body.to_string()).is(200).json();
        assert_eq!(plans["plans"][0]["drafts"][0]["rationale"], expected);
    }
}

#[test]
fn an_intent_that_is_refused_before_planning_does_not_fail_the_others() {
    let mut group = Group::new();
    let rows = ["Coder", "Scribe", "Triage"].map(|name| [name, name, "IT", "", ""]);
    let [outdated, current, other] = imported_drafts(&group, &rows).try_into().unwrap();
    let approved = open(&group, outdated.clone());
    decide(&mut group, approved, Decision::Approve);
    let vote = open(&group, other);
    let server = Server::start(&group, "tokens");
    let chair = member(&server, &group, 0);

    let view = group.ledger.view().unwrap();
    let vote = view.state.proposals.get(vote).unwrap();
    let ballot = |rationale: &str| json!({"vote": {"proposal": vote.hash, "decision": "abstain", "rationale": rationale, "to_owner": true}});
    let intents = json!([
        {"propose": {"draft": outdated}},
        {"propose": {"draft": current}},
        // This leaves no room for the words that address it to the owner.
        ballot(&"x".repeat(16 * 1024)),
        ballot("Why?"),
    ]);
    let body = json!({"member": vote.content.proposer, "intents": intents});
    let answer = chair.post("/plan", &body.to_string()).is(200).json();

    let plans = answer["plans"].as_array().unwrap();
    assert_eq!(
        json!(Vec::from_iter(plans.iter().map(|plan| &plan["code"]))),
        json!(["draft.outdated", null, "request.query", null])
    );
    assert_eq!(
        plans[1]["drafts"][0]["content"]["title"],
        json!(current.title)
    );
    assert_eq!(plans[3]["drafts"][0]["decision"], "abstain");
}

/// Proposes the rows of a spreadsheet as an import does, and keeps their owners' addresses.
fn import(group: &mut Group, rows: &[[&str; 5]]) -> Vec<ProposalId> {
    let drafts = imported_drafts(group, rows).into_iter();
    drafts.map(|draft| open(group, draft)).collect()
}

fn imported_drafts(group: &Group, rows: &[[&str; 5]]) -> Vec<ProposalDraft> {
    let header = ["Name", "Subject", "Owner", "Owner email", "Review date"];
    let rows = [&header].into_iter().chain(rows);
    let rows = rows.map(|row| row.map(str::to_owned).to_vec());
    let sheet = (String::new(), (1..).zip(rows).collect());
    let register = Register::find(vec![sheet], &ColumnChoices::default()).unwrap();

    let (view, now) = (group.ledger.view().unwrap(), group.ledger.now());
    let plan = ImportPlan::new(&view.state, None, now, &register, &ImportTerms::usual(now));
    let state = SettledState::new(&view.state, now);
    keep_imported_addresses(&group.dir.join("ledger"), &state, &plan).unwrap();
    plan.today.into_iter().map(|row| row.draft).collect()
}

fn open(group: &Group, draft: ProposalDraft) -> ProposalId {
    let view = group.ledger.view().unwrap();
    let signed = group.keys[1].propose(draft, &view.state, group.ledger.now());
    group
        .ledger
        .submit(Command::Propose(signed.unwrap()))
        .unwrap();
    let view = group.ledger.view().unwrap();
    view.state.proposals.iter().next_back().unwrap().id
}

fn decide(group: &mut Group, id: ProposalId, decision: Decision) {
    for member in [0, 1] {
        let ballot = group.ballot(member, id, decision);
        group.ledger.submit(ballot).unwrap();
    }
}

#[test]
fn a_rejected_use_that_is_in_use_may_be_running_until_someone_records_that_it_is_off() {
    let mut group = Group::days_ago(8);
    let rows = [
        ["Copilot", "gpt", "Police", "police@city.example", ""],
        ["Copilot", "gpt", "Parks", "parks@city.example", ""],
    ];
    let [police, parks] = import(&mut group, &rows)[..] else {
        panic!("expected two proposals")
    };
    decide(&mut group, police, Decision::Reject);
    decide(&mut group, parks, Decision::Approve);
    group.set_days_ago(0);
    let (server, sent) = mailing(&group);
    let chair = member(&server, &group, 0);

    let text = |path: &str| chair.get(path).is(200).text();
    let endings = || chair.get("/v1/status").json()["not_switched_off"].clone();
    let flagged = || {
        let rows = text("/inventory.csv?by=use");
        let rows = rows
            .lines()
            .filter(|row| row.contains("may still be running"));
        Vec::from_iter(rows.map(|row| row.split(',').next().unwrap().to_owned()))
    };
    let own_page = "/authorizations?subject=urn:model:gpt&kind=model&use=Copilot+(Police)";
    let report = "/report?since=2020-01-01";
    let request = "its owner, Police, to switch it off";
    assert_eq!(endings().as_array().unwrap().len(), 1);
    assert_eq!(endings()[0]["cause"], "rejection");
    assert_eq!(endings()[0]["decision"], police.to_string());
    assert_eq!(flagged(), ["Copilot (Police)"]);
    assert!(text("/").contains(request) && !text("/").contains("was not told"));
    assert!(text(report).contains(request));
    assert!(text(own_page).contains("Record that it is off"));
    assert!(!text(own_page).contains("every use"));
    assert!(!page_of(&chair, parks).contains("Record that it is off"));

    await_mail(&sent, "board@clinic.example", request);
    await_mail(
        &sent,
        "police@city.example",
        "URGENT: Copilot (Police) must stop",
    );
    let to_parks = await_mail(&sent, "parks@city.example", "is approved");
    assert!(!to_parks.concat().contains("must stop"));

    let path = format!("/proposals/{police}/switched-off");
    chair.post(&path, &format!("use={parks}&note=No")).is(400);
    chair
        .post(&path, &format!("use={police}&note=IT+did"))
        .is(303);
    assert!(endings()[0].is_null() && flagged().is_empty());
    assert!(text(own_page).contains("IT did") && text(report).contains("IT did"));

    // It stays off while a second vote is lost, and its owner hears when it may run.
    for (title, decision) in [("Again", Decision::Reject), ("At last", Decision::Approve)] {
        let form = use_form("Copilot (Police)", "Police").with_title(title);
        let draft = form.draft_in(&group.ledger.view().unwrap().state).unwrap();
        let id = open(&group, draft);
        decide(&mut group, id, decision);
        assert!(endings()[0].is_null() && flagged().is_empty());
    }
    await_mail(&sent, "police@city.example", "Copilot (Police) is approved");
    assert!(text(own_page).contains("Its approval") && text(report).contains("IT did"));
    assert!(text(own_page).contains("IT did"));
}

#[test]
fn one_departments_rejection_is_not_anothers() {
    let mut group = Group::days_ago(8);
    let row = |owner| ["Copilot", "gpt", owner, "", ""];
    let police = import(&mut group, &[row("Police")])[0];
    decide(&mut group, police, Decision::Reject);
    group.set_days_ago(0);
    group.pass(actions::authorize("other"));
    assert!(imported_drafts(&group, &[row("Police")]).is_empty());
    assert_eq!(imported_drafts(&group, &[row("Libraries")]).len(), 1);
    assert_eq!(
        imported_drafts(&group, &[["Letters", "gpt", "Parks", "", ""]]).len(),
        1
    );
}

#[test]
fn a_row_does_not_take_over_another_use_that_has_no_owner() {
    let mut group = Group::new();
    let id = import(&mut group, &[["Copilot", "gpt", "", "", ""]])[0];
    decide(&mut group, id, Decision::Approve);
    for (name, replaces) in [("Copilot", true), ("Letters", false)] {
        let drafts = imported_drafts(&group, &[[name, "gpt", "Parks", "", ""]]);
        assert_eq!(
            drafts[0].action.grants().unwrap().1.replaces.contains(&id),
            replaces
        );
    }
}

#[test]
fn a_switch_off_stays_in_the_report_when_its_ending_no_longer_counts() {
    let mut group = Group::new();
    let rows = [["Copilot", "gpt", "Police", "", ""]];
    let draft = imported_drafts(&group, &rows).remove(0);
    let view = group.ledger.view().unwrap();
    let signed = group.keys[0].propose(draft, &view.state, group.ledger.now());
    group
        .ledger
        .submit(Command::Propose(signed.unwrap()))
        .unwrap();
    let first = group
        .ledger
        .view()
        .unwrap()
        .state
        .proposals
        .iter()
        .next()
        .unwrap()
        .id;
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    server
        .post(
            &format!("/proposals/{first}/withdraw"),
            &group.token(&[TokenScope::Sign]),
            "",
        )
        .is(303);
    chair
        .post(
            &format!("/proposals/{first}/switched-off"),
            &format!("use={first}&note=IT+did"),
        )
        .is(303);

    let second = import(&mut group, &rows)[0];
    decide(&mut group, second, Decision::Approve);
    assert!(
        chair
            .get("/report?since=2020-01-01")
            .text()
            .contains("IT did")
    );
    assert!(page_of(&chair, second).contains("IT did"));
}

#[test]
fn an_owner_gets_one_mail_for_the_reviews_that_fall_due_together() {
    let mut group = Group::new();
    let soon = date(group.ledger.now().saturating_add(Seconds::days(20)));
    let rows = [
        [
            "Plate Reader",
            "plates",
            "Police",
            "police@city.example",
            &soon,
        ],
        [
            "Gunfire Locator",
            "shots",
            "Police",
            "Police@city.example",
            &soon,
        ],
        [
            "Translator",
            "words",
            "Police",
            "police@city.example",
            &soon,
        ],
        [
            "Tree Counter",
            "trees",
            "Parks",
            "parks@city.example",
            &soon,
        ],
    ];
    let unaddressed = rows.map(|[name, id, owner, _, review]| [name, id, owner, "", review]);
    let ids = import(&mut group, &unaddressed);
    for id in &ids {
        decide(&mut group, *id, Decision::Approve);
    }

    // An address that is entered for an approved use is not told of the approval.
    let view = group.ledger.view().unwrap();
    let addresses = ids.iter().zip(rows);
    let addresses = addresses.map(|(id, row)| (Addressee::Use(*id), row[3].parse().unwrap()));
    let state = SettledState::new(&view.state, group.ledger.now());
    keep_owner_addresses(
        &group.dir.join("ledger"),
        &state,
        &Vec::from_iter(addresses),
    )
    .unwrap();
    let (_server, sent) = mailing(&group);

    let mails = await_mail(&sent, "police@city.example", ": 3 reviews are due\n");
    assert_eq!(mails[0].matches("The board's review of").count(), 3);
    assert!(!mails[0].contains("Tree Counter"));
    await_mail(
        &sent,
        "parks@city.example",
        "Tree Counter is due for review",
    );

    // The next round has only what is new.
    group.pass(actions::freeze("plates", 3));
    let mails = await_mail(&sent, "police@city.example", "Plate Reader must stop");
    assert_eq!(mails.len(), 2);
    assert!(!mails[1].contains("review"));
}

#[test]
fn a_revoked_use_s_page_says_nothing_of_the_freeze_that_it_shared() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let [adverts, invoices] = [("Adverts", "People"), ("Invoices", "Finance")]
        .map(|(name, owner)| pass(&mut group, &server, &use_form(name, owner)));
    group.pass(actions::freeze("gpt", 3));
    group.pass(Action::RevokeModel(RevocationTerms {
        grant_id: Some(adverts),
        subject: actions::model("gpt"),
    }));

    let revoked = page_of(&chair, adverts);
    for words in ["may run again", "Propose to revoke", "Stop every use"] {
        assert!(!revoked.contains(words), "{words}");
    }
    assert!(page_of(&chair, invoices).contains("this use may run again"));
}

#[test]
fn the_inventory_knows_that_a_delegation_ends_with_its_parent() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let parent = group.pass(actions::authorize_agent("planner"));
    let terms = GrantTerms::unlimited(actions::agent("booker"));
    let child = group.pass(Action::Delegation { parent, terms });
    group.pass(Action::RevokeAgent(RevocationTerms {
        grant_id: None,
        subject: actions::agent("planner"),
    }));

    let rows = chair.get("/inventory.csv?by=use").text();
    let row = rows.lines().find(|row| row.starts_with("booker")).unwrap();
    assert!(row.contains(",revoked,") && !row.contains("never"), "{row}");
    let page = page_of(&chair, child);
    assert!(page.contains("Its delegation ended") && !page.contains("Review it"));
    let report = chair.get("/report?since=2020-01-01").text();
    assert!(report.contains("its delegation ended") && !report.contains("suspended"));
}
