//! Servers that can't hear of a stop, or soon won't, say so.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use crate::harness::Says as _;
use althing::Seconds;
use althing::ledger::clock::system_time;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::json;

use super::Year;
use super::following::read_token;
use crate::harness::copy_dir;
use crate::support::waiting::eventually;

impl Year {
    /// The host `a`, the peer `b`, and `c` and `d` without servers.
    pub(super) fn with_spare_machine() -> Self {
        let group = Self::begin(&["a", "b", "c", "d", "spare"]);
        super::stopping::found_four(&group);
        group
    }

    fn await_health(&self, name: &str, expected: &str) {
        eventually(|| self.json(name, "--offline status")["health"]["state"] == expected);
    }

    #[track_caller]
    fn await_gauge(&self, name: &str, gauge: &str, value: u8) {
        let token = read_token(self, name);
        let line = format!("\nalthing_{gauge} {value}\n");
        eventually(|| self.get(name, "/metrics", &token).text().contains(&line));
    }

    /// The options of a server that leaves each mail in a file.
    fn mail_options(&self, name: &str) -> String {
        let sendmail = self.one(name).home.join("sendmail");
        fs::write(
            &sendmail,
            "#!/bin/sh\n/bin/cat > draft.$$ && /bin/mv draft.$$ mail.$$\n",
        )
        .unwrap();
        fs::set_permissions(&sendmail, fs::Permissions::from_mode(0o700)).unwrap();
        format!(
            "--mail ops@clinic.example --sendmail {}",
            sendmail.display()
        )
    }

    /// The bodies of all of those mails.
    fn mail(&self, name: &str) -> String {
        let mut bodies = Vec::new();
        for file in fs::read_dir(&self.one(name).home).unwrap() {
            let path = file.unwrap().path();
            if path.file_stem().is_some_and(|stem| stem == "mail") {
                let message = fs::read_to_string(path).unwrap();
                let (_, body) = message.split_once("\n\n").unwrap();
                bodies.extend(BASE64.decode(body.replace('\n', "")).unwrap());
            }
        }
        String::from_utf8(bodies).unwrap()
    }
}

#[test]
fn a_server_without_its_new_key_allows_nothing_until_it_gets_it() {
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

    // The rotation ends the login.
    group.await_health("b", "key-rotated");
    group.await_gauge("b", "replica_state{state=\"key-rotated\"}", 1);
    group.await_gauge("b", "authorization_ready", 0);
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

    // A server that gets the next key beforehand carries on with it.
    laptop("key new b3");
    for name in ["machines/b3.pem", "machines/b3.pub.json"] {
        fs::copy(home.join("laptop-keys").join(name), keys.join(name)).unwrap();
    }
    laptop("rotate-key b3 --as b2");
    group.ok("a", "propose authorize-model urn:m:later --title Later");
    eventually(|| {
        group.ok("b", "--offline check urn:m:x");
        group.run("b", "--offline proposal show urn:m:later").code == 0
    });
}

#[test]
fn a_machine_that_was_off_during_rotations_learns_of_them_and_of_nothing_later() {
    let group = super::following::group();
    let home = &group.one("c").home;
    let keys = home.join(".local/share/althing/keys");
    let laptop = |line: &str| {
        group.ok(
            "c",
            &format!("--ledger laptop --keys laptop-keys --state laptop-state {line}"),
        )
    };
    let supply = |key: &str| {
        for name in [
            format!("machines/{key}.pem"),
            format!("machines/{key}.pub.json"),
        ] {
            fs::copy(home.join("laptop-keys").join(&name), keys.join(&name)).unwrap();
        }
    };
    copy_dir(&keys, &home.join("laptop-keys"));
    laptop(&format!("join {}", group.url("a")));
    for (old, new) in [("c", "c2"), ("c2", "c3")] {
        laptop(&format!("key new {new}"));
        laptop(&format!("rotate-key {new} --as {old}"));
    }
    let rotated_at = group.json("a", "verify")["entries"].clone();
    group.decide("revoke-model urn:m:x", &["a", "b"]);

    // It has the second key, so the first rotation alone would not tell it anything.
    supply("c2");
    for _ in 0..2 {
        let refused = group.run("c", "check urn:m:x").exits(1);
        assert!(
            refused.stderr.contains("replica.key-rotated"),
            "{refused:?}"
        );
    }
    assert!(rotated_at.is_u64());
    assert_eq!(group.json("c", "--offline verify")["entries"], rotated_at);

    supply("c3");
    group.run("c", "check urn:m:x").exits(3);
}

#[test]
fn a_replica_whose_token_is_refused_allows_nothing_until_a_token_is_accepted() {
    let group = super::following::group();
    let join = || {
        let token = group.json("a", "token create fleet --scope read");
        let secret = token["secret"].as_str().unwrap();
        group.ok("z", &format!("join {} --token {secret}", group.url("a")));
        format!("token revoke {}", token["id"].as_str().unwrap())
    };
    let is_refused = || {
        let checked = group.run("z", "check urn:m:x");
        checked.code == 1 && checked.stderr.contains("replica.token-refused")
    };

    let revoke = join();
    group.ok("a", &revoke);
    assert!(is_refused());
    group.stop("a");
    assert!(is_refused());
    group.serve("a");
    let revoke = join();
    group.ok("z", "check urn:m:x");

    // A server that still has the old token in memory takes up the new one, and follows on.
    group.serve("z");
    let revoke_last = join();
    group.ok("a", &revoke);
    group.decide("authorize-model urn:m:y", &["a", "b"]);
    eventually(|| group.run("z", "--offline check urn:m:y").code == 0);
    group.ok("a", &revoke_last);
    group.await_health("z", "token-refused");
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
    let stop = group
        .run("c", "stop urn:m:x --freeze --reason Incident")
        .exits(3);
    assert!(
        stop.stdout.says("may not have reached the other members"),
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
    let token = read_token(&group, "a");
    group.ok("spare", &format!("join {} --token {token}", group.url("a")));

    for name in ["b", "c", "d"] {
        group.stop(name);
    }
    for name in ["a", "spare"] {
        eventually(|| {
            group
                .run(name, "check fresh")
                .stderr
                .contains("could revoke without it")
        });
        group.ok(name, "check urn:m:x");
    }
    assert_eq!(group.json("a", "status")["health"]["state"], "isolated");
    group.await_gauge("a", "replica_state{state=\"isolated\"}", 1);
    group.serve_with("d", &unreachable);
    for name in ["a", "spare"] {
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

    group.await_gauge("b", "tokens_expiring", 0);
    group.await_gauge("b", "stops_to_sign_again", 0);

    // The deciding ballot is signed in time, and arrives a few minutes after the deadline.
    group.stop("a");
    for name in ["b", "c"] {
        group
            .run(name, "stop urn:m:x --revoke --reason Incident")
            .exits(3);
    }
    group.ok("d", "status");
    group.stop("b");
    let stop = group.run("d", "stop urn:m:x --revoke --reason Incident --json");
    assert_eq!(stop.exits(3).json()["stopped"], true);
    group.wait_days(1);
    let mail = group.mail_options("b");
    group.serve_with("b", &format!("--url {} {mail}", group.url("b")));
    group.ok("d", "status");
    group.ok("spare", "status");

    group.await_gauge("b", "stops_to_sign_again", 1);
    eventually(|| group.mail("b").contains("other members may allow it"));

    // Every interface warns of the same token.
    let warning = format!("`althing token revoke {}`", used["id"].as_str().unwrap());
    group.await_gauge("b", "tokens_expiring", 1);
    eventually(|| group.mail("b").contains(&warning));
    assert!(!group.mail("b").contains(idle["id"].as_str().unwrap()));
    let served = group
        .get("b", "/v1/status", &read_token(&group, "b"))
        .text();
    assert!(
        served.contains(&format!("\"id\":{}", used["id"])),
        "{served}"
    );

    // Commands know without the server.
    group.stop("b");
    for command in ["status", "token list"] {
        assert!(group.ok("b", command).stdout.says(&warning));
        let expiring = group.json("b", command)["expiring_tokens"].clone();
        assert_eq!(
            expiring,
            json!([{"id": used["id"], "name": "used", "expires_at": end}])
        );
    }
    group.ok(
        "b",
        &format!("token revoke {}", used["id"].as_str().unwrap()),
    );
    assert!(!group.ok("b", "status").stdout.contains("token revoke"));
}
