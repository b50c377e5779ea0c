//! The message that a checkpoint signs: the head of the ledger's Merkle tree.
//!
//! For every ML-DSA parameter set, the signed message is the `cosigned_message` of C2SP tlog-cosignature, so that other
//! software can verify it. Its prefix differs from every statement's domain tag, so the two can't be confused. See
//! "Checkpoints" in the specification.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use crate::values::MAX_INTEGER;
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId};
use crate::values::key::{KeyAlgorithm, PublicKey, Signature, SignatureVerifier};
use crate::values::merkle::TreeRoot;
use crate::values::text::serde_as_text;

/// The ledger and term that a tree head belongs to, written `althing/v1/<ledger id>/<term>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LedgerOrigin {
    /// The ledger's id.
    pub ledger: LedgerId,
    /// The host's term.
    pub term: u64,
}

impl LedgerOrigin {
    const PREFIX: &'static str = "althing/v1/";
}

impl fmt::Display for LedgerOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}/{}", Self::PREFIX, self.ledger, self.term)
    }
}

/// The text is not a ledger origin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected althing/v1/, a ledger id, a slash and a term")]
pub struct ParseOriginError;

impl FromStr for LedgerOrigin {
    type Err = ParseOriginError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let ids = text.strip_prefix(Self::PREFIX).ok_or(ParseOriginError)?;
        let (ledger, number) = ids.split_once('/').ok_or(ParseOriginError)?;
        let ledger: Digest = ledger.parse().map_err(|_| ParseOriginError)?;
        let term: u64 = number.parse().map_err(|_| ParseOriginError)?;
        let origin = Self {
            ledger: LedgerId::from_digest(ledger),
            term,
        };
        // Refuse other spellings of the term, such as `03` and `+3`.
        (term <= MAX_INTEGER && term.to_string() == number)
            .then_some(origin)
            .ok_or(ParseOriginError)
    }
}

serde_as_text!(LedgerOrigin, "the origin of a ledger");

/// The size and root of a ledger's Merkle tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TreeHead {
    /// The ledger.
    pub origin: LedgerOrigin,
    /// The number of entries and the root over their hashes.
    pub tree: TreeRoot,
}

/// A node's signature over a [`TreeHead`], not verified yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cosignature {
    /// The claimed signer.
    pub signer: NodeId,
    /// When it was made, in seconds since 1970; at most 2^53 − 1.
    pub posix_seconds: u64,
    /// The signature.
    pub signature: Signature,
}

impl TreeHead {
    /// The bytes that `signer` signs at `posix_seconds`: `cosigned_message` of C2SP
    /// tlog-cosignature for a whole tree (CKPT-4).
    #[must_use]
    pub fn message(&self, signer: NodeId, posix_seconds: u64) -> Vec<u8> {
        let mut message = b"subtree/v1\n\0".to_vec();
        push_short(&mut message, &signer.to_string());
        message.extend(posix_seconds.to_be_bytes());
        push_short(&mut message, &self.origin.to_string());
        message.extend(0_u64.to_be_bytes());
        message.extend(self.tree.size.to_be_bytes());
        message.extend(self.tree.root.as_bytes());
        message
    }

    /// Returns whether `key` made `cosignature` over this tree head.
    #[must_use]
    pub fn is_signed_by(
        &self,
        cosignature: &Cosignature,
        key: &PublicKey,
        verifier: &dyn SignatureVerifier,
    ) -> bool {
        let Cosignature {
            signer,
            posix_seconds,
            signature,
        } = cosignature;
        let message = self.message(*signer, *posix_seconds);
        *posix_seconds <= MAX_INTEGER && verifier.verify(key, &message, signature)
    }
}

/// Appends a string, prefixed with its length in one byte. Node ids have 74 bytes, and origins at most 92.
fn push_short(message: &mut Vec<u8>, text: &str) {
    message.push(u8::try_from(text.len()).unwrap_or(u8::MAX));
    message.extend(text.as_bytes());
}

/// Returns the id of a key in a note's signature line: the first four bytes of the SHA-256 of the name, a line feed,
/// the signature type and the raw key (C2SP signed-note; CKPT-3).
#[must_use]
pub fn key_id(node: NodeId, key: &PublicKey) -> [u8; 4] {
    let name = node.to_string();
    let kind = signature_type(key.algorithm());
    let digest = Digest::of(&[name.as_bytes(), b"\n", kind, key.as_bytes()].concat());
    let [a, b, c, d, ..] = *digest.as_bytes();
    [a, b, c, d]
}

/// A member's checkpoint key as a C2SP signed-note verifier key (vkey), the form in which witnesses are configured.
#[must_use]
pub fn verifier_key(node: NodeId, key: &PublicKey) -> String {
    let id = u32::from_be_bytes(key_id(node, key));
    let material = [signature_type(key.algorithm()), key.as_bytes()].concat();
    format!("{node}+{id:08x}+{}", BASE64.encode(material))
}

/// The signature type of C2SP signed-note. ML-DSA-44 has one assigned; the others get the private
/// type 0xff, followed by a name that nobody else takes.
const fn signature_type(algorithm: KeyAlgorithm) -> &'static [u8] {
    match algorithm {
        KeyAlgorithm::MlDsa44 => b"\x06",
        KeyAlgorithm::MlDsa65 => b"\xffalthing/ml-dsa-65/subtree/v1",
        KeyAlgorithm::MlDsa87 => b"\xffalthing/ml-dsa-87/subtree/v1",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head() -> TreeHead {
        TreeHead {
            origin: LedgerOrigin {
                ledger: LedgerId::of_founding("{}"),
                term: 3,
            },
            tree: TreeRoot {
                size: 0x0102,
                root: Digest::of(b"root"),
            },
        }
    }

    fn node() -> NodeId {
        format!("did:pqaid:{}", "ab".repeat(32)).parse().unwrap()
    }

    #[test]
    fn an_origin_has_one_text() {
        let text = head().origin.to_string();
        assert_eq!(text.len(), 77);
        assert_eq!(text.parse(), Ok(head().origin));
        for bad in [
            text.to_uppercase(),
            text.replace("v1", "v2"),
            text.replace('/', " "),
            format!("{text}/"),
            text[..76].to_owned(),
            text[..75].to_owned(),
            text.replace("/3", "/03"),
            text.replace("/3", "/+3"),
            text.replace("/3", "/9007199254740992"),
            String::new(),
        ] {
            assert_eq!(bad.parse::<LedgerOrigin>(), Err(ParseOriginError), "{bad}");
        }
    }

    /// Builds the structure of C2SP tlog-cosignature independently of the code under test.
    #[test]
    fn the_message_is_a_cosigned_message() {
        let (name, origin, root) = (
            node().to_string(),
            head().origin.to_string(),
            Digest::of(b"root"),
        );
        let expected = [
            b"subtree/v1\n\0".as_slice(),
            &[74],
            name.as_bytes(),
            &[0, 0, 0, 0, 0x64, 0x18, 0x50, 0xcb],
            &[77],
            origin.as_bytes(),
            &[0; 8],
            &[0, 0, 0, 0, 0, 0, 1, 2],
            root.as_bytes(),
        ];
        assert_eq!(head().message(node(), 0x6418_50cb), expected.concat());
    }

    #[test]
    fn a_key_id_names_key_type_and_name() {
        let mut ids = std::collections::BTreeSet::new();
        let other = format!("did:pqaid:{}", "cd".repeat(32)).parse().unwrap();
        for algorithm in KeyAlgorithm::ALL {
            for byte in [0, 1] {
                let raw = vec![byte; algorithm.public_key_bytes()];
                let key = PublicKey::new(algorithm, &raw).unwrap();
                ids.extend([key_id(node(), &key), key_id(other, &key)]);
            }
        }
        assert_eq!(ids.len(), 12);
        let key = PublicKey::new(KeyAlgorithm::MlDsa44, &[7; 1312]).unwrap();
        let hashed = [node().to_string().as_bytes(), b"\n\x06", &[7; 1312]].concat();
        assert_eq!(key_id(node(), &key), Digest::of(&hashed).as_bytes()[..4]);
    }
}
