//! Applies events to the state. The events come from `decide` or `due`, so nothing is validated here and nothing fails.
//!
//! Applying an event also updates the indexes from which `due` reads the next event, so that `due` never has to go
//! through all open votes.

use std::sync::Arc;

use indexmap::IndexMap;

use super::decide::expense;
use crate::rules::action::MemberChange;
use crate::rules::event::{Consensus, Event};
use crate::rules::evidence::{ContradictingBallots, Evidence};
use crate::rules::members::Expense;
use crate::rules::paging::paged::Paged;
use crate::rules::state::{
    CastVote, Elector, FoundEvidence, ProposalState, ProposalStatus, State, VoteEnd,
};
use crate::rules::statement::Signed;
use crate::rules::statements::{Ballot, Founder, Proposal, hash_of, id_of};
use crate::rules::tally::is_majority;
use crate::values::id::{NodeId, ProposalId};
use crate::values::time::{Seconds, Timestamp};

impl State {
    /// Applies an event that happened at `at`.
    pub fn apply(&mut self, at: Timestamp, event: &Event) {
        self.now = at;
        self.entries += 1;
        if event.is_cause() {
            self.proposals.clear_scheduled();
        }

        match event {
            // The founding is applied by `State::founded`, and a state record changes nothing.
            Event::LedgerCreated(_) | Event::StateRecorded(_) => {}
            Event::ProposalCreated(signed) => self.open(signed),
            Event::VoteCast(signed) => self.cast(signed),
            Event::ProposalWithdrawn(signed) => {
                let withdrawal = signed.content();
                self.spend(withdrawal.proposer, Expense::Other);
                let id = id_of(&withdrawal.proposal);
                self.end(id, ProposalStatus::Withdrawn, None, None);
            }
            Event::ByzantineDetected(found) => self.note_evidence(found),
            Event::KeyRotated(signed) => {
                let keys = &signed.content().keys;
                self.members.change_keys(keys, false);
                self.spend(keys.node, Expense::Other);
            }
            Event::RecordsAnchored(signed) => {
                let anchor = signed.content().clone();
                self.spend(anchor.node, Expense::Other);
                let logs = self.records.entry(anchor.node).or_default();
                logs.insert(anchor.log.clone(), anchor);
            }
            Event::HostChanged(election) => {
                let change = election.statement.content();
                self.former_hosts.insert(self.term, self.host.node);
                self.host = change.host.clone();
                self.term = change.term;
                // Nobody could vote without a host, so votes whose deadline has passed get another day (CON-28).
                self.proposals.extend(at, at.saturating_add(Seconds::DAY));
            }
            Event::ConsensusReached(consensus) => {
                let status = if consensus.has_passed() {
                    ProposalStatus::Passed
                } else {
                    ProposalStatus::Rejected
                };
                let decision = Some(consensus.clone());
                self.end(consensus.proposal_id, status, decision, None);
            }
            Event::ProposalSuperseded { proposal_id } => {
                self.end(*proposal_id, ProposalStatus::Superseded, None, None);
            }
            Event::ProposalFailed {
                proposal_id,
                reason,
            } => {
                let failure = Some(reason.clone());
                self.end(*proposal_id, ProposalStatus::Failed, None, failure);
            }
            // Every other event is the effect of the proposal that has just passed.
            effect => {
                if self.carry_out(effect) {
                    let open: Vec<_> = self.proposals.open().map(|proposal| proposal.id).collect();
                    open.into_iter().for_each(|id| self.recount(id));
                }
                self.proposals.carried_out();
                self.proposals.schedule_all();
            }
        }
    }

    /// Ends a vote, and keeps its preview, which can't be recomputed once the state has moved on.
    fn end(
        &mut self,
        proposal: ProposalId,
        status: ProposalStatus,
        decision: Option<Consensus>,
        failure: Option<String>,
    ) {
        let ended = self.proposals.get(proposal);
        let preview = ended.map(|it| self.preview(&it.content.action));
        let end = VoteEnd {
            at: self.now,
            entry: self.entries,
            decision,
            failure,
            preview: preview.unwrap_or_default(),
        };
        self.proposals.end(proposal, status, end);
    }

    /// Works out whether a proposal can pass early. The result is stored, so that `due` need not count every open vote
    /// each time that it is called.
    fn recount(&mut self, id: ProposalId) {
        let is_passing = self.proposals.get(id).is_some_and(|proposal| {
            proposal.status == ProposalStatus::Open && self.is_decided_early(proposal)
        });
        self.proposals.set_passing(id, is_passing);
    }

    /// Applies the effect of a passed proposal. Returns whether the open votes must be recounted, as they must after a
    /// change to the members or the policy, and after a minority freeze.
    pub(in crate::rules) fn carry_out(&mut self, effect: &Event) -> bool {
        let now = self.now;
        match effect {
            Event::AuthorizationGranted { .. }
            | Event::AuthorizationRevoked { .. }
            | Event::FreezeImposed { .. }
            | Event::FreezeLifted { .. } => {
                Arc::make_mut(&mut self.grants).apply(now, effect);
                return matches!(effect, Event::FreezeImposed { .. })
                    && self.note_minority_freeze();
            }
            Event::NodeAdded { member: new, .. } => {
                let founder = Founder {
                    domain: new.domain.clone(),
                    machine_key: new.keys.machine_key.clone(),
                    name: new.name.clone(),
                    roles: new.roles.clone(),
                    voting_key: new.keys.voting_key.clone(),
                    weight: new.weight,
                };
                self.members.admit(founder, now);
            }
            Event::NodeChanged { change, .. } => self.change(change),
            Event::NodeRemoved { node, .. } => {
                if let Some(member) = self.members.get_mut(*node) {
                    member.left_at = Some(now);
                }
            }
            Event::KeyReplaced { keys, .. } => self.members.change_keys(keys, true),
            Event::PolicyUpdated { policy, .. } => self.policy = policy.clone(),
            _ => {}
        }
        true
    }

    fn spend(&mut self, node: NodeId, expense: Expense) {
        let now = self.now;
        if let Some(member) = self.members.get_mut(node) {
            member.budget.spend(expense, now);
        }
    }

    /// Opens a vote. Its electorate is the current members, with their current weights and roles (CON-6).
    fn open(&mut self, signed: &Signed<Proposal>) {
        let content = signed.content().clone();
        self.spend(content.proposer, expense(&content.action));

        let hash = hash_of(&signed.statement);
        // A proposal is kept for good, so its lists get no spare capacity.
        let (mut rules, deadline) = self.terms_of_vote(&content, self.now);
        rules.shrink_to_fit();
        let mut electorate = IndexMap::with_capacity(self.members.iter().count());
        for (node, member) in self.members.iter() {
            let elector = Elector {
                weight: member.weight,
                roles: member.roles.clone(),
                vote: None,
                late_vote: None,
            };
            electorate.insert(node, elector);
        }

        let proposal = ProposalState {
            id: id_of(&hash),
            hash,
            content,
            entry: self.entries,
            opened_at: self.now,
            deadline,
            rules,
            electorate,
            status: ProposalStatus::Open,
            ended: None,
        };

        self.proposals.add(proposal);
        self.recount(id_of(&hash));
    }

    fn cast(&mut self, signed: &Signed<Ballot>) {
        let ballot = signed.content();
        let voter = ballot.voter;
        let id = id_of(&ballot.proposal);
        let place = self.proposals.get(id);
        let elector = place.and_then(|it| it.electorate.get(&voter));
        let has_voted = elector.is_some_and(|elector| elector.last_vote().is_some());
        self.spend(
            voter,
            if has_voted {
                Expense::Other
            } else {
                Expense::FirstBallot
            },
        );
        self.note_vote(signed, false);
    }

    /// Stores a ballot, and schedules the proposal's decision if it can now pass early.
    fn note_vote(&mut self, signed: &Signed<Ballot>, is_contradicted: bool) {
        let voter = signed.content().voter;
        let member = self.members.get(voter);
        let vote = CastVote {
            ballot: signed.statement.clone(),
            signature: Paged::new(signed.signature.clone()),
            entry: self.entries,
            replacements: member.map_or(0, |member| member.replacements),
            is_contradicted,
        };
        let id = id_of(&signed.content().proposal);
        self.proposals.vote(id, voter, vote);
        self.recount(id);
        self.proposals.schedule(id);
    }

    fn note_evidence(&mut self, found: &Evidence) {
        let node = found.node();
        self.spend(node, Expense::Other);
        self.evidence.push(FoundEvidence {
            at: self.now,
            entry: self.entries,
            node,
            place: found.place(),
        });
        if let Evidence::Ballots(ballots) = found {
            self.contradict(ballots);
        }
    }

    /// Counts a contradicted vote as a rejection, unless the member has voted since (CON-11).
    fn contradict(&mut self, found: &ContradictingBallots) {
        let ballot = found.first.content();
        let proposal = self.proposals.get(id_of(&ballot.proposal));
        let vote = proposal.and_then(|it| it.electorate.get(&ballot.voter)?.last_vote());
        let latest = vote.map(|vote| vote.ballot.content().cast_at);
        if latest.is_none_or(|latest| latest <= ballot.cast_at) {
            self.note_vote(&found.first, true);
        }
    }

    /// Called when a freeze is imposed. If half of the weight or less approved it, starts the period in which its
    /// approvers can't support another minority freeze (CON-23). Returns whether it was a minority freeze.
    fn note_minority_freeze(&mut self) -> bool {
        let Some(proposal) = self.proposals.passed() else {
            return false;
        };
        let tally = self.tally(proposal);
        if is_majority(tally.approve, tally.total) {
            return false;
        }
        let now = self.now;
        for node in tally.approving {
            if let Some(member) = self.members.get_mut(node) {
                member.braked_at = Some(now);
            }
        }
        true
    }

    fn change(&mut self, change: &MemberChange) {
        let Some(member) = self.members.get_mut(change.node) else {
            return;
        };
        if change.domain.is_some() {
            member.domain.clone_from(&change.domain);
        }
        if let Some(name) = &change.name {
            member.name = name.clone();
        }
        if let Some(roles) = &change.roles {
            member.roles.clone_from(roles);
        }
        if let Some(weight) = change.weight {
            member.weight = weight;
        }
    }
}
