//! Shorthands for common actions.

use crate::rules::action::{Action, FreezeTarget, GrantTerms, RevocationTerms};
use crate::values::id::Subject;
use crate::values::time::Seconds;

/// The model `urn:model:NAME`.
///
/// # Panics
/// If `name` does not form a valid URN.
#[must_use]
pub fn model(name: &str) -> Subject {
    format!("urn:model:{name}")
        .parse()
        .expect("a name without spaces")
}

/// The agent `urn:agent:NAME`.
///
/// # Panics
/// If `name` does not form a valid URN.
#[must_use]
pub fn agent(name: &str) -> Subject {
    format!("urn:agent:{name}")
        .parse()
        .expect("a name without spaces")
}

/// Authorizes a model, with no scope and no expiry.
#[must_use]
pub fn authorize(name: &str) -> Action {
    Action::AuthorizeModel(GrantTerms::unlimited(model(name)))
}

/// Authorizes an agent, with no scope and no expiry.
#[must_use]
pub fn authorize_agent(name: &str) -> Action {
    Action::AuthorizeAgent(GrantTerms::unlimited(agent(name)))
}

/// Revokes all grants of a model.
#[must_use]
pub fn revoke(name: &str) -> Action {
    Action::RevokeModel(RevocationTerms {
        grant_id: None,
        subject: model(name),
    })
}

/// Freezes a model for a number of days.
#[must_use]
pub fn freeze(name: &str, days: u32) -> Action {
    Action::EmergencyFreeze {
        duration_seconds: Seconds::days(days),
        target: FreezeTarget::Subject(model(name)),
    }
}
