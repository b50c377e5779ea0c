//! Each call is one record, under its own subject.

use serde_json::json;

use super::traces::otlp_span;
use super::*;

/// `small` and `booker` are granted, and `large` is revoked.
pub(super) fn place() -> Place {
    place_with("--scope max_amount=5000")
}

/// As [`place`], for logs without amounts.
pub(super) fn place_without_limit() -> Place {
    place_with("")
}

fn place_with(limit: &str) -> Place {
    let place = Place::founded();
    place.pass("authorize-model small");
    revoke_unused(&place, "model large");
    place.pass(&format!(
        "authorize-agent booker --scope tool=refill --scope tool=refund {limit}"
    ));
    place
}

/// Revokes a grant before it begins, so that a row needs no time to be judged.
pub(super) fn revoke_unused(place: &Place, subject: &str) {
    place.pass(&format!("authorize-{subject} --not-before 2020-06-01"));
    place.pass(&format!("revoke-{subject}"));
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
            vec![json!({"steps": [{"model": "small"}, {"model": "large"}], "risk": 1})],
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
            vec![json!({"tool": ["refill", "delete"], "amount": 1})],
            Ok(&[RUN[1], "agent:booker delete out-of-scope"]),
        ),
        (
            "action",
            vec![json!({"model": "small", "agent": "booker", "tool": "refill", "amount": 1})],
            Ok(&[RUN[1]]),
        ),
        (
            "prediction --where event=a --where event=b",
            ["a", "c", "b"]
                .iter()
                .zip(["small", "small", "large"])
                .map(|(event, model)| json!({"event": event, "model": model, "risk": 1}))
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
fn a_text_turn_in_a_log_of_actions_is_skipped() {
    let place = place();
    let rows = [
        json!({"role": "assistant", "content": [{"type": "text"}]}),
        json!({"object": "response", "output": [{"type": "reasoning"}, {"type": "message", "role": "assistant"}]}),
        json!({"choices": [{"finish_reason": "stop", "message": {"content": "Done."}}]}),
        json!({"tool": "refill", "amount": 1, "role": "assistant", "content": [{"type": "text"}]}),
    ];
    place.file("turns.jsonl", rows.map(|row| row.to_string()).join("\n"));
    place.ok("record action turns.jsonl --subject booker");
    assert_eq!(take_verdicts(&place), [RUN[1]]);
}

#[test]
fn of_two_models_the_one_whose_scope_the_row_leaves_counts() {
    let place = Place::founded();
    place.pass("authorize-model small --scope environment=prod");
    place.pass("authorize-model spare --scope environment=test");
    let row =
        json!({"model": "small", "response_model": "spare", "environment": "prod", "risk": 1});
    assert_eq!(
        judge(&place, "prediction", &row),
        "model:spare out-of-scope"
    );
}

/// Imports each row by itself, and compares its verdicts.
pub(super) fn assert_judged(place: &Place, options: &str, cases: &[(Value, &str)]) {
    let wrong = cases.iter().filter_map(|(row, expected)| {
        let found = judge(place, options, row);
        (found != *expected).then(|| format!("{row}: expected {expected}, found {found}\n"))
    });
    let wrong = String::from_iter(wrong);
    assert!(wrong.is_empty(), "{options}\n{wrong}");
}

#[test]
fn every_name_at_a_default_path_is_judged() {
    let place = place();
    place.pass("authorize-model spare");
    let answered = |name: &str| json!({"model": "small", "response": {"model": name}});
    let traced = |name: &str| {
        let mut span = otlp_span(1, "small");
        let attribute = json!({"key": "gen_ai.response.model", "value": {"stringValue": name}});
        span["attributes"].as_array_mut().unwrap().push(attribute);
        json!({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]})
    };
    let proxied = |name: &str| json!({"call_type": "completion", "startTime": place.now(), "messages": [], "model": "small", "response": {"model": name}});
    let shapes: [&dyn Fn(&str) -> Value; 3] = [&answered, &traced, &proxied];
    for shape in shapes {
        let cases = [
            (shape("large"), RUN[2]),
            (shape("large-2024-08-06"), RUN[2]),
            (shape("small-2024-08-06"), RUN[0]),
            (shape("spare"), RUN[0]),
            (shape("small.1"), "unjudged"),
            (shape("shadow"), "unjudged"),
        ];
        assert_judged(&place, "prediction", &cases);
    }
    let cases = [
        (
            json!({"model": "large", "response": {"model": "shadow"}}),
            RUN[2],
        ),
        (json!({"response_model": "large"}), RUN[2]),
        (json!({"gen_ai.request.model": "large"}), RUN[2]),
        (json!({"model": "small", "model_id": "large"}), RUN[2]),
        (json!({"model": "small", "model_id": "4711"}), RUN[0]),
        (json!({"model": "", "model_name": "large"}), RUN[2]),
        (
            json!({"model": "xgboost", "modelName": "spare"}),
            "model:spare granted",
        ),
        (json!({"model": "small", "model_version": "large"}), RUN[0]),
        (json!({"model": " large "}), RUN[2]),
        (json!({"model": {"name": "large"}}), RUN[2]),
        (
            json!({"model": ["small", "large"]}),
            "model:small granted, model:large revoked",
        ),
        (json!({"model": "large:v2"}), "refused"),
        (
            json!({"model": "xgboost", "model_name": "large:v2"}),
            "refused",
        ),
        (json!({"model": "models:/large/3"}), "refused"),
        (json!({"model": "us.acme.large-20240806-v1:0"}), "refused"),
        (json!({"model": "large.Q4_K_M.gguf"}), "refused"),
        (json!({"model": "large-70b"}), RUN[0]),
        (json!({"model": "small:v2"}), RUN[0]),
        (
            json!({"model": "small", "message": "Why does model=large fail?", "risk": 1}),
            RUN[0],
        ),
        (json!({"output": {"model": "large"}}), RUN[0]),
    ];
    assert_judged(&place, "prediction --subject small", &cases);
    let cases = [
        (json!({"model": "small-2024-08-06"}), "refused"),
        (json!({"model": "small:latest"}), "refused"),
        (
            json!({"model": "other", "metadata": {"model": "small"}, "risk": 1}),
            "no-grant",
        ),
    ];
    assert_judged(&place, "prediction", &cases);
    // The second row must not get the remembered answer to the first, and a cut may hide any name.
    let rows = "{\"model\":\"small\"}\n{\"model\":\"small\",\"model_name\":\"large\"}\n{\"model\":\"large\",\"ri\n";
    place
        .run_with("record prediction --subject small", rows.as_bytes())
        .exits(0);
    assert_eq!(
        take_verdicts(&place),
        [RUN[0], RUN[2], "model:small unjudged"]
    );
}

#[test]
fn a_name_that_is_not_listed_gets_one_warning() {
    let place = place();
    let log = place.file("log", "{\"model\":\"shadow\"}\n".repeat(3_000));
    for options in ["", "--subject small"] {
        let told = place.ok(&format!("record prediction {log} {options}"));
        assert_eq!(
            told.stderr.matches("\"shadow\" is not listed").count(),
            1,
            "{told:?}"
        );
    }
    assert!(
        found(&place, "")
            .iter()
            .all(|record| record["model"] == "shadow")
    );
}

#[test]
fn every_call_at_a_default_path_is_judged_once() {
    let place = place();
    revoke_unused(&place, "agent rogue");
    let (refill, large) = (
        json!({"name": "refill", "arguments": {}}),
        "agent:booker refill out-of-scope",
    );
    let both = "agent:booker refill granted, agent:booker wire out-of-scope";
    let used = |name| json!({"type": "tool_use", "name": name, "input": {}});
    let pay = |id, amount| json!({"type": "tool-call", "toolCallId": id, "toolName": "refill", "input": {"amount": amount}});
    let result = json!({"type": "tool-result", "toolName": "refill"});
    let steps = json!([{"content": [pay("1", 9000), result]}, {"content": [pay("2", 5)]}]);
    let cases = [
        (json!({"tool": "wire", "tool_calls": [refill]}), both),
        (json!({"tool": "refill", "tool_calls": [refill]}), RUN[1]),
        (json!({"content": [used("refill"), used("wire")]}), both),
        (
            json!({"tool_calls": [refill], "content": [used("refill")]}),
            RUN[1],
        ),
        (
            json!({"tool_calls": [refill], "content": [used("wire")]}),
            both,
        ),
        (
            json!({"tool_calls": [{"function": refill}, {"custom": {"name": "wire"}}]}),
            both,
        ),
        (
            json!({"tool_calls": [refill, refill]}),
            "agent:booker refill granted, agent:booker refill granted",
        ),
        (
            json!({"tool_calls": [refill], "messages": [{"tool_calls": [{"name": "wire"}]}]}),
            RUN[1],
        ),
        (
            json!({"output": [{"type": "message"}, {"type": "function_call", "name": "refill", "arguments": "{\"amount\":9000}"}]}),
            large,
        ),
        (
            json!({"output": [{"type": "function_call", "name": "refill", "arguments": {}}, {"type": "shell_call"}]}),
            "refused",
        ),
        (
            json!({"candidates": [{"content": {"parts": [{"functionCall": {"name": "refill", "args": {"amount": 9000}}}]}}]}),
            large,
        ),
        (json!({"content": [{"toolUse": used("refill")}]}), RUN[1]),
        (
            json!({"output": [{"type": "web_search_call"}]}),
            "agent:booker web_search_call out-of-scope",
        ),
        (
            json!({"tool": "refill", "amount": 5, "output": "[{'id': 1}]"}),
            RUN[1],
        ),
        (
            json!({"tool": "refill", "args": "Refill(amount=9000)"}),
            "refused",
        ),
        (json!({"kwargs": {"tool_calls": [refill]}}), RUN[1]),
        (
            json!({"toolCalls": [pay("2", 5)], "steps": steps}),
            "agent:booker refill out-of-scope, agent:booker refill granted",
        ),
        (
            json!({"method": "tools/call", "params": {"name": "refill", "arguments": {"amount": 9000}}}),
            large,
        ),
        (
            json!({"tool": "refill", "amount": 5, "output": [{"name": "a pharmacy"}]}),
            RUN[1],
        ),
        (
            json!({"tool": "refill", "amount": 5, "result": {"amount": 9000}}),
            RUN[1],
        ),
        (
            json!({"tool": "refill", "arguments": {"invoice": {"amount": 9000}}}),
            "refused",
        ),
        (
            json!({"tool": "refill", "arguments": "{\"note\":\"a long te"}),
            "refused",
        ),
        (json!({"steps": [{"called": "refill"}]}), "refused"),
        (
            json!({"tool_name": "wire", "tool_calls": []}),
            "agent:booker wire out-of-scope",
        ),
        (
            json!({"agent": "booker", "tool_calls": [refill, {"name": "refill", "agent": "rogue", "args": {}}]}),
            "agent:booker refill granted, agent:rogue refill revoked",
        ),
        (
            json!({"tool": "refill", "agent": "helper", "agent_name": "rogue"}),
            "agent:rogue refill revoked",
        ),
        (
            json!({"schemaType": "ModelInvocationLog", "modelId": "m", "output": {"outputBodyJson": {"content": [used("refill"), used("wire")]}}}),
            both,
        ),
    ];
    assert_judged(&place, "action --subject booker", &cases);
    let steps = ["booker", "rogue"]
        .map(|agent| json!({"agent": agent, "calls": [{"name": "refill", "amount": 5}]}));
    let cases = [(
        json!({"steps": steps}),
        "agent:booker refill granted, agent:rogue refill revoked",
    )];
    assert_judged(
        &place,
        "action --subject booker --tool steps[*].calls[*].name",
        &cases,
    );
}
