//! One step of a plan: its guards, its imagined statements, and what follows from them.

use super::{PlanError, Planner, apply, imagined};
use crate::authorization::{Authorizer, VoteBrief};
use crate::ledger::signing::ProposalDraft;
use crate::plan::dormant::is_dormant;
use crate::plan::guards::{Hazard, keep_rejection, match_urn};
use crate::plan::prospect::check_approval;
use crate::plan::renewal::standing_renewal;
use crate::plan::wider::is_disowned;
use crate::plan::{Consequences, Future, PlanStep, Prospect, StatementDraft, crossing, past_of};
use crate::rules::action::{Action, FreezeTarget, Matter};
use crate::rules::event::Event;
use crate::rules::grants::CheckReason;
use crate::rules::kind::Decision;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::rules::statements::{Ballot, Withdrawal, hash_of, id_of};
use crate::rules::{Command, Refusal, State};
use crate::values::id::{NodeId, ProposalId};
use crate::values::label::Prose;
use crate::values::time::Timestamp;

impl Planner<'_> {
    /// A step that signs nothing, on a vote as it stands.
    pub(super) fn step_on(&self, id: ProposalId) -> Result<PlanStep, Refusal> {
        let mut step = self.outline(id)?;
        step.consequences = self.consequences(&self.ledger, id, &step);
        Ok(step)
    }

    /// A step without its consequences, which depend on when the vote is decided.
    fn outline(&self, id: ProposalId) -> Result<PlanStep, Refusal> {
        let (_, vote) = self.find(id)?;
        let mut past = past_of(&self.ledger, &vote.content.action);
        // An earlier step of this planner may have passed an imagined stop.
        past.retain(|earlier| earlier.proposal != id && !self.is_open(earlier.proposal));
        Ok(PlanStep {
            draft: None,
            action: vote.content.action.clone(),
            vote: Some(VoteBrief::of(vote)),
            prospect: self.prospect(id)?,
            consequences: None,
            past,
        })
    }

    /// Returns the imagined proposal's id with the step.
    pub(super) fn proposal_step(
        &mut self,
        draft: &ProposalDraft,
        approval: Option<&Prose>,
        is_for_file: bool,
    ) -> Result<(ProposalId, PlanStep), PlanError> {
        if draft.action.is_stop() && !is_for_file {
            self.check_room_for_stop()?;
        }
        let signed = imagined(draft.clone().into_proposal(
            self.member,
            self.ledger.ledger,
            self.now,
        ))?;
        let id = id_of(&hash_of(&signed.statement));
        let command = Command::Propose(signed.clone());
        let guarded = Hazard::check(self.state_for(&draft.action), &command);

        let accepted = apply(&mut self.ledger, &command, self.now);
        if !is_for_file {
            accepted.map_err(|refusal| self.explain(refusal, &draft.action))?;
        }
        guarded?;
        match_urn(&draft.action)?;
        refuse_renewed_grant(&self.ledger, &draft.action)?;
        self.imagined.push(id);
        if self.signed.proposals.get(id).is_none() {
            self.signed.apply(
                self.now.max(self.signed.now),
                &Event::ProposalCreated(signed),
            );
        }

        let mut step = match approval {
            Some(reason) => {
                self.check_crossing(id)?;
                self.ballot_step(id, Decision::Approve, reason, is_for_file)?
            }
            None => self.step_on(id)?,
        };
        step.vote = None;
        step.draft = Some(StatementDraft::Proposal {
            content: Box::new(draft.clone()),
            approval: approval.cloned(),
        });
        Ok((id, step))
    }

    /// The peers would refuse a further stop, and the member must not take it for delivered.
    fn check_room_for_stop(&self) -> Result<(), Hazard> {
        let planned = self
            .imagined
            .iter()
            .filter_map(|id| self.signed.proposals.get(*id));
        let stops = planned.filter(|vote| vote.content.action.is_stop());
        if stops.count() >= self.stops.room_for(self.member) {
            return Err(Hazard::too_many_stops(self.member));
        }
        Ok(())
    }

    /// The rules say "not frozen" also if the freeze is pending, or is the freeze of everything.
    fn explain(&self, refusal: Refusal, action: &Action) -> PlanError {
        let (Refusal::NotFrozen, Action::LiftFreeze { target }) = (&refusal, action) else {
            return refusal.into();
        };
        let pending = self.local.map(Authorizer::pending).unwrap_or_default();
        let freeze = pending
            .iter()
            .find(|stop| stop.reason == CheckReason::Frozen && stop.target == *target);
        let recorded = self
            .ledger
            .grants
            .freezes(self.now)
            .map(|(target, _)| target);
        let is_all_frozen = recorded
            .chain(pending.iter().map(|stop| &stop.target))
            .any(|target| *target == FreezeTarget::Everything);
        match freeze {
            Some(freeze) => Hazard::unrecorded_freeze(freeze.proposal).into(),
            None if is_all_frozen => Hazard::frozen_with_everything(target).into(),
            None => refusal.into(),
        }
    }

    /// These come before signing, because the journal dates each of a member's ballots after the last.
    pub(super) fn check_ballot(&self, id: ProposalId, decision: Decision) -> Result<(), PlanError> {
        use ProposalStatus::{Rejected, Superseded, Withdrawn};
        let (state, vote) = self.find(id)?;
        if matches!(vote.status, Rejected | Superseded | Withdrawn) || self.now >= vote.deadline {
            return Err(Refusal::VoteOver.into());
        }
        if decision == Decision::Approve && vote.ended.is_none() {
            check_approval(state, vote)?;
            // A pending revocation contests a grant as a recorded one does.
            check_approval(&self.signed, vote)?;
            self.check_crossing(id)?;
        }
        if decision == Decision::Abstain {
            keep_rejection(state, vote, self.member)?;
        }
        Ok(())
    }

    /// Refuses the approval of a vote that would undo a revocation which the member has approved.
    fn check_crossing(&self, id: ProposalId) -> Result<(), Hazard> {
        let vote = self.signed.proposals.get(id);
        let Some(revocation) = vote.and_then(|vote| self.approved_revocation(vote)) else {
            return Ok(());
        };

        let hint = match revocation.ended {
            Some(_) => {
                "to allow it after all, propose the grant again, so that everyone votes knowing of the revocation"
            }
            None => {
                "propose the grant again once that vote has ended, or abstain on that vote first; a new version or new files need not wait"
            }
        };
        let message = format!(
            "you approved the revocation {}, and this would allow again what that ends",
            revocation.id.short()
        );
        Err(Hazard::contested(message, hint))
    }

    /// A revocation that the member has approved and that `vote` would undo.
    pub(super) fn approved_revocation<'a>(
        &'a self,
        vote: &'a ProposalState,
    ) -> Option<&'a ProposalState> {
        // A revocation that only waits for the host has passed, although its vote is still open.
        let pending = self.local.map(Authorizer::pending).unwrap_or_default();
        let was_complete_before = |revocation: &ProposalState| {
            let stop = pending.iter().find(|stop| stop.proposal == revocation.id);
            stop.and_then(|stop| stop.since())
                .is_some_and(|since| since < vote.content.created_at)
        };
        crossing::undone_by(&self.signed, vote).find(|revocation| {
            self.signed.has_approved(revocation, self.member) && !was_complete_before(revocation)
        })
    }

    pub(super) fn ballot_step(
        &mut self,
        id: ProposalId,
        decision: Decision,
        reason: &Prose,
        is_for_file: bool,
    ) -> Result<PlanStep, PlanError> {
        let mut step = self.outline(id)?;
        let before_ballot = self.ledger.clone();
        let vote = self
            .signed
            .proposals
            .get(id)
            .ok_or(Refusal::UnknownProposal)?;
        let elector = vote.electorate.get(&self.member);
        let elector = elector.ok_or(Refusal::NotInElectorate { node: self.member })?;
        let last = elector
            .last_vote()
            .map(|cast| cast.ballot.content().cast_at);
        let ballot = imagined(Ballot {
            cast_at: last.map_or(self.now, |last| self.now.max(last.next())),
            decision,
            ledger: self.ledger.ledger,
            proposal: vote.hash,
            rationale: reason.clone(),
            voter: self.member,
        })?;

        // A ballot on a stop counts among the peers even if this ledger would not take it.
        let is_judged_later =
            is_for_file || step.action.is_stop() || self.ledger.proposals.get(id).is_none();
        let accepted = apply(&mut self.ledger, &Command::Vote(ballot.clone()), self.now);
        if !is_judged_later {
            accepted?;
        }
        self.signed
            .apply(self.now.max(self.signed.now), &Event::VoteCast(ballot));

        step.prospect = self.prospect(id)?;
        step.consequences = self.consequences(&before_ballot, id, &step);
        step.draft = Some(StatementDraft::Ballot {
            proposal: id,
            decision,
            rationale: reason.clone(),
        });
        self.ledger = self.ledger.settled(self.now).into_owned();
        Ok(step)
    }

    pub(super) fn withdrawal_step(
        &mut self,
        id: ProposalId,
        is_for_file: bool,
    ) -> Result<PlanStep, PlanError> {
        let step = self.withdrawn_step(id)?;
        let command = Command::Withdraw(imagined(Withdrawal {
            ledger: self.ledger.ledger,
            proposal: self.find(id)?.1.hash,
            proposer: self.member,
            withdrawn_at: self.now,
        })?);

        if !is_for_file {
            match apply(&mut self.signed, &command, self.now) {
                Err(Refusal::OthersVoted) => return Err(self.too_late_to_withdraw(id)?.into()),
                outcome => outcome?,
            }
            if self.ledger.proposals.get(id).is_some() {
                apply(&mut self.ledger, &command, self.now)?;
            }
        }
        Ok(PlanStep {
            draft: Some(StatementDraft::Withdrawal { proposal: id }),
            ..step
        })
    }

    /// A step that signs nothing, on a vote that the member withdraws.
    pub(super) fn withdrawn_step(&self, id: ProposalId) -> Result<PlanStep, Refusal> {
        Ok(PlanStep {
            prospect: Prospect::Ended {
                status: ProposalStatus::Withdrawn,
            },
            past: Vec::new(),
            ..self.outline(id)?
        })
    }

    /// The rules' refusal, with the advice that is left for this member.
    fn too_late_to_withdraw(&self, id: ProposalId) -> Result<Hazard, Refusal> {
        let (state, vote) = self.find(id)?;
        let refusal = Refusal::OthersVoted;
        let hint = if !is_disowned(vote) {
            refusal.hint().unwrap_or_default()
        } else if is_dormant(state, vote, self.now) {
            "you have rejected it, so it waits for nobody and ends at its deadline; nothing more is needed"
        } else {
            "you have rejected it, but it can still pass; ask those who approve it to reject it too"
        };
        Ok(Hazard::with_hint(&refusal, hint))
    }

    fn prospect(&self, id: ProposalId) -> Result<Prospect, Refusal> {
        let (state, vote) = self.find(id)?;
        if vote.content.action.is_stop() && vote.ended.is_none() {
            return Ok(self.stops.prospect(state, vote));
        }
        let counted = Prospect::of(state, vote);

        // Only a change of the members or the policy can help a vote that lacks approvals.
        let mut open = state.proposals.open();
        let may_pass = matches!(counted, Prospect::PassesAtDeadline { .. })
            || open.any(|other| other.content.action.matter() == Matter::Order);
        if !may_pass {
            return Ok(counted);
        }

        let subjects = state.subjects_in(&vote.content.action);
        let related = state.related_votes(subjects.into_iter().collect());
        let future = Future::of(&state.with_open_votes(related));
        let mut prospect = Prospect::foreseen(state, vote, &future);
        if let Prospect::Lapses { after, .. } = &mut prospect {
            after.take_if(|other| self.imagined.contains(other));
        }
        Ok(prospect)
    }

    /// What changes in `ledger` if a vote passes at the time that its step's prospect names.
    fn consequences(
        &self,
        ledger: &State,
        id: ProposalId,
        step: &PlanStep,
    ) -> Option<Consequences> {
        let Some(vote) = ledger.proposals.get(id) else {
            let draft = ProposalDraft {
                action: step.action.clone(),
                title: self.signed.proposals.get(id)?.content.title.clone(),
                description: Prose::default(),
                parameters: serde_json::Map::new(),
            };
            return Consequences::of_draft(ledger, &draft, self.local, self.now);
        };
        if vote.ended.is_some() {
            return None;
        }
        Some(match self.waits_until(vote, &step.prospect) {
            Some(end) => Consequences::of_waiting(ledger, vote, self.local, self.now, end),
            None => Consequences::of_vote(ledger, vote, self.local, self.now),
        })
    }

    /// When a vote passes with the approvals that it has or is said to need, unless those decide it at once.
    fn waits_until(&self, vote: &ProposalState, prospect: &Prospect) -> Option<Timestamp> {
        if vote.content.action.is_stop() {
            return None;
        }
        match prospect {
            Prospect::PassesAtDeadline { deadline } => Some(*deadline),
            Prospect::NeedsMore {
                approvals: Some(count),
                from,
            } => {
                let mut lightest = from.clone();
                lightest.sort_by_key(|member| vote.electorate.get(member).map(|it| it.weight));
                lightest.truncate(*count);
                (!self.is_decided_by(vote, &lightest)?).then_some(vote.deadline)
            }
            _ => None,
        }
    }

    /// Whether a vote would pass at once if these members approved it too.
    fn is_decided_by(&self, vote: &ProposalState, members: &[NodeId]) -> Option<bool> {
        let mut copy = self.ledger.clone();
        let at = self.now.max(copy.now);
        for member in members {
            let ballot = imagined(Ballot {
                cast_at: at,
                decision: Decision::Approve,
                ledger: copy.ledger,
                proposal: vote.hash,
                rationale: Prose::default(),
                voter: *member,
            });
            copy.apply(at, &Event::VoteCast(ballot.ok()?));
        }
        Some(copy.is_decided_early(copy.proposals.get(vote.id)?))
    }
}

/// Refuses to revoke a version by the id that it had before its renewal, because nobody could approve that.
fn refuse_renewed_grant(state: &State, action: &Action) -> Result<(), Hazard> {
    let Some(id) = action.revokes().and_then(|(_, terms)| terms.grant_id) else {
        return Ok(());
    };
    let Some(current) = standing_renewal(state, id) else {
        return Ok(());
    };

    let message = format!(
        "this would stop nothing, because {} has been renewed as {}",
        id.short(),
        current.short()
    );
    Err(Hazard::contested(
        message,
        "to stop that version, revoke the renewal instead",
    ))
}
