//! Connects to the database when `--ledger` is a database URL, and locates the local cache of its ledger.

pub mod local_data;

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::Arc;

use super::error::CliError;
use althing::Head;
use althing::storage::{LockTimeout, Upstream, UpstreamError};

pub use local_data::copy_of;

/// How a command treats a database that does not answer.
#[derive(Clone, Copy)]
pub enum DatabaseUrgency {
    /// The command needs the database, so it waits and tells the user.
    Normal,
    /// The command soon falls back to the cache, and reports the outage itself.
    Urgent,
}

/// The database that `ledger` names, or `None` if it names a directory. `wait` is the initial timeout, and `tell`
/// receives the messages about waiting.
pub fn named(
    ledger: &Path,
    wait: LockTimeout,
    urgency: DatabaseUrgency,
    tell: impl Fn(&str) + Send + Sync + 'static,
) -> Result<Option<Arc<dyn Upstream>>, CliError> {
    let url = ledger
        .to_str()
        .filter(|text| text.starts_with("postgres://") || text.starts_with("postgresql://"));
    url.map(|url| table(url, wait, urgency, tell)).transpose()
}

#[cfg(feature = "postgres")]
fn table(
    url: &str,
    wait: LockTimeout,
    urgency: DatabaseUrgency,
    tell: impl Fn(&str) + Send + Sync + 'static,
) -> Result<Arc<dyn Upstream>, CliError> {
    use althing_postgres::{DatabaseAddress, DatabaseAddressError, PostgresTable};

    let address: DatabaseAddress = url
        .parse()
        .map_err(|error: DatabaseAddressError| CliError::usage(error.code(), error.to_string()))?;
    let table = PostgresTable::new(address).waiting(wait).interactive();
    Ok(Arc::new(match urgency {
        DatabaseUrgency::Normal => table.telling(tell),
        DatabaseUrgency::Urgent => table.urgent(),
    }))
}

#[cfg(not(feature = "postgres"))]
fn table(
    _: &str,
    _: LockTimeout,
    _: DatabaseUrgency,
    _: impl Fn(&str) + Send + Sync + 'static,
) -> Result<Arc<dyn Upstream>, CliError> {
    Err(CliError::usage(
        "postgres.not-built",
        "this program was built without the feature `postgres`",
    )
    .hint("`cargo install --path crates/cli --features postgres` builds one with it"))
}

/// The warnings about TLS settings that have no effect on the database at `url`.
#[cfg(feature = "postgres")]
pub fn tls_warnings(url: &Path) -> Vec<String> {
    let address = url
        .to_string_lossy()
        .parse::<althing_postgres::DatabaseAddress>();
    address.map(|it| it.tls_warnings()).unwrap_or_default()
}

#[cfg(not(feature = "postgres"))]
pub const fn tls_warnings(_: &Path) -> Vec<String> {
    Vec::new()
}

/// What to do about a failure that is particular to the database.
#[cfg(feature = "postgres")]
pub use althing_postgres::internal::hint;

#[cfg(not(feature = "postgres"))]
pub const fn hint(_: &UpstreamError) -> Option<&'static str> {
    None
}

/// The first line of a database's ledger; `None` if it is empty.
pub fn first_line(upstream: &dyn Upstream) -> Result<Option<Vec<u8>>, UpstreamError> {
    let mut first = None;
    let read = upstream.rows_from(&Head::GENESIS, &mut |row| {
        first = row
            .lines
            .split(|byte| *byte == b'\n')
            .next()
            .map(<[u8]>::to_vec);
        // An error is the only way to stop after one row.
        Err(UpstreamError::InUse {
            name: String::new(),
        })
    });

    if first.is_none() {
        read?;
    }
    Ok(first)
}

/// Creates the parent directory of a cache. Like all of a user's state, it is private to that user.
pub fn make_place(copy: &Path) -> Result<(), CliError> {
    let place = copy.parent().unwrap_or(copy);
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(place)
        .map_err(|error| CliError::file(place, &error))
}
