//! The signals that a wrapper receives, and sleeping until one arrives.

use std::cell::RefCell;
use std::io::{self, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::process::Signal;

/// Signals that a terminal sends to the whole job.
pub const FOR_GROUP: [Signal; 4] = [Signal::INT, Signal::QUIT, Signal::WINCH, Signal::TSTP];

/// Signals that a server handles itself and passes to its workers as it sees fit.
const FOR_LEADER: [Signal; 4] = [Signal::TERM, Signal::USR1, Signal::USR2, Signal::ALARM];

/// Handlers can't be removed, so a process has one of these for all the commands that it starts.
pub struct Signals {
    received: RefCell<Vec<(Signal, Arc<AtomicBool>)>>,
    alarm: UnixStream,
    waker: Waker,
}

/// Ends a [`Signals::wait`] from another thread.
#[derive(Clone)]
pub struct Waker(Arc<UnixStream>);

impl Waker {
    pub fn wake(&self) {
        // If the buffer is full, the sleeper has been woken already.
        let _ = (&*self.0).write(&[0]);
    }
}

impl Signals {
    pub fn listen() -> io::Result<Self> {
        let (alarm, waker) = UnixStream::pair()?;
        waker.set_nonblocking(true)?;
        let signals = Self {
            received: RefCell::default(),
            alarm,
            waker: Waker(Arc::new(waker)),
        };
        // If the parent left SIGCHLD ignored, the kernel would discard the exit status. A handler undoes that.
        let all = FOR_GROUP
            .into_iter()
            .chain(FOR_LEADER)
            .chain([Signal::CHILD]);
        all.into_iter().try_for_each(|signal| signals.add(signal))?;
        Ok(signals)
    }

    pub fn add(&self, signal: Signal) -> io::Result<()> {
        let mut received = self.received.borrow_mut();
        if received.iter().all(|(known, _)| *known != signal) {
            let flag = Arc::default();
            signal_hook::flag::register(signal.as_raw(), Arc::clone(&flag))?;
            signal_hook::low_level::pipe::register(signal.as_raw(), self.waker.0.try_clone()?)?;
            received.push((signal, flag));
        }
        Ok(())
    }

    pub fn waker(&self) -> Waker {
        self.waker.clone()
    }

    /// The signals since the last call, except SIGCHLD.
    pub fn take(&self) -> Vec<Signal> {
        let received = self.received.borrow();
        let taken = received
            .iter()
            .filter(|(_, flag)| flag.swap(false, Ordering::Relaxed));
        let signals = taken.map(|(signal, _)| *signal);
        signals.filter(|signal| *signal != Signal::CHILD).collect()
    }

    /// Sleeps until a signal arrives, a [`Waker`] is used, or `timeout` has passed.
    pub fn wait(&self, timeout: Duration) {
        if self.alarm.set_read_timeout(Some(timeout)).is_ok() {
            let _ = (&self.alarm).read(&mut [0; 256]);
        }
    }
}
