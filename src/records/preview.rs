//! What a preview adds to a dry run: the paths that a log has, and guesses about them. No verdict depends on these.

mod draft;
mod guesses;

use indexmap::IndexMap;

use super::layout::Layout;
use super::log_line::{LoggedMember, fields_of, lines_of, unquoted};
use super::mapping::rules::Rules;
use super::paths::{children, fold, for_all_elements};
use super::presets::{CALL, DISTINCT};
use super::subject_keys::bare_name;
use super::{LogOptions, Preset};
use crate::rules::state::State;

pub use draft::MappingDraft;

const MAX_PATHS: usize = 4_096;
const MAX_DEPTH: usize = 12;

/// The number of distinct values that are kept for each path, and their greatest length.
const MAX_VALUES: usize = 16;
const MAX_VALUE_BYTES: usize = 200;

/// The paths that the rows of a log have.
#[derive(Default)]
pub struct Survey {
    /// By [`normal`] form, in the order of their first appearance.
    paths: IndexMap<String, Field>,
    /// The number of rows that each preset would read.
    presets: [u64; DISTINCT.len()],
}

struct Field {
    /// As the log spells it, with `*` for the items of a list.
    path: String,
    count: u64,
    is_leaf: bool,
    values: Vec<String>,
}

/// Returns the form in which paths that reach the same fields are equal.
fn normal(path: &str) -> String {
    let folded: Vec<u8> = path.bytes().filter_map(fold).collect();
    for_all_elements(&String::from_utf8_lossy(&folded))
}

/// Returns whether a normal path is `outer` or lies inside it.
fn is_within(path: &str, outer: &str) -> bool {
    path.strip_prefix(outer)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Returns a path that starts at a call as one that starts at the row.
fn joined(at: &str, path: &str) -> String {
    match (at, path) {
        ("", _) => path.to_owned(),
        (_, ".") => at.to_owned(),
        _ => format!("{at}.{path}"),
    }
}

impl Survey {
    /// Takes note of the paths in some JSON Lines.
    pub fn add(&mut self, lines: &[u8]) {
        for line in lines_of(lines) {
            let fields = fields_of(&line).unwrap_or_default();
            let may_be_preset = fields.iter().any(|field| Preset::is_trigger(&field.name));
            let preset = if may_be_preset {
                Preset::detect(&fields)
            } else {
                Preset::None
            };
            self.presets[preset.index()] += 1;
            self.add_fields("", &fields, 0);
        }
    }

    fn add_fields(&mut self, parent: &str, fields: &[LoggedMember<'_>], depth: usize) {
        for field in fields
            .iter()
            .filter(|field| !matches!(field.value, "null" | "\"\""))
        {
            let is_item = field.quoted.is_empty();
            let path = joined(parent, if is_item { "*" } else { &field.name });
            let text = unquoted(field.value);
            let inner = children(text.trim());
            let key = normal(&path);
            if self.paths.len() >= MAX_PATHS && !self.paths.contains_key(&key) {
                continue;
            }
            let seen = self.paths.entry(key).or_insert_with(|| Field {
                path: path.clone(),
                count: 0,
                is_leaf: inner.is_none(),
                values: Vec::new(),
            });
            seen.count += 1;
            match inner {
                Some(inner) if depth < MAX_DEPTH => self.add_fields(&path, &inner, depth + 1),
                None if seen.values.len() < MAX_VALUES
                    && field.value.len() <= MAX_VALUE_BYTES
                    && !seen.values.iter().any(|known| known == field.value) =>
                {
                    seen.values.push(field.value.to_owned());
                }
                _ => {}
            }
        }
    }

    fn get(&self, path: &str) -> Option<&Field> {
        self.paths.get(&normal(path))
    }

    /// Returns the layout that reads most rows.
    fn layout(&self, options: &LogOptions) -> Layout {
        let commonest = DISTINCT
            .into_iter()
            .max_by_key(|preset| self.presets[preset.index()]);
        let preset = match options.preset {
            _ if options.mapping.is_some() => Preset::None,
            Preset::Auto => commonest
                .filter(|preset| self.presets[preset.index()] > 0)
                .unwrap_or(Preset::None),
            named => named,
        };
        Layout::new(options, preset)
    }

    /// Returns the outermost paths at and below which the options read nothing.
    #[must_use]
    pub fn unmapped(&self, options: &LogOptions, state: &State) -> Vec<String> {
        let mapped = mapped_paths(&self.layout(options).rules, state);
        let mut unmapped: Vec<(&String, &Field)> = Vec::new();
        for (key, field) in &self.paths {
            let is_read = mapped
                .iter()
                .any(|path| is_within(key, path) || is_within(path, key));
            let is_shown = unmapped.iter().any(|(outer, _)| is_within(key, outer));
            if !is_read && !is_shown && !key.starts_with("althing.") {
                unmapped.push((key, field));
            }
        }
        unmapped
            .into_iter()
            .map(|(_, field)| field.path.clone())
            .collect()
    }

    /// Describes the names that seem to go unjudged.
    fn name_hints(&self, options: &LogOptions, state: &State) -> Vec<String> {
        let (rules, kind) = (self.layout(options).rules, options.form.kind);
        // A span's names are read through the paths that start with `althing.`.
        if self.get(CALL).is_some() {
            return Vec::new();
        }
        let names = guesses::names(self, &rules, state, kind).into_iter();
        let hints =
            names.map(|path| format!("{path} may name a model or agent, and is not judged"));
        hints.collect()
    }

    /// Describes what looks as if the options should read it, or what a mapping file names in vain.
    #[must_use]
    pub fn hints(&self, options: &LogOptions, state: &State) -> Vec<String> {
        let (rules, kind) = (self.layout(options).rules, options.form.kind);
        let mut hints = self.name_hints(options, state);
        let calls = guesses::calls(self, &rules, kind).into_iter();
        hints.extend(
            calls.map(|rule| format!("{} may hold tool calls, which are not judged", rule.at)),
        );
        let refusals = guesses::refusals(self, &rules).0.into_keys();
        hints.extend(
            refusals.map(|path| format!("{path} may say that a call was refused; see `denied`")),
        );
        if self.get(CALL).is_some() {
            hints.push(
                "a span's standard attributes also count, through the paths that start with `althing.`"
                    .to_owned(),
            );
        }
        if options.mapping.is_none() {
            return hints;
        }
        for (key, paths) in rules.lists() {
            let is_usual = |path: &String| {
                DISTINCT
                    .iter()
                    .any(|preset| preset.mapping().contains(&format!("\"{path}\"")))
            };
            let absent = paths
                .iter()
                .filter(|path| self.get(path).is_none() && !is_usual(path));
            hints.extend(
                absent
                    .map(|path| format!("no row has {path}, which the mapping gives for `{key}`")),
            );
        }
        hints
    }
}

/// Returns the normal form of each path that rules read.
fn mapped_paths(rules: &Rules, state: &State) -> Vec<String> {
    let lists = rules
        .lists()
        .into_iter()
        .filter(|(key, _)| !["keep", "context_objects"].contains(key));
    let mut paths = Vec::from_iter(lists.flat_map(|(_, paths)| paths.to_vec()));
    paths.extend(rules.context.values().flat_map(|paths| paths.to_vec()));
    paths.extend(
        [&rules.filter, &rules.skip, &rules.denied]
            .into_iter()
            .flat_map(|table| table.0.keys().cloned()),
    );
    let grants = state
        .grants
        .iter()
        .flat_map(|(_, grant)| grant.terms.scope.dimensions());
    let keys = std::collections::BTreeSet::from_iter(grants.map(|(key, _)| bare_name(key)));
    for object in rules.context_objects.iter() {
        paths.extend(
            keys.iter()
                .map(|key| joined(object.trim_start_matches('.'), key)),
        );
    }
    let amounts = Vec::from_iter(
        rules
            .tools
            .values()
            .flat_map(|entry| entry.values())
            .flat_map(|paths| paths.iter()),
    );
    for rule in rules.calls.iter() {
        let own = rule
            .name
            .iter()
            .chain(rule.id.iter())
            .chain(rule.filter.0.keys());
        let mut own = Vec::from_iter(own.chain(rule.arguments.iter().filter(|path| *path != ".")));
        own.extend(
            amounts
                .iter()
                .filter(|_| rule.arguments.iter().any(|path| path == ".")),
        );
        for at in rule
            .at
            .iter()
            .map(String::as_str)
            .chain(rule.at.is_empty().then_some(""))
        {
            paths.extend(own.iter().map(|path| joined(at, path)));
        }
    }
    paths.iter().map(|path| normal(path)).collect()
}
