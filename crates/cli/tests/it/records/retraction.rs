//! A mistaken import stays on the chain, and stops raising alarms.

use std::sync::atomic::{AtomicU32, Ordering};

use althing::Ledger;
use althing::ledger::LedgerOptions;
use althing::records::{LogOptions, RecordKind, RecordLog, RecordQuery, RecordsError};
use althing::storage::LockTimeout;
use althing::testing::TestGroup;
use althing_logs::{Importer, read_mapping};
use serde_json::json;

use super::calls::place;
use super::*;

#[test]
fn a_retracted_import_stays_in_reports_and_spares_other_records() {
    let place = place();
    let mistaken = "record prediction --subject large";
    // Enough records for the counts to be saved before the retraction.
    let log = place.file(
        "log",
        format!("{}\n", json!({"at": place.now()})).repeat(5_001),
    );
    let first = place.json(&format!("{mistaken} {log}"))["first_record"].clone();
    place
        .run_with("record prediction", b"{\"model\":\"shadow\"}")
        .exits(0);
    let last = place.run_with(&format!("{mistaken} --json"), b"{}").json()["last_record"].clone();
    assert_eq!(place.json("status")["unauthorized"][0]["uses"], 5_002);

    let told = place.run(&format!("records retract {first}-9999 --reason typo"));
    assert!(told.exits(2).stderr.contains("no record 9999"));
    place
        .run(&format!("records retract {first}-{last} --reason ' '"))
        .exits(2);
    let retract = format!("records retract {first}-{last} --reason 'the <wrong> subject'");
    assert_eq!(place.json(&retract)["count"], 5_002);
    assert!(
        place
            .run(&retract)
            .exits(2)
            .stderr
            .contains("already retracted")
    );
    for _ in ["recounted", "saved"] {
        let unauthorized = &place.json("status")["unauthorized"];
        assert_eq!(unauthorized.as_array().unwrap().len(), 1);
        assert_eq!(unauthorized[0]["name"], "shadow");
    }
    let verified = place.json("records verify");
    assert_eq!(
        ["denied", "retracted"].map(|name| &verified[name]),
        [1, 5_002]
    );
    assert_eq!(found(&place, "--subject large").len(), 5_002);
    assert_eq!(
        found(&place, "--subject large")[0]["retracted"],
        "the <wrong> subject"
    );
    assert!(found(&place, "--model shadow")[0]["retracted"].is_null());
    let report = place.ok("report --since 2020-01-01 --out -").stdout;
    assert!(
        report.contains("the &lt;wrong&gt; subject") && report.contains("in retracted imports")
    );
    assert!(report.contains("Not allowed: 1."));
}

#[test]
fn a_follow_up_can_not_pass_for_a_retraction_and_a_block_can_not_be_retracted() {
    let place = place();
    place
        .run_with("record prediction --subject large", b"{}")
        .exits(0);
    let mapping = &found(&place, "")[0]["mapping"];
    let forged = json!({"event": "retracted", "first": 1, "last": 1, "mapping": mapping, "count": 1, "at": place.now(), "detail": "no"});
    place
        .run_with(
            "record follow-up",
            json!({"output": forged}).to_string().as_bytes(),
        )
        .exits(0);
    assert_eq!(place.json("status")["unauthorized"][0]["uses"], 1);
    place.ok("block small");
    let told = place.run("records retract 3 --reason no").exits(2);
    assert!(told.stderr.contains("not imported"), "{told:?}");
}

fn numbered(rows: std::ops::Range<u32>) -> String {
    rows.map(|row| {
        format!("{{\"at\":\"2020-05-01 12:00\",\"request\":{row},\"model\":\"large\"}}\n")
    })
    .collect()
}

#[test]
fn only_the_retracted_part_of_a_growing_log_is_recorded_again() {
    for again in ["", "--again"] {
        let place = place();
        let import = |rows, options: &str| {
            let log = place.file("log", numbered(0..rows));
            place.run(&format!("record prediction {log} --json {options}"))
        };
        import(4, "").exits(0);
        assert_eq!(
            import(8, "").json()["previous_records"],
            json!({"start": 1, "end": 4})
        );
        place.ok("records retract 5-6 --reason 'a part'");
        let told = place.ok("record prediction log");
        assert!(told.stderr.contains("records retract 5-8"), "{told:?}");
        assert!(format!("{:?}", import(8, "--again").exits(1)).contains("record.retracted"));
        place.ok("records retract 5-8 --reason 'the rest'");
        // In another zone, no row has the time of its first record.
        let report = import(9, &format!("--timezone Europe/Berlin {again}")).json();
        assert_eq!([&report["recorded"], &report["already_recorded"]], [5, 4]);
        assert_eq!(import(9, "").json()["recorded"], 0);
        assert_eq!(place.json("records verify")["denied"], 9);
    }
}

#[test]
fn a_retracted_record_excuses_no_call_of_another_file() {
    let place = place();
    let import = |name: &str, rows| {
        place.ok(&format!(
            "record prediction {}",
            place.file(name, numbered(rows))
        ))
    };
    import("a", 0..4);
    import("b", 1..4);
    place.ok("records retract 1-4 --reason no");
    assert!(import("b", 1..4).stderr.contains("--again"));
    import("c", 2..4);
    assert_eq!(place.json("records verify")["denied"], 2);
}

/// Runs one random history of imports, interruptions and retractions. Returns the number of interruptions.
fn run_history(seed: u64) -> usize {
    const WAIT: LockTimeout = LockTimeout::For(Duration::from_secs(60));
    let mut state = seed;
    let mut random = |bound: u64| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % bound
    };
    let dir = tempfile::tempdir().unwrap();
    let writer = TestGroup::default().writer_in(dir.path());
    let ledger = Ledger::with_writer(writer, LedgerOptions::default()).unwrap();
    let (log, path) = (RecordLog::at(dir.path()), dir.path().join("log"));
    // Returns the rows and numbers of the records that count.
    let counted = || {
        let (retractions, mut found) = (log.retractions().unwrap(), Vec::new());
        let search = RecordQuery::default().search::<RecordsError>(dir.path(), |record| {
            if record.kind.is_judged() && !retractions.iter().any(|it| it.covers(record)) {
                let row: Value = serde_json::from_str(&record.output()).unwrap();
                found.push((row["output"].as_u64().unwrap(), record.line.seq));
            }
            Ok(())
        });
        search.map(|()| found).unwrap()
    };
    // Returns whether it finished within some reads of the file.
    let import = |edition: u64, again: bool, reads: u32| {
        let text =
            format!("# {edition}\nversion = 1\ndefault_model = 'm'\nskip = {{ output = 3 }}");
        let options = LogOptions::new(RecordKind::Prediction, None);
        let options = options.mapping(read_mapping(&text).unwrap());
        let importer = Importer::new(&ledger, options).unwrap().again(again);
        let (stop, left) = (importer.stop_flag(), AtomicU32::new(reads));
        let importer = importer.on_progress(move |line| {
            if line.starts_with("recording") && left.fetch_sub(1, Ordering::Relaxed) == 1 {
                stop.store(true, Ordering::Relaxed);
            }
        });
        match importer.import(std::slice::from_ref(&path)) {
            Err(error) if error.code() == "record.interrupted" => false,
            result => result.is_ok() || panic!("{result:?}"),
        }
    };
    let (mut rows, mut imports, mut interruptions) = (0, Vec::new(), 0);
    let mut is_again_due = true;
    for _ in 0..6 {
        rows = (rows + random(3)).max(5);
        // An import can be interrupted after each 256 KiB.
        let pad = " ".repeat(130_000);
        let row = |number| format!("{{\"output\":{number}}}{pad}\n");
        fs::write(&path, String::from_iter((0..rows).map(row))).unwrap();
        if !imports.is_empty() && random(2) == 0 {
            let records = imports.remove(random(imports.len() as u64) as usize);
            let retraction = log.plan_retraction(records, "no", WAIT, ledger.now());
            log.retract(&retraction.unwrap(), WAIT).unwrap();
            is_again_due = true;
        }
        let again = is_again_due && random(2) == 0;
        let before = counted().len();
        let is_finished = import(random(2), again, 1 + random(4) as u32);
        let written = counted().split_off(before);
        if let (Some((_, first)), Some((_, last))) = (written.first(), written.last()) {
            imports.push(*first..=*last);
        }
        interruptions += usize::from(!is_finished);
        is_again_due = again && !is_finished && !written.is_empty();
    }
    assert!(import(0, false, u32::MAX));
    let mut recorded = Vec::from_iter(counted().into_iter().map(|(row, _)| row));
    recorded.sort_unstable();
    assert_eq!(
        recorded,
        Vec::from_iter((0..rows).filter(|row| *row != 3)),
        "seed {seed}"
    );
    interruptions
}

#[test]
fn each_row_counts_once_after_any_retractions_and_interruptions() {
    assert!((0..6).map(run_history).sum::<usize>() > 6);
}

#[test]
fn pruning_makes_neither_a_retraction_nor_a_day_look_harmless() {
    let place = place();
    let day = place.now()[..10].to_owned();
    let log = place.file("log", format!("{}\n", json!({"at": place.now()})));
    let first =
        place.json(&format!("record prediction --subject large {log}"))["first_record"].clone();
    place.wait_days(40);
    place.ok(&format!("records retract {first} --reason typo"));
    place.ok("records anchor --as ada");
    place.ok("records prune --before 2020-06-01 --no-input");

    let findings = place.json("records verify")["findings"].clone();
    let mut findings = findings.as_array().unwrap().iter();
    let retracted = findings.find(|it| it["kind"] == "retracted").unwrap();
    assert_eq!(retracted["pruned"], 1);

    let report = |until: &str| {
        place
            .ok(&format!("report --since {day} {until} --out -"))
            .stdout
    };
    assert!(report(&format!("--until {day}")).contains("Use is unknown"));
    let whole = report("");
    assert!(whole.contains("because their records were pruned") && !whole.contains("No findings"));
}
