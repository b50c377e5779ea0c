//! Matches the paths of a mapping with the fields of rows.
//!
//! The rows of a log mostly have the same fields, so that is done once for each list of field names.

use std::borrow::Cow;
use std::cell::RefCell;
use std::rc::Rc;

use super::hashed_text::is_output;
use super::log_line::LoggedField;
use super::mapping::rules::Rules;
use super::mapping::values::List;
use super::paths::{is_named, select, step};
use super::row::time::WRAPPER_TIME;
use super::unmapped_names::is_suspect;
use crate::records::{LogMember, LogOptions, Preset, RecordKind};

/// The number of lists of field names that are remembered.
const MAX_SHAPES: usize = 16;

/// Fields that usually hold a prompt.
pub(crate) const INPUT_NAMES: [&str; 6] =
    ["input", "inputs", "prompt", "messages", "question", "query"];

/// The rules for one kind of row: a preset or a mapping file, with the options applied.
pub(crate) struct Layout {
    pub(super) rules: Rules,
    /// `Preset::None` for the default names and for a mapping file.
    pub(crate) preset: Preset,
    /// The paths of the person, the input and the dropped fields are ASCII, so they are found in any code page.
    pub(super) hides_by_ascii: bool,
    /// The paths that options name.
    named: Vec<String>,
    kind: RecordKind,
    shapes: RefCell<Vec<Rc<Shape>>>,
}

/// A path that starts at a field of a row.
pub(crate) struct Hit {
    pub(crate) path: String,
    pub(crate) field: usize,
    pub(crate) is_nested: bool,
    /// Another entry of the mapping drops, hashes or extracts the value.
    pub(crate) is_claimed: bool,
}

impl Hit {
    /// Returns the JSON of each value at the path, except null.
    #[inline]
    pub(crate) fn values<'a>(
        &self,
        fields: &[LoggedField<'a>],
    ) -> impl Iterator<Item = Cow<'a, str>> + use<'a> {
        let (own, nested) = match self.is_nested {
            true => (None, select(&fields[self.field..=self.field], &self.path)),
            false => (Some(Cow::Borrowed(fields[self.field].value)), Vec::new()),
        };
        own.into_iter()
            .chain(nested)
            .filter(|value| value != "null")
    }
}

/// For one list of field names, the mapping's paths that may have a value. Each list is in the mapping's order.
pub(crate) struct Shape {
    names: Vec<String>,
    pub(crate) may_be_preset: bool,
    pub(crate) time: Vec<Hit>,
    pub(crate) model: Vec<Hit>,
    pub(crate) model_aliases: Vec<Hit>,
    pub(crate) agent: Vec<Hit>,
    pub(crate) agent_aliases: Vec<Hit>,
    pub(crate) version: Vec<Hit>,
    pub(crate) request: Vec<Hit>,
    pub(crate) about: Vec<Hit>,
    pub(crate) person: Vec<Hit>,
    pub(crate) input: Vec<Hit>,
    /// The objects with context, except the row itself.
    pub(crate) context_objects: Vec<Hit>,
    /// The name of the row's own tool.
    pub(crate) tool: Vec<Hit>,
    /// The lists of each rule for calls.
    pub(crate) lists: Vec<Vec<Hit>>,
    /// The fields that look like an input, and that the mapping does not hash or drop.
    pub(crate) readable: Vec<usize>,
    /// The fields that are neither the output nor a name, time or context value that a verdict depends on.
    pub(crate) incidental: Vec<usize>,
    /// The fields whose names suggest that they hold the output.
    pub(crate) outputs: Vec<usize>,
    /// The fields that are not mapped, although their names suggest a model or agent.
    pub(crate) suspects: Vec<usize>,
}

impl Shape {
    /// Returns the number of paths of models and agents that start at a field.
    pub(crate) fn names_in(&self, field: usize) -> usize {
        let hits = self.model.iter().chain(&self.agent);
        hits.filter(|hit| hit.field == field).count()
    }
}

impl Layout {
    pub(crate) fn new(options: &LogOptions, preset: Preset) -> Self {
        let base = match &options.mapping {
            Some(mapping) => &mapping.rules,
            None => preset.rules(),
        };
        let roles = options.members.iter();
        let named = roles.filter(|(role, _)| **role != LogMember::Input);
        let rules = base.with(&options.flags);
        let hidden = [&rules.person, &rules.input, &rules.drop];
        Self {
            hides_by_ascii: hidden
                .iter()
                .all(|paths| paths.iter().all(|path| path.is_ascii())),
            rules,
            preset,
            kind: options.kind,
            named: named.map(|(_, path)| path.clone()).collect(),
            shapes: RefCell::default(),
        }
    }

    #[inline]
    pub(crate) fn shape(&self, fields: &[LoggedField<'_>]) -> Rc<Shape> {
        let mut shapes = self.shapes.borrow_mut();
        let is_same = |shape: &&Rc<Shape>| {
            shape.names.len() == fields.len()
                && (shape.names.iter().zip(fields)).all(|(name, field)| *name == field.name)
        };
        if let Some(known) = shapes.iter().rfind(is_same) {
            return Rc::clone(known);
        }
        if shapes.len() == MAX_SHAPES {
            shapes.remove(0);
        }
        let shape = Rc::new(self.new_shape(fields));
        shapes.push(Rc::clone(&shape));
        shape
    }

    fn new_shape(&self, fields: &[LoggedField<'_>]) -> Shape {
        let rules = &self.rules;
        let hits = |paths: &List| self.hits(fields, paths);
        let own_tools = rules.calls.iter().filter(|rule| rule.is_for_every_row());
        let is_readable = |index: &usize| {
            let name = &fields[*index].name;
            is_named(name, &INPUT_NAMES) && !self.claims().any(|path| step(path, name).is_some())
        };
        let is_suspect = |index: &usize| {
            let name = &fields[*index].name;
            let mapped = [
                rules.names_of(self.kind),
                rules.aliases_of(self.kind),
                &rules.model_version,
            ];
            is_suspect(name, self.kind) && !mapped.iter().any(|paths| is_named(name, paths))
        };

        Shape {
            suspects: (0..fields.len()).filter(is_suspect).collect(),
            incidental: self.incidental(fields),
            outputs: (0..fields.len())
                .filter(|index| is_output(&fields[*index].name))
                .collect(),
            names: fields.iter().map(|field| field.name.to_string()).collect(),
            may_be_preset: fields.iter().any(|field| Preset::is_trigger(&field.name)),
            time: hits(&rules.time),
            model: hits(&rules.model),
            model_aliases: hits(&rules.model_aliases),
            agent: hits(&rules.agent),
            agent_aliases: hits(&rules.agent_aliases),
            version: hits(&rules.model_version),
            request: hits(&rules.request),
            about: hits(&rules.about),
            person: hits(&rules.person),
            input: hits(&rules.input),
            context_objects: hits(&rules.context_objects),
            tool: own_tools.flat_map(|rule| hits(&rule.name)).collect(),
            lists: rules.calls.iter().map(|rule| hits(&rule.at)).collect(),
            readable: (0..fields.len()).filter(is_readable).collect(),
        }
    }

    fn incidental(&self, fields: &[LoggedField<'_>]) -> Vec<usize> {
        // This is how a container's line of plain text arrives. It is a line of the log, and not the model's output.
        if let [time, line] = fields
            && time.name == WRAPPER_TIME
            && line.name == "output"
        {
            return vec![1];
        }

        let rules = &self.rules;
        let own_tools = rules.calls.iter().filter(|rule| rule.is_for_every_row());
        let mut judged = vec![
            &rules.time,
            &rules.model,
            &rules.model_aliases,
            &rules.agent,
            &rules.agent_aliases,
        ];
        judged.extend(own_tools.map(|rule| &rule.name));
        judged.extend(rules.context.values());

        let mut indexes = Vec::new();
        for (index, field) in fields.iter().enumerate() {
            let is_judged = judged.iter().any(|paths| is_named(&field.name, paths));
            let is_hash = field.name.ends_with("_sha256");
            if !is_judged && !is_hash && !is_output(&field.name) {
                indexes.push(index);
            }
        }
        indexes
    }

    fn claims(&self) -> impl Iterator<Item = &String> {
        (self.rules.drop.iter().chain(self.rules.input.iter())).chain(&self.named)
    }

    fn hits(&self, fields: &[LoggedField<'_>], paths: &List) -> Vec<Hit> {
        let mut hits = Vec::new();
        for path in paths.iter() {
            // As in `select`, a field with exactly this name hides similar ones.
            let is_exact = fields.iter().any(|field| field.name == *path);

            for (index, field) in fields.iter().enumerate() {
                if let Some(rest) = step(path, &field.name)
                    && (!is_exact || field.name == *path)
                {
                    let is_within = |claim: &String| step(path, claim).is_some();
                    hits.push(Hit {
                        path: path.clone(),
                        field: index,
                        is_nested: !rest.is_empty(),
                        is_claimed: !self.named.contains(path) && self.claims().any(is_within),
                    });
                }
            }
        }
        hits
    }
}
