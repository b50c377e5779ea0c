//! From the names that people write to the subjects that are signed.

use althing::internal::guards::normalized;
use althing::{Digest, GrantKind, Subject, SubjectName};

/// Converts a name to the form that subjects use: lower-case ASCII without spaces. Percent-encoding keeps non-ASCII
/// names distinct.
pub fn slug(name: &str) -> String {
    let joined = normalized(name);
    if joined.bytes().all(|byte| byte.is_ascii_graphic()) {
        return joined;
    }
    let encode = |byte: u8| match byte.is_ascii_graphic() {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02x}"),
    };
    joined.bytes().map(encode).collect()
}

/// The subject for a name as people write it: `gpt-4o` keeps its spelling, `Bed Planner` becomes `bed-planner`.
///
/// # Errors
/// A message for the user.
pub fn subject_of(name: &str, kind: GrantKind) -> Result<Subject, String> {
    let parsed = name.parse::<SubjectName>().or_else(|error| {
        match name.contains(':') && !name.contains(": ") {
            true => Err(error),
            false => slug(name).parse(),
        }
    });
    Ok(parsed.map_err(|error| error.to_string())?.subject(kind))
}

/// Like [`subject_of`], but a name that is not a valid subject, such as a very long one, becomes a prefix of itself
/// plus a hash.
///
/// # Errors
/// A message for the user.
pub fn subject_for(name: &str, kind: GrantKind) -> Result<Subject, String> {
    subject_of(name, kind).or_else(|_| {
        let words = name.split(|letter: char| !letter.is_ascii_alphanumeric());
        let start = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
        let start = if start.is_empty() { "system" } else { &start };
        let hash = Digest::of(slug(name).as_bytes()).short();
        subject_of(&format!("{:.60}-{hash}", start.to_lowercase()), kind)
    })
}

/// A subject's id without its `urn:model:` or `urn:agent:` prefix.
pub fn short_name(id: &str) -> &str {
    let bare = id.strip_prefix("urn:model:");
    bare.or_else(|| id.strip_prefix("urn:agent:")).unwrap_or(id)
}

/// An agent is one system, whether its grants are its own or delegated.
pub const fn system_kind(kind: GrantKind) -> GrantKind {
    match kind {
        GrantKind::Model => GrantKind::Model,
        GrantKind::Agent | GrantKind::Delegation => GrantKind::Agent,
    }
}
