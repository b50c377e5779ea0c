//! The answers that the guard gives in the server's place.

use std::fmt;
use std::io::{self, Read};

use serde::de::{IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::guard::Guard;
use super::message::single_line;
use crate::enforcement::warnings::warn;

pub enum CallRefusal {
    Invalid(String),
    DeniedTool(String),
    Denied(String),
}

impl From<String> for CallRefusal {
    fn from(problem: String) -> Self {
        Self::Invalid(problem)
    }
}

impl CallRefusal {
    pub const fn denied(text: String, takes_tool_result: bool) -> Self {
        if takes_tool_result {
            Self::DeniedTool(text)
        } else {
            Self::Denied(text)
        }
    }

    /// Answers each request in a message, which may be a batch, malformed, or too large to hold.
    pub fn answer(&self, guard: &Guard, message: impl Read) -> io::Result<()> {
        let mut ids = Vec::new();
        let _ = serde_json::Deserializer::from_reader(message).deserialize_any(Ids(&mut ids));
        // The TypeScript client rejects an error whose id is null, and the Python client one without an id.
        if ids.is_empty() {
            let (Self::Invalid(text) | Self::DeniedTool(text) | Self::Denied(text)) = self;
            warn("dropped a message that has no request id", text);
        }
        ids.iter().try_for_each(|id| self.send(guard, id))
    }

    pub fn send(&self, guard: &Guard, id: &RawValue) -> io::Result<()> {
        guard.deliver(self.response(id).as_bytes())
    }

    pub fn response(&self, id: &RawValue) -> String {
        let (field, value) = self.payload();
        single_line(&format!(
            r#"{{"jsonrpc":"2.0","id":{id},"{field}":{value}}}"#
        ))
    }

    fn payload(&self) -> (&str, Value) {
        match self {
            Self::Invalid(problem) => {
                let message = format!("Althing refused this message: {problem}");
                ("error", json!({"code": -32600, "message": message}))
            }
            // A result rather than a protocol error, so that the model gets to read it.
            Self::DeniedTool(text) => {
                let content = json!([{"type": "text", "text": text}]);
                let result = json!({"resultType": "complete", "isError": true, "content": content});
                ("result", result)
            }
            Self::Denied(message) => ("error", json!({"code": 403, "message": message})),
        }
    }
}

/// Collects request ids as it reads, so that a later syntax error does not lose them.
struct Ids<'a>(&'a mut Vec<Box<RawValue>>);

#[derive(Deserialize)]
struct BatchItem {
    id: Option<Box<RawValue>>,
}

fn is_valid(id: &RawValue) -> bool {
    id.get().starts_with('"') || id.get().parse::<i128>().is_ok()
}

impl<'de> Visitor<'de> for Ids<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON-RPC message")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while let Some(BatchItem { id }) = items.next_element()? {
            self.0.extend(id.filter(|id| is_valid(id)));
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        while let Some(key) = fields.next_key::<String>()? {
            match key.as_str() {
                // This is a response, so its id belongs to the server. The client would match a reply to a different
                // request.
                "result" | "error" => {
                    self.0.clear();
                    break;
                }
                "id" if self.0.is_empty() => {
                    let id: Box<RawValue> = fields.next_value()?;
                    self.0.extend(is_valid(&id).then_some(id));
                }
                _ => {
                    fields.next_value::<IgnoredAny>()?;
                }
            }
        }
        Ok(())
    }
}
