//! Replay refuses any damage to a ledger's bytes, and names the damaged line.

use althing::chain::line::{Head, MAX_LINE_BYTES};
use althing::replay::{Replay, ReplayError, ReplayProblem, ReplayResult, replay};
use althing::rules::Command;
use althing::storage::{EntryStore as _, MemoryStore};
use althing::testing::{
    ByteTampering, SignatureMode, StandInVerifier, TestGroup, actions, strategies,
};
use althing::{KeyAlgorithm, Policy, SignatureVerifier};
use proptest::prelude::*;

fn lines(ledger: &[u8]) -> Vec<&[u8]> {
    ledger.split_inclusive(|byte| *byte == b'\n').collect()
}

fn without_line_feed(line: &[u8]) -> &[u8] {
    line.strip_suffix(b"\n").expect("a whole line")
}

/// Flips `bits` of every byte of every line, one at a time.
///
/// A refused line changes nothing, so one replay can be fed every damaged version of a line and then the intact one.
/// Reaching the same state shows that no damaged line was accepted.
fn flip_everything(group: &TestGroup, verifier: &dyn SignatureVerifier, bits: &[u8]) {
    let mut replay = Replay::new(verifier);
    for (number, line) in lines(&group.bytes()).into_iter().enumerate() {
        let line = without_line_feed(line);
        let mut damaged = line.to_vec();
        for byte in 0..line.len() {
            for bit in bits {
                damaged[byte] ^= 1 << bit;
                let refused = replay.entry(&damaged);
                let error = refused.expect_err("a damaged line is refused");
                assert_eq!(error.seq, number as u64 + 1, "byte {byte}, bit {bit}");
                assert!(
                    matches!(*error.problem, ReplayProblem::Chain(_)),
                    "byte {byte}, bit {bit} got as far as {error}"
                );
                damaged[byte] = line[byte];
            }
        }
        replay.entry(line).expect("the whole line is taken");
    }
    let replayed = replay.finish().expect("a whole ledger");
    assert_eq!(replayed.state, group.state);
}

#[test]
fn flipping_any_byte_of_a_signed_ledger_is_refused_at_its_line() {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let mut group = TestGroup::signing(signatures, Policy::default(), &[1]);
    group.propose(0, actions::authorize("triage"));
    flip_everything(&group, signatures.verifier(), &[0, 7]);
}

#[test]
fn flipping_any_bit_of_a_small_ledger_is_refused_at_its_line() {
    let mut group = TestGroup::of(&[1]);
    group.propose(0, actions::authorize("triage"));
    flip_everything(&group, &StandInVerifier, &[0, 1, 2, 3, 4, 5, 6, 7]);
}

fn read(bytes: &[u8]) -> Result<ReplayResult, ReplayError> {
    replay(bytes, &StandInVerifier)
}

/// A ledger with several batches, the fourth and the last of several lines.
fn ledger() -> Vec<u8> {
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    let open = group.propose(1, actions::revoke("triage"));
    let found = group.contradiction(2, open);
    group.submit(&Command::Accuse(Box::new(found))).unwrap();
    group.wait_days(1);
    group.propose(1, actions::authorize("other"));
    let writer = crate::write(&group, SignatureMode::StandIn, MemoryStore::new());
    writer.store().bytes().to_vec()
}

#[test]
fn a_flipped_line_feed_is_refused() {
    let ledger = ledger();
    let mut end = 0;
    for (number, line) in lines(&ledger).iter().enumerate() {
        end += line.len();
        for bit in 0..8 {
            let flip = ByteTampering::FlipBit { byte: end - 1, bit };
            let error = read(&flip.apply(&ledger)).expect_err("two lines in one");
            assert_eq!(error.seq, number as u64 + 1);
        }
    }
}

#[test]
fn deleting_duplicating_swapping_and_inserting_lines_is_refused_where_it_starts() {
    let ledger = ledger();
    let count = lines(&ledger).len();
    let refused = |tampering: ByteTampering| {
        let damaged = tampering.apply(&ledger);
        let Some(seq) = ByteTampering::first_difference(&ledger, &damaged) else {
            return;
        };
        let error = read(&damaged).expect_err("a damaged ledger");
        // All lines start alike, so the first differing byte is always in the misplaced line.
        assert_eq!(error.seq, seq, "{tampering:?}: {error}");
    };
    for line in 0..count {
        if line + 1 < count {
            refused(ByteTampering::DeleteLine(line));
        }
        refused(ByteTampering::DuplicateLine(line));
        for other in 0..count {
            refused(ByteTampering::SwapLines(line, other));
        }
        for before in 0..=count {
            refused(ByteTampering::InsertLine { line, before });
        }
    }
}

#[test]
fn a_ledger_cut_anywhere_is_torn_unless_it_ends_with_a_batch() {
    let whole = ledger();
    let (mut batches, mut torn) = (0, 0);
    let near_line_feed = |at: usize| whole[at.saturating_sub(2)..=at].contains(&b'\n');
    // Every place around a line's end, and every seventh byte in between.
    for at in (1..whole.len()).filter(|at| at % 7 == 0 || near_line_feed(*at)) {
        let cut = ByteTampering::Truncate(at).apply(&whole);
        let complete_lines = cut.iter().filter(|byte| **byte == b'\n').count() as u64;
        match (read(&cut), MemoryStore::from_bytes(cut.clone())) {
            (Ok(replayed), Ok(_)) => {
                // The chain alone can't show that later batches are gone.
                assert_eq!(replayed.head.seq, complete_lines);
                batches += 1;
            }
            (Err(error), Err(refusal)) => {
                assert_eq!(
                    error.code(),
                    "replay.incomplete-batch",
                    "byte {at}: {error}"
                );
                assert_eq!(error.seq, complete_lines + 1, "byte {at}");
                assert_eq!(refusal.code, "tail.torn", "byte {at}");
                torn += 1;
            }
            (replayed, opened) => panic!("byte {at}: {replayed:?}, {opened:?}"),
        }
    }
    assert_eq!(
        batches, 6,
        "the founding and five of the six batches after it"
    );
    assert!(torn > batches);
}

#[test]
fn corruption_is_not_mistaken_for_a_torn_tail() {
    let ledger = ledger();
    let count = lines(&ledger).len();
    for line in 0..count - 1 {
        for tampering in [
            ByteTampering::DeleteLine(line),
            ByteTampering::DuplicateLine(line),
            ByteTampering::SwapLines(line, line + 1),
        ] {
            let refusal = MemoryStore::from_bytes(tampering.apply(&ledger)).unwrap_err();
            assert_ne!(refusal.code, "tail.torn", "{tampering:?}: {refusal}");
        }
    }
}

#[test]
fn extra_bytes_between_lines_are_refused() {
    let ledger = ledger();
    let long = [&[b' '; MAX_LINE_BYTES + 1][..], b"\n"].concat();
    for between in [
        &b"\n"[..],
        b" \n",
        b"{}\n",
        b"\0\0\0\n",
        b"\xef\xbb\xbf",
        b"\r\n",
        b"\xff\n",
        &long,
    ] {
        let mut end = 0;
        for (number, line) in lines(&ledger).iter().enumerate() {
            let damaged = [&ledger[..end], between, &ledger[end..]].concat();
            assert_eq!(read(&damaged).unwrap_err().seq, number as u64 + 1);
            end += line.len();
        }
    }
}

#[test]
fn an_empty_ledger_does_not_replay() {
    let error = read(b"").unwrap_err();
    assert_eq!((error.code(), error.seq), ("replay.incomplete-batch", 1));
    let empty = MemoryStore::from_bytes(Vec::new()).expect("no batch is whole");
    assert_eq!(*empty.head(), Head::GENESIS);
}

proptest! {
    #![proptest_config(crate::config(150))]

    #[test]
    fn no_damage_to_any_ledger_goes_unnoticed(
        (ledger, damaged) in strategies::tampered_ledgers(12),
    ) {
        let seq = ByteTampering::first_difference(&ledger, &damaged).expect("they differ");
        match read(&damaged) {
            Err(error) => prop_assert_eq!(error.seq, seq),
            // Only the end is missing, after a whole batch.
            Ok(replayed) => {
                prop_assert!(ledger.starts_with(&damaged));
                prop_assert_eq!(replayed.head.seq + 1, seq);
            }
        }
    }

    /// Bytes from outside never make a replay panic.
    #[test]
    fn arbitrary_lines_are_refused(
        noise in proptest::collection::vec(any::<u8>(), 0..300),
        text in "\\PC{0,200}",
    ) {
        prop_assert!(read(&noise).is_err());
        let line = text + "\n";
        prop_assert!(read(line.as_bytes()).is_err());
    }
}
