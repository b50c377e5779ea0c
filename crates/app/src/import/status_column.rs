//! Guesses the status column when no heading is a usual one.

use std::cmp::Reverse;

use super::columns::{Rows, SEARCHED_COLUMNS, plain};
use super::header::Header;
use super::stage::Stage;

/// Statuses that fit an assessment or a contract as well as a system, and so don't tell their columns apart.
const VERDICTS: [&str; 2] = ["approved", "pending"];
const SYSTEM_HEADINGS: [&str; 3] = ["systemstatus", "toolstatus", "modelstatus"];

/// How well a column fits. Earlier fields weigh more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    /// It has recognized values, under a heading such as "System Status".
    is_about_system: bool,
    is_mostly_recognized: bool,
    /// How many stages it tells apart. A column in which every contract is active must not hide the planned systems.
    stages: usize,
    recognized: usize,
    is_called_status: bool,
}

/// Returns the unread column whose values are most like statuses. Only a column with a planned or retired system, or
/// with "status" in its heading, qualifies.
pub(super) fn likely_status(header: &Header, rows: &Rows, in_use: &[String]) -> Option<usize> {
    let columns = header.headings.iter().enumerate().take(SEARCHED_COLUMNS);
    let unread = columns.filter(|(column, _)| !header.is_read(*column));
    let fits = unread.filter_map(|(column, heading)| {
        let cells = rows.iter().filter_map(|(_, cells)| cells.get(column));
        let filled = Vec::from_iter(cells.filter(|cell| !cell.is_empty()));
        Some((
            fit(&plain(&heading.label), &filled, in_use)?,
            Reverse(column),
        ))
    });
    fits.max().map(|(_, Reverse(column))| column)
}

fn fit(heading: &str, cells: &[&String], in_use: &[String]) -> Option<Fit> {
    let found = Vec::from_iter(cells.iter().filter_map(|cell| recognize(cell, in_use)));
    let is_called_status = heading.contains("status");
    if !is_called_status && found.iter().all(|stage| *stage == Stage::InUse) {
        return None;
    }

    let names_system = SYSTEM_HEADINGS.iter().any(|name| heading.contains(name));
    let stages = [Stage::InUse, Stage::Planned, Stage::Retired];
    Some(Fit {
        is_about_system: names_system
            && cells
                .iter()
                .any(|cell| Stage::of(cell, in_use) != Stage::Unknown),
        is_mostly_recognized: 2 * found.len() > cells.len(),
        stages: stages.iter().filter(|stage| found.contains(stage)).count(),
        recognized: found.len(),
        is_called_status,
    })
}

fn recognize(cell: &str, in_use: &[String]) -> Option<Stage> {
    if in_use.iter().any(|value| plain(value) == plain(cell)) {
        return Some(Stage::InUse);
    }
    let stage = Stage::named(cell)?;
    (!VERDICTS.contains(&plain(cell).as_str())).then_some(stage)
}
