//! Checks the invariants on what the installations answer and report. The oracle knows who signed what and what each
//! ledger shows, and calls no code of the protocol or the guards.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::rules::statements::{hash_of, id_of};
use althing::{
    Action, Ballot, Command, Decision, Digest, GrantId, GrantKind, Member, NodeId, Proposal,
    ProposalId, ProposalStatus, Seconds, State, Subject, Timestamp,
};

const THREE_DAYS: Seconds = Seconds::days(3);

#[derive(Debug)]
pub(super) struct Violation {
    pub(super) invariant: u8,
    detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invariant {}: {}", self.invariant, self.detail)
    }
}

fn require(holds: bool, invariant: u8, detail: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds {
        return Ok(());
    }
    Err(Violation {
        invariant,
        detail: detail(),
    })
}

/// The observable state of one installation. In a list of observations, the host's comes first.
pub(super) struct Observation {
    pub(super) member: NodeId,
    pub(super) state: Arc<State>,
    /// The grants that pending stops deny.
    pub(super) denied: Vec<(GrantId, ProposalId)>,
    /// The stops that it reports as "stopped; not in the ledger yet".
    pub(super) pending: Vec<ProposalId>,
    /// The stops that it reports as stopped, but as needing new signatures.
    pub(super) unrecordable: Vec<ProposalId>,
    /// The stops that it counts as complete only together with their twins.
    pub(super) sums: Vec<ProposalId>,
    pub(super) waiting: Vec<Command>,
    pub(super) lost: Vec<Command>,
}

#[derive(Clone)]
pub(super) struct Oracle {
    subject: Subject,
    rogue: NodeId,
    proposals: BTreeMap<ProposalId, Proposal>,
    ballots: BTreeMap<ProposalId, Vec<Ballot>>,
    /// The statements whose signers have not been told an outcome.
    acknowledged: Vec<(NodeId, Command)>,
    /// When each installation first called a stop "stopped".
    promises: BTreeMap<(NodeId, ProposalId), Timestamp>,
    /// The time of each installation's last entry before this step. An installation counts a stop by the members as of
    /// that time.
    known_until: BTreeMap<NodeId, Timestamp>,
    /// The voters whose ballots on a stop each installation was given before it counted that stop as complete.
    given: BTreeMap<(NodeId, ProposalId), BTreeSet<NodeId>>,
    counted: BTreeSet<(NodeId, ProposalId)>,
    /// The stops that some installation has counted together with their twins.
    sums: BTreeSet<ProposalId>,
}

impl Oracle {
    pub(super) const fn new(subject: Subject, rogue: NodeId) -> Self {
        Self {
            subject,
            rogue,
            proposals: BTreeMap::new(),
            ballots: BTreeMap::new(),
            acknowledged: Vec::new(),
            promises: BTreeMap::new(),
            known_until: BTreeMap::new(),
            given: BTreeMap::new(),
            counted: BTreeSet::new(),
            sums: BTreeSet::new(),
        }
    }

    pub(super) fn note_proposal(&mut self, hash: Digest, proposal: &Proposal) {
        self.proposals.insert(id_of(&hash), proposal.clone());
    }

    pub(super) fn note_ballot(&mut self, ballot: &Ballot) {
        let ballots = self.ballots.entry(id_of(&ballot.proposal)).or_default();
        ballots.push(ballot.clone());
    }

    pub(super) fn note_given(&mut self, member: NodeId, statements: &[Command]) {
        for statement in statements {
            if let Command::Vote(signed) = statement {
                self.note_given_ballot(member, signed.content());
            }
        }
    }

    fn note_given_ballot(&mut self, member: NodeId, ballot: &Ballot) {
        let place = (member, id_of(&ballot.proposal));
        if !self.counted.contains(&place) {
            self.given.entry(place).or_default().insert(ballot.voter);
        }
    }

    /// Takes an installation's ledger, and the stops that it counts as complete.
    pub(super) fn note_counted(&mut self, member: NodeId, state: &State, complete: &[Digest]) {
        let votes = state.proposals.iter();
        for vote in votes.filter(|vote| vote.content.action.revokes().is_some()) {
            for cast in vote.electorate.values().filter_map(|it| it.last_vote()) {
                self.note_given_ballot(member, cast.ballot.content());
            }
            if vote.status == ProposalStatus::Passed {
                self.counted.insert((member, vote.id));
            }
        }
        self.counted
            .extend(complete.iter().map(|hash| (member, id_of(hash))));
    }

    pub(super) fn note_acknowledged(&mut self, member: NodeId, command: &Command) {
        // A member's later ballot takes the place of its earlier one.
        if let Command::Vote(later) = command {
            self.acknowledged.retain(|(signer, earlier)| {
                !matches!(earlier, Command::Vote(earlier)
                    if *signer == member && earlier.content().proposal == later.content().proposal)
            });
        }
        self.acknowledged.push((member, command.clone()));
    }

    /// The invariants that hold after every step.
    pub(super) fn check(&mut self, all: &[Observation], now: Timestamp) -> Result<(), Violation> {
        for seen in all {
            self.sums.extend(&seen.sums);
            let known_until = self.known_until.insert(seen.member, seen.state.now);
            let denying = seen.denied.iter().map(|(_, stop)| stop);
            for stop in seen.pending.iter().chain(&seen.unrecordable).chain(denying) {
                if !self.promises.contains_key(&(seen.member, *stop)) {
                    self.check_support(*stop, &seen.state, known_until)?;
                    self.promises.insert((seen.member, *stop), now);
                }
            }
            self.check_grants(seen, now)?;
            self.check_statements(seen)?;
            self.check_promises(seen, now)?;
            self.check_new_grants(seen, all[0].member)?;
        }
        let mut accused = all[0].state.evidence.iter();
        require(accused.all(|found| found.node == self.rogue), 5, || {
            "an honest member is accused".to_owned()
        })
    }

    /// Invariant 2, after all honest members have run `stop`.
    pub(super) fn check_stopped(
        &self,
        all: &[Observation],
        now: Timestamp,
    ) -> Result<(), Violation> {
        for (index, seen) in all.iter().enumerate() {
            require(self.allowed(seen, now).is_empty(), 2, || {
                format!(
                    "installation {index} allows the model although all honest members stopped it"
                )
            })?;
        }
        Ok(())
    }

    /// Invariant 2, after the honest members have reached each other.
    pub(super) fn check_spread(
        &self,
        all: &[Observation],
        now: Timestamp,
    ) -> Result<(), Violation> {
        for stop in self.proposals.keys() {
            for seen in all {
                self.check_enforced(*stop, &all[0].state, seen, now)?;
            }
        }
        Ok(())
    }

    /// Invariant 2: one exchange passes on a complete stop, however many incomplete ones the sender has.
    pub(super) fn check_handed_over(
        &self,
        sender: &Observation,
        receiver: &Observation,
        now: Timestamp,
    ) -> Result<(), Violation> {
        // Several complete stops may not fit into one message.
        match (&sender.pending[..], &sender.unrecordable[..]) {
            ([stop], []) => self.check_enforced(*stop, &receiver.state, receiver, now),
            _ => Ok(()),
        }
    }

    /// Requires an installation to deny for a stop, if a majority of the members in `group` signed it.
    fn check_enforced(
        &self,
        stop: ProposalId,
        group: &State,
        seen: &Observation,
        now: Timestamp,
    ) -> Result<(), Violation> {
        let proposal = &self.proposals[&stop];
        let Some(signed_at) = self.signed_by_majority(stop, group, |_| true) else {
            return Ok(());
        };
        // The stop may have reached this installation late. `check_promises` knows when it did.
        let since = signed_at.max(voting_day_end(proposal));
        let is_kept = self.uncovered(stop, seen, now).is_none()
            || self.has_ended(stop, since, false, &seen.state, now);
        require(is_kept, 2, || {
            format!(
                "the installation of {} ignores {:?}, which a majority signed",
                seen.member, proposal.action
            )
        })
    }

    /// Invariants 4, 6 and 9, long after the faults have ended.
    pub(super) fn check_agreement(&self, all: &[Observation]) -> Result<(), Violation> {
        let denied =
            |seen: &Observation| BTreeSet::from_iter(seen.denied.iter().map(|(grant, _)| *grant));
        for (index, seen) in all.iter().enumerate() {
            require(seen.waiting.is_empty(), 4, || {
                format!("installation {index} neither delivers nor gives up a statement")
            })?;
            require(denied(seen) == denied(&all[0]), 6, || {
                format!(
                    "installation {index} denies {:?}, and the host {:?}",
                    seen.denied, all[0].denied
                )
            })?;
            require(seen.pending.is_empty(), 9, || {
                format!("installation {index} expects the host to record a stop that it does not")
            })?;
        }
        Ok(())
    }

    /// Invariant 1. The rogue member alone must never be enough, whatever the policy asks for beyond that.
    fn check_grants(&self, seen: &Observation, now: Timestamp) -> Result<(), Violation> {
        for grant in self.allowed(seen, now) {
            // The world starts with a grant that everyone approved.
            let is_first = seen
                .state
                .grants
                .iter()
                .next()
                .is_some_and(|(first, _)| first == grant);
            let is_approved = self
                .approvals(grant)
                .any(|ballot| ballot.voter != self.rogue);
            require(is_first || is_approved, 1, || {
                "a grant allows that no honest member approved".to_owned()
            })?;
        }
        Ok(())
    }

    /// Invariant 3: a stop denies only if enough members approved it or, for a sum, its twins.
    fn check_support(
        &self,
        stop: ProposalId,
        state: &State,
        known_until: Option<Timestamp>,
    ) -> Result<(), Violation> {
        let proposal = &self.proposals[&stop];
        let approvers = BTreeSet::from_iter(self.support(stop).map(|ballot| ballot.voter));
        let weight = weight_of(state, |member, _| approvers.contains(&member));
        let counted_at = known_until.map_or(proposal.created_at, |at| at.min(proposal.created_at));
        // Someone who leaves after the voting day does not turn a minority into a majority.
        let total = weight_of(state, |_, member| {
            let has_left = member
                .left_at
                .is_some_and(|at| at < voting_day_end(proposal));
            member.joined_at <= counted_at && !has_left
        });

        let parts = if proposal.action.revokes().is_some() {
            2
        } else {
            3
        };
        require(weight * parts > total, 3, || {
            format!(
                "{:?} denies with weight {weight} of {total}",
                proposal.action
            )
        })
    }

    /// Invariant 4: an acknowledged statement is recorded, waiting, or reported as lost.
    fn check_statements(&mut self, seen: &Observation) -> Result<(), Violation> {
        self.acknowledged.retain(|(member, command)| {
            *member != seen.member || !seen.lost.contains(command) && !is_in(&seen.state, command)
        });
        let mut own = self
            .acknowledged
            .iter()
            .filter(|(member, _)| *member == seen.member);
        require(
            own.all(|(_, command)| seen.waiting.contains(command)),
            4,
            || "a statement has disappeared".to_owned(),
        )
    }

    /// Invariants 7 and 9: a stop that was reported as stopped goes on denying until one of its documented ends.
    fn check_promises(&self, seen: &Observation, now: Timestamp) -> Result<(), Violation> {
        for ((member, stop), told_at) in &self.promises {
            if *member != seen.member || self.uncovered(*stop, seen, now).is_none() {
                continue;
            }
            let action = &self.proposals[stop].action;
            let is_reported = seen.pending.contains(stop) || seen.unrecordable.contains(stop);
            require(!is_reported, 9, || {
                format!("{action:?} is called stopped, and allows")
            })?;

            require(
                self.has_ended(*stop, *told_at, true, &seen.state, now),
                7,
                || format!("{action:?} was called stopped at {told_at}, and allows at {now}"),
            )?;
        }
        Ok(())
    }

    /// Invariant 8: a revocation ends no grant that was proposed after the revocation was complete.
    fn check_new_grants(&self, seen: &Observation, host: NodeId) -> Result<(), Violation> {
        let state = &seen.state;
        let grants = state.grants.iter();
        let ended = grants.filter_map(|(id, grant)| Some((id, grant.ended?.0, host)));
        let denied = seen.denied.iter();
        let denied = denied.map(|(grant, stop)| (*grant, *stop, seen.member));
        for (grant, stop, counter) in ended.chain(denied) {
            let revocation = &self.proposals[&stop];
            let is_general = revocation
                .action
                .revokes()
                .is_some_and(|(_, it)| it.grant_id.is_none());
            let Some(granted) = state.proposals.get(grant).filter(|_| is_general) else {
                continue;
            };

            let twins = passed(state).filter(|(twin, at)| {
                twin.id != stop
                    && twin.content.action == revocation.action
                    && revocation.created_at < *at
            });
            let given = self.given.get(&(counter, stop));
            let was_given = |voter| given.is_some_and(|given| given.contains(&voter));
            let mut completions = twins
                .map(|(_, at)| at)
                .chain(self.signed_by_majority(stop, state, was_given));
            require(
                completions.all(|at| granted.content.created_at <= at),
                8,
                || "a revocation ends a grant that was proposed after it was complete".to_owned(),
            )?;
        }
        Ok(())
    }

    fn approvals(&self, stop: ProposalId) -> impl Iterator<Item = &Ballot> {
        let ballots = self.ballots.get(&stop).into_iter().flatten();
        ballots.filter(|ballot| ballot.decision == Decision::Approve)
    }

    /// The stops whose approvals count for `stop`: itself and, if it is a sum, its twins.
    fn counted_with(&self, stop: ProposalId) -> impl Iterator<Item = ProposalId> {
        let own = &self.proposals[&stop];
        let is_twin = move |other: &Proposal| {
            other.action == own.action
                && other.created_at < voting_day_end(own)
                && own.created_at < voting_day_end(other)
        };
        let all = self.proposals.iter();
        all.filter(move |(id, other)| **id == stop || self.sums.contains(&stop) && is_twin(other))
            .map(|(id, _)| *id)
    }

    fn support(&self, stop: ProposalId) -> impl Iterator<Item = &Ballot> {
        self.counted_with(stop)
            .flat_map(|twin| self.approvals(twin))
    }

    /// When honest members with more than half of the weight had approved a stop within its voting day, counting only
    /// those who never signed otherwise, and for whom `counts` holds.
    fn signed_by_majority(
        &self,
        stop: ProposalId,
        state: &State,
        counts: impl Fn(NodeId) -> bool,
    ) -> Option<Timestamp> {
        let proposal = &self.proposals[&stop];
        let mut approvers = BTreeSet::new();
        for ballot in self.approvals(stop) {
            let mut own = self.ballots[&stop]
                .iter()
                .filter(|it| it.voter == ballot.voter);
            let is_steady = own.nth(1).is_none();
            if ballot.voter == self.rogue
                || !is_steady
                || !counts(ballot.voter)
                || ballot.cast_at >= voting_day_end(proposal)
            {
                continue;
            }

            approvers.insert(ballot.voter);
            let weight = weight_of(state, |id, member| {
                approvers.contains(&id) && member.joined_at <= proposal.created_at
            });
            if weight * 2 > weight_of(state, |_, _| true) {
                return Some(ballot.cast_at.max(proposal.created_at));
            }
        }
        None
    }

    /// No stop is complete before its own date, nor before an honest member has approved it.
    fn earliest_completion(&self, stop: ProposalId) -> Timestamp {
        let created_at = self.proposals[&stop].created_at;
        // The ledger's freeze takes over from a sum, even if it has passed first.
        if self.sums.contains(&stop) {
            return created_at;
        }
        let mut honest = self
            .approvals(stop)
            .filter(|ballot| ballot.voter != self.rogue);
        match honest.next() {
            Some(first) if !self.is_rogue_enough(stop) => first.cast_at.max(created_at),
            _ => created_at,
        }
    }

    /// Returns whether the rogue member may have completed a freeze alone, which it can with more than a third of the
    /// weight.
    fn is_rogue_enough(&self, stop: ProposalId) -> bool {
        self.proposals[&stop].action.revokes().is_none()
            && self
                .approvals(stop)
                .any(|ballot| ballot.voter == self.rogue)
    }

    fn allowed(&self, seen: &Observation, now: Timestamp) -> Vec<GrantId> {
        let grants = &seen.state.grants;
        if grants.is_frozen(&self.subject, now) {
            return Vec::new();
        }
        let standing = grants.standing(GrantKind::Model, &self.subject);
        standing
            .filter(|grant| seen.denied.iter().all(|(denied, _)| denied != grant))
            .collect()
    }

    /// A grant that the stop is about, and that the installation allows.
    fn uncovered(&self, stop: ProposalId, seen: &Observation, now: Timestamp) -> Option<GrantId> {
        let proposal = &self.proposals[&stop];
        let proposed_at = |grant| Some(seen.state.proposals.get(grant)?.content.created_at);
        let covers = |grant: &GrantId| match (&proposal.action, proposal.action.revokes()) {
            (Action::EmergencyFreeze { target, .. }, _) => target.covers(&self.subject),
            (_, Some((_, terms))) => match terms.grant_id {
                None => proposed_at(*grant) <= Some(proposal.created_at),
                Some(revoked) => {
                    // A grant that came after the revoked one had ended is a new decision, not its successor.
                    let ended = seen.state.grants.get(revoked).and_then(|it| it.ended);
                    *grant == revoked
                        || ended.is_some_and(|(by, _)| by == *grant)
                            && proposed_at(*grant) <= Some(self.earliest_completion(stop))
                }
            },
            _ => false,
        };
        self.allowed(seen, now).into_iter().find(covers)
    }

    /// Returns whether one of the documented ends applies to a stop. The stop became complete here at `since` if
    /// `is_exact`, and otherwise at that time or later.
    fn has_ended(
        &self,
        stop: ProposalId,
        since: Timestamp,
        is_exact: bool,
        state: &State,
        now: Timestamp,
    ) -> bool {
        let proposal = &self.proposals[&stop];
        if let Action::EmergencyFreeze {
            duration_seconds, ..
        } = proposal.action
        {
            let from = self.earliest_completion(stop);
            let lift = Action::LiftFreeze {
                target: FreezeTarget::Subject(self.subject.clone()),
            };
            let is_lifted =
                passed(state).any(|(vote, at)| vote.content.action == lift && at >= from);
            let is_revoked = |(vote, at): (&ProposalState, Timestamp)| {
                vote.content.action.revokes().is_some() && at >= from
            };
            let is_overtaken_sum = self.sums.contains(&stop) && passed(state).any(is_revoked);
            if is_lifted || is_overtaken_sum || now >= from.saturating_add(duration_seconds) {
                return true;
            }
        }

        let has_replaced_key = self.support(stop).any(|ballot| {
            state
                .members
                .get(ballot.voter)
                .is_some_and(|member| member.replacements > 0)
        });

        let closed_at = state.proposals.get(stop).and_then(|vote| {
            let end = vote
                .ended
                .as_ref()
                .filter(|_| vote.status != ProposalStatus::Passed);
            end.map(|end| end.at)
        });
        let day_ends = self
            .counted_with(stop)
            .map(|twin| voting_day_end(&self.proposals[&twin]));
        let day_end = day_ends.min().unwrap();
        let arrived_late = Some(since).filter(|since| *since >= day_end);
        let vote_end = closed_at.map_or(day_end, |at| at.min(day_end));

        if is_exact
            && proposal.action.revokes().is_some()
            && since <= vote_end.saturating_add(Seconds::HOUR)
        {
            return has_replaced_key;
        }

        let mut starts = closed_at.into_iter().chain(arrived_late);
        has_replaced_key || starts.any(|start| now >= start.saturating_add(THREE_DAYS))
    }
}

fn voting_day_end(proposal: &Proposal) -> Timestamp {
    proposal.created_at.saturating_add(Seconds::DAY)
}

/// The weight of the current and former members for whom `counts` holds.
fn weight_of(state: &State, counts: impl Fn(NodeId, &Member) -> bool) -> u64 {
    let members = state.members.ever();
    let counted = members.filter(|(id, member)| counts(*id, member));
    counted.map(|(_, member)| member.weight.get()).sum()
}

fn passed(state: &State) -> impl Iterator<Item = (&ProposalState, Timestamp)> {
    let votes = state.proposals.iter();
    let votes = votes.filter(|vote| vote.status == ProposalStatus::Passed);
    votes.filter_map(|vote| Some((vote, vote.ended.as_ref()?.at)))
}

fn is_in(state: &State, command: &Command) -> bool {
    match command {
        Command::Propose(signed) => state.proposals.named(&hash_of(&signed.statement)).is_some(),
        Command::Vote(signed) => {
            let ballot = signed.content();
            let vote = state.proposals.named(&ballot.proposal);
            let cast = vote.and_then(|vote| vote.electorate.get(&ballot.voter)?.last_vote());
            cast.is_some_and(|cast| cast.ballot.content().cast_at >= ballot.cast_at)
        }
        _ => false,
    }
}
