//! Where a wrapper gets decisions and leaves evidence: a local ledger, or the server in `ALTHING_URL`.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};
use uuid::Uuid;
use zeroize::Zeroizing;

use super::denied_starts;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::session::CliSession;
use crate::style::escaped;
use althing::authorization::Question;
use althing::ledger::clock::system_time;
use althing::records::{EventKind, LogForm, RecordEvent, RecordKind};
use althing::rules::grants::CheckReason;
use althing::{
    Context, DenialLog, Digest, GrantId, GrantKind, Ledger, Records, Subject, Timestamp,
};
use althing_hosting::{Follower, ServiceClient};
use althing_views::answer::AnswerView;

/// The fields of a check's JSON form that wrappers need.
#[derive(Deserialize)]
pub struct Decision {
    pub allowed: bool,
    pub sentence: String,
    pub grant: Option<GrantId>,
    pub obligations: BTreeMap<String, u64>,
    pub outside: BTreeSet<String>,
    kind: GrantKind,
    subject: Subject,
    reason: CheckReason,
    local_denial: Option<String>,
    at: Timestamp,
}

impl Decision {
    fn read(answer: Value) -> Result<Self, CliError> {
        serde_json::from_value(answer).map_err(|error| {
            let message = format!("the server returned an invalid decision: {error}");
            CliError::new(ExitReason::Failure, "host.malformed", message)
        })
    }

    /// The reason in a word, such as `revoked` or `blocked`.
    pub fn cause(&self) -> &str {
        self.local_denial.as_deref().unwrap_or(self.reason.name())
    }
}

pub enum Authority {
    Local {
        ledger: Ledger,
        records: Records,
        denials: DenialLog,
    },
    Remote(Server),
}

impl Authority {
    /// The follower keeps a local replica current for as long as it lives.
    pub fn open(session: &CliSession) -> Result<(Self, Option<Follower>), CliError> {
        let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
        if let Some(url) = variable("ALTHING_URL").filter(|_| !is_given("--ledger")) {
            if is_given("--max-staleness") {
                let message =
                    "with ALTHING_URL, the server decides: give --max-staleness to `althing serve`";
                return Err(CliError::usage("usage", message));
            }
            let client = ServiceClient::new(&crate::address::url(&url).unwrap_or(url))
                .map_err(|error| CliError::usage(error.code(), format!("ALTHING_URL: {error}")))?;
            let token = variable("ALTHING_TOKEN").map(Zeroizing::new);
            return Ok((Self::Remote(Server { client, token }), None));
        }
        session.sync_briefly()?;
        let node = session.node_for_records()?;
        let (ledger, follower) = (node.ledger().clone(), node.follow()?);
        let records = Records::open(&ledger)?;
        let denials = DenialLog::start(records.clone())?;
        Ok((
            Self::Local {
                ledger,
                records,
                denials,
            },
            Some(follower),
        ))
    }

    pub const fn poll_interval(&self) -> Duration {
        Duration::from_millis(match self {
            Self::Local { .. } => 100,
            Self::Remote(_) => 250,
        })
    }

    /// As in record verdicts, an agent may act under its own grant or under a delegation.
    pub fn decide(
        &self,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
    ) -> Result<Decision, CliError> {
        let server = match self {
            Self::Local { ledger, .. } => {
                let (authorizer, question) = (
                    ledger.authorizer_or_last()?,
                    Question::new(kind, subject, context),
                );
                let question = if kind == GrantKind::Agent {
                    question.with_delegations()
                } else {
                    question
                };
                let answer = authorizer.authorize(question)?;
                return Decision::read(json!(AnswerView::check(&authorizer, question, &answer)));
            }
            Self::Remote(server) => server,
        };
        let ask = |kind| {
            Decision::read(server.send("/v1/check", &query(kind, subject, context), None)?)
        };
        let own = ask(Some(kind))?;
        if own.allowed || kind != GrantKind::Agent {
            return Ok(own);
        }
        let shared = match ask(None) {
            // Servers of 0.1.0 need a kind, and so does a name that is also a model's.
            Ok(shared) if shared.kind != GrantKind::Model => Ok(shared),
            _ => ask(Some(GrantKind::Delegation)),
        };
        match shared {
            Ok(delegated) if delegated.allowed || delegated.reason > own.reason => Ok(delegated),
            Err(error) if own.reason == CheckReason::NoGrant => Err(error),
            _ => Ok(own),
        }
    }

    /// Counts a denied call of a process that goes on running.
    pub fn count_denial(&self, decision: &Decision, context: &Context) {
        match self {
            Self::Local { denials, .. } => {
                denials.count(&decision.subject, decision.cause(), decision.at)
            }
            // The gate counts what it denies, for all of the server's clients together.
            Self::Remote(Server { client, token }) => {
                let query = query(Some(decision.kind), &decision.subject, context);
                let header = token
                    .as_ref()
                    .map(|token| ("x-althing-token", token.trim()));
                let _ = client.request("/v1/gate", &query, header, None);
            }
        }
    }

    /// Counts a denial that ends this process.
    pub fn count_denied_start(&self, dir: &Path, decision: &Decision, context: &Context) {
        if let Self::Remote(_) = self {
            return self.count_denial(decision, context);
        }
        match denied_starts::count(dir, &decision.subject, decision.at) {
            Ok(None) => {}
            Ok(Some(count)) => {
                let event = RecordEvent::new(EventKind::Denied, decision.at).with_count(count);
                self.record(
                    event
                        .with_subject(decision.subject.clone())
                        .with_detail(decision.cause()),
                );
            }
            Err(error) => warn("the denial was not recorded", &error.to_string()),
        }
    }

    /// Records the denials that have only been counted so far.
    pub fn flush(&self) {
        if let Self::Local { denials, .. } = self {
            denials.flush();
        }
    }

    /// Records a start or a stop. A failure is only a warning, so that enforcement works on a full disk.
    pub fn record_event(&self, kind: EventKind, run: Uuid, subject: &Subject, detail: &str) {
        self.record(
            RecordEvent::new(kind, self.now())
                .with_run(run)
                .with_subject(subject.clone())
                .with_detail(detail),
        );
    }

    fn record(&self, event: RecordEvent) {
        let kind = event.kind();
        let problem = match self {
            Self::Local { records, .. } => records
                .append_events(vec![event])
                .err()
                .map(|error| error.to_string()),
            Self::Remote(server) => {
                let sent = server.send("/v1/records/event", &[], Some(&json!(event)));
                sent.err().map(|error| error.message.clone())
            }
        };
        if let Some(problem) = problem {
            warn(&format!("the event \"{kind}\" was not recorded"), &problem);
        }
    }

    /// Records a tool call durably.
    pub fn record_action(
        &self,
        agent: &Subject,
        context: Context,
        arguments: Option<Digest>,
    ) -> Result<(), CliError> {
        // Naming another tool than the context does would mark the record as a conflict.
        let tool = context.keys().find(|key| key.as_str() == "tool");
        let tool = tool.and_then(|key| context.get(key));
        let line = json!({"timestamp": self.now(), "tool": tool, "arguments_sha256": arguments});
        match self {
            Self::Local { records, .. } => {
                let form = LogForm {
                    context,
                    ..LogForm::new(RecordKind::Action, Some(agent.clone()))
                };
                let recorded = records.append(form, line.to_string()).map(drop);
                recorded.map_err(|error| {
                    CliError::new(ExitReason::Failure, error.code(), error.to_string())
                })
            }
            Self::Remote(server) => server
                .send(
                    "/v1/records/action",
                    &query(None, agent, &context),
                    Some(&line),
                )
                .map(drop),
        }
    }

    fn now(&self) -> Timestamp {
        match self {
            Self::Local { ledger, .. } => ledger.now(),
            Self::Remote(_) => system_time(),
        }
    }
}

pub struct Server {
    client: ServiceClient,
    token: Option<Zeroizing<String>>,
}

impl Server {
    fn send(
        &self,
        path: &str,
        query: &[(&str, String)],
        body: Option<&Value>,
    ) -> Result<Value, CliError> {
        let bearer = self
            .token
            .as_ref()
            .map(|token| Zeroizing::new(format!("Bearer {}", token.trim())));
        let header = bearer
            .as_ref()
            .map(|bearer| ("authorization", bearer.as_str()));
        self.client
            .request(path, query, header, body)
            .map_err(|error| {
                CliError::new(ExitReason::Failure, error.code(), error.to_string()).hint(
                    "check ALTHING_URL, ALTHING_TOKEN (scope record) and the server's /readyz",
                )
            })
    }
}

fn query(
    kind: Option<GrantKind>,
    subject: &Subject,
    context: &Context,
) -> Vec<(&'static str, String)> {
    let mut query = vec![("subject", subject.to_string())];
    query.extend(kind.map(|kind| ("kind", kind.to_string())));
    query.extend(
        context
            .keys()
            .filter_map(|key| Some(("context", format!("{key}={}", context.get(key)?)))),
    );
    query
}

/// Whether an option is on the command line itself. The parsed arguments don't tell it from an environment variable.
fn is_given(option: &str) -> bool {
    let mut own = env::args_os().take_while(|argument| argument != "--");
    own.any(|argument| argument.to_string_lossy().split('=').next() == Some(option))
}

/// Standard output belongs to the wrapped command.
pub fn warn(what: &str, cause: &str) {
    let _ = writeln!(io::stderr(), "althing: warning: {what}: {}", escaped(cause));
}
