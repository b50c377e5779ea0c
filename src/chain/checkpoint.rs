//! Checkpoints: a ledger's size and Merkle root, signed by its members.
//!
//! A checkpoint is a signed note of C2SP tlog-checkpoint:
//!
//! ```text
//! althing/v1/<ledger id>/<term of the host>
//! <number of entries>
//! <Merkle root over the entry hashes, base64>
//!
//! — did:pqaid:… <base64 of key id, POSIX seconds (8 bytes, big endian) and ML-DSA signature>
//! ```
//!
//! Extension lines are not allowed, because the signatures would not cover them.

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::note::{NoteError, NoteSignature, SignedNote};
use crate::rules::record::HeadSigner;
use crate::rules::tree_head::{Cosignature, TreeHead, key_id};
use crate::values::digest::Digest;
use crate::values::id::NodeId;
use crate::values::key::{PublicKey, Signature, SignatureVerifier};
use crate::values::merkle::{MAX_SIZE, TreeRoot};

/// A tree head with its signatures, which have not been verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checkpoint {
    head: TreeHead,
    note: SignedNote,
}

/// The reason why a checkpoint can't be parsed or trusted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointError {
    /// It is not a signed note.
    #[error("no checkpoint: {0}")]
    Note(#[from] NoteError),
    /// The note's text is not a checkpoint.
    #[error("invalid checkpoint: line {line}: expected {expected}")]
    Line {
        /// The line's number, from 1.
        line: usize,
        /// The expected content.
        expected: &'static str,
    },
    /// A signature that is attributed to a member does not verify.
    #[error("the signature of {node} does not verify under its registered key")]
    Signature {
        /// The claimed signer.
        node: NodeId,
    },
}

impl CheckpointError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Note(_) | Self::Line { .. } => "checkpoint.malformed",
            Self::Signature { .. } => "checkpoint.signature",
        }
    }
}

/// The members who signed a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckpointEndorsement {
    /// The members whose signatures verify, in the order of their lines, with the times that they state, in seconds
    /// since 1970.
    pub signers: Vec<(NodeId, u64)>,
    /// Their weight.
    pub signed_weight: u64,
    /// The weight of all members.
    pub total_weight: u64,
    /// The number of signatures from keys that belong to no member. They are ignored.
    pub unknown: usize,
}

impl CheckpointEndorsement {
    /// Returns whether more than half of the weight has signed (CKPT-5). A failover can then drop these entries only if
    /// some member signs both histories.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        u128::from(self.signed_weight) * 2 > u128::from(self.total_weight)
    }
}

impl Checkpoint {
    /// A checkpoint that nobody has signed yet.
    ///
    /// # Errors
    /// [`CheckpointError::Line`] for a tree without entries, or with more than 2^53 − 1.
    pub fn unsigned(head: TreeHead) -> Result<Self, CheckpointError> {
        check_size(head.tree.size)?;
        let root = BASE64.encode(head.tree.root.as_bytes());
        let text = format!("{}\n{}\n{root}\n", head.origin, head.tree.size);
        Ok(Self {
            head,
            note: SignedNote::new(text)?,
        })
    }

    /// Reads a checkpoint (CKPT-2).
    ///
    /// # Errors
    /// [`CheckpointError`] if the bytes are not a checkpoint in canonical form.
    pub fn parse(bytes: &[u8]) -> Result<Self, CheckpointError> {
        let note = SignedNote::parse(bytes)?;
        let head = parse_text(note.text())?;
        Ok(Self { head, note })
    }

    /// Returns the signed tree head.
    #[must_use]
    pub const fn head(&self) -> &TreeHead {
        &self.head
    }

    /// The note.
    #[must_use]
    pub const fn note(&self) -> &SignedNote {
        &self.note
    }

    /// Adds a signature for `key`, without verifying it.
    ///
    /// # Errors
    /// [`NoteError::Duplicate`] if the key has signed already.
    pub fn sign(&mut self, cosignature: &Cosignature, key: &PublicKey) -> Result<(), NoteError> {
        let seconds = cosignature.posix_seconds.to_be_bytes();
        self.note.sign(NoteSignature {
            name: cosignature.signer.to_string(),
            key_id: key_id(cosignature.signer, key),
            signature: [seconds.as_slice(), cosignature.signature.as_bytes()].concat(),
        })
    }

    /// Returns the unverified signature for `key` of `node`, if there is a well-formed one (CKPT-3).
    #[must_use]
    pub fn cosignature_of(&self, node: NodeId, key: &PublicKey) -> Option<Cosignature> {
        let (name, id) = (node.to_string(), key_id(node, key));
        let mut lines = self.note.signatures().iter();
        let line = lines.find(|line| line.name == name && line.key_id == id)?;
        let (seconds, signature) = line.signature.split_first_chunk()?;
        Some(Cosignature {
            signer: node,
            posix_seconds: u64::from_be_bytes(*seconds),
            signature: Signature::new(signature).ok()?,
        })
    }

    /// Verifies the signatures and returns which of `members` have signed. Unknown keys are ignored, as signed-note
    /// requires, because witnesses may sign too and membership changes (CKPT-5).
    ///
    /// # Errors
    /// [`CheckpointError::Signature`] if a signature with a member's key id does not verify.
    pub fn endorsement(
        &self,
        members: &[HeadSigner],
        verifier: &dyn SignatureVerifier,
    ) -> Result<CheckpointEndorsement, CheckpointError> {
        let mut endorsement = CheckpointEndorsement {
            signers: Vec::new(),
            signed_weight: 0,
            // The list may come from a forged receipt, with any weights.
            total_weight: members
                .iter()
                .map(|member| member.weight.get())
                .fold(0, u64::saturating_add),
            unknown: 0,
        };

        let names = members.iter().map(|member| {
            let name = (member.node.to_string(), key_id(member.node, &member.key));
            (name, member)
        });
        let names: BTreeMap<(String, [u8; 4]), &HeadSigner> = names.collect();

        for line in self.note.signatures() {
            let Some(member) = names.get(&(line.name.clone(), line.key_id)) else {
                endorsement.unknown += 1;
                continue;
            };
            let node = member.node;
            let cosignature = self
                .cosignature_of(node, &member.key)
                .filter(|found| self.head.is_signed_by(found, &member.key, verifier))
                .ok_or(CheckpointError::Signature { node })?;
            endorsement.signers.push((node, cosignature.posix_seconds));
            endorsement.signed_weight = endorsement
                .signed_weight
                .saturating_add(member.weight.get());
        }
        Ok(endorsement)
    }
}

/// The bytes of the note.
impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.note.fmt(f)
    }
}

fn parse_text(text: &str) -> Result<TreeHead, CheckpointError> {
    let wrong = |line, expected| CheckpointError::Line { line, expected };
    let mut lines = text.lines();
    let mut next = |line, expected| lines.next().ok_or_else(|| wrong(line, expected));
    let expected = "the origin of a ledger, althing/v1/…/…";
    let origin = next(1, expected)?.parse().map_err(|_| wrong(1, expected))?;
    let size = parse_size(next(2, SIZE)?).ok_or_else(|| wrong(2, SIZE))?;
    let root = parse_root(next(3, ROOT)?).ok_or_else(|| wrong(3, ROOT))?;
    if lines.next().is_some() {
        return Err(wrong(4, "no extension line: no signature covers one"));
    }
    check_size(size)?;
    let tree = TreeRoot { size, root };
    Ok(TreeHead { origin, tree })
}

const SIZE: &str = "a number of entries from 1 to 9007199254740991";
const ROOT: &str = "a root of 32 bytes in base64";

/// Parses a number in canonical decimal form: only digits, without leading zeros.
pub(crate) fn parse_size(text: &str) -> Option<u64> {
    let digits = text.bytes().all(|byte| byte.is_ascii_digit());
    let canonical = digits && (text == "0" || !text.starts_with('0'));
    canonical.then(|| text.parse().ok()).flatten()
}

/// Parses a hash from base64.
pub(crate) fn parse_root(text: &str) -> Option<Digest> {
    let bytes = BASE64.decode(text).ok()?;
    Some(Digest::from_bytes(bytes.try_into().ok()?))
}

const fn check_size(size: u64) -> Result<(), CheckpointError> {
    if size == 0 || size > MAX_SIZE {
        return Err(CheckpointError::Line {
            line: 2,
            expected: SIZE,
        });
    }
    Ok(())
}
