//! The history in the audit log format of `pqc-ai-governance`.

use serde::Serialize;
use serde_json::Value;

use althing::internal::ledger::Pager;
use althing::{Entry, NodeId, ProposalId, ProposalKind, Timestamp};

/// An entry in that audit log. The exported log is an array of these.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct AuditEntry {
    /// The time of the event.
    pub timestamp: Timestamp,
    /// One of the log's eight operations.
    pub operation: &'static str,
    /// The proposal concerned.
    pub proposal_id: Option<ProposalId>,
    /// The model, agent or member that the proposal is about.
    pub subject_id: Option<String>,
    /// The kind of the proposal.
    pub kind: Option<ProposalKind>,
    /// The member that acted, or was acted upon.
    pub actor_did: Option<NodeId>,
    /// The vote, or the outcome: `passed` or `rejected`.
    pub decision: Option<&'static str>,
    /// Everything else, by name.
    pub details: Value,
}

/// Converts a history, starting from its first entry.
#[derive(Debug)]
pub struct AuditLog {
    log: althing::audit::AuditLog,
    pager: Pager<'static>,
}

impl Default for AuditLog {
    fn default() -> Self {
        Self {
            log: althing::audit::AuditLog::default(),
            pager: Pager::temporary(),
        }
    }
}

impl AuditLog {
    /// Converts the next entry. The founding gives one audit entry per founder. Events that the format lacks, such as
    /// freezes, key changes and policy changes, give none.
    pub fn read(&mut self, entry: &Entry) -> Vec<AuditEntry> {
        let entries = self.log.read_paged(entry, &mut self.pager);
        let entries = entries.into_iter().map(|entry| AuditEntry {
            timestamp: entry.timestamp,
            operation: entry.operation.name(),
            proposal_id: entry.proposal_id,
            subject_id: entry.subject_id,
            kind: entry.kind,
            actor_did: entry.actor_did,
            decision: entry.decision,
            details: entry.details,
        });
        entries.collect()
    }
}
