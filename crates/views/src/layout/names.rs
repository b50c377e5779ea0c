//! Models, agents, ids and grants, written as people type them.

use percent_encoding::percent_decode_str;

use crate::model::inventory::short_name;
use crate::text::escaped;
use althing::values::scope::{Context, Scope, ScopeDimension};
use althing::{GrantKind, GrantTerms, ProposalId, State, SubjectName};

const ARTIFACT: &str = "artifact";

/// A model or agent: `fraud`, or its full name if the short one could mean something else in this ledger.
pub fn name(state: &State, subject: impl ToString) -> String {
    with_letters(typed(Some(state), &subject.to_string()))
}

/// As [`name`], where no ledger is at hand.
pub fn bare_name(subject: impl ToString) -> String {
    with_letters(typed(None, &subject.to_string()))
}

/// A model or agent as the argument of a command to copy.
pub fn argument(state: &State, subject: impl ToString) -> String {
    shell_word(typed(Some(state), &subject.to_string()))
}

/// The shortest name that commands resolve to this subject.
fn typed<'a>(state: Option<&State>, subject: &'a str) -> &'a str {
    let short = short_name(subject);
    let Ok(name) = short.parse::<SubjectName>() else {
        return subject;
    };
    let meanings = [GrantKind::Model, GrantKind::Agent].map(|kind| name.subject(kind));
    let is_known = |other: &str| state.is_some_and(|it| it.proposals.has_grant_proposal(other));

    let can_mean_it = meanings.iter().any(|meant| meant.as_str() == subject);
    let can_mean_another = meanings
        .iter()
        .any(|meant| meant.as_str() != subject && is_known(meant.as_str()));
    if can_mean_it && !can_mean_another && !short.starts_with('-') {
        short
    } else {
        subject
    }
}

/// Appends the decoded name in parentheses, because the review board percent-encodes non-ASCII names.
fn with_letters(name: &str) -> String {
    match percent_decode_str(short_name(name)).decode_utf8() {
        Ok(letters) if name.is_ascii() && !letters.is_ascii() => {
            format!("{name} ({})", value(&letters))
        }
        _ => escaped(name),
    }
}

/// Any text as one word of a shell command.
pub fn shell_word(text: &str) -> String {
    let is_safe = |letter: char| letter.is_alphanumeric() || "%+,-./:=@_".contains(letter);
    if !text.is_empty() && text.chars().all(is_safe) {
        return text.to_owned();
    }
    format!("'{}'", escaped(text).replace('\'', "'\\''"))
}

/// A proposal or grant: eight digits, or more if another proposal begins with those.
pub fn id(state: &State, id: ProposalId) -> String {
    let whole = id.to_string();
    let prefixes = (8..whole.len()).filter_map(|length| whole.get(..length));
    for prefix in prefixes {
        let mut matching = state.proposals.ids_with_prefix(prefix);
        if matching.all(|other| other == id) {
            return prefix.to_owned();
        }
    }
    whole
}

/// `fraud, environment=prod, files d1992f76`.
pub fn grant(state: &State, terms: &GrantTerms) -> String {
    joined([name(state, &terms.subject), scope(&terms.scope)])
}

/// `environment=prod, files d1992f76`. It is empty if nothing is limited.
pub fn scope(scope: &Scope) -> String {
    let files = match files(scope).as_str() {
        "" => String::new(),
        digests => format!("files {digests}"),
    };
    joined([limits(scope), files])
}

/// A scope without its files: `environment=prod or staging, max_amount=200`.
pub fn limits(scope: &Scope) -> String {
    joined(each_limit(scope))
}

/// The parts of [`limits`].
pub(crate) fn each_limit(scope: &Scope) -> Vec<String> {
    let others = scope
        .dimensions()
        .filter(|(key, _)| key.as_str() != ARTIFACT);
    Vec::from_iter(others.map(|(key, dimension)| match dimension {
        ScopeDimension::Limit(limit) => format!("{key}={limit}"),
        ScopeDimension::Values(values) => {
            let values = Vec::from_iter(values.iter().map(|it| value(it)));
            format!("{key}={}", values.join(" or "))
        }
    }))
}

/// The short content digests of the folders or files that a scope allows, such as `d1992f76`. The scope's layout values
/// (`layout:...`), which also pin the file names for one of those digests, are not shown.
pub fn files(scope: &Scope) -> String {
    let digests = scope.artifact_digests();
    if digests.is_empty() && scope.dimensions().any(|(key, _)| key.as_str() == ARTIFACT) {
        // The scope limits `artifact` but lists no content digest, so no files match. An empty string would read as
        // "any files".
        return "none".to_owned();
    }
    Vec::from_iter(digests.into_iter().map(digest)).join(" or ")
}

/// The context that a check supplies, formatted like a [`scope`].
pub fn context(context: &Context) -> String {
    let mut stated = Vec::new();
    let mut files = String::new();
    for key in context.keys() {
        let given = context.get(key).unwrap_or_default();
        match key.as_str() {
            ARTIFACT => files = format!("files {}", digest(given)),
            "artifact.layout" | "artifact.with-cache" => {}
            _ => stated.push(format!("{key}={}", value(given))),
        }
    }
    stated.push(files);
    joined(stated)
}

/// Eight digits of a SHA-256. Any other value is shown whole.
fn digest(text: &str) -> String {
    let is_sha256 = text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    match text.get(..8) {
        Some(start) if is_sha256 => start.to_owned(),
        _ => value(text),
    }
}

/// Quotes a value that could be mistaken for several values, or for part of the surrounding sentence.
fn value(text: &str) -> String {
    if text.contains(|letter: char| letter.is_whitespace() || ",\"'`".contains(letter)) {
        quoted(text)
    } else {
        escaped(text)
    }
}

/// Untrusted text in double quotes, which nothing inside can close.
pub fn quoted(text: &str) -> String {
    let inner = text.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{}\"", escaped(&inner))
}

/// `4, 5, 6`.
pub fn numbers(numbers: &[u64]) -> String {
    joined(numbers.iter().map(u64::to_string))
}

fn joined(parts: impl IntoIterator<Item = String>) -> String {
    let parts = parts.into_iter().filter(|part| !part.is_empty());
    Vec::from_iter(parts).join(", ")
}
