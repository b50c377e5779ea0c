//! Requests from an application to its own `althing serve`.

use std::fmt;
use std::sync::Once;
use std::time::Duration;

use serde_json::Value;
use ureq::Agent;

use crate::transport::connection::HostError;
use crate::transport::{connect, resolver};

const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// Longer, because a write waits for the disk.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);

/// A client for a server's JSON routes. Unlike a replica, it trusts the server's answers.
pub struct ServiceClient {
    agent: Agent,
    url: String,
    first_lookup: Once,
}

impl fmt::Debug for ServiceClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ServiceClient").field(&self.url).finish()
    }
}

impl ServiceClient {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// [`HostError::Address`] for anything but HTTPS, or HTTP on loopback.
    pub fn new(url: &str) -> Result<Self, HostError> {
        let (agent, _) = connect(url)?;
        let url = url.trim_end_matches('/').to_owned();
        Ok(Self {
            agent,
            url,
            first_lookup: Once::new(),
        })
    }

    /// Sends a GET request, or a POST request if there is a body.
    ///
    /// # Errors
    /// [`HostError`] unless the response is JSON with status 200.
    pub fn request(
        &self,
        path: &str,
        query: &[(&str, String)],
        header: Option<(&str, &str)>,
        body: Option<&Value>,
    ) -> Result<Value, HostError> {
        let timeout = body.map_or(READ_TIMEOUT, |_| WRITE_TIMEOUT);
        self.request_within(path, query, header, body, timeout)
    }

    /// As [`request`](Self::request), with another timeout.
    #[doc(hidden)]
    pub fn request_within(
        &self,
        path: &str,
        query: &[(&str, String)],
        header: Option<(&str, &str)>,
        body: Option<&Value>,
        timeout: Duration,
    ) -> Result<Value, HostError> {
        self.first_lookup.call_once(|| {
            if let Ok(uri) = self.url.parse() {
                resolver::prefetch(&uri, self.agent.config());
            }
        });

        let target = format!("{}{path}", self.url);
        let sent = match body {
            None => prepare(self.agent.get(target), query, header, timeout).call(),
            Some(body) => prepare(self.agent.post(target), query, header, timeout)
                .content_type("application/json")
                .send(body.to_string()),
        };

        let unreachable = |error: ureq::Error| HostError::Unreachable {
            url: self.url.clone(),
            problem: error.to_string(),
            cause: None,
        };
        let mut response = sent.map_err(unreachable)?;
        let bytes = response.body_mut().read_to_vec().map_err(unreachable)?;
        let answer: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        if response.status() == 200 && answer.is_object() {
            return Ok(answer);
        }

        let (url, text) = (self.url.clone(), |name: &str| {
            answer[name].as_str().map(str::to_owned)
        });
        Err(match text("code").zip(text("detail")) {
            Some((code, detail)) => HostError::Refused {
                url,
                code,
                detail,
                hint: text("hint"),
            },
            None => HostError::Malformed {
                url,
                problem: format!("status {}", response.status()),
            },
        })
    }
}

fn prepare<B>(
    mut request: ureq::RequestBuilder<B>,
    query: &[(&str, String)],
    header: Option<(&str, &str)>,
    timeout: Duration,
) -> ureq::RequestBuilder<B> {
    for (name, value) in query {
        request = request.query(name, value);
    }
    if let Some((name, value)) = header {
        request = request.header(name, value);
    }
    request.config().timeout_global(Some(timeout)).build()
}
