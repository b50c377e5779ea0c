//! The write lock, which is an advisory lock of the session.
//!
//! Keepalives notice a writer's machine that vanishes, but not a writer that is paused or is behind a TCP proxy. So while
//! a session holds the lock, the server also ends it if it stays idle. A writer that was only slow then reconnects, and
//! the table's constraints refuse its batch if another writer has appended meanwhile.

use std::time::Duration;

use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Error};

/// Has the server end the session after 20 idle seconds. A stricter setting stays. Before PostgreSQL 14, the setting does
/// not exist, and this does nothing.
const LIMIT_IDLE_TIME: &str = "SELECT set_config('idle_session_timeout', '20s', false)
    WHERE current_setting('idle_session_timeout', true)::interval NOT BETWEEN '1ms' AND '20s'";

/// Restores the session's default, so that a session without the lock may stay idle.
const RESTORE_IDLE_TIME: &str = "SELECT set_config('idle_session_timeout', NULL, false)
    WHERE current_setting('idle_session_timeout', true) IS NOT NULL";

/// Takes the lock, waiting in line for up to `time`. Returns whether it did.
pub(super) async fn take(client: &Client, key: &str, time: Duration) -> Result<bool, Error> {
    // This comes first, because a writer that is paused while it waits in line still gets the lock.
    execute_if_allowed(client, LIMIT_IDLE_TIME).await?;
    let is_taken = wait_in_line(client, key, time).await?;
    if !is_taken {
        execute_if_allowed(client, RESTORE_IDLE_TIME).await?;
    }
    Ok(is_taken)
}

pub(super) async fn release(client: &Client) -> Result<(), Error> {
    client
        .batch_execute("SELECT pg_advisory_unlock_all()")
        .await?;
    execute_if_allowed(client, RESTORE_IDLE_TIME).await
}

async fn wait_in_line(client: &Client, key: &str, time: Duration) -> Result<bool, Error> {
    let attempt = "SELECT pg_try_advisory_lock(hashtextextended($1, 0))";
    let is_free: bool = client.query_one(attempt, &[&key]).await?.get(0);
    if is_free || time.is_zero() {
        return Ok(is_free);
    }

    // PostgreSQL treats a `lock_timeout` of zero as no timeout.
    let setting = format!("SET lock_timeout = {}", time.as_millis().max(1));
    client.batch_execute(&setting).await?;
    let lock = "SELECT pg_advisory_lock(hashtextextended($1, 0))";
    let taken = client.execute(lock, &[&key]).await;
    client.batch_execute("SET lock_timeout = 0").await?;
    match taken {
        Ok(_) => Ok(true),
        Err(error) if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Runs a statement that writing can do without, and ignores it if a server or a pooler refuses the statement.
async fn execute_if_allowed(client: &Client, statement: &str) -> Result<(), Error> {
    match client.batch_execute(statement).await {
        Err(error) if error.as_db_error().is_some() => Ok(()),
        outcome => outcome,
    }
}
