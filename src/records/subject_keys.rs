//! The context keys that matter for a subject, and where a row has their values.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::amounts;
use super::judgement::grant_kinds;
use super::log_line::unquoted;
use super::missed_amounts::{Doubt, Limited, MissedAmount};
use super::paths::select;
use super::report::{Problem, excerpt};
use super::row::Row;
use super::subjects::{known_subject, meant_subject, similar_subject};
use super::{LogMember, LogOptions, LogReport, RecordKind, RecordMark};
use crate::rules::state::State;
use crate::values::id::Subject;
use crate::values::scope::{Context, ScopeDimension, ScopeKey};
use crate::values::time::Timestamp;

/// Objects that are searched for a key that the row does not have at its top level.
const CONTAINERS: [&str; 7] = [
    "context",
    "arguments",
    "args",
    "parameters",
    "params",
    "metadata",
    "attributes.gen_ai.tool.call.arguments",
];

/// Replaces a value that a context cannot hold. Leaving it out would satisfy every limit.
pub(super) const INVALID: &str = "(invalid)";

/// The values that a row adds to the log's context, or replaces in it.
pub(super) type RowValues = Vec<(ScopeKey, String)>;

/// A subject and the context keys that matter for it.
pub(super) struct SubjectKeys {
    pub(super) subject: Option<Subject>,
    /// The name in the log, not the log's own subject, stands for it.
    pub(super) is_known: bool,
    /// Another subject that the name in the log may mean.
    pub(super) similar: Option<Subject>,
    /// The subject that an unknown name means without its date or tag, if it is a row's second name.
    pub(super) meant: Option<Subject>,
    /// The keys in the scopes of its grants, each with the time of its first grant.
    granted: BTreeMap<ScopeKey, Timestamp>,
    /// Each of its grants names tools, so a call without one is a violation.
    pub(super) needs_tool: bool,
    sources: BTreeMap<ScopeKey, Source>,
}

/// Where a row may have the value of a key.
#[derive(Default)]
struct Source {
    role: Option<LogMember>,
    paths: Vec<String>,
    /// Its paths among a tool call's arguments.
    arguments: Vec<String>,
    /// The paths that the caller named. For a limit they add to the others, or one amount would hide another.
    named: Vec<String>,
    is_limit: bool,
    /// The lowest limit among the subject's grants.
    lowest_limit: Option<u64>,
}

impl Source {
    fn read(&self, row: &mut Row<'_>, report: &mut LogReport) -> Option<String> {
        let named: Vec<_> = (self.named.iter().rev())
            .flat_map(|path| row.require(path, Problem::MissingField, report))
            .collect();
        let value = if !self.named.is_empty() && !self.is_limit {
            self.decisive(named.into_iter())?
        } else if let Some(value) = self.role.and_then(|role| row.get(role)) {
            Cow::Borrowed(value)
        } else {
            let arguments = row.arguments.iter().flat_map(|arguments| {
                (self.arguments.iter()).map(move |path| format!("{arguments}.{path}"))
            });
            let arguments: Vec<_> = arguments.collect();
            let usual =
                (arguments.iter().chain(&self.paths)).flat_map(|path| select(&row.fields, path));
            let values = usual.chain(named);
            let value = self.decisive(values);
            // The context is readable, so it must not give away whom the pseudonym stands for.
            value.filter(|value| self.is_limit || row.get(LogMember::Person) != Some(value))?
        };
        if self.is_limit {
            let amount = amounts::read(&value)
                .map(Cow::into_owned)
                .ok_or_else(|| excerpt(&unquoted(&value)));
            return Some(amount.unwrap_or_else(|logged| {
                row.marks = row.marks.with(RecordMark::DoubtfulAmount, true);
                report.note(Problem::Amount, "", || {
                    format!("the amount {logged} cannot be read with certainty; export a plain number in the grant's unit, without a currency, a thousands separator or other text")
                });
                INVALID.to_owned()
            }));
        }
        Some(unquoted(&value).into_owned()).filter(|value| !value.is_empty())
    }

    /// Reports a limited value in an unknown place. Live output is recorded anyway, so a likely value then counts.
    fn read_elsewhere(
        &self,
        options: &LogOptions,
        key: &ScopeKey,
        found: Option<&str>,
        row: &mut Row<'_>,
        report: &mut LogReport,
    ) -> Option<String> {
        let limited = Limited {
            key: key.as_str(),
            lowest_limit: self
                .lowest_limit
                .map_or(f64::INFINITY, |limit| limit as f64),
            is_named: !self.named.is_empty(),
            dropped: &options.dropped,
        };
        let MissedAmount {
            path,
            doubt,
            is_likely,
        } = limited.missed_in(row, found)?;
        let (problem, mark) = if is_likely {
            (Problem::Amount, RecordMark::DoubtfulAmount)
        } else {
            (Problem::MissingField, RecordMark::MissingField)
        };
        row.marks = row.marks.with(mark, true);
        report.note(problem, key.as_str(), || {
            // Traces of all libraries have their arguments copied to this name.
            let field = match &*path {
                "" => "this row".to_owned(),
                "althing.input" => "the tool's input".to_owned(),
                _ => format!("the field {}", excerpt(&path)),
            };
            let path = excerpt(&path);
            let problem = match doubt {
                Doubt::CutOff => "is cut off, broken or redacted; log the arguments whole, and hide them with --input".to_owned(),
                Doubt::InText => "has it in text, or in a list of names and values; log the call and its arguments as JSON objects".to_owned(),
                Doubt::Similar if is_likely => format!("is not compared with it; pass --context-field {key}={path} if the limit applies to it, and otherwise --drop {path}"),
                Doubt::Named | Doubt::Similar => format!("is not compared with it; pass --context-field {key}={path}"),
            };
            format!("a grant limits {key}, but {field} {problem}")
        });
        is_likely.then(|| {
            let value = self.decisive(select(&row.fields, &path).into_iter());
            value
                .as_deref()
                .and_then(amounts::read)
                .map_or_else(|| INVALID.to_owned(), Cow::into_owned)
        })
    }

    /// The first value, or for a limit the largest, because a limit applies to each of them.
    fn decisive<'a>(&self, values: impl Iterator<Item = Cow<'a, str>>) -> Option<Cow<'a, str>> {
        let mut values = values.filter(|value| value != "null");
        if !self.is_limit {
            return values.next();
        }
        let size = |value: &str| {
            let size = amounts::read(value).and_then(|size| size.parse::<f64>().ok());
            size.filter(|size| *size >= 0.0).unwrap_or(f64::INFINITY)
        };
        values
            .filter(|value| value != "\"\"")
            .max_by(|one, other| size(one).total_cmp(&size(other)))
    }

    fn agrees(&self, key: &ScopeKey, given: &str, logged: &str) -> bool {
        match (given.parse::<f64>(), logged.parse::<f64>()) {
            (Ok(given), Ok(logged)) if key.is_limit() => logged <= given,
            (Ok(given), Ok(logged)) if self.is_limit => logged == given,
            _ => given == logged,
        }
    }
}

fn bare_name(key: &ScopeKey) -> &str {
    key.as_str().strip_prefix("max_").unwrap_or(key.as_str())
}

impl SubjectKeys {
    pub(super) fn new(options: &LogOptions, state: &State, kind: RecordKind, name: &str) -> Self {
        let (form, grants, kinds) = (&options.form, &state.grants, grant_kinds(kind));
        // The log's subject stands only for names that mean nothing to the group.
        let is_asked = kind.is_judged() || form.subject.is_none();
        let known = known_subject(form, state, kind, name).filter(|_| is_asked);
        let given = form.subject.as_ref().filter(|_| known.is_none());
        let similar = given
            .filter(|_| is_asked)
            .and_then(|given| similar_subject(state, kind, name, Some(given)))
            .cloned();
        let is_known = known.is_some();
        let meant = (kind.is_judged() && !is_known)
            .then(|| meant_subject(form, state, kind, name))
            .flatten();
        let subject = given.cloned().or(known).or_else(|| name.parse().ok());
        let ids = kinds
            .iter()
            .filter_map(|kind| Some(grants.of(*kind, subject.as_ref()?)))
            .flatten();
        let grants = Vec::from_iter(ids.filter_map(|id| grants.get(*id)));
        let needs_tool = !grants.is_empty()
            && (grants.iter()).all(|grant| {
                grant
                    .terms
                    .scope
                    .dimensions()
                    .any(|(key, _)| key.as_str() == "tool")
            });
        // Each key with the time of its first grant and its lowest limit, if it has one.
        let mut granted: BTreeMap<&ScopeKey, (Timestamp, Option<u64>)> = BTreeMap::new();
        for grant in grants {
            for (key, dimension) in grant.terms.scope.dimensions() {
                let (since, lowest) = granted.entry(key).or_insert((grant.granted_at, None));
                *since = grant.granted_at.min(*since);
                if let ScopeDimension::Limit(limit) = *dimension {
                    *lowest = Some(lowest.unwrap_or(limit).min(limit));
                }
            }
        }
        let mut sources: BTreeMap<ScopeKey, Source> = BTreeMap::new();
        for (&key, &(_, lowest_limit)) in granted.iter().filter(|_| kind.is_judged()) {
            let name = bare_name(key);
            // A value under `max_amount` hides one under `amount`, so it is the one to replace.
            let target = name
                .parse()
                .ok()
                .filter(|_| form.context.get(key).is_none());
            let source = sources
                .entry(target.unwrap_or_else(|| key.clone()))
                .or_default();
            let is_given = form.context.about(key).is_some();
            // A bare `version` is often that of the log's schema.
            if !(is_given && name == "version") {
                source.paths.push(name.to_owned());
            }
            if key.is_limit() || !is_given {
                source.arguments = vec![
                    name.to_owned(),
                    format!("kwargs.{name}"),
                    format!("inputs.{name}"),
                ];
                source
                    .paths
                    .extend(CONTAINERS.map(|container| format!("{container}.{name}")));
            }
            if key.is_limit() {
                (source.is_limit, source.lowest_limit) = (true, lowest_limit);
                source
                    .paths
                    .extend([format!("input.{name}"), key.to_string()]);
            }
        }
        for (name, role) in [("version", LogMember::Version), ("tool", LogMember::Tool)] {
            if let Ok(key) = name.parse() {
                sources.entry(key).or_default().role = Some(role);
            }
        }
        for (key, path) in &options.context_fields {
            // `amount` and `max_amount` name the same limited value.
            let limited = sources
                .iter()
                .find(|(known, source)| source.is_limit && bare_name(known) == bare_name(key));
            let key = limited.map_or(key, |(known, _)| known).clone();
            sources.entry(key).or_default().named.push(path.clone());
        }
        Self {
            granted: (granted.into_iter())
                .map(|(key, (since, _))| (key.clone(), since))
                .collect(),
            needs_tool,
            subject,
            is_known,
            similar,
            meant,
            sources,
        }
    }

    /// Reads the values that matter for this subject, and marks the row if one is doubtful.
    pub(super) fn values(
        &self,
        options: &LogOptions,
        row: &mut Row<'_>,
        report: &mut LogReport,
    ) -> RowValues {
        let (form, mut values) = (&options.form, Vec::new());
        for (key, source) in &self.sources {
            let may_be_elsewhere = source.is_limit && form.context.get(key).is_none();
            let value = source.read(row, report);
            let elsewhere = may_be_elsewhere
                .then(|| source.read_elsewhere(options, key, value.as_deref(), row, report));
            let Some(value) = elsewhere.flatten().or(value) else {
                if may_be_elsewhere && row.kind == RecordKind::Action && options.is_imported {
                    report.note(Problem::NoAmount, key.as_str(), || {
                        format!("an agent's grant limits {key}, but none was found in that agent's calls so far, and a call without one satisfies the limit; if it is logged, name its field with --context-field {key}=FIELD")
                    });
                }
                continue;
            };
            report.has_amount |= source.is_limit;
            match form.context.get(key) {
                Some(given) if source.agrees(key, given, &value) => continue,
                Some(given) => {
                    row.conflict(key.as_str(), report, || {
                        format!("the logged {key} {} conflicts with --context {key}={given}; omit that option to judge each row by its own value", excerpt(&value))
                    });
                }
                None => {}
            }
            values.push((key.clone(), value));
        }
        values
    }

    pub(super) fn check_subject(
        &self,
        options: &LogOptions,
        row: &mut Row<'_>,
        report: &mut LogReport,
    ) {
        let (form, name) = (&options.form, row.get(LogMember::Model));
        let logged = || excerpt(&unquoted(name.unwrap_or_default()));
        match (&form.subject, &self.subject, &self.similar) {
            (_, _, Some(similar)) => {
                report.note(Problem::Conflict, "subject", || {
                    format!("the logged name {} may mean {similar} rather than the --subject; map the names with --subjects instead", logged())
                });
                row.marks = row.marks.with(RecordMark::Conflict, true);
            }
            (Some(given), Some(own), _) if given != own => {
                report.note(Problem::OtherSubject, own.as_str(), || {
                    let name = name.map_or_else(|| "another subject".to_owned(), |_| logged());
                    format!("rows that name {name} are judged as {own}, not as {given}")
                })
            }
            (None, None, _)
                if name.is_none() && form.subjects.is_empty() && row.kind.is_judged() =>
            {
                report.note(Problem::NoSubject, "", || {
                    "this call names no model or agent; pass --subject, or name its field with --model".into()
                });
            }
            _ => {}
        }
    }

    /// Returns whether a record written at `at` must have the row's value for a key, because a grant named the key by then.
    pub(super) fn was_read(&self, key: &ScopeKey, at: Timestamp) -> bool {
        (self.granted.iter()).any(|(granted, since)| granted.covers(key) && *since <= at)
    }

    /// Merges a row's values into the log's context. Returns the part that stays readable and
    /// the part to encrypt, which cannot affect a verdict.
    pub(super) fn merge(
        &self,
        given: &Context,
        values: &RowValues,
        is_encrypted: bool,
    ) -> (Context, Context) {
        let logged = values.iter().map(|(key, value)| (key, value.as_str()));
        let given = given.keys().filter_map(|key| Some((key, given.get(key)?)));
        let (mut readable, mut hidden) = (Context::default(), Context::default());
        for (key, value) in logged.chain(given) {
            // An artifact counts even where no grant names one.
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
