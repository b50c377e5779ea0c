//! Finds the values of context keys and limits in a call's arguments.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::value::RawValue;

use super::catalog::{ANY_KEY, ArgumentPath, Declared};
use super::message::{Object, folded, items, scalar};
use super::places::Place;
use super::questions::ClientAnswers;
use super::reading::{Reading, has_fields_beside, is_json, read};
use super::unmatched::{UncheckedNumber, unchecked_number};
use crate::error::CliError;
use althing::{Context, Scope};
use althing_hosting::internal::Lease;

/// The placeholder for an amount that the call leaves to the server. Like any non-number, it exceeds every limit.
pub const OMITTED: &str = "(omitted)";

pub struct Mappings {
    /// The `--map` options: pairs of a context key and a path. Several tools may supply one key at different paths.
    paths: Vec<(String, String)>,
    /// The `--context` options.
    fixed: Context,
}

/// The parts of a request that can supply values for a check.
#[derive(Default)]
pub struct Input<'a> {
    /// Only a tool has arguments. It may give them defaults even if the call states none.
    pub is_tool_call: bool,
    pub arguments: Option<&'a RawValue>,
    /// `None` if the server has not listed the tool.
    pub declared: Option<Declared>,
    /// The limits for which any number in this call could be the amount.
    pub unmatched: BTreeSet<String>,
}

/// What a caller can do about the values that are missing from a context.
#[derive(Default)]
pub struct ContextAdvice {
    pub keys: BTreeMap<String, String>,
    pub limit: Option<String>,
    pub unchecked: Option<UncheckedNumber>,
}

impl ContextAdvice {
    /// The sentences for a denial in which the keys in `outside` did not match the grant.
    pub fn sentences(mut self, outside: &BTreeSet<String>) -> Vec<String> {
        // If that grant is for another tool, it does not show which keys matter for this one.
        if !outside.contains("tool") {
            self.keys.retain(|key, _| outside.contains(key));
        }
        let mut sentences = Vec::from_iter(self.keys.into_values().chain(self.limit));
        sentences.dedup();
        sentences
    }
}

impl Input<'_> {
    /// The tool's listing, unless it has no arguments and the call has some. An SDK may list a schema that it can't
    /// convert as an empty one.
    fn plausible_listing(&self) -> Result<Option<&Declared>, String> {
        if let Some(tool) = &self.declared
            && tool.paths.is_empty()
            && !tool.closed.is_empty()
            && self.has_arguments()?
        {
            return Ok(None);
        }
        Ok(self.declared.as_ref())
    }

    fn has_arguments(&self) -> Result<bool, String> {
        self.arguments
            .map_or(Ok(false), |arguments| has_fields_beside(arguments, &[]))
    }

    fn unchecked_number(&self, limit: &str) -> Result<Option<UncheckedNumber>, String> {
        let Some(arguments) = self.arguments else {
            return Ok(None);
        };
        let unlisted = Declared::default();
        let tool = self.declared.as_ref().unwrap_or(&unlisted);
        unchecked_number(Object::parse(arguments.get())?.fields(), tool, limit)
    }

    fn read(&self, place: &Place) -> Result<Reading, String> {
        let unlisted = Declared::default();
        read(
            self.arguments,
            self.declared.as_ref().unwrap_or(&unlisted),
            place,
        )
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
        Ok(Self {
            paths: options.iter().map(parse).collect::<Result<_, CliError>>()?,
            fixed: fixed.clone(),
        })
    }

    pub fn is_empty(&self) -> bool {
        self.paths.is_empty()
    }

    pub fn keys(&self) -> BTreeSet<&str> {
        self.paths.iter().map(|(key, _)| key.as_str()).collect()
    }

    /// The key under which a context has a call's value for a limit. A limit applies to both `amount` and `max_amount`.
    /// If the fixed context has the first, the call's value goes under the second, so that both are checked.
    pub fn key_for<'a>(&self, limit: &'a str) -> &'a str {
        let name = limited(limit);
        let is_taken = self.fixed.keys().any(|key| key.as_str() == name);
        if is_taken { limit } else { name }
    }

    /// Adds a call's values to `base`. Also returns what to add to a denial, if a value is missing or can't be used.
    pub fn context(
        &self,
        base: &Context,
        input: &Input<'_>,
        limits: &BTreeSet<String>,
    ) -> Result<(Context, ContextAdvice), String> {
        let mut context = base.clone();
        let mut advice = ContextAdvice::default();

        for key in self.keys() {
            if limits.iter().any(|limit| is_for(limit, key)) {
                continue;
            }
            // The key then stays unset, so only a grant that restricts it denies the call.
            if let Err(problem) = self.set_mapped(&mut context, input, key) {
                let sentence = format!("It was checked without {key}: {problem}.");
                advice.keys.insert(key.to_owned(), sentence);
            }
        }

        for limit in limits {
            let key = self.key_for(limit);
            let Reading {
                mut values,
                omitted,
                ..
            } = self.read_limited(input, limit)?;
            let is_stated = !values.is_empty() || states(base, limit);
            let omission = omission(input, limit, omitted, is_stated)?;
            // The fixed context may have a value under this key too.
            values.extend(Lease::pairs(base).remove(key));
            let value = if omission.is_some() {
                advice.limit = omission;
                Some(OMITTED.to_owned())
            } else if input.unmatched.contains(limit)
                && let Some(number) = input.unchecked_number(limit)?
            {
                advice.unchecked = Some(number);
                Some(OMITTED.to_owned())
            } else {
                largest(values)
            };
            if let Some(value) = value {
                context = without(&context, key);
                context
                    .set(key, &value)
                    .map_err(|error| error.to_string())?;
            }
        }

        Ok((context, advice))
    }

    /// Sets a key if the call has one value for it, which is all that the server would use. Also fails for a value that
    /// no grant could list, such as `Übersicht.txt`.
    fn set_mapped(
        &self,
        context: &mut Context,
        input: &Input<'_>,
        key: &str,
    ) -> Result<(), String> {
        let reading = self.read_mapped(input, input.declared.as_ref(), |mapped| mapped == key)?;
        if reading.values.len() > 1 {
            return Err("the call has several values for it".to_owned());
        }
        if let Some(omitted) = reading.omitted {
            return Err(format!("state the argument {omitted}"));
        }
        let Some(value) = reading.values.first() else {
            let mapped = self.paths.iter().filter(|(mapped, _)| mapped == key);
            let paths = Vec::from_iter(mapped.map(|(_, path)| path.as_str()));
            return Err(format!("the call has no argument {}", paths.join(" or ")));
        };

        // A server ignores an argument that it does not know, so an agent could add one only to satisfy a grant.
        if !reading.is_used {
            return Err("the tool does not declare that argument for this call".to_owned());
        }
        if input.declared.is_none() && self.has_other_arguments(input)? {
            return Err("the server has not listed this tool's arguments".to_owned());
        }
        context.set(key, value).map_err(|error| error.to_string())
    }

    /// Whether a form's field stands for a wanted key. Forms are flat, so it has the last name of the key's path.
    pub fn is_form_field(&self, field: &str, is_wanted: impl Fn(&str) -> bool) -> bool {
        let field = folded(field);
        let mut wanted = self.paths.iter().filter(|(key, _)| is_wanted(key));
        wanted.any(|(_, path)| {
            let last = path.rsplit('.').find(|name| *name != ANY_KEY);
            folded(path) == field || last.is_some_and(|name| folded(name) == field)
        })
    }

    /// The values that the answers give to the wanted keys.
    pub fn answered(
        &self,
        answers: &ClientAnswers<'_>,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<BTreeSet<String>, String> {
        let mut values = BTreeSet::new();
        for (field, value) in answers.forms.iter().flat_map(Object::fields) {
            if self.is_form_field(field, &is_wanted) {
                values.insert(scalar(field, value)?);
            }
        }
        Ok(values)
    }

    /// The values that the answers give for a limit, under its own name or a mapped one.
    pub fn answered_amounts(
        &self,
        answers: &ClientAnswers<'_>,
        limit: &str,
    ) -> Result<BTreeSet<String>, String> {
        let mut values = self.answered(answers, |key| is_for(limit, key))?;
        for answer in &answers.each {
            collect_named(answer, limit, &mut values)?;
        }
        Ok(values)
    }

    /// Returns whether the call has an argument that is not mapped, which the server could use in place of one that is.
    fn has_other_arguments(&self, input: &Input<'_>) -> Result<bool, String> {
        let Some(arguments) = input.arguments else {
            return Ok(false);
        };
        let places = self.places(None, |_| true);
        let paths = Vec::from_iter(places.iter().map(|place| place.path.as_slice()));
        has_fields_beside(arguments, &paths)
    }

    /// Returns whether a tool declares an argument that a limit's `--map` leads to.
    pub fn maps_into(&self, tool: &Declared, limit: &str) -> bool {
        let mapped = self.places(Some(tool), |key| is_for(limit, key));
        mapped.iter().any(|place| is_reached(tool, place))
    }

    /// Returns whether a tool declares an argument that a limit applies to, by its `--map` or by its name.
    pub fn reaches(&self, tool: &Declared, limit: &str) -> bool {
        self.maps_into(tool, limit) || named(tool, limit).next().is_some()
    }

    /// As [`reaches`](Self::reaches), for the tool of a call. Any `--map` counts if the tool's whole input is free-form
    /// or unknown.
    pub fn reaches_call(&self, input: &Input<'_>, limit: &str) -> bool {
        let is_wanted = |key: &str| is_for(limit, key);
        let Ok(Some(tool)) = input.plausible_listing() else {
            return self.keys().into_iter().any(is_wanted);
        };
        let mapped = self.places(Some(tool), is_wanted);
        self.reaches(tool, limit) || mapped.iter().any(|place| tool.may_default(place))
    }

    /// The declared arguments that have a key's name, but that no `--map` leads to.
    pub fn unmapped(&self, tool: &Declared, key: &str) -> Vec<String> {
        let mapped = self.places(Some(tool), |_| true);
        let mut named = Vec::from_iter(tool.paths.keys());
        named.retain(|path| path.last().is_some_and(|name| folded(name) == key));
        named.retain(|path| mapped.iter().all(|place| !place.declared_as.contains(path)));
        named.iter().map(|path| path.join(".")).collect()
    }

    /// The paths in `--map` that none of these tools declares.
    pub fn undeclared<'a>(&self, tools: impl Iterator<Item = &'a Declared>) -> Vec<&str> {
        let mut paths: Vec<_> = self.paths.iter().map(|(_, path)| path.as_str()).collect();
        for tool in tools {
            paths.retain(|path| {
                !tool
                    .places(path)
                    .iter()
                    .any(|place| is_reached(tool, place))
            });
        }
        paths
    }

    /// The places that the wanted keys are mapped to. Without a schema, any place may be read.
    fn places(&self, tool: Option<&Declared>, is_wanted: impl Fn(&str) -> bool) -> Vec<Place> {
        let wanted = self.paths.iter().filter(|(key, _)| is_wanted(key));
        let places = wanted.flat_map(|(_, path)| match tool {
            Some(tool) => tool.places(path),
            None => Place::default().free_form(path),
        });
        places.collect()
    }

    /// Reads all the places that the wanted keys are mapped to.
    fn read_mapped(
        &self,
        input: &Input<'_>,
        tool: Option<&Declared>,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<Reading, String> {
        let mut readings = Vec::new();
        for place in self.places(tool, &is_wanted) {
            let reading = input.read(&place)?;
            readings.push((place, reading));
        }

        // A tool without arguments is often listed as a free-form object, and its calls have nothing to state.
        let has_arguments = input.has_arguments()?;
        let tool = tool.filter(|tool| has_arguments || !tool.paths.is_empty());

        let mut all = Reading::default();
        for (place, reading) in &readings {
            if all.omitted.is_none()
                && (place.is_declared()
                    || !reading.values.is_empty()
                    || tool.is_some_and(|tool| lacks_free_form_value(tool, place, &readings)))
            {
                all.omitted.clone_from(&reading.omitted);
            }
            all.is_used |= reading.is_used;
            all.values.extend(reading.values.iter().cloned());
        }

        // An undeclared value satisfies no grant, but must be within it too, in case the server reads more than it lists.
        for place in self.places(None, is_wanted) {
            all.values.extend(input.read(&place)?.values);
        }
        Ok(all)
    }

    /// Reads a limit like a key. Unless the tool declares a mapped argument, those with the limit's name count too.
    fn read_limited(&self, input: &Input<'_>, limit: &str) -> Result<Reading, String> {
        let tool = input.plausible_listing()?;
        let is_wanted = |key: &str| is_for(limit, key);
        let mut all = self.read_mapped(input, tool, is_wanted)?;

        if !self.places(tool, is_wanted).iter().any(Place::is_declared) {
            if let Some(arguments) = input.arguments {
                refuse_json_strings(arguments, tool, limit)?;
                collect_named(arguments, limit, &mut all.values)?;
            }
            for place in tool.into_iter().flat_map(|tool| named(tool, limit)) {
                all.omitted = all.omitted.or(input.read(&place)?.omitted);
            }
        }
        Ok(all)
    }
}

pub fn without(context: &Context, key: &str) -> Context {
    let mut pairs = Lease::pairs(context);
    pairs.remove(key);
    Lease::context_from(&pairs)
}

/// Returns whether `place` is in a free-form object to which the call gives no mapped value. One is enough, because the
/// other paths into that object may be meant for other tools, or be other ways to read the same `--map`.
fn lacks_free_form_value(tool: &Declared, place: &Place, readings: &[(Place, Reading)]) -> bool {
    let object = place.declared_part();
    let stands_in =
        |(other, reading): &(Place, Reading)| match other.declared_part().strip_prefix(object) {
            Some([]) => !reading.values.is_empty(),
            // The schema leads further, and that place is checked by itself.
            Some(_) => tool.may_default(other),
            None => false,
        };
    tool.may_default(place) && !readings.iter().any(stands_in)
}

/// Returns whether a place is a declared argument, or is inside one that is free-form.
fn is_reached(tool: &Declared, place: &Place) -> bool {
    !place.declared_as.is_empty() && tool.may_default(place)
}

/// The declared arguments that have a limit's name.
fn named(tool: &Declared, limit: &str) -> impl Iterator<Item = Place> {
    let is_named = move |path: &&ArgumentPath| path.last().is_some_and(|key| is_for(limit, key));
    tool.paths
        .keys()
        .filter(is_named)
        .map(|path| Place::of(path))
}

/// What a caller must add, if the server could otherwise choose a limited value.
fn omission(
    input: &Input<'_>,
    limit: &str,
    omitted: Option<String>,
    is_stated: bool,
) -> Result<Option<String>, String> {
    if !is_stated && input.plausible_listing()?.is_none() {
        if let (Some(_), Some(arguments)) = (&input.declared, input.arguments) {
            let arguments = Object::parse(arguments.get())?;
            let names = Vec::from_iter(arguments.fields().map(|(name, _)| name)).join(", ");
            return Ok(Some(format!(
                "The server lists this tool without arguments, so the limit can't be checked for a call that has some. Leave out {names}, or ask for a grant of this tool without the limit."
            )));
        }
        let name = limited(limit);
        return Ok(Some(format!(
            "The server does not list this tool with a schema that can be read, so a call must state {name}."
        )));
    }
    Ok(omitted.map(|omitted| format!("State the argument {omitted}.")))
}

/// The name of the value that a limit applies to: `amount` for `max_amount`.
pub fn limited(limit: &str) -> &str {
    limit.strip_prefix("max_").unwrap_or(limit)
}

/// Whether a context has a value for a limit.
pub fn states(context: &Context, limit: &str) -> bool {
    context.keys().any(|key| is_for(limit, key.as_str()))
}

pub fn is_for(limit: &str, name: &str) -> bool {
    [limit, limited(limit)].contains(&&*folded(name))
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
pub fn largest(values: BTreeSet<String>) -> Option<String> {
    let size = |value: &str| {
        let size = value.parse().ok().filter(|size: &f64| *size >= 0.0);
        size.unwrap_or(f64::INFINITY)
    };
    let most = values.iter().map(|value| size(value)).reduce(f64::max)?;

    // Break ties with a scope's exact comparison, because 100 and 100.000000000000000001 are the same float.
    let is_whole = |value: &str| {
        let (mut scope, mut context) = (Scope::unrestricted(), Context::default());
        scope.allow("max_n", &size(value).to_string()).is_ok()
            && context.set("n", value).is_ok()
            && scope.admits(&context)
    };
    let tied = values.into_iter().filter(|value| size(value) >= most);
    tied.max_by_key(|value| !is_whole(value))
}
