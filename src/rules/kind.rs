//! Kinds of proposals and of grants, and the ways to vote. Their names are stable.

use crate::values::text::named_enum;

named_enum! {
    /// The kind of a proposal.
    ProposalKind, "authorize-model, revoke-model, authorize-agent, revoke-agent, delegation, revoke-delegation, \
        emergency-freeze, lift-freeze, add-node, change-node, remove-node, replace-key or update-policy",
    {
        /// Lets an AI model run.
        AuthorizeModel = "authorize-model",
        /// Ends a model's grants.
        RevokeModel = "revoke-model",
        /// Lets an agent act.
        AuthorizeAgent = "authorize-agent",
        /// Ends an agent's grants.
        RevokeAgent = "revoke-agent",
        /// Lets another agent act under a part of an agent's grant.
        Delegation = "delegation",
        /// Ends delegations.
        RevokeDelegation = "revoke-delegation",
        /// Suspends grants for a while.
        EmergencyFreeze = "emergency-freeze",
        /// Ends a freeze early.
        LiftFreeze = "lift-freeze",
        /// Admits a member.
        AddNode = "add-node",
        /// Changes a member's weight, name, roles or domain.
        ChangeNode = "change-node",
        /// Removes a member.
        RemoveNode = "remove-node",
        /// Gives a member other keys.
        ReplaceKey = "replace-key",
        /// Replaces the policy.
        UpdatePolicy = "update-policy",
    }
}

named_enum! {
    /// The kind of a grant.
    GrantKind, "model, agent or delegation",
    {
        /// A model may run.
        Model = "model",
        /// An agent may act.
        Agent = "agent",
        /// An agent may act by delegation from another.
        Delegation = "delegation",
    }
}

named_enum! {
    /// The three ways to vote.
    Decision, "approve, reject or abstain",
    {
        /// In favour.
        Approve = "approve",
        /// Against.
        Reject = "reject",
        /// Counts as participation, but neither for nor against.
        Abstain = "abstain",
    }
}

impl ProposalKind {
    /// The kind of grant that such a proposal issues, if any.
    #[must_use]
    pub const fn grants(self) -> Option<GrantKind> {
        match self {
            Self::AuthorizeModel => Some(GrantKind::Model),
            Self::AuthorizeAgent => Some(GrantKind::Agent),
            Self::Delegation => Some(GrantKind::Delegation),
            _ => None,
        }
    }
}
