//! Combines a ledger's view with its local facts. The work is done once per change, not once per question.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use super::dropped::target_with;
use super::facts::{Facts, FactsCache, Stamp};
use super::fault::ReportedFault;
use super::markers::{Marker, Note};
use super::pending::PendingMarker;
use super::pinned::{is_entry, verify_entry};
use super::quorum::vouched_at;
use super::{
    Block, DroppedDecision, Fault, HeadError, Installation, PinnedHead, Role, verify_tree_head,
};
use crate::chain::checkpoint::Checkpoint;
use crate::chain::line::Head;
use crate::chain::lines::LineReader;
use crate::rules::State;
use crate::rules::revoked_agents::RevokedAgents;
use crate::rules::tree_head::TreeHead;
use crate::storage::backend::Storage;
use crate::storage::side_files;
use crate::storage::{LedgerFiles, files, stalls};
use crate::values::digest::Digest;
use crate::values::key::SignatureVerifier;
use crate::values::time::{Seconds, Timestamp};
use crate::view::{LedgerError, LedgerView};

/// The verified local facts that apply to one head. They don't depend on the clock.
#[derive(Debug)]
pub(crate) struct Snapshot {
    pub(super) role: Role,
    /// When the host last signed, or a cluster last had its quorum.
    pub(super) confirmed_at: Option<Timestamp>,
    /// How many entries the host had signed then.
    pub(super) signed_size: Option<u64>,
    /// On a copy: when the checkpoint that came with it was signed.
    pub(super) copied_at: Option<Timestamp>,
    /// The most serious first.
    pub(super) faults: Vec<ReportedFault>,
    /// How the ledger differs from a head that was seen earlier, and that head if it is known.
    pub(super) rollback: Option<(HeadError, Option<Head>)>,
    /// True while the ledger is still being copied here.
    pub(super) is_unfinished: bool,
    /// Ordered by digest.
    pub(super) blocks: Vec<Block>,
    /// The periods of the blocks that have ended, by the digest of their subject.
    pub(super) lifted_blocks: BTreeMap<Digest, Vec<std::ops::Range<Timestamp>>>,
    pub(super) unrecorded_stops: Vec<DroppedDecision>,
    /// The stops that were pending, each with the period in which it denied here.
    pub(super) past_stops: Vec<PendingMarker>,
    pub(super) override_period: Option<std::ops::Range<Timestamp>>,
    pub(super) max_staleness: Option<Seconds>,
    /// Computed on the first question that involves a delegation.
    pub(super) revoked_agents: OnceLock<RevokedAgents>,
    head: Head,
    is_stalled: bool,
    /// The checkpoint's head and the Unix time of its signature, if that signature is valid.
    vouched: Option<(TreeHead, u64)>,
    pub(super) facts: Arc<Facts>,
}

impl Snapshot {
    fn add(&mut self, marker: Marker, note: &Note, state: &State) {
        match marker {
            Marker::Block(digest) => {
                let target = target_with(digest, note, state);
                self.blocks.push(Block::of(digest, target, note));
            }
            Marker::LiftedBlock {
                subject,
                from,
                until,
            } => {
                let periods = self.lifted_blocks.entry(subject).or_default();
                periods.push(from..until);
            }
            Marker::Pending(stop) => match stop.recorded_at(state) {
                Some(at) => self.past_stops.extend(stop.ended_at(at, note)),
                None => self.unrecorded_stops.extend(stop.in_force(note, state)),
            },
            Marker::WasPending(stop) => {
                let end = stop.recorded_at(state).unwrap_or(stop.until);
                self.past_stops.extend(stop.ended_at(end, note));
            }
            Marker::UnstoredStop => self.faults.push(ReportedFault {
                fault: Fault::CannotStore,
                term: state.term,
                size: 0,
                detail: "a stop that enough members have signed could not be saved".to_owned(),
            }),
            Marker::Fault { fault, term, size } => {
                let detail = note.text.clone();
                let reported = ReportedFault {
                    fault,
                    term,
                    size,
                    detail,
                };
                let is_relevant = match fault {
                    // A replica that became the host has no connection left to be faulty.
                    Fault::Unreachable
                    | Fault::LoginRefused
                    | Fault::Omitted
                    | Fault::NoPeer
                    | Fault::KeyRotated
                    | Fault::TokenRefused => self.role == Role::Replica,
                    // A host that became a replica no longer signs for the group.
                    Fault::MissingKey => matches!(self.role, Role::Host | Role::Copy),
                    _ => true,
                };
                if is_relevant && reported.applies_to(state) {
                    self.faults.push(reported);
                }
            }
            Marker::Override { from, until } => {
                self.override_period =
                    Some(from..until.min(from.saturating_add(Installation::MAX_OVERRIDE)));
            }
            Marker::DroppedRevocation { .. } | Marker::DroppedFreeze { .. } => {
                self.unrecorded_stops
                    .extend(DroppedDecision::in_force(marker, note, state));
            }
            Marker::Export(entries) if self.role == Role::Host && state.entries <= entries => {
                self.role = Role::Copy;
            }
            Marker::Quorum(at) if self.role == Role::ClusterNode => {
                self.confirmed_at = self.confirmed_at.max(Some(at));
            }
            Marker::Unfinished(entries) => self.is_unfinished |= state.entries < entries,
            Marker::Copy | Marker::Export(_) | Marker::Quorum(_) => {}
        }
    }

    fn add_checkpoint<S: Storage>(&mut self, view: &LedgerView, files: &LedgerFiles<S>) {
        let Some((head, signed_at)) = self.vouched else {
            return;
        };
        let signed_at = Timestamp::from_micros(signed_at.saturating_mul(1_000_000));

        // A copy's checkpoint only dates it. One that does not match is for `althing verify` to report.
        if self.role == Role::Copy {
            if verify_tree_head(&head, view, files).is_ok() {
                self.copied_at = signed_at;
            }
            return;
        }

        // A checkpoint that is shorter than the ledger was verified when replication stored it. Verifying it again
        // would read the ledger after each new entry.
        if head.tree.size >= view.head.seq
            && let Err(error) = verify_tree_head(&head, view, files)
        {
            self.rollback.get_or_insert((error, None));
            return;
        }

        self.confirmed_at = self.confirmed_at.max(signed_at);
        self.signed_size = Some(head.tree.size);
    }

    pub(super) fn has(&self, fault: Fault) -> bool {
        self.faults.iter().any(|reported| reported.fault == fault)
    }

    /// Refuses a write that would fork the group's history.
    pub(crate) fn check_writable(&self) -> Result<(), LedgerError> {
        // Use the role on disk, in which the host's own export is still a host: appending to the export is how a
        // restore goes live.
        let role = self.facts.role;
        if role != Role::Host {
            let source = io::Error::new(
                io::ErrorKind::PermissionDenied,
                format!(
                    "it is a {role}, and only the host may append to it: send the statement to the host"
                ),
            );
            let path = "this ledger".into();
            return Err(crate::storage::OpenError::Io { path, source }.into());
        }

        match self.rollback {
            Some((_, Some(head))) => Err(LedgerError::OtherHistory(head)),
            _ if self.is_unfinished => Err(LedgerError::Behind),
            _ if self.has(Fault::HostBehind) || self.has(Fault::Fork) || self.has(Fault::Moved) => {
                Err(LedgerError::Behind)
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn rollback(&self) -> Option<&HeadError> {
        self.rollback.as_ref().map(|(error, _)| error)
    }
}

/// The head of the stored checkpoint and the Unix time of its signature, if the host or the cluster signed it in this
/// term.
fn vouched_head(
    facts: &Facts,
    state: &State,
    verifier: &dyn SignatureVerifier,
) -> Option<(TreeHead, u64)> {
    let checkpoint = Checkpoint::parse(facts.checkpoint.as_ref()?.as_bytes()).ok()?;
    let signed_at = vouched_at(&checkpoint, state, verifier)?;
    let head = *checkpoint.head();
    (head.origin.term == state.term).then_some((head, signed_at))
}

/// Keeps the [`Snapshot`] of one open ledger.
#[derive(Debug)]
pub(crate) struct Monitor {
    installation: Installation,
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    facts: FactsCache,
    snapshot: Option<Arc<Snapshot>>,
    /// `checked` and `pinned` are heads that the ledger must contain. They are cleared once verified, because an open
    /// ledger only moves forward.
    checked: Option<Head>,
    pinned: Vec<PinnedHead>,
    max_staleness: Option<Seconds>,
}

impl Monitor {
    pub(crate) fn new(dir: &Path, checked: Option<Head>) -> Self {
        Self {
            installation: Installation::at(dir),
            known: Mutex::new(Known {
                checked,
                ..Known::default()
            }),
        }
    }

    pub(crate) fn max_staleness(&self) -> Option<Seconds> {
        self.known.lock().max_staleness
    }

    pub(crate) fn set_max_staleness(&self, limit: Option<Seconds>) {
        let mut known = self.known.lock();
        known.max_staleness = limit;
        known.snapshot = None;
    }

    /// Replaces the heads that the ledger has to contain.
    pub(crate) fn require(&self, pinned: Vec<PinnedHead>) {
        let mut known = self.known.lock();
        known
            .checked
            .take_if(|checked| pinned.iter().any(|pinned| pinned.head() == *checked));
        known.pinned = pinned;
        known.snapshot = None;
    }

    /// The current facts. Call this before taking the view: a checkpoint is stored after its entries, so in the
    /// other order the ledger could seem too short for it.
    pub(crate) fn facts(&self) -> io::Result<Arc<Facts>> {
        let dir = &self.installation.dir;
        let stamp = Stamp::of(dir);
        self.known.lock().facts.get(dir, stamp)
    }

    pub(crate) fn snapshot<S: Storage>(
        &self,
        facts: &Arc<Facts>,
        view: &LedgerView,
        files: &LedgerFiles<S>,
        verifier: &dyn SignatureVerifier,
    ) -> Arc<Snapshot> {
        let mut known = self.known.lock();
        let is_stalled = stalls::is_stalled();
        if let Some(last) = &known.snapshot
            && last.is_stalled == is_stalled
            && last.head == view.head
            && Arc::ptr_eq(&last.facts, facts)
        {
            return Arc::clone(last);
        }

        // A new block or stop should not wait for the same checkpoint to be parsed and verified again.
        let vouched = match &known.snapshot {
            Some(last) if last.head == view.head && last.facts.checkpoint == facts.checkpoint => {
                last.vouched
            }
            _ => vouched_head(facts, &view.state, verifier),
        };

        let mut snapshot = Snapshot {
            role: facts.role,
            confirmed_at: None,
            signed_size: None,
            copied_at: None,
            faults: Vec::from_iter(is_stalled.then(ReportedFault::stalled_disk)),
            rollback: known.verify_heads(view, files).err(),
            is_unfinished: false,
            blocks: Vec::new(),
            lifted_blocks: BTreeMap::new(),
            unrecorded_stops: Vec::new(),
            past_stops: Vec::new(),
            override_period: None,
            max_staleness: known.max_staleness,
            revoked_agents: OnceLock::new(),
            head: view.head,
            is_stalled,
            vouched,
            facts: Arc::clone(facts),
        };

        for (marker, note) in &facts.markers {
            snapshot.add(*marker, note, &view.state);
        }
        snapshot
            .faults
            .extend(facts.unknown.iter().map(|name| ReportedFault {
                fault: Fault::UpgradeRequired,
                term: view.state.term,
                size: 0,
                detail: format!("the file {name}"),
            }));

        snapshot
            .faults
            .sort_by_key(|reported| reported.fault.rank());
        snapshot.blocks.sort_by_key(|block| block.digest);

        snapshot.add_checkpoint(view, files);
        Arc::clone(known.snapshot.insert(Arc::new(snapshot)))
    }
}

impl Known {
    fn verify_heads<S: Storage>(
        &mut self,
        view: &LedgerView,
        files: &LedgerFiles<S>,
    ) -> Result<(), (HeadError, Option<Head>)> {
        let state = &view.state;
        for pinned in &self.pinned {
            let found = PinnedHead::new(state.ledger, view.head, state.term, state.now);
            pinned
                .verify(&found, files)
                .map_err(|error| (error, Some(pinned.head())))?;
        }
        self.pinned.clear();

        if let Some(checked) = self.checked
            && let Err(error) = verify_entry(checked, view.head, files)
            && !was_dropped(checked, files.dir(), state.term)
        {
            return Err((error, Some(checked)));
        }
        self.checked = None;
        Ok(())
    }
}

/// Returns whether a failover before `term` dropped this entry. A bare head doesn't say which term it is from, so only
/// the saved old history can tell a failover from a rollback.
pub(crate) fn was_dropped(entry: Head, dir: &Path, term: u64) -> bool {
    let children = |dir: &Path| files::list(dir).unwrap_or_default();
    let is_earlier = |name: &String| {
        let number = name.strip_prefix(side_files::OLD_HISTORY);
        number.is_some_and(|number| number.parse::<u64>().is_ok_and(|number| number < term))
    };
    let holds_entry = |segment: std::fs::File| {
        let mut lines = LineReader::new(segment);
        while let Ok(Some(line)) = lines.next_line() {
            if is_entry(line.bytes, entry) {
                return true;
            }
        }
        false
    };

    children(dir).into_iter().filter(is_earlier).any(|history| {
        let history = dir.join(history);
        children(&history)
            .iter()
            .any(|name| files::open(&history.join(name)).is_ok_and(holds_entry))
    })
}
