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
use super::{LogMember, LogOptions, RecordKind};
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::values::id::Subject;

/// How deep in a row a name is looked for, and how long it can be.
const MAX_DEPTH: usize = 4;
const MAX_NAME_BYTES: usize = 256;

/// Where loggers put a line of text.
const MESSAGES: [&str; 3] = ["message", "msg", "log"];

/// The most names that are taken from one line of text.
const MAX_ASSIGNED: usize = 64;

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
        let is_named = row.is_split_by_model || form.members.contains_key(&LogMember::Model);
        if row.is_preset || is_named || !row.kind.is_judged() {
            return None;
        }
        let words: &[&str] = if is_action {
            &["agent"]
        } else {
            &["model", "engine", "deployment"]
        };
        if !self.has_other_mention(row, words) {
            return None;
        }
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
        // A container's wrapper makes a line of text the output, beside fields of its own.
        let is_added = |field: &LoggedMember<'_>| field.name.starts_with("althing.");
        let is_text = match &row.fields[..] {
            [only] => !is_result(only),
            fields => fields.iter().filter(|field| !is_added(field)).count() <= 1,
        };
        let messages = row
            .fields
            .iter()
            .filter(|field| MESSAGES.contains(&&*field.name));
        let whole = is_text.then_some(row.text);
        for text in whole.into_iter().chain(messages.map(|field| field.value)) {
            for name in assigned_names(text, words) {
                see("", "", &format!("\"{name}\""));
            }
        }
        found
    }

    /// Searching the fields is slow, and most rows have one of the words only as the name of their own model or agent.
    fn has_other_mention(&mut self, row: &Row<'_>, words: &[&str]) -> bool {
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

/// What a router or an evaluator returns may name any model, and the LiteLLM callback has checked its `other_models`.
fn is_result(field: &LoggedMember<'_>) -> bool {
    matches!(&*field.name, "output" | "result" | "other_models")
}

/// Finds the values after names such as `model=` or `'model_id':` in text that is not JSON, or is broken.
fn assigned_names<'a>(text: &'a str, words: &[&str]) -> Vec<&'a str> {
    let is_quote = |letter: char| "\\\"' ".contains(letter);
    let found = text.match_indices(['=', ':']).filter_map(|(at, _)| {
        let before = text[..at].trim_end_matches(is_quote);
        let key = before
            .rsplit(|letter: char| !letter.is_ascii_alphanumeric() && !"._-".contains(letter))
            .next()?;
        let key = key.to_ascii_lowercase();
        words.iter().any(|word| key.contains(word)).then_some(())?;
        let after = text[at + 1..].trim_start_matches(is_quote);
        let end =
            |letter: char| is_quote(letter) || letter.is_control() || ",;&})]".contains(letter);
        after
            .split(end)
            .next()
            .filter(|name| name.len() <= MAX_NAME_BYTES)
    });
    found.take(MAX_ASSIGNED).collect()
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
