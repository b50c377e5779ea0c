//! The events that a ledger records, and their encoding in a ledger line.
//!
//! There are two kinds. A command causes an event such as `VoteCast`, through [`decide`](super::decide()). Decisions
//! and their effects, such as `ConsensusReached` and `AuthorizationGranted`, need no command, and come from
//! [`due`](super::due()). [`Event::is_cause`] tells the two apart.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::action::{FreezeTarget, GrantTerms, MemberChange, NewMember};
use super::evidence::{Evidence, EvidencePlace};
use super::kind::{GrantKind, ProposalKind};
use super::policy::Policy;
use super::record::StateRecord;
use super::reformatted::reformatted;
use super::statement::Signed;
use super::statements::{
    Ballot, Genesis, HostElection, KeyRotation, MemberKeys, Proposal, RecordsAnchor, Withdrawal,
    hash_of, id_of,
};
use super::tally::Shortfall;
use crate::values::codes;
use crate::values::id::{GrantId, NodeId, ProposalId, Subject};
use crate::values::slug::Slug;
use crate::values::time::Timestamp;

/// An event and its time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatedEvent {
    /// When it happened. For a due event, this is when it became due.
    pub at: Timestamp,
    /// The event.
    pub event: Event,
}

/// An event. It either carries a signed statement, or is derived from the state and the time (EVENT-1).
///
/// Its JSON can be stored anywhere and reformatted, and the signatures still verify. A ledger line is stricter: see
/// [`read`](Self::read). Events round-trip only through JSON, and not through serde's other formats.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(tag = "operation", content = "data", rename_all = "snake_case")]
pub enum Event {
    /// A group was founded.
    #[serde(deserialize_with = "reformatted")]
    LedgerCreated(Box<Genesis>),
    /// A proposal was opened.
    #[serde(deserialize_with = "reformatted")]
    ProposalCreated(Signed<Proposal>),
    /// A member cast or changed its vote.
    #[serde(deserialize_with = "reformatted")]
    VoteCast(Signed<Ballot>),
    /// A proposer withdrew its proposal.
    #[serde(deserialize_with = "reformatted")]
    ProposalWithdrawn(Signed<Withdrawal>),
    /// A member equivocated.
    #[serde(deserialize_with = "reformatted")]
    ByzantineDetected(Box<Evidence>),
    /// A member rotated its own keys.
    #[serde(deserialize_with = "reformatted")]
    KeyRotated(Box<Signed<KeyRotation>>),
    /// A member anchored the head of one of its record logs.
    #[serde(deserialize_with = "reformatted")]
    RecordsAnchored(Signed<RecordsAnchor>),
    /// The group failed over to another host.
    #[serde(deserialize_with = "reformatted")]
    HostChanged(Box<HostElection>),
    /// A hash of the state was committed to the chain, for receipts.
    StateRecorded(StateRecord),
    /// A vote was decided.
    ConsensusReached(Consensus),
    /// A later decision superseded the vote.
    ProposalSuperseded {
        /// The proposal.
        proposal_id: ProposalId,
    },
    /// A proposal won its vote but could not be executed.
    ProposalFailed {
        /// The proposal.
        proposal_id: ProposalId,
        /// The stable code of the precondition that failed.
        reason: String,
    },
    /// A grant was issued.
    AuthorizationGranted {
        /// When the grant expires (exclusive).
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expires_at: Option<Timestamp>,
        /// The grant, which has the id of its proposal.
        grant_id: GrantId,
        /// The kind of grant.
        kind: GrantKind,
        /// For a delegation, the grant that it is delegated from.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        parent: Option<GrantId>,
        /// The grants that it replaced.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        replaced: BTreeSet<GrantId>,
        /// Its terms.
        terms: GrantTerms,
    },
    /// Grants were revoked.
    AuthorizationRevoked {
        /// The grants.
        grant_ids: BTreeSet<GrantId>,
        /// Their kind.
        kind: GrantKind,
        /// The proposal that passed.
        proposal_id: ProposalId,
        /// Their subject.
        subject: Subject,
    },
    /// A freeze began.
    FreezeImposed {
        /// The proposal that passed.
        proposal_id: ProposalId,
        /// The frozen subjects.
        target: FreezeTarget,
        /// When the freeze expires.
        until: Timestamp,
    },
    /// A freeze ended early.
    FreezeLifted {
        /// The proposal that passed.
        proposal_id: ProposalId,
        /// The subjects that are no longer frozen.
        target: FreezeTarget,
    },
    /// A member was admitted.
    NodeAdded {
        /// The member.
        member: Box<NewMember>,
        /// The proposal that passed.
        proposal_id: ProposalId,
    },
    /// A member's weight, name, roles or domain changed.
    NodeChanged {
        /// The change.
        change: MemberChange,
        /// The proposal that passed.
        proposal_id: ProposalId,
    },
    /// A member was removed.
    NodeRemoved {
        /// The member.
        node: NodeId,
        /// The proposal that passed.
        proposal_id: ProposalId,
    },
    /// The group replaced a member's keys.
    KeyReplaced {
        /// The keys.
        keys: Box<MemberKeys>,
        /// The proposal that passed.
        proposal_id: ProposalId,
    },
    /// The policy was replaced.
    PolicyUpdated {
        /// The policy.
        policy: Policy,
        /// The proposal that passed.
        proposal_id: ProposalId,
    },
}

/// The reason why an entry's event can't be parsed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EventError {
    /// A newer version wrote it.
    #[error("upgrade required: this version does not know the operation {0}")]
    UnknownOperation(String),
    /// The data does not match the operation.
    #[error("expected the data of {operation}: {problem}")]
    Data {
        /// The operation.
        operation: String,
        /// What was expected and what was found.
        problem: String,
    },
}

impl EventError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::UnknownOperation(_) => codes::EVENT_UNKNOWN,
            Self::Data { .. } => "event.data",
        }
    }
}

/// The names of all operations, as they appear in ledger lines.
pub const OPERATIONS: [&str; 21] = [
    "ledger_created",
    "proposal_created",
    "vote_cast",
    "proposal_withdrawn",
    "byzantine_detected",
    "key_rotated",
    "records_anchored",
    "host_changed",
    "state_recorded",
    "consensus_reached",
    "proposal_superseded",
    "proposal_failed",
    "authorization_granted",
    "authorization_revoked",
    "freeze_imposed",
    "freeze_lifted",
    "node_added",
    "node_changed",
    "node_removed",
    "key_replaced",
    "policy_updated",
];

/// The kind of a proposal, if it is a well-formed name that this version doesn't know.
fn unknown_kind(operation: &str, data: &str) -> Option<Slug> {
    let data: serde_json::Value = serde_json::from_str(data).ok()?;
    let kind = data.pointer("/statement/action/kind")?.as_str()?;
    let is_unknown = operation == "proposal_created" && kind.parse::<ProposalKind>().is_err();
    kind.parse().ok().filter(|_| is_unknown)
}

impl Event {
    /// Parses an event from a line's operation and data. Only the canonical encoding is accepted.
    ///
    /// # Errors
    /// [`EventError`] for an unknown operation, or for malformed or non-canonical data.
    pub fn read(operation: &str, data: &str) -> Result<Self, EventError> {
        if !OPERATIONS.contains(&operation) {
            return Err(EventError::UnknownOperation(operation.to_owned()));
        }
        if let Some(event) = Self::read_signed(operation, data) {
            return Ok(event);
        }

        let wrong = |problem: String| EventError::Data {
            operation: operation.to_owned(),
            problem,
        };
        let text = format!("{{\"operation\":\"{operation}\",\"data\":{data}}}");
        let event: Self =
            serde_json::from_str(&text).map_err(|error| match unknown_kind(operation, data) {
                Some(kind) => {
                    EventError::UnknownOperation(format!("{operation} of the kind {kind}"))
                }
                None => wrong(error.to_string()),
            })?;

        // Deserializing accepts reformatted JSON, so the event is written again and compared with the line.
        let has_one_text = event.write().is_ok_and(|(_, again)| again == data);
        has_one_text
            .then_some(event)
            .ok_or_else(|| wrong("a value is not in canonical form".to_owned()))
    }

    /// The fast path for ballots, proposals and anchors, which make up most of a ledger. Parsing a signature or a
    /// statement already rejects non-canonical text, so these events need not be written again for comparison.
    fn read_signed(operation: &str, data: &str) -> Option<Self> {
        match operation {
            "vote_cast" => Signed::read_canonical(data).map(Self::VoteCast),
            "proposal_created" => Signed::read_canonical(data).map(Self::ProposalCreated),
            "records_anchored" => Signed::read_canonical(data).map(Self::RecordsAnchored),
            _ => None,
        }
    }

    /// Encodes the event as a line's operation and data.
    ///
    /// # Errors
    /// A message if the event has no canonical encoding. Events that the rules produce always have one.
    pub fn write(&self) -> Result<(&'static str, String), String> {
        let text = serde_json::to_string(self).map_err(|error| error.to_string())?;
        let operation = self.operation();
        // Cut the data out of `{"operation":"…","data":…}`.
        let start = "{\"operation\":\"\",\"data\":".len() + operation.len();
        let data = text.get(start..text.len() - 1).unwrap_or_default();
        Ok((operation, data.to_owned()))
    }

    /// The event's stable name in a ledger line, such as `vote_cast`.
    #[must_use]
    pub const fn operation(&self) -> &'static str {
        match self {
            Self::LedgerCreated(_) => "ledger_created",
            Self::ProposalCreated(_) => "proposal_created",
            Self::VoteCast(_) => "vote_cast",
            Self::ProposalWithdrawn(_) => "proposal_withdrawn",
            Self::ByzantineDetected(_) => "byzantine_detected",
            Self::KeyRotated(_) => "key_rotated",
            Self::RecordsAnchored(_) => "records_anchored",
            Self::HostChanged(_) => "host_changed",
            Self::StateRecorded(_) => "state_recorded",
            Self::ConsensusReached(_) => "consensus_reached",
            Self::ProposalSuperseded { .. } => "proposal_superseded",
            Self::ProposalFailed { .. } => "proposal_failed",
            Self::AuthorizationGranted { .. } => "authorization_granted",
            Self::AuthorizationRevoked { .. } => "authorization_revoked",
            Self::FreezeImposed { .. } => "freeze_imposed",
            Self::FreezeLifted { .. } => "freeze_lifted",
            Self::NodeAdded { .. } => "node_added",
            Self::NodeChanged { .. } => "node_changed",
            Self::NodeRemoved { .. } => "node_removed",
            Self::KeyReplaced { .. } => "key_replaced",
            Self::PolicyUpdated { .. } => "policy_updated",
        }
    }

    /// The proposal that the event concerns, if any.
    #[must_use]
    pub fn proposal(&self) -> Option<ProposalId> {
        match self {
            Self::ProposalCreated(it) => Some(id_of(&hash_of(&it.statement))),
            Self::VoteCast(it) => Some(id_of(&it.content().proposal)),
            Self::ProposalWithdrawn(it) => Some(id_of(&it.content().proposal)),
            Self::ByzantineDetected(found) => match found.place() {
                EvidencePlace::Ballot { proposal, .. } => Some(id_of(&proposal)),
                _ => None,
            },
            Self::ConsensusReached(it) => Some(it.proposal_id),
            Self::AuthorizationGranted { grant_id, .. } => Some(*grant_id),
            Self::ProposalSuperseded { proposal_id }
            | Self::ProposalFailed { proposal_id, .. }
            | Self::AuthorizationRevoked { proposal_id, .. }
            | Self::FreezeImposed { proposal_id, .. }
            | Self::FreezeLifted { proposal_id, .. }
            | Self::NodeAdded { proposal_id, .. }
            | Self::NodeChanged { proposal_id, .. }
            | Self::NodeRemoved { proposal_id, .. }
            | Self::KeyReplaced { proposal_id, .. }
            | Self::PolicyUpdated { proposal_id, .. } => Some(*proposal_id),
            Self::LedgerCreated(_)
            | Self::KeyRotated(_)
            | Self::RecordsAnchored(_)
            | Self::HostChanged(_)
            | Self::StateRecorded(_) => None,
        }
    }

    /// The member whose statement it records. For evidence, this is the member that equivocated.
    #[must_use]
    pub fn actor(&self) -> Option<NodeId> {
        match self {
            Self::ProposalCreated(it) => Some(it.content().proposer),
            Self::VoteCast(it) => Some(it.content().voter),
            Self::ProposalWithdrawn(it) => Some(it.content().proposer),
            Self::ByzantineDetected(found) => Some(found.node()),
            Self::KeyRotated(it) => Some(it.content().keys.node),
            Self::RecordsAnchored(it) => Some(it.content().node),
            _ => None,
        }
    }

    /// Returns whether a command caused the event. All other events, except the founding, follow from the state and the
    /// time.
    #[must_use]
    pub const fn is_cause(&self) -> bool {
        matches!(
            self,
            Self::ProposalCreated(_)
                | Self::VoteCast(_)
                | Self::ProposalWithdrawn(_)
                | Self::ByzantineDetected(_)
                | Self::KeyRotated(_)
                | Self::RecordsAnchored(_)
                | Self::HostChanged(_)
                | Self::StateRecorded(_)
        )
    }
}

/// The result of a vote (EVENT-2).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Consensus {
    /// The weight that approved.
    pub approve: u64,
    /// The proposal.
    pub proposal_id: ProposalId,
    /// The weight that rejected.
    pub reject: u64,
    /// The conditions that were not met. Empty if the proposal passed.
    pub shortfalls: Vec<Shortfall>,
    /// The total weight.
    pub total: u64,
}

impl Consensus {
    /// Returns whether the proposal passed.
    #[must_use]
    pub const fn has_passed(&self) -> bool {
        self.shortfalls.is_empty()
    }
}
