//! A replica together with the choice of server to follow.
//!
//! [`copy`] replicates from one server through `transport`, and verifies every entry before it is stored. This file and
//! `failover` choose that server, so replication needs to know nothing about elections.

pub(crate) mod copy;
mod failover;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::candidacy::Candidacy;
use crate::discarded::Discarded;
use crate::error::CopyError;
use crate::local_error::LocalError;
use crate::machine_key::MachineKey;
use crate::peers::AddressBook;
use crate::protocol::role::Reason;
use crate::replica::copy::{LedgerCopy, Synced};
use crate::store::installation::restored;
use crate::store::place::{change_role, followed_host, is_same_url};
use crate::threads::Executor;
use crate::transport::REQUEST_TIMEOUT;
use crate::transport::allowance::Allowance;
use crate::transport::breaker::Breaker;
use crate::transport::connection::{Connection, Connector, HostConnection, HostError};
use crate::transport::http::HttpHost;
use althing::authorization::{Fault, Role};
use althing::internal::ledger::ViewLoader;
use althing::internal::side_files::{ELECTION, HOST_TOKEN};
use althing::storage::LockTimeout;
use althing::{KeyStore, MlDsaVerifier, Timestamp};

/// A read token with the address of the server that issued it. The token is sent to no other server.
#[derive(Serialize, Deserialize)]
struct StoredToken<T> {
    url: T,
    token: T,
}

/// Where an installation keeps its ledger and keys, and how it reaches others.
#[derive(Clone)]
pub(crate) struct Settings {
    /// The ledger directory.
    pub dir: PathBuf,
    /// The member's keys; none for an auditor.
    pub keys: Option<KeyStore>,
    /// How long to wait for the write lock.
    pub wait: LockTimeout,
    /// How long a server may stay silent.
    pub timeout: Duration,
    /// Shortens the timeout while a command's user is waiting.
    pub breaker: Option<Arc<Breaker>>,
    /// True if a stop depends on the server, so that the breaker must not shorten the timeout.
    pub is_patient: bool,
    /// Limits the total wait for the followed server before a stop is signed.
    pub allowance: Option<Arc<Allowance>>,
    /// Connects by other means than HTTP, as in simulations.
    pub connector: Option<Connector>,
    /// Whether to contact several servers concurrently.
    pub executor: Executor,
    /// Opens the ledger, and keeps its snapshot.
    pub loader: ViewLoader,
}

impl Settings {
    /// The defaults for the ledger in `dir`.
    pub(crate) fn new(dir: &Path, keys: Option<KeyStore>) -> Self {
        Self {
            dir: dir.to_owned(),
            keys,
            wait: LockTimeout::default(),
            timeout: REQUEST_TIMEOUT,
            breaker: None,
            is_patient: false,
            allowance: None,
            connector: None,
            executor: Executor::Threads,
            loader: ViewLoader::new(dir, Arc::new(MlDsaVerifier)),
        }
    }

    /// The same settings for a request that must not take long.
    pub(crate) fn within(&self, timeout: Duration) -> Self {
        Self {
            timeout,
            ..self.clone()
        }
    }

    /// Connects to an address that a member announced.
    pub(crate) fn connect_to_peer(
        &self,
        url: &str,
        allows_private: bool,
    ) -> Result<Connection, HostError> {
        match &self.connector {
            Some(connector) => Ok(connector(url)),
            None => {
                let mut peer = HttpHost::peer(url, allows_private, self.timeout)?;
                peer.breaker.clone_from(&self.breaker);
                peer.is_patient = self.is_patient;
                Ok(Arc::new(peer))
            }
        }
    }

    /// Connects with the stored read token, if it is for this address.
    pub(crate) fn connect(&self, url: &str) -> Result<Connection, CopyError> {
        self.connect_with(url, self.token_for(url)?)
    }

    pub(crate) fn token_for(&self, url: &str) -> Result<Option<Zeroizing<String>>, CopyError> {
        let Some(stored) = HOST_TOKEN.load::<StoredToken<String>>(&self.dir)? else {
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
                HOST_TOKEN.store(&self.dir, &StoredToken { url, token })?;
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
        host.breaker.clone_from(&self.breaker);
        host.is_patient = self.is_patient;
        host.allowance = self.allowance.clone().filter(|it| it.url == url);
        Ok(Arc::new(host))
    }
}

/// A replica that reads the address to follow from its directory for every sync, so that it notices a new host.
pub(crate) struct Replica {
    pub(crate) settings: Settings,
    /// The local ledger.
    pub copy: LedgerCopy,
    /// True if `join` has to treat the directory as the cache of a database.
    pub(crate) is_cache: bool,
    /// Kept while it works, to save a login and a handshake for every sync.
    pub(crate) connection: Option<(String, Connection)>,
    /// Whether the last sync failed because the followed server is waiting after a restore.
    pub(crate) is_host_waiting: bool,
}

impl Replica {
    /// The replica that `settings` describe, which need not exist yet.
    pub(crate) fn new(settings: Settings) -> Self {
        let mut copy = LedgerCopy::new(&settings.dir, None, settings.wait);
        copy.keys.clone_from(&settings.keys);
        copy.loader.clone_from(&settings.loader);
        Self {
            settings,
            copy,
            is_cache: false,
            connection: None,
            is_host_waiting: false,
        }
    }

    /// Makes the next request connect again, which reads the token and the trusted certificates again.
    pub(crate) fn disconnect(&mut self) {
        self.connection = None;
    }

    pub(crate) fn followed(&mut self) -> Result<(String, Connection), CopyError> {
        let url = followed_host(&self.settings.dir)?.ok_or(LocalError::NoHost)?;
        let connection = match self.connection.take() {
            Some((known, connection)) if known == url => connection,
            _ => self.settings.connect(&url)?,
        };
        Ok(self.connection.insert((url, connection)).clone())
    }

    /// Follows the server at `url` from now on. With `discard_history`, its history replaces the local one even if it
    /// lacks signed entries.
    pub(crate) fn join(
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
        if local.role() == Role::ClusterNode {
            // Only an election ends a cluster.
            if host.checkpoint(None)?.head().origin.term <= self.copy.current()?.state.term {
                return Err(LocalError::ClusterNodeCannotJoin.into());
            }
            change_role(&dir, Some(url))?;
        }

        if self.is_cache && local.role() != Role::Replica {
            self.check_failover(host.as_ref())?;
        }

        restored::forget_signature(&dir)?;
        self.copy.discards_history = discard_history;
        let synced = self.copy.exchange(host.as_ref(), now);
        self.copy.discards_history = false;
        // Return before the health is updated: a wrong address says nothing about the server that this replica still
        // follows.
        let synced = synced?;
        AddressBook::forget_upstream(&dir, url)?;
        let mut synced = self.copy.report_health(Ok(synced), host.clock_offset())?;

        self.settings.store_token(url, token)?;
        change_role(&dir, Some(url))?;
        Candidacy::withdraw(&dir)?;
        ELECTION.remove(&dir)?;
        local.clear(Fault::Removed);

        if discard_history {
            self.forget_discarded_history(&mut synced, now)?;
        }

        self.connection = Some((url.to_owned(), host));
        Ok(synced)
    }

    /// Fails unless `server` knows of a later host than the database's. A join fills only the cache, which must not get
    /// ahead of a database that is still the group's ledger.
    fn check_failover(&mut self, server: &dyn HostConnection) -> Result<(), CopyError> {
        let term = self.copy.existing()?.map_or(0, |view| view.state.term);
        if server.checkpoint(None)?.head().origin.term > term {
            return Ok(());
        }
        Err(LocalError::DatabaseCannotJoin.into())
    }

    /// Ends the wait after a restore, and clears the faults of the history that the operator has just discarded.
    fn forget_discarded_history(
        &self,
        synced: &mut Synced,
        now: Timestamp,
    ) -> Result<(), CopyError> {
        let dir = &self.settings.dir;
        if restored::is_waiting(dir) {
            let keys = self.settings.keys.as_ref();
            restored::discard_history(dir, &synced.status.view, keys, None, now)?;
            synced
                .warning
                .take_if(|warning| warning.code() == Reason::Restored.code());
        }

        let local = self.copy.local();
        for fault in [
            Fault::Fork,
            Fault::CannotStore,
            Fault::IllegalEntry,
            Fault::HostBehind,
        ] {
            local.clear(fault);
        }
        if let Some(keys) = &self.settings.keys {
            Discarded::note(dir, keys, &synced.status.view)?;
        }
        Ok(())
    }

    /// Syncs with the followed server, and moves on to a new host as soon as the ledger proves its election.
    pub(crate) fn sync(&mut self, now: Timestamp) -> Result<Synced, CopyError> {
        self.is_host_waiting = false;
        let before = self.copy.existing()?.map(|view| view.state);
        let (url, mut host) = match self.followed() {
            Ok(followed) => followed,
            Err(error) => return self.copy.report_health(Err(error), None),
        };
        let mut synced = self.copy.refresh(host.as_ref(), now);
        // The token may have been replaced since this connection was made, so a refusal counts only after a new one.
        if matches!(&synced, Err(CopyError::Host(error)) if error.is_token_invalid()) {
            self.disconnect();
            (_, host) = self.followed()?;
            synced = self.copy.refresh(host.as_ref(), now);
        }
        if let Err(error) = &synced {
            self.is_host_waiting =
                matches!(error, CopyError::Host(cause) if cause.is_waiting_after_restore());
            // Nothing is wrong with a connection that has only used up its allowance.
            if self.settings.allowance.is_none() || !host.has_given_up() {
                self.disconnect();
            }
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
            change_role(&self.settings.dir, Some(new.as_str()))?;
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
}

/// Trims the whitespace and byte order mark that editors add to a token, and refuses a token that can't be sent in a
/// header.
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
