//! Refuses to propose or approve a key whose invitation this installation has cancelled.

use std::path::Path;

use crate::node::sender::Sender;
use crate::store::invitations::cancelled_keys;
use althing::internal::guards::Hazard;
use althing::internal::outgrown::offered_key;
use althing::{Action, Command, Decision, State};

impl Sender {
    /// Checks a statement, which may have been signed elsewhere or before the cancellation.
    pub(super) fn check_signed_admission(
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
            Some(proposal) => check_invitation(self.directory.dir(), state, &proposal.action),
            None => Ok(()),
        }
    }
}

/// Refuses an action that admits a key whose invitation was cancelled.
pub(in crate::node) fn check_invitation(
    dir: &Path,
    state: &State,
    action: &Action,
) -> Result<(), Hazard> {
    if let Some(key) = offered_key(action)
        && !state.members.knows_key(key)
        && cancelled_keys(dir).contains(&key.fingerprint())
    {
        return Err(Hazard::cancelled_invitation());
    }
    Ok(())
}
