//! The ledger's files, for commands that create them or read them without the rules.

use std::path::Path;

use super::{CliSession, IntactHistory};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::state_directory::gone;
use althing::authorization::{HeadError, PinnedHead, PinnedHeads};
use althing::chain::line::Line;
use althing::chain::lines::{LineEnding, LineReader};
use althing::internal::side_files::PENDING_STOPS;
use althing::internal::storage::{LedgerReader, check_exists};
use althing::ledger::LedgerView;
use althing::ledger::clock::system_time;
use althing::rules::Event;
use althing::storage::{LedgerFiles, OpenError};
use althing::values::id::LedgerId;
use althing_hosting::internal::codes;
use althing_views::layout::escaped;

pub(super) fn head_of(view: &LedgerView) -> PinnedHead {
    PinnedHead::new(view.state.ledger, view.head, view.state.term, system_time())
}

impl CliSession {
    /// Verifies the ledger in `dir`, which is about to be imported, against the heads that are pinned here.
    pub fn check_import(&self, dir: &Path, view: &LedgerView) -> Result<(), CliError> {
        self.check_pinned(dir, &head_of(view))
    }

    fn check_pinned(&self, dir: &Path, head: &PinnedHead) -> Result<(), CliError> {
        self.memory
            .with_heads(|heads| heads.verify(&self.ledger, head, &LedgerFiles::of_dir(dir)))
    }

    /// Pins the head of a ledger that this command has created.
    pub fn pin_created(&self, view: &LedgerView) {
        let head = head_of(view);
        let pin = |heads: PinnedHeads| heads.advance(&self.ledger, &head).and(heads.trust(&head));
        self.warn_unpinned(self.memory.heads().and_then(|heads| pin(heads).err()));
    }

    /// A new state directory knows nothing of the founding or joining, but the member's key shows it.
    pub(super) fn trust_own_group(&self, view: &LedgerView) {
        let is_trusted = self.memory.trusts(view.state.ledger).unwrap_or(true);
        if !is_trusted && !self.is_copy() && self.is_member_of(&view.state) {
            self.pin_created(view);
        }
    }

    /// Makes the command's pins durable, after it has printed its answer.
    pub fn finish_pinning(&self) {
        if let Some(heads) = self.memory.heads() {
            heads
                .take_warnings()
                .for_each(|it| self.warn(&escaped(&it)));
            self.warn_unpinned(heads.sync().err());
        }
    }

    /// Warns of the damaged files that commands work around.
    pub fn warn_of_damage(&self) {
        for store in [self.keys.clone(), self.keys.machine_keys()] {
            for (_, error) in store.damaged() {
                self.warn(&escaped(&error.to_string()));
            }
        }
        if let Err(error) = PENDING_STOPS.load::<serde::de::IgnoredAny>(&self.ledger)
            && error.kind() == std::io::ErrorKind::InvalidData
        {
            self.warn(&escaped(&error.to_string()));
        }
    }

    /// Warns, once per command, that the head can't be pinned. The command still goes ahead.
    pub(super) fn warn_unpinned(&self, error: Option<HeadError>) {
        let reason = error.map(|error| error.to_string());
        if let Some(reason) = reason.as_deref().or(self.memory.problem())
            && !self.is_forgetful.replace(true)
        {
            self.warn(&format!(
                "the ledger's head can't be pinned: {}; name another directory with --state DIR or ALTHING_STATE",
                escaped(reason)
            ));
        }
    }

    /// Removes the heads pinned for this directory and for the ledger with this id.
    pub fn forget(&self, id: Option<LedgerId>) -> Result<(), CliError> {
        self.memory.forget(&self.ledger, id)
    }

    /// Reports a missing ledger as truncated if a head is pinned for its directory. Other failures pass through.
    pub fn unless_gone(&self, failure: CliError) -> CliError {
        let is_missing = [codes::LEDGER_NOT_FOUND, codes::LEDGER_NOT_INITIALIZED];
        if !is_missing.contains(&failure.code.as_str()) {
            return failure;
        }
        self.refuse_gone().err().unwrap_or(failure)
    }

    /// Fails if a head is pinned for this directory. Call it when the directory has no ledger.
    pub fn refuse_gone(&self) -> Result<(), CliError> {
        match self.memory.of_path(&self.ledger)? {
            Some(seen) => Err(gone(&seen)),
            None => Ok(()),
        }
    }

    /// Opens the ledger for reading, if its whole hash chain is intact. The entries are not checked against the rules,
    /// so this also reads ledgers that a newer version wrote.
    pub fn reader(&self) -> Result<LedgerReader, CliError> {
        let reader = self.reader_to_examine()?;
        check_intact(&reader)?;
        if let (Some(ledger), Some(tip)) = (ledger_of(&reader)?, reader.tip()) {
            let read = PinnedHead::new(ledger, tip.head, 0, system_time());
            if self.check_pinned(&self.ledger, &read).is_err() {
                // A failover may explain the mismatch, and only a replay under the rules can tell.
                self.view()?;
            }
        }
        Ok(reader)
    }

    /// As [`reader`](Self::reader), but it takes the snapshot's word for the segments that have not changed since, and
    /// so reads only the newest entries. The state is for looking up names and proposals, and not for a decision.
    pub fn history(&self) -> Result<IntactHistory, CliError> {
        self.catch_up()?;
        let Some(view) = self.builder().view_from_snapshot() else {
            return IntactHistory::without_rules(&self.reader()?);
        };
        if self.check_pinned(&self.ledger, &head_of(&view)).is_err() {
            // A failover may explain the mismatch, and only the node can tell.
            self.view()?;
        }
        Ok(IntactHistory {
            entries: view.head.seq,
            state: Some(view.state),
        })
    }

    /// The ledger's lines, if its whole chain is intact.
    pub fn files(&self) -> Result<LedgerFiles, CliError> {
        self.reader()?;
        Ok(LedgerFiles::of_dir(&self.ledger))
    }

    /// Opens the ledger even if it is damaged, without verifying it against the pinned head.
    pub fn reader_to_examine(&self) -> Result<LedgerReader, CliError> {
        self.catch_up()?;
        LedgerReader::open(&self.ledger).map_err(|error| self.unless_gone(error.into()))
    }

    /// The ledger's directory, after fetching new entries and checking that the ledger exists.
    pub fn dir(&self) -> Result<&Path, CliError> {
        self.catch_up()?;
        check_exists(&self.ledger).map_err(|error: OpenError| self.unless_gone(error.into()))?;
        Ok(&self.ledger)
    }
}

/// Fails if the reader has found any damage.
pub fn check_intact(reader: &LedgerReader) -> Result<(), CliError> {
    match reader.refusal() {
        None => Ok(()),
        Some(refusal) => {
            let message = refusal.to_string();
            let failure = CliError::new(ExitReason::ChainBroken, refusal.code, message);
            Err(failure.hint("`althing verify` lists everything that is wrong"))
        }
    }
}

/// Calls `each` with every complete line of an intact ledger, without its line feed, until `each` returns false.
pub fn each_line(
    reader: &LedgerReader,
    mut each: impl FnMut(&[u8]) -> Result<bool, CliError>,
) -> Result<(), CliError> {
    let mut lines = LineReader::new(reader.reader());
    loop {
        let line = lines.next_line().map_err(|error| {
            CliError::new(ExitReason::ChainBroken, error.code(), error.to_string())
        })?;
        match line.filter(|line| line.ending == LineEnding::LineFeed) {
            Some(line) if each(line.bytes)? => {}
            _ => return Ok(()),
        }
    }
}

/// The ledger's id, derived from its founding statement; `None` if this version can't read that statement.
pub(super) fn ledger_of(reader: &LedgerReader) -> Result<Option<LedgerId>, CliError> {
    let mut id = None;
    each_line(reader, |raw| {
        let line = Line::decode(raw).ok();
        let event = line.and_then(|it| Event::read(it.operation, it.data).ok());
        if let Some(Event::LedgerCreated(genesis)) = event {
            id = Some(LedgerId::of_founding(genesis.statement.as_str()));
        }
        Ok(false)
    })?;
    Ok(id)
}
