//! `althing inventory import`: one proposal for each new or changed row of a spreadsheet.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde::Serialize;

use super::planning::{present_state, sign_unasked};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::plan::Intent;
use althing::{Subject, Timestamp};
use althing_app::import::columns::{ColumnChoices, Field, Register};
use althing_app::import::{Change, ImportPlan, ImportTerms, UseDifference};
use althing_hosting::internal::{Plans, codes};
use althing_logs::Workbook;
use althing_server::keep_imported_addresses;
use althing_views::SettledState;
use althing_views::layout::{self, Column, Table, Text, escaped};
use althing_views::model::facts::{FactChange, SystemFacts};
use althing_views::uses::date;
use althing_views::wording::words::shortened;

/// The maximum number of rows that text output lists in each category. JSON output has all of them.
const LISTED: usize = 10;

pub const EXAMPLES: &str = help!(
    "  althing inventory import systems.xlsx --as clinic --dry-run
  althing inventory import systems.csv --scope environment=prod --as clinic --approve
  althing inventory import register.xlsx --column name=Asset --column owner=Lead --skip-invalid

Only a column of names is required. Usual headings are recognized; --column names the others.
Rows marked retired or planned are not proposed for approval. Importing again proposes what
changed. An import leaves 20 of your 100 daily statements unused; run it again the next day for
the remaining rows.

In a terminal, it asks where new systems may run and when to review them. Elsewhere, without
--scope and --review-by, they may run everywhere and are reviewed in a year."
);

#[derive(Debug, Subcommand)]
pub enum InventoryCommand {
    /// Propose the models and agents in a spreadsheet, and what has changed about them
    #[command(after_long_help = EXAMPLES)]
    Import(InventoryImportArgs),
}

#[derive(Debug, Args)]
pub struct InventoryImportArgs {
    /// An .xlsx workbook or a CSV file, up to 16 MiB
    file: PathBuf,
    /// Your heading for name, owner, owner-mail, purpose, risk, status, review-date, kind or subject; empty to read none
    #[arg(long = "column", value_name = "FIELD=HEADING", value_parser = parse_column)]
    columns: Vec<(Field, Option<String>)>,
    /// The sheet to read [default: the longest with a column of names, unless it is called retired or planned]
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// A status that means "in use"; can be repeated
    #[arg(long, value_name = "STATUS")]
    in_use: Vec<String>,
    /// Where new systems may run, such as environment=prod, or `everywhere`; can be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    scope: Vec<String>,
    /// The review date of new systems whose rows have none [default: in a year]
    #[arg(long, value_name = "DATE")]
    review_by: Option<String>,
    /// Import the good rows even if others can't be read
    #[arg(long)]
    skip_invalid: bool,
    /// The key to sign with [default: your only key]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
    /// Also vote for each new proposal
    #[arg(long)]
    approve: bool,
    /// Only show what would be proposed
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct ImportedRow<'a> {
    subject: &'a Subject,
    change: &'static str,
    changes: &'a [FactChange],
    notes: &'a [String],
    #[serde(flatten)]
    facts: &'a SystemFacts,
}

#[derive(Serialize)]
struct ImportReport<'a> {
    proposed: Vec<ImportedRow<'a>>,
    known: usize,
    awaiting_vote: usize,
    deferred: usize,
    skipped: Vec<String>,
    refused: &'a [UseDifference],
    missing: &'a [UseDifference],
    invalid: &'a [String],
    /// The heading of the column that each field was read from.
    columns: BTreeMap<&'static str, &'a str>,
    dry_run: bool,
    #[serde(skip)]
    was_previewed: bool,
    #[serde(skip)]
    plan: &'a ImportPlan,
    #[serde(skip)]
    terms: &'a ImportTerms,
}

impl CommandReport for ImportReport<'_> {
    const SCHEMA: &'static str = "althing.inventory-import/1";

    fn text(&self) -> String {
        let mut text = Text::new();
        let mut summary = self.plan.summary();
        if self.dry_run {
            text.append(preview(self.plan, self.terms));
            summary += " Nothing was signed.";
        } else if !self.was_previewed {
            text.line(escaped(&self.plan.reading));
        }
        if !self.was_previewed {
            text.gap().append(rows_to_check(self.plan));
        }
        text.gap().append(notes(self.plan));
        text.gap().line(summary);
        if self.awaiting_vote > 0 {
            text.line("To see the open votes: althing proposal list --status open");
        }
        text.to_string()
    }
}

fn listed(notes: &[String]) -> Vec<String> {
    let more = (notes.len() > LISTED).then(|| format!("and {} more", notes.len() - LISTED));
    notes
        .iter()
        .take(LISTED)
        .map(|note| escaped(note))
        .chain(more)
        .collect()
}

fn section(heading: &str, notes: &[String]) -> Text {
    let mut text = Text::new();
    if !notes.is_empty() {
        text.heading(heading)
            .indented(Text::of(listed(notes).join("\n")));
    }
    text
}

/// The proposed rows that may not mean what the user thinks.
fn rows_to_check(plan: &ImportPlan) -> Text {
    let adjusted = plan.today.iter().flat_map(|row| {
        row.notes
            .iter()
            .map(|note| format!("{}: {note}", row.facts.name))
    });
    section("Check these rows:", &Vec::from_iter(adjusted))
}

/// The rows that are not proposed as they were written, and why.
fn notes(plan: &ImportPlan) -> Text {
    let mut text = section("Left out:", &plan.skipped);
    text.gap()
        .append(section("Could not be read:", &plan.problems));
    // Each of these needs someone's attention, so none is left out.
    for (heading, uses) in plan.differences() {
        if !uses.is_empty() {
            let lines = Vec::from_iter(uses.iter().map(|it| escaped(&it.to_string())));
            text.heading(&format!("{heading}:"))
                .indented(Text::of(lines.join("\n")));
        }
    }
    if !plan.unknown_statuses.is_empty() {
        let statuses = plan.unknown_statuses.iter().take(50);
        let statuses = Vec::from_iter(statuses.map(|status| format!("“{}”", escaped(status))));
        text.gap().line(format!(
            "If a status means that a system is in use, pass it with --in-use: {}",
            statuses.join(", ")
        ));
    }
    text
}

fn preview(plan: &ImportPlan, terms: &ImportTerms) -> Text {
    let mut text = Text::new();
    if plan.today.is_empty() {
        text.line(escaped(&plan.reading));
        return text;
    }

    let mut table = Table::new([
        Column::wrapped("subject"),
        Column::fixed("change"),
        Column::wrapped("owner"),
        Column::wrapped("risk"),
        Column::fixed("review date"),
        Column::quoted("purpose"),
    ]);
    let mut changes = Text::new();
    for row in &plan.today {
        let facts = &row.facts;
        table.row([
            layout::bare_name(&row.subject),
            row.change.name().to_owned(),
            escaped(&shortened(&facts.owner, 40)),
            escaped(&shortened(&facts.risk, 40)),
            escaped(&facts.review_date),
            facts.purpose.clone(),
        ]);
        for change in &row.changes {
            changes.line(escaped(&format!("{}: {change}", facts.name)));
        }
    }

    text.table(table).gap().append(changes);
    text.line(escaped(&plan.notice(terms, true)));
    text
}

fn parse_column(text: &str) -> Result<(Field, Option<String>), String> {
    let (field, heading) = text
        .split_once('=')
        .ok_or("expected FIELD=HEADING, such as name=Tool")?;
    Ok((
        field.parse()?,
        (!heading.is_empty()).then(|| heading.to_owned()),
    ))
}

fn read(import: &InventoryImportArgs) -> Result<Register, CliError> {
    let (path, mut bytes) = (&import.file, Vec::new());
    let read = File::open(path).and_then(|file| {
        file.take(Workbook::MAX_BYTES as u64 + 1)
            .read_to_end(&mut bytes)
    });
    if read.map_err(|error| CliError::file(path, &error))? > Workbook::MAX_BYTES {
        return Err(CliError::usage(
            "inventory.too-long",
            "the file is larger than 16 MiB: split it",
        ));
    }

    let workbook = Workbook::read(&bytes)
        .map_err(|error| CliError::usage(error.code(), format!("{}: {error}", path.display())))?;

    let mapping = ColumnChoices {
        sheet: import.sheet.clone(),
        columns: import.columns.iter().cloned().collect(),
        in_use: import.in_use.clone(),
    };
    let unusable =
        |problem: String| CliError::usage("inventory.rows", problem.replace(['\r', '\n'], " "));
    let register = Register::find(workbook.into_sheets(), &mapping).map_err(unusable)?;

    register.check(&mapping).map_err(|problem| {
        let hint = match register.header.unclear.keys().next() {
            Some(field) => format!(
                "choose with --column '{0}=HEADING', or read no column with --column {0}=",
                field.name()
            ),
            None => "name your own heading, such as --column name=Asset".to_owned(),
        };
        unusable(problem).hint(hint)
    })?;
    Ok(register)
}

/// Prompts until `read` accepts the answer. An empty line selects the default, `usual`.
fn ask<T>(
    question: &str,
    usual: &str,
    read: impl Fn(&str) -> Result<T, String>,
) -> Result<T, CliError> {
    let mut prompt = question.to_owned();
    loop {
        let mut answer = String::new();
        let asked = crate::session::discard_typed_input()
            .and_then(|()| {
                write!(
                    io::stderr(),
                    "{} ",
                    Text::of(&prompt).to_string().trim_end()
                )
            })
            .and_then(|()| io::stdin().read_line(&mut answer));

        if asked.unwrap_or(0) == 0 {
            return Err(CliError::new(
                ExitReason::Failure,
                "signing.declined",
                "nothing was signed",
            ));
        }

        match read(if answer.trim().is_empty() {
            usual
        } else {
            &answer
        }) {
            Ok(value) => return Ok(value),
            Err(problem) => prompt = format!("{}\n{question}", escaped(&problem)),
        }
    }
}

fn given_terms(import: &InventoryImportArgs, now: Timestamp) -> Result<ImportTerms, CliError> {
    let mut terms = ImportTerms::usual(now);
    if !import.scope.is_empty() {
        terms.scope = ImportTerms::read_scope(&import.scope.join("\n"))
            .map_err(|problem| CliError::usage("proposal.scope", format!("--scope: {problem}")))?;
    }
    if let Some(text) = &import.review_by {
        terms.review_date = ImportTerms::read_review_date(text, now).map_err(|problem| {
            CliError::usage("inventory.rows", format!("--review-by: {problem}"))
        })?;
    }
    Ok(terms)
}

/// Prompts for the terms of new systems that no option has set. Without a terminal, the defaults apply, so that scripts
/// that don't pass these options keep working.
fn complete_terms(
    terms: &mut ImportTerms,
    import: &InventoryImportArgs,
    session: &CliSession,
) -> Result<(), CliError> {
    if !session.may_ask() || import.dry_run {
        if import.scope.is_empty() {
            session.warn("without --scope, new systems are proposed to run everywhere");
        }
        return Ok(());
    }

    if import.scope.is_empty() {
        let question =
            "Where may the new systems run? Type limits such as environment=prod, or everywhere:";
        terms.scope = ask(question, "", ImportTerms::read_scope)?;
    }

    if import.review_by.is_none() {
        let usual = date(terms.review_date);
        let question = format!("When are those without a review date reviewed? [{usual}]");
        terms.review_date = ask(&question, &usual, |text| {
            ImportTerms::read_review_date(text, session.now())
        })?;
    }
    Ok(())
}

/// Sends the proposals that an earlier import has left for the host. Their drafts can't be compared with today's,
/// because the default review date changes every day.
fn resend_rows(plan: &ImportPlan, session: &CliSession) -> Result<(), CliError> {
    let known = present_state(session)?;
    let mut proposals = Vec::new();
    for row in &plan.today {
        let identical = known.proposals.identical(&row.draft.action);
        proposals.extend(identical.map(|vote| vote.id));
    }
    Ok(Plans::of(session.node()?).resend_proposals(&proposals)?)
}

fn explain_kept(error: CliError) -> CliError {
    if error.code == codes::HOST_KEPT {
        return error
            .hint("repeat the import until it succeeds, so that it proposes any further rows");
    }
    error
}

pub fn run(
    InventoryCommand::Import(import): &InventoryCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let register = read(import)?;
    let mut signer = session.signer(&session.key_name(import.signer.as_deref())?)?;
    let view = session.view()?;
    let member = signer.member(&view.state)?;

    let plan_in = |state: &althing::State, terms: &ImportTerms| {
        let now = session.now();
        ImportPlan::new(&state.settled(now), Some(member), now, &register, terms).without_totals()
    };
    let mut terms = given_terms(import, session.now())?;
    let mut plan = plan_in(&view.state, &terms);
    if !plan.problems.is_empty() && !import.skip_invalid {
        return Err(CliError::usage("inventory.rows", listed(&plan.problems).join("; "))
            .hint("nothing was proposed: correct the file, or import the other rows with --skip-invalid"));
    }

    if plan.has(Change::New) {
        complete_terms(&mut terms, import, session)?;
        plan = plan_in(&view.state, &terms);
    }

    let has_preview = !import.dry_run && !plan.today.is_empty();
    if has_preview {
        let mut shown = preview(&plan, &terms);
        session.confirm(&shown.gap().append(rows_to_check(&plan)).to_string())?;
        session.writable_node()?;
        resend_rows(&plan, session).map_err(explain_kept)?;
        // Another import may have run while the user read the preview.
        let current = plan_in(&session.view()?.state, &terms);
        plan.today.retain(|system| current.today.contains(system));
    }

    if !import.dry_run {
        let (dir, state) = (
            session.dir()?,
            SettledState::new(&view.state, session.now()),
        );
        keep_imported_addresses(dir, &state, &plan).map_err(|error| CliError::file(dir, &error))?;
        if plan.today.is_empty() {
            Plans::of(session.node()?).check_repeat(None)?;
        }
        for system in &plan.today {
            let draft = system.draft.clone();
            let intent = match import.approve {
                true => Intent::propose_and_approve(draft, Default::default()),
                false => Intent::propose(draft),
            };
            sign_unasked(&mut signer, intent, session).map_err(explain_kept)?;
        }
    }

    let rows = plan.today.iter().map(|system| ImportedRow {
        subject: &system.subject,
        change: system.change.name(),
        changes: &system.changes,
        notes: &system.notes,
        facts: &system.facts,
    });
    // In JSON, `skipped` has every row that is readable and not proposed.
    let refused = plan.refused.iter().map(|row| {
        let place = row.place.as_deref().unwrap_or_default();
        format!("{place}: {} is not approved ({})", row.name, row.status)
    });
    let columns = Field::ALL
        .into_iter()
        .filter_map(|field| Some((field.name(), register.heading(field)?.label.as_str())));
    output.report(&ImportReport {
        proposed: rows.collect(),
        known: plan.known,
        awaiting_vote: plan.awaiting_vote,
        deferred: plan.deferred,
        skipped: plan.skipped.iter().cloned().chain(refused).collect(),
        refused: &plan.refused,
        missing: &plan.missing,
        invalid: &plan.problems,
        columns: columns.collect(),
        dry_run: import.dry_run,
        was_previewed: has_preview && session.has_shown(),
        plan: &plan,
        terms: &terms,
    });
    Ok(ExitReason::Ok)
}
