//! Parses a record from its line, strictly and without copying (REC-2).

use std::borrow::Cow;

use super::marks::{self, Marks};
use crate::chain::line::{Line, LinePosition, stated_hash_differs};
use crate::chain::verify::{ChainError, VerifyError};
use crate::records::import::log_line::unquoted;
use crate::records::{RecordEvent, RecordKind, RecordMark, RecordsError, is_late};
use crate::rules::grants::CheckReason;
use crate::values::canonical::ObjectReader;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, Subject};
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// A record on the chain, borrowed from its line.
#[derive(Debug, Clone, Copy)]
pub struct StoredRecord<'a> {
    /// The line, with the record's number and the time at which it was recorded.
    pub line: Line<'a>,
    /// The kind of record.
    pub kind: RecordKind,
    /// The call's time according to the imported log, or the time of recording if the log has none.
    pub happened_at: Timestamp,
    /// The verdict at the time of recording, which only predictions and actions have. It means nothing in a record that
    /// is marked [unjudged](RecordMark::Unjudged), where it is never `Granted`. A decision may have arrived since, so
    /// ask an [`Assessor`](crate::records::Assessor) whether the call was allowed.
    pub reason: Option<CheckReason>,
    // Canonical JSON, so that equal values have equal text.
    pub(crate) about: Option<&'a str>,
    pub(crate) context: Option<&'a str>,
    pub(crate) cut: Option<&'a str>,
    pub(crate) entry: Option<&'a str>,
    pub(crate) grant: Option<&'a str>,
    pub(crate) model: Option<&'a str>,
    output: &'a str,
    pub(crate) marks: Marks,
    pub(crate) person: Option<&'a str>,
    pub(crate) request: Option<&'a str>,
    pub(crate) subject: Option<&'a str>,
    pub(crate) tool: Option<&'a str>,
    pub(crate) input: Option<&'a str>,
    pub(crate) version: Option<&'a str>,
}

impl<'a> StoredRecord<'a> {
    /// Reads a line, given without its line feed, and checks that it carries its own hash.
    ///
    /// # Errors
    /// [`RecordsError`] if the line was changed, or is not a record.
    pub fn read(raw: &'a [u8]) -> Result<Self, RecordsError> {
        let record = Self::unhashed(raw).filter(|it| it.line.hash_matches());
        record.ok_or_else(|| fault_of(raw))
    }

    /// Parses a line without verifying its hash; `None` if it is not a record.
    pub(crate) fn unhashed(raw: &'a [u8]) -> Option<Self> {
        let line = Line::decode_envelope(raw).ok()?;
        let kind: RecordKind = line.operation.parse().ok()?;

        // The reader only moves forward, so fields must be read in their canonical order.
        let mut data = ObjectReader::new(line.data);
        let (about, context) = (data.string("about"), data.value("context"));
        let cut = data.string("cut");
        let happened_at = data.string("happened_at")?.trim_matches('"');
        let input = data.string("input");
        let (mut entry, mut grant, mut reason) = (None, None, None);
        if kind.is_judged() {
            data.enter("judgement")?;
            entry = Some(data.value("entry")?);
            grant = data.string("grant");
            reason = Some(data.string("reason")?.trim_matches('"').parse().ok()?);
            data.leave()?;
        }

        let marks = context.map(Marks::read).unwrap_or_default();
        if marks.deny() && reason == Some(CheckReason::Granted) {
            reason = Some(CheckReason::Frozen);
        }

        let record = Self {
            marks,
            line,
            kind,
            happened_at: happened_at.parse().ok()?,
            reason,
            about,
            context,
            cut,
            entry,
            grant,
            model: data.string("model"),
            output: data.string("output")?,
            person: data.string("person"),
            request: data.string("request"),
            subject: data.string("subject"),
            tool: data.string("tool"),
            input,
            version: data.string("version"),
        };
        data.end().map(|()| record)
    }

    /// Returns whether the record carries a mark.
    #[must_use]
    pub const fn has(&self, mark: RecordMark) -> bool {
        self.marks.has(mark)
    }

    /// Returns the id of the mapping that the record was imported with: the start of that text's SHA-256.
    #[must_use]
    pub fn mapping(&self) -> Option<&'a str> {
        marks::mapping_of(self.context?)
    }

    /// Returns the event that the record holds, if any.
    #[must_use]
    pub fn event(&self) -> Option<RecordEvent> {
        let output = self.has(RecordMark::Event).then(|| self.output())?;
        serde_json::from_str(&output).ok()
    }

    /// The grant that allowed the call, or came closest.
    #[must_use]
    pub fn grant(&self) -> Option<GrantId> {
        unquoted(self.grant?).parse().ok()
    }

    /// The model or agent that the call was judged as.
    #[must_use]
    pub fn subject(&self) -> Option<Subject> {
        unquoted(self.subject?).parse().ok()
    }

    /// The model's version.
    #[must_use]
    pub fn version(&self) -> Option<Cow<'a, str>> {
        self.version.map(unquoted)
    }

    /// The context that the call was judged by.
    #[must_use]
    pub fn context(&self) -> Context {
        self.readable_context().unwrap_or_default()
    }

    /// `None` if the stored context is not a valid one.
    pub(crate) fn readable_context(&self) -> Option<Context> {
        serde_json::from_str(&marks::strip(self.context.unwrap_or("{}"))).ok()
    }

    /// The last ledger entry that the verdict rests on.
    #[doc(hidden)]
    #[must_use]
    pub fn entry(&self) -> Option<u64> {
        self.entry?.parse().ok()
    }

    /// The request id.
    #[must_use]
    pub fn request(&self) -> Option<Cow<'a, str>> {
        self.request.map(unquoted)
    }

    /// The person's [pseudonym](crate::records::RecordLog::pseudonyms).
    #[must_use]
    pub fn person(&self) -> Option<Digest> {
        unquoted(self.person?).parse().ok()
    }

    /// The hash of the input. An erasable record shows it only once it is [opened](crate::records::RecordLog::open).
    #[must_use]
    pub fn input(&self) -> Option<Digest> {
        unquoted(self.input?).parse().ok()
    }

    /// A prediction's output, or the imported row without the fields that were extracted from it. In an erasable
    /// record, this is ciphertext.
    #[must_use]
    pub fn output(&self) -> Cow<'a, str> {
        unquoted(self.output)
    }

    /// Returns whether it was recorded more than five minutes after it happened.
    #[must_use]
    pub fn is_late(&self) -> bool {
        is_late(self.happened_at, self.line.timestamp)
    }

    /// The record as one JSON object: `record`, `kind`, `recorded_at`, any `marks` and `mapping`, and the fields of its
    /// data. The reason of an unjudged call is `unjudged`.
    #[must_use]
    pub fn to_json(&self) -> String {
        let (number, kind, at) = (self.line.seq, self.kind, self.line.timestamp);
        let members = self.line.data.get(1..).unwrap_or_default();
        let mut members = Cow::Borrowed(members);

        if let Some(stored) = self
            .context
            .filter(|_| self.marks != Marks::default() || self.mapping().is_some())
        {
            let marks = serde_json::json!(self.marks.iter().collect::<Vec<_>>());
            let context = marks::strip(stored);
            let shown = [
                (self.marks != Marks::default()).then(|| format!(r#""marks":{marks}"#)),
                self.mapping().map(|id| format!(r#""mapping":"{id}""#)),
                (context != "{}").then(|| format!(r#""context":{context}"#)),
            ];
            let shown = Vec::from_iter(shown.into_iter().flatten()).join(",");
            members = members
                .replacen(&format!(r#""context":{stored}"#), &shown, 1)
                .into();
        }

        if let Some(reason) = self.reason.filter(|_| self.has(RecordMark::Unjudged)) {
            // The context comes first, and may have a key of this name too.
            let start = members.find(r#""judgement":{"#).unwrap_or_default();
            let rest = members[start..].replacen(
                &format!(r#""reason":"{reason}""#),
                r#""reason":"unjudged""#,
                1,
            );
            members = [&members[..start], &rest].concat().into();
        }

        format!(r#"{{"record":{number},"kind":"{kind}","recorded_at":"{at}",{members}"#)
    }
}

/// Returns the error that explains why a line is not a valid record.
fn fault_of(raw: &[u8]) -> RecordsError {
    let seq = LinePosition::parse(raw).map_or(0, |it| it.seq);
    if let Some((stated, computed)) = stated_hash_differs(raw) {
        let changed = ChainError::Hash {
            seq,
            stated,
            computed,
        };
        return VerifyError::from(changed).into();
    }
    match Line::decode(raw) {
        Ok(_) => RecordsError::Malformed { seq },
        Err(error) => VerifyError::Line { seq, error }.into(),
    }
}
