//! The fields that admit or change a member.

use std::collections::BTreeSet;

use super::value::{FieldValue, Posted};
use super::{FormProblem, fields};
use crate::input;
use althing::ledger::signing::ClaimedKey;
use althing::rules::action::{MemberChange, NewMember};
use althing::values::slug::Slug;
use althing::{Action, NodeId, Weight};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MemberFields {
    pub(super) name: FieldValue,
    pub(super) shown_as: FieldValue,
    pub(super) weight: FieldValue,
    pub(super) roles: FieldValue,
    pub(super) domain: FieldValue,
}

impl MemberFields {
    pub(super) fn read(posted: &Posted) -> Self {
        Self {
            name: posted.value(fields::NAME),
            shown_as: posted.value(fields::SHOWN_AS),
            weight: posted.value(fields::WEIGHT),
            roles: posted.value(fields::ROLES),
            domain: posted.value(fields::DOMAIN),
        }
    }

    pub(super) fn admission(&self, claim: ClaimedKey) -> Result<Action, FormProblem> {
        Ok(Action::AddNode(Box::new(NewMember {
            domain: self.domain.read_optional(input::name)?,
            keys: claim.keys,
            name: self.name.read_optional(input::name)?.unwrap_or(claim.name),
            roles: self.roles.read(read_roles)?,
            weight: self.weight.optional()?.unwrap_or(Weight::ONE),
        })))
    }

    pub(super) fn change(&self, node: NodeId) -> Result<Action, FormProblem> {
        Ok(Action::ChangeNode(MemberChange {
            domain: self.domain.read_optional(input::name)?,
            name: self.name.read_optional(input::name)?,
            node,
            roles: self.roles.read_optional(read_roles)?,
            weight: self.weight.optional()?,
        }))
    }
}

/// Reads a member's roles. `Junior Doctor` is one role, as on the command line, so it does not confer `doctor`.
fn read_roles(text: &str) -> Result<BTreeSet<Slug>, String> {
    let mut roles = Vec::new();
    for part in text.split(',') {
        if part.contains(char::is_uppercase) {
            roles.push(part);
        } else {
            // Earlier releases asked for lower-case roles with spaces between them.
            roles.extend(part.split_whitespace());
        }
    }
    roles.into_iter().map(input::name).collect()
}
