//! Field paths such as `messages[0].content`. They enter objects, arrays and JSON inside
//! strings, and match names in any case style. `*` matches every field or element.

use std::borrow::Cow;

use serde_json::value::RawValue;

use super::log_line::{LoggedField, fields_of, original, unquoted, with_plain_numbers};

/// The deepest level that a path reaches.
const MAX_DEPTH: usize = 32;

/// Maps a byte of a name to its form for comparison; `None` if it only separates words.
#[inline(always)]
pub(crate) const fn fold(byte: u8) -> Option<u8> {
    match byte {
        b'_' | b'-' | b' ' | b'@' | b']' => None,
        b'[' => Some(b'.'),
        _ => Some(byte.to_ascii_lowercase()),
    }
}

/// Returns the rest of a path that starts with `name`. It is empty if the path ends there.
#[inline]
pub(crate) fn step<'p>(path: &'p str, name: &str) -> Option<&'p str> {
    // Most fields differ from a path in their first letter.
    if let ([wanted, ..], [found, ..]) = (path.as_bytes(), name.as_bytes())
        && wanted.is_ascii_alphabetic()
        && found.is_ascii_alphabetic()
        && !wanted.eq_ignore_ascii_case(found)
    {
        return None;
    }
    compare(path, name)
}

fn compare<'p>(path: &'p str, name: &str) -> Option<&'p str> {
    let name = if path.starts_with('*') { "*" } else { name };
    let mut wanted = path
        .bytes()
        .enumerate()
        .filter_map(|(at, byte)| Some((at, fold(byte)?)));
    for byte in name.bytes().filter_map(fold) {
        wanted.next().filter(|(_, wanted)| *wanted == byte)?;
    }
    match wanted.next() {
        None => Some(""),
        Some((at, b'.')) => path.get(at + 1..),
        Some(_) => None,
    }
}

/// Returns the fields of an object, or the elements of an array named by their indexes.
pub(crate) fn children(value: &str) -> Option<Vec<LoggedField<'_>>> {
    if !value.starts_with('[') {
        return fields_of(value);
    }
    let plain = with_plain_numbers(value);
    let items: Vec<&RawValue> = serde_json::from_str(&plain).ok()?;
    let items = items.iter().enumerate().map(|(index, item)| LoggedField {
        name: index.to_string().into(),
        quoted: "",
        value: original(item.get(), &plain, value),
    });
    Some(items.collect())
}

/// Returns the JSON text of every value at a path, including nulls.
pub(crate) fn select<'a>(fields: &[LoggedField<'a>], path: &str) -> Vec<Cow<'a, str>> {
    let mut found = Vec::new();
    select_into(fields, path, 0, &mut found);
    found
}

/// Returns the first value at a path that is not null.
pub(crate) fn first<'a>(fields: &[LoggedField<'a>], path: &str) -> Option<Cow<'a, str>> {
    select(fields, path)
        .into_iter()
        .find(|value| value != "null")
}

/// Returns whether a field's name is exactly `path`. That field then hides loose matches, as `id` hides `_id`.
fn has_exact(fields: &[LoggedField<'_>], path: &str) -> bool {
    fields.iter().any(|field| field.name == path)
}

fn select_into<'a>(
    fields: &[LoggedField<'a>],
    path: &str,
    depth: usize,
    found: &mut Vec<Cow<'a, str>>,
) {
    let is_exact = has_exact(fields, path);
    for field in fields
        .iter()
        .filter(|field| !is_exact || field.name == path)
    {
        match step(path, &field.name) {
            Some("") => found.push(field.value.into()),
            Some(rest) if depth < MAX_DEPTH => {
                let (text, mut inner) = (unquoted(field.value), Vec::new());
                select_into(
                    &children(text.trim()).unwrap_or_default(),
                    rest,
                    depth + 1,
                    &mut inner,
                );
                found.extend(
                    inner
                        .into_iter()
                        .map(|value| Cow::Owned(value.into_owned())),
                );
            }
            _ => {}
        }
    }
}

/// Returns a copy of some JSON for each value at a path. In each, a `*` of the path matches only
/// the element that holds this value. Returns `None` once the copies exceed `budget` bytes.
pub(crate) fn split(json: &str, path: &str, budget: &mut usize) -> Option<Vec<String>> {
    let text = unquoted(json);
    let fields = children(text.trim()).unwrap_or_default();
    let (is_exact, mut copies) = (has_exact(&fields, path), Vec::new());
    for (index, field) in fields.iter().enumerate() {
        let values = match step(path, &field.name).filter(|_| !is_exact || field.name == path) {
            Some("") if field.value != "null" => vec![field.value.to_owned()],
            None | Some("") => continue,
            Some(rest) => split(field.value, rest, budget)?,
        };

        let kept = if path.starts_with('*') {
            index..index + 1
        } else {
            0..fields.len()
        };
        for value in &values {
            let pairs = kept.clone().map(|place| {
                let LoggedField {
                    quoted, value: own, ..
                } = fields[place];
                (quoted, if place == index { value.as_str() } else { own })
            });
            let mut copy = String::new();
            if text.trim().starts_with('[') {
                copy = format!(
                    "[{}]",
                    pairs.map(|(_, item)| item).collect::<Vec<_>>().join(",")
                );
            } else {
                write_object(pairs, &mut copy);
            }
            if json.starts_with('"') {
                copy = serde_json::Value::String(copy).to_string();
            }
            *budget = budget.checked_sub(copy.len())?;
            copies.push(copy);
        }
    }
    Some(copies)
}

/// Returns the start of a path up to its last `*`: the items of the innermost list that it enters.
pub(crate) fn list_of(path: &str) -> Option<&str> {
    let end = path.rfind('*')? + 1;
    Some(&path[..end + usize::from(path[end..].starts_with(']'))])
}

/// Returns the values at a path inside a JSON value. The path `.` is the value itself.
pub(crate) fn select_in(json: &str, path: &str) -> Vec<String> {
    if path == "." {
        return vec![json.to_owned()];
    }
    let text = unquoted(json);
    let values = select(&children(text.trim()).unwrap_or_default(), path);
    values.into_iter().map(Cow::into_owned).collect()
}

/// Returns whether a field's name is one of several, in any case style.
pub(crate) fn is_named(name: &str, names: &[impl AsRef<str>]) -> bool {
    names
        .iter()
        .any(|path| step(path.as_ref(), name) == Some(""))
}

/// Replaces the indexes in a path by `*`.
pub(crate) fn for_all_elements(path: &str) -> String {
    let steps = path
        .split('.')
        .map(|name| name.parse::<usize>().map_or(name, |_| "*"));
    steps.collect::<Vec<_>>().join(".")
}

/// Selects the parts of a row that stay in its output.
#[derive(Default)]
pub(crate) struct Filter<'p> {
    pub(crate) remove: Vec<&'p str>,
    /// If not empty, everything else is removed too.
    pub(crate) keep: Vec<&'p str>,
}

impl<'p> Filter<'p> {
    /// Returns what is left of each field.
    pub(crate) fn apply<'a>(
        &self,
        fields: &[LoggedField<'a>],
        depth: usize,
    ) -> Vec<Option<Cow<'a, str>>> {
        let classify = |paths: &[&'p str]| -> Vec<_> {
            paths
                .iter()
                .map(|path| (*path, has_exact(fields, path)))
                .collect()
        };
        let (remove, keep) = (classify(&self.remove), classify(&self.keep));

        let left = fields.iter().map(|field| {
            let below = |paths: &[(&'p str, bool)]| {
                let paths = paths
                    .iter()
                    .filter(|(path, is_exact)| !is_exact || field.name == *path);
                paths
                    .filter_map(|(path, _)| step(path, &field.name))
                    .collect()
            };
            let mut inner = Self {
                remove: below(&remove),
                keep: below(&keep),
            };
            if inner.remove.contains(&"") || !keep.is_empty() && inner.keep.is_empty() {
                return None;
            }
            if inner.keep.contains(&"") {
                inner.keep.clear();
            }
            inner.apply_within(field.value, depth + 1)
        });
        left.collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.remove.is_empty() && self.keep.is_empty()
    }

    /// Returns what is left of a value.
    fn apply_within<'a>(&self, value: &'a str, depth: usize) -> Option<Cow<'a, str>> {
        if self.is_empty() {
            return Some(value.into());
        }
        let text = (depth <= MAX_DEPTH).then(|| unquoted(value))?;
        let Some(fields) = children(text.trim()) else {
            return self.keep.is_empty().then_some(value.into());
        };

        let (left, mut json) = (self.apply(&fields, depth), String::new());
        if !self.keep.is_empty() && left.iter().all(Option::is_none) {
            return None;
        }
        if text.trim().starts_with('[') {
            // A removed element leaves a null, so that the others keep their indexes.
            let items: Vec<_> = left
                .iter()
                .map(|item| item.as_deref().unwrap_or("null"))
                .collect();
            json = format!("[{}]", items.join(","));
        } else {
            let pairs = fields.iter().zip(&left);
            write_object(
                pairs.filter_map(|(field, value)| Some((field.quoted, value.as_deref()?))),
                &mut json,
            );
        }

        if value.starts_with('"') {
            json = serde_json::Value::String(json).to_string();
        }
        Some(json.into())
    }
}

/// Writes an object from names and values that are already JSON.
pub(crate) fn write_object<'a>(
    fields: impl Iterator<Item = (&'a str, impl AsRef<str>)>,
    json: &mut String,
) {
    json.push('{');
    for (index, (name, value)) in fields.enumerate() {
        if index > 0 {
            json.push(',');
        }
        json.push_str(name);
        json.push(':');
        json.push_str(value.as_ref());
    }
    json.push('}');
}

/// Returns the path of a field that passes a test, at most `depth` levels down. Of an array,
/// only the first element is searched.
pub(crate) fn search(
    json: &str,
    depth: usize,
    test: &dyn Fn(&str, &str) -> bool,
) -> Option<String> {
    let mut fields = children(json)?;
    if json.starts_with('[') {
        fields.truncate(1);
    }

    let found = fields.iter().find(|field| {
        let name: String = field
            .name
            .bytes()
            .filter_map(fold)
            .map(char::from)
            .collect();
        test(&name, field.value)
    });
    found.map(|field| field.name.to_string()).or_else(|| {
        fields.iter().find_map(|field| {
            let rest = search(unquoted(field.value).trim(), depth.checked_sub(1)?, test)?;
            Some(format!("{}.{rest}", field.name))
        })
    })
}
