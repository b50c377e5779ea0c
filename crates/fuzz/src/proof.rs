//! Proofs of inclusion and of consistency as JSON, against the recursive definition of RFC 6962.

use althing::internal::values::{ConsistencyProver, InclusionProver};
use althing::values::merkle::{ConsistencyProof, LeafHash, TreeRoot};
use althing::{Digest, InclusionProof};

use crate::oracle::sha256;

/// Proofs in trees of several sizes.
pub fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for (index, size) in [(0, 1), (2, 5), (7, 8), (1_000, 1_025)] {
        let inclusion = InclusionProver::new(index, size).map(|mut prover| {
            (0..size).for_each(|leaf| prover.push(LeafHash::of(&leaf.to_le_bytes())));
            serde_json::to_vec(&prover.finish().expect("all leaves"))
        });
        let consistency = ConsistencyProver::new(index + 1, size).map(|mut prover| {
            (0..size).for_each(|leaf| prover.push(LeafHash::of(&leaf.to_le_bytes())));
            serde_json::to_vec(&prover.finish().expect("all leaves"))
        });
        seeds.extend([inclusion, consistency].map(|it| it.expect("a place").expect("a text")));
    }
    seeds
}

/// A proof is written as it was read, and leads to the roots that the definition gives and no others.
pub fn run(bytes: &[u8]) -> bool {
    inclusion(bytes) | consistency(bytes)
}

fn inclusion(bytes: &[u8]) -> bool {
    let Ok(proof) = serde_json::from_slice::<InclusionProof>(bytes) else {
        return false;
    };
    let written = serde_json::to_string(&proof).expect("it was read");
    assert_eq!(serde_json::from_str(&written).ok(), Some(proof.clone()));
    let leaf = sha256(bytes);
    let mut path = proof.path();
    let root = included(proof.index(), proof.size(), leaf, &mut path);
    assert!(path.is_empty(), "a hash is left over");
    let leaf = LeafHash::from_digest(leaf);
    let size = proof.size();
    assert!(proof.proves(&leaf, &TreeRoot { size, root }));
    let root = other(root);
    assert!(!proof.proves(&leaf, &TreeRoot { size, root }));
    let (size, root) = (size + 1, other(root));
    assert!(!proof.proves(&leaf, &TreeRoot { size, root }));
    true
}

fn consistency(bytes: &[u8]) -> bool {
    let Ok(proof) = serde_json::from_slice::<ConsistencyProof>(bytes) else {
        return false;
    };
    let written = serde_json::to_string(&proof).expect("it was read");
    assert_eq!(serde_json::from_str(&written).ok(), Some(proof.clone()));
    let given = sha256(bytes);
    let mut path = proof.path();
    let (old, new) = continued(proof.from(), proof.to(), true, given, &mut path);
    assert!(path.is_empty(), "a hash is left over");
    let tree = |size, root| TreeRoot { size, root };
    let (from, to) = (proof.from(), proof.to());
    assert!(proof.proves(&tree(from, old), &tree(to, new)));
    assert!(!proof.proves(&tree(from, other(old)), &tree(to, new)));
    assert!(!proof.proves(&tree(from, old), &tree(to, other(new))));
    assert!(!proof.proves(&tree(from + 1, old), &tree(to, new)));
    assert!(!proof.proves(&tree(from, old), &tree(to + 1, new)));
    true
}

fn other(digest: Digest) -> Digest {
    let mut bytes = *digest.as_bytes();
    bytes[31] ^= 1;
    Digest::from_bytes(bytes)
}

fn node(left: Digest, right: Digest) -> Digest {
    sha256(&[&[1], left.as_bytes().as_slice(), right.as_bytes()].concat())
}

/// The largest power of two below `size`.
fn split(size: u64) -> u64 {
    let mut half = 1;
    while half * 2 < size {
        half *= 2;
    }
    half
}

fn last(path: &mut &[Digest]) -> Digest {
    let (last, rest) = path.split_last().expect("a hash is missing");
    *path = rest;
    *last
}

/// `PATH(m, D[n])`, upside down: the root that it leads to.
fn included(index: u64, size: u64, leaf: Digest, path: &mut &[Digest]) -> Digest {
    if size == 1 {
        return leaf;
    }
    let (half, sibling) = (split(size), last(path));
    if index < half {
        node(included(index, half, leaf, path), sibling)
    } else {
        node(sibling, included(index - half, size - half, leaf, path))
    }
}

/// `SUBPROOF(m, D[n], b)`, upside down: the two roots that it leads to.
fn continued(
    from: u64,
    to: u64,
    complete: bool,
    given: Digest,
    path: &mut &[Digest],
) -> (Digest, Digest) {
    if from == to {
        let root = if complete { given } else { last(path) };
        return (root, root);
    }
    let (half, sibling) = (split(to), last(path));
    if from <= half {
        let (old, new) = continued(from, half, complete, given, path);
        (old, node(new, sibling))
    } else {
        let (old, new) = continued(from - half, to - half, false, given, path);
        (node(sibling, old), node(sibling, new))
    }
}
