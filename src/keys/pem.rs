//! Private keys as PEM: PKCS#8, plain or encrypted under a passphrase (KEY-4).

use pkcs8::der::pem::PemLabel as _;
use pkcs8::{LineEnding, PrivateKeyInfoRef, SecretDocument};
use zeroize::Zeroizing;

use super::{SigningKey, SigningKeyError};
#[cfg(feature = "passphrases")]
use passphrase::{decrypt, encrypt};
#[cfg(not(feature = "passphrases"))]
use without::{decrypt, encrypt};

#[cfg(feature = "passphrases")]
mod passphrase;

/// RFC 7468, section 11.
const ENCRYPTED_LABEL: &str = "ENCRYPTED PRIVATE KEY";

/// Why a private key can't be written or read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum PemError {
    #[error("expected PEM with a PRIVATE KEY or an ENCRYPTED PRIVATE KEY")]
    Pem,
    #[cfg(feature = "passphrases")]
    #[error("expected PBES2 encryption with AES-256-CBC and scrypt (N = 16384, r = 8, p = 5)")]
    Scheme,
    #[cfg(feature = "passphrases")]
    #[error("the system random number generator failed")]
    Random,
    #[cfg(not(feature = "passphrases"))]
    #[error("this program was built without the feature `passphrases`")]
    Unsupported,
    #[cfg(feature = "passphrases")]
    #[error("the private key could not be encrypted")]
    Encrypt,
    #[cfg(feature = "passphrases")]
    #[error("the passphrase is wrong, or the file is damaged")]
    Passphrase,
    #[error(transparent)]
    Key(#[from] SigningKeyError),
}

/// Writes a key as PEM, encrypted where there is a passphrase.
pub(super) fn encode(
    key: &SigningKey,
    passphrase: Option<&str>,
) -> Result<Zeroizing<String>, PemError> {
    let der = key.to_pkcs8_der()?;
    let (label, document) = match passphrase {
        Some(passphrase) => (ENCRYPTED_LABEL, encrypt(&der, passphrase)?),
        None => (
            PrivateKeyInfoRef::PEM_LABEL,
            SecretDocument::try_from(der.as_slice()).map_err(|_| SigningKeyError::Encode)?,
        ),
    };
    document
        .to_pem(label, LineEnding::LF)
        .map_err(|_| SigningKeyError::Encode.into())
}

/// Returns whether PEM text starts like an encrypted key; `None` where it starts like no key.
pub(super) fn is_encrypted(start: &[u8]) -> Option<bool> {
    [
        (PrivateKeyInfoRef::PEM_LABEL, false),
        (ENCRYPTED_LABEL, true),
    ]
    .into_iter()
    .find(|(label, _)| start.starts_with(format!("-----BEGIN {label}-----").as_bytes()))
    .map(|(_, encrypted)| encrypted)
}

/// A private key file's content, possibly still encrypted.
pub(super) struct PrivateKeyPem {
    der: SecretDocument,
    encrypted: bool,
}

impl PrivateKeyPem {
    /// Reads PEM text.
    pub(super) fn parse(text: &[u8]) -> Result<Self, PemError> {
        let text = std::str::from_utf8(text).map_err(|_| PemError::Pem)?;
        let (label, der) = SecretDocument::from_pem(text).map_err(|_| PemError::Pem)?;
        let encrypted = label == ENCRYPTED_LABEL;
        if !encrypted && label != PrivateKeyInfoRef::PEM_LABEL {
            return Err(PemError::Pem);
        }
        Ok(Self { der, encrypted })
    }

    /// Returns whether the key needs a passphrase.
    pub(super) const fn is_encrypted(&self) -> bool {
        self.encrypted
    }

    /// The key of a plain file.
    pub(super) fn into_key(self) -> Result<SigningKey, PemError> {
        Ok(SigningKey::from_pkcs8_der(self.der.as_bytes())?)
    }

    /// The key of an encrypted file.
    pub(super) fn decrypt(self, passphrase: &str) -> Result<SigningKey, PemError> {
        let der = decrypt(self.der.as_bytes(), passphrase)?;
        Ok(SigningKey::from_pkcs8_der(der.as_bytes())?)
    }
}

/// Programs that have no keys under a passphrase do without the cryptography for them.
#[cfg(not(feature = "passphrases"))]
mod without {
    use super::{PemError, SecretDocument};

    pub(super) const fn encrypt(_: &[u8], _: &str) -> Result<SecretDocument, PemError> {
        Err(PemError::Unsupported)
    }

    pub(super) const fn decrypt(_: &[u8], _: &str) -> Result<SecretDocument, PemError> {
        Err(PemError::Unsupported)
    }
}
