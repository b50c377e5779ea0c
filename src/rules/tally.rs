//! Counts votes and finds the conditions that a proposal does not meet yet.
//!
//! Members and the policy can change during a vote, and that must never make a proposal easier to pass than it was at
//! its opening. So approvals count with the smaller of a member's opening and current weights, the total is the larger
//! of the two totals, and both the opening and the current rules apply (CON-6, CON-7).
//!
//! [`State::tally`] adds up the weights, and [`State::shortfalls`] compares them with the rules.

use serde::{Deserialize, Serialize};

use super::action::Matter;
use super::kind::Decision;
use super::members::Member;
use super::policy::Rule;
use super::state::{Elector, ProposalState, State};
use crate::values::id::NodeId;
use crate::values::share::Share;
use crate::values::slug::Slug;
use crate::values::time::{Seconds, Timestamp};

/// The votes on a proposal, by weight.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tally {
    /// The members whose approval counts.
    pub approving: Vec<NodeId>,
    /// The weight that approves.
    pub approve: u64,
    /// The weight that rejects.
    pub reject: u64,
    /// The weight that voted, including abstentions.
    pub turnout: u64,
    /// The weight of the electorate or of the current members, whichever is greater.
    pub total: u64,
}

/// An assumption about the members that have not approved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtherVotes {
    /// Their votes count as cast.
    AsCast,
    /// They all reject. A proposal that would still pass is decided early.
    Reject,
    /// They all approve. A proposal that would still fail can never pass.
    Approve,
}

/// A condition that a vote does not meet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(tag = "condition", rename_all = "snake_case", deny_unknown_fields)]
pub enum Shortfall {
    /// Too little of the weight approves.
    #[error("{found} of {total} approve, {} needed{}", expected.in_words(), by(requirement))]
    Weight {
        /// The required share.
        expected: Share,
        /// The weight that approves.
        found: u64,
        /// The policy requirement that sets this condition, or `None` for a built-in rule.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        requirement: Option<Slug>,
        /// The total weight.
        total: u64,
    },
    /// Too much of the weight rejects.
    #[error(
        "{found} approve and {rejecting} reject, of whom {} must approve{}",
        expected.in_words(),
        by(requirement)
    )]
    Assent {
        /// The required share.
        expected: Share,
        /// The weight that approves.
        found: u64,
        /// The weight that rejects.
        rejecting: u64,
        /// The policy requirement that sets this condition, or `None` for a built-in rule.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        requirement: Option<Slug>,
    },
    /// Too little of the weight voted. Only simulations use this condition.
    #[error("{found} of {total} vote, {expected} needed")]
    Turnout {
        /// The required share.
        expected: Share,
        /// The weight that votes.
        found: u64,
        /// The total weight.
        total: u64,
    },
    /// Too few members approve.
    #[error("{}, {expected} needed{}", approving(*found, None), by(requirement))]
    Approvers {
        /// The number that is needed.
        expected: usize,
        /// The number that approves.
        found: usize,
        /// The policy requirement that sets this condition, or `None` for a built-in rule.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        requirement: Option<Slug>,
    },
    /// Too few members with a role approve.
    #[error(
        "{}, {expected} needed{}",
        approving(*found, Some(role)),
        by(requirement)
    )]
    Role {
        /// The number that is needed.
        expected: usize,
        /// The number that approves.
        found: usize,
        /// The policy requirement that sets this condition, or `None` for a built-in rule.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        requirement: Option<Slug>,
        /// The role.
        role: Slug,
    },
}

fn approving(found: usize, role: Option<&Slug>) -> String {
    let role = role.map_or_else(String::new, |role| format!(" with the role {role}"));
    match found {
        1 => format!("1 member{role} approves"),
        _ => format!("{found} members{role} approve"),
    }
}

fn by(requirement: &Option<Slug>) -> String {
    let named = requirement.as_ref();
    named.map_or_else(String::new, |name| format!(" for {name}"))
}

/// Returns whether `weight` is more than half of `total`.
pub(super) fn is_majority(weight: u64, total: u64) -> bool {
    u128::from(weight) * 2 > u128::from(total)
}

impl State {
    /// The period in which a member can support only one freeze that has no majority (CON-23).
    pub const BRAKE_REST: Seconds = Seconds::days(30);

    /// Counts the votes on a proposal against the current membership.
    #[must_use]
    pub fn tally(&self, proposal: &ProposalState) -> Tally {
        self.count(proposal, self.approvals(proposal))
    }

    /// Returns whether a member's ballot on a proposal is an approval that is still valid.
    #[doc(hidden)]
    #[must_use]
    pub fn has_approved(&self, proposal: &ProposalState, node: NodeId) -> bool {
        let both = proposal
            .electorate
            .get(&node)
            .zip(self.members.present(node));
        both.is_some_and(|(elector, member)| elector.approves(member.replacements))
    }

    /// Builds the tally from the given approvals, which may be hypothetical, and the rejections that were cast.
    fn count(&self, proposal: &ProposalState, mut approvals: Vec<(NodeId, u64)>) -> Tally {
        let electorate = proposal.electorate.values();
        let opening: u64 = electorate.clone().map(|elector| elector.weight.get()).sum();
        let total = opening.max(self.members.total_weight());

        // A minority freeze does not count members who have recently supported another one (CON-23).
        let approve = approvals.iter().map(|(_, weight)| weight).sum();
        if proposal.is_brake() && !is_majority(approve, total) {
            approvals.retain(|(node, _)| self.may_brake(*node, proposal.opened_at));
        }

        let rejecting = electorate.clone().filter(|elector| elector.rejects());
        let voting = electorate.filter(|elector| elector.vote.is_some());
        Tally {
            approving: approvals.iter().map(|(node, _)| *node).collect(),
            approve: approvals.iter().map(|(_, weight)| weight).sum(),
            reject: rejecting.map(|elector| elector.weight.get()).sum(),
            turnout: voting.map(|elector| elector.weight.get()).sum(),
            total,
        }
    }

    /// The members that approve, each with the smaller of its opening and current weights (CON-6).
    fn approvals(&self, proposal: &ProposalState) -> Vec<(NodeId, u64)> {
        // This runs after each ballot, so members who can't be approving are not looked up.
        let electorate = proposal.electorate.iter();
        let voters = electorate.filter(|(_, it)| it.vote.is_some() && !it.rejects());
        self.weights_of(voters, |elector, member| {
            elector.approves(member.replacements)
        })
    }

    /// The electors that are still members and match `is_wanted`, each with the smaller of its two weights.
    fn weights_of<'a>(
        &self,
        electorate: impl Iterator<Item = (&'a NodeId, &'a Elector)>,
        is_wanted: impl Fn(&Elector, &Member) -> bool,
    ) -> Vec<(NodeId, u64)> {
        let wanted = electorate.filter_map(|(node, elector)| {
            let member = self.members.present(*node)?;
            is_wanted(elector, member).then(|| (*node, elector.weight.min(member.weight).get()))
        });
        wanted.collect()
    }

    /// Returns whether a member's approval counts towards a minority freeze whose vote opened at `opened_at` (CON-23).
    pub(crate) fn may_brake(&self, node: NodeId, opened_at: Timestamp) -> bool {
        let last = self.members.get(node).and_then(|member| member.braked_at);
        last.is_none_or(|last| last.saturating_add(Self::BRAKE_REST) <= opened_at)
    }

    /// Returns whether these members could pass a freeze that is proposed at `at`.
    pub(crate) fn can_freeze(&self, members: &[NodeId], at: Timestamp) -> bool {
        let eligible = members.iter().filter(|node| self.may_brake(**node, at));
        let eligible = eligible.filter_map(|node| self.members.present(*node));
        let weight = eligible.map(|member| member.weight.get()).sum();
        let share = self.constitution.brake.weight;
        share.is_none_or(|share| share.is_met(weight, self.members.total_weight()))
    }

    /// The members who defeat a vote under `rule` by rejecting it, even if all the others approve. This ignores roles.
    pub(super) fn vetoes_under(&self, rule: &Rule) -> Vec<NodeId> {
        let total = self.members.total_weight();
        let count = self.members.iter().count();
        let needs_everyone = rule.approvers_among(count) == count;

        let vetoing = self.members.iter().filter(|(_, member)| {
            let others = total - member.weight.get();
            let mut shares = rule.weight.into_iter().chain(rule.assent);
            needs_everyone || shares.any(|share| !share.is_met(others, total))
        });
        vetoing.map(|(node, _)| node).collect()
    }

    /// Returns the conditions that a proposal does not meet, or none if it passes (CON-7). It must meet both the rules
    /// from its opening and the current ones.
    #[must_use]
    pub fn shortfalls(&self, proposal: &ProposalState, others: OtherVotes) -> Vec<Shortfall> {
        let mut tally = self.tally(proposal);
        match others {
            OtherVotes::AsCast => {}
            OtherVotes::Reject => {
                tally.reject = tally.total - tally.approve;
                tally.turnout = tally.total;
            }
            OtherVotes::Approve => {
                let all = self.weights_of(proposal.electorate.iter(), |_, _| true);
                tally = self.count(proposal, all);
                (tally.reject, tally.turnout) = (0, tally.total);
            }
        }
        self.shortfalls_of(proposal, &tally)
    }

    /// Returns whether a proposal would pass at its deadline if these members, who have not rejected it, approved too.
    pub(crate) fn would_pass_with(&self, proposal: &ProposalState, further: &[NodeId]) -> bool {
        let electors = further
            .iter()
            .filter_map(|node| proposal.electorate.get_key_value(node));
        let mut approvals = self.approvals(proposal);
        approvals.extend(self.weights_of(electors, |_, _| true));
        self.shortfalls_of(proposal, &self.count(proposal, approvals))
            .is_empty()
    }

    fn shortfalls_of(&self, proposal: &ProposalState, tally: &Tally) -> Vec<Shortfall> {
        let today = self
            .constitution
            .rules(&self.policy, &proposal.content.action);
        let mut found = Vec::new();
        for rule in proposal.rules.iter().chain(&today) {
            let missing = self.missing(rule, proposal, tally);
            found.extend(missing.filter(|it| !found.contains(it)).collect::<Vec<_>>());
        }
        found
    }

    /// The conditions of one rule that `tally` does not meet.
    fn missing<'a>(
        &'a self,
        rule: &'a Rule,
        proposal: &'a ProposalState,
        tally: &'a Tally,
    ) -> impl Iterator<Item = Shortfall> + 'a {
        let requirement = &rule.requirement;
        let weight = rule
            .weight
            .filter(|it| !it.is_met(tally.approve, tally.total));
        let weight = weight.map(|expected| Shortfall::Weight {
            expected,
            found: tally.approve,
            requirement: requirement.clone(),
            total: tally.total,
        });

        let voted = tally.approve + tally.reject;
        let assent = rule.assent.filter(|it| !it.is_met(tally.approve, voted));
        let assent = assent.map(|expected| Shortfall::Assent {
            expected,
            found: tally.approve,
            rejecting: tally.reject,
            requirement: requirement.clone(),
        });

        let turnout = rule
            .turnout
            .filter(|it| !it.is_met(tally.turnout, tally.total));
        let turnout = turnout.map(|expected| Shortfall::Turnout {
            expected,
            found: tally.turnout,
            total: tally.total,
        });

        let needed = rule.approvers_among(proposal.electorate.len());
        let approvers = (tally.approving.len() < needed).then(|| Shortfall::Approvers {
            expected: needed,
            found: tally.approving.len(),
            requirement: requirement.clone(),
        });

        let roles = rule.roles.iter().filter_map(|(role, expected)| {
            let holds = |node: &&NodeId| self.holds_role(proposal, **node, role);
            let found = tally.approving.iter().filter(holds).count();
            (found < *expected).then(|| Shortfall::Role {
                expected: *expected,
                found,
                requirement: requirement.clone(),
                role: role.clone(),
            })
        });

        weight
            .into_iter()
            .chain(assent)
            .chain(turnout)
            .chain(approvers)
            .chain(roles)
    }

    /// A role counts if the member had it at the opening and has it now (CON-12).
    pub(crate) fn holds_role(&self, proposal: &ProposalState, node: NodeId, role: &Slug) -> bool {
        let then = proposal.electorate.get(&node);
        let now = self.members.get(node);
        then.is_some_and(|it| it.roles.contains(role))
            && now.is_some_and(|it| it.roles.contains(role))
    }

    /// Returns whether a proposal would pass even if everyone else rejected it (CON-8).
    #[must_use]
    pub fn is_decided_early(&self, proposal: &ProposalState) -> bool {
        if !proposal.might_pass_early() {
            return false;
        }
        let today = self
            .constitution
            .rules(&self.policy, &proposal.content.action);
        let mut rules = proposal.rules.iter().chain(&today);
        !rules.any(|rule| rule.runs_in_full)
            && self.shortfalls(proposal, OtherVotes::Reject).is_empty()
    }
}

impl Rule {
    /// The number of members that must approve. It is capped, so that a group with fewer members can still decide.
    fn approvers_among(&self, electors: usize) -> usize {
        self.approvers.min(electors)
    }
}

impl ProposalState {
    /// A cheap necessary condition for passing early, which spares most ballots the full count. A vote never gets
    /// easier after its opening, so approvals that fall short at the opening weights also fall short now.
    fn might_pass_early(&self) -> bool {
        let (mut approve, mut total) = (0, 0);
        for elector in self.electorate.values() {
            total += elector.weight.get();
            if elector.vote.is_some() && !elector.rejects() {
                approve += elector.weight.get();
            }
        }
        let shares = self
            .rules
            .iter()
            .flat_map(|rule| [rule.weight, rule.assent]);
        shares.flatten().all(|share| share.is_met(approve, total))
    }

    /// Returns whether the proposal is for a freeze.
    pub(crate) const fn is_brake(&self) -> bool {
        matches!(self.content.action.matter(), Matter::Brake)
    }
}

impl Elector {
    /// Returns whether the elector's vote is a valid approval. `replacements` is how often the group has replaced the
    /// member's keys so far: an approval from before the last replacement must be cast again (CON-19).
    fn approves(&self, replacements: u32) -> bool {
        self.vote.as_ref().is_some_and(|vote| {
            vote.ballot.content().decision == Decision::Approve
                && !vote.is_contradicted
                && vote.replacements == replacements
        })
    }

    /// Returns whether the elector rejected or equivocated. Unlike an approval, this still counts after the member's
    /// removal or the replacement of its keys.
    pub(crate) fn rejects(&self) -> bool {
        self.vote.as_ref().is_some_and(|vote| {
            vote.ballot.content().decision == Decision::Reject || vote.is_contradicted
        })
    }
}
