//! The votes that undo a stop after a false alarm.

use althing::internal::dormant::is_dormant;
use althing::internal::restoration::{awaits_parent, stopped_grants};
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, ProposalId, State, Subject, Timestamp};

/// What is left to pass for a subject and its delegates to run as they did before a stop.
#[derive(Debug)]
pub struct WayBack {
    /// Parents come before their delegations.
    pub grants: Vec<StoppedGrant>,
    /// `None` unless the subject has a freeze of its own.
    pub lift: Option<NextStep>,
}

#[derive(Debug, Clone, Copy)]
pub struct StoppedGrant {
    pub id: GrantId,
    pub step: NextStep,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextStep {
    Propose,
    /// Propose it once the agent that it comes from has a grant again.
    ProposeLater,
    Vote(ProposalId),
}

impl WayBack {
    pub fn of(state: &State, subject: &Subject, now: Timestamp) -> Self {
        let step_for = |is_it: &dyn Fn(&Action) -> bool| {
            let is_awaited = |vote: &&ProposalState| {
                is_it(&vote.content.action) && !is_dormant(state, vote, now)
            };
            match state.proposals.open().find(is_awaited) {
                Some(vote) => NextStep::Vote(vote.id),
                None => NextStep::Propose,
            }
        };

        let mut grants = Vec::new();
        for id in stopped_grants(state, subject) {
            let grant = state.grants.get(id);
            let step = if grant.is_some_and(|grant| awaits_parent(state, grant, now)) {
                NextStep::ProposeLater
            } else {
                step_for(&|action| {
                    let granted = action.grants();
                    granted.is_some_and(|(_, terms)| terms.replaces.contains(&id))
                })
            };
            grants.push(StoppedGrant { id, step });
        }

        let target = FreezeTarget::Subject(subject.clone());
        let mut freezes = state.grants.freezes(now);
        let is_frozen = freezes.any(|(frozen, _)| *frozen == target);
        let lift = Action::LiftFreeze { target };
        Self {
            grants,
            lift: is_frozen.then(|| step_for(&|action| *action == lift)),
        }
    }
}
