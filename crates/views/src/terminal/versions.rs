//! The one table of grants, for `status NAME`, `grants` and an error that asks which grant is meant.

use super::quotes::own_title;
use crate::layout::{self, Column, Table, Text, dim, escaped};
use crate::model::standing::{SystemStatus, end_of};
use crate::model::versions::Row;
use crate::wording::names::Names;
use crate::wording::shared_use;
use crate::wording::words::joined;
use althing::GrantTerms;
use althing::authorization::{DenialCause, LocalDenial, Permission};
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{State, Timestamp};

/// How a grant's start and end are written.
#[derive(Debug, Clone, Copy)]
pub enum Times {
    /// "ends in 14 days", as seen from this time.
    From(Timestamp),
    /// "until 2027-03-17 11:00 UTC".
    Dated,
}

pub struct VersionTable<'a> {
    names: &'a Names<'a>,
    times: Times,
    has_subjects: bool,
    table: Table,
}

impl<'a> VersionTable<'a> {
    /// A table of one subject's rows.
    pub fn new(names: &'a Names<'a>) -> Self {
        Self {
            has_subjects: false,
            ..Self::with_subjects(names, "", Times::Dated)
        }
    }

    /// A table that also has each row's subject, under `heading`, and the titles of the grants without files.
    pub fn with_subjects(names: &'a Names<'a>, heading: &str, times: Times) -> Self {
        let table = Table::new([
            Column::fixed("grant"),
            Column::fixed(heading),
            Column::fixed("acts for"),
            Column::wrapped("limits"),
            Column::wrapped("files"),
            Column::fixed("version"),
            Column::wrapped("status"),
            Column::quoted("title"),
        ]);
        Self {
            names,
            times,
            has_subjects: true,
            table: table.with_wide_remarks(),
        }
    }

    /// Adds a row, with `remarks` below it.
    pub fn add(&mut self, row: &Row<'_>, remarks: Text) {
        let state = self.names.state();
        let terms = &row.grant.terms;
        let mut subject = String::new();
        let mut own_title = String::new();
        if self.has_subjects {
            subject = layout::name(state, &terms.subject);
            if !row.version.has_files() {
                own_title.extend(state.proposals.get(row.id).map(title));
            }
        }

        let mut status = vec![status(state, row, self.times)];
        status.extend(activity(self.names, row));
        self.table.row([
            dim(&layout::id(state, row.id)),
            subject,
            row.delegator(state)
                .map(|it| layout::name(state, it))
                .unwrap_or_default(),
            layout::limits(&terms.scope),
            layout::files(&terms.scope),
            name_in_cell(self.names, terms),
            status.join(", "),
            own_title,
        ]);

        let uses = self.names.uses(row.grant.kind, &terms.subject);
        if uses.are_several()
            && let Some(own) = uses.containing(row.id)
        {
            let mut name = Text::new();
            name.quote("Use", own.name());
            self.table.below(name);
        }
        self.table.below(remarks);
    }

    pub fn text(self) -> Text {
        let mut text = Text::new();
        text.table(self.table);
        text
    }
}

/// A title is never cut, because "Fix for the Chat 2…" would then name version 3. A long one gives way to its date.
fn name_in_cell(names: &Names<'_>, terms: &GrantTerms) -> String {
    let label = names.label(terms);
    let (Some(title), Some(vote)) = (label.title(), names.version_index().introduction(terms))
    else {
        return String::new();
    };
    match label.name() {
        Some(name) if layout::stays_whole(&layout::quoted(title)) => name,
        _ => format!("(added {})", layout::time(vote.opened_at)),
    }
}

/// Says nothing of a row that was not seen here, because it may run elsewhere.
fn activity(names: &Names<'_>, row: &Row<'_>) -> Vec<String> {
    let seen = &row.activity;
    let mut words = Vec::new();
    if seen.running > 0 {
        words.push("running here".to_owned());
    }
    if seen.lost > 0 {
        words.push("lost contact here".to_owned());
    }
    if row.is_down() {
        words.push("down here".to_owned());
    }
    if words.is_empty()
        && (row.is_in_use() || (row.is_live() && seen.was_called))
        && row.version.is_stated()
        && let Some(at) = seen.last_seen
    {
        words.push(format!("last seen here on {}", layout::time(at)));
    }

    if let Some(places) = shared_use::places(names, &seen.in_use_at) {
        let was = if row.status() == SystemStatus::Frozen {
            "was "
        } else {
            ""
        };
        words.push(escaped(&format!("{was}in use {places}")));
    }
    if let Some(calls) = shared_use::calls(names, &seen.called_at) {
        words.push(escaped(&calls));
    }
    if !seen.down_at.is_empty() {
        let members = shared_use::members(names, &seen.down_at);
        words.push(escaped(&format!("down at {members}")));
    }
    words
}

fn title(decision: &ProposalState) -> String {
    let action = &decision.content.action;
    let is_renewal = action
        .grants()
        .is_some_and(|(_, it)| !it.replaces.is_empty());
    match own_title(action.subject(), decision.content.title.as_str()) {
        Some(title) => title.to_owned(),
        None if is_renewal => "Renewal".to_owned(),
        None => String::new(),
    }
}

/// Describes why a grant ended, or why it does not apply at present, or else how long it lasts.
fn status(state: &State, row: &Row<'_>, times: Times) -> String {
    let Row {
        grant, standing, ..
    } = row;
    if standing.is_over() {
        return ending(state, row);
    }

    let mut obstacles = Vec::from_iter(standing.denials().map(|cause| obstacle(cause, times)));
    obstacles.dedup();
    if obstacles.is_empty() && standing.permission == Permission::Unavailable {
        obstacles.push("unknown here".to_owned());
    }

    let end = end_of(state, grant);
    match (joined(obstacles.into_iter(), "and"), times, end) {
        (Some(obstacles), Times::Dated, Some(end)) => {
            format!("{obstacles}, ends on {}", layout::time(end))
        }
        (Some(obstacles), ..) => obstacles,
        (None, _, None) => "no end date".to_owned(),
        (None, Times::From(now), Some(end)) => format!("ends {}", layout::distance(now, end)),
        (None, Times::Dated, Some(end)) => format!("until {}", layout::time(end)),
    }
}

fn obstacle(cause: &DenialCause, times: Times) -> String {
    match (cause.local, cause.reason, cause.until) {
        (Some(LocalDenial::Blocked), ..) => "blocked here".to_owned(),
        (Some(LocalDenial::Pending | LocalDenial::Dropped), reason, _) => format!("{reason} here"),
        (Some(_), ..) => "not confirmed by the host".to_owned(),
        (None, CheckReason::NotYetValid, Some(start)) => match times {
            Times::From(now) => format!("starts {}", layout::distance(now, start)),
            Times::Dated => format!("starts on {}", layout::time(start)),
        },
        (None, CheckReason::Frozen, _) => "frozen".to_owned(),
        (None, ..) => "suspended with its parent".to_owned(),
    }
}

fn ending(state: &State, row: &Row<'_>) -> String {
    if let Some(decision) = row.ended_by(state)
        && let Some(end) = &decision.ended
    {
        let at = layout::time(end.at);
        return match decision.content.action.grants() {
            Some(_) => format!("replaced on {at}"),
            // A receipt for the stop needs this id.
            None => format!("revoked by {} on {at}", layout::id(state, decision.id)),
        };
    }

    let at = row.ended_at();
    let on = at.map_or_else(String::new, |at| format!(" on {}", layout::time(at)));
    match row.grant.parent {
        Some(parent) if at != row.grant.expires_at => {
            format!("ended with grant {}{on}", layout::id(state, parent))
        }
        _ => format!("expired{on}"),
    }
}
