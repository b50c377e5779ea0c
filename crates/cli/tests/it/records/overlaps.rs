//! One call is one record, in whichever file, stream or shape it arrives.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::calls::{RUN, place, take_verdicts};
use super::formats::{RECORD, sample};
use super::*;

/// In turn a span, a row with an id, and a row with only a precise time.
fn call(number: u64) -> String {
    let nanos = 1_741_082_400_000_001_000 + number * 1_000;
    let row = match number % 3 {
        0 => {
            json!({"traceId": "ab", "spanId": format!("{number:016x}"), "startTimeUnixNano": nanos, "attributes": {"gen_ai.request.model": "triage"}})
        }
        1 => json!({"at": "2025-03-04", "request": number}),
        _ => json!({"at": nanos, "score": 1}),
    };
    format!("{row}\n")
}

#[test]
fn no_sequence_of_overlapping_files_and_streams_changes_a_record() {
    let place = Place::founded();
    let take_records = || {
        let mut records = Vec::new();
        for mut record in found(&place, "") {
            record["record"].take();
            record["recorded_at"].take();
            records.push(record.to_string());
        }
        fs::remove_dir_all(place.path("althing-ledger/records")).unwrap();
        records.sort();
        records
    };
    let whole = format!(
        "{RECORD} {}",
        place.file("whole", String::from_iter((0..24).map(call)))
    );
    place.ok(&whole);
    let expected = take_records();
    assert_eq!(expected.len(), 24);

    for mut state in 0..6_u64 {
        let mut random = |bound: u64| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % bound
        };
        for _ in 0..5 {
            let start = random(24);
            let log =
                String::from_iter((start..start + 6 + random(12)).map(|number| call(number % 24)));
            match random(3) {
                0 => place.run_with(RECORD, log.as_bytes()).exits(0),
                name => place.ok(&format!("{RECORD} {}", place.file(&name.to_string(), log))),
            };
        }
        place.ok(&whole);
        assert_eq!(take_records(), expected);
    }
}

#[test]
fn equal_rows_without_an_identity_are_recorded_and_pointed_out() {
    let place = Place::founded();
    let import = |name: &str, millis: [u32; 2], options: &str| {
        let rows = millis.map(|millis| format!("{{\"at\":\"2025-03-04T10:00:00.{millis}Z\"}}\n"));
        let report = place.json(&format!(
            "{RECORD} {} {options}",
            place.file(name, rows.concat())
        ));
        json!([report["recorded"], report["possible_duplicates"]])
    };
    assert_eq!(import("a", [101, 102], ""), json!([2, 0]));
    assert_eq!(import("b", [102, 103], ""), json!([2, 1]));
    let piped = place.run_with(
        &format!("{RECORD} --json"),
        &fs::read(place.path("a")).unwrap(),
    );
    assert_eq!(piped.json()["possible_duplicates"], 2);

    place.file("m.toml", "version = 1\ntime = 'at'\nrequest = 'at'");
    assert_eq!(import("c", [201, 202], "--mapping m.toml"), json!([2, 0]));
    assert_eq!(import("d", [202, 203], "--mapping m.toml"), json!([1, 0]));
}

#[test]
fn a_large_batch_with_one_id_and_time_is_recognized_row_by_row() {
    let place = Place::founded();
    for (name, users, expected) in [("a", 0..1_500, 1_500), ("b", 10..1_520, 20)] {
        let rows = String::from_iter(users.map(|user| format!("2025-03-04,batch,{user}\n")));
        let log = place.file(name, format!("time,request,user\n{rows}"));
        assert_eq!(place.json(&format!("{RECORD} {log}"))["recorded"], expected);
    }
}

/// Returns a saved trace as MLflow's exporter sends it, with the user as an attribute of the root.
fn exported(trace: &Value) -> Value {
    let id = |base64: &Value| {
        let bytes = STANDARD
            .decode(base64.as_str().unwrap_or_default())
            .unwrap();
        String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}")))
    };
    let mut spans = Vec::new();
    for span in trace["data"]["spans"].as_array().unwrap() {
        let mut attributes = span["attributes"].as_object().unwrap().clone();
        if span["parent_span_id"].is_null() {
            attributes.insert("user.id".to_owned(), "\"Mira Holt\"".into());
        }
        let pairs = attributes
            .iter()
            .map(|(key, value)| json!({"key": key, "value": {"stringValue": value}}));
        spans.push(json!({
            "traceId": id(&span["trace_id"]), "spanId": id(&span["span_id"]), "parentSpanId": id(&span["parent_span_id"]),
            "name": span["name"], "startTimeUnixNano": span["start_time_unix_nano"], "attributes": Vec::from_iter(pairs),
        }));
    }
    json!({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]})
}

#[test]
fn an_mlflow_trace_gives_the_same_records_saved_and_exported() {
    let place = place();
    let saved = sample("agent-mlflow.jsonl");
    place.file(
        "exported",
        exported(&serde_json::from_slice(&saved).unwrap()).to_string(),
    );
    place.ok(&format!("record prediction {}", place.file("saved", saved)));
    assert_eq!(
        place.json("record prediction exported")["already_recorded"],
        4
    );

    place.ok("record prediction exported --again");
    let mut records = found(&place, "--person 'Mira Holt'");
    for record in &mut records {
        record["record"].take();
        record["recorded_at"].take();
    }
    assert_eq!(records[..4], records[4..]);
    assert_eq!(take_verdicts(&place), RUN.repeat(2));
}
