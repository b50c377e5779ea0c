//! What the confirmation rounds remember, and the lock under which it changes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::node::NodeError;
use crate::node::confirmations::Confirmations;
use crate::node::confirmations::identity::{Identity, Original};
use crate::protocol::leases::{FirstSeen, Searched, Start, Stop};
use crate::store::place::Lock;
use crate::threads;
use althing::authorization::Role;
use althing::internal::side_files::{CONFIRMING, CONFIRMING_LOCK};
use althing::records::RecordEvent;
use althing::{Digest, NodeId, ProposalId, Timestamp};

/// How long a command waits for another process's round.
pub(in crate::node) const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// The stored state of the confirmation rounds. It is changed only under [`CONFIRMING_LOCK`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(in crate::node) struct ConfirmationProgress {
    pub(in crate::node) seed: Uuid,
    /// The identity under which this installation last signed.
    #[serde(default)]
    pub(in crate::node) identity: Option<Identity>,
    /// After a restore: what the operator said about the installation from which the backup was made.
    #[serde(default)]
    pub(in crate::node) original: Original,
    /// The installations whose backups this one was restored from, and of which the operator said nothing at the time.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(in crate::node) restored_from: BTreeSet<Uuid>,
    /// The ids under which this installation was retired before it returned.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(in crate::node) retired_as: BTreeSet<Uuid>,
    /// True from a return until a start has made sure that the group has the new enrolment.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::node) is_returning: bool,
    /// When this directory was set up, unless an earlier release did that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::node) created_at: Option<Timestamp>,
    /// The last entry when this installation began to keep leases. It can't confirm earlier stops.
    pub(in crate::node) since: u64,
    /// The last entry when this installation moved into a database. No machine on it ran a model before that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::node) database_since: Option<u64>,
    pub(in crate::node) is_off: bool,
    /// The member for whom this installation last signed.
    pub(in crate::node) member: Option<NodeId>,
    /// The fingerprint of the key that signed its confirmations.
    pub(in crate::node) key: Option<Digest>,
    pub(in crate::node) last_signed_at: Option<Timestamp>,
    /// The local time of each stop's decision, if it was measured or corrected, with the time of its entry. A failover
    /// can record a stop again at another time.
    pub(in crate::node) starts: BTreeMap<ProposalId, (Timestamp, Start)>,
    #[serde(default)]
    pub(in crate::node) first_seen: FirstSeen,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::node) searched: Option<Searched>,
    /// The recent stops that it has reported on.
    #[serde(default)]
    pub(in crate::node) reported: BTreeSet<ProposalId>,
    /// The leases whose start is recorded, and whether their end is too.
    pub(in crate::node) recorded: BTreeMap<Uuid, bool>,
    /// When each process was last recorded as running.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(in crate::node) sighted: BTreeMap<Uuid, Timestamp>,
    /// On a replica with a token: the ended leases that it has sent to its server.
    pub(in crate::node) forwarded: BTreeSet<Uuid>,
    /// The lost leases that it has sent. Sending one again would reopen it if the server's operator has cleared it.
    #[serde(default)]
    pub(in crate::node) forwarded_lost: BTreeSet<Uuid>,
    /// The expired leases that it has sent, with the time of the expiry. A renewal or a real end has to follow them.
    #[serde(default)]
    pub(in crate::node) forwarded_expired: BTreeMap<Uuid, Timestamp>,
    /// When sending last failed, unless the server has replied since. It knows no lease that started later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::node) cut_off_at: Option<Timestamp>,
    pub(in crate::node) unrecorded: Vec<RecordEvent>,
}

impl ConfirmationProgress {
    /// The local time of a stop's decision, if it has been measured or corrected for that date.
    pub(in crate::node) fn start_of(
        &self,
        stop: ProposalId,
        decided_at: Timestamp,
    ) -> Option<Start> {
        let (at, start) = self.starts.get(&stop)?;
        (*at == decided_at).then_some(*start)
    }

    /// Those of `stops` that this installation can confirm.
    pub(in crate::node) fn confirmable(&self, stops: &[Stop]) -> Vec<Stop> {
        let mut stops = stops.to_vec();
        stops.retain(|stop| !self.is_off && stop.entry.is_none_or(|entry| entry > self.since));
        stops
    }
}

impl Confirmations {
    /// Makes this installation confirm the stops that are decided from now on. A failure only makes it start later.
    pub(in crate::node) fn begin_confirming(&self) {
        if !self.directory.options.is_offline && !CONFIRMING.exists(self.directory.dir()) {
            let _ = self.change_progress(|_| Ok(()));
        }
    }

    /// On a host, the last entry before it began to confirm stops. `None` on a replica, where that would only say when
    /// the replica joined.
    pub(super) fn confirms_since(&self) -> Option<u64> {
        let progress: ConfirmationProgress = CONFIRMING.load(self.directory.dir()).ok()??;
        (self.directory.role() == Role::Host).then_some(progress.since)
    }

    pub(in crate::node) fn progress(&self) -> Result<ConfirmationProgress, NodeError> {
        Ok(match CONFIRMING.load(self.directory.dir())? {
            Some(progress) => progress,
            None => ConfirmationProgress {
                seed: Uuid::new_v4(),
                identity: None,
                original: Original::Unknown,
                restored_from: BTreeSet::new(),
                retired_as: BTreeSet::new(),
                is_returning: false,
                created_at: Some(self.directory.ledger.now()),
                since: self.directory.ledger.view()?.head.seq,
                database_since: None,
                is_off: false,
                member: None,
                key: None,
                last_signed_at: None,
                starts: BTreeMap::new(),
                first_seen: FirstSeen::default(),
                searched: None,
                reported: BTreeSet::new(),
                recorded: BTreeMap::new(),
                sighted: BTreeMap::new(),
                forwarded: BTreeSet::new(),
                forwarded_lost: BTreeSet::new(),
                forwarded_expired: BTreeMap::new(),
                cut_off_at: None,
                unrecorded: Vec::new(),
            },
        })
    }

    pub(in crate::node) fn busy_error(&self) -> io::Error {
        let path = CONFIRMING_LOCK.path(self.directory.dir());
        let message = format!("another process holds {}", path.display());
        io::Error::new(io::ErrorKind::WouldBlock, message)
    }

    pub(in crate::node) fn change_progress(
        &self,
        change: impl FnOnce(&mut ConfirmationProgress) -> Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        let changed = self.change_progress_within(LOCK_TIMEOUT, change)?;
        changed.ok_or_else(|| self.busy_error().into())
    }

    /// Runs `change` on the stored progress under the lock. Its changes are stored even if it then fails. Returns
    /// `None` if the lock was not free within `timeout`.
    pub(in crate::node) fn change_progress_within<T>(
        &self,
        timeout: Duration,
        change: impl FnOnce(&mut ConfirmationProgress) -> Result<T, NodeError>,
    ) -> Result<Option<T>, NodeError> {
        let attempt = || Lock::attempt(self.directory.dir(), CONFIRMING_LOCK).transpose();
        let Some(_lock) =
            threads::retry(timeout, Duration::from_millis(20), attempt).transpose()?
        else {
            return Ok(None);
        };

        let before = self.progress()?;
        if !CONFIRMING.exists(self.directory.dir()) {
            CONFIRMING.store(self.directory.dir(), &before)?;
        }

        let mut progress = before.clone();
        // A restore can retire its original only if the backup names it, and the original may enrol after the backup.
        if progress.identity.is_none() {
            progress.identity = Identity::of(self.directory.dir(), &progress);
        }
        let outcome = change(&mut progress);
        if progress != before {
            CONFIRMING.store(self.directory.dir(), &progress)?;
        }
        outcome.map(Some)
    }

    pub(in crate::node) fn installation_id(&self) -> Option<Uuid> {
        Some(Identity::of(self.directory.dir(), &self.progress().ok()?)?.id)
    }
}
