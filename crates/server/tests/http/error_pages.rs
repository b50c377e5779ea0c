//! What a stranger learns from the login page, and errors as a browser and a program get them.

use std::fs;

use althing_server::TokenScope;

use super::harness::{Group, Server};
use super::pages::{HTML, visible_text};
use super::requests::{invite, submit};
use super::secretary::member;

const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");

#[test]
fn the_login_page_tells_the_boards_name_and_nothing_else() {
    let group = Group::new();
    let server = Server::start(&group, "tokens");
    let name = group.ledger.view().unwrap().state.name.to_string();
    for (path, status) in [("/login", 200), ("/nodes", 401)] {
        let page = server.ask("GET", path, &[HTML], "").is(status).text();
        let shown = visible_text(&page);
        assert!(shown.contains(&format!("Log in to {name}")), "{shown}");
        assert!(page.contains("althing token create"));
        assert!(!shown.contains("althing token"), "{shown}");
        assert!(
            !page.contains("member-0") && !page.contains("as of"),
            "{page}"
        );
    }
}

#[test]
fn a_browser_gets_every_error_as_a_page_with_a_way_back() {
    let group = Group::new();
    let server = Server::start(&group, "tokens signs");
    let link = invite(&member(&server, &group, 0));
    for _ in 0..20 {
        submit(&server, &link, "Scribe", "").is(303);
    }
    let request =
        "display_name=Scribe&subject=gpt&purpose=Notes&owner=Wards&address=team@clinic.example";
    let long = format!("token={}", "x".repeat(5_000));
    let token = group.token(&[TokenScope::Read]);
    let reader = ("authorization", token.as_str());
    let navigation = ("sec-fetch-mode", "navigate");

    let check = |method: &str, path: &str, body: &str, status: u16, words: &str| {
        let answer = server
            .ask(method, path, &[HTML, FORM, reader, navigation], body)
            .is(status);
        assert!(answer.header("content-security-policy").is_some(), "{path}");
        let page = answer.text();
        assert!(visible_text(&page).contains(words), "{path}: {page}");
        assert!(
            page.contains("href=\"/\">Go to Today") && page.contains("Go back"),
            "{path}"
        );
        assert_eq!(page.contains("Try again"), status == 500, "{path}");
        for jargon in ["API", "openapi", "GET ", "/v1/", "route", "JSON"] {
            assert!(!page.contains(jargon), "{path} says {jargon}: {page}");
        }

        let problem = server
            .ask(method, path, &[FORM, reader], body)
            .is(status)
            .json();
        assert!(
            page.contains(problem["code"].as_str().unwrap()),
            "{problem}"
        );
    };
    for (method, path, body, status, words) in [
        (
            "GET",
            "/inventroy",
            "",
            404,
            "There is no page at this address",
        ),
        ("GET", "/nodes?colour=red", "", 400, "unknown parameter"),
        (
            "GET",
            "/inventory.csv?colour=red",
            "",
            400,
            "unknown parameter",
        ),
        ("GET", "/proposals/%ff", "", 400, "could not read"),
        (
            "POST",
            "/invitations",
            "name=Eve",
            403,
            "You can't do this here",
        ),
        ("GET", "/logout", "", 405, "can't be opened in this way"),
        ("POST", "/login", &long, 413, "too large"),
        ("POST", &link, request, 429, "correct it tomorrow"),
    ] {
        check(method, path, body, status, words);
    }
    fs::write(group.dir.join("ledger/invitations.json"), "{").unwrap();
    check("GET", "/nodes", "", 500, "tell this server's operator");
}

#[test]
fn a_program_keeps_the_hints_about_the_api() {
    let group = Group::new();
    let server = Server::start(&group, "");
    // Some HTTP libraries accept HTML by default.
    for (path, headers, status) in [
        ("/inventroy", &[][..], 404),
        ("/logout", &[], 405),
        ("/v1/nodes?colour=red", &[HTML], 400),
        ("/inventory.csv?colour=red", &[HTML], 400),
    ] {
        let problem = server.ask("GET", path, headers, "").is(status).json();
        let hint = problem["hint"].as_str().unwrap();
        assert!(hint.starts_with("GET /openapi.json"), "{path}: {problem}");
    }
}
