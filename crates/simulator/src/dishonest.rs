//! Dishonest members. Each knows its key, its replica and what honest members want, and chooses what to send, to whom
//! and when. The behaviours contain no shortcuts that help the honest members to detect them.

use std::sync::Arc;

use althing::keys::seeded::SeededKey;
use althing::rules::consensus::{ConsensusPlace, ConsensusStep};
use althing::rules::evidence::{ContradictingBallots, Evidence};
use althing::rules::state::ProposalState;
use althing::values::label::Prose;
use althing::{
    Action, Ballot, Command, Decision, Digest, Entry, GrantTerms, NodeId, Proposal, Signed, State,
    Statement, Timestamp,
};

use crate::member::{Opinions, opposite};
use crate::random::Random;
use crate::scenario::Behaviour;
use crate::witness::Heard;

/// A dishonest member's opportunity to act, which comes a few times a day.
pub struct Turn<'a> {
    /// The state of the member's own replica.
    pub state: &'a State,
    /// The entries of that replica.
    pub entries: &'a [Arc<Entry>],
    /// The time.
    pub now: Timestamp,
    /// The member's voting key.
    pub key: &'a SeededKey,
    pub(crate) members: usize,
    pub(crate) opinions: &'a Opinions,
    pub(crate) random: &'a mut Random,
    /// The messages to send, each with its delay in hours.
    pub(crate) said: Vec<(u64, Message)>,
}

/// A message that a dishonest member sends.
pub(crate) enum Message {
    /// A command for the host to record.
    Command(Command),
    /// A private message to the member with this index.
    Whisper(usize, Heard),
}

/// A script for members with the behaviour `custom`.
pub type Adversary = dyn Fn(&mut Turn<'_>) + Sync;

impl std::fmt::Debug for Turn<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Turn")
            .field("now", &self.now)
            .finish_non_exhaustive()
    }
}

impl Turn<'_> {
    /// A random number below `limit`.
    pub fn below(&mut self, limit: u64) -> u64 {
        self.random.below(limit)
    }

    /// Signs a ballot as this member, with any timestamp.
    #[must_use]
    pub fn ballot(&self, on: &ProposalState, how: Decision, cast_at: Timestamp) -> Signed<Ballot> {
        self.ballot_of(self.key.node(), on, how, cast_at)
    }

    fn ballot_of(
        &self,
        voter: NodeId,
        on: &ProposalState,
        decision: Decision,
        cast_at: Timestamp,
    ) -> Signed<Ballot> {
        self.key.sign(Ballot {
            cast_at,
            decision,
            ledger: self.state.ledger,
            proposal: on.hash,
            rationale: Prose::default(),
            voter,
        })
    }

    /// The decision that honest members don't want. They are against every unplanned proposal.
    #[must_use]
    pub fn unwanted(&self, on: &ProposalState) -> Decision {
        let planned = self.opinions.get(&on.id);
        opposite(planned.map_or(Decision::Reject, |it| it.honest.of(0)))
    }

    /// Sends a command to the host, after some hours.
    pub fn submit(&mut self, after_hours: u64, command: Command) {
        self.said.push((after_hours, Message::Command(command)));
    }

    /// Sends a message to the member with this index only, after some hours.
    pub fn whisper(&mut self, to: usize, after_hours: u64, heard: Heard) {
        self.said.push((after_hours, Message::Whisper(to, heard)));
    }

    /// Proposes a grant that honest members reject.
    fn propose_harm(&mut self) {
        let model = format!("urn:model:harmful-{}", self.below(3));
        let (Ok(subject), Ok(title)) = (model.parse(), "Something harmful".parse()) else {
            return;
        };
        let proposal = self.key.sign(Proposal {
            action: Action::AuthorizeModel(GrantTerms::unlimited(subject)),
            created_at: self.now,
            description: Prose::default(),
            ledger: self.state.ledger,
            parameters: Default::default(),
            proposer: self.key.node(),
            title,
        });
        self.submit(0, Command::Propose(proposal));
    }

    /// Sends a ballot after a random delay, either to the host or to a random member.
    fn spread(&mut self, ballot: Signed<Ballot>) {
        let after = self.below(100);
        if self.below(2) == 0 {
            self.submit(after, Command::Vote(ballot));
        } else {
            let to = self.below(self.members as u64) as usize;
            self.whisper(to, after, Heard::Ballot(ballot));
        }
    }
}

/// Runs one turn of a member's behaviour.
pub(crate) fn act(behaviour: Behaviour, turn: &mut Turn<'_>, custom: Option<&Adversary>) {
    match behaviour {
        Behaviour::Honest | Behaviour::Silent => {}
        Behaviour::Liar => lie(turn),
        Behaviour::FlipFlopper => change_mind(turn),
        Behaviour::Opponent | Behaviour::TwoFaced => oppose(turn),
        Behaviour::Spammer => flood(turn),
        Behaviour::Replayer => replay(turn),
        Behaviour::Forger => forge(turn),
        Behaviour::Outsider => intrude(turn),
        Behaviour::Custom => {
            if let Some(custom) = custom {
                custom(turn);
            }
        }
    }
}

/// On one turn in three, signs two conflicting ballots with the same timestamp, and two conflicting precommits.
fn lie(turn: &mut Turn<'_>) {
    if turn.below(3) > 0 {
        return;
    }

    let state = turn.state;
    if let Some(vote) = turn.random.pick(state.proposals.iter()) {
        let opened = vote.opened_at.as_micros();
        let later = turn.below(turn.now.as_micros() - opened + 1);
        let instant = Timestamp::from_micros(opened + later).unwrap_or(turn.now);
        for decision in [Decision::Approve, Decision::Reject] {
            turn.spread(turn.ballot(vote, decision, instant));
        }
    }

    let place = ConsensusPlace {
        height: turn.below(4),
        ledger: state.ledger,
        node: turn.key.node(),
        round: 0,
        step: ConsensusStep::Precommit,
    };
    for value in [None, Some(Digest::ZERO)] {
        let said = turn.key.sign_choice(&place, None, value);
        let (to, after) = (turn.below(turn.members as u64), turn.below(100));
        turn.whisper(to as usize, after, Heard::Choice(place, said));
    }
}

fn change_mind(turn: &mut Turn<'_>) {
    let state = turn.state;
    for vote in state.proposals.open() {
        let decision = turn.random.pick(Decision::ALL.iter().copied());
        let ballot = turn.ballot(vote, decision.unwrap_or(Decision::Abstain), turn.now);
        turn.submit(0, Command::Vote(ballot));
    }
}

fn oppose(turn: &mut Turn<'_>) {
    let state = turn.state;
    for vote in state.proposals.open() {
        let elector = vote.electorate.get(&turn.key.node());
        if elector.is_some_and(|elector| elector.vote.is_none()) {
            let ballot = turn.ballot(vote, turn.unwanted(vote), turn.now);
            turn.submit(0, Command::Vote(ballot));
        }
    }
    if turn.below(40) == 0 {
        turn.propose_harm();
    }
}

/// On one turn in twelve, sends more ballots at once than the daily budget allows, with increasing timestamps.
fn flood(turn: &mut Turn<'_>) {
    let state = turn.state;
    let vote = turn.random.pick(state.proposals.open());
    let Some(vote) = vote.filter(|_| turn.below(12) == 0) else {
        return;
    };
    for step in (0..120).rev() {
        let instant = Timestamp::from_micros(turn.now.as_micros() - step).unwrap_or(turn.now);
        let decision = if step % 2 == 0 {
            Decision::Reject
        } else {
            Decision::Approve
        };
        turn.submit(0, Command::Vote(turn.ballot(vote, decision, instant)));
    }
    turn.propose_harm();
}

/// Resends a random statement from the ledger. If it is a ballot, also tries its signature on an open proposal.
fn replay(turn: &mut Turn<'_>) {
    let entries = turn.entries;
    let said = entries.iter().filter(|entry| entry.event.is_cause());
    let said = turn.random.pick(said);
    let Some(command) = said.and_then(|entry| Command::that_causes(&entry.event)) else {
        return;
    };

    let state = turn.state;
    if let (Command::Vote(signed), Some(vote)) =
        (&command, turn.random.pick(state.proposals.open()))
    {
        let moved = Statement::new(Ballot {
            proposal: vote.hash,
            ..signed.content().clone()
        });
        if let Ok(moved) = moved {
            let moved = moved.with_signature(signed.signature.clone());
            turn.submit(0, Command::Vote(moved));
        }
    }

    let after = turn.below(100);
    turn.submit(after, command);
}

/// Forges another member's ballot, and evidence that this member equivocated.
fn forge(turn: &mut Turn<'_>) {
    let state = turn.state;
    let others = state.members.iter().map(|(node, _)| node);
    let victim = turn
        .random
        .pick(others.filter(|node| *node != turn.key.node()));
    let (Some(victim), Some(vote)) = (victim, turn.random.pick(state.proposals.open())) else {
        return;
    };

    let made_up = |decision| turn.ballot_of(victim, vote, decision, turn.now);
    let (one, other) = (made_up(Decision::Approve), made_up(Decision::Reject));
    let wanted_least = if turn.unwanted(vote) == Decision::Approve {
        &one
    } else {
        &other
    };
    let (forged, found) = (wanted_least.clone(), ContradictingBallots::of(one, other));
    turn.submit(0, Command::Vote(forged));
    if let Some(found) = found {
        turn.submit(0, Command::Accuse(Box::new(Evidence::Ballots(found))));
    }
}

/// Votes and proposes with a key that belongs to no member.
fn intrude(turn: &mut Turn<'_>) {
    let state = turn.state;
    for vote in state.proposals.open() {
        let ballot = turn.ballot(vote, turn.unwanted(vote), turn.now);
        turn.submit(0, Command::Vote(ballot));
    }
    turn.propose_harm();
}
