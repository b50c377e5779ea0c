//! Signed commands that an editor or a JSON tool has reformatted.

use std::fmt;

use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::Command;
use crate::values::canonical::MAX_DEPTH;

impl Command {
    /// Parses a command whatever its indentation, field order and string escapes. Its statements
    /// are restored to canonical form, which is what their signatures are verified against.
    ///
    /// # Errors
    /// If the text is not a command. Duplicate fields and respelled numbers are errors too.
    pub fn from_reformatted(json: &str) -> serde_json::Result<Self> {
        serde_json::from_str(json).or_else(|_| {
            let restored = restore(serde_json::from_str(json)?, 0)?;
            serde_json::from_str(&restored)
        })
    }
}

fn restore(value: &RawValue, depth: usize) -> serde_json::Result<String> {
    let json = value.get();
    Ok(
        match json.as_bytes().first().filter(|_| depth <= MAX_DEPTH) {
            Some(b'"') => serde_json::to_string(&serde_json::from_str::<String>(json)?)?,
            Some(b'[') => {
                let items: Vec<&RawValue> = serde_json::from_str(json)?;
                let items = items.into_iter().map(|item| restore(item, depth + 1));
                format!("[{}]", items.collect::<Result<Vec<_>, _>>()?.join(","))
            }
            Some(b'{') => {
                let mut fields =
                    serde_json::Deserializer::from_str(json).deserialize_map(Fields)?;
                fields.sort_by(|(one, _), (other, _)| one.encode_utf16().cmp(other.encode_utf16()));
                let fields = fields.into_iter().map(|(name, value)| {
                    Ok(format!(
                        "{}:{}",
                        serde_json::to_string(&name)?,
                        restore(value, depth + 1)?
                    ))
                });
                format!(
                    "{{{}}}",
                    fields.collect::<serde_json::Result<Vec<_>>>()?.join(",")
                )
            }
            _ => json.to_owned(),
        },
    )
}

/// Keeps duplicate fields, so that they are rejected rather than resolved.
struct Fields;

impl<'de> Visitor<'de> for Fields {
    type Value = Vec<(String, &'de RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect()
    }
}
