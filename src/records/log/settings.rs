//! Settings that apply to every program that writes one record log.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::book::records_dir;
use super::disk;
use super::search::has_any;
use crate::chain::lines::LineReader;
use crate::records::{RecordMark, RecordsError, StoredRecord};
use crate::storage::{LedgerFiles, files};
use crate::values::slug::Slug;

pub(crate) const FILE: &str = "settings.json";
const ADVICE: &str = "restore it from a backup, or else move any damaged file aside and run `althing serve --erasable=false` \
                      once, or `--erasable` if you used that. It holds that option and the log's name";

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Settings {
    /// The name under which the log is anchored.
    pub(crate) name: Option<Slug>,
    /// Every writer reads rows as with [`LogOptions::erasable`](crate::records::LogOptions::erasable), and denials keep
    /// no context.
    pub(crate) erasable: bool,
    /// Some record is encrypted, so follow-ups must look up their request.
    pub(crate) has_erasable: bool,
    /// The number of the last recorded erasure. It reveals keys and tombstones that were restored from an older backup.
    #[serde(default)]
    pub(crate) last_erasure: u64,
    /// This is an auditor's copy, which has no person keys.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_export: bool,
}

impl Settings {
    pub(crate) fn load(ledger: &Path) -> Result<Self, RecordsError> {
        Ok(Self::stored(ledger)?.unwrap_or_default())
    }

    pub(crate) fn stored(ledger: &Path) -> Result<Option<Self>, RecordsError> {
        disk::load(&records_dir(ledger).join(FILE), ADVICE)
    }

    /// Fails if the file is missing beside encrypted records, because the defaults would lose `erasable` and the
    /// number of the last erasure.
    pub(crate) fn load_for_writing(ledger: &Path) -> Result<Self, RecordsError> {
        if let Some(settings) = Self::stored(ledger)? {
            return Ok(settings);
        }
        let settings = Self::unless_lost(ledger)?;
        // Saved so that the records are searched only once.
        settings.save(ledger)?;
        Ok(settings)
    }

    /// Notes that the log has encrypted records, before the first of them is written.
    pub(crate) fn note_erasable(&mut self, ledger: &Path) -> Result<(), RecordsError> {
        if !self.has_erasable {
            let noted = Self {
                has_erasable: true,
                ..self.clone()
            };
            noted.save(ledger)?;
            *self = noted;
        }
        Ok(())
    }

    /// The settings of a log without the file, unless its records show that it had one.
    pub(crate) fn unless_lost(ledger: &Path) -> Result<Self, RecordsError> {
        let settings = Self::of_records(ledger)?;
        if settings.has_erasable {
            let problem = format!("the file is missing, but some records are encrypted; {ADVICE}");
            let path = records_dir(ledger).join(FILE);
            return Err(disk::failed(&path)(io::Error::other(problem)));
        }
        Ok(settings)
    }

    /// The defaults, with what a search of all records reveals.
    pub(crate) fn of_records(ledger: &Path) -> Result<Self, RecordsError> {
        let dir = files::resolve(&records_dir(ledger));
        let may_be_erasable = has_any(&[RecordMark::Erasable.name()]);
        let mut settings = Self::default();
        // The chain is not verified, because damage to old records must not prevent new ones.
        for segment in LedgerFiles::of_dir(&dir)
            .segments()
            .map_err(disk::failed(&dir))?
        {
            let path = dir.join("ledger").join(segment.name);
            let mut lines = LineReader::new(files::open(&path).map_err(disk::failed(&path))?);
            while !settings.has_erasable
                && let Some(line) = lines.next_line()?
            {
                settings.has_erasable = may_be_erasable(line.bytes)
                    && StoredRecord::unhashed(line.bytes)
                        .is_some_and(|it| it.has(RecordMark::Erasable));
            }
        }
        Ok(settings)
    }

    /// The caller holds the write lock.
    pub(crate) fn save(&self, ledger: &Path) -> Result<(), RecordsError> {
        disk::save(&records_dir(ledger).join(FILE), self)
    }
}
