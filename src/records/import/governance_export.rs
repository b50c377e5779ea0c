//! Checks exports of the audit log of `pqc-ai-governance` 0.1.
//!
//! An export has neither hashes nor signatures, so only the consistency of its entries can be checked. An inconsistency
//! is reported as a finding and does not refuse the export, because that log has only what its user put in, and drops
//! its oldest entries.
//!
//! Althing exports the same format, but its rules allow more: a member may change its vote, vote after an early
//! decision, or vote after its removal.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::times::TimeReader;
use crate::rules::kind::ProposalKind;
use crate::values::id::ProposalId;
use crate::values::time::Timestamp;

#[derive(Deserialize)]
struct ExportedEntry {
    timestamp: String,
    operation: String,
    proposal_id: Option<String>,
    subject_id: Option<String>,
    kind: Option<String>,
    actor_did: Option<String>,
    decision: Option<String>,
    details: Value,
}

/// Returns the inconsistencies, each with its entry's number; `None` if the entries are not from such an export.
pub(crate) fn findings<'a>(entries: impl Iterator<Item = &'a str>) -> Option<Vec<String>> {
    let (mut history, mut found, mut is_export) = (ExportedHistory::default(), Vec::new(), false);
    for (entry, number) in entries.zip(1_u64..) {
        let Ok(entry) = serde_json::from_str::<ExportedEntry>(entry) else {
            found.push((number, "it lacks the fields of an entry"));
            continue;
        };
        is_export |= entry.proposal_id.is_some() || entry.actor_did.is_some();
        let checks = [history.take_time(&entry), history.take(entry)];
        found.extend(
            checks
                .into_iter()
                .filter_map(|it| Some((number, it.err()?))),
        );
    }

    let found = found
        .iter()
        .map(|(number, it)| format!("entry {number}: {it}"));
    is_export.then(|| found.collect())
}

type Finding = &'static str;

fn require(holds: bool, finding: Finding) -> Result<(), Finding> {
    holds.then_some(()).ok_or(finding)
}

#[derive(Default)]
struct ExportedHistory {
    /// Whether Althing wrote the log, which shows in the form of its proposals' ids.
    is_althing: bool,
    last: Option<Timestamp>,
    /// The weights of the members that the log names; `None` after a removal.
    weights: BTreeMap<String, Option<u64>>,
    proposals: BTreeMap<String, ExportedProposal>,
}

#[derive(Default)]
struct ExportedProposal {
    kind_and_subject: [Option<String>; 2],
    /// Each voter's decision, and the voter's weight if the log has it.
    votes: BTreeMap<String, (String, Option<u64>)>,
    has_passed: Option<bool>,
    has_unknown_weights: bool,
}

impl ExportedHistory {
    fn take_time(&mut self, entry: &ExportedEntry) -> Result<(), Finding> {
        let at = TimeReader::default()
            .read(&entry.timestamp, false, Timestamp::MAX)
            .ok()
            .ok_or("its time can't be read")?
            .start;
        require(
            self.last.replace(at) <= Some(at),
            "it is older than the entry before",
        )
    }

    fn take(&mut self, entry: ExportedEntry) -> Result<(), Finding> {
        let [id, actor, decision] =
            [entry.proposal_id, entry.actor_did, entry.decision].map(Option::unwrap_or_default);
        self.is_althing |= id.parse::<ProposalId>().is_ok();
        let kind_and_subject = [entry.kind, entry.subject_id];
        let proposal = self
            .proposals
            .get_mut(&id)
            .ok_or("its proposal is not in the log");

        match entry.operation.as_str() {
            "node_added" => {
                let weight = entry.details["weight"]
                    .as_u64()
                    .ok_or("the member has no weight")?;
                self.weights.insert(actor, Some(weight));
            }
            "node_removed" => drop(self.weights.insert(actor, None)),
            "proposal_created" => {
                require(proposal.is_err(), "the proposal was created before")?;
                let proposal = self.proposals.entry(id).or_default();
                // A minority freeze does not count members who have recently supported another one (CON-23).
                let is_freeze =
                    kind_and_subject[0].as_deref() == Some(ProposalKind::EmergencyFreeze.name());
                proposal.has_unknown_weights = self.is_althing && is_freeze;
                proposal.kind_and_subject = kind_and_subject;
            }
            "vote_cast" if self.is_althing => {
                let proposal = proposal?;
                if proposal.has_passed.is_none() {
                    let weight = self.weights.get(&actor).copied().flatten();
                    proposal.votes.insert(actor, (decision, weight));
                }
            }
            "vote_cast" => {
                let (proposal, weight) = (proposal?, self.weights.get(&actor).copied());
                require(weight != Some(None), "the voter was removed before")?;
                require(
                    proposal.has_passed.is_none(),
                    "the vote comes after the decision",
                )?;
                let (first, _) = proposal
                    .votes
                    .entry(actor)
                    .or_insert((decision.clone(), weight.flatten()));
                require(*first == decision, "the voter contradicts its own vote")?;
            }
            "consensus_reached" => {
                let proposal = proposal?;
                let counted = proposal.decide(&decision, &entry.details);
                if self.is_althing && proposal.changes_a_member() {
                    self.forget_weights();
                }
                counted?;
            }
            "authorization_granted" | "authorization_revoked" => {
                let proposal = proposal?;
                require(
                    proposal.has_passed == Some(true),
                    "its proposal has not passed",
                )?;
                require(
                    proposal.kind_and_subject == kind_and_subject,
                    "something else was proposed",
                )?;
            }
            // Evidence against a host or a cluster node concerns no proposal.
            "byzantine_detected"
                if id.is_empty()
                    && ["term", "height"]
                        .iter()
                        .any(|it| entry.details[it].is_u64()) => {}
            "byzantine_detected" => {
                let proposal = proposal?;
                if self.is_althing {
                    // Althing counts this as a rejection unless the member has voted since, which the log doesn't say.
                    proposal.has_unknown_weights = true;
                    proposal.votes.entry(actor).or_default();
                }
            }
            _ => return Err("its operation is unknown"),
        }
        Ok(())
    }

    /// The format has no entry for a new weight, or for an approval that has stopped counting.
    fn forget_weights(&mut self) {
        self.weights.clear();
        for proposal in self.proposals.values_mut() {
            proposal.has_unknown_weights = true;
        }
    }
}

impl ExportedProposal {
    fn changes_a_member(&self) -> bool {
        use ProposalKind::{ChangeNode, RemoveNode, ReplaceKey};
        let [kind, _] = &self.kind_and_subject;
        let kind = kind.as_deref().and_then(|kind| kind.parse().ok());
        self.has_passed == Some(true) && matches!(kind, Some(ChangeNode | RemoveNode | ReplaceKey))
    }

    fn decide(&mut self, decision: &str, tally: &Value) -> Result<(), Finding> {
        require(self.has_passed.is_none(), "the proposal was decided before")?;
        self.has_passed = Some(decision == "passed");
        require(
            tally["vote_count"] == self.votes.len(),
            "it counts other votes than the log has",
        )?;
        if self.has_unknown_weights {
            return Ok(());
        }

        for side in ["approve", "reject", "abstain"] {
            let mut votes = self.votes.values().filter(|(it, _)| it == side);
            let weight = votes.try_fold(0_u64, |sum, (_, it)| Some(sum.saturating_add((*it)?)));
            let fits = weight.is_none_or(|it| tally[format!("{side}_weight")] == it);
            require(fits, "its weights are not those of the votes")?;
        }
        Ok(())
    }
}
