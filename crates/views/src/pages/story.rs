//! One system's timeline, as its page and the calendar tell it.

use maud::{Markup, html};

use super::card::Card;
use super::figure::{Change, figure};
use crate::SettledState;
use crate::model::inventory::system_kind;
use crate::model::outcome::Outcome;
use crate::model::timeline::{Event, EventKind, Standing, Timeline, system_of};
use crate::pages::{LinkStyle, links, parts};
use crate::text::{distance, escaped};
use crate::wording::names::Names;
use crate::wording::words::{self, shortened};
use althing::records::{UseCounts, UsedName};
use althing::{Action, GrantKind, Subject, Timestamp};

/// The events in each list. The search finds the earlier decisions.
const MOST: usize = 25;

/// An event in a few words, which stay true after it has happened.
pub fn caption(timeline: &Timeline<'_>, names: &Names<'_>, event: &Event<'_>) -> String {
    let action = &event.proposal.content.action;
    let name = match system_of(action) {
        Some(subject) => names.system(subject.as_str()),
        None => "everything".to_owned(),
    };
    match event.kind {
        EventKind::VoteEnds(_) => {
            let sentence = timeline.state.preview_of(event.proposal).sentence;
            let effect = words::effect(timeline.state, names, event.proposal, &sentence);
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
        }
    }

    fn standing(&self, at: Timestamp) -> Standing {
        self.timeline.standing(self.subject, at)
    }

    /// The standing that an event brings, if it differs from the one before.
    fn change(&self, event: &Event<'_>) -> Option<Standing> {
        let before = Timestamp::from_micros(event.at.as_micros().checked_sub(1)?)?;
        let after = self.standing(event.at);
        let can_change = match event.kind {
            EventKind::VoteEnds(outcome) => outcome == Outcome::Passed,
            kind => kind != EventKind::ReviewDue,
        };
        (can_change && self.standing(before) != after).then_some(after)
    }

    /// As [`change`](Self::change), if the system starts or stops. An approval that begins during a freeze does neither.
    fn start_or_stop(&self, event: &Event<'_>) -> Option<Standing> {
        let before = Timestamp::from_micros(event.at.as_micros().checked_sub(1)?)?;
        let after = self.change(event)?;
        [self.standing(before), after]
            .contains(&Standing::Allowed)
            .then_some(after)
    }

    /// How it came to stand as it does, and when that will change.
    pub fn lead(&self) -> Markup {
        let mut changes = self
            .events
            .iter()
            .filter(|event| self.change(event).is_some());
        let last = changes.clone().rfind(|event| event.is_past);
        let next = changes.find(|event| !event.is_past && self.start_or_stop(event).is_some());
        html! {
            @if let Some(event) = last { (escaped(&self.cause(event))) " " }
            @if let Some(event) = next {
                span.soft {
                    "Unless someone acts, it "
                    @if self.standing(event.at) == Standing::Allowed { "may run from " } @else { "stops on " }
                    (parts::utc(event.at)) "."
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
            _ if self.standing(event.at) == Standing::NotAllowed => "Replaced",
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
        let name = UsedName {
            kind: system_kind(kind),
            name: self.subject.to_string(),
        };
        let uses = uses.and_then(|uses| uses.names.get_key_value(&name));
        figure(self.state, &Vec::from_iter(changes), uses)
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
                                Some(Standing::Allowed) if event.is_past => " — it could run from then",
                                Some(Standing::Allowed) => " — it may run from then",
                                Some(_) if event.is_past => " — it stopped",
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
