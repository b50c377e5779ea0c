//! The demo's model: a real process under `althing run`.

use std::io::{self, BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::{DemoStage, off_script};
use crate::error::CliError;
use crate::session::PastArgs;
use althing::records::UseCounts;
use althing_views::moment::MomentViews as _;
use althing_views::stops::StopReport;

const TIMEOUT: Duration = Duration::from_secs(60);

fn failed(error: io::Error) -> CliError {
    off_script(format!("the model's process: {error}"))
}

impl DemoStage<'_> {
    pub(super) fn start_process(&self, command: &str) -> Result<(), CliError> {
        if self.has_own_clock {
            self.now.set(None);
        }
        let mut althing = Command::new(std::env::current_exe().map_err(failed)?);
        althing.args(self.arguments(command).iter().skip(1));
        // It reads from this pipe, so it ends with the demo whatever happens.
        althing.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = althing.spawn().map_err(failed)?;
        let mut line = String::new();
        if let Some(stdout) = &mut process.stdout {
            BufReader::new(stdout)
                .read_line(&mut line)
                .map_err(failed)?;
        }
        self.process.set(Some(process).filter(|_| !line.is_empty()));
        self.say(line.trim_end())
    }

    pub(super) fn await_stop(&self) -> Result<(), CliError> {
        let process = self.process.take();
        let mut process =
            process.ok_or_else(|| off_script("the model did not start".to_owned()))?;
        let started = Instant::now();
        while process.try_wait().map_err(failed)?.is_none() && started.elapsed() < TIMEOUT {
            std::thread::sleep(Duration::from_millis(5));
        }
        if process.wait().map_err(failed)?.code() != Some(3) {
            return Err(off_script("the vote did not stop the model".to_owned()));
        }
        let millis = started.elapsed().as_millis();
        self.say(&format!(
            "\n   The process was gone {millis} ms after the vote. The records say:"
        ))?;
        let (session, mut uses) = (self.session()?, UseCounts::default());
        // The server may not have recorded the stop yet.
        session.confirming_node()?;
        uses.update(session.ledger_dir(), session.now())
            .map_err(failed)?;
        let reports = StopReport::all(&session.state(PastArgs::default())?.settled(), &uses);
        reports
            .iter()
            .try_for_each(|report| self.say(&format!("   {report}")))
    }
}
