//! Signing a stop: joining the open vote on it, or proposing one.

use super::{Node, NodeError};
use crate::fate;
use crate::stops::{Pool, StopProgress, open_stop_except};
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::rules::decide;
use althing::rules::state::ProposalState;
use althing::rules::statements::{Proposal, hash_of};
use althing::values::label::Prose;
use althing::{
    Action, Command, Decision, Digest, LedgerError, MlDsaVerifier, NodeId, Refusal, Signed, State,
    Timestamp,
};

#[doc(hidden)]
impl Node {
    /// The open vote in a [`signing_state`](Self::signing_state) to join instead of proposing `action`. Joining one that
    /// is complete and no longer denies would stop nothing.
    #[must_use]
    pub fn stop_to_join<'a>(
        &self,
        state: &'a State,
        action: &Action,
        voter: Option<NodeId>,
    ) -> Option<&'a ProposalState> {
        let pool = Pool::load(self.dir()).unwrap_or_default();
        let spent = self
            .ledger
            .last_view()
            .map(|view| pool.spent(&view.state, self.ledger.now()));
        open_stop_except(state, action, voter, &spent.unwrap_or_default())
    }

    /// Signs what `key`'s member still has to for the stop in `draft`. Returns the hash of the proposal, and the
    /// statements to submit; there are none if the member has approved already.
    pub fn sign_stop(
        &self,
        key: &mut JournaledKey,
        draft: ProposalDraft,
        rationale: Prose,
        state: &State,
        now: Timestamp,
    ) -> Result<(Digest, Vec<Command>), NodeError> {
        let (member, approval) = (key.member(state)?, (Decision::Approve, rationale));
        if let Some(open) = self.stop_to_join(state, &draft.action, Some(member)) {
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
        let (hash, ballot) = (
            hash_of(&signed.statement),
            Self::sign_first_ballot(key, approval, &signed, state, now)?,
        );
        Ok((hash, vec![Command::Propose(signed), ballot]))
    }

    /// Signs a ballot on a proposal that is not recorded yet, so that the two can be submitted together.
    pub fn sign_first_ballot(
        key: &mut JournaledKey,
        choice: (Decision, Prose),
        proposal: &Signed<Proposal>,
        state: &State,
        now: Timestamp,
    ) -> Result<Command, NodeError> {
        let at = now.max(state.now);
        let mut opened = state.settled(at).into_owned();
        let decided = decide(
            &opened,
            &Command::Propose(proposal.clone()),
            at,
            &MlDsaVerifier,
        );
        if let Some(event) = decided.map_err(LedgerError::from)? {
            opened.apply(at, &event);
        }
        let vote = opened.proposals.named(&hash_of(&proposal.statement));
        let vote = vote.ok_or(LedgerError::from(Refusal::UnknownProposal))?;
        Ok(Command::Vote(key.vote(choice, vote, &opened, at)?))
    }

    /// What is true of the stop that one of `commands` proposes or votes on, if any does.
    #[must_use]
    pub fn stop_progress_of(&self, commands: &[Command]) -> Option<StopProgress> {
        let mut proposals = commands.iter().filter_map(fate::proposal_of);
        proposals.find_map(|hash| self.stop_progress(&hash))
    }
}
