//! Calling the node from requests, and its errors as responses.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use tokio::task::block_in_place;
use tokio::time::sleep;

use crate::blocking::blocking;
use crate::codes;
use crate::error::HttpError;
use crate::service::Service;
use althing::ledger::signing::JournaledKey;
use althing::{Command, Entry, Member};
use althing_hosting::internal::{Plans, Reason};
use althing_hosting::{CopyError, HostError, MachineKey, Node, NodeError};

/// The minimum time between two searches for identical stops.
const PAUSE: Duration = Duration::from_millis(200);

/// Extends the signing member's approval of a stop to identical ones, so that the approvals are not split.
pub(crate) async fn approve_identical_stops(service: Arc<Service>) {
    let (Ok(signer), mut news) = (service.signer(), service.news.for_peers.subscribe()) else {
        return;
    };

    loop {
        let member = service
            .ledger
            .last_view()
            .and_then(|view| service.signs_for(&view.state));
        let has_unsigned = service.on_node(move |node| {
            Ok(member.is_some_and(|member| !Plans::of(node).unsigned_stops(member).is_empty()))
        });

        if has_unsigned.await.unwrap_or(false) {
            let mut key = signer.lock().await;
            match service.follow_rotation(&mut key).await {
                Ok(()) => {
                    for twin in block_in_place(|| {
                        Plans::of(&service.node).approve_identical_stops(&mut key)
                    }) {
                        match twin.error {
                            None => {
                                tracing::info!(signed = ?twin.proposal, "approved a stop that is identical to an approved one")
                            }
                            Some(detail) => {
                                tracing::warn!(detail, "an identical stop was not approved")
                            }
                        }
                    }
                }
                Err(HttpError { code, detail, .. }) => {
                    tracing::warn!(code, detail, "an identical stop was not approved")
                }
            }
        }

        sleep(PAUSE).await;
        if news.changed().await.is_err() {
            return;
        }
    }
}

impl Service {
    /// Runs `work` on a blocking thread, because calls to the node wait for the disk or the network.
    pub(crate) async fn on_node<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Node) -> Result<T, NodeError> + Send + 'static,
    ) -> Result<T, HttpError> {
        let node = Arc::clone(&self.node);
        Ok(blocking(move || work(&node)).await??)
    }

    /// Replaces the server's voting key if its member has rotated it.
    pub(crate) async fn follow_rotation(&self, key: &mut JournaledKey) -> Result<(), HttpError> {
        let state = Arc::clone(&self.view().await?.state);
        let member = self
            .signs_for(&state)
            .and_then(|member| state.members.get(member));
        if key.member(&state).is_err()
            && let (Some(current), Some(machine)) =
                (member.and_then(Member::voting_key), &self.machine)
            && let Ok(Some(stored)) = MachineKey::of(machine.key_store(), current)
        {
            *key = stored.open().map_err(|error| HttpError::from(&error))?;
        }
        Ok(())
    }

    /// Submits commands, locally or through the host, and returns one result for each.
    pub(crate) async fn submit(
        &self,
        commands: Vec<Command>,
    ) -> Result<Vec<Result<Vec<Entry>, HttpError>>, HttpError> {
        self.on_node(move |node| {
            let failed = |error| not_recorded(node, error, &commands);
            let one_failed = |error: NodeError| {
                // A replica takes a 503 for an outage of the host, and would hold back its other statements.
                let waits_for_proposal = error.is_kept() && node.is_host();
                let mut problem = failed(error);
                if waits_for_proposal {
                    problem.status = StatusCode::CONFLICT;
                }
                problem
            };
            let outcomes = node.submit_each(&commands).map_err(failed);
            Ok(outcomes.map(|outcomes| {
                outcomes
                    .into_iter()
                    .map(|outcome| outcome.map_err(one_failed))
                    .collect()
            }))
        })
        .await?
    }
}

/// The error for statements that were not recorded. If one is a stop, the error includes its progress.
pub(crate) fn not_recorded(node: &Node, error: NodeError, commands: &[Command]) -> HttpError {
    let is_kept = error.is_kept();
    let mut problem = match error {
        NodeError::Ledger(error) => HttpError::from(error),
        error => error.into(),
    };
    if is_kept && let Some(progress) = node.stop_progress_of(commands) {
        problem.detail = format!("{progress} ({})", problem.detail);
    }
    problem
}

impl From<NodeError> for HttpError {
    fn from(error: NodeError) -> Self {
        match error {
            NodeError::Ledger(error) => match Self::from(error) {
                failed if failed.status == StatusCode::INTERNAL_SERVER_ERROR => Self {
                    status: StatusCode::SERVICE_UNAVAILABLE,
                    ..failed
                },
                refused => refused,
            },
            NodeError::Copy(CopyError::Ledger(error @ althing::LedgerError::Refused(_))) => {
                (&error).into()
            }
            NodeError::Copy(CopyError::Sign(error)) => error.into(),
            NodeError::Copy(error) => (&error).into(),
            NodeError::Unavailable(error) => error.into(),
            NodeError::NoSuchPoint(error) => error.into(),
            error => match error.reason() {
                Some(reason) => Self {
                    hint: error.hint().map(str::to_owned),
                    server_time: error.server_time(),
                    ..Self::new(status_of(reason), reason.code(), &error)
                },
                None => Self::busy(codes::HOST_TROUBLE, error),
            },
        }
    }
}

const fn status_of(reason: Reason) -> StatusCode {
    match reason {
        Reason::NoMember | Reason::RequestClock | Reason::Ticket => StatusCode::UNAUTHORIZED,
        Reason::Malformed => StatusCode::BAD_REQUEST,
        reason if reason.is_temporary() => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::CONFLICT,
    }
}

/// The starts of the codes after which the same request may succeed: a server was down, busy or misconfigured, and the
/// rules refused nothing.
const TRANSIENT: [&str; 13] = [
    codes::ACCESS_TOKEN_PREFIX,
    "clock.",
    "file.",
    codes::HOST_BEHIND,
    codes::HOST_KEPT,
    codes::HOST_STANDING,
    codes::HOST_STARTING,
    codes::HOST_TROUBLE,
    "ledger.",
    "limit.",
    "server.",
    codes::SESSION_PREFIX,
    codes::STATEMENT_FUTURE,
];

/// This only picks a status. The node has already decided what to keep.
fn refusal(code: &str, detail: &str, hint: Option<&str>) -> HttpError {
    let detail = format!("{detail} [{code}]");
    let mut problem = if TRANSIENT.iter().any(|start| code.starts_with(start)) {
        HttpError::busy(codes::HOST_TROUBLE, detail)
    } else {
        HttpError::conflict("host.refused", detail)
    };
    problem.hint = hint.map(str::to_owned);
    problem
}

impl From<&CopyError> for HttpError {
    fn from(error: &CopyError) -> Self {
        match error {
            CopyError::Host(HostError::Refused {
                code, detail, hint, ..
            }) => refusal(code, detail, hint.as_deref()),
            CopyError::Local(error) => {
                refusal(error.code(), &error.to_string(), Some(error.hint()))
            }
            CopyError::Kept(_) => Self::busy(codes::HOST_KEPT, error),
            _ => Self::busy(codes::HOST_TROUBLE, error),
        }
    }
}
