//! Strict parsing of a client's JSON-RPC message. Anything that a server might parse differently is refused.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// A JSON object whose values keep their exact text, so that no number is rounded.
#[derive(Default)]
pub struct Object<'a>(BTreeMap<String, &'a RawValue>);

impl<'a> Object<'a> {
    pub fn parse(text: &'a str) -> Result<Self, String> {
        let fields = serde_json::from_str(text);
        fields
            .map(Self)
            .map_err(|error| format!("expected one JSON object, and no batch: {error}"))
    }

    /// Returns a field unless it is null. A key that differs only in case is an error, because Go's parser would accept
    /// it.
    pub fn get(&self, name: &str) -> Result<Option<&'a RawValue>, String> {
        let wanted = folded(name);
        if let Some(key) = self
            .0
            .keys()
            .find(|key| *key != name && folded(key) == wanted)
        {
            return Err(format!("expected the key {name:?}, found {key:?}"));
        }
        Ok(self.exact(name))
    }

    pub fn object(&self, name: &str) -> Result<Self, String> {
        let object = self
            .get(name)?
            .map_or_else(|| Ok(Self::default()), |value| Self::parse(value.get()));
        object.map_err(|_| format!("{name} must be an object"))
    }

    /// A string, number or boolean as text.
    pub fn scalar(&self, name: &str) -> Result<Option<String>, String> {
        self.get(name)?.map(|value| scalar(name, value)).transpose()
    }

    /// Returns the non-null field with exactly this name, ignoring keys that differ in case, as a client reads a
    /// server's message.
    pub fn exact(&self, name: &str) -> Option<&'a RawValue> {
        self.0
            .get(name)
            .copied()
            .filter(|value| value.get() != "null")
    }

    /// Like [`exact`](Self::exact), for a string.
    pub fn text(&self, name: &str) -> Option<String> {
        serde_json::from_str(self.exact(name)?.get()).ok()
    }

    /// Returns whether any server could find this field, even as null or in another case.
    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name) || self.get(name).is_err()
    }

    /// The value of each field, or `None` if it is null.
    pub fn values(&self) -> impl Iterator<Item = Option<&'a RawValue>> {
        self.0.keys().map(|name| self.exact(name))
    }

    /// The fields that are not null.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &'a RawValue)> {
        let names = self.0.keys();
        names.filter_map(|name| Some((name.as_str(), self.exact(name)?)))
    }
}

/// A string, number or boolean as text. `name` is for the error.
pub fn scalar(name: &str, value: &RawValue) -> Result<String, String> {
    match value.get() {
        text if text.starts_with(['[', '{']) => Err(format!("{name} must be a single value")),
        text if text.starts_with('"') => {
            serde_json::from_str(text).map_err(|error| error.to_string())
        }
        text => Ok(text.to_owned()),
    }
}

/// Appends a value with its objects' keys sorted, and without their null fields. Numbers keep their exact text.
pub fn write_sorted(value: &RawValue, text: &mut String) -> Result<(), String> {
    if value.get().starts_with('{') {
        text.push('{');
        for (key, field) in Object::parse(value.get())?.fields() {
            *text += &format!("{key:?}:");
            write_sorted(field, text)?;
        }
        text.push('}');
    } else if value.get().starts_with('[') {
        text.push('[');
        for item in items(value)? {
            write_sorted(item, text)?;
        }
        text.push(']');
    } else {
        text.push_str(value.get());
    }
    text.push(',');
    Ok(())
}

pub fn items(array: &RawValue) -> Result<Vec<&RawValue>, String> {
    serde_json::from_str(array.get()).map_err(|error| error.to_string())
}

/// Normalizes a key for comparison. Uppercases it first, so that `ſ` matches `s` as in Go, and cuts it at NUL, as C
/// parsers do.
pub fn folded(key: &str) -> Cow<'_, str> {
    let is_folded = |byte: u8| byte.is_ascii_graphic() && !byte.is_ascii_uppercase();
    if key.bytes().all(is_folded) {
        return Cow::Borrowed(key);
    }
    let key = key.split('\0').next().unwrap_or_default();
    Cow::Owned(key.to_uppercase().to_lowercase())
}

/// Refuses duplicate keys, and keys that differ only in case, at any depth.
pub fn check_keys(text: &str) -> Result<(), String> {
    serde_json::from_str(text)
        .map(|UniqueKeys| ())
        .map_err(|error| error.to_string())
}

/// Turns JSON into one line, replacing the characters that a reader might take for a line break. Python, for example,
/// splits lines at a carriage return.
pub fn single_line(json: &str) -> String {
    let mut line = json.trim().replace('\r', " ");
    for (separator, escape) in [
        ('\u{85}', "\\u0085"),
        ('\u{2028}', "\\u2028"),
        ('\u{2029}', "\\u2029"),
    ] {
        line = line.replace(separator, escape);
    }
    line + "\n"
}

struct UniqueKeys;

impl<'de> Deserialize<'de> for UniqueKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self)
    }
}

macro_rules! accept {
    ($($visit:ident($($value:ty)?)),*) => {
        $(fn $visit<E>(self $(, _: $value)?) -> Result<Self, E> {
            Ok(self)
        })*
    };
}

impl<'de> Visitor<'de> for UniqueKeys {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    accept! { visit_unit(), visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64), visit_str(&str) }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self, A::Error> {
        while items.next_element::<Self>()?.is_some() {}
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Self, A::Error> {
        let mut seen = BTreeSet::new();
        while let Some((key, Self)) = fields.next_entry::<String, Self>()? {
            if !seen.insert(folded(&key).into_owned()) {
                return Err(de::Error::custom(format!(
                    "the key {key:?} occurs twice, ignoring case"
                )));
            }
        }
        Ok(self)
    }
}
