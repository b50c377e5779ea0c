//! The durable pool of signed stops and ballots that the ledger does not show.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::count::{self, Resting};
use super::judged::{Lack, Stop, latest_date};
use crate::fate;
use crate::place::Lock;
use althing::authorization::{Installation, PendingDenial};
use althing::rules::state::ProposalState;
use althing::rules::statements::{hash_of, id_of};
use althing::side_files::PENDING_STOPS;
use althing::storage::files;
use althing::{
    Action, Ballot, Command, Decision, Digest, Event, MlDsaVerifier, NodeId, Proposal, ProposalId,
    ProposalStatus, Seconds, Signed, State, Timestamp,
};

/// How many incomplete stops are kept of each proposer. Nobody can crowd out another member's.
const PER_MEMBER: usize = 32;

/// How long a stop goes on denying after the ledger closed its vote without it.
const AFTER_CLOSING: Seconds = Seconds::days(3);

/// Covers the voting day, and the 30 days for which a minority freeze counts against its supporters.
const RETENTION: Seconds = Seconds::days(32);

/// Every signature in it was verified when it was admitted.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Pool {
    stops: BTreeMap<Digest, Pooled>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Pooled {
    /// `None` if it was recorded before the first ballot arrived.
    proposal: Option<Signed<Proposal>>,
    /// Each member's latest ballot, with the fingerprint of the key that signed it.
    ballots: BTreeMap<NodeId, (Digest, Signed<Ballot>)>,
    /// The fingerprint of the key that signed `proposal`.
    proposer_key: Option<Digest>,
    /// How often the group had replaced each voter's key when the ballot arrived. Unlike a rotation, that voids it.
    #[serde(default)]
    replacements: BTreeMap<NodeId, u32>,
    /// The deciding ballot's date and the minority behind it, once this installation has denied for it.
    honoured: Option<(Timestamp, Vec<NodeId>)>,
    /// When this installation saw that the ledger had closed the vote without passing it.
    closed_at: Option<Timestamp>,
    is_dismissed: bool,
}

impl Pool {
    pub(crate) fn load(dir: &Path) -> io::Result<Self> {
        Ok(PENDING_STOPS.load(dir)?.unwrap_or_default())
    }

    /// Changes the pool in `dir`, and makes its complete stops deny. A failing disk doesn't keep them from denying.
    pub(crate) fn update(
        dir: &Path,
        state: &State,
        now: Timestamp,
        change: impl FnOnce(&mut Self),
    ) -> Self {
        let _lock = Lock::side_files(dir);
        Self::update_locked(dir, state, now, change)
    }

    /// As [`update`](Self::update), for a caller that holds [`Lock::side_files`].
    pub(crate) fn update_locked(
        dir: &Path,
        state: &State,
        now: Timestamp,
        change: impl FnOnce(&mut Self),
    ) -> Self {
        let before = Self::load(dir).unwrap_or_else(|_| {
            // What it denied stays denied, and peers supply the statements again.
            let path = PENDING_STOPS.path(dir);
            let _ = files::rename(&path, &path.with_extension("damaged"));
            Self::default()
        });
        let mut pool = before.clone();
        change(&mut pool);
        if pool.stops.is_empty() {
            return pool;
        }
        let judged: BTreeSet<ProposalId> = pool.stops.keys().map(id_of).collect();
        let denials = pool.settle(state, now);
        Installation::at(dir).set_pending(&denials, |id| judged.contains(&id));
        if pool != before {
            // The signer's outbox reports a full disk, and peers offer again whatever is missing here.
            let _ = match pool.stops.is_empty() {
                true => PENDING_STOPS.remove(dir),
                false => PENDING_STOPS.store(dir, &pool),
            };
        }
        pool
    }

    /// Adds the valid stops and ballots among `commands`, and ignores everything else.
    pub(crate) fn admit(&mut self, commands: &[Command], state: &State, now: Timestamp) {
        let latest = latest_date(state, now);
        let timely = || {
            commands
                .iter()
                .filter(|command| command.dated() <= Some(latest))
        };
        for command in timely() {
            if let Command::Propose(signed) = command {
                self.admit_proposal(signed, state);
            }
        }
        for command in timely() {
            if let Command::Vote(signed) = command
                && !fate::is_recorded(command, state)
            {
                self.admit_ballot(signed, state);
            }
        }
    }

    fn admit_proposal(&mut self, signed: &Signed<Proposal>, state: &State) {
        let (proposal, hash) = (signed.content(), hash_of(&signed.statement));
        let is_new = self
            .stops
            .get(&hash)
            .is_none_or(|pooled| pooled.proposal.is_none());
        if !is_new || !fate::stops(&proposal.action) || state.proposals.named(&hash).is_some() {
            return;
        }
        let at = proposal.created_at.max(state.now);
        // The daily limit only delays recording.
        let is_valid = matches!(
            althing::rules::decide(state, &Command::Propose(signed.clone()), at, &MlDsaVerifier),
            Ok(Some(_)) | Err(althing::Refusal::BudgetSpent { .. })
        );
        if is_valid {
            let pooled = self.stops.entry(hash).or_default();
            pooled.proposal = Some(signed.clone());
            pooled.proposer_key = fingerprint(proposal.proposer, state);
        }
    }

    fn admit_ballot(&mut self, signed: &Signed<Ballot>, state: &State) -> Option<()> {
        let ballot = signed.content();
        let pooled = self.stops.get(&ballot.proposal);
        let deadline = match state.proposals.named(&ballot.proposal) {
            // Signers choose their ballot's date, so none is taken once the ledger has closed the vote.
            Some(vote)
                if vote.status != ProposalStatus::Open || !fate::stops(&vote.content.action) =>
            {
                return None;
            }
            Some(vote) => vote.deadline,
            None => {
                let proposal = pooled?.proposal.as_ref()?.content();
                state.terms_of_vote(proposal, proposal.created_at).1
            }
        };
        // Of two ballots for one instant, the rules count neither as an approval.
        let rank = |signed: &Signed<Ballot>| {
            let ballot = signed.content();
            (
                ballot.cast_at,
                ballot.decision != Decision::Approve,
                Digest::of(signed.statement.as_str().as_bytes()),
            )
        };
        let member = state.members.present(ballot.voter)?;
        let key = member.voting_key()?;
        let known = pooled.and_then(|pooled| pooled.ballots.get(&ballot.voter));
        let is_later = known.is_none_or(|(signer, known)| {
            *signer != key.fingerprint() || rank(known) < rank(signed)
        });
        (is_later
            && ballot.cast_at < deadline
            && ballot.ledger == state.ledger
            && signed.is_signed_by(key, &MlDsaVerifier))
        .then(|| {
            let pooled = self.stops.entry(ballot.proposal).or_default();
            pooled
                .replacements
                .insert(ballot.voter, member.replacements);
            pooled
                .ballots
                .insert(ballot.voter, (key.fingerprint(), signed.clone()));
        })
    }

    /// Stops denying for a proposal on this installation. Its statements still travel.
    pub(crate) fn dismiss(&mut self, proposal: ProposalId) {
        for (_, pooled) in self
            .stops
            .iter_mut()
            .filter(|(hash, _)| id_of(hash) == proposal)
        {
            pooled.is_dismissed = true;
        }
    }

    /// Notes what is honoured or closed, forgets what no longer matters, and returns what to deny.
    pub(super) fn settle(&mut self, state: &State, now: Timestamp) -> Vec<PendingDenial> {
        self.stops.retain(|hash, pooled| {
            match state.proposals.named(hash).map(|vote| vote.status) {
                None => pooled.proposal.is_some(),
                Some(ProposalStatus::Open) => true,
                Some(ProposalStatus::Passed) => false,
                Some(_) => pooled.honoured.is_some(),
            }
        });
        for (hash, pooled) in &mut self.stops {
            let is_closed = state
                .proposals
                .named(hash)
                .is_some_and(|vote| vote.ended.is_some());
            pooled.closed_at = is_closed.then(|| pooled.closed_at.unwrap_or(now));
        }
        let mut stops = self.judge(state);
        let has_support = |stop: &Stop| {
            let mut voted = stop
                .vote
                .electorate
                .iter()
                .filter(|(_, elector)| elector.vote.is_some());
            voted.any(|(voter, _)| *voter != stop.vote.content.proposer)
        };
        stops.sort_by_key(|stop| Reverse((has_support(stop), stop.vote.content.created_at)));
        // A clock that jumps ahead must not empty the pool.
        let (certain, mut counts) = (now.min(state.now), BTreeMap::<NodeId, usize>::new());
        stops.retain(|stop| {
            let Some(pooled) = self.stops.get_mut(&stop.vote.hash) else {
                return false;
            };
            if let Some(decided) = &stop.decided {
                pooled.honoured = Some((decided.at, decided.minority.clone()));
            }
            let count = counts.entry(stop.vote.content.proposer).or_default();
            *count += usize::from(pooled.honoured.is_none() && !stop.is_recorded);
            let is_surplus = pooled.honoured.is_none() && !stop.is_recorded && *count > PER_MEMBER;
            let is_old = stop.vote.opened_at.saturating_add(RETENTION) < certain
                && !stop.denies(state, certain);
            !(is_surplus || is_old) || self.stops.remove(&stop.vote.hash).is_none()
        });
        stops
            .into_iter()
            .filter(|stop| !stop.is_dismissed)
            .filter_map(|stop| stop.denial)
            .collect()
    }

    /// All stops that have not passed: the complete ones by deciding ballot and hash, then the others.
    pub(super) fn judge(&self, state: &State) -> Vec<Stop> {
        let mut opened = None;
        let mut votes = Vec::new();
        for (hash, pooled) in &self.stops {
            let Some(mut vote) = pooled.vote(hash, state, &mut opened) else {
                continue;
            };
            for ballot in pooled.current_ballots(state) {
                count::enter(&mut vote, ballot, state);
            }
            let decided_at =
                |vote: &ProposalState| Some(count::decide(vote, state, &Resting::new())?.at);
            let mut alone = decided_at(&vote);
            let mut lack = None;
            if alone.is_none() && pooled.honoured.is_some() {
                // A routine rotation must not lift a denial, although the host can't record the old signatures.
                for ballot in pooled.unrevoked_ballots(state) {
                    count::enter(&mut vote, ballot, state);
                }
                (alone, lack) = (decided_at(&vote), Some(Lack::Rotated));
                if alone.is_none() {
                    // Nor must a freeze that the host happened to record first.
                    (alone, lack) = (decided_at(&count::unrested(&vote)), Some(Lack::Overtaken));
                }
                lack = alone.and(lack);
            }
            let order = alone.or(pooled.honoured.as_ref().map(|(at, _)| *at));
            votes.push((
                order.unwrap_or(Timestamp::MAX),
                alone.is_some(),
                vote,
                (pooled, lack),
            ));
        }
        votes.sort_by_key(|(order, _, vote, _)| (*order, vote.hash));
        let mut resting = Resting::new();
        let judged = votes
            .into_iter()
            .map(|(_, is_complete, vote, (pooled, lack))| {
                let decided = match lack {
                    _ if !is_complete => None,
                    Some(Lack::Overtaken) => {
                        count::decide(&count::unrested(&vote), state, &resting)
                    }
                    _ => count::decide(&vote, state, &resting),
                };
                let before = resting.clone();
                match (&decided, &pooled.honoured) {
                    (Some(decided), _) => {
                        resting.extend(decided.minority.iter().map(|member| (*member, decided.at)))
                    }
                    // Taking an approval back doesn't return the freeze that it was used for.
                    (None, Some((at, minority))) if !is_complete => {
                        resting.extend(minority.iter().map(|member| (*member, *at)))
                    }
                    _ => {}
                }
                let denial = decided.as_ref().and_then(|decided| {
                    PendingDenial::new(vote.id, &vote.content.action, decided.at)
                });
                let end = pooled
                    .closed_at
                    .map_or(Timestamp::MAX, |at| at.saturating_add(AFTER_CLOSING));
                let is_recorded = state.proposals.named(&vote.hash).is_some();
                Stop {
                    is_recorded,
                    is_orphaned: !is_recorded
                        && pooled.proposer_key != fingerprint(vote.content.proposer, state),
                    lack,
                    denial: denial.map(|denial| denial.ending_by(end)),
                    is_dismissed: pooled.is_dismissed,
                    resting: before,
                    decided,
                    vote,
                }
            });
        judged.collect()
    }

    /// The unrecorded statements of a stop: its proposal, then its ballots by date.
    pub(crate) fn statements(&self, hash: &Digest, state: &State) -> Vec<Command> {
        let Some(pooled) = self.stops.get(hash) else {
            return Vec::new();
        };
        let mut ballots: Vec<_> = pooled
            .current_ballots(state)
            .cloned()
            .map(Command::Vote)
            .collect();
        ballots.sort_by_key(Command::dated);
        let all = pooled
            .proposal
            .clone()
            .map(Command::Propose)
            .into_iter()
            .chain(ballots);
        all.filter(|command| !fate::is_recorded(command, state))
            .collect()
    }

    /// What the host should record, in order.
    pub(crate) fn to_send(&self, state: &State, now: Timestamp) -> Vec<Command> {
        let stops = self
            .judge(state)
            .into_iter()
            .filter(|stop| stop.obstacle(state, now).is_none());
        stops
            .flat_map(|stop| self.statements(&stop.vote.hash, state))
            .collect()
    }

    /// The statements of the complete freezes that have to be recorded before ballots on the proposals in `voted`. A
    /// later freeze could otherwise use up their signers' minority freeze (CON-23).
    pub(crate) fn earlier_freezes(
        &self,
        voted: &[Digest],
        state: &State,
        now: Timestamp,
    ) -> Vec<Command> {
        let is_freeze =
            |vote: &ProposalState| matches!(vote.content.action, Action::EmergencyFreeze { .. });
        let mut freezes = self.judge(state);
        freezes.retain(|stop| is_freeze(&stop.vote));
        let rank = |hash: &Digest| {
            let pooled = freezes.iter().position(|stop| stop.vote.hash == *hash);
            let recorded = state.proposals.named(hash).filter(|vote| is_freeze(vote));
            pooled.or(recorded.map(|_| freezes.len()))
        };
        let earlier = freezes
            .iter()
            .take(voted.iter().filter_map(rank).max().unwrap_or(0));
        earlier
            .filter(|stop| stop.decided.is_some() && stop.obstacle(state, now).is_none())
            .flat_map(|stop| self.statements(&stop.vote.hash, state))
            .collect()
    }

    /// What peers should have. Complete stops come first, then one of each proposer in turn, so that a size limit
    /// treats all members alike.
    pub(crate) fn to_share(&self, state: &State) -> Vec<Command> {
        let (mut stops, mut turns) = (self.judge(state), BTreeMap::<NodeId, usize>::new());
        stops.retain(|stop| !stop.is_closed());
        stops.sort_by_key(|stop| Reverse(stop.vote.content.created_at));
        let ranked = stops.iter().map(|stop| {
            let turn = turns.entry(stop.vote.content.proposer).or_default();
            *turn += usize::from(stop.decided.is_none());
            (
                if stop.decided.is_some() { 0 } else { *turn },
                stop.vote.hash,
            )
        });
        let mut ranked: Vec<_> = ranked.collect();
        ranked.sort_by_key(|(turn, _)| *turn);
        ranked
            .iter()
            .flat_map(|(_, hash)| self.statements(hash, state))
            .collect()
    }

    /// The hashes of the stops that have enough approvals and can still be recorded.
    pub(crate) fn complete(&self, state: &State) -> Vec<Digest> {
        let stops = self
            .judge(state)
            .into_iter()
            .filter(|stop| stop.decided.is_some() && !stop.is_closed());
        stops.map(|stop| stop.vote.hash).collect()
    }

    /// The hashes of the complete stops that no longer deny here, because they have run out or were dismissed.
    pub(crate) fn spent(&self, state: &State, now: Timestamp) -> Vec<Digest> {
        let complete = self
            .judge(state)
            .into_iter()
            .filter(|stop| stop.decided.is_some());
        let spent = complete.filter(|stop| stop.is_dismissed || !stop.denies(state, now));
        spent.map(|stop| stop.vote.hash).collect()
    }

    /// The reasons for which stops must not be sent to the host any more, by their hash.
    pub(crate) fn held_back(
        &self,
        state: &State,
        now: Timestamp,
    ) -> BTreeMap<Digest, &'static str> {
        let stops = self.judge(state).into_iter();
        stops
            .filter_map(|stop| Some((stop.vote.hash, stop.obstacle(state, now)?)))
            .collect()
    }

    /// `state` as it would be with the open stops and their ballots recorded, but not decided. It is for signing.
    pub(crate) fn overlay(&self, state: &State, now: Timestamp) -> State {
        let mut overlaid = state.clone();
        for stop in self
            .judge(state)
            .iter()
            .filter(|stop| !stop.is_misdated(state, now))
            .filter(|stop| now < stop.vote.deadline && stop.takes_ballots(state, now))
        {
            for command in self.statements(&stop.vote.hash, state) {
                if let (Some(at), Some(event)) = (command.dated(), event_of(command)) {
                    overlaid.apply(at, &event);
                }
            }
        }
        overlaid.now = state.now;
        overlaid
    }
}

impl Pooled {
    /// The recorded vote, or the one that the proposal would open at its own date. `None` once it has passed.
    fn vote(
        &self,
        hash: &Digest,
        state: &State,
        opened: &mut Option<State>,
    ) -> Option<ProposalState> {
        if let Some(recorded) = state.proposals.named(hash) {
            return (recorded.status != ProposalStatus::Passed).then(|| recorded.clone());
        }
        let (signed, opened) = (
            self.proposal.as_ref()?,
            opened.get_or_insert_with(|| state.clone()),
        );
        opened.apply(
            signed.content().created_at,
            &Event::ProposalCreated(signed.clone()),
        );
        opened.proposals.named(hash).cloned()
    }

    /// The ballots that current members signed with their current keys.
    fn current_ballots<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a Signed<Ballot>> {
        self.ballots.iter().filter_map(|(voter, (signer, ballot))| {
            (fingerprint(*voter, state)? == *signer).then_some(ballot)
        })
    }

    /// The ballots of current members whose keys the group has not replaced since.
    fn unrevoked_ballots<'a>(
        &'a self,
        state: &'a State,
    ) -> impl Iterator<Item = &'a Signed<Ballot>> {
        self.ballots.iter().filter_map(|(voter, (_, ballot))| {
            (state.members.present(*voter)?.replacements == *self.replacements.get(voter)?)
                .then_some(ballot)
        })
    }
}

fn fingerprint(member: NodeId, state: &State) -> Option<Digest> {
    Some(state.members.present(member)?.voting_key()?.fingerprint())
}

fn event_of(command: Command) -> Option<Event> {
    match command {
        Command::Propose(signed) => Some(Event::ProposalCreated(signed)),
        Command::Vote(signed) => Some(Event::VoteCast(signed)),
        _ => None,
    }
}
