//! `althing import`: import a ledger from a directory.

use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::filling::{check_finished, date_copy, fill_database, fill_directory};
use crate::output::{CliOutput, CommandReport};
use crate::session::{CliSession, check_intact};
use crate::upstream::local_data;
use althing::authorization::{Block, Fault, Installation, Role};
use althing::chain::line::Head;
use althing::internal::files;
use althing::internal::filling::MissingBatches;
use althing::internal::storage::LedgerReader;
use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::storage::OpenError;
use althing::values::digest::Digest;
use althing_views::layout::{bare_name, escaped, fields};

/// Arguments of `import`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing import ./althing-ledger --ledger postgres://althing@db/governance
  althing import ./althing-ledger --ledger ./second

The import is byte for byte: nothing is signed or decided again. Blocks are copied too, but tokens
and records are not, so move a host with `althing backup --final`. Repeat the command to finish an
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
    let source = LedgerReader::open(&import.from).map_err(|error| match error {
        OpenError::NotFound { .. } | OpenError::NotInitialized { .. } => CliError::from(error)
            .hint("name the directory to import from, such as one that `althing export --format segments` wrote"),
        error => error.into(),
    })?;
    check_intact(&source)?;
    check_finished(&import.from, &source)?;
    let view = LedgerView::open(&import.from, &MlDsaVerifier)?;
    session
        .check_import(&import.from, &view)
        .map_err(|failure| {
            failure.hint("import a ledger that contains the pinned head, or choose an empty location with --ledger")
        })?;

    let from = Installation::at(&import.from);
    let mut blocks = Vec::new();
    let begun = fill(&source, &view, session, || {
        blocks = Installation::at(session.ledger_dir()).copy_blocks(&from)?;
        Ok(())
    })?;
    session.pin_created(&view);
    // In a quiet group, the last entry is much older than the exporter's last contact.
    if let Ok(authorizer) = session.for_evidence(&import.from)?.authorizer()
        && let Some(at) = authorizer.in_touch_at()
        && session.upstream().is_none()
    {
        date_copy(session.ledger_dir(), view.head.seq, at)?;
    }
    if begun.seq == 0 && from.role() == Role::Host && !from.has(Fault::Moved) {
        warn_of_source(&import.from, session);
    }

    let head = source.tip().map_or(Head::GENESIS, |tip| tip.head);
    output.report(&ImportReport {
        entries: head.seq,
        imported: head.seq.saturating_sub(begun.seq),
        head: head.hash,
        to: session.ledger_name(),
        blocks,
    });
    Ok(ExitReason::Ok)
}

/// Appends the missing entries, and returns the earlier head. The blocks are copied before those entries can allow a
/// model, but not if the destination refuses the entries.
fn fill(
    source: &LedgerReader,
    view: &LedgerView,
    session: &CliSession,
    copy_blocks: impl FnOnce() -> io::Result<()>,
) -> Result<Head, CliError> {
    let dir = session.ledger_dir();
    let Some(database) = session.upstream() else {
        return fill_directory(dir, source, session.wait(), |begun| {
            if begun.seq == 0 {
                session.mark_copy(dir, Some(&view.state))?;
            }
            copy_blocks()
        });
    };

    if let Err(error) = database.check()
        && !error.is_missing_ledger()
    {
        return Err(error.into());
    }
    // Otherwise this machine would refuse the database that it has just filled.
    if let Some(cached) = LedgerReader::open(dir)
        .ok()
        .and_then(|cache| cache.tip().map(|tip| tip.head))
    {
        MissingBatches::after(&cached, source)?;
    }
    let begun = fill_database(database, source, session.wait(), || {
        files::create_state_dirs(dir)?;
        copy_blocks()
    })?;
    session.fetch_database()?;
    Ok(begun)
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
