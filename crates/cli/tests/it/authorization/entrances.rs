//! Everything that answers whether a model or agent may act, and how to read its answer.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};
use std::{env, fs};

use althing::authorization::{PinnedHeads, Question};
use althing::ledger::clock::system_time;
use althing::{Context, GrantKind, Ledger, Seconds, Subject, SubjectName};
use althing_hosting::Node;
use serde_json::Value;

use super::Machine;
use crate::harness::ran;
use crate::server::Server;
use Outcome::{Allowed, Denied, Unavailable};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Allowed,
    Denied,
    Unavailable,
}

impl Outcome {
    pub(super) fn of(is_allowed: Option<bool>) -> Self {
        match is_allowed {
            Some(true) => Allowed,
            Some(false) => Denied,
            None => Unavailable,
        }
    }
}

/// A subject, and what every entrance has to say of it.
#[derive(Clone)]
pub(super) struct Case {
    pub(super) kind: GrantKind,
    pub(super) name: String,
    pub(super) expected: Outcome,
}

impl Case {
    fn bare_name(&self) -> SubjectName {
        self.name.parse().unwrap()
    }

    fn subject(&self) -> Subject {
        self.bare_name().subject(self.kind)
    }

    fn is_model(&self) -> bool {
        self.kind == GrantKind::Model
    }

    /// Processes are costly, so a command that takes both kinds gets each cause only once.
    fn has_model_twin(&self) -> bool {
        self.name.ends_with("-agent")
    }
}

/// Puts cases to the entrances of one machine.
pub(super) struct Entrances<'a> {
    pub(super) situation: &'a str,
    pub(super) machine: &'a Machine,
    pub(super) cases: &'a [Case],
    /// The operator's limit, for the entrances and not for a server that they ask.
    pub(super) max_staleness: Option<Seconds>,
}

impl Entrances<'_> {
    /// `ask` returns `None` for a subject that the entrance does not take.
    #[track_caller]
    fn expect(&self, entrance: &str, ask: impl Fn(&Case) -> Option<Outcome>) {
        for case in self.cases {
            let found = ask(case).unwrap_or(case.expected);
            let Self { situation, .. } = self;
            assert_eq!(
                found, case.expected,
                "{situation}: {entrance}: {}",
                case.name
            );
        }
    }

    fn configure(&self, command: &mut Command, server: Option<&Server>) {
        let limit = self.max_staleness.map(|limit| format!("{}s", limit.get()));
        command
            .env("ALTHING_STATE", self.machine.0.path("state"))
            .envs(limit.map(|limit| ("ALTHING_MAX_STALENESS", limit)))
            .envs(server.map(|server| ("ALTHING_URL", &server.url)));
    }

    fn command(&self, line: &str, server: Option<&Server>) -> Command {
        let mut command = self.machine.0.command(line);
        self.configure(&mut command, server);
        command
    }

    fn exit(&self, line: &str, server: Option<&Server>) -> Outcome {
        let ran = ran(line, self.command(line, server).output().unwrap());
        match ran.code {
            0 => Allowed,
            3 => Denied,
            1 | 12 => Unavailable,
            _ => panic!("{}: {ran:?}", self.situation),
        }
    }

    /// `check`, `run` and `mcp`, on the machine's ledger or as clients of a server.
    pub(super) fn commands(&self, server: Option<&Server>) {
        let place = server.map_or("", |_| " with ALTHING_URL");
        self.expect(&format!("check{place}"), |case| {
            (!case.has_model_twin()).then(|| self.exit(&format!("check {}", case.name), server))
        });
        self.expect(&format!("run{place}"), |case| {
            let line = format!("run {} -- /bin/sh -c :", case.name);
            (!case.has_model_twin()).then(|| self.exit(&line, server))
        });
        self.expect(&format!("mcp{place}"), |case| {
            (!case.is_model()).then(|| self.tool_call(case, server))
        });
    }

    /// With `cat` as the MCP server, a call that is forwarded comes back unchanged.
    fn tool_call(&self, case: &Case, server: Option<&Server>) -> Outcome {
        const CALL: &str = r#"{"id":1,"method":"tools/call","params":{"name":"search"}}"#;
        let mut command = self.command(&format!("mcp {} -- /bin/cat", case.name), server);
        let mut session = command.stdin(Stdio::piped()).spawn().unwrap();
        // After a rollback, the wrapper exits before it reads anything.
        let _ = writeln!(session.stdin.as_mut().unwrap(), "{CALL}");
        let mut response = String::new();
        let mut output = BufReader::new(session.stdout.as_mut().unwrap());
        output.read_line(&mut response).unwrap();
        session.wait().unwrap();

        match response.trim_end() {
            CALL => Allowed,
            text if text.is_empty() || text.contains("could not check") => Unavailable,
            text => {
                assert!(!text.contains("could not"), "{}: {text}", self.situation);
                Denied
            }
        }
    }

    /// Commands that report an answer, and enforce nothing.
    pub(super) fn reports(&self) {
        self.expect("check --why", |case| {
            Some(self.exit(&format!("check {} --why", case.name), None))
        });
        let place = &self.machine.0;
        let log = place.path(place.file("log", "{\"score\":1}\n"));
        self.expect("record", |case| {
            let line = format!("record {} --subject {}", record_kind(case), case.subject());
            let mut command = self.command(&line, None);
            let recorded = command.stdin(fs::File::open(&log).unwrap()).output();
            ran(&line, recorded.unwrap()).exits(0);
            Some(self.last_record(case))
        });
    }

    fn last_record(&self, case: &Case) -> Outcome {
        let log = "records/ledger/00000000000000000001.jsonl";
        let records = fs::read_to_string(self.machine.dir().join(log)).unwrap();
        let kind = format!("\"{}\"", record_kind(case));
        let line = records.lines().rfind(|line| line.contains(&kind)).unwrap();
        let record = &serde_json::from_str::<Value>(line).unwrap()["data"];
        assert_eq!(record["subject"], case.subject().as_str());
        assert!(record["judgement"]["entry"].as_u64().unwrap() <= self.machine.view().head.seq);

        if record["judgement"]["reason"] == "granted" {
            Allowed
        } else if line.contains("unavailable") {
            Unavailable
        } else {
            Denied
        }
    }

    pub(super) fn library(&self) {
        let pins = || PinnedHeads::new(self.machine.0.path("state"));
        let context = Context::default();
        let ledger = Ledger::open(self.machine.dir()).unwrap();
        ledger.set_max_staleness(self.max_staleness);
        // Ignoring the error must not be a way around the pinned head.
        let is_pinned = ledger.pin(&pins()).is_ok();

        self.expect("Ledger::authorize", |case| {
            let subject = case.subject();
            let question = Question::new(case.kind, &subject, &context).with_delegations();
            let answer = ledger.authorize(question).ok();
            Some(Outcome::of(answer.map(|answer| answer.is_allowed())))
        });
        self.expect("Ledger::check", |case| {
            let verdict = ledger.check(case.kind, &case.subject(), &context).ok();
            let outcome = Outcome::of(verdict.map(|verdict| verdict.is_allowed()));
            case.is_model().then_some(outcome)
        });

        // This node has no state directory, so it can't know of a rollback.
        if is_pinned {
            let builder = Node::builder(self.machine.dir())
                .pinned_heads(None)
                .max_staleness(self.max_staleness);
            let node = builder.open().unwrap();
            self.expect("Node::authorize", |case| {
                let answer = node.authorize(&case.bare_name(), &context).ok();
                Some(Outcome::of(answer.map(|answer| answer.is_allowed())))
            });
        }
    }

    pub(super) fn routes(&self, server: &Server) {
        let get = |route: &str, case: &Case| server.get(&format!("{route}subject={}", case.name));
        let whole = |case: &Case| format!("kind={}&delegations=true&", case.kind);
        let checked = |(status, body): (u16, String)| {
            let allowed = serde_json::from_str::<Value>(&body).unwrap()["allowed"].as_bool();
            assert_eq!(status, allowed.map_or(503, |_| 200), "{body}");
            Some(Outcome::of(allowed))
        };
        let gated = |response| match response {
            (200, _) => Some(Allowed),
            (403, _) => Some(Denied),
            (503, _) => Some(Unavailable),
            other => panic!("{other:?}"),
        };

        let now = format!("/v1/check?at={}&", system_time());
        for route in ["/v1/check?", "/v1/why?", &now] {
            self.expect(route, |case| checked(get(route, case)));
        }
        self.expect("/v1/check with a kind", |case| {
            checked(get(&format!("/v1/check?{}", whole(case)), case))
        });
        self.expect("/v1/gate", |case| gated(get("/v1/gate?", case)));
        self.expect("/v1/gate with a kind", |case| {
            gated(get(&format!("/v1/gate?{}", whole(case)), case))
        });

        self.expect("/v1/records", |case| {
            let (kind, subject) = (record_kind(case), case.subject());
            let route = format!("POST /v1/records/{kind}?subject={subject}");
            let answer = server.ask(&route, None, "{\"score\":1}");
            let status = answer.status;
            let body = answer.text();
            assert_eq!(status, 200, "{body}");
            Some(self.last_record(case))
        });
    }

    pub(super) fn page(&self, server: &Server) {
        self.expect("page", |case| {
            let path = format!("/authorizations?context=&kind=model&subject={}", case.name);
            case.is_model().then(|| shown(&server.get(&path).1))
        });
    }

    /// The Python package, and LiteLLM if `ALTHING_LITELLM_PYTHON` names an interpreter that has it. Returns what was
    /// logged.
    pub(super) fn python(&self, server: &Server, includes_litellm: bool) -> String {
        let key = |case: &Case| format!("{}:{}", case.kind, case.name);
        let litellm = env::var("ALTHING_LITELLM_PYTHON").ok();
        let litellm = litellm.filter(|_| includes_litellm);
        let mut python = Command::new(litellm.as_deref().unwrap_or("python3"));
        python
            .args(["-c", include_str!("entrances.py")])
            .args(self.cases.iter().map(key))
            .env(
                "PYTHONPATH",
                concat!(env!("CARGO_MANIFEST_DIR"), "/../python"),
            )
            .env_remove("ALTHING_TOKEN")
            .env_remove("ALTHING_MAX_STALENESS")
            .env("LITELLM_LOCAL_MODEL_COST_MAP", "True")
            .envs(litellm.iter().map(|_| ("WITH_LITELLM", "1")));
        self.configure(&mut python, Some(server));

        let ran = ran(self.situation, python.output().unwrap()).exits(0);
        let found: BTreeMap<String, BTreeMap<String, Option<bool>>> =
            serde_json::from_value(ran.json()).unwrap();
        assert_eq!(found["allowed"].len(), self.cases.len());
        for (entrance, outcomes) in found {
            self.expect(&format!("Python's {entrance}"), |case| {
                outcomes.get(&key(case)).copied().map(Outcome::of)
            });
        }
        ran.stderr
    }

    /// Whether each client of a server passes on a warning with its yes for `plain`.
    pub(super) fn warnings(&self, server: &Server) -> [bool; 4] {
        let says = |line: &str, phrase: &str| {
            let output = self.command(line, Some(server)).output().unwrap();
            ran(line, output).exits(0).stderr.contains(phrase)
        };
        let gate = server.ask("GET /v1/gate?subject=plain", None, "");
        [
            server.check("plain")["warning"].is_string(),
            gate.header("x-althing-warning").is_some(),
            says("check plain", "may be missing"),
            says("run plain -- /bin/sh -c :", "may be missing"),
        ]
    }
}

const fn record_kind(case: &Case) -> &'static str {
    match case.kind {
        GrantKind::Model => "prediction",
        _ => "action",
    }
}

fn shown(page: &str) -> Outcome {
    let page = scraper::Html::parse_document(page);
    let selector = scraper::Selector::parse("#answer").unwrap();
    let answer = page.select(&selector).next().unwrap();
    let reason = answer.attr("data-reason").unwrap();
    // Error codes have a dot, and reasons don't.
    Outcome::of((!reason.contains('.')).then_some(reason == "granted"))
}
