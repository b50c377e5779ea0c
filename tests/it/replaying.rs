//! One history, one state, however it is read; and nothing in it that the rules don't give.

use std::io::{self, Read};

use althing::chain::line::Head;
use althing::ledger::{LedgerWriter, replay_on_all_cores};
use althing::replay::{ReplayError, replay};
use althing::rules::action::Action;
use althing::rules::kind::Decision::Approve;
use althing::rules::{Command, DatedEvent};
use althing::storage::{FileStore, LockTimeout, MemoryStore};
use althing::testing::{SignatureMode, StandInVerifier, TestGroup, actions, strategies};
use althing::values::key::{PublicKey, Signature, SignatureVerifier};
use althing::{Digest, Event, Signed};
use proptest::prelude::*;

/// Bytes that come in pieces of at most so many.
struct Pieces<'a>(&'a [u8], usize);

impl Read for Pieces<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let most = self.1.min(buffer.len());
        self.0.read(&mut buffer[..most])
    }
}

proptest! {
    #![proptest_config(crate::config(80))]

    #[test]
    fn every_history_leads_to_one_state(
        story in strategies::stories(40),
        piece in 1..20_000_usize,
    ) {
        let group = story.group();
        // A failover signs the entry hashes, so the entries before it cannot be batched differently.
        let writer = match group.state.term {
            0 => crate::write(group, SignatureMode::StandIn, MemoryStore::new()),
            _ => group.writer(),
        };
        for bytes in [group.bytes(), writer.store().bytes().to_vec()] {
            let one = replay(Pieces(&bytes, piece), &StandInVerifier).unwrap();
            let all = replay_on_all_cores(|| Ok(&bytes[..]), &StandInVerifier, None).unwrap();
            for replayed in [&one, &all] {
                prop_assert_eq!(&replayed.state, &group.state);
                prop_assert_eq!(replayed.state.hash(), group.state.hash());
            }
            prop_assert_eq!((one.head, &one.merkle), (all.head, &all.merkle));
        }
        // As it was written: the same entries in other batches have other hashes.
        let all = replay(writer.store().bytes(), &StandInVerifier).unwrap();
        prop_assert_eq!((&all.head, &all.merkle), (writer.head(), writer.merkle()));
    }
}

#[test]
fn a_ledger_in_files_leads_to_the_state_of_its_bytes() {
    let dir = tempfile::tempdir().unwrap();
    let mut group = TestGroup::of(&[3, 2, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    drop(group.writer_in(dir.path()));
    let store = FileStore::open(dir.path(), LockTimeout::No).unwrap();
    let writer = LedgerWriter::open(store, SignatureMode::StandIn.shared_verifier()).unwrap();
    assert_eq!(writer.state(), &group.state);
}

/// A way to write down another history than the rules give.
#[derive(Debug, Clone, Copy)]
enum Forgery {
    /// What followed is left out.
    LeftOut,
    /// What followed is recorded later than it was due.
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
    fn what_the_rules_do_not_give_is_refused_in_its_place(
        history in strategies::histories_with_grants(12),
        forgery in prop::sample::select(vec![Forgery::LeftOut, Forgery::PutOff, Forgery::Repeated]),
        at in any::<prop::sample::Index>(),
    ) {
        let mut group = history.play();
        let followed = |index: &usize| !group.history[*index].event.is_cause();
        // Nobody misses what was left out at the end.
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
fn a_bad_signature_anywhere_is_refused_at_its_entry_whoever_checks_it() {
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

/// An earlier check is told by its hash, and counts only up to there.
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

/// Takes no signature.
struct NoSignature;

impl SignatureVerifier for NoSignature {
    fn verify(&self, _: &PublicKey, _: &[u8], _: &Signature) -> bool {
        false
    }
}

/// A key's claim is signed, too, and stands within a statement.
#[test]
fn a_key_that_nobody_claimed_is_refused_whoever_checks_it() {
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
