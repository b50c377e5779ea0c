//! Evidence of equivocation, and whether the group has acted on it.

use serde::Serialize;

use super::SettledState;
use super::nodes::NodeName;
use super::text::contradiction;
use crate::wording::names::Names;
use althing::rules::action::Matter;
use althing::rules::consensus::ConsensusEquivocation;
use althing::rules::evidence::{ContradictingBallots, ContradictingHeads, Evidence, EvidencePlace};
use althing::rules::state::{FoundEvidence, ProposalState};
use althing::rules::statements::id_of;
use althing::{Digest, ProposalId, Timestamp};

/// One piece of evidence in a list.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct EvidenceSummary {
    /// The entry that records both statements.
    pub seq: u64,
    /// The time of that entry.
    pub at: Timestamp,
    /// The member that equivocated.
    pub node: NodeName,
    /// The equivocation, in a sentence.
    pub sentence: String,
    /// The proposal that both ballots are on.
    pub proposal_id: Option<ProposalId>,
    /// Whether the group has since decided something about the member, or the member has left. Evidence alone has no
    /// automatic consequence.
    pub is_judged: bool,
}

impl EvidenceSummary {
    /// The summary of one piece of evidence.
    #[must_use]
    pub fn of(state: &SettledState<'_>, found: &FoundEvidence) -> Self {
        Self::naming(state, found, &state.members.name_of(found.node))
    }

    /// Calls the member by the name that pages use.
    pub fn use_display_name(&mut self, state: &SettledState<'_>, names: &Names<'_>) {
        self.node.name = names.person(self.node.id);
        if let Some(found) = state.evidence.iter().find(|found| found.entry == self.seq) {
            self.sentence = Self::naming(state, found, &self.node.name).sentence;
        }
    }

    pub(crate) fn naming(state: &SettledState<'_>, found: &FoundEvidence, person: &str) -> Self {
        let node = NodeName::of(state, found.node);
        let proposal_id = match &found.place {
            EvidencePlace::Ballot { proposal, .. } => Some(id_of(proposal)),
            EvidencePlace::Consensus { .. } | EvidencePlace::Head { .. } => None,
        };
        Self {
            seq: found.entry,
            at: found.at,
            sentence: format!("{person} {}.", contradiction(&found.place)),
            node,
            proposal_id,
            is_judged: is_judged(state, found),
        }
    }
}

/// Returns whether the member has left, or a vote about the member was opened after the evidence and has been decided.
fn is_judged(state: &SettledState<'_>, found: &FoundEvidence) -> bool {
    let node = Some(found.node.to_string());
    let is_verdict = |proposal: &ProposalState| {
        let action = &proposal.content.action;
        let decision = proposal
            .ended
            .as_ref()
            .and_then(|ended| ended.decision.as_ref());
        decision.is_some() && action.matter() == Matter::Order && action.subject() == node
    };

    let newest_first = state.proposals.iter().rev();
    let mut later = newest_first.take_while(|it| it.entry > found.entry);
    state.members.present(found.node).is_none() || later.any(is_verdict)
}

/// All evidence.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct EvidenceList {
    /// The evidence, in the order in which it was recorded.
    pub evidence: Vec<EvidenceSummary>,
}

impl EvidenceList {
    /// Lists all of the group's evidence.
    #[must_use]
    pub fn of(state: &SettledState<'_>) -> Self {
        let evidence = state.evidence.iter();
        Self {
            evidence: evidence.map(|it| EvidenceSummary::of(state, it)).collect(),
        }
    }
}

/// One piece of evidence with both statements, so that anyone can verify it independently.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct EvidenceView {
    /// Its summary in lists.
    #[serde(flatten)]
    pub summary: EvidenceSummary,
    /// Both statements, in a form that can be submitted to any replica of the ledger.
    pub evidence: Evidence,
}

impl EvidenceView {
    /// The evidence in an entry of the group's ledger; `None` if the group has no such evidence.
    #[must_use]
    pub fn of(state: &SettledState<'_>, evidence: Evidence) -> Option<Self> {
        let place = (evidence.node(), evidence.place());
        let mut all = state.evidence.iter();
        let found = all.find(|it| (it.node, it.place) == place)?;
        let summary = EvidenceSummary::of(state, found);
        Some(Self { summary, evidence })
    }

    /// The two statements side by side, field by field.
    #[must_use]
    pub fn compared(&self) -> Vec<ComparedValue> {
        match &self.evidence {
            Evidence::Ballots(found) => of_ballots(found),
            Evidence::Consensus(found) => of_consensus(found),
            Evidence::Heads(found) => of_heads(found),
        }
    }
}

/// One field of two conflicting statements.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ComparedValue {
    /// Its name.
    pub name: &'static str,
    /// Its text in one statement.
    pub one: String,
    /// Its text in the other.
    pub other: String,
}

fn pair(name: &'static str, one: impl ToString, other: impl ToString) -> ComparedValue {
    ComparedValue {
        name,
        one: one.to_string(),
        other: other.to_string(),
    }
}

fn of_ballots(found: &ContradictingBallots) -> Vec<ComparedValue> {
    let (one, other) = (found.first.content(), found.second.content());
    vec![
        pair("Decision", one.decision, other.decision),
        pair("Rationale", &one.rationale, &other.rationale),
        pair("Signed at", one.cast_at, other.cast_at),
        pair("Proposal", one.proposal, other.proposal),
    ]
}

fn of_consensus(found: &ConsensusEquivocation) -> Vec<ComparedValue> {
    let value = |value: Option<Digest>| value.map_or("none".to_owned(), |it| it.to_string());
    let step = found.step.name();
    vec![
        pair("Value", value(found.first.value), value(found.second.value)),
        pair("Height", found.height, found.height),
        pair("Round", found.round, found.round),
        pair("Step", step, step),
    ]
}

fn of_heads(found: &ContradictingHeads) -> Vec<ComparedValue> {
    let (one, other) = (&found.first, &found.second);
    let mut pairs = vec![
        pair("Entries", one.size, other.size),
        pair("Root", one.root, other.root),
        pair(
            "Signed at, in seconds since 1970",
            one.posix_seconds,
            other.posix_seconds,
        ),
        pair("Ledger and term", found.origin, found.origin),
    ];
    if let Some(divergence) = &found.divergence {
        let name = "Root at the shorter history's size";
        pairs.push(pair(name, one.root, divergence.root));
    }
    pairs
}

/// The conflicting signatures that the group has not acted on.
pub fn open_conflicts(state: &SettledState<'_>, names: &Names<'_>) -> Vec<EvidenceSummary> {
    let all = state
        .evidence
        .iter()
        .map(|found| EvidenceSummary::naming(state, found, &names.person(found.node)));
    all.filter(|found| !found.is_judged).collect()
}
