//! A ledger that another member writes: the copy here, and the way to its host.

use std::sync::Arc;
use std::time::Duration;

use super::CliSession;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::style::escaped;
use althing::authorization::{Fault, Installation};
use althing::chain::entry::Entry;
use althing::ledger::clock::system_time;
use althing::ledger::signing::{JournaledKey, SignError};
use althing::ledger::{LedgerView, LedgerWriter};
use althing::replay::UncheckedSignatures;
use althing::rules::{Command, State};
use althing::storage::FileStore;
use althing::storage::LockTimeout;
use althing::values::id::NodeId;
use althing::{Ledger, Timestamp};
use althing_hosting::internal::{NodeError, Replica, Settings, Synced, check_history, has_hosted};
use althing_hosting::{
    CopyError, CopyStatus, Follower, HostError, LedgerCopy, MachineKey, compare_published,
    dropped_statements, followed_host, set_followed_host,
};

/// How long a check waits for a silent host before it answers from the replica.
const CHECK_TIMEOUT: Duration = Duration::from_millis(1_800);

/// The way to have something recorded.
pub enum LedgerDesk {
    /// The ledger is written here.
    Here(Box<LedgerWriter<FileStore>>),
    /// Another member writes it.
    Host(Box<HostDesk>),
}

/// A copy, and the host that it follows.
pub struct HostDesk {
    replica: Replica,
    view: LedgerView,
}

impl LedgerDesk {
    /// The ledger as far as it is known here.
    pub fn view(&self) -> LedgerView {
        match self {
            Self::Here(writer) => LedgerView::of(writer),
            Self::Host(desk) => desk.view.clone(),
        }
    }

    /// The state as of the last entry.
    pub const fn state(&self) -> &Arc<State> {
        match self {
            Self::Here(writer) => writer.state(),
            Self::Host(desk) => &desk.view.state,
        }
    }

    /// Lets others write until [`resume`](Self::resume).
    pub fn release(&mut self) {
        if let Self::Here(writer) = self {
            writer.release();
        }
    }

    /// Takes up what others wrote.
    pub fn resume(&mut self, wait: LockTimeout) -> Result<(), CliError> {
        match self {
            Self::Here(writer) => Ok(writer.resume(wait)?),
            Self::Host(_) => Ok(()),
        }
    }
}

impl HostDesk {
    pub(super) fn submit(&mut self, command: &Command) -> Result<Vec<Entry>, CliError> {
        let (view, entries) = self.replica.submit(command, system_time())?;
        self.view = view;
        Ok(entries)
    }

    /// Keeps a statement, to be sent after the one that could not be delivered.
    pub fn keep(&mut self, command: Command) -> Result<(), CliError> {
        Ok(self.replica.keep(&[command], system_time())?)
    }
}

impl CliSession {
    /// The address of the host, where another member writes the ledger.
    pub fn followed(&self) -> Result<Option<String>, CliError> {
        if !self.ledger.is_dir() {
            return Ok(None);
        }
        followed_host(&self.ledger).map_err(|error| CliError::file(&self.ledger, &error))
    }

    /// How this user reaches other members.
    pub fn replication(&self) -> Settings {
        Settings {
            wait: self.wait(),
            ..Settings::new(&self.ledger, Some(self.keys.clone()))
        }
    }

    /// The ledger directory as a replica.
    pub fn replica(&self) -> Result<Replica, CliError> {
        self.replica_with(self.replication())
    }

    fn replica_with(&self, settings: Settings) -> Result<Replica, CliError> {
        let mut replica = Replica::new(settings);
        replica.copy.checked = self
            .memory
            .of_path(&self.ledger)?
            .and_then(|pinned| pinned.checked());
        Ok(replica)
    }

    /// Keeps `ledger` up to date until the result is dropped.
    pub fn follower(&self, ledger: &Ledger) -> Result<Follower, CliError> {
        let builder = Follower::builder(&self.ledger).keys(self.keys.clone());
        Ok(builder.ledger(ledger.clone()).start()?)
    }

    /// The date for a new statement: the one given, or the machine's unless the host shows it to be wrong.
    pub fn signing_time(&self) -> Result<Timestamp, CliError> {
        self.catch_up()?;
        if self.global.now.is_some() || self.followed()?.is_none() {
            return Ok(self.now());
        }
        Ok(self.replica()?.signing_time(system_time())?)
    }

    /// The key that signs heads for the member whose machine this is: the host, where that is here.
    pub fn machine_key(&self) -> Result<Option<MachineKey>, CliError> {
        let Ok(view) = LedgerView::open(&self.ledger, &UncheckedSignatures) else {
            return Ok(None);
        };
        match MachineKey::of_member(&self.keys, &view.state)? {
            // The group may have registered a key that this replica hasn't heard of yet.
            None if self.followed()?.is_some() => Ok(MachineKey::all(&self.keys)?.pop()),
            key => Ok(key),
        }
    }

    /// Takes over what the host has written. What is wrong with it is said, and kept for `althing status`; whatever the host
    /// does, the copy can be read.
    pub(super) fn follow(&self) -> Result<(), CliError> {
        self.follow_with(self.replication())
    }

    /// Does the command's one sync with a short timeout, for callers that someone is waiting on.
    pub fn sync_briefly(&self) -> Result<(), CliError> {
        if self.upstream.is_some() || self.followed()?.is_none() || self.is_caught_up.replace(true)
        {
            return Ok(());
        }
        let servers = 1 + u32::from(Replica::awaits_election(&self.ledger));
        self.follow_with(Settings {
            timeout: CHECK_TIMEOUT / servers,
            ..self.replication()
        })
    }

    /// Lets the command work on the replica as it is.
    pub fn skip_sync(&self) -> Result<(), CliError> {
        self.is_caught_up.set(self.followed()?.is_some());
        Ok(())
    }

    fn follow_with(&self, settings: Settings) -> Result<(), CliError> {
        let mut replica = self.replica_with(settings)?;
        let synced = replica.sync(system_time());
        match &synced {
            Ok(synced) => self.report_sync(&replica, synced)?,
            Err(error) => self.warn(&format!(
                "{}; using the local replica",
                escaped(&error.to_string())
            )),
        }
        *self.synced.borrow_mut() = Some(synced.and_then(Synced::strict));
        Ok(())
    }

    /// Tells the user what a successful sync could not do, and what a new history lacks.
    pub fn report_sync(&self, replica: &Replica, synced: &Synced) -> Result<(), CliError> {
        if let Some(warning) = &synced.warning {
            self.warn(&escaped(&warning.to_string()));
        }
        if replica.has_switched() {
            let state = &synced.status.view.state;
            // This process verified the switch itself, so the pinned head moves with it.
            self.forget(Some(state.ledger))?;
            self.close(&synced.status.view);
            self.warn(
                "the host's history lacks this replica's last entries, which were set aside; the revocations, freezes \
                 and ballots among them are resent",
            );
            for dropped in dropped_statements(&self.ledger).unwrap_or_default() {
                self.warn(&escaped(&dropped.describe(state)));
            }
        }
        Ok(())
    }

    /// Compares the copy with the heads that other members publish.
    pub fn compare_published(&self, state: &State) -> Result<(), CliError> {
        if self.followed()?.is_some() {
            let copy = LedgerCopy::new(&self.ledger, None, self.wait());
            if let Err(error) = compare_published(&copy, state) {
                self.warn(&escaped(&error.to_string()));
                *self.synced.borrow_mut() = Some(Err(error));
            }
        }
        Ok(())
    }

    /// The outcome of the last look at the host.
    pub fn with_sync<T>(
        &self,
        look: impl FnOnce(Option<&Result<CopyStatus, CopyError>>) -> T,
    ) -> T {
        look(self.synced.borrow().as_ref())
    }

    /// The host's desk, where another member writes the ledger.
    pub(super) fn host_desk(&self) -> Result<Option<LedgerDesk>, CliError> {
        if self.followed()?.is_none() {
            self.check_host_health()?;
            return Ok(None);
        }
        let view = self.view()?;
        let replica = self.replica()?.starting_at(&view);
        Ok(Some(LedgerDesk::Host(Box::new(HostDesk { replica, view }))))
    }

    /// Refuses to write while the host's server has found its history or its clock in doubt.
    fn check_host_health(&self) -> Result<(), CliError> {
        let local = Installation::at(&self.ledger);
        if local.has(Fault::HostBehind) || local.has(Fault::Fork) {
            check_history(&self.ledger, &self.view()?.state)?;
        }
        if local.has(Fault::ClockSkew) && self.global.now.is_none() {
            let message =
                "the host's clock has advanced by more than a day, and nobody has confirmed it";
            return Err(
                CliError::new(ExitReason::Failure, "clock.unconfirmed", message)
                    .hint("check the clock, then run `althing host confirm-time`"),
            );
        }
        Ok(())
    }

    /// Refuses to write a ledger that another member writes: nobody but its host would ever see it. Where the host has an
    /// address, everything goes there from now on.
    pub(super) fn check_host(&self, state: &State) -> Result<bool, CliError> {
        if self.claim_host(&self.ledger, state)? {
            return Ok(true);
        }
        // On the host's own machine the keys are merely missing. It would follow itself, and nobody would write.
        let may_be_host = self.upstream.is_none() && has_hosted(&self.ledger);
        if let Some(url) = state.host.url.as_ref().filter(|_| !may_be_host) {
            let set = set_followed_host(&self.ledger, Some(url.as_str()));
            set.map_err(|error| CliError::file(&self.ledger, &error))?;
            return Ok(false);
        }
        let name = state.members.name_of(state.host.node);
        let message =
            format!("this is a copy: {name} writes the ledger, and its machine key is not here");
        let error = CliError::new(ExitReason::NoAuthority, "ledger.copy", message);
        Err(error.hint(format!(
            "on the host's machine, name its key directory with --keys; elsewhere run `althing join URL`, or sign with \
             --out FILE and let {name} submit the file"
        )))
    }

    /// The key that signs heads for the member who votes with the key of a name.
    pub fn head_key(&self, name: &str, state: &State) -> Result<JournaledKey, CliError> {
        let voting_key = self.keys.public(name)?.key;
        let member = state.members.with_key(&voting_key);
        let (node, _) = member.ok_or(SignError::NoMember {
            was_known: state.members.knows_key(&voting_key),
        })?;
        self.head_key_of(node, state)
    }

    /// The key that signs heads for a member.
    pub fn head_key_of(&self, node: NodeId, state: &State) -> Result<JournaledKey, CliError> {
        let missing = || {
            let message = format!(
                "the key that signs checkpoints for {} is not here",
                node.short()
            );
            CliError::new(ExitReason::NoAuthority, "key.no-machine", message)
                .hint("copy the directory `machines` from the key directory in which the voting key was created")
        };
        let key = state.members.get(node).and_then(|it| it.head_key());
        let key = key.ok_or_else(missing)?;
        match self.keys.find_by_key(key)? {
            Some(name) => self.signer(&name),
            None => Ok(MachineKey::of(&self.keys, key)?
                .ok_or_else(missing)?
                .open()?),
        }
    }
}

impl From<CopyError> for CliError {
    fn from(error: CopyError) -> Self {
        let (code, text) = (error.code().to_owned(), error.to_string());
        let exit = if error.is_misconduct() || matches!(error, CopyError::OtherGroup { .. }) {
            ExitReason::Mismatch
        } else {
            ExitReason::Failure
        };
        match error {
            CopyError::Ledger(error) => error.into(),
            CopyError::Sign(error) => error.into(),
            CopyError::Key(error) => error.into(),
            CopyError::Host(HostError::Refused { hint, detail, code, url }) => {
                // Without an address it is a local finding, not the host's refusal.
                let exit = if url.is_empty() { exit } else { ExitReason::Refused };
                let mut refused = Self::new(exit, code, detail);
                refused.hint = hint;
                refused
            }
            CopyError::Host(HostError::Unreachable { .. }) => Self::new(exit, code, text).hint(
                "the local replica can still be read; if the host stays down, start a failover with `althing host stand`",
            ),
            CopyError::Kept(_) => {
                Self::new(exit, code, text).hint("`althing status` resends it and shows whether it is recorded")
            }
            _ => Self::new(exit, code, text),
        }
    }
}

impl From<NodeError> for CliError {
    fn from(error: NodeError) -> Self {
        let failure = Self::new(ExitReason::Failure, error.code(), error.to_string());
        match error {
            NodeError::Refused {
                hint: Some(hint), ..
            } => failure.hint(hint),
            _ => failure,
        }
    }
}
