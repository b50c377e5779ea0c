//! Warns of scope values that look alike but do not match, such as `prod` and ` Prod `.

use std::collections::{BTreeMap, BTreeSet};

use super::action::Action;
use super::policy::Policy;
use super::state::State;
use crate::values::scope::{Scope, ScopeDimension, ScopeKey};

impl Policy {
    /// Returns a warning for each scope value that has surrounding spaces, or that differs from
    /// another in this policy only by case or spaces.
    #[must_use]
    pub fn spelling_warnings(&self) -> Vec<String> {
        warnings(&scopes(self), &[])
    }
}

impl State {
    /// As [`Policy::spelling_warnings`], for the policy or grant that an action proposes. Its
    /// values are also compared with the current policy and the grants that are not revoked.
    #[must_use]
    pub fn spelling_warnings(&self, action: &Action) -> Vec<String> {
        let proposed = match (action, action.grants()) {
            (Action::UpdatePolicy { policy }, _) => scopes(policy),
            (_, Some((_, terms))) if !terms.scope.is_unrestricted() => vec![&terms.scope],
            _ => return Vec::new(),
        };
        let grants = self
            .grants
            .iter()
            .filter(|(_, grant)| grant.ended.is_none());
        let existing: Vec<_> = grants
            .map(|(_, grant)| &grant.terms.scope)
            .chain(scopes(&self.policy))
            .collect();
        warnings(&proposed, &existing)
    }
}

fn scopes(policy: &Policy) -> Vec<&Scope> {
    policy
        .requirements
        .iter()
        .map(|requirement| &requirement.scope)
        .collect()
}

fn values<'a>(scopes: &[&'a Scope]) -> BTreeSet<(&'a ScopeKey, &'a str)> {
    let mut all = BTreeSet::new();
    for (key, dimension) in scopes.iter().flat_map(|scope| scope.dimensions()) {
        if let ScopeDimension::Values(values) = dimension {
            all.extend(values.iter().map(|value| (key, value.as_str())));
        }
    }
    all
}

fn warnings(proposed: &[&Scope], existing: &[&Scope]) -> Vec<String> {
    let fold = |value: &str| value.replace(' ', "").to_ascii_lowercase();
    let mut spellings: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for (key, value) in values(&[proposed, existing].concat()) {
        spellings.entry((key, fold(value))).or_default().push(value);
    }
    let warnings = values(proposed).into_iter().filter_map(|(key, value)| {
        let alike = spellings.get(&(key, fold(value)))?.iter().copied();
        let other = alike.chain([value.trim()]).find(|other| *other != value)?;
        Some(format!("The {key} {value:?} differs from {other:?} only by case or spaces. A requirement or grant for one does not apply to the other."))
    });
    warnings.collect()
}
