//! Finds a place in the log for each key that a grant names.

use std::collections::{BTreeMap, BTreeSet};

use super::MappingDraft;
use crate::records::import::mapping::placeholders::VALUE;
use crate::records::import::mapping::rules::ContextPaths;
use crate::records::import::mapping::text::{entry, inline};
use crate::records::import::mapping::values::{List, quoted};
use crate::records::import::preview::{Survey, SurveyField, guesses, normal};
use crate::records::import::subject_keys::{bare_name, paths_for};
use crate::values::id::Subject;
use crate::values::scope::{ScopeDimension, ScopeKey};

/// The most paths with numbers that are shown for a tool without an amount.
const MAX_NUMBERS: usize = 6;

/// The lines of `[constants]` and of `[tools]`.
#[derive(Default)]
pub(super) struct ScopeLines {
    pub(super) constants: Vec<String>,
    pub(super) tools: Vec<String>,
}

impl MappingDraft<'_> {
    pub(super) fn list_scopes(&mut self, subjects: &BTreeSet<Subject>) -> ScopeLines {
        let mut dimensions = BTreeMap::new();
        for (_, grant) in self.state.grants.iter() {
            if subjects.contains(&grant.terms.subject) {
                dimensions.extend(grant.terms.scope.dimensions());
            }
        }
        dimensions.retain(|key, _| self.options.context.about(key).is_none());

        let mut lines = ScopeLines::default();
        let mut amounts = BTreeMap::new();
        for (key, dimension) in dimensions {
            match dimension {
                ScopeDimension::Limit(_) => self.guess_amounts(key, &mut amounts),
                ScopeDimension::Values(_) => lines.constants.extend(self.guess_value(key)),
            }
        }

        for (tool, arguments) in &self.tools {
            if let Some(amounts) = amounts.get(tool) {
                lines.tools.push(tool_line(tool, amounts, arguments));
            }
        }
        lines
    }

    /// Gives each tool, or else every call, the paths that may hold a limited value.
    fn guess_amounts(&mut self, key: &ScopeKey, tools: &mut BTreeMap<String, ContextPaths>) {
        let name: ScopeKey = bare_name(key).parse().unwrap_or_else(|_| key.clone());
        let is_mapped = paths_for(&self.rules.context, key).is_some();
        let mut is_found = false;
        for (tool, arguments) in &self.tools {
            let amounts = tools.entry(tool.clone()).or_default();
            let fields = guesses::amounts(arguments, name.as_str());
            if !is_mapped && !fields.is_empty() {
                amounts.insert(name.clone(), paths_of(&fields));
                is_found = true;
            }
        }

        if !is_mapped && !is_found {
            // A row has many numbers that are not about its call, so only the key's own name counts.
            let ending = normal(name.as_str());
            let mut fields = guesses::amounts(self.survey, name.as_str());
            fields.retain(|field| !field.is_in_list() && field.key.ends_with(&ending));
            self.rules.context.insert(name, paths_of(&fields));
            self.notes
                .insert("context", "guess; [] means that no call has that value");
        }
    }

    /// Maps a key whose values a grant lists, or returns a line for `[constants]` if the log does not have it.
    fn guess_value(&mut self, key: &ScopeKey) -> Option<String> {
        let is_argument = self
            .tools
            .values()
            .any(|arguments| arguments.has(key.as_str()));
        let has_own_entry = match key.as_str() {
            "tool" => true,
            "version" => !self.rules.model_version.is_empty(),
            _ => false,
        };
        if is_argument || has_own_entry || self.rules.context.contains_key(key) {
            return None;
        }

        let Some(path) = guesses::named(self.survey, &self.rules, &normal(key.as_str())) else {
            let entry = entry(key, quoted(VALUE));
            return Some(format!(
                "{entry}  # decide: a grant needs this; if the log has it, use `context` instead"
            ));
        };
        self.rules.context.insert(key.clone(), List::of(&path));
        self.notes.entry("context").or_insert("guess");
        None
    }
}

fn paths_of(fields: &[&SurveyField]) -> List {
    fields.iter().map(|field| &field.path).collect()
}

fn tool_line(tool: &str, amounts: &ContextPaths, arguments: &Survey) -> String {
    let entry = entry(tool, inline(amounts));
    if !amounts.is_empty() {
        return format!("{entry}  # guess");
    }
    let numbers = guesses::numbers(arguments).into_iter().take(MAX_NUMBERS);
    let numbers: Vec<String> = numbers.map(|field| quoted(&field.path)).collect();
    if numbers.is_empty() {
        return entry;
    }
    format!(
        "{entry}  # guess: no amount, although it has numbers at {}",
        numbers.join(", ")
    )
}
