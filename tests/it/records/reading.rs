//! Times, field options, spellings and record keys.

use std::collections::BTreeMap;

use althing::internal::records::OlderLog;
use althing::records::{LogOptions, RecordLog};
use aws_lc_rs::hmac;

use super::*;

fn read(options: &LogOptions, row: &str) -> BTreeMap<&'static str, String> {
    let fields = options.preview(
        row.as_bytes(),
        Timestamp::parse_rfc3339("2026-12-01").unwrap(),
    );
    fields
        .into_iter()
        .map(|(name, value)| (name, value.unwrap_or_default()))
        .collect()
}

#[test]
fn times_are_read_as_they_are_written_or_not_at_all() {
    let defaults = form();
    let time = |options: &LogOptions, text: &str| {
        read(options, &json!({"timestamp": text}).to_string())["time"].clone()
    };
    let whole = "2026-03-04T11:15:30+01:00|2026-03-04T11:15:30+0100|2026-03-04 10:15:30|2026-03-04 11:15:30+01|\
        2026-03-04 10:15:30 UTC|2026-03-04 11:15:30 +0100 CET m=+0.0001|2026-03-04 13:15:30 +0300 +03|2026/03/04 10:15:30|\
        2026-03-04T11:15:30+01:00[Europe/Berlin]|[04/Mar/2026:05:15:30 -0500]|Wed, 04 Mar 2026 10:15:30 GMT|\
        Wed Mar  4 10:15:30 2026|Wed Mar 4 11:15:30 CET 2026|Wed Mar 04 2026 11:15:30 GMT+0100 (Central European Time)|\
        March 4th, 2026 at 10:15:30 AM|Mar 4, 2026 3:45:30 PM +05:30|04-MAR-26 10.15.30.000000 AM|2026-03-04-10.15.30.000000|\
        04.03.2026 10:15:30|4.3.26 10:15:30|20260304101530|20260304T101530Z|20260304_101530|1772619330|1.77261933e9|\
        /Date(1772619330000+0100)/|46085.42743|46085,4274305556";
    let fractional = "2026-03-04 10:15:30,250|2026-03-04T10:15:30.250000999Z|2026-03-04 11:15:30.2500000 +01:00|\
        20260304101530250|1772619330.25|1772619330250|1772619330250000|1772619330250000999";
    let doubtful = "03/04/2026 10:15|3/4/26|26/03/04 10:15:30|04-03-2026|0001-01-01T00:00:00Z|1970-01-01|2612-01-01|\
        2026-02-30|2026-03-04 10:15:30 CST|Mar 4 10:15:30|10:15:30|1.77262E+12|2026030410|17|-1|yesterday";
    for (spellings, expected) in [
        (whole, "2026-03-04T10:15:30.000000Z"),
        (fractional, "2026-03-04T10:15:30.250000Z"),
        (
            "2026-03-14|20260314|202603140000|14/03/2026|3/14/26 12:00 AM",
            "2026-03-14T00:00:00.000000Z",
        ),
        (doubtful, ""),
    ] {
        let wrong: Vec<_> = spellings
            .split('|')
            .filter(|text| time(&defaults, text) != expected)
            .collect();
        assert_eq!(wrong, [""; 0]);
    }
    for (format, text) in [
        ("day-first", "04/03/2026"),
        ("month-first", "3/4/26"),
        ("%y/%m/%d", "26/03/04"),
    ] {
        assert_eq!(
            time(&defaults.clone().time_format(format), text),
            "2026-03-04T00:00:00.000000Z"
        );
    }
    for row in [
        r#"{"Date":"04.03.2026","Time":"10:15:30"}"#,
        r#"{"time":46085,"ts":{"$date":1772619330000}}"#,
    ] {
        assert_eq!(read(&defaults, row)["time"], "2026-03-04T10:15:30.000000Z");
    }
}

#[test]
fn a_named_date_is_joined_with_its_time_of_day() {
    for (name, row) in [
        ("Date", r#"{"Date":"2026-03-04","Time":"10:15:30"}"#),
        ("Datum", r#"{"Datum":"04.03.2026","Uhrzeit":"10:15:30"}"#),
    ] {
        let form = form().field(althing::records::LogMember::Time, name);
        assert_eq!(read(&form, row)["time"], "2026-03-04T10:15:30.000000Z");
    }
}

#[test]
fn options_beat_default_names_and_reach_into_arrays_and_strings() {
    let row = r#"{"request":"secret","requestId":"r1","user":{"id":7,"mail":"m"},"body":"{\"m\":[{\"c\":1,\"r\":2},{\"c\":3}]}","x":4}"#;
    for (options, input, output) in [
        (
            form().hash_input("request").drop_field("BODY"),
            "secret",
            r#"{"x":4}"#,
        ),
        (
            form()
                .hash_input("request")
                .hash_input("body.m[*].c")
                .keep_field("*"),
            r#"["secret",1,3]"#,
            r#"{"body":"{\"m\":[{\"r\":2},{}]}","x":4}"#,
        ),
        (
            form().drop_field("request").keep_field("body.m.1"),
            "",
            r#"{"body":"{\"m\":[null,{\"c\":3}]}"}"#,
        ),
    ] {
        let fields = read(&options, row);
        assert_eq!(
            ["request", "person", "input", "output"].map(|name| &fields[name]),
            ["r1", "7", input, output]
        );
    }
}

fn count(machine: &Machine, person: Option<&str>, text: Option<&str>) -> usize {
    let (mut count, query) = (
        0,
        RecordQuery {
            text: text.map(Into::into),
            ..RecordQuery::default()
        },
    );
    let searched = RecordLog::at(machine.path()).search::<RecordsError>(&query, person, |_| {
        count += 1;
        Ok(())
    });
    searched.map(|()| count).unwrap()
}

#[test]
fn a_name_matches_in_every_spelling() {
    let machine = Machine::new();
    for (spellings, asked) in [
        ([r#""J\u00f6rg""#, r#""Jo\u0308rg""#], "Jörg"),
        (["4711.0", "\"4711\""], "4711.0"),
        (
            ["\"Mira@Example.org\"", "\"mira@example.org \""],
            "MIRA@example.org",
        ),
    ] {
        for name in spellings {
            machine
                .record(format!("{{\"user\":{name},\"result\":{}}}", json!(name)))
                .unwrap();
        }
        assert_eq!(
            [
                count(&machine, Some(asked), None),
                count(&machine, None, Some(asked))
            ],
            [2, 2],
            "{asked}"
        );
    }
}

#[test]
fn a_key_under_an_earlier_spelling_is_found_and_destroyed_too() {
    let (mut machine, name) = (Machine::new(), "Mira@Example.org");
    machine.record(json!({"user": name}).to_string()).unwrap();
    machine.records = Records::open(&machine.ledger).unwrap();
    // Move the key to where the releases stored it: under the name exactly as it was logged.
    let mut keys = fs::read(machine.keys()).unwrap();
    let tag = hmac::sign(
        &hmac::Key::new(hmac::HMAC_SHA256, &keys[..32]),
        name.as_bytes(),
    );
    let key = keys[1_024..]
        .chunks(64)
        .find(|slot| *slot != [0; 64])
        .unwrap()[32..]
        .to_vec();
    keys[1_024..].fill(0);
    keys[1_024 * (1 + usize::from(tag.as_ref()[7]))..][..64]
        .copy_from_slice(&[tag.as_ref(), &key].concat());
    fs::write(machine.keys(), keys).unwrap();
    machine.record(json!({"user": name}).to_string()).unwrap();
    let log = RecordLog::at(machine.path());
    assert_eq!(
        (
            log.pseudonyms(name).unwrap().len(),
            count(&machine, Some(name), None)
        ),
        (2, 2)
    );
    log.forget(name, WAIT, machine.ledger.now()).unwrap();
    assert_eq!(log.pseudonyms(name).unwrap(), []);
}

#[test]
fn a_record_key_opens_one_record_and_only_with_its_commitment() {
    let machine = Machine::new();
    let log = RecordLog::at(machine.path());
    // The follow-up is submitted before the request is on disk.
    machine
        .records
        .append_then(form(), r#"{"user":1,"request":1,"output":1}"#, drop);
    machine
        .records
        .append(
            LogOptions::new(RecordKind::FollowUp, None),
            r#"{"about":1,"output":1}"#,
        )
        .unwrap();
    let text = fs::read_to_string(
        machine
            .path()
            .join("records/ledger/00000000000000000001.jsonl"),
    )
    .unwrap();
    let records: Vec<_> = text
        .lines()
        .map(|line| StoredRecord::read(line.as_bytes()).unwrap())
        .collect();
    let key = log.open(&records[1]).unwrap().key().unwrap().clone();
    assert_eq!(key.open(&records[1]).unwrap().output(), "1");
    assert!(key.open(&records[0]).is_none());
    let line = text.lines().last().unwrap();
    let altered = line[..line.len() - 81].replace(&records[1].output()[40..60], &"A".repeat(20));
    let altered = format!(
        "{altered},\"entry_hash\":\"{}\"}}",
        Digest::of(altered.as_bytes())
    );
    assert!(
        key.open(&StoredRecord::read(altered.as_bytes()).unwrap())
            .is_none()
    );
}

#[test]
fn an_older_log_may_hash_with_the_default_separators_of_python() {
    for value in [r#"{"a": [1, 2.0], "b": "x, y"}"#, r#"{"2": 1, "10": 1}"#] {
        let fields = format!(r#""metadata": {value}, "prev_hash": "{}"}}"#, Digest::ZERO);
        let line = format!(
            r#"{{"entry_hash": "{}", {fields}"#,
            Digest::of(format!("{{{fields}").as_bytes())
        );
        assert_eq!(
            OlderLog::examine(line.as_bytes()).unwrap().format,
            "hash-chain"
        );
        assert!(OlderLog::examine(line.replace("1,", "3,").as_bytes()).is_err());
    }
}
