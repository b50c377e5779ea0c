//! What happens in a story. Steps refer to members by name and to proposals by a stable label, so
//! removing one step does not change what the others mean.

use crate::{Decision, GrantKind, Subject};

pub(super) const MEMBERS: [ScriptName; 8] = [
    "alice", "bob", "carol", "dave", "erin", "frank", "grace", "heidi",
];

/// Few subjects, shared by all grant kinds, so that grants, revocations and freezes collide.
pub(super) const SUBJECTS: [ScriptName; 2] = ["triage", "scribe"];

pub(super) const ENVIRONMENTS: [ScriptName; 2] = ["prod", "test"];

pub(super) type ScriptName = &'static str;

pub(super) type ProposalLabel = usize;

pub(super) fn subject(name: ScriptName) -> Subject {
    format!("did:example:{name}").parse().expect("a valid DID")
}

#[derive(Clone, PartialEq)]
pub(super) struct Script {
    pub(super) founders: Vec<(ScriptName, u64)>,
    pub(super) steps: Vec<Step>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Step {
    WaitHours(u64),
    WaitFor(ProposalLabel, ScriptMoment),
    Propose(ScriptName, ProposalLabel, Motion),
    Vote(ScriptName, ProposalLabel, Decision),
    Withdraw(ProposalLabel),
    Equivocate(ScriptName, ProposalLabel),
    /// The host is caught signing two histories.
    Fork,
    DoubleVote(ScriptName),
    /// A member changes its ballot until the day's statements are used up.
    SpendBudget(ScriptName, ProposalLabel),
    RotateKey(ScriptName),
    Anchor(ScriptName),
    Failover(ScriptName),
    RecordState,
}

/// An instant at which an answer can change without any statement.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum ScriptMoment {
    Deadline,
    GrantStart,
    GrantExpiry,
    FreezeEnd,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Motion {
    Grant(Terms),
    /// One grant, or all of the subject's.
    Revoke(GrantKind, ScriptName, Option<ProposalLabel>),
    /// One subject or everything, for a number of days.
    Freeze(Option<ScriptName>, u32),
    Lift(Option<ScriptName>),
    Add(ScriptName),
    Reweigh(ScriptName, u64),
    Remove(ScriptName),
    ReplaceKey(ScriptName),
    RequireApprovers(u32),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) struct Terms {
    pub(super) kind: GrantKind,
    pub(super) subject: ScriptName,
    pub(super) parent: Option<ProposalLabel>,
    pub(super) replaces: Option<ProposalLabel>,
    pub(super) environment: Option<ScriptName>,
    pub(super) max_amount: Option<u64>,
    pub(super) starts_in_days: Option<u32>,
    pub(super) end: Option<End>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum End {
    DaysAfterDecision(u32),
    DaysFromNow(u32),
}
