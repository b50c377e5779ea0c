//! Gathers the facts from which [`admit`] decides whether this installation may write.
//!
//! Entries can't be taken back, so a host writes only if it has its key, its history is not known to be incomplete, its
//! clock is trusted, and it has waited for its replicas after starting. This file tracks each of these. It has nothing
//! to do with the server's route `/v1/gate`.

use std::path::Path;
use std::sync::atomic::Ordering::SeqCst;

use crate::candidacy::Candidacy;
use crate::error::CopyError;
use crate::node::NodeError;
use crate::node::facades::Replication;
use crate::node::host_writer::HostWriter;
use crate::node::host_writer::restoring::Claims;
use crate::protocol::facts::Facts;
use crate::protocol::role::{Admission, Reason, WriteFacts, admit};
use crate::protocol::situation::Situation;
use crate::protocol::start::{Phase, Start};
use crate::protocol::statements::is_anchor;
use crate::store::installation::guards::{self, TrustedClock};
use crate::store::installation::restored::{self, Wait};
use crate::store::installation::roster::{ReplicaId, Roster, Tokens};
use crate::store::place::{self, Lock};
use crate::time::{agree, seconds};
use althing::authorization::{Fault, Role};
use althing::internal::ledger::MAX_SILENCE;
use althing::internal::side_files::{HOSTING_LOCK, REPLICAS};
use althing::keys::JournalError;
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::{Command, NodeId, Seconds, State, Timestamp};

#[derive(Default)]
pub(in crate::node) struct Gate {
    is_hosting: bool,
    /// A server's wait for its replicas, while it lasts.
    start: Option<Start>,
    /// What the replicas have reported since this host started, in case it was restored.
    pub(in crate::node) claims: Claims,
    /// True if the wait after a restore was going on when this process last looked.
    was_restored: bool,
    /// The lock that tells commands in other processes that this server has collected the kept ballots. It is marked
    /// while replicas may still be ahead.
    serving: Option<Lock>,
    /// When the clock was last trusted; `None` for a host whose clock no replica has confirmed.
    trusted_at: Option<Timestamp>,
    /// The result of the last check of the clock.
    is_trusted: Option<bool>,
    /// Loaded by a server only.
    pub(in crate::node) roster: Roster,
}

impl Gate {
    /// Begins the wait at a host's start, for every known replica that can still report.
    fn new_start(&self, dir: &Path, state: &State, at: Timestamp) -> Start {
        let tokens = Tokens::load(dir);
        let known = || {
            self.roster
                .current(state)
                .filter(|(key, member)| tokens.is_awaited(key, *member, Facts::new(state, at)))
        };
        Start {
            at,
            unreported: known().map(|(key, _)| key.clone()).collect(),
            undelivered: known()
                .filter(|(_, member)| member.is_some())
                .map(|(key, _)| key.clone())
                .collect(),
        }
    }
}

impl Replication<'_> {
    /// Returns whether this host adds no entry until the time is [confirmed](Node::confirm_time).
    #[must_use]
    pub fn doubts_clock(&self) -> bool {
        self.node.sender.doubts_clock()
    }

    /// Accepts the time at a replica with a token as confirmation of this host's clock, unless members replicate the
    /// host too.
    pub fn heard_from_fleet(&self, at: Timestamp) {
        if let Some(view) = self.node.directory.ledger.last_view()
            && !self.node.writer.gate.lock().roster.has_members(&view.state)
        {
            self.node.writer.confirm_clock(at, &view);
        }
    }
}

impl HostWriter {
    pub(in crate::node) fn may_have_replicas(&self, state: &State) -> bool {
        state.host.url.is_some() || guards::has_replicas(self.directory.dir())
    }

    /// Decides whether `commands` are recorded, forwarded, kept or refused now. As a side effect, this pauses or
    /// resumes the recording of deadlines by a server's writer.
    pub(in crate::node) fn admission(&self, commands: &[Command]) -> Result<Admission, NodeError> {
        self.check_not_moved()?;
        let (role, view) = (self.directory.role(), self.directory.ledger.view());
        // A replica keeps statements even while its own ledger can't be read, and a database's client keeps stops.
        let view = view.or_else(|error| {
            self.directory
                .ledger
                .last_view()
                .filter(|_| {
                    role == Role::Replica || self.directory.situation().is_database_client()
                })
                .ok_or(error)
        })?;

        let mut facts = WriteFacts {
            role,
            is_offline: self.directory.options.is_offline,
            is_entitled: false,
            is_cache: self.directory.is_cache,
            host_has_address: view.state.host.url.is_some(),
            doubt: None,
            phase: Phase::Running,
        };

        if matches!(role, Role::Host | Role::Copy)
            && !facts.is_offline
            && self.claim(role, &view.state)?
        {
            self.start_hosting(&view, true);
            self.review_restore(&view)?;
            // The wait may just have ended, and with it the right to run without the host's key.
            facts.is_entitled = self.claim(role, &view.state)?;
            facts.doubt = self.doubt(commands, &view)?;
            facts.phase = self.phase(&view.state);
            if self.directory.server.get().is_some() {
                self.directory.ledger.pause_deadlines(
                    !facts.is_entitled
                        || facts.doubt.is_some()
                        || facts.phase != Phase::Running
                        || self.holds_ballots(&view.state),
                );
            }
        }

        Ok(admit(facts, commands.iter().any(is_anchor)))
    }

    /// The error for a request that is refused for `reason`.
    pub(in crate::node) fn declined(&self, reason: Reason, state: &State) -> NodeError {
        let host = state.members.name_of(state.host.node);
        let is_embedded = self.directory.breaker().is_none();
        if reason == Reason::Copy
            && is_embedded
            && matches!(
                self.directory.situation(),
                Situation::HostClient | Situation::DatabaseClient
            )
        {
            let reason = Reason::Guarded {
                code: reason.code(),
                hint: "give the builder the host's keys or, on a shared store, none: `propose`, `vote` and `stop` take the member's key themselves",
            };
            return reason.because(format!(
                "this node can't write, because it was opened with `.keys(…)` that lack the machine key of the host, {host}"
            ));
        }

        reason.because(match reason {
            Reason::Offline => "nothing enters the ledger offline".to_owned(),
            Reason::ClusterNode => "this is a cluster node's ledger, and it has no host".to_owned(),
            Reason::Behind => "the host lacks entries that it signed earlier".to_owned(),
            Reason::Unfinished => "only a part of the host's ledger has been copied to it".to_owned(),
            Reason::Restored => "this installation was restored from a backup, and signs nothing until its peers have reported".to_owned(),
            Reason::Clock => {
                let last = self.gate.lock().trusted_at.map_or(state.now, |at| at.max(state.now));
                format!("the host's clock has advanced by more than a day since {last}, and no replica has confirmed it")
            }
            Reason::Standing => "the host is standing for re-election and adds no entries until that is decided".to_owned(),
            Reason::Starting if is_overdue(state, self.directory.now()) => {
                "a vote ended while the host's server was down, and replicas may hold ballots for it".to_owned()
            }
            Reason::Starting => "the host has just started and is waiting for replicas to report their heads".to_owned(),
            _ => format!("this is a copy: {host} writes the ledger, and its machine key is not here"),
        })
    }

    /// Returns whether this process may write as the host. An export or import that has the host's key becomes the
    /// host's directory here.
    fn claim(&self, role: Role, state: &State) -> Result<bool, CopyError> {
        let Some(keys) = &self.directory.settings.keys else {
            return Ok(role == Role::Host);
        };
        for keys in std::iter::once(keys).chain(&self.directory.options.other_keys) {
            if !self.is_entitled.load(SeqCst) && self.directory.local().claim_host(state, keys)? {
                self.is_entitled.store(true, SeqCst);
            }
        }
        // A backup may name a key that was rotated and destroyed since. The host writes nothing while it waits, and the
        // replicas return the rotation.
        Ok(self.is_entitled.load(SeqCst)
            || role == Role::Host && restored::is_waiting(self.directory.dir()))
    }

    /// Why the host must not write now, if there is a reason. A member's signature among `commands` may confirm the
    /// clock first.
    fn doubt(&self, commands: &[Command], view: &LedgerView) -> Result<Option<Reason>, NodeError> {
        if !self.trusts_clock(view) && guards::has_replicas(self.directory.dir()) {
            let roster = Roster::load(self.directory.dir());
            for (member, at) in commands
                .iter()
                .filter_map(|command| guards::signed_time(command, &view.state))
                .filter(|(member, _)| roster.may_have_own_clock(*member))
            {
                self.heard_from(member, at, view);
            }
        }

        Ok(if let Some(reason) = self.missing_history(&view.state) {
            Some(reason)
        } else if !self.trusts_clock(view) {
            Some(Reason::Clock)
        } else {
            Candidacy::of(self.directory.dir())?.map(|_| Reason::Standing)
        })
    }

    /// Why the host's history is or may be incomplete.
    fn missing_history(&self, state: &State) -> Option<Reason> {
        if self.directory.local().is_unfinished(state.entries) {
            Some(Reason::Unfinished)
        } else if guards::lacks_signed_entries(self.directory.dir(), state) {
            Some(Reason::Behind)
        } else if self.directory.local().has(Fault::Restored) {
            Some(Reason::Restored)
        } else {
            None
        }
    }

    pub(super) fn check_history(&self, state: &State) -> Result<(), NodeError> {
        self.check_not_moved()?;
        match self.missing_history(state) {
            Some(reason) => Err(self.declined(reason, state)),
            None => Ok(()),
        }
    }

    /// Ends a restored host's wait once nothing is awaited any more, and notices if the operator has ended it.
    fn review_restore(&self, view: &LedgerView) -> std::io::Result<()> {
        // A file that can't be read leaves the fault in place, and must not refuse a stop.
        let Ok(wait) = Wait::load(self.directory.dir()) else {
            return Ok(());
        };
        if let Some(wait) = &wait {
            self.gate.lock().was_restored = true;
            // The wait also goes on if the fault's description can't be stored.
            if !self.is_wait_over(wait, view).unwrap_or(false) {
                return Ok(());
            }
        }

        let mut gate = self.gate.lock();
        if !std::mem::take(&mut gate.was_restored) {
            return Ok(());
        }

        if self.directory.server.get().is_some() && guards::has_replicas(self.directory.dir()) {
            // The replicas could not deliver their kept ballots meanwhile, so the usual start begins only now.
            let mut start = gate.new_start(self.directory.dir(), &view.state, self.directory.now());
            start.unreported.clear();
            gate.start = Some(start);
        }
        drop(gate);

        if wait.is_some() {
            restored::end(self.directory.dir())?;
        }
        self.consult_journal(view);
        Ok(())
    }

    /// The phase of this host's wait at its start. A server also publishes it through [`HOSTING_LOCK`], where commands
    /// read it.
    pub(in crate::node) fn phase(&self, state: &State) -> Phase {
        let (mut gate, now) = (self.gate.lock(), self.directory.now());
        let is_overdue = is_overdue(state, now);
        if self.directory.server.get().is_none() {
            return self.phase_for_command(is_overdue);
        }

        if let Some(start) = &mut gate.start {
            if state.now > start.at {
                // An entry has been added since the start, so it is too late to wait for replicas that are ahead.
                start.unreported.clear();
            }
            let is_confirmed = TrustedClock::load(self.directory.dir(), state)
                .is_some_and(|clock| clock.by_operator && clock.at >= start.at);
            if is_confirmed || start.is_over(now) {
                gate.start = None;
            }
        }

        let phase = gate
            .start
            .as_ref()
            .map_or(Phase::Running, |start| start.phase(is_overdue, now));

        if phase == Phase::Collecting {
            gate.serving = None;
        } else if gate.serving.is_none() && REPLICAS.exists(self.directory.dir()) {
            gate.serving = Lock::attempt(self.directory.dir(), HOSTING_LOCK)
                .ok()
                .flatten();
        }
        if let Some(serving) = &gate.serving {
            serving.mark(phase != Phase::Running);
        }
        phase
    }

    /// The phase for a process that is not a server, as it follows from [`HOSTING_LOCK`].
    fn phase_for_command(&self, is_overdue: bool) -> Phase {
        // Ballots can only be collected by a server.
        let is_served = || {
            !matches!(
                Lock::attempt(self.directory.dir(), HOSTING_LOCK),
                Ok(Some(_))
            )
        };
        let is_gathering = Lock::is_marked(self.directory.dir(), HOSTING_LOCK);
        let may_wait = (is_overdue || is_gathering)
            && self.directory.options.given_time.is_none()
            && REPLICAS.exists(self.directory.dir());
        match may_wait.then(is_served) {
            Some(false) if is_overdue => Phase::Collecting,
            Some(true) if is_gathering => Phase::Gathering,
            _ => Phase::Running,
        }
    }

    /// Ends the wait for replicas that may be ahead, because a member's statement is about to be recorded.
    pub(super) fn stop_gathering(&self) {
        if let Some(start) = &mut self.gate.lock().start {
            start.unreported.clear();
        }
    }

    /// Sets up the clock guard when this process first acts as the host. If `waits`, a server also begins to wait for
    /// its replicas; otherwise any such wait ends.
    pub(super) fn start_hosting(&self, view: &LedgerView, waits: bool) {
        let mut gate = self.gate.lock();
        if std::mem::replace(&mut gate.is_hosting, true) {
            if !waits {
                gate.start = None;
                gate.claims = Claims::default();
            }
            return;
        }

        // Without replicas, the clock needs confirming only after a long time without entries. A command asks its user,
        // but a server can't.
        let stored = TrustedClock::load(self.directory.dir(), &view.state)
            .filter(|clock| clock.counts(self.directory.now()));
        let needs_confirmation = (self.directory.server.get().is_some() || stored.is_some())
            && self.directory.now() > view.state.now.saturating_add(MAX_SILENCE);
        let trusted = stored.filter(|clock| !clock.is_lone).map(|clock| clock.at);
        (gate.trusted_at, gate.is_trusted) = (
            trusted.or(needs_confirmation.then_some(view.state.now)),
            None,
        );

        let has_replicas = guards::has_replicas(self.directory.dir());
        let start = gate.new_start(self.directory.dir(), &view.state, self.directory.now());
        gate.claims = Claims::default();
        gate.start =
            (waits && has_replicas && self.directory.server.get().is_some()).then_some(start);
        drop(gate);

        // A server without replicas would otherwise answer and mail from a restored ledger until it first signs.
        if has_replicas || self.directory.server.get().is_some() {
            self.consult_journal(view);
        }
        if self.directory.server.get().is_some() {
            // The writer records deadlines. If it can't start, the next submission says why.
            let _ = self.directory.ledger.submit_then(Vec::new(), drop);
        }
    }

    /// Reports a fault if the signing journal shows that this host signed more than its ledger has. After a restore,
    /// the journal may be the only evidence of that.
    fn consult_journal(&self, view: &LedgerView) {
        if restored::is_waiting(self.directory.dir()) {
            // The wait after a restore already covers what the journal knows, and says how to recover.
            return;
        }

        let signed = self
            .directory
            .settings
            .keys
            .as_ref()
            .and_then(|keys| guards::signed_beyond(keys, view));
        if let Some((signed, detail)) = signed {
            // If another process has appended and signed meanwhile, the fault no longer applies.
            self.directory
                .local()
                .report(Fault::HostBehind, &signed, &detail);
        }

        if self.directory.server.get().is_none() || !guards::has_replicas(self.directory.dir()) {
            return;
        }
        // Sign the head, because the journal refuses if it knows of a fork or an election. If a deadline has passed,
        // reuse the last signature's date, so that kept ballots can still be recorded at their own dates.
        let at = place::last_signed(self.directory.dir(), &view.state).unwrap_or(view.state.now);
        let at = if is_overdue(&view.state, self.directory.now()) {
            at
        } else {
            self.directory.now()
        };

        if let Err(NodeError::Copy(CopyError::Sign(SignError::Journal(JournalError::Promised {
            term,
        })))) = self.sign_head(None, at)
            && matches!(Candidacy::of(self.directory.dir()), Ok(None))
        {
            // The directory knows nothing of an election that its key took part in.
            let mut later = view.tree_head();
            (later.origin.term, later.tree.size) = (view.state.term + 1, 1);
            let detail = format!("its key has signed for the host of term {term}");
            self.directory
                .local()
                .report(Fault::HostBehind, &later, &detail);
        }
    }

    pub(in crate::node) fn stop_hosting(&self) {
        let mut gate = self.gate.lock();
        if std::mem::take(&mut gate.is_hosting) {
            (gate.start, gate.serving) = (None, None);
            self.is_entitled.store(false, SeqCst);
            self.directory.ledger.pause_deadlines(true);
            self.directory.ledger.rest();
        }
    }

    /// Notes that a replica has synced, with its version if it reports one. `entries` is the size of its ledger, if
    /// known.
    pub(in crate::node) fn note_replica(
        &self,
        replica: &ReplicaId,
        version: Option<&str>,
        entries: Option<u64>,
    ) {
        let (mut gate, now) = (self.gate.lock(), self.directory.now());
        gate.roster
            .note(self.directory.dir(), replica, version, now);

        let here = self.directory.ledger.last_view().map(|view| view.head.seq);
        let Some(size) = entries else {
            return;
        };
        gate.claims.note_size(replica, size, here.unwrap_or(0));
        if entries > here {
            return;
        }
        if let Some(start) = &mut gate.start {
            start.unreported.remove(&replica.key());
        }
    }

    /// Notes that a member has handed over the ballots that it kept.
    pub(in crate::node) fn note_delivery(&self, member: NodeId) {
        if let Some(start) = &mut self.gate.lock().start {
            start.undelivered.remove(&ReplicaId::Member(member).key());
        }
    }

    /// Accepts a member's verified signature, dated `at`, as confirmation of this host's clock if the two agree.
    pub(in crate::node) fn heard_from(&self, member: NodeId, at: Timestamp, view: &LedgerView) {
        if member != view.state.host.node {
            self.confirm_clock(at, view);
        }
    }

    fn confirm_clock(&self, at: Timestamp, view: &LedgerView) {
        let now = self.directory.now();
        if agree(at, now) && self.directory.is_host() {
            self.start_hosting(view, true);
            self.trust(&mut self.gate.lock(), now);
            self.directory.ledger.confirm_time();
        }
    }

    fn trust(&self, gate: &mut Gate, now: Timestamp) {
        if gate
            .trusted_at
            .is_none_or(|at| seconds(at).abs_diff(seconds(now)) >= Seconds::HOUR.get())
        {
            gate.trusted_at = Some(now);
            // If this is lost, a member confirms the time again after the next restart.
            let _ = guards::trust_clock(self.directory.dir(), now);
        }
        if gate.is_trusted.replace(true) != Some(true) {
            self.directory.ledger.confirm_time();
            self.directory.local().clear(Fault::ClockSkew);
        }
    }

    /// Returns whether the host's clock is trusted: it is at most a day past the last entry or the last trusted time,
    /// or it is not guarded. Reports or clears the fault accordingly.
    fn trusts_clock(&self, view: &LedgerView) -> bool {
        let (mut gate, now) = (self.gate.lock(), self.directory.now());
        let Some(last) = gate
            .trusted_at
            .map(|at| at.max(view.state.now))
            .filter(|_| self.directory.options.given_time.is_none())
        else {
            return true;
        };

        let is_recent = |at: Timestamp| now <= at.saturating_add(Seconds::DAY);
        if is_recent(last) && gate.is_trusted == Some(true) {
            self.trust(&mut gate, now);
            return true;
        }

        // The operator, or a server beside this command, confirms through the file. It comes before a recent entry,
        // because confirming may have recorded a stop, which must not turn a lone host's guard on.
        let stored = TrustedClock::load(self.directory.dir(), &view.state)
            .filter(|stored| is_recent(stored.at));
        if stored.is_some_and(|stored| stored.is_lone) {
            gate.trusted_at = None;
            self.directory.ledger.confirm_time();
            self.directory.local().clear(Fault::ClockSkew);
            return true;
        }
        if stored.is_some() || is_recent(last) {
            gate.trusted_at = stored.map(|stored| stored.at).or(gate.trusted_at);
            self.trust(&mut gate, now);
            return true;
        }

        if gate.is_trusted.replace(false) != Some(false) && self.directory.server.get().is_some() {
            drop(gate);
            let refusal = self.declined(Reason::Clock, &view.state);
            let detail = format!(
                "{refusal}; if the clock is right, run `althing host confirm-time` on the host"
            );
            self.directory
                .local()
                .report(Fault::ClockSkew, &view.tree_head(), &detail);
        }
        false
    }
}

/// Returns whether a deadline has passed that is not recorded.
pub(in crate::node) fn is_overdue(state: &State, now: Timestamp) -> bool {
    althing::rules::due(state, now).is_some()
}
