//! The HTTP server, which makes a ledger available to programs and people on other machines.
//!
//! **This crate is internal.** Only [`serve_node`] and its [`ServerConfig`] are supported, and any release may change the rest.
//!
//! ```text
//! connections ──► access ──► answers: views of the group, lines of the files, pages
//!                    └─────► statements ──► the ledger's one writer
//! ```
//!
//! Every response reflects all writes that were acknowledged before the request, by any process. Clients submit signed
//! statements. Optionally, the server holds one member's key and signs for clients whose tokens allow it.
//!
//! [`serve_node`] runs a server until SIGTERM or SIGINT. [`tokens`] manages its access tokens.

#![warn(unreachable_pub)]
#![allow(missing_docs, reason = "internal")]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a service is clock, files and threads"
)]

mod api;
mod auth;
mod blocking;
mod board;
mod codes;
mod error;
mod following;
mod http;
mod pages;
mod service;
mod tasks;

use std::io;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use althing::LedgerError;
use althing::ledger::signing::JournaledKey;
use althing::values::time::Seconds;
use althing_hosting::internal::{BackgroundReplay, Serving, state_directory};
use althing_hosting::{HostError, MachineKey, Node};
use http::listen::Listener;
use tokio::runtime::Runtime;

pub use althing_app::invitations;
pub use auth::access::{AccessMode, ProxyLogin, ProxyRule, TokenScope};
pub use auth::tokens;
pub use board::drafts::addresses::{Addressee, keep_imported_addresses, keep_owner_addresses};
pub use board::founding;
pub use http::public_url::PublicUrl;
pub use tasks::mail::{MailAddress, MailSettings, SmtpRelay};

/// A server's settings.
#[derive(Debug)]
pub struct ServerConfig {
    /// The ledger directory, which also holds the tokens.
    pub ledger: PathBuf,
    /// The address to listen on.
    pub listen: SocketAddr,
    /// The certificate and its key, for TLS.
    pub tls: Option<TlsFiles>,
    /// True if other machines may connect without TLS.
    pub insecure: bool,
    /// What clients may do without a token.
    pub access: AccessMode,
    /// The machine key, which signs the heads of the ledger and of the records for this installation's member.
    pub machine: Option<MachineKey>,
    /// The member that proposes, votes and withdraws for clients with the scope `sign`, if any.
    pub signer: Option<JournaledKey>,
    /// The maximum number of open connections.
    pub connections: usize,
    /// The timeout for a client to send a request or read a response, and for a queued request.
    pub patience: Duration,
    /// How long open requests may take to finish at shutdown.
    pub grace: Duration,
    /// The server's public address, if it differs from the one that it listens on.
    pub url: PublicUrl,
    /// A webhook URL to which every entry is posted.
    pub webhook: Option<String>,
    /// Mail notifications.
    pub mail: Option<MailSettings>,
    /// The sender of mail, which is otherwise the relay's user if that is an address, or the first recipient.
    pub mail_from: Option<MailAddress>,
    /// An SMTP server to send mail through, instead of the program in `mail`. The first TLS connection makes aws-lc-rs
    /// the process's default provider for rustls, unless there is one already.
    pub smtp_relay: Option<SmtpRelay>,
    /// True if the webhook gets notices too, such as reminders and the end of a freeze, and not only entries.
    pub webhook_notices: bool,
    /// An authenticating proxy whose identities are accepted. Everyone else then needs a token or a member's key.
    pub proxy_login: Option<ProxyLogin>,
    /// True if the other members are told which grants are in use or down here, so that voters see what they would stop.
    pub shares_use: bool,
    /// How often new records are anchored.
    pub anchor_interval: Seconds,
    /// The user's state directory. The server leaves a token there for that user's programs, and its status counts what
    /// the Python package has spooled there.
    pub state_directory: Option<PathBuf>,
}

impl ServerConfig {
    /// Default settings for serving the ledger in a directory on loopback, to clients with a token.
    #[must_use]
    pub fn new(ledger: PathBuf) -> Self {
        Self {
            ledger,
            listen: SocketAddr::from(([127, 0, 0, 1], 8460)),
            tls: None,
            insecure: false,
            access: AccessMode::Tokens,
            machine: None,
            signer: None,
            connections: 2_048,
            patience: Duration::from_secs(15),
            grace: Duration::from_secs(20),
            url: PublicUrl::default(),
            webhook: None,
            mail: None,
            mail_from: None,
            smtp_relay: None,
            webhook_notices: false,
            proxy_login: None,
            shares_use: false,
            anchor_interval: Seconds::DAY,
            state_directory: state_directory(None).ok(),
        }
    }

    /// A login proxy makes every client look local, so it overrides open access.
    const fn effective_access(&self) -> AccessMode {
        if self.proxy_login.is_some() {
            return AccessMode::Tokens;
        }
        self.access
    }
}

/// The paths of a TLS certificate and its key, in PEM format.
#[derive(Debug, Clone)]
pub struct TlsFiles {
    /// The certificate chain.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// Why a server can't run.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServeError {
    /// Other machines could connect without TLS.
    #[error(
        "{0} can be reached from other machines, and without TLS anyone on the way could read tokens"
    )]
    Insecure(SocketAddr),
    /// The address can't be bound.
    #[error("can't listen on {address}: {source}")]
    Address {
        /// The address.
        address: SocketAddr,
        /// The underlying error.
        source: io::Error,
    },
    /// The certificate or the key can't be used.
    #[error("{path}: {problem}")]
    Tls {
        /// The file.
        path: PathBuf,
        /// The problem.
        problem: String,
    },
    /// The ledger can't be used.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The webhook can't be used.
    #[error("the webhook can't be used: {0}")]
    Webhook(HostError),
    /// A thread or the runtime can't be started.
    #[error("the service can't run: {0}")]
    Runtime(#[from] io::Error),
}

impl ServeError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Webhook(_) => "server.webhook",
            Self::Insecure(_) => "server.insecure",
            Self::Address { .. } => "server.address",
            Self::Tls { .. } => "server.tls",
            Self::Ledger(error) => error.code(),
            Self::Runtime(_) => "server.runtime",
        }
    }
}

/// Runs a server on the node that `open` returns, until SIGTERM or SIGINT, and finishes open requests. `listening` is
/// called with the address once it is bound. On a replica, the server follows the host instead of writing the ledger.
///
/// # Errors
/// [`ServeError`], or the error of `open`.
pub fn serve_node<E: From<ServeError>>(
    config: ServerConfig,
    open: impl FnOnce(Serving) -> Result<Arc<Node>, E>,
    listening: impl FnOnce(SocketAddr),
) -> Result<(), E> {
    let server = BoundServer::bind(config)?;
    let (news, serving) = service::LedgerNews::new(&server.config);
    let node = open(serving)?;
    Ok(server.run(node, news, Box::new(listening))?)
}

/// A server whose socket is bound. Its methods are not generic, so the server is not compiled again for each caller.
struct BoundServer {
    listener: Listener,
    runtime: Runtime,
    config: ServerConfig,
}

impl BoundServer {
    fn bind(config: ServerConfig) -> Result<Self, ServeError> {
        // One core is left to the threads that write.
        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(cores.saturating_sub(1).max(1))
            .enable_all()
            .build()?;
        Ok(Self {
            listener: runtime.block_on(Listener::bind(&config))?,
            runtime,
            config,
        })
    }

    fn run(
        self,
        node: Arc<Node>,
        news: Arc<service::LedgerNews>,
        listening: Box<dyn FnOnce(SocketAddr) + '_>,
    ) -> Result<(), ServeError> {
        let ended = self.runtime.block_on(async {
            let _replay = BackgroundReplay::start(&node, log_replay)?;
            let service = service::Service::start(self.config, node, news)?;
            self.listener.run(service, listening).await
        });
        // Any blocking tasks that are still running only read, so there is no need to wait for them.
        self.runtime.shutdown_background();
        ended
    }
}

fn log_replay(outcome: Result<althing::Head, &LedgerError>) {
    match outcome {
        Ok(head) => tracing::debug!(entries = head.seq, "replayed the whole ledger"),
        Err(error) => tracing::error!(
            code = error.code(),
            %error,
            "the ledger failed a full replay, so this server is unavailable; run `althing verify`"
        ),
    }
}
