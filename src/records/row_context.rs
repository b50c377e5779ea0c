//! Takes the subject and the context of an authorization question from a row (REC-3).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use indexmap::IndexMap;

use super::judgement::grant_kinds;
use super::log_line::unquoted;
use super::paths::select;
use super::report::{Problem, excerpt};
use super::row::Row;
use super::{LogMember, LogOptions, LogReport, RecordMark};
use crate::names::logged_model;
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::id::Subject;
use crate::values::scope::{Context, ScopeKey};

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
const INVALID: &str = "(invalid)";

/// The values that a row adds to the log's context, or replaces in it.
pub(super) type RowValues = Vec<(ScopeKey, String)>;

/// A subject and the context keys that matter for it.
pub(super) struct SubjectKeys {
    pub(super) subject: Option<Subject>,
    /// The keys in the scopes of its grants.
    granted: BTreeSet<ScopeKey>,
    sources: BTreeMap<ScopeKey, Source>,
}

/// Where a row may have the value of a key.
#[derive(Default)]
struct Source {
    role: Option<LogMember>,
    paths: Vec<String>,
    is_named: bool,
    is_limit: bool,
}

pub(super) struct ContextReader<'a> {
    options: &'a LogOptions,
    state: &'a State,
    /// By the model's name in the log; a single entry if the whole log has one subject.
    subjects: IndexMap<String, SubjectKeys>,
}

impl<'a> ContextReader<'a> {
    pub(super) fn new(options: &'a LogOptions, state: &'a State) -> Self {
        Self {
            options,
            state,
            subjects: IndexMap::new(),
        }
    }

    /// Reads a row's context and marks the row if it contradicts that of the whole log.
    pub(super) fn read(
        &mut self,
        row: &mut Row<'_>,
        report: &mut LogReport,
    ) -> (&SubjectKeys, RowValues) {
        let form = &self.options.form;
        let model = row
            .get(LogMember::Model)
            .filter(|_| form.subject.is_none())
            .unwrap_or_default();
        let index = self.subjects.get_index_of(model).unwrap_or_else(|| {
            let keys = SubjectKeys::new(self.options, self.state, &unquoted(model));
            self.subjects.insert_full(model.to_owned(), keys).0
        });
        let (keys, mut values) = (&self.subjects[index], Vec::new());
        for (key, source) in &keys.sources {
            let Some(value) = source.read(row, report) else {
                if source.is_limit && !source.is_named && form.context.get(key).is_none() {
                    row.note_overlooked_limit(key.as_str(), report);
                }
                continue;
            };
            match form.context.get(key) {
                Some(given) if source.agrees(key, given, &value) => continue,
                Some(given) => {
                    row.marks = row.marks.with(RecordMark::Conflict, true);
                    report.note(Problem::Conflict, key.as_str(), || {
                        format!("the logged {key} {} conflicts with --context {key}={given}; omit that option to judge each row by its own value", excerpt(&value))
                    });
                }
                None => {}
            }
            values.push((key.clone(), value));
        }
        (keys, values)
    }
}

impl Source {
    fn read(&self, row: &mut Row<'_>, report: &mut LogReport) -> Option<String> {
        let value = if self.is_named {
            let values = row.require(self.paths.first()?, Problem::MissingField, report);
            self.decisive(values.into_iter())?
        } else if let Some(value) = self.role.and_then(|role| row.get(role)) {
            Cow::Borrowed(value)
        } else {
            let values = self.paths.iter().flat_map(|path| select(&row.fields, path));
            let value = self.decisive(values);
            // The context is readable, so it must not give away whom the pseudonym stands for.
            value.filter(|value| self.is_limit || row.get(LogMember::Person) != Some(value))?
        };
        if self.is_limit && value.starts_with('"') && may_be_thousands(&unquoted(&value)) {
            report.note(Problem::Malformed, "thousands", || {
                format!("the number {value} may have a thousands separator, so it fails every limit; export it without one, and not with exactly three decimals")
            });
            return Some(INVALID.to_owned());
        }
        Some(unquoted(&value).into_owned()).filter(|value| !value.is_empty())
    }

    /// The first value, or for a limit the largest, because a limit applies to each of them.
    fn decisive<'a>(&self, values: impl Iterator<Item = Cow<'a, str>>) -> Option<Cow<'a, str>> {
        let mut values = values.filter(|value| value != "null");
        if !self.is_limit {
            return values.next();
        }
        let size = |value: &str| {
            let size = unquoted(value).parse::<f64>().ok();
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

/// Returns whether a text is like `5.000` or `5,000`, which locales read differently.
fn may_be_thousands(text: &str) -> bool {
    text.split_once(['.', ',']).is_some_and(|(whole, rest)| {
        matches!(whole.as_bytes(), [b'1'..=b'9', ..])
            && whole.len() <= 3
            && rest.len() == 3
            && whole
                .bytes()
                .chain(rest.bytes())
                .all(|byte| byte.is_ascii_digit())
    })
}

impl SubjectKeys {
    fn new(options: &LogOptions, state: &State, model: &str) -> Self {
        let (form, grants) = (&options.form, &state.grants);
        let kinds = grant_kinds(form.kind);
        // A log may name subjects as the group does.
        let named = form.subject.as_ref().or_else(|| form.subjects.get(model));
        let subject = named
            .cloned()
            .or_else(|| model.parse().ok())
            .or_else(|| logged_model(state, model).filter(|_| kinds.contains(&GrantKind::Model)));
        let ids = kinds
            .iter()
            .filter_map(|kind| Some(grants.of(*kind, subject.as_ref()?)))
            .flatten();
        let dimensions = ids
            .filter_map(|id| grants.get(*id))
            .flat_map(|grant| grant.terms.scope.dimensions());
        let granted: BTreeSet<&ScopeKey> = dimensions.map(|(key, _)| key).collect();
        let mut sources: BTreeMap<ScopeKey, Source> = BTreeMap::new();
        for &key in granted.iter().filter(|_| form.kind.is_judged()) {
            let name = key.as_str().strip_prefix("max_").unwrap_or(key.as_str());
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
                source
                    .paths
                    .extend(CONTAINERS.map(|container| format!("{container}.{name}")));
            }
            if key.is_limit() {
                source.is_limit = true;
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
            let source = sources.entry(key.clone()).or_default();
            (source.paths, source.is_named) = (vec![path.clone()], true);
        }
        Self {
            granted: granted.into_iter().cloned().collect(),
            subject,
            sources,
        }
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
                || self.granted.iter().any(|granted| granted.covers(key));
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
