//! The mappings that come with Althing.

use std::sync::LazyLock;

use super::log_line::LoggedField;
use super::mapping::rules::Rules;
use super::paths::select;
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

/// One preset for each file, in the order of [`Preset::index`].
pub(crate) const DISTINCT: [Preset; 7] = [
    Preset::None,
    Preset::Otel,
    Preset::LiteLlm,
    Preset::OpenAiBatch,
    Preset::AnthropicBatch,
    Preset::Bedrock,
    Preset::SageMaker,
];

/// The field that `althing-logs` puts first in a span that is a call: `prediction`, `action`, or
/// null if only the caller knows. The other `althing.` fields say what it found in the trace.
pub(crate) const CALL: &str = "althing.call";
/// Present if a tool call has no agent and one of its ancestors is not in the log.
pub(crate) const ORPHAN: &str = "althing.orphan";
/// The second field of a span that the log repeats. Such a span is skipped, because its other copy is counted.
pub(crate) const REPEAT: &str = "althing.repeat";
/// The second field of a span inside another for the same response. SDKs send these routinely, so they get no warning.
pub(crate) const WRAPPED: &str = "althing.wrapped";
pub(crate) const SPAN_FIELDS: [&str; 10] = [
    CALL,
    ORPHAN,
    "althing.actor",
    "althing.aliases",
    "althing.error",
    "althing.start",
    "althing.tool",
    "althing.request",
    "althing.person",
    "althing.input",
];

// A test parses every preset, so the empty rules are never used.
static RULES: LazyLock<[Rules; DISTINCT.len()]> =
    LazyLock::new(|| DISTINCT.map(|preset| toml::from_str(preset.mapping()).unwrap_or_default()));

impl Preset {
    /// Returns the text of the mapping file that this preset stands for.
    #[must_use]
    pub const fn mapping(self) -> &'static str {
        const FILES: [&str; DISTINCT.len()] = [
            include_str!("presets/default.toml"),
            include_str!("presets/traces.toml"),
            include_str!("presets/litellm.toml"),
            include_str!("presets/openai-batch.toml"),
            include_str!("presets/anthropic-batch.toml"),
            include_str!("presets/bedrock.toml"),
            include_str!("presets/sagemaker.toml"),
        ];
        FILES[self.index()]
    }

    pub(crate) const fn index(self) -> usize {
        match self {
            Self::Auto | Self::None => 0,
            Self::Otel | Self::Mlflow | Self::Langfuse => 1,
            Self::LiteLlm => 2,
            Self::OpenAiBatch => 3,
            Self::AnthropicBatch => 4,
            Self::Bedrock => 5,
            Self::SageMaker => 6,
        }
    }

    pub(super) fn rules(self) -> &'static Rules {
        &RULES[self.index()]
    }

    /// Returns whether a preset's `detect` signature starts with this field name. It is a quick test before
    /// [`Self::detect`].
    pub(crate) fn is_trigger(name: &str) -> bool {
        let mut signatures = RULES.iter().flat_map(|rules| &rules.detect);
        signatures.any(|paths| paths.first().is_some_and(|first| first == name))
    }

    /// Returns the first preset whose `detect` paths the row has.
    pub(crate) fn detect(fields: &[LoggedField<'_>]) -> Self {
        let is_there = |path: &String| !select(fields, path).is_empty();
        let found = DISTINCT.into_iter().find(|preset| {
            let mut signatures = preset.rules().detect.iter();
            signatures.any(|paths| paths.iter().all(is_there))
        });
        found.unwrap_or(Self::None)
    }
}
