//! The processes behind `althing demo --serve`: a stand-in model under `althing run`, and the other members' servers,
//! which confirm its stop and cosign the receipt.

use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use super::members::{Host, hand_over_machine_key};

/// The child processes. They end when this value is dropped, or when the thread that started them ends.
pub(super) struct Live {
    /// The process that stands in for the model.
    pub(super) model: u32,
    processes: Vec<Host>,
}

impl Live {
    pub(super) fn start(
        dir: &Path,
        url: &str,
        members: &[&str],
        subject: &str,
    ) -> io::Result<Self> {
        let mut processes = Vec::new();
        for name in members {
            hand_over_machine_key(dir, name)?;
            let home = dir.join(name);
            let joined = althing(&home, &home)?.args(["join", url]).output()?;
            if !joined.status.success() {
                return Err(io::Error::other(String::from_utf8_lossy(&joined.stderr)));
            }
            let serve = "serve --listen 127.0.0.1:0 --share-use --log off --grace 1 --json";
            let serve = serve.split(' ');
            let (server, _) = started(althing(&home, &home)?.args(serve).stderr(Stdio::null()))?;
            processes.push(server);
        }

        let (wrapper, model) = stand_in(dir, &[subject])?;
        processes.push(wrapper);
        Ok(Self { model, processes })
    }

    /// Also runs one version of another model.
    pub(super) fn with_version(
        mut self,
        dir: &Path,
        subject: &str,
        folder: &Path,
    ) -> io::Result<Self> {
        let (wrapper, _) = stand_in(dir, &[subject, "--artifact", &folder.to_string_lossy()])?;
        self.processes.push(wrapper);
        Ok(self)
    }
}

/// Starts a wrapper, and returns it with the id of its model's process.
fn stand_in(dir: &Path, arguments: &[&str]) -> io::Result<(Host, u32)> {
    let mut run = althing(dir, &dir.join("keys"))?;
    run.arg("run")
        .args(arguments)
        .args(["--context", "environment=prod"]);
    // The stand-in model reads from a pipe, so it exits when the demo does, even after a crash.
    run.args(["--", "sh", "-c", "echo $$; exec cat"])
        .stdin(Stdio::piped());

    let (wrapper, line) = started(&mut run)?;
    Ok((wrapper, line.trim().parse().map_err(io::Error::other)?))
}

fn althing(home: &Path, keys: &Path) -> io::Result<Command> {
    let mut command = super::process::althing()?;
    command.arg("--no-input").arg("--keys").arg(keys);
    command.arg("--ledger").arg(home.join("ledger"));
    command.arg("--state").arg(home.join("state"));
    Ok(command)
}

/// Starts a process, and waits for the first line that it prints.
fn started(command: &mut Command) -> io::Result<(Host, String)> {
    let mut process = Host(command.stdout(Stdio::piped()).spawn()?);
    let mut line = String::new();
    if let Some(stdout) = &mut process.0.stdout {
        BufReader::new(stdout).read_line(&mut line)?;
    }
    if line.is_empty() {
        return Err(io::Error::other(format!("{command:?} did not start")));
    }
    Ok((process, line))
}
