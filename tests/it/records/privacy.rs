//! What a record keeps of a row or a prediction by default.

use althing::internal::records::RecordSurvey;
use althing::records::{LogOptions, Mapping};
use althing::{Action, GrantTerms};

use super::*;

/// Each record as `records find` shows it.
fn opened(machine: &Machine) -> Vec<Value> {
    let mut records = Vec::new();
    let log = RecordLog::at(machine.path());
    let searched = log.search::<RecordsError>(&RecordQuery::default(), None, |record| {
        records.push(serde_json::from_str(&record.to_json()).unwrap());
        Ok(())
    });
    searched.unwrap();
    records
}

fn hashed(json: &str) -> String {
    format!("\"sha256:{}\"", Digest::of(json.as_bytes()))
}

/// Stores every field, as the releases up to 0.1.11 did without a mapping.
fn keeping_all() -> LogOptions {
    form().keep_field("*")
}

#[test]
fn without_a_mapping_only_the_output_and_what_the_verdict_needs_stay_text() {
    let mapping = Mapping::parse("version = 1", |_| None).unwrap();
    let follow_up = LogOptions::new(RecordKind::FollowUp, None);
    let row = r#"{"to":"eva@example.org","risk":0.5,"answer":"yes"}"#;
    let container_line = r#"{"althing.time":"2025-03-04T10:00:00Z","output":"key=sk-1"}"#;
    let answered = r#"{"althing_answer":{"as_of_seq":1,"at":"2025-03-04T10:00:00Z","grant":"GRANT","overridden":false},"error":"KeyError","prompt":"Help"}"#;
    let answered = answered.replace("GRANT", &uuid::Uuid::nil().to_string());
    let to = hashed(r#""eva@example.org""#);
    let nested = hashed(r#"[{"n":1,"text":"Help"}]"#);
    let help = hashed(r#""Help""#);

    for (options, row, output) in [
        (
            form(),
            row,
            format!(r#"{{"to":{to},"risk":0.5,"answer":"yes"}}"#),
        ),
        (
            form(),
            r#"{"turns":[{"n":1,"text":"Help"}]}"#,
            format!(r#"{{"turns":{nested}}}"#),
        ),
        (form(), r#"{"request":"Help"}"#, "{}".into()),
        (
            form(),
            r#"{"model":"triage","agent":"triage","input_sha256":"ab"}"#,
            r#"{"agent":"triage","input_sha256":"ab"}"#.into(),
        ),
        (
            form(),
            r#"{"scores": {"urgent": 0.9}}"#,
            r#"{"scores": {"urgent": 0.9}}"#.into(),
        ),
        (
            form(),
            r#"{"response": {"text": "Yes", "headers": "Help"}}"#,
            format!(r#"{{"response":{{"text":"Yes","headers":{help}}}}}"#),
        ),
        (form(), "key=sk-1", hashed("key=sk-1")),
        (form(), container_line, hashed(r#""key=sk-1""#)),
        (
            form(),
            &answered,
            format!(r#"{{"error":"KeyError","prompt":{help}}}"#),
        ),
        (
            form().keep_field("to"),
            row,
            r#"{"to":"eva@example.org"}"#.into(),
        ),
        (keeping_all(), row, row.into()),
        (form().mapping(mapping), row, row.into()),
        (follow_up, row, row.into()),
    ] {
        let machine = Machine::new();
        machine.records.append_with(options, row).unwrap();
        assert_eq!(opened(&machine)[0]["output"], output, "{row}");
    }
}

#[test]
fn a_hashed_field_is_named_in_the_preview_and_found_by_its_hash() {
    let machine = Machine::new();
    let row = r#"{"user":"ana","prompt":"Help","risk":0.5}"#;
    let mut survey = RecordSurvey::default();
    survey.add(row.as_bytes(), &form(), machine.ledger.now());
    let hints = survey.hints();
    assert!(
        matches!(&hints[..], [hint] if hint.starts_with("text is stored only as a hash at prompt;")),
        "{hints:?}"
    );

    machine.record(row).unwrap();
    let mut found = Vec::new();
    let log = RecordLog::at(machine.path());
    let searched = log.search::<RecordsError>(&RecordQuery::default(), None, |record| {
        found.extend([r#""Help""#, "0.5"].map(|it| record.has_input(Digest::of(it.as_bytes()))));
        Ok(())
    });
    searched.unwrap();
    assert_eq!(found, [true, false]);
}

#[test]
fn hashing_what_may_be_the_answer_gets_a_warning() {
    for (row, is_warned_of) in [
        (r#"{"prompt":"Help","diagnosis":"flu"}"#, true),
        (r#"{"user":"ana","diagnosis":"flu"}"#, true),
        (
            r#"{"prompt":"Help","generated_text":"flu","to":"eva"}"#,
            false,
        ),
        (r#"{"user":"ana","prompt":"Help","risk":0.5}"#, false),
    ] {
        let machine = Machine::new();
        let options = form();
        let report = machine.records.append_with(options, row).unwrap();
        let warnings = serde_json::to_string(&Vec::from_iter(report.warnings())).unwrap();
        assert_eq!(
            warnings.contains("record.hashed-output"),
            is_warned_of,
            "{row}"
        );
    }
}

#[test]
fn a_call_matches_the_record_that_kept_its_text() {
    let row = |to: &str| {
        let response = json!({"text": "Yes", "prompt": "Help"});
        json!({"at": "2025-03-04T10:00:00.000001Z", "to": to, "response": response}).to_string()
    };
    let machine = Machine::new();
    machine
        .records
        .append_with(keeping_all(), row("eva"))
        .unwrap();

    let other = Records::open(&machine.ledger).unwrap();
    for (to, recorded) in [("eva", 0), ("ben", 1), ("ben", 0)] {
        let options = form().skip_duplicates();
        let report = other.append_with(options, row(to)).unwrap();
        assert_eq!(report.counts().recorded, recorded, "{to}");
    }
}

#[test]
fn both_writers_erase_a_persons_output_and_unnamed_context() {
    let mut group = TestGroup::default();
    let mut terms = GrantTerms::unlimited(actions::model("triage"));
    terms.scope.allow("environment", "prod").unwrap();
    group.pass(&[0, 1], Action::AuthorizeModel(terms));
    let machine = Machine::of(&group);
    let mut context = Context::default();
    context.set("environment", "prod").unwrap();
    context.set("ward", "oncology").unwrap();

    let prediction = Prediction::new(
        actions::model("triage"),
        "1".parse().unwrap(),
        Digest::ZERO,
        "0.5".into(),
    )
    .with_context(context.clone())
    .with_person(Some("ana".parse().unwrap()));
    let mut log = PredictionLog::of(&machine.ledger).unwrap();
    log.append(&[prediction], &machine.ledger).unwrap();
    let row = r#"{"user":"ana","output":0.5}"#;
    machine
        .records
        .append(form().context(context), row)
        .unwrap();

    let shown = |record: &Value| {
        let context = &record["context"];
        json!([
            record["output"],
            context["ward"],
            context["environment"],
            record["judgement"]["reason"]
        ])
    };
    for record in &opened(&machine) {
        assert_eq!(shown(record), json!(["0.5", "oncology", "prod", "granted"]));
    }
    let log = RecordLog::at(machine.path());
    log.forget("ana", WAIT, machine.ledger.now()).unwrap();
    for record in &opened(&machine)[..2] {
        assert_eq!(shown(record), json!(["", null, "prod", "granted"]));
    }
}
