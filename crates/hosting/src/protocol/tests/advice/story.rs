//! A group whose members say what they want, and sign whatever the planner makes of it.

use crate::StopRequest;
use crate::protocol::facts::Facts;
use crate::protocol::stops::{KnownStops, Pool};
use althing::internal::guards::Hazard;
use althing::internal::plan::{Planner, Wish};
use althing::internal::renewal::Renewal;
use althing::plan::{Intent, Plan, PlanStep, StatementDraft};
use althing::rules::action::{FreezeTarget, GrantTerms, MemberChange, RevocationTerms};
use althing::rules::state::ProposalState;
use althing::testing::TestGroup;
use althing::testing::actions::{agent, authorize_agent, model};
use althing::values::label::Prose;
use althing::values::scope::Scope;
use althing::{
    Action, Command, Decision, GrantId, GrantKind, Proposal, ProposalId, Seconds, State, Subject,
};

pub(super) const MODEL: &str = "triage";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Word {
    Release,
    Renew,
    RevokeOneGrant,
    Revoke,
    Freeze,
    FreezeAll,
    Lift,
    LiftAll,
    RenewAgent,
    RenewDelegate,
    Admit,
    Remove,
    GiveRole,
    RequireRole,
    /// Rejects the newest open vote.
    Reject,
    /// Lets this many hours pass.
    Wait(u64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Support {
    Alone,
    /// The others vote as the speaker does, until the vote has ended.
    Followed,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Line {
    /// Counted modulo the present members.
    pub(super) speaker: usize,
    pub(super) word: Word,
    pub(super) support: Support,
}

/// A plan that a member has signed.
pub(super) struct Signing {
    pub(super) member: usize,
    pub(super) plan: Plan,
    /// The vote of the plan's first step, or why the host has refused one of the statements.
    pub(super) vote: Result<ProposalId, String>,
    pub(super) before: Story,
    pub(super) after: Story,
}

#[derive(Clone)]
pub(super) struct Story {
    pub(super) group: TestGroup,
    /// One sentence for each line so far.
    pub(super) told: Vec<String>,
    admission: Action,
}

impl Story {
    /// A group that allows two versions of a model, and an agent with a delegate.
    pub(super) fn of(members: usize) -> Self {
        let mut group = TestGroup::of(&vec![1; members]);
        let everyone = group.present();
        for version in [1, 2] {
            group.pass(&everyone, release(version));
        }
        let parent = group.pass(&everyone, authorize_agent("planner"));
        let terms = GrantTerms::unlimited(agent("helper"));
        group.pass(&everyone, Action::Delegation { parent, terms });

        Self {
            admission: group.add(1),
            group,
            told: Vec::new(),
        }
    }

    pub(super) fn state(&self) -> &State {
        &self.group.state
    }

    /// Returns the plans that were signed, or `None` if the line is refused or changes nothing.
    pub(super) fn say(&mut self, line: Line) -> Option<Vec<Signing>> {
        if let Word::Wait(hours) = line.word {
            if line.support == Support::Followed {
                return None;
            }
            self.group.wait(hours * 3_600);
            self.told.push(format!("{hours} hours pass."));
            return Some(Vec::new());
        }

        let present = self.group.present();
        let speaker = present[line.speaker % present.len()];
        let intent = self.intent(line.word)?;
        let first = self.carry_out(speaker, &intent)?;
        let vote = first.vote.clone().ok();
        let mut signings = vec![first];

        if let (Support::Followed, Some(id)) = (line.support, vote) {
            let decision = match line.word {
                Word::Reject => Decision::Reject,
                _ => Decision::Approve,
            };
            for member in self.yet_to_vote(self.group.proposal(id)) {
                if self.group.proposal(id).ended.is_none() {
                    signings.extend(self.carry_out(member, &ballot(id, decision)));
                }
            }
            // Nobody has followed, which is another line's history.
            signings.get(1)?;
        }

        let sentence = |signing: &Signing| format!("member-{}", signing.member);
        let names = Vec::from_iter(signings.iter().map(sentence)).join(", ");
        let result = vote.map(|id| format!("{} is {}", id.short(), self.group.status(id)));
        let result = result.unwrap_or_default();
        self.told
            .push(format!("{names}: {:?}. Vote {result}.", line.word));
        Some(signings)
    }

    /// The present members who may vote on a proposal, and have not.
    pub(super) fn yet_to_vote(&self, vote: &ProposalState) -> Vec<usize> {
        let mut members = self.group.present();
        members.retain(|member| {
            let elector = vote.electorate.get(&self.group.id(*member));
            elector.is_some_and(|elector| elector.vote.is_none())
        });
        members
    }

    fn intent(&mut self, word: Word) -> Option<Intent> {
        let name = MODEL.parse().unwrap();
        let reason = Prose::default();
        let action = match word {
            Word::Revoke => return Some(StopRequest::revoke(name, reason).into()),
            Word::Freeze => return Some(StopRequest::freeze(name, reason).into()),
            Word::FreezeAll => return Some(Wish::FreezeEverything { reason }.into()),
            Word::Reject => {
                let newest = self.state().proposals.open().last()?;
                return Some(ballot(newest.id, Decision::Reject));
            }
            Word::Wait(_) => return None,

            Word::Release => release(3 + self.told.len()),
            Word::Renew => self.renewal(GrantKind::Model, model(MODEL))?,
            Word::RenewAgent => self.renewal(GrantKind::Agent, agent("planner"))?,
            Word::RenewDelegate => self.renewal(GrantKind::Delegation, agent("helper"))?,
            Word::RevokeOneGrant => Action::RevokeModel(RevocationTerms {
                grant_id: Some(self.newest_grant(GrantKind::Model, &model(MODEL))?),
                subject: model(MODEL),
            }),
            Word::Lift => Action::LiftFreeze {
                target: FreezeTarget::Subject(model(MODEL)),
            },
            Word::LiftAll => Action::LiftFreeze {
                target: FreezeTarget::Everything,
            },

            Word::Admit => self.next_admission(),
            Word::Remove => self.group.remove(2),
            Word::GiveRole => Action::ChangeNode(MemberChange {
                roles: Some(["doctor".parse().unwrap()].into()),
                weight: None,
                ..self.group.change(1, 1)
            }),
            Word::RequireRole => {
                let requirement =
                    r#"[{"name": "doctor", "kinds": ["authorize-model"], "roles": {"doctor": 1}}]"#;
                let policy = serde_json::from_str(requirement).unwrap();
                Action::UpdatePolicy { policy }
            }
        };
        Some(proposal(action, &format!("Line {}", self.told.len())))
    }

    fn newest_grant(&self, kind: GrantKind, subject: &Subject) -> Option<GrantId> {
        let standing = self.state().grants.standing(kind, subject);
        standing.max_by_key(|id| self.group.proposal(*id).entry)
    }

    fn renewal(&self, kind: GrantKind, subject: Subject) -> Option<Action> {
        let renewal = Renewal {
            grant: Some(self.newest_grant(kind, &subject)?),
            subject,
            selector: Scope::unrestricted(),
            changes: Scope::unrestricted(),
            duration: Some(Seconds::days(90)),
            expires: None,
        };
        Some(renewal.resolve(self.state()).ok()?.1)
    }

    /// The admission of the same newcomer, until that has passed.
    fn next_admission(&mut self) -> Action {
        if let Action::AddNode(new) = &self.admission
            && self.state().members.get(new.keys.node).is_some()
        {
            self.admission = self.group.add(1);
        }
        self.admission.clone()
    }

    /// Runs `work` on the stops as an installation knows them if none is pending.
    pub(super) fn with_stops<T>(&self, work: impl FnOnce(&KnownStops<'_>) -> T) -> T {
        let facts = Facts::new(self.state(), self.group.now.next());
        work(&KnownStops::new(&Pool::default(), facts))
    }

    pub(super) fn plan(&self, member: usize, intent: &Intent) -> Result<Plan, String> {
        let state = self.state();
        let member = self.group.id(member);
        self.with_stops(|stops| {
            let now = self.group.now.next();
            let mut planner = Planner::new(member, now, state.clone(), state.clone(), stops, None);
            planner.plan(intent).map_err(|error| error.to_string())
        })
    }

    /// Plans an intent and signs all of the plan. Returns `None` if it is refused or signs nothing.
    fn carry_out(&mut self, member: usize, intent: &Intent) -> Option<Signing> {
        let plan = self.plan(member, intent).ok()?;
        plan.steps.first()?.draft.as_ref()?;

        let before = self.clone();
        let votes: Result<Vec<_>, _> = plan
            .all_steps()
            .map(|step| self.sign(member, step))
            .collect();
        Some(Signing {
            member,
            vote: votes.map(|votes| votes[0]),
            plan,
            before,
            after: self.clone(),
        })
    }

    /// Approves a vote by its id, and signs nothing else.
    pub(super) fn approve(&mut self, member: usize, id: ProposalId) -> Result<Plan, String> {
        let plan = self.plan(member, &ballot(id, Decision::Approve))?;
        self.sign(member, &plan.steps[0])?;
        Ok(plan)
    }

    /// Signs a step, and returns its vote.
    fn sign(&mut self, member: usize, step: &PlanStep) -> Result<ProposalId, String> {
        let id = match &step.draft {
            Some(StatementDraft::Proposal { content, .. }) => {
                let proposal = Proposal {
                    title: content.title.clone(),
                    ..self.group.draft(member, content.action.clone())
                };
                self.submit(&Command::Propose(self.group.signers[member].sign(proposal)))?;
                self.state().proposals.iter().next_back().unwrap().id
            }
            _ => step.vote.as_ref().unwrap().proposal,
        };
        if let Some(decision) = step.decision() {
            let ballot = self.group.ballot(member, id, decision);
            self.submit(&Command::Vote(ballot))?;
        }
        Ok(id)
    }

    /// Submits a statement as a host does: to the guards, and then to the rules.
    pub(super) fn submit(&mut self, command: &Command) -> Result<(), String> {
        Hazard::check(self.state(), command).map_err(|hazard| hazard.to_string())?;
        let recorded = self.group.submit(command);
        recorded.map_err(|refusal| refusal.to_string())?;

        // Nothing reads these, and the search clones the group all the time.
        self.group.history.clear();
        self.group.submitted.clear();
        Ok(())
    }
}

fn release(version: usize) -> Action {
    let mut terms = GrantTerms::unlimited(model(MODEL));
    terms.scope.allow("version", &version.to_string()).unwrap();
    Action::AuthorizeModel(terms)
}

/// `althing propose --approve`, in a terminal.
pub(super) fn proposal(action: Action, title: &str) -> Intent {
    let draft = Proposal::builder(action).title(title).build().unwrap();
    let mut intent = Intent::propose_and_approve(draft, Prose::default()).unless_repeated();
    intent.is_confirmed = true;
    intent
}

/// `althing vote ID`.
fn ballot(id: ProposalId, decision: Decision) -> Intent {
    Intent::vote(id, decision, Prose::default()).unless_repeated()
}
