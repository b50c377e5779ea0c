//! What is stored of one stop. The field names are those of `pending-stops.json`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::count::{Approval, Decided, MinorityFreezes};
use crate::protocol::facts::Facts;
use crate::protocol::statements::is_recorded;
use althing::rules::state::ProposalState;
use althing::{
    Ballot, Command, Decision, Digest, NodeId, Proposal, ProposalStatus, Seconds, Signed, State,
    Timestamp,
};

/// How long a verdict lasts that the ledger will not record, unless it is a timely revocation.
pub(super) const GRACE: Seconds = Seconds::days(3);
/// How long after the end of its vote a revocation can become complete here and still be timely. A delayed ballot looks
/// like a backdated one, so only the time of its arrival tells them apart.
pub(super) const DELIVERY: Seconds = Seconds::HOUR;

/// The result of the count that first found enough approvals.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct StopVerdict {
    /// A copy, because a failover can drop a recorded proposal.
    pub(super) proposal: Proposal,
    /// The date of the deciding ballot.
    pub(super) at: Timestamp,
    /// The members whose approvals were counted, each with how often the group had replaced its key.
    pub(super) signers: BTreeMap<NodeId, u32>,
    /// Those who spent their minority freeze on it.
    pub(super) minority: Vec<NodeId>,
}

impl StopVerdict {
    pub(super) fn new(proposal: &Proposal, decided: Decided, state: &State) -> Self {
        let signers = decided.signers.into_iter();
        Self {
            proposal: proposal.clone(),
            at: decided.at,
            signers: signers.map(|id| (id, replacements(id, state))).collect(),
            minority: decided.minority,
        }
    }

    /// The group replaces a key that may be in the wrong hands, so what that key signed is void (CON-19).
    pub(super) fn has_replaced_key(&self, state: &State) -> bool {
        let mut signers = self.signers.iter();
        signers.any(|(id, counted)| replacements(*id, state) > *counted)
    }
}

/// The verdict on identical stops whose approvals are enough together. It is stored with one of them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Sum {
    pub(super) verdict: StopVerdict,
    /// The stops whose approvals were counted.
    pub(super) twins: Vec<Digest>,
    /// The latest end of the denial; [`Timestamp::MAX`] for a timely revocation.
    pub(super) ends_by: Timestamp,
}

/// A member's latest ballot on a stop.
pub(super) struct LatestBallot {
    pub(super) voter: NodeId,
    pub(super) cast_at: Timestamp,
    /// False also for an approval that is void.
    pub(super) approves: bool,
    /// `None` if the ledger lacks it.
    pub(super) entry: Option<u64>,
}

/// A stop's unrecorded statements and its verdict. Every signature was verified when it arrived.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct StoredStop {
    /// `None` if it was recorded before the first ballot arrived.
    pub(super) proposal: Option<Signed<Proposal>>,
    /// The fingerprint of the key that signed `proposal`.
    pub(super) proposer_key: Option<Digest>,
    /// One ballot of each member, with the fingerprint of its key: the latest, or the one that the verdict counted.
    pub(super) ballots: BTreeMap<NodeId, (Digest, Signed<Ballot>)>,
    /// How often the group had replaced each voter's key when the ballot arrived.
    #[serde(default)]
    pub(super) replacements: BTreeMap<NodeId, u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) verdict: Option<StopVerdict>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) sum: Option<Sum>,
    /// Version 0.1.1 stored this in place of a verdict, and kept it when a recount failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) honoured: Option<(Timestamp, Vec<NodeId>)>,
    /// True if this installation first heard of it after its voting day.
    #[serde(default)]
    pub(super) arrived_late: bool,
    /// When the stop became complete, if this installation had already seen its voting day end without enough
    /// approvals.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) revived_at: Option<Timestamp>,
    /// When this installation saw that the ledger had closed the vote without passing it.
    pub(super) closed_at: Option<Timestamp>,
    /// True for a revocation that was complete here in time. Time alone never ends its denial.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_timely: bool,
    pub(super) is_dismissed: bool,
}

/// Which keys' signatures count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Keys {
    /// Those that the ledger would accept now.
    Current,
    /// Also those that their members have rotated since.
    Unreplaced,
}

impl StoredStop {
    /// The proposal's content, from the ledger or from here.
    pub(super) fn content<'a>(
        &'a self,
        recorded: Option<&'a ProposalState>,
    ) -> Option<&'a Proposal> {
        let recorded = recorded.map(|vote| &vote.content);
        let signed = self.proposal.as_ref().map(Signed::content);
        let decided = self.verdicts().next().map(|verdict| &verdict.proposal);
        recorded.or(signed).or(decided)
    }

    /// Its own verdict, and then that of its sum, as far as it has them.
    pub(super) fn verdicts(&self) -> impl Iterator<Item = &StopVerdict> {
        let summed = self.sum.iter().map(|sum| &sum.verdict);
        self.verdict.iter().chain(summed)
    }

    pub(super) fn is_counted(&self, member: NodeId) -> bool {
        let verdict = self.verdict.as_ref();
        verdict.is_some_and(|verdict| verdict.signers.contains_key(&member))
    }

    /// The valid approvals.
    pub(super) fn approvals(
        &self,
        recorded: Option<&ProposalState>,
        keys: Keys,
        state: &State,
    ) -> Vec<Approval> {
        let ballots = self.latest_ballots(recorded, keys, state).into_iter();
        let approving = ballots.filter(|ballot| ballot.approves);
        Vec::from_iter(approving.map(|ballot| Approval {
            voter: ballot.voter,
            at: ballot.cast_at,
        }))
    }

    /// Of a member's stored ballot and its recorded one, the later counts.
    pub(super) fn latest_ballots(
        &self,
        recorded: Option<&ProposalState>,
        keys: Keys,
        state: &State,
    ) -> Vec<LatestBallot> {
        let mut ballots = Vec::new();
        for (voter, member) in state.members.iter() {
            let cast = recorded.and_then(|vote| vote.electorate.get(&voter)?.vote.as_ref());
            let mut latest = cast.map(|cast| {
                let ballot = cast.ballot.content();
                let is_valid = !cast.is_contradicted && cast.replacements == member.replacements;
                LatestBallot {
                    voter,
                    cast_at: ballot.cast_at,
                    approves: is_valid && ballot.decision == Decision::Approve,
                    entry: Some(cast.entry),
                }
            });

            if let Some(stored) = self.ballot_of(voter, keys, state).map(Signed::content)
                && latest.as_ref().is_none_or(|it| it.cast_at < stored.cast_at)
            {
                latest = Some(LatestBallot {
                    voter,
                    cast_at: stored.cast_at,
                    approves: stored.decision == Decision::Approve,
                    entry: None,
                });
            }
            ballots.extend(latest);
        }
        ballots
    }

    pub(super) fn ballot_of(
        &self,
        voter: NodeId,
        keys: Keys,
        state: &State,
    ) -> Option<&Signed<Ballot>> {
        let (key, ballot) = self.ballots.get(&voter)?;
        let counts = match keys {
            Keys::Current => fingerprint(voter, state) == Some(*key),
            Keys::Unreplaced => self.replacements.get(&voter) == Some(&replacements(voter, state)),
        };
        counts.then_some(ballot)
    }

    /// The stop's unrecorded statements: the proposal, the ballots that the verdict counted, and then the other
    /// ballots.
    pub(super) fn statements(&self, state: &State) -> Vec<Command> {
        let voters = self.ballots.keys();
        let mut ballots: Vec<_> = voters
            .filter_map(|voter| self.ballot_of(*voter, Keys::Current, state))
            .collect();
        ballots.sort_by_key(|signed| {
            let ballot = signed.content();
            (!self.is_counted(ballot.voter), ballot.cast_at)
        });
        let proposal = self.proposal.iter().cloned().map(Command::Propose);
        let ballots = ballots.into_iter().cloned().map(Command::Vote);
        let all = proposal.chain(ballots);
        all.filter(|command| !is_recorded(command, state)).collect()
    }

    /// Sets `is_timely` if this is a complete revocation whose vote is open, or ended at most [`DELIVERY`] ago.
    pub(super) fn note_timeliness(&mut self, recorded: Option<&ProposalState>, facts: Facts<'_>) {
        let Some(StopVerdict { proposal, .. }) = &self.verdict else {
            self.is_timely = false;
            return;
        };
        let end = match recorded {
            // Handing an old proposal to the host must not give a failed vote a new end.
            Some(vote) if self.revived_at.is_none() => {
                vote.ended.as_ref().map_or(vote.deadline, |end| end.at)
            }
            _ => deadline(proposal, None, facts.state),
        };
        let is_in_time = facts.now.max(facts.state.now) <= end.saturating_add(DELIVERY);
        self.is_timely |= is_in_time && proposal.action.revokes().is_some();
    }

    /// The latest end of the denial, for a stop that the ledger will not record; [`Timestamp::MAX`] if no such limit
    /// applies.
    pub(super) fn denial_ends_by(&self) -> Timestamp {
        let summed = self.sum.as_ref().map(|sum| sum.ends_by);
        let own = self.verdict.as_ref().map(|_| {
            match self.closed_at.into_iter().chain(self.revived_at).min() {
                Some(start) if !self.is_timely => start.saturating_add(GRACE),
                _ => Timestamp::MAX,
            }
        });
        own.max(summed).unwrap_or(Timestamp::MAX)
    }
}

/// The minority freezes that the ledger will record. It never records a sum.
pub(super) fn minority_freezes<'a>(stops: impl Iterator<Item = &'a StoredStop>) -> MinorityFreezes {
    minority_freezes_of(stops.filter_map(|stop| stop.verdict.as_ref()))
}

pub(super) fn minority_freezes_of<'a>(
    verdicts: impl Iterator<Item = &'a StopVerdict>,
) -> MinorityFreezes {
    let mut freezes = MinorityFreezes::new();
    for verdict in verdicts {
        for member in &verdict.minority {
            let last = freezes.entry(*member).or_insert(verdict.at);
            *last = verdict.at.max(*last);
        }
    }
    freezes
}

/// Returns whether the ledger has closed a vote without passing it.
pub(super) fn is_closed(vote: &ProposalState) -> bool {
    !matches!(vote.status, ProposalStatus::Open | ProposalStatus::Passed)
}

/// The end of the voting day: the ledger's, or the one that follows from the proposal's own date.
pub(super) fn deadline(
    proposal: &Proposal,
    recorded: Option<&ProposalState>,
    state: &State,
) -> Timestamp {
    match recorded {
        Some(vote) => vote.deadline,
        None => state.terms_of_vote(proposal, proposal.created_at).1,
    }
}

/// The fingerprint of a current member's voting key.
pub(super) fn fingerprint(member: NodeId, state: &State) -> Option<Digest> {
    Some(state.members.present(member)?.voting_key()?.fingerprint())
}

/// How often the group has replaced a member's key by a vote. The member's own rotations don't count.
pub(super) fn replacements(member: NodeId, state: &State) -> u32 {
    let member = state.members.get(member);
    member.map_or(0, |member| member.replacements)
}
