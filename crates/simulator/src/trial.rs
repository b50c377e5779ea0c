//! Hypothetical votes: the outcome that the engine gives if members vote in a given way.

use althing::keys::seeded::SeededKey;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::rules::evidence::{ContradictingBallots, Evidence};
use althing::rules::statements::hash_of;
use althing::values::label::Prose;
use althing::{
    Action, Ballot, Command, Decision, GrantTerms, Policy, Proposal, ProposalId, ProposalStatus,
    Seconds, State, Subject, Timestamp,
};

use crate::member::Participant;
use crate::replica::Engine;

/// The way a member takes part in a vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stance {
    Approve,
    Reject,
    /// Signs an approval and a rejection with the same timestamp, and the evidence is recorded.
    Lie,
    Silent,
}

/// An open vote, and the commands that each voter could send.
pub(crate) struct Trial {
    state: State,
    vote: ProposalId,
    at: Timestamp,
    deadline: Timestamp,
    /// An approval, a rejection and evidence of both, for each voter.
    choices: Vec<[Command; 3]>,
}

impl Trial {
    /// Opens a vote that the first voter proposes. Returns `None` if the rules refuse it.
    pub(crate) fn open(
        state: &State,
        voters: &[SeededKey],
        action: Action,
        at: Timestamp,
    ) -> Option<Self> {
        let mut state = state.settled(at).into_owned();
        let proposer = voters.first()?;
        let proposal = proposer.sign(Proposal {
            action,
            created_at: at,
            description: Prose::default(),
            ledger: state.ledger,
            parameters: Default::default(),
            proposer: proposer.node(),
            title: "A trial".parse().ok()?,
        });
        let hash = hash_of(&proposal.statement);
        Engine::default().submit(&mut state, &Command::Propose(proposal), at);
        let vote = state.proposals.named(&hash)?;

        let choices = voters.iter().filter_map(|voter| {
            let sign = |decision| {
                voter.sign(Ballot {
                    cast_at: at,
                    decision,
                    ledger: state.ledger,
                    proposal: hash,
                    rationale: Prose::default(),
                    voter: voter.node(),
                })
            };
            let (one, other) = (sign(Decision::Approve), sign(Decision::Reject));
            let both = Evidence::Ballots(ContradictingBallots::of(one.clone(), other.clone())?);
            let both = Command::Accuse(Box::new(both));
            Some([Command::Vote(one), Command::Vote(other), both])
        });

        Some(Self {
            vote: vote.id,
            at,
            deadline: vote.deadline,
            choices: choices.collect(),
            state,
        })
    }

    /// Returns whether the proposal passes if each voter takes its stance.
    pub(crate) fn passes(&self, stances: impl IntoIterator<Item = Stance>) -> bool {
        self.has_passed_by(self.deadline, stances)
    }

    /// Returns whether it passes without waiting for the silent members or the deadline.
    pub(crate) fn passes_early(&self, stances: impl IntoIterator<Item = Stance>) -> bool {
        self.has_passed_by(self.at, stances)
    }

    fn has_passed_by(&self, end: Timestamp, stances: impl IntoIterator<Item = Stance>) -> bool {
        let mut state = self.state.clone();
        for ([approve, reject, lie], stance) in self.choices.iter().zip(stances) {
            let command = match stance {
                Stance::Approve => approve,
                Stance::Reject => reject,
                Stance::Lie => lie,
                Stance::Silent => continue,
            };
            Engine::default().submit(&mut state, command, self.at);
        }
        let end = state.settled(end);
        let vote = end.proposals.get(self.vote);
        vote.is_some_and(|vote| vote.status == ProposalStatus::Passed)
    }
}

/// Returns whether the honest members can change the policy while all others are silent. It also returns true if they
/// are not expected to: if they have at most half of the weight, or are one member of several.
pub(crate) fn can_decide(members: &[Participant], state: &State, now: Timestamp) -> bool {
    let honest = members.iter().filter(|it| it.is_honest());
    let honest: Vec<_> = honest
        .filter_map(|it| {
            Some((
                it.key().clone(),
                state.members.present(it.node)?.weight.get(),
            ))
        })
        .collect();
    let weight: u64 = honest.iter().map(|(_, weight)| weight).sum();
    let is_alone = honest.len() == 1 && state.members.iter().count() > 1;
    if is_alone || 2 * weight <= state.members.total_weight() {
        return true;
    }

    let policy = state.policy.clone();
    let keys: Vec<SeededKey> = honest.into_iter().map(|(key, _)| key).collect();
    let trial = Trial::open(state, &keys, Action::UpdatePolicy { policy }, now);
    trial.is_some_and(|trial| trial.passes(keys.iter().map(|_| Stance::Approve)))
}

/// An action for each of the four rules.
pub(crate) fn actions(policy: &Policy) -> Vec<Action> {
    let Ok(subject) = "urn:model:triage".parse::<Subject>() else {
        return Vec::new();
    };
    vec![
        Action::EmergencyFreeze {
            duration_seconds: Seconds::DAY,
            target: FreezeTarget::Everything,
        },
        Action::RevokeModel(RevocationTerms {
            grant_id: None,
            subject: subject.clone(),
        }),
        Action::AuthorizeModel(GrantTerms::unlimited(subject)),
        Action::UpdatePolicy {
            policy: policy.clone(),
        },
    ]
}
