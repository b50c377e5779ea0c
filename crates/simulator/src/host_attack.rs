//! A host that censors, delays, reorders or hides statements, without ever writing an illegal entry.

use althing::{Command, Entry, State, Timestamp};

use crate::promise::{Promise, is_in_time};
use crate::world::World;

/// A dishonest host, for [`Simulation::with_host`](crate::Simulation::with_host). Both methods
/// default to honest behaviour.
pub trait HostAdversary: Sync {
    /// Decides what happens to a statement from a member. Members resend until it is recorded.
    fn receive(&self, _turn: &HostTurn<'_>, _command: &Command) -> HostAction {
        HostAction::Record
    }

    /// Returns whether to hide an entry from a member. The hash chain forces the host to hide all
    /// later entries too, while it keeps signing the older head.
    fn hides(&self, _turn: &HostTurn<'_>, _entry: &Entry) -> bool {
        false
    }
}

/// What the host knows when a member contacts it.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct HostTurn<'a> {
    /// The member's name.
    pub member: &'a str,
    /// The state of the host's ledger.
    pub state: &'a State,
    /// The simulated time.
    pub now: Timestamp,
    /// The day of the run, from 0.
    pub day: u64,
}

/// What a host does with a statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum HostAction {
    /// Records it now.
    Record,
    /// Drops it.
    Censor,
    /// Records it at this time. Different delays reorder statements.
    DelayUntil(Timestamp),
}

impl World<'_> {
    fn host_turn(&self, member: usize) -> HostTurn<'_> {
        HostTurn {
            member: self.members[member].name.as_str(),
            state: &self.history_for(member).state,
            now: self.now,
            day: self.day(),
        }
    }

    /// The scenario's host rules, and then the caller's adversary, which counts as called once it is reached.
    fn host_adversaries(&self) -> impl Iterator<Item = &dyn HostAdversary> {
        self.host_attacks.iter().enumerate().map(|(index, attack)| {
            if index >= self.setup.host.len() {
                self.calls.host.set(true);
            }
            *attack
        })
    }

    /// Handles a statement that reaches the host. A dishonest host may censor or delay it.
    pub(crate) fn receive(&mut self, from: usize, command: Command) {
        let now = self.now;
        // A resent statement must not overtake its delayed original.
        self.delayed.retain(|(until, _)| *until > now);
        if self.delayed.iter().any(|(_, delayed)| *delayed == command) {
            return;
        }

        let turn = self.host_turn(from);
        let action = self
            .host_adversaries()
            .map(|attack| attack.receive(&turn, &command))
            .find(|action| *action != HostAction::Record);
        let until = match action {
            Some(HostAction::Censor) => None,
            Some(HostAction::DelayUntil(until)) if until > now => Some(until),
            _ => return self.record(from, &command),
        };

        if let Command::Vote(ballot) = &command
            && is_in_time(turn.state, ballot, now)
        {
            self.withheld.push(ballot.content().clone());
        }
        if let Some(until) = until {
            self.delay(from, command, until);
        }
    }

    /// The length of the ledger that the host shows to a member that already has `known` entries.
    pub(crate) fn visible(&self, member: usize, known: usize) -> usize {
        let (turn, entries) = (self.host_turn(member), &self.history_for(member).entries);
        let is_hidden = |index: &usize| {
            self.host_adversaries()
                .any(|attack| attack.hides(&turn, &entries[*index]))
        };
        (known..entries.len())
            .find(is_hidden)
            .unwrap_or(entries.len())
    }

    /// Reports a ballot that the host kept out of a count at the deadline. This runs last, so that
    /// the report shows the attack's consequences.
    pub(crate) fn check_withheld(&mut self) {
        let state = &self.members[self.reference()].replica.state;
        let missed = self.withheld.iter().find_map(|ballot| {
            let proposal = state.proposals.named(&ballot.proposal)?;
            let counted = proposal.electorate.get(&ballot.voter)?.vote.as_ref();
            let is_missing =
                counted.is_none_or(|vote| vote.ballot.content().cast_at < ballot.cast_at);
            (is_missing && proposal.ended.as_ref()?.at == proposal.deadline)
                .then_some((ballot, proposal))
        });
        if let Some((ballot, proposal)) = missed {
            let (voter, title) = (state.members.name_of(ballot.voter), &proposal.content.title);
            self.checker.fail(
                Promise::LastWord,
                format!("the host withheld {voter}'s ballot on \"{title}\" past the deadline"),
            );
        }
    }
}
