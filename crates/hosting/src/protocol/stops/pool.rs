//! The signed stops and ballots that the ledger does not show, and their verdicts.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::count::{Count, Decided, Membership, MinorityFreezes};
use super::judged::{JudgedStop, judge};
use super::stored::{
    GRACE, Keys, StopVerdict, StoredStop, deadline, fingerprint, is_closed, minority_freezes,
    replacements,
};
use super::sums;
use crate::protocol::facts::Facts;
use crate::protocol::statements::{is_recorded, open_stops};
use althing::internal::authorization::PendingDenial;
use althing::internal::guards::overtaken_revocations;
use althing::internal::stale::is_overtaken;
use althing::rules::decide;
use althing::rules::statements::{hash_of, id_of};
use althing::{
    Ballot, Command, Decision, Digest, Event, NodeId, Proposal, ProposalId, ProposalStatus,
    Refusal, Seconds, Signed, State, Timestamp,
};

/// The most incomplete stops of one proposer that are within their voting day, and the most that are past it. The
/// limit keeps any member from crowding out another's stops, and is what the ledger takes from one in a day (CON-16).
const PER_PROPOSER: usize = 102;

/// How long stops are kept: the voting day, plus the 30 days for which a minority freeze counts against its supporters.
const RETENTION: Seconds = Seconds::days(32);

/// How far ahead a statement may be dated. A slow clock here must not delay a stop.
const MAX_LEAD: Seconds = Seconds::DAY;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Pool {
    stops: BTreeMap<Digest, StoredStop>,
}

/// What an installation has to enforce.
#[derive(Debug, Default)]
pub(crate) struct Denials {
    pub(crate) in_force: Vec<PendingDenial>,
    /// The stops whose stored denials `in_force` replaces. Any other stored denial stays, because after a full disk it
    /// may be all that is left of a verdict.
    pub(crate) judged: BTreeSet<ProposalId>,
}

impl Pool {
    pub(crate) fn is_empty(&self) -> bool {
        self.stops.is_empty()
    }

    /// The stops that have a verdict.
    pub(crate) fn complete(&self) -> impl Iterator<Item = &Digest> {
        let complete = self.stops.iter().filter(|(_, stop)| stop.verdict.is_some());
        complete.map(|(hash, _)| hash)
    }

    /// The stops that have a verdict or a sum.
    pub(crate) fn decided(&self) -> impl Iterator<Item = &Digest> {
        let stops = self.stops.iter();
        let decided = stops.filter(|(_, stop)| stop.verdicts().next().is_some());
        decided.map(|(hash, _)| hash)
    }

    /// Returns whether the approvals of a stop are part of a sum.
    pub(super) fn is_summed(&self, hash: &Digest) -> bool {
        let mut sums = self.stops.values().filter_map(|stop| stop.sum.as_ref());
        sums.any(|sum| sum.twins.contains(hash))
    }

    /// How many more incomplete stops of a member may wait for the host.
    pub(super) fn room_for(&self, member: NodeId, facts: Facts<'_>) -> usize {
        let stops = self.stops.iter();
        let waiting =
            stops.filter(|(hash, stop)| waiting_proposer(hash, stop, facts) == Some(member));
        PER_PROPOSER.saturating_sub(waiting.count())
    }

    /// All stops: the complete ones in the order of their deciding ballots, and then the others.
    pub(crate) fn judge<'a>(&'a self, facts: Facts<'a>) -> Vec<JudgedStop<'a>> {
        judge(&self.stops, facts)
    }

    /// Adds the valid stops and ballots among `statements`, ignores everything else, and counts what has changed.
    ///
    /// `complete` names the stops for which the sender has a verdict. Their ballots are counted as they were sent, even
    /// if a signer's later ballot is known here, so that the signer can't keep the verdict from spreading.
    pub(crate) fn receive(
        &mut self,
        statements: &[Command],
        complete: &[Digest],
        facts: Facts<'_>,
    ) {
        let known = BTreeSet::from_iter(self.stops.keys().copied());
        self.add_statements(statements, complete, facts);
        self.refuse_excess(&known, facts);
    }

    /// Takes back the new incomplete stops for which their proposers have no room. The `known` ones have been
    /// acknowledged, so they always stay.
    fn refuse_excess(&mut self, known: &BTreeSet<Digest>, facts: Facts<'_>) {
        let mut stops = Vec::from_iter(&self.stops);
        stops.sort_by_key(|(hash, stop)| {
            let created_at = stop.content(None).map(|proposal| proposal.created_at);
            (!known.contains(*hash), created_at)
        });

        let mut counts = BTreeMap::<NodeId, usize>::new();
        let mut refused = Vec::new();
        for (hash, stop) in stops {
            let Some(proposer) = waiting_proposer(hash, stop, facts) else {
                continue;
            };
            let count = counts.entry(proposer).or_default();
            *count += 1;
            if *count > PER_PROPOSER && !known.contains(hash) && !self.is_summed(hash) {
                refused.push(*hash);
            }
        }
        for hash in refused {
            self.stops.remove(&hash);
        }
    }

    fn add_statements(&mut self, statements: &[Command], complete: &[Digest], facts: Facts<'_>) {
        let mut changed = BTreeSet::new();
        let mut ballots = Vec::new();
        for statement in statements {
            if statement.dated() > Some(latest_date(facts)) {
                continue;
            }
            match statement {
                Command::Propose(signed) => self.add_proposal(signed, facts),
                Command::Vote(signed) if !is_recorded(statement, facts.state) => {
                    ballots.push(signed)
                }
                _ => {}
            }
        }

        let mut claimed = BTreeMap::new();
        for signed in ballots {
            let hash = signed.content().proposal;
            if complete.contains(&hash) {
                self.add_claimed_ballot(signed, &mut claimed, facts);
            }
            if self.add_ballot(signed, facts) {
                changed.insert(hash);
            }
        }
        if changed.is_empty() && claimed.is_empty() {
            return;
        }

        let membership = Membership::of(facts.state);
        let mut candidates = Vec::from_iter(claimed);
        for hash in changed {
            candidates.extend(self.stops.get(&hash).map(|stop| (hash, stop.clone())));
        }
        self.decide(candidates, &membership, facts);
        sums::add_new(&mut self.stops, &membership, facts);
    }

    fn add_proposal(&mut self, signed: &Signed<Proposal>, facts: Facts<'_>) {
        let state = facts.state;
        let proposal = signed.content();
        let hash = hash_of(&signed.statement);
        let is_known = self
            .stops
            .get(&hash)
            .is_some_and(|stop| stop.proposal.is_some());
        if is_known || !proposal.action.is_stop() || state.proposals.named(&hash).is_some() {
            return;
        }
        // An old stop may have been stored and pruned already, and must not count a second time.
        if is_old(proposal, facts) {
            return;
        }

        let at = proposal.created_at.max(state.now);
        let decided = decide(state, &Command::Propose(signed.clone()), at, facts.verifier);
        // The daily limit only delays recording.
        if matches!(decided, Ok(Some(_)) | Err(Refusal::BudgetSpent { .. })) {
            let stop = self.stops.entry(hash).or_default();
            stop.proposal = Some(signed.clone());
            stop.proposer_key = fingerprint(proposal.proposer, state);
            stop.arrived_late = facts.now >= deadline(proposal, None, state);
        }
    }

    /// Returns whether the ballot was stored.
    fn add_ballot(&mut self, signed: &Signed<Ballot>, facts: Facts<'_>) -> bool {
        let ballot = signed.content();
        let recorded = facts.state.proposals.named(&ballot.proposal);
        // Signers can backdate ballots, so once the ledger has closed the vote, a ballot counts only as part of a
        // peer's verdict.
        if recorded.is_some_and(|vote| vote.status != ProposalStatus::Open) {
            return false;
        }
        let stop = self.stops.get(&ballot.proposal);
        if stop.is_some_and(|stop| !replaces_stored_ballot(signed, stop, facts.state)) {
            return false;
        }

        let Some(key) = self.verify(signed, facts) else {
            return false;
        };
        let stop = self.stops.entry(ballot.proposal).or_default();
        store_ballot(stop, signed, key, facts.state);
        true
    }

    /// Puts an approval into a copy of its stop, which replaces the stop only if the copy turns out to be complete.
    fn add_claimed_ballot(
        &self,
        signed: &Signed<Ballot>,
        claimed: &mut BTreeMap<Digest, StoredStop>,
        facts: Facts<'_>,
    ) {
        let ballot = signed.content();
        let stop = self.stops.get(&ballot.proposal);
        if ballot.decision != Decision::Approve || stop.is_some_and(|stop| stop.verdict.is_some()) {
            return;
        }
        if let Some(key) = self.verify(signed, facts) {
            let copy = claimed.entry(ballot.proposal);
            let copy = copy.or_insert_with(|| stop.cloned().unwrap_or_default());
            store_ballot(copy, signed, key, facts.state);
        }
    }

    /// Verifies that a current member signed this ballot on a known stop within its voting day. Returns the fingerprint
    /// of the key.
    fn verify(&self, signed: &Signed<Ballot>, facts: Facts<'_>) -> Option<Digest> {
        let state = facts.state;
        let ballot = signed.content();
        let recorded = state.proposals.named(&ballot.proposal);
        let proposal = match recorded {
            Some(vote) => &vote.content,
            None => self.stops.get(&ballot.proposal)?.content(None)?,
        };

        let key = state.members.present(ballot.voter)?.voting_key()?;
        let is_valid = proposal.action.is_stop()
            && ballot.ledger == state.ledger
            && ballot.cast_at < deadline(proposal, recorded, state)
            && signed.is_signed_by(key, facts.verifier);
        is_valid.then(|| key.fingerprint())
    }

    /// Stores the candidates that have enough approvals, each with its verdict. The earliest goes first, because of
    /// two minority freezes with a common signer only one counts.
    fn decide(
        &mut self,
        mut candidates: Vec<(Digest, StoredStop)>,
        membership: &Membership<'_>,
        facts: Facts<'_>,
    ) {
        loop {
            candidates
                .retain(|(hash, _)| self.stops.get(hash).is_none_or(|it| it.verdict.is_none()));
            let rivals = minority_freezes(self.stops.values());
            let counted = candidates.iter().filter_map(|(hash, stop)| {
                Some((
                    first_count(hash, stop, membership, &rivals, facts)?,
                    hash,
                    stop,
                ))
            });
            let Some((verdict, hash, stop)) = counted.min_by_key(|(it, hash, _)| (it.at, **hash))
            else {
                return;
            };

            let mut stop = stop.clone();
            match facts.state.proposals.named(hash) {
                Some(vote) => stop.closed_at = vote.ended.as_ref().map(|end| end.at),
                None => {
                    let has_lapsed = facts.now >= deadline(&verdict.proposal, None, facts.state);
                    if has_lapsed && !stop.arrived_late {
                        stop.revived_at = stop.revived_at.or(Some(facts.now));
                    }
                }
            }
            stop.verdict = Some(verdict);
            self.stops.insert(*hash, stop);
        }
    }

    /// Makes this installation no longer enforce a stop. Its statements are still passed on to peers.
    pub(crate) fn dismiss(&mut self, proposal: ProposalId) {
        for (hash, stop) in &mut self.stops {
            if id_of(hash) == proposal {
                stop.is_dismissed = true;
            }
        }
    }

    /// Merges the stops that this process could not save into those that were loaded from disk.
    pub(crate) fn merge(&mut self, unsaved: &Self) {
        for (hash, unsaved) in &unsaved.stops {
            let stop = self.stops.entry(*hash).or_insert_with(|| unsaved.clone());
            if stop.verdict.is_none() && unsaved.verdict.is_some() {
                *stop = unsaved.clone();
            }
            if stop.sum.is_none() {
                stop.sum.clone_from(&unsaved.sum);
            }
            stop.is_dismissed |= unsaved.is_dismissed;
            stop.is_timely |= unsaved.is_timely;
            stop.closed_at = stop.closed_at.or(unsaved.closed_at);
            for (voter, ballot) in &unsaved.ballots {
                if !stop.ballots.contains_key(voter) {
                    stop.ballots.insert(*voter, ballot.clone());
                    let replaced = unsaved.replacements.get(voter);
                    stop.replacements
                        .extend(replaced.map(|count| (*voter, *count)));
                }
            }
        }
    }

    /// Brings the verdicts up to date with the ledger and the time, prunes the stops that no longer matter, and returns
    /// the denials to enforce.
    pub(crate) fn settle(&mut self, facts: Facts<'_>) -> Denials {
        let mut denials = Denials::default();
        self.adopt_overtaken(facts);
        if self.stops.is_empty() && !ledger_has_stops(facts.state) {
            return denials;
        }

        let membership = Membership::of(facts.state);
        // Also count open votes that are not in the pool. A stop that was complete before the members changed may be
        // fully recorded without passing, and then no unrecorded statement carries its verdict to this installation.
        let mut open: Vec<_> = open_stops(facts.state)
            .filter(|vote| !self.stops.contains_key(&vote.hash))
            .filter(|vote| membership.has_changed_since(vote.content.created_at))
            .map(|vote| (vote.hash, StoredStop::default()))
            .collect();

        for (hash, stop) in &mut self.stops {
            let recorded = facts.state.proposals.named(hash);
            let has_passed = recorded.is_some_and(|vote| vote.status == ProposalStatus::Passed);
            if has_passed || stop.verdicts().next().is_some() || stop.honoured.is_some() {
                denials.judged.insert(id_of(hash));
            }
            stop.sum.take_if(|sum| sums::has_ended(sum, facts.state));

            let is_void = stop
                .verdict
                .as_ref()
                .is_some_and(|it| it.has_replaced_key(facts.state));
            if !has_passed && (is_void || stop.honoured.is_some()) {
                stop.verdict = recount(hash, stop, &membership, facts.state);
            }
            stop.honoured = None;

            // A failover can reopen a vote. A slow clock must not shorten the three days.
            let closed = recorded.filter(|vote| is_closed(vote));
            stop.closed_at =
                closed.map(|_| stop.closed_at.unwrap_or(facts.now.max(facts.state.now)));
            if stop.verdict.is_none() && is_open(hash, stop, facts) {
                open.push((*hash, stop.clone()));
            }
        }

        // Recorded ballots and changes of members count while the vote is open, and never after it.
        self.decide(open, &membership, facts);
        sums::add_new(&mut self.stops, &membership, facts);
        let twins = sums::settled_twins(&self.stops, facts.state);
        denials.judged.extend(twins.iter().map(id_of));
        for (hash, stop) in &mut self.stops {
            stop.note_timeliness(facts.state.proposals.named(hash), facts);
        }
        self.forget(facts);

        for stop in self.judge(facts) {
            if stop.is_decided() {
                denials.judged.insert(id_of(&stop.hash));
            }
            if !stop.stored.is_dismissed {
                denials.in_force.extend(stop.denial);
            }
        }
        denials
    }

    /// Makes a verdict of each recorded revocation that a renewal overtook, so that installations which never saw it
    /// pending deny the renewal too.
    fn adopt_overtaken(&mut self, facts: Facts<'_>) {
        for (vote, at) in overtaken_revocations(facts.state) {
            let denial = PendingDenial::new(vote.id, &vote.content.action, at);
            if !denial.is_some_and(|denial| denial.applies(facts.state, facts.now)) {
                continue;
            }
            let stop = self.stops.entry(vote.hash).or_default();
            stop.revived_at = None;
            stop.verdict.get_or_insert_with(|| StopVerdict {
                proposal: vote.content.clone(),
                at,
                signers: BTreeMap::new(),
                minority: Vec::new(),
            });
        }
    }

    /// Prunes the stops that no longer matter, and limits those of each proposer that have lapsed.
    fn forget(&mut self, facts: Facts<'_>) {
        let mut kept = BTreeSet::new();
        let mut lapsed = Vec::new();
        for stop in self.judge(facts.at(facts.certain_time())) {
            let status = stop.recorded.map(|vote| vote.status);
            // Otherwise every command would load and count each of an incident's twins for the rest of their day.
            let is_dead = stop.statements.is_empty()
                && stop
                    .recorded
                    .is_some_and(|vote| is_overtaken(facts.state, vote));
            let is_kept = match (status, stop.is_decided()) {
                (_, true) if stop.is_in_force => true,
                (Some(ProposalStatus::Passed), _) => false,
                (Some(ProposalStatus::Open), is_decided) => is_decided || !is_dead,
                (_, true) => !is_old(stop.proposal, facts),
                (Some(_), false) => false,
                (None, false) if facts.now < stop.deadline => true,
                (None, false) => {
                    if !is_old(stop.proposal, facts) {
                        lapsed.push(stop);
                    }
                    continue;
                }
            };
            if is_kept {
                kept.insert(stop.hash);
            }
        }

        lapsed.sort_by_key(|stop| {
            let mut voters = stop.stored.ballots.keys();
            let has_support = voters.any(|voter| *voter != stop.proposal.proposer);
            Reverse((has_support, stop.proposal.created_at))
        });
        let mut counts = BTreeMap::<NodeId, usize>::new();
        for stop in lapsed {
            let count = counts.entry(stop.proposal.proposer).or_default();
            *count += 1;
            if *count <= PER_PROPOSER {
                kept.insert(stop.hash);
            }
        }

        self.stops.retain(|hash, _| kept.contains(hash));
    }

    /// The ledger's state with the open pending stops and their ballots applied, but not decided. Members sign against
    /// this state, so that they can vote on a stop that is not recorded yet.
    pub(crate) fn overlay(&self, facts: Facts<'_>) -> State {
        let mut overlaid = facts.state.clone();
        for stop in self.judge(facts) {
            if !stop.takes_ballots(facts.now) || stop.proposal.created_at > latest_date(facts) {
                continue;
            }
            for statement in stop.statements {
                match statement {
                    Command::Propose(signed) => {
                        overlaid
                            .apply(signed.content().created_at, &Event::ProposalCreated(signed));
                    }
                    Command::Vote(signed) => {
                        overlaid.apply(signed.content().cast_at, &Event::VoteCast(signed));
                    }
                    _ => {}
                }
            }
        }

        overlaid.now = facts.state.now;
        overlaid
    }
}

/// Returns whether the ledger has votes that could deny without having passed.
pub(crate) fn ledger_has_stops(state: &State) -> bool {
    open_stops(state).next().is_some()
        || overtaken_revocations(state).next().is_some()
        || sums::has_twins(state)
}

/// The proposer of a stop that is incomplete, unrecorded and within its voting day.
fn waiting_proposer(hash: &Digest, stop: &StoredStop, facts: Facts<'_>) -> Option<NodeId> {
    if stop.verdict.is_some() || facts.state.proposals.named(hash).is_some() {
        return None;
    }
    let proposal = stop.content(None)?;
    (facts.now < deadline(proposal, None, facts.state)).then_some(proposal.proposer)
}

/// The latest date that a stored statement may have.
pub(super) fn latest_date(facts: Facts<'_>) -> Timestamp {
    facts.now.max(facts.state.now).saturating_add(MAX_LEAD)
}

fn is_old(proposal: &Proposal, facts: Facts<'_>) -> bool {
    proposal.created_at.saturating_add(RETENTION) < facts.certain_time()
}

/// Returns whether the ledger has the vote open, or would still get it within its voting day.
fn is_open(hash: &Digest, stop: &StoredStop, facts: Facts<'_>) -> bool {
    match (facts.state.proposals.named(hash), stop.content(None)) {
        (Some(vote), _) => vote.status == ProposalStatus::Open,
        (None, Some(proposal)) => facts.now < deadline(proposal, None, facts.state),
        (None, None) => false,
    }
}

/// Returns whether a ballot replaces the one that is stored for its voter.
fn replaces_stored_ballot(signed: &Signed<Ballot>, stop: &StoredStop, state: &State) -> bool {
    let ballot = signed.content();
    let known = stop.ballot_of(ballot.voter, Keys::Current, state);
    if stop.is_counted(ballot.voter) {
        // An approval that the verdict counted can't be changed. Its signer may only repeat it, once the ledger would
        // no longer accept the stored one.
        let is_spent = |known: &Signed<Ballot>| is_recorded(&Command::Vote(known.clone()), state);
        return ballot.decision == Decision::Approve && known.is_none_or(is_spent);
    }

    // Of two ballots for one instant, the rules count neither as an approval.
    let rank = |signed: &Signed<Ballot>| {
        let ballot = signed.content();
        let digest = Digest::of(signed.statement.as_str().as_bytes());
        (ballot.cast_at, ballot.decision != Decision::Approve, digest)
    };
    known.is_none_or(|known| rank(known) < rank(signed))
}

fn store_ballot(stop: &mut StoredStop, signed: &Signed<Ballot>, key: Digest, state: &State) {
    let voter = signed.content().voter;
    stop.replacements.insert(voter, replacements(voter, state));
    stop.ballots.insert(voter, (key, signed.clone()));
}

/// Counts a stop that has no verdict yet.
fn first_count(
    hash: &Digest,
    stop: &StoredStop,
    membership: &Membership<'_>,
    rivals: &MinorityFreezes,
    facts: Facts<'_>,
) -> Option<StopVerdict> {
    let state = facts.state;
    let recorded = state.proposals.named(hash);
    if recorded.is_some_and(|vote| vote.status == ProposalStatus::Passed) {
        return None;
    }

    let proposal = stop.content(recorded)?;
    let approvals = stop.approvals(recorded, Keys::Current, state);
    let as_dated = || Count::as_dated(proposal, membership, rivals).decide(&approvals);
    let as_now = || Count::as_now(proposal, recorded, membership, rivals).decide(&approvals);

    // Signers can backdate. Long after the voting day, the signers must also be enough among today's members.
    let is_stale = facts.now >= deadline(proposal, None, state).saturating_add(GRACE);
    let decided: Decided = match (is_stale, is_open(hash, stop, facts)) {
        (false, true) => as_dated().or_else(as_now),
        (false, false) => as_dated(),
        (true, true) => as_now(),
        (true, false) => as_now().and(as_dated()),
    }?;
    Some(StopVerdict::new(proposal, decided, state))
}

/// Recounts a stop that was complete here, leaving out the keys that the group has replaced since. No other later event
/// counts against it.
fn recount(
    hash: &Digest,
    stop: &StoredStop,
    membership: &Membership<'_>,
    state: &State,
) -> Option<StopVerdict> {
    let recorded = state.proposals.named(hash);
    let proposal = stop.content(recorded)?;
    let approvals = stop.approvals(recorded, Keys::Unreplaced, state);
    let none = MinorityFreezes::new();
    let counts = [
        Count::as_dated(proposal, membership, &none),
        Count::as_now(proposal, recorded, membership, &none),
    ];
    let mut counts = counts.into_iter().map(Count::ignoring_rivals);
    let decided = counts.find_map(|count| count.decide(&approvals))?;
    Some(StopVerdict::new(proposal, decided, state))
}
