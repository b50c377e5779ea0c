//! A running installation, which can turn from replica to host and back.
//!
//! Everything here blocks and takes its time from the ledger's clock. The server adds only HTTP, so simulations run the
//! same code.

mod gate;
mod requests;

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::replica::{Connection, Replica, Settings, is_same_url};
use crate::{
    Candidacy, CopyError, HostError, SignedHeads, followed_host, lock, outbox, set_followed_host,
};
use althing::authorization::Fault;
use althing::keys::JournalError;
use althing::ledger::LedgerView;
use althing::ledger::signing::{JournaledKey, SignError};
use althing::{Command, Entry, Ledger, LedgerError, Timestamp};

pub(crate) use gate::signed_beyond;
pub use gate::{check_history, check_journal, confirm_time, has_hosted};

/// Bytes of lines in one reply, unless a single batch is longer.
pub(crate) const CHUNK: usize = 1 << 20;

/// Why a node turned a request down.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The protocol says no.
    #[error("{detail}")]
    Refused {
        /// The HTTP status.
        status: u16,
        /// The stable code.
        code: &'static str,
        /// The cause.
        detail: String,
        /// The way out.
        hint: Option<&'static str>,
    },
    /// The ledger failed.
    #[error(transparent)]
    Ledger(#[from] Arc<LedgerError>),
    /// Replication failed.
    #[error(transparent)]
    Copy(#[from] CopyError),
}

impl NodeError {
    fn refused(
        status: u16,
        code: &'static str,
        detail: impl ToString,
        hint: Option<&'static str>,
    ) -> Self {
        let detail = detail.to_string();
        Self::Refused {
            status,
            code,
            detail,
            hint,
        }
    }

    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Refused { code, .. } => code,
            Self::Ledger(error) => error.code(),
            Self::Copy(error) => error.code(),
        }
    }
}

impl From<std::io::Error> for NodeError {
    fn from(error: std::io::Error) -> Self {
        Self::Copy(error.into())
    }
}

/// An open ledger with its replication.
pub struct Node {
    settings: Settings,
    ledger: Ledger,
    follower: Mutex<Replica>,
    /// Separate from `follower`, so that a slow submission delays no revocation.
    sender: Mutex<Replica>,
    heads: Mutex<SignedHeads>,
    gate: Mutex<gate::Gate>,
    /// Held while an election or a restore changes the ledger.
    changing: Mutex<()>,
    /// Identifies this process to itself. Only a server has one, and only a server hosts.
    instance: Option<String>,
    /// True if the files are only a cache of a database, and must not be written directly.
    is_cache: bool,
}

impl Node {
    /// A node that only follows.
    pub(crate) fn following(ledger: Ledger, replica: Replica) -> Self {
        let settings = replica.settings.clone();
        Self {
            follower: Mutex::new(replica),
            sender: Mutex::new(Replica::new(settings.clone())),
            heads: Mutex::new(SignedHeads::open(&settings.dir, None)),
            gate: Mutex::default(),
            changing: Mutex::default(),
            instance: None,
            is_cache: false,
            settings,
            ledger,
        }
    }

    /// The node behind a server. `key` is the machine key to start with.
    #[must_use]
    pub fn serving(
        ledger: Ledger,
        settings: Settings,
        key: Option<JournaledKey>,
        is_cache: bool,
    ) -> Self {
        // Nothing is recorded until the first step has examined the clock and the history.
        ledger.pause_deadlines(true);
        let mut node = Self::following(ledger, Replica::new(settings));
        lock(&node.heads).key = key;
        (node.instance, node.is_cache) = (Some(uuid::Uuid::new_v4().to_string()), is_cache);
        if node.is_host() {
            // Whatever stands in the way is reported before the first check is answered.
            let _ = node.check_open(&[]);
        }
        node
    }

    /// The ledger.
    #[must_use]
    pub const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// The random id of this server process.
    #[must_use]
    pub fn instance(&self) -> Option<&str> {
        self.instance.as_deref()
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.settings.dir
    }

    /// Returns whether this directory follows nobody.
    #[must_use]
    pub fn is_host(&self) -> bool {
        matches!(followed_host(self.dir()), Ok(None))
    }

    /// Runs `work` on a replica that starts from the ledger's view, and shows the result to readers.
    fn with<T>(
        &self,
        replica: &mut Replica,
        work: impl FnOnce(&mut Replica) -> Result<T, CopyError>,
    ) -> Result<T, CopyError> {
        if let Ok(view) = self.ledger.view() {
            replica.copy.view = Some(LedgerView::clone(&view));
        }
        let result = work(replica);
        if std::mem::take(&mut replica.copy.has_switched) {
            self.ledger.begin_anew(self.dir())?;
        }
        // This wakes subscribers. Readers see a failure themselves.
        let _ = self.ledger.view();
        result
    }

    /// Does one round of background work. Returns why this member could not cosign or deliver, if the rest went well.
    pub fn step(&self) -> Result<Option<CopyError>, NodeError> {
        let mut replica = lock(&self.follower);
        if self.instance.is_some() && Candidacy::of(self.dir()).is_ok_and(|own| own.is_some()) {
            let _changing = lock(&self.changing);
            self.with(&mut replica, |replica| {
                replica.settle_candidacy(self.ledger.now())
            })?;
        }
        if self.is_host() {
            if self.instance.is_some() {
                self.host_step(&mut replica)?;
            }
            return Ok(None);
        }
        self.stop_hosting();
        let synced = self.with(&mut replica, |replica| replica.sync(self.ledger.now()))?;
        if self.ledger.view().is_err() && !matches!(synced.warning, Some(CopyError::Silent(_))) {
            // Another process replaced the files, and the host has just vouched for what they hold now.
            self.ledger
                .begin_anew(self.dir())
                .map_err(CopyError::from)?;
        }
        replica.copy.prepare_writer();
        self.resume_if_host(&mut replica, &synced.status.view)?;
        Ok(synced.warning)
    }

    fn host_step(&self, replica: &mut Replica) -> Result<(), NodeError> {
        // A sync that was under way during the takeover may have reported the old host.
        replica.copy.local().clear(Fault::Unreachable);
        let view = self.ledger.view()?;
        if view.state.members.present(view.state.host.node).is_none() {
            // It goes on recording, so that the others can still decide until they have failed over.
            let _ = replica.copy.check_membership(&view);
        } else {
            self.check_key(replica, &view);
        }
        let open = self.check_open(&[]);
        if open.is_ok() {
            for command in
                self.with(replica, |replica| replica.copy.reconcile(self.ledger.now()))?
            {
                if command.dated() <= Some(self.ledger.now()) {
                    // The next step reports what the rules refuse.
                    let _ = self.ledger.submit(command);
                }
            }
        }
        Candidacy::announce(self.dir(), |url| self.probe(url))?;
        open.or_else(|error| {
            if error.code() == gate::STARTING {
                Ok(())
            } else {
                Err(error)
            }
        })
    }

    /// Warns while the host can't sign, as after its key was rotated on another machine. It goes on recording and
    /// answering, because its own ledger is current.
    fn check_key(&self, replica: &Replica, view: &LedgerView) {
        let (state, local) = (&view.state, replica.copy.local());
        let signer = lock(&self.heads)
            .key
            .as_ref()
            .map(|key| key.head_signer(state).ok());
        // A server that has neither a key nor replicas needs no key.
        let needs_key = signer.is_some() || has_hosted(self.dir());
        if !needs_key || signer.flatten() == Some(state.host.node) || replica.has_host_key(state) {
            local.clear(Fault::MissingKey);
        } else if !local.has(Fault::MissingKey) {
            local.report(Fault::MissingKey, &view.tree_head(), "");
        }
    }

    /// A connection for a side question, which must not hold up the step for long.
    fn probe(&self, url: &str) -> Result<Connection, CopyError> {
        let timeout = Duration::from_secs(3);
        Settings {
            timeout,
            ..self.settings.clone()
        }
        .connect(url)
    }

    /// Resumes hosting after the host fetched its ledger from a member. Having the host's key is not enough, since
    /// the member's other machines may have it too: this process must be the one that answers at the host's address.
    fn resume_if_host(&self, replica: &mut Replica, view: &LedgerView) -> Result<(), CopyError> {
        let (Some(url), Some(_)) = (&view.state.host.url, &self.instance) else {
            return Ok(());
        };
        let follows_other = followed_host(self.dir())?
            .is_some_and(|followed| !is_same_url(&followed, url.as_str()));
        if !follows_other
            || !replica.has_host_key(&view.state)
            || self.probe(url.as_str())?.instance() != self.instance
        {
            return Ok(());
        }
        match replica.check_can_host(self.ledger.now()) {
            Err(CopyError::Sign(SignError::Journal(JournalError::Promised { .. }))) => Ok(()),
            // If the journal knows a longer history, the gate waits for it.
            _ => {
                replica.stop_following()?;
                confirm_time(self.dir(), view.state.now)?;
                Ok(set_followed_host(self.dir(), None)?)
            }
        }
    }

    /// The server that this node follows.
    pub(crate) fn connection(&self) -> Option<Connection> {
        Some(lock(&self.follower).followed().ok()?.1)
    }

    /// Has the host record commands, in order. If one can't be delivered, it is kept with all that follow it.
    pub fn forward(&self, commands: &[Command]) -> Result<Vec<Vec<Entry>>, CopyError> {
        let is_in_flight = |sent: &crate::SentStatement| commands.contains(&sent.command);
        if self.sender.try_lock().is_err() && outbox::sent(self.dir())?.iter().any(is_in_flight) {
            // Waiting for the lock would deadlock two servers that follow each other.
            return Err(CopyError::Kept(HostError::Unreachable {
                url: "the host".to_owned(),
                problem: "the statement is already being forwarded; if no server is hosting, run `althing host stand`".to_owned(),
            }));
        }
        self.with(&mut lock(&self.sender), |replica| {
            let (mut recorded, mut rest) = (Vec::new(), commands.iter());
            while let Some(command) = rest.next() {
                let submitted = replica.submit(command, self.ledger.now());
                if matches!(submitted, Err(CopyError::Kept(_))) {
                    replica.keep(rest.as_slice(), self.ledger.now())?;
                }
                recorded.push(submitted?.1);
            }
            Ok(recorded)
        })
    }

    /// The date for a statement that this installation signs, unless its clock is known to be wrong.
    pub fn signing_time(&self) -> Result<Timestamp, NodeError> {
        if self.is_host() {
            self.check_clock(&*self.ledger.view()?)?;
            return Ok(self.ledger.now());
        }
        Ok(lock(&self.sender).signing_time(self.ledger.now())?)
    }
}
