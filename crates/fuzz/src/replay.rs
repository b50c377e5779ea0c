//! Whole ledgers: from bytes to a state, on one core and on all.
//!
//! Almost every changed byte breaks a hash, and nothing behind the hashes would ever be reached. So the bytes are read
//! twice: as they are, and with the chain made good again, which is what a forger would do.

use althing::PublicKey;
use althing::internal::ledger::replay_on_all_cores;
use althing::ledger::LedgerError;
use althing::replay::{ReplayError, replay};
use althing::testing::{SignatureMode, TestGroup};
use althing::values::key::{Signature, SignatureVerifier};

use crate::{oracle::with_good_hashes, story};

/// A founding, and the whole story.
pub fn seeds() -> Vec<Vec<u8>> {
    let story = story::tell(SignatureMode::StandIn);
    vec![TestGroup::of(&[1]).bytes(), story.bytes()]
}

/// Both ways come to the same state, or refuse the same entry at the same place for the same reason.
pub fn run(bytes: &[u8]) -> bool {
    compare(bytes) | compare(&with_good_hashes(bytes))
}

fn compare(ledger: &[u8]) -> bool {
    let plain = replay(ledger, &Judge);
    let fast = replay_on_all_cores(|| Ok(ledger), &Judge, None);
    match (plain, fast) {
        (Ok(plain), Ok(fast)) => {
            assert_eq!(plain.state, fast.state);
            assert_eq!(
                (plain.head, plain.merkle.root()),
                (fast.head, fast.merkle.root())
            );
            assert_eq!(plain.state.entries, plain.head.seq);
            assert_eq!(plain.merkle.size(), plain.head.seq);
            true
        }
        (Err(plain), Err(LedgerError::Replay(fast))) => {
            let reason = |it: &ReplayError| (it.code(), it.offset, it.to_string());
            assert_eq!(reason(&plain), reason(&fast));
            false
        }
        (plain, fast) => panic!("on one core: {plain:?}, on all: {fast:?}"),
    }
}

/// Accepts every signature that does not begin with a zero, so that the fuzzer can produce both valid and invalid ones.
struct Judge;

impl SignatureVerifier for Judge {
    fn verify(&self, _: &PublicKey, _: &[u8], signature: &Signature) -> bool {
        signature.as_bytes().first() != Some(&0)
    }
}
