//! *Today* on a server: what waits for the reader, and for everyone.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use maud::{Markup, html};

use super::board::switch_off;
use super::card::Card;
use super::icons::Icon;
use crate::SettledState;
use crate::evidence::EvidenceSummary;
use crate::model::inventory::MAY_BE_RUNNING;
use crate::model::notices::{Notice, SPARE, Topic};
use crate::model::refusals::Refusal;
use crate::model::switch_off::StoppedUse;
use crate::model::timeline::Timeline;
use crate::pages::{LinkStyle, effect, links, parts, uses};
use crate::status::{NOTHING_WAITS, StatusItem, StatusSection};
use crate::text::{calendar_distance, distance, escaped, time_between};
use crate::uses::{UnauthorizedUse, UnjudgedCalls, plural_uses};
use crate::wording::effect::Label;
use crate::wording::endings;
use crate::wording::names::Names;
use crate::wording::owners::OWNER_UNTOLD;
use crate::wording::words::{capitalized, shortened};
use althing::{NodeId, ProposalId};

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
    pub notices: &'a [Notice],
    pub conflicts: &'a [EvidenceSummary],
    pub unauthorized: &'a [UnauthorizedUse],
    pub unjudged: &'a [UnjudgedCalls],
    pub refused: &'a [Refusal],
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
}

/// The open votes, grouped by the list that shows them.
#[derive(Default)]
struct OpenVotes {
    /// Approved by the reader, and rejected by a colleague.
    disputed: Vec<ProposalId>,
    awaiting_reader: Vec<ProposalId>,
    others: Vec<ProposalId>,
}

impl Today<'_> {
    /// The page, with its own title.
    pub fn page(&self) -> Markup {
        let votes = self.open_votes(self.notices);
        let others = if votes.awaiting_reader.is_empty() {
            "Open votes"
        } else {
            "Other open votes"
        };
        let review_all = html! { @if votes.awaiting_reader.len() > 1 { a.link href="/review" { "Review all" } } };
        let beside_title = html! {
            span.soft { (parts::day(self.state.at)) }
            p.propose {
                a.button.stop href="/stop" { (Icon::Stop) "Stop a system" }
                a.button href="/propose" { (Icon::Plus) "Propose something" }
            }
        };
        let waiting = html! {
            (self.votes("A colleague objects to what you approved", &votes.disputed, &html! {}))
            (self.votes(StatusSection::YOURS, &votes.awaiting_reader, &review_all))
            (self.to_propose_again())
            (self.to_prepare())
            (self.votes(others, &votes.others, &html! {}))
        };

        html! {
            (parts::title("Today", &beside_title))
            (self.local)
            (self.alerts())

            div.columns.today {
                div {
                    @if waiting.0.is_empty() {
                        h3.label { "Waiting" }
                        p.card { @if self.needs_attention { "Nothing is waiting for a vote." } @else { (NOTHING_WAITS) } }
                    }
                    (waiting)
                    (self.spare())
                }
                aside aria-label="The last 30 days" {
                    (self.unauthorized())
                    (self.unjudged())
                    (super::today::refused(self.state, self.refused))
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

    fn open_votes(&self, notices: &[Notice]) -> OpenVotes {
        let is_for_reader =
            |notice: &Notice| self.reader.is_some_and(|member| notice.concerns(member));
        let objections = notices
            .iter()
            .filter(|notice| notice.topic == Topic::Objection && is_for_reader(notice));
        let disputed = BTreeSet::from_iter(objections.map(|notice| notice.proposal_id));

        let mut votes = OpenVotes::default();
        for notice in notices.iter().filter(|notice| notice.topic == Topic::Vote) {
            let id = notice.proposal_id;
            if disputed.contains(&id) {
                votes.disputed.push(id);
            } else if is_for_reader(notice) {
                votes.awaiting_reader.push(id);
            } else {
                votes.others.push(id);
            }
        }

        votes
    }

    fn card(&self, id: ProposalId) -> Option<Card> {
        let proposal = self.state.proposals.get(id)?;
        let card = Card::of(self.state, self.names, proposal);
        Some(card.with_status((self.unrecorded)(id)).read_by(self.reader))
    }

    fn alerts(&self) -> Markup {
        let stops = Vec::from_iter(
            self.not_switched_off
                .iter()
                .filter(|stop| stop.needs_attention()),
        );
        let alarms = Vec::from_iter(self.notices.iter().filter(|notice| notice.topic.is_alarm()));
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

    fn votes(&self, title: &str, ids: &[ProposalId], link: &Markup) -> Markup {
        let cards = ids.iter().take(MOST).filter_map(|id| self.card(*id));
        html! {
            @if !ids.is_empty() {
                (heading(title, ids.len(), link))
                div.cards { @for card in cards { (card.row(&html! {})) } }
                (more(ids.len(), "/proposals?status=open"))
            }
        }
    }

    /// Votes that can no longer pass, although nobody has rejected them.
    fn to_propose_again(&self) -> Markup {
        let notices = Vec::from_iter(self.notices.iter().filter(|notice| {
            let proposal = self.state.proposals.get(notice.proposal_id);
            notice.topic == Topic::ProposeAgain
                && proposal
                    .is_some_and(|proposal| !self.names.is_cancelled(&proposal.content.action))
        }));
        html! {
            @if !notices.is_empty() {
                (heading(Topic::ProposeAgain.heading(), notices.len(), &html! {}))
                div.cards {
                    @for notice in notices.iter().take(MOST) {
                        @if let Some(card) = self.card(notice.proposal_id) { (card.row(&remedies(notice))) }
                    }
                }
                (more(notices.len(), "/proposals"))
            }
        }
    }

    /// Drafts, approvals that end or start, and reviews.
    fn to_prepare(&self) -> Markup {
        let is_task = |notice: &&Notice| {
            let is_task = notice.topic.is_about_grant() || notice.topic == Topic::RevocationLapsed;
            is_task && !notice.is_spare && !notice.is_early
        };
        let tasks = Vec::from_iter(self.notices.iter().filter(is_task));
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

    fn spare(&self) -> Markup {
        let spare = Vec::from_iter(self.notices.iter().filter(|it| it.is_spare && !it.is_early));
        html! {
            @if !spare.is_empty() {
                (heading(SPARE, spare.len(), &html! {}))
                ul.cards { @for notice in spare.iter().take(MOST) { (self.task(notice)) } }
                (more(spare.len(), "/authorizations"))
            }
        }
    }

    fn task(&self, notice: &Notice) -> Markup {
        let now = self.state.at;
        let is_review = notice.topic == Topic::ReviewDue;
        let is_late = notice.is_overdue || notice.topic == Topic::Expired;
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
                (remedies(notice))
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
    let card = state
        .proposals
        .get(notice.proposal_id)
        .map(|proposal| Card::of(state, names, proposal));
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
    parts::alert(&text, &remedies(notice))
}

/// Alerts that only this server knows about, such as a ballot that the host left out. Each is a label and a sentence.
pub fn local_alerts(alerts: impl ExactSizeIterator<Item = (&'static str, String)>) -> Markup {
    let more = alerts.len().saturating_sub(ALARMS);
    html! {
        @for (label, sentence) in alerts.take(ALARMS) { p.notice.open.local { strong { (label) } " " (escaped(&sentence)) } }
        @if more > 0 { p { "And " (more) " more." } }
    }
}

fn remedies(notice: &Notice) -> Markup {
    html! {
        @if !notice.remedies.is_empty() {
            div.remedies { @for remedy in &notice.remedies { (button(&remedy.link, remedy.label)) } }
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
