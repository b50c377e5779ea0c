//! The arguments that the server's tools declare. The server may give any of them a default.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

/// Bounds the walk of one schema, whose references can multiply.
const MAX_NODES: usize = 20_000;
const MAX_DEPTH: usize = 64;

/// The keys that lead to an argument. An array adds no key: a path continues in each of its items.
pub type ArgumentPath = Vec<String>;

/// In a path, every value of an object whose keys the caller chooses.
pub const ANY_KEY: &str = "*";

#[derive(Clone, Default)]
pub struct Declared {
    pub paths: BTreeSet<ArgumentPath>,
    /// The top-level arguments that are plain strings, which no server parses as JSON before the tool sees them.
    pub strings: BTreeSet<String>,
}

/// The tools in one page of a listing. Those whose schema is too large to walk are left out.
pub fn tools(listing: &Value) -> BTreeMap<String, Declared> {
    let tools = listing["tools"].as_array().into_iter().flatten();
    let read = |tool: &Value| {
        let root = &tool["inputSchema"];
        let mut walk = Walk {
            root,
            references: Vec::new(),
            nodes: 0,
            declared: Declared::default(),
        };
        walk.visit(root, &[], 0)?;
        Some((tool["name"].as_str()?.to_owned(), walk.declared))
    };
    tools.filter_map(read).collect()
}

struct Walk<'a> {
    root: &'a Value,
    /// The references that are being followed, so that a recursive type ends.
    references: Vec<&'a str>,
    nodes: usize,
    declared: Declared,
}

impl<'a> Walk<'a> {
    fn visit(&mut self, schema: &'a Value, path: &[String], depth: usize) -> Option<()> {
        self.nodes += 1;
        if self.nodes > MAX_NODES || depth > MAX_DEPTH {
            return None;
        }
        let known = self.declared.paths.len();
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            if depth == 0 && property["type"] == "string" {
                self.declared.strings.insert(name.clone());
            }
            let path = self.declare(path, name);
            self.visit(property, &path, depth + 1)?;
        }
        let patterns = schema["patternProperties"].as_object().into_iter();
        let entries = patterns.flat_map(Map::values);
        for entry in entries.chain(schema.get("additionalProperties")) {
            if entry.is_object() {
                let path = self.declare(path, ANY_KEY);
                self.visit(entry, &path, depth + 1)?;
            }
        }
        for keyword in [
            "items",
            "prefixItems",
            "allOf",
            "anyOf",
            "oneOf",
            "then",
            "else",
            "contentSchema",
        ] {
            let parts = match schema.get(keyword) {
                Some(Value::Array(parts)) => parts.as_slice(),
                Some(part) => std::slice::from_ref(part),
                None => &[],
            };
            for part in parts {
                self.visit(part, path, depth + 1)?;
            }
        }
        if let Some(pointer) = schema["$ref"]
            .as_str()
            .and_then(|uri| uri.strip_prefix('#'))
            && let Some(target) = self.root.pointer(pointer)
            && !self.references.contains(&pointer)
        {
            self.references.push(pointer);
            self.visit(target, path, depth + 1)?;
            self.references.pop();
        }
        // The default of a free-form object is all that shows its keys.
        if self.declared.paths.len() == known {
            self.declare_keys(&schema["default"], path);
        }
        Some(())
    }

    fn declare_keys(&mut self, value: &Value, path: &[String]) {
        for item in value.as_array().into_iter().flatten() {
            self.declare_keys(item, path);
        }
        for (key, field) in value.as_object().into_iter().flatten() {
            let path = self.declare(path, key);
            self.declare_keys(field, &path);
        }
    }

    fn declare(&mut self, parent: &[String], key: &str) -> ArgumentPath {
        let path = [parent, &[key.to_owned()]].concat();
        self.declared.paths.insert(path.clone());
        path
    }
}
