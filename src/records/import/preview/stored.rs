//! Warns in a preview about what an import would store unexpectedly: repeated calls, and readable or hashed text.

use std::collections::BTreeSet;

use indexmap::IndexSet;

use super::{MAX_PATHS, Survey};
use crate::records::LogMember::{Model, Person, Request, Tool};
use crate::records::LogOptions;
use crate::records::import::hashed_text::hash_in;
use crate::records::import::paths::children;
use crate::records::import::row::Row;
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// The most calls that are remembered. A call that is logged twice is nearly always logged twice in a row.
const MAX_REMEMBERED: usize = 100_000;

/// The most paths with text that are named.
const MAX_NAMED: usize = 12;

/// The records that an import would write.
#[derive(Default)]
pub struct RecordSurvey {
    identities: BTreeSet<Digest>,
    repeats: u64,
    /// The outputs that would not be encrypted.
    readable: Survey,
    /// True if an unencrypted output is plain text, which has no path to report.
    has_bare_text: bool,
    /// The first names of fields whose text would be stored only as a hash.
    hashed: IndexSet<String>,
    /// True if a whole line would be stored only as a hash.
    has_hashed_line: bool,
}

impl RecordSurvey {
    /// Adds the calls in some JSON Lines to the survey.
    pub fn add(&mut self, lines: &[u8], options: &LogOptions, now: Timestamp) {
        let mut buffer = String::new();
        options.each_call(lines, now, |row, _| {
            let output = row.output(&mut buffer);
            if self.identities.len() >= MAX_REMEMBERED {
                self.identities.clear();
            }
            if let Some(identity) = identity(row, output) {
                let is_new = self.identities.insert(identity);
                self.repeats += u64::from(!is_new);
            }

            if options.mapping.is_none() {
                self.add_hashed(output);
            }
            let is_encrypted = row.get(Person).is_some() || options.is_erasable() && row.is_span();
            if !is_encrypted && !row.rules().denied.any_holds(row.text, row.fields) {
                match children(output) {
                    Some(fields) => self.readable.add_fields("", &fields, 0),
                    None => self.has_bare_text |= super::is_text(output),
                }
            }
            Some(())
        });
    }

    fn add_hashed(&mut self, output: &str) {
        self.has_hashed_line |= hash_in(output).is_some();
        for field in children(output).unwrap_or_default() {
            if hash_in(field.value).is_some() && self.hashed.len() < MAX_PATHS {
                self.hashed.insert(field.name.into_owned());
            }
        }
    }

    /// Describes what the user should check before an import.
    #[must_use]
    pub fn hints(&self) -> Vec<String> {
        let mut hints = Vec::new();
        if self.repeats > 0 {
            hints.push(format!(
                "calls that repeat an earlier request id or row: {}; each counts as a call, so if the log lists a call twice, see `where` and `skip`",
                self.repeats
            ));
        }

        let mut paths = self.readable.outermost(|field| field.has_text);
        if self.has_bare_text {
            paths.insert(0, "output".to_owned());
        }
        if paths.len() > MAX_NAMED {
            let more = format!("and {} more", paths.len() - MAX_NAMED);
            paths.truncate(MAX_NAMED);
            paths.push(more);
        }
        if !paths.is_empty() {
            hints.push(format!(
                "text stays readable permanently at {}; see `input`, `drop` and `keep`",
                paths.join(", ")
            ));
        }
        if !self.hashed.is_empty() {
            hints.push(format!(
                "text is stored only as a hash at {}; to store it, name the fields with --keep, or use a mapping",
                // None is left out, because it could be the model's answer.
                Vec::from_iter(self.hashed.iter().cloned()).join(", ")
            ));
        }
        if self.has_hashed_line {
            hints.push(
                "a line of text is stored only as a hash; to store it, use a mapping".to_owned(),
            );
        }
        hints
    }
}

/// Returns what two entries for one call would have in common. Without an id or a time, equal rows are normal.
fn identity(row: &Row<'_>, output: &str) -> Option<Digest> {
    let request = row.get(Request);
    let time = row.time.map(|time| time.to_string());
    let details = match request {
        // The start and the end of a request have different times and outputs.
        Some(_) if row.get(Tool).is_none() && row.call.list.is_empty() => serde_json::json!(null),
        // One request may hold several calls, even of the same tool.
        Some(_) => serde_json::json!((&row.call.arguments, output)),
        None => serde_json::json!((time?, row.text)),
    };
    let identity = serde_json::json!((request, row.get(Model), row.get(Tool), details));
    Some(Digest::of(identity.to_string().as_bytes()))
}
