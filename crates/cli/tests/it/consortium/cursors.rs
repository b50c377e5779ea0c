//! Event streams across a failover that replaces entries which their readers have seen.

use std::fs;
use std::io::{BufRead as _, BufReader};

use althing_hosting::Node;

use super::Year;
use super::following::{group, read_token};
use crate::support::http::Request;
use crate::support::waiting::eventually;

/// The lines of the response to a request for `name`'s events.
fn events(
    group: &Year,
    name: &str,
    token: &str,
    cursor: &str,
) -> impl Iterator<Item = String> + use<> {
    let stream = Request::unchunked("GET /v1/events")
        .bearer(token)
        .header("last-event-id", cursor)
        .open(&group.url(name));
    BufReader::new(stream)
        .lines()
        .map(Result::unwrap)
        .take(1_000)
}

#[test]
fn no_stream_skips_a_revocation_that_took_the_place_of_entries_it_had_sent() {
    let group = group();
    group.ok("b", "status");
    group.stop("a");
    for number in 0..8 {
        group.ok(
            "a",
            &format!("propose authorize-model urn:m:lost{number} --title Lost"),
        );
    }
    let old_host = Node::builder(group.one("a").home.join("althing-ledger"))
        .pinned_heads(None)
        .open()
        .unwrap();
    let seen = old_host.ledger().view().unwrap().head;
    drop(old_host);
    let cursor = format!("{}-{}", seen.seq, seen.hash);
    let followed = group.one("a").home.join("followed");
    let mut follow = group.command("a", "log --follow --json");
    let mut follow = follow
        .stdout(fs::File::create(&followed).unwrap())
        .spawn()
        .unwrap();
    let has_printed = |text: &str| fs::read_to_string(&followed).unwrap().contains(text);
    eventually(|| has_printed("urn:m:lost7"));

    group.ok("b", &format!("host stand --url {}", group.url("b")));
    let token = read_token(&group, "b");
    group.serve("b");
    group.ok("c", &format!("host sign {}", group.url("b")));
    group.decide("revoke-model urn:m:x", &["b", "c"]);
    let status = events(&group, "b", &token, &cursor).next().unwrap();
    assert!(
        status.contains(" 409 "),
        "while the new history is shorter: {status}"
    );
    for number in 0..4 {
        group.ok(
            "b",
            &format!("propose authorize-model urn:m:later{number} --title Later"),
        );
    }

    let status = events(&group, "b", &token, &cursor).next().unwrap();
    assert!(status.contains(" 409 "), "{status}");
    let node = Node::builder(group.one("b").home.join("althing-ledger"))
        .pinned_heads(None)
        .open()
        .unwrap();
    assert_eq!(
        node.events(seen).next().unwrap().unwrap_err().code(),
        "ledger.other-history"
    );

    group.ok("a", &format!("join {}", group.url("b")));
    eventually(|| has_printed("authorization_revoked"));
    follow.kill().unwrap();
    follow.wait().unwrap();
}
