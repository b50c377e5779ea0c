//! One system's timeline, worded for its page and for the calendar.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::figure::{Change, figure};
use super::icons::Icon;
use crate::SettledState;
use crate::model::defeat::correction;
use crate::model::facts::system_name;
use crate::model::inventory::system_kind;
use crate::model::notices::Notice;
use crate::model::outcome::Outcome;
use crate::model::standing::{KINDS, charted, live_grants, stood};
use crate::model::system_uses::{Use, is_same_name};
use crate::model::timeline::{EventKind, Timeline, TimelineEvent, system_of};
use crate::model::versions::{Version, Versions};
use crate::model::voters::Count;
use crate::pages::{LinkStyle, effect, links, parts};
use crate::text::{calendar_distance, escaped, shortened};
use crate::uses::DayStanding;
use crate::wording::consequences::{of_correction, prevailing_reason};
use crate::wording::effect::Effect;
use crate::wording::names::Names;
use crate::wording::{thresholds, words};
use althing::authorization::{GrantStanding, LocalDenial, VoteBrief};
use althing::internal::authorization::Standings;
use althing::internal::stale::is_overtaken;
use althing::records::{UseCounts, UsedName};
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantKind, GrantTerms, State, Subject, Timestamp};

const REASON_CHARS: usize = 300;
/// The maximum number of events in each list. Earlier decisions can be found by searching.
const MOST: usize = 25;

/// An event in a few words, which stay true after it has happened.
pub(crate) fn caption(
    timeline: &Timeline<'_>,
    names: &Names<'_>,
    event: &TimelineEvent<'_>,
) -> String {
    let action = &event.proposal.content.action;
    let name = match system_of(action) {
        Some(_) => names.vote(event.proposal),
        None => "everything".to_owned(),
    };
    let version = match action.grants() {
        Some((kind, terms)) if needs_scope(timeline.state, kind, terms) => {
            names.label(terms).after(&name)
        }
        _ => name.clone(),
    };
    match event.kind {
        EventKind::VoteEnds(_) => {
            let effect = words::effect(timeline.state, names, event.proposal);
            format!("Vote closes: {effect}")
        }
        EventKind::GrantStarts => format!("Approval begins: {version}"),
        EventKind::GrantExpires => format!("Approval ends: {version}"),
        EventKind::FreezeEnds => format!("Freeze ends: {name}"),
        EventKind::ReviewDue if timeline.is_overdue(event) => format!("Review overdue: {name}"),
        EventKind::ReviewDue => format!("Review due: {name}"),
    }
}

/// Whether a grant has to be told from the other versions or limits of its system.
fn needs_scope(state: &State, kind: GrantKind, terms: &GrantTerms) -> bool {
    let mut others = state.grants.standing(kind, &terms.subject);
    let differs = |id| {
        state
            .grants
            .get(id)
            .is_some_and(|it| it.terms.scope != terms.scope)
    };
    Version::of(&terms.scope).is_stated() || (!terms.scope.is_unrestricted() && others.any(differs))
}

/// Whether a vote would approve this use. A use that was never approved is matched by name.
pub(crate) fn is_proposal_for(names: &Names<'_>, vote: &ProposalState, own: &Use) -> bool {
    match names.use_of_vote(vote) {
        Some(found) => found.id == own.id,
        None => {
            let name = system_name(&vote.content.parameters).unwrap_or_default();
            own.grants.is_empty() && is_same_name(name, &own.facts.name)
        }
    }
}

/// Whether an event from a system's timeline is part of one use's story.
fn concerns(
    timeline: &Timeline<'_>,
    names: &Names<'_>,
    own: &Use,
    event: &TimelineEvent<'_>,
) -> bool {
    let vote = event.proposal;
    let action = &vote.content.action;
    if event.kind == EventKind::FreezeEnds {
        let live = live_grants(&timeline.standings(), &own.subject, event.at);
        return live.iter().any(|grant| names.is_grant_of(own, grant.id));
    }
    if system_of(action).is_some_and(|subject| *subject != own.subject) {
        // The event is about an agent that delegates to this system.
        return true;
    }
    if action.grants().is_some() {
        return is_proposal_for(names, vote, own);
    }

    match names.use_of_vote(vote) {
        Some(found) => found.id == own.id,
        None => {
            let mut grants = own.grants.iter();
            grants.any(|id| stood(timeline.state, *id, Some(vote)))
        }
    }
}

/// The parts of a page that come from the timeline of a system, or of one of its uses.
pub struct StoryParts<'a> {
    state: &'a SettledState<'a>,
    names: &'a Names<'a>,
    timeline: &'a Timeline<'a>,
    subject: &'a Subject,
    events: Vec<TimelineEvent<'a>>,
    only: Option<Use>,
    /// The ids of the use's proposals, and so of its grants, including future grants. `None` for a whole system.
    own_grants: Option<BTreeSet<GrantId>>,
    /// The standings from the group's decisions alone, which the history shows.
    decided: Standings<'a>,
    /// The standings at this installation, past and future, including its own denials.
    here: Standings<'a>,
}

impl<'a> StoryParts<'a> {
    pub fn new(
        state: &'a SettledState<'a>,
        names: &'a Names<'a>,
        timeline: &'a Timeline<'a>,
        subject: &'a Subject,
        only: Option<&Use>,
    ) -> Self {
        let mut events = timeline.of_system(subject);
        let mut own_grants = None;
        if let Some(only) = only {
            events.retain(|event| concerns(timeline, names, only, event));
            own_grants = Some(events.iter().map(|event| event.proposal.id).collect());
        }

        Self {
            state,
            names,
            timeline,
            subject,
            events,
            only: only.cloned(),
            own_grants,
            decided: Standings::of(state),
            here: timeline.standings(),
        }
    }

    fn is_own(&self, grant: GrantId) -> bool {
        self.own_grants
            .as_ref()
            .is_none_or(|own| own.contains(&grant))
    }

    fn live_grants(&self, standings: &Standings<'_>, at: Timestamp) -> Vec<GrantStanding> {
        let mut live = live_grants(standings, self.subject, at);
        live.retain(|grant| self.is_own(grant.id));
        live
    }

    /// The system's alarms, such as freezes and failed reviews.
    pub fn alarms(&self) -> Vec<Notice> {
        let mut alarms =
            self.timeline
                .notices_about(self.names, &self.events, self.only.as_ref(), None);
        alarms.retain(|notice| {
            notice.topic.is_alarm()
                && notice
                    .subject
                    .as_ref()
                    .is_none_or(|other| other == self.subject)
        });
        alarms
    }

    /// One approved grant settles this, and it is usually the latest, so hundreds of releases need not all be read.
    fn standing_at(&self, standings: &Standings<'_>, at: Timestamp) -> DayStanding {
        let grants = &self.state.grants;
        for kind in GrantKind::ALL {
            let ids = grants.of(*kind, self.subject);
            let issued =
                ids.partition_point(|id| grants.get(*id).is_some_and(|it| it.granted_at <= at));
            let latest = ids[..issued].iter().rfind(|id| self.is_own(**id));
            if charted(latest.and_then(|id| standings.grant(*id, at))) == DayStanding::Authorized {
                return DayStanding::Authorized;
            }
        }
        charted(self.live_grants(standings, at))
    }

    /// The standings just before and after an event, if they differ.
    fn transition(
        &self,
        standings: &Standings<'_>,
        event: &TimelineEvent<'_>,
    ) -> Option<[DayStanding; 2]> {
        let can_change = match event.kind {
            EventKind::VoteEnds(outcome) => outcome == Outcome::Passed,
            kind => kind != EventKind::ReviewDue,
        };
        if !can_change {
            return None;
        }

        let just_before = Timestamp::from_micros(event.at.as_micros().checked_sub(1)?)?;
        let [before, after] = [just_before, event.at].map(|at| self.standing_at(standings, at));
        (before != after).then_some([before, after])
    }

    /// The group-wide standing after a past event, if the event changed it.
    fn change(&self, event: &TimelineEvent<'_>) -> Option<DayStanding> {
        self.transition(&self.decided, event)
            .map(|[_, after]| after)
    }

    /// The local standing after an event that starts or stops the system. An approval during a freeze does neither.
    fn start_or_stop(&self, event: &TimelineEvent<'_>) -> Option<DayStanding> {
        let [before, after] = self.transition(&self.here, event)?;
        [before, after]
            .contains(&DayStanding::Authorized)
            .then_some(after)
    }

    /// The block or unrecorded stop that keeps the system from running here now.
    fn local_stop(&self) -> Option<Change> {
        let grants = self.live_grants(&self.here, self.state.at);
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

    /// Says where the system has lost its approval, and when it will next start or stop.
    pub fn headline(&self, versions: &Versions<'_>) -> Markup {
        let lost = words::listed(versions.lost_limits(self.state).iter().map(words::limits));
        let next = self.next_for_all(versions);
        html! {
            @if lost.is_some() || next.is_some() {
                p.intro {
                    @if let Some(lost) = &lost { strong { "It is no longer approved " (parts::said(lost)) "." } " " }
                    @if let Some((at, allows)) = next {
                        "Unless someone acts, " @if lost.is_some() { "the rest " } @else { "it " }
                        @if allows { "may run from " } @else { "must stop on " }
                        (parts::utc(at)) "."
                    }
                }
            }
        }
    }

    /// When it starts or stops wherever it runs. With several approvals, the time of a stop depends on what runs.
    fn next_for_all(&self, versions: &Versions<'_>) -> Option<(Timestamp, bool)> {
        // These include the grants of the votes that are going to pass.
        let mut grants = KINDS
            .map(|kind| self.here.grant_ids(kind, self.subject))
            .concat();
        grants.retain(|id| self.is_own(*id));
        let change = self
            .here
            .next_change(&grants, self.state.at.max(self.state.now))?;
        if change.allows {
            return Some((change.at, true));
        }

        let [only] = Vec::from_iter(versions.live())[..] else {
            return None;
        };
        grants.retain(|id| self.state.grants.get(*id).is_none());
        let mut future = grants.iter().filter_map(|id| self.timeline.grant(*id));
        let are_renewals = future.all(|grant| grant.terms.scope == only.grant.terms.scope);
        are_renewals.then_some((change.at, false))
    }

    /// The label for an event that changes the system's standing, such as "Frozen" or "Expired".
    fn verb(&self, event: &TimelineEvent<'_>) -> &'static str {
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

    /// The chart of when the system was allowed or frozen, with its daily use if this installation has recorded any.
    pub(crate) fn figure(
        &self,
        kind: GrantKind,
        uses: Option<&UseCounts>,
        may_be_running: bool,
    ) -> Markup {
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
        let uses = uses.filter(|uses| uses.names.contains_key(&name));
        let uses = uses.map(|uses| (&name, uses));
        figure(self.state, self.names, &changes, uses, may_be_running)
    }

    /// What will happen unless someone acts, the next event first.
    pub fn future(&self, is_shown: impl Fn(&TimelineEvent<'_>) -> bool) -> Markup {
        // An open stop has its own row, and nobody can act on an overtaken vote.
        let is_replaced = |vote: &ProposalState| {
            is_overtaken(self.state, vote) || self.state.open_stop_with(vote.id).is_some()
        };
        let events = Vec::from_iter(
            self.events
                .iter()
                .filter(|event| !event.is_past && is_shown(event) && !is_replaced(event.proposal)),
        );
        html! {
            @if !events.is_empty() {
                div.label { h3 { "Unless someone acts" } }
                div.cards { ol.events #future { @for event in events.iter().take(MOST) { (self.row(event)) } } }
            }
        }
    }

    /// The past events, latest first, below a `figure`.
    pub fn history(&self, figure: &Markup) -> Markup {
        let mut events = Vec::from_iter(self.events.iter().filter(|event| event.is_past));
        // A corrected vote is listed before its correction, even if it closed later or has the same timestamp.
        events.sort_by_cached_key(|event| (self.date(event), event.at == self.date(event)));
        events.reverse();
        html! {
            div.cards {
                (figure)
                @if events.is_empty() { p.soft { "The group has decided nothing about it." } }
                @else { ol.events #history { @for event in events.iter().take(MOST) { (self.row(event)) } } }
                @if events.len() > MOST {
                    p { a href=(links::query("/search", [("q", self.subject.as_str())])) { (events.len() - MOST) " earlier events" } }
                }
            }
        }
    }

    fn date(&self, event: &TimelineEvent<'_>) -> Timestamp {
        match event.kind {
            EventKind::VoteEnds(_) => correction(self.state, self.names, event.proposal)
                .map_or(event.at, |later| later.opened_at),
            _ => event.at,
        }
    }

    fn row(&self, event: &TimelineEvent<'_>) -> Markup {
        let link = LinkStyle::Paths.proposal(event.proposal.id);
        let (icon, word) = match event.kind {
            EventKind::VoteEnds(outcome) => return self.vote(event, outcome, &link),
            EventKind::GrantStarts => (Icon::Clock, "Start"),
            EventKind::GrantExpires | EventKind::FreezeEnds => (Icon::Clock, "End"),
            EventKind::ReviewDue => (Icon::Calendar, "Review"),
        };

        let result = match self.start_or_stop(event) {
            Some(DayStanding::Authorized) if event.is_past => Some("it could run from then"),
            Some(DayStanding::Authorized) => Some("it may run from then"),
            Some(_) if event.is_past => Some("it was no longer allowed"),
            Some(_) => Some("it must stop"),
            None => None,
        };

        html! {
            li {
                span.verb { (icon) (word) }
                div.lede { h4.effect {
                    a.name.whole href=(link) { (escaped(&caption(self.timeline, self.names, event))) }
                    @if let Some(result) = result { " " span.term { (result) } }
                } }
                p.when {
                    (parts::day(event.at))
                    @if event.at > self.timeline.now { small { (calendar_distance(self.timeline.now, event.at)) } }
                }
            }
        }
    }

    fn vote(&self, event: &TimelineEvent<'_>, outcome: Outcome, link: &str) -> Markup {
        let vote = event.proposal;
        let mut shown = Effect::of(self.state, self.names, vote);
        if system_of(&vote.content.action) == Some(self.subject) {
            // The page names the system already.
            shown.label.tag = None;
        }

        let title = words::title_of(self.names, &vote.content);
        let brief = VoteBrief::of(vote);
        let objection = brief
            .objections()
            .map(|comment| comment.reason.as_str())
            .find(|reason| !reason.trim().is_empty());
        // Show only objections to an approval. Its description is long, and is on the proposal's own page.
        let reason = match vote.content.action.grants() {
            Some(_) => objection,
            None => prevailing_reason(self.names, &brief).or(objection),
        };

        let verdict = match outcome {
            _ if event.is_past => words::capitalized(outcome.name()),
            Outcome::Passed => "Passes as it stands".to_owned(),
            Outcome::Rejected => "Is rejected as it stands".to_owned(),
            Outcome::Lapsed => "Lapses as it stands".to_owned(),
            _ => "Comes to nothing as it stands".to_owned(),
        };
        let Count {
            approve,
            reject,
            total,
        } = Count::of(self.state, vote);
        let (approve, ..) = thresholds::shown_count(self.state, vote, approve, total);

        html! {
            li {
                (effect::verb(shown.verb, Outcome::of(vote)))
                div.lede {
                    h4.effect { (effect::name(&shown.label, Some(link))) " " span.term { (effect::term(&shown)) } }
                    p.said { (parts::said(&self.names.proposer(vote.id, vote.content.proposer))) @if effect::needs_title(&shown, &title) { ": " q { (parts::said(&title)) } } }
                    @if let Some(reason) = reason.filter(|reason| !reason.is_empty() && *reason != title) {
                        p.soft {
                            @if Some(reason) == objection { "Objection: " } @else { "Reason: " }
                            q { (parts::prose(&shortened(reason, REASON_CHARS))) }
                        }
                    }
                    @if let Some(displaced) = of_correction(self.state, self.names, vote) { p.soft { (displaced) } }
                }
                p.when {
                    (parts::day(self.date(event)))
                    small { (verdict) ", " (approve) " for" @if reject > 0 { ", " (reject) " against" } }
                }
            }
        }
    }
}
