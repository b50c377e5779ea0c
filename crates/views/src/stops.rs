//! Evidence that a decision to stop a model or agent took effect at this installation.

use std::fmt;

use serde::Serialize;

use crate::SettledState;
use crate::authorizations::FreezeView;
use crate::layout::log_time;
use crate::model::standing::{KINDS, has_block};
use althing::authorization::{Authorizer, DenialCause, LocalDenial};
use althing::records::{Enforcement, EventKind, UseCounts};
use althing::{GrantKind, Subject, Timestamp};

/// When a subject lost its permission, when it stopped, and how often it has been denied since.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "StopReport")]
pub struct StopTimes {
    /// The model or agent.
    pub subject: Subject,
    /// `revoked`, `expired`, `frozen` or `blocked`.
    pub cause: &'static str,
    /// When the cause took effect.
    pub since: Timestamp,
    /// When the last supervised process or stream stopped after that. `None` if one was only declared stopped.
    pub stopped_at: Option<Timestamp>,
    /// When an operator last declared, after that, that a silent process had stopped.
    pub declared_at: Option<Timestamp>,
    /// The number of recorded attempts that were denied after that.
    pub denied: u64,
    /// The number of supervised processes that started and have no recorded stop.
    pub unstopped: usize,
}

impl StopTimes {
    /// The report for a subject that is stopped now and has enforcement records.
    #[must_use]
    pub fn of(state: &SettledState<'_>, uses: &UseCounts, subject: &Subject) -> Option<Self> {
        let events = uses.enforcement(subject)?;
        let (since, cause) = stopped_since(state, uses, subject)?;
        let declared_at = events.last_declared().filter(|at| *at >= since);
        let stopped_at = match declared_at {
            // Nobody knows when that process ended, so the time of the last stop is unknown too.
            Some(_) => None,
            None => events.last(EventKind::Stopped).filter(|at| *at >= since),
        };
        Some(Self {
            subject: subject.clone(),
            cause,
            since,
            stopped_at,
            declared_at,
            denied: events.denied_since(since),
            unstopped: events.unstopped().count(),
        })
    }

    /// Returns whether the report agrees with the installation's current answers. A reported block can be stale,
    /// because the record of an `unblock` may be missing, for example after the disk was full.
    #[must_use]
    pub fn is_current(&self, authorizer: &Authorizer) -> bool {
        let state = authorizer.state();
        let kinds = GrantKind::ALL.iter();
        let grants = kinds.flat_map(|kind| state.grants.of(*kind, &self.subject));
        let holders = grants.flat_map(|id| state.grants.lineage(*id));
        let mut subjects = holders
            .map(|grant| &grant.terms.subject)
            .chain([&self.subject]);
        self.cause != "blocked" || subjects.any(|subject| has_block(authorizer.blocks(), subject))
    }

    /// All reports, the newest first.
    #[must_use]
    pub fn all(state: &SettledState<'_>, uses: &UseCounts) -> Vec<Self> {
        let reports = uses
            .enforcements()
            .filter_map(|(subject, _)| Self::of(state, uses, subject));
        let mut reports: Vec<Self> = reports.collect();
        reports.sort_by_key(|report| std::cmp::Reverse(report.since));
        reports
    }
}

type Cause = (Timestamp, &'static str);

/// When and why a subject stopped. A grant stops at its earliest denial, and a subject stops when its last grant does.
fn stopped_since(state: &SettledState<'_>, uses: &UseCounts, subject: &Subject) -> Option<Cause> {
    // A state loaded without its installation has no local blocks, so look for them in the records.
    let recorded_block = |subject: &Subject| uses.enforcement(subject).and_then(block);
    let standings = state.standings();
    let grants = KINDS
        .into_iter()
        .flat_map(|kind| standings.grants(kind, subject, state.at));

    // Newest first, because the first grant that has not stopped ends the search.
    let mut last = None;
    for grant in grants.rev() {
        let holders = state.grants.lineage(grant.id);
        let blocks = holders.filter_map(|holder| recorded_block(&holder.terms.subject));
        let first = grant.denials().filter_map(dated).chain(blocks).min()?;
        last = last.max(Some(first));
    }

    // A name without any grant has no standing, but can still be frozen or blocked.
    last.or_else(|| {
        let freezes = FreezeView::all(state, Some(subject)).into_iter();
        freezes
            .map(|freeze| (freeze.from, "frozen"))
            .chain(recorded_block(subject))
            .min()
    })
}

fn dated(denial: &DenialCause) -> Option<Cause> {
    let name = match denial.local {
        Some(LocalDenial::Blocked) => "blocked",
        _ => denial.reason.name(),
    };
    Some((denial.since?, name))
}

fn block(events: &Enforcement) -> Option<Cause> {
    let blocked = events.last(EventKind::Blocked)?;
    (Some(blocked) > events.last(EventKind::Unblocked)).then_some((blocked, "blocked"))
}

impl StopTimes {
    /// The report as one line, with its times formatted by `time`.
    pub(crate) fn worded(&self, time: fn(Timestamp) -> String) -> String {
        let mut text = format!("{} {}", self.cause, time(self.since));
        if let Some(at) = self.stopped_at {
            text += &format!(", stopped here {}", time(at));
        }
        if self.declared_at.is_some() {
            text += ", an operator declared a silent process stopped";
        }
        match self.unstopped {
            0 => {}
            1 => text += ", no stop recorded for 1 process",
            count => text += &format!(", no stop recorded for {count} processes"),
        }
        // Checks leave no record, so "0 calls denied" could be false.
        match self.denied {
            0 => text,
            1 => text + ", 1 call denied since",
            count => format!("{text}, {count} calls denied since"),
        }
    }
}

impl fmt::Display for StopTimes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.worded(log_time))
    }
}
