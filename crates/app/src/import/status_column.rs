//! Finds the status column when no heading is a usual one.

use std::cmp::Reverse;

use super::columns::{Rows, SEARCHED_COLUMNS, plain};
use super::header::{Header, Match, cell};
use super::stage::Stage;

/// Headings that can only mean the system's own status.
const SYSTEM_HEADINGS: &str =
    "systemstatus aisystemstatus toolstatus aitoolstatus modelstatus aimodelstatus";

/// A column with a planned or retired system, or with "status" in its heading.
struct Candidate {
    column: usize,
    /// It has recognized values, under a heading such as "System Status".
    is_about_system: bool,
    out_of_use: usize,
    /// Whether it would have each row proposed.
    proposes: Vec<bool>,
}

/// Leaves the choice to the user if several columns disagree about a row, and none is clearly the system's.
pub(super) fn likely_status(header: &Header, rows: &Rows, in_use: &[String]) -> Option<Match> {
    let columns = 0..header.headings.len().min(SEARCHED_COLUMNS);
    let unread = columns.filter(|column| !header.is_read(*column));
    let mut found =
        Vec::from_iter(unread.filter_map(|column| candidate(header, column, rows, in_use)));
    if found.iter().any(|it| it.is_about_system) {
        found.retain(|it| it.is_about_system);
    }

    let best = found.iter().min_by_key(|it| Reverse(it.out_of_use))?;
    if found.iter().all(|it| it.proposes == best.proposes) {
        return Some(Match::Column(best.column));
    }
    Some(Match::Unclear(found.iter().map(|it| it.column).collect()))
}

fn candidate(header: &Header, column: usize, rows: &Rows, in_use: &[String]) -> Option<Candidate> {
    let heading = plain(&header.headings[column].label);
    let cells = Vec::from_iter(rows.iter().map(|(_, cells)| cell(cells, column)));
    let recognized = Vec::from_iter(cells.iter().filter_map(|cell| Stage::named(cell)));
    let out_of_use = recognized
        .iter()
        .filter(|stage| **stage != Stage::InUse)
        .count();
    let is_empty = cells.iter().all(|cell| cell.is_empty());
    if is_empty || (out_of_use == 0 && !heading.contains("status")) {
        return None;
    }

    let names_system = SYSTEM_HEADINGS.split(' ').any(|name| name == heading);
    Some(Candidate {
        column,
        is_about_system: names_system && !recognized.is_empty(),
        out_of_use,
        proposes: cells
            .iter()
            .map(|cell| Stage::of(cell, in_use) == Stage::InUse)
            .collect(),
    })
}
