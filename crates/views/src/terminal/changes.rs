//! The changes that a decision makes to the group itself.

use crate::layout::{Column, Table, escaped};
use althing::rules::preview::PreviewedChange;

/// What a decision about members or the policy changes, as a table of today and after.
pub fn changes(changes: &[PreviewedChange]) -> Table {
    let mut table = Table::new([
        Column::fixed(""),
        Column::wrapped("today"),
        Column::wrapped("after"),
    ]);
    for change in changes {
        table.row([&change.what, &change.today, &change.after].map(|cell| escaped(cell)));
    }
    table
}
