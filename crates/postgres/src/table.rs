//! A ledger's table, as an upstream.

use std::fmt;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use postgres::error::SqlState;
use postgres::fallible_iterator::FallibleIterator as _;
use postgres::{Client, Row};

use super::address::{DatabaseAddress, with_sources};
use super::connection::{Connection, ServerError, first_of, is_conflict};
use super::schema;
use althing::chain::line::{EncodedBatch, Head};
use althing::storage::{AppendError, LockTimeout, Upstream, UpstreamBatch, UpstreamError};
use althing::values::digest::Digest;

/// Time that an append looks for a server that takes it, after the one that it had is gone; and how long a
/// server may take for it.
const PATIENCE: Duration = Duration::from_secs(60);

/// Commits something that nobody reads.
const COMMIT: &str = "SELECT pg_logical_emit_message(true, 'althing', '')";

/// Between two looks.
const PAUSE: Duration = Duration::from_millis(100);

/// The ledger of one schema, through one connection.
///
/// The table's constraints implement compare-and-append: a row, which is one batch, must extend the last one. If the
/// response to an append is lost, it is retried unchanged on whichever server accepts writes by then, and its hash
/// prevents duplicates. The write lock is an advisory lock, released when the connection ends.
pub struct PostgresTable {
    address: DatabaseAddress,
    /// Time that the first server is waited for.
    first: Duration,
    /// Time that another server is waited for, and the end of an append.
    patience: Duration,
    tell: Option<Tell>,
    slot: Mutex<Slot>,
}

/// Whom to tell that a server is waited for.
type Tell = Box<dyn Fn(&str) + Send + Sync>;

/// A place for one connection.
#[derive(Default)]
struct Slot {
    connection: Option<Connection>,
    /// True if there ever was one: a server that was never there is not waited for.
    has_served: bool,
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
            tell: None,
            slot: Mutex::default(),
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

    fn failed(&self, source: io::Error) -> UpstreamError {
        let name = self.name();
        UpstreamError::Failed { name, source }
    }

    fn lock(&self) -> MutexGuard<'_, Slot> {
        // A connection behind a panic is as good as any: the server knows what was committed.
        self.slot.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Asks what may be asked again where there is no answer.
    fn ask<T>(
        &self,
        ask: impl FnMut(&mut Connection) -> Result<T, postgres::Error>,
    ) -> Result<T, UpstreamError> {
        let answer = self.ask_until_answered(ask);
        answer.map_err(|unanswered| self.failed(unanswered.error))
    }

    /// Says that there is no server at the moment.
    fn say_that_it_waits(&self, error: &io::Error, time: Duration) {
        if let Some(tell) = &self.tell {
            let name = self.name();
            tell(&format!(
                "{name}: {error}; waiting up to {} s for a server that takes writes",
                time.as_secs_f64()
            ));
        }
    }

    /// Asks on one connection after the other, for as long as a server that is gone may be replaced.
    fn ask_until_answered<T>(
        &self,
        mut ask: impl FnMut(&mut Connection) -> Result<T, postgres::Error>,
    ) -> Result<T, Unanswered> {
        let mut slot = self.lock();
        let began = Instant::now();
        let mut is_first = true;
        let mut was_sent = false;
        loop {
            let answer = match slot.connection(&self.address) {
                Ok(connection) => ask(connection).map_err(|error| {
                    was_sent |= may_have_arrived(&error);
                    ServerError::from(&error)
                }),
                Err(error) => Err(error),
            };
            let ServerError { error, may_pass } = match answer {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            if !may_pass {
                return Err(Unanswered { error, was_sent });
            }
            slot.connection = None;
            let time = if slot.has_served {
                self.patience
            } else {
                self.first
            };
            if began.elapsed() >= time {
                return Err(Unanswered { error, was_sent });
            }
            if std::mem::take(&mut is_first) {
                self.say_that_it_waits(&error, time);
            }
            thread::sleep(PAUSE);
        }
    }

    /// Returns what became of a batch that the constraints refused: it is there already, or another is.
    fn judge(
        &self,
        connection: &mut Connection,
        batch: &EncodedBatch,
    ) -> Result<Result<(), AppendError>, postgres::Error> {
        let schema = &self.address.schema;
        let select = format!("SELECT hash FROM {schema}.batches WHERE first = $1");
        let found = connection.client.query_opt(&select, &[&first_of(batch)])?;
        // Each line binds all lines before it: if the last is ours, all are.
        if found.is_some_and(|row| row.get::<_, &[u8]>(0) == batch.head().hash.as_bytes()) {
            // It may be there and nowhere else: an earlier commit may not have waited for its standbys.
            // One behind it does.
            connection.client.execute(COMMIT, &[])?;
            return Ok(Ok(()));
        }
        let select = format!("SELECT last, hash FROM {schema}.batches ORDER BY first DESC LIMIT 1");
        let head = connection.client.query_opt(&select, &[])?;
        let head = head.map_or(Head::GENESIS, |row| Head {
            seq: row.get::<_, i64>(0).cast_unsigned(),
            hash: digest(row.get(1)),
        });
        Ok(Err(AppendError::HeadMoved {
            expected: *batch.previous(),
            found: head,
        }))
    }

    fn try_append(
        &self,
        connection: &mut Connection,
        batch: &EncodedBatch,
    ) -> Result<Result<(), AppendError>, postgres::Error> {
        let schema = &self.address.schema;
        // Only a warning about this commit counts.
        connection.take_doubt();
        let appended = connection.within(self.patience, |connection| {
            match connection.insert(schema, batch) {
                Err(error) if is_conflict(&error) => self.judge(connection, batch),
                inserted => inserted.map(Ok),
            }
        });
        let outcome = match appended {
            Ok(outcome) => outcome?,
            Err(error) => return Ok(Err(AppendError::Io(error))),
        };
        if outcome.is_ok() && connection.take_doubt() {
            let doubt = io::Error::other("the server warns that its standbys may not have it");
            return Ok(Err(AppendError::DurabilityUnknown(doubt)));
        }
        Ok(outcome)
    }
}

/// Nobody answered, or the answer was no.
struct Unanswered {
    error: io::Error,
    /// True if a server may have got the question.
    was_sent: bool,
}

impl Slot {
    fn connection(&mut self, address: &DatabaseAddress) -> Result<&mut Connection, ServerError> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => Connection::open(address).map_err(|error| ServerError {
                may_pass: error.may_pass || self.has_served,
                ..error
            })?,
        };
        self.has_served = true;
        Ok(self.connection.insert(connection))
    }
}

/// Returns whether the server may have got what was sent, and not have lived to answer.
fn may_have_arrived(error: &postgres::Error) -> bool {
    error
        .code()
        .is_none_or(|code| *code == SqlState::ADMIN_SHUTDOWN || *code == SqlState::CRASH_SHUTDOWN)
}

impl Upstream for PostgresTable {
    fn set_up(&self) -> Result<(), UpstreamError> {
        self.ask(|connection| schema::create(&mut connection.client, &self.address.schema))
    }

    fn check(&self) -> Result<(), UpstreamError> {
        let name = &self.address.schema;
        let problem = match self.ask(|it| schema::version(&mut it.client, name))? {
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
        self.ask(|connection| {
            connection.client.batch_execute(&listen)?;
            let mut notifications = connection.client.notifications();
            notifications.timeout_iter(at_most).next().map(drop)
        })
    }

    fn take_turn(&self, wait: LockTimeout) -> Result<(), UpstreamError> {
        let key = format!("althing turn {}", self.address.schema);
        let taken = self.ask(|connection| {
            let client = &mut connection.client;
            let attempt = "SELECT pg_try_advisory_lock(hashtextextended($1, 0))";
            let is_free: bool = client.query_one(attempt, &[&key])?.get(0);
            match wait {
                LockTimeout::For(time) if !is_free => wait_for_turn(client, &key, time),
                _ => Ok(is_free),
            }
        })?;
        if taken {
            return Ok(());
        }
        Err(UpstreamError::InUse { name: self.name() })
    }

    fn end_turn(&self) {
        let mut slot = self.lock();
        let unlock = "SELECT pg_advisory_unlock_all()";
        if let Some(connection) = &mut slot.connection
            && connection.client.execute(unlock, &[]).is_err()
        {
            // The end of the connection gives the lock back.
            slot.connection = None;
        }
    }

    fn append(&self, batch: &EncodedBatch) -> Result<(), AppendError> {
        let asked = self.ask_until_answered(|connection| self.try_append(connection, batch));
        match asked {
            Ok(outcome) => outcome,
            Err(Unanswered { error, was_sent }) if was_sent => {
                Err(AppendError::DurabilityUnknown(error))
            }
            Err(Unanswered { error, .. }) => Err(AppendError::Io(error)),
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
             WHERE first >= coalesce((SELECT max(first) FROM {schema}.batches WHERE first <= $1), 0)
             ORDER BY first",
            schema = self.address.schema
        );
        let from = head.seq.cast_signed();
        let mut pass_on = |row: &Row| {
            take(&UpstreamBatch {
                first: row.get::<_, i64>(0).cast_unsigned(),
                last: row.get::<_, i64>(1).cast_unsigned(),
                hash: row.get(2),
                lines: row.get(3),
            })
        };
        self.ask(|connection| {
            let mut rows = connection.client.query_raw(&select, [&from])?;
            let mut next = rows.next()?;
            // From the first row on, an error is no reason to ask again: the row would be taken twice.
            Ok(loop {
                let Some(row) = next else { break Ok(()) };
                if let Err(refused) = pass_on(&row) {
                    break Err(refused);
                }
                match rows.next() {
                    Ok(row) => next = row,
                    Err(error) => break Err(self.failed(io::Error::other(with_sources(&error)))),
                }
            })
        })?
    }

    fn name(&self) -> String {
        self.address.to_string()
    }
}

/// Waits in line; whether it is this writer's turn then.
fn wait_for_turn(client: &mut Client, key: &str, time: Duration) -> Result<bool, postgres::Error> {
    // None at all would mean for ever.
    let milliseconds = time.as_millis().clamp(1, i32::MAX as u128);
    client.batch_execute(&format!("SET lock_timeout = {milliseconds}"))?;
    let lock = "SELECT pg_advisory_lock(hashtextextended($1, 0))";
    let taken = client.execute(lock, &[&key]);
    client.batch_execute("SET lock_timeout = 0")?;
    match taken {
        Ok(_) => Ok(true),
        Err(error) if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE) => Ok(false),
        Err(error) => Err(error),
    }
}

/// A hash of the table's, for people to read.
fn digest(bytes: &[u8]) -> Digest {
    <[u8; 32]>::try_from(bytes).map_or(Digest::of(bytes), Digest::from_bytes)
}
