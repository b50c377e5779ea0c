//! The HTTP service: a ledger for programs and people on other machines.
//!
//! ```text
//! connections ──► access ──► answers: views of the group, lines of the files, pages
//!                    └─────► statements ──► the ledger's one writer
//! ```
//!
//! Every answer knows what was acknowledged before the question, whoever recorded it. Statements come signed. Told so,
//! the service holds the key of one member, and signs for clients whose tokens allow it.
//!
//! [`serve`] runs a service until the process is told to end. [`tokens`] are made beside it.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a service is clock, files and threads"
)]

mod access;
mod blocks;
mod connections;
mod description;
mod endpoints;
mod error;
mod events;
mod feeds;
mod files;
mod following;
#[doc(hidden)]
pub mod founding;
mod gate;
mod group;
mod handover;
mod health;
mod history;
mod hosted_keys;
mod hosting;
#[doc(hidden)]
pub mod invitations;
mod listen;
mod mail;
mod metrics;
mod observe;
mod options;
mod pages;
mod parameters;
mod passkeys;
mod peers;
mod proofs;
mod public_url;
mod records;
mod routes;
mod schemas;
mod service;
mod shares;
mod side_file;
mod signing_log;
mod submit;
mod tls;
pub mod tokens;
mod webhook;

use std::io;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use althing::LedgerError;
use althing::ledger::signing::JournaledKey;
use althing::ledger::{LedgerOptions, LedgerWriter};
use althing::storage::{FileStore, LockTimeout};
use althing_hosting::internal::Serving;
use althing_hosting::{CopyError, HostError, MachineKey, Node};

pub use access::{AccessMode, ProxyLogin, ProxyRule, TokenScope};
pub use mail::{MailAddress, MailSettings};
pub use options::ServerOptions;
pub use public_url::PublicUrl;

/// The settings of a service.
#[derive(Debug)]
pub struct ServerConfig {
    /// The directory of the ledger, which holds the tokens, too.
    pub ledger: PathBuf,
    /// The address to listen at.
    pub listen: SocketAddr,
    /// The certificate and its key, for TLS.
    pub tls: Option<TlsFiles>,
    /// True if other machines may connect without TLS.
    pub insecure: bool,
    /// Access without a token.
    pub access: AccessMode,
    /// The key that signs heads of the ledger and of records for the member whose machine this is.
    pub machine: Option<MachineKey>,
    /// The member that proposes, votes and withdraws for clients with the scope `sign`; nobody unless given.
    pub signer: Option<JournaledKey>,
    /// Time that a write waits for other processes.
    pub wait: LockTimeout,
    /// The most connections at a time.
    pub connections: usize,
    /// Time that a client may take to send a request or to take in an answer, and that a request waits for its turn.
    pub patience: Duration,
    /// Time that requests may take to end when the process is told to end.
    pub grace: Duration,
    /// The address under which people reach the service, where it is another one.
    pub url: PublicUrl,
    /// The address of a service that is told of every entry.
    pub webhook: Option<String>,
    /// The people who get mail about what is new.
    pub mail: Option<MailSettings>,
}

impl ServerConfig {
    /// A service for this machine alone, of the ledger in a directory.
    #[must_use]
    pub fn new(ledger: PathBuf) -> Self {
        Self {
            ledger,
            listen: SocketAddr::from(([127, 0, 0, 1], 8460)),
            tls: None,
            insecure: false,
            access: AccessMode::Open,
            machine: None,
            signer: None,
            wait: LockTimeout::default(),
            connections: 512,
            patience: Duration::from_secs(15),
            grace: Duration::from_secs(20),
            url: PublicUrl::default(),
            webhook: None,
            mail: None,
        }
    }
}

/// The place of a certificate and its key, as PEM.
#[derive(Debug, Clone)]
pub struct TlsFiles {
    /// The certificate, and those above it.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// Why a service can't run.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// Others could read along.
    #[error(
        "{0} can be reached from other machines, and without TLS anyone on the way could read tokens"
    )]
    Insecure(SocketAddr),
    /// The system refuses the address.
    #[error("can't listen on {address}: {source}")]
    Address {
        /// The address.
        address: SocketAddr,
        /// Why.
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
    /// The member's machine key can't be used.
    #[error(transparent)]
    Key(CopyError),
    /// The webhook can't be used.
    #[error("the webhook can't be used: {0}")]
    Webhook(HostError),
    /// A thread or the runtime can't be had.
    #[error("the service can't run: {0}")]
    Runtime(#[from] io::Error),
}

impl ServeError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Key(error) => error.code(),
            Self::Webhook(_) => "server.webhook",
            Self::Insecure(_) => "server.insecure",
            Self::Address { .. } => "server.address",
            Self::Tls { .. } => "server.tls",
            Self::Ledger(error) => error.code(),
            Self::Runtime(_) => "server.runtime",
        }
    }
}

/// Runs a service until the process is told to end (SIGTERM, SIGINT), answers what it has taken, and returns.
/// `listening` is told the address as soon as there is one. There is no writer where another member writes the ledger: the
/// service keeps its copy up to date then.
///
/// # Errors
/// [`ServeError`].
pub fn serve(
    config: ServerConfig,
    writer: impl Into<Option<LedgerWriter<FileStore>>>,
    listening: impl FnOnce(SocketAddr),
) -> Result<(), ServeError> {
    serve_with(config, ServerOptions::default(), writer, listening)
}

/// As [`serve`], with further settings.
///
/// # Errors
/// [`ServeError`].
pub fn serve_with(
    config: ServerConfig,
    options: ServerOptions,
    writer: impl Into<Option<LedgerWriter<FileStore>>>,
    listening: impl FnOnce(SocketAddr),
) -> Result<(), ServeError> {
    let mut node = Node::builder(&config.ledger)
        .ledger_options(LedgerOptions {
            wait: config.wait,
            ..LedgerOptions::default()
        })
        .max_staleness(options.max_staleness)
        .pinned_heads(options.pinned_heads.clone());
    if let Some(machine) = &config.machine {
        node = node.keys(machine.key_store().clone());
    }
    let open = |serving| {
        let opened = node.serve(Serving {
            writer: writer.into(),
            ..serving
        });
        opened.map_err(|error| match error.into_copy_error() {
            CopyError::Ledger(error) => ServeError::Ledger(error),
            error => ServeError::Key(error),
        })
    };
    serve_node(config, options, open, listening)
}

/// As [`serve_with`], on the node that `open` returns.
#[doc(hidden)]
pub fn serve_node<E: From<ServeError>>(
    config: ServerConfig,
    options: ServerOptions,
    open: impl FnOnce(Serving) -> Result<Arc<Node>, E>,
    listening: impl FnOnce(SocketAddr),
) -> Result<(), E> {
    // One core is left to the threads that write.
    let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(cores.saturating_sub(1).max(1))
        .enable_all()
        .build()
        .map_err(ServeError::from)?;
    let ended = runtime.block_on(async {
        let listener = listen::Listener::bind(&config).await?;
        let (news, serving) = service::LedgerNews::new(&config);
        let service = service::Service::start(config, &options, open(serving)?, news)?;
        Ok(listener.run(service, listening).await?)
    });
    // Threads that are still at something only read.
    runtime.shutdown_background();
    ended
}
