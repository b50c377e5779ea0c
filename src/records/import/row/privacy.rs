//! Warnings about the parts of a row that no erasure can reach, or that are lost by default.

use std::borrow::Cow;

use super::{LoggedField, Row, SEARCHED_ROWS};
use crate::records::import::hashed_text::{has_text, hash_in, is_quoted_figure, line_without_text};
use crate::records::import::layout::INPUT_NAMES;
use crate::records::import::log_line::unquoted;
use crate::records::import::paths;
use crate::records::import::report::{Problem, excerpt};
use crate::records::import::subject_keys::RowValues;
use crate::records::{LogMember, LogReport, RecordKind, RecordMark};

/// The most fields that one warning names.
const MOST_NAMED: usize = 20;

impl Row<'_> {
    /// Warns of content that will stay readable although the caller may not expect it.
    pub(in crate::records) fn check_privacy(
        &self,
        wants_erasable: bool,
        is_encrypted: bool,
        context: &RowValues,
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
        self.check_dropped_output(report);
        self.check_hashed_fields(context, report);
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
        let path = match self.readable {
            _ if !self.filter.keep.is_empty() => None,
            Some(index) if !self.hides(index) => Some(self.fields[index].name.clone()),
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

    /// Warns if `--keep` leaves out an output that no other option names.
    fn check_dropped_output(&self, report: &mut LogReport) {
        if self.options.flags.keep.is_empty() || !self.kind.is_judged() {
            return;
        }
        for index in &self.row_type.shape.outputs {
            let name = &self.fields[*index].name;
            let mut named = self.filter.keep.iter().chain(&self.filter.remove);
            if self.taken.contains(index) || named.any(|path| paths::step(path, name).is_some()) {
                continue;
            }
            let problem = Problem::DroppedOutput {
                can_refuse: self.options.is_finished,
            };
            report.note(problem, name, || {
                let name = excerpt(name);
                format!("--keep leaves out the output {name}; add --keep {name} to store it, or else --drop {name}")
            });
        }
    }

    /// Names the fields that are stored only as hashes, apart from the usual inputs and those that `context` keeps.
    fn check_hashed_fields(&self, context: &RowValues, report: &mut LogReport) {
        if self.hashed.is_none() || self.yes.is_some() {
            return;
        }
        let can_refuse = self.options.is_finished && self.kind == RecordKind::Prediction;
        if self.fields.is_empty() {
            if can_refuse && hash_in(&line_without_text(self.text)).is_some() {
                report.note(Problem::NothingKept, "", || {
                    "only a hash would be stored of this line of text; read such lines with a mapping, or pass --format lines".to_owned()
                });
            }
            return;
        }

        let stored = || (0..self.fields.len()).filter(|index| !self.taken.contains(index));
        let is_lost = |index: &usize| {
            let LoggedField { name, value, .. } = &self.fields[*index];
            let mut removed = self.filter.remove.iter();
            self.hides(*index)
                && !paths::is_named(name, &INPUT_NAMES)
                && !removed.any(|path| paths::step(path, name) == Some(""))
                && context.iter().all(|(_, kept)| *kept != unquoted(value))
        };
        if !stored().any(|index| is_lost(&index)) {
            return;
        }
        let names = || {
            let lost = stored().filter(is_lost).take(MOST_NAMED);
            Vec::from_iter(lost.map(|index| excerpt(&self.fields[index].name))).join(", ")
        };

        if !self.row_type.shape.outputs.is_empty() {
            return report.note(Problem::Hashed, "", || {
                format!(
                    "only a hash is stored of {}; to store such text, name the output and all other fields that you want with --keep",
                    names()
                )
            });
        }
        let is_figure = |value: &str| {
            is_quoted_figure(value) || !has_text(value) && !matches!(value, "null" | "\"\"")
        };
        let problem = match can_refuse && !stored().any(|it| is_figure(self.fields[it].value)) {
            true => Problem::NothingKept,
            false => Problem::HashedOutput,
        };
        report.note(problem, "", || {
            format!(
                "no field is named like an output, so only a hash is stored of {}; if one is the model's answer, name all the fields to store with --keep, after retracting any records that lack them",
                names()
            )
        });
    }
}
