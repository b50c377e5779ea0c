//! Finds what an earlier attempt has signed, so that a repeated command signs nothing.
//!
//! The planner applies this rule to proposals, ballots and withdrawals. Key rotations and anchors have no plan.

use crate::local_error::LocalError;
use crate::node::NodeError;
use crate::node::signer::Plans;
use crate::protocol::facts::Facts;
use crate::protocol::statements::{keys_rotated_to, proposal_of};
use crate::store::queue;
use althing::internal::plan::Wish;
use althing::plan::{Intent, PlanStep};
use althing::rules::statements::id_of;
use althing::{Command, Decision, ProposalId, PublicKey};

/// Where the statement is that a command would sign a second time.
#[derive(Debug)]
pub enum EarlierAttempt {
    /// The ledger has it, and nothing has undone it.
    Recorded,
    /// It waits for the host, and has to be sent again.
    Kept(Box<Command>),
}

impl Plans<'_> {
    /// Call this before reporting that the ledger already has what a member asks for. `step` is the repeated step, if
    /// there is a plan.
    ///
    /// # Errors
    /// `host.trouble` unless this installation has caught up. An entry that it lacks may have undone the earlier
    /// statement, or opened the vote that the member means.
    pub fn check_repeat(self, step: Option<&PlanStep>) -> Result<(), NodeError> {
        if self
            .signer
            .has_caught_up(&self.signer.directory.authorizer()?)
        {
            return Ok(());
        }

        let earlier = match step.and_then(|step| step.vote.as_ref()) {
            Some(vote) => format!(
                "this repeats vote {} (\"{}\")",
                vote.proposal.short(),
                vote.title
            ),
            None => "this repeats an earlier statement".to_owned(),
        };
        let is_stop = step.is_some_and(|step| step.action.is_stop());
        Err(LocalError::RepeatWithoutSync { earlier, is_stop }.into())
    }

    /// Reads a shared store, which may have recorded an earlier attempt whose reply was lost. A stop does not wait for that,
    /// because it joins an identical one later.
    pub(super) fn read_before_repeat(self, intent: &Intent) -> Result<(), NodeError> {
        let signer = self.signer;
        if !signer.directory.is_cache || !intent.avoids_repeats() || self.is_about_stop(intent) {
            return Ok(());
        }
        signer.directory.read_database().map_err(|error| {
            LocalError::RepeatWithoutStore {
                cause: error.to_string(),
            }
            .into()
        })
    }

    fn is_about_stop(self, intent: &Intent) -> bool {
        match &intent.wish {
            Wish::Propose { draft, .. } => draft.action.is_stop(),
            Wish::Vote { proposal, .. } => {
                let state = self
                    .signer
                    .signing_state(self.signer.directory.ledger.now());
                state.is_ok_and(|state| {
                    let vote = state.proposals.get(*proposal);
                    vote.is_some_and(|vote| vote.content.action.is_stop())
                })
            }
            _ => intent.is_stop(),
        }
    }

    /// The statements that the ledger lacks and can still record, as far as the reader may see them.
    pub(in crate::node) fn kept_statements(self) -> Result<Vec<Command>, NodeError> {
        let view = self.signer.directory.latest_view()?;
        let facts = Facts::new(&view.state, self.signer.directory.ledger.now());
        let mut kept = queue::load(self.signer.directory.dir()).outgoing(facts);
        kept.retain(|command| self.reader.may_see(command));
        Ok(kept)
    }

    /// The votes on which a ballot with this `decision` waits for the host, oldest first.
    #[must_use]
    pub fn kept_votes(self, decision: Decision) -> Vec<ProposalId> {
        let kept = queue::load(self.signer.directory.dir()).waiting_commands();
        Vec::from_iter(kept.iter().filter_map(|it| match it {
            Command::Vote(ballot) if ballot.content().decision == decision => {
                Some(id_of(&ballot.content().proposal))
            }
            _ => None,
        }))
    }

    /// An earlier rotation to `new` by the member of `signer`. Once that is recorded, `signer` may be either key.
    pub fn earlier_rotation(
        self,
        signer: &PublicKey,
        new: &PublicKey,
    ) -> Result<Option<EarlierAttempt>, NodeError> {
        let view = self.signer.directory.latest_view()?;
        let member = view
            .state
            .members
            .with_key(signer)
            .map(|(signer, _)| signer);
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
        if !is_recorded {
            return Ok(None);
        }
        self.check_repeat(None)?;
        Ok(Some(EarlierAttempt::Recorded))
    }

    /// Sends those of `proposals` again that are kept for the host, with their ballots. This is for requests that are
    /// recognized as repeats before they have a draft.
    ///
    /// # Errors
    /// As [`submit`](crate::Node::submit).
    pub fn resend_proposals(self, proposals: &[ProposalId]) -> Result<(), NodeError> {
        let view = self.signer.directory.latest_view()?;
        let mut kept = self.kept_statements()?;
        kept.retain(|command| {
            let id = proposal_of(command).map(|hash| id_of(&hash));
            id.is_some_and(|id| proposals.contains(&id) && view.state.proposals.get(id).is_none())
        });
        if !kept.is_empty() {
            self.signer.sender.submit(&kept)?;
        }
        Ok(())
    }
}
