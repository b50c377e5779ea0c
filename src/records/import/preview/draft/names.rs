//! Lists the names of a draft.

use std::collections::BTreeSet;

use super::MappingDraft;
use crate::records::RecordKind;
use crate::records::import::mapping::placeholders::NAME;
use crate::records::import::mapping::rules::name_key;
use crate::records::import::mapping::text::{entries, entry};
use crate::records::import::mapping::values::{UNAPPROVED, quoted};
use crate::records::import::subjects::{KnownNames, NameStanding};
use crate::values::id::Subject;

pub(super) struct NameList {
    /// The entries for the calls without a name.
    pub(super) defaults: Vec<String>,
    /// The lines of `[names]`.
    pub(super) lines: Vec<String>,
    /// The subjects that calls may be judged under, once the user has completed the draft.
    pub(super) subjects: BTreeSet<Subject>,
}

impl MappingDraft<'_> {
    pub(super) fn list_names(&self) -> NameList {
        let mut defaults = Vec::new();
        let mut lines = entries(&self.rules.names);
        let mut subjects = BTreeSet::new();
        let mut listed = BTreeSet::new();
        for (&(kind, ref name), &count) in &self.names {
            let names = KnownNames::open(&self.rules, self.state, kind);
            let default = self.rules.default_subject(kind);
            if name.is_empty() {
                if default.is_none() && kind.is_judged() {
                    defaults.extend(self.choices_for_unnamed(kind, count));
                    subjects.extend(names.subjects().cloned());
                }
                subjects.extend(default);
                continue;
            }

            let subject = match NameStanding::of(&names, name) {
                NameStanding::Listed(subject) => {
                    subjects.extend(subject);
                    continue;
                }
                NameStanding::Snapshot(subject) | NameStanding::Similar(subject) => Some(subject),
                NameStanding::Mistyped(_) | NameStanding::Unknown => default,
            };

            // One table serves both kinds of call.
            if listed.insert(name) {
                lines.push(format!(
                    "{}  # decide: the group's name for it, or \"{UNAPPROVED}\"; calls: {count}",
                    entry(name, quoted(NAME))
                ));
            }
            // An unknown agent is mostly the log's own name for an approved one.
            if subject.is_none() && kind == RecordKind::Action {
                subjects.extend(names.subjects().cloned());
            }
            subjects.extend(subject);
        }
        NameList {
            defaults,
            lines,
            subjects,
        }
    }

    /// Returns the lines that ask for the subject of rows without a name. They also offer a filter, in case those rows
    /// are not calls, as in an application's log.
    fn choices_for_unnamed(&self, kind: RecordKind, count: u64) -> Vec<String> {
        let key = name_key(kind);
        let mut choices = vec![format!(
            "default_{key} = \"{NAME}\"  # decide: the {key} of the calls without a name; calls: {count}"
        )];

        let mut paths = self.rules.names_of(kind).iter();
        if !self.rules.filter.0.is_empty() {
            return choices;
        }
        if let Some(path) = paths.find(|path| self.survey.has(path)) {
            let path = quoted(path);
            choices.push(format!(
                "# where = {{ {path} = \"*\" }}  # decide: use this line instead if those rows are not calls"
            ));
        } else if self.survey.fields.is_empty() {
            let line = r#"# where = { "." = "*TEXT*" }  # decide: also use this line if only some lines of the text are calls"#;
            choices.push(line.to_owned());
        }
        choices
    }
}
