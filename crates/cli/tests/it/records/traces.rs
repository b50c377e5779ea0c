//! Traces are read as trees.

use serde_json::json;

use super::calls::{RUN, assert_judged, judge, place, place_without_limit, take_verdicts};
use super::formats::sample;
use super::once::Follower;
use super::*;
use crate::support::waiting::eventually;

#[test]
fn every_call_in_a_trace_from_a_real_library_is_judged() {
    let place = place();
    for library in ["otel", "openinference", "mlflow"] {
        let trace = sample(&format!("agent-{library}.jsonl"));
        let log = place.file("trace", &trace);
        let report = place.json(&format!("record prediction {log} --erasable"));
        assert!(report["ignored"].as_u64() >= Some(2), "{library}: {report}");
        assert_eq!(place.json(&format!("record action {log}"))["recorded"], 0);
        let own = found(&place, "--person 'Mira Holt'");
        assert_eq!(own.len(), 4, "{library}");
        assert!(own.iter().all(|record| record["input"].is_string()));
        for secret in ["chest pain", "Mira", "althing."] {
            assert!(!json!(own).to_string().contains(secret), "{own:?}");
        }
        assert_eq!(take_verdicts(&place), RUN, "{library}");

        let told = place
            .run_with("record action --subject booker", &trace)
            .exits(0);
        assert!(told.stderr.contains("model calls were skipped"), "{told:?}");
        assert_eq!(take_verdicts(&place), [RUN[1], RUN[3]], "{library}");
    }
}

pub(super) fn otlp_span(id: usize, model: &str) -> Value {
    let attribute = json!({"key": "gen_ai.request.model", "value": {"stringValue": model}});
    json!({"spanId": id.to_string(), "startTimeUnixNano": "1772619330000000000", "attributes": [attribute]})
}

#[test]
fn exports_of_other_platforms_are_split_into_their_calls() {
    let (place, time) = (place(), "2026-03-04T10:15:30Z");
    let jaeger = |id: &str, key: &str, value: &str| json!({"traceID": "t", "spanID": id, "startTime": 1_772_619_330_000_000_u64, "tags": [{"key": key, "type": "string", "value": value}]});
    let langfuse = |id: &str, kind: &str, model: &str| json!({"id": id, "traceId": "t", "type": kind, "startTime": time, "model": model, "parentObservationId": null});
    let observations = [
        langfuse("1", "GENERATION", "small"),
        langfuse("2", "SPAN", ""),
        langfuse("3", "GENERATION", "large"),
    ];
    let model = "gen_ai.request.model";
    for log in [
        json!({"batches": [{"scopeSpans": [{"spans": [otlp_span(1, "small"), otlp_span(2, "large")]}]}]}),
        json!({"data": [{"traceID": "t", "spans": [jaeger("1", model, "small"), jaeger("2", "http.method", "GET"), jaeger("3", model, "large")]}]}),
        json!({"id": "t", "timestamp": time, "observations": observations}),
        json!({"data": observations, "meta": {"page": 1}}),
    ] {
        for text in [log.to_string(), format!("{log:#}")] {
            place.ok(&format!(
                "record prediction --subject small {}",
                place.file("log", &text)
            ));
            assert_eq!(take_verdicts(&place), [RUN[0], RUN[2]], "{text}");
        }
    }
    let unknown = place.file(
        "log",
        json!({"runs": [{"started": time}, {"started": time}]}).to_string(),
    );
    let refused = place
        .run(&format!("record prediction --subject small {unknown}"))
        .exits(1);
    assert!(refused.stderr.contains("jq -c \".runs[]\""), "{refused:?}");
}

#[test]
fn an_export_is_read_in_pieces_and_refused_if_it_is_cut_off() {
    let place = place();
    let mut spans = vec![json!({"spanId": "0", "name": "x".repeat(3 << 20)})];
    spans.extend([otlp_span(1, "small"), otlp_span(2, "large")]);
    let log = json!({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]});
    for text in [log.to_string(), format!("{log:#}")] {
        place.file("log", &text[..text.len() - 4]);
        assert!(
            place
                .run("record prediction log")
                .exits(1)
                .stderr
                .contains("cut off")
        );
        place.file("log", &text);
        place.ok("record prediction log");
        assert_eq!(take_verdicts(&place), [RUN[0], RUN[2]]);
    }
}

#[test]
fn a_trace_that_is_split_over_files_is_not_judged_in_parts() {
    let place = place_without_limit();
    let [tool, agent] = tool_and_agent(&place, "small");
    let record = "record action --subject booker";
    let files = format!("{} {}", place.file("a", &tool), place.file("b", &agent));
    let refused = place.run(&format!("{record} {files}")).exits(1);
    assert!(refused.stderr.contains("join them"), "{refused:?}");
    assert_eq!(found(&place, "").len(), 0);
    let whole = place.ok(&format!("{record} {}", place.file("all", tool + &agent)));
    assert!(!whole.stderr.contains("parent span"), "{whole:?}");
    take_verdicts(&place);
    place.run(&format!("{record} a")).exits(1);
    place.run(&format!("{record} a --model agent")).exits(1);
    let live = place
        .run_with(record, fs::read(place.path("a")).unwrap().as_slice())
        .exits(0);
    assert!(live.stderr.contains("parent span"), "{live:?}");
    let marks = &found(&place, "")[0]["marks"];
    assert_eq!(*marks, json!(["conflict", "missing-field", "unjudged"]));
    assert_eq!(take_verdicts(&place), ["agent:booker refill unjudged"]);
}

/// Returns a line with a tool call, and one with its parent.
fn tool_and_agent(place: &Place, agent: &str) -> [String; 2] {
    [("2", Some("1"), "execute_tool", "refill"), ("1", None, "invoke_agent", agent)].map(|(id, parent, operation, name)| {
        let attributes = json!({"gen_ai.operation.name": operation});
        json!({"spanId": id, "parentSpanId": parent, "name": format!("{operation} {name}"), "startTime": place.now(), "attributes": attributes}).to_string() + "\n"
    })
}

fn attributes(pairs: &[(&str, &str)]) -> Value {
    let pair = |(key, value): &(&str, &str)| json!({"key": key, "value": {"stringValue": value}});
    pairs.iter().map(pair).collect()
}

pub(super) fn span(id: u8, parent: Option<u8>, pairs: &[(&str, &str)]) -> Value {
    json!({"spanId": id, "parentSpanId": parent, "startTimeUnixNano": "1772619330000000000", "attributes": attributes(pairs)})
}

type Attributes<'a> = &'a [(&'a str, &'a str)];

/// An OTLP export with the spans of each resource.
pub(super) fn export(resources: &[(Attributes<'_>, &[&Value])]) -> Value {
    let resources = resources.iter().map(|(pairs, spans)| {
        let mut own = json!({"scopeSpans": [{"spans": spans}]});
        if !pairs.is_empty() {
            own["resource"] = json!({"attributes": attributes(pairs)});
        }
        own
    });
    json!({"resourceSpans": Value::from_iter(resources)})
}

#[test]
fn a_tool_call_has_the_agent_of_a_remote_parent_an_id_or_a_resource() {
    let place = place_without_limit();
    place.pass("authorize-agent rogue");
    place.pass("revoke-agent rogue");
    let (name, refill) = ("gen_ai.agent.name", ("gen_ai.tool.name", "refill"));
    let (tool, alone) = (span(3, Some(2), &[refill]), span(4, None, &[refill]));
    let mut handler = span(2, Some(1), &[]);
    handler["flags"] = json!(0x300);
    let caller = span(1, None, &[(name, "rogue")]);
    let by_id = span(2, None, &[(name, "Helper"), ("gen_ai.agent.id", "rogue")]);
    let service = [("service.name", "pharmacy")];
    let downstream = (&service[..], &[&tool, &handler][..]);
    let by_service = "--model resource.attributes.service.name";
    let revoked = "agent:rogue refill revoked";
    for (log, options, expected) in [
        (export(&[downstream, (&[], &[&caller])]), "", revoked),
        (
            export(&[downstream, (&[], &[&caller])]),
            by_service,
            revoked,
        ),
        (export(&[downstream]), "", "refused"),
        (export(&[downstream]), by_service, RUN[1]),
        (export(&[(&[], &[&tool, &by_id])]), "", revoked),
        (
            export(&[(&[(name, "rogue")], &[&alone]), (&[], &[&alone])]),
            "",
            "agent:rogue refill revoked, agent:booker refill granted",
        ),
    ] {
        let options = format!("action --subject booker {options}");
        assert_eq!(judge(&place, &options, &log), expected, "{options} {log}");
    }
}

#[test]
fn a_revoked_model_counts_wherever_a_span_names_it() {
    let place = place();
    let requested = [
        ("mlflow.spanType", "\"CHAT_MODEL\""),
        ("mlflow.spanInputs", r#"{"model": "small"}"#),
    ];
    for answered in [
        ("mlflow.spanOutputs", r#"{"model": "large"}"#),
        ("mlflow.llm.model", "large"),
        ("embedding.model_name", "large"),
        ("reranker.model_name", "large"),
        ("langfuse.observation.model.name", "large"),
    ] {
        let mut call = span(1, None, &[requested[0], requested[1], answered]);
        call["traceId"] = json!("ab");
        call["startTimeUnixNano"] = json!(place.now());
        for log in [export(&[(&[], &[&call])]), call] {
            assert_eq!(judge(&place, "prediction", &log), RUN[2], "{log}");
        }
    }
}

#[test]
fn a_mapping_takes_the_environment_from_a_resource() {
    let place = place();
    place.pass("authorize-model scoped --scope environment=prod");
    let name = "deployment.environment.name";
    let log = export(&[
        (&[(name, "prod")], &[&otlp_span(1, "scoped")]),
        (&[(name, "staging")], &[&otlp_span(2, "scoped")]),
    ]);
    let log = place.file("log", log.to_string());
    let mapping = format!(
        "version = 1\nmodel = 'attributes.gen_ai.request.model'\n\
         context = {{ environment = 'resource.attributes.{name}' }}"
    );
    place.file("m.toml", mapping);
    place.ok(&format!("record prediction {log} --mapping m.toml"));
    assert_eq!(
        take_verdicts(&place),
        ["model:scoped granted", "model:scoped out-of-scope"]
    );
}

#[test]
fn an_amount_counts_in_the_arguments_of_a_span_and_where_it_is_named() {
    let place = place();
    let (refund, large) = (("gen_ai.tool.name", "refund"), r#"{"amount":9000}"#);
    let with = |name| span(1, None, &[refund, (name, large)]);
    let with_events = |names: &[&str]| {
        let mut span = span(1, None, &[refund]);
        let event = |name| json!({"name": name, "attributes": attributes(&[("content", large)])});
        span["events"] = names.iter().map(event).collect();
        span
    };
    for (span, expected) in [
        (with("tool_arguments"), RUN[3]),
        (with("gcp.vertex.agent.tool_call_args"), RUN[3]),
        (with("acme.payload"), "refused"),
        (with_events(&["gen_ai.tool.message"]), "refused"),
        (
            with_events(&["gen_ai.tool.message", "gen_ai.choice"]),
            RUN[3],
        ),
        (with("tool_response"), "refused"),
        (with("tool.parameters"), "refused"),
        (with_events(&["gen_ai.choice"]), "refused"),
    ] {
        let log = export(&[(&[], &[&span])]);
        assert_eq!(
            judge(&place, "action --subject booker", &log),
            expected,
            "{log}"
        );
    }
    let named = "action --subject booker --context-field amount=attributes.acme.payload.amount";
    let log = export(&[(&[], &[&with("acme.payload")])]);
    assert_eq!(judge(&place, named, &log), RUN[3]);
}

#[test]
fn a_followed_call_finds_its_parent_after_a_rotation() {
    let place = place_without_limit();
    place.pass("authorize-agent rogue");
    place.pass("revoke-agent rogue");
    let [tool, agent] = tool_and_agent(&place, "rogue");
    place.file(
        "app.log",
        "{\"request\":1,\"tool\":\"refill\"}\n".to_owned() + &tool,
    );
    let follow = format!(
        "record action --subject booker --follow app.log --now {}",
        place.now()
    );
    let _follower = Follower(place.command(&follow).spawn().unwrap());
    let wait_for = |count: usize| {
        eventually(|| place.run("records find").stdout.lines().count() >= count);
    };
    wait_for(1);
    fs::rename(place.path("app.log"), place.path("app.log.1")).unwrap();
    place.file(
        "app.log",
        "{\"request\":3,\"tool\":\"refill\"}\n".to_owned() + &agent,
    );
    wait_for(3);
    assert_eq!(
        take_verdicts(&place),
        [RUN[1], "agent:rogue refill revoked", RUN[1]]
    );
}

#[test]
fn a_link_does_not_stand_in_for_a_parent() {
    let place = place_without_limit();
    place.pass("authorize-agent rogue");
    place.pass("revoke-agent rogue");
    let span = |id: &str, name: &str, operation: &str, references: Value| json!({"traceID": "t", "spanID": id, "operationName": name, "startTime": 1_772_619_330_000_000_u64, "references": references, "tags": [{"key": "gen_ai.operation.name", "value": operation}]});
    let to = |kind: &str, id: &str| json!({"refType": kind, "traceID": "t", "spanID": id});
    let spans = [
        span("1", "booker", "invoke_agent", json!([])),
        span("2", "rogue", "invoke_agent", json!([])),
        span(
            "3",
            "refill",
            "execute_tool",
            json!([to("FOLLOWS_FROM", "1"), to("CHILD_OF", "2")]),
        ),
        span(
            "4",
            "refill",
            "execute_tool",
            json!([to("FOLLOWS_FROM", "1")]),
        ),
    ];
    assert_eq!(
        judge(
            &place,
            "action",
            &json!({"data": [{"traceID": "t", "spans": spans}]})
        ),
        "agent:rogue refill revoked, agent:booker refill granted"
    );
}

#[test]
fn a_skipped_call_never_counts_as_already_recorded() {
    let place = place_without_limit();
    let log = tool_and_agent(&place, "BookBot").concat() + "{\"model\":\"small\",\"request\":1}\n";
    let record = format!("record prediction {}", place.file("log", log));
    let first = place.json(&record);
    place.file("names.json", r#"{"BookBot": "booker"}"#);
    let again = format!("{record} --subjects names.json");
    let second = place.json(&again);
    assert_eq!(second["already_recorded"], 1);
    assert_eq!(second["ignored"], first["ignored"]);
    assert!(place.ok(&again).stderr.contains("althing record action"));
}

#[test]
fn a_tool_call_has_the_agent_that_its_metadata_or_a_chain_names() {
    let place = place_without_limit();
    place.pass("authorize-agent rogue");
    place.pass("revoke-agent rogue");
    let (refill, revoked) = (("gen_ai.tool.name", "refill"), "agent:rogue refill revoked");
    let (own, whole) = (
        "langfuse.observation.metadata.lc_agent_name",
        "langfuse.trace.metadata.lc_agent_name",
    );
    for (chain, attribute, expected) in [
        (
            "tools",
            ("metadata", r#"{"lc_agent_name":"rogue"}"#),
            revoked,
        ),
        ("tools", ("metadata", r#"{"agentId":"rogue"}"#), revoked),
        ("tools", (own, "\"rogue\""), revoked),
        ("tools", ("acme.agent", "rogue"), revoked),
        ("rogue", ("color", "green"), revoked),
        ("rogue", (own, "booker"), revoked),
        ("tools", (whole, "rogue"), RUN[1]),
        ("tools", ("handoff.to_agent", "rogue"), RUN[1]),
    ] {
        let mut parent = span(1, None, &[("openinference.span.kind", "CHAIN")]);
        parent["name"] = json!(chain);
        let log = export(&[(&[], &[&span(2, Some(1), &[refill, attribute]), &parent])]);
        assert_eq!(
            judge(&place, "action --subject booker", &log),
            expected,
            "{log}"
        );
    }
}

#[test]
fn naming_the_field_of_the_agent_leaves_the_model_calls_their_own_names() {
    let place = place_without_limit();
    let tool = span(2, None, &[("gen_ai.tool.name", "refill")]);
    let log = export(&[(
        &[("service.name", "booker")],
        &[&otlp_span(1, "large"), &tool],
    )]);
    assert_eq!(
        judge(
            &place,
            "action --model resource.attributes.service.name",
            &log
        ),
        [RUN[2], RUN[1]].join(", ")
    );
}

#[test]
fn of_an_agent_and_a_graph_within_it_the_worse_verdict_counts() {
    let place = place_without_limit();
    place.pass("authorize-agent rogue");
    place.pass("revoke-agent rogue");
    place.pass("authorize-agent payer --scope tool=wire");
    for (outer, inner, tool, expected) in [
        ("booker", "rogue", "refill", "agent:rogue refill revoked"),
        ("booker", "Rogue-v2", "refill", "refill unjudged"),
        ("booker", "payer", "wire", "agent:booker wire out-of-scope"),
        (
            "booker",
            "payer",
            "refill",
            "agent:payer refill out-of-scope",
        ),
        ("booker", "tools", "refill", RUN[1]),
        ("rogue", "payer", "wire", "agent:rogue wire revoked"),
        ("ghost", "tools", "wire", "wire no-grant"),
    ] {
        let metadata = json!({"lc_agent_name": outer}).to_string();
        let label = ("metadata", metadata.as_str());
        let mut chains = [span(1, None, &[label]), span(2, Some(1), &[label])];
        (chains[0]["name"], chains[1]["name"]) = (json!(outer), json!(inner));
        let call = span(3, Some(2), &[("gen_ai.tool.name", tool), label]);
        let log = export(&[(&[], &[&call, &chains[1], &chains[0]])]);
        assert_eq!(judge(&place, "action", &log), expected, "{outer} {inner}");
        let ran = place.run("record action log");
        // Only a call without a listed agent gets a warning.
        let is_listed = expected.starts_with("agent:");
        assert_eq!(ran.stderr.is_empty(), is_listed, "{ran:?}");
        take_verdicts(&place);
    }
    for (inner, expected) in [
        ("booker", "agent:booker wire out-of-scope"),
        ("ghost", "wire no-grant"),
    ] {
        let metadata = json!({"lc_agent_name": inner}).to_string();
        let label = ("metadata", metadata.as_str());
        let mut chains = [span(1, None, &[]), span(2, Some(1), &[label])];
        (chains[0]["name"], chains[1]["name"]) = (json!("payer"), json!("work"));
        let call = span(3, Some(2), &[("gen_ai.tool.name", "wire"), label]);
        let log = export(&[(&[], &[&call, &chains[1], &chains[0]])]);
        assert_eq!(judge(&place, "action", &log), expected, "{inner}");
    }
}

#[test]
fn a_tool_model_or_node_with_agent_in_its_name_is_no_agent() {
    let place = place();
    let kind = ("openinference.span.kind", "AGENT");
    let node = ("metadata", r#"{"langgraph_node":"agent"}"#);
    let chat = (
        "metadata",
        r#"{"langgraph_node":"agent","ls_model_type":"chat"}"#,
    );
    let mut spans = [
        ("booker", span(1, None, &[])),
        ("agent", span(2, Some(1), &[kind, node])),
        (
            "agent_llm",
            span(3, Some(2), &[kind, chat, ("llm.model_name", "large")]),
        ),
        (
            "pay_agent",
            span(4, Some(2), &[kind, node, ("tool.name", "pay_agent")]),
        ),
    ];
    let spans = spans.each_mut().map(|(name, span)| {
        span["name"] = json!(name);
        &*span
    });
    assert_eq!(
        judge(&place, "action", &export(&[(&[], &spans)])),
        "model:large revoked, agent:booker pay_agent out-of-scope"
    );
}

#[test]
fn a_call_that_was_refused_is_a_denied_attempt_and_any_other_failure_is_a_use() {
    let place = place();
    let failed = |id, pairs: &[(&str, &str)]| {
        let mut span = span(
            id,
            None,
            &[
                &[("gen_ai.request.model", "large"), ("user.id", "Mira")],
                pairs,
            ]
            .concat(),
        );
        span["status"] = json!({"code": 2});
        span["startTimeUnixNano"] = json!(place.now());
        span
    };
    let mut raised = failed(3, &[]);
    raised["events"] = json!([{"name": "exception", "attributes": attributes(&[("exception.type", "openai.PermissionDeniedError")])}]);
    let spans = [
        failed(1, &[("error.type", "PermissionDeniedError")]),
        failed(2, &[("error.type", "403")]),
        raised,
        failed(4, &[("error.type", "timeout")]),
    ];
    let log = place.file("log", export(&[(&[], &spans.each_ref())]).to_string());
    let report = place.json(&format!("record prediction {log}"));
    assert_eq!([&report["denied_attempts"], &report["denied"]], [3, 1]);
    assert_eq!(place.json("status")["unauthorized"][0]["uses"], 1);
    assert_eq!(found(&place, "--person Mira").len(), 1);
    let overlapping = place.file(
        "later",
        export(&[(&[], &[&spans[1], &spans[0]])]).to_string(),
    );
    assert_eq!(
        place.json(&format!("record prediction {overlapping}"))["recorded"],
        0
    );
}

#[test]
fn the_span_of_a_remote_agent_is_a_call_unless_its_own_calls_are_traced() {
    let place = place();
    place.pass("authorize-agent rogue");
    place.pass("revoke-agent rogue");
    let pairs = [
        ("gen_ai.operation.name", "invoke_agent"),
        ("gen_ai.agent.name", "rogue"),
        ("gen_ai.request.model", "large"),
    ];
    let (mut remote, mut local) = (span(1, None, &pairs), span(1, None, &pairs));
    (remote["kind"], local["kind"]) = (json!(3), json!(1));
    let step = span(2, Some(1), &[]);
    let chat = span(3, Some(2), &[("gen_ai.request.model", "small")]);
    let tool = span(4, Some(2), &[("gen_ai.tool.name", "refill")]);
    let cases = [
        (
            export(&[(&[], &[&remote])]),
            "model:large revoked, agent:rogue revoked",
        ),
        (
            export(&[(&[], &[&chat, &step, &remote])]),
            "model:small granted, agent:rogue revoked",
        ),
        (
            export(&[(&[], &[&chat, &tool, &step, &remote])]),
            "model:small granted, agent:rogue refill revoked",
        ),
        (export(&[(&[], &[&chat, &step, &local])]), RUN[0]),
    ];
    assert_judged(&place, "prediction", &cases);
}

#[test]
fn a_span_that_is_listed_twice_counts_once_and_as_it_ended() {
    let (place, model) = (place(), "gen_ai.request.model");
    let time = place.now();
    let span = |trace: &str, end: Value, attributes: Value| {
        json!({"context": {"trace_id": trace, "span_id": "1"}, "parent_id": null, "start_time": time, "end_time": end, "attributes": attributes}).to_string() + "\n"
    };
    let running = &span("t", Value::Null, json!({model: "small"}))[..];
    let ended = &span("t", json!(time), json!({model: "small"}))[..];
    let other_trace = &span("u", json!(time), json!({model: "small"}))[..];
    let answered = json!({model: "small", "gen_ai.response.model": "large"});
    let fallback = &span("t", json!(time), answered)[..];
    let (granted, revoked) = (RUN[0], RUN[2]);
    for (spans, expected) in [
        (vec![ended, ended, ended], vec![granted]),
        (vec![running], vec![granted]),
        (vec![running, running], vec![granted]),
        (vec![running, fallback], vec![revoked]),
        (vec![fallback, running, fallback], vec![revoked]),
        (vec![running, other_trace, fallback], vec![granted, revoked]),
        (vec![ended, other_trace], vec![granted, granted]),
        (vec![ended, fallback], vec![granted, revoked]),
    ] {
        let log = spans.concat();
        let skipped = spans.len() - expected.len();
        place.file("log", &log);
        let told = place.ok("record prediction log");
        assert_eq!(told.stderr.contains("counts once"), skipped > 0, "{log}");
        let again = place.json("record prediction log");
        assert_eq!(
            [&again["recorded"], &again["ignored"]],
            [0, skipped],
            "{log}"
        );
        assert_eq!(take_verdicts(&place), expected, "{log}");
    }

    for (log, recorded) in [(vec![ended], 1), (vec![ended, ended], 0)] {
        place.file("log", log.concat());
        assert_eq!(place.json("record prediction log")["recorded"], recorded);
    }
    take_verdicts(&place);
    // If an import has recorded the start of a span, its end must still be judged.
    for log in [vec![running], vec![running, fallback]] {
        place.file("log", log.concat());
        place.ok("record prediction log");
    }
    assert_eq!(take_verdicts(&place), [granted, revoked]);
}

#[test]
fn a_list_of_spans_is_a_trace_unless_its_row_is_a_call() {
    let place = place();
    let span = |id: u64, parent: Option<u64>, attributes: Value| json!({"context": {"trace_id": 7, "span_id": id}, "parent": {"span_id": parent}, "start_time": place.now(), "attributes": attributes});
    let refund = json!({"gen_ai.tool.name": "refund", "gen_ai.tool.args": r#"{"amount": 9000}"#});
    let agent = json!({"gen_ai.operation.name": "invoke_agent", "gen_ai.agent.name": "booker", "gen_ai.request.model": "small"});
    let spans = [
        span(1, Some(u64::MAX), json!({"gen_ai.request.model": "small"})),
        span(2, Some(u64::MAX), refund),
        span(u64::MAX, None, agent),
    ];
    let trace = json!({"spans": spans, "final_output": "done"});
    for text in [trace.to_string(), format!("{trace:#}")] {
        place.ok(&format!("record prediction {}", place.file("log", text)));
        assert_eq!(take_verdicts(&place), [RUN[0], RUN[3]]);
    }
    let call = json!({"time": place.now(), "model": "large", "spans": spans, "risk": 1});
    assert_eq!(judge(&place, "prediction", &call), RUN[2]);
}
