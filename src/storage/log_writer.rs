//! Non-blocking logging to standard error, for servers and wrappers. A stalled reader of the log must not block them,
//! so lines are queued for a background thread, and dropped when the queue is full.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it has a thread of its own"
)]

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

enum Message {
    Line(Vec<u8>),
    Flush(SyncSender<()>),
}

/// Queues what is written to it, a line at a time.
#[derive(Clone)]
pub struct LogWriter {
    queue: SyncSender<Message>,
    dropped: Arc<AtomicU64>,
}

/// A guard that, when dropped, waits up to a second for the queued lines to be written.
pub struct Drain(SyncSender<Message>);

/// Starts the logging thread, with a queue that holds `lines` lines. `report_dropped` is called with the number of
/// dropped lines once writing resumes.
pub fn start(lines: usize, report_dropped: fn(u64)) -> (LogWriter, Drain) {
    let ((queue, queued), dropped) = (sync_channel(lines), Arc::<AtomicU64>::default());
    let count = Arc::clone(&dropped);
    // Without the thread every line is dropped, which is better than not serving.
    let _ = thread::Builder::new()
        .name("log".into())
        .spawn(move || write_all(queued, &count, report_dropped));
    (
        LogWriter {
            queue: queue.clone(),
            dropped,
        },
        Drain(queue),
    )
}

fn write_all(queued: Receiver<Message>, dropped: &AtomicU64, report_dropped: fn(u64)) {
    for message in queued {
        match message {
            Message::Line(line) => drop(io::stderr().write_all(&line)),
            Message::Flush(done) => drop(done.send(())),
        }
        if let lines @ 1.. = dropped.swap(0, Relaxed) {
            report_dropped(lines);
        }
    }
}

impl Write for LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.queue.try_send(Message::Line(line.to_vec())).is_err() {
            self.dropped.fetch_add(1, Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Drain {
    fn drop(&mut self) {
        let (done, flushed) = sync_channel(1);
        if self.0.try_send(Message::Flush(done)).is_ok() {
            let _ = flushed.recv_timeout(Duration::from_secs(1));
        }
    }
}
