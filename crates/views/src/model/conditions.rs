//! Conditions in words. They bind a use's owner although no software enforces them, so a use that has any is limited.

use serde_json::{Map, Value};

use super::facts::SystemFacts;
use super::register::earlier_facts;
use super::system_uses::UseIndex;
use crate::input::means_none;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, State};

/// What a proposal does to the conditions of its use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConditionChange {
    Kept,
    /// It keeps all of them, and adds one.
    Added,
    /// It drops or rewords one, which may loosen it.
    Rewritten,
}

impl ConditionChange {
    pub(crate) fn of(
        state: &State,
        action: &Action,
        parameters: &Map<String, Value>,
        vote: Option<&ProposalState>,
    ) -> Self {
        let new = SystemFacts::of(parameters).conditions;
        let Some((kind, terms)) = action.grants() else {
            return Self::Kept;
        };
        if new.is_empty() {
            return Self::Kept;
        }

        let old = earlier_facts(state, kind, terms, parameters, vote).conditions;
        if adds_condition(&new, &old) {
            Self::Rewritten
        } else if adds_condition(&old, &new) {
            Self::Added
        } else {
            Self::Kept
        }
    }
}

fn lines(conditions: &str) -> impl Iterator<Item = &str> {
    let lines = conditions.lines().map(str::trim);
    lines.filter(|line| !line.is_empty() && !means_none(line))
}

/// Whether a text states a condition, rather than nothing or "none".
pub(crate) fn has_conditions(conditions: &str) -> bool {
    lines(conditions).next().is_some()
}

/// Whether `new` has a line of conditions that `old` lacks.
pub(crate) fn adds_condition(old: &str, new: &str) -> bool {
    lines(new).any(|line| lines(old).all(|known| known != line))
}

/// Whether the use that a grant belongs to has conditions today.
pub(crate) fn is_conditional(index: &UseIndex<'_>, id: GrantId) -> bool {
    let found = index.use_of_grant(id);
    found.is_some_and(|found| has_conditions(&found.facts.conditions))
}

/// The conditions that a proposed grant comes with: its own, or else those that its use had at the time.
pub(crate) fn conditions_with(
    state: &State,
    index: &UseIndex<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    vote: Option<&ProposalState>,
) -> String {
    let Some((kind, terms)) = action.grants() else {
        return String::new();
    };
    let stated = SystemFacts::of(parameters).conditions;
    if !stated.is_empty() {
        return stated;
    }

    // Reconstructing a use's earlier facts is slow, so skip it if the use's `conditions` are empty today. A later
    // proposal can overwrite a fact but never empty it, so they were always empty.
    let own = index.use_of(action, parameters, vote);
    if own.is_none_or(|own| own.facts.conditions.is_empty()) {
        return String::new();
    }
    earlier_facts(state, kind, terms, parameters, vote).conditions
}
