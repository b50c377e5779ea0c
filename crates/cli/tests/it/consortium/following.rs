//! Replication between real processes: logins, proxies, timeouts and certificates. The incidents that don't depend on
//! HTTP are tested in `althing-hosting`.

use std::fs;
use std::io::{Read as _, Write as _};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use crate::harness::Says as _;
use crate::harness::follow_unchecked;
use althing::authorization::{PinnedHeads, Question};
use althing::internal::side_files::CANDIDACY;
use althing::{Context, GrantKind, KeyStore};
use althing_hosting::internal::Elections;
use althing_hosting::{Candidacy, Follower, MachineKey, Node};
use serde_json::{Value, json};

use super::Year;
use super::restoring::open;
use crate::harness::{KEYS, Place, copy_dir, ran};
use crate::support::http::{Request, forward, mock, response};
use crate::support::waiting::eventually;

const CHECK: &str = "check urn:m:x --kind model";

/// Members `a` (the host), `b` and `c`, who have granted `urn:m:x`, and the outsider `z`.
pub(super) fn group() -> Year {
    let group = Year::begin(&["a", "b", "c", "z"]);
    group.found(&["a", "b", "c"]);
    let url = group.url("a");
    group.ok("b", &format!("join {url}"));
    group.decide("authorize-model urn:m:x --duration 300d", &["a", "b"]);
    group.ok("c", &format!("join {url}"));
    group
}

pub(super) fn redirect(group: &Year, name: &str, url: &str) {
    follow_unchecked(&group.one(name).home.join("althing-ledger"), url);
}

pub(super) fn read_token(group: &Year, name: &str) -> String {
    group.json(name, "token create reader --scope read")["secret"]
        .as_str()
        .unwrap()
        .to_owned()
}

#[test]
fn an_error_page_or_a_hung_host_blames_nobody_and_denies_nothing() {
    let group = group();
    let page = mock(|_, client| drop(client.write_all(&response(200, "<html>maintenance</html>"))));
    let hung = mock(|_, client| drop(client.read(&mut [0])));
    for (url, expected) in [(page, "invalid response"), (hung, "timeout")] {
        redirect(&group, "c", &url);
        let checked = group.ok("c", CHECK);
        // A busy machine can turn any reply into a timeout.
        assert!(
            checked.stderr.contains(expected) || checked.stderr.contains("timeout"),
            "{checked:#?}"
        );
        assert!(!checked.stderr.contains("the host wrote"), "{checked:#?}");
    }
}

#[test]
fn a_proposal_and_its_approval_outlast_an_overloaded_or_full_host() {
    let group = group();
    let port = group.one("a").port;
    for status in [503, 507] {
        let proxy = mock(move |request, client| {
            let _ = client.write_all(&if request.starts_with("POST /v1/statements") {
                response(status, r#"{"code":"any.reason","detail":"not now"}"#)
            } else {
                forward(port, &request)
            });
        });
        redirect(&group, "b", &proxy);
        let kept = group.run(
            "b",
            &format!("propose revoke-model urn:m:{status} --title T --approve --json"),
        );
        assert_eq!(kept.exits(1).json()["error"]["code"], "host.kept");
    }
    assert_eq!(
        group.json("b", "status")["kept"].as_array().unwrap().len(),
        4
    );
    redirect(&group, "b", &group.url("a"));
    let before = group.json("a", "verify")["entries"].as_u64().unwrap();
    assert_eq!(group.json("b", "status")["seen"]["entries"], before + 4);
}

/// Has `b` vote through `url`, and then checks that the ledger gets that one ballot. Returns what the command printed.
fn vote_through(group: &Year, url: &str, recover: impl FnOnce()) -> Value {
    let proposed = group.json("a", "propose authorize-model urn:m:y --title T");
    let id = proposed["proposal_id"].as_str().unwrap();
    let ballots = || {
        group
            .ok("a", "log --json")
            .stdout
            .matches("vote_cast")
            .count()
    };
    let before = ballots();

    redirect(group, "b", url);
    let voted = group.run("b", &format!("vote {id} approve --json"));
    recover();

    redirect(group, "b", &group.url("a"));
    eventually(|| {
        let status = group.json("b", "status");
        status["trouble"].is_null() && status["kept"] == json!([]) && status["missing"] == json!([])
    });
    assert_eq!(ballots(), before + 1);
    group.accused("a", &[]);
    voted.json()
}

#[track_caller]
fn assert_kept_after_a_hang(printed: &Value) {
    assert_eq!(printed["error"]["code"], "host.kept", "{printed}");
    // Waiting out the request's own timeout would give another message.
    assert!(
        printed.to_string().contains("stopped responding"),
        "{printed}"
    );
}

#[test]
fn a_host_that_hangs_in_a_write_is_not_waited_for_and_gets_the_ballot_once() {
    for has_recorded in [false, true] {
        let group = group();
        let port = group.one("a").port;
        let (resume, resumed) = channel::<()>();
        // It has one thread, so it answers nobody while it hangs.
        let proxy = mock(move |request, client| {
            if !request.starts_with("POST /v1/statements") {
                let _ = client.write_all(&forward(port, &request));
                return;
            }
            if has_recorded {
                let reply = forward(port, &request);
                let _ = client.write_all(&reply[..reply.len() - 1]);
            }
            let _ = resumed.recv();
        });
        assert_kept_after_a_hang(&vote_through(&group, &proxy, || drop(resume)));
    }
}

#[test]
fn a_host_whose_writer_is_stuck_is_not_waited_for_and_gets_the_ballot_once() {
    let group = group();
    let port = group.one("a").port;
    // A writer that waits for its lock is as stuck as one whose disk hangs.
    group.stop("a");
    group.serve_with("a", "--wait 600");
    let lock = fs::File::open(group.one("a").home.join("althing-ledger/LOCK")).unwrap();
    let held = lock.try_clone().unwrap();
    let proxy = concurrent_proxy(port, move || held.lock().unwrap());
    assert_kept_after_a_hang(&vote_through(&group, &proxy, || lock.unlock().unwrap()));
}

#[test]
fn a_slow_write_to_a_host_that_responds_is_waited_for() {
    let group = group();
    let port = group.one("a").port;
    let proxy = concurrent_proxy(port, || thread::sleep(Duration::from_secs(4)));
    let printed = vote_through(&group, &proxy, || {});
    assert_eq!(printed["status"], "open", "{printed}");
}

/// A proxy that calls `before_write` ahead of each statement, and meanwhile serves other requests.
fn concurrent_proxy(port: u16, before_write: impl Fn() + Send + Sync + 'static) -> String {
    let before_write = Arc::new(before_write);
    mock(move |request, client| {
        let mut client = client.try_clone().unwrap();
        let before_write = Arc::clone(&before_write);
        thread::spawn(move || {
            if request.starts_with("POST /v1/statements") {
                before_write();
            }
            let _ = client.write_all(&forward(port, &request));
        });
    })
}

#[test]
fn a_join_works_through_a_slow_proxy_that_rewrites_the_host_header() {
    let group = group();
    let port = group.one("a").port;
    let proxy = mock(move |request, client| {
        let request = request.replacen("\r\nhost: 127.0.0.1", "\r\nhost: localhost", 1);
        let response = forward(port, &request);
        // The download takes longer than the timeout, but is never silent for long.
        let pieces = if response.len() > 20_000 { 25 } else { 1 };
        for piece in response.chunks(response.len().div_ceil(pieces).max(1)) {
            let _ = client.write_all(piece);
            thread::sleep(Duration::from_millis(50));
        }
    });
    group.stop("a");
    group.serve_with("a", &format!("--url {proxy}"));
    let home = &group.one("b").home;
    eventually(|| {
        Node::builder(home.join("second"))
            .pinned_heads(None)
            .keys(KeyStore::new(home.join(".local/share/althing/keys")))
            .timeout(Duration::from_secs(1))
            .join(&proxy, None)
            .is_ok()
    });
}

#[test]
fn a_read_token_is_enough_for_the_cli_and_for_a_follower() {
    let group = group();
    let (url, token, home) = (
        group.url("a"),
        read_token(&group, "a"),
        &group.one("z").home,
    );
    assert!(
        group
            .run("z", &format!("join {url}"))
            .stderr
            .contains("--token-file")
    );
    fs::write(home.join("token"), format!("\u{feff}{token}\r\n")).unwrap();
    let line = format!("join {url} --token-file token");
    let proxy =
        mock(|_, client| drop(client.write_all(&response(502, "loopback must bypass the proxy"))));
    ran(
        &line,
        group
            .command("z", &line)
            .env("HTTPS_PROXY", proxy)
            .output()
            .unwrap(),
    )
    .exits(0);

    let start = || {
        let builder = Node::builder(home.join("embedded")).pinned_heads(None);
        let node = builder.open_or_join(&url, Some(&token)).unwrap();
        (node.follow().unwrap(), node)
    };
    let subject = "urn:m:x".parse().unwrap();
    let allows = |(_, node): &(Follower, Arc<Node>)| {
        let question = Context::default();
        let verdict = node.ledger().check(GrantKind::Model, &subject, &question);
        verdict.unwrap().is_allowed()
    };
    let follower = start();
    assert!(allows(&follower));
    group.decide("revoke-model urn:m:x", &["a", "c"]);
    eventually(|| !allows(&follower));
    eventually(|| group.run("z", CHECK).code == 3);

    let (sender, requests) = std::sync::mpsc::channel();
    let other = mock(move |request, _| drop(sender.send(request)));
    group.run("z", &format!("join {other}")).exits(1);
    assert!(
        !requests.recv().unwrap().contains(&token),
        "the token is only for its host"
    );
    group.stop("a");
    assert!(!allows(&start()));
}

#[test]
fn a_login_with_the_hosts_time_reads_but_confirms_nothing() {
    let group = group();
    group.decide("emergency-freeze urn:m:x", &["a", "c"]);
    group.set_clock("b", 90);
    let refused = group.run("b", "propose revoke-model urn:m:x --title T --json");
    assert_eq!(refused.exits(1).json()["error"]["code"], "clock.skewed");
    group.run("b", CHECK).exits(3);

    group.stop("a");
    group.set_clock("a", 100 * 86_400);
    group.serve("a");
    assert!(group.ok("c", "status").stderr.contains("clock is wrong"));
    group.run("a", CHECK).exits(3);
    group.set_clock("c", 100 * 86_400);
    group.ok("c", "propose revoke-model urn:m:x --title T --approve");
    group.ok("a", CHECK);
}

#[test]
fn a_host_whose_key_was_rotated_elsewhere_warns_until_it_has_the_new_one() {
    let group = group();
    let keys = group.one("a").home.join(".local/share/althing/keys");
    let laptop = group.dir.path().join("laptop");
    copy_dir(&keys, &laptop);
    group.ok("b", "key new a2 --keys ../laptop");
    let rotated = group.run("b", "rotate-key a2 --as a --keys ../laptop --json");
    let error = rotated.exits(1).json()["error"].clone();
    assert_eq!(error["code"], "host.unsigned");
    assert!(error.to_string().contains("added the statement"), "{error}");
    let health = || group.json("a", "status")["health"].clone();
    eventually(|| health()["state"] == "missing-key");
    assert_eq!(health()["ready"], true);
    group.ok("a", CHECK);

    for file in ["machines/a2.pem", "machines/a2.pub.json"] {
        fs::copy(laptop.join(file), keys.join(file)).unwrap();
    }
    eventually(|| health()["state"] == "ok");
    assert!(group.json("c", "status")["trouble"].is_null());
}

#[test]
fn a_server_logs_in_with_its_rotated_key_and_learns_of_its_removal() {
    let group = group();
    let token = read_token(&group, "b");
    group.serve_with("b", "--sign-as b");
    let get = |path: &str| group.get("b", path, &token);
    group.ok("b", "key new b2");
    group.ok("b", "rotate-key b2 --as b");
    // A restart ends the session of the old key.
    group.stop("a");
    group.serve("a");
    group.decide("authorize-model urn:m:y", &["a", "c"]);
    eventually(|| {
        get("/v1/check?kind=model&subject=urn:m:y")
            .text()
            .contains("\"allowed\":true")
    });
    let signer = group.json("b", "token create signer --scope sign")["secret"].clone();
    let draft = r#"{"title":"T","action":{"kind":"revoke-model","subject":"urn:m:y"}}"#;
    Request::new("POST /v1/proposals")
        .bearer(signer.as_str().unwrap())
        .body(draft)
        .send(&group.url("b"))
        .is(200);
    group.stop("b");
    group.decide("remove-node b", &["a", "c"]);
    // The host may already have recorded the state that follows the removal.
    let before_revocation = group.json("a", "verify")["entries"].as_u64().unwrap();
    group.decide("revoke-model urn:m:x", &["a", "c"]);
    group.serve("b");
    eventually(|| {
        get("/v1/check?kind=model&subject=urn:m:x")
            .text()
            .contains("replica.removed")
    });
    get("/readyz").is(503);
    assert!(group.json("b", "verify")["entries"].as_u64().unwrap() <= before_revocation);
}

#[test]
fn a_host_recovers_from_a_backup_and_from_a_member() {
    let group = group();
    let (home, backup) = (&group.one("a").home, group.dir.path().join("backup"));
    group.stop("a");
    copy_dir(home, &backup);
    group.serve("a");
    group.decide("revoke-model urn:m:x", &["a", "b"]);
    group.stop("a");
    fs::remove_dir_all(home).unwrap();
    fs::rename(backup, home).unwrap();
    group.serve("a");
    group.serve("b");
    eventually(|| group.run("a", CHECK).code == 3);

    group.stop("a");
    fs::remove_dir_all(home.join("althing-ledger")).unwrap();
    group.ok("a", &format!("join {}", group.url("b")));
    group.serve("a");
    eventually(|| !home.join("althing-ledger/host.json").exists());
    group.ok("a", "propose authorize-model urn:m:y --title T");
    assert!(group.ok("c", "status").stdout.contains("urn:m:y"));
}

#[test]
fn an_open_node_notices_that_its_pinned_head_was_forgotten() {
    let place = Place::founded();
    let (dir, backup) = (place.path("althing-ledger"), place.path("backup"));
    let heads = PinnedHeads::new(place.path("pins"));
    let open = || {
        Node::builder(&dir)
            .pinned_heads(heads.clone())
            .open()
            .unwrap()
    };
    place.pass("authorize-model urn:m:x");
    copy_dir(&dir, &backup);
    place.pass("authorize-model urn:m:y");
    open().pin().unwrap();
    fs::remove_dir_all(&dir).unwrap();
    fs::rename(backup, &dir).unwrap();

    let (node, subject, context) = (open(), "urn:m:x".parse().unwrap(), Context::default());
    let is_available = || {
        let question = Question::new(GrantKind::Model, &subject, &context);
        node.pin().is_ok() && node.authorizer().unwrap().authorize(question).is_ok()
    };
    assert!(!is_available());
    let ledger = node.ledger().view().unwrap().state.ledger;
    heads.forget(&dir, Some(ledger)).unwrap();
    assert!(is_available());
}

#[test]
fn a_restored_host_writes_nothing_while_its_journal_knows_more() {
    let group = group();
    let ledger = group.one("a").home.join("althing-ledger");
    let backup = group.dir.path().join("backup");
    group.stop("a");
    copy_dir(&ledger, &backup);
    group.serve("a");
    group.decide("revoke-model urn:m:x", &["a", "b"]);
    group.stop("a");
    fs::remove_dir_all(&ledger).unwrap();
    fs::rename(backup, &ledger).unwrap();
    group.ok("a", "verify --forget");
    let propose = "propose authorize-model urn:m:y --title T --json";
    let refused = group.run("a", propose);
    assert_eq!(refused.exits(1).json()["error"]["code"], "host.behind");
    group.run("a", CHECK).exits(1);

    group.serve("a");
    group.ok("b", "status");
    group.run("a", CHECK).exits(3);
    group.ok("a", propose);
}

#[test]
fn a_host_keeps_hosting_after_a_command_without_its_machine_key() {
    let group = group();
    let home = &group.one("a").home;
    let (keys, aside) = (
        home.join(".local/share/althing/keys/machines"),
        home.join("aside"),
    );
    fs::rename(&keys, &aside).unwrap();
    let refused = group.run("a", "propose revoke-model urn:m:x --title T --json");
    assert_eq!(refused.exits(4).json()["error"]["code"], "ledger.copy");
    fs::rename(&aside, &keys).unwrap();
    group.decide("revoke-model urn:m:x", &["b", "c"]);
}

#[test]
fn a_renewed_certificate_is_served_and_a_private_ca_is_trusted() {
    let group = group();
    let vectors = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors");
    let install = |prefix: &str| {
        for part in ["certificate", "key"] {
            fs::copy(
                vectors.join(format!("{prefix}-{part}.pem")),
                group.one("a").home.join(part),
            )
            .unwrap();
        }
    };
    install("tls");
    group.stop("a");
    group.serve_with("a", "--tls-cert certificate --tls-key key");
    let line = format!("join https://localhost:{}", group.one("a").port);
    let mut join = group.command("b", &line);
    join.env("SSL_CERT_FILE", vectors.join("tls-renewed-ca.pem"));
    assert!(
        ran(&line, join.output().unwrap())
            .exits(1)
            .stderr
            .contains("SSL_CERT_FILE")
    );
    install("tls-renewed");
    eventually(|| join.output().unwrap().status.success());
}

#[test]
fn a_server_that_joins_itself_recovers_and_nobody_stands_at_an_impossible_port() {
    let group = group();
    group.ok("a", &format!("join {}", group.url("a")));
    eventually(|| {
        !group
            .one("a")
            .home
            .join("althing-ledger/host.json")
            .exists()
    });
    group.serve("b");
    group.ok("b", &format!("join {}", group.url("b")));
    let followed =
        || althing_hosting::followed_host(&group.one("b").home.join("althing-ledger")).unwrap();
    eventually(|| followed() == Some(group.url("a")));
    for url in ["http://127.0.0.1:99999", "https://ledger.example:443x"] {
        let refused = group.run("b", &format!("host stand --url {url} --json"));
        assert_eq!(refused.json()["error"]["code"], "host.address", "{url}");
    }
}

#[test]
fn servers_that_have_only_their_machine_keys_elect_a_host() {
    let group = group();
    group.stop("a");
    for name in ["b", "c"] {
        let keys = group.one(name).home.join(".local/share/althing/keys");
        for ending in ["pem", "pub.json"] {
            fs::remove_file(keys.join(format!("{name}.{ending}"))).unwrap();
        }
    }

    let url = group.url("b");
    group.serve_with("b", &format!("--url {url}"));
    group.ok("b", &format!("host stand --url {url}"));
    group.ok("c", &format!("host sign {url}"));
    eventually(|| group.json("b", "status")["health"]["role"] == "host");
}

/// The same happens to a lone founder whose server writes an anchor during `host stand`.
#[test]
fn a_server_writes_on_after_another_process_has_dropped_its_entries_for_an_election() {
    // With one dropped entry the new history is longer than the old one at once, and with three it is shorter at first.
    for dropped in [1, 3] {
        let group = group();
        group.ok("a", &format!("host stand --url {}", group.url("a")));
        let host = open(&group, "a");
        let state = host.ledger().state().unwrap();

        // The server writes only until it sees the candidacy, so hiding that holds the race open.
        let dir = group.one("a").home.join("althing-ledger");
        let election = Candidacy::of(&dir).unwrap().unwrap();
        Candidacy::withdraw(&dir).unwrap();
        for number in 0..dropped {
            group.run(
                "b",
                &format!("propose authorize-model urn:m:{number} --title Meanwhile"),
            );
        }
        assert_eq!(
            host.ledger().state().unwrap().entries,
            state.entries + dropped
        );
        CANDIDACY.store(&dir, &election).unwrap();

        let home = &group.one("c").home;
        let key = MachineKey::of_member(&KeyStore::new(home.join(KEYS)), &state);
        let mut key = key.unwrap().unwrap().open().unwrap();
        let won = Candidacy::sign(
            &home.join("althing-ledger"),
            &state,
            election,
            None,
            &mut key,
        );
        Elections::of(&host).elect(&won.unwrap()).unwrap();
        assert_eq!(host.ledger().state().unwrap().term, state.term + 1);
        drop((host, key));

        group.decide("authorize-model urn:m:y", &["b", "c"]);
        group.ok("b", "check urn:m:y");
    }
}

#[test]
fn a_token_replica_that_joins_itself_returns_to_a_host_without_an_address() {
    let group = Year::begin(&["a", "z"]);
    group.ok("a", "key new a");
    group.ok("a", "init --name N --founder a");
    group.decide("authorize-model urn:m:x", &["a"]);
    group.serve("a");
    let (host, token) = (group.url("a"), read_token(&group, "a"));
    group.ok("z", &format!("join {host} --token {token}"));
    group.serve_with("z", "--access open");
    // The replica reports its time, which starts the host's clock guard.
    let clock = group.one("a").home.join("althing-ledger/host-clock.json");
    eventually(|| clock.exists());
    group.decide("authorize-model urn:m:y", &["a"]);
    eventually(|| {
        group
            .run("z", "check urn:m:y --offline")
            .stdout
            .starts_with("allowed")
    });
    group.ok("z", &format!("join {}", group.url("z")));
    group.decide("revoke-model urn:m:x", &["a"]);
    eventually(|| group.run("z", CHECK).stdout.contains("denied"));
}

#[test]
fn a_kept_delegation_is_not_sent_after_its_agent_was_revoked() {
    let group = group();
    let lead = group.decide("authorize-agent lead", &["a", "b"]);
    group.ok("c", "status");
    group.stop("a");
    group
        .run(
            "c",
            &format!("propose delegation helper --parent {lead} --title Late --approve"),
        )
        .exits(1);
    group.serve("a");
    group.decide("revoke-agent urn:agent:helper", &["a", "b"]);
    group.ok("c", "status");
    assert!(!group.ok("a", "proposal list").stdout.contains("Late"));
    assert!(
        group
            .ok("c", "status")
            .stdout
            .says("could undo a later decision")
    );
}
