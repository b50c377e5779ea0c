//! A log on standard input, handed to the writer as it comes.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use memchr::memchr_iter;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use signal_hook::consts::{SIGINT, SIGTERM};

use crate::error::CliError;
use crate::exit::ExitReason;
use althing::records::{LogForm, RecordResult, RecordedLog, Records, RecordsError, wrong_form};
use althing::storage::AppendError;

/// Bytes that are read at a time, and the most lines of one submission: their records always fit into one write.
const READ_BYTES: usize = 256 << 10;
const MOST_LINES: usize = 1_024;

/// The most bytes that wait for the writer. A submission counts as a kibibyte at least.
const WAITING_BYTES: usize = 4 << 20;

/// The longest line, in bytes.
pub const MAX_LINE_BYTES: usize = 64 << 20;

/// The silence after which a signal or a failed write is noticed: 100 ms.
const SILENCE: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};

/// Time for which lines that keep coming are still taken after a signal.
const GRACE: Duration = Duration::from_secs(1);

/// Records standard input up to its end, or until the program is told to stop. After a failure the records are those of the
/// log's first lines, and the error says of how many.
pub fn record(records: Records, form: LogForm) -> Result<RecordedLog, CliError> {
    let mut log = PendingLog {
        records,
        form: Arc::new(form),
        waiting: VecDeque::new(),
        waiting_bytes: 0,
        recorded_lines: 0,
        report: RecordedLog::default(),
        failure: None,
    };
    let read = log.read_all();
    log.collect_answers(0);
    // The writer ends, and with it every other owner of its error.
    drop((log.records, log.waiting));
    let is_unsure = matches!(
        log.failure.as_deref(),
        Some(RecordsError::Append(AppendError::DurabilityUnknown(_)))
    );
    let mut error = match (log.failure, read) {
        (Some(error), _) => Arc::into_inner(error)
            .unwrap_or(RecordsError::Closed)
            .into(),
        (None, Err(error)) => {
            let message = format!("the log was not read to its end: {error}");
            CliError::new(ExitReason::Failure, "record.log", message)
        }
        (None, Ok(())) => return Ok(log.report),
    };
    error.message += &match log.recorded_lines {
        0 => "; no line is known to be recorded".to_owned(),
        last => format!(
            "; it is recorded up to line {last}, and `tail -n +{}` gives the rest",
            last + 1
        ),
    };
    if is_unsure {
        error = error.hint(
            "more may be there: look at the last line of `althing records find` before you go on",
        );
    }
    Err(error)
}

/// A log of which a part waits for the writer.
struct PendingLog {
    records: Records,
    form: Arc<LogForm>,
    waiting: VecDeque<PendingLines>,
    waiting_bytes: usize,
    /// The number of the last line that is durable, empty ones counted.
    recorded_lines: usize,
    report: RecordedLog,
    failure: Option<Arc<RecordsError>>,
}

struct PendingLines {
    count: usize,
    bytes: usize,
    answer: Receiver<RecordResult>,
}

impl PendingLog {
    fn read_all(&mut self) -> io::Result<()> {
        let is_stopped = Arc::new(AtomicBool::new(false));
        for signal in [SIGTERM, SIGINT] {
            signal_hook::flag::register(signal, Arc::clone(&is_stopped))?;
        }
        let (mut buffer, mut stopped_at) = (Vec::new(), None);
        let mut chunk = vec![0; READ_BYTES];
        while self.failure.is_none() {
            let unfinished = buffer.len();
            match read_more(&mut buffer, &mut chunk)? {
                // Ctrl-C ends the program before the pipe, too. In half a line a name would stay in clear.
                Some(0) if unfinished > 0 && is_stopped.load(Ordering::Relaxed) => {
                    return Err(io::Error::other("told to stop in the middle of a line"));
                }
                Some(0) if unfinished > 0 => return self.submit(&buffer, 1),
                Some(0) => break,
                Some(_) => self.submit_whole_lines(&mut buffer, unfinished)?,
                None if stopped_at.is_some() && buffer.is_empty() => break,
                None => self.collect_answers(WAITING_BYTES),
            }
            if is_stopped.load(Ordering::Relaxed)
                && stopped_at.get_or_insert_with(Instant::now).elapsed() > GRACE
            {
                return Err(io::Error::other("told to stop while more was coming"));
            }
        }
        Ok(())
    }

    /// Submits all whole lines, and leaves the rest. No line ends in the first `unfinished` bytes.
    fn submit_whole_lines(&mut self, buffer: &mut Vec<u8>, unfinished: usize) -> io::Result<()> {
        let ends: Vec<_> = memchr_iter(b'\n', &buffer[unfinished..]).collect();
        let mut start = 0;
        for ends in ends.chunks(MOST_LINES) {
            let end = ends.last().map_or(start, |at| unfinished + at + 1);
            self.submit(&buffer[start..end], ends.len())?;
            start = end;
        }
        buffer.drain(..start);
        if buffer.len() > MAX_LINE_BYTES {
            return Err(io::Error::other("a line is longer than 64 MiB"));
        }
        Ok(())
    }

    fn submit(&mut self, lines: &[u8], count: usize) -> io::Result<()> {
        let is_start = self.recorded_lines == 0 && self.waiting.is_empty();
        if is_start && let Some(problem) = wrong_form(lines) {
            return Err(io::Error::other(problem));
        }
        let ((sender, answer), close) = (channel(), self.records.closer());
        self.records
            .append_then(Arc::clone(&self.form), lines, move |result| {
                if result.is_err() {
                    close();
                }
                let _ = sender.send(result);
            });
        let bytes = lines.len().max(1 << 10);
        self.waiting.push_back(PendingLines {
            count,
            bytes,
            answer,
        });
        self.waiting_bytes += bytes;
        self.collect_answers(WAITING_BYTES);
        Ok(())
    }

    /// Takes the answers that have come, and waits for more until at most `most` bytes are unanswered or one is a failure.
    fn collect_answers(&mut self, most: usize) {
        while let (Some(lines), None) = (self.waiting.front(), &self.failure) {
            let patience = if self.waiting_bytes > most {
                Duration::MAX
            } else {
                Duration::ZERO
            };
            match lines.answer.recv_timeout(patience) {
                Ok(Ok(report)) => {
                    self.report.add(&report);
                    self.recorded_lines += lines.count;
                    self.waiting_bytes -= lines.bytes;
                    self.waiting.pop_front();
                }
                Ok(Err(error)) => self.failure = Some(error),
                Err(RecvTimeoutError::Disconnected) => {
                    self.failure = Some(RecordsError::Closed.into())
                }
                Err(RecvTimeoutError::Timeout) => return,
            }
        }
    }
}

/// Adds up to a chunk of standard input to a buffer. Returns how many bytes, 0 at its end; `None` after silence or a signal.
fn read_more(buffer: &mut Vec<u8>, chunk: &mut [u8]) -> io::Result<Option<usize>> {
    let input = io::stdin();
    match poll(&mut [PollFd::new(&input, PollFlags::IN)], Some(&SILENCE)) {
        Ok(0) | Err(Errno::INTR) => return Ok(None),
        ready => ready?,
    };
    let read = rustix::io::read(&input, &mut *chunk)?;
    buffer.extend_from_slice(&chunk[..read]);
    Ok(Some(read))
}
