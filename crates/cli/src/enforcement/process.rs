//! A command in its own process group, with the duties of an init process and of a shell's job control.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::process::{Child, ChildStdin, ChildStdout, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, WaitOptions, getpid, kill_process, kill_process_group,
    test_kill_process_group, wait, waitid,
};
use rustix::termios::Termios;

use super::helpers::{launcher, parse_pid};
use super::signals::{FOR_GROUP, Signals};
use super::terminal::{self, group_of};
use super::watchdog::{Limits, Watchdog};
use crate::error::CliError;
use crate::exit::ExitReason;

/// How often to look for processes whose exit sends no signal.
const TICK: Duration = Duration::from_millis(20);

/// How long to wait after SIGKILL. A process that is stuck in a driver may never exit.
const KILL_TIMEOUT: Duration = Duration::from_secs(30);

/// The time that a command's other processes get to end by themselves, or to finish detaching.
const SETTLING: Duration = Duration::from_millis(300);

/// What to run, and how.
pub struct Launch<'a> {
    pub command: &'a [OsString],
    /// Creates the command's standard input and output.
    pub streams: fn() -> Stdio,
    /// True if the command must not see `ALTHING_TOKEN`.
    pub hides_token: bool,
    /// True if `PGPASSWORD` is the ledger's, with which the command could write to that database.
    pub hides_database_password: bool,
    /// True if Python must not write `__pycache__`, which would change the digest of the model's folder.
    pub forbids_bytecode: bool,
    /// The watchdog's limits. If they are set, [`Supervised::poll`] must be called regularly.
    pub limits: Option<Limits>,
}

/// What still runs after the command has ended.
pub enum Leftovers {
    InGroup,
    /// A process that left the group, as a daemon does.
    Detached,
}

/// A running command. Dropping it without [`stop`](Self::stop) kills its group.
pub struct Supervised<'a> {
    child: Child,
    leader: Pid,
    watchdog: Watchdog,
    /// Children from before the start, such as a sidecar of an entry-point script.
    unrelated: Vec<Pid>,
    signals: &'a Signals,
    is_terminated: bool,
    exit_code: Option<u8>,
    /// From before the command first had the terminal.
    terminal_settings: Option<Termios>,
}

pub fn not_started(error: io::Error) -> CliError {
    let message = format!("cannot start the command: {error}");
    CliError::new(ExitReason::Failure, "run.start", message)
}

impl<'a> Supervised<'a> {
    pub fn start(launch: &Launch<'_>, signals: &'a Signals) -> io::Result<Self> {
        // Descendants that leave the group come back to us as orphans.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::set_child_subreaper(Some(getpid()));
        let watchdog = Watchdog::start(launch.limits)?;
        let unrelated = children();

        let mut launcher = launcher(&signals.keeping_nohup(launch.command))?;
        if launch.hides_token {
            launcher.env_remove("ALTHING_TOKEN");
        }
        if launch.hides_database_password {
            launcher.env_remove("PGPASSWORD");
        }
        if launch.forbids_bytecode {
            launcher.env("PYTHONDONTWRITEBYTECODE", "1");
        }
        launcher
            .stdin((launch.streams)())
            .stdout((launch.streams)());

        let child = launcher.spawn()?;
        watchdog.guard(child.id())?;
        // Handle SIGHUP only after the spawn, so that the command inherits the effect of `nohup`.
        signals.add(Signal::HUP)?;

        Ok(Self {
            leader: Pid::from_child(&child),
            child,
            watchdog,
            unrelated,
            signals,
            is_terminated: false,
            exit_code: None,
            terminal_settings: None,
        })
    }

    /// The command's process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns true once after the watchdog has given up on this process and signaled the command.
    pub fn was_abandoned(&self) -> bool {
        self.watchdog.has_fired()
    }

    /// Returns whether a SIGTERM has been passed on.
    pub const fn is_terminated(&self) -> bool {
        self.is_terminated
    }

    /// The command's standard input and output, if they are pipes.
    pub fn take_pipes(&mut self) -> Option<(ChildStdin, ChildStdout)> {
        self.child.stdin.take().zip(self.child.stdout.take())
    }

    /// Forwards signals and reaps children. Returns the command's exit code once it has one.
    pub fn poll(&mut self) -> Option<u8> {
        self.watchdog.feed();
        for signal in self.signals.take() {
            self.is_terminated |= signal == Signal::TERM;
            if signal == Signal::TSTP {
                self.suspend();
            } else if FOR_GROUP.contains(&signal) {
                self.signal_group(signal);
            } else if self.exit_code.is_none() {
                let _ = kill_process(self.leader, signal);
            }
        }
        match self.reap() {
            Some(Signal::TTIN | Signal::TTOU) if self.lend_terminal() => {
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

    fn lend_terminal(&mut self) -> bool {
        let Some(settings) = terminal::hand_to(self.leader) else {
            return false;
        };
        self.terminal_settings.get_or_insert(settings);
        true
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
        self.watchdog.suspend();
        let _ = kill_process(getpid(), Signal::STOP);
        self.watchdog.feed();
        self.signal_group(Signal::CONT);
    }

    fn signal_group(&self, signal: Signal) {
        let _ = kill_process_group(self.leader, signal);
    }

    /// Call this after the command has ended.
    pub fn leftovers(&mut self) -> Option<Leftovers> {
        let started = Instant::now();
        while started.elapsed() < SETTLING && !self.is_gone() {
            self.signals.wait(TICK);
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
        self.watchdog.feed();
        self.reap();
        test_kill_process_group(self.leader) == Err(rustix::io::Errno::SRCH)
            && self.adopted().is_empty()
    }

    /// Ends whatever is left of the command: SIGTERM, then SIGKILL after `grace`.
    pub fn stop(mut self, grace: Duration) -> Result<(), CliError> {
        let is_gone = self.signal_and_wait(Signal::TERM, grace) || {
            // Without permission to signal the command, SIGKILL can't work. Wait only briefly then, so that the error
            // that it is still running is not delayed.
            let is_refused = test_kill_process_group(self.leader) == Err(rustix::io::Errno::PERM);
            self.signal_and_wait(Signal::KILL, if is_refused { TICK } else { KILL_TIMEOUT })
        };
        terminal::take_from(self.leader);
        if let Some(settings) = &self.terminal_settings {
            terminal::restore(settings);
        }
        self.watchdog.dismiss();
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
            self.signals.wait(TICK);
        }
    }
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
