//! What a vote still needs. It asks the real tally, because that depends on weights, roles and the policy.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::Future;
use super::crossing::undone_by;
use super::stale::is_overtaken;
use crate::plan::guards::{Hazard, match_urn};
use crate::rules::State;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::rules::tally::{OtherVotes, Shortfall};
use crate::values::id::{NodeId, ProposalId};
use crate::values::time::Timestamp;

/// What becomes of a vote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(tag = "outcome", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Prospect {
    /// It passes at once.
    DecidesNow,
    /// It has enough approvals, and passes unless others object.
    PassesAtDeadline {
        /// The end of the vote.
        deadline: Timestamp,
    },
    /// It needs more approvals.
    NeedsMore {
        /// How many of `from` it takes; `None` if that depends on who approves.
        approvals: Option<usize>,
        /// The members who can give them.
        from: Vec<NodeId>,
    },
    /// Too few members are left who have neither rejected it nor approved a revocation that it would undo.
    CannotPass {
        /// True if it could pass with the members who oppose it.
        is_opposed: bool,
    },
    /// It lacks approvals, and the guards refuse any more.
    Refused {
        /// The code of that refusal.
        code: &'static str,
    },
    /// It is over.
    Ended {
        /// How it ended.
        status: ProposalStatus,
    },
    /// It has enough approvals today, but will not take effect if nobody signs anything more.
    Lapses {
        /// When it ends.
        at: Timestamp,
        /// The open vote that is decided first, and supersedes it or changes what it needs.
        after: Option<ProposalId>,
        /// The code of the refusal, if it passes and can't be carried out by then.
        failure: Option<String>,
    },
}

/// The guards on anyone's approval. Signing and prospects share them, so nobody is asked for what would be refused.
pub fn check_approval(state: &State, vote: &ProposalState) -> Result<(), Hazard> {
    // Hosts don't apply this guard, so they still record such a ballot from an earlier release.
    if is_overtaken(state, vote) {
        return Err(Hazard::stale_stop(&vote.content.action));
    }
    Hazard::check_approval(state, vote)?;
    match_urn(&vote.content.action)
}

#[doc(hidden)]
impl Prospect {
    /// What becomes of a vote beside the other open ones. This is what members are told.
    #[must_use]
    pub fn foreseen(state: &State, vote: &ProposalState, future: &Future) -> Self {
        let counted = Self::of(state, vote);
        let Some(later) = future.state().proposals.get(vote.id) else {
            return counted;
        };
        let Some(end) = &later.ended else {
            return counted;
        };

        match counted {
            Self::DecidesNow | Self::Ended { .. } => counted,
            _ if later.status == ProposalStatus::Passed => {
                Self::PassesAtDeadline { deadline: end.at }
            }
            Self::PassesAtDeadline { .. } => Self::Lapses {
                at: end.at,
                after: future.obstacle(vote.id),
                failure: end.failure.clone(),
            },
            _ => counted,
        }
    }

    /// What today's count says, as if no other vote were open. It is quick enough for a stop, but promises nothing
    /// about a deadline: [`foreseen`](Self::foreseen) does.
    #[must_use]
    pub fn of(state: &State, vote: &ProposalState) -> Self {
        if vote.ended.is_some() {
            return Self::Ended {
                status: vote.status,
            };
        }
        if state.is_decided_early(vote) {
            return Self::DecidesNow;
        }
        if state.would_pass_with(vote, &[]) {
            return Self::PassesAtDeadline {
                deadline: vote.deadline,
            };
        }

        if let Err(hazard) = check_approval(state, vote) {
            return Self::Refused { code: hazard.code };
        }
        let revocations = Vec::from_iter(undone_by(state, vote));
        let is_revoking = |node| {
            revocations
                .iter()
                .any(|revocation| state.has_approved(revocation, node))
        };

        let mut missing_roles = BTreeSet::new();
        for shortfall in state.shortfalls(vote, OtherVotes::AsCast) {
            if let Shortfall::Role { role, .. } = shortfall {
                missing_roles.insert(role);
            }
        }

        // Members who count alike are tried once, which keeps this quick in a large group.
        let mut decides_alone = BTreeMap::new();
        let mut undecided = Vec::new();
        let mut deciders = Vec::new();
        for (node, elector) in &vote.electorate {
            let Some(member) = state.members.present(*node) else {
                continue;
            };
            if elector.rejects() || is_revoking(*node) || state.has_approved(vote, *node) {
                continue;
            }
            let weight = elector.weight.min(member.weight);
            let is_resting = vote.is_brake() && !state.may_brake(*node, vote.opened_at);
            let roles = missing_roles.iter();
            let roles = Vec::from_iter(roles.filter(|role| state.holds_role(vote, *node, role)));
            let alike = decides_alone.entry((weight, roles, is_resting));
            if *alike.or_insert_with(|| state.would_pass_with(vote, &[*node])) {
                deciders.push(*node);
            }
            undecided.push(*node);
        }
        if !deciders.is_empty() {
            return Self::NeedsMore {
                approvals: Some(1),
                from: deciders,
            };
        }

        let counts = Vec::from_iter(0..=undecided.len());
        let fewest =
            counts.partition_point(|count| !state.would_pass_with(vote, &undecided[..*count]));
        if fewest > undecided.len() {
            return Self::CannotPass {
                is_opposed: state.shortfalls(vote, OtherVotes::Approve).is_empty(),
            };
        }
        let is_exact = decides_alone.len() == 1 || undecided.len() == 2;
        Self::NeedsMore {
            approvals: is_exact.then_some(fewest),
            from: undecided,
        }
    }
}
