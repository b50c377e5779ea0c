//! The way to a host over HTTPS.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use ureq::Agent;
use ureq::http::Uri;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use crate::{HostConnection, HostError};
use althing::keys::SigningKey;
use althing::ledger::clock::system_time;
use althing::rules::statement::{Statement, StatementContent};
use althing::rules::statements::HostElection;
use althing::values::digest::Digest;
use althing::values::merkle::ConsistencyProof;
use althing::{Checkpoint, Command, PublicKey, Timestamp};

/// "This is a machine of the member with this key": signed with it, for one host and moment (SIGN-9).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HostLogin {
    /// When it was signed.
    pub at: Timestamp,
    /// The host's name and port, as in the header `host`.
    pub audience: String,
    /// The key that signs heads for the member.
    pub key: PublicKey,
}

impl StatementContent for HostLogin {
    const DOMAIN: &'static str = "althing/login/v1";
    const MAX_BYTES: usize = 8 * 1024;
}

/// The most bytes of an answer: the longest batch, and more.
const MAX_BYTES: u64 = 80 << 20;

/// Time that an answer may take, besides what was asked to wait for.
const PATIENCE: Duration = Duration::from_secs(20);

const CONNECT: Duration = Duration::from_secs(5);

/// A host at an address.
pub struct HttpHost {
    agent: Agent,
    url: String,
    audience: String,
    keys: Vec<SigningKey>,
    token: Mutex<Option<String>>,
}

impl std::fmt::Debug for HttpHost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HttpHost")
            .field("url", &self.url)
            .finish_non_exhaustive()
    }
}

/// An answer that was no error of the connection.
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) body: Vec<u8>,
}

impl HttpHost {
    /// The host at an address. Where it asks who is there, the first of `keys` logs in that signs heads for a member.
    ///
    /// # Errors
    /// [`HostError::Address`] for anything but HTTPS, or HTTP on this machine.
    pub fn new(url: &str, keys: Vec<SigningKey>) -> Result<Self, HostError> {
        let (agent, uri) = connect(url)?;
        let authority = uri.authority().map(|it| it.as_str().to_owned());
        Ok(Self {
            agent,
            url: url.trim_end_matches('/').to_owned(),
            audience: authority.unwrap_or_default(),
            keys,
            token: Mutex::default(),
        })
    }

    fn ask(&self, path: &str, body: Option<&str>, wait: Duration) -> Result<Vec<u8>, HostError> {
        let mut answer = self.send(path, body, wait)?;
        if answer.status == 401 {
            for key in &self.keys {
                answer = match self.log_in(key)? {
                    Some(refused) => refused,
                    None => self.send(path, body, wait)?,
                };
                if answer.status != 401 {
                    break;
                }
            }
        }
        if answer.status == 200 {
            return Ok(answer.body);
        }
        Err(self.refusal(&answer))
    }

    fn refusal(&self, answer: &Answer) -> HostError {
        #[derive(Deserialize)]
        struct Problem {
            code: String,
            detail: String,
            hint: Option<String>,
        }
        let url = self.url.clone();
        match serde_json::from_slice(&answer.body) {
            Ok(Problem { code, detail, hint }) => HostError::Refused {
                url,
                code,
                detail,
                hint,
            },
            Err(_) => HostError::Malformed {
                url,
                problem: format!("status {}", answer.status),
            },
        }
    }

    pub(crate) fn send(
        &self,
        path: &str,
        body: Option<&str>,
        wait: Duration,
    ) -> Result<Answer, HostError> {
        let token = self
            .token
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        let bearer = token.map(|token| format!("Bearer {token}"));
        let (url, patience) = (format!("{}{path}", self.url), Some(wait + PATIENCE));
        let sent = match body {
            None => {
                let mut request = self.agent.get(url);
                if let Some(bearer) = &bearer {
                    request = request.header("authorization", bearer);
                }
                request.config().timeout_global(patience).build().call()
            }
            Some(body) => {
                let mut request = self
                    .agent
                    .post(url)
                    .header("content-type", "application/json");
                if let Some(bearer) = &bearer {
                    request = request.header("authorization", bearer);
                }
                let request = request.config().timeout_global(patience).build();
                request.send(body)
            }
        };
        let failed = |error: ureq::Error| HostError::Unreachable {
            url: self.url.clone(),
            problem: error.to_string(),
        };
        let mut response = sent.map_err(failed)?;
        let status = response.status().as_u16();
        let body = response
            .body_mut()
            .with_config()
            .limit(MAX_BYTES)
            .read_to_vec();
        Ok(Answer {
            status,
            body: body.map_err(failed)?,
        })
    }

    /// Shows that this is a machine of a member. Returns the answer where it is a no.
    fn log_in(&self, key: &SigningKey) -> Result<Option<Answer>, HostError> {
        #[derive(Deserialize)]
        struct Session {
            token: String,
        }
        let login = Statement::new(HostLogin {
            at: system_time(),
            audience: self.audience.clone(),
            key: key.public_key().clone(),
        });
        let signed = login.ok().and_then(|login| key.sign(login).ok());
        let body = self.text(&signed)?;
        let answer = self.send("/v1/session", Some(&body), Duration::ZERO)?;
        if answer.status != 200 {
            return Ok(Some(answer));
        }
        let Session { token } = self.read(&answer.body)?;
        *self.token.lock().unwrap_or_else(PoisonError::into_inner) = Some(token);
        Ok(None)
    }

    pub(crate) fn malformed(&self, problem: &dyn ToString) -> HostError {
        HostError::Malformed {
            url: self.url.clone(),
            problem: problem.to_string(),
        }
    }

    /// The text of a body: statements stay as they were signed.
    fn text(&self, body: &impl Serialize) -> Result<String, HostError> {
        serde_json::to_string(body).map_err(|error| self.malformed(&error))
    }

    fn read<T: DeserializeOwned>(&self, body: &[u8]) -> Result<T, HostError> {
        serde_json::from_slice(body).map_err(|error| self.malformed(&error))
    }

    pub(crate) fn note(&self, body: &[u8]) -> Result<Checkpoint, HostError> {
        Checkpoint::parse(body).map_err(|error| self.malformed(&error))
    }
}

impl HttpHost {
    /// The last head that the member at this address knows, as it shows it to everybody.
    ///
    /// # Errors
    /// [`HostError`].
    pub fn published(&self) -> Result<Checkpoint, HostError> {
        self.note(&self.ask("/.well-known/althing", None, Duration::ZERO)?)
    }
}

impl HostConnection for HttpHost {
    fn entries(&self, after: u64, wait: Duration) -> Result<Vec<u8>, HostError> {
        let path = format!("/v1/entries?after={after}&wait={}", wait.as_secs());
        self.ask(&path, None, wait)
    }

    fn checkpoint(&self) -> Result<Checkpoint, HostError> {
        self.note(&self.ask("/v1/checkpoint", None, Duration::ZERO)?)
    }

    fn cosign(&self, checkpoint: &Checkpoint) -> Result<Checkpoint, HostError> {
        let body = json!({"checkpoint": checkpoint.to_string()}).to_string();
        self.note(&self.ask("/v1/checkpoint", Some(&body), Duration::ZERO)?)
    }

    fn submit(&self, command: &Command) -> Result<Vec<u64>, HostError> {
        #[derive(Deserialize)]
        struct Submitted {
            recorded: Vec<Recorded>,
        }
        #[derive(Deserialize)]
        struct Recorded {
            seq: u64,
        }
        let body = self.text(command)?;
        let answer = self.ask("/v1/statements", Some(&body), Duration::ZERO)?;
        let Submitted { recorded } = self.read(&answer)?;
        Ok(recorded.into_iter().map(|it| it.seq).collect())
    }

    fn record_state(&self) -> Result<(), HostError> {
        let recorded = self.ask("/v1/state-records", Some("{}"), Duration::ZERO);
        recorded.map(drop)
    }

    fn consistency(&self, from: u64, to: u64) -> Result<ConsistencyProof, HostError> {
        #[derive(Deserialize)]
        struct Proof {
            path: Vec<Digest>,
        }
        let path = format!("/v1/proofs/consistency?from={from}&size={to}");
        let Proof { path } = self.read(&self.ask(&path, None, Duration::ZERO)?)?;
        ConsistencyProof::new(from, to, path).map_err(|error| self.malformed(&error))
    }

    fn candidacy(&self) -> Result<HostElection, HostError> {
        self.read(&self.ask("/v1/candidacy", None, Duration::ZERO)?)
    }

    fn elect(&self, election: &HostElection) -> Result<HostElection, HostError> {
        let body = self.text(election)?;
        self.read(&self.ask("/v1/candidacy", Some(&body), Duration::ZERO)?)
    }
}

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
        let mut request = self.agent.post(&self.url);
        request = request.header("content-type", "application/json");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.config().timeout_global(Some(PATIENCE)).build();
        let unreachable = |problem| HostError::Unreachable {
            url: self.url.clone(),
            problem,
        };
        let answer = request.send(body);
        let status = answer
            .map_err(|error| unreachable(error.to_string()))?
            .status();
        if status.is_success() {
            return Ok(());
        }
        Err(unreachable(format!("status {status}")))
    }
}

/// The way to an address that others can't read along.
fn connect(url: &str) -> Result<(Agent, Uri), HostError> {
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
        _ => return Err(wrong("expected https://, as others could read along")),
    }
    Ok((agent(uri.scheme_str() == Some("https")), uri))
}

/// Follows no redirection, which could lead a login elsewhere, and trusts the authorities that the system trusts.
fn agent(has_tls: bool) -> Agent {
    let agent = Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .timeout_connect(Some(CONNECT));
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
