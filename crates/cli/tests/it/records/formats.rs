//! The same two predictions, saved in every supported way.

use serde_json::json;

use super::*;

pub const RECORD: &str = "record prediction --subject did:example:triage";
const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/records/samples");

const ONE: &str = r#"{"timestamp":"2026-03-04T10:15:30Z","model":"triage","request_id":"r1","user":"Mira Holt","risk":0.93}"#;
const TWO: &str = r#"{"timestamp":"2026-03-04T10:16:30Z","model":"triage","request_id":"r2","user":"Jörg Weiß","risk":0.93}"#;
const EXCEL: &str = "Triage, March;;;;\r\n;;;;\r\nTimestamp;MODEL;Request ID;userId;risk\r\n\
    04.03.2026 10:15:30;triage;r1; Mira Holt ;0,93\r\n;;;;\r\n04.03.2026 10:16:30;triage;r2;\"Jörg Weiß\";0,93";

pub fn sample(name: &str) -> Vec<u8> {
    fs::read(format!("{SAMPLES}/{name}")).unwrap()
}

/// Records a log by name and from standard input. `lacks` lists the fields that it does not have.
fn assert_read(place: &Place, log: &[u8], output: &str, lacks: &[&str]) {
    let shown = String::from_utf8_lossy(log);
    println!("{shown}");
    place.ok(&format!("{RECORD} {}", place.file("log", log)));
    place.run_with(&format!("{RECORD} --again"), log).exits(0);
    let (records, dir) = (found(place, ""), place.path("althing-ledger"));
    assert_eq!(records.len(), 4);
    for (record, (minute, request, person)) in records
        .iter()
        .zip([(15, "r1", "Mira Holt"), (16, "r2", "Jörg Weiß")].repeat(2))
    {
        assert_eq!(
            record["happened_at"],
            format!("2026-03-04T10:{minute}:30.000000Z")
        );
        assert_eq!(record["request"], request);
        assert!(lacks.contains(&"model") || record["model"].as_str().unwrap().ends_with("triage"));
        assert!(
            lacks.contains(&"person")
                || record["person"]
                    == json!(althing::records::pseudonym(&dir, person).unwrap().unwrap())
        );
        assert!(
            record["output"].as_str().unwrap().contains(output),
            "{record}"
        );
        for secret in ["chest pain", "Mira", "TWlyYS", "althing.time"] {
            assert!(!record.to_string().contains(secret), "{record}");
        }
    }
    fs::remove_dir_all(dir.join("records")).unwrap();
}

#[test]
fn files_from_real_producers_are_read_without_their_prompts() {
    let place = Place::founded();
    for name in [
        "-columns.json",
        "-records.json",
        "-split.json",
        "-index.json",
        "-table.json",
        ".csv",
        ".csv.gz",
    ] {
        assert_read(
            &place,
            &sample(&format!("pandas{name}")),
            "\"risk\":0.93",
            &[],
        );
    }
    for name in [
        "otlp.jsonl",
        "otel-console.json",
        "litellm.jsonl",
        "mlflow.jsonl",
        "bedrock.jsonl",
    ] {
        assert_read(&place, &sample(name), "urgent", &[]);
    }
    assert_read(&place, &sample("openai-batch.jsonl"), "urgent", &["person"]);
    assert_read(
        &place,
        &sample("sagemaker.jsonl"),
        "0.93",
        &["person", "model"],
    );
}

#[test]
fn resaved_and_wrapped_logs_are_read_alike() {
    let (place, time) = (Place::founded(), "2026-03-05T00:00:00.5Z");
    let docker = |log: &str| {
        format!(
            "{}\n",
            json!({"log": log, "stream": "stdout", "time": time})
        )
    };
    let cri =
        |tag: &str, piece: &[u8]| [format!("{time} {tag} ").as_bytes(), piece, b"\n"].concat();
    let (start, end) = TWO.as_bytes().split_at(TWO.find('ö').unwrap() + 1);
    let pretty = |text: &str| format!("{:#}\n", text.parse::<Value>().unwrap());
    let logs: [Vec<u8>; 9] = [
        format!("\u{feff}{ONE}\r\n{TWO}\r\n")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect(),
        format!("\u{feff}{EXCEL}")
            .replace(';', "\t")
            .encode_utf16()
            .flat_map(u16::to_be_bytes)
            .collect(),
        format!("\u{feff}sep=;\n{EXCEL}").into(),
        format!("{ONE}\r{TWO}\r").into(),
        pretty(&format!("[{ONE},{TWO}]")).into(),
        (pretty(ONE) + &pretty(TWO)).into(),
        format!("{{\"next\":null,\"data\":[{ONE},{TWO}]}}").into(),
        [
            docker(&ONE[..50]),
            docker(&format!("{}\n", &ONE[50..])),
            docker(&format!("{TWO}\n")),
        ]
        .concat()
        .into(),
        [
            cri("stdout P", start),
            cri("stderr F", ONE.as_bytes()),
            cri("stdout F", end),
        ]
        .concat(),
    ];
    for log in logs {
        assert_read(&place, &log, "{\"risk\":0.93}", &[]);
    }
}

#[test]
fn a_frame_among_comments_or_fences_is_refused_with_the_line() {
    let place = Place::founded();
    let frame = String::from_utf8(sample("pandas-split.json")).unwrap();
    let frame = frame.trim();
    let indented = format!("{:#}", frame.parse::<Value>().unwrap());
    let rows = vec![r#"["other","Mira"]"#; 30_000].join(",");
    let large = format!(r#"{{"columns":["model","user"],"data":[{rows}]}}"#);
    for (log, line) in [
        (format!("# exported\n{frame}\n"), 1),
        (format!("\n// exported\n{indented}"), 2),
        (format!("```json\n{frame}\n```\n"), 1),
        (format!("```json\n{indented}\n```\n"), 1),
        (
            format!("Here it is:\n\n```\n{frame}\n```\nAnything else?"),
            1,
        ),
        (format!("Calls in March\n{indented}\n"), 1),
        (format!("{frame}\n\n# exported\n"), 3),
        (format!("# exported\n{large}\n"), 1),
        (format!("```json\n[\n{ONE},\n{TWO}\n]\n```\n"), 1),
    ] {
        place.file("log", &log);
        for input in ["log", "log --lenient", "-"] {
            let ran = place.run_with(&format!("{RECORD} {input} --json"), log.as_bytes());
            let shown = format!("{:?}", ran.exits(1));
            assert!(shown.contains("record.json"), "{shown}");
            assert!(
                shown.contains(&format!("line {line} is not part")),
                "{shown}"
            );
        }
    }
    assert_eq!(found(&place, "").len(), 0);
}

#[test]
fn a_file_that_would_be_misread_is_refused_before_anything_is_written() {
    let place = Place::founded();
    place.file("good", ONE.replace("\"risk\"", "\"body\""));
    let cases: [(Vec<u8>, &str, &str); 15] = [
        (format!("// exported\n{ONE}").into(), "", "row 1: unlike"),
        (
            br#"{"ts":"03/04/2026","created_at":"2020-01-01"}"#.into(),
            "",
            "ambiguous",
        ),
        (sample("duckdb.parquet"), "", "duckdb -c"),
        (sample("pandas.csv.gz")[..90].into(), "", "gzip"),
        (
            format!("{ONE}\n{}", &TWO[..40]).into(),
            "",
            "row 2: this is not valid JSON",
        ),
        (format!("[{ONE},{TWO}").into(), "", "cut off"),
        (
            format!("[{}", "{\"a\":".repeat(200)).into(),
            "",
            "128 levels",
        ),
        (
            format!("{}1{}", "{\"a\":".repeat(200), "}".repeat(200)).into(),
            "",
            "128 levels",
        ),
        (EXCEL.replace('.', "/").into(), "", "--time-format"),
        (EXCEL.replace("Weiß\"", "Weiß").into(), "", "never closed"),
        (format!("{EXCEL};more").into(), "", "more cells"),
        (
            ONE.replace("timestamp", "scored_on").into(),
            "",
            "--time \"scored_on\"",
        ),
        (ONE.into(), "--input body", "no field \"body\""),
        (
            ONE.replace("risk", "model_version").into(),
            "--context version=2",
            "conflicts",
        ),
        (
            b"{\"ts\":\"2026-10-25 02:30:00\"}".into(),
            "--timezone Europe/Berlin",
            "daylight saving",
        ),
    ];
    for (log, options, cause) in cases {
        let refused = place
            .run(&format!(
                "{RECORD} good {} {options}",
                place.file("bad", log)
            ))
            .exits(1);
        assert!(refused.stderr.contains(cause), "{refused:?}");
    }
    place
        .run_with(RECORD, EXCEL.replace('.', "/").as_bytes())
        .exits(1);
    assert_eq!(found(&place, "").len(), 0);
}

#[test]
fn a_time_under_a_short_name_is_not_overlooked() {
    let place = Place::founded();
    for (name, value) in [("day", json!("2026-03-04")), ("t", json!(1_772_619_330))] {
        let log = place.file("log", json!({name: value, "user": 1}).to_string());
        let refused = place.run(&format!("{RECORD} {log}")).exits(1);
        assert!(
            refused.stderr.contains(&format!("--time \"{name}\"")),
            "{refused:?}"
        );
    }
}

#[test]
fn an_unreadable_time_does_not_yield_to_a_lesser_field() {
    let place = Place::founded();
    for row in [
        r#"{"timestamp":"4 Brumaire 2026 10:15","created_at":"2026-01-01T00:00:00Z"}"#,
        r#"{"created_at":"2026-01-01T00:00:00Z","timestamp":"4 Brumaire 2026 10:15"}"#,
    ] {
        let log = place.file("log", row);
        let refused = place.run(&format!("{RECORD} {log}")).exits(1);
        assert!(refused.stderr.contains("Brumaire"), "{refused:?}");
    }
}

#[test]
fn live_output_is_marked_and_text_stays_text() {
    let place = Place::founded();
    let log =
        "{\"ts\":\"03/04/2026\",\"answer\":\"20 €\"}\n{\"ts\":\"2026-06-01 13:30:00\",\"who\":1}";
    let told = place
        .run_with(
            &format!("{RECORD} --person who --timezone Europe/Berlin"),
            log.as_bytes(),
        )
        .exits(0);
    for warning in ["ambiguous", "no field \"who\""] {
        assert!(told.stderr.contains(warning), "{told:?}");
    }
    let records = found(&place, "");
    assert_eq!(
        records[0]["marks"],
        json!(["undated", "doubtful-time", "missing-field"])
    );
    assert_eq!(records[1]["happened_at"], "2026-06-01T11:30:00.000000Z");
    assert_eq!(found(&place, "--text €").len(), 1);
    for (options, log) in [
        ("--format lines", EXCEL),
        ("", "Hello, user\nThanks, bye"),
        (
            "",
            "2026-03-04 10:15:30,123 INFO a\n2026-03-04 10:15:31,456 INFO b",
        ),
        ("", "[INFO] ready\n[INFO] done"),
        ("", "[{\"label\":\"a\"},{\"label\":\"b\"}]"),
        ("", "{\"p\":{\"0\":0.1,\"1\":0.9},\"q\":{\"0\":1,\"1\":2}}"),
    ] {
        let report = place
            .run_with(&format!("{RECORD} {options} --json"), log.as_bytes())
            .json();
        assert_eq!(report["recorded"], log.lines().count(), "{log}");
    }
}

#[test]
fn each_row_is_judged_in_its_own_context() {
    let place = Place::founded();
    place.pass(
        "authorize-agent booker --scope tool=refill --scope tool=cancel --scope max_amount=20",
    );
    for (options, row, reason) in [
        ("", r#""amount":5000"#, "out-of-scope"),
        ("", r#""Amount":19.99"#, "granted"),
        ("", r#""amount":"5000 €""#, "unjudged"),
        ("", r#""max_amount":5,"amount":5000"#, "out-of-scope"),
        (
            "--context max_amount=20",
            r#""amount":5000"#,
            "out-of-scope",
        ),
        ("--context max_amount=20", r#""amount":5"#, "granted"),
        (
            "--input arguments",
            r#""arguments":"{\"amount\":21}""#,
            "out-of-scope",
        ),
        (
            "--context-field amount=items[0].sum",
            r#""items":[{"sum":21}]"#,
            "out-of-scope",
        ),
        ("--context tool=cancel", r#""amount":5"#, "unjudged"),
        (
            "",
            r#""amount":1,"arguments":{"amount":21}"#,
            "out-of-scope",
        ),
        (
            "--context-field amount=items[*].sum",
            r#""items":[{"sum":1},{"sum":21},{"sum":2}]"#,
            "out-of-scope",
        ),
        (
            "",
            r#""attributes":{"gen_ai.tool.call.arguments":"{\"amount\":21}"}"#,
            "out-of-scope",
        ),
    ] {
        let log = format!("{{\"tool\":\"refill\",\"amount\":1}}\n{{\"tool\":\"refill\",{row}}}");
        place
            .run_with(
                &format!("record action --subject booker {options}"),
                log.as_bytes(),
            )
            .exits(0);
        assert_eq!(
            found(&place, "").pop().unwrap()["judgement"]["reason"],
            reason,
            "{options} {row}"
        );
    }
}

#[test]
fn an_amount_that_may_have_a_thousands_separator_is_never_granted() {
    let place = Place::founded();
    place.pass("authorize-agent booker --scope max_amount=20");
    let record = format!(
        "record action --subject booker {}",
        place.file(
            "log",
            "request;user;amount\n1;a;5.000\n2;a;19,5\n3;a;0.125\n"
        )
    );
    let refused = place.run(&record).exits(1);
    assert!(
        refused.stderr.contains("thousands separator"),
        "{refused:?}"
    );
    place.ok(&format!("{record} --lenient"));
    let reasons: Vec<_> = found(&place, "")
        .iter()
        .map(|record| record["judgement"]["reason"].clone())
        .collect();
    assert_eq!(reasons, ["unjudged", "granted", "granted"]);
}

#[test]
fn status_shows_an_old_violation_for_a_month_after_it_is_recorded() {
    let place = Place::founded();
    place.pass("authorize-model did:example:triage");
    place.run_with(RECORD, b"{\"at\":\"2015-01-01\"}").exits(0);
    assert_eq!(place.json("status")["unauthorized"][0]["uses"], 1);
    place.wait_days(31);
    assert_eq!(place.json("status")["unauthorized"], json!([]));
}

#[test]
fn exports_guard_formulas_after_any_separator() {
    for (cell, guarded) in [
        ("\t=1+1", "\t'=1+1"),
        (" @SUM(A1)", " '@SUM(A1)"),
        ("a;=1+1", "a;'=1+1"),
        ("a; + 1", "a; '+ 1"),
        ("a =b", "a '=b"),
        ("-1 + b", "'-1 + b"),
        ("-1.5", "-1.5"),
        ("a - b -2", "a - b -2"),
    ] {
        assert_eq!(
            althing_views::text::csv_line([cell]),
            format!("{guarded}\n")
        );
    }
}

#[test]
#[cfg(target_os = "linux")]
fn an_oversized_row_is_refused_within_a_gigabyte_of_memory() {
    let place = Place::founded();
    let rows = [
        ("0,", 3 << 20, "2 million values"),
        ("{\"a\":0},", 2 << 20, "200,000 objects"),
        ("1", 63 << 20, "MiB of memory"),
        ("1", 65 << 20, "64 MiB"),
    ];
    let sample = if crate::support::is_full_sweep() {
        rows.len()
    } else {
        1
    };
    for (item, count, expected) in rows.into_iter().take(sample) {
        let row = format!("{{\"attributes\":[{}0]}}\n", item.repeat(count));
        let unlimited = place.command(&format!("{RECORD} {}", place.file("log", row)));
        let mut limited = std::process::Command::new("sh");
        limited
            .args(["-c", "ulimit -v 1000000 && exec \"$@\"", "sh"])
            .arg(unlimited.get_program())
            .args(unlimited.get_args());
        limited.env_clear().envs(
            unlimited
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        let refused = ran(
            RECORD,
            limited.current_dir(place.path("")).output().unwrap(),
        )
        .exits(1);
        assert!(refused.stderr.contains(expected), "{refused:?}");
    }
}
