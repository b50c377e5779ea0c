//! Finds what an earlier attempt has signed, so that a repeated command signs nothing.
//!
//! The planner applies this rule to proposals, ballots and withdrawals. Key rotations and anchors have no plan.

use super::Plans;
use crate::node::NodeError;
use crate::protocol::facts::Facts;
use crate::protocol::statements::{keys_rotated_to, proposal_of};
use crate::store::queue;
use althing::rules::statements::id_of;
use althing::{Command, ProposalId, PublicKey};

/// Where the statement is that a command would sign a second time.
#[derive(Debug)]
pub enum EarlierAttempt {
    /// The ledger has it, and nothing has undone it.
    Recorded,
    /// It waits for the host, and has to be sent again.
    Kept(Box<Command>),
}

impl Plans<'_> {
    /// The statements that the ledger lacks and can still record, as far as the reader may see them.
    pub(in crate::node) fn kept_statements(self) -> Result<Vec<Command>, NodeError> {
        let view = self.node.latest_view()?;
        let facts = Facts::new(&view.state, self.node.ledger.now());
        let mut kept = queue::load(self.node.dir()).outgoing(facts);
        kept.retain(|command| self.reader.may_see(command));
        Ok(kept)
    }

    /// An earlier rotation to `new` by the member of `signer`. Once that is recorded, `signer` may be either key.
    pub fn earlier_rotation(
        self,
        signer: &PublicKey,
        new: &PublicKey,
    ) -> Result<Option<EarlierAttempt>, NodeError> {
        let view = self.node.latest_view()?;
        let member = view.state.members.with_key(signer).map(|(node, _)| node);
        for command in self.kept_statements()?.into_iter().rev() {
            let Command::RotateKey(signed) = &command else {
                continue;
            };
            let keys = &signed.content().keys;
            if Some(keys.node) == member {
                let is_same = keys.voting_key == *new;
                return Ok(is_same.then_some(EarlierAttempt::Kept(Box::new(command))));
            }
        }

        let old_keys = keys_rotated_to(new, &view.state);
        let is_recorded = !old_keys.is_empty() && (signer == new || old_keys.contains(signer));
        Ok(is_recorded.then_some(EarlierAttempt::Recorded))
    }

    /// Sends those of `proposals` again that are kept for the host, with their ballots. This is for requests that are
    /// recognized as repeats before they have a draft.
    ///
    /// # Errors
    /// As [`submit`](crate::Node::submit).
    pub fn resend_proposals(self, proposals: &[ProposalId]) -> Result<(), NodeError> {
        let view = self.node.latest_view()?;
        let mut kept = self.kept_statements()?;
        kept.retain(|command| {
            let id = proposal_of(command).map(|hash| id_of(&hash));
            id.is_some_and(|id| proposals.contains(&id) && view.state.proposals.get(id).is_none())
        });
        if !kept.is_empty() {
            self.node.submit(&kept)?;
        }
        Ok(())
    }
}
