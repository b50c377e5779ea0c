//! A command in its own process group, with the duties of an init process and of a shell's job control.

use std::ffi::OsString;
use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::AsFd as _;
use std::time::{Duration, Instant};

use rustix::process::{
    Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, test_kill_process_group,
    wait,
};
use rustix::termios::Termios;

use super::clients::{ClientCommand, client_among, works_elsewhere};
use super::descendants::{Descendants, KILL_TIMEOUT, TICK, adopt_orphans, children};
use super::signals::{FOR_GROUP, Signals};
use super::terminal;
use super::warnings::warn;
use super::watchdog::{Order, Report, Watchdog};
use crate::error::CliError;
use crate::exit::ExitReason;

/// The exit code after SIGKILL.
const KILLED: u8 = 137;

/// The time that a command's other processes get to end by themselves, or to finish detaching.
const SETTLING: Duration = Duration::from_millis(300);

/// What to run, and how.
pub struct Launch<'a> {
    pub command: &'a [OsString],
    /// The command's standard input and output, unless it shares the wrapper's.
    pub pipes: Option<(PipeReader, PipeWriter)>,
    /// True if the command must not see `ALTHING_TOKEN`.
    pub hides_token: bool,
    /// True if `PGPASSWORD` is the ledger's, with which the command could write to that database.
    pub hides_database_password: bool,
    /// True if Python must not write `__pycache__`, which would change the digest of the model's folder.
    pub forbids_bytecode: bool,
    /// The longest time between two calls of [`Supervised::poll`]. After that, the watchdog ends the command.
    pub silence: Duration,
    /// The watchdog's time between SIGTERM and SIGKILL.
    pub grace: Duration,
}

/// What still runs after the command has ended.
pub enum Leftovers {
    InGroup,
    /// A process that left the group, as a daemon does.
    Detached,
}

/// A running command. If it is dropped without [`stop`](Self::stop), the watchdog ends it.
pub struct Supervised<'a> {
    leader: Pid,
    descendants: Descendants,
    watchdog: Watchdog,
    signals: &'a Signals,
    /// The command needs the terminal, and the wrapper runs in the background without being suspended.
    awaits_terminal: bool,
    is_terminated: bool,
    was_abandoned: bool,
    /// When the wrapper suspended the command, unless that runs again.
    suspended_at: Option<Instant>,
    exit_code: Option<u8>,
    /// From before the command first had the terminal.
    terminal_settings: Option<Termios>,
}

pub fn not_started(error: io::Error) -> CliError {
    let message = format!("cannot start the command: {error}");
    CliError::new(ExitReason::Failure, "run.start", message)
}

impl<'a> Supervised<'a> {
    pub fn start(launch: Launch<'_>, signals: &'a Signals) -> io::Result<Self> {
        // If the watchdog is killed, what is left of the command comes back to this process.
        adopt_orphans();
        let unrelated = children();

        let mut program = Watchdog::program()?;
        if launch.hides_token {
            program.env_remove("ALTHING_TOKEN");
        }
        if launch.hides_database_password {
            program.env_remove("PGPASSWORD");
        }
        if launch.forbids_bytecode {
            program.env("PYTHONDONTWRITEBYTECODE", "1");
        }
        let order = Order {
            command: signals.keeping_nohup(launch.command),
            silence: launch.silence,
            grace: launch.grace,
        };
        let (input, output, errors) = (io::stdin(), io::stdout(), io::stderr());
        let streams = match &launch.pipes {
            Some((input, output)) => [input.as_fd(), output.as_fd(), errors.as_fd()],
            None => [input.as_fd(), output.as_fd(), errors.as_fd()],
        };

        let (watchdog, leader) = Watchdog::start(program, &order, streams)?;
        // Handle SIGHUP only after the spawn, so that the command inherits the effect of `nohup`.
        signals.add(Signal::HUP)?;

        Ok(Self {
            leader,
            descendants: Descendants::new(leader, unrelated, Some(watchdog.id)),
            watchdog,
            signals,
            awaits_terminal: false,
            is_terminated: false,
            was_abandoned: false,
            suspended_at: None,
            exit_code: None,
            terminal_settings: None,
        })
    }

    /// The command's process id.
    pub fn id(&self) -> u32 {
        self.leader.as_raw_nonzero().get().unsigned_abs()
    }

    /// Returns whether the watchdog has given up on this process and signaled the command.
    pub const fn was_abandoned(&self) -> bool {
        self.was_abandoned
    }

    /// A client that the command is running. Ending that does not show that its work has ended.
    pub fn running_client(&self) -> Option<ClientCommand> {
        client_among(&self.descendants.processes())
    }

    /// Returns whether a SIGTERM has been passed on.
    pub const fn is_terminated(&self) -> bool {
        self.is_terminated
    }

    /// Forwards signals and reaps children. Returns the command's exit code once it has one.
    ///
    /// After Ctrl-Z, it returns when the wrapper is continued. The command then waits for [`resume`](Self::resume).
    pub fn poll(&mut self) -> Option<u8> {
        self.watchdog.feed();
        let suspended_by = self.reap();
        for signal in self.signals.take() {
            self.is_terminated |= signal == Signal::TERM;
            if signal == Signal::TSTP {
                self.suspend(signal);
            } else if FOR_GROUP.contains(&signal) {
                self.signal_group(signal);
            } else if self.exit_code.is_none() {
                let _ = kill_process(self.leader, signal);
            }
        }
        let needs_terminal = matches!(suspended_by, Some(Signal::TTIN | Signal::TTOU));
        if (needs_terminal || self.awaits_terminal) && self.lend_terminal() {
            self.awaits_terminal = false;
            self.signal_group(Signal::CONT);
        } else if let Some(signal @ (Signal::TTIN | Signal::TTOU | Signal::TSTP)) = suspended_by
            // Without a terminal, no shell would resume the wrapper.
            && terminal::open().is_some()
        {
            self.suspend(signal);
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
        while let Some(report) = self.watchdog.next_report() {
            match report {
                Report::Suspended(signal) => suspended_by = Signal::from_named_raw(signal),
                Report::Exited(code) => (self.exit_code, suspended_by) = (Some(code), None),
                Report::Fired => self.was_abandoned = true,
                Report::Started(_) => {}
            }
        }
        if self.watchdog.has_ended() {
            // Somebody has killed the watchdog, and the command must not run unwatched.
            self.exit_code.get_or_insert(KILLED);
        }
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        suspended_by
    }

    /// Suspends the command together with the wrapper, so that it never runs unwatched.
    fn suspend(&mut self, cause: Signal) {
        // The lease of a suspended wrapper expires, and the group then takes the work for ended.
        if works_elsewhere(&self.descendants.processes()) {
            return self.keep_watching(cause);
        }

        self.suspended_at.get_or_insert_with(Instant::now);
        // A process may start a new session just before it is suspended.
        let mut suspended = Vec::new();
        while self.descendants.signal(&[Signal::STOP], &mut suspended) {}
        terminal::take_from(self.leader);
        self.watchdog.suspend();
        let _ = kill_process(getpid(), Signal::STOP);
    }

    fn keep_watching(&mut self, cause: Signal) {
        if cause == Signal::TSTP {
            self.signal_group(Signal::CONT);
            warn(
                "the command was not suspended",
                "it has handed work to a scheduler or daemon, which would run on unwatched",
            );
        } else {
            self.awaits_terminal = true;
            warn("the command waits for the terminal", "run `fg`");
        }
    }

    /// For how long the command has been suspended, if it still is.
    pub fn suspended_for(&self) -> Option<Duration> {
        self.suspended_at.map(|at| at.elapsed())
    }

    /// Continues the command, if it is suspended.
    pub fn resume(&mut self) {
        if self.suspended_at.take().is_some() {
            self.watchdog.feed();
            self.descendants.signal(&[Signal::CONT], &mut Vec::new());
        }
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
        Some(if self.descendants.other_groups().is_empty() {
            Leftovers::InGroup
        } else {
            Leftovers::Detached
        })
    }

    fn is_gone(&mut self) -> bool {
        self.watchdog.feed();
        self.reap();
        self.watchdog.has_ended() && self.descendants.have_ended()
    }

    /// Ends whatever is left of the command: SIGTERM, then SIGKILL after `grace`.
    pub fn stop(mut self, grace: Duration) -> Result<(), CliError> {
        // The group may have a confirmation that a suspended command has ended, so it must not run again.
        let has_grace = self.suspended_at.is_none();
        let is_gone = has_grace && self.signal_and_wait(Signal::TERM, grace) || {
            // Without permission to signal the command, SIGKILL can't work. Wait only briefly then, so that the error
            // that it is still running is not delayed.
            let is_refused = test_kill_process_group(self.leader) == Err(rustix::io::Errno::PERM);
            self.signal_and_wait(Signal::KILL, if is_refused { TICK } else { KILL_TIMEOUT })
        };
        terminal::take_from(self.leader);
        if let Some(settings) = &self.terminal_settings {
            terminal::restore(settings);
        }
        is_gone.then_some(()).ok_or_else(|| {
            let message = format!("process group {} is still there after SIGKILL", self.id());
            CliError::new(ExitReason::Failure, "run.not-stopped", message)
                .hint("it may belong to another user or be stuck in a driver; stop it by hand")
        })
    }

    fn signal_and_wait(&mut self, signal: Signal, timeout: Duration) -> bool {
        // A suspended watchdog could not collect the processes that end.
        if !self.watchdog.has_ended() {
            let _ = kill_process(self.watchdog.id, Signal::CONT);
        }
        let (started, mut signaled) = (Instant::now(), Vec::new());
        loop {
            self.descendants
                .signal(&[signal, Signal::CONT], &mut signaled);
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
