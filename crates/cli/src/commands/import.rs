//! `althing import`: import a ledger from a directory.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::{CliSession, check_intact};
use althing::chain::batches::BatchAssembler;
use althing::chain::line::Head;
use althing::chain::lines::{LineEnding, LineReader};
use althing::chain::verify::{DatedHead, VerifyError};
use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::storage::{EntryStore as _, FileStore, LedgerReader};
use althing::values::digest::Digest;
use althing_views::layout::{escaped, fields};

/// Arguments of `import`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing import ./althing-ledger --ledger postgres://althing@db/governance
  althing import ./althing-ledger --ledger ./second

The import is byte for byte: nothing is signed or decided again. Repeat the command to resume an
interrupted import."
))]
pub struct ImportArgs {
    /// The directory of the ledger to import.
    from: PathBuf,
}

#[derive(Serialize)]
struct ImportReport {
    entries: u64,
    imported: u64,
    head: Digest,
    to: String,
}

impl CommandReport for ImportReport {
    const SCHEMA: &'static str = "althing.import/1";

    fn text(&self) -> String {
        fields(&[
            (
                "imported",
                format!("{} of {} entries", self.imported, self.entries),
            ),
            ("head", self.head.to_string()),
            ("to", escaped(&self.to)),
        ])
        .to_string()
    }
}

/// Runs `althing import`. A ledger that breaks the rules is refused before anything is imported.
pub fn run(
    import: &ImportArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let source = LedgerReader::open(&import.from)?;
    check_intact(&source)?;
    let view = LedgerView::open(&import.from, &MlDsaVerifier)?;
    session
        .check_import(&import.from, &view)
        .map_err(|failure| {
            failure.hint("import a ledger that contains the pinned head, or choose an empty location with --ledger")
        })?;

    let mut ledger = session.open_or_create_ledger()?;
    let begun = *ledger.head();
    if begun.seq > view.head.seq {
        return Err(other_history(&begun));
    }

    if begun.seq == 0 {
        session.mark_copy(session.ledger_dir(), Some(&view.state))?;
    }
    append_all(&source, &mut ledger)?;
    session.pin_created(&view);

    output.report(&ImportReport {
        entries: ledger.head().seq,
        imported: ledger.head().seq - begun.seq,
        head: ledger.head().hash,
        to: session.ledger_name(),
    });
    Ok(ExitReason::Ok)
}

/// Appends the batches of `source` that `ledger` lacks, unchanged.
pub(super) fn append_all(source: &LedgerReader, ledger: &mut FileStore) -> Result<(), CliError> {
    let begun = *ledger.head();
    let broken = |error: VerifyError| {
        CliError::new(ExitReason::ChainBroken, error.code(), error.to_string())
    };

    let mut lines = LineReader::new(source.reader());
    let mut batches = BatchAssembler::after(DatedHead::default());
    while let Some(line) = lines
        .next_line()
        .map_err(|error| CliError::new(ExitReason::ChainBroken, error.code(), error.to_string()))?
        .filter(|line| line.ending == LineEnding::LineFeed)
    {
        let Some(batch) = batches.push(line.bytes, |_| Ok(())).map_err(broken)? else {
            continue;
        };
        if batch.head().seq > begun.seq {
            if *ledger.head() != *batch.previous() {
                return Err(other_history(ledger.head()));
            }
            ledger.append(batch.previous(), &batch)?;
        } else if batch.head().seq == begun.seq && *batch.head() != begun {
            return Err(other_history(&begun));
        }
    }
    Ok(())
}

fn other_history(head: &Head) -> CliError {
    CliError::new(
        ExitReason::Refused,
        "import.other-history",
        format!("a ledger already exists here, and its entry {head} is not in the imported one"),
    )
    .hint("choose an empty location with --ledger")
}
