//! Submits signed statements. Depending on the node's role, they are recorded here, forwarded to the host or ordered by
//! the cluster. Stops are also passed on to the peers.

use std::time::Duration;

use super::gate::is_overdue;
use super::{Node, NodeError};
use crate::error::CopyError;
use crate::protocol::facts::Facts;
use crate::protocol::role::{Admission, Reason};
use crate::protocol::situation::Situation;
use crate::protocol::start::Phase;
use crate::protocol::statements::{
    date_after_future_entry, is_anchor, is_last_rotation, may_be_stop,
};
use crate::store::installation::guards::{self, TrustedClock};
use crate::store::place;
use crate::store::queue;
use crate::store::statements::{SentStatement, sent};
use crate::threads;
use crate::transport::connection::HostError;
use althing::authorization::Fault;
use althing::internal::ledger::time_after;
use althing::{Command, Digest, Entry, LedgerError, Refusal, Timestamp};

/// The timeout for a host that is probably down, so that nobody waits for it in an emergency.
pub(super) const BRIEF: Duration = Duration::from_millis(1_800);

/// How long a write waits for a starting host: its grace period, and some more.
const STARTING: Duration = Duration::from_secs(4);

/// The entries that followed from one statement, or why there are none.
pub(super) type SubmitResult = Result<Vec<Entry>, NodeError>;

impl Node {
    /// Submits signed statements in order, and returns the entries that they produced. The host records them in one
    /// write, and a replica stores them all before it sends the first. Freezes and revocations also go to the peers,
    /// and deny as soon as they have enough approvals. While no server has taken one, this waits up to ten seconds.
    ///
    /// # Errors
    /// The first refusal by the rules or by the guards. The guards refuse statements that would not do what their
    /// voters intend, such as removing the only member with a server. If the host can't record the statements now, the
    /// error [`is_kept`](NodeError::is_kept).
    pub fn submit(&self, commands: &[Command]) -> Result<Vec<Entry>, NodeError> {
        let outcomes = self.submit_each(commands)?.into_iter();
        Ok(outcomes.collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// As [`submit`](Self::submit), with the entries or the refusal of each statement.
    ///
    /// # Errors
    /// If none of them can be recorded now.
    pub fn submit_each(
        &self,
        commands: &[Command],
    ) -> Result<Vec<Result<Vec<Entry>, NodeError>>, NodeError> {
        self.check_given_time()?;
        if let [command] = commands
            && let Some(view) = self.ledger.last_view()
            && is_last_rotation(command, Facts::new(&view.state, self.ledger.now()))
        {
            return Ok(vec![Ok(Vec::new())]);
        }
        self.await_date(commands);
        self.guard(commands)?;

        // If the statements can't be recorded here at once, the stops among them count as pending stops meanwhile.
        let mut admission = self.admission(commands)?;
        let is_refused = matches!(admission, Admission::Refuse(reason) if !reason.is_temporary());
        // A database can hold up a write for a minute, during which checks are still answered.
        let may_wait = admission != Admission::Record || self.is_cache;
        // A replica also sends what it has pooled before, so that a repeat delivers it.
        let has_pooled = may_wait
            && !is_refused
            && (self.pool(commands, &[]) || admission == Admission::Forward);
        let pending = if has_pooled {
            self.submitted_stops(commands)
        } else {
            Vec::new()
        };

        let mut deliver = || {
            admission = self.await_start(admission, commands)?;
            match admission {
                Admission::Record if self.is_cache => self.record_in_database(commands),
                Admission::Record => self.record(commands),
                Admission::Forward => self.forward(commands),
                Admission::Order => self.order(commands),
                Admission::Keep => self.keep(commands),
                Admission::Refuse(reason) => Err(self.refuse(commands, reason)?),
            }
        };
        let mut outcomes = if pending.is_empty() {
            deliver()
        } else {
            let executor = self.settings.executor;
            executor.join(deliver, || self.send_stops(&pending))
        };

        if admission == Admission::Record {
            let is_news = match &outcomes {
                // A slow clock here holds a pending proposal back. The ballots on it still have to count.
                Ok(each) if each.iter().any(lacks_proposal) => self.pool(commands, &[]),
                // The host's server may be down, and then no replica would fetch the stop that this command has
                // recorded.
                Ok(_) => {
                    self.situation().writes_directly()
                        && !self.is_alone()
                        && self.stop_progress_of(commands).is_some()
                }
                // A host that can't write can still stop things.
                Err(_) => self.pool(commands, &[]),
            };
            if is_news {
                self.send_stops(&self.submitted_stops(commands));
            }
            if let Ok(each) = &mut outcomes {
                self.report_pooled_as_kept(commands, each);
            }
        }

        self.refresh_stops();
        self.pin_if_new();
        outcomes
    }

    /// A ballot that is stored with its pending stop counts already, although the ledger lacks the proposal.
    fn report_pooled_as_kept(&self, commands: &[Command], outcomes: &mut [SubmitResult]) {
        for (command, outcome) in commands.iter().zip(outcomes) {
            if lacks_proposal(outcome)
                && let Ok(view) = self.latest_view()
                && queue::load(self.dir())
                    .recordable_stops(Facts::new(&view.state, self.ledger.now()))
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

    /// Checks that a statement would be accepted here, so that a member does not sign in vain.
    ///
    /// # Errors
    /// The reason for which [`submit`](Self::submit) would refuse any statement.
    pub fn check_writable(&self) -> Result<(), NodeError> {
        self.check_given_time()?;
        let admission = self.admission(&[])?;
        let view = self.ledger.view()?;
        match admission {
            Admission::Refuse(reason) => Err(self.declined(reason, &view.state)),
            // A host with replicas has its clock confirmed by them.
            Admission::Record
                if self.options.given_time.is_none()
                    && TrustedClock::load(self.dir(), &view.state)
                        .is_none_or(|clock| !clock.counts(self.now())) =>
            {
                let now = self.now();
                let expected = self.ledger.trusts_clock().then_some(now);
                time_after(view.state.now, now, expected)
                    .map(drop)
                    .map_err(|error| LedgerError::from(error).into())
            }
            _ => Ok(()),
        }
    }

    /// On the host, closes the votes whose deadline has passed. In any other role it does nothing.
    ///
    /// # Errors
    /// If the host may not write, or still has to wait for the ballots that replicas kept.
    pub fn record_deadlines(&self) -> Result<(), NodeError> {
        self.check_given_time()?;
        match self.admission(&[])? {
            Admission::Record => {
                let state = &self.ledger.view()?.state;
                if is_overdue(state, self.ledger.now()) && self.phase(state) != Phase::Running {
                    return Err(self.declined(Reason::Starting, state));
                }
                self.record_overdue()?;
                let at = self.ledger.now().max(self.ledger.view()?.state.now);
                self.write_deadlines(Some(at))
            }
            Admission::Refuse(reason) => Err(self.declined(reason, &self.ledger.view()?.state)),
            // The host or the cluster does that by itself.
            Admission::Forward | Admission::Order | Admission::Keep => Ok(()),
        }
    }

    /// Confirms, for the operator, that the host's clock is right and that it need not wait for any replica, as
    /// `althing host confirm-time` does. It then records the stops that have waited for that.
    ///
    /// # Errors
    /// If this is not the host, or its directory can't be written.
    pub fn confirm_time(&self) -> Result<(), NodeError> {
        let (view, at) = (self.ledger.view()?, self.ledger.now());
        if self.situation() == Situation::ClusterNode {
            return Err(self.declined(Reason::ClusterNode, &view.state));
        }
        if !self.is_host() {
            return Err(self.declined(Reason::Copy, &view.state));
        }

        TrustedClock {
            at,
            by_operator: true,
            is_lone: !guards::has_replicas(self.dir())
                && TrustedClock::load(self.dir(), &view.state).is_none_or(|clock| clock.is_lone),
        }
        .store(self.dir())?;
        self.ledger.confirm_time();

        let admission = self.admission(&[])?;
        if admission == Admission::Keep {
            self.record_overdue()?;
            self.write_deadlines(Some(at.max(view.state.now)))?;
            self.record_kept(&mut self.replica(), true)?;
        } else if admission == Admission::Record {
            let facts = Facts::new(&view.state, at);
            let mut stops = queue::load(self.dir()).recordable_stops(facts);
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
        let Ok(view) = self.latest_view() else {
            return Ok(());
        };
        let queue = queue::load(self.dir());
        let facts = Facts::new(&view.state, self.ledger.now());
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
                if self.server.is_some() && commands.iter().any(is_anchor) =>
            {
                let view = self.ledger.last_view();
                view.is_some_and(|view| self.phase(&view.state) == Phase::Grace)
            }
            Admission::Refuse(Reason::Starting) => true,
            Admission::Keep => self.server.is_some(),
            _ => false,
        };
        if !must_wait(first) {
            return Ok(first);
        }

        let mut last = first;
        let limit = self.options.write_timeout.min(STARTING);
        let ready = threads::retry(limit, Duration::from_millis(100), || {
            match self.admission(commands) {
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
        let refusal = self.declined(reason, &self.latest_view()?.state);
        if !reason.is_temporary() {
            return Ok(refusal);
        }
        self.keep_stops(commands, refusal)
    }

    /// Records `commands`. Other machines may hear of a stop only through the database, so one that the database does
    /// not take is kept until it does.
    fn record_in_database(&self, commands: &[Command]) -> Result<Vec<SubmitResult>, NodeError> {
        self.record(commands).or_else(|failure| {
            if self.pool(commands, &[]) {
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
        let view = self.latest_view()?;
        let facts = Facts::new(&view.state, self.now());
        let pending = queue::load(self.dir()).recordable_stops(facts);
        Ok(!commands.is_empty() && commands.iter().all(|command| pending.contains(command)))
    }

    pub(super) fn add_to_outbox(&self, commands: &[Command]) -> Result<(), NodeError> {
        let term = self.latest_view()?.state.term;
        queue::change(self.dir(), |queue| queue.accept(commands, term, self.now()))?;
        Ok(())
    }

    /// Returns whether this process gives a stop to every server before it asks the host to record it.
    pub(super) fn sends_stops_first(&self) -> bool {
        self.server.is_none() && !self.is_cache && self.forwarding_url().is_some()
    }

    /// Adds a stop's statements to the pending stops, so that they count here and can be [sent](Self::send_stops). Returns false if they
    /// have to be [submitted](Self::submit) instead.
    pub(super) fn pool_for_sending(&self, commands: &[Command]) -> Result<bool, NodeError> {
        if !self.sends_stops_first() || self.admission(commands)? != Admission::Forward {
            return Ok(false);
        }
        self.check_given_time()?;
        self.guard(commands)?;
        self.pool(commands, &[]);
        self.are_pending(commands)
    }

    /// Clocks are never quite the same, so a statement from the near future waits for its date.
    fn await_date(&self, commands: &[Command]) {
        if let Some(view) = self.ledger.last_view()
            && date_after_future_entry(commands, Facts::new(&view.state, self.ledger.now()))
                .is_some()
        {
            return;
        }

        let dated = commands
            .iter()
            .filter_map(Command::dated)
            .max()
            .map_or(0, Timestamp::as_micros);
        let ahead = Duration::from_micros(dated.saturating_sub(self.ledger.now().as_micros()));
        if !ahead.is_zero()
            && ahead <= self.options.write_timeout
            && self.options.given_time.is_none()
            && self.is_host()
        {
            threads::sleep(ahead);
        }
    }

    fn forward(&self, commands: &[Command]) -> Result<Vec<SubmitResult>, NodeError> {
        let is_in_flight = |sent: &SentStatement| commands.contains(&sent.command);
        if self.sender.is_locked() && sent(self.dir())?.iter().any(is_in_flight) {
            // Waiting for the lock would deadlock two servers that follow each other.
            return Err(CopyError::kept(HostError::Unreachable {
                url: "the host".to_owned(),
                problem: "the statement is already being forwarded; if no server is hosting, run `althing host stand`".to_owned(),
                cause: None,
            })
            .into());
        }

        let is_down = self.local().has(Fault::Unreachable);
        let outcomes = self.with(&mut self.sender.lock(), |replica| {
            let host = match (place::followed_host(self.dir())?, &replica.copy.view) {
                (Some(url), _) if is_down => self.settings.within(BRIEF).connect(&url)?,
                // A copy sends to the host without following it.
                (None, Some(view)) => self
                    .settings
                    .connect(view.state.host.url.as_ref().map_or("", |url| url.as_str()))?,
                _ => replica.followed()?.1,
            };

            if commands == [Command::RecordState] {
                host.record_state()?;
                return replica
                    .copy
                    .refresh(host.as_ref(), self.now())
                    .map(|_| vec![Ok(Vec::new())]);
            }

            let mut submit = || {
                replica
                    .copy
                    .submit_each(host.as_ref(), commands, self.now())
            };
            // A member who watches a stop can end the wait.
            let submitted = match self.watcher().and_then(|_| self.forwarding_url()) {
                Some(url) => self.cut_off_when(&url, &host, || false, submit),
                None => submit(),
            };
            Ok(submitted.inspect_err(|_| replica.disconnect())?.1)
        })?;
        Ok(outcomes.into_iter().map(|outcome| Ok(outcome?)).collect())
    }

    /// Adds the stops and ballots among `commands` to the pending stops, where they count at once. `complete` names
    /// those for which the sender has a verdict. Returns whether any was new.
    pub(super) fn pool(&self, commands: &[Command], complete: &[Digest]) -> bool {
        let Ok(view) = self.latest_view() else {
            return false;
        };
        if !commands.iter().any(|it| may_be_stop(it, &view.state)) {
            return false;
        }

        let facts = Facts::new(&view.state, self.ledger.now());
        queue::change_stops(self.dir(), facts, |queue| {
            queue.receive(commands, complete, facts)
        })
    }
}

fn lacks_proposal(outcome: &SubmitResult) -> bool {
    matches!(outcome, Err(NodeError::Ledger(error)) if matches!(**error, LedgerError::Refused(Refusal::UnknownProposal)))
}
