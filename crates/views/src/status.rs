//! What needs attention: votes, renewals, freezes and evidence.

mod items;
mod shared_agenda;

use serde::Serialize;

pub use items::{StatusItem, StatusSubject};
pub use shared_agenda::SharedAgenda;
pub(crate) use shared_agenda::SharedItem;

use super::SettledState;
use super::authorizations::{FreezeView, GrantView};
use super::evidence::{EvidenceList, EvidenceSummary};
use super::nodes::NodeName;
use super::proposals::{MemberVote, ProposalEnd, ProposalSummary, ProposalView};
use super::uses::UnauthorizedUse;
use crate::model::notices::{Notice, RECENT, Topic};
use althing::rules::state::ProposalState;
use althing::{NodeId, Timestamp};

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

/// The text to show if the agenda is empty.
pub const NOTHING_WAITS: &str = "Nothing needs attention.";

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
