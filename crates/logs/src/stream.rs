//! Records standard input or a pipe.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Seek as _, Write as _};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use crate::check::Checker;
use crate::codes;
use crate::decoder::Decoder;
use crate::detect::{Flow, Origin};
use crate::file::{FileReader, LogFile};
use crate::queue::Queue;
use crate::{CHUNK_BYTES, Format, ImportReport, Importer, LogError, Result};

/// How long one poll waits for input. A signal or a failed write is noticed between polls.
const POLL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};

/// How long input is still accepted after a signal, and how long format detection waits for more input.
const GRACE: Duration = Duration::from_secs(1);

/// Rows that must be validated before they are recorded are buffered in memory up to this size, and in a temporary file
/// beyond it.
const SPOOL_BYTES: usize = 8 << 20;

impl Importer {
    pub(crate) fn stream(&self, input: impl AsFd, report: &mut ImportReport) -> Result {
        let is_redirected = File::from(input.as_fd().try_clone_to_owned()?)
            .metadata()?
            .is_file();
        let options = if is_redirected {
            &self.file_options
        } else {
            &self.options
        };
        let (mut decoder, mut queue) = (
            Decoder::new(&self.options, self.format, Origin::Stream),
            Queue::new(self, options, None),
        );
        decoder.set_tolerance(self.tolerance());

        let read = self.read_stream(input.as_fd(), &mut decoder, &mut queue);
        if let Err(mut error) = queue.finish().and(read) {
            error.message += &match queue.durable {
                0 => "; no line is known to be recorded".to_owned(),
                _ if decoder.notes().is_reshaped => format!(
                    "; the first {} rows are recorded",
                    queue.report.counts().recorded
                ),
                last => format!(
                    "; it is recorded up to line {last}, and `tail -n +{}` gives the rest",
                    last + 1
                ),
            };
            return Err(error);
        }

        self.count_skipped(decoder.notes())?;
        report.add(&queue.report, decoder.notes(), 0);
        Ok(())
    }

    /// Checks the encoding of a file that is redirected to standard input, which unlike a pipe can be read twice.
    fn check_redirected(&self, input: BorrowedFd<'_>) -> Result {
        let mut file = File::from(input.try_clone_to_owned()?);
        if self.is_lenient || !file.metadata()?.is_file() || file.stream_position()? > 0 {
            return Ok(());
        }
        let read_as = |format| -> Result {
            let mut reader = FileReader::new(LogFile::whole(&file, Path::new("-"))?, self);
            reader.decoder = Decoder::new(&self.options, format, Origin::Stream);
            while reader.advance(&mut |_| Ok(()))? {}
            Ok(())
        };
        // Plain lines are the quickest to read, but only the real format joins a character that a container has split.
        match read_as(Format::Lines) {
            Err(error) if error.code() == codes::RECORD_ENCODING => read_as(self.format),
            _ => Ok(()),
        }
    }

    fn read_stream(
        &self,
        input: BorrowedFd<'_>,
        decoder: &mut Decoder,
        queue: &mut Queue<'_>,
    ) -> Result {
        self.check_redirected(input)?;
        let mut checker = Checker::new(self, queue.given)?;
        let mut spool = BufWriter::new(tempfile::spooled_tempfile(SPOOL_BYTES));
        let (mut chunk, mut flow, mut rows) = (vec![0; CHUNK_BYTES], Flow::More, 0_u64);
        let (mut first_input, mut stopped_at, mut is_spooling, mut has_warned) =
            (None, None, false, false);

        while flow != Flow::End {
            let read = read_some(input, &mut chunk)?;
            first_input = first_input.or_else(|| read.map(|_| Instant::now()));
            let is_late =
                |since: Option<Instant>| since.is_some_and(|since| since.elapsed() > GRACE);
            flow = match read {
                // Ctrl-C also ends the program that feeds the pipe, so the last line may be cut off. Recording that
                // fragment would leave a name in it readable.
                Some(0) if self.is_stopped() && !decoder.is_between_lines() => {
                    return Err(LogError::unreadable(
                        "interrupted in the middle of the input",
                    ));
                }
                Some(0) => Flow::End,
                None if stopped_at.is_some() && decoder.is_between_lines() => Flow::End,
                _ if is_late(stopped_at) => {
                    return Err(LogError::unreadable(
                        "interrupted while more input was arriving",
                    ));
                }
                _ if is_late(first_input) => Flow::Idle,
                _ => Flow::More,
            };

            stopped_at = stopped_at.or_else(|| self.is_stopped().then(Instant::now));
            decoder.push(&chunk[..read.unwrap_or(0)], flow, &mut |row| {
                rows += 1;
                // Once rows are recorded, a pipe goes on as a followed log does, because its rows may exist nowhere else.
                if row.bad_byte.is_some() && !self.is_lenient && queue.withdraw() {
                    return row.require_text();
                }
                if row.format.is_live() || self.is_lenient {
                    return queue.push(row.bytes);
                }
                is_spooling = true;
                checker.push(row.bytes)?;
                Ok(spool
                    .write_all(row.bytes)
                    .and_then(|()| spool.write_all(b"\n"))?)
            })?;
            queue.flush()?;

            if is_spooling
                && read.is_none()
                && flow == Flow::Idle
                && !std::mem::replace(&mut has_warned, true)
            {
                (self.warn)(
                    "this format is recorded only when the input ends; for a live log, use --follow FILE or --lenient",
                );
            }
            if read.is_some() {
                (self.progress)(&format!("read {rows} rows"));
            }
        }

        if is_spooling {
            decoder.check_named_encoding()?;
        }
        checker.finish()?;
        spool.rewind()?;
        BufReader::new(spool.get_mut())
            .split(b'\n')
            .try_for_each(|row| {
                if self.is_stopped() {
                    Err(LogError::unreadable("interrupted"))
                } else {
                    queue.push(&row?)
                }
            })
    }
}

/// Returns the number of bytes read: 0 at the end of the input, or `None` if the poll timed out or was interrupted.
fn read_some(input: BorrowedFd<'_>, chunk: &mut [u8]) -> io::Result<Option<usize>> {
    match poll(&mut [PollFd::new(&input, PollFlags::IN)], Some(&POLL)) {
        Ok(0) | Err(Errno::INTR) => return Ok(None),
        ready => ready?,
    };
    Ok(Some(rustix::io::read(input, chunk)?))
}
