//! Warns of scope values that look alike but do not match, such as `prod` and ` Prod `, or `read_*` and `read_file`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::lint::stopped_by;
use crate::rules::action::Action;
use crate::rules::paging::paged::{PageReader, PageWriter};
use crate::rules::paging::shared_map::SharedMap;
use crate::rules::paging::stored::Stored;
use crate::rules::policy::Policy;
use crate::rules::state::State;
use crate::values::scope::{Scope, ScopeDimension, ScopeKey};

/// How many unrevoked grants use each scope value, with look-alikes next to each other. Replay
/// previews every decision, so scanning the grants instead would make it quadratic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::rules) struct Spellings(SharedMap<Arc<str>, usize>);

impl Spellings {
    /// The start of the map key that all look-alikes of `value` share. Line feeds are safe separators, because scope
    /// keys and values cannot contain them.
    fn prefix(key: &ScopeKey, value: &str) -> String {
        format!("{key}\n{}\n", fold(value))
    }

    /// Adds `change` to the count of each value in `scope`.
    pub(in crate::rules) fn count(&mut self, scope: &Scope, change: isize) {
        for (key, value) in values(&[scope]) {
            let entry: Arc<str> = (Self::prefix(key, value) + value).into();
            let count = self
                .0
                .get(&entry)
                .copied()
                .unwrap_or(0)
                .saturating_add_signed(change);
            if count == 0 {
                self.0.remove(&entry);
            } else {
                self.0.insert(entry, count);
            }
        }
    }

    /// The values of `key` in unrevoked grants that equal `value`, ignoring case and spaces.
    fn like<'a>(&'a self, key: &ScopeKey, value: &str) -> impl Iterator<Item = &'a str> {
        let prefix = Self::prefix(key, value);
        let entries = self.0.after(prefix.as_str().into());
        entries.map_while(move |(entry, _)| entry.strip_prefix(prefix.as_str()))
    }
}

impl Stored for Spellings {
    fn write(&self, out: &mut PageWriter<'_>) {
        self.0.write(out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        Stored::read(page).map(Self)
    }
}

fn fold(value: &str) -> String {
    value.replace(' ', "").to_ascii_lowercase()
}

impl Policy {
    /// Returns a warning for each scope value that has a `*` or surrounding spaces, or that differs from
    /// another in this policy only by case or spaces.
    #[must_use]
    pub fn spelling_warnings(&self) -> Vec<String> {
        let mut found = pattern_warnings(&scopes(self));
        found.extend(warnings(&scopes(self), &[], &Spellings::default()));
        found
    }
}

impl State {
    /// As [`Policy::spelling_warnings`], for the policy or grant that an action proposes. Its
    /// values are also compared with the current policy and the grants that are not revoked.
    #[must_use]
    pub fn spelling_warnings(&self, action: &Action) -> Vec<String> {
        let mut found = Vec::from_iter(name_pattern(action));
        let proposed = match (action, action.grants()) {
            (Action::UpdatePolicy { policy }, _) => scopes(policy),
            (_, Some((_, terms))) if !terms.scope.is_unrestricted() => vec![&terms.scope],
            _ => return found,
        };

        let required = scopes(&self.policy);
        found.extend(pattern_warnings(&proposed));
        found.extend(warnings(&proposed, &required, &self.grants.spellings));
        if action.grants().is_some() {
            found.extend(list_warnings(&proposed, &required));
        }
        found
    }
}

fn name_pattern(action: &Action) -> Option<String> {
    let granted = action.grants().map(|(_, terms)| &terms.subject);
    let subject = granted.or(stopped_by(action))?;
    subject.as_str().contains('*').then(|| {
        "The * in this name is not a wildcard, so it matches no other name. Make one proposal for each model or agent."
            .to_owned()
    })
}

fn pattern_warnings(proposed: &[&Scope]) -> Vec<String> {
    let mut found = Vec::new();
    for (key, value) in values(proposed) {
        if value.contains('*') {
            found.push(format!(
                "The * in the {key} {value:?} is not a wildcard, so it matches no other value. List each {key}, or leave {key} out to cover all."
            ));
        }
    }
    found
}

/// A value may contain a comma, so `prod, test` is one value and escapes every requirement for `prod`.
fn list_warnings(proposed: &[&Scope], required: &[&Scope]) -> Vec<String> {
    let required = values(required);
    let mut found = Vec::new();
    for (key, value) in values(proposed) {
        if !value.contains([',', ';']) || required.contains(&(key, value)) {
            continue;
        }

        let (mut missed, mut pairs) = (None, Vec::new());
        let parts = value.split([',', ';']).map(str::trim);
        for part in parts.filter(|part| !part.is_empty()) {
            let listed = required
                .iter()
                .find(|(other, listed)| *other == key && fold(listed) == fold(part))
                .map(|(_, listed)| *listed);
            missed = missed.or(listed);
            pairs.push(format!("{key}={}", listed.unwrap_or(part)));
        }

        let consequence = match missed {
            Some(missed) => format!(", so the requirements for {missed:?} do not apply to it"),
            // A distinguished name, such as `cn=a,ou=b`, is not a list.
            None if value.contains('=') => continue,
            None => String::new(),
        };
        let pairs = pairs.join(", ");
        found.push(format!(
            "The {key} {value:?} is one value{consequence}. If you meant a list, write: {pairs}"
        ));
    }
    found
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

fn warnings(proposed: &[&Scope], existing: &[&Scope], granted: &Spellings) -> Vec<String> {
    let mut spellings: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for (key, value) in values(&[proposed, existing].concat()) {
        spellings.entry((key, fold(value))).or_default().push(value);
    }
    let warnings = values(proposed).into_iter().filter_map(|(key, value)| {
        let alike = spellings.get(&(key, fold(value)))?.iter().copied();
        let alike = alike.chain(granted.like(key, value).take(2));
        let first = alike.filter(|other| *other != value).min();
        let other = first.into_iter().chain([value.trim()]).find(|other| *other != value)?;
        Some(format!("The {key} {value:?} differs from {other:?} only by case or spaces. A requirement or grant for one does not apply to the other."))
    });
    warnings.collect()
}
