//! Submits signed statements. Depending on the node's role, they are recorded here, forwarded to the host or ordered by
//! the cluster. Stops are also passed on to the peers.

use std::time::Duration;

use crate::error::CopyError;
use crate::node::NodeError;
use crate::node::SubmitResult;
use crate::node::host_writer::gate::is_overdue;
use crate::node::sender::Sender;
use crate::node::timeouts::BRIEF;
use crate::protocol::codes;
use crate::protocol::facts::Facts;
use crate::protocol::role::{Admission, Reason};
use crate::protocol::situation::Situation;
use crate::protocol::start::Phase;
use crate::protocol::statements::{date_after_future_entry, is_anchor, is_last_rotation};
use crate::store::installation::guards::{self, TrustedClock};
use crate::store::place;
use crate::store::queue;
use crate::store::statements::{SentStatement, sent};
use crate::threads;
use crate::transport::connection::HostError;
use althing::authorization::Fault;
use althing::authorization::Role;
use althing::internal::ledger::time_after;
use althing::{Command, Entry, LedgerError, Refusal, Timestamp};

/// How long a write waits for a starting host: its grace period, and some more.
const STARTING: Duration = Duration::from_secs(4);

impl Sender {
    pub(in crate::node) fn submit(&self, commands: &[Command]) -> Result<Vec<Entry>, NodeError> {
        let outcomes = self.submit_each(commands)?.into_iter();
        Ok(outcomes.collect::<Result<Vec<_>, _>>()?.concat())
    }

    pub(in crate::node) fn submit_each(
        &self,
        commands: &[Command],
    ) -> Result<Vec<Result<Vec<Entry>, NodeError>>, NodeError> {
        self.directory.check_given_time()?;
        if let [command] = commands
            && let Some(view) = self.directory.ledger.last_view()
            && is_last_rotation(
                command,
                Facts::new(&view.state, self.directory.ledger.now()),
            )
        {
            return Ok(vec![Ok(Vec::new())]);
        }
        self.await_date(commands);
        self.guard(commands)?;

        // If the statements can't be recorded here at once, the stops among them count as pending stops meanwhile.
        let mut admission = self.writer.admission(commands)?;
        let is_refused = matches!(admission, Admission::Refuse(reason) if !reason.is_temporary());
        // A database can hold up a write for a minute, during which checks are still answered.
        let may_wait = admission != Admission::Record || self.directory.is_cache;
        // A replica also sends what it has pooled before, so that a repeat delivers it.
        let has_pooled = may_wait
            && !is_refused
            && (self.directory.pool(commands, &[]) || admission == Admission::Forward);
        let pending = if has_pooled {
            self.submitted_stops(commands)
        } else {
            Vec::new()
        };

        let mut deliver = || {
            admission = self.await_start(admission, commands)?;
            match admission {
                Admission::Record if self.directory.is_cache => self.record_in_database(commands),
                Admission::Record => self.writer.record(commands),
                Admission::Forward => self.forward(commands),
                Admission::Order => self.directory.order(commands),
                Admission::Keep => self.writer.keep(commands),
                Admission::Refuse(reason) => Err(self.refuse(commands, reason)?),
            }
        };
        let mut outcomes = if pending.is_empty() {
            deliver()
        } else {
            let executor = self.directory.settings.executor;
            executor.join(deliver, || self.send_stops(&pending))
        };

        if admission == Admission::Record {
            let is_news = match &outcomes {
                // A slow clock here holds a pending proposal back. The ballots on it still have to count.
                Ok(each) if each.iter().any(lacks_proposal) => self.directory.pool(commands, &[]),
                // The host's server may be down, and then no replica would fetch the stop that this command has
                // recorded.
                Ok(_) => {
                    self.directory.situation().writes_directly()
                        && !self.peers.is_alone()
                        && self.stop_progress_of(commands).is_some()
                }
                // A host that can't write can still stop things.
                Err(_) => self.directory.pool(commands, &[]),
            };
            if is_news {
                self.send_stops(&self.submitted_stops(commands));
            }
            if let Ok(each) = &mut outcomes {
                self.report_pooled_as_kept(commands, each);
            }
        }

        self.directory.refresh_stops();
        self.directory.pin_if_new();
        outcomes
    }

    /// A ballot that is stored with its pending stop counts already, although the ledger lacks the proposal.
    fn report_pooled_as_kept(&self, commands: &[Command], outcomes: &mut [SubmitResult]) {
        for (command, outcome) in commands.iter().zip(outcomes) {
            if lacks_proposal(outcome)
                && let Ok(view) = self.directory.latest_view()
                && queue::load(self.directory.dir())
                    .recordable_stops(Facts::new(&view.state, self.directory.ledger.now()))
                    .contains(command)
            {
                let reason = Reason::Guarded {
                    code: Refusal::UnknownProposal.code(),
                    hint: "the ballot counts already, and enters the ledger with its proposal",
                };
                *outcome = Err(reason
                    .because("its proposal can't enter the ledger yet")
                    .kept());
            }
        }
    }

    pub(in crate::node) fn check_writable(&self) -> Result<(), NodeError> {
        self.directory.check_given_time()?;
        let admission = self.writer.admission(&[])?;
        let view = self.directory.ledger.view()?;
        match admission {
            Admission::Refuse(reason) => Err(self.writer.declined(reason, &view.state)),
            // A host with replicas has its clock confirmed by them.
            Admission::Record
                if self.directory.options.given_time.is_none()
                    && TrustedClock::load(self.directory.dir(), &view.state)
                        .is_none_or(|clock| !clock.counts(self.directory.now())) =>
            {
                let now = self.directory.now();
                let expected = self.directory.ledger.trusts_clock().then_some(now);
                time_after(view.state.now, now, expected)
                    .map(drop)
                    .map_err(|error| LedgerError::from(error).into())
            }
            _ => Ok(()),
        }
    }

    pub(in crate::node) fn record_deadlines(&self) -> Result<(), NodeError> {
        self.directory.check_given_time()?;
        match self.writer.admission(&[])? {
            Admission::Record => {
                let state = &self.directory.ledger.view()?.state;
                if is_overdue(state, self.directory.ledger.now())
                    && self.writer.phase(state) != Phase::Running
                {
                    return Err(self.writer.declined(Reason::Starting, state));
                }
                self.writer.record_overdue()?;
                let at = self
                    .directory
                    .ledger
                    .now()
                    .max(self.directory.ledger.view()?.state.now);
                self.writer.write_deadlines(Some(at))
            }
            Admission::Refuse(reason) => Err(self
                .writer
                .declined(reason, &self.directory.ledger.view()?.state)),
            // The host or the cluster does that by itself.
            Admission::Forward | Admission::Order | Admission::Keep => Ok(()),
        }
    }

    pub(in crate::node) fn confirm_time(&self) -> Result<(), NodeError> {
        let (view, at) = (self.directory.ledger.view()?, self.directory.ledger.now());
        if self.directory.situation() == Situation::ClusterNode {
            return Err(self.writer.declined(Reason::ClusterNode, &view.state));
        }
        if !self.directory.is_host() {
            return Err(self.writer.declined(Reason::Copy, &view.state));
        }

        TrustedClock {
            at,
            by_operator: true,
            is_lone: !guards::has_replicas(self.directory.dir())
                && TrustedClock::load(self.directory.dir(), &view.state)
                    .is_none_or(|clock| clock.is_lone),
        }
        .store(self.directory.dir())?;
        self.directory.ledger.confirm_time();

        let admission = self.writer.admission(&[])?;
        if admission == Admission::Keep {
            self.writer.record_overdue()?;
            self.writer.write_deadlines(Some(at.max(view.state.now)))?;
            self.writer
                .record_kept(&mut self.directory.replica(), true)?;
        } else if admission == Admission::Record {
            let facts = Facts::new(&view.state, at);
            let mut stops = queue::load(self.directory.dir()).recordable_stops(facts);
            stops.retain(|command| command.dated() <= Some(facts.latest_stop_date()));
            if !stops.is_empty() {
                // A stop that the rules refuse stays pending, and the status says so.
                self.submit_each(&stops)?;
            }
        }
        Ok(())
    }

    /// Applies the guards before anything is stored or sent. The host applies them again when it writes.
    fn guard(&self, commands: &[Command]) -> Result<(), NodeError> {
        let Ok(view) = self.directory.latest_view() else {
            return Ok(());
        };
        let queue = queue::load(self.directory.dir());
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        for command in commands {
            if let Some(objection) = queue.objection(command, facts) {
                return Err(objection.into());
            }
            self.check_signed_admission(&view.state, command)?;
        }
        Ok(())
    }

    /// Gives a host that has just started a moment to become ready, and returns what happens to `commands` then.
    fn await_start(&self, first: Admission, commands: &[Command]) -> Result<Admission, NodeError> {
        let must_wait = |admission| match admission {
            // After its first seconds, a server refuses only anchors. That can last a day, and holding each request
            // would make the server look unreachable.
            Admission::Refuse(Reason::Starting)
                if self.directory.server.get().is_some() && commands.iter().any(is_anchor) =>
            {
                let view = self.directory.ledger.last_view();
                view.is_some_and(|view| self.writer.phase(&view.state) == Phase::Grace)
            }
            Admission::Refuse(Reason::Starting) => true,
            Admission::Keep => self.directory.server.get().is_some(),
            _ => false,
        };
        if !must_wait(first) {
            return Ok(first);
        }

        let mut last = first;
        let limit = self.directory.options.write_timeout.min(STARTING);
        let ready = threads::retry(limit, Duration::from_millis(100), || {
            match self.writer.admission(commands) {
                Ok(admission) if must_wait(admission) => {
                    last = admission;
                    None
                }
                outcome => Some(outcome),
            }
        });
        ready.unwrap_or(Ok(last))
    }

    /// The error for a write that this host refuses. If the reason is temporary and the statements are all pending
    /// stops, they are kept instead, because they count without the host.
    fn refuse(&self, commands: &[Command], reason: Reason) -> Result<NodeError, NodeError> {
        let refusal = self
            .writer
            .declined(reason, &self.directory.latest_view()?.state);
        if !reason.is_temporary() {
            return Ok(refusal);
        }
        self.keep_stops(commands, refusal)
    }

    /// Records `commands`. Other machines may hear of a stop only through the database, so one that the database does
    /// not take is kept until it does.
    fn record_in_database(&self, commands: &[Command]) -> Result<Vec<SubmitResult>, NodeError> {
        self.writer.record(commands).or_else(|failure| {
            if self.directory.pool(commands, &[]) {
                self.send_stops(&self.submitted_stops(commands));
            }
            Err(self.keep_stops(commands, failure)?)
        })
    }

    /// Keeps `commands` for later delivery if they are all pending stops. Returns the error to report for `failure`.
    fn keep_stops(&self, commands: &[Command], failure: NodeError) -> Result<NodeError, NodeError> {
        if !self.are_pending(commands)? {
            return Ok(failure);
        }
        self.add_to_outbox(commands)?;
        Ok(failure.kept())
    }

    /// Returns whether `commands` are all among the pending stops that the ledger would take.
    fn are_pending(&self, commands: &[Command]) -> Result<bool, NodeError> {
        let view = self.directory.latest_view()?;
        let facts = Facts::new(&view.state, self.directory.now());
        let pending = queue::load(self.directory.dir()).recordable_stops(facts);
        Ok(!commands.is_empty() && commands.iter().all(|command| pending.contains(command)))
    }

    pub(super) fn add_to_outbox(&self, commands: &[Command]) -> Result<(), NodeError> {
        let term = self.directory.latest_view()?.state.term;
        queue::change(self.directory.dir(), |queue| {
            queue.accept(commands, term, self.directory.now())
        })?;
        Ok(())
    }

    /// Returns whether this process gives a stop to every server before it asks the host to record it.
    pub(in crate::node) fn sends_stops_first(&self) -> bool {
        self.directory.server.get().is_none()
            && !self.directory.is_cache
            && self.forwarding_url().is_some()
    }

    /// Adds a stop's statements to the pending stops, so that they count here and can be [sent](Self::send_stops). Returns false if they
    /// have to be [submitted](Self::submit) instead.
    pub(in crate::node) fn pool_for_sending(
        &self,
        commands: &[Command],
    ) -> Result<bool, NodeError> {
        if !self.sends_stops_first() || self.writer.admission(commands)? != Admission::Forward {
            return Ok(false);
        }
        self.directory.check_given_time()?;
        self.guard(commands)?;
        self.directory.pool(commands, &[]);
        self.are_pending(commands)
    }

    /// Clocks are never quite the same, so a statement from the near future waits for its date.
    fn await_date(&self, commands: &[Command]) {
        if let Some(view) = self.directory.ledger.last_view()
            && date_after_future_entry(
                commands,
                Facts::new(&view.state, self.directory.ledger.now()),
            )
            .is_some()
        {
            return;
        }

        let dated = commands
            .iter()
            .filter_map(Command::dated)
            .max()
            .map_or(0, Timestamp::as_micros);
        let ahead =
            Duration::from_micros(dated.saturating_sub(self.directory.ledger.now().as_micros()));
        if !ahead.is_zero()
            && ahead <= self.directory.options.write_timeout
            && self.directory.options.given_time.is_none()
            && self.directory.is_host()
        {
            threads::sleep(ahead);
        }
    }

    fn forward(&self, commands: &[Command]) -> Result<Vec<SubmitResult>, NodeError> {
        let is_in_flight = |sent: &SentStatement| commands.contains(&sent.command);
        if self.outgoing.is_locked() && sent(self.directory.dir())?.iter().any(is_in_flight) {
            // Waiting for the lock would deadlock two servers that follow each other.
            return Err(CopyError::kept(HostError::Unreachable {
                url: "the host".to_owned(),
                problem: "the statement is already being forwarded; if no server is hosting, run `althing host stand`".to_owned(),
                cause: None,
            })
            .into());
        }

        let is_down = self.directory.local().has(Fault::Unreachable);
        let outcomes = self.directory.with(&mut self.outgoing.lock(), |replica| {
            let host = match (
                place::followed_host(self.directory.dir())?,
                &replica.copy.view,
            ) {
                (Some(url), _) if is_down => self.directory.settings.within(BRIEF).connect(&url)?,
                // A copy sends to the host without following it.
                (None, Some(view)) => self
                    .directory
                    .settings
                    .connect(view.state.host.url.as_ref().map_or("", |url| url.as_str()))?,
                _ => replica.followed()?.1,
            };

            if commands == [Command::RecordState] {
                host.record_state()?;
                return replica
                    .copy
                    .refresh(host.as_ref(), self.directory.now())
                    .map(|_| vec![Ok(Vec::new())]);
            }

            let mut submit = || {
                replica
                    .copy
                    .submit_each(host.as_ref(), commands, self.directory.now())
            };
            // A member who watches a stop can end the wait.
            let submitted = match self.directory.watcher().and_then(|_| self.forwarding_url()) {
                Some(url) => self.cut_off_when(&url, &host, || false, submit),
                None => submit(),
            };
            Ok(submitted.inspect_err(|_| replica.disconnect())?.1)
        })?;
        Ok(outcomes.into_iter().map(|outcome| Ok(outcome?)).collect())
    }

    pub(in crate::node) fn doubts_clock(&self) -> bool {
        if self.directory.role() != Role::Host {
            return false;
        }
        let has_jumped = self
            .directory
            .ledger
            .trouble()
            .is_some_and(|it| it.code == codes::CLOCK_JUMPED);
        let writable = self.check_writable();
        has_jumped || writable.is_err_and(|error| error.code() == Reason::Clock.code())
    }

    /// Tries to record the deadlines that have passed. Returns `None` if there are none, or this is not the host.
    pub(in crate::node) fn record_deadlines_for_subscriber(&self) -> Option<()> {
        let view = self.directory.ledger.view().ok()?;
        if !is_overdue(&view.state, self.directory.ledger.now())
            || self.directory.role() != Role::Host
        {
            return None;
        }
        // No user has asked for this write, so the clock is checked first. Errors are ignored, because a subscriber
        // that can't write must keep reading what other processes record.
        let _ = self.check_writable().and_then(|()| self.record_deadlines());
        Some(())
    }
}

fn lacks_proposal(outcome: &SubmitResult) -> bool {
    matches!(outcome, Err(NodeError::Ledger(error)) if matches!(**error, LedgerError::Refused(Refusal::UnknownProposal)))
}
