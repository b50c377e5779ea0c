//! Records of what services did.

use althing::records::{RecordLog, RecordQuery, RecordsError};
use althing::storage::LockTimeout;
use althing::testing::actions;
use serde_json::{Value, json};

use crate::harness::{Answer, Group, Server};
use crate::support::http::Request;
use crate::support::waiting::eventually;

#[test]
fn what_a_service_did_is_recorded_and_signed_into_the_ledger() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let record = |subject: &str, log: &str| {
        let path = format!("/v1/records/prediction?subject=urn:model:{subject}");
        let headers = [("content-type", "application/json")];
        let answer = server.ask("POST", &path, &headers, log).is(200).json();
        let count = |name: &str| answer[name].as_u64().unwrap();
        (count("recorded"), count("denied"))
    };
    assert_eq!(record("triage", "{\"risk\":NaN}\n\n{\"risk\":1}\n"), (2, 0));
    assert_eq!(record("other", "no JSON"), (1, 1));
    let (path, json) = (
        "/v1/records/follow-up",
        [("content-type", "application/json")],
    );
    server
        .ask("POST", path, &json, "{\n  \"patient\": \"Anna\"\n")
        .is(400);
    drop(server);
    let _server = Server::start(&group, "signs");
    let anchor = || {
        let records = &group.ledger.view().unwrap().state.records;
        let logs = records.values().next()?;
        logs.values().next().map(|it| it.size)
    };
    eventually(|| anchor().is_some());
    assert_eq!(anchor(), Some(3));
}

#[test]
fn what_a_member_used_is_for_its_own_people_to_see() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let json = [("content-type", "application/json")];
    for (subject, log) in [("triage", "1"), ("shadow", "1\n2")] {
        let path = format!("/v1/records/prediction?subject=urn:model:{subject}");
        server.ask("POST", &path, &json, log).is(200);
    }
    let session = server.ask("POST", "/v1/session", &json, &group.login(1));
    let session = format!("Bearer {}", session.json()["token"].as_str().unwrap());
    let (own, other) = (vec![], vec![("authorization", session.as_str())]);
    let said =
        "urn:model:shadow made 2 predictions that the group had not allowed: 2 without any grant.";
    let subject = "/authorizations?kind=model&subject=urn:model:shadow";
    for (path, shown) in [
        ("/v1/status", said),
        ("/feed.atom", said),
        // Today shows names, not ids, and has the board's word for a grant.
        (
            "/",
            "shadow made 2 predictions that the group had not allowed: 2 without any approval.",
        ),
        ("/authorizations", "urn:model:shadow"),
        (
            subject,
            "2 predictions in the last 90 days; 2 were not allowed",
        ),
        ("/metrics", "althing_unauthorized_uses 2\n"),
        ("/uses.csv", ",model,urn:model:shadow,no-grant,2\n"),
        ("/uses.csv", ",model,urn:model:triage,granted,1\n"),
    ] {
        let ask = |headers: &[(&str, &str)]| server.ask("GET", path, headers, "");
        assert!(ask(&own).is(200).text().contains(shown), "{path}");
        let answer = ask(&other);
        let expected = if path == "/uses.csv" { 403 } else { 200 };
        assert_eq!(answer.status, expected, "{path}");
        assert!(!answer.text().contains(shown), "{path}");
    }
}

#[test]
fn bodies_go_through_the_same_pipeline_as_files() {
    let group = Group::new();
    let server = Server::start(&group, "signs");
    let post = |query: &str, body: &[u8]| {
        Request::new(&format!(
            "POST /v1/records/prediction?subject=triage&{query}"
        ))
        .header("content-type", "application/x-ndjson")
        .body(body)
        .send(&server.address)
    };
    let gzip = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../cli/tests/it/records/samples/pandas.csv.gz"
    );
    let gzip = std::fs::read(gzip).unwrap();
    let report = post("", &gzip).is(200).json();
    assert_eq!([&report["recorded"], &report["undated"]], [2, 0]);
    post("person=nobody", &gzip).is(400);
    let table = b"time,user\n03/04/2026,a";
    assert!(post("", table).is(400).text().contains("ambiguous"));
    post("time_format=day-first", table).is(200);
    post(
        "",
        format!(
            "user,model,{}\n{}",
            "x".repeat(9_000),
            "a,b,1\n".repeat(2_000)
        )
        .as_bytes(),
    )
    .is(413);
    let warning = |query, row: &str| {
        post(query, row.as_bytes()).is(200).json()["warnings"][0]["code"].clone()
    };
    assert_eq!(warning("", r#"{"time":"03/04/2026"}"#), "record.time");
    assert_eq!(warning("", r#"{"input":[54]}"#), "record.readable");
    assert!(warning("", r#"{"user":1,"input":[54]}"#).is_null());
    assert!(warning("", r#"{"prompt":"a"}"#).is_null());
    assert_eq!(
        warning("erasable=true", r#"{"prompt":"a"}"#),
        "record.not-erasable"
    );
}

#[test]
fn one_body_may_hold_calls_of_several_models() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let post = |query: &str, log: &str| {
        let path = format!("/v1/records/prediction?{query}");
        server.ask("POST", &path, &[("content-type", "application/json")], log)
    };
    let log = "{\"model\":\"triage\"}\n{\"model\":\"tri\"}";
    for (query, expected) in [
        ("", [2, 1, 0]),
        ("subjects=tri%3Dtriage", [2, 0, 0]),
        ("where=model%3Dtriage", [1, 0, 1]),
    ] {
        let report = post(query, log).is(200).json();
        assert_eq!(
            ["recorded", "denied", "ignored"].map(|name| &report[name]),
            expected
        );
        assert_eq!(report["last_hash"].as_str().map(str::len), Some(64));
    }
    post("where=model%3Dnone", log).is(400);
    post("", "{\"risk\":1}").is(400);
}

#[test]
fn a_reformatted_statement_is_accepted_and_changes_the_state_hash() {
    let group = Group::new();
    let server = Server::start(&group, "signs");
    let before = server.get("/v1/ledger")["state_hash"].clone();
    let pretty = format!(
        "{:#}",
        serde_json::json!(group.proposal(actions::authorize("triage")))
    );
    server
        .ask(
            "POST",
            "/v1/statements",
            &[("content-type", "application/json")],
            &pretty,
        )
        .is(200);
    assert_ne!(server.get("/v1/ledger")["state_hash"], before);
}

#[test]
fn a_named_mapping_reads_a_body_and_unjudged_calls_are_counted_apart() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let post = |name: &str| {
        let path = format!("/v1/records/prediction?mapping={name}");
        server.ask(
            "POST",
            &path,
            &[("content-type", "application/json")],
            "{\"llm\":\"tri\"}\n{\"llm\":\"other\"}",
        )
    };
    let dir = group.dir.join("ledger/mappings");
    std::fs::create_dir(&dir).unwrap();
    assert!(
        post("gateway")
            .is(400)
            .text()
            .contains("mappings/gateway.toml")
    );
    post("..%2Fgateway").is(400);
    std::fs::write(dir.join("gateway.toml"), "version = 1\nmodle = 'llm'").unwrap();
    assert!(post("gateway").is(400).text().contains("line 2"));
    let draft = "version = 1\nmodel = 'llm'\nnames = { tri = 'NAME' }";
    std::fs::write(dir.join("gateway.toml"), draft).unwrap();
    assert!(post("gateway").is(400).text().contains("line 3: replace"));
    std::fs::write(
        dir.join("gateway.toml"),
        "version = 1\nmodel = 'llm'\nnames = { tri = 'triage' }",
    )
    .unwrap();
    let report = post("gateway").is(200).json();
    assert_eq!(
        ["first_record", "recorded", "denied", "unjudged"].map(|name| &report[name]),
        [1, 2, 0, 1]
    );
    let status = server.get("/v1/status");
    assert_eq!(status["unjudged"][0]["name"], "other");
    for (path, shown) in [
        ("/metrics", "althing_unjudged_calls 1\n"),
        ("/metrics", "althing_unauthorized_uses 0\n"),
        ("/uses.csv", ",model,other,unjudged,1\n"),
    ] {
        assert!(
            server.ask("GET", path, &[], "").text().contains(shown),
            "{shown}"
        );
    }
}

fn export(server: &Server, media_type: &str, body: &[u8]) -> Answer {
    let answer = Request::new("POST /v1/traces")
        .header("content-type", media_type)
        .body(body)
        .send(&server.address);
    assert_eq!(answer.header("content-type"), Some(media_type));
    answer
}

#[test]
fn traces_arrive_in_both_encodings_and_get_the_responses_of_otlp() {
    const PROTOBUF: &str = "application/x-protobuf";
    const JSON: &str = "application/json";
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let field = |tag: u8, bytes: &[u8]| {
        [&[tag << 3 | 2, u8::try_from(bytes.len()).unwrap()], bytes].concat()
    };
    let model = [
        field(1, b"gen_ai.request.model"),
        field(2, &field(1, b"triage")),
    ]
    .concat();
    let call = [field(2, &[1; 8]), field(9, &model)].concat();
    let spans = [field(2, &call), field(2, &field(5, b"GET /"))].concat();
    let request = field(1, &field(2, &spans));
    assert_eq!(export(&server, PROTOBUF, &request).is(200).body, b"");
    assert_eq!(export(&server, PROTOBUF, b"").is(200).body, b"");
    let refused = export(&server, PROTOBUF, &request[..request.len() - 1]).is(400);
    assert_eq!(refused.body[0], 2 << 3 | 2, "the message of a Status");

    let json = |model: &str| {
        let attribute =
            serde_json::json!({"key": "gen_ai.request.model", "value": {"stringValue": model}});
        let spans = serde_json::json!([{"spanId": "02", "attributes": [attribute]}, {"name": "x".repeat(2 << 20)}]);
        format!(
            "{:#}",
            serde_json::json!({"new": 1, "resourceSpans": [{"scopeSpans": [{"spans": spans}]}]})
        )
    };
    for body in [
        json("triage"),
        "{}".to_owned(),
        r#"{"resourceSpans":[]}"#.to_owned(),
    ] {
        assert_eq!(export(&server, JSON, body.as_bytes()).is(200).text(), "{}");
    }
    let warned = export(&server, JSON, json("triage:v2").as_bytes())
        .is(200)
        .json();
    assert!(
        warned["partialSuccess"]["errorMessage"]
            .as_str()
            .unwrap()
            .contains("not listed")
    );
    assert!(export(&server, JSON, b"{\"resourceSpans\":").is(400).json()["message"].is_string());
    let table = server.ask("GET", "/uses.csv", &[], "").text();
    assert_eq!(table.lines().count(), 3, "{table}");
    assert!(
        table.contains("urn:model:triage,granted,2\n") && table.contains("triage:v2,unjudged,1\n")
    );

    drop(server);
    let server = Server::start(&group, "signs tokens");
    assert!(export(&server, JSON, b"{}").is(401).json()["message"].is_string());
}

fn span(id: usize, parent: &str, attributes: &[(&str, &str)]) -> Value {
    let pairs = attributes
        .iter()
        .map(|(key, value)| json!({"key": key, "value": {"stringValue": value}}));
    json!({
        "traceId": "ab", "spanId": id.to_string(), "parentSpanId": parent,
        "startTimeUnixNano": "1741082400000000000", "attributes": Vec::from_iter(pairs),
    })
}

fn export_spans(server: &Server, spans: &[Value]) {
    let body = json!({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]});
    export(server, "application/json", body.to_string().as_bytes()).is(200);
}

#[test]
fn a_header_names_the_mapping_of_spans() {
    let group = Group::new();
    let dir = group.dir.join("ledger/mappings");
    std::fs::create_dir(&dir).unwrap();
    let mapping = "version = 1\nmodel = 'attributes.gen_ai.request.model'\nkeep = 'traceId'";
    std::fs::write(dir.join("agents.toml"), mapping).unwrap();
    let server = Server::start(&group, "signs");

    for (id, query, header, status) in [
        (1, "", "agents", 200),
        (2, "?mapping=agents", "agents", 200),
        (3, "?mapping=other", "agents", 400),
        (4, "", "other", 400),
    ] {
        let attributes = [
            ("gen_ai.request.model", "triage"),
            ("gen_ai.output.messages", "See a doctor."),
        ];
        let body =
            json!({"resourceSpans": [{"scopeSpans": [{"spans": [span(id, "", &attributes)]}]}]});
        let headers = [
            ("content-type", "application/json"),
            ("x-althing-mapping", header),
        ];
        let path = format!("/v1/traces{query}");
        server
            .ask("POST", &path, &headers, &body.to_string())
            .is(status);
    }
    let outputs = outputs(&group).concat();
    assert_eq!(outputs.matches("traceId").count(), 2, "{outputs}");
    assert!(!outputs.contains("doctor"), "{outputs}");
}

fn outputs(group: &Group) -> Vec<String> {
    let mut outputs = Vec::new();
    let log = RecordLog::at(group.dir.join("ledger"));
    let searched = log.search::<RecordsError>(&RecordQuery::default(), None, |record| {
        outputs.push(record.output().into_owned());
        Ok(())
    });
    searched.map(|()| outputs).unwrap()
}

#[test]
fn a_span_counts_once_and_is_never_readable_without_its_person() {
    let group = Group::new();
    RecordLog::at(group.dir.join("ledger"))
        .set_erasable(true, LockTimeout::No)
        .unwrap();
    let chat = |id, answer| {
        span(
            id,
            "9",
            &[
                ("gen_ai.request.model", "triage"),
                ("gen_ai.output.messages", answer),
            ],
        )
    };
    let spans = [
        chat(1, "early"),
        chat(2, "on time"),
        span(3, "9", &[("gen_ai.tool.name", "refund")]),
        span(
            9,
            "",
            &[("user.id", "ines"), ("gen_ai.agent.name", "booker")],
        ),
    ];

    // The second server knows only what is on disk.
    for _ in 0..2 {
        let server = Server::start(&group, "signs");
        for batch in [0..1, 1..4, 0..4, 0..3] {
            export_spans(&server, &spans[batch]);
        }
        let outputs = outputs(&group);
        assert_eq!(outputs.len(), 3, "{outputs:?}");
        assert!(
            outputs[0].is_empty() && outputs[1].contains("on time"),
            "{outputs:?}"
        );
    }
}

#[test]
fn a_large_batch_is_recorded_and_a_refused_one_is_counted() {
    let group = Group::new();
    let server = Server::start(&group, "signs");
    let prompt = "x".repeat(1 << 20);
    let attributes = [
        ("gen_ai.request.model", "triage"),
        ("gen_ai.input.messages", &prompt),
    ];
    export_spans(
        &server,
        &Vec::from_iter((0..17).map(|id| span(id, "", &attributes))),
    );
    assert_eq!(outputs(&group).len(), 17);
    assert!(server.get("/v1/status")["refused_batches"].is_null());

    let empty_resources = [1 << 3 | 2, 0].repeat(7 << 20);
    export(&server, "application/x-protobuf", &empty_resources).is(400);
    let head = format!(
        "POST /v1/traces HTTP/1.0\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n",
        (64 << 20) + 1
    );
    server.send(head.as_bytes()).unwrap().is(413);
    let refused = &server.get("/v1/status")["refused_batches"];
    assert_eq!(
        json!([refused["count"], refused["last_code"]]),
        json!([2, "body.too-long"])
    );
}

#[test]
fn only_a_program_that_reports_its_own_call_may_leave_out_the_amount() {
    let mut group = Group::new();
    let limited = json!({"kind": "authorize-agent", "subject": "urn:agent:booker", "scope": {"max_amount": 5000}});
    group.pass(serde_json::from_value(limited).unwrap());
    let server = Server::start(&group, "signs");
    for (query, body, unjudged) in [
        ("subject=booker", r#"{"input":{"order":9000}}"#, 0),
        (
            "subject=booker&input=unread_content",
            r#"{"input":{"order":9000}}"#,
            0,
        ),
        ("subject=booker", r#"{"Amount (EUR)":9000}"#, 1),
        (
            "subject=booker&lenient=true",
            "tool,user,Betrag\npay,ana,9000\n",
            1,
        ),
        ("lenient=true", r#"{"agent":"booker","Betrag":9000}"#, 1),
    ] {
        let path = format!("/v1/records/action?{query}");
        let report = server
            .ask("POST", &path, &[("content-type", "application/json")], body)
            .is(200)
            .json();
        assert_eq!(
            json!([report["denied"], report["unjudged"]]),
            json!([0, unjudged]),
            "{query} {body}"
        );
    }
}
