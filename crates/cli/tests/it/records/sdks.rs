//! The spans that the providers' SDKs send. `.ci/integrations` checks these shapes against the SDKs themselves.

use serde_json::json;

use super::calls::{RUN, judge, place, place_without_limit, take_verdicts};
use super::traces::{export, span};
use super::*;

const OPERATION: &str = "gen_ai.operation.name";
const MODEL: &str = "gen_ai.request.model";

fn named(name: &str, mut span: Value) -> Value {
    span["name"] = json!(name);
    span
}

#[test]
fn a_span_names_an_agent_only_in_the_form_of_the_conventions() {
    let place = place_without_limit();
    place.pass("authorize-agent rogue");
    place.pass("revoke-agent rogue");
    let invoke = [(OPERATION, "invoke_agent")];
    let tool = span(3, Some(2), &[("gen_ai.tool.name", "refill")]);
    let booker = named("invoke_agent booker", span(1, None, &invoke));
    let below_booker = |name: &str| {
        let runner = named(name, span(2, Some(1), &invoke));
        export(&[(&[], &[&tool, &runner, &booker])])
    };
    let runner = named("sdk.tool_runner", span(2, None, &invoke));
    let resource = [("gen_ai.agent.name", "booker")];

    for (log, expected) in [
        (below_booker("sdk.tool_runner"), RUN[1]),
        (below_booker("invoke_agent"), RUN[1]),
        (export(&[(&resource, &[&tool, &runner])]), RUN[1]),
        (below_booker("invoke_agent ghost"), "refill no-grant"),
        // A known name still counts, or a revoked agent could act under the name of its caller.
        (below_booker("rogue"), "agent:rogue refill revoked"),
        (export(&[(&[], &[&tool, &runner])]), "refused"),
    ] {
        assert_eq!(judge(&place, "action", &log), expected, "{log}");
    }
}

fn answer(id: u8, parent: Option<u8>, model: &str, response: &str) -> Value {
    let pairs = [
        (OPERATION, "chat"),
        (MODEL, model),
        ("gen_ai.response.id", response),
    ];
    span(id, parent, &pairs)
}

#[test]
fn nested_spans_count_once_only_with_the_same_response_and_models() {
    let place = place();
    let outer = answer(1, None, "small", "a");
    let inner = answer(2, Some(1), "small", "a");
    let innermost = answer(3, Some(2), "small", "a");
    let retry = span(2, Some(1), &[]);
    let beside = answer(2, None, "small", "a");
    let other_response = answer(2, Some(1), "small", "b");
    let other_model = answer(2, Some(1), "large", "a");
    let mut fallback = inner.clone();
    let answered = json!({"key": "gen_ai.response.model", "value": {"stringValue": "large"}});
    fallback["attributes"]
        .as_array_mut()
        .unwrap()
        .push(answered);
    let no_ids = [
        answer(2, Some(1), "small", ""),
        answer(1, None, "small", ""),
    ];
    let own_parent = answer(1, Some(1), "small", "a");

    let (granted, revoked) = (RUN[0], RUN[2]);
    for (spans, expected) in [
        (vec![&inner, &outer], vec![granted]),
        (vec![&outer, &inner], vec![granted]),
        (vec![&innermost, &inner, &outer], vec![granted]),
        (vec![&innermost, &retry, &outer], vec![granted]),
        (vec![&inner], vec![granted]),
        (vec![&own_parent], vec![granted]),
        (vec![&beside, &outer], vec![granted, granted]),
        (vec![&other_response, &outer], vec![granted, granted]),
        (vec![&no_ids[0], &no_ids[1]], vec![granted, granted]),
        (vec![&other_model, &outer], vec![revoked, granted]),
        (vec![&fallback, &outer], vec![revoked, granted]),
    ] {
        let log = place.file("log", export(&[(&[], &spans)]).to_string());
        let told = place.ok(&format!("record prediction {log}"));
        if expected.len() == 1 {
            assert_eq!(told.stderr, "", "{spans:?}");
        }
        assert_eq!(take_verdicts(&place), expected, "{spans:?}");
    }
}

const TOKENS: [(&str, &str); 2] = [
    ("gen_ai.usage.prompt_tokens", "12"),
    ("gen_ai.usage.completion_tokens", "40"),
];

/// The span that vLLM writes for a request.
fn served(id: u8, parent: Option<u8>, request: &str) -> Value {
    let pairs = [TOKENS[0], TOKENS[1], ("gen_ai.request.id", request)];
    named("llm_request", span(id, parent, &pairs))
}

#[test]
fn a_request_to_vllm_is_a_call_of_the_mappings_model() {
    let place = place();
    let log = export(&[(&[], &[&served(1, None, "chatcmpl-1")])]);
    let preset = place.ok("records preset otel").stdout;
    for (model, expected) in [("small", RUN[0]), ("large", RUN[2])] {
        place.file("m.toml", format!("default_model = '{model}'\n{preset}"));
        assert_eq!(judge(&place, "prediction --mapping m.toml", &log), expected);
    }

    assert_eq!(judge(&place, "prediction", &log), "refused");

    place.ok("record prediction log --mapping m.toml");
    let records = found(&place, "--request chatcmpl-1");
    assert_eq!(records.len(), 1);
    let output = records[0]["output"].as_str().unwrap();
    assert!(
        TOKENS.iter().all(|(name, _)| output.contains(name)),
        "{output}"
    );
}

#[test]
fn a_request_to_vllm_counts_once_below_its_client_and_its_agent() {
    let place = place();
    let request = served(2, Some(1), "a");
    let agent = span(
        1,
        None,
        &[(OPERATION, "invoke_agent"), TOKENS[0], TOKENS[1]],
    );
    let unlabelled = named("agent run", span(1, None, &TOKENS));
    let workflow = span(1, None, &[(OPERATION, "invoke_workflow"), TOKENS[0]]);
    let namesake = named("llm_request", span(1, None, &[]));

    let (granted, revoked) = (RUN[0], RUN[2]);
    for (parent, expected) in [
        (agent, vec![granted]),
        (unlabelled, vec![granted]),
        (named("llm_request", workflow), vec![granted]),
        (namesake, vec![granted]),
        (answer(1, None, "small", "a"), vec![granted]),
        (answer(1, None, "large", "a"), vec![revoked]),
        (answer(1, None, "large", "b"), vec![granted, revoked]),
    ] {
        let log = export(&[(&[], &[&request, &parent])]);
        let verdicts = judge(&place, "prediction --subject small", &log);
        assert_eq!(verdicts, expected.join(", "), "{parent}");
    }
}

#[test]
fn the_main_agent_of_a_process_answers_for_its_tool_calls() {
    let place = place_without_limit();
    place.pass("authorize-agent rogue");
    place.pass("revoke-agent rogue");
    let refill = ("gen_ai.tool.name", "refill");
    let alone = span(1, None, &[refill]);
    let of_booker = span(1, None, &[refill, ("gen_ai.agent.name", "booker")]);
    let revoked = "agent:rogue refill revoked";

    for key in ["gen_ai.main_agent.name", "gen_ai.main_agent.id"] {
        for (main_agent, tool, expected) in [
            ("booker", &alone, RUN[1]),
            ("rogue", &alone, revoked),
            ("rogue", &of_booker, revoked),
            ("Front desk", &of_booker, RUN[1]),
        ] {
            let log = export(&[(&[(key, main_agent)], &[tool])]);
            assert_eq!(judge(&place, "action", &log), expected, "{log}");
        }
    }
}

#[test]
fn a_call_still_counts_if_the_mapping_leaves_one_of_its_two_spans_out() {
    let place = place();
    let outer = named("outer", answer(1, None, "large", "a"));
    let inner = named("inner", answer(2, Some(1), "large", "a"));
    let log = export(&[(&[], &[&inner, &outer])]);
    for rule in ["skip", "where"] {
        for name in ["outer", "inner"] {
            let rules =
                format!("version = 1\nmodel = 'althing.actor'\n{rule} = {{ name = '{name}' }}");
            place.file("m.toml", &rules);
            let verdicts = judge(&place, "prediction --mapping m.toml", &log);
            assert_eq!(verdicts, RUN[2], "{rules}");
        }
    }
}

#[test]
fn only_an_operation_that_runs_a_model_is_a_call() {
    let place = place();
    let running = "chat text_completion generate_content embeddings transcribe";
    let others = "fetch_response count_tokens retrieval plan create_agent invoke_workflow search_memory \
                  create_memory update_memory upsert_memory delete_memory create_memory_store delete_memory_store";
    let stated = |operations: &str, id: u8| {
        let spans = operations.split(' ').zip(id..);
        Vec::from_iter(
            spans.map(|(name, id)| span(id, None, &[(OPERATION, name), (MODEL, "large")])),
        )
    };
    let unstated = |id, name| named(name, span(id, None, &[(MODEL, "large")]));

    let mut spans = [stated(running, 1), stated(others, 10)].concat();
    spans.push(unstated(30, "anthropic.messages.count_tokens"));
    // A new session may come with its first message.
    spans.push(unstated(31, "anthropic.sessions.create"));
    let log = export(&[(&[], &Vec::from_iter(&spans))]);
    assert_eq!(judge(&place, "prediction", &log), [RUN[2]; 6].join(", "));
}

#[test]
fn openinference_is_judged_by_the_requested_model() {
    let pairs = [
        ("openinference.span.kind", "LLM"),
        ("llm.request.model_name", "large"),
        ("llm.response.model_name", "snapshot-7"),
        ("llm.model_name", "snapshot-7"),
    ];
    let log = export(&[(&[], &[&span(1, None, &pairs)])]);
    assert_eq!(judge(&place(), "prediction", &log), RUN[2]);
}
