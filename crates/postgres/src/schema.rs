//! The table and its constraints.

use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Error, Transaction};

use althing::chain::line::Head;
use althing::internal::closing::ClosingStatements;

/// The version of the tables that this program knows.
pub(super) const VERSION: i32 = 1;

/// The SQL that creates the tables. Each row holds a batch, so constraints are checked per batch rather than per line.
///
/// - A row must extend the head: `continue_head` verifies its number and its first line against the last row, and its
///   columns against its lines. It uses nothing that the caller could override through the search path.
/// - Two writers that continue the same head collide in the primary key.
/// - A batch is stored atomically, because it is a single row.
/// - No role can update or delete rows. A superuser can disable the triggers, which is why clients keep their own
///   copy of the ledger.
const TABLES: &str = r#"
CREATE TABLE {schema}.format (version integer PRIMARY KEY);
CREATE TABLE {schema}.batches (
    first bigint PRIMARY KEY,
    last bigint NOT NULL,
    hash bytea NOT NULL,
    lines bytea NOT NULL
);
ALTER TABLE {schema}.batches ALTER lines SET STORAGE EXTERNAL;
COMMENT ON TABLE {schema}.batches IS 'The batches of one ledger. Only ever appended to.';
COMMENT ON COLUMN {schema}.batches.first IS 'The number of the first line.';
COMMENT ON COLUMN {schema}.batches.last IS 'The number of the last line.';
COMMENT ON COLUMN {schema}.batches.hash IS 'The hash of the last line.';
COMMENT ON COLUMN {schema}.batches.lines IS 'The lines, each with its line feed.';

CREATE FUNCTION {schema}.refuse_change() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    RAISE EXCEPTION 'a ledger is only ever appended to' USING ERRCODE = 'insufficient_privilege';
END $$;
CREATE FUNCTION {schema}.continue_head() RETURNS trigger LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    head_last bigint;
    head_hash bytea;
    lines integer := NEW.last - NEW.first + 1;
    size integer := octet_length(NEW.lines);
    first_end integer := position('\x0a'::bytea IN NEW.lines);
BEGIN
    SELECT last, hash INTO head_last, head_hash FROM {schema}.batches ORDER BY first DESC LIMIT 1;
    IF NOT FOUND THEN
        head_last := 0;
        head_hash := decode(repeat('00', 32), 'hex');
    END IF;
    IF NEW.first <> head_last + 1 OR substr(NEW.lines, first_end - 146, 64)
        <> convert_to(encode(head_hash, 'hex'), 'UTF8')
    THEN
        RAISE EXCEPTION 'batch % does not continue the head, which is entry %', NEW.first, head_last
            USING ERRCODE = 'integrity_constraint_violation';
    END IF;
    IF size > lines * 1048577::bigint
        OR position(convert_to('"seq":' || NEW.first || ',"batch":[1,' || lines || '],', 'UTF8')
            IN substr(NEW.lines, 1, 64)) = 0
        OR substr(NEW.lines, size - 66) <> convert_to(encode(NEW.hash, 'hex') || E'"}\n', 'UTF8')
    THEN
        RAISE EXCEPTION 'batch % is not what its lines say', NEW.first
            USING ERRCODE = 'check_violation';
    END IF;
    PERFORM pg_notify('{schema}', '');
    RETURN NEW;
END $$;
CREATE TRIGGER continue_head BEFORE INSERT ON {schema}.batches
    FOR EACH ROW EXECUTE FUNCTION {schema}.continue_head();
CREATE TRIGGER append_only_rows BEFORE UPDATE OR DELETE ON {schema}.batches
    FOR EACH ROW EXECUTE FUNCTION {schema}.refuse_change();
CREATE TRIGGER append_only_table BEFORE TRUNCATE ON {schema}.batches
    FOR EACH STATEMENT EXECUTE FUNCTION {schema}.refuse_change();
"#;

/// Creates the tables in `schema`. It is idempotent, and safe to run concurrently.
pub(super) async fn create(transaction: &Transaction<'_>, schema: &str) -> Result<(), Error> {
    let lock = "SELECT pg_advisory_xact_lock(hashtextextended('althing schema ' || $1, 0))";
    transaction.execute(lock, &[&schema]).await?;

    // Even with `IF NOT EXISTS`, creating a schema takes a privilege on the whole database.
    let find = "SELECT 1 FROM pg_namespace WHERE nspname = $1";
    if transaction.query_opt(find, &[&schema]).await?.is_none() {
        let create = format!("CREATE SCHEMA IF NOT EXISTS {schema}");
        transaction.batch_execute(&create).await?;
    }

    if !has_table(transaction.client(), schema, "format").await? {
        let tables = TABLES.replace("{schema}", schema);
        transaction.batch_execute(&tables).await?;
        let insert = format!("INSERT INTO {schema}.format (version) VALUES ($1)");
        transaction.execute(&insert, &[&VERSION]).await?;
    }
    Ok(())
}

/// Returns the version of the tables, or `None` if they don't exist.
pub(super) async fn version(client: &Client, schema: &str) -> Result<Option<i32>, Error> {
    if !has_table(client, schema, "format").await? {
        return Ok(None);
    }
    let select = format!("SELECT max(version) FROM {schema}.format");
    client.query_one(&select, &[]).await?.try_get(0)
}

/// Closing renames the table, which loses no row. Every release treats a missing table as a failure.
pub(super) fn closing_statements(schema: &str) -> ClosingStatements {
    ClosingStatements {
        close: format!("ALTER TABLE {schema}.batches RENAME TO closed_batches"),
        reopen: format!("ALTER TABLE {schema}.closed_batches RENAME TO batches"),
    }
}

/// Renames the table unless it is closed already. Returns `false` if it stays locked or does not end at `last`.
pub(super) async fn close(
    transaction: &Transaction<'_>,
    schema: &str,
    last: Option<&Head>,
) -> Result<bool, Error> {
    if !is_closed(transaction.client(), schema).await? {
        // Every reader queues behind a rename that waits for its lock.
        let close = closing_statements(schema).close;
        let close = format!("SET LOCAL lock_timeout = '1s'; {close}");
        match transaction.batch_execute(&close).await {
            Err(error) if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE) => return Ok(false),
            renamed => renamed?,
        }
    }

    let Some(last) = last else {
        return Ok(true);
    };
    let select = format!("SELECT hash FROM {schema}.closed_batches ORDER BY first DESC LIMIT 1");
    let row = transaction.query_opt(&select, &[]).await?;
    Ok(row.is_some_and(|row| row.get::<_, &[u8]>(0) == last.hash.as_bytes()))
}

pub(super) async fn is_closed(client: &Client, schema: &str) -> Result<bool, Error> {
    Ok(has_table(client, schema, "closed_batches").await?
        && !has_table(client, schema, "batches").await?)
}

async fn has_table(client: &Client, schema: &str, name: &str) -> Result<bool, Error> {
    let table = format!("{schema}.{name}");
    let select = "SELECT to_regclass($1) IS NOT NULL";
    client.query_one(select, &[&table]).await?.try_get(0)
}
