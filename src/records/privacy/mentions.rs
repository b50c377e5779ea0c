//! The traces of a name that destroying a key does not remove.

use serde_json::{Value, json};

use crate::records::import::spelling;
use crate::records::{RecordLog, RecordQuery, RecordsError, StoredRecord};
use crate::values::digest::Digest;

/// The numbers of records that still show a name.
#[derive(Debug, Clone, Copy, Default)]
pub struct Mentions {
    /// Those that have it in their output, or as a value of their context.
    pub in_clear: usize,
    /// Those in which a field was the name, and is now its [hash](Self::hash_of).
    pub hashed: usize,
}

impl Mentions {
    /// The hash that a field gets if it holds just this name.
    #[must_use]
    pub fn hash_of(name: &str) -> Digest {
        Digest::of(json!(name).to_string().as_bytes())
    }

    /// Reads all of a log, with every key that is left.
    pub fn count(log: &RecordLog, name: &str) -> Result<Self, RecordsError> {
        let (quoted, hash) = (json!(name).to_string(), Self::hash_of(name));
        let mut found = Self::default();
        log.search::<RecordsError>(&RecordQuery::default(), None, |record| {
            let stored = record.stored();
            let is_in_output =
                spelling::contains(&record.output(), name) && stored.event().is_none();
            let is_in_context = stored.line.data.contains(&quoted) && is_in_context(stored, name);
            found.in_clear += usize::from(is_in_output || is_in_context);
            found.hashed += usize::from(record.has_input(hash));
            Ok(())
        })?;
        Ok(found)
    }
}

fn is_in_context(record: &StoredRecord<'_>, name: &str) -> bool {
    let data: Value = serde_json::from_str(record.line.data).unwrap_or_default();
    let context = data["context"].as_object();
    context.is_some_and(|context| context.values().any(|value| value == name))
}
