//! A line on the terminal that says what a command is waiting for, and is erased afterwards.

use std::io::{IsTerminal as _, Write as _, stderr};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};

use super::progress::ERASE;

/// For how long a terminal may stay blank.
pub const BLANK: Duration = Duration::from_secs(1);

const TICK: Duration = Duration::from_millis(20);

/// The text must fit on one line, because only one can be erased.
#[derive(Default)]
pub struct StatusLine {
    shown: Mutex<&'static str>,
}

impl StatusLine {
    pub fn show(&self, text: &'static str) {
        drop(self.replace(text));
    }

    /// Erases the line, and keeps it from being shown again while `write` prints something that stays.
    pub fn make_way(&self, write: impl FnOnce()) {
        let _shown = self.replace("");
        write();
    }

    fn replace(&self, text: &'static str) -> MutexGuard<'_, &'static str> {
        let mut shown = self.shown.lock();
        if *shown != text && stderr().is_terminal() {
            // The work goes on even if the terminal has gone.
            let _ = write!(stderr(), "{ERASE}{text}");
            *shown = text;
        }
        shown
    }

    /// Runs `work`, and meanwhile keeps calling `watch` on another thread, with the time that has passed.
    pub fn during<T>(&self, work: impl FnOnce() -> T, mut watch: impl FnMut(Duration) + Send) -> T {
        let started = Instant::now();
        let (running, ended) = channel::<()>();
        let outcome = thread::scope(|scope| {
            // If no thread can be started, the work is only not watched.
            let _watcher = thread::Builder::new().spawn_scoped(scope, move || {
                while ended.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
                    watch(started.elapsed());
                }
            });
            let _running = running;
            work()
        });
        self.show("");
        outcome
    }
}
