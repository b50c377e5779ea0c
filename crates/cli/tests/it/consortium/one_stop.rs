//! A majority's stop holds however it was split, and however many stops came before it.

use std::fs;

use super::following::group;
use super::stopping::four_members;
use crate::support::waiting::eventually;

#[test]
fn stops_that_were_signed_apart_in_an_outage_end_the_model_when_the_host_returns() {
    let group = group();
    group.stop("a");
    for name in ["b", "c"] {
        group.run(name, "stop urn:m:x --reason Unsafe");
    }

    // Each laptop delivers only its own statements, and then sleeps.
    group.serve("a");
    for name in ["b", "c"] {
        group.run(name, "status");
    }
    eventually(|| group.run("a", "check urn:m:x --json").json()["reason"] == "revoked");

    group.wait_days(4);
    for name in ["a", "b", "c"] {
        group.run(name, "check urn:m:x").exits(3);
    }
}

#[test]
fn the_first_of_more_stops_than_one_message_holds_still_counts() {
    const SYSTEMS: usize = 24;
    let group = group();
    let names = Vec::from_iter((0..SYSTEMS).map(|number| format!("system-{number}")));
    let list = format!("name\n{}\n", names.join("\n"));
    fs::write(group.one("a").home.join("systems.csv"), list).unwrap();
    group.ok("a", "inventory import systems.csv --approve");
    for name in &names {
        group.ok("c", &format!("vote {name} approve"));
    }
    group.serve_with("b", &format!("--url {}", group.url("b")));
    eventually(|| {
        group.json("c", "status")["reach"]["reached"]
            .to_string()
            .contains("\"b\"")
    });
    eventually(|| group.run("b", "check system-23 --json").json()["reason"] == "granted");

    group.stop("a");
    let reason = "漏".repeat(3_000);
    for name in &names {
        let line = format!("stop {name} --reason {reason}");
        group.run("b", &line).exits(3);
    }
    let stored = crate::operations::contents(&group.one("b").home.join("althing-ledger"));
    let bytes: usize = stored.values().map(Vec::len).sum();
    assert!(bytes > 1 << 20, "{bytes}");

    let joined = group.json("c", "stop system-0 --reason Confirmed");
    assert_eq!(joined["revoked"], true, "{joined}");
    for name in ["b", "c"] {
        eventually(|| group.run(name, "check system-0 --json").json()["reason"] == "revoked");
    }
}

#[test]
fn a_sum_denies_but_stop_exits_with_3_until_one_vote_has_all_the_signatures() {
    let group = four_members();
    // Statements that are carried as files leave their members no chance to sign each other's votes.
    for name in ["b", "c", "d"] {
        let line = format!("propose revoke-model urn:m:x --title {name}");
        let id = group.json(name, &line)["proposal_id"].take();
        let id = id.as_str().unwrap();
        group.ok(name, &format!("vote {id} approve --out ../{name}.json"));
    }
    for name in ["b", "c", "d"] {
        group.ok("a", &format!("submit ../{name}.json"));
    }
    eventually(|| group.run("a", "check urn:m:x --json").json()["reason"] == "revoked");

    let again = group
        .run("b", "stop urn:m:x --revoke --reason Unsafe")
        .exits(3);
    assert!(
        again.stdout.contains("identical votes add up"),
        "{}",
        again.stdout
    );
    group.run("b", "check urn:m:x").exits(3);

    group
        .run("c", "stop urn:m:x --revoke --reason Unsafe")
        .exits(3);
    group.ok("d", "stop urn:m:x --revoke --reason Unsafe");
    group.ok("b", "stop urn:m:x --revoke --reason Unsafe");
}
