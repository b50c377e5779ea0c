//! Keys derived from seeds, for tests and simulations. They make real signatures, or fast stand-ins.

#![allow(
    clippy::expect_used,
    reason = "any seed gives a key, and such a key signs any message"
)]

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use ml_dsa::{MlDsa44, MlDsa65, MlDsa87, MlDsaParams, Signer as _};
use parking_lot::Mutex;

use crate::keys::{MlDsaVerifier, SEED_BYTES, SigningKey};
use crate::rules::consensus::{ConsensusChoice, ConsensusPlace, SignedChoice};
use crate::rules::statement::{Signed, Statement, StatementContent, StatementError};
use crate::values::digest::Digest;
use crate::values::id::NodeId;
use crate::values::key::{KeyAlgorithm, PublicKey, Signature, SignatureVerifier};

/// The kind of signatures that nodes in tests and simulations make.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SignatureMode {
    /// Digests that anybody could compute: fast, and refused by every real verifier.
    StandIn,
    /// Real, randomized ML-DSA signatures.
    MlDsa(KeyAlgorithm),
    /// The deterministic variant of ML-DSA (FIPS 204, section 3.4), which every verifier accepts. Use it for ledgers
    /// that must be reproducible.
    Deterministic(KeyAlgorithm),
}

impl SignatureMode {
    /// The verifier that accepts these signatures.
    #[must_use]
    pub fn verifier(self) -> &'static (dyn SignatureVerifier + Send + Sync) {
        match self {
            Self::StandIn => &StandInVerifier,
            Self::MlDsa(_) | Self::Deterministic(_) => &MlDsaVerifier,
        }
    }

    /// The same verifier as a shared value, for opening a ledger.
    #[must_use]
    pub fn shared_verifier(self) -> Arc<dyn SignatureVerifier + Send + Sync> {
        match self {
            Self::StandIn => Arc::new(StandInVerifier),
            Self::MlDsa(_) | Self::Deterministic(_) => Arc::new(MlDsaVerifier),
        }
    }
}

/// Accepts stand-in signatures: SHA-256 of the raw public key and the message.
///
/// Anyone can forge them. They are bound to one key and one message, which is the only property that the rules rely on.
#[derive(Debug, Clone, Copy, Default)]
pub struct StandInVerifier;

impl SignatureVerifier for StandInVerifier {
    fn verify(&self, key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
        signature.as_bytes() == stand_in(key, message)
    }
}

pub(super) fn stand_in(key: &PublicKey, message: &[u8]) -> [u8; 32] {
    *Digest::of(&[key.as_bytes(), message].concat()).as_bytes()
}

#[cfg(feature = "testing")]
static STANDS_IN_EVERYWHERE: std::sync::OnceLock<()> = std::sync::OnceLock::new();

/// From now on every [`SigningKey`] of this process makes stand-ins, and [`MlDsaVerifier`] accepts them, so anyone can
/// forge a signature. It is for simulations of whole installations, which load their own keys and name no verifier.
#[cfg(feature = "testing")]
#[doc(hidden)]
pub fn accept_forgeable_signatures() {
    STANDS_IN_EVERYWHERE.get_or_init(|| ());
}

#[cfg(feature = "testing")]
pub(super) fn stands_in_everywhere() -> bool {
    STANDS_IN_EVERYWHERE.get().is_some()
}

/// Returns a function that signs deterministically with the key of `seed`.
fn deterministically<P: MlDsaParams + 'static>(seed: &[u8; SEED_BYTES]) -> Arc<SignBytes> {
    let key = ml_dsa::SigningKey::<P>::from_seed(&(*seed).into());
    Arc::new(move |message| key.sign(message).encode().to_vec())
}

/// The deterministic ML-DSA-44 signature of a seed's key.
pub(super) fn sign_deterministically(seed: &[u8; SEED_BYTES], message: &[u8]) -> Vec<u8> {
    deterministically::<MlDsa44>(seed)(message)
}

fn seed_of(index: usize) -> [u8; SEED_BYTES] {
    *Digest::of(format!("althing test key {index}").as_bytes()).as_bytes()
}

/// The ML-DSA-44 key of [`SeededKey::nth`], for a key store or a journal. Until it is stored, it signs
/// deterministically.
///
/// # Panics
/// If the cryptographic library refuses the seed.
#[doc(hidden)]
#[must_use]
pub fn nth_signing_key(index: usize) -> SigningKey {
    let seed = seed_of(index);
    let mut key =
        SigningKey::from_seed(KeyAlgorithm::MlDsa44, &seed).expect("any seed gives a key");
    key.public_seed = Some(seed);
    key
}

/// A key with which a test signs.
#[derive(Clone)]
pub struct SeededKey {
    key: PublicKey,
    node: NodeId,
    secret: Secret,
}

#[derive(Clone)]
enum Secret {
    StandIn,
    MlDsa(Arc<SigningKey>),
    Deterministic {
        /// For installations, which store the key.
        #[cfg(feature = "testing")]
        key: Arc<SigningKey>,
        sign: Arc<SignBytes>,
    },
}

type SignBytes = dyn Fn(&[u8]) -> Vec<u8> + Send + Sync;

/// A cache of keys, because deriving a real key is slow and every test uses the same few.
static SIGNERS: Mutex<BTreeMap<(SignatureMode, usize), SeededKey>> = Mutex::new(BTreeMap::new());

impl SeededKey {
    /// Returns the signer with this number. Its key is always the same.
    ///
    /// # Panics
    /// If the cryptographic library refuses the seed.
    #[must_use]
    pub fn nth(signatures: SignatureMode, index: usize) -> Self {
        SIGNERS
            .lock()
            .entry((signatures, index))
            .or_insert_with(|| Self::of_seed(signatures, &seed_of(index)))
            .clone()
    }

    /// The signer with the key of a seed.
    ///
    /// # Panics
    /// If the cryptographic library refuses the seed.
    #[must_use]
    pub fn of_seed(signatures: SignatureMode, seed: &[u8; SEED_BYTES]) -> Self {
        match signatures {
            SignatureMode::StandIn => Self::stand_in(seed),
            SignatureMode::MlDsa(algorithm) => {
                Self::ml_dsa(SigningKey::from_seed(algorithm, seed).expect("any seed gives a key"))
            }
            SignatureMode::Deterministic(algorithm) => Self::deterministic(algorithm, seed),
        }
    }

    /// Assigns this key to an existing member, as after a key rotation.
    #[must_use]
    pub const fn of(mut self, node: NodeId) -> Self {
        self.node = node;
        self
    }

    /// The same public key with stand-in signatures, so that what it signs can be signed for real later.
    #[doc(hidden)]
    #[must_use]
    pub fn with_stand_ins(self) -> Self {
        let secret = Secret::StandIn;
        Self { secret, ..self }
    }

    fn deterministic(algorithm: KeyAlgorithm, seed: &[u8; SEED_BYTES]) -> Self {
        let key = SigningKey::from_seed(algorithm, seed).expect("any seed gives a key");
        let sign = match algorithm {
            KeyAlgorithm::MlDsa44 => deterministically::<MlDsa44>(seed),
            KeyAlgorithm::MlDsa65 => deterministically::<MlDsa65>(seed),
            KeyAlgorithm::MlDsa87 => deterministically::<MlDsa87>(seed),
        };
        Self {
            node: key.node_id(),
            key: key.public_key().clone(),
            secret: Secret::Deterministic {
                #[cfg(feature = "testing")]
                key: Arc::new(key),
                sign,
            },
        }
    }

    fn stand_in(seed: &[u8; 32]) -> Self {
        let algorithm = KeyAlgorithm::MlDsa44;
        let bytes: Vec<u8> = seed
            .iter()
            .copied()
            .cycle()
            .take(algorithm.public_key_bytes())
            .collect();
        let key = PublicKey::new(algorithm, &bytes).expect("the length is the algorithm's");
        Self {
            node: NodeId::of_first_key(&key),
            key,
            secret: Secret::StandIn,
        }
    }

    /// A signer with a real key.
    #[must_use]
    pub fn ml_dsa(key: SigningKey) -> Self {
        Self {
            node: key.node_id(),
            key: key.public_key().clone(),
            secret: Secret::MlDsa(Arc::new(key)),
        }
    }

    /// The public key.
    #[must_use]
    pub const fn key(&self) -> &PublicKey {
        &self.key
    }

    /// The id of this key's member. It is derived from the key, unless [`of`](Self::of) has set it.
    #[must_use]
    pub const fn node(&self) -> NodeId {
        self.node
    }

    /// The private key; `None` for a stand-in.
    #[cfg(feature = "testing")]
    pub(crate) fn signing_key(&self) -> Option<&SigningKey> {
        match &self.secret {
            Secret::StandIn => None,
            Secret::MlDsa(key) | Secret::Deterministic { key, .. } => Some(key),
        }
    }

    /// Signs bytes.
    ///
    /// # Panics
    /// If the cryptographic library can't sign.
    #[must_use]
    pub fn sign_message(&self, message: &[u8]) -> Signature {
        match &self.secret {
            Secret::StandIn => Signature::new(&stand_in(&self.key, message)).expect("short enough"),
            Secret::MlDsa(key) => key.sign_message(message).expect("the key can sign"),
            Secret::Deterministic { sign, .. } => {
                Signature::new(&sign(message)).expect("short enough")
            }
        }
    }

    /// Signs a consensus proposal or vote.
    #[doc(hidden)]
    #[must_use]
    pub fn sign_choice(
        &self,
        place: &ConsensusPlace,
        earlier_round: Option<u32>,
        value: Option<Digest>,
    ) -> SignedChoice {
        let choice = ConsensusChoice {
            earlier_round,
            value,
        };
        SignedChoice {
            earlier_round,
            signature: self.sign_message(&place.message(&choice)),
            value,
        }
    }

    /// Signs a statement.
    #[must_use]
    pub fn sign_statement<T: StatementContent>(&self, statement: Statement<T>) -> Signed<T> {
        let signature = self.sign_message(&statement.message());
        statement.with_signature(signature)
    }

    /// Like [`sign`](Self::sign), but returns an error for invalid content.
    ///
    /// # Errors
    /// [`StatementError`] if the content has no canonical form or is too long.
    pub fn try_sign<T: StatementContent>(&self, content: T) -> Result<Signed<T>, StatementError> {
        Ok(self.sign_statement(Statement::new(content)?))
    }

    /// Writes `content` as a statement and signs it.
    ///
    /// # Panics
    /// If the content has no canonical form or is too long.
    #[must_use]
    pub fn sign<T: StatementContent>(&self, content: T) -> Signed<T> {
        self.try_sign(content).expect("the content can be stated")
    }
}

impl fmt::Debug for SeededKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Signer").field(&self.node).finish()
    }
}
