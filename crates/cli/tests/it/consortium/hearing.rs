//! Servers that can't hear of a stop, or soon won't, say so.

use std::fs;

use althing::Seconds;
use althing::ledger::clock::system_time;

use super::Year;
use super::following::eventually;
use crate::harness::copy_dir;

impl Year {
    /// The host `a`, the peer `b`, and `c` and `d` without servers.
    fn with_spare_machine() -> Self {
        let group = Self::begin(&["a", "b", "c", "d", "spare"]);
        super::stopping::found_four(&group);
        group
    }

    fn await_health(&self, name: &str, expected: &str) {
        eventually(|| self.json(name, "--offline status")["health"]["state"] == expected);
    }

    fn await_log(&self, name: &str, text: &str) {
        let log = self.one(name).home.join("server.log");
        eventually(|| fs::read_to_string(&log).unwrap().contains(text));
    }
}

#[test]
fn a_server_without_its_new_key_warns_and_then_allows_nothing_until_it_gets_it() {
    let group = Year::with_spare_machine();
    let home = &group.one("b").home;
    let keys = home.join(".local/share/althing/keys");
    copy_dir(&keys, &home.join("laptop-keys"));
    let laptop = |line: &str| {
        group.ok(
            "b",
            &format!("--ledger laptop --keys laptop-keys --state laptop-state {line}"),
        )
    };
    laptop(&format!("join {}", group.url("a")));
    eventually(|| laptop("leases").stdout.contains("installation"));
    laptop("key new b2");
    assert!(
        laptop("rotate-key b2 --as b")
            .stderr
            .contains("machines/b2.*")
    );
    group.await_health("b", "no-peer");
    group.ok("b", "--offline check urn:m:x");

    // A restart ends the login.
    group.stop("a");
    group.serve("a");
    group.await_health("b", "key-rotated");
    assert!(
        group
            .run("b", "check urn:m:x")
            .exits(1)
            .stderr
            .contains("replica.key-rotated")
    );

    for name in ["machines/b2.pem", "machines/b2.pub.json"] {
        fs::copy(home.join("laptop-keys").join(name), keys.join(name)).unwrap();
    }
    group.await_health("b", "ok");
}

#[test]
fn a_server_without_a_machine_key_is_no_peer_and_a_stop_says_so() {
    let group = Year::with_spare_machine();
    fs::remove_dir_all(
        group
            .one("c")
            .home
            .join(".local/share/althing/keys/machines"),
    )
    .unwrap();
    group.stop("a");
    group.serve_with("a", "--access open");
    group.serve_with("c", &format!("--url {}", group.url("c")));
    group.await_health("c", "no-peer");

    group.stop("a");
    let stop = group.run("c", "stop urn:m:x --reason Incident").exits(3);
    assert!(
        stop.stdout
            .contains("may not have reached the other members"),
        "{stop:?}"
    );
}

#[test]
fn a_follower_is_stale_while_its_host_hears_no_server() {
    let group = Year::with_spare_machine();
    // The host can't connect to this address, so it hears from `d` only because `d` calls.
    let unreachable = format!("--url {}", group.url("spare"));
    group.serve_with("c", &format!("--url {}", group.url("c")));
    group.serve_with("d", &unreachable);
    let contacts = group.one("a").home.join("althing-ledger/contacts.json");
    eventually(|| {
        fs::read_to_string(&contacts).is_ok_and(|text| text.matches("did:").count() == 3)
    });
    group.decide("authorize-model fresh --fresh-within 4s", &["a", "b", "c"]);

    for name in ["b", "c", "d"] {
        group.stop(name);
    }
    for name in ["a", "c"] {
        eventually(|| {
            group
                .run(name, "check fresh")
                .stderr
                .contains("could revoke without it")
        });
        group.ok(name, "check urn:m:x");
    }
    assert_eq!(group.json("a", "status")["health"]["state"], "isolated");
    group.serve_with("d", &unreachable);
    for name in ["a", "c"] {
        eventually(|| {
            group
                .run(name, "check fresh --json")
                .stdout
                .contains("\"allowed\":true")
        });
    }
}

#[test]
fn a_server_warns_of_an_expiring_token_in_use_and_of_a_stop_that_needs_signing_again() {
    let group = Year::with_spare_machine();
    let end = system_time().saturating_add(Seconds::new(27 * 3_600).unwrap());
    let [used, idle] = ["used", "idle"].map(|name| {
        group.json(
            "b",
            &format!("token create {name} --scope read --expires {end}"),
        )
    });
    group.ok(
        "spare",
        &format!(
            "join {} --token {}",
            group.url("b"),
            used["secret"].as_str().unwrap()
        ),
    );

    // The deciding ballot is signed in time, and arrives a few minutes after the deadline.
    group.stop("a");
    for name in ["b", "c"] {
        group
            .run(name, "stop urn:m:x --revoke --reason Incident")
            .exits(3);
    }
    group.ok("d", "status");
    group.stop("b");
    group.ok("d", "stop urn:m:x --revoke --reason Incident");
    group.wait_days(1);
    group.serve_with("b", &format!("--url {}", group.url("b")));
    group.ok("d", "status");
    group.ok("spare", "status");

    group.await_log("b", "the stop of urn:m:x needs signing again");
    group.await_log(
        "b",
        &format!("token {} expires soon", used["id"].as_str().unwrap()),
    );
    let log = fs::read_to_string(group.one("b").home.join("server.log")).unwrap();
    assert!(!log.contains(idle["id"].as_str().unwrap()));
}
