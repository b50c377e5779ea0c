//! The writer thread, which combines all waiting submissions into one durable write (group commit).
//!
//! The thread holds the write lock for a *turn*, in which it writes one or more batches. It then releases the lock, so
//! that other processes can write to the same log.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a writer has a clock and threads"
)]

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::book::{RecordBook, records_dir};
use super::disk::check_reserve;
use super::settings::Settings;
use crate::chain::line::{EncodedBatch, Head};
use crate::chain::verify::DatedHead;
use crate::ledger::Ledger;
use crate::records::import::log_reader::LogReader;
use crate::records::import::positions;
use crate::records::import::repeats::Repeats;
use crate::records::privacy::follow_ups::RequestIndex;
use crate::records::{
    LogOptions, LogReport, PositionLock, Positions, RecordEvent, RecordKind, RecordLog,
    RecordedLog, RecordsError,
};
use crate::storage::{AppendError, LockTimeout};

/// How long a busy writer keeps the write lock.
const TURN: Duration = Duration::from_millis(250);
/// How long an idle writer waits for another submission before it releases the write lock.
const IDLE: Duration = Duration::from_millis(20);

/// A batch of this size takes no further submissions.
const FULL_BYTES: usize = 4 << 20;

/// A batch of this size is written on another thread, so that the next batch can be prepared meanwhile.
const LONG_BYTES: usize = 256 << 10;

/// The outcome of a submission. Submissions in the same write share its error.
pub type RecordResult = Result<RecordedLog, Arc<RecordsError>>;

type SubmissionOutcome = Result<LogReport, Arc<RecordsError>>;
type AnswerCallback = Box<dyn FnOnce(SubmissionOutcome) + Send>;

/// Returns the new value of a position, given the report with the numbers of the records.
type PositionValue = Box<dyn FnOnce(&LogReport) -> String + Send>;

/// A handle for recording what a member's models and agents did, each call with the ledger's verdict.
///
/// Clones share one writer, and can be used from any thread. Other processes may write to the same log. For a
/// model's answers, [`PredictionLog` may suit you better](crate::records#records-or-predictionlog).
///
/// ```no_run
/// use althing::records::{LogOptions, RecordKind};
/// use althing::{Ledger, Records};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let records = Records::open(&Ledger::open("governance")?)?;
/// let options = LogOptions::new(RecordKind::Prediction, Some("did:example:triage".parse()?));
/// let report = records.append(options, r#"{"request":"b1f6","patient":"Anna Lind","risk":0.93}"#)?;
/// assert_eq!((report.recorded, report.denied), (1, 0));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct Records {
    dir: Arc<Path>,
    wait: LockTimeout,
    queue: Sender<LogSubmission>,
    is_closed: Arc<AtomicBool>,
    /// This must be declared after `queue`: dropping it joins the thread, which ends only once the queue is dropped.
    _thread: Arc<WriterThread>,
}

/// Joins the writer thread when the last handle is dropped. Exiting while it holds the write lock would look like a
/// crash.
#[derive(Debug)]
struct WriterThread(Option<JoinHandle<()>>);

impl Drop for WriterThread {
    fn drop(&mut self) {
        let _ = self.0.take().map(JoinHandle::join);
    }
}

struct LogSubmission {
    content: SubmissionContent,
    position: Option<(PathBuf, PositionValue)>,
    answer: AnswerCallback,
}

impl LogSubmission {
    const fn has_calls(&self) -> bool {
        matches!(self.content, SubmissionContent::Lines(..))
    }

    fn has_follow_ups(&self) -> bool {
        matches!(&self.content, SubmissionContent::Lines(options, _) if options.kind == RecordKind::FollowUp)
    }
}

enum SubmissionContent {
    Lines(Arc<LogOptions>, Vec<u8>),
    Events(Vec<RecordEvent>),
}

impl Records {
    /// Starts a writer for the records in the ledger's directory, using the ledger's clock. The files are created with
    /// the first record.
    ///
    /// # Errors
    /// [`RecordsError::Closed`] if its thread can't be started.
    pub fn open(ledger: &Ledger) -> Result<Self, RecordsError> {
        let (queue, submissions) = channel();
        let is_closed = Arc::default();
        let writer = RecordWriter {
            ledger: ledger.clone(),
            submissions,
            waiting: VecDeque::new(),
            is_closed: Arc::clone(&is_closed),
        };
        let thread = thread::Builder::new().name("records".into());
        let thread = thread
            .spawn(move || writer.run())
            .map_err(|_| RecordsError::Closed)?;

        Ok(Self {
            dir: ledger.dir().into(),
            wait: ledger.options().wait,
            queue,
            is_closed,
            _thread: Arc::new(WriterThread(Some(thread))),
        })
    }

    /// Records lines of a log, all or none, and returns once they are durable. Empty lines are left out.
    ///
    /// # Errors
    /// [`RecordsError`]. No line is refused because of its content.
    pub fn append(
        &self,
        options: impl Into<Arc<LogOptions>>,
        lines: impl Into<Vec<u8>>,
    ) -> RecordResult {
        let (answer, answered) = channel();
        self.append_then(options, lines, move |result| drop(answer.send(result)));
        answered.recv().map_err(|_| RecordsError::Closed)?
    }

    /// As [`append`](Self::append), without waiting. The queue is unbounded, so the caller must limit what it submits.
    ///
    /// The writer calls each `answer` in the order of submission, or drops it if the writer has panicked. `answer` must
    /// not own a clone of this handle, because dropping the last clone waits for the writer.
    pub fn append_then(
        &self,
        options: impl Into<Arc<LogOptions>>,
        lines: impl Into<Vec<u8>>,
        answer: impl FnOnce(RecordResult) + Send + 'static,
    ) {
        self.append_with_then(options, lines, None, |outcome| {
            // These counts have no field for unjudged calls, which must not look granted.
            answer(outcome.map(|report| RecordedLog {
                denied: report.counts.denied + report.unjudged,
                ..report.counts
            }));
        });
    }

    /// As [`append`](Self::append), with warnings in the result.
    ///
    /// # Errors
    /// [`RecordsError`]. A doubtful row is marked, not refused.
    pub fn append_with(
        &self,
        options: impl Into<Arc<LogOptions>>,
        lines: impl Into<Vec<u8>>,
    ) -> Result<LogReport, Arc<RecordsError>> {
        let (answer, answered) = channel();
        self.append_with_then(options, lines, None, move |outcome| {
            drop(answer.send(outcome))
        });
        answered.recv().map_err(|_| RecordsError::Closed)?
    }

    /// As [`append_then`](Self::append_then), with warnings in the result. A `position` takes its new value
    /// if and only if rows are recorded, even across a crash. Hold its lock until the answer.
    pub fn append_with_then(
        &self,
        options: impl Into<Arc<LogOptions>>,
        lines: impl Into<Vec<u8>>,
        position: Option<(&PositionLock, String)>,
        answer: impl FnOnce(Result<LogReport, Arc<RecordsError>>) + Send + 'static,
    ) {
        let position = position.map(|(lock, value)| (lock, move |_: &LogReport| value));
        self.append_at_then(options, lines, position, answer);
    }

    /// As [`append_with_then`](Self::append_with_then), for a position that depends on the numbers of the records.
    #[doc(hidden)]
    pub fn append_at_then(
        &self,
        options: impl Into<Arc<LogOptions>>,
        lines: impl Into<Vec<u8>>,
        position: Option<(
            &PositionLock,
            impl FnOnce(&LogReport) -> String + Send + 'static,
        )>,
        answer: impl FnOnce(Result<LogReport, Arc<RecordsError>>) + Send + 'static,
    ) {
        let _ = self.queue.send(LogSubmission {
            content: SubmissionContent::Lines(options.into(), lines.into()),
            position: position.map(|(lock, value)| (lock.path(), Box::new(value) as PositionValue)),
            answer: Box::new(answer),
        });
    }

    /// Records events, all or none, and returns once they are durable.
    ///
    /// # Errors
    /// [`RecordsError`] if the records cannot be written.
    pub fn append_events(&self, events: Vec<RecordEvent>) -> RecordResult {
        let (answer, answered) = channel();
        self.append_events_then(events, move |result| drop(answer.send(result)));
        answered.recv().map_err(|_| RecordsError::Closed)?
    }

    /// Records events without waiting. See [`append_then`](Self::append_then) for `answer`.
    pub fn append_events_then(
        &self,
        events: Vec<RecordEvent>,
        answer: impl FnOnce(RecordResult) + Send + 'static,
    ) {
        let _ = self.queue.send(LogSubmission {
            content: SubmissionContent::Events(events),
            position: None,
            answer: Box::new(|outcome| answer(outcome.map(|report| report.counts))),
        });
    }

    #[doc(hidden)]
    #[must_use]
    pub fn log(&self) -> RecordLog {
        RecordLog::at(&*self.dir)
    }

    /// Opens the read positions that make imports exactly-once.
    ///
    /// # Errors
    /// [`RecordsError`] if the log cannot be opened for writing.
    pub fn positions(&self) -> Result<Positions, RecordsError> {
        Positions::open(&self.dir, self.wait)
    }

    /// Returns a function that makes all later writes fail. Call it from the `answer` of a failed submission, so that
    /// later lines are not recorded after a gap.
    pub fn closer(&self) -> impl Fn() + Send + use<> {
        let is_closed = Arc::clone(&self.is_closed);
        move || is_closed.store(true, SeqCst)
    }
}

struct RecordWriter {
    ledger: Ledger,
    submissions: Receiver<LogSubmission>,
    /// Submissions that were received, and did not fit into the last batch.
    waiting: VecDeque<LogSubmission>,
    is_closed: Arc<AtomicBool>,
}

impl RecordWriter {
    fn run(mut self) {
        let (mut book, mut requests) = (None, RequestIndex::default());
        let mut recent = None;
        let dir = self.ledger.dir().to_owned();
        while let Some(first) = self.next_within(Duration::MAX) {
            match self.begin_turn(&dir, &first, &mut book, &mut requests, &mut recent) {
                Ok((book, turn)) => turn.write_all(first, book),
                Err(error) => {
                    // Fail every queued submission now, or each would wait for the same timeout in turn.
                    let error = Arc::new(error);
                    self.waiting.extend(self.submissions.try_iter());
                    for submission in std::iter::once(first).chain(self.waiting.drain(..)) {
                        (submission.answer)(Err(Arc::clone(&error)));
                    }
                }
            }
            book.iter_mut().for_each(RecordBook::release);
        }
    }

    fn next_within(&mut self, timeout: Duration) -> Option<LogSubmission> {
        let received = self.waiting.pop_front();
        received.or_else(|| self.submissions.recv_timeout(timeout).ok())
    }

    fn begin_turn<'a>(
        &'a mut self,
        dir: &'a Path,
        first: &LogSubmission,
        book: &'a mut Option<RecordBook>,
        requests: &'a mut RequestIndex,
        recent: &'a mut Option<Box<Repeats>>,
    ) -> Result<(&'a mut RecordBook, WriterTurn<'a>), RecordsError> {
        let wait = self.ledger.options().wait;
        let book = match book {
            Some(book) => book,
            unopened => unopened.insert(RecordBook::open(dir, wait)?),
        };
        book.lock()?;

        // Only the lock tells which records are durable, but other processes must not wait while they are indexed.
        let written = book.tip().head.seq;
        if first.has_follow_ups()
            && requests.is_far_behind(written)
            && Settings::load(dir)?.has_erasable
        {
            book.release();
            // Files may be pruned meanwhile. The follow-up reads the rest under the lock, and reports any damage.
            let _ = requests.catch_up(dir, written);
            book.lock()?;
        }

        let turn = WriterTurn {
            reader: LogReader::open(dir, book.tip().head.seq, requests, recent)?,
            tip: book.tip(),
            begun: Instant::now(),
            writer: self,
        };
        Ok((book, turn))
    }
}

/// The writer's state while it holds the write lock.
struct WriterTurn<'a> {
    writer: &'a mut RecordWriter,
    reader: LogReader<'a>,
    /// The end of the last batch that was made, which may not be written yet.
    tip: DatedHead,
    begun: Instant,
}

impl WriterTurn<'_> {
    fn write_all(mut self, first: LogSubmission, book: &mut RecordBook) {
        let is_closed = &*Arc::clone(&self.writer.is_closed);
        let mut next = Some(self.batch(first));
        let dir = records_dir(self.writer.ledger.dir());
        while let Some(mut batch) = next {
            if batch.has_calls
                && let Ok(Some(lines)) = &batch.lines
                && let Err(error) = check_reserve(&dir, lines.bytes().len())
            {
                batch.lines = Err(error);
            }
            next = if batch.is_long() {
                thread::scope(|scope| {
                    scope.spawn(|| batch.write(book, is_closed));
                    self.next_batch()
                })
            } else {
                batch.write(book, is_closed);
                // If the write failed, end the turn.
                (book.tip() == self.tip)
                    .then(|| self.next_batch())
                    .flatten()
            };
        }

        // A call whose record was not written must not count as a duplicate when it is retried.
        if book.tip() != self.tip {
            *self.reader.recent = None;
        }
    }

    fn next_batch(&mut self) -> Option<RecordBatch> {
        if self.begun.elapsed() >= TURN {
            return None;
        }
        let first = self.writer.next_within(IDLE)?;
        if !self.can_take(&first) {
            self.writer.waiting.push_front(first);
            return None;
        }
        Some(self.batch(first))
    }

    /// Follow-ups that need a long search for their requests wait for the next turn, which prepares for them.
    fn can_take(&self, submission: &LogSubmission) -> bool {
        !submission.has_follow_ups() || self.reader.is_ready_for_follow_ups()
    }

    /// Builds a batch from `first` and as many of the waiting submissions as fit.
    fn batch(&mut self, first: LogSubmission) -> RecordBatch {
        let ledger = &self.writer.ledger;
        // Take the submissions before reading the ledger, so that each is judged by every decision made before it
        // arrived.
        self.writer
            .waiting
            .extend(self.writer.submissions.try_iter());
        let authorizer = ledger.authorizer_or_last();
        let now = authorizer
            .as_ref()
            .map_or_else(|_| ledger.now(), |authorizer| authorizer.now());

        let has_calls = first.has_calls();
        let mut asked_positions = Vec::new();
        let (mut next, mut answers) = (
            Some(first),
            Vec::<(AnswerCallback, SubmissionOutcome)>::new(),
        );
        self.reader.drafts.truncate(0);
        while let Some(it) = next.take() {
            let report = match (&it.content, &authorizer) {
                (SubmissionContent::Events(events), _) => {
                    let state = authorizer.as_ref().ok().map(|it| &**it.state());
                    for event in events {
                        self.reader.add_event(event, state);
                    }
                    Ok(RecordedLog {
                        recorded: events.len() as u64,
                        ..RecordedLog::default()
                    }
                    .into())
                }
                (SubmissionContent::Lines(options, lines), Ok(authorizer)) => {
                    // Reading stores the keys of new persons, which must not use up the reserve either.
                    let room = match answers.is_empty() {
                        true => check_reserve(&records_dir(ledger.dir()), 0),
                        false => Ok(()),
                    };
                    let tip = self.tip.head.seq;
                    room.and_then(|()| self.reader.read(options, lines, authorizer, tip))
                }
                (_, Err(error)) => Err(RecordsError::Ledger(error.clone().into())),
            };

            asked_positions.push(it.position);
            // Events may use the disk's reserve, so they share no batch with calls.
            let following = self.writer.waiting.front();
            let fits = following.is_some_and(|it| it.has_calls() == has_calls && self.can_take(it));
            // A failure ends the batch, so that it is reported before any later submission is written.
            if report.is_ok() && fits && self.reader.drafts.bytes() < FULL_BYTES {
                next = self.writer.waiting.pop_front();
            }
            answers.push((it.answer, report.map_err(Arc::new)));
        }

        // New person keys must be durable before any record refers to them.
        let synced = self.reader.persons.sync().map_err(RecordsError::from);
        let lines = synced.and_then(|()| self.reader.drafts.chain(&mut self.tip, now));
        if lines.is_err() {
            *self.reader.recent = None;
        }

        if let Ok(Some(lines)) = &lines {
            add_record_numbers(&mut answers, lines);
        }

        let mut positions = BTreeMap::new();
        for (position, (_, outcome)) in asked_positions.into_iter().zip(&answers) {
            if let (Some((path, value)), Ok(report)) = (position, outcome) {
                positions.insert(path, value(report));
            }
        }

        RecordBatch {
            tip: self.tip,
            lines,
            has_calls,
            positions,
            answers,
        }
    }
}

/// Gives each successful report the numbers of its first and last record in `lines`.
fn add_record_numbers(answers: &mut [(AnswerCallback, SubmissionOutcome)], lines: &EncodedBatch) {
    let mut entries = lines.entries().iter();
    for report in answers
        .iter_mut()
        .filter_map(|(_, report)| report.as_mut().ok())
    {
        let count = usize::try_from(report.counts.recorded).unwrap_or(usize::MAX);
        let last = count.checked_sub(1).and_then(|before| entries.nth(before));
        report.first_record = last.map(|entry| entry.seq + 1 - report.counts.recorded);
        report.last_record = last.map(|entry| Head {
            seq: entry.seq,
            hash: entry.hash,
        });
    }
}

/// The lines of one write, if there are any, and the callbacks that wait for it.
struct RecordBatch {
    /// The end of the chain after this write.
    tip: DatedHead,
    lines: Result<Option<EncodedBatch>, RecordsError>,
    has_calls: bool,
    positions: BTreeMap<PathBuf, String>,
    answers: Vec<(AnswerCallback, SubmissionOutcome)>,
}

impl RecordBatch {
    fn is_long(&self) -> bool {
        matches!(&self.lines, Ok(Some(lines)) if lines.bytes().len() >= LONG_BYTES)
    }

    fn write(self, book: &mut RecordBook, is_closed: &AtomicBool) {
        let written = match self.lines {
            _ if is_closed.load(SeqCst) => Err(RecordsError::Closed),
            Ok(Some(lines)) => (self.positions.into_iter())
                .try_for_each(|(path, value)| positions::prepare(&path, value, lines.head()))
                .and_then(|()| book.write(&lines)),
            // Calls may have been skipped as duplicates of those in the write before this one.
            Ok(None) if book.tip() != self.tip => {
                Err(AppendError::Io(std::io::Error::other("the previous write failed")).into())
            }
            nothing => nothing.map(drop),
        };
        let written = written.map_err(Arc::new);
        for (answer, report) in self.answers {
            answer(written.clone().and(report));
        }
    }
}
