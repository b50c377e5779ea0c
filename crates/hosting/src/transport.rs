//! Connections to other processes: the host's requests, HTTP with its TLS roots and proxies, and the cluster's socket.
//!
//! The layers above talk to the traits in [`connection`], so tests and the simulator can replace the network. This
//! folder carries the messages of `peers` and `protocol`, and decides nothing about them.

pub(crate) mod allowance;
pub(crate) mod breaker;
pub(crate) mod cluster;
mod connecting;
pub(crate) mod connection;
pub(crate) mod http;
pub(crate) mod liveness;
mod private;
mod proxy;
pub(crate) mod resolver;
pub(crate) mod roots;

use std::io::ErrorKind;
use std::time::Duration;

use althing::internal::host_name;
use ureq::Agent;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::transport::{ConnectProxyConnector, Connector};

use crate::transport::connection::HostError;
use connecting::InterruptibleTcp;
use private::PublicOnly;
use resolver::SystemResolver;
use roots::CurrentRoots;

/// How long the other side may stay silent.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) const CONNECT: Duration = Duration::from_secs(5);

/// How long an unused connection is kept. Althing's server closes one after 15 seconds.
const IDLE: Duration = Duration::from_secs(10);

/// An HTTP endpoint that receives JSON notifications, such as a webhook.
#[derive(Debug)]
pub struct HttpReceiver {
    agent: Agent,
    url: String,
}

impl HttpReceiver {
    /// The receiver at an address.
    ///
    /// # Errors
    /// [`HostError::Address`] for anything but HTTPS, or HTTP on loopback.
    pub fn new(url: &str) -> Result<Self, HostError> {
        let (agent, _) = connect(url)?;
        let url = url.to_owned();
        Ok(Self { agent, url })
    }

    /// The address.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Posts a JSON text.
    ///
    /// # Errors
    /// [`HostError`] unless the response has a 2xx status.
    pub fn tell(&self, headers: &[(&str, &str)], body: &str) -> Result<(), HostError> {
        match self.post(headers, body)? {
            (200..300, _) => Ok(()),
            (status, _) => Err(self.unreachable(format!("status {status}"))),
        }
    }

    /// Posts a JSON text, and returns the status and the `Retry-After` header.
    ///
    /// # Errors
    /// [`HostError::Unreachable`] if there is no response.
    pub fn post(
        &self,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<(u16, Option<String>), HostError> {
        let mut request = self.agent.post(&self.url);
        request = request.header("content-type", "application/json");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }

        let request = request
            .config()
            .timeout_global(Some(REQUEST_TIMEOUT))
            .build();
        let response = request
            .send(body)
            .map_err(|error| self.unreachable(error.to_string()))?;

        let retry = response
            .headers()
            .get("retry-after")
            .and_then(|value| value.to_str().ok());
        Ok((response.status().as_u16(), retry.map(str::to_owned)))
    }

    fn unreachable(&self, problem: String) -> HostError {
        let url = self.url.clone();
        HostError::Unreachable {
            url,
            problem,
            cause: None,
        }
    }
}

/// A client for an address that [`parse`] accepts.
pub(crate) fn connect(url: &str) -> Result<(Agent, Uri), HostError> {
    let uri = parse(url)?;
    let agent = Agent::with_parts(config(&uri)?, connector(), SystemResolver);
    Ok((agent, uri))
}

/// As [`connect`], for an address that another member chose. Unless `allows_private`, the address must be public, so
/// that a member can't direct requests into this machine's own network.
pub(crate) fn connect_to_peer(url: &str, allows_private: bool) -> Result<(Agent, Uri), HostError> {
    if allows_private {
        return connect(url);
    }
    let uri = parse(url)?;
    let config = config(&uri)?;
    let resolver = PublicOnly::for_peer(&uri, &config).ok_or_else(|| HostError::Address {
        url: url.to_owned(),
        problem: private::REFUSED,
    })?;
    Ok((Agent::with_parts(config, connector(), resolver), uri))
}

/// Returns whether the other side closed the connection without a response.
pub(crate) fn was_closed(error: &ureq::Error) -> bool {
    let kinds = [
        ErrorKind::UnexpectedEof,
        ErrorKind::ConnectionReset,
        ErrorKind::BrokenPipe,
    ];
    matches!(error, ureq::Error::Io(error) if kinds.contains(&error.kind()))
}

pub(crate) fn is_loopback(uri: &Uri) -> bool {
    uri.host().is_some_and(host_name::is_loopback)
}

/// Parses an address, and accepts it only if it is safe from eavesdropping: HTTPS, or HTTP on loopback.
pub(crate) fn parse(url: &str) -> Result<Uri, HostError> {
    let wrong = |problem| HostError::Address {
        url: url.to_owned(),
        problem,
    };
    let uri: Uri = url
        .parse()
        .map_err(|_| wrong("expected an address such as https://ledger.example"))?;

    let after_host = uri.authority().and_then(|authority| {
        authority
            .as_str()
            .rsplit(['@', ']'])
            .next()?
            .split_once(':')
    });
    if after_host.is_some_and(|(_, port)| !port.is_empty()) && uri.port_u16().is_none() {
        return Err(wrong("expected a port from 1 to 65535"));
    }

    match uri.scheme_str() {
        Some("https") => {}
        Some("http") if is_loopback(&uri) => {}
        _ => {
            return Err(wrong(
                "expected https://; plain http:// is allowed only on loopback",
            ));
        }
    }
    Ok(uri)
}

/// The client's configuration. It follows no redirects, which could send a login to another server.
fn config(uri: &Uri) -> Result<Config, HostError> {
    // A proxy can't reach this machine's loopback interface, and would see tokens in plain text.
    let proxy = if is_loopback(uri) {
        None
    } else {
        proxy::for_https(uri, |name| std::env::var(name).ok())?
    };

    Ok(Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .user_agent(concat!("althing/", env!("CARGO_PKG_VERSION")))
        .timeout_connect(Some(CONNECT))
        .max_idle_age(IDLE)
        .proxy(proxy)
        .build())
}

fn connector() -> impl Connector {
    ().chain(ConnectProxyConnector::default())
        .chain(InterruptibleTcp)
        .chain(CurrentRoots)
}
