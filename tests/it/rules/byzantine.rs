//! Dishonest acts: which are recorded as evidence, which are refused, and that the rest changes nothing.

use althing::Decision::{Abstain, Approve, Reject};
use althing::ProposalStatus::{Open, Passed};
use althing::internal::values::ConsistencyProver;
use althing::rules::consensus::ConsensusStep::{self, Precommit, Prevote, Propose};
use althing::rules::consensus::{
    ConsensusChoice, ConsensusEquivocation, ConsensusPlace, SignedChoice,
};
use althing::rules::evidence::{
    ContradictingBallots, ContradictingHeads, Evidence, SignedHead, TreeDivergence,
};
use althing::rules::statements::{KeyClaim, KeyRotation};
use althing::rules::tree_head::{LedgerOrigin, TreeHead};
use althing::rules::{Command, Event, Refusal};
use althing::testing::{SeededKey, SignatureMode, StepOutcome, TestGroup, actions, strategies};
use althing::values::digest::Digest;
use althing::values::merkle::{LeafHash, MerkleAccumulator, TreeRoot};
use althing::values::time::Seconds;
use althing::{Ballot, Decision, ProposalId, Signed};
use proptest::prelude::*;

use super::approve;

/// The leaves of two trees that fork after the third leaf.
fn leaf(number: u64, is_other: bool) -> LeafHash {
    LeafHash::of(format!("{number} {}", is_other && number > 2).as_bytes())
}

fn tree(size: u64, is_other: bool) -> TreeRoot {
    let mut tree = MerkleAccumulator::new();
    (0..size).for_each(|number| tree.push_leaf(leaf(number, is_other)));
    tree.tree_root()
}

/// Heads of one history and of another, both signed by one member.
pub fn two_histories(group: &TestGroup, by: &SeededKey, (from, to): (u64, u64)) -> Evidence {
    let origin = LedgerOrigin {
        ledger: group.state.ledger,
        term: group.state.term,
    };
    let node = by.node();
    let mut prover = ConsistencyProver::new(from, to).unwrap();
    (0..to).for_each(|number| prover.push(leaf(number, true)));
    let divergence = TreeDivergence {
        path: prover.finish().unwrap().path().to_vec(),
        root: tree(from, true).root,
    };
    let signed = |tree: TreeRoot| SignedHead {
        posix_seconds: 5,
        root: tree.root,
        signature: by.sign_message(&TreeHead { origin, tree }.message(node, 5)),
        size: tree.size,
    };
    let heads = ContradictingHeads {
        divergence: (from < to).then_some(divergence),
        first: signed(tree(from, false)),
        node,
        origin,
        second: signed(tree(to, true)),
    };
    Evidence::Heads(heads.ordered())
}

/// A consensus message's value and earlier round, each optional.
type Choice = (Option<&'static str>, Option<u32>);

const ONE: Choice = (Some("one"), None);
const OTHER: Choice = (Some("other"), None);

/// Two consensus messages from member 1 in the same slot.
fn messages(
    group: &TestGroup,
    (step, height): (ConsensusStep, u64),
    said: [Choice; 2],
) -> Evidence {
    let place = ConsensusPlace {
        height,
        ledger: group.state.ledger,
        node: group.id(1),
        round: 1,
        step,
    };
    let [one, other] = said.map(|(value, earlier_round)| {
        let value = value.map(|value| Digest::of(value.as_bytes()));
        let choice = ConsensusChoice {
            earlier_round,
            value,
        };
        SignedChoice {
            earlier_round,
            signature: group.signers[1].sign_message(&place.message(&choice)),
            value,
        }
    });
    Evidence::Consensus(ConsensusEquivocation::new(place, one, other))
}

/// Messages of member 1 for two values.
pub fn two_messages(group: &TestGroup) -> Evidence {
    messages(group, (Prevote, 7), [ONE, OTHER])
}

fn accuse(group: &mut TestGroup, found: Evidence) -> StepOutcome {
    group.submit(&Command::Accuse(Box::new(found)))
}

fn convict(group: &mut TestGroup, by: usize, sizes: (u64, u64)) -> StepOutcome {
    let found = two_histories(group, &group.signers[by], sizes);
    accuse(group, found)
}

fn contradict(group: &mut TestGroup, step: ConsensusStep, said: [Choice; 2]) -> StepOutcome {
    let found = messages(group, (step, 7), said);
    accuse(group, found)
}

/// Two ballots that contradict each other.
fn ballots(one: Signed<Ballot>, other: Signed<Ballot>) -> Evidence {
    Evidence::Ballots(ContradictingBallots::of(one, other).unwrap())
}

/// The host rotates its keys, and takes the seeded key `number` as its machine key.
fn take_machine_key(group: &mut TestGroup, number: usize) -> Result<SeededKey, Refusal> {
    let (node, ledger) = (group.id(0), group.state.ledger);
    let machine = SeededKey::nth(SignatureMode::StandIn, number).of(node);
    let (signer, mut keys) = group.keys(Some(0));
    keys.machine_key = Some(machine.key().clone());
    let claim = KeyClaim {
        ledger,
        machine_key: keys.machine_key.clone(),
        node,
        voting_key: keys.voting_key.clone(),
    };
    keys.proof = signer.sign(claim).signature;
    let rotated_at = group.tick();
    let rotation = group.signers[0].sign(KeyRotation {
        keys,
        ledger,
        rotated_at,
    });
    group.submit(&Command::RotateKey(Box::new(rotation)))?;
    group.signers[0] = signer;
    Ok(machine)
}

/// Another ballot of a member, for the same instant.
fn other(group: &TestGroup, by: usize, ballot: &Signed<Ballot>, how: Decision) -> Signed<Ballot> {
    group.signers[by].sign(Ballot {
        decision: how,
        ..ballot.content().clone()
    })
}

/// An act by member 1 or by the host (member 0), while a vote is open.
type Act = fn(&mut TestGroup, ProposalId) -> StepOutcome;

#[rustfmt::skip]
pub const ACTS: &[(&str, Act, &str)] = &[
    ("two ballots for one instant", |group, on| {
        let one = group.ballot(1, on, Approve);
        let two = other(group, 1, &one, Reject);
        group.submit(&Command::Vote(one))?;
        group.submit(&Command::Vote(two))
    }, "detected"),
    ("two ballots for one instant, of which none was cast", |group, on| {
        let found = group.contradiction(1, on);
        accuse(group, found)
    }, "detected"),
    ("two ballots for one instant, signed before and after a change of its own key", |group, on| {
        let one = group.ballot(1, on, Approve);
        group.rotate(1)?;
        let two = other(group, 1, &one, Reject);
        accuse(group, ballots(one, two))
    }, "detected"),
    ("two histories of one length", |group, _| convict(group, 0, (9, 9)), "detected"),
    ("two histories of different length", |group, _| convict(group, 0, (5, 9)), "detected"),
    ("two histories, signed before the host changed its own key", |group, _| {
        let found = two_histories(group, &group.signers[0], (5, 9));
        group.rotate(0)?;
        accuse(group, found)
    }, "detected"),
    ("two histories, signed with a machine key that the host has changed since", |group, _| {
        let machine = take_machine_key(group, 901)?;
        let found = two_histories(group, &machine, (5, 9));
        take_machine_key(group, 902)?;
        accuse(group, found)
    }, "detected"),
    ("two proposals in a round of consensus", |group, _| contradict(group, Propose, [ONE, OTHER]), "detected"),
    ("two first votes in a round of consensus", |group, _| contradict(group, Prevote, [ONE, OTHER]), "detected"),
    ("two second votes, one of them for nothing", |group, _| contradict(group, Precommit, [ONE, (None, None)]), "detected"),

    ("a rejection for everybody and an approval for the host, a moment later", |group, on| {
        let one = group.ballot(1, on, Reject);
        let two = group.ballot(1, on, Approve);
        group.submit(&Command::Vote(two))?;
        group.submit(&Command::Vote(one))
    }, "vote.older"),
    ("evidence of what time explains", |group, on| {
        let Evidence::Ballots(found) = group.contradiction(1, on) else { unreachable!() };
        let second = group.ballot(1, on, Reject);
        accuse(group, Evidence::Ballots(ContradictingBallots { second, ..found }))
    }, "evidence.none"),
    ("evidence that says the same twice", |group, on| {
        let Evidence::Ballots(found) = group.contradiction(1, on) else { unreachable!() };
        accuse(group, Evidence::Ballots(ContradictingBallots { second: found.first.clone(), ..found }))
    }, "evidence.none"),
    ("evidence in its other order", |group, on| {
        let Evidence::Ballots(found) = group.contradiction(1, on) else { unreachable!() };
        accuse(group, Evidence::Ballots(ContradictingBallots { first: found.second, second: found.first }))
    }, "evidence.none"),
    ("evidence of which one half is forged", |group, on| {
        let one = group.ballot(2, on, Approve);
        let two = other(group, 1, &one, Reject);
        accuse(group, ballots(one, two))
    }, "statement.signature"),
    ("ballots that a thief signed before the group replaced the key", |group, on| {
        let found = group.contradiction(1, on);
        let keys = group.replace_key(1);
        group.pass(&[0, 2, 3], keys);
        accuse(group, found)
    }, "statement.signature"),
    ("ballots of the future, behind which the member could not vote any more", |group, on| {
        let now = group.now;
        group.now = now.saturating_add(Seconds::DAY);
        let found = group.contradiction(1, on);
        group.now = now;
        accuse(group, found)
    }, "statement.future"),
    ("a member signs the two histories that the host shows it", |group, _| convict(group, 1, (5, 9)), "evidence.not-host"),
    ("two histories of another term", |group, _| {
        let Evidence::Heads(mut found) = two_histories(group, &group.signers[0], (5, 9)) else { unreachable!() };
        found.origin.term += 1;
        accuse(group, Evidence::Heads(found))
    }, "evidence.not-host"),
    ("a history that only grew", |group, _| convict(group, 0, (3, 9)), "evidence.none"),
    ("the same value again, from an earlier round of consensus", |group, _| contradict(group, Propose, [ONE, (ONE.0, Some(0))]), "evidence.none"),
    ("a proposal of nothing", |group, _| contradict(group, Propose, [ONE, (None, None)]), "evidence.none"),
    ("a vote that names an earlier round", |group, _| contradict(group, Prevote, [ONE, (OTHER.0, Some(0))]), "evidence.none"),
    ("the last height that can be counted", |group, _| { let found = messages(group, (Prevote, (1 << 53) - 1), [ONE, OTHER]); accuse(group, found) }, "detected"),
    ("a height behind it", |group, _| { let found = messages(group, (Prevote, 1 << 53), [ONE, OTHER]); accuse(group, found) }, "evidence.none"),

    ("the same ballot twice", |group, on| {
        let ballot = Command::Vote(group.ballot(1, on, Approve));
        group.submit(&ballot)?;
        group.submit(&ballot)
    }, "nothing"),
    ("a third ballot for the same instant", |group, on| {
        let one = group.ballot(1, on, Approve);
        let others = [Reject, Abstain].map(|how| other(group, 1, &one, how));
        let [first, second] = others.map(|it| ballots(one.clone(), it));
        accuse(group, first)?;
        accuse(group, second)
    }, "nothing"),
    ("further histories of a host that is convicted", |group, _| {
        convict(group, 0, (5, 9))?;
        convict(group, 0, (7, 8))
    }, "nothing"),
];

#[test]
fn each_dishonest_act_is_recorded_refused_or_void() {
    for (name, act, expected) in ACTS {
        let mut group = TestGroup::of(&[1; 4]);
        let on = group.propose(0, actions::authorize("triage"));
        let found = match act(&mut group, on) {
            Ok(Some(Event::ByzantineDetected(_))) => "detected",
            Ok(Some(event)) => event.operation(),
            Ok(None) => "nothing",
            Err(refusal) => refusal.code(),
        };
        assert_eq!(found, *expected, "{name}");
        assert_eq!(group.present().len(), 4, "{name}: people judge");
    }
}

#[test]
fn two_ballots_of_one_instant_are_a_rejection_until_the_member_votes_again() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = group.propose(0, actions::authorize("triage"));
    let early = group.contradiction(1, grant);
    approve(&mut group, &[1], grant);
    let late = group.contradiction(1, grant);
    // Evidence that is dated before the member's latest ballot does not change its vote.
    for (found, counts) in [(early, (1, 0)), (late, (0, 1))] {
        accuse(&mut group, found).unwrap();
        let tally = group.state.tally(group.proposal(grant));
        assert_eq!((tally.approve, tally.reject), counts);
    }
    approve(&mut group, &[0], grant);
    assert_eq!(group.status(grant), Open);
    approve(&mut group, &[1], grant);
    assert_eq!(group.status(grant), Passed);
}

proptest! {
    #![proptest_config(crate::config(64))]

    /// A host or a thief resubmits earlier commands. Each is a duplicate or is refused, so no outcome changes
    /// (EVENT-4).
    #[test]
    fn a_resubmitted_command_has_no_effect(history in strategies::histories_with_grants(24)) {
        let mut group = history.play();
        for said in group.history.clone() {
            let Some(command) = Command::that_causes(&said.event) else { continue };
            let again = group.submit(&command);
            prop_assert!(!matches!(again, Ok(Some(_))), "{command:?}: {again:?}");
        }
    }

    /// Without a member's key, nobody can speak for it, even by copying its statements.
    #[test]
    fn a_statement_signed_with_another_key_is_refused(history in strategies::histories(16)) {
        let mut group = history.play();
        let thief = SeededKey::nth(SignatureMode::StandIn, 999);
        for said in group.history.clone() {
            let forged = match said.event {
                Event::ProposalCreated(it) => {
                    let mut proposal = it.content().clone();
                    proposal.created_at = group.now;
                    Command::Propose(thief.sign(proposal))
                }
                Event::VoteCast(it) => {
                    let mut ballot = it.content().clone();
                    ballot.cast_at = group.now;
                    Command::Vote(thief.sign(ballot))
                }
                _ => continue,
            };
            let refused = group.submit(&forged).unwrap_err();
            prop_assert_eq!(refused.code(), "statement.signature");
        }
    }
}
