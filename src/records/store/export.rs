//! Copies a record log for an auditor (REC-15).
//!
//! Only what is named here is copied, so that no secret in the directory, present or future, can slip in.

use std::fmt::Write as _;
use std::io::{self, Read as _};
use std::path::Path;

use super::book::records_dir;
use super::disk::{self, DIR_MODE, FILE_MODE, failed};
use super::search::reader;
use super::settings::{self, Settings};
use super::{anchors, restores, retraction};
use crate::records::{RecordLog, RecordsError};
use crate::storage::{LedgerFiles, LedgerReader, SegmentInfo, files};

/// These hold only numbers, times and hashes of records. Verification and searches need them.
const SIDE_FILES: [&str; 3] = [anchors::FILE, restores::FILE, retraction::INDEX];

impl RecordLog {
    /// Returns whether this is an auditor's copy. The copy says so itself, so no verification may depend on it.
    #[doc(hidden)]
    #[must_use]
    pub fn is_export(&self) -> bool {
        Settings::load(&self.ledger).is_ok_and(|settings| settings.is_export)
    }

    /// Copies the chain into the ledger directory `target`, which has no records yet. Writers need not stop.
    #[doc(hidden)]
    pub fn export(&self, target: &Path) -> Result<(), RecordsError> {
        let source = files::resolve(&records_dir(&self.ledger));
        let chain = reader(&self.ledger)?;
        let segments = LedgerFiles::of_dir(&source).segments();
        let segments = segments.map_err(failed(&source))?;

        // The copy gets its name last, so that an interrupted one can't pass for a shorter log.
        let target = files::resolve(target);
        let partial = target.join("records.tmp");
        files::create_dir(&partial, DIR_MODE).map_err(failed(&partial))?;
        copy_chain(&chain, &segments, &partial.join("ledger")).map_err(failed(&partial))?;

        for name in SIDE_FILES {
            let path = source.join(name);
            let text = files::read_if_there(&path, disk::MAX_BYTES).map_err(failed(&path))?;
            if let Some(text) = text {
                files::replace(&partial.join(name), FILE_MODE, text.as_bytes())
                    .map_err(failed(&partial))?;
            }
        }
        let settings = Settings {
            name: Settings::load(&self.ledger)?.name,
            is_export: true,
            ..Settings::default()
        };
        disk::save(&partial.join(settings::FILE), &settings)?;

        files::rename(&partial, &records_dir(&target))
            .and_then(|()| files::sync_dir(&target))
            .map_err(failed(&target))
    }
}

/// Copies the complete writes that `chain` saw when it was opened, with the seals of all files but the last.
fn copy_chain(chain: &LedgerReader, segments: &[SegmentInfo], dir: &Path) -> io::Result<()> {
    files::create_dir(dir, DIR_MODE)?;
    let starts = chain.segment_starts();
    let mut bytes = chain.reader();
    let mut seals = String::new();

    for (index, (segment, start)) in segments.iter().zip(&starts).enumerate() {
        let end = starts.get(index + 1);
        let length = end.map_or(u64::MAX, |end| end - start);
        let mut file = files::create_new(&dir.join(&segment.name), FILE_MODE)?;
        io::copy(&mut bytes.by_ref().take(length), &mut file)?;
        file.sync_all()?;
        if let (Some(seal), Some(_)) = (segment.sha256, end) {
            // Writing to a string can't fail.
            let _ = writeln!(seals, "{seal}  {}", segment.name);
        }
    }

    if !seals.is_empty() {
        files::replace(&dir.join("SHA256SUMS"), FILE_MODE, seals.as_bytes())?;
    }
    files::sync_dir(dir)
}
