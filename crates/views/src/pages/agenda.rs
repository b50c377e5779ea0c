//! *Today* on a server: what waits for the reader, and for everyone.

pub(crate) mod exported;
mod refusals;

use std::cmp::Reverse;

use maud::{Markup, html};

use super::board::{interruption, stop, switch_off};
use super::card::Card;
use super::icons::Icon;
use crate::SettledState;
use crate::evidence::EvidenceSummary;
use crate::model::inventory::MAY_BE_RUNNING;
use crate::model::notices::{Notice, RemedyPage, Topic};
use crate::model::refusals::RefusedRequests;
use crate::model::sections::{List, Section, Urgency, lists};
use crate::model::stopped_work::{LedgerOnly, WorkInUse};
use crate::model::switch_off::StoppedUse;
use crate::model::timeline::Timeline;
use crate::pages::{LinkStyle, effect, links, parts, uses};
use crate::status::{NOTHING_WAITS, StatusItem};
use crate::text::{calendar_distance, distance, escaped};
use crate::uses::{UnauthorizedUse, UnjudgedCalls, plural_uses};
use crate::wording::effect::Label;
use crate::wording::endings;
use crate::wording::findings;
use crate::wording::names::Names;
use crate::wording::owners::OWNER_UNTOLD;
use crate::wording::words::{capitalized, shortened};
use althing::internal::format::time_between;
use althing::internal::records::Finding;
use althing::{Grant, NodeId, ProposalId};

const LINKS: LinkStyle = LinkStyle::Paths;
/// The maximum number of rows in a list. A link leads to the rest.
const MOST: usize = 6;
/// The maximum number of alarms that are shown in full.
const ALARMS: usize = 20;

pub struct Today<'a> {
    pub state: &'a SettledState<'a>,
    pub names: &'a Names<'a>,
    /// The member that the reader votes as.
    pub reader: Option<NodeId>,
    pub timeline: &'a Timeline<'a>,
    /// The notices that the agenda lists for the reader.
    pub notices: &'a [&'a Notice],
    pub conflicts: &'a [EvidenceSummary],
    pub unauthorized: &'a [UnauthorizedUse],
    pub unjudged: &'a [UnjudgedCalls],
    /// The findings about calls around a stop that the agenda lists.
    pub around_stops: &'a [&'a Finding],
    pub refused: &'a [RefusedRequests],
    pub needs_attention: bool,
    /// Alerts that only this server knows about, such as pending stops.
    pub local: Markup,
    /// The stopped uses that somebody has to switch off.
    pub not_switched_off: &'a [StoppedUse],
    /// Whether the reader may record that a use is off.
    pub may_record: bool,
    /// One row for each thing that a secretary has prepared.
    pub drafts: Vec<Markup>,
    /// Describes a stop's progress, including approvals that the ledger does not show.
    pub unrecorded: &'a dyn Fn(ProposalId) -> Option<String>,
    pub work: &'a dyn WorkInUse,
}

impl Today<'_> {
    /// The page, with its own title.
    pub fn page(&self) -> Markup {
        let notices = self.notices.iter().map(|it| (it.section(self.reader), *it));
        let lists = lists(notices);
        let mut alarms = Vec::new();
        let mut tasks = Vec::new();
        let mut own_votes = Vec::new();
        let mut other_votes = Vec::new();
        let mut information = Vec::new();
        for list in &lists {
            match list.section {
                Section::Attention | Section::Alarms(_) => alarms.extend(&list.items),
                Section::OpenVotes => other_votes.push(self.votes(list)),
                Section::Disputed | Section::YourVotes | Section::ProposeAgain => {
                    own_votes.push(self.votes(list))
                }
                Section::LeftByLift | Section::Outvoted => information.push(self.votes(list)),
                Section::OtherVersions => information.push(self.other_versions(list)),
                _ => tasks.extend(&list.items),
            }
        }

        let beside_title = html! {
            span.soft { (parts::day(self.state.at)) }
            p.propose {
                a.button.stop href="/stop" { (Icon::Stop) "Stop a system" }
                a.button href="/propose" { (Icon::Plus) "Propose something" }
            }
        };
        let waiting =
            html! { (parts::join(own_votes)) (self.to_prepare(&tasks)) (parts::join(other_votes)) };

        html! {
            (parts::title("Today", &beside_title))
            (self.local)
            (self.alerts(&alarms))

            div.columns.today {
                div {
                    @if waiting.0.is_empty() {
                        h3.label { "Waiting" }
                        p.card { @if self.needs_attention { "Nothing is waiting for a vote." } @else { (NOTHING_WAITS) } }
                    }
                    (waiting)
                    (parts::join(information))
                }
                aside aria-label="The last 30 days" {
                    (self.unauthorized())
                    (self.around_stops())
                    (self.unjudged())
                    (refusals::list(self.names, self.refused))
                    (self.decided())
                    p.foot {
                        a.link href="/calendar.ics" { "Calendar" }
                        a.link href="/feed.atom" { "Feed" }
                        a.link href="/verify" { "Verify the history" }
                    }
                }
            }
        }
    }

    fn card(&self, id: ProposalId) -> Option<Card> {
        let proposal = self.state.proposals.get(id)?;
        let card = Card::of(self.state, self.names, proposal, self.work);
        Some(card.with_status((self.unrecorded)(id)).read_by(self.reader))
    }

    fn alerts(&self, alarms: &[&Notice]) -> Markup {
        let stops = self.not_switched_off;
        let running = links::query("/authorizations", [("status", MAY_BE_RUNNING)]);

        parts::alerts(&html! {
            @for stop in stops.iter().take(MOST) { (self.not_switched_off(stop)) }
            @if stops.len() > MOST { p { a href=(running) { (stops.len() - MOST) " more may still be running" } } }
            @for notice in alarms.iter().take(ALARMS) { (alarm_row(self.state, self.names, notice)) }
            @if alarms.len() > ALARMS { p { a href="/authorizations" { (alarms.len() - ALARMS) " more" } } }
            @for found in self.conflicts {
                (parts::alert(&html! { p { (escaped(&found.sentence)) } }, &button(&LINKS.evidence(found.seq), "See both signatures")))
            }
        })
    }

    fn not_switched_off(&self, stop: &StoppedUse) -> Markup {
        let stopped = &stop.stopped;
        let label = Label::of_use(
            self.names,
            stop.kind(),
            stopped.subject.as_str(),
            &stopped.facts.name,
        );

        let text = html! {
            p { (effect::name(&label, None)) " " strong { (MAY_BE_RUNNING) } }
            small {
                (endings::label(stop.cause)) " on " (parts::day(stop.decided_at)) ". "
                @match stopped.facts.owner.as_str() {
                    "" => "No owner is on record. Ask those who run it to switch it off.",
                    owner => { "Ask its owner, " (escaped(&shortened(owner, 120))) ", to switch it off." },
                }
                @if stop.is_owner_untold { (OWNER_UNTOLD) }
            }
        };

        let words = if self.may_record {
            "Record that it is off"
        } else {
            "Open"
        };
        parts::alert(&text, &button(&switch_off::link(stop), words))
    }

    fn votes(&self, list: &List<&Notice>) -> Markup {
        let count = list.items.len();
        let has_review = list.section == Section::YourVotes && count > 1;
        let review_all = html! { @if has_review { a.link href="/review" { "Review all" } } };
        let rest = match list.section {
            Section::ProposeAgain => "/proposals",
            _ => "/proposals?status=open",
        };

        html! {
            (heading(list.heading, count, &review_all))
            div.cards {
                @for notice in list.items.iter().take(MOST) {
                    @if let Some(card) = self.card(notice.proposal_id) { (card.row(&remedies(&notice.remedies))) }
                }
            }
            (more(count, rest))
        }
    }

    /// This server may not be where the other versions run, so they are folded away, but not left out.
    fn other_versions(&self, list: &List<&Notice>) -> Markup {
        let summary = match list.items.len() {
            1 => "The approval of another version has expired, or will soon".to_owned(),
            count => format!("{count} approvals of other versions have expired, or will soon"),
        };
        html! {
            details.more #other-versions {
                summary { (summary) }
                p.soft { "Renew one only if it still runs somewhere." }
                ul.cards { @for notice in list.items.iter().take(MOST) { (self.task(notice)) } }
                (more(list.items.len(), "/authorizations"))
            }
        }
    }

    /// Drafts, approvals that end or start, and reviews.
    fn to_prepare(&self, tasks: &[&Notice]) -> Markup {
        let count = self.drafts.len() + tasks.len();
        html! {
            @if count > 0 {
                (heading("To prepare", count, &html! {}))
                ul.cards {
                    @for draft in &self.drafts { (draft) }
                    @for notice in tasks.iter().take(MOST) { (self.task(notice)) }
                }
                (more(tasks.len(), "/authorizations?sort=review"))
            }
        }
    }

    /// An approval that ends or has ended: its system, its label and one short line.
    fn ending(&self, notice: &Notice, grant: &Grant) -> Markup {
        let label = self.names.label(&grant.terms);
        let is_over = notice.topic == Topic::Expired;
        let when = calendar_distance(self.state.at, notice.at);
        html! {
            li.row {
                @if is_over { span.symbol.open { (Icon::Clock) } } @else { span.symbol { (Icon::Calendar) } }
                div {
                    p {
                        a.name href=(notice.link()) { (parts::said(&self.names.grant(notice.proposal_id))) }
                        @if !label.is_empty() { " " (effect::label(&label)) }
                    }
                    small {
                        @if is_over { "Expired " (when) ", and may not run until it is renewed." }
                        @else {
                            "Expires " (when) ", on " (parts::day(notice.at)) "."
                            @if notice.section(self.reader) != Section::OtherVersions { " " (escaped(&notice.detail)) }
                        }
                    }
                }
                (remedies(&notice.remedies))
            }
        }
    }

    fn task(&self, notice: &Notice) -> Markup {
        if matches!(notice.topic, Topic::Expiring | Topic::Expired)
            && let Some(grant) = self.state.grants.get(notice.proposal_id)
        {
            return self.ending(notice, grant);
        }
        let now = self.state.at;
        let is_review = notice.topic == Topic::ReviewDue;
        let is_late = notice.is_overdue;
        let when = match calendar_distance(now, notice.at) {
            _ if is_review && is_late => format!("{} overdue", time_between(now, notice.at)),
            _ if is_review && notice.at <= now => "today".to_owned(),
            distance => distance,
        };
        html! {
            li.row {
                @if is_late { span.symbol.open { (Icon::Clock) } } @else { span.symbol { (Icon::Calendar) } }
                div {
                    p { a.name href=(notice.link()) { (parts::said(&notice.headline)) } }
                    small {
                        (capitalized(&when)) ": " @if is_review { (parts::day(notice.at)) } @else { (parts::utc(notice.at)) }
                        ". " (escaped(&notice.detail))
                    }
                }
                (remedies(&notice.remedies))
            }
        }
    }

    fn decided(&self) -> Markup {
        let recent = self.timeline.recent_decisions().take(MOST);
        let mut cards = Vec::from_iter(recent.filter_map(|event| self.card(event.proposal.id)));
        cards.sort_by_key(|card| Reverse(card.view.summary.ended_at));
        html! {
            div.label { h3 { "Decided" } a.link href="/proposals" { "All decisions" } }
            @if cards.is_empty() { p.card.soft { "Nothing in the last 30 days." } }
            @else { ul.cards.recent { @for card in &cards { (card.recent()) } } }
        }
    }

    fn around_stops(&self) -> Markup {
        html! {
            @if !self.around_stops.is_empty() {
                h3.label { (Section::AroundStops.heading()) ", last 30 days" }
                ul.cards {
                    @for finding in self.around_stops.iter().take(MOST) {
                        li { (escaped(&findings::sentence(finding, &|name| self.names.system(name)))) }
                    }
                }
                (more(self.around_stops.len(), uses::TABLE))
            }
        }
    }

    fn unjudged(&self) -> Markup {
        html! {
            @if !self.unjudged.is_empty() {
                h3.label { "Could not be judged, last 30 days" }
                ul.cards {
                    @for found in self.unjudged.iter().take(MOST) {
                        li { (parts::said(&self.names.system(&found.name))) ": " (plural_uses(found.kind, found.calls)) }
                    }
                }
                (more(self.unjudged.len(), uses::TABLE))
            }
        }
    }

    fn unauthorized(&self) -> Markup {
        let found = self.unauthorized;
        let total: u64 = found.iter().map(|one| one.uses).sum();
        html! {
            @if !found.is_empty() {
                h3.label { "Used without approval" }
                div.cards {
                    div {
                        p { span.figure { (total) } " " span.soft { "in the last 30 days, on this server" } }
                        (uses::denied(self.state.at, found))
                    }
                    @for item in found.iter().take(MOST).map(StatusItem::from) {
                        p { a.whole href=(item.subject.link(LINKS)) { (escaped(&item.sentence)) } }
                    }
                }
                (more(found.len(), "/authorizations?sort=-used"))
            }
        }
    }
}

/// A freeze, its end, or a failed review, with the reason that members gave and what to do about it.
pub fn alarm(state: &SettledState<'_>, names: &Names<'_>, notice: &Notice) -> Markup {
    parts::alerts(&alarm_row(state, names, notice))
}

fn alarm_row(state: &SettledState<'_>, names: &Names<'_>, notice: &Notice) -> Markup {
    if let Some(open) = &notice.stop {
        let text = stop::summary(state, names, open, Some(&notice.link()));
        return parts::alert(&text, &remedies(&notice.remedies));
    }
    let card = state
        .proposals
        .get(notice.proposal_id)
        .map(|proposal| Card::of(state, names, proposal, &LedgerOnly));
    let reason = card.and_then(|card| match notice.topic {
        Topic::ReviewFailed | Topic::Returning => card.objection(),
        Topic::RevocationUnopposed => None,
        _ => card
            .cause()
            .map(|cause| format!("Reason for the freeze: {cause}")),
    });
    let when = html! { (parts::utc(notice.at)) " (" (distance(state.at, notice.at)) ")" };

    let text = html! {
        div data-topic=(notice.topic.name()) {
            p {
                a.name href=(notice.link()) { strong { (parts::said(&notice.headline)) } }
                @match notice.topic {
                    Topic::Frozen | Topic::FreezeEnding => { " until " (when) },
                    Topic::FreezeEnded => { " since " (when) },
                    _ => {},
                }
            }
            small { (escaped(&notice.detail)) @if let Some(reason) = reason { " " (parts::prose(&reason)) } }
        }
    };
    parts::alert(&text, &remedies(&notice.remedies))
}

/// An alert that only this server knows about, such as a ballot that the host left out.
pub enum LocalAlert {
    /// Work that is down or about to stop.
    Interruption(Box<Notice>),
    Other(String, Urgency),
}

/// Each alert comes with what an operator needs to know, such as machines and commands. That is folded away.
pub fn local_alerts(
    names: &Names<'_>,
    alerts: impl ExactSizeIterator<Item = (LocalAlert, Option<String>)>,
) -> Markup {
    let more = alerts.len().saturating_sub(ALARMS);
    html! {
        @for (alert, details) in alerts.take(ALARMS) {
            @let details = html! {
                @if let Some(details) = details { details.operator { summary { "For the operator" } p { (escaped(&details)) } } }
            };
            @match alert {
                LocalAlert::Interruption(notice) => (parts::alerts(&interruption::row(names, &notice, &details))),
                LocalAlert::Other(sentence, urgency) => {
                    @let tone = if urgency == Urgency::Alarm { "bad" } else { "open" };
                    div class={ "notice local " (tone) } { p { (escaped(&sentence)) } (details) }
                }
            }
        }
        @if more > 0 { p { "And " (more) " more." } }
    }
}

fn remedies(all: &[RemedyPage]) -> Markup {
    html! {
        @if !all.is_empty() {
            div.remedies { @for remedy in all { (button(&remedy.link, remedy.label)) } }
        }
    }
}

fn button(link: &str, label: &str) -> Markup {
    html! { a.button href=(link) { (label) } }
}

fn heading(title: &str, count: usize, link: &Markup) -> Markup {
    html! { div.label { h3 { (title) } " " span.count { (count) } (link) } }
}

/// The "3 more" link below a list that has `all` rows in total. Empty if every row is shown.
fn more(all: usize, link: &str) -> Markup {
    html! { @if all > MOST { p.foot { a.link href=(link) { (all - MOST) " more" } } } }
}
