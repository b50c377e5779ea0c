//! `althing repair`: copy the intact part of a damaged ledger to a new directory.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::problem::VerifyFinding;
use crate::session::CliSession;
use althing::internal::repair::{self, RepairError};
use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::replay::UncheckedSignatures;
use althing::storage::OpenError;
use althing::values::digest::Digest;
use althing_views::layout::{Text, escaped, fields, green, red};

/// Arguments of `repair`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing repair --out ./repaired
  althing repair --out ./repaired --json | jq .lost

Copies the longest valid prefix of whole batches, and never changes the original. Entries after
the damage cannot be kept, so ask another member for their replica first. If the result is shorter
than this machine's pinned head, accept the loss with `althing verify --forget --ledger NEWDIR`."
))]
pub struct RepairArgs {
    /// The directory for the repaired ledger. It must not exist yet.
    #[arg(long, value_name = "NEWDIR")]
    out: PathBuf,
}

/// How much of the ledger the repair kept, and how much was lost.
#[derive(Serialize)]
struct RepairReport {
    out: String,
    kept: Kept,
    lost: Lost,
    /// Null if the ledger is undamaged.
    problem: Option<VerifyFinding>,
}

#[derive(Serialize)]
struct Kept {
    entries: u64,
    bytes: u64,
    head: Digest,
}

#[derive(Serialize)]
struct Lost {
    /// The first entry that is not kept.
    from_entry: u64,
    /// The byte offset at which that entry starts.
    offset: u64,
    bytes: u64,
    /// The number of lost entries that are themselves intact.
    readable_entries: u64,
}

impl CommandReport for RepairReport {
    const SCHEMA: &'static str = "althing.repair/1";

    fn text(&self) -> String {
        let verdict = match (&self.problem, self.lost.bytes) {
            (None, _) => green("Nothing is wrong with the ledger; all of it was copied."),
            (_, 0) => green("All entries were copied."),
            _ => red("A part of the ledger could not be kept."),
        };

        let mut lines = vec![
            ("copied to", escaped(&self.out)),
            (
                "kept",
                format!(
                    "entries 1 to {}, {} bytes",
                    self.kept.entries, self.kept.bytes
                ),
            ),
            ("head", self.kept.head.to_string()),
        ];
        if self.lost.bytes > 0 {
            lines.push((
                "lost",
                format!(
                    "{} bytes from byte {}, entry {} on",
                    self.lost.bytes, self.lost.offset, self.lost.from_entry
                ),
            ));
            lines.push((
                "readable but lost",
                format!("{} entries", self.lost.readable_entries),
            ));
        }
        if let Some(problem) = &self.problem {
            lines.push(("problem", problem.to_string()));
        }

        Text::of(verdict).append(fields(&lines)).to_string()
    }
}

/// Runs `althing repair`.
pub fn run(
    command: &RepairArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let repaired = repair::repair(session.dir()?, &command.out, &MlDsaVerifier)?;
    let view = LedgerView::open(&command.out, &UncheckedSignatures)?;
    session
        .mark_copy(&command.out, Some(&view.state))
        .map_err(|error| CliError::file(&command.out, &error))?;

    output.report(&RepairReport {
        out: command.out.display().to_string(),
        kept: Kept {
            entries: repaired.head.seq,
            bytes: repaired.kept_bytes,
            head: repaired.head.hash,
        },
        lost: Lost {
            from_entry: repaired.head.seq + 1,
            offset: repaired.kept_bytes,
            bytes: repaired.lost_bytes,
            readable_entries: repaired.readable,
        },
        problem: repaired
            .problem
            .map(|it| VerifyFinding::new(it.code, it.seq, it.offset, it.message)),
    });
    Ok(ExitReason::Ok)
}

impl From<RepairError> for CliError {
    fn from(error: RepairError) -> Self {
        match error {
            RepairError::Open(error @ OpenError::Exists { .. }) => {
                Self::from(error).hint("name a new directory with --out NEWDIR")
            }
            RepairError::Open(error) => error.into(),
            RepairError::Read(_) => Self::new(ExitReason::Failure, error.code(), error.to_string()),
            RepairError::NewerVersion(_) => {
                Self::new(ExitReason::Illegal, error.code(), error.to_string())
                    .hint("a newer version of althing wrote this ledger; upgrade first")
            }
            RepairError::Nothing(_) => {
                Self::new(ExitReason::ChainBroken, error.code(), error.to_string())
                    .hint("ask another member for their replica of the ledger")
            }
        }
    }
}
