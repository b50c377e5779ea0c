//! A limited amount is judged, or its file is refused.

use serde_json::json;

use super::calls::{RUN, judge, place, take_verdicts};
use super::*;

#[test]
fn an_amount_is_read_with_certainty_or_refused_and_never_granted_above_the_limit() {
    let place = place();
    for (column, cell, expected) in [
        ("amount", "\"1,250.75\"", Some("granted")),
        ("amount", "\"9.250,75\"", Some("out-of-scope")),
        ("amount", "\"1,000,000\"", Some("out-of-scope")),
        ("amount", "\"9,000\"", None),
        ("amount", "$9000.50", None),
        ("amount", "9 000", None),
        ("arguments", "{'amount': 9000}", None),
    ] {
        let log = format!("request,tool,{column}\n1,refill,\n2,refill,{cell}\n");
        let record = format!(
            "record action --subject booker {}",
            place.file("log.csv", log)
        );
        assert_eq!(
            place.run(&record).code,
            i32::from(expected.is_none()),
            "{column} {cell}"
        );
        if expected.is_none() {
            assert_eq!(found(&place, "").len(), 0);
            place.ok(&format!("{record} --lenient"));
            assert_eq!(
                found(&place, "")[1]["marks"],
                json!(["undated", "doubtful-amount", "unjudged"])
            );
        }
        assert!(
            take_verdicts(&place)[1].ends_with(expected.unwrap_or("unjudged")),
            "{column} {cell}"
        );
    }
}

#[test]
fn a_named_amount_hides_no_other() {
    let place = place();
    let (small, large) = (json!({"amount": 5}), json!({"amount": 9000}));
    let (named, both) = (
        "amount=order.amount",
        "amount=order.amount --context-field amount=cart.amount",
    );
    for (field, row, expected) in [
        (
            named,
            json!({"tool": "refund", "order": small, "amount": 9000}),
            RUN[3],
        ),
        (
            named,
            json!({"tool": "refund", "order": {"amount": null}, "arguments": large}),
            RUN[3],
        ),
        (
            "max_amount=order.amount",
            json!({"tool": "refund", "order": small, "amount": 9000}),
            RUN[3],
        ),
        (
            both,
            json!({"tool": "refund", "order": large, "cart": small}),
            RUN[3],
        ),
        (named, json!({"tool": "refill", "order": small}), RUN[1]),
    ] {
        let options = format!("action --subject booker --context-field {field}");
        assert_eq!(judge(&place, &options, &row), expected, "{field} {row}");
    }
}

#[test]
fn a_second_call_of_a_request_with_another_amount_is_no_repeat() {
    let place = place();
    let time = place.now();
    let row = |amount: &str| format!("{time},r1,refund,{amount}\n");
    for (name, amounts, expected) in [
        ("a", &["5"][..], 1),
        ("b", &["9000"], 1),
        ("c", &["9000.0", "7", "5"], 1),
    ] {
        let rows: String = amounts.iter().map(|amount| row(amount)).collect();
        let log = place.file(name, format!("time,request,tool,amount\n{rows}"));
        let report = place.json(&format!("record action --subject booker {log}"));
        assert_eq!(report["recorded"], expected, "{name}");
    }
}

#[test]
fn a_call_with_another_context_is_no_repeat() {
    let place = Place::founded();
    place.pass("authorize-model small --scope environment=test");
    let time = place.now();
    for environment in ["test", "prod"] {
        let row =
            json!({"at": time, "request": "r1", "model": "small", "environment": environment});
        place.ok(&format!(
            "record prediction {}",
            place.file(environment, row.to_string())
        ));
    }
    assert_eq!(take_verdicts(&place), [RUN[0], "model:small out-of-scope"]);
}

#[test]
fn a_missing_or_unreadable_amount_is_no_repeat_of_another() {
    let place = place();
    let time = place.now();
    for (request, files, expected) in [
        ("a", [&[""][..], &["9000"]], 2),
        ("b", [&["9000"], &[""]], 2),
        ("c", [&["5"], &["$9000"]], 2),
        ("d", [&[""], &["9000", ""]], 2),
        ("e", [&["$9000"], &["", "$9000"]], 2),
    ] {
        for (number, amounts) in files.into_iter().enumerate() {
            let row = |amount| format!("{time},{request},refund,{amount}\n");
            let rows: String = amounts.iter().map(row).collect();
            let name = format!("{request}{number}.csv");
            let log = place.file(&name, format!("time,request,tool,amount\n{rows}"));
            place.ok(&format!("record action --subject booker --lenient {log}"));
        }
        let records = found(&place, &format!("--request {request}"));
        assert_eq!(records.len(), expected, "{request}");
        assert_ne!(records[0]["context"], records[1]["context"], "{request}");
    }
}

#[test]
fn a_limit_that_came_later_does_not_repeat_a_call() {
    let place = Place::founded();
    place.pass("authorize-agent booker");
    let time = place.now();
    let row = |request| json!({"at": time, "request": request, "agent": "booker", "amount": 9000, "model_version": "v".repeat(300)});
    place.ok(&format!(
        "record action {}",
        place.file("a", row(1).to_string())
    ));
    place.wait_days(1);
    place.pass("authorize-agent booker --scope max_amount=100");
    let both = place.file("b", format!("{}\n{}\n", row(2), row(1)));
    assert_eq!(place.json(&format!("record action {both}"))["recorded"], 1);
}

#[test]
fn a_call_satisfies_a_limit_only_if_its_amount_is_known_or_known_to_be_absent() {
    let place = place();
    for (mut row, options, expected) in [
        (json!({"Amount (EUR)": 9000}), "", "unjudged"),
        (json!({"Betrag": 9000}), "", "unjudged"),
        (json!({}), "", "unjudged"),
        (
            json!({"arguments": {"order": {"sum": "9000"}}}),
            "",
            "unjudged",
        ),
        (json!({"arguments": "REDACTED"}), "", "unjudged"),
        (
            json!({"arguments": {}, "Amount (EUR)": 9000}),
            "",
            "unjudged",
        ),
        (json!({"arguments": {"drug": "aspirin"}}), "", "granted"),
        (json!({"amount": null, "order": 9000}), "", "granted"),
        (
            json!({"Betrag": null}),
            "--context-field amount=Betrag",
            "granted",
        ),
        (
            json!({"Betrag": 9000}),
            "--context-field amount=Betrag",
            "out-of-scope",
        ),
        (json!({"at": "2020-01-01T00:00:00Z"}), "", "no-grant"),
    ] {
        row["tool"] = "refund".into();
        let record = format!(
            "record action --subject booker {options} {}",
            place.file("log", row.to_string())
        );
        assert_eq!(
            place.run(&record).code,
            i32::from(expected == "unjudged"),
            "{row}"
        );
        place.ok(&format!("{record} --lenient"));
        assert_eq!(
            take_verdicts(&place),
            [format!("agent:booker refund {expected}")],
            "{row}"
        );
    }

    place.pass("authorize-agent booker --scope tool=lookup");
    let log = place.file("log", r#"{"tool":"lookup","order":9000}"#);
    place.ok(&format!("record action --subject booker {log}"));
    assert_eq!(take_verdicts(&place), ["agent:booker lookup granted"]);
}

#[test]
fn a_file_without_any_mapped_amount_is_refused_unless_the_amount_is_optional() {
    let place = Place::founded();
    place.pass("authorize-model lender --scope max_amount=5000");
    place.pass("authorize-model free");
    for (log, entry, expected) in [
        ("model,loan_eur\nlender,9000", "", None),
        ("model,loan,loan_eur\nlender,,9000", "", None),
        ("model,loan_eur\nfree,1\nlender,9000", "", None),
        ("model,loan_eur\nlender,9000", "optional = 'tokens'", None),
        (
            "model,note\nlender,x",
            "optional = ['amount']",
            Some("granted"),
        ),
        (
            "model,note\nlender,x",
            "optional = 'max_amount'",
            Some("granted"),
        ),
        ("model,note\nfree,x", "", Some("granted")),
        ("model,loan\nlender,\nlender,9000", "", Some("out-of-scope")),
        ("model,loan\nlender,9000\nlender,", "", Some("granted")),
    ] {
        let mapping = "version = 1\nmodel = 'model'\ncontext = { amount = 'loan' }";
        place.file("m.toml", format!("{mapping}\n{entry}"));
        place.file("log.csv", log);
        let record = "record prediction log.csv --mapping m.toml";

        let Some(expected) = expected else {
            assert_eq!(place.run(record).code, 1, "{log} {entry}");
            assert_eq!(found(&place, "").len(), 0);
            let report = place.json(&format!("{record} --lenient"));
            assert_eq!(report["warnings"][0]["code"], "record.missing-field");
            take_verdicts(&place);
            continue;
        };
        let report = place.json(record);
        assert!(
            !report.to_string().contains("record.missing-field"),
            "{report}"
        );
        let last = take_verdicts(&place).pop().unwrap();
        assert!(last.ends_with(expected), "{log} {entry}: {last}");
    }
}

#[test]
fn a_call_is_unjudged_once_its_log_has_renamed_the_amount() {
    let place = Place::founded();
    place.pass("authorize-model lender --scope max_amount=5000");
    place.file(
        "m.toml",
        "version = 1\ndefault_model = 'lender'\ncontext = { amount = 'loan' }",
    );
    let rows = [
        json!({"loan": 5}),
        json!({"loan": null}),
        json!({"loan_eur": 9000}),
    ];
    place.file("log", rows.map(|row| format!("{row}\n")).concat());

    place.ok("record prediction log --mapping m.toml");
    let expected =
        ["granted", "granted", "unjudged"].map(|verdict| format!("model:lender {verdict}"));
    assert_eq!(take_verdicts(&place), expected);
}
