//! Signed commands and events that an editor, a JSON tool or a database has reformatted.
//!
//! A signature covers a statement's canonical text, and one content has only one such text. So the text can be restored
//! from the content, whatever has become of its indentation, field order and string escapes.

use std::fmt;

use serde::de::{self, DeserializeOwned, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::Command;

impl Command {
    /// Parses a command whatever its indentation, field order and string escapes. Its statements
    /// are restored to canonical form, which is what their signatures are verified against.
    ///
    /// # Errors
    /// If the text is not a command. Duplicate fields and respelled numbers are errors too.
    pub fn from_reformatted(json: &str) -> serde_json::Result<Self> {
        serde_json::from_str(json).or_else(|_| {
            let Restored(text) = serde_json::from_str(json)?;
            serde_json::from_str(&text)
        })
    }
}

/// Deserializes a value that contains statements, from a source that need not keep their text.
pub(super) fn reformatted<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    source: D,
) -> Result<T, D::Error> {
    let Restored(text) = Restored::deserialize(source)?;
    serde_json::from_str(&text).map_err(de::Error::custom)
}

/// Compact JSON with sorted fields. It keeps duplicate fields, so that they are rejected rather than resolved.
struct Restored(String);

impl Restored {
    fn of<E: de::Error>(value: impl Serialize) -> Result<Self, E> {
        serde_json::to_string(&value).map(Self).map_err(E::custom)
    }
}

impl<'de> Deserialize<'de> for Restored {
    fn deserialize<D: Deserializer<'de>>(source: D) -> Result<Self, D::Error> {
        source.deserialize_any(Restorer)
    }
}

struct Restorer;

impl<'de> Visitor<'de> for Restorer {
    type Value = Restored;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON whose numbers are integers")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Restored, E> {
        Restored::of(())
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Restored, E> {
        Restored::of(value)
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Restored, E> {
        Restored::of(value)
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<Restored, E> {
        Restored::of(value)
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Restored, E> {
        Restored::of(value)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut source: A) -> Result<Restored, A::Error> {
        let mut items = Vec::new();
        while let Some(Restored(item)) = source.next_element()? {
            items.push(item);
        }
        Ok(Restored(format!("[{}]", items.join(","))))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut source: A) -> Result<Restored, A::Error> {
        let mut fields: Vec<(String, Restored)> = Vec::new();
        while let Some(field) = source.next_entry()? {
            fields.push(field);
        }
        fields.sort_by(|(one, _), (other, _)| one.encode_utf16().cmp(other.encode_utf16()));

        let mut texts = Vec::new();
        for (name, Restored(value)) in fields {
            let Restored(name) = Restored::of::<A::Error>(name)?;
            texts.push(format!("{name}:{value}"));
        }
        Ok(Restored(format!("{{{}}}", texts.join(","))))
    }
}
