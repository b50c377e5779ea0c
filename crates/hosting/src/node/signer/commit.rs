//! Signing a plan's drafts, and submitting them.

use std::io;

use crate::node::NodeError;
use crate::node::signer::Plans;
use crate::node::signer::Signer;
use crate::node::{AlsoSigned, Committed};
use althing::internal::plan::Wish;
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::plan::{Intent, Plan, PlanStep, Purpose, StatementDraft};
use althing::rules::decide;
use althing::rules::state::ProposalState;
use althing::rules::statements::{hash_of, id_of};
use althing::{
    Action, Command, Decision, Digest, LedgerError, MlDsaVerifier, ProposalId, Refusal, State,
};

/// Called with each statement before it leaves this process. An error keeps the statement from being submitted.
pub(super) type Log<'a> = &'a mut dyn FnMut(&Command) -> io::Result<()>;

/// The statements of one step.
struct SignedStep {
    /// The hash of the proposal that they are about.
    vote: Digest,
    commands: Vec<Command>,
}

impl Plans<'_> {
    /// Signs the steps of a plan that has just been prepared, and submits nothing.
    pub fn sign(self, key: &mut JournaledKey, plan: &Plan) -> Result<Vec<Command>, NodeError> {
        let mut commands = Vec::new();
        for step in &plan.steps {
            commands.extend(self.signer.sign_step(key, plan, step)?.commands);
        }
        Ok(commands)
    }

    /// Signs and submits a proposal, and none of its plan's extra steps. It is an error if the proposal is only kept.
    pub fn propose_only(
        self,
        key: &JournaledKey,
        draft: ProposalDraft,
        mut log: impl FnMut(&Command) -> io::Result<()>,
    ) -> Result<ProposalId, NodeError> {
        let signer = self.signer;
        let plan = signer.prepare_for(key, &Intent::propose(draft.clone()))?;
        let (id, committed) = signer.submit_proposal(key, &plan, draft, &mut log)?;
        committed.kept.map_or(Ok(id), Err)
    }

    /// Extends the member's approval of a stop to identical ones, so that the approvals are not split between them.
    pub fn approve_identical_stops(self, key: &mut JournaledKey) -> Vec<AlsoSigned> {
        let mut twins = Vec::new();
        self.signer
            .submit_twins(key, false, &mut |_| Ok(()), &mut twins);
        twins
    }
}

impl Signer {
    /// Signs and submits a plan that has just been prepared.
    pub(super) fn carry_out(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
        log: Log<'_>,
    ) -> Result<Committed, NodeError> {
        match &plan.intent.wish {
            Wish::Stop { subject, mode, .. } => {
                let (mut committed, outcome) = self.submit_stop(key, plan, subject, *mode, log)?;
                committed.stop_summary = Some(outcome.summary.clone());
                committed.stop = Some(outcome);
                Ok(committed)
            }
            Wish::FreezeEverything { .. } => {
                let (mut committed, votes) = self.submit_plan(key, plan, log)?;
                let stop = votes
                    .first()
                    .and_then(|hash| self.sender.stop_progress(hash));
                let summary = self.freeze_of_everything(stop, plan, &committed)?;
                committed.stop_summary = Some(summary);
                Ok(committed)
            }
            _ => Ok(self.submit_plan(key, plan, log)?.0),
        }
    }

    /// Submits a plan's steps and then its extras, so that no extra can delay or fail a stop. Also returns the hashes
    /// of the steps' proposals.
    pub(super) fn submit_plan(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
        log: Log<'_>,
    ) -> Result<(Committed, Vec<Digest>), NodeError> {
        // A stop succeeds once a server has its ballots, whereas any other plan needs the ledger.
        let is_stop = plan.intent.is_stop();
        let known = self.directory.latest_view()?.head.seq;
        let mut committed = Committed::default();
        let mut votes = Vec::new();
        let submitted = plan.steps.iter().try_for_each(|step| {
            let signed = self.sign_step(key, plan, step)?;
            votes.push(signed.vote);
            self.submit_step(plan, signed, log, &mut committed)
        });
        // A step that has failed must not keep an earlier one on this machine.
        if is_stop {
            self.sender
                .deliver_stops(&votes, plan.member, &mut committed)?;
        }
        submitted?;

        if is_stop {
            self.submit_extras(key, plan, Action::is_stop, log, &mut committed);
            self.submit_twins(key, is_stop, log, &mut committed.also_signed);
            self.finish_stop(key, plan, known, log, &mut committed);
            // Only now does the ledger show whether the stop has ended the votes that these are about.
            self.submit_extras(key, plan, |it| !it.is_stop(), log, &mut committed);
            self.sender
                .check_delivery(&votes, plan.member, &committed)?;
        } else {
            self.submit_extras(key, plan, |_| true, log, &mut committed);
            self.submit_twins(key, is_stop, log, &mut committed.also_signed);
        }

        // The statements have been sent, so a failed read must not look like a failed stop. `status` has these votes too.
        let other_stops = self.plans().other_stops(plan.member, &plan.wanted_stops());
        committed.other_stops = other_stops.unwrap_or_default();
        Ok((committed, votes))
    }

    /// Submits the extras whose actions are `selected`. Submitting brings news from the peers, so identical stops are
    /// left to be looked for afterwards.
    fn submit_extras(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
        selected: fn(&Action) -> bool,
        log: Log<'_>,
        committed: &mut Committed,
    ) {
        for extra in &plan.extras {
            if extra.purpose != Purpose::IdenticalStop
                && selected(&extra.step.action)
                && self.is_still_open(&extra.step)
            {
                let is_stop = plan.intent.is_stop();
                let signed = self.submit_extra(key, plan, extra.purpose, &extra.step, is_stop, log);
                committed.also_signed.push(signed);
            }
        }
    }

    pub(super) fn submit_proposal(
        &self,
        key: &JournaledKey,
        plan: &Plan,
        draft: ProposalDraft,
        log: Log<'_>,
    ) -> Result<(ProposalId, Committed), NodeError> {
        let signed = sign_proposal(key, plan, draft, &mut self.plans().known_votes(plan.at)?)?;
        let id = id_of(&signed.vote);
        let mut committed = Committed::default();
        self.submit_step(plan, signed, log, &mut committed)?;
        Ok((id, committed))
    }

    fn submit_step(
        &self,
        plan: &Plan,
        mut signed: SignedStep,
        log: Log<'_>,
        committed: &mut Committed,
    ) -> Result<(), NodeError> {
        let id = id_of(&signed.vote);
        committed.proposals.push(id);
        signed.commands.iter().try_for_each(log)?;
        signed.commands = [plan.kept.as_slice(), &signed.commands].concat();
        if signed.commands.is_empty() {
            return Ok(());
        }

        let is_stop = plan.intent.is_stop();
        if is_stop && self.sender.pool_for_sending(&signed.commands)? {
            committed.statements.extend(signed.commands);
            return Ok(());
        }
        match self.sender.submit(&signed.commands) {
            Ok(entries) => committed.entries.extend(entries),
            Err(error) => {
                let is_on_its_way = if is_stop {
                    // A stop travels to the peers, whatever the host says.
                    self.sender.stop_progress(&signed.vote).is_some()
                        && (error.is_kept() || self.is_pending(id))
                } else {
                    error.is_kept()
                };
                if !is_on_its_way {
                    return Err(error);
                }
                committed.kept = Some(error);
            }
        }
        committed.statements.extend(signed.commands);
        Ok(())
    }

    /// Returns whether the vote that an extra is about is still open. The plan's steps may have ended it.
    fn is_still_open(&self, step: &PlanStep) -> bool {
        let (Some(vote), Ok(view)) = (&step.vote, self.directory.latest_view()) else {
            return true;
        };
        view.state
            .proposals
            .get(vote.proposal)
            .is_none_or(|vote| vote.ended.is_none())
    }

    fn submit_extra(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
        purpose: Purpose,
        step: &PlanStep,
        is_stop: bool,
        log: Log<'_>,
    ) -> AlsoSigned {
        let submitted = self.sign_step(key, plan, step).and_then(|signed| {
            signed.commands.iter().try_for_each(log)?;
            let is_pooled = is_stop && self.sender.pool_for_sending(&signed.commands)?;
            if !is_pooled
                && let Err(error) = self.sender.submit(&signed.commands)
                && !error.is_kept()
            {
                return Err(error);
            }
            if is_stop {
                self.sender
                    .send_votes(&[signed.vote], plan.member, &signed.commands)?;
            }
            Ok(id_of(&signed.vote))
        });
        let planned = step.vote.as_ref().map(|vote| vote.proposal);
        AlsoSigned {
            purpose,
            proposal: submitted.as_ref().ok().copied().or(planned),
            error: submitted.err().map(|error| error.to_string()),
        }
    }

    /// Approves the stops that are identical to one that the member has approved. It does so one at a time, because
    /// once one of them has passed, the others need no approval. It adds each to `done`, and skips those that are there.
    /// If the caller's plan `is_stop`, they too are sent before the host is asked.
    pub(super) fn submit_twins(
        &self,
        key: &mut JournaledKey,
        is_stop: bool,
        log: Log<'_>,
        done: &mut Vec<AlsoSigned>,
    ) {
        // A key that has just been rotated or removed has nothing more to sign. What is left unsigned shows in status.
        while let Ok(member) = self.plans().member_of(key)
            && !self.plans().unsigned_stops(member).is_empty()
            && let Ok(plan) = self.prepare(member, &Wish::IdenticalStops.into())
        {
            let untried = plan.all_steps().find(|step| {
                let id = step.vote.as_ref().map(|vote| vote.proposal);
                done.iter().all(|tried| tried.proposal != id)
            });
            let Some(step) = untried else { break };
            done.push(self.submit_extra(key, &plan, Purpose::IdenticalStop, step, is_stop, log));
        }
    }

    fn sign_step(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
        step: &PlanStep,
    ) -> Result<SignedStep, NodeError> {
        let mut state = self.plans().known_votes(plan.at)?;
        if let Some(StatementDraft::Proposal { content, approval }) = &step.draft {
            let mut signed = sign_proposal(key, plan, ProposalDraft::clone(content), &mut state)?;
            if let Some(reason) = approval {
                let vote = find(&state, Some(id_of(&signed.vote)))?;
                let ballot = key.vote(
                    (Decision::Approve, reason.clone()),
                    vote,
                    &state,
                    plan.at.max(state.now),
                )?;
                signed.commands.push(Command::Vote(ballot));
            }
            return Ok(signed);
        }

        let vote = find(&state, step.vote.as_ref().map(|vote| vote.proposal))?;
        let commands = match &step.draft {
            Some(StatementDraft::Ballot {
                decision,
                rationale,
                ..
            }) => {
                vec![Command::Vote(key.vote(
                    (*decision, rationale.clone()),
                    vote,
                    &state,
                    plan.at,
                )?)]
            }
            Some(StatementDraft::Withdrawal { .. }) => {
                vec![Command::Withdraw(key.withdraw(vote, &state, plan.at)?)]
            }
            _ => Vec::new(),
        };
        Ok(SignedStep {
            vote: vote.hash,
            commands,
        })
    }
}

/// Signs a proposal, and opens it in `state` so that a ballot on it can follow.
fn sign_proposal(
    key: &JournaledKey,
    plan: &Plan,
    draft: ProposalDraft,
    state: &mut State,
) -> Result<SignedStep, NodeError> {
    let signed = key.propose(draft, state, plan.at)?;
    let vote = hash_of(&signed.statement);
    let command = Command::Propose(signed);

    // The planner verifies no signature, so a newcomer's claim to its key is first checked here.
    let at = plan.at.max(state.now);
    if !plan.intent.is_for_file
        && let Some(event) =
            decide(state, &command, at, &MlDsaVerifier).map_err(LedgerError::from)?
    {
        state.apply(at, &event);
    }
    Ok(SignedStep {
        vote,
        commands: vec![command],
    })
}

fn find(state: &State, id: Option<ProposalId>) -> Result<&ProposalState, LedgerError> {
    let vote = id.and_then(|id| state.proposals.get(id));
    vote.ok_or_else(|| Refusal::UnknownProposal.into())
}
