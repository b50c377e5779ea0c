//! A connection on which every request has a deadline.
//!
//! The blocking client can't give up on a silent server, so this runs the asynchronous one on the calling thread.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::runtime::{self, Handle, Runtime};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_postgres::error::{DbError, SqlState};
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::{
    AsyncMessage, CancelToken, Client, Config, Error, IsolationLevel, NoTls, Socket, Statement,
    Transaction,
};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::address::DatabaseAddress;
use super::failure::{Cause, ServerError};

/// How long to wait for a graceful shutdown of the connection.
const GOODBYE: Duration = Duration::from_millis(100);

/// Turns on synchronous commits, because a server may be configured to acknowledge a commit before it is durable. A
/// warning is the only sign that a commit stopped waiting for its standbys.
const INSIST_ON_DURABILITY: &str = "SET client_min_messages = warning;
    SELECT set_config('synchronous_commit', 'on', false)
    WHERE current_setting('synchronous_commit') IN ('off', 'local')";

/// Has the server end the session about 20 s after this machine vanishes, which releases the write lock. Keepalives
/// notice an idle session, and the timeout one with an unacknowledged reply. Stricter settings stay.
///
/// It does not read `pg_settings`, because a hardened server revokes access to that view.
const NOTICE_A_VANISHED_CLIENT: &str = "SELECT set_config(name, most::text, false)
    FROM (VALUES ('tcp_keepalives_idle', 10), ('tcp_keepalives_interval', 5), ('tcp_user_timeout', 20000))
        AS wanted (name, most),
        current_setting(name, true) AS setting
    WHERE CASE WHEN setting ~ '^[0-9]+$' THEN setting::bigint NOT BETWEEN 1 AND most END";

/// A session with a server that accepts writes.
pub(super) struct Connection {
    // Dropped before the driver, which then closes the session.
    pub(super) client: Client,
    /// The statement that inserts a batch, prepared on first use.
    pub(super) insert: Option<Statement>,
    /// The server's position in the URL.
    pub(super) server: usize,
    pub(super) driver: Driver,
}

/// Runs a connection's requests.
pub(super) struct Driver {
    /// `None` only while this is dropped.
    runtime: Option<Runtime>,
    /// The task that reads and writes the socket.
    task: Option<JoinHandle<()>>,
    messages: Arc<Messages>,
    silence_timeout: Duration,
    tls: Option<MakeRustlsConnect>,
}

/// The asynchronous notices and notifications that the server has sent.
#[derive(Default)]
struct Messages {
    /// True if it warned that a commit may not have reached its standbys.
    is_in_doubt: AtomicBool,
    notified: Notify,
}

impl Connection {
    /// Connects to a server that accepts writes. The URL's servers are tried in order, starting with `first`.
    pub(super) fn open(address: &DatabaseAddress, first: usize) -> Result<Self, ServerError> {
        let mut driver = Driver::new(address)?;
        let limit = address.connect_timeout();
        let mut failures = Vec::new();

        let count = address.server_count();
        for server in (0..count).cycle().skip(first).take(count) {
            let resolved = driver.run_within(limit, address.resolve(server));
            let configs = resolved.unwrap_or_else(|error| {
                failures.push(error);
                Vec::new()
            });
            for config in configs {
                match driver.connect(&config, limit) {
                    Ok(client) => {
                        return Ok(Self {
                            client,
                            insert: None,
                            server,
                            driver,
                        });
                    }
                    Err(error) => failures.push(error),
                }
            }
        }

        // Among equal causes, report the first server's error. The later servers usually just say that they are
        // standbys.
        let worst = failures.into_iter().rev().max_by_key(|error| error.cause);
        Err(worst.unwrap_or_else(|| ServerError::new(Cause::Unavailable, "no host has an address")))
    }
}

impl Driver {
    fn new(address: &DatabaseAddress) -> io::Result<Self> {
        Ok(Self {
            tls: address.tls()?,
            runtime: Some(
                runtime::Builder::new_current_thread()
                    .enable_all()
                    .build()?,
            ),
            task: None,
            messages: Arc::default(),
            silence_timeout: address.silence_timeout(),
        })
    }

    fn connect(&mut self, config: &Config, limit: Duration) -> Result<Client, ServerError> {
        let messages = Arc::clone(&self.messages);
        let (client, task) = match self.tls.clone() {
            None => self.run_within(limit, start_session(config, NoTls, messages)),
            Some(tls) => self.run_within(limit, start_session(config, tls, messages)),
        }?;
        self.task = Some(task);
        Ok(client)
    }

    /// Waits for the answer to a request that the server has no reason to delay.
    pub(super) fn run<T>(
        &self,
        request: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, ServerError> {
        self.run_within(self.silence_timeout, request)
    }

    pub(super) fn run_within<T, E: Into<ServerError>>(
        &self,
        limit: Duration,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<T, ServerError> {
        match self.wait(limit, request) {
            Some(answer) => answer.map_err(Into::into),
            None => Err(ServerError::silence(limit)),
        }
    }

    /// Runs a commit, and cancels it after `limit`. If the commit was waiting for a standby, it stays committed on the
    /// primary, and the server sends a warning.
    pub(super) fn commit<T>(
        &self,
        token: &CancelToken,
        limit: Duration,
        request: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, ServerError> {
        let mut request = pin!(request);
        if let Some(answer) = self.wait(limit, request.as_mut()) {
            return Ok(answer?);
        }

        let cancelled = self.run(async {
            match self.tls.clone() {
                None => token.cancel_query(NoTls).await?,
                Some(tls) => token.cancel_query(tls).await?,
            }
            request.await
        });
        // Whatever the error is, the commit may have succeeded.
        cancelled.map_err(|error| ServerError::new(Cause::NoAnswer, error))
    }

    /// Waits for a notification on a channel that the session listens to, or until `at_most` has passed.
    pub(super) fn await_notification(&self, at_most: Duration) {
        self.wait(at_most, self.messages.notified.notified());
    }

    /// Returns whether the server warned of a commit that may not be durable since this was last asked.
    pub(super) fn take_doubt(&self) -> bool {
        self.messages.is_in_doubt.swap(false, Ordering::SeqCst)
    }

    fn wait<T>(&self, limit: Duration, future: impl Future<Output = T>) -> Option<T> {
        let runtime = self.runtime.as_ref()?;
        runtime.block_on(async { timeout(limit, future).await.ok() })
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        // Blocking would panic inside another runtime. The server then just sees the socket close.
        if let Some(task) = self.task.take()
            && Handle::try_current().is_err()
        {
            self.wait(GOODBYE, task);
        }
        if let Some(runtime) = self.runtime.take() {
            // Dropping the runtime would block until any hung DNS lookup returns.
            runtime.shutdown_background();
        }
    }
}

/// Begins a transaction that sees what others have committed while it waited for a lock. The database's default may be
/// a stricter level, in which it would go on reading from before that wait.
pub(super) async fn begin(client: &mut Client) -> Result<Transaction<'_>, Error> {
    let transaction = client.build_transaction();
    transaction
        .isolation_level(IsolationLevel::ReadCommitted)
        .start()
        .await
}

async fn start_session<T>(
    config: &Config,
    tls: T,
    messages: Arc<Messages>,
) -> Result<(Client, JoinHandle<()>), Error>
where
    T: MakeTlsConnect<Socket>,
    T::Stream: Send + 'static,
{
    let (client, mut connection) = config.connect(tls).await?;

    let task = tokio::spawn(async move {
        // After an error, the client's requests fail because the connection is closed.
        while let Some(Ok(message)) = poll_fn(|context| connection.poll_message(context)).await {
            match message {
                AsyncMessage::Notice(notice) if is_abandoned_standby_wait(&notice) => {
                    messages.is_in_doubt.store(true, Ordering::SeqCst);
                }
                AsyncMessage::Notification(_) => messages.notified.notify_one(),
                _ => {}
            }
        }
    });

    client
        .batch_execute(&[INSIST_ON_DURABILITY, NOTICE_A_VANISHED_CLIENT].join(";"))
        .await?;
    Ok((client, task))
}

/// Whether a notice says that a commit may not have reached the standbys. The SQLSTATE is generic and the text is
/// translated, so this goes by the server function that raised it. If a proxy strips that, every warning counts.
fn is_abandoned_standby_wait(notice: &DbError) -> bool {
    match notice.routine() {
        Some(routine) => routine.starts_with("SyncRep"),
        None => *notice.code() == SqlState::WARNING,
    }
}
