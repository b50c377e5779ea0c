//! Turns an intent into a plan, by signing nothing and applying it to a copy of the state.
//!
//! The rules take signed statements, so the planner imagines them with empty signatures. Neither those nor the ids of
//! imagined proposals leave it.

mod extras;
mod in_force;
mod kept;
mod lifts;
mod repeats;
mod steps;
mod stops;

use super::offers::is_worth_approving;
use super::repeat::in_any_month;
use super::{Caution, Intent, Plan, Prospect, Wish};
use crate::artifacts::model_files::ProposedFiles;
use crate::authorization::Authorizer;
use crate::ledger::builders::StatementFailure;
use crate::ledger::signing::ProposalDraft;
use crate::plan::guards::Hazard;
use crate::replay::UncheckedSignatures;
use crate::rules::action::Action;
use crate::rules::kind::{Decision, GrantKind};
use crate::rules::names::NameError;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::rules::statement::{Signed, Statement, StatementContent, StatementError};
use crate::rules::statements::Proposal;
use crate::rules::{Command, Refusal, State, decide};
use crate::values::id::{NodeId, ProposalId, Subject};
use crate::values::key::Signature;
use crate::values::label::Prose;
use crate::values::time::Timestamp;

/// Why an intent has no plan.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "internal")]
pub enum PlanError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(transparent)]
    Guarded(#[from] Hazard),
    #[error(transparent)]
    Name(#[from] NameError),
    #[error(transparent)]
    Unsignable(#[from] StatementError),
    #[error(transparent)]
    Draft(#[from] StatementFailure),
}

/// What replication knows about stops, which count before the ledger has them.
pub trait StopCounter {
    /// What is left to decide for a subject to be frozen or revoked.
    fn left_to_decide(&self, kind: GrantKind, subject: &Subject, revokes: bool) -> Vec<Action>;

    /// What is left to decide for everything to be frozen.
    fn freeze_of_everything(&self) -> Option<Action>;

    /// The open vote to approve instead of proposing `action`.
    fn vote_to_join(&self, state: &State, action: &Action, member: NodeId) -> Option<ProposalId>;

    /// The next stop that the member's approval of an identical one covers.
    fn unsigned_twin(&self, state: &State, member: NodeId) -> Option<ProposalId>;

    /// How many more of the member's stops may wait for the host.
    fn room_for(&self, member: NodeId) -> usize;

    /// What an open stop still needs.
    fn prospect(&self, state: &State, vote: &ProposalState) -> Prospect;
}

/// Plans one member's intents in order, each on top of the earlier ones.
#[derive(Clone)]
pub struct Planner<'a> {
    member: NodeId,
    now: Timestamp,
    /// The ledger as it would be. The rules run on this.
    ledger: State,
    /// Everything that is signed, recorded or not. It is never settled, because a complete stop is final even if the
    /// rules would let its vote lapse.
    signed: State,
    /// The proposals that exist only in this planner.
    imagined: Vec<ProposalId>,
    /// The statements that the ledger lacks and can still record.
    kept: &'a [Command],
    stops: &'a dyn StopCounter,
    local: Option<&'a Authorizer>,
}

pub(super) fn imagined<T: StatementContent>(content: T) -> Result<Signed<T>, StatementError> {
    Ok(Statement::new(content)?.with_signature(Signature::empty()))
}

/// Applies a command if the rules accept it.
fn apply(state: &mut State, command: &Command, now: Timestamp) -> Result<(), Refusal> {
    let at = now.max(state.now).max(command.dated().unwrap_or(now));
    if let Some(event) = decide(state, command, at, &UncheckedSignatures)? {
        state.apply(at, &event);
    }
    Ok(())
}

/// Adds a statement that waits for the host. An approval among those crosses a revocation like any other.
pub fn add_kept(state: &mut State, command: &Command, now: Timestamp) {
    let action = match command {
        Command::Propose(signed) => Some(&signed.content().action),
        Command::Vote(signed) => {
            let vote = state.proposals.named(&signed.content().proposal);
            vote.map(|vote| &vote.content.action)
        }
        _ => None,
    };
    // The stops that still count are there already.
    if action.is_some_and(|action| !action.is_stop()) {
        // The host will refuse what the rules refuse here, so it changes no plan.
        let _ = apply(state, command, now);
    }
}

impl<'a> Planner<'a> {
    /// `ledger` has its deadlines applied, and `signed` also has the pending stops and the kept statements.
    pub const fn new(
        member: NodeId,
        now: Timestamp,
        ledger: State,
        signed: State,
        stops: &'a dyn StopCounter,
        local: Option<&'a Authorizer>,
    ) -> Self {
        Self {
            member,
            now,
            ledger,
            signed,
            imagined: Vec::new(),
            kept: &[],
            stops,
            local,
        }
    }

    /// Everything that is signed or planned, with none of it decided yet.
    pub const fn signed(&self) -> &State {
        &self.signed
    }

    /// Plans an intent. One that is refused leaves the planner as it was.
    pub fn plan(&mut self, intent: &Intent) -> Result<Plan, PlanError> {
        let mut plan = Plan {
            intent: intent.clone(),
            ledger: self.ledger.ledger,
            opened: std::sync::Arc::default(),
            kept: Vec::new(),
            member: self.member,
            at: self.now,
            steps: Vec::new(),
            extras: Vec::new(),
            model_files: Vec::new(),
            cautions: Vec::new(),
        };
        let mut copy = self.clone();
        let votes = copy.add_steps(&mut plan, &intent.wish)?;
        copy.add_extras(&mut plan, &votes);
        self.add_model_files(&mut plan);
        *self = copy;
        Ok(plan)
    }

    fn add_model_files(&self, plan: &mut Plan) {
        let (action, parameters) = match &plan.intent.wish {
            Wish::Propose { draft, .. } => (&draft.action, &draft.parameters),
            Wish::Vote { proposal, .. } => match self.signed.proposals.get(*proposal) {
                Some(vote) => (&vote.content.action, &vote.content.parameters),
                None => return,
            },
            _ => return,
        };
        let proposed = ProposedFiles::of(&self.signed, action, parameters);

        plan.model_files = proposed.files;
        if proposed.has_wrong_list {
            plan.cautions.push(Caution::WrongFileList);
        }
        let bare_digests = proposed.bare_digests.into_iter();
        plan.cautions.extend(bare_digests.map(Caution::BareDigest));
    }

    /// Returns the votes that the steps are about.
    fn add_steps(&mut self, plan: &mut Plan, wish: &Wish) -> Result<Vec<ProposalId>, PlanError> {
        let vote = match wish {
            Wish::Propose { draft, approval } => self.propose(plan, draft, approval.as_ref())?,
            Wish::Vote {
                proposal,
                decision,
                reason,
            } => self.vote(plan, *proposal, *decision, reason)?,
            Wish::Withdraw(proposal) => {
                self.withdraw(plan, *proposal)?;
                return Ok(Vec::new());
            }
            Wish::JoinStop { draft, reason } => self.join_stop(plan, draft, reason)?,
            Wish::AcceptOffer { proposal, reason } => {
                let (state, vote) = self.find(*proposal)?;
                if !is_worth_approving(state, vote, self.now) {
                    return Err(Hazard::stale_stop(&vote.content.action).into());
                }
                self.vote(plan, *proposal, Decision::Approve, reason)?
            }
            Wish::Stop {
                subject,
                reason,
                mode,
            } => return self.stop(plan, subject, *mode, reason),
            Wish::FreezeEverything { reason } => {
                let Some(action) = self.stops.freeze_of_everything() else {
                    return Ok(Vec::new());
                };
                let mut draft = Proposal::builder(action)
                    .title("Freeze everything")
                    .build()?;
                draft.description = reason.clone();
                self.join_stop(plan, &draft, reason)?
            }
            Wish::IdenticalStops => return Ok(Vec::new()),
        };
        Ok(vec![vote])
    }

    fn propose(
        &mut self,
        plan: &mut Plan,
        draft: &ProposalDraft,
        mut approval: Option<&Prose>,
    ) -> Result<ProposalId, PlanError> {
        if plan.intent.avoids_repeats() {
            let draft = &self.with_earlier_claim(draft);
            let drafts = in_any_month(&plan.intent, draft);
            let approves = approval.is_some();
            let passed = drafts
                .iter()
                .find_map(|draft| self.passed_repeat(&plan.intent, draft, approves));
            if let Some(id) = passed {
                plan.cautions.push(Caution::AlreadyPassed(id));
                plan.steps.push(self.step_on(id)?);
                return Ok(id);
            }

            let open = drafts
                .iter()
                .find_map(|draft| self.open_repeat(draft, approves));
            if approves && let Some(caution) = self.reason_to_withhold(&plan.intent, draft, open) {
                plan.cautions.push(caution);
                approval = None;
            }
            if let Some(id) = open {
                plan.cautions.push(Caution::Repeat(id));
                return self.join(plan, id, approval);
            }
        }

        let rival = self
            .signed
            .proposals
            .open()
            .find(|vote| vote.content.action == draft.action && self.is_open(vote.id));
        plan.cautions
            .extend(rival.map(|vote| Caution::Repeat(vote.id)));

        let (id, step) = self.proposal_step(draft, approval, plan.intent.is_for_file)?;
        plan.steps.push(step);
        Ok(id)
    }

    /// Takes an open vote for the member's own proposal.
    fn join(
        &mut self,
        plan: &mut Plan,
        id: ProposalId,
        approval: Option<&Prose>,
    ) -> Result<ProposalId, PlanError> {
        self.resend_proposal(plan, id);
        if let Some(reason) = approval {
            let last = self.last_ballot(id);
            if last.is_none_or(|last| last.decision != Decision::Approve) {
                return self.vote(plan, id, Decision::Approve, reason);
            }
            self.resend_ballot(plan, id);
        }
        plan.steps.push(self.step_on(id)?);
        Ok(id)
    }

    fn vote(
        &mut self,
        plan: &mut Plan,
        id: ProposalId,
        decision: Decision,
        reason: &Prose,
    ) -> Result<ProposalId, PlanError> {
        let last = self.last_ballot(id);
        let is_repeat =
            last.is_some_and(|last| last.decision == decision && last.rationale == *reason);
        if is_repeat {
            plan.cautions.push(Caution::RepeatedBallot(id));
            if plan.intent.avoids_repeats() {
                self.resend_ballot(plan, id);
                plan.steps.push(self.step_on(id)?);
                return Ok(id);
            }
        }

        self.check_ballot(id, decision)?;
        if plan.intent.needs_open_vote && !is_repeat && !self.is_open(id) {
            return Err(Hazard::late_ballot(id).into());
        }
        plan.steps
            .push(self.ballot_step(id, decision, reason, plan.intent.is_for_file)?);
        Ok(id)
    }

    fn withdraw(&mut self, plan: &mut Plan, id: ProposalId) -> Result<(), PlanError> {
        if plan.intent.avoids_repeats() && self.has_withdrawn(id) {
            self.resend_withdrawal(plan, id);
            plan.steps.push(self.withdrawn_step(id)?);
        } else {
            plan.steps
                .push(self.withdrawal_step(id, plan.intent.is_for_file)?);
        }
        Ok(())
    }

    fn join_stop(
        &mut self,
        plan: &mut Plan,
        draft: &ProposalDraft,
        reason: &Prose,
    ) -> Result<ProposalId, PlanError> {
        let joinable = self
            .stops
            .vote_to_join(&self.signed, &draft.action, self.member);
        let Some(id) = joinable.or_else(|| self.deciding_twin(draft, reason)) else {
            let (id, step) = self.proposal_step(draft, Some(reason), false)?;
            plan.steps.push(step);
            return Ok(id);
        };

        let (state, vote) = self.find(id)?;
        if state.has_approved(vote, self.member) {
            plan.steps.push(self.step_on(id)?);
        } else {
            plan.steps
                .push(self.ballot_step(id, Decision::Approve, reason, false)?);
        }
        Ok(id)
    }

    /// A recorded stop that the member would approve right after proposing `draft`, and that would pass at once. A new
    /// proposal would then only be left open. While the twin is merely pending, the new proposal is still needed: a ballot
    /// that is unknown here may have completed the twin before the latest grant, and the host would not record it.
    fn deciding_twin(&self, draft: &ProposalDraft, reason: &Prose) -> Option<ProposalId> {
        self.ledger
            .proposals
            .open()
            .find(|vote| vote.content.action == draft.action)?;
        let mut copy = self.clone();
        copy.proposal_step(draft, Some(reason), false).ok()?;

        let twin = self.stops.unsigned_twin(&copy.signed, self.member)?;
        copy.check_ballot(twin, Decision::Approve).ok()?;
        let step = copy
            .ballot_step(twin, Decision::Approve, reason, false)
            .ok()?;
        let has_passed = copy.ledger.proposals.get(twin)?.status == ProposalStatus::Passed;
        (has_passed && step.prospect == Prospect::DecidesNow && step.action == draft.action)
            .then_some(twin)
    }

    /// The state in which votes on an action are counted.
    const fn state_for(&self, action: &Action) -> &State {
        if action.is_stop() {
            &self.signed
        } else {
            &self.ledger
        }
    }

    /// A vote, and the state in which it is counted.
    fn find(&self, id: ProposalId) -> Result<(&State, &ProposalState), Refusal> {
        let signed = self
            .signed
            .proposals
            .get(id)
            .ok_or(Refusal::UnknownProposal)?;
        let state = self.state_for(&signed.content.action);
        Ok(state
            .proposals
            .get(id)
            .map_or((&self.signed, signed), |vote| (state, vote)))
    }

    fn is_open(&self, id: ProposalId) -> bool {
        self.find(id).is_ok_and(|(_, vote)| vote.ended.is_none())
    }
}
