//! Warnings about the parts of a row that no erasure can reach, or that are lost by default.

use std::borrow::Cow;

use super::{Row, SEARCHED_ROWS};
use crate::records::import::hashed_text::{has_text, hash_in};
use crate::records::import::layout::INPUT_NAMES;
use crate::records::import::paths;
use crate::records::import::report::{Problem, excerpt};
use crate::records::{LogMember, LogReport, RecordKind, RecordMark};

impl Row<'_> {
    /// Warns of content that will stay readable although the caller may not expect it.
    pub(in crate::records) fn check_privacy(
        &self,
        wants_erasable: bool,
        is_encrypted: bool,
        report: &mut LogReport,
    ) {
        if self.is_event() || self.is_withheld {
            return;
        }

        if wants_erasable && self.is_span() && self.get(LogMember::Person).is_none() {
            report.note(Problem::NoPerson, "span", || {
                "no person was found for this span, so its content is erased at once; to keep the content, set user.id on the span, or name the field with --person".into()
            });
            return;
        }
        self.check_hashed_output(report);
        if is_encrypted {
            if self.marks.has(RecordMark::Authored) {
                report.note(Problem::Readable, "user", || {
                    "this follow-up's request is not one person's erasable record, so it is erased only with its user; name the person with --person".into()
                });
            }
            return;
        }

        if wants_erasable && self.options.kind == RecordKind::FollowUp {
            report.note(Problem::Readable, "", || {
                "this follow-up names no person and no erasable request, so it cannot be erased"
                    .into()
            });
        } else if wants_erasable {
            report.note(Problem::NoPerson, "", || "no person was found, so this row cannot be erased; name the field with --person".into());
        }

        let looks_structured = |text: &str| {
            !text.starts_with(['{', '[']) && text.contains("{\"")
                || text.starts_with("20") && text.contains(':')
        };
        if self.fields.is_empty()
            && report.counts.recorded <= SEARCHED_ROWS
            && looks_structured(self.text)
        {
            report.note(Problem::Readable, "", || {
                let content = match self.hashed {
                    Some(_) => "only its hash is stored",
                    None => "names in it stay readable",
                };
                format!("this is neither a JSON object nor a row under a header, so its time is not read and {content}; a mapping's `pattern` reads such lines")
            });
        }

        let is_input = |name: &str, value: &str| {
            INPUT_NAMES.contains(&name)
                && value.starts_with(['"', '[', '{'])
                && hash_in(value).is_none()
        };
        let is_hidden = |index: usize| self.is_hashed(index) && has_text(self.fields[index].value);
        let path = match self.readable {
            _ if !self.filter.keep.is_empty() => None,
            Some(index) if !is_hidden(index) => Some(self.fields[index].name.clone()),
            _ if report.counts.recorded <= SEARCHED_ROWS => {
                paths::search(self.output(&mut String::new()), 3, &is_input).map(Cow::Owned)
            }
            _ => None,
        };
        if let Some(path) = path {
            report.note(Problem::Readable, &path, || {
                format!(
                    "the field {} stays readable permanently; see --input, --drop and --person",
                    excerpt(&path)
                )
            });
        }
    }

    /// Warns if no field has the name of an output, so that the model's answer may be among the hashed ones.
    fn check_hashed_output(&self, report: &mut LogReport) {
        if !self.row_type.shape.outputs.is_empty() || self.yes.is_some() {
            return;
        }
        let mut names = Vec::new();
        for index in self.hashed.unwrap_or_default() {
            let field = &self.fields[*index];
            let is_input = paths::is_named(&field.name, &INPUT_NAMES);
            if !is_input && !self.taken.contains(index) && has_text(field.value) {
                names.push(&field.name);
            }
        }
        if names.is_empty() {
            return;
        }

        report.note(Problem::HashedOutput, "", || {
            let names = Vec::from_iter(names.iter().map(|name| excerpt(name)));
            format!(
                "no field is named like an output, so only a hash is stored of {}; if one is the model's answer, name all the fields to store with --keep, after retracting any records that lack them",
                names.join(", ")
            )
        });
    }
}
