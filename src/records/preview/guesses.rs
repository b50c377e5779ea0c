//! Guesses what the unmapped paths of a log hold, by their names and values.

use super::{Field, Survey, is_within, joined, normal};
use crate::records::RecordKind;
use crate::records::amounts;
use crate::records::layout::INPUT_NAMES;
use crate::records::log_line::unquoted;
use crate::records::mapping::rules::{CallRule, Conditions, List, Rules, whole_number};
use crate::records::options::ARGUMENTS;
use crate::records::subjects::{Names, Standing};
use crate::records::times::{Doubt, TimeReader};
use crate::rules::state::State;
use crate::values::time::Timestamp;

/// What a call returned may have any name or amount.
const RESULTS: [&str; 4] = ["output", "result", "response", "toolresponse"];

/// Returns the last step of a normal path that is not `*`.
fn last_name(key: &str) -> &str {
    key.rsplit('.').find(|name| *name != "*").unwrap_or(key)
}

fn has_step(key: &str, names: &[&str]) -> bool {
    key.split('.').any(|name| names.contains(&name))
}

impl Survey {
    /// Returns the fields with single values outside any input, the shallowest first.
    fn leaves(&self, rules: &Rules) -> Vec<(&str, &Field)> {
        let hidden = Vec::from_iter(
            rules
                .input
                .iter()
                .chain(rules.drop.iter())
                .map(|path| normal(path)),
        );
        let all = self.paths.iter().map(|(key, field)| (key.as_str(), field));
        let mut leaves = Vec::from_iter(all.filter(|(key, field)| {
            field.is_leaf && !hidden.iter().any(|path| is_within(key, path))
        }));
        leaves.sort_by_key(|(key, _)| key.matches('.').count());
        leaves
    }
}

/// Returns the first path outside a list whose last step is one of `names`, in their order.
pub(super) fn named(survey: &Survey, rules: &Rules, names: &[&str]) -> Option<String> {
    let leaves = survey.leaves(rules);
    names.iter().find_map(|name| {
        let is_it = |key: &str| {
            !key.contains('*') && (last_name(key) == *name || key.replace('.', "") == *name)
        };
        leaves
            .iter()
            .find(|(key, _)| is_it(key))
            .map(|(_, field)| field.path.clone())
    })
}

pub(super) fn time(
    survey: &Survey,
    rules: &Rules,
    times: &TimeReader,
    now: Timestamp,
) -> Option<String> {
    let mut candidates = survey.leaves(rules);
    let is_named = |key: &str| {
        let name = last_name(key);
        ["time", "date", "datum", "created", "start"]
            .iter()
            .any(|word| name.contains(word))
            || name.ends_with("at")
            || matches!(name, "ts" | "t" | "day" | "epoch")
    };
    candidates.retain(|(key, field)| {
        let is_time = |value: &String| {
            let read = times.read(value, last_name(key) == "date", now);
            (is_named(key) || value.contains(':'))
                && !matches!(read, Err(Doubt::Unreadable | Doubt::Year))
        };
        !key.contains("birth") && field.values.first().is_some_and(is_time)
    });
    let best = candidates
        .into_iter()
        .min_by_key(|(key, _)| (key.contains('*'), !is_named(key), key.contains("end")));
    best.map(|(_, field)| field.path.clone())
}

/// Returns the outermost paths that usually hold a prompt.
pub(super) fn inputs(survey: &Survey) -> Vec<String> {
    let mut found: Vec<(&String, &Field)> = Vec::new();
    for (key, field) in &survey.paths {
        let name = last_name(key);
        let is_input = INPUT_NAMES.contains(&name)
            || ["system", "systemprompt", "contents", "usermessage"].contains(&name);
        let is_text = !field.is_leaf
            || field
                .values
                .first()
                .is_none_or(|value| value.starts_with('"'));
        if is_input
            && is_text
            && !key.contains('*')
            && !found.iter().any(|(outer, _)| is_within(key, outer))
        {
            found.push((key, field));
        }
    }
    found
        .into_iter()
        .map(|(_, field)| field.path.clone())
        .collect()
}

/// Returns the unmapped paths that may name a call's model or agent, the likeliest first.
pub(super) fn names(
    survey: &Survey,
    rules: &Rules,
    state: &State,
    kind: RecordKind,
) -> Vec<String> {
    let (words, mapped): (&[&str], _) = match kind {
        RecordKind::Action => (
            &["agent", "assistant", "bot"],
            rules.agent.and(&rules.agent_aliases),
        ),
        RecordKind::Prediction => (
            &["model", "engine", "deployment"],
            rules.model.and(&rules.model_aliases),
        ),
        _ => return Vec::new(),
    };
    let known = Names {
        rules,
        state,
        kind,
        is_closed: false,
    };
    let mapped = Vec::from_iter(mapped.iter().filter_map(|path| survey.get(path)));
    let mut found = Vec::new();
    for (key, field) in survey.leaves(rules) {
        let name = key.replace('.', "");
        let name = ["name", "id", "used", "version", "*"]
            .iter()
            .fold(name.as_str(), |name, end| name.trim_end_matches(end));
        let is_named =
            words.iter().any(|word| name.ends_with(word)) && !name.ends_with("useragent");
        let is_text = field
            .values
            .first()
            .is_some_and(|value| value.starts_with('"'));
        let is_subject = field
            .values
            .iter()
            .any(|value| Standing::of(&known, &unquoted(value)) != Standing::Unknown);
        // A path that only repeats the mapped names, or a version, adds nothing.
        let is_new = |value: &String| !mapped.iter().any(|other| other.values.contains(value));
        let is_likely = is_subject
            || is_named && (mapped.is_empty() || !key.ends_with("version") && !key.ends_with("id"));
        if is_text && is_likely && field.values.iter().any(is_new) && !key.starts_with("althing.") {
            found.push((!is_subject, !is_named, field.path.clone()));
        }
    }
    found.sort_by_key(|(is_unknown, is_unnamed, _)| (*is_unknown, *is_unnamed));
    found.into_iter().map(|(.., path)| path).collect()
}

/// Returns a rule for each unmapped object that has the shape of a tool call: a name beside arguments.
pub(super) fn calls(survey: &Survey, rules: &Rules, kind: RecordKind) -> Vec<CallRule> {
    const NAMES: [&str; 7] = [
        "name",
        "tool",
        "tool_name",
        "function_name",
        "function",
        "action",
        "recipient_name",
    ];
    let own_names = rules.calls.iter().flat_map(|rule| {
        let lists = rule
            .at
            .iter()
            .map(String::as_str)
            .chain(rule.at.is_empty().then_some(""));
        lists.flat_map(|at| rule.name.iter().map(move |name| normal(&joined(at, name))))
    });
    let own_names = Vec::from_iter(own_names);
    let objects = survey.paths.iter().filter(|(_, field)| !field.is_leaf);
    let objects = objects
        .map(|(key, field)| (key.as_str(), field.path.as_str()))
        .chain([("", "")]);
    let found = objects.filter_map(|(key, at)| {
        let child = |name: &&str| survey.get(&joined(at, name));
        let relative = |field: &Field| {
            List::from_iter([field
                .path
                .get(at.len()..)
                .unwrap_or_default()
                .trim_start_matches('.')])
        };
        let name = NAMES.iter().filter_map(child).find(|field| field.is_leaf)?;
        let more = ["tool_input", "tool_args", "action_input", "kwargs"];
        let arguments = ARGUMENTS.iter().chain(&more).find_map(child);
        // A list of `tools` with `parameters` defines them.
        let is_definition = has_step(key, &["tools", "functions"])
            && (child(&"description").is_some() || child(&"parameters").is_some());
        let is_call = arguments.is_some()
            || at.is_empty() && normal(&name.path) != "name"
            || key.ends_with("calls.*");
        let is_new = !own_names.contains(&normal(&name.path))
            && survey.get(crate::records::presets::CALL).is_none();
        (kind == RecordKind::Action && is_call && is_new && !is_definition).then(|| CallRule {
            at: List::from_iter((!at.is_empty()).then_some(at)),
            name: relative(name),
            arguments: arguments.map_or_else(|| List::from_iter(["."]), relative),
            filter: call_types(survey, at),
            ..CallRule::default()
        })
    });
    found.collect()
}

/// Returns the condition that tells calls from other objects in the same place, such as their results.
fn call_types(survey: &Survey, at: &str) -> Conditions {
    let mut found = Conditions::default();
    for name in ["type", "kind", "part_kind", "event"] {
        let Some(field) = survey.get(&joined(at, name)) else {
            continue;
        };
        let types = field.values.iter().map(|value| unquoted(value));
        let calls = List::from_iter(types.filter(|kind| {
            let kind = normal(kind);
            kind.ends_with("toolcall")
                || kind.ends_with("functioncall")
                || kind.ends_with("tooluse")
        }));
        if !calls.is_empty() && calls.len() < field.values.len() {
            found.0.insert(name.to_owned(), calls);
            break;
        }
    }
    found
}

/// Returns whether a rule is for a conversation's earlier turns, whose calls other rows may have already.
pub(super) fn is_history(rule: &CallRule) -> bool {
    let words = [
        "messages", "history", "contents", "request", "input", "inputs",
    ];
    rule.at.iter().any(|at| has_step(&normal(at), &words))
}

/// Returns the condition for a refused call, at the outermost path with HTTP statuses. The sample
/// need not have a refusal, because later logs may.
pub(super) fn refusals(survey: &Survey, rules: &Rules) -> Conditions {
    let mut found = Conditions::default();
    if !rules.denied.0.is_empty() {
        return found;
    }
    let has_statuses = |(key, field): &(&str, &Field)| {
        let is_status = |value: &String| match whole_number(&unquoted(value)).unwrap_or_default() {
            "401" | "403" => key.ends_with("status") || key.ends_with("code"),
            "200" => key.ends_with("status") || key.ends_with("statuscode"),
            _ => false,
        };
        // A tool's result has a status of its own.
        !key.contains('*') && !key.contains("tool") && field.values.iter().any(is_status)
    };
    if let Some((_, field)) = survey.leaves(rules).into_iter().find(has_statuses) {
        let statuses = List::from_iter(["401", "403"]);
        found.0.insert(field.path.clone(), statuses);
    }
    found
}

/// Returns the paths that may hold the value of a limited key, such as `amount`.
pub(super) fn amounts(survey: &Survey, name: &str) -> Vec<String> {
    let (name, numbers) = (normal(name), numbers(survey));
    let synonyms = ["total", "sum", "price", "value", "cost"];
    let tests: [&dyn Fn(&str) -> bool; 2] = [&|last| last.contains(&name), &|last| {
        name == "amount" && synonyms.iter().any(|word| last.ends_with(word))
    }];
    let found = tests.into_iter().map(|test| {
        let matching = numbers.iter().filter(|(key, _)| {
            test(last_name(key)) || test(key.trim_end_matches(".value")) && key.ends_with(".value")
        });
        Vec::from_iter(matching.map(|(_, path)| (*path).clone()))
    });
    found
        .into_iter()
        .find(|paths| !paths.is_empty())
        .unwrap_or_default()
}

/// Returns the normal form and the spelling of each path that holds numbers, except in a call's result.
pub(super) fn numbers(survey: &Survey) -> Vec<(&String, &String)> {
    let is_number = |value: &String| {
        let text = unquoted(value);
        amounts::read(value).is_some()
            || text.contains(|letter: char| letter.is_ascii_digit())
                && text.matches(char::is_alphabetic).count() <= 3
                && !text.contains(':')
    };
    let fields = survey.paths.iter().filter(|(key, field)| {
        !RESULTS.iter().any(|result| is_within(key, result)) && field.values.iter().any(is_number)
    });
    fields.map(|(key, field)| (key, &field.path)).collect()
}
