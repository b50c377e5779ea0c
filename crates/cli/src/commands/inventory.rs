//! `althing inventory import`: one proposal for each new row of a spreadsheet.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde::Serialize;

use super::propose::approval;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::style::{TextGrid, escaped};
use althing::{Command, Subject};
use althing_logs::Table;
use althing_views::board::facts::SystemFacts;
use althing_views::board::import::ImportPlan;

const MAX_BYTES: u64 = 16 << 20;

pub const EXAMPLES: &str = help!(
    "  althing inventory import systems.csv --as clinic --dry-run
  althing inventory import systems.csv --as clinic --approve

The columns are name, owner, purpose and risk, and optionally kind (model or agent), review date
and subject. Rows that were proposed before are skipped. An import leaves 20 of your 100 daily
statements unused; run it again the next day for the remaining rows."
);

#[derive(Debug, Subcommand)]
pub enum InventoryCommand {
    /// Propose the models and agents in a spreadsheet's CSV file
    #[command(after_long_help = EXAMPLES)]
    Import(InventoryImportArgs),
}

#[derive(Debug, Args)]
pub struct InventoryImportArgs {
    /// The CSV file
    file: PathBuf,
    /// The key to sign with [default: your only key]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
    /// Also vote for each proposal
    #[arg(long)]
    approve: bool,
    /// Only show what would be proposed
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct ImportedRow<'a> {
    subject: &'a Subject,
    #[serde(flatten)]
    facts: &'a SystemFacts,
}

#[derive(Serialize)]
struct ImportReport<'a> {
    proposed: Vec<ImportedRow<'a>>,
    known: usize,
    deferred: usize,
    dry_run: bool,
    #[serde(skip)]
    plan: &'a ImportPlan,
}

impl CommandReport for ImportReport<'_> {
    const SCHEMA: &'static str = "althing.inventory-import/1";

    fn text(&self) -> String {
        match self.dry_run {
            true => format!(
                "{}{} Nothing was signed.\n",
                preview(self.plan),
                self.plan.summary()
            ),
            false => self.plan.summary() + "\n",
        }
    }
}

fn preview(plan: &ImportPlan) -> String {
    if plan.today.is_empty() {
        return String::new();
    }
    let mut grid = TextGrid::new(&["subject", "owner", "purpose", "risk", "review date"]);
    for system in &plan.today {
        let facts = &system.facts;
        grid.row(
            [
                system.subject.as_str(),
                &facts.owner,
                &facts.purpose,
                &facts.risk,
                &facts.review_date,
            ]
            .map(escaped),
        );
    }
    format!("{}\n{}\n", grid.text(), plan.notice())
}

fn read(path: &Path) -> Result<Table, CliError> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut bytes));
    if read.map_err(|error| CliError::file(path, &error))? as u64 > MAX_BYTES {
        return Err(CliError::usage(
            "inventory.too-long",
            "the file is larger than 16 MiB: split it",
        ));
    }
    Table::read(&bytes)
        .map_err(|error| CliError::usage(error.code(), format!("{}: {error}", path.display())))
}

pub fn run(
    InventoryCommand::Import(import): &InventoryCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let table = read(&import.file)?;
    let mut signer = session.signer(&session.key_name(import.signer.as_deref())?)?;
    let view = session.view()?;
    let member = signer.member(&view.state)?;
    let plan_in = |state: &althing::State| {
        ImportPlan::new(
            state,
            (member, session.now()),
            table.columns(),
            table.rows(),
        )
        .map_err(|problems| {
            CliError::usage("inventory.rows", problems.replace('\n', "; "))
                .hint("nothing was proposed: correct the file and import it again")
        })
    };
    let mut plan = plan_in(&view.state)?;
    if !import.dry_run && !plan.today.is_empty() {
        session.confirm(&preview(&plan))?;
        let mut writer = session.writer()?;
        // Another import may have run while the user read the preview.
        let current = plan_in(writer.state())?;
        plan.today.retain(|system| current.today.contains(system));
        for system in &plan.today {
            let signed = signer.propose(system.draft.clone(), writer.state(), session.now())?;
            session.submit(&mut writer, &Command::Propose(signed.clone()))?;
            if import.approve
                && let Some(vote) = approval(&mut signer, writer.state(), &signed)?
            {
                session.submit(&mut writer, &vote)?;
            }
        }
        session.close(&writer.view());
    }
    let rows = plan.today.iter().map(|system| ImportedRow {
        subject: &system.subject,
        facts: &system.facts,
    });
    output.report(&ImportReport {
        proposed: rows.collect(),
        known: plan.known,
        deferred: plan.deferred,
        dry_run: import.dry_run,
        plan: &plan,
    });
    Ok(ExitReason::Ok)
}
