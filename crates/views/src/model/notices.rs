//! What people should hear about now: the timeline's events, each from the time when it needs their attention.
//!
//! *Today*, `status`, the feed, mail and webhooks all show these notices. Their text has identifiers, which
//! [`Notice::worded`] replaces for people.

use std::collections::BTreeSet;

use serde::{Serialize, Serializer};

use super::outcome::Outcome;
use super::register::{approved_facts, keeps_terms};
use super::timeline::{Event, EventKind, Standing, Timeline, system_of};
use crate::SettledState;
use crate::authorizations::GrantView;
use crate::forms::ProposalForm;
use crate::model::review::{self, is_review, would_continue};
use crate::pages::card::objections;
use crate::pages::{LinkStyle, links};
use crate::status::{StatusItem, StatusSection, StatusSubject};
use crate::wording::consequences::{self, covers};
use crate::wording::names::Names;
use crate::wording::progress::{self, OUTGROWN, awaited};
use crate::wording::words::{self, listed, moment};
use althing::rules::action::{FreezeTarget, Matter};
use althing::rules::state::ProposalState;
use althing::values::time::Seconds;
use althing::{Action, Grant, GrantId, NodeId, ProposalId, State, Subject, Timestamp};

/// The longest gap between two monthly meetings.
const MEETING: Seconds = Seconds::days(35);
/// The time that the last call for a renewal leaves to propose it.
const LAST_CALL: Seconds = Seconds::days(3);
/// How long the end of a freeze or grant is news, and how early a start is.
pub(crate) const NEWS: Seconds = Seconds::days(7);
/// How long a decision counts as recent.
pub(crate) const RECENT: Seconds = Seconds::days(30);
/// How the key of an objection begins. Its proposal and its member follow.
const OBJECTION: &str = "objection:";

/// What a notice is about, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    FreezeEnding,
    Frozen,
    FreezeEnded,
    ReviewFailed,
    Objection,
    Reminder,
    Vote,
    ProposeAgain,
    Expired,
    Expiring,
    ReviewDue,
    Starting,
    Decided,
}

impl Topic {
    /// Its name in JSON and in webhooks, and its heading.
    const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::FreezeEnding => ("freeze_ending", "Frozen, but not for long"),
            Self::Frozen => ("frozen", "Frozen"),
            Self::FreezeEnded => ("freeze_ended", "No longer frozen"),
            Self::ReviewFailed => ("review_failed", "Failed its review"),
            Self::Objection => ("objection", "Objections"),
            Self::Reminder => ("vote_reminder", "Reminder to vote"),
            Self::Vote => ("vote_open", "Open votes"),
            Self::ProposeAgain => ("propose_again", "To propose again"),
            Self::Expired => ("grant_expired", "Expired"),
            Self::Expiring => ("grant_expiring", "Expiring soon"),
            Self::ReviewDue => ("review_due", "Reviews due"),
            Self::Starting => ("grant_starting", "Starting soon"),
            Self::Decided => ("decided", StatusSection::DECIDED),
        }
    }

    pub const fn name(self) -> &'static str {
        self.words().0
    }

    pub const fn heading(self) -> &'static str {
        self.words().1
    }

    /// Whether a system is stopped, or runs although the group had doubts.
    pub fn is_alarm(self) -> bool {
        self <= Self::ReviewFailed
    }

    /// Whether the notice is about a grant, rather than about a vote or a freeze.
    pub const fn is_about_grant(self) -> bool {
        matches!(
            self,
            Self::Expired | Self::Expiring | Self::ReviewDue | Self::Starting
        )
    }
}

impl Serialize for Topic {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// A page on which a member can act on a notice.
#[derive(Debug, Clone)]
pub struct Remedy {
    pub label: &'static str,
    pub link: String,
}

#[derive(Debug, Clone, Serialize)]
pub struct Notice {
    pub topic: Topic,
    /// Names the notice. It changes when people should be told again, such as on the last day of a vote.
    pub key: String,
    pub proposal_id: ProposalId,
    pub subject: Option<Subject>,
    /// When the event happens or happened.
    pub at: Timestamp,
    pub headline: String,
    /// What follows unless someone acts.
    pub detail: String,
    #[serde(skip)]
    pub remedies: Vec<Remedy>,
    /// What `at` is, such as "ends".
    #[serde(skip)]
    pub label: &'static str,
    /// The members whom it concerns, if not all.
    #[serde(skip)]
    audience: Option<Vec<NodeId>>,
    #[serde(skip)]
    since: Timestamp,
}

impl Notice {
    fn new(topic: Topic, label: &'static str, event: &Event<'_>, headline: String) -> Self {
        let proposal = event.proposal;
        let decided_at = proposal.ended.as_ref().map(|end| end.at);
        Self {
            topic,
            key: format!("{label}:{}", proposal.id),
            proposal_id: proposal.id,
            subject: system_of(&proposal.content.action).cloned(),
            at: event.at,
            headline,
            detail: String::new(),
            remedies: Vec::new(),
            label,
            audience: None,
            since: match event.is_past {
                true => event.at,
                false => decided_at.unwrap_or(proposal.opened_at),
            },
        }
    }

    fn offer(&mut self, label: &'static str, link: String) {
        self.remedies.push(Remedy { label, link });
    }

    pub fn concerns(&self, member: NodeId) -> bool {
        let audience = self.audience.as_ref();
        audience.is_none_or(|members| members.contains(&member))
    }

    pub fn link(&self) -> String {
        self.status_subject().link(LinkStyle::Paths)
    }

    fn status_subject(&self) -> StatusSubject {
        if self.topic.is_about_grant() {
            StatusSubject::Grant(self.proposal_id)
        } else {
            StatusSubject::Proposal(self.proposal_id)
        }
    }

    /// The notice for text that stands alone: with names, and for a vote with the effect and warnings of its card.
    #[must_use]
    pub fn worded(&self, state: &State, names: &Names<'_>, now: Timestamp) -> Self {
        let mut worded = self.clone();
        worded.detail = names.plain(&self.detail);
        let is_about_vote = matches!(
            self.topic,
            Topic::Objection | Topic::Reminder | Topic::Vote | Topic::ProposeAgain
        );
        match state.proposals.get(self.proposal_id) {
            Some(proposal) if is_about_vote => {
                let effect = words::headline(state, names, proposal, &self.headline);
                worded.headline = format!("Proposed: {effect}");
                for warning in consequences::of_passing(state, names, None, proposal, now) {
                    worded.detail += &format!(" {warning}");
                }
            }
            _ => worded.headline = names.plain(&self.headline),
        }
        worded
    }

    pub fn item(&self) -> StatusItem {
        StatusItem {
            sentence: self.headline.clone(),
            subject: self.status_subject(),
            since: self.since,
            time: Some((self.label, self.at)),
            remark: self.detail.clone(),
            remedy: None,
        }
    }
}

/// The notices whose keys are not in `sent`. A vote's first notice includes its reminder and objections.
///
/// `sent` is `None` for a new recipient, who need not hear what was decided before.
pub fn unsent<'a>(notices: &[&'a Notice], sent: Option<&BTreeSet<String>>) -> Vec<&'a Notice> {
    let mut new = notices.to_vec();
    new.retain(|notice| match sent {
        Some(sent) => !sent.contains(&notice.key),
        None => notice.topic != Topic::Decided,
    });
    let proposals_with = |topics: &[Topic]| {
        let found = new.iter().filter(|notice| topics.contains(&notice.topic));
        BTreeSet::from_iter(found.map(|notice| notice.proposal_id))
    };
    let opened = proposals_with(&[Topic::Vote]);
    let alarms = proposals_with(&[Topic::Frozen, Topic::FreezeEnding, Topic::ReviewFailed]);
    new.retain(|notice| match notice.topic {
        Topic::Objection | Topic::Reminder => !opened.contains(&notice.proposal_id),
        Topic::Decided => !alarms.contains(&notice.proposal_id),
        _ => true,
    });
    new
}

/// The keys to remember once `notices` have been sent.
///
/// An objection is remembered until its vote ends, so that withdrawing and repeating it tells nobody twice.
pub fn known(
    state: &State,
    notices: &[&Notice],
    sent: Option<&BTreeSet<String>>,
) -> BTreeSet<String> {
    let objects_to_open_vote = |key: &&String| {
        let vote = key.strip_prefix(OBJECTION).and_then(|rest| {
            let (id, _member) = rest.split_once(' ')?;
            state.proposals.get(id.parse().ok()?)
        });
        vote.is_some_and(|vote| vote.ended.is_none())
    };
    let objections = sent.into_iter().flatten().filter(objects_to_open_vote);
    let current = notices.iter().map(|notice| &notice.key);
    current.chain(objections).cloned().collect()
}

impl<'a> Timeline<'a> {
    /// Everything that needs attention, the most urgent first.
    pub fn notices(&self) -> Vec<Notice> {
        self.notices_from(self.events())
    }

    /// The notices that follow from some of the events, such as one system's.
    pub fn notices_from(&self, events: &[Event<'a>]) -> Vec<Notice> {
        let mut notices = Vec::new();
        for event in events {
            match event.kind {
                EventKind::VoteEnds(outcome) => {
                    notices.extend(self.failed_review(event, outcome));
                    notices.extend(self.propose_again(event));
                    if !event.is_past {
                        notices.extend(self.open_vote(event));
                    }
                }
                EventKind::FreezeEnds => notices.extend(self.freeze(event)),
                EventKind::GrantExpires => notices.extend(self.expiry(event)),
                EventKind::GrantStarts => notices.extend(self.start(event)),
                EventKind::ReviewDue => notices.extend(self.review(event)),
            }
        }
        // The sort is stable, so notices of equal rank stay in the order of their events.
        notices.sort_by_cached_key(|notice| (notice.topic, self.rank(notice)));
        notices
    }

    /// The [notices](Self::notices), [worded](Notice::worded) for people.
    pub fn worded_notices(&self, names: &Names<'_>) -> Vec<Notice> {
        let notices = self.notices().into_iter();
        notices
            .map(|notice| notice.worded(self.state, names, self.now))
            .collect()
    }

    /// The votes that ended in the last 30 days, the latest first.
    pub fn recent_decisions(&self) -> impl Iterator<Item = &Event<'a>> {
        self.events().iter().rev().filter(|event| {
            matches!(event.kind, EventKind::VoteEnds(_))
                && event.is_past
                && self.now < event.at.saturating_add(RECENT)
        })
    }

    /// The recent decisions as notices. They are apart from the others because describing thousands takes time.
    pub fn decision_notices(&self) -> impl Iterator<Item = Notice> {
        self.recent_decisions().map(|event| {
            let sentence = self.state.preview_of(event.proposal).sentence;
            Notice::new(
                Topic::Decided,
                event.proposal.status.name(),
                event,
                sentence,
            )
        })
    }

    /// Among votes, stops come first, then those with an objection.
    fn rank(&self, notice: &Notice) -> u8 {
        let proposal = self.state.proposals.get(notice.proposal_id);
        let Some(open) = proposal.filter(|proposal| proposal.ended.is_none()) else {
            return 0;
        };
        match open.content.action.matter() {
            Matter::Brake => 0,
            Matter::Recall => 1,
            _ if self.state.tally(open).reject > 0 => 2,
            _ => 3,
        }
    }

    fn is_within(&self, event: &Event<'_>, lead: Seconds) -> bool {
        event.at <= self.now.saturating_add(lead)
    }

    fn open_vote(&self, event: &Event<'_>) -> Vec<Notice> {
        let (state, proposal) = (self.state, event.proposal);
        if progress::can_be_proposed_again(state, proposal) {
            return Vec::new();
        }
        let mut vote = Notice::new(
            Topic::Vote,
            "until",
            event,
            state.preview_of(proposal).sentence,
        );
        vote.at = proposal.deadline;
        if progress::is_outgrown(state, proposal) {
            vote.detail = OUTGROWN.to_owned();
            vote.audience = Some(Vec::new());
            return vec![vote];
        }
        let awaited = awaited(state, proposal);
        let name_of = |node: NodeId| state.members.name_of(node);
        let waiting = match listed(awaited.iter().copied().map(name_of)) {
            Some(names) => format!("Waiting for {names}."),
            None => "Everybody has voted.".to_owned(),
        };
        vote.detail = progress::freeze_status(state, proposal, self.now)
            .unwrap_or_else(|| format!("{waiting} {}", progress::outlook(state, proposal)));
        let mut notices = Vec::new();
        if let Some(stage) = self.reminder_stage(proposal)
            && !awaited.is_empty()
        {
            notices.push(Notice {
                topic: Topic::Reminder,
                key: format!("{} {stage}", vote.key),
                detail: waiting,
                audience: Some(awaited.clone()),
                ..vote.clone()
            });
        }
        for (member, objection) in objections(proposal, &name_of) {
            notices.push(Notice {
                topic: Topic::Objection,
                key: format!("{OBJECTION}{} {member}", proposal.id),
                detail: objection,
                audience: Some(state.tally(proposal).approving),
                ..vote.clone()
            });
        }
        vote.audience = Some(awaited);
        notices.push(vote);
        notices
    }

    /// Reminders are due halfway through a vote, and again on its last day if that is later.
    fn reminder_stage(&self, proposal: &ProposalState) -> Option<&'static str> {
        let halfway = proposal
            .opened_at
            .as_micros()
            .midpoint(proposal.deadline.as_micros());
        if self.now.as_micros() < halfway {
            None
        } else if proposal.deadline <= self.now.saturating_add(Seconds::DAY) {
            Some("again")
        } else {
            Some("halfway")
        }
    }

    fn propose_again(&self, event: &Event<'_>) -> Option<Notice> {
        let proposal = event.proposal;
        if self.now >= proposal.deadline.saturating_add(RECENT)
            || !progress::can_be_proposed_again(self.state, proposal)
        {
            return None;
        }
        let sentence = self.state.preview_of(proposal).sentence;
        let mut notice = Notice::new(Topic::ProposeAgain, "closes", event, sentence);
        notice.detail = format!("{OUTGROWN} Propose it again.");
        notice.offer("Propose again", notice.link());
        Some(notice)
    }

    fn freeze(&self, event: &Event<'_>) -> Option<Notice> {
        let Action::EmergencyFreeze { target, .. } = &event.proposal.content.action else {
            return None;
        };
        // The freeze of an open vote is only a forecast.
        let began = event.proposal.ended.as_ref()?.at;
        let (name, runs_again) = match target {
            FreezeTarget::Everything => ("Everything", true),
            FreezeTarget::Subject(subject) => (
                subject.as_str(),
                self.standing(subject, event.at) == Standing::Allowed,
            ),
        };
        let what_runs = match target {
            FreezeTarget::Everything => "every approved system",
            FreezeTarget::Subject(_) => "it",
        };
        let mut notice = if event.is_past {
            if !runs_again || !self.is_news(event) {
                return None;
            }
            let headline = format!("{name} is no longer frozen");
            let mut notice = Notice::new(Topic::FreezeEnded, "ended", event, headline);
            notice.detail = format!("The freeze ran out, so {what_runs} may run again.");
            notice
        } else {
            let mut notice = Notice::new(Topic::Frozen, "ends", event, format!("{name} is frozen"));
            if runs_again {
                notice.detail = format!(
                    "Unless the group acts, {what_runs} may run again when the freeze ends."
                );
            }
            // A short freeze would otherwise begin with its warning.
            let is_late = self.now.as_micros() >= began.as_micros().midpoint(event.at.as_micros());
            if runs_again && is_late && self.is_within(event, Seconds::DAY) {
                notice.topic = Topic::FreezeEnding;
                notice.key += " soon";
            }
            notice
        };
        if let FreezeTarget::Subject(subject) = target
            && runs_again
        {
            if notice.topic != Topic::Frozen {
                notice.offer(
                    "Freeze it again",
                    links::query("/stop", [("subject", subject.as_str())]),
                );
            }
            self.offer_revocation(&mut notice, subject);
        }
        if !event.is_past {
            notice.offer("Propose to lift", ProposalForm::lift(target).link());
        }
        Some(notice)
    }

    /// Whether a past event is recent, and the group has passed nothing about its system since.
    fn is_news(&self, event: &Event<'_>) -> bool {
        self.now < event.at.saturating_add(NEWS)
            && !self
                .votes_after(event)
                .any(|(_, outcome)| outcome == Outcome::Passed)
    }

    /// The votes on the same system that have ended since an event.
    fn votes_after(&self, event: &Event<'_>) -> impl Iterator<Item = (&'a ProposalState, Outcome)> {
        let system = system_of(&event.proposal.content.action);
        let start = self.events().partition_point(|other| other.at <= event.at);
        self.events()[start..].iter().filter_map(move |later| {
            let action = &later.proposal.content.action;
            let is_same = action.matter() != Matter::Order && system_of(action) == system;
            match later.kind {
                EventKind::VoteEnds(outcome) if later.is_past && is_same => {
                    Some((later.proposal, outcome))
                }
                _ => None,
            }
        })
    }

    fn offer_revocation(&self, notice: &mut Notice, subject: &Subject) {
        let mut open = self.state.proposals.open();
        let revocation = open.find(|vote| {
            let revoked = vote.content.action.revokes();
            revoked.is_some_and(|(_, terms)| terms.subject == *subject)
        });
        if let Some(vote) = revocation {
            notice.offer("Vote on the revocation", LinkStyle::Paths.proposal(vote.id));
        } else if let Some(form) = review::revocation(self.state, subject, self.now) {
            notice.offer("Propose to revoke", form.link());
        }
    }

    /// Rejecting a review ends no grant, so the notice stays until the group has decided what to do instead.
    fn failed_review(&self, event: &Event<'_>, outcome: Outcome) -> Option<Notice> {
        let (state, proposal) = (self.state, event.proposal);
        if outcome != Outcome::Rejected || !would_continue(state, proposal) {
            return None;
        }
        if !event.is_past && !althing::guards::is_defeated(state, proposal) {
            return None;
        }
        let (_, terms) = proposal.content.action.grants()?;
        let mut valid = self.valid_grants(&terms.subject, self.now);
        let (grant, _) = valid.find(|(id, _)| self.carries_on(*id, &terms.replaces))?;
        // The group has refused to revoke it, or a later failure has its own notice.
        let is_settled = |(later, outcome): (&ProposalState, Outcome)| {
            outcome == Outcome::Rejected
                && (later.content.action.revokes().is_some() || would_continue(state, later))
        };
        if self.votes_after(event).any(is_settled) {
            return None;
        }
        let headline = format!("{} failed its review, but stays approved", terms.subject);
        let label = if event.is_past { "closed" } else { "closes" };
        let mut notice = Notice::new(Topic::ReviewFailed, label, event, headline);
        notice.key = format!("review-failed:{}", proposal.id);
        notice.detail = match self.standing(&terms.subject, self.now) {
            Standing::Frozen => "It is frozen now, but may run again when the freeze ends, unless the group revokes it.",
            _ => "Rejecting a review stops nothing. It may run until the group revokes or limits it.",
        }
        .to_owned();
        self.offer_revocation(&mut notice, &terms.subject);
        notice.offer("Review it again", review::link(grant));
        Some(notice)
    }

    /// Whether a grant is one of `reviewed`, or took its place only to change facts such as the owner.
    fn carries_on(&self, mut grant: GrantId, reviewed: &BTreeSet<GrantId>) -> bool {
        while !reviewed.contains(&grant) {
            let Some(proposal) = self.state.proposals.get(grant) else {
                return false;
            };
            let action = &proposal.content.action;
            if is_review(self.state, proposal) || !keeps_terms(self.state, action, Some(grant)) {
                return false;
            }
            match action
                .grants()
                .and_then(|(_, terms)| terms.replaces.first())
            {
                Some(earlier) => grant = *earlier,
                None => return false,
            }
        }
        true
    }

    /// When a vote on the same terms would end, if it were proposed `lead` from now.
    fn end_of_vote(&self, proposal: &ProposalState, lead: Seconds) -> Timestamp {
        let proposed_at = self.now.saturating_add(lead);
        self.state.terms_of_vote(&proposal.content, proposed_at).1
    }

    /// An open vote that would take the place of a grant.
    fn successor(&self, grant: ProposalId) -> Option<&'a ProposalState> {
        self.state.proposals.open().find(|vote| {
            let granted = vote.content.action.grants();
            granted.is_some_and(|(_, terms)| terms.replaces.contains(&grant))
        })
    }

    fn expiry(&self, event: &Event<'_>) -> Option<Notice> {
        let id = event.proposal.id;
        let grant = self.state.grants.get(id)?;
        let subject = &grant.terms.subject;
        let is_due = match event.is_past {
            true => self.is_news(event),
            false => event.at <= self.end_of_vote(event.proposal, MEETING),
        };
        if !is_due || self.is_holder_revoked(id, event.at) {
            return None;
        }
        let remaining: Vec<&Grant> = self
            .valid_grants(subject, event.at)
            .map(|(_, grant)| grant)
            .collect();
        let takes_its_place = |other: &&Grant| {
            other.kind == grant.kind && covers(&other.terms.scope, &grant.terms.scope)
        };
        // A delegation ends with its own parent, whatever other grants that agent has.
        if remaining.iter().any(takes_its_place) && !self.has_delegations(id) {
            return None;
        }
        let extent = if remaining.is_empty() {
            "its approval"
        } else {
            "one of its approvals"
        };
        let mut notice;
        if event.is_past {
            notice = Notice::new(
                Topic::Expired,
                "expired",
                event,
                format!("{subject} has lost {extent}"),
            );
            notice.detail =
                "What that approval allowed is denied until the group renews it.".to_owned();
        } else {
            notice = Notice::new(
                Topic::Expiring,
                "ends",
                event,
                format!("{subject} loses {extent}"),
            );
            notice.detail = self.renewal_advice(event);
            if event.at <= self.end_of_vote(event.proposal, LAST_CALL) {
                notice.key += " soon";
            }
        }
        match self.successor(id) {
            Some(vote) => notice.offer("Go to the vote", LinkStyle::Paths.proposal(vote.id)),
            None => {
                let state = SettledState::at_hand(self.state, self.state, self.now);
                let renewal = ProposalForm::renew(&GrantView::of(&state, id, grant));
                notice.offer("Propose renewal", renewal.link());
            }
        }
        Some(notice)
    }

    fn renewal_advice(&self, expiry: &Event<'_>) -> String {
        if self.successor(expiry.proposal.id).is_some() {
            return "As it stands, the vote to replace that approval will not pass in time."
                .to_owned();
        }
        let vote_ends = self.end_of_vote(expiry.proposal, Seconds::ZERO);
        let spare = expiry.at.as_micros().checked_sub(vote_ends.as_micros());
        match spare.and_then(|spare| Timestamp::from_micros(self.now.as_micros() + spare)) {
            Some(latest) => format!("To leave time for the vote, propose a renewal by {}.", moment(latest)),
            None => "A renewal now leaves a gap, unless enough members approve it to end the vote early.".to_owned(),
        }
    }

    fn start(&self, event: &Event<'_>) -> Option<Notice> {
        let grant = self.state.grants.get(event.proposal.id)?;
        if event.is_past || !self.is_within(event, NEWS) {
            return None;
        }
        let headline = format!("An approval of {} begins", grant.terms.subject);
        Some(Notice::new(Topic::Starting, "starts", event, headline))
    }

    fn review(&self, event: &Event<'_>) -> Option<Notice> {
        let id = event.proposal.id;
        let grant = self.state.grants.get(id)?;
        if event.at > self.end_of_vote(event.proposal, MEETING) {
            return None;
        }
        let subject = &grant.terms.subject;
        let label = if self.is_overdue(event) {
            "overdue"
        } else {
            "due"
        };
        let mut notice = Notice::new(
            Topic::ReviewDue,
            label,
            event,
            format!("{subject} is due for review"),
        );
        notice.detail = "It stays approved meanwhile.".to_owned();
        let owner = approved_facts(self.state, grant.kind, subject, None).owner;
        if !owner.is_empty() {
            notice.detail += &format!(" Owner: {owner}.");
        }
        match self.successor(id) {
            Some(vote) => notice.offer("Go to the vote", LinkStyle::Paths.proposal(vote.id)),
            None => notice.offer("Review it", review::link(id)),
        }
        Some(notice)
    }

    /// A review date names a whole day.
    pub fn is_overdue(&self, review: &Event<'_>) -> bool {
        review.at.saturating_add(Seconds::DAY) <= self.now
    }
}
