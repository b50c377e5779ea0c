//! Finds the values of context keys and limits in a call's arguments.

use std::collections::BTreeSet;

use serde_json::value::RawValue;

use super::catalog::{ANY_KEY, ArgumentPath, Declared, starts_at};
use super::message::{Object, folded, scalar};
use crate::error::CliError;
use althing::{Context, Scope};

/// The placeholder for an amount that the call leaves to the server. Like any non-number, it exceeds every limit.
const OMITTED: &str = "(omitted)";

/// The `--map` options: pairs of a context key and a path. Several tools may supply one key at different paths.
pub struct Mappings(Vec<(String, String)>);

/// The parts of a request that can supply values for a check.
#[derive(Default)]
pub struct Input<'a> {
    pub arguments: Option<&'a RawValue>,
    /// The answers to the server's questions, which can state an amount too.
    pub answers: Option<&'a RawValue>,
    /// The fields of those questions that the answers omit.
    pub unanswered: Vec<String>,
    /// `None` if the server has not listed the tool.
    pub declared: Option<Declared>,
}

/// A value, a path within it, and whether the value is a nested instance of a recursive type.
type Occurrence<'a> = (Option<&'a RawValue>, &'a [String], bool);

impl Input<'_> {
    /// Where declared arguments belong in this call: at their paths, and again wherever their type recurs.
    fn occurrences<'a>(
        &'a self,
        paths: &[&'a ArgumentPath],
    ) -> Result<Vec<Occurrence<'a>>, String> {
        let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
        let mut open: Vec<(_, &[String], _)> = vec![(self.arguments, &[], false)];
        while let Some((value, start, is_nested)) = open.pop().filter(|_| !paths.is_empty()) {
            let below = paths.iter().filter_map(|path| path.strip_prefix(start));
            found.extend(
                below
                    .filter(|path| !path.is_empty())
                    .map(|path| (value, path, is_nested)),
            );
            for (at, again) in self.declared.iter().flat_map(|tool| &tool.loops) {
                if let (Some(value), Some(path)) = (value, at.strip_prefix(start)) {
                    let instances = structures_at(value, path)?.into_iter();
                    let new = instances.filter(|inner| seen.insert((inner.get().as_ptr(), again)));
                    open.extend(new.map(|inner| (Some(inner), again.as_slice(), true)));
                }
            }
        }
        Ok(found)
    }
}

impl Mappings {
    pub fn parse(options: &[String], fixed: &Context) -> Result<Self, CliError> {
        let mut taken = fixed.clone();
        taken.set("tool", "-").map_err(|_| {
            let message = "leave tool out of --context: each call sets it";
            CliError::usage("check.context", message)
        })?;
        let parse = |option: &String| {
            let (key, path) = option.split_once('=').unwrap_or((option, option));
            let valid = taken.clone().set(key, path);
            valid
                .map_err(|error| CliError::usage("mcp.map", format!("--map {option}: {error}")))?;
            Ok((key.to_owned(), path.to_owned()))
        };
        options
            .iter()
            .map(parse)
            .collect::<Result<_, _>>()
            .map(Self)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a call's values to `base`. Also returns what to add to a denial, if a value is missing or can't be used.
    pub fn context(
        &self,
        base: &Context,
        input: &Input<'_>,
        limits: &BTreeSet<String>,
    ) -> Result<(Context, Option<String>), String> {
        let (mut context, mut advice) = (base.clone(), None);

        for key in self.0.iter().map(|(key, _)| key).collect::<BTreeSet<_>>() {
            if limits.iter().any(|limit| is_for(limit, key)) {
                continue;
            }
            // The key then stays unset, so only a grant that restricts it denies the call.
            if let Err(problem) = self.set_mapped(&mut context, input, key) {
                advice = Some(format!("It was checked without {key}: {problem}."));
            }
        }

        let mut set = |key: &str, value: &str| {
            let set = context.set(key, value);
            set.map_err(|error| error.to_string())
        };
        for limit in limits {
            let name = limited(limit);
            // A limit applies to both `amount` and `max_amount`. If the fixed context has the first, put the call's
            // value under the second, so that both are checked.
            let is_taken = base.keys().any(|key| key.as_str() == name);
            let key = if is_taken { limit } else { name };
            let values = self.amounts(input, limit)?;
            let is_stated = !values.is_empty() || states(base, limit);
            if let Some(omission) = self.omission(input, limit, is_stated)? {
                set(key, OMITTED)?;
                advice = Some(omission);
            } else if let Some(value) = largest(values) {
                set(key, &value)?;
            }
        }

        Ok((context, advice))
    }

    /// Fails for a value that no grant could list, such as `Übersicht.txt` or several files.
    fn set_mapped(
        &self,
        context: &mut Context,
        input: &Input<'_>,
        key: &str,
    ) -> Result<(), String> {
        let values = Vec::from_iter(self.mapped(input, |mapped, _| mapped == key)?);
        let value = match values.as_slice() {
            [] => return Ok(()),
            [value] => value,
            _ => return Err("the call has several values for it".to_owned()),
        };

        // A server ignores an argument that it does not know, so an agent could add one only to satisfy a grant.
        if let Some(tool) = &input.declared {
            let is_unknown = |mapped: &str, path: &str| mapped == key && !tool.may_have(path);
            if !self.mapped(input, is_unknown)?.is_empty() {
                return Err("this tool has no such argument".to_owned());
            }
        } else if self.has_other_arguments(input)? {
            return Err("the server has not listed this tool's arguments".to_owned());
        }
        context.set(key, value).map_err(|error| error.to_string())
    }

    /// Returns whether the call has an argument that is not mapped, which the server could use in place of one that is.
    fn has_other_arguments(&self, input: &Input<'_>) -> Result<bool, String> {
        let arguments = Object::parse(input.arguments.map_or("{}", RawValue::get))?;
        let is_mapped = |name| self.0.iter().any(|(_, path)| starts_at(path, name));
        Ok(arguments.fields().any(|(name, _)| !is_mapped(name)))
    }

    /// The declared arguments that a limit applies to: those of its `--map`, or else those with its name.
    pub fn reached<'a>(&self, declared: &'a Declared, limit: &str) -> Vec<&'a ArgumentPath> {
        let mapped = declared.paths.iter().filter(|path| self.maps(limit, path));
        let mapped: Vec<_> = mapped.collect();
        if !mapped.is_empty() {
            return mapped;
        }
        let is_named = |path: &&ArgumentPath| path.last().is_some_and(|key| is_for(limit, key));
        declared.paths.iter().filter(is_named).collect()
    }

    /// The paths in `--map` that none of these tools declares.
    pub fn undeclared<'a>(&self, tools: impl Iterator<Item = &'a Declared>) -> Vec<&str> {
        let mut paths: Vec<_> = self.0.iter().map(|(_, path)| path.as_str()).collect();
        for declared in tools.flat_map(|tool| &tool.paths) {
            paths.retain(|path| !leads_to(path, declared));
        }
        paths
    }

    fn maps(&self, limit: &str, path: &[String]) -> bool {
        let mut mappings = self.0.iter();
        mappings.any(|(key, mapped)| is_for(limit, key) && leads_to(mapped, path))
    }

    fn mapped(
        &self,
        input: &Input<'_>,
        is_wanted: impl Fn(&str, &str) -> bool,
    ) -> Result<BTreeSet<String>, String> {
        let mut values = BTreeSet::new();
        for (_, path) in self.0.iter().filter(|(key, path)| is_wanted(key, path)) {
            // A star may stand for an object's keys or for an array's items.
            for path in BTreeSet::from([path.clone(), without_stars(path)]) {
                let nested: Vec<_> = path.split('.').map(str::to_owned).collect();
                collect_at(input.arguments, &nested, &mut values)?;
            }
            // An argument's own name may have dots.
            collect_at(input.arguments, std::slice::from_ref(path), &mut values)?;
        }
        Ok(values)
    }

    fn amounts(&self, input: &Input<'_>, limit: &str) -> Result<BTreeSet<String>, String> {
        let mut values = self.mapped(input, |key, _| is_for(limit, key))?;
        let declared = input.declared.iter().flat_map(|tool| &tool.paths);
        let mapped: Vec<_> = declared.filter(|path| self.maps(limit, path)).collect();
        for (value, path, _) in input.occurrences(&mapped)? {
            collect_at(value, path, &mut values)?;
        }
        if let Some(arguments) = input.arguments.filter(|_| mapped.is_empty()) {
            refuse_json_strings(arguments, input.declared.as_ref(), limit)?;
            collect_named(arguments, limit, &mut values)?;
        }
        if let Some(answers) = input.answers {
            collect_named(answers, limit, &mut values)?;
        }
        Ok(values)
    }

    fn omission(
        &self,
        input: &Input<'_>,
        limit: &str,
        is_stated: bool,
    ) -> Result<Option<String>, String> {
        if let Some(field) = input.unanswered.iter().find(|field| is_for(limit, field)) {
            return Ok(Some(format!("State {field} in the answer.")));
        }

        let Some(declared) = &input.declared else {
            let name = limited(limit);
            let advice = format!(
                "The server does not list this tool with a schema that can be read, so a call must state {name}."
            );
            return Ok((!is_stated).then_some(advice));
        };

        for (value, path, is_nested) in input.occurrences(&self.reached(declared, limit))? {
            if !collect_at(value, path, &mut BTreeSet::new())? {
                let (path, place) = (
                    path.join("."),
                    if is_nested {
                        "every nested part of "
                    } else {
                        ""
                    },
                );
                return Ok(Some(format!(
                    "State the argument {path} in {place}the call."
                )));
            }
        }
        Ok(None)
    }
}

/// The name of the value that a limit applies to: `amount` for `max_amount`.
pub fn limited(limit: &str) -> &str {
    limit.strip_prefix("max_").unwrap_or(limit)
}

/// Whether a context has a value for a limit.
pub fn states(context: &Context, limit: &str) -> bool {
    context.keys().any(|key| is_for(limit, key.as_str()))
}

fn is_for(limit: &str, name: &str) -> bool {
    [limit, limited(limit)].contains(&folded(name).as_str())
}

fn without_stars(path: &str) -> String {
    path.replace(".*.", ".")
}

fn leads_to(mapped: &str, declared: &[String]) -> bool {
    without_stars(mapped) == without_stars(&declared.join("."))
}

/// Refuses string arguments with JSON that could hide a limited value. Servers may parse a string as JSON, unless the
/// argument is declared as plain text.
fn refuse_json_strings(
    arguments: &RawValue,
    declared: Option<&Declared>,
    limit: &str,
) -> Result<(), String> {
    for (key, value) in Object::parse(arguments.get())?.fields() {
        if !declared.is_some_and(|tool| tool.strings.contains(key)) && hides(value, limited(limit))?
        {
            return Err(format!("{key} must be sent as JSON, not in a string"));
        }
    }
    Ok(())
}

/// Whether a value has a string, at any depth, with JSON that may mention `name`.
fn hides(value: &RawValue, name: &str) -> Result<bool, String> {
    let parts = match value.get().as_bytes().first() {
        Some(b'[') => items(value)?,
        Some(b'{') => Object::parse(value.get())?
            .fields()
            .map(|(_, field)| field)
            .collect(),
        _ => {
            let text = serde_json::from_str::<String>(value.get()).unwrap_or_default();
            // Prose may start with a bracket too, but has no quoted key.
            let has_key = is_json(&text) && text.contains('"') && text.contains(':');
            return Ok(has_key && (folded(&text).contains(name) || text.contains("\\u")));
        }
    };
    parts
        .into_iter()
        .try_fold(false, |found, part| Ok(found || hides(part, name)?))
}

fn is_json(text: &str) -> bool {
    text.trim_start().starts_with(['{', '['])
}

fn items(array: &RawValue) -> Result<Vec<&RawValue>, String> {
    serde_json::from_str(array.get()).map_err(|error| error.to_string())
}

/// Adds the values at a path to `values`. Returns false if the path is missing, even in just one item of an array.
fn collect_at(
    value: Option<&RawValue>,
    path: &[String],
    values: &mut BTreeSet<String>,
) -> Result<bool, String> {
    let (Some(value), Some((key, rest))) = (value, path.split_first()) else {
        return Ok(false);
    };

    if value.get().starts_with('[') {
        let mut items = items(value)?.into_iter();
        return items.try_fold(true, |is_complete, item| {
            Ok(collect_at(Some(item), path, values)? && is_complete)
        });
    }

    if !value.get().starts_with('{') {
        // The official Python server parses a string where it expects an object.
        if is_json(&scalar(key, value)?) {
            return Err(format!(
                "the object with {key} must be sent as JSON, not in a string"
            ));
        }
        return Ok(false);
    }

    let object = Object::parse(value.get())?;
    let found = match key.as_str() {
        ANY_KEY => object.fields().map(|(_, field)| Some(field)).collect(),
        _ => vec![object.get(key)?],
    };

    let mut is_complete = true;
    for field in found {
        match field {
            Some(field) if rest.is_empty() => {
                values.insert(scalar(key, field)?);
            }
            inner => is_complete &= collect_at(inner, rest, values)?,
        }
    }
    Ok(is_complete)
}

/// The objects at a path, and the strings on it that a server might parse into one.
fn structures_at<'a>(value: &'a RawValue, path: &[String]) -> Result<Vec<&'a RawValue>, String> {
    let (parts, rest) = match (value.get().as_bytes().first(), path.split_first()) {
        (Some(b'['), _) => (items(value)?, path),
        (Some(b'{'), Some((key, rest))) => {
            let object = Object::parse(value.get())?;
            match key.as_str() {
                ANY_KEY => (object.fields().map(|(_, field)| field).collect(), rest),
                _ => (Vec::from_iter(object.get(key)?), rest),
            }
        }
        (Some(b'{'), None) => return Ok(vec![value]),
        _ => {
            let text = serde_json::from_str::<String>(value.get());
            return Ok(Vec::from_iter(
                text.is_ok_and(|text| is_json(&text)).then_some(value),
            ));
        }
    };
    let found: Result<Vec<_>, _> = parts
        .into_iter()
        .map(|part| structures_at(part, rest))
        .collect();
    Ok(found?.concat())
}

/// Adds the values of all fields that have a limit's name, at any depth.
fn collect_named(
    value: &RawValue,
    limit: &str,
    values: &mut BTreeSet<String>,
) -> Result<(), String> {
    if value.get().starts_with('[') {
        for item in items(value)? {
            collect_named(item, limit, values)?;
        }
    } else if value.get().starts_with('{') {
        for (key, field) in Object::parse(value.get())?.fields() {
            if is_for(limit, key) {
                let name = limited(limit);
                let advise = |problem| format!("{problem}, unless --map {name}=PATH leads to one");
                values.insert(scalar(key, field).map_err(advise)?);
            } else {
                collect_named(field, limit, values)?;
            }
        }
    }
    Ok(())
}

/// Returns the largest value, since a limit must hold for all of them. A value that is not a number counts as the
/// largest.
fn largest(values: BTreeSet<String>) -> Option<String> {
    let size = |value: &str| {
        let size = value.parse().ok().filter(|size: &f64| *size >= 0.0);
        let size = size.unwrap_or(f64::INFINITY);
        // Break ties with a scope's exact comparison, because 100 and 100.000000000000000001 are the same float.
        let (mut scope, mut context) = (Scope::unrestricted(), Context::default());
        let is_whole = scope.allow("max_n", &size.to_string()).is_ok()
            && context.set("n", value).is_ok()
            && scope.admits(&context);
        (size.abs().to_bits(), !is_whole)
    };
    values.into_iter().max_by_key(|value| size(value))
}
