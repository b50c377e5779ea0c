//! One system's timeline, as its page and the calendar tell it.

use maud::{Markup, html};

use super::card::Card;
use super::figure::{Change, figure};
use crate::SettledState;
use crate::model::inventory::system_kind;
use crate::model::outcome::Outcome;
use crate::model::standing::{KINDS, charted, live_grants};
use crate::model::timeline::{Event, EventKind, Timeline, system_of};
use crate::pages::{LinkStyle, links, parts};
use crate::text::{distance, escaped};
use crate::uses::DayStanding;
use crate::wording::names::Names;
use crate::wording::words::{self, shortened};
use althing::authorization::{LocalDenial, Standings};
use althing::records::{UseCounts, UsedName};
use althing::{Action, GrantKind, Subject, Timestamp};

/// The events in each list. The search finds the earlier decisions.
const MOST: usize = 25;

/// An event in a few words, which stay true after it has happened.
pub fn caption(timeline: &Timeline<'_>, names: &Names<'_>, event: &Event<'_>) -> String {
    let action = &event.proposal.content.action;
    let name = match system_of(action) {
        Some(_) => names.vote(event.proposal),
        None => "everything".to_owned(),
    };
    match event.kind {
        EventKind::VoteEnds(_) => {
            let effect = words::effect(timeline.state, names, event.proposal);
            format!("Vote closes: {effect}")
        }
        EventKind::GrantStarts => format!("Approval begins: {name}"),
        EventKind::GrantExpires => format!("Approval ends: {name}"),
        EventKind::FreezeEnds => format!("Freeze ends: {name}"),
        EventKind::ReviewDue if timeline.is_overdue(event) => format!("Review overdue: {name}"),
        EventKind::ReviewDue => format!("Review due: {name}"),
    }
}

/// The parts of a system's page that come from its timeline.
pub struct Story<'a> {
    state: &'a SettledState<'a>,
    names: &'a Names<'a>,
    timeline: &'a Timeline<'a>,
    subject: &'a Subject,
    events: Vec<Event<'a>>,
    /// The group's decisions alone, which the history consists of.
    decided: Standings<'a>,
    /// What holds at this installation, past and future.
    here: Standings<'a>,
}

impl<'a> Story<'a> {
    pub fn new(
        state: &'a SettledState<'a>,
        names: &'a Names<'a>,
        timeline: &'a Timeline<'a>,
        subject: &'a Subject,
    ) -> Self {
        Self {
            state,
            names,
            timeline,
            subject,
            events: timeline.of_system(subject),
            decided: Standings::of(state),
            here: timeline.standings(),
        }
    }

    /// What held just before an event and what holds after it, if they differ.
    fn transition(&self, standings: &Standings<'_>, event: &Event<'_>) -> Option<[DayStanding; 2]> {
        let can_change = match event.kind {
            EventKind::VoteEnds(outcome) => outcome == Outcome::Passed,
            kind => kind != EventKind::ReviewDue,
        };
        if !can_change {
            return None;
        }

        let just_before = Timestamp::from_micros(event.at.as_micros().checked_sub(1)?)?;
        let [before, after] =
            [just_before, event.at].map(|at| charted(live_grants(standings, self.subject, at)));
        (before != after).then_some([before, after])
    }

    /// What a past event changed for the whole group.
    fn change(&self, event: &Event<'_>) -> Option<DayStanding> {
        self.transition(&self.decided, event)
            .map(|[_, after]| after)
    }

    /// What holds here after an event that starts or stops the system. An approval during a freeze does neither.
    fn start_or_stop(&self, event: &Event<'_>) -> Option<DayStanding> {
        let [before, after] = self.transition(&self.here, event)?;
        [before, after]
            .contains(&DayStanding::Authorized)
            .then_some(after)
    }

    /// The block or unrecorded stop that keeps the system from running here now.
    fn local_stop(&self) -> Option<Change> {
        let grants = live_grants(&self.here, self.subject, self.state.at);
        let cause = grants
            .iter()
            .find_map(|grant| grant.local_denial())?
            .clone();
        let standing = charted(grants);
        (standing != DayStanding::Authorized).then_some(Change {
            at: cause.since.unwrap_or(self.state.at),
            standing,
            label: match cause.local {
                Some(LocalDenial::Blocked) => "Blocked",
                _ => "Stopped",
            },
        })
    }

    /// How it came to stand as it does, and when that will change.
    pub fn lead(&self) -> Markup {
        let last = self
            .events
            .iter()
            .rfind(|event| event.is_past && self.change(event).is_some());
        let grants = KINDS.map(|kind| self.here.grant_ids(kind, self.subject));
        let next = self
            .here
            .next_change(&grants.concat(), self.state.at.max(self.state.now));
        html! {
            @if let Some(event) = last { (escaped(&self.cause(event))) " " }
            @if let Some(change) = next {
                span.soft {
                    "Unless someone acts, it "
                    @if change.allows { "may run from " } @else { "stops on " }
                    (parts::utc(change.at)) "."
                }
            }
        }
    }

    /// What an event that changes the standing does to the system.
    fn verb(&self, event: &Event<'_>) -> &'static str {
        let action = &event.proposal.content.action;
        match (event.kind, action) {
            (EventKind::GrantStarts, _) => "Started",
            (EventKind::GrantExpires, _) => "Expired",
            (EventKind::FreezeEnds, _) | (_, Action::LiftFreeze { .. }) => "Unfrozen",
            (_, Action::EmergencyFreeze { .. }) => "Frozen",
            _ if action.revokes().is_some() => "Revoked",
            _ if self.change(event) == Some(DayStanding::None) => "Replaced",
            _ => "Approved",
        }
    }

    fn cause(&self, event: &Event<'_>) -> String {
        let day = words::day(event.at);
        let action = &event.proposal.content.action;
        let verb = match event.kind {
            EventKind::GrantStarts => return format!("Its approval began on {day}."),
            EventKind::GrantExpires => return format!("Its approval ran out on {day}."),
            EventKind::FreezeEnds => return format!("A freeze ran out on {day}."),
            _ => self.verb(event),
        };
        let card = Card::of(self.state, self.names, event.proposal);
        let summary = &card.view.summary;
        let votes = format!(
            "{verb} on {day} by {} of {} votes",
            summary.approve_weight, summary.total_weight
        );
        match card.cause() {
            Some(cause) if action.grants().is_none() => {
                format!("{votes}: “{}”", cause.replace('\n', " "))
            }
            _ => format!("{votes}."),
        }
    }

    /// When it was allowed and frozen, below its use by day if this installation has recorded any.
    pub fn figure(&self, kind: GrantKind, uses: Option<&UseCounts>) -> Markup {
        let past = self.events.iter().filter(|event| event.is_past);
        let changes = past.filter_map(|event| {
            Some(Change {
                at: event.at,
                standing: self.change(event)?,
                label: self.verb(event),
            })
        });
        let mut changes = Vec::from_iter(changes);
        if let Some(stop) = self.local_stop() {
            changes.retain(|change| change.at < stop.at);
            changes.push(stop);
        }

        let name = UsedName {
            kind: system_kind(kind),
            name: self.subject.to_string(),
        };
        let uses = uses.and_then(|uses| uses.names.get_key_value(&name));
        figure(self.state, &changes, uses)
    }

    /// What will happen unless someone acts, the next event first.
    pub fn future(&self) -> Markup {
        let events = Vec::from_iter(self.events.iter().filter(|event| !event.is_past));
        html! {
            @if !events.is_empty() {
                h3.label { "Unless someone acts" }
                ol.events #future { @for event in events.iter().take(MOST) { (self.row(event)) } }
            }
        }
    }

    /// What has happened, the latest event first.
    pub fn history(&self) -> Markup {
        let events = Vec::from_iter(self.events.iter().rev().filter(|event| event.is_past));
        html! {
            @if !events.is_empty() {
                h3.label { "Its history" }
                ol.events #history { @for event in events.iter().take(MOST) { (self.row(event)) } }
                @if events.len() > MOST {
                    p { a href=(links::query("/search", [("q", self.subject.as_str())])) { (events.len() - MOST) " earlier events" } }
                }
            }
        }
    }

    fn row(&self, event: &Event<'_>) -> Markup {
        let link = LinkStyle::Paths.proposal(event.proposal.id);
        let (tone, symbol) = symbol(event);
        html! {
            li {
                span class={ "symbol " (tone) } aria-hidden="true" { (symbol) }
                div {
                    @if let EventKind::VoteEnds(outcome) = event.kind {
                        (self.vote(event, outcome, &link))
                    } @else {
                        p {
                            a href=(link) { (escaped(&caption(self.timeline, self.names, event))) }
                            @match self.start_or_stop(event) {
                                Some(DayStanding::Authorized) if event.is_past => " — it could run from then",
                                Some(DayStanding::Authorized) => " — it may run from then",
                                Some(_) if event.is_past => " — it was no longer allowed",
                                Some(_) => " — it stops",
                                None => {},
                            }
                        }
                        p.soft { (self.when(event)) }
                    }
                }
            }
        }
    }

    fn when(&self, event: &Event<'_>) -> Markup {
        html! {
            @if event.kind == EventKind::ReviewDue { (words::day(event.at)) } @else { (parts::utc(event.at)) }
            @if event.at > self.timeline.now { " (" (distance(self.timeline.now, event.at)) ")" }
        }
    }

    fn vote(&self, event: &Event<'_>, outcome: Outcome, link: &str) -> Markup {
        let card = Card::of(self.state, self.names, event.proposal);
        let summary = &card.view.summary;
        let verdict = match outcome {
            _ if event.is_past => outcome.name(),
            Outcome::Passed => "passes as it stands",
            Outcome::Rejected => "is rejected as it stands",
            Outcome::Lapsed => "lapses as it stands",
            _ => "comes to nothing as it stands",
        };
        let reason = match outcome {
            Outcome::Rejected => card.objection(),
            _ => card.cause().filter(|cause| *cause != card.heading),
        };
        html! {
            p { a href=(link) { (parts::said(&card.heading)) } " — " (verdict) }
            p.soft {
                @if outcome != Outcome::Passed || !event.is_past { "Proposed: " }
                (escaped(&shortened(&card.effect, 400)))
            }
            p.soft {
                (self.when(event)) " · " (summary.approve_weight) " of " (summary.total_weight) " for, " (summary.reject_weight) " against"
                @if let Some(reason) = reason { " · " (parts::prose(&reason)) }
            }
        }
    }
}

fn symbol(event: &Event<'_>) -> (&'static str, &'static str) {
    let action = &event.proposal.content.action;
    match event.kind {
        EventKind::VoteEnds(_) if !event.is_past => ("open", "?"),
        EventKind::VoteEnds(Outcome::Passed) => match action {
            Action::EmergencyFreeze { .. } => ("bad", "II"),
            Action::LiftFreeze { .. } => ("good", "►"),
            _ if action.revokes().is_some() => ("bad", "■"),
            _ => ("good", "✓"),
        },
        EventKind::VoteEnds(Outcome::Rejected) => ("bad", "×"),
        EventKind::VoteEnds(_) => ("over", "–"),
        EventKind::GrantStarts => ("good", "►"),
        EventKind::FreezeEnds => ("open", "►"),
        EventKind::GrantExpires => ("open", "■"),
        EventKind::ReviewDue => ("open", "!"),
    }
}
