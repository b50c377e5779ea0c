//! The vectors as `proofs/Vectors` writes them.
//!
//! Members and votes are numbered from 0, and times are seconds since the founding. Below the top level, fields are
//! written as arrays, so their order here matters.

use std::collections::BTreeSet;

use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalStatus;
use althing::values::id::Subject;
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::values::weight::Weight;
use althing::{Context, Decision, GrantKind, Policy, Scope};
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct History {
    pub founders: Vec<Member>,
    pub policy: Policy,
    pub steps: Vec<Step>,
    /// Zero for a member that was removed.
    pub final_weights: Vec<u64>,
    pub unrevoked_grants: Vec<usize>,
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct Member {
    pub weight: Weight,
    pub roles: BTreeSet<Slug>,
}

#[derive(Deserialize)]
pub(super) struct Step {
    pub input: Input,
    pub expected: Vec<Observation>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Input {
    Propose {
        proposer: usize,
        action: ModelAction,
    },
    Cast {
        vote: usize,
        voter: usize,
        signed_at: Seconds,
        decision: Decision,
        rationale: String,
    },
    Accuse {
        vote: usize,
        voter: usize,
        signed_at: Seconds,
    },
    Withdraw {
        vote: usize,
        member: usize,
    },
    RotateKey(usize),
    Wait(u64),
    Check {
        kind: GrantKind,
        subject: Subject,
        context: Context,
    },
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ModelAction {
    Grant(Terms),
    Revoke {
        kind: GrantKind,
        subject: Subject,
        only: Option<usize>,
    },
    Freeze {
        target: FreezeTarget,
        duration: Seconds,
    },
    LiftFreeze(FreezeTarget),
    AddMember(Member),
    RemoveMember(usize),
    SetWeight {
        member: usize,
        weight: u64,
    },
    SetRoles {
        member: usize,
        roles: BTreeSet<Slug>,
    },
    ReplaceKey(usize),
    SetPolicy(Policy),
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct Terms {
    pub origin: Origin,
    pub subject: Subject,
    pub scope: Scope,
    pub not_before: Seconds,
    pub expiry: Expiry,
    pub replaces: Vec<usize>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Origin {
    Model,
    Agent,
    DelegatedFrom(usize),
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Expiry {
    Never,
    AtTime(Seconds),
    After(Seconds),
}

#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Observation {
    Opened {
        vote: usize,
        deadline: u64,
    },
    Ended {
        vote: usize,
        time: u64,
        status: ProposalStatus,
    },
    Tally {
        vote: usize,
        approve: u64,
        reject: u64,
        total: u64,
        would_pass: bool,
    },
    Allowed(bool),
}
