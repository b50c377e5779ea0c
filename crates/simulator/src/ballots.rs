//! The ballots that a scenario gives to single members.

use std::collections::BTreeMap;

use althing::values::label::Prose;
use althing::values::slug::Slug;
use althing::{Ballot, Decision};
use serde::{Deserialize, Serialize};

use crate::plan::Opinion;
use crate::scenario::{Behaviour, Scenario, ScenarioError, expect};
use crate::witness::Heard;
use crate::world::World;

/// How one member votes on one proposal. Only `Both` is a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PlannedBallot {
    /// It approves.
    Approve,
    /// It rejects.
    Reject,
    /// It abstains.
    Abstain,
    /// It does not vote.
    None,
    /// It signs both an approval and a rejection.
    Both,
}

pub(crate) type Ballots = BTreeMap<Slug, PlannedBallot>;

/// How the members intend to vote on a planned proposal.
pub(crate) struct Intentions {
    /// The opinion of those without a ballot.
    pub(crate) honest: Opinion,
    pub(crate) ballots: Ballots,
}

impl Intentions {
    /// The one decision that an honest member wants to sign, if any.
    pub(crate) fn of(&self, member: usize, name: &Slug) -> Option<Decision> {
        match self.ballots.get(name) {
            None => Some(self.honest.of(member)),
            Some(PlannedBallot::Approve) => Some(Decision::Approve),
            Some(PlannedBallot::Reject) => Some(Decision::Reject),
            Some(PlannedBallot::Abstain) => Some(Decision::Abstain),
            Some(PlannedBallot::None | PlannedBallot::Both) => None,
        }
    }
}

impl Scenario {
    pub(crate) fn votes_both_ways(&self, member: &Slug) -> bool {
        let mut votes = self.votes.iter();
        votes.any(|vote| vote.ballots.get(member) == Some(&PlannedBallot::Both))
    }

    pub(crate) fn validate_ballots(&self) -> Result<(), ScenarioError> {
        let members = self.each_member();
        let names = Vec::from_iter(members.iter().map(|member| member.name.as_str()));
        let known = format!("a member ({})", names.join(", "));
        for (vote, plan) in self.votes.iter().enumerate() {
            for name in plan.ballots.keys() {
                let place = format!("votes[{vote}].ballots.{name}");
                let member = members.iter().find(|member| member.name == *name);
                expect(member.is_some(), &place, &known, name)?;

                let is_honest = member.is_some_and(|it| it.behaviour == Behaviour::Honest);
                let expected = "either a ballot or a behaviour for this member";
                expect(is_honest, &place, expected, "both")?;
            }
        }
        Ok(())
    }
}

impl World<'_> {
    pub(crate) fn intentions(&self, vote: usize) -> Intentions {
        Intentions {
            honest: self.scenario.votes[vote].honest,
            ballots: self.scenario.votes[vote].ballots.clone(),
        }
    }

    /// Lets double voters send both ballots to a member that is about to vote, so that the evidence comes first.
    /// If they waited for their own turn, the vote would often be over.
    pub(crate) fn hear_double_votes(&mut self, listener: usize) {
        for voter in self.links.reachable(listener).iter() {
            if !self.scenario.votes_both_ways(&self.members[voter].name) {
                continue;
            }
            let state = self.members[listener].replica.state.clone();
            for vote in state.settled(self.now).proposals.open() {
                let voter = &mut self.members[voter];
                let planned = self.opinions.get(&vote.id);
                if planned.and_then(|it| it.ballots.get(&voter.name)) != Some(&PlannedBallot::Both)
                    || !vote.electorate.contains_key(&voter.node)
                    || voter.said.contains_key(&vote.id)
                {
                    continue;
                }

                voter.said.insert(vote.id, (self.now, Decision::Reject));
                let both = [Decision::Approve, Decision::Reject].map(|decision| {
                    Heard::Ballot(voter.key().sign(Ballot {
                        cast_at: self.now,
                        decision,
                        ledger: state.ledger,
                        proposal: vote.hash,
                        rationale: Prose::default(),
                        voter: voter.node,
                    }))
                });
                self.listen(listener, &both);
            }
        }
    }
}
