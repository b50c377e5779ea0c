//! The state derived from the recorded events.

use althing::chain::line::Line;
use althing::chain::verify::ChainVerifier;
use althing::values::merkle::{MerkleAccumulator, TreeRoot};
use althing::{GrantId, Head, LedgerId, NodeId, ProposalId, Timestamp};
use indexmap::IndexMap;
use serde_json::Value;

use crate::grants::{Freeze, Grant};
use crate::members::Member;
use crate::proposals::Proposal;
use crate::signatures::raw_field;
use crate::{LegacyError, field};

/// A first-release ledger, as far as it has been read. The default is empty.
#[derive(Debug, Default)]
pub struct History {
    chain: ChainVerifier,
    tree: MerkleAccumulator,
    /// The founding statement as it was signed.
    pub(crate) founding_text: String,
    pub(crate) founding: Value,
    pub(crate) policy: Value,
    pub(crate) members: IndexMap<NodeId, Member>,
    pub(crate) proposals: IndexMap<ProposalId, Proposal>,
    pub(crate) grants: IndexMap<GrantId, Grant>,
    pub(crate) freezes: IndexMap<ProposalId, Freeze>,
}

impl History {
    /// Verifies the next line, given without its line feed, and applies its event.
    ///
    /// # Errors
    /// If its hash, link or signatures are wrong, or its terms are not the signed ones. Discard the history then.
    pub fn push<'a>(&mut self, raw: &'a [u8]) -> Result<Line<'a>, LegacyError> {
        let seq = self.head().seq + 1;
        let line = self
            .chain
            .read(raw)
            .map_err(|error| LegacyError::new(error.code(), format!("entry {seq}: {error}")))?;
        self.apply(&line)
            .map_err(|error| LegacyError::new(error.code, format!("entry {seq}: {error}")))?;
        self.tree.push(&line.entry_hash);
        Ok(line)
    }

    /// The ledger's id.
    #[must_use]
    pub fn ledger(&self) -> LedgerId {
        LedgerId::of_founding(&self.founding_text)
    }

    /// The last entry.
    #[must_use]
    pub const fn head(&self) -> Head {
        self.chain.head()
    }

    /// The time of the last entry.
    #[must_use]
    pub fn time(&self) -> Timestamp {
        self.chain.tip().timestamp.unwrap_or(Timestamp::EARLIEST)
    }

    /// The Merkle root over all entries, as in that release's checkpoints.
    #[must_use]
    pub fn tree(&self) -> TreeRoot {
        self.tree.tree_root()
    }

    fn apply(&mut self, line: &Line<'_>) -> Result<(), LegacyError> {
        if (line.seq == 1) != (line.operation == "ledger_created") {
            return Err(LegacyError::malformed(
                "only the first entry founds a ledger",
            ));
        }
        self.check_founders_come_first(line)?;

        if matches!(
            line.operation,
            "prediction_recorded" | "recovery_recorded" | "checkpoint_recorded"
        ) {
            return Ok(());
        }

        let data: Value = serde_json::from_str(line.data).map_err(LegacyError::malformed)?;
        self.check_signatures(line, &data)?;

        let statement = &data["statement"];
        match line.operation {
            "ledger_created" => {
                self.founding_text = raw_field(line.data, "statement")?.to_owned();
                (self.founding, self.policy) = (statement.clone(), statement["policy"].clone());
            }
            "node_added" => self.add_member(&data)?,
            "node_removed" => {
                self.execute(&data, &["node"])?;
                self.member(&data)?.status = "removed";
            }
            "key_rotated" => self.change_key(&statement["new_key"])?,
            "key_replaced" | "node_reinstated" => {
                self.execute(&data, &["node", "key"])?;
                self.change_key(&data)?;
                self.member(&data)?.status = "active";
            }
            "byzantine_detected" => self.convict(&data)?,
            "proposal_created" => self.open_proposal(&data, line)?,
            "vote_cast" => self.count_vote(statement)?,
            "consensus_reached" => self.proposal(&data)?.decide(&data)?,
            "proposal_withdrawn" => self.signed_proposal(statement)?.status = "withdrawn",
            "proposal_superseded" => self.proposal(&data)?.status = "superseded",
            "proposal_failed" => self.proposal(&data)?.status = "failed",
            "proposal_lapsed" => self.proposal(&data)?.status = "lapsed",
            "decision_overturned" => self.proposal(&data)?.status = "overturned",
            "authorization_granted" => self.grant(&data, line)?,
            "authorization_revoked" => self.revoke(&data)?,
            "freeze_imposed" => self.freeze(&data)?,
            "freeze_lifted" => {
                self.execute(&data, &[])?;
                for freeze in field::<Vec<ProposalId>>(&data, "freezes")? {
                    self.freezes.shift_remove(&freeze);
                }
            }
            "policy_updated" => {
                self.execute(&data, &["policy"])?;
                self.policy = data["policy"].clone();
            }
            other => {
                return Err(LegacyError::new(
                    "event.unknown-operation",
                    format!("unknown operation {other}"),
                ));
            }
        }
        Ok(())
    }

    /// Each founder's signature is in its own `node_added`, so none of them may be left out.
    fn check_founders_come_first(&self, line: &Line<'_>) -> Result<(), LegacyError> {
        let founders = self.founding["founders"].as_array().map_or(0, Vec::len);
        if self.members.len() < founders && line.operation != "node_added" {
            return Err(LegacyError::malformed("a founder's entry is missing"));
        }
        Ok(())
    }
}
