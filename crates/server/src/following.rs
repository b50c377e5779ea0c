//! The service's replication: the background thread, and submissions that depend on its role.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::error::HttpError;
use crate::service::Service;
use crate::{ServeError, ServerConfig};
use althing::ledger::signing::JournaledKey;
use althing::{Command, Entry, Ledger, LedgerError, Member};
use althing_hosting::internal::{self, Node, NodeError, Settings};
use althing_hosting::{CopyError, Follower, HostError, MachineKey, followed_host};

/// How often a submission looks whether a starting host has finished waiting for its replicas.
const POLL: Duration = Duration::from_millis(100);

pub(crate) fn node(
    config: &ServerConfig,
    ledger: &Ledger,
    is_cache: bool,
) -> Result<Arc<Node>, ServeError> {
    ledger.pause_deadlines(true);
    let machine = config.machine.as_ref();
    let settings = Settings {
        wait: config.wait,
        ..Settings::new(&config.ledger, machine.map(|key| key.key_store().clone()))
    };
    let key = match machine.map(MachineKey::open).transpose() {
        // A replica can follow without signing.
        Err(_) if followed_host(&config.ledger)?.is_some() => None,
        key => key.map_err(ServeError::Key)?,
    };
    Ok(Arc::new(Node::serving(
        ledger.clone(),
        settings,
        key,
        is_cache,
    )))
}

/// Replicates in the background until the result is dropped.
pub(crate) fn start(service: &Service) -> io::Result<Follower> {
    internal::spawn(Arc::clone(&service.node), |trouble| {
        tracing::warn!(trouble, "replication needs attention")
    })
}

impl Service {
    /// Runs something that waits for the disk or the network.
    pub(crate) async fn on_node<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Node) -> Result<T, NodeError> + Send + 'static,
    ) -> Result<T, HttpError> {
        let node = Arc::clone(&self.node);
        let done = spawn_blocking(move || work(&node)).await;
        Ok(done.map_err(|error| HttpError::internal("server.panic", error))??)
    }

    /// Gets the server's voting key ready: follows a rotation, and refuses a clock that is known to be wrong.
    pub(crate) async fn prepare_signer(&self, key: &mut JournaledKey) -> Result<(), HttpError> {
        self.on_node(Node::signing_time).await?;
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

    /// Has commands recorded, here or by the host; one answer for each. No commands only probe the local writer.
    pub(crate) async fn submit(
        self: &Arc<Self>,
        mut commands: Vec<Command>,
    ) -> Result<Vec<Result<Vec<Entry>, Arc<LedgerError>>>, HttpError> {
        if !self.node.is_host() {
            if commands.is_empty() {
                return Ok(Vec::new());
            }
            let recorded = self
                .on_node(move |node| Ok(node.forward(&commands)?))
                .await?;
            return Ok(recorded.into_iter().map(Ok).collect());
        }
        while !commands.is_empty() {
            let open;
            (open, commands) = self
                .on_node(|node| Ok((node.check_open(&commands), commands)))
                .await?;
            match open {
                Ok(()) => break,
                Err(error) if error.code() == "host.starting" => sleep(POLL).await,
                Err(error) => return Err(error.into()),
            }
        }
        self.record_here(commands).await
    }
}

impl From<NodeError> for HttpError {
    fn from(error: NodeError) -> Self {
        match error {
            NodeError::Refused {
                status,
                code,
                detail,
                hint,
            } => {
                let status = StatusCode::from_u16(status).unwrap_or(StatusCode::CONFLICT);
                Self {
                    hint: hint.map(str::to_owned),
                    ..Self::new(status, code, detail)
                }
            }
            NodeError::Ledger(error) if matches!(*error, LedgerError::Refused(_)) => error.into(),
            NodeError::Ledger(error) => Self::busy(error.code(), error),
            NodeError::Copy(CopyError::Ledger(error @ LedgerError::Refused(_))) => (&error).into(),
            NodeError::Copy(CopyError::Sign(error)) => error.into(),
            NodeError::Copy(error) => (&error).into(),
        }
    }
}

impl From<&CopyError> for HttpError {
    fn from(error: &CopyError) -> Self {
        match error {
            CopyError::Host(
                refusal @ HostError::Refused {
                    code, detail, hint, ..
                },
            ) => {
                let detail = format!("{detail} [{code}]");
                let problem = if refusal.is_transient() {
                    Self::busy("host.trouble", detail)
                } else {
                    Self::conflict("host.refused", detail)
                };
                Self {
                    hint: hint.clone(),
                    ..problem
                }
            }
            CopyError::Kept(_) => Self::busy("host.kept", error),
            _ => Self::busy("host.trouble", error),
        }
    }
}
