//! Where the logs of common platforms keep each field.

use super::LogMember::{self, Input, Model, Person, Request, Time, Tool};
use super::log_line::LoggedMember;
use super::paths::{first, select};
use crate::values::text::named_enum;

named_enum! {
    /// A platform whose log format is known.
    #[non_exhaustive]
    Preset, "auto, none, otel, litellm, mlflow, openai-batch, anthropic-batch, bedrock, sagemaker or langfuse",
    {
        /// Detect the platform from each row.
        Auto = "auto",
        /// Use only the default field names.
        None = "none",
        /// OpenTelemetry spans for generative AI, one per row, with attributes as an object.
        Otel = "otel",
        /// The standard logging payload of LiteLLM.
        LiteLlm = "litellm",
        /// MLflow traces.
        Mlflow = "mlflow",
        /// The output file of an OpenAI batch.
        OpenAiBatch = "openai-batch",
        /// The results of an Anthropic message batch.
        AnthropicBatch = "anthropic-batch",
        /// Amazon Bedrock model invocation logs.
        Bedrock = "bedrock",
        /// Amazon SageMaker data capture.
        SageMaker = "sagemaker",
        /// Langfuse observations.
        Langfuse = "langfuse",
    }
}

pub(super) struct Layout {
    pub(super) preset: Preset,
    /// Paths that every row has. The first is the exact name of a top-level field.
    signatures: &'static [&'static [&'static str]],
    /// For each role, the first path with a value counts.
    pub(super) fields: &'static [(LogMember, &'static str)],
    /// What stays in the output. Platforms repeat prompts in many places and keep adding more,
    /// so a list of fields to remove would leak.
    pub(super) keep: &'static [&'static str],
}

/// The fields beside a tool's name that hold its arguments.
pub(super) const ARGUMENTS: [&str; 4] = ["arguments", "args", "input", "parameters"];

/// The fields that hold what a call returned.
pub(super) const RESULTS: [&str; 3] = ["output", "result", "response"];

/// The field that `althing-logs` puts first in a span that is a call: `prediction`, `action`, or
/// null if only the caller knows. The other `althing.` fields say what it found in the trace.
pub(super) const CALL: &str = "althing.call";
pub(super) const ACTOR: &str = "althing.actor";
/// Other names of a tool call's agent.
pub(super) const ALIASES: &str = "althing.aliases";
/// Present if a tool call has no agent and one of its ancestors is not in the log.
pub(super) const ORPHAN: &str = "althing.orphan";
pub(super) const SPAN_FIELDS: [&str; 9] = [
    CALL,
    ACTOR,
    ALIASES,
    ORPHAN,
    "althing.start",
    "althing.tool",
    "althing.request",
    "althing.person",
    "althing.input",
];

/// Other places of the model or agent in a row without a preset. Missing them would judge a call as another one.
pub(super) const MODEL_PATHS: [&str; 6] = [
    "model_id",
    "request.model",
    "body.model",
    "response.model",
    "metadata.model",
    "params.model",
];
/// Where platforms name the model that answered, which a fallback makes another than the requested one.
pub(super) const ANSWERING_MODEL_PATHS: [&str; 4] = [
    "response.model",
    "attributes.gen_ai.response.model",
    "attributes.llm.model_name",
    "data.spans.0.attributes.mlflow.spanOutputs.model",
];
pub(super) const AGENT_PATHS: [&str; 2] = ["agent_name", "agent_id"];

/// Where chat APIs list tool calls.
pub(super) const TOOL_LISTS: [&str; 11] = [
    "tool_calls.*.function.name",
    "tool_calls.*.name",
    "message.tool_calls.*.function.name",
    "choices.*.message.tool_calls.*.function.name",
    "response.choices.*.message.tool_calls.*.function.name",
    "response.body.choices.*.message.tool_calls.*.function.name",
    "response.content.*.name",
    "result.message.content.*.name",
    "output.tool_calls.*.function.name",
    "kwargs.tool_calls.*.name",
    "data.tool_calls.*.name",
];

/// Places that hold tool calls only in rows with this word, because a result can have the same shape.
pub(super) const MARKED_TOOL_LISTS: [(&str, &str); 14] = [
    ("tool_use", "content.*.name"),
    ("tool_use", "message.content.*.name"),
    ("tool_use", "response.content.*.name"),
    ("function_call", "output.*.name"),
    ("function_call", "response.output.*.name"),
    ("function_call", "function_call.name"),
    (
        "functionCall",
        "candidates.*.content.parts.*.functionCall.name",
    ),
    ("toolUse", "output.message.content.*.toolUse.name"),
    ("toolUse", "content.*.toolUse.name"),
    // The AI SDK's own `toolCalls` are only those of the last step.
    ("toolName", "steps.*.content.*.toolName"),
    ("toolName", "steps.*.toolCalls.*.toolName"),
    ("toolName", "response.messages.*.content.*.toolName"),
    ("toolCalls", "toolCalls.*.toolName"),
    ("tools/call", "params.name"),
];

impl Layout {
    /// Returns whether a row stands for a call that ran, unlike an expired request of a batch.
    pub(super) fn is_call(&self, fields: &[LoggedMember<'_>]) -> bool {
        let has = |path| first(fields, path).is_some();
        match self.preset {
            Preset::OpenAiBatch => has("response.body") && !has("response.body.error"),
            Preset::AnthropicBatch => has("result.message"),
            Preset::Langfuse => has("provided_model_name"),
            _ => true,
        }
    }
}

impl Preset {
    /// Returns whether a field of this name can start a signature, as a quick first test.
    #[inline(always)]
    pub(super) fn is_trigger(name: &str) -> bool {
        matches!(
            name,
            "attributes"
                | "call_type"
                | "info"
                | "custom_id"
                | "schemaType"
                | "captureData"
                | "provided_model_name"
        )
    }

    pub(super) fn layout(self, fields: &[LoggedMember<'_>]) -> Option<&'static Layout> {
        if self != Self::None && fields.first().is_some_and(|field| field.name == CALL) {
            return Some(&SPAN);
        }
        if self != Self::Auto {
            return LAYOUTS.iter().find(|layout| layout.preset == self);
        }
        fields.iter().find(|field| Self::is_trigger(&field.name))?;
        let matches = |paths: &&[&str]| paths.iter().all(|path| !select(fields, path).is_empty());
        LAYOUTS
            .iter()
            .find(|layout| layout.signatures.iter().any(matches))
    }
}

/// A call in a trace of any platform.
const SPAN: Layout = Layout {
    preset: Preset::Otel,
    signatures: &[],
    fields: &[
        (Time, "althing.start"),
        (Model, ACTOR),
        (Tool, "althing.tool"),
        (Request, "althing.request"),
        (Person, "althing.person"),
        (Input, "althing.input"),
    ],
    keep: &[
        "traceId",
        "trace_id",
        "context.trace_id",
        "attributes.error.type",
        "attributes.gen_ai.operation.name",
        "attributes.gen_ai.response.model",
        "attributes.gen_ai.response.finish_reasons",
        "attributes.gen_ai.output.messages",
        "attributes.gen_ai.completion",
        "attributes.gen_ai.tool.call.result",
        "attributes.gen_ai.usage.input_tokens",
        "attributes.gen_ai.usage.output_tokens",
        // OpenInference
        "attributes.output.value",
        "attributes.llm.token_count.prompt",
        "attributes.llm.token_count.completion",
        // MLflow
        "info.trace_id",
        "info.state",
        "info.execution_duration_ms",
        "info.response_preview",
        "data.spans.0.attributes.mlflow.spanOutputs",
        // Langfuse
        "attributes.langfuse.observation.output",
        "type",
        "output",
        "usage_details",
        "usageDetails",
    ],
};

const LAYOUTS: &[Layout] = &[
    Layout {
        preset: Preset::Otel,
        signatures: &[
            &["attributes", "startTimeUnixNano"],
            &["attributes", "context.span_id", "start_time"],
        ],
        fields: &[
            (Time, "startTimeUnixNano"),
            (Time, "start_time"),
            (Model, "attributes.gen_ai.request.model"),
            (Model, "attributes.gen_ai.response.model"),
            (Model, "attributes.gen_ai.agent.name"),
            (Tool, "attributes.gen_ai.tool.name"),
            (Request, "attributes.gen_ai.response.id"),
            (Request, "attributes.gen_ai.tool.call.id"),
            (Request, "spanId"),
            (Request, "context.span_id"),
            (Person, "attributes.user.id"),
            (Person, "attributes.enduser.id"),
            (Person, "attributes.user.email"),
            (Input, "attributes.gen_ai.input.messages"),
            (Input, "attributes.gen_ai.prompt"),
            (Input, "attributes.gen_ai.tool.call.arguments"),
        ],
        keep: &[
            "traceId",
            "context.trace_id",
            "attributes.error.type",
            "attributes.gen_ai.operation.name",
            "attributes.gen_ai.response.model",
            "attributes.gen_ai.response.finish_reasons",
            "attributes.gen_ai.output.messages",
            "attributes.gen_ai.completion",
            "attributes.gen_ai.tool.call.result",
            "attributes.gen_ai.usage.input_tokens",
            "attributes.gen_ai.usage.output_tokens",
        ],
    },
    Layout {
        preset: Preset::LiteLlm,
        signatures: &[&["call_type", "startTime", "messages"]],
        fields: &[
            (Time, "startTime"),
            (Model, "model"),
            (Request, "id"),
            (Request, "request_id"),
            (Person, "end_user"),
            (Person, "metadata.user_api_key_end_user_id"),
            (Person, "model_parameters.user"),
            (Input, "messages"),
        ],
        keep: &[
            "call_type",
            "status",
            "response.choices",
            "response.output",
            "response.content",
            "prompt_tokens",
            "completion_tokens",
            "response_cost",
        ],
    },
    Layout {
        preset: Preset::Mlflow,
        signatures: &[&["info", "data.spans"]],
        fields: &[
            (Time, "info.request_time"),
            (Time, "info.timestamp_ms"),
            (Model, "info.trace_metadata.mlflow.modelId"),
            (Model, "data.spans.*.attributes.mlflow.spanInputs.model"),
            (Request, "info.client_request_id"),
            (Request, "info.trace_id"),
            (Request, "info.request_id"),
            (Person, "info.trace_metadata.mlflow.trace.user"),
            (Input, "data.spans.0.attributes.mlflow.spanInputs"),
        ],
        keep: &[
            "info.trace_id",
            "info.state",
            "info.execution_duration_ms",
            "info.response_preview",
        ],
    },
    Layout {
        preset: Preset::OpenAiBatch,
        signatures: &[
            &["custom_id", "response.status_code"],
            &["custom_id", "response", "error.code"],
        ],
        fields: &[
            (Time, "response.body.created"),
            (Time, "response.body.created_at"),
            (Model, "response.body.model"),
            (Request, "custom_id"),
        ],
        keep: &[
            "response.status_code",
            "response.body.choices",
            "response.body.output",
            "response.body.usage",
            "error.code",
        ],
    },
    Layout {
        preset: Preset::AnthropicBatch,
        signatures: &[&["custom_id", "result.type"]],
        fields: &[(Model, "result.message.model"), (Request, "custom_id")],
        keep: &["result"],
    },
    Layout {
        preset: Preset::Bedrock,
        signatures: &[&["schemaType", "modelId"]],
        fields: &[
            (Time, "timestamp"),
            (Model, "modelId"),
            (Request, "requestId"),
            (Person, "requestMetadata.user"),
            (Person, "requestMetadata.user_id"),
            (Input, "input.inputBodyJson"),
        ],
        keep: &["operation", "errorCode", "input.inputTokenCount", "output"],
    },
    Layout {
        preset: Preset::SageMaker,
        signatures: &[&["captureData", "eventMetadata"]],
        fields: &[
            (Time, "eventMetadata.inferenceTime"),
            (Request, "eventMetadata.inferenceId"),
            (Request, "eventMetadata.eventId"),
            (Input, "captureData.endpointInput.data"),
        ],
        keep: &["captureData.endpointOutput"],
    },
    Layout {
        preset: Preset::Langfuse,
        signatures: &[&["provided_model_name", "trace_id"]],
        fields: &[
            (Time, "start_time"),
            (Model, "provided_model_name"),
            (Request, "id"),
            (Person, "user_id"),
            (Input, "input"),
        ],
        keep: &["trace_id", "type", "output", "usage_details"],
    },
];
