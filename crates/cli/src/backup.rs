//! Backups: one archive with everything that an installation can't fetch again.

pub mod archive;
pub mod database;
pub mod install;
pub mod origin;
pub mod snapshot;

use std::path::Path;

use crate::error::CliError;
use crate::session::CliSession;
use althing::State;
use althing::records::{RecordLog, RecordsError, VerifyLogError};
use althing_views::layout::escaped;

/// The archive's directories.
const LEDGER: &str = "ledger";
const KEYS: &str = "keys";
const JOURNALS: &str = "journal";

/// The directory of the machine keys, below [`KEYS`].
const MACHINES: &str = "machines";

/// Verifies the records in a ledger directory, and returns their number. A mismatch with an anchor is only a warning,
/// because such records are still worth keeping.
pub fn verify_records(dir: &Path, state: &State, session: &CliSession) -> Result<u64, CliError> {
    match RecordLog::at(dir).verify(state, &[], None) {
        Ok(verified) => Ok(verified.head.seq),
        Err(VerifyLogError::Records(RecordsError::None(_))) => Ok(0),
        Err(VerifyLogError::Records(error)) => Err(error.into()),
        Err(error) => {
            session.warn(&escaped(&error.to_string()));
            Ok(RecordLog::at(dir)
                .completeness(state, &[], None, None)?
                .records())
        }
    }
}

/// Warns of persons whose keys are missing from a ledger directory, and returns their number.
pub fn count_lost_keys(dir: &Path, session: &CliSession) -> Result<u64, RecordsError> {
    let lost = RecordLog::at(dir).count_lost_keys()?;
    if lost > 0 {
        session.warn(&format!(
            "the keys of {lost} of the persons are missing, so their records can't be read; an earlier backup may have them"
        ));
    }
    Ok(lost)
}
