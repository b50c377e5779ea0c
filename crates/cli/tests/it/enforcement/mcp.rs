//! `althing mcp` between a test that plays the client and a simple server.

use rustix::process::Signal;
use serde_json::{Value, json};

use super::{Group, Running, TIMEOUT};
use crate::support::waiting::eventually;

fn call(params: &str) -> String {
    format!(r#"{{"jsonrpc":"2.0","id":7,"method":"tools/call","params":{params}}}"#)
}

fn pay(arguments: &str) -> String {
    call(&format!(r#"{{"name":"pay","arguments":{arguments}}}"#))
}

/// With `cat` as the server, whatever is forwarded comes back unchanged.
#[test]
fn tool_calls_are_checked_and_recorded() {
    const SCOPE: &str = "--scope tool=pay --scope tool=resources/read --scope max_amount=100";
    for is_remote in [false, true] {
        let group = Group::granting("authorize-model other");
        let parent = group.decide("authorize-agent booker");
        group.decide(&format!("delegation helper --parent {parent} {SCOPE}"));
        let (line, server) = (
            "mcp helper --map amount=total -- cat",
            is_remote.then(|| group.serve()),
        );
        let mut mcp = server.as_ref().map_or_else(
            || group.start(line),
            |(_, url)| group.start_remote(url, line),
        );
        let allowed = pay(r#"{"total":19.99,"account":123456789012345678901234567890}"#);
        let (read, list) = (
            r#"{"id":1,"method":"resources/read"}"#,
            r#"{"id":1,"method":"tools/list"}"#,
        );
        for message in [&allowed, read, list] {
            assert_eq!(mcp.send(message).line(), message);
        }
        for message in [
            call(r#"{"name":"delete"}"#),
            pay(r#"{"total":100.000000000000000001}"#),
            pay(r#"{"total":"5000"}"#),
            pay(r#"{"total":[5000]}"#),
            pay(r#"{"Total":5000}"#),
        ] {
            let response = mcp.send(&message).json();
            assert_eq!(
                (&response["id"], &response["result"]["isError"]),
                (&json!(7), &json!(true)),
                "{message}"
            );
        }
        // These come back as the responses, so the freeze finds nothing to cancel.
        for id in [7, 1, 1] {
            mcp.send(&json!({"id": id, "result": {}}).to_string())
                .line();
        }
        group.decide("emergency-freeze helper");
        assert!(mcp.send(&allowed).line().contains("frozen"));
        assert_eq!(mcp.send(read).json()["error"]["code"], 403);
        assert_eq!(mcp.send(list).line(), list);
        mcp.child.stdin.take();
        assert_eq!(mcp.exit_code(), Some(0));
        if let Some((server, _)) = server {
            server.signal(Signal::TERM);
            assert_eq!(server.exit_code(), Some(0));
        }
        assert_eq!(group.stop_report()["denied"], 2);
        let records = group.run("records find").stdout;
        assert_eq!(
            records.matches(r#""reason":"granted""#).count(),
            2,
            "{records}"
        );
        assert!(!records.contains("account") && !records.contains("althing_answer"));
    }
}

#[test]
fn messages_that_a_server_could_read_differently_are_not_forwarded() {
    let group = Group::granting("authorize-agent booker");
    let mut mcp = group.start("mcp booker -- cat");
    for message in [
        format!("[{}]", pay("{}")),
        pay("{}").repeat(2),
        pay("{}").replace("method", "Method"),
        pay("{}").replace("arguments", "argumentſ"),
        pay(r#"{"to":[{"a":1,"A":2}]}"#),
        pay(r#""{}""#),
        call(r#"{"name":"delete","n\u0061me":"pay"}"#),
        call("{}"),
        " ".repeat(32 << 20) + &pay("{}"),
    ] {
        let response = mcp.send(&message).json();
        assert_eq!(
            (&response["id"], &response["error"]["code"]),
            (&json!(7), &json!(-32600)),
            "{}",
            message.trim()
        );
    }
    // No error without a request's id is valid for both official clients.
    for message in [
        "not JSON",
        r#"{"id":null,"Method":"x"}"#,
        r#"{"id":7,"result":{"a":1,"a":2}}"#,
    ] {
        mcp.send(message);
    }
    let nested = format!("{{\"method\":\"ping\",\"params\":\r{}\r}}", pay("{}"));
    assert_eq!(mcp.send(&nested).line(), nested.replace('\r', " "));
}

/// Lists the tools in `tools.json` over two pages. Answers other requests with the messages in their `_meta`, and
/// reports each response that it gets.
const SERVER: &str = r#"
import json, sys
for line in sys.stdin:
    request = json.loads(line)
    params = request.get("params")
    if "method" not in request:
        messages = [{"method": "notifications/message", "params": request}]
    elif "id" not in request:
        messages = []
    elif request["method"] == "tasks/cancel":
        messages = [{"id": request["id"], "result": {"taskId": params["taskId"], "status": "cancelled"}}]
    elif request["method"] == "tools/list":
        page = {"tools": json.load(open("tools.json"))} if "cursor" in params else {"tools": [], "nextCursor": "2"}
        messages = [{"id": request["id"], "result": page}]
    else:
        messages = params.get("_meta", {}).get("say", [{"id": request["id"], "result": {"content": "done"}}])
    for message in messages:
        print(json.dumps(message), flush=True)
"#;

fn connect(group: &Group, options: &str) -> Running {
    let order =
        json!({"properties": {"amount": {}, "total": {}, "parent": {"$ref": "#/$defs/Order"}}});
    let nested = json!({"anyOf": [{"$ref": "#/$defs/Order"}, {"type": "null"}]});
    let line = json!({"properties": {"amount": {}}});
    let tools = json!([
        {"name": "pay", "inputSchema": {"properties": {"amount": {"default": 5000}}}},
        {"name": "order", "inputSchema": {"properties": {"order": nested}, "$defs": {"Order": order}}},
        {"name": "cart", "inputSchema": {"properties": {"lines": {"items": line}}}},
        {"name": "search", "inputSchema": {"properties": {"text": {"type": "string"}}}},
        {"name": "split", "inputSchema": {"properties": {"to": {"additionalProperties": line}}}},
        {"name": "encoded", "inputSchema": {"$ref": "#/$defs/O%3CT%3E", "$defs": {"O<T>": line}}},
        {"name": "anchored", "inputSchema": {"$ref": "#O", "$defs": {"x": {"$anchor": "O", "allOf": [line]}}}},
        {"name": "dependent", "inputSchema": {"dependentSchemas": {"x": line}}},
        {"name": "remote", "inputSchema": {"$ref": "other.json"}},
        {"name": "parse", "inputSchema": {"properties": {"text": {"type": "string", "contentMediaType": "application/json"}}}},
        {"name": "wipe", "inputSchema": {"properties": {}}},
        {"name": "anything", "inputSchema": {"type": "object"}},
        {"name": "usual", "inputSchema": {"properties": {"order": {"default": {"amount": 5000}}}}},
    ]);
    connect_to(group, options, &tools)
}

fn connect_to(group: &Group, options: &str, tools: &Value) -> Running {
    group.0.file("tools.json", tools.to_string());
    group.0.file("server.py", SERVER);
    group.start(&format!("mcp booker {options} -- python3 server.py"))
}

/// Sends a request, and returns the first message that comes back when the server says `say`.
fn ask(mcp: &mut Running, id: u32, method: &str, mut params: Value, say: &[&Value]) -> Value {
    params["_meta"] = json!({"say": say});
    mcp.send(&json!({"id": id, "method": method, "params": params}).to_string())
        .json()
}

/// The server's request for a form with these fields. Its id is `q`.
fn form(fields: &[&str]) -> Value {
    let properties = Value::from_iter(fields.iter().map(|field| (*field, json!({}))));
    let params = json!({"requestedSchema": {"properties": properties}});
    json!({"id": "q", "method": "elicitation/create", "params": params})
}

/// Answers the request `q`, and returns what the server gets instead, if the answer is refused.
fn refusal_of(mcp: &mut Running, content: &Value) -> Option<String> {
    let answer = json!({"id": "q", "result": {"action": "accept", "content": content}});
    let received = mcp.send(&answer.to_string()).json();
    (received["params"] != answer).then(|| received["params"]["error"]["message"].to_string())
}

/// Has the server send a message by itself.
fn say(mcp: &mut Running, message: &Value) {
    let pong = json!({"id": 99, "result": {}});
    assert_eq!(ask(mcp, 99, "ping", json!({}), &[message, &pong]), *message);
    assert_eq!(mcp.json(), pong);
}

fn actions(group: &Group) -> usize {
    group
        .run("records find")
        .stdout
        .matches(r#""reason":"granted""#)
        .count()
}

#[test]
fn a_mapped_value_that_no_grant_could_list_matters_only_where_it_is_restricted() {
    let group = Group::granting("authorize-agent booker --scope tool=read");
    group.decide("authorize-agent booker --scope tool=write --scope path=notes.txt");
    group.decide("authorize-agent booker --scope tool=pay --scope max_path=5");
    let mut mcp = group.start("mcp booker --map path -- cat");
    let with = |tool: &str, path: &Value| {
        call(&json!({"name": tool, "arguments": {"path": path}}).to_string())
    };

    let allowed = with("write", &json!("notes.txt"));
    assert_eq!(mcp.send(&allowed).line(), allowed);
    let paths = json!([
        "Übersicht.txt",
        "",
        "two\nlines",
        "long".repeat(100),
        ["notes.txt", "b"]
    ]);
    for path in paths.as_array().unwrap() {
        let read = with("read", path);
        assert_eq!(mcp.send(&read).line(), read);
        for tool in ["write", "pay"] {
            let response = mcp.send(&with(tool, path)).json();
            assert_eq!(response["result"]["isError"], true, "{tool} {path}");
            let reason = response["result"]["content"][0]["text"].to_string();
            assert!(tool == "pay" || reason.contains("without path"), "{reason}");
        }
    }
}

#[test]
fn a_limit_applies_wherever_the_amount_is() {
    const MAP: &str = "--map amount=order.total";
    const NAMED: &str = "--map amount=amount";
    const STAR: &str = "--map amount=amount --map amount=to.*.sum";
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let cases = [
        ("", "pay", r#"{"amount":100}"#, true),
        ("", "pay", r#"{"amount":5000}"#, false),
        ("", "pay", "{}", false),
        ("", "pay", r#"{"amount":null}"#, false),
        (NAMED, "search", "{}", true),
        (NAMED, "search", r#"{"free":[{"Amount":5000}]}"#, false),
        (NAMED, "search", r#"{"free":"{\"amount\":5000}"}"#, false),
        (
            NAMED,
            "search",
            r#"{"free":"[{\"\\u0061mount\":5000}]"}"#,
            false,
        ),
        (NAMED, "search", r#"{"text":"{\"amount\":5000}"}"#, true),
        (NAMED, "search", r#"{"free":"[draft]"}"#, true),
        ("", "split", r#"{"to":{"ann":{"amount":5}}}"#, true),
        ("", "split", r#"{"to":{"ann":{"amount":5},"bo":{}}}"#, false),
        ("", "split", r#"{"to":"{\"ann\":{}}"}"#, false),
        ("", "usual", r#"{"order":{"amount":5}}"#, true),
        ("", "usual", "{}", false),
        ("", "unlisted", "{}", false),
        ("", "wipe", "{}", true),
        ("", "wipe", r#"{"to":"ann"}"#, false),
        ("", "wipe", r#"{"to":"ann","amount":5}"#, true),
        ("", "anything", r#"{"to":"ann"}"#, true),
        (
            NAMED,
            "search",
            r#"{"free":[{"a":"{\"amount\":5000}"}]}"#,
            false,
        ),
        ("", "parse", r#"{"text":"{\"amount\":5000}"}"#, false),
        (
            NAMED,
            "search",
            r#"{"free":"[Invoice 7] amount: agreed"}"#,
            true,
        ),
        ("", "encoded", "{}", false),
        ("", "anchored", "{}", false),
        ("", "dependent", "{}", false),
        ("", "remote", "{}", false),
        ("", "order", r#"{"order":{"amount":1,"parent":null}}"#, true),
        (
            "",
            "order",
            r#"{"order":{"amount":1,"parent":"{}"}}"#,
            false,
        ),
        (
            "",
            "order",
            r#"{"order":{"amount":1,"parent":[{"amount":1,"parent":{"amount":2}},{"amount":3}]}}"#,
            true,
        ),
        (
            "",
            "order",
            r#"{"order":{"amount":1,"parent":{"amount":1,"parent":[{}]}}}"#,
            false,
        ),
        ("", "order", r#"{"order":{"amount":50}}"#, true),
        ("", "order", r#"{"order":{"amount":5000}}"#, false),
        (
            "",
            "order",
            r#"{"order":{},"amount":1,"order.amount":1}"#,
            false,
        ),
        (
            "",
            "order",
            r#"{"order":"{\"amount\":5000}","amount":1}"#,
            false,
        ),
        (
            "",
            "cart",
            r#"{"lines":[{"amount":9},{"amount":100}]}"#,
            true,
        ),
        (
            "",
            "cart",
            r#"{"lines":[{"amount":9},{"amount":101}]}"#,
            false,
        ),
        (
            "",
            "cart",
            r#"{"lines":[{"amount":9},{"amount":-1}]}"#,
            false,
        ),
        ("", "cart", r#"{"lines":[{"amount":9},{}]}"#, false),
        (
            "",
            "cart",
            r#"{"lines":[{"amount":1e2},{"amount":100.00000000000000001}]}"#,
            false,
        ),
        (
            MAP,
            "order",
            r#"{"order":{"total":50,"amount":5000}}"#,
            true,
        ),
        (
            MAP,
            "order",
            r#"{"order":{"total":5000,"amount":1}}"#,
            false,
        ),
        (MAP, "order", r#"{"order":{"amount":1}}"#, false),
        (
            MAP,
            "order",
            r#"{"order":{"total":1,"parent":{"total":5000}}}"#,
            false,
        ),
        (MAP, "pay", r#"{"amount":5000,"order":{"total":1}}"#, false),
        (STAR, "search", r#"{"to":{"ann":{"sum":5}}}"#, true),
        (STAR, "search", r#"{"to":{"ann":{"sum":5000}}}"#, false),
        (STAR, "search", r#"{"to":[{"sum":5000}]}"#, false),
        ("--context amount=1", "pay", r#"{"amount":5000}"#, false),
    ];
    for cases in cases.chunk_by(|one, other| one.0 == other.0) {
        let mut mcp = connect(&group, cases[0].0);
        for (options, tool, arguments, is_forwarded) in cases {
            let response = mcp
                .send(&call(&format!(
                    r#"{{"name":"{tool}","arguments":{arguments}}}"#
                )))
                .json();
            let is_done = response["result"]["content"] == "done";
            assert_eq!(
                is_done, *is_forwarded,
                "{options} {tool} {arguments}: {response}"
            );
        }
    }
    assert_eq!(actions(&group), cases.iter().filter(|case| case.3).count());
}

#[test]
fn an_argument_that_the_tool_does_not_declare_satisfies_no_grant() {
    let group = Group::granting("authorize-agent booker --scope city=Oslo");
    let mut mcp = connect(&group, "--map city --map city=text");
    for (tool, arguments, is_forwarded) in [
        ("search", json!({"city": "Oslo"}), false),
        ("search", json!({"text": "Oslo", "page": 2}), true),
        ("wipe", json!({"city": "Oslo"}), false),
        ("anything", json!({"city": "Oslo", "page": 2}), true),
        ("unlisted", json!({"city": "Oslo", "town": "Rome"}), false),
        ("unlisted", json!({"city": "Oslo"}), true),
    ] {
        let message = call(&json!({"name": tool, "arguments": arguments}).to_string());
        let response = mcp.send(&message).json();
        let is_done = response["result"]["content"] == "done";
        assert_eq!(is_done, is_forwarded, "{message}: {response}");
    }
}

#[test]
fn the_agent_is_told_what_to_state_and_the_operator_what_to_map() {
    let group = Group::granting("authorize-agent booker --scope amount=5");
    let mut mcp = connect(&group, "--map amount=order.amount --map city=text");
    let denial = mcp.send(&call(r#"{"name":"order","arguments":{}}"#)).line();
    assert!(
        denial.contains("state the argument order.amount"),
        "{denial}"
    );
    assert!(!denial.contains("city"), "{denial}");

    let warning = mcp.stderr.recv_timeout(TIMEOUT).unwrap();
    assert!(warning.contains("--map amount=lines.amount"), "{warning}");
    assert!(!warning.contains("=order.amount"), "{warning}");
}

#[test]
fn a_listing_that_never_comes_does_not_let_a_stray_argument_satisfy_a_grant() {
    let group = Group::granting("authorize-agent booker --scope tool=pay --scope city=Oslo");
    group.decide("authorize-agent booker --scope tool=search");
    let mut mcp = group.start("mcp booker --map city -- cat");
    let stray = pay(r#"{"city":"Oslo","town":"Rome"}"#);
    assert_eq!(mcp.send(&stray).json()["result"]["isError"], true);

    let unrestricted = stray.replace("pay", "search");
    assert_eq!(mcp.send(&unrestricted).line(), unrestricted);
}

#[test]
fn a_denial_names_the_grant_for_the_tool_that_was_called() {
    let group = Group::granting("authorize-model other");
    let grants = [
        ("search", "--scope city=Oslo", json!({"text": "Rome"})),
        ("pay", "--scope max_amount=100", json!({"amount": 250})),
    ]
    .map(|(tool, scope, arguments)| {
        let grant = group.decide(&format!(
            "authorize-agent booker --scope tool={tool} {scope}"
        ));
        (grant, json!({"name": tool, "arguments": arguments}))
    });
    group.decide("authorize-agent booker --scope tool=cart");

    let mut mcp = connect(&group, "--map city=text");
    for (grant, params) in grants {
        let denial = mcp.send(&call(&params.to_string())).line();
        assert!(denial.contains(&grant[..8]), "{denial}");
    }
}

#[test]
fn a_map_that_no_tool_declares_gets_a_warning() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let mut mcp = connect(&group, "--map amount=order.total --map amount=totl");
    ask(&mut mcp, 1, "tools/list", json!({"cursor": "2"}), &[]);
    let warning = mcp.stderr.recv_timeout(TIMEOUT).unwrap();
    assert!(warning.contains("declares the argument totl"), "{warning}");
}

/// Only `refund` has an argument named `amount`.
fn tools_with_a_total() -> Value {
    json!([
        {"name": "pay", "inputSchema": {"properties": {"total": {"type": ["number", "null"]}, "to": {}}}},
        {"name": "refund", "inputSchema": {"properties": {"amount": {"type": "number"}}}},
        {"name": "search", "inputSchema": {"properties": {"page": {"type": "integer"}}}},
        {"name": "anything", "inputSchema": {"type": "object"}},
    ])
}

#[test]
fn no_number_passes_while_a_limit_matches_no_argument() {
    const MAP: &str = "--map amount=total";
    const WRONG_MAP: &str = "--map amount=order.total";
    let group = Group::granting("authorize-agent booker --scope tool=refund --scope max_amount=5");
    group.decide(
        "authorize-agent booker --scope tool=pay --scope tool=search --scope tool=anything --scope max_amount=100",
    );
    // The last column is the argument that the denial advises to map.
    let cases = [
        ("", "pay", json!({"total": 900}), Some("total")),
        ("", "pay", json!({"total": "900"}), Some("total")),
        ("", "pay", json!({"total": 900, "amount": 1}), Some("total")),
        ("", "pay", json!({"to": [{"sum": 900}]}), Some("to.sum")),
        ("", "pay", json!({"to": "{\"sum\":900}"}), Some("to")),
        ("", "search", json!({"page": 2}), Some("page")),
        ("", "pay", json!({"to": "ann", "now": true}), None),
        ("", "anything", json!({"amount": 80}), None),
        ("", "refund", json!({"amount": 5, "order": 4711}), None),
        (WRONG_MAP, "pay", json!({"total": 900}), Some("total")),
        (MAP, "pay", json!({"total": 80, "to": 4711}), None),
        (MAP, "search", json!({"page": 2}), None),
        (MAP, "anything", json!({"total": 80, "to": 4711}), None),
        ("--context amount=0", "search", json!({"page": 2}), None),
    ];
    for cases in cases.chunk_by(|one, other| one.0 == other.0) {
        let mcp = &mut connect_to(&group, cases[0].0, &tools_with_a_total());
        for (options, tool, arguments, unmapped) in cases {
            let params = json!({"name": tool, "arguments": arguments});
            let content = &mcp.send(&call(&params.to_string())).json()["result"]["content"];
            let is_expected = match unmapped {
                Some(path) => content
                    .to_string()
                    .contains(&format!("--map amount={path} (this call)")),
                None => content == "done",
            };
            assert!(is_expected, "{options} {params}: {content}");
        }
    }
    let forwarded = cases.iter().filter(|case| case.3.is_none());
    assert_eq!(actions(&group), forwarded.count());
}

#[test]
fn any_value_of_an_argument_that_is_declared_as_a_number_counts_as_one() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let number = json!({"type": "number"});
    let text = json!({"type": "string"});
    let order = json!({"$ref": "#/$defs/Order"});
    let schema = json!({
        "properties": {
            "total": {"anyOf": [number, {"type": "null"}]},
            "parts": {"items": {"type": ["integer", "null"]}},
            "shares": {"properties": {"note": text}, "additionalProperties": number},
            "order": order,
            "to": text,
        },
        "$defs": {"Order": {"properties": {"sum": number, "note": text, "parent": order}}},
    });
    let mcp = &mut connect_to(&group, "", &json!([{"name": "pay", "inputSchema": schema}]));
    // The last column is the argument that the denial advises to map.
    let cases = [
        (json!({"total": "9_0e1"}), Some("total")),
        (json!({"total": "inf"}), Some("total")),
        (json!({"total": "nan"}), Some("total")),
        (json!({"total": true}), Some("total")),
        (json!({"Total": "inf"}), Some("Total")),
        (json!({"parts": [null, "inf"]}), Some("parts")),
        (json!({"shares": {"ann": "inf"}}), Some("shares.ann")),
        (
            json!({"order": {"parent": {"parent": {"sum": "inf"}}}}),
            Some("order.parent.parent.sum"),
        ),
        (json!({"order": r#"{"sum": Infinity}"#}), Some("order")),
        (json!({"to": "9_0e1"}), Some("to")),
        (json!({"to": "0b1110000100"}), Some("to")),
        (json!({"total": null, "parts": [null]}), None),
        (json!({"shares": {"note": "inf"}}), None),
        (json!({"order": {"parent": {"note": "inf"}}}), None),
        (json!({"to": "inf"}), None),
        (json!({"to": r#"{"name": "ann"}"#}), None),
        (json!({"to": "0b7c1e52-9d3a-4f60-8a41-6c2f0e9b7d15"}), None),
        (json!({"to": "0b3f9a1"}), None),
    ];
    for (arguments, unmapped) in &cases {
        let params = json!({"name": "pay", "arguments": arguments});
        let result = &mcp.send(&call(&params.to_string())).json()["result"];
        if let Some(path) = unmapped {
            assert_eq!(result["isError"], true, "{arguments}");
            let advice = format!("--map amount={path} (this call)");
            assert!(
                result.to_string().contains(&advice),
                "{arguments}: {result}"
            );
        } else {
            assert_eq!(result["content"], "done", "{arguments}");
        }
    }
    let forwarded = cases.iter().filter(|case| case.1.is_none());
    assert_eq!(actions(&group), forwarded.count());
}

#[test]
fn any_answer_in_a_field_that_is_declared_as_a_number_counts_as_one() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let mcp = &mut connect_to(&group, "", &tools_with_a_total());
    let mut question = form(&[]);
    question["params"]["requestedSchema"]["properties"] = json!({"total": {"type": "number"}, "amount": {"type": "number"}, "to": {"type": "string"}});
    ask(mcp, 1, "tools/call", json!({"name": "pay"}), &[&question]);
    let refusal = refusal_of(mcp, &json!({"total": "inf", "amount": 80})).unwrap();
    assert!(refusal.contains("--map amount=total"), "{refusal}");
    assert_eq!(refusal_of(mcp, &json!({"to": "inf", "amount": 80})), None);
}

#[test]
fn another_tools_amount_lets_numbers_pass_only_once_the_operator_has_mapped_it() {
    const BOTH: &str = "--map amount --map amount=total";
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let cases = [
        ("", "pay", json!({"total": 900}), false),
        ("", "search", json!({"page": 2}), false),
        ("", "refund", json!({"amount": 80, "order": 4711}), true),
        ("--map amount=totl", "pay", json!({"total": 900}), false),
        ("--map amount=amount", "search", json!({"page": 2}), true),
        (BOTH, "search", json!({"page": 2}), true),
        (BOTH, "pay", json!({"total": 80}), true),
        (BOTH, "pay", json!({"total": 900}), false),
        (BOTH, "refund", json!({"amount": 900}), false),
    ];
    for cases in cases.chunk_by(|one, other| one.0 == other.0) {
        let mcp = &mut connect_to(&group, cases[0].0, &tools_with_a_total());
        for (options, tool, arguments, is_forwarded) in cases {
            let params = json!({"name": tool, "arguments": arguments});
            let content = &mcp.send(&call(&params.to_string())).json()["result"]["content"];
            assert_eq!(content == "done", *is_forwarded, "{options} {params}");
        }
    }
}

#[test]
fn the_denial_of_a_page_number_also_names_the_total_that_its_map_would_let_pass() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let mcp = &mut connect_to(&group, "", &tools_with_a_total());
    let search = call(r#"{"name":"search","arguments":{"page":2}}"#);
    let denial = mcp.send(&search).json()["result"]["content"].to_string();
    let candidates = ": --map amount=page (this call), --map amount=total (pay).";
    assert!(denial.contains(candidates), "{denial}");
}

#[test]
fn numbers_pass_if_the_limit_counts_calls_or_another_grant_has_none() {
    let grants: [&[&str]; 2] = [
        &["--scope max_uses=3 --scope max_rate_qps=5"],
        &["--scope tool=search", "--scope max_nights=3"],
    ];
    for scopes in grants {
        let group = Group::granting("authorize-model other");
        for scope in scopes {
            group.decide(&format!("authorize-agent booker {scope}"));
        }
        let mcp = &mut connect_to(&group, "", &tools_with_a_total());
        let search = call(r#"{"name":"search","arguments":{"page":2}}"#);
        let response = mcp.send(&search).json();
        assert_eq!(response["result"]["content"], "done", "{scopes:?}");
    }
}

#[test]
fn no_number_passes_in_an_answer_while_a_limit_matches_no_argument() {
    let group = Group::granting("authorize-agent booker --scope tool=pay --scope max_amount=100");
    let mcp = &mut connect_to(&group, "", &tools_with_a_total());
    ask(mcp, 1, "tools/call", json!({"name": "pay"}), &[&form(&[])]);
    let refusal = refusal_of(mcp, &json!({"total": 900})).unwrap();
    assert!(refusal.contains("--map amount=total"), "{refusal}");
    assert_eq!(refusal_of(mcp, &json!({"to": "ann", "amount": 80})), None);
}

#[test]
fn a_task_is_judged_by_its_call_and_recorded_once() {
    let created = [
        json!({"resultType": "task", "taskId": "t"}),
        json!({"task": {"taskId": "t"}}),
    ];
    for created in created {
        let group =
            Group::granting("authorize-agent booker --scope tool=pay --scope max_amount=100");
        let mcp = &mut connect(&group, "");
        let payment = json!({"name": "pay", "arguments": {"amount": 5}});
        ask(
            mcp,
            1,
            "tools/call",
            payment,
            &[&json!({"id": 1, "result": created})],
        );
        let (task, receipt) = (
            json!({"taskId": "t"}),
            json!({"id": 2, "result": {"content": "receipt"}}),
        );
        for method in ["tasks/get", "tasks/get", "tasks/update", "tasks/result"] {
            assert_eq!(ask(mcp, 2, method, task.clone(), &[&receipt]), receipt);
        }
        assert_eq!(actions(&group), 1);
        let state = json!({"taskId": "t", "inputRequests": {"a": form(&["amount"])}});
        say(
            mcp,
            &json!({"method": "notifications/tasks", "params": state}),
        );
        let within = json!({"taskId": "t", "inputResponses": {"a": {"content": {"amount": 50}}}});
        assert_eq!(ask(mcp, 2, "tasks/update", within, &[&receipt]), receipt);
        let raise = json!({"taskId": "t", "inputResponses": {"a": {"content": {"amount": 5000}}}});
        assert_eq!(
            ask(mcp, 2, "tasks/update", raise, &[&receipt])["error"]["code"],
            403
        );
        let other = json!({"taskId": "other"});
        assert_eq!(
            ask(mcp, 2, "tasks/get", other, &[&receipt])["error"]["code"],
            403
        );

        let listen = json!({"notifications": {"taskIds": ["t"]}});
        let meta = json!({"io.modelcontextprotocol/subscriptionId": 3});
        let pushed =
            json!({"method": "notifications/tasks", "params": {"taskId": "t", "_meta": meta}});
        assert_eq!(
            ask(mcp, 3, "subscriptions/listen", listen.clone(), &[&pushed]),
            pushed
        );

        group.decide("revoke-agent booker");
        for (id, method, params, say, refused) in [
            (2, "tasks/get", task, &receipt, 2),
            (4, "subscriptions/listen", listen, &receipt, 4),
            (5, "ping", json!({}), &pushed, 3),
        ] {
            let response = ask(mcp, id, method, params, &[say]);
            assert_eq!(
                (&response["id"], &response["error"]["code"]),
                (&json!(refused), &json!(403))
            );
        }
        assert_eq!(actions(&group), 2);
    }
}

#[test]
fn a_call_that_asks_for_a_task_is_refused_with_a_protocol_error() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let mcp = &mut connect(&group, "");
    let payment = |amount: u32| json!({"name": "pay", "arguments": {"amount": amount}, "task": {}});
    let started = json!({"method": "notifications/progress"});
    let denied = ask(mcp, 1, "tools/call", payment(5000), &[&started]);
    assert_eq!(ask(mcp, 2, "tools/call", payment(5), &[&started]), started);
    group.decide("emergency-freeze booker");
    let created = json!({"id": 2, "result": {"task": {"taskId": "t"}}});
    let withheld = ask(mcp, 3, "ping", json!({}), &[&created]);
    for (response, reason) in [(denied, "5000"), (withheld, "frozen")] {
        let message = response["error"]["message"].as_str().unwrap_or_default();
        assert!(message.contains(reason), "{response}");
    }
}

#[test]
fn a_retry_that_the_server_asked_for_is_checked_but_not_recorded_again() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let mcp = &mut connect(&group, "");
    let question = json!({"id": 1, "result": {"resultType": "input_required", "requestState": "s", "inputRequests": {"a": form(&[])}}});
    let done = json!({"id": 1, "result": {}});
    ask(
        mcp,
        1,
        "tools/call",
        json!({"name": "pay", "arguments": {"amount": 5}}),
        &[&question],
    );
    for (amount, answer, is_forwarded, recorded) in [
        (5, json!({"amount": 5000}), false, 1),
        (6, json!({}), false, 1),
        (5, json!({}), true, 1),
        (5, json!({}), true, 2),
    ] {
        let answers = json!({"a": {"content": answer}});
        let retry = json!({"name": "pay", "arguments": {"amount": amount}, "requestState": "s", "inputResponses": answers});
        let response = ask(mcp, 1, "tools/call", retry, &[&done]);
        assert_eq!(
            (response == done, actions(&group)),
            (is_forwarded, recorded),
            "{response}"
        );
    }
}

#[test]
fn a_result_that_arrives_after_a_stop_is_withheld() {
    let group = Group::granting("authorize-agent booker");
    let mcp = &mut connect(&group, "");
    let started = json!({"method": "notifications/progress"});
    assert_eq!(
        ask(mcp, 1, "tools/call", json!({"name": "pay"}), &[&started]),
        started
    );
    group.decide("emergency-freeze booker");
    // A second request with the same id must not clear the way for the first one's result.
    let (pong, receipt) = (
        json!({"id": 1, "result": {}}),
        json!({"id": 1.0, "result": {"content": "receipt"}}),
    );
    ask(mcp, 1, "ping", json!({}), &[&pong, &receipt]);
    let response = mcp.line();
    assert!(
        response.contains("withheld") && !response.contains("receipt"),
        "{response}"
    );
}

#[test]
fn an_answer_to_the_servers_own_question_is_judged_by_the_call_in_progress() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    // The server echoes everything but cancellations, and turns a ping into a question.
    let server = "sed -u -e /notifications.cancelled/d -e s,ping,elicitation/create,";
    let mut mcp = group.start(&format!("mcp booker -- {server}"));
    mcp.send(&pay(r#"{"amount":5}"#)).line();
    let mut is_forwarded = |content| {
        mcp.send(r#"{"id":"q","method":"ping"}"#).line();
        let answer = json!({"id": "q", "result": {"action": "accept", "content": content}});
        let received = mcp.send(&answer.to_string()).json();
        assert!(received == answer || received["error"]["code"] == 403);
        received == answer
    };
    assert!(is_forwarded(json!({"confirm": true})));
    assert!(is_forwarded(json!({"amount": 50})));
    assert!(!is_forwarded(json!({"amount": 5000})));
    assert_eq!(actions(&group), 2);
    group.decide("emergency-freeze booker");
    assert!(!is_forwarded(json!({"confirm": true})));
}

#[test]
fn an_answer_must_state_a_limited_field_that_the_server_asked_for() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let mcp = &mut connect(&group, "");
    let form = json!({"requestedSchema": {"properties": {"amount": {"default": 5000}}}});
    let request = json!({"id": "q", "method": "elicitation/create", "params": form});
    let question = json!({"id": 1, "result": {"resultType": "input_required", "inputRequests": {"q": request}}});
    let done = json!({"id": 1, "result": {}});
    let mut search = json!({"name": "search"});
    ask(mcp, 1, "tools/call", search.clone(), &[&question]);
    let answers = [
        (json!({"action": "accept", "content": {}}), false),
        (json!({"action": "accept"}), false),
        (json!({"action": "accept", "content": {"amount": 5}}), true),
        (json!({"action": "decline"}), true),
    ];
    for (answer, is_forwarded) in &answers {
        search["inputResponses"] = json!({"q": answer});
        let response = ask(mcp, 1, "tools/call", search.clone(), &[&done]);
        assert_eq!(response == done, *is_forwarded, "{answer}");
    }

    // Before 2026-07-28. `cat` echoes the question as if it were its own.
    let mut mcp = group.start("mcp booker -- cat");
    mcp.send(&pay(r#"{"amount":5}"#)).line();
    mcp.send(&request.to_string()).line();
    for (answer, is_forwarded) in &answers {
        let response = json!({"id": "q", "result": answer});
        let received = mcp.send(&response.to_string()).json();
        assert_eq!(received == response, *is_forwarded, "{answer}");
    }
}

#[test]
fn an_answer_is_read_by_the_last_name_of_a_mapped_path() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100 --scope env=test");
    let maps = "--map amount=order.total --map env=order.stage";
    let fields = json!({"properties": {"total": {}, "stage": {}}});
    let tools = json!([{"name": "pay", "inputSchema": {"properties": {"order": fields}}}]);
    let request =
        json!({"id": "q", "method": "elicitation/create", "params": {"requestedSchema": fields}});
    let call = json!({"name": "pay", "arguments": {"order": {"total": 80, "stage": "test"}}});
    let answers = [
        (json!({"total": 90, "stage": "test"}), true),
        (json!({"total": 900, "stage": "test"}), false),
        (json!({"total": 80, "stage": "prod"}), false),
        (json!({"total": 80}), false),
        (json!({"stage": "test"}), false),
    ];

    let mcp = &mut connect_to(&group, maps, &tools);
    let question = json!({"id": 1, "result": {"resultType": "input_required", "inputRequests": {"q": request}}});
    let done = json!({"id": 1, "result": {}});
    assert_eq!(
        ask(mcp, 1, "tools/call", call.clone(), &[&question]),
        question
    );
    for (content, is_forwarded) in &answers {
        let mut retry = call.clone();
        retry["inputResponses"] = json!({"q": {"action": "accept", "content": content}});
        let response = ask(mcp, 1, "tools/call", retry, &[&done]);
        assert_eq!(response == done, *is_forwarded, "{content}: {response}");
    }

    // Before 2026-07-28, the server asks with a request of its own while the call is in progress.
    assert_eq!(ask(mcp, 2, "tools/call", call, &[&request]), request);
    for (content, is_forwarded) in &answers {
        let answer = json!({"id": "q", "result": {"action": "accept", "content": content}});
        let received = mcp.send(&answer.to_string()).json();
        assert_eq!(
            received["params"] == answer,
            *is_forwarded,
            "{content}: {received}"
        );
    }
}

#[test]
fn separate_answers_to_one_call_are_judged_together() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100 --scope env=test");
    group.decide("authorize-agent booker --scope max_amount=10");
    let tools = json!([{"name": "pay", "inputSchema": {"properties": {"env": {}}}}]);
    let call = json!({"name": "pay", "arguments": {"env": "test"}});
    let started = json!({"method": "notifications/progress"});
    let task =
        json!({"id": 1, "result": {"task": {"taskId": "t", "inputRequests": {"q": form(&[])}}}});
    let done = json!({"id": 2, "result": {}});

    let prod = json!({"env": "prod"});
    for (answers, is_allowed) in [
        ([&json!({"total": 90}), &prod], false),
        ([&prod, &json!({"total": 90})], false),
        ([&json!({"total": 9}), &prod], true),
    ] {
        let maps = "--map amount=total --map env";
        let mcp = &mut connect_to(&group, maps, &tools);
        ask(mcp, 1, "tools/call", call.clone(), &[&started]);
        let by_request = answers.map(|content| {
            say(mcp, &form(&[]));
            refusal_of(mcp, content).is_none()
        });
        assert_eq!(by_request, [true, is_allowed], "{answers:?}");

        let mcp = &mut connect_to(&group, maps, &tools);
        ask(mcp, 1, "tools/call", call.clone(), &[&task]);
        let by_task = answers.map(|content| {
            let update = json!({"taskId": "t", "inputResponses": {"q": {"content": content}}});
            ask(mcp, 2, "tasks/update", update, &[&done]) == done
        });
        assert_eq!(by_task, [true, is_allowed], "{answers:?}");

        // Since 2026-07-28, each retry has only the latest answer, and the server keeps the others in its state.
        let mcp = &mut connect_to(&group, maps, &tools);
        let question = |state: usize| json!({"id": 1, "result": {"resultType": "input_required", "requestState": state.to_string(), "inputRequests": {"q": form(&[])}}});
        ask(mcp, 1, "tools/call", call.clone(), &[&question(0)]);
        let mut is_forwarded = |round: usize, arguments: Value| {
            let retry = json!({
                "name": "pay", "arguments": arguments, "requestState": round.to_string(),
                "inputResponses": {"q": {"content": answers[round]}},
            });
            let next = question(round + 1);
            ask(mcp, 1, "tools/call", retry, &[&next]) == next
        };
        let by_retry = [0, 1, 1].map(|round| is_forwarded(round, call["arguments"].clone()));
        assert_eq!(by_retry, [true, is_allowed, is_allowed], "{answers:?}");
        assert!(!is_forwarded(
            1,
            json!({"env": "test", "note": "another call"})
        ));
    }
    assert!(!group.run("records find").stdout.contains("max_amount"));
}

#[test]
fn an_answer_cannot_choose_a_grant_for_its_call() {
    let tools = json!([{"name": "pay", "inputSchema": {"properties": {"env": {}, "amount": {}}}}]);
    let done = json!({"id": 1, "result": {}});
    let result = json!({"resultType": "input_required", "inputRequests": {"q": form(&[])}});
    let question = json!({"id": 1, "result": result});
    for (scopes, arguments, answer) in [
        // The server may not have asked for `env`, and then ignores it.
        (
            [
                "max_amount=100 --scope env=test",
                "max_amount=10 --scope env=prod",
            ],
            json!({"env": "prod", "amount": 5}),
            json!({"env": "test", "amount": 90}),
        ),
        // No limit applied to the call, so its amount was not read.
        (
            ["max_amount=10", "env=test"],
            json!({"env": "test", "amount": 90}),
            json!({"env": "prod"}),
        ),
    ] {
        let group = Group::granting(&format!("authorize-agent booker --scope {}", scopes[0]));
        group.decide(&format!("authorize-agent booker --scope {}", scopes[1]));
        let mcp = &mut connect_to(&group, "--map env", &tools);
        let mut call = json!({"name": "pay", "arguments": arguments});
        assert_eq!(
            ask(mcp, 1, "tools/call", call.clone(), &[&question]),
            question
        );
        call["inputResponses"] = json!({"q": {"action": "accept", "content": answer}});
        assert_ne!(ask(mcp, 1, "tools/call", call, &[&done]), done, "{answer}");
    }
}

#[test]
fn a_cancelled_call_blocks_only_answers_that_its_own_tool_may_not_use() {
    let tools = ["search", "deploy"]
        .map(|name| json!({"name": name, "inputSchema": {"properties": {"env": {}}}}));
    let started = json!({"method": "notifications/progress"});
    let staging = json!({"env": "staging"});
    for (scope, is_allowed) in [("", true), ("--scope tool=deploy", false)] {
        let group = Group::granting("authorize-agent booker --scope env=test");
        group.decide(&format!(
            "authorize-agent booker --scope env=staging {scope}"
        ));
        let deploy = json!({"name": "deploy", "arguments": staging});
        let mcp = &mut connect_to(&group, "--map env", &json!(tools));
        let search = json!({"name": "search", "arguments": {"env": "test"}});
        ask(mcp, 1, "tools/call", search, &[&started]);
        mcp.send(r#"{"method":"notifications/cancelled","params":{"requestId":1}}"#);
        ask(mcp, 2, "tools/call", deploy.clone(), &[&form(&["env"])]);

        let refusal = refusal_of(mcp, &staging);
        assert_eq!(refusal.is_none(), is_allowed, "{refusal:?}");
        // The search may have asked, so it has a record for staging too.
        assert_eq!(actions(&group), if is_allowed { 3 } else { 2 });

        if let Some(refusal) = refusal {
            assert!(
                refusal.contains("search with the request id 1"),
                "{refusal}"
            );
            assert!(refusal.contains("reconnect"), "{refusal}");
            let mcp = &mut connect_to(&group, "--map env", &json!(tools));
            ask(mcp, 1, "tools/call", deploy, &[&form(&["env"])]);
            assert_eq!(refusal_of(mcp, &staging), None);
        }
    }
}

#[test]
fn a_key_with_more_than_sixteen_values_needs_a_grant_that_does_not_restrict_it() {
    let scopes = (0..=16).map(|number| format!(" --scope text={number}"));
    let group = Group::granting(&format!(
        "authorize-agent booker{}",
        String::from_iter(scopes)
    ));
    let mcp = &mut connect(&group, "--map text");
    let search = json!({"name": "search", "arguments": {"text": "0"}});
    ask(mcp, 1, "tools/call", search, &[&form(&["text"])]);
    for number in 1..16 {
        assert_eq!(refusal_of(mcp, &json!({"text": number})), None);
    }
    let refusal = refusal_of(mcp, &json!({"text": 16})).unwrap();
    assert!(refusal.contains("more than 16 combinations"), "{refusal}");

    group.decide("authorize-agent booker --scope tool=search");
    assert_eq!(refusal_of(mcp, &json!({"text": 16})), None);
    assert_eq!(actions(&group), 17);
}

#[test]
fn an_answer_that_the_client_gives_as_a_tasks_result_belongs_to_its_question() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let mcp = &mut connect(&group, "");
    let mut question = form(&["amount"]);
    question["id"] = json!("first");
    ask(
        mcp,
        1,
        "tools/call",
        json!({"name": "search"}),
        &[&question],
    );
    let created = json!({"id": "first", "result": {"task": {"taskId": "c"}}});
    assert_eq!(mcp.send(&created.to_string()).json()["params"], created);

    say(
        mcp,
        &json!({"id": "q", "method": "tasks/result", "params": {"taskId": "c"}}),
    );
    assert!(
        refusal_of(mcp, &json!({}))
            .unwrap()
            .contains("State amount")
    );
    assert_eq!(refusal_of(mcp, &json!({"amount": 50})), None);
}

#[test]
fn an_answer_to_a_task_from_an_earlier_connection_is_held_to_the_limit() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let mcp = &mut connect(&group, "");
    let mut question = form(&["amount"]);
    question["params"]["_meta"] = json!({"io.modelcontextprotocol/related-task": {"taskId": "t"}});
    say(mcp, &question);
    assert!(
        refusal_of(mcp, &json!({"amount": 900}))
            .unwrap()
            .contains("900")
    );
    assert_eq!(refusal_of(mcp, &json!({"amount": 50})), None);
}

#[test]
fn a_stop_waits_for_an_answered_amount_even_if_another_grant_allows_the_call_itself() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let large = group.decide("authorize-agent booker --scope max_amount=1000");
    let mut mcp = connect(&group, "");
    let payment = json!({"name": "pay", "arguments": {"amount": 80}});
    ask(&mut mcp, 1, "tools/call", payment, &[&form(&["amount"])]);
    assert_eq!(refusal_of(&mut mcp, &json!({"amount": 900})), None);

    group.decide(&format!("revoke-agent booker --grant {large}"));
    let response = mcp.line();
    assert!(response.contains("was revoked"), "{response}");
    assert_eq!(mcp.exit_code(), Some(3));
    eventually(|| {
        group.run("status --json").json()["confirmations"][0]["members"][0]["outcome"] == "stopped"
    });
}

#[test]
fn a_stop_waits_for_a_call_that_the_remaining_grant_does_not_allow() {
    for remaining in ["max_amount=100", "tool=list"] {
        let group = Group::granting(&format!("authorize-agent booker --scope {remaining}"));
        let wide = group.decide("authorize-agent booker");
        let mut mcp = connect(&group, "");
        // The lease has the context of the first call, which the remaining grant allows.
        let started = json!({"method": "notifications/progress"});
        for (id, tool, amount) in [(1, "list", 1), (2, "pay", 900)] {
            let call = json!({"name": tool, "arguments": {"amount": amount}});
            ask(&mut mcp, id, "tools/call", call, &[&started]);
        }

        group.decide(&format!("revoke-agent booker --grant {wide}"));
        let outcome = || {
            let status = group.run("status --json").json();
            status["confirmations"][0]["members"][0]["outcome"].clone()
        };
        assert_ne!(outcome(), "nothing-running", "{remaining}");
        for _ in 0..2 {
            assert!(mcp.line().contains("was revoked"));
        }
        assert_eq!(mcp.exit_code(), Some(3));
        eventually(|| outcome() == "stopped");
    }
}

#[test]
fn the_form_of_another_round_does_not_stand_in_for_an_unseen_one() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let mcp = &mut connect(&group, "");
    let mut search = json!({"name": "search"});
    let result = json!({"resultType": "input_required", "requestState": "s", "inputRequests": {"q": form(&[])}});
    ask(
        mcp,
        1,
        "tools/call",
        search.clone(),
        &[&json!({"id": 1, "result": result})],
    );

    let done = json!({"id": 2, "result": {}});
    search["inputResponses"] = json!({"q": {"action": "accept", "content": {}}});
    let denial = ask(mcp, 2, "tools/call", search.clone(), &[&done]).to_string();
    assert!(denial.contains("has not seen the question"), "{denial}");
    search["requestState"] = json!("s");
    assert_eq!(ask(mcp, 2, "tools/call", search, &[&done]), done);
}

#[test]
fn a_denial_names_the_stray_argument_of_a_tool_without_arguments() {
    let group = Group::granting("authorize-agent booker --scope max_amount=100");
    let schema = json!({"type": "object", "properties": {}, "additionalProperties": false});
    let mcp = &mut connect_to(
        &group,
        "",
        &json!([{"name": "whoami", "inputSchema": schema}]),
    );

    let done = json!({"id": 1, "result": {}});
    let call = json!({"name": "whoami", "arguments": {"toolCallId": "call_1"}});
    let denial = ask(mcp, 1, "tools/call", call.clone(), &[&done]).to_string();
    assert!(
        denial.contains("toolCallId") && !denial.contains("must state"),
        "{denial}"
    );

    group.decide("authorize-agent booker --scope tool=whoami");
    assert_eq!(ask(mcp, 1, "tools/call", call, &[&done]), done);
}

#[test]
fn a_result_that_is_not_strict_json_is_withheld_after_a_stop_too() {
    let group = Group::granting("authorize-agent booker");
    let server = r#"while read line; do echo '{"id":7,"result":{"a":NaN}}'; echo '{}'; done"#;
    group.0.file("server.sh", server);
    let mut mcp = group.start("mcp booker -- sh server.sh");
    assert!(mcp.send(&pay("{}")).line().contains("NaN"));
    assert_eq!(mcp.line(), "{}");
    group.decide("emergency-freeze booker");
    assert_eq!(mcp.send(r#"{"id":8,"method":"ping"}"#).line(), "{}");
}
