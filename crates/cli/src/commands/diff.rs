//! `althing diff`: compare two ledgers and locate a fork.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use serde::Serialize;
use serde_json::Value;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use althing::chain::line::Head;
use althing::internal::storage::LedgerReader;
use althing::keys::MlDsaVerifier;
use althing::replay::ReplaySource;
use althing::replay::analysis::divergence::{
    EntrySummary, HistoryComparison, HistoryRelation, HistorySide, LineDamage, compare,
};
use althing::replay::analysis::state_differences::{
    Difference, StateDifferences, state_at, state_differences,
};
use althing::rules::State;
use althing::values::digest::Digest;
use althing::values::id::{GrantId, LedgerId};
use althing_views::layout::{self, Column, Table, Text, dim, escaped, fields, green, red};

/// Arguments of `diff`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing diff ./althing-ledger /backup/althing-ledger
  althing diff A B --json | jq '.entry.fields[0]'

Compares the entries and the resulting states. A damaged ledger is compared up to the damage.
Exits with 0 if the ledgers are identical, 13 if they differ (even if one only extends the other),
and 10 if one is damaged."
))]
pub struct DiffArgs {
    /// The directory of a ledger.
    #[arg(value_name = "LEDGER_A")]
    a: PathBuf,
    /// The directory of the ledger or replica to compare it with.
    #[arg(value_name = "LEDGER_B")]
    b: PathBuf,
}

/// The maximum number of differing values that a report lists.
const MAX_FIELDS: usize = 50;

/// The maximum number of characters shown of each value.
const MAX_VALUE_CHARS: usize = 100;

#[derive(Serialize)]
struct DiffReport {
    equal: bool,
    relation: HistoryRelation,
    common_entries: u64,
    common_head: Digest,
    a: SideView,
    b: SideView,
    entry: Option<EntryView>,
    #[serde(flatten)]
    states: StateDifferences,
}

/// One of the ledgers.
#[derive(Serialize)]
struct SideView {
    path: String,
    ledger: Option<LedgerId>,
    entries: u64,
    head: Digest,
    state_hash: Option<Digest>,
    damage: Option<LineDamage>,
    /// Why there is no state, if the history breaks the rules.
    illegal: Option<String>,
}

/// The first entry in which the ledgers differ.
#[derive(Serialize)]
struct EntryView {
    seq: u64,
    a: EntrySummary,
    b: EntrySummary,
    fields: Vec<FieldView>,
    more_fields: usize,
}

/// A field that differs between the two entries, with each value as shortened JSON.
#[derive(Serialize)]
struct FieldView {
    path: String,
    a: Option<String>,
    b: Option<String>,
}

/// Runs `althing diff`.
pub fn run(diff: &DiffArgs, output: &CliOutput) -> Result<ExitReason, CliError> {
    // Neither ledger is verified against a pinned head, because nothing is authorized from this comparison.
    let (a, b) = (LedgerReader::open(&diff.a)?, LedgerReader::open(&diff.b)?);
    let compared = compare(a.reader(), b.reader());
    let states = [(&a, &compared.a), (&b, &compared.b)].map(|(reader, side)| state(reader, side));
    let damaged = compared.a.damage.is_some() || compared.b.damage.is_some();

    let report = report(diff, compared, &states);
    output.report(&report);
    Ok(match (damaged, report.equal) {
        (true, _) => ExitReason::ChainBroken,
        (false, true) => ExitReason::Ok,
        (false, false) => ExitReason::Illegal,
    })
}

/// Replays a ledger up to any damage. Returns the state, or the reason why the replay failed.
fn state(reader: &LedgerReader, side: &HistorySide) -> Result<Arc<State>, String> {
    let history = ReplaySource::paged(reader.reader());
    state_at(history, &MlDsaVerifier, side.head.seq).map_err(|error| error.to_string())
}

fn report(
    diff: &DiffArgs,
    compared: HistoryComparison,
    [state_a, state_b]: &[Result<Arc<State>, String>; 2],
) -> DiffReport {
    let states = state_differences(state_a.as_deref().ok(), state_b.as_deref().ok());
    let entry = compared.entry.map(|entry| {
        let more_fields = entry.fields.len().saturating_sub(MAX_FIELDS);
        let listed = entry.fields.into_iter().take(MAX_FIELDS);
        EntryView {
            seq: entry.seq,
            a: entry.a,
            b: entry.b,
            fields: listed
                .map(|field| FieldView {
                    path: field.path,
                    a: field.a.as_ref().map(shortened),
                    b: field.b.as_ref().map(shortened),
                })
                .collect(),
            more_fields,
        }
    });

    DiffReport {
        equal: compared.relation == HistoryRelation::Equal,
        relation: compared.relation,
        common_entries: compared.common.seq,
        common_head: compared.common.hash,
        a: side_view(&diff.a, compared.a, state_a),
        b: side_view(&diff.b, compared.b, state_b),
        entry,
        states,
    }
}

fn side_view(path: &Path, side: HistorySide, state: &Result<Arc<State>, String>) -> SideView {
    let Head { seq, hash } = side.head;
    // Damage in the founding entry also leaves no state, but that is not a rule violation.
    let illegal = state.as_ref().err().filter(|_| seq > 0);
    SideView {
        path: path.display().to_string(),
        ledger: side.ledger,
        entries: seq,
        head: hash,
        state_hash: state.as_ref().ok().map(|state| state.hash()),
        illegal: illegal.cloned(),
        damage: side.damage,
    }
}

/// A value's JSON, truncated to `MAX_VALUE_CHARS` characters.
fn shortened(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(MAX_VALUE_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

impl CommandReport for DiffReport {
    const SCHEMA: &'static str = "althing.diff/1";

    fn text(&self) -> String {
        let mut text = Text::of(self.verdict());
        text.append(fields(&[
            ("shared", entries(self.common_entries)),
            ("A", side_line(&self.a)),
            ("B", side_line(&self.b)),
        ]));

        let mut problems = Vec::new();
        for (name, side) in [("A", &self.a), ("B", &self.b)] {
            if let Some(damage) = &side.damage {
                problems.push(format!(
                    "{name} is damaged at entry {}, byte {}: {} [{}]",
                    damage.seq, damage.offset, damage.message, damage.code
                ));
            }
            problems.extend(
                side.illegal
                    .iter()
                    .map(|why| format!("{name} is illegal: {why}")),
            );
        }
        for problem in problems {
            text.hanging(red("problem:") + " ", Text::of(escaped(&problem)));
        }

        text.gap().append(self.first_difference());
        text.gap().table(states_table(&self.states, "in A", "in B"));
        text.to_string()
    }
}

impl DiffReport {
    fn verdict(&self) -> String {
        match self.relation {
            HistoryRelation::Equal => green("The ledgers are the same."),
            HistoryRelation::AIsLonger => "A extends B.".to_owned(),
            HistoryRelation::BIsLonger => "B extends A.".to_owned(),
            HistoryRelation::Diverged => red("The ledgers have forked."),
            HistoryRelation::DifferentFounding => red("These ledgers belong to different groups."),
            HistoryRelation::Damaged => red("The ledgers cannot be compared because of damage."),
        }
    }

    fn first_difference(&self) -> Text {
        let Some(entry) = &self.entry else {
            return Text::new();
        };
        let summary = |entry: &EntrySummary| {
            let EntrySummary {
                operation,
                timestamp,
                entry_hash,
            } = entry;
            format!(
                "{operation} {} {}",
                layout::log_time(*timestamp),
                entry_hash.short()
            )
        };

        let mut text = Text::of(format!("The first difference is at entry {}.", entry.seq));
        text.append(fields(&[
            ("A", summary(&entry.a)),
            ("B", summary(&entry.b)),
        ]));
        for field in &entry.fields {
            let value = |value: &Option<String>| match value {
                Some(value) => escaped(value),
                None => dim("absent"),
            };
            text.line(escaped(&field.path));
            text.indented(fields(&[("A", value(&field.a)), ("B", value(&field.b))]));
        }
        if entry.more_fields > 0 {
            text.line(dim(&format!("and {} more", entry.more_fields)));
        }
        text
    }
}

/// The differences of two states as a table; empty where there are none.
pub fn states_table(states: &StateDifferences, a: &str, b: &str) -> Table {
    let StateDifferences {
        proposals,
        authorizations,
        nodes,
    } = states;
    let mut table = Table::new(["what", "which", a, b].map(Column::wrapped));

    // Identify a proposal by its id. Its name is only its title, which need not match what the proposal does.
    add_rows(
        &mut table,
        "proposal",
        proposals,
        |it| it.id.short(),
        ToString::to_string,
    );

    let grant = |it: &Difference<GrantId, _>| {
        format!("{} of {}", it.id.short(), layout::bare_name(&it.name))
    };
    add_rows(
        &mut table,
        "grant",
        authorizations,
        grant,
        ToString::to_string,
    );

    add_rows(
        &mut table,
        "member",
        nodes,
        |it| escaped(&it.name),
        |facts| {
            let key = facts
                .key
                .map_or_else(String::new, |key| format!(", key {}", key.short()));
            format!("weight {}{key}", facts.weight)
        },
    );
    table
}

fn add_rows<I, T>(
    table: &mut Table,
    what: &str,
    differences: &[Difference<I, T>],
    which: impl Fn(&Difference<I, T>) -> String,
    said: impl Fn(&T) -> String,
) {
    for difference in differences {
        let side = |side: &Option<T>| side.as_ref().map_or_else(|| "-".to_owned(), &said);
        table.row([
            what.to_owned(),
            which(difference),
            side(&difference.a),
            side(&difference.b),
        ]);
    }
}

fn side_line(side: &SideView) -> String {
    let ledger = side.ledger.map(|ledger| ledger.to_string());
    format!(
        "{}, head {}, ledger {}  {}",
        entries(side.entries),
        side.head.short(),
        ledger.map_or_else(|| "unknown".to_owned(), |ledger| ledger[..12].to_owned()),
        dim(&escaped(&side.path))
    )
}

/// `1 entry`, `24 entries`.
pub fn entries(count: u64) -> String {
    match count {
        1 => "1 entry".to_owned(),
        _ => format!("{count} entries"),
    }
}
