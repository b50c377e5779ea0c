//! Verifies the record log. Worker threads parse and hash chunks of lines in parallel, and the calling thread then
//! checks in order that the lines form a chain.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it uses the machine's cores"
)]

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Mutex, PoisonError};
use std::thread;

use super::book::records_dir;
use super::completeness::{Completeness, Omissions};
use super::deletion::start_of_rest;
use super::retraction::each_record;
use super::search::reader;
use crate::chain::line::{Head, Line, MAX_LINE_BYTES};
use crate::chain::lines::ReadLineError;
use crate::chain::verify::{ChainVerifier, VerifyError};
use crate::records::usage::judgement::{self, RecentAnswers};
use crate::records::{
    RecordLog, RecordMark, RecordRestore, RecordsError, Retraction, StoredRecord, VerifyLogError,
};
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::rules::statements::RecordsAnchor;
use crate::storage::OpenError;
use crate::values::id::NodeId;
use crate::values::merkle::{LeafHash, MerkleAccumulator, TreeRoot};
use crate::values::time::Timestamp;

/// The result of verifying all records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedRecords {
    /// The last record.
    pub head: Head,
    /// The Merkle root over all records, which the member signs into the ledger as an anchor.
    pub tree: TreeRoot,
    /// The number of the last record that was deleted; 0 if none was.
    pub deleted: u64,
    /// The numbers of records that need attention.
    pub counts: RecordCounts,
    /// The anchors in the ledger that match a prefix of these records.
    pub anchors: Vec<RecordsAnchor>,
}

impl VerifiedRecords {
    /// Returns whether these records extend the records that `anchor` covers. An anchor that ends among the deleted
    /// records can't be checked any more, and is accepted.
    #[must_use]
    pub fn continues(&self, anchor: &RecordsAnchor) -> bool {
        anchor.size <= self.deleted || self.anchors.contains(anchor)
    }
}

/// The result of [`RecordLog::audit`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RecordAudit {
    /// The verified chain. Its counts of denied and recalled calls leave out unjudged and retracted records.
    pub verified: VerifiedRecords,
    /// The number of calls that could not be judged.
    pub unjudged: u64,
    /// The imports that were marked as mistaken.
    pub retractions: Vec<Retraction>,
    /// The restores from backups, with what each has lost.
    pub restores: Vec<RecordRestore>,
    /// How many records are anchored, and how many are known to be absent. It leaves out the Python package's spool.
    pub completeness: Completeness,
    /// The member whose anchor the records match.
    pub member: Option<NodeId>,
    /// The tree over all records, from which the next anchor can resume.
    pub(crate) merkle: MerkleAccumulator,
}

/// The numbers of records that need attention.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecordCounts {
    /// Calls that were not allowed, according to the ledger at the time of recording.
    pub denied: u64,
    /// Records that were written more than five minutes after their call.
    pub late: u64,
    /// Calls that were recorded as allowed but were not, because a revocation or freeze had not arrived here yet.
    pub recalled: u64,
}

/// Verifies the whole chain, and judges its calls again by `state`, which should have its [deadlines
/// applied](State::settled).
///
/// In a group that has ever had several members, this does not notice a chain that was replaced as a whole. To rule that
/// out, call `Node::verify_records` in `althing-hosting`, or give [`RecordLog::audit`] both the owner and the name.
///
/// # Errors
/// [`RecordsError`] for the first line that was changed, removed or inserted, and [`RecordsError::Missing`] if the
/// records no longer match the anchor of the group's only member, or the one that this directory remembers.
pub fn verify(ledger: &Path, state: &State) -> Result<VerifiedRecords, RecordsError> {
    RecordLog::at(ledger)
        .verify(state, &[], None)
        .map_err(|error| match error {
            VerifyLogError::Records(error) => error,
            VerifyLogError::Anchor(anchor) => RecordsError::Missing { seq: anchor.size },
        })
}

/// Verifies the chain. The result lists the anchors that it matches, among those in `state` and the `earlier` ones.
pub(crate) fn verify_chain(
    ledger: &Path,
    state: &State,
    earlier: &[RecordsAnchor],
) -> Result<RecordAudit, RecordsError> {
    let mut anchors = BTreeMap::<u64, Vec<_>>::new();
    for anchor in state
        .records
        .values()
        .flat_map(BTreeMap::values)
        .chain(earlier)
    {
        anchors.entry(anchor.size).or_default().push(anchor);
    }

    let files = reader(ledger)?;
    let (tip, merkle) = start_of_rest(&files)?;
    let mut joined = Joined {
        chain: ChainVerifier::resume(tip),
        merkle,
        tally: VerdictCounts::default(),
        retractions: Vec::new(),
        omissions: Omissions::default(),
        anchors,
        held: Vec::new(),
    };
    check_lines(files.reader(), state, &mut joined)?;

    // The lines alone don't show that a segment is missing, or differs from the segment that was sealed.
    if let Some(refusal) = files.refusal() {
        return Err(RecordsError::Open(OpenError::Refused {
            path: records_dir(ledger),
            refusal: refusal.clone(),
        }));
    }

    let (all, retracted) = (
        joined.tally,
        count_retracted(ledger, &joined.retractions, state)?,
    );
    Ok(RecordAudit {
        verified: VerifiedRecords {
            head: joined.chain.head(),
            tree: joined.merkle.tree_root(),
            deleted: tip.head.seq,
            counts: RecordCounts {
                denied: all.denied.saturating_sub(retracted.denied),
                late: all.late,
                recalled: all.recalled.saturating_sub(retracted.recalled),
            },
            anchors: joined.held,
        },
        unjudged: all.unjudged.saturating_sub(retracted.unjudged),
        retractions: joined.retractions,
        restores: Vec::new(),
        completeness: Completeness::new(joined.chain.head().seq, tip.head.seq, joined.omissions),
        member: None,
        merkle: joined.merkle,
    })
}

/// Counts the retracted records, each only once. A retraction comes after the records that it covers, so they have to
/// be read a second time.
fn count_retracted(
    ledger: &Path,
    retractions: &[Retraction],
    state: &State,
) -> Result<VerdictCounts, RecordsError> {
    let mut tally = VerdictCounts::default();
    for (index, retraction) in retractions.iter().enumerate() {
        each_record(ledger, retraction.records(), |record| {
            if retractions.iter().position(|first| first.covers(record)) == Some(index) {
                tally.count(record, || was_allowed(record, state).0);
            }
        })?;
    }
    Ok(tally)
}

#[derive(Clone, Copy, Default)]
struct VerdictCounts {
    denied: u64,
    late: u64,
    recalled: u64,
    unjudged: u64,
}

impl VerdictCounts {
    fn count(&mut self, record: &StoredRecord<'_>, was_allowed: impl FnOnce() -> bool) {
        self.late += u64::from(record.is_late());
        match record.reason {
            None => {}
            Some(CheckReason::Granted) => {
                self.recalled += u64::from(!was_allowed() && !judgement::has_earlier_grant(record));
            }
            Some(_) if record.has(RecordMark::Unjudged) => self.unjudged += 1,
            Some(_) => self.denied += 1,
        }
    }
}

/// The state of the sequential pass, which joins the checked chunks in order.
struct Joined<'a> {
    chain: ChainVerifier,
    merkle: MerkleAccumulator,
    tally: VerdictCounts,
    retractions: Vec<Retraction>,
    omissions: Omissions,
    /// Every anchor in the ledger, by its size.
    anchors: BTreeMap<u64, Vec<&'a RecordsAnchor>>,
    /// The anchors that match these records.
    held: Vec<RecordsAnchor>,
}

impl Joined<'_> {
    /// Adds the next chunk, and verifies that its lines continue the chain.
    fn take(&mut self, chunk: &CheckedChunk) -> Result<(), RecordsError> {
        for (line, leaf) in &chunk.lines {
            self.chain.link(line).map_err(VerifyError::from)?;
            self.merkle.push_leaf(*leaf);
            for anchor in self.anchors.get(&line.seq).into_iter().flatten() {
                if anchor.root == self.merkle.root() {
                    self.held.push((*anchor).clone());
                }
            }
        }

        self.tally.denied += chunk.tally.denied;
        self.tally.late += chunk.tally.late;
        self.tally.recalled += chunk.tally.recalled;
        self.tally.unjudged += chunk.tally.unjudged;
        self.omissions.add(chunk.omissions);
        self.retractions.extend_from_slice(&chunk.retractions);

        let Some(bad) = &chunk.bad else {
            return Ok(());
        };
        // Let the chain verifier describe the bad line. If it accepts the line, only the record's data is malformed.
        let seq = self.chain.read(bad)?.seq;
        Err(RecordsError::Malformed { seq })
    }
}

/// Lines that were each parsed and hashed, but not yet checked against their neighbours.
#[derive(Default)]
struct CheckedChunk {
    lines: Vec<(Line<'static>, LeafHash)>,
    tally: VerdictCounts,
    retractions: Vec<Retraction>,
    omissions: Omissions,
    /// The first line that is not a record or has the wrong hash.
    bad: Option<Vec<u8>>,
}

impl CheckedChunk {
    fn of(chunk: &[u8], state: &State) -> Self {
        let (mut found, mut answers) = (Self::default(), RecentAnswers::new());
        let mut rest = chunk;
        while !rest.is_empty() {
            let end = memchr::memchr(b'\n', rest).unwrap_or(rest.len());
            let (raw, others) = rest.split_at(end);
            rest = others.get(1..).unwrap_or_default();

            let Some(record) =
                &StoredRecord::unhashed(raw).filter(|record| record.line.hash_matches())
            else {
                found.bad = Some(raw.to_owned());
                return found;
            };

            found.tally.count(record, || {
                let question = (record.kind, record.subject, record.context);
                let ask = || (question, was_allowed(record, state));
                *answers.answer(|it| *it == question, record.happened_at, ask)
            });
            if let Some(event) = record.event() {
                found.omissions.count(&event);
            }
            if record.has(RecordMark::Event) {
                found.retractions.extend(Retraction::of(record));
            }

            let leaf = LeafHash::of_entry(&record.line.entry_hash);
            found.lines.push((record.line.without_text(), leaf));
        }
        found
    }
}

/// Returns whether today's ledger allows a recorded call, and the period for which that answer is valid. A record
/// without a readable subject or context counts as not allowed.
fn was_allowed(record: &StoredRecord<'_>, state: &State) -> (bool, Range<Timestamp>) {
    let at = record.happened_at;
    let context = serde_json::from_str(&super::marks::strip(record.context.unwrap_or("{}")));
    let (Ok(context), Some(Ok(subject))) = (context, record.subject.map(serde_json::from_str))
    else {
        return (false, at..at);
    };

    judgement::in_history(state, record.kind, &subject, &context, at)
}

/// Bytes that one thread checks at a time: the longest line with its line feed.
const CHUNK: usize = MAX_LINE_BYTES + 1;

/// Splits a stream into numbered chunks that end at line boundaries.
struct Chunks<R> {
    source: R,
    /// The beginning of the next chunk.
    rest: Vec<u8>,
    /// The number of the next chunk.
    next: u64,
}

impl<R: Read> Chunks<R> {
    /// Reads the next whole lines into `buffer`, and returns them. The result is empty at the end of the stream.
    fn read<'b>(&mut self, buffer: &'b mut [u8]) -> io::Result<&'b [u8]> {
        let mut filled = self.rest.len();
        if let Some(start) = buffer.get_mut(..filled) {
            start.copy_from_slice(&self.rest);
        }
        while let Some(free) = buffer.get_mut(filled..).filter(|it| !it.is_empty()) {
            match self.source.read(free)? {
                0 => break,
                read => filled += read,
            }
        }

        let filled = buffer.get(..filled).unwrap_or_default();
        let end = memchr::memrchr(b'\n', filled).map_or(filled.len(), |at| at + 1);
        let (lines, rest) = filled.split_at(end);
        self.rest.clear();
        self.rest.extend_from_slice(rest);
        self.next += 1;
        Ok(lines)
    }
}

fn check_lines(
    source: impl Read + Send,
    state: &State,
    joined: &mut Joined<'_>,
) -> Result<(), RecordsError> {
    let threads = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let chunks = Mutex::new(Chunks {
        source,
        rest: Vec::new(),
        next: 0,
    });

    thread::scope(|scope| {
        let (sender, checked) = sync_channel(threads);
        for _ in 0..threads {
            let (sender, chunks) = (sender.clone(), &chunks);
            scope.spawn(move || check_chunks(chunks, state, &sender));
        }
        drop(sender);

        // Chunks finish in any order, so hold each back until its predecessors have been joined.
        let (mut waiting, mut next) = (BTreeMap::new(), 0);
        for (number, chunk) in checked {
            waiting.insert(number, chunk);
            while let Some(chunk) = waiting.remove(&next) {
                joined.take(&chunk.map_err(ReadLineError::Io)?)?;
                next += 1;
            }
        }
        Ok(())
    })
}

type NumberedChunk = (u64, io::Result<CheckedChunk>);

fn check_chunks<R: Read>(
    chunks: &Mutex<Chunks<R>>,
    state: &State,
    sender: &SyncSender<NumberedChunk>,
) {
    let mut buffer = vec![0; CHUNK];
    loop {
        let mut source = chunks.lock().unwrap_or_else(PoisonError::into_inner);
        let (number, lines) = (source.next, source.read(&mut buffer));
        drop(source);

        let checked = match lines {
            Ok([]) => return,
            lines => lines.map(|lines| CheckedChunk::of(lines, state)),
        };
        // The receiver hangs up after the first error.
        if sender.send((number, checked)).is_err() {
            return;
        }
    }
}
