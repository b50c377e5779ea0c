//! Confirmations of a stop among four members with real processes, an auditor and a fleet.

use std::fs;
use std::process::{Child, Stdio};
use std::time::{Duration, SystemTime};

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use serde_json::{Value, json};

use super::Year;
use crate::harness::Says as _;
use crate::harness::copy_dir;
use crate::operations::contents;
use crate::support::waiting::eventually;

/// A wrapper that is killed with its command if the test fails.
pub(super) struct Model(Child);

impl Drop for Model {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

impl Year {
    /// The host `a`, the peer `b`, `c` and `d` without servers, `auditor` following `a` and `fleet` following `b`.
    fn with_replicas() -> Self {
        let group = Self::begin(&["a", "b", "c", "d", "auditor", "fleet"]);
        super::stopping::found_four(&group);
        for (name, upstream) in [("auditor", "a"), ("fleet", "b")] {
            let token = group.json(upstream, &format!("token create {name} --scope read"));
            let (url, secret) = (group.url(upstream), token["secret"].as_str().unwrap());
            group.ok(name, &format!("join {url} --token {secret}"));
        }
        group
    }

    pub(super) fn start_model(&self, name: &str) -> Model {
        self.start_model_through(name, None)
    }

    /// Starts a model that asks `server`, or without one its own ledger.
    fn start_model_through(&self, name: &str, server: Option<&str>) -> Model {
        let line = "run urn:m:x --tolerance 600 -- sh -c 'touch started; exec sleep 600'";
        let model = Model(
            self.command(name, line)
                .envs(server.map(|server| ("ALTHING_URL", self.url(server))))
                .stderr(Stdio::null())
                .spawn()
                .unwrap(),
        );
        eventually(|| self.one(name).home.join("started").exists());
        model
    }

    fn latest_stop(&self, name: &str) -> Value {
        self.json(name, "--offline status")["confirmations"][0].clone()
    }

    /// Pauses a wrapper between two of its rounds. Within one, it would keep its installation from confirming.
    pub(super) fn pause(&self, name: &str, model: &Model) {
        let lock = self.one(name).home.join("althing-ledger/confirming.lock");
        let lock = fs::File::open(lock).unwrap();
        lock.lock().unwrap();
        let pid = Pid::from_child(&model.0);
        kill_process(pid, Signal::STOP).unwrap();
        waitpid(Some(pid), WaitOptions::UNTRACED).unwrap();
    }

    /// Waits until the installation has these outcomes. It is only read, so they have to arrive by themselves. On a
    /// busy machine the one attempt of a member without a server can time out, so after a while `late` sync again.
    fn await_outcomes(&self, name: &str, expected: [&str; 4], late: &[&str]) {
        let started = std::time::Instant::now();
        eventually(|| {
            for name in late.iter().filter(|_| started.elapsed().as_secs() > 30) {
                self.ok(name, "status");
            }
            let members = &self.latest_stop(name)["members"];
            (0..4).all(|index| members[index]["outcome"] == expected[index])
        });
    }
}

#[test]
fn everyone_names_the_one_member_that_is_paused_and_a_stranger_can_verify_it() {
    let group = Year::with_replicas();
    group.set_clock("c", 40);
    let models = ["a", "fleet", "c", "d"].map(|name| group.start_model(name));
    eventually(|| group.json("b", "leases")["leases"][0]["point"] == "run");
    // A second installation of the paused member, on which nothing runs, must not answer for the first.
    group.ok("d", "status");
    group.ok(
        "d",
        &format!(
            "--ledger laptop --state laptop-state join {}",
            group.url("a")
        ),
    );
    group.pause("d", &models[3]);
    let started = std::time::Instant::now();
    for name in ["a", "b"] {
        group.run(name, "stop urn:m:x --freeze --reason Incident");
    }
    group.ok("d", "--ledger laptop --state laptop-state status");
    for name in ["a", "b"] {
        group.await_outcomes(
            name,
            ["stopped", "stopped", "stopped", "unconfirmed"],
            &["c", "fleet"],
        );
    }
    // A wrapper may have confirmed the stop while it was pending, without a time.
    group.ok("c", "status");
    let has_time = |name| {
        group.latest_stop(name)["members"].as_array().unwrap()[..3]
            .iter()
            .all(|member| member["within_ms"].is_u64())
    };
    eventually(|| has_time("a") && has_time("b"));
    let stop = group.latest_stop("a");
    // Its clock is 40 s ahead, and its time to stop is still within what the test itself has seen.
    assert!(
        u128::from(stop["members"][2]["within_ms"].as_u64().unwrap())
            <= started.elapsed().as_millis()
    );
    let sentence = stop["sentence"].as_str().unwrap();
    assert!(
        sentence.starts_with("stopped at 3 of 4 members ")
            && sentence.ends_with("; the stop is not confirmed by d"),
        "{sentence}"
    );
    let first = group.json("auditor", "status");
    assert_eq!(first["confirmations"][0]["sentence"], sentence);
    for name in ["a", "b", "c", "auditor"] {
        let report = group.ok(name, "report --since 2020-01-01 --out -").stdout;
        assert!(
            report.contains(&format!("<td>{sentence}</td>")),
            "{name}: {report}"
        );
    }
    a_stranger_verifies(&group, &stop);

    kill_process(Pid::from_child(&models[3].0), Signal::CONT).unwrap();
    group.await_outcomes("b", ["stopped"; 4], &["d"]);
}

fn a_stranger_verifies(group: &Year, stop: &Value) {
    for name in ["b", "c"] {
        copy_dir(
            &group.one(name).home.join(".local/share/althing/keys"),
            &group.one("a").home.join("signers"),
        );
    }
    copy_dir(
        &group.one("a").home.join(".local/share/althing/keys"),
        &group.one("a").home.join("signers"),
    );
    let id = stop["proposal"].as_str().unwrap();
    let text = group
        .ok(
            "a",
            &format!("--keys signers receipt create --stop {id} --as a --as b --as c"),
        )
        .stdout;
    let receipt: Value = serde_json::from_str(&text).unwrap();
    let ledger = receipt["confirmations"][0]["statement"]["ledger"]
        .as_str()
        .unwrap();
    let show = |text: &str, ledger: &str| {
        fs::write(group.one("fleet").home.join("receipt.json"), text).unwrap();
        group.run(
            "fleet",
            &format!(
                "--ledger none --state none receipt show receipt.json --group {ledger} --json"
            ),
        )
    };
    assert_eq!(
        show(&text, ledger).exits(0).json()["sentence"],
        stop["sentence"]
    );
    show(&text, &"0".repeat(64)).exits(12);
    let forged = text.replace("\"running\":1", "\"running\":0");
    assert_eq!(
        show(&forged, ledger).exits(11).json()["error"]["code"],
        "receipt.confirmation"
    );
}

#[test]
fn members_confirm_without_the_host_and_refuse_forged_and_replayed_confirmations() {
    let group = Year::with_replicas();
    let mut model = group.start_model("d");
    group.stop("a");
    group.pause("d", &model);
    for name in ["b", "c"] {
        group.run(name, "stop urn:m:x --freeze --reason Incident");
    }
    for name in ["c", "d"] {
        group.ok(name, "status");
    }
    group.await_outcomes(
        "b",
        [
            "unconfirmed",
            "nothing-running",
            "nothing-running",
            "still-running",
        ],
        &["c", "d"],
    );
    let stop = group.latest_stop("b");
    let token = group.json("b", "token create reader --scope read")["secret"].clone();
    let today = group.get("b", "/", token.as_str().unwrap()).text();
    assert!(today.contains("has not stopped everywhere"), "{today}");
    let subject = stop["subject"].as_str().unwrap();
    let standing = group.json("b", &format!("status {subject}"));
    assert_eq!(
        standing["unfinished_stops"][0]["proposal"],
        stop["proposal"]
    );
    assert_eq!(
        json!([stop["recorded"], stop["members"][3]["within_ms"]]),
        json!([false, null])
    );

    let shelf = |name: &str| group.one(name).home.join("althing-ledger/confirmations-v1");
    let files = |name: &str| {
        let mut files = contents(&shelf(name));
        files.retain(|path, _| path.extension().is_none_or(|extension| extension != "tmp"));
        Vec::from_iter(files.into_iter().map(|(path, content)| {
            (
                path.file_name().unwrap().to_str().unwrap().to_owned(),
                String::from_utf8(content).unwrap(),
            )
        }))
    };
    let (name, running) = files("b")
        .into_iter()
        .find(|(_, text)| text.contains("\"running\":1"))
        .unwrap();
    // `c` offers a forged success of `d`, and later the confirmation that `d` has replaced.
    let forged = running
        .replace("\"stopped\":0", "\"stopped\":1")
        .replace("\"at\":\"2", "\"at\":\"3");
    fs::write(shelf("c").join(format!("{name}9")), &forged).unwrap();
    assert_eq!(
        group.json("c", "status")["confirmations"][0]["members"][3]["outcome"],
        "still-running"
    );
    assert!(files("b").iter().all(|(_, text)| *text != forged));

    kill_process(Pid::from_child(&model.0), Signal::CONT).unwrap();
    assert_eq!(model.0.wait().unwrap().code(), Some(3));
    let stopped = [
        "unconfirmed",
        "nothing-running",
        "nothing-running",
        "stopped",
    ];
    group.await_outcomes("b", stopped, &["d"]);
    group.ok("c", "status");
    fs::write(shelf("c").join(&name), &running).unwrap();
    group.ok("c", "status");
    assert!(!shelf("b").join(&name).exists());
    group.await_outcomes("c", stopped, &["c"]);
}

#[test]
fn a_confirmation_of_a_pending_stop_ends_with_the_denial_and_does_not_count_for_the_entry() {
    let group = Year::with_replicas();
    let mut model = group.start_model("d");
    group.stop("a");
    for name in ["b", "c"] {
        group.run(name, "stop urn:m:x --freeze --reason Incident");
    }
    assert_eq!(model.0.wait().unwrap().code(), Some(3));
    group.ok("c", "status");
    let (idle, silent) = ("nothing-running", "unconfirmed");
    group.await_outcomes("b", [silent, idle, idle, "stopped"], &["c", "d"]);

    let stop = group.latest_stop("b");
    let id = stop["proposal"].as_str().unwrap();
    group.set_clock("d", -50);
    group.ok("d", &format!("unblock --dropped {id}"));
    group.ok("d", "status");
    group.await_outcomes("b", [silent, idle, idle, silent], &["d"]);

    group.serve("a");
    group.await_outcomes("b", [idle, idle, silent, silent], &[]);
    group.ok("c", "status");
    group.await_outcomes("b", [idle, idle, idle, silent], &["c"]);
}

#[test]
fn a_replica_starts_its_first_model_only_while_it_can_be_listed() {
    let group = Year::with_replicas();
    let run = "run urn:m:x -- true";
    group.serve_with("auditor", "--access open");
    let run_at_server = || {
        let mut command = group.command("c", run);
        let output = command
            .env("ALTHING_URL", group.url("auditor"))
            .output()
            .unwrap();
        crate::harness::ran(run, output)
    };

    // A peer is enough for a member's machine.
    group.stop("a");
    group.ok("c", run);
    group.stop("b");
    for refused in [
        group.run("d", run),
        group.run("fleet", run),
        run_at_server(),
    ] {
        let refused = refused.exits(1);
        assert!(refused.stderr.says("replica.unlisted") && refused.stderr.says("althing override"));
    }
    group.ok("c", run);

    group.serve("a");
    run_at_server().exits(0);
    assert_eq!(group.json("a", "leases")["machines"][0]["token"], "auditor");
}

#[test]
fn the_laptop_that_decides_a_stop_confirms_it_with_that_command() {
    let group = super::following::group();
    group.decide("revoke-model urn:m:x", &["b", "c"]);
    let members = &group.latest_stop("a")["members"];
    assert_eq!(members[1]["outcome"], "unconfirmed");
    assert_eq!(members[2]["outcome"], "nothing-running");
}

#[test]
fn the_status_of_a_model_names_a_member_without_a_server_that_has_not_confirmed() {
    for stop in ["revoke-model urn:m:x", "emergency-freeze urn:m:x"] {
        let group = super::following::group();
        group.decide(stop, &["b", "c"]);

        let text = group.ok("a", "status urn:m:x").stdout;
        assert!(text.says("The stop is not confirmed by b"), "{text}");
        let standing = group.json("a", "status urn:m:x");
        assert_eq!(standing["confirmations"], json!([group.latest_stop("a")]));
        assert_eq!(standing["unfinished_stops"], json!([]));
    }
}

#[test]
fn a_report_does_not_call_a_model_unenforced_that_ran_at_another_member() {
    let group = super::following::group();
    let is_called_unenforced = || {
        let report = group.ok("a", "report --since 2020-01-01 --out -").stdout;
        report.contains("software is known to")
    };
    group.ok("c", "run urn:m:x -- true");
    group.decide("revoke-model urn:m:x", &["a", "b"]);
    assert!(!is_called_unenforced());

    // In a group with an inventory, it takes evidence. A freeze has provided that before the revocation.
    fs::write(
        group.one("a").home.join("systems.csv"),
        "name,owner\nSepsis,Ward\n",
    )
    .unwrap();
    group.ok("a", "inventory import systems.csv --as a");
    assert!(is_called_unenforced());
    group.decide("authorize-model urn:m:x", &["a", "b"]);
    let mut model = group.start_model("c");
    group.decide("emergency-freeze urn:m:x", &["a", "b"]);
    assert_eq!(model.0.wait().unwrap().code(), Some(3));
    group.decide("revoke-model urn:m:x", &["a", "b"]);
    group.ok("c", "status");
    assert!(!is_called_unenforced());
}

#[test]
fn a_new_receipt_says_that_a_departure_has_made_it_incomplete() {
    let group = super::following::group();
    let stop = group.decide("revoke-model urn:m:x", &["a", "c"]);
    group.decide("remove-node c", &["a", "b"]);
    group.serve("b");
    let created = group.ok(
        "a",
        &format!("receipt create --stop {stop} --out stop.json"),
    );
    assert!(
        created.stderr.says("from c, because it has left the group"),
        "{created:?}"
    );
}

#[test]
fn a_founder_without_a_server_confirms_the_first_stop() {
    let place = crate::harness::Place::empty();
    place.ok("key new a");
    place.ok("init --name Solo --founder a");
    place.ok("propose authorize-model m --title Test --approve");
    place.ok("stop m --freeze --reason Incident");
    assert_eq!(
        place.ok("status --json").json()["confirmations"][0]["sentence"],
        "this vote ended no known process"
    );

    // It keeps no count while it is switched off, so its earlier word must not stand.
    for setting in ["off", "on"] {
        place.ok(&format!("leases --confirm {setting}"));
        let stop = &place.ok("status --json").json()["confirmations"][0];
        assert_eq!(stop["members"][0]["outcome"], "unconfirmed");
    }
}

#[test]
fn a_new_laptop_does_not_answer_for_a_server_that_went_down_before_a_rotation() {
    let group = Year::begin(&["a", "b", "c", "d"]);
    super::stopping::found_four(&group);
    let shelf = group.one("a").home.join("althing-ledger/confirmations-v1");
    // Both servers enrol, although neither has held a lease.
    eventually(|| fs::read_dir(&shelf).is_ok_and(|files| files.count() == 2));
    group.stop("b");
    group.ok("b", "key new b2");
    group.ok("b", "rotate-key b2 --as b");
    let laptop =
        |line: &str| group.ok("b", &format!("--ledger laptop --state laptop-state {line}"));
    laptop(&format!("join {}", group.url("a")));
    group.decide("revoke-model urn:m:x", &["a", "c", "d"]);
    let outcome =
        || laptop("status --json").json()["confirmations"][0]["members"][1]["outcome"].clone();
    let others = || laptop("leases --json").json()["other_installations"].clone();
    eventually(|| outcome() == "unconfirmed" && others()[0].is_string());
    assert!(
        laptop("status")
            .stdout
            .says("Another machine of this member")
    );
    laptop(&format!("leases --clear {}", others()[0].as_str().unwrap()));
    // Nobody knows what the server ran until it was retired.
    assert_eq!(outcome(), "stopped");
}

#[test]
fn a_backup_of_hard_links_is_another_installation_once_it_is_restored() {
    let group = super::following::group();
    let home = &group.one("a").home;
    let shelf = home.join("althing-ledger/confirmations-v1");
    let is_stored = |file: std::io::Result<fs::DirEntry>| {
        !file
            .unwrap()
            .file_name()
            .to_str()
            .unwrap()
            .ends_with(".tmp")
    };
    eventually(|| fs::read_dir(&shelf).is_ok_and(|mut files| files.any(is_stored)));
    group.stop("a");
    let others = || {
        group.json("a", "leases")["other_installations"]
            .as_array()
            .unwrap()
            .len()
    };
    let mut copy = std::process::Command::new("cp");
    assert!(
        copy.args(["-al", "althing-ledger", "backup"])
            .current_dir(home)
            .status()
            .unwrap()
            .success()
    );
    assert_eq!(others(), 0);
    fs::rename(home.join("althing-ledger"), home.join("lost")).unwrap();
    fs::rename(home.join("backup"), home.join("althing-ledger")).unwrap();
    assert_eq!(others(), 1);
}

#[test]
fn what_a_retired_installation_reported_survives_a_rotation() {
    let group = super::following::group();
    let laptop =
        |line: &str| group.ok("b", &format!("--ledger laptop --state laptop-state {line}"));
    laptop(&format!("join {}", group.url("a")));
    let mut model = group.start_model("b");
    group.decide("revoke-model urn:m:x", &["a", "c"]);
    assert_eq!(model.0.wait().unwrap().code(), Some(3));
    let outcome =
        || laptop("status --json").json()["confirmations"][0]["members"][1]["outcome"].clone();
    eventually(|| group.run("b", "status").code == 0 && outcome() == "stopped");
    let others = laptop("leases --json").json()["other_installations"].clone();
    laptop(&format!("leases --clear {}", others[0].as_str().unwrap()));
    laptop("key new b2");
    laptop("rotate-key b2 --as b");
    assert_eq!(outcome(), "stopped");
}

fn only_lease(group: &Year, name: &str) -> fs::File {
    let leases = contents(&group.one(name).home.join("althing-ledger/leases-v1"));
    let mut paths = leases.keys();
    let open = paths.find(|path| path.extension().is_some_and(|it| it == "open"));
    fs::File::open(open.unwrap()).unwrap()
}

/// Steps a member's clock forward, and lets `voters` revoke its model. The wrapper is paused, so that no renewal can
/// hide an expiry.
fn assert_counted_after_a_step(group: &Year, name: &str, model: &Model, voters: &[&str]) {
    group.pause(name, model);
    group.set_clock(name, 3_600);
    group.decide("revoke-model urn:m:x", voters);

    let index = group.all.iter().position(|it| it.name == name).unwrap();
    let report = || group.json(name, "status")["confirmations"][0]["members"][index].take();
    eventually(|| {
        report()["outcome"]
            .as_str()
            .is_some_and(|it| it != "unconfirmed")
    });
    let paused = report();
    assert_eq!([&paused["running"], &paused["stopped"]], [1, 0], "{paused}");

    // The lease expires after 625 s of real silence. By the old clock, that would be an hour before the stop.
    let renewed_at = SystemTime::now() - Duration::from_secs(624);
    only_lease(group, name).set_modified(renewed_at).unwrap();
    eventually(|| {
        let report = report();
        report["running"] == report["stopped"]
    });
    assert_eq!(report()["outcome"], "stopped");
}

/// A group of one, whose model has started under another setting of the clock than that of its last renewal.
fn alone_with_a_model() -> (Year, Model) {
    let group = Year::begin(&["a"]);
    group.ok("a", "key new a");
    group.ok("a", "init --name N --founder a");
    group.decide("authorize-model urn:m:x", &["a"]);

    group.set_clock("a", 3_600);
    let model = group.start_model("a");
    group.set_clock("a", 0);
    let renewed_at = || {
        only_lease(&group, "a")
            .metadata()
            .unwrap()
            .modified()
            .unwrap()
    };
    eventually(|| renewed_at().elapsed().is_ok());
    (group, model)
}

#[test]
fn a_step_of_the_clock_does_not_count_a_running_model_as_stopped() {
    let (group, model) = alone_with_a_model();
    assert_counted_after_a_step(&group, "a", &model, &["a"]);
}

#[test]
fn a_step_of_the_clock_leaves_a_silent_lease_lost_unless_it_had_expired_before() {
    let (group, model) = alone_with_a_model();
    group.pause("a", &model);

    group.set_clock("a", 3_600);
    group.ok("a", "stop urn:m:x --freeze --reason Incident");
    let report = || group.json("a", "status")["confirmations"][0]["members"][0].take();
    let paused = report();
    assert_eq!([&paused["lost"], &paused["stopped"]], [1, 0], "{paused}");

    let lease = only_lease(&group, "a");
    let renewed_at = lease.metadata().unwrap().modified().unwrap();
    lease
        .set_modified(renewed_at - Duration::from_secs(700))
        .unwrap();
    assert_eq!(report()["outcome"], "nothing-running");
}

#[test]
fn a_lease_that_lost_contact_months_ago_was_last_seen_then() {
    let group = Year::begin(&["a"]);
    group.ok("a", "key new a");
    group.ok("a", "init --name N --founder a");
    group.decide("authorize-model urn:m:x --duration 63d", &["a"]);
    let model = group.start_model("a");
    group.pause("a", &model);

    group.set_clock("a", 62 * 86_400);
    let attention = group.json("a", "status")["attention"].to_string();
    assert!(
        attention.contains("urn:m:x last ran here on"),
        "{attention}"
    );
}

#[test]
fn a_step_of_the_clock_hides_no_model_on_a_replica() {
    let group = super::following::group();
    let model = group.start_model("b");
    assert_counted_after_a_step(&group, "b", &model, &["a", "c"]);
}

#[test]
fn a_step_of_the_clock_hides_no_model_that_asks_a_server() {
    let group = super::following::group();
    group.serve_with("b", "--access open");
    let model = group.start_model_through("z", Some("b"));
    assert_counted_after_a_step(&group, "b", &model, &["a", "c"]);
}
