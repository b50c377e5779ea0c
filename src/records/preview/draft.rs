//! Drafts a mapping file for a log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Survey, guesses, joined, normal};
use crate::records::log_line::unquoted;
use crate::records::mapping::rules::{
    CallRule, ContextPaths, List, Rules, UNAPPROVED, entries, inline, quoted, section,
};
use crate::records::paths::children;
use crate::records::subject_keys::bare_name;
use crate::records::subjects::{Names, Standing, name_of};
use crate::records::{LogMember, LogOptions, Mapping, Preset, RecordKind};
use crate::rules::state::State;
use crate::values::id::Subject;
use crate::values::scope::{ScopeDimension, ScopeKey};
use crate::values::time::Timestamp;

/// The most names, and the most tools, that a draft lists.
const MAX_LISTED: usize = 1_000;

const GUESS: &str = "guess";

/// A mapping in the making. A [`Survey`] gives it its paths; a second pass over the log gives it its names and tools.
pub struct MappingDraft<'a> {
    survey: &'a Survey,
    state: &'a State,
    now: Timestamp,
    /// They read the log at the draft's paths.
    options: LogOptions,
    rules: Rules,
    /// Comments, by the key of their entry.
    notes: BTreeMap<String, String>,
    /// Lines above the entries.
    remarks: Vec<String>,
    /// The number of calls with each name. Calls without one have the empty name.
    names: BTreeMap<(RecordKind, String), u64>,
    /// The arguments of each tool.
    tools: BTreeMap<String, Survey>,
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
            notes: BTreeMap::new(),
            remarks: Vec::new(),
            names: BTreeMap::new(),
            tools: BTreeMap::new(),
        };
        if layout.preset == Preset::None {
            draft.prune();
            draft.guess_fields();
        } else if options.form.kind != RecordKind::Action
            && layout.preset.index() != Preset::Otel.index()
        {
            draft.rules.calls = Arc::default();
            draft.rules.agent_aliases = List::default();
        }
        draft.guess_names(layout.preset);
        draft.guess_calls(layout.preset);
        draft.options.mapping = Some(Mapping {
            text: "".into(),
            rules: Arc::new(draft.rules.clone()),
            zone: None,
        });
        draft
    }

    /// Leaves out the default preset's paths that the log does not have.
    fn prune(&mut self) {
        let (survey, rules) = (self.survey, &mut self.rules);
        let present = |paths: &List| -> List {
            paths
                .iter()
                .filter(|path| survey.get(path).is_some())
                .collect()
        };
        for paths in [
            &mut rules.time,
            &mut rules.model_version,
            &mut rules.about,
            &mut rules.person,
            &mut rules.request,
        ] {
            *paths = present(paths);
        }
        let is_id = |path: &&String| {
            survey.get(path).is_some_and(|field| {
                field
                    .values
                    .iter()
                    .any(|value| crate::records::row::is_id(value))
            })
        };
        if self.options.flags.request.is_empty() {
            rules.request = rules.request.iter().filter(is_id).collect();
        }
        rules.context_objects = List::default();
        if self.options.form.kind != RecordKind::Action {
            (rules.model, rules.model_aliases) =
                (present(&rules.model), present(&rules.model_aliases));
            (rules.agent, rules.agent_aliases, rules.calls) = Default::default();
            return;
        }
        (rules.model, rules.model_aliases) = Default::default();
        rules.agent = present(&rules.agent);
        rules.agent_aliases = present(&rules.agent_aliases)
            .iter()
            .filter(|path| path.contains("agent"))
            .collect();
        let calls = rules.calls.iter().filter_map(|rule| {
            let has = |at: &str, paths: &[String]| {
                paths
                    .iter()
                    .any(|path| survey.get(&joined(at, path)).is_some())
            };
            let at: List = rule.at.iter().filter(|at| has(at, &rule.name)).collect();
            let lists = Vec::from_iter(
                at.iter()
                    .map(String::as_str)
                    .chain(rule.at.is_empty().then_some("")),
            );
            let present = |paths: &List| -> List {
                paths
                    .iter()
                    .filter(|path| lists.iter().any(|at| has(at, std::slice::from_ref(path))))
                    .collect()
            };
            let pruned = CallRule {
                name: present(&rule.name),
                arguments: present(&rule.arguments),
                id: present(&rule.id),
                filter: rule.filter.clone(),
                skip: if at.is_empty() {
                    Default::default()
                } else {
                    rule.skip.clone()
                },
                at: at.clone(),
            };
            (!pruned.name.is_empty()).then_some(pruned)
        });
        rules.calls = calls.collect();
    }

    fn guess_fields(&mut self) {
        let (survey, rules) = (self.survey, &self.rules);
        let requests = [
            "requestid",
            "reqid",
            "callid",
            "id",
            "uuid",
            "eventid",
            "runid",
            "traceid",
        ];
        let persons = [
            "userid",
            "user",
            "patientid",
            "customerid",
            "enduser",
            "useremail",
            "email",
            "username",
        ];
        let mut inputs = guesses::inputs(survey);
        // Hashing an object would hide the names in it from the reader of a record.
        inputs.retain(|path| {
            !rules
                .model
                .iter()
                .any(|name| super::is_within(&normal(name), &normal(path)))
        });
        let guessed = [
            (
                "time",
                LogMember::Time,
                Vec::from_iter(guesses::time(survey, rules, &self.options.times, self.now)),
            ),
            (
                "request",
                LogMember::Request,
                Vec::from_iter(guesses::named(survey, rules, &requests)),
            ),
            (
                "person",
                LogMember::Person,
                Vec::from_iter(guesses::named(survey, rules, &persons)),
            ),
            ("input", LogMember::Input, inputs),
        ];
        for (key, role, found) in guessed {
            if let Some(paths) = self
                .rules
                .paths_mut(role, false)
                .filter(|paths| paths.is_empty() && !found.is_empty())
            {
                *paths = found.into_iter().collect();
                self.notes.insert(key.to_owned(), GUESS.to_owned());
            }
        }
        self.rules.denied = guesses::refusals(survey, &self.rules);
        self.notes.insert(
            "denied".to_owned(),
            format!("{GUESS}: these calls were refused, and are not uses"),
        );
    }

    fn guess_names(&mut self, preset: Preset) {
        let (survey, kind) = (self.survey, self.options.form.kind);
        let mut others = guesses::names(survey, &self.rules, self.state, kind);
        let (key, paths, aliases) = match kind {
            RecordKind::Action => (
                "agent",
                &mut self.rules.agent,
                &mut self.rules.agent_aliases,
            ),
            _ => (
                "model",
                &mut self.rules.model,
                &mut self.rules.model_aliases,
            ),
        };
        let is_present = |path: &String| survey.get(path).is_some();
        if !paths.iter().any(is_present) {
            let alias = aliases.iter().find(|path| {
                is_present(path) && (kind != RecordKind::Action || preset == Preset::None)
            });
            if let Some(alias) = alias.cloned() {
                *aliases = aliases.iter().filter(|path| **path != alias).collect();
                paths.push(alias);
            } else if !others.is_empty() && self.options.form.subject.is_none() {
                paths.push(others.remove(0));
                self.notes.insert(key.to_owned(), GUESS.to_owned());
            }
        }
        let answering = [
            "resp", "served", "answer", "actual", "fallback", "resolved", "upstream",
        ];
        for path in others.into_iter().take(10) {
            if preset == Preset::None
                && answering.iter().any(|word| normal(&path).contains(word))
                && normal(&path).contains("model")
            {
                paths.push(path);
                self.notes.insert(key.to_owned(), GUESS.to_owned());
            } else {
                self.remarks.push(format!(
                    "# decide: add {} to `{key}` if it names what was called",
                    quoted(&path)
                ));
            }
        }
    }

    fn guess_calls(&mut self, preset: Preset) {
        if self.options.form.kind != RecordKind::Action {
            return;
        }
        let mut calls = self.rules.calls.to_vec();
        let mut found = guesses::calls(self.survey, &self.rules, RecordKind::Action);
        found.sort_by_key(guesses::is_history);
        for rule in found {
            let at = rule
                .at
                .first()
                .map_or("each row".to_owned(), |at| quoted(at));
            if calls.is_empty() || !guesses::is_history(&rule) && !rule.at.is_empty() {
                self.remarks
                    .push(format!("# {GUESS}: {at} holds tool calls; see [[calls]]"));
                calls.push(rule);
            } else {
                self.remarks.push(format!(
                    "# decide: add [[calls]] for {at} if the calls there are not listed elsewhere"
                ));
            }
        }
        if calls.is_empty() {
            calls.push(CallRule::default());
        }
        let rows: u64 = self.survey.presets.iter().sum();
        for rule in calls
            .iter_mut()
            .filter(|rule| rule.at.is_empty() && rule.filter.0.is_empty() && preset == Preset::None)
        {
            // The amounts of a row that is one call may be anywhere in it.
            rule.arguments = List::from_iter(["."]);
            if let [name] = &*rule.name
                && self
                    .survey
                    .get(name)
                    .is_some_and(|field| field.count < rows)
            {
                rule.filter.0.insert(name.clone(), List::from_iter(["*"]));
                self.remarks.push(format!(
                    "# {GUESS}: rows without {} are not calls; see [[calls]]",
                    quoted(name)
                ));
            }
        }
        self.rules.calls = calls.into();
    }

    /// Takes note of the names and tools in some JSON Lines.
    pub fn add(&mut self, lines: &[u8]) {
        self.options.each_call(lines, self.now, |row, _| {
            let first = row.get(LogMember::Model).unwrap_or_default();
            for name in row.other_names.iter().map(|name| &**name).chain([first]) {
                let key = (row.kind, unquoted(name).into_owned());
                if self.names.len() < MAX_LISTED || self.names.contains_key(&key) {
                    *self.names.entry(key).or_default() += 1;
                }
            }
            let tool = unquoted(
                row.get(LogMember::Tool)
                    .filter(|_| row.kind == RecordKind::Action)?,
            );
            if self.tools.len() < MAX_LISTED || self.tools.contains_key(&*tool) {
                let arguments = self.tools.entry(tool.into_owned()).or_default();
                for json in &row.call.arguments {
                    arguments.add_fields(
                        "",
                        &children(unquoted(json).trim()).unwrap_or_default(),
                        0,
                    );
                }
            }
            Some(())
        });
    }

    /// Returns the text of the mapping file.
    #[must_use]
    pub fn finish(mut self) -> String {
        let (names, subjects) = self.list_names();
        let mut constants = Vec::new();
        let given = self.options.form.context.clone();
        for key in given.keys() {
            constants.push(format!(
                "{} = {}",
                quoted(key.as_str()),
                quoted(given.get(key).unwrap_or_default())
            ));
        }
        let grants = self.state.grants.iter().map(|(_, grant)| grant);
        let grants = grants.filter(|grant| subjects.contains(&grant.terms.subject));
        let scopes = BTreeMap::from_iter(grants.flat_map(|grant| grant.terms.scope.dimensions()));
        let mut tools = BTreeMap::<String, ContextPaths>::new();
        for (key, dimension) in scopes
            .into_iter()
            .filter(|(key, _)| given.about(key).is_none())
        {
            match dimension {
                ScopeDimension::Limit(_) => self.guess_amounts(key, &mut tools),
                ScopeDimension::Values(allowed) => constants.extend(self.guess_value(key, allowed)),
            }
        }
        let tools = tools.iter().map(|(tool, entry)| {
            let numbers = Vec::from_iter(
                guesses::numbers(&self.tools[tool])
                    .into_iter()
                    .take(6)
                    .map(|(_, path)| quoted(path)),
            );
            let note = match (entry.is_empty(), numbers.is_empty()) {
                (false, _) => format!("  # {GUESS}"),
                (true, false) => format!(
                    "  # {GUESS}: no amount, although it has numbers at {}",
                    numbers.join(", ")
                ),
                (true, true) => String::new(),
            };
            format!("{} = {}{note}", quoted(tool), inline(&entries(entry)))
        });
        let tools = Vec::from_iter(tools);
        self.rules.names.clear();
        let remarks = String::from_iter(self.remarks.iter().map(|line| format!("{line}\n")));
        format!(
            "# A draft. Check each line that says \"guess\" or \"decide\".\n{remarks}version = 1\n{}{}{}{}",
            self.rules.to_toml(&self.notes),
            section("constants", &constants),
            section("names", &names),
            section("tools", &tools),
        )
    }

    /// Returns the lines of `[names]`, and the subjects that calls may be judged under.
    fn list_names(&mut self) -> (Vec<String>, BTreeSet<Subject>) {
        let (mut lines, mut subjects) = (entries(&self.rules.names), BTreeSet::new());
        let mut listed = BTreeSet::new();
        for ((kind, name), count) in &self.names {
            let names = Names {
                rules: &self.rules,
                state: self.state,
                kind: *kind,
                is_closed: false,
            };
            let (default, standing) = (names.default(), Standing::of(&names, name));
            let is_sure = matches!(&standing, Standing::Snapshot(_)) || default.is_some();
            let target = match standing {
                _ if name.is_empty() => {
                    let key = if *kind == RecordKind::Action {
                        "default_agent"
                    } else {
                        "default_model"
                    };
                    if default.is_none() && kind.is_judged() {
                        let known = BTreeSet::from_iter(names.subjects().cloned());
                        let example = known
                            .first()
                            .and_then(|subject| name_of(subject, *kind))
                            .map(|name| name.to_string());
                        let example = quoted(example.as_deref().unwrap_or("NAME"));
                        self.remarks.push(format!(
                            "# {key} = {example}  # decide: calls without a name: {count}"
                        ));
                        self.remarks.extend(self.filter_for_named(*kind));
                        subjects.extend(known);
                    }
                    subjects.extend(default);
                    continue;
                }
                Standing::Listed(subject) => {
                    subjects.extend(subject);
                    continue;
                }
                Standing::Snapshot(subject) | Standing::Similar(subject) => Some(subject),
                Standing::Mistyped(_) | Standing::Unknown => default,
            };
            let shown = target
                .as_ref()
                .and_then(|subject| name_of(subject, *kind))
                .map(|name| name.to_string());
            let entry = format!(
                "{} = {}",
                quoted(name),
                quoted(shown.as_deref().unwrap_or(UNAPPROVED))
            );
            match target {
                Some(subject) => subjects.extend([subject]),
                None => subjects.extend(
                    names
                        .subjects()
                        .filter(|_| *kind == RecordKind::Action)
                        .cloned(),
                ),
            }
            if listed.insert(name) {
                lines.push(match is_sure {
                    true => format!("{entry}  # {GUESS}; calls: {count}"),
                    false => format!("# {entry}  # decide; calls: {count}"),
                });
            }
        }
        (lines, subjects)
    }

    /// Suggests a filter for a log that has other rows between its calls, as an application's log does.
    fn filter_for_named(&self, kind: RecordKind) -> Option<String> {
        if !self.rules.filter.0.is_empty() {
            return None;
        }
        let paths = match kind {
            RecordKind::Action => &self.rules.agent,
            _ => &self.rules.model,
        };
        let path = paths.iter().find(|path| self.survey.get(path).is_some())?;
        Some(format!(
            "# where = {{ {} = \"*\" }}  # decide: or else, those rows are not calls",
            quoted(path)
        ))
    }

    /// Gives each tool, or else every call, the paths that may hold a limited value.
    fn guess_amounts(&mut self, key: &ScopeKey, tools: &mut BTreeMap<String, ContextPaths>) {
        let name = bare_name(key).parse().unwrap_or_else(|_| key.clone());
        let mut is_mentioned = self
            .rules
            .context
            .keys()
            .any(|known| bare_name(known) == name.as_str());
        let is_named = is_mentioned;
        for (tool, arguments) in &self.tools {
            let (entry, paths) = (
                tools.entry(tool.clone()).or_default(),
                guesses::amounts(arguments, name.as_str()),
            );
            if !paths.is_empty() && !is_named {
                entry.insert(name.clone(), paths.into_iter().collect());
                is_mentioned = true;
            }
        }
        if !is_mentioned {
            let paths = guesses::amounts(self.survey, name.as_str()).into_iter();
            let paths = paths.filter(|path| {
                !path.contains('*') && normal(path).ends_with(&normal(name.as_str()))
            });
            let paths = paths.collect();
            self.rules.context.insert(name, paths);
            self.notes.insert(
                "context".to_owned(),
                format!("{GUESS}; [] means that no call has that value"),
            );
        }
    }

    /// Maps a key whose values a grant lists, or returns a line for `[constants]` if the log does not have it.
    fn guess_value(&mut self, key: &ScopeKey, allowed: &BTreeSet<String>) -> Option<String> {
        let is_argument = self
            .tools
            .values()
            .any(|arguments| arguments.get(key.as_str()).is_some());
        let is_read = key.as_str() == "tool"
            || key.as_str() == "version" && !self.rules.model_version.is_empty();
        if is_argument || is_read || self.rules.context.contains_key(key) {
            return None;
        }
        let Some(path) = guesses::named(self.survey, &self.rules, &[&normal(key.as_str())]) else {
            let (key, example) = (quoted(key.as_str()), quoted(allowed.first()?));
            return Some(format!(
                "# {key} = {example}  # decide: a grant needs this, and the log does not have it"
            ));
        };
        self.rules
            .context
            .insert(key.clone(), List::from_iter([path]));
        self.notes
            .entry("context".to_owned())
            .or_insert_with(|| GUESS.to_owned());
        None
    }
}
