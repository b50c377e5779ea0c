//! The keys of a call's context that name its person, as the same fields do in a log.
//!
//! A key that a grant names is exempt, because the verdict depends on it and has to stay readable.

use crate::records::named_context;
use crate::rules::state::State;
use crate::values::id::Subject;
use crate::values::scope::{Context, ScopeKey};

/// In the order in which they count.
const PERSON_KEYS: [&str; 4] = ["patient", "patient_id", "user", "user_id"];

/// Returns the person in a context. `is_named` says whether a grant names a key.
pub fn person_in(context: &Context, is_named: impl Fn(&ScopeKey) -> bool) -> Option<&str> {
    person_with_key(context, is_named).map(|(_, person)| person)
}

/// As [`person_in`], with the key first.
pub(crate) fn person_with_key(
    context: &Context,
    is_named: impl Fn(&ScopeKey) -> bool,
) -> Option<(&'static str, &str)> {
    PERSON_KEYS.into_iter().find_map(|name| {
        let key = context.keys().find(|key| key.as_str() == name)?;
        Some((name, context.get(key).filter(|_| !is_named(key))?))
    })
}

/// Leaves out the persons, for a place that no erasure reaches.
#[must_use]
pub fn without_persons(context: &Context, state: &State, subject: &Subject) -> Context {
    let named = named_context(context, state, subject);
    let unnamed = PERSON_KEYS
        .into_iter()
        .filter(|key| named.named(key).is_none());
    context.without(&Vec::from_iter(unnamed))
}
