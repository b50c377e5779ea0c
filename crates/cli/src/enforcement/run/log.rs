//! The log of `run --resume`. It has every start, stop and new reason to wait, so its last line shows the current
//! state.
//!
//! Its lines are never wrapped, because log collectors take each line for one event.

use super::obstacle::Obstacle;
use crate::enforcement::authority::CheckResult;
use crate::enforcement::warnings;
use althing::SubjectName;
use althing::artifacts::Artifact;
use althing::ledger::clock::system_time;
use althing_views::layout;

pub(super) struct ResumeLog {
    name: String,
    /// Without `--resume`, the exit code and the last error say everything.
    is_on: bool,
    /// What the log last gave as the reason to wait.
    obstacle: Option<String>,
    /// What the log last said about the files.
    files: Option<String>,
}

impl ResumeLog {
    pub fn new(name: &SubjectName, is_on: bool) -> Self {
        Self {
            name: name.to_string(),
            is_on,
            obstacle: None,
            files: None,
        }
    }

    pub fn started(&mut self, pid: u32, decision: &CheckResult, artifact: Option<&Artifact>) {
        let mut facts = vec![format!("pid {pid}")];
        facts.extend(
            decision
                .grant
                .map(|grant| format!("grant {}", grant.short())),
        );
        facts.extend(artifact.map(|files| format!("files {}", files.digest().short())));
        self.write(&format!("started {} ({})", self.name, facts.join(", ")));

        self.obstacle = None;
        self.files = None;
    }

    pub fn stopped(&mut self, obstacle: &Obstacle) {
        self.write(&format!(
            "stopped {}: {}. Waiting.",
            self.name, obstacle.reason
        ));
        self.obstacle = Some(obstacle.identity().to_owned());
    }

    /// The wrapper asks every second, so this logs only what is new.
    pub fn waiting(&mut self, obstacle: &Obstacle) {
        if self.obstacle.as_deref() != Some(obstacle.identity()) {
            self.write(&format!("waiting for {}: {}", self.name, obstacle.reason));
            self.obstacle = Some(obstacle.identity().to_owned());
            self.files = None;
        }
        if let Some(files) = &obstacle.files
            && self.files != obstacle.files
        {
            self.write(&format!("waiting for {}: {files}", self.name));
            self.files = Some(files.clone());
        }
    }

    pub fn exited(&self, code: u8) {
        self.write(&format!("{} exited with code {code}", self.name));
    }

    /// The wrapper was told to end while nothing was running.
    pub fn gave_up(&self) {
        self.write(&format!("no longer waiting for {}", self.name));
    }

    fn write(&self, event: &str) {
        if self.is_on {
            let time = layout::log_time(system_time());
            warnings::write(&format!("{time} althing: {event}\n"));
        }
    }
}
