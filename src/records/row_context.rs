//! Takes the subject and the context of an authorization question from a row (REC-3).

use std::borrow::Cow;

use indexmap::IndexMap;

use super::judgement::{grant_kinds, question};
use super::log_line::unquoted;
use super::report::{Problem, excerpt};
use super::row::Row;
use super::strays::StrayNames;
use super::subject_keys::{RowValues, SubjectKeys};
use super::subjects::other_names;
use super::{LogMember, LogOptions, LogReport, RecordKind};
use crate::authorization::Authorizer;
use crate::rules::grants::CheckReason;
use crate::rules::state::State;

pub(super) struct ContextReader<'a> {
    options: &'a LogOptions,
    state: &'a State,
    /// `None` if the rows are only checked.
    authorizer: Option<&'a Authorizer>,
    /// By the name in the log: of models, and of agents.
    subjects: [IndexMap<String, SubjectKeys>; 2],
    strays: StrayNames,
}

impl<'a> ContextReader<'a> {
    pub(super) fn new(options: &'a LogOptions, state: &'a State) -> Self {
        Self {
            options,
            state,
            authorizer: None,
            subjects: Default::default(),
            strays: StrayNames::default(),
        }
    }

    pub(super) fn judging(options: &'a LogOptions, authorizer: &'a Authorizer) -> Self {
        Self {
            authorizer: Some(authorizer),
            ..Self::new(options, authorizer.state())
        }
    }

    /// Returns the index of the keys for a name, which is given as JSON.
    fn index_of(&mut self, kind: RecordKind, name: &str) -> usize {
        let subjects = &mut self.subjects[usize::from(kind == RecordKind::Action)];
        // Comparing with the last name is faster than hashing, and most logs have only one.
        let last = subjects.last().filter(|(last, _)| *last == name);
        let last = last.map(|_| subjects.len() - 1);
        last.or_else(|| subjects.get_index_of(name))
            .unwrap_or_else(|| {
                let keys = SubjectKeys::new(self.options, self.state, kind, &unquoted(name));
                subjects.insert_full(name.to_owned(), keys).0
            })
    }

    /// Returns the index of the keys that a row is judged by. Of several subjects, such as the
    /// requested model and a fallback that answered, the one with the worst verdict counts.
    fn choose(
        &mut self,
        row: &mut Row<'_>,
        others: &[Cow<'_, str>],
        report: &mut LogReport,
    ) -> usize {
        let (form, name) = (&self.options.form, row.get(LogMember::Model));
        let own = self.index_of(row.kind, name.unwrap_or_default());
        if others.is_empty() {
            return own;
        }
        let (mut indexes, mut near) = (Vec::new(), Vec::new());
        for name in others {
            let index = self.index_of(row.kind, name);
            let keys = &self.subjects[usize::from(row.kind == RecordKind::Action)][index];
            if keys.is_known {
                indexes.push(index);
            } else if let Some(meant) = keys.meant.clone() {
                near.push((self.index_of(row.kind, meant.as_str()), name));
            }
        }
        let subjects = &self.subjects[usize::from(row.kind == RecordKind::Action)];
        // An unknown name is a model without a grant, unless the log's subject stands for it.
        let is_named = name.is_some_and(|name| !name.starts_with('{'));
        let keys = &subjects[own];
        let has_no_grant = is_named && form.subject.is_none();
        if keys.is_known || keys.similar.is_some() || has_no_grant || indexes.is_empty() {
            indexes.insert(0, own);
        }
        // An API answers under a dated name. Coming last, such a match can only make the verdict worse.
        if row.kind == RecordKind::Prediction {
            indexes.extend(near.drain(..).map(|(index, _)| index));
        }
        let name = is_named.then(|| excerpt(&unquoted(name.unwrap_or_default())));
        let mut rank = |index: &usize| self.rank(&subjects[*index], row);
        let chosen = match indexes[..] {
            [only] => only,
            _ => indexes.into_iter().min_by_key(&mut rank).unwrap_or(own),
        };
        let worse = near
            .into_iter()
            .find(|(index, _)| rank(index) < rank(&chosen));
        if let Some((meant, name)) =
            worse.and_then(|(index, name)| Some((subjects[index].subject.as_ref()?, name)))
        {
            row.conflict("subject", report, || {
                format!(
                    "the logged name {} may mean {meant}; map it to its agent with --subjects",
                    excerpt(&unquoted(name))
                )
            });
        }
        if let (Some(subject), Some(name)) = (&subjects[chosen].subject, name)
            && subjects[chosen].subject != keys.subject
            // A mere check does not know of local blocks, so it may choose another.
            && self.authorizer.is_some()
        {
            report.note(Problem::OtherSubject, subject.as_str(), || {
                format!("rows that name both {name} and {subject} are judged as {subject}")
            });
        }
        chosen
    }

    /// Orders subjects by their verdict on a row: `None` if one may not run at all, then whether it is granted.
    fn rank(&self, keys: &SubjectKeys, row: &mut Row<'_>) -> Option<bool> {
        let subject = keys.subject.as_ref().filter(|_| keys.similar.is_none())?;
        let marks = row.marks;
        let values = keys.values(self.options, row, &mut LogReport::default());
        row.marks = marks;
        let (context, _) = keys.merge(&self.options.form.context, &values, false);
        let rank = |reason| match reason {
            CheckReason::Granted => Some(true),
            CheckReason::OutOfScope => Some(false),
            _ => None,
        };
        let Some(authorizer) = self.authorizer else {
            let (grants, at) = (&self.state.grants, row.time.unwrap_or(self.state.now));
            let kinds = grant_kinds(row.kind).iter();
            return kinds
                .map(|kind| rank(grants.check(*kind, subject, &context, at).reason))
                .max()?;
        };
        let at = row.time.unwrap_or(authorizer.now());
        let answer = authorizer.authorize_at(question(row.kind, subject, &context), at);
        rank(answer.ok()?.verdict().reason)
    }

    /// Reads a row's context and marks the row if it contradicts that of the whole log.
    pub(super) fn read(
        &mut self,
        row: &mut Row<'_>,
        report: &mut LogReport,
    ) -> (&SubjectKeys, RowValues) {
        let form = &self.options.form;
        let has_others = self.strays.may_name_others(row);
        let others = if has_others {
            other_names(row)
        } else {
            Vec::new()
        };
        let index = self.choose(row, &others, report);
        let subjects = &self.subjects[usize::from(row.kind == RecordKind::Action)];
        let keys = &subjects[index];
        keys.check_subject(self.options, row, report);
        if has_others
            && let Some(own) = &keys.subject
            && let Some((path, other)) = self.strays.find(
                (self.options, self.state),
                row,
                (own, !keys.is_known && form.subject.is_some()),
                &others,
            )
        {
            row.conflict("subject", report, || {
                if path.is_empty() {
                    return format!("this text names {other} rather than {own}; convert the log to JSON or CSV, so that each row is judged by its own name");
                }
                let path = excerpt(&path);
                format!("the field {path} names {other} rather than {own}; pass --model {path} if that was called, and otherwise --drop {path}")
            });
        }
        let values = keys.values(self.options, row, report);
        if keys.needs_tool
            && row.kind == RecordKind::Action
            && !self.options.is_tool_given()
            && !values.iter().any(|(key, _)| key.as_str() == "tool")
        {
            report.note(Problem::MissingField, "tool", || {
                "the grant names tools, but no tool was found; name its field, as with --tool 'calls[*].name'".into()
            });
        }
        (keys, values)
    }
}
