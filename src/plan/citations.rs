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

/// Why a link that [has a credential](Citation::has_credential) is refused.
pub const CREDENTIAL: &str = "the link has a password, token or signature, which the ledger would keep for good: give a \
                              link without one";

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

    /// Whether its link has a login, or is presigned.
    #[must_use]
    pub fn has_credential(&self) -> bool {
        const NAMES: [&str; 6] = ["sig", "apikey", "api_key", "authkey", "tempauth", "jwt"];
        const ENDINGS: [&str; 5] = ["signature", "credential", "token", "password", "secret"];

        let link = self.link.to_ascii_lowercase();
        let (address, query) = link.split_once(['?', '#']).unwrap_or((&link, ""));
        let (scheme, rest) = address.split_once("://").unwrap_or_default();
        let authority = rest.split('/').next().unwrap_or_default();
        // Elsewhere a name alone is no secret, as in `ssh://git@host` or `abfss://container@account`.
        let has_login = authority
            .rsplit_once('@')
            .is_some_and(|(login, _)| login.contains(':') || scheme.starts_with("http"));

        let pairs = query
            .split(['&', '?', '#'])
            .filter_map(|pair| pair.split_once('='));
        let mut names = pairs.map(|(name, _)| name);
        has_login
            || names
                .any(|name| NAMES.contains(&name) || ENDINGS.iter().any(|end| name.ends_with(end)))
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
