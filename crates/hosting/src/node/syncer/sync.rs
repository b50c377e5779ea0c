//! Catching up with the host, and a server's background duties.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use super::submit::BRIEF;
use super::{ExchangeMode, Node, NodeError};
use crate::candidacy::Candidacy;
use crate::error::CopyError;
use crate::local_error::LocalError;
use crate::protocol::facts::Facts;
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

/// A sync that fetched and verified everything.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct SyncReport {
    /// Why this member did not cosign, or could not deliver its statements.
    pub warning: Option<NodeError>,
    /// True if a failover replaced this replica's last entries. See [`dropped_statements`](crate::dropped_statements).
    pub has_switched: bool,
}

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

impl Node {
    /// Fetches and verifies the host's new entries, delivers kept statements, and trades pending stops with the peers.
    ///
    /// # Errors
    /// If the host can't be reached or sends something invalid. The node still answers checks, and still has the stops
    /// from its peers. If a database has a row that replay refuses, the node allows nothing, and the error's
    /// [hint](NodeError::hint) says how to recover.
    pub fn sync(&self) -> Result<SyncReport, NodeError> {
        let read = self.read_database();
        // The peers may know of a stop even while the database is down.
        let synced = self.sync_with(SyncOptions::default());
        self.check_cache()?;
        read?;
        Ok(self.after_delivery(synced?))
    }

    /// Delivers what a database has not taken yet, and adds a failure to the report.
    fn after_delivery(&self, mut report: SyncReport) -> SyncReport {
        if let Err(error) = self.deliver_kept() {
            report.warning.get_or_insert(error);
        }
        report
    }

    /// As [`sync`](Self::sync).
    pub(crate) fn sync_with(&self, options: SyncOptions) -> Result<SyncReport, NodeError> {
        let _receiving = Receiving::begin();
        if self.options.is_offline {
            return Ok(SyncReport::default());
        }

        let allowance = self.allowance_for(options.purpose);
        // A second sync uses the same replica, and so the same login.
        let mut brief = None;
        let mut sync_host = || match (self.is_host(), options.is_brief) {
            (true, _) => Ok(SyncReport::default()),
            // The node's own process keeps the ledger up to date.
            _ if self.role() == Role::ClusterNode => Ok(SyncReport::default()),
            (false, false) => self.sync_host(&mut self.follower.lock()),
            (false, true) => {
                self.sync_host(brief.get_or_insert_with(|| self.brief_replica(allowance.clone())))
            }
        };

        let followed = followed_host(self.dir()).ok();
        let mode = options.exchange_mode();
        let wants_confirmations = options.asks_everyone && mode.is_full();
        let stops = wants_confirmations.then(|| self.compared_stops());
        let executor = match self.is_alone() {
            true => Executor::InOrder,
            false => self.settings.executor,
        };
        let asks_peers = options.asks_everyone || !self.is_polled();
        let mut synced = executor.join(&mut sync_host, || {
            if asks_peers {
                self.gossip_with(options.asks_everyone, mode);
            }
            if let Some(allowance) = &allowance {
                self.limit_wait_for_host(allowance);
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
        if has_more_to_send || awaits_signature || followed_host(self.dir()).ok() != followed {
            let has_switched = synced.is_ok_and(|first| first.has_switched);
            synced = sync_host().map(|last| SyncReport {
                has_switched: has_switched || last.has_switched,
                ..last
            });
        }

        // Leave this to the background process if there is one. It may have other keys, and it is the process that has
        // to receive stops.
        if self.role() == Role::Replica && !self.is_polled() {
            self.review_keys(&synced);
        }
        self.refresh_stops();

        // The exchange ran concurrently with the fetch, so it could not ask for confirmations of a stop that the fetch
        // has brought.
        if let Some(before) = stops.filter(|_| synced.is_ok() && !self.is_host()) {
            let mut new = self.compared_stops();
            new.retain(|stop| !before.contains(stop));
            // A confirmation that can't be fetched shows as not confirmed.
            let _ = (!new.is_empty()).then(|| self.fetch_confirmations(&new));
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
        let _ = self.pin_unsynced();
        synced.map(|report| SyncReport {
            warning: self.unconfirmed_term().or(report.warning),
            ..report
        })
    }

    fn brief_replica(&self, allowance: Option<Arc<Allowance>>) -> Replica {
        // A member that has signed for a candidate asks two servers.
        let servers = 1 + u32::from(ELECTION.exists(self.dir()));
        Replica::new(Settings {
            allowance,
            ..self.settings.within(BRIEF / servers)
        })
    }

    fn has_unrecorded_stops(&self) -> bool {
        let Ok(view) = self.ledger.view() else {
            return true;
        };
        !self.shared_stops(&view).ids.is_empty()
    }

    /// Returns whether a restored replica has synced, and has every entry that it has seen.
    fn awaits_only_signature(&self, synced: &Result<SyncReport, NodeError>) -> bool {
        let warning = synced.as_ref().ok().and_then(|it| it.warning.as_ref());
        let has_all = |view: &LedgerView| matches!(restored::missing(self.dir(), view), Ok(None));
        warning.is_some_and(|warning| warning.code() == Reason::Restored.code())
            && self.ledger.view().is_ok_and(|view| has_all(&view))
    }

    pub(super) fn sync_host(&self, replica: &mut Replica) -> Result<SyncReport, NodeError> {
        // After a move, this key cosigns on another machine, with another journal.
        self.check_not_moved()?;
        Ok(self.with(replica, |replica| {
            let synced = replica.sync(self.now());
            self.peers
                .is_host_waiting
                .store(replica.is_host_waiting, SeqCst);
            let mut warning = match synced {
                Ok(synced) => {
                    self.note_success();
                    synced.warning
                }
                Err(error) if is_cut_short(replica, &error) => None,
                Err(error) => return Err(error),
            };
            warning.take_if(|warning| is_cut_short(replica, warning));
            if let Some((url, host)) = &replica.connection {
                self.note_host_clock(url, host);
            }
            Ok(SyncReport {
                warning: warning.map(NodeError::from),
                has_switched: replica.copy.has_switched,
            })
        })?)
    }

    /// Judges the pending stops against the ledger as it is now.
    pub(super) fn refresh_stops(&self) {
        if let Some(view) = self.ledger.last_view()
            && queue::has_stops(self.dir(), &view.state)
        {
            queue::change_stops(
                self.dir(),
                Facts::new(&view.state, self.ledger.now()),
                |_| {},
            );
        }
    }

    /// Does one round of a [`Follower`](crate::Follower)'s work with the host, for programs that have their own
    /// scheduler. Returns why this member could not cosign or deliver, if the rest went well.
    ///
    /// # Errors
    /// As [`sync`](Self::sync).
    pub fn step(&self) -> Result<Option<NodeError>, NodeError> {
        let _receiving = Receiving::begin();
        let read = self.read_database();
        self.check_cache()?;
        read?;
        self.step_with_host()
    }

    /// As [`step`](Self::step), for a follower, which reads a database on another thread.
    pub(crate) fn step_with_host(&self) -> Result<Option<NodeError>, NodeError> {
        let mut replica = self.follower.lock();
        if let Some(server) = &self.server {
            self.gate
                .lock()
                .roster
                .forget_silent(self.dir(), server.started_at, self.now());
            if Candidacy::of(self.dir()).is_ok_and(|own| own.is_some()) {
                let _changing = self.changing.lock();
                self.with(&mut replica, |replica| replica.settle_candidacy(self.now()))?;
            }
        }

        let outcome = match (self.is_host(), &self.server) {
            (true, Some(_)) => {
                let hosted = self.host_step(&mut replica);
                hosted.map(|()| self.check_for_second_server())
            }
            // The follower reports the outage, and a write could only wait for it to end.
            (true, None) if self.ledger.database_outage().is_some() => Ok(None),
            (true, None) => Ok(self.deliver_kept().err()),
            _ if self.role() == Role::ClusterNode => self.cluster_step(&mut replica).map(|()| None),
            (false, _) => self.replica_step(&mut replica),
        };
        let is_host_waiting = std::mem::take(&mut replica.is_host_waiting);
        drop(replica);

        if outcome.is_err() && is_host_waiting {
            // The waiting host needs this member's report, which can change while the summaries stay equal, as after
            // `--discard-history`. So force an exchange.
            self.exchange_with_followed();
        }
        if self.must_judge_again() {
            self.refresh_stops();
        }
        self.review_contacts();
        outcome.map(|warning| self.unconfirmed_term().or(warning))
    }

    /// Returns whether the pending stops need work since the last call. In an outage, a step runs twice a second.
    fn must_judge_again(&self) -> bool {
        let period = seconds(self.ledger.now()) / JUDGING_PERIOD;
        let view = self.ledger.last_view();
        let current = view.map(|view| (view.head.hash, self.shared_stops(&view).tag, period));
        let last = std::mem::replace(&mut *self.peers.judged.lock(), current);
        last != current || queue::has_unsaved(self.dir()) || self.local().has_unstored_stop()
    }

    fn replica_step(&self, replica: &mut Replica) -> Result<Option<NodeError>, NodeError> {
        self.stop_hosting();
        self.ledger.require_database(false)?;
        self.leave_self(replica)?;
        let synced = self.sync_host(replica);
        self.review_keys(&synced);
        let warning = synced?.warning;
        if self.ledger.view().is_err()
            && !matches!(warning, Some(NodeError::Copy(CopyError::Silent(_))))
        {
            // Another process replaced the files, and the host has just vouched for what they hold now.
            self.ledger.begin_anew(self.dir())?;
        }
        replica.copy.prepare_writer();
        self.resume_if_host(replica, &*self.ledger.view()?)?;
        Ok(warning)
    }

    /// Makes a replica that follows its own server return to the server that it followed before, or to the host. It
    /// would otherwise look healthy and never receive a revocation.
    fn leave_self(&self, replica: &Replica) -> Result<(), CopyError> {
        let (Some(server), Some(url), Some(view)) = (
            &self.server,
            followed_host(self.dir())?,
            self.ledger.last_view(),
        ) else {
            return Ok(());
        };
        if server.other_url.lock().as_ref() == Some(&url) || replica.has_host_key(&view.state) {
            return Ok(());
        }

        let answer = self.settings.within(PROBE).connect(&url)?.instance();
        if answer.as_ref() != Some(&server.instance) {
            *server.other_url.lock() = answer.map(|_| url);
            return Ok(());
        }

        let named = view.state.host.url.as_ref().map(ToString::to_string);
        let mut earlier = server.other_url.lock().clone().into_iter().chain(named);
        if let Some(other) = earlier.find(|other| !is_same_url(other, &url)) {
            return Ok(change_role(self.dir(), Some(&other))?);
        }
        let error = LocalError::FollowsItself;
        self.local()
            .report(Fault::Unreachable, &view.tree_head(), &error.to_string());
        Err(error.into())
    }

    fn host_step(&self, replica: &mut Replica) -> Result<(), NodeError> {
        self.ledger.require_database(true)?;
        // A sync that was still running during the takeover may have reported the old host as unreachable.
        replica.copy.local().clear(Fault::Unreachable);
        let view = self.ledger.view()?;
        if view.state.members.present(view.state.host.node).is_none() {
            // A removed host goes on recording, so that the others can still decide until they have failed over.
            let _ = replica.copy.check_membership(&view);
        } else {
            self.check_key(replica, &view);
        }

        self.heads.lock().flush(&view, self.now());

        let admission = self.admission(&[])?;
        if admission == Admission::Record {
            self.record_kept(replica, self.phase(&view.state) == Phase::Running)?;
        }
        Candidacy::announce(self.dir(), |url| self.settings.within(PROBE).connect(url))?;
        match admission {
            Admission::Refuse(reason) if reason != Reason::Starting => {
                Err(self.declined(reason, &view.state))
            }
            _ => Ok(()),
        }
    }

    /// Warns while the host can't sign, as after its key was rotated on another machine. It goes on recording and
    /// answering, because its own ledger is current.
    fn check_key(&self, replica: &Replica, view: &LedgerView) {
        let (state, local) = (&view.state, replica.copy.local());
        let signer = self
            .heads
            .lock()
            .key
            .as_ref()
            .map(|key| key.head_signer(state).ok());
        // A server that has neither a key nor replicas needs no key.
        let needs_key = signer.is_some() || guards::has_replicas(self.dir());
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
            .instance()
            .filter(|_| replica.has_host_key(&view.state))
        else {
            return Ok(());
        };

        let is_self = |url: &str| {
            let server = self.settings.within(PROBE).connect(url);
            server.is_ok_and(|server| server.instance().as_deref() == Some(instance))
        };
        // Without an address in the ledger, it can still tell that it was made to follow itself.
        let url = view.state.host.url.as_ref().map(ToString::to_string);
        if !url
            .or(followed_host(self.dir())?)
            .is_some_and(|url| is_self(&url))
        {
            return Ok(());
        }

        match replica.check_can_host(self.now()) {
            Err(CopyError::Sign(SignError::Journal(JournalError::Promised { .. }))) => Ok(()),
            // If the journal knows a longer history, `gate` keeps the host from writing until those entries are back.
            _ => {
                replica.stop_following()?;
                guards::trust_clock(self.dir(), view.state.now)?;
                Ok(change_role(self.dir(), None)?)
            }
        }
    }

    /// The numbers of members and of recorded stops, by which the background work is paced.
    pub(crate) fn members_and_stops(&self) -> (usize, usize) {
        let Some(view) = self.ledger.last_view() else {
            return (0, 0);
        };
        (
            view.state.members.iter().count(),
            view.state.proposals.passed_stops().count(),
        )
    }

    /// Waits for the followed server's next entries, and stores them at once. Returns whether there were any.
    pub(crate) fn await_entries(&self, server: &Connection, wait: Duration) -> bool {
        let Some(head) = self.ledger.last_view().map(|view| view.head) else {
            return false;
        };
        let followed = self.followed_url();
        let lines = server.entries(head.seq, wait).unwrap_or_default();
        if !lines.is_empty() && self.followed_url() == followed {
            // On an error, the sync that follows fetches the entries again and diagnoses the problem.
            let _ = self.with(&mut self.follower.lock(), |replica| {
                Ok(replica.copy.store(head, &lines)?)
            });
            self.refresh_stops();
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

/// Returns whether `error` only says that a stop has waited long enough for a [slow host](super::slow_host).
fn is_cut_short(replica: &Replica, error: &CopyError) -> bool {
    let connection = replica.connection.as_ref();
    replica.settings.allowance.is_some()
        && error.is_unreachable()
        && connection.is_some_and(|(_, host)| host.has_given_up())
}
