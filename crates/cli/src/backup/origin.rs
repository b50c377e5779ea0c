//! Which archive a directory was restored from, so that a repeated restore knows its own work.
//!
//! Only the archive's digest shows that. Two copies with the same last entry can differ in their blocks, tokens and
//! records.

use std::io::{BufReader, Read};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{archive, database};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CommandReport;
use crate::session::CliSession;
use althing::authorization::{Fault, Installation};
use althing::internal::files;
use althing::internal::side_files::RESTORED_FROM;
use althing::internal::storage::LedgerReader;
use althing::{Digest, LedgerId, Timestamp};
use althing_views::layout::{self, Text, escaped};

/// The options that change what a restore leaves behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreOptions {
    pub moved: bool,
    pub discard_history: bool,
    pub retire_original: bool,
}

/// A restore that has finished.
#[derive(Serialize, Deserialize)]
pub struct Origin {
    pub archive: Digest,
    pub options: RestoreOptions,
    pub restored_at: Timestamp,
}

impl Origin {
    /// This must be a restore's last step, because a repeat that finds the note does nothing.
    pub fn store(&self, dir: &Path) -> Result<(), CliError> {
        RESTORED_FROM
            .store(dir, self)
            .map_err(|error| CliError::file(dir, &error))
    }
}

/// The result of a restore that had been done before.
#[derive(Serialize)]
pub struct RepeatedRestore {
    ledger: LedgerId,
    directory: String,
    restored_at: Timestamp,
}

impl CommandReport for RepeatedRestore {
    const SCHEMA: &'static str = "althing.existing/1";

    fn text(&self) -> String {
        let result = format!(
            "Nothing was changed. {} was already restored from this archive, on {}.",
            escaped(&self.directory),
            layout::time(self.restored_at)
        );
        Text::of(result).to_string()
    }
}

/// Succeeds if the same restore has put the copy of `ledger` into `dir`. `input` is the archive.
pub fn recognize(
    dir: &Path,
    ledger: LedgerId,
    input: impl Read,
    options: RestoreOptions,
    session: &CliSession,
) -> Result<RepeatedRestore, CliError> {
    let archive = archive::read(BufReader::new(input), None)?;
    let refuse = |refusal| longer_copy(dir, archive.entries).unwrap_or(refusal);
    // A damaged note proves as little as a missing one, and the way out is the same.
    let Ok(Some(origin)) = RESTORED_FROM.load::<Origin>(dir) else {
        return Err(refuse(unknown_copy(dir, session)));
    };

    let at = layout::time(origin.restored_at);
    let difference = if archive.digest != origin.archive {
        format!("which was restored from another archive on {at}")
    } else if options != origin.options {
        format!("which was restored from this archive on {at}, but with other options")
    } else if Installation::at(dir).has(Fault::Moved) {
        "which a final backup has disabled".to_owned()
    } else if let Some(database) = session.upstream()
        && !database::is_attached(database, ledger, session)?
    {
        format!("which is not from {}", escaped(&database.name()))
    } else {
        return Ok(RepeatedRestore {
            ledger,
            directory: session.ledger_name(),
            restored_at: origin.restored_at,
        });
    };
    Err(refuse(another_copy(dir, &difference, session)))
}

/// The refusal for a copy that has more entries than the archive, if the one in `dir` does.
fn longer_copy(dir: &Path, archive_entries: u64) -> Option<CliError> {
    // A copy that can't be read is what a restore is meant to replace.
    let entries = LedgerReader::open(dir).ok()?.tip()?.head.seq;
    if entries <= archive_entries {
        return None;
    }

    let difference =
        format!("which has {entries} entries, while the archive has only {archive_entries}");
    let hint = "that copy may be the one in use, and replacing it would lose its later decisions, such as revocations; \
                only if you are sure, stop the server, move that directory aside, and repeat the command";
    let refusal = not_empty(dir, &difference).hint(hint);
    Some(
        refusal
            .detail("entries", entries)
            .detail("archive_entries", archive_entries),
    )
}

/// The refusal for a copy of the ledger that no restore has left a note in.
pub(super) fn unknown_copy(dir: &Path, session: &CliSession) -> CliError {
    another_copy(dir, "which is not known to come from this archive", session)
}

fn another_copy(dir: &Path, difference: &str, session: &CliSession) -> CliError {
    let hint = match session.upstream() {
        Some(_) => {
            "to use this archive instead, stop the server, move that directory aside, and repeat the command"
        }
        None => {
            "to use this archive instead, stop the server and move that directory aside, or name another with --ledger"
        }
    };
    not_empty(dir, difference).hint(hint)
}

fn not_empty(dir: &Path, difference: &str) -> CliError {
    let dir = escaped(&files::resolve(dir).display().to_string());
    let message = format!("{dir} holds another copy of this ledger, {difference}");
    CliError::new(ExitReason::Failure, "restore.not-empty", message)
}
