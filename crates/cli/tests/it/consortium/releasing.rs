//! Ten releases with the pipeline guide's own script, while a client keeps asking the running model.
//!
//! `ALTHING_TEST_MODEL` names a real model folder to start from. `ALTHING_TEST_SERVER` names a command that loads the
//! folder in its last argument, and answers each line of its input with one line.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, fs, thread};

use serde_json::json;

use super::Year;
use crate::harness::{Ran, Says as _, copy_dir, ran};
use crate::support::waiting::eventually;

/// Three approvals pass a vote at its deadline, and four at once.
const MEMBERS: [&str; 5] = ["ada", "bea", "cid", "dan", "eve"];
const PRODUCTION: &str = "fracture --context environment=prod";

/// One version under `althing run`.
struct Model {
    wrapper: Child,
    answers: BufReader<ChildStdout>,
}

impl Model {
    fn start(group: &Year, version: usize) -> Self {
        let echo = "/bin/sh -c 'while read -r line; do echo $line; done'";
        let server = env::var("ALTHING_TEST_SERVER").unwrap_or(echo.to_owned());
        let line = format!("run {PRODUCTION} --artifact ../v{version} -- {server} ../v{version}");
        let mut command = group.command("host", &line);
        let mut wrapper = command
            .stdin(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .unwrap();
        let answers = BufReader::new(wrapper.stdout.take().unwrap());
        let mut model = Self { wrapper, answers };
        assert!(model.ask(), "version {version} does not start");
        model
    }

    fn ask(&mut self) -> bool {
        let sent = writeln!(self.wrapper.stdin.as_ref().unwrap(), "My ankle hurts");
        let answer = sent.and_then(|()| self.answers.read_line(&mut String::new()));
        answer.is_ok_and(|length| length > 0)
    }
}

impl Drop for Model {
    fn drop(&mut self) {
        // This closes the model's input, which ends it.
        self.wrapper.wait().unwrap();
    }
}

#[derive(Default)]
struct Traffic {
    model: Option<Model>,
    requests: usize,
    failures: usize,
}

/// Starts a client, which runs until the result is dropped.
fn start_client() -> Arc<Mutex<Traffic>> {
    let traffic = Arc::new(Mutex::new(Traffic::default()));
    let shared = Arc::downgrade(&traffic);
    thread::spawn(move || {
        while let Some(traffic) = shared.upgrade() {
            thread::sleep(Duration::from_millis(20));
            let mut traffic = traffic.lock().unwrap();
            if let Some(is_answered) = traffic.model.as_mut().map(Model::ask) {
                traffic.requests += 1;
                traffic.failures += usize::from(!is_answered);
            }
        }
    });
    traffic
}

struct Team {
    traffic: Arc<Mutex<Traffic>>,
    group: Year,
    token: String,
    /// The running version, and then the previous one.
    deployed: Vec<usize>,
}

impl Team {
    fn new() -> Self {
        let group = Year::begin(&["host", "ci"]);
        for member in MEMBERS {
            group.ok("host", &format!("key new {member}"));
        }
        group.ok(
            "host",
            &format!("init --name N --founder {}", MEMBERS.join(" --founder ")),
        );
        group.serve_with("host", "--sign-as ada");
        let token = group.json("host", "token create ci --propose fracture --member ada");

        let guide = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/guides/pipeline.md");
        let guide = fs::read_to_string(guide).unwrap();
        let (_, rest) = guide.split_once("```sh file=release.sh\n").unwrap();
        let (script, _) = rest.split_once("```").unwrap();
        fs::write(group.dir.path().join("release.sh"), script).unwrap();

        for version in 1..=10 {
            let dir = group.dir.path().join(format!("v{version}"));
            match env::var_os("ALTHING_TEST_MODEL") {
                Some(model) => copy_dir(model.as_ref(), &dir),
                None => fs::create_dir(&dir).unwrap(),
            }
            fs::write(dir.join("VERSION"), version.to_string()).unwrap();
        }
        Self {
            traffic: start_client(),
            group,
            token: token["secret"].as_str().unwrap().to_owned(),
            deployed: Vec::new(),
        }
    }

    fn job(&self, version: usize) -> Ran {
        let althing = self.group.command("ci", "");
        let programs = Path::new(althing.get_program()).parent().unwrap();
        let path = format!("{}:{}", programs.display(), env::var("PATH").unwrap());
        let output = Command::new("sh")
            .args(["release.sh", "prod", &format!("v{version}")])
            .args(self.deployed.iter().map(|kept| format!("v{kept}")))
            .current_dir(&self.group.dir)
            .env_clear()
            .envs(
                althing
                    .get_envs()
                    .map(|(name, value)| (name, value.unwrap())),
            )
            .env("PATH", path)
            .env("TITLE", format!("Fracture build {version}"))
            .env("ALTHING_URL", self.group.url("host"))
            .env("ALTHING_TOKEN", &self.token)
            .output();
        ran(&format!("release {version}"), output.unwrap())
    }

    /// Returns the start of the proposal's id.
    fn ask(&self, version: usize) -> String {
        let job = self.job(version).exits(75);
        assert_eq!(job.stderr, "");
        job.stdout.strip_prefix("Proposal ").unwrap()[..8].to_owned()
    }

    fn approve(&self, id: &str, approvals: usize) {
        for member in &MEMBERS[..approvals] {
            let report = self
                .group
                .json("host", &format!("vote {id} approve --as {member}"));
            // A member's plan can't know that the retired versions are idle. It warns of nothing else.
            for warning in report["plan"]["warnings"].as_array().unwrap() {
                let warning = warning.as_str().unwrap();
                assert!(warning.contains("If that is still in use"), "{warning}");
            }
        }
        self.assert_serving();
    }

    fn allows(&self, version: usize) -> bool {
        let line = format!("check {PRODUCTION} --artifact ../v{version}");
        self.group.run("host", &line).code == 0
    }

    fn assert_serving(&self) {
        if self.deployed.is_empty() {
            return;
        }
        let requests = || self.traffic.lock().unwrap().requests;
        let before = requests();
        eventually(|| requests() > before + 20);
        assert_eq!(self.traffic.lock().unwrap().failures, 0);
        assert!(self.deployed.iter().all(|version| self.allows(*version)));
    }

    /// Moves the traffic once the new version answers, and returns the old process.
    fn deploy(&mut self, version: usize) -> Option<Model> {
        self.job(version).exits(0);
        let model = Model::start(&self.group, version);
        self.deployed.insert(0, version);
        self.deployed.truncate(2);
        self.traffic.lock().unwrap().model.replace(model)
    }

    fn release(&mut self, version: usize) -> String {
        let id = self.ask(version);
        self.approve(&id, 4);
        self.deploy(version);
        let status = self.group.json("host", "status");
        assert_eq!(status["needs_attention"], false, "{status}");
        id
    }

    fn revoke(&self, grant: &str) {
        let line = format!("propose revoke-model fracture --grant {grant} --title Faulty --as ada");
        self.group.ok("host", &line);
        for member in &MEMBERS[..3] {
            self.group
                .ok("host", &format!("vote fracture approve --as {member}"));
        }
    }
}

#[test]
#[ignore = "slow, and needs jq; .ci/sweeps runs it"]
fn ten_releases_fail_no_request_and_leave_three_versions() {
    let mut team = Team::new();
    team.release(1);
    team.release(2);

    let rejected = team.ask(3);
    for member in &MEMBERS[1..4] {
        team.group
            .ok("host", &format!("vote {rejected} reject --as {member}"));
    }
    team.job(3).exits(3);

    // Two releases wait at once.
    for id in [team.ask(4), team.ask(5)] {
        team.approve(&id, 4);
    }
    team.deploy(4);
    team.deploy(5);

    // A vote passes at its deadline. The model runs on while the clock moves.
    team.approve(&team.ask(6), 3);
    team.job(6).exits(75);
    team.group.stop("host");
    team.group.wait_days(8);
    team.group.serve_with("host", "--sign-as ada");
    eventually(|| team.allows(6));
    team.assert_serving();
    team.deploy(6);

    // Production rolls back during a vote.
    let waiting = team.ask(7);
    team.deploy(5);
    team.approve(&waiting, 4);
    team.deploy(7);

    // Version 8 is faulty. Its revocation stops the process that the rollback left behind, and no other.
    let faulty = team.release(8);
    let mut leftover = team.deploy(7).unwrap();
    let status = team.group.ok("host", "status").stdout;
    let digest = team.group.ok("ci", "artifact ../v8").stdout;
    assert!(
        status.says(&format!("with environment=prod, files {digest:.8}")),
        "{status}"
    );
    team.revoke(&faulty);
    eventually(|| !leftover.ask());
    drop(leftover);
    team.deployed.pop();
    team.group.ok(
        "host",
        "receipt create --stop fracture --out ../stopped.json --as bea --as cid",
    );
    let group = team.group.json("host", "verify")["ledger"].take();
    let line = format!(
        "receipt show ../stopped.json --group {}",
        group.as_str().unwrap()
    );
    let receipt = team.group.json("ci", &line);
    let files = team.group.json("ci", "artifact ../v8")["sha256"].take();
    assert_eq!(receipt["artifacts"], json!({"urn:model:fracture": [files]}));

    team.release(9);
    team.release(10);
    team.assert_serving();

    // No old job opens a vote, and only three would deploy.
    let proposals = team.group.json("host", "proposal list");
    for version in 1..=10 {
        team.job(version)
            .exits(if [7, 9, 10].contains(&version) { 0 } else { 3 });
    }
    assert_eq!(team.group.json("host", "proposal list"), proposals);
    println!("{} requests", team.traffic.lock().unwrap().requests);
}
