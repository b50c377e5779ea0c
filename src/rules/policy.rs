//! Voting thresholds: four built-in rules, and a group's additional requirements for grants.
//!
//! The [`Constitution`] has one [`Rule`] for each category of action. A group's [`Policy`] can add a [`Requirement`]
//! for some grants, but can never relax a built-in rule. [`Constitution::rules`] combines the two, and
//! [`tally`](super::tally) checks a vote against the result.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::action::{Action, Matter};
use super::kind::ProposalKind;
use crate::values::scope::{Scope, ScopeDimension};
use crate::values::share::Share;
use crate::values::slug::Slug;
use crate::values::time::Seconds;
use crate::values::weight::Fraction;

/// The conditions for a vote to pass. All must hold, and those that are unset are ignored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Rule {
    /// The policy requirement that this comes from, or `None` for a built-in rule.
    pub requirement: Option<Slug>,
    /// The share of the total weight that must approve.
    pub weight: Option<Share>,
    /// The share that must approve, out of the weight that approves or rejects.
    pub assent: Option<Share>,
    /// The share of the total weight that must vote. Only simulations use this quorum, because a rejection can help to
    /// reach it.
    pub turnout: Option<Share>,
    /// The minimum number of approving members, capped at the size of the electorate.
    pub approvers: usize,
    /// The minimum number of approving members with each role.
    pub roles: BTreeMap<Slug, usize>,
    /// The voting period.
    pub voting: Seconds,
    /// Whether the vote can't be decided before its deadline.
    pub runs_in_full: bool,
}

/// The built-in rules (CON-1). Real ledgers always use the defaults. Simulations and tests can use others for
/// comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Constitution {
    /// The rule for freezes.
    pub brake: Rule,
    /// The rule for revocations and for lifting freezes.
    pub recall: Rule,
    /// The rule for grants.
    pub grants: Rule,
    /// The rule for changes to members, keys and the policy.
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
            // Changes to the group need the same support as grants, so a change to `grants` applies to them too.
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

    /// Returns all rules that a vote on `action` must meet under `policy` (CON-2).
    #[must_use]
    pub fn rules(&self, policy: &Policy, action: &Action) -> Vec<Rule> {
        let own = policy.requirements.iter();
        let own = own
            .filter(|it| it.applies_to(action))
            .map(Requirement::rule);
        let common = self.rule(action.matter()).clone();
        std::iter::once(common).chain(own).collect()
    }
}

/// Additional requirements for grants. They are cumulative: every one that applies must be met.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(transparent)]
#[doc(alias = "QuorumPolicy")]
pub struct Policy {
    /// The requirements, with unique names.
    pub requirements: Vec<Requirement>,
}

/// An additional requirement for some grants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Requirement {
    /// The minimum number of approving members.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub approvers: u32,
    /// Whether the vote may be decided before its deadline.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    pub early: bool,
    /// The kinds of proposal that it applies to. Each must be one that issues a grant.
    pub kinds: BTreeSet<ProposalKind>,
    /// The name by which decisions refer to it.
    pub name: Slug,
    /// The minimum number of approving members with each role.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<Slug, u32>,
    /// It applies to grants whose scope overlaps this one. An unrestricted grant overlaps every scope.
    #[serde(default, skip_serializing_if = "Scope::is_unrestricted")]
    pub scope: Scope,
    /// The minimum voting period.
    #[serde(default, skip_serializing_if = "no_time")]
    pub voting_seconds: Seconds,
    /// The share of the total weight that must approve.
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

/// The reason why a policy is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PolicyFault {
    /// More requirements than [`Policy::MAX_REQUIREMENTS`].
    #[error("expected at most {} requirements", Policy::MAX_REQUIREMENTS)]
    TooMany,
    /// Two requirements have the same name.
    #[error("expected a unique name for each requirement, found {0} twice")]
    Name(Slug),
    /// A requirement lists no kinds, or a kind that issues no grant.
    #[error("expected authorize-model, authorize-agent or delegation as the kinds of {0}")]
    Kinds(Slug),
    /// A requirement's voting period is too long.
    #[error("the voting period of {0} must be at most 90 days")]
    Voting(Slug),
    /// A requirement needs more than the total weight.
    #[error("{0} requires more than the total weight")]
    Weight(Slug),
    /// A requirement's scope has a numeric limit, which cannot select grants.
    #[error("expected values in the scope of {0}, found a limit")]
    Limit(Slug),
}

impl Policy {
    /// The maximum number of requirements. Each is evaluated in every vote on a grant.
    pub const MAX_REQUIREMENTS: usize = 64;

    /// The maximum voting period (CON-4).
    pub const MAX_VOTING: Seconds = Seconds::days(90);

    /// Checks the constraints that the types don't enforce (ACT-2).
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

    fn applies_to(&self, action: &Action) -> bool {
        // Overlap is enough, so that a grant can't evade a requirement for production by covering more than production
        // (CON-3).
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
