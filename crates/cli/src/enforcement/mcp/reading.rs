//! Reads an argument from a call: in each item of an array, and again wherever its type recurs.

use std::collections::BTreeSet;

use serde_json::value::RawValue;

use super::catalog::{ANY_KEY, Declared};
use super::message::{Object, items, scalar};
use super::places::Place;
use super::unions::IsRead;

/// What a call has at one place.
#[derive(Default)]
pub struct Reading {
    pub values: BTreeSet<String>,
    /// True if the server reads at least one of the values.
    pub is_used: bool,
    /// What the call leaves to the server, as in "orders.account in every item".
    pub omitted: Option<String>,
}

/// Reads one place in a call's arguments.
pub fn read(
    arguments: Option<&RawValue>,
    tool: &Declared,
    place: &Place,
) -> Result<Reading, String> {
    let mut reader = Reader {
        tool,
        place,
        reading: Reading::default(),
        has_gap: false,
    };

    let mut seen = BTreeSet::new();
    let mut open: Vec<(_, &[String])> = vec![(arguments, &[])];
    let mut is_nested = false;
    while let Some((value, start)) = open.pop() {
        if let Some(path @ [_, ..]) = place.path.strip_prefix(start) {
            reader.collect(value, start.len(), IsRead::Yes)?;
            if reader.has_gap && reader.reading.omitted.is_none() {
                let part = if is_nested {
                    "every nested part of the call"
                } else if reader.reading.values.is_empty() {
                    "the call"
                } else {
                    "every item"
                };
                reader.reading.omitted = Some(format!("{} in {part}", path.join(".")));
            }
        }

        for (at, again) in &tool.loops {
            if let (Some(value), Some(path)) = (value, at.strip_prefix(start)) {
                let instances = structures_at(value, path)?.into_iter();
                let new = instances.filter(|inner| seen.insert((inner.get().as_ptr(), again)));
                open.extend(new.map(|inner| (Some(inner), again.as_slice())));
            }
        }
        is_nested = true;
    }
    Ok(reader.reading)
}

struct Reader<'a> {
    tool: &'a Declared,
    place: &'a Place,
    reading: Reading,
    has_gap: bool,
}

impl Reader<'_> {
    /// Follows the rest of the path from `value`, which its first `depth` keys have led to.
    fn collect(
        &mut self,
        value: Option<&RawValue>,
        depth: usize,
        is_read: IsRead,
    ) -> Result<(), String> {
        let Some(value) = value else {
            let is_optional = self.place.optional_keys >= depth.max(1);
            self.has_gap |= !is_optional && is_read != IsRead::No;
            return Ok(());
        };
        let Some(key) = self.place.path.get(depth) else {
            let name = self.place.path.last().map_or("", String::as_str);
            self.reading.values.insert(scalar(name, value)?);
            self.reading.is_used |= is_read == IsRead::Yes;
            return Ok(());
        };

        if value.get().starts_with('[') {
            for item in items(value)? {
                self.collect(Some(item), depth, is_read)?;
            }
            return Ok(());
        }
        if !value.get().starts_with('{') {
            // The official Python server parses a string where it expects an object.
            if is_json(&scalar(key, value)?) {
                return Err(format!(
                    "the object with {key} must be sent as JSON, not in a string"
                ));
            }
            return self.collect(None, depth + 1, is_read);
        }

        let object = Object::parse(value.get())?;
        let is_read = is_read.min(self.is_read_in(&object, depth));
        if key != ANY_KEY {
            return self.collect(object.get(key)?, depth + 1, is_read);
        }
        for field in object.values() {
            self.collect(field, depth + 1, is_read)?;
        }
        Ok(())
    }

    /// If the object at `depth` is one of a union, returns whether its variant has the rest of the path.
    fn is_read_in(&self, object: &Object<'_>, depth: usize) -> IsRead {
        let rest = self.place.declared_as.get(depth..).unwrap_or_default();
        let Some((_, at)) = rest.first().and_then(|field| field.split_last()) else {
            return IsRead::Yes;
        };

        // Where a type recurs, the path goes on in another object, which has a variant of its own.
        let fields = rest.iter().zip(at.len() + 1..);
        let fields = fields.take_while(|(field, length)| field.len() == *length);

        let mut is_read = IsRead::Yes;
        for declared_by in fields.filter_map(|(field, _)| self.tool.paths.get(field)) {
            for union in self.tool.unions.get(at).into_iter().flatten() {
                is_read = is_read.min(union.reads(object, declared_by));
            }
        }
        is_read
    }
}

/// Returns whether a value has a field, at any depth, that is on none of the paths.
pub fn has_fields_beside(value: &RawValue, paths: &[&[String]]) -> Result<bool, String> {
    if value.get().starts_with('[') {
        for item in items(value)? {
            if has_fields_beside(item, paths)? {
                return Ok(true);
            }
        }
    } else if value.get().starts_with('{') {
        for (name, field) in Object::parse(value.get())?.fields() {
            let split = paths.iter().filter_map(|path| path.split_first());
            let matching = split.filter(|(key, _)| *key == name || *key == ANY_KEY);
            let rests = Vec::from_iter(matching.map(|(_, rest)| rest));
            if rests.is_empty() || has_fields_beside(field, &rests)? {
                return Ok(true);
            }
        }
    }
    Ok(false)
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

pub fn is_json(text: &str) -> bool {
    text.trim_start().starts_with(['{', '['])
}
