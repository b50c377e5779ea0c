//! Takes the subject and the context of an authorization question from a call (REC-3).

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::rc::Rc;

use indexmap::IndexMap;

use super::intervals::Intervals;
use super::log_line::unquoted;
use super::mapping::values::UNAPPROVED;
use super::report::{Problem, excerpt};
use super::row::{Row, UncertainPart};
use super::subject_keys::{RowValues, SubjectKeys};
use super::subjects::{KnownNames, NameStanding};
use super::times::Precision;
use super::unmapped_names::{self, UnmappedName};
use crate::authorization::Authorizer;
use crate::records::privacy::context::person_with_key;
use crate::records::usage::judgement::question;
use crate::records::{
    EventKind, LogMember, LogOptions, LogReport, RecordEvent, RecordKind, RecordMark,
};
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::values::time::Timestamp;

/// A name in the log, resolved once for all calls that have it.
struct Name {
    text: String,
    standing: NameStanding,
    /// The context keys of the subject that the name resolves to.
    keys: Rc<SubjectKeys>,
}

/// The resolved names of one kind of call.
struct Known {
    /// By the name's raw JSON.
    names: IndexMap<String, Rc<Name>>,
    default: Rc<SubjectKeys>,
    nobody: Rc<SubjectKeys>,
}

/// The subject that a call is judged under, and the values that matter for it.
#[derive(Clone)]
pub(crate) struct CallQuestion {
    pub(crate) keys: Rc<SubjectKeys>,
    pub(crate) values: RowValues,
}

/// The outcomes of a call's names, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    MayNotRun,
    OutOfScope,
    Unavailable,
    Unjudged,
    Granted,
}

pub(crate) struct ContextReader<'a> {
    options: &'a LogOptions,
    state: &'a State,
    now: Timestamp,
    /// `None` if the rows are only inspected, and not judged.
    authorizer: Option<&'a Authorizer>,
    intervals: Option<Intervals<'a>>,
    /// For models at index 0, and for agents at index 1.
    known: [Option<Known>; 2],
}

impl<'a> ContextReader<'a> {
    pub(crate) fn new(options: &'a LogOptions, state: &'a State, now: Timestamp) -> Self {
        Self {
            options,
            state,
            now,
            authorizer: None,
            intervals: None,
            known: Default::default(),
        }
    }

    pub(crate) fn judging(options: &'a LogOptions, authorizer: &'a Authorizer) -> Self {
        Self {
            authorizer: Some(authorizer),
            intervals: Some(Intervals::new(authorizer, &options.context)),
            ..Self::new(options, authorizer.state(), authorizer.now())
        }
    }

    fn names<'r>(&self, row: &Row<'r>) -> KnownNames<'r>
    where
        'a: 'r,
    {
        KnownNames {
            rules: row.rules(),
            state: self.state,
            kind: row.kind,
            has_mapping: self.options.mapping.is_some(),
        }
    }

    #[inline]
    fn known(&mut self, row: &Row<'_>) -> &mut Known {
        let (options, state, names) = (self.options, self.state, self.names(row));
        let keys_of = |subject| Rc::new(SubjectKeys::new(options, row, state, subject));
        self.known[usize::from(row.kind == RecordKind::Action)].get_or_insert_with(|| Known {
            names: IndexMap::new(),
            default: keys_of(names.default()),
            nobody: keys_of(None),
        })
    }

    fn name(&mut self, row: &Row<'_>, json: &str) -> Rc<Name> {
        let names = &self.known(row).names;
        // Comparing with the last name is faster than hashing, and most logs have only one.
        let last = names.last().filter(|(last, _)| *last == json);
        if let Some(name) = last.map(|(_, name)| name).or_else(|| names.get(json)) {
            return Rc::clone(name);
        }

        let text = unquoted(json).into_owned();
        let standing = NameStanding::of(&self.names(row), &text);
        let subject = match &standing {
            NameStanding::Listed(subject) => subject.clone(),
            NameStanding::Snapshot(subject) => Some(subject.clone()),
            _ => text.parse().ok(),
        };
        let keys = Rc::new(SubjectKeys::new(self.options, row, self.state, subject));
        let name = Rc::new(Name {
            text,
            standing,
            keys,
        });

        self.known(row)
            .names
            .insert(json.to_owned(), Rc::clone(&name));
        name
    }

    /// Returns the question that a call is judged by, or `None` if this import leaves the call out.
    pub(crate) fn read(
        &mut self,
        row: &mut Row<'_>,
        report: &mut LogReport,
    ) -> Option<CallQuestion> {
        if !row.may_have_unmapped_names() {
            return self.question(row, report);
        }
        let unmapped = unmapped_names::find(row);
        let question = self.question(row, report)?;
        if !row.is_event() {
            self.check_unmapped(row, &unmapped, &question.keys, report);
        }
        Some(question)
    }

    /// Warns of names in unmapped fields. Without a mapping file, the user has not said that those fields don't count,
    /// so a name that could make the verdict worse leaves the call unjudged.
    fn check_unmapped(
        &mut self,
        row: &mut Row<'_>,
        unmapped: &[UnmappedName],
        judged: &Rc<SubjectKeys>,
        report: &mut LogReport,
    ) {
        let is_open = self.options.mapping.is_none();
        let is_stand_in = is_open && Rc::ptr_eq(judged, &self.known(row).default);
        if is_stand_in && unmapped_names::has_assignment(row) {
            report.note(Problem::Name, "", || {
                "text in this row may name its model or agent, but only fields are read, so --subject stands for it; \
                 to judge each row by its own name, give a mapping a `pattern`".to_owned()
            });
        }

        for found in unmapped {
            let name = self.name(row, &found.json);
            let other = match &name.standing {
                NameStanding::Listed(subject) => subject.as_ref(),
                NameStanding::Snapshot(subject)
                | NameStanding::Similar(subject)
                | NameStanding::Mistyped(subject) => Some(subject),
                NameStanding::Unknown => None,
            };
            if other.is_some() && other == judged.subject.as_ref() {
                continue;
            }

            let path = &found.path;
            let may_run = name.keys.has_grant_at(row.time.unwrap_or(self.now));
            if let Some(other) = other
                && is_open
                && (is_stand_in || !may_run)
            {
                let why = format!("the field {} names {other}, and is not read", excerpt(path));
                let advice = "pass it to --model if that was called, or else to --drop, or draft a mapping with --mapping FILE --dry-run";
                row.doubt(
                    UncertainPart::Grant,
                    Problem::Conflict,
                    &why,
                    advice,
                    report,
                );
            } else if !may_run && (other.is_some() || found.is_likely && self.options.is_imported) {
                report.note(Problem::Name, path, || {
                    format!(
                        "the field {} may name a model or agent, {}, and is not judged; add it to a mapping, or list it under `drop`",
                        excerpt(path),
                        excerpt(&name.text)
                    )
                });
            }
        }
    }

    fn question(&mut self, row: &mut Row<'_>, report: &mut LogReport) -> Option<CallQuestion> {
        let mut first = row.get(LogMember::Model).map(|json| self.name(row, json));
        let mut others = Vec::new();
        if !row.other_names.is_empty() || !row.aliases.is_empty() {
            others = self.other_names(row, &mut first);
        }
        if row.kind != self.options.kind && !self.takes_other_kind(row, first.as_deref(), report) {
            return None;
        }

        let default = Rc::clone(&self.known(row).default);
        let is_denied = row.kind.is_judged() && row.rules().denied.any_holds(row.text, row.fields);
        if is_denied || !row.kind.is_judged() {
            let is_own = |name: &Rc<Name>| {
                is_denied && name.keys.subject.is_some() || default.subject.is_none()
            };
            let keys = first
                .filter(is_own)
                .map_or(default, |name| Rc::clone(&name.keys));
            if is_denied {
                return Some(self.denied_attempt(row, keys));
            }
            return Some(self.ask(row, keys, report));
        }

        let Some(first) = first else {
            if default.subject.is_none()
                && row
                    .doubt
                    .as_ref()
                    .is_none_or(|(doubt, _)| *doubt < UncertainPart::Subject)
            {
                let advice = match self.options.mapping {
                    Some(_) => {
                        "add the path of its name to the mapping, set default_model or default_agent, or leave such rows out with `where`"
                    }
                    None => "pass --subject, or name its field with --model",
                };
                row.doubt(
                    UncertainPart::Subject,
                    Problem::NoSubject,
                    "this call names no model or agent",
                    advice,
                    report,
                );
            }
            return Some(self.ask(row, default, report));
        };

        if others.is_empty() {
            let keys = self.subject_for(row, &first, true, false, report);
            return Some(self.ask(row, keys.unwrap_or(default), report));
        }
        others.insert(0, first);
        self.worst(row, &others, report)
    }

    /// Returns a call's further names. An alias counts if it is listed, and then replaces a first name that is only an
    /// alias.
    fn other_names(&mut self, row: &mut Row<'_>, first: &mut Option<Rc<Name>>) -> Vec<Rc<Name>> {
        let mut names: Vec<_> = row
            .other_names
            .iter()
            .map(|json| self.name(row, json))
            .collect();

        for alias in std::mem::take(&mut row.aliases) {
            let name = self.name(row, &alias);
            let counts = match &name.standing {
                NameStanding::Listed(_) | NameStanding::Mistyped(_) => true,
                // Without a mapping file, nothing rules out that this is the subject that it resembles.
                NameStanding::Snapshot(subject) | NameStanding::Similar(subject) => {
                    let own = first.as_ref().and_then(|first| first.keys.subject.as_ref());
                    self.options.mapping.is_none() && own != Some(subject)
                }
                NameStanding::Unknown => false,
            };
            let is_open =
                |first: &Rc<Name>| row.is_name_an_alias && first.standing == NameStanding::Unknown;
            if counts && first.as_ref().is_none_or(is_open) {
                row.rename(alias);
                *first = Some(name);
            } else if counts {
                names.push(name);
            }
        }
        names
    }

    /// Returns whether to record a call of the other kind, since a trace holds both model calls and tool calls. Without
    /// a mapping file, guessing the other kind's subject would record false violations.
    fn takes_other_kind(
        &mut self,
        row: &Row<'_>,
        name: Option<&Name>,
        report: &mut LogReport,
    ) -> bool {
        let is_listed = name.is_some_and(|name| matches!(name.standing, NameStanding::Listed(_)));
        let options = self.options;
        if options.takes_all_calls
            || options.mapping.is_some()
            || is_listed && options.subject.is_none()
        {
            return true;
        }

        report.note(Problem::OtherKind, "", || {
            let (calls, actor, command) = match row.kind {
                RecordKind::Action => ("tool calls", "agent", "`althing record action`"),
                _ => ("model calls", "model", "`althing record prediction`"),
            };
            format!(
                "{calls} were skipped; to judge them, pass --mapping, or run {command} on this log, \
                 with --subject or --subjects if the group has another name for the {actor}"
            )
        });
        false
    }

    fn denied_attempt(&self, row: &mut Row<'_>, keys: Rc<SubjectKeys>) -> CallQuestion {
        let mut event = RecordEvent::new(EventKind::Denied, row.time.unwrap_or(self.now));
        if let Some(subject) = &keys.subject {
            event = event.with_subject(subject.clone());
        }
        row.replace_with(&event);
        CallQuestion {
            keys,
            values: Vec::new(),
        }
    }

    /// Judges a call under each of its names, such as the requested model and a fallback that answered. The worst
    /// verdict counts.
    fn worst(
        &mut self,
        row: &mut Row<'_>,
        names: &[Rc<Name>],
        report: &mut LogReport,
    ) -> Option<CallQuestion> {
        let has_listed = names
            .iter()
            .any(|name| matches!(name.standing, NameStanding::Listed(_)));
        let (marks, doubt) = (row.marks, row.doubt.take());
        let mut answers = Vec::new();
        for (index, name) in names.iter().enumerate() {
            row.marks = marks;
            row.doubt.clone_from(&doubt);
            if let Some(keys) = self.subject_for(row, name, index == 0, has_listed, report) {
                let question = self.ask(row, keys, report);
                answers.push((
                    self.severity(row, &question),
                    question,
                    name,
                    row.marks,
                    row.doubt.take(),
                ));
            }
        }

        // The record keeps one subject, so a late approval of that one must not clear a call that another name denies.
        let not_granted = answers
            .iter()
            .filter(|(rank, ..)| *rank != Severity::Granted);
        let subjects = BTreeSet::from_iter(not_granted.map(|(_, it, ..)| &it.keys.subject));
        let has_other_denial = subjects.len() > 1;

        let (_, question, name, marks, doubt) =
            answers.into_iter().min_by_key(|(rank, ..)| *rank)?;
        row.marks = marks.with(RecordMark::Doubtful, has_other_denial);
        row.doubt = doubt;
        if question.keys.subject.is_none() {
            row.rename(Cow::Owned(serde_json::json!(name.text).to_string()));
        }
        Some(question)
    }

    fn severity(&self, row: &Row<'_>, CallQuestion { keys, values }: &CallQuestion) -> Severity {
        let (context, _) = keys.merge(&self.options.context, values, false);
        let mut reason = CheckReason::NoGrant;
        if let (Some(authorizer), Some(subject)) = (self.authorizer, &keys.subject) {
            let asked = question(row.kind, subject, &context);
            match authorizer.authorize_at(asked, row.time.unwrap_or(self.now)) {
                Ok(answer) => reason = answer.verdict().reason,
                Err(_) => return Severity::Unavailable,
            }
        }
        match (reason, &row.doubt) {
            (_, Some((doubt, _))) if doubt.reaches(reason) => Severity::Unjudged,
            (CheckReason::Granted, _) => Severity::Granted,
            (CheckReason::OutOfScope, _) => Severity::OutOfScope,
            _ => Severity::MayNotRun,
        }
    }

    /// Returns the subject that one of a call's names is judged as, or `None` if only the call's other names count.
    #[inline]
    fn subject_for(
        &mut self,
        row: &mut Row<'_>,
        name: &Name,
        is_first: bool,
        has_listed: bool,
        report: &mut LogReport,
    ) -> Option<Rc<SubjectKeys>> {
        let has_mapping = self.options.mapping.is_some();
        let Known {
            default, nobody, ..
        } = self.known(row);
        let given = default.subject.as_ref().filter(|_| !has_mapping);
        let mut warn = |outcome: &dyn Fn() -> String| {
            report.note(Problem::Name, &name.text, || {
                format!(
                    "the name {} is not listed, so {}; to list it, see --mapping or --subjects",
                    excerpt(&name.text),
                    outcome()
                )
            });
        };

        match (&name.standing, given) {
            (NameStanding::Listed(subject), _) => {
                if let (Some(own), Some(given)) = (subject, given)
                    && own != given
                {
                    report.note(Problem::OtherSubject, own.as_str(), || {
                        format!(
                            "rows that name {} are judged as {own}, not as {given}",
                            excerpt(&name.text)
                        )
                    });
                }
                return Some(Rc::clone(&name.keys));
            }
            // The remaining cases keep the commands of earlier releases working.
            _ if has_mapping => {}
            (NameStanding::Snapshot(own) | NameStanding::Similar(own), Some(given))
                if own == given =>
            {
                return Some(Rc::clone(default));
            }
            (NameStanding::Snapshot(own), _) if has_listed => {
                warn(&|| format!("it is judged as {own}"));
                return Some(Rc::clone(&name.keys));
            }
            (NameStanding::Unknown, Some(given)) if is_first || !has_listed => {
                warn(&|| format!("{given} stands for it"));
                return (!has_listed).then(|| Rc::clone(default));
            }
            (NameStanding::Unknown, None) if is_first || !has_listed => {
                warn(&|| "its calls count as unauthorized".to_owned());
                return Some(Rc::clone(&name.keys));
            }
            _ => {}
        }

        let problem = match (has_mapping, has_listed) {
            (true, _) => Problem::Unjudged,
            (false, true) => Problem::Name,
            (false, false) => Problem::Conflict,
        };
        doubt_name(row, name, problem, has_mapping, report);
        Some(Rc::clone(nobody))
    }

    #[inline]
    fn ask(
        &mut self,
        row: &mut Row<'_>,
        keys: Rc<SubjectKeys>,
        report: &mut LogReport,
    ) -> CallQuestion {
        let values = keys.values(self.options, row, self.now, report);
        let question = CallQuestion { keys, values };
        if !row.kind.is_judged() {
            return question;
        }

        let is_named = |key: &_| question.keys.was_read(key, Timestamp::MAX);
        if self.options.mapping.is_none()
            && let Some((key, person)) = person_with_key(&self.options.context, is_named)
        {
            row.add_person(key, person);
        }
        if let Some(intervals) = &mut self.intervals {
            if row.precision != Precision::EXACT {
                intervals.check(row, &question, report);
            } else if row.time.is_none() && self.options.is_finished {
                intervals.check_undated(row, &question, report);
            }
        }
        question
    }
}

/// Leaves a call unjudged because one of its names is not listed.
fn doubt_name(
    row: &mut Row<'_>,
    name: &Name,
    problem: Problem,
    has_mapping: bool,
    report: &mut LogReport,
) {
    let shown = excerpt(&name.text);
    let why = match &name.standing {
        NameStanding::Snapshot(subject) | NameStanding::Similar(subject) => {
            format!("the name {shown} is not listed, and may mean {subject}")
        }
        NameStanding::Mistyped(subject) => {
            format!("the name {shown} is mapped to {subject}, which the group does not know")
        }
        _ => format!("the name {shown} is not listed"),
    };

    let advice = if has_mapping {
        format!("under [names], give it a subject, or write {shown} = \"{UNAPPROVED}\"")
    } else {
        "map it with --subjects, or draft a mapping with --mapping FILE --dry-run".to_owned()
    };
    row.doubt(UncertainPart::Subject, problem, &why, &advice, report);
}
