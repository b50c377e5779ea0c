//! Why a database request failed, and whether a retry may help.

use std::error::Error as _;
use std::io;
use std::time::Duration;

use althing::storage::UpstreamError;
use rustls::CertificateError;
use tokio_postgres::error::{DbError, SqlState};

use super::address::with_sources;

/// Parts of the messages with which PgBouncer refuses a login. It reports refusals and outages alike as protocol
/// violations, so only the text tells them apart.
const POOLER_REFUSALS: &[&str] = &[
    "authentication failed",
    "empty password",
    "login rejected",
    "no authentication method",
    "no such database",
    "no such user",
    "not allowed",
    "server login failed:",
    "SSL required",
    "unsupported startup parameter",
    // It passes these on from PostgreSQL, but not always with their code.
    "does not exist",
    "not permitted to log in",
    "permission denied",
    "pg_hba.conf",
];

fn is_pooler_refusal(error: &DbError) -> bool {
    let message = error.message();
    *error.code() == SqlState::PROTOCOL_VIOLATION
        && POOLER_REFUSALS.iter().any(|part| message.contains(part))
}

/// A failed attempt to connect, or a failed request.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(super) struct ServerError {
    message: String,
    pub(super) cause: Cause,
}

/// The kind of failure. When several servers fail, the cause that is listed last here is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    /// The server has said that it can't take the request now, for example because it has become a standby.
    Unavailable,
    /// The connection failed or stayed silent, so a request may or may not have been carried out.
    NoAnswer,
    Other,
    /// The server's certificate is invalid, for example because it has expired or is for another name.
    InvalidCertificate,
    /// No trusted certificate authority has signed the server's certificate.
    UnknownAuthority,
    /// The server rejected the login, or has no ledger that the role may use.
    Refused,
    /// The ledger's table does not exist, perhaps because it is closed.
    NoTable,
}

impl Cause {
    /// Returns whether another connection may succeed without an operator's help.
    pub(super) const fn may_pass(self) -> bool {
        matches!(self, Self::Unavailable | Self::NoAnswer)
    }

    fn of(error: &tokio_postgres::Error) -> Self {
        let Some(code) = error.code() else {
            return Self::without_code(error);
        };
        if error.as_db_error().is_some_and(is_pooler_refusal) {
            return Self::Refused;
        }
        if *code == SqlState::UNDEFINED_TABLE {
            return Self::NoTable;
        }

        let refusals = [
            SqlState::INSUFFICIENT_PRIVILEGE,
            SqlState::INVALID_CATALOG_NAME,
            SqlState::INVALID_SCHEMA_NAME,
        ];
        let is_in = |class| code.code().starts_with(class);
        let is_standby = *code == SqlState::READ_ONLY_SQL_TRANSACTION;

        // The SQLSTATE classes are: 28, invalid authorization; 08, connection exception; 57P, operator intervention;
        // and 40, transaction rollback.
        if is_in("28") || refusals.contains(code) {
            Self::Refused
        } else if [SqlState::ADMIN_SHUTDOWN, SqlState::CRASH_SHUTDOWN].contains(code) {
            Self::NoAnswer
        } else if is_in("08") || is_in("57P") || is_in("40") || is_standby {
            Self::Unavailable
        } else {
            Self::Other
        }
    }

    fn without_code(error: &tokio_postgres::Error) -> Self {
        let Some(source) = error.source() else {
            return Self::NoAnswer;
        };
        let inner = source.downcast_ref().and_then(io::Error::get_ref);
        match inner.and_then(|inner| inner.downcast_ref()) {
            // An unknown authority that has the same name as a trusted one shows up as a bad signature.
            Some(rustls::Error::InvalidCertificate(
                CertificateError::UnknownIssuer | CertificateError::BadSignature,
            )) => Self::UnknownAuthority,
            Some(rustls::Error::InvalidCertificate(_)) => Self::InvalidCertificate,
            // `tokio-postgres` has no error type for a missing password, so match on the message.
            _ if source.to_string() == "password missing" => Self::Refused,
            _ => Self::NoAnswer,
        }
    }
}

impl ServerError {
    pub(super) fn new(cause: Cause, message: impl ToString) -> Self {
        Self {
            message: message.to_string(),
            cause,
        }
    }

    pub(super) fn silence(timeout: Duration) -> Self {
        let message = format!("no answer within {} s", timeout.as_secs());
        Self::new(Cause::NoAnswer, message)
    }

    /// The source of an [`UpstreamError::Failed`], whose kind tells a refusal from an outage.
    pub(super) fn into_source(self) -> io::Error {
        match self.cause {
            Cause::Refused
            | Cause::NoTable
            | Cause::UnknownAuthority
            | Cause::InvalidCertificate => io::Error::new(io::ErrorKind::PermissionDenied, self),
            _ => io::Error::other(self),
        }
    }
}

impl From<tokio_postgres::Error> for ServerError {
    fn from(error: tokio_postgres::Error) -> Self {
        Self::new(Cause::of(&error), with_sources(&error))
    }
}

impl From<io::Error> for ServerError {
    fn from(error: io::Error) -> Self {
        Self::new(Cause::Other, error)
    }
}

/// What an operator can do about a failure that is particular to PostgreSQL.
#[must_use]
pub fn hint(error: &UpstreamError) -> Option<&'static str> {
    let UpstreamError::Failed { source, .. } = error else {
        return None;
    };
    match source.get_ref()?.downcast_ref::<ServerError>()?.cause {
        Cause::UnknownAuthority => Some(
            "for a private certificate authority, add `sslrootcert=FILE` to the URL's options, as in \
             postgres://HOST/DATABASE?sslrootcert=ca.pem; ALTHING_CA_FILE does not apply to the database",
        ),
        Cause::Refused | Cause::NoTable => Some(
            "check the role and the database in the URL, the password in PGPASSWORD, and the role's privileges",
        ),
        Cause::Unavailable | Cause::NoAnswer | Cause::Other | Cause::InvalidCertificate => None,
    }
}

/// Returns whether the constraints rejected a batch, because the head has moved or the batch is already stored.
pub(super) fn is_conflict(error: &tokio_postgres::Error) -> bool {
    let conflicts = [
        SqlState::UNIQUE_VIOLATION,
        SqlState::INTEGRITY_CONSTRAINT_VIOLATION,
    ];
    error.code().is_some_and(|code| conflicts.contains(code))
}
