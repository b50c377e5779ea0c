//! A pipeline that has a token, but no key and no replica, asks for grants.

use std::fs;

use serde_json::{Value, json};

use super::Year;
use super::following::group;
use crate::harness::{Ran, Says as _, ran};
use crate::support::http::{Answer, Request};
use crate::support::waiting::eventually;

const FIRST: &str = "authorize-model fraud --scope env=prod --duration 90d --title First";
const RENEW: &str = "renew fraud --where env=prod";

/// The outsider `z` runs the jobs, against the server of `signer`.
struct Pipeline {
    group: Year,
    signer: &'static str,
    token: String,
}

impl Pipeline {
    fn against(signer: &'static str) -> Self {
        let group = group();
        let token = token(&group, signer, "--propose fraud --propose urn:agent:porter");
        let pipeline = Self {
            group,
            signer,
            token,
        };
        pipeline.restart();
        pipeline
    }

    fn restart(&self) {
        self.group.stop(self.signer);
        self.group
            .serve_with(self.signer, &format!("--sign-as {}", self.signer));
        for replica in ["b", "c"] {
            self.group.ok(replica, "status");
        }
    }

    fn wait_days(&self, days: i64) {
        self.group.wait_days(days);
        self.restart();
    }

    fn run(&self, line: &str) -> Ran {
        let mut command = self.group.command("z", line);
        command
            .env("ALTHING_URL", self.group.url(self.signer))
            .env("ALTHING_TOKEN", &self.token);
        ran(line, command.output().unwrap())
    }

    /// Returns the proposal, which must have this outcome.
    #[track_caller]
    fn ask(&self, what: &str, outcome: &str) -> String {
        let answer = self
            .run(&format!("propose {what} --remote --json"))
            .exits(0)
            .json();
        assert_eq!(answer["outcome"], outcome, "{what}");
        answer["proposal_id"].as_str().unwrap().to_owned()
    }

    /// Returns the message of a request that must fail with this code, and sign nothing.
    #[track_caller]
    fn fails(&self, what: &str, code: &str) -> String {
        let before = self.signatures();
        let answer = self
            .run(&format!("propose {what} --remote --json"))
            .exits(1)
            .json();
        assert_eq!(answer["error"]["code"], code, "{answer}");
        assert_eq!(self.signatures(), before);
        answer["error"]["message"].to_string()
    }

    fn post(&self, body: &Value) -> Answer {
        let request = Request::new("POST /v1/proposal-requests").bearer(&self.token);
        request
            .json(&body.to_string())
            .send(&self.group.url(self.signer))
    }

    fn vote(&self, id: &str, decision: &str) {
        for member in ["b", "c"] {
            self.group.ok(member, &format!("vote {id} {decision}"));
        }
    }

    #[track_caller]
    fn release(&self, what: &str) -> String {
        let id = self.ask(what, "waiting");
        self.vote(&id, "approve");
        id
    }

    fn show(&self, id: &str) -> Value {
        self.group.json("a", &format!("proposal show {id}"))
    }

    fn signatures(&self) -> usize {
        let home = &self.group.one(self.signer).home;
        let log = fs::read_to_string(home.join("althing-ledger/signing-log.jsonl"));
        log.unwrap_or_default().lines().count()
    }

    /// Writes a version of the model, and returns its option.
    fn build(&self, version: usize) -> String {
        let dir = self.group.dir.path().join(format!("v{version}"));
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join("README.md"), "Fraud").unwrap();
        fs::write(dir.join("head.bin"), version.to_string()).unwrap();
        format!("--artifact ../v{version}")
    }
}

fn token(group: &Year, member: &str, options: &str) -> String {
    let created = group.json(member, &format!("token create nightly {options}"));
    created["secret"].as_str().unwrap().to_owned()
}

struct Job {
    request: String,
    files: String,
    outcome: &'static str,
}

fn rerun_all(ci: &Pipeline, jobs: &[Job]) {
    let before = ci.group.json("a", "proposal list");
    for job in jobs {
        ci.ask(&job.request, job.outcome);
        let check = ci.run(&format!("check fraud --context env=prod {}", job.files));
        check.exits(if job.outcome == "approved" { 0 } else { 3 });
    }
    assert_eq!(ci.group.json("a", "proposal list"), before);
    assert_eq!(ci.signatures(), jobs.len());
}

#[test]
fn no_rerun_of_a_release_opens_a_vote_or_deploys_what_is_not_allowed() {
    let fates = ["pass", "pass", "roll-back", "reject", "revoke"];
    let ci = Pipeline::against("a");
    let mut jobs = Vec::new();
    let mut live: Option<usize> = None;

    for (version, fate) in fates.into_iter().enumerate() {
        let files = ci.build(version);
        let request = format!("{} {files}", if live.is_some() { RENEW } else { FIRST });
        let id = ci.ask(&request, "waiting");
        jobs.push(Job {
            request,
            files,
            outcome: "waiting",
        });
        rerun_all(&ci, &jobs);

        let previous = live;
        if fate == "reject" {
            ci.vote(&id, "reject");
            jobs[version].outcome = "refused";
        } else {
            ci.vote(&id, "approve");
            jobs[version].outcome = "approved";
            if let Some(replaced) = live.replace(version) {
                jobs[replaced].outcome = "ended";
            }
        }
        rerun_all(&ci, &jobs);

        let undoing = match fate {
            "roll-back" => {
                live = previous;
                let restored = &mut jobs[previous.unwrap()];
                restored.outcome = "approved";
                format!("{RENEW} {}", restored.files)
            }
            "revoke" => {
                live = None;
                format!("revoke-model fraud --grant {id}")
            }
            _ => continue,
        };
        ci.group.decide(&undoing, &["b", "c"]);
        jobs[version].outcome = "ended";
        rerun_all(&ci, &jobs);
    }
}

#[test]
fn a_token_proposes_and_replaces_only_its_own_subjects_grants() {
    let ci = Pipeline::against("a");
    let foreign = ci.group.decide("authorize-agent boss", &["b", "c"]);
    let delegation = ci
        .group
        .decide("delegation porter --parent boss", &["b", "c"]);
    for what in [
        "authorize-model other --title T",
        "authorize-agent fraud --title T",
        "renew boss",
        "renew porter",
        &format!("{FIRST} --replaces {foreign}"),
        &format!("authorize-agent porter --title T --replaces {delegation}"),
    ] {
        ci.fails(what, "access.subject");
    }
    ci.fails(&format!("renew porter --grant {foreign}"), "grant.unknown");

    let terms = json!({"subject": "urn:model:fraud"});
    let files = json!([{"kind": "file", "digest": "0".repeat(64), "sha256": "0".repeat(64)}]);
    for (field, value) in [
        ("action", json!({"revoke-model": terms})),
        ("parameters", json!({"system": {"owner": "Nobody"}})),
        ("model_files", files),
        ("title", Value::Null),
    ] {
        let mut body = json!({"title": "T", "action": {"authorize-model": terms}});
        body[field] = value;
        ci.post(&body).is(400);
    }
    assert_eq!(ci.signatures(), 0);
}

#[test]
fn a_refusal_gives_a_job_a_way_on() {
    let ci = Pipeline::against("a");
    let grants = ["prod", "staging"].map(|env| {
        ci.release(&format!(
            "authorize-model fraud --scope env={env} --title T"
        ))
    });
    let message = ci.fails("renew fraud", "grant.ambiguous");
    assert!(grants.iter().all(|id| message.contains(id)), "{message}");
    for (line, advice) in [
        ("renew fraud --remote", "revoke-model"),
        ("renew fraud --where env=prd --remote", "--where"),
        (FIRST, "--remote"),
    ] {
        let ran = ci.run(&format!("propose {line}"));
        assert!(ran.stderr.contains(advice), "{ran:?}");
    }
}

#[test]
fn the_server_signs_only_the_proposal_and_tells_only_its_outcome() {
    let ci = Pipeline::against("a");
    let body = json!({"title": "T", "action": {"authorize-model": {"subject": "urn:model:fraud"}}});
    let answer = ci.post(&body).is(200).json();
    let fields = Vec::from_iter(answer.as_object().unwrap().keys());
    assert_eq!(fields, ["outcome", "proposal_id", "schema"]);
    assert_eq!(ci.signatures(), 1);
    let vote = ci.show(answer["proposal_id"].as_str().unwrap());
    assert_eq!(vote["approve_weight"], 0);
}

#[test]
fn requests_leave_half_of_the_days_statements_for_stops() {
    let ci = Pipeline::against("b");
    // The budget starts afresh at midnight, so move to the next noon.
    let today = althing::ledger::clock::system_time().as_micros() / 1_000_000 % 86_400;
    ci.group.seconds.set(43_200 - i64::try_from(today).unwrap());
    ci.wait_days(1);

    for version in 0..50 {
        ci.ask(&format!("{FIRST} --version {version}"), "waiting");
    }
    ci.fails(FIRST, "member.reserve");
    ci.ask(&format!("{FIRST} --version 0"), "waiting");
    ci.group.decide("revoke-model urn:m:x", &["b", "c"]);
}

#[test]
fn a_replica_proposes_for_an_agent_but_not_while_its_host_is_down() {
    let ci = Pipeline::against("b");
    ci.release("authorize-agent porter --scope tool=pay --scope max_amount=5 --title T");
    let raise = "renew porter --scope max_amount=9";
    ci.group.stop("a");
    ci.fails(raise, "host.trouble");

    ci.group.serve("a");
    eventually(|| ci.run(&format!("propose {raise} --remote")).code == 0);
    let id = ci.release(raise);
    assert_eq!(ci.ask(raise, "approved"), id);
    assert_eq!(
        ci.show(&id)["action"]["scope"],
        json!({"tool": ["pay"], "max_amount": 9})
    );
    assert_eq!(ci.signatures(), 2);
}

#[test]
fn voters_see_the_changed_files_and_the_tokens_name_which_repeats_ignore() {
    let mut ci = Pipeline::against("a");
    ci.release(&format!("{FIRST} {}", ci.build(1)));
    let upgrade = format!("{RENEW} {}", ci.build(2));
    let id = ci.ask(&upgrade, "waiting");

    ci.group.ok("c", "status");
    ci.group.serve("c");
    let reader = token(&ci.group, "c", "--scope read");
    for text in [
        ci.group.ok("c", &format!("proposal show {id}")).stdout,
        ci.group
            .ok("c", &format!("vote {id} approve --dry-run"))
            .stdout,
        ci.group
            .get("c", &format!("/proposals/{id}"), &reader)
            .text(),
    ] {
        let text = text.replace("&quot;", "\"");
        assert!(text.says("a (for token \"nightly\")"), "{text}");
        assert!(text.says("changed: \"head.bin\""), "{text}");
    }

    let other = ci.group.json("a", "token create weekly --propose fraud");
    assert_eq!(other["scopes"], json!(["check"]));
    assert_eq!(other["proposes"], json!(["urn:model:fraud"]));
    ci.token = other["secret"].as_str().unwrap().to_owned();
    assert_eq!(ci.ask(&upgrade, "waiting"), id);
    let joined = ci.group.json("b", &format!("propose {upgrade}"));
    assert_eq!(joined["proposal_id"], id);
}

#[test]
fn only_remote_asks_the_server_which_keeps_hidden_file_names_hidden() {
    let ci = Pipeline::against("a");
    assert_ne!(ci.run(&format!("propose {FIRST}")).code, 0);
    ci.group
        .run("a", &format!("propose {FIRST} --remote"))
        .exits(2);
    for option in [
        "--approve",
        "--as a",
        "--out file",
        "--dry-run",
        "--ledger here",
        "--offline",
        "--artifact 0123abcd",
    ] {
        for what in [FIRST, RENEW] {
            ci.run(&format!("propose {what} --remote {option}"))
                .exits(2);
        }
    }
    assert_eq!(ci.signatures(), 0);

    let first = ci.release(&format!("{FIRST} {} --no-file-list", ci.build(1)));
    let second = ci.ask(&format!("{RENEW} {}", ci.build(2)), "waiting");
    for id in [first, second] {
        assert_eq!(ci.show(&id)["parameters"], json!({"token_name": "nightly"}));
    }
}

#[test]
fn a_repeat_opens_a_vote_only_for_a_grant_that_is_due_or_has_expired() {
    let ci = Pipeline::against("a");
    let first = ci.release(FIRST);
    ci.wait_days(44);
    assert_eq!(ci.ask(FIRST, "approved"), first);
    ci.wait_days(2);
    let renewal = ci.release(FIRST);
    assert_eq!(ci.show(&renewal)["action"]["replaces"], json!([first]));
    assert_eq!(ci.show(&first)["outcome"], "approved");

    let old = format!("{RENEW} --version 2");
    let new = format!("{RENEW} --version 3");
    let replaced = ci.release(&old);
    // The old job would now yield a scope and a term that were never proposed.
    let limited = ci.release(&format!("{new} --scope max_rate=5 --duration 30d"));
    assert_eq!(ci.ask(&old, "ended"), replaced);

    ci.wait_days(100);
    assert_eq!(ci.show(&limited)["outcome"], "ended");
    ci.ask(FIRST, "ended");
    ci.ask(&old, "ended");
    let again = ci.ask(&new, "waiting");
    ci.vote(&again, "reject");
    assert_eq!(ci.ask(&new, "refused"), again);
    ci.ask(&format!("{new} --title 'A new case'"), "waiting");
    ci.ask(&format!("{old} --duration 7d"), "waiting");
}

#[test]
fn a_frozen_model_stays_approved_and_only_check_denies_it() {
    let ci = Pipeline::against("a");
    let id = ci.release(FIRST);
    ci.group.decide("emergency-freeze fraud", &["b", "c"]);
    ci.ask(FIRST, "approved");
    ci.run("check fraud --context env=prod").exits(3);

    let reader = token(&ci.group, "a", "--scope read");
    let served = ci.group.get("a", &format!("/v1/proposals/{id}"), &reader);
    assert_eq!(served.json()["outcome"], "approved");
}

#[test]
fn a_wrong_token_or_server_is_named_as_the_cause() {
    let mut ci = Pipeline::against("a");
    ci.token = token(&ci.group, "a", "--scope sign");
    ci.fails(FIRST, "access.propose");
    ci.token = token(&ci.group, "a", "--propose fraud --member b");
    ci.fails(FIRST, "access.other-member");

    let end = althing::ledger::clock::system_time().saturating_add(althing::Seconds::DAY);
    ci.token = token(&ci.group, "a", &format!("--propose fraud --expires {end}"));
    ci.group.stop("a");
    ci.group.serve("a");
    ci.fails(FIRST, "signing.off");
    ci.wait_days(2);
    assert!(
        ci.fails(FIRST, "access.token-invalid")
            .says("the token has expired")
    );
}

#[test]
fn voters_see_which_files_a_release_follows_and_are_warned_only_of_those_that_it_ends() {
    let ci = Pipeline::against("a");
    // The retired grant expires during the vote, which leaves no gap.
    let oldest = ci.release(&format!("{} {}", FIRST.replace("90d", "5d"), ci.build(1)));
    let second = ci.release(&format!("{FIRST} {}", ci.build(2)));
    let id = ci.ask(&format!("{FIRST} {} --keep ../v2", ci.build(3)), "waiting");
    assert_eq!(ci.show(&id)["action"]["replaces"], json!([oldest]));

    let files = |version: usize| ci.run(&format!("artifact ../v{version}")).stdout[..8].to_owned();
    let plan = ci
        .group
        .ok("a", &format!("vote {id} approve --dry-run"))
        .stdout;
    let shown = ci.group.ok("a", &format!("proposal show {id}")).stdout;
    let reader = token(&ci.group, "a", "--scope read");
    let page = ci
        .group
        .get("a", &format!("/proposals/{id}"), &reader)
        .text();
    for text in [&plan, &shown, &page] {
        assert!(text.says(&format!("Compared with {}", files(2))), "{text}");
        assert!(text.says(&files(1)), "{text}");
        assert_eq!(text.times_said("stops at the deciding vote"), 1, "{text}");
    }
    for text in [&plan, &shown] {
        let [_, warning] = text.split("\n! ").collect::<Vec<_>>()[..] else {
            panic!("expected one warning: {text}");
        };
        assert!(warning.says(&files(1)), "{text}");
    }

    ci.vote(&id, "approve");
    let earlier = ci.group.ok("a", &format!("proposal show {second}")).stdout;
    assert!(
        earlier.says(&format!("Compared with {}", files(1))),
        "{earlier}"
    );
}

#[test]
fn a_mistaken_keep_is_explained() {
    let ci = Pipeline::against("a");
    ci.build(1);
    let line = format!("propose {FIRST} {} --keep ../v1", ci.build(2));
    assert!(ci.group.run("a", &line).exits(2).stderr.says("--replaces"));

    let line = format!("{line} --remote --json");
    let unknown = ci.run(&line).exits(0);
    assert_eq!(
        unknown.json()["unknown_keep"],
        ci.run("artifact ../v1").stdout.trim()
    );
    assert!(unknown.stderr.says("retires no old version"), "{unknown:?}");
}

#[test]
fn a_release_keeps_the_citations_of_its_first_run() {
    let ci = Pipeline::against("a");
    let evaluation = ci.group.dir.path().join("eval.txt");
    let link = "https://ci.example/41";
    let renewal = format!("{RENEW} {}", ci.build(1));

    for request in [FIRST, &renewal] {
        let cited = format!("{request} --cite ../eval.txt={link}");
        let rerun = || ci.run(&format!("propose {cited} --remote --json")).exits(0);
        fs::write(&evaluation, "First run").unwrap();
        let id = ci.ask(&cited, "waiting");
        assert_eq!(rerun().json().get("lacks_citations"), None);

        fs::write(&evaluation, "Second run").unwrap();
        let told = rerun();
        assert_eq!(told.json()["proposal_id"], id);
        assert!(told.stderr.says("--cite are not added"), "{told:?}");
        ci.vote(&id, "approve");
        assert_eq!(ci.ask(&cited, "approved"), id);
        assert_eq!(ci.ask(request, "approved"), id);

        let sha256 = althing::Digest::of(b"First run");
        assert_eq!(
            ci.show(&id)["parameters"]["citations"],
            json!([{"name": "eval.txt", "link": link, "sha256": sha256}])
        );
    }

    let file = json!({"name": "a", "link": link.repeat(1_000), "sha256": "0".repeat(64)});
    let action = json!({"authorize-model": {"subject": "urn:model:fraud"}});
    let request = json!({"title": "Long", "action": action, "citations": [file]});
    assert_eq!(ci.post(&request).status, 400);
}
