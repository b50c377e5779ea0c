//! Statements and foundings that the rules refuse.

use althing::Decision::Approve;
use althing::rules::evidence::Evidence;
use althing::rules::statements::{HostChange, KeyClaim, KeyRotation, MemberKeys, RecordsAnchor};
use althing::rules::{Command, Refusal};
use althing::testing::actions::authorize;
use althing::testing::{SignatureMode, StandInVerifier, StepOutcome, TestGroup, genesis};
use althing::{
    Ballot, Digest, Founding, Genesis, Policy, ProposalId, Requirement, Statement, Timestamp,
    Weight,
};

use super::super::{policy, requirement};
use super::{Attempt, HEAVIEST, STRANGER, TAKEN, elsewhere, key};

fn before(at: Timestamp) -> Timestamp {
    Timestamp::from_micros(at.as_micros() - 1).unwrap()
}

/// Member 0 opens a proposal, and `act` acts on it.
fn about(
    group: &mut TestGroup,
    act: fn(&mut TestGroup, ProposalId) -> StepOutcome,
) -> Option<Refusal> {
    let proposal = group.propose(0, authorize("triage"));
    act(group, proposal).err()
}

/// Member 1 casts a ballot that `change` has altered.
fn vote(group: &mut TestGroup, change: fn(&mut Ballot)) -> Option<Refusal> {
    let on = group.propose(0, authorize("triage"));
    let mut ballot = group.ballot(1, on, Approve).content().clone();
    change(&mut ballot);
    let signed = group.signers[1].sign(ballot);
    group.submit(&Command::Vote(signed)).err()
}

/// Member 0 anchors five records, and then submits a second anchor that `change` has altered.
fn anchor(group: &mut TestGroup, change: fn(&mut RecordsAnchor)) -> Option<Refusal> {
    let mut anchor = RecordsAnchor {
        anchored_at: group.now,
        ledger: group.state.ledger,
        log: "triage".parse().unwrap(),
        node: group.id(0),
        root: Digest::of(b"root"),
        size: 5,
    };
    let first = group.signers[0].sign(anchor.clone());
    group.submit(&Command::AnchorRecords(first)).unwrap();
    change(&mut anchor);
    let next = group.signers[0].sign(anchor);
    group.submit(&Command::AnchorRecords(next)).err()
}

/// Member 0 rotates to keys that `change` has altered.
fn rotate(group: &mut TestGroup, change: fn(&mut TestGroup, &mut MemberKeys)) -> Option<Refusal> {
    let (_, mut keys) = group.keys(Some(0));
    change(group, &mut keys);
    let rotation = KeyRotation {
        keys,
        ledger: group.state.ledger,
        rotated_at: group.now,
    };
    let signed = group.signers[0].sign(rotation);
    group.submit(&Command::RotateKey(Box::new(signed))).err()
}

/// Member 0 rotates its key until it has `left` statements left today.
fn spend(group: &mut TestGroup, left: u32) {
    let member = group.state.members.get(group.id(0)).unwrap();
    for _ in left..member.statements_left(group.now) {
        group.rotate(0).unwrap();
    }
}

fn accuse(group: &mut TestGroup, evidence: Evidence) -> StepOutcome {
    group.submit(&Command::Accuse(Box::new(evidence)))
}

/// The members `by` sign a failover to member 1 that `change` has altered.
fn elect(group: &mut TestGroup, by: &[usize], change: fn(&mut HostChange)) -> Option<Refusal> {
    let mut host = group.host_change(1);
    change(&mut host);
    group.submit(&group.election(host, by)).err()
}

/// Validates a founding by three members that `change` has altered and `signers` have signed.
fn found(change: fn(&mut Founding), signers: &[usize]) -> Option<Refusal> {
    let usual = genesis(&[1; 3], Policy::default(), SignatureMode::StandIn);
    let mut founding = usual.statement.content().clone();
    change(&mut founding);
    let statement = Statement::new(founding).unwrap();
    let message = statement.message();
    let signatures = signers.iter().map(|it| key(*it).sign_message(&message));
    let genesis = Genesis {
        signatures: signatures.collect(),
        statement,
    };
    genesis.validate(&StandInVerifier).err()
}

#[rustfmt::skip]
pub const STATEMENTS: &[(&str, Attempt, &str)] = &[
    ("a ballot", |group| vote(group, |_| {}), TAKEN),
    ("a ballot for another group", |group| vote(group, |it| it.ledger = elsewhere()), "statement.ledger"),
    ("a ballot of a stranger", |group| vote(group, |it| it.voter = key(STRANGER).node()), "member.unknown"),
    ("a ballot for somebody else", |group| vote(group, |it| it.voter = key(0).node()), "statement.signature"),
    ("a ballot of the next microsecond", |group| vote(group, |it| it.cast_at = it.cast_at.next()), "statement.future"),
    ("a ballot of the last microsecond", |group| vote(group, |it| it.cast_at = before(it.cast_at)), TAKEN),
    ("a ballot on nothing", |group| vote(group, |it| it.proposal = Digest::ZERO), "proposal.unknown"),
    ("a ballot on another statement of the same id", |group| vote(group, |it| {
        let mut hash = *it.proposal.as_bytes();
        hash[31] ^= 1;
        it.proposal = Digest::from_bytes(hash);
    }), "proposal.unknown"),
    ("a ballot after the deadline", |group| about(group, |group, on| {
        group.wait_days(7);
        group.vote(1, on, Approve)
    }), "vote.over"),
    ("a ballot on what was taken back", |group| about(group, |group, on| {
        group.withdraw(0, on)?;
        group.vote(1, on, Approve)
    }), "vote.over"),
    ("a ballot of who joined later", |group| about(group, |group, on| {
        let newcomer = group.add(1);
        group.pass(&[0, 1], newcomer);
        group.vote(3, on, Approve)
    }), "vote.electorate"),
    ("an older ballot after a newer one", |group| about(group, |group, on| {
        let older = group.ballot(1, on, Approve);
        group.vote(1, on, Approve)?;
        group.submit(&Command::Vote(older))
    }), "vote.older"),
    ("another host", |group| elect(group, &[0, 2], |_| {}), TAKEN),
    ("another host of another group", |group| elect(group, &[0, 2], |it| it.ledger = elsewhere()), "statement.ledger"),
    ("a stranger as host", |group| elect(group, &[0, 2], |it| it.host.node = key(STRANGER).node()), "member.unknown"),
    ("another host in this term", |group| elect(group, &[0, 2], |it| it.term = 0), "host.term"),
    ("another host of a much later term", |group| elect(group, &[0, 2], |it| it.term = 9), TAKEN),
    ("another host behind another history", |group| elect(group, &[0, 2], |it| it.root = Digest::ZERO), "host.history"),
    ("another host behind an older entry", |group| {
        group.rotate(0).unwrap();
        elect(group, &[0, 2], |it| it.size -= 1)
    }, "host.history"),
    ("another host by one of three", |group| elect(group, &[1], |_| {}), "host.weight"),
    ("another host with a bad signature", |group| {
        let election = group.election(group.host_change(1), &[0, 1, 2]);
        group.rotate(2).unwrap();
        let Command::ChangeHost(mut old) = election else { return None };
        old.statement = Statement::new(group.host_change(1)).unwrap();
        group.submit(&Command::ChangeHost(old)).err()
    }, "statement.signature"),
    ("taking one's proposal back", |group| about(group, |group, on| group.withdraw(0, on)), TAKEN),
    ("taking it back twice", |group| about(group, |group, on| {
        group.withdraw(0, on)?;
        group.withdraw(0, on)
    }), TAKEN),
    ("taking another's proposal back", |group| about(group, |group, on| group.withdraw(1, on)), "proposal.proposer"),
    ("taking back what one has voted on", |group| about(group, |group, on| {
        group.vote(0, on, Approve)?;
        group.withdraw(0, on)
    }), TAKEN),
    ("taking back what others have voted on", |group| about(group, |group, on| {
        group.vote(1, on, Approve)?;
        group.withdraw(0, on)
    }), "proposal.voted"),
    ("taking back what has passed", |group| {
        let passed = group.pass(&[0, 1], authorize("triage"));
        group.withdraw(0, passed).err()
    }, "vote.over"),
    ("a proposal of who was removed", |group| {
        group.pass(&[0, 1], group.remove(2));
        group.try_propose(2, authorize("triage")).err()
    }, "member.unknown"),
    ("the 101st statement of a day", |group| {
        (0..100).for_each(|_| drop(group.rotate(1).unwrap()));
        group.rotate(1).err()
    }, "member.budget"),
    ("a withdrawal as the last statement of a day", |group| about(group, |group, on| {
        spend(group, 1);
        group.withdraw(0, on)
    }), TAKEN),
    ("a withdrawal beyond the budget", |group| about(group, |group, on| {
        spend(group, 0);
        group.withdraw(0, on)
    }), "member.budget"),
    ("evidence beyond the budget", |group| {
        spend(group, 0);
        accuse(group, group.two_heads(0)).err()
    }, "member.budget"),
    ("an anchor beyond the budget", |group| {
        spend(group, 1);
        anchor(group, |it| it.size = 6)
    }, "member.budget"),
    ("evidence for another group", |group| accuse(group, TestGroup::of(&[1, 2]).two_heads(0)).err(), "statement.ledger"),
    ("evidence at the greatest height", |group| accuse(group, group.double_vote(0, HEAVIEST)).err(), TAKEN),
    ("evidence beyond the greatest height", |group| accuse(group, group.double_vote(0, HEAVIEST + 1)).err(), "evidence.none"),
    ("a rotation", |group| rotate(group, |_, _| {}), TAKEN),
    ("a rotation without proof of possession", |group| rotate(group, |group, keys| {
        keys.proof = group.keys(Some(0)).1.proof;
    }), "key.claim"),
    ("a rotation to another member's key, with its proof", |group| rotate(group, |group, keys| {
        keys.voting_key = key(1).key().clone();
        let (ledger, voting_key) = (group.state.ledger, keys.voting_key.clone());
        keys.proof = key(1).sign(KeyClaim { ledger, machine_key: None, node: keys.node, voting_key }).signature;
    }), "key.used"),
    ("an entry at the time of the last", |group| {
        group.rotate(0).unwrap();
        group.submit(&Command::RecordState).err()
    }, TAKEN),
    ("an entry before the last", |group| {
        group.rotate(0).unwrap();
        group.now = before(group.now);
        group.submit(&Command::RecordState).err()
    }, "entry.time"),
    ("a longer log", |group| anchor(group, |it| it.size = 6), TAKEN),
    ("the same log again", |group| anchor(group, |_| {}), TAKEN),
    ("another log of the same length", |group| anchor(group, |it| it.root = Digest::ZERO), "records.size"),
    ("a shorter log of another name", |group| anchor(group, |it| {
        it.log = "dosage".parse().unwrap();
        it.size = 1;
    }), TAKEN),
    ("a log of the future", |group| anchor(group, |it| it.anchored_at = it.anchored_at.next()), "statement.future"),
    ("a log for another group", |group| anchor(group, |it| it.ledger = elsewhere()), "statement.ledger"),
    ("a log for somebody else", |group| anchor(group, |it| it.node = key(1).node()), "statement.signature"),
];

#[rustfmt::skip]
pub const FOUNDINGS: &[(&str, Attempt, &str)] = &[
    ("a founding", |_| found(|_| {}, &[0, 1, 2]), TAKEN),
    ("a founding that one founder did not sign", |_| found(|_| {}, &[0, 1]), "founding.founders"),
    ("a founding that one founder signed for another", |_| found(|_| {}, &[0, 1, 1]), "statement.signature"),
    ("a founding by nobody", |_| found(|it| it.founders.clear(), &[]), "founding.founders"),
    ("a host that is no founder", |_| found(|it| it.host.node = key(STRANGER).node(), &[0, 1, 2]), "founding.founders"),
    ("one founder twice", |_| found(|it| it.founders[1].voting_key = key(0).key().clone(), &[0, 0, 2]), "founding.founders"),
    ("two founders of one name", |_| found(|it| it.founders[1].name = it.founders[0].name.clone(), &[0, 1, 2]), "founding.founders"),
    ("a machine with another's key", |_| found(|it| it.founders[1].machine_key = Some(key(0).key().clone()), &[0, 1, 2]), "founding.founders"),
    ("more weight than can be counted", |_| found(|it| {
        it.founders[1].weight = Weight::new(HEAVIEST - 1).unwrap();
    }, &[0, 1, 2]), "founding.founders"),
    ("a policy that can't stand", |_| found(|it| {
        it.policy = policy(Requirement { kinds: [].into(), ..requirement() });
    }, &[0, 1, 2]), "policy.invalid"),
];
