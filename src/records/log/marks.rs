//! The versioned record extension (REC-6).
//!
//! Released readers reject unknown fields but accept any context. Storing the extension under a
//! reserved context key keeps new records readable for programs that have not been upgraded.

use std::collections::BTreeMap;

use crate::values::scope::Context;
use crate::values::text::named_enum;

/// The reserved context key. Its value is the version followed by marks, separated by spaces.
pub(crate) const KEY: &str = "althing.ext";
const VERSION: &str = "1";

/// Starts the word that names the mapping that a record was read with.
const MAPPING: &str = "mapping=";

named_enum! {
    /// A fact about a record in addition to its kind and verdict.
    #[non_exhaustive]
    RecordMark, "a record mark",
    {
        /// Authorization was unavailable. The stored reason is `frozen`.
        Unavailable = "unavailable",
        /// An operator had blocked the subject. The stored reason is `frozen`, unless the ledger denied the call too.
        Blocked = "blocked",
        /// The verdict relies on an operator's override.
        Overridden = "overridden",
        /// The row contradicts itself or the context given for the whole log, or may have another subject, so it is not
        /// granted.
        Conflict = "conflict",
        /// The row has no usable time and was judged as of its recording.
        Undated = "undated",
        /// The row's time is ambiguous, implausible or unreadable.
        DoubtfulTime = "doubtful-time",
        /// The row lacks a field that the caller named.
        MissingField = "missing-field",
        /// The content is encrypted under the person's key.
        Erasable = "erasable",
        /// The record holds a [`RecordEvent`](crate::records::RecordEvent).
        Event = "event",
        /// A limited amount is unreadable or missing.
        DoubtfulAmount = "doubtful-amount",
        /// A follow-up's person was taken from its `user` field, which may name only its author. The follow-up also
        /// belongs to the person of its request.
        Authored = "authored",
        /// A name or value that the verdict needs is missing or doubtful. The call is neither granted nor a violation,
        /// whatever the stored reason.
        Unjudged = "unjudged",
        /// The verdict changes within the day, minute or second that the row's time names.
        CoarseTime = "coarse-time",
        /// The call was denied, and has a doubt that no other mark names. Had a grant covered it, it would be unjudged.
        Doubtful = "doubtful",
    }
}

/// A set of marks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Marks(u16);

impl Marks {
    pub(crate) const fn with(self, mark: RecordMark, is_set: bool) -> Self {
        Self(self.0 | (is_set as u16) << mark as u16)
    }

    pub(crate) const fn has(self, mark: RecordMark) -> bool {
        self.0 & (1 << mark as u16) != 0
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = RecordMark> {
        let all = RecordMark::ALL.iter().copied();
        all.filter(move |mark| self.has(*mark))
    }

    pub(crate) const fn deny(self) -> bool {
        self.has(RecordMark::Unavailable)
            || self.has(RecordMark::Blocked)
            || self.has(RecordMark::Conflict)
            || self.has(RecordMark::Unjudged)
    }

    /// Returns whether the call would have been unjudged if a grant had covered it.
    pub(crate) const fn have_doubt(self) -> bool {
        self.has(RecordMark::Conflict)
            || self.has(RecordMark::CoarseTime)
            || self.has(RecordMark::Doubtful)
            || self.has(RecordMark::DoubtfulAmount)
    }

    /// Reads the marks in a context, given as canonical JSON.
    pub(crate) fn read(context: &str) -> Self {
        let Some((_, value, _)) = split(context) else {
            return Self::default();
        };
        // Fast path for a mapping without marks, which nearly every imported record has. `verify` reads them all.
        let rest = value
            .strip_prefix(VERSION)
            .and_then(|rest| rest.strip_prefix(' '));
        if rest.is_some_and(|rest| rest.starts_with(MAPPING)) {
            return Self::default();
        }

        let mut words = value.split(' ');
        // A later version may restrict the verdict in a way that this one cannot see.
        let start = Self::default().with(RecordMark::Unavailable, words.next() != Some(VERSION));
        let known = words
            .take_while(|word| !word.starts_with(MAPPING))
            .filter_map(|word| word.parse().ok());
        known.fold(start, |marks, mark| marks.with(mark, true))
    }

    /// Encodes a context with these marks. The caller's own value for the reserved key is dropped.
    pub(crate) fn encode(self, context: &Context) -> Option<String> {
        self.encode_with(context, None)
    }

    /// As [`encode`](Self::encode), with the id of a mapping as the last word.
    pub(crate) fn encode_with(self, context: &Context, mapping: Option<&str>) -> Option<String> {
        let words = [VERSION]
            .into_iter()
            .chain(self.iter().map(RecordMark::name));
        let mut value = words.collect::<Vec<_>>().join(" ");
        value.extend(mapping.map(|id| format!(" {MAPPING}{id}")));
        let keys = context.keys().filter(|key| key.as_str() != KEY);
        let mut fields: BTreeMap<_, _> = keys.map(|key| (key.as_str(), context.get(key))).collect();
        if value != VERSION {
            fields.insert(KEY, Some(&value));
        }
        serde_json::to_string(&fields)
            .ok()
            .filter(|_| !fields.is_empty())
    }
}

/// Returns the id of the mapping that a stored context names.
pub(crate) fn mapping_of(context: &str) -> Option<&str> {
    let (_, value, _) = split(context)?;
    let id = value.rsplit(' ').next()?.strip_prefix(MAPPING)?;
    id.bytes()
        .all(|byte| byte.is_ascii_hexdigit())
        .then_some(id)
}

/// Returns a stored context without the extension.
pub(crate) fn strip(context: &str) -> String {
    match split(context) {
        Some((before, _, "}")) => [before.trim_end_matches(','), "}"].concat(),
        Some((before, _, after)) => [before, after.trim_start_matches(',')].concat(),
        None => context.to_owned(),
    }
}

/// Splits a context around the extension. Values cannot imitate it, because their quotes are escaped.
fn split(context: &str) -> Option<(&str, &str, &str)> {
    const START: &str = "\"althing.ext\":\"";
    // The extension mostly sorts first or is absent, and both tests are much faster than `split_once`.
    let (before, rest) = match context.get(1..)?.strip_prefix(START) {
        Some(rest) => ("{", rest),
        None if context.contains(KEY) => context.split_once(START)?,
        None => return None,
    };
    let end = memchr::memchr(b'"', rest.as_bytes())?;
    Some((before, &rest[..end], &rest[end + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_round_trip_and_callers_cannot_forge_them() {
        for keys in [&[][..], &["a"], &["z"], &["a", "z"]] {
            let mut context = Context::default();
            for key in keys {
                context.set(key, r#"","althing.ext":"1 event"#).unwrap();
            }
            let plain = serde_json::to_string(&context).unwrap();
            context.set(KEY, "1 event").unwrap();
            for mark in RecordMark::ALL {
                let stored = Marks::default().with(*mark, true).encode(&context).unwrap();
                assert!(Marks::read(&stored).iter().eq([*mark]));
                assert_eq!(strip(&stored), plain);
            }
            let unmarked = Marks::default().encode(&context).unwrap_or_default();
            assert_eq!(Marks::read(&unmarked), Marks::default());
        }
    }

    #[test]
    fn an_unknown_version_denies_but_an_unknown_mark_does_not() {
        assert!(Marks::read(r#"{"althing.ext":"2"}"#).deny());
        assert!(!Marks::read(r#"{"althing.ext":"1 new"}"#).deny());
    }
}
