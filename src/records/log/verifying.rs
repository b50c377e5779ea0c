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
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use parking_lot::Mutex;

use super::book::records_dir;
use super::completeness::{Completeness, Omissions};
use super::deletion::start_of_rest;
use super::retraction::is_retracted;
use super::search::reader;
use crate::chain::line::{Head, Line, MAX_LINE_BYTES};
use crate::chain::lines::ReadLineError;
use crate::chain::verify::{ChainVerifier, VerifyError};
use crate::records::usage::assessment::Outcome;
use crate::records::usage::processes::{ProcessTally, VersionProcesses};
use crate::records::usage::tally::Tally;
use crate::records::usage::versions::{DenialTally, VersionTally, VersionUse};
use crate::records::{
    Assessor, CallCounts, ClockOffsets, EventKind, Finding, RecordEvent, RecordLog, RecordMark,
    RecordRestore, RecordsError, Retraction, StoredRecord, VerifyLogError,
};
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::rules::statements::RecordsAnchor;
use crate::storage::OpenError;
use crate::values::id::{GrantId, NodeId};
use crate::values::merkle::{LeafHash, MerkleAccumulator, TreeRoot};
use crate::values::time::Timestamp;
use crate::view::progress::{Cancellation, OnProgress, Progress, Watched};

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
    /// The predictions and actions, by their [assessment](crate::records::Assessment).
    pub calls: CallCounts,
    /// The starts of supervised processes, likewise.
    pub starts: CallCounts,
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
    /// The times of the calls and starts that were counted.
    pub(crate) period: RangeInclusive<Timestamp>,
    pub(crate) tally: Tally,
    /// The findings about the processes of that period.
    pub(crate) overruns: Vec<Finding>,
    /// What each of the `retractions` has withdrawn.
    pub(crate) withdrawn: Vec<CallCounts>,
    /// The number of calls and starts that are dated after `last_entry_at`.
    pub(crate) newer_calls: u64,
    /// The date of the last entry of the ledger that they were assessed by.
    pub(crate) last_entry_at: Timestamp,
    /// All anchors of this log that the records match, and not only the latest.
    pub(crate) matched: Vec<RecordsAnchor>,
    /// The anchors of this log that the records don't match, and that no restore accounts for.
    pub(crate) contradicted: Vec<RecordsAnchor>,
    /// The number of calls in that period that are dated by their recording.
    #[doc(hidden)]
    pub undated: u64,
    /// Empty unless [`ReviewOptions::counts_versions`] is set.
    #[doc(hidden)]
    pub versions: Vec<VersionUse>,
    /// Likewise: the denied attempts, by the ended grant that would have allowed them.
    #[doc(hidden)]
    pub denied_attempts: BTreeMap<GrantId, u64>,
    /// Likewise.
    #[doc(hidden)]
    pub processes: Vec<VersionProcesses>,
    /// The events that set and lifted blocks, in order. They are of any time, because a block can last.
    #[doc(hidden)]
    pub blocks: Vec<RecordEvent>,
    clock_offsets: ClockOffsets,
}

/// What a [review](RecordLog::review) covers.
#[derive(Clone)]
#[allow(missing_docs, reason = "internal")]
pub struct ReviewOptions<'a> {
    /// The directory of the verified ledger, whose earlier anchors count. The default is the log's own.
    pub ledger: Option<&'a Path>,
    /// A longer ledger to assess the calls by. The anchors are still those of the log's own ledger.
    pub assessed_by: Option<&'a State>,
    /// The times of the calls and starts to count.
    pub period: RangeInclusive<Timestamp>,
    pub counts_versions: bool,
    pub on_progress: Option<OnProgress>,
    pub cancellation: Cancellation,
}

impl Default for ReviewOptions<'_> {
    fn default() -> Self {
        Self {
            ledger: None,
            assessed_by: None,
            period: Timestamp::EARLIEST..=Timestamp::MAX,
            counts_versions: false,
            on_progress: None,
            cancellation: Cancellation::default(),
        }
    }
}

impl std::fmt::Debug for ReviewOptions<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReviewOptions").finish_non_exhaustive()
    }
}

#[doc(hidden)]
impl RecordAudit {
    /// Fails if the records contradict one of their anchors.
    pub fn require_match(&self) -> Result<(), VerifyLogError> {
        match self.contradicted.first() {
            Some(anchor) => Err(VerifyLogError::Anchor(Box::new(anchor.clone()))),
            None => Ok(()),
        }
    }

    /// The date of the oldest anchor that the remaining records were found to match.
    #[must_use]
    pub fn first_anchored_at(&self) -> Option<Timestamp> {
        let checked = self.matched.iter();
        let checked = checked.filter(|anchor| anchor.size > self.verified.deleted);
        checked.map(|anchor| anchor.anchored_at).min()
    }

    /// Returns whether the records match one anchor at least, and end before all those that they don't match. They are
    /// then an older state of the log, or were cut off.
    #[must_use]
    pub fn ends_early(&self) -> bool {
        let is_later = |anchor: &RecordsAnchor| anchor.size > self.verified.head.seq;
        !self.matched.is_empty() && self.contradicted.iter().all(is_later)
    }
}

/// The numbers of records that need attention.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecordCounts {
    /// Calls that were not allowed, according to the ledger at the time of recording. For those that today's ledger
    /// does not allow either, see [`RecordAudit::calls`].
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

/// Verifies the chain, and assesses the calls. The result lists the anchors that it matches, among those in
/// `state` and the `earlier` ones.
pub(crate) fn verify_chain(
    ledger: &Path,
    state: &State,
    earlier: &[RecordsAnchor],
    options: &ReviewOptions<'_>,
) -> Result<RecordAudit, RecordsError> {
    // A retraction comes after the records that it covers. Their index saves a second pass, but nobody has signed it.
    let mut retractions = RecordLog::at(ledger).retractions().unwrap_or_default();
    // So does the measurement of a wrong clock, which is rare enough for a second pass.
    let mut clock_offsets = ClockOffsets::default();
    loop {
        let basis = Basis {
            state: options.assessed_by.unwrap_or(state),
            retractions: &retractions,
            clock_offsets: &clock_offsets,
            options,
        };
        let audit = verify_once(ledger, &basis, state, earlier)?;
        if audit.retractions == retractions && audit.clock_offsets == clock_offsets {
            return Ok(audit);
        }
        retractions = audit.retractions;
        clock_offsets = audit.clock_offsets;
    }
}

/// What the calls are counted by.
struct Basis<'a> {
    state: &'a State,
    retractions: &'a [Retraction],
    clock_offsets: &'a ClockOffsets,
    options: &'a ReviewOptions<'a>,
}

fn verify_once(
    ledger: &Path,
    basis: &Basis<'_>,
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
        counts: Counts::new(basis),
        retractions: Vec::new(),
        omissions: Omissions::default(),
        anchors,
        held: Vec::new(),
    };
    let report = |progress| {
        if let Some(on_progress) = &basis.options.on_progress {
            on_progress(progress);
        }
    };
    let watcher = |progress| {
        report(progress);
        basis.options.cancellation.check()
    };
    let source = Watched::new(files.reader(), files.bytes(), watcher);
    let checked = check_lines(source, basis, &mut joined);
    report(Progress::Ended);
    checked?;

    // The lines alone don't show that a segment is missing, or differs from the segment that was sealed.
    if let Some(refusal) = files.refusal() {
        return Err(RecordsError::Open(OpenError::Refused {
            path: records_dir(ledger),
            refusal: refusal.clone(),
        }));
    }

    let counts = joined.counts;
    let calls = counts.tally.calls();
    let period = &basis.options.period;
    let mut processes = Vec::new();
    if basis.options.counts_versions {
        processes = counts
            .processes
            .versions(period, basis.state, basis.clock_offsets);
    }
    Ok(RecordAudit {
        verified: VerifiedRecords {
            head: joined.chain.head(),
            tree: joined.merkle.tree_root(),
            deleted: tip.head.seq,
            counts: RecordCounts {
                denied: counts.denied,
                late: counts.late,
                recalled: calls.after_stop,
            },
            anchors: joined.held,
        },
        unjudged: calls.unjudged,
        calls,
        starts: counts.tally.starts(),
        retractions: joined.retractions,
        restores: Vec::new(),
        completeness: Completeness::new(joined.chain.head().seq, tip.head.seq, joined.omissions),
        member: None,
        merkle: joined.merkle,
        period: period.clone(),
        tally: counts.tally,
        overruns: counts
            .processes
            .findings(period, basis.state, basis.clock_offsets),
        withdrawn: Vec::from_iter(counts.withdrawn.iter().map(Tally::calls)),
        newer_calls: counts.newer,
        undated: counts.undated,
        last_entry_at: basis.state.now,
        matched: Vec::new(),
        contradicted: Vec::new(),
        denied_attempts: counts.denials.0,
        versions: counts.versions.into_uses(),
        processes,
        blocks: counts.blocks,
        clock_offsets: counts.clock_offsets,
    })
}

struct Counts {
    /// The calls that were recorded as denied.
    denied: u64,
    late: u64,
    tally: Tally,
    /// What each retraction has withdrawn.
    withdrawn: Vec<Tally>,
    newer: u64,
    undated: u64,
    denials: DenialTally,
    versions: VersionTally,
    processes: ProcessTally,
    blocks: Vec<RecordEvent>,
    clock_offsets: ClockOffsets,
}

impl Counts {
    fn new(basis: &Basis<'_>) -> Self {
        Self {
            denied: 0,
            late: 0,
            tally: Tally::default(),
            withdrawn: vec![Tally::default(); basis.retractions.len()],
            newer: 0,
            undated: 0,
            denials: DenialTally::default(),
            versions: VersionTally::default(),
            processes: ProcessTally::default(),
            blocks: Vec::new(),
            clock_offsets: ClockOffsets::default(),
        }
    }

    /// `assessor` knows no retractions, so that it shows what they have withdrawn.
    fn count(&mut self, record: &StoredRecord<'_>, assessor: &mut Assessor<'_>, basis: &Basis<'_>) {
        self.late += u64::from(record.is_late());
        if !basis.options.period.contains(&record.happened_at) {
            return;
        }
        let Some(assessed) = assessor.assess(record) else {
            return;
        };

        let mut retractions = basis.retractions.iter().zip(&mut self.withdrawn);
        if let Some((_, withdrawn)) = retractions.find(|(it, _)| it.covers(record)) {
            withdrawn.count(record, assessed.outcome);
            return self.tally.count(record, Outcome::Retracted);
        }
        self.newer += u64::from(record.happened_at > basis.state.now);
        self.undated += u64::from(record.has(RecordMark::Undated));
        let is_denial = record.reason.is_some_and(|it| it != CheckReason::Granted);
        self.denied += u64::from(is_denial && !record.has(RecordMark::Unjudged));
        self.tally.count(record, assessed.outcome);
        if basis.options.counts_versions && record.kind.is_judged() {
            self.versions
                .count(record, assessed.outcome, assessed.covering);
        }
    }

    fn count_event(&mut self, record: &StoredRecord<'_>, event: RecordEvent, basis: &Basis<'_>) {
        self.processes.count(record, &event);
        self.clock_offsets.count(&event);
        if basis.options.period.contains(&event.at()) {
            self.denials.count(&event, basis.state);
        }
        if matches!(event.kind(), EventKind::Blocked | EventKind::Unblocked) {
            self.blocks.push(event);
        }
    }

    fn add(&mut self, other: Self) {
        self.denied += other.denied;
        self.late += other.late;
        self.newer += other.newer;
        self.undated += other.undated;
        self.tally.add(other.tally);
        self.denials.add(other.denials);
        self.versions.add(other.versions);
        self.processes.add(other.processes);
        self.blocks.extend(other.blocks);
        self.clock_offsets.add(other.clock_offsets);
        for (withdrawn, more) in self.withdrawn.iter_mut().zip(other.withdrawn) {
            withdrawn.add(more);
        }
    }
}

/// The state of the sequential pass, which joins the checked chunks in order.
struct Joined<'a> {
    chain: ChainVerifier,
    merkle: MerkleAccumulator,
    counts: Counts,
    retractions: Vec<Retraction>,
    omissions: Omissions,
    /// Every anchor in the ledger, by its size.
    anchors: BTreeMap<u64, Vec<&'a RecordsAnchor>>,
    /// The anchors that match these records.
    held: Vec<RecordsAnchor>,
}

impl Joined<'_> {
    /// Adds the next chunk, and verifies that its lines continue the chain.
    fn take(&mut self, chunk: CheckedChunk) -> Result<(), RecordsError> {
        for (line, leaf) in &chunk.lines {
            self.chain.link(line).map_err(VerifyError::from)?;
            self.merkle.push_leaf(*leaf);
            for anchor in self.anchors.get(&line.seq).into_iter().flatten() {
                if anchor.root == self.merkle.root() {
                    self.held.push((*anchor).clone());
                }
            }
        }

        self.counts.add(chunk.counts);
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
struct CheckedChunk {
    lines: Vec<(Line<'static>, LeafHash)>,
    counts: Counts,
    retractions: Vec<Retraction>,
    omissions: Omissions,
    /// The first line that is not a record or has the wrong hash.
    bad: Option<Vec<u8>>,
}

impl CheckedChunk {
    fn of(chunk: &[u8], basis: &Basis<'_>) -> Self {
        let mut found = Self {
            lines: Vec::new(),
            counts: Counts::new(basis),
            retractions: Vec::new(),
            omissions: Omissions::default(),
            bad: None,
        };
        let mut assessor = Assessor::new(basis.state, &[]).with_clock_offsets(basis.clock_offsets);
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

            found.counts.count(record, &mut assessor, basis);
            if let Some(event) = record.event() {
                found.omissions.count(&event);
                if !is_retracted(record, basis.retractions) {
                    found.counts.count_event(record, event, basis);
                }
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
    basis: &Basis<'_>,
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
            scope.spawn(move || check_chunks(chunks, basis, &sender));
        }
        drop(sender);

        // Chunks finish in any order, so hold each back until its predecessors have been joined.
        let (mut waiting, mut next) = (BTreeMap::new(), 0);
        for (number, chunk) in checked {
            waiting.insert(number, chunk);
            while let Some(chunk) = waiting.remove(&next) {
                joined.take(chunk.map_err(ReadLineError::Io)?)?;
                next += 1;
            }
        }
        Ok(())
    })
}

type NumberedChunk = (u64, io::Result<CheckedChunk>);

fn check_chunks<R: Read>(
    chunks: &Mutex<Chunks<R>>,
    basis: &Basis<'_>,
    sender: &SyncSender<NumberedChunk>,
) {
    let mut buffer = vec![0; CHUNK];
    loop {
        let mut source = chunks.lock();
        let (number, lines) = (source.next, source.read(&mut buffer));
        drop(source);

        let checked = match lines {
            Ok([]) => return,
            lines => lines.map(|lines| CheckedChunk::of(lines, basis)),
        };
        // The receiver hangs up after the first error.
        if sender.send((number, checked)).is_err() {
            return;
        }
    }
}
