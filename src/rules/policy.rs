//! Conditions of votes: four rules that every group has, and what a group adds to them for grants.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::action::{Action, Matter};
use super::kind::ProposalKind;
use crate::values::scope::{Scope, ScopeDimension};
use crate::values::share::Share;
use crate::values::slug::Slug;
use crate::values::time::Seconds;
use crate::values::weight::Fraction;

/// The conditions of one vote, which must all hold. What is absent asks for nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Rule {
    /// The group's own requirement that asks for this; none for what every group has.
    pub requirement: Option<Slug>,
    /// The part of the group's weight that approves.
    pub weight: Option<Share>,
    /// The part that approves of the weight that approves or rejects.
    pub assent: Option<Share>,
    /// The part of the group's weight that votes at all. No group has this quorum, since an objection can fill it: it is
    /// here for comparison.
    pub turnout: Option<Share>,
    /// The least number of members that approve; all, where the electorate has fewer.
    pub approvers: usize,
    /// The least number of approving members with each role.
    pub roles: BTreeMap<Slug, usize>,
    /// The time for voting.
    pub voting: Seconds,
    /// True where nothing decides before the deadline.
    pub runs_in_full: bool,
}

/// The rules that every group has (CON-1). A ledger is founded with the default ones and no others; simulations and
/// tests take any, to see what each would have allowed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Constitution {
    /// For a freeze.
    pub brake: Rule,
    /// For ending grants and freezes.
    pub recall: Rule,
    /// For giving grants.
    pub grants: Rule,
    /// For members, keys and the policy.
    pub order: Rule,
}

impl Default for Constitution {
    fn default() -> Self {
        let more_than = |part, whole| Fraction::new(part, whole).map(Share::more_than);
        let rule = |weight, days| Rule {
            weight,
            voting: Seconds::days(days),
            ..Rule::default()
        };
        let grants = Rule {
            assent: Fraction::new(2, 3).map(Share::at_least),
            approvers: 2,
            ..rule(more_than(1, 2), 7)
        };
        Self {
            brake: rule(more_than(1, 3), 1),
            recall: rule(more_than(1, 2), 1),
            order: Rule {
                voting: Seconds::days(30),
                ..grants.clone()
            },
            grants,
        }
    }
}

impl Constitution {
    const fn rule(&self, matter: Matter) -> &Rule {
        match matter {
            Matter::Brake => &self.brake,
            Matter::Recall => &self.recall,
            Matter::Grant => &self.grants,
            Matter::Order => &self.order,
        }
    }

    /// Returns all that a vote on `action` has to reach under `policy` (CON-2).
    #[must_use]
    pub fn rules(&self, policy: &Policy, action: &Action) -> Vec<Rule> {
        let own = policy.requirements.iter();
        let own = own.filter(|it| it.is_about(action)).map(Requirement::rule);
        let common = self.rule(action.matter()).clone();
        std::iter::once(common).chain(own).collect()
    }
}

/// Further requirements for grants. They have no order and no exceptions: all that apply must hold.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Policy {
    /// The requirements, each with another name.
    pub requirements: Vec<Requirement>,
}

/// A further requirement for some grants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Requirement {
    /// The least number of members that approve.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub approvers: u32,
    /// False where the vote runs in full.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    pub early: bool,
    /// The proposals that it is for: those that give grants.
    pub kinds: BTreeSet<ProposalKind>,
    /// The name by which decisions refer to it.
    pub name: Slug,
    /// The least number of approving members with each role.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<Slug, u32>,
    /// The scope that a grant must overlap for this to apply. A grant without limits overlaps all.
    #[serde(default, skip_serializing_if = "Scope::is_unrestricted")]
    pub scope: Scope,
    /// The least time for voting.
    #[serde(default, skip_serializing_if = "no_time")]
    pub voting_seconds: Seconds,
    /// The part of the group's weight that approves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weight: Option<Share>,
}

const fn yes() -> bool {
    true
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
const fn is_zero(number: &u32) -> bool {
    *number == 0
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
fn no_time(time: &Seconds) -> bool {
    *time == Seconds::ZERO
}

/// A policy that can't stand.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PolicyFault {
    /// More requirements than [`Policy::MAX_REQUIREMENTS`].
    #[error("expected at most {} requirements", Policy::MAX_REQUIREMENTS)]
    TooMany,
    /// Two requirements have one name.
    #[error("expected a unique name for each requirement, found {0} twice")]
    Name(Slug),
    /// A requirement is for nothing, or for proposals that give no grant.
    #[error("expected authorize-model, authorize-agent or delegation as the kinds of {0}")]
    Kinds(Slug),
    /// A requirement's time for voting is too long.
    #[error("the voting period of {0} must be at most 90 days")]
    Voting(Slug),
    /// A requirement asks for more than everything.
    #[error("{0} requires more than the total weight")]
    Weight(Slug),
    /// A requirement's scope has a limit, which says nothing about where it applies.
    #[error("expected values in the scope of {0}, found a limit")]
    Limit(Slug),
}

impl Policy {
    /// The most requirements: each is looked at in every vote on a grant.
    pub const MAX_REQUIREMENTS: usize = 64;

    /// The longest time for voting (CON-4).
    pub const MAX_VOTING: Seconds = Seconds::days(90);

    /// Checks what the types can't (ACT-2).
    ///
    /// # Errors
    /// The first [`PolicyFault`].
    pub fn validate(&self) -> Result<(), PolicyFault> {
        if self.requirements.len() > Self::MAX_REQUIREMENTS {
            return Err(PolicyFault::TooMany);
        }
        let mut names = BTreeSet::new();
        for requirement in &self.requirements {
            requirement.validate()?;
            if !names.insert(&requirement.name) {
                return Err(PolicyFault::Name(requirement.name.clone()));
            }
        }
        Ok(())
    }
}

impl Requirement {
    fn validate(&self) -> Result<(), PolicyFault> {
        let name = self.name.clone();
        let is_limit = |dimension| matches!(dimension, &ScopeDimension::Limit(_));
        if self.kinds.is_empty() || self.kinds.iter().any(|kind| kind.grants().is_none()) {
            Err(PolicyFault::Kinds(name))
        } else if self.voting_seconds > Policy::MAX_VOTING {
            Err(PolicyFault::Voting(name))
        } else if self.weight.is_some_and(|share| !share.is_met(1, 1)) {
            Err(PolicyFault::Weight(name))
        } else if self.scope.dimensions().any(|(_, it)| is_limit(it)) {
            Err(PolicyFault::Limit(name))
        } else {
            Ok(())
        }
    }

    fn is_about(&self, action: &Action) -> bool {
        // A strict requirement for production is not evaded by a grant for more than production (CON-3).
        let granted = action.grants();
        granted.is_some_and(|(_, terms)| {
            self.kinds.contains(&action.kind()) && self.scope.overlaps(&terms.scope)
        })
    }

    pub(super) fn rule(&self) -> Rule {
        let roles = self.roles.iter();
        Rule {
            requirement: Some(self.name.clone()),
            weight: self.weight,
            assent: None,
            turnout: None,
            approvers: self.approvers as usize,
            roles: roles
                .map(|(it, count)| (it.clone(), *count as usize))
                .collect(),
            voting: self.voting_seconds,
            runs_in_full: !self.early,
        }
    }
}
