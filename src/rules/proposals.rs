//! All proposals, with indexes that keep the cost of an event independent of how many there are.
//!
//! The indexes refer to a proposal by its position in the order of opening. Four of them (`passed`, `superseded`,
//! `scheduled` and `deadlines`) are the queues from which `due` takes the next event, in that order.

mod lookup;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::action::{Action, FreezeTarget};
use super::kind::GrantKind;
use super::paging::shared_map::{SharedLog, SharedMap, SharedSet};
use super::paging::stored::{stored_as_json, stored_fields};
use super::state::{CastVote, ProposalState, ProposalStatus, VoteEnd};
use super::statements::id_of;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, NodeId, ProposalId, Subject};
use crate::values::time::Timestamp;

/// All proposals, in the order in which they were opened.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Proposals {
    all: SharedLog<ProposalId, ProposalState>,
    #[serde(skip)]
    open: SharedSet<usize>,
    #[serde(skip)]
    deadlines: SharedSet<(Timestamp, usize)>,
    /// The open proposals, by what could supersede them.
    #[serde(skip)]
    conflict_keys: SharedSet<(ConflictKey, usize)>,
    /// The proposal that has just passed, until its effect is applied.
    #[serde(skip)]
    passed: Option<usize>,
    /// The open proposals that the last decision supersedes, until that is recorded.
    #[serde(skip)]
    superseded: SharedSet<usize>,
    /// The open proposals that have the approvals to pass early.
    #[serde(skip)]
    passing: SharedSet<usize>,
    /// The proposals in `passing` whose decision is due now. The two sets differ only if a failover came between a
    /// deciding vote and its decision, or a rule needs no approval at all.
    #[serde(skip)]
    scheduled: SharedSet<usize>,
    /// All proposals, by the tags that [`lookup`] searches for.
    #[serde(skip)]
    tags: SharedSet<(lookup::Tag, usize)>,
    /// The proposals that have ended, by the entry that ended them.
    #[serde(skip)]
    ended: SharedMap<u64, usize>,
    /// The freezes and revocations that have passed.
    #[serde(skip)]
    stops: SharedMap<usize, ProposalId>,
}

stored_fields! {
    Proposals { all, open, deadlines, conflict_keys, passed, superseded, passing, scheduled, tags, ended, stops }
}

stored_as_json!(ConflictKey);

/// What a decision and an older proposal must share for [`Action::overtakes`] to hold.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum ConflictKey {
    Subject(GrantKind, Subject),
    Grant(GrantId),
    Freeze(FreezeTarget),
    Member(NodeId),
    Policy,
}

impl ConflictKey {
    /// The key of the open proposals that a decision for `action` may supersede.
    fn of_decision(action: &Action) -> Option<Self> {
        match action {
            Action::EmergencyFreeze { target, .. } => Some(Self::Freeze(target.clone())),
            Action::ReplaceKey { keys } => Some(Self::Member(keys.node)),
            Action::ChangeNode(change) => Some(Self::Member(change.node)),
            Action::UpdatePolicy { .. } => Some(Self::Policy),
            _ => action.revokes().map(|(kind, terms)| match terms.grant_id {
                Some(grant) => Self::Grant(grant),
                None => Self::Subject(kind, terms.subject.clone()),
            }),
        }
    }

    /// The keys under which an open proposal for `action` may be superseded.
    fn of_open(action: &Action) -> Vec<Self> {
        if let Some((kind, terms)) = action.grants() {
            let replaced = terms.replaces.iter().copied().map(Self::Grant);
            return replaced
                .chain([Self::Subject(kind, terms.subject.clone())])
                .collect();
        }
        match action {
            Action::LiftFreeze { target } => vec![Self::Freeze(target.clone())],
            Action::ReplaceKey { .. } | Action::ChangeNode(_) | Action::UpdatePolicy { .. } => {
                Self::of_decision(action).into_iter().collect()
            }
            _ => Vec::new(),
        }
    }
}

impl Proposals {
    /// Looks up a proposal by id.
    #[must_use]
    pub fn get(&self, proposal: ProposalId) -> Option<&ProposalState> {
        self.all.get(proposal)
    }

    /// The proposal whose statement has this hash.
    #[must_use]
    pub fn named(&self, hash: &Digest) -> Option<&ProposalState> {
        self.get(id_of(hash)).filter(|found| found.hash == *hash)
    }

    /// All proposals in the order in which they were opened.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &ProposalState> {
        self.all.iter().map(|(_, proposal)| proposal)
    }

    /// The ids of all proposals in the order in which they were opened. No proposal is read.
    pub fn ids(&self) -> impl Iterator<Item = ProposalId> {
        self.all.keys()
    }

    /// Like [`get`](Self::get), but a proposal that has to be read from a snapshot does not stay in memory.
    pub(crate) fn peek(&self, proposal: ProposalId) -> Option<Arc<ProposalState>> {
        self.all.peek(proposal)
    }

    /// See [`State::unread`](super::State::unread).
    pub(super) fn unread(&self) -> Self {
        Self {
            all: self.all.unread(),
            ..self.clone()
        }
    }

    /// Iterates over the open proposals, oldest first.
    pub fn open(&self) -> impl Iterator<Item = &ProposalState> {
        self.open.keys().filter_map(|place| self.at(*place))
    }

    /// The open proposals that are scheduled for an early decision, oldest first.
    pub(super) fn scheduled(&self) -> impl Iterator<Item = &ProposalState> {
        self.scheduled.keys().filter_map(|place| self.at(*place))
    }

    /// Clears the scheduled decisions. They must directly follow the entry that caused them.
    pub(super) fn clear_scheduled(&mut self) {
        if !self.scheduled.is_empty() {
            self.scheduled = SharedSet::default();
        }
    }

    /// Schedules a decision for every proposal that can pass early.
    pub(super) fn schedule_all(&mut self) {
        self.scheduled.clone_from(&self.passing);
    }

    /// Stores the result of a recount.
    pub(super) fn set_passing(&mut self, id: ProposalId, is_passing: bool) {
        let Some(place) = self.all.position(id) else {
            return;
        };
        if is_passing {
            self.passing.insert(place, ());
        } else {
            self.passing.remove(&place);
        }
    }

    /// Schedules a decision for one proposal, if it can pass early.
    pub(super) fn schedule(&mut self, id: ProposalId) {
        if let Some(place) = self.all.position(id)
            && self.passing.contains(&place)
        {
            self.scheduled.insert(place, ());
        }
    }

    fn at(&self, place: usize) -> Option<&ProposalState> {
        self.all.at(place).map(|(_, proposal)| proposal)
    }

    /// The proposal that has passed and whose effect has not been applied yet.
    pub(super) fn passed(&self) -> Option<&ProposalState> {
        self.passed.and_then(|place| self.at(place))
    }

    /// The oldest proposal that the last decision supersedes and that is still open.
    pub(super) fn superseded(&self) -> Option<&ProposalState> {
        self.superseded
            .keys()
            .next()
            .and_then(|place| self.at(*place))
    }

    /// The open proposal with the earliest deadline. On a tie, it is the one that was opened first.
    pub(super) fn first_due(&self) -> Option<&ProposalState> {
        let (_, place) = self.deadlines.keys().next()?;
        self.at(*place)
    }

    pub(super) fn add(&mut self, proposal: ProposalState) {
        let deadline = proposal.deadline;
        let conflict_keys = ConflictKey::of_open(&proposal.content.action);
        let tags = self.tags_of(&proposal.content);
        let place = self.all.insert(proposal.id, proposal);
        for tag in tags {
            self.tags.insert((tag, place), ());
        }
        self.open.insert(place, ());
        self.deadlines.insert((deadline, place), ());
        for key in conflict_keys {
            self.conflict_keys.insert((key, place), ());
        }
    }

    /// Removes all other votes from the queues, so that only `ids` are ever decided. The others keep the status `Open`,
    /// so use this only on a forecast's clone.
    pub(super) fn keep_open(&mut self, ids: impl IntoIterator<Item = ProposalId>) {
        let open = std::mem::take(&mut self.open);
        let passing = std::mem::take(&mut self.passing);
        let scheduled = std::mem::take(&mut self.scheduled);
        self.deadlines = SharedSet::default();

        for id in ids {
            let Some(place) = self.all.position(id).filter(|place| open.contains(place)) else {
                continue;
            };
            self.open.insert(place, ());
            if let Some(deadline) = self.at(place).map(|vote| vote.deadline) {
                self.deadlines.insert((deadline, place), ());
            }
            if passing.contains(&place) {
                self.passing.insert(place, ());
            }
            if scheduled.contains(&place) {
                self.scheduled.insert(place, ());
            }
        }
    }

    /// Moves every deadline that has passed by `now` to `end`. A failover uses this for the votes that ran out while
    /// there was no host.
    pub(super) fn extend(&mut self, now: Timestamp, end: Timestamp) {
        let deadlines = self.deadlines.clone();
        for &(deadline, place) in deadlines
            .keys()
            .take_while(|(deadline, _)| *deadline <= now)
        {
            self.deadlines.remove(&(deadline, place));
            self.deadlines.insert((end, place), ());
            if let Some(proposal) = self.all.at_mut(place) {
                proposal.deadline = end;
            }
        }
    }

    /// Ends an open proposal. If it has passed, its effect becomes due. If that effect fails, this is called a second
    /// time, with the status `Failed`.
    pub(super) fn end(&mut self, id: ProposalId, status: ProposalStatus, end: VoteEnd) {
        let Some(place) = self.all.position(id) else {
            return;
        };
        let Some(proposal) = self.all.at_mut(place) else {
            return;
        };

        proposal.status = status;
        if let Some(earlier) = &proposal.ended {
            self.ended.remove(&earlier.entry);
        }
        self.ended.insert(end.entry, place);

        let action = &proposal.content.action;
        if status == ProposalStatus::Rejected {
            self.tags.insert((lookup::rejection_tag(action), place), ());
        }
        if action.is_stop() && status == ProposalStatus::Passed {
            self.stops.insert(place, id);
        } else {
            self.stops.remove(&place);
        }

        // A proposal that fails after passing keeps the tally of its decision.
        let decision = proposal.ended.take().and_then(|ended| ended.decision);
        proposal.ended = Some(VoteEnd {
            decision: end.decision.or(decision),
            ..end
        });

        self.deadlines.remove(&(proposal.deadline, place));
        for key in ConflictKey::of_open(&proposal.content.action) {
            self.conflict_keys.remove(&(key, place));
        }
        self.passing.remove(&place);
        self.open.remove(&place);
        self.superseded.remove(&place);
        self.scheduled.remove(&place);
        self.passed = (status == ProposalStatus::Passed).then_some(place);
    }

    /// Marks the passed proposal as executed, and queues the older proposals that it supersedes.
    pub(super) fn carried_out(&mut self) {
        let Some(newer) = self.passed.take() else {
            return;
        };

        let mut superseded = SharedSet::default();
        if let Some(decision) = self.at(newer).map(|proposal| &proposal.content.action)
            && let Some(key) = ConflictKey::of_decision(decision)
        {
            let older = self.conflict_keys.before((key.clone(), newer));
            for ((_, place), ()) in older.take_while(|((other, _), ())| *other == key) {
                if self
                    .at(*place)
                    .is_some_and(|older| decision.overtakes(&older.content.action))
                {
                    superseded.insert(*place, ());
                }
            }
        }
        self.superseded = superseded;
    }

    /// Stores a member's vote. After the decision, it is stored as a late vote, which has no effect (CON-10).
    pub(super) fn vote(&mut self, id: ProposalId, voter: NodeId, vote: CastVote) {
        if let Some(place) = self.all.position(id)
            && let Some(proposal) = self.all.at_mut(place)
            && let Some(elector) = proposal.electorate.get_mut(&voter)
        {
            if proposal.status == ProposalStatus::Open {
                elector.vote = Some(vote);
            } else {
                elector.late_vote = Some(vote);
            }
        }
    }
}
