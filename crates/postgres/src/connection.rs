//! A connection that reconnects after a failure.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use postgres::config::SslMode;
use postgres::error::{DbError, SqlState};
use postgres::types::ToSql;
use postgres::{Client, Statement};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::address::{DatabaseAddress, with_sources};
use althing::chain::line::EncodedBatch;

/// Time that one host is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Time that a connection may be silent before the server is asked whether it lives, and how often.
const KEEPALIVE: Duration = Duration::from_secs(10);

/// Time that what was sent may stay without an answer of the server's machine.
const SILENCE: Duration = Duration::from_secs(20);

/// A connection with what was noticed on it.
pub(super) struct Connection {
    pub(super) client: Client,
    /// The statement that inserts a batch, once it was needed.
    insert: Option<Statement>,
    /// True if the server warned that a commit may not have reached its standbys.
    is_in_doubt: Arc<AtomicBool>,
    /// `None` in the clear.
    tls: Option<MakeRustlsConnect>,
}

/// A server did not do what it was asked to, or there is none.
pub(super) struct ServerError {
    pub(super) error: io::Error,
    /// True if it may help to wait.
    pub(super) may_pass: bool,
}

impl From<&postgres::Error> for ServerError {
    fn from(error: &postgres::Error) -> Self {
        Self {
            error: io::Error::other(with_sources(error)),
            may_pass: is_of_the_connection(error),
        }
    }
}

impl From<io::Error> for ServerError {
    fn from(error: io::Error) -> Self {
        Self {
            error,
            may_pass: false,
        }
    }
}

impl Connection {
    /// Connects to the first host that takes writes.
    pub(super) fn open(address: &DatabaseAddress) -> Result<Self, ServerError> {
        let mut config = address.config.clone();
        if config.get_connect_timeout().is_none() {
            config.connect_timeout(CONNECT_TIMEOUT);
        }
        config.keepalives_idle(KEEPALIVE);
        if config.get_tcp_user_timeout().is_none() {
            config.tcp_user_timeout(SILENCE);
        }
        config.application_name("althing");
        if config.get_password().is_none()
            && let Ok(password) = std::env::var("PGPASSWORD")
        {
            config.password(password);
        }
        let is_in_doubt = Arc::new(AtomicBool::new(false));
        let doubt = Arc::clone(&is_in_doubt);
        let notice = move |notice: DbError| {
            if is_abandoned_standby_wait(&notice) {
                doubt.store(true, Ordering::SeqCst);
            }
        };
        config.notice_callback(notice);
        let tls = match address.config.get_ssl_mode() {
            SslMode::Disable => None,
            _ => {
                let config = client_config(address.root_certificates.as_deref())?;
                Some(MakeRustlsConnect::new(config))
            }
        };
        let connected = match &tls {
            None => config.connect(postgres::NoTls),
            Some(tls) => config.connect(tls.clone()),
        };
        let mut client = connected.map_err(|error| ServerError::from(&error))?;
        insist_on_durability(&mut client).map_err(|error| ServerError::from(&error))?;
        Ok(Self {
            client,
            insert: None,
            is_in_doubt,
            tls,
        })
    }

    /// Does `act`, and asks the server to give it up whenever `limit` has passed. A commit that waits for a standby
    /// stays where it is then, and the server warns of that.
    pub(super) fn within<T>(
        &mut self,
        limit: Duration,
        act: impl FnOnce(&mut Self) -> T,
    ) -> io::Result<T> {
        let (token, tls) = (self.client.cancel_token(), self.tls.clone());
        let (done, is_done) = channel::<()>();
        let watch = move || {
            while is_done.recv_timeout(limit) == Err(RecvTimeoutError::Timeout) {
                // Where the server can't be reached, the connection ends by itself.
                let _ = match tls.clone() {
                    None => token.cancel_query(postgres::NoTls),
                    Some(tls) => token.cancel_query(tls),
                };
            }
        };
        // The scope waits for the thread, so that no request to give up hits what comes next.
        thread::scope(|scope| {
            thread::Builder::new().spawn_scoped(scope, watch)?;
            let acted = act(self);
            drop(done);
            Ok(acted)
        })
    }

    /// Inserts a batch: its first and last number, its hash, its lines.
    pub(super) fn insert(
        &mut self,
        schema: &str,
        batch: &EncodedBatch,
    ) -> Result<(), postgres::Error> {
        let insert = match &self.insert {
            Some(insert) => insert,
            None => self.insert.insert(self.client.prepare(&format!(
                "INSERT INTO {schema}.batches (first, last, hash, lines) VALUES ($1, $2, $3, $4)"
            ))?),
        };
        let (first, last) = (first_of(batch), batch.head().seq.cast_signed());
        let hash = batch.head().hash.as_bytes().as_slice();
        let row: [&(dyn ToSql + Sync); 4] = [&first, &last, &hash, &batch.bytes()];
        self.client.execute(insert, &row).map(drop)
    }

    /// Returns whether the server warned of a commit that may not be durable since this was last asked.
    pub(super) fn take_doubt(&self) -> bool {
        self.is_in_doubt.swap(false, Ordering::SeqCst)
    }
}

/// The number of the first line.
pub(super) fn first_of(batch: &EncodedBatch) -> i64 {
    (batch.previous().seq + 1).cast_signed()
}

/// Whether a notice says that a commit may not have reached the standbys. The SQLSTATE is generic and the text is
/// translated, so this goes by the server function that raised it. If a proxy strips that, every warning counts.
fn is_abandoned_standby_wait(notice: &DbError) -> bool {
    match notice.routine() {
        Some(routine) => routine.starts_with("SyncRep"),
        None => *notice.code() == SqlState::WARNING,
    }
}

/// A server may be set up to acknowledge what is not on its disk.
fn insist_on_durability(client: &mut Client) -> Result<(), postgres::Error> {
    // A warning is the only sign that a commit stopped waiting for its standbys.
    client.batch_execute("SET client_min_messages = warning")?;
    let row = client.query_one("SELECT current_setting('synchronous_commit')", &[])?;
    if matches!(row.get::<_, &str>(0), "off" | "local") {
        client.batch_execute("SET synchronous_commit = on")?;
    }
    Ok(())
}

fn client_config(roots: Option<&Path>) -> io::Result<ClientConfig> {
    let mut store = RootCertStore::empty();
    match roots {
        Some(path) => {
            let pem = fs::read(path)
                .map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
            for certificate in CertificateDer::pem_slice_iter(&pem) {
                let bad = |error: &dyn std::error::Error| {
                    io::Error::other(format!("{}: {error}", path.display()))
                };
                let certificate = certificate.map_err(|error| bad(&error))?;
                store.add(certificate).map_err(|error| bad(&error))?;
            }
        }
        None => {
            let found = rustls_native_certs::load_native_certs();
            store.add_parsable_certificates(found.certs);
        }
    }
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(store)
        .with_no_client_auth();
    Ok(config)
}

/// Returns whether trying again, on another connection, may help: the server is gone, going or not the primary.
fn is_of_the_connection(error: &postgres::Error) -> bool {
    if error.is_closed() {
        return true;
    }
    match error.code() {
        None => true,
        Some(code) => {
            let class = code.code();
            // Connection exceptions, operator intervention, a transaction that was rolled back for
            // others' sake, and a server that has become a standby.
            class.starts_with("08")
                || class.starts_with("57P")
                || class.starts_with("40")
                || *code == SqlState::READ_ONLY_SQL_TRANSACTION
        }
    }
}

/// Returns whether the constraints refused a batch: the head is another, or the batch is there already.
pub(super) fn is_conflict(error: &postgres::Error) -> bool {
    let conflicts = [
        SqlState::UNIQUE_VIOLATION,
        SqlState::INTEGRITY_CONSTRAINT_VIOLATION,
    ];
    error.code().is_some_and(|code| conflicts.contains(code))
}
