//! The wrapper's side of its watchdog, a process that ends the command if the wrapper is killed, paused or hung.
//!
//! The watchdog is the command's parent. Only an ancestor inherits the workers whose own parent has ended, so no other
//! process could still find them once the wrapper is gone.
//!
//! The wrapper sends the command's standard streams, an [`Order`], and then single bytes as heartbeats. The watchdog
//! sends a [`Report`] on each line, and exits once nothing is left of the command.

pub(super) mod helper;

use std::ffi::OsString;
use std::io::{self, BufRead as _, BufReader, ErrorKind, IoSlice, Write as _};
use std::mem::MaybeUninit;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};
use rustix::process::Pid;
use serde::{Deserialize, Serialize};

use super::helpers::{self, WATCHDOG};

/// The process's name. It does not contain "althing", so that it survives `pkill althing` and ends the command.
const NAME: &str = "lease-watchdog";

const ALIVE: u8 = b'.';
const SUSPENDED: u8 = b'z';

/// The room that three file descriptors take in a message.
const STREAMS_SPACE: usize = rustix::cmsg_space!(ScmRights(3));

/// What to run. It is not among the watchdog's arguments, where `pkill -f` with the command's name would find it.
#[derive(Serialize, Deserialize)]
pub struct Order {
    pub command: Vec<OsString>,
    /// How long the wrapper may be silent.
    pub silence: Duration,
    /// The time between SIGTERM and SIGKILL after that.
    pub grace: Duration,
}

#[derive(Serialize, Deserialize)]
pub enum Report {
    /// The command has this process id, which is also that of its group.
    Started(i32),
    /// The signal with this number has suspended the command.
    Suspended(i32),
    Exited(u8),
    /// The wrapper was silent for too long, so the watchdog has signaled the command.
    Fired,
}

pub struct Watchdog {
    pub id: Pid,
    link: BufReader<UnixStream>,
    has_ended: bool,
}

impl Watchdog {
    /// The watchdog's own command. The wrapped command inherits its environment.
    pub fn program() -> io::Result<Command> {
        let mut program = helpers::helper(WATCHDOG)?;
        program.arg0(NAME).process_group(0);
        Ok(program)
    }

    /// Starts the watchdog, which starts the command. Also returns the command's process id.
    pub fn start(
        mut program: Command,
        order: &Order,
        streams: [BorrowedFd<'_>; 3],
    ) -> io::Result<(Self, Pid)> {
        let (link, theirs) = UnixStream::pair()?;
        let process = program
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        // It holds the other end of the link, which has to close when the watchdog ends.
        drop(program);

        let mut space = [MaybeUninit::uninit(); STREAMS_SPACE];
        let mut attached = SendAncillaryBuffer::new(&mut space);
        attached.push(SendAncillaryMessage::ScmRights(&streams));
        let message = [IoSlice::new(&[ALIVE])];
        sendmsg(&link, &message, &mut attached, SendFlags::empty())?;
        send(&link, order)?;

        let mut watchdog = Self {
            id: Pid::from_child(&process),
            link: BufReader::new(link),
            has_ended: false,
        };
        let leader = match watchdog.next_report() {
            Some(Report::Started(leader)) => Pid::from_raw(leader),
            _ => None,
        };
        let leader = leader.ok_or_else(|| io::Error::other("its watchdog has failed"))?;
        watchdog.link.get_ref().set_nonblocking(true)?;
        Ok((watchdog, leader))
    }

    pub fn feed(&self) {
        let _ = self.link.get_ref().write(&[ALIVE]);
    }

    /// The command is suspended together with the wrapper, so silence is fine until the next [`feed`](Self::feed).
    pub fn suspend(&self) {
        let _ = self.link.get_ref().write(&[SUSPENDED]);
    }

    /// The next report that has arrived. Each is followed by a SIGCHLD.
    pub fn next_report(&mut self) -> Option<Report> {
        let mut line = String::new();
        match self.link.read_line(&mut line) {
            Ok(1..) => return serde_json::from_str(&line).ok(),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Ok(0) | Err(_) => self.has_ended = true,
        }
        None
    }

    /// Returns whether the watchdog has ended, and all its reports have been read.
    pub const fn has_ended(&self) -> bool {
        self.has_ended
    }
}

/// Sends a line in one write, so that a reader that does not block never sees a part of a report.
fn send(mut link: &UnixStream, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    link.write_all(&line)
}
