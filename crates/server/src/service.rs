//! The state shared by all handlers.

mod asker;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::{Mutex, Semaphore, oneshot, watch};
use tokio::time::timeout;

use crate::api::metrics::Metrics;
use crate::api::records::RecordDesk;
use crate::auth::access::{AccessMode, TokenScope};
use crate::auth::expiring::TokenUses;
use crate::auth::tokenless::TokenlessChecks;
use crate::auth::tokens::{ApiToken, TokenFile};
use crate::blocking::blocking;
use crate::error::HttpError;
use crate::http::classes::Capacities;
use crate::pages::LoginCookies;
use crate::tasks::mail::{Outbox, SmtpRelay};
use crate::{MailAddress, ProxyLogin, PublicUrl, ServeError, ServerConfig};
use althing::authorization::{Authorizer, Unavailable};
use althing::ledger::clock::system_time;
use althing::ledger::signing::JournaledKey;
use althing::ledger::{LedgerObserver, LedgerView, Moment, WriteTrouble};
use althing::records::{Records, UseCounts};
use althing::storage::LedgerFiles;
use althing::values::time::Seconds;
use althing::{Ledger, LedgerError, NodeId, PublicKey, State};
use althing_app::Access;
use althing_app::situation::{RecordCache, Situation};
use althing_app::status::Inquiry;
use althing_hosting::internal::{Replication, Serving};
use althing_hosting::{MachineKey, Node};
use althing_views::wording::vocabulary::Vocabulary;

pub(crate) use asker::Asker;

/// How long a request waits to read the entries that other processes have written.
const NEWS: Duration = Duration::from_secs(2);

/// The timeout for probing the writer, and for catching up with the database.
const PROBE: Duration = Duration::from_secs(1);

/// The state that all handlers and background tasks of one server share.
pub(crate) struct Service {
    pub(crate) dir: PathBuf,
    pub(crate) ledger: Ledger,
    /// The ledger's files. Only the entries up to the head of the ledger's view count.
    pub(crate) files: LedgerFiles,
    pub(crate) news: Arc<LedgerNews>,
    pub(crate) access: AccessMode,
    pub(crate) proxy_login: Option<ProxyLogin>,
    pub(crate) mail_from: Option<MailAddress>,
    pub(crate) sends_mail: bool,
    pub(crate) smtp_relay: Option<SmtpRelay>,
    pub(crate) outbox: Outbox,
    pub(crate) tokens: TokenFile,
    /// `None` if access is open, or the token could not be left in a state directory.
    pub(crate) owner_token: Option<ApiToken>,
    pub(crate) token_uses: TokenUses,
    pub(crate) tokenless: TokenlessChecks,
    pub(crate) cookies: LoginCookies,
    pub(crate) form_results: crate::pages::FormResults,
    pub(crate) patience: Duration,
    pub(crate) url: PublicUrl,
    /// `None` without TLS.
    pub(crate) certificate: Option<watch::Receiver<crate::http::tls::ServedCertificate>>,
    /// Becomes true when the service shuts down.
    pub(crate) ending: watch::Sender<bool>,
    /// The latest authorizer, for requests that wait for a denial.
    pub(crate) answers: watch::Sender<Option<Authorizer>>,
    pub(crate) waiting_leases: Semaphore,
    pub(crate) checks: crate::api::checks::Checks,
    pub(crate) gates: crate::api::leases::Gates,
    pub(crate) records: RecordDesk,
    pub(crate) denials: althing::DenialLog,
    pub(crate) node: Arc<Node>,
    pub(crate) machine: Option<MachineKey>,
    pub(crate) anchor_interval: Seconds,
    pub(crate) shares_use: bool,
    pub(crate) state_directory: Option<PathBuf>,
    pub(crate) record_cache: RecordCache,
    signer: Option<Mutex<JournaledKey>>,
    signer_key: Option<PublicKey>,
    capacities: Capacities,
}

/// Notifications of ledger changes, for streams, metrics and the log.
#[derive(Debug)]
pub(crate) struct LedgerNews {
    /// The number of the last entry.
    pub(crate) head: watch::Sender<u64>,
    /// Changes whenever peers or replicas have something new to fetch.
    pub(crate) for_peers: watch::Sender<()>,
    pub(crate) metrics: Metrics,
}

impl LedgerNews {
    /// Creates the channels, and the settings that make a node publish to them.
    pub(crate) fn new(config: &ServerConfig) -> (Arc<Self>, Serving) {
        let news = Arc::new(Self {
            head: watch::Sender::new(0),
            for_peers: watch::Sender::new(()),
            metrics: Metrics::default(),
        });
        let for_peers = news.for_peers.clone();
        let serving = Serving {
            url: config.url.of(""),
            key: config.machine.clone(),
            observer: Some(Arc::clone(&news) as Arc<dyn LedgerObserver>),
            on_news: Some(Box::new(move || for_peers.send_replace(()))),
        };
        (news, serving)
    }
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
        node: Arc<Node>,
        news: Arc<LedgerNews>,
    ) -> Result<Self, ServeError> {
        let (files, ledger) = (LedgerFiles::of_dir(&config.ledger), node.ledger().clone());
        news.head
            .send_modify(|head| *head = ledger.last_view().map_or(0, |view| view.head.seq));
        let records = Records::open(&ledger).map_err(io::Error::other)?;

        Ok(Self {
            node,
            access: config.effective_access(),
            machine: config.machine,
            record_cache: RecordCache::default(),
            denials: althing::DenialLog::start(records.clone()).map_err(io::Error::other)?,
            records: RecordDesk::start(records),
            ledger,
            files,
            news,
            proxy_login: config.proxy_login,
            anchor_interval: config.anchor_interval,
            shares_use: config.shares_use,
            state_directory: config.state_directory,
            mail_from: config.mail_from,
            sends_mail: config.mail.is_some(),
            smtp_relay: config.smtp_relay,
            outbox: Outbox::open(&config.ledger, config.mail.is_some()),
            tokens: TokenFile::of_ledger(&config.ledger),
            owner_token: None,
            token_uses: TokenUses::default(),
            tokenless: TokenlessChecks::new(),
            dir: config.ledger,
            cookies: LoginCookies::new(
                config.tls.is_some() || config.url.is_secure(),
                &config.url.prefix,
            )
            .map_err(io::Error::other)?,
            form_results: crate::pages::FormResults::default(),
            url: config.url,
            patience: config.patience,
            certificate: None,
            ending: watch::Sender::new(false),
            answers: watch::Sender::new(None),
            waiting_leases: Semaphore::new((config.connections / 2).min(Semaphore::MAX_PERMITS)),
            checks: crate::api::checks::Checks::default(),
            gates: crate::api::leases::Gates::default(),
            signer_key: (config.signer.as_ref()).map(|it| it.key.public_key().clone()),
            signer: config.signer.map(Mutex::new),
            capacities: Capacities::new(),
        })
    }

    /// A view of the ledger that includes every write that any process acknowledged before this call.
    ///
    /// # Errors
    /// A [`HttpError`] if no such view is available. A stale view is never returned instead.
    pub(crate) async fn view(&self) -> Result<Arc<LedgerView>, HttpError> {
        self.catch_up_with_database().await;
        self.view_of_files().await
    }

    /// The view for authentication, which is not async. It times out, because reading new entries may wait for the disk.
    pub(crate) fn blocking_view(&self) -> Result<Arc<LedgerView>, HttpError> {
        tokio::task::block_in_place(|| Handle::current().block_on(self.view_of_files()))
    }

    async fn view_of_files(&self) -> Result<Arc<LedgerView>, HttpError> {
        if self.ledger.is_current()
            && let Some(view) = self.ledger.last_view()
        {
            return Ok(view);
        }

        let ledger = self.ledger.clone();
        let read = timeout(NEWS, blocking(move || ledger.view())).await;
        let read = read.unwrap_or_else(|_| Ok(Err(LedgerError::Behind.into())));
        read?.map_err(|error| HttpError::busy(error.code(), error))
    }

    /// Fetches what other machines have written to the database since the last poll, so that a member finds the
    /// proposal that a command has just made. Checks don't wait for this.
    pub(crate) async fn catch_up_with_database(&self) {
        if !self.ledger.is_cache() || self.ledger.database_age().is_none_or(|age| age > NEWS) {
            return;
        }
        let ledger = self.ledger.clone();
        // Ignore a failure: the cache stays valid for two seconds, and after that every request fails.
        let _ = timeout(PROBE, blocking(move || ledger.read_database())).await;
    }

    /// Submits an empty batch to check that the writer responds.
    async fn probe_writer(&self) -> Result<(), HttpError> {
        let (answer, answered) = oneshot::channel();
        let probed = self
            .ledger
            .submit_then(Vec::new(), move |results| drop(answer.send(results)));
        probed.map_err(|error| HttpError::from(&error))?;
        answered
            .await
            .map(drop)
            .map_err(|_| (&LedgerError::Abandoned).into())
    }

    /// Checks that the server is healthy and can read its tokens and, on the host, that the ledger is writable.
    ///
    /// # Errors
    /// A [`HttpError`] that says why the server is not ready.
    pub(crate) async fn ready(self: &Arc<Self>) -> Result<Readiness, HttpError> {
        let health = self.authorizer().await?.health();
        if let Some(problem) = health.problem().filter(|_| !health.is_ready()) {
            // This route is public, so the details are left to the routes that require a token.
            let message = format!(
                "this server is not ready: its health state is {}",
                health.state()
            );
            return Err(HttpError::busy(problem.code(), message).hint(problem.hint()));
        }

        let tokens = self.tokens.clone();
        if let Err(error) = blocking(move || tokens.list()).await? {
            let message = "this server is not ready: it can't read its tokens";
            return Err(HttpError::busy(error.code(), message)
                .hint("run `althing token list` on the server"));
        }

        let mut is_writer_busy = false;
        if self.node.is_host() {
            match timeout(PROBE, self.probe_writer()).await {
                Ok(asked) => asked?,
                // The writer is busy with something else, so rely on its last reported state.
                Err(_) => is_writer_busy = true,
            }
        }
        if let Some(WriteTrouble {
            code,
            message,
            hint,
        }) = self.ledger.trouble().filter(|_| self.node.is_host())
        {
            return Err(HttpError::busy(code, message).hint(hint));
        }

        Ok(Readiness {
            view: self.view().await?,
            is_writer_busy,
        })
    }

    /// The authorizer for one request. It uses a blocking thread only if it has to read entries.
    pub(crate) async fn authorizer(&self) -> Result<Authorizer, HttpError> {
        self.catch_up_with_database().await;
        Ok(self.current_authorizer().await?)
    }

    /// Like [`authorizer`](Self::authorizer), but for checks. While the ledger can't be read, blocks and pending stops
    /// still deny. A server that is cut off, as after a suspend, first tries to get in touch.
    pub(crate) async fn authorizer_or_last(&self) -> Result<Authorizer, HttpError> {
        let mut current = self.current_authorizer().await;
        if current.as_ref().is_ok_and(Authorizer::is_cut_off) {
            let node = Arc::clone(&self.node);
            current = blocking(move || Replication::of(&node).authorizer_in_touch()).await?;
        }
        Ok(current.or_else(|cause| self.ledger.last_authorizer(cause))?)
    }

    async fn current_authorizer(&self) -> Result<Authorizer, Unavailable> {
        if let Some(authorizer) = self.ledger.try_authorizer() {
            return Ok(authorizer);
        }
        let ledger = self.ledger.clone();
        match timeout(NEWS, blocking(move || ledger.authorizer())).await {
            Ok(Ok(read)) => read,
            _ => Err(Arc::new(LedgerError::Behind).into()),
        }
    }

    /// The group's current state.
    pub(crate) async fn now(&self) -> Result<Moment, HttpError> {
        Ok(Moment::of(self.authorizer().await?))
    }

    /// The member's recent use of models and agents, from its records. This blocks on disk I/O.
    pub(crate) fn uses(&self, authorizer: &Authorizer) -> io::Result<Arc<UseCounts>> {
        self.record_cache.assessed(&self.dir, authorizer)
    }

    pub(crate) fn situation<'a>(&'a self, authorizer: &'a Authorizer) -> Situation<'a> {
        Situation::now(&self.node, authorizer).with_cache(&self.record_cache)
    }

    /// The `Situation` that pages and mail are rendered from. It leaves out warnings about software unless the records
    /// or a token with the `check` scope suggest that some software is connected. This reads files.
    pub(crate) fn board_situation<'a>(&'a self, authorizer: &'a Authorizer) -> Situation<'a> {
        let situation = self.situation(authorizer);
        // Software that only checks leaves no records, so its token is the only sign of it.
        let may_check = |token: &ApiToken| token.scopes.contains(&TokenScope::Check);
        match self.tokens.list() {
            Ok(tokens) if !tokens.iter().any(may_check) => situation.for_board(),
            _ => situation,
        }
    }

    /// The parameters for computing this server's status for one reader. This reads files.
    pub(crate) fn inquiry<'a>(
        &'a self,
        access: Access,
        member: Option<NodeId>,
        vocabulary: Vocabulary<'a>,
    ) -> Inquiry<'a> {
        Inquiry {
            vocabulary,
            member,
            access,
            credentials: self.tokens.credentials(system_time()),
            state_directory: self.state_directory.as_deref(),
            is_out_of_touch: false,
        }
    }

    /// The member that the service signs for; `None` if it has no signing key, or the key belongs to no member.
    pub(crate) fn signs_for(&self, state: &State) -> Option<NodeId> {
        // The member may have rotated the key since the server started.
        let key = self.signer_key.as_ref()?;
        let (node, _) = state
            .members
            .iter()
            .find(|(_, member)| member.voting_keys().contains(key))?;
        Some(node)
    }

    /// The member that the server signs for, or else the one whose machine key it has. This reads files.
    pub(crate) fn own_member(&self, state: &State) -> Option<NodeId> {
        self.signs_for(state)
            .or_else(|| self.node.own_member(state))
    }

    /// The key of the member that the service signs for.
    pub(crate) fn signer(&self) -> Result<&Mutex<JournaledKey>, HttpError> {
        let off = || HttpError::not_found("signing.off", "this server has no signing key");
        (self.signer.as_ref()).ok_or_else(|| {
            off().hint("submit signed statements, or run `althing serve --sign-as MEMBER`")
        })
    }
}

/// The result of a successful readiness check.
pub(crate) struct Readiness {
    pub(crate) view: Arc<LedgerView>,
    /// True if the writer did not respond within [`PROBE`].
    pub(crate) is_writer_busy: bool,
}
