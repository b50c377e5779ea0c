//! *Today* on a server: what waits for the reader, and for everyone.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::card::Card;
use crate::SettledState;
use crate::evidence::EvidenceSummary;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::{Event, Timeline};
use crate::pages::{LinkStyle, parts, uses};
use crate::status::{NOTHING_WAITS, StatusItem, StatusSection};
use crate::text::{distance, escaped, plural, time_between};
use crate::uses::{UnauthorizedUse, UnjudgedCalls, plural_uses};
use crate::wording::names::Names;
use crate::wording::words;
use althing::plan::outgrown::is_outgrown;
use althing::{NodeId, ProposalId};

const LINKS: LinkStyle = LinkStyle::Paths;
/// The rows of one list. A link leads to the rest.
const MOST: usize = 6;
/// The alarms that are shown in full.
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
    pub needs_attention: bool,
    /// What only this server knows, such as pending stops.
    pub local: Markup,
    /// What a secretary has prepared.
    pub drafts: Markup,
    /// How far a stop has come, counting the approvals that the ledger does not show.
    pub unrecorded: &'a dyn Fn(ProposalId) -> Option<String>,
}

/// The open votes, each in one list.
#[derive(Default)]
struct OpenVotes {
    /// Approved by the reader, and rejected by a colleague.
    disputed: Vec<ProposalId>,
    awaiting_reader: Vec<ProposalId>,
    others: Vec<ProposalId>,
}

impl Today<'_> {
    pub fn page(&self) -> Markup {
        let votes = self.open_votes(self.notices);
        let recent = Vec::from_iter(self.timeline.recent_decisions());
        let decided = Vec::from_iter(recent.iter().map(|event| event.proposal.id));
        let others = if votes.awaiting_reader.is_empty() {
            "Open votes"
        } else {
            "Other open votes"
        };
        let alerts = self.alerts(self.notices);
        let waiting = html! {
            (self.cards("A colleague objects to what you approved", &votes.disputed, "/proposals?status=open"))
            (self.cards(StatusSection::YOURS, &votes.awaiting_reader, "/review"))
            (self.drafts)
            (self.tasks(self.notices))
            (self.cards(others, &votes.others, "/proposals?status=open"))
        };
        html! {
            (alerts)
            div.columns.today {
                div {
                    @if !self.needs_attention && self.drafts.0.is_empty() { p.card.calm { (NOTHING_WAITS) } }
                    (waiting)
                    (self.cards("Decided in the last 30 days", &decided, "/proposals"))
                }
                div {
                    p.propose {
                        @if votes.awaiting_reader.len() > 1 { a href="/review" { "Review all " (votes.awaiting_reader.len()) } }
                        a href="/propose" { "Propose something" }
                        a.stop href="/stop" { "Stop a system" }
                    }
                    (self.unauthorized())
                    (self.unjudged())
                    (figures(&recent))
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
            } else if self
                .state
                .proposals
                .get(id)
                .is_some_and(|vote| !is_outgrown(self.state, vote))
            {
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

    fn alerts(&self, notices: &[Notice]) -> Markup {
        let alarms = Vec::from_iter(notices.iter().filter(|notice| notice.topic.is_alarm()));

        html! {
            (self.local)
            @for notice in alarms.iter().take(ALARMS) { (alarm(self.state, self.names, notice)) }
            @if alarms.len() > ALARMS { p { a href="/authorizations?sort=status" { (alarms.len() - ALARMS) " more" } } }
            @for found in self.conflicts {
                div.alert { p { (escaped(&found.sentence)) } (button(&LINKS.evidence(found.seq), "See the conflict")) }
            }
        }
    }

    fn cards(&self, title: &str, ids: &[ProposalId], rest: &str) -> Markup {
        let rows = ids.iter().take(MOST).filter_map(|id| self.card(*id)).map(|card| {
            let link = LINKS.proposal(card.view.summary.proposal_id);
            card.brief(&html! { @if card.waits_for(self.reader) { (button(&link, "Review and vote")) } })
        });
        list(title, &Vec::from_iter(rows), ids.len(), rest)
    }

    /// Votes that must be proposed again, grants that end or start, and reviews.
    fn tasks(&self, notices: &[Notice]) -> Markup {
        let is_task = |notice: &&Notice| match notice.topic {
            Topic::ProposeAgain => {
                let proposal = self.state.proposals.get(notice.proposal_id);
                proposal.is_some_and(|proposal| !self.names.is_cancelled(&proposal.content.action))
            }
            Topic::RevocationLapsed
            | Topic::Expired
            | Topic::Expiring
            | Topic::ReviewDue
            | Topic::Starting => true,
            _ => false,
        };
        let tasks = Vec::from_iter(notices.iter().filter(is_task));
        let rows = Vec::from_iter(
            tasks
                .iter()
                .take(MOST)
                .filter_map(|notice| self.task(notice)),
        );
        list(
            "Somebody has to act",
            &rows,
            tasks.len(),
            "/authorizations?sort=review",
        )
    }

    fn task(&self, notice: &Notice) -> Option<Markup> {
        if notice.topic == Topic::ProposeAgain {
            return Some(self.card(notice.proposal_id)?.brief(&remedies(notice)));
        }
        let now = self.state.at;
        let is_review = notice.topic == Topic::ReviewDue;
        let is_late = notice.label == "overdue" || notice.topic == Topic::Expired;
        let when = match distance(now, notice.at) {
            _ if is_review && is_late => format!("{} overdue", time_between(now, notice.at)),
            _ if is_review && notice.at <= now => "today".to_owned(),
            distance => distance,
        };
        Some(html! {
            div.lede {
                div { h4 { a href=(notice.link()) { (parts::said(&notice.headline)) } } }
                p.when.soon[!is_late].late[is_late] {
                    (when) small { @if is_review { (words::day(notice.at)) } @else { (parts::utc(notice.at)) } }
                }
            }
            div.standing { p.soft { (escaped(&notice.detail)) } (remedies(notice)) }
        })
    }

    fn unjudged(&self) -> Markup {
        html! {
            @if !self.unjudged.is_empty() {
                div.card {
                    h3.label { "Could not be judged, last 30 days" }
                    @for found in self.unjudged.iter().take(MOST) {
                        p { (parts::said(&self.names.system(&found.name))) ": " (plural_uses(found.kind, found.calls)) }
                    }
                    @if self.unjudged.len() > MOST { p { a href=(uses::TABLE) { (self.unjudged.len() - MOST) " more" } } }
                }
            }
        }
    }

    fn unauthorized(&self) -> Markup {
        let found = self.unauthorized;
        html! {
            @if !found.is_empty() {
                div.card {
                    h3.label { (StatusSection::UNAUTHORIZED) ", last 30 days" }
                    (uses::denied(self.state.at, found))
                    @for item in found.iter().take(MOST).map(StatusItem::from) {
                        p.use { a href=(item.subject.link(LINKS)) { (escaped(&item.sentence)) } }
                    }
                    @if found.len() > MOST { p { a href="/authorizations?sort=-used" { (found.len() - MOST) " more" } } }
                    p { small { "From this server's records, not the shared ledger." } }
                }
            }
        }
    }
}

/// A freeze, its end, or a failed review, with the reason that members gave and what to do about it.
pub fn alarm(state: &SettledState<'_>, names: &Names<'_>, notice: &Notice) -> Markup {
    let card = state
        .proposals
        .get(notice.proposal_id)
        .map(|proposal| Card::of(state, names, proposal));
    let reason = card.and_then(|card| match notice.topic {
        Topic::ReviewFailed | Topic::Returning => card.objection(),
        _ => card
            .cause()
            .map(|cause| format!("Reason for the freeze: {cause}")),
    });
    let when = html! { (parts::utc(notice.at)) " (" (distance(state.at, notice.at)) ")" };
    html! {
        div.alert data-topic=(notice.topic.name()) {
            p {
                a href=(notice.link()) { strong { (parts::said(&notice.headline)) } }
                @match notice.topic {
                    Topic::Frozen | Topic::FreezeEnding => { " until " (when) },
                    Topic::FreezeEnded => { " since " (when) },
                    _ => {},
                }
                ". " (escaped(&notice.detail)) " "
                @if let Some(reason) = reason { span.soft { (parts::prose(&reason)) } }
            }
            (remedies(notice))
        }
    }
}

/// What only this server knows, such as a ballot that the host has left out. Each has a label and a sentence.
pub fn local_alerts(alerts: impl ExactSizeIterator<Item = (&'static str, String)>) -> Markup {
    let more = alerts.len().saturating_sub(ALARMS);
    html! {
        @for (label, sentence) in alerts.take(ALARMS) { p.notice.open.local { strong { (label) } " " (escaped(&sentence)) } }
        @if more > 0 { p { "And " (more) " more." } }
    }
}

fn remedies(notice: &Notice) -> Markup {
    html! { div.remedies { @for remedy in &notice.remedies { (button(&remedy.link, remedy.label)) } } }
}

fn figures(ended: &[&Event<'_>]) -> Markup {
    let mut hours = Vec::from_iter(ended.iter().map(|event| {
        (event.at.as_micros()).saturating_sub(event.proposal.opened_at.as_micros()) / 3_600_000_000
            + 1
    }));
    hours.sort_unstable();
    html! {
        div.card {
            h3.label { "Decisions" }
            p.spread { span.soft { "In the last 30 days" } strong { (hours.len()) } }
            @if let Some(median) = hours.get(hours.len().saturating_sub(1) / 2) {
                p.spread { span.soft { "Half took less than" } strong { (plural(usize::try_from(*median).unwrap_or(usize::MAX), "hour")) } }
            }
            p.spread { span.soft { "Follow them" } span { a href="/calendar.ics" { "Calendar" } " · " a href="/feed.atom" { "Feed" } } }
        }
        p { small { a href="/verify" { "Verify the ledger in this browser" } } }
    }
}

fn button(link: &str, label: &str) -> Markup {
    html! { a.button href=(link) { (label) } }
}

fn list(title: &str, rows: &[Markup], all: usize, rest: &str) -> Markup {
    html! {
        @if all > 0 {
            h3.label { (title) " — " (all) }
            div.cards { @for row in rows.iter().take(MOST) { article { (row) } } }
            @if all > MOST { p { a href=(rest) { (all - MOST) " more" } } }
        }
    }
}
