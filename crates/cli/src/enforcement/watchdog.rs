//! A process that ends the command if its wrapper is killed, paused or hung.
//!
//! The wrapper sends the command's process group id on one line, followed by single bytes as heartbeats.

use std::ffi::OsString;
use std::io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, ExitCode, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};

use super::helpers::{WATCHDOG, helper, parse_pid};

/// The process's name. It does not contain "althing", so that it survives `pkill althing` and ends the command.
const NAME: &str = "lease-watchdog";

const ALIVE: u8 = b'.';
const SUSPENDED: u8 = b'z';

/// Extra time for a late heartbeat. If the whole container was frozen, both processes wake up late, and the wrapper
/// needs a moment to send one.
const SECOND_CHANCE: Duration = Duration::from_secs(1);

/// How long a wrapper may be silent, and the time between SIGTERM and SIGKILL after that.
#[derive(Clone, Copy)]
pub struct Limits {
    pub silence: Duration,
    pub grace: Duration,
}

pub struct Watchdog {
    process: Child,
    link: UnixStream,
}

impl Watchdog {
    /// Starts the watchdog process. Without limits, it acts only if the wrapper dies.
    pub fn start(limits: Option<Limits>) -> io::Result<Self> {
        let (link, theirs) = UnixStream::pair()?;
        link.set_nonblocking(true)?;
        let limits = limits
            .iter()
            .flat_map(|limits| [limits.silence, limits.grace]);
        let process = helper(WATCHDOG)?
            .arg0(NAME)
            .args(limits.map(|limit| limit.as_millis().min(u32::MAX.into()).to_string()))
            .process_group(0)
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        Ok(Self { process, link })
    }

    pub fn guard(&self, group: u32) -> io::Result<()> {
        (&self.link).write_all(format!("{group}\n").as_bytes())
    }

    pub fn feed(&self) {
        let _ = (&self.link).write(&[ALIVE]);
    }

    /// The command is suspended together with the wrapper, so silence is fine until the next [`feed`](Self::feed).
    pub fn suspend(&self) {
        let _ = (&self.link).write(&[SUSPENDED]);
    }

    /// Returns true once after the watchdog has signaled the command.
    pub fn has_fired(&self) -> bool {
        matches!((&self.link).read(&mut [0]), Ok(1))
    }

    /// Ends the watchdog. The group's id may be reused once the command is gone, so the watchdog must not signal it.
    pub fn dismiss(&mut self) {
        if matches!(self.process.try_wait(), Ok(None)) {
            let _ = self.process.kill();
            let _ = self.process.wait();
        }
    }
}

enum Heard {
    Byte(u8),
    Nothing,
    End,
}

fn listen(link: &mut BufReader<UnixStream>, timeout: Option<Duration>) -> Heard {
    let timeout = timeout.map(|timeout| timeout.max(Duration::from_millis(1)));
    let _ = link.get_ref().set_read_timeout(timeout);
    let mut byte = [0];
    match link.read_exact(&mut byte).map_err(|error| error.kind()) {
        Ok(()) => Heard::Byte(byte[0]),
        Err(ErrorKind::WouldBlock | ErrorKind::TimedOut) => Heard::Nothing,
        Err(_) => Heard::End,
    }
}

/// The helper process.
pub fn main(args: impl Iterator<Item = OsString>) -> Option<ExitCode> {
    // Linux names a process after its executable. Without /proc the rename fails, which matters only for a kill by
    // name.
    #[cfg(target_os = "linux")]
    let _ = std::fs::write("/proc/self/comm", NAME);

    let mut limits = args.filter_map(|arg| arg.to_str()?.parse().ok().map(Duration::from_millis));
    let (silence, grace) = (limits.next(), limits.next());
    let input = io::stdin().as_fd().try_clone_to_owned().ok()?;
    let (mut link, mut line) = (BufReader::new(UnixStream::from(input)), String::new());
    let _ = link.read_line(&mut line);
    // To kill(2), group 1 means every process.
    if let Some(group) = parse_pid(line.trim()).filter(|group| !group.is_init()) {
        watch(&mut link, group, silence, grace);
        let _ = kill_process_group(group, Signal::KILL);
    }
    Some(ExitCode::SUCCESS)
}

/// Returns when the group has to be killed.
fn watch(
    link: &mut BufReader<UnixStream>,
    group: Pid,
    silence: Option<Duration>,
    grace: Option<Duration>,
) {
    let (mut timeout, mut is_overdue) = (silence, false);
    loop {
        (timeout, is_overdue) = match listen(link, timeout) {
            Heard::Byte(SUSPENDED) => (None, false),
            Heard::Byte(_) => (silence, false),
            Heard::Nothing if is_overdue => break,
            Heard::Nothing => (Some(SECOND_CHANCE), true),
            Heard::End => return,
        };
    }

    let _ = link.get_ref().write(b"!");
    let _ = kill_process_group(group, Signal::TERM);
    // A wrapper that wakes up finishes the stop itself.
    while let Heard::Byte(_) = listen(link, grace.map(|grace| grace.max(SECOND_CHANCE))) {}
}
