//! The client for the server in `ALTHING_URL`, and the disk spool for final lease updates that it has not received.

mod checks;

use std::env;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::warnings::warn;
use crate::commands::join::{read_token, token_in};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::session::CliSession;
use althing::internal::files;
use althing::ledger::clock::system_time;
use althing::{Digest, Seconds};
use althing_hosting::internal::Lease;
use althing_hosting::{HostError, ServiceClient};
pub use checks::query;

/// How long the server may take to store leases.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The address in `ALTHING_URL`, unless the command line names a ledger.
pub fn server_url() -> Option<String> {
    let url = env::var("ALTHING_URL").ok()?;
    if url.is_empty() || is_given("--ledger") {
        return None;
    }
    Some(crate::address::url(&url).unwrap_or(url))
}

/// Whether an option is on the command line itself. The parsed arguments don't distinguish that from an environment
/// variable.
pub fn is_given(option: &str) -> bool {
    let mut own = env::args_os().take_while(|argument| argument != "--");
    own.any(|argument| argument.to_string_lossy().split('=').next() == Some(option))
}

pub fn token_without_server() -> CliError {
    let message = "--token-file is for the server in ALTHING_URL: set that, and leave --ledger out";
    CliError::usage("usage", message)
}

pub struct Server {
    client: ServiceClient,
    token_file: Option<PathBuf>,
    token: Mutex<Option<Zeroizing<String>>>,
    /// `None` without a state directory.
    spool: Option<PathBuf>,
    max_staleness: Option<Seconds>,
}

impl Server {
    pub fn new(
        url: &str,
        token_file: Option<&Path>,
        session: &CliSession,
    ) -> Result<Self, CliError> {
        let client = ServiceClient::new(url)
            .map_err(|error| CliError::usage(error.code(), format!("ALTHING_URL: {error}")))?;

        let token = match token_file {
            Some(path) if path == Path::new("-") => {
                let message =
                    "--token-file needs a file, because standard input belongs to the command";
                return Err(CliError::usage("usage", message));
            }
            Some(path) => Some(read_token(path)?),
            None => match env::var("ALTHING_TOKEN") {
                Ok(text) => Some(token_in(&Zeroizing::new(text), "ALTHING_TOKEN")?),
                Err(_) => None,
            },
        };

        let name = Digest::of(url.trim_end_matches('/').as_bytes()).to_string();
        let state = session.memory().dir();
        Ok(Self {
            client: client.state_directory(state.map(Path::to_owned)),
            max_staleness: session.max_staleness(),
            token_file: token_file.map(Path::to_owned),
            token: Mutex::new(token),
            spool: state.map(|state| files::resolve(state).join("leases-v1").join(name)),
        })
    }

    /// Returns the token, rereading its file for every request. While the file is being replaced, the last token stays
    /// in use.
    fn token(&self) -> Option<Zeroizing<String>> {
        let mut known = self.token.lock();
        // Opening a pipe again would wait for ever.
        let file = self.token_file.as_deref().filter(|path| path.is_file());
        if let Some(read) = file.and_then(|path| read_token(path).ok()) {
            *known = Some(read).filter(|read| !read.is_empty()).or(known.take());
        }
        known.clone().filter(|token| !token.is_empty())
    }

    fn authorized<T>(&self, send: impl FnOnce(Option<(&str, &str)>) -> T) -> T {
        let bearer = self
            .token()
            .map(|token| Zeroizing::new(format!("Bearer {}", *token)));
        send(
            bearer
                .as_ref()
                .map(|bearer| ("authorization", bearer.as_str())),
        )
    }

    pub fn send(
        &self,
        path: &str,
        query: &[(&str, String)],
        body: Option<&Value>,
    ) -> Result<Value, CliError> {
        let sent = self.authorized(|header| self.client.request(path, query, header, body));
        sent.map_err(|error| {
            let (message, hint) = match &error {
                // The code is shown beside the message, and only the server knows the remedy for its own state.
                HostError::Refused {
                    url, detail, hint, ..
                } => (format!("{url} says: {detail}"), hint.as_deref()),
                _ => (error.to_string(), None),
            };
            CliError::new(ExitReason::Failure, error.code(), message)
                .hint(hint.unwrap_or("check ALTHING_URL, the token and the server's /readyz"))
        })
    }

    /// Stores a lease. With `wait`, the server answers early only if the lease is no longer allowed.
    pub fn hold(&self, lease: &Lease, wait: Option<Duration>) -> Result<Value, HostError> {
        let mut query = vec![("clock", system_time().to_string())];
        query.extend(wait.map(|wait| ("wait", wait.as_secs().to_string())));
        let timeout = wait.map_or(TIMEOUT, |wait| wait + Duration::from_secs(1));
        let body = json!({"leases": [lease]});
        self.authorized(|header| {
            (self.client).request_within("/v1/leases", &query, header, Some(&body), timeout)
        })
    }

    /// Sends the final update of a lease. It is spooled to disk first, so that neither an outage nor a crash loses it.
    pub fn send_or_spool(&self, lease: &Lease) {
        let spooled = self.spool(lease);
        match (self.hold(lease, None), spooled) {
            (Ok(_), spooled) => drop(spooled.map(|path| files::remove_if_there(&path))),
            (Err(error), Ok(_)) => warn(
                "the stop is spooled, and the next wrapper with this state directory delivers it",
                &error.to_string(),
            ),
            (Err(error), Err(unspooled)) => warn(
                "the stop was not recorded, so the server will take this wrapper for killed",
                &format!("{error}; {unspooled}"),
            ),
        }
    }

    fn spool(&self, lease: &Lease) -> io::Result<PathBuf> {
        let missing = || io::Error::other("there is no state directory for a spool");
        let dir = self.spool.as_ref().ok_or_else(missing)?;
        let path = dir.join(format!("{}.json", lease.id));
        files::create_private_dirs(dir)?;
        files::replace(&path, 0o600, &serde_json::to_vec(lease)?).map(|()| path)
    }

    /// Delivers what earlier wrappers have spooled, unless another wrapper is doing so. Returns `None` if it could not
    /// finish.
    pub fn deliver_spool(&self) -> Option<()> {
        let dir = self.spool.as_ref()?;
        let lock = files::open_lock(&dir.join("lock"), 0o600).ok()?;
        lock.try_lock().ok()?;
        for name in files::list(dir)
            .ok()?
            .iter()
            .filter(|name| name.ends_with(".json"))
        {
            let text = files::read_if_there(&dir.join(name), 1 << 20).ok()?;
            if let Some(lease) = text.and_then(|text| serde_json::from_str(&text).ok()) {
                self.hold(&lease, None).ok()?;
                files::remove_if_there(&dir.join(name)).ok()?;
            }
        }
        Some(())
    }
}
