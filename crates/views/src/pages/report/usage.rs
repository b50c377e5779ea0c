//! The report's section on use: by day, by system and by version.

use std::collections::BTreeMap;

use maud::{Markup, html};

use super::{ReportPage, ReportPeriod};
use crate::model::group_records::ReadLog;
use crate::model::voters::side;
use crate::pages;
use crate::pages::completeness::call_cells;
use crate::pages::parts::{self, said};
use crate::uses::{ChartDay, by_reason, denied_of, set_aside_of, sum};
use crate::wording::answers::how_it_ended;
use crate::wording::names::Names;
use althing::internal::records::{CoveringGrant, VersionUse};
use althing::records::UseCounts;
use althing::values::time::Seconds;
use althing::{Decision, GrantId, Timestamp};

const VERSION_HEADINGS: [&str; 9] = [
    "System",
    "Member",
    "Version",
    "Approved by",
    "First and last use",
    "Allowed",
    "Not allowed",
    "Stop on its way",
    "Unjudged",
];

pub(super) fn by_system(uses: &UseCounts, names: &Names<'_>, period: ReportPeriod) -> Markup {
    let mut by_day = BTreeMap::<Timestamp, (u64, u64)>::new();
    for (day, reasons) in uses.names.values().flat_map(|used| &used.days) {
        let (all, denied) = by_day.entry(*day).or_default();
        *all += reasons.values().sum::<u64>();
        *denied += denied_of(reasons).values().sum::<u64>();
    }

    let days = std::iter::successors(by_day.keys().next().copied(), |day| {
        Some(day.saturating_add(Seconds::DAY))
    });
    let days = days.take_while(|day| *day < period.last).map(|day| {
        let (all, denied) = by_day.get(&day).copied().unwrap_or_default();
        ChartDay {
            day,
            allowed: all - denied,
            denied,
            standing: None,
        }
    });
    let days: Vec<_> = days.collect();

    let (all, denied) = by_day
        .values()
        .fold((0, 0), |sum, day| (sum.0 + day.0, sum.1 + day.1));
    let after_stop_of = |name| set_aside_of(uses, name).after_stop;
    let after_stop: u64 = uses.names.keys().map(after_stop_of).sum();
    let total = all + after_stop;
    let summary = format!(
        "Recorded uses: {total}. Not allowed: {denied}. Made while a stop was on its way: {after_stop}."
    );

    let rows = html! {
        @for (name, used) in &uses.names {
            @let reasons = sum(used.days.values());
            @let after_stop = after_stop_of(name);
            tr {
                th scope="row" { (said(&names.system(&name.name))) }
                td { (reasons.values().sum::<u64>() + after_stop) }
                td { (said(&by_reason(&denied_of(&reasons), &uses.violations_by_grant(name), names, "approval"))) }
                td { @if after_stop > 0 { (after_stop) } }
            }
        }
    };

    html! {
        p {
            strong #use-totals data-uses=(total) data-not-allowed=(denied) data-after-stop=(after_stop) { (summary) }
            " These come from the logs that were read."
        }
        @if all > 0 {
            figure.uses {
                (pages::uses::chart(&days, &summary))
                figcaption { "Uses per day." @if all > denied { " Those below the line were not allowed." } }
            }
        }
        @if total > 0 { (parts::table("Use", &["System", "Uses", "Not allowed", "Stop on its way"], &rows)) }
        (pages::uses::set_aside(uses))
    }
}

impl ReportPage<'_> {
    pub(super) fn undated_calls(&self) -> Markup {
        let count: u64 = self.counted_logs().map(|log| log.integrity.undated).sum();
        html! {
            @if count > 0 {
                p #undated data-count=(count) { "Uses without a time: " (count) ". They are dated and judged as of their recording." }
            }
        }
    }

    pub(super) fn use_by_version(&self) -> Markup {
        let mut versions = Vec::new();
        for log in self.counted_logs() {
            versions.extend(log.integrity.versions.iter().map(|used| (log, used)));
        }
        if versions.is_empty() {
            return Markup::default();
        }
        versions.sort_by_key(|(_, used)| (&used.version.name, used.first_at));
        let rows = html! { @for (log, used) in versions { (self.version_row(log, used)) } };
        html! {
            h3 { "Use by version" }
            p.quiet { "The approval is the one that each record names. For a single day, make a report of only that day." }
            (parts::table("Use by version", &VERSION_HEADINGS, &rows))
        }
    }

    fn version_row(&self, log: &ReadLog, used: &VersionUse) -> Markup {
        let version = &used.version;
        let label = self.version_label(version.grant.or(version.covering.map(CoveringGrant::id)));
        html! {
            tr {
                th scope="row" { (said(&self.names.system(&version.name.name))) }
                td { (self.owner_of(log)) }
                td {
                    @if let Some(label) = &label { (said(label)) }
                    @match &version.version {
                        Some(logged) => small { "recorded as " (said(logged)) },
                        None => @if label.is_none() { "not stated" },
                    }
                }
                td {
                    @match version.covering {
                        Some(CoveringGrant::Ended(ended)) => {
                            "Not allowed: its approval " (how_it_ended(&ended))
                            small { "on " (parts::time(ended.at)) }
                        },
                        Some(CoveringGrant::Suspended(_)) => "Not allowed: it was stopped or blocked",
                        None => (self.approval(version.grant)),
                    }
                }
                td { (parts::time(used.first_at)) small { "to " (parts::time(used.last_at)) } }
                (call_cells(&used.calls))
            }
        }
    }

    pub(super) fn version_label(&self, grant: Option<GrantId>) -> Option<String> {
        let grant = self.authorizer.state().grants.get(grant?)?;
        Some(self.names.label(&grant.terms).to_string()).filter(|label| !label.is_empty())
    }

    pub(super) fn approval(&self, grant: Option<GrantId>) -> Markup {
        let grants = &self.authorizer.state().grants;
        html! {
            @match grant.and_then(|id| Some((id, grants.get(id)?))) {
                Some((id, grant)) => {
                    (said(&self.approvers(id)))
                    small { "on " (parts::day(grant.granted_at)) ", decision " (id.short()) }
                },
                None => "Not recorded as allowed.",
            }
        }
    }

    fn approvers(&self, grant: GrantId) -> String {
        let vote = self.authorizer.state().proposals.get(grant);
        let seats = vote.into_iter().flat_map(|vote| &vote.electorate);
        let approving =
            seats.filter(|(_, seat)| seat.vote.as_ref().map(side) == Some(Decision::Approve));
        Vec::from_iter(approving.map(|(node, _)| self.names.voter(grant, *node))).join(", ")
    }
}
