//! Members of the group.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;

use super::SettledState;
use super::evidence::EvidenceSummary;
use super::text::plural;
use althing::rules::preview::percent;
use althing::rules::state::ProposalState;
use althing::values::slug::Slug;
use althing::{Digest, Member, NodeId, PublicKey, State, Timestamp};

/// A reference to a member in a view.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct NodeName {
    /// Its id.
    pub id: NodeId,
    /// Its name.
    pub name: String,
}

impl NodeName {
    /// The id and name of a current or former member.
    #[must_use]
    pub fn of(state: &State, id: NodeId) -> Self {
        let name = state.members.name_of(id);
        Self { id, name }
    }

    /// A member under the name that it had as a vote's proposer.
    pub(crate) fn of_proposer(state: &SettledState<'_>, vote: &ProposalState) -> Self {
        let id = vote.content.proposer;
        Self::formerly(state, id, state.former_names().at(id, vote.entry))
    }

    /// A member under the name that it had in a vote.
    pub(crate) fn of_voter(state: &SettledState<'_>, vote: &ProposalState, id: NodeId) -> Self {
        Self::formerly(state, id, state.former_names().in_vote(id, vote))
    }

    fn formerly(state: &State, id: NodeId, former_name: Option<&str>) -> Self {
        let name = former_name.map_or_else(|| state.members.name_of(id), str::to_owned);
        Self { id, name }
    }
}

/// A current or former member.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
#[schemars(rename = "Node")]
pub struct NodeView {
    /// Its id and name.
    #[serde(flatten)]
    pub node: NodeName,
    /// Its weight.
    pub weight: u64,
    /// Its share of the total weight, in percent.
    pub share: String,
    /// Its roles.
    pub roles: BTreeSet<Slug>,
    /// The domain at which it publishes its checkpoints.
    pub domain: Option<Slug>,
    /// Whether it is the host.
    pub is_host: bool,
    /// The fingerprint of its voting key.
    pub voting_key: Option<Digest>,
    /// The fingerprint of its machine key.
    pub machine_key: Option<Digest>,
    /// The time of its admission.
    pub joined_at: Timestamp,
    /// The time of its removal.
    pub left_at: Option<Timestamp>,
    /// Its participation in recent decisions.
    pub participation: Participation,
    /// The evidence against it.
    pub evidence: Vec<EvidenceSummary>,
}

/// A member's participation in the last hundred decisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct Participation {
    /// The number of decisions that it voted on, in time or afterwards for the record.
    pub votes: usize,
    /// The number of decisions that it could vote on.
    pub decisions: usize,
}

/// The last hundred proposals that were decided.
fn last_decided<'a>(state: &'a SettledState<'_>) -> Vec<&'a ProposalState> {
    let is_decided = |it: &&ProposalState| {
        let ended = it.ended.as_ref();
        ended.is_some_and(|end| end.decision.is_some())
    };
    let decided = state.proposals.iter().rev().filter(is_decided);
    decided.take(100).collect()
}

impl Participation {
    /// Counts a member's votes. Those under an earlier name are left out, because the seat may have changed hands.
    fn of(state: &SettledState<'_>, decided: &[&ProposalState], id: NodeId) -> Self {
        let former_names = state.former_names();
        let own = decided
            .iter()
            .filter(|it| former_names.in_vote(id, it).is_none());
        let places = own.filter_map(|it| it.electorate.get(&id));
        let places: Vec<_> = places.collect();
        Self {
            votes: places.iter().filter(|it| it.last_vote().is_some()).count(),
            decisions: places.len(),
        }
    }
}

/// The numbers in words: "7 of the last 9 decisions".
impl fmt::Display for Participation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.decisions {
            0 => f.write_str("nothing was decided yet"),
            all => write!(f, "{} of the last {}", self.votes, plural(all, "decision")),
        }
    }
}

impl NodeView {
    /// The view of a current or former member; `None` for any other id.
    #[must_use]
    pub fn of(state: &SettledState<'_>, id: NodeId) -> Option<Self> {
        let member = state.members.get(id)?;
        let total = state.members.total_weight();
        Some(Self::with(state, (id, member), total, &last_decided(state)))
    }

    fn with(
        state: &SettledState<'_>,
        (id, member): (NodeId, &Member),
        total: u64,
        decided: &[&ProposalState],
    ) -> Self {
        let votes = if member.is_present() {
            member.weight.get()
        } else {
            0
        };
        let evidence = state.evidence.iter().filter(|found| found.node == id);

        Self {
            node: NodeName::of(state, id),
            weight: member.weight.get(),
            share: percent(votes, total),
            roles: member.roles.clone(),
            domain: member.domain.clone(),
            is_host: state.host.node == id,
            voting_key: member.voting_key().map(PublicKey::fingerprint),
            machine_key: member.machine_key.as_ref().map(PublicKey::fingerprint),
            joined_at: member.joined_at,
            left_at: member.left_at,
            participation: Participation::of(state, decided, id),
            evidence: evidence.map(|it| EvidenceSummary::of(state, it)).collect(),
        }
    }
}

/// All members.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct NodeList {
    /// The members, in the order of admission.
    pub nodes: Vec<NodeView>,
    /// The former members, in order of admission.
    pub former: Vec<NodeView>,
    /// The weight of all members.
    pub total_weight: u64,
    /// Warnings about the group's weights and policy.
    pub remarks: Vec<String>,
}

impl NodeList {
    /// The members of a group.
    #[must_use]
    pub fn of(state: &SettledState<'_>) -> Self {
        let (total, decided) = (state.members.total_weight(), last_decided(state));
        let ever = state.members.ever();
        let ever = ever.map(|it| NodeView::with(state, it, total, &decided));
        let (nodes, former) = ever.partition(|node| node.left_at.is_none());
        Self {
            nodes,
            former,
            total_weight: total,
            remarks: state.lint(),
        }
    }
}
