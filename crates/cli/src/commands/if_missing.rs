//! `--if-missing`, for setup commands that run every time a container starts.

use serde::Serialize;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CommandReport;
use crate::session::CliSession;
use crate::upstream::local_data::id_in;
use althing::LedgerId;
use althing_views::layout::{Text, escaped};

/// The ledger that made a command unnecessary.
#[derive(Serialize)]
pub(super) struct ExistingLedger {
    ledger: LedgerId,
    directory: String,
}

impl CommandReport for ExistingLedger {
    const SCHEMA: &'static str = "althing.existing/1";

    fn text(&self) -> String {
        let directory = escaped(&self.directory);
        let result = format!(
            "{directory} already holds the ledger {}; nothing was changed",
            self.ledger
        );
        Text::of(result).to_string()
    }
}

/// Finds the session's ledger without contacting anyone. Fails if its id differs from `group`.
pub(super) fn existing(
    session: &CliSession,
    group: Option<LedgerId>,
) -> Result<Option<ExistingLedger>, CliError> {
    let Some(ledger) = id_in(session.ledger_dir()) else {
        return Ok(None);
    };
    if let Some(group) = group.filter(|group| *group != ledger) {
        let message = format!("expected the ledger {group}, found {ledger}");
        return Err(CliError::new(ExitReason::Mismatch, "ledger.other", message));
    }
    Ok(Some(ExistingLedger {
        ledger,
        directory: session.ledger_name(),
    }))
}
