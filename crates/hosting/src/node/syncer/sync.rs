//! Catching up with the host, and a server's background duties.

use std::sync::Arc;
use std::time::Duration;

use crate::candidacy::Candidacy;
use crate::error::CopyError;
use crate::local_error::LocalError;
use crate::node::SyncReport;
use crate::node::syncer::Syncer;
use crate::node::timeouts::BRIEF;
use crate::node::{ExchangeMode, NodeError};
use crate::protocol::role::{Admission, Reason};
use crate::protocol::start::Phase;
use crate::replica::{Replica, Settings};
use crate::store::installation::{guards, restored};
use crate::store::place::{change_role, followed_host, is_same_url};
use crate::store::queue;
use crate::threads::{self, Executor};
use crate::time::seconds;
use crate::transport::allowance::Allowance;
use crate::transport::connection::Connection;
use althing::ProposalId;
use althing::authorization::{Fault, Role};
use althing::internal::side_files::ELECTION;
use althing::internal::stalls::Receiving;
use althing::keys::JournalError;
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;

/// The timeout for auxiliary requests, which must not delay a step for long.
const PROBE: Duration = Duration::from_secs(3);

/// How often the pending stops are judged while only the time changes, in seconds.
const JUDGING_PERIOD: u64 = 10;

/// How to sync.
#[derive(Debug, Clone, Copy, Default)]
pub struct SyncOptions {
    /// Give up on a silent host within two seconds.
    pub is_brief: bool,
    /// Ask every peer and former host, even if a background process already does.
    pub asks_everyone: bool,
    /// What is waiting for the sync.
    pub purpose: SyncPurpose,
}

/// What is waiting for a sync, which decides what the sync may leave for later.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum SyncPurpose {
    /// Anything that may show or sign confirmations.
    #[default]
    General,
    /// An answer, which depends on no confirmation.
    Check,
    /// A ballot on a stop, which depends on no confirmation either, and can do without a slow host.
    Stop,
}

impl SyncOptions {
    /// For a caller that someone is waiting on.
    pub const BRIEF: Self = Self {
        is_brief: true,
        asks_everyone: false,
        purpose: SyncPurpose::General,
    };

    /// As [`BRIEF`](Self::BRIEF), for a caller that needs a fresh answer from every peer.
    pub const BRIEF_WITH_EVERYONE: Self = Self {
        asks_everyone: true,
        ..Self::BRIEF
    };

    /// Before `althing check` answers.
    pub const CHECK: Self = Self {
        purpose: SyncPurpose::Check,
        ..Self::BRIEF
    };

    /// Before `althing stop` signs.
    pub const STOP: Self = Self {
        purpose: SyncPurpose::Stop,
        ..Self::BRIEF_WITH_EVERYONE
    };

    const fn exchange_mode(self) -> ExchangeMode {
        match self.purpose {
            SyncPurpose::General if self.is_brief => ExchangeMode::Full,
            SyncPurpose::General => ExchangeMode::WithUseLists,
            SyncPurpose::Check | SyncPurpose::Stop => ExchangeMode::Enrolments,
        }
    }
}

impl Syncer {
    pub(in crate::node) fn sync(&self) -> Result<SyncReport, NodeError> {
        let read = self.directory.read_database();
        // The peers may know of a stop even while the database is down.
        let synced = self.sync_with(SyncOptions::default());
        self.check_cache()?;
        read?;
        Ok(self.after_delivery(synced?))
    }

    /// Delivers what a database has not taken yet, and adds a failure to the report.
    fn after_delivery(&self, mut report: SyncReport) -> SyncReport {
        if let Err(error) = self.sender.deliver_kept() {
            report.warning.get_or_insert(error);
        }
        report
    }

    /// As [`sync`](Self::sync).
    pub(crate) fn sync_with(&self, options: SyncOptions) -> Result<SyncReport, NodeError> {
        let _receiving = Receiving::begin();
        if self.directory.options.is_offline {
            return Ok(SyncReport::default());
        }

        let wants_confirmations = options.asks_everyone && options.exchange_mode().is_full();
        let stops = wants_confirmations.then(|| self.confirmations.compared_stops());
        let asks_peers = options.asks_everyone || !self.peers.is_polled();
        let mut synced = self.fetch_and_exchange(options, asks_peers);

        // Leave this to the background process if there is one. It may have other keys, and it is the process that has
        // to receive stops.
        if self.directory.role() == Role::Replica && !self.peers.is_polled() {
            self.review_keys(&synced);
        }
        self.directory.refresh_stops();

        // The exchange ran concurrently with the fetch, so it could not ask for confirmations of a stop that the fetch
        // has brought.
        if let Some(before) = stops
            && synced.is_ok()
            && !self.directory.is_host()
        {
            self.fetch_confirmations_since(&before);
        }

        // A check must not write, and a stop delivers the kept statements after its own.
        if options.asks_everyone && !options.is_brief {
            synced = synced.map(|report| self.after_delivery(report));
        }

        self.review_contacts();
        if asks_peers {
            self.note_attempt();
        }

        // The caller sees a rollback in its answers, or asks `pin` itself.
        let _ = self.directory.pin_unsynced();
        synced.map(|report| SyncReport {
            warning: self.peers.unconfirmed_term().or(report.warning),
            ..report
        })
    }

    /// Fetches from the host while it exchanges with the peers, and fetches again if that has brought a reason to.
    fn fetch_and_exchange(
        &self,
        options: SyncOptions,
        asks_peers: bool,
    ) -> Result<SyncReport, NodeError> {
        let allowance = self.peers.allowance_for(options.purpose);
        // A second sync uses the same replica, and so the same login.
        let mut brief = None;
        let mut sync_host = || match (self.directory.is_host(), options.is_brief) {
            (true, _) => Ok(SyncReport::default()),
            // The node's own process keeps the ledger up to date.
            _ if self.directory.role() == Role::ClusterNode => Ok(SyncReport::default()),
            (false, false) => self.peers.sync_host(&mut self.follower.lock()),
            (false, true) => self
                .peers
                .sync_host(brief.get_or_insert_with(|| self.brief_replica(allowance.clone()))),
        };

        let followed = followed_host(self.directory.dir()).ok();
        let executor = match self.peers.is_alone() {
            true => Executor::InOrder,
            false => self.directory.settings.executor,
        };
        let mut synced = executor.join(&mut sync_host, || {
            if asks_peers {
                self.peers
                    .gossip_with(options.asks_everyone, options.exchange_mode());
            }
            if let Some(allowance) = &allowance {
                self.peers.limit_wait_for_host(allowance);
            }
        });

        // Most statements that peers supply to a replica that was behind are in the entries that it has just fetched.
        let has_more_to_send =
            self.peers.take_received() && synced.is_ok() && self.has_unrecorded_stops();
        // A restored replica needs two host signatures with different dates. Wait for the second, so that the user need
        // not run the command twice.
        let awaits_signature = !options.is_brief && self.awaits_only_signature(&synced);
        if awaits_signature {
            threads::sleep(Duration::from_secs(1));
        }
        if has_more_to_send
            || awaits_signature
            || followed_host(self.directory.dir()).ok() != followed
        {
            let has_switched = synced.is_ok_and(|first| first.has_switched);
            synced = sync_host().map(|last| SyncReport {
                has_switched: has_switched || last.has_switched,
                ..last
            });
        }
        synced
    }

    fn fetch_confirmations_since(&self, before: &[ProposalId]) {
        let mut new = self.confirmations.compared_stops();
        new.retain(|stop| !before.contains(stop));
        if !new.is_empty() {
            // A confirmation that can't be fetched shows as not confirmed.
            let _ = self.confirmations.fetch_confirmations(&new);
        }
    }

    fn brief_replica(&self, allowance: Option<Arc<Allowance>>) -> Replica {
        // A member that has signed for a candidate asks two servers.
        let servers = 1 + u32::from(ELECTION.exists(self.directory.dir()));
        Replica::new(Settings {
            allowance,
            ..self.directory.settings.within(BRIEF / servers)
        })
    }

    fn has_unrecorded_stops(&self) -> bool {
        let Ok(view) = self.directory.ledger.view() else {
            return true;
        };
        !self.directory.shared_stops(&view).ids.is_empty()
    }

    /// Returns whether a restored replica has synced, and has every entry that it has seen.
    fn awaits_only_signature(&self, synced: &Result<SyncReport, NodeError>) -> bool {
        let warning = synced.as_ref().ok().and_then(|it| it.warning.as_ref());
        let has_all =
            |view: &LedgerView| matches!(restored::missing(self.directory.dir(), view), Ok(None));
        warning.is_some_and(|warning| warning.code() == Reason::Restored.code())
            && self
                .directory
                .ledger
                .view()
                .is_ok_and(|view| has_all(&view))
    }

    pub(in crate::node) fn step(&self) -> Result<Option<NodeError>, NodeError> {
        let _receiving = Receiving::begin();
        let read = self.directory.read_database();
        self.check_cache()?;
        read?;
        self.step_with_host()
    }

    /// As [`step`](Self::step), for a follower, which reads a database on another thread.
    pub(crate) fn step_with_host(&self) -> Result<Option<NodeError>, NodeError> {
        let mut replica = self.follower.lock();
        if let Some(server) = self.directory.server.get() {
            self.writer.forget_silent_replicas(server.started_at);
            if Candidacy::of(self.directory.dir()).is_ok_and(|own| own.is_some()) {
                let _changing = self.directory.changing.lock();
                self.directory.with(&mut replica, |replica| {
                    replica.settle_candidacy(self.directory.now())
                })?;
            }
        }

        let outcome = match (self.directory.is_host(), self.directory.server.get()) {
            (true, Some(_)) => {
                let hosted = self.host_step(&mut replica);
                hosted.map(|()| self.peers.check_for_second_server())
            }
            // The follower reports the outage, and a write could only wait for it to end.
            (true, None) if self.directory.ledger.database_outage().is_some() => Ok(None),
            (true, None) => Ok(self.sender.deliver_kept().err()),
            _ if self.directory.role() == Role::ClusterNode => {
                self.cluster_step(&mut replica).map(|()| None)
            }
            (false, _) => self.replica_step(&mut replica),
        };
        let is_host_waiting = std::mem::take(&mut replica.is_host_waiting);
        drop(replica);

        if outcome.is_err() && is_host_waiting {
            // The waiting host needs this member's report, which can change while the summaries stay equal, as after
            // `--discard-history`. So force an exchange.
            self.peers.exchange_with_followed();
        }
        if self.must_judge_again() {
            self.directory.refresh_stops();
        }
        self.review_contacts();
        outcome.map(|warning| self.peers.unconfirmed_term().or(warning))
    }

    /// Returns whether the pending stops need work since the last call. In an outage, a step runs twice a second.
    fn must_judge_again(&self) -> bool {
        let period = seconds(self.directory.ledger.now()) / JUDGING_PERIOD;
        let view = self.directory.ledger.last_view();
        let current = view.map(|view| {
            (
                view.head.hash,
                self.directory.shared_stops(&view).tag,
                period,
            )
        });
        let last = std::mem::replace(&mut *self.judged.lock(), current);
        last != current
            || queue::has_unsaved(self.directory.dir())
            || self.directory.local().has_unstored_stop()
    }

    fn replica_step(&self, replica: &mut Replica) -> Result<Option<NodeError>, NodeError> {
        self.writer.stop_hosting();
        self.directory.ledger.require_database(false)?;
        self.leave_self(replica)?;
        let synced = self.peers.sync_host(replica);
        self.review_keys(&synced);
        let warning = synced?.warning;
        if self.directory.ledger.view().is_err()
            && !matches!(warning, Some(NodeError::Copy(CopyError::Silent(_))))
        {
            // Another process replaced the files, and the host has just vouched for what they hold now.
            self.directory.ledger.begin_anew(self.directory.dir())?;
        }
        replica.copy.prepare_writer();
        self.resume_if_host(replica, &*self.directory.ledger.view()?)?;
        Ok(warning)
    }

    /// Makes a replica that follows its own server return to the server that it followed before, or to the host. It
    /// would otherwise look healthy and never receive a revocation.
    fn leave_self(&self, replica: &Replica) -> Result<(), CopyError> {
        let (Some(server), Some(url), Some(view)) = (
            self.directory.server.get(),
            followed_host(self.directory.dir())?,
            self.directory.ledger.last_view(),
        ) else {
            return Ok(());
        };
        if server.other_url.lock().as_ref() == Some(&url) || replica.has_host_key(&view.state) {
            return Ok(());
        }

        let answer = self
            .directory
            .settings
            .within(PROBE)
            .connect(&url)?
            .instance();
        if answer.as_ref() != Some(&server.instance) {
            *server.other_url.lock() = answer.map(|_| url);
            return Ok(());
        }

        let named = view.state.host.url.as_ref().map(ToString::to_string);
        let mut earlier = server.other_url.lock().clone().into_iter().chain(named);
        if let Some(other) = earlier.find(|other| !is_same_url(other, &url)) {
            return Ok(change_role(self.directory.dir(), Some(&other))?);
        }
        let error = LocalError::FollowsItself;
        self.directory
            .local()
            .report(Fault::Unreachable, &view.tree_head(), &error.to_string());
        Err(error.into())
    }

    fn host_step(&self, replica: &mut Replica) -> Result<(), NodeError> {
        self.directory.ledger.require_database(true)?;
        // A sync that was still running during the takeover may have reported the old host as unreachable.
        replica.copy.local().clear(Fault::Unreachable);
        let view = self.directory.ledger.view()?;
        if view.state.members.present(view.state.host.node).is_none() {
            // A removed host goes on recording, so that the others can still decide until they have failed over.
            let _ = replica.copy.check_membership(&view);
        } else {
            self.check_key(replica, &view);
        }

        self.writer.flush_heads(&view);

        let admission = self.writer.admission(&[])?;
        if admission == Admission::Record {
            self.writer
                .record_kept(replica, self.writer.phase(&view.state) == Phase::Running)?;
        }
        Candidacy::announce(self.directory.dir(), |url| {
            self.directory.settings.within(PROBE).connect(url)
        })?;
        match admission {
            Admission::Refuse(reason) if reason != Reason::Starting => {
                Err(self.writer.declined(reason, &view.state))
            }
            _ => Ok(()),
        }
    }

    /// Warns while the host can't sign, as after its key was rotated on another machine. It goes on recording and
    /// answering, because its own ledger is current.
    fn check_key(&self, replica: &Replica, view: &LedgerView) {
        let (state, local) = (&view.state, replica.copy.local());
        let signer = self.writer.head_signer(state);
        // A server that has neither a key nor replicas needs no key.
        let needs_key = signer.is_some() || guards::has_replicas(self.directory.dir());
        if !needs_key || signer.flatten() == Some(state.host.node) || replica.has_host_key(state) {
            local.clear(Fault::MissingKey);
        } else if !local.has(Fault::MissingKey) {
            local.report(Fault::MissingKey, &view.tree_head(), "");
        }
    }

    /// Resumes hosting after the host fetched its ledger from a member. Having the host's key is not enough, since
    /// the member's other machines may have it too: this process must be the one that answers at the host's address.
    fn resume_if_host(&self, replica: &mut Replica, view: &LedgerView) -> Result<(), CopyError> {
        let Some(instance) = self
            .directory
            .instance()
            .filter(|_| replica.has_host_key(&view.state))
        else {
            return Ok(());
        };

        let is_self = |url: &str| {
            let server = self.directory.settings.within(PROBE).connect(url);
            server.is_ok_and(|server| server.instance().as_deref() == Some(instance))
        };
        // Without an address in the ledger, it can still tell that it was made to follow itself.
        let url = view.state.host.url.as_ref().map(ToString::to_string);
        if !url
            .or(followed_host(self.directory.dir())?)
            .is_some_and(|url| is_self(&url))
        {
            return Ok(());
        }

        match replica.check_can_host(self.directory.now()) {
            Err(CopyError::Sign(SignError::Journal(JournalError::Promised { .. }))) => Ok(()),
            // If the journal knows a longer history, `gate` keeps the host from writing until those entries are back.
            _ => {
                replica.stop_following()?;
                guards::trust_clock(self.directory.dir(), view.state.now)?;
                Ok(change_role(self.directory.dir(), None)?)
            }
        }
    }

    /// The numbers of members and of recorded stops, by which the background work is paced.
    pub(crate) fn members_and_stops(&self) -> (usize, usize) {
        let Some(view) = self.directory.ledger.last_view() else {
            return (0, 0);
        };
        (
            view.state.members.iter().count(),
            view.state.proposals.passed_stops().count(),
        )
    }

    /// Waits for the followed server's next entries, and stores them at once. Returns whether there were any.
    pub(crate) fn await_entries(&self, server: &Connection, wait: Duration) -> bool {
        let Some(head) = self.directory.ledger.last_view().map(|view| view.head) else {
            return false;
        };
        let followed = self.directory.followed_url();
        let lines = server.entries(head.seq, wait).unwrap_or_default();
        if !lines.is_empty() && self.directory.followed_url() == followed {
            // On an error, the sync that follows fetches the entries again and diagnoses the problem.
            let _ = self.directory.with(&mut self.follower.lock(), |replica| {
                Ok(replica.copy.store(head, &lines)?)
            });
            self.directory.refresh_stops();
        }
        !lines.is_empty()
    }

    /// The server that this node follows.
    pub(crate) fn connection(&self) -> Option<Connection> {
        Some(self.follower.lock().followed().ok()?.1)
    }

    /// Makes the next sync connect again.
    pub(crate) fn disconnect(&self) {
        self.follower.lock().disconnect();
    }
}
