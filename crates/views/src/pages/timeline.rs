//! The ledger's entries, with filters that need no script. An exported file has all of them, and a server paginates.

use maud::{Markup, html};

use super::links::{LinkStyle, NavItem, entry_anchor};
use super::lists::steps;
use super::long_lists::LongList;
use super::parts;
use crate::filter::EntryFilter;
use crate::summary::{EventSummary, SummaryPart};
use crate::text::{escaped, time};
use crate::timeline::{DamagedLine, HistoryEntry, TimelineRow};
use althing::Timestamp;
use althing::rules::event::OPERATIONS;

/// The groups of entries that the reader can hide: each group's name in HTML ids and classes, and its label.
pub(crate) const GROUPS: [(&str, &str); 6] = [
    ("proposals", "Proposals and decisions"),
    ("ballots", "Votes"),
    ("grants", "Approvals and freezes"),
    ("nodes", "Members, keys and the policy"),
    ("byzantine", NavItem::Evidence.title()),
    ("records", "Records"),
];

/// The group of an operation.
#[must_use]
pub fn group(operation: &str) -> &'static str {
    match operation {
        "vote_cast" => "ballots",
        "authorization_granted" | "authorization_revoked" | "freeze_imposed" | "freeze_lifted" => {
            "grants"
        }
        "ledger_created" | "node_added" | "node_changed" | "node_removed" | "key_rotated"
        | "key_replaced" | "policy_updated" => "nodes",
        "byzantine_detected" => "byzantine",
        "records_anchored" | "state_recorded" => "records",
        _ => "proposals",
    }
}

/// The label for an entry with this operation.
fn label(operation: &str) -> &str {
    match operation {
        "ledger_created" => "Founding",
        "proposal_created" => "Proposal",
        "vote_cast" => "Vote",
        "proposal_withdrawn" => "Withdrawal",
        "byzantine_detected" => NavItem::Evidence.title(),
        "key_rotated" => "New key",
        "records_anchored" => "Records",
        "host_changed" => "New host",
        "state_recorded" => "Snapshot",
        "consensus_reached" => "Decision",
        "proposal_superseded" => "Superseded",
        "proposal_failed" => "Failure",
        "authorization_granted" => "Approval",
        "authorization_revoked" => "Revocation",
        "freeze_imposed" => "Freeze",
        "freeze_lifted" => "End of freeze",
        "node_added" => "New member",
        "node_changed" => "Member change",
        "node_removed" => "Removal",
        "key_replaced" => "Replaced key",
        "policy_updated" => "New policy",
        other => other,
    }
}

/// The whole timeline on one page.
pub(super) fn page() -> Markup {
    html! {
        fieldset.filters {
            legend { "Show" }
            @for (name, what) in GROUPS {
                label { input type="checkbox" id={ "show-" (name) } checked; " " (what) }
            }
            label.words.needs-script hidden {
                "Only entries with these words "
                input type="search" id="filter-words" autocomplete="off" spellcheck="false";
            }
            p #filter-count.quiet role="status" {}
        }
        ol.timeline #timeline-rows { (LongList::Entries) }
    }
}

/// One page of the timeline, as a server shows it.
#[derive(Debug)]
pub struct TimelinePart<'a> {
    /// The rows, the newest first.
    pub rows: &'a [TimelineRow],
    /// The filter.
    pub filter: &'a EntryFilter,
    /// The members' names, as suggestions.
    pub nodes: &'a [String],
    /// The URL of the page of newer entries, if there are any.
    pub newer: Option<String>,
    /// The URL of the page of older entries, if there are any.
    pub older: Option<String>,
    /// The numbers of the first and last entries that were searched.
    pub looked_at: Option<(u64, u64)>,
}

/// As [`part`], with the display name of each of its `nodes`.
#[must_use]
pub fn part_with(
    part: &TimelinePart<'_>,
    shown_name: &dyn Fn(&str) -> String,
    links: LinkStyle,
) -> Markup {
    let (newer, older) = (("← Newer", &part.newer), ("Older →", &part.older));
    html! {
        p.soft role="status" {
            (looked_at(part))
            @if *part.filter != EntryFilter::default() { " " a href=(links.place(NavItem::Timeline)) { "Show everything" } }
        }
        details.more { summary { "Filter the history" } (form(part, shown_name, links)) }
        ol.timeline #timeline-rows { @for row in part.rows { (full(row, links)) } }
        (steps("Other parts of the history", newer, older))
    }
}

fn looked_at(part: &TimelinePart<'_>) -> Markup {
    let is_filtered = *part.filter != EntryFilter::default();
    html! {
        @match part.looked_at {
            None => "There is no entry here.",
            Some((first, last)) if is_filtered => {
                @if part.rows.is_empty() { "No matches in entries " (first) " to " (last) "." }
                @else { "Matches in entries " (first) " to " (last) ", the newest first." }
                @if part.older.is_some() { " Older entries have not been searched yet." }
            },
            Some((first, last)) => { "Entries " (first) " to " (last) ", the newest first." },
        }
    }
}

fn form(part: &TimelinePart<'_>, shown_name: &dyn Fn(&str) -> String, links: LinkStyle) -> Markup {
    let filter = part.filter;
    let minute = |at: Option<Timestamp>| at.map(|at| time(at).replace(' ', "T"));
    // A link may name a member by an id, which the form must keep.
    let linked = filter
        .actor
        .iter()
        .filter(|actor| !part.nodes.contains(actor));

    html! {
        form.filters method="get" action=(links.place(NavItem::Timeline)) aria-label="Filters" autocapitalize="none" {
            label { "Kind of entry " select name="operation" {
                option value="" { "Any" }
                @for operation in OPERATIONS {
                    option value=(operation) selected[filter.operations.iter().any(|it| it == operation)] {
                        (label(operation))
                    }
                }
            } }
            label { "Member " select name="actor" {
                option value="" { "Anyone" }
                @for name in part.nodes.iter().chain(linked) {
                    option value=(name) selected[filter.actor.as_ref() == Some(name)] { (escaped(&shown_name(name))) }
                }
            } }
            label { "Proposal " input type="text" name="proposal" autocomplete="off" spellcheck="false"
                placeholder="id, or its start" value=[filter.proposal.as_deref()]; }
            label { "From (UTC) " input type="datetime-local" step="1" name="since" value=[minute(filter.since)]; }
            label { "Before (UTC) " input type="datetime-local" step="1" name="until" value=[minute(filter.until)]; }
            span.do { button type="submit" { "Show" } }
        }
    }
}

/// One row of the timeline, including its technical details.
pub(super) fn full(row: &TimelineRow, links: LinkStyle) -> Markup {
    match row {
        TimelineRow::Damaged(damaged) => self::damaged(damaged),
        TimelineRow::Entry(entry) => html! {
            li class={ "entry g-" (group(entry.operation)) } id=(entry_anchor(entry.seq))
                data-seq=(entry.seq) data-operation=(entry.operation) data-time=(entry.at) {
                (words(entry, links))
                (bytes(entry, links))
            }
        },
    }
}

/// The row for a line that fails verification.
fn damaged(damaged: &DamagedLine) -> Markup {
    html! {
        li.entry.bad data-seq=(damaged.seq) {
            div.problem {
                p { "Entry " (damaged.seq) " is invalid: " (escaped(&damaged.problem)) }
                @if let Some((stated, computed)) = &damaged.hashes {
                    p { "expected " (parts::hash(stated)) }
                    p { "found " (parts::hash(computed)) }
                }
            }
        }
    }
}

fn words(entry: &HistoryEntry, links: LinkStyle) -> Markup {
    html! {
        span.verb.allows[entry.operation == "consensus_reached"].bad[entry.evidence.is_some()] { (label(entry.operation)) }
        p.what { (summary(&entry.summary, links)) }
        span.when { (parts::time(entry.at)) }
    }
}

/// An event in a few words, with links to the members and proposals that it mentions.
fn summary(summary: &EventSummary, links: LinkStyle) -> Markup {
    html! {
        @for part in &summary.0 {
            @match part {
                SummaryPart::Text(text) => (escaped(text)),
                SummaryPart::Node(node, name) => a href=(links.node(*node)) { (parts::said(name)) },
                SummaryPart::Proposal(id, sentence) => a href=(links.proposal(*id)) { (sentence) },
            }
        }
    }
}

/// The collapsed details that only an auditor needs: the hashes and the stored line.
fn bytes(entry: &HistoryEntry, links: LinkStyle) -> Markup {
    html! {
        details.bytes {
            summary { "Entry " (entry.seq) }
            dl.facts {
                dt { "Operation" } dd { code { (entry.operation) } }
                dt { "Hash" } dd { (parts::hash(&entry.hash)) }
                dt { "Follows" } dd { (parts::hash(&entry.prev_hash)) }
                dt { "Batch" } dd { (entry.batch.index) " of " (entry.batch.count) }
            }
            @match &entry.line {
                Some(line) => pre.lines { "\n" (parts::raw(line)) },
                None if links == LinkStyle::Paths => a.link href={ "/v1/log/" (entry.seq) } { "The stored line" },
                None => {},
            }
        }
    }
}
