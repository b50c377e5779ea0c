//! What an operator can see and do.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown};
use std::process::Stdio;

use crate::harness::Says as _;
use althing::authorization::{Fault, Installation, PinnedHeads};
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::testing::actions;
use althing::{Command, KeyStore, Timestamp};
use althing_hosting::Node;
use base64::Engine as _;

use super::{DEAD_HOST, HOUR, LEDGER, Machine};
use crate::harness::{Place, copy_dir};
use crate::support::waiting::wait_until;

#[test]
fn a_block_stops_a_running_server_at_once_and_is_shown_and_recorded() {
    let host = Machine::host();
    let server = host.serve("");
    assert_eq!(server.check("plain")["allowed"], true);
    assert!(
        host.run("block plian")
            .exits(2)
            .stderr
            .contains("did you mean")
    );
    host.ok("block plain --reason 'Incident 4711'");
    assert_eq!(server.check("plain")["local_denial"], "blocked");
    assert_eq!(server.gauge("blocks"), 1);
    assert_eq!(host.ok("block plain --json").json()["changed"], false);
    for shown in [
        host.ok("status").stdout,
        host.ok("records find --json").stdout,
        server.get("/v1/status").1,
    ] {
        assert!(shown.contains("Incident 4711"), "{shown}");
    }
    host.ok("unblock plain");
    host.ok("unblock revoked");
    assert_eq!(server.check("plain")["allowed"], true);
    assert_eq!(server.check("revoked")["allowed"], false);

    host.run("override --for 8d --reason Long").exits(2);
    host.run("override --for 1h").exits(2);
    host.ok("override --for 1h --reason Failover");
    host.ok("override --end");
    let records = host.ok("records find --json").stdout;
    for event in ["unblocked", "override-started", "override-ended"] {
        assert_eq!(records.matches(event).count(), 1, "{event}: {records}");
    }
}

#[test]
fn a_block_works_when_no_file_can_grow() {
    let host = Machine::host();
    let blocked = std::process::Command::new("sh")
        .args([
            "-c",
            "trap '' XFSZ; ulimit -f 0; exec \"$0\" block plain --json",
        ])
        .arg(env!("CARGO_BIN_EXE_althing"))
        .env_clear()
        .env("HOME", host.0.dir.path())
        .current_dir(host.0.dir.path())
        .output();
    let report = crate::harness::ran("block", blocked.unwrap())
        .exits(0)
        .json();
    assert_eq!(report["recorded"], false);
    host.run("check plain --kind model").exits(3);
    assert!(host.ok("status").stdout.contains("plain is blocked here"));
}

#[test]
fn blocking_over_http_takes_an_operator_token_even_on_loopback() {
    let host = Machine::host();
    let every_scope =
        host.token("all --scope check --scope read --scope record --scope submit --scope sign");
    let operator = host.token("on-call --operator");
    let server = host.serve("");
    for (route, was_allowed) in [("POST /v1/blocks", true), ("POST /v1/blocks/remove", false)] {
        let status = |token| server.ask(route, token, r#"{"subject":"plain"}"#).status;
        assert_eq!(
            (status(None), status(Some(every_scope.as_str()))),
            (401, 403)
        );
        assert_eq!(server.check("plain")["allowed"], was_allowed);
        assert_eq!(status(Some(operator.as_str())), 200);
        assert_eq!(server.check("plain")["allowed"], !was_allowed);
    }
    assert!(
        host.ok("records find --json")
            .stdout
            .contains("token on-call")
    );

    let warnings = |subject: &str| {
        let body = format!(r#"{{"subject":"{subject}"}}"#);
        let (_, response) = server.request_text("POST /v1/blocks", &operator, &body);
        serde_json::from_str::<serde_json::Value>(&response).unwrap()["warnings"].to_string()
    };
    assert_eq!(warnings("plain"), "[]");
    assert!(warnings("urn:model:plaim").contains("did you mean plain?"));
}

#[test]
fn a_mistyped_block_is_found_by_its_short_name_unless_that_is_ambiguous() {
    let host = Machine::host();
    let operator = host.token("on-call --operator");
    let server = host.serve("");
    let remove = || {
        let body = r#"{"subject":"plaim"}"#;
        let (status, response) = server.request_text("POST /v1/blocks/remove", &operator, body);
        let response: serde_json::Value = serde_json::from_str(&response).unwrap();
        (status, response)
    };
    host.ok("block urn:model:plaim");
    host.ok("block urn:agent:plaim");

    assert_eq!(remove().1["code"], "subject.ambiguous");
    for command in ["unblock plaim --json", "status plaim --json"] {
        let failure = host.run(command).exits(2).json();
        assert_eq!(failure["error"]["code"], "subject.ambiguous", "{command}");
    }

    host.ok("unblock urn:model:plaim");
    let status = host.ok("status plaim --json").json();
    assert_eq!(status["subject"], "urn:agent:plaim");
    let (status, removed) = remove();
    assert_eq!(status, 200);
    assert_eq!(removed["subject"], "urn:agent:plaim");
    assert_eq!(removed["changed"], true);
}

#[test]
fn an_unhealthy_replica_shows_in_answers_metrics_pages_and_mail() {
    let replica = Machine::host().replica(&DEAD_HOST);
    let sendmail = replica.0.path(
        replica
            .0
            .file("sendmail", "#!/bin/sh\n/bin/cat > mail.$$\n"),
    );
    fs::set_permissions(&sendmail, fs::Permissions::from_mode(0o700)).unwrap();
    let server = replica.serve(&format!(
        "--mail ops@clinic.example --sendmail {}",
        sendmail.display()
    ));
    wait_until("the outage is noticed", || {
        server.gauge("replica_state{state=\"unreachable\"}") == 1
    });
    assert!(server.gauge("host_signature_age_seconds") >= 2 * HOUR);
    assert!(server.check("plain")["host_age_seconds"].as_u64() >= Some(2 * HOUR));
    for shown in [server.get("/").1, replica.ok("status").stdout] {
        assert!(shown.says("Recent decisions may be missing"), "{shown}");
    }

    let replica = replica.with_fault(Fault::CannotStore);
    assert_eq!(
        ["authorization_ready", "replica_lag_entries"].map(|name| server.gauge(name)),
        [0, 1]
    );
    wait_until("the fault is mailed", || {
        let files = fs::read_dir(replica.0.dir.path()).unwrap();
        let mut bodies = files.filter_map(|file| {
            let text = fs::read_to_string(file.ok()?.path()).ok()?;
            let body = text.split_once("\n\n")?.1.replace('\n', "");
            String::from_utf8(
                base64::engine::general_purpose::STANDARD
                    .decode(body)
                    .ok()?,
            )
            .ok()
        });
        bodies.any(|body| body.says("has free space"))
    });
    Installation::at(replica.dir()).clear(Fault::CannotStore);
    assert_eq!(server.get("/readyz").0, 200);

    let alerts = fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../examples/prometheus/alerts.yml"
    ))
    .unwrap();
    let (_, metrics) = server.get("/metrics");
    let words = alerts.split(|letter: char| !letter.is_ascii_lowercase() && letter != '_');
    // Only a cluster node has the cluster's gauges, and only a server with a certificate has its expiry.
    let others = ["althing_cluster_", "althing_tls_"];
    let words = words.filter(|word| !others.iter().any(|prefix| word.starts_with(prefix)));
    for name in words.filter(|word| word.starts_with("althing_")) {
        assert!(metrics.contains(&format!("# TYPE {name} gauge")), "{name}");
    }
}

#[test]
fn a_running_server_pins_new_heads() {
    let host = Machine::host();
    let _server = host.serve("--state server-state");
    host.ok("propose revoke-model plain --title Test --approve --as ada");
    let (view, heads) = (host.view(), PinnedHeads::new(host.0.path("server-state")));
    wait_until("the head is pinned", || {
        heads
            .of_ledger(view.state.ledger)
            .unwrap()
            .is_some_and(|pinned| pinned.seq >= view.head.seq)
    });
}

#[test]
fn an_auditor_follows_with_a_read_token_and_no_key() {
    let host = Machine::host();
    let auditor = Machine(Place::empty());
    auditor.0.file("token", host.token("auditor --scope read"));
    let server = host.serve("--access tokens");
    assert_ne!(auditor.run(&format!("join {}", server.url)).code, 0);
    auditor.ok(&format!("join {} --token-file token", server.url));
    auditor.ok("check fresh --kind model");
    let proposed = host
        .ok("propose revoke-model fresh --title Test --approve --as ada --json")
        .json();
    host.ok(&format!(
        "vote {} approve --as bea",
        proposed["proposal_id"].as_str().unwrap()
    ));
    auditor.run("check fresh --kind model").exits(3);
}

#[test]
fn a_stalled_log_reader_delays_no_answer() {
    let host = Machine::host();
    let server = host.serve_logging_to("", Stdio::piped());
    // Their log lines are several times the size of a pipe's buffer.
    for number in 0..400 {
        assert_eq!(
            server
                .get(&format!("/v1/gate?kind=model&subject=urn:m:{number:0>200}"))
                .0,
            403
        );
    }
    assert_eq!(server.check("plain")["allowed"], true);
}

#[test]
fn what_root_creates_belongs_to_the_owner_of_the_ledger() {
    const OWNER: u32 = 65_534;
    let host = Machine::host();
    let everything = || {
        let mut found = vec![host.dir()];
        let mut next = 0;
        while let Some(path) = found.get(next) {
            let inside = fs::read_dir(path).into_iter().flatten();
            found.extend(inside.map(|entry| entry.unwrap().path()));
            next += 1;
        }
        found
    };
    if everything()
        .iter()
        .any(|path| lchown(path, Some(OWNER), None).is_err())
    {
        eprintln!("skipped: only root can prepare another user's ledger");
        return;
    }
    host.token("proxy --scope check");
    host.ok("block plain");
    let home = tempfile::tempdir().unwrap();
    lchown(home.path(), Some(OWNER), None).unwrap();
    let state = home.path().join("state");
    host.ok(&format!("status --state {}", state.display()));
    assert_eq!(state.metadata().unwrap().uid(), OWNER);
    host.ok("propose authorize-model new --title New --as ada");
    for path in everything() {
        assert_eq!(path.metadata().unwrap().uid(), OWNER, "{}", path.display());
    }

    fs::set_permissions(home.path(), fs::Permissions::from_mode(0o700)).unwrap();
    let (server, token) = (host.serve(""), host.token("replica --scope read"));
    for (name, command) in [
        ("founded", "init --name New --founder ada".to_owned()),
        ("joined", format!("join {} --token {token}", server.url)),
    ] {
        let dir = home.path().join(name);
        host.ok(&format!("{command} --ledger {}", dir.display()));
        let segment = dir.join("ledger/00000000000000000001.jsonl");
        for path in segment.ancestors().take(3) {
            assert_eq!(path.metadata().unwrap().uid(), OWNER, "{}", path.display());
        }
    }
}

#[test]
fn evidence_beyond_the_daily_limit_is_shown_and_recorded_first_on_the_next_day() {
    let place = Place::founded();
    let id = place.propose("authorize-model triage");
    let (keys, at) = (place.path(".local/share/althing/keys"), place.now());
    for decision in ["approve", "reject"] {
        copy_dir(&keys, &place.path(decision));
        place.ok(&format!(
            "vote {id} {decision} --as bea --keys {decision} --out {decision}.json --now {at}"
        ));
    }
    place.ok("submit approve.json");
    // In this process, because a hundred commands would take long.
    let now = place.now().parse::<Timestamp>().unwrap();
    let keys = KeyStore::new(keys);
    let key = keys.load("bea", || Ok(None)).unwrap();
    let bea = JournaledKey {
        journal: keys.open_journal(key.public_key()).unwrap(),
        key,
    };
    let node = Node::builder(place.path(LEDGER))
        .pinned_heads(None)
        .given_time(Some(now))
        .open()
        .unwrap();
    let state = node.signing_state(now).unwrap();
    let proposals = (0..100).map(|number| {
        let draft = ProposalDraft {
            action: actions::authorize(&number.to_string()),
            title: "Filler".parse().unwrap(),
            description: Default::default(),
            parameters: Default::default(),
        };
        Command::Propose(bea.propose(draft, &state, now).unwrap())
    });
    node.submit(&proposals.collect::<Vec<_>>()).unwrap();
    drop((node, bea));

    assert_eq!(
        place.run("submit reject.json --json").exits(1).json()["error"]["code"],
        "host.kept"
    );
    assert_eq!(
        place.json("status")["kept_evidence"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
    place.wait_days(1);
    place.propose("authorize-model other");
    let log = place.json_lines("log --reverse --limit 2");
    assert_eq!(
        [&log[1]["operation"], &log[0]["operation"]],
        ["byzantine_detected", "proposal_created"]
    );
}
