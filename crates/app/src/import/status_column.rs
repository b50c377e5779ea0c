//! Finds the status column when no heading is a usual one.

use std::cmp::Reverse;

use super::columns::{SEARCHED_COLUMNS, SheetRows, plain};
use super::header::{Header, Match, cell};
use super::stage::Stage;

/// Headings that can only mean the system's own status.
const SYSTEM_HEADINGS: &str =
    "systemstatus aisystemstatus toolstatus aitoolstatus modelstatus aimodelstatus";

/// A column with a planned or retired system, or with a heading such as "DPIA status".
struct Candidate {
    column: usize,
    /// It has recognized values, under a heading such as "System Status".
    is_about_system: bool,
    is_empty: bool,
    /// True if a value means that a system is in use. An empty cell does not count.
    says_in_use: bool,
    out_of_use: usize,
    /// Whether it would have each row proposed.
    proposes: Vec<bool>,
}

/// Leaves the choice to the user if none of several columns is clearly the system's, and they disagree about a row or
/// none says that a system is in use.
pub(super) fn likely_status(header: &Header, rows: &SheetRows, in_use: &[String]) -> Option<Match> {
    let columns = 0..header.headings.len().min(SEARCHED_COLUMNS);
    let unread = columns.filter(|column| !header.is_read(*column));
    let mut found =
        Vec::from_iter(unread.filter_map(|column| candidate(header, column, rows, in_use)));
    if found.iter().any(|it| it.is_about_system) {
        found.retain(|it| it.is_about_system);
    }

    let unclear = |found: &[Candidate]| Match::Unclear(found.iter().map(|it| it.column).collect());
    let has_values = found.iter().any(|it| !it.is_empty);
    // Columns that would all propose nothing agree only by chance.
    if found.len() > 1 && has_values && !found.iter().any(|it| it.says_in_use) {
        return Some(unclear(&found));
    }

    found.retain(|it| !it.is_empty);
    let best = found.iter().min_by_key(|it| Reverse(it.out_of_use))?;
    if found.iter().all(|it| it.proposes == best.proposes) {
        return Some(Match::Column(best.column));
    }
    Some(unclear(&found))
}

fn candidate(
    header: &Header,
    column: usize,
    rows: &SheetRows,
    in_use: &[String],
) -> Option<Candidate> {
    let heading = plain(&header.headings[column].label);
    let cells = Vec::from_iter(rows.iter().map(|(_, cells)| cell(cells, column)));
    let recognized = Vec::from_iter(cells.iter().filter_map(|cell| Stage::named(cell)));
    let out_of_use = recognized
        .iter()
        .filter(|stage| **stage != Stage::InUse)
        .count();
    // A stage may as well be a disease's, or a phase a clinical trial's.
    let is_stage = ["stage", "phase", "lifecycle"]
        .iter()
        .any(|word| heading.contains(word));
    if out_of_use == 0 && !heading.contains("status") && (!is_stage || recognized.is_empty()) {
        return None;
    }

    let proposes = |cell: &&str| Stage::of(cell, in_use) == Stage::InUse;
    let names_system = SYSTEM_HEADINGS.split(' ').any(|name| name == heading);
    Some(Candidate {
        column,
        is_about_system: names_system && !recognized.is_empty(),
        is_empty: cells.iter().all(|cell| cell.is_empty()),
        says_in_use: cells.iter().any(|cell| !cell.is_empty() && proposes(cell)),
        out_of_use,
        proposes: cells.iter().map(proposes).collect(),
    })
}
