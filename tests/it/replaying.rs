//! Replay refuses every history that the rules would not have written, and names the entry.

use althing::chain::line::Head;
use althing::internal::ledger::replay_on_all_cores;
use althing::replay::{ReplayError, replay};
use althing::rules::action::Action;
use althing::rules::kind::Decision::Approve;
use althing::rules::{Command, DatedEvent};
use althing::testing::{StandInVerifier, TestGroup, actions, strategies};
use althing::values::key::{PublicKey, Signature, SignatureVerifier};
use althing::{Digest, Event, Signed};
use proptest::prelude::*;

/// A way to make a history differ from the one that the rules give.
#[derive(Debug, Clone, Copy)]
enum Forgery {
    /// A derived event, such as the result of a vote, is left out.
    LeftOut,
    /// A derived event is recorded later than it was due.
    PutOff,
    /// An entry is recorded twice.
    Repeated,
}

impl Forgery {
    /// Forges the entry at `index`, and returns the number of the entry that a replay has to refuse.
    fn apply(self, history: &mut Vec<DatedEvent>, index: usize) -> u64 {
        let number = index as u64 + 1;
        match self {
            Self::LeftOut => {
                history.remove(index);
                number
            }
            Self::PutOff => {
                history[index].at = history[index].at.next();
                number
            }
            Self::Repeated => {
                history.insert(index, history[index].clone());
                number + 1
            }
        }
    }
}

proptest! {
    #![proptest_config(crate::config(150))]

    #[test]
    fn an_omitted_delayed_or_repeated_event_is_refused_at_its_entry(
        history in strategies::histories_with_grants(12),
        forgery in prop::sample::select(vec![Forgery::LeftOut, Forgery::PutOff, Forgery::Repeated]),
        at in any::<prop::sample::Index>(),
    ) {
        let mut group = history.play();
        let followed = |index: &usize| !group.history[*index].event.is_cause();
        // Without its last entry, a history is still valid.
        let entries = 1..group.history.len() - 1;
        let entries: Vec<usize> = match forgery {
            Forgery::Repeated => entries.collect(),
            Forgery::LeftOut | Forgery::PutOff => entries.filter(followed).collect(),
        };
        if !entries.is_empty() {
            let expected = forgery.apply(&mut group.history, entries[at.index(entries.len())]);
            let error = replay(&group.bytes()[..], &StandInVerifier).unwrap_err();
            prop_assert_eq!(error.seq, expected, "{}", error);
            prop_assert!(error.problem.is_illegal(), "{}", error);
        }
    }
}

#[test]
fn each_forgery_has_a_code() {
    type Forge = fn(&mut Vec<DatedEvent>);
    // Founding, proposal, two ballots, the decision, the grant, another proposal.
    let mut honest = TestGroup::of(&[1, 1, 1]);
    honest.pass(&[0, 1], actions::authorize("triage"));
    honest.propose(0, actions::revoke("triage"));
    let cases: [(Forge, u64, &str); 7] = [
        (|it| drop(it.remove(0)), 1, "replay.founding"),
        (|it| it.insert(1, it[0].clone()), 2, "replay.founding"),
        (
            |it| it.insert(2, it[1].clone()),
            3,
            "replay.already-recorded",
        ),
        (|it| it.insert(3, it[4].clone()), 4, "replay.no-cause"),
        (|it| drop(it.remove(5)), 6, "replay.due"),
        (|it| it.swap(4, 5), 5, "replay.due"),
        (|it| it.insert(6, it[5].clone()), 7, "replay.no-cause"),
    ];
    for (number, (forge, seq, code)) in cases.into_iter().enumerate() {
        let mut group = honest.clone();
        forge(&mut group.history);
        let error = replay(&group.bytes()[..], &StandInVerifier).unwrap_err();
        assert_eq!((error.seq, error.code()), (seq, code), "{number}: {error}");
    }
}

/// A history with a signature of every kind.
fn signed() -> TestGroup {
    let mut group = TestGroup::of(&[1, 1, 1, 1]);
    group.rotate(2).unwrap();
    let open = group.propose(0, actions::authorize("triage"));
    let found = group.contradiction(3, open);
    group.submit(&Command::Accuse(Box::new(found))).unwrap();
    group.vote(0, open, Approve).unwrap();
    let regretted = group.propose(1, actions::authorize("other"));
    group.withdraw(1, regretted).unwrap();
    let new_key = group.replace_key(3);
    group.pass(&[0, 1, 2], new_key);
    let joins = group.add(1);
    group.pass(&[0, 1, 2], joins);
    group
}

/// The texts of all events with one character of one signature exchanged, each with the index of its event.
fn with_a_bad_signature(group: &TestGroup) -> Vec<(usize, Event)> {
    let mut changed = Vec::new();
    for (index, it) in group.history.iter().enumerate() {
        let (operation, data) = it.event.write().unwrap();
        for key in ["\"signature\":\"", "\"signatures\":[\""] {
            for (at, _) in data.match_indices(key) {
                let at = at + key.len() + 10;
                let other = if data.as_bytes()[at] == b'A' {
                    "B"
                } else {
                    "A"
                };
                let data = [&data[..at], other, &data[at + 1..]].concat();
                changed.push((index, Event::read(operation, &data).unwrap()));
            }
        }
    }
    changed
}

#[test]
fn a_bad_signature_anywhere_is_refused_at_its_entry_serially_and_in_parallel() {
    let honest = signed();
    let bad = with_a_bad_signature(&honest);
    assert_eq!(bad.len(), 16);
    for (index, event) in bad {
        let mut group = honest.clone();
        group.history[index].event = event;
        let bytes = group.bytes();
        let told = |error: &ReplayError| (error.seq, error.offset, error.code());
        let one = replay(&bytes[..], &StandInVerifier).unwrap_err();
        assert_eq!(
            (one.seq, one.code()),
            (index as u64 + 1, "statement.signature")
        );
        let all = replay_on_all_cores(|| Ok(&bytes[..]), &StandInVerifier, None).unwrap_err();
        assert!(
            matches!(&all, althing::LedgerError::Replay(all) if told(all) == told(&one)),
            "{all}"
        );
    }
}

/// Signatures are skipped only up to a head that was verified before, and only if its hash matches.
#[test]
fn signatures_are_checked_once() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    let good = group.bytes();
    let checked = replay(&good[..], &StandInVerifier).unwrap().head;
    let nobody = |checked| replay_on_all_cores(|| Ok(&good[..]), &NoSignature, checked);
    assert!(nobody(Some(checked)).is_ok());
    let other = Head {
        hash: Digest::ZERO,
        ..checked
    };
    for unknown in [None, Some(other), Some(Head::GENESIS)] {
        assert_eq!(nobody(unknown).unwrap_err().code(), "statement.signature");
    }
    group.pass(&[0, 1], actions::authorize("other"));
    let longer = group.bytes();
    let more = replay_on_all_cores(|| Ok(&longer[..]), &NoSignature, Some(checked));
    assert_eq!(more.unwrap_err().code(), "statement.signature");
}

/// Rejects every signature.
struct NoSignature;

impl SignatureVerifier for NoSignature {
    fn verify(&self, _: &PublicKey, _: &[u8], _: &Signature) -> bool {
        false
    }
}

/// The proof is a second signature, inside the proposal.
#[test]
fn a_key_without_proof_of_possession_is_refused_serially_and_in_parallel() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let Action::AddNode(mut member) = group.add(1) else {
        panic!("a newcomer");
    };
    member.keys.proof = group.signers[0].sign_message(b"something else");
    let draft = group.draft(0, Action::AddNode(member));
    let proposal: Signed<_> = group.signers[0].sign(draft);
    let event = Event::ProposalCreated(proposal);
    let at = group.now;
    group.record(at, event);
    let bytes = group.bytes();
    let one = replay(&bytes[..], &StandInVerifier).unwrap_err();
    let all = replay_on_all_cores(|| Ok(&bytes[..]), &StandInVerifier, None).unwrap_err();
    assert_eq!((one.code(), all.code()), ("key.claim", "key.claim"));
}
