//! The thirteen kinds of action that a group can vote on, and how a decision supersedes older votes.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::kind::{GrantKind, ProposalKind};
use super::policy::Policy;
use super::statements::MemberKeys;
use crate::values::id::{GrantId, NodeId, ParseSubjectError, Subject};
use crate::values::scope::Scope;
use crate::values::slug::Slug;
use crate::values::text::serde_as_text;
use crate::values::time::{Seconds, Timestamp};
use crate::values::weight::Weight;

/// What happens if a proposal passes (ACT-1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Action {
    /// Lets a model run.
    AuthorizeModel(GrantTerms),
    /// Revokes one or all of a model's grants.
    RevokeModel(RevocationTerms),
    /// Lets an agent act.
    AuthorizeAgent(GrantTerms),
    /// Revokes one or all of an agent's grants.
    RevokeAgent(RevocationTerms),
    /// Delegates part of a grant to another agent.
    Delegation {
        /// The grant to delegate from.
        parent: GrantId,
        /// The terms, no wider than the parent's.
        terms: GrantTerms,
    },
    /// Revokes one or all of the delegations to an agent.
    RevokeDelegation(RevocationTerms),
    /// Suspends the grants of one subject, or of all subjects, starting at the decision.
    EmergencyFreeze {
        /// How long the freeze lasts.
        duration_seconds: Seconds,
        /// The subject, or `*`.
        target: FreezeTarget,
    },
    /// Ends a freeze early.
    LiftFreeze {
        /// The subject, or `*`, as it was frozen.
        target: FreezeTarget,
    },
    /// Admits a member.
    AddNode(Box<NewMember>),
    /// Changes a member's weight, name, roles or domain.
    ChangeNode(MemberChange),
    /// Removes a member.
    RemoveNode {
        /// The member.
        node: NodeId,
    },
    /// Replaces a member's keys, without needing the old ones.
    ReplaceKey {
        /// The new keys.
        keys: Box<MemberKeys>,
    },
    /// Replaces the policy.
    UpdatePolicy {
        /// The complete new policy.
        policy: Policy,
    },
}

/// The subjects that a freeze applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FreezeTarget {
    /// Every subject, written `*`.
    Everything,
    /// One subject.
    Subject(Subject),
}

impl FreezeTarget {
    /// Returns whether `subject` is covered.
    #[must_use]
    pub fn covers(&self, subject: &Subject) -> bool {
        match self {
            Self::Everything => true,
            Self::Subject(covered) => covered == subject,
        }
    }
}

impl fmt::Display for FreezeTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everything => f.pad("*"),
            Self::Subject(subject) => f.pad(subject.as_str()),
        }
    }
}

impl FromStr for FreezeTarget {
    type Err = ParseSubjectError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "*" => Ok(Self::Everything),
            subject => subject.parse().map(Self::Subject),
        }
    }
}

serde_as_text!(FreezeTarget, "a subject, or *");

/// The category of a vote, which selects its built-in rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Matter {
    /// A freeze.
    Brake,
    /// A revocation, or lifting a freeze.
    Recall,
    /// A grant.
    Grant,
    /// Members, keys and the policy.
    Order,
}

/// The terms of a grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct GrantTerms {
    /// How long the grant lasts, starting at the decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration_seconds: Option<Seconds>,
    /// When the grant expires (exclusive).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    /// The maximum age of the ledger data that a check may rely on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fresh_within: Option<Seconds>,
    /// When the grant becomes valid (inclusive).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before: Option<Timestamp>,
    /// Earlier grants that end when this one is issued.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub replaces: BTreeSet<GrantId>,
    /// Its restrictions, such as environments, versions and artifact digests.
    #[serde(default, skip_serializing_if = "Scope::is_unrestricted")]
    pub scope: Scope,
    /// The model or agent that may act, by its full id, such as `urn:model:triage`.
    pub subject: Subject,
}

impl GrantTerms {
    /// Returns terms without restrictions or expiry.
    #[must_use]
    pub fn unlimited(subject: Subject) -> Self {
        Self {
            duration_seconds: None,
            expires_at: None,
            fresh_within: None,
            not_before: None,
            replaces: BTreeSet::new(),
            scope: Scope::unrestricted(),
            subject,
        }
    }
}

/// The grants that a revocation ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RevocationTerms {
    /// The grant to revoke, or `None` for all of the subject's grants.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grant_id: Option<GrantId>,
    /// The model or agent, by its full id, such as `urn:model:triage`.
    pub subject: Subject,
}

/// A member to admit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NewMember {
    /// The domain at which it publishes checkpoints.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<Slug>,
    /// Its keys; its id is derived from the voting key.
    pub keys: MemberKeys,
    /// Its name.
    pub name: Slug,
    /// Its roles.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub roles: BTreeSet<Slug>,
    /// Its weight.
    pub weight: Weight,
}

/// Changes to a member. Fields that are `None` stay unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct MemberChange {
    /// The new domain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<Slug>,
    /// The new name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<Slug>,
    /// The member.
    pub node: NodeId,
    /// The new roles, which replace the current ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub roles: Option<BTreeSet<Slug>>,
    /// The new weight.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weight: Option<Weight>,
}

impl MemberChange {
    const fn properties(&self) -> [bool; 4] {
        [
            self.domain.is_some(),
            self.name.is_some(),
            self.roles.is_some(),
            self.weight.is_some(),
        ]
    }

    /// Returns whether nothing changes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.properties() == [false; 4]
    }

    /// Returns whether both changes set the same property of the same member.
    fn overlaps(&self, other: &Self) -> bool {
        let pairs = self.properties().into_iter().zip(other.properties());
        self.node == other.node && pairs.into_iter().any(|both| both == (true, true))
    }
}

impl ProposalKind {
    /// The category of votes on this kind of proposal.
    #[must_use]
    pub const fn matter(self) -> Matter {
        match self {
            Self::EmergencyFreeze => Matter::Brake,
            Self::RevokeModel | Self::RevokeAgent | Self::RevokeDelegation | Self::LiftFreeze => {
                Matter::Recall
            }
            Self::AuthorizeModel | Self::AuthorizeAgent | Self::Delegation => Matter::Grant,
            Self::AddNode
            | Self::ChangeNode
            | Self::RemoveNode
            | Self::ReplaceKey
            | Self::UpdatePolicy => Matter::Order,
        }
    }
}

impl Action {
    pub(crate) const fn revocation(kind: GrantKind, terms: RevocationTerms) -> Self {
        match kind {
            GrantKind::Model => Self::RevokeModel(terms),
            GrantKind::Agent => Self::RevokeAgent(terms),
            GrantKind::Delegation => Self::RevokeDelegation(terms),
        }
    }

    /// Its kind.
    #[must_use]
    pub const fn kind(&self) -> ProposalKind {
        match self {
            Self::AuthorizeModel(_) => ProposalKind::AuthorizeModel,
            Self::RevokeModel(_) => ProposalKind::RevokeModel,
            Self::AuthorizeAgent(_) => ProposalKind::AuthorizeAgent,
            Self::RevokeAgent(_) => ProposalKind::RevokeAgent,
            Self::Delegation { .. } => ProposalKind::Delegation,
            Self::RevokeDelegation(_) => ProposalKind::RevokeDelegation,
            Self::EmergencyFreeze { .. } => ProposalKind::EmergencyFreeze,
            Self::LiftFreeze { .. } => ProposalKind::LiftFreeze,
            Self::AddNode(_) => ProposalKind::AddNode,
            Self::ChangeNode(_) => ProposalKind::ChangeNode,
            Self::RemoveNode { .. } => ProposalKind::RemoveNode,
            Self::ReplaceKey { .. } => ProposalKind::ReplaceKey,
            Self::UpdatePolicy { .. } => ProposalKind::UpdatePolicy,
        }
    }

    /// The category of a vote on this action.
    #[must_use]
    pub const fn matter(&self) -> Matter {
        self.kind().matter()
    }

    /// The subject, member or freeze target that it concerns, or `None` for a policy update.
    #[must_use]
    pub fn subject(&self) -> Option<String> {
        match self {
            Self::AuthorizeModel(terms)
            | Self::AuthorizeAgent(terms)
            | Self::Delegation { terms, .. } => Some(terms.subject.to_string()),
            Self::RevokeModel(terms) | Self::RevokeAgent(terms) | Self::RevokeDelegation(terms) => {
                Some(terms.subject.to_string())
            }
            Self::EmergencyFreeze { target, .. } | Self::LiftFreeze { target } => {
                Some(target.to_string())
            }
            Self::AddNode(new) => Some(new.keys.node.to_string()),
            Self::ChangeNode(change) => Some(change.node.to_string()),
            Self::RemoveNode { node } => Some(node.to_string()),
            Self::ReplaceKey { keys } => Some(keys.node.to_string()),
            Self::UpdatePolicy { .. } => None,
        }
    }

    /// The kind and terms of the grant that it issues, if any.
    #[must_use]
    pub const fn grants(&self) -> Option<(GrantKind, &GrantTerms)> {
        match self {
            Self::AuthorizeModel(terms) => Some((GrantKind::Model, terms)),
            Self::AuthorizeAgent(terms) => Some((GrantKind::Agent, terms)),
            Self::Delegation { terms, .. } => Some((GrantKind::Delegation, terms)),
            _ => None,
        }
    }

    /// The kind and terms of the revocation, if it is one.
    #[must_use]
    pub const fn revokes(&self) -> Option<(GrantKind, &RevocationTerms)> {
        match self {
            Self::RevokeModel(terms) => Some((GrantKind::Model, terms)),
            Self::RevokeAgent(terms) => Some((GrantKind::Agent, terms)),
            Self::RevokeDelegation(terms) => Some((GrantKind::Delegation, terms)),
            _ => None,
        }
    }

    pub(crate) const fn grant_terms_mut(&mut self) -> Option<&mut GrantTerms> {
        match self {
            Self::AuthorizeModel(terms)
            | Self::AuthorizeAgent(terms)
            | Self::Delegation { terms, .. } => Some(terms),
            _ => None,
        }
    }

    /// Returns whether it is a freeze or a revocation.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_stop(&self) -> bool {
        self.revokes().is_some() || matches!(self, Self::EmergencyFreeze { .. })
    }

    /// Returns whether this decision supersedes an open vote on `older` (CON-15).
    #[must_use]
    pub fn overtakes(&self, older: &Self) -> bool {
        if let (Some((kind, revoked)), Some((granted, terms))) = (self.revokes(), older.grants()) {
            return match revoked.grant_id {
                None => kind == granted && revoked.subject == terms.subject,
                Some(grant) => terms.replaces.contains(&grant),
            };
        }
        match (self, older) {
            (Self::ReplaceKey { keys: new }, Self::ReplaceKey { keys: old }) => {
                new.node == old.node
            }
            (Self::ChangeNode(new), Self::ChangeNode(old)) => new.overlaps(old),
            (Self::UpdatePolicy { .. }, Self::UpdatePolicy { .. }) => true,
            (Self::EmergencyFreeze { target: new, .. }, Self::LiftFreeze { target: old }) => {
                new == old
            }
            _ => false,
        }
    }
}
