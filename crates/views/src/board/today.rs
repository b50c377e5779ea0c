//! *Today* on a server: what waits for the reader, and for everyone.

use std::cmp::Reverse;

use maud::{Markup, html};

use super::card::Card;
use super::names::Names;
use super::progress::{can_be_proposed_again, is_outgrown};
use super::register::{NOTICE, Review};
use super::words;
use crate::SettledState;
use crate::forms::ProposalForm;
use crate::pages::{LinkStyle, parts, uses};
use crate::status::{NOTHING_WAITS, StatusItem, StatusSection, StatusView};
use crate::text::{distance, escaped, plural};
use althing::rules::action::FreezeTarget;
use althing::rules::state::{ProposalState, VoteEnd};
use althing::values::time::Seconds;
use althing::{NodeId, ProposalId, ProposalKind, Timestamp};

const LINKS: LinkStyle = LinkStyle::Paths;
/// The rows of one list. A link leads to the rest.
const MOST: usize = 6;

/// The page. `status` is for the reader, if that is a member. Its ended votes are not used, because the page shows
/// only a few of them, and describing a thousand is most of the work.
pub struct Today<'a> {
    pub state: &'a SettledState<'a>,
    pub names: &'a Names<'a>,
    pub status: &'a StatusView,
    /// What only this server knows, such as pending stops.
    pub notices: Markup,
    /// How far a stop has come, counting the approvals that the ledger does not show.
    pub unrecorded: &'a dyn Fn(ProposalId) -> Option<String>,
}

impl Today<'_> {
    pub fn page(&self) -> Markup {
        let ((tasks, waiting), status) = (self.tasks(), self.status);
        let mut open = Vec::from_iter(status.votes.iter().filter(|vote| {
            let proposal = self.state.proposals.get(vote.proposal.proposal_id);
            proposal.is_some_and(|proposal| !is_outgrown(self.state, proposal))
        }));
        open.sort_by_key(|vote| vote.proposal.kind != ProposalKind::EmergencyFreeze);
        let (mut mine, mut others) = (Vec::new(), Vec::new());
        for vote in open {
            let list = if vote.own.as_ref().is_some_and(|own| own.is_awaited) {
                &mut mine
            } else {
                &mut others
            };
            list.push(vote.proposal.proposal_id);
        }
        let ended = self.ended();
        let decided = Vec::from_iter(ended.iter().map(|(proposal, _)| proposal.id));
        let alerts = self.alerts();
        html! {
            (alerts)
            div.columns.today {
                div {
                    @if alerts.0.is_empty() && mine.is_empty() && others.is_empty() && tasks.is_empty() { p.card.calm { (NOTHING_WAITS) } }
                    (self.cards(StatusSection::YOURS, &mine, "/review"))
                    (list("Somebody has to act", &tasks, waiting, "/authorizations?sort=review"))
                    (self.cards(if mine.is_empty() { "Open votes" } else { "Other open votes" }, &others, "/proposals?status=open"))
                    (self.cards("Decided in the last 30 days", &decided, "/proposals"))
                }
                div {
                    p.propose {
                        @if mine.len() > 1 { a href="/review" { "Review all " (mine.len()) } }
                        a href="/propose" { "Propose something" }
                        a.stop href="/stop" { "Stop a system" }
                    }
                    (self.unauthorized())
                    (figures(&ended))
                }
            }
        }
    }

    /// The votes that ended in the last 30 days, the latest first.
    fn ended(&self) -> Vec<(&ProposalState, &VoteEnd)> {
        let proposals = self.state.proposals.iter();
        let ended = proposals.filter_map(|proposal| Some((proposal, proposal.ended.as_ref()?)));
        let mut recent = Vec::from_iter(ended.filter(|(_, end)| self.is_recent(end.at)));
        recent.sort_by_key(|(_, end)| Reverse(end.entry));
        recent
    }

    fn is_recent(&self, at: Timestamp) -> bool {
        self.state.at < at.saturating_add(Seconds::days(30))
    }

    fn card(&self, id: ProposalId) -> Option<Card> {
        let proposal = self.state.proposals.get(id)?;
        let card = Card::of(self.state, self.names, proposal);
        Some(
            card.with_status((self.unrecorded)(id))
                .read_by(self.reader()),
        )
    }

    fn reader(&self) -> Option<NodeId> {
        self.status.node.as_ref().map(|node| node.id)
    }

    fn alerts(&self) -> Markup {
        html! {
            (self.notices)
            @for freeze in &self.status.freezes {
                div.alert {
                    p {
                        a href=(LINKS.proposal(freeze.by)) { strong {
                            @match &freeze.target {
                                FreezeTarget::Everything => "Everything",
                                FreezeTarget::Subject(subject) => (parts::said(&self.names.system(subject.as_str()))),
                            }
                            " is frozen"
                        } }
                        " until " (parts::utc(freeze.until)) " (" (distance(self.state.at, freeze.until)) "). "
                        @if let Some(cause) = self.card(freeze.by).and_then(|card| card.cause()) { span.soft { (parts::prose(&cause)) } }
                    }
                    (button(&ProposalForm::lift(&freeze.target).link(), "Propose to lift"))
                }
            }
            @for found in &self.status.evidence {
                div.alert { p { (escaped(&found.sentence)) } (button(&LINKS.evidence(found.seq), "See the conflict")) }
            }
        }
    }

    fn cards(&self, title: &str, ids: &[ProposalId], rest: &str) -> Markup {
        let rows = ids.iter().take(MOST).filter_map(|id| self.card(*id)).map(|card| {
            let link = LINKS.proposal(card.view.summary.proposal_id);
            card.brief(&html! { @if card.waits_for(self.reader()) { (button(&link, "Review and vote")) } })
        });
        list(title, &Vec::from_iter(rows), ids.len(), rest)
    }

    /// Votes that must be proposed again, grants that end soon, and reviews: the first of them, and their number.
    fn tasks(&self) -> (Vec<Markup>, usize) {
        let (state, now) = (self.state, self.state.at);
        let lost = Vec::from_iter(state.proposals.iter().filter(|proposal| {
            self.is_recent(proposal.deadline)
                && can_be_proposed_again(state, proposal)
                && !self.names.is_cancelled(&proposal.content.action)
        }));
        let mut tasks = Vec::from_iter(lost.iter().take(MOST).map(|proposal| {
            Card::of(state, self.names, proposal)
                .brief(&button(&LINKS.proposal(proposal.id), "Propose again"))
        }));
        let reviews = Review::all(state, now, now.saturating_add(NOTICE));
        let count = lost.len() + self.status.ending.len() + reviews.len();
        for grant in self.status.ending.iter().take(MOST) {
            let (name, end) = (
                self.names.system(grant.terms.subject.as_str()),
                grant.expires_at.unwrap_or(now),
            );
            tasks.push(task(
                (
                    &LINKS.grant(grant.id),
                    &format!("{name} loses its approval"),
                ),
                "Without a renewal, it may not be used after that.",
                &html! { p.when.soon { (distance(now, end)) small { (parts::utc(end)) } } },
                &button(&ProposalForm::renew(grant).link(), "Propose renewal"),
            ));
        }
        for review in reviews.iter().take(MOST) {
            let replaces_it = |action: &althing::Action| {
                action
                    .grants()
                    .is_some_and(|(_, terms)| terms.replaces.contains(&review.grant))
            };
            let is_overdue = review.is_overdue(now);
            let when = match distance(now, review.date) {
                since if is_overdue => since.replace("ago", "overdue"),
                _ if review.date <= now => "today".to_owned(),
                until => until,
            };
            let action = match state
                .proposals
                .open()
                .find(|open| replaces_it(&open.content.action))
            {
                Some(open) => button(&LINKS.proposal(open.id), "Go to the vote"),
                None => button(&format!("/propose?review={}", review.grant), "Review it"),
            };
            tasks.push(task(
                (&LINKS.grant(review.grant), &format!("{} is due for review", self.names.system(review.subject.as_str()))),
                &format!("It stays approved meanwhile. {}", review.item(now).remark),
                &html! { p.when.soon[!is_overdue].late[is_overdue] { (when) small { (words::day(review.date)) } } },
                &action,
            ));
        }
        (tasks, count)
    }

    fn unauthorized(&self) -> Markup {
        let found = &self.status.unauthorized;
        html! {
            @if !found.is_empty() {
                div.card {
                    h3.label { (StatusSection::UNAUTHORIZED) ", last 30 days" }
                    (uses::denied(self.state.at, found))
                    @for item in found.iter().take(MOST).map(StatusItem::from) {
                        p.use { a href=(item.subject.link(LINKS)) { (escaped(&self.names.plain(&item.sentence))) } }
                    }
                    @if found.len() > MOST { p { a href="/authorizations?sort=-used" { (found.len() - MOST) " more" } } }
                    p { small { "From this server's records, not the shared ledger." } }
                }
            }
        }
    }
}

fn figures(ended: &[(&ProposalState, &VoteEnd)]) -> Markup {
    let mut hours = Vec::from_iter(ended.iter().map(|(proposal, end)| {
        (end.at.as_micros()).saturating_sub(proposal.opened_at.as_micros()) / 3_600_000_000 + 1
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

fn task((link, heading): (&str, &str), text: &str, when: &Markup, action: &Markup) -> Markup {
    html! {
        div.lede { div { h4 { a href=(link) { (parts::said(heading)) } } } (when) }
        div.standing { p.soft { (escaped(text)) } (action) }
    }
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
