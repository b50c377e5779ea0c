//! The processes of one directory rely on each other only as far as those reach the group.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::Signal;

use super::Year;
use super::following::{group, read_token};
use super::stopping::{four_members, signal_host};
use crate::harness::Says as _;
use crate::support::waiting::eventually;

/// A wrapper around a process that sleeps.
struct Wrapper(Child);

impl Wrapper {
    /// Starts it on the machine `c`, and waits for the process. Its warnings go to `LABEL.log`.
    fn start(group: &Year, label: &str, set_up: impl FnOnce(&mut Command)) -> Self {
        let home = &group.one("c").home;
        let line = format!("run urn:m:x -- sh -c 'touch {label}.started; exec sleep 600'");
        let mut command = group.command("c", &line);
        let log = fs::File::create(home.join(format!("{label}.log"))).unwrap();
        set_up(command.stdout(Stdio::null()).stderr(log));

        let wrapper = Self(command.spawn().unwrap());
        eventually(|| home.join(format!("{label}.started")).exists());
        wrapper
    }

    fn awaits_denial(&mut self) {
        eventually(|| self.0.try_wait().unwrap().is_some());
        assert_eq!(self.0.wait().unwrap().code(), Some(3));
    }
}

impl Drop for Wrapper {
    fn drop(&mut self) {
        // The watchdog ends the process. Killing fails only if the wrapper has exited.
        let _ = self.0.kill();
        self.0.wait().unwrap();
    }
}

fn without_keys(command: &mut Command) {
    command.env("ALTHING_KEYS", "nowhere");
}

fn assert_names_the_variables(group: &Year, label: &str) {
    let log = fs::read_to_string(group.one("c").home.join(format!("{label}.log"))).unwrap();
    assert_eq!(log.times_said("ALTHING_KEYS"), 1, "{log}");
    assert!(log.says("ALTHING_CA_FILE"), "{log}");
}

fn revoke(group: &Year, members: [&str; 2]) {
    let stop = "stop urn:m:x --revoke --reason Unsafe";
    group.run(members[0], stop).exits(3);
    group.ok(members[1], stop);
}

#[test]
fn a_wrapper_takes_over_from_an_earlier_one_that_cannot_log_in() {
    let group = group();
    group.ok("c", "run urn:m:x -- true");
    let mut keyless = Wrapper::start(&group, "keyless", without_keys);
    let mut proper = Wrapper::start(&group, "proper", |_| {});

    revoke(&group, ["a", "b"]);
    proper.awaits_denial();
    keyless.awaits_denial();
    assert_names_the_variables(&group, "keyless");
}

#[test]
fn a_wrapper_that_started_in_an_outage_takes_over_from_one_that_lacks_the_ca() {
    let group = group();
    let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors");
    let trust = |command: &mut Command| {
        command.env("ALTHING_CA_FILE", vectors.join("tls-renewed-ca.pem"));
    };
    let tls = format!(
        "--tls-cert '{0}/tls-renewed-certificate.pem' --tls-key '{0}/tls-renewed-key.pem'",
        vectors.display()
    );
    let with_ca = |name: &str, line: &str| {
        let mut command = group.command(name, line);
        trust(&mut command);
        command.status().unwrap().code()
    };
    group.ok("c", "run urn:m:x -- true");
    group.stop("a");
    group.serve_with("a", &tls);
    for name in ["b", "c"] {
        let join = format!("join https://localhost:{}", group.one("a").port);
        assert_eq!(with_ca(name, &join), Some(0));
    }

    let _distrustful = Wrapper::start(&group, "distrustful", |_| {});
    group.stop("a");
    let mut proper = Wrapper::start(&group, "proper", trust);
    group.serve_with("a", &tls);

    let stop = "stop urn:m:x --revoke --reason Unsafe";
    assert_eq!(with_ca("b", stop), Some(3));
    group.ok("a", stop);
    proper.awaits_denial();
    assert_names_the_variables(&group, "distrustful");
}

#[test]
fn a_replica_warns_while_the_server_that_it_follows_is_cut_off() {
    let group = group();
    group.serve("c");
    let token = read_token(&group, "c");
    group.ok("z", &format!("join {} --token {token}", group.url("c")));
    let health = || group.json("z", "status")["health"]["state"].clone();
    assert_eq!(health(), "ok");

    group.stop("a");
    for name in ["a", "c", "z"] {
        group.set_clock(name, 70);
    }
    eventually(|| health() == "isolated");
    assert!(group.json("z", "check urn:m:x")["warning"].is_string());

    group.serve("a");
    eventually(|| health() == "ok");
}

#[test]
fn a_command_asks_the_peers_although_a_wrapper_without_keys_is_following() {
    let group = four_members();
    group.stop("a");
    group.serve_with("a", "--access open");
    group.ok("c", "run urn:m:x -- true");
    let _keyless = Wrapper::start(&group, "keyless", without_keys);
    let lock = group.one("c").home.join("althing-ledger/peers.lock");
    eventually(|| {
        let touched = fs::metadata(&lock).and_then(|found| found.modified());
        touched.is_ok_and(|at| at.elapsed().is_ok_and(|age| age.as_secs() < 1))
    });

    // The wrapper's poll of a host that hangs looks like a quiet one.
    signal_host(&group, Signal::STOP);
    group
        .run("b", "stop urn:m:x --freeze --reason Incident")
        .exits(3);
    group.ok("d", "stop urn:m:x --freeze --reason Agreed");
    group.run("c", "check urn:m:x").exits(3);
}

#[test]
fn a_stop_gets_through_while_another_process_keeps_the_side_files_locked() {
    const STOP: &str = "stop urn:m:x --freeze --reason Incident";
    let group = group();
    group.run("b", STOP).exits(3);

    let lock = fs::File::create(group.one("c").home.join("althing-ledger/replica.lock")).unwrap();
    lock.lock().unwrap();
    assert_eq!(group.json("c", STOP)["stopped"], true);
    eventually(|| group.run("a", "check urn:m:x").code == 3);
}

#[test]
fn a_wrapper_without_credentials_warns_once_whatever_the_host_answers() {
    let group = group();
    let warnings = |set_up: fn(&mut Command)| {
        let mut command = group.command("c", "run urn:m:x -- true");
        set_up(&mut command);
        let log = String::from_utf8(command.output().unwrap().stderr).unwrap();
        log.times_said("ALTHING_KEYS")
    };
    assert_eq!([warnings(|_| {}), warnings(without_keys)], [0, 1]);
    group.stop("a");
    assert_eq!([warnings(|_| {}), warnings(without_keys)], [0, 1]);
    group.serve_with("a", "--access open");
    assert_eq!([warnings(|_| {}), warnings(without_keys)], [0, 1]);

    group.serve("c");
    assert_eq!(warnings(without_keys), 0);
}

#[test]
fn a_replicas_wrapper_reports_the_end_of_an_outage_and_stops_at_the_operators_limit() {
    let group = group();
    let _patient = Wrapper::start(&group, "patient", |_| {});
    let log = || fs::read_to_string(group.one("c").home.join("patient.log")).unwrap();
    let line = "run urn:m:x --max-staleness 5s --tolerance 600 -- sh -c 'touch up; exec sleep 600'";
    let mut strict = Wrapper(group.command("c", line).spawn().unwrap());
    eventually(|| group.one("c").home.join("up").exists());

    group.stop("a");
    eventually(|| strict.0.try_wait().unwrap().is_some());
    assert_eq!(strict.0.wait().unwrap().code(), Some(1));
    eventually(|| log().says("a stop may not reach this wrapper"));
    assert!(!log().says("stops reach this wrapper again"));

    group.serve("a");
    eventually(|| log().says("stops reach this wrapper again"));
}
