//! The values of a mapping's entries.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::{self, Deserializer, Error as _, SeqAccess};

use crate::records::import::log_line::{LoggedField, unquoted};
use crate::records::import::paths::select;
use crate::rules::names::SubjectName;
use crate::values::scope::Context;

/// In `[names]`, this stands for a model or agent that the group has never approved.
pub(in crate::records) const UNAPPROVED: &str = "unapproved";

/// The most items in a list. Each path is looked up in every row, so long lists slow an import down.
const MAX_LIST: usize = 256;

/// Returns `text` as a TOML string. JSON's escapes are valid in TOML, but JSON leaves DEL unescaped and TOML forbids
/// that.
pub(in crate::records) fn quoted(text: &str) -> String {
    serde_json::json!(text)
        .to_string()
        .replace('\u{7f}', "\\u007f")
}

/// One path or value, or several.
#[derive(Clone, Default)]
pub(in crate::records) struct List(Option<Arc<[String]>>);

impl List {
    pub(crate) fn of(item: &str) -> Self {
        Self::from_iter([item])
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        *self = self.iter().filter(|item| keep(item)).collect();
    }

    /// Adds the items that this list lacks.
    pub(crate) fn and(&self, more: &[String]) -> Self {
        if more.is_empty() {
            return self.clone();
        }
        let new = more.iter().filter(|item| !self.contains(item));
        self.iter().chain(new).collect()
    }

    pub(crate) fn push(&mut self, item: String) {
        *self = self.and(&[item]);
    }
}

impl Deref for List {
    type Target = [String];

    fn deref(&self) -> &[String] {
        self.0.as_deref().unwrap_or_default()
    }
}

impl<T: Into<String>> FromIterator<T> for List {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self(Some(items.into_iter().map(Into::into).collect()))
    }
}

impl fmt::Display for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let items: Vec<String> = self.iter().map(|item| quoted(item)).collect();
        match items.as_slice() {
            [only] => f.write_str(only),
            items => write!(f, "[{}]", items.join(", ")),
        }
    }
}

impl<'de> Deserialize<'de> for List {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ListVisitor)
    }
}

struct ListVisitor;

impl<'de> de::Visitor<'de> for ListVisitor {
    type Value = List;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string or a list of strings (a key that contains a dot needs quotes)")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<List, E> {
        Ok(List::of(text))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<List, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<List, E> {
        self.visit_str(&value.to_string())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<List, A::Error> {
        let mut all = Vec::new();
        while let Some(item) = items.next_element::<List>()? {
            all.extend_from_slice(&item);
        }
        if all.len() > MAX_LIST {
            return Err(A::Error::custom("expected at most 256 items"));
        }
        Ok(all.into_iter().collect())
    }
}

fn one_value<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    match &*List::deserialize(deserializer)? {
        [only] => Ok(only.clone()),
        _ => Err(D::Error::custom("expected one value")),
    }
}

/// Paths, each with the values that it is compared with.
#[derive(Clone, Default, Deserialize)]
pub(in crate::records) struct Conditions(pub BTreeMap<String, List>);

impl Conditions {
    pub(crate) fn of(path: &str, values: List) -> Self {
        Self(BTreeMap::from([(path.to_owned(), values)]))
    }

    /// Adds conditions whose values are plain text, in which `*` is no wildcard.
    pub(crate) fn extend_with_literals(&mut self, literals: &Self) {
        for (path, values) in &literals.0 {
            let mut patterns = List::default();
            for value in values.iter() {
                patterns.push(value.replace('*', "[*]"));
            }
            self.0.insert(path.clone(), patterns);
        }
    }

    /// Returns whether every condition holds for a row or a call, given as its text and its fields.
    pub(crate) fn all_hold(&self, text: &str, fields: &[LoggedField<'_>]) -> bool {
        self.may_all_hold(text, fields, |_| false)
    }

    /// As [`all_hold`](Self::all_hold), but a path that can't be read may have any value.
    pub(crate) fn may_all_hold(
        &self,
        text: &str,
        fields: &[LoggedField<'_>],
        is_unreadable: impl Fn(&str) -> bool,
    ) -> bool {
        self.0
            .iter()
            .all(|(path, wanted)| holds(text, fields, path, wanted) || is_unreadable(path))
    }

    pub(crate) fn any_holds(&self, text: &str, fields: &[LoggedField<'_>]) -> bool {
        self.0
            .iter()
            .any(|(path, wanted)| holds(text, fields, path, wanted))
    }
}

/// Returns `403` for `403 Forbidden`, and for `403.0`, which pandas writes once a column has a missing value.
pub(in crate::records) fn whole_number(text: &str) -> Option<&str> {
    let digits = match text.split_once(' ') {
        Some((status, _)) if status.len() == 3 => status,
        _ => text.strip_suffix(".0").unwrap_or(text),
    };
    digits.parse::<i64>().is_ok().then_some(digits)
}

fn holds(text: &str, fields: &[LoggedField<'_>], path: &str, wanted: &List) -> bool {
    let is_wanted = |json: &str| wanted.iter().any(|pattern| matches(pattern, json));
    if path == "." {
        return is_wanted(text);
    }
    select(fields, path).iter().any(|json| is_wanted(json))
}

fn matches(pattern: &str, json: &str) -> bool {
    let text = unquoted(json);
    if !pattern.contains('*') {
        return text == pattern || whole_number(&text) == Some(pattern);
    }

    let parts = fixed_parts(pattern);
    let [start, middle @ .., end] = parts.as_slice() else {
        return parts.iter().all(|whole| text == whole.as_str());
    };
    if json == "null" || text.is_empty() {
        return false;
    }
    let between = text
        .strip_prefix(start.as_str())
        .and_then(|rest| rest.strip_suffix(end.as_str()));
    let Some(mut rest) = between else {
        return false;
    };

    // The first occurrence of each part leaves the most room for the others, so no backtracking is needed.
    for part in middle {
        match rest.split_once(part.as_str()) {
            Some((_, after)) => rest = after,
            None => return false,
        }
    }
    true
}

/// The texts before, between and after a pattern's wildcards.
fn fixed_parts(pattern: &str) -> Vec<String> {
    let (mut parts, mut part, mut rest) = (Vec::new(), String::new(), pattern);
    while let Some((before, after)) = rest.split_once('*') {
        if let (Some(before), Some(after)) = (before.strip_suffix('['), after.strip_prefix(']')) {
            part.extend([before, "*"]);
            rest = after;
        } else {
            part.push_str(before);
            parts.push(std::mem::take(&mut part));
            rest = after;
        }
    }
    parts.push(part + rest);
    parts
}

/// What a name in the log stands for: a subject, or `None` for one that was never approved.
#[derive(Clone)]
pub(in crate::records) struct Target(pub Option<SubjectName>);

impl<'de> Deserialize<'de> for Target {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = one_value(deserializer)?;
        if text == UNAPPROVED {
            return Ok(Self(None));
        }
        Ok(Self(Some(text.parse().map_err(D::Error::custom)?)))
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.0.as_ref().map(ToString::to_string);
        f.write_str(&quoted(name.as_deref().unwrap_or(UNAPPROVED)))
    }
}

/// The value of a context key for every call.
#[derive(Clone)]
pub(in crate::records) struct Constant(pub String);

impl<'de> Deserialize<'de> for Constant {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = one_value(deserializer)?;
        Context::default()
            .set("constants", &value)
            .map_err(D::Error::custom)?;
        Ok(Self(value))
    }
}

impl fmt::Display for Constant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&quoted(&self.0))
    }
}
