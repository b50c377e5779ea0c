//! Recognizes calls that the log already has, when files overlap or a sender retries (REC-11).
//!
//! The chain is the only source, so there is no stored index to keep consistent with it. Each record can match only one
//! call of an input, and never a call of the input that wrote it, because a file may hold two calls with the same time
//! and request id.

#![allow(
    clippy::disallowed_types,
    reason = "the hashes are only looked up, in memory and in an unnamed file"
)]

mod comparison;
mod identity;
mod index;
mod table;

use std::path::Path;

use super::row::Row;
use super::row_context::CallQuestion;
use super::times::{HOUR, SECOND};
use crate::chain::lines::ReadLineError;
use crate::records::LogMember::{About, Request};
use crate::records::RecordsError;
use crate::records::log::draft::RecordDraft;
use crate::records::privacy::persons::PersonKeys;
use crate::values::scope::Context;
use crate::values::time::Timestamp;
use comparison::{Comparison, Owner, RowPerson, whole_context};
use identity::{Identity, NO_CONTENT};
use index::Index;
use table::Known;

/// How much later than its own record a call may be dated: with a wrong time zone, and with only a fast clock.
const ZONE_SLACK: u64 = 48 * HOUR;
const CLOCK_SLACK: u64 = 300 * SECOND;

/// How calls arrive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Route {
    /// In one file.
    File,
    /// In a file that took the place of a followed one, and may be an edited version of it.
    RewrittenFile,
    /// Through one pipe.
    Stream,
    /// In separate submissions, each of which is an input of its own.
    Requests,
}

impl Route {
    /// Returns whether calls arrive as they happen. A live retry is identical, so any difference means another call,
    /// whereas two exported files may have different columns for the same call.
    const fn is_live(self) -> bool {
        matches!(self, Self::Stream | Self::Requests)
    }
}

/// Whether a call is already recorded.
pub(crate) enum Match {
    None,
    Same,
    /// An equal record, which could as well come from another worker's log.
    Lookalike,
}

/// A record of the current submission. It enters the index once the whole submission is accepted.
struct Drafted {
    known: Known,
    context: String,
    happened_at: Timestamp,
}

pub(crate) struct Repeats {
    route: Route,
    index: Index,
    /// On [`Route::Requests`], the call that was looked up last, if it can be compared.
    current: Option<Identity>,
    drafted: Vec<Drafted>,
}

impl Repeats {
    /// Compares with the records up to `last`, and with those that follow.
    pub(crate) fn new(ledger: &Path, route: Route, last: u64) -> Self {
        Self {
            route,
            index: Index::new(ledger, route, last),
            current: None,
            drafted: Vec::new(),
        }
    }

    /// Begins a submission, whose records will follow `before`. Those up to `written` are on disk.
    pub(crate) fn catch_up(
        &mut self,
        before: u64,
        written: u64,
        keys: &PersonKeys,
    ) -> Result<(), RecordsError> {
        self.drafted.clear();
        self.index.catch_up(before, written, keys)
    }

    /// Notes that the call that was looked up last is the submission's record number `ordinal`, from 1.
    #[inline]
    pub(crate) fn note_draft(
        &mut self,
        draft: &RecordDraft<'_>,
        hidden_context: Option<&str>,
        ordinal: u64,
        slot: Option<u64>,
        now: Timestamp,
    ) {
        // A retry may arrive before the first attempt is on disk.
        if let Some(identity) = self.current {
            self.drafted.push(Drafted {
                known: Known {
                    number: self.index.seen + ordinal,
                    identity,
                    person: Owner::new(draft.person, slot),
                    recorded_at: now,
                },
                context: whole_context(draft.shared.context.as_deref(), hidden_context),
                happened_at: draft.happened_at,
            });
        }
    }

    /// Ends a submission that has added this many records.
    pub(crate) fn add_own(&mut self, count: u64) {
        for drafted in self.drafted.drain(..) {
            self.index
                .insert(&drafted.known, &drafted.context, drafted.happened_at);
        }
        self.index.add_own(count);
    }

    fn is_comparable(&self, row: &Row<'_>) -> bool {
        match self.route {
            Route::File => row.time.is_some(),
            Route::RewrittenFile => {
                row.time.is_some() || row.get(Request).or(row.get(About)).is_some()
            }
            // Equal rows within one second are normal in live input, and not worth a warning.
            Route::Stream | Route::Requests => {
                row.is_identified() || row.time.is_some() && row.precision.width < SECOND
            }
        }
    }

    /// Reads the records that a call could repeat.
    #[inline]
    pub(crate) fn prepare(
        &mut self,
        row: &Row<'_>,
        keys: &PersonKeys,
        now: Timestamp,
    ) -> Result<(), RecordsError> {
        if !self.is_comparable(row) {
            return Ok(());
        }
        // A program that pipes in one new call should not wait for days of records to be read.
        let slack = if self.route.is_live() && !row.precision.is_zone_assumed {
            CLOCK_SLACK
        } else {
            ZONE_SLACK
        };
        let micros = row.time.map_or(0, |time| time.min(now).as_micros());
        self.index.cover(micros.saturating_sub(slack), keys)
    }

    /// Looks for a record of this call that has not matched another call yet, and marks it as used.
    pub(crate) fn take(
        &mut self,
        row: &Row<'_>,
        question: &CallQuestion,
        given: &Context,
        keys: &mut PersonKeys,
        now: Timestamp,
    ) -> Result<Match, RecordsError> {
        self.current = None;
        if !self.is_comparable(row) {
            return Ok(Match::None);
        }
        self.prepare(row, keys, now)?;

        let identify = || {
            self.index
                .identities
                .of_row(row, question.keys.subject.as_ref())
        };
        if self.route == Route::Requests {
            self.current = Some(identify());
        }
        if row.time > self.index.latest {
            return Ok(Match::None);
        }

        let identity = self.current.unwrap_or_else(identify);
        if !self.take_equal(identity, row, question, given, keys)? {
            Ok(Match::None)
        } else if row.is_identified() || self.route == Route::RewrittenFile {
            Ok(Match::Same)
        } else {
            Ok(Match::Lookalike)
        }
    }

    fn take_equal(
        &mut self,
        identity: Identity,
        row: &Row<'_>,
        question: &CallQuestion,
        given: &Context,
        keys: &mut PersonKeys,
    ) -> Result<bool, RecordsError> {
        if !self.index.may_have(identity.key) {
            return Ok(false);
        }
        let is_rewritten = self.route == Route::RewrittenFile;
        let is_strict =
            self.route.is_live() || !is_rewritten && row.get(Request).or(row.get(About)).is_none();
        // A span that arrives without its parent lacks the agent, and with it the keys of the agent's grants.
        let is_orphan = row.is_orphan();

        let person = RowPerson::of(row, keys)?;
        let has_person = |owner: Owner| match &person {
            // A span's person depends on its batch, and a rewritten log may have had a name blanked out.
            _ if row.is_span() || is_rewritten => true,
            Some(person) => person.may_be(owner),
            None => !is_strict || !matches!(owner, Owner::Pseudonym(_) | Owner::Remembered(_)),
        };
        let may_be_same = |known: &Known| {
            (is_orphan || known.identity.actor == identity.actor)
                && [NO_CONTENT, identity.content].contains(&known.identity.content)
                && has_person(known.person)
        };
        let has_same_context = |known: &Known, recorded: &str| {
            let was_read = &|key: &_| question.keys.was_read(key, known.recorded_at);
            !Comparison {
                recorded,
                was_read,
                is_rewritten,
                is_strict,
            }
            .differs(given, &question.values)
        };

        let found = self.index.take(identity.key, may_be_same, has_same_context);
        Ok(found.map_err(ReadLineError::Io)?)
    }
}
