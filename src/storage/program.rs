//! Runs a program with a deadline.
//!
//! The pipes never block. A program may not read its input, or leave behind an agent that keeps its output open, and
//! neither may hold up the caller.

use std::io::{self, Read, Write as _};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::fs::{OFlags, fcntl_setfl};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};

use super::files;

/// How much of each output is kept, and the most that is read between two checks of the deadline. A pipe holds no more.
const MAX_OUTPUT_BYTES: usize = 64 * 1024;
const PAUSE: Duration = Duration::from_millis(2);
/// How long a program has between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(1);

/// A program that has ended in time.
#[derive(Debug)]
pub struct Finished {
    /// How it ended.
    pub status: ExitStatus,
    /// Whether its standard input took all of the input.
    pub took_input: bool,
    /// The end of its standard output, if that was piped.
    pub stdout: Vec<u8>,
    /// The end of its standard error, if that was piped.
    pub stderr: Vec<u8>,
}

/// Gives the program its input, and waits for it. Returns `None` if the time ran out, after ending the program.
///
/// # Errors
/// If the program can't be started, or a pipe fails.
pub fn run(command: &mut Command, input: &[u8], timeout: Duration) -> io::Result<Option<Finished>> {
    let mut child = command.stdin(Stdio::piped()).spawn()?;
    let output = converse(&mut child, input, timeout);
    if !matches!(output, Ok(Some(_))) {
        end(&mut child)?;
        // There is no such group unless the caller has given the program one of its own.
        let _ = kill_process_group(Pid::from_child(&child), Signal::KILL);
    }
    output
}

/// Terminates the program and its descendants. A surviving PIN prompt would read the user's next command as the PIN.
fn end(child: &mut Child) -> io::Result<()> {
    // SIGTERM lets a prompt switch the terminal's echo back on.
    let family = with_descendants(Pid::from_child(child));
    for pid in &family {
        // It may have ended meanwhile.
        let _ = kill_process(*pid, Signal::TERM);
    }

    let started = Instant::now();
    while started.elapsed() < GRACE {
        if child.try_wait()?.is_some() {
            return Ok(());
        }
        thread::sleep(PAUSE);
    }
    // Killing fails if the program has changed its user, as with sudo. Waiting for it could then take forever.
    if child.kill().is_ok() {
        child.wait()?;
    }
    Ok(())
}

/// Only Linux lists a process's children, so elsewhere this finds just the process itself.
fn with_descendants(root: Pid) -> Vec<Pid> {
    let mut found = Vec::new();
    let mut waiting = vec![root];
    while let Some(pid) = waiting.pop() {
        let id = pid.as_raw_nonzero();
        let path = format!("/proc/{id}/task/{id}/children");
        if let Ok(Some(children)) = files::read_if_there(Path::new(&path), MAX_OUTPUT_BYTES as u64)
        {
            let ids = children.split_whitespace().filter_map(|id| id.parse().ok());
            waiting.extend(ids.filter_map(Pid::from_raw));
        }
        found.push(pid);
    }
    found
}

fn converse(
    child: &mut Child,
    mut input: &[u8],
    timeout: Duration,
) -> io::Result<Option<Finished>> {
    let started = Instant::now();
    let mut stdin = non_blocking(child.stdin.take())?;
    let mut stdout_pipe = non_blocking(child.stdout.take())?;
    let mut stderr_pipe = non_blocking(child.stderr.take())?;
    let mut stdout = Vec::new();
    let mut stderr = Vec::new();

    while started.elapsed() < timeout {
        if let Some(pipe) = &mut stdin {
            match pipe.write(input) {
                Ok(written) => input = &input[written..],
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => stdin = None,
                Err(error) => return Err(error),
            }
        }
        if input.is_empty() {
            stdin = None;
        }

        // The status is checked before reading, so that no output of a finished program is missed.
        let status = child.try_wait()?;
        read_available(stdout_pipe.as_mut(), &mut stdout)?;
        read_available(stderr_pipe.as_mut(), &mut stderr)?;
        if let Some(status) = status {
            return Ok(Some(Finished {
                status,
                took_input: input.is_empty(),
                stdout,
                stderr,
            }));
        }
        thread::sleep(PAUSE);
    }
    Ok(None)
}

fn non_blocking<P: AsFd>(pipe: Option<P>) -> io::Result<Option<P>> {
    if let Some(pipe) = &pipe {
        fcntl_setfl(pipe, OFlags::NONBLOCK)?;
    }
    Ok(pipe)
}

fn read_available(pipe: Option<&mut impl Read>, output: &mut Vec<u8>) -> io::Result<()> {
    let Some(pipe) = pipe else {
        return Ok(());
    };
    let read = pipe.take(MAX_OUTPUT_BYTES as u64).read_to_end(output);
    output.drain(..output.len().saturating_sub(MAX_OUTPUT_BYTES));
    match read {
        Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(error),
        _ => Ok(()),
    }
}
