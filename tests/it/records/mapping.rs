//! A mapping's invariant: every value at a mapped path is judged, and nothing else is.

use althing::records::{LogOptions, Mapping, Preset};

use super::*;

const MAPPING: &str = r#"
version = 1
model = ["model", "response.model"]
agent = "agent"
denied = { status = 403 }

[[calls]]
at = "calls.*"
name = "name"
arguments = "arguments"

[tools]
refund = { amount = "amount" }
lookup = {}
"#;

/// Words that a search for names, calls or amounts would stop at.
const BAIT: [&str; 14] = [
    "large",
    "rogue",
    "urn:model:large",
    "model=large",
    "amount=9000",
    "9000",
    "403",
    "tool_use",
    "function_call",
    "wire",
    "REDACTED",
    "{\"model\":\"large\",\"amount\":9000}",
    "{\"memo\": \"cut o",
    "\"},\n{\"model\":\"large\"}",
];

const NAMES: [&str; 16] = [
    "model",
    "model_name",
    "engine",
    "agent",
    "agent_name",
    "amount",
    "total_amount",
    "tool",
    "name",
    "type",
    "message",
    "tool_calls",
    "arguments",
    "metadata",
    "status",
    "time",
];

fn machine() -> Machine {
    let mut group = TestGroup::default();
    let limited = json!({"kind": "authorize-agent", "subject": "urn:agent:booker", "scope": {"max_amount": 500}});
    for action in [
        actions::authorize("small"),
        actions::authorize("large"),
        actions::revoke("large"),
        serde_json::from_value(limited).unwrap(),
    ] {
        group.pass(&[0, 1], action);
    }
    Machine::of(&group)
}

fn verdicts(machine: &Machine, options: &LogOptions, row: &Value) -> Vec<String> {
    let report = options.dry_run(
        row.to_string().as_bytes(),
        &machine.ledger.authorizer().unwrap(),
    );
    let totals = report
        .totals()
        .map(|(group, calls)| format!("{calls} {}", group.reason));
    totals.collect()
}

fn noise() -> impl Strategy<Value = Value> {
    let text = prop_oneof![
        prop::sample::select(&BAIT[..]).prop_map(str::to_owned),
        ".{0,20}"
    ];
    let leaf =
        prop_oneof![4 => text.prop_map(Value::from), 1 => Just(json!(9000)), 1 => Just(json!(403))];
    leaf.prop_recursive(3, 24, 4, |inner| {
        let object =
            || prop::collection::btree_map(prop::sample::select(&NAMES[..]), inner.clone(), 1..4);
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
            object().prop_map(|fields| json!(fields)),
            object().prop_map(|fields| json!(json!(fields).to_string())),
        ]
    })
}

/// Fields, each with the index of the object that it is added to.
type Additions = Vec<(prop::sample::Index, &'static str, Value)>;

/// Adds fields to some objects of a row, except under the names that are mapped there.
fn with_noise(row: &Value, places: &[(&str, &[&str])], additions: &Additions) -> Value {
    let mut row = row.clone();
    for (place, name, value) in additions {
        let (pointer, mapped) = place.get(places);
        if !mapped.contains(name) {
            row.pointer_mut(pointer).unwrap()[name] = value.clone();
        }
    }
    row
}

#[test]
fn text_outside_the_mapped_paths_never_changes_a_verdict() {
    let (machine, mapping) = (machine(), Mapping::parse(MAPPING, |_| None).unwrap());
    let options = |kind| LogOptions::new(kind, None).mapping(mapping.clone());
    let (models, tools) = (options(RecordKind::Prediction), options(RecordKind::Action));
    let row = |answering: &str, tool: &str, amount: Value| {
        let call = json!({"name": tool, "arguments": {"amount": amount, "invoice": {}}});
        json!({"model": "small", "response": {"model": answering}, "agent": "booker", "calls": [call], "result": {}})
    };
    let cases = [
        (row("small", "refund", json!(5)), "1 granted", "1 granted"),
        (
            row("large", "refund", json!(501)),
            "1 revoked",
            "1 out-of-scope",
        ),
        (
            row("shadow", "refund", json!(null)),
            "1 unjudged",
            "1 unjudged",
        ),
        (
            row("small-0613", "lookup", json!(9000)),
            "1 unjudged",
            "1 granted",
        ),
        (row("small", "wire", json!(5)), "1 granted", "1 unjudged"),
    ];
    let mapped: [(&str, &[&str]); 6] = [
        ("", &["model", "agent", "status"]),
        ("/response", &["model"]),
        ("/result", &[]),
        ("/calls/0", &["name", "arguments"]),
        ("/calls/0/arguments", &["amount"]),
        ("/calls/0/arguments/invoice", &[]),
    ];
    // Random rows seldom have one particular value under one particular name.
    let (granted, ..) = &cases[0];
    for (pointer, own) in mapped {
        for name in NAMES.into_iter().filter(|name| !own.contains(name)) {
            for bait in ["large", "rogue", "model=large", "9000", "403"] {
                let mut row = granted.clone();
                row.pointer_mut(pointer).unwrap()[name] = bait.into();
                assert_eq!(verdicts(&machine, &models, &row), ["1 granted"], "{row}");
                assert_eq!(verdicts(&machine, &tools, &row), ["1 granted"], "{row}");
            }
        }
    }
    let additions = prop::collection::vec(
        (
            any::<prop::sample::Index>(),
            prop::sample::select(&NAMES[..]),
            noise(),
        ),
        0..8,
    );
    proptest!(crate::config(300), |(additions in additions)| {
        for (row, as_model, as_tool) in &cases {
            let row = with_noise(row, &mapped, &additions);
            prop_assert_eq!(verdicts(&machine, &models, &row), [*as_model], "{}", row);
            prop_assert_eq!(verdicts(&machine, &tools, &row), [*as_tool], "{}", row);
        }
    });
}

#[test]
fn a_missing_context_value_is_out_of_scope_for_a_program_and_unjudged_in_a_log() {
    let mut group = TestGroup::default();
    let scoped = json!({"kind": "authorize-model", "subject": "urn:model:small", "scope": {"environment": ["prod"]}});
    group.pass(&[0, 1], serde_json::from_value(scoped).unwrap());
    let machine = Machine::of(&group);
    let row = json!({"model": "small"});
    let reported = LogOptions::new(RecordKind::Prediction, None);
    assert_eq!(verdicts(&machine, &reported, &row), ["1 out-of-scope"]);
    let mapped = reported.mapping(Mapping::parse(MAPPING, |_| None).unwrap());
    assert_eq!(verdicts(&machine, &mapped, &row), ["1 unjudged"]);
}

#[test]
fn every_preset_is_a_valid_mapping_file() {
    for preset in Preset::ALL {
        assert_eq!(
            Mapping::parse(preset.mapping(), |_| None).err(),
            None,
            "{preset}"
        );
    }
}

#[test]
fn counts_without_a_field_for_unjudged_calls_have_them_as_denied() {
    let machine = machine();
    let form = LogOptions::new(RecordKind::Prediction, None);
    let counts = machine
        .records
        .append(form, r#"{"model":"small:v2"}"#)
        .unwrap();
    assert_eq!((counts.recorded, counts.denied), (1, 1));
    // Released readers know only the stored reason.
    assert_eq!(machine.column("judgement")[0]["reason"], "no-grant");
}
