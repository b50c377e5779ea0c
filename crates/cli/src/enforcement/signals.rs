//! The signals that a wrapper receives, and sleeping until one arrives.

use std::cell::RefCell;
use std::ffi::OsString;
use std::io::{self, IsTerminal as _, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::process::Signal;

/// Signals that a terminal sends to the whole job.
pub const FOR_GROUP: [Signal; 4] = [Signal::INT, Signal::QUIT, Signal::WINCH, Signal::TSTP];

/// Signals that a server handles itself and passes to its workers as it sees fit.
const FOR_LEADER: [Signal; 4] = [Signal::TERM, Signal::USR1, Signal::USR2, Signal::ALARM];

/// Signals that end the wrapper itself while no command runs.
const ENDING: [Signal; 3] = [Signal::TERM, Signal::INT, Signal::QUIT];

const NOHUP: &str = "/usr/bin/nohup";

/// Lets a signal end the wrapper in the middle of work that may take long, such as hashing a model.
///
/// The signals' default action won't do: the kernel does not apply it to a container's first process, and
/// [`Signals`] replaces it.
pub struct Interrupts(Arc<AtomicBool>);

/// While this guard exists, a signal ends the process at once, so it must not overlap with a lease or a command.
#[must_use]
pub struct Interruptible<'a>(&'a AtomicBool);

impl Interrupts {
    pub fn listen() -> io::Result<Self> {
        let is_allowed = Arc::new(AtomicBool::new(true));
        for signal in ENDING.map(Signal::as_raw) {
            let condition = Arc::clone(&is_allowed);
            signal_hook::flag::register_conditional_shutdown(signal, 128 + signal, condition)?;
        }
        Ok(Self(is_allowed))
    }

    pub fn allow(&self) -> Interruptible<'_> {
        self.0.store(true, Ordering::SeqCst);
        Interruptible(&self.0)
    }
}

impl Drop for Interruptible<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

/// The signal handlers. They can't be removed, so a process uses one instance for all the commands that it starts.
pub struct Signals {
    received: RefCell<Vec<(Signal, Arc<AtomicBool>)>>,
    alarm: UnixStream,
    waker: Waker,
    /// True if this process was started with SIGHUP ignored.
    is_under_nohup: bool,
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
            is_under_nohup: false,
        };
        // If the parent left SIGCHLD ignored, the kernel would discard the exit status. A handler undoes that.
        let all = FOR_GROUP
            .into_iter()
            .chain(FOR_LEADER)
            .chain([Signal::CHILD]);
        all.into_iter().try_for_each(|signal| signals.add(signal))?;
        Ok(signals)
    }

    /// A wrapper that may restart its command must call this before the first start.
    pub fn detect_nohup(&mut self) {
        // Safe Rust can neither ask whether a signal is ignored nor ignore it, but a shell can.
        let probe = Command::new("/bin/sh")
            .args(["-c", "kill -HUP $$"])
            .status();
        self.is_under_nohup = probe.is_ok_and(|status| status.success());
    }

    /// The command line that starts `command` as `nohup` would. Once SIGHUP has a handler, children no longer inherit
    /// that it was ignored.
    pub fn keeping_nohup(&self, command: &[OsString]) -> Vec<OsString> {
        let has_handler = self
            .received
            .borrow()
            .iter()
            .any(|(it, _)| *it == Signal::HUP);
        if !(self.is_under_nohup && has_handler) {
            return command.to_vec();
        }

        // A shell drops the variables whose names it can't use, such as `server.port`. `nohup` keeps them, but it would
        // redirect a terminal, which is still there if the user has only run `trap '' HUP`.
        let has_terminal =
            io::stdin().is_terminal() || io::stdout().is_terminal() || io::stderr().is_terminal();
        let start: &[&str] = if Path::new(NOHUP).exists() && !has_terminal {
            &[NOHUP]
        } else {
            &["/bin/sh", "-c", "trap '' HUP; exec \"$@\"", "sh"]
        };
        let start = start.iter().map(OsString::from);
        start.chain(command.iter().cloned()).collect()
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

    /// The exit code for a signal that has asked the wrapper to end. Call this only while no command runs, because
    /// it discards the other signals.
    pub fn termination(&self) -> Option<u8> {
        let mut signals = self.take().into_iter();
        let signal = signals.find(|signal| ENDING.contains(signal))?;
        u8::try_from(128 + signal.as_raw()).ok()
    }

    /// Sleeps until a signal arrives, a [`Waker`] is used, or `timeout` has passed.
    pub fn wait(&self, timeout: Duration) {
        if self.alarm.set_read_timeout(Some(timeout)).is_ok() {
            let _ = (&self.alarm).read(&mut [0; 256]);
        }
    }
}
