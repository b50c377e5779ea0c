//! Writes a whole snapshot on a thread of its own, so that the first answer after a replay does not wait for it.

#![allow(clippy::disallowed_methods, reason = "it starts a thread")]

use std::thread::{self, JoinHandle};

use parking_lot::Mutex;

/// The write that is under way, if there is one. Dropping this waits for it, so a short command still leaves a snapshot.
#[derive(Default)]
pub(crate) struct BackgroundWrite(Mutex<Option<JoinHandle<()>>>);

impl BackgroundWrite {
    /// Starts `write` after the previous write has ended. Without a thread, there is no snapshot this time.
    pub(crate) fn start(&self, write: impl FnOnce() + Send + 'static) {
        self.replace(|| {
            let thread = thread::Builder::new().name("snapshot".to_owned());
            thread.spawn(write).ok()
        });
    }

    /// Waits until no write is under way.
    pub(crate) fn wait(&self) {
        self.replace(|| None);
    }

    fn replace(&self, next: impl FnOnce() -> Option<JoinHandle<()>>) {
        let mut current = self.0.lock();
        if let Some(thread) = current.take() {
            // A failed write only makes the next opening take longer.
            let _ = thread.join();
        }
        *current = next();
    }
}

impl Drop for BackgroundWrite {
    fn drop(&mut self) {
        self.wait();
    }
}
