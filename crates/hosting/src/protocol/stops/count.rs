//! Counting the approvals of a stop, by the ledger's rules (CON-6, CON-23).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use althing::rules::state::ProposalState;
use althing::values::share::Share;
use althing::{Action, NodeId, Proposal, ProposalKind, ProposalStatus, State, Timestamp};

type Weights = BTreeMap<NodeId, u64>;

/// When each member last supported an unrecorded minority freeze.
pub(super) type MinorityFreezes = BTreeMap<NodeId, Timestamp>;

#[derive(Debug, Clone, Copy)]
pub(super) struct Approval {
    pub(super) voter: NodeId,
    pub(super) at: Timestamp,
}

/// How a stop reached enough approvals.
pub(super) struct Decided {
    /// The date of the deciding ballot.
    pub(super) at: Timestamp,
    /// The members who had approved by then.
    pub(super) signers: Vec<NodeId>,
    /// The signers who use up their one minority freeze on this stop; empty if it has a majority.
    pub(super) minority: Vec<NodeId>,
}

/// The members and their weights over time.
pub(super) struct Membership<'a> {
    state: &'a State,
    /// In the order in which they passed.
    changes: Vec<WeightChange>,
}

struct WeightChange {
    member: NodeId,
    at: Timestamp,
    /// The member's weight when the vote opened. For its first change, that is the weight with which it joined.
    before: u64,
    after: u64,
}

impl WeightChange {
    fn of(vote: &ProposalState) -> Option<Self> {
        let Action::ChangeNode(change) = &vote.content.action else {
            return None;
        };
        if vote.status != ProposalStatus::Passed {
            return None;
        }
        Some(Self {
            member: change.node,
            at: vote.ended.as_ref()?.at,
            before: vote.electorate.get(&change.node)?.weight.get(),
            after: change.weight?.get(),
        })
    }
}

impl<'a> Membership<'a> {
    pub(super) fn of(state: &'a State) -> Self {
        let votes = state
            .proposals
            .of_kinds(&[ProposalKind::ChangeNode])
            .into_iter();
        let mut changes: Vec<_> = votes.filter_map(WeightChange::of).collect();
        changes.sort_by_key(|change| change.at);
        Self { state, changes }
    }

    pub(super) fn has_changed_since(&self, at: Timestamp) -> bool {
        self.weights_at(at) != self.weights_at(Timestamp::MAX)
    }

    fn weights_at(&self, at: Timestamp) -> Weights {
        let members = &self.state.members;
        // A slow clock may date a stop before the founding.
        let founded_at = members.ever().next().map(|(_, first)| first.joined_at);
        let at = founded_at.map_or(at, |founded_at| founded_at.max(at));

        let mut weights = Weights::new();
        for (id, member) in members.ever() {
            if at < member.joined_at || member.left_at.is_some_and(|left_at| left_at <= at) {
                continue;
            }
            let own = || self.changes.iter().filter(|change| change.member == id);
            let weight = match own().rfind(|change| change.at <= at) {
                Some(last) => last.after,
                None => own()
                    .next()
                    .map_or(member.weight.get(), |first| first.before),
            };
            weights.insert(id, weight);
        }
        weights
    }
}

/// The electorate, thresholds and deadline by which one stop is counted.
pub(super) struct Count<'a> {
    membership: &'a Membership<'a>,
    /// The members who may vote, with their weights when the vote opened.
    electorate: Weights,
    /// The members and weights to count every ballot against. `None` means the members at each ballot's date.
    members: Option<Weights>,
    shares: Vec<Share>,
    is_freeze: bool,
    created_at: Timestamp,
    deadline: Timestamp,
    /// The members who have used up their minority freeze, and so count only towards a majority.
    resting: BTreeSet<NodeId>,
}

impl<'a> Count<'a> {
    /// Counts as the ledger would have, had it recorded each statement at its date. No later change of members alters
    /// the result, so every installation gets the same one whenever the statements arrive.
    pub(super) fn as_dated(
        proposal: &Proposal,
        membership: &'a Membership<'a>,
        pending: &MinorityFreezes,
    ) -> Self {
        let state = membership.state;
        let created_at = proposal.created_at;
        let (rules, deadline) = state.terms_of_vote(proposal, created_at);
        Self {
            membership,
            electorate: membership.weights_at(created_at),
            members: None,
            shares: rules.iter().filter_map(|rule| rule.weight).collect(),
            is_freeze: matches!(proposal.action, Action::EmergencyFreeze { .. }),
            created_at,
            deadline,
            resting: resting(state, pending, created_at),
        }
    }

    /// Counts as the ledger would if it got the statements now. `recorded` is the vote, if the ledger has opened it.
    pub(super) fn as_now(
        proposal: &Proposal,
        recorded: Option<&ProposalState>,
        membership: &'a Membership<'a>,
        pending: &MinorityFreezes,
    ) -> Self {
        let members = membership.weights_at(Timestamp::MAX);
        let mut count = Self::as_dated(proposal, membership, pending);
        count.electorate.clone_from(&members);
        count.members = Some(members);
        if let Some(vote) = recorded {
            let electors = vote.electorate.iter();
            count.electorate = electors.map(|(id, it)| (*id, it.weight.get())).collect();
            count.deadline = vote.deadline;
            count.resting = resting(membership.state, pending, vote.opened_at);
        }
        count
    }

    /// The same count, as if nobody had supported another minority freeze.
    pub(super) fn ignoring_rivals(mut self) -> Self {
        self.resting.clear();
        self
    }

    /// Takes the approvals in the order of their dates, and returns the decision if there is one.
    pub(super) fn decide(&self, approvals: &[Approval]) -> Option<Decided> {
        let mut approvals = approvals.to_vec();
        approvals.retain(|approval| approval.at < self.deadline);
        approvals.sort_by_key(|approval| (approval.at, approval.voter));

        let mut signers = Vec::new();
        for approval in approvals {
            if !self.electorate.contains_key(&approval.voter) {
                continue;
            }
            signers.push(approval.voter);
            let at = approval.at.max(self.created_at);
            if let Some(minority) = self.passes(&signers, at) {
                return Some(Decided {
                    at,
                    signers,
                    minority,
                });
            }
        }
        None
    }

    /// Returns `Some` if these signers are enough at `at`. The value lists those who use up their minority freeze on
    /// the stop.
    fn passes(&self, signers: &[NodeId], at: Timestamp) -> Option<Vec<NodeId>> {
        let dated;
        let members = match &self.members {
            Some(members) => members,
            None => {
                dated = self.membership.weights_at(at);
                &dated
            }
        };

        let opening: u64 = self.electorate.values().sum();
        let total = opening.max(members.values().sum());
        let weight_of = |signer| Some(*self.electorate.get(signer)?.min(members.get(signer)?));
        let is_enough = |weight| self.shares.iter().all(|share| share.is_met(weight, total));

        let weight: u64 = signers.iter().filter_map(weight_of).sum();
        if !self.is_freeze || weight > total / 2 {
            return is_enough(weight).then(Vec::new);
        }
        let rested = || signers.iter().filter(|it| !self.resting.contains(it));
        is_enough(rested().filter_map(weight_of).sum()).then(|| rested().copied().collect())
    }

    /// The members whose approval would help, and the minimum number of them that has to approve.
    pub(super) fn missing(&self, approvals: &[Approval]) -> (Vec<NodeId>, usize) {
        let mut signers: Vec<_> = approvals.iter().map(|approval| approval.voter).collect();
        let members = self.membership.state.members.iter().map(|(id, _)| id);
        let others: Vec<_> = members
            .filter(|id| self.electorate.contains_key(id) && !signers.contains(id))
            .collect();
        if signers.is_empty() {
            return (others, 0);
        }

        let decides = |signers: &[NodeId], last: NodeId| {
            let all = [signers, &[last]].concat();
            self.passes(&all, Timestamp::MAX).is_some()
        };
        // Members who have used their minority freeze count for less, whatever their weight.
        let mut deciders = others.clone();
        deciders.retain(|other| decides(&signers, *other));
        if !deciders.is_empty() {
            return (deciders, 1);
        }

        // No single member is enough, so add the heaviest ones until one more approval would decide.
        let mut heaviest = others.clone();
        heaviest.sort_by_key(|other| Reverse(self.electorate.get(other)));
        let mut needed = 1;
        for (index, other) in heaviest.iter().enumerate() {
            signers.push(*other);
            needed += 1;
            let mut rest = heaviest.iter().skip(index + 1);
            if rest.any(|last| decides(&signers, *last)) {
                break;
            }
        }
        let needed = needed.min(others.len());
        (others, needed)
    }
}

/// The members who can't support another minority freeze in a vote that opens at `opened_at`, because their last one is
/// too recent.
fn resting(state: &State, pending: &MinorityFreezes, opened_at: Timestamp) -> BTreeSet<NodeId> {
    let mut resting = BTreeSet::new();
    for (id, member) in state.members.iter() {
        let last = member.last_minority_freeze().max(pending.get(&id).copied());
        if last.is_some_and(|last| opened_at < last.saturating_add(State::BRAKE_REST)) {
            resting.insert(id);
        }
    }
    resting
}
