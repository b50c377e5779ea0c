//! Builds the subject and text of a message from the news that one recipient has not received yet.

use std::collections::BTreeSet;

use crate::PublicUrl;
use crate::board::drafts::Draft;
use crate::pages::drafts;
use althing::{NodeId, ProposalKind};
use althing_app::status::{Alert, Status};
use althing_views::SettledState;
use althing_views::model::notices::{NEWS, Notice, SPARE, Topic, known, unsent};
use althing_views::model::switch_off::{Ending, StoppedUse};
use althing_views::pages::LinkStyle;
use althing_views::pages::board::switch_off;
use althing_views::pages::card::Card;
use althing_views::status::StatusSection;
use althing_views::text::{escaped, escaped_lines};
use althing_views::wording::mail_subjects;
use althing_views::wording::names::Names;
use althing_views::wording::owners::{self, OwnerNews};
use althing_views::wording::words::{capitalized, day, moment, shortened};
use althing_views::{feeds, layout};

/// The maximum number of items under one heading. The rest are on the *Today* page.
const MOST: usize = 20;
/// The maximum number of headlines in a subject line, and the maximum length of each.
const IN_SUBJECT: usize = 3;
const HEADLINE_CHARS: usize = 120;

/// All current news, before it is filtered for a recipient.
pub(super) struct News<'a> {
    pub(super) state: &'a SettledState<'a>,
    pub(super) names: &'a Names<'a>,
    pub(super) url: &'a PublicUrl,
    pub(super) notices: Vec<Notice>,
    /// Conflicting signatures and unauthorized use.
    pub(super) findings: Vec<StatusSection>,
    pub(super) drafts: Vec<Draft>,
    pub(super) unenforced: Vec<StoppedUse>,
    pub(super) status: &'a Status<'a>,
}

#[derive(Clone, Copy)]
pub(super) struct Recipient {
    /// The member whose vote is "your vote".
    pub(super) member: Option<NodeId>,
    /// Whether the recipient follows the whole group, rather than only what concerns the member.
    pub(super) gets_everything: bool,
    pub(super) gets_drafts: bool,
    /// Whether the recipient looks after the server.
    pub(super) gets_alerts: bool,
}

/// An item's priority, which determines its position in a letter and how the subject line mentions it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rank {
    Urgent,
    Ordinary,
    Review,
}

impl Rank {
    const fn of(is_urgent: bool, is_review_due: bool) -> Self {
        match (is_urgent, is_review_due) {
            (true, _) => Self::Urgent,
            (_, true) => Self::Review,
            _ => Self::Ordinary,
        }
    }
}

#[derive(Default)]
pub(super) struct Letter {
    /// The keys of all items that the recipient will have received once this letter is sent.
    pub(super) keys: BTreeSet<String>,
    /// The keys of the items that the recipient has already received.
    sent: BTreeSet<String>,
    pub(super) is_for_owner: bool,
    sections: Vec<(&'static str, Vec<(Rank, String)>)>,
    /// Each item's system and news, except for reviews.
    headlines: Vec<String>,
    /// The headlines of reviews. After an import, many fall due on one day, so the subject line only counts them.
    reviews: Vec<String>,
    /// The urgent headlines. If there are any, the subject line shows only these.
    alarms: Vec<String>,
}

fn summary(headlines: &[String]) -> String {
    let mut seen = BTreeSet::new();
    let distinct = Vec::from_iter(headlines.iter().filter(|line| seen.insert(*line)));
    let named = distinct.iter().take(IN_SUBJECT);
    let mut parts = Vec::from_iter(named.map(|line| shortened(line, HEADLINE_CHARS)));
    if distinct.len() > IN_SUBJECT {
        parts.push(format!("and {} more", distinct.len() - IN_SUBJECT));
    }
    parts.join("; ")
}

impl Letter {
    pub(super) fn to_owner() -> Self {
        Self {
            is_for_owner: true,
            ..Self::default()
        }
    }

    /// Adds the news about one use that its owner has not received yet. Returns the keys of all current news about that
    /// use.
    pub(super) fn add_use(
        &mut self,
        contact: &str,
        news: Vec<OwnerNews>,
        sent: &BTreeSet<String>,
    ) -> BTreeSet<String> {
        let keys = BTreeSet::from_iter(news.iter().map(|item| item.key.clone()));
        for item in news.into_iter().filter(|item| !sent.contains(&item.key)) {
            // A freeze has the same key for every use that it stops, so the contact's id is added to tell them apart.
            self.keys.insert(format!("{contact} {}", item.key));
            if item.is_stop {
                self.alarms.push(item.headline.clone());
            }
            // Indent continuation lines, so that user-supplied text can't pose as lines of the letter itself.
            let text = escaped_lines(&item.text).join("\n    ") + "\n";
            let rank = Rank::of(item.is_stop, item.is_review_due);
            self.add(rank, item.heading, item.headline, text);
        }
        keys
    }

    fn add(&mut self, rank: Rank, heading: &'static str, headline: String, text: String) {
        if rank == Rank::Review {
            self.reviews.push(headline);
        } else {
            self.headlines.push(headline);
        }

        let is_for_owner = self.is_for_owner;
        match self
            .sections
            .iter_mut()
            .find(|(known, _)| *known == heading)
        {
            // The contact for two proposals about one use gets its news twice. Keep the item that says more.
            Some((_, items)) if is_for_owner => {
                if !items.iter().any(|(_, it)| it.starts_with(text.trim_end())) {
                    items.retain(|(_, it)| !text.starts_with(it.trim_end()));
                    items.push((rank, text));
                }
            }
            Some((_, items)) => items.push((rank, text)),
            None => self.sections.push((heading, vec![(rank, text)])),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sections.is_empty()
    }

    pub(super) fn is_urgent(&self) -> bool {
        !self.alarms.is_empty()
    }

    pub(super) fn subject(&self, group: &str) -> String {
        if self.is_urgent() {
            return format!("URGENT: {} ({group})", summary(&self.alarms));
        }
        let mut headlines = self.headlines.clone();
        match &self.reviews[..] {
            [] => {}
            [one] => headlines.push(one.clone()),
            all => headlines.push(format!("{} reviews are due", all.len())),
        }
        format!("{group}: {}", summary(&headlines))
    }

    /// The input for the Message-ID. It stays the same for a retry, even after a restart. It changes when the letter
    /// has new items, because mailboxes drop a message whose id they have seen.
    pub(super) fn identity(&self, group: &str) -> String {
        let new = Vec::from_iter(self.keys.difference(&self.sent));
        format!("{} {new:?}", self.subject(group))
    }

    pub(super) fn text(&self) -> String {
        // An owner has no page on which to find the rest.
        let most = if self.is_for_owner { usize::MAX } else { MOST };

        let mut text = String::new();
        let mut sections = self.sections.clone();
        sections.sort_by_key(|(_, items)| items.iter().all(|(rank, _)| *rank != Rank::Urgent));
        for (heading, mut items) in sections {
            items.sort_by_key(|(rank, _)| *rank != Rank::Urgent);
            text += &format!("{heading}\n\n");
            for (_, item) in items.iter().take(most) {
                text += &format!("{item}\n");
            }
            if items.len() > most {
                text += &format!(
                    "And {} more, which you find from Today.\n\n",
                    items.len() - most
                );
            }
        }

        text
    }
}

impl News<'_> {
    /// Builds the letter for one recipient. `sent` has the keys of the previous letter, if there was one.
    pub(super) fn letter(&self, recipient: Recipient, sent: Option<&BTreeSet<String>>) -> Letter {
        let is_own = |notice: &Notice| {
            recipient
                .member
                .is_some_and(|member| notice.concerns(member))
        };
        let notices = self.notices.iter().filter(|notice| !notice.is_early);
        let notices = notices.filter(|notice| recipient.gets_everything || is_own(notice));
        let (spare, notices): (Vec<_>, Vec<_>) = notices.partition(|notice| notice.is_spare);

        let mut letter = Letter {
            keys: known(self.state, &notices, sent),
            sent: sent.cloned().unwrap_or_default(),
            ..Letter::default()
        };

        let mut shown = BTreeSet::new();
        for notice in unsent(&notices, sent) {
            if recipient.gets_alerts && self.status.repeats(Alert::Notice(notice)) {
                continue;
            }
            let heading = match notice.topic {
                Topic::Vote if is_own(notice) => StatusSection::YOURS,
                Topic::Objection if is_own(notice) => "A colleague objects to what you approved",
                topic => topic.heading(),
            };
            // Add one item per topic and proposal. For example, the text for one objection lists all of that vote's
            // objections.
            if shown.insert((notice.topic, notice.proposal_id)) {
                let alarm = self.alarm(notice);
                let rank = Rank::of(alarm.is_some(), notice.topic == Topic::ReviewDue);
                letter.alarms.extend(alarm);
                let headline = mail_subjects::of_notice(self.state, self.names, notice);
                letter.add(rank, heading, headline, self.describe(notice));
            }
        }

        let is_new = |key: &String| sent.is_none_or(|sent| !sent.contains(key));
        for stop in self.unenforced.iter().filter(|stop| stop.needs_attention()) {
            let key = format!("switch-off:{} {}", stop.decision, stop.stopped.id);
            // After an upgrade, a board may have years of expired uses. The pages list those, so they are not mailed.
            let is_old = matches!(stop.cause, Ending::Expiry | Ending::Parent)
                && stop.decided_at.saturating_add(NEWS) < self.state.at;
            if is_new(&key) && !is_old {
                let page = if stop.cause.is_stop() {
                    LinkStyle::Paths.proposal(stop.decision)
                } else {
                    switch_off::link(stop)
                };
                let link = self.link("When it is off, record that: ", &page);
                let headline =
                    format!("{} may still be running", self.names.grant(stop.stopped.id));
                letter.alarms.push(headline.clone());
                letter.add(
                    Rank::Urgent,
                    "Somebody has to switch it off",
                    headline,
                    escaped(&owners::unenforced(self.names, stop)) + "\n" + &link,
                );
            }
            letter.keys.insert(key);
        }

        if recipient.gets_alerts {
            self.add_alerts(&mut letter);
        }

        for draft in self.drafts.iter().filter(|_| recipient.gets_drafts) {
            // Identify a team's draft by its request. Each correction makes a new draft with a new page, and should not
            // cause another mail.
            let (id, path) = match &draft.applicant {
                Some(applicant) => (&applicant.request, "/requests".to_owned()),
                None => (&draft.id, drafts::link(&draft.id)),
            };
            let key = format!("draft:{id}");
            if is_new(&key) {
                let line = format!("“{}”, prepared by {}", draft.title, draft.prepared_by);
                letter.add(
                    Rank::Ordinary,
                    "Prepared for a member to sign",
                    format!("Ready to sign: {}", draft.title),
                    escaped(&line) + "\n" + &self.link("", &path),
                );
            }
            letter.keys.insert(key);
        }

        for section in self.findings.iter().filter(|_| recipient.gets_everything) {
            for item in &section.items {
                let key = feeds::id_of(item);
                if sent.is_some() && is_new(&key) {
                    let sentence = escaped(&item.sentence);
                    let link = self.link("", &item.subject.link(LinkStyle::Paths));
                    letter.add(
                        Rank::Ordinary,
                        section.title,
                        item.sentence.clone(),
                        format!("{sentence}\n{}\n{link}", escaped(&item.lasting_note())),
                    );
                }
                letter.keys.insert(key);
            }
        }

        self.add_spare(&mut letter, &spare);
        letter
    }

    /// Lists each spare grant once, at the foot of a letter. Only its last call starts a letter.
    fn add_spare(&self, letter: &mut Letter, spare: &[&Notice]) {
        let key = |notice: &Notice| format!("spare:{}", notice.proposal_id);
        let mut new = Vec::new();
        for notice in spare.iter().filter(|it| it.topic == Topic::Expiring) {
            if letter.sent.contains(&key(notice)) {
                letter.keys.insert(key(notice));
            } else {
                new.push(*notice);
            }
        }
        if letter.is_empty() {
            if !new.iter().any(|notice| notice.is_last_call) {
                return;
            }
            letter.headlines.push("unused versions expire".to_owned());
        }

        let mut items = Vec::new();
        for notice in new {
            letter.keys.insert(key(notice));
            if let Some(grant) = self.state.grants.get(notice.proposal_id) {
                let text = format!(
                    "{} ends on {}.\nIf it still runs elsewhere: althing propose renew {}\n",
                    layout::grant(self.state, &grant.terms),
                    moment(notice.at),
                    layout::id(self.state, notice.proposal_id)
                );
                items.push((Rank::Ordinary, text));
            }
        }
        if !items.is_empty() {
            letter.sections.push((SPARE, items));
        }
    }

    fn add_alerts(&self, letter: &mut Letter) {
        for alert in self.status.alerts() {
            let Some(key) = alert.mail_key(self.state.at) else {
                continue;
            };
            if !letter.sent.contains(&key) {
                let sentence = alert.sentence(self.state, self.names, None);
                let label = capitalized(&alert.label().to_lowercase());
                let text = format!("{label} {sentence}");
                let link = self.link("", "/");
                let headline = alert.headline(self.state).unwrap_or_else(|| text.clone());
                let is_outage = matches!(alert, Alert::Outage(_) | Alert::RefusedToken(_));
                if is_outage {
                    letter.alarms.push(headline.clone());
                }
                let rank = Rank::of(is_outage, false);
                letter.add(
                    rank,
                    "Needs attention",
                    headline,
                    escaped(&text) + "\n" + &link,
                );
            }
            letter.keys.insert(key);
        }
    }

    /// The text for the subject line, if the notice is urgent.
    fn alarm(&self, notice: &Notice) -> Option<String> {
        let vote = self.state.proposals.get(notice.proposal_id)?;
        let name = match &notice.subject {
            Some(_) => self.names.vote(vote),
            None => "everything".to_owned(),
        };
        let action = &vote.content.action;
        match notice.topic {
            Topic::FreezeEnding => Some(format!("the freeze of {name} ends soon")),
            Topic::Vote | Topic::Reminder if action.kind() == ProposalKind::EmergencyFreeze => {
                Some(format!("vote on freezing {name}"))
            }
            Topic::Vote | Topic::Reminder if action.revokes().is_some() => {
                let limits = mail_subjects::limits(self.state, action);
                Some(format!("vote on revoking {name}{limits}"))
            }
            topic => topic.is_alarm().then(|| notice.headline.clone()),
        }
    }

    fn describe(&self, notice: &Notice) -> String {
        let is_card_alone = matches!(
            notice.topic,
            Topic::Objection | Topic::Vote | Topic::Decided
        );

        let mut text = String::new();
        if notice.topic == Topic::Reminder {
            text += &(escaped(&notice.detail) + "\n");
        } else if !is_card_alone {
            let when = match notice.topic {
                Topic::ReviewDue => day(notice.at),
                _ => moment(notice.at),
            };
            let headline = &notice.headline;
            text += &(escaped(&format!(
                "{} ({}: {when}).",
                headline.trim_end_matches('.'),
                notice.label
            )) + "\n");
            if !notice.detail.is_empty() {
                text += &(escaped(&notice.detail) + "\n");
            }
        }

        if !notice.topic.is_about_grant()
            && let Some(proposal) = self.state.proposals.get(notice.proposal_id)
        {
            text += &Card::of(self.state, self.names, proposal).text();
        }

        text += &self.link("", &notice.link());
        for remedy in &notice.remedies {
            text += &self.link(&format!("{}: ", remedy.label), &remedy.link);
        }
        text
    }

    /// A line with a link, or nothing if the server does not know its own address.
    fn link(&self, label: &str, path: &str) -> String {
        self.url
            .of(path)
            .map(|link| format!("{label}{link}\n"))
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_with_two_requests_reads_a_decision_once() {
        let short = "It has lapsed.\n";
        let long = "It has lapsed. Scribe is approved.\n";
        for texts in [[short, long], [long, short], [long, long]] {
            let mut letter = Letter::to_owner();
            let rank = Rank::of(false, false);
            for text in texts {
                letter.add(rank, "The decision", String::new(), text.to_owned());
            }
            assert_eq!(letter.text().matches("lapsed").count(), 1);
            assert!(letter.text().contains("Scribe is approved"));
        }
    }

    #[test]
    fn what_is_urgent_opens_an_owners_letter() {
        let mut letter = Letter::to_owner();
        for (heading, is_stop) in [("Approved", false), ("Not approved", true)] {
            let news = OwnerNews {
                key: heading.to_owned(),
                headline: heading.to_owned(),
                heading,
                text: String::new(),
                is_stop,
                is_review_due: false,
            };
            letter.add_use("owner", vec![news], &BTreeSet::new());
        }
        assert!(letter.text().starts_with("Not approved"));
    }
}
