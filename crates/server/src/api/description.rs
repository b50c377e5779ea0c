//! Route descriptions, from which the OpenAPI 3.1 document is generated.

use std::sync::Arc;

use axum::handler::Handler;
use axum::routing::MethodRouter;
use schemars::{JsonSchema, SchemaGenerator};
use serde::Serialize;
use serde_json::{Value, json};

use crate::api::schemas::{self, Derive};
use crate::api::shown::{Described as _, Returns};
use crate::auth::access::TokenScope;
use crate::error::Problem;
use crate::http::methods::{self, Responding};
use crate::service::Service;

/// A route: its handler, the scope that it requires, and its OpenAPI description.
pub(crate) struct Endpoint {
    pub(crate) path: &'static str,
    pub(crate) handler: MethodRouter<Arc<Service>>,
    /// The required token scope; `None` for a public route.
    pub(crate) scope: Option<TokenScope>,
    method: &'static str,
    /// The `operationId`, which generated clients use as the method's name.
    name: &'static str,
    summary: &'static str,
    /// Names from [`PARAMETERS`]. The suffix `!` marks a required parameter, and `*` a repeatable one.
    parameters: Vec<&'static str>,
    body: Option<Derive>,
    /// The media type of the response.
    kind: &'static str,
    answer: Derive,
    /// The response for every status but 200, unless it is a problem document.
    errors: Option<fn(&mut SchemaGenerator) -> Value>,
}

const ZEROS: &str = "0000000000000000000000000000000000000000000000000000000000000000";

/// The one parameter whose name has another meaning in [`PARAMETERS`].
const MEMBER_ID: (&str, &str, &str) = ("id", "clinic", "The member's name or id");

/// The name, an example and the description of each parameter. A name means the same on every route.
const PARAMETERS: [(&str, &str, &str); 56] = [
    (
        "about",
        "about",
        "The field with the request that a follow-up is about",
    ),
    (
        "actor",
        "clinic",
        "Only what a member did or what happened to it: its name, its id, or the start of that",
    ),
    ("after", "1", "Only what comes after this entry"),
    (
        "as_known_at",
        "1",
        "Use only the entries up to this one; `at` must then be a time",
    ),
    (
        "at",
        "2026-05-04T09:30:00Z",
        "As of an entry's number, or of a date or time; now by default",
    ),
    (
        "before",
        "9",
        "Only entries before this one, the newest first; instead of `after`",
    ),
    (
        "context",
        "environment=prod",
        "One item of context, as KEY=VALUE",
    ),
    (
        "delegations",
        "true",
        "Whether an agent's delegations count too. The default is true without `kind`, and false with it",
    ),
    (
        "files",
        "true",
        "If the `artifact` is denied, list the files that are approved instead, as `approved_files`",
    ),
    (
        "input",
        "input",
        "The field with the input, of which the hash is kept",
    ),
    ("drop", "client_ip", "A field to leave out"),
    (
        "keep",
        "risk",
        "A field to keep in the output, with its text; all others are left out",
    ),
    (
        "where",
        "event=prediction",
        "Record only rows in which a field has this value, as FIELD=VALUE",
    ),
    (
        "subjects",
        "credit-lgbm=credit",
        "The subject of a name in the log, as NAME=SUBJECT",
    ),
    (
        "context_field",
        "amount=order.total",
        "A context key and the field that holds its value",
    ),
    (
        "format",
        "auto",
        "`auto`, `jsonl`, `json`, `csv`, `tsv` or `lines`",
    ),
    (
        "preset",
        "auto",
        "The platform that wrote the log, `auto` or `none`",
    ),
    (
        "encoding",
        "windows-1252",
        "The encoding of a log that is not UTF-8 and has no byte order mark",
    ),
    (
        "timezone",
        "Europe/Berlin",
        "The zone of times without an offset",
    ),
    (
        "time_format",
        "day-first",
        "`day-first`, `month-first` or a strftime pattern",
    ),
    (
        "erasable",
        "true",
        "Store no content of spans without a person, and warn of other rows without one",
    ),
    (
        "lapsed",
        "true",
        "Say `lapsed` in place of `rejected` for a vote that ran out",
    ),
    (
        "by",
        "use",
        "With `use`: one row for each use, with its limits, end date, review and conditions",
    ),
    (
        "lenient",
        "true",
        "Mark doubtful rows of CSV or JSON instead of refusing the body",
    ),
    (
        "mapping",
        "gateway",
        "The mapping in `mappings/NAME.toml` of the server's ledger directory",
    ),
    ("model", "model", "The field with the name in the log"),
    (
        "model_version",
        "model_version",
        "The field with the version",
    ),
    (
        "person",
        "patient_id",
        "The field with the person, of whom a pseudonym is kept",
    ),
    ("request", "request_id", "The field with the request"),
    ("time", "timestamp", "The field with the time"),
    ("tool", "tool", "The field with the tool"),
    (
        "what",
        "prediction",
        "`prediction`, `action`, `follow-up` or `event`",
    ),
    ("entry", "1", "The entry's number, from 1"),
    ("from", "1", "The number of entries of the older tree"),
    (
        "id",
        "3f2a91c0-5b7e-4d21-9c48-0a6f1e2d7b35",
        "The proposal's id, in full",
    ),
    (
        "kind",
        "model",
        "The kind of grant: `model`, `agent` or `delegation`. Without it, an agent's delegations count too",
    ),
    (
        "limit",
        "10",
        "The maximum number of entries, up to 1000; the default is 100",
    ),
    ("name", "00000000000000000001.jsonl", "The file's name"),
    (
        "node",
        "clinic",
        "The member's name or id; everybody by default",
    ),
    ("operation", "vote_cast", "Only entries of this operation"),
    (
        "proposal",
        "3f2a",
        "Only entries about the proposal with this id or id prefix",
    ),
    ("seq", "1", "The entry's number, from 1"),
    ("since", "2026-05-04T09:30:00Z", "Only from this time on"),
    (
        "size",
        "1",
        "The number of entries of the tree; all by default",
    ),
    (
        "status",
        "open",
        "Only proposals, or rows of the inventory, of this status",
    ),
    ("risk", "high", "Only rows of this risk class"),
    (
        "sort",
        "owner",
        "The column to sort by, after a minus sign for descending order",
    ),
    (
        "words",
        "radiology",
        "Only rows whose name or facts have all of these words",
    ),
    (
        "subject",
        "urn:model:triage",
        "The model or agent that wants to act",
    ),
    ("wait", "0", "Seconds to wait for something new, up to 30"),
    (
        "member",
        "did:pqaid:0000000000000000000000000000000000000000000000000000000000000000",
        "The id of the member that asks",
    ),
    (
        "ticket",
        ZEROS,
        "The ticket from that member's last exchange",
    ),
    ("seen", ZEROS, "The tag of the last answer"),
    (
        "clock",
        "2026-03-02T09:00:00.000000Z",
        "The time at the client that asks",
    ),
    ("version", "0.1.1", "The version of the replica that asks"),
    ("until", "2027-05-04T09:30:00Z", "Only before this time"),
];

/// A `GET` route. Without a scope, it is public.
pub(crate) fn get<T, A, H: Handler<T, Arc<Service>, Future = Responding> + Returns<A>>(
    name: &'static str,
    path: &'static str,
    handler: H,
    scope: impl Into<Option<TokenScope>>,
) -> Endpoint {
    let handler = methods::get(handler);
    Endpoint::new(
        (name, path),
        "get",
        handler,
        scope.into(),
        H::Output::schema,
    )
}

/// A `POST` route. Without a scope, it is public.
pub(crate) fn post<T, A, H: Handler<T, Arc<Service>, Future = Responding> + Returns<A>>(
    name: &'static str,
    path: &'static str,
    handler: H,
    scope: impl Into<Option<TokenScope>>,
) -> Endpoint {
    let handler = methods::post(handler);
    Endpoint::new(
        (name, path),
        "post",
        handler,
        scope.into(),
        H::Output::schema,
    )
    .accepts(schemas::ignored)
}

impl Endpoint {
    fn new(
        (name, path): (&'static str, &'static str),
        method: &'static str,
        handler: MethodRouter<Arc<Service>>,
        scope: Option<TokenScope>,
        answer: Derive,
    ) -> Self {
        Self {
            path,
            handler,
            scope,
            method,
            name,
            summary: "",
            parameters: Vec::new(),
            body: None,
            kind: "application/json",
            answer,
            errors: None,
        }
    }

    pub(crate) fn says(mut self, summary: &'static str) -> Self {
        self.summary = summary;
        self
    }

    /// Adds parameters.
    pub(crate) fn takes(mut self, parameters: &'static str) -> Self {
        self.parameters.extend(parameters.split_whitespace());
        self
    }

    /// Declares the request body.
    pub(crate) fn accepts(mut self, body: Derive) -> Self {
        self.body = Some(body);
        self
    }

    /// Declares the JSON of a handler that builds its own `Response`.
    pub(crate) fn gives(mut self, answer: Derive) -> Self {
        self.answer = answer;
        self
    }

    /// Declares a response that is not JSON, with the media type `kind`.
    pub(crate) fn gives_text(mut self, kind: &'static str) -> Self {
        self.kind = kind;
        self
    }

    /// Declares errors that are not problem documents, as an OpenAPI response object.
    pub(crate) fn fails_with(mut self, errors: fn(&mut SchemaGenerator) -> Value) -> Self {
        self.errors = Some(errors);
        self
    }

    fn describe(&self, generator: &mut SchemaGenerator) -> Value {
        let scope = self.scope.map(|scope| match scope {
            TokenScope::Stop => {
                " Requires the token scope `sign`, or `stop` for a stop.".to_owned()
            }
            _ => format!(" Requires the token scope `{scope}`."),
        });
        let parameters = self.parameters.iter().filter_map(|it| self.parameter(it));
        let answer = schemas::derive(generator, self.answer);
        let errors = match self.errors {
            Some(errors) => errors(generator),
            None => json!({"$ref": "#/components/responses/Problem"}),
        };

        let mut operation = json!({
            "operationId": self.name,
            "summary": self.summary,
            "description": format!("{}.{}", self.summary, scope.unwrap_or_default()),
            "parameters": parameters.collect::<Vec<_>>(),
            "responses": {
                "200": {"description": "The answer", "content": {self.kind: {"schema": answer}}},
                "default": errors,
            },
            "security": match self.scope {
                None => json!([]),
                Some(TokenScope::Sign | TokenScope::Stop) => json!([{"bearer": []}]),
                // The operator decides whether these routes need a token.
                Some(_) => json!([{"bearer": []}, {}]),
            },
        });

        if let Some(body) = self.body {
            let content = json!({"application/json": {"schema": schemas::derive(generator, body)}});
            operation["requestBody"] = json!({"required": true, "content": content});
        }
        operation
    }

    fn parameter(&self, text: &str) -> Option<Value> {
        let name = text.trim_end_matches(['!', '*']);
        let (_, example, description) = match name {
            "id" if self.path.starts_with("/v1/nodes/") => &MEMBER_ID,
            _ => PARAMETERS.iter().find(|(it, ..)| *it == name)?,
        };
        let is_in_path = self.path.contains(&format!("{{{name}}}"));
        let example = serde_json::from_str(example).unwrap_or(json!(example));
        let kind = if example.is_u64() {
            "integer"
        } else {
            "string"
        };
        let schema = json!({"type": kind, "examples": [example]});
        Some(json!({
            "name": name,
            "in": if is_in_path { "path" } else { "query" },
            "required": is_in_path || text.ends_with('!'),
            "description": description,
            "schema": if text.ends_with('*') { json!({"type": "array", "items": schema}) } else { schema },
        }))
    }
}

/// An OpenAPI 3.1 document. Its other fields are free-form here, because that standard describes them.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct ApiDescription {
    /// The version of OpenAPI.
    openapi: &'static str,
    #[serde(flatten)]
    sections: Value,
}

/// The OpenAPI document for these routes.
pub(crate) fn describe(endpoints: &[Endpoint]) -> ApiDescription {
    let mut paths = json!({});
    let mut generator = schemas::generator();
    for endpoint in endpoints {
        paths[endpoint.path][endpoint.method] = endpoint.describe(&mut generator);
    }

    let problem = schemas::derive(&mut generator, schemas::inline::<Problem<'_>>);
    let sections = json!({
        "info": {
            "title": "Althing",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "A ledger of signed, weighted decisions about which AI models may run and which agents may act. \
                            Responses have the same JSON as the command line; the `schema` field names the format.",
        },
        // Relative to the URL of this document.
        "servers": [{"url": "."}],
        "paths": paths,
        "components": {
            "schemas": generator.take_definitions(true),
            "securitySchemes": {"bearer": {"type": "http", "scheme": "bearer"}},
            "responses": {"Problem": {
                "description": "An error (RFC 9457), with a stable code",
                "content": {"application/problem+json": {"schema": problem}},
            }},
        },
    });
    ApiDescription {
        openapi: "3.1.0",
        sections,
    }
}
