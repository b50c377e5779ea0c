//! Where a wrapper gets decisions and writes records: a local ledger, or the server in `ALTHING_URL`.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use clap::Args;
use parking_lot::Mutex;
use serde_json::json;
use uuid::Uuid;

pub use super::check_result::CheckResult;
use super::server::{Server, query, server_url, token_without_server};
use super::warnings::warn;
use crate::artifact::FilesDenial;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::session::CliSession;
use althing::artifacts::Artifact;
use althing::authorization::{Authorizer, Question};
use althing::internal::artifacts::ApprovedFiles;
use althing::internal::records::DeniedRequest;
use althing::ledger::clock::system_time;
use althing::records::{EventKind, LogOptions, RecordEvent, RecordKind};
use althing::{
    Context, DenialLog, Digest, GrantId, GrantKind, Records, Seconds, Subject, Timestamp,
};
use althing_hosting::Node;
use althing_hosting::internal::{BackgroundWorker, EnforcementPoints, Replication, WaitingWrapper};
use althing_views::answer::AnswerView;

/// The field of a row that holds the answer which its call obeyed.
const ANSWER: &str = "althing_answer";

/// How a wrapper logs in to the server in `ALTHING_URL`.
#[derive(Debug, Args)]
pub struct TokenArgs {
    /// Read the token for ALTHING_URL from this file, again for each request. The command then gets no ALTHING_TOKEN.
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
}

pub enum Authority {
    Local {
        node: Arc<Node>,
        records: Records,
        is_in_database: bool,
        /// Started by the first denial, so that an idle wrapper has no timer for it.
        denials: OnceLock<Option<DenialLog>>,
        worker: Mutex<Option<BackgroundWorker>>,
    },
    Remote(Server),
}

impl Authority {
    /// Opens the authority and runs a wrapper's work. Afterwards, lets a local ledger's background worker finish.
    pub fn with<T>(
        session: &CliSession,
        token: &TokenArgs,
        work: impl FnOnce(&Arc<Self>) -> Result<T, CliError>,
    ) -> Result<T, CliError> {
        let authority = Arc::new(Self::open(session, token.token_file.as_deref())?);
        let outcome = work(&authority);
        if let Self::Local { node, worker, .. } = &*authority {
            let worker = worker.lock().take();
            worker.into_iter().for_each(BackgroundWorker::finish);

            let points = EnforcementPoints::of(node);
            if points.has_run_models() && points.is_unserved_replica() {
                warn(
                    "the group can't confirm a stop without this replica, and no server runs here",
                    "keep `althing serve` running on a lasting machine; give a short-lived one ALTHING_URL instead of a replica",
                );
            }
        }
        outcome
    }

    fn open(session: &CliSession, token_file: Option<&Path>) -> Result<Self, CliError> {
        if let Some(url) = server_url() {
            return Server::new(&url, token_file, session).map(Self::Remote);
        }
        if token_file.is_some() {
            return Err(token_without_server());
        }

        session.sync_briefly()?;
        let node = session.node_for_records()?;
        session.warn_without_credentials(node);
        let worker = BackgroundWorker::start(node, |error| {
            warn(
                "stops are not being recorded or confirmed",
                &error.to_string(),
            );
        });

        Ok(Self::Local {
            node: Arc::clone(node),
            records: Records::open(node.ledger())?,
            is_in_database: session.upstream().is_some(),
            denials: OnceLock::new(),
            worker: Mutex::new(Some(worker)),
        })
    }

    /// Returns whether this process itself logs in to a database that holds the ledger.
    pub const fn uses_database(&self) -> bool {
        matches!(
            self,
            Self::Local {
                is_in_database: true,
                ..
            }
        )
    }

    /// Keeps a local replica current, if no other process does. Returns whether that is this process's job, in which
    /// case the next call is due in a second.
    pub fn tick(&self) -> bool {
        let Self::Local { worker, .. } = self else {
            return false;
        };
        let mut worker = worker.lock();
        worker.as_mut().is_some_and(BackgroundWorker::tick)
    }

    /// Reads the pinned head again if the ledger counts as rolled back, because the operator may have given up the
    /// missing entries since. Call this only while no command runs, since it can wait for the disk.
    pub fn review_rollback(&self) {
        if let Self::Local { node, .. } = self
            && node
                .authorizer()
                .is_ok_and(|it| it.health().state() == "rolled-back")
        {
            // If the rollback remains, the next decision reports it.
            let _ = Replication::of(node).pin_unsynced();
        }
    }

    /// Delivers the stops that wrappers could not report to the server.
    pub fn deliver_spool(&self) {
        if let Self::Remote(server) = self {
            server.deliver_spool();
        }
    }

    /// Checks whether the subject is allowed. As in record verdicts, an agent may act under its own grant or under a
    /// delegation.
    pub fn decide(
        &self,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
    ) -> Result<CheckResult, CliError> {
        match self {
            Self::Local { node, .. } => {
                let authorizer = Replication::of(node).authorizer_in_touch()?;
                let question = Question::new(kind, subject, context).with_delegations();
                let answer = authorizer.authorize(question)?;
                Ok(CheckResult::from(&AnswerView::check(
                    &authorizer,
                    question,
                    &answer,
                )))
            }
            Self::Remote(server) => server.decide(kind, subject, context),
        }
    }

    /// The freshness limit of this machine's operator.
    pub fn max_staleness(&self) -> Option<Seconds> {
        match self {
            Self::Local { node, .. } => node.ledger().max_staleness(),
            Self::Remote(server) => server.max_staleness(),
        }
    }

    /// The current state of the local ledger, for explaining a decision. `None` for a server or an unreadable ledger.
    pub fn authorizer(&self) -> Option<Authorizer> {
        match self {
            Self::Local { node, .. } => node.authorizer().ok(),
            Self::Remote(_) => None,
        }
    }

    /// Compares the files that `decision` has denied with the approved ones.
    pub fn compare_files(
        &self,
        artifact: &Artifact,
        decision: &CheckResult,
        context: &Context,
    ) -> FilesDenial {
        let CheckResult {
            kind, subject, at, ..
        } = decision;

        // If their own grant expired or was revoked, that is the reason. A comparison with the versions that were
        // allowed beside them would suggest that these files had changed.
        let own_end = decision
            .ended_grant
            .filter(|ended| ended.replaced_by.is_none());
        let uncompared = FilesDenial {
            denied: Some(artifact.digest()),
            ..FilesDenial::default()
        };

        match self {
            Self::Local { node, .. } => {
                // If the ledger can't be read, the files are still denied, only without a comparison to explain why.
                let Ok(authorizer) = node.authorizer() else {
                    return FilesDenial::default();
                };
                let approved =
                    ApprovedFiles::instead_of(authorizer.state(), *kind, subject, context, *at);
                let grants = approved
                    .iter()
                    .filter_map(|it| authorizer.state().grants.get(it.grant));
                let last_approval = grants.map(|grant| grant.granted_at).max();
                if own_end.is_some_and(|ended| last_approval < Some(ended.at)) {
                    return uncompared;
                }
                FilesDenial::of(artifact, &approved)
            }
            Self::Remote(_) if own_end.is_some() => uncompared,
            Self::Remote(server) => FilesDenial::from_server(artifact, server, &decision.query),
        }
    }

    /// Counts a denied call in a process that keeps running.
    pub fn count_denial(&self, decision: &CheckResult, context: &Context) {
        match self {
            Self::Local {
                node,
                denials,
                records,
                ..
            } => match denials.get_or_init(|| DenialLog::start(records.clone()).ok()) {
                Some(denials) => denials.count_request(
                    &decision.subject,
                    DeniedRequest::new(decision.kind, context),
                    ended_grant(node, decision, context),
                    decision.cause(),
                    decision.at,
                ),
                None => warn("the denial was not recorded", "no thread can be started"),
            },
            Self::Remote(server) => server.count_denial(decision),
        }
    }

    /// Counts a denial that ends this process.
    pub fn count_denied_start(&self, decision: &CheckResult, context: &Context) {
        let Self::Local { node, records, .. } = self else {
            return self.count_denial(decision, context);
        };
        let refusal = RecordEvent::new(EventKind::Denied, decision.at)
            .with_subject(decision.subject.clone())
            .with_request(DeniedRequest::new(decision.kind, context))
            .with_ended_grant(ended_grant(node, decision, context))
            .with_detail(decision.cause());
        let problem =
            match EnforcementPoints::of(node).count_denied_start(&decision.subject, refusal) {
                Ok(due) if due.is_empty() => None,
                Ok(due) => records
                    .append_events(due)
                    .err()
                    .map(|error| error.to_string()),
                Err(error) => Some(error.to_string()),
            };
        if let Some(problem) = problem {
            warn("the denial was not recorded", &problem);
        }
    }

    /// Tells the installation that a wrapper waits, or has stopped waiting.
    pub fn note_waiting(&self, id: Uuid, wrapper: &WaitingWrapper) -> Result<(), CliError> {
        match self {
            Self::Local { node, .. } => {
                Ok(EnforcementPoints::of(node).note_waiting(id, wrapper.clone())?)
            }
            Self::Remote(server) => {
                let body = json!({"leases": [], "waiting": {id.to_string(): wrapper}});
                server.send("/v1/leases", &[], Some(&body)).map(drop)
            }
        }
    }

    /// Records the denials that have only been counted so far.
    pub fn flush(&self) {
        if let Self::Local { denials, .. } = self {
            denials
                .get()
                .into_iter()
                .flatten()
                .for_each(DenialLog::flush);
        }
    }

    /// Records a tool call durably, with the decision that allowed it.
    pub fn record_action(
        &self,
        yes: &CheckResult,
        at: Timestamp,
        context: Context,
        arguments: Option<Digest>,
    ) -> Result<(), CliError> {
        let agent = &yes.subject;
        // Take the tool from the context, because a different tool would mark the record as a conflict.
        let tool = context.keys().find(|key| key.as_str() == "tool");
        let tool = tool.and_then(|key| context.get(key));
        let mut line = json!({"timestamp": at, "tool": tool, "arguments_sha256": arguments});
        line[ANSWER] = json!({
            "as_of_seq": yes.as_of_seq,
            "at": yes.at,
            "grant": yes.grant,
            "overridden": yes.overridden,
        });
        let parameters = query(None, agent, &context);

        match self {
            Self::Local { records, .. } => {
                let options =
                    LogOptions::new(RecordKind::Action, Some(agent.clone())).context(context);
                let recorded = records.append(options, line.to_string()).map(drop);
                recorded.map_err(|error| {
                    CliError::new(ExitReason::Failure, error.code(), error.to_string())
                })
            }
            Self::Remote(server) => server
                .send("/v1/records/action", &parameters, Some(&line))
                .map(drop),
        }
    }

    pub fn now(&self) -> Timestamp {
        match self {
            Self::Local { node, .. } => node.ledger().now(),
            Self::Remote(_) => system_time(),
        }
    }
}

/// The grant that would have allowed a denied request. Without a readable ledger, the denial is counted without it.
fn ended_grant(node: &Node, denial: &CheckResult, context: &Context) -> Option<GrantId> {
    let authorizer = node.authorizer().ok()?;
    authorizer.ended_grant(denial.kind, &denial.subject, context)
}
