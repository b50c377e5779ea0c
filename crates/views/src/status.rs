//! What needs attention: votes, renewals, freezes and evidence.

use std::{fmt, io};

use serde::Serialize;

use super::SettledState;
use super::authorizations::{FreezeView, GrantView};
use super::board::progress::{OUTGROWN, can_be_proposed_again, freeze_status, is_outgrown};
use super::board::register::{NOTICE, Review};
use super::evidence::{EvidenceList, EvidenceSummary};
use super::forms::ProposalForm;
use super::nodes::NodeName;
use super::pages::LinkStyle;
use super::proposals::{MemberVote, ProposalEnd, ProposalSummary, ProposalView};
use super::text::{distance, plural, time};
use super::uses::UnauthorizedUse;
use althing::records::UseCounts;
use althing::rules::grants::CheckReason;
use althing::rules::state::VoteEnd;
use althing::values::time::Seconds;
use althing::{Digest, Grant, GrantId, GrantKind, NodeId, ProposalId, State, Timestamp};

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
    /// The grants that would expire before a vote opened now ends.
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
        let names: Vec<&str> = self.waits_for.iter().map(|it| it.name.as_str()).collect();
        match names.as_slice() {
            [] => "Everybody has voted.".to_owned(),
            [only] => format!("Waiting for {only}."),
            [some @ .., last] if some.len() < 4 => {
                format!("Waiting for {} and {last}.", some.join(", "))
            }
            [some @ .., _, _] => {
                let (some, others) = some.split_at(3);
                let others = plural(others.len() + 2, "other");
                format!("Waiting for {} and {others}.", some.join(", "))
            }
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
        let evidence = EvidenceList::of(state).evidence.into_iter();
        let grants = state.grants.iter();
        let ending = grants.filter(|(id, it)| ends_soon(state, *id, it));
        let ending = ending.map(|(id, it)| GrantView::of(state, id, it));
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

    /// Adds the unauthorized uses from the member's own records.
    #[must_use]
    pub fn with_uses(
        mut self,
        state: &SettledState<'_>,
        uses: Result<&UseCounts, &io::Error>,
    ) -> Self {
        self.unauthorized = match uses {
            Ok(uses) => UnauthorizedUse::all(state, uses),
            Err(error) => vec![UnauthorizedUse::unknown(self.at, error)],
        };
        self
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
    pub(crate) const DECIDED: &'static str = "Recently decided";

    #[doc(hidden)]
    pub const REVIEWS: &'static str = "Reviews due";

    /// The heading of votes that wait for the member itself.
    pub const YOURS: &'static str = "Waiting for your vote";

    /// The heading of models and agents that this member used without authorization.
    pub const UNAUTHORIZED: &'static str = "Used without being allowed";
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
    /// A link to it.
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
    /// Returns whether it needs no further action.
    #[must_use]
    pub fn is_over(&self, now: Timestamp) -> bool {
        self.time.is_some_and(|(_, at)| at <= now)
    }

    /// The time and the remark, worded relative to now.
    #[must_use]
    pub fn note(&self, now: Timestamp) -> String {
        self.said(|at| format!(", {}", distance(now, at)))
    }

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
            "Other open votes"
        };
        let sections = [
            ("Frozen", true, items(&self.freezes)),
            ("Conflicting signatures", true, items(&self.evidence)),
            (StatusSection::YOURS, false, items(mine)),
            (others_title, false, items(others)),
            ("Expiring soon", false, items(&self.ending)),
            (StatusSection::UNAUTHORIZED, true, items(&self.unauthorized)),
            (
                StatusSection::DECIDED,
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

    /// As [`sections`](Self::sections), but an open freeze says that it is not in force, and who can change that.
    /// It adds the reviews that are due.
    #[doc(hidden)]
    #[must_use]
    pub fn sections_in(&self, state: &State) -> Vec<StatusSection> {
        let mut sections = self.sections();
        for item in sections.iter_mut().flat_map(|section| &mut section.items) {
            if let StatusSubject::Proposal(id) = item.subject
                && let Some(proposal) = state.proposals.get(id)
                && let Some(status) = freeze_status(state, proposal, self.at).or_else(|| {
                    is_outgrown(state, proposal).then(|| {
                        match can_be_proposed_again(state, proposal) {
                            true => format!("{OUTGROWN} Propose it again."),
                            false => OUTGROWN.to_owned(),
                        }
                    })
                })
            {
                item.remark = status;
            }
        }
        let reviews = Review::all(state, self.at, self.at.saturating_add(NOTICE));
        if !reviews.is_empty() {
            let place = sections
                .iter()
                .position(|section| section.title == StatusSection::DECIDED);
            let section = StatusSection {
                title: StatusSection::REVIEWS,
                is_urgent: false,
                items: reviews.iter().map(|review| review.item(self.at)).collect(),
            };
            sections.insert(place.unwrap_or(sections.len()), section);
        }
        sections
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
            time: Some((vote.proposal.status.name(), vote.ended.at)),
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

/// The votes that ended behind an entry, or in the last 30 days for who never looked.
fn ended_votes(state: &SettledState<'_>, since: Option<u64>) -> Vec<EndedVote> {
    let is_new = |end: &VoteEnd| match since {
        Some(entry) => end.entry > entry,
        None => end.at.saturating_add(Seconds::days(30)) > state.at,
    };
    let proposals = state.proposals.iter();
    let ended =
        proposals.filter_map(|it| Some((it.ended.as_ref().filter(|it| is_new(it))?.entry, it)));
    let mut ended: Vec<_> = ended.collect();
    ended.sort_by_key(|(entry, _)| *entry);
    let votes = ended.into_iter().filter_map(|(_, proposal)| {
        let view = ProposalView::of(state, proposal);
        Some(EndedVote {
            ended: view.ended?,
            proposal: view.summary,
        })
    });
    votes.collect()
}

/// Returns whether a vote on the same terms might be too late to renew a grant.
fn ends_soon(state: &SettledState<'_>, id: GrantId, grant: &Grant) -> bool {
    use CheckReason::{Expired, Revoked};
    let is_over =
        matches!(grant.state(state.at), Expired | Revoked) || state.ending(id, grant).is_some();
    let Some((end, given_by)) = grant.expires_at.zip(state.proposals.get(id)) else {
        return false;
    };
    let action = &given_by.content.action;
    let rules = state.constitution.rules(&state.policy, action);
    let voting = rules.iter().map(|rule| rule.voting).max();
    !is_over && end <= state.at.saturating_add(voting.unwrap_or(Seconds::ZERO))
}
