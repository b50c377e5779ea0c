//! Records as text, before they have their place on the chain (REC-2).

use std::ops::Range;

use serde::Serialize;

use crate::chain::line::{EncodedBatch, encode_canonical};
use crate::chain::verify::DatedHead;
use crate::records::{RecordKind, RecordsError};
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// The longest output that is kept, in bytes as a JSON string. It leaves room in a line for the longest of all other members.
const MAX_OUTPUT_BYTES: usize = 900 << 10;

/// The most bytes that a line has besides its data.
const ENVELOPE_BYTES: usize = 320;

/// The members of a record.
pub(crate) struct RecordDraft<'a> {
    pub(crate) kind: RecordKind,
    pub(crate) happened_at: Timestamp,
    pub(crate) output: &'a str,
    pub(crate) about: Option<&'a str>,
    pub(crate) input: Option<Digest>,
    pub(crate) person: Option<Digest>,
    pub(crate) request: Option<&'a str>,
    pub(crate) shared: &'a SharedMembers,
}

/// The members that many records of a log have in common, each as JSON.
#[derive(Default)]
pub(crate) struct SharedMembers {
    pub(crate) context: Option<String>,
    pub(crate) judgement: Option<String>,
    pub(crate) model: Option<String>,
    pub(crate) subject: Option<String>,
    pub(crate) tool: Option<String>,
    pub(crate) version: Option<String>,
}

/// The data of records, one behind the other.
#[derive(Default)]
pub(crate) struct RecordDrafts {
    text: Vec<u8>,
    records: Vec<(RecordKind, Range<usize>)>,
}

impl RecordDrafts {
    /// Adds a record. Returns whether its output is kept: of one that is too long, the hash is.
    pub(crate) fn push(&mut self, record: &RecordDraft<'_>) -> bool {
        // An escape makes six bytes of one at most.
        let is_kept = record.output.len() < MAX_OUTPUT_BYTES / 6
            || record.output.len() < MAX_OUTPUT_BYTES
                && serde_json::to_vec(record.output).is_ok_and(|it| it.len() <= MAX_OUTPUT_BYTES);
        let (start, shared) = (self.text.len(), record.shared);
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
        // In the place of the first member's comma.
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

    /// The most bytes that their lines will have.
    pub(crate) fn bytes(&self) -> usize {
        self.text.len() + self.count() * ENVELOPE_BYTES
    }

    /// Drops all but the first `count` records.
    pub(crate) fn truncate(&mut self, count: usize) {
        self.records.truncate(count);
        self.text
            .truncate(self.records.last().map_or(0, |(_, it)| it.end));
    }

    /// Makes the lines that follow `tip`, and moves it behind them; `None` without a record.
    pub(crate) fn chain(
        &self,
        tip: &mut DatedHead,
        now: Timestamp,
    ) -> Result<Option<EncodedBatch>, RecordsError> {
        if self.records.is_empty() {
            return Ok(None);
        }
        // The clock may be behind the last record. Its own time stands in each record.
        let at = tip.timestamp.map_or(now, |last| last.max(now));
        let records = self.records.iter();
        let records = records.map(|(kind, data)| (at, kind.name(), &self.text[data.clone()]));
        let batch = encode_canonical(&tip.head, records)?;
        (tip.head, tip.timestamp) = (*batch.head(), Some(at));
        Ok(Some(batch))
    }
}
