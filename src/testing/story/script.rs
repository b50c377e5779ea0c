//! What happens in a story. Steps refer to members by name and to proposals by a stable label, so
//! removing one step does not change what the others mean.

use crate::{Decision, GrantKind, Subject};

pub(super) const MEMBERS: [ScriptName; 8] = [
    "alice", "bob", "carol", "dave", "erin", "frank", "grace", "heidi",
];

/// Few subjects, shared by all grant kinds, so that grants, revocations and freezes collide.
pub(super) const SUBJECTS: [ScriptName; 2] = ["triage", "scribe"];

pub(super) const ENVIRONMENTS: [ScriptName; 2] = ["prod", "test"];

/// The first founder starts with `safety`, so these add, swap and take away roles.
pub(super) const ROLES: [&[ScriptName]; 3] = [&[], &["legal"], &["legal", "safety"]];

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
    Change(ScriptName, Changes),
    Remove(ScriptName),
    ReplaceKey(ScriptName),
    RequireApprovers(u32),
}

/// The properties of a member that a proposal sets. After a rename, steps use the new name.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Changes {
    pub(super) name: Option<ScriptName>,
    pub(super) weight: Option<u64>,
    pub(super) roles: Option<&'static [ScriptName]>,
    pub(super) domain: Option<ScriptName>,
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
