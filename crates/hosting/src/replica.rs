//! A replica together with the choice of server to follow.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::copy::{Synced, check_offset};
use crate::discarded::Discarded;
use crate::time::{from_seconds, seconds};
use crate::transport::PATIENCE;
use crate::{
    Candidacy, CopyError, HostConnection, HostError, HttpHost, LedgerCopy, MachineKey, failover,
    followed_host, place, set_followed_host,
};
use althing::authorization::Fault;
use althing::ledger::LedgerView;
use althing::storage::LockTimeout;
use althing::{Command, Entry, KeyStore, Timestamp};

const TOKEN: &str = "host-token.json";

/// A connection that threads can share.
pub type Connection = Arc<dyn HostConnection + Send + Sync>;

/// Connects to an address by other means than HTTP.
pub type Connector = Arc<dyn Fn(&str) -> Connection + Send + Sync>;

/// A read token is sent only to the server that issued it.
#[derive(Serialize, Deserialize)]
struct StoredToken<T> {
    url: T,
    token: T,
}

/// Where an installation keeps its ledger and keys, and how it reaches others.
#[derive(Clone)]
pub struct Settings {
    /// The ledger directory.
    pub dir: PathBuf,
    /// The member's keys; none for an auditor.
    pub keys: Option<KeyStore>,
    /// How long to wait for the write lock.
    pub wait: LockTimeout,
    /// How long a server may stay silent.
    pub timeout: Duration,
    /// Replaces HTTP.
    pub connector: Option<Connector>,
}

impl Settings {
    /// The defaults for the ledger in `dir`.
    #[must_use]
    pub fn new(dir: &Path, keys: Option<KeyStore>) -> Self {
        Self {
            dir: dir.to_owned(),
            keys,
            wait: LockTimeout::default(),
            timeout: PATIENCE,
            connector: None,
        }
    }

    /// Connects with the stored read token, if it is for this address.
    pub fn connect(&self, url: &str) -> Result<Connection, CopyError> {
        self.connect_with(url, self.token_for(url)?)
    }

    fn token_for(&self, url: &str) -> Result<Option<Zeroizing<String>>, CopyError> {
        let Some(stored) = place::load::<StoredToken<String>>(&self.dir, TOKEN)? else {
            return Ok(None);
        };
        let token = Zeroizing::new(stored.token);
        Ok(is_same_url(&stored.url, url).then_some(token))
    }

    pub(crate) fn store_token(&self, url: &str, token: Option<&str>) -> Result<(), CopyError> {
        if let Some(token) = token {
            let token = check_token(token, url)?;
            if self
                .token_for(url)
                .ok()
                .flatten()
                .is_none_or(|stored| *stored != token)
            {
                place::store(&self.dir, TOKEN, &StoredToken { url, token })?;
            }
        }
        Ok(())
    }

    fn connect_with(
        &self,
        url: &str,
        token: Option<Zeroizing<String>>,
    ) -> Result<Connection, CopyError> {
        if let Some(connector) = &self.connector {
            return Ok(connector(url));
        }
        let mut host = HttpHost::new(url, Vec::new())?;
        (host.key_store, host.read_token, host.timeout) = (self.keys.clone(), token, self.timeout);
        Ok(Arc::new(host))
    }
}

pub(crate) fn is_same_url(one: &str, other: &str) -> bool {
    one.trim_end_matches('/') == other.trim_end_matches('/')
}

/// A replica that reads the address to follow from its directory for every sync, so that it notices a new host.
pub struct Replica {
    pub(crate) settings: Settings,
    /// The local ledger.
    pub copy: LedgerCopy,
    /// Kept while it works, to save a login and a handshake for every sync.
    connection: Option<(String, Connection)>,
}

impl Replica {
    /// The replica that `settings` describe, which need not exist yet.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let mut copy = LedgerCopy::new(&settings.dir, None, settings.wait);
        copy.keys.clone_from(&settings.keys);
        Self {
            settings,
            copy,
            connection: None,
        }
    }

    /// Continues from a view that is verified already.
    #[must_use]
    pub fn starting_at(mut self, view: &LedgerView) -> Self {
        self.copy.view = Some(view.clone());
        self
    }

    /// Returns whether it has replaced the local history with a verified other one.
    #[must_use]
    pub const fn has_switched(&self) -> bool {
        self.copy.has_switched
    }

    pub(crate) fn followed(&mut self) -> Result<(String, Connection), CopyError> {
        let url = followed_host(&self.settings.dir)?.ok_or_else(|| {
            CopyError::coded(
                "replica.no-host",
                "this ledger follows no host",
                "run `althing join URL`",
            )
        })?;
        let connection = match self.connection.take() {
            Some((known, connection)) if known == url => connection,
            _ => self.settings.connect(&url)?,
        };
        Ok(self.connection.insert((url, connection)).clone())
    }

    /// Follows the server at `url` from now on. With `discard_history`, its history replaces the local one even if it
    /// lacks signed entries.
    pub fn join(
        &mut self,
        url: &str,
        token: Option<&str>,
        discard_history: bool,
        now: Timestamp,
    ) -> Result<Synced, CopyError> {
        let token = token.map(|token| check_token(token, url)).transpose()?;
        let host = match token {
            Some(token) => self
                .settings
                .connect_with(url, Some(Zeroizing::new(token.to_owned())))?,
            None => self.settings.connect(url)?,
        };
        let (dir, local) = (self.settings.dir.clone(), self.copy.local());
        self.copy.discards_history = discard_history;
        let synced = self.copy.exchange(host.as_ref(), now);
        self.copy.discards_history = false;
        // A wrong address says nothing about the server that this replica still follows.
        let synced = self.copy.report_health(Ok(synced?), host.clock_offset())?;
        self.settings.store_token(url, token)?;
        set_followed_host(&dir, Some(url))?;
        Candidacy::withdraw(&dir)?;
        failover::forget_vote(&dir)?;
        local.clear(Fault::Removed);
        if discard_history {
            for fault in [
                Fault::Fork,
                Fault::CannotStore,
                Fault::IllegalEntry,
                Fault::HostBehind,
            ] {
                local.clear(fault);
            }
            if let Some(keys) = &self.settings.keys {
                Discarded::note(&dir, keys, &synced.status.view)?;
            }
        }
        self.connection = Some((url.to_owned(), host));
        Ok(synced)
    }

    /// Syncs with the followed server, and moves on to a new host as soon as the ledger proves its election.
    pub fn sync(&mut self, now: Timestamp) -> Result<Synced, CopyError> {
        let before = self.copy.existing()?.map(|view| view.state);
        let (url, host) = match self.followed() {
            Ok(followed) => followed,
            Err(error) => return self.copy.report_health(Err(error), None),
        };
        let mut synced = self.copy.refresh(host.as_ref(), now);
        if synced.is_err() {
            // A new connection reads the token and the trusted certificates again.
            self.connection = None;
        }
        let Some(before) = before else {
            return synced;
        };
        if let Some(from_winner) = self.follow_winner(now)? {
            synced = from_winner;
        }
        let state = self.copy.current()?.state;
        // A replica that follows a relay, or whose token works only at the old host, stays where it is.
        let followed_old_host = before
            .host
            .url
            .as_ref()
            .is_some_and(|old| is_same_url(old.as_str(), &url));
        if state.term > before.term
            && followed_old_host
            && let Some(new) = &state.host.url
            && self.settings.token_for(&url)?.is_none()
            && !self.has_host_key(&state)
            && followed_host(&self.settings.dir)?.is_some_and(|current| current == url)
        {
            set_followed_host(&self.settings.dir, Some(new.as_str()))?;
        }
        synced
    }

    pub(crate) fn host_key(&self, state: &althing::State) -> Option<MachineKey> {
        let key = state.members.get(state.host.node)?.head_key()?;
        MachineKey::of(self.settings.keys.as_ref()?, key).ok()?
    }

    pub(crate) fn has_host_key(&self, state: &althing::State) -> bool {
        self.host_key(state).is_some()
    }

    /// Has the host record a command. Returns the ledger afterwards, and the entries that followed.
    pub fn submit(
        &mut self,
        command: &Command,
        now: Timestamp,
    ) -> Result<(LedgerView, Vec<Entry>), CopyError> {
        let (_, host) = self.followed()?;
        if matches!(command, Command::RecordState) {
            host.record_state()?;
            return Ok((self.sync(now)?.status.view, Vec::new()));
        }
        let submitted = self.copy.submit(host.as_ref(), command, now);
        let (status, entries) = submitted.inspect_err(|_| self.connection = None)?;
        Ok((status.view, entries))
    }

    /// Keeps statements for the next sync, after an earlier one could not be delivered.
    pub fn keep(&mut self, commands: &[Command], now: Timestamp) -> Result<(), CopyError> {
        self.copy.enqueue(commands, now)
    }

    /// The date for a new statement. A ballot dated far ahead would outrank the member's later ones for good, so
    /// nothing is signed while the host's clock disagrees.
    pub fn signing_time(&mut self, now: Timestamp) -> Result<Timestamp, CopyError> {
        let local = self.copy.local();
        if local.has(Fault::Unreachable) || local.has(Fault::LoginRefused) {
            return Ok(now);
        }
        let (_, host) = self.followed()?;
        let offset = host.checkpoint().ok().and_then(|_| host.clock_offset());
        check_offset(offset)?;
        Ok(match offset {
            // The host waits only a few seconds for a statement from its future.
            Some(offset @ ..-10) => from_seconds(seconds(now).saturating_add_signed(offset)),
            _ => now,
        })
    }
}

/// Accepts a token as editors save it, and refuses what can't be sent in a header.
fn check_token<'a>(token: &'a str, url: &str) -> Result<&'a str, HostError> {
    let token = token.trim_start_matches('\u{feff}').trim();
    if (1..=1024).contains(&token.len()) && token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(token);
    }
    Err(HostError::Address {
        url: url.to_owned(),
        problem: "expected only the token's secret, on one line",
    })
}
