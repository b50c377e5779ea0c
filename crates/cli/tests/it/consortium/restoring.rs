//! Several installations that are restored together, from backups that lack a revocation.

use std::fs;
use std::sync::Arc;

use crate::harness::{KEYS, STATE, Says as _};
use althing::KeyStore;
use althing::ledger::clock::system_time;
use althing_hosting::Node;
use althing_hosting::internal::{Elections, discard_history};

use super::Year;
use super::following::group;
use crate::support::waiting::eventually;

const CHECK: &str = "check urn:m:x --kind model";
const GIVE_UP: &str = "restore --discard-history";

/// Backs the installations up, and revokes the model. They all learn of it, and then the host goes down.
fn back_up_and_revoke(group: &Year, names: &[&str]) {
    for name in names {
        group.ok(name, "status");
    }
    for name in names {
        group.ok(name, "backup backup.tar.gz --with-keys");
    }
    group.decide("revoke-model urn:m:x", &["a", "b"]);
    for name in names {
        group.ok(name, "status");
        group.run(name, CHECK).exits(3);
    }
    group.stop("a");
}

/// Restores an installation that has lost every directory but those in `kept`.
fn restore(group: &Year, name: &str, kept: &[&str]) {
    for lost in ["althing-ledger", KEYS, STATE] {
        let path = group.one(name).home.join(lost);
        if !kept.contains(&lost) && path.exists() {
            fs::remove_dir_all(path).unwrap();
        }
    }
    group.ok(name, "restore backup.tar.gz");
}

fn serve(group: &Year, name: &str) {
    group.serve_with(name, &format!("--url {}", group.url(name)));
}

pub(super) fn open(group: &Year, name: &str) -> Arc<Node> {
    let home = &group.one(name).home;
    let builder = Node::builder(home.join("althing-ledger")).pinned_heads(None);
    builder.keys(KeyStore::new(home.join(KEYS))).open().unwrap()
}

/// Checks that a command is refused because of the restore, and names the way out.
#[track_caller]
fn assert_refused(group: &Year, name: &str, line: &str) {
    let refused = group.run(name, &format!("{line} --json"));
    assert_eq!(
        refused.json()["error"]["code"],
        "restore.waiting",
        "{name}: {refused:#?}"
    );
    assert!(refused.stdout.says(GIVE_UP), "{name}: {refused:#?}");
}

/// Checks that an installation is still waiting after a sync, and returns its status.
#[track_caller]
fn assert_waits(group: &Year, name: &str) -> String {
    let status = group.ok(name, "status").stdout;
    assert!(status.says(GIVE_UP), "{name}: {status}");
    assert_refused(group, name, CHECK);
    status
}

fn await_check(group: &Year, name: &str, code: i32) {
    eventually(|| {
        group.run(name, "status");
        group.run(name, CHECK).code == code
    });
}

#[test]
fn a_replica_waits_for_as_long_as_its_host_does_whatever_its_clock() {
    let group = group();
    back_up_and_revoke(&group, &["a", "b", "c"]);
    // By this clock, the host's last checkpoint was signed after the restore.
    group.set_clock("b", -45);
    restore(&group, "a", &[]);
    restore(&group, "b", &[]);
    group.serve("a");
    eventually(|| {
        assert_waits(&group, "b");
        assert_waits(&group, "a").says("waiting for c)")
    });
    assert_waits(&group, "b");
    assert_refused(&group, "b", "checkpoint create --as b");

    await_check(&group, "c", 3);
    await_check(&group, "a", 3);
    eventually(|| group.json("b", "status")["health"]["state"] == "ok");
    group.run("b", CHECK).exits(3);
}

#[test]
fn an_old_checkpoint_from_a_relay_does_not_end_the_wait() {
    let group = group();
    back_up_and_revoke(&group, &["b"]);
    restore(&group, "b", &[]);
    group.serve("c");
    group.ok("b", &format!("join {}", group.url("c")));
    assert_waits(&group, "b");
    assert_waits(&group, "b");

    group.serve("a");
    await_check(&group, "b", 3);
    eventually(|| group.json("b", "status")["health"]["state"] == "ok");
}

#[test]
fn an_election_carries_the_wait_over() {
    let group = group();
    back_up_and_revoke(&group, &["a", "b", "c"]);
    restore(&group, "a", &[]);
    restore(&group, "b", &[]);
    restore(&group, "c", &[KEYS]);
    for name in ["a", "b", "c"] {
        serve(&group, name);
    }
    let stand = |name| format!("host stand --url {}", group.url(name));
    let sign = format!("host sign {}", group.url("b"));
    assert_refused(&group, "c", &stand("c"));
    let stood = group.ok("b", &stand("b"));
    assert!(stood.stderr.contains(GIVE_UP), "{stood:#?}");
    assert_refused(&group, "c", &sign);
    assert_eq!(group.json("a", &sign)["has_begun"], true);

    eventually(|| {
        assert_waits(&group, "a");
        assert_waits(&group, "c");
        assert_waits(&group, "b").says("(waiting for c, which has seen")
    });
    group.ok("c", GIVE_UP);
    for name in ["b", "a", "c"] {
        eventually(|| group.run(name, CHECK).code == 0);
    }
}

#[test]
fn a_follower_repeats_its_report_to_a_waiting_host() {
    let group = group();
    back_up_and_revoke(&group, &["a", "b", "c"]);
    restore(&group, "a", &[]);
    restore(&group, "b", &[]);
    restore(&group, "c", &[KEYS]);
    serve(&group, "a");
    // A server would also confirm stops, which causes an exchange of its own within a minute.
    let follower = open(&group, "c").follow().unwrap();
    eventually(|| {
        assert_waits(&group, "b");
        assert_waits(&group, "a").says("(waiting for c, which has seen")
    });
    // Replicas can still return entries to this host, so it needs no successor.
    let status = assert_waits(&group, "a");
    assert!(!status.says("electing it loses nothing"), "{status}");
    let offers = ["althing host stand", "--discard-history"].map(|way| {
        let words = Vec::from_iter(status.split_whitespace()).join(" ");
        words.find(way).unwrap()
    });
    assert!(offers.is_sorted(), "a failover comes first: {status}");

    // Unlike the command, this tells the host nothing, as if the command's one exchange had timed out.
    let home = &group.one("c").home;
    let dir = home.join("althing-ledger");
    let view = follower.node().ledger().view().unwrap();
    let keys = KeyStore::new(home.join(KEYS));
    discard_history(&dir, &view, Some(&keys), None, system_time()).unwrap();
    eventually(|| group.run("a", CHECK).code == 0);
}

#[test]
fn an_elected_host_names_the_way_out_that_loses_nothing() {
    let group = group();
    back_up_and_revoke(&group, &["a", "b", "c"]);
    let revoked = group.run("c", &format!("{CHECK} --json")).json();
    for name in ["a", "b"] {
        restore(&group, name, &[]);
        serve(&group, name);
    }
    let elect = |name| {
        group.ok(name, &format!("host stand --url {}", group.url(name)));
        group.run("a", &format!("host sign {} --json", group.url(name)))
    };
    assert_eq!(elect("b").json()["has_begun"], true);
    serve(&group, "c");
    let advice =
        "if c still has its entries, electing it loses nothing: run `althing host stand` there";
    eventually(|| {
        group.run("c", "status");
        group.ok("b", "status").stdout.says(advice)
    });

    let mut signed = elect("c");
    if signed.json()["error"]["code"] == "host.promised" {
        signed = elect("c");
    }
    assert_eq!(signed.json()["has_begun"], true, "{signed:#?}");
    assert_eq!(signed.json()["entries"], revoked["as_of_seq"]);
    for name in ["c", "a", "b"] {
        eventually(|| group.json(name, "status")["health"]["state"] == "ok");
        group.run(name, CHECK).exits(3);
    }
}

#[test]
fn resuming_ends_the_wait_only_on_request_and_says_what_is_given_up() {
    let group = group();
    back_up_and_revoke(&group, &["a", "b", "c"]);
    restore(&group, "a", &[]);
    let node = open(&group, "a");
    let refused = Elections::of(&node).resume_hosting().unwrap_err();
    assert_eq!(refused.code(), "restore.waiting");
    drop(node);
    assert_waits(&group, "a");

    let warning = "It allows what was revoked after the backup";
    let resumed = group.ok("a", "host resume").stdout;
    assert!(resumed.says(warning), "{resumed}");
    group.ok("a", CHECK);
    let again = group.ok("a", "host resume").stdout;
    assert!(!again.says(warning), "{again}");
}

#[test]
fn a_replica_whose_pinned_head_has_survived_can_stop_and_stand() {
    let group = group();
    back_up_and_revoke(&group, &["a", "b", "c"]);
    restore(&group, "a", &[]);
    restore(&group, "b", &[]);
    restore(&group, "c", &[STATE]);
    serve(&group, "a");
    assert_waits(&group, "c");

    group.run("c", "stop urn:m:x --freeze --reason Again");
    let stopped = group.json("b", "stop urn:m:x --freeze --reason Again");
    assert_eq!(stopped["stopped"], true, "{stopped}");
    for name in ["a", "c"] {
        await_check(&group, name, 3);
    }
    group.ok("c", &format!("host stand --url {}", group.url("c")));
}

#[test]
fn a_member_signs_receipts_again_once_it_has_given_the_history_up() {
    let join = |group: &Year| format!("join {} --discard-history", group.url("a"));
    let give_up = |_: &Year| GIVE_UP.to_owned();
    for way_out in [give_up, join] {
        let group = group();
        let grant = group.decide("authorize-model urn:m:y", &["a", "b"]);
        let receipt = format!("receipt create {grant} --out receipt.json");
        back_up_and_revoke(&group, &["a", "c"]);
        restore(&group, "a", &[KEYS, STATE]);
        restore(&group, "c", &[KEYS, STATE]);
        group.serve("a");
        assert_waits(&group, "a");
        assert_refused(&group, "a", "host resume");
        group.ok("a", GIVE_UP);
        await_check(&group, "a", 0);

        // The host's ledger grows past what `c` has seen, with other entries.
        for number in 0..3 {
            let propose = format!("propose authorize-model urn:m:{number} --title T --approve");
            eventually(|| group.run("a", &propose).code == 0);
        }
        assert_waits(&group, "c");
        assert_waits(&group, "c");
        assert_refused(&group, "c", &receipt);

        group.ok("c", &way_out(&group));
        group.ok("c", CHECK);
        group.ok("c", &receipt);
    }
}

#[test]
fn a_host_waits_for_entries_that_a_replica_with_a_token_has_seen() {
    let group = group();
    let token = group.json("a", "token create fleet --scope read");
    let secret = token["secret"].as_str().unwrap();
    group.ok("z", &format!("join {} --token {secret}", group.url("a")));
    back_up_and_revoke(&group, &["a", "b", "c", "z"]);
    for name in ["a", "b", "c"] {
        restore(&group, name, &[]);
    }
    restore(&group, "z", &[STATE]);
    group.serve("a");
    eventually(|| {
        for name in ["z", "b", "c"] {
            assert_waits(&group, name);
        }
        assert_waits(&group, "a").says("(waiting for token fleet)")
    });

    group.ok("z", GIVE_UP);
    await_check(&group, "a", 0);
    await_check(&group, "b", 0);
}
