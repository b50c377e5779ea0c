//! An item of the agenda as text, worded the same in the terminal, mail, the feed and an exported page.

use std::fmt;

use crate::SettledState;
use crate::evidence::EvidenceSummary;
use crate::links::{self, LinkStyle};
use crate::model::notices::{Notice, Topic};
use crate::model::stopped_work::LedgerOnly;
use crate::text::time;
use crate::uses::UnauthorizedUse;
use crate::wording::names::Names;
use crate::wording::warnings::Warnings;
use althing::{Digest, GrantId, GrantKind, ProposalId, Timestamp};

/// One pending item or recent decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusItem {
    /// The item in a sentence, generated from the signed terms.
    pub sentence: String,
    /// What the item is about.
    pub subject: StatusSubject,
    /// When it began.
    pub since: Timestamp,
    /// What `at` is, such as "until".
    pub label: &'static str,
    /// When it happens or happened.
    pub at: Timestamp,
    /// A further sentence; may be empty.
    pub remark: String,
}

/// What the item is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StatusSubject {
    /// A proposal.
    Proposal(ProposalId),
    /// An open stop, with one of its votes and the page on which members join it.
    Stop(ProposalId, String),
    /// A grant.
    Grant(GrantId),
    /// The evidence in an entry.
    Evidence(u64),
    /// The uses of a model or agent, by its kind and name.
    Uses(GrantKind, String),
}

impl StatusSubject {
    /// A link to the subject.
    #[must_use]
    pub fn link(&self, links: LinkStyle) -> String {
        match self {
            Self::Stop(_, page) if matches!(links, LinkStyle::Paths) => page.clone(),
            Self::Proposal(id) | Self::Stop(id, _) => links.proposal(*id),
            Self::Grant(id) => links.grant(*id),
            Self::Evidence(seq) => links.evidence(*seq),
            Self::Uses(kind, name) => links.uses(*kind, name),
        }
    }
}

/// The id of a proposal or grant, the number of an entry, or the hash of a name.
impl fmt::Display for StatusSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Proposal(id) | Self::Stop(id, _) | Self::Grant(id) => id.fmt(f),
            Self::Evidence(seq) => seq.fmt(f),
            Self::Uses(kind, name) => write!(f, "{kind}-{}", Digest::of(name.as_bytes())),
        }
    }
}

impl StatusItem {
    /// The time and the remark, worded to stay correct when read later.
    #[must_use]
    pub fn lasting_note(&self) -> String {
        let note = format!("{} {} UTC. {}", self.label, time(self.at), self.remark);
        note.trim_end().to_owned()
    }
}

impl From<&UnauthorizedUse> for StatusItem {
    fn from(found: &UnauthorizedUse) -> Self {
        Self {
            sentence: found.sentence.clone(),
            subject: StatusSubject::Uses(found.kind, found.name.clone()),
            since: found.days.first().map_or(found.last, |it| it.day),
            label: "last",
            at: found.last,
            remark: "From this installation's records; not in the shared ledger.".to_owned(),
        }
    }
}

impl From<&EvidenceSummary> for StatusItem {
    fn from(found: &EvidenceSummary) -> Self {
        Self {
            sentence: found.sentence.clone(),
            subject: StatusSubject::Evidence(found.seq),
            since: found.at,
            label: "found",
            at: found.at,
            remark: String::new(),
        }
    }
}

impl Notice {
    pub fn link(&self) -> String {
        self.status_subject().link(LinkStyle::Paths)
    }

    fn status_subject(&self) -> StatusSubject {
        if let Some(stop) = &self.stop {
            StatusSubject::Stop(self.proposal_id, links::open_stop(stop))
        } else if self.topic.is_about_grant() {
            StatusSubject::Grant(self.proposal_id)
        } else {
            StatusSubject::Proposal(self.proposal_id)
        }
    }

    /// Adds the vote's warnings to the notice, for standalone text that has no card to show what the vote would stop.
    #[must_use]
    pub fn with_warnings(&self, state: &SettledState<'_>, names: &Names<'_>) -> Self {
        let mut notice = self.clone();
        let is_about_vote = match self.topic {
            Topic::Objection | Topic::Reminder | Topic::Vote => true,
            // Only its button leads to a signature.
            Topic::ProposeAgain => !self.remedies.is_empty(),
            _ => false,
        };
        if is_about_vote && let Some(vote) = state.proposals.get(self.proposal_id) {
            for warning in Warnings::of_vote(state, names, vote, &LedgerOnly).important() {
                notice.detail += &format!(" Warning: {}", warning.text);
            }
        }
        notice
    }

    pub fn item(&self) -> StatusItem {
        StatusItem {
            sentence: self.headline.clone(),
            subject: self.status_subject(),
            since: self.since,
            label: self.label,
            at: self.at,
            remark: self.detail.clone(),
        }
    }
}
