//! Commands with one flaw each, at the end of a member's daily budget, and at the instants where an answer changes.

use althing::rules::action::{Action, GrantTerms};
use althing::rules::evidence::{ContradictingBallots, Evidence};
use althing::rules::statements::{KeyRotation, MemberKeys, RecordsAnchor, Withdrawal};
use althing::rules::{Command, Constitution};
use althing::testing::{SeededKey, TestGroup, actions};
use althing::{Ballot, Decision, Digest, LedgerId, Proposal, ProposalId, Seconds, Timestamp};
use proptest::prelude::*;
use proptest::sample::{Index, select};

use crate::companion::{Companion, live_many};

#[derive(Debug, Clone, Copy)]
enum Act {
    Propose,
    Admit,
    ReplaceKey,
    Vote,
    Withdraw,
    Equivocate,
    Rotate,
    Anchor,
}

/// A flaw that does not apply to an act leaves it valid.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Flaw {
    None,
    OtherLedger,
    OtherSigner,
    NextInstant,
    UnprovenKey,
    RegisteredKey,
}

#[derive(Debug, Clone)]
enum Step {
    Submit(usize, Act, Flaw),
    /// The clock moves to this many microseconds before a deadline, or the start or end of a grant or freeze.
    Approach(Index, u64),
}

fn steps() -> impl Strategy<Value = Step> {
    use Act::{Admit, Anchor, Equivocate, Propose, ReplaceKey, Rotate, Vote, Withdraw};
    use Flaw::{NextInstant, OtherLedger, OtherSigner, RegisteredKey, UnprovenKey};
    let acts = select(vec![
        Propose, Admit, ReplaceKey, Vote, Withdraw, Equivocate, Rotate, Anchor,
    ]);
    let flaws = select(vec![
        OtherLedger,
        OtherSigner,
        NextInstant,
        UnprovenKey,
        RegisteredKey,
    ]);
    let flaws = prop_oneof![Just(Flaw::None), flaws];
    prop_oneof![
        6 => (0..2_usize, acts, flaws).prop_map(|(by, act, flaw)| Step::Submit(by, act, flaw)),
        1 => (any::<Index>(), 0..=1_u64).prop_map(|(instant, lead)| Step::Approach(instant, lead)),
    ]
}

/// A group with a frozen model, a grant for a later period and an open vote by member 0, who has one statement left.
fn beginning() -> (TestGroup, ProposalId) {
    let mut group = TestGroup::of(&[1; 5]);
    let others = [2, 3, 4, 1];
    group.pass(&others, actions::authorize("frozen"));
    group.pass(&others, actions::freeze("frozen", 2));
    let terms = GrantTerms {
        duration_seconds: Some(Seconds::days(4)),
        not_before: Some(group.now.saturating_add(Seconds::days(3))),
        ..GrantTerms::unlimited(actions::model("later"))
    };
    group.pass(&others, Action::AuthorizeModel(terms));

    let open = group.propose(0, actions::authorize("open"));
    for _ in 0..98 {
        group.rotate(0).expect("within the budget");
    }
    (group, open)
}

fn instants(group: &TestGroup) -> Vec<Timestamp> {
    let state = &group.state;
    let grants = state
        .grants
        .iter()
        .flat_map(|(_, it)| [it.terms.not_before, it.expires_at]);
    let freezes = state.grants.freezes(group.now).map(|(_, it)| it.until);
    let deadlines = state.proposals.open().map(|it| it.deadline);
    let all = grants.flatten().chain(freezes).chain(deadlines);
    all.filter(|instant| *instant > group.now).collect()
}

/// New keys for a member or a newcomer, and their signer.
fn keys(group: &mut TestGroup, member: Option<usize>, flaw: Flaw) -> (SeededKey, MemberKeys) {
    let (signer, mut keys) = group.keys(member);
    match flaw {
        Flaw::UnprovenKey => keys.proof = group.keys(member).1.proof,
        Flaw::RegisteredKey => keys.machine_key = Some(group.signers[4].key().clone()),
        _ => {}
    }
    (signer, keys)
}

/// Returns the command and, for a rotation, the key that the member has if it is accepted.
fn command(
    group: &mut TestGroup,
    open: ProposalId,
    by: usize,
    act: Act,
    flaw: Flaw,
) -> (Command, Option<SeededKey>) {
    let node = group.id(by);
    let signer = group.signers[if flaw == Flaw::OtherSigner { 4 } else { by }].clone();
    let ledger = match flaw {
        Flaw::OtherLedger => LedgerId::of_founding("{}"),
        _ => group.state.ledger,
    };
    let draft = group.draft(by, actions::authorize("other"));
    let at = match flaw {
        Flaw::NextInstant => group.now.next(),
        _ => group.now,
    };

    let proposal = group.proposal(open).hash;
    let propose = |action| {
        Command::Propose(signer.sign(Proposal {
            action,
            created_at: at,
            ledger,
            ..draft.clone()
        }))
    };
    let ballot = |decision| {
        signer.sign(Ballot {
            cast_at: at,
            decision,
            ledger,
            proposal,
            rationale: Default::default(),
            voter: node,
        })
    };

    let command = match act {
        Act::Propose => propose(draft.action.clone()),
        Act::Admit => {
            let admission = Proposal::add_node("newcomer", keys(group, None, flaw).1, 1);
            propose(admission.build().expect("an admission").action)
        }
        Act::ReplaceKey => propose(Action::ReplaceKey {
            keys: Box::new(keys(group, Some(3), flaw).1),
        }),
        Act::Vote => Command::Vote(ballot(Decision::Approve)),
        Act::Withdraw => Command::Withdraw(signer.sign(Withdrawal {
            ledger,
            proposal,
            proposer: node,
            withdrawn_at: at,
        })),
        Act::Equivocate => {
            let found =
                ContradictingBallots::of(ballot(Decision::Approve), ballot(Decision::Reject));
            Command::Accuse(Box::new(Evidence::Ballots(found.expect("a contradiction"))))
        }
        Act::Rotate => {
            let (next, keys) = keys(group, Some(by), flaw);
            let rotation = signer.sign(KeyRotation {
                keys,
                ledger,
                rotated_at: at,
            });
            return (Command::RotateKey(Box::new(rotation)), Some(next));
        }
        Act::Anchor => Command::AnchorRecords(signer.sign(RecordsAnchor {
            anchored_at: at,
            ledger,
            log: "log".parse().expect("a name"),
            node,
            root: Digest::ZERO,
            size: group.state.entries,
        })),
    };
    (command, None)
}

#[test]
fn invalid_commands_and_exact_instants_end_the_same() {
    let (group, open) = beginning();
    let mut companion = Companion::of(&group, Constitution::default());
    companion.follow(&group, None);

    let live = |steps: Vec<Step>| {
        let mut group = group.clone();
        let mut companion = companion.clone();
        for step in steps {
            match step {
                Step::Submit(by, act, flaw) => {
                    let (command, next_key) = command(&mut group, open, by, act, flaw);
                    let refusal = group.submit(&command).err();
                    companion.follow(&group, refusal.as_ref());
                    if let (Some(key), None) = (next_key, refusal) {
                        group.signers[by] = key;
                    }
                }
                Step::Approach(index, lead) => {
                    let instants = instants(&group);
                    if !instants.is_empty() {
                        let micros = index.get(&instants).as_micros() - lead;
                        group.now = Timestamp::from_micros(micros).expect("a time");
                    }
                    group.settle();
                    companion.follow(&group, None);
                    companion.compare_answers(&group, 0);
                }
            }
        }
        companion
    };

    let codes = [
        "member.budget",
        "key.claim",
        "key.used",
        "statement.ledger",
        "statement.future",
        "statement.signature",
    ];
    live_many(
        prop::collection::vec(steps(), 8..24),
        live,
        &codes.map(|code| (code, 50)),
    );
}
