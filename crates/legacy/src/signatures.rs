//! Every signature that a first-release event can carry.

use std::collections::BTreeMap;

use althing::chain::line::Line;
use althing::rules::consensus::ConsensusEquivocation;
use althing::values::key::Signature;
use althing::{Digest, LedgerId, MlDsaVerifier, NodeId, PublicKey, SignatureVerifier as _};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::members::Member;
use crate::{History, LegacyError, field, text};

impl History {
    pub(crate) fn check_signatures(
        &self,
        line: &Line<'_>,
        data: &Value,
    ) -> Result<(), LegacyError> {
        let statement = &data["statement"];
        let (domain, signer) = match line.operation {
            "node_added" if data["admitted_by"].get("founding").is_some() => {
                let message = format!("althing/founding/v1\n{}", self.founding_text);
                let signature = field(&data["admitted_by"], "founding")?;
                return verify(&[&field(data, "key")?], message.as_bytes(), &signature);
            }
            "byzantine_detected" => return self.check_evidence(line, data),
            "proposal_created" => ("proposal", self.signer(statement, "proposer")?),
            "proposal_withdrawn" => ("withdrawal", self.signer(statement, "proposer")?),
            "vote_cast" => ("ballot", self.signer(statement, "voter")?),
            "key_rotated" => ("rotation", self.signer(&statement["new_key"], "node")?),
            _ => return Ok(()),
        };

        if field::<LedgerId>(statement, "ledger")? != self.ledger() {
            return Err(LegacyError::malformed(
                "the statement was signed for another ledger",
            ));
        }

        for claim in [&statement["action"], &statement["new_key"]] {
            if claim.get("key").is_some() {
                check_possession(claim)?;
            }
        }
        check_statement(domain, line.data, &[&signer.key])
    }

    fn signer(&self, object: &Value, name: &str) -> Result<&Member, LegacyError> {
        self.members
            .get(&field::<NodeId>(object, name)?)
            .ok_or_else(bad_signature)
    }

    fn check_evidence(&self, line: &Line<'_>, data: &Value) -> Result<(), LegacyError> {
        let member = self.signer(data, "node")?;
        let keys: Vec<&PublicKey> = member.former_keys.iter().chain([&member.key]).collect();
        if let Some(messages) = field::<Option<ConsensusEquivocation>>(data, "consensus")? {
            return messages
                .is_signed_by(&keys, &MlDsaVerifier)
                .then_some(())
                .ok_or_else(bad_signature);
        }
        for side in ["first", "second"] {
            match data.get("checkpoints") {
                Some(pair) => verify(
                    &keys,
                    &cosigned_message(pair, &pair[side])?,
                    &field(&pair[side], "signature")?,
                )?,
                None => check_statement("ballot", raw_field(line.data, side)?, &keys)?,
            }
        }
        Ok(())
    }
}

/// Checks that an unsigned event repeats these fields of the signed statement that it follows from.
pub(crate) fn check_terms(
    event: &Value,
    signed: &Value,
    names: &[&str],
) -> Result<(), LegacyError> {
    match names.iter().find(|name| event[**name] != signed[**name]) {
        Some(name) => Err(LegacyError::malformed(format!(
            "{name} differs from what was signed"
        ))),
        None => Ok(()),
    }
}

/// The exact text of a field: signatures cover bytes, not values.
pub(crate) fn raw_field<'a>(object: &'a str, name: &str) -> Result<&'a str, LegacyError> {
    let mut fields: BTreeMap<&str, &RawValue> =
        serde_json::from_str(object).map_err(LegacyError::malformed)?;
    let found = fields.remove(name).map(RawValue::get);
    found.ok_or_else(|| LegacyError::malformed(format!("{name} is missing")))
}

fn check_statement(domain: &str, signed: &str, keys: &[&PublicKey]) -> Result<(), LegacyError> {
    let message = format!("althing/{domain}/v1\n{}", raw_field(signed, "statement")?);
    let signature =
        serde_json::from_str(raw_field(signed, "signature")?).map_err(LegacyError::malformed)?;
    verify(keys, message.as_bytes(), &signature)
}

fn check_possession(claim: &Value) -> Result<(), LegacyError> {
    let key: PublicKey = field(claim, "key")?;
    let statement = json!({
        "algorithm": key.algorithm(),
        "did": NodeId::of_first_key(&key),
        "name": claim.get("key_name").unwrap_or(&claim["name"]),
        "public_key": claim["key"]["public_key"],
    });
    let message = format!("althing/key/v1\n{statement}");
    verify(&[&key], message.as_bytes(), &field(claim, "possession")?)
}

/// C2SP's `cosigned_message`. Today's `TreeHead` can't hold that release's origin line.
fn cosigned_message(pair: &Value, head: &Value) -> Result<Vec<u8>, LegacyError> {
    let (name, origin) = (text(&pair["node"]), text(&pair["origin"]));
    let length = |text: &str| u8::try_from(text.len()).map_err(LegacyError::malformed);
    Ok([
        b"subtree/v1\n\0".as_slice(),
        &[length(name)?],
        name.as_bytes(),
        &field::<u64>(head, "posix_seconds")?.to_be_bytes(),
        &[length(origin)?],
        origin.as_bytes(),
        &[0; 8],
        &field::<u64>(head, "size")?.to_be_bytes(),
        field::<Digest>(head, "root")?.as_bytes(),
    ]
    .concat())
}

fn verify(keys: &[&PublicKey], message: &[u8], signature: &Signature) -> Result<(), LegacyError> {
    let is_valid = keys
        .iter()
        .any(|key| MlDsaVerifier.verify(key, message, signature));
    is_valid.then_some(()).ok_or_else(bad_signature)
}

fn bad_signature() -> LegacyError {
    LegacyError::new(
        "statement.signature",
        "a signature does not verify under the signer's registered key",
    )
}
