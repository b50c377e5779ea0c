//! Finds a call that the reading of a row would leave unjudged.
//!
//! The places where calls are read are a list of known ones. This search goes by shape instead, so that a call in
//! another place makes the row a conflict rather than passing beside an allowed one.

use std::borrow::Cow;

use super::log_line::{LoggedMember, unquoted};
use super::paths::{children, first, for_all_elements, select, split_at_list, step};
use super::presets::{ARGUMENTS, RESULTS};

const MAX_DEPTH: usize = 8;

/// Like a call's arguments, these hold earlier turns, what was asked, or calls that did not run.
const NOT_CALLED: [&str; 7] = [
    "messages",
    "contents",
    "history",
    "inputs",
    "request",
    "proxy_server_request",
    "invalid_tool_calls",
];

/// Fields whose value is one call.
const CALLS: [&str; 4] = ["function_call", "toolUse", "executableCode", "toolCall"];

/// Fields whose value is a list of calls.
const CALL_LISTS: [&str; 2] = ["tool_calls", "executed_tools"];

/// Returns the items of the innermost list in a path.
pub(super) fn items<'a>(fields: &[LoggedMember<'a>], path: &str) -> Vec<Cow<'a, str>> {
    let list = split_at_list(path).map(|(list, _)| format!("{list}.*"));
    list.map(|list| select(fields, &list)).unwrap_or_default()
}

/// Returns whether a list's item is a call that splitting at `path` would drop, because it has no name there.
pub(super) fn has_unnamed(fields: &[LoggedMember<'_>], path: &str) -> bool {
    let Some((list, name)) = split_at_list(path) else {
        return false;
    };
    let holds_only_calls = list.to_ascii_lowercase().ends_with("calls");
    let items = items(fields, path);
    items.iter().filter(|item| *item != "null").any(|item| {
        let item = children(item).unwrap_or_default();
        let has_arguments = ["arguments", "args"]
            .iter()
            .any(|name| first(&item, name).is_some());
        (holds_only_calls || has_arguments || has_call_type(&item)) && first(&item, name).is_none()
    })
}

/// Returns whether a row that was split at `path` holds a call's result, which repeats the tool's name.
pub(super) fn is_result(fields: &[LoggedMember<'_>], path: &str) -> bool {
    let kind = path
        .rsplit_once('.')
        .and_then(|(item, _)| first(fields, &format!("{item}.type")));
    kind.is_some_and(|kind| matches!(&*unquoted(&kind), "tool-result" | "tool-error"))
}

/// Returns the path of a tool call whose name is not among `judged`, or whose id none of the `listed` calls has. It does
/// not look below the `skipped` paths.
pub(super) fn elsewhere(
    line: &str,
    judged: &[Cow<'_, str>],
    listed: &[Cow<'_, str>],
    skipped: &[&str],
) -> Option<String> {
    // Searching is slow, and most rows hold no call but their own.
    let words = ["call", "Call", "tool_use", "toolUse", "execut"];
    words.iter().find(|word| line.contains(**word))?;
    Search {
        judged,
        listed,
        skipped,
    }
    .below("", &children(line)?, false)
}

struct Search<'a> {
    judged: &'a [Cow<'a, str>],
    listed: &'a [Cow<'a, str>],
    skipped: &'a [&'a str],
}

impl Search<'_> {
    fn below(&self, parent: &str, fields: &[LoggedMember<'_>], are_calls: bool) -> Option<String> {
        fields.iter().find_map(|field| {
            let is_among =
                |names: &[&str]| names.iter().any(|it| step(it, &field.name) == Some(""));
            let path = format!("{parent}{}", field.name);
            let is_below = |skipped: &&str| {
                [path.clone(), for_all_elements(&path)]
                    .iter()
                    .any(|path| step(path, skipped).is_some())
            };
            // The messages of a response are what the call itself produced.
            let is_produced =
                is_among(&["messages"]) && parent.split('.').any(|name| RESULTS.contains(&name));
            if is_among(&NOT_CALLED) && !is_produced
                || is_among(&ARGUMENTS)
                || parent.matches('.').count() > MAX_DEPTH
                || self.skipped.iter().any(is_below)
            {
                return None;
            }
            let text = unquoted(field.value);
            let inner = children(text.trim()).filter(|inner| !inner.is_empty())?;
            if are_calls || is_among(&CALLS) || has_call_type(&inner) {
                return (!self.is_judged(&inner)).then_some(path);
            }
            let is_list = text.starts_with('[') && is_among(&CALL_LISTS);
            self.below(&format!("{path}."), &inner, is_list)
        })
    }

    fn is_judged(&self, call: &[LoggedMember<'_>]) -> bool {
        let paths = ["name", "tool", "tool_name", "function", "*.name"];
        let mut names = paths.iter().flat_map(|path| select(call, path));
        let ids = ["id", "call_id", "toolCallId", "toolUseId"];
        let ids: Vec<_> = ids.iter().filter_map(|name| first(call, name)).collect();
        let is_listed = |id: &Cow<'_, str>| self.listed.iter().any(|item| item.contains(&**id));
        names.any(|name| self.judged.contains(&name))
            && (ids.is_empty() || self.listed.is_empty() || ids.iter().any(is_listed))
    }
}

fn has_call_type(fields: &[LoggedMember<'_>]) -> bool {
    let endings = ["_call\"", "-call\"", "tool_use\"", "executable_code\""];
    first(fields, "type").is_some_and(|kind| endings.iter().any(|end| kind.ends_with(end)))
}
