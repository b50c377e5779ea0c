//! A secretary prepares, and only a member signs.

use althing::ledger::signing::claim;
use althing::testing::actions;
use althing_server::TokenScope;
use serde_json::json;

use super::board::{OWN_PAGE, log_in, new_key, post};
use super::harness::{Answer, Group, Server};

/// Someone with a login.
pub struct Person<'a> {
    server: &'a Server,
    cookie: String,
}

impl Person<'_> {
    pub fn get(&self, path: &str) -> Answer {
        self.server
            .ask("GET", path, &[("cookie", &self.cookie)], "")
    }

    pub fn post(&self, path: &str, body: &str) -> Answer {
        self.server
            .ask("POST", path, &[("cookie", &self.cookie), OWN_PAGE], body)
    }
}

pub fn member<'a>(server: &'a Server, group: &Group, index: usize) -> Person<'a> {
    let cookie = log_in(server, &group.keys[index].key);
    Person { server, cookie }
}

pub fn after<'a>(text: &'a str, start: &str, length: usize) -> &'a str {
    &text.split_once(start).unwrap().1[..length]
}

/// Returns the invitee, who has accepted, and their fingerprint.
fn invite_secretary<'a>(group: &Group, chair: &Person<'a>) -> (Person<'a>, String) {
    let page = chair
        .post("/invitations", "name=Sam+Ito&secretary=on")
        .is(200)
        .text();
    let link = format!("/join/{}", after(&page, "/join/", 32));
    let (key, server) = (new_key(), chair.server);
    let ledger = group.ledger.view().unwrap().state.ledger;
    post(
        server,
        &link,
        &json!(claim(&key, None, key.node_id(), ledger).unwrap()),
    )
    .is(200);
    let cookie = log_in(server, &key);
    let invitee = Person { server, cookie };
    let fingerprint =
        after(&invitee.get(&link).text(), "class=\"fingerprint\">", 29).replace(' ', "");
    (invitee, fingerprint)
}

fn confirm(person: &Person<'_>, fingerprint: &str) -> Answer {
    person.post(
        "/invitations/confirm",
        &format!("name=sam-ito&fingerprint={fingerprint}"),
    )
}

#[test]
fn a_secretary_is_confirmed_by_a_local_member_and_never_signs() {
    let group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let (chair, guest) = (member(&server, &group, 0), member(&server, &group, 2));
    guest.post("/invitations", "name=Sam&secretary=on").is(401);
    let (sam, fingerprint) = invite_secretary(&group, &chair);
    confirm(&guest, &fingerprint).is(401);
    confirm(&chair, "0000").is(200);
    sam.get("/").is(401);
    confirm(&chair, &fingerprint).is(200);

    assert!(sam.get("/").is(200).text().contains("Sam Ito, secretary"));
    sam.post("/invitations", "name=Nina").is(200);
    sam.post("/invitations", "name=Other&secretary=on").is(401);
    sam.post("/secretaries/dismiss", "name=sam-ito").is(401);
    for path in [
        "/v1/statements",
        "/propose",
        "/review",
        "/stop",
        "/drafts/1",
    ] {
        sam.post(path, "").is(403);
    }
    assert_eq!(group.ledger.view().unwrap().head.seq, 1);

    // After a lost phone, the old key works until the new one is confirmed.
    let (new_phone, fingerprint) = invite_secretary(&group, &chair);
    sam.get("/").is(200);
    confirm(&chair, &fingerprint).is(200);
    sam.get("/").is(401);
    new_phone.get("/").is(200);
    chair.post("/secretaries/dismiss", "name=sam-ito").is(200);
    new_phone.get("/").is(401);
}

#[test]
fn only_members_are_told_of_their_vote() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let join_page = |form: &str| {
        let invited = chair.post("/invitations", form).is(200).text();
        let link = format!("/join/{}", after(&invited, "/join/", 32));
        server.ask("GET", &link, &[], "").is(200).text()
    };
    let for_member = join_page("name=Nina");
    let for_secretary = join_page("name=Olu&secretary=on");
    for text in ["signs your votes", "voting key", "vote as you"] {
        assert!(for_member.contains(text), "{text}");
        assert!(!for_secretary.contains(text), "{text}");
    }

    let (sam, fingerprint) = invite_secretary(&group, &chair);
    confirm(&chair, &fingerprint).is(200);
    let check_stop_page = |for_member: &str, for_secretary: &str| {
        let path = "/stop?subject=urn:model:triage&freeze=on";
        assert!(chair.get(path).is(200).text().contains(for_member));
        let page = sam.get(path).is(200).text();
        assert!(page.contains(for_secretary) && !page.contains(for_member));
    };
    check_stop_page("You vote to freeze", "Call the members, and ask");
    let freeze = group.open(actions::freeze("triage", 3));
    let ballot = group.ballot(1, freeze, althing::Decision::Approve);
    group.ledger.submit(ballot).unwrap();
    check_stop_page("You vote to freeze", "members who have not voted");
    assert!(!sam.get("/hosting").is(200).text().contains("to take part"));
}

#[test]
fn a_draft_is_signed_once_and_never_undoes_a_later_decision() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let (sam, fingerprint) = invite_secretary(&group, &chair);
    confirm(&chair, &fingerprint).is(200);
    let prepare = |subject: &str| {
        let form = format!("kind=authorize-model&subject={subject}&title=Allow+{subject}");
        chair.post("/drafts/proposal", &form).is(401);
        let answer = sam.post("/drafts/proposal", &form).is(303);
        answer.header("location").unwrap().to_owned()
    };
    let (scribe, triage) = (prepare("scribe"), prepare("triage"));
    assert_eq!(prepare("scribe"), scribe);
    assert_eq!(chair.get("/").text().matches("Read and sign").count(), 2);

    let token = group.token(&[TokenScope::Sign]);
    server.post(&scribe, &token, "approve=on").is(303);
    assert_eq!(
        server.post(&scribe, &token, "").outcome().1,
        "draft.unknown"
    );
    group.pass(actions::revoke("triage"));
    assert_eq!(
        server.post(&triage, &token, "").outcome().1,
        "draft.outdated"
    );
    assert!(chair.get(&triage).text().contains("has been made since"));
    chair.post(&format!("{triage}/discard"), "").is(303);
    assert!(!chair.get("/").text().contains("Read and sign"));
    assert_eq!(
        group.ledger.view().unwrap().state.proposals.iter().count(),
        2
    );
}

/// Uploads a register, and returns the query that previews it and the tokens of its rows.
fn preview_import(person: &Person<'_>, register: &str) -> (String, Vec<String>) {
    use base64::Engine as _;

    let content = base64::engine::general_purpose::STANDARD.encode(register);
    let upload = person.post(
        "/inventory/upload",
        &json!({"content": content}).to_string(),
    );
    let query = format!(
        "file={}&scope=everywhere",
        upload.is(200).json()["file"].as_str().unwrap()
    );
    let page = person
        .get(&format!("/inventory/import?{query}"))
        .is(200)
        .text();
    let rows = page
        .split("type=\"checkbox\" name=\"row\" value=\"")
        .skip(1);
    (query, rows.map(|rest| rest[..16].to_owned()).collect())
}

#[test]
fn only_ticked_rows_are_imported_and_the_download_obeys_the_filter() {
    let group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let chair = member(&server, &group, 0);
    let register = "Tool,Owner,Risk\nScribe,Ward,high\nMenus,Kitchen,low\nTotal,2,\n";
    let (query, rows) = preview_import(&chair, register);
    assert_eq!(rows.len(), 3);
    let preview = chair.get(&format!("/inventory/import?{query}")).text();
    let is_ticked = |row: &String| preview.contains(&format!("value=\"{row}\" checked"));
    assert_eq!(
        Vec::from_iter(rows.iter().map(is_ticked)),
        [true, true, false]
    );

    let (token, import) = (
        group.token(&[TokenScope::Sign]),
        format!("/inventory/import?{query}"),
    );
    server.post(&import, &token, "approve=on").is(400);
    server
        .post(&import, &token, &format!("row={}&row={}", rows[0], rows[1]))
        .is(303);

    let names = |path: &str| {
        let table = chair.get(path).is(200).text();
        let rows = table.lines().skip(1);
        Vec::from_iter(rows.map(|row| row.split(',').next().unwrap())).join(" ")
    };
    assert_eq!(names("/inventory.csv"), "Menus Scribe");
    assert_eq!(names("/inventory.csv?words=kitchen"), "Menus");
    assert_eq!(names("/inventory.csv?by=use&sort=-name"), "Scribe Menus");
    assert_eq!(names("/inventory.csv?by=use&status=approved"), "");

    let page = chair.get("/authorizations?risk=high").text();
    let (link, _) = page
        .split_once("/inventory.csv")
        .unwrap()
        .1
        .split_once('"')
        .unwrap();
    assert_eq!(
        names(&format!("/inventory.csv{}", link.replace("&amp;", "&"))),
        "Scribe"
    );
}

#[test]
fn a_reader_can_not_upload_a_spreadsheet() {
    let group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let piece = json!({"content": "bmFtZQpzY3JpYmUK"}).to_string();
    let file = member(&server, &group, 1)
        .post("/inventory/upload", &piece)
        .is(200)
        .json();
    let preview = format!(
        "/inventory/proposals?file={}",
        file["file"].as_str().unwrap()
    );
    let reader = group.token(&[TokenScope::Read, TokenScope::Submit]);
    for path in ["/inventory/upload", &preview] {
        assert_eq!(
            server.post(path, &reader, &piece).outcome(),
            (401, "access.member".to_owned())
        );
    }
}
