//! The only path by which the host writes to its ledger. However a statement arrived, the queue applies the guards to
//! it and decides what has to be recorded first.

use std::slice;
use std::sync::atomic::Ordering::SeqCst;

use crate::error::CopyError;
use crate::local_error::LocalError;
use crate::node::NodeError;
use crate::node::SubmitResult;
use crate::node::directory::Directory;
use crate::node::host_writer::HostWriter;
use crate::node::host_writer::gate::is_overdue;
use crate::protocol::facts::Facts;
use crate::protocol::queue::Queue;
use crate::protocol::role::{Admission, Reason};
use crate::protocol::start::Phase;
use crate::protocol::statements::{
    StatementProspect, date_after_future_entry, is_anchor, is_recorded, is_timely_ballot,
    proposal_of, prospect,
};
use crate::replica::Replica;
use crate::store::installation::guards;
use crate::store::place;
use crate::store::queue;
use althing::internal::stalls::Receiving;
use althing::ledger::ClockError;
use althing::rules::evidence::{ContradictingBallots, Evidence};
use althing::{Command, LedgerError, Refusal, Seconds, State, Timestamp};

/// The maximum number of pieces of evidence that are kept against a member who has used up the day's statements.
const MAX_EVIDENCE: usize = 10;

impl HostWriter {
    /// Records the deadlines that have passed and then the commands that the guards let through, in one write. With
    /// `at`, the entries get that date. A refused command gets an error among the outcomes; any other failure fails the
    /// whole call.
    pub(super) fn write(
        &self,
        commands: &[Command],
        queue: &Queue,
        at: Option<Timestamp>,
    ) -> Result<Vec<SubmitResult>, NodeError> {
        let _receiving = Receiving::begin();
        let view = self.directory.ledger.view()?;
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        let objections: Vec<_> = commands
            .iter()
            .map(|it| queue.objection(it, facts))
            .collect();

        let accepted = commands.iter().zip(&objections);
        let accepted = accepted.filter(|(_, objection)| objection.is_none());
        let accepted: Vec<_> = accepted.map(|(command, _)| command.clone()).collect();
        let mut results = match accepted.is_empty() && !commands.is_empty() {
            true => Vec::new().into_iter(),
            false => self.directory.ledger.submit_all(accepted, at)?.into_iter(),
        };
        self.directory.pin_if_new();

        let mut outcomes = Vec::new();
        for objection in objections {
            if let Some(objection) = objection {
                outcomes.push(Err(objection.into()));
                continue;
            }
            match results.next().ok_or(LedgerError::Abandoned)? {
                Err(error) if !matches!(*error, LedgerError::Refused(_)) => {
                    return Err(error.into());
                }
                result => outcomes.push(result.map_err(NodeError::from)),
            }
        }

        // A program that writes to a database answers only while it can read it, as a server does. Commands and wrappers
        // write only in passing, and have their own rules for an outage.
        if self.directory.breaker().is_none() {
            self.directory.ledger.require_database(true)?;
        }
        Ok(outcomes)
    }

    /// Records the deadlines up to `at`; without it, only checks that the ledger can be written.
    pub(in crate::node) fn write_deadlines(&self, at: Option<Timestamp>) -> Result<(), NodeError> {
        self.write(&[], &Queue::default(), at).map(drop)
    }

    /// Records `commands` after everything in the queue that has to precede them.
    pub(in crate::node) fn record(
        &self,
        commands: &[Command],
    ) -> Result<Vec<SubmitResult>, NodeError> {
        self.record_overdue()?;
        let view = self.directory.ledger.view()?;
        let queue = queue::load(self.directory.dir());
        let before = queue.prerequisites(
            commands,
            Facts::new(&view.state, self.directory.ledger.now()),
        );
        let at = self.given_date(before.iter().chain(commands), &view.state);
        if !before.is_empty() {
            // Their signers' own installations report what the rules refuse.
            self.write_after_head(&before, &queue, at)?;
        }

        let outcomes = self.write_after_head(commands, &queue, at)?;
        if !before.is_empty() {
            let now = self.directory.ledger.now();
            // This only tidies the queue; a failure shows in the next status.
            let _ = self
                .directory
                .with(&mut self.directory.replica(), |replica| {
                    replica.copy.reconcile(now, now)
                });
        }

        let outcomes = commands.iter().zip(outcomes);
        let outcomes = outcomes
            .map(|(command, outcome)| outcome.map_err(|it| self.keep_evidence(command, it)));
        Ok(outcomes.collect())
    }

    /// As [`write`](Self::write), but without a `given` date, a stop is recorded even after an entry from a fast clock.
    fn write_after_head(
        &self,
        commands: &[Command],
        queue: &Queue,
        given: Option<Timestamp>,
    ) -> Result<Vec<SubmitResult>, NodeError> {
        if given.is_some() {
            return self.write(commands, queue, given);
        }
        loop {
            let view = self.directory.ledger.view()?;
            let at = date_after_future_entry(
                commands,
                Facts::new(&view.state, self.directory.ledger.now()),
            );
            let written = self.write(commands, queue, at);

            // Another writer may have appended a later entry since the date was chosen.
            let is_too_early = match &written {
                Ok(outcomes) => outcomes
                    .iter()
                    .any(|it| it.as_ref().is_err_and(is_before_head)),
                Err(error) => is_before_head(error),
            };
            if !is_too_early || self.directory.ledger.view()?.head == view.head {
                return written;
            }
        }
    }

    /// The date of the entries, if the caller has given the time.
    fn given_date<'a>(
        &self,
        commands: impl Iterator<Item = &'a Command>,
        state: &State,
    ) -> Option<Timestamp> {
        let given = self.directory.options.given_time?;
        // With a given time, a member's second ballot is dated a microsecond after its first, so the entries may have
        // to be slightly later too. A given time well before the head is left for the rules to refuse.
        let earliest = commands
            .filter_map(Command::dated)
            .fold(state.now, Timestamp::max);
        if earliest < given.saturating_add(Seconds::MINUTE) {
            return Some(earliest.max(given));
        }
        Some(given)
    }

    /// Queues evidence that was refused only because of the accused member's daily limit (CON-16), so that it is
    /// recorded the next day. Returns the error to report in place of `refusal`.
    fn keep_evidence(&self, command: &Command, refusal: NodeError) -> NodeError {
        let is_over_budget = matches!(&refusal, NodeError::Ledger(error)
            if matches!(**error, LedgerError::Refused(Refusal::BudgetSpent { .. })));
        let Some(view) = self.directory.ledger.last_view().filter(|_| is_over_budget) else {
            return refusal;
        };
        let Some(evidence) = evidence_in(command, &view.state) else {
            return refusal;
        };

        let accused = evidence.node();
        let accusation = [Command::Accuse(Box::new(evidence))];
        let kept = queue::change(self.directory.dir(), |queue| {
            let against = queue.waiting().filter(
                |queued| matches!(&queued.command, Command::Accuse(other) if other.node() == accused),
            );
            let has_room = against.count() < MAX_EVIDENCE;
            if has_room {
                queue.accept(&accusation, view.state.term, self.directory.ledger.now());
            }
            has_room
        });
        if !matches!(kept, Ok(true)) {
            return refusal;
        }

        let deferred = LocalError::EvidenceDeferred {
            accused: view.state.members.name_of(accused),
            code: refusal.code().to_owned(),
        };
        CopyError::kept(deferred).into()
    }

    /// Records the statements in this host's own queue. Anchors and other members' complete stops are recorded only if
    /// `is_running`, because a host that may have been restored must not write by itself.
    pub(in crate::node) fn record_kept(
        &self,
        replica: &mut Replica,
        is_running: bool,
    ) -> Result<(), NodeError> {
        self.record_overdue()?;
        let now = self.directory.ledger.now();
        let outgoing = self
            .directory
            .with(replica, |replica| replica.copy.reconcile(now, now))?;
        if outgoing.is_empty() {
            return Ok(());
        }

        let view = self.directory.ledger.view()?;
        let queue = queue::load(self.directory.dir());
        let facts = Facts::new(&view.state, now);
        let pending = queue.recordable_stops(facts);
        if is_running && !queue.prerequisites(&[], facts).is_empty() {
            // The complete stops precede any write. One write spares the peers an exchange for each head in between.
            let _ = self.record(&[]);
        }

        let view = self.directory.ledger.view()?;
        let is_closing = self
            .directory
            .server
            .get()
            .is_some_and(|it| it.is_closing.load(SeqCst));
        for command in outgoing
            .into_iter()
            .filter(|it| !is_recorded(it, &view.state))
        {
            let is_own = queue.waiting().any(|queued| queued.command == command);
            let is_due = match proposal_of(&command) {
                // The members who signed an incomplete stop send it themselves.
                Some(hash) if !is_own && pending.contains(&command) => {
                    is_running && queue.stops.complete().any(|complete| *complete == hash)
                }
                _ if is_anchor(&command) => is_running && !is_closing,
                _ => true,
            };
            if is_due && command.dated() <= Some(facts.latest_stop_date()) {
                // The next step reports what the rules refuse.
                let _ = self.record(&[command]);
            }
        }
        self.directory.refresh_stops();
        Ok(())
    }

    /// Queues statements while a starting host collects the ballots from its outage. It always returns an error, which
    /// says that the statements are kept if the rules would accept them all.
    pub(in crate::node) fn keep(
        &self,
        commands: &[Command],
    ) -> Result<Vec<SubmitResult>, NodeError> {
        let view = self.directory.ledger.view()?;
        let facts = Facts::new(&view.state, self.directory.now());
        let waiting = self.declined(Reason::Starting, &view.state);
        let mut earlier = queue::load(self.directory.dir()).recordable_stops(facts);
        for command in commands {
            let can_wait = is_timely_ballot(command, facts)
                || prospect(command, facts.now, &earlier, facts) == StatementProspect::Awaited;
            if !can_wait {
                return Err(waiting);
            }
            earlier.push(command.clone());
        }
        queue::change(self.directory.dir(), |queue| {
            queue.accept(commands, view.state.term, facts.now)
        })?;
        Err(waiting.kept())
    }

    /// Queues the ballots from a member's outbox that were signed in time, if the host can't record them now or a
    /// deadline is overdue. Otherwise the host could record the deadline before the member gets to send them, as after
    /// an unconfirmed clock.
    pub(in crate::node) fn collect(&self, ballots: &[Command]) -> Result<(), NodeError> {
        let view = self.directory.ledger.view()?;
        let facts = Facts::new(&view.state, self.directory.now());
        if ballots.is_empty() {
            return Ok(());
        }
        if !is_overdue(&view.state, facts.now) && self.admission(&[])? == Admission::Record {
            return Ok(());
        }

        queue::change(self.directory.dir(), |queue| {
            for ballot in ballots
                .iter()
                .filter(|ballot| is_timely_ballot(ballot, facts))
            {
                let since = ballot.dated().unwrap_or(facts.now);
                queue.accept(slice::from_ref(ballot), view.state.term, since);
            }
        })?;
        Ok(())
    }

    /// Fails while a starting host is still collecting ballots. Afterwards, records those for overdue votes.
    pub(super) fn collect_ballots(&self) -> Result<(), NodeError> {
        let view = self.directory.ledger.view()?;
        self.start_hosting(&view, true);
        if self.phase(&view.state) == Phase::Collecting {
            return Err(self.declined(Reason::Starting, &view.state));
        }
        self.record_overdue()
    }

    /// Returns whether a deadline has to wait for ballots that are stored here.
    pub(super) fn holds_ballots(&self, state: &State) -> bool {
        is_overdue(state, self.directory.ledger.now())
            && !overdue(&self.directory, &queue::load(self.directory.dir()), state).is_empty()
    }

    /// Records each kept ballot at its signed time, so that an outage doesn't reverse a vote.
    pub(in crate::node) fn record_overdue(&self) -> Result<(), NodeError> {
        let view = self.directory.ledger.view()?;
        if !is_overdue(&view.state, self.directory.ledger.now())
            || guards::lacks_signed_entries(self.directory.dir(), &view.state)
        {
            return Ok(());
        }

        let _collecting = self.collecting.lock();
        let view = self.directory.ledger.view()?;
        if !is_overdue(&view.state, self.directory.ledger.now()) {
            return Ok(());
        }

        let queue = queue::load(self.directory.dir());
        for (at, ballot) in overdue(&self.directory, &queue, &view.state) {
            self.stop_gathering();
            // The signer's own replica reports a ballot that the rules refuse.
            self.write(&[ballot], &queue, Some(at))?;
        }
        Ok(())
    }
}

fn is_before_head(error: &NodeError) -> bool {
    let NodeError::Ledger(error) = error else {
        return false;
    };
    matches!(
        **error,
        LedgerError::Refused(Refusal::Time { .. })
            | LedgerError::Clock(ClockError::HeadInFuture { .. })
    )
}

/// The evidence that a command is, or that a ballot makes together with the voter's recorded one.
fn evidence_in(command: &Command, state: &State) -> Option<Evidence> {
    match command {
        Command::Accuse(evidence) => Some(Evidence::clone(evidence)),
        Command::Vote(signed) => {
            let vote = state.proposals.named(&signed.content().proposal)?;
            let last = vote.electorate.get(&signed.content().voter)?.last_vote()?;
            ContradictingBallots::of(last.signed(), signed.clone()).map(Evidence::Ballots)
        }
        _ => None,
    }
}

fn overdue(directory: &Directory, queue: &Queue, state: &State) -> Vec<(Timestamp, Command)> {
    // Replicas refuse an entry that is dated before a checkpoint which lacks it.
    let signed_at = place::last_signed(directory.dir(), state);
    let floor = signed_at.map_or(state.now, |signed_at| signed_at.max(state.now));
    queue.overdue(floor, Facts::new(state, directory.ledger.now()))
}
