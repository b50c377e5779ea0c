//! Grants and freezes.

use althing::chain::line::Line;
use althing::rules::action::FreezeTarget;
use althing::{Digest, GrantId, GrantKind, GrantTerms, Timestamp};
use indexmap::IndexMap;
use serde_json::{Value, json};

use crate::{History, LegacyError, field};

#[derive(Debug)]
pub(crate) struct Grant {
    pub(crate) kind: GrantKind,
    pub(crate) parent: Option<GrantId>,
    pub(crate) terms: GrantTerms,
    pub(crate) artifact_digest: Option<Digest>,
    seq: u64,
    at: Timestamp,
    is_revoked: bool,
}

#[derive(Debug)]
pub(crate) struct Freeze {
    target: FreezeTarget,
    until: Timestamp,
}

impl History {
    /// All grants with their status at a time, as `authorization list` printed them.
    #[must_use]
    pub fn authorizations(&self, at: Timestamp) -> Value {
        let mut rows: IndexMap<GrantId, Value> = IndexMap::new();
        for (id, grant) in &self.grants {
            let parent = grant.parent.and_then(|parent| rows.get(&parent));
            let status = match self.own_status(grant, at) {
                "live" if parent.is_some_and(|parent| parent["status"] != "live") => {
                    "parent-not-live"
                }
                status => status,
            };
            let row = json!({
                "id": id,
                "subject": grant.terms.subject,
                "kind": grant.kind,
                "status": status,
                "parent": grant.parent,
                "scope": grant.terms.scope,
                "not_before": grant.terms.not_before,
                "expires_at": grant.terms.expires_at,
                "granted_seq": grant.seq,
                "granted_at": grant.at,
            });
            rows.insert(*id, row);
        }

        let rows: Vec<Value> = rows.into_values().collect();
        json!({"schema": "althing.authorizations/1", "at": at, "authorizations": rows})
    }

    /// A grant's status, ignoring its parent's.
    pub(crate) fn own_status(&self, grant: &Grant, at: Timestamp) -> &'static str {
        if grant.is_revoked {
            "revoked"
        } else if grant.terms.expires_at.is_some_and(|end| end <= at) {
            "expired"
        } else if grant.terms.not_before.is_some_and(|start| at < start) {
            "not-yet-valid"
        } else if self.frozen_until(grant, at).is_some() {
            "frozen"
        } else {
            "live"
        }
    }

    pub(crate) fn frozen_until(&self, grant: &Grant, at: Timestamp) -> Option<Timestamp> {
        let freezes = self
            .freezes
            .values()
            .filter(|freeze| freeze.target.covers(&grant.terms.subject));
        freezes
            .map(|freeze| freeze.until)
            .max()
            .filter(|until| at < *until)
    }

    pub(crate) fn grant(&mut self, data: &Value, line: &Line<'_>) -> Result<(), LegacyError> {
        let (id, terms): (GrantId, _) = (field(data, "grant_id")?, &data["terms"]);
        let grant = Grant {
            kind: field(data, "kind")?,
            parent: field(data, "parent")?,
            terms: GrantTerms {
                expires_at: field(terms, "expires_at")?,
                not_before: field(terms, "not_before")?,
                scope: field(terms, "scope")?,
                ..GrantTerms::unlimited(field(terms, "subject")?)
            },
            artifact_digest: field(terms, "artifact_digest")?,
            seq: line.seq,
            at: line.timestamp,
            is_revoked: false,
        };

        let mut action = match (grant.kind, grant.parent) {
            (GrantKind::Delegation, Some(parent)) if self.grants.contains_key(&parent) => {
                data.clone()
            }
            (GrantKind::Model | GrantKind::Agent, None) => {
                let mut action = terms.clone();
                action["kind"] = json!(format!("authorize-{}", grant.kind));
                action
            }
            _ => return Err(LegacyError::malformed("invalid parent grant")),
        };

        action["proposal_id"] = json!(id);
        let signed = [
            "kind",
            "parent",
            "terms",
            "subject",
            "scope",
            "not_before",
            "expires_at",
            "artifact_digest",
        ];

        self.execute(&action, &signed)?;
        self.grants.insert(id, grant);
        Ok(())
    }

    pub(crate) fn revoke(&mut self, data: &Value) -> Result<(), LegacyError> {
        for id in field::<Vec<GrantId>>(data, "grant_ids")? {
            let grant = self.grants.get_mut(&id);
            grant
                .ok_or_else(|| LegacyError::malformed("unknown grant"))?
                .is_revoked = true;
        }
        self.execute(data, &["subject"])
    }

    pub(crate) fn freeze(&mut self, data: &Value) -> Result<(), LegacyError> {
        let (target, until) = (field(data, "target")?, field(data, "until")?);
        self.freezes
            .insert(field(data, "proposal_id")?, Freeze { target, until });
        self.execute(data, &["target", "until"])
    }
}
