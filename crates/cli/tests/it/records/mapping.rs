//! A new log takes a preview, which drafts its mapping, and an import.

use serde_json::json;

use super::calls::{RUN, assert_judged, place, take_verdicts};
use super::formats::sample;
use super::once::Follower;
use super::*;
use crate::support::waiting::eventually;

fn lines(rows: &[Value]) -> String {
    rows.iter().map(|row| format!("{row}\n")).collect()
}

fn read(place: &Place, name: &str) -> String {
    fs::read_to_string(place.path(name)).unwrap()
}

#[test]
fn a_preview_drafts_a_mapping_that_one_edit_completes() {
    let place = place();
    let row = |id: u8, answering: &str, status: u16| json!({"logged": place.now(), "id": id, "llm": {"model": "small"}, "served_model": answering, "status": status, "prompt": "Is model=large better?", "took": 3});
    place.file(
        "log",
        lines(&[
            row(1, "small-2024-08-06", 200),
            row(2, "shadow", 200),
            row(3, "small", 403),
        ]),
    );
    let record = "record prediction log --mapping log.toml";
    assert!(place.run(record).stderr.contains("add --dry-run"));
    let preview = place.run(&format!("{record} --dry-run")).exits(2);
    for shown in [
        "Unmapped paths",
        "took",
        "1  unjudged",
        "\"shadow\" is not listed",
        "may mean urn:model:small",
        "1  denied-attempt",
    ] {
        assert!(preview.stdout.contains(shown), "{shown}: {preview:?}");
    }
    let draft = read(&place, "log.toml")
        .replace("\"shadow\" = \"NAME\"", "\"shadow\" = \"unapproved\"")
        .replace("\"NAME\"", "\"small\"");
    place.file("log.toml", &draft);
    place.ok(&format!("{record} --dry-run"));
    assert_eq!(read(&place, "log.toml"), draft);
    let report = place.json(record);
    let id = report["mapping"].as_str().unwrap();
    assert!(
        althing::Digest::of(draft.as_bytes())
            .to_string()
            .starts_with(id)
    );
    assert_eq!(
        read(
            &place,
            &format!("althing-ledger/records/mappings/{id}.toml")
        ),
        draft
    );
    let records = found(&place, "");
    assert!(
        records
            .iter()
            .all(|record| record["mapping"] == id && !record.to_string().contains("better"))
    );
    assert_eq!(records[1]["model"], "shadow");
    assert_eq!(take_verdicts(&place), [RUN[0], "no-grant", "model:small"]);
}

#[test]
fn a_draft_offers_nothing_from_the_ledger_and_records_nothing_until_its_placeholders_are_replaced()
{
    let place = Place::founded();
    place.file("weights", "1");
    place.pass("authorize-model triage --artifact weights --scope environment=production");
    place.pass("authorize-agent booker --scope region=north");
    let digest = althing::Digest::of(b"1").to_string();
    let cases = [
        ("prediction", json!({"model": "triage-2024-08-06"}), 3),
        ("prediction", json!({"model": "triage:70b"}), 3),
        ("prediction", json!({"risk": 1, "at": place.now()}), 3),
        ("action", json!({"tool": "refill"}), 2),
        ("action", json!({"agent": "rogue", "tool": "refill"}), 2),
        ("prediction --subject triage", json!({"model": "shadow"}), 3),
    ];
    for (index, (options, row, placeholders)) in cases.into_iter().enumerate() {
        place.file("log", lines(&[row]));
        let name = format!("{index}.toml");
        let record = format!("record {options} log --mapping {name}");
        place.run(&format!("{record} --dry-run")).exits(2);
        let mut draft = read(&place, &name);
        // An option is the user's own statement.
        let offered = draft.replace("default_model = \"triage\"", "");
        let has_option = options.contains("--subject");
        assert_eq!(offered != draft, has_option, "{draft}");
        for granted in ["triage\"", "booker", "production", "north", &digest] {
            assert!(!offered.contains(granted), "{granted}: {draft}");
        }
        let is_open = |line: &str| line.contains("\"NAME\"") || line.contains("\"VALUE\"");
        for _ in 0..placeholders {
            let open = draft.lines().position(is_open).expect(&draft);
            for more in ["", "--lenient", "--dry-run"] {
                let told = place.run(&format!("{record} {more}")).exits(2);
                let expected = format!("{name}: line {}: replace the placeholder", open + 1);
                assert!(told.stderr.contains(&expected), "{told:?}");
            }
            let line = draft.lines().nth(open).unwrap();
            let settled = line.replace("NAME", "other").replace("VALUE", "other");
            draft = draft.replace(line, &settled);
            place.file(&name, &draft);
        }
        assert!(!draft.lines().any(is_open), "{draft}");
        assert!(!place.path("althing-ledger/records").exists());
    }
}

#[test]
fn a_preview_says_what_would_be_counted_twice_left_out_or_stored_readable() {
    let place = place();
    let at = place.now();
    let call = |id: &str| json!({"at": at, "model": "small", "request_id": id});
    let with = |mut row: Value, field: &str, value: Value| {
        row[field] = value;
        row
    };
    let span = |id: &str, parent: &str, attributes: Value| json!({"context": {"trace_id": "t", "span_id": id}, "parent_id": parent, "start_time": at, "attributes": attributes});
    let chat = |id: &str, parent: &str| span(id, parent, json!({"gen_ai.request.model": "small"}));
    let tool = span("2", "0", json!({"gen_ai.tool.name": "refill"}));
    let link = json!({"context": {"trace_id": "t", "span_id": "0"}, "attributes": {"a": 1}});
    let asked = json!([{"function": {"name": "refill", "arguments": "{}"}}]);
    let question = json!({"said": ["Is my rash catching?"]});
    let twice = "repeat an earlier request id or row: 1";
    let wrapped = "wrap another one: 1";
    let tools = "tool_calls.*.function may hold tool calls, which are not judged";
    let tool_spans = "spans of tool calls are skipped";
    let spans = "run.* may hold spans";
    let readable = "readable permanently at turn.said.*";
    let talk = with(call("a"), "turn", question);
    let url = with(call("a"), "turn", json!({"said": ["/ask?q=my+rash"]}));
    let ended = json!({"gen_ai.request.model": "small", "gen_ai.response.id": "a"});
    let no_id = json!({"at": at, "model": "small"});
    let cases = [
        ("", vec![call("a"), call("b")], None),
        (
            "",
            vec![call("a"), with(call("a"), "took", 3.into())],
            Some(twice),
        ),
        ("", vec![no_id.clone(), no_id], Some(twice)),
        ("", vec![chat("1", "0"), chat("2", "0")], None),
        ("", vec![chat("1", "0"), chat("2", "1")], Some(wrapped)),
        ("", vec![chat("2", "1"), chat("1", "0")], Some(wrapped)),
        (
            "",
            vec![chat("1", "0"), span("1", "0", ended)],
            Some(wrapped),
        ),
        ("", vec![chat("1", "0"), chat("1", "0")], None),
        ("", vec![with(call("a"), "run", json!([tool]))], Some(spans)),
        ("", vec![with(call("a"), "run", json!([link]))], None),
        ("", vec![url], Some(readable)),
        ("", vec![with(call("a"), "tool_calls", asked)], Some(tools)),
        ("", vec![chat("1", "0"), tool], Some(tool_spans)),
        ("", vec![talk.clone()], Some(readable)),
        ("--input turn", vec![talk.clone()], None),
        ("", vec![with(talk, "user", "Anna".into())], None),
    ];
    let mapping = "version = 1\nmodel = ['model', 'althing.actor']\ntime = ['at', 'althing.start']\n\
        request = ['request_id', 'althing.request']\nperson = 'user'";
    place.file("m.toml", mapping);
    for (options, rows, expected) in cases {
        place.file("log", lines(&rows));
        let told = place.ok(&format!(
            "record prediction log --mapping m.toml --dry-run {options}"
        ));
        let text = told.stdout + &told.stderr;
        for note in [twice, wrapped, tools, tool_spans, spans, readable] {
            assert_eq!(
                text.contains(note),
                expected == Some(note),
                "{note}: {text}"
            );
        }
    }
}

#[test]
fn a_star_in_a_condition_stands_for_any_text() {
    let place = place();
    let urls = [
        "/v1/chat",
        "/v1/chat?q=é",
        "/v2/chat",
        "/chat/v1",
        "aba",
        "abba",
        "",
    ];
    let mut rows = urls.map(|url| json!({"url": url})).to_vec();
    rows.push(json!({"url": null}));
    place.file("log", lines(&rows));
    for (pattern, expected) in [
        ("/v1/chat", &urls[..1]),
        ("/v1/chat*", &urls[..2]),
        ("*/v1", &urls[3..4]),
        ("/v*/chat*", &urls[..3]),
        ("*chat*v*", &urls[3..4]),
        ("*=é**", &urls[1..2]),
        ("ab*ba", &urls[5..6]),
        ("a*b*b*a", &urls[5..6]),
        ("*", &urls[..6]),
    ] {
        place.file(
            "m.toml",
            format!("version = 1\ndefault_model = 'small'\nwhere = {{ url = '{pattern}' }}"),
        );
        place.ok("record prediction log --mapping m.toml");
        let records = json!(found(&place, "")).to_string().replace('\\', "");
        let is_recorded = |url: &&str| records.contains(&format!(r#""url":"{url}""#));
        let recorded: Vec<_> = urls.into_iter().filter(is_recorded).collect();
        assert_eq!(recorded, expected, "{pattern}");
        assert_eq!(take_verdicts(&place).len(), expected.len(), "{pattern}");
    }
}

#[test]
fn a_star_in_the_where_option_is_plain_text_as_in_earlier_releases() {
    let place = place();
    let rows = ["*", "a*", "ab", "[*]"].map(|url| json!({"url": url, "risk": 1}));
    place.file("log", lines(&rows));
    for value in ["*", "a*", "[*]"] {
        place.ok(&format!(
            "record prediction log --subject small --where url={value}"
        ));
        assert_eq!(take_verdicts(&place).len(), 1, "{value}");
    }
}

#[test]
fn a_mapping_selects_lines_of_plain_text() {
    let place = place();
    let log = [
        r#"INFO started with {"port": 8000}"#,
        "INFO Route: /v1/chat, Methods: POST",
        r#"INFO "POST /v1/chat HTTP/1.1" 200 OK"#,
        r#"INFO "POST /v1/chat HTTP/1.1" 200 OK {"tokens": 3}"#,
        r#"INFO "POST /v1/chat HTTP/1.1" 403 Forbidden"#,
    ];
    place.file("log", log.join("\n") + &"\nINFO idle".repeat(40));
    let record = "record prediction log --mapping m.toml";
    place.run(&format!("{record} --dry-run")).exits(2);
    let draft = read(&place, "m.toml").replace("NAME", "small");
    place.file("m.toml", &draft);
    let refused = place.run(record).exits(1);
    assert!(refused.stderr.contains(r#"where = { "." ="#), "{refused:?}");

    let draft = draft
        .replace("# where", "where")
        .replace("TEXT", "POST /v1/");
    place.file("m.toml", draft + r#"denied = { "." = '*" 403 *' }"#);
    let report = place.json(record);
    assert_eq!([&report["ignored"], &report["denied_attempts"]], [42, 1]);
    assert_eq!(take_verdicts(&place)[..2], [RUN[0], RUN[0]]);
}

#[test]
fn a_draft_finds_tool_calls_by_their_shape_and_lists_their_amounts() {
    let place = place();
    let steps = json!([
        {"tool": "refill", "args": {"count": 9000}},
        {"tool": "refund", "args": {"order": {"refund_amount": 9000}}},
        {"thought": "done"},
    ]);
    place.file(
        "log",
        lines(&[json!({"at": place.now(), "run": {"steps": steps}})]),
    );
    place.ok("record action log --mapping log.toml --subject booker --dry-run");
    place.ok("record action log --mapping log.toml");
    assert_eq!(
        take_verdicts(&place),
        [RUN[1], RUN[3]],
        "{}",
        read(&place, "log.toml")
    );
}

#[test]
fn a_draft_tells_calls_from_the_rows_and_results_around_them() {
    let place = place();
    let rows = [
        json!({"at": place.now(), "event": "startup"}),
        json!({"at": place.now(), "model": "small"}),
    ];
    place.file("app", lines(&rows));
    let record = "record prediction app --mapping app.toml";
    place.run(&format!("{record} --dry-run")).exits(2);
    let draft = read(&place, "app.toml")
        .replace("default_model", "# default_model")
        .replace("# where", "where");
    place.file("app.toml", draft);
    place.ok(record);
    assert_eq!(take_verdicts(&place), [RUN[0]]);

    let parts = json!([
        {"part_kind": "tool-call", "tool_name": "refund", "args": {"amount": 9000}},
        {"part_kind": "tool-return", "tool_name": "refund", "content": "done"},
    ]);
    place.file("run", lines(&[json!({"at": place.now(), "parts": parts})]));
    place.ok("record action run --mapping run.toml --subject booker --dry-run");
    place.ok("record action run --mapping run.toml");
    assert_eq!(take_verdicts(&place), [RUN[3]]);
}

#[test]
fn an_import_warns_of_unmapped_names_and_reads_a_status_with_a_decimal_point() {
    let place = place();
    place.file(
        "log.csv",
        "model,Served Model,status\nsmall,large,200.0\nlarge,,403.0\nlarge,,403 Forbidden\n",
    );
    place.file(
        "m.toml",
        "version = 1\nmodel = 'model'\ndenied = { status = 403 }",
    );
    place.ok("record prediction log.csv --mapping m.toml");
    assert_eq!(
        take_verdicts(&place),
        [RUN[0], "model:large", "model:large"]
    );
    let late = "model,Served Model,risk\n".to_owned()
        + &"small,small,1\n".repeat(300)
        + "small,shadow,1\n";
    place.file("other.csv", late);
    for options in ["--mapping m.toml", "--subject small"] {
        let told = place.ok(&format!("record prediction other.csv {options}"));
        assert!(
            told.stderr
                .contains("row 301: the field \"Served Model\" may name"),
            "{told:?}"
        );
        assert_eq!(take_verdicts(&place), [RUN[0]; 301]);
    }
}

#[test]
fn without_a_mapping_another_subject_in_a_field_that_is_not_read_is_never_granted() {
    let place = place();
    place.pass("authorize-model spare");
    let doubtful = [
        json!({"Requested Model": "spare"}),
        json!({"model": "small", "fallback_engine": "large"}),
        json!({"model": "small", "route": {"upstream": {"model": "large:v2"}}}),
        json!({"model": "small", "response": {"model": "small", "base_model": "large"}}),
        json!({"level_0": "large"}),
    ];
    for (options, expected) in [("", "refused"), ("--lenient", "model:small unjudged")] {
        let cases = doubtful.clone().map(|row| (row, expected));
        assert_judged(
            &place,
            &format!("prediction --subject small {options}"),
            &cases,
        );
    }
    let cases = [
        (
            json!({"model": "small", "baseline_model": "spare", "risk": 1}),
            RUN[0],
        ),
        (
            json!({"model": "small", "result": {"best_model": "large"}}),
            RUN[0],
        ),
    ];
    assert_judged(
        &place,
        "prediction --drop judge_model",
        &cases.map(|(mut row, verdict)| {
            row["judge_model"] = "large".into();
            (row, verdict)
        }),
    );
    let told = place.run_with("record prediction --subject small", b"INFO model=large ok");
    assert!(told.stderr.contains("only fields are read"), "{told:?}");
}

#[test]
fn a_value_of_the_wrong_shape_at_a_mapped_path_is_never_granted() {
    let place = place();
    let mapping = "version = 1\nmodel = ['model', 'response.model']\ndefault_agent = 'booker'\n\
        where = { event = 'call' }\ncontext = { amount = 'order.total' }\n\
        [[calls]]\nat = 'response.tool_calls.*'\nname = 'name'\narguments = 'args'\n\
        [tools]\nrefill = { amount = ['sum', 'items.*.sum'] }\n";
    place.file("m.toml", mapping);
    let row = |response: Value| json!({"event": "call", "model": "small", "response": response});
    let answer = json!({"model": "large", "tool_calls": [{"name": "wire"}]});
    let wrong = [
        json!(format!("data: {answer}\n\ndata: [DONE]\n\n")),
        json!(answer.to_string().replace('"', "'")),
        json!("Completion(model='large', tool_calls=[Call(name='wire')])"),
        json!(answer.to_string()[..34]),
        json!(json!(answer.to_string()).to_string()),
        json!([answer, answer]),
    ];
    for (options, expected) in [
        ("prediction --mapping m.toml", "refused"),
        (
            "prediction --mapping m.toml --lenient",
            "model:small unjudged",
        ),
        ("prediction --lenient", "model:small unjudged"),
        ("action --mapping m.toml --lenient", "agent:booker unjudged"),
    ] {
        assert_judged(
            &place,
            options,
            &wrong.clone().map(|value| (row(value), expected)),
        );
    }
    let prose = [
        (row(json!("Try the model large.")), RUN[0]),
        (row(json!([0.1, 0.9])), RUN[0]),
    ];
    assert_judged(&place, "prediction", &prose);

    let refill = |args: Value| row(json!({"tool_calls": [{"name": "refill", "args": args}]}));
    let mut ordered = refill(json!({"sum": 5}));
    ordered["order"] = "{'total': 9000}".into();
    let cases = [
        (refill(json!({"sum": 5})), RUN[1]),
        (
            refill(json!({"sum": 5, "items": "[{'sum': 9000}]"})),
            "agent:booker refill unjudged",
        ),
        (
            refill(json!({"sum": 5, "items": {"sum": 9000}})),
            "agent:booker refill unjudged",
        ),
        (ordered, "agent:booker refill unjudged"),
        (
            refill(json!({"items": [{"sum": 5}, {"price": 9000}]})),
            "agent:booker refill unjudged",
        ),
        (
            row(json!(format!(": ping\n\ndata: {answer}"))),
            "agent:booker unjudged",
        ),
        (
            row(json!({"tool_calls": ["wire(9000)"]})),
            "agent:booker unjudged",
        ),
        (
            row(json!({"tool_calls": {"name": "wire"}})),
            "agent:booker unjudged",
        ),
        (
            row(json!({"tool_calls": ["Call(name='wire')"]})),
            "agent:booker unjudged",
        ),
    ];
    assert_judged(&place, "action --mapping m.toml --lenient", &cases);
    place.file("cut", r#"{"event":"call","response":{"tool_ca"#);
    place.ok("record action cut --mapping m.toml --lenient --format jsonl");
    assert_eq!(take_verdicts(&place), ["agent:booker unjudged"]);
}

#[test]
fn a_row_whose_condition_time_or_context_is_unreadable_is_unjudged() {
    let place = place();
    place.pass("authorize-model scoped --scope environment=prod");
    let mapping = "version = 1\nmodel = 'model'\ndefault_model = 'small'\ntime = 'at'\n\
        where = { 'meta.event' = 'call' }\ndenied = { 'error.code' = 403 }\ncontext = { environment = 'env' }\n";
    place.file("m.toml", mapping);
    let row = |field: &str, value: Value| {
        let mut row = json!({"model": "large", "meta": {"event": "call"}});
        row[field] = value;
        row
    };
    let mut listed = row("env", json!(["prod"]));
    listed["model"] = "scoped".into();
    let rows = [
        row("error", json!("timeout")),
        row("meta", json!("{\"event\":\"call\",\"x")),
        row("error", json!("{\"code\":403,\"mess")),
        row("at", json!("Dec  5 10:0")),
        listed,
    ];
    let log = lines(&rows) + &format!("INFO {}\n", rows[0]);
    place
        .run_with("record prediction --mapping m.toml", log.as_bytes())
        .exits(0);
    let verdicts = take_verdicts(&place);
    assert_eq!(verdicts[0], RUN[2]);
    assert_eq!(
        verdicts
            .iter()
            .filter(|it| it.ends_with("unjudged"))
            .count(),
        5,
        "{verdicts:?}"
    );
}

#[test]
fn an_outage_refuses_a_file_and_accuses_no_earlier_call() {
    let place = place();
    let rows = [
        json!({"at": place.now(), "model": "small"}),
        json!({"at": place.now(), "model": "small", "response": {"model": "large"}}),
    ];
    place.file("log", lines(&rows));
    place.wait_days(7);
    let (ledger, backup) = (place.path("althing-ledger"), place.path("backup"));
    copy_dir(&ledger, &backup);
    place.pass("authorize-model spare");
    fs::remove_dir_all(&ledger).unwrap();
    fs::rename(&backup, &ledger).unwrap();

    let told = place.run("record prediction log").exits(1);
    assert!(told.stderr.contains("record.unavailable"), "{told:?}");
    assert!(!place.path("althing-ledger/records").exists());
    let live = lines(&rows) + &lines(&[json!({"at": place.now(), "model": "small"})]);
    place
        .run_with("record prediction", live.as_bytes())
        .exits(0);
    assert_eq!(
        take_verdicts(&place),
        ["model:small unjudged", RUN[2], "model:small frozen"]
    );
}

#[test]
fn a_draft_expects_refusals_at_the_status_of_the_call_and_not_of_its_tool() {
    let place = place();
    let row =
        |status: u16| json!({"model": "large", "status": status, "tool_result": {"status": 403}});
    place.file("sample", lines(&[row(200)]));
    place.ok("record prediction sample --mapping m.toml --dry-run");
    place.file("log", lines(&[row(200), row(403)]));
    place.ok("record prediction log --mapping m.toml");
    assert_eq!(take_verdicts(&place), [RUN[2], "model:large"]);
}

#[test]
fn an_index_in_the_path_of_a_tool_does_not_hide_the_other_calls() {
    let place = place();
    let (refill, wire) = (
        json!({"name": "refill", "args": {}}),
        json!({"name": "wire"}),
    );
    let cases = [
        (json!({"calls": [refill]}), RUN[1]),
        (json!({"calls": [refill, wire]}), "refused"),
    ];
    assert_judged(
        &place,
        "action --subject booker --tool calls[0].name",
        &cases,
    );
}

#[test]
fn the_draft_of_a_known_platform_reads_like_its_preset() {
    let place = place();
    place.pass("authorize-model triage");
    let names = [
        "agent-otel.jsonl",
        "agent-mlflow.jsonl",
        "litellm.jsonl",
        "bedrock.jsonl",
        "openai-batch.jsonl",
        "pandas.csv.gz",
    ];
    for name in names {
        place.file(name, sample(name));
        let import = |options: &str| {
            place.ok(&format!("record prediction {name} {options}"));
            let fields = [
                "happened_at",
                "subject",
                "model",
                "tool",
                "request",
                "input",
                "output",
                "judgement",
            ];
            let records = Vec::from_iter(
                found(&place, "")
                    .iter()
                    .map(|record| fields.map(|name| record[name].clone())),
            );
            take_verdicts(&place);
            records
        };
        place.ok(&format!(
            "record prediction {name} --mapping {name}.toml --dry-run"
        ));
        assert_eq!(
            import(&format!("--mapping {name}.toml")),
            import(""),
            "{name}"
        );
    }
    place.file(
        "printed.toml",
        place.ok("records preset mlflow").stdout
            + "[tools]\nrefill = { amount = 'amount' }\nrefund = { amount = 'amount' }",
    );
    place.ok("record prediction agent-mlflow.jsonl --mapping printed.toml");
    assert_eq!(take_verdicts(&place), RUN);
}

#[test]
fn names_and_tools_are_closed_lists() {
    let place = place();
    super::calls::revoke_unused(&place, "agent rogue");
    let mapping = "version = 1\nmodel = ['model', 'answer']\nagent = 'agent'\ndefault_model = 'small'\n\
        [[calls]]\nname = 'tool'\narguments = 'args'\n\
        [names]\ntiny = 'small'\ntypo = 'smal'\nshadow = 'unapproved'\nlarge = 'unapproved'\n\
        [tools]\nrefund = { amount = ['sum', 'items.*.sum'] }\n";
    place.file("m.toml", mapping);
    let models = [
        (json!({"risk": 1}), RUN[0]),
        (json!({"model": "tiny"}), RUN[0]),
        (json!({"model": "tiny", "answer": "shadow"}), "no-grant"),
        (json!({"model": "large", "answer": "other"}), RUN[2]),
        (
            json!({"model": "small", "answer": "small-0613"}),
            "unjudged",
        ),
        (json!({"model": "other"}), "unjudged"),
        (json!({"model": "typo"}), "unjudged"),
    ];
    assert_judged(&place, "prediction --mapping m.toml --lenient", &models);
    let call =
        |agent: &str, tool: &str, args: Value| json!({"agent": agent, "tool": tool, "args": args});
    let tools = [
        (
            call("booker", "refund", json!({"sum": 5, "amount": 9000})),
            "agent:booker refund granted",
        ),
        (
            call(
                "booker",
                "refund",
                json!({"sum": 5, "items": [{"sum": 9000}]}),
            ),
            RUN[3],
        ),
        (
            call(
                "booker",
                "refund",
                json!({"sum": "$5", "items": [{"sum": 9000}]}),
            ),
            RUN[3],
        ),
        (
            call("booker", "refund", json!({"sum": "$5"})),
            "agent:booker refund unjudged",
        ),
        (
            call("booker", "refund", json!("REDACTED")),
            "agent:booker refund unjudged",
        ),
        (
            call("booker", "refill", json!({})),
            "agent:booker refill unjudged",
        ),
        (
            call("booker", "wire", json!({})),
            "agent:booker wire out-of-scope",
        ),
        (
            call("rogue", "refund", json!({"sum": "$5"})),
            "agent:rogue refund revoked",
        ),
    ];
    assert_judged(&place, "action --mapping m.toml --lenient", &tools);
    for (kind, cases) in [("prediction", &models[..]), ("action", &tools[..])] {
        let unjudged = cases
            .iter()
            .filter(|(_, verdict)| verdict.ends_with("unjudged"));
        let refused = Vec::from_iter(unjudged.map(|(row, _)| (row.clone(), "refused")));
        assert_judged(&place, &format!("{kind} --mapping m.toml"), &refused);
    }
}

#[test]
fn a_value_that_the_grant_needs_and_the_log_lacks_is_no_violation() {
    let place = Place::founded();
    place.file("weights", "1");
    place.pass("authorize-model small --artifact weights --scope environment=prod");
    place.file(
        "log",
        lines(&[json!({"model": "small", "environment": "prod"})]),
    );
    let preview = place.run("record prediction log --dry-run").exits(1);
    assert!(
        preview.stdout.contains("without a value for artifact"),
        "{preview:?}"
    );
    assert!(
        place
            .run("record prediction log")
            .exits(1)
            .stderr
            .contains("--artifact")
    );
    let cases = [
        (
            json!({"model": "small", "environment": "prod"}),
            "model:small unjudged",
        ),
        (
            json!({"model": "small", "environment": "test"}),
            "model:small out-of-scope",
        ),
    ];
    place.ok("record prediction log --mapping m.toml --artifact weights --dry-run");
    place.ok("record prediction log --mapping m.toml");
    assert_eq!(take_verdicts(&place), [RUN[0]]);
    assert_judged(&place, "prediction --lenient", &cases);
}

#[test]
fn a_bad_mapping_is_refused_with_its_line() {
    let place = place();
    place.file("log", "{\"model\":\"small\"}");
    for (text, line, cause) in [
        ("model = 'model'", 1, "version = 1"),
        ("\nversion = 2", 2, "later Althing"),
        ("version = 1\nmodle = 'model'", 2, "unknown field"),
        ("version = 1\n\nmodel = 'model", 3, ""),
        ("version = 1\ntimezone = 'Europe/Atlantis'", 2, "time zone"),
        ("version = 1\ntime_format = 'european'", 2, "day-first"),
        ("version = 1\n[names]\ngpt-3.5 = 'small'", 3, "needs quotes"),
        (
            "version = 1\n[names]\na = 'small'\nb = 'two words'",
            4,
            "without spaces",
        ),
        (
            "version = 1\n[[calls]]\nname = 'tool'\nmodel = 'model'",
            4,
            "unknown field",
        ),
        (
            "version = 1\n[names]\ntimezone = 'UTC'",
            3,
            "above the first heading",
        ),
        ("version = 1\n[constants]\nward = 'Süd'", 3, "ASCII"),
    ] {
        let told = place
            .run(&format!(
                "record prediction log --mapping {}",
                place.file("m.toml", text)
            ))
            .exits(2);
        assert!(
            told.stderr.contains(&format!("m.toml: line {line}:")) && told.stderr.contains(cause),
            "{told:?}"
        );
    }
    place.file("m.toml", "version = 1\nmodel = 'model'\ntime = 'tmie'");
    let told = place.run("record prediction log --mapping m.toml").exits(1);
    assert!(told.stderr.contains("no time at \"tmie\""), "{told:?}");
    assert!(!place.path("althing-ledger/records").exists());
}

#[test]
fn a_followed_log_keeps_going_and_status_counts_its_unjudged_calls_apart() {
    let place = place();
    let utf16 =
        "\u{feff}version = 1\r\nmodel = 'llm'\r\ntime = 'at'\r\ntimezone = 'Europe/Berlin'\r\n"
            .encode_utf16();
    place.file("m.toml", Vec::from_iter(utf16.flat_map(u16::to_le_bytes)));
    place.file(
        "log",
        lines(&[
            json!({"llm": "other", "at": "2020-05-04 02:00"}),
            json!({"llm": "small"}),
        ]),
    );
    let follow = format!(
        "record prediction --follow log --mapping m.toml --now {}",
        place.now()
    );
    let follower = Follower(place.command(&follow).spawn().unwrap());
    eventually(|| place.run("records find").stdout.lines().count() == 2);
    drop(follower);
    assert_eq!(
        found(&place, "")[0]["happened_at"],
        "2020-05-04T00:00:00.000000Z"
    );
    let (status, verified) = (place.json("status"), place.json("records verify"));
    assert_eq!(status["unauthorized"], json!([]));
    assert_eq!(
        [
            &status["unjudged"][0]["calls"],
            &verified["unjudged"],
            &verified["denied"]
        ],
        [1, 1, 0]
    );
    assert!(
        place
            .ok("status")
            .stdout
            .contains("other: 1 prediction could not be judged")
    );
    assert!(
        place
            .ok("report --since 2020-01-01 --out -")
            .stdout
            .contains("could not be judged")
    );
    // The third record is the confirmation of the stop of `large`, which `status` wrote.
    assert_eq!(take_verdicts(&place)[..2], ["unjudged", RUN[0]]);
}
