//! Tells a call that has no amount from one whose amount was not found.
//!
//! A mapping file says which tools have none. Without one, only the call itself can show it, and a limit that was
//! never compared with anything must not count as satisfied.

use super::log_line::{fields_of, unquoted};
use super::mapping::values::{List, quoted};
use super::paths::{fold, search, select};
use super::report::{Problem, excerpt};
use super::row::{Row, UncertainPart};
use crate::records::{LogMember, LogReport, RecordKind, RecordMark};

/// Returns whether a call in which the limited value `name` was not found is known to have none.
/// `is_left_empty` says that the log has a place for the value.
pub(crate) fn has_none(row: &Row<'_>, name: &str, is_left_empty: bool) -> bool {
    if row.kind != RecordKind::Action {
        return is_left_empty || row.is_self_reported();
    }
    if has_similar_field(row, name) {
        return false;
    }

    let is_remote_agent = row.is_span() && row.get(LogMember::Tool).is_none();
    let arguments = &row.call.arguments;
    let has_no_number =
        !arguments.is_empty() && arguments.iter().all(|json| is_without_digits(json));
    is_left_empty || is_remote_agent || has_no_number || row.is_self_reported()
}

/// Returns whether arguments are an object without any digit. Text in their place may only say that they were left out.
fn is_without_digits(json: &str) -> bool {
    let text = unquoted(json);
    fields_of(text.trim()).is_some_and(|fields| !fields.iter().any(|field| has_digit(field.value)))
}

fn has_digit(json: &str) -> bool {
    unquoted(json).contains(char::is_numeric)
}

/// Returns whether the row or its arguments have a number under a name such as `Amount (EUR)`.
fn has_similar_field(row: &Row<'_>, name: &str) -> bool {
    let name: String = name.bytes().filter_map(fold).map(char::from).collect();
    let is_similar = |field: &str, json: &str| field.contains(&name) && has_digit(json);
    let mut objects = row
        .call
        .arguments
        .iter()
        .map(String::as_str)
        .chain([row.text]);
    objects.any(|json| search(unquoted(json).trim(), 0, &is_similar).is_some())
}

/// Leaves a call unjudged because it may have a value for `name` that was not found.
pub(crate) fn doubt(row: &mut Row<'_>, name: &str, report: &mut LogReport) {
    let call = match row.get(LogMember::Tool) {
        Some(tool) => format!("a call of {}", excerpt(&unquoted(tool))),
        None => "this call".to_owned(),
    };
    let why = format!("a grant limits {name}, but none was found in {call}");
    let advice = format!(
        "name its field with --context-field {name}=FIELD, or say which calls have none in a mapping, which --mapping FILE --dry-run drafts"
    );
    row.marks = row.marks.with(RecordMark::DoubtfulAmount, true);
    row.doubt(UncertainPart::Grant, Problem::Amount, &why, &advice, report);
}

/// Notes that a call has the limited value `name`, which shows that the mapping's paths fit the log.
pub(crate) fn note_found(name: &str, report: &mut LogReport) {
    if !report.found_amounts.contains(name) {
        report.found_amounts.insert(name.to_owned());
    }
}

/// Notes that a call has no value at the mapping's `paths`. If no call has one, the log has probably renamed the field.
pub(in crate::records) fn note_absent(
    row: &mut Row<'_>,
    name: &str,
    paths: &List,
    report: &mut LogReport,
) {
    let advice = || {
        format!(
            "correct that path under `context`, or write optional = [{}] at the top of the mapping if calls need not have one",
            quoted(name)
        )
    };
    report.note(Problem::AbsentAmount, name, || {
        format!(
            "a grant limits {name}, but no call has a value at {paths}; {}",
            advice()
        )
    });

    // Live input can't be refused as a whole. Tools differ in their fields, but the calls of a model all have the same.
    let lacks_field = |path: &String| select(row.fields, path).is_empty();
    if row.kind == RecordKind::Prediction && paths.iter().all(lacks_field) {
        let why = format!("a grant limits {name}, but the call has no field {paths}");
        row.marks = row.marks.with(RecordMark::DoubtfulAmount, true);
        row.doubt(
            UncertainPart::Grant,
            Problem::MissingField,
            &why,
            &advice(),
            report,
        );
    }
}
