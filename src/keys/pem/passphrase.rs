//! PKCS#8 under a passphrase: PBES2 with AES-256-CBC and scrypt.

use aws_lc_rs::rand;
use pkcs8::pkcs5::EncryptionScheme;
use pkcs8::pkcs5::pbes2::{self, Kdf, Salt, ScryptParams};
use pkcs8::{EncryptedPrivateKeyInfoRef, PrivateKeyInfoRef, SecretDocument};

use super::PemError;

/// scrypt's cost N. With a block size of 8 it needs 16 MiB, and a larger N would exceed OpenSSL's default memory limit.
const SCRYPT_COST: u64 = 1 << 14;
/// scrypt's block size r.
const SCRYPT_BLOCK_SIZE: u16 = 8;
/// scrypt's parallelization p, which makes up for the modest N (OWASP's minimum for this N).
const SCRYPT_PARALLELIZATION: u16 = 5;
/// For imported keys. OpenSSL uses 2,048 by default, and OWASP recommends 600,000.
const MAX_PBKDF2_ITERATIONS: u32 = 1_000_000;
/// The length of a salt and of an initialization vector, in bytes.
const SALT_BYTES: usize = 16;

pub(super) fn encrypt(der: &[u8], passphrase: &str) -> Result<SecretDocument, PemError> {
    let salt = Salt::new(random()?).map_err(|_| PemError::Encrypt)?;
    let parameters = pbes2::Parameters {
        kdf: Kdf::Scrypt(scrypt_parameters(salt)),
        encryption: pbes2::EncryptionScheme::Aes256Cbc { iv: random()? },
    };
    PrivateKeyInfoRef::try_from(der)
        .and_then(|info| info.encrypt_with_params(parameters, passphrase))
        .map_err(|_| PemError::Encrypt)
}

fn random() -> Result<[u8; SALT_BYTES], PemError> {
    let mut bytes = [0; SALT_BYTES];
    rand::fill(&mut bytes).map_err(|_| PemError::Random)?;
    Ok(bytes)
}

const fn scrypt_parameters(salt: Salt) -> ScryptParams {
    ScryptParams {
        salt,
        cost_parameter: SCRYPT_COST,
        block_size: SCRYPT_BLOCK_SIZE,
        parallelization: SCRYPT_PARALLELIZATION,
        key_length: None,
    }
}

/// Decrypts an encrypted PKCS#8 private key.
pub(super) fn decrypt(
    der: &[u8],
    passphrase: &str,
    is_foreign: bool,
) -> Result<SecretDocument, PemError> {
    let info = EncryptedPrivateKeyInfoRef::try_from(der).map_err(|_| PemError::Pem)?;
    check_scheme(&info.encryption_algorithm, is_foreign)?;
    info.decrypt(passphrase).map_err(|_| PemError::Passphrase)
}

/// Accepts only known parameters, so that a crafted file can't make decryption use unbounded memory or time.
fn check_scheme(scheme: &EncryptionScheme, is_foreign: bool) -> Result<(), PemError> {
    match scheme {
        EncryptionScheme::Pbes2(pbes2::Parameters {
            kdf: Kdf::Scrypt(scrypt),
            encryption: pbes2::EncryptionScheme::Aes256Cbc { .. },
        }) if *scrypt == scrypt_parameters(scrypt.salt) => Ok(()),
        EncryptionScheme::Pbes2(pbes2::Parameters {
            kdf: Kdf::Pbkdf2(pbkdf2),
            ..
        }) if is_foreign && pbkdf2.iteration_count <= MAX_PBKDF2_ITERATIONS => Ok(()),
        _ => Err(PemError::Scheme),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{PrivateKeyPem, encode, is_encrypted};
    use super::*;
    use crate::keys::SigningKey;
    use crate::values::key::KeyAlgorithm;

    fn key() -> SigningKey {
        SigningKey::from_seed(KeyAlgorithm::MlDsa65, &[7; 32]).unwrap()
    }

    #[test]
    fn a_pasted_key_reads_like_a_clean_one() {
        let clean = encode(&key(), None).unwrap();
        for end in ["  \n", "\t\r\n", "\n\n", "\n    ", "\r"] {
            let pasted = PrivateKeyPem::parse_foreign(clean.replace('\n', end).as_bytes());
            let read = pasted.unwrap().into_key().unwrap();
            assert_eq!(read.public_key(), key().public_key(), "{end:?}");
        }
    }

    #[test]
    fn plain_and_encrypted_keys_read_back() {
        let plain = encode(&key(), None).unwrap();
        assert_eq!(is_encrypted(plain.as_bytes()), Some(false));
        let pem = PrivateKeyPem::parse(plain.as_bytes()).unwrap();
        assert!(!pem.is_encrypted());
        assert_eq!(pem.into_key().unwrap().public_key(), key().public_key());

        let encrypted = encode(&key(), Some("open sesame")).unwrap();
        assert_eq!(is_encrypted(encrypted.as_bytes()), Some(true));
        let pem = || PrivateKeyPem::parse(encrypted.as_bytes()).unwrap();
        assert!(pem().is_encrypted());
        let read = pem().decrypt("open sesame").unwrap();
        assert_eq!(read.public_key(), key().public_key());
        assert_eq!(
            pem().decrypt("open barley").err(),
            Some(PemError::Passphrase)
        );
        // Salt and initialization vector are new each time.
        assert_ne!(encrypted, encode(&key(), Some("open sesame")).unwrap());
    }

    #[test]
    fn a_key_that_was_encrypted_with_a_byte_order_mark_still_opens() {
        let der = encrypt(&key().to_pkcs8_der().unwrap(), "\u{feff}sesame").unwrap();
        let pem = der.to_pem("ENCRYPTED PRIVATE KEY", Default::default());
        let pem = pem.unwrap();
        for passphrase in ["\u{feff}sesame", "sesame"] {
            let read = PrivateKeyPem::parse(pem.as_bytes()).unwrap();
            let read = read.decrypt(passphrase).unwrap();
            assert_eq!(read.public_key(), key().public_key());
        }
    }

    #[test]
    fn pem_that_is_malformed_or_has_another_label_is_refused() {
        let pem = encode(&key(), None).unwrap();
        for text in [
            String::new(),
            pem.replace("PRIVATE KEY", "EC PRIVATE KEY"),
            pem.replace("PRIVATE KEY", "PUBLIC KEY"),
            pem.replace("-----END", ""),
            pem.replace('M', "!"),
        ] {
            assert_eq!(
                PrivateKeyPem::parse(text.as_bytes()).err(),
                Some(PemError::Pem),
                "{text}"
            );
        }
        assert_eq!(is_encrypted(b"-----BEGIN PUBLIC KEY-----"), None);
    }

    #[test]
    fn unexpected_encryption_parameters_are_refused() {
        let der = key().to_pkcs8_der().unwrap();
        let info = PrivateKeyInfoRef::try_from(der.as_slice()).unwrap();
        let salt = Salt::new([1; SALT_BYTES]).unwrap();
        let aes_256 = pbes2::EncryptionScheme::Aes256Cbc { iv: [2; 16] };
        let aes_128 = pbes2::EncryptionScheme::Aes128Cbc { iv: [2; 16] };
        let ours = scrypt_parameters(salt);

        for (kdf, encryption, result) in [
            (ours, aes_256, Ok(())),
            (ours, aes_128, Err(PemError::Scheme)),
            (
                ScryptParams {
                    cost_parameter: 2,
                    ..ours
                },
                aes_256,
                Err(PemError::Scheme),
            ),
            (
                ScryptParams {
                    parallelization: 1,
                    ..ours
                },
                aes_256,
                Err(PemError::Scheme),
            ),
        ] {
            let kdf = Kdf::Scrypt(kdf);
            let der = info
                .encrypt_with_params(pbes2::Parameters { kdf, encryption }, "p")
                .unwrap();
            let pem = PrivateKeyPem {
                der,
                encrypted: true,
                is_foreign: true,
            };
            assert_eq!(pem.decrypt("p").map(drop), result);
        }

        // The library computes the logarithm of N: zero must not reach it.
        let zero = ScryptParams {
            cost_parameter: 0,
            ..ours
        };
        let scheme = EncryptionScheme::Pbes2(pbes2::Parameters {
            kdf: Kdf::Scrypt(zero),
            encryption: aes_256,
        });
        assert_eq!(check_scheme(&scheme, true), Err(PemError::Scheme));
    }
}
