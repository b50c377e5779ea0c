//! Turning this installation's leases into records and signed confirmations.
//!
//! The work is done in rounds, under a lock on the directory. Each round counts the leases that the recent stops apply
//! to, signs a confirmation for each count that has changed, appends to the records, and prunes old leases.

mod database;
mod forwarding;
mod identity;
mod listing;
mod machines;
mod pruning;
mod python;
mod recorded;
mod reinstalled;
mod returning;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::iter::once;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::parts::EnforcementPoints;
use super::{Node, NodeError};
use crate::protocol::leases::{
    FirstSeen, ListedReplica, Reportable, SILENT_REPLICA, Searched, Start, Stop, Stored,
};
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS, Holdings, is_valid};
use crate::store::leases::{self, MAX_LEASES};
use crate::store::place::Lock;
use crate::threads;
use crate::time::Stamp;
use althing::authorization::{Authorizer, Fault, PinnedHeads, Role};
use althing::receipts::confirmation::{Confirmation, PointCount};
use althing::records::{EventKind, RecordEvent};
use althing::side_files::{CONFIRMING, CONFIRMING_LOCK, LEASES};
use althing::storage::files;
use althing::{Digest, NodeId, ProposalId, PublicKey, Records, State, Timestamp};
pub use database::note_move_to_database;
use identity::Identity;
pub use identity::{Original, set_original};
pub use machines::OtherMachine;
pub use python::PythonHoldup;
use recorded::add_recorded_calls;

/// How long a command waits for another process's round.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// The holdings, with the directory's stamp and the stops for which they were listed.
type CachedHoldings = (Stamp, Vec<ProposalId>, Arc<Holdings>);

/// When a round should be repeated, even if nothing changes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum NextRound {
    /// Nothing is under way.
    Idle,
    /// A new record could be of a call after a recent stop.
    OnRecords,
    /// A stopped point has yet to end, or leases are being forwarded.
    Soon,
    /// The first report on a stop is held back for this long.
    After(Duration),
}

/// This process's in-memory state for confirmations.
#[derive(Default)]
pub(super) struct Confirming {
    /// The number of leases at the last round, and those that were added since.
    pub(super) lease_count: AtomicUsize,
    /// True if this process has signed a confirmation that the peers may not have yet.
    has_news: AtomicBool,
    /// The confirmations that have been verified, by file name, with the fingerprint of the key.
    pub(super) verified: Mutex<BTreeMap<String, (Digest, Confirmation)>>,
    pub(super) holdings: Mutex<Option<CachedHoldings>>,
    /// Every key with which a member has signed heads, by member and current key.
    pub(super) head_keys: Mutex<BTreeMap<(NodeId, Digest), Vec<PublicKey>>>,
}

/// The stored state of the confirmation rounds. It is changed only under [`CONFIRMING_LOCK`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct ConfirmationProgress {
    seed: Uuid,
    /// The identity under which this installation last signed.
    #[serde(default)]
    identity: Option<Identity>,
    /// After a restore: what the operator said about the installation from which the backup was made.
    #[serde(default)]
    original: Original,
    /// The installations whose backups this one was restored from, and of which the operator said nothing at the time.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    restored_from: BTreeSet<Uuid>,
    /// The ids under which this installation was retired before it returned.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    retired_as: BTreeSet<Uuid>,
    /// True from a return until a start has made sure that the group has the new enrolment.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_returning: bool,
    /// When this directory was set up, unless an earlier release did that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    created_at: Option<Timestamp>,
    /// The last entry when this installation began to keep leases. It can't confirm earlier stops.
    since: u64,
    /// The last entry when this installation moved into a database. No machine on it ran a model before that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    database_since: Option<u64>,
    is_off: bool,
    /// The member for whom this installation last signed.
    member: Option<NodeId>,
    /// The fingerprint of the key that signed its confirmations.
    key: Option<Digest>,
    last_signed_at: Option<Timestamp>,
    /// The local time of each stop's decision, if it was measured or corrected, with the time of its entry. A failover
    /// can record a stop again at another time.
    starts: BTreeMap<ProposalId, (Timestamp, Start)>,
    #[serde(default)]
    first_seen: FirstSeen,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    searched: Option<Searched>,
    /// The recent stops that it has reported on.
    #[serde(default)]
    reported: BTreeSet<ProposalId>,
    /// The leases whose start is recorded, and whether their end is too.
    recorded: BTreeMap<Uuid, bool>,
    /// On a replica with a token: the ended leases that it has sent to its server.
    forwarded: BTreeSet<Uuid>,
    /// The lost leases that it has sent. Sending one again would reopen it if the server's operator has cleared it.
    #[serde(default)]
    forwarded_lost: BTreeSet<Uuid>,
    /// The expired leases that it has sent, with the time of the expiry. A renewal or a real end has to follow them.
    #[serde(default)]
    forwarded_expired: BTreeMap<Uuid, Timestamp>,
    /// When sending last failed, unless the server has replied since. It knows no lease that started later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cut_off_at: Option<Timestamp>,
    unrecorded: Vec<RecordEvent>,
}

impl ConfirmationProgress {
    /// Those of `stops` that this installation can confirm.
    fn confirmable(&self, stops: &[Stop]) -> Vec<Stop> {
        let mut stops = stops.to_vec();
        stops.retain(|stop| !self.is_off && stop.entry.is_none_or(|entry| entry > self.since));
        stops
    }
}

/// Signs one member's confirmations during one round.
struct Signer<'a> {
    node: &'a Node,
    state: &'a State,
    member: NodeId,
    installation: Uuid,
    store: ConfirmationStore,
}

impl Signer<'_> {
    /// The member's latest valid statements on a stop, by installation.
    fn statements(&self, stop: ProposalId) -> BTreeMap<Uuid, Confirmation> {
        let names = self.store.names_by(self.member, stop);
        let mut own = self.node.verified(&self.store, names, self.state);
        own.retain(|statement| statement.member == self.member);
        own.into_iter().map(|it| (it.installation, it)).collect()
    }

    /// As [`statements`](Self::statements), with those under the member's earlier keys. They were verified on arrival,
    /// and an installation that has not signed again since a rotation may still be running.
    fn ever_signed(&self, stop: ProposalId) -> BTreeMap<Uuid, Confirmation> {
        let names = self.store.names_by(self.member, stop);
        let own = names.filter_map(|name| {
            // Those under the current key are cached.
            let mut current = self.node.verified(&self.store, once(name), self.state);
            current
                .pop()
                .or_else(|| Some(self.store.read(name)?.content().clone()))
        });
        own.map(|it| (it.installation, it)).collect()
    }

    fn blank(&self) -> Confirmation {
        Confirmation {
            at: Timestamp::EARLIEST,
            installation: self.installation,
            ledger: self.state.ledger,
            member: self.member,
            since: None,
            stop: None,
        }
    }

    /// Signs and stores a confirmation, and queues its record. On entry, `content.at` is the date of the statement that
    /// it replaces.
    fn sign(
        &mut self,
        mut content: Confirmation,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        content.at = content.at.next().max(self.node.ledger.now());
        let signed = self.node.sign(self.member, self.state, content.clone());
        let signed = signed.ok_or_else(|| io::Error::other("the machine key can't sign"))?;
        if !self
            .store
            .admit(&signed, self.state, None, |_| Vec::new())?
        {
            return Ok(());
        }

        self.store.sync()?;
        self.node.confirming.has_news.store(true, Relaxed);
        // An installation without records must not start a second log under its member's name.
        let has_records = self.node.dir().join("records/ledger").exists();
        if let Some(count) = content
            .stop
            .filter(|count| count.running > 0 || has_records)
        {
            let hash = Digest::of(signed.statement.as_str().as_bytes());
            let basis = if count.is_declared() {
                ", by an operator's word"
            } else {
                ""
            };
            let detail = format!(
                "{} of {} points have ended{basis}; {hash}",
                count.stopped, count.running
            );
            let event = RecordEvent::new(EventKind::Confirmed, content.at).with_detail(detail);
            progress
                .unrecorded
                .push(event.with_decision(count.proposal));
            progress.last_signed_at = Some(content.at);
        }
        Ok(())
    }

    /// Signs this installation's statements again after a key rotation, because only the current key counts.
    fn follow_rotation(&mut self, progress: &mut ConfirmationProgress) -> io::Result<()> {
        let member = self.state.members.get(self.member);
        let key = member.and_then(|member| Some(member.head_key()?.fingerprint()));
        if progress.key.is_some() && progress.key != key {
            // A retired installation can't sign again itself, so do it here, or its reports would vanish.
            let mut retired = self.ever_signed(ENROLMENTS);
            retired.retain(|_, enrolment| enrolment.since.is_none());
            for installation in retired.into_keys().chain([self.installation]) {
                self.sign_again(installation, progress)?;
            }
        }
        (progress.key, progress.member) = (key, Some(self.member));
        Ok(())
    }

    /// Signs an installation's statements that are still under an earlier key.
    fn sign_again(
        &mut self,
        installation: Uuid,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let stops = self.state.proposals.passed_stops();
        let slot = format!("{}.{installation}", self.member.digest());
        let names = stops
            .chain([ENROLMENTS])
            .flat_map(|stop| self.store.names_of(stop));
        let own = names.filter(|name| name.contains(&slot));
        let mut own: Vec<_> = own.filter_map(|name| self.store.read(name)).collect();
        own.retain(|signed| !is_valid(signed, self.state));
        (own.iter()).try_for_each(|signed| self.sign(signed.content().clone(), progress))
    }

    fn enrol(&mut self, progress: &mut ConfirmationProgress) -> io::Result<()> {
        self.leave_retired_id(progress);
        let known = self.statements(ENROLMENTS).remove(&self.installation);
        let known = known.unwrap_or_else(|| self.blank());
        if known.since.is_some() {
            return Ok(());
        }
        let since = Some(self.state.entries);
        self.supersede_reports(Confirmation { since, ..known }, progress)
    }

    /// Withdraws the installation's reports on pending stops by enrolling again (CONF-2).
    fn withdraw(&mut self, progress: &mut ConfirmationProgress) -> io::Result<()> {
        match self.ever_signed(ENROLMENTS).remove(&self.installation) {
            Some(enrolment) => self.supersede_reports(enrolment, progress),
            // Its first lease will enrol it, which has the same effect.
            None => Ok(()),
        }
    }

    /// Replaces this installation's report on a stop with one that names no decision, and so confirms nothing (CONF-1).
    fn void(&mut self, stop: ProposalId, progress: &mut ConfirmationProgress) -> io::Result<()> {
        let Some(mut known) = self.ever_signed(stop).remove(&self.installation) else {
            return Ok(());
        };
        known.stop = known.stop.map(|count| PointCount {
            decided_at: Timestamp::EARLIEST,
            last_stopped_at: None,
            lost: 0,
            outlasted: 0,
            running: 0,
            stopped: 0,
            within_ms: None,
            ..count
        });
        self.sign(known, progress)
    }

    /// Signs an enrolment that is dated after all of this installation's recent reports, even if the clock has been set
    /// back.
    fn supersede_reports(
        &mut self,
        mut enrolment: Confirmation,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let reports = progress.reported.iter();
        let reports = reports.filter_map(|stop| self.ever_signed(*stop).remove(&self.installation));
        enrolment.at = reports.fold(enrolment.at, |at, report| at.max(report.at));
        self.sign(enrolment, progress)
    }

    /// Brings this installation's identity, key and enrolment up to date, and then signs its count for each stop.
    fn report_all(
        &mut self,
        stops: &[Stop],
        counts: Vec<PointCount>,
        must_enrol: bool,
        authorizer: &Authorizer,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        self.succeed_original(authorizer, progress)?;
        self.follow_rotation(progress)?;

        let recent: BTreeSet<_> = stops.iter().map(|stop| stop.proposal).collect();
        // A reported stop that no longer exists was ended by a changed vote or by `unblock --dropped`. Its points may
        // run again, so the report has to be withdrawn.
        let has_lapsed = |id: &ProposalId| Stop::ids(authorizer).all(|stop| stop != *id);
        if (&progress.reported - &recent).iter().any(has_lapsed) {
            self.withdraw(progress)?;
        }
        if must_enrol {
            self.enrol(progress)?;
        }

        progress.reported = recent;
        for (stop, count) in stops.iter().zip(counts) {
            for installation in self.reporting_ids(stop, progress) {
                self.report(installation, stop, count.clone(), progress)?;
            }
        }
        Ok(())
    }

    /// Signs this installation's count for a stop, unless its last report already says the same.
    fn report(
        &mut self,
        installation: Uuid,
        stop: &Stop,
        mut count: PointCount,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let mut others = self.ever_signed(ENROLMENTS);
        let enrolment = others.remove(&installation);
        // A retired installation stays named if it has a report, so that a receipt can't leave that report out.
        let reports = self.ever_signed(stop.proposal);
        others.retain(|id, other| {
            other.enrols_for(stop.entry) || other.since.is_none() && reports.contains_key(id)
        });
        count.others.extend(others.into_keys());

        let count = Some(count);
        let known = self.statements(stop.proposal).remove(&installation);
        let mut known = known.unwrap_or(Confirmation {
            installation,
            ..self.blank()
        });
        let enrolled_at = enrolment.filter(|_| stop.entry.is_none()).map(|it| it.at);
        if known.stop == count && enrolled_at < Some(known.at) {
            return Ok(());
        }
        known.at = known.at.max(enrolled_at.unwrap_or(known.at));

        if stop.entry.is_none() {
            // A pending stop denies from the moment at which its marker has a name, which a crash could still undo.
            files::sync_dir(self.node.dir())?;
        }
        let stop = count;
        self.sign(Confirmation { stop, ..known }, progress)
    }
}

impl EnforcementPoints<'_> {
    /// Records what the enforcement points did, confirms the recent stops, and passes the confirmations on.
    pub fn confirm(&self) -> Result<(), NodeError> {
        let is_bare_copy = self.node.role() == Role::Copy && !LEASES.exists(self.node.dir());
        if self.node.options.is_offline || is_bare_copy {
            return Ok(());
        }
        // What this installation signs depends on the reports of its member's retired machines.
        self.fetch_postponed_confirmations();
        let mut round = self.node.confirmation_round(LOCK_TIMEOUT);
        // No other process may be left to make the report that is held back.
        if let Ok(Some(NextRound::After(wait))) = round {
            threads::sleep(wait);
            round = self.node.confirmation_round(LOCK_TIMEOUT);
        }
        if self.node.confirming.has_news.swap(false, Relaxed) {
            self.node.gossip(false);
        }
        round?
            .map(drop)
            .ok_or_else(|| self.node.busy_error().into())
    }

    /// Fetches the confirmations that this process has left with its peers in order to send a stop first.
    pub fn fetch_postponed_confirmations(&self) {
        if self.node.peers.has_postponed.swap(false, Relaxed) {
            self.node.gossip(false);
        }
    }

    /// Confirms at once if one of `proposals` is a stop that has just been decided. A replica without a background
    /// process would otherwise keep the group waiting until its user runs another command.
    pub fn confirm_if_decided(&self, proposals: &[ProposalId]) -> Result<(), NodeError> {
        if self.node.role() != Role::Replica || self.node.is_polled() {
            return Ok(());
        }
        let stops = Stop::recent(&self.node.authorizer()?);
        if stops.iter().any(|stop| proposals.contains(&stop.proposal)) {
            self.confirm()?;
        }
        Ok(())
    }

    /// Switches confirmations on or off for every process that uses this directory.
    pub fn set_confirming(&self, is_on: bool) -> Result<(), NodeError> {
        let view = self.node.ledger.view()?;
        let entries = view.head.seq;
        self.node.change_progress(|progress| {
            // Once confirmations are off, it could not correct its reports, so it voids them now.
            if let Some(mut signer) = self.node.signer(&view.state, progress).filter(|_| !is_on) {
                for stop in std::mem::take(&mut progress.reported) {
                    signer.void(stop, progress)?;
                }
            }
            // No leases were kept for the stops that were decided while confirmations were off.
            if is_on && progress.is_off {
                progress.since = entries;
            }
            progress.is_off = !is_on;
            Ok(())
        })
    }

    /// Returns whether confirmations are switched on.
    #[must_use]
    pub fn is_confirming(&self) -> bool {
        !self.node.progress().is_ok_and(|progress| progress.is_off)
    }

    /// When this installation last signed a confirmation that goes into its records.
    #[must_use]
    pub fn last_confirmed_at(&self) -> Option<Timestamp> {
        self.node.progress().ok()?.last_signed_at
    }
}

impl Node {
    /// Makes this installation confirm the stops that are decided from now on. A failure only makes it start later.
    pub(super) fn begin_confirming(&self) {
        if !self.options.is_offline && !CONFIRMING.exists(self.dir()) {
            let _ = self.change_progress(|_| Ok(()));
        }
    }

    /// Runs one confirmation round. Returns `None` if another process held the lock.
    pub(crate) fn confirmation_round(
        &self,
        timeout: Duration,
    ) -> Result<Option<NextRound>, NodeError> {
        self.change_progress_within(timeout, |progress| {
            // Read the ledger before the leases. A lease that is missed here was taken later, and its point checks
            // again before it starts.
            let authorizer = self.ledger.authorizer()?;
            // Read the replicas' reports before the leases too, because a report is stored after the leases that it
            // covers.
            let replicas = self.listed_replicas(&authorizer)?;
            // A time that the caller has given must not expire a lease whose process is running.
            let now = authorizer.now().min(self.now());
            let recent = Stop::recent(&authorizer);
            let clients = || self.python_clients(authorizer.state());
            let Reportable { stops, wait } = progress.first_seen.sift(recent, clients, now);
            let spool = self.pinned_heads.as_ref().map(PinnedHeads::dir);
            let has_calls = add_recorded_calls(self.dir(), spool, &authorizer, &stops, progress)?;

            let all = leases::load(self.dir(), now)?;
            let (past, mut leases): (Vec<_>, Vec<_>) =
                all.into_iter().partition(|stored| stored.notes.is_past);
            self.confirming.lease_count.store(leases.len(), Relaxed);
            let ids: BTreeSet<Uuid> = leases.iter().map(|stored| stored.lease.id).collect();
            progress.recorded.retain(|id, _| ids.contains(id));
            let queued = queue_events(&leases, authorizer.state(), progress);

            let mut kept = BTreeSet::new();
            let signed =
                self.confirm_stops(&authorizer, &stops, &leases, &replicas, progress, &mut kept);
            let recorded = self.record_events(progress);
            let mut unsent = BTreeSet::new();
            // A replica that has never had a lease may be an auditor's, and the member should not wait for its reports.
            let forwarded = if LEASES.exists(self.dir()) {
                self.forward_leases(&stops, &leases, &replicas, progress, &mut unsent)
            } else {
                Ok(false)
            };

            // After a failure to count, it is unknown which leases a stop needs.
            let is_unfinished = signed?;
            if recorded.is_err() {
                // The events that this round has queued are not durable yet, so their leases stay until the next.
                kept.extend(queued);
            }
            leases.extend(past);
            let pruned = self.prune(&authorizer, &leases, &kept, &unsent, progress);

            let is_forwarding = forwarded?;
            recorded.and(pruned)?;
            Ok(match wait {
                Some(wait) => NextRound::After(wait),
                None if is_unfinished || is_forwarding => NextRound::Soon,
                // A caller that goes on for days must not cause a new confirmation every few seconds.
                None if has_calls || stops.is_empty() => NextRound::Idle,
                None => NextRound::OnRecords,
            })
        })
    }

    /// Counts the leases for each stop, and signs the confirmations. Adds the counted leases to `kept`, and
    /// returns whether any of them is still running.
    fn confirm_stops(
        &self,
        authorizer: &Authorizer,
        stops: &[Stop],
        leases: &[Stored],
        replicas: &[ListedReplica],
        progress: &mut ConfirmationProgress,
        kept: &mut BTreeSet<Uuid>,
    ) -> Result<bool, NodeError> {
        if progress.is_off {
            return Ok(false);
        }
        if self.is_cache {
            self.enrol_database(&authorizer.view().state, progress)?;
        }

        // If the directory has passed to another member, skip the earlier stops, or one process would count for both
        // members.
        if let Some(former) = progress.member
            && self
                .own_member(authorizer.state())
                .is_some_and(|member| member != former)
        {
            progress.since = authorizer.state().entries;
        }

        let stops = progress.confirmable(stops);
        let (known, mut offset) = (std::mem::take(&mut progress.starts), None);
        let mut counts = Vec::new();
        let mut is_unfinished = false;
        for stop in &stops {
            let counted = |start| -> Vec<&Stored> {
                let applies = |stored: &&Stored| stop.applies_to(&stored.lease, start, authorizer);
                leases.iter().filter(applies).collect()
            };
            let measured = known.get(&stop.proposal).filter(|(at, _)| *at == stop.at);
            let start = measured.map(|(_, start)| *start).unwrap_or_else(|| {
                let needs_clock = stop.entry.is_some() && !counted(stop.start(None)).is_empty();
                let measure = || *offset.get_or_insert_with(|| self.clock_offset());
                stop.start(needs_clock.then(measure).flatten())
                    .seen_at(self.now())
            });

            if start.is_measured || start.is_misdated {
                progress.starts.insert(stop.proposal, (stop.at, start));
            }
            let counted = counted(start);
            kept.extend(counted.iter().map(|stored| stored.lease.id));
            is_unfinished |= counted.iter().any(|stored| stored.lease.end.is_none());

            let mut count = stop.count(&counted, start, authorizer);
            count_replicas(&mut count, stop, start, replicas, authorizer.state());
            counts.push(count);
        }

        // A server may get its first lease while it is cut off from its peers, so it enrols in advance.
        let must_enrol =
            self.server.is_some() || leases.iter().any(|stored| stored.lease.end.is_none());
        let has_work = must_enrol
            || progress.key.is_some()
            || progress.original == Original::Gone
            || !stops.is_empty()
            || !leases.is_empty();
        // At the limit, some leases may have been refused, so a count could be too low.
        let signer = (has_work && leases.len() < MAX_LEASES)
            .then(|| self.signer(&authorizer.view().state, progress));
        let Some(mut signer) = signer.flatten() else {
            return Ok(false);
        };
        signer.report_all(&stops, counts, must_enrol, authorizer, progress)?;
        Ok(is_unfinished)
    }

    /// Returns `None` if this installation must not confirm: it is a copy or one of a database's machines, and so does not
    /// know what the member's other machines run, or it is waiting after a restore, or it has moved.
    fn signer<'a>(
        &'a self,
        state: &'a State,
        progress: &ConfirmationProgress,
    ) -> Option<Signer<'a>> {
        if self.is_on_database() || self.role() == Role::Copy {
            return None;
        }
        if self.local().has(Fault::Restored) || self.local().has(Fault::Moved) {
            return None;
        }
        Some(Signer {
            node: self,
            state,
            member: self.own_member(state)?,
            installation: Identity::of(self.dir(), progress)?.id,
            store: ConfirmationStore::open(self.dir()),
        })
    }

    fn record_events(&self, progress: &mut ConfirmationProgress) -> Result<(), NodeError> {
        if !progress.unrecorded.is_empty() {
            let failed = |error: &dyn ToString| io::Error::other(error.to_string());
            let records = Records::open(&self.ledger).map_err(|error| failed(&error))?;
            let appended = records.append_events(progress.unrecorded.clone());
            appended.map_err(|error| failed(&error))?;
            progress.unrecorded.clear();
        }
        Ok(())
    }

    /// On a host, the last entry before it began to confirm stops. `None` on a replica, where that would only say when
    /// the replica joined.
    pub(super) fn confirms_since(&self) -> Option<u64> {
        let progress: ConfirmationProgress = CONFIRMING.load(self.dir()).ok()??;
        (self.role() == Role::Host).then_some(progress.since)
    }

    fn progress(&self) -> Result<ConfirmationProgress, NodeError> {
        Ok(match CONFIRMING.load(self.dir())? {
            Some(progress) => progress,
            None => ConfirmationProgress {
                seed: Uuid::new_v4(),
                identity: None,
                original: Original::Unknown,
                restored_from: BTreeSet::new(),
                retired_as: BTreeSet::new(),
                is_returning: false,
                created_at: Some(self.ledger.now()),
                since: self.ledger.view()?.head.seq,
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
                forwarded: BTreeSet::new(),
                forwarded_lost: BTreeSet::new(),
                forwarded_expired: BTreeMap::new(),
                cut_off_at: None,
                unrecorded: Vec::new(),
            },
        })
    }

    fn busy_error(&self) -> io::Error {
        let path = CONFIRMING_LOCK.path(self.dir());
        let message = format!("another process holds {}", path.display());
        io::Error::new(io::ErrorKind::WouldBlock, message)
    }

    fn change_progress(
        &self,
        change: impl FnOnce(&mut ConfirmationProgress) -> Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        let changed = self.change_progress_within(LOCK_TIMEOUT, change)?;
        changed.ok_or_else(|| self.busy_error().into())
    }

    /// Runs `change` on the stored progress under the lock. Its changes are stored even if it then fails. Returns
    /// `None` if the lock was not free within `timeout`.
    fn change_progress_within<T>(
        &self,
        timeout: Duration,
        change: impl FnOnce(&mut ConfirmationProgress) -> Result<T, NodeError>,
    ) -> Result<Option<T>, NodeError> {
        let attempt = || Lock::attempt(self.dir(), CONFIRMING_LOCK).transpose();
        let Some(_lock) =
            threads::retry(timeout, Duration::from_millis(20), attempt).transpose()?
        else {
            return Ok(None);
        };

        let before = self.progress()?;
        if !CONFIRMING.exists(self.dir()) {
            CONFIRMING.store(self.dir(), &before)?;
        }

        let mut progress = before.clone();
        // A restore can retire its original only if the backup names it, and the original may enrol after the backup.
        if progress.identity.is_none() {
            progress.identity = Identity::of(self.dir(), &progress);
        }
        let outcome = change(&mut progress);
        if progress != before {
            CONFIRMING.store(self.dir(), &progress)?;
        }
        outcome.map(Some)
    }
}

/// Adds the replicas that have not reported on a stop to its count. It is unknown what a retired replica was running,
/// so it counts as one point.
fn count_replicas(
    count: &mut PointCount,
    stop: &Stop,
    start: Start,
    replicas: &[ListedReplica],
    state: &State,
) {
    let decided_at = if start.is_misdated { start.at } else { stop.at };
    for replica in replicas
        .iter()
        .filter(|replica| replica.has_missed(stop, decided_at))
    {
        if let Some(at) = replica.retired_at {
            count.running += 1;
            stop.count_retired(count, 1, at, state);
        } else {
            count.others.insert(SILENT_REPLICA);
        }
    }
}

/// Queues the starts and ends that are new, and returns the ids of their leases.
fn queue_events(
    leases: &[Stored],
    state: &State,
    progress: &mut ConfirmationProgress,
) -> Vec<Uuid> {
    let mut queued = Vec::new();
    for Stored { lease, .. } in leases.iter().filter(|stored| stored.lease.is_recorded) {
        let had_ended = progress.recorded.insert(lease.id, lease.end.is_some());
        if had_ended.is_none() {
            progress.unrecorded.extend(lease.start_event(Some(state)));
        }
        if had_ended != Some(true) {
            progress.unrecorded.extend(lease.stop_event());
            queued.push(lease.id);
        }
    }
    queued
}
