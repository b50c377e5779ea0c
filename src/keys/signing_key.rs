//! Secret keys.

use std::fmt;

use aws_lc_rs::signature::{
    KeyPair as _, ML_DSA_44_SIGNING, ML_DSA_65_SIGNING, ML_DSA_87_SIGNING, PqdsaKeyPair,
    PqdsaSigningAlgorithm,
};
use pkcs8::{ObjectIdentifier, PrivateKeyInfoRef};
use zeroize::Zeroizing;

use super::JournalError;
use super::signer::SignerProgram;
use crate::rules::statement::{Signed, Statement, StatementContent};
use crate::values::id::NodeId;
use crate::values::key::{KeyAlgorithm, ParseKeyError, PublicKey, Signature};

/// The length of the seed that a key pair is derived from (FIPS 204, algorithm 6), in bytes.
pub(crate) const SEED_BYTES: usize = 32;

/// A public key and the means to sign for it: a secret, which is wiped when the value is dropped, or a
/// [signer program](super::KeyStore::import_with_signer).
pub struct SigningKey {
    source: SignatureSource,
    public_key: PublicKey,
    /// The well-known seed of a simulated member, whose signatures must repeat.
    #[cfg(feature = "seeded-keys")]
    pub(super) public_seed: Option<[u8; SEED_BYTES]>,
}

enum SignatureSource {
    Secret(PqdsaKeyPair),
    Program(SignerProgram),
}

/// The cryptographic library refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SigningKeyError {
    /// Key generation failed, for example because the system has no randomness.
    #[error("could not generate a {0} key")]
    Generate(KeyAlgorithm),
    /// The bytes are not PKCS#8 in seed form.
    #[error("expected a PKCS#8 private key for ML-DSA in the seed form of RFC 9881")]
    Malformed,
    /// No signature could be made.
    #[error("could not sign")]
    Sign,
    /// The key could not be written as PKCS#8.
    #[error("could not encode the private key")]
    Encode,
    /// The library handed back a key or signature of an impossible size.
    #[error(transparent)]
    Size(#[from] ParseKeyError),
}

impl SigningKey {
    /// Makes a new key from the system's randomness.
    ///
    /// # Errors
    /// [`SigningKeyError::Generate`] if the system gives none.
    pub fn generate(algorithm: KeyAlgorithm) -> Result<Self, SigningKeyError> {
        let pair = PqdsaKeyPair::generate(signing(algorithm))
            .map_err(|_| SigningKeyError::Generate(algorithm))?;
        Self::of_pair(algorithm, pair)
    }

    /// Derives the key of a seed, always the same one.
    ///
    /// Use this only in tests and simulations, because anyone who knows the seed has the key. Real keys come from
    /// [`generate`](Self::generate).
    ///
    /// # Errors
    /// [`SigningKeyError::Generate`] if the library refuses the seed.
    pub fn from_seed(
        algorithm: KeyAlgorithm,
        seed: &[u8; SEED_BYTES],
    ) -> Result<Self, SigningKeyError> {
        let pair = PqdsaKeyPair::from_seed(signing(algorithm), seed)
            .map_err(|_| SigningKeyError::Generate(algorithm))?;
        Self::of_pair(algorithm, pair)
    }

    /// Reads PKCS#8 DER that holds the seed alone, as [`to_pkcs8_der`](Self::to_pkcs8_der) writes.
    ///
    /// # Errors
    /// [`SigningKeyError::Malformed`] for anything else: other algorithms, expanded keys,
    /// attributes, bytes after the end.
    pub fn from_pkcs8_der(der: &[u8]) -> Result<Self, SigningKeyError> {
        let key = Self::from_foreign_pkcs8_der(der)?;
        if key.to_pkcs8_der()?.as_slice() != der {
            return Err(SigningKeyError::Malformed);
        }
        Ok(key)
    }

    /// Also reads the form with both the seed and the expanded key, which OpenSSL writes by default.
    pub(super) fn from_foreign_pkcs8_der(der: &[u8]) -> Result<Self, SigningKeyError> {
        let malformed = SigningKeyError::Malformed;
        let info = PrivateKeyInfoRef::try_from(der).map_err(|_| malformed)?;
        let algorithm = algorithm_of(info.algorithm.oid).ok_or(malformed)?;
        let pair = PqdsaKeyPair::from_pkcs8(signing(algorithm), der).map_err(|_| malformed)?;
        let key = Self::of_pair(algorithm, pair)?;
        // A key without its seed could sign, but could not be stored.
        key.to_pkcs8_der().map_err(|_| malformed)?;
        Ok(key)
    }

    /// Writes the key as PKCS#8 DER in seed form (RFC 9881, section 6), which OpenSSL 3.5 reads.
    ///
    /// # Errors
    /// [`SigningKeyError::Encode`] if the library can't, or a signer program has the secret.
    pub fn to_pkcs8_der(&self) -> Result<Zeroizing<Vec<u8>>, SigningKeyError> {
        let SignatureSource::Secret(pair) = &self.source else {
            return Err(SigningKeyError::Encode);
        };
        let document = pair.to_pkcs8v1().map_err(|_| SigningKeyError::Encode)?;
        Ok(Zeroizing::new(document.as_ref().to_vec()))
    }

    fn of_pair(algorithm: KeyAlgorithm, pair: PqdsaKeyPair) -> Result<Self, SigningKeyError> {
        let public_key = PublicKey::new(algorithm, pair.public_key().as_ref())?;
        Ok(Self::new(SignatureSource::Secret(pair), public_key))
    }

    pub(super) const fn of_program(program: SignerProgram, public_key: PublicKey) -> Self {
        Self::new(SignatureSource::Program(program), public_key)
    }

    const fn new(source: SignatureSource, public_key: PublicKey) -> Self {
        Self {
            source,
            public_key,
            #[cfg(feature = "seeded-keys")]
            public_seed: None,
        }
    }

    /// The public key.
    #[must_use]
    pub const fn public_key(&self) -> &PublicKey {
        &self.public_key
    }

    /// The id of the node that has this as its *first* key. A node keeps its id when it rotates
    /// to another key.
    #[must_use]
    pub fn node_id(&self) -> NodeId {
        NodeId::of_first_key(&self.public_key)
    }

    /// Signs bytes as they are, with the empty FIPS 204 context. Randomized: every call gives
    /// another signature.
    ///
    /// For a ledger, sign a [`Statement`] instead, which binds the signature to its purpose.
    ///
    /// # Errors
    /// [`SigningKeyError::Sign`] if the library can't, or a signer program fails.
    /// [`JournaledKey`](crate::ledger::signing::JournaledKey)'s methods also say why the program failed.
    pub fn sign_message(&self, message: &[u8]) -> Result<Signature, SigningKeyError> {
        self.try_sign_message(message).map_err(|error| match error {
            JournalError::Key(error) => error,
            _ => SigningKeyError::Sign,
        })
    }

    /// As [`sign_message`](Self::sign_message), but the error says why a signer program failed.
    pub(crate) fn try_sign_message(&self, message: &[u8]) -> Result<Signature, JournalError> {
        match &self.source {
            SignatureSource::Secret(pair) => Ok(self.sign_with_secret(pair, message)?),
            SignatureSource::Program(program) => {
                program
                    .sign(&self.public_key, message)
                    .map_err(|source| JournalError::Signer {
                        program: program.path.clone(),
                        source,
                    })
            }
        }
    }

    fn sign_with_secret(
        &self,
        pair: &PqdsaKeyPair,
        message: &[u8],
    ) -> Result<Signature, SigningKeyError> {
        #[cfg(feature = "testing")]
        if super::seeded::stands_in_everywhere() {
            let digest = super::seeded::stand_in(&self.public_key, message);
            return Ok(Signature::new(&digest)?);
        }
        #[cfg(feature = "seeded-keys")]
        if let Some(seed) = &self.public_seed {
            let bytes = super::seeded::sign_deterministically(seed, message);
            return Ok(Signature::new(&bytes)?);
        }

        let mut bytes = vec![0; self.public_key.algorithm().signature_bytes()];
        let written = pair
            .sign(message, &mut bytes)
            .map_err(|_| SigningKeyError::Sign)?;
        bytes.truncate(written);
        Ok(Signature::new(&bytes)?)
    }

    /// Signs a statement, bound to its kind's domain.
    ///
    /// Ballots, checkpoints and consensus votes go through the [signing
    /// journal](super::SigningJournal) instead.
    ///
    /// # Errors
    /// [`SigningKeyError::Sign`] if the library can't, or a signer program fails.
    pub fn sign<T: StatementContent>(
        &self,
        statement: Statement<T>,
    ) -> Result<Signed<T>, SigningKeyError> {
        let signature = self.sign_message(&statement.message())?;
        Ok(statement.with_signature(signature))
    }

    /// As [`sign`](Self::sign), but the error says why a signer program failed.
    pub(crate) fn try_sign<T: StatementContent>(
        &self,
        statement: Statement<T>,
    ) -> Result<Signed<T>, JournalError> {
        let signature = self.try_sign_message(&statement.message())?;
        Ok(statement.with_signature(signature))
    }
}

/// Names the public key only.
impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SigningKey")
            .field("public_key", &self.public_key)
            .finish_non_exhaustive()
    }
}

const fn signing(algorithm: KeyAlgorithm) -> &'static PqdsaSigningAlgorithm {
    match algorithm {
        KeyAlgorithm::MlDsa44 => &ML_DSA_44_SIGNING,
        KeyAlgorithm::MlDsa65 => &ML_DSA_65_SIGNING,
        KeyAlgorithm::MlDsa87 => &ML_DSA_87_SIGNING,
    }
}

/// The object identifiers of RFC 9881.
const OBJECT_IDENTIFIERS: [(ObjectIdentifier, KeyAlgorithm); 3] = [
    (
        ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.3.17"),
        KeyAlgorithm::MlDsa44,
    ),
    (
        ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.3.18"),
        KeyAlgorithm::MlDsa65,
    ),
    (
        ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.3.19"),
        KeyAlgorithm::MlDsa87,
    ),
];

fn algorithm_of(identifier: ObjectIdentifier) -> Option<KeyAlgorithm> {
    OBJECT_IDENTIFIERS
        .into_iter()
        .find_map(|(known, algorithm)| (known == identifier).then_some(algorithm))
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::encoding::AsRawBytes as _;
    use pkcs8::der::Encode as _;
    use pkcs8::der::asn1::OctetStringRef;

    use super::*;

    #[test]
    fn pkcs8_is_in_seed_form() {
        let seed: [u8; SEED_BYTES] = std::array::from_fn(|i| i as u8);
        for (algorithm, oid) in [
            (KeyAlgorithm::MlDsa44, "2.16.840.1.101.3.4.3.17"),
            (KeyAlgorithm::MlDsa65, "2.16.840.1.101.3.4.3.18"),
            (KeyAlgorithm::MlDsa87, "2.16.840.1.101.3.4.3.19"),
        ] {
            let key = SigningKey::from_seed(algorithm, &seed).unwrap();
            let der = key.to_pkcs8_der().unwrap();
            let info = PrivateKeyInfoRef::try_from(der.as_slice()).unwrap();
            assert_eq!(info.algorithm.oid.to_string(), oid);
            assert_eq!(info.algorithm.parameters, None);
            // CHOICE { seed [0] IMPLICIT OCTET STRING (SIZE (32)), ... }
            let (header, content) = info.private_key.as_bytes().split_at(2);
            assert_eq!(header, [0x80, 32]);
            assert_eq!(content, seed);
            let read = SigningKey::from_pkcs8_der(&der).unwrap();
            assert_eq!(read.public_key(), key.public_key());
        }
    }

    #[test]
    fn other_private_keys_are_refused() {
        let key = SigningKey::from_seed(KeyAlgorithm::MlDsa44, &[1; SEED_BYTES]).unwrap();
        let der = key.to_pkcs8_der().unwrap().to_vec();
        let trailing = [der.as_slice(), &[0]].concat();
        let mut version_2 = der.clone();
        version_2[4] = 1;
        let mut ed25519 = der.clone();
        ed25519[17] = 0x70;
        assert!(SigningKey::from_pkcs8_der(&der).is_ok());
        for bytes in [&trailing, &version_2, &ed25519, &der[1..].to_vec(), &vec![]] {
            assert_eq!(
                SigningKey::from_pkcs8_der(bytes).err(),
                Some(SigningKeyError::Malformed)
            );
        }
    }

    /// Wraps `private_key`, which may be in any of the standard's forms, in PKCS#8.
    fn pkcs8(key: &SigningKey, private_key: &[u8]) -> Vec<u8> {
        let der = key.to_pkcs8_der().unwrap();
        let info = PrivateKeyInfoRef::try_from(der.as_slice()).unwrap();
        let private_key = OctetStringRef::new(private_key).unwrap();
        PrivateKeyInfoRef::new(info.algorithm, private_key)
            .to_der()
            .unwrap()
    }

    #[test]
    fn only_the_seed_form_is_loaded_and_an_import_needs_the_seed() {
        let seed = [1; SEED_BYTES];
        let key = SigningKey::from_seed(KeyAlgorithm::MlDsa44, &seed).unwrap();
        let pair = PqdsaKeyPair::from_seed(&ML_DSA_44_SIGNING, &seed).unwrap();
        let expanded = pair.private_key().as_raw_bytes().unwrap();
        // The three forms of RFC 9881, section 6; the library reads all of them.
        let seed = [&[0x80, 32], seed.as_slice()].concat();
        let expanded = [&[0x04, 0x82, 0x0a, 0x00], expanded.as_ref()].concat();
        let both = [
            [0x30, 0x82, 0x0a, 0x26, 0x04, 32].as_slice(),
            &seed[2..],
            &expanded,
        ]
        .concat();

        for (private_key, accepted) in [(seed, true), (expanded, false), (both, false)] {
            let der = pkcs8(&key, &private_key);
            assert!(PqdsaKeyPair::from_pkcs8(&ML_DSA_44_SIGNING, &der).is_ok());
            assert_eq!(SigningKey::from_pkcs8_der(&der).is_ok(), accepted);
            let imported = SigningKey::from_foreign_pkcs8_der(&der);
            assert_eq!(imported.is_ok(), private_key[0] != 0x04, "needs the seed");
        }
    }

    #[test]
    fn debug_names_the_public_key_only() {
        let key = SigningKey::from_seed(KeyAlgorithm::MlDsa44, &[0xab; SEED_BYTES]).unwrap();
        assert_eq!(
            format!("{key:?}"),
            format!("SigningKey {{ public_key: {:?}, .. }}", key.public_key())
        );
    }

    #[test]
    fn generated_keys_differ() {
        let [a, b] = [(); 2].map(|()| SigningKey::generate(KeyAlgorithm::MlDsa44).unwrap());
        assert_ne!(a.public_key(), b.public_key());
        assert_ne!(a.node_id(), b.node_id());
    }
}
