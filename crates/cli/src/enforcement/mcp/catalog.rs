//! The arguments that the server's tools declare. The server may give any of them a default.

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::percent_decode_str;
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
    /// Where a recursive type recurs: a value at the first path has the arguments that are declared below the second.
    pub loops: BTreeSet<(ArgumentPath, ArgumentPath)>,
    /// The top-level arguments that are plain strings, which no server parses as JSON before the tool sees them.
    pub strings: BTreeSet<String>,
    /// True if the schema leaves the arguments open, as opposed to saying that there are none.
    is_free_form: bool,
}

impl Declared {
    /// Returns whether the tool may take the argument at which a `--map` path starts.
    pub fn may_have(&self, path: &str) -> bool {
        let mut arguments = self.paths.iter().filter_map(|declared| declared.first());
        self.is_free_form || arguments.any(|name| name == ANY_KEY || starts_at(path, name))
    }
}

/// Returns whether a `--map` path starts at a top-level argument, whose own name may have dots.
pub fn starts_at(path: &str, argument: &str) -> bool {
    let start = path.split('.').next().unwrap_or_default();
    start == ANY_KEY || [path, start].contains(&argument)
}

/// The tools in one page of a listing. Those whose schema is too large, or refers to another document, are left out.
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
        let takes_others = root.get("properties").is_none() || root["additionalProperties"] == true;
        walk.declared.is_free_form = takes_others && walk.declared.paths.is_empty();
        Some((tool["name"].as_str()?.to_owned(), walk.declared))
    };
    tools.filter_map(read).collect()
}

struct Walk<'a> {
    root: &'a Value,
    /// The references being followed, each with the path where it began. Used to detect recursive types.
    references: Vec<(&'a str, ArgumentPath)>,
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
            let has_content = ["contentMediaType", "contentSchema"]
                .iter()
                .any(|key| property.get(key).is_some());
            if depth == 0 && property["type"] == "string" && !has_content {
                self.declared.strings.insert(name.clone());
            }
            let path = self.declare(path, name);
            self.visit(property, &path, depth + 1)?;
        }

        let patterns = schema["patternProperties"].as_object().into_iter();
        let entries = patterns.flat_map(Map::values);
        let others = ["additionalProperties", "unevaluatedProperties"].map(|key| &schema[key]);
        for entry in entries.chain(others) {
            if entry.is_object() {
                let path = self.declare(path, ANY_KEY);
                self.visit(entry, &path, depth + 1)?;
            }
        }

        for keyword in [
            "items",
            "prefixItems",
            "additionalItems",
            "unevaluatedItems",
            "contains",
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

        for keyword in ["dependentSchemas", "dependencies"] {
            for part in schema[keyword]
                .as_object()
                .into_iter()
                .flat_map(Map::values)
            {
                self.visit(part, path, depth + 1)?;
            }
        }

        for keyword in ["$ref", "$dynamicRef", "$recursiveRef"] {
            if let Some(reference) = schema[keyword].as_str() {
                self.follow(reference, path, depth)?;
            }
        }

        // A free-form object declares no properties, so take its keys from its default value.
        if self.declared.paths.len() == known {
            self.declare_keys(&schema["default"], path);
        }
        Some(())
    }

    fn follow(&mut self, reference: &'a str, path: &[String], depth: usize) -> Option<()> {
        if let Some((_, start)) = self.references.iter().find(|(open, _)| *open == reference) {
            self.declared.loops.insert((path.to_vec(), start.clone()));
            return Some(());
        }

        let fragment = percent_decode_str(reference.strip_prefix('#')?).decode_utf8_lossy();
        let target = self.root.pointer(&fragment);
        let target = target.or_else(|| anchored(self.root, &fragment, &mut self.nodes))?;
        self.references.push((reference, path.to_vec()));
        self.visit(target, path, depth + 1)?;
        self.references.pop();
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

/// Finds the schema that has an anchor, and counts the nodes on the way.
fn anchored<'a>(schema: &'a Value, name: &str, nodes: &mut usize) -> Option<&'a Value> {
    *nodes += 1;
    if schema["$anchor"] == name || schema["$dynamicAnchor"] == name {
        return Some(schema);
    }
    let fields = schema.as_object().into_iter().flat_map(Map::values);
    let mut parts = fields.chain(schema.as_array().into_iter().flatten());
    parts.find_map(|part| anchored(part, name, nodes))
}
