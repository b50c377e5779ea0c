//! Every signed statement that an installation holds and its ledger does not show.
//!
//! A statement leaves the queue only when the local ledger shows it, or when its signer has been told why it never
//! will. The host's reply alone never removes a statement, because the host is not trusted.

use std::collections::BTreeMap;

use super::facts::Facts;
use super::statements::{
    RETENTION, StatementProspect, is_anchor, is_recorded, is_replaced, is_timely_ballot,
    proposal_of, prospect, stops_first, survives_failover,
};
use super::stops::{Obstacle, Pool};
use althing::internal::guards::Hazard;
use althing::{Action, Command, Digest, ProposalStatus, State, Timestamp};

const BY_FAILOVER: &str = "the host's new history does not include it";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum QueueStatus {
    /// It was submitted to this installation, and is sent until the ledger shows it.
    Waiting,
    /// A failover dropped it from the history, and it is sent to the new host.
    Resending,
    /// It needs a new signature, for this reason. It stays until its signer has seen that.
    Lost(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Queued {
    pub(crate) command: Command,
    /// When it got its status.
    pub(crate) since: Timestamp,
    pub(crate) status: QueueStatus,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Queue {
    /// The statements that this installation is responsible for delivering, in order of arrival.
    pub(crate) statements: Vec<Queued>,
    /// The term in which the waiting statements were submitted; `None` if an earlier release did not store it.
    pub(crate) term: Option<u64>,
    /// Every member's stops and their ballots, which count before they are recorded.
    pub(crate) stops: Pool,
}

/// Why a statement is neither recorded nor sent on, although the rules would accept it.
#[derive(Debug)]
pub(crate) struct GuardRefusal {
    pub(crate) code: &'static str,
    pub(crate) message: String,
    pub(crate) hint: &'static str,
}

impl From<Hazard> for GuardRefusal {
    fn from(hazard: Hazard) -> Self {
        Self {
            code: hazard.code,
            message: hazard.to_string(),
            hint: hazard.hint,
        }
    }
}

impl Queue {
    pub(crate) fn waiting(&self) -> impl Iterator<Item = &Queued> {
        let all = self.statements.iter();
        all.filter(|queued| queued.status == QueueStatus::Waiting)
    }

    pub(crate) fn waiting_commands(&self) -> Vec<Command> {
        self.waiting()
            .map(|queued| queued.command.clone())
            .collect()
    }

    /// Queues statements that were submitted at `since`, in term `term`.
    pub(crate) fn accept(&mut self, commands: &[Command], term: u64, since: Timestamp) {
        self.enter_term(term, since);
        self.term = Some(term);
        for command in commands {
            if !self.waiting().any(|queued| queued.command == *command) {
                self.push(command.clone(), QueueStatus::Waiting, since);
            }
        }
    }

    /// Takes the stops and ballots that a member or peer offers. See [`Pool::receive`].
    pub(crate) fn receive(
        &mut self,
        statements: &[Command],
        complete: &[Digest],
        facts: Facts<'_>,
    ) {
        // A ballot that came as a file before its proposal is only among the waiting statements.
        let all = [&self.waiting_commands(), statements].concat();
        self.stops.receive(&all, complete, facts);
    }

    /// Forgets a waiting statement whose signer has been given the outcome.
    pub(crate) fn answered(&mut self, command: &Command) {
        self.statements
            .retain(|queued| queued.status != QueueStatus::Waiting || queued.command != *command);
    }

    /// Gives up on a waiting statement, and keeps the reason for its signer.
    pub(crate) fn give_up(&mut self, command: &Command, reason: &str, now: Timestamp) {
        self.answered(command);
        self.push(command.clone(), QueueStatus::Lost(reason.to_owned()), now);
    }

    /// Stops reporting the statements that need a new signature, and returns their number.
    pub(crate) fn dismiss_lost(&mut self) -> usize {
        let before = self.statements.len();
        self.statements
            .retain(|queued| !matches!(queued.status, QueueStatus::Lost(_)));
        before - self.statements.len()
    }

    /// Queues the statements that a failover has dropped, to be resent or reported as lost. `old` is the state of the
    /// replaced history.
    pub(crate) fn recover(&mut self, commands: &[Command], old: &State, now: Timestamp) {
        for command in commands {
            let status = if survives_failover(command) && !is_obsolete(command, old, now) {
                QueueStatus::Resending
            } else {
                QueueStatus::Lost(BY_FAILOVER.to_owned())
            };
            self.push(command.clone(), status, now);
        }
    }

    /// Gives up on the waiting statements that need a new signature after a failover: the old host may have recorded
    /// any of them. An anchor stays, because it decides nothing, and a new one would hide records that were cut off.
    pub(crate) fn enter_term(&mut self, term: u64, now: Timestamp) {
        let waiting = self.waiting_commands();
        if waiting.is_empty() {
            return;
        }
        if self.term.replace(term).is_none_or(|known| known == term) {
            return;
        }
        for command in waiting
            .iter()
            .filter(|it| !survives_failover(it) && !is_anchor(it))
        {
            self.give_up(command, BY_FAILOVER, now);
        }
    }

    /// Adds a statement, and removes any that it replaces, such as the voter's earlier ballot. Waiting and dropped
    /// statements don't replace each other, so that signing again does not hide a loss before the new ballot is
    /// recorded.
    fn push(&mut self, command: Command, status: QueueStatus, since: Timestamp) {
        let is_waiting = status == QueueStatus::Waiting;
        self.statements.retain(|earlier| {
            (earlier.status == QueueStatus::Waiting) != is_waiting
                || !is_replaced(&earlier.command, &command)
        });
        self.statements.push(Queued {
            command,
            since,
            status,
        });
    }

    /// Removes the recorded statements, marks those that can never be recorded as lost, and returns the statements to
    /// send to the ledger, in order.
    ///
    /// The stops must have been [settled](Pool::settle). `host_time` is the time that the host has reached, so that a
    /// fast clock here closes no vote.
    pub(crate) fn reconcile(&mut self, facts: Facts<'_>, host_time: Timestamp) -> Vec<Command> {
        let at_host = facts.at(host_time);
        self.enter_term(facts.state.term, host_time);
        let mut outgoing = self.reconcile_dropped(at_host);

        let mut held_back = BTreeMap::new();
        for stop in self.stops.judge(facts) {
            if let Some(obstacle) = stop.obstacle {
                held_back.insert(stop.hash, obstacle);
                continue;
            }
            for command in stop.statements {
                if !outgoing.contains(&command)
                    && prospect(&command, host_time, &outgoing, at_host)
                        == StatementProspect::Awaited
                {
                    outgoing.push(command);
                }
            }
        }

        for queued in Vec::from_iter(self.waiting().cloned()) {
            let command = queued.command;
            let obstacle = proposal_of(&command).and_then(|hash| held_back.get(&hash));
            match (
                prospect(&command, queued.since, &outgoing, at_host),
                obstacle,
            ) {
                (StatementProspect::Recorded, _) => self.answered(&command),
                (StatementProspect::Awaited | StatementProspect::Lost(_), Some(obstacle))
                    if is_in_favour(&command) =>
                {
                    self.give_up(&command, obstacle.reason(), host_time);
                }
                (StatementProspect::Lost(reason), _) => self.give_up(&command, &reason, host_time),
                (StatementProspect::Awaited, _) if !outgoing.contains(&command) => {
                    outgoing.push(command)
                }
                (
                    StatementProspect::Awaited
                    | StatementProspect::Deferred
                    | StatementProspect::Missing,
                    _,
                ) => {}
            }
        }

        stops_first(&mut outgoing, facts.state);
        outgoing
    }

    /// The statements that the next sync would send.
    pub(crate) fn outgoing(mut self, facts: Facts<'_>) -> Vec<Command> {
        self.reconcile(facts, facts.now)
    }

    /// Updates the statements that are being resent or reported, and returns those to resend.
    fn reconcile_dropped(&mut self, facts: Facts<'_>) -> Vec<Command> {
        let mut resent = Vec::new();
        self.statements.retain_mut(|queued| {
            let outcome = match queued.status {
                QueueStatus::Waiting => return true,
                QueueStatus::Lost(_) => {
                    return facts.now < queued.since.saturating_add(RETENTION)
                        && !is_recorded(&queued.command, facts.state);
                }
                QueueStatus::Resending => prospect(&queued.command, queued.since, &resent, facts),
            };

            let reason = match outcome {
                StatementProspect::Recorded => return false,
                StatementProspect::Awaited => {
                    resent.push(queued.command.clone());
                    return true;
                }
                StatementProspect::Deferred => return true,
                StatementProspect::Missing => Obstacle::Closed.reason().to_owned(),
                StatementProspect::Lost(reason) => reason,
            };
            queued.status = QueueStatus::Lost(reason);
            queued.since = facts.now;
            true
        });
        resent
    }

    /// The statements of the stops that can still be recorded, in order.
    pub(crate) fn recordable_stops(&self, facts: Facts<'_>) -> Vec<Command> {
        let stops = self.stops.judge(facts).into_iter();
        let recordable = stops.filter(|stop| stop.obstacle.is_none());
        recordable.flat_map(|stop| stop.statements).collect()
    }

    /// The statements that have to be recorded before `commands`: evidence that was deferred to the next day, the
    /// kept anchors that `commands` could supersede or invalidate, the complete stops, and the pending stops that
    /// `commands` vote on.
    pub(crate) fn prerequisites(&self, commands: &[Command], facts: Facts<'_>) -> Vec<Command> {
        let affects_anchors = commands
            .iter()
            .any(|it| matches!(it, Command::AnchorRecords(_) | Command::RotateKey(_)));
        let mut before = self.waiting_commands();
        before.retain(|command| {
            let goes_first =
                matches!(command, Command::Accuse(_)) || affects_anchors && is_anchor(command);
            goes_first && prospect(command, facts.now, &[], facts) == StatementProspect::Awaited
        });

        let voted: Vec<_> = commands.iter().filter_map(proposal_of).collect();
        let mut has_reached_own = false;
        for stop in self.stops.judge(facts) {
            let is_own = voted.contains(&stop.hash);
            // A freeze that was completed later must not go first: it could use up the minority freeze that the
            // caller's stop needs.
            let goes_first = stop.is_complete() && !has_reached_own;
            if stop.obstacle.is_none() && (is_own || goes_first) {
                before.extend(stop.statements);
            }
            has_reached_own |= is_own;
        }

        // Leave out the caller's own statements. They are recorded afterwards, so that the caller gets their entries.
        before.retain(|command| {
            !commands.contains(command) && command.dated() <= Some(facts.latest_stop_date())
        });
        before
    }

    /// The ballots that can still be recorded at their own dates, before a deadline that has passed, so that an outage
    /// does not reverse a vote. Each comes with the date of its entry, which is not before `floor`.
    pub(crate) fn overdue(&self, floor: Timestamp, facts: Facts<'_>) -> Vec<(Timestamp, Command)> {
        let entry_date = |command: &Command| command.dated().map_or(floor, |at| at.max(floor));
        let mut ballots = [self.recordable_stops(facts), self.waiting_commands()].concat();
        ballots.retain(|command| {
            let vote = proposal_of(command).and_then(|hash| facts.state.proposals.named(&hash));
            let at = entry_date(command);
            at <= facts.now
                && vote.is_some_and(|vote| at < vote.deadline)
                && is_timely_ballot(command, facts)
                && self.objection(command, facts).is_none()
        });
        if ballots.is_empty() {
            return Vec::new();
        }

        let mut all = self.prerequisites(&ballots, facts);
        all.retain(|command| command.dated().is_some());
        all.extend(ballots);
        all.sort_by_key(Command::dated);
        all.dedup();
        let dated = all
            .into_iter()
            .map(|command| (entry_date(&command), command));
        dated.collect()
    }

    /// Applies the guards to a statement. Besides the ledger's guards, this refuses to advance a revocation that would
    /// end a grant which was proposed after the revocation had enough approvals.
    pub(crate) fn objection(&self, command: &Command, facts: Facts<'_>) -> Option<GuardRefusal> {
        if let Err(hazard) = Hazard::check(facts.state, command) {
            return Some(hazard.into());
        }

        let hash = proposal_of(command)?;
        if !is_in_favour(command) || is_recorded(command, facts.state) {
            return None;
        }
        let is_revocation = match (command, facts.state.proposals.named(&hash)) {
            (_, Some(vote)) => vote.content.action.revokes().is_some(),
            (Command::Propose(signed), None) => signed.content().action.revokes().is_some(),
            // Its proposal may be among the pending stops.
            _ => !self.stops.is_empty(),
        };
        if !is_revocation {
            return None;
        }

        let mut stops = self.stops.clone();
        stops.receive(std::slice::from_ref(command), &[], facts);
        let judged = stops.judge(facts);
        let stop = judged.iter().find(|stop| stop.hash == hash)?;
        (stop.obstacle == Some(Obstacle::LaterGrant)).then(|| GuardRefusal {
            code: "grant.contested",
            message: "this revocation had enough approving votes before the group approved its subject again".to_owned(),
            hint: "to revoke the new approval, run `althing stop SUBJECT --revoke`, which starts a new vote",
        })
    }
}

/// Returns whether a statement helps its proposal to pass. Other ballots are sent even if the proposal is held back.
fn is_in_favour(command: &Command) -> bool {
    match command {
        Command::Propose(_) => true,
        Command::Vote(signed) => signed.content().decision == althing::Decision::Approve,
        _ => false,
    }
}

/// Returns whether a proposal had already been turned down, or its freeze had ended.
fn is_obsolete(command: &Command, old: &State, now: Timestamp) -> bool {
    let Command::Propose(signed) = command else {
        return false;
    };
    let Some(vote) = proposal_of(command).and_then(|hash| old.proposals.named(&hash)) else {
        return false;
    };
    match (vote.status, &signed.content().action) {
        (ProposalStatus::Passed, Action::EmergencyFreeze { target, .. }) => {
            let mut in_force = old.grants.freezes(now.max(old.now));
            !in_force.any(|(frozen, _)| frozen == target)
        }
        (ProposalStatus::Open | ProposalStatus::Passed, _) => false,
        _ => true,
    }
}
