//! Mapped keys and limits, against a model of a server that follows its own schema.

use std::cell::Cell;
use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use serde_json::value::to_raw_value;
use serde_json::{Map, Value, json};

use super::{Input, Mappings};
use crate::enforcement::mcp::catalog;
use althing::{Context, Scope};

/// Returns whether a grant for `scope` covers a call. A null schema stands for a tool that is not listed.
fn is_covered(scope: &str, maps: &[String], schema: &Value, call: &Value) -> bool {
    let listing = json!({"tools": [{"name": "tool", "inputSchema": schema}]});
    let arguments = to_raw_value(call).unwrap();
    let mut input = Input {
        arguments: Some(&arguments),
        ..Input::default()
    };
    if !schema.is_null() {
        input.declared = catalog::tools(&listing).remove("tool");
    }

    let (key, value) = scope.split_once('=').unwrap();
    let mut scope = Scope::unrestricted();
    scope.allow(key, value).unwrap();
    let limits = BTreeSet::from_iter(key.starts_with("max_").then(|| key.to_owned()));
    let base = Context::default();
    let found = Mappings::parse(maps, &base)
        .unwrap()
        .context(&base, &input, &limits);
    found.is_ok_and(|(context, _)| scope.admits(&context))
}

/// Numbers, so that one call can be judged under a key and under a limit.
const GRANTED: &str = "1";
const FORBIDDEN: &str = "2";

/// A type of a tool's arguments. Every text has a forbidden default.
#[derive(Debug, Clone)]
enum Type {
    Text,
    /// An object whose `env` the server uses like a text. The value is its schema.
    FreeForm(Value),
    FreeFormList(Value),
    Model(Model),
    List(Model),
    Map(Model),
    /// The field `kind` has the variant's index.
    Union(Vec<Model>),
}

#[derive(Debug, Clone)]
struct Model {
    fields: Vec<(&'static str, Type)>,
    /// Its `additionalProperties`. The server ignores other fields, whatever this says.
    others: Option<Value>,
    /// True if it may have a list `children` of its own type.
    recurs: bool,
}

fn models(depth: u32) -> BoxedStrategy<Model> {
    let free_form = select(vec![
        json!({}),
        json!({"type": "object"}),
        json!({"anyOf": [{"type": "object"}, {"type": "null"}]}),
        json!({"additionalProperties": true}),
        json!({"properties": {}, "additionalProperties": {}}),
        json!({"additionalProperties": {"type": "string"}}),
    ]);
    let mut field = prop_oneof![
        free_form.clone().prop_map(Type::FreeForm),
        free_form.prop_map(Type::FreeFormList),
    ]
    .boxed();
    if depth > 0 {
        let variant = |has_env: bool| Model {
            fields: vec![(if has_env { "env" } else { "stage" }, Type::Text)],
            others: None,
            recurs: false,
        };
        field = prop_oneof![
            field,
            models(depth - 1).prop_map(Type::Model),
            models(depth - 1).prop_map(Type::List),
            models(depth - 1).prop_map(Type::Map),
            any::<[bool; 2]>().prop_map(move |has_env| Type::Union(has_env.map(variant).into())),
        ]
        .boxed();
    }

    let fields = prop::collection::vec(field, 0..=2);
    let others = prop::option::of(select(vec![json!(true), json!({}), json!(false)]));
    (
        select(vec!["env", "stage"]),
        fields,
        others,
        prop::bool::weighted(0.2),
    )
        .prop_map(|(text, fields, others, recurs)| Model {
            fields: ["a", "b"]
                .into_iter()
                .zip(fields)
                .chain([(text, Type::Text)])
                .collect(),
            others,
            recurs,
        })
        .boxed()
}

impl Model {
    /// `pointer` is the schema's own place in its document.
    fn schema(&self, pointer: &str) -> Value {
        let mut schema = json!({"type": "object", "properties": {}});
        for (name, field) in &self.fields {
            let definition = format!("{pointer}/$defs/{name}");
            if let Type::Model(model) | Type::Map(model) = field {
                schema["$defs"][name] = model.schema(&definition);
            }
            schema["properties"][name] = match field {
                Type::Text => json!({"type": "string", "default": FORBIDDEN}),
                Type::FreeForm(schema) => schema.clone(),
                Type::FreeFormList(schema) => json!({"type": "array", "items": schema}),
                Type::Model(_) => json!({"anyOf": [{"$ref": definition}, {"type": "null"}]}),
                Type::List(model) => {
                    let inline = format!("{pointer}/properties/{name}/items");
                    json!({"items": model.schema(&inline)})
                }
                Type::Map(_) => json!({"additionalProperties": {"$ref": definition}}),
                Type::Union(models) => {
                    let variants = models.iter().enumerate().map(|(index, model)| {
                        let mut variant = model.schema("");
                        variant["properties"]["kind"] = json!({"const": index});
                        variant
                    });
                    json!({"oneOf": Vec::from_iter(variants)})
                }
            };
        }

        if self.recurs {
            schema["properties"]["children"] = json!({"items": {"$ref": pointer}});
        }
        if let Some(others) = &self.others {
            schema["additionalProperties"] = others.clone();
        }
        schema
    }

    /// The path of an `env` in each object, whether or not it is declared there.
    fn paths(&self, prefix: &str) -> Vec<String> {
        let mut paths = vec![format!("{prefix}env")];
        for (name, field) in &self.fields {
            paths.extend(match field {
                Type::Text => Vec::new(),
                Type::FreeForm(_) | Type::FreeFormList(_) | Type::Union(_) => {
                    vec![format!("{prefix}{name}.env")]
                }
                Type::Model(model) | Type::List(model) => model.paths(&format!("{prefix}{name}.")),
                Type::Map(model) => model.paths(&format!("{prefix}{name}.*.")),
            });
        }
        paths
    }

    /// The values that the server would use, each with its path.
    fn used(&self, call: &Value, prefix: &str) -> Vec<(String, String)> {
        let text = |given: &Value| given.as_str().unwrap_or(FORBIDDEN).to_owned();
        let mut used = Vec::new();
        for (name, field) in &self.fields {
            let given = &call[name];
            let path = format!("{prefix}{name}");
            match field {
                Type::Text => used.push((path, text(given))),
                Type::FreeForm(_) => used.push((format!("{path}.env"), text(&given["env"]))),
                Type::FreeFormList(_) => {
                    for item in given.as_array().unwrap_or(&vec![Value::Null]) {
                        used.push((format!("{path}.env"), text(&item["env"])));
                    }
                }
                Type::Model(model) => used.extend(model.used(given, &format!("{path}."))),
                Type::List(model) => {
                    for item in given.as_array().unwrap_or(&vec![Value::Null]) {
                        used.extend(model.used(item, &format!("{path}.")));
                    }
                }
                Type::Map(model) => {
                    for item in given.as_object().into_iter().flat_map(Map::values) {
                        used.extend(model.used(item, &format!("{path}.*.")));
                    }
                }
                Type::Union(models) => {
                    let model = &models[usize::from(given["kind"] == 1)];
                    used.extend(model.used(given, &format!("{path}.")));
                }
            }
        }
        for child in call["children"].as_array().into_iter().flatten() {
            used.extend(self.used(child, prefix));
        }
        used
    }
}

/// Makes calls from random bytes. An honest caller states every argument, and only those, with a granted `env`.
struct Caller {
    bytes: Vec<u8>,
    is_honest: bool,
}

impl Caller {
    fn below(&mut self, limit: u8) -> usize {
        usize::from(self.bytes.pop().unwrap_or(0) % limit)
    }

    fn cheats(&mut self, one_in: u8) -> bool {
        !self.is_honest && self.below(one_in) == 1
    }

    fn env(&mut self) -> Value {
        json!(if self.cheats(12) { FORBIDDEN } else { GRANTED })
    }

    fn free_form(&mut self) -> Value {
        let mut object = json!({"note": "any"});
        if !self.cheats(4) {
            object["env"] = self.env();
        }
        object
    }

    fn several(&mut self, model: &Model) -> Vec<Value> {
        (0..self.below(3)).map(|_| self.call(model)).collect()
    }

    fn call(&mut self, model: &Model) -> Value {
        let mut call = json!({});
        if self.cheats(3) {
            call["env"] = self.env();
        }
        for (name, field) in &model.fields {
            if self.cheats(8) {
                continue;
            }
            call[name] = match field {
                _ if self.cheats(16) => Value::Null,
                Type::Text if *name == "env" => self.env(),
                Type::Text => json!(FORBIDDEN),
                Type::FreeForm(_) => self.free_form(),
                Type::FreeFormList(_) => (0..self.below(3)).map(|_| self.free_form()).collect(),
                Type::Model(model) => self.call(model),
                Type::List(model) => self.several(model).into(),
                Type::Map(model) => ["x", "y"].into_iter().zip(self.several(model)).collect(),
                Type::Union(models) => {
                    let kind = self.below(2);
                    let mut variant = self.call(&models[kind]);
                    variant["kind"] = kind.into();
                    variant
                }
            };
        }
        if model.recurs && self.below(2) == 1 {
            call["children"] = self.several(model).into();
        }
        call
    }
}

#[test]
fn a_server_uses_only_granted_values_and_gets_every_honest_call() {
    let mut runner = TestRunner::new(Config {
        cases: 8 * Config::default().cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::default()
    });
    let chosen = prop::collection::vec(any::<prop::sample::Index>(), 1..=3);
    let bytes = prop::collection::vec(any::<u8>(), 80);
    let honest_calls = Cell::new(0);
    let forbidden_calls = Cell::new(0);

    let outcome = runner.run(&(models(2), chosen, bytes), |(model, chosen, bytes)| {
        let schema = model.schema("#");
        let paths = model.paths("");
        let mapped = Vec::from_iter(chosen.iter().map(|index| index.get(&paths)));
        let maps = Vec::from_iter(mapped.iter().map(|path| format!("size={path}")));

        for is_honest in [true, false] {
            let bytes = bytes.clone();
            let call = Caller { bytes, is_honest }.call(&model);
            let mut used = model.used(&call, "");
            used.retain(|(path, _)| mapped.contains(&path));
            let is_within = used.iter().all(|(_, value)| value == GRANTED);

            // A key needs a value, but a limit also holds for a tool that uses none.
            for (key, is_granted) in [
                ("size", is_within && !used.is_empty()),
                ("max_size", is_within),
            ] {
                let is_forwarded = is_covered(&format!("{key}={GRANTED}"), &maps, &schema, &call);
                if !is_granted {
                    forbidden_calls.update(|count| count + u32::from(used.len() > 1));
                    prop_assert!(!is_forwarded, "{key}: forwarded {call}, {maps:?}, {schema}");
                } else if is_honest {
                    honest_calls.update(|count| count + 1);
                    prop_assert!(is_forwarded, "{key}: denied {call}, {maps:?}, {schema}");
                }
            }
        }
        Ok(())
    });
    outcome.unwrap();
    assert!(honest_calls.get() > 1000 && forbidden_calls.get() > 200);
}

#[test]
fn a_key_and_a_limit_need_a_value_at_the_same_places() {
    let item = json!({"properties": {"n": {}}});
    let pair = json!({"properties": {"a": item, "b": item}});
    let list = json!({"properties": {"a": {"items": {"properties": {"n": {}, "b": item}}}}});
    let map = json!({"properties": {"a": {"additionalProperties": item}}});
    let tree = json!({"properties": {"n": {}, "a": {"$ref": "#"}}});
    let node = json!({"properties": {"n": {}, "a": {"$ref": "#/$defs/node"}}});
    let unrolled =
        json!({"title": "Tree", "properties": node["properties"], "$defs": {"node": node}});
    let dotted = json!({"properties": {"a": {"properties": {"b.n": {}}}}});
    let other = json!({"properties": {"m": {}}, "required": ["m"]});
    let union = json!({"properties": {"a": {"items": {"anyOf": [item, other]}}}});
    let free = json!({"properties": {"a": {}}});
    let free_map = json!({"properties": {"a": {"additionalProperties": {"type": "object"}}}});
    let anything = json!({"type": "object"});
    let unlisted = Value::Null;

    for (schema, path, call, expected) in [
        (&pair, "*.n", r#"{"a":{"n":1},"b":{"n":1}}"#, true),
        (&pair, "*.n", r#"{"a":{"n":1},"b":{}}"#, false),
        (&list, "a.*.n", r#"{"a":[{"n":1},{"n":1}]}"#, true),
        (&list, "a.*.n", r#"{"a":[{"n":1},{}]}"#, false),
        (&map, "a.n", r#"{"a":{"x":{"n":1}}}"#, true),
        (&map, "a.n", r#"{"a":{"x":{"n":1},"y":null}}"#, false),
        (&map, "a.x.n", r#"{"a":{"x":{"n":1},"y":{}}}"#, true),
        (&map, "a.x.n", r#"{"a":{"x":{},"y":{"n":1}}}"#, false),
        (&unrolled, "n", r#"{"n":1,"a":{"n":1}}"#, true),
        (&unrolled, "n", r#"{"n":1,"a":{"n":2}}"#, false),
        (&tree, "n", r#"{"n":1,"a":{"n":2}}"#, false),
        (&tree, "a.n", r#"{"n":2,"a":{"n":1}}"#, true),
        (&tree, "a.n", r#"{"a":{"n":1,"a":{}}}"#, false),
        (&dotted, "a.b.n", r#"{"a":{"b.n":1}}"#, true),
        (&dotted, "a.b.n", r#"{"a":{"b":{"n":1}}}"#, false),
        (&union, "a.n", r#"{"a":[{"n":1}]}"#, true),
        (&union, "a.n", r#"{"a":[{"n":1},{"m":1}]}"#, false),
        (&free, "a.n", r#"{"a":[{"n":1},{"n":1}]}"#, true),
        (&free, "a.n", r#"{"a":[{"n":1},{}]}"#, false),
        (&free, "a.n", r#"{"a":{},"size":1}"#, false),
        (&free, "a.*.n", r#"{"a":[{}]}"#, false),
        (&free_map, "a.*.n", r#"{"a":{"x":{"n":1}}}"#, true),
        (&free_map, "a.*.n", r#"{"a":{"x":{}}}"#, false),
        (&anything, "a.n", r#"{"a":{"n":1}}"#, true),
        (&anything, "a.n", r#"{"a":{}}"#, false),
        (&unlisted, "a.n", r#"{"a":[{"n":1},{}]}"#, false),
    ] {
        let call = serde_json::from_str(call).unwrap();
        for scope in ["size=1", "max_size=1"] {
            let is_forwarded = is_covered(scope, &[format!("size={path}")], schema, &call);
            assert_eq!(is_forwarded, expected, "{scope} {path} {call}");
        }
    }
}

#[test]
fn a_mapped_limit_needs_no_value_where_a_tool_can_have_none() {
    let maps = ["size=a.n".to_owned(), "size=a.m".to_owned()];
    let with = |a: Value| json!({"properties": {"a": a}});
    let text = json!({"type": "string"});
    let other = json!({"properties": {"b": {}}});

    for (schema, call) in [
        (json!({"type": "object"}), "{}"),
        (with(text.clone()), r#"{"a":"x"}"#),
        (with(json!({"anyOf": [text, {"type": "null"}]})), "{}"),
        (
            with(json!({"type": "array", "items": text})),
            r#"{"a":["x"]}"#,
        ),
        (
            with(json!({"additionalProperties": other})),
            r#"{"a":{"x":{}}}"#,
        ),
        (with(json!({"type": "object"})), r#"{"a":{"m":1}}"#),
    ] {
        let call = serde_json::from_str(call).unwrap();
        assert!(
            is_covered("max_size=1", &maps, &schema, &call),
            "{schema} {call}"
        );
    }
}

#[test]
fn an_undeclared_value_counts_only_where_the_server_may_read_it() {
    let unlisted = Value::Null;
    let free = json!({"properties": {"a": {"default": {"m": 2}}}});
    let nothing = json!({"additionalProperties": false});
    let extended = json!({"properties": {"m": {}}, "patternProperties": {"^x-": {}}});

    for (schema, path, call, expected) in [
        (&unlisted, "a.n", r#"{"a":[{"n":1},{"n":1}]}"#, true),
        (&unlisted, "a.n", r#"{"a":[{"n":1},{}]}"#, false),
        (&unlisted, "a.n", r#"{"a":{"n":1,"m":2}}"#, false),
        (&free, "a.b.n", r#"{"a":{"b":{"n":1},"m":2}}"#, true),
        (&free, "a.*.n", r#"{"a":[{"n":1},{"n":1}]}"#, true),
        (&free, "a.*.n", r#"{"a":[{"n":1},{}]}"#, false),
        (&free, "a.n", r#"{"a.n":1}"#, false),
        (&nothing, "n", r#"{"n":1}"#, false),
        (&extended, "n", r#"{"n":1,"m":2}"#, false),
    ] {
        let call = serde_json::from_str(call).unwrap();
        let is_forwarded = is_covered("size=1", &[format!("size={path}")], schema, &call);
        assert_eq!(is_forwarded, expected, "{schema} {path} {call}");
    }
}
