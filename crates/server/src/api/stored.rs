//! The schemas of entries and receipts. Both are sent byte for byte as the library wrote them, so that their hashes
//! can be checked.

use std::cmp::Reverse;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value};

use althing::internal::receipts::grant_receipt_schemas;
use althing::{Digest, Event, Timestamp};

/// One entry, exactly as stored.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "lines are encoded by hand, so this type is never built"
)]
pub(crate) struct StoredEntry {
    /// The version of the line's format.
    v: u64,
    /// The entry's number, from 1.
    seq: u64,
    /// Its position in its batch, from 1, and the size of that batch.
    batch: [u64; 2],
    /// When it happened.
    timestamp: Timestamp,
    /// The kind of event, which determines the fields of `data`.
    operation: String,
    /// The event.
    #[schemars(schema_with = "event_data")]
    data: Value,
    /// The hash of the entry before.
    prev_hash: Digest,
    /// Its hash, which covers everything before it.
    entry_hash: Digest,
}

/// The data of every kind of event, as alternatives.
fn event_data(generator: &mut SchemaGenerator) -> Schema {
    let event = Event::json_schema(generator).to_value();
    let variants = event["oneOf"].as_array().into_iter().flatten();
    let mut alternatives = Vec::from_iter(variants.map(|variant| {
        let fields = &variant["properties"];
        let mut data = fields["data"].clone();
        let operation = fields["operation"]["const"].as_str().unwrap_or_default();
        data["description"] = format!("The data of `{operation}`.").into();
        if data.get("$ref").is_none() {
            data["title"] = operation.into();
        }
        data
    }));

    // A generated client takes the first alternative that fits, so those that require the fewest fields come last.
    let required = |data: &Value| data["required"].as_array().map_or(usize::MAX, Vec::len);
    alternatives.sort_by_key(|data| Reverse(required(data)));

    let schema = json_schema!({"anyOf": alternatives});
    let definitions = generator.definitions_mut();
    definitions.insert("EventData".to_owned(), schema.to_value());
    Schema::new_ref("#/components/schemas/EventData".to_owned())
}

/// A grant's receipt, as one object with the fields of both versions of the format.
pub(crate) fn receipt(generator: &mut SchemaGenerator) -> Schema {
    let versions = grant_receipt_schemas(generator);
    let fields = versions
        .iter()
        .filter_map(|version| version.get("properties")?.as_object().cloned());
    json_schema!({
        "type": "object",
        "description": "A receipt. `althing/receipt/v2` has `history` and `receipt`; `althing/receipt/v1` has the other fields.",
        "properties": Map::from_iter(fields.flatten()),
        "required": ["format"],
    })
}
