//! `althing records`: find, verify, sign and forget what was recorded.

mod anchor;
mod find;
mod forget;
mod logs;
mod retract;
mod verify;

use clap::{Args, Subcommand};
use serde::Serialize;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::records::{Preset, RecordDeletion};
use althing::values::slug::Slug;
use althing::values::time::Timestamp;
use althing_views::layout::{self, plural};
use find::{ExportRecordsArgs, FindArgs};
use forget::ForgetArgs;
pub use logs::LogSettingsArgs;
use logs::LogsArgs;
pub use verify::{FindingView, add_findings, by_assessment, verify_all, verify_any};

/// Looks at what `althing record` recorded.
#[derive(Debug, Subcommand)]
pub enum RecordsCommand {
    /// Print records as JSON lines: all, or those of a request, a person, a model or a grant.
    #[command(after_long_help = help!(
        "  althing records find --request b1f6
  althing records find --person 'Anna Lind' --since 2026-11-01
  althing records find --grant 3f2a | jq -r .output"
    ))]
    Find(FindArgs),
    /// Verify all records, then print the matching ones as JSON Lines or CSV.
    #[command(after_long_help = help!(
        "  althing records export --person 'Anna Lind' > anna-lind.jsonl
  althing records export --grant 3f2a --format csv > while-approved.csv"
    ))]
    Export(ExportRecordsArgs),
    /// Verify the records against their anchors, count what they lack, and recheck their verdicts.
    #[command(after_long_help = help!(
        "  althing records verify\n  althing records verify --member clinic --log night-shift"
    ))]
    Verify {
        #[command(flatten)]
        owner: RecordsOwnerArgs,
        #[command(flatten)]
        logs: LogsArgs,
    },
    /// Sign the head of the records into the ledger, so that any later change is detected.
    #[command(after_long_help = help!("  althing records anchor --as clinic"))]
    Anchor(anchor::AnchorArgs),
    /// Destroy a person's key, which erases the content of their records. Exits with 3 if some stay readable.
    #[command(after_long_help = help!("  althing records forget 'Anna Lind'"))]
    Forget(ForgetArgs),
    /// Delete the files of old months. The deletion is recorded, and the rest still verifies.
    #[command(after_long_help = help!("  althing records prune --before 2025-01-01"))]
    Prune(PruneArgs),
    /// Mark an import as mistaken. Its records stay on the chain and in reports, and stop raising alarms.
    #[command(after_long_help = help!("  althing records retract 12-4711 --reason 'read in the wrong time zone'"))]
    Retract(retract::RetractArgs),
    /// Print a preset as a mapping file, to adapt it.
    #[command(after_long_help = help!("  althing records preset litellm > gateway.toml"))]
    Preset {
        /// otel, litellm, mlflow, openai-batch, anthropic-batch, bedrock, sagemaker, langfuse, or none for the default paths.
        name: Preset,
    },
}

/// Arguments that select the anchor in the ledger that the records are verified against.
#[derive(Debug, Default, Args)]
pub struct RecordsOwnerArgs {
    /// The member that owns these records. [default: the one whose key is here]
    #[arg(long, value_name = "NAME")]
    member: Option<String>,
    /// The name that the log was anchored under. [default: its saved name, or records]
    #[arg(long)]
    log: Option<Slug>,
}

/// Arguments of `records prune`.
#[derive(Debug, Args)]
pub struct PruneArgs {
    /// Delete the files in which every record was recorded before this time.
    #[arg(long, value_name = "TIME", value_parser = althing_views::input::time)]
    before: Timestamp,
    #[command(flatten)]
    owner: RecordsOwnerArgs,
}

/// Runs `althing records`.
pub fn run(
    command: &RecordsCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        RecordsCommand::Find(asked) => find::find(asked, session, output)?,
        RecordsCommand::Export(asked) => find::export(asked, session, output)?,
        RecordsCommand::Verify { owner, logs } => verify::run(owner, logs, session, output)?,
        RecordsCommand::Retract(asked) => retract::run(asked, session, output)?,
        RecordsCommand::Preset { name } => output.text(name.mapping())?,
        RecordsCommand::Prune(prune) => delete(prune, session, output)?,
        RecordsCommand::Anchor(asked) => return anchor::run(asked, session, output),
        RecordsCommand::Forget(asked) => return forget::run(asked, session, output),
    }
    Ok(ExitReason::Ok)
}

/// Deletes old record files, after the user has confirmed.
fn delete(prune: &PruneArgs, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    // Verify first, so that pruning can't hide tampering.
    verify_all(&[session.dir()?.to_owned()], &prune.owner, session)?;

    let (dir, now) = (session.dir()?, session.now());
    if prune.before > now {
        let message = format!(
            "expected a time in the past, found {}",
            layout::time(prune.before)
        );
        return Err(CliError::usage("records.before", message));
    }

    let found = RecordDeletion::find(dir, prune.before, now, session.wait())?;
    let report = PruneReport {
        deleted: found.records,
        until: found.until,
    };
    if let Some(until) = found.until {
        let records = plural(found.records as usize, "record");
        let until = layout::time(until);
        session.confirm_loss(&format!("Permanently delete {records}, up to {until}?"))?;
        found.carry_out(now)?;
    }

    output.report(&report);
    Ok(())
}

#[derive(Serialize)]
struct PruneReport {
    deleted: u64,
    until: Option<Timestamp>,
}

impl CommandReport for PruneReport {
    const SCHEMA: &'static str = "althing.pruned/1";

    fn text(&self) -> String {
        match self.until {
            Some(until) => {
                let records = plural(self.deleted as usize, "record");
                format!("Deleted {records}, up to {}.\n", layout::time(until))
            }
            None => "Nothing to delete: only whole months are pruned.\n".to_owned(),
        }
    }
}
