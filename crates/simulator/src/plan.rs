//! Planned votes: the action, the opinion of honest members, and the proposer.

use std::fmt;

use althing::keys::seeded::SeededKey;
use althing::rules::action::{FreezeTarget, MemberChange, NewMember, RevocationTerms};
use althing::rules::decide;
use althing::rules::state::ProposalState;
use althing::rules::statements::{KeyClaim, MemberKeys, hash_of, id_of};
use althing::values::label::Prose;
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{
    Action, Command, Decision, GrantTerms, Policy, Proposal, ProposalId, ProposalStatus, State,
    Subject, Timestamp, Weight,
};
use serde::{Deserialize, Serialize};

use crate::founding::SimulatedVerifier;
use crate::scenario::VotePlan;
use crate::world::World;

/// How long a planned freeze lasts.
pub(crate) const FREEZE: Seconds = Seconds::days(3);

/// The opinion of honest members on a proposal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Opinion {
    /// They approve.
    #[default]
    Approve,
    /// They reject.
    Reject,
    /// They abstain.
    Abstain,
    /// Every second honest member rejects, and the others approve.
    Divided,
}

impl Opinion {
    /// How the honest member with this index votes.
    pub(crate) const fn of(self, member: usize) -> Decision {
        match self {
            Self::Divided if member % 2 == 1 => Decision::Reject,
            Self::Approve | Self::Divided => Decision::Approve,
            Self::Reject => Decision::Reject,
            Self::Abstain => Decision::Abstain,
        }
    }
}

/// An action that is proposed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum PlannedAction {
    /// Lets a model run.
    Authorize(Slug),
    /// Ends a model's grants.
    Revoke(Slug),
    /// Freezes a model for three days.
    Freeze(Slug),
    /// Lifts the freeze of a model.
    Lift(Slug),
    /// Admits a member that `joins_later`.
    Admit(Slug),
    /// Removes a member.
    Remove(Slug),
    /// Replaces a member's key.
    ReplaceKey(Slug),
    /// Changes a member's weight.
    Weigh {
        /// The member.
        member: Slug,
        /// The weight.
        weight: Weight,
    },
    /// Replaces the policy.
    Policy(Policy),
}

fn model(name: &Slug) -> Option<Subject> {
    format!("urn:model:{name}").parse().ok()
}

impl PlannedAction {
    /// The model that the action revokes or freezes.
    pub(crate) fn stopped(&self) -> Option<Subject> {
        match self {
            Self::Revoke(name) | Self::Freeze(name) => model(name),
            _ => None,
        }
    }

    /// The model that the action grants or unfreezes.
    pub(crate) fn allowed(&self) -> Option<Subject> {
        match self {
            Self::Authorize(name) | Self::Lift(name) => model(name),
            _ => None,
        }
    }

    /// The member that the action is about.
    pub(crate) const fn member(&self) -> Option<&Slug> {
        match self {
            Self::Admit(member)
            | Self::Remove(member)
            | Self::ReplaceKey(member)
            | Self::Weigh { member, .. } => Some(member),
            _ => None,
        }
    }
}

impl fmt::Display for PlannedAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Authorize(model) => write!(f, "Authorize {model}"),
            Self::Revoke(model) => write!(f, "Revoke {model}"),
            Self::Freeze(model) => write!(f, "Freeze {model}"),
            Self::Lift(model) => write!(f, "Lift the freeze of {model}"),
            Self::Admit(member) => write!(f, "Admit {member}"),
            Self::Remove(member) => write!(f, "Remove {member}"),
            Self::ReplaceKey(member) => write!(f, "Give {member} another key"),
            Self::Weigh { member, weight } => write!(f, "Give {member} the weight {weight}"),
            Self::Policy(_) => f.write_str("Change the policy"),
        }
    }
}

/// The progress of a planned vote.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Planned {
    /// Its proposals, and when they were signed. Only a stop that lapses is proposed again.
    pub(crate) attempts: Vec<(ProposalId, Timestamp)>,
    /// Why it could not be proposed.
    pub(crate) refusal: Option<(&'static str, String)>,
    /// The first day on which the rules refused the proposal on the proposer's own replica.
    refused_on: Option<u64>,
}

impl Planned {
    pub(crate) fn proposed_at(&self) -> Option<Timestamp> {
        self.attempts.first().map(|(_, at)| *at)
    }

    /// The attempt that passed, or else the last one that was recorded.
    pub(crate) fn vote<'s>(&self, state: &'s State) -> Option<&'s ProposalState> {
        let votes = self
            .attempts
            .iter()
            .filter_map(|(id, _)| state.proposals.get(*id));
        votes.max_by_key(|vote| vote.status == ProposalStatus::Passed)
    }
}

/// For how many days a proposer retries a proposal that its own replica refuses. The replica may be lagging.
const RETRY_DAYS: u64 = 3;

impl World<'_> {
    /// Lets a member sign its planned proposals that are due, and propose a lapsed stop again.
    pub(crate) fn propose_planned(&mut self, member: usize) {
        let scenario = self.scenario;
        for (place, plan) in scenario.votes.iter().enumerate() {
            let planned = &self.planned[place];
            let is_due = u64::from(plan.day) <= self.day() && planned.refusal.is_none();
            let is_new = planned.attempts.is_empty();
            if is_due
                && (is_new || plan.propose.stopped().is_some())
                && self.proposer(plan) == Some(member)
                && (is_new || self.has_lapsed(member, place))
            {
                self.propose(member, place, plan);
            }
        }
    }

    pub(crate) fn proposer(&self, plan: &VotePlan) -> Option<usize> {
        if let Some(name) = &plan.by {
            return self.number(name);
        }
        let present = &self.ledger().state.members;
        let mut members = self.members.iter();
        members.position(|it| it.is_honest() && present.present(it.node).is_some())
    }

    pub(crate) fn number(&self, name: &Slug) -> Option<usize> {
        self.members.iter().position(|member| member.name == *name)
    }

    fn propose(&mut self, member: usize, place: usize, plan: &VotePlan) {
        let title = plan.propose.to_string().parse();
        let (Some(action), Ok(title)) = (self.action(&plan.propose), title) else {
            return;
        };

        let (now, day) = (self.now, self.day());
        let proposer = &mut self.members[member];
        let proposal = proposer.key().try_sign(Proposal {
            action,
            created_at: now,
            description: Prose::default(),
            ledger: proposer.replica.state.ledger,
            parameters: Default::default(),
            proposer: proposer.node,
            title,
        });
        let proposal = match proposal {
            Ok(proposal) => proposal,
            Err(error) => {
                self.planned[place].refusal = Some(("statement.malformed", error.to_string()));
                return;
            }
        };

        let id = id_of(&hash_of(&proposal.statement));
        let command = Command::Propose(proposal);
        let state = proposer.replica.state.settled(now);
        match decide(&state, &command, now, &SimulatedVerifier) {
            Ok(_) => {
                proposer.outbox.push(command);
                self.planned[place].attempts.push((id, now));
                self.opinions.insert(id, self.intentions(place));
            }
            Err(refusal) => {
                let planned = &mut self.planned[place];
                if day > *planned.refused_on.get_or_insert(day) + RETRY_DAYS {
                    planned.refusal = Some((refusal.code(), refusal.to_string()));
                }
            }
        }
    }

    fn action(&mut self, planned: &PlannedAction) -> Option<Action> {
        Some(match planned {
            PlannedAction::Authorize(name) => {
                let mut terms = GrantTerms::unlimited(model(name)?);
                terms.fresh_within = self
                    .setup
                    .fresh_within
                    .and_then(|limit| Seconds::new(limit.into()));
                Action::AuthorizeModel(terms)
            }
            PlannedAction::Revoke(name) => Action::RevokeModel(RevocationTerms {
                grant_id: None,
                subject: model(name)?,
            }),
            PlannedAction::Freeze(name) => Action::EmergencyFreeze {
                duration_seconds: FREEZE,
                target: FreezeTarget::Subject(model(name)?),
            },
            PlannedAction::Lift(name) => Action::LiftFreeze {
                target: FreezeTarget::Subject(model(name)?),
            },
            PlannedAction::Admit(name) => self.admission(name)?,
            PlannedAction::Remove(name) => Action::RemoveNode {
                node: self.members[self.number(name)?].node,
            },
            PlannedAction::ReplaceKey(name) => {
                let number = self.number(name)?;
                let keys = Box::new(self.other_keys(number));
                Action::ReplaceKey { keys }
            }
            PlannedAction::Weigh { member, weight } => Action::ChangeNode(MemberChange {
                domain: None,
                name: None,
                node: self.members[self.number(member)?].node,
                roles: None,
                weight: Some(*weight),
            }),
            PlannedAction::Policy(policy) => Action::UpdatePolicy {
                policy: policy.clone(),
            },
        })
    }

    fn admission(&self, name: &Slug) -> Option<Action> {
        let number = self.number(name)?;
        let plan = self.scenario.each_member().into_iter().nth(number)?;
        Some(Action::AddNode(Box::new(NewMember {
            domain: None,
            keys: self.claimed(&self.mode.key(number)),
            name: plan.name,
            roles: plan.roles,
            weight: plan.weight,
        })))
    }

    /// Creates a replacement key. The member signs with it once its own replica shows the replacement.
    fn other_keys(&mut self, member: usize) -> MemberKeys {
        let made: usize = self.members.iter().map(|it| it.later_keys.len()).sum();
        let number = 1_000 + made;
        self.store_key(member, number);
        let member = &mut self.members[member];
        let next = self.mode.key(number).of(member.node);
        member.later_keys.push((number, next.clone()));
        self.claimed(&next)
    }

    fn claimed(&self, key: &SeededKey) -> MemberKeys {
        let claim = key.sign(KeyClaim {
            ledger: self.members[0].replica.state.ledger,
            machine_key: None,
            node: key.node(),
            voting_key: key.key().clone(),
        });
        MemberKeys {
            machine_key: None,
            node: key.node(),
            proof: claim.signature,
            voting_key: key.key().clone(),
        }
    }
}
