//! Ledgers that live in a shared store, such as a database, with the local files as a cache.
//!
//! Appends go to the upstream first and to the files second. Lines that others appended are fetched and verified as on
//! opening. The local copy is therefore an ordinary [`FileStore`], which can be replayed, searched and exported. It
//! also acts as a witness: an upstream that has lost or changed earlier lines is refused.

use std::fmt::Debug;
use std::io::{self, Read};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use memchr::memchr;

use super::AppendError;
use super::backend::{Storage, StorageFile as _};
use super::closing::ClosingStatements;
use super::file::FileStore;
use super::filling::FillError;
use super::{EntryStore as _, LedgerReader, LockTimeout, io_code, tip_after};
use crate::chain::batches::BatchAssembler;
use crate::chain::line::{EncodedBatch, Head, Line};
use crate::chain::lines::{LineEnding, LineReader, ReadLineError};
use crate::chain::verify::{DatedHead, VerifyError};
use crate::values::codes;
use crate::values::digest::Digest;

/// A shared store that several machines append to.
///
/// Safety depends only on [`append`](Self::append), which is an atomic compare-and-append. The write lock merely avoids
/// wasted work. A panic in a read or a write counts as a failure of that call.
///
/// Give every call a timeout, because a call that hangs blocks `Node::follow` and the node's shutdown.
pub trait Upstream: Debug + Send + Sync {
    /// Creates or upgrades the schema that a ledger needs in the store. It is idempotent. By default it does nothing.
    ///
    /// # Errors
    /// [`UpstreamError::Failed`]
    fn set_up(&self) -> Result<(), UpstreamError> {
        Ok(())
    }

    /// Checks that the store is reachable, and has a schema that this version understands. By default it does
    /// nothing, and the first read finds out.
    ///
    /// # Errors
    /// [`UpstreamError::Failed`]
    fn check(&self) -> Result<(), UpstreamError> {
        Ok(())
    }

    /// Waits until something is appended, or until `at_most` has passed. The result does not say which happened. By
    /// default it sleeps.
    ///
    /// # Errors
    /// [`UpstreamError::Failed`]
    #[allow(clippy::disallowed_methods, reason = "such a store is polled")]
    fn wait_for_more(&self, at_most: Duration) -> Result<(), UpstreamError> {
        std::thread::sleep(at_most);
        Ok(())
    }

    /// Acquires the upstream's write lock, waiting for up to the timeout. By default there is no lock. If you implement
    /// this, implement [`end_turn`](Self::end_turn) too.
    ///
    /// # Errors
    /// [`UpstreamError::InUse`], [`UpstreamError::Failed`]
    fn take_turn(&self, _wait: LockTimeout) -> Result<(), UpstreamError> {
        Ok(())
    }

    /// Releases the upstream's write lock.
    fn end_turn(&self) {}

    /// Appends `batch` atomically and durably, if the head is still the one that it continues. If the batch is already
    /// there, because the response to an earlier attempt was lost, it is not stored again.
    ///
    /// # Errors
    /// [`AppendError`]; its documentation says for each case what became of the batch.
    fn append(&self, batch: &EncodedBatch) -> Result<(), AppendError>;

    /// Calls `take` for each row in order, starting with the row that ends with `head`. That first row's lines may be
    /// omitted. If `head` is the genesis, there is no such row, and all rows are passed in full.
    ///
    /// It may stop early, as with `LIMIT 100`, once it has passed a row after `head`: it is called again until no new
    /// row comes.
    ///
    /// # Errors
    /// [`UpstreamError`], including any that `take` returns.
    fn rows_from(
        &self,
        head: &Head,
        take: &mut dyn FnMut(&UpstreamBatch<'_>) -> Result<(), UpstreamError>,
    ) -> Result<(), UpstreamError>;

    /// The store's name for messages. It must not contain secrets.
    fn name(&self) -> String;

    /// Sets the store up and appends the batches of `source` that it lacks, all or nothing. Returns its earlier head.
    /// `before_commit` runs once the store has accepted every batch, and before any reader sees one. By default it is
    /// unsupported.
    #[doc(hidden)]
    fn fill_ledger(
        &self,
        _source: &LedgerReader,
        _before_commit: Box<dyn FnOnce() -> io::Result<()> + '_>,
    ) -> Result<Head, FillError> {
        Err(FillError::Io(io::ErrorKind::Unsupported.into()))
    }

    /// Makes every later read and write fail, without losing a row. With `last`, it fails with
    /// [`UpstreamError::InUse`] unless that is the head. It is idempotent. By default it is unsupported.
    #[doc(hidden)]
    fn close_ledger(&self, _last: Option<&Head>) -> Result<(), UpstreamError> {
        Err(UpstreamError::Failed {
            name: self.name(),
            source: io::ErrorKind::Unsupported.into(),
        })
    }

    /// `None` if the store can't be closed.
    #[doc(hidden)]
    fn closing_statements(&self) -> Option<ClosingStatements> {
        None
    }
}

/// Turns a panic in a store into an error. The panic would otherwise end the thread that polls or writes, and the ledger
/// would go on answering without hearing of a revocation.
pub(super) fn catch_panic<T>(call: impl FnOnce() -> T) -> io::Result<T> {
    catch_unwind(AssertUnwindSafe(call)).map_err(|_| io::Error::other("the store panicked"))
}

fn failure_of(upstream: &dyn Upstream, source: io::Error) -> UpstreamError {
    let name = upstream.name();
    UpstreamError::Failed { name, source }
}

/// Reads to the last row, however few the store returns at a time. A row that is left unread could be a revocation.
fn read_rows(
    upstream: &dyn Upstream,
    head: &Head,
    take: &mut dyn FnMut(&UpstreamBatch<'_>) -> Result<(), UpstreamError>,
) -> Result<(), UpstreamError> {
    let mut reached = *head;
    loop {
        let from = reached;
        let mut take_once = |row: &UpstreamBatch<'_>| {
            // Each further call starts with the row that the one before it ended with.
            if from != *head && row.last == from.seq && row.hash == from.hash.as_bytes() {
                return Ok(());
            }
            take(row)?;
            if let Ok(hash) = row.hash.try_into() {
                reached = Head {
                    seq: row.last,
                    hash: Digest::from_bytes(hash),
                };
            }
            Ok(())
        };
        catch_panic(|| upstream.rows_from(&from, &mut take_once))
            .map_err(|panic| failure_of(upstream, panic))??;

        if reached.seq <= from.seq {
            return Ok(());
        }
    }
}

pub(super) fn unlock(upstream: &dyn Upstream) {
    // If the lock stays held, the next write reports that.
    let _ = catch_panic(|| upstream.end_turn());
}

/// A batch as the upstream stores it.
#[derive(Debug, Clone, Copy)]
pub struct UpstreamBatch<'a> {
    /// The number of its first line.
    pub first: u64,
    /// The number of its last line.
    pub last: u64,
    /// The hash of its last line.
    pub hash: &'a [u8],
    /// Its lines, each with its line feed.
    pub lines: &'a [u8],
}

/// A line of a row, without its line feed.
struct Piece<'a> {
    bytes: &'a [u8],
    is_first: bool,
    is_last: bool,
}

impl<'a> UpstreamBatch<'a> {
    fn pieces(&self) -> impl Iterator<Item = Piece<'a>> {
        let mut rest = Some(self.lines);
        let mut is_first = true;
        std::iter::from_fn(move || {
            let lines = rest?;
            let end = memchr(b'\n', lines).unwrap_or(lines.len());
            let (bytes, after) = lines.split_at(end);
            rest = after.get(1..).filter(|after| !after.is_empty());
            Some(Piece {
                bytes,
                is_first: std::mem::take(&mut is_first),
                is_last: rest.is_none(),
            })
        })
    }

    /// Checks that the row's columns agree with one of its lines.
    fn check(&self, piece: &Piece<'_>, line: &Line<'_>) -> Result<(), Refused> {
        let (first, last) = (!piece.is_first, !piece.is_last);
        let columns = [
            ("first number", first || self.first == line.seq),
            ("last number", last || self.last == line.seq),
            ("hash", last || self.hash == line.entry_hash.as_bytes()),
            ("end", last || self.lines.ends_with(b"\n")),
        ];
        match columns.into_iter().find(|(_, is_right)| !is_right) {
            Some((column, _)) => Err(Refused::Column(column)),
            None => Ok(()),
        }
    }
}

/// Why a row was refused.
enum Refused {
    Chain(VerifyError),
    /// The named column disagrees with the row's lines.
    Column(&'static str),
}

impl From<VerifyError> for Refused {
    fn from(error: VerifyError) -> Self {
        Self::Chain(error)
    }
}

/// An upstream operation failed.
#[derive(Debug, thiserror::Error)]
pub enum UpstreamError {
    /// Another writer holds the lock.
    #[error("{name}: another process is writing")]
    InUse {
        /// The upstream.
        name: String,
    },
    /// The upstream can't be reached, or returned an error.
    ///
    /// A source of the kind [`PermissionDenied`](io::ErrorKind::PermissionDenied) means that it refuses this client.
    /// That makes grants unavailable, whereas any other failure counts as an outage.
    #[error("{name}: {source}")]
    Failed {
        /// The upstream.
        name: String,
        /// The underlying error.
        source: io::Error,
    },
    /// An entry differs from the one that it returned earlier.
    #[error("{name}: entry {seq} has changed since it was cached here")]
    Changed {
        /// The upstream.
        name: String,
        /// The entry.
        seq: u64,
    },
    /// An entry that it returned earlier is missing.
    #[error("{name}: entry {seq} is cached here but is no longer there")]
    Gone {
        /// The upstream.
        name: String,
        /// The entry.
        seq: u64,
    },
    /// A line does not continue the chain.
    #[error("{name}: entry {seq} is refused: {error}")]
    Chain {
        /// The upstream.
        name: String,
        /// The entry.
        seq: u64,
        /// The reason.
        error: VerifyError,
    },
    /// A batch's columns do not match its lines.
    #[error("{name}: the {column} stored with entry {seq} does not match its line")]
    Column {
        /// The upstream.
        name: String,
        /// The entry.
        seq: u64,
        /// The column.
        column: &'static str,
    },
    /// The last batch is incomplete.
    #[error("{name}: the batch after entry {seq} is incomplete")]
    HalfABatch {
        /// The upstream.
        name: String,
        /// The last entry of the last complete batch.
        seq: u64,
    },
    /// The local cache can't be read or written.
    #[error("the cache of {name}: {source}")]
    Copy {
        /// The upstream.
        name: String,
        /// The underlying error.
        source: io::Error,
    },
}

impl UpstreamError {
    /// The stable error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::InUse { .. } => codes::LEDGER_IN_USE,
            Self::Failed { .. } => codes::UPSTREAM_FAILED,
            Self::Changed { .. } => "upstream.changed",
            Self::Gone { .. } => "upstream.gone",
            Self::Chain { error, .. } => error.code(),
            Self::Column { .. } => "upstream.column",
            Self::HalfABatch { .. } => "upstream.half-a-batch",
            Self::Copy { source, .. } => io_code(source),
        }
    }

    /// Returns whether the upstream's history is invalid, as opposed to unreachable.
    #[must_use]
    pub const fn is_of_history(&self) -> bool {
        match self {
            Self::Changed { .. }
            | Self::Gone { .. }
            | Self::Chain { .. }
            | Self::Column { .. }
            | Self::HalfABatch { .. } => true,
            Self::InUse { .. } | Self::Failed { .. } | Self::Copy { .. } => false,
        }
    }

    /// Returns whether the upstream answers, but turns this client away.
    #[doc(hidden)]
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        self.has_kind(io::ErrorKind::PermissionDenied)
    }

    /// Returns whether the upstream answers, but is not set up for a ledger.
    #[doc(hidden)]
    #[must_use]
    pub fn is_missing_ledger(&self) -> bool {
        self.has_kind(io::ErrorKind::NotFound)
    }

    /// Returns whether the upstream does not have this operation.
    #[doc(hidden)]
    #[must_use]
    pub fn is_unsupported(&self) -> bool {
        self.has_kind(io::ErrorKind::Unsupported)
    }

    fn has_kind(&self, kind: io::ErrorKind) -> bool {
        matches!(self, Self::Failed { source, .. } if source.kind() == kind)
    }
}

impl<S: Storage> FileStore<S> {
    /// Makes this store a cache of `upstream`, and releases it. Other writers may append until
    /// [`resume`](super::EntryStore::resume), which fetches their lines.
    pub fn follow(&mut self, upstream: Arc<dyn Upstream>) {
        self.release();
        self.upstream = Some(upstream);
    }

    /// Returns whether this store is the cache of an upstream.
    #[must_use]
    pub const fn is_copy(&self) -> bool {
        self.upstream.is_some()
    }

    /// The upstream of which this store is the cache.
    pub(crate) const fn upstream(&self) -> Option<&Arc<dyn Upstream>> {
        self.upstream.as_ref()
    }

    /// Acquires the upstream's write lock, and fetches what other writers have appended.
    pub(super) fn lock_upstream(
        &mut self,
        upstream: &dyn Upstream,
        wait: LockTimeout,
    ) -> Result<(), UpstreamError> {
        catch_panic(|| upstream.take_turn(wait)).map_err(|panic| failure_of(upstream, panic))??;
        let pulled = self.catch_up(upstream);
        if pulled.is_err() {
            unlock(upstream);
        }
        pulled
    }

    /// Fetches what others have appended, without taking the write lock. A power loss before the next sync may lose the
    /// local copy of those lines, in which case they are fetched again.
    ///
    /// # Errors
    /// [`UpstreamError`]. Complete batches before the error are kept.
    pub fn catch_up(&mut self, upstream: &dyn Upstream) -> Result<(), UpstreamError> {
        let head = self.contents.tip.head;
        let mut incoming = Incoming::of(upstream.name(), self.contents.tip);
        read_rows(upstream, &head, &mut |row| {
            if incoming.is_of_head(row, &head)? {
                return Ok(());
            }
            for piece in row.pieces() {
                if let Some(batch) = incoming.take(row, &piece)? {
                    self.append_unsynced(&batch)
                        .map_err(|source| UpstreamError::Copy {
                            name: incoming.name.clone(),
                            source,
                        })?;
                }
            }
            Ok(())
        })?;
        incoming.end(&head)
    }

    /// Appends and syncs complete batches that another writer produced. A cache writes them to its upstream first.
    ///
    /// # Errors
    /// If they don't continue the chain, or can't be written.
    pub fn copy_lines(&mut self, lines: &[u8]) -> io::Result<()> {
        let mut batches = BatchAssembler::after(self.contents.tip);
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            let line = line.strip_suffix(b"\n").unwrap_or(line);
            let batch = batches.push(line, |_| Ok::<_, VerifyError>(()));
            if let Some(batch) = batch.map_err(io::Error::other)? {
                if let Some(upstream) = &self.upstream {
                    upstream.append(&batch).map_err(io::Error::other)?;
                }
                self.append_unsynced(&batch)?;
            }
        }
        self.contents.file.sync()
    }

    /// Appends a batch to the files without syncing it. The caller has verified that it continues the tip.
    pub(super) fn append_unsynced(&mut self, batch: &EncodedBatch) -> io::Result<()> {
        let bytes = batch.bytes();
        self.make_room(bytes.len() as u64)?;
        self.contents.file.append(bytes)?;
        if let Some(hash) = &mut self.contents.hash {
            hash.update(bytes);
        }
        self.contents.active.bytes += bytes.len() as u64;
        self.contents.tip = tip_after(batch);
        Ok(())
    }
}

/// Returns whether `upstream` has a row after `head`. Fails if it lacks `head` itself.
pub(super) fn has_rows_after(upstream: &dyn Upstream, head: &Head) -> Result<bool, UpstreamError> {
    let tip = DatedHead {
        head: *head,
        timestamp: None,
    };
    let mut incoming = Incoming::of(upstream.name(), tip);
    let mut has_more = false;
    let read = read_rows(upstream, head, &mut |row| {
        if incoming.is_of_head(row, head)? {
            return Ok(());
        }
        has_more = true;
        // An error is the only way to stop early.
        Err(UpstreamError::InUse {
            name: String::new(),
        })
    });

    if !has_more {
        read?;
        incoming.end(head)?;
    }
    Ok(has_more)
}

/// Compares `upstream` with a copy of it, byte by byte and column by column. Returns the upstream's number of entries.
///
/// # Errors
/// [`UpstreamError`] with the first difference. Beyond the end of the copy, only the hash chain is checked.
pub fn compare(upstream: &dyn Upstream, copy: impl Read) -> Result<u64, UpstreamError> {
    let name = upstream.name();
    let unreadable = |error: ReadLineError| UpstreamError::Copy {
        name: name.clone(),
        source: io::Error::other(error),
    };
    let mut lines = LineReader::new(copy);
    let mut incoming = Incoming::of(name.clone(), DatedHead::default());

    read_rows(upstream, &Head::GENESIS, &mut |row| {
        for piece in row.pieces() {
            let ours = lines.next_line().map_err(unreadable)?;
            let ours = ours.filter(|line| line.ending == LineEnding::LineFeed);
            if ours.is_some_and(|line| line.bytes != piece.bytes) {
                let seq = incoming.next_seq();
                let found = if piece.is_first { row.first } else { seq };
                return Err(incoming.differs(seq, Some(found)));
            }
            incoming.take(row, &piece)?;
        }
        Ok(())
    })?;

    incoming.end(&Head::GENESIS)?;
    let rest = lines.next_line().map_err(unreadable)?;
    match rest.filter(|line| line.ending == LineEnding::LineFeed) {
        Some(_) => Err(incoming.differs(incoming.next_seq(), None)),
        None => Ok(incoming.lines.tip().head.seq),
    }
}

/// Verifies the upstream's rows as they arrive, and assembles their lines into batches.
struct Incoming {
    name: String,
    lines: BatchAssembler,
    /// True once the row that ends with the local head was seen, or if the cache is empty.
    has_begun: bool,
}

impl Incoming {
    const fn of(name: String, tip: DatedHead) -> Self {
        Self {
            name,
            lines: BatchAssembler::after(tip),
            has_begun: tip.head.seq == 0,
        }
    }

    /// Returns whether this is the first row, which is already cached. Fails if that row does not end with `head`.
    fn is_of_head(&mut self, row: &UpstreamBatch<'_>, head: &Head) -> Result<bool, UpstreamError> {
        if std::mem::replace(&mut self.has_begun, true) {
            return Ok(false);
        }
        if row.last == head.seq && row.hash == head.hash.as_bytes() {
            return Ok(true);
        }
        let is_there = row.first <= head.seq && head.seq <= row.last;
        Err(self.differs(head.seq, is_there.then_some(head.seq)))
    }

    /// Verifies the next line of `row`, and returns the batch if the line completes one.
    fn take(
        &mut self,
        row: &UpstreamBatch<'_>,
        piece: &Piece<'_>,
    ) -> Result<Option<EncodedBatch>, UpstreamError> {
        let taken = (self.lines).push(piece.bytes, |line| row.check(piece, line));
        taken.map_err(|refused| {
            let (name, seq) = (self.name.clone(), self.next_seq());
            match refused {
                Refused::Chain(error) => UpstreamError::Chain { name, seq, error },
                Refused::Column(column) => UpstreamError::Column { name, seq, column },
            }
        })
    }

    const fn next_seq(&self) -> u64 {
        self.lines.tip().head.seq.saturating_add(1)
    }

    fn end(&self, head: &Head) -> Result<(), UpstreamError> {
        if !self.has_begun {
            return Err(self.differs(head.seq, None));
        }
        if self.lines.batch_complete() {
            return Ok(());
        }
        Err(UpstreamError::HalfABatch {
            name: self.name.clone(),
            seq: self.lines.committed().head.seq,
        })
    }

    /// Returns the error for an upstream that lacks the expected entry `seq`. `found` is the number of the entry in its
    /// place, if there is one.
    fn differs(&self, seq: u64, found: Option<u64>) -> UpstreamError {
        let name = self.name.clone();
        if found.is_none_or(|found| found > seq) {
            return UpstreamError::Gone { name, seq };
        }
        UpstreamError::Changed { name, seq }
    }
}
