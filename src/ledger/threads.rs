//! The background threads of one ledger, kept so that its owner can wait for them.

use std::io;
use std::thread::{self, JoinHandle};

use parking_lot::Mutex;

#[derive(Default)]
pub(super) struct Threads(Mutex<Vec<JoinHandle<()>>>);

impl Threads {
    pub(super) fn spawn(&self, name: &str, run: impl FnOnce() + Send + 'static) -> io::Result<()> {
        // Boxed, so that all threads share the code that starts them.
        let run: Box<dyn FnOnce() + Send> = Box::new(run);
        let handle = thread::Builder::new().name(name.to_owned()).spawn(run)?;
        let mut handles = self.0.lock();
        handles.retain(|handle| !handle.is_finished());
        handles.push(handle);
        Ok(())
    }

    /// Removes and returns the threads that have been started so far.
    pub(super) fn take(&self) -> Self {
        let mut handles = self.0.lock();
        Self(Mutex::new(std::mem::take(&mut *handles)))
    }

    pub(super) fn join(self) {
        for handle in self.0.into_inner() {
            // A callback on the writer's thread may drop the last owner, and a thread can't join itself.
            if handle.thread().id() != thread::current().id() {
                // A panic is ignored here, because callers have already seen it as an abandoned submission.
                let _ = handle.join();
            }
        }
    }
}
