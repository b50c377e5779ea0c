//! The history in pages, with a bounded number of entries per request.

use std::sync::Arc;

use axum::extract::Path;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::value::RawValue;

use crate::api::shown::Serialized;
use crate::api::stored::StoredEntry;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, bad};
use crate::service::Asker;
use althing::Entry;
use althing::chain::line::Line;
use althing::ledger::LedgerView;
use althing::storage::LedgerFiles;
use althing_views::filter::EntryFilter;
use althing_views::timeline::{TimelineReader, TimelineRow};
use althing_views::wording::vocabulary::Vocabulary;

/// The maximum number of entries that one request scans.
const LOOKED_AT: u64 = 5_000;

/// A page ends with the line that takes it to this many bytes.
const PAGE_BYTES: usize = 1 << 20;

/// How many entries are read at a time when scanning backwards.
const CHUNK: u64 = 20;

/// Where a scan of the history starts, and in which direction it goes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum HistoryCursor {
    /// Forwards, starting after this entry.
    After(u64),
    /// Backwards, starting before this entry.
    Before(u64),
}

/// A request for one page of the history.
#[derive(Debug)]
pub(crate) struct HistoryQuery {
    pub(crate) cursor: HistoryCursor,
    pub(crate) filter: EntryFilter,
    pub(crate) limit: usize,
    /// The longest line that is kept, in bytes.
    pub(crate) longest_line: usize,
}

/// The entries that were found, in the order of the search.
#[derive(Debug, Default)]
pub(crate) struct HistoryPart {
    pub(crate) rows: Vec<TimelineRow>,
    /// The lowest and highest entry that were scanned, whether or not they matched.
    pub(crate) looked_at: Option<(u64, u64)>,
}

impl HistoryQuery {
    /// Takes a filter and a cursor from the parameters. The default cursor is `otherwise`.
    pub(crate) fn take(
        parameters: &mut Parameters,
        otherwise: HistoryCursor,
    ) -> Result<Self, HttpError> {
        let mut filter = EntryFilter::default();
        for name in ["operation", "proposal", "actor", "since", "until"] {
            for value in parameters.all(name) {
                let value = match name {
                    "since" | "until" => whole_time(value),
                    _ => value,
                };
                filter
                    .take(name, &value)
                    .map_err(|error| bad(name, error))?;
            }
        }

        let cursor = match (parameters.number("after")?, parameters.number("before")?) {
            (Some(_), Some(_)) => return Err(bad("before", "cannot be combined with after")),
            (Some(after), None) => HistoryCursor::After(after),
            (None, Some(before)) => HistoryCursor::Before(before),
            (None, None) => otherwise,
        };

        Ok(Self {
            cursor,
            filter,
            limit: 100,
            longest_line: usize::MAX,
        })
    }

    /// Scans the ledger for matching entries, no further than the head of `view`.
    pub(crate) fn find(
        &self,
        files: &LedgerFiles,
        view: &LedgerView,
        vocabulary: Vocabulary<'_>,
    ) -> HistoryPart {
        let reader = TimelineReader {
            state: &view.state,
            filter: &self.filter,
            longest_line: self.longest_line,
        };
        let mut part = HistoryPart::default();
        let mut bytes = 0;

        for (seq, raw) in self.cursor.lines(files, view.head.seq) {
            let (first, last) = part.looked_at.unwrap_or((seq, seq));
            part.looked_at = Some((first.min(seq), last.max(seq)));
            if let Some(row) = reader.worded_row(vocabulary, seq, &raw) {
                part.rows.push(row);
                bytes += raw.len();
            }
            if part.rows.len() >= self.limit || bytes >= PAGE_BYTES {
                break;
            }
        }

        part
    }
}

/// Completes a time from an HTML form, such as `2026-05-04T09:30`, to RFC 3339 in UTC.
fn whole_time(text: String) -> String {
    match text.len() {
        16 => text + ":00Z",
        19 => text + "Z",
        _ => text,
    }
}

impl HistoryCursor {
    /// The lines that one request scans, in a ledger with `head` entries.
    fn lines(self, files: &LedgerFiles, head: u64) -> Box<dyn Iterator<Item = NumberedLine> + '_> {
        match self {
            Self::After(after) => {
                let last = head.min(after.saturating_add(LOOKED_AT));
                Box::new(lines(files, after.saturating_add(1), last))
            }
            Self::Before(before) => {
                let last = head.min(before.saturating_sub(1));
                let first = last.saturating_sub(LOOKED_AT - 1).max(1);
                let ends = (first..=last).rev().step_by(CHUNK as usize);
                Box::new(ends.flat_map(move |end| {
                    let start = end.saturating_sub(CHUNK - 1).max(first);
                    let mut chunk: Vec<_> = lines(files, start, end).collect();
                    chunk.reverse();
                    chunk
                }))
            }
        }
    }
}

type NumberedLine = (u64, Vec<u8>);

/// The lines from `first` to `last`, with their numbers. An unreadable line is returned empty, and reading continues.
fn lines(files: &LedgerFiles, first: u64, last: u64) -> impl Iterator<Item = NumberedLine> + '_ {
    let mut range = files.range(first, last).ok();
    (first..=last).map(move |seq| {
        let line = range.as_mut().and_then(Iterator::next).and_then(Result::ok);
        if line.is_none() {
            range = files.range(seq + 1, last).ok();
        }
        (seq, line.unwrap_or_default())
    })
}

const LOG_SCHEMA: &str = "althing.log/1";

/// A part of the history, as the ledger's own lines.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct HistoryView {
    #[schemars(default, extend("const" = LOG_SCHEMA))]
    schema: &'static str,
    /// The entries that match, in the order of the search.
    #[schemars(with = "Vec<StoredEntry>")]
    entries: Vec<Box<RawValue>>,
    /// The lowest entry that was searched.
    first: Option<u64>,
    /// The highest entry that was searched.
    last: Option<u64>,
    /// The latest entry of the ledger.
    head: u64,
}

/// Answers with a part of the history.
pub(crate) async fn list(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Serialized<HistoryView>, HttpError> {
    let mut query = HistoryQuery::take(&mut parameters, HistoryCursor::After(0))?;
    if let Some(limit) = parameters.number("limit")? {
        let limit = usize::try_from(limit)
            .ok()
            .filter(|it| (1..=1_000).contains(it));
        query.limit = limit.ok_or_else(|| bad("limit", "expected 1 to 1000"))?;
    }
    parameters.end()?;

    let view = asker.service.view().await?;
    let service = Arc::clone(&asker.service);
    let found = asker.read(move || {
        let part = query.find(&service.files, &view, Vocabulary::Ledger);
        let entries = part.rows.into_iter().map(|row| match row {
            TimelineRow::Entry(entry) => entry.line.ok_or_else(|| damaged(entry.seq, "too long")),
            TimelineRow::Damaged(line) => Err(damaged(line.seq, &line.problem)),
        });
        let entries = entries.map(|line| {
            let value = RawValue::from_string(line?);
            value.map_err(|error| HttpError::internal("ledger.damaged", error))
        });
        Ok(Serialized::of(&HistoryView {
            schema: LOG_SCHEMA,
            entries: entries.collect::<Result<_, _>>()?,
            first: part.looked_at.map(|(first, _)| first),
            last: part.looked_at.map(|(_, last)| last),
            head: view.head.seq,
        }))
    });
    found.await
}

fn damaged(seq: u64, problem: &str) -> HttpError {
    HttpError::internal("ledger.damaged", format!("entry {seq}: {problem}"))
}

/// The line of one entry. Its hash is verified, so that a damaged line is never served as history.
fn line(files: &LedgerFiles, seq: u64) -> Result<Vec<u8>, HttpError> {
    let unknown = || HttpError::not_found("entry.unknown", format!("there is no entry {seq}"));
    let (_, raw) = files.find(seq)?.ok_or_else(unknown)?;
    let line = Line::decode(&raw).map_err(|error| damaged(seq, &error.to_string()))?;
    if !line.hash_matches() {
        return Err(damaged(seq, "it is not what was written"));
    }
    Ok(raw)
}

/// One entry.
pub(crate) fn entry(files: &LedgerFiles, seq: u64) -> Result<Entry, HttpError> {
    let raw = line(files, seq)?;
    let decoded = Line::decode(&raw).map_err(|error| damaged(seq, &error.to_string()))?;
    Entry::read(&decoded).map_err(|error| damaged(seq, &error.to_string()))
}

/// Answers with one line of the ledger.
pub(crate) async fn one(asker: Asker, Path(seq): Path<u64>) -> Result<Response, HttpError> {
    let head = asker.service.view().await?.head.seq;
    if seq > head {
        let message = format!("expected an entry from 1 to {head}");
        return Err(HttpError::not_found("entry.unknown", message));
    }
    let service = Arc::clone(&asker.service);
    let line = asker.read(move || line(&service.files, seq)).await?;
    Ok(([(header::CONTENT_TYPE, "application/json")], line).into_response())
}
