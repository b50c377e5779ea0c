//! A progress line on the terminal while a long ledger is replayed or fetched, or records are verified.

use std::io::{IsTerminal as _, Write as _, stderr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::CliSession;
use althing::internal::ledger::{OnProgress, Progress};

/// The delay before the line first appears, and the minimum time between updates.
const INTERVAL: Duration = Duration::from_millis(250);

/// Returns to the start of the line and clears it.
pub(super) const ERASE: &str = "\r\x1b[K";

impl CliSession {
    /// A callback that draws the progress line, on which `task` comes before a percentage. `None` unless a person is
    /// watching.
    pub fn on_progress(&self, task: &'static str) -> Option<OnProgress> {
        if !self.has_shown() || !stderr().is_terminal() {
            return None;
        }

        let line = Mutex::new(ProgressLine::new(task));
        Some(Arc::new(move |progress| {
            let mut line = line.lock();
            if let Some(text) = line.update(progress, Instant::now()) {
                // The work goes on even if the terminal has gone.
                let _ = write!(stderr(), "{ERASE}{text}");
            }
        }))
    }
}

struct ProgressLine {
    task: &'static str,
    /// When the work began, or the line last changed.
    since: Option<Instant>,
    is_shown: bool,
}

impl ProgressLine {
    const fn new(task: &'static str) -> Self {
        Self {
            task,
            since: None,
            is_shown: false,
        }
    }

    /// The text to replace the line with, if any.
    fn update(&mut self, progress: Progress, now: Instant) -> Option<String> {
        let is_due = now >= *self.since.get_or_insert(now) + INTERVAL;
        let text = match progress {
            Progress::Ended => {
                let ended = std::mem::replace(self, Self::new(self.task));
                return ended.is_shown.then(String::new);
            }
            _ if !is_due => return None,
            Progress::Replayed { bytes, total } => {
                let percent = bytes.saturating_mul(100) / total.max(1);
                format!("{}: {percent}%", self.task)
            }
            Progress::Fetched(entries) => format!("Fetching the ledger: {entries} entries"),
        };
        self.since = Some(now);
        self.is_shown = true;
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_work_is_shown_and_its_line_is_erased_afterwards() {
        let start = Instant::now();
        let mut line = ProgressLine::new("Replaying the ledger");
        let replayed = |bytes| Progress::Replayed { bytes, total: 200 };
        for (progress, milliseconds, expected) in [
            (replayed(0), 0, None),
            (Progress::Ended, 100, None),
            (replayed(0), 1_000, None),
            (replayed(50), 1_300, Some("Replaying the ledger: 25%")),
            (replayed(60), 1_400, None),
            (
                Progress::Fetched(7),
                1_600,
                Some("Fetching the ledger: 7 entries"),
            ),
            (Progress::Ended, 1_601, Some("")),
        ] {
            let shown = line.update(progress, start + Duration::from_millis(milliseconds));
            assert_eq!(shown.as_deref(), expected, "{milliseconds}");
        }
    }
}
