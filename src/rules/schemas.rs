//! JSON Schemas of the types whose serialization is written by hand. All others derive theirs.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use super::action::FreezeTarget;
use super::grants::CheckReason;
use super::kind::{Decision, GrantKind, ProposalKind};
use super::state::ProposalStatus;
use super::statement::{Signed, Statement, StatementContent};
use super::tree_head::LedgerOrigin;
use crate::values::MAX_INTEGER;
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId, ProposalId, Subject};
use crate::values::key::{KeyAlgorithm, PublicKey, Signature};
use crate::values::label::{Label, Name, Prose, Title};
use crate::values::scope::{Scope, ScopeKey};
use crate::values::share::Share;
use crate::values::slug::Slug;
use crate::values::time::{Seconds, Timestamp};
use crate::values::weight::Weight;

macro_rules! schemas {
    (inline: $inline:literal; $($type:ident => $schema:tt)*) => {
        $(impl JsonSchema for $type {
            fn inline_schema() -> bool {
                $inline
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($type).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        })*
    };
}

schemas! {
    inline: true;
    Digest => {"type": "string", "pattern": "^[0-9a-f]{64}$"}
    FreezeTarget => {"type": "string"}
    Label => {"type": "string"}
    LedgerId => {"type": "string", "pattern": "^[0-9a-f]{64}$"}
    LedgerOrigin => {"type": "string"}
    Name => {"type": "string"}
    NodeId => {"type": "string", "pattern": "^did:pqaid:[0-9a-f]{64}$"}
    ProposalId => {"type": "string"}
    Prose => {"type": "string"}
    ScopeKey => {"type": "string"}
    Seconds => {"type": "integer", "minimum": 0, "maximum": MAX_INTEGER}
    Share => {"type": "string", "examples": ["2/3", ">1/2"]}
    Signature => {"type": "string", "contentEncoding": "base64"}
    Slug => {"type": "string"}
    Subject => {"type": "string", "examples": ["urn:model:triage"]}
    // Not `date-time`: generated clients would reformat it, which breaks signatures.
    Timestamp => {"type": "string", "examples": ["2026-05-04T09:30:00.000000Z"]}
    Title => {"type": "string"}
    Weight => {"type": "integer", "minimum": 1, "maximum": MAX_INTEGER}
}

schemas! {
    inline: false;
    CheckReason => {"type": "string", "enum": CheckReason::ALL}
    Decision => {"type": "string", "enum": Decision::ALL}
    GrantKind => {"type": "string", "enum": GrantKind::ALL}
    ProposalKind => {"type": "string", "enum": ProposalKind::ALL}
    ProposalStatus => {"type": "string", "enum": ProposalStatus::ALL}
    PublicKey => {
        "type": "object",
        "properties": {
            "algorithm": {"type": "string", "enum": KeyAlgorithm::ALL},
            "public_key": {"type": "string", "contentEncoding": "base64"}
        },
        "required": ["algorithm", "public_key"]
    }
    Scope => {
        "type": "object",
        "additionalProperties": {
            "description": "The limit for a key that starts with `max_`, or else the allowed values in ascending order.",
            "anyOf": [{"type": "integer"}, {"type": "array", "items": {"type": "string"}}]
        }
    }
}

impl<T: JsonSchema> JsonSchema for Statement<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        format!("{}Statement", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<T>()
    }
}

impl<T: StatementContent + JsonSchema> JsonSchema for Signed<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("Signed{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let description = format!(
            "The signature covers `{}`, a line feed and the statement as canonical JSON (RFC 8785).",
            T::DOMAIN
        );
        json_schema!({
            "type": "object",
            "description": description,
            "properties": {
                "signature": generator.subschema_for::<Signature>(),
                "statement": generator.subschema_for::<T>()
            },
            "required": ["signature", "statement"]
        })
    }
}
