//! Reports the parts of a log that a mapping does not read, and the mapping's paths that the log does not have.

use super::{Survey, guesses, is_within, joined, normal};
use crate::records::import::mapping::rules::{CallRule, Rules};
use crate::records::import::presets::DISTINCT;
use crate::records::import::subject_keys::bare_name;
use crate::records::{LogOptions, RecordKind};
use crate::rules::state::State;

impl Survey {
    /// Returns the outermost paths at and below which the options read nothing.
    #[must_use]
    pub fn unmapped(&self, options: &LogOptions, state: &State) -> Vec<String> {
        let mapped = mapped_paths(&self.layout(options).rules, state);
        self.outermost(|field| {
            let overlaps =
                |path: &String| is_within(&field.key, path) || is_within(path, &field.key);
            !mapped.iter().any(overlaps) && !field.key.starts_with("althing.")
        })
    }

    /// Returns hints about fields that should probably be mapped, and about mapped paths that no row has.
    #[must_use]
    pub fn hints(&self, options: &LogOptions, state: &State) -> Vec<String> {
        let rules = self.layout(options).rules;
        let kind = options.kind;
        let mut hints = Vec::new();
        if self.has_spans() {
            let hint = "a span's standard attributes also count, through the paths that start with `althing.`";
            hints.push(hint.to_owned());
        } else {
            if let Some(path) = guesses::spans(self) {
                hints.push(format!(
                    "{path} may hold spans, which are not read as a trace; to judge their model calls and tool calls, give each span its own row"
                ));
            }
            for path in guesses::names(self, &rules, state, kind) {
                hints.push(format!(
                    "{path} may name a model or agent, and is not judged"
                ));
            }
        }

        hints.extend(self.unjudged_tool_calls(&rules, kind));
        if let Some(path) = guesses::status(self, &rules) {
            hints.push(format!(
                "{path} may say that a call was refused; see `denied`"
            ));
        }
        // A draft can't see the fields that its pattern will give.
        if options.has_pattern()
            && rules.person.is_empty()
            && let Some(path) = guesses::named(self, &rules, guesses::PERSONS)
        {
            hints.push(format!(
                "{path} may name a person, who could then not be erased; see `person`"
            ));
        }

        if options.mapping.is_some() {
            for (key, path) in row_paths(&rules) {
                if !self.has(path) && !is_in_a_preset(path) {
                    hints.push(format!(
                        "no row has {path}, which the mapping gives for `{key}`"
                    ));
                }
            }
        }
        hints
    }

    /// Describes each place with tool calls that an import of this kind would not judge.
    fn unjudged_tool_calls(&self, rules: &Rules, kind: RecordKind) -> Vec<String> {
        if self.has("althing.tool") {
            let mut hints = Vec::new();
            if rules.calls.is_empty() {
                let hint =
                    "the spans of tool calls are skipped, because the mapping has no [[calls]]";
                hints.push(hint.to_owned());
            }
            return hints;
        }

        let (found, advice) = match kind {
            _ if self.has_spans() => {
                let mut found = guesses::calls(self, rules);
                // Any span has a name and an input, like a tool call.
                found.retain(|rule| !rule.at.is_empty());
                (found, "a trace's tool calls need spans of their own")
            }
            RecordKind::Action => (guesses::calls(self, rules), "see [[calls]]"),
            RecordKind::Prediction => (
                guesses::calls(self, &Rules::default()),
                "`althing record action` judges them",
            ),
            _ => return Vec::new(),
        };
        let hint = |rule: &CallRule| {
            let at = rule.at.first().map_or("each row", String::as_str);
            format!("{at} may hold tool calls, which are not judged; {advice}")
        };
        found.iter().map(hint).collect()
    }
}

/// A draft that starts from a preset has many paths that one log does not need.
fn is_in_a_preset(path: &str) -> bool {
    let quoted = format!("\"{path}\"");
    DISTINCT
        .iter()
        .any(|preset| preset.mapping().contains(&quoted))
}

/// Returns each path that starts at the row, with the key of its entry.
fn row_paths(rules: &Rules) -> Vec<(&'static str, &String)> {
    let mut found = Vec::new();
    for (key, paths) in rules.lists() {
        found.extend(paths.iter().map(|path| (key, path)));
    }
    for (key, conditions) in rules.conditions() {
        found.extend(conditions.0.keys().map(|path| (key, path)));
    }
    for paths in rules.context.values() {
        found.extend(paths.iter().map(|path| ("context", path)));
    }
    found
}

/// Returns the normal form of each path that rules read.
fn mapped_paths(rules: &Rules, state: &State) -> Vec<String> {
    let mut paths = Vec::new();
    for (key, path) in row_paths(rules) {
        match key {
            "keep" => {}
            "context_objects" => {
                let object = path.trim_start_matches('.');
                for (_, grant) in state.grants.iter() {
                    let dimensions = grant.terms.scope.dimensions();
                    paths.extend(dimensions.map(|(key, _)| joined(object, bare_name(key))));
                }
            }
            _ => paths.push(path.clone()),
        }
    }

    for rule in rules.calls.iter() {
        let mut own: Vec<&String> = rule.name.iter().chain(rule.id.iter()).collect();
        own.extend(rule.filter.0.keys());
        for path in rule.arguments.iter() {
            if path == "." {
                // Of a call that is its own arguments, only the amounts are read.
                let amounts = rules.tools.values().flat_map(|entry| entry.values());
                own.extend(amounts.flat_map(|paths| paths.iter()));
            } else {
                own.push(path);
            }
        }
        for at in rule.places() {
            paths.extend(own.iter().map(|path| joined(at, path)));
        }
    }

    paths.sort();
    paths.dedup();
    paths.iter().map(|path| normal(path)).collect()
}
