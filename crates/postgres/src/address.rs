//! The URL of a ledger's database.

use std::env;
use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use althing::internal::host_name;
use percent_encoding::percent_decode_str;
use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, Host, SslMode, TargetSessionAttrs};

/// The default schema.
const SCHEMA: &str = "althing";

/// The maximum length of a schema name. PostgreSQL truncates longer names.
const MAX_SCHEMA_BYTES: usize = 63;

/// How long a connection may be idle before the kernel checks that the server's machine is still there, unless the URL
/// has a `keepalives_idle`.
const KEEPALIVE: Duration = Duration::from_secs(10);

/// A database, and the schema in it that holds one ledger.
///
/// For example, `postgres://user@host1,host2/database?schema=althing&sslrootcert=/etc/ssl/ca.pem`. It takes the options
/// of `tokio-postgres`, plus `schema` and `sslrootcert`, the CAs to trust instead of the system's. `sslmode` defaults
/// to `require` unless all hosts are local. TLS always verifies the server's certificate and name, so `verify-full` is
/// equivalent.
#[derive(Clone)]
pub struct DatabaseAddress {
    pub(super) config: Config,
    pub(super) schema: String,
    pub(super) root_certificates: Option<PathBuf>,
}

impl DatabaseAddress {
    /// A warning for each setting that asks for more protection than the connection has.
    #[doc(hidden)]
    #[must_use]
    pub fn tls_warnings(&self) -> Vec<String> {
        let variable = |name: &str| env::var(name).unwrap_or_default();
        let mut warnings = Vec::new();
        let mut ignore =
            |name: &str, advice: &str| warnings.push(format!("{name} is ignored; {advice}"));

        let mode = self.config.get_ssl_mode();
        let use_tls = "to require TLS, put `sslmode=verify-full` in the database's URL";
        if mode != SslMode::Require {
            if ["require", "verify-ca", "verify-full"].contains(&variable("PGSSLMODE").as_str()) {
                ignore("PGSSLMODE", use_tls);
            }
            if variable("PGREQUIRESSL") == "1" {
                ignore("PGREQUIRESSL", use_tls);
            }
        }
        if mode == SslMode::Disable && self.root_certificates.is_some() {
            ignore("sslrootcert", use_tls);
        }

        let lacks_roots = match variable("PGSSLROOTCERT").as_str() {
            "" => false,
            "system" => mode != SslMode::Require,
            _ => self.root_certificates.is_none(),
        };
        if lacks_roots {
            ignore("PGSSLROOTCERT", "put `sslrootcert` in the database's URL");
        }

        let is_bound = self.config.get_channel_binding() == ChannelBinding::Require;
        if variable("PGCHANNELBINDING") == "require" && !is_bound {
            let advice = "put `channel_binding=require` in the database's URL";
            ignore("PGCHANNELBINDING", advice);
        }
        for name in ["PGSSLCERT", "PGSSLCRL", "PGSSLCRLDIR"] {
            if !variable(name).is_empty() {
                let advice = "client certificates and revocation lists are not supported";
                ignore(name, advice);
            }
        }
        warnings
    }
}

/// Why a text is not a valid database URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DatabaseAddressError {
    /// It is not a valid PostgreSQL URL.
    #[error("expected a URL such as postgres://user@host/database: {0}")]
    Malformed(String),
    /// The schema name is invalid.
    #[error(
        "expected a schema of 1 to 63 lowercase letters, digits and underscores that does not start \
         with a digit, found {0:?}"
    )]
    Schema(String),
}

impl DatabaseAddressError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Malformed(_) => "postgres.url",
            Self::Schema(_) => "postgres.schema-name",
        }
    }
}

/// Returns whether a schema can have this name without quotes.
fn is_schema(name: &str) -> bool {
    (1..=MAX_SCHEMA_BYTES).contains(&name.len())
        && !name.starts_with(|first: char| first.is_ascii_digit())
        && (name.bytes()).all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
}

/// Returns whether all hosts are on this machine. Only then is TLS off by default.
fn is_local(config: &Config) -> bool {
    // The connection goes to `hostaddr`, whatever the host is called.
    if !config.get_hostaddrs().iter().all(IpAddr::is_loopback) {
        return false;
    }

    config.get_hosts().iter().all(|host| match host {
        Host::Unix(_) => true,
        Host::Tcp(name) => host_name::is_loopback(name),
    })
}

fn decoded(text: &str) -> Result<String, DatabaseAddressError> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded
        .map(String::from)
        .map_err(|error| DatabaseAddressError::Malformed(error.to_string()))
}

impl FromStr for DatabaseAddress {
    type Err = DatabaseAddressError;

    fn from_str(text: &str) -> Result<Self, DatabaseAddressError> {
        let mut schema = SCHEMA.to_owned();
        let mut root_certificates = None;
        let mut is_mode_given = false;
        let mut is_keepalive_given = false;
        let (base, query) = text.split_once('?').unwrap_or((text, ""));
        let mut left = Vec::new();
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let (name, value) = parameter.split_once('=').unwrap_or_default();
            match decoded(name)?.as_str() {
                "schema" => schema = decoded(value)?,
                "sslrootcert" => root_certificates = Some(decoded(value)?),
                "sslmode" => {
                    is_mode_given = true;
                    let mode = match decoded(value)?.as_str() {
                        "verify-full" | "verify-ca" => "require",
                        _ => value,
                    };
                    left.push(format!("sslmode={mode}"));
                }
                "keepalives_idle" => {
                    is_keepalive_given = true;
                    left.push(parameter.to_owned());
                }
                _ => left.push(parameter.to_owned()),
            }
        }

        // As in libpq, asking for the system's roots also asks for TLS.
        let uses_system_roots = root_certificates
            .take_if(|roots| roots == "system")
            .is_some();
        if !is_schema(&schema) {
            return Err(DatabaseAddressError::Schema(schema));
        }

        let url = if left.is_empty() {
            base.to_owned()
        } else {
            format!("{base}?{}", left.join("&"))
        };
        let mut config = Config::from_str(&url)
            .map_err(|error| DatabaseAddressError::Malformed(with_sources(&error)))?;
        if config.get_hosts().is_empty() {
            return Err(DatabaseAddressError::Malformed(
                "it names no host".to_owned(),
            ));
        }

        // Connect only to a primary: a standby accepts no writes, and may lack acknowledged commits.
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
        if !is_keepalive_given {
            config.keepalives_idle(KEEPALIVE);
        }
        if !is_mode_given {
            config.ssl_mode(if is_local(&config) && !uses_system_roots {
                SslMode::Disable
            } else {
                SslMode::Require
            });
        }
        if uses_system_roots && config.get_ssl_mode() != SslMode::Require {
            let problem = "sslrootcert=system requires sslmode=verify-full";
            return Err(DatabaseAddressError::Malformed(problem.to_owned()));
        }

        Ok(Self {
            config,
            schema,
            root_certificates: root_certificates.map(PathBuf::from),
        })
    }
}

/// Formats the URL without the password.
impl fmt::Display for DatabaseAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("postgres://")?;
        if let Some(user) = self.config.get_user() {
            write!(f, "{user}@")?;
        }
        let ports = self.config.get_ports();
        for (index, host) in self.config.get_hosts().iter().enumerate() {
            if index > 0 {
                f.write_str(",")?;
            }
            match host {
                Host::Tcp(name) => f.write_str(name)?,
                Host::Unix(path) => write!(f, "{}", path.display())?,
            }
            if let Some(port) = ports.get(index).or_else(|| ports.first()) {
                write!(f, ":{port}")?;
            }
        }
        write!(f, "/{}", self.config.get_dbname().unwrap_or_default())?;
        if self.schema != SCHEMA {
            write!(f, "?schema={}", self.schema)?;
        }
        Ok(())
    }
}

impl fmt::Debug for DatabaseAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DatabaseAddress({self})")
    }
}

/// Formats an error with its chain of sources, which `tokio-postgres` leaves out of the message.
pub(super) fn with_sources(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        let reason = error.to_string();
        if !text.contains(&reason) {
            text.push_str(": ");
            text.push_str(&reason);
        }
        source = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_is_off_by_default_only_if_the_connection_stays_on_this_machine() {
        for (url, expected) in [
            ("postgres://localhost/db", SslMode::Disable),
            ("postgres://localhost/db?hostaddr=::1", SslMode::Disable),
            (
                "postgres://localhost/db?hostaddr=192.0.2.1",
                SslMode::Require,
            ),
            ("postgres://db.example/db", SslMode::Require),
        ] {
            let address: DatabaseAddress = url.parse().unwrap();
            assert_eq!(address.config.get_ssl_mode(), expected, "{url}");
        }
    }
}
