//! Chooses the paths of a draft.

use std::sync::Arc;

use super::MappingDraft;
use crate::records::import::mapping::rules::{CallRule, name_key};
use crate::records::import::mapping::values::{Conditions, List, quoted};
use crate::records::import::preview::{Survey, guesses, is_within, joined, normal};
use crate::records::import::row::is_id;
use crate::records::import::times::SECOND;
use crate::records::{Preset, RecordKind};

/// The most unmapped paths with names that a draft mentions.
const MAX_OTHER_NAMES: usize = 10;

/// Words in the path of the model that answered.
const ANSWERING: [&str; 7] = [
    "resp", "served", "answer", "actual", "fallback", "resolved", "upstream",
];

impl MappingDraft<'_> {
    pub(super) fn choose_paths(&mut self, preset: Preset) {
        let is_action = self.options.kind == RecordKind::Action;
        let is_platform = preset != Preset::None;
        // A trace holds calls of both kinds.
        let is_trace = preset.index() == Preset::Otel.index();

        if !is_action && !is_trace {
            self.rules.agent = List::default();
            self.rules.agent_aliases = List::default();
            self.rules.calls = Arc::default();
        }
        if !is_platform {
            self.prune();
            self.guess_fields();
            self.prefer_precise_time();
        }

        self.guess_names(is_platform);
        if is_action && !self.survey.has_spans() {
            self.guess_calls(is_platform);
        }
    }

    /// Leaves out the default preset's paths that the log does not have.
    fn prune(&mut self) {
        let survey = self.survey;
        let rules = &mut self.rules;
        for paths in [
            &mut rules.time,
            &mut rules.model,
            &mut rules.model_aliases,
            &mut rules.agent,
            &mut rules.agent_aliases,
            &mut rules.model_version,
            &mut rules.request,
            &mut rules.about,
            &mut rules.person,
        ] {
            paths.retain(|path| survey.has(path));
        }

        if self.options.flags.request.is_empty() {
            // In many logs, `request` is the prompt.
            rules.request.retain(|path| {
                let field = survey.get(path);
                field.is_some_and(|field| field.values.iter().any(|value| is_id(value)))
            });
        }

        rules.context_objects = List::default();
        if self.options.kind == RecordKind::Action {
            rules.model = List::default();
            rules.model_aliases = List::default();
            rules.agent_aliases.retain(|path| path.contains("agent"));
            let calls = rules.calls.iter();
            rules.calls = calls.filter_map(|rule| pruned(rule, survey)).collect();
        }
    }

    fn guess_fields(&mut self) {
        let survey = self.survey;
        let rules = &mut self.rules;
        let time = guesses::time(survey, rules, &self.options.times, self.now);
        let request = guesses::named(survey, rules, guesses::REQUESTS);
        let person = guesses::named(survey, rules, guesses::PERSONS);
        let mut inputs = guesses::inputs(survey);
        // Hashing an object would hide the names in it from the reader of a record.
        inputs.retain(|input| {
            let is_inside = |name: &String| is_within(&normal(name), &normal(input));
            !rules.model.iter().any(is_inside)
        });

        for (key, paths, guessed) in [
            ("time", &mut rules.time, List::from_iter(time)),
            ("request", &mut rules.request, List::from_iter(request)),
            ("person", &mut rules.person, List::from_iter(person)),
            ("input", &mut rules.input, List::from_iter(inputs)),
        ] {
            if paths.is_empty() {
                *paths = guessed;
                self.notes.insert(key, "guess");
            }
        }

        if let Some(path) = guesses::status(survey, rules) {
            rules.denied = Conditions::of(&path, List::from_iter(["401", "403"]));
            let note = "guess: these calls were refused, and are not uses";
            self.notes.insert("denied", note);
        }
    }

    /// Puts the most precise time first, unless an option names the field.
    fn prefer_precise_time(&mut self) {
        if !self.options.flags.time.is_empty() {
            return;
        }
        let times = &self.options.times;
        let precision = |path: &String| guesses::precision(self.survey.get(path)?, times, self.now);
        let Some(current) = self.rules.time.first().and_then(precision) else {
            return;
        };

        let mut paths = self.rules.time.to_vec();
        // A field with an unusual name may be the time of something else, so consider it only if the current field is
        // coarser than a second.
        if current.width > SECOND {
            paths.extend(guesses::time(self.survey, &self.rules, times, self.now));
        }
        paths.retain(|path| precision(path).is_some_and(|other| other < current));
        if let Some(best) = paths.into_iter().min_by_key(precision) {
            self.rules.time = List::of(&best).and(&self.rules.time);
            self.notes
                .insert("time", "guess: the most precise field comes first");
        }
    }

    fn guess_names(&mut self, is_platform: bool) {
        let survey = self.survey;
        let kind = self.options.kind;
        let key = name_key(kind);
        let mut others = guesses::names(survey, &self.rules, self.state, kind);
        let (paths, aliases) = match kind {
            RecordKind::Action => (&mut self.rules.agent, &mut self.rules.agent_aliases),
            _ => (&mut self.rules.model, &mut self.rules.model_aliases),
        };

        if !paths.iter().any(|path| survey.has(path)) {
            // A platform's aliases for an agent are its model or the chains above it.
            let may_promote = kind != RecordKind::Action || !is_platform;
            let alias = aliases.iter().find(|path| survey.has(path)).cloned();
            if may_promote && let Some(alias) = alias {
                aliases.retain(|path| path != alias);
                paths.push(alias);
            } else if !others.is_empty() && self.options.subject.is_none() {
                paths.push(others.remove(0));
                self.notes.insert(key, "guess");
            }
        }

        for path in others.into_iter().take(MAX_OTHER_NAMES) {
            let normal = normal(&path);
            let is_answering =
                normal.contains("model") && ANSWERING.iter().any(|word| normal.contains(word));
            if is_answering && !is_platform {
                paths.push(path);
                self.notes.insert(key, "guess");
            } else {
                let path = quoted(&path);
                self.remarks.push(format!(
                    "decide: add {path} to `{key}` if it names what was called"
                ));
            }
        }
    }

    fn guess_calls(&mut self, is_platform: bool) {
        let mut calls = self.rules.calls.to_vec();
        let mut found = guesses::calls(self.survey, &self.rules);
        found.sort_by_cached_key(guesses::is_history);
        for rule in found {
            let at = rule
                .at
                .first()
                .map_or("each row".to_owned(), |at| quoted(at));
            let may_repeat_others = guesses::is_history(&rule) || rule.at.is_empty();
            if calls.is_empty() || !may_repeat_others {
                self.remarks
                    .push(format!("guess: {at} holds tool calls; see [[calls]]"));
                calls.push(rule);
            } else {
                self.remarks.push(format!(
                    "decide: add [[calls]] for {at} if the calls there are not listed elsewhere"
                ));
            }
        }

        if calls.is_empty() {
            calls.push(CallRule::default());
        }
        for rule in &mut calls {
            if !is_platform && rule.is_for_every_row() {
                self.complete_row_rule(rule);
            }
        }
        self.rules.calls = calls.into();
    }

    fn complete_row_rule(&mut self, rule: &mut CallRule) {
        // The amounts of a row that is one call may be anywhere in it.
        rule.arguments = List::of(".");
        let rows: u64 = self.survey.presets.iter().sum();
        if let [name] = &*rule.name
            && self
                .survey
                .get(name)
                .is_some_and(|field| field.count < rows)
        {
            rule.filter = Conditions::of(name, List::of("*"));
            let name = quoted(name);
            self.remarks.push(format!(
                "guess: rows without {name} are not calls; see [[calls]]"
            ));
        }
    }
}

/// Returns a rule with only the paths that the log has, or `None` if it finds no call there.
fn pruned(rule: &CallRule, survey: &Survey) -> Option<CallRule> {
    let mut places = rule.places();
    places.retain(|at| rule.name.iter().any(|name| survey.has(&joined(at, name))));
    if places.is_empty() {
        return None;
    }
    let mut pruned = rule.clone();
    pruned.at.retain(|at| places.contains(&at));
    for paths in [&mut pruned.name, &mut pruned.arguments, &mut pruned.id] {
        paths.retain(|path| places.iter().any(|at| survey.has(&joined(at, path))));
    }
    if rule.at.is_empty() {
        pruned.skip = Conditions::default();
    }
    Some(pruned)
}
