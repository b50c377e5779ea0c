//! The state behind all answers, and whoever asks for one.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use tokio::sync::{Mutex, oneshot, watch};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::access::{AccessMode, Client};
use crate::error::HttpError;
use crate::metrics::Metrics;
use crate::pages::LoginCookies;
use crate::records::RecordDesk;
use crate::shares::{FairShares, ShareGuard};
use crate::tokens::TokenFile;
use crate::{
    MailAddress, ProxyLogin, PublicUrl, ServeError, ServerConfig, ServerOptions, following,
};
use althing::authorization::{Authorizer, Block};
use althing::ledger::clock::system_time;
use althing::ledger::signing::JournaledKey;
use althing::ledger::{LedgerObserver, LedgerOptions, LedgerView, LedgerWriter, WriteTrouble};
use althing::records::{Records, UseCounts};
use althing::storage::{FileStore, LedgerFiles};
use althing::{Command, Entry, Ledger, LedgerError, NodeId, PublicKey, State};
use althing_hosting::MachineKey;
use althing_hosting::internal::Node;
use althing_views::SettledState;
use althing_views::status::StatusView;

/// Requests that read a part of the files or compute, at a time.
const READS: usize = 8;

/// Requests that go through the whole ledger, at a time: for the past, proofs and receipts.
const LONG_READS: usize = 2;

/// Streams of events and of files, at a time.
const STREAMS: usize = 256;

/// Bytes of all bodies that are received, and of all long answers that are sent, at a time: 64 MiB.
const BYTES: usize = 64 << 20;

/// Time that a request waits for what other processes wrote.
const NEWS: Duration = Duration::from_secs(2);

/// Time that the writer is given to say whether it could write.
const PROBE: Duration = Duration::from_secs(1);

/// The parts that the answers of one service are made of.
pub(crate) struct Service {
    pub(crate) dir: PathBuf,
    pub(crate) ledger: Ledger,
    /// The ledger's lines. No more of them count than its view says.
    pub(crate) files: LedgerFiles,
    pub(crate) news: Arc<LedgerNews>,
    pub(crate) access: AccessMode,
    pub(crate) proxy_login: Option<ProxyLogin>,
    pub(crate) mail_from: Option<MailAddress>,
    pub(crate) tokens: TokenFile,
    pub(crate) cookies: LoginCookies,
    pub(crate) patience: Duration,
    pub(crate) url: PublicUrl,
    /// True once the service ends.
    pub(crate) ending: watch::Sender<bool>,
    pub(crate) records: RecordDesk,
    pub(crate) denials: althing::DenialLog,
    pub(crate) node: Arc<Node>,
    pub(crate) machine: Option<MachineKey>,
    uses: std::sync::Mutex<Arc<UseCounts>>,
    signer: Option<Mutex<JournaledKey>>,
    signer_key: Option<PublicKey>,
    reads: FairShares,
    long_reads: FairShares,
    streams: FairShares,
    bytes: FairShares,
}

/// News from the ledger, for streams, metrics and the log.
#[derive(Debug)]
pub(crate) struct LedgerNews {
    /// The number of the last entry.
    pub(crate) head: watch::Sender<u64>,
    pub(crate) metrics: Metrics,
}

impl LedgerObserver for LedgerNews {
    fn view_changed(&self, view: &Arc<LedgerView>) {
        self.head.send_replace(view.head.seq);
    }

    fn wrote(&self, _submissions: usize, took: Duration) {
        self.metrics.wrote(took);
    }

    fn trouble_changed(&self, trouble: Option<&WriteTrouble>) {
        match trouble {
            Some(WriteTrouble { code, message, .. }) => {
                tracing::error!(code, message, "the ledger can't be written to");
            }
            None => tracing::info!("the ledger can be written to again"),
        }
    }
}

impl Service {
    pub(crate) fn start(
        config: ServerConfig,
        server_options: &ServerOptions,
        writer: Option<LedgerWriter<FileStore>>,
    ) -> Result<Self, ServeError> {
        let news = Arc::new(LedgerNews {
            head: watch::Sender::new(0),
            metrics: Metrics::default(),
        });
        let files = LedgerFiles::of_dir(&config.ledger);
        let options = LedgerOptions {
            wait: config.wait,
            observer: Arc::clone(&news) as Arc<dyn LedgerObserver>,
            ..LedgerOptions::default()
        };
        let is_cache = writer
            .as_ref()
            .is_some_and(|writer| writer.store().is_copy());
        let ledger = match writer {
            Some(writer) => Ledger::with_writer(writer, options)?,
            None => Ledger::open_with(&config.ledger, options)?,
        };
        let node = following::node(&config, &ledger, is_cache)?;
        let records = Records::open(&ledger).map_err(io::Error::other)?;
        Ok(Self {
            node,
            machine: config.machine,
            uses: std::sync::Mutex::default(),
            denials: althing::DenialLog::start(records.clone()).map_err(io::Error::other)?,
            records: RecordDesk::start(records),
            ledger,
            files,
            news,
            // Behind a proxy everyone seems to be on this machine.
            access: if server_options.proxy_login.is_some() {
                AccessMode::Tokens
            } else {
                config.access
            },
            proxy_login: server_options.proxy_login.clone(),
            mail_from: server_options.mail_from.clone(),
            tokens: TokenFile::of_ledger(&config.ledger),
            dir: config.ledger,
            cookies: LoginCookies::new(
                config.tls.is_some() || config.url.is_secure(),
                &config.url.prefix,
            )
            .map_err(io::Error::other)?,
            url: config.url,
            patience: config.patience,
            ending: watch::Sender::new(false),
            signer_key: (config.signer.as_ref()).map(|it| it.key.public_key().clone()),
            signer: config.signer.map(Mutex::new),
            reads: FairShares::new(READS),
            long_reads: FairShares::new(LONG_READS),
            streams: FairShares::new(STREAMS),
            bytes: FairShares::new(BYTES),
        })
    }

    /// The ledger with everything that was acknowledged before this call, by whatever process.
    ///
    /// # Errors
    /// A [`HttpError`] where that can't be had: an old answer is never given instead.
    pub(crate) async fn view(&self) -> Result<Arc<LedgerView>, HttpError> {
        if self.ledger.is_current()
            && let Some(view) = self.ledger.last_view()
        {
            return Ok(view);
        }
        let ledger = self.ledger.clone();
        let read = timeout(NEWS, spawn_blocking(move || ledger.view())).await;
        let read = read.unwrap_or_else(|_| Ok(Err(LedgerError::Behind.into())));
        let read = read.map_err(|error| HttpError::internal("server.panic", error))?;
        read.map_err(|error| HttpError::busy(error.code(), error))
    }

    /// Has commands recorded in one durable write; one answer for each. Clocks are never quite the same: a statement
    /// of the near future waits until it is of the present.
    pub(crate) async fn record_here(
        &self,
        commands: Vec<Command>,
    ) -> Result<Vec<Result<Vec<Entry>, Arc<LedgerError>>>, HttpError> {
        let now = system_time().as_micros();
        let dated = commands
            .iter()
            .filter_map(Command::dated)
            .map(|at| at.as_micros());
        let ahead = dated.max().unwrap_or(now).saturating_sub(now);
        let ahead = Some(Duration::from_micros(ahead)).filter(|it| *it <= self.patience);
        sleep(ahead.unwrap_or_default()).await;
        let (answer, answered) = oneshot::channel();
        let submitted = self.ledger.submit_then(commands, move |results| {
            // Who has gone does not want it; what was recorded stays.
            let _ = answer.send(results);
        });
        submitted.map_err(|error| HttpError::from(&error))?;
        answered.await.map_err(|_| (&LedgerError::Abandoned).into())
    }

    /// The ledger, where it could be written to just now.
    ///
    /// # Errors
    /// A [`HttpError`] that a write would have, too.
    pub(crate) async fn ready(self: &Arc<Self>) -> Result<Arc<LedgerView>, HttpError> {
        let health = self.authorizer().await?.health();
        if let Some(problem) = health.problem().filter(|_| !health.is_ready()) {
            // Anyone may ask, so the details stay on the routes that take a token.
            let message = format!("this server is not ready: its state is {}", health.state());
            return Err(HttpError::busy(problem.code(), message).hint(problem.hint()));
        }
        // A writer that is long at something else is as well as it last was.
        if let Ok(asked) = timeout(PROBE, self.submit(Vec::new())).await {
            asked?;
        }
        if let Some(WriteTrouble {
            code,
            message,
            hint,
        }) = self.ledger.trouble().filter(|_| self.node.is_host())
        {
            return Err(HttpError::busy(code, message).hint(hint));
        }
        self.view().await
    }

    /// The authorizer for one request. Only reading new entries leaves the calling thread.
    pub(crate) async fn authorizer(&self) -> Result<Authorizer, HttpError> {
        if let Some(authorizer) = self.ledger.try_authorizer() {
            return Ok(authorizer);
        }
        let ledger = self.ledger.clone();
        let read = timeout(NEWS, spawn_blocking(move || ledger.authorizer())).await;
        let read = read.unwrap_or_else(|_| Ok(Err(Arc::new(LedgerError::Behind).into())));
        Ok(read.map_err(|error| HttpError::internal("server.panic", error))??)
    }

    /// Everything that the member used lately. It waits for the disk.
    pub(crate) fn uses(&self) -> io::Result<Arc<UseCounts>> {
        let mut uses = self.uses.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::make_mut(&mut uses).update(&self.dir, system_time())?;
        Ok(Arc::clone(&uses))
    }

    /// The member that the service signs for, if it does and is one.
    pub(crate) fn signs_for(&self, state: &State) -> Option<NodeId> {
        // The member may have rotated the key since the server started.
        let key = self.signer_key.as_ref()?;
        let (node, _) = state
            .members
            .iter()
            .find(|(_, member)| member.voting_keys().contains(key))?;
        Some(node)
    }

    /// The key of the member that the service signs for.
    pub(crate) fn signer(&self) -> Result<&Mutex<JournaledKey>, HttpError> {
        let off = || HttpError::not_found("signing.off", "this server has no signing key");
        (self.signer.as_ref()).ok_or_else(|| {
            off().hint("submit signed statements, or run `althing serve --sign-as MEMBER`")
        })
    }
}

/// A request that may be answered: the service, and the client that shares it with others.
#[derive(Clone)]
pub(crate) struct Asker {
    pub(crate) service: Arc<Service>,
    pub(crate) client: Client,
}

impl FromRequestParts<Arc<Service>> for Asker {
    type Rejection = HttpError;

    async fn from_request_parts(
        parts: &mut Parts,
        service: &Arc<Service>,
    ) -> Result<Self, HttpError> {
        let client = parts.extensions.get::<Client>().cloned();
        let service = Arc::clone(service);
        // Fails closed where somebody forgets to ask who it is.
        let client = client.ok_or_else(|| HttpError::internal("access.unasked", "nobody asked"));
        client.map(|client| Self { service, client })
    }
}

impl Asker {
    /// Reads a bounded part of the files or computes, on a thread of its own, when it is the client's turn.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, HttpError> + Send + 'static,
    ) -> Result<T, HttpError> {
        self.run(&self.service.reads, work).await
    }

    /// As [`read`](Self::read), where it goes through the whole ledger.
    pub(crate) async fn read_through<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, HttpError> + Send + 'static,
    ) -> Result<T, HttpError> {
        self.run(&self.service.long_reads, work).await
    }

    /// Everything that waits for a member or for everybody, and that ended behind an entry; for the member's own people also
    /// what it used. It waits for the disk.
    pub(crate) fn status(
        &self,
        state: &SettledState<'_>,
        node: Option<NodeId>,
        after: Option<u64>,
    ) -> StatusView {
        let status = StatusView::of(state, node, after);
        match self.uses() {
            Some(uses) => status.with_uses(state, uses.as_deref()),
            None => status,
        }
    }

    /// Everything that the member used lately, where that is the client's to know. It waits for the disk.
    pub(crate) fn uses(&self) -> Option<io::Result<Arc<UseCounts>>> {
        self.client.is_own.then(|| self.service.uses())
    }

    /// The operator's blocks. Who set them and why is not for other members to see.
    pub(crate) fn visible_blocks(&self, authorizer: &Authorizer) -> Vec<Block> {
        let mut blocks = authorizer.blocks().to_vec();
        for block in blocks.iter_mut().filter(|_| !self.client.is_own) {
            block.by.clear();
            block.reason.clear();
        }
        blocks
    }

    /// A place for a stream.
    pub(crate) async fn stream(&self) -> Result<ShareGuard, HttpError> {
        self.turn(&self.service.streams, 1).await
    }

    /// Room for so many bytes, as long as they are received or sent.
    pub(crate) async fn room(&self, bytes: usize) -> Result<ShareGuard, HttpError> {
        self.turn(&self.service.bytes, bytes).await
    }

    async fn run<T: Send + 'static>(
        &self,
        shares: &FairShares,
        work: impl FnOnce() -> Result<T, HttpError> + Send + 'static,
    ) -> Result<T, HttpError> {
        let place = self.turn(shares, 1).await?;
        let done = spawn_blocking(move || {
            let _place = place;
            work()
        });
        let done = done.await;
        done.unwrap_or_else(|error| Err(HttpError::internal("server.panic", error)))
    }

    async fn turn(&self, shares: &FairShares, count: usize) -> Result<ShareGuard, HttpError> {
        let patience = self.service.patience;
        let place = shares.take(&self.client.id, count, patience).await;
        place.ok_or_else(|| {
            let seconds = patience.as_secs();
            let message = format!("the server is overloaded: the request waited {seconds} s");
            HttpError::busy("limit.turn", message).hint("retry with fewer concurrent requests")
        })
    }
}
