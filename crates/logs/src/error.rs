//! Why a log was not read.

use std::fmt::Display;
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::codes;
use althing::records::RecordsError;

/// Why a log was refused or could not be recorded. The message names the cause and how to fix it.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub struct LogError {
    code: &'static str,
    pub(crate) message: String,
    records: Option<Arc<RecordsError>>,
}

impl LogError {
    /// The file changed while it was being read.
    pub(crate) const TRUNCATED: &str = "record.truncated";

    pub(crate) fn new(code: &'static str, message: impl Display) -> Self {
        Self {
            code,
            message: message.to_string(),
            records: None,
        }
    }

    pub(crate) fn unreadable(message: impl Display) -> Self {
        Self::new(codes::RECORD_LOG, message)
    }

    pub(crate) fn truncated() -> Self {
        Self::new(
            Self::TRUNCATED,
            "the file was rewritten while it was being read; run the command again",
        )
    }

    pub(crate) fn check_row_length(bytes: usize) -> crate::Result {
        if bytes > crate::MAX_ROW_BYTES {
            return Err(Self::unreadable(
                "a line or value is longer than 64 MiB; write the log as JSON Lines with shorter rows, or pass --lenient to skip long lines",
            ));
        }
        Ok(())
    }

    /// Refuses a row with too many values, because a parsed value takes far more memory than its text. Strings are
    /// counted too, because a mapping's paths can reach into JSON that is embedded in a string.
    #[inline]
    pub(crate) fn check_value_count(row: &[u8]) -> crate::Result {
        const MAX_VALUES: usize = 2_000_000;
        const MAX_OBJECTS: usize = 200_000;
        if row.len() > MAX_OBJECTS
            && (memchr::memchr2_iter(b',', b'[', row).count() > MAX_VALUES
                || memchr::memchr_iter(b'{', row).count() > MAX_OBJECTS)
        {
            return Err(Self::unreadable(
                "a row has more than 2 million values or 200,000 objects; write the log as JSON Lines with smaller rows, or pass --lenient to skip such rows",
            ));
        }
        Self::check_memory(row)
    }

    /// Tests whether the memory for a large row can be allocated, because a later allocation failure would abort the
    /// process. A row that fails is never skipped: a saved position must not depend on how much memory was free.
    #[inline]
    pub(crate) fn check_memory(row: &[u8]) -> crate::Result {
        if row.len() < 1 << 20 {
            return Ok(());
        }
        let needed = 12 * row.len() + 400 * memchr::memchr_iter(b',', row).count();
        let mut probe = Vec::<u8>::new();
        let reserved = probe.try_reserve_exact(needed);
        std::hint::black_box(probe);
        reserved.map_err(|_| {
            let message = format!(
                "a row needs about {} MiB of memory, which this process may not use; raise its limit, or shorten the row",
                needed >> 20
            );
            Self::new(codes::RECORD_TOO_LARGE, message)
        })
    }

    pub(crate) fn in_file(mut self, path: &Path) -> Self {
        self.message = format!("{}: {}", path.display(), self.message);
        self
    }

    /// Returns the stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        self.code
    }

    /// Returns the cause, if the log was readable and writing the records failed.
    #[must_use]
    pub fn into_records_error(self) -> Option<Arc<RecordsError>> {
        self.records
    }
}

impl From<io::Error> for LogError {
    fn from(error: io::Error) -> Self {
        Self::unreadable(error)
    }
}

impl From<Arc<RecordsError>> for LogError {
    fn from(error: Arc<RecordsError>) -> Self {
        Self {
            code: error.code(),
            message: error.to_string(),
            records: Some(error),
        }
    }
}

impl From<RecordsError> for LogError {
    fn from(error: RecordsError) -> Self {
        Arc::new(error).into()
    }
}
