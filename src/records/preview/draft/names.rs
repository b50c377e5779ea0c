//! Lists the names of a draft.

use std::collections::BTreeSet;

use super::MappingDraft;
use crate::records::RecordKind;
use crate::records::mapping::rules::name_key;
use crate::records::mapping::text::{entries, entry};
use crate::records::mapping::values::{Target, quoted};
use crate::records::subjects::{Names, Standing, name_of};
use crate::values::id::Subject;

pub(super) struct NameList {
    /// The lines of `[names]`.
    pub(super) lines: Vec<String>,
    /// The subjects that calls may be judged under, once the draft is settled.
    pub(super) subjects: BTreeSet<Subject>,
}

impl MappingDraft<'_> {
    pub(super) fn list_names(&mut self) -> NameList {
        let mut lines = entries(&self.rules.names);
        let mut subjects = BTreeSet::new();
        let mut listed = BTreeSet::new();
        for (&(kind, ref name), &count) in &self.names {
            let names = Names::open(&self.rules, self.state, kind);
            let default = self.rules.default_subject(kind);
            if name.is_empty() {
                if default.is_none() && kind.is_judged() {
                    let choices = self.choices_for_unnamed(&names, count);
                    self.remarks.extend(choices);
                    subjects.extend(names.subjects().cloned());
                }
                subjects.extend(default);
                continue;
            }
            let standing = Standing::of(&names, name);
            let is_likely = matches!(standing, Standing::Snapshot(_)) || default.is_some();
            let subject = match standing {
                Standing::Listed(subject) => {
                    subjects.extend(subject);
                    continue;
                }
                Standing::Snapshot(subject) | Standing::Similar(subject) => Some(subject),
                Standing::Mistyped(_) | Standing::Unknown => default,
            };
            // One table serves both kinds of call.
            if listed.insert(name) {
                let target = Target(subject.as_ref().and_then(|subject| name_of(subject, kind)));
                let entry = entry(name, target);
                lines.push(if is_likely {
                    format!("{entry}  # guess; calls: {count}")
                } else {
                    format!("# {entry}  # decide; calls: {count}")
                });
            }
            // An unknown agent is mostly the log's own name for an approved one.
            if subject.is_none() && kind == RecordKind::Action {
                subjects.extend(names.subjects().cloned());
            }
            subjects.extend(subject);
        }
        NameList { lines, subjects }
    }

    /// Offers a default for the rows without a name, and a filter in case they are no calls, as in an application's log.
    fn choices_for_unnamed(&self, names: &Names<'_>, count: u64) -> Vec<String> {
        let kind = names.kind;
        let example = names
            .subjects()
            .min()
            .and_then(|subject| name_of(subject, kind));
        let example = quoted(&example.map_or("NAME".to_owned(), |name| name.to_string()));
        let key = name_key(kind);
        let mut choices = vec![format!(
            "default_{key} = {example}  # decide: calls without a name: {count}"
        )];
        let mut paths = self.rules.names_of(kind).iter();
        if self.rules.filter.0.is_empty()
            && let Some(path) = paths.find(|path| self.survey.has(path))
        {
            let path = quoted(path);
            choices.push(format!(
                "where = {{ {path} = \"*\" }}  # decide: or else, those rows are not calls"
            ));
        }
        choices
    }
}
