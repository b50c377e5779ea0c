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
        ("Amount (EUR)", "9000", None),
        ("amount_eur", "9000", None),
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
                json!(["undated", "doubtful-amount"])
            );
        }
        assert!(
            take_verdicts(&place)[1].ends_with(expected.unwrap_or("out-of-scope")),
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
            "amount=sum",
            json!({"tool": "refund", "sum": 5, "cart": large}),
            "refused",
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
fn a_similar_name_above_the_limit_is_not_granted_beside_ordinary_rows() {
    let place = place();
    let (granted, denied) = (Some("granted"), Some("out-of-scope"));
    for (options, arguments, expected) in [
        ("", json!({"refund_amount": 9000}), None),
        ("", json!({"fee_amount": 1, "totalAmount": "$9000"}), None),
        ("--drop arguments", json!({"refund_amount": 9000}), None),
        ("--lenient", json!({"refund_amount": 9000}), denied),
        (
            "--context-field amount=arguments.refund_amount",
            json!({"refund_amount": 9000}),
            denied,
        ),
        (
            "--drop arguments.refund_amount",
            json!({"refund_amount": 9000}),
            granted,
        ),
        (
            "--drop arguments.order.amount",
            json!({"order": {"amount": 9000}}),
            None,
        ),
        ("", json!({"refund_amount": 5}), granted),
        ("", json!({"amount_reason": "see ticket 9000"}), granted),
    ] {
        let row = |arguments| json!({"tool": "refund", "arguments": arguments});
        let log = format!("{}\n{}\n", row(&json!({"amount": 5})), row(&arguments));
        let log = place.file("log", log);
        place.run(&format!("record action --subject booker {options} {log}"));
        let verdicts = take_verdicts(&place);
        let last = verdicts.last().and_then(|it| it.rsplit(' ').next());
        assert_eq!(last, expected, "{options} {arguments}");
    }
}

#[test]
fn arguments_that_are_cut_off_are_refused_however_they_were_printed() {
    let place = place();
    for (arguments, expected) in [
        (json!("({'memo': 'a long te"), "refused"),
        (json!("Pay(memo='a long te"), "refused"),
        (json!("Pay(count=3, me"), "refused"),
        (json!("memo='it\\'s a long te"), "refused"),
        (json!("```json\n{\"memo\": \"a long te"), "refused"),
        (json!(["{\"memo\": \"a long te"]), "refused"),
        (json!("{\"a\": 1}{\"b\": 2}"), "refused"),
        (json!("redacted-by-litellm"), "refused"),
        (json!("__REDACTED__"), "refused"),
        (json!("Redacted files from March"), RUN[1]),
        (json!("Pay(memo='it\\'s (all')"), RUN[1]),
        (json!("({'memo': \"it's all\"},)"), RUN[1]),
        (json!("[urgent] it's for Anna :("), RUN[1]),
        (json!("grep -e x='a"), RUN[1]),
    ] {
        for name in ["arguments", "inputs", "arguments_json"] {
            let row = json!({"tool": "refill", name: arguments});
            assert_eq!(
                judge(&place, "action --subject booker", &row),
                expected,
                "{row}"
            );
        }
    }
}

#[test]
fn an_amount_in_a_line_of_text_is_not_granted_above_the_limit() {
    let place = place();
    for (line, is_granted) in [
        ("level=info amount=9000 took=3", false),
        ("amount=9,000", false),
        ("amount=Decimal('9000.00')", false),
        ("amount=Decimal('12.50')", true),
        (r#"200 "{\x22amount\x22:9000}""#, false),
        ("total_amount: EUR 9000", false),
        ("\x1b[36mamount\x1b[0m=\x1b[35m9000\x1b[0m", false),
        (r#"WARNING:app:{"amount": 9000}"#, false),
        (r#"{"amount":5,"message":"paid amount=9000"}"#, false),
        (
            r#"{"log":"amount=9000\n","stream":"stdout","time":"2020-05-04T08:00:30Z"}"#,
            false,
        ),
        ("amount=12.50, took=9000", true),
        (r#"{"amount":5,"message":"paid amount=5"}"#, true),
    ] {
        let record = "record action --subject booker --context tool=refill";
        place
            .run_with(record, format!("{line}\n").as_bytes())
            .exits(0);
        assert_eq!(
            take_verdicts(&place) == ["agent:booker granted"],
            is_granted,
            "{line}"
        );
    }
}

#[test]
fn an_import_without_any_amount_warns_that_the_limit_was_not_applied() {
    let place = place();
    for (cells, is_warned_of) in [(["", ""], true), (["", "5"], false)] {
        let rows = cells.map(|cell| format!("refund,9000,{cell}\n")).concat();
        let log = place.file("log.csv", format!("tool,sum,amount\n{rows}"));
        let ran = place.ok(&format!("record action --subject booker --again {log}"));
        assert_eq!(
            ran.stderr.contains("none was found"),
            is_warned_of,
            "{ran:?}"
        );
    }
}
