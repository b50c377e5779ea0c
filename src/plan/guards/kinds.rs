//! The guard against a grant of the wrong kind.
//!
//! A policy selects proposals by kind, but a wrapper asks by name. An agent's grant for a model's URN would let the
//! model run without meeting the requirements for models.

use super::Hazard;
use crate::rules::action::Action;
use crate::rules::kind::GrantKind;
use crate::values::id::Subject;

/// Returns whether a grant's kind contradicts its subject's URN.
#[must_use]
pub fn is_misfiled(kind: GrantKind, subject: &Subject) -> bool {
    let other_prefix = match kind {
        GrantKind::Model => "urn:agent:",
        GrantKind::Agent | GrantKind::Delegation => "urn:model:",
    };
    subject.as_str().starts_with(other_prefix)
}

/// Refuses a grant whose kind contradicts its subject's URN. This applies only before signing, so that a host still
/// records what older releases have signed.
pub(crate) fn match_urn(action: &Action) -> Result<(), Hazard> {
    match action.grants() {
        Some((kind, terms)) if is_misfiled(kind, &terms.subject) => Err(Hazard {
            code: "grant.wrong-kind",
            message: format!(
                "{} does not match the name {}, so the grant would escape the policy for that kind",
                action.kind(),
                terms.subject
            ),
            hint: "propose authorize-model for a urn:model: name, and authorize-agent for a urn:agent: name",
        }),
        _ => Ok(()),
    }
}
