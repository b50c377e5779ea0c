//! Signing a stop: joining the open vote on it, or proposing one.

use super::{Node, NodeError};
use crate::fate;
use crate::stops::{StopProgress, open_stop};
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::rules::decide;
use althing::rules::statements::hash_of;
use althing::values::label::Prose;
use althing::{Command, Decision, Digest, LedgerError, MlDsaVerifier, Refusal, State, Timestamp};

#[doc(hidden)]
impl Node {
    /// Signs what `key`'s member still has to for the stop in `draft`. Returns the hash of the proposal, and the
    /// statements to submit; there are none if the member has approved already.
    pub fn sign_stop(
        key: &mut JournaledKey,
        draft: ProposalDraft,
        rationale: Prose,
        state: &State,
        now: Timestamp,
    ) -> Result<(Digest, Vec<Command>), NodeError> {
        let (member, approval) = (key.member(state)?, (Decision::Approve, rationale));
        if let Some(open) = open_stop(state, &draft.action, Some(member)) {
            let last = open
                .electorate
                .get(&member)
                .and_then(|elector| elector.vote.as_ref());
            let has_approved = last.is_some_and(|cast| {
                !cast.is_contradicted && cast.ballot.content().decision == Decision::Approve
            });
            let ballot = (!has_approved)
                .then(|| key.vote(approval, open, state, now))
                .transpose()?;
            return Ok((open.hash, ballot.into_iter().map(Command::Vote).collect()));
        }
        let signed = key.propose(draft, state, now)?;
        let (hash, proposal, at) = (
            hash_of(&signed.statement),
            Command::Propose(signed),
            now.max(state.now),
        );
        let mut opened = state.clone();
        if let Some(event) =
            decide(state, &proposal, at, &MlDsaVerifier).map_err(LedgerError::from)?
        {
            opened.apply(at, &event);
        }
        let vote = opened
            .proposals
            .named(&hash)
            .ok_or(LedgerError::from(Refusal::UnknownProposal))?;
        Ok((
            hash,
            vec![
                proposal,
                Command::Vote(key.vote(approval, vote, &opened, now)?),
            ],
        ))
    }

    /// What is true of the stop that one of `commands` proposes or votes on, if any does.
    #[must_use]
    pub fn stop_progress_of(&self, commands: &[Command]) -> Option<StopProgress> {
        let mut proposals = commands.iter().filter_map(fate::proposal_of);
        proposals.find_map(|hash| self.stop_progress(&hash))
    }
}
