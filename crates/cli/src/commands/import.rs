//! `althing import`: import a ledger from a directory.

use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::{CliSession, check_intact};
use crate::upstream::local_data;
use althing::authorization::{Block, Fault, Installation, Role};
use althing::chain::batches::BatchAssembler;
use althing::chain::line::Head;
use althing::chain::lines::{LineEnding, LineReader};
use althing::chain::verify::{DatedHead, VerifyError};
use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::storage::{EntryStore as _, FileStore, LedgerReader};
use althing::values::digest::Digest;
use althing_views::layout::{bare_name, escaped, fields};

/// The code for a destination whose entries are not the source's.
pub const OTHER_HISTORY: &str = "import.other-history";

/// Arguments of `import`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing import ./althing-ledger --ledger postgres://althing@db/governance
  althing import ./althing-ledger --ledger ./second

The import is byte for byte: nothing is signed or decided again. Blocks are copied too, but tokens
and records are not, so move a host with `althing backup --final`. Repeat the command to resume an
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
    /// The source's blocks that were not set here before.
    blocks: Vec<Block>,
}

impl CommandReport for ImportReport {
    const SCHEMA: &'static str = "althing.import/1";

    fn text(&self) -> String {
        let mut lines = vec![
            (
                "imported",
                format!("{} of {} entries", self.imported, self.entries),
            ),
            ("head", self.head.to_string()),
            ("to", escaped(&self.to)),
        ];
        let name = |block: &Block| {
            block
                .subject
                .as_ref()
                .map_or(block.digest.to_string(), bare_name)
        };
        lines.extend(self.blocks.iter().map(|block| ("blocked", name(block))));
        fields(&lines).to_string()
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
    if begun.seq == 0 {
        session.mark_copy(session.ledger_dir(), Some(&view.state))?;
    }
    // The blocks come first, so that an interrupted import allows no blocked model.
    let from = Installation::at(&import.from);
    let blocks = Installation::at(session.ledger_dir()).copy_blocks(&from);
    let blocks = blocks.map_err(|error| CliError::file(session.ledger_dir(), &error))?;
    append_all(&source, &mut ledger)?;
    session.pin_created(&view);
    if begun.seq == 0 && from.role() == Role::Host && !from.has(Fault::Moved) {
        warn_of_source(&import.from, session);
    }

    output.report(&ImportReport {
        entries: ledger.head().seq,
        imported: ledger.head().seq - begun.seq,
        head: ledger.head().hash,
        to: session.ledger_name(),
        blocks,
    });
    Ok(ExitReason::Ok)
}

fn warn_of_source(dir: &Path, session: &CliSession) {
    let stays = match local_data::has_data(dir) {
        true => "keeps its tokens and records, and goes on allowing",
        false => "goes on allowing",
    };
    session.warn(&format!(
        "{} {stays} what the group revokes here. To move a host, use `althing backup FILE --final` and `althing \
         restore FILE --moved` instead.",
        escaped(&dir.display().to_string())
    ));
}

/// Appends the batches of `source` that `ledger` lacks, unchanged.
pub fn append_all(source: &LedgerReader, ledger: &mut FileStore) -> Result<(), CliError> {
    let begun = *ledger.head();
    let broken = |error: VerifyError| {
        CliError::new(ExitReason::ChainBroken, error.code(), error.to_string())
    };

    if begun.seq > source.tip().map_or(0, |tip| tip.head.seq) {
        return Err(other_history(&begun));
    }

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
        OTHER_HISTORY,
        format!("a ledger already exists here, and its entry {head} is not in the imported one"),
    )
    .hint("choose an empty location with --ledger")
}
