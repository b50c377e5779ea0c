//! Writes predictions, and reports on each one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::Prediction;
use super::batch::PredictionBatch;
use super::retries::{RecentRequests, is_conflict, read_lines};
use crate::ledger::Ledger;
use crate::records::log::book::RecordBook;
use crate::records::log::restores::RestoreGap;
use crate::records::privacy::persons::PersonKeys;
use crate::records::{RecordLog, RecordsError, StoredRecord};
use crate::rules::grants::CheckReason;
use crate::storage::LockTimeout;
use crate::values::digest::Digest;
use crate::values::id::GrantId;
use crate::values::time::Timestamp;

/// The outcome of recording a prediction.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct RecordedPrediction {
    /// The record's number.
    pub number: u64,
    /// The record's hash, which covers all earlier records too.
    #[doc(alias = "entry_hash")]
    pub hash: Digest,
    /// The grant that allowed it, if any did.
    pub grant: Option<GrantId>,
    /// False if the record already existed.
    pub is_new: bool,
    /// True if the existing record holds a different prediction, so this one was not recorded. The other fields,
    /// including `grant`, then describe that record.
    pub is_conflict: bool,
}

/// Writes predictions to the records beside a ledger, and reports on each one. Every call is one durable write.
///
/// The records are a hash chain. A prediction that the group has not allowed is recorded too, without a
/// [`grant`](RecordedPrediction::grant). `Node::anchor_records` and `Node::verify_records`, in `althing-hosting`, show
/// that the chain is unchanged. `cargo run --example predictions` runs a whole service.
///
/// [`Records`](crate::records::Records) writes the same chain: see [which to use](crate::records#records-or-predictionlog).
pub struct PredictionLog {
    dir: PathBuf,
    book: RecordBook,
    requests: RecentRequests,
}

impl std::fmt::Debug for PredictionLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PredictionLog")
            .field("dir", &self.dir)
            .finish_non_exhaustive()
    }
}

impl PredictionLog {
    /// Opens or creates the records beside a ledger.
    ///
    /// # Errors
    /// [`RecordsError`] if the records can't be written; likewise for the other methods.
    pub fn of(ledger: &Ledger) -> Result<Self, RecordsError> {
        Self::open(ledger.dir(), ledger.options().wait)
    }

    /// As [`of`](Self::of), in any directory. It need not have a ledger, so a mistyped path starts a new chain.
    #[doc(alias = "log_path")]
    pub fn open(dir: &Path, wait: LockTimeout) -> Result<Self, RecordsError> {
        let mut book = RecordBook::open(dir, wait)?;
        book.release();
        Ok(Self {
            dir: dir.to_owned(),
            book,
            requests: RecentRequests::default(),
        })
    }

    /// The number of the last record, as of the last call.
    #[must_use]
    pub const fn last_number(&self) -> u64 {
        self.book.tip().head.seq
    }

    /// Records predictions, each with the verdict of [its answer](Prediction::with_answer), or else the ledger's.
    pub fn append(
        &mut self,
        predictions: &[Prediction],
        ledger: &Ledger,
    ) -> Result<Vec<RecordedPrediction>, RecordsError> {
        self.locked(|log| log.write(predictions, ledger))
    }

    /// As [`append`](Self::append), but skips a request id that occurs earlier in the batch, or among the last 65,536
    /// records. Only the id counts, so a request that calls two models needs two ids.
    ///
    /// After an error, such as an unreadable ledger, keep the batch and repeat the call.
    pub fn append_once(
        &mut self,
        predictions: &[Prediction],
        ledger: &Ledger,
    ) -> Result<Vec<RecordedPrediction>, RecordsError> {
        self.locked(|log| log.write_once(predictions, ledger))
    }

    /// Records predictions with their [earlier verdicts](Prediction::with_earlier_verdict).
    pub fn import(
        &mut self,
        predictions: &[Prediction],
        now: Timestamp,
    ) -> Result<(), RecordsError> {
        self.locked(|log| {
            let mut batch = PredictionBatch::begin(&log.dir, now)?;
            for prediction in predictions {
                batch.push_earlier(prediction)?;
            }
            batch.write(&mut log.book)?;
            Ok(())
        })
    }

    fn write<'a>(
        &mut self,
        predictions: impl IntoIterator<Item = &'a Prediction>,
        ledger: &Ledger,
    ) -> Result<Vec<RecordedPrediction>, RecordsError> {
        let authorizer = ledger
            .authorizer()
            .map_err(|error| RecordsError::Ledger(error.into()))?;
        let mut batch = PredictionBatch::begin(&self.dir, authorizer.now())?;
        let restore = RestoreGap::of(&self.dir, &authorizer);
        let mut grants = Vec::new();
        for prediction in predictions {
            grants.push(batch.push_judged(prediction, &authorizer, restore)?);
        }

        let written = batch.write(&mut self.book)?.into_iter().zip(grants);
        let results = written.map(|(record, grant)| RecordedPrediction {
            number: record.seq,
            hash: record.hash,
            grant,
            is_new: true,
            is_conflict: false,
        });
        Ok(results.collect())
    }

    fn write_once(
        &mut self,
        predictions: &[Prediction],
        ledger: &Ledger,
    ) -> Result<Vec<RecordedPrediction>, RecordsError> {
        let last = self.last_number();
        self.requests.catch_up(&self.dir, last)?;

        // For each prediction, the number of the record that it repeats.
        let mut originals = Vec::new();
        let mut in_batch = BTreeMap::new();
        let mut new = Vec::new();
        for prediction in predictions {
            let original = prediction.request.as_ref().and_then(|request| {
                let stored = self.requests.record_of(request.as_str());
                stored.or_else(|| in_batch.get(request).copied())
            });
            if original.is_none() {
                new.push(prediction);
                if let Some(request) = &prediction.request {
                    in_batch.insert(request, last + new.len() as u64);
                }
            }
            originals.push(original);
        }

        // Writing comes first, so that a retry within the batch is compared with a stored record too.
        let mut written = self.write(new, ledger)?.into_iter();
        let lines = read_lines(&self.dir, originals.iter().flatten().copied().collect())?;
        let mut keys = None;
        let mut results = Vec::new();
        for (prediction, original) in predictions.iter().zip(originals) {
            match original {
                Some(seq) => {
                    let line = lines.get(&seq).ok_or(RecordsError::Missing { seq })?;
                    results.push(self.compare(prediction, line, &mut keys)?);
                }
                None => results.extend(written.next()),
            }
        }
        Ok(results)
    }

    /// Returns the outcome of a retry of the record in `line`.
    fn compare(
        &self,
        retry: &Prediction,
        line: &[u8],
        keys: &mut Option<PersonKeys>,
    ) -> Result<RecordedPrediction, RecordsError> {
        let log = RecordLog::at(&self.dir);
        let record = StoredRecord::read(line)?;
        Ok(RecordedPrediction {
            number: record.line.seq,
            hash: record.line.entry_hash,
            grant: match record.reason {
                Some(CheckReason::Granted) => record.grant(),
                _ => None,
            },
            is_new: false,
            is_conflict: is_conflict(&log.open_with(&record, keys)?, retry),
        })
    }

    fn locked<T>(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<T, RecordsError>,
    ) -> Result<T, RecordsError> {
        let result = self.book.lock().and_then(|()| work(self));
        self.book.release();
        result
    }
}
