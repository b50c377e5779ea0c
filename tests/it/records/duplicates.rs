//! A call that arrives again changes no record, and calls that may be distinct are never merged.

use althing::records::{LogOptions, RecordLog};
use proptest::test_runner::RngSeed;

use super::*;

fn options() -> LogOptions {
    form().hash_input("prompt").skip_duplicates()
}

fn send(records: &Records, options: LogOptions, row: &Value) -> u64 {
    records
        .append_with(options, row.to_string())
        .unwrap()
        .counts()
        .recorded
}

/// Calls share their times and ids, so that only the whole identity tells them apart.
fn call(number: usize) -> Value {
    let user = number % 3;
    match number % 2 {
        0 => {
            json!({"at": "2025-03-04T10:00:00Z", "request": number / 12, "user": user, "output": number})
        }
        _ => {
            json!({"at": format!("2025-03-04T10:00:00.00000{}Z", 1 + number / 12), "user": user, "output": number})
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn retrying_and_rebatching_change_no_record(
        batches in prop::collection::vec((prop::collection::btree_set(0..30_usize, 5..20), any::<bool>()), 7..12),
        is_erasable: bool,
    ) {
        let machine = Machine::new();
        let other = Records::open(&machine.ledger).unwrap();
        let (answer, answers) = std::sync::mpsc::channel();
        // Nothing waits for an answer, so a retry often shares a write with its first attempt.
        for (numbers, is_other) in &batches {
            let lines: String = numbers.iter().map(|number| format!("{}\n", call(*number))).collect();
            let records = if *is_other { &other } else { &machine.records };
            let answer = answer.clone();
            records.append_with_then(options().erasable(is_erasable), lines, None, move |report| answer.send(report).unwrap());
        }
        drop(answer);
        prop_assert!(answers.iter().map(|report| report.unwrap().repeated()).sum::<u64>() > 0);

        let mut recorded: Vec<usize> = Vec::new();
        let searched = RecordLog::at(machine.path()).search::<RecordsError>(&RecordQuery::default(), None, |record| {
            recorded.push(record.output().parse().unwrap());
            Ok(())
        });
        searched.unwrap();
        recorded.sort_unstable();
        let sent: BTreeSet<_> = batches.into_iter().flat_map(|(numbers, _)| numbers).collect();
        prop_assert_eq!(recorded, Vec::from_iter(sent));
    }
}

#[test]
fn calls_that_may_be_distinct_are_never_merged() {
    let machine = Machine::new();
    for (time, request, expected) in [
        (None, Some("r1"), 1),
        (Some("2025-03-04"), None, 1),
        (Some("2025-03-04T10:00:00.123Z"), None, 1),
        (Some("2025-03-04T10:00:00.000000Z"), None, 1),
        (Some("2025-03-04T10:00:00.123456Z"), None, 0),
        (Some("2025-03-04T10:00:00Z"), Some("r1"), 0),
    ] {
        let row = json!({"at": time, "request": request, "model": "a", "user": "a", "prompt": "a", "output": "a"});
        assert_eq!(send(&machine.records, options(), &row), 1);
        assert_eq!(send(&machine.records, options(), &row), expected, "{row}");

        for field in ["model", "user", "prompt", "output", "model_version"] {
            let mut other = row.clone();
            other[field] = "b".into();
            assert_eq!(send(&machine.records, options(), &other), 1, "{other}");
        }
    }
}

#[test]
fn a_call_in_another_context_is_another_call() {
    let machine = Machine::new();
    for (environment, expected) in [("test", 1), ("prod", 1), ("test", 0)] {
        let mut context = althing::Context::default();
        context.set("environment", environment).unwrap();
        let form = form().context(context);
        assert_eq!(
            send(&machine.records, form.skip_duplicates(), &call(0)),
            expected
        );
    }
}

#[test]
fn a_call_whose_write_failed_is_recorded_when_it_is_retried() {
    let machine = Machine::new();
    assert_eq!(send(&machine.records, options(), &call(0)), 1);

    // A position is saved before its records, so the write fails without its directory.
    let lock = machine
        .records
        .positions()
        .unwrap()
        .lock("log")
        .unwrap()
        .unwrap();
    fs::remove_dir_all(machine.path().join("records/positions")).unwrap();
    let (answer, answers) = std::sync::mpsc::channel();
    machine.records.append_with_then(
        options(),
        call(1).to_string(),
        Some((&lock, String::new())),
        move |report| answer.send(report).unwrap(),
    );
    assert!(answers.recv().unwrap().is_err());

    assert_eq!(send(&machine.records, options(), &call(1)), 1);
    assert_eq!(send(&machine.records, options(), &call(0)), 0);
}
