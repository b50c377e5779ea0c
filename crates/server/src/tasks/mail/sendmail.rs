//! Hands a message to a program that works like `sendmail`.
//!
//! `lettre` has a sendmail transport, but it has no timeout, and its arguments differ from those of released versions
//! of Althing.

use std::io::{self, ErrorKind, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use lettre::Message;
use rustix::process::{Pid, Signal, kill_process_group};

const POLL: Duration = Duration::from_millis(10);

pub(super) fn send(program: &Path, message: &Message, timeout: Duration) -> io::Result<()> {
    // Local programs expect Unix line endings.
    let text = String::from_utf8_lossy(&message.formatted()).replace("\r\n", "\n") + "\n";
    run(program, text.as_bytes(), timeout)
        .map_err(|error| io::Error::other(format!("{}: {error}", program.display())))
}

fn run(program: &Path, input: &[u8], timeout: Duration) -> io::Result<()> {
    let mut child = Command::new(program)
        .args(["-t", "-i"])
        .stdin(Stdio::piped())
        .process_group(0)
        .spawn()?;

    let outcome = feed_and_wait(&mut child, input, timeout);
    if outcome.is_err() && child.try_wait()?.is_none() {
        // Kill the whole process group, because a surviving child could deliver a duplicate after the retry.
        kill_process_group(Pid::from_child(&child), Signal::KILL)?;
        child.wait()?;
    }
    outcome
}

fn feed_and_wait(child: &mut Child, mut input: &[u8], timeout: Duration) -> io::Result<()> {
    let start = Instant::now();
    let pause = || {
        if start.elapsed() >= timeout {
            let seconds = timeout.as_secs();
            return Err(io::Error::other(format!("did not end within {seconds} s")));
        }
        thread::sleep(POLL);
        Ok(())
    };

    if let Some(mut pipe) = child.stdin.take() {
        rustix::io::ioctl_fionbio(&pipe, true)?;
        while !input.is_empty() {
            match pipe.write(input) {
                Ok(written) => input = &input[written..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => pause()?,
                // The program has stopped reading, and its exit status says more about why.
                Err(_) => break,
            }
        }
    }

    loop {
        match child.try_wait()? {
            None => pause()?,
            Some(status) if !status.success() => return Err(io::Error::other(status.to_string())),
            Some(_) if input.is_empty() => return Ok(()),
            Some(_) => return Err(io::Error::other("did not read the message")),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_program_that_hangs_fails_or_does_not_read_has_not_sent() {
        let dir = tempfile::tempdir().unwrap();
        let more_than_a_pipe_holds = vec![b'x'; 2 << 20];
        for (index, (script, seconds, expected)) in [
            ("sleep 600", 1, "did not end within 1 s"),
            ("cat >/dev/null; sleep 600", 1, "did not end within 1 s"),
            ("exit 75", 60, "exit status: 75"),
            ("exit 0", 60, "did not read the message"),
        ]
        .into_iter()
        .enumerate()
        {
            let program = dir.path().join(index.to_string());
            fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
            fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();

            let timeout = Duration::from_secs(seconds);
            let error = run(&program, &more_than_a_pipe_holds, timeout).unwrap_err();
            assert_eq!(error.to_string(), expected, "{script}");
        }
    }
}
