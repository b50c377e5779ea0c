//! The servers that a URL names, and the settings for connecting to each.
//!
//! The client library can try several servers by itself, but its timeout covers only the opening of a socket. The
//! machine of a frozen server still accepts connections, so each server is tried separately here.

use std::fs;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use althing::internal::encoding::{self, MAX_CERTIFICATE_BYTES};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use tokio_postgres::Config;
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::address::DatabaseAddress;
use super::failure::{Cause, ServerError};

const DEFAULT_PORT: u16 = 5432;

/// The time for one server's handshake, unless the URL has a `connect_timeout`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the server's machine may leave sent data unacknowledged.
const TCP_USER_TIMEOUT: Duration = Duration::from_secs(20);

impl DatabaseAddress {
    pub(super) fn connect_timeout(&self) -> Duration {
        let given = self.config.get_connect_timeout();
        given.copied().unwrap_or(CONNECT_TIMEOUT)
    }

    /// How long a server may stay silent during a request. A short `connect_timeout` must not fail a busy server.
    pub(super) fn silence_timeout(&self) -> Duration {
        self.connect_timeout().max(CONNECT_TIMEOUT)
    }

    pub(super) fn server_count(&self) -> usize {
        self.config.get_hosts().len()
    }

    /// The settings for each network address of one of the URL's hosts.
    pub(super) async fn resolve(&self, server: usize) -> Result<Vec<Config>, ServerError> {
        let ports = self.config.get_ports();
        let port = ports.get(server).or_else(|| ports.first());
        let port = port.copied().unwrap_or(DEFAULT_PORT);
        let mut config = self.common_settings();
        config.port(port);

        let name = match self.config.get_hosts().get(server) {
            Some(Host::Tcp(name)) => name,
            Some(Host::Unix(path)) => {
                config.host_path(path);
                return Ok(vec![config]);
            }
            None => return Ok(Vec::new()),
        };
        config.host(name);

        let addresses: Vec<IpAddr> = match self.config.get_hostaddrs().get(server) {
            Some(given) => vec![*given],
            None => tokio::net::lookup_host((name.as_str(), port))
                .await
                .map_err(|error| ServerError::new(Cause::Unavailable, format!("{name}: {error}")))?
                .map(|found| found.ip())
                .collect(),
        };
        let with_address = |address| config.clone().hostaddr(address).clone();
        Ok(addresses.into_iter().map(with_address).collect())
    }

    /// The URL's settings without its hosts, which can't be removed from a [`Config`].
    fn common_settings(&self) -> Config {
        let given = &self.config;
        let user_timeout = given.get_tcp_user_timeout().copied();
        let mut config = Config::new();
        config
            .application_name("althing")
            .ssl_mode(given.get_ssl_mode())
            .ssl_negotiation(given.get_ssl_negotiation())
            .channel_binding(given.get_channel_binding())
            .target_session_attrs(given.get_target_session_attrs())
            .keepalives(given.get_keepalives())
            .keepalives_idle(given.get_keepalives_idle())
            .tcp_user_timeout(user_timeout.unwrap_or(TCP_USER_TIMEOUT));

        if let Some(user) = given.get_user() {
            config.user(user);
        }
        if let Some(password) = given.get_password() {
            config.password(password);
        } else if let Ok(password) = std::env::var("PGPASSWORD") {
            config.password(password);
        }
        if let Some(name) = given.get_dbname() {
            config.dbname(name);
        }
        if let Some(options) = given.get_options() {
            config.options(options);
        }
        if let Some(interval) = given.get_keepalives_interval() {
            config.keepalives_interval(interval);
        }
        if let Some(retries) = given.get_keepalives_retries() {
            config.keepalives_retries(retries);
        }
        config
    }

    /// `None` if the connection is not encrypted.
    pub(super) fn tls(&self) -> io::Result<Option<MakeRustlsConnect>> {
        if self.config.get_ssl_mode() == SslMode::Disable {
            return Ok(None);
        }
        let config = client_config(self.root_certificates.as_deref())?;
        Ok(Some(MakeRustlsConnect::new(config)))
    }
}

fn client_config(roots: Option<&Path>) -> io::Result<ClientConfig> {
    let mut store = RootCertStore::empty();
    match roots {
        Some(path) => {
            let pem = fs::File::open(path)
                .and_then(|file| encoding::read(file, MAX_CERTIFICATE_BYTES))
                .map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
            for certificate in CertificateDer::pem_slice_iter(pem.as_bytes()) {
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
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(store)
        .with_no_client_auth();
    // With `sslnegotiation=direct`, the server refuses a client that does not name the protocol.
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_overrides_the_default_keepalive_time() {
        for (query, seconds) in [("", 10), ("?keepalives_idle=45", 45)] {
            let url = format!("postgres://localhost/db{query}");
            let address: DatabaseAddress = url.parse().unwrap();
            let idle = address.common_settings().get_keepalives_idle();
            assert_eq!(idle, Duration::from_secs(seconds), "{url}");
        }
    }
}
