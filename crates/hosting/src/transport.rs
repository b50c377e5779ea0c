//! HTTP clients: TLS roots, proxies and webhooks.

use std::sync::Arc;
use std::time::Duration;

use ureq::Agent;
use ureq::http::Uri;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use crate::HostError;

/// How long the other side may stay silent.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

pub(crate) const CONNECT: Duration = Duration::from_secs(5);

/// A service that is told something now and then, and says whether it has taken it.
#[derive(Debug)]
pub struct HttpReceiver {
    agent: Agent,
    url: String,
}

impl HttpReceiver {
    /// The receiver at an address.
    ///
    /// # Errors
    /// [`HostError::Address`] for anything but HTTPS, or HTTP on this machine.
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

    /// Hands in a JSON text.
    ///
    /// # Errors
    /// [`HostError`] unless the receiver says that it has taken it: a status from 200 to 299.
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
        let request = request.config().timeout_global(Some(PATIENCE)).build();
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
        HostError::Unreachable { url, problem }
    }
}

/// The way to an address that others can't read along.
pub(crate) fn connect(url: &str) -> Result<(Agent, Uri), HostError> {
    let wrong = |problem| HostError::Address {
        url: url.to_owned(),
        problem,
    };
    let uri: Uri = url
        .parse()
        .map_err(|_| wrong("expected an address such as https://ledger.example"))?;
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_here = host == "localhost"
        || host
            .parse()
            .is_ok_and(|it: std::net::IpAddr| it.is_loopback());
    match uri.scheme_str() {
        Some("https") => {}
        Some("http") if is_here => {}
        _ => {
            return Err(wrong(
                "expected https://; plain http:// is allowed only on loopback",
            ));
        }
    }
    Ok((agent(uri.scheme_str() == Some("https"), is_here), uri))
}

/// Follows no redirection, which could lead a login elsewhere, and trusts the authorities that the system trusts.
fn agent(has_tls: bool, is_loopback: bool) -> Agent {
    let mut agent = Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .timeout_connect(Some(CONNECT));
    if is_loopback {
        // A proxy can't reach this machine's loopback interface, and would see tokens in plain text.
        agent = agent.proxy(None);
    }
    if !has_tls {
        return agent.build().into();
    }
    let found = rustls_native_certs::load_native_certs().certs.into_iter();
    let roots = found.map(|it| Certificate::from_der(&it).to_owned());
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    let tls = TlsConfig::builder()
        .root_certs(RootCerts::from(roots.collect::<Vec<_>>()))
        .unversioned_rustls_crypto_provider(Arc::new(provider))
        .build();
    agent.tls_config(tls).build().into()
}
