//! Converts first-release predictions to the current record format.

use std::collections::BTreeMap;

use althing::chain::line::Line;
use althing::records::Prediction;
use althing::values::label::Label;
use althing::{Context, Digest, Subject};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::LegacyError;
use crate::signatures::raw_field;

/// The first release's limits on an output summary.
const MAX_FIGURES: usize = 256;
const MAX_FIGURE_BYTES: usize = 64;

/// A first-release prediction. The fields with no counterpart in a record are serialized as the record's output.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Report {
    #[serde(skip_serializing)]
    model: Subject,
    #[serde(skip_serializing)]
    model_version: Label,
    #[serde(skip_serializing)]
    input: Option<Value>,
    #[serde(skip_serializing)]
    input_digest: Option<Digest>,
    #[serde(default, skip_serializing)]
    context: Context,
    #[serde(skip_serializing)]
    request_id: Option<Label>,
    #[serde(skip_serializing)]
    user_id: Option<Label>,
    /// Raw, so that `0.9300` stays `0.9300`.
    #[serde(default)]
    output_summary: BTreeMap<Label, Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    duration_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    recorder: Option<Label>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    first_release_entry: Option<u64>,
}

/// The prediction in a ledger entry, with its original time and verdict; `None` for other operations.
///
/// # Errors
/// If the entry is malformed.
pub fn recorded_prediction(line: &Line<'_>) -> Result<Option<Prediction>, LegacyError> {
    if line.operation != "prediction_recorded" {
        return Ok(None);
    }
    let mut report: Report =
        serde_json::from_str(raw_field(line.data, "prediction")?).map_err(malformed)?;
    report.first_release_entry = Some(line.seq);
    let grant = serde_json::from_str(raw_field(line.data, "verdict")?).ok();
    Ok(Some(
        report
            .into_prediction()?
            .with_earlier_verdict(line.timestamp, grant),
    ))
}

impl Report {
    fn into_prediction(self) -> Result<Prediction, LegacyError> {
        let input = match (self.input_digest, &self.input) {
            (Some(digest), None) => digest,
            (None, Some(Value::String(text))) => Digest::of(text.as_bytes()),
            (None, Some(input)) => {
                Digest::of(&serde_json_canonicalizer::to_vec(input).map_err(malformed)?)
            }
            _ => return Err(malformed("expected either input_digest or input")),
        };

        let is_figure = |text: &str| {
            text.len() <= MAX_FIGURE_BYTES
                && text.starts_with(|first: char| first == '-' || first.is_ascii_digit())
        };
        if self.output_summary.len() > MAX_FIGURES
            || !self
                .output_summary
                .values()
                .all(|value| is_figure(value.get()))
        {
            return Err(malformed(format!(
                "output_summary: expected at most {MAX_FIGURES} numbers"
            )));
        }

        let output = serde_json::to_string(&self).map_err(malformed)?;
        Ok(
            Prediction::new(self.model, self.model_version, input, output)
                .with_context(self.context)
                .with_request(self.request_id)
                .with_person(self.user_id),
        )
    }
}

fn malformed(problem: impl ToString) -> LegacyError {
    LegacyError::new("prediction.malformed", problem)
}
