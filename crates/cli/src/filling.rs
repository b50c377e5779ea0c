//! Fills a directory or a database from another ledger. A part of a history allows what its rest revokes, so a
//! database or an existing ledger gets all entries at once, and a new directory allows nothing until it has the last.

use std::io;
use std::path::Path;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::session::open_copy;
use althing::Head;
use althing::Timestamp;
use althing::authorization::{Installation, Unavailable};
use althing::internal::authorization::Contacts;
use althing::internal::filling::{FillError, MissingBatches};
use althing::internal::side_files::CONTACTS;
use althing::internal::storage::LedgerReader;
use althing::storage::{EntryStore as _, LockTimeout, OpenError, Upstream};

/// Fails if the ledger in `dir` is itself an unfinished copy, because a copy of that would pass for whole.
pub fn check_finished(dir: &Path, source: &LedgerReader) -> Result<(), CliError> {
    if !Installation::at(dir).is_unfinished(entries_of(source)) {
        return Ok(());
    }
    let mut failure = CliError::from(Unavailable::unfinished());
    failure.message = format!("{}: {}", dir.display(), failure.message);
    Err(failure)
}

/// Appends the entries of `source` that `dir` lacks, and returns its earlier head. `prepare` is called with that head
/// before those entries can allow anything, unless `dir` has another history.
pub fn fill_directory(
    dir: &Path,
    source: &LedgerReader,
    wait: LockTimeout,
    prepare: impl FnOnce(&Head) -> io::Result<()>,
) -> Result<Head, CliError> {
    let mut ledger = open_copy(dir, wait.into())?;
    let begun = *ledger.head();
    let mut missing = MissingBatches::after(&begun, source)?;

    let local = Installation::at(dir);
    let entries = entries_of(source);
    let failed = |source| OpenError::Io {
        path: dir.to_owned(),
        source,
    };
    if (1..entries).contains(&begun.seq) && !local.is_unfinished(begun.seq) {
        let bytes = source.bytes().saturating_sub(ledger.bytes());
        ledger
            .append_at_once(missing, bytes, || prepare(&begun))
            .map_err(failed)?;
        return Ok(begun);
    }

    // A shorter source does not finish an earlier copy.
    let stays_unfinished = begun != Head::GENESIS && local.is_unfinished(entries);
    if begun.seq < entries {
        local.mark_unfinished(Some(entries)).map_err(failed)?;
    }

    prepare(&begun).map_err(failed)?;
    while let Some(batch) = missing.next_batch().map_err(FillError::Io)? {
        ledger.append(batch.previous(), &batch)?;
    }
    if !stays_unfinished {
        local.mark_finished();
    }
    Ok(begun)
}

/// [Fills](Upstream::fill_ledger) a database under its write lock, and returns its earlier head.
pub fn fill_database(
    database: &dyn Upstream,
    source: &LedgerReader,
    wait: LockTimeout,
    before_commit: impl FnOnce() -> io::Result<()>,
) -> Result<Head, FillError> {
    database.take_turn(wait)?;
    let filled = database.fill_ledger(source, Box::new(before_commit));
    database.end_turn();
    filled
}

pub fn entries_of(source: &LedgerReader) -> u64 {
    source.tip().map_or(0, |tip| tip.head.seq)
}

impl From<FillError> for CliError {
    fn from(error: FillError) -> Self {
        match error {
            FillError::OtherHistory(_) => Self::new(
                ExitReason::Refused,
                "import.other-history",
                error.to_string(),
            )
            .hint("nothing was changed; choose an empty location"),
            FillError::Io(error) => Self::new(ExitReason::Failure, "ledger.io", error.to_string()),
            FillError::Upstream(error) => {
                let mut failure = Self::from(error);
                let repeat = "the database takes all entries or none; remove the cause, and repeat the command";
                failure.hint.get_or_insert_with(|| repeat.to_owned());
                failure
            }
        }
    }
}

/// Notes that the copy in `dir` has every decision up to `at`.
pub fn date_copy(dir: &Path, entries: u64, at: Timestamp) -> Result<(), CliError> {
    let mut contacts = Contacts::load(dir);
    contacts.date_copy(entries, at);
    let stored = CONTACTS.store(dir, &contacts);
    stored.map_err(|error| CliError::file(dir, &error))
}
