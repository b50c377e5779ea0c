//! What the report says about the records themselves: the findings, and what the records have and lack.

use maud::{Markup, html};

use super::parts::{self, said};
use crate::model::group_records::{GroupRecords, LogSummary};
use crate::text::escaped;
use crate::wording::completeness::{coverage, summary};
use crate::wording::names::Names;
use crate::wording::{findings, group_audit};
use althing::records::CallCounts;

/// Stands for the member of the reader's own log, until an anchor names one.
pub(super) const OWN_LOG: &str = "this installation";

const LOG_HEADINGS: [&str; 7] = [
    "Member",
    "Log",
    "Records",
    "Allowed",
    "Not allowed",
    "Stop on its way",
    "Unjudged",
];

pub(super) fn findings(records: &GroupRecords, names: &Names<'_>) -> Markup {
    html! {
        @for log in &records.logs {
            @if let Some(error) = &log.integrity.failure {
                @let text = group_audit::placed(records.source(&log.dir).as_ref(), &findings::failure(error));
                p.notice.bad { strong { "Warning: " } (escaped(&text)) "." }
            }
        }
        @for line in findings::audit_lines(&records.findings, "althing verify", &|name| names.system(name)) {
            @if line.is_routine { p.quiet { (escaped(&line.text)) } }
            @else { p.notice.bad { strong { "Warning: " } (escaped(&line.text)) } }
        }
    }
}

/// One row for each log, and for each member without any.
pub(super) fn logs(records: &GroupRecords, names: &Names<'_>) -> Markup {
    let rows = html! { @for row in &records.rows { (log_row(row, names)) } };
    html! {
        (parts::table("Logs", &LOG_HEADINGS, &rows))
        @for dir in &records.repeated { p.quiet { (escaped(&group_audit::repeated(dir))) } }
    }
}

fn log_row(row: &LogSummary, names: &Names<'_>) -> Markup {
    html! {
        tr data-log-of=(row.member.as_deref().unwrap_or_default()) {
            th scope="row" {
                @match &row.member {
                    Some(member) => (said(&names.person_named(member))),
                    None if row.directory.is_some() => "unknown",
                    None => (OWN_LOG),
                }
            }
            td {
                @if let Some(log) = &row.log { (said(log.as_str())) }
                @else if let Some(directory) = &row.directory { "in " (said(directory)) }
            }
            td { (escaped(&group_audit::coverage(row))) }
            @match &row.calls {
                Some(calls) => (call_cells(calls)),
                None => td colspan="4" { "unknown" },
            }
        }
    }
}

/// The cells of the columns Allowed, Not allowed, Stop on its way and Unjudged.
pub(super) fn call_cells(calls: &CallCounts) -> Markup {
    html! { td { (calls.allowed) } td { (calls.not_allowed) } td { (calls.after_stop) } td { (calls.unjudged) } }
}

pub(super) fn section(records: &GroupRecords) -> Markup {
    html! {
        h3 { "Completeness of the records" }
        @for log in &records.logs {
            @let source = records.source(&log.dir);
            @if let Some(account) = &log.integrity.completeness {
                p { (escaped(&group_audit::placed(source.as_ref(), &summary(account)))) }
                @if log.integrity.failure.is_none() {
                    p.quiet { "The records verify. " (coverage(account)) " These counts are for the whole log, not only this period." }
                }
            } @else {
                p { (escaped(&group_audit::placed(source.as_ref(), "The records can't be counted."))) }
            }
        }
        @if records.logs.is_empty() { p { "There are no records here." } }
    }
}
