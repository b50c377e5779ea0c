//! Finds the subject under which a call is judged.

use std::borrow::Cow;
use std::cmp::Reverse;

use super::judgement::grant_kinds;
use super::log_line::{fields_of, unquoted};
use super::paths::{first, select, step};
use super::presets::{ACTOR, ALIASES, ANSWERING_MODEL_PATHS};
use super::row::Row;
use super::{LogForm, LogMember, RecordKind};
use crate::names::{SubjectName, logged_model};
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::id::Subject;

/// Objects that may name the model behind a flat row.
const CONTAINERS: [&str; 5] = ["request", "body", "response", "metadata", "params"];

/// The most parts that are cut from one name to find a similar one.
const MAX_CUTS: usize = 4;

/// The endings of files with a model's weights.
const WEIGHT_FILES: [&str; 12] = [
    "bin",
    "ckpt",
    "gguf",
    "h5",
    "joblib",
    "keras",
    "onnx",
    "pkl",
    "pt",
    "pth",
    "safetensors",
    "tflite",
];

/// Returns the other names that a row has for its model or agent, as JSON.
pub(super) fn other_names<'a>(row: &Row<'a>) -> Vec<Cow<'a, str>> {
    let mut names = row.listed_agents.clone();
    let word = match row.kind {
        // Even beside --model, which may only stand in for the agent of a missing parent.
        RecordKind::Action if row.is_span => {
            names.extend(first(&row.fields, ACTOR));
            names.extend(select(&row.fields, &format!("{ALIASES}.*")));
            names.retain(|name| Some(&**name) != row.get(LogMember::Model));
            return names;
        }
        _ if row.is_split_by_model || row.is_named(LogMember::Model) => return names,
        RecordKind::Prediction if row.is_preset => {
            let paths = ANSWERING_MODEL_PATHS.iter();
            return paths.flat_map(|path| select(&row.fields, path)).collect();
        }
        RecordKind::Prediction => "model",
        RecordKind::Action if !row.is_preset => "agent",
        _ => return names,
    };
    let own = row.get(LogMember::Model);
    for field in &row.fields {
        let (name, value) = (&*field.name, field.value);
        if let Some((start, rest)) = name.split_at_checked(word.len())
            && start.eq_ignore_ascii_case(word)
        {
            if value.starts_with('{') && rest.is_empty() {
                let inner = fields_of(value).unwrap_or_default();
                names.extend(["name", "id"].iter().flat_map(|path| select(&inner, path)));
            } else if own != Some(value)
                && ["", "name", "id"]
                    .iter()
                    .any(|end| step(end, rest) == Some(""))
            {
                names.push(value.into());
            }
        } else if row.kind == RecordKind::Prediction
            && (name == "response_model" || name.ends_with(".response.model"))
        {
            names.push(value.into());
        } else if name == "subject"
            && ["\"did:", "\"urn:"]
                .iter()
                .any(|start| value.starts_with(start))
        {
            // Exported records have this field. A bare name in it may be a mail's subject.
            names.push(value.into());
        } else if CONTAINERS
            .iter()
            .any(|container| name.eq_ignore_ascii_case(container))
            && value.contains(&word[1..])
        {
            let text = unquoted(value);
            let inner = fields_of(text.trim()).unwrap_or_default();
            let found = select(&inner, word).into_iter();
            names.extend(found.map(|name| Cow::Owned(name.into_owned())));
        }
    }
    names
}

/// Returns the subject that a name in a log is mapped to, or by which the group knows it.
pub(super) fn known_subject(
    form: &LogForm,
    state: &State,
    kind: RecordKind,
    name: &str,
) -> Option<Subject> {
    let is_action = kind == RecordKind::Action;
    let (mapped, name) = (form.subjects.get(name), name.trim());
    if let Some(mapped) = mapped.or_else(|| form.subjects.get(name)) {
        // One table serves both kinds of call in a trace, but its bare names were expanded for the log's kind.
        let (from, to) = if is_action {
            ("urn:model:", "urn:agent:")
        } else {
            ("urn:agent:", "urn:model:")
        };
        let bare = mapped
            .as_str()
            .strip_prefix(from)
            .filter(|_| kind != form.kind);
        return bare.map_or_else(
            || Some(mapped.clone()),
            |bare| format!("{to}{bare}").parse().ok(),
        );
    }
    if !is_action {
        return logged_model(state, name);
    }
    let agent = name.parse::<SubjectName>().ok()?.subject(GrantKind::Agent);
    let has_grants = |kind: &GrantKind| !state.grants.of(*kind, &agent).is_empty();
    grant_kinds(kind).iter().any(has_grants).then_some(agent)
}

/// Returns the subject that a name means without its date or tag. An API answers `gpt-4o` as `gpt-4o-2024-08-06`.
pub(super) fn meant_subject(
    form: &LogForm,
    state: &State,
    kind: RecordKind,
    name: &str,
) -> Option<Subject> {
    let mut stems = stems(name.trim()).into_iter();
    let known = stems.find_map(|stem| known_subject(form, state, kind, stem));
    known.or_else(|| similar_subject(state, kind, name, form.subject.as_ref()).cloned())
}

/// Returns a subject other than `given` that a name may mean, as `Legacy` or `legacy:v2` may mean `did:example:legacy`.
pub(super) fn similar_subject<'a>(
    state: &'a State,
    kind: RecordKind,
    name: &str,
    given: Option<&Subject>,
) -> Option<&'a Subject> {
    for stem in stems(name.trim()) {
        let is_similar = |subject: &Subject| {
            let last = subject.as_str().splitn(3, ':').nth(2);
            last.is_some_and(|last| last.eq_ignore_ascii_case(stem))
        };
        if given.is_some_and(is_similar) {
            return None;
        }
        let grants = state.grants.iter().map(|(_, grant)| grant);
        let found = (grants.filter(|grant| grant_kinds(kind).contains(&grant.kind)))
            .map(|grant| &grant.terms.subject)
            .find(|subject| is_similar(subject));
        if found.is_some() {
            return found;
        }
    }
    None
}

/// Returns a name with and without a publisher, tag, version or date, the longest first.
fn stems(name: &str) -> Vec<&str> {
    // As in `us.anthropic.NAME` and `ft:NAME:acme`.
    let unprefixed = std::iter::successors(Some(name), |name| {
        let (prefix, rest) = name.split_once(['.', ':'])?;
        let is_publisher = name[prefix.len()..].starts_with('.')
            && prefix.bytes().all(|byte| byte.is_ascii_alphabetic());
        (is_publisher || prefix == "ft").then_some(rest)
    });
    let in_path = name.match_indices('/').map(|(at, _)| &name[at + 1..]);
    let in_path = in_path.take(2 * MAX_CUTS).chain(name.rsplit('/').next());
    let mut stems = Vec::new();
    for name in unprefixed.take(MAX_CUTS).chain(in_path) {
        let separators = name.match_indices(['-', '_', '.', ' ']);
        // As in `NAME.Q4_K_M.gguf` and `NAMEv2`.
        let is_file = name
            .rsplit('.')
            .next()
            .is_some_and(|end| WEIGHT_FILES.contains(&end));
        let version = name
            .rmatch_indices(['v', 'V'])
            .take(1)
            .filter(|(at, _)| is_release(&name[*at..]));
        let endings = name
            .match_indices('.')
            .filter(|_| is_file)
            .take(MAX_CUTS)
            .chain(version);
        let releases = separators.filter(|(at, _)| is_release(&name[at + 1..]));
        let cuts = name.match_indices([':', '@', '/']).take(MAX_CUTS);
        let cuts = cuts.chain(releases.take(MAX_CUTS)).chain(endings);
        stems.extend(cuts.map(|(at, _)| &name[..at]).chain([name]));
    }
    stems.retain(|stem| !stem.is_empty());
    stems.sort_by_key(|stem| Reverse(stem.len()));
    stems
}

/// Returns whether the rest of a name starts with a date, a version or a file type, unlike the size in `llama-70b`.
fn is_release(rest: &str) -> bool {
    let word = rest.split(['-', '_', '.', ' ', ':', '@']).next();
    let word = word
        .unwrap_or(rest)
        .trim_matches(['(', ')'])
        .to_ascii_lowercase();
    let number = word.strip_prefix('v').unwrap_or(&word);
    matches!(&*word, "latest" | "preview")
        || WEIGHT_FILES.contains(&&*word)
        || !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
}
