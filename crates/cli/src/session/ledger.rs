//! The ledger's files, for commands that create them or read them without the rules.

use std::path::Path;

use super::CliSession;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::state_directory::gone;
use althing::authorization::{HeadError, PinnedHead};
use althing::chain::line::Line;
use althing::chain::lines::{LineEnding, LineReader};
use althing::ledger::LedgerView;
use althing::ledger::clock::system_time;
use althing::rules::Event;
use althing::storage::{LedgerFiles, LedgerReader, OpenError, check_exists};
use althing::values::id::LedgerId;
use althing_views::layout::escaped;

fn head_of(view: &LedgerView) -> PinnedHead {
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
        let pinned = self
            .memory
            .heads()
            .map(|heads| heads.advance(&self.ledger, &head_of(view)));
        self.warn_unpinned(pinned.and_then(Result::err));
    }

    /// Says once that the head can't be pinned. What was asked for is done anyway.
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

    /// Forgets what was seen in the ledger's place, and of the ledger with this id.
    pub fn forget(&self, id: Option<LedgerId>) -> Result<(), CliError> {
        self.memory.forget(&self.ledger, id)
    }

    /// A ledger that was seen here and is none any more was cut off, whatever the place looks like now.
    pub fn unless_gone(&self, failure: CliError) -> CliError {
        let is_missing = ["ledger.not-found", "ledger.not-initialized"];
        if !is_missing.contains(&failure.code.as_str()) {
            return failure;
        }
        self.refuse_gone().err().unwrap_or(failure)
    }

    /// Refuses a place without a ledger where one was seen.
    pub fn refuse_gone(&self) -> Result<(), CliError> {
        match self.memory.of_path(&self.ledger)? {
            Some(seen) => Err(gone(&seen)),
            None => Ok(()),
        }
    }

    /// Opens the ledger for reading, if its whole chain is intact. The rules judge nothing: this also reads what a newer
    /// version wrote.
    pub fn reader(&self) -> Result<LedgerReader, CliError> {
        let reader = self.reader_to_examine()?;
        check_intact(&reader)?;
        if let (Some(ledger), Some(tip)) = (ledger_of(&reader)?, reader.tip()) {
            let read = PinnedHead::new(ledger, tip.head, 0, system_time());
            if self.check_pinned(&self.ledger, &read).is_err() {
                // Only the rules can tell whether there is another host.
                self.view()?;
            }
        }
        Ok(reader)
    }

    /// The ledger's lines, if its whole chain is intact.
    pub fn files(&self) -> Result<LedgerFiles, CliError> {
        self.reader()?;
        Ok(LedgerFiles::of_dir(&self.ledger))
    }

    /// Opens the ledger as it is, damaged or not, and holds it to nothing.
    pub fn reader_to_examine(&self) -> Result<LedgerReader, CliError> {
        self.catch_up()?;
        LedgerReader::open(&self.ledger).map_err(|error| self.unless_gone(error.into()))
    }

    /// The directory of the ledger, of which nothing is read yet.
    pub fn dir(&self) -> Result<&Path, CliError> {
        self.catch_up()?;
        check_exists(&self.ledger).map_err(|error: OpenError| self.unless_gone(error.into()))?;
        Ok(&self.ledger)
    }
}

/// Refuses a ledger of which anything that was looked at is damaged.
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

/// Hands over the complete lines of an intact ledger, without their line feeds, until `each` says false.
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

/// The id of a ledger, told by its founding; `None` where it has none that this version reads.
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
