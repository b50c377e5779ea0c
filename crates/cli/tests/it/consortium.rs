//! A year of five organizations, each with a machine, a clock and keys of its own. They share nothing but HTTP.

mod auditing;
mod confirming;
mod cursors;
mod cut_off;
mod delivery;
mod following;
mod hearing;
mod logs_and_clocks;
mod machine_list;
mod one_stop;
mod out_of_touch;
mod outdated;
mod pipeline;
mod proving;
mod releasing;
mod relying;
mod repeating;
mod restoring;
mod routine;
mod stopping;
mod urgency;

use std::cell::{Cell, RefCell};
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;

use crate::harness::Says as _;
use althing::testing::free_ports;
use serde_json::Value;
use tempfile::TempDir;

use crate::harness::{Ran, copy_dir, new_key, ran, words};
use crate::support::http::{Answer, Request, connect, forward, mock, response};
use crate::support::waiting::{eventually, wait_until};

/// A library that sets the clock of a process forward by the seconds in a file.
const CLOCK: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    static __thread int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time);
    long ahead = 0;
    FILE *file = clock == CLOCK_REALTIME ? fopen(getenv("CLOCK_AHEAD"), "r") : NULL;
    if (file && fscanf(file, "%ld", &ahead) == 1) time->tv_sec += ahead;
    if (file) fclose(file);
    return result;
}
"#;

static CLOCK_LIBRARY: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("clock.c"), CLOCK).unwrap();
    let built = Command::new("cc")
        .args(["-shared", "-fPIC", "-o", "clock.so", "clock.c", "-ldl"])
        .current_dir(&dir)
        .status();
    assert!(built.unwrap().success());
    fs::read(dir.path().join("clock.so")).unwrap()
});

struct Organization {
    name: &'static str,
    home: PathBuf,
    port: u16,
    server: RefCell<Option<Child>>,
}

struct Year {
    dir: TempDir,
    all: Vec<Organization>,
    seconds: Cell<i64>,
    /// The commands that members typed to take part in decisions, and the decisions.
    commands: Cell<usize>,
    votes: Cell<usize>,
    decisions: Cell<usize>,
}

impl Year {
    fn begin(names: &[&'static str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("clock.so"), &*CLOCK_LIBRARY).unwrap();
        let all = names.iter().map(|name| {
            let home = dir.path().join(name);
            fs::create_dir(&home).unwrap();
            fs::write(home.join("ahead"), "0").unwrap();
            let (port, server) = (free_ports(1), RefCell::default());
            Organization {
                name,
                home,
                port,
                server,
            }
        });
        Self {
            all: all.collect(),
            dir,
            seconds: Cell::new(0),
            commands: Cell::new(0),
            votes: Cell::new(0),
            decisions: Cell::new(0),
        }
    }

    /// Founds the group `N`, and starts the server of its first founder. Nobody has joined yet.
    fn found(&self, names: &[&str]) {
        let mut founders = String::new();
        for name in names {
            let public = new_key(&self.one(name).home, name);
            founders += &format!(" --founder '{}'", public.display());
        }

        let host = names[0];
        let url = self.url(host);
        self.ok(
            host,
            &format!("init --name N{founders} --url {url} --out ../founding.json"),
        );
        for name in &names[1..] {
            self.ok(name, "founding sign ../founding.json");
        }
        self.ok(host, "init --from ../founding.json");
        self.serve(host);
    }

    fn one(&self, name: &str) -> &Organization {
        self.all.iter().find(|it| it.name == name).unwrap()
    }

    fn url(&self, name: &str) -> String {
        format!("http://127.0.0.1:{}", self.one(name).port)
    }

    fn command(&self, name: &str, line: &str) -> Command {
        let one = self.one(name);
        let mut command = Command::new(env!("CARGO_BIN_EXE_althing"));
        command
            .args(words(line))
            .env_clear()
            .env("HOME", &one.home)
            .env("LD_PRELOAD", self.dir.path().join("clock.so"))
            .env("CLOCK_AHEAD", one.home.join("ahead"))
            .current_dir(&one.home)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    fn run(&self, name: &str, line: &str) -> Ran {
        ran(line, self.command(name, line).output().unwrap())
    }

    #[track_caller]
    fn ok(&self, name: &str, line: &str) -> Ran {
        self.run(name, line).exits(0)
    }

    #[track_caller]
    fn json(&self, name: &str, line: &str) -> Value {
        self.ok(name, &format!("{line} --json")).json()
    }

    fn get(&self, name: &str, path: &str, token: &str) -> Answer {
        Request::new(&format!("GET {path}"))
            .bearer(token)
            .send(&self.url(name))
    }

    /// Starts the server of an organization, and waits until it answers.
    fn serve(&self, name: &str) {
        self.serve_with(name, "");
    }

    fn serve_with(&self, name: &str, options: &str) {
        let one = self.one(name);
        let line = format!("serve --listen 127.0.0.1:{} --log warn {options}", one.port);
        let log = fs::File::create(one.home.join("server.log")).unwrap();
        let mut command = self.command(name, &line);
        let server = command.stdout(Stdio::null()).stderr(log).spawn().unwrap();
        *one.server.borrow_mut() = Some(server);
        wait_until(&format!("{name} answers"), || {
            let ended = one
                .server
                .borrow_mut()
                .as_mut()
                .unwrap()
                .try_wait()
                .unwrap();
            let log = || fs::read_to_string(one.home.join("server.log")).unwrap();
            assert!(ended.is_none(), "{name}'s server has ended: {}", log());
            connect(&self.url(name)).is_some()
        });
    }

    fn stop(&self, name: &str) {
        if let Some(mut server) = self.one(name).server.borrow_mut().take() {
            server.kill().unwrap();
            server.wait().unwrap();
        }
    }

    fn set_clock(&self, name: &str, ahead: i64) {
        let file = self.one(name).home.join("ahead");
        fs::write(file, (self.seconds.get() + ahead).to_string()).unwrap();
    }

    /// Lets days pass. Servers are restarted, because a running one refuses a clock that jumps.
    fn wait_days(&self, days: i64) {
        self.seconds.set(self.seconds.get() + days * 86_400);
        let running: Vec<_> = self
            .all
            .iter()
            .filter(|it| it.server.borrow().is_some())
            .collect();
        for one in &running {
            self.stop(one.name);
        }
        for one in &self.all {
            self.set_clock(one.name, 0);
        }
        for one in running {
            self.serve(one.name);
        }
        // If a vote ended meanwhile, the first host waits for the ballots that its replicas may have kept.
        let host = &self.all[0];
        eventually(|| {
            let waits = host.server.borrow().is_some()
                && self.json(host.name, "status")["awaits_replicas"] == true;
            for one in self.all.iter().skip(1).filter(|_| waits) {
                self.run(one.name, "status");
            }
            !waits
        });
    }

    /// Somebody proposes something, and others look what waits for them and vote, until it has passed.
    #[track_caller]
    fn decide(&self, what: &str, by: &[&str]) -> String {
        let proposed = self.json(
            by[0],
            &format!("propose {what} --title 'A title' --approve"),
        );
        let id = proposed["proposal_id"].as_str().unwrap().to_owned();
        let mut status = proposed["status"].clone();
        // Approving a revoked grant again takes a vote.
        if proposed["decision"].is_null() {
            status = self.json(by[0], &format!("vote {id} approve"))["status"].take();
        }
        self.decisions.set(self.decisions.get() + 1);
        for voter in &by[1..] {
            let waiting = self.ok(voter, "status");
            // A vote that belongs to an open stop is shown as that stop.
            let is_stop = what.starts_with("revoke-") || what.starts_with("emergency-freeze");
            assert!(
                waiting.stdout.contains(&id[..8])
                    || is_stop && waiting.stdout.contains("To join the stop"),
                "{what}, {voter}: {waiting:#?}"
            );
            status = self.json(voter, &format!("vote {} approve", &id[..8]))["status"].clone();
            self.commands.set(self.commands.get() + 2);
            self.votes.set(self.votes.get() + 1);
        }
        assert_eq!(status, "passed", "{what}");
        id
    }

    /// Nobody but these was ever accused.
    #[track_caller]
    fn accused(&self, at: &str, expected: &[&str]) {
        let found = self.json(at, "evidence list");
        let found = found["evidence"].as_array().unwrap().iter();
        let found: Vec<&str> = found
            .map(|it| it["node"]["name"].as_str().unwrap())
            .collect();
        assert_eq!(found, expected);
    }
}

impl Drop for Year {
    fn drop(&mut self) {
        for one in &self.all {
            self.stop(one.name);
        }
    }
}

/// A host that takes ballots and keeps them to itself: it passes on everything else.
fn drop_ballots(host: u16) -> String {
    mock(move |request, client| {
        let is_ballot = request.starts_with("POST /v1/statements") && request.contains("{\"vote\"");
        let reply = if is_ballot {
            response(200, r#"{"recorded":[],"proposals":[]}"#)
        } else {
            forward(host, &request)
        };
        // The client may have timed out.
        let _ = client.write_all(&reply);
    })
}

const EVERYBODY: [&str; 5] = ["aurora", "borealis", "clinic", "delta", "eir"];

#[test]
#[ignore = "slow; .ci/sweeps runs it"]
fn a_year_of_a_consortium() {
    let year = found();
    decides(&year);
    keys_get_lost_and_stolen(&year);
    members_come_and_go(&year);
    the_host_dies(&year);
    hosts_that_lie(&year);
    let (commands, votes) = (year.commands.get(), year.votes.get());
    println!(
        "{} decisions, {votes} votes, {commands} commands by voters, no mail",
        year.decisions.get()
    );
    assert!(year.decisions.get() >= 40);
    assert_eq!(commands, 2 * votes);
}

/// Each founder signs on its own machine, in any order.
fn found() -> Year {
    let year = Year::begin(&["aurora", "borealis", "clinic", "delta", "eir", "fjord"]);
    let file = year.dir.path().join("founding.json");
    let file = file.to_str().unwrap();
    let mut founders = String::new();
    for name in EVERYBODY {
        year.ok(name, &format!("key new {name}"));
        let public = year.dir.path().join(format!("{name}.pub.json"));
        year.ok(name, &format!("key show {name} --out {}", public.display()));
        founders += &format!(" --founder {}", public.display());
    }
    let url = year.url("aurora");
    year.ok(
        "aurora",
        &format!("init --name Nordic{founders} --url {url} --out {file}"),
    );
    for name in ["eir", "clinic", "borealis", "delta"] {
        let signed = year.ok(name, &format!("founding sign {file}"));
        assert!(signed.stderr.contains("Nordic") && signed.stderr.contains("20.0 %"));
    }
    let founded = year.json("aurora", &format!("init --from {file}"));
    year.serve("aurora");
    let ledger = founded["ledger"].as_str().unwrap();
    for name in &EVERYBODY[1..] {
        let other = format!("join {url} --group {}", "0".repeat(64));
        let refused = year.run(name, &format!("{other} --json")).exits(12).json();
        assert_eq!(refused["error"]["code"], "host.other-group");
        year.ok(name, &format!("join {url} --group {ledger}"));
    }
    year
}

fn decides(year: &Year) {
    for number in 0..20 {
        let mut by = EVERYBODY;
        by.rotate_left(number % 5);
        let model = format!("authorize-model did:example:m{number} --scope environment=prod");
        year.decide(&model, &by[..4]);
    }
    let check = "check did:example:m7 --kind model --context environment=prod";
    // At home the organization's own server answers, also while the line is down.
    year.serve("clinic");
    year.ok("clinic", check);
    votes_at_home(year);
    let agent = year.decide("authorize-agent did:example:booker", &EVERYBODY[1..]);
    let passed_on = format!("delegation did:example:helper --parent {agent}");
    year.decide(&passed_on, &EVERYBODY[..4]);
    year.decide("change-node delta --role doctor", &EVERYBODY[..4]);
    let policy = r#"[{"kinds": ["authorize-model"], "name": "doctors", "roles": {"doctor": 1}}]"#;
    fs::write(year.one("borealis").home.join("policy.json"), policy).unwrap();
    year.decide(
        "update-policy policy.json",
        &["borealis", "clinic", "delta", "eir"],
    );
    year.decide(
        "authorize-model did:example:n1",
        &["delta", "aurora", "borealis", "clinic"],
    );

    // A freeze at night takes two of five.
    let check = format!("{check} --json");
    year.decide(
        "emergency-freeze did:example:m7 --duration 12h",
        &["eir", "clinic"],
    );
    assert_eq!(
        year.run("aurora", &check).exits(3).json()["reason"],
        "frozen"
    );
    year.decide("revoke-model did:example:m7", &["clinic", "eir", "delta"]);
    year.decide("lift-freeze did:example:m7", &["clinic", "eir", "delta"]);
    assert_eq!(
        year.run("borealis", &check).exits(3).json()["reason"],
        "revoked"
    );

    // A contested vote ends by itself, and the last word of each counts.
    let line = "propose authorize-agent did:example:contested --title Contested --approve";
    let contested = year.json("aurora", line)["proposal_id"].clone();
    let vote = |who, how| {
        year.ok(who, &format!("vote {} {how}", contested.as_str().unwrap()));
    };
    for (who, how) in [
        ("borealis", "reject --rationale 'too early'"),
        ("clinic", "approve"),
        ("delta", "reject"),
        ("delta", "approve"),
    ] {
        vote(who, how);
    }
    year.wait_days(8);
    let shown = format!("proposal show {}", contested.as_str().unwrap());
    assert_eq!(year.json("eir", &shown)["status"], "passed");
    year.accused("delta", &[]);
}

/// Clinic's server signs for its own people, and hands it on.
fn votes_at_home(year: &Year) {
    let line = "propose authorize-agent did:example:home --title Home --approve";
    let open = year.json("delta", line)["proposal_id"]
        .as_str()
        .unwrap()
        .to_owned();
    year.stop("clinic");
    year.serve_with("clinic", "--sign-as clinic");
    year.ok("clinic", "status");
    let token = year.json("clinic", "token create anna --scope sign");
    let token = token["secret"].as_str().unwrap();
    let body = r#"{"decision": "approve", "rationale": "Seen."}"#;
    Request::new(&format!("POST /v1/proposals/{open}/votes"))
        .bearer(token)
        .body(body)
        .send(&year.url("clinic"))
        .is(200);
    let shown = year.json("aurora", &format!("proposal show {open}"));
    assert_eq!(shown["approve_weight"], 2);
}

fn keys_get_lost_and_stolen(year: &Year) {
    // Delta has lost its key; the others give it another one.
    year.ok("delta", "key new delta-2");
    let claim = year.dir.path().join("claim.json");
    let claim = claim.display();
    year.ok(
        "delta",
        &format!("key claim delta-2 --for delta --out {claim}"),
    );
    let replace = format!("replace-key delta --key {claim}");
    year.decide(&replace, &["aurora", "borealis", "clinic", "eir"]);
    year.ok(
        "delta",
        "propose authorize-model did:example:d2 --title Back --approve --as delta-2",
    );
    let keys = year.one("delta").home.join(".local/share/althing/keys");
    for file in [
        "delta.pem",
        "delta.pub.json",
        "machines/delta.pem",
        "machines/delta.pub.json",
    ] {
        fs::remove_file(keys.join(file)).unwrap();
    }

    // A thief votes with Eir's key in the very same instant.
    let open = year.json(
        "aurora",
        "propose authorize-agent did:example:thief --title Thief",
    );
    let id = open["proposal_id"].as_str().unwrap();
    year.ok("eir", "status");
    let eir = &year.one("eir").home;
    let fjord = &year.one("fjord").home;
    let (stolen, copy) = (fjord.join("stolen"), fjord.join("althing-ledger"));
    copy_dir(&eir.join(".local/share/althing/keys"), &stolen);
    copy_dir(&eir.join("althing-ledger"), &copy);
    let now = year.json("eir", "status")["at"]
        .as_str()
        .unwrap()
        .to_owned();
    let vote = |how: &str| format!("vote {id} {how} --now {now}");
    // Without a line, so that it doesn't know what Eir says.
    fs::rename(copy.join("host.json"), copy.join("host")).unwrap();
    year.ok(
        "fjord",
        &format!("{} --keys stolen --out ballot.json", vote("approve")),
    );
    fs::rename(copy.join("host"), copy.join("host.json")).unwrap();
    year.ok("eir", &vote("reject"));
    let caught = year.run("fjord", "submit ballot.json --keys stolen --json");
    assert_eq!(
        caught.exits(3).json()["error"]["code"],
        "vote.contradiction"
    );
    fs::remove_dir_all(copy).unwrap();
    assert!(
        year.ok("clinic", "status")
            .stdout
            .contains("Double signing")
    );
    year.accused("clinic", &["eir"]);
    // Its owner changes it; the thief has nothing left.
    year.ok("eir", "key new eir-2");
    year.ok("eir", "rotate-key eir-2 --as eir");
    fs::remove_dir_all(stolen).unwrap();
    let keys = eir.join(".local/share/althing/keys");
    for file in [
        "eir.pem",
        "eir.pub.json",
        "machines/eir.pem",
        "machines/eir.pub.json",
    ] {
        fs::remove_file(keys.join(file)).unwrap();
    }
}

fn members_come_and_go(year: &Year) {
    let four = ["aurora", "borealis", "clinic", "delta"];
    year.ok("fjord", "key new fjord");
    let early = year.run("fjord", &format!("join {}", year.url("aurora")));
    assert!(early.stderr.contains("key claim NAME --group"), "{early:?}");
    let claim = year.dir.path().join("fjord.json");
    let claim = claim.display();
    let ledger = year.json("aurora", "verify")["ledger"]
        .as_str()
        .unwrap()
        .to_owned();
    year.ok(
        "fjord",
        &format!("key claim fjord --group {ledger} --out {claim}"),
    );
    year.decide(&format!("add-node {claim}"), &four);
    year.ok(
        "fjord",
        &format!("join {} --group {ledger}", year.url("aurora")),
    );
    year.decide("remove-node eir", &four);
    let gone = year.run("eir", "status");
    assert!(
        gone.stdout.times_said("was removed from the group") == 1 && !gone.stdout.says("key claim"),
        "{gone:#?}"
    );

    // Fjord's line is down for a month, and its backup is older than that.
    let home = &year.one("fjord").home;
    copy_dir(&home.join("althing-ledger"), &home.join("backup"));
    year.wait_days(30);
    for number in 0..5 {
        let agent = format!("authorize-agent did:example:a{number}");
        year.decide(&agent, &["clinic", "delta", "aurora", "borealis"]);
    }
    fs::remove_dir_all(home.join("althing-ledger")).unwrap();
    fs::rename(home.join("backup"), home.join("althing-ledger")).unwrap();
    year.ok("fjord", "check did:example:a4 --kind agent");
    year.accused("fjord", &["eir"]);
}

fn the_host_dies(year: &Year) {
    let line = "propose authorize-agent did:example:open --title Open --approve";
    let open = year.json("delta", line)["proposal_id"]
        .as_str()
        .unwrap()
        .to_owned();
    for name in ["borealis", "clinic", "delta", "fjord"] {
        year.ok(name, "status");
    }
    year.stop("aurora");
    let silent = year.run("delta", "vote no-such-proposal approve --json");
    assert!(silent.stderr.contains("can't be reached"), "{silent:#?}");
    year.run("fjord", &format!("vote {open} reject")).exits(1);
    let kept = year
        .run("fjord", &format!("vote {open} approve --json"))
        .exits(1)
        .json();
    assert_eq!(kept["error"]["code"], "host.kept");
    let check = "check did:example:a4 --kind agent --json";
    year.wait_days(6);
    year.ok("fjord", check);
    year.wait_days(3);
    let cut_off = year.run("fjord", check).exits(1).json();
    assert_eq!(cut_off["error"]["code"], "host.silent");

    year.ok(
        "borealis",
        &format!("host stand --url {}", year.url("borealis")),
    );
    year.serve("borealis");
    for name in ["delta", "clinic"] {
        let signed = year.ok(name, &format!("host sign {}", year.url("borealis")));
        assert_eq!(
            signed.stdout.contains("that member is now the host"),
            name == "clinic"
        );
    }
    // The vote that ended meanwhile is open again, and what Fjord signed was kept.
    year.ok("fjord", &format!("join {}", year.url("borealis")));
    year.ok("fjord", check);
    let shown = year.json("delta", &format!("proposal show {open}"));
    assert_eq!(
        (&shown["status"], &shown["approve_weight"]),
        (&"open".into(), &2.into())
    );
    year.ok("clinic", &format!("vote {open} approve"));
    let decided = year.json("borealis", &format!("vote {open} approve"));
    assert_eq!(decided["status"], "passed");
    // The old host comes back, learns of it, and follows.
    year.serve("aurora");
    let followed = year.one("aurora").home.join("althing-ledger/host.json");
    eventually(|| followed.exists());
    assert_eq!(year.json("aurora", "status")["trouble"], Value::Null);
    for number in 0..4 {
        let model = format!("authorize-agent did:example:b{number}");
        year.decide(&model, &["aurora", "borealis", "clinic", "delta"]);
    }
    year.accused("aurora", &["eir"]);
}

fn hosts_that_lie(year: &Year) {
    // One drops a ballot.
    let line = "propose authorize-agent did:example:dropped --title Dropped --approve";
    let id = year.json("aurora", line)["proposal_id"]
        .as_str()
        .unwrap()
        .to_owned();
    let liar = drop_ballots(year.one("borealis").port);
    year.ok("delta", &format!("join {liar}"));
    let dropped = year
        .run("delta", &format!("vote {id} reject --json"))
        .exits(12)
        .json();
    assert_eq!(dropped["error"]["code"], "host.dropped");
    let missing = format!("does not show your vote on {}", &id[..8]);
    let status = year.ok("delta", "status");
    assert!(status.stdout.says(&missing), "{status:#?}");
    year.ok("delta", &format!("join {}", year.url("borealis")));
    assert!(!year.ok("delta", "status").stdout.says(&missing));

    // The clock of one runs ahead.
    let trouble = |who| {
        year.json(who, "status")["trouble"]
            .as_str()
            .unwrap_or_default()
            .to_owned()
    };
    year.stop("borealis");
    year.set_clock("borealis", 600);
    year.serve("borealis");
    assert!(
        trouble("clinic").contains("clock is wrong"),
        "{}",
        trouble("clinic")
    );
    year.stop("borealis");
    year.set_clock("borealis", 0);

    // One forgets what it signed, takes an old backup and writes another history.
    let home = &year.one("borealis").home;
    copy_dir(&home.join("althing-ledger"), &home.join("backup"));
    year.serve("borealis");
    year.ok(
        "clinic",
        "propose authorize-agent did:example:gone --title Gone",
    );
    year.ok("delta", "status");
    year.stop("borealis");
    for dir in [
        "althing-ledger",
        ".local/state",
        ".local/share/althing/keys/journal",
    ] {
        fs::remove_dir_all(home.join(dir)).unwrap();
    }
    fs::rename(home.join("backup"), home.join("althing-ledger")).unwrap();
    year.ok(
        "borealis",
        "propose authorize-agent did:example:other --title Other",
    );
    year.serve("borealis");
    assert!(
        trouble("delta").contains("another history"),
        "{}",
        trouble("delta")
    );
    let home = &year.one("delta").home;
    assert!(Path::new(&home.join("althing-ledger/evidence.json")).exists());
    let names_fork = || {
        year.json("delta", "status")["attention"]
            .to_string()
            .contains("\"unrecorded_fork\"")
    };
    assert!(names_fork());
    fs::remove_file(home.join("althing-ledger/evidence.json")).unwrap();
    year.stop("borealis");
    assert!(!names_fork());
    year.accused("delta", &["eir"]);
}
