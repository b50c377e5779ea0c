//! The HTTPS connection to a host.

use std::io::Read as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::{Duration, Instant, UNIX_EPOCH};

use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use ureq::{Agent, RequestBuilder};
use zeroize::Zeroizing;

use crate::history::RestoredEntries;
use crate::keyring;
use crate::login::{self, HostLogin};
use crate::peers::{self, PeerRequest, PollReply, StopFeed, SyncMessage};
use crate::protocol::codes;
use crate::protocol::exchange;
use crate::protocol::leases::{Lease, ReplicaReport};
use crate::store::confirmations::Holdings;
use crate::time::seconds;
use crate::transport::allowance::Allowance;
use crate::transport::breaker::{Breaker, Contact, FIRST_REPLY};
use crate::transport::cluster::ClusterStatus;
use crate::transport::connection::{ClusterStart, HostConnection, HostError, SeenSigners};
use crate::transport::liveness::{Hung, Liveness};
use crate::transport::{self, CONNECT, REQUEST_TIMEOUT, connect};
use althing::internal::confirmation::Confirmation;
use althing::keys::{KeyStore, SigningKey};
use althing::ledger::clock::system_time;
use althing::rules::statement::{Signed, Statement};
use althing::rules::statements::HostElection;
use althing::values::digest::Digest;
use althing::values::merkle::ConsistencyProof;
use althing::{Checkpoint, Command, NodeId, Timestamp};

/// The maximum size of a response, which is more than the longest batch of entries.
const MAX_BYTES: u64 = 80 << 20;

const CHECKPOINT: &str = "/v1/checkpoint";
const STATEMENTS: &str = "/v1/statements";
/// With a checkpoint: for how many milliseconds the host could have missed a revocation, if its polls are overdue.
pub const ISOLATION_HEADER: &str = "x-althing-isolated-ms";
/// With a checkpoint: for how many milliseconds the server has been out of touch with the group.
pub const OUT_OF_TOUCH_HEADER: &str = "x-althing-out-of-touch-ms";

/// An HTTP connection to a host's server.
pub struct HttpHost {
    /// Replaced after a request to a hung server was cut off, because that leaves an agent unusable.
    agent: Mutex<Agent>,
    url: String,
    audience: String,
    keys: Vec<SigningKey>,
    /// Read again at every login, so that a rotated key is found.
    pub(crate) key_store: Option<KeyStore>,
    /// Used while no member is logged in.
    pub(crate) read_token: Option<Zeroizing<String>>,
    /// The longest silence. A transfer that makes progress may take any time.
    pub(crate) timeout: Duration,
    pub(crate) breaker: Option<Arc<Breaker>>,
    /// True if the breaker is told of replies and timeouts, but shortens none.
    pub(crate) is_patient: bool,
    pub(crate) allowance: Option<Arc<Allowance>>,
    has_given_up: AtomicBool,
    /// True for a peer, whose replies are limited in size and in total time.
    is_peer: bool,
    session: Mutex<Option<Zeroizing<String>>>,
    clock_offset: Mutex<Option<i64>>,
    isolation: Mutex<Option<Duration>>,
    time_out_of_touch: Mutex<Option<Duration>>,
}

impl std::fmt::Debug for HttpHost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HttpHost")
            .field("url", &self.url)
            .finish_non_exhaustive()
    }
}

/// An HTTP response, with any status.
pub(crate) struct HttpResponse {
    pub(crate) status: u16,
    pub(crate) body: Vec<u8>,
}

/// The body of an error response.
#[derive(Deserialize)]
struct Problem {
    code: String,
    detail: String,
    hint: Option<String>,
    server_time: Option<Timestamp>,
}

impl HttpResponse {
    /// The host's time, if it refused a login for its date.
    fn host_time(&self) -> Option<Timestamp> {
        let problem: Problem = serde_json::from_slice(&self.body).ok()?;
        if problem.code != codes::SESSION_CLOCK {
            return None;
        }
        problem.server_time
    }
}

#[derive(Clone, Copy)]
struct Timeouts {
    chosen_at: Instant,
    connect: Duration,
    silence: Duration,
    /// How long the server may hold a long poll, in addition to `silence`.
    wait: Duration,
}

impl HttpHost {
    /// Creates a connection to the host at an address. If it requires a login, the first of `keys` that signs heads for
    /// a member is used.
    ///
    /// # Errors
    /// [`HostError::Address`] for anything but HTTPS, or HTTP on loopback.
    pub fn new(url: &str, keys: Vec<SigningKey>) -> Result<Self, HostError> {
        let (agent, uri) = connect(url)?;
        Ok(Self::with_agent(url, agent, &uri, keys))
    }

    /// A connection to an address that a member announced. It never logs in, and carries no token but that peer's own.
    pub(crate) fn peer(
        url: &str,
        allows_private: bool,
        timeout: Duration,
    ) -> Result<Self, HostError> {
        let (agent, uri) = transport::connect_to_peer(url, allows_private)?;
        Ok(Self {
            is_peer: true,
            timeout,
            ..Self::with_agent(url, agent, &uri, Vec::new())
        })
    }

    fn with_agent(url: &str, agent: Agent, uri: &ureq::http::Uri, keys: Vec<SigningKey>) -> Self {
        let authority = uri.authority().map(|it| it.as_str().to_owned());
        Self {
            agent: Mutex::new(agent),
            is_peer: false,
            url: url.trim_end_matches('/').to_owned(),
            audience: authority.unwrap_or_default(),
            keys,
            key_store: None,
            read_token: None,
            timeout: REQUEST_TIMEOUT,
            session: Mutex::default(),
            clock_offset: Mutex::default(),
            isolation: Mutex::default(),
            time_out_of_touch: Mutex::default(),
            breaker: None,
            is_patient: false,
            allowance: None,
            has_given_up: AtomicBool::new(false),
        }
    }

    /// Sends a request, and returns the body of a successful response. After a 401 or 403, it logs in and tries once
    /// more.
    fn ask(&self, path: &str, body: Option<&str>, wait: Duration) -> Result<Vec<u8>, HostError> {
        #[derive(Deserialize)]
        struct Session {
            token: String,
        }

        let mut answer = self.send(path, body, wait)?;
        if matches!(answer.status, 401 | 403) {
            *self.session.lock() = None;
            match self.send_login("/v1/session")? {
                Some(login) if login.status == 200 => {
                    let Session { token } = self.read(&Zeroizing::new(login.body))?;
                    *self.session.lock() = Some(Zeroizing::new(token));
                    answer = self.send(path, body, wait)?;
                }
                Some(refused) if self.read_token.is_none() => answer = refused,
                _ => {}
            }
        }

        if answer.status == 200 {
            return Ok(answer.body);
        }
        Err(self.refusal(&answer))
    }

    fn refusal(&self, answer: &HttpResponse) -> HostError {
        let problem = serde_json::from_slice::<Problem>(&answer.body);
        let url = self.url.clone();
        // Overload and failures say nothing about the request, so it must not count as refused.
        let is_outage = matches!(answer.status, 408 | 429 | 500..);
        match problem {
            Ok(Problem {
                code, detail, hint, ..
            }) if is_outage => {
                let hint = match hint {
                    // A restored server's hint is for its own operator, and would advise this member to stand.
                    Some(hint) if code != codes::RESTORE_WAITING => format!("; {hint}"),
                    _ => String::new(),
                };
                let problem = format!("{detail} [{code}]{hint}");
                HostError::Unreachable {
                    url,
                    problem,
                    cause: Some(code),
                }
            }
            Ok(Problem {
                code, detail, hint, ..
            }) => HostError::Refused {
                url,
                code,
                detail,
                hint,
            },
            // A proxy answers with a page of its own.
            Err(_) if is_outage => HostError::Unreachable {
                url,
                problem: format!("status {}", answer.status),
                cause: None,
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
    ) -> Result<HttpResponse, HostError> {
        let Some(allowance) = &self.allowance else {
            return self.send_with_timeouts(path, body, wait);
        };
        // The breaker is not told, so that a slow host still gets enough time to take the stop afterwards.
        allowance
            .check()
            .inspect_err(|_| self.has_given_up.store(true, SeqCst))?;
        let started = Instant::now();
        let response = self.send_with_timeouts(path, body, wait);
        allowance.spend(started.elapsed());
        response
    }

    fn send_with_timeouts(
        &self,
        path: &str,
        body: Option<&str>,
        wait: Duration,
    ) -> Result<HttpResponse, HostError> {
        let now = Instant::now();
        let mut silence = self.timeout;
        let breaker = if self.is_patient {
            None
        } else {
            self.breaker.as_ref()
        };
        if let Some(breaker) = breaker {
            // A host whose disk hangs still answers for its entries from memory, but signs nothing.
            let may_be_slow = !is_checkpoint(path);
            silence = breaker.timeout(&self.url, silence, may_be_slow, now);
            if path == STATEMENTS {
                silence = breaker.limit_write(&self.url, silence, now);
            }
        }
        let mut timeouts = Timeouts {
            chosen_at: now,
            connect: silence.min(CONNECT),
            silence,
            wait,
        };

        let agent = self.agent.lock().clone();
        let is_watched = match breaker {
            Some(breaker) => breaker.must_watch(silence) && wait.is_zero() && !self.is_peer,
            None => false,
        };
        if !is_watched {
            return self.transfer(&agent, path, body, timeouts, || {});
        }

        // A stuck writer counts as a hang only for a statement, which is safe to give up on: it stays in the outbox
        // until the ledger shows it.
        let liveness = Liveness::new(&self.url, path == STATEMENTS);
        // Even a busy server accepts a connection at once.
        timeouts.connect = FIRST_REPLY;
        let request = || self.transfer(&agent, path, body, timeouts, || liveness.note());
        liveness.watch(&agent, request).unwrap_or_else(|Hung| {
            self.note_outcome(path, false, now);
            *self.agent.lock() = connect(&self.url)?.0;
            Err(HostError::Unreachable {
                url: self.url.clone(),
                problem: "it stopped responding in the middle of a request".to_owned(),
                cause: None,
            })
        })
    }

    fn note_outcome(&self, path: &str, has_replied: bool, sent_at: Instant) {
        let Some(breaker) = &self.breaker else {
            return;
        };
        let contact = Contact {
            has_replied,
            sent_at,
            ended_at: Instant::now(),
        };
        breaker.note(&self.url, contact);
        if path == STATEMENTS {
            breaker.note_write(&self.url, contact);
        }
    }

    /// Sends a request and reads the reply. `on_progress` is called as each part of the reply arrives.
    fn transfer(
        &self,
        agent: &Agent,
        path: &str,
        body: Option<&str>,
        timeouts: Timeouts,
        on_progress: impl Fn(),
    ) -> Result<HttpResponse, HostError> {
        let url = format!("{}{path}", self.url);
        let attempt = || match body {
            None => self.prepare(agent.get(&url), timeouts).call(),
            Some(body) => self
                .prepare(agent.post(&url), timeouts)
                .header("content-type", "application/json")
                .send(body),
        };
        // A server or proxy may close an idle connection just as it is reused. Every request here is safe to repeat.
        let sent = match attempt() {
            Err(error) if transport::was_closed(&error) => attempt(),
            sent => sent,
        };
        if matches!(sent, Ok(_) | Err(ureq::Error::Timeout(_))) {
            self.note_outcome(path, sent.is_ok(), timeouts.chosen_at);
        }

        let failed = |error: ureq::Error| HostError::Unreachable {
            url: self.url.clone(),
            problem: error.to_string(),
            cause: None,
        };
        let mut response = sent.map_err(failed)?;
        let status = response.status().as_u16();
        let date = response.headers().get("date").filter(|_| status == 200);
        *self.clock_offset.lock() = date.and_then(|date| offset_of(date.to_str().ok()?));
        if is_checkpoint(path) {
            let stated = |name| {
                let millis = response.headers().get(name)?.to_str().ok()?;
                Some(Duration::from_millis(millis.parse().ok()?))
            };
            *self.isolation.lock() = stated(ISOLATION_HEADER);
            *self.time_out_of_touch.lock() = stated(OUT_OF_TOUCH_HEADER);
        }

        let limit = if self.is_peer {
            exchange::MAX_BYTES as u64
        } else {
            MAX_BYTES
        };
        let mut reader = response.body_mut().with_config().limit(limit).reader();
        let (mut body, mut part) = (Vec::new(), [0; 8 << 10]);
        loop {
            on_progress();
            match reader.read(&mut part) {
                Ok(0) => return Ok(HttpResponse { status, body }),
                Ok(length) => body.extend_from_slice(&part[..length]),
                Err(error) => return Err(failed(error.into())),
            }
        }
    }

    fn prepare<B>(&self, mut request: RequestBuilder<B>, timeouts: Timeouts) -> RequestBuilder<B> {
        if let Some(token) = self.session.lock().as_ref().or(self.read_token.as_ref()) {
            request = request.header("authorization", format!("Bearer {}", token.as_str()));
        }
        let reply = timeouts.wait.saturating_add(timeouts.silence);
        request
            .config()
            .timeout_global(self.is_peer.then_some(reply))
            .timeout_resolve(Some(timeouts.connect))
            .timeout_connect(Some(timeouts.connect))
            .timeout_per_write(Some(timeouts.silence))
            .timeout_per_read(Some(reply))
            .build()
    }

    /// Tries to log in with one key after another, until the host knows one. Returns `None` if there is no key.
    fn send_login(&self, path: &str) -> Result<Option<HttpResponse>, HostError> {
        let stored: Vec<_> = self
            .key_store
            .iter()
            .flat_map(keyring::login_keys)
            .collect();
        let mut last = None;
        for key in self.keys.iter().chain(&stored) {
            let mut answer = self.send_login_at(path, key, login::own_time(system_time()))?;
            if let Some(host_time) = answer.host_time() {
                answer = self.send_login_at(path, key, login::repeated_time(host_time))?;
            }
            if answer.status != 401 {
                return Ok(Some(answer));
            }
            last = Some(answer);
        }
        Ok(last)
    }

    fn send_login_at(
        &self,
        path: &str,
        key: &SigningKey,
        at: Timestamp,
    ) -> Result<HttpResponse, HostError> {
        let login = Statement::new(HostLogin {
            at,
            audience: self.audience.clone(),
            key: key.public_key().clone(),
        });
        let signed = login.ok().and_then(|login| key.sign(login).ok());
        self.send(path, Some(&self.text(&signed)?), Duration::ZERO)
    }

    pub(crate) fn malformed(&self, problem: &dyn ToString) -> HostError {
        HostError::Malformed {
            url: self.url.clone(),
            problem: problem.to_string(),
        }
    }

    /// Serializes a request body. Signed statements keep their exact text.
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
    /// Fetches the latest head that the member at this address publishes.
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
        match self.ask(&path, None, wait) {
            // A key that is no longer valid may still read up to the entry that says so.
            Err(error) if error.code() == codes::SESSION_NO_MEMBER || error.is_token_invalid() => {
                match self.send_login(&format!("/v1/removal?after={after}"))? {
                    Some(HttpResponse { status: 200, body }) if !body.is_empty() => Ok(body),
                    _ => Err(error),
                }
            }
            Ok(lines) => {
                if let Some(allowance) = &self.allowance
                    && lines.is_empty()
                {
                    allowance.note_all_entries();
                }
                Ok(lines)
            }
            Err(error) => Err(error),
        }
    }

    fn checkpoint(&self, seen: Option<SeenSigners>) -> Result<Checkpoint, HostError> {
        let mut path = CHECKPOINT.to_owned();
        if let Some(SeenSigners { caller, tag }) = seen {
            let member = caller.map(|id| id.to_string()).unwrap_or_default();
            path += &format!("?member={member}&seen={tag}");
        }
        self.note(&self.ask(&path, None, Duration::ZERO)?)
    }

    fn cosign(&self, caller: NodeId, checkpoint: &Checkpoint) -> Result<Checkpoint, HostError> {
        let path = format!("{CHECKPOINT}?member={caller}");
        let body = json!({"checkpoint": checkpoint.to_string()}).to_string();
        self.note(&self.ask(&path, Some(&body), Duration::ZERO)?)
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
        let answer = self.ask(STATEMENTS, Some(&body), Duration::ZERO)?;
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

    fn restore(&self, entries: &RestoredEntries) -> Result<u64, HostError> {
        #[derive(Deserialize)]
        struct Restored {
            entries: u64,
        }
        let answer = self.ask("/v1/restore", Some(&self.text(entries)?), Duration::ZERO)?;
        Ok(self.read::<Restored>(&answer)?.entries)
    }

    fn instance(&self) -> Option<String> {
        #[derive(Deserialize)]
        struct Instance {
            instance: String,
        }
        let answer = self.ask("/v1/instance", None, Duration::ZERO).ok()?;
        Some(self.read::<Instance>(&answer).ok()?.instance)
    }

    fn kept_checkpoints(&self) -> Result<Vec<Checkpoint>, HostError> {
        #[derive(Deserialize)]
        struct Kept {
            checkpoints: Vec<String>,
        }
        let Kept { checkpoints } =
            self.read(&self.ask("/v1/checkpoints", None, Duration::ZERO)?)?;
        let notes = checkpoints.iter();
        notes.map(|note| self.note(note.as_bytes())).collect()
    }

    fn isolation(&self) -> Option<Duration> {
        *self.isolation.lock()
    }

    fn time_out_of_touch(&self) -> Option<Duration> {
        *self.time_out_of_touch.lock()
    }

    fn shut_down(&self) {
        self.has_given_up.store(true, SeqCst);
        self.agent.lock().clone().shutdown();
    }

    fn has_given_up(&self) -> bool {
        self.has_given_up.load(SeqCst)
    }

    fn clock_offset(&self) -> Option<i64> {
        *self.clock_offset.lock()
    }

    fn exchange(&self, request: &PeerRequest) -> Result<SyncMessage, HostError> {
        self.read(&self.ask(
            "/v1/peers/exchange",
            Some(&self.text(request)?),
            Duration::ZERO,
        )?)
    }

    fn poll(
        &self,
        member: NodeId,
        ticket: Digest,
        token: Option<Digest>,
        seen: Digest,
    ) -> Result<PollReply, HostError> {
        if let Some(token) = token {
            *self.session.lock() = Some(Zeroizing::new(token.to_string()));
        }
        let wait = peers::LONG_POLL;
        let path = format!(
            "/v1/peers/news?member={member}&ticket={ticket}&seen={seen}&wait={}",
            wait.as_secs()
        );
        self.read(&self.ask(&path, None, wait)?)
    }

    fn confirmations(&self, has: &Holdings) -> Result<Vec<Signed<Confirmation>>, HostError> {
        #[derive(Deserialize)]
        struct Missing {
            confirmations: Vec<Signed<Confirmation>>,
        }
        let body = json!({"has": has}).to_string();
        let answer = self.ask("/v1/confirmations", Some(&body), Duration::ZERO)?;
        Ok(self.read::<Missing>(&answer)?.confirmations)
    }

    fn cluster_start(&self) -> Result<ClusterStart, HostError> {
        let answer = self.ask("/v1/cluster", None, Duration::ZERO)?;
        Ok(self.read::<ClusterStatus>(&answer)?.start)
    }

    fn hold(
        &self,
        leases: &[Lease],
        report: Option<&ReplicaReport>,
        now: Timestamp,
    ) -> Result<(), HostError> {
        let path = format!("/v1/leases?clock={now}");
        let body = json!({"leases": leases, "replica": report});
        self.ask(&path, Some(&body.to_string()), Duration::ZERO)
            .map(drop)
    }

    fn stops(&self, seen: Option<Digest>, now: Timestamp) -> Result<StopFeed, HostError> {
        let wait = seen.map_or(Duration::ZERO, |_| peers::FEED_POLL);
        let poll = seen.map(|seen| format!("&seen={seen}&wait={}", wait.as_secs()));
        let path = format!(
            "/v1/stops?version={}&clock={now}{}",
            peers::VERSION,
            poll.unwrap_or_default()
        );
        self.read(&self.ask(&path, None, wait)?)
    }
}

fn is_checkpoint(path: &str) -> bool {
    path.split('?').next() == Some(CHECKPOINT)
}

/// This machine's time as a `Date` header.
#[must_use]
pub fn http_date() -> String {
    httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(seconds(system_time())))
}

/// How many seconds a `Date` header is ahead of this machine's clock.
fn offset_of(date: &str) -> Option<i64> {
    let stated = httpdate::parse_http_date(date).ok()?;
    let stated = i64::try_from(stated.duration_since(UNIX_EPOCH).ok()?.as_secs()).ok()?;
    stated.checked_sub_unsigned(seconds(system_time()))
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::{TcpListener, TcpStream};

    use super::*;

    fn read_request(client: &TcpStream) {
        let mut lines = BufReader::new(client).lines();
        while !lines.next().unwrap().unwrap().is_empty() {}
    }

    fn answer(mut client: &TcpStream) {
        read_request(client);
        let response = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";
        client.write_all(response).unwrap();
    }

    #[test]
    fn the_wait_after_a_restore_is_recognized_by_its_code_alone() {
        let host = HttpHost::new("http://localhost", Vec::new()).unwrap();
        for (code, detail, expected) in [
            ("restore.waiting", "wait", true),
            (
                "host.starting",
                "a name with [restore.waiting] in it",
                false,
            ),
        ] {
            let body = json!({"code": code, "detail": detail})
                .to_string()
                .into_bytes();
            let error = host.refusal(&HttpResponse { status: 503, body });
            assert!(!error.is_refusal(), "{error}");
            assert_eq!(error.is_waiting_after_restore(), expected, "{code}");
        }
    }

    #[test]
    fn a_proxys_error_page_is_an_outage() {
        let host = HttpHost::new("http://localhost", Vec::new()).unwrap();
        for (statuses, code) in [
            ([408, 429, 500, 504], "host.unreachable"),
            ([301, 400, 404, 499], "host.malformed"),
        ] {
            for status in statuses {
                let body = b"<h1>Error</h1>".to_vec();
                assert_eq!(host.refusal(&HttpResponse { status, body }).code(), code);
            }
        }
    }

    #[test]
    fn the_hosts_time_counts_only_in_the_refusal_of_a_logins_date() {
        let now: Timestamp = "2027-01-01T10:00:00.500000Z".parse().unwrap();
        for (code, expected) in [("session.clock", Some(now)), ("session.audience", None)] {
            let problem = json!({"code": code, "detail": "", "server_time": now});
            let body = problem.to_string().into_bytes();
            assert_eq!(HttpResponse { status: 401, body }.host_time(), expected);
        }
    }

    #[test]
    fn a_request_is_repeated_if_the_server_closes_the_connection_under_it() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let server = std::thread::spawn(move || {
            let (first, _) = listener.accept().unwrap();
            answer(&first);
            read_request(&first);
            drop(first);
            answer(&listener.accept().unwrap().0);
        });
        let host = HttpHost::new(&url, Vec::new()).unwrap();
        for _ in 0..2 {
            assert_eq!(host.entries(0, Duration::ZERO).unwrap(), b"ok");
        }
        server.join().unwrap();
    }
}
