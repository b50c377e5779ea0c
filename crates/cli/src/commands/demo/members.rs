//! The demo's other members: each with a replica and a machine key of its own, following the host over loopback.

use std::fs;
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use super::{DemoStage, off_script, set_private};
use crate::error::CliError;
use crate::exit::ExitReason;
use althing_hosting::internal::EnforcementPoints;

/// A member's server, which ends with the demo.
pub(super) struct Host(pub(super) Child);

impl Drop for Host {
    fn drop(&mut self) {
        let _ = rustix::process::kill_process(
            rustix::process::Pid::from_child(&self.0),
            rustix::process::Signal::TERM,
        );
        let _ = self.0.wait();
    }
}

fn failed(error: io::Error) -> CliError {
    off_script(format!("the host's server: {error}"))
}

fn at_member(name: &str, command: &str) -> String {
    format!(
        "{command} --quiet --ledger DIR/{name}/ledger --keys DIR/{name} --state DIR/{name}/state"
    )
}

impl DemoStage<'_> {
    /// A server takes only the real time, so a demo with `--now` has no other members.
    pub(super) fn join(&self, names: &[&str]) -> Result<(), CliError> {
        if !self.has_own_clock {
            return Ok(());
        }
        self.now.set(None);
        let mut serve = Command::new(std::env::current_exe().map_err(failed)?);
        serve.args(
            self.arguments("serve --listen 127.0.0.1:0 --log off --grace 1 --json")
                .iter()
                .skip(1),
        );
        let mut host = Host(serve.stdout(Stdio::piped()).spawn().map_err(failed)?);
        let mut line = String::new();
        if let Some(stdout) = &mut host.0.stdout {
            BufReader::new(stdout)
                .read_line(&mut line)
                .map_err(failed)?;
        }
        self.host.set(Some(host));
        let report: serde_json::Value = serde_json::from_str(&line).unwrap_or_default();
        let url = report["url"].as_str();
        let url =
            url.ok_or_else(|| off_script(format!("the host's server did not start: {line}")))?;
        for name in names {
            hand_over_machine_key(self.dir, name).map_err(failed)?;
            self.run(&at_member(name, &format!("join {url}")), ExitReason::Ok)?;
        }
        Ok(())
    }

    /// These members sync, and the host shows what the group has confirmed.
    pub(super) fn confirm(&self, names: &[&str]) -> Result<(), CliError> {
        for name in names.iter().filter(|_| self.has_own_clock) {
            self.run(&at_member(name, "status"), ExitReason::Ok)?;
        }
        let session = self.session()?;
        let stops =
            EnforcementPoints::of(session.confirming_node()?).recent_stops(&session.authorizer()?);
        stops
            .iter()
            .try_for_each(|stop| self.say(&format!("   {}", stop.sentence)))
    }
}

pub(super) fn hand_over_machine_key(dir: &Path, name: &str) -> io::Result<()> {
    let (from, to) = (dir.join("keys/machines"), dir.join(name).join("machines"));
    fs::create_dir_all(&to)?;
    set_private(&dir.join(name))?;
    set_private(&to)?;
    [format!("{name}.pem"), format!("{name}.pub.json")]
        .iter()
        .try_for_each(|file| fs::copy(from.join(file), to.join(file)).map(drop))
}
