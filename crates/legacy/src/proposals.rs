//! Proposals, with their recorded ballots and outcomes.

use std::collections::BTreeMap;

use althing::chain::line::Line;
use althing::{Digest, NodeId, ProposalId, Timestamp};
use serde_json::{Value, json};

use crate::signatures::check_terms;
use crate::{History, LegacyError, field, text};

#[derive(Debug)]
pub(crate) struct Proposal {
    pub(crate) statement: Value,
    pub(crate) status: &'static str,
    /// The hash of the entry that opened it.
    hash: Digest,
    opened_at: Timestamp,
    deadline: Timestamp,
    total_weight: u64,
    /// Each voter's decision, or `byzantine`.
    votes: BTreeMap<NodeId, String>,
}

impl Proposal {
    pub(crate) fn kind(&self) -> &str {
        text(&self.statement["action"]["kind"])
    }

    pub(crate) fn subject(&self) -> &str {
        let action = &self.statement["action"];
        let places = [
            &action["subject"],
            &action["terms"]["subject"],
            &action["node"],
            &action["target"],
        ];
        places
            .into_iter()
            .find_map(Value::as_str)
            .unwrap_or("policy")
    }

    pub(crate) fn decide(&mut self, data: &Value) -> Result<(), LegacyError> {
        self.status = match text(&data["decision"]) {
            // Without a timelock, the next entry executes it.
            "passed" => "queued",
            "rejected" => "rejected",
            "expired" => "expired",
            _ => return Err(LegacyError::malformed("unknown decision")),
        };
        Ok(())
    }
}

impl History {
    /// All proposals, as `proposal list` printed them.
    #[must_use]
    pub fn proposals(&self) -> Value {
        let proposals = self.proposals.iter().map(|(id, proposal)| {
            let weight = |decision: &str| {
                let votes = proposal.votes.iter().filter(|(_, vote)| *vote == decision);
                let voters = votes.filter_map(|(voter, _)| self.members.get(voter));
                voters
                    .map(|member| member.weight.get())
                    .fold(0, u64::saturating_add)
            };
            json!({
                "proposal_id": id,
                "kind": proposal.kind(),
                "subject": proposal.subject(),
                "title": proposal.statement["title"],
                "proposer": proposal.statement["proposer"],
                "status": proposal.status,
                "opened_at": proposal.opened_at,
                "deadline": proposal.deadline,
                "approve_weight": weight("approve"),
                "reject_weight": weight("reject"),
                "abstain_weight": weight("abstain"),
                "byzantine_weight": weight("byzantine"),
                "total_weight": proposal.total_weight,
            })
        });

        json!({"schema": "althing.proposals/1", "proposals": proposals.collect::<Vec<_>>()})
    }

    /// The proposal in an event's `proposal_id` field.
    pub(crate) fn proposal(&mut self, data: &Value) -> Result<&mut Proposal, LegacyError> {
        let proposal = self
            .proposals
            .get_mut(&field::<ProposalId>(data, "proposal_id")?);
        proposal.ok_or_else(|| LegacyError::malformed("unknown proposal"))
    }

    /// The proposal that a ballot or withdrawal names. Its signed hash covers all earlier entries, which anyone could
    /// otherwise edit and rehash.
    pub(crate) fn signed_proposal(
        &mut self,
        statement: &Value,
    ) -> Result<&mut Proposal, LegacyError> {
        let proposal = self.proposal(statement)?;
        if field::<Digest>(statement, "proposal_hash")? != proposal.hash {
            return Err(LegacyError::new(
                "chain.link",
                "it was signed for another history: its proposal or an earlier entry was changed",
            ));
        }
        Ok(proposal)
    }

    pub(crate) fn open_proposal(
        &mut self,
        data: &Value,
        line: &Line<'_>,
    ) -> Result<(), LegacyError> {
        let proposal = Proposal {
            statement: data["statement"].clone(),
            status: "voting",
            hash: line.entry_hash,
            opened_at: line.timestamp,
            deadline: field(data, "deadline")?,
            total_weight: field(data, "total_weight")?,
            votes: BTreeMap::new(),
        };
        match self
            .proposals
            .insert(field(&data["statement"], "proposal_id")?, proposal)
        {
            Some(_) => Err(LegacyError::malformed("the proposal was already opened")),
            None => Ok(()),
        }
    }

    pub(crate) fn count_vote(&mut self, ballot: &Value) -> Result<(), LegacyError> {
        let votes = &mut self.signed_proposal(ballot)?.votes;
        votes.insert(field(ballot, "voter")?, field(ballot, "decision")?);
        Ok(())
    }

    /// Marks the event's proposal as executed, if it was recorded as passed and its action has the same `terms`.
    pub(crate) fn execute(&mut self, data: &Value, terms: &[&str]) -> Result<(), LegacyError> {
        let proposal = self.proposal(data)?;
        if proposal.status != "queued" {
            return Err(LegacyError::malformed(
                "the proposal is not waiting to be executed",
            ));
        }
        proposal.status = "executed";
        check_terms(data, &proposal.statement["action"], terms)
    }

    /// Applies evidence of equivocation. A member who is no longer active also loses its votes on open proposals.
    pub(crate) fn convict(&mut self, data: &Value) -> Result<(), LegacyError> {
        let node: NodeId = field(data, "node")?;
        if data.get("proposal_id").is_some() {
            self.proposal(data)?
                .votes
                .insert(node, "byzantine".to_owned());
        }
        let member = self.member(data)?;
        if field(data, "suspended")? {
            member.status = "suspended";
        }
        if !member.is_active() {
            let open = self
                .proposals
                .values_mut()
                .filter(|proposal| proposal.status == "voting");
            for vote in open.filter_map(|proposal| proposal.votes.get_mut(&node)) {
                "byzantine".clone_into(vote);
            }
        }
        Ok(())
    }
}
