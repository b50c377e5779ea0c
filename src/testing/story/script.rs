//! What happens in a story. Steps refer to members by name and to proposals by a stable label, so
//! removing one step does not change what the others mean.

use crate::{Decision, GrantKind, Subject};

pub(super) const MEMBERS: [Name; 8] = [
    "alice", "bob", "carol", "dave", "erin", "frank", "grace", "heidi",
];

/// Few subjects, shared by all grant kinds, so that grants, revocations and freezes collide.
pub(super) const SUBJECTS: [Name; 2] = ["triage", "scribe"];

pub(super) const ENVIRONMENTS: [Name; 2] = ["prod", "test"];

pub(super) type Name = &'static str;

pub(super) type Label = usize;

pub(super) fn subject(name: Name) -> Subject {
    format!("did:example:{name}").parse().expect("a valid DID")
}

#[derive(Clone, PartialEq)]
pub(super) struct Script {
    pub(super) founders: Vec<(Name, u64)>,
    pub(super) steps: Vec<Step>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Step {
    WaitHours(u64),
    WaitFor(Label, Moment),
    Propose(Name, Label, Motion),
    Vote(Name, Label, Decision),
    Withdraw(Label),
    Equivocate(Name, Label),
    /// The host is caught signing two histories.
    Fork,
    DoubleVote(Name),
    /// A member changes its ballot until the day's statements are used up.
    SpendBudget(Name, Label),
    RotateKey(Name),
    Anchor(Name),
    Failover(Name),
    RecordState,
}

/// An instant at which an answer can change without any statement.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Moment {
    Deadline,
    GrantStart,
    GrantExpiry,
    FreezeEnd,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Motion {
    Grant(Terms),
    /// One grant, or all of the subject's.
    Revoke(GrantKind, Name, Option<Label>),
    /// One subject or everything, for a number of days.
    Freeze(Option<Name>, u32),
    Lift(Option<Name>),
    Add(Name),
    Reweigh(Name, u64),
    Remove(Name),
    ReplaceKey(Name),
    RequireApprovers(u32),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) struct Terms {
    pub(super) kind: GrantKind,
    pub(super) subject: Name,
    pub(super) parent: Option<Label>,
    pub(super) replaces: Option<Label>,
    pub(super) environment: Option<Name>,
    pub(super) max_amount: Option<u64>,
    pub(super) starts_in_days: Option<u32>,
    pub(super) end: Option<End>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum End {
    DaysAfterDecision(u32),
    DaysFromNow(u32),
}
