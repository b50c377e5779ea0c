//! A command in its own process group, with the duties of an init process and of a shell's job control.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, WaitOptions, getpid, kill_process, kill_process_group,
    test_kill_process_group, wait, waitid,
};

use super::helpers::{launcher, parse_pid, watchdog};
use super::terminal::{self, group_of};
use crate::error::CliError;
use crate::exit::ExitReason;

/// How often to call [`Supervised::poll`].
pub const TICK: Duration = Duration::from_millis(20);

/// How long to wait after SIGKILL. A process that is stuck in a driver may never exit.
const KILL_TIMEOUT: Duration = Duration::from_secs(30);

/// The time that a command's other processes get to end by themselves, or to finish detaching.
const SETTLING: Duration = Duration::from_millis(300);

/// Signals that a terminal sends to the whole job.
const FOR_GROUP: [Signal; 4] = [Signal::INT, Signal::QUIT, Signal::WINCH, Signal::TSTP];

/// Signals that a server handles itself and passes to its workers as it sees fit.
const FOR_LEADER: [Signal; 4] = [Signal::TERM, Signal::USR1, Signal::USR2, Signal::ALARM];

/// What still runs after the command has ended.
pub enum Leftovers {
    InGroup,
    /// A process that left the group, as a daemon does.
    Detached,
}

/// A running command. Dropping it without [`stop`](Self::stop) kills its group.
pub struct Supervised {
    child: Child,
    leader: Pid,
    watchdog: Child,
    /// Children from before the start, such as a sidecar of an entry-point script.
    unrelated: Vec<Pid>,
    signals: Vec<(Signal, Arc<AtomicBool>)>,
    exit_code: Option<u8>,
}

impl Supervised {
    /// Starts a command. `streams` makes its standard input and output.
    pub fn start(command: &[OsString], streams: fn() -> Stdio) -> Result<Self, CliError> {
        Self::spawn(command, streams).map_err(|error| {
            let message = format!("cannot start the command: {error}");
            CliError::new(ExitReason::Failure, "run.start", message)
        })
    }

    fn spawn(command: &[OsString], streams: fn() -> Stdio) -> io::Result<Self> {
        // Descendants that leave the group come back to us as orphans.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::set_child_subreaper(Some(getpid()));
        // If the parent left SIGCHLD ignored, the kernel would discard the exit status. A handler undoes that.
        listen_for(Signal::CHILD)?;
        let mut watchdog = watchdog()?;
        let unrelated = children();
        let signals = FOR_GROUP.into_iter().chain(FOR_LEADER).map(listen_for);
        let mut signals = signals.collect::<io::Result<Vec<_>>>()?;
        let child = launcher(command)?
            .stdin(streams())
            .stdout(streams())
            .spawn()?;
        if let Some(pipe) = &mut watchdog.stdin {
            pipe.write_all(child.id().to_string().as_bytes())?;
        }
        // Only now, so that the command inherits the effect of `nohup`.
        signals.push(listen_for(Signal::HUP)?);
        Ok(Self {
            leader: Pid::from_child(&child),
            child,
            watchdog,
            unrelated,
            signals,
            exit_code: None,
        })
    }

    /// The command's standard input and output, if they are pipes.
    pub fn take_pipes(&mut self) -> Option<(ChildStdin, ChildStdout)> {
        self.child.stdin.take().zip(self.child.stdout.take())
    }

    /// Forwards signals and reaps children. Returns the command's exit code once it has one.
    pub fn poll(&mut self) -> Option<u8> {
        for (signal, received) in &self.signals {
            if !received.swap(false, Ordering::Relaxed) {
                continue;
            }
            if *signal == Signal::TSTP {
                self.suspend();
            } else if FOR_GROUP.contains(signal) {
                self.signal_group(*signal);
            } else if self.exit_code.is_none() {
                let _ = kill_process(self.leader, *signal);
            }
        }
        match self.reap() {
            Some(Signal::TTIN | Signal::TTOU) if terminal::hand_to(self.leader) => {
                self.signal_group(Signal::CONT);
            }
            // Without a terminal, no shell would resume the wrapper.
            Some(Signal::TTIN | Signal::TTOU | Signal::TSTP) if terminal::open().is_some() => {
                self.suspend()
            }
            _ => {}
        }
        self.exit_code
    }

    /// Returns the signal that suspended the command, if one did.
    fn reap(&mut self) -> Option<Signal> {
        let mut suspended_by = None;
        while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG | WaitOptions::UNTRACED) {
            if pid == self.leader {
                let killed = status.terminating_signal().map(|signal| 128 + signal);
                let code = status.exit_status().or(killed);
                self.exit_code = code.and_then(|code| u8::try_from(code).ok());
                suspended_by = status.stopping_signal().and_then(Signal::from_named_raw);
            }
        }
        suspended_by
    }

    /// Suspends the command together with the wrapper, so that it never runs unwatched.
    fn suspend(&self) {
        self.signal_group(Signal::STOP);
        terminal::take_from(self.leader);
        let _ = kill_process(getpid(), Signal::STOP);
        self.signal_group(Signal::CONT);
    }

    fn signal_group(&self, signal: Signal) {
        let _ = kill_process_group(self.leader, signal);
    }

    /// Call this after the command has ended.
    pub fn leftovers(&mut self) -> Option<Leftovers> {
        let started = Instant::now();
        while started.elapsed() < SETTLING && !self.is_gone() {
            thread::sleep(TICK);
        }
        if self.is_gone() {
            return None;
        }
        let mut groups = self.adopted().into_iter().filter_map(group_of);
        let is_detached = groups.any(|group| group != self.leader);
        Some(if is_detached {
            Leftovers::Detached
        } else {
            Leftovers::InGroup
        })
    }

    fn adopted(&self) -> Vec<Pid> {
        let mut adopted = children();
        adopted.retain(|pid| !self.unrelated.contains(pid));
        adopted
    }

    fn is_gone(&mut self) -> bool {
        self.reap();
        test_kill_process_group(self.leader) == Err(rustix::io::Errno::SRCH)
            && self.adopted().is_empty()
    }

    /// Ends whatever is left of the command: SIGTERM, then SIGKILL after `grace`.
    pub fn stop(mut self, grace: Duration) -> Result<(), CliError> {
        let is_gone = self.signal_and_wait(Signal::TERM, grace) || {
            // Waiting for a command that may not be signaled would hide that it still runs.
            let is_refused = test_kill_process_group(self.leader) == Err(rustix::io::Errno::PERM);
            self.signal_and_wait(Signal::KILL, if is_refused { TICK } else { KILL_TIMEOUT })
        };
        terminal::take_from(self.leader);
        // The group's id may now be reused, so the watchdog must not fire.
        if matches!(self.watchdog.try_wait(), Ok(None)) {
            let _ = self.watchdog.kill();
            let _ = self.watchdog.wait();
        }
        is_gone.then_some(()).ok_or_else(|| {
            let message = format!(
                "process group {} is still there after SIGKILL",
                self.child.id()
            );
            CliError::new(ExitReason::Failure, "run.not-stopped", message)
                .hint("it may belong to another user or be stuck in a driver; stop it by hand")
        })
    }

    fn signal_and_wait(&mut self, signal: Signal, timeout: Duration) -> bool {
        let (started, mut signaled) = (Instant::now(), vec![self.leader]);
        signaled.extend(group_of(getpid()));
        self.signal_group(signal);
        self.signal_group(Signal::CONT);
        loop {
            for group in self.adopted().into_iter().filter_map(group_of) {
                if !signaled.contains(&group) && !group.is_init() {
                    let _ = kill_process_group(group, signal);
                    signaled.push(group);
                }
            }
            if self.is_gone() {
                return true;
            }
            if started.elapsed() >= timeout {
                return false;
            }
            thread::sleep(TICK);
        }
    }
}

fn listen_for(signal: Signal) -> io::Result<(Signal, Arc<AtomicBool>)> {
    let received = Arc::default();
    signal_hook::flag::register(signal.as_raw(), Arc::clone(&received))?;
    Ok((signal, received))
}

/// The main thread's children, which include adopted orphans. Only Linux lists them.
fn children() -> Vec<Pid> {
    let listed = fs::read_to_string("/proc/thread-self/children").unwrap_or_default();
    let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    let pids = listed.split_whitespace().filter_map(parse_pid);
    // /proc may belong to another PID namespace.
    pids.filter(|pid| waitid(WaitId::Pid(*pid), peek).is_ok())
        .collect()
}
