//! What the report says of the processes under `althing run`.

use maud::{Markup, html};

use super::Report;
use crate::pages::parts::{self, said};
use crate::wording::words::processes;
use althing::plan::renewal::{ends_at, with_renewals};
use althing::records::VersionProcesses;
use althing::{GrantId, Timestamp};

const HEADINGS: [&str; 6] = [
    "System",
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

impl Report<'_> {
    fn processes(&self) -> impl Iterator<Item = &VersionProcesses> {
        self.integrity.iter().flat_map(|it| &it.processes)
    }

    pub(super) fn processes_of(&self, system: &str) -> Markup {
        counted(self.processes().filter(|it| it.name.name == system))
    }

    pub(super) fn processes_by_version(&self) -> Markup {
        let rows = html! { @for version in self.processes() { (self.process_row(version)) } };
        html! {
            @if !rows.0.is_empty() {
                h3 { "Processes" }
                (parts::table("Processes", &HEADINGS, &rows))
                p.quiet {
                    code { "althing run" } " records the start and the end of a process, but not its calls. "
                    "A process may have run if it was last seen before the period, but is not known to have ended by then. "
                    "Without a recorded end, it may still be running. With one, its wrapper was killed or lost contact."
                }
            }
        }
    }

    fn process_row(&self, version: &VersionProcesses) -> Markup {
        let label = self.version_label(version.grant);
        html! {
            tr {
                th scope="row" { (said(&self.names.system(&version.name.name))) }
                td { (said(label.as_deref().unwrap_or("not stated"))) }
                td {
                    @match version.grant {
                        Some(first) => (self.approvals(first, version.ended_by)),
                        None => (self.approval(None)),
                    }
                }
                td { (counted(std::iter::once(version))) }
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

    fn approvals(&self, first: GrantId, ended_by: Timestamp) -> Markup {
        let grants = self.grants_in_period(first, ended_by);
        let end = grants
            .last()
            .map(|last| ends_at(self.authorizer.state(), *last));
        let end = end.filter(|at| *at <= ended_by.min(self.period.last));
        html! {
            @for grant in &grants { (self.approval(Some(*grant))) }
            @if let Some(at) = end { small { strong { "The approval ended on " (parts::day(at)) "." } } }
        }
    }

    /// The grants that were in force during the period, for a process that started under `first`. A renewal does not
    /// restart it, so no record names that.
    fn grants_in_period(&self, first: GrantId, ended_by: Timestamp) -> Vec<GrantId> {
        let state = self.authorizer.state();
        let mut grants = vec![first];
        for renewal in with_renewals(state, first).skip(1) {
            let granted_at = state.grants.get(renewal).map(|it| it.granted_at);
            if granted_at > Some(ended_by.min(self.period.last)) {
                break;
            }
            if granted_at <= Some(self.period.first) {
                grants.clear();
            }
            grants.push(renewal);
        }
        grants
    }
}
