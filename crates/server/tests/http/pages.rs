//! The pages as a browser asks for them.

use althing::testing::actions;
use althing::{Command, Decision};
use althing_server::TokenScope;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::harness::{Answer, Group, Server};
use super::secretary::member;

pub const HTML: (&str, &str) = ("accept", "text/html,application/xhtml+xml,*/*;q=0.8");

/// The text of a page before anything is unfolded.
pub fn visible_text(page: &str) -> String {
    let mut text = String::new();
    let mut closed_folds = 0;
    let mut is_in_summary = false;
    for (tag, after) in page.split('<').filter_map(|part| part.split_once('>')) {
        match tag.split(' ').next() {
            Some("details") => {
                assert!(!tag.ends_with(" open"), "{tag}");
                closed_folds += 1;
            }
            Some("/details") => closed_folds -= 1,
            Some("summary") => is_in_summary = true,
            Some("/summary") => is_in_summary = false,
            _ => {}
        }
        if closed_folds == 0 || (closed_folds == 1 && is_in_summary) {
            text += after;
        }
    }
    text
}

/// The values of an attribute.
fn values<'a>(page: &'a str, attribute: &str) -> Vec<&'a str> {
    let parts = page.split(attribute).skip(1);
    parts
        .filter_map(|part| part.strip_prefix("=\"")?.split('"').next())
        .collect()
}

#[test]
fn the_pages_for_a_board_call_a_grant_an_approval() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    group.pass(actions::authorize("scribe"));
    let revocation = group.pass(actions::revoke("scribe"));
    let server = Server::start(&group, "");
    for path in [
        "/",
        "/authorizations",
        "/authorizations?subject=urn:model:triage",
        "/authorizations?subject=urn:model:scribe",
        &format!("/proposals/{revocation}"),
        "/propose",
        "/propose?kind=authorize-model",
        "/propose?kind=delegation",
        "/propose?kind=revoke-model&subject=triage&title=End",
    ] {
        let page = server.ask("GET", path, &[HTML], "").is(200).text();
        let texts = page.split('<').filter_map(|part| part.split_once('>'));
        for (_, text) in texts {
            let mut words = text.split([' ', '.', ',', ':']);
            let is_grant = |word: &str| ["grant", "grants"].contains(&&*word.to_lowercase());
            assert!(!words.any(is_grant), "{path}: {text}");
        }
    }
}

#[test]
fn every_link_of_every_page_leads_to_an_answer() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    group.pass(actions::revoke("triage"));
    for number in 0..60 {
        group.open(actions::authorize(&number.to_string()));
    }
    let server = Server::start(&group, "");
    let mut paths = vec!["/".to_owned()];
    let mut next = 0;
    while let Some(path) = paths.get(next).cloned() {
        next += 1;
        // Only members can import, or see the requests of teams.
        let status = if path == "/inventory/import" || path == "/requests" {
            401
        } else {
            200
        };
        let answer = server.ask("GET", &path, &[HTML], "").is(status);
        if !answer
            .header("content-type")
            .unwrap()
            .starts_with("text/html")
        {
            continue;
        }
        let page = answer.text();
        for link in [values(&page, "href"), values(&page, "src")].concat() {
            let link = link.split('#').next().unwrap().replace("&amp;", "&");
            // One page of each kind is enough.
            let kind = |path: &str| path.split(['?', '=']).next().unwrap().to_owned();
            let same = paths.iter().filter(|it| kind(it) == kind(&link)).count();
            let is_wanted = same < 3 || link.contains("?from=");
            if !link.is_empty() && !paths.contains(&link) && is_wanted {
                paths.push(link);
            }
        }
    }
    for expected in [
        "/verify",
        "/v1/status",
        "/proposals?from=50",
        "/v1/segments",
    ] {
        assert!(
            paths.iter().any(|path| path == expected),
            "{expected}: {paths:?}"
        );
    }
}

#[test]
fn a_question_is_found_after_its_ballot_was_replaced() {
    let mut group = Group::new();
    let id = group.open(actions::authorize("triage"));
    let view = group.ledger.view().unwrap();
    let (state, now) = (&view.state, group.ledger.now());
    let question = (Decision::Abstain, "Is it validated?".parse().unwrap());
    let ballot = group.keys[0].vote(question, state.proposals.get(id).unwrap(), state, now);
    group.ledger.submit(Command::Vote(ballot.unwrap())).unwrap();
    let approval = group.ballot(0, id, Decision::Approve);
    group.ledger.submit(approval).unwrap();

    let server = Server::start(&group, "");
    for (word, expected) in [
        ("validated", true),
        ("because", true),
        ("calibrated", false),
    ] {
        let page = server
            .ask("GET", &format!("/search?q={word}"), &[HTML], "")
            .is(200)
            .text();
        assert_eq!(
            page.contains(&format!("/proposals/{id}")),
            expected,
            "{word}"
        );
    }
}

#[test]
fn an_entry_is_found_by_its_hash() {
    let mut group = Group::new();
    group.open(actions::authorize("triage"));
    let server = Server::start(&group, "");
    let head = group.ledger.view().unwrap().head;
    for (hash, expected) in [(head.hash.to_string(), true), ("0".repeat(64), false)] {
        let path = format!("/search?q={hash}");
        let page = server.ask("GET", &path, &[HTML], "").is(200).text();
        let link = format!("href=\"/timeline?before={}\"", head.seq + 1);
        assert_eq!(page.contains(&link), expected, "{page}");
    }
}

#[test]
fn a_login_opens_what_can_be_read_until_its_token_is_revoked() {
    let group = Group::new();
    let server = Server::start(&group, "tokens");
    let asked = server.ask("GET", "/timeline?before=2", &[HTML], "").is(401);
    assert!(
        asked
            .text()
            .contains("name=\"to\" value=\"/timeline?before=2\""),
        "{}",
        asked.text()
    );
    assert!(
        asked
            .header("content-security-policy")
            .unwrap()
            .contains("default-src 'none'")
    );
    let form = ("content-type", "application/x-www-form-urlencoded");
    let enter = |bearer: &str| {
        let token = bearer.replace("Bearer ", "");
        let body = format!("token={token}&to=%2Ftimeline%3Fbefore%3D2");
        server.ask("POST", "/login", &[HTML, form], &body)
    };
    enter("Bearer althing_1_2").is(401);
    enter(&group.token(&[TokenScope::Submit])).is(403);
    let bearer = group.token(&[TokenScope::Read, TokenScope::Submit]);
    let entered: Answer = enter(&bearer).is(303);
    assert_eq!(entered.header("location"), Some("/timeline?before=2"));
    let cookie = entered
        .header("set-cookie")
        .unwrap()
        .split(';')
        .next()
        .unwrap();
    let ask = |method: &str, path: &str| {
        let json = ("content-type", "application/json");
        server
            .ask(method, path, &[("cookie", cookie), json], "{")
            .status
    };
    // Feed readers know passwords alone, and send them once they are asked.
    let feed = server.ask("GET", "/feed.atom", &[], "").is(401);
    assert_eq!(feed.header("www-authenticate"), Some("Basic"));
    let secret = bearer.replace("Bearer ", "");
    let password = format!("Basic {}", BASE64.encode(format!("reader:{secret}")));
    server
        .ask("GET", "/feed.atom", &[("authorization", &password)], "")
        .is(200);
    let json = ("content-type", "application/json");
    let written = [("authorization", password.as_str()), json];
    server.ask("POST", "/v1/statements", &written, "{").is(401);
    assert_eq!(ask("GET", "/timeline"), 200);
    assert_eq!(ask("GET", "/v1/nodes"), 200);
    assert_eq!(
        ask("POST", "/v1/statements"),
        401,
        "a cookie writes nothing"
    );
    group
        .tokens()
        .revoke(bearer.split('_').nth(1).unwrap())
        .unwrap();
    assert_eq!(ask("GET", "/v1/nodes"), 401);
}

#[test]
fn a_vote_in_a_browser_comes_from_the_services_own_pages_alone() {
    let mut group = Group::new();
    let open = group.open(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let form = ("content-type", "application/x-www-form-urlencoded");
    let login = |scope| {
        let token = group.token(&[scope]).replace("Bearer ", "");
        let entered = server.ask("POST", "/login", &[HTML, form], &format!("token={token}"));
        let cookie = entered.is(303).header("set-cookie").unwrap().to_owned();
        cookie.split(';').next().unwrap().to_owned()
    };
    let [voter, reader] = [TokenScope::Sign, TokenScope::Read].map(login);
    let page = format!("/proposals/{open}");
    let text = |cookie: &str| server.ask("GET", &page, &[("cookie", cookie)], "").text();
    assert!(text(&voter).contains("This server signs for"));
    assert!(
        !text(&reader).contains("This server signs for")
            && text("").contains("/login?to=%2Fproposals%2F")
    );
    let own = ("origin", "http://localhost");
    for (cookie, from, expected) in [
        (&voter, vec![], 401),
        (&voter, vec![("origin", "http://evil.example")], 401),
        (&voter, vec![own, ("sec-fetch-site", "same-site")], 401),
        (&reader, vec![own], 403),
        (&voter, vec![own], 303),
        (&voter, vec![("sec-fetch-site", "same-origin")], 303),
    ] {
        let headers = [vec![form, ("cookie", cookie.as_str())], from].concat();
        let body = "decision=reject&rationale=One%0D%0Atwo";
        server.ask("POST", &page, &headers, body).is(expected);
    }
    let votes = server.get(&format!("/v1{page}"))["votes"].clone();
    assert_eq!(
        (&votes[0]["decision"], &votes[0]["rationale"]),
        (&"reject".into(), &"One\ntwo".into())
    );
    assert!(text(&voter).contains("has voted: <strong>Reject"));
}

#[test]
fn members_opens_with_the_members_and_folds_its_forms() {
    let group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let page = member(&server, &group, 0).get("/nodes").is(200).text();
    let shown = visible_text(&page);
    assert!(
        shown.contains("member-2") && shown.contains("Invite and settings"),
        "{shown}"
    );
    for folded in [
        "Create invitation link",
        "Save recovery key file",
        "Propose removal",
        "did:",
    ] {
        assert!(page.contains(folded) && !shown.contains(folded), "{folded}");
    }
}

#[test]
fn audit_opens_with_the_report_and_the_verification_above_a_plain_history() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let revocation = group.pass(actions::revoke("triage"));
    let server = Server::start(&group, "");
    let page = server.ask("GET", "/timeline", &[HTML], "").is(200).text();
    let shown = visible_text(&page);

    let mut rest = shown.as_str();
    for words in [
        "Make a report",
        "Verify the history",
        "Double signing",
        "Took effect: Revoke triage",
        "Passed, with 2 for and 0 against: Revoke triage",
        "member-1 voted for: Revoke triage – “Because.”",
        "member-1 proposed: Approve triage, no end date – “A title”",
        "was founded by 3 members",
    ] {
        (_, rest) = rest
            .split_once(words)
            .unwrap_or_else(|| panic!("{words} in {rest}"));
    }
    let head = group.ledger.view().unwrap().head.hash.to_string();
    for folded in ["vote_cast", &head, &revocation.short()] {
        assert!(page.contains(folded) && !shown.contains(folded), "{folded}");
    }
    for jargon in ["vote cast", "authorization", "consensus", "urn:", "onflict"] {
        assert!(!shown.contains(jargon), "{jargon} in {shown}");
    }
}
