//! The watchdog process.

use std::io::{self, BufRead as _, BufReader, ErrorKind, IoSliceMut, Read as _};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process;
use std::thread;
use std::time::{Duration, Instant};

use rustix::io::{Errno, FdFlags, fcntl_setfd, retry_on_intr};
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use rustix::process::{Pid, Signal, WaitOptions, getppid, kill_process, wait};

use super::{Order, Report, STREAMS_SPACE, SUSPENDED, send};
use crate::enforcement::descendants::{Descendants, KILL_TIMEOUT, TICK, adopt_orphans, is_empty};
use crate::enforcement::helpers::launcher;
use crate::enforcement::signals::Signals;

/// Extra time for a late heartbeat. If the whole container was frozen, both processes wake up late, and the wrapper
/// needs a moment to send one.
const SECOND_CHANCE: Duration = Duration::from_secs(1);

/// The longest time between SIGTERM and SIGKILL once the wrapper has died, and a supervisor may start the next. `srun`
/// and `sudo` pass SIGTERM on to processes that the watchdog can't reach, but they can't pass on SIGKILL.
const LAST_GRACE: Duration = Duration::from_secs(1);

/// Runs the command. The process exits as soon as nothing is left of that, so this returns only after a failure.
pub fn main() -> io::Result<()> {
    // Linux names a process after its executable. Without /proc the rename fails, which matters only for a kill by
    // name.
    #[cfg(target_os = "linux")]
    let _ = std::fs::write("/proc/self/comm", super::NAME);

    // A scheduler or service manager may send a signal that is meant for the command to every process of the job.
    let signals = Signals::listen()?;
    adopt_orphans();
    let wrapper = getppid();
    let link = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let reporter = Reporter {
        link: link.try_clone()?,
        wrapper,
    };
    let [input, output, errors] = receive_streams(&link)?;
    let (mut link, mut line) = (BufReader::new(link), String::new());
    link.read_line(&mut line)?;
    let order: Order = serde_json::from_str(&line)?;

    let command = launcher(&order.command)?
        .stdin(input)
        .stdout(output)
        .stderr(errors)
        .spawn()?;
    // Handle SIGHUP only after the spawn, so that the command inherits the effect of `nohup`.
    signals.add(Signal::HUP)?;
    let leader = Pid::from_child(&command);
    reporter.report(&Report::Started(leader.as_raw_nonzero().get()));

    let descendants = Descendants::new(leader, Vec::new(), wrapper);
    thread::scope(|scope| {
        thread::Builder::new().spawn_scoped(scope, || reap(leader, &reporter))?;
        watch(&mut link, &order, &descendants, &reporter);
        let killed = Instant::now();
        while killed.elapsed() < KILL_TIMEOUT {
            descendants.signal(&[Signal::KILL], &mut Vec::new());
            thread::sleep(TICK);
        }
        process::exit(1)
    })
}

fn receive_streams(link: &UnixStream) -> io::Result<[OwnedFd; 3]> {
    let mut space = [MaybeUninit::uninit(); STREAMS_SPACE];
    let mut attached = RecvAncillaryBuffer::new(&mut space);
    let mut byte = [0];
    let mut message = [IoSliceMut::new(&mut byte)];
    recvmsg(link, &mut message, &mut attached, RecvFlags::empty())?;

    let streams = match attached.drain().next() {
        Some(RecvAncillaryMessage::ScmRights(streams)) => Vec::from_iter(streams),
        _ => Vec::new(),
    };
    for stream in &streams {
        fcntl_setfd(stream, FdFlags::CLOEXEC)?;
    }
    streams.try_into().or(Err(ErrorKind::InvalidData.into()))
}

struct Reporter {
    link: UnixStream,
    wrapper: Option<Pid>,
}

impl Reporter {
    fn report(&self, report: &Report) {
        // The write fails if the wrapper is gone, and its process id may then be another's.
        if let (Ok(()), Some(wrapper)) = (send(&self.link, report), self.wrapper) {
            let _ = kill_process(wrapper, Signal::CHILD);
        }
    }
}

/// Reports what happens to the command, and ends this process once all descendants have ended.
fn reap(leader: Pid, reporter: &Reporter) {
    loop {
        match retry_on_intr(|| wait(WaitOptions::UNTRACED)) {
            Ok(Some((pid, status))) if pid == leader => {
                let killed = status.terminating_signal().map(|signal| 128 + signal);
                let code = status.exit_status().or(killed);
                let exited = code.and_then(|code| u8::try_from(code).ok());
                let suspended = status.stopping_signal().map(Report::Suspended);
                if let Some(report) = exited.map(Report::Exited).or(suspended) {
                    reporter.report(&report);
                }
            }
            Ok(_) => {}
            Err(Errno::CHILD) if is_empty(leader) => process::exit(0),
            // Only Linux hands over orphans. Elsewhere, the rest of the group ends without notice.
            Err(_) => thread::sleep(TICK),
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

/// Returns when the command has to be killed.
fn watch(
    link: &mut BufReader<UnixStream>,
    order: &Order,
    descendants: &Descendants,
    reporter: &Reporter,
) {
    let (mut timeout, mut is_overdue) = (Some(order.silence), false);
    loop {
        (timeout, is_overdue) = match listen(link, timeout) {
            Heard::Byte(SUSPENDED) => (None, false),
            Heard::Byte(_) => (Some(order.silence), false),
            Heard::Nothing if is_overdue => break,
            Heard::Nothing => (Some(SECOND_CHANCE), true),
            Heard::End => {
                descendants.signal(&[Signal::TERM], &mut Vec::new());
                return thread::sleep(order.grace.min(LAST_GRACE));
            }
        };
    }

    reporter.report(&Report::Fired);
    descendants.signal(&[Signal::TERM, Signal::CONT], &mut Vec::new());
    // A wrapper that wakes up finishes the stop itself.
    while let Heard::Byte(_) = listen(link, Some(order.grace.max(SECOND_CHANCE))) {}
}
