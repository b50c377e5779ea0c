//! Settings that apply to every program that writes one record log.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::book::records_dir;
use super::disk;
use crate::records::RecordsError;
use crate::values::slug::Slug;

pub(crate) const FILE: &str = "settings.json";

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Settings {
    /// The name under which the log is anchored.
    pub(crate) name: Option<Slug>,
    /// Encrypt every person's content, whether or not the writer asks for it.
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
        Ok(disk::load(&records_dir(ledger).join(FILE))?.unwrap_or_default())
    }

    /// The caller holds the write lock.
    pub(crate) fn save(&self, ledger: &Path) -> Result<(), RecordsError> {
        disk::save(&records_dir(ledger).join(FILE), self)
    }
}
