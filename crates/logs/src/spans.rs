//! Interprets a span according to the conventions of OpenTelemetry, OpenInference, MLflow and Langfuse.

pub(crate) mod export;
mod mlflow;
pub(crate) mod traces;
mod values;

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::LazyLock;

use althing::records::LogOptions;
use memchr::memmem::Finder;
use serde_json::{Value, json};

use values::{attributes_of, first, list, lookup, name_in, text};

const IDS: &[&str] = &["spanId", "span_id", "spanID", "context.span_id", "id"];
const TRACES: &[&str] = &["traceId", "trace_id", "traceID", "context.trace_id"];
const PARENTS: &[&str] = &[
    "parentSpanId",
    "parent_span_id",
    "parent_id",
    "parent.span_id",
    "parentId",
    "parentObservationId",
    "parent_observation_id",
];
const STARTS: &[&str] = &[
    "startTimeUnixNano",
    "start_time_unix_nano",
    "start_time",
    "startTime",
];
const ENDS: [&str; 4] = [
    "endTimeUnixNano",
    "end_time_unix_nano",
    "end_time",
    "endTime",
];
const OPERATIONS: &[&str] = &[
    "attributes.openinference.span.kind",
    "attributes.gen_ai.operation.name",
    "attributes.mlflow.spanType",
    "attributes.traceloop.span.kind",
    "attributes.langfuse.observation.type",
    "span_kind",
    "type",
];
/// The requested name comes first, because a response often adds a date to it.
const MODELS: &[&str] = &[
    "attributes.gen_ai.request.model",
    "attributes.llm.request.model_name",
    "attributes.llm.invocation_parameters.model",
    "attributes.mlflow.spanInputs.model",
    "attributes.gen_ai.response.model",
    "attributes.llm.response.model_name",
    "attributes.llm.model_name",
    "attributes.embedding.model_name",
    "attributes.reranker.model_name",
    "attributes.mlflow.llm.model",
    "attributes.langfuse.observation.model.name",
    "provided_model_name",
    "providedModelName",
    "model",
];
const AGENTS: &[&str] = &[
    "attributes.gen_ai.agent.name",
    "attributes.agent.name",
    "attributes.agent_name",
    "attributes.gen_ai.agent.id",
];
/// Where tracers put the metadata of a LangChain run.
const METADATA: [&str; 4] = [
    "attributes.metadata.",
    "attributes.langfuse.observation.metadata.",
    "attributes.traceloop.association.properties.",
    "metadata.",
];
/// Resource attributes that give an agent another name. The group may know the agent by its process's name or id,
/// rather than by the name in its spans.
const AGENT_ALIASES: &[&str] = &[
    "resource.attributes.gen_ai.agent.name",
    "resource.attributes.gen_ai.agent.id",
    "resource.attributes.gen_ai.main_agent.name",
    "resource.attributes.gen_ai.main_agent.id",
];
/// The suffixes of other attributes that may name an agent, in lower case and without separators.
const AGENT_ENDINGS: [&str; 4] = ["agent", "agentname", "agentid", "agentrole"];
/// An attribute with one of these words before `agent` refers to a different agent.
const OTHER_AGENTS: &str = "from to previous next parent source target user";
const MAX_ALIAS_BYTES: usize = 256;
/// The attributes of an export's resource that are copied to its spans.
const RESOURCE_ATTRIBUTES: &str = "gen_ai.agent.name gen_ai.agent.id service.name \
                                   gen_ai.main_agent.name gen_ai.main_agent.id \
                                   deployment.environment.name deployment.environment";
const TOOLS: &[&str] = &[
    "attributes.gen_ai.tool.name",
    "attributes.tool.name",
    "attributes.ai.toolCall.name",
];
const NAMES: &[&str] = &["attributes.traceloop.entity.name", "name", "operationName"];
const REQUESTS: &[&str] = &[
    "attributes.gen_ai.response.id",
    "attributes.gen_ai.tool.call.id",
];
const PERSONS: &[&str] = &[
    "attributes.user.id",
    "attributes.enduser.id",
    "attributes.user.email",
    "attributes.langfuse.user.id",
    "attributes.metadata.user_id",
    "attributes.traceloop.association.properties.user_id",
    "userId",
    "user_id",
];
const INPUTS: &[&str] = &[
    "attributes.gen_ai.input.messages",
    "attributes.gen_ai.prompt",
    "attributes.gen_ai.tool.call.arguments",
    "attributes.input.value",
    "attributes.mlflow.spanInputs",
    "attributes.ai.toolCall.args",
    "attributes.tool_arguments",
    "attributes.gen_ai.tool.args",
    "attributes.gcp.vertex.agent.tool_call_args",
    "attributes.traceloop.entity.input",
    "attributes.langfuse.observation.input",
    "input",
];

/// Operations that are not calls, although their spans often name a model. They group the spans of calls, or
/// only read or store data.
const NO_CALLS: &str = "create_agent invoke_workflow plan \
    fetch_response retrieval search_memory create_memory update_memory upsert_memory delete_memory \
    create_memory_store delete_memory_store \
    workflow chain task retriever parser memory guardrail evaluator prompt span event";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Model,
    Tool,
    Agent,
    /// The span states an operation that is not a call, or shows no sign of being a call.
    Other,
}

/// Tells the copies of one span apart. Some programs log a span at its start and again at its end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Snapshot {
    hash: u64,
    is_running: bool,
}

impl Snapshot {
    fn of(span: &Value) -> Self {
        Self {
            hash: BuildHasherDefault::<DefaultHasher>::default().hash_one(span),
            is_running: ENDS.iter().any(|name| span.get(name) == Some(&Value::Null)),
        }
    }

    /// Returns whether this copy adds nothing to an earlier copy. Two finished copies that differ both count, because
    /// either may name a model or an amount that the other lacks.
    fn repeats(self, earlier: Self) -> bool {
        self == earlier || self.is_running && !earlier.is_running
    }
}

/// Identifies a model's answer. Several tracers may each write a span for it.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Response {
    id: String,
    requested_model: Option<String>,
    answering_model: Option<String>,
    is_from_server: bool,
}

impl Response {
    fn of(span: &Value) -> Option<Self> {
        let served = served_request(span);
        Some(Self {
            is_from_server: served.is_some(),
            id: text(span, &["attributes.gen_ai.response.id"]).or(served)?,
            requested_model: text(span, MODELS),
            answering_model: text(span, &["attributes.gen_ai.response.model"]),
        })
    }

    /// Returns whether the span of `outer` can count in place of this one. A server's span may name no model, and
    /// then says nothing that its client's span lacks.
    fn is_covered_by(&self, outer: &Self) -> bool {
        let lacks_model = self.is_from_server && self.requested_model.is_none();
        self == outer || lacks_model && self.id == outer.id
    }
}

/// A span, with the fields that a record needs.
#[derive(Clone)]
pub(crate) struct Span {
    pub(crate) operation: Operation,
    /// Whether this is the span of a client that invokes an agent. A hosted agent leaves no other spans.
    pub(crate) is_remote_agent: bool,
    /// The type of the error that the span ended with.
    pub(crate) error: Option<String>,
    /// The span's id, prefixed with the trace id. The same goes for `parent`.
    pub(crate) id: Option<String>,
    pub(crate) parent: Option<String>,
    /// `None` if the span has no trace id, because span ids are unique only within a trace.
    pub(crate) snapshot: Option<Snapshot>,
    /// An earlier copy of the span counts in place of this one.
    pub(crate) is_repeat: bool,
    pub(crate) model: Option<String>,
    /// Set for a model call that can count in place of a span inside it.
    pub(crate) response: Option<Response>,
    pub(crate) agent: Option<String>,
    pub(crate) aliases: Vec<String>,
    /// The LangChain agent that the span is part of.
    pub(crate) within: Option<String>,
    pub(crate) tool: Option<String>,
    pub(crate) person: Option<Value>,
    pub(crate) start: Option<Value>,
    pub(crate) request: Option<Value>,
    pub(crate) input: Option<Value>,
    /// The span as a JSON row, in which the fields that the import options name are looked up.
    pub(crate) row: Value,
}

impl Span {
    pub(crate) fn read(mut row: Value) -> Self {
        if let Some(attributes) = attributes_of(&row) {
            row["attributes"] = attributes;
        }

        let (operation, trace) = (operation_of(&row), text(&row, TRACES).unwrap_or_default());
        let name = || {
            let name = text(&row, NAMES)?;
            let bare = ["invoke_agent ", "execute_tool ", "execute_task "]
                .iter()
                .find_map(|start| name.strip_prefix(start));
            Some(bare.unwrap_or(&name).to_owned())
        };
        let names_agent = operation == Operation::Agent && !is_named_freely(&row);
        let named = |paths, is_own: bool| text(&row, paths).or_else(|| is_own.then(name)?);

        // A graph or a traced function is often named after its agent.
        let is_name = |name: &String| name.len() <= MAX_ALIAS_BYTES && !name.contains('/');
        let is_anonymous = operation == Operation::Agent && named(AGENTS, names_agent).is_none();
        let chain = (operation == Operation::Other || is_anonymous)
            .then(name)
            .flatten()
            .filter(is_name);
        // Tracers show a LangChain agent as a plain chain. Its descendants inherit this, even inside another graph.
        let within = metadata(&row, "lc_agent_name");
        let is_agent = |name: &String| within.as_ref() == Some(name);
        let parent = text(&row, PARENTS).or_else(|| referenced_parent(&row));

        Self {
            operation,
            is_remote_agent: is_remote_agent(&row),
            error: error_of(&row),
            id: text(&row, IDS).map(|id| format!("{trace} {id}")),
            parent: parent.map(|id| format!("{trace} {id}")),
            snapshot: (!trace.is_empty()).then(|| Snapshot::of(&row)),
            is_repeat: false,
            model: text(&row, MODELS),
            response: (operation == Operation::Model)
                .then(|| Response::of(&row))
                .flatten(),
            agent: named(AGENTS, names_agent).or_else(|| chain.clone().filter(is_agent)),
            aliases: aliases_of(&row).into_iter().chain(chain).collect(),
            within,
            tool: named(TOOLS, operation == Operation::Tool)
                .filter(|_| operation != Operation::Model),
            person: first(&row, PERSONS),
            start: first(&row, STARTS).or_else(|| first(&row, &["timestamp"])),
            request: first(&row, REQUESTS)
                .or_else(|| served_request(&row).map(Value::from))
                .or_else(|| first(&row, IDS)),
            input: first(&row, INPUTS)
                .or_else(|| input_event(&row).filter(|_| operation == Operation::Tool)),
            row,
        }
    }

    pub(crate) const fn is_call(&self) -> bool {
        matches!(self.operation, Operation::Model | Operation::Tool)
    }
}

/// vLLM's span for a request states no operation and no model. Token counts alone can't identify it, because the span
/// of an agent or a workflow may carry the totals of the calls inside it.
fn is_served_request(span: &Value) -> bool {
    first(span, &["attributes.gen_ai.usage.prompt_tokens"]).is_some()
        && text(span, NAMES).is_some_and(|name| name == "llm_request")
}

/// Returns the id that vLLM gave a request. A chat's client knows it as the id of the response.
fn served_request(span: &Value) -> Option<String> {
    if !is_served_request(span) {
        return None;
    }
    text(span, &["attributes.gen_ai.request.id"])
}

fn invokes_agent(span: &Value) -> bool {
    text(span, &["attributes.gen_ai.operation.name"]).is_some_and(|name| name == "invoke_agent")
}

/// The GenAI conventions call an agent's span `invoke_agent NAME`. Any other name may be that of a library's function.
fn is_named_freely(span: &Value) -> bool {
    let name = text(span, NAMES).unwrap_or_default();
    invokes_agent(span) && !name.starts_with("invoke_agent ")
}

fn is_remote_agent(span: &Value) -> bool {
    let kind = text(span, &["kind", "attributes.span.kind"]).unwrap_or_default();
    invokes_agent(span) && (kind == "3" || kind.to_ascii_uppercase().ends_with("CLIENT"))
}

/// Returns the HTTP status or `error.type` of a span that failed, or else the type of its last exception.
fn error_of(span: &Value) -> Option<String> {
    let stated = text(span, &["attributes.error.type"]);
    let outcome = text(&span["status"], &["code", "status_code"])
        .or_else(|| text(span, &["status_code", "attributes.otel.status_code"]));
    let has_failed = outcome.is_some_and(|code| code == "2" || code.ends_with("ERROR"));
    if stated.is_none() && !has_failed {
        return None;
    }

    let exception = || {
        let event = list(&span["events"])
            .iter()
            .rfind(|event| event["name"] == "exception")?;
        let attributes = attributes_of(event).unwrap_or_else(|| event["attributes"].clone());
        let event = serde_json::json!({ "attributes": attributes });
        text(&event, &["attributes.exception.type"])
    };

    let status = text(
        span,
        &[
            "attributes.http.response.status_code",
            "attributes.http.status_code",
        ],
    );
    let name = status
        .filter(|code| code.starts_with(['4', '5']))
        .or(stated)
        .or_else(exception)?;

    // Some instrumentations print the class, as in `<class 'openai.PermissionDeniedError'>`.
    Some(
        name.trim_start_matches("<class '")
            .trim_end_matches("'>")
            .to_owned(),
    )
}

/// Returns the names by which the group may know the agent of a span and its descendants. Only known ones count.
fn aliases_of(span: &Value) -> Vec<String> {
    let metadata =
        match lookup(&span["attributes"], "metadata").or_else(|| lookup(span, "metadata")) {
            Some(Value::String(json)) => serde_json::from_str(&json).ok(),
            other => other,
        };
    let names_agent = |key: &str| {
        let letters = key.chars().filter(char::is_ascii_alphabetic);
        let folded = letters.collect::<String>().to_ascii_lowercase();
        let is_other = |word| folded.contains(&format!("{word}agent"));
        // Langfuse's trace-level attributes describe the outermost agent, so they don't count.
        AGENT_ENDINGS.iter().any(|end| folded.ends_with(end))
            && !OTHER_AGENTS.split(' ').any(is_other)
            && !key.starts_with("langfuse.trace.")
    };
    let objects = [Some(&span["attributes"]), metadata.as_ref()].into_iter();
    let attributes = objects.filter_map(|object| object?.as_object()).flatten();
    let stated = attributes.filter(|(key, _)| names_agent(key));
    let stated = stated.filter_map(|(_, value)| name_in(value.clone()));
    let aliases = AGENT_ALIASES.iter().filter_map(|path| text(span, &[path]));
    let all = stated.chain(aliases);
    all.filter(|name| name.len() <= MAX_ALIAS_BYTES).collect()
}

/// Returns the tool arguments that Strands logs as a `gen_ai.tool.message` event. This requires a `gen_ai.choice` event
/// too, because otherwise the message may hold the result instead.
fn input_event(span: &Value) -> Option<Value> {
    let named = |name: &str| {
        list(&span["events"])
            .iter()
            .find(|event| event["name"] == name)
    };
    let event = named("gen_ai.choice").and(named("gen_ai.tool.message"))?;
    let attributes = attributes_of(event);
    lookup(
        attributes.as_ref().unwrap_or(&event["attributes"]),
        "content",
    )
}

/// Returns the parent among Jaeger's references. A link within the trace counts only if there is no other.
fn referenced_parent(span: &Value) -> Option<String> {
    let references = || list(&span["references"]).iter();
    let parent = references()
        .find(|reference| reference["refType"] == "CHILD_OF")
        .or_else(|| references().find(|link| text(link, TRACES) == text(span, TRACES)))?;
    text(parent, IDS)
}

fn metadata(span: &Value, key: &str) -> Option<String> {
    METADATA
        .iter()
        .find_map(|start| text(span, &[&format!("{start}{key}")]))
}

fn operation_of(span: &Value) -> Operation {
    let stated = text(span, OPERATIONS)
        .unwrap_or_default()
        .to_ascii_lowercase();

    match stated.as_str() {
        "chat" | "text_completion" | "generate_content" | "embeddings" | "embedding" | "llm"
        | "chat_model" | "generation" | "reranker" => Operation::Model,
        // Google's ADK adds an extra span that summarizes parallel calls.
        "execute_tool" if text(span, TOOLS).is_some_and(|tool| tool == "(merged tools)") => {
            Operation::Other
        }
        "execute_tool" | "tool" => Operation::Tool,
        // OpenInference and Langfuse call any LangChain run an agent if it has that word in its name.
        "agent" if text(span, TOOLS).is_some_and(|tool| Some(tool) == text(span, NAMES)) => {
            Operation::Tool
        }
        "agent" if metadata(span, "ls_model_type").is_some() => Operation::Model,
        "agent" if metadata(span, "langgraph_node").is_some() => Operation::Other,
        "invoke_agent" | "agent" => Operation::Agent,
        other if NO_CALLS.split(' ').any(|known| known == other) => Operation::Other,
        _ if counts_tokens(span, &stated) => Operation::Other,
        _ if first(span, TOOLS).is_some() => Operation::Tool,
        _ if first(span, MODELS).is_some() || is_served_request(span) => Operation::Model,
        _ if first(
            span,
            &[
                "attributes.gen_ai.input.messages",
                "attributes.gen_ai.prompt",
            ],
        )
        .is_some() =>
        {
            Operation::Model
        }
        _ => Operation::Other,
    }
}

/// The conventions have no operation for counting tokens, so SDKs name the span after their method.
fn counts_tokens(span: &Value, operation: &str) -> bool {
    let name = text(span, NAMES).unwrap_or_default().to_ascii_lowercase();
    let method = name.split(' ').next().unwrap_or_default();
    let is_count = |word: &str| word.replace('_', "").ends_with("counttokens");
    is_count(operation) || is_count(method) && first(span, TOOLS).is_none()
}

/// A quick test that every row with a span passes, and few others.
pub(crate) fn may_hold_spans(row: &str) -> bool {
    static SIGNS: LazyLock<[Finder<'static>; 4]> = LazyLock::new(|| {
        ["pans\"", "\"attributes", "bservation", "localEndpoint"].map(Finder::new)
    });
    SIGNS.iter().any(|sign| sign.find(row.as_bytes()).is_some())
}

/// Returns the spans of a row that is one span or one trace; `None` for any other row.
pub(crate) fn spans_of(row: &str, options: &LogOptions) -> Option<Vec<Span>> {
    let mut row: Value = serde_json::from_str(row).ok().filter(Value::is_object)?;
    let has = |name: &str| row.get(name).is_some();

    // The console exporter of the Python SDK.
    if has("parent_id") && row["context"]["span_id"].is_string() {
        return Some(vec![Span::read(row)]);
    }

    if !options.has_preset() {
        return None;
    }
    if has("info") && row["data"]["spans"].is_array() {
        return mlflow::spans_of(&row);
    }

    // A row that names its own subject is a single call, which merely includes its spans.
    let is_call = ["model", "agent", "tool"].into_iter().any(has);
    if list(&row["spans"]).iter().any(is_span) && !is_call && !options.recognizes("spans") {
        let spans = list(&row["spans"]).iter().filter(|span| span.is_object());
        let spans: Vec<_> = spans.cloned().map(Span::read).collect();
        if spans
            .iter()
            .any(|span| span.is_call() || span.is_remote_agent)
        {
            return Some(spans);
        }
    }

    if is_span(&row) || is_observation(&row) || has("localEndpoint") && has("traceId") {
        return Some(vec![Span::read(row)]);
    }

    let person = first(&row, PERSONS);
    let Value::Array(observations) = row.get_mut("observations")?.take() else {
        return None;
    };
    observations.iter().any(is_observation).then(|| {
        let spans = observations
            .into_iter()
            .filter(Value::is_object)
            .map(Span::read);
        spans
            .map(|span| Span {
                person: span.person.clone().or_else(|| person.clone()),
                ..span
            })
            .collect()
    })
}

fn is_span(row: &Value) -> bool {
    let Some(fields) = row.as_object() else {
        return false;
    };
    fields.keys().any(|name| name.starts_with("attributes"))
        && first(row, &IDS[..4]).is_some()
        && STARTS.iter().any(|name| fields.contains_key(*name))
}

/// Returns whether a value is a Langfuse observation.
fn is_observation(row: &Value) -> bool {
    let kinds = "GENERATION EMBEDDING TOOL AGENT SPAN EVENT CHAIN RETRIEVER EVALUATOR GUARDRAIL";
    kinds.split(' ').any(|kind| row["type"] == kind)
        && [TRACES, STARTS]
            .iter()
            .all(|paths| first(row, paths).is_some())
}

/// Returns the part of an export's resource that may say who made its calls, and in which environment.
fn origin_in(resource: &Value) -> Option<Value> {
    let mut attributes = attributes_of(resource)?;
    let kept = attributes.as_object_mut()?;
    kept.retain(|name, _| RESOURCE_ATTRIBUTES.split(' ').any(|wanted| wanted == name));
    (!kept.is_empty()).then(|| json!({"attributes": attributes}))
}
