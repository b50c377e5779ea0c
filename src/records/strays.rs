//! Finds subjects in fields that are not read as a row's model or agent.
//!
//! Such a field may name what was called, or only a baseline. Nothing tells which, so the row is a conflict.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::judgement::grant_kinds;
use super::log_line::{LoggedMember, unquoted};
use super::paths::{children, step};
use super::row::Row;
use super::subjects::{known_subject, similar_subject};
use super::{LogMember, LogOptions, RecordKind, text_lines};
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::values::id::Subject;

/// How deep in a row a name is looked for, and how long it can be.
const MAX_DEPTH: usize = 4;
const MAX_NAME_BYTES: usize = 256;

/// The most values whose meaning is remembered.
const MAX_REMEMBERED: usize = 4_096;

#[derive(Default)]
pub(super) struct StrayNames {
    /// By kind, the subject that each value names. Finding that out can take a pass over all grants.
    meanings: [BTreeMap<String, Option<Subject>>; 2],
    /// The last row in lower case.
    lowered: String,
}

impl StrayNames {
    /// Returns the path of a field, or none for plain text, that names another subject than `own`, and that subject. Unless `--subject`
    /// stands in for the row's name, only one that may not run counts. The verdict has already taken the names in `judged` into account.
    pub(super) fn find(
        &mut self,
        (options, state): (&LogOptions, &State),
        row: &Row<'_>,
        (own, is_stand_in): (&Subject, bool),
        judged: &[Cow<'_, str>],
    ) -> Option<(String, Subject)> {
        let (form, is_action) = (&options.form, row.kind == RecordKind::Action);
        let is_named = row.is_split_by_model || row.is_named(LogMember::Model);
        if row.is_preset || is_named || !row.kind.is_judged() {
            return None;
        }
        let words = words_for(row.kind);
        let is_allowed = |subject: &Subject| {
            let at = row.time.unwrap_or(state.now);
            grant_kinds(row.kind).iter().any(|kind| {
                let reason = state.grants.check(*kind, subject, &form.context, at).reason;
                matches!(reason, CheckReason::Granted | CheckReason::OutOfScope)
            })
        };
        let (meanings, mut found) = (&mut self.meanings[usize::from(is_action)], None);
        let mut see = |path: &str, name: &str, value: &str| {
            let roles = [LogMember::Model, LogMember::Version];
            if found.is_some()
                || roles.iter().any(|role| row.get(*role) == Some(value))
                || judged.iter().any(|judged| judged == value)
            {
                return;
            }
            let subject = meanings.get(value).cloned().unwrap_or_else(|| {
                let text = unquoted(value);
                let subject = known_subject(form, state, row.kind, &text)
                    .or_else(|| similar_subject(state, row.kind, &text, None).cloned());
                if meanings.len() < MAX_REMEMBERED {
                    meanings.insert(value.to_owned(), subject.clone());
                }
                subject
            });
            if let Some(subject) = subject.filter(|subject| subject != own)
                && (is_stand_in || !is_allowed(&subject))
            {
                let path = format!("{path}{name}");
                let is_dropped = |dropped: &String| step(&path, dropped).is_some();
                found = (!options.dropped.iter().any(is_dropped)).then_some((path, subject));
            }
        };
        visit_names(&row.fields, words, "", false, &mut see);
        for index in row.fields.iter().filter(|field| is_unnamed(&field.name)) {
            // Several levels are written as a list or a tuple.
            let text = unquoted(index.value);
            for name in text
                .split(['[', ']', '(', ')', ',', '"', '\''])
                .take(MAX_NAME_BYTES)
            {
                if name.contains(char::is_alphabetic) && name.len() <= MAX_NAME_BYTES {
                    see("", &index.name, &serde_json::json!(name).to_string());
                }
            }
        }
        for (_, text) in text_lines::texts(row) {
            let is_wanted = |key: &str| words.iter().any(|word| key.contains(word));
            let names = text_lines::assigned(&text, is_wanted).map(text_lines::value_of);
            for name in names.filter(|name| name.len() <= MAX_NAME_BYTES) {
                see("", "", &format!("\"{name}\""));
            }
        }
        found
    }

    /// Returns whether a row may name more than its own model or agent. Searching the fields is slow, and most rows don't.
    pub(super) fn may_name_others(&mut self, row: &Row<'_>) -> bool {
        let may_be_name =
            |field: &LoggedMember<'_>| field.name == "subject" || is_unnamed(&field.name);
        if row.is_preset || row.is_span || row.fields.iter().any(may_be_name) {
            return true;
        }
        let words = words_for(row.kind);
        let is_own = |field: &&LoggedMember<'_>| {
            words.contains(&&*field.name)
                && row.get(LogMember::Model) == Some(field.value)
                && !field.value.trim_start_matches('"').starts_with(['{', '['])
        };
        let own = row.fields.iter().find(is_own);
        let around = own.and_then(|own| {
            let start = (own.quoted.as_ptr().addr()).checked_sub(row.text.as_ptr().addr())?;
            Some([
                row.text.get(..start)?,
                row.text.get(start + own.quoted.len()..)?,
            ])
        });
        self.lowered.clear();
        self.lowered.extend(around.unwrap_or([row.text, ""]));
        self.lowered.make_ascii_lowercase();
        words.iter().any(|word| self.lowered.contains(word))
    }
}

/// Returns whether a name is one that an export gives to an index or a column that has none.
fn is_unnamed(name: &str) -> bool {
    let is_numbered = || {
        name.trim_end_matches('_')
            .ends_with(|letter: char| letter.is_ascii_digit())
    };
    let stem = || name.trim_matches(|letter: char| !letter.is_ascii_alphabetic());
    let stems = [
        "",
        "level",
        "index_level",
        "column",
        "duplicated",
        "Unnamed",
    ];
    matches!(name, "" | "index") || is_numbered() && stems.contains(&stem())
}

const fn words_for(kind: RecordKind) -> &'static [&'static str] {
    match kind {
        RecordKind::Action => &["agent"],
        _ => &["model", "engine", "deployment"],
    }
}

/// What a router or an evaluator returns may name any model, and the LiteLLM callback has checked its `other_models`.
fn is_result(field: &LoggedMember<'_>) -> bool {
    matches!(&*field.name, "output" | "result" | "other_models")
}

/// Shows the parent's path, the name and the JSON of each string in or below a field whose name has one of `words`.
fn visit_names(
    fields: &[LoggedMember<'_>],
    words: &[&str],
    path: &str,
    is_below: bool,
    see: &mut dyn FnMut(&str, &str, &str),
) {
    let mentions = |text: &str| {
        words.iter().any(|word| {
            let mut windows = text.as_bytes().windows(word.len());
            windows.any(|window| window.eq_ignore_ascii_case(word.as_bytes()))
        })
    };
    // OpenTelemetry lists attributes as `{"key": NAME, "value": …}`.
    let is_key = |field: &LoggedMember<'_>| field.name == "key" && mentions(field.value);
    let is_below = is_below || !path.is_empty() && fields.iter().any(is_key);
    for LoggedMember { name, value, .. } in fields
        .iter()
        .filter(|field| !path.is_empty() || !is_result(field))
    {
        let is_text = value.starts_with('"');
        if value[usize::from(is_text)..].starts_with(['{', '[']) {
            let is_below = is_below || mentions(name);
            if (is_below || mentions(value)) && path.matches('.').count() < MAX_DEPTH {
                let text = unquoted(value);
                let inner = children(text.trim()).unwrap_or_default();
                visit_names(&inner, words, &format!("{path}{name}."), is_below, see);
            }
        } else if is_text && value.len() <= MAX_NAME_BYTES && (is_below || mentions(name)) {
            see(path, name, value);
        }
    }
}
