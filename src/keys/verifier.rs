//! ML-DSA signatures, checked by AWS-LC.

use aws_lc_rs::signature::{
    ML_DSA_44, ML_DSA_65, ML_DSA_87, PqdsaVerificationAlgorithm, UnparsedPublicKey,
};

use crate::values::key::{KeyAlgorithm, PublicKey, Signature, SignatureVerifier};

/// Checks ML-DSA signatures (FIPS 204, pure, with the empty context; KEY-1).
///
/// ```
/// use althing::values::key::{KeyAlgorithm, SignatureVerifier};
/// use althing::keys::{MlDsaVerifier, SigningKey};
///
/// let key = SigningKey::generate(KeyAlgorithm::MlDsa65)?;
/// let signature = key.sign_message(b"yes")?;
/// assert!(MlDsaVerifier.verify(key.public_key(), b"yes", &signature));
/// assert!(!MlDsaVerifier.verify(key.public_key(), b"no", &signature));
/// # Ok::<(), althing::keys::SigningKeyError>(())
/// ```
#[derive(Debug, Clone, Copy, Default)]
pub struct MlDsaVerifier;

impl SignatureVerifier for MlDsaVerifier {
    fn verify(&self, key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
        #[cfg(feature = "testing")]
        if super::seeded::stands_in_everywhere()
            && super::seeded::StandInVerifier.verify(key, message, signature)
        {
            return true;
        }
        let algorithm = key.algorithm();
        signature.as_bytes().len() == algorithm.signature_bytes()
            && UnparsedPublicKey::new(verification(algorithm), subject_public_key_info(key))
                .verify(message, signature.as_bytes())
                .is_ok()
    }
}

const fn verification(algorithm: KeyAlgorithm) -> &'static PqdsaVerificationAlgorithm {
    match algorithm {
        KeyAlgorithm::MlDsa44 => &ML_DSA_44,
        KeyAlgorithm::MlDsa65 => &ML_DSA_65,
        KeyAlgorithm::MlDsa87 => &ML_DSA_87,
    }
}

/// Encodes the key as DER (RFC 9881, section 4), the only form that AWS-LC parses unambiguously.
///
/// AWS-LC first tries raw bytes as DER, and ignores trailing data. The owner chooses the first 32 bytes of a raw key,
/// and can make them look like the DER header of a smaller key. Every other implementation would accept that key's
/// signatures, and this one would reject them.
pub(super) fn subject_public_key_info(key: &PublicKey) -> Vec<u8> {
    [spki_prefix(key.algorithm()).as_slice(), key.as_bytes()].concat()
}

/// Decodes a DER SubjectPublicKeyInfo; `None` unless it holds an ML-DSA key.
pub(super) fn key_of_subject_public_key_info(der: &[u8]) -> Option<PublicKey> {
    KeyAlgorithm::ALL.into_iter().find_map(|algorithm| {
        let raw = der.strip_prefix(&spki_prefix(algorithm))?;
        PublicKey::new(algorithm, raw).ok()
    })
}

/// Everything before the raw key: `SEQUENCE { SEQUENCE { OID id-ml-dsa-NN }, BIT STRING }`.
const fn spki_prefix(algorithm: KeyAlgorithm) -> [u8; 22] {
    let (outer, oid, inner) = match algorithm {
        KeyAlgorithm::MlDsa44 => ([0x05, 0x32], 0x11, [0x05, 0x21]),
        KeyAlgorithm::MlDsa65 => ([0x07, 0xb2], 0x12, [0x07, 0xa1]),
        KeyAlgorithm::MlDsa87 => ([0x0a, 0x32], 0x13, [0x0a, 0x21]),
    };
    [
        0x30, 0x82, outer[0], outer[1], 0x30, 0x0b, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03,
        0x04, 0x03, oid, 0x03, 0x82, inner[0], inner[1], 0x00,
    ]
}
