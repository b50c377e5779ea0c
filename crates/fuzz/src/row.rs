//! A field path, a time and a row, on one line each.

use std::collections::BTreeMap;

use althing::Timestamp;
use althing::records::{LogOptions, RecordKind};
use serde_json::{Value, json};

/// Paths into arrays and strings, with times of several families.
pub fn seeds() -> Vec<Vec<u8>> {
    let row = r#"{"user":{"id":7},"a":[{"b":1},{"b":"{\"c\":[2]}"}],"z":0}"#;
    let starts = [
        "a[1].b.c\n2026-03-04T11:15:30.25+01:00",
        "a.*.b\n[04/Mar/2026:05:15:30 -0500]",
        "user.id\nWed Mar 4 3:15:30 PM CET 2026",
        "z\n20260304101530250",
        "a\n1.77261933e9",
        "a.0\n46085,4274",
    ];
    starts.map(|start| format!("{start}\n{row}").into()).into()
}

/// Filtering keeps JSON valid, and a time agrees with the strict parser wherever both read it.
pub fn run(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let [path, time, row, ..] = text.split('\n').collect::<Vec<_>>()[..] else {
        return false;
    };
    let options = || LogOptions::new(RecordKind::Prediction, None);
    let read = |options: LogOptions, row: &str| {
        BTreeMap::from_iter(options.preview(row.as_bytes(), Timestamp::MAX))
    };
    for options in [
        options().hash_input(path),
        options().keep_field(path),
        options().drop_field(path),
    ] {
        let output = read(options, row)["output"].clone().unwrap_or_default();
        assert!(row.parse::<Value>().is_err() || output.parse::<Value>().is_ok());
    }
    let dated = json!({"timestamp": time}).to_string();
    read(options().time_format(path), &dated);
    let found = read(options(), &dated)["time"].clone();
    if let (Some(found), Ok(strict)) = (&found, Timestamp::parse_rfc3339(time)) {
        assert_eq!(*found, strict.to_string());
    }
    found.is_some()
}
