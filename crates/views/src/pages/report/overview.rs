//! The report's first page: what it covers, what was found, each system in one row, and what it can't show.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};

use super::{Decided, ReportPage};
use crate::model::group_records::GroupRecords;
use crate::model::inventory::System;
use crate::model::standing::ending_decision;
use crate::pages::parts::{self, said};
use crate::pages::{completeness, table};
use crate::text::escaped;
use crate::uses::{denied_of, set_aside_of, sum};
use crate::wording::group_audit::UNDETECTABLE;
use crate::wording::words;
use althing::records::UseCounts;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, Timestamp};

const HEADINGS: [&str; 7] = [
    "System",
    "First approved",
    "Status",
    "Uses",
    "Not allowed",
    "Stop on its way",
    "Last stop",
];

/// One system's recorded calls in the period.
#[derive(Clone, Copy, Default)]
struct Calls {
    all: u64,
    not_allowed: u64,
    after_stop: u64,
}

impl Calls {
    fn by_system(uses: &UseCounts) -> BTreeMap<&str, Self> {
        let mut systems = BTreeMap::<&str, Self>::new();
        for (name, used) in &uses.names {
            let reasons = sum(used.days.values());
            let after_stop = set_aside_of(uses, name).after_stop;
            let calls = systems.entry(&name.name).or_default();
            calls.all += reasons.values().sum::<u64>() + after_stop;
            calls.not_allowed += denied_of(&reasons).values().sum::<u64>();
            calls.after_stop += after_stop;
        }
        systems
    }
}

impl ReportPage<'_> {
    pub(super) fn overview(&self, systems: &[System<'_>]) -> Markup {
        html! {
            (self.coverage())

            h3 { "Findings" }
            (self.findings())

            @if let Some(records) = &self.records {
                h3 { "Logs" }
                (completeness::logs(records, &self.names))
            }

            h3 { "Systems" }
            (self.system_table(systems))

            h3 { "What this report can't show" }
            (self.limits())
        }
    }

    fn coverage(&self) -> Markup {
        let state = self.authorizer.state();
        html! {
            dl.facts #coverage {
                dt { "Group" } dd { (said(state.name.as_str())) }
                dt { "Ledger id" } dd { code.hash { (state.ledger) } }
                dt { "Period" } dd { (parts::day(self.period.first)) " to " (parts::day(self.period.last)) ". All times are UTC." }
                dt { "Made on" } dd { (parts::utc(self.authorizer.now())) }
            }
        }
    }

    fn findings(&self) -> Markup {
        let outdated_at = self.end_of_outdated_copy();
        let mut all = self.records.iter().flat_map(|it| &it.findings);
        let is_counted = self.uses.is_some()
            && self.pruned_until().is_none()
            && !self.records.iter().any(GroupRecords::has_failure);
        let is_clean = is_counted && outdated_at.is_none() && all.all(|it| it.is_routine);
        // A copy is always out of date, and the report says what it covers.
        let warning = if self.is_copy {
            None
        } else {
            self.authorizer.health().warning()
        };

        html! {
            @if let Some(warning) = warning { p.notice.bad { (escaped(&warning)) } }
            @if let Some(at) = outdated_at {
                p.notice.open #outdated {
                    "This copy's history ends on " (words::day(at)) ", before the period. "
                    "What follows assumes that nothing has happened since. Ask the member whether it has."
                }
            }
            @if is_clean { p.notice.good { "No findings: every use in the logs that were read was allowed." } }
            @if let Some(records) = &self.records { (completeness::findings(records, &self.names)) }
            @if self.uses.is_none() { p.notice.open { "No records were counted, so it is unknown whether anything ran without approval." } }
        }
    }

    /// The date of a copy's last entry, if the whole period comes after it.
    fn end_of_outdated_copy(&self) -> Option<Timestamp> {
        let last_entry_at = self.authorizer.view().state.now;
        (self.is_copy && last_entry_at < self.period.first).then_some(last_entry_at)
    }

    fn pruned_until(&self) -> Option<Timestamp> {
        let logs = self.records.iter().flat_map(|records| &records.logs);
        logs.filter_map(|log| log.integrity.pruned_until()).max()
    }

    fn system_table(&self, systems: &[System<'_>]) -> Markup {
        let calls = self.uses.as_ref().map(Calls::by_system);
        // Records name a system, and not one of its uses, so its uses share a row.
        let mut rows = Vec::<(&str, Vec<&System<'_>>)>::new();
        let mut positions = BTreeMap::new();
        for system in systems {
            let position = *positions.entry(system.id).or_insert(rows.len());
            match rows.get_mut(position) {
                Some((_, uses)) => uses.push(system),
                None => rows.push((system.id, vec![system])),
            }
        }
        let calls_of = |id| Some(calls.as_ref()?.get(id).copied().unwrap_or_default());
        rows.sort_by_key(|(id, _)| {
            let calls = calls_of(*id).unwrap_or_default();
            (calls.not_allowed == 0, calls.after_stop == 0)
        });

        let mut processes = self.processes_by_system();
        let rows = html! {
            @for (id, uses) in &rows {
                (self.system_row(id, uses, calls_of(*id), &processes.remove(id).unwrap_or_default()))
            }
        };
        super::listed("Systems", &HEADINGS, &rows)
    }

    fn system_row(
        &self,
        id: &str,
        uses: &[&System<'_>],
        calls: Option<Calls>,
        processes: &Markup,
    ) -> Markup {
        let state = self.authorizer.state();
        let live = uses
            .iter()
            .flat_map(|it| it.grants.iter().map(|(id, _)| *id));
        let ended = uses
            .iter()
            .flat_map(|it| it.ended.iter().map(|(_, id)| *id));
        let grants = Vec::from_iter(live.chain(ended));
        let dates = grants
            .iter()
            .filter_map(|id| Some(state.grants.get(*id)?.granted_at));
        let last_stop = self.last_stop(&grants);
        let lacks_log = self.records.iter().any(GroupRecords::lacks_log);

        html! {
            tr {
                th scope="row" { (said(&self.names.system(id))) }
                td { @match dates.min() { Some(at) => (parts::day(at)), None => "never" } }
                td { @for system in uses { (table::statuses(system)) " " } }
                @match calls {
                    Some(calls) if calls.all == 0 && processes.0.is_empty() && lacks_log => {
                        td colspan="3" { "none in the logs that were read" }
                    },
                    Some(calls) => {
                        td { (calls.all) @if !processes.0.is_empty() { div { (processes) } } }
                        td { (calls.not_allowed) }
                        td { (calls.after_stop) }
                    },
                    None => td colspan="3" { "unknown" },
                }
                td { @if let Some((at, stop)) = last_stop { (parts::day(at)) small { (self.confirmation(stop)) } } }
            }
        }
    }

    /// The last vote in the period that froze or revoked one of these grants.
    fn last_stop(&self, grants: &[GrantId]) -> Option<Decided<'_>> {
        let state = self.authorizer.state();
        let lineages = grants.iter().flat_map(|id| state.grants.lineage(*id));
        let holders = BTreeSet::from_iter(lineages.map(|grant| &grant.terms.subject));
        let votes = state.proposals.bearing_on(&holders).into_iter();
        let mut passed = Vec::from_iter(votes.filter_map(|vote| self.passed_in_period(vote)));
        passed.sort_by_key(|(at, _)| *at);
        let mut latest_first = passed.into_iter().rev();
        latest_first.find(|(at, vote)| self.has_stopped(vote, *at, grants))
    }

    /// Whether a vote that passed at `at` froze or revoked one of these grants.
    fn has_stopped(&self, vote: &ProposalState, at: Timestamp, grants: &[GrantId]) -> bool {
        let (state, action) = (self.authorizer.state(), &vote.content.action);
        if !action.is_stop() {
            return false;
        }
        let standings = self.authorizer.standings();
        let mut then = grants.iter().filter_map(|id| standings.grant(*id, at));
        then.any(|standing| match (action, state.grants.get(standing.id)) {
            (Action::EmergencyFreeze { target, .. }, Some(grant)) => {
                target.covers(&grant.terms.subject) && !standing.is_over()
            }
            _ => ending_decision(state, &standing).is_some_and(|by| by.id == vote.id),
        })
    }

    fn confirmation(&self, stop: &ProposalState) -> &'static str {
        let outcome = self.outcomes.as_ref().and_then(|all| all.get(&stop.id));
        let by_hand = self.unenforced.ended_by(stop.id);
        match outcome {
            None => "confirmation unknown",
            Some(outcome) if self.is_unconfirmed(stop.id, outcome) => "not confirmed by all",
            Some(_) if by_hand.is_empty() => "confirmed",
            Some(_) if by_hand.iter().all(|it| it.switched_off.is_some()) => "switched off by hand",
            Some(_) => "not known to be enforced",
        }
    }

    fn limits(&self) -> Markup {
        html! {
            ul.plain #limits {
                @if self.outcomes.is_none() {
                    li { "Whether a stop took effect, because the copy holds no confirmations. Ask a member for a new copy, or for the stop's receipt." }
                }
                li { "Decisions after " (words::day(self.authorizer.view().state.now)) ", when the history that was read ends." }
                @if let Some(at) = self.pruned_until() {
                    li { strong { "Uses and starts before " (words::day(at)) ", allowed or not, because their records were pruned." } }
                }
                @if self.uses.is_some() {
                    li { "Uses that were never recorded, and those in the logs that read “unknown”. The systems' counts leave them out." }
                    li { (words::capitalized(UNDETECTABLE)) "." }
                } @else {
                    li { "What has run, and how often." }
                }
                li { "That it is genuine, because it is not signed. The last section says how to verify it." }
            }
        }
    }
}
