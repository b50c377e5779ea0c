//! Adds up the approvals of *twins*: identical stops that members have proposed without knowing of each other.
//!
//! The ledger counts each vote alone. So a sum denies, but one twin still needs the missing signatures to be recorded.
//! A twin gives its proposer no more power than a ballot on the other member's vote would.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::count::{Approval, Count, Membership, MinorityFreezes};
use super::stored::{
    DELIVERY, GRACE, Keys, StopVerdict, StoredStop, Sum, deadline, minority_freezes_of,
};
use crate::protocol::facts::Facts;
use crate::protocol::statements::open_stops;
use althing::internal::guards::is_leftover;
use althing::internal::stale::{grants_since, is_stale};
use althing::rules::state::ProposalState;
use althing::{Action, Digest, NodeId, Proposal, ProposalStatus, Seconds, State, Timestamp};

/// How long a stop can become part of a sum. The pool keeps a sum for longer, so no approval is counted in a second one.
const HORIZON: Seconds = Seconds::days(30);

type Stops = BTreeMap<Digest, StoredStop>;

#[derive(Clone, Copy)]
struct Twin<'a> {
    hash: Digest,
    proposal: &'a Proposal,
    recorded: Option<&'a ProposalState>,
}

#[derive(Clone, Copy)]
struct TwinApproval<'a> {
    twin: Twin<'a>,
    voter: NodeId,
    at: Timestamp,
    /// `None` if the ledger lacks the ballot.
    entry: Option<u64>,
}

/// Returns whether the ledger has twins whose approvals could add up.
pub(super) fn has_twins(state: &State) -> bool {
    !sets_of_twins(&Stops::new(), state, state.now).is_empty()
}

/// Stores each new sum with the twin that members will join.
pub(super) fn add_new(stops: &mut Stops, membership: &Membership<'_>, facts: Facts<'_>) {
    loop {
        let mut found: Vec<(Digest, Sum)> = Vec::new();
        for twins in sets_of_twins(stops, facts.state, facts.certain_time()) {
            let earlier = stops.values().flat_map(StoredStop::verdicts);
            let rivals =
                minority_freezes_of(earlier.chain(found.iter().map(|(_, it)| &it.verdict)));
            let approvals = standing_approvals(&twins, stops, facts.state);
            found.extend(first_sum(&approvals, membership, &rivals, facts));
        }
        if found.is_empty() {
            return;
        }
        for (hash, sum) in found {
            stops.entry(hash).or_default().sum = Some(sum);
        }
    }
}

/// Returns whether a sum has ended, because the ledger has taken over or a signer's key was replaced.
pub(super) fn has_ended(sum: &Sum, state: &State) -> bool {
    is_superseded(&sum.verdict.proposal, state) || sum.verdict.has_replaced_key(state)
}

/// Returns whether the ledger has decided what a sum on this stop stood for.
fn is_superseded(stop: &Proposal, state: &State) -> bool {
    // Nobody can complete the vote on such a freeze, so nobody could lift it either.
    let is_overtaken_freeze = stop.action.revokes().is_none() && is_stale(state, stop);
    is_overtaken_freeze || last_passed(&stop.action, state) >= Some(stop.created_at)
}

/// The stops that can carry no sum, other than one that is stored. A sum denies before it is stored, and another process
/// may store it with another twin meanwhile. Its first denial must not outlast it.
pub(super) fn settled_twins(stops: &Stops, state: &State) -> Vec<Digest> {
    let recorded = open_stops(state).map(|vote| (vote.hash, &vote.content));
    let pooled = stops
        .iter()
        .filter_map(|(hash, stop)| Some((*hash, stop.content(None)?)));
    let superseded = recorded
        .chain(pooled)
        .filter(|(_, stop)| is_superseded(stop, state));

    let sums = stops.values().filter_map(|stop| stop.sum.as_ref());
    let summed = sums.flat_map(|sum| sum.twins.iter().copied());
    superseded.map(|(hash, _)| hash).chain(summed).collect()
}

/// When the ledger last passed this very action.
fn last_passed(action: &Action, state: &State) -> Option<Timestamp> {
    let votes = state.proposals.identical(action);
    let passed = votes.filter(|vote| vote.status == ProposalStatus::Passed);
    passed
        .filter_map(|vote| Some(vote.ended.as_ref()?.at))
        .max()
}

/// The recent identical stops on which the group has not decided since, in sets of at least two, the oldest set first.
fn sets_of_twins<'a>(stops: &'a Stops, state: &'a State, now: Timestamp) -> Vec<Vec<Twin<'a>>> {
    let mut all = Vec::new();
    for vote in state.proposals.unpassed_stops(HORIZON, now) {
        // A vote that has lapsed was open for its whole day, unlike one that was withdrawn.
        if matches!(vote.status, ProposalStatus::Open | ProposalStatus::Rejected) {
            all.push(Twin {
                hash: vote.hash,
                proposal: &vote.content,
                recorded: Some(vote),
            });
        }
    }
    for (hash, stop) in stops {
        if let Some(proposal) = stop.content(None)
            && state.proposals.named(hash).is_none()
        {
            all.push(Twin {
                hash: *hash,
                proposal,
                recorded: None,
            });
        }
    }

    all.retain(|twin| now < twin.proposal.created_at.saturating_add(HORIZON));

    let mut by_action = BTreeMap::<String, Vec<Twin<'_>>>::new();
    for twin in all {
        let action = serde_json::to_string(&twin.proposal.action).unwrap_or_default();
        by_action.entry(action).or_default().push(twin);
    }

    let mut sets = Vec::new();
    for mut twins in by_action.into_values() {
        let [first, _, ..] = twins[..] else {
            continue;
        };
        let decided_at = last_decision(&first.proposal.action, stops, state);
        twins.retain(|twin| {
            decided_at < Some(twin.proposal.created_at)
                && !is_stale(state, twin.proposal)
                && !is_leftover(state, twin.proposal)
        });
        if twins.len() > 1 {
            sets.push(twins);
        }
    }
    sets.sort_by_key(|twins| twins.iter().map(|twin| twin.proposal.created_at).min());
    sets
}

/// When this very action last had enough approvals, in the ledger or here.
fn last_decision(action: &Action, stops: &Stops, state: &State) -> Option<Timestamp> {
    let verdicts = stops.values().flat_map(StoredStop::verdicts);
    let identical = verdicts.filter(|verdict| verdict.proposal.action == *action);
    let pending = identical.map(|verdict| verdict.at).max();
    pending.max(last_passed(action, state))
}

/// The approvals whose members have not voted otherwise on any of the twins since, the earliest first.
fn standing_approvals<'a>(
    twins: &[Twin<'a>],
    stops: &Stops,
    state: &State,
) -> Vec<TwinApproval<'a>> {
    let unstored = StoredStop::default();
    let mut approving = Vec::new();
    let mut declined_at = BTreeMap::new();
    for twin in twins {
        let stored = stops.get(&twin.hash).unwrap_or(&unstored);
        for ballot in stored.latest_ballots(twin.recorded, Keys::Current, state) {
            if ballot.approves {
                approving.push((*twin, ballot));
            } else {
                let last = declined_at.entry(ballot.voter).or_insert(ballot.cast_at);
                *last = ballot.cast_at.max(*last);
            }
        }
    }

    let mut approvals = Vec::new();
    for (twin, ballot) in approving {
        if declined_at.get(&ballot.voter) < Some(&ballot.cast_at) {
            approvals.push(TwinApproval {
                twin,
                voter: ballot.voter,
                at: ballot.cast_at.max(twin.proposal.created_at),
                entry: ballot.entry,
            });
        }
    }
    approvals.sort_by_key(|approval| (approval.at, approval.voter));
    approvals
}

/// Finds the first instant at which the approvals on the twins that were open then are enough.
fn first_sum(
    approvals: &[TwinApproval<'_>],
    membership: &Membership<'_>,
    rivals: &MinorityFreezes,
    facts: Facts<'_>,
) -> Option<(Digest, Sum)> {
    for (index, last) in approvals.iter().enumerate() {
        let first = approvals.partition_point(|it| it.at.saturating_add(Seconds::DAY) <= last.at);
        let mut voters = BTreeSet::new();
        let mut counted = Vec::new();
        for approval in approvals.iter().take(index + 1).skip(first) {
            if !voters.contains(&approval.voter) && counts_at(approval.twin, last.at, facts.state) {
                voters.insert(approval.voter);
                counted.push(*approval);
            }
        }
        if counted.len() > 1
            && let Some(found) = sum_of(counted, membership, rivals, facts)
        {
            return Some(found);
        }
    }
    None
}

/// Returns whether the approvals of a twin still count at `at`: it is within its day, and would end no grant that the
/// group has given since it was proposed.
fn counts_at(twin: Twin<'_>, at: Timestamp, state: &State) -> bool {
    let stop = twin.proposal;
    let mut grants = grants_since(&stop.action, stop.created_at, state);
    let has_grant_since = stop.action.revokes().is_some()
        && grants.any(|vote| {
            state
                .grants
                .get(vote.id)
                .is_some_and(|it| it.granted_at <= at)
        });
    at < stop.created_at.saturating_add(Seconds::DAY) && !has_grant_since
}

/// Counts approvals from different members as if they were all on the newest of their twins.
fn sum_of(
    mut approvals: Vec<TwinApproval<'_>>,
    membership: &Membership<'_>,
    rivals: &MinorityFreezes,
    facts: Facts<'_>,
) -> Option<(Digest, Sum)> {
    let state = facts.state;
    let proposals = approvals.iter().map(|approval| approval.twin.proposal);
    let newest = proposals.max_by_key(|proposal| proposal.created_at)?;
    let plain = Vec::from_iter(approvals.iter().map(|it| Approval {
        voter: it.voter,
        at: it.at,
    }));
    let decided = Count::as_dated(newest, membership, rivals).decide(&plain)?;
    // Signers can backdate. Long after the voting day, the signers must also be enough among today's members.
    if facts.now >= deadline(newest, None, state).saturating_add(GRACE) {
        Count::as_now(newest, None, membership, rivals).decide(&plain)?;
    }

    approvals.retain(|approval| decided.signers.contains(&approval.voter));
    let twins = BTreeSet::from_iter(approvals.iter().map(|approval| approval.twin.hash));
    // One vote alone is counted by its own, stricter rules.
    if twins.len() < 2 {
        return None;
    }
    let lead = approvals.iter().map(|it| it.twin).max_by_key(|twin| {
        let own = approvals.iter().filter(|it| it.twin.hash == twin.hash);
        (own.count(), Reverse((twin.proposal.created_at, twin.hash)))
    })?;

    let sum = Sum {
        verdict: StopVerdict::new(lead.proposal, decided, state),
        twins: Vec::from_iter(twins),
        ends_by: end_of_denial(&approvals, newest, facts)?,
    };
    Some((lead.hash, sum))
}

/// As for a single stop, only a revocation that was complete in time lasts. The ledger can show that it was, even to an
/// installation that syncs long afterwards.
fn end_of_denial(
    approvals: &[TwinApproval<'_>],
    stop: &Proposal,
    facts: Facts<'_>,
) -> Option<Timestamp> {
    let ends = approvals.iter().map(|approval| {
        let twin = approval.twin;
        deadline(twin.proposal, twin.recorded, facts.state)
    });
    let first_end = ends.min()?;
    let now = facts.now.max(facts.state.now);

    let closed = approvals
        .iter()
        .filter_map(|it| it.twin.recorded?.ended.as_ref());
    let first_closing = closed.map(|end| end.entry).min().unwrap_or(u64::MAX);
    let mut entries = approvals.iter().map(|approval| approval.entry);
    let was_recorded_in_time = entries.all(|entry| entry.is_some_and(|it| it < first_closing));

    let is_timely = was_recorded_in_time || now <= first_end.saturating_add(DELIVERY);
    if is_timely && stop.action.revokes().is_some() {
        return Some(Timestamp::MAX);
    }
    Some(now.max(first_end).saturating_add(GRACE))
}
