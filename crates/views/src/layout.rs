//! Lays out text for a terminal. Not a stable interface.
//!
//! ```
//! use althing_views::layout::{Column, Table, Text};
//!
//! let mut table = Table::new([Column::fixed("grant"), Column::wrapped("limits")]);
//! table.row(["adbf9ed3", "environment=prod"]);
//!
//! let mut text = Text::new();
//! text.line("fraud may run under 1 grant.");
//! text.quote("mira", "Fraud v1 in production");
//! text.gap().table(table).gap();
//! text.warning("It ends tomorrow. To renew it: althing propose renew fraud");
//! print!("{text}");
//! ```
//!
//! | to write | use |
//! | --- | --- |
//! | prose, warnings, commands, titles and reasons | [`Text`] |
//! | a list, or labelled values | [`Table`], [`fields`] |
//! | a model or agent | [`name`]; [`bare_name`] without a ledger; [`argument`] in a command |
//! | a proposal or grant id | [`id`] |
//! | what a grant allows | [`grant`], or its parts: [`scope`], [`limits`], [`files`], [`context`] |
//! | a time | [`time`]; [`log_time`] in logs; [`distance`] in lists |
//! | a length of time | [`duration`] if it is exact, [`elapsed`] if it was measured |
//! | colour | [`green`], [`red`], [`yellow`], [`dim`], and [`bold`] for headings |
//!
//! Titles, reasons and everything that these functions return are escaped here. Pass any other untrusted text through
//! [`escaped`] first. Colours are always written, and the command line's output stream strips them where they are
//! not wanted.

mod colour;
mod names;
mod table;
#[cfg(test)]
mod tests;
mod text;
mod times;
mod wrap;

use std::sync::OnceLock;

pub use crate::text::{distance, escaped, plural};
pub use althing::internal::format::{duration, elapsed};
pub use colour::{bold, dim, green, red, yellow};
pub(crate) use names::each_limit;
pub use names::{
    argument, bare_name, context, files, grant, id, limits, name, numbers, quoted, scope,
    shell_word,
};
pub use table::{Column, Table, fields};
pub use text::Text;
pub use times::{log_time, time};
pub(crate) use wrap::stays_whole;

/// The line width when output goes to a pipe, and the maximum line width on a terminal.
pub const FULL_WIDTH: usize = 100;

/// Below this, indented text would have no room left.
const LEAST_WIDTH: usize = 40;

static WIDTH: OnceLock<usize> = OnceLock::new();

/// Fits all text of this process to a terminal. Only the first call has an effect.
pub fn fit_to_terminal(columns: usize) {
    WIDTH.get_or_init(|| columns.clamp(LEAST_WIDTH, FULL_WIDTH));
}

/// The number of columns that text may fill.
pub fn width() -> usize {
    WIDTH.get().copied().unwrap_or(FULL_WIDTH)
}
