//! Reads the values that a grant limits. A value is read with certainty or not at all.

use std::borrow::Cow;

use super::RecordKind;
use super::log_line::{LoggedMember, unquoted};
use super::paths::{self, children, first, fold};
use super::row::Row;

/// The levels of a row, and the elements of a list, that are searched for an amount.
const MAX_DEPTH: usize = 16;
const MAX_ELEMENTS: usize = 256;

/// The fields that hold what a call returned.
pub(super) const RESULTS: [&str; 3] = ["output", "result", "response"];

/// Below these, even a model's result describes a call.
const CALL_PARTS: [&str; 6] = [
    "arguments",
    "args",
    "input",
    "tool_calls",
    "toolCalls",
    "toolUse",
];

/// Further words for the attributes and events that describe a tool or its answer.
const NO_ARGUMENTS: [&str; 4] = ["choice", "definition", "schema", ".parameters"];

/// Returns a JSON value as a plain decimal number, unless it is none or locales read it differently.
pub(super) fn read(value: &str) -> Option<Cow<'_, str>> {
    let is_number = |text: &str| {
        text.bytes().all(|byte| b"0123456789+-.eE".contains(&byte)) && text.parse::<f64>().is_ok()
    };
    if !value.starts_with('"') {
        return is_number(value).then_some(value.into());
    }
    let text = unquoted(value);
    let text = text.trim();
    if is_number(text) && groups(text, '.').is_none() {
        return Some(text.to_owned().into());
    }
    [(',', '.'), ('.', ',')]
        .into_iter()
        .find_map(|(separator, point)| {
            let (whole, fraction) = text.split_once(point).unwrap_or((text, "0"));
            // With one separator and no decimal mark, `5,000` may be five.
            let is_certain = groups(whole, separator)? > 1 || whole != text;
            let plain = format!("{}.{fraction}", whole.replace(separator, ""));
            (is_certain && is_digits(fraction)).then_some(plain.into())
        })
}

/// Returns the number of separators, if a text is an integer in groups of three digits.
fn groups(text: &str, separator: char) -> Option<usize> {
    let (start, rest) = text.split_once(separator)?;
    let is_grouped = is_digits(start)
        && start.len() <= 3
        && !start.starts_with('0')
        && (rest.split(separator)).all(|group| group.len() == 3 && is_digits(group));
    is_grouped.then(|| rest.split(separator).count())
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// A field that may hold a limited value, in a place where it is not read.
pub(super) struct Overlooked {
    pub(super) path: String,
    /// It is in text such as a Python dictionary, or in a list of names and values, so no path leads to it.
    pub(super) is_in_text: bool,
    /// It has the key's name, perhaps with a unit, and is not part of the call's result.
    pub(super) is_likely: bool,
}

/// Returns the part of a row that may hold a call's amounts.
fn searched<'a>(row: &Row<'a>) -> Option<Cow<'a, str>> {
    // Beside the arguments, a trace's fields describe the call's result and its surroundings.
    // So do the steps and messages of the AI SDK, which repeat the row's other calls.
    let is_repeated = |path: &str| {
        ["steps.*.content", "response.messages.*"]
            .iter()
            .any(|list| path.starts_with(list))
    };
    Some(match &row.arguments {
        Some(path) if row.is_preset || is_repeated(path) => match first(&row.fields, path) {
            Some(arguments) => {
                let beside = possible_arguments(row);
                format!("{{{}:{arguments},{}", serde_json::json!(path), &beside[1..]).into()
            }
            None => possible_arguments(row).into(),
        },
        _ => row.text.into(),
    })
}

/// Returns the attributes and events of a span that may hold its arguments under an unknown name.
fn possible_arguments(row: &Row<'_>) -> String {
    let [attributes, events] = ["attributes", "events"].map(|name| first(&row.fields, name));
    let is_open = |name: &str| {
        let name = name.to_ascii_lowercase();
        !RESULTS
            .iter()
            .chain(&NO_ARGUMENTS)
            .any(|word| name.contains(word))
    };
    let attributes = attributes.as_deref().and_then(children).unwrap_or_default();
    let attributes = attributes.iter().filter(|field| is_open(&field.name));
    let mut kept = String::new();
    paths::write_object(
        attributes.map(|field| (field.quoted, field.value)),
        &mut kept,
    );
    let events = events.as_deref().and_then(children).unwrap_or_default();
    let events = events.iter().map(|event| event.value).filter(|event| {
        let fields = children(event).unwrap_or_default();
        first(&fields, "name").is_none_or(|name| is_open(&name))
    });
    let events = Vec::from_iter(events).join(",");
    format!("{{\"attributes\":{kept},\"events\":[{events}]}}")
}

fn folded(key: &str) -> String {
    key.bytes().filter_map(fold).map(char::from).collect()
}

fn has_digit(value: &str) -> bool {
    value.bytes().any(|byte| byte.is_ascii_digit())
}

/// Returns whether a folded name is the key with a unit, as in `amount_eur` or `Amount (EUR)`. A flattened
/// table or a span may put a path before it.
fn has_unit(name: &str, key: &str) -> bool {
    let mut ends = name
        .match_indices('.')
        .map(|(at, _)| &name[at + 1..])
        .chain([name]);
    (ends.find_map(|end| end.strip_prefix(key)))
        .is_some_and(|unit| unit.len() == 3 || !unit.starts_with(char::is_alphabetic))
}

/// Returns whether a value is a pair such as `{"name": "amount", "value": "900"}` or `["amount", 900]`.
fn is_pair(value: &str, key: &str) -> bool {
    let fields = children(value).unwrap_or_default();
    let is_two = value.starts_with('[') && fields.len() == 2;
    let values = |endings: &'static [&str]| {
        let has_role =
            move |name: &str| is_two || endings.iter().any(|end| folded(name).ends_with(end));
        let found = fields.iter().filter(move |field| has_role(&field.name));
        found.map(|field| field.value)
    };
    values(&["name", "key"]).any(|name| has_unit(&folded(&unquoted(name)), key))
        && values(&["value"]).any(has_digit)
}

/// Looks for a second value of a key that may exceed `harmless`, because the first would hide it.
/// The first may have another name if the caller `is_naming` its field.
pub(super) fn larger(
    row: &Row<'_>,
    key: &str,
    harmless: f64,
    is_naming: bool,
) -> Option<Overlooked> {
    let text = searched(row).filter(|_| !row.is_preset || row.arguments.is_some())?;
    mentions(&text, key.split('_').next().unwrap_or(key)).nth(usize::from(!is_naming))?;
    let key = folded(key);
    let is_larger = |name: &str, value: &str| {
        let size = || read(value)?.parse::<f64>().ok();
        has_unit(name, &key) && has_digit(value) && size().is_none_or(|size| size > harmless)
            || !is_naming && is_pair(value, &key)
    };
    let (results, rest): (Vec<_>, Vec<_>) = children(&text)?.into_iter().partition(|field| {
        RESULTS
            .iter()
            .any(|name| paths::step(&field.name, name).is_some())
    });
    let search = |fields: &[LoggedMember<'_>], test: &dyn Fn(&str, &str) -> bool| {
        let mut json = String::new();
        paths::write_object(
            fields.iter().map(|field| (field.quoted, field.value)),
            &mut json,
        );
        paths::search(&json, MAX_DEPTH, MAX_ELEMENTS, test)
    };
    let holds_larger = |name: &str, value: &str| {
        CALL_PARTS.iter().any(|part| folded(part) == name)
            && paths::search(unquoted(value).trim(), MAX_DEPTH, MAX_ELEMENTS, &is_larger).is_some()
    };
    let path = search(&rest, &is_larger).or_else(|| search(&results, &holds_larger))?;
    Some(Overlooked {
        path: paths::for_all_elements(&path),
        is_in_text: false,
        is_likely: true,
    })
}

/// Looks for the value of a key, because a row without one satisfies the limit.
pub(super) fn overlooked(row: &Row<'_>, key: &str) -> Option<Overlooked> {
    let text = searched(row)?;
    // Searching is slow, and most rows don't mention the key at all.
    let word = key.split('_').next().unwrap_or(key);
    mentions(&text, word).next()?;
    let (key, is_fuzzy) = (folded(key), !row.is_preset || row.arguments.is_some());
    let is_named = |name: &str, value: &str| {
        if name == key {
            !matches!(value, "null" | "\"\"")
        } else {
            is_fuzzy && has_digit(value) && has_unit(name, &key)
        }
    };
    let is_in_text = |name: &str, value: &str| {
        let text = unquoted(value);
        let is_arguments = text.trim_start_matches('[').starts_with('{')
            || ["arguments", "args", "params", "parameters"].contains(&name)
            || name == "input" && row.kind == RecordKind::Action && text.contains(['=', ':']);
        is_fuzzy
            && mentions(&text, word).next().is_some()
            && has_digit(&text)
            && (is_arguments && children(text.trim()).is_none() || is_pair(value, &key))
    };
    let is_similar = |name: &str, value: &str| {
        is_fuzzy && (name.starts_with(&key) || name.ends_with(&key)) && read(value).is_some()
    };
    type FieldTest<'a> = &'a dyn Fn(&str, &str) -> bool;
    let tests: [FieldTest<'_>; 3] = [&is_named, &is_in_text, &is_similar];
    tests.into_iter().enumerate().find_map(|(rank, test)| {
        let path = paths::for_all_elements(&paths::search(&text, MAX_DEPTH, MAX_ELEMENTS, test)?);
        let is_result = RESULTS
            .iter()
            .any(|name| paths::step(&path, name).is_some())
            && !path.split('.').any(|name| CALL_PARTS.contains(&name));
        Some(Overlooked {
            is_in_text: rank == 1,
            is_likely: rank < 2 && !is_result,
            path,
        })
    })
}

/// Looks for a call's arguments that a length limit has cut off, perhaps before the amount.
pub(super) fn cut_off(row: &Row<'_>) -> Option<Overlooked> {
    let may_hold_text = ["\"{", "\"["].iter().any(|start| row.text.contains(start));
    let text = (row.kind == RecordKind::Action && may_hold_text).then(|| searched(row))??;
    let is_cut_off = |name: &str, value: &str| {
        let names = ["arguments", "args", "params", "parameters", "input"];
        let text = unquoted(value);
        let rest = text.trim_start_matches('[').strip_prefix('{');
        value.starts_with('"')
            && names.iter().any(|end| name.ends_with(end))
            && rest.is_some_and(|rest| rest.trim_start().starts_with(['"', '\'']))
            && (!text.trim_end().ends_with(['}', ']'])
                || text.contains("{\"") && children(text.trim()).is_none())
    };
    Some(Overlooked {
        path: paths::for_all_elements(&paths::search(&text, MAX_DEPTH, MAX_ELEMENTS, &is_cut_off)?),
        is_in_text: true,
        is_likely: true,
    })
}

fn mentions<'a>(text: &'a str, word: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let windows = text.as_bytes().windows(word.len().max(1));
    windows.filter(|window| window.eq_ignore_ascii_case(word.as_bytes()))
}
