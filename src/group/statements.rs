//! The unsigned statements of a group that lives in memory. `Group` and `TestGroup` sign them with different keys.

use std::collections::BTreeSet;

use crate::rules::kind::Decision;
use crate::rules::policy::Policy;
use crate::rules::state::{ProposalState, State};
use crate::rules::statements::{Ballot, Founder, Founding, Host};
use crate::values::id::NodeId;
use crate::values::key::PublicKey;
use crate::values::label::{Name, Prose};
use crate::values::slug::Slug;
use crate::values::time::Timestamp;
use crate::values::weight::Weight;

/// 2026-01-01T00:00:00Z, in microseconds.
const START: u64 = 1_767_225_600_000_000;

pub(crate) const fn founder(name: Slug, voting_key: PublicKey, weight: Weight) -> Founder {
    Founder {
        domain: None,
        machine_key: None,
        name,
        roles: BTreeSet::new(),
        voting_key,
        weight,
    }
}

/// The first founder is the host. Returns `None` if there are no founders.
pub(crate) fn founding(name: Name, founders: Vec<Founder>, policy: Policy) -> Option<Founding> {
    Some(Founding {
        created_at: Timestamp::from_micros(START)?,
        host: Host {
            node: founders.first()?.node(),
            url: None,
        },
        founders,
        name,
        // The ledger id covers the founders' keys, so groups with different keys need no nonce to differ.
        nonce: "1".parse().ok()?,
        policy,
    })
}

pub(crate) fn ballot(
    state: &State,
    proposal: &ProposalState,
    voter: NodeId,
    decision: Decision,
    cast_at: Timestamp,
) -> Ballot {
    Ballot {
        cast_at,
        decision,
        ledger: state.ledger,
        proposal: proposal.hash,
        rationale: Prose::default(),
        voter,
    }
}

/// A rejection with the timestamp of `approval`. With a later timestamp, it would only be a changed vote.
pub(crate) fn contradicting(approval: &Ballot) -> Ballot {
    Ballot {
        decision: Decision::Reject,
        ..approval.clone()
    }
}
