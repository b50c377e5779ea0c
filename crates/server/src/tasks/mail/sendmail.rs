//! Hands a message to a program that works like `sendmail`.
//!
//! `lettre` has a sendmail transport, but it has no timeout, and its arguments differ from those of released versions
//! of Althing.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use althing::internal::program;
use lettre::Message;

pub(super) fn send(program: &Path, message: &Message, timeout: Duration) -> io::Result<()> {
    // Local programs expect Unix line endings.
    let text = String::from_utf8_lossy(&message.formatted()).replace("\r\n", "\n") + "\n";
    run(program, text.as_bytes(), timeout)
        .map_err(|error| io::Error::other(format!("{}: {error}", program.display())))
}

fn run(path: &Path, input: &[u8], timeout: Duration) -> io::Result<()> {
    let mut command = Command::new(path);
    // A timeout kills the whole process group, because a surviving child could deliver a duplicate after the retry.
    command.args(["-t", "-i"]).process_group(0);

    let problem = match program::run(&mut command, input, timeout)? {
        None => format!("did not end within {} s", timeout.as_secs()),
        Some(finished) if !finished.status.success() => finished.status.to_string(),
        Some(finished) if !finished.took_input => "did not read the message".to_owned(),
        Some(_) => return Ok(()),
    };
    Err(io::Error::other(problem))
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
