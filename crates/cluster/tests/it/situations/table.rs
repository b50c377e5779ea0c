//! Situations that must end alike on real nodes and in the simulator, whose tests include this file.

/// Members have the weight 1, and are numbered from 1. The first proposes, and all that run approve.
#[derive(Debug)]
pub struct Situation {
    pub members: usize,
    /// The first so many have the validator role.
    pub with_role: usize,
    pub down: &'static [usize],
    pub vote: Option<Vote>,
    pub outcome: Outcome,
}

#[derive(Debug, Clone, Copy)]
pub enum Vote {
    Grant,
    Remove(usize),
}

#[derive(Debug, PartialEq)]
pub enum Outcome {
    Passes,
    NoQuorum,
    WouldHalt,
}

pub const SITUATIONS: [Situation; 6] = [
    // Five of seven members run, but only two of four validators.
    Situation {
        members: 7,
        with_role: 4,
        down: &[3, 4],
        vote: Some(Vote::Grant),
        outcome: Outcome::NoQuorum,
    },
    // Other members need no node.
    Situation {
        members: 6,
        with_role: 4,
        down: &[5, 6],
        vote: Some(Vote::Grant),
        outcome: Outcome::Passes,
    },
    // The role does not apply yet.
    Situation {
        members: 4,
        with_role: 3,
        down: &[3],
        vote: Some(Vote::Grant),
        outcome: Outcome::Passes,
    },
    // Only two of the remaining three would run.
    Situation {
        members: 4,
        with_role: 0,
        down: &[4],
        vote: Some(Vote::Remove(3)),
        outcome: Outcome::WouldHalt,
    },
    // All of the remaining three run.
    Situation {
        members: 4,
        with_role: 0,
        down: &[4],
        vote: Some(Vote::Remove(4)),
        outcome: Outcome::Passes,
    },
    // An idle cluster notices too.
    Situation {
        members: 7,
        with_role: 0,
        down: &[5, 6, 7],
        vote: None,
        outcome: Outcome::NoQuorum,
    },
];
