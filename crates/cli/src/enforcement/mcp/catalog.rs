//! The arguments that the server's tools declare. The server may give any of them a default.

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};

use super::unions::{Union, Variant};

/// Bounds the walk of one schema, whose references can multiply.
const MAX_NODES: usize = 20_000;
const MAX_DEPTH: usize = 64;

const OTHER_FIELDS: [&str; 2] = ["additionalProperties", "unevaluatedProperties"];
const ANNOTATIONS: [&str; 4] = ["title", "description", "examples", "$comment"];

/// The keys that lead to an argument. An array adds no key: a path continues in each of its items.
pub type ArgumentPath = Vec<String>;

/// In a path, every value of an object whose keys the caller chooses.
pub const ANY_KEY: &str = "*";

#[derive(Clone, Default)]
pub struct Declared {
    /// Each argument, with the numbers of the schema nodes that declare it.
    pub paths: BTreeMap<ArgumentPath, Vec<usize>>,
    /// Where a recursive type recurs: a value at the first path has the arguments that are declared below the second.
    pub loops: BTreeSet<(ArgumentPath, ArgumentPath)>,
    /// The top-level arguments that are plain strings, which no server parses as JSON before the tool sees them.
    pub strings: BTreeSet<String>,
    /// The objects that name their fields, so that the server ignores any others. All other objects are free-form.
    pub closed: BTreeSet<ArgumentPath>,
    /// The arguments that can be a free-form object, which a string or a list of numbers can't.
    pub open: BTreeSet<ArgumentPath>,
    pub arrays: BTreeSet<ArgumentPath>,
    /// The arguments whose type is a number, or a list of numbers.
    pub numbers: BTreeSet<ArgumentPath>,
    pub unions: BTreeMap<ArgumentPath, Vec<Union>>,
}

impl Declared {
    /// The schema of a flat object, such as a form, with these numbers.
    pub fn of_numbers(names: &[String]) -> Self {
        let mut declared = Self::default();
        for name in names {
            declared.paths.insert(below(&[], name), Vec::new());
            declared.numbers.insert(below(&[], name));
        }
        declared
    }
}

pub fn below(parent: &[String], key: &str) -> ArgumentPath {
    [parent, &[key.to_owned()]].concat()
}

/// The tools in one page of a listing. Those whose schema is too large, or refers to another document, are left out.
pub fn tools(listing: &Value) -> BTreeMap<String, Declared> {
    let tools = listing["tools"].as_array().into_iter().flatten();
    let read = |tool: &Value| {
        let root = &tool["inputSchema"];
        let mut walk = Walk {
            root,
            enclosing: Vec::new(),
            objects: Vec::new(),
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
    /// The schemas that enclose the current one, each with the length of its path. Used to detect recursive types.
    enclosing: Vec<(usize, &'a Value)>,
    /// The schemas of objects that have been visited, each with the length of its path.
    objects: Vec<(usize, &'a Value)>,
    nodes: usize,
    declared: Declared,
}

impl<'a> Walk<'a> {
    fn visit(&mut self, schema: &'a Value, path: &[String], depth: usize) -> Option<()> {
        self.nodes += 1;
        if self.nodes > MAX_NODES || depth > MAX_DEPTH {
            return None;
        }

        self.enclosing.push((path.len(), schema));
        let known = self.declared.paths.len();
        self.visit_fields(schema, path, depth)?;
        if schema.get("items").is_some() {
            self.declared.arrays.insert(path.to_vec());
        }
        if is_number_type(&schema["type"]) {
            self.declared.numbers.insert(path.to_vec());
        }

        for keyword in [
            "items",
            "prefixItems",
            "additionalItems",
            "unevaluatedItems",
            "contains",
            "allOf",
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

        for keyword in ["anyOf", "oneOf"] {
            if let Some(branches) = schema[keyword].as_array() {
                self.visit_union(branches, path, depth)?;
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
        self.enclosing.pop();
        Some(())
    }

    fn visit_fields(&mut self, schema: &'a Value, path: &[String], depth: usize) -> Option<()> {
        let visited = self.nodes;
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
        let entries = patterns
            .flat_map(Map::values)
            .filter(|entry| entry.is_object());
        for entry in entries.chain(other_fields(schema)) {
            let path = self.declare(path, ANY_KEY);
            self.visit(entry, &path, depth + 1)?;
        }

        if is_closed(schema) {
            self.declared.closed.insert(path.to_vec());
        } else if may_hold_objects(schema) {
            self.declared.open.insert(path.to_vec());
        }
        if is_closed(schema) || self.nodes > visited {
            self.objects.push((path.len(), schema));
        }
        Some(())
    }

    fn visit_union(&mut self, branches: &'a [Value], path: &[String], depth: usize) -> Option<()> {
        let mut variants = Vec::new();
        for branch in branches {
            let first_node = self.nodes + 1;
            let first_object = self.objects.len();
            self.visit(branch, path, depth + 1)?;

            for (length, schema) in &self.objects[first_object..] {
                if *length == path.len() {
                    let nodes = first_node..self.nodes + 1;
                    variants.push(Variant::new(schema, nodes, is_closed(schema)));
                }
            }
        }

        if variants.len() > 1 {
            let unions = self.declared.unions.entry(path.to_vec()).or_default();
            unions.push(Union(variants));
        }
        Some(())
    }

    fn follow(&mut self, reference: &str, path: &[String], depth: usize) -> Option<()> {
        let fragment = percent_decode_str(reference.strip_prefix('#')?).decode_utf8_lossy();
        let target = self.root.pointer(&fragment);
        let target = target.or_else(|| anchored(self.root, &fragment, &mut self.nodes))?;

        let mut enclosing = self.enclosing.iter();
        let Some((start, _)) = enclosing.find(|(_, outer)| is_same_type(outer, target)) else {
            return self.visit(target, path, depth + 1);
        };
        self.declared
            .loops
            .insert((path.to_vec(), path[..*start].to_vec()));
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
        let path = below(parent, key);
        let declared_by = self.declared.paths.entry(path.clone()).or_default();
        declared_by.push(self.nodes);
        path
    }
}

pub fn is_number_type(name: &Value) -> bool {
    match name {
        Value::Array(names) => names.iter().any(is_number_type),
        _ => name == "number" || name == "integer",
    }
}

/// A generator may write a recursive type out where it is first used, with its own description, and only then refer to it.
fn is_same_type(one: &Value, other: &Value) -> bool {
    let is_incidental = |key: &str| {
        ANNOTATIONS.contains(&key) || ["default", "$schema", "$defs", "definitions"].contains(&key)
    };
    let schemas = [one, other].into_iter().filter_map(Value::as_object);
    let mut keywords = schemas.flat_map(Map::keys);
    std::ptr::eq(one, other) || keywords.all(|key| is_incidental(key) || one[key] == other[key])
}

/// Returns whether a schema accepts every value, as `true` and `{}` do.
fn accepts_anything(schema: &Value) -> bool {
    match schema {
        Value::Object(keywords) => keywords
            .keys()
            .all(|key| ANNOTATIONS.contains(&key.as_str())),
        _ => *schema == true,
    }
}

/// Returns whether a value, or an item of it, can be an object. A schema that leaves this to its parts says no, because
/// each part is asked too.
fn may_hold_objects(schema: &Value) -> bool {
    let has_any = |keywords: &[&str]| keywords.iter().any(|keyword| schema.get(keyword).is_some());
    let has_items = has_any(&["items", "prefixItems"]);
    let fits = |name: &Value| name == "object" || (name == "array" && !has_items);
    match &schema["type"] {
        Value::Array(names) => names.iter().any(fits),
        Value::Null => {
            let has_parts = has_any(&[
                "$ref",
                "$dynamicRef",
                "$recursiveRef",
                "allOf",
                "anyOf",
                "oneOf",
            ]);
            *schema != false && !has_items && !has_parts && !has_any(&["const", "enum"])
        }
        name => fits(name),
    }
}

/// The schemas of the fields that an object does not name, if they say anything.
fn other_fields(schema: &Value) -> impl Iterator<Item = &Value> {
    let others = OTHER_FIELDS.into_iter().map(|keyword| &schema[keyword]);
    others.filter(|other| other.is_object() && !accepts_anything(other))
}

/// Returns whether a server ignores the fields that an object's schema does not name. Tolerating them beside named
/// fields is no sign that it reads them.
fn is_closed(schema: &Value) -> bool {
    if other_fields(schema).next().is_some() {
        return false;
    }
    let others = OTHER_FIELDS.map(|keyword| &schema[keyword]);
    match schema["properties"].as_object() {
        Some(named) if !named.is_empty() => true,
        _ if schema.get("patternProperties").is_some() => false,
        Some(_) => !others.into_iter().any(accepts_anything),
        None => others.contains(&&Value::Bool(false)),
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
