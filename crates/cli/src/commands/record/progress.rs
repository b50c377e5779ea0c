//! Warnings and a progress line on standard error.

use std::io::{IsTerminal as _, Write as _, stderr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::output::warning;
use althing_logs::Importer;
use althing_views::layout::escaped;

const INTERVAL: Duration = Duration::from_millis(250);

/// Clears the progress line when dropped. The escape sequence is empty unless standard error is a terminal.
struct Eraser(&'static str);

impl Drop for Eraser {
    fn drop(&mut self) {
        let _ = write!(stderr(), "{}", self.0);
    }
}

/// Shows an importer's warnings and, on a terminal, its progress until it is dropped.
pub fn shown(importer: Importer) -> Importer {
    let eraser = Arc::new(Eraser(if stderr().is_terminal() {
        "\r\x1b[K"
    } else {
        ""
    }));
    let (erase, last) = (eraser.0, Mutex::new(Instant::now()));
    let importer = importer
        .on_warning(move |text| drop(write!(stderr(), "{}{}", eraser.0, warning(&escaped(text)))));
    importer.on_progress(move |text| {
        let mut last = last.lock();
        if !erase.is_empty() && last.elapsed() > INTERVAL {
            *last = Instant::now();
            let _ = write!(stderr(), "{erase}{}", escaped(text));
        }
    })
}
