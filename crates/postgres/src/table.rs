//! A ledger's table, as an upstream.

use std::fmt;
use std::io;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt as _;
use parking_lot::{Mutex, MutexGuard};
use tokio_postgres::types::Type;
use tokio_postgres::{Client, Error, Statement};

use super::address::DatabaseAddress;
use super::connection::{Connection, begin};
use super::failure::{Cause, ServerError, is_conflict};
use super::{moves, rows, schema, write_lock};
use althing::chain::line::{EncodedBatch, Head};
use althing::internal::closing::{self, ClosingStatements};
use althing::internal::filling::FillError;
use althing::internal::storage::LedgerReader;
use althing::storage::{AppendError, LockTimeout, Upstream, UpstreamBatch, UpstreamError};

/// The default timeout for an append, and for finding another server after a disconnect.
const PATIENCE: Duration = Duration::from_secs(60);

/// The same timeout for a caller that can do without the database. It is shorter than two request timeouts.
const URGENT_PATIENCE: Duration = Duration::from_secs(8);

/// The delay between connection attempts.
const PAUSE: Duration = Duration::from_millis(100);

/// The longest wait for the write lock in one request. Reads share the connection, and run between these requests.
const LOCK_SLICE: Duration = Duration::from_millis(250);
const BETWEEN_SLICES: Duration = Duration::from_millis(5);

/// How long a read waits for the connection before it opens a spare one. It is longer than [`LOCK_SLICE`].
const BUSY_TIMEOUT: Duration = Duration::from_millis(300);
const BUSY_POLL: Duration = Duration::from_millis(1);

/// The rows in a read's first request: the one with the reader's head, and one more. Most readers only want to know
/// whether there is another.
const FIRST_PAGE: i64 = 2;
const PAGE: i64 = 512;

/// The ledger of one schema, through one connection. While a slow request occupies it, reads use a second one.
///
/// The table's constraints implement compare-and-append: a row, which is one batch, must extend the last one. If the
/// response to an append is lost, it is retried unchanged on whichever server accepts writes by then, and its hash
/// prevents duplicates. The write lock is an advisory lock, released when the connection ends.
pub struct PostgresTable {
    address: DatabaseAddress,
    /// How long to wait for the first connection.
    first: Duration,
    /// The timeout for an append, and for finding another server after a disconnect.
    patience: Duration,
    is_interactive: bool,
    is_urgent: bool,
    tell: Option<Tell>,
    /// True once any connection has succeeded. Until then, the timeout for the first connection applies.
    has_served: AtomicBool,
    slot: Mutex<Slot>,
    /// Connected only while `slot` is busy. A thread that locks both locks this one first.
    spare: Mutex<Slot>,
}

/// A callback that is told when the table starts waiting for a server.
type Tell = Box<dyn Fn(&str) + Send + Sync>;

/// Chooses and locks the connection for a request.
type LockSlot = fn(&PostgresTable) -> MutexGuard<'_, Slot>;

/// The current connection, if any, and the state for reconnecting.
#[derive(Default)]
struct Slot {
    connection: Option<Connection>,
    /// The position in the URL of the server to try first.
    next_server: usize,
    /// True if the current outage has been announced.
    has_told: bool,
    /// For an urgent caller: when a request was last abandoned, and why.
    given_up: Option<(Instant, Cause, String)>,
}

impl fmt::Debug for PostgresTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PostgresTable")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl PostgresTable {
    /// The table at `address`. This does not connect yet.
    #[must_use]
    pub fn new(address: DatabaseAddress) -> Self {
        Self {
            address,
            first: Duration::ZERO,
            patience: PATIENCE,
            is_interactive: false,
            is_urgent: false,
            tell: None,
            has_served: AtomicBool::new(false),
            slot: Mutex::default(),
            spare: Mutex::default(),
        }
    }

    /// Sets the timeout for an append, and for finding another server after a disconnect. The default is a minute.
    #[must_use]
    pub const fn with_patience(mut self, patience: Duration) -> Self {
        self.patience = patience;
        self
    }

    /// Sets how long the first connection waits for a server, as during a failover. By default it tries once.
    #[must_use]
    pub const fn waiting(mut self, wait: LockTimeout) -> Self {
        self.first = match wait {
            LockTimeout::No => Duration::ZERO,
            LockTimeout::For(time) => time,
        };
        self
    }

    /// Calls `tell` with a message whenever it starts waiting for a server.
    #[must_use]
    pub fn telling(mut self, tell: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.tell = Some(Box::new(tell));
        self
    }

    /// Limits all requests except appends to the first connection's timeout, because a user may be waiting.
    #[doc(hidden)]
    #[must_use]
    pub const fn interactive(mut self) -> Self {
        self.is_interactive = true;
        self
    }

    /// Gives up on an append after about ten seconds, unless [`waiting`](Self::waiting) has allowed more. Requests that
    /// closely follow a failed one fail at once, so that their waits don't add up.
    #[doc(hidden)]
    #[must_use]
    pub fn urgent(mut self) -> Self {
        self.patience = self.first.max(URGENT_PATIENCE);
        self.is_urgent = true;
        self
    }

    /// The timeout for a transaction's commit, which may have to wait for a standby.
    fn commit_timeout(&self) -> Duration {
        self.patience.max(self.address.silence_timeout())
    }

    fn failed(&self, source: io::Error) -> UpstreamError {
        let name = self.name();
        UpstreamError::Failed { name, source }
    }

    fn lock(&self) -> MutexGuard<'_, Slot> {
        // The connection is still usable after a panic, because the server knows what was committed.
        self.slot.lock()
    }

    /// Locks the usual connection, or the spare one if that stays busy. A commit can wait a minute for a standby, and
    /// a server that has not read for two seconds stops answering checks.
    fn lock_for_reading(&self) -> MutexGuard<'_, Slot> {
        let mut spare = self.spare.lock();
        let began = Instant::now();
        let slot = loop {
            if let Some(slot) = self.slot.try_lock() {
                break slot;
            }
            if spare.connection.is_some() || began.elapsed() >= BUSY_TIMEOUT {
                return spare;
            }
            thread::sleep(BUSY_POLL);
        };

        // An idle spare would miss a failover. The next one starts with the server that is in use.
        *spare = Slot::default();
        if let Some(connection) = &slot.connection {
            spare.next_server = connection.server;
        }
        slot
    }

    fn connection<'a>(&self, slot: &'a mut Slot) -> Result<&'a mut Connection, ServerError> {
        let connection = match slot.connection.take() {
            Some(connection) => connection,
            None => Connection::open(&self.address, slot.next_server)?,
        };
        self.has_served.store(true, Ordering::SeqCst);
        Ok(slot.connection.insert(connection))
    }

    /// Makes a request that is safe to repeat.
    fn ask<T>(
        &self,
        ask: impl FnMut(&mut Connection) -> Result<T, ServerError>,
    ) -> Result<T, UpstreamError> {
        self.ask_on(Self::lock, ask)
    }

    fn ask_on<T>(
        &self,
        lock: LockSlot,
        ask: impl FnMut(&mut Connection) -> Result<T, ServerError>,
    ) -> Result<T, UpstreamError> {
        let patience = match self.is_interactive {
            true => self.first,
            false => self.patience,
        };
        let answer = self.ask_until_answered(lock, patience, ask);
        answer.map_err(|Unanswered { error, .. }| {
            if error.cause == Cause::NoTable && self.is_closed().unwrap_or(false) {
                return closing::closed(self.name());
            }
            self.failed(error.into_source())
        })
    }

    fn is_closed(&self) -> Result<bool, UpstreamError> {
        self.ask_on(Self::lock_for_reading, |it| {
            it.driver
                .run(schema::is_closed(&it.client, &self.address.schema))
        })
    }

    /// Tells the callback, if there is one, that the table is waiting for a server.
    fn say_that_it_waits(&self, error: &ServerError, time: Duration) {
        if let Some(tell) = &self.tell {
            let name = self.name();
            tell(&format!(
                "{name}: {error}; waiting up to {} s for a server that takes writes",
                time.as_secs_f64()
            ));
        }
    }

    /// Runs the request, reconnecting and retrying for up to `patience` until a server answers.
    fn ask_until_answered<T>(
        &self,
        lock: LockSlot,
        patience: Duration,
        mut ask: impl FnMut(&mut Connection) -> Result<T, ServerError>,
    ) -> Result<T, Unanswered> {
        // Start the clock before taking the mutex, so that the timeouts of queued callers don't add up.
        let began = Instant::now();
        let mut slot = lock(self);
        let mut was_sent = false;
        if let Some((at, cause, message)) = &slot.given_up
            && at.elapsed() < URGENT_PATIENCE
        {
            let error = ServerError::new(*cause, message);
            return Err(Unanswered { error, was_sent });
        }

        loop {
            let was_connected = slot.connection.is_some();
            let answer = self.connection(&mut slot).and_then(|connection| {
                ask(connection).inspect_err(|error| was_sent |= error.cause == Cause::NoAnswer)
            });
            let error = match answer {
                Ok(answer) => {
                    slot.has_told = false;
                    return Ok(answer);
                }
                Err(error) => error,
            };

            let has_served = self.has_served.load(Ordering::SeqCst);
            // A server that is being replaced may fail a login in other ways too, for example because it is full.
            let may_be_replaced =
                has_served && slot.connection.is_none() && error.cause == Cause::Other;
            if !error.cause.may_pass() && !may_be_replaced {
                return Err(Unanswered { error, was_sent });
            }
            slot.disconnect();
            if was_connected {
                // The failure of an existing connection says nothing about the other servers, so try them at least
                // once.
                continue;
            }

            let time = match has_served {
                true => patience,
                false => self.first,
            };
            if began.elapsed() >= time {
                if self.is_urgent {
                    slot.given_up = Some((Instant::now(), error.cause, error.to_string()));
                }
                return Err(Unanswered { error, was_sent });
            }
            if !std::mem::replace(&mut slot.has_told, true) {
                self.say_that_it_waits(&error, time);
            }
            thread::sleep(PAUSE);
        }
    }

    /// Inserts a batch. On a conflict, checks whether the same batch is already stored or the head has moved.
    async fn insert(
        &self,
        client: &Client,
        insert: &Statement,
        batch: &EncodedBatch,
    ) -> Result<Result<(), AppendError>, Error> {
        match rows::insert(client, insert, batch).await {
            Err(error) if is_conflict(&error) => {}
            inserted => return inserted.map(Ok),
        }

        let schema = &self.address.schema;
        let first = (batch.previous().seq + 1).cast_signed();
        let hash = batch.head().hash.as_bytes().as_slice();
        let select = format!("SELECT hash FROM {schema}.batches WHERE first = $1");
        let found = client.query_opt(&select, &[&first]).await?;
        // Each line's hash covers all earlier lines, so if the last hash matches, the whole batch does.
        if found.is_some_and(|row| row.get::<_, &[u8]>(0) == hash) {
            // The batch may exist only on the primary, if the earlier commit did not wait for the standbys. A new
            // commit waits for them, which makes the earlier one durable too.
            client.execute(rows::FORCE_COMMIT, &[]).await?;
            return Ok(Ok(()));
        }

        Ok(Err(AppendError::HeadMoved {
            expected: *batch.previous(),
            found: rows::head(client, schema).await?,
        }))
    }

    fn try_append(
        &self,
        connection: &mut Connection,
        batch: &EncodedBatch,
    ) -> Result<Result<(), AppendError>, ServerError> {
        let Connection {
            client,
            insert,
            driver,
            ..
        } = connection;
        let insert = match insert {
            Some(insert) => insert,
            None => insert.insert(driver.run(rows::prepare_insert(client, &self.address.schema))?),
        };

        // Clear any earlier warning, so that only a warning about this commit counts.
        driver.take_doubt();
        let outcome = driver.commit(
            &client.cancel_token(),
            self.patience,
            self.insert(client, insert, batch),
        )?;
        if outcome.is_ok() && driver.take_doubt() {
            let doubt = io::Error::other("the server warns that its standbys may not have it");
            return Ok(Err(AppendError::DurabilityUnknown(doubt)));
        }
        Ok(outcome)
    }
}

/// A request that no server answered, or that a server rejected.
struct Unanswered {
    error: ServerError,
    /// True if a server may have received the request.
    was_sent: bool,
}

impl Slot {
    /// Ends a connection that has failed. Its server is tried last next time, because it may be frozen.
    fn disconnect(&mut self) {
        if let Some(connection) = self.connection.take() {
            self.next_server = connection.server + 1;
        }
    }
}

impl Upstream for PostgresTable {
    fn set_up(&self) -> Result<(), UpstreamError> {
        self.ask(|Connection { client, driver, .. }| {
            driver.run_within(self.commit_timeout(), async {
                let transaction = begin(client).await?;
                schema::create(&transaction, &self.address.schema).await?;
                transaction.commit().await
            })
        })
    }

    fn check(&self) -> Result<(), UpstreamError> {
        let name = &self.address.schema;
        let problem = match self.ask(|it| it.driver.run(schema::version(&it.client, name)))? {
            Some(_) if self.is_closed()? => return Err(closing::closed(self.name())),
            Some(schema::VERSION) => return Ok(()),
            None => format!("there is no ledger in schema {name}"),
            Some(version) => format!(
                "schema {name} has version {version}, and this program knows version {}",
                schema::VERSION
            ),
        };
        Err(self.failed(io::Error::new(io::ErrorKind::NotFound, problem)))
    }

    fn wait_for_more(&self, at_most: Duration) -> Result<(), UpstreamError> {
        let listen = format!("LISTEN {}", self.address.schema);
        self.ask(|Connection { client, driver, .. }| {
            driver.run(client.batch_execute(&listen))?;
            driver.await_notification(at_most);
            Ok(())
        })
    }

    fn take_turn(&self, wait: LockTimeout) -> Result<(), UpstreamError> {
        let key = format!("althing turn {}", self.address.schema);
        let timeout = match wait {
            LockTimeout::No => Duration::ZERO,
            LockTimeout::For(time) => time,
        };
        let began = Instant::now();
        loop {
            let slice = timeout.saturating_sub(began.elapsed()).min(LOCK_SLICE);
            if self.ask(|it| it.driver.run(write_lock::take(&it.client, &key, slice)))? {
                return Ok(());
            }
            if began.elapsed() >= timeout {
                return Err(UpstreamError::InUse { name: self.name() });
            }
            thread::sleep(BETWEEN_SLICES);
        }
    }

    fn end_turn(&self) {
        let mut slot = self.lock();
        if let Some(Connection { client, driver, .. }) = &slot.connection
            && driver.run(write_lock::release(client)).is_err()
        {
            // Closing the connection releases the lock.
            slot.disconnect();
        }
    }

    fn append(&self, batch: &EncodedBatch) -> Result<(), AppendError> {
        let append = |connection: &mut Connection| self.try_append(connection, batch);
        match self.ask_until_answered(Self::lock, self.patience, append) {
            Ok(outcome) => outcome,
            Err(Unanswered { error, was_sent }) if was_sent => {
                Err(AppendError::DurabilityUnknown(io::Error::other(error)))
            }
            Err(Unanswered { error, .. }) => Err(AppendError::Io(io::Error::other(error))),
        }
    }

    fn rows_from(
        &self,
        head: &Head,
        take: &mut dyn FnMut(&UpstreamBatch<'_>) -> Result<(), UpstreamError>,
    ) -> Result<(), UpstreamError> {
        let select = format!(
            "SELECT first, last, hash, CASE WHEN last = $1 THEN '' ELSE lines END
             FROM {schema}.batches
             WHERE first >= coalesce($2, (SELECT max(first) FROM {schema}.batches WHERE first <= $1), 0)
             ORDER BY first LIMIT $3",
            schema = self.address.schema
        );
        // Where the next request starts, so that no row is passed on twice if the connection breaks.
        let mut resume_at: Option<i64> = None;
        let mut limit = FIRST_PAGE;
        loop {
            let count = self.ask_on(Self::lock_for_reading, |connection| {
                let Connection { client, driver, .. } = connection;
                let parameters = [Some(head.seq.cast_signed()), resume_at, Some(limit)];
                let parameters = parameters.map(|value| (value, Type::INT8));
                let mut rows = pin!(driver.run(client.query_typed_raw(&select, parameters))?);

                let mut count = 0;
                while let Some(row) = driver.run(rows.try_next())? {
                    let first: i64 = row.get(0);
                    let batch = UpstreamBatch {
                        first: first.cast_unsigned(),
                        last: row.get::<_, i64>(1).cast_unsigned(),
                        hash: row.get(2),
                        lines: row.get(3),
                    };
                    if let Err(refused) = take(&batch) {
                        return Ok(Err(refused));
                    }
                    resume_at = Some(first.saturating_add(1));
                    count += 1;
                }
                Ok(Ok(count))
            })??;
            if count < limit {
                return Ok(());
            }
            limit = PAGE;
        }
    }

    fn name(&self) -> String {
        self.address.to_string()
    }

    fn fill_ledger(
        &self,
        source: &LedgerReader,
        before_commit: Box<dyn FnOnce() -> io::Result<()> + '_>,
    ) -> Result<Head, FillError> {
        // This is not retried, because `before_commit` may have moved the source.
        let mut slot = self.lock();
        let filled = self.connection(&mut slot).and_then(|connection| {
            let schema = &self.address.schema;
            moves::fill(
                connection,
                schema,
                source,
                before_commit,
                self.commit_timeout(),
            )
        });
        filled.map_err(|error| {
            slot.disconnect();
            self.failed(error.into_source())
        })?
    }

    fn close_ledger(&self, last: Option<&Head>) -> Result<(), UpstreamError> {
        let mut was_sent = false;
        let is_closed = self.ask(|connection| {
            moves::close(
                connection,
                &self.address.schema,
                last,
                self.commit_timeout(),
            )
            .inspect_err(|error| was_sent |= error.cause == Cause::NoAnswer)
        });
        match is_closed {
            Ok(true) => Ok(()),
            // The unanswered attempt may still commit, and may be what holds the table's lock.
            _ if was_sent => Err(self.failed(io::Error::other(
                "the request to close it got no answer, so it may or may not be closed",
            ))),
            Ok(false) => Err(UpstreamError::InUse { name: self.name() }),
            Err(error) => Err(error),
        }
    }

    fn closing_statements(&self) -> Option<ClosingStatements> {
        Some(schema::closing_statements(&self.address.schema))
    }
}
