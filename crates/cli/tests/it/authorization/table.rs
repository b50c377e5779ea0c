//! Every interface against every situation in `docs/reference/authorization.md`.

#![allow(deprecated, reason = "these tests follow a host without joining it")]

use std::fs;

use althing::authorization::{Fault, Installation, PinnedHeads, Question};
use althing::ledger::clock::system_time;
use althing::side_files::LEASES;
use althing::testing::actions;
use althing::values::time::Seconds;
use althing::{Context, GrantKind, Ledger};
use serde_json::Value;

use super::{DEAD_HOST, LEDGER, Machine, NO_QUORUM, fake_host, wait_until};
use crate::harness::{Place, ran};
use Outcome::{Allowed, Denied, Unavailable};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Allowed,
    Denied,
    Unavailable,
}

impl Outcome {
    pub(super) fn of(is_allowed: Option<bool>) -> Self {
        is_allowed.map_or(
            Unavailable,
            |is_allowed| if is_allowed { Allowed } else { Denied },
        )
    }
}

/// The models of [`Machine::host`], and their outcomes in the same order.
const MODELS: [&str; 4] = ["plain", "fresh", "pending", "revoked"];
const CURRENT: &[Outcome] = &[Allowed, Allowed, Allowed, Denied];
const IN_CLUSTER: &[Outcome] = &[Allowed, Allowed, Denied, Denied];
const AGING: &[Outcome] = &[Allowed, Unavailable, Denied, Denied];
const HALTED: &[Outcome] = &[Unavailable, Unavailable, Denied, Denied];

struct Row {
    situation: &'static str,
    machine: Machine,
    expected: &'static [Outcome],
    is_ready: bool,
    max_staleness: Option<Seconds>,
}

fn row(situation: &'static str, machine: Machine, expected: &'static [Outcome]) -> Row {
    Row {
        situation,
        machine,
        expected,
        is_ready: expected[0] != Unavailable,
        max_staleness: None,
    }
}

impl Row {
    fn not_ready(self) -> Self {
        Self {
            is_ready: false,
            ..self
        }
    }

    fn limited(self) -> Self {
        Self {
            max_staleness: Some(Seconds::HOUR),
            ..self
        }
    }

    fn options(&self) -> String {
        let limit = self
            .max_staleness
            .map(|limit| format!("--max-staleness {}s", limit.get()));
        format!("--state state {}", limit.unwrap_or_default())
    }

    #[track_caller]
    fn expect(&self, interface: &str, ask: impl Fn(&str) -> Outcome) {
        let found: Vec<Outcome> = MODELS[..self.expected.len()]
            .iter()
            .map(|model| ask(model))
            .collect();
        assert_eq!(found, self.expected, "{}: {interface}", self.situation);
    }

    fn command_line(&self) {
        // A replica that is cut off starts no first model, so these machines have run one before.
        fs::create_dir_all(LEASES.path(&self.machine.dir())).unwrap();

        let options = self.options();
        for (command, rest) in [
            ("check", ""),
            ("check --why", ""),
            ("run", "-- /bin/sh -c :"),
        ] {
            self.expect(command, |model| {
                match self
                    .machine
                    .run(&format!("{command} {model} --kind model {options} {rest}"))
                    .code
                {
                    0 => Allowed,
                    3 => Denied,
                    1 | 12 => Unavailable,
                    other => panic!("{}: exit code {other}", self.situation),
                }
            });
        }
        let place = &self.machine.0;
        let log = place.path(place.file("log", "{\"score\":1}\n"));
        self.expect("record", |model| {
            let line = format!("record prediction --subject urn:model:{model} {options}");
            ran(
                &line,
                place
                    .command(&line)
                    .stdin(fs::File::open(&log).unwrap())
                    .output()
                    .unwrap(),
            )
            .exits(0);
            self.last_record(model)
        });
    }

    fn last_record(&self, model: &str) -> Outcome {
        let records = fs::read_to_string(
            self.machine
                .dir()
                .join("records/ledger/00000000000000000001.jsonl"),
        )
        .unwrap();
        let line = records
            .lines()
            .rfind(|line| line.contains("\"prediction\""))
            .unwrap();
        let record = &serde_json::from_str::<Value>(line).unwrap()["data"];
        assert_eq!(record["subject"], actions::model(model).as_str());
        assert!(record["judgement"]["entry"].as_u64().unwrap() <= self.machine.view().head.seq);
        match (
            record["judgement"]["reason"] == "granted",
            line.contains("unavailable"),
        ) {
            (true, _) => Allowed,
            (false, true) => Unavailable,
            (false, false) => Denied,
        }
    }

    fn library(&self) {
        let ledger = Ledger::open(self.machine.dir()).unwrap();
        ledger.set_max_staleness(self.max_staleness);
        // Ignoring the error must not be a way around the pinned head.
        let _ = ledger.pin(&PinnedHeads::new(self.machine.0.path("state")));
        let context = Context::default();
        self.expect("Ledger::authorize", |model| {
            let answer = ledger.authorize(Question::new(
                GrantKind::Model,
                &actions::model(model),
                &context,
            ));
            Outcome::of(answer.ok().map(|answer| answer.is_allowed()))
        });
        self.expect("Ledger::check", |model| {
            let verdict = ledger.check(GrantKind::Model, &actions::model(model), &context);
            Outcome::of(verdict.ok().map(|verdict| verdict.is_allowed()))
        });
    }

    fn server(&self) {
        let server = self.machine.serve(&self.options());
        if self.is_ready {
            wait_until(self.situation, || server.get("/readyz").0 == 200);
        } else {
            assert_eq!(server.get("/readyz").0, 503, "{}", self.situation);
        }
        let get =
            |route: &str, model: &str| server.get(&format!("{route}kind=model&subject={model}"));
        for route in [
            "/v1/check?",
            "/v1/why?",
            &format!("/v1/check?at={}&", system_time()),
        ] {
            self.expect(route, |model| {
                let (status, body) = get(route, model);
                let allowed = serde_json::from_str::<Value>(&body).unwrap()["allowed"].as_bool();
                assert_eq!(status, allowed.map_or(503, |_| 200), "{body}");
                Outcome::of(allowed)
            });
        }
        self.expect("/v1/gate", |model| match get("/v1/gate?", model) {
            (200, _) => Allowed,
            (403, _) => Denied,
            (503, _) => Unavailable,
            other => panic!("{other:?}"),
        });
        self.expect("page", |model| {
            let (_, page) = get("/authorizations?context=&", model);
            let page = scraper::Html::parse_document(&page);
            let answer = page
                .select(&scraper::Selector::parse("#answer").unwrap())
                .next();
            let reason = answer.unwrap().attr("data-reason").unwrap();
            // Error codes have a dot, and reasons don't.
            Outcome::of((!reason.contains('.')).then_some(reason == "granted"))
        });
        self.expect("/v1/records", |model| {
            let route = format!("POST /v1/records/prediction?subject=urn:model:{model}");
            let (status, body) = server.request(&route, None, "{\"score\":1}");
            assert_eq!(status, 200, "{body}");
            self.last_record(model)
        });
    }
}

/// The member whom the ledger names as its host has a server of its own, and signs as a host would.
#[test]
fn a_replica_of_a_cluster_no_longer_takes_the_former_hosts_word() {
    let host = Machine::host();
    let attested = host.attested(&["ada", "bea"]);
    let server = host.serve("");
    wait_until("the deadline is recorded", || {
        host.view().tree_head() != *attested.head()
    });
    let replica = host.replica(&server.url).with_checkpoint(&attested);
    let trouble = replica.ok("status --json").json()["trouble"].to_string();
    assert!(trouble.contains("has not attested"), "{trouble}");
    assert_eq!(
        althing_hosting::known_checkpoint(&replica.dir()),
        Some(attested)
    );
}

fn responding(status: &str, kind: &str, body: &str) -> String {
    let length = body.len();
    fake_host(format!(
        "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-type: {kind}\r\ncontent-length: {length}\r\n\r\n{body}"
    ))
}

/// A replica that has read up to its own member's removal.
fn removed_member(host: &Machine) -> Machine {
    let machine = host.twin();
    let now = machine.view().state.now;
    let proposed = machine
        .ok(&format!(
            "propose remove-node cid --title Test --approve --as ada --json --now {now}"
        ))
        .json();
    let id = proposed["proposal_id"].as_str().unwrap();
    machine.ok(&format!("vote {id} approve --as bea --now {now}"));
    let keys = machine.0.path(".local/share/althing/keys");
    for dir in [keys.join("machines"), keys] {
        for file in fs::read_dir(dir).unwrap().map(Result::unwrap) {
            if file.path().is_file() && !file.file_name().to_string_lossy().starts_with("cid") {
                fs::remove_file(file.path()).unwrap();
            }
        }
    }
    althing_hosting::set_followed_host(&machine.dir(), Some(DEAD_HOST.as_str())).unwrap();
    machine
}

#[test]
fn every_interface_gives_the_same_answer_in_every_situation() {
    let host = Machine::host();
    let live = host.twin();
    let live_server = live.serve("");
    wait_until("the deadline is recorded", || {
        live.view().head != host.view().head
    });
    let error_page = responding("200 OK", "text/html", "<h1>Maintenance</h1>");
    let refusing = responding(
        "401 Unauthorized",
        "application/problem+json",
        r#"{"status":401,"code":"access.token-missing","detail":"no"}"#,
    );

    let cut_off = || host.replica(&DEAD_HOST);
    let faulty = |fault| cut_off().with_fault(fault);
    let original = host.dir().display().to_string();
    let copied = |line: String| Machine(Place::empty()).after(&line);
    let cluster_node = || cut_off().with_node(NO_QUORUM);
    let (by_quorum, by_minority) = (
        host.attested(&["ada", "bea"]),
        host.attested(&["ada", "cid"]),
    );
    // What a node of 71ecadd leaves.
    let marked = cluster_node();
    Installation::at(marked.dir())
        .confirm_quorum(system_time())
        .unwrap();
    let restored = |machine: Machine| {
        machine.after(&format!(
            "verify --state state --ledger {}",
            live.dir().display()
        ))
    };
    let overridden = || faulty(Fault::Fork).after("override --for 1h --reason Test");

    let rows = [
        row("host", host.twin(), CURRENT).limited(),
        row(
            "following",
            host.replica(&live_server.url).after("status"),
            CURRENT,
        )
        .limited(),
        row("unreachable", cut_off(), AGING),
        row("past --max-staleness", cut_off(), HALTED).limited(),
        row("error page", host.replica(&error_page), AGING),
        row("login refused", host.replica(&refusing), AGING).not_ready(),
        row("imported", copied(format!("import {original}")), AGING),
        row(
            "exported",
            copied(format!(
                "export --format segments {LEDGER} --ledger {original}"
            )),
            AGING,
        ),
        row(
            "repaired",
            copied(format!("repair --out {LEDGER} --ledger {original}")),
            AGING,
        ),
        row(
            "quorum",
            cluster_node().with_checkpoint(&by_quorum),
            IN_CLUSTER,
        )
        .limited(),
        row("quorum, as released", marked, IN_CLUSTER).limited(),
        row(
            "a cluster's replica",
            cut_off().with_checkpoint(&by_quorum),
            IN_CLUSTER,
        )
        .limited(),
        row(
            "a cluster's replica, without a quorum",
            cut_off().with_checkpoint(&by_minority),
            AGING,
        ),
        row("no quorum", cluster_node(), AGING),
        row("no quorum, past --max-staleness", cluster_node(), HALTED).limited(),
        row("can't store", faulty(Fault::CannotStore), HALTED),
        row("can't understand", faulty(Fault::UpgradeRequired), HALTED),
        row("fork", faulty(Fault::Fork), HALTED),
        row("removed", removed_member(&host), HALTED),
        // The command line reports a rollback even for a subject without a grant.
        row("restored replica", restored(cut_off()), &[Unavailable; 2]),
        row("restored host", restored(host.twin()), &[Unavailable; 3]),
        row(
            "host behind",
            host.twin().with_fault(Fault::HostBehind),
            &[Unavailable, Unavailable, Unavailable, Denied],
        ),
        row("override", overridden(), AGING),
        row(
            "block",
            overridden().after("block plain").after("block fresh"),
            &[Denied; 4],
        ),
    ];
    std::thread::scope(|scope| {
        for row in rows {
            scope.spawn(move || {
                row.command_line();
                row.library();
                row.server();
            });
        }
    });
}
