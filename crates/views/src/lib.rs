//! Views of a ledger: what its group decided, and what waits for a decision, as JSON and as pages.
//!
//! The command line, the server and the pages all show the same things in the same words. Each view is made of a
//! [`SettledState`], so that none of them shows a vote as open that is over. What an action does is always said by its
//! [preview](althing::rules::preview), which is made from the signed terms; a proposer's title stands below it.
//!
//! Text in a view is as it stands in the ledger. Whoever shows it escapes it: see [`text`].

pub mod answer;
pub mod audit;
pub mod authorizations;
#[doc(hidden)]
pub mod board;
pub mod checkpoint;
pub mod evidence;
pub mod feeds;
pub mod filter;
pub mod forms;
pub mod input;
#[doc(hidden)]
pub mod moment;
pub mod nodes;
mod overlap;
pub mod overview;
pub mod pages;
pub mod proposals;
pub mod search;
pub mod status;
pub mod stops;
pub mod summary;
pub mod text;
pub mod timeline;
pub mod uses;
pub mod why;

#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::OnceLock;

use serde::Serialize;
use serde_json::{Map, Value};

use althing::authorization::{LocalDenial, RevokedAgents};
use althing::rules::grants::CheckReason;
use althing::{GrantId, State, Timestamp};

/// A view with a JSON form of its own.
pub trait View: Serialize {
    /// The name and version of the JSON form, such as `althing.proposal/1`.
    const SCHEMA: &'static str;

    /// The JSON form: the members of the view, and `schema` with the name of the form.
    fn to_json(&self) -> Value {
        json(Self::SCHEMA, self)
    }
}

macro_rules! forms {
    ($($view:ty = $schema:literal;)*) => {
        $(impl View for $view {
            const SCHEMA: &'static str = $schema;
        })*
    };
}

forms! {
    authorizations::AuthorizationList = "althing.authorizations/1";
    authorizations::GrantList = "althing.authorizations/1";
    authorizations::CheckView = "althing.authorization-check/1";
    checkpoint::CheckpointView = "althing.checkpoint/1";
    evidence::EvidenceList = "althing.evidence-list/1";
    evidence::EvidenceView = "althing.evidence/1";
    nodes::NodeView = "althing.node/1";
    nodes::NodeList = "althing.nodes/1";
    overview::StateView = "althing.replay/1";
    proposals::ProposalList = "althing.proposals/1";
    proposals::ProposalView = "althing.proposal/1";
    status::StatusView = "althing.status/1";
    why::WhyView = "althing.authorization-why/1";
}

/// The members of `value`, and `schema`. What is no object leaves `schema` alone.
#[must_use]
pub fn json(schema: &str, value: &(impl Serialize + ?Sized)) -> Value {
    let mut object = Map::new();
    object.insert("schema".to_owned(), schema.into());
    if let Ok(Value::Object(members)) = serde_json::to_value(value) {
        object.extend(members);
    }
    Value::Object(object)
}

/// A group at one time, with everything that was due by then.
#[derive(Debug, Clone)]
pub struct SettledState<'a> {
    /// The time.
    pub at: Timestamp,
    /// The state as it is recorded.
    pub recorded: &'a State,
    settled: Cow<'a, State>,
    /// The grants that this installation denies although the group's history doesn't.
    denials: BTreeMap<GrantId, (CheckReason, LocalDenial)>,
    revoked_agents: OnceLock<RevokedAgents>,
}

impl<'a> SettledState<'a> {
    /// The group of a recorded state at `at`.
    #[must_use]
    pub fn new(recorded: &'a State, at: Timestamp) -> Self {
        Self::known(recorded, at, at)
    }

    /// The group at `at`, as far as is known by `until`: nobody knows what else the host has recorded.
    #[must_use]
    pub fn known(recorded: &'a State, at: Timestamp, until: Timestamp) -> Self {
        Self {
            at,
            recorded,
            settled: recorded.settled(at.min(until)),
            denials: BTreeMap::new(),
            revoked_agents: OnceLock::new(),
        }
    }

    /// The group at `at`, whose state with everything that was due is at hand.
    #[must_use]
    pub const fn at_hand(recorded: &'a State, settled: &'a State, at: Timestamp) -> Self {
        Self {
            at,
            recorded,
            settled: Cow::Borrowed(settled),
            denials: BTreeMap::new(),
            revoked_agents: OnceLock::new(),
        }
    }

    /// The number of an entry; none for what is due, but yet to be recorded.
    fn entry(&self, number: u64) -> Option<u64> {
        (number <= self.recorded.entries).then_some(number)
    }
}

impl Deref for SettledState<'_> {
    type Target = State;

    fn deref(&self) -> &State {
        &self.settled
    }
}
