//! Checkpoints: their encoding, the weight that has signed them, and the checkpoints that are refused.

use althing::chain::checkpoint::CheckpointError;
use althing::chain::note::NoteSignature;
use althing::rules::tree_head::{Cosignature, LedgerOrigin, TreeHead, key_id};
use althing::testing::{SeededKey, StandInVerifier, TestGroup};
use althing::values::key::Signature;
use althing::values::merkle::{MAX_SIZE, MerkleAccumulator, TreeRoot};
use althing::{Checkpoint, Digest, KeyAlgorithm, LedgerId, MlDsaVerifier, NodeId, SigningKey};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use proptest::prelude::*;

fn head(size: u64) -> TreeHead {
    TreeHead {
        origin: LedgerOrigin {
            ledger: LedgerId::of_founding("{}"),
            term: 3,
        },
        tree: TreeRoot {
            size,
            root: Digest::of(b"root"),
        },
    }
}

fn key(algorithm: KeyAlgorithm, number: u8) -> SigningKey {
    SigningKey::from_seed(algorithm, &[number; 32]).expect("a seed gives a key")
}

fn cosign(head: &TreeHead, key: &SigningKey, posix_seconds: u64) -> Cosignature {
    let signer = key.node_id();
    let message = head.message(signer, posix_seconds);
    Cosignature {
        signer,
        posix_seconds,
        signature: key.sign_message(&message).expect("a key signs"),
    }
}

#[test]
fn a_checkpoint_has_the_bytes_of_the_specification() {
    let checkpoint = Checkpoint::unsigned(head(12)).unwrap();
    let ledger = Digest::of(b"{}");
    let root = BASE64.encode(Digest::of(b"root").as_bytes());
    let text = format!("althing/v1/{ledger}/3\n12\n{root}\n");
    assert_eq!(checkpoint.to_string(), format!("{text}\n"));
    for algorithm in KeyAlgorithm::ALL {
        let key = key(algorithm, 1);
        let mut signed = checkpoint.clone();
        let cosignature = cosign(&head(12), &key, 1_679_315_147);
        signed.sign(&cosignature, key.public_key()).unwrap();
        let id = key_id(key.node_id(), key.public_key());
        let time = 1_679_315_147_u64.to_be_bytes();
        let bytes = [&id[..], &time, cosignature.signature.as_bytes()].concat();
        let line = format!("— {} {}\n", key.node_id(), BASE64.encode(bytes));
        assert_eq!(signed.to_string(), format!("{text}\n{line}"));
        let read = Checkpoint::parse(signed.to_string().as_bytes()).unwrap();
        assert_eq!(read, signed);
        let found = read
            .cosignature_of(key.node_id(), key.public_key())
            .unwrap();
        assert!(head(12).is_signed_by(&found, key.public_key(), &MlDsaVerifier));
    }
}

#[test]
fn only_canonical_checkpoints_parse() {
    let text = Checkpoint::unsigned(head(12)).unwrap().to_string();
    assert!(Checkpoint::parse(text.as_bytes()).is_ok());
    let root = BASE64.encode(Digest::of(b"root").as_bytes());
    for (changed, line) in [
        (text.replace("althing/v1", "althing/v2"), 1),
        (text.replace("/3\n", "/03\n"), 1),
        (text.replace("\n12\n", "\n012\n"), 2),
        (text.replace("\n12\n", "\n+12\n"), 2),
        (text.replace("\n12\n", "\n12 \n"), 2),
        (text.replace("\n12\n", "\n0\n"), 2),
        (text.replace("\n12\n", "\n-1\n"), 2),
        (text.replace("\n12\n", "\n9007199254740992\n"), 2),
        (text.replace("\n12\n", "\n99999999999999999999\n"), 2),
        (text.replace(&root, &root[..43]), 3),
        (text.replace(&root, &BASE64.encode([1; 31])), 3),
        (text.replace(&root, &BASE64.encode([1; 33])), 3),
        (text.replace(&root, &format!("{root}\nextension")), 4),
    ] {
        assert_ne!(changed, text);
        let error = Checkpoint::parse(changed.as_bytes()).expect_err(&changed);
        assert!(
            matches!(error, CheckpointError::Line { line: found, .. } if found == line),
            "{changed}: {error:?}"
        );
        assert_eq!(error.code(), "checkpoint.malformed");
    }
    for (size, is_one) in [
        (0, false),
        (1, true),
        (MAX_SIZE, true),
        (MAX_SIZE + 1, false),
    ] {
        assert_eq!(Checkpoint::unsigned(head(size)).is_ok(), is_one, "{size}");
    }
}

#[test]
fn a_signature_covers_every_field() {
    let key = key(KeyAlgorithm::MlDsa44, 1);
    let good = cosign(&head(12), &key, 7);
    let holds = |head: &TreeHead, cosignature: &Cosignature| {
        head.is_signed_by(cosignature, key.public_key(), &MlDsaVerifier)
    };
    assert!(holds(&head(12), &good));
    type Change = fn(&mut TreeHead, &mut Cosignature);
    let changes: [(&str, Change); 7] = [
        ("size", |head, _| head.tree.size += 1),
        ("root", |head, _| head.tree.root = Digest::ZERO),
        ("ledger", |head, _| {
            head.origin.ledger = LedgerId::of_founding("[]")
        }),
        ("term", |head, _| head.origin.term += 1),
        ("time", |_, by| by.posix_seconds += 1),
        ("signer", |_, by| {
            by.signer = format!("did:pqaid:{}", Digest::ZERO).parse().unwrap();
        }),
        ("signature", |_, by| {
            let mut bytes = by.signature.as_bytes().to_vec();
            bytes[99] ^= 1;
            by.signature = Signature::new(&bytes).unwrap();
        }),
    ];
    for (what, change) in changes {
        let (mut head, mut cosignature) = (head(12), good.clone());
        change(&mut head, &mut cosignature);
        assert!(!holds(&head, &cosignature), "{what}");
    }
    // A time that JSON can't carry would keep the signature out of evidence.
    assert!(!holds(&head(12), &cosign(&head(12), &key, 1 << 53)));
}

proptest! {
    #![proptest_config(crate::config(256))]

    #[test]
    fn no_bytes_make_the_reader_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let text = Checkpoint::unsigned(head(12)).unwrap().to_string();
        let _ = Checkpoint::parse(&[text.as_bytes(), &bytes].concat());
    }
}

/// The checkpoint of a group's whole ledger, signed by these keys.
pub fn checkpoint<'a>(
    group: &TestGroup,
    signers: impl IntoIterator<Item = &'a SeededKey>,
) -> Checkpoint {
    let mut tree = MerkleAccumulator::new();
    for entry in group.entries() {
        tree.push(&entry.hash);
    }
    let origin = LedgerOrigin {
        ledger: group.state.ledger,
        term: group.state.term,
    };
    let head = TreeHead {
        origin,
        tree: tree.tree_root(),
    };
    let mut checkpoint = Checkpoint::unsigned(head).unwrap();
    for key in signers {
        let cosignature = Cosignature {
            signer: key.node(),
            posix_seconds: 1,
            signature: key.sign_message(&head.message(key.node(), 1)),
        };
        checkpoint.sign(&cosignature, key.key()).unwrap();
    }
    checkpoint
}

/// The weight that signed a checkpoint, the total weight, the number of unknown signatures, and whether a majority
/// signed.
fn support(group: &TestGroup, checkpoint: &Checkpoint) -> (u64, u64, usize, bool) {
    let members = group.state.head_signers();
    let read = Checkpoint::parse(checkpoint.to_string().as_bytes()).unwrap();
    let found = read.endorsement(&members, &StandInVerifier).unwrap();
    assert_eq!(
        checkpoint.endorsement(&members, &StandInVerifier),
        Ok(found.clone())
    );
    let (signed, total) = (found.signed_weight, found.total_weight);
    (signed, total, found.unknown, found.is_settled())
}

#[test]
fn a_checkpoint_is_settled_when_more_than_half_of_the_weight_has_signed() {
    let group = TestGroup::of(&[2, 3, 5]);
    for (signers, signed, is_settled) in [
        (&[][..], 0, false),
        (&[0, 1], 5, false),
        (&[2], 5, false),
        (&[2, 0], 7, true),
        (&[0, 1, 2], 10, true),
    ] {
        let keys = signers.iter().map(|signer| &group.signers[*signer]);
        let checkpoint = checkpoint(&group, keys);
        assert_eq!(support(&group, &checkpoint), (signed, 10, 0, is_settled));
        let members = group.state.head_signers();
        let found = checkpoint.endorsement(&members, &StandInVerifier).unwrap();
        let expected: Vec<_> = signers.iter().map(|it| (group.id(*it), 1)).collect();
        assert_eq!(found.signers, expected);
    }
}

#[test]
fn signatures_from_unknown_keys_are_ignored() {
    let mut group = TestGroup::of(&[1, 1, 1, 1]);
    let signed = checkpoint(&group, &group.signers);
    // A witness, a name of a member with another key id, a key id with another name.
    let id = key_id(group.id(0), group.signers[0].key());
    let mut note = signed.note().clone();
    for (name, key_id) in [
        ("witness.example/w1".to_owned(), [1; 4]),
        (group.id(0).to_string(), [1; 4]),
        (format!("{}x", group.id(0)), id),
    ] {
        let signature = vec![1; 72];
        note.sign(NoteSignature {
            name,
            key_id,
            signature,
        })
        .unwrap();
    }
    let more = Checkpoint::parse(note.to_string().as_bytes()).unwrap();
    assert_eq!(support(&group, &more), (4, 4, 3, true));
    // A signature stops counting when its member is removed or rotates its key.
    let leaves = group.remove(2);
    group.pass(&[0, 1, 3], leaves);
    assert_eq!(support(&group, &signed), (3, 3, 1, true));
    group.rotate(1).unwrap();
    assert_eq!(support(&group, &signed), (2, 3, 2, true));
    group.rotate(0).unwrap();
    assert_eq!(support(&group, &signed), (1, 3, 3, false));
}

#[test]
fn a_checkpoint_with_an_invalid_member_signature_is_refused() {
    let group = TestGroup::of(&[1, 1, 1]);
    let node: NodeId = group.id(0);
    let refused = |text: &str| {
        let read = Checkpoint::parse(text.as_bytes()).unwrap();
        let error = read
            .endorsement(&group.state.head_signers(), &StandInVerifier)
            .unwrap_err();
        assert_eq!(error, CheckpointError::Signature { node });
        assert_eq!(error.code(), "checkpoint.signature");
    };
    let signed = checkpoint(&group, &group.signers).to_string();
    refused(&signed.replacen("\n1\n", "\n2\n", 1));
    // A signature that is too short to hold its timestamp.
    let mut note = checkpoint(&group, []).note().clone();
    note.sign(NoteSignature {
        name: node.to_string(),
        key_id: key_id(node, group.signers[0].key()),
        signature: vec![1; 7],
    })
    .unwrap();
    refused(&note.to_string());
}
