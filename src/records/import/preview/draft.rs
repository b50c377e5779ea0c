//! Drafts a mapping file for a log.

mod names;
mod paths;
mod questions;
mod scopes;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Survey;
use crate::records::import::log_line::unquoted;
use crate::records::import::mapping::rules::Rules;
use crate::records::import::mapping::text::{Notes, entry, section};
use crate::records::import::mapping::values::quoted;
use crate::records::import::paths::children;
use crate::records::{LogMember, LogOptions, Mapping, RecordKind};
use crate::rules::state::State;
use crate::values::time::Timestamp;

/// The most names, and the most tools, that a draft lists.
const MAX_LISTED: usize = 1_000;

const HEADING: &str = "# A draft. Check each line that says \"guess\" or \"decide\".";

/// A mapping file that is being drafted. A [`Survey`] supplies its paths, and a second pass over the log supplies its
/// names and tools.
pub struct MappingDraft<'a> {
    survey: &'a Survey,
    state: &'a State,
    now: Timestamp,
    /// The options with which the second pass reads the log, using the draft's paths.
    options: LogOptions,
    rules: Rules,
    notes: Notes,
    /// Lines above the entries.
    remarks: Vec<String>,
    /// The number of calls with each name. Calls without one have the empty name.
    names: BTreeMap<(RecordKind, String), u64>,
    /// The arguments of each tool.
    tools: BTreeMap<String, Survey>,
    /// Some time has no offset, and no option gives a zone.
    needs_zone: bool,
}

impl<'a> MappingDraft<'a> {
    /// Starts with the preset that fits the log, the options, and guesses for what these leave open.
    #[must_use]
    pub fn new(survey: &'a Survey, options: &LogOptions, state: &'a State, now: Timestamp) -> Self {
        let layout = survey.layout(options);
        let mut draft = Self {
            survey,
            state,
            now,
            options: options.clone(),
            rules: layout.rules,
            notes: Notes::new(),
            remarks: Vec::new(),
            names: BTreeMap::new(),
            tools: BTreeMap::new(),
            needs_zone: false,
        };

        draft.choose_paths(layout.preset);
        draft.options.mapping = Some(Mapping {
            text: "".into(),
            rules: Arc::new(draft.rules.clone()),
            zone: None,
            pattern: None,
        });
        draft
    }

    /// Collects the names and tools in some JSON Lines.
    pub fn add(&mut self, lines: &[u8]) {
        self.options.each_call(lines, self.now, |row, _| {
            self.needs_zone |= row.precision.is_zone_assumed;
            let first = row.get(LogMember::Model).unwrap_or_default();
            for name in row.other_names.iter().map(AsRef::as_ref).chain([first]) {
                let key = (row.kind, unquoted(name).into_owned());
                if self.names.len() < MAX_LISTED || self.names.contains_key(&key) {
                    *self.names.entry(key).or_default() += 1;
                }
            }

            if row.kind == RecordKind::Action
                && let Some(tool) = row.get(LogMember::Tool).map(unquoted)
                && (self.tools.len() < MAX_LISTED || self.tools.contains_key(&*tool))
            {
                let arguments = self.tools.entry(tool.into_owned()).or_default();
                for json in &row.call.arguments {
                    let text = unquoted(json);
                    arguments.add_fields("", &children(text.trim()).unwrap_or_default(), 0);
                }
            }
            Some(())
        });
    }

    /// Returns the text of the mapping file.
    #[must_use]
    pub fn finish(mut self) -> String {
        let mut names = self.list_names();
        if self.needs_pattern() {
            // A default subject would stand in for the names inside the lines.
            names.defaults.clear();
            self.assume_groups();
        }
        let questions = self.questions();
        let scopes = self.list_scopes(&names.subjects);

        let given = &self.options.context;
        let mut constants = Vec::new();
        for key in given.keys() {
            constants.push(entry(key, quoted(given.get(key).unwrap_or_default())));
        }
        constants.extend(scopes.constants);
        // `names.lines` already has these entries, so `to_toml` must not write them too.
        self.rules.names.clear();

        let mut text = format!("{HEADING}\n");
        for remark in &self.remarks {
            text += &format!("# {remark}\n");
        }
        text += "version = 1\n";
        for line in names.defaults.iter().chain(&questions) {
            text += &format!("{line}\n");
        }
        text += &self.rules.to_toml(&self.notes);
        text += &section("constants", &constants);
        text += &section("names", &names.lines);
        text += &section("tools", &scopes.tools);
        text
    }
}
