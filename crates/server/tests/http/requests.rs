//! A team's link, and its use from the request to the switch-off.

use althing::internal::guards::Hazard;
use althing::testing::actions;
use althing::{Decision, ProposalId, ProposalStatus, Seconds};
use althing_server::TokenScope;
use althing_views::model::review::Conclusion;
use althing_views::wording::names::Names;

use super::harness::{Answer, Group, Server};
use super::secretary::{Person, after, member};

pub fn invite(chair: &Person<'_>) -> String {
    let page = chair.post("/requests", "team=Wards").is(200).text();
    format!("/request/{}", after(&page, "/request/", 32))
}

pub fn submit(server: &Server, link: &str, name: &str, more: &str) -> Answer {
    let form = format!(
        "display_name={name}&subject=gpt&purpose=Notes&owner={name}+team&address=team@clinic.example{more}"
    );
    server.ask("POST", link, &[], &form)
}

fn first_draft(chair: &Person<'_>) -> String {
    format!("/drafts/{}", after(&chair.get("/").text(), "/drafts/", 32))
}

pub fn sign_first_draft(group: &Group, server: &Server, chair: &Person<'_>) -> ProposalId {
    server
        .post(
            &first_draft(chair),
            &group.token(&[TokenScope::Sign]),
            "approve=on",
        )
        .is(303);
    let view = group.ledger.view().unwrap();
    view.state.proposals.iter().next_back().unwrap().id
}

#[test]
fn a_link_is_bounded_keeps_text_as_text_and_ends_when_it_is_revoked() {
    let group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    server
        .post("/requests", &group.token(&[TokenScope::Read]), "team=Wards")
        .is(401);
    let link = invite(&chair);

    let document = format!(
        "&file.1.name=Card&file.1.sha256={}&file.1.link=card.pdf",
        "0".repeat(64)
    );
    for (more, expected) in [
        ("&address=a@x,b@y", "expected an address"),
        ("&owner=", "please fill this in"),
        (
            &format!("&purpose={}", "x".repeat(2_001)),
            "at most 2000 characters",
        ),
        (&document, "needs a link"),
        (
            "&duration=until+1+March+2020",
            "For how long: the end date, 1 Mar 2020, has passed",
        ),
    ] {
        assert!(
            submit(&server, &link, "Scribe", more)
                .text()
                .contains(expected),
            "{expected}"
        );
    }
    submit(&server, &link, "Scribe", &"x".repeat(64 << 10)).is(413);

    submit(
        &server,
        &link,
        "Scribe",
        "&purpose=<b>**Notes**&description=Unasked",
    )
    .is(303);
    let draft = first_draft(&chair);
    let page = chair.get(&draft).is(200).text();
    assert!(page.contains("&lt;b&gt;**Notes**") && !page.contains("Unasked"));
    for _ in 1..20 {
        submit(&server, &link, "Scribe", "").is(303);
    }
    submit(&server, &link, "Scribe", "").is(429);
    // What the member was reading has been corrected since.
    server
        .post(&draft, &group.token(&[TokenScope::Sign]), "")
        .is(404);

    let list = chair.get("/requests").text();
    chair
        .post(
            &format!("/requests/{}/revoke", after(&list, "/requests/", 32)),
            "",
        )
        .is(303);
    server.ask("GET", &link, &[], "").is(404);
    submit(&server, &link, "Scribe", "").is(404);
    assert!(!chair.get("/").text().contains("/drafts/"));
}

#[test]
fn two_requests_on_equal_terms_are_two_uses_and_each_is_switched_off_by_hand() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let links = ["Scribe", "Menu"].map(|name| {
        let link = invite(&chair);
        submit(&server, &link, name, "").is(303);
        link
    });
    let uses = [(); 2].map(|()| sign_first_draft(&group, &server, &chair));
    submit(&server, &links[0], "Other", "").is(409);
    assert!(
        !chair
            .get(&format!("/proposals/{}", uses[0]))
            .text()
            .contains("+ Menu")
    );
    for id in uses {
        let ballot = group.ballot(1, id, Decision::Approve);
        group.ledger.submit(ballot).unwrap();
    }

    let outcome = server.ask("GET", &links[0], &[], "").text();
    assert!(outcome.contains("Scribe is approved everywhere") && !outcome.contains("Menu"));
    assert_eq!(chair.get("/inventory.csv").text().lines().count(), 2);
    assert_eq!(
        chair
            .get("/inventory.csv?by=use")
            .text()
            .matches(",everywhere,never,")
            .count(),
        2
    );
    assert_eq!(
        chair.get("/v1/authorizations").json()["uses"][1]["owner"],
        "Menu team"
    );

    let decision = format!("/proposals/{}", group.pass(actions::freeze("gpt", 3)));
    // This member has a server of its own, and so can't read the records here.
    let visitor = member(&server, &group, 2);
    assert!(
        visitor
            .get("/authorizations")
            .text()
            .contains("records are not available to you")
    );
    let expect_running = |expected: usize| {
        for path in [
            "/",
            &decision,
            "/authorizations?subject=gpt",
            "/report?since=2020-01-01",
        ] {
            for reader in [&chair, &visitor] {
                let page = reader.get(path).is(200).text();
                assert_eq!(
                    page.matches(", to switch it off").count(),
                    expected,
                    "{path}"
                );
                assert!(!page.contains("no known process"), "{path}");
            }
        }
        for (path, flag) in [
            ("/authorizations", ", may still be running</span>"),
            (
                "/authorizations?subject=gpt",
                ", may still be running</span>",
            ),
            ("/report?since=2020-01-01", ", may still be running</span>"),
            ("/inventory.csv?by=use", ",may still be running,"),
        ] {
            // The report flags a use on its first page, and again in its inventory.
            let places = if path.starts_with("/report") { 2 } else { 1 };
            assert_eq!(
                chair.get(path).text().matches(flag).count(),
                expected * places,
                "{path}"
            );
        }
        let status = chair.get("/v1/status").json();
        assert_eq!(
            status["not_switched_off"].as_array().unwrap().len(),
            expected
        );
    };
    expect_running(2);
    for (id, left) in uses.into_iter().zip([1, 0]) {
        let path = format!("{decision}/switched-off");
        let form = format!("use={id}&note=The+vendor+did");
        server
            .post(&path, &group.token(&[TokenScope::Read]), &form)
            .is(401);
        chair.post(&path, &form).is(303);
        expect_running(left);
    }
    group.pass(actions::revoke("gpt"));
    expect_running(0);

    let status = chair.get("/v1/status").json();
    assert_eq!(status["confirmations"][0]["members"][0]["stopped"], 0);
    assert!(
        chair
            .get(&decision)
            .text()
            .contains("(member-0: The vendor did). That is a person's word")
    );
}

#[test]
fn a_subject_s_row_has_the_facts_of_a_live_use() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let [_, menu] = ["Scribe", "Menu"].map(|name| {
        submit(&server, &invite(&chair), name, "").is(303);
        let id = sign_first_draft(&group, &server, &chair);
        let ballot = group.ballot(1, id, Decision::Approve);
        group.ledger.submit(ballot).unwrap();
        id
    });
    let mut revocation = actions::revoke("gpt");
    if let althing::Action::RevokeModel(terms) = &mut revocation {
        terms.grant_id = Some(menu);
    }
    let decision = group.pass(revocation);

    let table = chair.get("/inventory.csv").text();
    assert!(
        table.contains("Scribe,Scribe team,") && !table.contains("Menu"),
        "{table}"
    );
    let page = chair.get(&format!("/proposals/{decision}")).text();
    assert!(!page.contains("The group now allows it"), "{page}");
}

#[test]
fn a_request_under_a_similar_name_warns_its_signer() {
    let mut group = Group::new();
    group.pass(actions::authorize("GPT"));
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    submit(&server, &invite(&chair), "Scribe", "").is(303);

    let page = chair.get(&first_draft(&chair)).text();
    assert!(page.contains("already knows a similar one"), "{page}");
}

#[test]
fn a_proposer_withdraws_and_a_slower_member_still_votes() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let slow = member(&server, &group, 2);
    submit(&server, &invite(&chair), "Scribe", "").is(303);
    let id = sign_first_draft(&group, &server, &chair);

    let path = format!("/proposals/{id}/withdraw");
    assert!(slow.get(&path).text().contains("You can't withdraw it"));
    server
        .post(&path, &group.token(&[TokenScope::Sign]), "")
        .is(303);
    assert_eq!(
        group
            .ledger
            .view()
            .unwrap()
            .state
            .proposals
            .get(id)
            .unwrap()
            .status,
        ProposalStatus::Withdrawn
    );

    let has_ballot = |id| {
        slow.get(&format!("/proposals/{id}"))
            .text()
            .contains("value=\"reject\"")
    };
    assert!(!has_ballot(id));
    assert!(has_ballot(group.pass(actions::authorize("triage"))));
}

#[test]
fn a_condition_is_a_limit_for_the_applicant_and_in_the_inventory() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let link = invite(&chair);
    submit(&server, &link, "Scribe", "&scope=Adults+only").is(303);
    let id = sign_first_draft(&group, &server, &chair);
    let ballot = group.ballot(1, id, Decision::Approve);
    group.ledger.submit(ballot).unwrap();

    for (path, expected) in [
        (link.as_str(), "Scribe is approved under conditions"),
        ("/authorizations", "<bdi>Conditions</bdi>"),
        ("/authorizations?subject=urn:model:gpt", "Under conditions"),
        ("/inventory.csv?by=use", ",under conditions,never,"),
        ("/report?since=2020-01-01", "only under conditions"),
    ] {
        // The folded signed terms say what software is told, which knows no conditions.
        let signed = "may run everywhere, with no expiry";
        let text = chair.get(path).is(200).text().replace(signed, "");
        assert!(text.contains(expected), "{path}: {text}");
        assert!(
            !text.contains("verywhere") && !text.contains("No limits"),
            "{path}: {text}"
        );
    }
}

fn approvals(group: &Group) -> Vec<ProposalId> {
    let view = group.ledger.view().unwrap();
    let standing = view
        .state
        .grants
        .iter()
        .filter(|(_, it)| it.ended.is_none());
    standing.map(|(id, _)| id).collect()
}

fn vote(group: &mut Group, id: ProposalId, member: usize, decision: Decision) {
    let ballot = group.ballot(member, id, decision);
    group.ledger.submit(ballot).unwrap();
}

#[test]
fn an_owner_s_renewal_replaces_the_approval_and_keeps_what_it_leaves_empty() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let [first, renewal] = ["&duration=60+days&scope=app%3Dscribe", ""].map(|terms| {
        submit(&server, &invite(&chair), "Scribe", terms).is(303);
        let id = sign_first_draft(&group, &server, &chair);
        vote(&mut group, id, 1, Decision::Approve);
        id
    });

    assert_eq!(approvals(&group), [renewal]);
    let view = group.ledger.view().unwrap();
    let [old, new] = [first, renewal].map(|id| view.state.grants.get(id).unwrap());
    assert_eq!(new.terms.scope, old.terms.scope);
    let end = old.expires_at.unwrap().saturating_add(Seconds::days(60));
    assert_eq!(new.expires_at, Some(end));
}

#[test]
fn a_defeated_request_is_corrected_at_once_and_can_t_be_revived() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let link = invite(&chair);
    submit(&server, &link, "Scribe", "").is(303);
    let defeated = sign_first_draft(&group, &server, &chair);
    let offers_changes = || {
        let page = chair.get(&format!("/proposals/{defeated}")).text();
        page.contains("Change it and propose it again")
    };

    vote(&mut group, defeated, 1, Decision::Reject);
    submit(&server, &link, "Scribe", "&conditions=Adults+only").is(409);
    assert!(!offers_changes());
    vote(&mut group, defeated, 2, Decision::Reject);
    assert!(offers_changes());
    submit(&server, &link, "Scribe", "&conditions=Adults+only").is(303);
    let corrected = sign_first_draft(&group, &server, &chair);
    assert!(!offers_changes());

    for decision in [Decision::Approve, Decision::Abstain] {
        let ballot = group.ballot(1, defeated, decision);
        let refusal = Hazard::check(&group.ledger.view().unwrap().state, &ballot);
        assert_eq!(refusal.unwrap_err().code, "grant.contested");
    }
    vote(&mut group, corrected, 1, Decision::Approve);
    assert_eq!(approvals(&group), [corrected]);
}

#[test]
fn revoking_a_use_with_two_approvals_ends_both_and_leaves_the_other_use() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let [menu, scribe] = ["Menu", "Scribe"].map(|name| {
        submit(&server, &invite(&chair), name, "").is(303);
        let id = sign_first_draft(&group, &server, &chair);
        vote(&mut group, id, 1, Decision::Approve);
        id
    });
    // An approval from the command line joins the newest use.
    group.pass(actions::authorize("gpt"));

    let (view, now) = (group.ledger.view().unwrap(), group.ledger.now());
    let form = Conclusion::Withdraw.form(&view.state, &Names::of(&view.state), scribe, now);
    let link = form.unwrap().link();
    assert!(
        chair
            .get(&link)
            .text()
            .contains("loses all 2 of its approvals")
    );
    let token = group.token(&[TokenScope::Sign]);
    let (path, fields) = link.split_once('?').unwrap();
    server
        .post(path, &token, &format!("{fields}&approve=on"))
        .is(303);

    let view = group.ledger.view().unwrap();
    for open in view.state.proposals.open() {
        vote(&mut group, open.id, 1, Decision::Approve);
    }
    assert_eq!(approvals(&group), [menu]);
}

#[test]
fn a_use_is_renewed_through_its_own_link_but_not_under_another_model() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    submit(&server, &invite(&chair), "Scribe", "").is(303);
    let first = sign_first_draft(&group, &server, &chair);
    vote(&mut group, first, 1, Decision::Approve);
    let refusal = submit(&server, &invite(&chair), "Scribe", "&subject=other");
    assert!(refusal.is(200).text().contains("a link from its page"));

    let own_page = chair.get(&format!("/authorizations?grant={first}")).text();
    assert!(own_page.contains("Create a link for its team"));
    let page = chair
        .post("/requests", &format!("grant={first}"))
        .is(200)
        .text();
    let link = format!("/request/{}", after(&page, "/request/", 32));
    for name in ["Menu", "Letters"] {
        submit(&server, &link, name, "&subject=other&agent=on&fixed=").is(303);
    }
    let second = sign_first_draft(&group, &server, &chair);
    vote(&mut group, second, 1, Decision::Approve);
    assert_eq!(approvals(&group), [second]);
    let view = group.ledger.view().unwrap();
    let renewed = Names::of(&view.state).use_of_grant(second).unwrap();
    assert_eq!(
        (renewed.id, renewed.name(), &*renewed.facts.owner),
        (first, "Scribe", "Scribe team")
    );
}
