//! Signing proposals and ballots, and submitting them.

use super::submit::BRIEF;
use super::{Node, NodeError};
use crate::protocol::facts::Facts;
use crate::protocol::role::{Admission, Reason};
use crate::replica::copy::check_offset;
use crate::store::place;
use crate::store::queue;
use crate::time::{from_seconds, seconds};
use althing::authorization::Fault;
use althing::guards::Hazard;
use althing::ledger::signing::JournaledKey;
use althing::rules::decide;
use althing::rules::statements::{hash_of, id_of};
use althing::values::label::Prose;
use althing::{
    Command, Decision, Entry, LedgerError, MlDsaVerifier, Proposal, ProposalBuilder, ProposalId,
    Refusal, Signed, State, Timestamp,
};

/// A proposal or ballot that this installation has recorded, or has stored for the host.
#[derive(Debug)]
pub struct Submission {
    proposal: ProposalId,
    entries: Option<Vec<Entry>>,
}

impl Submission {
    /// The proposal that it opens or votes on.
    #[must_use]
    pub const fn proposal(&self) -> ProposalId {
        self.proposal
    }

    /// The entries that followed from it. `None` if the host can't record it now: it is stored, and sent by a later
    /// [`sync`](Node::sync) or by a [`Follower`](crate::Follower).
    #[must_use]
    pub fn entries(&self) -> Option<&[Entry]> {
        self.entries.as_deref()
    }
}

impl Node {
    /// Signs a proposal and [submits](Self::submit) it. Proposing does not count as approving.
    ///
    /// # Errors
    /// If the proposal is invalid, the key is not a member's, this machine's clock is known to be wrong, or the rules
    /// or the guards refuse it.
    pub fn propose(
        &self,
        key: &JournaledKey,
        proposal: ProposalBuilder,
    ) -> Result<Submission, NodeError> {
        let draft = proposal.build()?;
        let now = self.signing_time()?;
        let state = self.signing_state(now)?;
        let signed = key.propose(draft, &state, now)?;
        let id = id_of(&hash_of(&signed.statement));
        let command = Command::Propose(signed);
        // A replica would otherwise keep it while the host is down, and report the refusal only later.
        decide(&state, &command, now.max(state.now), &MlDsaVerifier).map_err(LedgerError::from)?;
        self.submit_one(id, command)
    }

    /// Signs a ballot and [submits](Self::submit) it. The proposal may be a stop that is not recorded yet. A member's
    /// latest ballot before the decision counts.
    ///
    /// # Errors
    /// As [`propose`](Self::propose), and if the proposal is unknown here or its vote is over.
    pub fn vote(
        &self,
        key: &mut JournaledKey,
        proposal: ProposalId,
        decision: Decision,
        rationale: Prose,
    ) -> Result<Submission, NodeError> {
        let now = self.signing_time()?;
        let state = self.signing_state(now)?;
        let vote = state.proposals.get(proposal);
        let vote = vote.ok_or(LedgerError::from(Refusal::UnknownProposal))?;
        // Both come before signing, because the journal dates each of a member's ballots after the last.
        if now >= vote.deadline {
            return Err(LedgerError::from(Refusal::VoteOver).into());
        }
        if decision == Decision::Approve {
            Hazard::check_approval(&state, vote)?;
        }
        let ballot = key.vote((decision, rationale), vote, &state, now)?;
        self.submit_one(proposal, Command::Vote(ballot))
    }

    fn submit_one(&self, proposal: ProposalId, command: Command) -> Result<Submission, NodeError> {
        let entries = match self.submit(&[command]) {
            Ok(entries) => Some(entries),
            Err(error) if error.is_kept() => None,
            Err(error) => return Err(error),
        };
        Ok(Submission { proposal, entries })
    }

    /// The date for a statement that this installation signs.
    ///
    /// # Errors
    /// If its clock is known to be wrong. A ballot dated far ahead would outrank the member's later ones. Also
    /// after a restore, until its peers have reported.
    pub fn signing_time(&self) -> Result<Timestamp, NodeError> {
        if self.local().has(Fault::Restored) {
            return Err(self.declined(Reason::Restored, &self.latest_view()?.state));
        }
        let now = self.ledger.now();
        if self.options.given_time.is_some() || self.options.is_offline {
            return Ok(now);
        }
        let Some(url) = place::followed_host(self.dir())? else {
            return match self.admission(&[])? {
                Admission::Refuse(Reason::Clock) => {
                    Err(self.declined(Reason::Clock, &self.ledger.view()?.state))
                }
                _ => Ok(now),
            };
        };
        let local = self.local();
        if local.has(Fault::Unreachable) || local.has(Fault::LoginRefused) {
            return Ok(now);
        }
        let host = self.settings.within(BRIEF).connect(&url)?;
        let offset = host.checkpoint().ok().and_then(|_| host.clock_offset());
        check_offset(offset)?;
        let now = self.ledger.now();
        Ok(match offset {
            // The host waits only a few seconds for a statement from its future.
            Some(offset @ ..-10) => from_seconds(seconds(now).saturating_add_signed(offset)),
            _ => now,
        })
    }

    /// The state to sign against at `now`: with deadlines applied, and with the pending stops as open proposals.
    ///
    /// # Errors
    /// If the ledger has never been read.
    pub fn signing_state(&self, now: Timestamp) -> Result<State, NodeError> {
        let view = self.latest_view()?;
        let settled = view.state.settled(now);
        Ok(queue::stops(self.dir()).overlay(Facts::new(&settled, now)))
    }
}

/// Signs a ballot on a proposal that is not recorded yet, so that the two can be submitted together.
///
/// # Errors
/// If the rules refuse the proposal, or the key can't sign.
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
