//! Finds the calls in a row: none, one or several. Each becomes a record.

use std::borrow::Cow;

use super::LogMember::{self, Model, Time, Tool};
use super::log_line::{LoggedMember, fields_of, unquoted};
use super::paths::{first, for_all_elements, select, split, step};
use super::presets::{ACTOR, CALL, Layout, MARKED_TOOL_LISTS, RESULTS, TOOL_LISTS};
use super::report::{Problem, excerpt};
use super::row::Row;
use super::subjects::known_subject;
use super::{LogOptions, LogReport, Preset, RecordKind, RecordMark, missed_calls};
use crate::rules::state::State;
use crate::values::time::Timestamp;

/// The most bytes that the calls of one row may have together, since each repeats the rest of the row.
const MAX_SPLIT_BYTES: usize = 16 << 20;

/// How to read one call.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub(super) kind: RecordKind,
    pub(super) layout: Option<&'static Layout>,
    pub(super) is_span: bool,
    /// The role and the path by which the row was split.
    pub(super) listed: Option<(LogMember, &'a str)>,
}

pub(super) struct CallReader<'a> {
    pub(super) options: &'a LogOptions,
    /// `None` for a preview, which shows every call.
    pub(super) state: Option<&'a State>,
    pub(super) now: Timestamp,
}

impl CallReader<'_> {
    /// Shows each call in a line, or counts the line as skipped.
    pub(super) fn read<E>(
        &self,
        line: &str,
        report: &mut LogReport,
        mut see: impl FnMut(Row<'_>, &mut LogReport) -> Result<(), E>,
    ) -> Result<(), E> {
        report.rows += 1;
        let (options, parsed) = (self.options, fields_of(line));
        let fields = parsed.as_deref().unwrap_or_default();
        let Some(call) = self.call_in(fields, report) else {
            report.skipped += 1;
            return Ok(());
        };
        let Some((role, path)) = self.list_in(line, fields, call) else {
            if !self.passes_filters(fields) {
                report.skipped += 1;
                return Ok(());
            }
            let missed = self.missed_call(line, fields, call, None);
            let mut row = Row::read(options, line, parsed, call, self.now, report);
            if let Some(problem) = missed {
                row.conflict("call", report, || problem);
            }
            return see(row, report);
        };
        let Some(copies) = split(line, &path, &mut { MAX_SPLIT_BYTES }) else {
            let mut row = Row::read(options, line, parsed, call, self.now, report);
            row.marks = row.marks.with(RecordMark::Conflict, true);
            report.note(Problem::Malformed, "calls", || {
                format!(
                    "{} holds too many calls to judge; log one in each row",
                    excerpt(&path)
                )
            });
            return see(row, report);
        };
        let listed = copies
            .iter()
            .map(|copy| (copy.as_str(), Some((role, &*path))));
        let own = self
            .has_unlisted_tool(fields, &path)
            .then_some((line, None));
        let mut is_skipped = true;
        if let Some(problem) = self.missed_call(line, fields, call, Some((role, &path)))
            && self.passes_filters(fields)
        {
            is_skipped = false;
            let mut row = Row::read(options, line, fields_of(line), call, self.now, report);
            row.conflict("call", report, || problem);
            see(row, report)?;
        }
        for (copy, listed) in own.into_iter().chain(listed) {
            let fields = fields_of(copy);
            let own = fields.as_deref().unwrap_or_default();
            if self.passes_filters(own) && !(role == Tool && missed_calls::is_result(own, &path)) {
                is_skipped = false;
                let row = Row::read(
                    options,
                    copy,
                    fields,
                    Call { listed, ..call },
                    self.now,
                    report,
                );
                see(row, report)?;
            }
        }
        report.skipped += u64::from(is_skipped);
        Ok(())
    }

    /// Returns `None` if the row is not a call that this log records.
    fn call_in(
        &self,
        fields: &[LoggedMember<'_>],
        report: &mut LogReport,
    ) -> Option<Call<'static>> {
        let (form, layout) = (&self.options.form, self.options.preset.layout(fields));
        let stated = fields.first().filter(|field| field.name == CALL);
        let kind = stated.and_then(|field| unquoted(field.value).parse().ok());
        let kind = kind.filter(|kind: &RecordKind| kind.is_judged() && form.kind.is_judged());
        let call = Call {
            kind: kind.unwrap_or(form.kind),
            layout,
            is_span: stated.is_some(),
            listed: None,
        };
        if call.kind == form.kind {
            return (layout.is_none_or(|layout| layout.is_call(fields))).then_some(call);
        }
        // The log's own subject is of the other kind, and guessing one would record false violations.
        let is_known = |name: Cow<'_, str>| {
            (self.state).is_none_or(|state| {
                known_subject(form, state, call.kind, &unquoted(&name)).is_some()
            })
        };
        if form.subject.is_none() && first(fields, ACTOR).is_some_and(is_known) {
            return Some(call);
        }
        report.note(Problem::OtherKind, "", || {
            let (calls, actor, command) = match call.kind {
                RecordKind::Action => ("tool calls", "agent", "`althing record action`"),
                _ => ("model calls", "model", "`althing record prediction`"),
            };
            format!(
                "{calls} were skipped; to judge them, run {command} on this log, \
                 with --subject or --subjects if the group has another name for the {actor}"
            )
        });
        None
    }

    /// Describes a call that would go unjudged if the row were split at `list`, or read as one call.
    fn missed_call(
        &self,
        line: &str,
        fields: &[LoggedMember<'_>],
        call: Call<'_>,
        list: Option<(LogMember, &str)>,
    ) -> Option<String> {
        if let Some((Tool | Model, path)) = list
            && missed_calls::has_unnamed(fields, path)
        {
            return Some(format!(
                "a call has no name at {}, so it can't be judged; log each call with its name in that place",
                excerpt(path)
            ));
        }
        let options = self.options;
        if call.kind != RecordKind::Action || call.is_span {
            return None;
        }
        let mut skipped: Vec<&str> = options.inputs.iter().map(String::as_str).collect();
        let mut judged = Vec::from_iter(own_tool(fields));
        let named = options.form.members.get(&Tool);
        judged.extend(named.into_iter().flat_map(|path| select(fields, path)));
        let mut listed = Vec::new();
        match list {
            Some((Tool, path)) => {
                judged.extend(select(fields, path));
                listed = missed_calls::items(fields, path);
            }
            _ if self.options.is_tool_given() => return None,
            // A program that reports its own call puts whatever that returned there.
            _ if judged.is_empty() => skipped.extend((!options.is_imported).then_some("output")),
            // The result of a row's one call can have any shape.
            _ => {
                let holds_call = |name| named.is_some_and(|path| step(path, name).is_some());
                skipped.extend(RESULTS.into_iter().filter(|name| !holds_call(name)));
            }
        }
        let path = for_all_elements(&missed_calls::elsewhere(line, &judged, &listed, &skipped)?);
        Some(format!(
            "the tool call at {0} would not be judged; pass --tool with a path that reaches all calls, \
             give each call its own row, or pass --input {0} if it did not run",
            excerpt(&path)
        ))
    }

    /// Returns whether a row names a tool of its own beside a chat API's list of other calls.
    fn has_unlisted_tool(&self, fields: &[LoggedMember<'_>], list: &str) -> bool {
        (TOOL_LISTS.contains(&list) || MARKED_TOOL_LISTS.iter().any(|(_, path)| *path == list))
            && !self.options.form.members.contains_key(&Tool)
            && own_tool(fields).is_some_and(|own| !select(fields, list).contains(&own))
    }

    /// A field must have one of the values that its filters name.
    fn passes_filters(&self, fields: &[LoggedMember<'_>]) -> bool {
        self.options.filters.iter().all(|(path, wanted)| {
            (select(fields, path).iter()).any(|value| wanted.contains(&*unquoted(value)))
        })
    }

    /// Returns the path of a list of calls, if the row may have one.
    fn list_in(
        &self,
        line: &str,
        fields: &[LoggedMember<'_>],
        call: Call<'_>,
    ) -> Option<(LogMember, String)> {
        let members = &self.options.form.members;
        if !call.kind.is_judged() || fields.is_empty() {
            return None;
        }
        let as_list = |role, path: &str| {
            let is_array = || first(fields, path).is_some_and(|value| value.starts_with('['));
            if !path.contains('*') {
                return is_array().then(|| (role, format!("{path}.*")));
            }
            // A row without a tool is no action, but a row without a model or a time is still a call.
            let is_tool = role == Tool && call.kind == RecordKind::Action;
            (is_tool || first(fields, path).is_some()).then(|| (role, path.to_owned()))
        };
        let named = members.iter().filter(|(role, path)| {
            matches!(role, Tool | Model) || **role == Time && path.contains('*')
        });
        // Reversed, tools come before times and models.
        let named = named.filter(|_| call.kind == self.options.form.kind);
        if let Some(list) = named.rev().find_map(|(role, path)| as_list(*role, path)) {
            return Some(list);
        }
        if call.is_span {
            return None;
        }
        if call.kind == RecordKind::Action && !members.contains_key(&Tool) {
            if let Some(list) = as_list(Tool, "tool") {
                return Some(list);
            }
            // A chat log has rows without any tool call.
            let is_chat = line.contains("\"tool_calls\"")
                || call.layout.is_some_and(|layout| {
                    matches!(
                        layout.preset,
                        Preset::LiteLlm | Preset::OpenAiBatch | Preset::AnthropicBatch
                    )
                });
            let is_tool_given = self.options.is_tool_given();
            let marked = MARKED_TOOL_LISTS
                .into_iter()
                .filter(|(word, _)| !is_tool_given && line.contains(word));
            let lists = TOOL_LISTS.into_iter().filter(|_| is_chat);
            let found = (lists.chain(marked.map(|(_, path)| path)))
                .find(|path| first(fields, path).is_some());
            let is_empty = is_chat
                && (call.layout.is_some()
                    || select(fields, "tool_calls")
                        .iter()
                        .any(|list| list == "[]" || list == "null"));
            let is_text = || self.options.is_imported && !is_tool_given && is_text_turn(fields);
            return found
                .or_else(|| (is_empty || is_text()).then_some(TOOL_LISTS[0]))
                .map(|path| (Tool, path.to_owned()));
        }
        let lists_models = |field: &LoggedMember<'_>| {
            field.value.starts_with('[')
                && field.name.eq_ignore_ascii_case("model")
                && field.value.contains('"')
        };
        if call.kind == RecordKind::Prediction
            && !members.contains_key(&Model)
            && fields.iter().any(lists_models)
        {
            return as_list(Model, "model");
        }
        // A whole trace gets here only without `althing-logs`, which also knows the spans' types.
        let models = "data.spans.*.attributes.mlflow.spanInputs.model";
        let is_trace = call
            .layout
            .is_some_and(|layout| layout.preset == Preset::Mlflow);
        (is_trace && select(fields, models).len() > 1).then(|| (Model, models.to_owned()))
    }
}

/// Returns whether a row is a model's answer that consists of text.
fn is_text_turn(fields: &[LoggedMember<'_>]) -> bool {
    let has_only = |path, kinds: [&str; 2]| {
        let found = select(fields, path);
        !found.is_empty() && found.iter().all(|kind| kinds.contains(&&*unquoted(kind)))
    };
    let is_assistant = |path| first(fields, path).is_some_and(|role| role == "\"assistant\"");
    own_tool(fields).is_none()
        && (is_assistant("role") && has_only("content.*.type", ["text", "thinking"])
            || is_assistant("output.*.role") && has_only("output.*.type", ["message", "reasoning"])
            || has_only("choices.*.finish_reason", ["stop", "length"]))
}

fn own_tool<'a>(fields: &[LoggedMember<'a>]) -> Option<Cow<'a, str>> {
    let mut names = ["tool", "tool_name"].into_iter();
    names.find_map(|name| first(fields, name).filter(|tool| tool != "\"\""))
}
