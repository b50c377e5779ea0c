//! Runs a program with a deadline.
//!
//! The pipes never block. A program may not read its input, or leave behind an agent that keeps its output open, and
//! neither may hold up the signer's caller. The program stays in our process group, so that it can ask for a PIN on the
//! terminal and Ctrl-C reaches it.

use std::io::{self, Read, Write as _};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::fs::{OFlags, fcntl_setfl};
use rustix::process::{Pid, Signal, kill_process};

use crate::storage::files;

/// How much of each output is kept, and the most that is read between two checks of the deadline. A pipe holds no more.
const MAX_OUTPUT_BYTES: usize = 64 * 1024;
const PAUSE: Duration = Duration::from_millis(2);
/// How long a program has between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(1);

/// Gives the program its input, and returns the end of what it printed. Returns `None` if the time ran out.
pub(super) fn run(
    mut command: Command,
    input: &[u8],
    timeout: Duration,
) -> io::Result<Option<Output>> {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;

    let output = converse(&mut child, input, timeout);
    if !matches!(output, Ok(Some(_))) {
        end(&mut child)?;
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

fn converse(child: &mut Child, mut input: &[u8], timeout: Duration) -> io::Result<Option<Output>> {
    let started = Instant::now();
    let mut stdin = Some(non_blocking(child.stdin.take())?);
    let mut stdout_pipe = non_blocking(child.stdout.take())?;
    let mut stderr_pipe = non_blocking(child.stderr.take())?;
    let mut stdout = Vec::new();
    let mut stderr = Vec::new();

    while started.elapsed() < timeout {
        if let Some(pipe) = &mut stdin {
            match pipe.write(input) {
                Ok(written) => input = &input[written..],
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                // A program that signs μ has no use for the message.
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => input = &[],
                Err(error) => return Err(error),
            }
        }
        if input.is_empty() {
            stdin = None;
        }

        // The status is checked before reading, so that no output of a finished program is missed.
        let status = child.try_wait()?;
        read_available(&mut stdout_pipe, &mut stdout)?;
        read_available(&mut stderr_pipe, &mut stderr)?;
        if let Some(status) = status {
            return Ok(Some(Output {
                status,
                stdout,
                stderr,
            }));
        }
        thread::sleep(PAUSE);
    }
    Ok(None)
}

fn non_blocking<P: AsFd>(pipe: Option<P>) -> io::Result<P> {
    let pipe = pipe.ok_or(io::ErrorKind::NotConnected)?;
    fcntl_setfl(&pipe, OFlags::NONBLOCK)?;
    Ok(pipe)
}

fn read_available(pipe: &mut impl Read, output: &mut Vec<u8>) -> io::Result<()> {
    let read = pipe.take(MAX_OUTPUT_BYTES as u64).read_to_end(output);
    output.drain(..output.len().saturating_sub(MAX_OUTPUT_BYTES));
    match read {
        Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(error),
        _ => Ok(()),
    }
}
