//! Chooses each step by looking at the state so far. Blind choices almost never delegate a live
//! grant or lift an active freeze.

use proptest::strategy::{NewTree, Strategy, ValueTree as _};
use proptest::test_runner::TestRunner;

use super::Story;
use super::play::Player;
use super::script::{
    Changes, ENVIRONMENTS, End, MEMBERS, Motion, ProposalLabel, ROLES, SUBJECTS, ScriptMoment,
    ScriptName, Step, Terms,
};
use super::shrink::StoryTree;
use crate::{Decision, GrantKind, ProposalStatus};

#[derive(Debug)]
pub(in crate::testing) struct Stories {
    pub(in crate::testing) max_steps: usize,
}

impl Strategy for Stories {
    type Tree = StoryTree;
    type Value = Story;

    fn new_tree(&self, runner: &mut TestRunner) -> NewTree<Self> {
        let mut dice = Dice(runner);
        let founders = MEMBERS.into_iter().take(2 + dice.below(4));
        let founders = founders
            .map(|name| (name, dice.one_of([1, 1, 2, 3])))
            .collect();
        let length = self.max_steps - dice.below(self.max_steps / 2 + 1);
        let mut author = Author {
            dice,
            player: Player::found(founders),
            length,
        };
        while author.player.script.steps.len() < length {
            author.episode();
        }
        Ok(StoryTree::new(Story::of(author.player)))
    }
}

struct Dice<'a>(&'a mut TestRunner);

impl Dice<'_> {
    fn below(&mut self, limit: usize) -> usize {
        (0..limit)
            .new_tree(self.0)
            .expect("a range rejects nothing")
            .current()
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    fn one_of<T: Copy, const N: usize>(&mut self, choices: [T; N]) -> T {
        choices[self.below(N)]
    }

    fn pick<T>(&mut self, choices: impl Iterator<Item = T>) -> Option<T> {
        let mut choices: Vec<T> = choices.collect();
        (!choices.is_empty()).then(|| choices.swap_remove(self.below(choices.len())))
    }
}

struct Author<'a> {
    dice: Dice<'a>,
    player: Player,
    length: usize,
}

impl Author<'_> {
    fn play(&mut self, step: Step) {
        if self.player.script.steps.len() < self.length {
            self.player.play(step);
        }
    }

    /// Adds a few related steps. Returns `None` if the chosen episode does not fit the state.
    fn episode(&mut self) -> Option<()> {
        let member = self.member()?;
        let step = match self.dice.below(38) {
            0..=19 => {
                let motion = self.motion()?;
                let label = self.propose(motion)?;
                return if self.dice.one_in(7) {
                    Some(())
                } else {
                    self.campaign(label)
                };
            }
            20 => {
                // Two rival proposals, so that the loser is superseded or cannot be carried out.
                let motion = self.membership()?;
                let (older, newer) = (self.propose(motion)?, self.propose(motion)?);
                self.campaign(newer);
                return self.campaign(older);
            }
            21 => return self.open_proposal().and_then(|label| self.campaign(label)),
            22 | 23 => {
                let label = self
                    .dice
                    .pick((0..self.player.proposals.len()).rev().take(3))?;
                Step::Vote(
                    member,
                    label,
                    self.dice.one_of([Decision::Reject, Decision::Abstain]),
                )
            }
            24..=28 => self.wait_for_moment()?,
            29 => Step::WaitHours(self.dice.one_of([1, 24, 48, 192, 744])),
            30 | 31 => Step::Withdraw(self.open_proposal()?),
            32 | 33 => Step::Equivocate(member, self.open_proposal()?),
            // It records a hundred entries, so it is rare.
            36 if self.dice.one_in(5) => Step::SpendBudget(member, self.open_proposal()?),
            36 | 37 => self.dice.one_of([Step::Fork, Step::DoubleVote(member)]),
            _ => self.dice.one_of([
                Step::RotateKey(member),
                Step::Anchor(member),
                Step::Failover(member),
                Step::RecordState,
            ]),
        };

        self.play(step);
        Some(())
    }

    fn member(&mut self) -> Option<ScriptName> {
        self.dice.pick(
            MEMBERS
                .into_iter()
                .filter(|name| self.player.member(name).is_some()),
        )
    }

    fn open_proposal(&mut self) -> Option<ProposalLabel> {
        let Player {
            proposals, group, ..
        } = &self.player;
        let open = proposals
            .iter()
            .filter(|(_, id, _)| group.status(*id) == ProposalStatus::Open);
        self.dice.pick(open.map(|(label, ..)| *label))
    }

    fn standing_grant(&mut self, kinds: &[GrantKind]) -> Option<(ProposalLabel, Terms)> {
        let grants = &self.player.group.state.grants;
        self.dice.pick(self.player.proposals.iter().filter_map(
            |&(label, id, motion)| match motion {
                Motion::Grant(terms) if grants.stands(id) && kinds.contains(&terms.kind) => {
                    Some((label, terms))
                }
                _ => None,
            },
        ))
    }

    fn active_freeze(&mut self) -> Option<Option<ScriptName>> {
        self.dice.pick(
            self.player
                .proposals
                .iter()
                .filter_map(|&(label, _, motion)| match motion {
                    Motion::Freeze(target, _) => self
                        .player
                        .time_of(label, ScriptMoment::FreezeEnd)
                        .map(|_| target),
                    _ => None,
                }),
        )
    }

    fn wait_for_moment(&mut self) -> Option<Step> {
        let moments = [
            ScriptMoment::Deadline,
            ScriptMoment::GrantStart,
            ScriptMoment::GrantExpiry,
            ScriptMoment::FreezeEnd,
        ];
        let all = (0..self.player.proposals.len())
            .flat_map(|label| moments.map(|moment| (label, moment)));
        let ahead = all.filter(|&(label, moment)| self.player.time_of(label, moment).is_some());
        self.dice
            .pick(ahead.map(|(label, moment)| Step::WaitFor(label, moment)))
    }

    fn propose(&mut self, motion: Motion) -> Option<ProposalLabel> {
        let (proposer, label) = (self.member()?, self.player.proposals.len());
        self.play(Step::Propose(proposer, label, motion));
        self.player.proposal(label).map(|_| label)
    }

    /// Lets members approve until the proposal passes. Sometimes they stop at a simple majority,
    /// which leaves the decision to the deadline.
    fn campaign(&mut self, label: ProposalLabel) -> Option<()> {
        let (id, _) = self.player.proposal(label)?;
        let stops_at_majority = self.dice.one_in(4);
        let mut voters = MEMBERS;
        voters.rotate_left(self.dice.below(MEMBERS.len()));
        for voter in voters {
            let group = &self.player.group;
            let tally = group.state.tally(group.proposal(id));
            if group.status(id) != ProposalStatus::Open
                || (stops_at_majority && 2 * tally.approve > tally.total)
            {
                break;
            }
            self.play(Step::Vote(voter, label, Decision::Approve));
        }
        Some(())
    }

    fn motion(&mut self) -> Option<Motion> {
        Some(match self.dice.below(26) {
            0..=2 => Motion::Grant(self.terms(GrantKind::Model)),
            3..=5 => Motion::Grant(self.terms(GrantKind::Agent)),
            6..=9 => {
                let (label, parent) =
                    self.standing_grant(&[GrantKind::Agent, GrantKind::Delegation])?;
                let own = self.terms(GrantKind::Delegation);
                Motion::Grant(Terms {
                    parent: Some(label),
                    environment: parent.environment.or(own.environment),
                    max_amount: parent.max_amount.or(own.max_amount),
                    ..own
                })
            }
            10..=12 => {
                let (
                    label,
                    Terms {
                        kind,
                        subject,
                        parent,
                        ..
                    },
                ) = self.standing_grant(GrantKind::ALL)?;
                let replaces = self.dice.one_in(2).then_some(label);
                Motion::Grant(Terms {
                    subject,
                    parent,
                    replaces,
                    ..self.terms(kind)
                })
            }
            13..=17 => {
                let (label, terms) = self.standing_grant(GrantKind::ALL)?;
                Motion::Revoke(
                    terms.kind,
                    terms.subject,
                    self.dice.one_in(3).then_some(label),
                )
            }
            18 | 19 => {
                let target = self
                    .dice
                    .one_of([None, Some(SUBJECTS[0]), Some(SUBJECTS[1])]);
                Motion::Freeze(target, self.dice.one_of([1, 3]))
            }
            20..=22 => Motion::Lift(self.active_freeze()?),
            23 => self.member_change()?,
            _ => self.membership()?,
        })
    }

    fn membership(&mut self) -> Option<Motion> {
        Some(match self.dice.below(5) {
            0 => Motion::Add(self.free_name()?),
            1 => self.member_change()?,
            2 => Motion::Remove(self.member()?),
            3 => Motion::ReplaceKey(self.member()?),
            _ => Motion::RequireApprovers(self.dice.one_of([2, 3])),
        })
    }

    /// The first name that no member has. It is often one that a member had earlier.
    fn free_name(&self) -> Option<ScriptName> {
        MEMBERS
            .into_iter()
            .find(|name| self.player.member(name).is_none())
    }

    fn member_change(&mut self) -> Option<Motion> {
        let member = self.member()?;
        let free_name = self.free_name();
        let dice = &mut self.dice;
        let changes = Changes {
            name: if dice.one_in(2) { free_name } else { None },
            weight: dice.one_in(2).then(|| dice.one_of([1, 2, 4])),
            roles: dice.one_in(2).then(|| dice.one_of(ROLES)),
            domain: dice.one_in(2).then(|| dice.one_of(["north", "south"])),
        };
        Some(Motion::Change(member, changes))
    }

    fn terms(&mut self, kind: GrantKind) -> Terms {
        let dice = &mut self.dice;
        let ends = [
            End::DaysAfterDecision(2),
            End::DaysAfterDecision(30),
            End::DaysFromNow(10),
        ];
        Terms {
            kind,
            subject: dice.one_of(SUBJECTS),
            parent: None,
            replaces: None,
            environment: dice.one_in(3).then(|| dice.one_of(ENVIRONMENTS)),
            max_amount: dice.one_in(5).then_some(100),
            starts_in_days: dice.one_in(6).then_some(1),
            end: dice.one_in(2).then(|| dice.one_of(ends)),
        }
    }
}
