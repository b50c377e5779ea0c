//! What needs attention: votes, renewals, freezes and evidence.

#[doc(hidden)]
mod notice_items;

use std::fmt;

use serde::Serialize;

use super::SettledState;
use super::authorizations::{FreezeView, GrantView};
use super::evidence::{EvidenceList, EvidenceSummary};
use super::forms::ProposalForm;
use super::nodes::NodeName;
use super::proposals::{MemberVote, ProposalEnd, ProposalSummary, ProposalView};
use super::text::time;
use super::uses::UnauthorizedUse;
use crate::links::LinkStyle;
use crate::model::notices::{Notice, RECENT, Topic};
use crate::model::outcome::Outcome;
use crate::model::sections::{OTHER_VOTES, Section, lists};
use crate::model::timeline::Timeline;
use crate::wording::names::Names;
use crate::wording::reasons;
use crate::wording::words::{self, listed};
use althing::authorization::VoteBrief;
use althing::rules::state::ProposalState;
use althing::{Digest, GrantId, GrantKind, NodeId, ProposalId, Timestamp};

/// What needs the attention of one member, or of the whole group.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct StatusView {
    /// The time that the view is for.
    pub at: Timestamp,
    /// The member; absent if the view is for the whole group.
    pub node: Option<NodeName>,
    /// The open votes, the next deadline first.
    pub votes: Vec<OpenVote>,
    /// The votes that ended after the given entry, in the order in which they ended.
    pub ended: Vec<EndedVote>,
    /// The grants that expire within five weeks and a voting period, unless another grant takes their place.
    pub ending: Vec<GrantView>,
    /// The active freezes.
    pub freezes: Vec<FreezeView>,
    /// The evidence that the group has not acted on yet.
    pub evidence: Vec<EvidenceSummary>,
    /// The models and agents that this member used without authorization. Other members' uses are private.
    pub unauthorized: Vec<UnauthorizedUse>,
}

/// An open vote.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct OpenVote {
    /// The proposal.
    #[serde(flatten)]
    pub proposal: ProposalSummary,
    /// The requirements that it does not meet yet, in words.
    pub shortfalls: Vec<String>,
    /// The members whose votes it waits for.
    pub waits_for: Vec<NodeName>,
    /// The member's own vote; absent if it is not in the electorate, or no member was given.
    pub own: Option<MemberVote>,
}

impl OpenVote {
    /// The members whose votes it waits for, in words.
    #[must_use]
    pub fn waiting(&self) -> String {
        match listed(self.waits_for.iter().map(|member| member.name.clone())) {
            Some(names) => format!("Waiting for {names}."),
            None => "Everybody has voted.".to_owned(),
        }
    }
}

/// A vote that is over.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct EndedVote {
    /// The proposal.
    #[serde(flatten)]
    pub proposal: ProposalSummary,
    /// How it ended.
    pub ended: ProposalEnd,
}

impl StatusView {
    /// The status for `node` or the whole group, with the decisions after an entry.
    #[must_use]
    pub fn of(state: &SettledState<'_>, node: Option<NodeId>, since: Option<u64>) -> Self {
        let notices = Timeline::for_notices(state).notices(&Names::of(state));
        Self::with_notices(state, node, since, &notices)
    }

    /// Like [`of`](Self::of), for a caller that already has the notices.
    #[doc(hidden)]
    #[must_use]
    pub fn with_notices(
        state: &SettledState<'_>,
        node: Option<NodeId>,
        since: Option<u64>,
        notices: &[Notice],
    ) -> Self {
        let evidence = EvidenceList::of(state).evidence.into_iter();
        let expiring = notices
            .iter()
            .filter(|notice| notice.topic == Topic::Expiring);
        let ending = expiring.filter_map(|notice| {
            let id = notice.proposal_id;
            Some(GrantView::of(state, id, state.grants.get(id)?))
        });

        Self {
            at: state.at,
            node: node.map(|node| NodeName::of(state, node)),
            votes: open_votes(state, node),
            ended: ended_votes(state, since),
            ending: ending.collect(),
            freezes: FreezeView::all(state, None),
            evidence: evidence.filter(|it| !it.is_judged).collect(),
            unauthorized: Vec::new(),
        }
    }
}

/// A heading with its items, worded the same in the terminal, the pages and the feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusSection {
    /// The heading.
    pub title: &'static str,
    /// Whether it reports a problem, rather than something that is merely due.
    pub is_urgent: bool,
    /// The items.
    pub items: Vec<StatusItem>,
}

impl StatusSection {
    /// The heading of votes that wait for the member itself.
    pub const YOURS: &'static str = Section::YourVotes.heading();

    /// The heading of models and agents that this member used without authorization.
    pub const UNAUTHORIZED: &'static str = Section::Unauthorized.heading();
}

/// One pending item or recent decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusItem {
    /// The item in a sentence, generated from the signed terms.
    pub sentence: String,
    /// What the item is about.
    pub subject: StatusSubject,
    /// When it began.
    pub since: Timestamp,
    /// A time with its label, such as "until".
    pub time: Option<(&'static str, Timestamp)>,
    /// A further sentence; may be empty.
    pub remark: String,
    /// A prefilled proposal that would resolve the item, with its label.
    pub remedy: Option<(&'static str, ProposalForm)>,
}

/// What the item is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StatusSubject {
    /// A proposal.
    Proposal(ProposalId),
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
            Self::Proposal(id) => links.proposal(*id),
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
            Self::Proposal(id) | Self::Grant(id) => id.fmt(f),
            Self::Evidence(seq) => seq.fmt(f),
            Self::Uses(kind, name) => write!(f, "{kind}-{}", Digest::of(name.as_bytes())),
        }
    }
}

impl StatusItem {
    /// The time and the remark, worded to stay correct when read later.
    #[must_use]
    pub fn lasting_note(&self) -> String {
        self.said(|_| String::new())
    }

    fn said(&self, distance: impl Fn(Timestamp) -> String) -> String {
        let when = self
            .time
            .map(|(what, at)| format!("{what} {} UTC{}. ", time(at), distance(at)));
        (when.unwrap_or_default() + &self.remark)
            .trim_end()
            .to_owned()
    }
}

/// The text to show if the status has no sections.
pub const NOTHING_WAITS: &str = "Nothing needs attention.";

impl StatusView {
    /// The sections, the most urgent first.
    #[must_use]
    pub fn sections(&self) -> Vec<StatusSection> {
        let is_mine = |vote: &&OpenVote| vote.own.as_ref().is_some_and(|own| own.is_awaited);
        let (mine, others): (Vec<_>, Vec<_>) = self.votes.iter().partition(is_mine);
        let others_title = if mine.is_empty() {
            "Open votes"
        } else {
            OTHER_VOTES
        };

        let sections = [
            ("Frozen", true, items(&self.freezes)),
            (Section::Conflicts.heading(), true, items(&self.evidence)),
            (StatusSection::YOURS, false, items(mine)),
            (others_title, false, items(others)),
            ("Expiring soon", false, items(&self.ending)),
            (StatusSection::UNAUTHORIZED, true, items(&self.unauthorized)),
            (
                Section::Decided.heading(),
                false,
                items(self.ended.iter().rev()),
            ),
        ];

        let sections = sections.into_iter().filter(|(.., items)| !items.is_empty());
        let sections = sections.map(|(title, is_urgent, items)| StatusSection {
            title,
            is_urgent,
            items,
        });
        sections.collect()
    }

    /// The sections of a feed: these notices, each with its warnings, and then the view's findings and decisions.
    pub(crate) fn sections_with(
        &self,
        state: &SettledState<'_>,
        names: &Names<'_>,
        notices: &[Notice],
    ) -> Vec<StatusSection> {
        let reader = self.node.as_ref().map(|node| node.id);
        let mut all = Vec::new();
        for notice in notices {
            let mut item = notice.with_warnings(state, names).item();
            if notice.topic == Topic::Vote {
                let vote = state.proposals.get(notice.proposal_id).map(VoteBrief::of);
                for objection in vote.iter().flat_map(VoteBrief::objections) {
                    item.remark += &format!(" {}", reasons::comment(names, objection));
                }
            }
            all.push((notice.section(reader), item));
        }
        all.extend(
            self.evidence
                .iter()
                .map(|it| (Section::Conflicts, it.into())),
        );
        all.extend(
            self.unauthorized
                .iter()
                .map(|it| (Section::Unauthorized, it.into())),
        );

        for vote in self.ended.iter().rev() {
            let mut item = StatusItem::from(vote);
            if let Some(proposal) = state.proposals.get(vote.proposal.proposal_id) {
                let effect = words::headline(state, names, proposal);
                item.sentence = match proposal.status {
                    althing::ProposalStatus::Passed => effect,
                    _ => format!("Not adopted: {effect}"),
                };
            }
            all.push((Section::Decided, item));
        }

        let sections = lists(all).into_iter().map(|list| StatusSection {
            title: list.heading,
            is_urgent: list.section <= Section::Unauthorized,
            items: list.items,
        });
        sections.collect()
    }
}

fn items<'a, T: 'a>(all: impl IntoIterator<Item = &'a T>) -> Vec<StatusItem>
where
    StatusItem: From<&'a T>,
{
    all.into_iter().map(StatusItem::from).collect()
}

impl From<&FreezeView> for StatusItem {
    fn from(freeze: &FreezeView) -> Self {
        Self {
            sentence: freeze.sentence.clone(),
            subject: StatusSubject::Proposal(freeze.by),
            since: freeze.from,
            time: Some(("ends", freeze.until)),
            remark: String::new(),
            remedy: Some(("Propose to lift it", ProposalForm::lift(&freeze.target))),
        }
    }
}

impl From<&UnauthorizedUse> for StatusItem {
    fn from(found: &UnauthorizedUse) -> Self {
        let allow = |subject| ProposalForm::allow(found.kind, &subject);
        let subject = found.subject().filter(|_| found.needs_grant);
        Self {
            sentence: found.sentence.clone(),
            subject: StatusSubject::Uses(found.kind, found.name.clone()),
            since: found.days.first().map_or(found.last, |it| it.day),
            time: Some(("last", found.last)),
            remark: "From this installation's records; not in the shared ledger.".to_owned(),
            remedy: subject.map(|it| ("Propose to allow it", allow(it))),
        }
    }
}

impl From<&EvidenceSummary> for StatusItem {
    fn from(found: &EvidenceSummary) -> Self {
        Self {
            sentence: found.sentence.clone(),
            subject: StatusSubject::Evidence(found.seq),
            since: found.at,
            time: Some(("found", found.at)),
            remark: String::new(),
            remedy: None,
        }
    }
}

impl From<&OpenVote> for StatusItem {
    fn from(vote: &OpenVote) -> Self {
        Self {
            sentence: vote.proposal.preview.sentence.clone(),
            subject: StatusSubject::Proposal(vote.proposal.proposal_id),
            since: vote.proposal.opened_at,
            time: Some(("until", vote.proposal.deadline)),
            remark: vote.waiting(),
            remedy: None,
        }
    }
}

impl From<&GrantView> for StatusItem {
    fn from(grant: &GrantView) -> Self {
        Self {
            sentence: grant.sentence.clone(),
            subject: StatusSubject::Grant(grant.id),
            since: grant.granted_at,
            time: grant.expires_at.map(|end| ("ends", end)),
            remark: String::new(),
            remedy: Some(("Propose to renew it", ProposalForm::renew(grant))),
        }
    }
}

impl From<&EndedVote> for StatusItem {
    fn from(vote: &EndedVote) -> Self {
        Self {
            sentence: vote.proposal.preview.sentence.clone(),
            subject: StatusSubject::Proposal(vote.proposal.proposal_id),
            since: vote.ended.at,
            time: Some((Outcome::of_summary(&vote.proposal).name(), vote.ended.at)),
            remark: String::new(),
            remedy: None,
        }
    }
}

fn open_votes(state: &SettledState<'_>, node: Option<NodeId>) -> Vec<OpenVote> {
    let open = state.proposals.open().map(|proposal| {
        let view = ProposalView::of(state, proposal);
        let awaited = view.votes.iter().filter(|it| it.is_awaited);
        OpenVote {
            waits_for: awaited.map(|it| it.voter.clone()).collect(),
            own: view.votes.into_iter().find(|it| Some(it.voter.id) == node),
            shortfalls: view.shortfalls,
            proposal: view.summary,
        }
    });
    let mut votes: Vec<OpenVote> = open.collect();
    votes.sort_by_key(|vote| vote.proposal.deadline);
    votes
}

/// The votes that ended after the entry `since`, or in the last 30 days if no entry is given, the latest first.
#[doc(hidden)]
pub fn ended_since<'a>(
    state: &'a SettledState<'_>,
    since: Option<u64>,
) -> impl Iterator<Item = &'a ProposalState> {
    let ended = state.proposals.last_ended();
    let recent = ended.take_while(move |(_, end)| match since {
        Some(entry) => end.entry > entry,
        None => end.at.saturating_add(RECENT) > state.at,
    });
    recent.map(|(proposal, _)| proposal)
}

fn ended_votes(state: &SettledState<'_>, since: Option<u64>) -> Vec<EndedVote> {
    let ended = Vec::from_iter(ended_since(state, since));
    let votes = ended.into_iter().rev().filter_map(|proposal| {
        let view = ProposalView::of(state, proposal);
        Some(EndedVote {
            ended: view.ended?,
            proposal: view.summary,
        })
    });
    votes.collect()
}
