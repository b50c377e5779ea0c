//! Gossip between members, and the evidence that they derive from it.

use std::collections::BTreeMap;

use althing::internal::values::ConsistencyProver;
use althing::keys::seeded::SeededKey;
use althing::rules::consensus::{ConsensusEquivocation, ConsensusPlace, SignedChoice};
use althing::rules::evidence::{
    ContradictingBallots, ContradictingHeads, Evidence, SignedHead, TreeDivergence,
};
use althing::rules::tree_head::{Cosignature, LedgerOrigin, TreeHead};
use althing::values::merkle::{LeafHash, TreeRoot};
use althing::{Ballot, Digest, NodeId, PublicKey, Signed, State, Timestamp};

use crate::founding::SimulatedVerifier;
use crate::replica::Replica;

/// A message from one member to another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Heard {
    /// A ballot, whether or not the host has it.
    Ballot(Signed<Ballot>),
    /// A consensus message.
    Choice(ConsensusPlace, SignedChoice),
    /// The last head that the host has shown.
    Head(SignedHead),
}

/// Remembers signed ballots and consensus messages, in order to detect equivocation.
#[derive(Debug, Clone, Default)]
pub(crate) struct Witness {
    ballots: BTreeMap<(NodeId, Digest, Timestamp), Vec<Signed<Ballot>>>,
    choices: BTreeMap<(NodeId, u64, u32, &'static str), Vec<SignedChoice>>,
}

/// The result of comparing a message with earlier ones.
pub(crate) enum Finding {
    /// The message is already known, is a head, or is not signed with one of the member's valid keys.
    Nothing,
    /// The message is new.
    News,
    /// The message conflicts with one that the same member signed before.
    Contradiction(Box<Evidence>),
}

impl Witness {
    /// Stores a signed message, and compares it with the member's first message for the same slot.
    pub(crate) fn hear(&mut self, heard: &Heard, state: &State) -> Finding {
        let keys = |node| -> Vec<&PublicKey> {
            let member = state.members.get(node);
            member
                .iter()
                .flat_map(|member| member.voting_keys())
                .collect()
        };

        let first = match heard {
            Heard::Ballot(ballot) => {
                let it = ballot.content();
                let known = self
                    .ballots
                    .entry((it.voter, it.proposal, it.cast_at))
                    .or_default();
                let is_signed = || {
                    let keys = keys(it.voter);
                    keys.iter()
                        .any(|key| ballot.is_signed_by(key, &SimulatedVerifier))
                };
                let contradiction = |first: &Signed<Ballot>| {
                    let found = ContradictingBallots::of(first.clone(), ballot.clone());
                    found.map(Evidence::Ballots)
                };
                remember(known, ballot, is_signed).map(|first| first.and_then(contradiction))
            }
            Heard::Choice(place, choice) => {
                let key = (place.node, place.height, place.round, place.step.name());
                let known = self.choices.entry(key).or_default();
                let is_signed =
                    || place.is_signed_by(choice, &keys(place.node), &SimulatedVerifier);
                let contradiction = |first: &SignedChoice| {
                    let found = ConsensusEquivocation::new(*place, first.clone(), choice.clone());
                    found
                        .is_contradiction()
                        .then_some(Evidence::Consensus(found))
                };
                remember(known, choice, is_signed).map(|first| first.and_then(contradiction))
            }
            Heard::Head(_) => None,
        };

        match first {
            None => Finding::Nothing,
            Some(None) => Finding::News,
            Some(Some(found)) => Finding::Contradiction(Box::new(found)),
        }
    }
}

/// Stores a message for one slot. Returns `None` if it is known or wrongly signed, and otherwise the slot's first
/// message, if there was an earlier one.
fn remember<'k, T: Clone + PartialEq>(
    known: &'k mut Vec<T>,
    said: &T,
    is_signed: impl FnOnce() -> bool,
) -> Option<Option<&'k T>> {
    if known.contains(said) || !is_signed() {
        return None;
    }
    known.push(said.clone());
    Some(known.first().filter(|first| *first != said))
}

const fn origin(state: &State) -> LedgerOrigin {
    LedgerOrigin {
        ledger: state.ledger,
        term: state.term,
    }
}

const fn tree_of(head: &SignedHead) -> TreeRoot {
    TreeRoot {
        size: head.size,
        root: head.root,
    }
}

/// The head of a history, signed by the host for its replicas.
pub(crate) fn signed_head(
    history: &Replica,
    size: u64,
    host: &SeededKey,
    now: Timestamp,
) -> SignedHead {
    let tree = history.tree(size).unwrap_or(TreeRoot {
        size: 0,
        root: Digest::ZERO,
    });
    let origin = origin(&history.state);
    let posix_seconds = now.as_micros() / 1_000_000;
    let message = TreeHead { origin, tree }.message(host.node(), posix_seconds);
    SignedHead {
        posix_seconds,
        root: tree.root,
        signature: host.sign_message(&message),
        size: tree.size,
    }
}

/// Builds evidence that the host, which signed `shown` for this history, showed another member a different one. If the
/// other history is longer, the member who holds it finds the fork instead.
pub(crate) fn fork_evidence(
    own: &Replica,
    shown: &SignedHead,
    told: &SignedHead,
) -> Option<Box<Evidence>> {
    let began = own.tree(told.size)?;
    if began == tree_of(told) || shown.size < told.size || own.tree(shown.size)? != tree_of(shown) {
        return None;
    }

    let divergence = if shown.size == told.size {
        None
    } else {
        let mut prover = ConsistencyProver::new(told.size, shown.size).ok()?;
        for entry in &own.entries {
            prover.push(LeafHash::of_entry(&entry.hash));
        }
        let path = prover.finish().ok()?.path().to_vec();
        let root = began.root;
        Some(TreeDivergence { path, root })
    };

    let found = ContradictingHeads {
        divergence,
        first: told.clone(),
        node: own.state.host.node,
        origin: origin(&own.state),
        second: shown.clone(),
    };
    Some(Box::new(Evidence::Heads(found.ordered())))
}

/// Returns whether a head is signed by the group's host.
pub(crate) fn is_signed_by_host(head: &SignedHead, state: &State) -> bool {
    let host = state.host.node;
    let cosignature = Cosignature {
        signer: host,
        posix_seconds: head.posix_seconds,
        signature: head.signature.clone(),
    };
    let tree = TreeHead {
        origin: origin(state),
        tree: tree_of(head),
    };
    let key = state.members.get(host).and_then(|host| host.head_key());
    key.is_some_and(|key| tree.is_signed_by(&cosignature, key, &SimulatedVerifier))
}
