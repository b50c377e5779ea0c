//! Histories as lists of abstract steps, which stay valid as they shrink.

use std::fmt;

use super::actions::{self, model};
use super::group::TestGroup;
use crate::rules::action::{Action, GrantTerms};
use crate::rules::kind::{Decision, GrantKind};
use crate::rules::{Event, Policy, Refusal};
use crate::values::time::Seconds;

/// A founding and the steps attempted after it.
///
/// Every list of steps gives a valid ledger, because a refused step records nothing. Any step can therefore be removed
/// while shrinking.
#[derive(Clone, PartialEq, Eq)]
pub struct GeneratedHistory {
    /// The founders' weights.
    pub weights: Vec<u64>,
    /// The founding policy.
    pub policy: Policy,
    /// The steps, in order.
    pub steps: Vec<HistoryStep>,
}

/// An attempted step. Members are addressed by index, and proposals by age (0 is the newest); both wrap around.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HistoryStep {
    /// Hours pass.
    WaitHours(u64),
    /// A member proposes something.
    Propose(usize, ProposedMatter),
    /// A member votes, or changes its vote.
    Vote(usize, usize, Decision),
    /// Every member approves.
    Agree(usize),
    /// A member rotates its key.
    Rotate(usize),
    /// A member equivocates, and the evidence is submitted.
    Contradict(usize, usize),
    /// A proposer withdraws its proposal.
    Withdraw(usize),
}

/// The proposed action. There are few subjects, so that grants and revocations often concern the same one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProposedMatter {
    /// Authorize a model.
    Authorize {
        /// The model.
        model: usize,
        /// The number of days until the grant expires.
        days: Option<u32>,
        /// Whether it replaces the model's oldest grant.
        renews: bool,
    },
    /// Revoke a model's grants.
    Revoke(usize),
    /// Freeze a model for a day.
    Freeze(usize),
    /// Replace the policy.
    Policy(Policy),
    /// Admit a member with this weight.
    Add(u64),
    /// Remove a member.
    Remove(usize),
    /// Change a member's weight.
    Change(usize, u64),
    /// Replace a member's key.
    ReplaceKey(usize),
}

/// The outcome of a step: its result, or the refusal.
pub type StepOutcome = Result<Option<Event>, Refusal>;

/// Prints one line per step, so that a counterexample is readable.
impl fmt::Debug for GeneratedHistory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "founders of weights {:?}", self.weights)?;
        for requirement in &self.policy.requirements {
            write!(f, "\n  require {}", requirement.name)?;
        }
        self.steps
            .iter()
            .try_for_each(|step| write!(f, "\n  {step:?}"))
    }
}

impl GeneratedHistory {
    /// Plays the history, with stand-in signatures.
    #[must_use]
    pub fn play(&self) -> TestGroup {
        self.play_with(|_, _, _| {})
    }

    /// Plays the history, and calls back with each step, the action that it proposed and its outcome.
    pub fn play_with(
        &self,
        see: impl FnMut(&TestGroup, &HistoryStep, (Option<&Action>, &StepOutcome)),
    ) -> TestGroup {
        self.play_on(TestGroup::under(self.policy.clone(), &self.weights), see)
    }

    /// Plays the steps on an existing group, which may have other rules or earlier entries, and calls back like
    /// [`play_with`](Self::play_with).
    pub fn play_on(
        &self,
        mut group: TestGroup,
        mut see: impl FnMut(&TestGroup, &HistoryStep, (Option<&Action>, &StepOutcome)),
    ) -> TestGroup {
        for step in &self.steps {
            if let HistoryStep::Agree(back) = step {
                for member in 0..group.signers.len() {
                    let vote = HistoryStep::Vote(member, *back, Decision::Approve);
                    let (action, outcome) = take(&mut group, &vote);
                    see(&group, &vote, (action.as_ref(), &outcome));
                }
            } else {
                let (action, outcome) = take(&mut group, step);
                see(&group, step, (action.as_ref(), &outcome));
            }
        }
        group
    }
}

fn take(group: &mut TestGroup, step: &HistoryStep) -> (Option<Action>, StepOutcome) {
    let present = group.present();
    let member = |number: usize| present[number % present.len()];
    let count = group.state.proposals.iter().count();
    let newest = |back: usize| {
        let back = back.checked_rem(count)?;
        group.state.proposals.iter().nth_back(back).map(|it| it.id)
    };

    let outcome = match step {
        HistoryStep::WaitHours(hours) => {
            group.wait(hours * 3_600);
            Ok(None)
        }
        HistoryStep::Propose(by, matter) => {
            let by = member(*by);
            let action = action(group, matter, &member);
            let done = group.try_propose(by, action.clone());
            return (Some(action), done.map(|_| None));
        }
        HistoryStep::Vote(by, back, decision) => match newest(*back) {
            Some(on) => group.vote(by % group.signers.len(), on, *decision),
            None => Ok(None),
        },
        HistoryStep::Contradict(by, back) => match newest(*back) {
            Some(on) => {
                let found = group.contradiction(by % group.signers.len(), on);
                group.submit(&crate::rules::Command::Accuse(Box::new(found)))
            }
            None => Ok(None),
        },
        HistoryStep::Withdraw(back) => match newest(*back) {
            Some(on) => {
                let proposer = group.proposal(on).content.proposer;
                let by = group.signers.iter().position(|it| it.node() == proposer);
                by.map_or(Ok(None), |by| group.withdraw(by, on))
            }
            None => Ok(None),
        },
        HistoryStep::Rotate(by) => {
            let by = member(*by);
            group.rotate(by)
        }
        HistoryStep::Agree(_) => Ok(None),
    };
    (None, outcome)
}

fn action(
    group: &mut TestGroup,
    matter: &ProposedMatter,
    member: &dyn Fn(usize) -> usize,
) -> Action {
    match matter {
        ProposedMatter::Authorize {
            model: number,
            days,
            renews,
        } => {
            let subject = model(&number.to_string());
            let standing = group
                .state
                .grants
                .standing(GrantKind::Model, &subject)
                .next();
            Action::AuthorizeModel(GrantTerms {
                expires_at: days.map(|days| group.now.saturating_add(Seconds::days(days))),
                replaces: standing.filter(|_| *renews).into_iter().collect(),
                ..GrantTerms::unlimited(subject)
            })
        }
        ProposedMatter::Revoke(number) => actions::revoke(&number.to_string()),
        ProposedMatter::Freeze(number) => actions::freeze(&number.to_string(), 1),
        ProposedMatter::Policy(policy) => Action::UpdatePolicy {
            policy: policy.clone(),
        },
        ProposedMatter::Add(weight) => group.add(*weight),
        ProposedMatter::Remove(whom) => group.remove(member(*whom)),
        ProposedMatter::Change(whom, weight) => {
            Action::ChangeNode(group.change(member(*whom), *weight))
        }
        ProposedMatter::ReplaceKey(whom) => group.replace_key(member(*whom)),
    }
}
