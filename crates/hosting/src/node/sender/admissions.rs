//! Refuses to propose or approve a key whose invitation this installation has cancelled.

use std::path::Path;

use super::Plans;
use crate::node::Node;
use crate::store::invitations::cancelled_keys;
use althing::internal::guards::Hazard;
use althing::internal::outgrown::offered_key;
use althing::plan::Plan;
use althing::{Action, Command, Decision, State};

impl Plans<'_> {
    /// Refuses an action that admits a key whose invitation was cancelled.
    pub fn check_invitation(self, state: &State, action: &Action) -> Result<(), Hazard> {
        check_invitation(self.node.dir(), state, action)
    }
}

impl Node {
    /// Checks a plan, so that nobody signs in vain.
    pub(super) fn check_planned_admissions(
        &self,
        state: &State,
        plan: &Plan,
    ) -> Result<(), Hazard> {
        for step in &plan.steps {
            if step.vote.is_none() || step.decision() == Some(Decision::Approve) {
                check_invitation(self.dir(), state, &step.action)?;
            }
        }
        Ok(())
    }

    /// Checks a statement, which may have been signed elsewhere or before the cancellation.
    pub(in crate::node) fn check_signed_admission(
        &self,
        state: &State,
        command: &Command,
    ) -> Result<(), Hazard> {
        let proposal = match command {
            Command::Propose(signed) => Some(signed.content()),
            Command::Vote(signed) if signed.content().decision == Decision::Approve => {
                let vote = state.proposals.named(&signed.content().proposal);
                vote.map(|vote| &vote.content)
            }
            _ => None,
        };
        match proposal {
            Some(proposal) => check_invitation(self.dir(), state, &proposal.action),
            None => Ok(()),
        }
    }
}

/// Refuses an action that admits a key whose invitation was cancelled.
pub(super) fn check_invitation(dir: &Path, state: &State, action: &Action) -> Result<(), Hazard> {
    if let Some(key) = offered_key(action)
        && !state.members.knows_key(key)
        && cancelled_keys(dir).contains(&key.fingerprint())
    {
        return Err(Hazard::cancelled_invitation());
    }
    Ok(())
}
