//! What a preview adds to a dry run: the paths that a log has, and guesses about them. No verdict depends on these.

pub(crate) mod draft;
mod guesses;
pub(crate) mod stored;
mod unmapped;

use indexmap::IndexMap;

use super::layout::Layout;
use super::log_line::{LoggedField, fields_of, lines_of, unquoted};
use super::paths::{children, fold, for_all_elements};
use super::presets::{CALL, DISTINCT};
use crate::records::{LogOptions, Preset};

const MAX_PATHS: usize = 4_096;
const MAX_DEPTH: usize = 12;

/// The number of distinct values that are kept for each path, and their greatest length.
const MAX_VALUES: usize = 16;
const MAX_VALUE_BYTES: usize = 200;

/// The paths that the rows of a log have.
#[derive(Default)]
pub struct Survey {
    /// By their keys, in the order of their first appearance.
    fields: IndexMap<String, SurveyField>,
    /// The number of rows that each preset would read.
    presets: [u64; DISTINCT.len()],
    /// The number of rows that are JSON objects, and the number that have a JSON object after other text.
    objects: u64,
    prefixed: u64,
}

struct SurveyField {
    /// As the log spells it, with `*` for the items of a list.
    path: String,
    /// The [`normal`] form of the path.
    key: String,
    count: u64,
    is_leaf: bool,
    /// One of its values [is text](is_text).
    has_text: bool,
    /// The JSON of its first distinct values.
    values: Vec<String>,
}

impl SurveyField {
    /// Returns the last step of the key that is not `*`.
    fn name(&self) -> &str {
        let mut steps = self.key.rsplit('.');
        steps.find(|step| *step != "*").unwrap_or(&self.key)
    }

    fn is_in_list(&self) -> bool {
        self.key.contains('*')
    }

    fn add_value(&mut self, json: &str) {
        self.has_text = self.has_text || is_text(json);
        let has_room = self.values.len() < MAX_VALUES && json.len() <= MAX_VALUE_BYTES;
        if has_room && !self.values.iter().any(|known| known == json) {
            self.values.push(json.to_owned());
        }
    }
}

/// Returns whether a JSON value has words, unlike a number, an id or a time. Some scripts don't separate their words.
fn is_text(json: &str) -> bool {
    let text = unquoted(json);
    // A URL separates words with `+` or `%20`.
    let words = text.split([' ', '\n', '\t', '+', '%']);
    let words = words.filter(|word| word.contains(char::is_alphabetic));
    !text.is_ascii() || words.take(2).count() == 2
}

/// Normalizes a path, so that paths that reach the same fields are equal.
fn normal(path: &str) -> String {
    let folded: Vec<u8> = path.bytes().filter_map(fold).collect();
    for_all_elements(&String::from_utf8_lossy(&folded))
}

/// Returns whether a normal path is `outer` or lies inside it.
fn is_within(path: &str, outer: &str) -> bool {
    path.strip_prefix(outer)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Converts a path that is relative to the call at `at` into a path from the row.
fn joined(at: &str, path: &str) -> String {
    match (at, path) {
        ("", _) => path.to_owned(),
        (_, ".") => at.to_owned(),
        _ => format!("{at}.{path}"),
    }
}

impl Survey {
    /// Adds the paths in some JSON Lines to the survey.
    pub fn add(&mut self, lines: &[u8], options: &LogOptions) {
        for line in lines_of(lines) {
            let Some(line) = options.row_of(&line) else {
                continue;
            };
            let fields = fields_of(&line).unwrap_or_default();
            self.objects += u64::from(!fields.is_empty());
            self.prefixed += u64::from(!line.starts_with('{') && line.contains("{\""));
            let mut preset = Preset::None;
            if fields.iter().any(|field| Preset::is_trigger(&field.name)) {
                preset = Preset::detect(&fields);
            }
            self.presets[preset.index()] += 1;
            self.add_fields("", &fields, 0);
        }
    }

    fn add_fields(&mut self, parent: &str, fields: &[LoggedField<'_>], depth: usize) {
        for field in fields {
            if matches!(field.value, "null" | "\"\"") {
                continue;
            }
            let is_item = field.quoted.is_empty();
            let path = joined(parent, if is_item { "*" } else { &field.name });
            let key = normal(&path);
            if self.fields.len() >= MAX_PATHS && !self.fields.contains_key(&key) {
                continue;
            }

            let text = unquoted(field.value);
            let inner = children(text.trim());
            let seen = self
                .fields
                .entry(key)
                .or_insert_with_key(|key| SurveyField {
                    path: path.clone(),
                    key: key.clone(),
                    count: 0,
                    is_leaf: inner.is_none(),
                    has_text: false,
                    values: Vec::new(),
                });
            seen.count += 1;
            match inner {
                None => seen.add_value(field.value),
                Some(inner) if depth < MAX_DEPTH => self.add_fields(&path, &inner, depth + 1),
                Some(_) => {}
            }
        }
    }

    fn get(&self, path: &str) -> Option<&SurveyField> {
        self.fields.get(&normal(path))
    }

    fn has(&self, path: &str) -> bool {
        self.get(path).is_some()
    }

    /// A span's names and tools are read through the paths that start with `althing.`.
    fn has_spans(&self) -> bool {
        self.has(CALL)
    }

    /// Returns the paths of the fields that pass a test and are not inside another one that does.
    fn outermost(&self, test: impl Fn(&SurveyField) -> bool) -> Vec<String> {
        let mut found: Vec<&SurveyField> = Vec::new();
        for field in self.fields.values().filter(|field| test(field)) {
            if !found.iter().any(|outer| is_within(&field.key, &outer.key)) {
                found.push(field);
            }
        }
        found.iter().map(|field| field.path.clone()).collect()
    }

    /// Returns the layout that reads most rows.
    fn layout(&self, options: &LogOptions) -> Layout {
        let preset = match options.preset {
            _ if options.mapping.is_some() => Preset::None,
            Preset::Auto => self.commonest_preset(),
            named => named,
        };
        Layout::new(options, preset)
    }

    fn commonest_preset(&self) -> Preset {
        let rows = |preset: &Preset| self.presets[preset.index()];
        let found = DISTINCT.into_iter().filter(|preset| rows(preset) > 0);
        found.max_by_key(rows).unwrap_or(Preset::None)
    }
}
