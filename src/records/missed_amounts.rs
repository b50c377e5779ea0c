//! Finds a limited value in a place where it is not read, because a row without one satisfies the limit.

use std::borrow::Cow;

use super::log_line::unquoted;
use super::paths::{self, Filter, children, first, fold, select, step};
use super::presets::{ARGUMENTS, RESULTS};
use super::row::Row;
use super::{RecordKind, amounts, text_lines};

/// The levels of a row, and the elements of a list, that are searched for an amount.
const MAX_DEPTH: usize = 16;
const MAX_ELEMENTS: usize = 256;

/// Below these, even a model's result describes a call.
const CALL_PARTS: [&str; 6] = [
    "arguments",
    "args",
    "input",
    "tool_calls",
    "toolCalls",
    "toolUse",
];

/// Further words for the attributes and events that describe a tool or its answer.
const NO_ARGUMENTS: [&str; 4] = ["choice", "definition", "schema", ".parameters"];

/// A test of a field's folded name and its JSON.
type FieldTest<'a> = &'a dyn Fn(&str, &str) -> bool;

/// Why a field is in doubt.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Doubt {
    /// It holds a call's arguments, which are redacted, or were cut off perhaps before the amount.
    CutOff,
    /// It has the key's name, perhaps with a unit.
    Named,
    /// It mentions the key in text or in a list of names and values, so no path leads to the value.
    InText,
    /// Its name only starts or ends with the key.
    Similar,
}

/// A field that may hold a limited value.
pub(super) struct MissedAmount {
    pub(super) path: String,
    pub(super) doubt: Doubt,
    /// It probably belongs to the call, and could change the verdict.
    pub(super) is_likely: bool,
}

/// What to look for in a row.
pub(super) struct Limited<'a> {
    pub(super) key: &'a str,
    pub(super) lowest_limit: f64,
    /// The caller named a field for the key, so the value that was read may have another name.
    pub(super) is_named: bool,
    /// The paths that the caller leaves out.
    pub(super) dropped: &'a [String],
}

impl Limited<'_> {
    /// Beside a `found` value, only a field that could change the verdict is returned.
    pub(super) fn missed_in(&self, row: &Row<'_>, found: Option<&str>) -> Option<MissedAmount> {
        let word = self.key.split('_').next().unwrap_or(self.key);
        let mut search = Search {
            row,
            text: searched(row)?,
            key: folded(self.key),
            word,
            is_fuzzy: !row.is_preset || row.arguments.is_some(),
        };
        if let Some(cut_off) = search.cut_off(found.is_none()) {
            return Some(cut_off);
        }
        // Searching is slow, and most rows mention the key only where it was read.
        let expected = usize::from(found.is_some() && !self.is_named);
        (search.mentions(&search.text) > expected).then_some(())?;
        search.ignore_similar(self.dropped);
        if let Some(found) = found {
            let harmless = found.parse::<f64>().ok()?.max(self.lowest_limit);
            let larger = search.larger(harmless, !self.is_named);
            return larger.or_else(|| search.larger_in_text(harmless, false));
        }
        let is_single = |larger: &MissedAmount| {
            let values = select(&row.fields, &larger.path);
            !values.iter().any(|value| value.starts_with(['{', '[']))
        };
        // Of several, the first must not hide one that exceeds the limit.
        let larger = search.larger(self.lowest_limit, true).filter(is_single);
        let larger = larger.or_else(|| search.larger_in_text(self.lowest_limit, true));
        larger.or_else(|| match search.any() {
            Some(first) if first.is_likely => Some(first),
            first => search.similar_above(self.lowest_limit).or(first),
        })
    }
}

struct Search<'a> {
    row: &'a Row<'a>,
    text: Cow<'a, str>,
    /// The folded key, and its first word.
    key: String,
    word: &'a str,
    /// Without this, the text includes a preset's own fields, so only the exact key counts.
    is_fuzzy: bool,
}

impl Search<'_> {
    fn mentions(&self, text: &str) -> usize {
        text.to_ascii_lowercase().matches(self.word).count()
    }

    /// Redacted arguments matter only if the row `lacks` the amount elsewhere.
    fn cut_off(&self, lacks: bool) -> Option<MissedAmount> {
        let signs = ["\"{", "\"[", "(", "=", "```", "edacted", "REDACTED"];
        (self.row.kind == RecordKind::Action && signs.iter().any(|it| self.text.contains(it)))
            .then_some(())?;
        let is_cut_off = |name: &str, value: &str| {
            let name = name.trim_end_matches("json");
            let is_cut = |value: &str| {
                value.starts_with('"')
                    && (lacks && is_redacted(value) || is_unfinished(unquoted(value).trim()))
            };
            let items = || children(value).filter(|_| value.starts_with('['));
            (ARGUMENTS.iter().chain(&["params", "inputs"])).any(|end| name.ends_with(end))
                && (is_cut(value) || items().into_iter().flatten().any(|item| is_cut(item.value)))
        };
        Some(MissedAmount {
            path: find(&self.text, &is_cut_off)?,
            doubt: Doubt::CutOff,
            is_likely: true,
        })
    }

    /// Looks for a value of the key that may exceed `harmless`.
    fn larger(&self, harmless: f64, with_pairs: bool) -> Option<MissedAmount> {
        let is_larger = |name: &str, value: &str| {
            has_unit(name, &self.key)
                && has_digit(value)
                && size(value).is_none_or(|size| size > harmless)
                || with_pairs && is_pair(value, &self.key)
        };
        Some(MissedAmount {
            path: self.in_call(&is_larger)?,
            doubt: Doubt::Named,
            is_likely: true,
        })
    }

    /// Looks for an assignment such as `amount=900` in a line of text.
    fn larger_in_text(&self, harmless: f64, with_similar: bool) -> Option<MissedAmount> {
        let with_similar = with_similar && self.row.kind == RecordKind::Action;
        let is_wanted = |name: &str| {
            let name = folded(name);
            has_unit(&name, &self.key) || with_similar && self.is_similar(&name)
        };
        let is_larger = |rest: &str| {
            let value = text_lines::value_of(rest);
            // As in `Decimal('900')`.
            if value.ends_with('(') {
                let inner = rest[value.len()..].trim_start_matches(['\\', '"', '\'']);
                return size(text_lines::value_of(inner)).is_none_or(|size| size > harmless);
            }
            // As in `9,000` and `EUR 900`.
            let next = rest[value.len()..].strip_prefix([',', ' ']);
            next.is_some_and(|next| next.starts_with(|it: char| it.is_ascii_digit()))
                || has_digit(value)
                    && size(&format!("\"{value}\"")).is_none_or(|size| size > harmless)
        };
        let texts = text_lines::texts(self.row).filter(|_| !self.row.is_preset);
        // The fields of whole JSON are searched by name.
        let mut texts = texts.filter(|(name, _)| !name.is_empty() || self.row.fields.len() != 1);
        let (name, _) =
            texts.find(|(_, text)| text_lines::assigned(text, is_wanted).any(is_larger))?;
        Some(MissedAmount {
            path: name.to_owned(),
            doubt: Doubt::InText,
            is_likely: true,
        })
    }

    /// Looks for a name such as `refund_amount` in a tool call. A model's row may count anything, such as `total_tokens`.
    fn similar_above(&self, limit: f64) -> Option<MissedAmount> {
        (self.row.kind == RecordKind::Action).then_some(())?;
        let is_above = |name: &str, value: &str| {
            let is_number = || {
                unquoted(value)
                    .chars()
                    .filter(|it| it.is_alphabetic())
                    .count()
                    <= 3
            };
            self.is_similar(name)
                && !value.starts_with(['{', '['])
                && size(value).map_or_else(|| has_digit(value) && is_number(), |size| size > limit)
        };
        Some(MissedAmount {
            path: self.in_call(&is_above)?,
            doubt: Doubt::Similar,
            is_likely: true,
        })
    }

    /// Leaves out the similar names that the caller drops. Dropping the key itself, or all arguments, is only for privacy.
    fn ignore_similar(&mut self, dropped: &[String]) {
        let is_similar = |path: &&str| {
            let name = folded(path.rsplit('.').next().unwrap_or(path));
            self.is_similar(&name) && !has_unit(&name, &self.key)
        };
        let filter = Filter {
            remove: dropped
                .iter()
                .map(String::as_str)
                .filter(is_similar)
                .collect(),
            keep: Vec::new(),
        };
        if let Some(left) = filter
            .apply_within(&self.text, 0)
            .filter(|_| !filter.is_empty())
        {
            self.text = left.into_owned().into();
        }
    }

    fn is_similar(&self, name: &str) -> bool {
        self.is_fuzzy && (name.starts_with(&self.key) || name.ends_with(&self.key))
    }

    /// Returns the path of a field that passes a test and is not part of the call's result.
    fn in_call(&self, test: FieldTest<'_>) -> Option<String> {
        let fields = children(&self.text).filter(|_| self.is_fuzzy)?;
        let part = |results: bool| {
            let wanted = fields
                .iter()
                .filter(|field| is_result(&field.name) == results);
            object(wanted.map(|field| (field.quoted, field.value)))
        };
        let holds_one = |name: &str, value: &str| {
            CALL_PARTS.iter().any(|part| folded(part) == name)
                && find(unquoted(value).trim(), test).is_some()
        };
        find(&part(false), test).or_else(|| find(&part(true), &holds_one))
    }

    /// Looks for any value of the key.
    fn any(&self) -> Option<MissedAmount> {
        let is_named = |name: &str, value: &str| {
            if name == self.key {
                !matches!(value, "null" | "\"\"")
            } else {
                self.is_fuzzy && has_digit(value) && has_unit(name, &self.key)
            }
        };
        let is_in_text = |name: &str, value: &str| {
            let text = unquoted(value);
            let is_arguments = text.trim_start_matches('[').starts_with('{')
                || match name {
                    "input" => self.row.kind == RecordKind::Action && text.contains(['=', ':']),
                    _ => name == "params" || ARGUMENTS.contains(&name),
                };
            self.is_fuzzy
                && self.mentions(&text) > 0
                && has_digit(&text)
                && (is_arguments && children(text.trim()).is_none() || is_pair(value, &self.key))
        };
        let is_similar = |name: &str, value: &str| self.is_similar(name) && size(value).is_some();
        let tests: [(Doubt, FieldTest<'_>); 3] = [
            (Doubt::Named, &is_named),
            (Doubt::InText, &is_in_text),
            (Doubt::Similar, &is_similar),
        ];
        tests.into_iter().find_map(|(doubt, test)| {
            let path = find(&self.text, test)?;
            let is_in_call =
                !is_result(&path) || path.split('.').any(|name| CALL_PARTS.contains(&name));
            Some(MissedAmount {
                is_likely: doubt != Doubt::Similar && is_in_call,
                path,
                doubt,
            })
        })
    }
}

fn find(json: &str, test: FieldTest<'_>) -> Option<String> {
    paths::search(json, MAX_DEPTH, MAX_ELEMENTS, test).map(|path| paths::for_all_elements(&path))
}

fn object<'a>(fields: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut json = String::new();
    paths::write_object(fields, &mut json);
    json
}

fn is_result(path: &str) -> bool {
    RESULTS.iter().any(|name| step(path, name).is_some())
}

fn size(value: &str) -> Option<f64> {
    amounts::read(value)?.parse().ok()
}

/// Returns whether a value is only a placeholder such as `[REDACTED]` or `redacted-by-litellm`.
fn is_redacted(value: &str) -> bool {
    let text = value.trim_start_matches(|it: char| !it.is_alphabetic());
    let start = text.get(.."redacted".len());
    !value.contains('{')
        && !text.contains(' ')
        && start.is_some_and(|it| it.eq_ignore_ascii_case("redacted"))
}

/// Returns whether a text starts as JSON or as a program prints arguments, and leaves a quote or a bracket open.
fn is_unfinished(text: &str) -> bool {
    // Two spliced pieces of JSON may be balanced.
    if text.trim_start_matches('[').starts_with("{\"") {
        return children(text).is_none();
    }
    let text = text.strip_prefix("```").map_or(text, |fenced| {
        fenced.trim_start_matches(char::is_alphabetic).trim_start()
    });
    // As in `Pay(memo='` and `memo='`. Prose and commands have a space first.
    let rest = text.trim_start_matches(|it: char| it.is_alphanumeric() || "_.".contains(it));
    if !rest.starts_with(['{', '[', '(', '=']) {
        return false;
    }
    let (mut letters, mut before) = (rest.chars(), ' ');
    let (mut quote, mut depth, mut has_name) = (None, 0_usize, false);
    while let Some(letter) = letters.next() {
        match (quote, letter) {
            (Some(_), '\\') => _ = letters.next(),
            (Some(open), _) => quote = Some(open).filter(|open| *open != letter),
            // An apostrophe in a word opens nothing.
            (None, '"' | '\'') if "{[(=:,".contains(before) => {
                quote = Some(letter);
                has_name |= before == '{';
            }
            (None, '{' | '[' | '(') => depth += 1,
            (None, '}' | ']' | ')') => depth = depth.saturating_sub(1),
            (None, '=') => has_name = true,
            _ => {}
        }
        if !letter.is_whitespace() {
            before = letter;
        }
    }
    has_name && (quote.is_some() || depth > 0)
}

/// Returns the part of a row that may hold a call's amounts.
fn searched<'a>(row: &Row<'a>) -> Option<Cow<'a, str>> {
    // Beside the arguments, a trace's fields describe the call's result and its surroundings.
    // So do the steps and messages of the AI SDK, which repeat the row's other calls.
    let is_repeated = |path: &str| {
        ["steps.*.content", "response.messages.*"]
            .iter()
            .any(|list| path.starts_with(list))
    };
    Some(match &row.arguments {
        Some(path) if row.is_preset || is_repeated(path) => match first(&row.fields, path) {
            Some(arguments) => {
                let beside = possible_arguments(row);
                format!("{{{}:{arguments},{}", serde_json::json!(path), &beside[1..]).into()
            }
            None => possible_arguments(row).into(),
        },
        _ => row.text.into(),
    })
}

/// Returns the attributes and events of a span that may hold its arguments under an unknown name.
fn possible_arguments(row: &Row<'_>) -> String {
    let [attributes, events] = ["attributes", "events"].map(|name| first(&row.fields, name));
    let is_open = |name: &str| {
        let name = name.to_ascii_lowercase();
        !RESULTS
            .iter()
            .chain(&NO_ARGUMENTS)
            .any(|word| name.contains(word))
    };
    let attributes = attributes.as_deref().and_then(children).unwrap_or_default();
    let attributes = attributes.iter().filter(|field| is_open(&field.name));
    let kept = object(attributes.map(|field| (field.quoted, field.value)));
    let events = events.as_deref().and_then(children).unwrap_or_default();
    let events = events.iter().map(|event| event.value).filter(|event| {
        let fields = children(event).unwrap_or_default();
        first(&fields, "name").is_none_or(|name| is_open(&name))
    });
    let events = Vec::from_iter(events).join(",");
    format!("{{\"attributes\":{kept},\"events\":[{events}]}}")
}

fn folded(key: &str) -> String {
    key.bytes().filter_map(fold).map(char::from).collect()
}

fn has_digit(value: &str) -> bool {
    value.bytes().any(|byte| byte.is_ascii_digit())
}

/// Returns whether a folded name is the key with a unit, as in `amount_eur` or `Amount (EUR)`. A flattened
/// table or a span may put a path before it.
fn has_unit(name: &str, key: &str) -> bool {
    let mut ends = name
        .match_indices('.')
        .map(|(at, _)| &name[at + 1..])
        .chain([name]);
    (ends.find_map(|end| end.strip_prefix(key)))
        .is_some_and(|unit| unit.len() == 3 || !unit.starts_with(char::is_alphabetic))
}

/// Returns whether a value is a pair such as `{"name": "amount", "value": "900"}` or `["amount", 900]`.
fn is_pair(value: &str, key: &str) -> bool {
    let fields = children(value).unwrap_or_default();
    let is_two = value.starts_with('[') && fields.len() == 2;
    let values = |endings: &'static [&str]| {
        let has_role =
            move |name: &str| is_two || endings.iter().any(|end| folded(name).ends_with(end));
        let found = fields.iter().filter(move |field| has_role(&field.name));
        found.map(|field| field.value)
    };
    values(&["name", "key"]).any(|name| has_unit(&folded(&unquoted(name)), key))
        && values(&["value"]).any(has_digit)
}
