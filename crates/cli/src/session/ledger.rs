//! The one way to the ledger: whatever is read there is held to what this user saw of it before.
//!
//! Only `verify`, which lists what is wrong, looks first and holds the ledger to it afterwards.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::{Answer, CliSession, LedgerDesk, ask};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::remembered::{ReadLedger, gone};
use crate::style::escaped;
use althing::authorization::PinnedHead;
use althing::chain::entry::Entry;
use althing::chain::line::{Head, Line};
use althing::chain::lines::{LineEnding, LineReader};
use althing::keys::MlDsaVerifier;
use althing::ledger::clock::system_time;
use althing::ledger::{ClockError, LedgerView, LedgerWriter};
use althing::rules::{Command, Event};
use althing::storage::{
    FileStore, LedgerFiles, LedgerReader, OpenError, OpenOptions, check_exists,
};
use althing::values::id::LedgerId;
use althing::values::time::{Seconds, Timestamp};
use althing_hosting::internal::check_journal;

impl CliSession {
    /// The ledger as it is, with every entry judged by the rules. Signatures that were checked before are not checked
    /// again.
    ///
    /// # Errors
    /// Exit 12 where it is not what it was, or is gone.
    pub fn view(&self) -> Result<LedgerView, CliError> {
        self.catch_up()?;
        let known = self.memory.of_path(&self.ledger)?;
        self.view_behind(known.and_then(|it| it.checked()))
    }

    /// As [`view`](Self::view), with every signature checked, whatever was checked before.
    ///
    /// # Errors
    /// As [`view`](Self::view).
    pub fn view_anew(&self) -> Result<LedgerView, CliError> {
        self.catch_up()?;
        self.view_behind(None)
    }

    fn view_behind(&self, checked: Option<Head>) -> Result<LedgerView, CliError> {
        let view = LedgerView::open_checked(&self.ledger, &MlDsaVerifier, checked);
        let mut view = view.map_err(|error| self.unless_gone(error.into()))?;
        while let Err(mismatch) = self.hold(&ReadLedger::of(&view.state, view.head)) {
            // Another process may have appended and pinned more while this one was reading.
            let longer = view.read_on(&LedgerFiles::of_dir(&self.ledger), &MlDsaVerifier);
            view = longer.ok().flatten().ok_or(mismatch)?;
        }
        self.remember(&ReadLedger::of(&view.state, view.head));
        Ok(view)
    }

    /// The way to have something recorded: here, or by the host that this ledger is a copy from.
    pub fn writer(&self) -> Result<LedgerDesk, CliError> {
        if let Some(desk) = self.host_desk()? {
            return Ok(desk);
        }
        let writer = self.writer_here()?;
        if self.check_host(writer.state())? {
            check_journal(&self.ledger, &self.keys, &LedgerView::of(&writer))?;
            return Ok(LedgerDesk::Here(Box::new(writer)));
        }
        drop(writer);
        self.writer()
    }

    /// Opens the ledger for writing, once it is clear what time it is: before anything is signed. Where the last entry
    /// is old, the user is asked.
    fn writer_here(&self) -> Result<LedgerWriter<FileStore>, CliError> {
        let writer = self.writer_at_any_time()?;
        self.hold(&ReadLedger::of(writer.state(), *writer.head()))?;
        if self.global.now.is_some() {
            // The rules alone bind what a person says.
            return Ok(writer);
        }
        match writer.timestamp(system_time()) {
            Ok(_) => Ok(writer),
            Err(ClockError::Unconfirmed { head, now }) if self.may_ask() && is_time(head, now) => {
                writer.confirm_time(now);
                Ok(writer)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Opens the ledger for a program that runs on without anybody to ask: it reads whatever the time is, and writes
    /// once that is clear.
    /// There is none where another member writes the ledger.
    pub fn unattended_writer(&self) -> Result<Option<LedgerWriter<FileStore>>, CliError> {
        self.catch_up()?;
        if self.followed()?.is_some() {
            return Ok(None);
        }
        let writer = self.writer_at_any_time()?;
        if let Err(mismatch) = self.hold(&ReadLedger::of(writer.state(), *writer.head())) {
            let has_replicas = writer.state().host.url.is_some() && self.upstream.is_none();
            if mismatch.code != "checkpoint.truncated" || !has_replicas {
                return Err(mismatch);
            }
            // Replicas can supply the missing entries, but only to a running server. It verifies the pinned head
            // before it opens a writer, and is unavailable until then.
            self.warn(&mismatch.message);
            return self.check_host(writer.state()).map(|_| None);
        }
        if !self.check_host(writer.state())? {
            return Ok(None);
        }
        if let Some(now) = self.global.now {
            writer.confirm_time(now);
        }
        Ok(Some(writer))
    }

    /// Opens the ledger for writing, whatever the machine's clock says.
    fn writer_at_any_time(&self) -> Result<LedgerWriter<FileStore>, CliError> {
        self.catch_up()?;
        // What was seen here before was acknowledged: no torn tail may hold it. A copy is not synced as it grows:
        // what a loss of power takes of it is fetched again.
        let known = self.memory.of_path(&self.ledger)?;
        let checked = known.as_ref().and_then(PinnedHead::checked);
        let known = known.filter(|_| self.upstream.is_none());
        let options = OpenOptions {
            acknowledged: known.map(|seen| seen.seq),
            ..OpenOptions::from(self.wait())
        };
        let store = FileStore::open_with(&self.ledger, options);
        let store = store.map_err(|error| self.unless_gone(error.into()))?;
        let mut writer = LedgerWriter::open_checked(store, Arc::new(MlDsaVerifier), checked)?;
        if let Some(upstream) = &self.upstream {
            writer.follow(Arc::clone(upstream), self.wait())?;
        }
        Ok(writer)
    }

    /// The time for the next entries.
    fn write_time(
        &self,
        writer: &LedgerWriter<FileStore>,
        command: &Command,
    ) -> Result<Timestamp, CliError> {
        let Some(now) = self.global.now else {
            return Ok(writer.timestamp(system_time())?);
        };
        // Of two ballots with one `--now` the second is dated a microsecond later, and so is what follows. Any other time
        // before the head is for the rules to refuse.
        let earliest = command.dated().max(Some(writer.state().now));
        let is_close = |it: &Timestamp| *it < now.saturating_add(Seconds::MINUTE);
        Ok(earliest.filter(is_close).map_or(now, |it| it.max(now)))
    }

    /// Decides a command and records what follows.
    pub fn submit(&self, desk: &mut LedgerDesk, command: &Command) -> Result<Vec<Entry>, CliError> {
        let writer = match desk {
            LedgerDesk::Here(writer) => writer,
            LedgerDesk::Host(host) => return host.submit(command),
        };
        loop {
            match writer.submit(command, self.write_time(writer, command)?) {
                // After a change of servers the turn may be another's, too: decide again on what it left.
                Err(error) if error.is_overtaken() && self.upstream.is_some() => {
                    writer.release();
                    writer.resume(self.wait())?;
                }
                submitted => return Ok(submitted?),
            }
        }
    }

    /// Ends a command that wrote, after its report: remembers how far the ledger has grown.
    pub fn close(&self, view: &LedgerView) {
        self.remember(&ReadLedger::of(&view.state, view.head));
    }

    /// Holds the ledger, as it was just read, to what was seen of it before.
    pub fn hold(&self, reading: &ReadLedger) -> Result<(), CliError> {
        self.hold_other(&self.ledger, reading)
    }

    /// Holds a ledger that is to be taken over from `dir` to what was seen of it, and in the place where it is to stand.
    pub fn hold_other(&self, dir: &Path, reading: &ReadLedger) -> Result<(), CliError> {
        let entries = LedgerFiles::of_dir(dir);
        self.memory.check(&self.ledger, reading, &entries)
    }

    /// Remembers how far the ledger has grown. Where that can't be done it is said, once, and no more: what was asked
    /// for is done.
    pub fn remember(&self, reading: &ReadLedger) {
        let remembered = self.memory.remember(&self.ledger, reading, system_time());
        if let Err(reason) = remembered
            && !self.is_forgetful.replace(true)
        {
            self.warn(&format!(
                "the ledger's head can't be pinned: {}; name another directory with --state DIR or \
                 ALTHING_STATE",
                escaped(&reason)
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
            let read = ReadLedger {
                ledger,
                head: tip.head,
                term: None,
            };
            if self.hold(&read).is_err() {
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

fn is_time(head: Timestamp, now: Timestamp) -> bool {
    let question = format!(
        "The last entry is dated {head}.\nThis machine's clock says {now}.\nIs this clock correct?"
    );
    ask(&question, Answer::No, io::stdin().lock(), io::stderr()).unwrap_or(false)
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
