//! Plays a script on a test group and puts each step into words.

use std::sync::Arc;

use serde_json::json;

use super::PlayedStep;
use super::script::{
    Changes, End, Motion, ProposalLabel, Script, ScriptMoment, ScriptName, Step, Terms, subject,
};
use crate::rules::action::{FreezeTarget, MemberChange, RevocationTerms};
use crate::rules::statements::RecordsAnchor;
use crate::testing::TestGroup;
use crate::values::time::Seconds;
use crate::values::time::format::duration;
use crate::{
    Action, Command, Decision, Digest, Event, GrantKind, GrantTerms, ProposalId, Timestamp, Weight,
};

pub(super) struct Player {
    pub(super) group: TestGroup,
    /// The steps that had an effect.
    pub(super) script: Script,
    pub(super) outcomes: Vec<PlayedStep>,
    pub(super) proposals: Vec<(ProposalLabel, ProposalId, Motion)>,
}

fn target(name: Option<ScriptName>) -> (FreezeTarget, ScriptName) {
    name.map_or((FreezeTarget::Everything, "everything"), |name| {
        (FreezeTarget::Subject(subject(name)), name)
    })
}

fn days(count: u32) -> String {
    duration(Seconds::days(count))
}

impl Player {
    pub(super) fn found(founders: Vec<(ScriptName, u64)>) -> Self {
        let names = founders.iter().map(|&(name, weight)| match weight {
            1 => name.to_owned(),
            _ => format!("{name} (weight {weight})"),
        });

        let sentence = format!("founders: {}", names.collect::<Vec<_>>().join(", "));
        let mut player = Self {
            group: TestGroup::named(&founders),
            script: Script {
                founders,
                steps: Vec::new(),
            },
            outcomes: Vec::new(),
            proposals: Vec::new(),
        };
        player.note(sentence, 0);
        player
    }

    /// Plays a step. One that is refused, or whose proposal is missing, leaves no trace.
    pub(super) fn play(&mut self, step: Step) {
        let group = &self.group;
        let (now, events, submitted) = (group.now, group.history.len(), group.submitted.len());
        if let Some(sentence) = self.attempt(step) {
            self.script.steps.push(step);
            self.note(sentence, events);
        } else {
            self.group.now = now;
            self.group.submitted.truncate(submitted);
        }
    }

    fn note(&mut self, mut sentence: String, first_event: usize) {
        for dated in &self.group.history[first_event..] {
            let result = match &dated.event {
                Event::ConsensusReached(decision) if decision.has_passed() => "passes",
                Event::ConsensusReached(_) => "is rejected",
                Event::ProposalSuperseded { .. } => "is superseded",
                Event::ProposalFailed { .. } => "cannot be carried out",
                _ => continue,
            };
            let earlier = self
                .proposals
                .iter()
                .take_while(|(_, id, _)| Some(*id) != dated.event.proposal());
            sentence += &format!("; proposal {} {result}", earlier.count() + 1);
        }

        self.outcomes.push(PlayedStep {
            sentence,
            events: first_event..self.group.history.len(),
            state: Arc::clone(&self.group.state),
            now: self.group.now,
        });
    }

    /// The id of a proposal and its number in the story.
    pub(super) fn proposal(&self, label: ProposalLabel) -> Option<(ProposalId, usize)> {
        let index = self
            .proposals
            .iter()
            .position(|(other, ..)| *other == label)?;
        Some((self.proposals[index].1, index + 1))
    }

    /// A current member's number in the test group.
    pub(super) fn member(&self, name: ScriptName) -> Option<usize> {
        let (node, _) = self.group.state.members.named(name)?;
        self.group.signers.iter().position(|key| key.node() == node)
    }

    /// The time of a moment, if it is still to come.
    pub(super) fn time_of(&self, label: ProposalLabel, moment: ScriptMoment) -> Option<Timestamp> {
        let (id, _) = self.proposal(label)?;
        let (grants, now) = (&self.group.state.grants, self.group.now);
        let proposal = self.group.proposal(id);
        let time = match moment {
            ScriptMoment::Deadline => proposal.ended.is_none().then_some(proposal.deadline)?,
            ScriptMoment::GrantStart => grants.get(id)?.terms.not_before?,
            ScriptMoment::GrantExpiry => grants.get(id)?.expires_at?,
            ScriptMoment::FreezeEnd => {
                grants
                    .freezes(now)
                    .find(|(_, freeze)| freeze.by == id)?
                    .1
                    .until
            }
        };
        (time > now).then_some(time)
    }

    fn submit(&mut self, command: &Command) -> Option<Event> {
        self.group.tick();
        self.group.submit(command).ok()?
    }

    fn attempt(&mut self, step: Step) -> Option<String> {
        // A statement takes up to two microseconds. If a deadline fell within them, even a refused
        // one would record events.
        let is_wait = matches!(step, Step::WaitHours(_) | Step::WaitFor(..));
        if !is_wait && crate::rules::due(&self.group.state, self.group.now.next().next()).is_some()
        {
            return None;
        }

        Some(match step {
            Step::WaitHours(hours) => {
                self.group.wait(hours * 3_600);
                format!(
                    "the clock advances by {}",
                    duration(Seconds::new(hours * 3_600)?)
                )
            }
            Step::WaitFor(label, moment) => {
                self.group.now = self.time_of(label, moment)?;
                self.group.settle();
                let moment = match moment {
                    ScriptMoment::Deadline => "deadline of proposal",
                    ScriptMoment::GrantStart => "start of grant",
                    ScriptMoment::GrantExpiry => "expiry of grant",
                    ScriptMoment::FreezeEnd => "end of freeze",
                };
                format!("the clock reaches the {moment} {}", self.proposal(label)?.1)
            }
            Step::Propose(name, label, motion) => {
                let by = self.member(name)?;
                let (action, words) = self.action(motion)?;
                let id = self.group.try_propose(by, action).ok()?;
                self.proposals.push((label, id, motion));
                format!("{name} opens proposal {}: {words}", self.proposals.len())
            }
            Step::Vote(name, label, decision) => {
                let (by, (id, number)) = (self.member(name)?, self.proposal(label)?);
                self.group.vote(by, id, decision).ok()??;
                let votes = match decision {
                    Decision::Approve => "approves",
                    Decision::Reject => "rejects",
                    Decision::Abstain => "abstains on",
                };
                format!("{name} {votes} proposal {number}")
            }
            Step::Withdraw(label) => {
                let (id, number) = self.proposal(label)?;
                let node = self.group.proposal(id).content.proposer;
                let by = self
                    .group
                    .signers
                    .iter()
                    .position(|key| key.node() == node)?;
                self.group.withdraw(by, id).ok()??;
                format!(
                    "{} withdraws proposal {number}",
                    self.group.state.members.name_of(node)
                )
            }
            Step::Equivocate(name, label) => {
                let (by, (id, number)) = (self.member(name)?, self.proposal(label)?);
                let evidence = self.group.contradiction(by, id);
                self.submit(&Command::Accuse(Box::new(evidence)))?;
                format!("{name} is caught equivocating on proposal {number}")
            }
            Step::Fork => {
                let host = self.group.state.host.node;
                let by = self
                    .group
                    .signers
                    .iter()
                    .position(|key| key.node() == host)?;
                self.submit(&Command::Accuse(Box::new(self.group.two_heads(by))))?;
                let name = self.group.state.members.name_of(host);
                format!("{name} is caught signing two histories")
            }
            Step::DoubleVote(name) => {
                let height = self.group.state.entries;
                let evidence = self.group.double_vote(self.member(name)?, height);
                self.submit(&Command::Accuse(Box::new(evidence)))?;
                format!("{name} is caught voting twice in a consensus round")
            }
            Step::SpendBudget(name, label) => {
                let (by, (id, number)) = (self.member(name)?, self.proposal(label)?);
                self.spend_budget(by, id)?;
                format!(
                    "{name} uses up the day's statements by changing their vote on proposal {number}"
                )
            }
            Step::RotateKey(name) => {
                let by = self.member(name)?;
                self.group.rotate(by).ok()??;
                format!("{name} rotates their key")
            }
            Step::Anchor(name) => {
                let key = &self.group.signers[self.member(name)?];
                let anchor = key.sign(RecordsAnchor {
                    anchored_at: self.group.now,
                    ledger: self.group.state.ledger,
                    log: "records".parse().ok()?,
                    node: key.node(),
                    root: Digest::ZERO,
                    size: self.group.state.entries,
                });
                self.submit(&Command::AnchorRecords(anchor))?;
                format!("{name} anchors their records")
            }
            Step::Failover(name) => {
                let change = self.group.host_change(self.member(name)?);
                let election = self.group.election(change, &self.group.present());
                self.submit(&election)?;
                format!("the group fails over to {name}")
            }
            Step::RecordState => {
                self.submit(&Command::RecordState)?;
                "the host adds a state entry".to_owned()
            }
        })
    }

    /// Returns `None` if not even the first ballot is recorded.
    fn spend_budget(&mut self, by: usize, on: ProposalId) -> Option<()> {
        self.group.vote(by, on, Decision::Abstain).ok()??;
        for decision in [Decision::Reject, Decision::Abstain].into_iter().cycle() {
            let submitted = self.group.submitted.len();
            if !matches!(self.group.vote(by, on, decision), Ok(Some(_))) {
                self.group.submitted.truncate(submitted);
                break;
            }
        }
        Some(())
    }

    fn action(&mut self, motion: Motion) -> Option<(Action, String)> {
        Some(match motion {
            Motion::Grant(terms) => self.grant(terms)?,
            Motion::Revoke(kind, name, only) => {
                let mut terms = RevocationTerms {
                    grant_id: None,
                    subject: subject(name),
                };
                let mut words = format!("revoke {kind} {name}");
                if let Some(label) = only {
                    let (id, number) = self.proposal(label)?;
                    terms.grant_id = Some(id);
                    words += &format!(", only grant {number}");
                }
                (Action::revocation(kind, terms), words)
            }
            Motion::Freeze(name, count) => {
                let ((target, name), duration_seconds) = (target(name), Seconds::days(count));
                (
                    Action::EmergencyFreeze {
                        duration_seconds,
                        target,
                    },
                    format!("freeze {name} for {}", days(count)),
                )
            }
            Motion::Lift(name) => {
                let (target, name) = target(name);
                (
                    Action::LiftFreeze { target },
                    format!("lift the freeze of {name}"),
                )
            }
            Motion::Add(name) => {
                let mut action = self.group.add(1);
                if let Action::AddNode(member) = &mut action {
                    member.name = name.parse().ok()?;
                }
                (action, format!("add {name}"))
            }
            Motion::Change(name, changes) => self.member_change(name, changes)?,
            Motion::Remove(name) => (
                self.group.remove(self.member(name)?),
                format!("remove {name}"),
            ),
            Motion::ReplaceKey(name) => {
                let member = self.member(name)?;
                (
                    self.group.replace_key(member),
                    format!("replace {name}'s key"),
                )
            }
            Motion::RequireApprovers(count) => {
                let policy =
                    json!([{"name": "review", "kinds": ["authorize-model"], "approvers": count}]);
                let policy = serde_json::from_value(policy).ok()?;
                (
                    Action::UpdatePolicy { policy },
                    format!("require {count} approvers for models"),
                )
            }
        })
    }

    fn member_change(&self, member: ScriptName, plan: Changes) -> Option<(Action, String)> {
        let mut change = MemberChange {
            domain: None,
            name: None,
            node: self.group.id(self.member(member)?),
            roles: None,
            weight: None,
        };
        let mut words = Vec::new();

        if let Some(name) = plan.name {
            change.name = Some(name.parse().ok()?);
            words.push(format!("name to {name}"));
        }
        if let Some(weight) = plan.weight {
            change.weight = Weight::new(weight);
            words.push(format!("weight to {weight}"));
        }
        if let Some(roles) = plan.roles {
            change.roles = roles.iter().map(|role| role.parse().ok()).collect();
            words.push(format!("roles to [{}]", roles.join(", ")));
        }
        if let Some(domain) = plan.domain {
            change.domain = Some(domain.parse().ok()?);
            words.push(format!("domain to {domain}"));
        }

        let words = format!("set {member}'s {}", words.join(", "));
        Some((Action::ChangeNode(change), words))
    }

    fn grant(&self, plan: Terms) -> Option<(Action, String)> {
        let in_days = |count| Some(self.group.now.saturating_add(Seconds::days(count)));
        let (mut terms, mut words) = (
            GrantTerms::unlimited(subject(plan.subject)),
            plan.subject.to_owned(),
        );

        if let Some(environment) = plan.environment {
            terms.scope.allow("environment", environment).ok()?;
            words += &format!(", environment={environment}");
        }
        if let Some(amount) = plan.max_amount {
            terms.scope.allow("max_amount", &amount.to_string()).ok()?;
            words += &format!(", max_amount={amount}");
        }
        if let Some(count) = plan.starts_in_days {
            terms.not_before = in_days(count);
            words += &format!(", starting in {}", days(count));
        }

        match plan.end {
            Some(End::DaysAfterDecision(count)) => {
                terms.duration_seconds = Some(Seconds::days(count));
                words += &format!(", for {}", days(count));
            }
            Some(End::DaysFromNow(count)) => {
                terms.expires_at = in_days(count);
                words += &format!(", expiring in {}", days(count));
            }
            None => {}
        }

        if let Some(label) = plan.replaces {
            let (id, number) = self.proposal(label)?;
            terms.replaces.insert(id);
            words += &format!(", replacing grant {number}");
        }

        Some(match plan.kind {
            GrantKind::Model => (
                Action::AuthorizeModel(terms),
                format!("authorize model {words}"),
            ),
            GrantKind::Agent => (
                Action::AuthorizeAgent(terms),
                format!("authorize agent {words}"),
            ),
            GrantKind::Delegation => {
                let (parent, number) = self.proposal(plan.parent?)?;
                (
                    Action::Delegation { parent, terms },
                    format!("delegate grant {number} to {words}"),
                )
            }
        })
    }
}
