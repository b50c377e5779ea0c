//! Builds the founding of the ledger that replaces a first-release ledger.

use std::collections::BTreeSet;

use althing::values::slug::Slug;
use althing::{Founder, Founding, Genesis, Host, NodeId, Timestamp};

use crate::members::Member;
use crate::{History, LegacyError, field, policy, text};

const NONCE_PREFIX: &str = "migrated-from:";

/// Whether a founding claims to succeed a first-release ledger.
#[must_use]
pub fn is_migration(founding: &Founding) -> bool {
    founding.nonce.as_str().starts_with(NONCE_PREFIX)
}

impl History {
    /// A founding with the active members, their weights and current keys, and the equivalent policy. The first member
    /// is the host, and the nonce is `migrated-from:ENTRIES:HEAD`.
    ///
    /// # Errors
    /// `migrate.members` unless there are 1 to 64 active members.
    pub fn founding(&self, created_at: Timestamp) -> Result<Founding, LegacyError> {
        let founders = self.renamed_members().into_iter().map(|(_, member, name)| {
            Ok(Founder {
                domain: None,
                machine_key: None,
                name: name.parse().map_err(LegacyError::malformed)?,
                roles: BTreeSet::new(),
                voting_key: member.key.clone(),
                weight: member.weight,
            })
        });
        let founders = founders.collect::<Result<Vec<_>, LegacyError>>()?;

        let (count, most) = (founders.len(), Genesis::MAX_FOUNDERS);
        let host = founders.first().filter(|_| count <= most).ok_or_else(|| {
            let message = format!(
                "a founding takes 1 to {most} members, but {count} are active: remove some with the first release, \
                 and add them again after the migration"
            );
            LegacyError::new("migrate.members", message)
        })?;

        let nonce = format!("{NONCE_PREFIX}{}:{}", self.head().seq, self.head().hash);
        Ok(Founding {
            created_at,
            host: Host {
                node: host.node(),
                url: None,
            },
            founders,
            name: field(&self.founding, "name")?,
            nonce: nonce.parse().map_err(LegacyError::malformed)?,
            policy: policy::translate(&self.policy)?,
        })
    }

    /// Checks that a founding is the one for this history, with any host and date.
    ///
    /// # Errors
    /// `migrate.mismatch` if it is not.
    pub fn check_founding(&self, found: &Founding) -> Result<(), LegacyError> {
        let mut expected = self.founding(found.created_at)?;
        expected.host = found.host.clone();
        let problem = if expected.nonce != found.nonce {
            format!(
                "the founding's nonce is {}, but this copy of the old ledger gives {}",
                found.nonce, expected.nonce
            )
        } else if expected != *found {
            "the founding's name, members or policy differ from the old ledger's".to_owned()
        } else {
            return Ok(());
        };
        Err(LegacyError::new("migrate.mismatch", problem))
    }

    /// Everything that a migration at this time changes or leaves out, one sentence each. Withheld grants are in the
    /// [plan](Self::plan).
    #[must_use]
    pub fn differences(&self, at: Timestamp) -> Vec<String> {
        let mut notes = Vec::new();
        for (id, member, name) in self.renamed_members() {
            if name != member.name {
                notes.push(format!("Member {} is now named {name}.", member.name));
            }
            let new = NodeId::of_first_key(&member.key);
            if new != id {
                notes.push(format!(
                    "Member {name} had changed its key, so its id is now {new}."
                ));
            }
        }

        for member in self
            .members
            .values()
            .filter(|member| member.status == "suspended")
        {
            notes.push(format!(
                "Member {} was suspended and is left out; `propose add-member` readmits it.",
                member.name
            ));
        }

        for (id, proposal) in &self.proposals {
            if let status @ ("voting" | "queued") = proposal.status {
                let (kind, subject, title) = (
                    proposal.kind(),
                    proposal.subject(),
                    text(&proposal.statement["title"]),
                );
                notes.push(format!(
                    "Proposal {} ({kind} {subject}: {title}) was still {status}; propose it again.",
                    id.short()
                ));
            }
        }

        for (id, grant) in &self.grants {
            if matches!(self.own_status(grant, at), "revoked" | "expired") {
                continue;
            }
            if let Some(digest) = grant.artifact_digest {
                notes.push(format!(
                    "Grant {} keeps its artifact digest {digest} as a parameter, still unenforced.",
                    id.short()
                ));
            }
            for (limit, _) in grant.terms.scope.obligations() {
                notes.push(format!(
                    "Grant {} now denies a check whose context exceeds {limit}.",
                    id.short()
                ));
            }
        }

        notes.extend(policy::differences(&self.policy));
        notes
    }

    /// The active members, each with a distinct name that is valid today.
    fn renamed_members(&self) -> Vec<(NodeId, &Member, String)> {
        let active = || self.members.iter().filter(|(_, member)| member.is_active());
        // A name that is already valid stays with its owner.
        let reserved: BTreeSet<&str> = active().map(|(_, member)| member.name.as_str()).collect();
        let mut taken = BTreeSet::new();
        let renamed = active().map(|(id, member)| {
            let base = slug_of(&member.name);
            let (mut name, mut number) = (base.clone(), 1);
            while (name != member.name && reserved.contains(name.as_str()))
                || !taken.insert(name.clone())
            {
                number += 1;
                name = format!("{base:.56}-{number}");
            }
            (*id, member, name)
        });
        renamed.collect()
    }
}

fn slug_of(name: &str) -> String {
    if name.parse::<Slug>().is_ok() {
        return name.to_owned();
    }
    let words = name.split(|letter: char| !letter.is_ascii_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    if words.is_empty() {
        return "member".to_owned();
    }
    format!("{:.64}", words.join("-").to_ascii_lowercase())
}
