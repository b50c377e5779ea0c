//! The files that a proposal cites, such as an evaluation. They are in its `parameters`, which the rules ignore.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::values::artifact_scope::CITATIONS;
use crate::values::digest::Digest;
use crate::values::label::Label;

/// The most JSON that a command or a pipeline's request spends on citations, which is enough for about 50.
const MAX_BYTES: usize = 16 << 10;

/// Why citations that don't [fit](Citation::fit) are refused.
pub const TOO_LONG: &str =
    "the citations take more than 16 KiB: cite fewer files, or shorten their links";

/// A file that a proposal cites. Althing stores its hash, never its contents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Citation {
    /// The file's name.
    pub name: Label,
    /// Where voters find it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub link: String,
    /// The SHA-256 of its content.
    pub sha256: Digest,
}

impl Citation {
    /// Parameters are free-form, so an entry of any other shape is left out.
    #[must_use]
    pub fn all(parameters: &Map<String, Value>) -> Vec<Self> {
        let listed = parameters.get(CITATIONS).and_then(Value::as_array);
        let citations = listed.into_iter().flatten().map(Self::deserialize);
        citations.filter_map(Result::ok).collect()
    }

    /// Writes citations into a proposal's parameters, replacing any that it has. Does nothing if there are none.
    pub fn add_to_parameters(citations: &[Self], parameters: &mut Map<String, Value>) {
        if !citations.is_empty() {
            parameters.insert(CITATIONS.to_owned(), json!(citations));
        }
    }

    /// Whether a proposal has room for these citations.
    #[must_use]
    pub fn fit(citations: &[Self]) -> bool {
        json!(citations).to_string().len() <= MAX_BYTES
    }

    /// Whether a proposal with these parameters lacks any of the `wanted` citations.
    #[must_use]
    pub fn any_missing(wanted: &[Self], parameters: &Map<String, Value>) -> bool {
        let cited = Self::all(parameters);
        wanted.iter().any(|citation| !cited.contains(citation))
    }
}
