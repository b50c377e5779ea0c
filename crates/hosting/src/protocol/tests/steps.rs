//! What can happen in a schedule.
//!
//! Members are numbered modulo the honest ones, and 0 is the host. Proposals are numbered from the newest.

use althing::Decision;

const HOUR: i64 = 3_600;
const DAY: i64 = 24 * HOUR;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Topic {
    Freeze { seconds: u64 },
    FreezeAnotherModel,
    Revoke,
    RevokeNewestGrant,
    Grant,
    Renew,
    Lift,
    Admit,
    ReplaceRogueKey,
    RemoveRogue,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    /// An honest member runs `stop`.
    Stop {
        member: usize,
        revokes: bool,
    },
    /// All honest members run `stop` while they can reach each other, and the host records nothing.
    StopTogether {
        revokes: bool,
    },
    Propose {
        member: usize,
        topic: Topic,
    },
    Vote {
        member: usize,
        proposal: usize,
        decision: Decision,
    },
    /// The whole group proposes and approves something at the host.
    Pass(Topic),
    /// The rogue member signs a statement that is dated `offset` seconds from now, and shows it to one member.
    RoguePropose {
        to: Recipient,
        topic: Topic,
        offset: i64,
    },
    RogueVote {
        to: Recipient,
        proposal: usize,
        decision: Decision,
        offset: i64,
    },
    RogueWithdraw {
        proposal: usize,
    },
    RogueRotate,
    /// The rogue member shows more stops to one member than fit into a message.
    Flood {
        to: usize,
    },
    Exchange {
        one: usize,
        other: usize,
    },
    /// A member fetches the host's entries and sends what it has kept.
    Sync {
        member: usize,
    },
    /// The member's disk takes no more writes until its next restart.
    FillDisk {
        member: usize,
    },
    Restart {
        member: usize,
    },
    Wait {
        seconds: u64,
    },
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Recipient {
    Peer(usize),
    Ledger,
}

/// The steps of the exhaustive search.
pub(super) fn alphabet() -> [Step; 16] {
    let to = Recipient::Peer(1);
    let rogue_vote = |to, decision| Step::RogueVote {
        to,
        proposal: 0,
        decision,
        offset: 0,
    };
    [
        Step::Stop {
            member: 1,
            revokes: false,
        },
        Step::Stop {
            member: 1,
            revokes: true,
        },
        Step::Stop {
            member: 2,
            revokes: true,
        },
        Step::StopTogether { revokes: false },
        Step::StopTogether { revokes: true },
        Step::Pass(Topic::Grant),
        Step::Pass(Topic::Renew),
        Step::Pass(Topic::Admit),
        Step::RoguePropose {
            to,
            topic: Topic::Freeze { seconds: 1 },
            offset: 0,
        },
        Step::RoguePropose {
            to: Recipient::Ledger,
            topic: Topic::Revoke,
            offset: 0,
        },
        rogue_vote(to, Decision::Approve),
        rogue_vote(to, Decision::Reject),
        rogue_vote(Recipient::Ledger, Decision::Reject),
        Step::Exchange { one: 1, other: 2 },
        Step::Sync { member: 1 },
        Step::Wait {
            seconds: 25 * 3_600,
        },
    ]
}

/// The founders' weights, of which the last is the rogue member's, and a schedule.
pub(super) fn random(seed: u64) -> (&'static [u64], Vec<Step>) {
    let mut dice = Dice(seed);
    let groups: [&[u64]; 5] = [&[1; 3], &[1; 4], &[1; 5], &[3, 2, 1, 2], &[1, 2, 2, 4]];
    let weights = dice.pick(&groups);
    let length = 6 + dice.below(20);
    // Independent steps seldom complete a vote, so every other schedule is made of whole episodes.
    if seed.is_multiple_of(2) {
        return (weights, (0..length).map(|_| dice.step()).collect());
    }
    let mut schedule = Vec::new();
    while schedule.len() < length + 8 {
        schedule.extend(dice.episode(weights.len() - 1));
    }
    (weights, schedule)
}

/// SplitMix64, so that a seed means the same schedule in every build.
pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % limit as u64).unwrap()
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    fn topic(&mut self) -> Topic {
        self.pick(&[
            Topic::Freeze { seconds: 1 },
            Topic::Freeze {
                seconds: 3 * 86_400,
            },
            Topic::FreezeAnotherModel,
            Topic::Revoke,
            Topic::Revoke,
            Topic::RevokeNewestGrant,
            Topic::RevokeNewestGrant,
            Topic::Grant,
            Topic::Renew,
        ])
    }

    /// A few steps that belong together, in a group with `honest` honest members.
    fn episode(&mut self, honest: usize) -> Vec<Step> {
        let member = 1 + self.below(honest - 1);
        match self.below(21) {
            0..6 => self.vote_away_from_host(member, honest),
            6..11 => {
                let topic = self.pick(&[
                    Topic::Grant,
                    Topic::Renew,
                    Topic::Revoke,
                    Topic::Admit,
                    Topic::RemoveRogue,
                ]);
                vec![Step::Pass(topic)]
            }
            11 => vec![Step::Pass(Topic::Revoke), Step::Pass(Topic::Grant)],
            12..14 => {
                let to = self.pick(&[Recipient::Peer(member), Recipient::Ledger]);
                let approval = |proposal| Step::RogueVote {
                    to,
                    proposal,
                    decision: Decision::Approve,
                    offset: 0,
                };
                (0..4).map(approval).collect()
            }
            14 => vec![Step::Wait {
                seconds: self.pick(&[25 * 3_600, 10 * 86_400]),
            }],
            15 if self.below(4) == 0 => vec![Step::Flood { to: member }],
            15..17 => vec![Step::Exchange {
                one: member,
                other: 0,
            }],
            // A stop that fell short of a majority must not pass once the group has shrunk.
            17 => vec![
                Step::Wait { seconds: 864_000 },
                Step::Pass(Topic::RemoveRogue),
            ],
            _ => vec![self.step()],
        }
    }

    /// One member proposes a stop and collects approvals, of which the host may hear afterwards.
    fn vote_away_from_host(&mut self, member: usize, honest: usize) -> Vec<Step> {
        let seconds = 3 * 86_400;
        let topic = self.pick(&[
            Topic::Freeze { seconds },
            Topic::FreezeAnotherModel,
            Topic::Revoke,
            Topic::Revoke,
            Topic::RevokeNewestGrant,
        ]);

        let (proposal, decision) = (0, Decision::Approve);
        let approval = |member| Step::Vote {
            member,
            proposal,
            decision,
        };

        let mut steps = vec![Step::Propose { member, topic }, approval(member)];
        for other in (1..honest).filter(|other| *other != member) {
            if self.below(4) > 0 {
                let exchange = Step::Exchange { one: member, other };
                steps.extend([exchange, approval(other), exchange]);
            }
        }
        if self.below(3) == 0 {
            steps.push(Step::RogueVote {
                to: Recipient::Peer(member),
                proposal,
                decision,
                offset: 0,
            });
        }
        if self.below(3) == 0 {
            steps.push(Step::Sync { member });
        }
        steps
    }

    fn step(&mut self) -> Step {
        let (member, other) = (self.below(4), self.below(4));
        let revokes = self.below(2) == 0;
        let proposal = self.pick(&[0, 0, 0, 1, 1, 2, 3]);
        let approves = self.below(3) > 0;
        let decision = if approves {
            Decision::Approve
        } else {
            Decision::Reject
        };
        let offset = self.pick(&[0, 0, 0, 0, -10 * DAY, -DAY, -HOUR, 30, HOUR, 2 * DAY]);
        let to = self.pick(&[
            Recipient::Peer(member),
            Recipient::Peer(member),
            Recipient::Ledger,
        ]);

        match self.below(100) {
            0..14 => Step::Stop { member, revokes },
            14..19 => Step::StopTogether { revokes },
            19..25 => Step::Propose {
                member,
                topic: self.topic(),
            },
            25..35 => Step::Vote {
                member,
                proposal,
                decision,
            },
            35..44 => Step::Pass(self.pick(&[
                Topic::Grant,
                Topic::Grant,
                Topic::Renew,
                Topic::Renew,
                Topic::Revoke,
                Topic::Lift,
                Topic::Admit,
                Topic::ReplaceRogueKey,
                Topic::RemoveRogue,
            ])),
            44..52 => Step::RoguePropose {
                to,
                topic: self.topic(),
                offset,
            },
            52..66 => Step::RogueVote {
                to,
                proposal,
                decision,
                offset,
            },
            66..68 => Step::RogueWithdraw { proposal },
            68 => Step::RogueRotate,
            69 if revokes => Step::Flood { to: member },
            69..83 => Step::Exchange { one: member, other },
            83..91 => Step::Sync { member },
            91 => Step::Restart { member },
            92 if revokes => Step::FillDisk { member },
            _ => Step::Wait {
                seconds: self.pick(&[2, 3_600, 13 * 3_600, 25 * 3_600, 4 * 86_400, 10 * 86_400]),
            },
        }
    }
}
