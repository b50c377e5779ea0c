//! The field "Limits": pairs that programs enforce, and conditions in words, which only bind the owner.

use super::FormProblem;
use super::grant::{GrantForm, Occasion};
use crate::input;
use crate::model::conditions::adds_condition;
use crate::model::register::approved_facts;
use althing::values::scope::ScopeDimension;
use althing::{GrantTerms, Scope, Seconds, State, Timestamp};

impl GrantForm {
    pub(super) fn limits(&self) -> Result<Scope, FormProblem> {
        let lines = self.scope.text().lines();
        let pairs = lines.filter(|line| !is_sentence(line) && !input::means_none(line));
        read_scope(&Vec::from_iter(pairs).join("\n")).map_err(|problem| self.scope.problem(problem))
    }

    /// The maximum age of a check, which is a limit with a field of its own.
    pub(super) fn maximum_age(&self) -> Result<Option<Seconds>, FormProblem> {
        if input::means_none(self.fresh_within.text()) {
            return Ok(None);
        }
        self.fresh_within.read_optional(input::duration)
    }

    /// Whether "Limits" has a pair, or says that there are no limits.
    pub(super) fn states_limits(&self) -> bool {
        let mut lines = self.scope.text().lines().map(str::trim);
        lines.any(|line| !line.is_empty() && (!is_sentence(line) || input::means_none(line)))
    }

    /// The lines under "Limits" that are conditions.
    pub(super) fn limits_in_words(&self) -> impl Iterator<Item = &str> {
        let lines = self.scope.text().lines().map(str::trim);
        lines.filter(|line| is_sentence(line) && !input::means_none(line))
    }

    /// The conditions from both fields.
    pub(super) fn all_conditions(&self) -> String {
        let mut lines = Vec::from_iter(self.conditions.text().lines());
        for line in self.limits_in_words() {
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
        lines.join("\n")
    }

    /// Whether this is a review's "Limit" form in which the terms and conditions have not been changed yet.
    pub(crate) fn awaits_limit(&self, state: &State) -> bool {
        if self.occasion != Occasion::Limit {
            return false;
        }
        let unchanged = self
            .first_replaced()
            .and_then(|id| Self::unchanged(state, id));
        unchanged.is_some_and(|old| {
            old.scope == self.scope
                && old.conditions == self.conditions
                && old.duration == self.duration
                && old.expires_at == self.expires_at
        })
    }

    /// Whether the form allows less than a grant that it replaces, and nothing that the grant does not.
    pub(super) fn is_narrower(&self, state: &State, terms: &GrantTerms) -> bool {
        let lasting = terms
            .duration_seconds
            .map(|duration| state.now.saturating_add(duration));
        let end = terms
            .expires_at
            .into_iter()
            .chain(lasting)
            .min()
            .unwrap_or(Timestamp::MAX);

        terms.replaces.iter().any(|id| {
            let Some(old) = state.grants.get(*id) else {
                return false;
            };
            let old_end = old.expires_at.unwrap_or(Timestamp::MAX);
            let is_as_fresh = old
                .terms
                .fresh_within
                .is_none_or(|old_age| terms.fresh_within.is_some_and(|age| age <= old_age));
            let is_within =
                terms.scope.is_within(&old.terms.scope) && end <= old_end && is_as_fresh;
            let is_less = terms.scope != old.terms.scope
                || end < old_end
                || adds_condition(
                    &approved_facts(state, *id).conditions,
                    &self.all_conditions(),
                );
            is_within && is_less
        })
    }
}

/// Whether a line is a condition in words. `prod` and `environment: prod` count as mistyped pairs instead, because as
/// conditions they would let the system run everywhere.
fn is_sentence(line: &str) -> bool {
    let words = line.split_whitespace().count();
    let is_pair = line.contains('=') || line.contains(':') && words <= 3;
    words > 1 && !is_pair
}

/// Reads limits. A line of the form `key="value"` is taken literally.
///
/// # Errors
/// A message for the user.
pub fn read_scope(text: &str) -> Result<Scope, String> {
    let mut scope = Scope::unrestricted();
    let mut allow =
        |key: &str, value: &str| scope.allow(key, value).map_err(|error| error.to_string());

    for line in text
        .lines()
        .map(|line| line.trim().trim_end_matches([',', ';']))
        .filter(|line| !line.is_empty())
    {
        let (key, value) = line
            .split_once('=')
            .ok_or("expected KEY=VALUE, such as environment=prod")?;

        let quoted = value
            .trim()
            .strip_prefix('"')
            .and_then(|value| value.strip_suffix('"'));
        if let Some(value) = quoted.filter(|value| !value.contains("=\"")) {
            allow(&key.trim().to_ascii_lowercase(), value)?;
            continue;
        }

        for (key, value) in input::pairs(line)? {
            // Read as a single value, "prod, test" would bypass every policy requirement for prod.
            if value.contains([',', ';', '"', '“', '”']) {
                return Err(format!(
                    "{key}={value} is ambiguous. For several values, repeat the key: {key}=a, {key}=b. For one, give it a line of its own: {key}=\"a, b\""
                ));
            }
            allow(&key, value)?;
        }
    }

    Ok(scope)
}

/// Formats a scope for the "Limits" field, with one `key=value` per line.
pub(super) fn lines(scope: &Scope) -> String {
    let pairs = scope.dimensions().flat_map(|(key, dimension)| {
        let values = match dimension {
            ScopeDimension::Limit(limit) => vec![limit.to_string()],
            ScopeDimension::Values(values) => values.iter().cloned().collect(),
        };
        values.into_iter().map(move |value| {
            match value.contains([',', ';', '=', '"']) || value.trim() != value {
                true => format!("{key}=\"{value}\""),
                false => format!("{key}={value}"),
            }
        })
    });
    pairs.collect::<Vec<_>>().join("\n")
}
