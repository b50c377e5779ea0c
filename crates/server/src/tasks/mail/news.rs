//! Lays out the part of the agenda that one recipient has not been mailed yet.

use std::collections::{BTreeMap, BTreeSet};

use super::letter::{Letter, Rank};
use super::waking;
use crate::PublicUrl;
use crate::board::drafts::Draft;
use crate::pages::drafts;
use althing::rules::state::ProposalState;
use althing::{NodeId, ProposalId, ProposalKind};
use althing_app::Access;
use althing_app::situation::Situation;
use althing_app::status::{Agenda, Alert};
use althing_views::SettledState;
use althing_views::feeds;
use althing_views::model::notices::{NEWS, Notice, Topic, known, unsent};
use althing_views::model::outcome::Outcome;
use althing_views::model::sections::{Section, Urgency};
use althing_views::model::switch_off::{Ending, StoppedUse};
use althing_views::pages::LinkStyle;
use althing_views::pages::board::switch_off;
use althing_views::pages::card::Card;
use althing_views::status::StatusItem;
use althing_views::text::escaped;
use althing_views::wording::headline::Headline;
use althing_views::wording::names::Names;
use althing_views::wording::words::{day, moment};
use althing_views::wording::{mail_subjects, owners, shared_use};

/// All current news, before it is chosen for a recipient.
pub(super) struct News<'a> {
    pub(super) situation: &'a Situation<'a>,
    pub(super) state: &'a SettledState<'a>,
    pub(super) names: &'a Names<'a>,
    pub(super) url: &'a PublicUrl,
    pub(super) agenda: Agenda<'a>,
    pub(super) decisions: Vec<Notice>,
    pub(super) drafts: Vec<Draft>,
    pub(super) unenforced: Vec<StoppedUse>,
    /// The open votes that would stop work at these members.
    pub(super) harmful_votes: BTreeMap<ProposalId, BTreeSet<NodeId>>,
}

#[derive(Clone, Copy)]
pub(super) struct Recipient {
    /// The member whose vote is "your vote".
    pub(super) member: Option<NodeId>,
    /// The member for whom the recipient is woken, in mails of their own, when a stop waits.
    pub(super) woken_for: Option<NodeId>,
    /// Whether the recipient follows the whole group, rather than only what concerns the member.
    pub(super) gets_everything: bool,
    pub(super) gets_drafts: bool,
    /// Whether the recipient looks after the server.
    pub(super) gets_alerts: bool,
}

impl News<'_> {
    /// Builds the letter for one recipient. `sent` has the keys of the previous letter, if there was one.
    pub(super) fn letter(&self, recipient: Recipient, sent: Option<&BTreeSet<String>>) -> Letter {
        let mut notices = Vec::new();
        let mut spare = Vec::new();
        let mut repeats = BTreeSet::new();
        let decisions = self.decisions.iter().map(|notice| (notice, false));
        for (notice, is_repeat) in self.agenda.news().chain(decisions) {
            let is_own = recipient.member.is_some_and(|it| notice.concerns(it));
            if !is_own && !recipient.gets_everything {
                continue;
            }
            if let (Some(_), Some(member)) = (&notice.stop, recipient.woken_for)
                && (notice.topic == Topic::Stop || !notice.concerns(member))
            {
                continue;
            }
            // Members hear of an outage, but not of work that is only about to stop.
            if is_repeat && (recipient.gets_alerts || notice.topic != Topic::Expiring) {
                repeats.insert(&notice.key);
            }
            match notice.section(recipient.member) {
                Section::OtherVersions => spare.push(notice),
                _ => notices.push(notice),
            }
        }

        let mut letter = Letter::after(sent.cloned().unwrap_or_default());
        letter.keys = known(self.state, &notices, sent);
        // The subject line names the first item, and work that stops here matters most.
        if recipient.gets_alerts {
            self.add_alerts(&mut letter);
        } else {
            self.add_overdue_stops(&mut letter);
            self.add_outages(&mut letter);
        }
        let mut shown = BTreeSet::new();
        for notice in unsent(&notices, sent) {
            // One item serves for each topic and proposal. For example, a vote's text lists all of its objections.
            if !repeats.contains(&notice.key) && shown.insert((notice.topic, notice.proposal_id)) {
                self.add_notice(&mut letter, notice, recipient);
            }
        }

        let shown = BTreeSet::from_iter(shown.into_iter().map(|(_, vote)| vote));
        self.add_harmful_votes(&mut letter, &shown, recipient);
        self.add_unenforced(&mut letter);
        if recipient.gets_drafts {
            self.add_drafts(&mut letter);
        }
        if recipient.gets_everything {
            self.add_findings(&mut letter, sent.is_none());
        }
        self.add_spare(&mut letter, &spare, recipient);
        letter
    }

    fn add_notice(&self, letter: &mut Letter, notice: &Notice, recipient: Recipient) {
        let is_urgent = notice.urgency == Urgency::Alarm;
        let headline = if is_urgent {
            self.alarm(notice)
        } else {
            mail_subjects::of_notice(self.state, self.names, notice)
        };
        let rank = Rank::of(is_urgent, notice.topic == Topic::ReviewDue);
        let heading = notice.section(recipient.member).heading();
        letter.add(rank, heading, headline, self.describe(notice));
    }

    /// Tells of each member whose work an open vote would stop, because the vote's own mail may have said that nobody
    /// reports any. The letter already has the votes in `shown`.
    fn add_harmful_votes(
        &self,
        letter: &mut Letter,
        shown: &BTreeSet<ProposalId>,
        recipient: Recipient,
    ) {
        for (id, members) in &self.harmful_votes {
            let mut new = Vec::new();
            for member in members {
                if letter.note(format!("stops-work:{id} {member}")) {
                    new.push(*member);
                }
            }
            let Some(vote) = self.state.proposals.get(*id) else {
                continue;
            };
            let has_alert = recipient.gets_alerts && self.stops_work_here(*id);
            if new.is_empty() || shown.contains(id) || has_alert {
                continue;
            }

            let name = self.names.vote(vote);
            let members = shared_use::members(self.names, &new);
            let headline = format!("A vote on {name} would stop work at {members}");
            let text = self.card(vote) + &self.link("", &LinkStyle::Paths.proposal(*id));
            letter.add(Rank::Ordinary, Section::Attention.heading(), headline, text);
        }
    }

    fn stops_work_here(&self, vote: ProposalId) -> bool {
        let mut alerts = self.agenda.attention().map(|item| item.alert);
        alerts.any(|alert| alert.causing_vote() == Some(vote))
    }

    fn add_unenforced(&self, letter: &mut Letter) {
        for stop in &self.unenforced {
            let is_new = letter.note(format!("switch-off:{} {}", stop.decision, stop.stopped.id));
            // After an upgrade, a board may have years of expired uses. The pages list those, so they are not mailed.
            let is_old = matches!(stop.cause, Ending::Expiry | Ending::Parent)
                && stop.decided_at.saturating_add(NEWS) < self.state.at;
            if !is_new || is_old {
                continue;
            }

            let page = if stop.cause.is_stop() {
                LinkStyle::Paths.proposal(stop.decision)
            } else {
                switch_off::link(stop)
            };
            let headline = format!("{} may still be running", self.names.grant(stop.stopped.id));
            let link = self.link("When it is off, record that: ", &page);
            let text = escaped(&owners::unenforced(self.names, stop)) + "\n" + &link;
            letter.add(
                Rank::Urgent,
                "Somebody has to switch it off",
                headline,
                text,
            );
        }
    }

    fn add_alerts(&self, letter: &mut Letter) {
        for item in self.agenda.attention() {
            let alert = item.alert;
            if let Some(key) = alert.mail_key(self.state.at)
                && letter.note(key)
            {
                let sentence = alert.sentence(self.state, self.names, None);
                let text = escaped(&sentence) + "\n" + &self.link("", "/");
                let headline = alert.headline(self.names).unwrap_or(sentence.into());
                let rank = Rank::of(item.urgency == Urgency::Alarm, false);
                letter.add(rank, Section::Attention.heading(), headline, text);
            }
        }
    }

    /// Tells a member once that a stopped system may still be running. Operators get these among their alerts.
    fn add_overdue_stops(&self, letter: &mut Letter) {
        let mut shown = BTreeSet::new();
        for item in self.agenda.attention() {
            let alert = item.alert;
            let Some(stop) = alert.overdue_stop(self.state.at) else {
                continue;
            };
            if !letter.note(format!("overdue-stop:{}", stop.proposal))
                || !shown.insert(stop.proposal)
            {
                continue;
            }
            let statement = || alert.statement(self.state, self.names, None);
            let sentence = alert.summary(self.names).unwrap_or_else(statement);
            let link = self.link("", &LinkStyle::Paths.proposal(stop.proposal));
            let text = escaped(&sentence) + "\n" + &link;
            let headline = alert.headline(self.names).unwrap_or(sentence.into());
            letter.add(Rank::Urgent, Section::Attention.heading(), headline, text);
        }
    }

    fn add_outages(&self, letter: &mut Letter) {
        for work in self.agenda.lasting_outages() {
            let mut notice = work.outage_for_members(self.state, self.names);
            if !letter.note(notice.key.clone()) {
                continue;
            }
            notice.headline = format!("{} is down", self.names.labelled(work.grant));
            let headline = work.outage_subject(self.names);
            let heading = Section::Attention.heading();
            letter.add(Rank::Urgent, heading, headline, self.describe(&notice));
        }
    }

    fn add_drafts(&self, letter: &mut Letter) {
        for draft in &self.drafts {
            // Identify a team's draft by its request. Each correction makes a new draft with a new page, and should not
            // cause another mail.
            let (id, path) = match &draft.applicant {
                Some(applicant) => (&applicant.request, "/requests".to_owned()),
                None => (&draft.id, drafts::link(&draft.id)),
            };
            if letter.note(format!("draft:{id}")) {
                let line = format!("“{}”, prepared by {}", draft.title, draft.prepared_by);
                letter.add(
                    Rank::Ordinary,
                    "Prepared for a member to sign",
                    format!("Ready to sign: “{}”", draft.title),
                    escaped(&line) + "\n" + &self.link("", &path),
                );
            }
        }
    }

    /// Adds conflicting signatures and unauthorized use. A first letter leaves out those that were found before it.
    fn add_findings(&self, letter: &mut Letter, is_first: bool) {
        for finding in self.agenda.attention() {
            let item = match finding.alert {
                Alert::Conflict(found) => StatusItem::from(found),
                Alert::Unauthorized(found) => StatusItem::from(found),
                _ => continue,
            };
            let is_new = letter.note(feeds::id_of(&item));
            if is_new && !is_first {
                let link = self.link("", &item.subject.link(LinkStyle::Paths));
                let text = format!(
                    "{}\n{}\n{link}",
                    escaped(&item.sentence),
                    escaped(&item.lasting_note())
                );
                let heading = self.agenda.section(finding.alert).heading();
                letter.add(Rank::Ordinary, heading, item.sentence, text);
            }
        }
    }

    /// Lists each spare grant once, at the end of a letter. Only its last call starts a letter.
    fn add_spare(&self, letter: &mut Letter, spare: &[&Notice], recipient: Recipient) {
        let key = |notice: &Notice| format!("spare:{}", notice.proposal_id);
        let mut new = Vec::new();
        for notice in spare.iter().filter(|it| it.topic == Topic::Expiring) {
            if letter.sent.contains(&key(notice)) {
                letter.note(key(notice));
            } else {
                new.push(*notice);
            }
        }

        let rank = if !letter.is_empty() {
            Rank::Footnote
        } else if new.iter().any(|notice| notice.is_last_call) {
            Rank::Ordinary
        } else {
            return;
        };
        for notice in new {
            letter.note(key(notice));
            let sentence = format!(
                "On {}, {} loses its approval. Renew it only if it still runs somewhere.",
                moment(notice.at),
                self.names.labelled(notice.proposal_id)
            );
            let mut text = escaped(&sentence) + "\n" + &self.link("", &notice.link());
            if recipient.gets_alerts {
                text += &format!("althing propose renew {}\n", notice.proposal_id.short());
            }
            let headline = "other versions expire".to_owned();
            letter.add(rank, Section::OtherVersions.heading(), headline, text);
        }
    }

    /// An urgent notice in a subject line.
    fn alarm(&self, notice: &Notice) -> Headline {
        if let Some(stop) = &notice.stop {
            return waking::headline(self.names, stop);
        }
        let Some(vote) = self.state.proposals.get(notice.proposal_id) else {
            return notice.headline.clone().into();
        };
        let name = match &notice.subject {
            Some(_) => self.names.vote(vote),
            None => "everything".to_owned(),
        };
        let action = &vote.content.action;
        match notice.topic {
            Topic::FreezeEnding => format!("the freeze of {name} ends soon").into(),
            Topic::Vote | Topic::Reminder if action.kind() == ProposalKind::EmergencyFreeze => {
                format!("vote on freezing {name}").into()
            }
            Topic::Vote | Topic::Reminder => Headline::from(format!("vote on revoking {name}"))
                .with_version(mail_subjects::version(self.names, action)),
            _ => notice.headline.clone().into(),
        }
    }

    fn describe(&self, notice: &Notice) -> String {
        if notice.stop.is_some() {
            return waking::describe(self.url, notice);
        }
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
            text += &self.card(proposal);
        }

        text += &self.link("", &notice.link());
        for remedy in &notice.remedies {
            text += &self.link(&format!("{}: ", remedy.label), &remedy.link);
        }
        text
    }

    /// A vote's mail is the same for every member, so of the work in use it has only what the lists say.
    fn card(&self, vote: &ProposalState) -> String {
        let work = self.situation.work_in_use(Access::Member);
        let card = Card::of(self.state, self.names, vote, &work);
        let mut text = card.text();
        if Outcome::of(vote) == Outcome::Passed {
            for sentence in self.situation.versions_left_in_use(vote, Access::Member) {
                text += &(escaped(&sentence) + "\n");
            }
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
