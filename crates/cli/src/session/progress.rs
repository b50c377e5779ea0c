//! A progress line on the terminal while a long ledger is replayed or fetched.

use std::io::{IsTerminal as _, Write as _, stderr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use althing::ledger::{OnProgress, Progress};

/// The delay before the line first appears, and the minimum time between updates.
const INTERVAL: Duration = Duration::from_millis(250);

/// Returns to the start of the line and clears it.
pub(super) const ERASE: &str = "\r\x1b[K";

/// A callback that draws the progress line; `None` unless standard error is a terminal.
pub(super) fn on_terminal() -> Option<OnProgress> {
    if !stderr().is_terminal() {
        return None;
    }

    let line = Mutex::new(ProgressLine::default());
    Some(Arc::new(move |progress| {
        let mut line = line.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(text) = line.update(progress, Instant::now()) {
            // The work goes on even if the terminal has gone.
            let _ = write!(stderr(), "{ERASE}{text}");
        }
    }))
}

#[derive(Default)]
struct ProgressLine {
    /// When the work began, or the line last changed.
    since: Option<Instant>,
    is_shown: bool,
}

impl ProgressLine {
    /// The text to replace the line with, if any.
    fn update(&mut self, progress: Progress, now: Instant) -> Option<String> {
        let is_due = now >= *self.since.get_or_insert(now) + INTERVAL;
        let text = match progress {
            Progress::Ended => return std::mem::take(self).is_shown.then(String::new),
            _ if !is_due => return None,
            Progress::Replayed { bytes, total } => {
                let percent = bytes.saturating_mul(100) / total.max(1);
                format!("Replaying the ledger: {percent}%")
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
        let mut line = ProgressLine::default();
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
