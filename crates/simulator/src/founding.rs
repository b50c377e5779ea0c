//! The founding of a simulated group.

use althing::keys::seeded::{SeededKey, SignatureMode, StandInVerifier};
use althing::values::key::Signature;
use althing::{
    Founder, Founding, Genesis, Host, KeyAlgorithm, MlDsaVerifier, PublicKey, SignatureVerifier,
    Statement, Timestamp,
};

use crate::machines::url;
use crate::scenario::{Scenario, ScenarioError};
use crate::setup::Mode;

/// The first instant of a simulation: 2026-01-01T00:00:00Z.
pub(crate) const START: Timestamp = match Timestamp::from_micros(1_767_225_600_000_000) {
    Some(start) => start,
    None => Timestamp::MAX,
};

/// The seeded key with this number. It makes cheap stand-in signatures, each valid only for one key and message.
pub(crate) fn key(number: usize) -> SeededKey {
    SeededKey::nth(SignatureMode::MlDsa(KeyAlgorithm::MlDsa44), number).with_stand_ins()
}

/// The same key as [`key`], but with real, deterministic signatures.
pub(crate) fn real_key(number: usize) -> SeededKey {
    SeededKey::nth(SignatureMode::Deterministic(KeyAlgorithm::MlDsa44), number)
}

impl Mode {
    /// Real nodes accept only real signatures.
    pub(crate) fn key(self, number: usize) -> SeededKey {
        match self {
            Self::Host => real_key(number),
            Self::Rules | Self::Cluster => key(number),
        }
    }
}

/// Accepts the signatures of every mode.
pub(crate) struct SimulatedVerifier;

impl SignatureVerifier for SimulatedVerifier {
    fn verify(&self, key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
        if signature.as_bytes().len() == key.algorithm().signature_bytes() {
            MlDsaVerifier.verify(key, message, signature)
        } else {
            StandInVerifier.verify(key, message, signature)
        }
    }
}

/// Builds the founding document, signed by all founders. Each founder's key number is its index in the scenario.
pub(crate) fn found(scenario: &Scenario, mode: Mode) -> Result<Genesis, ScenarioError> {
    let refused = |why: &dyn std::fmt::Display| ScenarioError::Founding(why.to_string());
    let members = scenario.each_member().into_iter().enumerate();
    let founders = members.filter(|(_, member)| member.is_founder());
    let (keys, founders): (Vec<SeededKey>, Vec<Founder>) = founders
        .map(|(number, member)| {
            let founder = Founder {
                domain: None,
                machine_key: None,
                name: member.name,
                roles: member.roles,
                voting_key: key(number).key().clone(),
                weight: member.weight,
            };
            (mode.key(number), founder)
        })
        .unzip();

    let statement = Statement::new(Founding {
        created_at: START,
        founders,
        host: Host {
            node: key(0).node(),
            url: url(0).parse().ok().filter(|_| mode == Mode::Host),
        },
        name: "A simulated group"
            .parse()
            .map_err(|error| refused(&error))?,
        nonce: "1".parse().map_err(|error| refused(&error))?,
        policy: scenario.policy.clone(),
    });
    let statement = statement.map_err(|error| refused(&error))?;

    let message = statement.message();
    let genesis = Genesis {
        signatures: keys.iter().map(|key| key.sign_message(&message)).collect(),
        statement,
    };
    genesis
        .validate(&SimulatedVerifier)
        .map_err(|refusal| refused(&refusal))?;
    Ok(genesis)
}
