//! Finds the calls in a row: none, one or several. Each becomes a record.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::rc::Rc;

use super::layout::{Layout, Shape};
use super::log_line::{LoggedField, fields_of, unquoted};
use super::mapping::rules::CallRule;
use super::mapping::values::List;
use super::obstacles::{Text, has_wrong_shape, is_damaged, is_serialized};
use super::paths::{children, first, list_of, select, split};
use super::presets::{CALL, DISTINCT, REPEAT, WRAPPED};
use super::report::Problem;
use super::row::{Row, UncertainPart};
use crate::records::{LogMember, LogOptions, LogReport, Preset, RecordKind};
use crate::values::time::Timestamp;

/// The most bytes that the calls of one row may have together, since each call holds a copy of the rest of the row.
const MAX_SPLIT_BYTES: usize = 16 << 20;

/// A preset's paths are only guesses, so unparsable text at such a path is taken to hide calls if it has one of these
/// words.
const CALL_WORDS: [&str; 3] = ["tool_call", "tool_use", "function_call"];

/// What the calls of one row have in common.
pub(crate) struct RowType<'a> {
    pub(crate) kind: RecordKind,
    pub(crate) layout: &'a Layout,
    pub(crate) shape: Rc<Shape>,
    pub(crate) is_span: bool,
}

/// One call in a row. Values are JSON.
#[derive(Default)]
pub(crate) struct Call {
    /// The path of the list that holds the call; empty if the row itself is the call.
    pub(crate) list: String,
    /// The row without the list's other items.
    copy: Option<String>,
    pub(crate) tool: Option<String>,
    pub(crate) arguments: Vec<String>,
    id: Option<String>,
    /// If set, this is a placeholder for calls that may be hidden in a value of the wrong shape at this path.
    hidden_at: Option<String>,
}

impl Call {
    /// Returns whether this call duplicates `earlier` from another list. Some APIs list each call twice, in their own
    /// format and in a common one.
    fn repeats(&self, earlier: &Self) -> bool {
        let parsed = |call: &Self| -> Vec<Option<serde_json::Value>> {
            let texts = call.arguments.iter().map(|json| unquoted(json));
            texts.map(|text| serde_json::from_str(&text).ok()).collect()
        };
        let has_other_id = self.id.is_some() && earlier.id.is_some() && self.id != earlier.id;
        self.list != earlier.list
            && self.tool == earlier.tool
            && !has_other_id
            && (self.arguments.is_empty() || parsed(self) == parsed(earlier))
    }
}

/// The calls of a row would exceed [`MAX_SPLIT_BYTES`].
struct TooMany;

pub(crate) struct CallReader<'a> {
    options: &'a LogOptions,
    now: Timestamp,
    layouts: [OnceCell<Box<Layout>>; DISTINCT.len()],
}

impl<'a> CallReader<'a> {
    pub(crate) fn new(options: &'a LogOptions, now: Timestamp) -> Self {
        Self {
            options,
            now,
            layouts: Default::default(),
        }
    }

    /// Calls `see` with each call in a line. `see` returns whether it accepts the call, and a line without an accepted
    /// call counts as skipped.
    pub(crate) fn read<E>(
        &self,
        line: Cow<'_, str>,
        report: &mut LogReport,
        mut see: impl FnMut(&mut Row<'_>, &mut LogReport) -> Result<bool, E>,
    ) -> Result<(), E> {
        report.rows += 1;
        let has_bad_bytes = matches!(line, Cow::Owned(_));
        if has_bad_bytes {
            report.counts.latin1 += 1;
            report.note(Problem::Encoding, "", || {
                "this row has bytes that can't be decoded, which are replaced by U+FFFD; if the log is not UTF-8, \
                 name its encoding with --encoding, or with `encoding` in a mapping".to_owned()
            });
        }
        // A lost letter may be the very one that a pattern or a filter asks for, and a call must not be skipped for it.
        let may_be_wanted = has_bad_bytes && !self.options.selects_by_ascii();

        let mut row = self.options.row_of(&line);
        if row.is_none() && may_be_wanted {
            row = Some(Cow::Borrowed(&*line));
        }
        let Some(line) = row else {
            report.skipped += 1;
            report.unmatched += 1;
            report.note(Problem::Unmatched, "", || {
                "this line does not match the mapping's `pattern`; such lines are skipped, and calls in them are not judged".to_owned()
            });
            return Ok(());
        };

        let line = &*line;
        let parsed = fields_of(line);
        let fields = parsed.as_deref().unwrap_or_default();
        let row_type = self.type_of(fields);
        let is_marked = |mark| row_type.is_span && fields.get(1).is_some_and(|it| it.name == mark);
        if is_marked(WRAPPED) {
            report.skipped += 1;
            return Ok(());
        }
        if is_marked(REPEAT) {
            report.skipped += 1;
            report.note(Problem::RepeatedSpan, "", || {
                "the log lists this span more than once; each such span counts once".to_owned()
            });
            return Ok(());
        }

        let rules = &row_type.layout.rules;
        // The fields that a filter asks for may have been cut off.
        let is_cut_off = parsed.is_none()
            && self.options.mapping.is_some()
            && !rules.selects_text()
            && is_damaged(line);
        let found = match row_type.kind {
            _ if is_cut_off => Ok(None),
            RecordKind::Action => self.tool_calls(line, fields, &row_type),
            RecordKind::Prediction => self.model_calls(line, fields, &row_type),
            _ => Ok(None),
        };

        let is_too_many = found.is_err();
        let mut is_taken = false;
        let mut show = |call: &Call| {
            let copy = call.copy.as_deref().and_then(fields_of);
            let fields = copy.as_deref().unwrap_or(fields);
            let text = call.copy.as_deref().unwrap_or(line);
            let is_unreadable = |path: &str| {
                self.options.mapping.is_some()
                    && has_wrong_shape(fields, path, &|found| is_serialized(found.text))
            };
            let is_wanted = (may_be_wanted
                || rules.filter.may_all_hold(text, fields, is_unreadable))
                && !rules.skip.any_holds(text, fields);
            if !is_wanted && !is_cut_off {
                return Ok(());
            }

            let mut row = Row::new(self.options, &row_type, call, text, fields, self.now);
            row.read(parsed.is_some(), report);
            if let Some(path) = &call.hidden_at {
                // Without its tool, the call is also outside a grant that names tools.
                row.doubt_shape(UncertainPart::Scope, path, report);
            }
            // If a condition can't be evaluated, the row may not be a real call at all.
            let mut paths = rules.filter.0.keys().chain(rules.denied.0.keys());
            if let Some(path) = paths.find(|path| is_unreadable(path))
                && !rules.denied.any_holds(text, fields)
            {
                row.doubt_shape(UncertainPart::Subject, path, report);
            }
            if is_too_many {
                let why = "the row holds too many calls to judge";
                row.doubt(
                    UncertainPart::Grant,
                    Problem::Malformed,
                    why,
                    "log one in each row",
                    report,
                );
            }

            is_taken |= see(&mut row, report)?;
            Ok(())
        };

        match found.unwrap_or(None) {
            Some(calls) => calls.iter().try_for_each(show)?,
            None => show(&Call::default())?,
        }
        report.skipped += u64::from(!is_taken);
        Ok(())
    }

    fn layout(&self, preset: Preset) -> &Layout {
        self.layouts[preset.index()].get_or_init(|| Box::new(Layout::new(self.options, preset)))
    }

    pub(crate) fn type_of(&self, fields: &[LoggedField<'_>]) -> RowType<'_> {
        let options = self.options;
        let stated = fields.first().filter(|field| field.name == CALL);
        let preset = match options.preset {
            _ if options.mapping.is_some() => Preset::None,
            Preset::Auto | Preset::None => Preset::None,
            _ if stated.is_some() => Preset::Otel,
            named => named,
        };
        let mut layout = self.layout(preset);
        let mut shape = layout.shape(fields);
        if shape.may_be_preset && options.preset == Preset::Auto && options.mapping.is_none() {
            layout = self.layout(Preset::detect(fields));
            shape = layout.shape(fields);
        }

        let kind = stated.and_then(|field| unquoted(field.value).parse().ok());
        let own = options.kind;
        RowType {
            kind: kind
                .filter(|kind: &RecordKind| kind.is_judged() && own.is_judged())
                .unwrap_or(own),
            layout,
            shape,
            is_span: stated.is_some(),
        }
    }

    /// Splits a row at each list that holds names of models or times. Returns `None` if it has no such list.
    fn model_calls(
        &self,
        line: &str,
        fields: &[LoggedField<'_>],
        row_type: &RowType<'_>,
    ) -> Result<Option<Vec<Call>>, TooMany> {
        let (mut calls, mut budget) = (Vec::<Call>::new(), MAX_SPLIT_BYTES);
        let is_named = self.options.members.contains_key(&LogMember::Model);
        if row_type.is_span && !is_named {
            return Ok(None);
        }
        let shape = &row_type.shape;
        let hits = || shape.model.iter().chain(&shape.time);
        // Most logs have no list at any of these paths.
        if !hits().any(|hit| hit.is_nested || fields[hit.field].value.starts_with('[')) {
            return Ok(None);
        }

        for hit in hits() {
            let is_names = |value: Cow<'_, str>| value.starts_with('[') && value.contains('"');
            let list = match list_of(&hit.path) {
                Some(list) => list.to_owned(),
                None if (is_named || !hit.is_nested) && hit.values(fields).any(is_names) => {
                    format!("{}.*", hit.path)
                }
                None => continue,
            };
            if calls.iter().any(|call| call.list == list) {
                continue;
            }
            for copy in split(line, &list, &mut budget).ok_or(TooMany)? {
                let own = fields_of(&copy).unwrap_or_default();
                let mut paths = hits().filter(|other| list_of(&other.path) == list_of(&hit.path));
                if paths.any(|other| other.values(&own).next().is_some()) {
                    calls.push(Call {
                        list: list.clone(),
                        copy: Some(copy),
                        ..Call::default()
                    });
                }
            }
        }
        Ok((!calls.is_empty()).then_some(calls))
    }

    fn tool_calls(
        &self,
        line: &str,
        fields: &[LoggedField<'_>],
        row_type: &RowType<'_>,
    ) -> Result<Option<Vec<Call>>, TooMany> {
        let (mut calls, mut budget) = (Vec::<Call>::new(), MAX_SPLIT_BYTES);
        let mut hidden_at = None;
        // A program that gives its tool in the context reports a single call, so calls in that tool's output don't
        // count.
        let has_result = self.options.is_tool_given() && !self.options.is_imported;
        for (rule, lists) in row_type
            .layout
            .rules
            .calls
            .iter()
            .zip(&row_type.shape.lists)
        {
            let mut found = Vec::new();
            for list in lists.iter().map(|hit| &hit.path) {
                if !(has_result && list.starts_with("output.")) {
                    found.extend(listed_calls(rule, list, line, fields, &mut budget)?);
                    if hidden_at.is_none() && self.are_calls_hidden(rule, list, fields) {
                        hidden_at = Some(list.clone());
                    }
                }
            }

            if let Some(own) = rule
                .at
                .is_empty()
                .then(|| read_call(rule, line, fields))
                .flatten()
            {
                match &own.tool {
                    Some(tools) if tools.starts_with('[') => {
                        let each = CallRule {
                            name: List::of("."),
                            ..CallRule::default()
                        };
                        for list in rule.name.iter().map(|name| format!("{name}.*")) {
                            found.extend(listed_calls(&each, &list, line, fields, &mut budget)?);
                        }
                        found
                            .iter_mut()
                            .for_each(|call| call.arguments.clone_from(&own.arguments));
                    }
                    None if !calls.is_empty() => {}
                    _ => found.push(own),
                }
            }

            for call in found {
                if !calls.iter().any(|earlier| call.repeats(earlier)) {
                    calls.push(call);
                }
            }
        }

        if hidden_at.is_some() {
            // Drop the row's own unnamed call, which would only duplicate the placeholder.
            calls.retain(|call| call.tool.is_some() || !call.list.is_empty());
            calls.push(Call {
                hidden_at,
                ..Call::default()
            });
        }
        Ok(Some(calls))
    }

    /// Returns whether a value on the way to the names of a list's calls has the wrong shape.
    fn are_calls_hidden(&self, rule: &CallRule, list: &str, fields: &[LoggedField<'_>]) -> bool {
        let is_expected = self.options.mapping.is_some() || !self.options.flags.calls.is_empty();
        // A list with other items than calls, such as a message's content, may also be plain text.
        let is_mixed = !rule.filter.0.is_empty();
        let counts = |found: Text<'_>| {
            let is_list = found.rest.starts_with('*');
            if is_expected && !is_list {
                let field = found.rest.split(['.', '[']).next().unwrap_or_default();
                let has_field = found.text.contains(&format!("{field}\""));
                let is_item = !found.rest.contains('*') && list.contains('*');
                let may_be_name = rule.name.iter().any(|path| path == ".");
                if has_field || is_item && !is_mixed && !may_be_name {
                    return true;
                }
            }
            if !is_serialized(found.text) || is_list && is_mixed && !found.text.starts_with('[') {
                return false;
            }
            let has_word = CALL_WORDS.iter().any(|word| found.text.contains(word));
            is_expected || has_word || is_list && !is_mixed
        };

        let paths = if is_mixed {
            Vec::from_iter(rule.filter.0.keys())
        } else {
            Vec::from_iter(rule.name.iter())
        };
        paths.into_iter().any(|path| match path.as_str() {
            "." => has_wrong_shape(fields, list, &counts),
            _ => has_wrong_shape(fields, &format!("{list}.{path}"), &counts),
        })
    }
}

/// Returns the calls among the items of a list.
fn listed_calls(
    rule: &CallRule,
    list: &str,
    line: &str,
    fields: &[LoggedField<'_>],
    budget: &mut usize,
) -> Result<Vec<Call>, TooMany> {
    let read = |item: &str| {
        let text = unquoted(item);
        let call = read_call(rule, item, &children(text.trim()).unwrap_or_default())?;
        // An item without a name is a call only if its type or its arguments say so.
        let has_arguments = call.arguments.iter().any(|arguments| arguments != item);
        (call.tool.is_some() || has_arguments || !rule.filter.0.is_empty()).then_some(call)
    };

    let items = select(fields, list)
        .into_iter()
        .filter(|item| item != "null");
    let calls: Vec<_> = items.map(|item| read(&item)).collect();
    if calls.iter().all(Option::is_none) {
        return Ok(Vec::new());
    }

    let copies = split(line, list, budget).ok_or(TooMany)?;
    let calls = calls.into_iter().zip(copies).filter_map(|(call, copy)| {
        Some(Call {
            list: list.to_owned(),
            copy: Some(copy),
            ..call?
        })
    });
    Ok(calls.collect())
}

/// Reads a row or an item as a call, unless the rule's conditions exclude it.
fn read_call(rule: &CallRule, json: &str, fields: &[LoggedField<'_>]) -> Option<Call> {
    if !rule.filter.all_hold(json, fields) {
        return None;
    }

    let values = |paths: &List| -> Vec<String> {
        let found = paths.iter().filter_map(|path| match path.as_str() {
            "." => Some(json.into()),
            path => first(fields, path),
        });
        found
            .filter(|value| value != "\"\"")
            .map(Cow::into_owned)
            .collect()
    };

    let tool = values(&rule.name).into_iter().next();
    if tool.is_none() && rule.skip.any_holds(json, fields) {
        return None;
    }
    Some(Call {
        tool,
        arguments: values(&rule.arguments),
        id: values(&rule.id).into_iter().next(),
        ..Call::default()
    })
}
