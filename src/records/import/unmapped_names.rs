//! Notices a model or agent in a field that is named like one, but is not mapped.
//!
//! Such a field may name what was called, or only a baseline, so it never makes a call a violation.

use super::log_line::{LoggedField, unquoted};
use super::paths::{children, for_all_elements, step};
use super::row::Row;
use crate::records::LogMember::{Model, Version};
use crate::records::RecordKind;

const MAX_DEPTH: usize = 4;
const MAX_NAME_BYTES: usize = 256;

/// The fields that are not searched. What a router or an evaluator returns may name any model, and the LiteLLM callback
/// has already checked its `other_models`.
const RESULTS: [&str; 3] = ["output", "result", "other_models"];

/// The names that exports give to a column without a name.
const UNNAMED: [&str; 5] = ["", "index", "level", "column", "unnamed"];

pub(crate) struct UnmappedName {
    pub(crate) path: String,
    pub(crate) json: String,
    /// The field has a name like `served_model`, so its value is probably a model even if the group does not know it.
    pub(crate) is_likely: bool,
}

/// Returns the words that suggest, in a field's name, that the field holds a call's subject.
pub(crate) const fn words_for(kind: RecordKind) -> &'static [&'static str] {
    match kind {
        RecordKind::Action => &["agent"],
        _ => &["model", "engine", "deployment"],
    }
}

/// Returns how often a text has one of the words, in any case.
fn mentions(text: &str, words: &[&str]) -> usize {
    let bytes = text.as_bytes();
    let mut count = 0;
    for word in words.iter().map(|word| word.as_bytes()) {
        let starts = memchr::memchr2_iter(word[0], word[0].to_ascii_uppercase(), bytes);
        let found = starts.filter_map(|start| bytes.get(start..start + word.len()));
        count += found
            .filter(|found| found.eq_ignore_ascii_case(word))
            .count();
    }
    count
}

/// Returns whether a top-level field may hold a subject, to judge by its name.
pub(crate) fn is_suspect(name: &str, kind: RecordKind) -> bool {
    let stem = name.trim_matches(|letter: char| !letter.is_alphabetic());
    let is_unnamed = UNNAMED.iter().any(|word| stem.eq_ignore_ascii_case(word));
    is_unnamed || name == "subject" || mentions(name, words_for(kind)) > 0
}

/// Returns the names that a call has besides those at its mapped paths.
pub(crate) fn find(row: &Row<'_>) -> Vec<UnmappedName> {
    let words = words_for(row.kind);
    let mut found = Vec::new();
    for (index, field) in row.fields.iter().enumerate() {
        if row.shape().suspects.contains(&index) {
            visit(field, "", words, true, &mut found);
        } else if is_nested(field.value) && !RESULTS.contains(&&*field.name) {
            // Parsing is slow, and most values have the words only at their mapped paths.
            let mapped = row.shape().names_in(index);
            if mentions(field.value, words) > mapped.min(row.other_names.len() + 1) {
                visit(field, "", words, false, &mut found);
            }
        }
    }
    found.retain(|name| !is_read(row, name));
    found
}

/// Returns whether a row has text such as `model=NAME`, or is a line of text with one of the words.
pub(crate) fn has_assignment(row: &Row<'_>) -> bool {
    let words = words_for(row.kind);
    if row.fields.is_empty() {
        return mentions(row.text, words) > 0;
    }
    let bytes = row.text.as_bytes();
    memchr::memchr_iter(b'=', bytes).any(|at| {
        words
            .iter()
            .any(|word| bytes[..at].ends_with(word.as_bytes()))
    })
}

fn is_nested(json: &str) -> bool {
    matches!(json.as_bytes(), [b'{' | b'[', ..] | [b'"', b'{' | b'[', ..])
}

fn is_read(row: &Row<'_>, name: &UnmappedName) -> bool {
    let mut others = row.other_names.iter().chain(&row.aliases);
    let mut hidden = row.rules().drop.iter().chain(row.rules().input.iter());
    row.get(Model) == Some(&name.json)
        || row.get(Version) == Some(&name.json)
        || others.any(|other| *other == name.json)
        || hidden.any(|path| step(&name.path, path).is_some())
}

/// Collects each short string in or below a field whose name has one of the words.
fn visit(
    field: &LoggedField<'_>,
    parent: &str,
    words: &[&str],
    is_named: bool,
    found: &mut Vec<UnmappedName>,
) {
    let path = format!("{parent}{}", field.name);
    if is_nested(field.value) {
        if parent.matches('.').count() < MAX_DEPTH {
            let text = unquoted(field.value);
            for inner in children(text.trim()).unwrap_or_default() {
                let is_named = is_named || mentions(&inner.name, words) > 0;
                visit(&inner, &format!("{path}."), words, is_named, found);
            }
        }
    } else if is_named && field.value.starts_with('"') && field.value.len() <= MAX_NAME_BYTES {
        let name = field.name.to_ascii_lowercase();
        found.push(UnmappedName {
            path: for_all_elements(&path),
            json: field.value.to_owned(),
            is_likely: name.ends_with(words[0]) && !name.contains("user") && field.value != "\"\"",
        });
    }
}
