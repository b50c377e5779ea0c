//! Fetching entries, storing them, and matching them with the host's checkpoint.

use std::sync::Arc;
use std::time::Duration;

use super::{LedgerCopy, Writer};
use crate::error::CopyError;
use crate::heads::signers_tag;
use crate::history::contains;
use crate::protocol::codes;
use crate::restore;
use crate::store::place::{known_checkpoint, lacks_attestations};
use crate::transport::connection::{HostConnection, HostError, SeenSigners};
use althing::chain::line::{Head, Line};
use althing::internal::ledger::{Progress, REPLAY_WINDOW};
use althing::internal::quorum::vouched_at;
use althing::keys::MlDsaVerifier;
use althing::ledger::{LedgerError, LedgerView, LedgerWriter};
use althing::replay::ReplayProblem;
use althing::storage::{FileStore, OpenError, Upstream};
use althing::{Checkpoint, Entry, Event, LedgerId, Timestamp};

/// Attempts to get a checkpoint that fits: the host may change its key or its term between two requests.
const TRIES: usize = 3;

/// How fetching ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fetched {
    Everything,
    /// The host has fewer entries than this replica.
    HostIsShorter,
    /// The host's next line does not continue this replica's chain.
    Unlinked,
}

impl LedgerCopy {
    /// The ledger as it is on disk, including what other processes stored or switched to.
    pub(crate) fn current(&mut self) -> Result<LedgerView, LedgerError> {
        if let Some(view) = self.view.take() {
            if let Ok(next) = view.read_on(&self.files(), self.loader.verifier().as_ref()) {
                return Ok(self.view.insert(next.unwrap_or(view)).clone());
            }
            self.writer = None;
            self.began_anew.set(true);
        }

        self.finish_interrupted_switch()?;
        let view = if self.verifies_all {
            self.loader.replay(None)?
        } else {
            self.loader.open(self.checked)?
        };
        Ok(self.view.insert(view).clone())
    }

    /// As [`current`](Self::current); `None` before the first entry.
    pub(crate) fn existing(&mut self) -> Result<Option<LedgerView>, LedgerError> {
        use OpenError::{NotFound, NotInitialized};
        match self.current() {
            Err(LedgerError::Open(NotFound { .. } | NotInitialized { .. })) => Ok(None),
            view => view.map(Some),
        }
    }

    /// Runs `work` under the write lock.
    pub(crate) fn write<T>(
        &mut self,
        work: impl FnOnce(&mut Writer) -> Result<T, LedgerError>,
    ) -> Result<T, LedgerError> {
        let resume = |mut writer: Writer| writer.resume(self.wait).is_ok().then_some(writer);
        let mut writer = match self.writer.take().and_then(resume) {
            Some(writer) => writer,
            None => {
                let view = self.current()?;
                LedgerWriter::open_after(&view, &self.files(), self.wait, self.loader.verifier())?
            }
        };

        // After a failure the writer is dropped: opening it again recovers a half-written batch.
        let result = work(&mut writer)?;
        self.view = Some(LedgerView::of(&writer));
        writer.release();
        self.writer = Some(writer);
        Ok(result)
    }

    /// Opens the writer ahead of time. Opening it calls fsync, which would otherwise delay the next revocation.
    pub(crate) fn prepare_writer(&mut self) {
        if self.writer.is_none() {
            // A failure matters only once there is something to store.
            let _ = self.write(|_| Ok(()));
        }
    }

    /// Drops the writer with its state. The next write opens one from the view.
    pub(crate) fn close_writer(&mut self) {
        self.writer = None;
    }

    /// Verifies and stores the lines that follow `after`, unless another process was faster.
    pub(crate) fn store(&mut self, after: Head, lines: &[u8]) -> Result<(), LedgerError> {
        if after == Head::GENESIS {
            let store = FileStore::create(&self.dir)?;
            // Mark the directory before its first entry is stored, so that it is never mistaken for the host's, or
            // for the whole history.
            self.local().mark_copy()?;
            self.local().mark_unfinished(None)?;
            let mut writer = LedgerWriter::begin_copy(store, lines, self.loader.verifier())?;
            self.view = Some(LedgerView::of(&writer));
            writer.release();
            self.writer = Some(writer);
            return Ok(());
        }
        self.write(|writer| {
            if *writer.head() != after {
                return Ok(());
            }
            writer.copy_on(lines)
        })
    }

    /// As [`store`](Self::store), for the cache of `database`, which gets the lines first.
    pub(crate) fn store_through(
        &mut self,
        database: Arc<dyn Upstream>,
        after: Head,
        lines: &[u8],
    ) -> Result<(), LedgerError> {
        // This writer is not kept, because after a failover the directory follows the new host without its database.
        let view = self.current()?;
        let mut writer =
            LedgerWriter::open_after(&view, &self.files(), self.wait, self.loader.verifier())?;
        writer.follow(database, self.wait)?;

        let stored = match *writer.head() == after {
            true => writer.copy_on(lines),
            false => Ok(()),
        };
        writer.release();
        stored
    }

    /// Stores everything that continues the local history.
    pub(super) fn fetch(&mut self, host: &dyn HostConnection) -> Result<Fetched, CopyError> {
        let fetched = self.fetch_batches(host);
        self.loader.report(Progress::Ended);
        fetched
    }

    fn fetch_batches(&mut self, host: &dyn HostConnection) -> Result<Fetched, CopyError> {
        let mut entries_in_memory = 0;
        loop {
            let view = self.existing()?;
            self.check_group(view.as_ref().map(|view| view.state.ledger))?;
            let head = view.map_or(Head::GENESIS, |view| view.head);
            let lines = match host.entries(head.seq, Duration::ZERO) {
                Err(error) if error.code() == codes::ENTRIES_AFTER => {
                    return Ok(Fetched::HostIsShorter);
                }
                lines => lines?,
            };
            if lines.is_empty() && head != Head::GENESIS {
                return Ok(Fetched::Everything);
            }

            let first = split_lines(&lines).next().map(Line::decode);
            let Some(Ok(first)) = first else {
                return Err(CopyError::unverified("expected ledger entries"));
            };
            self.check_group(founded(&first))?;

            match self.store(head, &lines) {
                Err(LedgerError::Replay(error)) => {
                    // A revocation before the refused entry still counts.
                    let good = batches_before(&lines, error.seq);
                    if !good.is_empty() {
                        let _ = self.store(head, good);
                    }
                    if matches!(*error.problem, ReplayProblem::Chain(_)) {
                        return Ok(Fetched::Unlinked);
                    }
                    return Err(LedgerError::Replay(error).into());
                }
                stored => stored?,
            }

            let entries = self.view.as_ref().map_or(0, |view| view.head.seq);
            self.loader.report(Progress::Fetched(entries));
            entries_in_memory += entries.saturating_sub(head.seq);
            if entries_in_memory >= REPLAY_WINDOW {
                self.write(|writer| {
                    writer.page_out();
                    Ok(())
                })?;
                entries_in_memory = 0;
            }
        }
    }

    pub(crate) fn check_group(&self, found: Option<LedgerId>) -> Result<(), CopyError> {
        match (self.group, found) {
            (Some(expected), Some(found)) if expected != found => {
                Err(CopyError::OtherGroup { expected, found })
            }
            _ => Ok(()),
        }
    }

    fn fetch_or_diagnose(&mut self, host: &dyn HostConnection) -> Result<Fetched, CopyError> {
        match self.fetch(host) {
            Err(CopyError::Ledger(error)) => Err(self.diagnose(host, error)),
            fetched => fetched,
        }
    }

    /// Asks for the checkpoint, without the signatures that this process has verified already. A change of history is
    /// judged by all signatures, so those are left out only while the histories agree.
    fn ask_checkpoint(
        &self,
        host: &dyn HostConnection,
        fetched: Fetched,
    ) -> Result<Checkpoint, HostError> {
        match (&self.verified, &self.view, fetched) {
            (Some(known), Some(view), Fetched::Everything) if *known.head() == view.tree_head() => {
                let key = self.key.as_ref();
                let caller = key.and_then(|key| key.head_signer(&view.state).ok());
                let tag = signers_tag(known, caller);
                host.checkpoint(Some(SeenSigners { caller, tag }))
            }
            _ => host.checkpoint(None),
        }
    }

    /// Brings the replica up to date. Returns it with a checkpoint of its history that the host has signed.
    pub(super) fn pull(
        &mut self,
        host: &dyn HostConnection,
        now: Timestamp,
    ) -> Result<(LedgerView, Checkpoint), CopyError> {
        if let Ok(Some(view)) = self.existing() {
            restore::check_may_report(host, &self.dir, &view)?;
        }

        let mut failure = CopyError::Unsigned;
        for _ in 0..TRIES {
            let mut fetched = self.fetch_or_diagnose(host)?;
            let shown = self.ask_checkpoint(host, fetched);
            let mut view = self.current()?;
            if fetched == Fetched::HostIsShorter && restore::supply(host, &self.dir, &view) {
                continue;
            }
            let shown = shown?;
            let head = *shown.head();
            if fetched == Fetched::Everything && head.tree.size > view.head.seq {
                fetched = self.fetch_or_diagnose(host)?;
                view = self.current()?;
            }

            let (expected, found) = (view.state.ledger, head.origin.ledger);
            if expected != found {
                return Err(CopyError::OtherGroup { expected, found });
            }
            if head.origin.term < view.state.term {
                failure = CopyError::former(&view.state);
                continue;
            }
            if lacks_attestations(&self.dir, &shown, &view.state) {
                let problem = "a checkpoint that the cluster's quorum has not attested";
                return Err(CopyError::unverified(problem));
            }

            let is_ours =
                head.origin.term == view.state.term && contains(&view, &self.files(), head.tree)?;
            if !is_ours || (fetched == Fetched::HostIsShorter && self.discards_history) {
                self.switch(host, &shown, &view, now)?;
                view = self.current()?;
            } else if fetched == Fetched::Unlinked {
                failure = CopyError::unverified("the entries do not continue this ledger");
                continue;
            } else if fetched == Fetched::HostIsShorter {
                let known = known_checkpoint(&self.dir).map(|known| *known.head());
                if known.is_some_and(|known| {
                    known.origin == head.origin && known.tree.size > head.tree.size
                }) {
                    return Err(restore::host_is_behind(head.tree.size, view.head.seq));
                }
            }

            if vouched_at(&shown, &view.state, &MlDsaVerifier).is_some() {
                self.local().mark_finished();
                return Ok((view, shown));
            }
        }
        Err(failure)
    }
}

pub(super) fn split_lines(lines: &[u8]) -> impl Iterator<Item = &[u8]> {
    let lines = lines.split(|byte| *byte == b'\n');
    lines.filter(|line| !line.is_empty())
}

/// The whole batches at the start of `lines` that end before entry `seq`.
fn batches_before(lines: &[u8], seq: u64) -> &[u8] {
    let (mut read, mut end) = (0, 0);
    for raw in lines.split(|byte| *byte == b'\n') {
        let Some(line) = Line::decode(raw).ok().filter(|line| line.seq < seq) else {
            break;
        };
        read += raw.len() + 1;
        if line.batch.is_last() {
            end = read;
        }
    }
    lines.get(..end).unwrap_or_default()
}

/// The ledger id, if the line is a ledger's first entry.
fn founded(line: &Line<'_>) -> Option<LedgerId> {
    let entry = (line.seq == 1).then(|| Entry::read(line))?;
    match entry.ok()?.event {
        Event::LedgerCreated(genesis) => Some(LedgerId::of_founding(genesis.statement.as_str())),
        _ => None,
    }
}
