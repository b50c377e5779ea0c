//! Why nobody can sign a proposal whose end date is too early.

use super::words::day;
use crate::model::early_end::EarlyEnd;

/// A clause that says what is wrong with the date, and which dates would do.
pub(crate) fn problem(early: &EarlyEnd) -> String {
    let end = day(early.end);
    let what = if early.has_passed {
        format!("the end date, {end}, has passed")
    } else {
        format!("the end date, {end}, is too soon")
    };
    format!(
        "{what}. It must be after {}, when a vote that opens today would close",
        day(early.deadline)
    )
}
