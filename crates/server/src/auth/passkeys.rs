//! The server's half of each passkey member's voting key, kept in `LEDGER/passkeys.json`.
//!
//! Any page under the same host name can have a passkey evaluate its PRF, on any port or subdomain. So the voting key
//! also depends on a secret, which is released only for a WebAuthn assertion that names the board's own origin.

use std::path::Path;

use aws_lc_rs::signature::{self, UnparsedPublicKey, VerificationAlgorithm};
use axum::http::{StatusCode, Uri};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD as BASE64, URL_SAFE_NO_PAD as BASE64_URL};
use serde::{Deserialize, Serialize};
use zeroize::{Zeroize as _, Zeroizing};

use crate::PublicUrl;
use crate::error::HttpError;
use althing::Digest;
use althing_app::side_file::LocatedSideFile;

/// When a group is founded in the browser, the founding's nonce starts with this prefix. The nonce then serves as the
/// PRF's salt, because the ledger had no id when the passkeys were created.
pub(crate) const SALT_PREFIX: &str = "passkey-salt:";

/// The maximum number of passkeys kept for one invitation or voting key. The oldest is dropped first.
const PER_HOLDER: usize = 8;
/// "User present" and "user verified" (WebAuthn, section 6.1).
const VERIFIED: u8 = 0b101;

/// A credential as the browser created it. Binary fields are in base64.
#[derive(Serialize, Deserialize)]
pub(crate) struct Credential {
    id: String,
    /// SubjectPublicKeyInfo.
    public_key: String,
    /// A COSE algorithm.
    algorithm: i32,
    origin: String,
}

/// What `navigator.credentials.get` returned, in base64.
#[derive(Deserialize)]
pub(crate) struct Assertion {
    id: String,
    client_data: String,
    authenticator_data: String,
    signature: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ClientData {
    r#type: String,
    challenge: String,
    origin: String,
    #[serde(default)]
    cross_origin: bool,
}

#[derive(Serialize, Deserialize)]
struct Passkey {
    #[serde(flatten)]
    credential: Credential,
    /// The hash of the invitation or voting key that registered it.
    holder: Digest,
    secret: String,
}

impl Drop for Passkey {
    fn drop(&mut self) {
        self.secret.zeroize();
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Content {
    passkeys: Vec<Passkey>,
}

pub(crate) struct Passkeys(LocatedSideFile);

impl Passkeys {
    pub(crate) fn at(dir: &Path) -> Self {
        Self(LocatedSideFile::new(
            dir,
            althing::internal::side_files::PASSKEYS,
        ))
    }

    pub(crate) fn register(&self, holder: Digest, credential: Credential) -> Result<(), HttpError> {
        let _lock = self.0.lock()?;
        let Content { mut passkeys } = self.0.read()?.unwrap_or_default();

        if credential.verifier().is_none()
            || passkeys
                .iter()
                .any(|known| known.credential.id == credential.id)
        {
            return Err(HttpError::conflict(
                "passkey.unusable",
                "this passkey is registered already, or of an unknown kind",
            ));
        }

        if passkeys
            .iter()
            .filter(|known| known.holder == holder)
            .count()
            >= PER_HOLDER
            && let Some(oldest) = passkeys.iter().position(|known| known.holder == holder)
        {
            passkeys.remove(oldest);
        }

        let mut secret = Zeroizing::new([0; 32]);
        aws_lc_rs::rand::fill(&mut *secret).map_err(std::io::Error::other)?;
        passkeys.push(Passkey {
            credential,
            holder,
            secret: BASE64.encode(secret.as_slice()),
        });
        Ok(self.0.write(&Content { passkeys })?)
    }

    /// Verifies an assertion (WebAuthn, section 7.2). Returns its challenge, which the caller must redeem before it
    /// passes on the secret.
    pub(crate) fn unlock(
        &self,
        assertion: &Assertion,
        url: &PublicUrl,
    ) -> Result<(String, Zeroizing<String>), HttpError> {
        let Content { passkeys } = self.0.read()?.unwrap_or_default();
        let passkey = passkeys
            .iter()
            .find(|known| known.credential.id == assertion.id)
            .ok_or_else(|| {
                HttpError::not_found("passkey.unknown", "this server does not know that passkey")
                    .hint("Choose another passkey, or use your recovery key file")
            })?;
        let challenge = passkey.credential.verify(assertion, url).ok_or_else(|| {
            let message = format!("this passkey works only at {}", passkey.credential.origin);
            HttpError::new(StatusCode::UNAUTHORIZED, "passkey.assertion", message)
        })?;
        Ok((challenge, Zeroizing::new(passkey.secret.clone())))
    }
}

impl Credential {
    fn verifier(&self) -> Option<&'static dyn VerificationAlgorithm> {
        match self.algorithm {
            -7 => Some(&signature::ECDSA_P256_SHA256_ASN1),
            -8 => Some(&signature::ED25519),
            -257 => Some(&signature::RSA_PKCS1_2048_8192_SHA256),
            _ => None,
        }
    }

    fn verify(&self, assertion: &Assertion, url: &PublicUrl) -> Option<String> {
        let decode = |text: &str| BASE64.decode(text).ok();
        let (client_data, data) = (
            decode(&assertion.client_data)?,
            decode(&assertion.authenticator_data)?,
        );
        let message = [&data[..], Digest::of(&client_data).as_bytes()].concat();
        let key = UnparsedPublicKey::new(self.verifier()?, decode(&self.public_key)?);
        key.verify(&message, &decode(&assertion.signature)?).ok()?;

        let client: ClientData = serde_json::from_slice(&client_data).ok()?;
        // The operator may have moved the server to another port since.
        let is_own = client.origin == self.origin || url.origin() == Some(client.origin.as_str());
        let host = Digest::of(client.origin.parse::<Uri>().ok()?.host()?.as_bytes());
        let is_valid = client.r#type.split_once('.') == Some(("webauthn", "get"))
            && is_own
            && !client.cross_origin
            && data.starts_with(host.as_bytes())
            && data.get(32)? & VERIFIED == VERIFIED;
        String::from_utf8(BASE64_URL.decode(client.challenge).ok()?)
            .ok()
            .filter(|_| is_valid)
    }
}
