//! Public key files and journal lines in the first release's format. Private key files have not changed.

use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::{MlDsaVerifier, PublicKeyExport};
use crate::values::digest::Digest;
use crate::values::id::NodeId;
use crate::values::key::{PublicKey, Signature, SignatureVerifier as _};

/// Reads a public key file, which was a proof of possession signed by the key itself.
pub(super) fn public_key(text: &[u8]) -> Option<PublicKeyExport> {
    #[derive(Deserialize)]
    struct Proof {
        signature: Signature,
        statement: Box<RawValue>,
    }
    #[derive(Deserialize)]
    struct Claim {
        algorithm: String,
        did: NodeId,
        name: String,
        public_key: String,
    }
    let proof: Proof = serde_json::from_slice(text).ok()?;
    let claim: Claim = serde_json::from_str(proof.statement.get()).ok()?;
    let key = json!({"algorithm": claim.algorithm, "public_key": claim.public_key});
    let key: PublicKey = serde_json::from_str(&key.to_string()).ok()?;

    let message = format!("althing/key/v1\n{}", proof.statement.get());
    let export = PublicKeyExport::new(&key, &claim.name);
    let is_valid = export.node == claim.did
        && MlDsaVerifier.verify(&key, message.as_bytes(), &proof.signature);
    is_valid.then_some(export)
}

/// The scope of an intact journal line. It is never looked up, because nothing is signed for those ledgers any more.
pub(super) fn journal_scope(line: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct JournalLine {
        statement: Box<RawValue>,
        statement_sha256: Digest,
    }
    let line: JournalLine = serde_json::from_slice(line).ok()?;
    let is_intact = Digest::of(line.statement.get().as_bytes()) == line.statement_sha256;
    is_intact.then(|| "first-release".to_owned())
}
