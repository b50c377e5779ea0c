//! Choosing and configuring record logs.

use std::path::PathBuf;

use clap::Args;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::session::CliSession;
use althing::records::RecordLog;
use althing::values::slug::Slug;

/// The logs of a member's other machines.
#[derive(Debug, Args)]
pub struct LogsArgs {
    /// Include another machine's log: a directory that contains its `records`. Repeatable.
    #[arg(long, value_name = "DIR")]
    also: Vec<PathBuf>,
}

impl LogsArgs {
    /// Returns each directory once, starting with the ledger's own.
    pub fn dirs(&self, session: &CliSession) -> Result<Vec<PathBuf>, CliError> {
        let own = session.dir()?.to_owned();
        let mut dirs =
            Vec::from_iter((self.also.is_empty() || own.join("records").exists()).then_some(own));
        for dir in &self.also {
            // A mistyped path must not look like a log without matches.
            if !dir.join("records/ledger").is_dir() {
                let error = CliError::new(
                    ExitReason::Failure,
                    "records.none",
                    format!("{} has no records", dir.display()),
                );
                return Err(error.hint("name the directory that contains `records`"));
            }
            if !dirs
                .iter()
                .any(|known| known.canonicalize().ok() == dir.canonicalize().ok())
            {
                dirs.push(dir.clone());
            }
        }
        Ok(dirs)
    }
}

/// The options of `serve` for its record log.
#[derive(Debug, Args)]
pub struct LogSettingsArgs {
    /// Anchor this machine's records under this name, which is saved. Each recording server of a
    /// member needs its own.
    #[arg(long, value_name = "NAME")]
    record_log: Option<Slug>,
    /// Store no content of spans without a person, and no context of refused requests. This stays
    /// on until you pass --erasable=false.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    erasable: Option<bool>,
}

impl LogSettingsArgs {
    /// Saves the settings that were given.
    pub fn save(&self, session: &CliSession) -> Result<(), CliError> {
        let log = RecordLog::at(session.ledger_dir());
        // This comes first, because it also replaces settings that were lost.
        if let Some(is_erasable) = self.erasable {
            log.set_erasable(is_erasable, session.wait())?;
        }
        if let Some(name) = &self.record_log {
            log.set_name(name.clone(), session.wait())?;
        }
        Ok(())
    }
}
