//! The demo's other members: each with a replica and a machine key of its own, following the host over loopback.

use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};

use super::files::{copy_key, create_private};
use super::{DemoStage, off_script};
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
    format!("{command} --quiet --ledger {name}/ledger --keys {name} --state {name}/state")
}

impl DemoStage<'_> {
    /// Starts the host's server and lets these members join. A server needs the real clock, so `--now` skips this.
    pub(super) fn join(&mut self, names: &[&str]) -> Result<(), CliError> {
        if self.now.is_some() {
            return Ok(());
        }

        let serve = self.althing("serve --listen 127.0.0.1:0 --log off --grace 1 --json");
        let mut serve = serve.map_err(failed)?;
        let mut host = Host(serve.stdout(Stdio::piped()).spawn().map_err(failed)?);
        let mut line = String::new();
        if let Some(stdout) = &mut host.0.stdout {
            BufReader::new(stdout)
                .read_line(&mut line)
                .map_err(failed)?;
        }
        self.host = Some(host);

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
    pub(super) fn confirm(&mut self, names: &[&str]) -> Result<(), CliError> {
        if self.host.is_some() {
            for name in names {
                self.run(&at_member(name, "status"), ExitReason::Ok)?;
            }
        }
        // The ledger is about to be copied, and the server must not write to it meanwhile.
        self.host = None;

        let session = self.session()?;
        let stops =
            EnforcementPoints::of(session.confirming_node()?).recent_stops(&session.authorizer()?);
        stops.iter().try_for_each(|stop| {
            // If all have confirmed, the rest of the sentence only adds details.
            let sentence = match stop.members.is_complete() {
                true => stop.members.summary(),
                false => stop.sentence.clone(),
            };
            self.remark(format!(
                "Each member signs what became of its processes: {sentence}."
            ))
        })
    }
}

pub(super) fn hand_over_machine_key(dir: &Path, name: &str) -> io::Result<()> {
    let home = dir.join(name);
    create_private(&home)?;
    copy_key(name, &dir.join("keys/machines"), &home.join("machines"))
}
