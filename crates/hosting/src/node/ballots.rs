//! Collecting the ballots that members kept during the host's outage, so that an outage doesn't reverse a vote.

use std::slice;

use super::gate::is_overdue;
use super::submit::Outcome;
use super::{Node, NodeError};
use crate::fate::{self, Fate};
use crate::installation::admit::{Admission, Reason};
use crate::installation::guards;
use crate::installation::start::Phase;
use crate::stops::Pool;
use crate::{lock, outbox, place};
use althing::rules::decide;
use althing::{Command, LedgerError, MlDsaVerifier, State, Timestamp};

impl Node {
    /// Stores what the rules would take, until the ballots from the outage are in.
    pub(super) fn keep(&self, commands: &[Command]) -> Result<Vec<Outcome>, NodeError> {
        let (view, now) = (self.ledger.view()?, self.now());
        let waiting = self.declined(Reason::Starting, &view.state);
        let mut queue = Pool::load(self.dir())
            .unwrap_or_default()
            .to_send(&view.state, now);
        for command in commands {
            let is_new = || {
                matches!(
                    fate::of(command, now, &queue, &view.state, now),
                    Fate::Awaited
                )
            };
            if *command == Command::RecordState
                || !(is_timely(command, &view.state, now) || is_new())
            {
                return Err(waiting);
            }
            queue.push(command.clone());
        }
        outbox::add(self.dir(), commands, view.state.term, now)?;
        Err(waiting.kept())
    }

    /// Keeps those of a member's ballots that were signed in time for a vote that has not been closed, unless the member
    /// can simply send them. A host that takes no writes yet, as with an unconfirmed clock, may reach the deadline first.
    pub(super) fn collect(&self, ballots: &[Command]) -> Result<(), NodeError> {
        let (view, now) = (self.ledger.view()?, self.now());
        if ballots.is_empty()
            || !is_overdue(&view.state, now) && self.admission(&[])? == Admission::Record
        {
            return Ok(());
        }
        for ballot in ballots
            .iter()
            .filter(|ballot| is_timely(ballot, &view.state, now))
        {
            outbox::add(
                self.dir(),
                slice::from_ref(ballot),
                view.state.term,
                ballot.dated().unwrap_or(now),
            )?;
        }
        Ok(())
    }

    /// Refuses while ballots are being collected, and records them once that is over.
    pub(super) fn collect_ballots(&self) -> Result<(), NodeError> {
        let view = self.ledger.view()?;
        self.start_hosting(&view, true);
        if self.phase(&view.state) == Phase::Collecting {
            return Err(self.declined(Reason::Starting, &view.state));
        }
        self.record_collected()
    }

    /// Returns whether a deadline has to wait for ballots that are stored here.
    pub(super) fn holds_ballots(&self, state: &State) -> bool {
        !self.collected(state).is_empty()
    }

    /// The kept ballots that can be dated before a deadline which has passed, and the freezes that precede them, each
    /// with that date, in order.
    fn collected(&self, state: &State) -> Vec<(Timestamp, Command)> {
        let now = self.ledger.now();
        if !is_overdue(state, now) {
            return Vec::new();
        }
        let kept = outbox::sent(self.dir())
            .unwrap_or_default()
            .into_iter()
            .map(|sent| sent.command);
        let pool = Pool::load(self.dir()).unwrap_or_default();
        let all = kept.chain(pool.to_send(state, now));
        // Replicas refuse an entry that is dated before a checkpoint which lacks it.
        let floor =
            place::last_signed(self.dir(), state).map_or(state.now, |signed| signed.max(state.now));
        let mut ballots: Vec<_> = all
            .filter_map(|command| Some((command.dated()?.max(floor), command)))
            .filter(|(at, command)| *at <= now && is_timely(command, state, now))
            .filter(|(at, command)| {
                fate::proposal_of(command)
                    .and_then(|hash| state.proposals.named(&hash))
                    .is_some_and(|vote| *at < vote.deadline)
            })
            .collect();
        let voted = Vec::from_iter(
            ballots
                .iter()
                .filter_map(|(_, ballot)| fate::proposal_of(ballot)),
        );
        let earlier = pool.earlier_freezes(&voted, state, now).into_iter();
        let earlier = earlier.filter_map(|command| Some((command.dated()?.max(floor), command)));
        ballots.extend(earlier.filter(|(at, _)| *at <= now));
        ballots.sort_by_key(|(_, command)| command.dated());
        ballots
    }

    /// Records each kept ballot at its signed time, so that an outage doesn't reverse a vote.
    pub(super) fn record_collected(&self) -> Result<(), NodeError> {
        let view = self.ledger.view()?;
        if !is_overdue(&view.state, self.ledger.now()) || guards::is_behind(self.dir(), &view.state)
        {
            return Ok(());
        }
        let _collecting = lock(&self.collecting);
        for (at, ballot) in self.collected(&self.ledger.view()?.state) {
            self.stop_gathering();
            // The signer's own replica reports a ballot that the rules refuse.
            let failed = self
                .ledger
                .submit_all(vec![ballot], Some(at))?
                .into_iter()
                .filter_map(Result::err);
            if let Some(error) = failed
                .into_iter()
                .find(|error| !matches!(**error, LedgerError::Refused(_)))
            {
                return Err(error.into());
            }
        }
        Ok(())
    }
}

/// Returns whether the rules would have taken this ballot at its own date.
fn is_timely(command: &Command, state: &State, now: Timestamp) -> bool {
    let at = command
        .dated()
        .filter(|at| *at <= now && matches!(command, Command::Vote(_)));
    at.is_some_and(|at| {
        matches!(
            decide(state, command, at.max(state.now), &MlDsaVerifier),
            Ok(Some(_))
        )
    })
}
