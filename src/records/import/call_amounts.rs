//! Finds the amounts in a call that a grant limits, and notes any doubt about them.

use super::amounts;
use super::log_line::unquoted;
use super::obstacles::{Text, has_wrong_shape, has_wrong_shape_in, is_serialized};
use super::paths::{list_of, select_in};
use super::report::{Problem, excerpt};
use super::row::{Row, UncertainPart};
use super::subject_keys::{INVALID, bare_name, paths_for};
use crate::records::{LogMember, LogOptions, LogReport, RecordKind, RecordMark};
use crate::values::scope::ScopeKey;

/// Returns the largest of a call's amounts, because a limit applies to each of them.
pub(crate) fn largest(
    key: &ScopeKey,
    mut values: Vec<String>,
    options: &LogOptions,
    row: &mut Row<'_>,
    report: &mut LogReport,
) -> Option<String> {
    let name = bare_name(key);
    let is_given = options.context.get(key).is_some();
    let mut doubt = match options.mapping {
        Some(_) if !is_given => add_tool_amounts(key, row, &mut values).err(),
        _ => None,
    };
    if !is_given && is_amount_hidden(key, options, row) {
        let why = format!(
            "the arguments are cut off, incomplete or of another shape, so the {name} is unknown"
        );
        doubt = Some((why, "log them whole, and hide them with --input".to_owned()));
    }

    let mut largest: Option<(f64, String)> = None;
    for value in &values {
        let Some(amount) = amounts::read(value) else {
            let advice = format!(
                "instead of {}, export a plain number in the grant's unit, without a currency, a thousands separator or other text",
                excerpt(&unquoted(value))
            );
            doubt = Some((format!("the {name} cannot be read with certainty"), advice));
            continue;
        };
        // No limit admits a negative amount, so rank it above all others.
        let size = amount
            .parse()
            .ok()
            .filter(|size| *size >= 0.0)
            .unwrap_or(f64::INFINITY);
        if largest.as_ref().is_none_or(|(known, _)| size > *known) {
            largest = Some((size, amount.into_owned()));
        }
    }

    let largest = largest.map(|(_, amount)| amount);
    if let Some((why, advice)) = doubt {
        row.marks = row.marks.with(RecordMark::DoubtfulAmount, true);
        row.doubt(UncertainPart::Grant, Problem::Amount, &why, &advice, report);
        return largest.or_else(|| Some(INVALID.to_owned()));
    }
    largest
}

/// Returns whether a value on the way to a limited key has the wrong shape.
fn is_amount_hidden(key: &ScopeKey, options: &LogOptions, row: &Row<'_>) -> bool {
    let has_mapping = options.mapping.is_some();
    let name = bare_name(key);
    let counts = |found: Text<'_>| {
        has_mapping
            || found.text.starts_with('{')
            || is_serialized(found.text) && found.text.contains(name)
    };
    let is_in_arguments = |path: &str| {
        let mut arguments = row.call.arguments.iter();
        path != "." && arguments.any(|json| has_wrong_shape_in(json, path, &counts))
    };

    let rules = row.rules();
    if let Some(paths) = paths_for(&rules.context, key)
        && paths
            .iter()
            .any(|path| has_wrong_shape(row.fields, path, &counts))
    {
        return true;
    }

    if !has_mapping {
        return is_in_arguments(name);
    }
    let tool = unquoted(row.get(LogMember::Tool).unwrap_or_default());
    let paths = rules
        .tools
        .get(&*tool)
        .and_then(|entry| paths_for(entry, key));
    paths.is_some_and(|paths| {
        paths.iter().any(|path| {
            let mut arguments = row.call.arguments.iter();
            is_in_arguments(path) || arguments.any(|json| has_item_without(json, path))
        })
    })
}

/// Returns whether an item of a path's list has no value at the rest of the path.
fn has_item_without(json: &str, path: &str) -> bool {
    let Some(list) = list_of(path) else {
        return false;
    };
    let rest = path[list.len()..].strip_prefix('.').unwrap_or(".");
    let is_empty = |value: &String| value == "null" || value == "\"\"";
    let items = select_in(json, list);
    items
        .iter()
        .any(|item| select_in(item, rest).iter().all(is_empty))
}

/// Adds the amounts that a mapping file gives for a call's tool. An error holds what the file leaves open, and advice
/// on how to fix that.
fn add_tool_amounts(
    key: &ScopeKey,
    row: &Row<'_>,
    values: &mut Vec<String>,
) -> Result<(), (String, String)> {
    let (rules, name) = (row.rules(), bare_name(key));
    let is_mapped = paths_for(&rules.context, key).is_some();
    if let Some(tool) = row
        .get(LogMember::Tool)
        .map(unquoted)
        .filter(|_| row.kind == RecordKind::Action)
    {
        let shown = excerpt(&tool);
        let Some(entry) = rules.tools.get(&*tool) else {
            let advice = format!(
                "under [tools], write {shown} = {{ {name} = \"PATH\" }}, or {shown} = {{}} if it has none"
            );
            return Err((
                format!("a grant limits {name}, and the tool {shown} is not listed"),
                advice,
            ));
        };
        if let Some(paths) = paths_for(entry, key).filter(|paths| !paths.is_empty()) {
            let arguments = || row.call.arguments.iter();
            let found = paths
                .iter()
                .flat_map(|path| arguments().flat_map(|json| select_in(json, path)));
            values.extend(found.filter(|value| value != "null" && value != "\"\""));
            if values.is_empty() {
                let advice = "correct the path under [tools], which starts at the call's arguments"
                    .to_owned();
                return Err((
                    format!("a call of {shown} has no {name} at {paths}"),
                    advice,
                ));
            }
        }
    }

    if !is_mapped
        && !rules
            .tools
            .values()
            .any(|entry| paths_for(entry, key).is_some())
    {
        let advice = format!(
            "give its path under [tools] or `context`, or write context = {{ {name} = [] }} if no call has one"
        );
        return Err((
            format!("a grant limits {name}, which the mapping does not mention"),
            advice,
        ));
    }
    Ok(())
}
