//! Records that are serialized as JSON, but not yet linked into the chain (REC-2).

use std::ops::Range;

use serde::Serialize;

use crate::chain::line::{EncodedBatch, encode_canonical};
use crate::chain::verify::DatedHead;
use crate::records::{RecordKind, RecordsError};
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// The longest output that is kept, in bytes as a JSON string. It leaves room in a line for all other fields.
const MAX_OUTPUT_BYTES: usize = 900 << 10;

/// The most bytes that a line has besides its data.
const ENVELOPE_BYTES: usize = 320;

/// The fields of one record.
pub(crate) struct RecordDraft<'a> {
    pub(crate) kind: RecordKind,
    pub(crate) happened_at: Timestamp,
    pub(crate) output: &'a str,
    pub(crate) about: Option<&'a str>,
    pub(crate) input: Option<Digest>,
    pub(crate) person: Option<Digest>,
    pub(crate) request: Option<&'a str>,
    pub(crate) shared: &'a SharedFields,
}

/// The fields that many records of a log have in common, each already serialized as JSON.
#[derive(Default)]
pub(crate) struct SharedFields {
    pub(crate) context: Option<String>,
    pub(crate) judgement: Option<String>,
    pub(crate) model: Option<String>,
    pub(crate) subject: Option<String>,
    pub(crate) tool: Option<String>,
    pub(crate) version: Option<String>,
}

/// The JSON of several records, concatenated in one buffer.
#[derive(Default)]
pub(crate) struct RecordDrafts {
    text: Vec<u8>,
    records: Vec<(RecordKind, Range<usize>)>,
}

impl RecordDrafts {
    /// Adds a record. Returns `false` if its output is too long, so that only the output's hash is kept.
    pub(crate) fn push(&mut self, record: &RecordDraft<'_>) -> bool {
        // Escaping turns a byte into at most six, so a short output need not be measured.
        let is_kept = record.output.len() < MAX_OUTPUT_BYTES / 6
            || record.output.len() < MAX_OUTPUT_BYTES
                && serde_json::to_vec(record.output).is_ok_and(|it| it.len() <= MAX_OUTPUT_BYTES);

        let (start, shared) = (self.text.len(), record.shared);
        // Canonical JSON needs the fields in alphabetical order.
        self.value("about", record.about);
        self.json("context", shared.context.as_deref());
        self.digest(
            "cut",
            (!is_kept).then(|| Digest::of(record.output.as_bytes())),
        );
        self.value("happened_at", Some(record.happened_at));
        self.digest("input", record.input);
        self.json("judgement", shared.judgement.as_deref());
        self.json("model", shared.model.as_deref());
        self.value("output", Some(if is_kept { record.output } else { "" }));
        self.digest("person", record.person);
        self.value("request", record.request);
        self.json("subject", shared.subject.as_deref());
        self.json("tool", shared.tool.as_deref());
        self.json("version", shared.version.as_deref());

        // Each field starts with a comma. Replace the first one with the opening brace.
        self.text[start] = b'{';
        self.text.push(b'}');
        self.records.push((record.kind, start..self.text.len()));
        is_kept
    }

    #[inline(always)]
    fn name(&mut self, name: &str) -> &mut Vec<u8> {
        self.text.extend_from_slice(b",\"");
        self.text.extend_from_slice(name.as_bytes());
        self.text.extend_from_slice(b"\":");
        &mut self.text
    }

    fn json(&mut self, name: &str, json: Option<&str>) {
        if let Some(json) = json {
            self.name(name).extend_from_slice(json.as_bytes());
        }
    }

    fn digest(&mut self, name: &str, digest: Option<Digest>) {
        if let Some(digest) = digest {
            self.name(name).push(b'"');
            self.text.extend_from_slice(&digest.hex());
            self.text.push(b'"');
        }
    }

    fn value(&mut self, name: &str, value: Option<impl Serialize>) {
        if let Some(value) = value {
            // Writing a text or a time to a vector can't fail.
            let _ = serde_json::to_writer(self.name(name), &value);
        }
    }

    /// The number of records.
    pub(crate) fn count(&self) -> usize {
        self.records.len()
    }

    /// An upper bound on the size of the records' lines.
    pub(crate) fn bytes(&self) -> usize {
        self.text.len() + self.count() * ENVELOPE_BYTES
    }

    /// Drops all but the first `count` records.
    pub(crate) fn truncate(&mut self, count: usize) {
        self.records.truncate(count);
        self.text
            .truncate(self.records.last().map_or(0, |(_, it)| it.end));
    }

    /// Encodes the records as lines that follow `tip`, and advances `tip` past them. Returns `None` if there are no
    /// records.
    pub(crate) fn chain(
        &self,
        tip: &mut DatedHead,
        now: Timestamp,
    ) -> Result<Option<EncodedBatch>, RecordsError> {
        if self.records.is_empty() {
            return Ok(None);
        }
        // Line timestamps must not go backwards, even if the clock does. Each record has its own `happened_at`.
        let at = tip.timestamp.map_or(now, |last| last.max(now));
        let records = self.records.iter();
        let records = records.map(|(kind, data)| (at, kind.name(), &self.text[data.clone()]));
        let batch = encode_canonical(&tip.head, records)?;
        (tip.head, tip.timestamp) = (*batch.head(), Some(at));
        Ok(Some(batch))
    }
}
