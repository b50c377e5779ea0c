//! Builds and signs the founding statement.

use super::{StatementFailure, invalid, parse};
use crate::keys::{MlDsaVerifier, PublicKeyExport};
use crate::ledger::clock::system_time;
use crate::ledger::signing::{JournaledKey, SignError};
use crate::rules::Policy;
use crate::rules::statement::Statement;
use crate::rules::statements::{Founder, Founding, Genesis, Host};
use crate::values::time::Timestamp;
use crate::values::weight::Weight;

/// Builds a [`Founding`]. The first founder is the host.
#[derive(Debug, Clone)]
#[must_use]
pub struct FoundingBuilder {
    name: String,
    founders: Vec<FounderBuilder>,
    host_url: Option<String>,
    policy: Policy,
    created_at: Option<Timestamp>,
}

/// Builds a [`Founder`], with weight 1 and no roles by default.
#[derive(Debug, Clone)]
#[must_use]
pub struct FounderBuilder {
    key: PublicKeyExport,
    weight: u64,
    roles: Vec<String>,
    domain: Option<String>,
}

impl Founding {
    /// Starts a group with this name.
    pub fn builder(name: impl Into<String>) -> FoundingBuilder {
        FoundingBuilder {
            name: name.into(),
            founders: Vec::new(),
            host_url: None,
            policy: Policy::default(),
            created_at: None,
        }
    }
}

impl Founder {
    /// Starts a founder from its name and public keys, as [`KeyStore::public`](crate::keys::KeyStore::public) returns them.
    pub fn builder(key: PublicKeyExport) -> FounderBuilder {
        FounderBuilder {
            key,
            weight: 1,
            roles: Vec::new(),
            domain: None,
        }
    }
}

impl From<PublicKeyExport> for FounderBuilder {
    fn from(key: PublicKeyExport) -> Self {
        Founder::builder(key)
    }
}

impl FounderBuilder {
    /// Sets the voting weight.
    pub const fn weight(mut self, weight: u64) -> Self {
        self.weight = weight;
        self
    }

    /// Adds a role that the policy can require.
    pub fn role(mut self, role: impl Into<String>) -> Self {
        self.roles.push(role.into());
        self
    }

    /// Sets the domain at which the member publishes its checkpoints.
    pub fn domain(mut self, domain: impl Into<String>) -> Self {
        self.domain = Some(domain.into());
        self
    }

    fn build(self) -> Result<Founder, StatementFailure> {
        Ok(Founder {
            domain: self
                .domain
                .map(|domain| parse("domain", &domain))
                .transpose()?,
            machine_key: self.key.machine_key,
            name: parse("founder name", &self.key.name)?,
            roles: self
                .roles
                .iter()
                .map(|role| parse("role", role))
                .collect::<Result<_, _>>()?,
            voting_key: self.key.key,
            weight: Weight::try_from(self.weight).map_err(|error| invalid("weight", error))?,
        })
    }
}

impl FoundingBuilder {
    /// Adds a founder: a public key, or a [`Founder::builder`] with a weight and roles.
    pub fn founder(mut self, founder: impl Into<FounderBuilder>) -> Self {
        self.founders.push(founder.into());
        self
    }

    /// Sets the address at which other members reach the host.
    pub fn host_url(mut self, url: impl Into<String>) -> Self {
        self.host_url = Some(url.into());
        self
    }

    /// Sets the group's additional requirements for grants.
    pub fn policy(mut self, policy: Policy) -> Self {
        self.policy = policy;
        self
    }

    /// Sets the statement's date. The default is the system time.
    pub const fn created_at(mut self, time: Timestamp) -> Self {
        self.created_at = Some(time);
        self
    }

    /// Returns the unsigned statement, for founders who sign on separate machines.
    ///
    /// # Errors
    /// If a value is invalid or there is no founder.
    #[allow(clippy::disallowed_methods, reason = "each group needs its own id")]
    pub fn build(self) -> Result<Statement<Founding>, StatementFailure> {
        let founders = self.founders.into_iter().map(FounderBuilder::build);
        let founders: Vec<Founder> = founders.collect::<Result<_, _>>()?;
        let host = founders
            .first()
            .ok_or_else(|| invalid("founders", "add at least one"))?;
        self.policy
            .validate()
            .map_err(|fault| invalid("policy", fault))?;
        let founding = Founding {
            created_at: self.created_at.unwrap_or_else(system_time),
            host: Host {
                node: host.node(),
                url: self
                    .host_url
                    .map(|url| parse("host URL", &url))
                    .transpose()?,
            },
            founders,
            name: parse("group name", &self.name)?,
            nonce: parse("nonce", &uuid::Uuid::new_v4().to_string())?,
            policy: self.policy,
        };
        Ok(Statement::new(founding).map_err(SignError::from)?)
    }

    /// Signs with every founder's key, given in any order.
    ///
    /// # Errors
    /// As [`build`](Self::build), and if a founder's key is missing or a founder is listed twice.
    pub fn sign<'k>(
        self,
        keys: impl IntoIterator<Item = &'k JournaledKey>,
    ) -> Result<Genesis, StatementFailure> {
        let statement = self.build()?;
        let keys: Vec<_> = keys.into_iter().collect();
        let mut signatures = Vec::new();
        for Founder {
            name, voting_key, ..
        } in &statement.content().founders
        {
            let key = keys
                .iter()
                .find(|signer| signer.key.public_key() == voting_key);
            let key = key.ok_or_else(|| invalid("keys", format_args!("{name} must sign too")))?;
            signatures.push(key.sign_founding(&statement)?);
        }
        let genesis = Genesis {
            signatures,
            statement,
        };
        genesis.validate(&MlDsaVerifier).map_err(SignError::from)?;
        Ok(genesis)
    }
}
