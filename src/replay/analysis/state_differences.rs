//! Compares two states by their proposals, grants and members.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Serialize;

use crate::chain::lines::LineEnding;
use crate::replay::{ReplayError, ReplayProblem, ReplaySource};
use crate::rules::State;
use crate::rules::grants::CheckReason;
use crate::rules::state::ProposalStatus;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, NodeId, ProposalId};
use crate::values::key::SignatureVerifier;

/// Replays and verifies a history up to entry `last`, which must end a batch. A shorter history is replayed to its end.
///
/// # Errors
/// [`ReplayError`] for the first invalid line, or if the replay ends within a batch or has no entries.
pub fn state_at<'a>(
    source: impl Into<ReplaySource<'a>>,
    verifier: &dyn SignatureVerifier,
    last: u64,
) -> Result<Arc<State>, ReplayError> {
    let (mut lines, mut replay) = source.into().start(verifier);
    for seq in 1..=last {
        let unreadable = |error| ReplayError::new(seq, 0, ReplayProblem::Read(error));
        match lines.next_line().map_err(unreadable)? {
            Some(line) if line.ending == LineEnding::LineFeed => drop(replay.entry(line.bytes)?),
            _ => break,
        }
    }
    replay.finish().map(|replayed| replayed.state)
}

/// The differences between two states.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct StateDifferences {
    /// Proposals whose status differs.
    pub proposals: Vec<Difference<ProposalId, ProposalStatus>>,
    /// Grants that are valid in only one state, as of the later of the two last entries.
    pub authorizations: Vec<Difference<GrantId, CheckReason>>,
    /// Members whose weight or key differs, or who are in only one state.
    pub nodes: Vec<Difference<NodeId, MemberFacts>>,
}

/// An item that differs between two states, or exists in only one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Difference<I, T> {
    /// Its id.
    pub id: I,
    /// Its subject or name.
    pub name: String,
    /// Its value in the first state.
    pub a: Option<T>,
    /// Its value in the second.
    pub b: Option<T>,
}

/// The properties of a member that affect its vote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MemberFacts {
    /// Its weight.
    pub weight: u64,
    /// The fingerprint of its voting key.
    pub key: Option<Digest>,
}

/// Compares two states. A missing state counts as empty.
#[must_use]
pub fn state_differences(a: Option<&State>, b: Option<&State>) -> StateDifferences {
    let at = [a, b].into_iter().flatten().map(|state| state.now).max();
    StateDifferences {
        proposals: differences(
            [a, b],
            |state| state.proposals.ids().collect(),
            |state, id| {
                let found = state.proposals.peek(id)?;
                Some((found.content.title.to_string(), found.status))
            },
        ),
        authorizations: differences(
            [a, b],
            |state| state.grants.iter().map(|(id, _)| id).collect(),
            |state, id| {
                let found = state.grants.get(id)?;
                Some((found.terms.subject.to_string(), found.state(at?)))
            },
        ),
        nodes: differences(
            [a, b],
            |state| state.members.iter().map(|(id, _)| id).collect(),
            |state, id| {
                let found = state.members.present(id)?;
                let facts = MemberFacts {
                    weight: found.weight.get(),
                    key: found.voting_key().map(|key| key.fingerprint()),
                };
                Some((found.name.to_string(), facts))
            },
        ),
    }
}

fn differences<I: Ord + Copy, T: PartialEq>(
    [a, b]: [Option<&State>; 2],
    ids: impl Fn(&State) -> Vec<I>,
    find: impl Fn(&State, I) -> Option<(String, T)>,
) -> Vec<Difference<I, T>> {
    let all: BTreeSet<I> = [a, b].into_iter().flatten().flat_map(ids).collect();
    let compared = all.into_iter().filter_map(|id| {
        let (one, other) = (a.and_then(|it| find(it, id)), b.and_then(|it| find(it, id)));
        let named = one.as_ref().or(other.as_ref());
        let name = named.map(|(name, _)| name.clone()).unwrap_or_default();
        let (a, b) = (one.map(|(_, it)| it), other.map(|(_, it)| it));
        (a != b).then_some(Difference { id, name, a, b })
    });
    compared.collect()
}
