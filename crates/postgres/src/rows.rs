//! The statements that an append and a fill share.

use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, Error, Statement};

use althing::chain::line::{EncodedBatch, Head};
use althing::values::digest::Digest;

/// Forces a commit without changing any table, by emitting a message that nothing reads.
pub(super) const FORCE_COMMIT: &str = "SELECT pg_logical_emit_message(true, 'althing', '')";

pub(super) async fn prepare_insert(client: &Client, schema: &str) -> Result<Statement, Error> {
    let insert =
        format!("INSERT INTO {schema}.batches (first, last, hash, lines) VALUES ($1, $2, $3, $4)");
    client.prepare(&insert).await
}

pub(super) async fn insert(
    client: &Client,
    statement: &Statement,
    batch: &EncodedBatch,
) -> Result<(), Error> {
    let first = (batch.previous().seq + 1).cast_signed();
    let last = batch.head().seq.cast_signed();
    let hash = batch.head().hash.as_bytes().as_slice();
    let row: [&(dyn ToSql + Sync); 4] = [&first, &last, &hash, &batch.bytes()];
    client.execute(statement, &row).await.map(drop)
}

pub(super) async fn head(client: &Client, schema: &str) -> Result<Head, Error> {
    let select = format!("SELECT last, hash FROM {schema}.batches ORDER BY first DESC LIMIT 1");
    let head = client.query_opt(&select, &[]).await?;
    Ok(head.map_or(Head::GENESIS, |row| Head {
        seq: row.get::<_, i64>(0).cast_unsigned(),
        hash: digest(row.get(1)),
    }))
}

/// Converts a stored hash. A value of the wrong length is hashed.
fn digest(bytes: &[u8]) -> Digest {
    <[u8; 32]>::try_from(bytes).map_or(Digest::of(bytes), Digest::from_bytes)
}
