//! The name that a directory gives to its record log, so that the anchors of a member's machines don't collide.
//!
//! It is stored beside `records`. If it were deleted with the records, a new log would be compared with no anchor.

use std::io::{self, ErrorKind};
use std::path::Path;

use uuid::Uuid;

use super::book::records_dir;
use super::settings::Settings;
use crate::records::{RecordLog, RecordsError};
use crate::storage::AppendError;
use crate::storage::side_files::{FORMER_ANCHORS, RECORD_LOG};
use crate::values::slug::Slug;

/// A generated name is this prefix and random hexadecimal digits.
const PREFIX: &str = "records.";
const DIGITS: usize = 8;

impl RecordLog {
    /// Gives a random name to the future log of a new directory. It renames no log, because that would hide tampering.
    #[doc(hidden)]
    pub fn generate_name(&self) -> io::Result<()> {
        let dir = &self.ledger;
        if records_dir(dir).exists() || FORMER_ANCHORS.exists(dir) || RECORD_LOG.exists(dir) {
            return Ok(());
        }
        #[allow(
            clippy::disallowed_methods,
            reason = "a local name, which no rule or replay chooses"
        )]
        let (random, ..) = Uuid::new_v4().as_fields();
        RECORD_LOG.store(dir, &format!("{PREFIX}{random:0DIGITS$x}"))
    }
}

/// Returns whether a name has the generated form. An export has only the name to tell by.
pub(super) fn is_generated(name: &Slug) -> bool {
    let random = name.as_str().strip_prefix(PREFIX);
    let random = random.and_then(|rest| rest.get(..DIGITS));
    random.is_some_and(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

pub(super) fn load(ledger: &Path) -> Result<Option<Slug>, RecordsError> {
    match RECORD_LOG.load(ledger) {
        // The directory's group may read the records and their settings, but not this file.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(None),
        stored => Ok(stored.map_err(AppendError::Io)?),
    }
}

/// Copies the name into an empty log's settings, so that it travels with the records. The caller holds the write lock.
pub(super) fn copy_to_settings(ledger: &Path) -> Result<(), RecordsError> {
    let Some(name) = load(ledger)? else {
        return Ok(());
    };
    let mut settings = Settings::load(ledger)?;
    if settings.name.is_none() {
        settings.name = Some(name);
        settings.save(ledger)?;
    }
    Ok(())
}
