//! Each call is one record, under its own subject.

use serde_json::json;

use super::traces::otlp_span;
use super::*;

/// `small` and `booker` are granted, and `large` is revoked.
pub(super) fn place() -> Place {
    let place = Place::founded();
    place.pass("authorize-model small");
    place.pass("authorize-model large");
    place.pass("revoke-model large");
    place.pass(
        "authorize-agent booker --scope tool=refill --scope tool=refund --scope max_amount=5000",
    );
    place
}

/// Returns each record as `subject tool reason`, and removes the records.
pub(super) fn take_verdicts(place: &Place) -> Vec<String> {
    let verdicts = found(place, "").into_iter().map(|record| {
        let words = [
            &record["subject"],
            &record["tool"],
            &record["judgement"]["reason"],
        ];
        let words = words.into_iter().filter_map(Value::as_str);
        words.collect::<Vec<_>>().join(" ").replace("urn:", "")
    });
    let verdicts = verdicts.collect();
    let _ = fs::remove_dir_all(place.path("althing-ledger/records"));
    verdicts
}

pub(super) const RUN: [&str; 4] = [
    "model:small granted",
    "agent:booker refill granted",
    "model:large revoked",
    "agent:booker refund out-of-scope",
];

#[test]
fn rows_are_split_filtered_and_judged_under_the_subject_that_they_name() {
    let place = place();
    place.pass("authorize-model did:example:legacy");
    let call = |name: &str, amount: u32| json!({"function": {"name": name, "arguments": json!({"amount": amount}).to_string()}});
    let (models, tools) = (&[RUN[0], RUN[2]][..], &[RUN[1], RUN[3]][..]);
    let (predict, act) = ("prediction --subject small", "action --subject booker");
    let expired = json!({"custom_id": "1", "response": null, "error": {"code": "batch_expired"}});
    type Expected<'a> = Result<&'a [&'a str], &'a str>;
    let cases: [(&str, Vec<Value>, Expected<'_>); 15] = [
        (
            predict,
            vec![json!({"model": "other"}), json!({"model": "large"})],
            Ok(models),
        ),
        (
            predict,
            vec![json!({"x": 1}), json!({"request": {"model": "large"}})],
            Ok(models),
        ),
        (
            "prediction",
            vec![json!({"model": "small"}), json!({"model": "openai/large"})],
            Ok(models),
        ),
        (
            "prediction --model steps[*].model",
            vec![json!({"steps": [{"model": "small"}, {"model": "large"}]})],
            Ok(models),
        ),
        (
            predict,
            vec![json!({"model": "Legacy"})],
            Err("may mean did:example:legacy"),
        ),
        ("prediction", vec![json!({"risk": 1})], Err("--subject")),
        (
            act,
            vec![
                json!({"tool_calls": [call("refill", 1), call("refund", 9000)]}),
                json!({"tool_calls": []}),
            ],
            Ok(tools),
        ),
        (
            "action --subject booker --tool calls[*].name",
            vec![
                json!({"calls": [{"name": "refill", "amount": 1}, {"name": "refund", "args": {"amount": 9000}}]}),
            ],
            Ok(tools),
        ),
        (
            act,
            vec![json!({"tool": ["refill", "delete"]})],
            Ok(&[RUN[1], "agent:booker delete out-of-scope"]),
        ),
        (
            "action",
            vec![json!({"model": "small", "agent": "booker", "tool": "refill"})],
            Ok(&[RUN[1]]),
        ),
        (
            "prediction --where event=a --where event=b",
            ["a", "c", "b"]
                .iter()
                .zip(["small", "small", "large"])
                .map(|(event, model)| json!({"event": event, "model": model}))
                .collect(),
            Ok(models),
        ),
        (
            "prediction --where event=a",
            vec![json!({"model": "small"})],
            Err("is a call"),
        ),
        (
            predict,
            vec![
                expired.clone(),
                json!({"custom_id": "2", "response": {"status_code": 200, "body": {"model": "small"}}}),
            ],
            Ok(&[RUN[0]]),
        ),
        (
            predict,
            vec![
                expired,
                json!({"custom_id": "2", "result": {"type": "expired"}}),
            ],
            Err("is a call"),
        ),
        (
            predict,
            vec![json!({"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "GET /"}]}]}]})],
            Err("is a call"),
        ),
    ];
    for (options, rows, expected) in cases {
        let log: String = rows.iter().map(|row| format!("{row}\n")).collect();
        let ran = place.run(&format!("record {options} {}", place.file("log", &log)));
        assert_eq!(ran.code == 0, expected.is_ok(), "{log} {ran:?}");
        assert!(
            ran.stderr.contains(expected.err().unwrap_or_default()),
            "{ran:?}"
        );
        assert_eq!(take_verdicts(&place), expected.unwrap_or_default(), "{log}");
    }
}

#[test]
fn a_dry_run_totals_the_verdicts_of_the_whole_file() {
    let place = place();
    place.file(
        "log",
        "{\"model\":\"small\"}\n".repeat(300) + "{\"model\":\"large\"}\n",
    );
    let shown = place.json_lines("record prediction log --dry-run");
    let total = |subject, reason, calls| json!({"kind": "prediction", "subject": subject, "reason": reason, "calls": calls});
    assert_eq!(
        shown[4]["verdicts"],
        json!([
            total("urn:model:large", "revoked", 1),
            total("urn:model:small", "granted", 300)
        ])
    );
    assert!(
        place
            .ok("record prediction log --dry-run")
            .stdout
            .contains("300  granted")
    );
    place.file("more", "{\"model\":\"large\"}\n");
    let shown = place.json_lines("record prediction log more --dry-run");
    assert!(shown[4]["verdicts"].is_null());
    assert_eq!(
        shown[5]["verdicts"],
        json!([
            total("urn:model:large", "revoked", 2),
            total("urn:model:small", "granted", 300)
        ])
    );
    assert_eq!(found(&place, "").len(), 0);
}

#[test]
fn status_stays_short_with_many_unauthorized_models() {
    let place = Place::founded();
    let log: String = (0..1_000)
        .map(|number| format!("{{\"model\":\"m{number}\"}}\n"))
        .collect();
    place.run_with("record prediction", log.as_bytes()).exits(0);
    let text = place.ok("status").stdout;
    assert!(
        text.lines().count() < 60 && text.contains("980 more"),
        "{text}"
    );
    assert_eq!(
        place.json("status")["unauthorized"]
            .as_array()
            .unwrap()
            .len(),
        1_000
    );
}

/// Imports one row, and returns its verdicts or `refused`.
pub(super) fn judge(place: &Place, options: &str, row: &Value) -> String {
    let log = place.file("log", row.to_string());
    match place.run(&format!("record {options} {log}")).code {
        0 => take_verdicts(place).join(", "),
        _ => "refused".to_owned(),
    }
}

#[test]
fn no_second_name_or_spelling_hides_a_stopped_model() {
    let place = place();
    place.pass("authorize-model spare");
    place.pass("authorize-model halted");
    place.ok("block halted");
    take_verdicts(&place);
    let fallback = |answering: &str| {
        let mut span = otlp_span(1, "small");
        let attribute =
            json!({"key": "gen_ai.response.model", "value": {"stringValue": answering}});
        span["attributes"].as_array_mut().unwrap().push(attribute);
        json!({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]})
    };
    for (row, expected) in [
        (fallback("large"), RUN[2]),
        (fallback("small-2026-01-01"), RUN[0]),
        (fallback("spare"), RUN[0]),
        (fallback("large-2024-08-06"), RUN[2]),
        (fallback("Large:v2"), RUN[2]),
        (
            json!({"model": "small", "response": {"model": "large-2024-08-06"}}),
            RUN[2],
        ),
        (
            json!({"model": "xgboost", "model_name": "spare:v2"}),
            RUN[0],
        ),
        (json!({"response_model": "large"}), RUN[2]),
        (
            json!({"model": "small", "response": {"model": "large"}}),
            RUN[2],
        ),
        (
            json!({"model": "large", "response": {"model": "small"}}),
            RUN[2],
        ),
        (
            json!({"model": "small", "model_id": "halted"}),
            "model:halted frozen",
        ),
        (json!({"model": "", "model_name": "large"}), RUN[2]),
        (json!({"model": "xgboost", "modelName": "large"}), RUN[2]),
        (
            json!({"model": "xgboost", "model_name": "spare"}),
            "model:spare granted",
        ),
        (json!({"model": "small", "model_version": "large"}), RUN[0]),
        (json!({"model": " large "}), RUN[2]),
        (json!({"model": {"name": "large"}}), RUN[2]),
        (
            json!({"model": ["small", "large"]}),
            "model:small granted, model:large revoked",
        ),
        (json!({"subject": "urn:model:large"}), RUN[2]),
        (json!({"subject": "large"}), RUN[0]),
        (json!({"model": "large:v2"}), "refused"),
        (json!({"model": "large@2"}), "refused"),
        (json!({"model": "large-2026-01-01"}), "refused"),
        (json!({"model": "models:/large/3"}), "refused"),
        (json!({"model": "large-0613"}), "refused"),
        (json!({"model": "large-latest"}), "refused"),
        (json!({"model": "large-v2"}), "refused"),
        (json!({"model": "ft:large:acme::abc"}), "refused"),
        (json!({"model": "us.acme.large-20240806-v1:0"}), "refused"),
        (json!({"model": "projects/x/models/large"}), "refused"),
        (json!({"model": "large_v2"}), "refused"),
        (json!({"model": "Large V2"}), "refused"),
        (json!({"model": "large-1.2"}), "refused"),
        (json!({"model": "/models/large.gguf"}), "refused"),
        (json!({"gen_ai.request.model": "large"}), "refused"),
        (
            json!({"model": "small", "served_model": "large"}),
            "refused",
        ),
        (json!({"Span": {"llm.model_name": "large:v2"}}), "refused"),
        (json!({"models": ["small", "large"]}), "refused"),
        (json!({"engine": "large"}), "refused"),
        (json!({"index": "large", "risk": 1}), "refused"),
        (json!({"index": "('r1', 'large')", "risk": 1}), "refused"),
        (json!({"level_0": "large", "risk": 1}), "refused"),
        (json!({"Unnamed: 0": "large", "risk": 1}), "refused"),
        (
            json!({"index": {"small": 1, "large": 2}, "risk": {"small": 1, "large": 2}}),
            "refused",
        ),
        (json!({"__index_level_0__": "large", "risk": 1}), "refused"),
        (json!({"column0": "large", "risk": 1}), "refused"),
        (json!({"index": 3, "risk": 1}), RUN[0]),
        (json!({"model": "small", "fallback_model": "spare"}), RUN[0]),
        (json!({"model": "alias", "other_models": ["spare"]}), RUN[0]),
        (
            json!({"level": "info", "message": "predict model=large"}),
            "refused",
        ),
        (json!({"output": {"model": "large"}}), RUN[0]),
        (json!({"request_body": r#"{"model":"large"}"#}), "refused"),
        (
            json!({"tags": [{"key": "llm.model", "value": {"stringValue": "large"}}]}),
            "refused",
        ),
        (json!({"model": "s3://b/large/3/model.tar.gz"}), "refused"),
        (json!({"model": "large.Q4_K_M.gguf"}), "refused"),
        (json!({"model": "largeV2"}), "refused"),
        (json!({"model": "large (v2)"}), "refused"),
        (json!({"gen_ai.response.model": "large"}), RUN[2]),
        (json!({"request_model": "small", "size": "large"}), RUN[0]),
        (fallback("large-1106-preview"), RUN[2]),
        (json!({"model": "large-70b"}), RUN[0]),
        (json!({"model": "small-0613"}), RUN[0]),
        (json!({"model": "small:v2"}), RUN[0]),
    ] {
        assert_eq!(
            judge(&place, "prediction --subject small", &row),
            expected,
            "{row}"
        );
    }
    let stray = json!({"base_model": "large", "x.agent.name": "booker", "tool": "refill"});
    for (options, expected) in [
        (
            "prediction --subject small --drop base_model",
            "model:small refill granted",
        ),
        (
            "prediction --subject small --model base_model",
            "model:large refill revoked",
        ),
        (
            "prediction --subject small --lenient",
            "model:small refill out-of-scope",
        ),
        ("action --subject urn:agent:other", "refused"),
    ] {
        assert_eq!(judge(&place, options, &stray), expected, "{options}");
    }
    for (second, expected) in [("large", "refused"), ("spare", RUN[0])] {
        let row = json!({"model": "small", "served_model": second});
        assert_eq!(judge(&place, "prediction", &row), expected);
    }
    let unknown = json!({"model": "other", "metadata": {"model": "small"}});
    assert_eq!(judge(&place, "prediction", &unknown), "no-grant");
    // The second row must not get the remembered answer to the first.
    let rows = "{\"model\":\"small\"}\n{\"model\":\"small\",\"model_name\":\"large\"}\n";
    place
        .run_with("record prediction", rows.as_bytes())
        .exits(0);
    assert_eq!(take_verdicts(&place), [RUN[0], RUN[2]]);
}

#[test]
fn no_tool_agent_or_amount_hides_another_in_its_row() {
    let place = place();
    place.pass("authorize-agent rogue");
    place.pass("revoke-agent rogue");
    for (row, expected) in [
        (
            json!({"tool": "refill", "tool_calls": [{"name": "wire"}]}),
            "agent:booker refill granted, agent:booker wire out-of-scope",
        ),
        (
            json!({"output": [{"type": "message"}, {"type": "function_call", "name": "refill", "arguments": "{\"amount\":9000}"}]}),
            "agent:booker refill out-of-scope",
        ),
        (
            json!({"content": [{"type": "tool_use", "name": "refill"}, {"type": "tool_use", "name": "wire"}]}),
            "agent:booker refill granted, agent:booker wire out-of-scope",
        ),
        (json!({"toolCalls": [{"toolName": "refill"}]}), RUN[1]),
        (
            json!({"kwargs": {"tool_calls": [{"name": "refill"}]}}),
            RUN[1],
        ),
        (
            json!({"content": [{"toolUse": {"name": "refill"}}]}),
            RUN[1],
        ),
        (
            json!({"tool_calls": [{"function": {"name": "refill"}}, {"custom": {"name": "wire"}}]}),
            "refused",
        ),
        (
            json!({"output": [{"type": "function_call", "name": "refill"}, {"type": "shell_call"}]}),
            "refused",
        ),
        (
            json!({"candidates": [{"content": {"parts": [{"functionCall": {"name": "refill", "args": {"amount": 9000}}}]}}]}),
            "agent:booker refill out-of-scope",
        ),
        (
            json!({"tool": "refill", "response": {"output": {"message": {"content": [{"toolUse": {"input": {"amount": 9000}}}]}}}}),
            "refused",
        ),
        (
            json!({"method": "tools/call", "params": {"name": "refill", "arguments": {"amount": 5}}}),
            RUN[1],
        ),
        (
            json!({"tool": "refill", "output": [{"name": "a pharmacy"}]}),
            RUN[1],
        ),
        (
            json!({"tool": "refill", "output": {"steps": [{"args": {"amount": 9000}}]}}),
            "refused",
        ),
        (json!({"steps": [{"called": "refill"}]}), "refused"),
        (
            json!({"tool_name": "wire", "tool_calls": []}),
            "agent:booker wire out-of-scope",
        ),
        (
            json!({"tool": "refill", "tool_calls": [{"name": "refill"}]}),
            RUN[1],
        ),
        (
            json!({"agent": "booker", "tool_calls": [{"name": "refill"}, {"name": "refill", "agent": "rogue"}]}),
            "agent:booker refill granted, agent:rogue refill revoked",
        ),
        (
            json!({"agent": "rogue", "tool_calls": [{"name": "refill", "agent": "helper"}]}),
            "agent:rogue refill revoked",
        ),
        (
            json!({"tool": "refill", "agent": "helper", "agent_name": "rogue"}),
            "agent:rogue refill revoked",
        ),
        (
            json!({"tool": "refill", "amount": 5, "Amount": 9000}),
            "refused",
        ),
        (
            json!({"tool": "refill", "amount": 5, "Amount (EUR)": 9000}),
            "refused",
        ),
        (
            json!({"tool": "refill", "amount": 5, "arguments": {"items": [{"amount": 9000}]}}),
            "refused",
        ),
        (
            json!({"tool": "refill", "parameters": [{"name": "amount", "value": "9000"}]}),
            "refused",
        ),
        (
            json!({"tool": "refill", "amount": 5, "args": [{"key": "amount", "value": 9000}]}),
            "refused",
        ),
        (
            json!({"tool": "refill", "arguments": [["amount", 9000]]}),
            "refused",
        ),
        (
            json!({"tool": "refill", "args": [{"parameterName": "amount", "parameterValue": 9000}]}),
            "refused",
        ),
        (json!({"tool": "refill", "input": "amount=9000"}), "refused"),
        (
            json!({"tool": "refill", "amount": 5, "order": {"amount": 4000}}),
            RUN[1],
        ),
        (
            json!({"tool": "refill", "amount": 5, "result": {"amount": 9000}}),
            RUN[1],
        ),
    ] {
        assert_eq!(
            judge(&place, "action --subject booker", &row),
            expected,
            "{row}"
        );
    }
    let nested = "action --subject booker --tool steps[*].calls[*].name";
    for call in [
        json!({"name": "refill"}),
        json!({"name": "refill", "agent": "booker"}),
    ] {
        let steps = ["booker", "rogue"].map(|agent| json!({"agent": agent, "calls": [call]}));
        assert_eq!(
            judge(&place, nested, &json!({"steps": steps})),
            "agent:booker refill granted, agent:rogue refill revoked"
        );
    }
    let hidden = json!({"tool": "refund", "amount": 5, "Amount": 9000});
    assert_eq!(
        judge(&place, "action --subject booker --lenient", &hidden),
        RUN[3]
    );
}

#[test]
fn a_call_during_a_block_is_not_granted_after_the_block_is_lifted() {
    let place = place();
    let mut log = String::new();
    for command in ["block", "unblock", "block", "unblock"] {
        place.ok(&format!("{command} small"));
        place.wait_days(1);
        log += &format!("{}\n", json!({"model": "small", "at": place.now()}));
    }
    // A block that was set on a full disk is dated by its file.
    place.ok("block urn:model:small");
    let names = fs::read_dir(place.path("althing-ledger")).unwrap();
    let mut paths = names.map(|entry| entry.unwrap().path());
    let marker = paths.find(|path| path.to_string_lossy().contains("local.v1.block."));
    let micros = place
        .now()
        .parse::<althing::Timestamp>()
        .unwrap()
        .as_micros();
    let emptied = fs::File::create(marker.unwrap()).unwrap();
    emptied
        .set_modified(std::time::UNIX_EPOCH + Duration::from_micros(micros))
        .unwrap();
    place.wait_days(1);
    let during = place.now();
    log += &format!("{}\n", json!({"model": "small", "at": during}));
    place.ok("unblock small");
    fs::remove_dir_all(place.path("althing-ledger/records")).unwrap();

    place.ok(&format!("record prediction {}", place.file("log", log)));
    assert_eq!(found(&place, "")[0]["marks"], json!(["blocked"]));
    let (blocked, granted) = ("model:small frozen", RUN[0]);
    assert_eq!(
        take_verdicts(&place),
        [blocked, granted, blocked, granted, blocked]
    );
    place.ok("check small");
    place.ok(&format!("check small --now {during}"));
}

#[test]
fn a_table_whose_columns_change_is_not_misread() {
    let place = place();
    for (second, is_read) in [
        ("model,score,note", true),
        ("score,model,note", false),
        ("ward,model,score,note", false),
        ("region,model_name,request_id", false),
    ] {
        let log = place.file(
            "log.csv",
            format!("model,score,note\nsmall,1,a\n{second}\nlarge,2,b\n"),
        );
        let ran = place.run(&format!("record prediction --subject small {log}"));
        assert_eq!(ran.stderr.contains("record.columns"), !is_read, "{ran:?}");
        assert_eq!(take_verdicts(&place).len(), if is_read { 2 } else { 0 });
    }
    let ran = place.run("record prediction --subject small --follow log.csv");
    assert!(ran.stderr.contains("record.columns"), "{ran:?}");
}

#[test]
fn text_that_names_a_stopped_model_is_not_granted() {
    let place = place();
    for (line, is_granted) in [
        ("level=info model=large took=3", false),
        ("{'model_id': 'large', 'score': 1}", false),
        (r#"{"sco{"model":"large","score":1}"#, false),
        (
            r#"{"log":"INFO model=\"large\"\n","stream":"stdout","time":"2020-05-04T08:00:30Z"}"#,
            false,
        ),
        ("\x1b[36mmodel\x1b[0m=\x1b[1;35mlarge\x1b[0m", false),
        (
            r#"{"level":6,"MESSAGE":"\u001b[36mmodel\u001b[0m=\u001b[35mlarge"}"#,
            false,
        ),
        (r#"200 "{\x22model\x22:\x22large\x22}""#, false),
        ("GET /?q=%7B%22model%22%3A%22large%22%7D", false),
        ("model=small size=large", true),
    ] {
        place
            .run_with(
                "record prediction --subject small",
                format!("{line}\n").as_bytes(),
            )
            .exits(0);
        assert_eq!(take_verdicts(&place) == [RUN[0]], is_granted, "{line}");
    }
}

#[test]
fn a_text_turn_in_a_log_of_actions_is_skipped() {
    let place = place();
    let rows = [
        json!({"role": "assistant", "content": [{"type": "text"}]}),
        json!({"output": [{"type": "reasoning"}, {"type": "message", "role": "assistant"}]}),
        json!({"choices": [{"finish_reason": "stop", "message": {"content": "Done."}}]}),
        json!({"tool": "refill", "role": "assistant", "content": [{"type": "text"}]}),
    ];
    place.file("turns.jsonl", rows.map(|row| row.to_string()).join("\n"));
    place.ok("record action turns.jsonl --subject booker");
    assert_eq!(take_verdicts(&place), [RUN[1]]);
}

#[test]
fn a_call_that_would_go_unjudged_refuses_its_row() {
    let place = place();
    let (refill, wire) = (json!({"name": "refill"}), json!({"name": "wire"}));
    let used = |name| json!({"type": "server_tool_use", "name": name});
    let parts = json!([{"functionCall": refill}, {"executableCode": {"code": "pay()"}}]);
    let step = |name| json!({"content": [{"type": "tool-call", "toolName": name}, {"type": "tool-result", "toolName": name}]});
    let (steps, both) = (
        json!([step("refill"), step("wire")]),
        format!("{}, agent:booker wire out-of-scope", RUN[1]),
    );
    let last = json!([{"toolName": "wire"}]);
    let pay = |id, amount| json!({"type": "tool-call", "toolCallId": id, "toolName": "refill", "input": {"amount": amount}});
    let (large, small) = (pay("1", 9000), pay("2", 5));
    let history = json!({"messages": [{"content": [large]}]});
    let payments = json!([{"content": [large]}, {"content": [small], "response": history}]);
    let one_each = format!("agent:booker refill out-of-scope, {}", RUN[1]);
    for (options, row, expected) in [
        (
            "",
            json!({"toolCalls": [small], "result": history}),
            "refused",
        ),
        (
            "",
            json!({"toolCalls": [pay("1", 5)], "result": history}),
            "refused",
        ),
        ("", json!({"output": [small]}), "refused"),
        (
            "",
            json!({"tool": "refill", "amount": 5, "tool_input": "[{'note': 'a long te"}),
            "refused",
        ),
        (
            "",
            json!({"tool": "refill", "payment.amount": "$9000"}),
            "refused",
        ),
        (
            "",
            json!({"tool": "refill", "amount": 5, "payment.amount": 9000}),
            "refused",
        ),
        (
            "",
            json!({"tool": "refill", "amount": 5, "result.amount": 9000}),
            RUN[1],
        ),
        (
            "",
            json!({"tool": "refill", "arguments": "{\"note\":\"a long te"}),
            "refused",
        ),
        ("", json!({"steps": payments}), one_each.as_str()),
        (
            "--lenient",
            json!({"tool": "refund", "a": {"amount": 5}, "b": {"amount": 9000}}),
            RUN[3],
        ),
        (
            "",
            json!({"toolCalls": last, "steps": steps}),
            both.as_str(),
        ),
        (
            "",
            json!({"toolCalls": last, "response": {"messages": steps}}),
            both.as_str(),
        ),
        (
            "",
            json!({"tool_calls": [refill], "output": {"messages": [{"tool_calls": [wire]}]}}),
            "refused",
        ),
        (
            "",
            json!({"tool_calls": [refill], "content": [{"type": "executable_code"}]}),
            "refused",
        ),
        (
            "--tool response.tool_calls[0].name",
            json!({"response": {"tool_calls": [refill, wire]}}),
            "refused",
        ),
        (
            "--tool calls[*].name",
            json!({"calls": [refill, {"name": null}]}),
            "refused",
        ),
        (
            "--tool output[*].name",
            json!({"output": [refill, {"type": "shell_call"}]}),
            "refused",
        ),
        (
            "--tool steps[*].name",
            json!({"steps": [refill, {"thought": "done"}]}),
            RUN[1],
        ),
        (
            "",
            json!({"tool_calls": [refill], "content": [used("wire")]}),
            "refused",
        ),
        (
            "",
            json!({"tool_calls": [refill], "content": [used("refill")]}),
            RUN[1],
        ),
        (
            "",
            json!({"tool_calls": [refill], "messages": [{"tool_calls": [wire]}]}),
            RUN[1],
        ),
        (
            "",
            json!({"toolCalls": [{"toolName": "refill"}], "steps": [{"toolCalls": [wire]}]}),
            "refused",
        ),
        (
            "",
            json!({"candidates": [{"content": {"parts": parts}}]}),
            "refused",
        ),
        (
            "",
            json!({"tool": "refill", "steps": [{"toolCalls": [wire]}]}),
            "refused",
        ),
        (
            "--input steps.*.toolCalls.*",
            json!({"tool": "refill", "steps": [{"toolCalls": [wire]}]}),
            RUN[1],
        ),
        (
            "",
            json!({"tool": "refill", "result": {"blocks": [used("wire")]}}),
            RUN[1],
        ),
    ] {
        let line = format!("action --subject booker {options}");
        assert_eq!(judge(&place, &line, &row), expected, "{options} {row}");
    }
}

#[test]
fn of_two_models_the_one_whose_scope_the_row_leaves_counts() {
    let place = Place::founded();
    place.pass("authorize-model small --scope environment=prod");
    place.pass("authorize-model spare --scope environment=test");
    let row = json!({"model": "small", "response_model": "spare", "environment": "prod"});
    assert_eq!(
        judge(&place, "prediction", &row),
        "model:spare out-of-scope"
    );
}
