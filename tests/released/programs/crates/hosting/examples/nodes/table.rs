//! A table in memory, which stands in for a database that all the nodes can reach.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use althing::chain::line::{EncodedBatch, encode_batch};
use althing::rules::DatedEvent;
use althing::storage::{AppendError, Upstream, UpstreamBatch, UpstreamError};
use althing::{Event, Genesis, Head};

/// One row for each batch of entries.
#[derive(Debug)]
pub struct Table(Mutex<Vec<EncodedBatch>>);

impl Table {
    /// A table whose first row is the signed founding.
    pub fn found(genesis: Genesis) -> crate::Result<Arc<dyn Upstream>> {
        let founding = DatedEvent {
            at: genesis.statement.content().created_at,
            event: Event::LedgerCreated(Box::new(genesis)),
        };
        let row = encode_batch(&Head::GENESIS, &[founding.to_entry()?])?;
        Ok(Arc::new(Self(Mutex::new(vec![row]))))
    }

    fn rows(&self) -> MutexGuard<'_, Vec<EncodedBatch>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Upstream for Table {
    // In a database, this is one transaction. Comparing the head is what keeps two nodes from forking the ledger.
    fn append(&self, batch: &EncodedBatch) -> Result<(), AppendError> {
        let mut rows = self.rows();
        if rows.iter().any(|row| row.head() == batch.head()) {
            return Ok(());
        }
        let found = rows.last().map_or(Head::GENESIS, |row| *row.head());
        if found != *batch.previous() {
            return Err(AppendError::HeadMoved {
                expected: *batch.previous(),
                found,
            });
        }
        rows.push(batch.clone());
        Ok(())
    }

    fn rows_from(
        &self,
        head: &Head,
        take: &mut dyn FnMut(&UpstreamBatch<'_>) -> Result<(), UpstreamError>,
    ) -> Result<(), UpstreamError> {
        for row in self.rows().iter().filter(|row| row.head().seq >= head.seq) {
            let (first, last) = (row.previous().seq + 1, row.head().seq);
            take(&UpstreamBatch {
                first,
                last,
                hash: row.head().hash.as_bytes(),
                lines: row.bytes(),
            })?;
        }
        Ok(())
    }

    fn name(&self) -> String {
        "the table".to_owned()
    }
}
