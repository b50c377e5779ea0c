//! The context keys that matter for a subject, and a call's values for them.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;

use super::call_amounts;
use super::intervals::interval_of;
use super::log_line::unquoted;
use super::mapping::rules::ContextPaths;
use super::mapping::values::List;
use super::missing_amounts;
use super::paths::{select, select_in};
use super::report::{Problem, excerpt};
use super::row::{Row, UncertainPart};
use crate::records::usage::judgement::grant_kinds;
use crate::records::{LogMember, LogOptions, LogReport, RecordMark};
use crate::rules::grants::{CheckReason, Grant};
use crate::rules::state::State;
use crate::values::id::Subject;
use crate::values::scope::{Context, ScopeKey};
use crate::values::time::Timestamp;

/// Replaces a value that can't be read or that a context can't hold. Leaving it out would satisfy every limit.
pub(crate) const INVALID: &str = "(invalid)";

/// The values that a row adds to the log's context, or replaces in it.
pub(crate) type RowValues = Vec<(ScopeKey, String)>;

/// A subject and the context keys that matter for it.
pub(crate) struct SubjectKeys {
    pub(crate) subject: Option<Subject>,
    pub(crate) grants: Vec<Grant>,
    /// The keys in the scopes of its grants, each with the time of its first grant.
    granted: BTreeMap<ScopeKey, Timestamp>,
    sources: BTreeMap<ScopeKey, Source>,
    /// The times at which one of its grants begins, pauses or ends.
    changes: Vec<Timestamp>,
    /// A cached period in which the verdict about the subject does not change, which lets most calls skip the interval
    /// check.
    pub(crate) quiet_period: RefCell<Range<Timestamp>>,
}

/// Where a call may have the value of a key.
#[derive(Default)]
struct Source {
    role: Option<LogMember>,
    /// The paths that the mapping gives for the key.
    paths: List,
    /// The key's names among a call's arguments and in the objects with context.
    names: Vec<String>,
    is_limit: bool,
    /// A grant allows only certain values, so a call needs one.
    is_required: bool,
}

/// Returns what a key is about: `amount` for both `amount` and `max_amount`.
pub(crate) fn bare_name(key: &ScopeKey) -> &str {
    key.as_str().strip_prefix("max_").unwrap_or(key.as_str())
}

fn is_live(grant: &Grant, at: Timestamp) -> bool {
    grant.granted_at <= at && grant.state(at) == CheckReason::Granted
}

pub(in crate::records) fn paths_for<'a>(
    table: &'a ContextPaths,
    key: &ScopeKey,
) -> Option<&'a List> {
    let found = table
        .iter()
        .find(|(other, _)| bare_name(other) == bare_name(key));
    found.map(|(_, paths)| paths)
}

impl Source {
    /// Returns the JSON of every value at the key's paths. With a mapping file, only its `[tools]` says which arguments
    /// hold an amount.
    fn find(&self, row: &mut Row<'_>, has_mapping: bool, report: &mut LogReport) -> Vec<String> {
        let mut values = Vec::new();
        for path in self.paths.iter() {
            let found = if has_mapping {
                select(row.fields, path)
            } else {
                row.require(path, Problem::MissingField, report)
            };
            values.extend(found.into_iter().map(Cow::into_owned));
        }

        // For a limit the named paths add to the usual ones, or one amount would hide another.
        if self.paths.is_empty() || self.is_limit {
            match self.role.and_then(|role| row.get(role)) {
                Some(value) => values.push(value.to_owned()),
                None => self.find_by_name(row, has_mapping, &mut values),
            }
            // The context is stored unencrypted, so it must not reveal the person's name.
            values.retain(|value| self.is_limit || row.get(LogMember::Person) != Some(value));
        }
        values.retain(|value| value != "null" && value != "\"\"");
        values
    }

    fn find_by_name(&self, row: &Row<'_>, has_mapping: bool, values: &mut Vec<String>) {
        for name in &self.names {
            if !(has_mapping && self.is_limit) {
                for json in &row.call.arguments {
                    values.extend(select_in(json, name));
                }
            }
            if row.rules().context_objects.iter().any(|path| path == ".") {
                values.extend(select(row.fields, name).into_iter().map(Cow::into_owned));
            }
            for object in &row.shape().context_objects {
                for json in object.values(row.fields) {
                    values.extend(select_in(&json, name));
                }
            }
        }
    }

    fn read(
        &self,
        key: &ScopeKey,
        options: &LogOptions,
        row: &mut Row<'_>,
        report: &mut LogReport,
    ) -> Option<String> {
        let values = self.find(row, options.mapping.is_some(), report);
        if self.is_limit {
            return call_amounts::largest(key, values, options, row, report);
        }
        let value = unquoted(values.first()?).into_owned();

        if options.mapping.is_some() && values.iter().any(|json| json.starts_with(['[', '{'])) {
            let why = format!("the {key} is a list or an object");
            let advice = "give the path of one value under `context`";
            row.doubt(UncertainPart::Scope, Problem::Shape, &why, advice, report);
        }
        if values.iter().any(|other| unquoted(other) != value) {
            let why = format!("the call has several values for {key}");
            let advice = format!(
                "name the one that counts, with --context-field {key}=FIELD or under `context` in a mapping"
            );
            row.marks = row.marks.with(RecordMark::Conflict, true);
            row.doubt(
                UncertainPart::Grant,
                Problem::Conflict,
                &why,
                &advice,
                report,
            );
        }
        Some(value)
    }

    /// Returns whether a call may have a limited value although none was read.
    fn may_be_overlooked(&self, key: &ScopeKey, options: &LogOptions, row: &Row<'_>) -> bool {
        if !self.is_limit || options.mapping.is_some() || options.context.get(key).is_some() {
            return false;
        }
        // The user has said where the value is, if the call has one.
        if !self.paths.is_empty() {
            return false;
        }
        let mut empty_fields = Vec::new();
        self.find_by_name(row, false, &mut empty_fields);
        !missing_amounts::has_none(row, bare_name(key), !empty_fields.is_empty())
    }

    /// Returns whether a mapping file expects a limited value at its paths, in at least one call.
    fn is_expected(&self, key: &ScopeKey, options: &LogOptions, row: &Row<'_>) -> bool {
        let is_mapped = self.is_limit && options.mapping.is_some() && !self.paths.is_empty();
        if !is_mapped || options.context.get(key).is_some() {
            return false;
        }
        let mut optional = row.rules().optional.iter();
        !optional
            .any(|name| name == bare_name(key) || name.strip_prefix("max_") == Some(bare_name(key)))
    }

    fn agrees(&self, key: &ScopeKey, given: &str, logged: &str) -> bool {
        match (given.parse::<f64>(), logged.parse::<f64>()) {
            (Ok(given), Ok(logged)) if key.is_limit() => logged <= given,
            (Ok(given), Ok(logged)) if self.is_limit => logged == given,
            _ => given == logged,
        }
    }
}

/// Returns where a call may have each key that a grant or the mapping names. `given` is the context of the whole log.
fn sources_of(
    granted: &BTreeMap<ScopeKey, Timestamp>,
    given: &Context,
    row: &Row<'_>,
) -> BTreeMap<ScopeKey, Source> {
    let mut sources: BTreeMap<ScopeKey, Source> = BTreeMap::new();
    for key in granted.keys().filter(|_| row.kind.is_judged()) {
        let name = bare_name(key);
        // A value under `max_amount` hides one under `amount`, so it is the one to replace.
        let target = name.parse().ok().filter(|_| given.get(key).is_none());
        let source = sources
            .entry(target.unwrap_or_else(|| key.clone()))
            .or_default();
        let is_given = given.about(key).is_some();
        // A bare `version` is often that of the log's schema.
        if !(is_given && name == "version") {
            source.names.push(name.to_owned());
        }
        source.names.extend(key.is_limit().then(|| key.to_string()));
        source.is_limit |= key.is_limit();
        source.is_required |= !key.is_limit() && !is_given;
    }

    for (name, role) in [("version", LogMember::Version), ("tool", LogMember::Tool)] {
        if let Ok(key) = name.parse() {
            sources.entry(key).or_default().role = Some(role);
        }
    }
    for (key, paths) in &row.rules().context {
        let limited = (sources.iter())
            .find(|(known, source)| source.is_limit && bare_name(known) == bare_name(key));
        let key = limited.map_or(key, |(known, _)| known).clone();
        let source = sources.entry(key).or_default();
        source.paths = source.paths.and(paths);
    }
    sources
}

impl SubjectKeys {
    pub(crate) fn new(
        options: &LogOptions,
        row: &Row<'_>,
        state: &State,
        subject: Option<Subject>,
    ) -> Self {
        let kinds = grant_kinds(row.kind).iter();
        let ids = kinds.filter_map(|kind| Some(state.grants.of(*kind, subject.as_ref()?)));
        let grants = Vec::from_iter(
            ids.flatten()
                .filter_map(|id| state.grants.get(*id))
                .cloned(),
        );

        let mut granted = BTreeMap::new();
        for grant in &grants {
            for (key, _) in grant.terms.scope.dimensions() {
                let since = granted.entry(key.clone()).or_insert(grant.granted_at);
                *since = grant.granted_at.min(*since);
            }
        }

        let sources = sources_of(&granted, &options.context, row);

        let mut changes = Vec::new();
        if let Some(subject) = &subject {
            for kind in grant_kinds(row.kind) {
                changes.extend(state.grants.changes(*kind, subject));
            }
        }

        Self {
            changes,
            quiet_period: RefCell::new(Timestamp::EARLIEST..Timestamp::EARLIEST),
            subject,
            grants,
            granted,
            sources,
        }
    }

    /// Reads the values that matter for this subject, and notes any doubt about them.
    pub(crate) fn values(
        &self,
        options: &LogOptions,
        row: &mut Row<'_>,
        now: Timestamp,
        report: &mut LogReport,
    ) -> RowValues {
        let (mut values, mut is_incomplete) = (Vec::new(), false);
        let mut unknown_amounts = Vec::new();
        let mut absent_amounts = Vec::new();
        for (key, source) in &self.sources {
            let is_absent = source.names.is_empty()
                && source.paths.is_empty()
                && source.role.is_none_or(|role| row.get(role).is_none());
            let Some(value) = (!is_absent)
                .then(|| source.read(key, options, row, report))
                .flatten()
            else {
                is_incomplete |= source.is_required;
                if source.may_be_overlooked(key, options, row) {
                    unknown_amounts.push(bare_name(key));
                }
                if source.is_expected(key, options, row) {
                    absent_amounts.push((bare_name(key), &source.paths));
                }
                continue;
            };
            is_incomplete |= value == INVALID;
            if source.is_limit && options.mapping.is_some() {
                missing_amounts::note_found(bare_name(key), report);
            }

            match options.context.get(key) {
                Some(given) if source.agrees(key, given, &value) => continue,
                Some(given) => {
                    let why = format!(
                        "the logged {key} conflicts with {key}={given}, which was given for all calls"
                    );
                    let advice = format!(
                        "it is {}; omit that --context or constant to judge each row by its own value",
                        excerpt(&value)
                    );
                    row.marks = row.marks.with(RecordMark::Conflict, true);
                    row.doubt(
                        UncertainPart::Grant,
                        Problem::Conflict,
                        &why,
                        &advice,
                        report,
                    );
                }
                None => {}
            }
            values.push((key.clone(), value));
        }

        if is_incomplete {
            self.check_scope(options, row, &values, now, report);
        }
        if let Some(name) = self.needed_in_call(&unknown_amounts, options, row, &values, now) {
            missing_amounts::doubt(row, name, report);
        }
        for (name, paths) in absent_amounts {
            let needed = self.needed_in_call(&[name], options, row, &values, now);
            if needed.is_some() {
                missing_amounts::note_absent(row, name, paths, report);
            }
        }
        values
    }

    /// As [`needed_amount`](Self::needed_amount), at any moment at which a call may have happened.
    fn needed_in_call(
        &self,
        unknown: &[&str],
        options: &LogOptions,
        row: &Row<'_>,
        values: &RowValues,
        now: Timestamp,
    ) -> Option<&str> {
        if unknown.is_empty() {
            return None;
        }
        let (context, _) = self.merge(&options.context, values, false);
        let interval = interval_of(row, now);
        let changes = self.changes.iter().filter(|at| interval.contains(at));
        let mut moments = changes.chain([interval.start()]);
        moments.find_map(|at| self.needed_amount(unknown, &context, *at))
    }

    /// Returns the name of an unknown amount that the verdict depends on. Returns `None` if no grant allows the call,
    /// or if one allows it without limiting any of the `unknown` amounts.
    fn needed_amount(&self, unknown: &[&str], context: &Context, at: Timestamp) -> Option<&str> {
        let mut needed = None;
        for grant in self.grants.iter().filter(|grant| is_live(grant, at)) {
            let scope = &grant.terms.scope;
            if scope.keys_outside(context).next().is_none() {
                let mut names = scope.dimensions().map(|(key, _)| bare_name(key));
                needed = Some(names.find(|name| unknown.contains(name))?);
            }
        }
        needed
    }

    /// Returns the fewest keys whose missing or unreadable values are all that keeps a context outside a grant's scope.
    pub(crate) fn open_keys<'a>(
        &'a self,
        context: &'a Context,
        at: Timestamp,
    ) -> Option<Vec<&'a ScopeKey>> {
        let is_open = |key: &&ScopeKey| {
            context
                .about(key)
                .is_none_or(|value| key.is_limit() && value == INVALID)
        };
        self.keys_outside(context, at)
            .filter(|keys| keys.iter().all(is_open))
            .min_by_key(Vec::len)
    }

    /// Notes a doubt if nothing but a missing or unreadable value keeps a call outside a grant.
    fn check_scope(
        &self,
        options: &LogOptions,
        row: &mut Row<'_>,
        values: &RowValues,
        now: Timestamp,
        report: &mut LogReport,
    ) {
        let (context, _) = self.merge(&options.context, values, false);
        let Some(open) = self.open_keys(&context, row.time.unwrap_or(now)) else {
            return;
        };

        let is_from_a_log = options.is_imported || options.mapping.is_some() || row.is_span();
        match open.iter().find(|key| !key.is_limit()) {
            // A program that reports its own call states the whole context, as in a check.
            Some(_) if !is_from_a_log => {}
            Some(key) => {
                let why = format!(
                    "without a value for {key}, which the grant names, the call would be out-of-scope"
                );
                let advice = match key.as_str() {
                    "artifact" => {
                        "pass --artifact, or set it under [constants] in a mapping".to_owned()
                    }
                    "tool" => {
                        "name its field with --tool, or under [[calls]] in a mapping".to_owned()
                    }
                    _ => format!(
                        "pass --context {key}=VALUE, or set it under [constants] or `context` in a mapping"
                    ),
                };
                let problem = if options.mapping.is_some() {
                    Problem::Unjudged
                } else {
                    Problem::MissingField
                };
                row.doubt(UncertainPart::Scope, problem, &why, &advice, report);
            }
            // The amount has been reported already.
            None if !open.is_empty() => row
                .doubt
                .iter_mut()
                .for_each(|(doubt, _)| *doubt = UncertainPart::Scope.max(*doubt)),
            None => {}
        }
    }

    /// Returns, for each grant in force at a time, the keys for which a context is outside its scope.
    pub(crate) fn keys_outside<'a>(
        &'a self,
        context: &'a Context,
        at: Timestamp,
    ) -> impl Iterator<Item = Vec<&'a ScopeKey>> {
        let live = self.grants.iter().filter(move |grant| is_live(grant, at));
        live.map(|grant| grant.terms.scope.keys_outside(context).collect())
    }

    pub(crate) fn has_grant_at(&self, at: Timestamp) -> bool {
        self.grants.iter().any(|grant| is_live(grant, at))
    }

    /// Returns whether a record written at `at` must have the row's value for a key, because a grant named the key by
    /// then.
    pub(crate) fn was_read(&self, key: &ScopeKey, at: Timestamp) -> bool {
        (self.granted.iter()).any(|(granted, since)| granted.covers(key) && *since <= at)
    }

    /// Merges a row's values into the log's context. Returns the part that stays readable and
    /// the part to encrypt, which cannot affect a verdict.
    pub(crate) fn merge(
        &self,
        given: &Context,
        values: &RowValues,
        is_encrypted: bool,
    ) -> (Context, Context) {
        let logged = values.iter().map(|(key, value)| (key, value.as_str()));
        let given = given.keys().filter_map(|key| Some((key, given.get(key)?)));
        let (mut readable, mut hidden) = (Context::default(), Context::default());
        for (key, value) in logged.chain(given) {
            // Keys that the verdict depends on stay unencrypted. So does the artifact, even if no grant names one.
            let counts = key.as_str() == "artifact"
                || self.granted.keys().any(|granted| granted.covers(key));

            let context = if is_encrypted && !counts {
                &mut hidden
            } else {
                &mut readable
            };
            // Both calls fail for a key that the row has already set.
            if context.set(key.as_str(), value).is_err() && counts {
                let _ = context.set(key.as_str(), INVALID);
            }
        }
        (readable, hidden)
    }
}
