//! Every cause of a denial, at every entrance, in every role and situation of `docs/reference/authorization.md`.

use std::fs;
use std::io::Write as _;

use althing::authorization::{Fault, Installation};
use althing::internal::side_files::LEASES;
use althing::ledger::clock::system_time;
use althing::{GrantKind, Seconds, SubjectName, Timestamp};

use super::entrances::Outcome::{self, Allowed, Denied, Unavailable};
use super::entrances::{Case, Entrances};
use super::{DEAD_HOST, LEDGER, Machine, NO_QUORUM};
use crate::harness::Place;
use crate::harness::follow_unchecked;
use crate::server::Server;
use crate::support::http::{mock, response_with};
use crate::support::is_full_sweep;
use crate::support::waiting::wait_until;

/// The models of [`Machine::host`], whose answers depend on the situation, and their outcomes in the same order.
const MODELS: [&str; 4] = ["plain", "fresh", "pending", "revoked"];
const CURRENT: &[Outcome] = &[Allowed, Allowed, Allowed, Denied];
const IN_CLUSTER: &[Outcome] = &[Allowed, Allowed, Denied, Denied];
const AGING: &[Outcome] = &[Allowed, Unavailable, Denied, Denied];
const HALTED: &[Outcome] = &[Unavailable, Unavailable, Denied, Denied];

/// Agents that fare like the first two of those models.
const AGENTS: [&str; 2] = ["delegate", "fresh-agent"];

/// The causes that deny in every situation. Each is the name of a model and, with `-agent`, of an agent. The last
/// column is the cause that the server has to state, so that no case passes by accident.
const CAUSES: [(&str, &str); 8] = [
    ("stranger", "no-grant"),
    ("ended", "revoked"),
    ("expired", "expired"),
    ("early", "not-yet-valid"),
    ("elsewhere", "out-of-scope"),
    ("frozen", "frozen"),
    ("blocked", "blocked"),
    ("dropped", "dropped"),
];

/// The causes that only an agent with a delegation can have.
const DELEGATES: [(&str, &str); 5] = [
    ("revoked-delegate", "revoked"),
    ("delegate-of-ended", "parent-not-live"),
    ("delegate-of-frozen", "parent-not-live"),
    ("delegate-of-blocked", "blocked"),
    ("delegate-of-dropped", "dropped"),
];

/// A cause that only a member's machine without its host can have.
const PENDING_STOP: (&str, &str) = ("stopped", "pending");

/// The situations that are tried outside a full sweep. The first has every cause, at every entrance.
const SAMPLE: [&str; 5] = [
    "unreachable",
    "past --max-staleness",
    "a cluster's replica",
    "fork",
    "restored host",
];

/// The model and the agent that are named after a cause.
fn subjects(cause: &str) -> [(GrantKind, String); 2] {
    [
        (GrantKind::Model, cause.to_owned()),
        (GrantKind::Agent, format!("{cause}-agent")),
    ]
}

/// Passes a proposal, and returns its id.
fn pass(host: &Machine, action: &str, at: Timestamp) -> String {
    let line = format!("propose {action} --title Test --approve --as bea --json --now {at}");
    let proposed = host.ok(&line).json();
    let id = proposed["proposal_id"].as_str().unwrap();
    if proposed["status"] != "passed" {
        host.ok(&format!("vote {id} approve --as ada --now {at}"));
    }
    id.to_owned()
}

/// Makes the group's decisions for all causes.
fn decide_causes(host: &Machine, at: Timestamp) {
    let lead = pass(host, "authorize-agent lead", at);
    pass(host, "authorize-agent fresh-agent --fresh-within 30m", at);
    for delegate in ["delegate", "revoked-delegate"] {
        pass(host, &format!("delegation {delegate} --parent {lead}"), at);
    }
    pass(host, "revoke-agent revoked-delegate", at);

    let later = at.saturating_add(Seconds::days(30));
    for (cause, terms) in [
        ("ended", ""),
        ("expired", "--duration 1m"),
        ("early", &format!("--not-before {later}")),
        ("elsewhere", "--scope environment=prod"),
        ("frozen", ""),
        ("blocked", ""),
        ("dropped", ""),
        ("stopped", ""),
    ] {
        for (kind, name) in subjects(cause) {
            let grant = pass(host, &format!("authorize-{kind} {name} {terms}"), at);
            let delegate = format!("delegate-of-{cause}");
            if kind == GrantKind::Agent && DELEGATES.iter().any(|(it, _)| *it == delegate) {
                pass(host, &format!("delegation {delegate} --parent {grant}"), at);
            }
        }
    }
    for (kind, name) in subjects("ended") {
        pass(host, &format!("revoke-{kind} {name}"), at);
    }
    for (_, name) in subjects("frozen") {
        pass(host, &format!("emergency-freeze {name}"), at);
    }
}

struct Row {
    situation: &'static str,
    machine: Machine,
    expected: &'static [Outcome],
    /// Further subjects that are denied, each with its cause.
    denials: Vec<(Case, &'static str)>,
    /// Clients only pass on what their server says, so one row for each role and outcome is enough for them.
    has_clients: bool,
    is_ready: bool,
    is_overridden: bool,
    max_staleness: Option<Seconds>,
}

fn row(situation: &'static str, machine: Machine, expected: &'static [Outcome]) -> Row {
    Row {
        situation,
        machine,
        expected,
        denials: Vec::new(),
        has_clients: false,
        is_ready: expected[0] != Unavailable,
        is_overridden: false,
        max_staleness: None,
    }
}

impl Row {
    fn not_ready(mut self) -> Self {
        self.is_ready = false;
        self
    }

    fn limited(mut self) -> Self {
        self.max_staleness = Some(Seconds::HOUR);
        self
    }

    fn with_clients(mut self) -> Self {
        self.has_clients = true;
        self
    }

    fn overridden(mut self) -> Self {
        self.machine.ok("override --for 1h --reason Test");
        self.is_ready = true;
        self.is_overridden = true;
        self
    }

    fn denying(&mut self, kind: GrantKind, name: String, cause: &'static str) {
        let case = Case {
            kind,
            name,
            expected: Denied,
        };
        self.denials.push((case, cause));
    }

    /// Makes this the row of a role. `lost` is the ledger of a former host, with the revocations that were dropped.
    fn with_every_cause(mut self, lost: &Machine) -> Self {
        let local = Installation::at(self.machine.dir());
        let kept = local.keep_dropped(&lost.view().state, &self.machine.view().state);
        kept.unwrap();
        for (kind, name) in subjects("blocked") {
            let subject = name.parse::<SubjectName>().unwrap().subject(kind);
            local.block(&subject, "ada", "Test", system_time()).unwrap();
        }

        for (name, cause) in CAUSES {
            for (kind, name) in subjects(name) {
                self.denying(kind, name, cause);
            }
        }
        for (name, cause) in DELEGATES {
            self.denying(GrantKind::Agent, name.to_owned(), cause);
        }
        self.with_clients()
    }

    fn with_pending_stop(mut self) -> Self {
        let (name, cause) = PENDING_STOP;
        for (kind, name) in subjects(name) {
            for member in ["bea", "ada"] {
                // The exit code depends on the count so far. The server's stated cause shows that the stop is complete.
                let line = format!("stop {name} --revoke --reason Test --as {member}");
                self.machine.run(&line);
            }
            self.denying(kind, name, cause);
        }
        self
    }

    /// The cases whose outcome depends on the situation.
    fn cases(&self, expected: &[Outcome]) -> Vec<Case> {
        let of_kind = |kind, names: &[&str]| {
            let case = |(name, expected): (&&str, &Outcome)| Case {
                kind,
                name: (*name).to_owned(),
                expected: *expected,
            };
            Vec::from_iter(names.iter().zip(expected).map(case))
        };
        let mut cases = of_kind(GrantKind::Model, &MODELS);
        if self.has_clients {
            cases.extend(of_kind(GrantKind::Agent, &AGENTS));
        }
        cases
    }

    fn verify(&self) {
        // A replica that is cut off starts no first model, so these machines have run one before.
        fs::create_dir_all(LEASES.path(&self.machine.dir())).unwrap();
        let mut cases = self.cases(self.expected);
        let situational = cases.len();
        cases.extend(self.denials.iter().map(|(case, _)| case.clone()));
        let entrances = Entrances {
            situation: self.situation,
            machine: &self.machine,
            cases: &cases,
            max_staleness: self.max_staleness,
        };
        entrances.commands(None);
        entrances.library();
        let reports = Entrances {
            cases: &cases[..situational],
            ..entrances
        };
        reports.reports();

        let limit = self.max_staleness.map(Seconds::get);
        let limit = limit.map_or(String::new(), |limit| format!("--max-staleness {limit}s"));
        let server = self.machine.serve(&format!("--state state {limit}"));
        if self.is_ready {
            wait_until(self.situation, || server.get("/readyz").0 == 200);
        } else {
            assert_eq!(server.get("/readyz").0, 503, "{}", self.situation);
        }
        for (Case { name, .. }, cause) in &self.denials {
            let (_, body) = server.get(&format!("/v1/check?subject={name}"));
            let answer: serde_json::Value = serde_json::from_str(&body).unwrap();
            let stated = answer["local_denial"]
                .as_str()
                .or(answer["reason"].as_str());
            assert_eq!(stated, Some(*cause), "{}: {body}", self.situation);
        }

        let clients = Entrances {
            max_staleness: None,
            ..entrances
        };
        clients.routes(&server);
        reports.page(&server);
        if self.has_clients {
            self.verify_clients(&clients, &server);
        }
    }

    fn verify_clients(&self, clients: &Entrances<'_>, server: &Server) {
        clients.commands(Some(server));
        let is_role = !self.denials.is_empty();
        let log = clients.python(server, is_role);

        // A cluster's mock signs only once, so whether it warns depends on the time.
        if [CURRENT, AGING].contains(&self.expected) {
            let is_cut_off = self.expected == AGING;
            let warnings = (clients.warnings(server), log.contains("may be missing"));
            assert_eq!(
                warnings,
                ([is_cut_off; 4], is_cut_off),
                "{}",
                self.situation
            );
        }

        let is_stale = self.expected == AGING && !self.is_overridden;
        let expected = if is_stale { HALTED } else { self.expected };
        let strict = Entrances {
            situation: &format!("{}, with a client's own limit", self.situation),
            cases: &self.cases(&expected[..1]),
            max_staleness: Some(Seconds::HOUR),
            ..*clients
        };
        strict.commands(Some(server));
        strict.python(server, is_stale);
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

fn responding(status: u16, kind: &str, body: &str) -> String {
    let response = response_with(status, &format!("content-type: {kind}\r\n"), body);
    mock(move |_, client| drop(client.write_all(&response)))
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
    follow_unchecked(&machine.dir(), DEAD_HOST.as_str());
    machine
}

#[test]
fn every_entrance_gives_the_same_answer_for_every_cause_in_every_situation() {
    let host = Machine::host_with(decide_causes);
    let lost = host.twin();
    for (kind, name) in subjects("dropped") {
        pass(
            &lost,
            &format!("revoke-{kind} {name}"),
            host.view().state.now,
        );
    }
    let live = host.twin();
    let live_server = live.serve("");
    wait_until("the deadline is recorded", || {
        live.view().head != host.view().head
    });
    let error_page = responding(200, "text/html", "<h1>Maintenance</h1>");
    let refusing = responding(
        401,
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
    let member = host.twin();
    follow_unchecked(&member.dir(), DEAD_HOST.as_str());

    let rows = [
        row("host", host.twin(), CURRENT)
            .limited()
            .with_every_cause(&lost),
        row(
            "following",
            host.replica(&live_server.url).after("status"),
            CURRENT,
        )
        .limited()
        .with_every_cause(&lost),
        row("unreachable", member, AGING)
            .with_every_cause(&lost)
            .with_pending_stop(),
        row("past --max-staleness", cut_off(), HALTED).limited(),
        row("error page", host.replica(&error_page), AGING),
        row("login refused", host.replica(&refusing), AGING).not_ready(),
        row("imported", copied(format!("import {original}")), AGING).with_every_cause(&lost),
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
        .limited()
        .with_every_cause(&lost),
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
        row("fork", faulty(Fault::Fork), HALTED).with_clients(),
        row("removed", removed_member(&host), HALTED),
        // The command line reports a rollback even for a subject without a grant.
        row("restored replica", restored(cut_off()), &[Unavailable; 2]),
        row("restored host", restored(host.twin()), &[Unavailable; 3]),
        row(
            "host behind",
            host.twin().with_fault(Fault::HostBehind),
            &[Unavailable, Unavailable, Unavailable, Denied],
        ),
        row("override", faulty(Fault::Fork), AGING)
            .overridden()
            .with_every_cause(&lost),
        row("override of an outage", cut_off(), AGING)
            .overridden()
            .with_clients(),
    ];
    for situation in SAMPLE {
        assert!(rows.iter().any(|row| row.situation == situation));
    }
    std::thread::scope(|scope| {
        for row in rows {
            if is_full_sweep() || SAMPLE.contains(&row.situation) {
                scope.spawn(move || row.verify());
            }
        }
    });
}
