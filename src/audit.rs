//! The history as flat audit entries, in the format of `pqc-ai-governance`.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use crate::chain::entry::Entry;
use crate::chain::line::Head;
use crate::ledger::Ledger;
use crate::rules::action::Action;
use crate::rules::event::{Consensus, Event};
use crate::rules::evidence::Evidence;
use crate::rules::kind::{Decision, ProposalKind};
use crate::rules::state::{CastVote, ProposalState};
use crate::rules::{Constitution, State};
use crate::values::digest::Digest;
use crate::values::id::{NodeId, ProposalId};
use crate::values::slug::Slug;
use crate::values::text::named_enum;
use crate::values::time::Timestamp;
use crate::values::weight::Weight;
use crate::view::{LedgerError, Pager};

named_enum! {
    /// The operations of the audit format. Other events, such as freezes, have no audit entry.
    #[non_exhaustive]
    AuditOperation, "an audit operation, such as vote_cast",
    {
        /// A proposal was opened.
        ProposalCreated = "proposal_created",
        /// A member voted.
        VoteCast = "vote_cast",
        /// A proposal passed or was rejected.
        ConsensusReached = "consensus_reached",
        /// A member equivocated.
        ByzantineDetected = "byzantine_detected",
        /// A member founded or joined the group.
        NodeAdded = "node_added",
        /// A member was removed.
        NodeRemoved = "node_removed",
        /// A grant was given.
        AuthorizationGranted = "authorization_granted",
        /// Grants were revoked.
        AuthorizationRevoked = "authorization_revoked",
    }
}

/// Selects audit entries. The default selects all of them, oldest first.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct AuditFilter {
    operations: Vec<AuditOperation>,
    proposal: Option<ProposalId>,
    actor: Option<NodeId>,
    limit: Option<usize>,
    newest_first: bool,
}

impl AuditFilter {
    /// Keeps this operation. Repeat it to keep several.
    pub fn operation(mut self, operation: AuditOperation) -> Self {
        self.operations.push(operation);
        self
    }

    /// Keeps the entries about one proposal.
    pub const fn proposal(mut self, proposal: ProposalId) -> Self {
        self.proposal = Some(proposal);
        self
    }

    /// Keeps the entries by or about one member.
    pub const fn actor(mut self, member: NodeId) -> Self {
        self.actor = Some(member);
        self
    }

    /// Keeps the first `count` matches in the chosen order.
    pub const fn limit(mut self, count: usize) -> Self {
        self.limit = Some(count);
        self
    }

    /// Starts with the newest entry.
    pub const fn newest_first(mut self) -> Self {
        self.newest_first = true;
        self
    }

    /// Applies the filter to entries that are given oldest first.
    pub fn select(&self, entries: impl IntoIterator<Item = AuditEntry>) -> Vec<AuditEntry> {
        let limit = self.limit.unwrap_or(usize::MAX);
        let matches = entries.into_iter().filter(|entry| {
            (self.operations.is_empty() || self.operations.contains(&entry.operation))
                && self.proposal.is_none_or(|id| entry.proposal_id == Some(id))
                && self.actor.is_none_or(|node| entry.actor_did == Some(node))
        });
        if !self.newest_first {
            return matches.take(limit).collect();
        }
        let mut newest = VecDeque::new();
        for entry in matches {
            newest.push_front(entry);
            newest.truncate(limit);
        }
        newest.into()
    }
}

impl Ledger {
    /// Reads the recorded history as audit entries.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn audit(&self, filter: &AuditFilter) -> Result<Vec<AuditEntry>, Arc<LedgerError>> {
        let (mut log, mut failure) = (AuditLog::default(), None);
        let mut history = self.subscribe(Head::GENESIS).read_only();
        let entries = (0..self.view()?.head.seq).map_while(|_| {
            history
                .next_within(Duration::ZERO)
                .map_err(|error| failure = Some(error))
                .ok()?
        });
        let mut pager = Pager::temporary();
        let selected = filter.select(entries.flat_map(|entry| log.read_paged(&entry, &mut pager)));
        failure.map_or(Ok(selected), Err)
    }
}

/// Returns the JSON array that `althing export --format audit-json` writes.
#[must_use]
pub fn to_json(entries: &[AuditEntry]) -> String {
    // An entry has only string keys, so it always serializes.
    let lines: Vec<String> = entries.iter().flat_map(serde_json::to_string).collect();
    format!("[\n{}\n]\n", lines.join(",\n"))
}

/// One flat audit entry. It can be deserialized from what [`to_json`] writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct AuditEntry {
    /// Its time.
    pub timestamp: Timestamp,
    /// What happened.
    pub operation: AuditOperation,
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

const PASSED: &str = "passed";
const REJECTED: &str = "rejected";

// A derived implementation would borrow `decision` from the input, and so accept only static text.
impl<'de> Deserialize<'de> for AuditEntry {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Fields {
            timestamp: Timestamp,
            operation: AuditOperation,
            proposal_id: Option<ProposalId>,
            subject_id: Option<String>,
            kind: Option<ProposalKind>,
            actor_did: Option<NodeId>,
            decision: Option<String>,
            details: Value,
        }

        let fields = Fields::deserialize(input)?;
        let decision = fields.decision.map(|text| {
            let votes = Decision::ALL.iter().map(|vote| vote.name());
            let known = votes.chain([PASSED, REJECTED]).find(|name| *name == text);
            known.ok_or_else(|| D::Error::custom(format_args!("unknown decision {text:?}")))
        });
        Ok(Self {
            timestamp: fields.timestamp,
            operation: fields.operation,
            proposal_id: fields.proposal_id,
            subject_id: fields.subject_id,
            kind: fields.kind,
            actor_did: fields.actor_did,
            decision: decision.transpose()?,
            details: fields.details,
        })
    }
}

/// Converts a stream of ledger entries.
///
/// An audit entry draws on earlier entries, such as the proposal that a vote is on. So the default log has to start with
/// the founding. To start after a cursor, use [`resume`](Self::resume).
#[derive(Debug, Default)]
#[doc(alias = "GovernanceAuditLog")]
pub struct AuditLog {
    state: Option<State>,
}

/// An [`AuditLog`] was given an entry that is not the next one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the audit log expected entry {expected}, found entry {found}: give it every entry from the founding, or start it with `AuditLog::resume`"
)]
pub struct AuditGap {
    expected: u64,
    found: u64,
}

impl AuditLog {
    /// Returns a log that continues after `cursor`, for a subscription from the same cursor. It reads the history up to
    /// there.
    ///
    /// # Errors
    /// [`LedgerError::OtherHistory`] if the ledger does not have that entry, or if the ledger can't be read.
    pub fn resume(ledger: &Ledger, cursor: Head) -> Result<Self, Arc<LedgerError>> {
        let mut log = Self::default();
        let mut history = ledger.subscribe(Head::GENESIS).read_only();
        let mut head = Head::GENESIS;
        while head.seq < cursor.seq
            && let Some(entry) = history.next_within(Duration::ZERO)?
        {
            log.read(&entry);
            head = entry.head();
        }

        if head != cursor {
            return Err(LedgerError::OtherHistory(cursor).into());
        }
        Ok(log)
    }

    /// Converts the next entry. The founding gives one audit entry per founder.
    ///
    /// # Errors
    /// [`AuditGap`] if an entry was skipped or repeated. The log is then unchanged.
    pub fn try_read(&mut self, entry: &Entry) -> Result<Vec<AuditEntry>, AuditGap> {
        let expected = self.state.as_ref().map_or(0, |state| state.entries) + 1;
        if entry.seq != expected {
            let found = entry.seq;
            return Err(AuditGap { expected, found });
        }
        Ok(self.read(entry))
    }

    /// Prefer [`try_read`](Self::try_read). This does the same without checking the order, so a log that has missed the
    /// founding returns nothing.
    pub fn read(&mut self, entry: &Entry) -> Vec<AuditEntry> {
        let at = entry.timestamp;
        if let Event::LedgerCreated(genesis) = &entry.event {
            let founding = &genesis.statement;
            self.state = Some(State::founded(founding, at, Constitution::default()));
            let founders = founding.content().founders.iter();
            let added = founders.map(|founder| AuditEntry {
                timestamp: at,
                operation: AuditOperation::NodeAdded,
                proposal_id: None,
                subject_id: None,
                kind: None,
                actor_did: Some(founder.node()),
                decision: None,
                details: admitted(&founder.name, founder.weight),
            });
            return added.collect();
        }
        let Some(state) = &mut self.state else {
            return Vec::new();
        };
        // Evidence replaces the ballot that the member had cast, so it is read before it is applied.
        if matches!(entry.event, Event::ByzantineDetected(_)) {
            let audited = audited(state, entry);
            state.apply(at, &entry.event);
            return audited.into_iter().collect();
        }
        state.apply(at, &entry.event);
        audited(state, entry).into_iter().collect()
    }

    /// As [`read`](Self::read), in constant memory.
    #[doc(hidden)]
    pub fn read_paged(&mut self, entry: &Entry, pager: &mut Pager<'_>) -> Vec<AuditEntry> {
        let entries = self.read(entry);
        let state = self.state.as_ref();
        if let Some(paged) = state.and_then(|state| pager.after_entry(state)) {
            self.state = Some(paged);
        }
        entries
    }
}

fn audited(state: &State, entry: &Entry) -> Option<AuditEntry> {
    let event = &entry.event;
    let proposal = event.proposal().and_then(|id| state.proposals.get(id));
    let action = proposal.map(|proposal| &proposal.content.action);
    let (decision, details) = match event {
        Event::ProposalCreated(signed) => (None, json!({"title": signed.content().title})),
        Event::VoteCast(signed) => {
            let vote_id = Digest::of(signed.statement.as_str().as_bytes());
            (
                Some(signed.content().decision.name()),
                json!({"vote_id": vote_id}),
            )
        }
        Event::ConsensusReached(decision) => {
            let outcome = if decision.has_passed() {
                PASSED
            } else {
                REJECTED
            };
            (Some(outcome), counted(decision, proposal?))
        }
        Event::ByzantineDetected(evidence) => (None, contradicted(evidence, proposal)),
        Event::NodeAdded { member, .. } => (None, admitted(&member.name, member.weight)),
        Event::NodeRemoved { .. }
        | Event::AuthorizationGranted { .. }
        | Event::AuthorizationRevoked { .. } => (None, json!({})),
        _ => return None,
    };
    Some(AuditEntry {
        timestamp: entry.timestamp,
        operation: event.operation().parse().ok()?,
        proposal_id: event.proposal(),
        subject_id: action.and_then(Action::subject),
        kind: action.map(Action::kind),
        actor_did: match event {
            Event::NodeAdded { member, .. } => Some(member.keys.node),
            Event::NodeRemoved { node, .. } => Some(*node),
            _ => event.actor(),
        },
        decision,
        details,
    })
}

fn admitted(name: &Slug, weight: Weight) -> Value {
    json!({"name": name, "weight": weight})
}

/// The ledger's entry omits abstentions and the number of ballots, so they come from the state.
fn counted(decision: &Consensus, proposal: &ProposalState) -> Value {
    let votes = || {
        let electorate = proposal.electorate.values();
        electorate.filter_map(|elector| Some((elector.weight.get(), elector.vote.as_ref()?)))
    };
    let abstains = |(_, vote): &(u64, &CastVote)| {
        vote.ballot.content().decision == Decision::Abstain && !vote.is_contradicted
    };
    let abstaining: u64 = votes().filter(abstains).map(|(weight, _)| weight).sum();
    let missing: Vec<String> = (decision.shortfalls.iter())
        .map(ToString::to_string)
        .collect();
    let reason = match missing.as_slice() {
        [] => "all requirements met".to_owned(),
        missing => missing.join("; "),
    };
    json!({
        "abstain_weight": abstaining,
        "approve_weight": decision.approve,
        "reason": reason,
        "reject_weight": decision.reject,
        "total_weight": decision.total,
        "vote_count": votes().count(),
    })
}

fn contradicted(evidence: &Evidence, proposal: Option<&ProposalState>) -> Value {
    match evidence {
        Evidence::Ballots(found) => {
            // The two ballots have one timestamp, and are sorted by their text. The prior one is the member's recorded
            // vote, if either is.
            let recorded = proposal.and_then(|it| it.electorate.get(&evidence.node())?.last_vote());
            let (mut prior, mut conflicting) = (&found.first, &found.second);
            if recorded.is_some_and(|vote| vote.ballot == conflicting.statement) {
                std::mem::swap(&mut prior, &mut conflicting);
            }
            json!({
                "conflicting_decision": conflicting.content().decision,
                "prior_decision": prior.content().decision,
            })
        }
        Evidence::Consensus(found) => json!({"height": found.height}),
        Evidence::Heads(found) => json!({"term": found.origin.term}),
    }
}
