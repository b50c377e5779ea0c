//! What a call and its record have in common, as hashes.
//!
//! Everything here is computed from the fields of a record. A hash of the source row would have to be stored, where it
//! would confirm a guess after an erasure, and the records of earlier releases would lack it.

use std::borrow::Cow;
use std::hash::{BuildHasher as _, Hash as _, Hasher as _, RandomState};

use super::Route;
use crate::records::LogMember::{About, Input, Model, Request, Tool, Version};
use crate::records::import::hashed_text::comparable_parts;
use crate::records::import::log_line::{short, unquoted};
use crate::records::import::row::Row;
use crate::records::{OpenedRecord, RecordKind, RecordMark, StoredRecord};
use crate::values::digest::Digest;
use crate::values::id::Subject;
use crate::values::time::Timestamp;

/// Stands for content that was erased or too long to keep, or that this route does not compare.
pub(super) const NO_CONTENT: u64 = 0;

#[derive(Clone, Copy)]
pub(super) struct Identity {
    /// The hash under which the call is looked up.
    pub(super) key: u64,
    /// The hash of the call's model or agent and its subject. It is not part of `key`, because a span may arrive
    /// without the parent that names its agent.
    pub(super) actor: u64,
    pub(super) content: u64,
}

#[derive(Hash)]
struct Key<'a> {
    kind: RecordKind,
    micros: Option<u64>,
    request: Option<Cow<'a, str>>,
    about: Option<Cow<'a, str>>,
    tool: Option<Cow<'a, str>>,
}

impl Key<'_> {
    /// Returns whether only their content tells such calls apart.
    fn needs_content(&self) -> bool {
        self.micros.is_none() || self.request.is_none() || self.kind == RecordKind::FollowUp
    }
}

pub(super) struct Identities {
    route: Route,
    hasher: RandomState,
}

impl Identities {
    pub(super) fn new(route: Route) -> Self {
        Self {
            route,
            hasher: RandomState::new(),
        }
    }

    pub(super) fn of_row(&self, row: &Row<'_>, subject: Option<&Subject>) -> Identity {
        let name = |role| row.get(role).map(|value| short(unquoted(value)));
        let key = Key {
            kind: row.kind,
            micros: row.time.map(Timestamp::as_micros),
            request: name(Request),
            about: name(About),
            tool: name(Tool),
        };

        let mut content = NO_CONTENT;
        if key.needs_content() || self.route.is_live() {
            let input = row.get(Input).map(|input| Digest::of(input.as_bytes()));
            content = self.content(
                row.output(&mut String::new()),
                input,
                name(Version).as_deref(),
            );
        }
        self.identity(
            &key,
            name(Model).as_deref(),
            subject.map(Subject::as_str),
            content,
        )
    }

    /// Returns whether any call could be compared with the record.
    pub(super) fn is_comparable(&self, record: &StoredRecord<'_>) -> bool {
        !record.has(RecordMark::Undated) || self.route == Route::RewrittenFile
    }

    pub(super) fn of_record(&self, opened: &OpenedRecord<'_>) -> Identity {
        let record = opened.stored();
        let is_dated = !record.has(RecordMark::Undated);
        let key = Key {
            kind: record.kind,
            micros: is_dated.then_some(record.happened_at.as_micros()),
            request: record.request.map(unquoted),
            about: record.about.map(unquoted),
            tool: record.tool.map(unquoted),
        };

        let mut content = NO_CONTENT;
        if key.needs_content() || self.route.is_live() {
            content = self.content(
                &opened.output(),
                opened.input(),
                record.version.map(unquoted).as_deref(),
            );
        }
        let model = record.model.map(unquoted);
        let subject = record.subject.map(unquoted);
        self.identity(&key, model.as_deref(), subject.as_deref(), content)
    }

    fn content(&self, output: &str, input: Option<Digest>, version: Option<&str>) -> u64 {
        if output.is_empty() {
            return NO_CONTENT;
        }
        let mut hasher = self.hasher.build_hasher();
        comparable_parts(output, |part| part.hash(&mut hasher));
        // An edit may have masked the input.
        if self.route != Route::RewrittenFile {
            (input.as_ref().map(Digest::as_bytes), version).hash(&mut hasher);
        }
        hasher.finish()
    }

    fn identity(
        &self,
        key: &Key<'_>,
        model: Option<&str>,
        subject: Option<&str>,
        content: u64,
    ) -> Identity {
        Identity {
            key: self
                .hasher
                .hash_one((key, key.needs_content().then_some(content))),
            actor: self.hasher.hash_one((model, subject)),
            content,
        }
    }
}
