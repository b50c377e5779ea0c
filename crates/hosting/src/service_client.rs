//! Requests from an application to its own `althing serve`.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Once;
use std::time::Duration;

use serde_json::Value;
use ureq::Agent;
use ureq::http::Uri;
use zeroize::Zeroizing;

use crate::owner_token::owner_token;
use crate::state_directory::state_directory;
use crate::transport::connection::{HostError, NO_PASSWORD, without_password};
use crate::transport::{connect, resolver};

const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// Longer, because a write waits for the disk.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);

/// A client for a server's JSON routes. Unlike a replica, it trusts the server's answers.
///
/// A request without a header carries the token that the server has left for its own Unix user, if this is that user.
pub struct ServiceClient {
    agent: Agent,
    url: String,
    uri: Uri,
    state_directory: Option<PathBuf>,
    first_lookup: Once,
}

/// The parts of a request that stay the same when it is repeated.
struct Request<'a> {
    path: &'a str,
    query: &'a [(&'a str, String)],
    body: Option<&'a Value>,
    timeout: Duration,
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
    /// [`HostError::Address`] for anything but HTTPS, or HTTP on loopback, and for an address with a password.
    pub fn new(url: &str) -> Result<Self, HostError> {
        if url.contains('@') {
            return Err(HostError::Address {
                url: without_password(url),
                problem: NO_PASSWORD,
            });
        }
        let (agent, uri) = connect(url)?;
        let url = url.trim_end_matches('/').to_owned();
        Ok(Self {
            agent,
            url,
            uri,
            state_directory: state_directory(None).ok(),
            first_lookup: Once::new(),
        })
    }

    /// Looks for the server's token in this state directory instead of the default one, or with `None` nowhere.
    #[must_use]
    pub fn state_directory(self, state_directory: Option<PathBuf>) -> Self {
        Self {
            state_directory,
            ..self
        }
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
        self.first_lookup
            .call_once(|| resolver::prefetch(&self.uri, self.agent.config()));

        let request = Request {
            path,
            query,
            body,
            timeout,
        };
        if header.is_some() {
            return self.send(&self.url, &request, header);
        }
        match self.send_as_owner(&request) {
            // The server may have restarted with a new token. It has done nothing, so a repeat is safe.
            Err(error) if error.is_token_refused() => self.send_as_owner(&request),
            answer => answer,
        }
    }

    fn send_as_owner(&self, request: &Request<'_>) -> Result<Value, HostError> {
        let Some((address, token)) = self.own_server() else {
            return self.send(&self.url, request, None);
        };
        // Another user can listen on the other address of `localhost`. With TLS, the certificate tells them apart.
        let url = match self.uri.scheme_str() {
            Some("http") => format!("http://{address}{}", self.uri.path().trim_end_matches('/')),
            _ => self.url.clone(),
        };

        if request.path == "/v1/gate" {
            return self.send(&url, request, Some(("x-althing-token", &token)));
        }
        let bearer = Zeroizing::new(["Bearer ", &token].concat());
        self.send(&url, request, Some(("authorization", &bearer)))
    }

    /// The address and the token of this user's running server, if the URL names one.
    fn own_server(&self) -> Option<(SocketAddr, Zeroizing<String>)> {
        let state = self.state_directory.as_deref()?;
        let hosts: Vec<IpAddr> = match self.uri.host()? {
            "localhost" => vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()],
            _ => vec![resolver::literal_address(&self.uri)?],
        };
        let default_port = match self.uri.scheme_str() {
            Some("http") => 80,
            _ => 443,
        };
        hosts.into_iter().find_map(|host| {
            let address = SocketAddr::new(host, self.uri.port_u16().unwrap_or(default_port));
            Some((address, owner_token(state, address)?))
        })
    }

    fn send(
        &self,
        url: &str,
        request: &Request<'_>,
        header: Option<(&str, &str)>,
    ) -> Result<Value, HostError> {
        let Request {
            path,
            query,
            body,
            timeout,
        } = *request;
        let target = format!("{url}{path}");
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

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "it plays a server")]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;
    use std::thread;

    use super::*;
    use crate::owner_token::OwnerTokenFiles;

    const REFUSAL: &str =
        "HTTP/1.0 401 No\r\n\r\n{\"code\": \"access.token-invalid\", \"detail\": \"unknown\"}";
    const ANSWER: &str = "HTTP/1.0 200 OK\r\n\r\n{}";

    /// Answers one request, and returns its `Host` and `Authorization` headers.
    fn answer(listener: &TcpListener, reply: impl FnOnce() -> &'static str) -> Vec<String> {
        let (mut stream, _) = listener.accept().unwrap();
        let lines = BufReader::new(&stream).lines().map(Result::unwrap);
        let mut headers: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        headers.retain(|line| line.starts_with("host") || line.starts_with("authorization"));
        headers.sort();
        stream.write_all(reply().as_bytes()).unwrap();
        headers
    }

    #[test]
    fn the_owners_token_goes_to_its_servers_exact_address_and_is_read_again_after_a_401() {
        let state = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let leave = |token| OwnerTokenFiles::create(state.path(), address, token).unwrap();
        let client = ServiceClient::new(&format!("http://localhost:{}", address.port())).unwrap();
        let client = client.state_directory(Some(state.path().to_owned()));
        let sent_with = |token| {
            [
                format!("authorization: Bearer {token}"),
                format!("host: {address}"),
            ]
        };

        let _old = leave("old");
        let asking = thread::spawn(move || client.request("/v1/check", &[], None, None));
        let mut new = None;
        let restart = || {
            new = Some(leave("new"));
            REFUSAL
        };
        assert_eq!(answer(&listener, restart), sent_with("old"));
        assert_eq!(answer(&listener, || ANSWER), sent_with("new"));
        assert_eq!(asking.join().unwrap().unwrap(), serde_json::json!({}));
    }

    #[test]
    fn an_address_with_a_password_is_refused_without_showing_it() {
        for (url, shown) in [
            (
                "https://ada:secret@ledger.example",
                "https://***@ledger.example",
            ),
            (
                "http://ada:se/c@r et@127.0.0.1:1/a",
                "http://***@127.0.0.1:1/a",
            ),
            ("ada:secret://@ledger.example", "***@ledger.example"),
        ] {
            let error = ServiceClient::new(url).unwrap_err();
            assert_eq!(error.to_string(), format!("{shown}: {NO_PASSWORD}"));
        }
    }
}
