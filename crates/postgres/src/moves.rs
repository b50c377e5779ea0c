//! Filling a table and closing it. Each is one transaction, so that no reader sees it half done.

use std::io;
use std::time::Duration;

use tokio_postgres::Transaction;

use super::connection::{Connection, Driver, begin};
use super::failure::{Cause, ServerError};
use super::{rows, schema};
use althing::chain::line::Head;
use althing::internal::filling::{FillError, MissingBatches};
use althing::internal::storage::LedgerReader;

/// Creates the tables if need be, and appends the batches of `source` that they lack. Returns the earlier head.
pub(super) fn fill(
    connection: &mut Connection,
    schema: &str,
    source: &LedgerReader,
    before_commit: impl FnOnce() -> io::Result<()>,
    timeout: Duration,
) -> Result<Result<Head, FillError>, ServerError> {
    let Connection { client, driver, .. } = connection;
    let transaction = driver.run(begin(client))?;
    driver.run_within(timeout, schema::create(&transaction, schema))?;
    let head = driver.run(rows::head(transaction.client(), schema))?;

    let inserted = match MissingBatches::after(&head, source) {
        Ok(missing) => insert_all(driver, &transaction, schema, missing, timeout)?
            .and_then(|()| before_commit())
            .map_err(FillError::Io),
        Err(error) => Err(error),
    };
    match inserted {
        Ok(()) => commit(driver, transaction, timeout)?,
        Err(_) => driver.run(transaction.rollback())?,
    }
    Ok(inserted.map(|()| head))
}

fn insert_all(
    driver: &Driver,
    transaction: &Transaction<'_>,
    schema: &str,
    mut missing: MissingBatches<'_>,
    timeout: Duration,
) -> Result<io::Result<()>, ServerError> {
    let client = transaction.client();
    let statement = driver.run(rows::prepare_insert(client, schema))?;
    loop {
        match missing.next_batch() {
            Ok(Some(batch)) => {
                driver.run_within(timeout, rows::insert(client, &statement, &batch))?
            }
            Ok(None) => return Ok(Ok(())),
            Err(error) => return Ok(Err(error)),
        }
    }
}

/// Closes the ledger unless it is closed already. Returns `false`, and changes nothing, if the table stays locked or does
/// not end at `last`.
pub(super) fn close(
    connection: &mut Connection,
    schema: &str,
    last: Option<&Head>,
    timeout: Duration,
) -> Result<bool, ServerError> {
    let Connection { client, driver, .. } = connection;
    let transaction = driver.run(begin(client))?;
    if !driver.run(schema::close(&transaction, schema, last))? {
        // Dropping the transaction would keep the table locked until the next request.
        driver.run(transaction.rollback())?;
        return Ok(false);
    }
    commit(driver, transaction, timeout)?;
    Ok(true)
}

/// Waits for the standbys even if the transaction has changed nothing, because it may repeat one that they lack.
fn commit(
    driver: &Driver,
    transaction: Transaction<'_>,
    timeout: Duration,
) -> Result<(), ServerError> {
    driver.run(transaction.execute(rows::FORCE_COMMIT, &[]))?;
    // Clear any earlier warning, so that only a warning about this commit counts.
    driver.take_doubt();
    driver.commit(&transaction.cancel_token(), timeout, transaction.commit())?;
    if driver.take_doubt() {
        let doubt = "the primary has made the change, but no synchronous standby has confirmed it";
        return Err(ServerError::new(Cause::Other, doubt));
    }
    Ok(())
}
