//! How a model's files are matched against the `artifact` values of a grant (CON-20).

use std::collections::BTreeSet;

/// The key of the content digest, in scopes and contexts.
pub(crate) const ARTIFACT: &str = "artifact";

/// The context key of the digest that also covers file names. A check by path sets it.
pub(crate) const LAYOUT: &str = "artifact.layout";

/// The context key of the content digest that includes `.cache/huggingface`, which older grants list.
pub(crate) const WITH_CACHE: &str = "artifact.with-cache";

/// The proposal parameter that lists the files that a grant's digests were computed from.
pub(crate) const MODEL_FILES: &str = "model_files";

/// The proposal parameter that names the token with which a pipeline asked for a grant.
pub const TOKEN_NAME: &str = "token_name";

/// The proposal parameter that lists the files that the proposer cites.
pub(crate) const CITATIONS: &str = "citations";

/// The prefix of every layout value that belongs to a content digest. It ties each layout to its digest, so that one
/// grant can list some digests with file names and others without.
pub(crate) fn layout_prefix(digest: &str) -> String {
    format!("layout:{}:", digest.get(..8).unwrap_or(digest))
}

/// Whether a grant's values bind the file names for `digest`.
pub(crate) fn has_layout(allowed: &BTreeSet<impl AsRef<str>>, digest: &str) -> bool {
    let prefix = layout_prefix(digest);
    allowed
        .iter()
        .any(|value| value.as_ref().starts_with(&prefix))
}

/// Whether a grant lists `digest` and, if both sides know the file names for it, the same names.
pub(super) fn is_approved(allowed: &BTreeSet<String>, digest: &str, layout: Option<&str>) -> bool {
    allowed.contains(digest)
        && layout.is_none_or(|layout| allowed.contains(layout) || !has_layout(allowed, digest))
}
