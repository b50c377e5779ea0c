//! What the report says of the processes under `althing run`.

use std::collections::BTreeMap;

use maud::{Markup, html};

use super::ReportPage;
use crate::model::group_records::ReadLog;
use crate::pages::parts::{self, said};
use crate::wording::words::processes;
use althing::GrantId;
use althing::internal::format::rounded_up;
use althing::internal::records::{Overrun, VersionProcesses};

const HEADINGS: [&str; 7] = [
    "System",
    "Member",
    "Version",
    "Approved by",
    "In this period",
    "First start",
    "Last seen",
];

/// "2 processes ran; 1 process may have run", or nothing if there are none.
fn counted<'a>(versions: impl Iterator<Item = &'a VersionProcesses>) -> Markup {
    let (mut ran, mut may_have_run) = (0, 0);
    for version in versions {
        ran += version.ran;
        may_have_run += version.may_have_run;
    }
    html! {
        @if ran + may_have_run > 0 {
            span data-ran=(ran) data-may-have-run=(may_have_run) {
                @if ran > 0 { (processes(ran)) " ran" }
                @if ran > 0 && may_have_run > 0 { "; " }
                @if may_have_run > 0 { (processes(may_have_run)) " may have run" }
            }
        }
    }
}

impl ReportPage<'_> {
    pub(super) fn processes_by_system(&self) -> BTreeMap<&str, Markup> {
        let mut systems = BTreeMap::<&str, Vec<_>>::new();
        for version in self.counted_logs().flat_map(|log| &log.integrity.processes) {
            systems.entry(&version.name.name).or_default().push(version);
        }
        systems
            .into_iter()
            .map(|(system, versions)| (system, counted(versions.into_iter())))
            .collect()
    }

    pub(super) fn processes_by_version(&self) -> Markup {
        let rows = html! { @for log in self.counted_logs() { @for version in &log.integrity.processes { (self.process_row(log, version)) } } };
        html! {
            @if !rows.0.is_empty() {
                h3 { "Processes" }
                (parts::table("Processes", &HEADINGS, &rows))
                p.quiet {
                    code { "althing run" } " records the start and the end of a process, and once a day that it is running, but not its calls. "
                    "A process may have run if it was last seen before the period, but is not known to have ended by then. "
                    "Without a recorded end, it may still be running. With one, its wrapper was killed or lost contact."
                }
            }
        }
    }

    fn process_row(&self, log: &ReadLog, version: &VersionProcesses) -> Markup {
        let label = self.version_label(version.grant);
        let grants = Vec::from_iter(version.approvals.iter().map(GrantId::to_string));
        let delay_ms = version.overrun.map(Overrun::delay_ms);
        html! {
            tr data-process=(version.name.name) data-grants=(grants.join(" ")) data-delay-ms=[delay_ms] {
                th scope="row" { (said(&self.names.system(&version.name.name))) }
                td { (self.owner_of(log)) }
                td { (said(label.as_deref().unwrap_or("not stated"))) }
                td { (self.approvals(version)) }
                td {
                    (counted(std::iter::once(version)))
                    @if let Some(delay_ms) = delay_ms {
                        small { strong { "Seen running " (rounded_up(delay_ms)) " after a stop." } }
                    }
                }
                td { (parts::time(version.first_start)) }
                td {
                    (parts::time(version.last_seen))
                    @if version.unended > 0 {
                        small { (version.unended) " with no recorded end" }
                    } @else if version.ended_by > version.last_seen {
                        small { "ended by " (parts::time(version.ended_by)) }
                    }
                }
            }
        }
    }

    fn approvals(&self, version: &VersionProcesses) -> Markup {
        html! {
            @for grant in &version.approvals { (self.approval(Some(*grant))) }
            @if version.approvals.is_empty() { (self.approval(None)) }
            @if let Some(at) = version.approval_ended_at { small { "The approval ended on " (parts::day(at)) "." } }
        }
    }
}
