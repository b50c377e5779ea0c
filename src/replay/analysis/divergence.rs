//! Finds the point where two histories fork. [`state_differences`](super::state_differences) compares the resulting
//! states.
//!
//! Each line's hash covers the previous line, so equal hashes imply equal prefixes, and forked histories never
//! converge. The comparison takes one pass over both, and holds one line of each in memory.

use std::collections::BTreeSet;
use std::io::Read;

use serde::Serialize;
use serde_json::Value;

use crate::chain::line::{Head, Line};
use crate::chain::lines::{LineEnding, LineReader};
use crate::chain::verify::ChainVerifier;
use crate::rules::Event;
use crate::values::digest::Digest;
use crate::values::id::LedgerId;
use crate::values::time::Timestamp;

/// How two histories are related.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum HistoryRelation {
    /// They are the same.
    Equal,
    /// The second is a prefix of the first.
    AIsLonger,
    /// The first is a prefix of the second.
    BIsLonger,
    /// They have different entries with the same number.
    Diverged,
    /// They are different ledgers, with different foundings.
    DifferentFounding,
    /// Damage keeps the rest from being compared.
    Damaged,
}

/// Two histories, compared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HistoryComparison {
    /// Their relation.
    pub relation: HistoryRelation,
    /// The last entry that both have.
    pub common: Head,
    /// The first.
    pub a: HistorySide,
    /// The second.
    pub b: HistorySide,
    /// The first entry in which they differ, if both have an entry with that number.
    pub entry: Option<EntryDifference>,
}

/// One of the two histories that were compared.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HistorySide {
    /// The ledger; `None` if its first entry can't be read.
    pub ledger: Option<LedgerId>,
    /// The last entry of the last complete batch before any damage.
    pub head: Head,
    /// Why it was not read to its end.
    pub damage: Option<LineDamage>,
}

/// A line that does not continue a chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LineDamage {
    /// The code of the line or chain error.
    pub code: &'static str,
    /// The number that the line should have.
    pub seq: u64,
    /// The byte offset of the line in the history.
    pub offset: u64,
    /// The problem, for people.
    pub message: String,
}

/// Two entries of the same number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct EntryDifference {
    /// Their number.
    pub seq: u64,
    /// The first history's.
    pub a: EntrySummary,
    /// The second history's.
    pub b: EntrySummary,
    /// The differences, in the order of the line; never empty.
    pub fields: Vec<FieldDifference>,
}

/// A summary of an entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct EntrySummary {
    /// The event that it records.
    pub operation: String,
    /// The entry's time.
    pub timestamp: Timestamp,
    /// Its hash.
    pub entry_hash: Digest,
}

/// A value in which two entries differ.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FieldDifference {
    /// A JSON Pointer (RFC 6901) from the line: `/timestamp`, `/data/statement/title`.
    pub path: String,
    /// The value in the first; `None` if it has none.
    pub a: Option<Value>,
    /// The value in the second; `None` if it has none.
    pub b: Option<Value>,
}

/// Compares two histories, each given by its bytes from the first line.
///
/// Neither is trusted: both hash chains are verified, and nothing after damage is compared. Events are not checked
/// against the rules.
#[must_use]
pub fn compare(a: impl Read, b: impl Read) -> HistoryComparison {
    let (mut a, mut b) = (HistoryReader::new(a), HistoryReader::new(b));
    let mut common = Head::GENESIS;
    let entry = loop {
        match (a.advance(), b.advance()) {
            (Some(one), Some(other)) if one.entry_hash == other.entry_hash => {
                common = Head {
                    seq: one.seq,
                    hash: one.entry_hash,
                };
            }
            (Some(one), Some(other)) => break Some(difference(&one, &other)),
            _ => break None,
        }
    };

    // Noted before `finish` reads both to their ends, to tell which history ran out first.
    let ended = [a.has_ended(), b.has_ended()];
    let (a, b) = (a.finish(), b.finish());
    let relation = match (&entry, ended) {
        (Some(_), _) if a.ledger != b.ledger => HistoryRelation::DifferentFounding,
        (Some(_), _) => HistoryRelation::Diverged,
        (None, _) if a.stopped_at(&common) || b.stopped_at(&common) => HistoryRelation::Damaged,
        (None, [false, _]) => HistoryRelation::AIsLonger,
        (None, [_, false]) => HistoryRelation::BIsLonger,
        (None, [true, true]) => HistoryRelation::Equal,
    };

    HistoryComparison {
        relation,
        common,
        a,
        b,
        entry,
    }
}

impl HistoryComparison {
    /// The number of the second history's entries that the first has dropped in a failover, which is 0 for a prefix.
    /// `None` if the two differ in any other way. Both must have been replayed, and end in these terms.
    #[doc(hidden)]
    #[must_use]
    pub fn dropped_from_second(&self, first_term: u64, second_term: u64) -> Option<u64> {
        match (self.relation, &self.entry) {
            (HistoryRelation::Equal | HistoryRelation::AIsLonger, _) => Some(0),
            // A failover names the history that it continues, so it is the first entry after the common ones. If it
            // is in the second history, a later failover has dropped it.
            (HistoryRelation::Diverged, Some(EntryDifference { a, b, .. }))
                if first_term > second_term && (a.is_failover() || b.is_failover()) =>
            {
                Some(self.b.head.seq.saturating_sub(self.common.seq))
            }
            _ => None,
        }
    }
}

impl EntrySummary {
    fn is_failover(&self) -> bool {
        self.operation == "host_changed"
    }
}

impl HistorySide {
    /// Returns whether the line directly after the common prefix is damaged.
    fn stopped_at(&self, common: &Head) -> bool {
        (self.damage.as_ref()).is_some_and(|damage| damage.seq == common.seq + 1)
    }
}

/// Reads and verifies one history, a line at a time.
struct HistoryReader<R> {
    lines: LineReader<R>,
    chain: ChainVerifier,
    offset: u64,
    ended: bool,
    side: HistorySide,
}

impl<R: Read> HistoryReader<R> {
    fn new(source: R) -> Self {
        Self {
            lines: LineReader::new(source),
            chain: ChainVerifier::new(),
            offset: 0,
            ended: false,
            side: HistorySide::default(),
        }
    }

    const fn has_ended(&self) -> bool {
        self.ended
    }

    /// The next line; `None` at the end and at damage.
    fn advance(&mut self) -> Option<Line<'_>> {
        if self.ended || self.side.damage.is_some() {
            return None;
        }

        let seq = self.chain.head().seq + 1;
        let offset = self.offset;
        let damage = |code, message: String| LineDamage {
            code,
            seq,
            offset,
            message,
        };

        let raw = match self.lines.next_line() {
            Ok(Some(raw)) if raw.ending == LineEnding::LineFeed => raw,
            Ok(Some(_)) => {
                let message = "the last line is truncated".to_owned();
                self.side.damage = Some(damage("replay.incomplete-batch", message));
                return None;
            }
            Ok(None) => {
                self.ended = true;
                return None;
            }
            Err(error) => {
                self.side.damage = Some(damage(error.code(), error.to_string()));
                return None;
            }
        };

        self.offset = raw.end();
        match self.chain.read(raw.bytes) {
            Ok(line) => {
                if line.seq == 1 {
                    self.side.ledger = ledger_of(&line);
                }
                Some(line)
            }
            Err(error) => {
                self.side.damage = Some(damage(error.code(), error.to_string()));
                None
            }
        }
    }

    /// Reads the rest.
    fn finish(mut self) -> HistorySide {
        while self.advance().is_some() {}
        self.side.head = self.chain.committed().head;
        if self.ended && !self.chain.batch_complete() {
            self.side.damage = Some(LineDamage {
                code: "replay.incomplete-batch",
                seq: self.chain.head().seq + 1,
                offset: self.offset,
                message: "the last batch is incomplete".to_owned(),
            });
        }
        self.side
    }
}

/// The id of the ledger that a line founds.
fn ledger_of(line: &Line<'_>) -> Option<LedgerId> {
    match Event::read(line.operation, line.data) {
        Ok(Event::LedgerCreated(created)) => {
            Some(LedgerId::of_founding(created.statement.as_str()))
        }
        _ => None,
    }
}

/// Returns the differences between two entries that follow the same entry but have different hashes.
fn difference(a: &Line<'_>, b: &Line<'_>) -> EntryDifference {
    let mut fields = Vec::new();
    let mut envelope = |path: &str, a: Value, b: Value| {
        if a != b {
            fields.push(FieldDifference {
                path: path.to_owned(),
                a: Some(a),
                b: Some(b),
            });
        }
    };

    let batch = |line: &Line<'_>| Value::from(vec![line.batch.index, line.batch.count]);
    envelope("/batch", batch(a), batch(b));
    let time = |line: &Line<'_>| Value::from(line.timestamp.to_string());
    envelope("/timestamp", time(a), time(b));
    envelope("/operation", a.operation.into(), b.operation.into());
    // A decoded line's data is JSON.
    let data = |line: &Line<'_>| serde_json::from_str(line.data).unwrap_or_default();
    compare_values("/data", Some(&data(a)), Some(&data(b)), &mut fields);

    EntryDifference {
        seq: a.seq,
        a: summary(a),
        b: summary(b),
        fields,
    }
}

fn summary(line: &Line<'_>) -> EntrySummary {
    EntrySummary {
        operation: line.operation.to_owned(),
        timestamp: line.timestamp,
        entry_hash: line.entry_hash,
    }
}

/// Adds the differences between two JSON values to `found`, descending while both are objects or both are arrays. The
/// recursion is bounded, because canonical JSON nests at most 32 levels.
fn compare_values(
    path: &str,
    a: Option<&Value>,
    b: Option<&Value>,
    found: &mut Vec<FieldDifference>,
) {
    match (a, b) {
        _ if a == b => {}
        (Some(Value::Object(one)), Some(Value::Object(other))) => {
            let names: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
            for name in names {
                let escaped = name.replace('~', "~0").replace('/', "~1");
                let path = format!("{path}/{escaped}");
                compare_values(&path, one.get(name), other.get(name), found);
            }
        }
        (Some(Value::Array(one)), Some(Value::Array(other))) => {
            for index in 0..one.len().max(other.len()) {
                let path = format!("{path}/{index}");
                compare_values(&path, one.get(index), other.get(index), found);
            }
        }
        _ => found.push(FieldDifference {
            path: path.to_owned(),
            a: a.cloned(),
            b: b.cloned(),
        }),
    }
}
