//! Turns the model's inputs into signed commands, and submits them to the real rules.
//!
//! The helpers of [`TestGroup`] advance the clock by a microsecond for each statement. The vectors test deadlines
//! exactly, so the statements here are built without them.

use std::collections::BTreeSet;

use althing::rules::action::{Action, GrantTerms, MemberChange, RevocationTerms};
use althing::rules::evidence::{ContradictingBallots, Evidence};
use althing::rules::state::ProposalState;
use althing::rules::statement::Signed;
use althing::rules::statements::{Ballot, KeyRotation, Proposal, Withdrawal};
use althing::rules::{Command, Event};
use althing::testing::TestGroup;
use althing::values::label::Prose;
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{Decision, GrantKind, ProposalId, Timestamp};

use super::format::{Expiry, History, Input, ModelAction, Observation, Origin, Terms};
use super::observe;

pub(super) struct Player {
    pub group: TestGroup,
    /// The refusal codes and check reasons that have occurred.
    pub codes: BTreeSet<&'static str>,
}

impl Player {
    pub(super) fn new(history: &History) -> Self {
        let weights: Vec<u64> = history
            .founders
            .iter()
            .map(|founder| founder.weight.get())
            .collect();
        let mut group = TestGroup::under(history.policy.clone(), &weights);

        // A `TestGroup` chooses its founders' roles itself, so they are overwritten before the first vote.
        for (number, founder) in history.founders.iter().enumerate() {
            let event = Event::NodeChanged {
                change: role_change(&group, number, founder.roles.clone()),
                proposal_id: ProposalId::from_uuid(uuid::Uuid::nil()),
            };
            group.record(group.now, event);
        }
        Self {
            group,
            codes: BTreeSet::new(),
        }
    }

    pub(super) fn play(&mut self, input: &Input) -> Vec<Observation> {
        let first_event = self.group.history.len();
        let mut voted_on = None;

        match input {
            Input::Propose { proposer, action } => self.propose(*proposer, action.clone()),
            Input::Cast {
                vote,
                voter,
                signed_at,
                decision,
                rationale,
            } => {
                let ballot = self.ballot(*vote, *voter, *signed_at, *decision, rationale);
                self.submit(&Command::Vote(ballot));
                voted_on = Some(self.vote(*vote).id);
            }
            Input::Accuse {
                vote,
                voter,
                signed_at,
            } => {
                self.accuse(*vote, *voter, *signed_at);
                voted_on = Some(self.vote(*vote).id);
            }
            Input::Withdraw { vote, member } => self.withdraw(*vote, *member),
            Input::RotateKey(member) => self.rotate_key(*member),
            Input::Wait(seconds) => self.group.wait(*seconds),
            Input::Check {
                kind,
                subject,
                context,
            } => {
                let grants = &self.group.state.grants;
                let verdict = grants.check(*kind, subject, context, self.group.now);
                self.codes.insert(verdict.reason.name());
                return vec![Observation::Allowed(verdict.is_allowed())];
            }
        }
        observe::changes(&self.group, first_event, voted_on)
    }

    /// Returns whether the command was accepted. A wrong refusal shows up as a missing observation.
    fn submit(&mut self, command: &Command) -> bool {
        let result = self.group.submit(command);
        if let Err(refusal) = &result {
            self.codes.insert(refusal.code());
        }
        result.is_ok()
    }

    fn vote(&self, number: usize) -> &ProposalState {
        self.group.state.proposals.iter().nth(number).unwrap()
    }

    fn time(&self, since_founding: Seconds) -> Timestamp {
        self.group.history[0].at.saturating_add(since_founding)
    }

    fn propose(&mut self, proposer: usize, action: ModelAction) {
        let proposal = Proposal {
            action: self.action(action),
            created_at: self.group.now,
            description: Prose::default(),
            ledger: self.group.state.ledger,
            parameters: serde_json::Map::new(),
            proposer: self.group.id(proposer),
            // A unique title keeps a repeated action from being dropped as a duplicate.
            title: self.group.history.len().to_string().parse().unwrap(),
        };
        let signed = self.group.signers[proposer].sign(proposal);
        self.submit(&Command::Propose(signed));
    }

    fn ballot(
        &self,
        vote: usize,
        voter: usize,
        signed_at: Seconds,
        decision: Decision,
        rationale: &str,
    ) -> Signed<Ballot> {
        self.group.signers[voter].sign(Ballot {
            cast_at: self.time(signed_at),
            decision,
            ledger: self.group.state.ledger,
            proposal: self.vote(vote).hash,
            rationale: rationale.parse().unwrap(),
            voter: self.group.id(voter),
        })
    }

    fn accuse(&mut self, vote: usize, voter: usize, signed_at: Seconds) {
        let approval = self.ballot(vote, voter, signed_at, Decision::Approve, "");
        let rejection = self.ballot(vote, voter, signed_at, Decision::Reject, "");
        let ballots = ContradictingBallots::of(approval, rejection).unwrap();
        self.submit(&Command::Accuse(Box::new(Evidence::Ballots(ballots))));
    }

    fn withdraw(&mut self, vote: usize, member: usize) {
        let signed = self.group.signers[member].sign(Withdrawal {
            ledger: self.group.state.ledger,
            proposal: self.vote(vote).hash,
            proposer: self.group.id(member),
            withdrawn_at: self.group.now,
        });
        self.submit(&Command::Withdraw(signed));
    }

    fn rotate_key(&mut self, member: usize) {
        let (signer, keys) = self.group.keys(Some(member));
        let signed = self.group.signers[member].sign(KeyRotation {
            keys,
            ledger: self.group.state.ledger,
            rotated_at: self.group.now,
        });
        let is_accepted = self.submit(&Command::RotateKey(Box::new(signed)));
        if is_accepted {
            self.group.signers[member] = signer;
        }
    }

    fn action(&mut self, action: ModelAction) -> Action {
        match action {
            ModelAction::Grant(terms) => self.grant(terms),
            ModelAction::Revoke {
                kind,
                subject,
                only,
            } => {
                let grant_id = only.map(|number| self.vote(number).id);
                let terms = RevocationTerms { grant_id, subject };
                match kind {
                    GrantKind::Model => Action::RevokeModel(terms),
                    GrantKind::Agent => Action::RevokeAgent(terms),
                    GrantKind::Delegation => Action::RevokeDelegation(terms),
                }
            }
            ModelAction::Freeze { target, duration } => Action::EmergencyFreeze {
                duration_seconds: duration,
                target,
            },
            ModelAction::LiftFreeze(target) => Action::LiftFreeze { target },
            ModelAction::AddMember(member) => {
                let mut action = self.group.add(member.weight.get());
                if let Action::AddNode(newcomer) = &mut action {
                    newcomer.roles = member.roles;
                }
                action
            }
            ModelAction::RemoveMember(member) => self.group.remove(member),
            ModelAction::SetWeight { member, weight } => {
                Action::ChangeNode(self.group.change(member, weight))
            }
            ModelAction::SetRoles { member, roles } => {
                Action::ChangeNode(role_change(&self.group, member, roles))
            }
            ModelAction::ReplaceKey(member) => self.group.replace_key(member),
            ModelAction::SetPolicy(policy) => Action::UpdatePolicy { policy },
        }
    }

    fn grant(&self, model: Terms) -> Action {
        let mut terms = GrantTerms::unlimited(model.subject);
        terms.scope = model.scope;
        for number in model.replaces {
            terms.replaces.insert(self.vote(number).id);
        }
        if model.not_before != Seconds::ZERO {
            terms.not_before = Some(self.time(model.not_before));
        }
        match model.expiry {
            Expiry::Never => {}
            Expiry::AtTime(time) => terms.expires_at = Some(self.time(time)),
            Expiry::After(duration) => terms.duration_seconds = Some(duration),
        }

        match model.origin {
            Origin::Model => Action::AuthorizeModel(terms),
            Origin::Agent => Action::AuthorizeAgent(terms),
            Origin::DelegatedFrom(parent) => Action::Delegation {
                parent: self.vote(parent).id,
                terms,
            },
        }
    }
}

fn role_change(group: &TestGroup, member: usize, roles: BTreeSet<Slug>) -> MemberChange {
    MemberChange {
        domain: None,
        name: None,
        node: group.id(member),
        roles: Some(roles),
        weight: None,
    }
}
