//! Receipts: from a file to an answer.
//!
//! Almost every changed byte breaks a hash, and nothing behind the hashes would ever be reached. So the bytes are read
//! twice: as they are, and as a forger would write them who can make any signature.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use althing::chain::line::{Head, Line, NewEntry, encode_batch};
use althing::internal::values::WholeTree;
use althing::keys::MlDsaVerifier;
use althing::receipts::{ReceiptQuestion, ReceiptTrust, TrustedGroup};
use althing::replay::UncheckedSignatures;
use althing::rules::record::{HeadSigner, StateRecord};
use althing::rules::tree_head::{Cosignature, LedgerOrigin, TreeHead};
use althing::testing::{SignatureMode, TestGroup};
use althing::values::key::{KeyAlgorithm, Signature};
use althing::values::merkle::LeafHash;
use althing::values::time::Seconds;
use althing::{Checkpoint, Context, Digest, Event, LedgerId, Receipt};

use crate::{oracle, story};

/// The story with real signatures, the same in each process.
pub static REAL: LazyLock<TestGroup> =
    LazyLock::new(|| story::tell(SignatureMode::Deterministic(KeyAlgorithm::MlDsa44)));

/// What its members have signed: the hashes of all entries.
static SIGNED: LazyLock<BTreeSet<Digest>> =
    LazyLock::new(|| REAL.entries().iter().map(|entry| entry.hash).collect());

/// The largest tree that is made up for a forgery.
const MAX_TREE: u64 = 4_096;

/// A checkpoint of the whole story that all members have signed.
pub fn checkpoint() -> Checkpoint {
    let writer = REAL.writer();
    let origin = LedgerOrigin {
        ledger: REAL.state.ledger,
        term: REAL.state.term,
    };
    let tree = writer.merkle().tree_root();
    let sign = |member: &HeadSigner, message: &[u8]| {
        let mut signers = REAL.signers.iter();
        let signer = signers.find(|it| *it.key() == member.key);
        signer.expect("a member's key").sign_message(message)
    };
    let members = REAL.state.head_signers();
    signed(TreeHead { origin, tree }, &members, sign).expect("a checkpoint")
}

fn signed(
    head: TreeHead,
    members: &[HeadSigner],
    sign: impl Fn(&HeadSigner, &[u8]) -> Signature,
) -> Option<Checkpoint> {
    let mut checkpoint = Checkpoint::unsigned(head).ok()?;
    for member in members {
        let cosignature = Cosignature {
            signer: member.node,
            posix_seconds: 7,
            signature: sign(member, &head.message(member.node, 7)),
        };
        checkpoint.sign(&cosignature, &member.key).ok()?;
    }
    Some(checkpoint)
}

/// One for each grant.
pub fn seeds() -> Vec<Vec<u8>> {
    let (ledger, checkpoint) = (REAL.bytes(), checkpoint());
    let receipt = |(grant, _)| {
        let checkpoint = checkpoint.clone();
        let receipt = Receipt::create(ledger.as_slice(), grant, None, checkpoint, &MlDsaVerifier);
        let receipt = receipt.expect("the story ends with a record");
        receipt.to_bytes().expect("it is small")
    };
    REAL.state.grants.iter().map(receipt).collect()
}

/// Checks that a parsed receipt encodes to the same bytes, and that it proves nothing that the members did not sign.
pub fn run(bytes: &[u8]) -> bool {
    let Ok(receipt) = Receipt::parse(bytes) else {
        return false;
    };
    let text = std::str::from_utf8(bytes).expect("it was read");
    assert!(oracle::is_canonical(text.trim_end_matches('\n')));
    let is_believed = is_believed(&receipt);
    forged(receipt).is_some_and(|forged| answers(&forged)) || is_believed
}

fn is_believed(receipt: &Receipt) -> bool {
    let members = ReceiptTrust::Group(TrustedGroup {
        ledger: REAL.state.ledger,
        members: REAL.state.head_signers(),
    });
    let Ok(believed) = receipt.verify(&members, &MlDsaVerifier) else {
        return false;
    };
    assert!(believed.basis.is_some_and(|it| 2 * it.signed > it.total));
    assert_eq!(receipt.group, REAL.state.group_summary());
    let mut entries = believed.entries.iter();
    assert!(entries.all(|entry| SIGNED.contains(&entry.hash)));
    true
}

/// Asks a receipt that is signed by everybody in it.
fn answers(receipt: &Receipt) -> bool {
    let Ok(unbelieved) = receipt.verify(&ReceiptTrust::Nobody, &UncheckedSignatures) else {
        return false;
    };
    let members = ReceiptTrust::Group(TrustedGroup {
        ledger: receipt.checkpoint.head().origin.ledger,
        members: receipt.group.members.clone(),
    });
    let believed = receipt.verify(&members, &UncheckedSignatures);
    for held in &receipt.held {
        let subject = &held.grant.terms.subject;
        let question = ReceiptQuestion {
            kind: held.grant.kind,
            subject,
            context: &Context::default(),
            now: unbelieved.as_of,
            max_age: Seconds::DAY,
        };
        assert!(
            unbelieved.check(&question).is_err(),
            "it names nobody to believe"
        );
        let mut freezes = receipt.group.freezes.iter();
        let is_frozen = freezes.any(|(it, until)| it.covers(subject) && question.now < *until);
        if let Ok(believed) = &believed {
            let verdict = believed.check(&question).expect("it is of now");
            assert!(!verdict.is_allowed() || !is_frozen);
        }
    }
    true
}

/// The receipt with a record of the state, hashes, paths and a checkpoint that fit what it says.
fn forged(mut receipt: Receipt) -> Option<Receipt> {
    let record = recorded(&mut receipt)?;
    let (ledger, tree) = chained(&mut receipt, &record)?;
    let term = receipt.checkpoint.head().origin.term;
    let head = TreeHead {
        origin: LedgerOrigin { ledger, term },
        tree: tree.tree_root(),
    };
    let any = Signature::new(b"any").ok()?;
    receipt.checkpoint = signed(head, &receipt.group.members, |_, _| any.clone())?;
    Some(receipt)
}

/// Puts the grants into a tree, and returns the record of it.
fn recorded(receipt: &mut Receipt) -> Option<String> {
    let last = receipt.held.iter().map(|it| it.index).max();
    let size = last.map_or(0, |last| last.saturating_add(1));
    let tree = tree(
        size,
        receipt.held.iter().map(|it| (it.index, it.grant.leaf())),
    )?;
    for held in &mut receipt.held {
        held.path = tree.prove(held.index).ok()?.path().to_vec();
    }
    let record = Event::StateRecorded(StateRecord {
        grants: tree.tree_root().root,
        grants_count: size,
        group: receipt.group.hash(),
    });
    Some(record.write().ok()?.1)
}

/// Puts the entries into a tree, the last one with the record, and returns it with the ledger that the first one founds.
fn chained(receipt: &mut Receipt, record: &str) -> Option<(LedgerId, WholeTree)> {
    let mut ledger = None;
    let mut leaves = Vec::new();
    let count = receipt.entries.len();
    for (number, entry) in (1..).zip(&mut receipt.entries) {
        let line = Line::decode(entry.line.as_bytes()).ok()?;
        let data = if number == count { record } else { line.data };
        if let Ok(Event::LedgerCreated(genesis)) = Event::read(line.operation, data) {
            ledger = Some(LedgerId::of_founding(genesis.statement.as_str()));
        }
        let before = Head {
            seq: line.seq - 1,
            hash: line.prev_hash,
        };
        let new = NewEntry {
            timestamp: line.timestamp,
            operation: line.operation.to_owned().into(),
            data: data.to_owned(),
        };
        let batch = encode_batch(&before, &[new]).ok()?;
        leaves.push((before.seq, LeafHash::of_entry(&batch.head().hash)));
        let text = String::from_utf8(batch.bytes().to_vec()).ok()?;
        entry.line = text.trim_end().to_owned();
    }
    let (last, _) = leaves.last()?;
    let tree = tree(last + 1, leaves.iter().copied())?;
    for (entry, (index, _)) in receipt.entries.iter_mut().zip(leaves) {
        entry.path = tree.prove(index).ok()?.path().to_vec();
    }
    Some((ledger?, tree))
}

/// A tree in which a few leaves are known, and the others are nothing.
fn tree(size: u64, known: impl Iterator<Item = (u64, LeafHash)>) -> Option<WholeTree> {
    let size = usize::try_from(size).ok().filter(|_| size <= MAX_TREE)?;
    let mut leaves = vec![LeafHash::of(b""); size];
    for (index, leaf) in known {
        *leaves.get_mut(usize::try_from(index).ok()?)? = leaf;
    }
    Some(WholeTree::over(leaves))
}

#[test]
fn the_seeds_are_believed() {
    for seed in seeds() {
        assert!(is_believed(&Receipt::parse(&seed).expect("a seed")));
    }
}
