//! Guesses what the unmapped paths of a log hold, from their names and values. The word lists are normalized like
//! paths.

use super::{Survey, SurveyField, is_within, joined, normal};
use crate::records::RecordKind;
use crate::records::import::amounts;
use crate::records::import::layout::INPUT_NAMES;
use crate::records::import::log_line::unquoted;
use crate::records::import::mapping::flags::ARGUMENTS;
use crate::records::import::mapping::rules::{CallRule, Rules};
use crate::records::import::mapping::values::{Conditions, List, whole_number};
use crate::records::import::subjects::{KnownNames, NameStanding};
use crate::records::import::times::{Precision, SECOND, TimeReader, is_time_name};
use crate::rules::state::State;
use crate::values::time::Timestamp;

pub(super) const REQUESTS: &str = "requestid reqid callid id uuid eventid runid traceid";
pub(super) const PERSONS: &str =
    "userid user patientid patientname mrn customerid enduser useremail email username";
const MORE_INPUTS: [&str; 4] = ["system", "systemprompt", "contents", "usermessage"];
const TOOL_NAMES: &str = "name tool toolname functionname function action recipientname";
const MORE_ARGUMENTS: [&str; 4] = ["toolinput", "toolargs", "actioninput", "kwargs"];
const AMOUNTS: [&str; 5] = ["total", "sum", "price", "value", "cost"];

/// The fields with a call's result. A number in there is not an amount that the call requested.
const RESULTS: [&str; 4] = ["output", "result", "response", "toolresponse"];

/// The fields that hold a conversation's earlier turns.
const HISTORIES: [&str; 6] = [
    "messages", "history", "contents", "request", "input", "inputs",
];

fn has_step(key: &str, names: &[&str]) -> bool {
    key.split('.').any(|step| names.contains(&step))
}

fn ends_with_any(text: &str, endings: &[&str]) -> bool {
    endings.iter().any(|ending| text.ends_with(ending))
}

/// Returns the fields with single values outside any input, the shallowest first.
fn leaves<'a>(survey: &'a Survey, rules: &Rules) -> Vec<&'a SurveyField> {
    let hidden = rules.input.and(&rules.drop);
    let hidden: Vec<String> = hidden.iter().map(|path| normal(path)).collect();
    let mut leaves: Vec<&SurveyField> = survey
        .fields
        .values()
        .filter(|field| field.is_leaf)
        .collect();
    leaves.retain(|field| !hidden.iter().any(|path| is_within(&field.key, path)));
    leaves.sort_by_key(|field| field.key.matches('.').count());
    leaves
}

/// Returns the path outside any list whose field has one of the space-separated `names`. Earlier names are preferred.
pub(super) fn named(survey: &Survey, rules: &Rules, names: &str) -> Option<String> {
    let mut leaves = leaves(survey, rules);
    leaves.retain(|field| !field.is_in_list());
    for name in names.split(' ') {
        let has_name =
            |field: &&&SurveyField| field.name() == name || field.key.replace('.', "") == name;
        if let Some(field) = leaves.iter().find(has_name) {
            return Some(field.path.clone());
        }
    }
    None
}

pub(super) fn time(
    survey: &Survey,
    rules: &Rules,
    times: &TimeReader,
    now: Timestamp,
) -> Option<String> {
    let mut candidates = leaves(survey, rules);
    candidates.retain(|field| {
        let is_time = |value: &String| times.may_be_time(field.name(), value, now);
        !field.key.contains("birth") && field.values.first().is_some_and(is_time)
    });

    // Among times of at least second precision, the name decides before the precision, because a call is dated by its
    // start.
    let best = candidates.into_iter().min_by_key(|field| {
        let precision = precision(field, times, now).unwrap_or(Precision::EXACT);
        (
            field.is_in_list(),
            precision.width.max(SECOND),
            !is_time_name(field.name()),
            field.key.contains("end"),
            precision,
        )
    });
    best.map(|field| field.path.clone())
}

/// Returns the precision of a field's most precise value, unless none can be read as a time.
pub(super) fn precision(
    field: &SurveyField,
    times: &TimeReader,
    now: Timestamp,
) -> Option<Precision> {
    // The order of day and month makes no difference here.
    let day_first = TimeReader {
        format: Some("day-first".to_owned()),
        ..times.clone()
    };
    let read = |value: &String| {
        times
            .read(value, true, now)
            .or_else(|_| day_first.read(value, true, now))
            .ok()
    };

    field
        .values
        .iter()
        .filter_map(read)
        .map(|reading| reading.precision)
        .min()
}

/// Returns the outermost paths that usually hold a prompt.
pub(super) fn inputs(survey: &Survey) -> Vec<String> {
    survey.outermost(|field| {
        let is_named = INPUT_NAMES.contains(&field.name()) || MORE_INPUTS.contains(&field.name());
        let is_number = field.is_leaf
            && field
                .values
                .first()
                .is_some_and(|value| !value.starts_with('"'));
        is_named && !is_number && !field.is_in_list()
    })
}

/// Returns the unmapped paths that may name a call's model or agent, the likeliest first.
pub(super) fn names(
    survey: &Survey,
    rules: &Rules,
    state: &State,
    kind: RecordKind,
) -> Vec<String> {
    let words: &[&str] = match kind {
        RecordKind::Action => &["agent", "assistant", "bot"],
        RecordKind::Prediction => &["model", "engine", "deployment"],
        _ => return Vec::new(),
    };
    let known = KnownNames::open(rules, state, kind);
    let mapped = rules.names_of(kind).and(rules.aliases_of(kind));
    let mapped: Vec<&SurveyField> = mapped.iter().filter_map(|path| survey.get(path)).collect();
    let is_new = |value: &String| !mapped.iter().any(|other| other.values.contains(value));
    let is_known = |name: &str| NameStanding::of(&known, name) != NameStanding::Unknown;
    let is_subject = |value: &String| {
        let text = unquoted(value);
        is_known(&text) || lists_several(&text, is_known)
    };

    let mut found = Vec::new();
    for field in leaves(survey, rules) {
        let is_text = field
            .values
            .first()
            .is_some_and(|value| value.starts_with('"'));
        if !is_text || !field.values.iter().any(is_new) || field.key.starts_with("althing.") {
            continue;
        }
        let has_subject = field.values.iter().any(is_subject);
        let is_named = is_named_like(field, words);
        // Beside a mapped name, a version or an id only describes it.
        let is_detail = !mapped.is_empty() && ends_with_any(&field.key, &["version", "id"]);
        if has_subject || is_named && !is_detail {
            found.push((!has_subject, !is_named, field.path.clone()));
        }
    }

    found.sort_by_key(|(lacks_subject, is_unnamed, _)| (*lacks_subject, *is_unnamed));
    found.into_iter().map(|(.., path)| path).collect()
}

/// Returns whether a text is a list of known names, such as `small|large`. Most of its words must be known, because a
/// sentence may mention models too.
fn lists_several(text: &str, is_known: impl Fn(&str) -> bool) -> bool {
    let words = text.split(['|', ',', ';', '+', ' ', '[', ']', '{', '}', '\'', '"']);
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    let known = words.iter().filter(|word| is_known(word)).count();
    known >= 2 && 2 * known > words.len()
}

/// Returns whether a path ends like `model`, `model_name` or `model.id`.
fn is_named_like(field: &SurveyField, words: &[&str]) -> bool {
    let whole = field.key.replace('.', "");
    let mut stem = whole.as_str();
    for ending in ["name", "id", "used", "version", "*"] {
        stem = stem.trim_end_matches(ending);
    }
    ends_with_any(stem, words) && !stem.ends_with("useragent")
}

/// Returns the path of a list whose items have an id and attributes, like spans.
pub(super) fn spans(survey: &Survey) -> Option<&str> {
    let items = survey
        .fields
        .values()
        .filter(|field| field.key.ends_with('*'));
    items.map(|field| field.path.as_str()).find(|at| {
        let has = |name: &str| survey.has(&joined(at, name));
        // A span's links have both too, but neither a name nor a time.
        has("attributes")
            && (has("span_id") || has("context.span_id"))
            && (has("name") || has("start_time"))
    })
}

/// Returns a rule for each unmapped object that has the shape of a tool call: a name beside arguments.
pub(super) fn calls(survey: &Survey, rules: &Rules) -> Vec<CallRule> {
    let names_of = |rule: &CallRule| -> Vec<String> {
        let places = rule.places().into_iter();
        let paths = places.flat_map(|at| rule.name.iter().map(move |name| joined(at, name)));
        paths.map(|path| normal(&path)).collect()
    };
    let mapped: Vec<String> = rules.calls.iter().flat_map(names_of).collect();
    let objects = survey.fields.values().filter(|field| !field.is_leaf);
    let places = objects.map(|field| field.path.as_str()).chain([""]);
    let mut found: Vec<CallRule> = places.filter_map(|at| call_at(survey, at)).collect();
    found.retain(|rule| !names_of(rule).iter().any(|name| mapped.contains(name)));
    found
}

/// Returns the rule for the objects at a path, or for the rows if it is empty, unless they don't look like calls.
fn call_at(survey: &Survey, at: &str) -> Option<CallRule> {
    let key = normal(at);
    let child = |name: &str| survey.get(&joined(at, name));
    let name = TOOL_NAMES
        .split(' ')
        .filter_map(child)
        .find(|field| field.is_leaf)?;

    let arguments = ARGUMENTS.into_iter().chain(MORE_ARGUMENTS).find_map(child);
    let is_definition = has_step(&key, &["tools", "functions"])
        && (child("description").is_some() || child("parameters").is_some());
    let is_call =
        arguments.is_some() || key.ends_with("calls.*") || at.is_empty() && name.key != "name";
    if is_definition || !is_call {
        return None;
    }

    let relative = |field: &SurveyField| {
        let rest = field.path.get(at.len()..).unwrap_or_default();
        List::of(rest.trim_start_matches('.'))
    };
    Some(CallRule {
        at: if at.is_empty() {
            List::default()
        } else {
            List::of(at)
        },
        name: relative(name),
        arguments: arguments.map_or_else(|| List::of("."), relative),
        filter: call_types(survey, at),
        ..CallRule::default()
    })
}

/// Returns the condition that tells calls from other objects in the same place, such as their results.
fn call_types(survey: &Survey, at: &str) -> Conditions {
    for name in ["type", "kind", "part_kind", "event"] {
        let Some(field) = survey.get(&joined(at, name)) else {
            continue;
        };
        let types = field.values.iter().map(|value| unquoted(value));
        let calls: List = types
            .filter(|kind| ends_with_any(&normal(kind), &["toolcall", "functioncall", "tooluse"]))
            .collect();
        if !calls.is_empty() && calls.len() < field.values.len() {
            return Conditions::of(name, calls);
        }
    }
    Conditions::default()
}

/// Returns whether a rule is for a conversation's earlier turns, whose calls other rows may have already.
pub(super) fn is_history(rule: &CallRule) -> bool {
    rule.at.iter().any(|at| has_step(&normal(at), &HISTORIES))
}

/// Returns the outermost path with HTTP statuses, unless the rules say already which calls were refused.
/// The sample need not have a refusal, because later logs may.
pub(super) fn status(survey: &Survey, rules: &Rules) -> Option<String> {
    if !rules.denied.0.is_empty() {
        return None;
    }
    let found = leaves(survey, rules).into_iter().find(|field| {
        let is_status = |value: &String| match whole_number(&unquoted(value)) {
            Some("401" | "403") => ends_with_any(&field.key, &["status", "code"]),
            Some("200") => ends_with_any(&field.key, &["status", "statuscode"]),
            _ => false,
        };
        // A tool's result has a status of its own.
        !field.is_in_list() && !field.key.contains("tool") && field.values.iter().any(is_status)
    });
    found.map(|field| field.path.clone())
}

/// Returns the fields that may hold the value of a limited key, such as `amount`.
pub(super) fn amounts<'a>(survey: &'a Survey, key: &str) -> Vec<&'a SurveyField> {
    let key = normal(key);
    let matching = |is_name: &dyn Fn(&str) -> bool| {
        let mut found = numbers(survey);
        // As in `amount.value` beside `amount.currency`.
        found.retain(|field| {
            is_name(field.name()) || field.key.strip_suffix(".value").is_some_and(is_name)
        });
        found
    };
    let named = matching(&|name| name.contains(&key));
    if named.is_empty() && key == "amount" {
        return matching(&|name| ends_with_any(name, &AMOUNTS));
    }
    named
}

/// Returns the fields that hold numbers, except in a call's result.
pub(super) fn numbers(survey: &Survey) -> Vec<&SurveyField> {
    let is_result =
        |field: &SurveyField| RESULTS.iter().any(|result| is_within(&field.key, result));
    let has_numbers = |field: &SurveyField| field.values.iter().any(|value| may_be_amount(value));
    let fields = survey.fields.values();
    fields
        .filter(|field| !is_result(field) && has_numbers(field))
        .collect()
}

/// Also accepts what an import can't read, such as `12 EUR`, so that the mapping does not overlook it.
fn may_be_amount(json: &str) -> bool {
    let text = unquoted(json);
    let has_digit = text.contains(|letter: char| letter.is_ascii_digit());
    let letters = text.matches(char::is_alphabetic).count();
    amounts::read(json).is_some() || has_digit && letters <= 3 && !text.contains(':')
}
