//! A journal of consensus votes, which prevents a node from equivocating.
//!
//! A node must never sign a second value in a slot, even after a crash, a restore or the start of a second process.
//! Heights only increase, so the journal stores the signatures of one height and refuses all lower ones. It belongs to
//! a node and a ledger, not to a key.

use std::fs::File;
use std::io::{self, BufReader, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::file::{append_or_roll_back, next_line};
use super::{JournalError, dir_of};
use crate::keys::SigningKey;
use crate::keys::private_files;
use crate::rules::consensus::{self, ConsensusStep};
use crate::storage::{files, hard_links};
use crate::values::id::LedgerId;
use crate::values::key::Signature;

/// A slot in which a node may sign only one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConsensusSlot {
    /// The height.
    pub height: u64,
    /// The round of that height.
    pub round: u32,
    /// The step of that round.
    pub step: ConsensusStep,
}

/// A signature in the consensus journal, with what it was for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConsensusRecord {
    height: u64,
    /// The content, such as the hash of a value, or `nil`.
    pub intent: String,
    round: u32,
    /// The signature.
    pub signature: Signature,
    step: ConsensusStep,
}

impl ConsensusRecord {
    fn is_in(&self, slot: &ConsensusSlot) -> bool {
        (self.height, self.round, self.step) == (slot.height, slot.round, slot.step)
    }
}

/// A node's signatures at the highest height that it has signed. Only one process can open it at a time.
#[derive(Debug)]
pub struct ConsensusJournal {
    path: PathBuf,
    file: File,
    records: Vec<ConsensusRecord>,
    /// The exclusive lock, which is held until the journal is dropped.
    _lock: File,
}

impl ConsensusJournal {
    /// Opens the journal of a ledger in the directory of the keys, and creates it if it is
    /// missing.
    ///
    /// # Errors
    /// `journal.permissions`, `journal.malformed` or `journal.io`, which also means that another process has it open.
    pub fn open(key_dir: &Path, ledger: LedgerId) -> Result<Self, JournalError> {
        let path = dir_of(key_dir)?.join(format!("consensus-{ledger}.jsonl"));
        let lock = path.with_extension("lock");
        let lock =
            private_files::checked(&lock, files::open_lock(&lock, private_files::FILE_MODE))?;
        lock.try_lock()
            .map_err(|error| io_error(&path)(io::Error::other(error)))?;
        let file = private_files::open_append(&path)?;
        let records = read(&path, &file)?;
        Ok(Self {
            path,
            file,
            records,
            _lock: lock,
        })
    }

    /// The last height at which anything was signed.
    #[must_use]
    pub fn height(&self) -> Option<u64> {
        self.records.first().map(|record| record.height)
    }

    /// Returns what was signed in a slot.
    #[must_use]
    pub fn recorded(&self, slot: &ConsensusSlot) -> Option<&ConsensusRecord> {
        self.records.iter().find(|record| record.is_in(slot))
    }

    /// Returns the step and intent of each signature at the last signed height.
    pub fn records(&self) -> impl Iterator<Item = (ConsensusStep, &str)> {
        (self.records.iter()).map(|record| (record.step, record.intent.as_str()))
    }

    /// Signs `message`, which expresses `intent`, unless this slot is already signed. Repeating the same intent returns
    /// the recorded signature, even with a different key.
    ///
    /// The signature is on disk before this returns.
    ///
    /// # Errors
    /// `already-signed` if something else was signed in the slot, or anything at a later height;
    /// `journal.io`, `key.crypto`.
    pub fn sign_once(
        &mut self,
        key: &SigningKey,
        slot: ConsensusSlot,
        intent: &str,
        message: &[u8],
    ) -> Result<Signature, JournalError> {
        if let Some(record) = self.recorded(&slot) {
            return if record.intent == intent {
                Ok(record.signature.clone())
            } else {
                Err(already_signed(&slot, intent, record.intent.clone()))
            };
        }
        if let Some(height) = self.height().filter(|height| *height > slot.height) {
            return Err(already_signed(&slot, intent, format!("height {height}")));
        }

        let record = ConsensusRecord {
            height: slot.height,
            intent: intent.to_owned(),
            round: slot.round,
            signature: key.try_sign_message(message)?,
            step: slot.step,
        };
        let signature = record.signature.clone();
        self.record(record).map_err(io_error(&self.path.clone()))?;
        Ok(signature)
    }

    fn record(&mut self, record: ConsensusRecord) -> io::Result<()> {
        let mut line = serde_json::to_string(&record)?;
        line.push('\n');
        if self.height() == Some(record.height) {
            if hard_links::is_shared(&self.file)? {
                self.file = files::open_append(&self.path)?;
            }
            let end = self.file.metadata()?.len();
            append_or_roll_back(&self.file, end, &line)?;
        } else {
            self.replace(&line)?;
            self.records.clear();
        }
        self.records.push(record);
        Ok(())
    }

    /// Starts a new height by atomically replacing the file with one that contains only `line`.
    fn replace(&mut self, line: &str) -> io::Result<()> {
        let other = |error| io::Error::other(format!("{error:?}"));
        let temporary = self.path.with_extension("tmp");
        files::remove_if_there(&temporary)?;
        let mut file = private_files::open_append(&temporary).map_err(other)?;
        file.write_all(line.as_bytes())?;
        file.sync_all()?;
        files::rename(&temporary, &self.path)?;
        private_files::sync_parent(&self.path).map_err(other)?;
        self.file = file;
        Ok(())
    }
}

/// Reads the journal, and truncates an incomplete last line that a crash left.
fn read(path: &Path, file: &File) -> Result<Vec<ConsensusRecord>, JournalError> {
    let mut reader = BufReader::new(file);
    reader.seek(SeekFrom::Start(0)).map_err(io_error(path))?;
    let mut records: Vec<ConsensusRecord> = Vec::new();
    let mut line = Vec::new();
    let mut end = 0;

    loop {
        if !next_line(&mut reader, &mut line).map_err(io_error(path))? {
            break;
        }
        let malformed = |problem: String| JournalError::Malformed {
            path: path.to_owned(),
            line: records.len() as u64 + 1,
            problem,
        };
        let record: ConsensusRecord =
            serde_json::from_slice(&line).map_err(|error| malformed(error.to_string()))?;
        if records
            .first()
            .is_some_and(|first| first.height != record.height)
        {
            return Err(malformed(
                "a height that differs from the first line's".to_owned(),
            ));
        }
        records.push(record);
        end += line.len() as u64;
    }

    file.set_len(end)
        .and_then(|()| file.sync_data())
        .map_err(io_error(path))?;
    Ok(records)
}

fn already_signed(slot: &ConsensusSlot, requested: &str, recorded: String) -> JournalError {
    let ConsensusSlot {
        height,
        round,
        step,
    } = slot;
    JournalError::AlreadySigned {
        scope: format!("consensus, height {height}, round {round}, {step:?}"),
        kind: consensus::DOMAIN.to_owned(),
        recorded,
        requested: requested.to_owned(),
    }
}

fn io_error(path: &Path) -> impl FnOnce(io::Error) -> JournalError + use<> {
    let path = path.to_owned();
    |source| JournalError::Io { path, source }
}
