//! Notices: the timeline's events that need people's attention now.
//!
//! They come from [`Timeline::notices`](super::timeline::Timeline::notices), and reach every channel through the agenda
//! in `althing-app`.

use std::collections::BTreeSet;

use serde::{Serialize, Serializer};

use super::sections::{Section, Urgency};
use super::timeline::{TimelineEvent, system_of};
use althing::internal::offers::OpenStop;
use althing::values::time::Seconds;
use althing::{GrantId, NodeId, ProposalId, State, Subject, Timestamp};

/// How long the end of a freeze or grant is announced afterwards, and how far in advance a start is announced.
pub const NEWS: Seconds = Seconds::days(7);
/// How long a decision counts as recent.
pub(crate) const RECENT: Seconds = Seconds::days(30);
/// The prefix of an objection's key. The proposal and the member follow it.
pub(crate) const OBJECTION: &str = "objection:";

/// What a notice is about, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// Some members have approved a stop, and it waits for others.
    Stop,
    /// A revocation lapsed although nobody objected, and the system may still run.
    RevocationUnopposed,
    /// An open vote would undo a decision, such as by allowing a revoked system or a replaced version again.
    Returning,
    FreezeEnding,
    Frozen,
    FreezeEnded,
    ReviewFailed,
    Objection,
    Reminder,
    Vote,
    ProposeAgain,
    /// Members abstain on a vote because of a revocation that did not pass.
    RevocationLapsed,
    /// Work is down although nobody has stopped it. The webhook and the feed get this; the status has an alert instead.
    Outage,
    /// A delegation has ended because its parent was replaced.
    Orphaned,
    Expired,
    Expiring,
    ReviewDue,
    Starting,
    /// An open stop has passed or ended. Only those who were woken for it get this.
    StopEnded,
    Decided,
}

impl Topic {
    /// Its name in JSON and in webhooks, and its heading.
    const fn words(self) -> (&'static str, &'static str) {
        match self {
            // To programs, it is a request to vote like any other.
            Self::Stop => ("vote_open", "A stop is waiting"),
            Self::Returning => ("revoked_returning", "One vote undoes another"),
            Self::RevocationUnopposed => ("revocation_unopposed", "Not revoked for lack of votes"),
            Self::RevocationLapsed => ("revocation_lapsed", "Free to vote again"),
            Self::FreezeEnding => ("freeze_ending", "Frozen, but not for long"),
            Self::Frozen => ("frozen", "Frozen"),
            Self::FreezeEnded => ("freeze_ended", "No longer frozen"),
            Self::ReviewFailed => ("review_failed", "Failed its review"),
            Self::Objection => ("objection", "Objections"),
            Self::Reminder => ("vote_reminder", "Reminder to vote"),
            Self::Vote => ("vote_open", "Open votes"),
            Self::ProposeAgain => ("propose_again", "To propose again"),
            Self::Outage => ("outage", "Outage"),
            Self::Orphaned => ("delegation_ended", "Delegations to renew"),
            Self::Expired => ("grant_expired", "Expired"),
            Self::Expiring => ("grant_expiring", "Expiring soon"),
            Self::ReviewDue => ("review_due", "Reviews due"),
            Self::Starting => ("grant_starting", "Starting soon"),
            Self::StopEnded => ("stop_ended", "The stop waits no longer"),
            Self::Decided => ("decided", "Recently decided"),
        }
    }

    pub const fn name(self) -> &'static str {
        self.words().0
    }

    pub const fn heading(self) -> &'static str {
        self.words().1
    }

    /// Whether the topic is one of the most urgent: a freeze, a revocation that has not passed, a vote that would undo
    /// a decision, or a failed review.
    pub(crate) fn is_alarm(self) -> bool {
        self <= Self::ReviewFailed
    }

    const fn section(self) -> Section {
        match self {
            Self::Stop | Self::RevocationUnopposed | Self::Returning | Self::Outage => {
                Section::Attention
            }
            Self::FreezeEnding | Self::Frozen | Self::FreezeEnded | Self::ReviewFailed => {
                Section::Alarms(self)
            }
            Self::Vote => Section::OpenVotes,
            Self::ProposeAgain => Section::ProposeAgain,
            Self::Decided => Section::Decided,
            _ => Section::Tasks(self),
        }
    }

    /// Whether the notice is about a grant, rather than about a vote or a freeze.
    pub const fn is_about_grant(self) -> bool {
        matches!(
            self,
            Self::Outage
                | Self::Orphaned
                | Self::Expired
                | Self::Expiring
                | Self::ReviewDue
                | Self::Starting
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
pub struct RemedyPage {
    pub label: &'static str,
    pub link: String,
}

/// Something about a vote or a grant that people should know.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct Notice {
    /// The kind of notice, as a stable name.
    #[schemars(with = "String")]
    pub topic: Topic,
    /// Names the notice. It changes when people should be told again, such as on the last day of a vote.
    pub key: String,
    /// The vote or grant that it is about.
    pub proposal_id: ProposalId,
    /// The model or agent, if it is about one.
    pub subject: Option<Subject>,
    /// When the event happens or happened.
    pub at: Timestamp,
    /// The notice in one line.
    pub headline: String,
    /// What follows unless someone acts.
    pub detail: String,
    /// Whether it is about a version that was not seen running at this installation. It may still run elsewhere.
    pub is_spare: bool,
    /// The open stop that it is about. `proposal_id` is then only one of its votes.
    #[serde(skip)]
    pub stop: Option<OpenStop>,
    #[serde(skip)]
    pub remedies: Vec<RemedyPage>,
    /// What `at` is, such as "ends".
    #[serde(skip)]
    pub label: &'static str,
    /// Whether it is about a review whose day has passed.
    #[serde(skip)]
    pub(crate) is_overdue: bool,
    #[serde(skip)]
    pub urgency: Urgency,
    /// Its section for a reader who has no part in it.
    #[serde(skip)]
    pub(crate) section: Section,
    /// The members who approve a vote that a colleague has rejected.
    #[serde(skip)]
    pub(crate) disputed_for: Vec<NodeId>,
    /// Whether it is about an expiry that leaves little time to propose a renewal.
    #[serde(skip)]
    pub is_last_call: bool,

    /// The members whom it concerns, if not all.
    #[serde(skip)]
    pub(crate) audience: Option<Vec<NodeId>>,
    #[serde(skip)]
    pub(crate) since: Timestamp,
}

impl Notice {
    pub(crate) fn new(
        topic: Topic,
        label: &'static str,
        event: &TimelineEvent<'_>,
        headline: String,
    ) -> Self {
        let proposal = event.proposal;
        let decided_at = proposal.ended.as_ref().map(|end| end.at);
        let mut notice = Self::bare(topic, label, proposal.id, event.at, headline);
        notice.subject = system_of(&proposal.content.action).cloned();
        if !event.is_past {
            notice.since = decided_at.unwrap_or(proposal.opened_at);
        }
        notice
    }

    /// The work under a grant has been down since a time.
    pub fn outage(
        subject: &Subject,
        grant: GrantId,
        since: Timestamp,
        headline: String,
        detail: String,
    ) -> Self {
        Self {
            key: format!("outage:{grant} {since}"),
            subject: Some(subject.clone()),
            detail,
            ..Self::bare(Topic::Outage, "since", grant, since, headline)
        }
    }

    pub(crate) fn bare(
        topic: Topic,
        label: &'static str,
        id: ProposalId,
        at: Timestamp,
        headline: String,
    ) -> Self {
        Self {
            topic,
            key: format!("{label}:{id}"),
            proposal_id: id,
            subject: None,
            at,
            headline,
            detail: String::new(),
            is_spare: false,
            stop: None,
            remedies: Vec::new(),
            label,
            is_overdue: false,
            urgency: if topic.is_alarm() {
                Urgency::Alarm
            } else {
                Urgency::Task
            },
            section: topic.section(),
            disputed_for: Vec::new(),
            is_last_call: false,

            audience: None,
            since: at,
        }
    }

    /// Turns the warning of a grant's end into information. The key changes, so that it is sent again if that is undone.
    pub fn make_spare(&mut self) {
        self.is_spare = true;
        self.section = Section::OtherVersions;
        self.urgency = self.urgency.min(Urgency::Information);
        self.key += " spare";
        "Renew this version only if it still runs somewhere.".clone_into(&mut self.detail);
    }

    /// The same notice under another topic.
    pub(crate) fn with_topic(mut self, topic: Topic) -> Self {
        self.topic = topic;
        self.section = topic.section();
        self
    }

    pub fn section(&self, reader: Option<NodeId>) -> Section {
        let Some(reader) = reader else {
            return self.section;
        };
        match self.section {
            Section::OpenVotes if self.disputed_for.contains(&reader) => Section::Disputed,
            Section::OpenVotes if self.concerns(reader) => Section::YourVotes,
            Section::Tasks(Topic::Objection) if self.concerns(reader) => Section::Disputed,
            section => section,
        }
    }

    /// Whether screens and the feed list it. A reminder or an objection is only news, because a list shows its vote.
    pub fn is_listed(&self) -> bool {
        self.urgency > Urgency::Hidden && !matches!(self.topic, Topic::Reminder | Topic::Objection)
    }

    pub(crate) fn offer(&mut self, label: &'static str, link: String) {
        self.remedies.push(RemedyPage { label, link });
    }

    pub fn concerns(&self, member: NodeId) -> bool {
        let audience = self.audience.as_ref();
        audience.is_none_or(|members| members.contains(&member))
    }

    /// Whether a list shows it to this reader. Advice for some members is left out for the others.
    pub(crate) fn is_shown_to(&self, member: Option<NodeId>) -> bool {
        let is_advice = matches!(self.topic, Topic::ProposeAgain | Topic::RevocationLapsed);
        !is_advice || member.is_none_or(|member| self.concerns(member))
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
    let opened = proposals_with(&[Topic::Vote, Topic::Stop]);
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
/// An objection's key is kept until its vote ends, so that withdrawing and repeating the objection sends no second
/// notice.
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
