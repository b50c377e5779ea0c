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

const BYTE_ORDER_MARK: &str = "\u{feff}";

/// Why a private key can't be written or read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum PemError {
    #[error("expected PEM with a PRIVATE KEY or an ENCRYPTED PRIVATE KEY")]
    Pem,
    #[cfg(feature = "passphrases")]
    #[error(
        "expected PBES2 encryption with AES-256-CBC and scrypt (N = 16384, r = 8, p = 5); \
        `openssl pkey -in FILE -out PLAIN` decrypts other schemes"
    )]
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
    #[error(
        "expected an ML-DSA private key that includes its seed; create one with \
         `openssl genpkey -algorithm ML-DSA-65 -provparam ml-dsa.output_formats=seed-only`"
    )]
    Foreign,
    #[error(transparent)]
    Key(#[from] SigningKeyError),
}

/// Writes a key as PEM, encrypted if there is a passphrase.
pub(super) fn encode(
    key: &SigningKey,
    passphrase: Option<&str>,
) -> Result<Zeroizing<String>, PemError> {
    let der = key.to_pkcs8_der()?;
    let (label, document) = match passphrase {
        Some(passphrase) => (ENCRYPTED_LABEL, encrypt(&der, without_mark(passphrase))?),
        None => (
            PrivateKeyInfoRef::PEM_LABEL,
            SecretDocument::try_from(der.as_slice()).map_err(|_| SigningKeyError::Encode)?,
        ),
    };
    document
        .to_pem(label, LineEnding::LF)
        .map_err(|_| SigningKeyError::Encode.into())
}

/// Strips a byte-order mark, which an editor may have added to a passphrase file.
pub(super) fn without_mark(passphrase: &str) -> &str {
    passphrase.trim_start_matches(BYTE_ORDER_MARK)
}

/// Returns whether PEM text starts like an encrypted key; `None` if it does not start like a private key at all.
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
    /// True for an imported file, which may be in a form that the key store itself never writes.
    is_foreign: bool,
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
        Ok(Self {
            der,
            encrypted,
            is_foreign: false,
        })
    }

    /// Like [`parse`](Self::parse), but also accepts OpenSSL's defaults, and the white space that pasting adds.
    pub(super) fn parse_foreign(text: &[u8]) -> Result<Self, PemError> {
        // The buffer never grows, so it leaves no copy of the key behind.
        let mut tidy = Zeroizing::new(Vec::with_capacity(text.len() + 1));
        let lines = text.split(|byte| b"\r\n".contains(byte));
        for line in lines.map(<[u8]>::trim_ascii).filter(|it| !it.is_empty()) {
            tidy.extend(line);
            tidy.push(b'\n');
        }
        let is_foreign = true;
        Self::parse(&tidy).map(|pem| Self { is_foreign, ..pem })
    }

    /// Returns whether the key needs a passphrase.
    pub(super) const fn is_encrypted(&self) -> bool {
        self.encrypted
    }

    /// The key of a plain file.
    pub(super) fn into_key(self) -> Result<SigningKey, PemError> {
        self.key_in(&self.der)
    }

    /// The key of an encrypted file.
    pub(super) fn decrypt(self, passphrase: &str) -> Result<SigningKey, PemError> {
        let open = |passphrase: &str| decrypt(self.der.as_bytes(), passphrase, self.is_foreign);
        let passphrase = without_mark(passphrase);
        // Earlier releases and OpenSSL keep a byte-order mark as part of the passphrase, so that is tried too.
        let marked = Zeroizing::new([BYTE_ORDER_MARK, passphrase].concat());
        self.key_in(&open(passphrase).or_else(|_| open(&marked))?)
    }

    fn key_in(&self, der: &SecretDocument) -> Result<SigningKey, PemError> {
        if self.is_foreign {
            SigningKey::from_foreign_pkcs8_der(der.as_bytes()).map_err(|_| PemError::Foreign)
        } else {
            Ok(SigningKey::from_pkcs8_der(der.as_bytes())?)
        }
    }
}

/// Stubs for builds without the `passphrases` feature.
#[cfg(not(feature = "passphrases"))]
mod without {
    use super::{PemError, SecretDocument};

    pub(super) const fn encrypt(_: &[u8], _: &str) -> Result<SecretDocument, PemError> {
        Err(PemError::Unsupported)
    }

    pub(super) const fn decrypt(_: &[u8], _: &str, _: bool) -> Result<SecretDocument, PemError> {
        Err(PemError::Unsupported)
    }
}
