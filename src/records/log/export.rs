//! Copies a record log for an auditor (REC-15).
//!
//! Only what is named here is copied, so that no secret in the directory, present or future, can slip in.

use std::fmt::Write as _;
use std::io::{self, Read as _};
use std::path::Path;

use super::book::records_dir;
use super::deletion::despite_pruning;
use super::disk::{self, DIR_MODE, FILE_MODE, failed};
use super::search::reader;
use super::settings::{self, Settings};
use super::{anchors, restores, retraction};
use crate::records::{RecordLog, RecordsError};
use crate::storage::{LedgerFiles, LedgerReader, files};

/// These hold only numbers, times and hashes of records. Verification and searches need them.
const SIDE_FILES: [&str; 3] = [anchors::FILE, restores::FILE, retraction::INDEX];

#[doc(hidden)]
impl RecordLog {
    /// Returns whether this is an auditor's copy. The copy says so itself, so no verification may depend on it.
    #[must_use]
    pub fn is_export(&self) -> bool {
        Settings::load(&self.ledger).is_ok_and(|settings| settings.is_export)
    }

    /// Copies the records up to number `last` into the ledger directory `target`, which has none yet. Writers need not
    /// stop.
    pub fn export(&self, target: &Path, last: u64) -> Result<(), RecordsError> {
        let source = files::resolve(&records_dir(&self.ledger));
        let target = records_dir(&files::resolve(target));
        files::create_dir(&target, DIR_MODE).map_err(failed(&target))?;
        despite_pruning(&self.ledger, || {
            // An attempt that fails leaves its files behind.
            let copied = target.join("ledger");
            for name in files::list(&copied).unwrap_or_default() {
                files::remove(&copied.join(name)).map_err(failed(&copied))?;
            }
            export_chain(&source, &reader(&self.ledger)?, last, &target).map_err(failed(&target))
        })?;

        for name in SIDE_FILES {
            let path = source.join(name);
            let text = files::read_if_there(&path, disk::MAX_BYTES).map_err(failed(&path))?;
            if let Some(text) = text {
                files::replace(&target.join(name), FILE_MODE, text.as_bytes())
                    .map_err(failed(&target))?;
            }
        }
        let settings = Settings {
            name: Settings::load(&self.ledger)?.name,
            is_export: true,
            ..Settings::default()
        };
        disk::save(&target.join(settings::FILE), &settings)
    }
}

/// Copies the chain in `source` to `target`, with the seals of all files but the last. The copy ends with line `last`,
/// or else with the last complete write that `chain` saw when it was opened.
pub fn export_chain(
    source: &Path,
    chain: &LedgerReader,
    last: u64,
    target: &Path,
) -> io::Result<()> {
    let dir = files::resolve(target).join("ledger");
    files::create_dir(&dir, DIR_MODE)?;
    let last = chain.tip().map_or(last, |tip| tip.head.seq.min(last));
    let source = LedgerFiles::of_dir(source);
    let mut segments = source.segments()?;
    // If files were pruned since `chain` was opened, its bytes would go under the wrong names.
    if segments
        .first()
        .is_some_and(|it| chain.segment_of(it.first_seq.saturating_sub(1)).is_some())
    {
        return Err(io::ErrorKind::NotFound.into());
    }
    segments.retain(|segment| segment.first_seq <= last);

    let mut bytes = chain.reader();
    let mut seals = String::new();
    for (index, segment) in segments.iter().enumerate() {
        let length = source.bytes_of(segment, last)?;
        let mut file = files::create_new(&dir.join(&segment.name), FILE_MODE)?;
        io::copy(&mut bytes.by_ref().take(length), &mut file)?;
        file.sync_all()?;
        if let Some(seal) = segment.sha256
            && index + 1 < segments.len()
        {
            // Writing to a string can't fail.
            let _ = writeln!(seals, "{seal}  {}", segment.name);
        }
    }

    if !seals.is_empty() {
        files::replace(&dir.join("SHA256SUMS"), FILE_MODE, seals.as_bytes())?;
    }
    files::sync_dir(&dir)
}
